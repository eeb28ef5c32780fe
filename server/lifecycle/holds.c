/* holds.c: see holds.h.
 *
 * Only the first site knows which of its buckets has the catalog, so this looks into each. */
#include "server/lifecycle/holds.h"

#include "config/base/alloc.h"
#include "config/base/log.h"
#include "server/json/member.h"
#include "server/s3/history/points.h"
#include "storage/await/iter.h"
#include "storage/loop/wall_clock.h"

static _waits_ void bucket_read(struct holds *holds, struct object_layer *o,
                                const struct bucket_info *bucket) {
  _cleanup_(iter_free) struct iter it = {o, bucket, .prefix = SLICE_LIT(POINTS_HOLD),
                                         .page_items = 1};
  const struct object_version_item *v = iter_next_version(&it);
  if (!json_object_get(holds->by_owner, bucket->owner))
    json_object_set_new(holds->by_owner, bucket->owner, alloc_checked(json_object()));
  json_t *entry = json_object_get(holds->by_owner, bucket->owner);
  if (it.err < 0 && it.err != ERR_NO_SUCH_BUCKET)
    json_object_set_new(entry, "err", alloc_checked(json_integer(it.err)));
  if (!v || v->replica || !slice_eq(v->key, it.prefix)) return;
  if (v->size)
    log_info("lifecycle",
             "older versions do not expire in the backup whose catalog is in %s, until `kofn "
             "site resume REMOTE` has run at the first site",
             bucket->name);
  const char *name = v->size ? "placed_ms" : "released_ms";
  const json_int_t ms = MAX(number_of(entry, name), (json_int_t)v->mtime_ms);
  json_object_set_new(entry, name, alloc_checked(json_integer(ms)));
}

static _waits_ void holds_read(struct holds *holds, struct object_layer *o) {
  _cleanup_(iter_free) struct iter it = {o};
  holds->by_owner = alloc_checked(json_object());
  holds->read_ms = wall_clock_sure_ms();
  for (const struct bucket_info *bucket; (bucket = iter_next_bucket(&it));)
    if (s3_is_backup_id(bucket->owner)) bucket_read(holds, o, bucket);
  holds->err = it.err;
}

_waits_ int hold_find(struct holds *holds, struct object_layer *o, const char *owner,
                      struct hold *ret) {
  if (!holds->by_owner) holds_read(holds, o);
  const json_t *entry = json_object_get(holds->by_owner, owner);
  *ret = (struct hold){(uint64_t)number_of(entry, "placed_ms"),
                       (uint64_t)number_of(entry, "released_ms"), holds->read_ms};
  return holds->err < 0 ? holds->err : (int)number_of(entry, "err");
}

void holds_free(struct holds *holds) {
  json_decref(holds->by_owner);
}
