/* transfer.c: see transfer.h. */
#include "server/admin/bucket/transfer.h"

#include <stdio.h>

#include "storage/await/iter.h"
#include "storage/object/quota/limits.h"

/* What one owner's limits say about a bucket. */
struct limit_entry {
  const struct bucket_info *bucket;
  bool exists, owner_has_quota;
  struct quota_amount most;
};

static void limit_read_done(void *wait, int err, struct limits *limits) {
  struct limit_entry *e = ((struct fiber_wait *)wait)->result;
  if (err == 0) {
    const struct bucket_limit *found = limits_find(limits, &e->bucket->uuid);
    e->exists = found != nullptr;
    e->most = found ? found->most : QUOTA_UNLIMITED;
    e->owner_has_quota = quota_is_set(&limits->most);
    free(limits);
  }
  fiber_done(wait, err);
}

static _waits_ int limit_read(struct object_layer *o, const char *owner, struct limit_entry *e) {
  struct fiber_wait wait = FIBER_WAIT(e);
  return fiber_await(&wait, limits_read_start(o, owner, limit_read_done, &wait));
}

static _waits_ int limit_edit(struct object_layer *o, const char *owner, struct limits_edit edit) {
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  return fiber_await(&wait, limits_change_start(o, owner, &edit, fiber_done, &wait));
}

static _waits_ int limit_enter(struct object_layer *o, const char *owner,
                               const struct limit_entry *old) {
  struct limit_entry e = {old->bucket};
  const int err = limit_read(o, owner, &e);
  if (err < 0) return err;
  if (memcmp(&e.most, &old->most, sizeof e.most) == 0 && (e.exists || !e.owner_has_quota)) return 0;
  return limit_edit(o, owner,
                    (struct limits_edit){old->bucket->uuid, .sets = {true, true}, .most = old->most,
                                         .adopts = true});
}

/* It looks at all owners, because a repeated transfer no longer knows the previous one. Any edit
 * drops the buckets that an owner does not have. */
static _waits_ int limits_drop_others(struct object_layer *o, const struct bucket_info *b,
                                      const char *owner) {
  _cleanup_(iter_free) struct iter it = {o, .set = &quota_set,
                                         .prefix = SLICE_LIT(LIMITS_KEY_PREFIX)};
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    char other[CONFIG_CANONICAL_ID_LEN + 1];
    struct limit_entry e = {b};
    snprintf(other, sizeof other, "%.*s", (int)(item->key.len - it.prefix.len),
             (const char *)item->key.data + it.prefix.len);
    if (strcmp(other, owner) == 0) continue;
    int err = limit_read(o, other, &e);
    if (err == 0 && e.exists) err = limit_edit(o, other, (struct limits_edit){0});
    if (err < 0) return err;
  }
  return it.err;
}

_waits_ int bucket_transfer(struct object_layer *o, const struct bucket_info *b,
                            const char *owner) {
  struct limit_entry old = {b};
  int err = limit_read(o, b->owner, &old);
  if (err == 0) err = limit_enter(o, owner, &old);
  if (err < 0) return err;
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  bucket_set_owner(o, b, owner, await_bucket_done, &wait);
  err = fiber_await(&wait, 0);
  /* A change of the new owner's limits just before the swap may have dropped the entry. */
  if (err == 0) err = limit_enter(o, owner, &old);
  return err < 0 ? err : limits_drop_others(o, b, owner);
}
