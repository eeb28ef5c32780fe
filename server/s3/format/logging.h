/* logging.h: reads a BucketLoggingStatus document, and names the objects of a bucket's log.
 *
 * Source: Amazon S3 API reference, PutBucketLogging. */
#ifndef KOFN_SERVER_S3_FORMAT_LOGGING_H
#define KOFN_SERVER_S3_FORMAT_LOGGING_H

#include "server/s3/format/error.h"
#include "storage/object/object.h"

#define S3_LOGGING_PREFIX_BYTES_MAX 512 /* It leaves room for the rest of the longest key. */

enum s3_logging_keys { S3_LOGGING_SIMPLE, S3_LOGGING_EVENT_TIME, S3_LOGGING_DELIVERY_TIME };

struct s3_logging {
  char target[sizeof((struct bucket_info *)0)->name]; /* empty: logging is off */
  char prefix[S3_LOGGING_PREFIX_BYTES_MAX + 1];
  enum s3_logging_keys keys;
};

/* Parses a document. If it switches logging on and `w` is not NULL, it writes the text to store. An
 * error may have a static message in *ret_words. */
_must_check_ enum s3_error s3_logging_read(struct slice xml, struct s3_logging *ret,
                                           struct byte_writer *w, const char **ret_words);
/* Writes the key of a log object of `source` whose lines are from the day of `event_ms`. */
void s3_logging_key(const struct s3_logging *l, const struct bucket_info *source,
                    const char *region, uint64_t event_ms, uint64_t delivery_ms, uint64_t unique,
                    char out[OBJECT_KEY_BYTES_MAX + 1]);

#endif
