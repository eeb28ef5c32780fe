/* versioning.c: enabling and suspending the versioning of a bucket.
 *
 *   read the register -> compare-and-swap -> wait until no gateway believes the old state -> answer
 *
 * A gateway writes by what it believes of the bucket, for a second at most. Until the answer a PUT
 * may thus still be written the old way; after it none is, so that a client that has enabled
 * versioning never loses a version that it wrote afterwards. */
#include "storage/object/bucket/change.h"
#include "storage/object/bucket_cache.h"

struct versioning_change {
  struct bucket_change change;
  enum bucket_versioning to;
  bool has_settings;
  struct id128 settings; /* the document that allows it */
};

static _waits_ int versioning_attempt(struct bucket_change *c) {
  const struct versioning_change *v = container_of(c, struct versioning_change, change);
  const int err = bucket_row_read(c->o, c->row.info.name, &c->row);
  if (err < 0) return err;
  if (c->row.info.state != BUCKET_ACTIVE) return ERR_BUCKET_DELETING;
  if (v->has_settings && !id128_eq(&c->row.info.settings, &v->settings)) return ERR_CONFLICT;
  /* Another gateway or our own lost write may have set it a moment ago, so the answer waits too. */
  if (c->row.info.versioning == v->to) return 0;
  c->row.info.versioning = v->to;
  return bucket_change_swap(c, ROW_PUT);
}

static _waits_ int versioning_run(struct bucket_change *c) {
  const int err = bucket_change_retry(c, BUCKET_CHANGE_TRIES, versioning_attempt);
  if (err == 0) bucket_change_await_caches(c);
  bucket_cache_changed(c->o, slice_str(c->row.info.name));
  return err == ERR_UNAVAILABLE && c->unknown ? ERR_UNKNOWN_OUTCOME : err;
}

void bucket_set_versioning(struct object_layer *o, struct slice name,
                           enum bucket_versioning versioning, const struct id128 *settings,
                           bucket_cb cb, void *arg) {
  struct versioning_change v = {{o, cb, arg}, versioning, settings != nullptr};
  if (settings) v.settings = *settings;
  v.change.err = bucket_name_fits(name) ? 0 : ERR_NO_SUCH_BUCKET;
  if (v.change.err == 0) bucket_name_copy(v.change.row.info.name, name);
  bucket_change_start(&v.change, sizeof v, versioning_run);
}
