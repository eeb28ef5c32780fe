/* recoded.c: see recoded.h. The inner stream does not end during its write, so the work and the
 * caller's sink are idle when it does. */
#include "storage/object/get/recoded.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/unseal.h"
#include "codec/unseal_range.h"
#include "config/base/err.h"
#include "storage/protocol/instance.h"

#define OPEN_COST_PART 4 /* AES is that much quicker than the hashes that env_work counts in */

struct recoded {
  struct object_layer *o;
  struct sink *out;
  get_stream_cb cb;
  void *arg;
  struct unseal_range range;
  bool sent_any, cancelled;
  int out_err;
  uint32_t bad;
  struct {
    struct key_place place;
    struct row row;
    struct get_stream_args args;
    struct sink sink;
    struct get_stream *stream;
  } inner;
  struct {
    struct slice rest;
    const struct slice *next, *end;
    sink_cb cb;
    void *arg;
    struct env_work work;
    struct slice plain;
    int err;
  } write; /* of the inner stream */
  struct unseal_search search;
};

static bool write_has_more(const struct recoded *r) {
  return r->write.rest.len > 0 || r->write.next < r->write.end;
}

static void write_open(struct env_work *work) {
  struct recoded *r = container_of(work, struct recoded, write.work);
  do {
    if (r->write.rest.len == 0) r->write.rest = *r->write.next++;
    r->write.err = unseal_range_take(&r->range, &r->write.rest, &r->write.plain);
  } while (r->write.err == 0 && r->write.plain.len == 0 && write_has_more(r));
}

static void write_sent(void *arg, int err) {
  struct recoded *r = arg;
  r->out_err = err;
  if (err == 0 && write_has_more(r))
    env_work(r->o->env, &r->write.work);
  else
    r->write.cb(r->write.arg, err);
}

static void write_opened(struct env_work *work) {
  struct recoded *r = container_of(work, struct recoded, write.work);
  if (r->cancelled || r->write.plain.len == 0) {
    r->write.cb(r->write.arg, r->cancelled ? ERR_CANCELLED : r->write.err);
    return;
  }
  r->sent_any = true;
  r->search.tries = 0;
  r->bad |= r->inner.args.avoid;
  r->out->ops->write(r->out, &r->write.plain, 1, write_sent, r);
}

static void write_begin(struct sink *sink, const struct slice *slices, unsigned count, sink_cb cb,
                        void *arg) {
  struct recoded *r = container_of(sink, struct recoded, inner.sink);
  r->write.rest = (struct slice){0};
  r->write.next = slices;
  r->write.end = slices + count;
  r->write.cb = cb;
  r->write.arg = arg;
  r->write.work =
      (struct env_work){.run = write_open,
                        .done = write_opened,
                        .cost_bytes = MIN(r->inner.args.len, UNSEAL_BATCH_BYTES) / OPEN_COST_PART};
  env_work(r->o->env, &r->write.work);
}

static size_t write_await(struct sink *sink, size_t least, sink_cb cb, void *arg) {
  struct sink *out = container_of(sink, struct recoded, inner.sink)->out;
  return out->ops->await ? out->ops->await(out, least, cb, arg) : SIZE_MAX;
}

static int inner_start(struct recoded *r) {
  struct get_stream_args *args = &r->inner.args;
  args->avoid = r->search.avoid;
  unseal_range_rewind(&r->range, &args->offset, &args->len);
  int err = get_stream_start(r->o, args, &r->inner.stream);
  args->inline_chunks = nullptr; /* The caller lends them to the start only. */
  return err;
}

static bool inner_start_again(struct recoded *r) {
  if (!r->search.tries) STAT_ADD(r->o->stats.crc_failures, 1);
  return unseal_search_next(&r->search, &r->inner.row.profile, env_now_ms(r->o->env),
                            r->o->peer_timeout_ms) &&
         inner_start(r) == 0;
}

static void recoded_free(struct recoded *r) {
  unseal_range_end(&r->range);
  free(r);
}

static void inner_ended(void *arg, int err, bool sent_any, uint32_t bad) {
  struct recoded *r = arg;
  const bool searches = err == ERR_CORRUPT || (err == ERR_UNAVAILABLE && r->inner.args.avoid);
  (void)sent_any;
  r->bad |= bad & ~r->inner.args.avoid;
  if (searches && r->out_err == 0) {
    if (!r->cancelled && inner_start_again(r)) return;
    err = r->cancelled ? ERR_CANCELLED : ERR_UNAVAILABLE;
  }
  r->cb(r->arg, err, r->sent_any, r->bad);
  recoded_free(r);
}

int recoded_start(struct object_layer *o, const struct get_stream_args *args,
                  struct recoded **ret_recoded) {
  static const struct sink_ops ops = {write_begin, write_await};
  const struct row *row = args->row;
  const struct id128 id = instance_blob(&args->place->bucket, &row->data_id);
  const struct seal_blob blob = stripe_seal_blob(&id, args->part);
  struct recoded *r = malloc(sizeof *r);
  if (!r) return -ENOMEM;
  *r = (struct recoded){.o = o, .out = args->sink, .cb = args->cb, .arg = args->arg};
  r->range =
      (struct unseal_range){.size = row->size, .at = args->offset, .end = args->offset + args->len};
  r->inner.place = *args->place;
  r->inner.row = (struct row){
      .kind = ROW_PUT, .data_id = row->data_id, .profile = row->profile, .size = row_blob_len(row)};
  r->inner.sink.ops = &ops;
  r->inner.args = (struct get_stream_args){.place = &r->inner.place,
                                           .row = &r->inner.row,
                                           .healthy = args->healthy,
                                           .inline_chunks = args->inline_chunks,
                                           .uncounted = args->uncounted,
                                           .sink = &r->inner.sink,
                                           .cb = inner_ended,
                                           .arg = r};
  int err = unseal_range_begin(&r->range, args->cipher_key->bytes, &blob);
  if (err == 0) err = inner_start(r);
  if (err < 0) {
    recoded_free(r);
    return err;
  }
  *ret_recoded = r;
  return 0;
}

void recoded_cancel(struct recoded *r) {
  r->cancelled = true;
  get_stream_cancel(r->inner.stream);
}
