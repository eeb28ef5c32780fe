/* events.h: puts the events of a change into the queues of the webhooks that its bucket names.
 *
 *   the change is chosen -> (a stamp, if it made no version ->) an entry in each queue -> answer
 *
 * A handler passes the result of its change through one of the s3_announce_* calls. If the change
 * failed or no rule matches, `next` gets the result inside the call. Otherwise it gets it when the
 * events are durable, or gets ERR_UNKNOWN_OUTCOME, so that the client repeats the request. */
#ifndef KOFN_SERVER_S3_META_EVENTS_H
#define KOFN_SERVER_S3_META_EVENTS_H

#include "server/s3/format/event.h"
#include "server/s3/request/op.h"

/* What this points to must live until `next`. */
struct s3_change {
  struct s3 *s3;
  const struct s3_op *op; /* NULL: kofn itself made the change */
  const struct bucket_info *bucket;
  const struct s3_notification *rules; /* NULL: none */
  struct slice key;
  enum s3_event_type type;
  const char *actor; /* without an op, the event's principal; NULL: a lifecycle rule */
};

static inline struct s3_change s3_change_by(const struct s3_op *op, struct slice key,
                                            enum s3_event_type type) {
  return (struct s3_change){op->s3, op, &op->bucket, op->settings->notification, key, type};
}

/* For a new object or a DELETE. In a versioned bucket the latter gets the type of a marker. */
void s3_announce_put(struct s3_change change, const struct object_put_result *result,
                     object_put_cb next, void *arg);
/* For the deletion of one version. `absent_counts` says that the caller will report success even if
 * the version was not there. It may be a repeated request whose first event was lost. */
void s3_announce_kill(struct s3_change change, const struct object_version *version,
                      bool absent_counts, const struct object_kill_result *result,
                      object_kill_cb next, void *arg);
/* For new tags or a new ACL. */
void s3_announce_amend(struct s3_change change, const struct object_version *version,
                       object_amend_cb next, void *arg);

/* The `parse` of the bucket setting (settings_table.h). */
enum s3_error s3_notification_take(struct s3_op *op, struct slice body, struct byte_writer *w);

#endif
