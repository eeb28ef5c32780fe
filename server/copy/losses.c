/* losses.c: tells a target that keeps history which versions of a key the source has lost, or has
 * got back (docs/internals/history.md). A comparison only reports what it would tell.
 *
 *   one version, or all of the target's -> does the source have it? -> record -> the stand-in
 *
 * A scan takes a version for lost only if this very bucket has sent or held it, or is `complete`.
 * So a cluster that is new, or half restored, records nothing about what it has yet to get. Nor is
 * a version recorded that the source may have lost by damage, unless its deletion has been
 * reported.
 *
 * The exception is a replicated delete marker directly above one of the source's objects. It has
 * no data, and would hide that object in a restore, now or once the newer versions are deleted. */
#include <inttypes.h>

#include "codec/sum/digest.h"
#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"
#include "server/s3/history/history.h"

#define LISTER _cleanup_(lister_free) struct lister

/* What a pass has seen of the target's versions, from the newest down. */
struct pass {
  struct transfer *key;
  bool null_deleted; /* The feed has reported that. */
  bool knows_null;
  struct copy_version *null; /* the source's "null" version, or NULL */
  bool null_settled;         /* The copies of "null" versions from here on count as replaced. */
  bool null_lost;            /* They are lost instead, or one of them would take its place. */
  struct copy_version *postponed; /* the first of these, which hides the rest until the end */
  bool has_spared;
  bool spared_marker; /* since the last object that the source has */
  bool marker_stays;  /* It has deleted a spared object, which must not come back instead. */
  enum { TOP_UNSEEN, TOP_SPARED_MARKER, TOP_HIDES_NOTHING } top; /* of what a restore would get */
  enum { NULL_NOT_SPARED, NULL_MARKER_SPARED, NULL_OBJECT_SPARED } first_null;
  struct copy_version *hidden; /* the source's object beneath the lowest spared marker, or NULL */
  const struct copy_version *uncovers; /* In a second pass: no marker above this one is spared. */
};

static void pass_free(struct pass *p) {
  free(p->null);
  free(p->postponed);
  free(p->hidden);
}

static bool was_ours(const struct copy *copy, const struct copy_version *v) {
  if (copy->complete || SITE_MUTANT(scan_loses_anything)) return v->replica;
  return !id128_is_zero(&copy->sender) && id128_eq(&v->sender, &copy->sender);
}

static bool needs_adoption(const struct copy *copy, const struct copy_version *v) {
  return copy->mode == COPY_WRITE && !copy->complete && !id128_is_zero(&copy->sender) &&
         !id128_eq(&v->sender, &copy->sender);
}

static bool follows_losses(const struct transfer *key) {
  return !key->copy->follows_losses || key->copy->follows_losses(key->copy, key->source.key);
}

/* Returns whether clients would get the same from both. `current` may be NULL. */
static bool looks_like(const struct copy_version *top, const struct copy_version *current) {
  if (!current || current->marker) return top->marker;
  return !top->marker && top->time_ms == current->time_ms && slice_eq(top->etag, current->etag);
}

static bool needs_stand_in(const struct copy_version *top, const struct copy_version *current) {
  return top && (top->lost || version_is_stand_in(top)) && !looks_like(top, current);
}

bool losses_are_settled(const struct transfer *key) {
  const struct plan *p = key->plan;
  const struct copy_version *null = versions_find(p->source, SLICE_LIT("null"));
  bool null_settled = false;
  list_foreach(it, &p->target->newest) {
    const struct copy_version *v = version_of(it);
    const bool is_null = version_copies_null(v);
    if (version_is_stand_in(v) || (is_null && null_settled)) continue;
    const bool held =
        is_null ? null && plan_is_copy(p, null, v) : versions_find(p->source, v->id) != nullptr;
    if (held ? v->lost || needs_adoption(key->copy, v) : !v->lost) return false;
    null_settled |= is_null && held;
  }
  return !needs_stand_in(versions_newest(p->target), versions_newest(p->source));
}

/* ---- the records ---- */

_waits_ enum outcome losses_source_has(struct transfer *key, struct slice id, bool *ret_has) {
  const struct copy_object o = {key->source.store, key->source.key, id};
  const enum outcome outcome =
      o.store->traits.versioned ? o.store->ops->exists(&o, key->why) : OUTCOME_GONE;
  *ret_has = !outcome;
  return outcome == OUTCOME_GONE ? OUTCOME_OK : outcome;
}

_waits_ enum outcome damage_ask(struct transfer *key, uint64_t time_ms, bool *ret_damaged) {
  const int result = key->copy->damaged_since ? key->copy->damaged_since(key->copy, time_ms) : 0;
  *ret_damaged = result != 0;
  return result < 0 ? explain(OUTCOME_FAILED, key->why, "%s", err_words(result)) : OUTCOME_OK;
}

static _waits_ void version_report(const struct transfer *key, struct slice id,
                                   enum outcome outcome, const char *words) {
  struct transfer t = *key;
  t.source.id = id;
  transfer_report(&t, outcome, words);
}

/* Returns OUTCOME_NO_COPY if the target lacks a version that is not lost. */
static _waits_ enum outcome record(struct transfer *key, struct slice id, bool lost) {
  if (lost ? !follows_losses(key) : SITE_MUTANT(never_revived)) return OUTCOME_OK;
  if (key->copy->mode != COPY_WRITE) {
    if (SITE_MUTANT(loss_unreported)) return OUTCOME_OK;
    version_report(key, id, OUTCOME_DIFFERS,
                   lost ? "it is deleted at the source, and the target has no record of that"
                        : "the target has recorded it as deleted, but the source has it");
    return OUTCOME_OK;
  }
  const enum outcome withheld = lost ? transfer_authorize_deletion(key) : OUTCOME_OK;
  if (withheld) return withheld;
  REQUEST call = {.key = key->target.key};
  remote_call_param(&call, "versionId", id);
  remote_call_header(&call, S3_HISTORY_LOST, slice_str(lost ? "true" : "false"));
  send_mark_import(key, &call);
  const bool recorded = request_send(key->target.store, REMOTE_DELETE, &call);
  transfer_wrote(key, &call);
  if (recorded) return OUTCOME_OK;
  const enum outcome outcome = request_outcome(key->target.store, &call, key->why);
  return lost && outcome == OUTCOME_NO_COPY ? OUTCOME_OK : outcome;
}

static _waits_ enum outcome null_find(struct pass *p) {
  LISTER lister = {p->key->source.store, p->key->source.key, .one_key = true};
  p->knows_null = true;
  for (const struct copy_version *v;
       !p->null && (v = lister_next(&lister, PLAN_WINDOW, p->key->why));)
    if (version_is_null(v)) p->null = alloc_checked(version_clone(*v));
  return lister.outcome;
}

static void spared_note(struct pass *p, const struct copy_version *v) {
  const bool is_null = version_copies_null(v), is_marker = v->replica && v->marker;
  p->has_spared |= v->replica;
  if (is_null && p->first_null) return; /* It has been replaced. */
  if (is_null && v->replica) p->first_null = v->marker ? NULL_MARKER_SPARED : NULL_OBJECT_SPARED;
  if (!p->top) p->top = is_marker ? TOP_SPARED_MARKER : TOP_HIDES_NOTHING;
  p->marker_stays |= p->spared_marker && !v->marker;
  p->spared_marker |= is_marker;
}

static _waits_ enum outcome absent_visit(struct pass *p, const struct copy_version *v) {
  struct transfer *key = p->key;
  const bool is_null = version_copies_null(v), compares = key->copy->mode != COPY_WRITE;
  if (v->lost) return OUTCOME_OK;
  /* A DELETE without versioning says it already, and so will a newer version that is on its way. */
  if (is_null && (p->null ? compares && p->null->time_ms > v->time_ms : v->unnamed && v->marker)) {
    p->null_settled = true;
    return OUTCOME_OK;
  }
  const bool covers = p->uncovers && v->replica && v->marker;
  const bool ours = was_ours(key->copy, v) || covers || (is_null && p->null_lost);
  const bool certain = covers || (is_null && (p->null_deleted || p->null || p->postponed));
  bool damaged = false;
  const enum outcome outcome =
      ours && !certain ? damage_ask(key, v->time_ms, &damaged) : OUTCOME_OK;
  if (outcome) return outcome;
  if (!ours || damaged) {
    if (compares && v->replica && !p->has_spared)
      version_report(key, v->id, OUTCOME_NOTE,
                     damaged ? "it may have been lost by damage, so a restore would bring it back"
                             : "this version was replicated from an earlier bucket, and a restore "
                               "would bring it back");
    spared_note(p, v);
    return OUTCOME_OK;
  }
  if (!is_null || p->postponed) return record(key, v->id, true);
  p->null_lost = true;
  p->postponed = alloc_checked(version_clone(*v));
  return OUTCOME_OK;
}

/* A source that lacks a version's encryption key lists a wrong ETag, and fails to describe it. */
static _waits_ enum outcome null_confirm_etag(const struct pass *p) {
  struct transfer *key = p->key;
  struct copy_object o = {key->source.store, key->source.key, p->null->id, p->null->size, p->null};
  const enum outcome outcome = o.store->ops->describe(&o, 0, key->why);
  copy_object_clear(&o);
  return outcome == OUTCOME_FAILED ? outcome : OUTCOME_OK;
}

/* Notes what the spared versions above one of the source's objects do to it in a restore. */
static _waits_ void object_visit(struct pass *p, const struct copy_version *v) {
  if (!follows_losses(p->key)) return;
  if (version_copies_null(v) && p->first_null == NULL_OBJECT_SPARED)
    version_report(p->key, SLICE_LIT("null"), OUTCOME_DIFFERS,
                   "a later null version from an earlier bucket replaces it at the target; write "
                   "the key again with versioning, and delete its null version");
  if (p->marker_stays && p->top == TOP_SPARED_MARKER)
    version_report(p->key, v->id, OUTCOME_DIFFERS,
                   "the target has a newer version and a delete marker that the source lacks; "
                   "restore them, or write or delete the key again");
  if (!p->spared_marker || p->marker_stays) return;
  free(p->hidden);
  p->hidden = alloc_checked(version_clone(*v));
  p->spared_marker = false;
}

static _waits_ enum outcome version_visit(struct pass *p, const struct copy_version *v) {
  const bool is_null = version_copies_null(v);
  if (p->uncovers && slice_eq(v->id, p->uncovers->id)) p->uncovers = nullptr;
  if (version_is_stand_in(v) || (is_null && p->null_settled)) return OUTCOME_OK;
  enum outcome outcome = is_null && !p->knows_null ? null_find(p) : OUTCOME_OK;
  bool held = is_null && p->null && plan_is_copy(p->key->plan, p->null, v);
  p->null_settled |= held;
  if (!outcome && !held && is_null && p->null && !p->null->marker && p->null->time_ms == v->time_ms)
    outcome = null_confirm_etag(p);
  if (!outcome && !held && !version_is_null(v)) outcome = losses_source_has(p->key, v->id, &held);
  if (outcome) return outcome;
  if (!held) return absent_visit(p, v);
  if (!v->marker) object_visit(p, v);
  p->top = TOP_HIDES_NOTHING;
  return v->lost || needs_adoption(p->key->copy, v) ? record(p->key, v->id, false) : OUTCOME_OK;
}

static _waits_ enum outcome pass_run(struct pass start, struct copy_store *target,
                                     struct copy_version **ret_hidden) {
  _cleanup_(pass_free) struct pass p = start;
  struct transfer *key = p.key;
  LISTER lister = {target, key->source.key, .one_key = true};
  enum outcome outcome = OUTCOME_OK;
  /* A page also has the keys that begin with this one, and each version costs the target a read. */
  for (struct copy_version *v;
       !outcome &&
       (v = lister_next(&lister, (unsigned)MIN(8 + 3 * lister.count, PLAN_WINDOW), key->why));)
    outcome = version_visit(&p, v);
  if (!outcome) outcome = lister.outcome;
  if (ret_hidden) *ret_hidden = TAKE(p.hidden);
  return outcome || !p.postponed ? outcome : record(key, p.postponed->id, true);
}

static _waits_ enum outcome versions_visit(struct pass start, struct copy_store *target) {
  _cleanup_free_ struct copy_version *hidden = nullptr;
  struct transfer *key = start.key;
  struct copy *copy = key->copy;
  const enum outcome outcome = pass_run(start, target, &hidden);
  if (outcome || !hidden) return outcome;
  /* A restore writes the oldest version first, so the marker may yet come. */
  const int filling = copy->is_being_restored ? copy->is_being_restored(copy) : 0;
  if (filling < 0) return explain(OUTCOME_FAILED, key->why, "%s", err_words(filling));
  if (filling || copy->mode != COPY_WRITE) {
    version_report(key, hidden->id, OUTCOME_DIFFERS,
                   filling ? "the unfinished restore has not brought back a delete marker above it"
                           : "the target has a delete marker above it that the source lacks");
    return OUTCOME_OK;
  }
  start.uncovers = hidden;
  return pass_run(start, target, nullptr);
}

/* ---- the stand-in ---- */

/* Its id follows from the version that it covers, so that a repetition writes nothing. */
static _waits_ enum outcome stand_in_send(struct transfer *key, const struct copy_version *v,
                                          const struct copy_version *top) {
  struct transfer t = *key;
  uint8_t sum[SHA256_LEN];
  char id[PLAN_ID_BYTES];
  hmac_sha256(top->id, v->id, sum);
  snprintf(id, sizeof id, COPY_ID_STAND_IN "%016" PRIx64, load_be64(sum));
  t.source = (struct copy_object){key->source.store, key->source.key, v->id, v->size, v};
  t.stand_in = slice_str(id);
  t.unconfirmed = false;
  if (t.condition) t.condition->now = condition_expect(top);
  /* A version that has no copy yet gets its own turn, if the rules select it. */
  enum outcome outcome = v->marker || version_is_null(v) ? OUTCOME_OK : check_id(&t, v->id);
  if (!outcome && key->copy->mode == COPY_WRITE)
    outcome = send_version(&t);
  else if (!outcome && !(outcome = transfer_select(&t, DESCRIBE_TAGS)))
    outcome = explain(OUTCOME_DIFFERS, t.why, "a different version is current at the target");
  copy_object_clear(&t.source);
  return !outcome || outcome == OUTCOME_MISSING ? OUTCOME_OK
                                                : explain(outcome, key->why, "%s", t.why);
}

static _waits_ enum outcome current_follow(struct transfer *key, struct copy_store *target) {
  LISTER theirs = {target, key->source.key, .one_key = true};
  LISTER ours = {key->source.store, key->source.key, .one_key = true};
  const struct copy_version *top = lister_next(&theirs, 1, key->why);
  if (!top || (!top->lost && !version_is_stand_in(top))) return theirs.outcome;
  const struct copy_version *newest = lister_next(&ours, 1, key->why);
  const struct copy_version none = {
      .id = top->id, .time_ms = env_wall_ms(fiber_env()), .marker = true};
  const struct copy_version *current = newest ?: &none;
  if (ours.outcome || !needs_stand_in(top, current) || SITE_MUTANT(no_stand_in))
    return ours.outcome;
  return current->marker && !follows_losses(key) ? OUTCOME_OK : stand_in_send(key, current, top);
}

_waits_ enum outcome losses_record(struct transfer *key, bool of_deletion) {
  const struct slice id = key->rules->changed_id;
  struct copy_store target = *key->target.store;
  enum outcome outcome;
  target.lists_history = true;
  if (!id.len || slice_eq(id, SLICE_LIT("null"))) {
    outcome = versions_visit((struct pass){key, of_deletion, .null_lost = id.len > 0}, &target);
  } else {
    bool held, damaged = false;
    outcome = losses_source_has(key, id, &held);
    if (!outcome && !held && !of_deletion) outcome = damage_ask(key, 0, &damaged);
    if (!outcome && !damaged) outcome = record(key, id, !held);
    /* A copy that was listed has expired since. Any other was not to be sent. */
    if (outcome == OUTCOME_NO_COPY && !versions_find(key->plan->target, id)) outcome = OUTCOME_OK;
  }
  return outcome || !key->rules->source.versioned ? outcome : current_follow(key, &target);
}

/* ---- a backup at a kofn without history ---- */

_waits_ enum outcome losses_check_undelete(struct transfer *key) {
  LISTER theirs = {key->target.store, key->source.key, .one_key = true};
  LISTER ours = {key->source.store, key->source.key, .one_key = true};
  const struct copy_version *current = lister_next(&ours, 1, key->why);
  if (!current || current->marker) return ours.outcome;
  const struct copy_version *top = lister_next(&theirs, 1, key->why);
  if (!top || !top->marker || !top->replica) return theirs.outcome;
  /* A version that has no copy yet will arrive above the marker. */
  if (version_is_null(current) && current->time_ms > top->time_ms) return OUTCOME_OK;
  const struct copy_object copy = {key->target.store, key->target.key, current->id};
  const enum outcome outcome =
      version_is_null(current) ? OUTCOME_OK : copy.store->ops->exists(&copy, key->why);
  if (outcome) return outcome == OUTCOME_GONE || outcome == OUTCOME_NO_COPY ? OUTCOME_OK : outcome;
  return explain(OUTCOME_DIFFERS, key->why,
                 "a removed delete marker still hides it at the target, which keeps no history; "
                 "write the key again");
}
