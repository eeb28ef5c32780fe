/* list_metadata.h: adds each object's metadata and tags to a list, for MinIO's metadata=true.
 *
 * A list writes its page as usual, and marks the end of each object. The objects are then read, and
 * the caller gets what HeadObject and GetObjectTagging would allow it to see. */
#ifndef KOFN_SERVER_S3_BUCKET_LIST_METADATA_H
#define KOFN_SERVER_S3_BUCKET_LIST_METADATA_H

#include "server/s3/request/op.h"

struct s3_list_metadata;

/* Returns NULL unless the request asks for metadata. The other functions accept NULL. */
struct s3_list_metadata *s3_list_metadata_new(struct s3_op *op, unsigned count_max);
/* Copies its arguments. `version` is NULL for the current one. */
void s3_list_metadata_mark(struct s3_list_metadata *m, const struct byte_writer *page,
                           struct slice key, const struct object_version *version);
/* Answers the request, perhaps later, and frees `m` and the page. If the metadata is too large, it
 * later frees op->state and runs the handler again with a lower max-keys. */
void s3_list_metadata_answer(struct s3_op *op, struct s3_list_metadata *m,
                             struct byte_writer *page);

#endif
