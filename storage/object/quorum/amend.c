/* amend.c: other attributes for a version that is there (object.h).
 *
 *   promise round -> the base is the version that is meant -> ACCEPT of its row with the new
 *                    attributes, at the promised version, as a re-proposal (settle.c)
 *
 * The row keeps op_id and data_id: it is the same S3 version. Drives know rows that share
 * their data from settling, and keep a chunk while any row names it. No write is lost: one that was
 * or may be chosen below the promise is the base, and another version there ends the amendment; one
 * above it stays the newer one. A drive without a chunk gets it rebuilt, so that a key which can be
 * read can be amended. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/digests.h"
#include "storage/object/object.h"
#include "storage/object/quorum/promise.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/attr_set.h"
#include "storage/protocol/feed/note.h"

struct object_amend {
  struct object_layer *o;
  struct key_place place;
  uint8_t key_bytes[KEY_BYTES_MAX];
  struct slice key;
  struct id128 op_id;
  struct version read, proposed;
  uint64_t mtime_ms;
  struct attr_set attrs;
  struct version mark; /* the last one that it has passed on */
  struct promise promise;
  unsigned rounds;
  bool maybe; /* a drive may have accepted */
  object_amend_cb cb;
  void *arg;
  size_t note_len;
  uint8_t note[] _counted_by_(note_len);
};

static void amend_end(struct object_amend *a, int err) {
  object_amend_cb cb = a->cb;
  void *arg = a->arg;
  if (a->maybe && err < 0 && err != ERR_PRECONDITION) err = ERR_UNKNOWN_OUTCOME;
  if (err == ERR_UNAVAILABLE || err == ERR_UNKNOWN_OUTCOME) STAT_ADD(a->o->stats.unavailable, 1);
  promise_close(&a->promise);
  a->o->running--;
  attr_set_free(&a->attrs);
  free(a);
  cb(arg, err);
}

static void amend_settled(void *arg, int err) {
  struct object_amend *a = arg;
  if (err == ERR_PROMISED && a->rounds < OBJECT_RESOLVE_TRIES)
    promise_start(&a->promise, a->rounds++);
  else
    amend_end(a, err == ERR_PROMISED ? ERR_CONFLICT : err);
}

static void amend_killed(void *arg, int err) {
  struct object_amend *a = arg;
  if (err < 0)
    amend_end(a, err);
  else
    promise_start(&a->promise, a->rounds++);
}

/* The caller has seen encrypted checksums decrypted, or not at all, so they come from the base. */
static int amend_encode(struct object_amend *a, const struct row *row, uint8_t **ret_bytes,
                        size_t *ret_len) {
  const bool encrypted = digests_head_of(row).text[0] != 0;
  struct attr attrs[ATTR_COUNT_MAX] = {0}, attr;
  unsigned count = 0;
  for (unsigned i = 0; i < a->attrs.count; i++)
    if (!encrypted || !digests_is_checksum(a->attrs.attrs[i].name))
      attrs[count++] = a->attrs.attrs[i];
  for (size_t at = 0; encrypted && row_attr(row, &at, &attr);) {
    if (!digests_is_checksum(attr.name)) continue;
    if (count == ATTR_COUNT_MAX) return ERR_TOO_LARGE;
    attrs[count++] = attr;
  }
  return row_encode(row, attrs, count, &a->place.bucket, a->key, ret_bytes, ret_len);
}

static int amend_propose(struct object_amend *a) {
  const struct classification *base = &a->promise.base;
  struct id128 bucket = a->place.bucket;
  struct row row = base->row;
  uint8_t *bytes;
  size_t len;
  if (a->note_len) {
    const struct id128 stamp = version_as_id(&a->promise.ver);
    feed_note_stamp(a->note, &stamp);
    feed_note_time(a->note, env_date_ms(a->o->env));
  }
  row.note = slice_of(a->note, a->note_len);
  if (a->mtime_ms) row.mtime_ms = a->mtime_ms;
  int err = amend_encode(a, &row, &bytes, &len);
  if (err < 0) return err;
  err = row_decode(slice_of(bytes, len), &bucket, a->key, &row);
  if (err == 0)
    err = settle_start_write(a->o, &a->place, a->key, &row, &a->promise.ver, base->healthy,
                             amend_settled, a);
  free(bytes);
  if (err == 0) a->maybe = true;
  a->proposed = a->promise.ver;
  return err;
}

/* A newer version is being deleted: what the key holds is known once that is finished. */
static int amend_finish_kill(struct object_amend *a) {
  const struct classification *base = &a->promise.base;
  if (version_cmp(&base->row.ver, &a->mark) < 0) a->rounds = 0; /* progress */
  a->mark = base->row.ver;
  if (a->rounds >= OBJECT_RESOLVE_TRIES) return ERR_CONFLICT;
  return settle_start(a->o, &a->place, a->key, &base->row, &base->row.ver, 0, 0, amend_killed, a);
}

/* New tags must not bring back the ACL that another amendment has replaced meanwhile. */
static bool amend_is_stale(const struct object_amend *a) {
  const struct version *base = &a->promise.base.row.ver;
  return !version_is_zero(&a->read) && version_cmp(base, &a->read) != 0 &&
         version_cmp(base, &a->proposed) != 0;
}

/* The amendment's note replaces that of its base. If only this made the base chosen, the feed would
 * never report the PUT. A row that the caller has read is chosen. */
static bool amend_would_hide_base(const struct object_amend *a) {
  const struct classification *base = &a->promise.base;
  return version_is_zero(&a->read) && !a->maybe && base->verdict == VERDICT_UNDETERMINED &&
         base->row.note.len;
}

/* Starts the settle that follows from the base, or returns the error to end with. */
static int amend_decide(struct object_amend *a) {
  const struct classification *base = &a->promise.base;
  if (base->verdict == VERDICT_UNDETERMINED && base->row.kind == ROW_KILLED)
    return amend_finish_kill(a);
  if (base->verdict == VERDICT_ABSENT || base->row.kind != ROW_PUT ||
      !id128_eq(&base->row.op_id, &a->op_id))
    return ERR_PRECONDITION;
  if (amend_is_stale(a)) return ERR_OVERTAKEN;
  return amend_would_hide_base(a) ? ERR_CONFLICT : amend_propose(a);
}

static void amend_promised(struct promise *p, int err) {
  struct object_amend *a = container_of(p, struct object_amend, promise);
  if (err == 0) err = amend_decide(a);
  if (err < 0)
    amend_end(a, err);
  else
    promise_close(p);
}

int object_amend_start(struct object_layer *o, const struct object_amend_args *args,
                       object_amend_cb cb, void *arg) {
  if (args->key.len == 0 || args->key.len > KEY_BYTES_MAX) return ERR_INVALID;
  struct object_amend *a = calloc(1, sizeof *a + args->note.len);
  if (!a) return -ENOMEM;
  int err = attr_set_copy(&a->attrs, args->attrs, args->attr_count);
  if (err < 0) {
    free(a);
    return err;
  }
  a->key = slice_copy(a->key_bytes, args->key);
  a->note_len = args->note.len;
  if (args->note.len) memcpy(a->note, args->note.data, args->note.len);
  a->o = o;
  a->place = object_layer_place(o, args->bucket->pool, &args->bucket->uuid, a->key);
  a->op_id = args->op_id;
  a->read = args->read;
  a->mtime_ms = args->mtime_ms;
  a->promise = (struct promise){.o = o,
                                .place = &a->place,
                                .key = a->key,
                                .done = amend_promised,
                                .latch = args->latch,
                                .thorough = true,
                                .admits = true};
  a->cb = cb;
  a->arg = arg;
  o->running++;
  promise_start(&a->promise, a->rounds++);
  return 0;
}
