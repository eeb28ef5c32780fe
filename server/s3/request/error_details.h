/* error_details.h: the elements that S3 adds to an <Error> document beside its code and message.
 *
 * Programs read them: fsspec, for example, raises FileExistsError only if <Condition> names
 * If-None-Match. The code that finds a fault records its details in the op, and the error answer
 * then includes them. All values are copied. If memory is short, the answer goes without them. */
#ifndef KOFN_SERVER_S3_REQUEST_ERROR_DETAILS_H
#define KOFN_SERVER_S3_REQUEST_ERROR_DETAILS_H

#include "server/s3/request/op.h"

void s3_detail(struct s3_op *op, const char *element, struct slice value);
void s3_detail_number(struct s3_op *op, const char *element, uint64_t value);
/* Records a digest of at most SHA256_LEN bytes in hex. */
void s3_detail_hex(struct s3_op *op, const char *element, const uint8_t *digest, size_t len);
/* Records the header of the false condition, if `err` is ERR_PRECONDITION. */
void s3_detail_condition(struct s3_op *op, int err, enum write_condition unmet);
/* Records the request's Content-MD5 and the MD5 that its body has instead. */
void s3_detail_md5(struct s3_op *op, const uint8_t calculated[MD5_LEN]);
/* Records a range that lies outside an object of `size` bytes. */
void s3_detail_range(struct s3_op *op, struct slice range, uint64_t size);
/* Records what the result of a failed write tells about its cause. */
void s3_detail_put(struct s3_op *op, const struct object_put_result *result);

/* Adds the details that follow from `e` and the request alone, and returns all details as XML that
 * lives as long as the op. The code that writes the error document calls this once. */
struct slice s3_details_finish(struct s3_op *op, enum s3_error e);

#endif
