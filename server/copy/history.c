/* history.c: see history.h. */
#include "server/copy/history.h"

#include <stdlib.h>

#include "codec/sum/crc32c.h"

#define FIRST_PAGE 16 /* The page also holds the keys that begin with this one. */

static struct history *history_of(struct lister *l) {
  return container_of(l, struct history, lister);
}

static void history_note(struct history *h, const struct version *v) {
  const uint64_t numbers[] = {v->time_ms, v->size, v->marker};
  uint32_t crc = crc32c((uint32_t)h->hash, v->id.data, v->id.len);
  crc = crc32c(crc, v->etag.data, v->etag.len);
  h->hash = crc32c(crc, numbers, sizeof numbers);
  h->count++;
  h->bytes += v->size;
  h->markers += v->marker;
}

/* Drops the other keys from what has been listed, and returns the count of the rest. */
static unsigned history_sift(struct history *h) {
  struct lister *l = &h->lister;
  struct list others;
  unsigned count = 0;
  list_init(&others);
  list_foreach_safe(it, &l->versions) {
    if (slice_eq(version_of(it)->key, l->prefix)) {
      count++;
      continue;
    }
    l->ended = true;
    list_remove(it);
    list_push_back(&others, it);
  }
  versions_free(&others);
  return count;
}

/* Remembers where the window begins that is listed next. */
static bool window_open(struct history *h) {
  struct window *more = realloc(h->windows, (h->window_count + 1) * sizeof *more);
  if (!more) return false;
  h->windows = more;
  struct window *w = &more[h->window_count++];
  *w = (struct window){.count = 0};
  return place_set(&w->from, slice_str(h->lister.place.key), slice_str(h->lister.place.id));
}

static bool window_close(struct history *h, unsigned count) {
  struct window *w = &h->windows[h->window_count - 1];
  w->count = count;
  if (count == 0) return true;
  const struct slice id = version_of(h->lister.versions.prev)->id;
  w->oldest_id = strndup((const char *)id.data, id.len);
  versions_free(&h->lister.versions);
  return w->oldest_id != NULL;
}

static void history_listed(struct lister *l) {
  struct history *h = history_of(l);
  const unsigned count = history_sift(h);
  if (!l->failed && !l->ended && count < HISTORY_WINDOW) {
    lister_fetch(l, HISTORY_WINDOW - count, history_listed);
    return;
  }
  if (!l->failed) {
    list_foreach(it, &l->versions) history_note(h, version_of(it));
    if (!h->known) list_splice_back(&h->newest, &l->versions);
    if (h->known && !window_close(h, count)) l->failed = true;
    h->known = true;
    h->counted = l->ended;
    if (!l->ended && !window_open(h)) l->failed = true;
  }
  h->next(h);
}

void history_read(struct history *h, void (*next)(struct history *h)) {
  h->next = next;
  lister_fetch(&h->lister, h->known ? HISTORY_WINDOW : FIRST_PAGE, history_listed);
}

/* Ends the window at the version that it ended with before, in case others have gone since. */
static bool window_is_whole(struct history *h) {
  const struct window *w = &h->windows[h->window_at];
  struct list *versions = &h->lister.versions;
  const unsigned count = history_sift(h);
  list_foreach(it, versions) {
    if (!slice_eq(version_of(it)->id, slice_str(w->oldest_id))) continue;
    versions_move(versions, it, &h->older);
    return true;
  }
  if (!h->lister.ended && count < w->count) return false;
  list_splice_back(&h->older, versions);
  return true;
}

static void window_listed(struct lister *l) {
  struct history *h = history_of(l);
  if (l->failed || window_is_whole(h))
    h->next(h);
  else
    lister_fetch(l, HISTORY_WINDOW, window_listed);
}

void history_rewind(struct history *h) {
  versions_free(&h->older);
  h->window_at = h->window_count;
  h->in_newest = false;
  h->at = &h->older;
}

bool history_next(struct history *h, struct version **ret_version,
                  void (*next)(struct history *h)) {
  struct lister *l = &h->lister;
  if (!h->in_newest && h->at->prev == &h->older) {
    versions_free(&h->older);
    h->at = &h->older;
    while (h->window_at > 0 && h->windows[h->window_at - 1].count == 0) h->window_at--;
    if (h->window_at > 0) {
      const struct window *w = &h->windows[--h->window_at];
      lister_begin(l, l->copy, l->side, l->prefix);
      h->next = next;
      if (!place_set(&l->place, slice_str(w->from.key), slice_str(w->from.id))) l->failed = true;
      lister_fetch(l, w->count, window_listed);
      return false;
    }
    h->in_newest = true;
    h->at = &h->newest;
  }
  const bool over = h->in_newest && h->at->prev == &h->newest;
  if (!over) h->at = h->at->prev;
  *ret_version = over ? NULL : version_of(h->at);
  return true;
}

struct version *history_find(const struct history *h, struct slice id) {
  list_foreach(it, &h->newest) if (slice_eq(version_of(it)->id, id)) return version_of(it);
  return NULL;
}

static void windows_free(struct history *h) {
  for (size_t i = 0; i < h->window_count; i++) {
    place_free(&h->windows[i].from);
    free(h->windows[i].oldest_id);
  }
  free(TAKE(h->windows));
  h->window_count = 0;
}

void history_adopt(struct history *h, struct list *versions) {
  list_foreach(it, versions) history_note(h, version_of(it));
  list_splice_back(&h->newest, versions);
  h->known = h->counted = true;
}

void history_cut(struct history *h, uint64_t keep) {
  struct list kept;
  list_init(&kept);
  for (; keep > 0 && !list_empty(&h->newest); keep--)
    list_push_back(&kept, list_pop_front(&h->newest));
  versions_free(&h->newest);
  windows_free(h);
  h->count = h->bytes = h->markers = h->hash = 0;
  history_adopt(h, &kept);
}

void history_free(struct history *h) {
  if (!h->lister.copy) return;
  versions_free(&h->newest);
  versions_free(&h->older);
  windows_free(h);
  lister_free(&h->lister);
}

void history_begin(struct history *h, struct copy *copy, enum side side, struct slice key) {
  history_free(h);
  *h = (struct history){.known = false};
  list_init(&h->newest);
  list_init(&h->older);
  lister_begin(&h->lister, copy, side, key);
}
