/* repair.c: repairs one key of a bucket that clients use, from its backup; see struct copy_repair.
 *
 *   put back the versions that the target lacks -> make the source's current version current
 *
 * The first step needs a kofn with versions on both sides. No version is deleted by its id. Both
 * histories of the key are in memory. */
#include <inttypes.h>
#include <jansson.h>

#include "server/copy/transfer.h"

#define ATTEMPTS_MAX 3

struct repair {
  struct copy *copy;
  struct slice key;
  struct key_versions *source, *target;
  struct plan plan;
  struct key_report report;
  const struct copy_version *current; /* at the target, after the changes so far; may be NULL */
  bool stays;                         /* `current` is protected. */
};

static struct copy_object object_of(struct copy_store *store, struct slice key,
                                    const struct copy_version *v) {
  return (struct copy_object){store, key, v ? v->id : SLICE_LIT(""), v ? v->size : 0, v};
}

static struct transfer transfer_of(struct repair *r, const struct copy_version *source,
                                   const struct copy_version *target) {
  struct copy_state *s = r->copy->state;
  return (struct transfer){r->copy,
                           &r->plan,
                           &r->plan.rules,
                           &r->report,
                           .source = object_of(&s->source, r->key, source),
                           .target = object_of(&s->target, r->key, target)};
}

static const struct copy_version *object_or_null(const struct copy_version *v) {
  return v && !v->marker ? v : nullptr;
}

static struct copy_version null_renamed(struct copy_version v, char id[PLAN_ID_BYTES]) {
  snprintf(id, PLAN_ID_BYTES, "was-null-%" PRIu64, v.time_ms);
  if (!v.stored_id.len) v.stored_id = v.id;
  v.id = slice_str(id);
  return v;
}

/* A "null" version cannot go beneath the place of a later one, even if that has been deleted. */
static _waits_ enum outcome version_write(struct repair *r, struct transfer *t) {
  char id[PLAN_ID_BYTES];
  enum outcome outcome = send_version(t);
  if (!t->has_no_place || !version_is_null(t->source.listed)) return outcome;
  const struct copy_version v = null_renamed(*t->source.listed, id);
  TRANSFER renamed = transfer_of(r, &v, nullptr);
  renamed.beneath = t->beneath;
  outcome = send_version(&renamed);
  if (outcome) return explain(outcome, t->why, "%s", renamed.why);
  transfer_report(&renamed, OUTCOME_NOTE,
                  "it has this new id, because a later version had the id null");
  return OUTCOME_OK;
}

/* Makes a change, unless the copy only compares, and counts it. Returns false after a finding. */
static _waits_ bool change_make(struct repair *r, struct transfer *t, enum copy_change change) {
  struct copy_repair *options = r->copy->repair;
  const struct copy_version *newest = versions_newest(r->target);
  enum outcome outcome = OUTCOME_OK;
  if (change != COPY_KEEP && !t->beneath.len && newest && newest->time_ms > options->began_ms) {
    transfer_report(t, OUTCOME_CONFLICT, "a client has written it meanwhile, and that write stays");
    return false;
  }
  for (unsigned i = 0; change != COPY_KEEP && r->copy->mode == COPY_WRITE && i < ATTEMPTS_MAX; i++)
    if ((outcome = version_write(r, t)) != OUTCOME_STALE) break;
  if (outcome) {
    transfer_report(t, outcome, t->why);
    return false;
  }
  options->counts[change]++;
  if (options->changed) options->changed(r->copy, change, t->source.listed, t->target.listed);
  return true;
}

/* Returns true after a finding if the target's current object must stay current. */
static _waits_ bool current_stays(struct repair *r, struct transfer *t) {
  const struct copy_repair *options = r->copy->repair;
  /* Undoing a deletion is a repair's job, but not that of a bucket's first fill. */
  const bool counts = options->began_ms == UINT64_MAX ? r->current : object_or_null(r->current);
  const bool is_own = counts && r->current == versions_newest(r->target);
  const char *why = is_own && options->protects ? options->protects(r->copy, r->current) : nullptr;
  if (why) transfer_report(t, OUTCOME_CONFLICT, why);
  r->stays = why != nullptr;
  return r->stays;
}

/* ---- versions that the target lacks ---- */

/* Tells two "null" versions apart, and is the same after one has been renamed. */
static struct slice lasting_id(const struct copy_version *v, char room[PLAN_ID_BYTES]) {
  return version_is_null(v) ? null_renamed(*v, room).id : v->id;
}

static void ids_add(json_t *ids, struct slice id) {
  if (json_object_setn_new_nocheck(ids, (const char *)id.data, id.len, json_true()) < 0)
    alloc_checked(nullptr);
}

static json_t *ids_of(const struct key_versions *side) {
  json_t *ids = alloc_checked(json_object());
  char room[PLAN_ID_BYTES];
  list_foreach(it, &side->newest) {
    ids_add(ids, version_of(it)->id);
    ids_add(ids, lasting_id(version_of(it), room));
  }
  return ids;
}

static bool is_shared(const json_t *other_ids, const struct copy_version *v) {
  char room[PLAN_ID_BYTES];
  const struct slice id = lasting_id(v, room);
  return json_object_getn(other_ids, (const char *)id.data, id.len) != nullptr;
}

static bool ids_have(const json_t *ids, const struct copy_version *v) {
  return json_object_getn(ids, (const char *)v->id.data, v->id.len) || is_shared(ids, v);
}

/* Both sides are walked from the oldest version up. A missing version keeps its place among those
 * that both have. Hosts' clocks differ, so times only order it among the target's own. */
static _waits_ void versions_put_back(struct repair *r) {
  json_auto_t *ids = ids_of(r->target), *source_ids = ids_of(r->source);
  const struct list *top = &r->target->newest, *above = top->prev;
  size_t to_pass = 0;
  for (const struct list *it = r->source->newest.prev; it != &r->source->newest; it = it->prev) {
    const struct copy_version *v = version_of(it);
    to_pass += is_shared(ids, v);
    if (ids_have(ids, v)) continue;
    for (; above != top; above = above->prev) {
      const bool shared = is_shared(source_ids, version_of(above));
      if (!to_pass && (shared || version_of(above)->time_ms > v->time_ms)) break;
      to_pass -= shared;
    }
    TRANSFER t = transfer_of(r, v, above == top ? object_or_null(r->current) : nullptr);
    if (above == top && current_stays(r, &t)) return;
    if (above != top) t.beneath = version_of(above)->id;
    if (change_make(r, &t, COPY_PUT_BACK) && above == top) r->current = v;
    if (r->report.unreachable || fiber_cancelled()) return;
  }
}

/* ---- the current version ---- */

/* Returns OUTCOME_DIFFERS unless the two objects provably have the same bytes and metadata. */
static _waits_ enum outcome objects_compare(struct transfer *t) {
  const struct copy_version *a = t->source.listed, *b = t->target.listed;
  const bool same_etag = slice_eq(a->etag, b->etag);
  if (a->size != b->size) return OUTCOME_DIFFERS;
  if (same_etag && a->time_ms == b->time_ms) return OUTCOME_OK;
  enum outcome outcome = transfer_describe(t, &t->source, DESCRIBE_HEAD | DESCRIBE_TAGS);
  if (outcome || slice_eq(fact(&t->source, FACT_STAMP), slice_str(align_stamp(b).text)))
    return outcome;
  if (!same_etag) return OUTCOME_DIFFERS;
  outcome = transfer_describe(t, &t->target, DESCRIBE_HEAD | DESCRIBE_TAGS);
  if (outcome) return outcome;
  /* A bucket in use keeps its ACLs. One that is being filled has no clients to wait for. */
  const unsigned rights = t->copy->repair->began_ms == UINT64_MAX ? FACTS_RIGHTS : 0;
  return facts_differ(written(&t->source.facts), written(&t->target.facts),
                      FACTS_HEADERS | FACTS_TAGS | (send_groups(t) & rights))
             ? OUTCOME_DIFFERS
             : OUTCOME_OK;
}

static _waits_ void current_repair(struct repair *r) {
  const struct copy_version *wanted = object_or_null(versions_newest(r->source));
  const struct copy_version *current = object_or_null(r->current);
  const struct copy_version marker = {.key = r->key, .id = SLICE_LIT(""), .marker = true};
  if (wanted == current) return;
  TRANSFER t = transfer_of(r, wanted ? wanted : &marker, current);
  const enum outcome outcome = wanted && current ? objects_compare(&t) : OUTCOME_DIFFERS;
  t.as_new = true;
  if (outcome == OUTCOME_DIFFERS && (wanted || r->copy->deletes) && current_stays(r, &t)) return;
  if (outcome == OUTCOME_DIFFERS && wanted)
    change_make(r, &t, current ? COPY_OVERWRITE : COPY_CREATE);
  else if (outcome == OUTCOME_DIFFERS)
    change_make(r, &t, r->copy->deletes ? COPY_DELETE : COPY_KEEP);
  else if (outcome)
    transfer_report(&t, outcome, t.why);
}

/* ---- the whole key ---- */

static void versions_take(struct key_versions *to, struct key_versions *from) {
  *to = *from;
  list_init(&to->newest);
  list_splice_back(&to->newest, &from->newest);
}

_waits_ int key_repair_listed(struct copy *copy, struct slice key, struct key_versions *source,
                              struct key_versions *target) {
  const struct copy_state *s = copy->state;
  struct key_versions ours, theirs;
  versions_take(&ours, source);
  versions_take(&theirs, target);
  struct repair r = {copy, key, &ours, &theirs, .plan = {.source = &ours, .target = &theirs}};
  r.plan.rules = (struct plan_rules){PLAN_WRITE, .source = s->source.traits,
                                     .target = s->target.traits, .key = key};
  struct transfer whole_key = transfer_of(&r, nullptr, nullptr);
  enum outcome outcome = OUTCOME_OK;
  if (ours.has_older) outcome = key_list_all(&whole_key.source, &ours.newest, whole_key.why);
  if (!outcome && theirs.has_older)
    outcome = key_list_all(&whole_key.target, &theirs.newest, whole_key.why);
  if (outcome) transfer_report(&whole_key, outcome, whole_key.why);
  r.current = versions_newest(&theirs);
  if (!outcome && s->source.traits.kofn && keeps_ids(&r.plan.rules)) versions_put_back(&r);
  if (!outcome && !r.report.unreachable && !r.stays) current_repair(&r);
  copy->progress.keys += ours.count > 0;
  copy->progress.versions_done += ours.count;
  versions_free(&ours.newest);
  versions_free(&theirs.newest);
  return r.report.unreachable ? ERR_PEER_DOWN : r.report.failed ? ERR_UNAVAILABLE : 0;
}
