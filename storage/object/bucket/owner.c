/* owner.c: changes the owner in a bucket's register (object.h). */
#include <stdio.h>

#include "storage/object/bucket/change.h"
#include "storage/protocol/instance.h"

struct owner_change {
  struct bucket_change change;
  struct bucket_info asked; /* the bucket as the caller has seen it */
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
};

static _waits_ int owner_attempt(struct bucket_change *c) {
  const struct owner_change *v = container_of(c, struct owner_change, change);
  struct bucket_info *b = &c->row.info;
  const int err = bucket_row_read(c->o, v->asked.name, &c->row);
  if (err < 0) return err;
  if (!bucket_is_same(&b->uuid, &v->asked.uuid)) return ERR_NO_SUCH_BUCKET;
  if (b->state != BUCKET_ACTIVE) return ERR_BUCKET_DELETING;
  if (strcmp(b->owner, v->owner) == 0) return 0;
  if (strcmp(b->owner, v->asked.owner) != 0 || b->move.phase != MOVE_NONE) return ERR_CONFLICT;
  memcpy(b->owner, v->owner, sizeof b->owner);
  return bucket_change_swap(c, ROW_PUT);
}

static _waits_ int owner_run(struct bucket_change *c) {
  const int err = bucket_change_retry(c, BUCKET_CHANGE_TRIES, owner_attempt);
  if (err == 0) bucket_change_await_caches(c);
  return err < 0 && c->unknown ? ERR_UNKNOWN_OUTCOME : err;
}

void bucket_set_owner(struct object_layer *o, const struct bucket_info *bucket, const char *owner,
                      bucket_cb cb, void *arg) {
  struct owner_change v = {{o, cb, arg}, *bucket};
  snprintf(v.owner, sizeof v.owner, "%s", owner);
  bucket_change_start(&v.change, sizeof v, owner_run);
}
