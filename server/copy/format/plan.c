/* plan.c: see plan.h. */
#include "server/copy/format/plan.h"

#include <inttypes.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "config/util/site_mutant.h"

#define HOST_CLOCKS_APART_MS 60000

const struct copy_version *versions_newest(const struct key_versions *side) {
  return list_empty(&side->newest) ? nullptr : version_of(side->newest.next);
}

const struct copy_version *versions_find(const struct key_versions *side, struct slice id) {
  list_foreach(it, &side->newest) if (slice_eq(version_of(it)->id, id)) return version_of(it);
  return nullptr;
}

static struct align_rules align_rules_of(const struct plan_rules *r) {
  return (struct align_rules){r->target.exact, keeps_ids(r), newest_only(r),
                              r->target.clock_slack_ms, r->target.clock_ahead_ms};
}

bool plan_is_copy(const struct plan *p, const struct copy_version *original,
                  const struct copy_version *copy) {
  const struct align_rules rules = align_rules_of(&p->rules);
  return align_fits(&rules, original, copy);
}

const struct copy_version *plan_find_copy(const struct plan *p, const struct copy_version *v) {
  list_foreach(it,
               &p->target->newest) if (plan_is_copy(p, v, version_of(it))) return version_of(it);
  return nullptr;
}

static unsigned originals_count(const struct plan *p, const struct copy_version *copy) {
  unsigned count = 0;
  list_foreach(it, &p->source->newest) count += plan_is_copy(p, version_of(it), copy);
  return count;
}

/* ---- how much of the two sides has to be read ---- */

bool plan_needs_only_newest(const struct plan *p) {
  const struct plan_rules *r = &p->rules;
  const struct copy_version *newest = versions_newest(p->target);
  if (r->goal == PLAN_COUNT) return false;
  if (newest_only(r)) return true;
  if (!r->replica || !newest || !versions_find(p->source, r->changed_id)) return false;
  if (keeps_ids(r) ? slice_eq(r->changed_id, SLICE_LIT("null")) : newest->marker) return false;
  return originals_count(p, newest) == 1;
}

/* Returns whether a version has the bytes of this copy, and seems only a little too young for it.
 * The clock of the host that dated it may have been ahead. */
static bool has_younger_twin(const struct plan *p, const struct copy_version *copy) {
  list_foreach(it, &p->source->newest) {
    const struct copy_version *v = version_of(it);
    if (slice_eq(v->etag, copy->etag) && !plan_is_copy(p, v, copy) &&
        v->time_ms <= copy->time_ms + p->rules.target.clock_slack_ms + HOST_CLOCKS_APART_MS)
      return true;
  }
  return false;
}

/* The ETag of a version with SSE-KMS is no MD5, but that of its copy may be. The copy then looks
 * like that of another version with the same bytes. */
static bool may_copy_another(const struct plan *p, const struct copy_version *object) {
  unsigned alike = 0;
  bool is_older = false; /* than a version that has the object's ETag */
  list_foreach(it, &p->target->newest) alike += slice_eq(version_of(it)->etag, object->etag);
  list_foreach(it, &p->source->newest) {
    const struct copy_version *v = version_of(it);
    if (slice_eq(v->etag, object->etag))
      is_older = true;
    else if (!v->marker && v->size == object->size &&
             (alike > 1 || (is_older && slice_eq(v->id, p->rules.changed_id))) &&
             !plan_find_copy(p, v))
      return true;
  }
  return false;
}

/* Returns whether a marker above `object` could pass for one from before its original. */
static bool marker_is_ambiguous(const struct plan *p, const struct copy_version *object) {
  const struct list *above = p->target->newest.next;
  while (above != &object->link && !version_of(above)->marker) above = above->next;
  if (object->stamp || above == &object->link) return false;
  bool is_older = false;
  list_foreach(it, &p->source->newest) {
    if (is_older && version_of(it)->marker) return true;
    is_older |= plan_is_copy(p, version_of(it), object);
  }
  return false;
}

/* A marker that a fast clock has dated does not fit its copy, but may fit that of a later one. */
static bool newest_markers_differ(const struct plan *p) {
  const struct copy_version *ours = versions_newest(p->source),
                            *theirs = versions_newest(p->target);
  return ours->marker && theirs->marker && !plan_is_copy(p, ours, theirs);
}

bool plan_needs_stamp(const struct plan *p, const struct copy_version *object) {
  const struct plan_rules *r = &p->rules;
  if (r->target.exact) return false;
  if (originals_count(p, object) > 0)
    return has_younger_twin(p, object) || may_copy_another(p, object) ||
           (newest_markers_differ(p) && marker_is_ambiguous(p, object));
  list_foreach(it, &p->source->newest) {
    const struct copy_version *v = version_of(it);
    /* An ordinary overwrite is sent without a look at the copy that it replaces. */
    const bool overwrites = newest_only(r) && r->changed_id.len &&
                            object->time_ms + r->target.clock_slack_ms < v->time_ms;
    if (!v->marker && v->size == object->size && !overwrites) return true;
  }
  return p->source->has_older;
}

/* Returns true for the copy of a version that was older than all that the source still has. */
static bool original_has_expired(const struct plan *p, const struct copy_version *object) {
  if (!object->stamp || p->source->has_older) return false;
  const uint64_t time_ms = align_stamp_time_ms(object->stamp) + HOST_CLOCKS_APART_MS;
  list_foreach(it, &p->source->newest) if (version_of(it)->time_ms <= time_ms) return false;
  return true;
}

bool plan_can_start_at(const struct plan *p, const struct copy_version *object) {
  const struct copy_version *changed = versions_find(p->source, p->rules.changed_id);
  const struct list *older = object->link.next;
  if (!changed || older == &p->target->newest) return false;
  /* Within one tick of the target's clock, a list may put markers and objects in any order. */
  if (object != versions_newest(p->target) && version_of(older)->time_ms >= object->time_ms)
    return false;
  if (originals_count(p, object) == 0) return original_has_expired(p, object);
  if (originals_count(p, object) > 1 || (!object->stamp && p->source->has_older)) return false;
  for (const struct list *it = &changed->link; it != &p->source->newest; it = it->next)
    if (plan_is_copy(p, version_of(it), object)) return !marker_is_ambiguous(p, object);
  return false;
}

/* ---- which versions the target has ---- */

/* Of a folder, only the newest object is copied. */
static bool target_cannot_keep(const struct plan *p, const struct copy_version *v) {
  if (!key_is_folder(&p->rules)) return false;
  list_foreach(it, &p->source->newest) if (!version_of(it)->marker) return version_of(it) != v;
  return true;
}

void plan_begin(struct plan *p) {
  const struct align_rules rules = align_rules_of(&p->rules);
  const uint64_t count = rules.newest_only ? MIN(p->target->count, 1) : p->target->count;
  /* An older version would overwrite the current one. */
  INVARIANT(!rules.newest_only || p->rules.goal == PLAN_COUNT || p->source->count <= 1);
  align_begin(&p->align, &rules, &p->target->newest, count);
}

void plan_align(struct plan *p, const struct list *source_window) {
  const bool seeks_null = p->rules.replica && keeps_ids(&p->rules) && p->target->has_older;
  for (const struct list *it = source_window->prev; it != source_window; it = it->prev) {
    const struct copy_version *v = version_of(it);
    if (target_cannot_keep(p, v))
      align_skip(&p->align);
    else
      align_add(&p->align, v);
    if (seeks_null && !p->null && version_is_null(v)) p->null = alloc_checked(version_clone(*v));
  }
}

/* The replica of a "null" version may have any id. */
void plan_find_null_copy(struct plan *p, const struct list *target_window) {
  list_foreach(it, target_window) {
    const struct slice id = version_of(it)->id;
    if (plan_is_copy(p, p->null, version_of(it)))
      snprintf(p->null_copy, sizeof p->null_copy, "%.*s", (int)id.len, (const char *)id.data);
  }
}

/* ---- the versions of the source ---- */

static void action_add(struct plan *p, struct action action) {
  if (p->count == p->capacity) {
    p->capacity = 2 * p->capacity + 2;
    p->actions = alloc_checked(reallocarray(p->actions, p->capacity, sizeof action));
  }
  p->actions[p->count++] = action;
}

static bool written_by_client(const struct plan *p, const struct copy_version *v) {
  return v && !v->imported && !p->rules.replica &&
         !(keeps_ids(&p->rules) && !version_is_null(v) && versions_find(p->source, v->id));
}

static struct action conflict_action(struct plan *p) {
  p->has_conflict = true;
  if (p->source->count > 0)
    return (struct action){ACTION_CONFLICT,
                           .words = "a client has written or deleted the key at the target"};
  if (p->rules.goal == PLAN_WRITE) return (struct action){ACTION_NONE};
  return (struct action){ACTION_EXTRA, .words = "a client has written it at the target"};
}

static const char *listed_difference(const struct copy_version *a, const struct copy_version *b) {
  if (a->marker != b->marker) return "the two differ in their kind: one is a delete marker";
  if (a->size != b->size) return "the two differ in their size";
  if (!slice_eq(a->etag, b->etag)) return "the two differ in their ETag";
  return a->time_ms != b->time_ms ? "the two differ in their time" : nullptr;
}

static bool can_fill_gaps(const struct plan_rules *r) {
  return r->replica && r->goal == PLAN_WRITE && keeps_ids(r);
}

struct action plan_missing(const struct plan *p, const struct copy_version *v) {
  const struct plan_rules *r = &p->rules;
  if (can_fill_gaps(r)) return (struct action){ACTION_FILL_GAPS, v};
  if (SITE_MUTANT(missing_unreported)) return (struct action){ACTION_NONE, v};
  if (r->goal != PLAN_WRITE)
    return (struct action){ACTION_MISSING, v, .words = "the target lacks it"};
  return (struct action){ACTION_MISSING, v, .words = WHY_GAP, .may_be_gap = r->replica};
}

/* The target has this version or a newer one. `copy` is NULL unless the alignment has found it. */
static struct action old_version_action(const struct plan *p, const struct copy_version *v,
                                        const struct copy_version *copy) {
  const struct plan_rules *r = &p->rules;
  const bool target_is_long = p->align.target_count > p->align.count;
  if (r->changed_id.len && !newest_only(r) && !slice_eq(v->id, r->changed_id))
    return (struct action){ACTION_NONE, v};
  if (!copy && keeps_ids(r)) copy = versions_find(p->target, v->id);
  /* The target has an earlier "null" version. */
  if (copy && copy->imported && can_fill_gaps(r) && !plan_is_copy(p, v, copy))
    return plan_missing(p, v);
  if (copy && keeps_ids(r) && listed_difference(v, copy))
    return (struct action){ACTION_DIFFERS, v, copy, listed_difference(v, copy)};
  if (copy && SITE_MUTANT(copies_unchecked)) return (struct action){ACTION_NONE, v};
  if (copy || (keeps_ids(r) && target_is_long)) return (struct action){ACTION_CHECK, v, copy};
  if (!keeps_ids(r) && (target_is_long || p->source->has_older))
    return (struct action){ACTION_LEAVE_OUT, v,
                           .may_be_gap = r->replica && r->goal == PLAN_WRITE && !v->marker};
  /* MinIO drops a marker that hides nothing. */
  return v->marker && !r->target.exact ? (struct action){ACTION_NONE, v} : plan_missing(p, v);
}

/* MinIO lists no key a/b while it has the key a. Finding that out costs a round trip, which is not
 * spent on a new key's only version. */
static bool key_may_be_unlisted(const struct plan *p) {
  const struct plan_rules *r = &p->rules;
  return r->replica && r->target.minio && p->target->count == 0 && !key_is_unfit(r) &&
         memchr(r->key.data, '/', r->key.len) && r->key.data[r->key.len - 1] != '/' &&
         !(r->changed_id.len && p->source->count == 1);
}

/* Returns the latest date that a version before `v` may have had. A kofn's id begins with a time
 * that follows those of earlier versions, even of deleted ones that a fast clock has dated. */
static uint64_t predecessors_latest_ms(const struct plan_rules *r, const struct copy_version *v) {
  uint8_t id[16];
  const uint64_t id_ms = hex_decode(v->id, id, sizeof id) < 0 ? 0 : load_be64(id) >> 16;
  if (SITE_MUTANT(dates_give_order)) return 0;
  return MAX(r->source_latest_ms, id_ms <= v->time_ms + HOST_CLOCKS_APART_MS ? id_ms : 0);
}

/* The target has neither this version nor a newer one of the source. */
static struct action new_version_action(struct plan *p, const struct copy_version *v) {
  const struct plan_rules *r = &p->rules;
  const struct copy_version *newest = versions_newest(p->target);
  const bool only_state_counts = newest_only(r) || (!r->target.exact && r->goal != PLAN_WRITE);
  if (only_state_counts && v->marker && (!newest || newest->marker))
    return (struct action){ACTION_NONE, v};
  /* The source's newer version has been deleted permanently, which a replica does not follow. */
  if (newest_only(r) && r->replica && r->source.versioned && newest && newest->imported &&
      newest->time_ms > MAX(v->time_ms, predecessors_latest_ms(r, v)))
    return (struct action){ACTION_NONE, v};
  if (written_by_client(p, newest)) return conflict_action(p);
  /* A marker that a replica lacks counts as missing, because its rules may leave markers out. */
  if (r->goal == PLAN_COMPARE && newest && r->target.exact && newest_only(r) &&
      !((newest->marker || v->marker) && r->replica))
    return (struct action){ACTION_DIFFERS, v, newest, listed_difference(v, newest)};
  struct action action =
      r->goal == PLAN_WRITE ? (struct action){ACTION_SEND, v} : plan_missing(p, v);
  action.may_be_unlisted = p->planned == 1 && key_may_be_unlisted(p);
  return action;
}

static struct action version_action(struct plan *p, const struct copy_version *v,
                                    const struct copy_version *copy) {
  p->planned++;
  if (p->rules.goal == PLAN_COUNT) return (struct action){ACTION_COUNT, v};
  /* A backup cannot exclude such a key, and loses no data with the history of an empty folder. */
  if (target_cannot_keep(p, v))
    return (struct action){p->rules.backup && !p->source->bytes ? ACTION_NOTE : ACTION_UNSUPPORTED,
                           v,
                           .words =
                               "the target cannot hold all its versions; of a key that ends in a "
                               "slash, it keeps one object and no delete marker"};
  /* Versions that the source has lost may fill the target's newest window. */
  if (p->rules.goal == PLAN_COMPARE && p->rules.target.history && p->target->has_older)
    return old_version_action(p, v, copy);
  if (p->planned > p->align.reached) return new_version_action(p, v);
  if (p->planned + p->unproven <= p->align.reached) return old_version_action(p, v, copy);
  return (struct action){ACTION_SEND, v, .if_sent_before = v->marker};
}

/* A delete marker at another store may be the copy of any marker, so it does not prove that the
 * objects before it have had their turn. Those after the last copied object are sent, and their
 * markers again. Returns the number of versions from the first such object to the last marker. */
static uint64_t unproven_count(const struct plan *p, const struct copy_version *const *copies) {
  uint64_t place = p->align.seen, count = 0;
  if (p->rules.goal != PLAN_WRITE || p->rules.target.exact) return 0;
  list_foreach(it, &p->source->newest) {
    const struct copy_version *copy = *copies++;
    if (place-- > p->align.reached || version_of(it)->marker) continue;
    if (copy) return count;
    count = p->align.reached - place;
  }
  return p->align.target_count > p->align.count ? 0 : count; /* The copies may lie deeper. */
}

/* At the target, a version that the source has deleted since may have replaced this one sooner.
 * `below` is the copy of an older version, or NULL. */
static void gap_locate(const struct plan *p, const struct copy_version *below, struct action *a) {
  uint64_t above = 0;
  a->newer = p->target->count;
  list_foreach(it, &p->target->newest) {
    const struct copy_version *v = version_of(it);
    if (v == below) a->newer = above;
    above++;
    if (v->time_ms > a->source->time_ms && v->time_ms < a->replaced_ms && !originals_count(p, v))
      a->replaced_ms = v->time_ms;
  }
}

void plan_versions(struct plan *p, const struct list *source_window) {
  size_t left = 0;
  list_foreach(it, source_window) left++;
  _cleanup_free_ const struct copy_version **copies = xcalloc(left, sizeof(void *));
  if (source_window == &p->source->newest && p->align.reached) {
    p->planned = p->align.seen - left; /* Older windows may have shrunk since the alignment. */
    align_pair(&p->align, source_window, copies);
    p->unproven = unproven_count(p, copies);
    /* After an undelete, another store has two copies of the current version. The newer counts. */
    const struct copy_version *theirs = versions_newest(p->target);
    if (left && copies[0] && !p->rules.target.exact &&
        plan_is_copy(p, versions_newest(p->source), theirs))
      copies[0] = theirs;
  }
  const struct copy_version *below = nullptr;
  for (const struct list *it = source_window->prev; left > 0 && !p->has_conflict; it = it->prev) {
    struct action action = version_action(p, version_of(it), copies[--left]);
    action.replaced_ms = version_of(left ? it->prev : it)->time_ms;
    if (action.may_be_gap) gap_locate(p, below, &action);
    if (copies[left]) below = copies[left];
    action_add(p, action);
  }
}

/* ---- what only the target has ---- */

bool plan_has_extras(const struct plan *p) {
  const struct plan_rules *r = &p->rules;
  if (r->replica)
    return r->deletes && !r->source.versioned && p->source->count == 0 && !key_is_folder(r);
  if (newest_only(r) || SITE_MUTANT(extras_unseen)) return p->source->count == 0;
  return p->source->count != p->target->count || p->source->hash != p->target->hash;
}

void plan_extras(struct plan *p, const struct list *target_window) {
  INVARIANT(!p->rules.replica || (!p->rules.source.versioned && p->source->count == 0));
  for (const struct list *it = target_window->prev; it != target_window; it = it->prev) {
    const struct copy_version *v = version_of(it);
    if (newest_only(&p->rules) && (v != versions_newest(p->target) || v->marker)) continue;
    if (written_by_client(p, v)) {
      if (!p->has_conflict) action_add(p, conflict_action(p));
    } else if (!versions_find(p->source, v->id)) {
      action_add(p, (struct action){ACTION_DELETE, .target = v});
    }
  }
}

/* Returns true if a replica's current version is one that the source does not have. */
static bool target_is_ahead(const struct plan *p) {
  const struct copy_version *ours = versions_newest(p->source),
                            *theirs = versions_newest(p->target);
  if (!p->rules.replica || !theirs) return false;
  if (p->rules.target.history && keeps_ids(&p->rules) && theirs->replica)
    return false; /* losses.c */
  if (p->align.reached && p->align.last + 1 == p->align.count) return false;
  if (!ours) return !theirs->marker && (theirs->imported || !p->rules.target.exact);
  return !(ours->marker && theirs->marker) && !plan_is_copy(p, ours, theirs);
}

/* A kofn without history cannot be told that another writer's version is void. */
static bool void_version_hides(const struct plan *p) {
  const struct plan_rules *r = &p->rules;
  if (!r->complete || !keeps_ids(r) || r->target.history || r->changed_id.len) return false;
  return p->source->count && p->align.reached == p->align.seen && target_is_ahead(p) &&
         versions_newest(p->target)->replica;
}

/* An ordinary target follows no undelete, and any target may have its own writers. Most backups
 * record what a restore leaves out, which losses.c and deletions.c check. A kofn without history
 * cannot, so its replica must not be ahead, unless a newer version is on its way. */
static bool may_be_ahead(const struct plan *p) {
  const struct plan_rules *r = &p->rules;
  return !r->backup || !keeps_ids(r) || r->target.history || !versions_newest(p->target)->replica ||
         p->align.reached < p->align.seen;
}

void plan_summary(struct plan *p) {
  const struct copy_version *theirs = versions_newest(p->target);
  const bool hash_differs =
      p->source->has_older && p->source->count == p->target->count && plan_has_extras(p);
  if (void_version_hides(p))
    action_add(p, (struct action){ACTION_CONFLICT,
                                  .words = "a later version hides it at the target, which keeps no "
                                           "history; write the key again"});
  if (p->rules.goal != PLAN_COMPARE) return;
  if (keeps_ids(&p->rules) && (p->align.out_of_order || hash_differs)) {
    const char *words = "the two differ in the order or the times of their versions";
    action_add(p, (struct action){ACTION_DIFFERS, .words = words,
                                  .if_no_finding = !p->align.out_of_order});
  }
  if (!target_is_ahead(p)) return;
  const char *words =
      theirs->marker
          ? "this delete marker is current at the target, and the source does not have it"
          : "this version is current at the target, and the source does not have it";
  action_add(p, (struct action){may_be_ahead(p) ? ACTION_NOTE : ACTION_EXTRA, nullptr, theirs,
                                words, .if_no_finding = true});
}

/* ---- the whole key ---- */

/* Stale lists must cause no false finding, and no write that the target could not refuse. */
static bool needs_fresh_lists(const struct plan *p) {
  const struct plan_rules *r = &p->rules;
  if (r->goal == PLAN_COMPARE && (p->align.reached < p->source->count || target_is_ahead(p)))
    return true;
  for (size_t i = 0; r->replica && !keeps_ids(r) && i < p->count; i++)
    if (p->actions[i].kind == ACTION_SEND || p->actions[i].kind == ACTION_DELETE) return true;
  return false;
}

void plan_key(struct plan *p) {
  INVARIANT(!p->source->has_older && !p->target->has_older);
  plan_begin(p);
  plan_align(p, &p->source->newest);
  plan_versions(p, &p->source->newest);
  if (plan_has_extras(p)) plan_extras(p, &p->target->newest);
  plan_summary(p);
  if (!p->rules.stale || !needs_fresh_lists(p)) return;
  p->count = 0;
  action_add(p, (struct action){ACTION_RELIST});
}

void plan_free(struct plan *p) {
  free(TAKE(p->actions));
  free(TAKE(p->null));
}

struct slice plan_id_at_target(const struct plan *p, const struct copy_version *v,
                               char room[PLAN_ID_BYTES]) {
  const struct plan_rules *r = &p->rules;
  const struct copy_version *newest = versions_newest(p->target);
  /* A restore brings back an object that was replaced. It is new in the history. */
  if (r->replica && (r->target.history || r->complete) && !r->source.versioned && newest &&
      newest->replica && (plan_find_copy(p, v) || p->target->count >= PLAN_WINDOW)) {
    snprintf(room, PLAN_ID_BYTES, ALIGN_NULL_PREFIX "%" PRIu64 "-%" PRIu32, v->time_ms,
             crc32c(0, newest->id.data, newest->id.len));
    return slice_str(room);
  }
  /* A marker hides the copy. Without a new id, the kofn would answer that it has the version. */
  if (r->replica && !r->source.versioned && newest && newest->marker && plan_find_copy(p, v)) {
    snprintf(room, PLAN_ID_BYTES, ALIGN_NULL_PREFIX "%" PRIu64 "-%" PRIu64, v->time_ms,
             newest->time_ms);
    return slice_str(room);
  }
  if (newest_only(r)) return SLICE_LIT("");
  if (!version_is_null(v) || !r->replica || !r->target.locks) return v->id;
  const struct copy_version *null = versions_find(p->target, v->id);
  if (!r->target.history && (null ? null->marker : p->target->count < PLAN_WINDOW)) return v->id;
  snprintf(room, PLAN_ID_BYTES, ALIGN_NULL_PREFIX "%" PRIu64, v->time_ms);
  return slice_str(room);
}

/* ---- before and after the actions of a replica ---- */

/* Clients may have moved to the target since, so a recheck changes only what replication may have
 * written. A kofn refuses a late DELETE, so a key that it lacks needs no repair. */
enum plan_step plan_recheck(const struct plan *p, const struct plan_attempt *attempt,
                            struct plan_answers known) {
  const struct copy_version *theirs = versions_newest(p->target);
  if (!attempt->rechecks || SITE_MUTANT(recheck_overwrites)) return PLAN_PROCEED;
  if (p->rules.target.exact) return theirs && theirs->replica ? PLAN_PROCEED : PLAN_KEEP;
  if (!theirs || theirs->marker) return PLAN_PROCEED;
  if (known.writer == WRITER_UNASKED) return PLAN_ASK_WRITER;
  return known.writer == WRITER_REPLICATION ? PLAN_PROCEED : PLAN_KEEP;
}

bool plan_follows_current(const struct plan *p, const struct plan_attempt *attempt) {
  if (p->rules.target.exact) return false;
  return attempt->follows_current ||
         (attempt->rechecks && p->source->count && !SITE_MUTANT(late_copy_stays));
}

/* Another store keeps what the source has deleted permanently. If that is current there, the key is
 * planned once more as if it had no history, which sends the source's current version again. */
enum plan_step plan_current(const struct plan *p, const struct plan_attempt *attempt,
                            struct plan_answers known) {
  const struct align *a = &p->align;
  const struct plan_rules *r = &p->rules;
  const struct copy_version *theirs = versions_newest(p->target);
  const bool emptied = p->source->count == 0;
  if (!theirs || r->target.exact || newest_only(r) || key_is_folder(r)) return PLAN_KEEP;
  if (!plan_follows_current(p, attempt)) return PLAN_KEEP;
  if (attempt->has_sent || (emptied ? theirs->marker : a->reached < a->seen)) return PLAN_KEEP;
  if (a->reached && a->last + 1 == a->count && !attempt->only_loss) return PLAN_KEEP;
  if (!emptied && SITE_MUTANT(undelete_ignored)) return PLAN_KEEP;
  if (emptied && SITE_MUTANT(emptied_key_stays)) return PLAN_KEEP;
  if (r->stale) return SITE_MUTANT(scan_ignores_undelete) ? PLAN_KEEP : PLAN_RELIST;
  if (theirs->marker) return PLAN_RESEND;

  if (!attempt->only_loss && known.damage != DAMAGE_NONE)
    return known.damage == DAMAGE_UNASKED ? PLAN_ASK_DAMAGE : PLAN_KEEP;
  if (emptied) return PLAN_HIDE; /* plan_checks then spares a client's object. */
  if (known.writer == WRITER_UNASKED) return PLAN_ASK_WRITER;
  return known.writer == WRITER_CLIENT ? PLAN_KEEP : PLAN_RESEND;
}

/* Without versions at the source, each copy or marker replaces the last, so nothing is recorded. */
enum plan_losses plan_losses(const struct plan_rules *r, const struct plan_attempt *attempt) {
  if (!r->replica || !r->target.history || !(r->source.versioned || attempt->complete))
    return LOSSES_SKIP;
  if (attempt->change_is_new || (SITE_MUTANT(scan_skips_losses) && attempt->of_walk))
    return LOSSES_SKIP;
  return r->stale ? LOSSES_RECORD_UNLESS_SETTLED : LOSSES_RECORD;
}

bool plan_may_miss_undelete(const struct plan *p, const struct plan_attempt *attempt) {
  const struct plan_rules *r = &p->rules;
  const struct copy_version *ours = versions_newest(p->source),
                            *theirs = versions_newest(p->target);
  if (!r->backup || r->goal != PLAN_WRITE || !keeps_ids(r) || r->target.history) return false;
  return attempt->only_loss ||
         (!attempt->has_sent && ours && !ours->marker && theirs && theirs->marker);
}

struct plan_checks plan_checks(const struct plan_offer *o) {
  struct plan_checks checks = {HIDDEN_NEW_COPY};
  if (o->hidden_ms < (o->exact ? o->bucket_ms : o->rules_ms)) checks.hidden = HIDDEN_OLD_COPY;
  if (o->exact && !o->imported) checks.hidden = HIDDEN_CLIENT_OBJECT;
  if (SITE_MUTANT(scan_hides_anything)) checks.hidden = HIDDEN_NEW_COPY;
  /* All versions of the key are deleted permanently, unless a rebuilt cluster never had them. */
  if (o->hidden_ms && o->versioned) {
    checks.refused = checks.hidden > (o->cause == CAUSE_SCAN ? HIDDEN_NEW_COPY : HIDDEN_OLD_COPY);
    return checks;
  }
  const bool deletes = o->marker && !o->versioned;
  checks.age = o->cause != CAUSE_SCAN;
  checks.pending_delete = deletes && (o->cause == CAUSE_SCAN || o->cause == CAUSE_RETRY);
  checks.damage = deletes && o->cause != CAUSE_DELETE;
  return checks;
}
