/* gate.c: keeps a host with data of an older level from serving until no older release runs
 * (docs/internals/members.md#upgrades).
 *
 * Such a release reads and writes by other rules, so it must never meet a host that serves. Until
 * the gate opens, the host opens no drive and announces its stored level. The old program can
 * therefore take its place again. */
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/config.h"
#include "config/words.h"
#include "storage/cluster/impl.h"
#include "storage/net/peer_tcp.h"

#define STOPPED_VARIABLE "KOFN_STOPPED_HOSTS"
#define OLDER_WORDS "the drives have a format before that of 0.5.0. "

static bool is_sound(const struct own_drive *o) {
  return o->state == DRIVE_FORMATTED && !o->trouble.text[0];
}

/* The drives tell the level if the state directory is lost, or is of the first release. */
static bool level_is_reached(struct cluster *c) {
  const unsigned level = state_lock(c->dir)->level;
  state_unlock(c->dir);
  for (struct own_drive *o = c->own; !level && o < c->own + c->own_count; o++) {
    unsigned format = 0;
    if (is_sound(o) && drive_format_read(own_path(o), &format) == 0 && format >= CLUSTER_LEVEL)
      return true;
  }
  return level >= CLUSTER_LEVEL;
}

int gate_check(struct cluster *c, void (*warn)(const char *words), struct drive_error *e) {
  const char *rollback = getenv(ROLLBACK_VARIABLE);
  if (level_is_reached(c)) return 0;
  if (rollback && rollback[0])
    return error_words(
        e, ERR_CONFIG,
        ROLLBACK_VARIABLE
        " keeps the way back to an earlier release, and this one would end it. Install "
        "the previous release again, or unset the variable on all hosts");
  for (unsigned h = 0; h < c->map->host_count; h++)
    c->gated |= h != c->map->self && !c->map->hosts[h].gone;
  warn(c->gated ? OLDER_WORDS "Stop and upgrade all hosts: this one serves and changes it only then"
                : OLDER_WORDS "The first start changes it, and older releases then refuse them");
  if (!c->gated) return 0;
  /* A host that serves compares these before it answers. */
  for (const struct own_drive *o = c->own; o < c->own + c->own_count; o++) {
    if (!is_sound(o)) continue;
    c->id = o->identity.cluster_id;
    c->epoch = o->identity.epoch;
    memcpy(c->table_digest, o->identity.table_digest, SHA256_LEN);
    return 0;
  }
  (void)table_without_index(c, c->own);
  return 0;
}

/* The handshake refuses an older release, so a connected host supports CLUSTER_LEVEL. */
bool gate_opens(const struct cluster *c, struct peer_host *const *peers, bool says_why) {
  bool awaited[MAP_HOSTS_MAX] = {}, waits = false;
  for (unsigned h = 0; h < c->map->host_count; h++) {
    if (!peers[h]) continue;
    if (!peer_host_connected(peers[h])) {
      awaited[h] = !peer_host_absent(peers[h]) ||
                   !words_have(getenv(STOPPED_VARIABLE), slice_str(c->map->hosts[h].id));
    } else {
      const struct hello *hello = peer_host_hello(peers[h]);
      const bool is_member = id128_eq(&hello->cluster_id, &c->id);
      if (is_member && hello->level >= CLUSTER_LEVEL) return true;
      awaited[h] = !is_member && hello->boot != BOOT_EMPTY;
    }
    waits |= awaited[h];
  }
  for (unsigned h = 0; h < c->map->host_count; h++) {
    const char *id = c->map->hosts[h].id;
    if (!waits && peers[h] && !peer_host_connected(peers[h]))
      log_warn("cluster", "upgrade: going on without host %s, which is declared stopped", id);
    if (!says_why || !awaited[h]) continue;
    const char *why = peer_host_trouble(peers[h]);
    const bool absent = peer_host_absent(peers[h]);
    log_warn("cluster", "upgrade: this host waits for %s (%s)%s%s", id,
             why[0] ? why : "it belongs to another cluster",
             absent ? ". If that host is lost, start this one with " STOPPED_VARIABLE "=" : "",
             absent ? id : "");
  }
  return !waits;
}
