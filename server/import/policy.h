/* policy.h: rewrites a policy of MinIO so that it gives the same verdicts in kofn.
 *
 * kofn judges as AWS does, and MinIO departs from that:
 *   - The action for an object also opens its versions, and s3:ListBucket their list.
 *   - s3:PutObject lets a write bring tags.
 *   - The resource BUCKET/ with or without a star also means the bucket itself.
 *   - A bucket's policy judges only requests without a key.
 *   - aws:userid is the user's name. */
#ifndef KOFN_SERVER_IMPORT_POLICY_H
#define KOFN_SERVER_IMPORT_POLICY_H

#include "server/import/found.h"

/* Returns the new policy for the entry `name`. A statement that kofn cannot judge is named in `f`;
 * an Allow is then left out, and a Deny denies more. The result is NULL without memory, and for a
 * bucket's policy of which nothing has an effect. */
json_t *import_policy_of_minio(struct import_found *f, enum catalog_section section,
                               const char *name, const json_t *document);
/* Returns a copy in which each list of texts is sorted, since MinIO writes them in any order. */
json_t *import_policy_sorted(const json_t *document);

#endif
