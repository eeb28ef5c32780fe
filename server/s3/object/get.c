/* get.c: GetObject and HeadObject: conditions and ranges on the version that was found, then the
 * stream. */
#include <stdlib.h>

#include "server/http/token.h"
#include "server/s3/authorize/authorize.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/dialect/media_type.h"
#include "server/s3/format/long_name.h"
#include "server/s3/format/tags.h"
#include "server/s3/history/history.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/lifecycle_header.h"
#include "server/s3/meta/lock_state.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/stored_headers.h"
#include "server/s3/meta/versions.h"
#include "server/s3/object/handlers.h"
#include "server/s3/object/parts.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/conditions.h"
#include "server/s3/request/error_details.h"
#include "server/xml/read.h"
#include "storage/object/digests.h"

/* Query parameters that replace what is stored, for this answer. */
static const struct {
  const char *param, *header;
} overrides[] = {{"response-content-type", "Content-Type"},
                 {"response-content-encoding", "Content-Encoding"},
                 {"response-content-disposition", "Content-Disposition"},
                 {"response-content-language", "Content-Language"},
                 {"response-cache-control", "Cache-Control"},
                 {"response-expires", "Expires"}};

/* Attributes are stored in lower case; some scripts match the usual spelling. x-amz-* stay lower,
 * as S3 sends them. */
static void get_stored_header(struct s3_op *op, struct slice name, struct slice value) {
  for (size_t i = 0; i < ARRAY_LEN(overrides); i++) {
    if (!http_slice_is(name, overrides[i].param + strlen("response-"))) continue;
    if (s3_param(op, overrides[i].param).data) return;
    name = slice_str(overrides[i].header);
    break;
  }
  http_header_add_slice(op->req, name, value);
}

/* Only signed requests may override headers. Otherwise any link could show a public object as an
 * HTML page. */
static bool get_overrides_refused(const struct s3_op *op) {
  if (s3_behaviour(op->bucket.dialect)->anonymous_overrides) return false;
  for (size_t i = 0; i < ARRAY_LEN(overrides) && !op->identity; i++)
    if (s3_param(op, overrides[i].param).data) return true;
  return false;
}

/* Where anonymous requests may override headers, they must not make a browser run the object. */
static bool get_overrides_are_safe(const struct s3_op *op, const struct row *row) {
  if (op->identity) return true;
  struct slice shown = s3_param(op, "response-content-disposition");
  const struct slice type = s3_param(op, "response-content-type");
  const uint8_t *end = shown.len ? memchr(shown.data, ';', shown.len) : nullptr;
  if (end) shown.len = (size_t)(end - shown.data);
  if (s3_param(op, "response-content-encoding").data) return false;
  /* With nosniff, an empty type is passive. A script runs even if it is an attachment. */
  if (type.data) return type.len == 0 || s3_media_type_is_passive(type);
  return !shown.data || http_slice_is(shown, "attachment") ||
         !row_attr_find(row, "content-disposition").data ||
         s3_media_type_is_passive(row_attr_find(row, "content-type"));
}

static void get_overrides(struct s3_op *op) {
  for (size_t i = 0; i < ARRAY_LEN(overrides); i++) {
    struct slice value = s3_param(op, overrides[i].param);
    if (value.data) http_header_add_slice(op->req, slice_str(overrides[i].header), value);
  }
}

static void get_attr_header(struct s3_op *op, const struct row *row, const struct attr *attr) {
  if (slice_eq(attr->name, SLICE_LIT(S3_TAGS_ATTR)) && s3_may_see(op, row, "s3:GetObjectTagging"))
    http_header_addf(op->req, "x-amz-tagging-count", "%u", s3_tags_stored_count(attr->value));
  struct foreign foreign;
  if (slice_eq(attr->name, SLICE_LIT(ATTR_FOREIGN)) && foreign_decode(attr->value, &foreign) &&
      foreign.replica)
    http_header_add(op->req, "x-amz-replication-status", "REPLICA");
  if (!s3_attr_is_header(attr->name)) return;
  /* S3 sends no header for STANDARD. */
  if (slice_eq(attr->name, SLICE_LIT("x-amz-storage-class")) &&
      slice_eq(attr->value, SLICE_LIT("STANDARD")))
    return;
  get_stored_header(op, attr->name, attr->value);
}

static bool get_wants_sums(const struct s3_op *op) {
  return http_slice_is(http_header_find(op->req, "x-amz-checksum-mode"), "enabled");
}

/* The stored headers, and those that every answer about an object carries. */
static void get_headers(struct s3_op *op, const struct row *row, bool whole) {
  struct attr attr;
  size_t at = 0;
  bool sums = whole && get_wants_sums(op);
  bool has_sum = false, has_type = false;
  while (row_attr(row, &at, &attr)) {
    bool sum = slice_starts_with(attr.name, SLICE_LIT(CHECKSUM_PREFIX));
    if (sum && !sums) continue;
    has_sum |= sum;
    has_type |= slice_eq(attr.name, SLICE_LIT(S3_CHECKSUM_TYPE));
    attr = s3_long_name_unfold(attr);
    get_attr_header(op, row, &attr);
  }
  if (has_sum && !has_type) http_header_add(op->req, S3_CHECKSUM_TYPE, "FULL_OBJECT");
  get_overrides(op);
  s3_date_header(op, "Last-Modified", row->mtime_ms);
  http_header_addf(op->req, "ETag", "\"%.*s\"", (int)row->etag.len, (const char *)row->etag.data);
  http_header_add(op->req, "Accept-Ranges", "bytes");
  http_header_add(op->req, "X-Content-Type-Options", "nosniff");
  s3_lifecycle_header(op, row->size, row->mtime_ms, row_attr_find(row, S3_TAGS_ATTR));
  s3_lock_headers(op, row);
  s3_replication_header(op, row);
  if (http_header_find(op->req, S3_IMPORT_LIST).data && s3_may_see(op, row, "s3:GetObjectAcl"))
    s3_rights_show(op, row);
  s3_op_note_size(op, row->size);
  s3_sse_answer(op);
  s3_version_show(op, row);
}

static bool get_if_range_holds(const struct s3_op *op, const struct row *row) {
  struct slice if_range = http_header_find(op->req, "if-range");
  uint64_t date_ms;
  if (!if_range.data) return true;
  if (http_date_parse(if_range, &date_ms) == 0) return row->mtime_ms / 1000 == date_ms / 1000;
  return s3_etag_matches(if_range, row->etag);
}

static void get_not_modified(struct s3_op *op, const struct row *row) {
  s3_date_header(op, "Last-Modified", row->mtime_ms);
  http_header_addf(op->req, "ETag", "\"%.*s\"", (int)row->etag.len, (const char *)row->etag.data);
  s3_answer(op, 304, (struct slice){nullptr, 0});
}

/* Closes the operation, then answers: the row is gone after the close. */
static void get_refuse(struct s3_op *op, struct object_get *get, enum s3_error e) {
  op->running.get = nullptr;
  object_get_close(get);
  s3_answer_refusal(op, e);
}

/* The checksum of one part stands in its note; its kind is the object's. */
static void get_part_sum(struct s3_op *op, const struct row *row, const struct upload_part *part) {
  struct slice type = row_attr_find(row, S3_CHECKSUM_TYPE);
  if (!get_wants_sums(op)) return;
  for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++) {
    const char *name = checksum_header((enum checksum_kind)kind);
    if (!part->note[0] || !row_attr_find(row, name).data) continue;
    http_header_add(op->req, name, part->note);
    http_header_add_slice(op->req, SLICE_LIT(S3_CHECKSUM_TYPE), type);
  }
}

/* Sends the object or a range. If `part` is not NULL, the range is that part, one of `parts`. */
static void get_send(struct s3_op *op, struct object_get *get, const struct row *row,
                     const struct s3_range *range, const struct upload_part *part, unsigned parts) {
  get_headers(op, row, !part && range->len == row->size);
  if (part) {
    get_part_sum(op, row, part);
    http_header_addf(op->req, "x-amz-mp-parts-count", "%u", parts);
  }
  if (range->partial)
    http_header_addf(
        op->req, "Content-Range", "bytes %llu-%llu/%llu", (unsigned long long)range->offset,
        (unsigned long long)(range->offset + range->len - 1), (unsigned long long)row->size);
  http_begin(op->req, range->partial ? 206 : 200, range->len);
  if (op->req->method == HTTP_M_HEAD || range->len == 0) {
    op->running.get = nullptr;
    object_get_close(get);
    s3_answer_done(op, 0);
    return;
  }
  op->running.get = get;
  object_get_read(get, range->offset, range->len, &op->req->sink);
}

/* ---- ?partNumber ---- */

struct get_part {
  struct s3_op *op;
  struct object_get *get;
  const struct row *row; /* until `get` is read or closed */
  unsigned number;
};

static enum s3_error get_part_missing(struct s3_op *op, uint64_t number, unsigned count) {
  s3_detail_number(op, "PartNumberRequested", number);
  s3_detail_number(op, "ActualPartCount", count);
  return S3E_INVALID_PART_NUMBER;
}

/* An object's parts count from 1, whatever numbers they were uploaded under: clients that ask for
 * one part after the other know only how many there are. */
static void get_part_found(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct get_part p = *(struct get_part *)arg;
  struct s3_range range = {.partial = false};
  free(arg);
  if (err < 0 || p.op->gone) {
    get_refuse(p.op, p.get, p.op->gone ? S3E_INTERNAL : s3_op_error(p.op, err, false));
    return;
  }
  if (p.number > count) {
    get_refuse(p.op, p.get, get_part_missing(p.op, p.number, count));
    return;
  }
  for (unsigned i = 0; i + 1 < p.number; i++) range.offset += parts[i].size;
  range.len = parts[p.number - 1].size;
  range.partial = range.len > 0;
  get_send(p.op, p.get, p.row, &range, &parts[p.number - 1], count);
}

static enum s3_error get_part(struct s3_op *op, struct object_get *get, const struct row *row) {
  uint64_t number;
  if (http_header_find(op->req, "range").data) return S3E_INVALID_REQUEST;
  if (xml_number(s3_param(op, "partNumber"), PART_NUMBER_MAX, &number) < 0 || number == 0)
    return S3E_INVALID_ARGUMENT;
  if (row->manifest_len == 0 && number > 1) return get_part_missing(op, number, 1);
  enum s3_error refused = s3_sse_object(op, get, row); /* The seal covers the list of parts. */
  if (refused) return refused;
  if (row->manifest_len == 0) { /* an object of one PUT is one part */
    get_send(op, get, row, &(struct s3_range){.partial = row->size > 0, .len = row->size}, nullptr,
             0);
    return S3E_NONE;
  }
  struct get_part *p = malloc(sizeof *p);
  if (!p) return S3E_SLOW_DOWN;
  *p = (struct get_part){op, get, row, (unsigned)number};
  op->running.get = nullptr; /* nothing to cancel: the parts come soon */
  s3_object_parts(op, get, row, p->number - 1, get_wants_sums(op) ? 1 : 0, get_part_found, p);
  return S3E_NONE;
}

/* Answers, perhaps later, or returns an error for get_refuse. So does get_part. */
static enum s3_error get_answer(struct s3_op *op, struct object_get *get, const struct row *row) {
  struct s3_range range = {.partial = false, .offset = 0, .len = row->size};
  struct slice asked = http_header_find(op->req, "range");
  uint64_t now = env_wall_ms(op->s3->objects->env);
  int condition = s3_conditions(op->req, row->etag, row->mtime_ms, now);
  if (!get_overrides_are_safe(op, row))
    return s3_refuse(
        op, S3E_INVALID_REQUEST,
        "An anonymous request cannot override headers so that the object becomes a page.");
  if (condition == 304) {
    get_not_modified(op, row);
    object_get_close(get);
    return S3E_NONE;
  }
  if (condition == 412) {
    bool by_etag = http_header_find(op->req, "if-match").data; /* It overrides the date. */
    if (by_etag && object_get_etag_is_unknown(get))
      return s3_refuse(op, S3E_UNAVAILABLE,
                       "This host lacks the key that the ETag is encrypted with.");
    s3_detail(op, "Condition", slice_str(by_etag ? "If-Match" : "If-Unmodified-Since"));
    return S3E_PRECONDITION;
  }
  if (s3_param(op, "partNumber").data) return get_part(op, get, row);
  if (asked.data && get_if_range_holds(op, row) && s3_range_parse(asked, row->size, &range) < 0) {
    http_header_addf(op->req, "Content-Range", "bytes */%llu", (unsigned long long)row->size);
    s3_detail_range(op, asked, row->size);
    return S3E_INVALID_RANGE;
  }
  const enum s3_error refused = s3_sse_object(op, get, row);
  if (!refused) get_send(op, get, row, &range, nullptr, 0);
  return refused;
}

static void get_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  if (err < 0) {
    op->running.get = nullptr;
    if (row)
      s3_version_marker_headers(op, err, row);
    else if (err == ERR_NO_SUCH_KEY)
      http_header_add(op->req, "x-amz-delete-marker", "false"); /* some clients ask for it */
    s3_answer_error(op, s3_op_error(op, err, false));
    return;
  }
  op->running.get = get;
  /* For a client that has gone, the answer only ends the op. */
  const enum s3_error refused = op->gone ? S3E_INTERNAL : get_answer(op, get, row);
  if (refused) get_refuse(op, get, refused);
}

static void get_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_op *op = arg;
  if (err == ERR_UNAVAILABLE && object_get_is_undecided(get)) {
    op->running.get = nullptr;
    s3_answer_unread(op, s3_op_error(op, err, false), op->key);
    return;
  }
  s3_version_as_asked(op, get, err, row, get_known);
}

static void get_done(void *arg, int err, bool sent_any) {
  struct s3_op *op = arg;
  op->running.get = nullptr;
  if (err < 0 && !sent_any && !op->gone) {
    http_begin_undo(op->req);
    s3_answer_error(op, s3_op_error(op, err, false));
    return;
  }
  s3_answer_done(op, err);
}

static const struct object_get_ops get_ops = {get_found, get_done};

void s3_object_get(struct s3_op *op) {
  if (op->import.at_ms && http_header_find(op->req, S3_HISTORY_EXISTS).data) {
    s3_object_history(op);
    return;
  }
  /* Finding a part needs the manifest, which is data. */
  bool want_data = op->req->method == HTTP_M_GET || s3_param(op, "partNumber").data, named;
  struct object_version version;
  enum s3_error refused = s3_version_asked(op, &version, &named);
  if (!refused && http_header_find(op->req, S3_SSE).data) {
    op->refusal = "x-amz-server-side-encryption header is not supported for this operation.";
    refused = S3E_INVALID_ARGUMENT;
  }
  if (!refused && get_overrides_refused(op)) {
    op->refusal = "Request specific response headers cannot be used for anonymous GET requests.";
    refused = S3E_INVALID_REQUEST;
  }
  if (s3_answer_if_refused(op, refused)) return;
  if (object_get_version_start(op->s3->objects, &op->bucket, op->key, named ? &version : nullptr,
                               want_data, &get_ops, op, &op->running.get) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}
