/* settings.h: one document per bucket: opaque bytes that are changed as a whole.
 *
 * A document is an object of the system pool under an id that is never used again; the bucket's
 * register names the id (struct bucket_info.config; zero: none), and a change is a compare-and-swap
 * of the register. So a gateway that knows a bucket knows which document holds, and may keep it for
 * as long as the register names it. A document that was replaced is removed. */
#ifndef KOFN_STORAGE_OBJECT_BUCKET_SETTINGS_H
#define KOFN_STORAGE_OBJECT_BUCKET_SETTINGS_H

#include "storage/object/object.h"

#define BUCKET_SETTINGS_BYTES_MAX (1u << 20)

typedef void (*bucket_settings_cb)(void *arg, int err, struct slice document);
/* cb runs later, exactly once: 0 and the bytes, which it may use until it returns; ERR_NO_SUCH_KEY
 * where it was replaced meanwhile; ERR_UNAVAILABLE, ERR_CORRUPT. */
void bucket_settings_read(struct object_layer *o, const struct id128 *settings,
                          bucket_settings_cb cb, void *arg);

/* Writes what follows `document` (empty: there is none) into `ret`; nothing written: there shall be
 * none any more. A negative error ends the change and is reported. May run more than once. */
typedef int (*bucket_settings_edit)(void *arg, struct slice document, struct byte_writer *ret);
/* Changes the document of the bucket with this name and uuid. Reported once every gateway goes by
 * it: a second later. 0, ERR_NO_SUCH_BUCKET, ERR_CONFLICT, ERR_UNAVAILABLE, ERR_UNKNOWN_OUTCOME,
 * ERR_TOO_LARGE, or what `edit` returned. `edit` and `cb` run later; `info` as changed. */
void bucket_settings_change(struct object_layer *o, const struct bucket_info *bucket,
                            bucket_settings_edit edit, bucket_cb cb, void *arg);
/* Removes a document whose bucket is gone. Nobody waits for it. */
void bucket_settings_forget(struct object_layer *o, const struct id128 *settings);

#endif
