/* list.c: see list.h. */
#include "server/s3/request/list.h"

#include "server/s3/request/owner.h"

int s3_list_max_keys(struct slice text, unsigned *ret_max) {
  uint64_t v = 0;
  *ret_max = S3_LIST_KEYS_MAX;
  if (!text.data || text.len == 0) return 0;
  if (text.len > 10) return ERR_INVALID;
  for (size_t i = 0; i < text.len; i++) {
    if (text.data[i] < '0' || text.data[i] > '9') return ERR_INVALID;
    v = v * 10 + (uint64_t)(text.data[i] - '0');
  }
  if (v > INT32_MAX) return ERR_INVALID;
  *ret_max = (unsigned)MIN(v, (uint64_t)S3_LIST_KEYS_MAX);
  return 0;
}

int s3_list_encoding(struct slice text, bool *ret_url) {
  *ret_url = text.len > 0;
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
    xml_text(w, name, text);
}

void s3_list_class(struct byte_writer *w, struct slice class) {
  xml_text(w, "StorageClass", class.len ? class : SLICE_LIT("STANDARD"));
}

void s3_list_owner(struct byte_writer *w, const struct s3_op *op) {
  s3_owner_write(w, op, "Owner", op->bucket.owner);
}
