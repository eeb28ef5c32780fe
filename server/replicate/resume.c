/* resume.c: see resume.h. */
#include "server/replicate/resume.h"

#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/copy/history.h"
#include "server/json/member.h"
#include "server/replicate/report.h"
#include "server/replicate/rules.h"
#include "server/replicate/state/restore_record.h"

#define GATE_TRIES 8

static struct replicator *replicator_of(const struct site *site) {
  return container_of(site->watch, struct replicator, watch);
}

void resume_free(struct resume *r) {
  remote_call_reset(&r->call);
  json_decref(TAKE(r->partial));
}

_waits_ bool resume_read(struct resume *r) {
  struct site *site = r->site;
  struct report_cursor at = {0};
  if (!writer_gate_load(site, &r->call, &r->gate) ||
      !call_set_result(&r->call, watch_refresh(site->watch)))
    return false;
  r->has_backup |= json_object_get(site->watch->buckets.plans, site->config->name) != nullptr;
  for (struct target_report t; report_next(replicator_of(site), &at, &t);) {
    if (strcmp(t.to->remote, site->config->name) != 0) continue;
    r->has_rules = true;
    r->has_backup_rules |= t.to->backup;
  }
  r->has_backup |= r->has_backup_rules;
  r->is_writer = !r->has_backup && !r->gate.paused[0];
  /* A cluster that got the remote only after its restore has no rules for it. */
  const bool may_continue = !r->has_rules && r->next.origin[0];
  if ((!r->has_backup && !may_continue) || !site->config->catalog_bucket) return true;
  const struct point_place place = site_point_place(site);
  uint64_t number = 0;
  if (!generation_list(&place, 0, &r->call, &number, &(bool){false}))
    return code_is(&r->call, "NoSuchBucket");
  if (number && !generation_read(&place, number, SLICE_LIT(""), &r->call, &r->last)) return false;
  r->has_backup |= number != 0;
  if (!r->has_backup) return true;
  /* A generation from before this cluster's restore says nothing about the restored copies. */
  const bool is_stale = r->gate.paused[0] && !r->gate.generation.number && !r->last.origin[0];
  r->is_writer = number ? strcmp(r->last.cluster, place.cluster) == 0 && !is_stale
                        : r->gate.generation.number && !r->gate.paused[0];
  return true;
}

/* ---- the survey ---- */

/* A cluster that has written a point with all its buckets goes on from that. */
static _waits_ int origin_find(struct resume *r) {
  json_auto_t *restore = nullptr;
  struct point_record own = {0};
  int err = restore_record_read(r->site->o, &restore);
  if (err == 0) err = recorder_read(r->site, &own);
  const bool has_own = own.time_ms && !(own.behind && json_object_get(restore, "cluster"));
  snprintf(r->next.origin, sizeof r->next.origin, "%s",
           has_own ? site_point_place(r->site).cluster : text_of(restore, "cluster"));
  r->next.origin_point = has_own ? own.number : point_get(restore, "point");
  /* Each remote numbers its own points. */
  if (!has_own && strcmp(text_of(restore, "remote"), r->site->config->name) != 0)
    r->next.origin_point = 0;
  r->origin_ms = has_own ? own.time_ms : point_get(restore, "point_ms");
  return err;
}

static _waits_ int partial_find(struct resume *r) {
  const struct watched_buckets *all = &r->site->watch->buckets;
  struct site_gate gate = r->gate;
  gate.generation.number = UINT64_MAX;
  r->partial = alloc_checked(json_array());
  /* Each wait may replace the list. */
  for (size_t i = 0; i < all->count; i++) {
    const struct bucket_info bucket = all->items[i].bucket;
    const struct s3_replication_target *found =
        s3_replication_backup_find(all->items[i].settings->replication, r->site->config->name);
    if (!found) continue;
    const struct s3_replication_target to = *found;
    const int whole = whole_bucket_find(r->site->o, &gate, &bucket, to.name);
    if (whole < 0) return whole;
    if (!whole) json_array_append_new(r->partial, json_string(bucket.name));
  }
  return 0;
}

/* The points may be encrypted with an earlier catalog_key, so only their list is read. */
static _waits_ uint64_t last_point_arrival(struct site *site, const char *cluster) {
  json_auto_t *prefix = alloc_checked(json_sprintf(POINTS_FOLDER "%s/points/", cluster));
  struct copy_store store = {&copy_store_s3, remote_of(site->remote),
                             .bucket = slice_str(site->config->catalog_bucket),
                             .traits = {LIST_OBJECTS}};
  _cleanup_(lister_free) struct lister l = {&store, slice_str(json_string_value(prefix))};
  char why[WHY_BYTES];
  const struct copy_version *last = lister_next(&l, 1, why);
  return last ? last->time_ms : 0;
}

/* The store has just accepted this cluster's secret, so another one of the same id is dead. */
static _waits_ bool key_judge(struct resume *r) {
  const struct writer_key own = writer_key_own(r->site);
  const char *id = writer_key_id(&r->previous_key);
  r->key = !id[0]                                        ? LAST_KEY_UNKNOWN
           : strcmp(own.text, r->previous_key.text) == 0 ? LAST_KEY_SAME
                                                         : LAST_KEY_DEAD;
  if (r->key != LAST_KEY_DEAD || strcmp(id, writer_key_id(&own)) == 0) return true;
  struct id128 random;
  char secret[ID128_HEX_LEN + 1];
  env_random(fiber_env(), &random, sizeof random);
  id128_hex(&random, secret);
  remote_call_reset(&r->call);
  r->call = (struct remote_call){slice_str(r->site->config->catalog_bucket),
                                 .caller = &(struct remote_caller){id, secret},
                                 .timeout_ms = POINT_REQUEST_MS};
  remote_call_param(&r->call, "list-type", SLICE_LIT("2"));
  remote_call_param(&r->call, "max-keys", SLICE_LIT("1"));
  await_remote_read(remote_of(r->site->remote), &r->call);
  r->call.caller = nullptr;
  if (!code_is(&r->call, "InvalidAccessKeyId") && !SITE_MUTANT(other_key_trusted))
    r->key = LAST_KEY_ALIVE;
  return !call_is_silent(&r->call);
}

_waits_ bool resume_survey(struct resume *r) {
  struct site *site = r->site;
  if (!call_set_result(&r->call, origin_find(r)) || !resume_read(r) ||
      !call_set_result(&r->call, partial_find(r)))
    return false;
  if (r->is_writer || !site->config->catalog_bucket) return true;
  r->call.timeout_ms = POINT_REQUEST_MS;
  if (!site_probe(site, &r->call, site->config->catalog_bucket, nullptr, &r->versioned))
    return code_is(&r->call, "NoSuchBucket"); /* The store has no earlier writer. */
  const struct point_place own = site_point_place(site);
  const bool has_other = r->last.number && strcmp(r->last.cluster, own.cluster) != 0;
  memcpy(r->previous, has_other ? r->last.cluster : r->next.origin, sizeof r->previous);
  if (strcmp(r->previous, own.cluster) == 0) r->previous[0] = 0;
  if (r->previous[0]) {
    r->previous_point_ms = last_point_arrival(site, r->previous);
    if (!writer_key_read(site, r->previous, &r->call, &r->previous_key) && call_is_silent(&r->call))
      return false;
  }
  return key_judge(r);
}

/* ---- the change ---- */

/* While this object of 0.5.0 is not empty, a prepared kofn lets nothing expire. */
static _waits_ bool hold_release(struct resume *r) {
  const char *bucket = r->site->config->catalog_bucket;
  remote_call_reset(&r->call);
  r->call = (struct remote_call){slice_str(bucket), SLICE_LIT(POINTS_HOLD),
                                 .timeout_ms = POINT_REQUEST_MS};
  if (!await_remote_read(remote_of(r->site->remote), &r->call)) return r->call.status == 404;
  return !r->call.answer.len ||
         site_put(r->site, &r->call, bucket, POINTS_HOLD, SLICE_LIT(""), SLICE_LIT(""));
}

static _waits_ bool generation_begin(struct resume *r) {
  struct site *site = r->site;
  const struct point_place place = site_point_place(site);
  if (!writer_key_store(site, &r->call) &&
      !(site_make_catalog_bucket(site, &r->call) && writer_key_store(site, &r->call)))
    return false;
  if (r->is_writer) {
    r->gate.generation = r->last.number ? r->last : r->gate.generation;
    return hold_release(r);
  }
  /* A backup of 0.5.0 has no generation. Its writer takes the first when it is upgraded. */
  const uint64_t before = MAX(r->gate.generation.number, r->gate.paused[0] && r->has_rules);
  r->next.number = MAX(r->last.number, before) + 1;
  memcpy(r->next.cluster, place.cluster, sizeof r->next.cluster);
  if (!generation_create(&place, site->remote, &r->next, &r->call, &r->gate.generation))
    return false;
  if (strcmp(r->gate.generation.cluster, place.cluster) == 0) return hold_release(r);
  r->call.status = 409;
  snprintf(r->call.words, sizeof r->call.words, "another cluster has just become the writer");
  return false;
}

static _waits_ int gate_replace(struct object_layer *o, const char *remote,
                                const struct site_gate *gate) {
  int err = ERR_CONFLICT;
  for (unsigned i = 0; i < GATE_TRIES && (err == ERR_CONFLICT || err == ERR_PRECONDITION); i++) {
    struct site_gate stored;
    err = site_gate_read(o, remote, &stored);
    if (err == 0) err = site_gate_write(o, remote, stored.etag, gate);
  }
  return err;
}

_waits_ bool resume_perform(struct resume *r) {
  struct site *site = r->site;
  const bool was_open = !r->gate.paused[0] && (r->gate.generation.number || !r->has_backup);
  const uint64_t before = r->gate.generation.number;
  if (r->has_backup && !generation_begin(r)) return false;
  if (was_open && before == r->gate.generation.number) return true;
  r->gate.paused[0] = 0;
  int err = replicate_resync_remote(replicator_of(site), site->config->name);
  if (err == 0) err = gate_replace(site->o, site->config->name, &r->gate);
  watch_hurry(site->watch);
  return call_set_result(&r->call, err);
}

_waits_ int resume_pause(struct s3 *s3, bool all) {
  int err = 0;
  /* Each wait may replace the configuration. */
  for (unsigned i = 0; err == 0 && i < s3->config->remote_count; i++) {
    char remote[CONFIG_NAME_BYTES_MAX + 1];
    struct site_gate stored, gate = {true};
    snprintf(remote, sizeof remote, "%s", s3->config->remotes[i].name);
    err = site_gate_read(s3->objects, remote, &stored);
    if (err < 0 || (stored.exists && !all)) continue;
    site_gate_pause(&gate, remote, "this cluster was restored from a backup");
    err = site_gate_write(s3->objects, remote, stored.etag, &gate);
  }
  return err;
}
