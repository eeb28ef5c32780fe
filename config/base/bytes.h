/* bytes.h: reading and writing byte strings with every length checked.
 *
 * A reader or writer remembers its first failure: the caller checks once, at the end. Integers
 * are big-endian on disk and on the wire. */
#ifndef KOFN_CONFIG_BASE_BYTES_H
#define KOFN_CONFIG_BASE_BYTES_H

#include "config/base/base.h"

/* Reads from borrowed bytes. After a short read every getter returns zero and `failed` is set. */
struct byte_reader {
  const uint8_t *at, *end;
  bool failed;
};

static inline struct byte_reader byte_reader_of(struct slice s) {
  return (struct byte_reader){s.data, s.len ? s.data + s.len : s.data, false};
}
static inline size_t byte_reader_left(const struct byte_reader *r) {
  return (size_t)(r->end - r->at);
}
/* Returns the next `len` bytes. After the first short read it always returns NULL. */
static inline const uint8_t *byte_reader_take(struct byte_reader *r, size_t len) {
  if (r->failed || len > byte_reader_left(r)) {
    r->failed = true;
    return nullptr;
  }
  const uint8_t *at = r->at;
  if (len > 0) r->at += len; /* NULL + 0 is undefined */
  return at;
}

static inline uint8_t get_u8(struct byte_reader *r) {
  const uint8_t *at = byte_reader_take(r, 1);
  return at ? *at : 0;
}

static inline uint16_t get_u16(struct byte_reader *r) {
  const uint8_t *at = byte_reader_take(r, 2);
  return at ? load_be16(at) : 0;
}

static inline uint32_t get_u32(struct byte_reader *r) {
  const uint8_t *at = byte_reader_take(r, 4);
  return at ? load_be32(at) : 0;
}

static inline uint64_t get_u64(struct byte_reader *r) {
  const uint8_t *at = byte_reader_take(r, 8);
  return at ? load_be64(at) : 0;
}

static inline struct id128 get_id(struct byte_reader *r) {
  struct id128 id = {{0}};
  const uint8_t *at = byte_reader_take(r, sizeof id.bytes);
  if (at) memcpy(id.bytes, at, sizeof id.bytes);
  return id;
}

/* Returns the next `len` bytes, borrowed from the input. */
static inline struct slice get_bytes(struct byte_reader *r, size_t len) {
  const uint8_t *at = byte_reader_take(r, len);
  return at ? slice_of(at, len) : (struct slice){nullptr, 0};
}

/* These read a length (u16 or u32) and then that many bytes. */
static inline struct slice get_str16(struct byte_reader *r) {
  return get_bytes(r, get_u16(r));
}

static inline struct slice get_str32(struct byte_reader *r) {
  return get_bytes(r, get_u32(r));
}

/* A writer doubles its buffer up to `max` bytes. At that limit, or when memory runs out, it sets
 * `failed` and writes nothing more. The caller zero-initialises it and sets `max`. */
struct byte_writer {
  uint8_t *data;
  size_t len, cap, max;
  bool failed;
};

void byte_writer_free(struct byte_writer *w);
void put_u8(struct byte_writer *w, uint8_t v);
void put_u16(struct byte_writer *w, uint16_t v);
void put_u32(struct byte_writer *w, uint32_t v);
void put_u64(struct byte_writer *w, uint64_t v);
void put_id(struct byte_writer *w, const struct id128 *id);
void put_bytes(struct byte_writer *w, struct slice s);
void put_str16(struct byte_writer *w, struct slice s); /* fails beyond 65535 bytes */
void put_str32(struct byte_writer *w, struct slice s);
/* Appends `len` bytes for the caller to fill. Returns NULL if the writer has failed. */
uint8_t *put_space(struct byte_writer *w, size_t len);
/* Tries to allocate room for `len` more bytes in one step. This is only a hint. */
void byte_writer_reserve(struct byte_writer *w, size_t len);

#endif
