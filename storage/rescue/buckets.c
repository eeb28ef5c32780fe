/* buckets.c: see buckets.h. */
#include "storage/rescue/buckets.h"

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "storage/object/bucket/row.h"
#include "storage/protocol/upload_key.h"
#include "storage/rescue/versions.h"

/* Without its register, nothing says which instance of a bucket counts, so each stands alone. */
static bool bucket_stands_for(const struct rescue_bucket *bucket, const struct id128 *uuid) {
  return bucket->name[0] == '_' ? id128_eq(&bucket->uuid, uuid)
                                : bucket_is_same(&bucket->uuid, uuid);
}

/* Returns whether the uuid is listed. *at is its place, or the place that it would get. */
static bool buckets_find(const struct rescue_buckets *b, const struct id128 *uuid, size_t *at) {
  *at = 0;
  for (size_t end = b->count; *at < end;) {
    size_t middle = *at + (end - *at) / 2;
    if (!bucket_stands_for(&b->all[middle], uuid) &&
        memcmp(b->all[middle].uuid.bytes, uuid->bytes, sizeof uuid->bytes) < 0)
      *at = middle + 1;
    else
      end = middle;
  }
  return *at < b->count && bucket_stands_for(&b->all[*at], uuid);
}

struct rescue_bucket rescue_bucket_of(const struct rescue_buckets *buckets,
                                      const struct id128 *uuid) {
  struct rescue_bucket nameless = {*uuid, "_"};
  size_t at;
  id128_hex(uuid, nameless.name + 1);
  return buckets_find(buckets, uuid, &at) ? buckets->all[at] : nameless;
}

static int buckets_add(struct rescue_buckets *b, struct rescue_bucket bucket) {
  size_t at;
  if (buckets_find(b, &bucket.uuid, &at)) return 0;
  if (b->count == RESCUE_BUCKETS_MAX) return ERR_TOO_LARGE;
  if (b->count == b->cap) {
    b->cap = 2 * b->cap + 1;
    b->all = alloc_checked(realloc(b->all, b->cap * sizeof *b->all));
  }
  memmove(b->all + at + 1, b->all + at, (b->count++ - at) * sizeof *b->all);
  b->all[at] = bucket;
  return 0;
}

/* The newest row of a register comes first, and names the instance. */
static int register_found(void *arg, const struct rescue_version *v) {
  struct rescue_bucket bucket;
  if (v->row.kind != ROW_PUT || !bucket_name_fits(v->key) ||
      hex_decode(row_attr_find(&v->row, "uuid"), bucket.uuid.bytes, sizeof bucket.uuid) < 0)
    return 0;
  bucket_name_copy(bucket.name, v->key);
  return buckets_add(arg, bucket);
}

static int buckets_add_indexed(struct rescue_buckets *buckets, struct index_file *index) {
  _cleanup_(index_cursor_close) struct index_cursor c = {0};
  struct index_entry e;
  struct id128 uuid;
  int err = 0;
  index_seek(&c, index, STORE_CTX, SLICE_LIT(""));
  while (err == 0 && index_next(&c, &e)) {
    if (e.key.len != sizeof uuid) continue;
    memcpy(uuid.bytes, e.key.data, sizeof uuid);
    if (!space_is_of_bucket(&uuid) || space_of(&uuid) != SPACE_OBJECTS) continue;
    err = buckets_add(buckets, rescue_bucket_of(buckets, &uuid));
  }
  return err;
}

int rescue_buckets_read(struct rescue_buckets *buckets, struct rescue_drives *drives) {
  *buckets = (struct rescue_buckets){0};
  int err =
      rescue_versions_walk(drives, &bucket_system_uuid, SLICE_LIT(""), register_found, buckets);
  for (unsigned i = 0; err == 0 && i < drives->count; i++)
    err = buckets_add_indexed(buckets, &drives->all[i].index);
  return err;
}

int rescue_buckets_read_former(struct rescue_buckets *buckets, struct rescue_drives *drives) {
  *buckets = (struct rescue_buckets){0};
  if (!drives->has_former) return 0;
  int err = rescue_versions_walk_former(drives, &bucket_system_uuid, SLICE_LIT(""), register_found,
                                        buckets);
  for (unsigned i = 0; err == 0 && i < drives->count; i++)
    if (drives->all[i].former.fd >= 0) err = buckets_add_indexed(buckets, &drives->all[i].former);
  return err;
}
