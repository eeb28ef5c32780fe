/* routes.h: finds the S3 operation that a request asks for. */
#ifndef KOFN_SERVER_S3_ROUTES_H
#define KOFN_SERVER_S3_ROUTES_H

#include "server/s3/request/op.h"

/* Returns the route, or NULL with the error to answer in *ret_error. */
const struct s3_route *s3_route_find(const struct s3_op *op, enum s3_error *ret_error);

#endif
