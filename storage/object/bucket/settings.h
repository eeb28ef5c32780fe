/* settings.h: stores one settings document for each bucket, as opaque bytes that change as a whole.
 *
 * A document is an object of the system pool under an id that is never used again. The bucket's
 * register names that id (bucket_info.settings), and a change is a compare-and-swap of the
 * register. A gateway may therefore keep a document for as long as the register names it, and a
 * bucket without one costs no read. The gateway that replaces a document removes the old one. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_SETTINGS_H
#define KOFN_STORAGE_OBJECT_BUCKET_SETTINGS_H

#include "storage/object/object.h"

#define BUCKET_SETTINGS_BYTES_MAX (1u << 20)
/* The key of a document in this set is its id in hex. */
extern const struct id128 bucket_settings_set;

typedef void (*bucket_settings_cb)(void *arg, int err, struct slice document);
/* Reads a document. cb runs once, later, and may use the bytes until it returns. The errors are
 * ERR_NO_SUCH_KEY if the document was replaced meanwhile, ERR_UNAVAILABLE and ERR_CORRUPT. */
void bucket_settings_read(struct object_layer *o, const struct id128 *settings,
                          bucket_settings_cb cb, void *arg);

/* Writes the new document into `ret`, given the old one. An empty document means none, in both
 * directions. A negative result ends the change with that error. The function may run more than
 * once. */
typedef int (*bucket_settings_edit)(void *arg, struct slice document, struct byte_writer *ret);
/* Changes the document of the bucket with this name and uuid. `edit` and `cb` run later. cb gets
 * the changed `info` after the change, when every gateway obeys it. The errors are
 * ERR_NO_SUCH_BUCKET, ERR_CONFLICT, ERR_UNAVAILABLE, ERR_UNKNOWN_OUTCOME, ERR_TOO_LARGE and those
 * of `edit`. */
void bucket_settings_change(struct object_layer *o, const struct bucket_info *bucket,
                            bucket_settings_edit edit, bucket_cb cb, void *arg);
/* Also gives the bucket this dialect, in the same step. */
void bucket_settings_change_dialect(struct object_layer *o, const struct bucket_info *bucket,
                                    enum dialect dialect, bucket_settings_edit edit, bucket_cb cb,
                                    void *arg);
/* Removes a document whose bucket is gone. The caller does not wait for it. */
void bucket_settings_forget(struct object_layer *o, const struct id128 *settings);

#endif
