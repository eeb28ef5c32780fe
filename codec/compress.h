/* compress.h: the format of a compressed blob, which the erasure code and the seal take for
 * ordinary bytes.
 *
 *   blob  = frame ... | index
 *   frame = length u32 | crc u32 | a block as a zstd frame, or as it is if the length has bit 31
 *   index = the offset of each frame, u64
 *
 * Every block but the last has COMPRESS_BLOCK_BYTES plain bytes, so the plain size says where the
 * index begins. The CRC32C covers the plain block and starts from its number, so a block that is
 * damaged or out of place never gives wrong bytes. Integers are big-endian.
 *
 * zstd's contexts belong to the calling thread. A stream may move to another between two calls. */
#ifndef KOFN_CODEC_COMPRESS_H
#define KOFN_CODEC_COMPRESS_H

#include "config/base/bytes.h"

constexpr size_t COMPRESS_BLOCK_BYTES = 128u << 10;
constexpr size_t COMPRESS_HEAD_BYTES = 8;
constexpr size_t COMPRESS_ENTRY_BYTES = 8;

static inline uint64_t compress_index_len(uint64_t size) {
  return DIV_UP(size, COMPRESS_BLOCK_BYTES) * COMPRESS_ENTRY_BYTES;
}
/* Returns the length of a blob in which no block has shrunk. */
static inline uint64_t compress_len_max(uint64_t size) {
  return size + DIV_UP(size, COMPRESS_BLOCK_BYTES) * COMPRESS_HEAD_BYTES + compress_index_len(size);
}
static inline bool compress_len_is_valid(uint64_t size, uint64_t len) {
  return size > 0 && len > compress_index_len(size) && len <= compress_len_max(size);
}
static inline bool compress_saves_enough(uint64_t size, uint64_t len) {
  return 4 * len <= 3 * size;
}

/* Judges by a sample of 4 KiB whether compression is worth a try. It takes microseconds. */
bool compress_is_promising(struct slice plain);

struct compressor {
  struct byte_writer out;   /* the part of the blob that the caller has not taken yet */
  struct byte_writer block; /* the beginning of the next block */
  struct byte_writer index;
  uint64_t size, len; /* of the finished blocks: plain, and in the blob */
  bool wary;          /* The last block did not shrink, so the next one is sampled first. */
};

struct compressor compressor_empty(void);
/* Appends to `out`. With `last` it finishes the blob. The error is -ENOMEM. */
_must_check_ int compressor_add(struct compressor *c, struct slice plain, bool last);
/* Moves the first `len` bytes of `out` to `dst`, and gives their memory back. */
void compressor_take(struct compressor *c, uint8_t *dst, size_t len);
void compressor_free(struct compressor *c);

constexpr uint64_t COMPRESS_SIZE_UNKNOWN = UINT64_MAX;

/* Decodes the plain bytes [at, end) of a blob. The caller sets the first five members. If `size`
 * and `end` are COMPRESS_SIZE_UNKNOWN, they get their value when the frames end. */
struct decompressor {
  uint64_t size, at, end;
  uint64_t block;           /* the number of the next frame, which must not lie beyond `at` */
  uint64_t offset;          /* where it begins in the blob */
  struct byte_writer frame; /* as much of it as has arrived, if it came in pieces */
};

/* Consumes `stored` up to the end of the next frame. If that completes a block of the range, it is
 * decoded into `room`, which has COMPRESS_BLOCK_BYTES, and *ret_plain is its part in the range.
 * Otherwise *ret_plain is empty. The errors are ERR_CORRUPT and -ENOMEM. */
_must_check_ int decompressor_take(struct decompressor *d, struct slice *stored, uint8_t *room,
                                   struct slice *ret_plain);
/* Forgets the pieces of a frame, so that the input may begin at `offset` again. */
void decompressor_free(struct decompressor *d);

#endif
