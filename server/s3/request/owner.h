/* owner.h: writes the owner of a bucket or object into an answer. `owner` is a canonical id. */
#ifndef KOFN_SERVER_S3_REQUEST_OWNER_H
#define KOFN_SERVER_S3_REQUEST_OWNER_H

#include "server/s3/request/op.h"

/* Writes `element`, such as "Owner", with <ID> and <DisplayName> inside. */
void s3_owner_write(struct byte_writer *w, const struct s3_op *op, const char *element,
                    const char *owner);
/* Writes <ID> and <DisplayName> alone. */
void s3_owner_fields(struct byte_writer *w, const struct s3_op *op, const char *owner);

#endif
