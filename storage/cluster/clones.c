/* clones.c: what this host does about a second copy of a host
 * (docs/internals/members.md#a-cloned-host).
 *
 * storage/net/runs.h finds the clone. Either copy may have acknowledged writes that the other
 * lacks, and no heal queue names those. The other holders do have the rows, so every host makes its
 * own drives compare. That works whichever copy survives, and no drive loses its vote for it. */
#include <time.h>

#include "config/base/log.h"
#include "storage/cluster/impl.h"
#include "storage/net/handshake.h"

/* The time comes first, so that of two runs the older one normally has the lower id. */
static uint64_t run_id_new(void) {
  uint32_t random;
  if (uv_random(nullptr, nullptr, &random, sizeof random, 0, nullptr) < 0)
    random = (uint32_t)uv_hrtime();
  return (uint64_t)time(nullptr) << 32 | random | 1;
}

/* Returns false for a machine that has no disk yet, or only disks that are being replaced. Such a
 * machine may run beside its predecessor or successor. */
static bool holds_drives(struct cluster *c, const struct state *s, unsigned host,
                         const struct hello *remote) {
  for (unsigned i = 0; i < remote->drive_count; i++) {
    const struct hello_drive *d = &remote->drives[i];
    if (d->drive >= c->map->drive_count) continue;
    const struct map_drive *placed = &c->map->drives[d->drive];
    const struct incarnation *t = &s->incarnations[d->drive];
    if (placed->host == host && !placed->gone && t->admission >= placed->admission &&
        !id128_is_zero(&d->drive_id) && !hello_drive_is_replaced(&c->policy, d) &&
        !incarnation_is_ordered(t))
      return true;
  }
  return false;
}

static uint64_t policy_run_of(struct hello_policy *p, unsigned host, const struct hello *remote) {
  struct cluster *c = container_of(p, struct cluster, policy);
  const bool is_pong = !remote->host_id[0];
  struct state *s = state_lock(c->dir);
  bool counts = c->boot == BOOT_FORMATTED && (is_pong || id128_eq(&remote->cluster_id, &c->id));
  /* A new machine may be the first to tell of the order by which it replaces the old one. */
  if (counts) incarnations_take_orders(c, s, remote);
  counts = counts && holds_drives(c, s, host, remote);
  state_unlock(c->dir);
  return counts ? remote->run : 0;
}

void clones_init(struct cluster *c) {
  static const uint8_t request[] = {CONTROL_RUNS};
  runs_init(&c->runs, run_id_new());
  c->policy.runs = &c->runs;
  c->policy.run_of = policy_run_of;
  c->policy.runs_request = slice_of(request, sizeof request);
}

void clones_check_boot(struct cluster *c, const struct state_drive *known,
                       const struct hello_drive *d) {
  if (!id128_eq(&known->id, &d->drive_id) || !known->boot_nonce ||
      d->boot_nonce == known->boot_nonce || d->boot_counter > known->boot_counter)
    return;
  /* A drive with a lower serial is about to rejoin. If a later boot was heard, it has rejoined. */
  const struct drive_serial heard = serials_get(&c->serials, d->drive);
  if (d->serial < heard.number || heard.boot_nonce != known->boot_nonce) return;
  log_warn("cluster",
           "another copy of drive %s has served in its place, so the drives here compare "
           "their contents with it",
           c->map->drives[d->drive].name);
  runs_request_compare(&c->runs);
}

/* ---- the keeper's part ---- */

static void compare_answered(struct drive_job *job) {
  struct own_compare *compare = container_of(job, struct own_compare, job);
  if (compare->reply.err == 0) compare->begun = compare->asked;
  compare->busy = false;
}

/* Returns true once the drive has begun that compare. It does not wait for the disk. */
static bool compare_begin(struct own_drive *o, uint32_t number) {
  struct own_compare *compare = &o->compare;
  state_lock(o->cluster->dir);
  const bool out = o->trouble.text[0] || !o->lanes; /* A check ends with a compare. */
  state_unlock(o->cluster->dir);
  if (out) return true;
  if (compare->busy) return false;
  if (compare->begun == number) return true;
  compare->busy = true;
  compare->asked = number;
  compare->req = (struct peer_request){
      .verb = PEER_MAINTAIN,
      .maintain = {.op = MAINTAIN_SCRUB_START, .scrub_flags = SCRUB_HURRIES | SCRUB_OWED}};
  compare->job =
      (struct drive_job){.req = &compare->req, .reply = &compare->reply, .done = compare_answered};
  lanes_submit(o->lanes, &compare->job);
  return false;
}

static void log_changes(struct cluster *c) {
  for (unsigned h = 0; h < c->map->host_count; h++) {
    struct clone_sighting clone;
    const bool cloned = cluster_find_clone(c, h, &clone);
    if (cloned && !c->clone_logged[h])
      log_error("cluster", RUN_CLONE_WORDS " %s; `kofn status` says what to do",
                c->map->hosts[h].id);
    if (!cloned && c->clone_logged[h])
      log_info("cluster", "host %s no longer runs twice, and the drives compare their contents",
               c->map->hosts[h].id);
    c->clone_logged[h] = cloned;
  }
}

void clones_tick(struct cluster *c) {
  if (!c->runs.compare_pending) return;
  const uint32_t number = runs_compare_number(&c->runs, handshake_now_ms());
  bool begun = true;
  log_changes(c);
  for (struct own_drive *o = c->own; o < c->own + c->own_count; o++)
    if (!compare_begin(o, number)) begun = false;
  if (begun) runs_compare_begun(&c->runs, number);
  struct state *s = state_lock(c->dir);
  const bool pending = c->runs.compare_pending;
  if (s->compare_pending != pending) state_touch(c->dir);
  s->compare_pending = pending;
  state_unlock(c->dir);
}

bool cluster_find_clone(struct cluster *c, unsigned host, struct clone_sighting *ret_clone) {
  return runs_find_clone(&c->runs, host, handshake_now_ms(), ret_clone);
}
