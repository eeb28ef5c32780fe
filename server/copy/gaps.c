/* gaps.c: judges a version that a replica at another store may lack beneath newer ones.
 *
 *   is it wanted? -> would the target's lifecycle rules keep it? -> (search its copy) -> missing
 *
 * Such a store cannot insert a version, so a gap is only reported. */
#include "server/copy/transfer.h"
#include "server/s3/format/lifecycle.h"

#define RULES_GOOD_MS 60000
#define CLOCKS_APART_MS 900000 /* A store refuses the signatures of a clock that is further off. */

/* Only a gap needs the rules. A store that does not show them counts as having none. */
static _waits_ enum outcome rules_read(struct transfer *t) {
  struct target_lifecycle *l = &t->copy->state->lifecycle;
  REQUEST call = {.answer_bytes_max = S3_LIFECYCLE_BYTES_MAX};
  if (env_now_ms(fiber_env()) < l->valid_ms) return OUTCOME_OK;
  remote_call_param(&call, "lifecycle", SLICE_LIT(""));
  const bool found = request_send(t->target.store, REMOTE_GET, &call);
  if (!found && call_is_silent(&call)) return request_failure(t->target.store, &call, t->why);
  s3_lifecycle_free(l->rules);
  *l =
      (struct target_lifecycle){found ? s3_lifecycle_parse_foreign(written(&call.answer)) : nullptr,
                                env_now_ms(fiber_env()) + RULES_GOOD_MS, call.status == 403};
  return OUTCOME_OK;
}

static bool may_have_expired(const struct transfer *t, const struct action *a) {
  const struct s3_lifecycle *rules = t->copy->state->lifecycle.rules;
  const struct copy_version *v = t->source.listed;
  const uint64_t day_ms = DAY_MS - 1; /* Not every store waits for midnight, as whole days do. */
  const unsigned noncurrent = (unsigned)(MAX(a->newer, 1) - 1);
  const struct s3_lifecycle_rule *unused;
  if (!rules) return false;
  _cleanup_free_ struct s3_tags *tags = xcalloc(1, sizeof *tags);
  tags->max = S3_OBJECT_TAGS_MAX;
  struct s3_lifecycle_object o = {t->source.key, v->size, v->time_ms};
  if (s3_tags_from_query(tags, fact(&t->source, FACT_TAGS)) == 0) o.tags = tags;
  const uint64_t since_ms =
      MIN(a->replaced_ms, s3_lifecycle_expires_ms(rules, &o, day_ms, &unused));
  return s3_lifecycle_noncurrent_ms(rules, &o, since_ms, noncurrent, day_ms) <=
         env_date_ms(fiber_env()) + CLOCKS_APART_MS;
}

/* Returns OUTCOME_MISSING unless the object is the version's copy. The ETag is proof enough, except
 * for a version that has failed. Without a stamp, size and time must do. */
static _waits_ enum outcome object_match(struct transfer *t, struct copy_version object,
                                         bool has_failed) {
  const struct copy_version *v = t->source.listed;
  const struct copy_object o = {t->target.store, t->target.key, object.id};
  if (object.marker || object.size != v->size) return OUTCOME_MISSING;
  if (!has_failed && plan_is_copy(t->plan, v, &object)) return OUTCOME_OK;
  REQUEST call = request_for(&o);
  if (!request_send(o.store, REMOTE_HEAD, &call) && call.status != 400)
    return request_outcome(o.store, &call, t->why);
  const struct slice stamp = stamp_bare(remote_call_answer(&call, FACT_STAMP));
  _cleanup_free_ char *text = stamp.len ? xmemdup(stamp.data, stamp.len) : nullptr;
  object.stamp = text;
  if (!text && !has_failed) object.etag = v->etag;
  return plan_is_copy(t->plan, v, &object) ? OUTCOME_OK : OUTCOME_MISSING;
}

/* Goes once around the target's history, from the last copy upwards. The next is usually it. */
static _waits_ enum outcome copy_search(struct transfer *t, struct gap_search *s, bool has_failed) {
  const size_t windows = s->target->older_count + 1, loads_max = s->loads + windows;
  enum outcome outcome = OUTCOME_MISSING;
  while (outcome == OUTCOME_MISSING) {
    if (s->window && s->at->prev != s->window) {
      s->at = s->at->prev;
      outcome = object_match(t, *version_of(s->at), has_failed);
      continue;
    }
    if (s->loads == loads_max) break;
    const enum outcome unlisted = history_load(s->target, s->loads++ % windows, &s->window, t->why);
    s->at = s->window;
    if (unlisted) return unlisted;
  }
  return outcome;
}

_waits_ enum outcome gap_check(struct transfer *t, const struct action *a, struct gap_search *s) {
  struct copy *copy = t->copy;
  const struct copy_candidate version = transfer_candidate(t);
  const bool has_failed = copy->was_skipped && copy->was_skipped(copy, &version);
  const bool is_deep = a->kind == ACTION_LEAVE_OUT;
  /* A search is costly. One gap is enough to report the key, and most changes cannot open one. */
  if (is_deep && s->has_gap) return OUTCOME_OK;
  if (is_deep && t->rules->changed_id.len &&
      !(copy->is_newly_wanted && copy->is_newly_wanted(copy, &version)))
    return OUTCOME_OK;
  enum outcome outcome = transfer_select(t, DESCRIBE_TAGS);
  if (!outcome && !has_failed) outcome = rules_read(t);
  if (outcome || (!has_failed && may_have_expired(t, a))) return outcome;
  if (is_deep && (outcome = copy_search(t, s, has_failed)) != OUTCOME_MISSING) return outcome;
  s->has_gap = true;
  return explain(OUTCOME_MISSING, t->why, "%s%s", WHY_GAP,
                 !has_failed && copy->state->lifecycle.denied
                     ? "; if it has expired there, allow s3:GetLifecycleConfiguration"
                     : "");
}
