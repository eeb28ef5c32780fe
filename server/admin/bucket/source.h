/* source.h: reads what a restore must know of one version: all but its bytes. */
#ifndef KOFN_SERVER_ADMIN_BUCKET_SOURCE_H
#define KOFN_SERVER_ADMIN_BUCKET_SOURCE_H

#include "codec/sum/digest.h"
#include "server/s3/meta/changes.h"
#include "server/s3/request/front.h"
#include "storage/protocol/attr_set.h"

/* The key that is being restored. All that it points to outlives the work on it. */
struct restore_scope {
  struct s3 *s3;
  const struct bucket_info *bucket;
  const struct s3_settings *settings;
  struct slice key;
};

static inline struct s3_change restore_change(const struct restore_scope *scope,
                                              enum s3_event_type type) {
  return (struct s3_change){scope->s3,  NULL, scope->bucket, scope->settings,
                            scope->key, type, "kofn:restore"};
}

struct restore_source {
  /* The caller sets these, and zeroes the rest. */
  const struct restore_scope *scope;
  struct object_version version;
  bool wants_parts;
  void (*done)(struct restore_source *s, int err);

  /* Two versions have the same likeness if a client could tell them apart only by id, date and
   * lock. */
  uint8_t likeness[SHA256_LEN];
  const char *obstacle; /* why this host cannot read the bytes, or NULL */
  struct id128 op_id;
  uint64_t size;
  char etag[ETAG_BYTES_MAX + 1];
  struct attr_set attrs; /* those that a new version takes over as they are */
  struct s3_sse sse;
  struct object_key cipher;  /* opens the bytes, unless sse.kind is S3_SSE_NONE */
  struct upload_part *parts; /* NULL unless they are wanted and the version has some */
  unsigned part_count;

  struct object_get *get; /* private */
};

/* If this returns 0, `done` runs once, later. */
_must_check_ int restore_source_read(struct restore_source *s);
/* Frees and wipes what a read has left, also after an error. A zeroed struct is allowed. */
void restore_source_clear(struct restore_source *s);

#endif
