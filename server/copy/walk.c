/* walk.c: lists a bucket on both sides in step, and starts a job for each key; see copy.h.
 *
 * Each side holds at most two pages. A key with more versions than a history's window is only
 * counted here, and its job lists it again. No job relies on the order of the lists: it asks again
 * before it reports or deletes what one of them seems to lack. */
#include <errno.h>
#include <stdlib.h>

#include "server/copy/history.h"
#include "server/copy/key.h"
#include "server/copy/survey.h"
#include "server/copy/uploads.h"

#define PAGE_VERSIONS 1000

struct walk_side {
  struct lister lister;
  struct walk *walk;
  struct list page;
};

struct walk {
  struct copy *copy;
  struct waiter waiter;
  struct env_timer timer;
  struct walk_side sides[2];
  uint8_t key[PAGE_TEXT_BYTES_MAX]; /* whose versions are being gathered */
  size_t key_len;
  struct listed listed[2];
  unsigned running;
  bool begun, stopped, failed;
  copy_cb cb;
  void *arg;
};

static void walk_later(struct walk *w) {
  if (!w->timer.armed) env_timer_start(w->copy->state->env, &w->timer, 0);
}

static void walk_stop(struct walk *w, const char *words) {
  if (!w->stopped && words) copy_report_bucket(w->copy, words, false);
  w->stopped = w->failed = true;
}

static void walk_listed(struct lister *l) {
  struct walk *w = container_of(l, struct walk_side, lister)->walk;
  char words[WORDS_BYTES];
  if (l->failed && !w->stopped) {
    ask_words(&l->ask, words);
    copy_report_bucket(w->copy, words, ask_is_denied(&l->ask));
    walk_stop(w, NULL);
  }
  walk_later(w);
}

static void walk_key_done(void *arg, int err) {
  struct walk *w = arg;
  w->running--;
  if (err < 0) w->failed = true;
  if (err == ERR_PEER_DOWN) walk_stop(w, "a store does not answer, so the other keys are left");
  walk_later(w);
}

/* Returns true if the side's next version is known. It is NULL at the end. The next page is asked
 * for as soon as this one is begun with. */
static bool side_peek(struct walk_side *s, struct version **ret_version) {
  struct lister *l = &s->lister;
  if (list_empty(&s->page) && !l->busy) {
    list_splice_back(&s->page, &l->versions);
    if (!l->ended) lister_fetch(l, PAGE_VERSIONS, walk_listed);
  }
  *ret_version = list_empty(&s->page) ? NULL : version_of(s->page.next);
  return *ret_version || !l->busy;
}

static void walk_gather(struct walk *w, enum side side, struct version *v) {
  struct copy_progress *progress = &w->copy->progress;
  struct listed *listed = &w->listed[side];
  if (side == SOURCE) {
    progress->keys += listed->count == 0;
    progress->versions++;
    progress->markers += v->marker;
    progress->bytes += v->size;
  }
  listed->bytes += v->size;
  list_remove(&v->link);
  list_push_back(&listed->versions, &v->link);
  if (++listed->count > HISTORY_WINDOW) versions_free(&listed->versions);
}

static void walk_drop_listed(struct walk *w) {
  w->key_len = 0;
  for (enum side side = SOURCE; side <= TARGET; side++) {
    versions_free(&w->listed[side].versions);
    w->listed[side].count = w->listed[side].bytes = 0;
  }
}

/* Returns false if it must wait for a page, and at the end. */
static bool walk_next_key(struct walk *w) {
  struct version *next[2];
  for (;;) {
    const bool source_known = side_peek(&w->sides[SOURCE], &next[SOURCE]);
    if (!side_peek(&w->sides[TARGET], &next[TARGET]) || !source_known) return false;
    const enum side side =
        next[SOURCE] && (!next[TARGET] || slice_cmp(next[SOURCE]->key, next[TARGET]->key) <= 0)
            ? SOURCE
            : TARGET;
    if (w->key_len == 0 && !next[side]) {
      w->stopped = true;
      return false;
    }
    if (w->key_len == 0) {
      w->key_len = next[side]->key.len;
      memcpy(w->key, next[side]->key.data, w->key_len);
    }
    const struct slice key = slice_of(w->key, w->key_len);
    if (next[SOURCE] && slice_eq(next[SOURCE]->key, key))
      walk_gather(w, SOURCE, next[SOURCE]);
    else if (next[TARGET] && slice_eq(next[TARGET]->key, key))
      walk_gather(w, TARGET, next[TARGET]);
    else
      break;
  }
  if (key_start(w->copy, slice_of(w->key, w->key_len), w->listed, walk_key_done, w) == 0)
    w->running++;
  else
    walk_stop(w, err_words(-ENOMEM));
  walk_drop_listed(w);
  return true;
}

static void walk_end(struct walk *w) {
  const copy_cb cb = w->cb;
  void *arg = w->arg;
  const int err = w->copy->state->cancelled ? ERR_CANCELLED : w->failed ? ERR_UNAVAILABLE : 0;
  walk_drop_listed(w);
  for (enum side side = SOURCE; side <= TARGET; side++) {
    versions_free(&w->sides[side].page);
    lister_free(&w->sides[side].lister);
  }
  free(w);
  cb(arg, err);
}

static void walk_swept(void *arg) {
  walk_later(arg);
}

static void walk_surveyed(struct waiter *waiter, bool good) {
  struct walk *w = container_of(waiter, struct walk, waiter);
  if (!good) walk_stop(w, NULL);
  /* Replication has uploads of its own open beside a walk. */
  if (good && w->copy->mode == COPY_WRITE && !w->copy->replica)
    uploads_abort(w->copy, w->copy->prefix, true, walk_swept, w);
  else
    walk_later(w);
}

static void walk_advance(struct env_timer *t) {
  struct walk *w = container_of(t, struct walk, timer);
  const unsigned most = w->copy->keys_max ? w->copy->keys_max : COPY_KEYS_DEFAULT;
  if (!w->begun) {
    w->begun = true;
    if (survey_known(w->copy, &w->waiter)) walk_surveyed(&w->waiter, true);
    return;
  }
  if (w->copy->state->cancelled) w->stopped = true;
  while (!w->stopped && w->running < most && walk_next_key(w)) {
  }
  if (!w->stopped) return;
  for (enum side side = SOURCE; side <= TARGET; side++)
    remote_cancel(&w->sides[side].lister.ask.call);
  if (!w->running && !w->sides[SOURCE].lister.busy && !w->sides[TARGET].lister.busy) walk_end(w);
}

int copy_walk_start(struct copy *copy, copy_cb cb, void *arg) {
  struct walk *w = calloc(1, sizeof *w);
  if (!w) return -ENOMEM;
  w->copy = copy;
  w->cb = cb;
  w->arg = arg;
  w->timer.fire = walk_advance;
  w->waiter.go = walk_surveyed;
  for (enum side side = SOURCE; side <= TARGET; side++) {
    w->sides[side].walk = w;
    list_init(&w->sides[side].page);
    list_init(&w->listed[side].versions);
    lister_begin(&w->sides[side].lister, copy, side, copy->prefix);
  }
  w->sides[TARGET].lister.ended = copy->mode == COPY_COUNT;
  walk_later(w);
  return 0;
}
