/* ops.h: what the files of uploads share (internal).
 *
 * A register is an object without a name of its own in lists: ETag "open" and no bytes; then the
 * name of a version as its ETag, and the manifest as its bytes; then a tombstone, with UPLOAD_DONE
 * where the object was made, without it where the parts are to go (drives see to that). */
#ifndef KOFN_STORAGE_OBJECT_UPLOAD_OPS_H
#define KOFN_STORAGE_OBJECT_UPLOAD_OPS_H

#include "storage/object/get/manifest.h"
#include "storage/object/upload/upload.h"
#include "storage/protocol/attr_set.h"

#define UPLOAD_OPEN "open"
#define UPLOAD_ATTRS "upload-" /* begin so: the register's alone */
#define UPLOAD_DONE UPLOAD_DONE_ATTR
#define UPLOAD_FIRST UPLOAD_FIRST_ATTR
#define UPLOAD_SIZE "upload-size" /* of the object, decimal */
#define UPLOAD_ETAG "upload-etag"
#define UPLOAD_IF "upload-if" /* it was to be written under conditions */

/* Where the registers, and the parts, of a bucket stand. */
struct bucket_info upload_space(const struct bucket_info *bucket, enum key_space space);

/* A version of a part that is not the last one of its number, or that nobody chose. */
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
/* As upload_parts_start, with the versions behind the last ones. */
_must_check_ int upload_all_start(struct object_layer *o, const struct bucket_info *bucket,
                                  struct slice key, const struct id128 *upload, unsigned after,
                                  unsigned limit, upload_all_cb cb, void *arg);

#endif
