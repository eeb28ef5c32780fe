/* open.h: keeps a version open in a fiber, to read its row and the list of its parts. */
#ifndef KOFN_STORAGE_AWAIT_OPEN_H
#define KOFN_STORAGE_AWAIT_OPEN_H

#include "storage/await/await.h"

/* The caller zeroes it first. It is zero after an error, and `row` is valid until the close. */
struct open_version {
  struct object_get *get;
  const struct row *row;
};
void open_version_close(struct open_version *v);
/* An object_get_ops.found that fills the struct open_version of a struct fiber_wait. */
void await_open_done(void *wait, struct object_get *get, int err, const struct row *row);
_waits_ int await_open(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct object_version *version, bool want_data,
                       struct open_version *ret_open);

struct part_list {
  struct upload_part *parts;
  unsigned count;
};
void part_list_free(struct part_list *list);
/* The version must have a manifest. */
_waits_ int await_version_parts(const struct open_version *v, struct part_list *ret_list);
_waits_ int await_upload_parts(struct object_layer *o, const struct bucket_info *bucket,
                               struct slice key, const struct id128 *upload,
                               struct part_list *ret_list);

#endif
