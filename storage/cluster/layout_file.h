/* layout_file.h: a layout as hosts store it and hand it on (docs/internals/members.md).
 *
 *   format u8 | cluster id | the first membership text with its NUL, str32 | layout str32 | CRC32C
 *
 * The text never changes. A joining host needs it, for drives and HELLO know the cluster by it. */
#ifndef KOFN_STORAGE_CLUSTER_LAYOUT_FILE_H
#define KOFN_STORAGE_CLUSTER_LAYOUT_FILE_H

#include "storage/protocol/layout.h"

#define LAYOUT_FILE "layout"

/* It never changes, so threads may share it. */
struct layout_file {
  struct id128 cluster_id;
  const char *canonical;
  struct slice encoded; /* the layout, in `bytes` */
  struct placement *layout;
  unsigned holds; /* besides its maker's */
  size_t len;
  uint8_t bytes[] _counted_by_(len);
};

/* These three return ERR_CORRUPT for a layout or members that cannot be decoded or do not fit. */
_must_check_ int layout_file_get(struct slice bytes, struct layout_file **ret_file);
_must_check_ int layout_file_make(const struct id128 *cluster_id, const char *canonical,
                                  struct slice layout, struct layout_file **ret_file);
_must_check_ int layout_file_read(const char *dir, struct layout_file **ret_file);
/* Replaces the file durably. Returns -ENOENT unless `dir` has an entry with the name `beside`.
 * That is NULL for the state directory, which also gets a spare for a full disk. */
_must_check_ int layout_file_write(const struct layout_file *f, const char *dir,
                                   const char *beside);
/* These two accept NULL. */
struct layout_file *layout_file_hold(struct layout_file *f);
void layout_file_free(struct layout_file *f);

#endif
