/* point.c: see point.h. */
#include "server/replicate/state/point.h"

#include "server/copy/history.h"

#define POINTS_PER_KEY 100 /* MinIO limits the versions of a key. */
#define KEYS_MAX 9999999999ULL
#define VERSIONS _cleanup_(versions_free) struct list

struct point_key point_key(const struct point_place *place, const char *folder, uint64_t number) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/%.8s/%010llu", place->cluster, folder,
           KEYS_MAX - number / POINTS_PER_KEY);
  return key;
}

/* *ret_point stays NULL unless the version is a point that belongs under its key. */
static _waits_ bool point_read(const struct point_place *place, const struct copy_store *store,
                               const struct copy_version *v, json_t **ret_point, char *why) {
  REQUEST call = {place->bucket, v->key, .answer_bytes_max = POINT_BYTES_MAX};
  struct slice text;
  if (store->traits.versioned) remote_call_param(&call, "versionId", v->id);
  if (!await_remote_read(place->remote, &call)) {
    explain(OUTCOME_FAILED, why, "%s", call.words);
    return false;
  }
  if (catalog_key_unseal(call.answer.data, call.answer.len, place->key, &text) < 0) return true;
  json_auto_t *point = json_loadb((const char *)text.data, text.len, 0, nullptr);
  const char *key = json_string_value(json_object_get(point, "key"));
  if (!key || !slice_eq(slice_str(key), v->key)) return true;
  point_set(point, "stored_ms", v->time_ms);
  *ret_point = TAKE(point);
  return true;
}

struct search {
  const struct point_place *place;
  struct copy_store store;
  struct point_query query;
  json_t *best;
  uint64_t unreadable; /* above the best one */
  bool has_later;
  char *why;
};

static bool point_fits(const struct point_query *q, const json_t *point) {
  return (!q->number || point_get(point, "number") <= q->number) &&
         (!q->time_ms || point_get(point, "time_ms") <= q->time_ms);
}

/* Reads the versions of one key from the oldest up, so a key that is too new costs one request. A
 * delayed or replayed write may lie above a later point. */
static _waits_ bool key_search(struct search *s, const struct list *versions) {
  const uint64_t in_later_keys = s->unreadable;
  for (const struct list *it = versions->prev; it != versions; it = it->prev) {
    const struct copy_version *v = version_of(it);
    json_auto_t *point = nullptr;
    if (v->marker || v->size > POINT_BYTES_MAX) continue;
    const bool late = s->query.stored_ms && v->time_ms > s->query.stored_ms;
    s->has_later |= late;
    if (late) continue;
    if (!point_read(s->place, &s->store, v, &point, s->why)) return false;
    s->unreadable += !point && (!s->query.time_ms || v->time_ms <= s->query.time_ms);
    if (point && !point_fits(&s->query, point)) {
      s->has_later = true;
      break;
    }
    if (point_get(point, "number") <= point_get(s->best, "number")) continue;
    json_decref(s->best);
    s->best = TAKE(point);
    s->unreadable = in_later_keys;
  }
  return true;
}

_waits_ bool point_find(const struct point_place *place, struct point_query query,
                        json_t **ret_point, char *why) {
  struct search s = {place, {&copy_store_s3, place->remote, .bucket = place->bucket}, query};
  struct point_key folder = point_key(place, "points", 0);
  strrchr(folder.text, '/')[1] = 0;
  _cleanup_(lister_free) struct lister l = {&s.store, slice_str(folder.text)};
  VERSIONS listed;
  list_init(&listed);
  s.why = why;
  bool ok = !s.store.ops->survey(&s.store, l.prefix, &s.store.traits, why);
  while (ok && !s.best && !(l.ended && list_empty(&listed))) {
    const struct list *last = listed.next;
    while (last->next != &listed && slice_eq(version_of(last)->key, version_of(last->next)->key))
      last = last->next;
    if (last->next == &listed && !l.ended) {
      ok = !lister_fetch(&l, LIST_PAGE_MAX, &listed, why);
      continue;
    }
    VERSIONS of_key;
    list_init(&of_key);
    versions_move(&listed, last, &of_key);
    ok = key_search(&s, &of_key);
  }
  /* Without versions, a later point may have overwritten the one that fits best. */
  if (!ok || (s.has_later && !s.store.traits.versioned)) json_decref(TAKE(s.best));
  if (s.best && s.unreadable) point_set(s.best, "unreadable", s.unreadable);
  *ret_point = s.best;
  return ok;
}
