/* compress.c: see compress.h. */
#include "codec/compress.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <zstd.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"

constexpr int LEVEL = 1;
constexpr uint32_t FRAME_IS_RAW = 1u << 31;
constexpr size_t SAMPLE_RUNS = 8;
constexpr size_t SAMPLE_RUN_BYTES = 512;
constexpr size_t SAMPLE_BYTES = SAMPLE_RUNS * SAMPLE_RUN_BYTES;

/* ---- the contexts of a thread ---- */

static pthread_key_t encoder_key, decoder_key;

static void encoder_free(void *context) {
  ZSTD_freeCCtx(context);
}

static void decoder_free(void *context) {
  ZSTD_freeDCtx(context);
}

[[gnu::constructor]] static void keys_create(void) {
  if (pthread_key_create(&encoder_key, encoder_free) ||
      pthread_key_create(&decoder_key, decoder_free))
    abort();
}

/* Returns the length of the zstd frame, or 0 if it would exceed `room` or memory is short. */
static size_t zstd_encode(struct slice plain, uint8_t *dst, size_t room) {
  if (!pthread_getspecific(encoder_key)) pthread_setspecific(encoder_key, ZSTD_createCCtx());
  ZSTD_CCtx *context = pthread_getspecific(encoder_key);
  if (!context) return 0;
  const size_t len = ZSTD_compressCCtx(context, dst, room, plain.data, plain.len, LEVEL);
  return ZSTD_isError(len) ? 0 : len;
}

/* Returns the length of the block, or an error. */
static int zstd_decode(struct slice frame, uint8_t *dst) {
  if (!pthread_getspecific(decoder_key)) pthread_setspecific(decoder_key, ZSTD_createDCtx());
  ZSTD_DCtx *context = pthread_getspecific(decoder_key);
  if (!context) return -ENOMEM;
  const size_t len = ZSTD_decompressDCtx(context, dst, COMPRESS_BLOCK_BYTES, frame.data, frame.len);
  return ZSTD_isError(len) ? ERR_CORRUPT : (int)len;
}

/* ---- compressing ---- */

/* A sample shrinks less than the whole, so a fifth is enough here. */
bool compress_is_promising(struct slice plain) {
  uint8_t sample[SAMPLE_BYTES], out[SAMPLE_BYTES * 4 / 5];
  if (plain.len < SAMPLE_BYTES) return true;
  const size_t step = (plain.len - SAMPLE_RUN_BYTES) / (SAMPLE_RUNS - 1);
  for (size_t i = 0; i < SAMPLE_RUNS; i++)
    memcpy(sample + i * SAMPLE_RUN_BYTES, plain.data + i * step, SAMPLE_RUN_BYTES);
  return zstd_encode(slice_of(sample, sizeof sample), out, sizeof out) > 0;
}

struct compressor compressor_empty(void) {
  return (struct compressor){
      .out.max = SIZE_MAX, .block.max = COMPRESS_BLOCK_BYTES, .index.max = SIZE_MAX};
}

/* A block that saves less than an eighth is not worth decoding at each read. */
static void block_encode(struct compressor *c, struct slice plain) {
  uint8_t *head = put_space(&c->out, COMPRESS_HEAD_BYTES + plain.len);
  if (!head) return;
  uint8_t *body = head + COMPRESS_HEAD_BYTES;
  const bool tries = !c->wary || compress_is_promising(plain);
  size_t len = tries ? zstd_encode(plain, body, plain.len * 7 / 8) : 0;
  c->wary = len == 0;
  if (len == 0) memcpy(body, plain.data, len = plain.len);
  store_be32(head, (uint32_t)len | (c->wary ? FRAME_IS_RAW : 0));
  store_be32(head + 4, crc32c((uint32_t)(c->size / COMPRESS_BLOCK_BYTES), plain.data, plain.len));
  put_u64(&c->index, c->len);
  c->out.len -= plain.len - len;
  c->size += plain.len;
  c->len += COMPRESS_HEAD_BYTES + len;
}

int compressor_add(struct compressor *c, struct slice plain, bool last) {
  struct byte_reader r = byte_reader_of(plain);
  byte_writer_reserve(&c->out, compress_len_max(c->block.len + plain.len));
  do {
    struct slice block = get_bytes(&r, MIN(byte_reader_left(&r), c->block.max - c->block.len));
    const bool whole = c->block.len + block.len == c->block.max || (last && !byte_reader_left(&r));
    if (c->block.len || !whole) {
      put_bytes(&c->block, block);
      block = slice_of(c->block.data, c->block.len);
    }
    if (whole && block.len) block_encode(c, block);
    if (whole) byte_writer_free(&c->block);
  } while (byte_reader_left(&r));
  if (last) {
    put_bytes(&c->out, slice_of(c->index.data, c->index.len));
    c->len += c->index.len;
  }
  return c->out.failed || c->block.failed || c->index.failed ? -ENOMEM : 0;
}

void compressor_take(struct compressor *c, uint8_t *dst, size_t len) {
  struct byte_writer *out = &c->out;
  if (!out->data) return;
  memcpy(dst, out->data, len);
  out->len -= len;
  memmove(out->data, out->data + len, out->len);
  uint8_t *smaller = realloc(out->data, out->len + 1);
  if (!smaller) return;
  out->data = smaller;
  out->cap = out->len + 1;
}

void compressor_free(struct compressor *c) {
  byte_writer_free(&c->out);
  byte_writer_free(&c->block);
  byte_writer_free(&c->index);
}

/* ---- decompressing ---- */

/* Returns the length of the frame that begins so, or that of a head while this is incomplete. */
static size_t frame_len(struct slice front) {
  if (front.len < COMPRESS_HEAD_BYTES) return COMPRESS_HEAD_BYTES;
  return COMPRESS_HEAD_BYTES + (load_be32(front.data) & ~FRAME_IS_RAW);
}

/* Leaves *ret_frame empty if more must come. A frame that is there in one piece is not copied. */
static int frame_gather(struct byte_writer *pieces, struct byte_reader *r,
                        struct slice *ret_frame) {
  const size_t len = frame_len(slice_of(r->at, byte_reader_left(r)));
  pieces->max = COMPRESS_HEAD_BYTES + COMPRESS_BLOCK_BYTES;
  if (!pieces->len && len <= MIN(byte_reader_left(r), pieces->max)) {
    *ret_frame = get_bytes(r, len);
    return 0;
  }
  for (;;) {
    const struct slice have = slice_of(pieces->data, pieces->len);
    if (frame_len(have) > pieces->max) return ERR_CORRUPT;
    if (frame_len(have) == have.len) *ret_frame = have;
    if (frame_len(have) == have.len || !byte_reader_left(r)) return 0;
    put_bytes(pieces, get_bytes(r, MIN(frame_len(have) - have.len, byte_reader_left(r))));
    if (pieces->failed) return -ENOMEM;
  }
}

/* Returns the length of the block, or an error. */
static int block_decode(struct slice frame, uint64_t number, uint8_t *room) {
  const struct slice body =
      slice_of(frame.data + COMPRESS_HEAD_BYTES, frame.len - COMPRESS_HEAD_BYTES);
  const bool is_raw = load_be32(frame.data) & FRAME_IS_RAW;
  if (is_raw) memcpy(room, body.data, body.len);
  const int len = is_raw ? (int)body.len : zstd_decode(body, room);
  if (len < 0) return len;
  const bool is_sound = crc32c((uint32_t)number, room, (size_t)len) == load_be32(frame.data + 4);
  return is_sound ? len : ERR_CORRUPT;
}

int decompressor_take(struct decompressor *d, struct slice *stored, uint8_t *room,
                      struct slice *ret_plain) {
  const uint64_t first = d->block * COMPRESS_BLOCK_BYTES;
  struct byte_reader r = byte_reader_of(*stored);
  struct slice frame = {}, plain = {};
  assert(first <= d->at && d->at < d->end);
  const int err = frame_gather(&d->frame, &r, &frame);
  if (err < 0) return err;
  *stored = slice_of(r.at, byte_reader_left(&r));
  if (frame.len && d->at < first + COMPRESS_BLOCK_BYTES) {
    /* The first entry of the index reads as an empty block with the CRC 0. */
    const bool is_index = load_be64(frame.data) == 0;
    const int len = is_index ? 0 : block_decode(frame, d->block, room);
    if (len < 0) return len;
    if (d->size == COMPRESS_SIZE_UNKNOWN && (size_t)len < COMPRESS_BLOCK_BYTES)
      d->size = d->end = first + (size_t)len;
    if ((size_t)len != MIN(d->size - first, COMPRESS_BLOCK_BYTES)) return ERR_CORRUPT;
    if (is_index) frame.len = 0;
    plain = slice_of(room + (d->at - first), MIN(first + (size_t)len, d->end) - d->at);
  }
  *ret_plain = plain;
  if (!frame.len) return 0;
  d->at += plain.len;
  d->offset += frame.len;
  d->block++;
  decompressor_free(d);
  return 0;
}

void decompressor_free(struct decompressor *d) {
  byte_writer_free(&d->frame);
}
