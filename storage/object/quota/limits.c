/* limits.c: see limits.h.
 *
 *   a change:  read the document -> list the buckets -> compare-and-swap -> rest -> once more
 *
 * The second pass enters the buckets that were made and filled before every gateway knew of the
 * owner's quota. */
#include "storage/object/quota/limits.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/bucket/notice.h"
#include "storage/object/doc/doc.h"

#define LIMITS_FORMAT 1
#define HEAD_BYTES (1 + CONFIG_NAME_BYTES_MAX + 16)
#define ENTRY_BYTES (16 + 1 + 16)
#define LIMITS_BYTES_MAX (HEAD_BYTES + LIMITS_BUCKETS_MAX * ENTRY_BYTES)
static_assert(LIMITS_BYTES_MAX <= DOC_BYTES_MAX, "the limits are one document");
#define KEY_BYTES (sizeof LIMITS_KEY_PREFIX + CONFIG_CANONICAL_ID_LEN)
#define CHANGE_TRIES 8
#define CHANGE_BACKOFF_MS 100
#define CHANGE_PAGE 1000

const struct id128 quota_set = {
    {'k', 'o', 'f', 'n', ' ', 'q', 'u', 'o', 't', 'a', ' ', 'b', 'o', 'o', 'k', 's'}};

static struct slice limits_key(const char *owner, char out[KEY_BYTES]) {
  snprintf(out, KEY_BYTES, LIMITS_KEY_PREFIX "%s", owner);
  return slice_str(out);
}

const struct bucket_limit *limits_find(const struct limits *limits, const struct id128 *uuid) {
  for (unsigned i = 0; i < limits->count; i++)
    if (bucket_is_same(&limits->buckets[i].uuid, uuid)) return &limits->buckets[i];
  return nullptr;
}

/* ---- reading ---- */

static struct quota_amount amount_get(struct byte_reader *r) {
  struct quota_amount a;
  for (unsigned i = 0; i < QUOTA_KINDS; i++) a.of[i] = get_u64(r);
  return a;
}

int limits_decode(struct slice text, const char *etag, struct limits **ret_limits) {
  unsigned count = text.len < HEAD_BYTES ? 0 : (unsigned)((text.len - HEAD_BYTES) / ENTRY_BYTES);
  if (text.len && (text.len != HEAD_BYTES + count * ENTRY_BYTES || text.data[0] != LIMITS_FORMAT))
    return ERR_CORRUPT;
  struct limits *l = calloc(1, sizeof *l + count * sizeof *l->buckets);
  if (!l) return -ENOMEM;
  *ret_limits = l;
  l->most = QUOTA_UNLIMITED;
  if (!text.len) return 0;
  struct byte_reader r = byte_reader_of(slice_of(text.data + 1, text.len - 1));
  snprintf(l->etag, sizeof l->etag, "%s", etag);
  memcpy(l->name, get_bytes(&r, CONFIG_NAME_BYTES_MAX).data, CONFIG_NAME_BYTES_MAX);
  l->most = amount_get(&r);
  for (l->count = 0; l->count < count; l->count++) {
    struct bucket_limit *b = &l->buckets[l->count];
    b->uuid = get_id(&r);
    b->pool = get_u8(&r);
    b->most = amount_get(&r);
  }
  return 0;
}

struct reading {
  limits_cb cb;
  void *arg;
};

static void reading_done(void *arg, int err, struct slice text, const char *etag) {
  struct reading *r = arg;
  struct limits *limits = nullptr;
  if (err == 0 || err == ERR_NO_SUCH_KEY) err = limits_decode(text, etag, &limits);
  r->cb(r->arg, err, limits);
  free(r);
}

int limits_read_start(struct object_layer *o, const char *owner, limits_cb cb, void *arg) {
  char key[KEY_BYTES];
  struct reading *r = malloc(sizeof *r);
  if (!r) return -ENOMEM;
  *r = (struct reading){cb, arg};
  int err = doc_read_start(o, &quota_set, limits_key(owner, key), reading_done, r);
  if (err < 0) free(r);
  return err;
}

/* ---- changing ---- */

struct change {
  struct object_layer *o;
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  struct limits_edit edit;
  struct limits_batch batch; /* Its edits are `edit`, unless `listed` is set. */
  bool listed, edits;
  void (*cb)(void *arg, int err);
  void *arg;
  struct env_timer timer;
  unsigned tries;

  /* One pass. */
  struct limits *old;
  struct byte_writer text;
  bool names_all, adds;
};

static void change_report(struct change *c, int err) {
  c->o->running--;
  c->cb(c->arg, err);
  free(c->old);
  byte_writer_free(&c->text);
  free(c);
}

static _waits_ void change_tell(void *arg) {
  struct change *c = arg;
  caches_void(c->o, CACHED_QUOTAS);
  env_timer_start(c->o->env, &c->timer, 0);
}

static void change_written(void *arg, int err) {
  struct change *c = arg;
  bool raced = err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_CONFLICT;
  uint32_t dice;
  env_random(c->o->env, &dice, sizeof dice);
  if ((raced || err == ERR_UNKNOWN_OUTCOME) && ++c->tries < CHANGE_TRIES) {
    env_timer_start(c->o->env, &c->timer, dice % (CHANGE_BACKOFF_MS * c->tries));
  } else if (err == 0 && c->edits && !c->listed) {
    c->edits = false;
    if (fiber_start(c->o->env, nullptr, "quota", change_tell, c) < 0)
      env_timer_start(c->o->env, &c->timer, LIMITS_FRESH_MS);
  } else {
    change_report(c, raced ? ERR_CONFLICT : err);
  }
}

static struct quota_amount change_applied(const struct change *c, const struct id128 *bucket,
                                          struct quota_amount most) {
  for (unsigned n = 0; c->edits && n < c->batch.edit_count; n++) {
    const struct limits_edit *edit = &c->batch.edits[n];
    for (unsigned i = 0; i < QUOTA_KINDS; i++)
      if (edit->sets[i] && bucket_is_same(bucket, &edit->bucket)) most.of[i] = edit->most.of[i];
  }
  return most;
}

static void amount_put(struct byte_writer *w, const struct quota_amount *a) {
  for (unsigned i = 0; i < QUOTA_KINDS; i++) put_u64(w, a->of[i]);
}

static void change_write(struct change *c) {
  char key[KEY_BYTES];
  const char *etag = c->old->etag[0] ? c->old->etag : nullptr;
  struct slice text = {0};
  if (c->names_all || c->text.len > HEAD_BYTES) text = slice_of(c->text.data, c->text.len);
  if ((!c->edits && !c->adds) || (!text.data && !etag)) {
    change_written(c, 0);
    return;
  }
  int err =
      doc_write_start(c->o, &quota_set, limits_key(c->owner, key), text, etag, change_written, c);
  if (err < 0) change_report(c, err);
}

static void change_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                          bool truncated) {
  struct change *c = arg;
  for (unsigned i = 0; i < count; i++) {
    const struct bucket_info *b = &buckets[i];
    const bool adopted = c->edit.adopts && bucket_is_same(&b->uuid, &c->edit.bucket);
    if (strcmp(b->owner, c->owner) != 0 && !adopted) continue;
    const struct bucket_limit *old = limits_find(c->old, &b->uuid);
    struct quota_amount most = change_applied(c, &b->uuid, old ? old->most : QUOTA_UNLIMITED);
    if (!c->names_all && !quota_is_set(&most)) continue;
    c->adds = c->adds || !old || !limit_names_instance(old, b);
    put_id(&c->text, &b->uuid);
    put_u8(&c->text, (uint8_t)b->pool);
    amount_put(&c->text, &most);
  }
  if (err < 0 || c->text.failed)
    change_report(c, err < 0 ? err : ERR_TOO_LARGE);
  else if (truncated)
    bucket_list_any(c->o, slice_str(buckets[count - 1].name), CHANGE_PAGE, change_listed, c);
  else
    change_write(c);
}

/* Returns whether the caller's list has every instance that the document names. If not, the
 * document may be newer than the list. */
static bool change_list_suffices(const struct change *c) {
  unsigned found = 0;
  for (unsigned i = 0; i < c->batch.bucket_count; i++) {
    const struct bucket_limit *old = limits_find(c->old, &c->batch.buckets[i].uuid);
    found += old && limit_names_instance(old, &c->batch.buckets[i]);
  }
  return c->listed && found == c->old->count;
}

/* An earlier round of this change may have stored the edit. */
static bool change_is_stale(const struct change *c) {
  const struct bucket_limit *listed = limits_find(c->old, &c->edit.bucket);
  const struct quota_amount is = id128_is_zero(&c->edit.bucket) ? c->old->most
                                 : listed                       ? listed->most
                                                                : QUOTA_UNLIMITED;
  return memcmp(&is, &c->edit.was, sizeof is) != 0 && memcmp(&is, &c->edit.most, sizeof is) != 0;
}

static void change_read(void *arg, int err, struct limits *old) {
  struct change *c = arg;
  free(c->old);
  c->old = old;
  if (err == 0 && c->edits && c->edit.expects && change_is_stale(c)) err = ERR_PRECONDITION;
  if (err < 0 || (!c->edits && !quota_is_set(&old->most) && !old->count)) {
    change_report(c, err);
    return;
  }
  struct quota_amount most = change_applied(c, &(struct id128){{0}}, old->most);
  c->names_all = quota_is_set(&most);
  c->adds = false;
  c->text.len = 0;
  put_u8(&c->text, LIMITS_FORMAT);
  const char *name = old->name;
  for (unsigned i = 0; i < c->batch.edit_count; i++)
    if (c->batch.edits[i].name[0]) name = c->batch.edits[i].name;
  put_bytes(&c->text, slice_of(name, CONFIG_NAME_BYTES_MAX));
  amount_put(&c->text, &most);
  if (change_list_suffices(c))
    change_listed(c, 0, c->batch.buckets, c->batch.bucket_count, false);
  else
    bucket_list_any(c->o, (struct slice){0}, CHANGE_PAGE, change_listed, c);
}

static void change_pass(struct env_timer *t) {
  struct change *c = container_of(t, struct change, timer);
  int err = limits_read_start(c->o, c->owner, change_read, c);
  if (err < 0) change_report(c, err);
}

static struct change *change_new(struct object_layer *o, const char *owner,
                                 void (*cb)(void *arg, int err), void *arg) {
  struct change *c = malloc(sizeof *c);
  if (!c) return nullptr;
  *c = (struct change){.o = o, .cb = cb, .arg = arg, .timer.fire = change_pass};
  c->text.max = LIMITS_BYTES_MAX;
  snprintf(c->owner, sizeof c->owner, "%s", owner);
  o->running++;
  env_timer_start(o->env, &c->timer, 0);
  return c;
}

int limits_change_start(struct object_layer *o, const char *owner, const struct limits_edit *edit,
                        void (*cb)(void *arg, int err), void *arg) {
  struct change *c = change_new(o, owner, cb, arg);
  if (!c) return -ENOMEM;
  if (edit) c->edit = *edit;
  c->edits = edit;
  c->batch = (struct limits_batch){.edits = &c->edit, .edit_count = c->edits};
  return 0;
}

int limits_batch_start(struct object_layer *o, const char *owner, const struct limits_batch *batch,
                       void (*cb)(void *arg, int err), void *arg) {
  struct change *c = change_new(o, owner, cb, arg);
  if (!c) return -ENOMEM;
  c->batch = *batch;
  c->edits = batch->edit_count > 0;
  c->listed = true;
  return 0;
}
