/* changes.h: says which consumers of the feed want a change, and writes its note.
 *
 * Every write of a bucket's object, version or register goes with the note of its change. The
 * drives then record it with their votes, so nothing is left to do after the write. */
#ifndef KOFN_SERVER_S3_META_CHANGES_H
#define KOFN_SERVER_S3_META_CHANGES_H

#include "server/s3/format/event.h"
#include "server/s3/request/op.h"
#include "storage/protocol/feed/note.h"

#define S3_EVENT_NONE S3_EVENT_TYPES

struct s3_change {
  struct s3 *s3;
  const struct s3_op *op; /* NULL: kofn itself makes the change */
  const struct bucket_info *bucket;
  const struct s3_settings *settings;
  struct slice key;
  enum s3_event_type type; /* In a versioned bucket a DELETE gets the type of a marker. */
  const char *actor;       /* without an op, the event's principal */
  const struct object_version *version; /* of a change in a register, and of a kill */
  bool in_register;
  struct latch *latch; /* as in object_stamp_start */
};

static inline struct s3_change s3_change_by(const struct s3_op *op, struct slice key,
                                            enum s3_event_type type) {
  return (struct s3_change){op->s3, op, &op->bucket, op->settings, key, type, .latch = op->latch};
}

/* The caller zeroes `note`, and frees it once the write has started. ret_bytes borrows from it, and
 * is empty if no consumer wants the change. The error is -ENOMEM. */
_must_check_ int s3_change_note(const struct s3_change *change, enum feed_kind kind,
                                struct byte_writer *note, struct slice *ret_bytes);

/* These work like object_put_start and upload_complete_start, with the change's note. Where
 * the configuration has remotes, a PUT looks at the settings again after its body, so what the
 * change points to must live until cb. */
_must_check_ int s3_change_put(struct s3_change change, const struct object_put_args *args,
                               object_put_cb cb, void *arg, struct object_put **ret_put);
struct upload_complete_args;
struct upload_complete_result;
_must_check_ int s3_change_complete(struct s3_change change,
                                    const struct upload_complete_args *args,
                                    void (*cb)(void *arg, const struct upload_complete_result *),
                                    void *arg);

#endif
