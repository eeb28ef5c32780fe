/* compress.c: replaces the bytes of a window with those of the compressed blob; see put.h.
 *
 * The first window decides for the whole blob: by a sample, and then by what it really saves. From
 * there on a window is read and hashed as usual. Then its bytes go into the compressor, and it is
 * refilled with the whole stripes that have come out, which may be none. The rest waits on the heap
 * for the next window. What the last one has no room for gets further windows without a body. */
#include "storage/object/put/put.h"
#include "storage/protocol/level.h"

/* Below this, compression would cost a small request more than a twentieth of its time. */
constexpr size_t BODY_BYTES_MIN = 32u << 10;
/* Between two windows, a PUT keeps up to a stripe, a block and the index on the heap. Beyond so
 * many on a loop, a long body is stored as it is. */
constexpr unsigned LONG_PUTS_MAX = 64;

static bool body_is_read(const struct object_put *put) {
  return put->body.ended || put->body.size == put->body.length;
}

void put_compress_consider(struct object_put *put, const struct put_window *first) {
  struct put_compress *c = &put->compress;
  const bool is_long = !body_is_read(put);
  if (!c->allowed || !put->o->level || *put->o->level < LEVEL_COMPRESSION) return;
  if (MIN(put->body.length, is_long ? UINT64_MAX : first->len) < BODY_BYTES_MIN) return;
  if (is_long && put->o->compressing_puts == LONG_PUTS_MAX) return;
  if (!compress_is_promising(slice_of(first->buf.data, first->len))) return;
  c->on = true;
  c->stream = compressor_empty();
  c->counted = is_long;
  put->o->compressing_puts += is_long;
}

void put_compress_prepare(struct object_put *put) {
  put->compress.last = body_is_read(put) && put->code.seq == put->body.seq;
}

int put_compress_run(struct object_put *put, struct put_window *w) {
  struct put_compress *c = &put->compress;
  struct compressor *stream = &c->stream;
  const struct slice plain = slice_of(w->buf.data, w->len);
  const int err = c->finished ? 0 : compressor_add(stream, plain, c->last);
  if (err < 0) return err;
  c->finished = c->last;
  if (put->code.seq == 1 && !compress_saves_enough(stream->size, stream->len)) return 0;
  put_sum(put, plain.data, plain.len);
  const uint64_t stripe = put_stripe_bytes(put);
  w->len = MIN(stream->out.len, put_window_capacity(put, w));
  if (!c->finished) w->len -= w->len % stripe;
  w->stripe_first = (stream->len - stream->out.len) / stripe;
  w->stripe_count = (unsigned)DIV_UP(w->len, stripe);
  compressor_take(stream, w->buf.data, w->len);
  return 1;
}

void put_compress_done(struct object_put *put, const struct put_window *w) {
  struct put_compress *c = &put->compress;
  if (!c->finished || c->stream.out.len) return;
  c->len = c->stream.len;
  if (w->stripe_first == 0) put_body_reshape(put, c->len);
}

void put_compress_free(struct object_put *put) {
  put->o->compressing_puts -= put->compress.counted;
  put->compress.on = put->compress.counted = false;
  compressor_free(&put->compress.stream);
}
