/* replication.h: refuses replication rules that would copy what their author may not read.
 *
 * Replication reads with the server's rights. This check tries sample keys instead: one below each
 * rule's prefix, and one for each resource that a policy excludes. It cannot find every exception,
 * such as one by an object's tags, so the log warns of the rules that pass. */
#ifndef KOFN_SERVER_S3_AUTHORIZE_REPLICATION_H
#define KOFN_SERVER_S3_AUTHORIZE_REPLICATION_H

#include "server/s3/request/op.h"

/* `xml` has valid rules. Administrators of replication always pass. An error has its message in
 * op->refusal. */
_must_check_ enum s3_error s3_authorize_replication(struct s3_op *op, struct slice xml);

#endif
