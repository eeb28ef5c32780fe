/* list.c: see list.h. */
#include "server/s3/request/list.h"

#include <assert.h>

#include "config/base/hex.h"
#include "config/util/decimal.h"
#include "server/http/token.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/request/answer.h"

#define MARKER_ESCAPE "[kofn-bytes:"

static const struct {
  const char *marker, *max, *max_element, *limited;
} kinds[] = {
    [S3_LIST_V1] = {"marker", "max-keys", "MaxKeys", "delimiter, marker and start-after"},
    [S3_LIST_V2] = {"start-after", "max-keys", "MaxKeys", "delimiter, marker and start-after"},
    [S3_LIST_VERSIONS] = {"key-marker", "max-keys", "MaxKeys", "delimiter and key-marker"},
    [S3_LIST_UPLOADS] = {"key-marker", "max-uploads", "MaxUploads", "delimiter and key-marker"}};

int s3_list_max_keys(struct slice text, unsigned *ret_max) {
  uint64_t v = 0;
  *ret_max = S3_LIST_KEYS_MAX;
  if (!text.data || text.len == 0) return 0;
  if (text.len > 10 || !parse_decimal(text, &v) || v > INT32_MAX) return ERR_INVALID;
  *ret_max = (unsigned)MIN(v, (uint64_t)S3_LIST_KEYS_MAX);
  return 0;
}

int s3_list_encoding(const struct s3_op *op, bool *ret_url) {
  const struct slice text = s3_param(op, "encoding-type");
  *ret_url = text.len > 0;
  if (s3_behaviour(op->bucket.dialect)->is_lenient && http_slice_is(text, "url")) return 0;
  return text.len == 0 || slice_eq(text, SLICE_LIT("url")) ? 0 : ERR_INVALID;
}

struct slice s3_list_marker(struct slice marker, struct slice prefix, struct slice delimiter) {
  if (delimiter.len == 0 || marker.len <= prefix.len || !slice_starts_with(marker, prefix))
    return marker;
  const uint8_t *rest = marker.data + prefix.len;
  const uint8_t *at = memmem(rest, marker.len - prefix.len, delimiter.data, delimiter.len);
  return at ? slice_of(marker.data, (size_t)(at - marker.data) + delimiter.len) : marker;
}

void s3_list_text(struct byte_writer *w, bool url, const char *name, struct slice text) {
  if (url)
    xml_text_url(w, name, text);
  else
    xml_text_exact(w, name, text);
}

/* Returns the key that a client's marker stands for: `marker` itself, or a slice of `buf`. */
static struct slice marker_read(bool url, struct slice marker, uint8_t buf[OBJECT_KEY_BYTES_MAX]) {
  if (url || marker.len == 0 || marker.data[marker.len - 1] != ']') return marker;
  const uint8_t *open = memrchr(marker.data, '[', marker.len);
  if (!open) return marker;
  size_t head = (size_t)(open - marker.data);
  struct slice escape = slice_of(open, marker.len - head - 1);
  if (!slice_starts_with(escape, SLICE_LIT(MARKER_ESCAPE))) return marker;
  struct slice hex = slice_of(open + strlen(MARKER_ESCAPE), escape.len - strlen(MARKER_ESCAPE));
  size_t rest = hex.len / 2;
  if (rest == 0 || head + rest > OBJECT_KEY_BYTES_MAX || hex_decode(hex, buf + head, rest) < 0)
    return marker;
  memcpy(buf, marker.data, head);
  return slice_of(buf, head + rest);
}

bool s3_list_marker_needs_escape(bool url, struct slice key) {
  uint8_t buf[OBJECT_KEY_BYTES_MAX];
  return !url && (!utf8_valid(key) || marker_read(url, key, buf).data == buf);
}

void s3_list_marker_write(struct byte_writer *w, bool url, const char *name, struct slice key) {
  char text[sizeof MARKER_ESCAPE + (size_t)2 * OBJECT_KEY_BYTES_MAX + 1];
  if (!s3_list_marker_needs_escape(url, key)) {
    s3_list_text(w, url, name, key);
    return;
  }
  assert(key.len <= OBJECT_KEY_BYTES_MAX);
  size_t head = 0; /* At least the last byte goes into the escape. */
  for (unsigned n; (n = utf8_sequence(slice_of(key.data + head, key.len - 1 - head))) > 0;)
    head += n;
  memcpy(text, key.data, head);
  memcpy(text + head, MARKER_ESCAPE, sizeof MARKER_ESCAPE);
  size_t len = head + strlen(MARKER_ESCAPE);
  hex_encode(key.data + head, key.len - head, text + len);
  len += 2 * (key.len - head);
  text[len++] = ']';
  xml_text_exact(w, name, slice_of(text, len));
}

enum s3_error s3_list_query_read(struct s3_op *op, enum s3_list_kind kind,
                                 struct s3_list_query *q) {
  if (s3_list_encoding(op, &q->url) < 0)
    return s3_refuse_words(op, S3E_INVALID_ARGUMENT, S3_LIST_ENCODINGS);
  if (s3_list_max_keys(s3_param(op, kinds[kind].max), &q->max) < 0)
    return s3_refuse(op, S3E_INVALID_ARGUMENT, "%s is a number from 0 to 2147483647.",
                     kinds[kind].max);
  q->kind = kind;
  q->prefix = s3_param(op, "prefix");
  q->delimiter = s3_param(op, "delimiter");
  q->marker = s3_param(op, kinds[kind].marker);
  if (kind != S3_LIST_V2) q->marker = marker_read(q->url, q->marker, q->marker_bytes);
  if (q->prefix.len > OBJECT_KEY_BYTES_MAX || q->delimiter.len > OBJECT_KEY_BYTES_MAX ||
      q->marker.len > OBJECT_KEY_BYTES_MAX)
    return s3_refuse(op, S3E_INVALID_ARGUMENT, "prefix, %s have at most 1024 bytes.",
                     kinds[kind].limited);
  return S3E_NONE;
}

void s3_list_query_write(struct byte_writer *w, const struct s3_op *op,
                         const struct s3_list_query *q, bool truncated) {
  if (q->delimiter.len > 0) s3_list_text(w, q->url, "Delimiter", q->delimiter);
  xml_u64(w, kinds[q->kind].max_element, q->max);
  if (q->url) xml_text(w, "EncodingType", s3_param(op, "encoding-type"));
  xml_bool(w, "IsTruncated", truncated);
}

void s3_list_prefix(struct byte_writer *w, bool url, struct slice prefix) {
  xml_open(w, "CommonPrefixes", nullptr);
  s3_list_text(w, url, "Prefix", prefix);
  xml_close(w, "CommonPrefixes");
}

void s3_list_class(struct byte_writer *w, struct slice class) {
  xml_text(w, "StorageClass", class.len ? class : SLICE_LIT("STANDARD"));
}

void s3_list_sum(struct byte_writer *w, struct row_sum sum) {
  if (!sum.known) return;
  const char *element = checksum_element((enum checksum_kind)sum.kind);
  xml_text(w, "ChecksumAlgorithm", slice_str(element + strlen("Checksum")));
  xml_text(w, "ChecksumType", slice_str(sum.composite ? "COMPOSITE" : "FULL_OBJECT"));
}
