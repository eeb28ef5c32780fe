/* body.c: the body into windows of stripes; see put.h.
 *
 * A window's buffer: the data units of its stripes one after the other, so that the body is read
 * straight into place, then the parity units. Window `seq` stands in windows[seq % 2]; a window is
 * read, hashed, coded and staged in the order of seq, so each of the four has one counter.
 *
 * Buffers: the first is waited for; the second is only taken where it is free right now, because a
 * PUT that waits for it while it holds the first could be one of many that wait for each other. A
 * window that was staged gives its buffer back while the other is still being read, so that a slow
 * client holds one. Unless buffers are plentiful it holds none: the PUT awaits the bytes (body.h),
 * and its next window has only the stripes that have arrived.
 *
 * Each window costs some twenty thread switches and a disk write for each drive, whatever its size.
 * A long and fast body therefore gets *wide* windows while the loop has few long bodies and
 * buffers to spare. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/put/put.h"
#include "storage/object/quorum/rebuild.h"
#include "storage/protocol/upload_key.h"

/* A body for segments is one window. It may be as large as the two of a body that is staged. */
#define PUT_APPENDED_BYTES_MAX ((uint64_t)PUT_WINDOWS * PUT_WINDOW_DATA_BYTES)
#define WIDE_DATA_BYTES_MAX (4u << 20)
#define WIDE_CHUNK_BYTES_MAX (1u << 20)
#define WIDE_MS_MAX 50 /* at the recent pace, so that no drive seems late */
#define WIDE_ROUND_TRIP_MS_MAX 2
/* More uploads share their thread switches anyway, and uneven windows would empty the MD5 lanes. */
#define WIDE_UPLOADS_MAX 4
#define WIDE_SPARE_TIMES 3 /* The loop must have spare buffers for so many of them. */

void put_buffer_free(struct object_put *put, struct env_buf *buf) {
  if (put->body.on_heap)
    free(buf->data);
  else if (buf->data)
    env_buf_put(put->env, buf);
  *buf = (struct env_buf){0};
}

void put_window_release(struct object_put *put, struct put_window *w) {
  /* A PUT that fails does not wait for its hashes. That window follows when the PUT is freed. */
  if (put_hash_reads(put, w)) return;
  put_stage_leave(w);
  put_buffer_free(put, &w->buf);
}

static bool put_length_known(const struct object_put *put) {
  return put->body.length != BODY_LENGTH_UNKNOWN;
}

uint64_t put_stripe_bytes(const struct object_put *put) {
  return put->code.key.sealed ? stripe_sealed_bytes(&put->profile)
                              : stripe_data_bytes(&put->profile);
}

static struct stripe_geometry put_geometry(const struct object_put *put, uint64_t size) {
  if (put->code.key.sealed) size = stripe_sealed_len(&put->profile, size);
  return stripe_geometry_of(&put->profile, size);
}

/* Returns the stripes of a window: about 1 MiB of data, and never less than an ACCEPT may carry. A
 * small body of unknown length is thus whole in its first window. */
static unsigned put_window_stripes(const struct object_put *put) {
  uint64_t stripe = stripe_data_bytes(&put->profile);
  uint64_t stripes = MIN(MAX(PUT_WINDOW_DATA_BYTES / stripe, 1), PEER_UNITS_MAX);
  uint64_t inline_max = MIN(put->o->inline_max_bytes, (uint64_t)PEER_INLINE_BYTES_MAX);
  stripes = MAX(stripes, MIN(DIV_UP(inline_max, put->profile.unit_bytes), PEER_UNITS_MAX));
  return (unsigned)stripes;
}

void put_body_shape(struct object_put *put) {
  put->shape.stripes = put_window_stripes(put);
  put->shape.stride = put->profile.unit_bytes;
  put->body.read_ms = env_now_ms(put->env);
  if (!put->args.body) put->body.ended = true;
  if (!put_length_known(put)) return;
  struct stripe_geometry g = put_geometry(put, put->body.length);
  put->shape.appended =
      put->body.length <= PUT_APPENDED_BYTES_MAX && object_is_appended(put->o, &g);
  put->shape.is_inline = put->shape.appended || object_is_inline(put->o, &g);
  put->shape.decided = true;
  put->shape.stripes = (unsigned)MIN(put->shape.stripes, MAX(g.stripe_count, 1));
  if (put->shape.appended) put->shape.stripes = (unsigned)g.stripe_count;
  if (g.stripe_count == 1) put->shape.stride = stripe_unit_coded_len(&g, 0);
}

void put_body_reshape(struct object_put *put, uint64_t len) {
  struct stripe_geometry g = put_geometry(put, len);
  put->shape.appended = object_is_appended(put->o, &g);
  put->shape.is_inline = put->shape.appended || object_is_inline(put->o, &g);
}

static size_t put_buffer_of(const struct object_put *put, unsigned stripes) {
  return (size_t)stripes * profile_n(&put->profile) * put->shape.stride;
}

/* Returns the stripes of the next window, unless it becomes a wide one. */
static unsigned put_next_stripes(const struct object_put *put) {
  return put->body.arrived ?: put->shape.stripes;
}

static size_t put_buffer_size(const struct object_put *put) {
  return put_buffer_of(put, put_next_stripes(put));
}

unsigned put_window_room(const struct object_put *put, const struct put_window *w) {
  assert(w->buf.data);
  return (unsigned)(w->buf.size / put_buffer_of(put, 1));
}

size_t put_window_capacity(const struct object_put *put, const struct put_window *w) {
  uint32_t room = put->shape.stride - (put->code.key.sealed ? SEAL_TAG_LEN : 0);
  return (size_t)put_window_room(put, w) * put->profile.k * room;
}

/* Returns the most bytes of the body that the next window should take. The windows get narrow again
 * towards the end, where no further one hides their time and a late drive holds their buffers. */
static uint64_t put_wide_bytes(const struct object_put *put) {
  if (put->body.seq < PUT_WINDOWS || !put_length_known(put) || put->place.background) return 0;
  if (put->o->long_puts > WIDE_UPLOADS_MAX || put->body.arrived || put->compress.on) return 0;
  /* A window waits for its last byte, and a full line never makes up for that. */
  if (key_place_farthest(&put->place)->round_trip_ms > WIDE_ROUND_TRIP_MS_MAX) return 0;
  uint64_t took_ms = MAX(env_now_ms(put->env) - put->body.read_ms, 1);
  if (put->stage.open > 1) took_ms = MAX(took_ms, put->stage.flow.delay_ms);
  uint64_t bytes = MIN(put->body.read_len * WIDE_MS_MAX / took_ms, WIDE_DATA_BYTES_MAX);
  bytes = MIN(bytes, (uint64_t)put->profile.k * WIDE_CHUNK_BYTES_MAX);
  return MIN(bytes, (put->body.length - put->body.size) / 2);
}

/* Gives the window's buffer the width that suits now. Only its growth can fail. */
static void put_window_fit(struct object_put *put, struct put_window *w) {
  uint64_t most = MIN(put_wide_bytes(put) / stripe_data_bytes(&put->profile), PEER_UNITS_MAX);
  size_t spare = env_buf_spare(put->env) + w->buf.size;
  unsigned stripes = put_next_stripes(put);
  while (2 * stripes <= most && WIDE_SPARE_TIMES * put_buffer_of(put, 2 * stripes) <= spare)
    stripes *= 2;
  struct env_buf fitting;
  size_t size = put_buffer_of(put, stripes);
  if (size == w->buf.size) return;
  if (env_buf_try(put->env, size, &fitting)) { /* The old one stays warm for the next upload. */
    env_buf_put(put->env, &w->buf);
    w->buf = fitting;
  } else if (size <= w->buf.size / 2) {
    env_buf_shrink(put->env, &w->buf, size);
  }
}

static void put_buf_ready(struct env_buf_wait *wait, int err) {
  struct object_put *put = container_of(wait, struct object_put, body.buf_wait);
  put->body.buf_waiting = false;
  put->o->starved -= put->body.starved;
  if (err == 0)
    put_window_of(put, put->body.seq)->buf = wait->buf;
  else if (put->body.err == 0)
    put->body.err = err;
  put_unref_advance(put);
}

/* Narrows the next window. A body for segments is then staged; one for the index stays whole. */
static void put_window_narrow(struct object_put *put, unsigned stripes) {
  if (put->shape.appended && stripes < put->shape.stripes) {
    put->shape.appended = put->shape.is_inline = false;
    put->shape.stripes = MIN(put->shape.stripes, put_window_stripes(put));
  }
  put->body.arrived = put->shape.is_inline ? put->shape.stripes : MIN(stripes, put->shape.stripes);
}

static void put_body_arrived(struct object_put *put, size_t bytes) {
  put_window_narrow(put, (unsigned)MIN(bytes / put_stripe_bytes(put), put->shape.stripes));
}

static void put_body_awaited(void *arg, int err, size_t n) {
  struct object_put *put = arg;
  put->body.reading = false;
  if (put->body.err == 0) put->body.err = err;
  if (put->body.err == 0) put_body_arrived(put, n);
  put_unref_advance(put);
}

/* Returns true if the PUT may take a buffer for its next window. */
static bool put_body_await(struct object_put *put) {
  struct body *body = put->args.body;
  if (!body->ops->await || put->body.arrived || put->body.on_heap ||
      env_buf_is_plentiful(put->env, put_buffer_size(put)))
    return true;
  const struct body_want want = {
      .least = put_stripe_bytes(put),
      .most = put->shape.stripes * put_stripe_bytes(put),
      .left = put_length_known(put) ? put->body.length - put->body.size : 0};
  const size_t bytes = body->ops->await(body, want, put_body_awaited, put);
  if (bytes) {
    put_body_arrived(put, bytes);
    return true;
  }
  put->body.reading = true;
  put_ref(put);
  for (unsigned i = 0; i < PUT_WINDOWS; i++)
    if (put->windows[i].state == WINDOW_FREE) put_window_release(put, &put->windows[i]);
  return false;
}

static bool put_window_buffer(struct object_put *put, struct put_window *w) {
  if (w->buf.data) return true;
  struct put_window *other = put_window_of(put, put->body.seq + 1);
  if (other->buf.data && other->state == WINDOW_FREE) {
    w->buf = other->buf;
    other->buf = (struct env_buf){0};
    return true;
  }
  if (other->buf.data)
    return !put->body.on_heap && env_buf_try(put->env, put_buffer_size(put), &w->buf);
  /* The buffer is a whole window where memory is spare, else one stripe. Unless the body was
   * awaited, the first choice is the least width of all later windows. */
  if (put->body.arrived) {
    if (env_buf_try(put->env, put_buffer_size(put), &w->buf)) return true;
    put_window_narrow(put, 1);
  } else if (put->body.seq == 0) {
    if (env_buf_try(put->env, put_buffer_size(put), &w->buf)) return true;
    if (put->shape.appended && put->shape.stripes > 1)
      put->shape.appended = put->shape.is_inline = false;
    if (!put->shape.is_inline) put->shape.stripes = 1;
    /* A completion writes its register while it has the key's latch, and the writers that queue
     * for that may have all buffers. The manifest is on the heap already. */
    put->body.on_heap = put->place.pool != MAP_POOL_SYSTEM &&
                        space_of(&put->place.bucket) == SPACE_UPLOADS && !put->args.import;
  }
  if (put->body.on_heap) {
    const size_t size = put_buffer_size(put);
    w->buf = (struct env_buf){aligned_alloc(4096, DIV_UP(size, 4096) * 4096), size};
    if (!w->buf.data) put->body.err = -ENOMEM;
    return w->buf.data != nullptr;
  }
  const bool slow = put->body.arrived && env_now_ms(put->env) - put->body.read_ms > FLOW_SLOW_MS;
  /* A PUT must not fail because it lets others go first, or has given its buffer back. */
  const bool patient = slow || (put->body.arrived && put->body.seq > 0) || put->body.ended;
  put->body.buf_wait = (struct env_buf_wait){.ready = put_buf_ready,
                                             .size = put_buffer_size(put),
                                             .wait_ms = patient ? 0 : put->o->buffer_wait_ms,
                                             .yields = slow};
  if (env_buf_get(put->env, &put->body.buf_wait)) {
    w->buf = put->body.buf_wait.buf;
    return true;
  }
  put->body.buf_waiting = true;
  put->body.starved = put_pause_starves(put);
  put->o->starved += put->body.starved;
  put_ref(put);
  return false;
}

/* Handles the read of one byte beyond the declared length. The body's framing must end here, with
 * its trailer and checksum. */
static void put_body_probed(struct object_put *put, int err, size_t n) {
  if (err == 0 && n > 0) err = ERR_BODY_INVALID;
  if (err < 0)
    put->body.err = err;
  else
    put->body.ended = true;
}

static void put_body_took(struct object_put *put, size_t n) {
  struct put_window *w = put_window_of(put, put->body.seq);
  bool ended = n < put->body.read_len;
  put->body.size += n;
  if (ended && put_length_known(put)) {
    put->body.err = ERR_BODY_SHORT;
    return;
  }
  if (put->body.size > OBJECT_BYTES_MAX) {
    put->body.err = ERR_BODY_LONG;
    return;
  }
  put->body.ended = ended;
  if (!put->shape.decided) {
    if (ended) put_body_reshape(put, put->body.size);
    put->shape.decided = true;
    put_lag_leave_out(put);
  }
  if (n == 0) {
    w->state = WINDOW_FREE;
    put_window_release(put, w);
    return;
  }
  w->state = WINDOW_READ;
  w->len = n;
  w->stripe_first = (put->body.size - n) / put_stripe_bytes(put);
  w->stripe_count = (unsigned)DIV_UP(n, put_stripe_bytes(put));
  if (put->body.seq == 0) put_compress_consider(put, w);
  if (++put->body.seq == PUT_WINDOWS) put->o->long_puts++;
}

/* Makes an empty window for what the compressor still holds after the body. */
static void put_body_flush(struct object_put *put) {
  struct put_window *w = put_window_of(put, put->body.seq);
  if (!put->body.ended || !put_body_has_more(put) || put->body.buf_waiting || put->body.err < 0)
    return;
  if (put->code.working || put->code.seq < put->body.seq) return;
  if (w->state != WINDOW_FREE || !put_window_buffer(put, w)) return;
  w->state = WINDOW_READ;
  w->len = 0;
  if (++put->body.seq == PUT_WINDOWS) put->o->long_puts++;
}

static void put_body_read_done(void *arg, int err, size_t n) {
  struct object_put *put = arg;
  put->body.reading = false;
  if (put->body.err == 0) {
    if (put->body.probing)
      put_body_probed(put, err, n);
    else if (err < 0)
      put->body.err = err;
    else
      put_body_took(put, n);
  }
  put_unref_advance(put);
}

static void put_body_read(struct object_put *put) {
  if (put->body.ended || put->body.reading || put->body.buf_waiting || put->body.err < 0) return;
  uint8_t *dst = &put->body.probe;
  put->body.probing = put_length_known(put) && put->body.size == put->body.length;
  if (put->body.probing) {
    put->body.read_len = 1;
  } else {
    struct put_window *w = put_window_of(put, put->body.seq);
    if (w->state != WINDOW_FREE || !put_body_await(put) || !put_window_buffer(put, w)) return;
    if (!put->body.on_heap) put_window_fit(put, w);
    w->state = WINDOW_READING;
    dst = w->buf.data;
    put->body.read_ms = env_now_ms(put->env);
    put->body.read_len = put_window_capacity(put, w);
    if (put->body.arrived)
      put->body.read_len = MIN(put->body.read_len, put->body.arrived * put_stripe_bytes(put));
    put->body.arrived = 0;
    if (put_length_known(put))
      put->body.read_len = MIN(put->body.read_len, put->body.length - put->body.size);
  }
  put->body.reading = true;
  put_ref(put);
  put->args.body->ops->read(put->args.body, dst, put->body.read_len, put_body_read_done, put);
}

static void put_body_code(struct object_put *put) {
  struct put_window *w = put_window_of(put, put->code.seq);
  if (put->code.working || put->code.seq == put->body.seq || w->state != WINDOW_READ) return;
  if ((put->code.ciphered || put->compress.on) && put_hashed(put) <= put->code.seq) return;
  put->code.seq++;
  put_code_start(put, w);
}

static void put_body_stage(struct object_put *put) {
  struct put_window *w = put_window_of(put, put->stage.seq);
  if (put->shape.is_inline) return;
  if (w->state == WINDOW_CODED) {
    w->state = WINDOW_STAGING;
    if (w->stripe_count && put_stage_start(put, w) < 0) {
      put_fail(put, ERR_SLOW_DOWN);
      return;
    }
  }
  if (!put_stage_step(put) || w->state != WINDOW_STAGING) return;
  if (put_hashed(put) <= put->stage.seq) return;
  w->state = WINDOW_FREE;
  put->stage.seq++;
  put_stage_leave(w);
  if (put->body.ended || put->body.reading) put_window_release(put, w);
}

bool put_body_step(struct object_put *put) {
  uint64_t staged;
  do { /* what ends here may let another begin */
    staged = put->stage.seq;
    if (put->body.err < 0) {
      put_fail(put, put->body.err);
      return false;
    }
    put_body_flush(put);
    put_hash_step(put);
    put_body_stage(put);
    if (put->state != PUT_BODY) return false;
    put_body_code(put);
    put_body_read(put);
  } while (staged != put->stage.seq || put->body.err < 0);
  if (put_body_has_more(put) || put->code.working || put->code.seq < put->body.seq) return false;
  if (put_hashed(put) < put->body.seq) return false;
  return put->shape.is_inline || (put->stage.seq == put->body.seq && put->stage.open == 0);
}

void put_body_stop(struct object_put *put) {
  if (put->body.reading) put->args.body->ops->cancel(put->args.body);
  if (put->body.buf_waiting) env_buf_cancel(put->env, &put->body.buf_wait);
  if (put->body.err == 0) put->body.err = ERR_CANCELLED;
}
