/* walk.h: visits the keys of a bucket in S3's order, on all drives at once.
 *
 * It also goes on below a key, and so finds a/b beside a, which MinIO's own lists hide. */
#ifndef KOFN_SERVER_MINIO_DRIVES_WALK_H
#define KOFN_SERVER_MINIO_DRIVES_WALK_H

#include "server/minio/drives/key.h"

struct minio_walk;
/* `folder` is empty or ends with a slash. */
struct minio_walk *minio_walk_new(struct minio_volume *v, struct slice bucket, const char *folder);
void minio_walk_freep(struct minio_walk **w);
/* For a caller that will read the versions: it saves a second seek to each xl.meta. */
void minio_walk_prefetch_inline_data(struct minio_walk *w);
/* Returns 1 with a reference to the next key that has versions, 0 at the end, or an error. */
_must_check_ int minio_walk_next(struct minio_walk *w, struct minio_key **ret_key,
                                 struct config_error *e);
/* Returns false if the walk has had to skip a directory. The volume's notices name it. */
bool minio_walk_is_complete(const struct minio_walk *w);

#endif
