/* volume.h: reads the drives of a stopped MinIO.
 *
 *   volume.c: sets and pools -> walk.c: keys in order -> key.c: versions -> content.c: bytes
 *   system.c: buckets and users          source.c: all that as the source of a copy
 *
 * MinIO's files are all opened by minio_drive_open, and only for reading. Except in source.c, the
 * functions block on the disks, and several threads may call them at once. */
#ifndef KOFN_SERVER_MINIO_DRIVES_VOLUME_H
#define KOFN_SERVER_MINIO_DRIVES_VOLUME_H

#include "config/base/config_types.h"
#include "server/minio/drives/format/decrypt.h"
#include "server/minio/files/minio_files.h"

enum minio_notice_kind {
  MINIO_NOTICE_DAMAGE,   /* A version that is lost because of it is reported by itself. */
  MINIO_NOTICE_ORPHAN,   /* No version names these shards. */
  MINIO_NOTICE_REMNANT,  /* Most drives lack this version or bucket. It was deleted, or is lost. */
  MINIO_NOTICE_SKIPPED,  /* Keys may be missing from the walk. */
  MINIO_NOTICE_UNPROVEN, /* A version was read, but nothing confirms its bytes. */
  MINIO_NOTICE_LOCK,     /* A version is read without a lock that may have been acknowledged. */
  MINIO_NOTICE_OUTVOTED, /* A version is read with a stricter lock than MinIO shows. */
  MINIO_NOTICE_KINDS
};

enum minio_open_flags {
  MINIO_HASH_ALL_SHARDS = 1, /* Reads also check the parity that they do not need. */
  MINIO_ONLY_DRIVES = 2,     /* A directory that is no drive must stand for a missing one. */
  /* A removal was interrupted. Its mark is accepted, and what is no longer readable is left out. */
  MINIO_PARTLY_REMOVED = 4,
  MINIO_RETIRED = 8,         /* The removal's mark is accepted, and nothing is left out. */
  MINIO_MAY_RUN = 16,        /* A MinIO may be running, so the result is only an estimate. */
  MINIO_TORN_IS_DAMAGE = 64, /* A torn xl.meta counts as unreadable, and not as absent. */
};

/* Reads MINIO_ROOT_USER, MINIO_ROOT_PASSWORD and MINIO_KMS_SECRET_KEY in all their spellings. */
_must_check_ int minio_secrets_from_env(struct minio_secrets *secrets, struct config_error *e);

struct minio_volume;
/* The directories may come in any order. It fails unless they hold half of every erasure set of
 * one deployment, and also if MinIO runs on them or one has MINIO_FORMAT_REMOVED. */
_must_check_ int minio_volume_open(char *const dirs[], unsigned count, unsigned flags,
                                   const struct minio_secrets *secrets,
                                   struct minio_volume **ret_volume, struct config_error *e);
void minio_volume_close(struct minio_volume *v);
/* Returns the deployment's id. */
const char *minio_volume_id(const struct minio_volume *v);
/* Counts the missing drives too. */
unsigned minio_volume_drive_count(const struct minio_volume *v);
/* Fails if a MinIO has written to a drive since the volume was opened. */
_must_check_ int minio_volume_check_unchanged(const struct minio_volume *v, struct config_error *e);
/* Reports what the reader has met so far, such as damaged files that parity has made up for. */
void minio_volume_notices(struct minio_volume *v,
                          void (*each)(void *arg, enum minio_notice_kind kind, const char *text),
                          void *arg);

#endif
