/* restore_record.c: see restore_record.h. */
#include "server/replicate/state/restore_record.h"

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/s3/replication/board.h"

#define KEY SLICE_LIT("restore")
#define RESTORED_BYTES 16 /* the hash of the url, and the time */

static const struct id128 site_docs = {
    {'k', 'o', 'f', 'n', ' ', 's', 'i', 't', 'e', ' ', 'o', 'r', 'i', 'g', 'i', 'n'}};

static const struct id128 hand_back_docs = {
    {'k', 'o', 'f', 'n', ' ', 'h', 'a', 'n', 'd', 'e', 'd', ' ', 'b', 'a', 'c', 'k'}};

static const struct id128 successor_docs = {
    {'k', 'o', 'f', 'n', ' ', 'r', 'e', 'p', 'l', 'a', 'c', 'e', 'd', ' ', 'b', 'y'}};

static json_t *record_parse(struct slice text) {
  json_t *record = json_loadb((const char *)text.data, text.len, 0, nullptr);
  if (!json_is_object(record)) json_decref(TAKE(record));
  return record;
}

_waits_ int restore_record_read(struct object_layer *o, json_t **ret_record) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(o, &site_docs, KEY, &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  json_t *record = err == 0 ? record_parse(doc.text) : nullptr;
  *ret_record = record ? record : alloc_checked(json_object());
  return 0;
}

_waits_ int restore_record_write(struct object_layer *o, struct slice text) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  json_auto_t *record = record_parse(text);
  if (!record) return ERR_INVALID;
  const int err = await_doc_read(o, &site_docs, KEY, &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  return await_doc_write(o, &site_docs, KEY, text, doc.etag);
}

_waits_ int restore_is_filling(struct object_layer *o, const char *bucket) {
  json_auto_t *record = nullptr;
  const int err = restore_record_read(o, &record);
  if (err < 0) return err;
  const json_t *recreated = json_object_get(json_object_get(record, "deleted"), "buckets");
  return json_object_get(recreated, bucket) ||
         (json_is_true(json_object_get(record, "unfinished")) &&
          !json_object_get(json_object_get(record, "done"), bucket));
}

_waits_ int restored_copy_find(struct object_layer *o, const struct bucket_info *bucket,
                               const char *target, const char *url, uint64_t *ret_ms) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const struct s3_target_key key = s3_target_key_of(bucket, target);
  const int err = await_doc_read(o, &site_docs, slice_str(key.text), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  const bool fits = err == 0 && doc.text.len == RESTORED_BYTES &&
                    load_be64(doc.text.data) == s3_key_hash(slice_str(url));
  *ret_ms = fits ? load_be64(doc.text.data + sizeof(uint64_t)) : 0;
  return 0;
}

_waits_ int restored_copy_add(struct object_layer *o, const struct bucket_info *bucket,
                              const char *target, const char *url, uint64_t ms) {
  const struct s3_target_key key = s3_target_key_of(bucket, target);
  uint8_t text[RESTORED_BYTES];
  store_be64(text, s3_key_hash(slice_str(url)));
  store_be64(text + sizeof(uint64_t), ms);
  const int err =
      await_doc_write(o, &site_docs, slice_str(key.text), slice_of(text, sizeof text), nullptr);
  return err == ERR_PRECONDITION ? 0 : err;
}

_waits_ int hand_back_read(struct object_layer *o, const char *remote, struct hand_back *ret) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(o, &hand_back_docs, slice_str(remote), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  *ret = (struct hand_back){0};
  if (err < 0 || doc.text.len < sizeof ret->point_ms) return 0;
  *ret = (struct hand_back){doc.written_ms, load_be64(doc.text.data)};
  return 0;
}

_waits_ int hand_back_write(struct object_layer *o, const char *remote, uint64_t point_ms) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  uint8_t text[sizeof point_ms];
  store_be64(text, point_ms);
  const int err = await_doc_read(o, &hand_back_docs, slice_str(remote), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  return await_doc_write(o, &hand_back_docs, slice_str(remote), slice_of(text, sizeof text),
                         doc.etag);
}

_waits_ int successor_record_read(struct object_layer *o, const char *remote,
                                  char ret_id[ID128_HEX_LEN + 1]) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(o, &successor_docs, slice_str(remote), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  memset(ret_id, 0, ID128_HEX_LEN + 1);
  if (err == 0 && doc.text.len == ID128_HEX_LEN) memcpy(ret_id, doc.text.data, ID128_HEX_LEN);
  return err == 0;
}

_waits_ int successor_record_write(struct object_layer *o, const char *remote, const char *id) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(o, &successor_docs, slice_str(remote), &doc);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_CORRUPT) return err;
  const struct slice text = slice_str(id[0] ? id : "none");
  if (slice_eq(doc.text, text)) return 0;
  return await_doc_write(o, &successor_docs, slice_str(remote), text, doc.etag);
}
