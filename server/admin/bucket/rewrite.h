/* rewrite.h: writes a version again, as the newest of its key.
 *
 * The new version has the bytes, parts, ETag, checksums, attributes and kind of encryption of the
 * old one, and the bucket's default retention. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_REWRITE_H
#define KOFN_SERVER_ADMIN_BUCKET_REWRITE_H

#include "server/admin/bucket/source.h"

struct rewrite;
/* `source` was read with its parts, has no obstacle, and lives until cb. If this returns 0, cb runs
 * once, later. The errors are those of a GET and of a PUT with these conditions. */
_must_check_ int rewrite_start(const struct restore_source *source,
                               const struct write_conditions *conditions, object_put_cb cb,
                               void *arg, struct rewrite **ret_rewrite);
/* It may be called at any time before cb, which still runs. */
void rewrite_cancel(struct rewrite *r);

#endif
