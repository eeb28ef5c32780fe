/* open.c: see open.h. */
#include "storage/await/open.h"

#include "storage/object/upload/upload.h"

void open_version_close(struct open_version *v) {
  if (v->get) object_get_close(TAKE(v->get));
}

void await_open_done(void *wait, struct object_get *get, int err, const struct row *row) {
  struct open_version *v = ((struct fiber_wait *)wait)->result;
  *v = err == 0 ? (struct open_version){get, row} : (struct open_version){0};
  fiber_done(wait, err);
}

_waits_ int await_open(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct object_version *version, bool want_data,
                       struct open_version *ret_open) {
  static const struct object_get_ops ops = {.found = await_open_done};
  struct fiber_wait wait = FIBER_WAIT(ret_open);
  struct object_get *get;
  return fiber_await(
      &wait, object_get_version_start(o, bucket, key, version, want_data, &ops, &wait, &get));
}

void part_list_free(struct part_list *list) {
  free(list->parts);
}

static void parts_done(void *wait, int err, const struct upload_part *parts, unsigned count) {
  struct part_list *list = ((struct fiber_wait *)wait)->result;
  if (err == 0) *list = (struct part_list){xmemdup(parts, count * sizeof *parts), count};
  fiber_done(wait, err);
}

_waits_ int await_version_parts(const struct open_version *v, struct part_list *ret_list) {
  struct fiber_wait wait = FIBER_WAIT(ret_list);
  object_get_parts(v->get, parts_done, &wait);
  const int err = fiber_await(&wait, 0);
  for (unsigned i = 0; err == 0 && i < ret_list->count; i++)
    object_get_open_part(v->get, &ret_list->parts[i]);
  return err;
}

static void upload_parts_done(void *wait, int err, const struct upload_part *parts, unsigned count,
                              bool truncated) {
  parts_done(wait, err, parts, count);
}

_waits_ int await_upload_parts(struct object_layer *o, const struct bucket_info *bucket,
                               struct slice key, const struct id128 *upload,
                               struct part_list *ret_list) {
  struct fiber_wait wait = FIBER_WAIT(ret_list);
  return fiber_await(&wait, upload_parts_start(o, bucket, key, upload, 0, PART_NUMBER_MAX,
                                               upload_parts_done, &wait));
}
