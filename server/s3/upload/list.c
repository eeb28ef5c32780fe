/* list.c: ListParts and ListMultipartUploads. Source: Amazon S3 API reference. */
#include "server/s3/request/list.h"

#include <stdlib.h>

#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/import.h"
#include "server/s3/request/answer.h"
#include "server/s3/upload/handlers.h"
#include "server/s3/upload/upload.h"

/* ---- ListParts ---- */

struct parts_op {
  struct s3_upload upload;
  bool url;
  unsigned after, max;
};

static void parts_write(struct byte_writer *w, const struct s3_op *op,
                        const struct upload_part *parts, unsigned count, bool truncated) {
  const struct parts_op *p = op->state;
  const struct s3_upload_sum *sum = &p->upload.sum;
  xml_begin(w, "ListPartsResult");
  xml_text(w, "Bucket", slice_str(op->bucket_name));
  s3_list_text(w, p->url, "Key", op->key);
  xml_text(w, "UploadId", s3_param(op, "uploadId"));
  xml_u64(w, "PartNumberMarker", p->after);
  xml_u64(w, "NextPartNumberMarker", count ? parts[count - 1].number : 0);
  xml_u64(w, "MaxParts", p->max);
  if (p->url) xml_text(w, "EncodingType", s3_param(op, "encoding-type"));
  xml_bool(w, "IsTruncated", truncated);
  s3_upload_sum_xml(w, sum);
  for (unsigned i = 0; i < count; i++) {
    const struct upload_part *part = &parts[i];
    xml_open(w, "Part", nullptr);
    xml_u64(w, "PartNumber", part->number);
    xml_time(w, "LastModified", part->mtime_ms);
    xml_etag(w, "ETag", slice_str(part->md5));
    xml_u64(w, "Size", part->size);
    if (sum->on && s3_part_has_sum(part, sum))
      xml_text(w, checksum_element(sum->kind), slice_str(part->note));
    xml_close(w, "Part");
  }
  s3_upload_people(w, op, &p->upload);
  xml_text(w, "StorageClass", slice_str(p->upload.storage_class));
  xml_close(w, "ListPartsResult");
}

static void parts_listed(void *arg, int err, const struct upload_part *parts, unsigned count,
                         bool truncated) {
  struct s3_op *op = arg;
  if (err < 0) {
    s3_answer_error(op, s3_upload_error(op, err));
    return;
  }
  const struct parts_op *p = op->state;
  _cleanup_free_ struct upload_part *opened = s3_upload_open_parts(op, &p->upload, parts, count);
  if (!opened) {
    s3_answer_refusal(op, S3E_UNAVAILABLE);
    return;
  }
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  parts_write(&w, op, opened, count, truncated);
  s3_answer_xml(op, &w);
}

static void parts_list(struct s3_op *op) {
  const struct parts_op *p = op->state;
  if (p->max == 0 || p->after >= PART_NUMBER_MAX)
    parts_listed(op, 0, nullptr, 0, false);
  else if (upload_parts_start(op->s3->objects, &op->bucket, op->key, &p->upload.id, p->after,
                              p->max, parts_listed, op) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static int parts_max(const struct s3_op *op, unsigned *ret_max) {
  const struct slice text = s3_param(op, "max-parts");
  const int err = s3_list_max_keys(text, ret_max);
  uint64_t asked;
  if (err == 0 && s3_behaviour(op->bucket.dialect)->lists_all_parts)
    *ret_max = xml_number(text, PART_NUMBER_MAX, &asked) == 0 ? (unsigned)asked : PART_NUMBER_MAX;
  return err;
}

void s3_upload_parts(struct s3_op *op) {
  struct parts_op *p = s3_op_state_new(op, sizeof *p);
  struct slice after = s3_param(op, "part-number-marker");
  uint64_t marker = 0;
  if (!p) return;
  if (parts_max(op, &p->max) < 0)
    s3_answer_error_words(op, S3E_INVALID_ARGUMENT, "max-parts is a number from 0 to 2147483647.");
  else if (after.len > 0 && xml_number(after, INT32_MAX, &marker) < 0)
    s3_answer_error_words(op, S3E_INVALID_ARGUMENT,
                          "part-number-marker is a number from 0 to 2147483647.");
  else if (s3_list_encoding(op, &p->url) < 0)
    s3_answer_error_words(op, S3E_INVALID_ARGUMENT, S3_LIST_ENCODINGS);
  else {
    p->after = (unsigned)marker;
    s3_upload_need(op, &p->upload, parts_list);
  }
}

/* ---- ListMultipartUploads: a page, then the registers that it does not describe ---- */

#define UPLOADS_AT_ONCE 16

struct upload_shown {
  struct uploads_op *list;
  struct slice key;
  bool is_prefix, known, over;
  struct s3_upload upload;
  uint64_t begun_ms;
};

struct uploads_op {
  struct s3_op *op;
  struct s3_list_query q;
  struct slice id_marker;
  struct id128 after;
  bool truncated;
  struct upload_shown *items;
  uint8_t *keys; /* what the items' keys point into */
  unsigned count, next, running;
  int err;
};

static void uploads_free(struct uploads_op *l) {
  free(TAKE(l->items));
  free(TAKE(l->keys));
}

static void uploads_markers(struct byte_writer *w, const struct uploads_op *l) {
  const struct upload_shown *last = &l->items[l->count - 1];
  char id[ID128_HEX_LEN + 1];
  id128_hex(&last->upload.id, id);
  s3_list_marker_write(w, l->q.url, "NextKeyMarker", last->key);
  xml_text(w, "NextUploadIdMarker", slice_str(last->is_prefix ? "" : id));
}

/* A client that looks for the uploads of a key compares the answer with its own spelling. */
static struct slice uploads_as_sent(const struct uploads_op *l, struct slice key) {
  return l->op->sent_prefix.data && slice_eq(key, l->q.prefix) ? l->op->sent_prefix : key;
}

static void uploads_item(struct byte_writer *w, const struct uploads_op *l,
                         const struct upload_shown *item) {
  char id[ID128_HEX_LEN + 1];
  id128_hex(&item->upload.id, id);
  xml_open(w, "Upload", nullptr);
  s3_list_text(w, l->q.url, "Key", uploads_as_sent(l, item->key));
  xml_text(w, "UploadId", slice_str(id));
  s3_upload_people(w, l->op, &item->upload);
  xml_text(w, "StorageClass", slice_str(item->upload.storage_class));
  xml_time(w, "Initiated", item->begun_ms);
  s3_upload_sum_xml(w, &item->upload.sum);
  if (item->upload.imported && http_header_find(l->op->req, S3_IMPORT_LIST).data)
    xml_bool(w, "Imported", true);
  xml_close(w, "Upload");
}

static void uploads_write(struct byte_writer *w, const struct uploads_op *l) {
  xml_begin(w, "ListMultipartUploadsResult");
  xml_text(w, "Bucket", slice_str(l->op->bucket_name));
  s3_list_marker_write(w, l->q.url, "KeyMarker", l->q.marker);
  xml_text(w, "UploadIdMarker", l->id_marker);
  if (l->truncated && l->count > 0) uploads_markers(w, l);
  s3_list_text(w, l->q.url, "Prefix", uploads_as_sent(l, l->q.prefix));
  s3_list_query_write(w, l->op, &l->q, l->truncated);
  for (unsigned i = 0; i < l->count; i++)
    if (!l->items[i].is_prefix && !l->items[i].over) uploads_item(w, l, &l->items[i]);
  for (unsigned i = 0; i < l->count; i++)
    if (l->items[i].is_prefix) s3_list_prefix(w, l->q.url, l->items[i].key);
  xml_close(w, "ListMultipartUploadsResult");
}

static void uploads_end(struct uploads_op *l) {
  struct s3_op *op = l->op;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  int err = op->gone ? ERR_CLIENT_GONE : l->err;
  if (err == 0) uploads_write(&w, l);
  uploads_free(l);
  if (!s3_answer_failed(op, err, true)) s3_answer_xml(op, &w);
}

static void uploads_advance(struct uploads_op *l);

static void uploads_found(void *arg, int err, const struct row *row) {
  struct upload_shown *item = arg;
  struct uploads_op *l = item->list;
  l->running--;
  item->over = err == ERR_NO_SUCH_KEY;
  if (err == 0)
    s3_upload_of_row(row, &item->upload);
  else if (!item->over)
    l->err = err;
  uploads_advance(l);
}

static void uploads_advance(struct uploads_op *l) {
  while (l->err == 0 && l->next < l->count && l->running < UPLOADS_AT_ONCE) {
    struct upload_shown *item = &l->items[l->next++];
    if (item->is_prefix || item->known) continue;
    l->err = upload_find_start(l->op->s3->objects, &l->op->bucket, item->key, &item->upload.id,
                               uploads_found, item);
    if (l->err == 0) l->running++;
  }
  if (l->running == 0) uploads_end(l);
}

/* Copies the keys, because the list is freed after its callback. */
static int uploads_keep(struct uploads_op *l, const struct upload_item *items, unsigned count) {
  size_t room = 1, used = 0;
  for (unsigned i = 0; i < count; i++) room += items[i].key.len;
  l->items = calloc(count + 1, sizeof *l->items);
  l->keys = malloc(room);
  if (!l->items || !l->keys) return ERR_SLOW_DOWN;
  for (unsigned i = 0; i < count; i++) {
    struct slice key = items[i].key;
    memcpy(l->keys + used, key.data, key.len);
    l->items[i] = (struct upload_shown){.list = l,
                                        .key = slice_of(l->keys + used, key.len),
                                        .is_prefix = items[i].is_prefix,
                                        .upload.id = items[i].upload,
                                        .begun_ms = items[i].begun_ms};
    used += key.len;
    const struct row row = {.attrs_raw = items[i].attrs};
    s3_upload_of_row(&row, &l->items[i].upload);
    l->items[i].known = l->items[i].upload.initiator[0];
  }
  l->count = count;
  return 0;
}

static void uploads_listed(void *arg, int err, const struct upload_item *items, unsigned count,
                           bool truncated) {
  struct uploads_op *l = arg;
  l->truncated = truncated;
  l->err = err < 0 ? err : uploads_keep(l, items, count);
  uploads_advance(l);
}

/* Parses the query. An error has its message in op->refusal. */
static enum s3_error uploads_query(struct uploads_op *l) {
  const enum s3_error refused = s3_list_query_read(l->op, S3_LIST_UPLOADS, &l->q);
  l->id_marker = s3_param(l->op, "upload-id-marker");
  /* An upload-id-marker without a key-marker is ignored. */
  if (refused || l->q.marker.len == 0 || l->id_marker.len == 0) return refused;
  if (s3_upload_id_parse(l->id_marker, &l->after) == 0) return S3E_NONE;
  return s3_refuse(l->op, S3E_INVALID_ARGUMENT, "Invalid uploadId marker");
}

void s3_bucket_uploads(struct s3_op *op) {
  struct uploads_op *l = s3_op_state_new(op, sizeof *l);
  if (!l) return;
  l->op = op;
  if (s3_answer_if_refused(op, uploads_query(l))) return;
  if (l->q.max == 0) {
    uploads_end(l);
    return;
  }
  struct slice marker = s3_list_marker(l->q.marker, l->q.prefix, l->q.delimiter);
  bool inside = marker.len > 0 && marker.len == l->q.marker.len && l->id_marker.len > 0;
  struct upload_list_args args = {.bucket = &op->bucket,
                                  .prefix = l->q.prefix,
                                  .delimiter = l->q.delimiter,
                                  .key_marker = marker,
                                  .upload_marker = inside ? &l->after : nullptr,
                                  .limit = l->q.max};
  if (upload_list_start(op->s3->objects, &args, uploads_listed, l) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
