/* read.c: see read.h. Each page of a list becomes a batch of reads. */
#include "server/catalog/cluster/read.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/catalog/cluster/batch.h"
#include "server/identity/users_record.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/doc/doc.h"
#include "storage/object/quota/limits.h"

#define PAGE 1000
#define READS_MAX 32
#define SETTINGS_TRIES 4

static const struct {
  const struct id128 *set;
  const char *prefix;
} kinds[] = {{&quota_set, LIMITS_KEY_PREFIX},
             {&users_set, ACCESS_KEY_PREFIX},
             {&users_set, USER_KEY_PREFIX},
             {&users_set, GROUP_KEY_PREFIX},
             {&users_set, POLICY_KEY_PREFIX}};

struct item {
  struct reader *reader;
  char key[USERS_KEY_BYTES_MAX]; /* or the bucket's name */
  struct bucket_info bucket;
  unsigned tries;
};

struct reader {
  struct catalog_reading is;
  unsigned stage; /* 0 for the buckets, and then 1 + the row of `kinds` */
  char after[USERS_KEY_BYTES_MAX];
  bool truncated;
  struct batch batch;
  struct item page[PAGE];
};

static void page_list(struct reader *r);

static void reader_end(struct reader *r, int err) {
  r->is.cb(r->is.arg, err);
  free(r);
}

static void page_done(struct batch *b, int err) {
  struct reader *r = container_of(b, struct reader, batch);
  const bool more = r->truncated && b->count > 0;
  snprintf(r->after, sizeof r->after, "%s", more ? r->page[b->count - 1].key : "");
  r->stage += !more;
  if (err < 0 || r->stage > ARRAY_LEN(kinds))
    reader_end(r, err);
  else
    page_list(r);
}

static void page_run(struct reader *r, size_t count, bool truncated,
                     void (*step)(struct batch *b, size_t index)) {
  r->truncated = truncated;
  r->batch = (struct batch){count, 0, READS_MAX, r->is.stop, step, page_done};
  batch_run(&r->batch);
}

/* ---- buckets ---- */

static int name_note(json_t *names, const char *name, json_t *value) {
  return json_object_set_new(names, name, value) < 0 ? -ENOMEM : 0;
}

static void bucket_tried(void *arg, const struct object_versions_result *result) {
  struct item *it = arg;
  int err = result->err;
  if (err == 0 && result->count > 0)
    err = name_note(it->reader->is.into->filled, it->key, json_true());
  batch_step_ended(&it->reader->batch, err);
}

static void bucket_has_settings(void *arg, int err, struct slice document);

static void bucket_found(void *arg, int err, const struct bucket_info *info) {
  struct item *it = arg;
  if (err < 0) {
    const bool gone = err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING;
    batch_step_ended(&it->reader->batch, gone ? 0 : err);
    return;
  }
  const bool lost = it->tries > 0 && id128_eq(&info->settings, &it->bucket.settings);
  it->bucket = *info;
  if (lost || id128_is_zero(&info->settings))
    bucket_has_settings(it, 0, (struct slice){NULL, 0});
  else
    bucket_settings_read(it->reader->is.o, &info->settings, bucket_has_settings, it);
}

static void bucket_has_settings(void *arg, int err, struct slice document) {
  struct item *it = arg;
  const struct catalog_reading *is = &it->reader->is;
  const struct map_pool *pools = is->o->map->pools;
  const struct bucket_info *b = &it->bucket;
  if (err == ERR_NO_SUCH_KEY && ++it->tries < SETTINGS_TRIES) { /* It has been replaced. */
    bucket_lookup_anew(is->o, slice_str(it->key), bucket_found, it);
    return;
  }
  if (err == 0 || err == ERR_CORRUPT)
    err = catalog_stored_add_bucket(is->into, b, pools[b->pool].name, document);
  if (err == 0 && b->move.phase != MOVE_NONE)
    err = name_note(is->into->moving, b->name, json_string(pools[b->move.pool].name));
  if (err == 0 && is->spared && !catalog_entry(is->spared, CATALOG_BUCKETS, b->name)) {
    const struct object_versions_args args = {.bucket = b, .limit = 1, .shows_undecided = true};
    struct object_versions *list;
    err = object_versions_start(is->o, &args, bucket_tried, it, &list);
    if (err == 0) return;
  }
  batch_step_ended(&it->reader->batch, err == ERR_NO_SUCH_KEY ? ERR_CONFLICT : err);
}

static void bucket_step(struct batch *b, size_t index) {
  struct item *it = &container_of(b, struct reader, batch)->page[index];
  const struct bucket_info listed = it->bucket;
  bucket_found(it, 0, &listed);
}

static void buckets_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                           bool truncated) {
  struct reader *r = arg;
  for (unsigned i = 0; i < count; i++) {
    r->page[i] = (struct item){.reader = r, .bucket = buckets[i]};
    memcpy(r->page[i].key, buckets[i].name, sizeof buckets[i].name);
  }
  if (err < 0)
    reader_end(r, err);
  else
    page_run(r, count, truncated, bucket_step);
}

/* ---- documents ---- */

static void document_read(void *arg, int err, struct slice text, const char *etag) {
  struct item *it = arg;
  if (err == 0) err = catalog_stored_add_document(it->reader->is.into, slice_str(it->key), text);
  batch_step_ended(&it->reader->batch, err == ERR_NO_SUCH_KEY ? 0 : err);
}

static void document_step(struct batch *b, size_t index) {
  struct reader *r = container_of(b, struct reader, batch);
  struct item *it = &r->page[index];
  int err = doc_read_start(r->is.o, kinds[r->stage - 1].set, slice_str(it->key), document_read, it);
  if (err < 0) batch_step_ended(b, err);
}

static void documents_listed(void *arg, const struct object_list_result *result) {
  struct reader *r = arg;
  int err = result->err;
  for (unsigned i = 0; err == 0 && i < result->count; i++) {
    const struct slice key = result->items[i].key;
    r->page[i] = (struct item){.reader = r};
    if (key.len < sizeof r->page[i].key)
      memcpy(r->page[i].key, key.data, key.len);
    else
      err = ERR_CORRUPT;
  }
  if (err < 0)
    reader_end(r, err);
  else
    page_run(r, result->count, result->truncated, document_step);
}

static void page_list(struct reader *r) {
  struct object_list *list;
  if (r->stage == 0) {
    bucket_list(r->is.o, slice_str(r->after), (struct slice){0}, PAGE, buckets_listed, r);
    return;
  }
  int err = doc_list_start(r->is.o, kinds[r->stage - 1].set, slice_str(kinds[r->stage - 1].prefix),
                           slice_str(r->after), PAGE, documents_listed, r, &list);
  if (err < 0) reader_end(r, err);
}

void catalog_read_start(const struct catalog_reading *reading) {
  struct reader *r = calloc(1, sizeof *r);
  if (!r) {
    reading->cb(reading->arg, -ENOMEM);
    return;
  }
  r->is = *reading;
  page_list(r);
}
