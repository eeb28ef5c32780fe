/* key.h: the versions of one key, as the drives of all pools together give them. */
#ifndef KOFN_SERVER_MINIO_DRIVES_KEY_H
#define KOFN_SERVER_MINIO_DRIVES_KEY_H

#include "config/base/list.h"
#include "server/copy/copy.h"
#include "server/minio/drives/drive.h"
#include "server/minio/drives/format/version.h"

struct minio_key {
  unsigned refs;
  char *path; /* BUCKET/KEY */
  char *dir;  /* the same as it is spelled on the drives */
  struct slice name;
  struct minio_version *versions; /* newest first */
  size_t count, capacity;
  bool in_doubt; /* A drive has further versions, or too few drives can tell. */
  uint8_t *small_files[MINIO_SHARDS_MAX]; /* for the shards' inline_bytes */
  size_t memory_bytes;
  struct list slot_link, recency_link; /* for the cache of source.c */
};

/* Reads the key from the marked sets, or from all if `sets` is NULL. It never fails: what cannot be
 * read or decided becomes a version with a problem. */
struct minio_key *minio_key_load(struct minio_volume *v, const char *path, const bool *sets);
/* Returns the set of the data directories that an xl.meta in `dir` names, in the marked sets. */
json_t *minio_key_data_dirs(const struct minio_volume *v, const char *dir, const bool *sets);
/* Returns NULL if the key has no version with this id. */
struct minio_version *minio_key_version(const struct minio_key *key, struct slice id);
/* Returns the version as an import puts it into a ledger. It borrows from both arguments. */
struct copy_candidate minio_candidate(const struct minio_key *key, const struct minio_version *v);
void minio_key_unref(struct minio_key *key);

static inline void minio_key_unrefp(struct minio_key **key) {
  minio_key_unref(*key);
}

#endif
