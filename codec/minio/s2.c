/* s2.c: see s2.h. */
#include "codec/minio/s2.h"

#include "codec/sum/crc32c.h"

#define CRC_MASK 0xa282ead8u

enum { FRAME_COMPRESSED, FRAME_PLAIN, FRAME_SKIPPABLE = 0x80, FRAME_NAME = 0xff };
enum { TAG_LITERAL, TAG_COPY1, TAG_COPY2, TAG_COPY4 };

uint32_t get_le(struct byte_reader *r, unsigned len) {
  uint32_t value = 0;
  for (unsigned i = 0; i < len; i++) value |= (uint32_t)get_u8(r) << 8 * i;
  return value;
}

uint64_t get_uvarint(struct byte_reader *r) {
  uint64_t value = 0;
  for (unsigned shift = 0; shift < 35; shift += 7) {
    const uint8_t byte = get_u8(r);
    value |= (uint64_t)(byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
  r->failed = true;
  return 0;
}

/* Returns the length of a copy. A repeat leaves *distance as it is. */
static size_t copy_parse(struct byte_reader *r, unsigned tag, size_t *distance) {
  static const size_t repeat_bases[] = {8, 260, 65540};
  if (tag % 4 != TAG_COPY1) {
    *distance = get_le(r, tag % 4 == TAG_COPY2 ? 2 : 4);
    return tag / 4 + 1;
  }
  const unsigned code = tag / 4 % 8, stated = tag >> 5 << 8 | get_u8(r);
  if (stated) *distance = stated;
  return stated || code < 5 ? code + 4 : repeat_bases[code - 5] + get_le(r, code - 4);
}

static bool block_decode(struct byte_reader *r, uint8_t *out, size_t size) {
  for (size_t at = 0, distance = 0; at < size;) {
    const unsigned tag = get_u8(r), code = tag / 4;
    if (tag % 4 == TAG_LITERAL) {
      const struct slice literal =
          get_bytes(r, (size_t)(code < 60 ? code : get_le(r, code - 59)) + 1);
      if (!literal.data || literal.len > size - at) return false;
      memcpy(out + at, literal.data, literal.len);
      at += literal.len;
      continue;
    }
    const size_t end = at + copy_parse(r, tag, &distance);
    if (r->failed || distance == 0 || distance > at || end > size) return false;
    /* A copy that overlaps its own output doubles with each step. */
    for (const size_t from = at - distance; at < end;) {
      const size_t len = MIN(at - from, end - at);
      memcpy(out + at, out + from, len);
      at += len;
    }
  }
  return true;
}

bool s2_frame_decode(uint8_t type, struct slice body, struct byte_writer *out) {
  struct byte_reader r = byte_reader_of(body);
  out->len = 0;
  out->max = S2_BLOCK_BYTES_MAX;
  if (type == FRAME_NAME)
    return slice_eq(body, SLICE_LIT("S2sTwO")) || slice_eq(body, SLICE_LIT("sNaPpY"));
  if (type > FRAME_PLAIN) return type >= FRAME_SKIPPABLE;
  const uint32_t stated = get_le(&r, 4);
  if (type == FRAME_PLAIN) {
    put_bytes(out, get_bytes(&r, byte_reader_left(&r)));
  } else {
    const size_t size = get_uvarint(&r);
    if (size && !(put_space(out, size) && block_decode(&r, out->data, size))) return false;
  }
  const uint32_t crc = out->len ? crc32c(0, out->data, out->len) : 0;
  return !r.failed && !out->failed && !byte_reader_left(&r) &&
         stated == (crc >> 15 | crc << 17) + CRC_MASK;
}
