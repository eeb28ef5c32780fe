/* stored_headers.c: see stored_headers.h. */
#include "server/s3/meta/stored_headers.h"

#include <strings.h>

#include "codec/sum/checksum.h"
#include "config/words.h"
#include "server/http/encoded_word.h"
#include "server/http/token.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/dialect/media_type.h"
#include "server/s3/format/long_name.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/encryption.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/replication.h"
#include "server/s3/request/answer.h"

/* Everything that is put together, not borrowed: joined, decoded and copied values. */
#define ATTRS_ROOM_BYTES (64u << 10)
#define REDIRECT "x-amz-website-redirect-location"

/* Headers that are stored with an object and come back with it. */
static const char *const stored_headers[] = {"content-type",        "content-encoding",
                                             "content-disposition", "content-language",
                                             "cache-control",       "expires"};

/* Names that S3 knows. All of them are kept in the bucket's own pool: the name is stored and
 * echoed. */
static const char storage_classes[] =
    "STANDARD REDUCED_REDUNDANCY STANDARD_IA ONEZONE_IA "
    "GLACIER_IR INTELLIGENT_TIERING GLACIER DEEP_ARCHIVE";

/* Headers whose meaning would be lost if they were ignored. */
static const char *const refused_headers[] = {"x-amz-server-side-encryption-context",
                                              REDIRECT,
                                              "x-amz-write-offset-bytes",
                                              "x-amz-object-lock-event-hold",
                                              "x-amz-object-lock-event-hold-duration-days",
                                              "x-amz-object-lock-event-hold-duration-years",
                                              "x-minio-fanout-list"};

enum s3_error s3_attrs_add(struct s3_op *op, struct slice name, struct slice value) {
  if (op->write.attr_count == ATTR_COUNT_MAX) return S3E_METADATA_TOO_LARGE;
  op->write.attrs[op->write.attr_count++] = (struct attr){name, value};
  return S3E_NONE;
}

/* op->body does not move: room for all of it is taken first. */
static uint8_t *attrs_room(struct s3_op *op, size_t len) {
  if (op->body.cap == 0) {
    /* CreateBucket keeps the bucket's tags here too. */
    op->body.max = ATTRS_ROOM_BYTES + (op->key.len > 0 ? 0 : S3_TAGS_BYTES_MAX);
    (void)put_space(&op->body, op->body.max);
    op->body.len = 0;
  }
  if (op->body.failed || len > op->body.cap - op->body.len) return nullptr;
  return put_space(&op->body, len);
}

struct slice s3_attrs_keep(struct s3_op *op, struct slice s) {
  uint8_t *room = attrs_room(op, MAX(s.len, 1u));
  if (!room) return (struct slice){nullptr, 0};
  if (s.len) memcpy(room, s.data, s.len);
  return slice_of(room, s.len);
}

static enum s3_error attrs_add_copy(struct s3_op *op, struct slice name, struct slice value) {
  const struct slice kept = s3_attrs_keep(op, value);
  return kept.data ? s3_attrs_add(op, name, kept) : S3E_METADATA_TOO_LARGE;
}

enum s3_error s3_attrs_add_tags(struct s3_op *op, const struct s3_tags *tags) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = S3_TAGS_STORED_BYTES_MAX};
  if (tags->count == 0) return S3E_NONE;
  s3_tags_encode(tags, &w);
  if (w.failed) return S3E_METADATA_TOO_LARGE;
  return attrs_add_copy(op, SLICE_LIT(S3_TAGS_ATTR), slice_of(w.data, w.len));
}

bool s3_attr_is_header(struct slice name) {
  return name.len > 0 && name.data[0] != ':';
}

/* ---- from headers ---- */

/* Content-Encoding without `aws-chunked`, which is no coding of the object but of the request.
 * False: nothing is left. */
static bool encoding_strip(struct s3_op *op, struct slice *value) {
  static const char word[] = "aws-chunked";
  struct slice left = *value;
  uint8_t *out = attrs_room(op, left.len + 1);
  size_t len = 0;
  if (!out) return true;
  while (left.len > 0) {
    const struct slice one = http_trim(http_cut(&left, ','));
    if (one.len == 0 || http_slice_is(one, word)) continue;
    if (len) out[len++] = ',';
    memcpy(out + len, one.data, one.len);
    len += one.len;
  }
  *value = slice_of(out, len);
  return len > 0;
}

static bool holds_chunked(struct slice value) {
  static const char word[] = "aws-chunked";
  for (size_t i = 0; i + strlen(word) <= value.len; i++)
    if (strncasecmp((const char *)value.data + i, word, strlen(word)) == 0) return true;
  return false;
}

/* `sent` is empty or missing. */
static struct slice default_type(const struct s3_op *op, struct slice sent) {
  if (s3_behaviour(op->bucket.dialect)->guesses_types && !op->import.on &&
      (sent.data || op->authorize.fields)) {
    const struct slice type = slice_str(s3_media_type_of(op->key));
    /* A form whose policy allows no type must not store a page. */
    const bool safe = !op->authorize.fields || s3_media_type_is_passive(type);
    return safe ? type : SLICE_LIT("application/octet-stream");
  }
  return sent.data ? sent : SLICE_LIT("binary/octet-stream");
}

static enum s3_error collect_stored(struct s3_op *op, const struct http_header *headers,
                                    unsigned count) {
  for (size_t i = 0; i < ARRAY_LEN(stored_headers); i++) {
    struct slice value = http_headers_find(headers, count, stored_headers[i]);
    if (value.len == 0 && i == 0) value = default_type(op, value);
    if (!value.data) continue;
    if (i == 1 && holds_chunked(value) && !encoding_strip(op, &value)) continue;
    if (s3_attrs_add(op, slice_str(stored_headers[i]), value)) return S3E_METADATA_TOO_LARGE;
  }
  return S3E_NONE;
}

static bool meta_join(struct s3_op *op, struct attr *to, uint8_t between, struct slice more) {
  size_t len = to->value.len + 1 + more.len;
  uint8_t *room = attrs_room(op, len);
  if (!room) return false;
  memcpy(room, to->value.data, to->value.len);
  room[to->value.len] = between;
  memcpy(room + to->value.len + 1, more.data, more.len);
  to->value = slice_of(room, len);
  return true;
}

/* Gives an attribute the form of long_name.h. */
static enum s3_error meta_fold(struct s3_op *op, struct attr *attr) {
  struct attr folded = {SLICE_LIT(S3_LONG_NAME_ATTR), attr->name};
  if (!meta_join(op, &folded, ':', attr->value)) return S3E_METADATA_TOO_LARGE;
  *attr = folded;
  return S3E_NONE;
}

static enum s3_error collect_meta(struct s3_op *op, const struct http_header *headers,
                                  unsigned count) {
  size_t total = 0;
  unsigned first = op->write.attr_count;
  for (unsigned i = 0; i < count; i++) {
    const struct http_header *h = &headers[i];
    if (slice_starts_with(h->name, SLICE_LIT("x-minio-meta-")) &&
        s3_behaviour(op->bucket.dialect)->refuses_extensions)
      return s3_refuse(op, S3E_NOT_IMPLEMENTED,
                       "x-minio-meta-* is not offered by this server. Use x-amz-meta-*.");
    if (!slice_starts_with(h->name, SLICE_LIT("x-amz-meta-"))) continue;
    total += h->name.len - strlen("x-amz-meta-") + encoded_text_len(h->value);
    if (total > (op->import.on ? S3_IMPORT_META_BYTES_MAX : S3_META_BYTES_MAX))
      return S3E_METADATA_TOO_LARGE;
    struct attr *same = nullptr;
    for (unsigned j = first; j < op->write.attr_count && !same; j++)
      if (slice_eq(op->write.attrs[j].name, h->name)) same = &op->write.attrs[j];
    /* Repeated headers are joined by commas (RFC 9110, 5.2). */
    if (same ? !meta_join(op, same, ',', h->value)
             : s3_attrs_add(op, h->name, h->value) != S3E_NONE)
      return S3E_METADATA_TOO_LARGE;
  }
  enum s3_error refused = S3E_NONE;
  for (unsigned i = first; i < op->write.attr_count && !refused; i++)
    if (op->write.attrs[i].name.len > ATTR_NAME_BYTES_MAX)
      refused = meta_fold(op, &op->write.attrs[i]);
  return refused;
}

static enum s3_error collect_tags(struct s3_op *op, const struct http_header *headers,
                                  unsigned count) {
  struct slice text = http_headers_find(headers, count, "x-amz-tagging");
  _uninitialized_ struct s3_tags tags;
  if (!text.data) return S3E_NONE;
  s3_tags_init(&tags, S3_OBJECT_TAGS_MAX);
  if (s3_tags_from_query(&tags, text) == 0) return s3_attrs_add_tags(op, &tags);
  return s3_refuse_words(op, s3_tags_error(&tags), tags.words);
}

static enum s3_error collect_class(struct s3_op *op, const struct http_header *headers,
                                   unsigned count) {
  struct slice class = http_headers_find(headers, count, "x-amz-storage-class");
  if (!class.data) return S3E_NONE;
  if (!words_have(storage_classes, class)) return S3E_INVALID_STORAGE_CLASS;
  /* Clients do not even try to read objects of these two before a RestoreObject. Nothing lies in an
   * archive here, so what they are told is the class that says so. */
  if (slice_eq(class, SLICE_LIT("GLACIER")) || slice_eq(class, SLICE_LIT("DEEP_ARCHIVE")))
    class = SLICE_LIT("GLACIER_IR");
  return s3_attrs_add(op, SLICE_LIT("x-amz-storage-class"), class);
}

static enum s3_error collect_acl(struct s3_op *op, const struct http_header *headers,
                                 unsigned count) {
  struct slice acl;
  if (s3_rights_sent(op).data) return s3_rights_attach(op);
  if (s3_acl_is_ignored(op)) return S3E_NONE;
  enum s3_error refused = s3_acl_headers(op, s3_acls_of(op), headers, count, &acl);
  return refused ? refused : s3_acl_attach(op, acl);
}

/* Reads the three x-amz-object-lock-* headers. */
static enum s3_error read_lock(struct s3_op *op, const struct http_header *headers, unsigned count,
                               unsigned parts, struct s3_lock *lock) {
  struct slice mode = http_headers_find(headers, count, "x-amz-object-lock-mode");
  struct slice until = http_headers_find(headers, count, "x-amz-object-lock-retain-until-date");
  struct slice hold = http_headers_find(headers, count, "x-amz-object-lock-legal-hold");
  bool any = mode.data || until.data || hold.data;
  op->refusal = nullptr;
  if (any && !(parts & S3_ATTRS_LOCK)) return S3E_NOT_IMPLEMENTED;
  if (any && (!op->settings->lock.on || op->bucket.versioning != VERSIONING_ENABLED))
    return s3_refuse_words(op, S3E_INVALID_REQUEST, S3_LOCK_MISSING);
  if (!mode.data != !until.data)
    op->refusal =
        "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied";
  else if (mode.data && s3_lock_mode_parse(mode, &lock->mode) < 0)
    op->refusal = "Unknown wormMode directive.";
  else if (mode.data && s3_lock_date_parse(until, &lock->until_ms) < 0)
    op->refusal = "The retain until date must be provided in ISO 8601 format";
  else if (mode.data && !op->import.on && lock->until_ms <= env_wall_ms(op->s3->objects->env))
    op->refusal = "The retain until date must be in the future!";
  else if (hold.data && s3_lock_hold_parse(hold, &lock->hold) < 0)
    op->refusal = "Legal Hold must be either of 'ON' or 'OFF'";
  return op->refusal ? S3E_INVALID_ARGUMENT : S3E_NONE;
}

static enum s3_error collect_lock(struct s3_op *op, const struct http_header *headers,
                                  unsigned count, unsigned parts) {
  struct s3_lock lock = {S3_LOCK_NONE};
  char text[S3_LOCK_TEXT_BYTES];
  enum s3_error refused = read_lock(op, headers, count, parts, &lock);
  if (refused) return refused;
  if (parts & S3_ATTRS_RETAIN && s3_import_retain(op, &lock) < 0)
    return s3_op_error(op, ERR_CLOCK, false);
  if (lock.mode == S3_LOCK_NONE && lock.hold == S3_HOLD_UNSET) return S3E_NONE;
  return attrs_add_copy(op, SLICE_LIT(S3_LOCK_ATTR), s3_lock_encode(&lock, text));
}

enum s3_error s3_attrs_collect(struct s3_op *op, const struct http_header *headers, unsigned count,
                               unsigned parts) {
  enum s3_error refused = S3E_NONE;
  for (size_t i = 0; i < ARRAY_LEN(refused_headers); i++)
    if (http_headers_find(headers, count, refused_headers[i]).data &&
        !(s3_behaviour(op->bucket.dialect)->ignores_redirects &&
          strcmp(refused_headers[i], REDIRECT) == 0))
      return s3_refuse(op, S3E_NOT_IMPLEMENTED, "%s is not offered by this server.",
                       refused_headers[i]);
  refused = s3_sse_collect(op, headers, count);
  if (!refused && parts & (S3_ATTRS_LOCK | S3_ATTRS_RETAIN))
    refused = collect_lock(op, headers, count, parts);
  if (!refused && parts & S3_ATTRS_META) refused = collect_stored(op, headers, count);
  if (!refused && parts & S3_ATTRS_CLASS) refused = collect_class(op, headers, count);
  if (!refused && parts & S3_ATTRS_ACL) refused = collect_acl(op, headers, count);
  if (!refused && parts & S3_ATTRS_TAGS) refused = collect_tags(op, headers, count);
  if (!refused && parts & S3_ATTRS_META) refused = collect_meta(op, headers, count);
  return refused;
}

/* ---- from another object ---- */

static unsigned part_of(struct slice name) {
  if (slice_eq(name, SLICE_LIT(S3_TAGS_ATTR))) return S3_ATTRS_TAGS;
  if (slice_eq(name, SLICE_LIT(S3_TAGGED_ATTR))) return S3_ATTRS_TAGS;
  if (slice_eq(name, SLICE_LIT(S3_ACL_ATTR))) return S3_ATTRS_ACL;
  if (slice_eq(name, SLICE_LIT(S3_LOCK_ATTR))) return S3_ATTRS_LOCK;
  if (slice_eq(name, SLICE_LIT(S3_OWNER_ATTR))) return S3_ATTRS_OWNER;
  if (slice_eq(name, SLICE_LIT("x-amz-storage-class"))) return S3_ATTRS_CLASS;
  if (slice_starts_with(name, SLICE_LIT("x-amz-checksum-")) || !s3_attr_is_header(name)) return 0;
  return S3_ATTRS_META;
}

enum s3_error s3_attrs_copy(struct s3_op *op, const struct row *row, unsigned parts) {
  struct row kept = *row;
  struct attr attr;
  size_t at = 0;
  kept.attrs_raw = s3_attrs_keep(op, row->attrs_raw);
  if (!kept.attrs_raw.data) return S3E_METADATA_TOO_LARGE;
  while (row_attr(&kept, &at, &attr)) {
    unsigned part = part_of(s3_long_name_unfold(attr).name);
    bool of_data = part == S3_ATTRS_CLASS || slice_eq(attr.name, SLICE_LIT(S3_SSE_ATTR)) ||
                   slice_starts_with(attr.name, SLICE_LIT(ATTR_FOREIGN));
    if ((part && !(part & parts)) || (of_data && parts & S3_ATTRS_REWRITTEN)) continue;
    if (s3_attrs_add(op, attr.name, attr.value)) return S3E_METADATA_TOO_LARGE;
  }
  return S3E_NONE;
}

/* ---- checksums as XML ---- */

static struct slice checksum_of(const struct row *row, unsigned kind) {
  return row_attr_find(row, checksum_header((enum checksum_kind)kind));
}

bool s3_attrs_have_checksum(const struct row *row) {
  for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++)
    if (checksum_of(row, kind).data) return true;
  return false;
}

void s3_attrs_checksums_xml(const struct row *row, struct byte_writer *w) {
  struct slice type = row_attr_find(row, "x-amz-checksum-type");
  for (unsigned kind = 0; kind < CHECKSUM_KINDS; kind++) {
    struct slice value = checksum_of(row, kind);
    const uint8_t *dash = value.len ? memchr(value.data, '-', value.len) : nullptr;
    if (dash) value.len = (size_t)(dash - value.data);
    if (value.data) xml_text(w, checksum_element((enum checksum_kind)kind), value);
  }
  if (!s3_attrs_have_checksum(row)) return;
  xml_text(w, "ChecksumType", type.data ? type : SLICE_LIT("FULL_OBJECT"));
}
