/* stream.c: see stream.h. */
#include "storage/object/get/stream.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/get/compressed.h"
#include "storage/object/get/recoded.h"
#include "storage/object/quorum/stripe_load.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/slots.h"

#define WINDOWS_MAX 2
#define CIPHER_COST_PART 4 /* AES is that much quicker than the hashes that env_work counts in */

struct get_stream {
  /* If one of these two is set, it does the work, and only cb, step and arg are used. */
  struct recoded *recoded;
  struct compressed *compressed;
  struct object_layer *o;
  struct stripe_geometry geometry;
  uint32_t tag_len;    /* at the end of each unit */
  uint64_t per_stripe; /* object bytes in a full stripe */
  struct stripe_reader *reader;
  struct flow own_flow, *flow;
  struct sink *sink;
  get_stream_cb cb;
  void (*step)(void *arg, bool asked_all);
  void *arg;
  uint64_t at, end;                          /* object bytes that are still to be written */
  uint64_t next_stripe, stripes_end;         /* stripes that are still to be read */
  struct stripe_window windows[WINDOWS_MAX]; /* oldest first */
  unsigned held;
  struct slice slices[SINK_SLICES_MAX]; /* of the write that goes on */
  unsigned slice_count;
  uint64_t write_bytes;
  bool reading, sent_any, uncounted;
  bool writing; /* a write or an `await` of the sink is pending */
  int err;
  bool ciphered;
  struct cipher cipher;
  struct env_work work;  /* decrypts what is written next */
  struct env_timer kick; /* a cancel ends the stream from a clean stack */
};

static void stream_window_put(struct get_stream *s) {
  assert(s->held > 0);
  env_buf_put(s->o->env, &s->windows[0].buf);
  s->windows[0] = s->windows[1];
  s->held--;
}

void get_stream_free(struct get_stream *s) {
  if (!s) return;
  if (s->compressed) {
    compressed_free(s->compressed);
    free(s);
    return;
  }
  stripe_reader_close(s->reader);
  while (s->held > 0) stream_window_put(s);
  env_timer_stop(s->o->env, &s->kick);
  cipher_end(&s->cipher);
  free(s);
}

static void stream_end(struct get_stream *s) {
  uint32_t bad = stripe_reader_bad(s->reader);
  get_stream_cb cb = s->cb;
  void *arg = s->arg;
  int err = s->err;
  bool sent_any = s->sent_any;
  get_stream_free(s);
  cb(arg, err, sent_any, bad);
}

/* Describes the next bytes of the oldest window as slices, joining adjacent units. Returns the
 * number of slices, and their length in *ret_bytes. */
static unsigned stream_slices(struct get_stream *s, uint64_t *ret_bytes) {
  const struct stripe_window *w = &s->windows[0];
  uint64_t per_stripe = s->per_stripe, at = s->at;
  unsigned count = 0;
  while (at < s->end) {
    uint64_t stripe = at / per_stripe, within = at % per_stripe;
    if (stripe >= w->first + w->count) break;
    uint32_t unit_len = stripe_unit_coded_len(&s->geometry, stripe) - s->tag_len;
    uint64_t unit = within / unit_len, skip = within % unit_len;
    size_t len = (size_t)MIN(unit_len - skip, s->end - at);
    const uint8_t *data = stripe_window_unit(w, stripe - w->first, unit) + skip;
    if (count > 0 && s->slices[count - 1].data + s->slices[count - 1].len == data) {
      s->slices[count - 1].len += len;
    } else {
      if (count == SINK_SLICES_MAX) break;
      s->slices[count++] = slice_of(data, len);
    }
    at += len;
  }
  *ret_bytes = at - s->at;
  return count;
}

static void stream_advance(struct get_stream *s);

static void stream_written(void *arg, int err) {
  struct get_stream *s = arg;
  s->writing = false;
  if (err < 0) {
    if (s->err == 0) s->err = err;
  } else {
    s->at += s->write_bytes;
    if (!s->uncounted) STAT_ADD(s->o->stats.bytes_out, s->write_bytes);
    const struct stripe_window *w = &s->windows[0];
    if (s->at == s->end || s->at / s->per_stripe >= w->first + w->count) stream_window_put(s);
  }
  stream_advance(s);
}

static void stream_window(void *arg, int err, struct stripe_window *window) {
  struct get_stream *s = arg;
  s->reading = false;
  if (err < 0) {
    if (s->err == 0) s->err = err;
  } else {
    assert(s->held < WINDOWS_MAX && window->first == s->next_stripe);
    s->windows[s->held++] = *window;
    s->next_stripe += window->count;
  }
  stream_advance(s);
}

static void stream_awaited(void *arg, int err) {
  struct get_stream *s = arg;
  s->writing = false;
  if (s->err == 0) s->err = err;
  stream_advance(s);
}

/* Returns how many of the `left` stripes may be read now. */
static uint64_t stream_allowed(struct get_stream *s, uint64_t left) {
  const unsigned window = flow_window_stripes(nullptr, &s->geometry.profile, left);
  if (!s->sink->ops->await ||
      env_buf_is_plentiful(s->o->env, stripe_load_bytes(&s->geometry, s->next_stripe, window)))
    return left;
  if (s->writing) return 0;
  const uint64_t rest = s->end - s->at;
  const size_t room = s->sink->ops->await(s->sink, MIN(s->per_stripe, rest), stream_awaited, s);
  s->writing = room == 0;
  return room >= rest ? left : room / s->per_stripe;
}

static void stream_read(struct get_stream *s) {
  uint64_t left = s->stripes_end - s->next_stripe;
  if (left == 0 || s->reading || s->held == WINDOWS_MAX || (s->writing && s->held == 0)) return;
  s->flow->room = stream_allowed(s, left);
  if (s->flow->room == 0) return;
  if (s->held > 0) {
    s->reading = stripe_reader_read_ahead(s->reader, s->next_stripe, left);
    return;
  }
  s->reading = true;
  stripe_reader_read(s->reader, s->next_stripe, left);
}

static void stream_sink(struct get_stream *s) {
  s->sent_any = true;
  s->sink->ops->write(s->sink, s->slices, s->slice_count, stream_written, s);
}

static void stream_decrypt(struct env_work *work) {
  struct get_stream *s = container_of(work, struct get_stream, work);
  uint64_t at = s->at;
  for (unsigned i = 0; i < s->slice_count; i++) {
    uint8_t *data = (uint8_t *)(uintptr_t)s->slices[i].data; /* of the window, which is ours */
    cipher_apply(&s->cipher, at, data, s->slices[i].len);
    at += s->slices[i].len;
  }
}

static void stream_decrypted(struct env_work *work) {
  struct get_stream *s = container_of(work, struct get_stream, work);
  if (s->err == 0) {
    stream_sink(s);
    return;
  }
  s->writing = false; /* cancelled meanwhile */
  stream_advance(s);
}

static void stream_write(struct get_stream *s) {
  if (s->writing || s->held == 0) return;
  s->slice_count = stream_slices(s, &s->write_bytes);
  assert(s->slice_count > 0);
  s->writing = true;
  if (!s->ciphered) {
    stream_sink(s);
    return;
  }
  s->work = (struct env_work){.run = stream_decrypt,
                              .done = stream_decrypted,
                              .cost_bytes = (size_t)s->write_bytes / CIPHER_COST_PART};
  env_work(s->o->env, &s->work);
}

static void stream_advance(struct get_stream *s) {
  if (s->err < 0 || s->at == s->end) {
    /* A pending write still needs its buffer. The reader absorbs a pending read. */
    if (!s->writing) stream_end(s);
    return;
  }
  stream_write(s);
  stream_read(s);
  if (s->step)
    s->step(s->arg, s->next_stripe == s->stripes_end || stripe_reader_has_asked_all(s->reader));
}

static void stream_kick(struct env_timer *t) {
  stream_advance(container_of(t, struct get_stream, kick));
}

void get_stream_expect(struct get_stream *s) {
  if (s->compressed) s = compressed_frames(s->compressed);
  stripe_reader_expect(s->reader, s->next_stripe, s->stripes_end - s->next_stripe);
}

void get_stream_go(struct get_stream *s) {
  stream_read(s->compressed ? compressed_frames(s->compressed) : s);
}

void get_stream_cancel(struct get_stream *s) {
  if (s->recoded) recoded_cancel(s->recoded);
  if (s->compressed) compressed_cancel(s->compressed);
  if (s->recoded || s->compressed) return;
  if (s->err == 0) s->err = ERR_CANCELLED;
  if (!s->writing) env_timer_start(s->o->env, &s->kick, 0);
}

/* The data chunks that a range touches: all of them unless it stays within one stripe. */
static uint32_t chunks_wanted(const struct get_stream *s) {
  const struct stripe_geometry *g = &s->geometry;
  uint64_t per_stripe = s->per_stripe, stripe = s->at / per_stripe, last = s->end - 1;
  if (last / per_stripe != stripe) return slots_all(g->profile.k);
  uint32_t unit_len = stripe_unit_coded_len(g, stripe) - s->tag_len;
  unsigned from = (unsigned)(s->at % per_stripe / unit_len);
  unsigned to = (unsigned)(last % per_stripe / unit_len);
  return slots_all(to + 1) & ~slots_all(from);
}

static int stream_key(struct get_stream *s, const struct get_stream_args *args) {
  const struct object_key *key = args->cipher_key;
  if (key->sealed) return stripe_reader_unseal(s->reader, key->bytes, args->part, args->row->size);
  s->ciphered = true;
  const struct id128 id = instance_blob(&args->place->bucket, &args->row->data_id);
  return cipher_begin(&s->cipher, key->bytes, &id);
}

static void stream_handed_over_ended(void *arg, int err, bool sent_any, uint32_t bad) {
  struct get_stream *s = arg;
  s->cb(s->arg, err, sent_any, bad);
  free(s);
}

static void stream_handed_over_step(void *arg, bool asked_all) {
  struct get_stream *s = arg;
  if (s->step) s->step(s->arg, asked_all);
}

static int stream_hand_over(struct object_layer *o, struct get_stream_args args,
                            struct get_stream **ret_stream) {
  struct get_stream *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  s->cb = args.cb;
  s->step = args.step;
  s->arg = args.arg;
  args.cb = stream_handed_over_ended;
  args.step = stream_handed_over_step;
  args.arg = s;
  int err = args.row->compressed_len ? compressed_start(o, &args, &s->compressed)
                                     : recoded_start(o, &args, &s->recoded);
  if (err < 0)
    free(s);
  else
    *ret_stream = s;
  return err;
}

int get_stream_start(struct object_layer *o, const struct get_stream_args *args,
                     struct get_stream **ret_stream) {
  bool sealed = args->cipher_key && args->cipher_key->sealed;
  if (sealed != args->row->sealed) return ERR_INVALID;
  if (sealed && !row_may_be_sealed(args->row)) return ERR_INVALID;
  if (args->row->compressed_len || row_is_recoded(args->row))
    return stream_hand_over(o, *args, ret_stream);
  struct stripe_geometry g = row_geometry(args->row);
  assert(args->len > 0 && args->offset < g.size && args->len <= g.size - args->offset);
  struct get_stream *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  s->o = o;
  s->geometry = g;
  s->tag_len = sealed ? SEAL_TAG_LEN : 0;
  s->per_stripe = sealed ? stripe_sealed_bytes(&g.profile) : stripe_data_bytes(&g.profile);
  s->sink = args->sink;
  s->uncounted = args->uncounted;
  s->step = args->step;
  s->cb = args->cb;
  s->arg = args->arg;
  s->at = args->offset;
  s->end = args->offset + args->len;
  s->next_stripe = s->at / s->per_stripe;
  s->stripes_end = (s->end - 1) / s->per_stripe + 1;
  s->kick.fire = stream_kick;
  int err = stripe_reader_open(o, args->place, args->row, args->healthy, chunks_wanted(s),
                               args->inline_chunks, stream_window, s, &s->reader);
  if (err == 0 && args->cipher_key) err = stream_key(s, args);
  if (err < 0) {
    stripe_reader_close(s->reader);
    free(s);
    return err;
  }
  stripe_reader_avoid(s->reader, args->avoid);
  s->flow = args->flow ? args->flow : &s->own_flow;
  stripe_reader_flow(s->reader, s->flow);
  if (args->early)
    get_stream_expect(s);
  else
    stream_read(s);
  *ret_stream = s;
  return 0;
}
