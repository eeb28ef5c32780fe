/* trace.c: upload_trace_start; see ops.h.
 *
 *   READ the version by its name -> READ the traces -> count
 *
 * If a drive drops an object's row, or acks it without storing it, and does not know whether it was
 * chosen, it leaves a trace under the prefix of the upload's parts (rules/parts.c). The row goes
 * and the trace comes in one transaction, so this order of reads misses nothing.
 *
 * A count below Q is not enough to say "never". A conditional write takes a row on 2Q - N drives as
 * its base, and from then on that row has taken effect. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/quorum/gather.h"
#include "storage/object/upload/ops.h"
#include "storage/protocol/slots.h"

struct upload_trace {
  struct object_layer *o;
  struct key_place place, parts;
  struct id128 upload, name;
  struct gather *gather;
  uint32_t replied, seen;
  bool second;
  upload_trace_cb cb;
  void *arg;
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice key;
};

static void trace_end(struct upload_trace *t, int err) {
  unsigned silent = t->place.n - slots_count(t->replied);
  unsigned enough = 2 * t->place.q - t->place.n;
  gather_close(t->gather);
  t->o->running--;
  t->cb(t->arg, err, slots_count(t->seen) + silent >= enough);
  free(t);
}

static void trace_step(void *arg, struct gather *g);

static int trace_ask(struct upload_trace *t) {
  uint8_t prefix[PARTS_PREFIX_LEN];
  parts_prefix(t->place.partition, &t->upload, prefix);
  struct gather_args args = {.place = t->second ? &t->parts : &t->place,
                             .key = t->second ? slice_of(prefix, sizeof prefix) : t->key,
                             .verb = PEER_READ,
                             .ask = slots_all(t->place.n),
                             .by_op = !t->second,
                             .op_id = t->name,
                             .step = trace_step,
                             .arg = t};
  return gather_start(t->o, &args, &t->gather);
}

static void trace_step(void *arg, struct gather *g) {
  struct upload_trace *t = arg;
  if (!gather_done(g)) return;
  slots_foreach(i, g->replied) {
    const struct peer_rows *rows = &g->replies->rows[i];
    bool here = rows->count > 0 || rows->killed_count > 0;
    if (t->second) here = rows->promised.hlc == UINT64_MAX;
    t->seen |= (uint32_t)here << i;
  }
  t->replied &= g->replied;
  if (t->second) {
    trace_end(t, 0);
    return;
  }
  gather_close(TAKE(t->gather));
  t->second = true;
  if (trace_ask(t) < 0) trace_end(t, ERR_UNAVAILABLE);
}

int upload_trace_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct id128 *upload, const struct id128 *name, upload_trace_cb cb,
                       void *arg) {
  struct id128 parts = space_uuid(&bucket->uuid, SPACE_PARTS);
  struct upload_trace *t = calloc(1, sizeof *t);
  if (!t) return -ENOMEM;
  t->o = o;
  t->place = t->parts = object_layer_place(o, bucket->pool, &bucket->uuid, key);
  t->parts.bucket = parts;
  t->upload = *upload;
  t->name = *name;
  t->replied = slots_all(t->place.n);
  t->cb = cb;
  t->arg = arg;
  t->key = slice_copy(t->key_bytes, key);
  int err = trace_ask(t);
  if (err < 0) {
    free(t);
    return err;
  }
  o->running++;
  return 0;
}
