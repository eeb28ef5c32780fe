/* restore_record.c: see restore_record.h. */
#include "server/replicate/state/restore_record.h"

#include "config/base/alloc.h"
#include "config/base/err.h"

#define KEY SLICE_LIT("restore")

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
