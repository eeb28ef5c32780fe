/* vote.h: decides from the records of one erasure set which versions of a key MinIO would serve.
 *
 * Drives differ after outages and failed writes, so one drive proves nothing. A version needs half
 * of the set with the same time and contents, and k shards if it has any. Of two such states of
 * one id, the newer wins. MinIO takes the tags and locks of the first drive. So does this vote,
 * unless that drive has missed a stricter lock and most of the set agrees on the metadata. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_VOTE_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_VOTE_H

#include "server/minio/drives/format/record.h"

/* A retention, or a legal hold, which lasts until UINT64_MAX. All zero is no protection. */
struct minio_protection {
  uint64_t until_ms;
  bool is_compliance;
  uint64_t changed_ms; /* when a client last set or lifted it; 0: it came with the version */
};

struct minio_vote {
  enum {
    MINIO_AGREED,
    MINIO_UNDECIDED, /* It depends on drives that are missing or unreadable. */
    MINIO_REMNANT,   /* MinIO would not serve it, whatever those drives have. */
  } verdict;
  const struct minio_record *record; /* of the first drive that agrees */
  bool first_is_outvoted; /* `record` is the majority's instead, for its stricter lock. */
  unsigned agreeing, same_metadata;
  struct minio_shard shards[MINIO_SHARDS_MAX]; /* without those that are gone */
  unsigned shard_count;
  /* At least half of the drives that agree have other metadata, or another lock, than `record`. */
  bool metadata_is_disputed, lock_is_disputed;
  /* What other drives have beyond the lock of `record`, if MinIO may have acknowledged it. */
  struct minio_protection missed_hold, missed_retention;
};

/* Calls `each` once for every id, and before that for an unfinished overwrite of it. Of the set's
 * `width` drives, `unknown` are missing or unreadable, and have empty lists. */
void minio_vote(const struct minio_records drives[], unsigned width, unsigned unknown,
                void (*each)(void *arg, const struct minio_vote *vote), void *arg);

#endif
