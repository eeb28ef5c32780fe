/* deletions.c: keeps the tombstones (tombstone.h) of a backup at another store in step with
 * the source. A comparison only reports what it would change.
 *
 *   a reported deletion of a version -> its tombstone, without a search
 *   otherwise: each copy of the key -> its stamp -> does the source have it? -> write or remove
 *
 * As in losses.c, absence alone proves no deletion: the bucket may be half restored or damaged. */
#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"

static bool has_one_copy(const struct plan_rules *r) {
  return !r->target.versioned || key_is_folder(r);
}

bool deletions_are_recorded(const struct copy *copy) {
  return copy->backup && copy->catalog_bucket && !copy->state->target.traits.kofn;
}

/* Elsewhere, delete markers say it all. */
static bool key_needs_records(const struct transfer *t) {
  return deletions_are_recorded(t->copy) && !key_is_unfit(t->rules) &&
         (t->rules->source.versioned || has_one_copy(t->rules));
}

static _waits_ enum outcome tombstone_send(struct transfer *t, enum remote_method method,
                                           struct tombstone tombstone) {
  struct copy_store store = *t->target.store;
  REQUEST call = {.key = slice_str(tombstone.key)};
  char why[WHY_BYTES];
  if (SITE_MUTANT(tombstone_not_sent)) return OUTCOME_OK;
  store.bucket = slice_str(t->copy->catalog_bucket);
  if (method == REMOTE_PUT) request_set_body(&call, SLICE_LIT(""));
  const bool ok = request_send(&store, method, &call);
  transfer_wrote(t, &call);
  if (ok) return OUTCOME_OK;
  const enum outcome outcome = request_failure(&store, &call, why);
  return explain(outcome, t->why, "cannot update the record of its deletion in the bucket %s; %s",
                 t->copy->catalog_bucket, why);
}

/* Only a walk can rely on the list from its start. */
static _waits_ enum outcome tombstone_find(struct transfer *t, const struct copy_version *v,
                                           struct original o, struct tombstone *ret,
                                           uint64_t *ret_ms) {
  const struct tombstones fresh = {slice_str(t->copy->catalog_bucket)};
  return tombstones_find(t->report->of_walk ? &t->copy->state->tombstones : &fresh, t->target.store,
                         v, o, ret, ret_ms, t->why);
}

static _waits_ enum outcome copy_revive(struct transfer *t, const struct copy_version *v,
                                        struct original o) {
  for (unsigned names = 2; names > 0; names--) {
    struct tombstone tombstone;
    uint64_t deleted_ms = 0;
    enum outcome outcome = tombstone_find(t, v, o, &tombstone, &deleted_ms);
    if (outcome || !deleted_ms) return outcome;
    if (t->copy->mode != COPY_WRITE)
      return explain(OUTCOME_DIFFERS, t->why,
                     "the target has recorded it as deleted, but the source has it");
    outcome = tombstone_send(t, REMOTE_DELETE, tombstone);
    if (outcome) return outcome;
  }
  return OUTCOME_OK;
}

_waits_ enum outcome deletions_revive(struct transfer *t) {
  if (!deletions_are_recorded(t->copy) || !t->target.listed || key_is_folder(t->rules))
    return OUTCOME_OK;
  return copy_revive(t, t->target.listed, original_parse(fact(&t->target, FACT_STAMP)));
}

enum presence { PRESENT, ABSENT, BEHIND_MARKER, REPLACED };

/* A restore cannot see that such a marker has replaced an object, since its copy has another id. */
static bool has_null_marker(const struct key_versions *source) {
  const struct copy_version *null = versions_find(source, SLICE_LIT("null"));
  return null && null->marker;
}

/* The plan's lists may be old, so this asks the source again. */
static _waits_ enum outcome presence_ask(struct transfer *key, const struct copy_version *v,
                                         struct original o, enum presence *ret) {
  if (!has_one_copy(key->rules)) {
    bool held = false;
    enum outcome outcome = losses_source_has(key, o.id, &held);
    /* A later "null" version does not bring back an earlier one. */
    const struct copy_version *same_id = versions_find(key->plan->source, o.id);
    const bool replaced =
        held && same_id && version_is_null(same_id) && !plan_is_copy(key->plan, same_id, v);
    if (!outcome && (!held || replaced)) outcome = losses_source_has(key, v->id, &held);
    *ret = held ? PRESENT : replaced ? REPLACED : ABSENT;
    if (outcome || *ret != REPLACED || !has_null_marker(key->plan->source)) return outcome;
  }
  _cleanup_(history_clear) struct key_history h = {0};
  history_init(&h, key->source.store, key->source.key);
  const enum outcome outcome = history_read_newest(&h, key->why);
  const struct copy_version *newest = versions_newest(&h.versions);
  if (!has_one_copy(key->rules))
    *ret = has_null_marker(&h.versions) ? BEHIND_MARKER : REPLACED;
  else if (newest && !key_is_folder(key->rules))
    *ret = REPLACED; /* It was written after the plan's lists, and gets its own turn. */
  else
    *ret = !newest ? ABSENT : newest->marker && !v->size ? BEHIND_MARKER : PRESENT;
  return outcome;
}

/* Finds out whether an absent original was deleted. */
static _waits_ enum outcome deletion_confirm(struct transfer *key, struct original o,
                                             bool of_deletion, bool *ret_deleted) {
  const struct plan_rules *r = key->rules;
  const bool is_ours = o.time_ms >= key->copy->created_ms || key->copy->complete;
  if (!r->source.versioned) {
    const struct copy_candidate marker = {r->key, o.id, env_wall_ms(fiber_env()), true,
                                          .hides = {o.time_ms, true, true}};
    *ret_deleted = (is_ours || r->changed_id.len) && key->copy->wanted(key->copy, &marker);
    return OUTCOME_OK;
  }
  *ret_deleted = of_deletion && (has_one_copy(r) || slice_eq(o.id, r->changed_id));
  /* A write leaves it to the change of the deletion, which must not overtake other writes. */
  if (*ret_deleted || !is_ours || (r->changed_id.len && !of_deletion)) return OUTCOME_OK;
  bool damaged = false;
  const enum outcome outcome = damage_ask(key, o.time_ms, &damaged);
  *ret_deleted = !damaged;
  return outcome;
}

static _waits_ enum outcome copy_visit(struct transfer *key, struct copy_version *v,
                                       bool of_deletion, bool *unrecorded) {
  enum outcome outcome = original_read(key->target.store, v, key->why);
  const struct original o = original_parse(slice_str(v->stamp));
  enum presence presence = PRESENT;
  if (outcome || !o.time_ms) return outcome; /* Without a stamp, it may be a client's object. */
  outcome = presence_ask(key, v, o, &presence);
  if (outcome || presence == REPLACED) return outcome;
  if (presence == PRESENT) return copy_revive(key, v, o);

  struct tombstone tombstone;
  uint64_t deleted_ms = 0;
  outcome = tombstone_find(key, v, o, &tombstone, &deleted_ms);
  if (outcome || deleted_ms) return outcome;
  *unrecorded = key->copy->mode != COPY_WRITE;
  if (*unrecorded) return OUTCOME_OK;
  bool deleted = presence == BEHIND_MARKER;
  if (!deleted) outcome = deletion_confirm(key, o, of_deletion, &deleted);
  if (!outcome && deleted) outcome = deletion_admit(key);
  if (outcome || !deleted) return outcome;
  return tombstone_send(key, REMOTE_PUT, tombstone_of(key->target.store, v->key, o));
}

/* Returns false if the plan's lists show that deletions_revive has seen every copy. */
static bool needs_visit(const struct plan *p, bool of_deletion) {
  const struct key_versions *source = p->source, *target = p->target;
  if (key_is_folder(&p->rules)) return true;
  if (!p->rules.target.versioned) return target->count && !source->count;
  if (p->rules.changed_id.len)
    return (of_deletion || has_null_marker(source)) &&
           slice_eq(p->rules.changed_id, SLICE_LIT("null"));
  if (target->has_older || target->count - target->markers > source->count - source->markers)
    return true;
  list_foreach(copy, &target->newest) {
    bool matched = version_of(copy)->marker;
    list_foreach(it, &source->newest) matched |= plan_is_copy(p, version_of(it), version_of(copy));
    if (!matched) return true;
  }
  return false;
}

_waits_ enum outcome deletions_record(struct transfer *key, bool of_deletion) {
  const struct plan_rules *r = key->rules;
  enum outcome outcome = OUTCOME_OK;
  bool held = true, unrecorded = false;
  if (!key_needs_records(key)) return OUTCOME_OK;
  if (of_deletion && !has_one_copy(r) && !slice_eq(r->changed_id, SLICE_LIT("null")))
    outcome = losses_source_has(key, r->changed_id, &held);
  if (!outcome && !held)
    return tombstone_send(
        key, REMOTE_PUT,
        tombstone_of(key->target.store, r->key, (struct original){.id = r->changed_id}));
  if (!needs_visit(key->plan, of_deletion)) return outcome;
  _cleanup_(lister_free) struct lister lister = {key->target.store, r->key, .one_key = true};
  const unsigned page_max = has_one_copy(r) ? 2 : PLAN_WINDOW;
  for (struct copy_version *v; !outcome && (v = lister_next(&lister, page_max, key->why));)
    outcome = copy_visit(key, v, of_deletion, &unrecorded);
  if (outcome || lister.outcome || !unrecorded) return outcome ?: lister.outcome;
  return explain(OUTCOME_NOTE, key->why,
                 "a restore would bring back a version that the source no longer has");
}
