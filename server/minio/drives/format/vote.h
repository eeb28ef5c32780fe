/* vote.h: decides from the records of one erasure set which versions of a key exist.
 *
 * Drives differ after outages and failed writes, so one drive proves nothing. An object needs k
 * drives that agree, and a version without shards needs half of the set. */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_VOTE_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_VOTE_H

#include "server/minio/drives/format/record.h"

struct minio_vote {
  enum {
    MINIO_AGREED,
    MINIO_UNDECIDED,
    MINIO_REMNANT, /* Most drives of the set are readable and do not have it. */
  } verdict;
  const struct minio_record *record; /* with the most common metadata */
  unsigned agreeing;
  struct minio_shard shards[MINIO_SHARDS_MAX]; /* also of drives whose metadata is stale */
  unsigned shard_count;
};

/* Calls `each` for every pair of id and time, newest first. Of the set's `width` drives,
 * `unknown` are missing or unreadable, and have empty lists. */
void minio_vote(const struct minio_records drives[], unsigned width, unsigned unknown,
                void (*each)(void *arg, const struct minio_vote *vote), void *arg);

#endif
