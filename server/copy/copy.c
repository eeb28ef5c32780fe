/* copy.c: what all keys of a copy share: the survey of the two stores, and the caller's hooks. */
#include "server/copy/transfer.h"
#include "server/s3/format/lifecycle.h"

#define SURVEY_GOOD_MS 60000
#define SURVEY_IN_DOUBT_MS 2000

struct copy_source copy_source_s3(struct remote *remote) {
  return (struct copy_source){&copy_store_s3, remote};
}

void copy_open(struct copy *copy) {
  struct copy_state *s = copy->state = xcalloc(1, sizeof *s);
  s->source = (struct copy_store){copy->source.ops,
                                  copy->source.arg,
                                  .bucket = copy->source_bucket,
                                  .marks_imports = copy->replica,
                                  .hides_fences = copy->restore != nullptr,
                                  .needs_acls = !copy->replica && !copy->restore};
  s->target = (struct copy_store){&copy_store_s3,
                                  remote_of(copy->target),
                                  .writable = copy->mode == COPY_WRITE ? copy->target : nullptr,
                                  .bucket = copy->target_bucket,
                                  .is_target = true,
                                  .marks_imports = true,
                                  .needs_locks = copy->replica || copy->fits_target};
  list_init(&s->keys);
  list_init(&s->stream_queue);
}

const struct store_traits *copy_source_traits(const struct copy *copy) {
  return &copy->state->source.traits;
}

const struct store_traits *copy_target_traits(const struct copy *copy) {
  return &copy->state->target.traits;
}

void copy_close(struct copy *copy) {
  INVARIANT(!copy->state || list_empty(&copy->state->keys));
  if (copy->state) s3_lifecycle_free(copy->state->lifecycle.rules);
  free(TAKE(copy->state));
}

/* ---- findings ---- */

const char *copy_finding_name(enum copy_finding_kind kind) {
  static const char *const names[] = {"missing",     "differs", "extra", "conflict",
                                      "unsupported", "failed",  "note"};
  return names[kind];
}

static enum copy_finding_kind finding_kind(enum outcome outcome) {
  if (outcome == OUTCOME_NOTE) return COPY_NOTE;
  if (outcome == OUTCOME_MISSING) return COPY_MISSING;
  if (outcome == OUTCOME_DIFFERS) return COPY_DIFFERS;
  if (outcome == OUTCOME_EXTRA) return COPY_EXTRA;
  if (outcome == OUTCOME_UNSUPPORTED || outcome == OUTCOME_UNLISTED) return COPY_UNSUPPORTED;
  if (outcome == OUTCOME_CLIENT_CHANGE || outcome == OUTCOME_CONFLICT) return COPY_CONFLICT;
  return COPY_FAILED;
}

static _waits_ void finding_report(struct copy *copy, struct copy_finding finding) {
  if (fiber_cancelled()) return;
  if (finding.kind != COPY_NOTE) copy->progress.findings++;
  if (copy->found) copy->found(copy, &finding);
}

_waits_ void copy_report_bucket(struct copy *copy, enum outcome outcome, const char *words) {
  finding_report(copy, (struct copy_finding){COPY_FAILED, SLICE_LIT(""), SLICE_LIT(""), words,
                                             outcome == OUTCOME_DENIED});
}

_waits_ void copy_report_once(struct copy *copy, enum copy_finding_kind kind, const char *words) {
  finding_report(copy, (struct copy_finding){kind, SLICE_LIT(""), SLICE_LIT(""), words});
}

static bool transfer_had_arrived(const struct transfer *t) {
  const struct copy_version *v = t->source.listed;
  if (!t->copy->had_arrived) return false;
  if (!v && !t->target.listed) v = versions_newest(t->plan->source);
  return v && t->copy->had_arrived(t->copy, &(struct copy_candidate){t->source.key, v->id,
                                                                     v->time_ms, .etag = v->etag});
}

_waits_ void transfer_report(struct transfer *t, enum outcome outcome, const char *words) {
  const enum copy_finding_kind kind = finding_kind(outcome);
  t->report->has_finding |= kind != COPY_NOTE;
  t->report->failed |= kind == COPY_FAILED;
  t->report->unreachable |= outcome == OUTCOME_UNREACHABLE;
  const bool is_unsent = t->source.listed && !t->target.listed && t->result == NOT_SENT;
  finding_report(t->copy, (struct copy_finding){kind, t->source.key, t->source.id, words,
                                                outcome == OUTCOME_DENIED, transfer_had_arrived(t),
                                                t->target.listed != nullptr, t->bytes_differ,
                                                is_unsent ? t->source.listed->time_ms : 0});
}

/* ---- the survey ---- */

static _waits_ enum outcome stores_survey(struct copy *copy, char *why) {
  struct copy_state *s = copy->state;
  struct store_traits source = {0}, target = {0};
  const bool imports = copy->mode != COPY_COUNT && !copy->replica;
  enum outcome outcome = s->source.ops->survey(&s->source, copy->prefix, &source, why);
  if (!outcome && copy->mode != COPY_COUNT)
    outcome = s->target.ops->survey(&s->target, copy->prefix, &target, why);
  if (outcome) return outcome;
  if (imports && !target.exact)
    return explain(OUTCOME_FAILED, why,
                   "the target does not accept imports: all its hosts must run a release that "
                   "does, and the access key needs kofn:ImportObject");
  if (imports && source.versioned && !target.versioned && !copy->fits_target)
    return explain(OUTCOME_FAILED, why,
                   "the bucket has versioning at the source, but not at the target");
  s->source.traits = source;
  s->target.traits = target;
  return OUTCOME_OK;
}

/* One fiber asks, and the others share its result. */
_waits_ bool copy_survey(struct copy *copy) {
  struct copy_state *s = copy->state;
  const uint64_t good_ms = s->survey.in_doubt ? SURVEY_IN_DOUBT_MS : SURVEY_GOOD_MS;
  char why[WHY_BYTES];
  if (s->survey.good && env_now_ms(fiber_env()) - s->survey.ended_ms < good_ms) return true;
  if (s->survey.running)
    return fiber_cond_wait(&s->survey.ended, FIBER_FOREVER) == 0 && s->survey.good;
  s->survey.running = true;
  const enum outcome outcome = stores_survey(copy, why);
  if (outcome) copy_report_bucket(copy, outcome, why);
  s->survey.good = !outcome;
  s->survey.running = s->survey.in_doubt = false;
  s->survey.ended_ms = env_now_ms(fiber_env());
  fiber_cond_broadcast(&s->survey.ended);
  return s->survey.good;
}

/* ---- one version ---- */

void transfer_advance(struct transfer *t, uint64_t bytes) {
  t->bytes_done += bytes;
  if (t->bytes_done <= t->report->bytes_shown) return;
  t->copy->progress.bytes_done += t->bytes_done - t->report->bytes_shown;
  t->report->bytes_shown = t->bytes_done;
}

struct copy_candidate transfer_candidate(const struct transfer *t) {
  const struct copy_version *v = t->source.listed;
  return (struct copy_candidate){
      t->source.key, v->id, v->time_ms, v->marker, fact(&t->source, FACT_TAGS), v->etag};
}

bool transfer_is_current(const struct transfer *t) {
  const struct copy_version *newest = versions_newest(t->plan->source);
  return newest && slice_eq(newest->id, t->source.listed->id);
}

void transfer_arrived(const struct transfer *t) {
  const struct copy_candidate version = transfer_candidate(t);
  quirks_count_stripped(t);
  /* A version that is there already may still be recorded as lost. */
  if (t->copy->replica && t->rules->target.history && (t->stand_in.len || t->result != SENT))
    return;
  if (t->copy->arrived) t->copy->arrived(t->copy, &version);
  if (t->copy->current_arrived && t->rules->source.versioned && !keeps_ids(t->rules))
    t->copy->current_arrived(t->copy, version.key, version.marker);
}

void transfer_wrote(const struct transfer *t, const struct remote_call *call) {
  if (t->copy->wrote && call->attempts) t->copy->wrote(t->copy, t->target.key, call->in_doubt);
}

_waits_ enum outcome transfer_describe(struct transfer *t, struct copy_object *o, unsigned flags) {
  struct copy *copy = t->copy;
  const struct slice listed = o->listed ? o->listed->facts : (struct slice){0};
  enum outcome outcome = OUTCOME_OK;
  copy_object_clear(o);
  if (flags & DESCRIBE_TAGS && t->source.store->traits.acls) flags |= DESCRIBE_ACL;
  if (original_keeps_rights(t)) flags |= DESCRIBE_RIGHTS;
  if (t->unconfirmed) flags |= DESCRIBE_IF_NEWEST;
  if (remote_headers_find(listed, FACT_SSE_C).data)
    return explain(OUTCOME_UNSUPPORTED, t->why, WHY_SSE_C);
  if (listed.data && !(flags & DESCRIBE_HEAD))
    facts_put(listed, ~0u, &o->facts);
  else
    outcome = o->store->ops->describe(o, flags, t->why);
  if (!outcome && o == &t->source && flags & DESCRIBE_TAGS) outcome = records_restore(t);
  if (outcome) return outcome;
  if (o == &t->source) copy->progress.bytes_moved += o->bytes.len;
  if (o == &t->source) original_retain(t);
  if (o->unread) quirks_report_unread(t);
  if (o == &t->source && copy->key_used && fact(o, FACT_SSE).data)
    copy->key_used(copy, original_encryption(t).key);
  return o->facts.failed ? explain(OUTCOME_FAILED, t->why, "its metadata is too long") : OUTCOME_OK;
}

_waits_ enum outcome transfer_read_layout(struct transfer *t, struct copy_object *o) {
  const unsigned count = etag_parts(fact(o, "etag"));
  if (count == 0) return OUTCOME_OK;
  o->layout = layout_new(count);
  return o->store->ops->parts(o, t->why);
}

/* A received replica may have come from the target itself, as after a failover. Sent back, it could
 * undo what a client has done there since. */
static bool replica_may_pass(const struct transfer *t) {
  const struct store_traits *target = &t->rules->target;
  const struct copy_version *copy = t->target.listed, *newest = versions_newest(t->plan->target);
  const bool passes = t->copy->passes_replicas;
  if (!target->exact) return passes;
  /* A recorded ACL follows its original even if the rules have changed since. */
  if (copy) return copy->replica && (passes || (t->copy->backup && target->history));
  if (t->copy->mode != COPY_WRITE || t->beneath.len) return passes;
  return passes && target->versioned &&
         (!newest || newest->replica || newest->time_ms < t->source.listed->time_ms);
}

/* A backup has lost nothing if the replica has come from there, or has been replaced there. */
static enum outcome replica_leave_out(struct transfer *t) {
  const struct copy_version *v = t->source.listed, *newest = versions_newest(t->plan->target);
  if (!t->copy->backup || t->copy->mode != COPY_WRITE || v->marker || !transfer_is_current(t) ||
      (newest && (newest->time_ms >= v->time_ms || slice_eq(newest->etag, v->etag))))
    return OUTCOME_UNWANTED;
  return explain(OUTCOME_UNSUPPORTED, t->why, "it is a received replica, and %s",
                 t->copy->passes_replicas ? "the target has no versioning"
                                          : "another rule also names this target");
}

static _waits_ enum outcome read_authorize(struct transfer *t, const struct copy_candidate *v) {
  if (!t->copy->may_read) return OUTCOME_OK;
  const int err =
      t->copy->may_read(t->copy, v, fact(&t->source, FACT_RIGHTS),
                        !v->marker && !t->target.listed && !transfer_is_current(t), t->why);
  return err == 0 ? OUTCOME_OK : err == ERR_REFUSED ? OUTCOME_UNSUPPORTED : OUTCOME_FAILED;
}

_waits_ enum outcome transfer_authorize_deletion(struct transfer *t) {
  return read_authorize(t, &(struct copy_candidate){t->source.key, .marker = true});
}

_waits_ enum outcome transfer_select(struct transfer *t, unsigned flags) {
  struct copy *copy = t->copy;
  const struct copy_version *v = t->source.listed;
  enum outcome outcome = quirks_check_folder(t);
  if (!outcome && !v->marker) outcome = transfer_describe(t, &t->source, flags);
  if (outcome) return outcome;
  const struct copy_candidate candidate = transfer_candidate(t);
  const bool is_replica =
      v->replica || slice_eq(fact(&t->source, FACT_REPLICATION), SLICE_LIT("REPLICA"));
  /* Such a stand-in only repeats what has been selected before. */
  if (t->stand_in.len && (v->marker || !version_is_null(v))) return OUTCOME_OK;
  if (copy->replica && is_replica && !replica_may_pass(t)) return replica_leave_out(t);
  if (copy->wanted && !copy->wanted(copy, &candidate)) return OUTCOME_UNWANTED;
  if (!t->rules->target.kofn && name_is_probe(t->source.key)) return OUTCOME_UNWANTED;
  if (key_is_bare_folder(t->rules)) t->target.store->lacks |= LACKS_FOLDER_FACTS;
  if (!key_is_unfit(t->rules)) return v->marker ? OUTCOME_OK : read_authorize(t, &candidate);
  return explain(OUTCOME_UNSUPPORTED, t->why, "%s", key_unfit_reason(t->rules));
}
