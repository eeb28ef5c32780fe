/* board.h: a host's snapshot of all targets, from which GET and HEAD take x-amz-replication-status.
 *
 * Nothing is stored for a copied object. A version has arrived if it is older than all changes that
 * wait for its remote, no pending scan covers it, and its key has not failed. One loop replaces the
 * snapshot as a whole (server/replicate/watch.h), and reads it without the lock. */
#ifndef KOFN_SERVER_S3_REPLICATION_BOARD_H
#define KOFN_SERVER_S3_REPLICATION_BOARD_H

#include <pthread.h>

#include "server/s3/replication/rules.h"
#include "storage/object/object.h"

#define S3_DATES_APART_MS 120000u /* The dates that two hosts give may differ by so much. */

/* Returns whether a date came from a clock that was ahead. It then says nothing about order. */
static inline bool s3_date_is_ahead(uint64_t date_ms, uint64_t now_ms) {
  return date_ms > now_ms + S3_DATES_APART_MS;
}

/* The name of a target's record: the bucket's identity in hex, a slash, and "REMOTE/BUCKET". */
struct s3_target_key {
  char text[ID128_HEX_LEN + 1 + S3_REPLICATION_TARGET_BYTES];
};
struct s3_target_key s3_target_key_of(const struct bucket_info *bucket, const char *target);

/* Versions written in this span may be missing at the target until a full scan has ended. */
struct s3_pending_scan {
  uint64_t due_ms; /* when the first of them should have been copied; 0: no scan is pending */
  uint64_t from_ms, until_ms;
};

#define S3_KEY_HASH_BYTES 8
uint64_t s3_key_hash(struct slice key);
int s3_key_hash_cmp(const void *a, const void *b);

/* The part of a target's record (server/replicate/state/record.h) that a status depends on. */
struct s3_board_record {
  struct s3_target_key key;
  uint64_t rules_ms, since_ms;
  struct s3_pending_scan scan;
  struct slice failed; /* the hashes of the failed keys, big-endian and sorted */
  bool lacks_failed;   /* The failed keys have not been read yet. */
};

/* What the feed holds for a remote. */
struct s3_board_remote {
  uint64_t waiting, oldest_ms, newest_ms;
  uint64_t through_ms; /* All changes before this time have left the feed. */
  bool none_ahead;     /* So have all changes whose dates are ahead. */
};

struct s3_board {
  pthread_mutex_t lock;
  struct s3_board_remote remotes[CONFIG_REMOTES_MAX]; /* in the order of the configuration */
  struct s3_board_record *records;                    /* in the order of their keys */
  size_t record_count;
};

/* In rising order: of several targets, the highest counts. */
enum s3_copy_status { S3_COPY_NONE, S3_COPY_COMPLETED, S3_COPY_PENDING, S3_COPY_FAILED };

struct s3_board_question {
  const struct config *config;
  const struct bucket_info *bucket;
  const struct s3_replication *rules;
  struct s3_replication_object object; /* without `existing` */
  uint64_t now_ms, written_ms;
  uint64_t changed_ms; /* the latest date of a change that is not ahead, or 0 */
  bool dated_ahead;    /* The date of some change is ahead (s3_date_is_ahead). */
  bool uncopyable;
};
/* Any thread may ask. */
enum s3_copy_status s3_board_status(struct s3_board *b, const struct s3_board_question *q);

#endif
