/* tombstone.c: see tombstone.h. */
#include "server/copy/tombstone.h"

#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "server/copy/history.h"
#include "server/xml/read.h"

#define HASH_BYTES 16
#define FILTER_BITS (1u << 23)
#define PAGE_TOMBSTONES 1000
#define ID_BYTES_MAX 200 /* of the import API */

struct original original_parse(struct slice stamp) {
  const struct original none = {0};
  const uint8_t *first = stamp.len ? memchr(stamp.data, '/', stamp.len) : nullptr;
  const uint8_t *last = first ? memrchr(stamp.data, '/', stamp.len) : nullptr;
  if (!last || last - first < 2 || last - first - 1 > ID_BYTES_MAX) return none;
  for (const uint8_t *c = first; c < last; c++)
    if (*c <= ' ' || *c > '~') return none;
  struct original o = {stamp, slice_of(first + 1, (size_t)(last - first - 1)),
                       slice_of(last + 1, (size_t)(stamp.data + stamp.len - last - 1))};
  const struct slice time = slice_of(stamp.data, (size_t)(first - stamp.data));
  return xml_number(time, INT64_MAX, &o.time_ms) < 0 ? none : o;
}

_waits_ enum outcome original_read(struct copy_store *s, struct copy_version *v, char *why) {
  REQUEST call = request_for(&(struct copy_object){s, v->key, v->id});
  struct slice stamp = remote_headers_find(v->facts, FACT_STAMP);
  if (v->marker) return OUTCOME_OK;
  if (!stamp.len && request_send(s, REMOTE_HEAD, &call))
    stamp = stamp_bare(remote_call_answer(&call, FACT_STAMP));
  else if (!stamp.len && call.status != 400 && call.status != 404) /* SSE-C causes a 400. */
    return request_failure(s, &call, why);
  if (stamp.len) v->stamp = xmemdup(stamp.data, MIN(stamp.len, sizeof(struct stamp)));
  return OUTCOME_OK;
}

static uint32_t bit_of(struct slice key) {
  return crc32c(0, key.data, key.len) % FILTER_BITS;
}

static struct tombstone name_of(const char *folder, const struct copy_store *s, const char *hash) {
  struct tombstone t;
  snprintf(t.key, sizeof t.key, "%.20s%.*s/%.32s", folder, (int)MIN(s->bucket.len, 255),
           (const char *)s->bucket.data, hash);
  t.bit = bit_of(slice_str(t.key));
  return t;
}

struct tombstone tombstone_in(const char *folder, const struct copy_store *s, struct slice key,
                              struct original o) {
  uint8_t sum[SHA256_LEN];
  char hash[2 * HASH_BYTES + 1];
  hmac_sha256(slice_eq(o.id, SLICE_LIT("null")) ? o.stamp : o.id, key, sum);
  hex_encode(sum, HASH_BYTES, hash);
  return name_of(folder, s, hash);
}

struct tombstone tombstone_of(const struct copy_store *s, struct slice key, struct original o) {
  return tombstone_in(TOMBSTONE_FOLDER, s, key, o);
}

bool tombstones_lack(const struct tombstones *all, const struct tombstone *t) {
  return all->loaded && !(all->filter && all->filter[t->bit / 8] >> t->bit % 8 & 1);
}

static struct copy_store store_of(const struct tombstones *all, const struct copy_store *s) {
  return (struct copy_store){&copy_store_s3, s->arg, .bucket = all->bucket,
                             .is_target = s->is_target, .traits = {LIST_OBJECTS}};
}

_waits_ enum outcome tombstones_load(struct tombstones *all, const struct copy_store *s,
                                     char *why) {
  struct copy_store store = store_of(all, s);
  const struct tombstone folder = name_of(all->folder ? all->folder : TOMBSTONE_FOLDER, s, "");
  _cleanup_(lister_free) struct lister l = {&store, slice_str(folder.key)};
  for (const struct copy_version *v;
       all->bucket.len && (v = lister_next(&l, PAGE_TOMBSTONES, why));) {
    const uint32_t bit = bit_of(v->key);
    if (!all->filter) all->filter = xcalloc(FILTER_BITS / 8, 1);
    all->filter[bit / 8] |= (uint8_t)(1u << bit % 8);
    all->later += v->time_ms > all->cut_ms;
  }
  all->loaded = !l.outcome;
  return l.outcome;
}

void tombstones_unload(struct tombstones *all) {
  free(TAKE(all->filter));
  all->loaded = false;
}

/* Only a list has the time as exactly as the list of the copies. */
static _waits_ enum outcome time_read(const struct tombstones *all, const struct copy_store *s,
                                      const struct tombstone *t, uint64_t *ret_ms, char *why) {
  struct copy_store store = store_of(all, s);
  _cleanup_(lister_free) struct lister l = {&store, slice_str(t->key), .one_key = true};
  const struct copy_version *v = tombstones_lack(all, t) ? nullptr : lister_next(&l, 1, why);
  *ret_ms = v ? v->time_ms : 0;
  return l.outcome;
}

/* A version that was restored with its copy's id is also deleted by that id. */
_waits_ enum outcome tombstones_find(const struct tombstones *all, const struct copy_store *s,
                                     const struct copy_version *copy, struct original o,
                                     struct tombstone *ret, uint64_t *ret_ms, char *why) {
  const struct original names[] = {o, {.id = version_is_null(copy) ? SLICE_LIT("") : copy->id}};
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    if (!names[i].id.len) continue;
    *ret = tombstone_of(s, copy->key, names[i]);
    const enum outcome outcome = time_read(all, s, ret, ret_ms, why);
    if (outcome || *ret_ms >= copy->time_ms) return outcome;
  }
  *ret_ms = 0;
  return OUTCOME_OK;
}
