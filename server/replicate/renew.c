/* renew.c: see renew.h. */
#include "server/replicate/renew.h"

#include <inttypes.h>

#include "codec/sum/digest.h"
#include "config/base/log.h"
#include "config/config.h"
#include "server/http/http.h"
#include "server/replicate/report.h"
#include "server/replicate/rules.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"

#define RENEW_AHEAD_MS (12 * 3600000) /* No rule expires an object in less than a day. */
#define EXPIRY_FIELD "expiry-date=\""

bool renew_is_due(const struct remote_call *call, uint64_t now_ms) {
  const struct slice header = remote_call_answer(call, "x-amz-expiration");
  _cleanup_free_ char *text = header.len ? xmemdup(header.data, header.len) : nullptr;
  const char *date = text ? strstr(text, EXPIRY_FIELD) : nullptr;
  uint64_t expires_ms;
  if (!date) return false;
  date += strlen(EXPIRY_FIELD);
  return http_date_parse(slice_of(date, strcspn(date, "\"")), &expires_ms) == 0 &&
         expires_ms < now_ms + RENEW_AHEAD_MS;
}

/* ---- what has been seen ----
 *
 * An object has no record until it is seen. The record then holds its cluster's id, or none
 * from a loss until its repair is complete. */

struct seen_name {
  char text[160];
};

/* What was seen says nothing about another store or bucket. */
static struct seen_name seen_name(const struct site *site, const char *cluster) {
  const struct config_remote *c = site->config;
  struct seen_name name;
  uint8_t sum[SHA256_LEN];
  hmac_sha256(slice_str(c->url), slice_str(c->catalog_bucket), sum);
  snprintf(name.text, sizeof name.text, "%.63s/%016" PRIx64 "/%.32s", c->name, load_be64(sum),
           cluster);
  return name;
}

_waits_ int renew_has_seen(struct site *site, const char *cluster) {
  char id[ID128_HEX_LEN + 1];
  return successor_record_read(site->o, seen_name(site, cluster).text, id);
}

/* Many targets may do this at the same time, and one of them is enough. */
_waits_ int renew_note(struct site *site, const char *cluster) {
  int err = renew_has_seen(site, cluster);
  if (err == 0) err = successor_record_write(site->o, seen_name(site, cluster).text, cluster);
  return err > 0 || err == ERR_PRECONDITION || err == ERR_CONFLICT ? 0 : err;
}

_waits_ int renew_date_read(struct site *site, uint64_t *ret_ms) {
  char text[ID128_HEX_LEN + 1] = "";
  const int found = successor_record_read(site->o, seen_name(site, "date").text, text);
  *ret_ms = strtoull(text, nullptr, 10);
  return MIN(found, 0);
}

_waits_ int renew_date_write(struct site *site, uint64_t ms) {
  char text[ID128_HEX_LEN + 1];
  snprintf(text, sizeof text, "%032" PRIu64, ms);
  const int err = successor_record_write(site->o, seen_name(site, "date").text, text);
  /* The other host has read the same object, and follows its date too. */
  return err == ERR_PRECONDITION || err == ERR_CONFLICT ? 0 : err;
}

/* The record is read first, so that an object which is only being written does not seem lost. */
_waits_ bool renew_read(struct site *site, const struct point_place *place,
                        struct remote_call *call, struct claim *ret, bool *ret_is_lost) {
  const struct seen_name name = seen_name(site, place->cluster);
  char id[ID128_HEX_LEN + 1];
  const int found = successor_record_read(site->o, name.text, id);
  if (found < 0) return call_set_result(call, found);
  if (!successor_read(place, call, ret)) return false;
  if (found && successor_is_confirmed(call)) { /* presence.c decides who stops. */
    site->presence.checks_predecessors = true;
    successor_reread(site, POINT_REQUEST_MS, call);
    return call_set_result(call, ERR_BUSY);
  }
  const bool exists = !successor_is_absent(call);
  int err = !found && exists ? renew_note(site, place->cluster) : 0;
  if (found && !exists) err = successor_record_write(site->o, name.text, "");
  *ret_is_lost = found && (!exists || !id[0]);
  return err == 0 || call_set_result(call, err);
}

_waits_ int renew_stop_holds(struct object_layer *o, const char *remote, uint64_t stopped_ms) {
  struct hand_back last = {0};
  const int err = stopped_ms ? hand_back_read(o, remote, &last) : 0;
  return err < 0 ? err : stopped_ms > last.time_ms;
}

_waits_ int renew_find_stop(struct site *site, struct claim *ret) {
  struct replicator *r = replicator_of(site);
  struct s3_replication_target to = {0};
  struct report_cursor at = {0};
  uint64_t stopped_ms = 0;
  int err = watch_refresh(&r->watch);
  for (struct target_report t; err == 0 && report_next(r, &at, &t);) {
    if (t.record->fence.stopped_ms <= stopped_ms) continue;
    stopped_ms = t.record->fence.stopped_ms;
    id128_hex(&t.record->fence.successor, ret->text);
    to = *t.to;
  }
  if (err == 0) err = renew_stop_holds(site->o, to.remote, stopped_ms);
  if (err <= 0) *ret = (struct claim){""};
  return MIN(err, 0);
}

/* ---- the repair ---- */

/* Without the time of a recovery point, the scans delete no key that only the predecessor has. */
static _waits_ int scans_start(struct site *site) {
  struct replicator *r = replicator_of(site);
  int err = 0;
  for (unsigned i = 0; err == 0 && i < r->remote_count; i++)
    err = hand_back_write(site->o, r->remotes[i].site.config->name, 0);
  for (unsigned i = 0; err == 0 && i < r->remote_count; i++)
    err = replicate_resync_remote(r, r->remotes[i].site.config->name);
  return err;
}

static _waits_ bool successor_restore(struct site *site, const struct point_place *place,
                                      struct remote_call *call) {
  if (strcmp(call->code, "NoSuchBucket") == 0 && !site_make_catalog_bucket(site, call))
    return false;
  return successor_write(place, site_point_place(site).cluster, site->remote, call);
}

static _waits_ bool loss_repair(struct site *site, const struct point_place *place,
                                struct remote_call *call) {
  char words[REMOTE_WORDS_BYTES];
  /* Only a cluster that is sure of its own role stops another. Until then it is degraded. */
  struct claim stop = {""};
  int err = successor_is_unknown(site) ? ERR_BUSY : renew_find_stop(site, &stop);
  if (err < 0) return call_set_result(call, err);
  if (stop.text[0]) return true;
  if (successor_is_absent(call) && !successor_restore(site, place, call)) {
    memcpy(words, call->words, sizeof words);
    snprintf(call->words, sizeof call->words,
             "cannot write " POINTS_FOLDER
             "%s/successor again, which stops a replaced cluster: %.180s",
             place->cluster, words);
    return false;
  }
  log_warn("replicate",
           "remote %s had lost " POINTS_FOLDER
           "%s/successor, which stops a replaced cluster; starting full scans",
           site->config->name, place->cluster);
  err = fiber_sleep(OWNER_POLL_MS); /* until the predecessor has stopped */
  if (err == 0) err = scans_start(site);
  if (err == 0)
    err = successor_record_write(site->o, seen_name(site, place->cluster).text, place->cluster);
  return call_set_result(call, err);
}

static _waits_ bool successor_renew(struct site *site, const char *cluster,
                                    struct remote_call *call) {
  struct point_place place = site_point_place(site);
  struct claim next = {""};
  bool is_lost = false;
  snprintf(place.cluster, sizeof place.cluster, "%.32s", cluster);
  if (!renew_read(site, &place, call, &next, &is_lost)) return !is_silent(call);
  if (is_lost) return loss_repair(site, &place, call);
  /* If the object expires all the same, it is lost. */
  if (next.text[0] && renew_is_due(call, env_date_ms(site->o->env)))
    successor_write(&place, next.text, site->remote, call);
  return true;
}

_waits_ bool renew_successors(struct site *site, struct remote_call *call) {
  json_auto_t *record = nullptr;
  const char *cluster;
  json_t *unused;
  if (!site->config->catalog_bucket) return true;
  if (!call_set_result(call, restore_record_read(site->o, &record))) return false;
  json_object_foreach(json_object_get(record, "replaced"), cluster, unused) {
    if (!owner_is_stopped(site) && !successor_renew(site, cluster, call)) return false;
  }
  return true;
}
