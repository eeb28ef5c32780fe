/* walk.c: lists a bucket on both sides in step, and copies each key in a fiber; see copy.h.
 *
 * Each side holds at most two pages. A key with more versions than a window is only counted here,
 * and key.c lists it again. Nothing relies on the order of the lists: key.c asks again before it
 * reports or deletes what one of them seems to lack. */
#include "server/copy/transfer.h"

struct walk_side {
  struct lister lister;
  struct list page, next_page;
  struct fiber_group prefetch;
  enum outcome outcome; /* of the next page */
  char why[WHY_BYTES];
  struct key_versions gathered;
};

struct walk {
  struct copy *copy;
  struct walk_side source, target;
  struct slice key;     /* that has been gathered; its fiber frees it */
  struct place highest; /* of the keys so far */
  bool stopped, failed;
  /* Keys end in any order. `running` counts those up to `mark` and those after it, in turns. */
  struct place mark;
  unsigned running[2], turn;
  bool unordered;
};

static _waits_ void walk_stop(struct walk *w, enum outcome outcome, const char *words) {
  if (w->stopped) return;
  w->stopped = w->failed = true;
  fiber_group_cancel(&w->source.prefetch);
  fiber_group_cancel(&w->target.prefetch);
  copy_report_bucket(w->copy, outcome, words);
}

static _waits_ void side_fetch(void *arg) {
  struct walk_side *s = arg;
  s->outcome = lister_fetch(&s->lister, LIST_PAGE_MAX, &s->next_page, s->why);
}

static _waits_ void side_open(struct walk_side *s, struct lister lister, struct slice after) {
  s->lister = lister;
  /* Other stores may accept only their own markers, so walk_key skips their keys. */
  if (after.len && (!lister.store->is_target || lister.store->traits.kofn))
    place_set(&s->lister.place, after, SLICE_LIT(""));
  list_init(&s->page);
  list_init(&s->next_page);
  list_init(&s->gathered.newest);
  if (!lister.ended) fiber_spawn(&s->prefetch, 1, side_fetch, s);
}

static _waits_ void side_close(struct walk_side *s) {
  fiber_join(&s->prefetch);
  versions_free(&s->page);
  versions_free(&s->next_page);
  versions_free(&s->gathered.newest);
  lister_free(&s->lister);
}

/* Returns the side's next version, or NULL at its end or once the walk has stopped. */
static _waits_ struct copy_version *side_peek(struct walk *w, struct walk_side *s) {
  for (bool more = true; more && list_empty(&s->page);) {
    fiber_join(&s->prefetch);
    if (s->outcome) walk_stop(w, s->outcome, s->why);
    list_splice_back(&s->page, &s->next_page);
    more = !w->stopped && !s->lister.ended;
    if (more) fiber_spawn(&s->prefetch, 1, side_fetch, s);
  }
  return w->stopped || list_empty(&s->page) ? nullptr : version_of(s->page.next);
}

static _waits_ void side_gather(struct walk *w, struct walk_side *s) {
  struct key_versions *gathered = &s->gathered;
  *gathered = (struct key_versions){0};
  list_init(&gathered->newest);
  for (struct copy_version *v; (v = side_peek(w, s)) && slice_eq(v->key, w->key);) {
    list_push_back(&gathered->newest, list_pop_front(&s->page));
    gathered->bytes += v->size;
    gathered->markers += v->marker;
    gathered->has_older = ++gathered->count > PLAN_WINDOW;
    if (gathered->has_older) versions_free(&gathered->newest);
  }
}

/* rclone lists keys in any order. If the target's list has passed a key, key.c lists it again. */
static void order_check(struct walk *w) {
  w->unordered |= slice_cmp(w->key, slice_str(w->highest.key)) < 0;
  if (slice_cmp(w->key, slice_str(w->highest.key)) > 0)
    place_set(&w->highest, w->key, SLICE_LIT(""));
  else if (w->source.gathered.count && w->copy->mode != COPY_COUNT)
    w->target.gathered.has_older = true;
}

static void mark_advance(struct walk *w) {
  if (!w->copy->passed || w->running[!w->turn] || w->stopped || w->unordered || fiber_cancelled())
    return;
  if (w->mark.key) w->copy->passed(w->copy, slice_str(w->mark.key));
  place_set(&w->mark, slice_str(w->highest.key), SLICE_LIT(""));
  w->turn = !w->turn;
}

static bool is_skipped(const struct walk *w, struct slice key) {
  const struct copy *copy = w->copy;
  if (copy->after.len && slice_cmp(key, copy->after) <= 0) return true;
  return copy->replica && copy->mode != COPY_WRITE && !w->source.gathered.count &&
         name_is_fence(key);
}

/* Takes what has been gathered before it first waits. */
static _waits_ void walk_key(void *arg) {
  struct walk *w = arg;
  const struct slice key = w->key;
  [[maybe_unused]] _cleanup_free_ const void *owned = key.data;
  if (w->stopped) return; /* The versions may be incomplete. */
  if (is_skipped(w, key)) {
    versions_free(&w->source.gathered.newest);
    versions_free(&w->target.gathered.newest);
    return;
  }
  unsigned *running = &w->running[w->turn];
  ++*running;
  const int err = (w->copy->repair ? key_repair_listed : key_copy_listed)(
      w->copy, key, &w->source.gathered, &w->target.gathered);
  --*running;
  w->failed |= err < 0;
  if (err == ERR_PEER_DOWN)
    walk_stop(w, OUTCOME_UNREACHABLE, "a store does not answer, so the remaining keys are skipped");
}

_waits_ int copy_walk(struct copy *copy) {
  struct copy_state *s = copy->state;
  struct walk w = {copy};
  struct fiber_group keys = {0};
  s->survey.in_doubt |= copy->replica; /* The target may have begun to keep history. */
  if (!copy_survey(copy)) return fiber_cancelled() ? ERR_CANCELLED : ERR_UNAVAILABLE;
  quirks_forget(s);
  s->lifecycle.valid_ms = 0;
  const enum outcome unlisted = records_load(copy, w.source.why);
  if (unlisted && copy->restore) {
    tombstones_unload(&s->records);
    copy_report_bucket(copy, unlisted, w.source.why);
    return fiber_cancelled() ? ERR_CANCELLED : ERR_UNAVAILABLE;
  }
  /* After a failure the keys are still copied, and each searches for its own tombstones. */
  s->tombstones.bucket = slice_str(copy->catalog_bucket);
  if (deletions_are_recorded(copy)) tombstones_load(&s->tombstones, &s->target, w.target.why);
  /* Replication has uploads of its own open beside a walk. */
  if (copy->mode == COPY_WRITE && !copy->replica)
    multipart_abort_old(&s->target, copy->prefix, true);
  side_open(&w.source, (struct lister){&s->source, copy->prefix}, copy->after);
  struct copy_store history = s->target;
  history.lists_history =
      copy->replica && history.traits.history && (s->source.traits.versioned || copy->complete);
  side_open(&w.target,
            (struct lister){history.lists_history ? &history : &s->target, copy->prefix,
                            .ended = copy->mode == COPY_COUNT},
            copy->after);
  while (!fiber_cancelled()) {
    const struct copy_version *next = side_peek(&w, &w.source), *theirs = side_peek(&w, &w.target);
    if (!next || (theirs && slice_cmp(theirs->key, next->key) < 0)) next = theirs;
    if (!next) break;
    w.key = slice_of(xmemdup(next->key.data, next->key.len), next->key.len);
    side_gather(&w, &w.source);
    side_gather(&w, &w.target);
    order_check(&w);
    const unsigned width = copy->keys_max ? copy->keys_max : COPY_KEYS_DEFAULT;
    fiber_spawn(&keys, s->source.keys_max ? MIN(s->source.keys_max, width) : width, walk_key, &w);
    mark_advance(&w);
  }
  fiber_join(&keys);
  tombstones_unload(&s->tombstones);
  tombstones_unload(&s->records);
  quirks_judge_etags(copy);
  place_free(&w.highest);
  place_free(&w.mark);
  side_close(&w.source);
  side_close(&w.target);
  return fiber_cancelled() ? ERR_CANCELLED : w.failed ? ERR_UNAVAILABLE : 0;
}
