/* bucket_log.h: stores the access log of a bucket as objects, as PutBucketLogging asked.
 *
 *   line -> the bucket's open batch -> queue -> find the target -> its settings -> PUT
 *
 * Each loop has its own batches, and stores one at a time. A batch joins the queue when it is full,
 * at each server.bucket_log_interval, and when the host stops. One that the drives refuse waits
 * for the next interval and keeps its key, so that a second attempt cannot double its lines. No
 * request waits: lines beyond the memory limit are lost and counted. */
#ifndef KOFN_SERVER_S3_REPORT_BUCKET_LOG_H
#define KOFN_SERVER_S3_REPORT_BUCKET_LOG_H

#include "server/s3/request/op.h"

#define S3_BUCKET_LOG_BATCH_BYTES (1u << 20)
#define S3_BUCKET_LOG_BYTES_MAX (8u << 20) /* of all batches of one loop */
#define S3_BUCKET_LOG_CHAINS 64

struct s3_bucket_logs {
  struct s3 *s3;
  struct list open[S3_BUCKET_LOG_CHAINS]; /* by the uuid of the source */
  struct list queue, postponed;
  struct env_timer interval;
  struct fiber_group writer;
  size_t bytes;
  uint64_t give_up_ms;               /* 0 until the host stops */
  uint64_t lines_stored, lines_lost; /* Other threads may read these. */
};

void s3_bucket_logs_start(struct s3_bucket_logs *logs, struct s3 *s3);
/* Copies a line for a bucket that has this logging. An empty slice counts as a lost line. */
void s3_bucket_logs_add(struct s3_bucket_logs *logs, const struct bucket_info *source,
                        const struct s3_logging *logging, struct slice line);
/* Tries once to store what is left, in a fiber. */
void s3_bucket_logs_stop(struct s3_bucket_logs *logs);

#endif
