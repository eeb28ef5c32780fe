/* settings_document.h: reads and edits the stored document that holds a bucket's settings.
 *
 * The document (storage/object/bucket/settings.h) is JSON with one string, called a section, for
 * each setting: {"cors": "<CORSConfiguration ...", ...}. Sections with unknown names are kept. */
#ifndef KOFN_SERVER_S3_META_SETTINGS_DOCUMENT_H
#define KOFN_SERVER_S3_META_SETTINGS_DOCUMENT_H

#include "server/s3/request/op.h"
#include "storage/fiber/fiber.h"

static inline void s3_settings_unrefp(struct s3_settings **settings) {
  s3_settings_unref(*settings);
}

/* Parses a document. Fails with ERR_CORRUPT if a section holds what its PUT would refuse. */
_must_check_ int s3_settings_parse(struct slice text, enum dialect dialect,
                                   struct s3_settings **ret_settings);
/* Writes the document `text` with one section replaced, or removed if value.data is NULL. Writes
 * nothing if no section is left. */
_must_check_ int s3_settings_edit(struct slice text, enum s3_section section, struct slice value,
                                  struct byte_writer *ret);

/* If err is 0, the callback owns one reference to `settings`. */
typedef void (*s3_settings_cb)(void *arg, int err, struct s3_settings *settings);
/* Gets a bucket's settings from the loop's cache or the drives. `cb` runs once: inside this call if
 * they are cached or memory is short, and otherwise after the read. */
void s3_settings_get(struct s3 *s3, const struct bucket_info *bucket, s3_settings_cb cb, void *arg);
_waits_ int await_settings(struct s3 *s3, const struct bucket_info *bucket,
                           struct s3_settings **ret_settings);
/* Sets op->settings and calls `next`, inside this call if they are cached. On an error it answers
 * the request instead. */
void s3_settings_need(struct s3_op *op, void (*next)(struct s3_op *op));

#endif
