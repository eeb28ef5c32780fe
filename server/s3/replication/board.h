/* board.h: what a host has last read about all targets, for x-amz-replication-status and operators.
 *
 * Nothing is stored for a copied object. A version has arrived if it is older than all that waits
 * for its remote, and its target's record (progress.h) says nothing else. One loop renews the
 * board (server/replicate/watch.h), and reads it without the lock. */
#ifndef KOFN_SERVER_S3_REPLICATION_BOARD_H
#define KOFN_SERVER_S3_REPLICATION_BOARD_H

#include <pthread.h>

#include "server/s3/replication/progress.h"
#include "server/s3/replication/rules.h"

/* The name of a target's record: the bucket's identity in hex, a slash, and "REMOTE/BUCKET". */
struct s3_target_key {
  char text[ID128_HEX_LEN + 1 + S3_REPLICATION_TARGET_BYTES];
};
struct s3_target_key s3_target_key_of(const struct bucket_info *bucket, const char *target);

struct s3_board_record {
  struct s3_target_key key;
  char etag[ETAG_BYTES_MAX + 1];
  struct s3_progress progress;
};

/* What the feed holds for a remote. */
struct s3_board_remote {
  uint64_t waiting, oldest_ms;
  uint64_t through_ms; /* All changes before this time have left the feed. */
  bool none_ahead;     /* So have all changes whose dates are ahead. */
};

struct s3_board {
  pthread_mutex_t lock;
  struct s3_board_remote remotes[CONFIG_REMOTES_MAX]; /* in the order of the configuration */
  struct s3_board_record *records;                    /* in the order of their keys */
  size_t record_count;
};

/* Returns NULL if there is none. The caller has the lock, or renews the board. */
struct s3_board_record *s3_board_find(const struct s3_board *b, const struct s3_target_key *key);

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
