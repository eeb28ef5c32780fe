/* compressed.c: see compressed.h. The inner stream does not end during its write. A failed write
 * stops it, and `stops` tells that from an error. */
#include "storage/object/get/compressed.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/compress.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "storage/object/memory_io.h"

constexpr size_t BATCH_BYTES = 8 * COMPRESS_BLOCK_BYTES;
/* Skipping through so many bytes of frames is quicker than a second trip to the drives. */
constexpr uint64_t SKIP_BYTES_MAX = 256u << 10;
/* Drives keep the chunks of a replaced object only while they are fetched now and then. */
constexpr uint64_t WINDOW_MS_MAX = 15'000;

struct compressed {
  struct object_layer *o;
  struct get_stream_args outer;
  struct decompressor blocks;
  uint64_t frames_end; /* behind the last frame that the range needs */
  struct memory_sink index;
  bool sent_any, stops, awaiting;
  int err;
  uint32_t bad;
  struct {
    struct key_place place;
    struct row row;
    struct object_key key;
    struct stripe_reader_inline inline_chunks; /* Their bytes live until the end. */
    struct sink sink;
    struct get_stream *stream;
  } inner;
  struct {
    struct slice rest;
    const struct slice *next, *end;
    sink_cb cb;
    void *arg;
    uint64_t began_ms;
  } write; /* of the inner stream */
  struct {
    struct env_work work;
    struct env_buf buf;
    bool on_heap;
    struct slice plain;
    int err;
  } batch;
  struct env_timer later; /* ends a write from a clean stack */
};

static void advance(struct compressed *c);

static void note_error(struct compressed *c, int err) {
  if (c->err == 0) c->err = err == -ENOMEM ? ERR_SLOW_DOWN : err;
}

/* Returns the plain bytes of the range in the next block. */
static size_t block_len(const struct compressed *c) {
  const struct decompressor *d = &c->blocks;
  return MIN(d->end - d->at, COMPRESS_BLOCK_BYTES - d->at % COMPRESS_BLOCK_BYTES);
}

/* ---- one write of the inner stream ---- */

static bool write_has_more(const struct compressed *c) {
  return c->blocks.at < c->blocks.end && (c->write.rest.len || c->write.next < c->write.end);
}

static void batch_decode(struct env_work *work) {
  struct compressed *c = container_of(work, struct compressed, batch.work);
  uint8_t *room = c->batch.buf.data, *end = room + c->batch.buf.size;
  while (c->batch.err == 0 && write_has_more(c) && room + COMPRESS_BLOCK_BYTES <= end) {
    struct slice plain = {};
    if (!c->write.rest.len) c->write.rest = *c->write.next++;
    c->batch.err = decompressor_take(&c->blocks, &c->write.rest, room, &plain);
    if (!c->batch.plain.len) c->batch.plain.data = plain.data;
    c->batch.plain.len += plain.len;
    if (plain.len) room += COMPRESS_BLOCK_BYTES;
  }
}

static void batch_sent(void *arg, int err) {
  struct compressed *c = arg;
  if (c->batch.on_heap)
    free(c->batch.buf.data);
  else
    env_buf_put(c->o->env, &c->batch.buf);
  note_error(c, err);
  advance(c);
}

static void batch_decoded(struct env_work *work) {
  struct compressed *c = container_of(work, struct compressed, batch.work);
  note_error(c, c->batch.err);
  if (c->err < 0 || !c->batch.plain.len) {
    batch_sent(c, 0);
    return;
  }
  c->sent_any = true;
  STAT_ADD(c->o->stats.bytes_out, c->batch.plain.len);
  c->outer.sink->ops->write(c->outer.sink, &c->batch.plain, 1, batch_sent, c);
}

static void sink_ready(void *arg, int err) {
  struct compressed *c = arg;
  c->awaiting = false;
  note_error(c, err);
  if (!c->inner.stream) advance(c);
}

/* Returns false if the inner stream must stop. */
static bool batch_start(struct compressed *c) {
  struct env *env = c->o->env;
  struct sink *sink = c->outer.sink;
  const uint64_t left = c->blocks.end - c->blocks.at;
  const size_t blocks = DIV_UP(c->blocks.at % COMPRESS_BLOCK_BYTES + left, COMPRESS_BLOCK_BYTES);
  const size_t size = MIN(blocks * COMPRESS_BLOCK_BYTES, BATCH_BYTES);
  if (c->err < 0 || env_now_ms(env) - c->write.began_ms > WINDOW_MS_MAX) return false;
  c->batch = (typeof(c->batch)){.work = {.run = batch_decode, .done = batch_decoded}};
  c->batch.on_heap = !env_buf_is_plentiful(env, size) || !env_buf_try(env, size, &c->batch.buf);
  if (c->batch.on_heap) {
    c->awaiting = sink->ops->await && !sink->ops->await(sink, block_len(c), sink_ready, c);
    if (c->awaiting) return false;
    c->batch.buf = (struct env_buf){malloc(COMPRESS_BLOCK_BYTES), COMPRESS_BLOCK_BYTES};
    if (!c->batch.buf.data) note_error(c, -ENOMEM);
    if (!c->batch.buf.data) return false;
  }
  c->batch.work.cost_bytes = MIN(c->batch.buf.size, c->blocks.size) / 2;
  env_work(env, &c->batch.work);
  return true;
}

static void write_begin(struct sink *sink, const struct slice *slices, unsigned count, sink_cb cb,
                        void *arg) {
  struct compressed *c = container_of(sink, struct compressed, inner.sink);
  c->write = (typeof(c->write)){{}, slices, slices + count, cb, arg, env_now_ms(c->o->env)};
  c->stops = !batch_start(c);
  if (c->stops) env_timer_start(c->o->env, &c->later, 0);
}

/* Room for a block lets the inner stream read one stripe. */
static size_t write_await(struct sink *sink, size_t least, sink_cb cb, void *arg) {
  struct compressed *c = container_of(sink, struct compressed, inner.sink);
  struct sink *out = c->outer.sink;
  if (!out->ops->await) return SIZE_MAX;
  return out->ops->await(out, block_len(c), cb, arg) ? least : 0;
}

/* ---- the inner streams ---- */

static void inner_step(void *arg, bool asked_all) {
  struct compressed *c = arg;
  if (c->outer.step) c->outer.step(c->outer.arg, asked_all && !c->index.bytes.max);
}

/* Takes the ends of the frames from the entries that index_start has asked for. */
static int index_apply(struct compressed *c) {
  struct decompressor *d = &c->blocks;
  const struct byte_writer *entries = &c->index.bytes;
  const uint64_t frames_len = c->frames_end;
  d->block = d->at / COMPRESS_BLOCK_BYTES;
  d->offset = load_be64(entries->data);
  if (compress_index_len(d->end) < compress_index_len(d->size))
    c->frames_end = load_be64(entries->data + entries->len - COMPRESS_ENTRY_BYTES);
  return c->frames_end <= frames_len ? 0 : ERR_CORRUPT;
}

static void inner_ended(void *arg, int err, bool sent_any, uint32_t bad) {
  struct compressed *c = arg;
  c->inner.stream = nullptr;
  c->bad |= bad;
  if (err == 0 && c->index.bytes.max)
    err = index_apply(c);
  else if (err == 0 && c->blocks.at < c->blocks.end)
    err = ERR_CORRUPT;
  if (!c->stops) note_error(c, err);
  byte_writer_free(&c->index.bytes);
  c->index.bytes.max = 0;
  decompressor_free(&c->blocks);
  advance(c);
}

static int inner_start(struct compressed *c, uint64_t offset, uint64_t end, struct sink *sink) {
  struct get_stream_args args = c->outer;
  if (offset >= end) return ERR_CORRUPT;
  args.offset = offset;
  args.len = end - offset;
  args.part |= SEAL_PART_COMPRESSED;
  args.uncounted = true;
  args.sink = sink;
  args.step = inner_step;
  args.cb = inner_ended;
  args.arg = c;
  c->stops = c->outer.early = false;
  return get_stream_start(c->o, &args, &c->inner.stream);
}

static int frames_start(struct compressed *c) {
  return inner_start(c, c->blocks.offset, c->frames_end, &c->inner.sink);
}

/* Reads the entries from that of the first block to the one behind the last block. */
static int index_start(struct compressed *c) {
  const struct decompressor *d = &c->blocks;
  const uint64_t first = d->at / COMPRESS_BLOCK_BYTES * COMPRESS_ENTRY_BYTES;
  const uint64_t end =
      MIN(compress_index_len(d->end) + COMPRESS_ENTRY_BYTES, compress_index_len(d->size));
  memory_sink_init(&c->index, c->o->env, end - first);
  return inner_start(c, c->frames_end + first, c->frames_end + end, &c->index.sink);
}

/* ---- what comes next ---- */

static void finish(struct compressed *c) {
  if (c->err == ERR_CORRUPT) {
    char id[ID128_HEX_LEN + 1];
    id128_hex(&c->inner.row.data_id, id);
    log_error("object", "block %llu of the compressed blob %s is damaged",
              (unsigned long long)c->blocks.block, id);
    STAT_ADD(c->o->stats.crc_failures, 1);
    c->err = ERR_UNAVAILABLE;
  }
  c->outer.cb(c->outer.arg, c->err, c->sent_any, c->bad);
  compressed_free(c);
}

static void advance(struct compressed *c) {
  const bool done = c->blocks.at == c->blocks.end;
  if (c->write.cb) {
    const bool has_more = write_has_more(c);
    if (has_more && !c->stops && batch_start(c)) return;
    c->stops = has_more || done || c->err < 0;
    TAKE(c->write.cb)(c->write.arg, c->stops ? ERR_CANCELLED : 0);
    return;
  }
  if (c->awaiting) return;
  if (c->err == 0 && !done) note_error(c, frames_start(c));
  if (!c->inner.stream) finish(c);
}

static void later_fired(struct env_timer *t) {
  advance(container_of(t, struct compressed, later));
}

int compressed_start(struct object_layer *o, const struct get_stream_args *args,
                     struct compressed **ret_stream) {
  static const struct sink_ops ops = {write_begin, write_await};
  const struct row *row = args->row;
  struct compressed *c = calloc(1, sizeof *c);
  if (!c) return -ENOMEM;
  c->o = o;
  c->blocks = (struct decompressor){row->size, args->offset, args->offset + args->len};
  c->frames_end = row->compressed_len - compress_index_len(row->size);
  c->inner.place = *args->place;
  c->inner.row = row_of_compressed(row);
  c->inner.sink.ops = &ops;
  c->later.fire = later_fired;
  c->outer = *args;
  c->outer.place = &c->inner.place;
  c->outer.row = &c->inner.row;
  if (args->inline_chunks) c->inner.inline_chunks = *args->inline_chunks;
  c->outer.inline_chunks = &c->inner.inline_chunks;
  if (args->cipher_key) c->inner.key = *args->cipher_key;
  if (args->cipher_key) c->outer.cipher_key = &c->inner.key;
  const bool skips = args->len == row->size || c->frames_end <= SKIP_BYTES_MAX;
  const int err = skips ? frames_start(c) : index_start(c);
  if (err < 0)
    compressed_free(c);
  else
    *ret_stream = c;
  return err;
}

void compressed_cancel(struct compressed *c) {
  note_error(c, ERR_CANCELLED);
  if (c->inner.stream) get_stream_cancel(c->inner.stream);
}

void compressed_free(struct compressed *c) {
  get_stream_free(c->inner.stream);
  explicit_bzero(&c->inner.key, sizeof c->inner.key);
  free(c);
}

struct get_stream *compressed_frames(struct compressed *c) {
  return c->inner.stream;
}
