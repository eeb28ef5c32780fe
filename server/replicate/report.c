/* report.c: see report.h. */
#include "server/replicate/report.h"

#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/catalog/model.h"
#include "server/replicate/writer.h"
#include "server/xml/write.h"
#include "storage/object/feed/feed.h"

#define DENIED_KEYS_MAX 20 /* More point to a quota or a right, and not to the keys. */
#define NO_SUCH_REMOTE "this host's configuration has no remote of that name"
#define LACKS_VERSIONS                                                                          \
  "the backup lacks versions that no full scan has put back; run `kofn replicate verify`, fix " \
  "the cause, and run `kofn replicate resync`"
#define TEXT_BYTES_MAX 16384

const struct catalog_record *report_catalog(const struct replicator *r, unsigned remote) {
  return &watch_record(&r->watch,
                       record_key_of(RECORD_CATALOG, r->s3->config->remotes[remote].name))
              ->catalog;
}

uint64_t report_age(const struct replicator *r, uint64_t wall_ms) {
  const uint64_t now_ms = env_date_ms(r->s3->objects->env);
  return wall_ms ? MAX((now_ms - MIN(wall_ms, now_ms)) / 1000, 1) : 0;
}

const struct point_record *report_point(const struct replicator *r, unsigned remote) {
  const struct site *site = &r->remotes[remote].site;
  if (!site->has_points || !r->watch.buckets.plans || writer_refusal(site, true)) return nullptr;
  return &watch_record(&r->watch, record_key_of(RECORD_POINT, site->config->name))->point;
}

uint64_t report_point_age(const struct replicator *r, unsigned remote) {
  const struct point_record *p = report_point(r, remote);
  struct report_cursor at = {0};
  if (!p) return 0;
  const uint64_t oldest_ms = time_earlier(p->outdated_ms, r->watch.feeds[remote].oldest_ms);
  if (oldest_ms || p->error[0]) return report_age(r, oldest_ms);
  /* The first writes to a new bucket are not in the feed. A full scan copies them. */
  uint64_t age_seconds = 0;
  for (struct target_report t; report_next(r, &at, &t);)
    if (t.to->backup && strcmp(t.to->remote, r->remotes[remote].site.config->name) == 0)
      age_seconds = MAX(age_seconds, t.lag_seconds);
  return age_seconds;
}

json_t *report_point_json(const struct replicator *r, unsigned remote) {
  const struct point_record *p = report_point(r, remote);
  if (!p) return nullptr;
  return json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "remote",
                   r->remotes[remote].site.config->name, "time_ms", (json_int_t)p->time_ms,
                   "age_seconds", (json_int_t)report_point_age(r, remote), "outdated_ms",
                   (json_int_t)p->outdated_ms, "buckets_behind", (json_int_t)p->behind, "answered",
                   (json_int_t)p->answered, "error", report_text(slice_str(p->error)));
}

/* A backup gets its rule some time after the bucket was created, but owes all since then. */
static void report_from_creation(const struct replicator *r, struct target_report *t) {
  const uint64_t created_ms = t->of->bucket.created_ms;
  const bool ahead = s3_date_is_ahead(created_ms, env_date_ms(r->s3->objects->env));
  const uint64_t before_ms = ahead ? 0 : created_ms - MIN(created_ms, CLOCKS_MS);
  t->through_ms = MIN(t->through_ms, before_ms);
  t->horizon_ms = MAX(t->horizon_ms, before_ms + 1);
}

/* A target that the gate keeps closed has no record of that. */
static void report_gate(const struct replicator *r, struct target_report *t) {
  const struct config_remote *remote = s3_remote_find(r->s3->config, t->to->remote);
  const char *refusal =
      remote ? writer_refusal(&r->remotes[remote - r->s3->config->remotes].site, t->to->backup)
             : nullptr;
  if (!refusal || !t->to->enabled) return;
  t->is_paused = true;
  t->error = refusal;
  t->refused_ms = env_date_ms(r->s3->objects->env);
}

static struct target_report report_pending(const struct replicator *r,
                                           const struct watched_pending *p) {
  const struct watched_record *none = watch_record(&r->watch, (struct s3_target_key){""});
  const json_t *plan = json_object_get(r->watch.buckets.plans, p->to.remote);
  const uint64_t since_ms = (uint64_t)json_integer_value(json_object_get(plan, "since_ms"));
  struct target_report t = {&p->of, &p->to, &none->record, none->failures,
                            .through_ms = UINT64_MAX};
  t.error = s3_remote_find(r->s3->config, p->to.remote) ? text_of(plan, "error") : NO_SUCH_REMOTE;
  t.refused_ms = (uint64_t)json_integer_value(json_object_get(plan, "refused_ms"));
  report_gate(r, &t);
  t.state = t.error[0] ? "failing" : "pending";
  t.lag_seconds = report_age(r, MAX(since_ms, p->of.bucket.created_ms));
  report_from_creation(r, &t);
  return t;
}

static void report_fill(const struct replicator *r, struct target_report *t) {
  static const struct s3_board_remote unknown;
  const struct config_remote *remote = s3_remote_find(r->s3->config, t->to->remote);
  const struct s3_board_remote *feed =
      remote ? &r->watch.feeds[remote - r->s3->config->remotes] : &unknown;
  const struct watched_record *watched =
      watch_record(&r->watch, s3_target_key_of(&t->of->bucket, t->to->name));
  const struct record *p = &watched->record;
  const struct failure_totals *failed = &p->failed.totals;
  const uint64_t rules_ms = t->of->settings->replication->written_ms;
  const bool begun = remote && p->rules_ms == rules_ms;
  const uint64_t recorded_ms =
      time_earlier(time_earlier(p->scan.due_ms, failed->transient_ms), begun ? 0 : rules_ms);
  const uint64_t oldest_ms =
      time_earlier(feed->oldest_ms, SITE_MUTANT(wait_ignores_record) ? 0 : recorded_ms);
  t->record = p;
  t->refused_ms = p->refused_ms;
  t->failures = watched->failures;
  t->error = remote ? p->error : NO_SUCH_REMOTE;
  report_gate(r, t);
  t->stuck = begun && t->to->enabled && !failed->transient_ms &&
             MIN(failed->denied, watched_failure_count(watched)) > DENIED_KEYS_MAX;
  if (t->stuck && !t->error[0]) t->error = failed->denial;
  const struct point_record *point =
      remote && t->to->backup && t->to->enabled
          ? report_point(r, (unsigned)(remote - r->s3->config->remotes))
          : nullptr;
  t->lacks_versions =
      point && key_filter_may_have(&point->lacking_names, slice_str(t->of->bucket.name));
  if (t->lacks_versions && !t->error[0]) t->error = LACKS_VERSIONS;
  t->state = !t->to->enabled                                 ? "disabled"
             : t->error[0]                                   ? "failing"
             : !begun || p->scan.due_ms                      ? "comparing"
             : oldest_ms                                     ? "copying"
             : watched_failure_count(watched) || p->stripped ? "incomplete"
                                                             : "current";
  if (!t->to->enabled) return;
  t->through_ms =
      oldest_ms ? MIN(feed->through_ms, oldest_ms - MIN(oldest_ms, CLOCKS_MS)) : feed->through_ms;
  const uint64_t now_ms = env_date_ms(r->s3->objects->env);
  const uint64_t newest_ms =
      MAX(MAX(feed->newest_ms, p->scan.due_ms), begun ? recorded_ms : rules_ms);
  if (s3_date_is_ahead(recorded_ms, now_ms)) t->through_ms = 0;
  if (!s3_date_is_ahead(newest_ms, now_ms) && !SITE_MUTANT(wait_trusts_own_clock))
    t->horizon_ms = newest_ms - MIN(newest_ms, CLOCKS_MS - 1);
  if (t->to->backup && recorded_ms && recorded_ms <= rules_ms) report_from_creation(r, t);
  const bool has_unread = feed->waiting >= FEED_WINDOW && !SITE_MUTANT(wait_sees_one_window);
  t->sure_horizon_ms = has_unread ? now_ms + S3_DATES_APART_MS : t->horizon_ms;
  t->lag_seconds = report_age(r, oldest_ms);
  t->refused = watched_failure_count(watched);
}

bool report_next(const struct replicator *r, struct report_cursor *at, struct target_report *ret) {
  if (at->bucket == r->watch.buckets.count) {
    if (at->pending == r->watch.buckets.pending_count) return false;
    *ret = report_pending(r, &r->watch.buckets.pending[at->pending++]);
    return true;
  }
  const struct watched *of = &r->watch.buckets.items[at->bucket];
  const struct s3_replication *rules = of->settings->replication;
  *ret = (struct target_report){of, &rules->targets[at->target]};
  report_fill(r, ret);
  if (++at->target == rules->target_count) *at = (struct report_cursor){at->bucket + 1};
  return true;
}

/* The scan will be dated by its request, so a waiting client's horizon must lie beyond that. */
void report_expect_scan(const struct replicator *r, struct target_report *t) {
  if (!t->of->settings || !t->to->enabled) return;
  if (!t->error[0]) t->state = "comparing";
  t->stuck = false;
  t->through_ms = 0;
  t->sure_horizon_ms = env_date_ms(r->s3->objects->env) + S3_DATES_APART_MS;
}

_waits_ int report_find(struct replicator *r, const char *bucket, const char *to,
                        struct target_report *ret) {
  const int err = watch_refresh(&r->watch);
  if (err < 0) return err;
  for (struct report_cursor at = {0}; report_next(r, &at, ret);)
    if (strcmp(ret->of->bucket.name, bucket) == 0 && strcmp(ret->to->name, to) == 0)
      return ret->of->settings && ret->to->enabled && replicator_site(r, ret->to->remote)
                 ? 0
                 : ERR_NOT_FOUND;
  return ERR_NOT_FOUND;
}

json_t *report_text(struct slice text) {
  _cleanup_(byte_writer_free) struct byte_writer utf8 = {.max = TEXT_BYTES_MAX};
  _cleanup_free_ char *string = xmemdup(text.data, MIN(text.len, TEXT_BYTES_MAX));
  put_text_utf8(&utf8, string);
  return json_stringn(utf8.data ? (const char *)utf8.data : "", utf8.len);
}

json_t *report_rules(const struct s3_replication *all, const char *target) {
  const int index = s3_replication_target_find(all, target);
  json_t *list = json_array();
  for (unsigned i = 0; index >= 0 && i < all->rule_count; i++) {
    const struct s3_replication_rule *rule = &all->rules[i];
    if (!rule->enabled || (int)rule->target != index) continue;
    json_t *tags = json_array();
    for (const struct s3_tag *tag = rule->tags; tag < rule->tags + rule->tag_count; tag++)
      json_array_append_new(tags, json_pack("{s:o, s:o}", "key", report_text(tag->key), "value",
                                            report_text(tag->value)));
    json_array_append_new(
        list, json_pack("{s:o, s:o, s:b, s:b}", "prefix", report_text(rule->prefix), "tags", tags,
                        "delete_markers", rule->markers && !rule->tag_count, "existing_objects",
                        rule->existing));
  }
  return list;
}
