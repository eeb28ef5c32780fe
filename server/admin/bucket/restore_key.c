/* restore_key.c: see restore_key.h.
 *
 *   read the old version -> is the newest like it? -> any Deny? -> write it again, or a marker
 *
 * The write has the condition that the version which the list showed is still the newest. */
#include "server/admin/bucket/restore_key.h"

#include <errno.h>
#include <stdlib.h>

#include "server/admin/bucket/rewrite.h"

struct restore_key {
  const struct restore_order *order;
  restore_key_cb cb;
  void *arg;
  struct env_timer soon;
  struct restore_source then, newest;
  struct rewrite *rewrite;
  bool cancelled;
};

static bool key_deletes(const struct restore_key *k) {
  return k->order->then.kind != VERSION_OBJECT;
}

static void key_report(struct restore_key *k, enum restore_outcome outcome, const char *why) {
  restore_source_clear(&k->then);
  restore_source_clear(&k->newest);
  k->cb(k->arg, outcome, why);
  free(k);
}

static void key_end(struct restore_key *k, int err) {
  if (err == ERR_PRECONDITION || err == ERR_CONFLICT)
    key_report(k, RESTORE_RACED, NULL);
  else if (err < 0)
    key_report(k, RESTORE_FAILED, err_words(err));
  else
    key_report(k, key_deletes(k) ? RESTORE_DELETED : RESTORE_RESTORED, NULL);
}

static void key_written(void *arg, const struct object_put_result *result) {
  struct restore_key *k = arg;
  k->rewrite = NULL;
  key_end(k, result->err);
}

static int key_write_start(struct restore_key *k) {
  const struct restore_order *o = k->order;
  const struct write_conditions unchanged = {.if_none_match_any = o->newest.kind == VERSION_NONE,
                                             .has_if_newest = o->newest.kind != VERSION_NONE,
                                             .if_newest = o->newest.name.op_id};
  if (!key_deletes(k)) return rewrite_start(&k->then, &unchanged, key_written, k, &k->rewrite);
  struct object_put *put;
  const struct object_put_args marker = {
      .bucket = o->scope.bucket, .key = o->scope.key, .kind = ROW_TOMB, .conditions = unchanged};
  return s3_change_put(restore_change(&o->scope, S3_EVENT_DELETE), &marker, key_written, k, &put);
}

static void key_checked(void *arg, int err) {
  struct restore_key *k = arg;
  if (err < 0) {
    key_report(k, RESTORE_FAILED,
               err == ERR_REFUSED ? "a policy denies this access key the change" : err_words(err));
  } else if (k->order->late) {
    key_report(k, RESTORE_RACED, NULL);
  } else if (k->then.obstacle) {
    key_report(k, RESTORE_FAILED, k->then.obstacle);
  } else if (k->order->dry_run) {
    key_end(k, 0);
  } else {
    err = k->cancelled ? ERR_CANCELLED : key_write_start(k);
    if (err < 0) key_end(k, err);
  }
}

static void key_write(struct restore_key *k) {
  const struct restore_order *o = k->order;
  deny_check_restore(o->deny, o->scope.key, key_deletes(k) ? NULL : &o->then.name, key_checked, k);
}

static void key_has_newest(struct restore_source *s, int err) {
  struct restore_key *k = container_of(s, struct restore_key, newest);
  if (err < 0)
    key_end(k, err == ERR_NO_SUCH_VERSION ? ERR_PRECONDITION : err);
  else if (memcmp(s->likeness, k->then.likeness, sizeof s->likeness) == 0)
    key_report(k, RESTORE_UNCHANGED, NULL);
  else
    key_write(k);
}

static void key_has_then(struct restore_source *s, int err) {
  struct restore_key *k = container_of(s, struct restore_key, then);
  const struct restore_order *o = k->order;
  if (err == 0 && (o->newest.kind != VERSION_OBJECT || strcmp(o->newest.etag, s->etag) != 0)) {
    key_write(k);
    return;
  }
  k->newest = (struct restore_source){&o->scope, o->newest.name, false, key_has_newest};
  if (err == 0) err = restore_source_read(&k->newest);
  if (err < 0) key_end(k, err);
}

static void key_begin(struct env_timer *timer) {
  struct restore_key *k = container_of(timer, struct restore_key, soon);
  const struct restore_order *o = k->order;
  if (key_deletes(k)) {
    key_write(k);
    return;
  }
  k->then = (struct restore_source){&o->scope, o->then.name, !o->dry_run, key_has_then};
  int err = restore_source_read(&k->then);
  if (err < 0) key_end(k, err);
}

int restore_key_start(const struct restore_order *order, restore_key_cb cb, void *arg,
                      struct restore_key **ret_key) {
  struct restore_key *k = malloc(sizeof *k);
  if (!k) return -ENOMEM;
  *k = (struct restore_key){order, cb, arg, .soon.fire = key_begin};
  env_timer_start(order->scope.s3->objects->env, &k->soon, 0);
  *ret_key = k;
  return 0;
}

void restore_key_cancel(struct restore_key *k) {
  k->cancelled = true;
  if (k->rewrite) rewrite_cancel(k->rewrite);
}
