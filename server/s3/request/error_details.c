/* error_details.c: see error_details.h. */
#include "server/s3/request/error_details.h"

#include <assert.h>

void s3_detail(struct s3_op *op, const char *element, struct slice value) {
  if (value.len > 0) xml_text(&op->details, element, value);
}

void s3_detail_number(struct s3_op *op, const char *element, uint64_t value) {
  xml_u64(&op->details, element, value);
}

void s3_detail_hex(struct s3_op *op, const char *element, const uint8_t *digest, size_t len) {
  char text[2 * SHA256_LEN + 1];
  assert(len <= SHA256_LEN);
  hex_encode(digest, len, text);
  s3_detail(op, element, slice_str(text));
}

void s3_detail_condition(struct s3_op *op, int err, enum write_condition unmet) {
  static const char *const headers[] = {[CONDITION_NONE] = "",
                                        [CONDITION_MATCH] = "If-Match",
                                        [CONDITION_SIZE] = "x-amz-if-match-size",
                                        [CONDITION_MTIME] = "x-amz-if-match-last-modified-time",
                                        [CONDITION_NONE_MATCH] = "If-None-Match"};
  if (err == ERR_PRECONDITION && unmet < ARRAY_LEN(headers))
    s3_detail(op, "Condition", slice_str(headers[unmet]));
}

/* S3 writes the first digest in hex and the second in base64. */
void s3_detail_md5(struct s3_op *op, const uint8_t calculated[MD5_LEN]) {
  char text[2 * MD5_LEN];
  base64_encode(calculated, MD5_LEN, text);
  s3_detail_hex(op, "ExpectedDigest", op->payload.md5, MD5_LEN);
  s3_detail(op, "CalculatedDigest", slice_str(text));
}

void s3_detail_range(struct s3_op *op, struct slice range, uint64_t size) {
  s3_detail(op, "RangeRequested", range);
  s3_detail_number(op, "ActualObjectSize", size);
}

void s3_detail_put(struct s3_op *op, const struct object_put_result *result) {
  s3_detail_condition(op, result->err, result->unmet);
  if (result->wrong_md5) s3_detail_md5(op, result->md5);
}

struct slice s3_details_finish(struct s3_op *op, enum s3_error e) {
  /* In a copy, the missing key may be the source's and not the request's. */
  bool copies = http_header_find(op->req, "x-amz-copy-source").data;
  if ((e == S3E_NO_SUCH_KEY || e == S3E_NO_SUCH_VERSION) && !copies) s3_detail(op, "Key", op->key);
  if (e == S3E_NO_SUCH_VERSION) s3_detail(op, "VersionId", s3_param(op, "versionId"));
  if (e == S3E_NO_SUCH_UPLOAD) s3_detail(op, "UploadId", s3_param(op, "uploadId"));
  if (e == S3E_NO_SUCH_BUCKET) s3_detail(op, "BucketName", slice_str(op->bucket_name));
  return slice_of(op->details.data, op->details.failed ? 0 : op->details.len);
}
