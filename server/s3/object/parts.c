/* parts.c: see parts.h. */
#include "server/s3/object/parts.h"

#include <errno.h>
#include <stdlib.h>

#include "storage/object/upload/upload.h"

struct parts_read {
  struct s3_op *op;
  struct object_get *get;
  struct id128 upload;
  bool lists;                /* The manifest lacks the checksums. */
  struct upload_part *parts; /* a copy of the manifest's */
  unsigned count, from;
  unsigned at, end; /* the indexes of the parts that still need their checksums */
  object_parts_cb cb;
  void *arg;
};

static void parts_end(struct parts_read *r, int err) {
  for (unsigned i = r->from; err == 0 && i < r->end; i++)
    object_get_open_part(r->get, &r->parts[i]);
  r->cb(r->arg, err, r->parts, r->count);
  free(r->parts);
  free(r);
}

static void parts_listed(void *arg, int err, const struct upload_part *rows, unsigned count,
                         bool truncated);

/* Lists the rows of all numbers that the wanted parts span, because the numbers may have gaps. */
static int parts_list(struct parts_read *r) {
  unsigned after = r->parts[r->at].number - 1;
  return upload_parts_start(r->op->s3->objects, &r->op->bucket, r->op->key, &r->upload, after,
                            r->parts[r->end - 1].number - after, parts_listed, r);
}

/* A part that was sent again during the complete may hide the row that the object names. A list
 * needs more drives than a read, so without one the parts go on without their checksums. */
static void parts_listed(void *arg, int err, const struct upload_part *rows, unsigned count,
                         bool truncated) {
  struct parts_read *r = arg;
  for (unsigned i = 0; err == 0 && i < count; i++) {
    while (r->at < r->end && r->parts[r->at].number < rows[i].number) r->at++;
    if (r->at < r->end && id128_eq(&r->parts[r->at].op_id, &rows[i].op_id))
      memcpy(r->parts[r->at].note, rows[i].note, sizeof rows[i].note);
  }
  parts_end(r, err == ERR_UNAVAILABLE ? 0 : err);
}

static void parts_found(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct parts_read *r = arg;
  if (err == 0 && !(r->parts = calloc(count, sizeof *parts))) err = -ENOMEM;
  if (err < 0) {
    parts_end(r, err);
    return;
  }
  memcpy(r->parts, parts, count * sizeof *parts);
  r->count = count;
  r->end = MIN(r->end, count);
  if (!r->lists || r->at >= r->end || (err = parts_list(r)) < 0) parts_end(r, err);
}

static bool sums_are_left_out(const struct row *row) {
  for (enum checksum_kind kind = 0; kind < CHECKSUM_KINDS; kind++)
    if (checksum_text_len(kind) > PART_NOTE_HEAD_BYTES_MAX &&
        row_attr_find(row, checksum_header(kind)).data)
      return true;
  return false;
}

void s3_object_parts(struct s3_op *op, struct object_get *get, const struct row *row, unsigned from,
                     unsigned count, object_parts_cb cb, void *arg) {
  if (count == 0) {
    object_get_parts(get, cb, arg);
    return;
  }
  struct parts_read *r = malloc(sizeof *r);
  if (!r) {
    cb(arg, -ENOMEM, nullptr, 0);
    return;
  }
  *r = (struct parts_read){.op = op,
                           .upload = upload_of_data(&row->data_id),
                           .get = get,
                           .lists = sums_are_left_out(row),
                           .from = from,
                           .at = from,
                           .end = from + count,
                           .cb = cb,
                           .arg = arg};
  object_get_parts(get, parts_found, r);
}
