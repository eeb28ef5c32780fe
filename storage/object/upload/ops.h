/* ops.h: what the files of this folder share.
 *
 * A register is an object that lists of objects do not show. At first it has the ETag "open" and no
 * bytes. Then it has the name of a version as its ETag and the manifest as its bytes. In the end it
 * is a tombstone, with UPLOAD_DONE if the object was made; without that, the drives drop the
 * parts. */
#ifndef KOFN_STORAGE_OBJECT_UPLOAD_OPS_H
#define KOFN_STORAGE_OBJECT_UPLOAD_OPS_H

#include "storage/object/get/manifest.h"
#include "storage/object/upload/upload.h"
#include "storage/protocol/attr_set.h"

#define UPLOAD_ATTRS "upload-" /* begin so: the register's alone */
#define UPLOAD_DONE UPLOAD_DONE_ATTR
#define UPLOAD_FIRST UPLOAD_FIRST_ATTR
#define UPLOAD_SIZE "upload-size" /* of the object, decimal */
#define UPLOAD_ETAG "upload-etag"
#define UPLOAD_NOTE "upload-note" /* for the feed, in case an abort finishes the complete */
#define UPLOAD_IF "upload-if"     /* it was to be written under conditions */

/* Returns the space of a bucket's registers or parts in the form of a bucket. */
struct bucket_info upload_space(const struct bucket_info *bucket, enum key_space space);

/* A version of a part that the client replaced or did not list. */
struct upload_old {
  unsigned number;
  struct id128 op_id;
};
struct upload_all {
  struct upload_part *parts; /* the receiver's to free, like old */
  unsigned count;
  struct upload_old *old;
  unsigned old_count;
  bool truncated;
};
typedef void (*upload_all_cb)(void *arg, int err, const struct upload_all *all);
/* Works like upload_parts_start, and also reports the replaced versions of parts. */
_must_check_ int upload_all_start(struct object_layer *o, const struct bucket_info *bucket,
                                  struct slice key, const struct id128 *upload, unsigned after,
                                  unsigned limit, upload_all_cb cb, void *arg);

/* Finds out whether the version that an upload was to become may once have been chosen. On success
 * `maybe` has the answer. The error is ERR_UNAVAILABLE. */
typedef void (*upload_trace_cb)(void *arg, int err, bool maybe);
/* `name` is the version's op_id. Call this only when no gateway proposes it any more and Q drives
 * would refuse a late ACCEPT, because they have promised or have a later chosen row. */
_must_check_ int upload_trace_start(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, const struct id128 *upload,
                                    const struct id128 *name, upload_trace_cb cb, void *arg);

#endif
