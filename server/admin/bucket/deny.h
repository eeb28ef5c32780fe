/* deny.h: applies the Deny statements of S3 policies to an admin request that works on objects.
 *
 * An admin: action takes the place of the Allow. A Deny in the caller's policies or in the bucket's
 * still holds, except for root without an inline or session policy. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_DENY_H
#define KOFN_SERVER_ADMIN_BUCKET_DENY_H

#include "server/identity/identity.h"
#include "server/s3/request/front.h"
#include "storage/fiber/fiber.h"

#define DENY_LISTING_WORDS "a policy denies this access key listing the bucket"

struct deny_scope {
  struct s3 *s3;
  const struct s3_identity *caller; /* NULL: the machine's operator */
  const struct http_request *req;
  const struct bucket_info *bucket;
};

/* These return ERR_REFUSED if a statement denies the request. */
_waits_ int deny_check_listing(const struct deny_scope *scope, struct slice prefix);
/* Checks a copy of `version` onto its own key, or a delete marker if `version` is NULL. */
_waits_ int deny_check_restore(const struct deny_scope *scope, struct slice key,
                               const struct object_version *version);

#endif
