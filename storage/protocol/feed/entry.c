/* entry.c: see entry.h. An entry is:
 *
 *   ver 16 | holders u32 | flags u8 | pool u8 | partition u16 | bucket 16 | the key's length u16
 *   crc32c of that u32 | key | row */
#include "storage/protocol/feed/entry.h"

#include "codec/sum/crc32c.h"
#include "config/base/err.h"

#define ENTRY_CONFIRMED 1u
#define ENTRY_AGAIN 2u
#define ENTRY_COPIED 4u
#define ENTRY_CRC_AT (FEED_ENTRY_HEAD_BYTES - 4)

void feed_entry_encode(const struct feed_entry *e, uint8_t *out) {
  store_be64(out, e->ver.hlc);
  store_be64(out + 8, e->ver.nonce);
  store_be32(out + 16, e->holders);
  out[20] = (uint8_t)((e->confirmed ? ENTRY_CONFIRMED : 0) | (e->again ? ENTRY_AGAIN : 0) |
                      (e->copied ? ENTRY_COPIED : 0));
  out[21] = e->pool;
  store_be16(out + 22, e->partition);
  memcpy(out + 24, e->bucket.bytes, sizeof e->bucket.bytes);
  store_be16(out + 40, (uint16_t)e->key.len);
  store_be32(out + ENTRY_CRC_AT, crc32c(0, out, ENTRY_CRC_AT));
  memcpy(out + FEED_ENTRY_HEAD_BYTES, e->key.data, e->key.len);
  memcpy(out + FEED_ENTRY_HEAD_BYTES + e->key.len, e->row.data, e->row.len);
}

int feed_entry_decode(struct slice bytes, struct feed_entry *ret_entry) {
  struct byte_reader r = byte_reader_of(bytes);
  struct feed_entry e = {.ver = get_version(&r)};
  e.holders = get_u32(&r);
  const uint8_t flags = get_u8(&r);
  e.confirmed = flags & ENTRY_CONFIRMED;
  e.again = flags & ENTRY_AGAIN;
  e.copied = flags & ENTRY_COPIED;
  e.pool = get_u8(&r);
  e.partition = get_u16(&r);
  e.bucket = get_id(&r);
  const size_t key_len = get_u16(&r);
  const uint32_t crc = get_u32(&r);
  e.key = get_bytes(&r, key_len);
  e.row = get_bytes(&r, byte_reader_left(&r));
  if (r.failed || crc != crc32c(0, bytes.data, ENTRY_CRC_AT)) return ERR_CORRUPT;
  if (key_len == 0 || key_len > KEY_BYTES_MAX || e.row.len > ROW_BYTES_MAX) return ERR_CORRUPT;
  *ret_entry = e;
  return 0;
}

void feed_gap_put(struct byte_writer *w, const struct feed_gap *gap) {
  put_id(w, &gap->bucket);
  put_u64(w, gap->token);
  put_u64(w, gap->first_ms);
  put_u64(w, gap->last_ms);
  put_str16(w, gap->bucket_name);
}

struct feed_gap feed_gap_get(struct byte_reader *r) {
  struct feed_gap gap = {.bucket = get_id(r)};
  gap.token = get_u64(r);
  gap.first_ms = get_u64(r);
  gap.last_ms = get_u64(r);
  gap.bucket_name = get_str16(r);
  return gap;
}

void feed_page_encode(const struct feed_page *page, uint8_t out[FEED_PAGE_HEAD_BYTES]) {
  out[0] = page->more;
  out[1] = page->has_gaps;
  store_be16(out + 2, page->gap_count);
  store_be64(out + 4, page->count);
  store_be64(out + 12, page->floor.hlc);
  store_be64(out + 20, page->floor.nonce);
}

struct feed_page feed_page_get(struct byte_reader *r) {
  struct feed_page page = {.more = get_u8(r)};
  page.has_gaps = get_u8(r);
  page.gap_count = get_u16(r);
  page.count = get_u64(r);
  page.floor = get_version(r);
  return page;
}

void feed_listed_put(struct byte_writer *w, const struct feed_listed *listed) {
  put_id(w, &listed->id);
  put_u8(w, (uint8_t)listed->state);
  put_str16(w, listed->entry);
}

struct feed_listed feed_listed_get(struct byte_reader *r) {
  struct feed_listed listed = {.id = get_id(r)};
  listed.state = get_u8(r);
  listed.entry = get_str16(r);
  return listed;
}

void feed_ack_put(struct byte_writer *w, const struct feed_ack *ack) {
  put_u8(w, ack->of_gap);
  put_id(w, &ack->id);
  put_version(w, ack->of_gap ? &(struct version){ack->token, 0} : &ack->upto);
}

struct feed_ack feed_ack_get(struct byte_reader *r) {
  struct feed_ack ack = {.of_gap = get_u8(r)};
  ack.id = get_id(r);
  ack.upto = get_version(r);
  ack.token = ack.upto.hlc;
  return ack;
}
