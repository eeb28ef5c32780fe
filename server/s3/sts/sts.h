/* sts.h: the Security Token Service, which shares the port of S3.
 *
 *   read the form -> parameters -> signature or the provider's token -> issue a key -> answer
 *
 * Source: AWS Security Token Service API reference, version 2011-06-15. */
#ifndef KOFN_SERVER_S3_STS_STS_H
#define KOFN_SERVER_S3_STS_STS_H

#include "server/s3/request/op.h"

/* Returns whether a request that is not yet authenticated is meant for STS. */
bool s3_sts_is_meant(const struct s3_op *op);
/* Authenticates and answers it. */
void s3_sts_handle(struct s3_op *op);

#endif
