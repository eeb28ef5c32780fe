/* history.c: see history.h. */
#include "server/copy/history.h"

#include "codec/sum/crc32c.h"

#define PAGE_TRIES_MAX 5 /* of a page that has come whole, but makes no sense */
#define FIRST_PAGE 16    /* The page also holds the keys that begin with this one. */

struct history_window {
  struct place from, oldest;
  unsigned count;
};

static bool place_is(const struct place *place, struct slice key, struct slice id) {
  return slice_eq(slice_str(place->key), key) && slice_eq(slice_str(place->id), id);
}

static const struct list *place_find(const struct place *place, const struct list *versions) {
  list_foreach(it,
               versions) if (place_is(place, version_of(it)->key, version_of(it)->id)) return it;
  return nullptr;
}

/* Frees the page. Returns false if its marker would make the list go round in circles. */
static bool lister_take(struct lister *l, struct page *page, struct list *versions) {
  if (page->truncated && place_is(&l->place, slice_str(page->next.key), slice_str(page->next.id))) {
    page_free(page);
    return false;
  }
  /* A page may begin with versions that the last one had. */
  const struct list *repeated = place_find(&l->last, &page->versions);
  const uint64_t count_before = l->count;
  l->ended = !page->truncated;
  list_foreach_safe(it, &page->versions) {
    if (repeated) {
      if (it == repeated) repeated = nullptr;
    } else if (l->one_key && !slice_eq(version_of(it)->key, l->prefix)) {
      l->ended = true;
    } else {
      list_remove(it);
      list_push_back(versions, it);
      l->count++;
    }
  }
  if (l->count > count_before)
    place_set(&l->last, version_of(versions->prev)->key, version_of(versions->prev)->id);
  place_set(&l->place, slice_str(page->next.key), slice_str(page->next.id));
  page_free(page);
  return true;
}

_waits_ enum outcome lister_fetch(struct lister *l, unsigned count_max, struct list *versions,
                                  char *why) {
  struct copy_store *s = l->store;
  for (unsigned tries = 0; tries < PAGE_TRIES_MAX; tries++) {
    struct page page;
    const enum outcome outcome = s->ops->list(s, l->prefix, &l->place, count_max, &page, why);
    if (outcome ? outcome != OUTCOME_INCONSISTENT : lister_take(l, &page, versions)) return outcome;
  }
  return explain(OUTCOME_FAILED, why, "the %s: its answer cannot be understood",
                 s->is_target ? "target" : "source");
}

/* Fetches pages until `count` more versions are there, or the list ends. */
static _waits_ enum outcome lister_fill(struct lister *l, uint64_t count, struct list *versions,
                                        char *why) {
  enum outcome outcome = OUTCOME_OK;
  for (const uint64_t end = l->count + count; !outcome && !l->ended && l->count < end;)
    outcome = lister_fetch(l, (unsigned)(end - l->count), versions, why);
  return outcome;
}

_waits_ struct copy_version *lister_next(struct lister *l, unsigned page_max, char *why) {
  if (!l->at) list_init(l->at = &l->page);
  for (l->at = l->at->next; l->at == &l->page; l->at = l->page.next) {
    versions_free(&l->page);
    if (l->ended || l->outcome) return nullptr;
    l->outcome = lister_fetch(l, page_max, &l->page, why);
  }
  return version_of(l->at);
}

void lister_free(struct lister *l) {
  if (l->at) versions_free(&l->page);
  place_free(&l->place);
  place_free(&l->last);
}

/* ---- one key ---- */

_waits_ enum outcome key_list_all(const struct copy_object *o, struct list *versions, char *why) {
  _cleanup_(lister_free) struct lister l = {o->store, o->key, .one_key = true};
  enum outcome outcome = OUTCOME_OK;
  while (!outcome && !l.ended) outcome = lister_fetch(&l, LIST_PAGE_MAX, versions, why);
  return outcome;
}

void history_init(struct key_history *h, struct copy_store *store, struct slice key) {
  *h = (struct key_history){.lister = {store, key, .one_key = true}};
  list_init(&h->versions.newest);
  list_init(&h->loaded);
}

void history_clear(struct key_history *h) {
  for (size_t i = 0; i < h->older_count; i++) {
    place_free(&h->older[i].from);
    place_free(&h->older[i].oldest);
  }
  free(h->older);
  versions_free(&h->versions.newest);
  versions_free(&h->loaded);
  lister_free(&h->lister);
  history_init(h, h->lister.store, h->lister.prefix);
}

static void totals_add(struct key_versions *totals, const struct list *window) {
  list_foreach(it, window) {
    const struct copy_version *v = version_of(it);
    const uint64_t numbers[] = {v->time_ms, v->size, v->marker};
    totals->hash = crc32c(totals->hash, v->id.data, v->id.len);
    totals->hash = crc32c(totals->hash, v->etag.data, v->etag.len);
    totals->hash = crc32c(totals->hash, numbers, sizeof numbers);
    totals->count++;
    totals->bytes += v->size;
    totals->markers += v->marker;
  }
}

void history_adopt(struct key_history *h, struct list *versions) {
  totals_add(&h->versions, versions);
  list_splice_back(&h->versions.newest, versions);
}

_waits_ enum outcome history_read_newest(struct key_history *h, char *why) {
  struct lister *l = &h->lister;
  history_clear(h);
  enum outcome outcome = lister_fetch(l, FIRST_PAGE, &h->loaded, why);
  if (!outcome && l->count < PLAN_WINDOW)
    outcome = lister_fill(l, PLAN_WINDOW - l->count, &h->loaded, why);
  history_adopt(h, &h->loaded);
  h->versions.has_older = !l->ended;
  return outcome;
}

void history_cut(struct key_history *h, uint64_t keep) {
  struct list kept;
  list_init(&kept);
  for (; keep > 0 && !list_empty(&h->versions.newest); keep--)
    list_push_back(&kept, list_pop_front(&h->versions.newest));
  history_clear(h);
  history_adopt(h, &kept);
}

_waits_ enum outcome history_count_older(struct key_history *h, char *why) {
  struct lister *l = &h->lister;
  enum outcome outcome = OUTCOME_OK;
  while (!outcome && h->versions.has_older && !l->ended) {
    struct history_window w = {0};
    place_set(&w.from, slice_str(l->place.key), slice_str(l->place.id));
    outcome = lister_fill(l, PLAN_WINDOW, &h->loaded, why);
    place_set(&w.oldest, slice_str(l->last.key), slice_str(l->last.id));
    w.count = (unsigned)(l->count - h->versions.count);
    totals_add(&h->versions, &h->loaded);
    versions_free(&h->loaded);
    h->older = alloc_checked(reallocarray(h->older, h->older_count + 1, sizeof w));
    h->older[h->older_count++] = w;
  }
  return outcome;
}

_waits_ enum outcome history_load(struct key_history *h, size_t index,
                                  const struct list **ret_window, char *why) {
  versions_free(&h->loaded);
  *ret_window = index == h->older_count ? &h->versions.newest : &h->loaded;
  if (index == h->older_count) return OUTCOME_OK;
  const struct history_window *w = &h->older[h->older_count - 1 - index];
  _cleanup_(lister_free) struct lister l = {h->lister.store, h->lister.prefix, .one_key = true};
  place_set(&l.place, slice_str(w->from.key), slice_str(w->from.id));
  _cleanup_(versions_free) struct list listed;
  list_init(&listed);
  const enum outcome outcome = lister_fill(&l, w->count, &listed, why);
  /* The window ends where it ended before, even if some of its versions are gone by now. */
  versions_move(&listed, place_find(&w->oldest, &listed), &h->loaded);
  return outcome;
}
