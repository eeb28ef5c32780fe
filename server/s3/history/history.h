/* history.h: which buckets keep the history of their source, and what they know of a version
 * (docs/internals/history.md). */
#ifndef KOFN_SERVER_S3_HISTORY_HISTORY_H
#define KOFN_SERVER_S3_HISTORY_HISTORY_H

#include "server/s3/history/journal.h"
#include "server/s3/request/settings.h"
#include "storage/await/await.h"

#define S3_HISTORY_KEPT "x-kofn-import-history"
#define S3_HISTORY_AT "x-kofn-import-at"
#define S3_HISTORY_EXISTS "x-kofn-import-exists"
#define S3_HISTORY_LOST "x-kofn-import-lost"
#define S3_HISTORY_SENDER "x-kofn-import-sender"

/* The canonical id of a user of `kofn site prepare` begins with "kofn-backup" in hex. A bucket with
 * such an owner therefore is known to hold another site's backup from its first moment. */
#define S3_BACKUP_ID_PREFIX "6b6f666e2d6261636b7570"
static inline bool s3_is_backup_id(const char *canonical_id) {
  return slice_starts_with(slice_str(canonical_id), SLICE_LIT(S3_BACKUP_ID_PREFIX));
}

/* A bucket that does has object lock, so every read of a version also reads its register. */
bool s3_keeps_history(const struct bucket_info *bucket, const struct s3_settings *settings);

/* A version or delete marker as it is stored. The caller zeroes it first. */
struct s3_history_version {
  struct object_head head;
  struct doc_copy said; /* its register, or zero */
  struct s3_history_entry entry;
  struct s3_lock lock; /* the one that is in force here */
};
void s3_history_version_free(struct s3_history_version *v);
/* The entry is that of `at_ms`. The errors are ERR_NO_SUCH_VERSION, ERR_UNAVAILABLE, ... */
_waits_ int s3_history_read(struct object_layer *o, const struct bucket_info *bucket,
                            struct slice key, const struct object_version *version, uint64_t at_ms,
                            struct s3_history_version *ret);
/* Replaces the register that has been read, with the errors of await_doc_write. */
_waits_ int s3_history_write(struct object_layer *o, const struct bucket_info *bucket,
                             struct slice key, const struct s3_history_version *was,
                             const struct byte_writer *attrs);

#endif
