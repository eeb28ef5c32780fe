/* routes.h: finds the S3 operation that a request asks for. */
#ifndef KOFN_SERVER_S3_ROUTES_H
#define KOFN_SERVER_S3_ROUTES_H

#include "server/s3/request/op.h"

/* Sets op->route from the method, the path and op->params, or returns the error to answer.
 * It may set op->refusal. */
_must_check_ enum s3_error s3_route_find(struct s3_op *op);
/* If a query parameter of this name selects a route, as "acl" does, returns the name as a static
 * string. Otherwise returns NULL. */
const char *s3_route_sub_resource(struct slice name);
/* Returns the parameter that `name` is or resembles, among those that select a route, a version or
 * a part. Otherwise returns NULL. */
const char *s3_route_param_like(struct slice name);

#endif
