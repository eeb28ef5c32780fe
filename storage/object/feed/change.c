/* change.c: what a consumer learns from a row with a note (feed.h). */
#include "config/base/err.h"
#include "storage/object/feed/feed.h"
#include "storage/protocol/upload_key.h"

int feed_change_of(struct slice key, const struct row *row, struct feed_change *ret_change,
                   struct slice *ret_wants) {
  struct feed_note note;
  int err = feed_note_get(row->note, &note);
  if (err < 0) return err;
  struct feed_change c = {.kind = note.kind,
                          .bucket = note.bucket,
                          .bucket_name = note.bucket_name,
                          .key = key,
                          .version = {.is_null = !row->keep, .op_id = row->op_id},
                          .sequencer = feed_note_id(&note, row),
                          .time_ms = note.time_ms,
                          .detail = note.detail,
                          .row = note.in_register ? nullptr : row};
  if (note.in_register) {
    c.version.is_null = note.of_null;
    if (upload_key_parse(key, &c.key, &c.version.op_id) < 0) return ERR_CORRUPT;
  }
  if (note.version_id.len)
    memcpy(c.version.id, note.version_id.data, note.version_id.len);
  else if (!note.in_register)
    row_version_id(row, c.version.id);
  *ret_change = c;
  *ret_wants = note.wants;
  return 0;
}
