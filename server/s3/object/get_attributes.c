/* get_attributes.c: GetObjectAttributes: what is known of an object, as asked for in a header.
 * Source: Amazon S3 API reference, GetObjectAttributes. */
#include "server/http/token.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/object/parts.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/list.h"
#include "server/xml/read.h"
#include "storage/protocol/upload_key.h"

enum { ASK_ETAG = 1, ASK_CHECKSUM = 2, ASK_PARTS = 4, ASK_CLASS = 8, ASK_SIZE = 16 };

static const struct {
  const char *name;
  unsigned bit;
} known[] = {{"ETag", ASK_ETAG},
             {"Checksum", ASK_CHECKSUM},
             {"ObjectParts", ASK_PARTS},
             {"StorageClass", ASK_CLASS},
             {"ObjectSize", ASK_SIZE}};

static unsigned ask_of(struct slice one) {
  for (size_t i = 0; i < ARRAY_LEN(known); i++)
    if (slice_eq(one, slice_str(known[i].name))) return known[i].bit;
  return 0;
}

/* Returns the attributes that the request asks for, or 0 if it names an unknown one. */
static unsigned attributes_asked(const struct http_request *req) {
  unsigned asked = 0;
  for (unsigned i = 0; i < req->header_count; i++) {
    if (!slice_eq(req->headers[i].name, SLICE_LIT("x-amz-object-attributes"))) continue;
    for (struct slice list = req->headers[i].value; list.len > 0;) {
      const unsigned bit = ask_of(http_trim(http_cut(&list, ',')));
      if (!bit) return 0;
      asked |= bit;
    }
  }
  return asked;
}

/* A request, from the object that was found to the answer. */
struct attributes_op {
  unsigned asked;
  unsigned max_parts, after; /* of ObjectParts */
  struct object_get *get;
  const struct row *row; /* until `get` is closed */
};

/* Parts count from 1, as for GetObject?partNumber, but a foreign version keeps its numbers. */
static bool keeps_numbers(const struct attributes_op *a) {
  return row_attr_find(a->row, ATTR_FOREIGN).data;
}

static void parts_xml(struct byte_writer *w, const struct attributes_op *a,
                      const struct upload_part *parts, unsigned count) {
  const bool kept = keeps_numbers(a);
  unsigned from = 0;
  while (from < count && (kept ? parts[from].number : from + 1) <= a->after) from++;
  const unsigned shown = MIN(count - from, a->max_parts), end = from + shown;
  const char *element = nullptr;
  for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++)
    if (row_attr_find(a->row, checksum_header((enum checksum_kind)kind)).data)
      element = checksum_element((enum checksum_kind)kind);
  xml_open(w, "ObjectParts", nullptr);
  xml_bool(w, "IsTruncated", from + shown < count);
  xml_u64(w, "MaxParts", a->max_parts);
  xml_u64(w, "NextPartNumberMarker", kept && end ? parts[end - 1].number : end);
  xml_u64(w, "PartNumberMarker", a->after);
  for (unsigned i = from; i < from + shown; i++) {
    xml_open(w, "Part", nullptr);
    xml_u64(w, "PartNumber", kept ? parts[i].number : i + 1);
    xml_u64(w, "Size", parts[i].size);
    if (element && parts[i].note[0]) xml_text(w, element, slice_str(parts[i].note));
    xml_close(w, "Part");
  }
  xml_u64(w, "PartsCount", count);
  xml_close(w, "ObjectParts");
}

/* `parts` NULL: not asked for, or the object came in one piece. */
static void attributes_xml(struct byte_writer *w, const struct attributes_op *a,
                           const struct upload_part *parts, unsigned count) {
  const struct row *row = a->row;
  struct slice class = row_attr_find(row, "x-amz-storage-class");
  xml_begin(w, "GetObjectAttributesResponse");
  if (a->asked & ASK_ETAG) xml_text(w, "ETag", row->etag); /* without quotes, here alone */
  if (a->asked & ASK_CHECKSUM && s3_attrs_have_checksum(row)) {
    xml_open(w, "Checksum", nullptr);
    s3_attrs_checksums_xml(row, w);
    xml_close(w, "Checksum");
  }
  if (parts) parts_xml(w, a, parts, count);
  if (a->asked & ASK_CLASS) xml_text(w, "StorageClass", class.data ? class : SLICE_LIT("STANDARD"));
  if (a->asked & ASK_SIZE) xml_u64(w, "ObjectSize", row->size);
  xml_close(w, "GetObjectAttributesResponse");
}

static void attributes_answer(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct s3_op *op = arg;
  const struct attributes_op *a = op->state;
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  if (err == 0) {
    attributes_xml(&w, a, parts, count);
    s3_version_show(op, a->row);
    s3_date_header(op, "Last-Modified", a->row->mtime_ms);
  }
  object_get_close(a->get);
  if (!s3_answer_failed(op, err, false)) s3_answer_xml(op, &w);
}

static void attributes_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  struct attributes_op *a = op->state;
  op->running.get = nullptr;
  if (s3_answer_failed(op, err, false)) return;
  enum s3_error refused = s3_sse_object(op, get, row);
  if (refused) {
    object_get_close(get);
    s3_answer_refusal(op, refused);
    return;
  }
  a->get = get;
  a->row = row;
  if (a->asked & ASK_PARTS && row->manifest_len)
    s3_object_parts(op, get, row, keeps_numbers(a) ? 0 : a->after,
                    keeps_numbers(a) ? PART_NUMBER_MAX : a->max_parts, attributes_answer, op);
  else
    attributes_answer(op, 0, nullptr, 0);
}

static enum s3_error attributes_read(struct s3_op *op, struct attributes_op *a) {
  struct slice after = http_header_find(op->req, "x-amz-part-number-marker");
  uint64_t marker = 0;
  a->asked = attributes_asked(op->req);
  if (!a->asked)
    return s3_refuse(op, S3E_INVALID_ARGUMENT,
                     "x-amz-object-attributes lists ETag, Checksum, ObjectParts, StorageClass "
                     "and ObjectSize.");
  if (s3_list_max_keys(http_header_find(op->req, "x-amz-max-parts"), &a->max_parts) < 0 ||
      (after.len > 0 && xml_number(after, INT32_MAX, &marker) < 0))
    return s3_refuse(
        op, S3E_INVALID_ARGUMENT,
        "x-amz-max-parts and x-amz-part-number-marker are numbers from 0 to 2147483647.");
  a->after = (unsigned)marker;
  return S3E_NONE;
}

void s3_object_attributes(struct s3_op *op) {
  static const struct object_get_ops ops = {attributes_found, s3_version_unread};
  struct object_version version;
  bool named;
  struct attributes_op *a = s3_op_state_new(op, sizeof *a);
  if (!a) return;
  enum s3_error refused = attributes_read(op, a);
  if (!refused) refused = s3_version_asked(op, &version, &named);
  if (s3_answer_if_refused(op, refused)) return;
  /* Listing the parts needs the manifest, which is data. */
  if (object_get_version_start(op->s3->objects, &op->bucket, op->key, named ? &version : nullptr,
                               a->asked & ASK_PARTS, &ops, op, &op->running.get) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
