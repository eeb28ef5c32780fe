/* redo.c: checks one version that an earlier import may have read wrongly; see struct copy_redo.
 *
 *   list both sides -+-> compare the bytes -> rehearse -> keep the facts -> delete -+
 *                    +-> it is missing ---------------------------------------------+-> write
 *
 * A kofn never overwrites a version that it has, so the wrong copy must go first. The rehearsal is
 * the same write while the copy is still there. It changes nothing, and shows whether kofn would
 * take the version. Both histories of the key are in memory. */
#include "server/copy/transfer.h"

#define KEPT_BYTES_MAX (256u << 10)
#define KEPT_ID "version-id" /* of the copy, which may be one that kofn has chosen */

struct redo {
  struct copy_redo *job;
  struct key_versions source, target;
  struct plan plan;
  struct key_report report;
  const struct copy_version *original;
  struct copy_version renamed; /* the same with the id that it has at the target */
  struct transfer t;
};

static _waits_ void redo_free(struct redo *r) {
  transfer_free(&r->t);
  versions_free(&r->source.newest);
  versions_free(&r->target.newest);
}

/* Damage at the source and a refusal by the target stay, unlike an offline drive. */
static enum outcome outcome_note(struct redo *r, enum outcome outcome) {
  r->job->is_permanent = outcome == OUTCOME_INCONSISTENT || outcome == OUTCOME_BAD_DIGEST ||
                         outcome == OUTCOME_UNSUPPORTED || outcome == OUTCOME_DENIED;
  return outcome;
}

/* ---- the place in the history ---- */

/* A "null" version has no id of its own at the target, nor has any in a bucket without versions. */
static const struct copy_version *copy_find(const struct redo *r) {
  const struct copy_version *v = r->original;
  const bool any_id = version_is_null(v) || !r->plan.rules.target.versioned;
  list_foreach(it, &r->target.newest) {
    const struct copy_version *copy = version_of(it);
    if (copy->imported && !copy->marker && copy->time_ms == v->time_ms &&
        slice_eq(copy->etag, v->etag) && (any_id || slice_eq(copy->id, v->id)))
      return copy;
  }
  return nullptr;
}

static bool belongs_above(const struct redo *r, const struct copy_version *other) {
  if (!other->imported) return true;
  if (other->time_ms != r->original->time_ms) return other->time_ms > r->original->time_ms;
  for (const struct list *it = r->source.newest.next; it != &r->original->link; it = it->next)
    if (slice_eq(version_of(it)->id, other->id)) return true;
  return false;
}

/* Returns the id of the version that it goes beneath, or an empty one if it becomes current. */
static struct slice place_find(const struct redo *r) {
  const struct list *top = &r->target.newest;
  for (const struct list *it = top->prev; it != top; it = it->prev)
    if (version_of(it) != r->t.target.listed && belongs_above(r, version_of(it)))
      return version_of(it)->id;
  return SLICE_LIT("");
}

/* A client that has deleted the versions that it could see has meant to delete the key. */
static bool key_was_deleted(const struct redo *r) {
  struct copy *copy = r->t.copy;
  const struct copy_version *current = versions_newest(&r->target);
  if (current && !current->marker) return false;
  list_foreach(it, &r->source.newest) {
    const struct copy_version *v = version_of(it);
    const struct copy_candidate other = {v->key, v->id, v->time_ms, v->marker, .etag = v->etag};
    if (v != r->original && !versions_find(&r->target, v->id) && copy->had_arrived(copy, &other))
      return true;
  }
  return false;
}

/* ---- what clients may have changed ---- */

static struct slice kept_id(const struct redo *r) {
  return remote_headers_find(written(&r->job->kept), KEPT_ID);
}

static bool is_held(struct slice facts) {
  return slice_eq(remote_headers_find(facts, FACT_HOLD), SLICE_LIT("ON"));
}

static void kept_fill(struct redo *r) {
  static const char *const encryption[] = {FACT_SSE, FACT_KMS_KEY};
  const struct copy_object *copy = &r->t.target;
  struct byte_writer *kept = &r->job->kept;
  kept->len = 0;
  kept->max = KEPT_BYTES_MAX;
  remote_headers_add(kept, SLICE_LIT(KEPT_ID), copy->id);
  facts_put(written(&copy->facts), FACTS_KEPT, kept);
  for (size_t i = 0; i < ARRAY_LEN(encryption); i++)
    if (original_sse_asked(copy).data && fact(copy, encryption[i]).data)
      remote_headers_add(kept, slice_str(encryption[i]), fact(copy, encryption[i]));
  alloc_checked(kept->failed ? nullptr : kept->data);
}

static enum outcome kept_store(struct redo *r) {
  const int err = r->job->keep(r->job);
  if (err == 0) return OUTCOME_OK;
  return explain(OUTCOME_FAILED, r->t.why, "the state of the repair cannot be saved: %s",
                 err_words(err));
}

static enum outcome kept_drop(struct redo *r) {
  r->job->kept.len = 0;
  return kept_store(r);
}

/* Sets one group of the copy's facts as a client would, which no import then overwrites. */
static _waits_ enum outcome group_set(struct redo *r, unsigned group, struct slice facts) {
  struct transfer change = {r->t.copy, &r->plan, &r->plan.rules, .target = r->t.target};
  REQUEST call = request_for(&r->t.target);
  change.source.facts = (struct byte_writer){(uint8_t *)facts.data, facts.len};
  if (check_amend(&change, group, &call)) return OUTCOME_OK;
  return request_failure(r->t.target.store, &call, r->t.why);
}

static _waits_ enum outcome both_describe(struct transfer *t) {
  t->kept = (struct slice){0};
  const enum outcome outcome = transfer_select(t, DESCRIBE_HEAD | DESCRIBE_TAGS);
  if (outcome) return outcome;
  return transfer_describe(t, &t->target, DESCRIBE_HEAD | DESCRIBE_TAGS | DESCRIBE_ACL);
}

/* The new copy has the clients' changes, but does not know them as theirs yet. A change that kofn
 * refuses, such as a retention that has expired, has no effect that needs protection. */
static _waits_ enum outcome replacement_finish(struct redo *r) {
  struct transfer *t = &r->t;
  enum outcome outcome = both_describe(t);
  const struct slice facts = written(&t->target.facts);
  if (outcome) return outcome;
  for (unsigned left = facts_differ(written(&t->source.facts), facts, FACTS_AMENDABLE); left;
       left &= left - 1) {
    outcome = group_set(r, left & -left, facts);
    if (outcome && outcome != OUTCOME_DENIED) return outcome;
  }
  return kept_drop(r);
}

/* Undoes what a replacement has done before its deletion. */
static _waits_ enum outcome replacement_undo(struct redo *r) {
  const struct slice kept = written(&r->job->kept);
  const enum outcome outcome = is_held(kept) ? group_set(r, FACTS_HOLD, kept) : OUTCOME_OK;
  return outcome ? outcome : kept_drop(r);
}

/* ---- writing ---- */

static _waits_ enum outcome version_write(struct redo *r) {
  struct transfer *t = &r->t;
  r->renamed = *r->original;
  if (kept_id(r).len) r->renamed.id = kept_id(r);
  t->source.listed = &r->renamed;
  t->kept = written(&r->job->kept);
  t->beneath = r->plan.rules.target.versioned ? place_find(r) : SLICE_LIT("");
  t->overrules = false;
  t->result = NOT_SENT;
  enum outcome outcome = send_version(t);
  /* A client's newer version is no obstacle. The first try has shown that none has deleted this. */
  t->overrules = outcome == OUTCOME_CONFLICT && t->beneath.len;
  if (t->overrules) outcome = send_version(t);
  t->source.listed = r->original;
  r->job->unproven |= t->source.unproven;
  return outcome_note(r, outcome);
}

static _waits_ enum outcome copy_delete(struct redo *r) {
  struct transfer *t = &r->t;
  REQUEST call = request_for(&t->target);
  const enum outcome outcome =
      is_held(written(&r->job->kept)) ? group_set(r, FACTS_HOLD, SLICE_LIT("")) : OUTCOME_OK;
  if (outcome) return outcome;
  send_mark_import(t, &call);
  if (fact(&t->target, FACT_LOCK_MODE).len)
    remote_call_header(&call, "x-amz-bypass-governance-retention", SLICE_LIT("true"));
  if (request_send(t->target.store, REMOTE_DELETE, &call)) return OUTCOME_OK;
  return send_refusal(t, &call, t->why);
}

static bool is_clients_doing(enum outcome outcome) {
  return outcome == OUTCOME_CONFLICT || outcome == OUTCOME_CLIENT_CHANGE;
}

static _waits_ enum copy_redo_result missing_write(struct redo *r) {
  const bool replaces = r->job->kept.len > 0;
  const enum outcome outcome = version_write(r);
  if (is_clients_doing(outcome)) return replaces && kept_drop(r) ? REDO_FAILED : REDO_SUPERSEDED;
  if (outcome) return REDO_FAILED;
  if (!replaces) return REDO_ADDED;
  r->t.target.id = kept_id(r);
  r->t.target.listed = nullptr;
  return replacement_finish(r) ? REDO_FAILED : REDO_REPLACED;
}

static _waits_ enum copy_redo_result missing_redo(struct redo *r) {
  const struct copy_version *v = r->original;
  const bool versioned = r->plan.rules.target.versioned, replaces = r->job->kept.len > 0;
  const struct copy_version *other = versions_find(&r->target, !versioned ? SLICE_LIT("null")
                                                               : replaces ? kept_id(r)
                                                                          : v->id);
  const bool is_taken = other && (!version_is_null(other) || belongs_above(r, other));
  if (replaces && is_taken) return kept_drop(r) ? REDO_FAILED : REDO_SUPERSEDED;
  if (replaces) return missing_write(r);
  if (!versioned && v != versions_newest(&r->source)) return REDO_SUPERSEDED;
  if (is_taken || (!place_find(r).len && key_was_deleted(r))) return REDO_SUPERSEDED;
  return r->job->may_add ? missing_write(r) : REDO_ABSENT;
}

static _waits_ enum copy_redo_result copy_replace(struct redo *r) {
  struct transfer *t = &r->t;
  if (r->job->kept.len && (replacement_undo(r) || both_describe(t))) return REDO_WRONG;
  if (check_is_under_compliance(&t->target)) {
    explain(OUTCOME_DIFFERS, t->why, "it is locked in COMPLIANCE mode until %.*s",
            (int)fact(&t->target, FACT_LOCK_UNTIL).len, fact(&t->target, FACT_LOCK_UNTIL).data);
    r->job->is_permanent = true;
    return REDO_WRONG;
  }
  kept_fill(r);
  enum outcome outcome = version_write(r);
  if (!outcome) outcome = kept_store(r);
  if (outcome) {
    r->job->kept.len = 0;
    return is_clients_doing(outcome) ? REDO_SUPERSEDED : REDO_WRONG;
  }
  outcome = outcome_note(r, copy_delete(r));
  if (!outcome) return missing_write(r);
  if (is_clients_doing(outcome)) return kept_drop(r) ? REDO_FAILED : REDO_SUPERSEDED;
  if (outcome != OUTCOME_DENIED) return REDO_FAILED; /* The deletion may have happened. */
  replacement_undo(r);
  return REDO_WRONG;
}

static _waits_ enum copy_redo_result present_redo(struct redo *r) {
  struct transfer *t = &r->t;
  if (r->job->proves_itself) return REDO_RIGHT;
  enum outcome outcome = both_describe(t);
  if (!outcome) outcome = check_bytes(t);
  r->job->unproven = t->source.unproven;
  if (outcome == OUTCOME_DIFFERS) return copy_replace(r);
  if (outcome_note(r, outcome)) return REDO_FAILED;
  if (!r->job->kept.len) return REDO_RIGHT;
  return replacement_finish(r) ? REDO_FAILED : REDO_REPLACED;
}

/* ---- the version ---- */

static _waits_ enum copy_redo_result redo_run(struct redo *r) {
  struct transfer *t = &r->t;
  const struct copy_state *s = t->copy->state;
  r->plan = (struct plan){.source = &r->source, .target = &r->target};
  r->plan.rules = (struct plan_rules){PLAN_WRITE, .source = s->source.traits,
                                      .target = s->target.traits, .key = r->job->key};
  /* If versioning was enabled later, the object has become the version "null". */
  r->plan.rules.source.versioned = s->target.traits.versioned;
  if (key_list_all(&t->source, &r->source.newest, t->why) ||
      key_list_all(&t->target, &r->target.newest, t->why))
    return REDO_FAILED;
  t->source.listed = r->original = versions_find(&r->source, r->job->id);
  if (!r->original) {
    explain(OUTCOME_STALE, t->why, WHY_CHANGED);
    return REDO_FAILED;
  }
  t->source.size = t->target.size = r->original->size;
  t->target.listed = copy_find(r);
  if (!t->target.listed) return missing_redo(r);
  t->target.id = t->target.listed->id;
  return present_redo(r);
}

_waits_ enum copy_redo_result copy_redo(struct copy *copy, struct copy_redo *job) {
  struct redo r = {job};
  list_init(&r.source.newest);
  list_init(&r.target.newest);
  r.t = (struct transfer){copy,
                          &r.plan,
                          &r.plan.rules,
                          &r.report,
                          .source = {&copy->state->source, job->key, job->id},
                          .target = {&copy->state->target, job->key, job->id},
                          .why = "kofn's bucket cannot be listed"};
  const enum copy_redo_result result = copy_survey(copy) ? redo_run(&r) : REDO_FAILED;
  snprintf(job->why, sizeof job->why, "%s", r.t.why);
  redo_free(&r);
  return result;
}
