/* history.c: see history.h. */
#include "server/s3/history/history.h"

#include "storage/protocol/upload_key.h"

bool s3_keeps_history(const struct bucket_info *bucket, const struct s3_settings *settings) {
  return settings->lock.on && s3_is_backup_id(bucket->owner);
}

void s3_history_version_free(struct s3_history_version *v) {
  object_head_free(&v->head);
  doc_copy_free(&v->said);
}

_waits_ int s3_history_read(struct object_layer *o, const struct bucket_info *bucket,
                            struct slice key, const struct object_version *version, uint64_t at_ms,
                            struct s3_history_version *ret) {
  const struct id128 set = version_registers_of(&bucket->uuid);
  const struct row *row = &ret->head.row;
  uint8_t name[KEY_BYTES_MAX];
  int err = await_head(o, bucket, key, version, &ret->head);
  if (!ret->head.found) return err == ERR_NO_SUCH_KEY ? ERR_NO_SUCH_VERSION : err;
  err = await_doc_read(o, &set, slice_of(name, upload_key(key, &row->op_id, name)), &ret->said);
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  ret->entry = s3_history_entry_at(row, ret->said.text, at_ms);
  const struct slice lock = s3_attr_find(ret->said.text, S3_LOCK_ATTR);
  return s3_lock_decode(lock.data ? lock : row_attr_find(row, S3_LOCK_ATTR), &ret->lock);
}

_waits_ int s3_history_write(struct object_layer *o, const struct bucket_info *bucket,
                             struct slice key, const struct s3_history_version *was,
                             const struct byte_writer *attrs) {
  const struct id128 set = version_registers_of(&bucket->uuid);
  uint8_t name[KEY_BYTES_MAX];
  if (attrs->failed) return ERR_SLOW_DOWN;
  return await_doc_write(o, &set, slice_of(name, upload_key(key, &was->head.row.op_id, name)),
                         slice_of(attrs->data, attrs->len), was->said.etag);
}
