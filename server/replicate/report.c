/* report.c: see report.h. */
#include "server/replicate/report.h"

#include "config/config.h"

#define CLOCKS_MS 1000 /* that the host which took a change may be ahead */

static const struct s3_progress *progress_of(const struct replicator *r, struct s3_target_key key) {
  static const struct s3_progress none;
  const struct s3_board_record *record = s3_board_find(r->watch.board, &key);
  return record ? &record->progress : &none;
}

const struct s3_progress *report_catalog(const struct replicator *r, unsigned remote) {
  return progress_of(r, catalog_copy_key(&r->s3.config->remotes[remote]));
}

uint64_t report_age(const struct replicator *r, uint64_t wall_ms) {
  const uint64_t now_ms = env_date_ms(r->s3.objects->env);
  return wall_ms && wall_ms < now_ms ? (now_ms - wall_ms) / 1000 : 0;
}

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms) {
  return a_ms && b_ms ? MIN(a_ms, b_ms) : a_ms | b_ms;
}

static bool is_stuck(const struct s3_progress *p) {
  for (unsigned i = 0; i < p->named_count; i++)
    if (p->named[i].kind != S3_REFUSAL_DENIED) return false;
  return p->owed_ms && p->unnamed.count && p->named_count == S3_PROGRESS_NAMED_MAX;
}

static void report_fill(const struct replicator *r, struct target_report *t) {
  static const struct s3_board_remote unknown;
  const struct config_remote *remote = s3_remote_find(r->s3.config, t->to->remote);
  const struct s3_board_remote *feed =
      remote ? &r->watch.board->remotes[remote - r->s3.config->remotes] : &unknown;
  const struct s3_progress *p = progress_of(r, s3_target_key_of(&t->of->bucket, t->to->name));
  const uint64_t rules_ms = t->of->settings->replication->written_ms;
  const bool begun = remote && p->rules_ms == rules_ms;
  const uint64_t recorded_ms = earlier(s3_progress_oldest_ms(p), begun ? 0 : rules_ms);
  const uint64_t oldest_ms = earlier(feed->oldest_ms, recorded_ms);
  t->progress = p;
  t->error = remote ? p->error : "this host's configuration has no remote of that name";
  t->stuck = begun && t->to->enabled && is_stuck(p);
  if (t->stuck && !t->error[0]) t->error = p->named[0].why;
  t->state = !t->to->enabled        ? "disabled"
             : t->error[0]          ? "failing"
             : !begun || p->owed_ms ? "comparing"
             : oldest_ms            ? "copying"
                                    : "current";
  if (!t->to->enabled) return;
  t->through_ms =
      oldest_ms ? MIN(feed->through_ms, oldest_ms - MIN(oldest_ms, CLOCKS_MS)) : feed->through_ms;
  if (s3_date_is_ahead(recorded_ms, env_date_ms(r->s3.objects->env))) t->through_ms = 0;
  t->lag_seconds = report_age(r, oldest_ms);
  t->refused = p->named_count + p->unnamed.count;
}

bool report_next(const struct replicator *r, struct report_cursor *at, struct target_report *ret) {
  if (at->bucket == r->watch.buckets.count) return false;
  const struct watched *of = &r->watch.buckets.items[at->bucket];
  const struct s3_replication *rules = of->settings->replication;
  *ret = (struct target_report){of, &rules->targets[at->target]};
  report_fill(r, ret);
  if (++at->target == rules->target_count) *at = (struct report_cursor){at->bucket + 1, 0};
  return true;
}
