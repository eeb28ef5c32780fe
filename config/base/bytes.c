/* bytes.c: implements the checked writer of bytes.h. */
#include "config/base/bytes.h"

#include <stdlib.h>

#define WRITER_CAP_FIRST 128

void byte_writer_free(struct byte_writer *w) {
  if (!w) return;
  free(w->data);
  w->data = nullptr;
  w->len = w->cap = 0;
}

/* It stays out of line, so that put_space is small enough to be inlined below. */
__attribute__((noinline)) static bool writer_grow(struct byte_writer *w, size_t need) {
  size_t cap = w->cap ? w->cap : MIN((size_t)WRITER_CAP_FIRST, w->max);
  while (cap < need) cap = cap > w->max / 2 ? w->max : cap * 2;
  uint8_t *data = realloc(w->data, cap);
  if (!data) return false;
  w->data = data;
  w->cap = cap;
  return true;
}

void byte_writer_reserve(struct byte_writer *w, size_t len) {
  size_t need;
  if (w->failed || ckd_add(&need, w->len, len) || need > w->max) return;
  if (need <= w->cap) return;
  uint8_t *data = realloc(w->data, need);
  if (!data) return;
  w->data = data;
  w->cap = need;
}

uint8_t *put_space(struct byte_writer *w, size_t len) {
  size_t need;
  if (w->failed || ckd_add(&need, w->len, len) || need > w->max) {
    w->failed = true;
    return nullptr;
  }
  /* Allocate even for zero bytes, so that NULL always means failure. */
  if ((need > w->cap || !w->data) && !writer_grow(w, MAX(need, (size_t)1))) {
    w->failed = true;
    return nullptr;
  }
  uint8_t *at = w->data + w->len;
  w->len = need;
  return at;
}

void put_u8(struct byte_writer *w, uint8_t v) {
  uint8_t *at = put_space(w, 1);
  if (at) *at = v;
}

void put_u16(struct byte_writer *w, uint16_t v) {
  uint8_t *at = put_space(w, 2);
  if (at) store_be16(at, v);
}

void put_u32(struct byte_writer *w, uint32_t v) {
  uint8_t *at = put_space(w, 4);
  if (at) store_be32(at, v);
}

void put_u64(struct byte_writer *w, uint64_t v) {
  uint8_t *at = put_space(w, 8);
  if (at) store_be64(at, v);
}

void put_id(struct byte_writer *w, const struct id128 *id) {
  put_bytes(w, slice_of(id->bytes, sizeof id->bytes));
}

void put_bytes(struct byte_writer *w, struct slice s) {
  uint8_t *at = put_space(w, s.len);
  if (at && s.len) memcpy(at, s.data, s.len);
}

void put_str16(struct byte_writer *w, struct slice s) {
  if (s.len > UINT16_MAX) {
    w->failed = true;
    return;
  }
  put_u16(w, (uint16_t)s.len);
  put_bytes(w, s);
}

void put_str32(struct byte_writer *w, struct slice s) {
  if (s.len > UINT32_MAX) {
    w->failed = true;
    return;
  }
  put_u32(w, (uint32_t)s.len);
  put_bytes(w, s);
}
