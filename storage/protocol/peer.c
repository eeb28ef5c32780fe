/* peer.c: sending, and the bytes of reply bodies.
 *
 * A decoder refuses whatever its encoder would not have written: lengths, counts, orders and unused
 * bits are all checked, for a body comes from another host. */
#include "storage/protocol/peer.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"

#define ROWS_MORE 1u
#define ROWS_INLINE 2u
#define ROWS_THINNED 4u
#define ROWS_LONG 0x40u /* The count has 16 bits. This flag and the next come only on request. */
#define ROWS_HAS_CHUNK 0x80u
#define ROW_CHOSEN 1u
#define ROW_DOUBTED 2u
#define ROWS_HEAD_BYTES 256 /* all but rows and chunk */
#define LATENCY_SMOOTHING 8 /* a new sample weighs 1/8 */
#define LIST_HEADER_BYTES 5
#define KILLED_KEEP 1u
#define KILLED_CHOSEN 2u
#define KILLED_WITHDRAWN 4u
#define LIST_RULE_SHIFT 2
#define LIST_RULE_BITS 0x0c
#define LIST_KEEP_BIT 0x80
#define LIST_MARKER_BIT 0x40
#define LIST_COMPRESSED_BIT 0x20
#define ENTRY_MORE 1u
#define ENTRY_SKIPPED 2u
#define ENTRY_CORRUPT 4u

void peer_send(struct peer *peer, struct peer_call *call) {
  assert(call->done && call->req.verb > 0 && call->req.verb < PEER_VERB_END);
  call->reply = (struct peer_reply){0};
  call->peer = peer;
  peer->ops->send(peer, call);
}

void peer_cancel(struct peer_call *call) {
  if (call->peer) call->peer->ops->cancel(call->peer, call);
}

void peer_call_release(struct peer_call *call) {
  free(TAKE(call->reply.body));
  call->reply.body_len = 0;
}

void peer_latency_note(struct peer *peer, uint64_t us, uint64_t now_ms) {
  us = MIN(MAX(us, (uint64_t)1), (uint64_t)UINT32_MAX);
  uint64_t last = peer_latency_us(peer, now_ms);
  if (last) us = (last * (LATENCY_SMOOTHING - 1) + us) / LATENCY_SMOOTHING;
  peer->latency_us = (uint32_t)MAX(us, (uint64_t)1);
  peer->latency_ms = now_ms;
}

void peer_latency_waits(struct peer *peer, uint64_t us, uint64_t now_ms) {
  us = MIN(us, (uint64_t)UINT32_MAX);
  if (us <= peer_latency_us(peer, now_ms)) return;
  peer->latency_us = (uint32_t)us;
  peer->latency_ms = now_ms;
}

uint32_t peer_latency_us(const struct peer *peer, uint64_t now_ms) {
  uint64_t halvings = (now_ms - MIN(peer->latency_ms, now_ms)) / PEER_LATENCY_HALF_MS;
  return halvings < 32 ? peer->latency_us >> halvings : 0;
}

/* ---- READ and PROMISE ---- */

static void rows_put_inline(struct byte_writer *w, const struct peer_rows *rows) {
  put_str32(w, rows->inline_chunk);
  put_u8(w, (uint8_t)rows->inline_unit_count);
  for (unsigned i = 0; i < rows->inline_unit_count; i++) put_u32(w, rows->inline_crcs[i]);
}

struct peer_killed peer_killed_at(const struct peer_rows *rows, unsigned i) {
  assert(i < rows->killed_count);
  const uint8_t *at = rows->killed.data + (size_t)i * PEER_KILLED_BYTES;
  struct peer_killed killed = {.keep = at[16] & KILLED_KEEP,
                               .chosen = at[16] & KILLED_CHOSEN,
                               .withdrawn = at[16] & KILLED_WITHDRAWN};
  memcpy(killed.op_id.bytes, at, 16);
  return killed;
}

void peer_killed_put(uint8_t record[PEER_KILLED_BYTES], const struct peer_killed *killed) {
  memcpy(record, killed->op_id.bytes, 16);
  record[16] = (uint8_t)((killed->keep ? KILLED_KEEP : 0) | (killed->chosen ? KILLED_CHOSEN : 0) |
                         (killed->withdrawn ? KILLED_WITHDRAWN : 0));
}

static int rows_get_killed(struct byte_reader *r, struct peer_rows *rows) {
  rows->killed_count = get_u16(r);
  if (r->failed || rows->killed_count > PEER_KILLED_MAX) return ERR_PROTOCOL;
  size_t len = (size_t)rows->killed_count * PEER_KILLED_BYTES;
  if (byte_reader_left(r) < len) return ERR_PROTOCOL;
  rows->killed = slice_of(r->at, len);
  r->at += len;
  for (unsigned i = 0; i < rows->killed_count; i++) {
    const uint8_t *at = rows->killed.data + (size_t)i * PEER_KILLED_BYTES;
    if (at[16] & ~(KILLED_KEEP | KILLED_CHOSEN | KILLED_WITHDRAWN)) return ERR_PROTOCOL;
    if (i > 0 && memcmp(at - PEER_KILLED_BYTES, at, 16) <= 0) return ERR_PROTOCOL;
  }
  return 0;
}

int peer_rows_encode(const struct peer_rows *rows, uint8_t **ret_body, size_t *ret_len) {
  bool has_inline = rows->inline_chunk.data != nullptr;
  const bool is_long = rows->count > PEER_ROWS_MAX;
  assert(rows->count <= PEER_ROWS_LONG_MAX && rows->inline_unit_count <= PEER_UNITS_MAX);
  assert(rows->killed_count <= PEER_KILLED_MAX);
  assert(!has_inline || (rows->count > 0 && rows->inline_chunk.len <= PEER_INLINE_BYTES_MAX));

  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  size_t bytes = ROWS_HEAD_BYTES + (has_inline ? rows->inline_chunk.len : 0);
  for (unsigned i = 0; i < rows->count; i++) bytes += rows->rows[i].bytes.len;
  size_t killed_len = (size_t)rows->killed_count * PEER_KILLED_BYTES;
  bytes += killed_len;
  byte_writer_reserve(&w, bytes); /* a chunk is not copied as the writer grows */
  put_u8(&w, (uint8_t)((rows->more ? ROWS_MORE : 0) | (rows->thinned ? ROWS_THINNED : 0) |
                       (has_inline ? ROWS_INLINE : 0) | (is_long ? ROWS_LONG : 0) |
                       (rows->has_chunk ? ROWS_HAS_CHUNK : 0)));
  put_version(&w, &rows->promised);
  put_version(&w, &rows->floor);
  if (is_long)
    put_u16(&w, (uint16_t)rows->count);
  else
    put_u8(&w, (uint8_t)rows->count);
  for (unsigned i = 0; i < rows->count; i++) {
    put_u8(&w, rows->rows[i].chosen ? ROW_CHOSEN : rows->rows[i].doubted ? ROW_DOUBTED : 0);
    put_u8(&w, rows->rows[i].chunk_state);
    put_str32(&w, rows->rows[i].bytes);
  }
  put_u16(&w, (uint16_t)rows->killed_count);
  if (killed_len) put_bytes(&w, slice_of(rows->killed.data, killed_len));
  if (has_inline) rows_put_inline(&w, rows);
  if (w.failed) {
    byte_writer_free(&w);
    return -ENOMEM;
  }
  *ret_body = w.data;
  *ret_len = w.len;
  return 0;
}

static int rows_get_inline(struct byte_reader *r, struct peer_rows *rows) {
  rows->inline_chunk = get_str32(r);
  rows->inline_unit_count = get_u8(r);
  if (r->failed || rows->count == 0) return ERR_PROTOCOL;
  if (rows->inline_chunk.len > PEER_INLINE_BYTES_MAX || rows->inline_unit_count > PEER_UNITS_MAX)
    return ERR_PROTOCOL;
  for (unsigned i = 0; i < rows->inline_unit_count; i++) rows->inline_crcs[i] = get_u32(r);
  return 0;
}

static int rows_get_row(struct byte_reader *r, const struct id128 *bucket, struct slice key,
                        struct peer_row *row) {
  uint8_t flags = get_u8(r);
  row->chunk_state = get_u8(r);
  row->bytes = get_str32(r);
  if (r->failed || flags > ROW_DOUBTED || row->chunk_state > CHUNK_MISSING) return ERR_PROTOCOL;
  row->chosen = flags & ROW_CHOSEN;
  row->doubted = flags & ROW_DOUBTED;
  return row_decode(row->bytes, bucket, key, &row->row);
}

int peer_rows_decode(struct slice body, const struct id128 *bucket, struct slice key,
                     struct peer_rows *rows) {
  return peer_rows_decode_long(body, bucket, key, rows, nullptr);
}

int peer_rows_decode_long(struct slice body, const struct id128 *bucket, struct slice key,
                          struct peer_rows *rows, struct peer_row **ret_room) {
  struct byte_reader r = byte_reader_of(body);
  uint8_t flags = get_u8(&r);
  const bool is_long = flags & ROWS_LONG;
  rows->has_chunk = flags & ROWS_HAS_CHUNK;
  rows->more = flags & ROWS_MORE;
  rows->thinned = flags & ROWS_THINNED;
  rows->promised = get_version(&r);
  rows->floor = get_version(&r);
  rows->count = is_long ? get_u16(&r) : get_u8(&r);
  rows->rows = rows->rows_room;
  rows->inline_chunk = (struct slice){0};
  rows->inline_unit_count = 0;
  if (r.failed || is_long != (rows->count > PEER_ROWS_MAX) ||
      (flags & ~(ROWS_MORE | ROWS_INLINE | ROWS_THINNED | ROWS_LONG | ROWS_HAS_CHUNK)))
    return ERR_PROTOCOL;
  if (is_long) {
    if (!ret_room || rows->count > PEER_ROWS_LONG_MAX) return ERR_PROTOCOL;
    rows->rows = *ret_room = malloc(rows->count * sizeof *rows->rows);
    if (!rows->rows) return -ENOMEM;
  }
  for (unsigned i = 0; i < rows->count; i++) {
    int err = rows_get_row(&r, bucket, key, &rows->rows[i]);
    if (err < 0) return err;
    if (i > 0 && version_cmp(&rows->rows[i - 1].row.ver, &rows->rows[i].row.ver) <= 0)
      return ERR_PROTOCOL;
    if (rows->rows[i].row.kind == ROW_KILLED) return ERR_PROTOCOL;
  }
  int killed_err = rows_get_killed(&r, rows);
  if (killed_err < 0) return killed_err;
  if (flags & ROWS_INLINE) {
    int err = rows_get_inline(&r, rows);
    if (err < 0) return err;
  }
  return r.failed || byte_reader_left(&r) != 0 ? ERR_PROTOCOL : 0;
}

/* ---- LIST ---- */

void peer_list_put_header(struct byte_writer *w, bool end, unsigned count) {
  assert(w->len == 0 || w->failed);
  put_u8(w, end);
  put_u32(w, count);
}

void peer_list_patch_header(struct byte_writer *w, bool end, unsigned count) {
  if (w->failed) return;
  assert(w->len >= LIST_HEADER_BYTES);
  w->data[0] = end;
  store_be32(w->data + 1, count);
}

void peer_list_put_entry(struct byte_writer *w, const struct peer_list_entry *e) {
  assert(e->row_count <= PEER_ROWS_MAX);
  put_str16(w, e->key);
  put_u8(w, (uint8_t)((e->more ? ENTRY_MORE : 0) | (e->skipped ? ENTRY_SKIPPED : 0) |
                      (e->corrupt ? ENTRY_CORRUPT : 0)));
  put_u8(w, (uint8_t)e->row_count);
  for (unsigned i = 0; i < e->row_count; i++) {
    const struct peer_list_row *row = &e->rows[i];
    unsigned rule = row->chosen ? 0 : row->rule;
    put_version(w, &row->ver);
    put_u8(w, (uint8_t)(row->kind | (row->keep ? LIST_KEEP_BIT : 0) |
                        (row->marker ? LIST_MARKER_BIT : 0) |
                        (row->compressed_len ? LIST_COMPRESSED_BIT : 0) | rule << LIST_RULE_SHIFT));
    if (rule == RULE_HOLDERS) put_u32(w, row->holders);
    put_u8(w, row->chosen ? ROW_CHOSEN : row->doubted ? ROW_DOUBTED : 0);
    put_id(w, &row->op_id);
    put_u64(w, row->size);
    if (row->compressed_len) put_u64(w, row->compressed_len);
    put_u64(w, row->mtime_ms);
    put_str16(w, row->etag);
    put_u16(w, (uint16_t)(row->attrs.len + row->sum.len + row->foreign.len));
    put_bytes(w, row->attrs);
    put_bytes(w, row->sum);
    put_bytes(w, row->foreign);
  }
}

int peer_list_open(struct slice body, struct peer_list *ret_list) {
  struct peer_list list = {.at = byte_reader_of(body)};
  uint8_t end = get_u8(&list.at);
  list.count = get_u32(&list.at);
  if (list.at.failed || end > 1 || list.count > PEER_LIST_ENTRIES_MAX) return ERR_PROTOCOL;
  list.end = end;
  *ret_list = list;
  return 0;
}

static bool list_get_row(struct byte_reader *r, struct peer_list_row *row) {
  row->ver = get_version(r);
  uint8_t kind = get_u8(r);
  row->keep = kind & LIST_KEEP_BIT;
  row->marker = kind & LIST_MARKER_BIT;
  row->rule = (kind & LIST_RULE_BITS) >> LIST_RULE_SHIFT;
  row->kind =
      kind & (uint8_t)~(LIST_KEEP_BIT | LIST_MARKER_BIT | LIST_COMPRESSED_BIT | LIST_RULE_BITS);
  row->holders = row->rule == RULE_HOLDERS ? get_u32(r) : 0;
  uint8_t chosen = get_u8(r);
  row->op_id = get_id(r);
  row->size = get_u64(r);
  row->compressed_len = kind & LIST_COMPRESSED_BIT ? get_u64(r) : 0;
  if (kind & LIST_COMPRESSED_BIT && !row->compressed_len) return false;
  row->mtime_ms = get_u64(r);
  row->etag = get_str16(r);
  row->attrs = get_str16(r);
  row->sum = row->foreign = (struct slice){0};
  row->chosen = chosen == ROW_CHOSEN;
  row->doubted = chosen == ROW_DOUBTED;
  return !r->failed && chosen <= ROW_DOUBTED && row->etag.len <= ETAG_BYTES_MAX &&
         row->kind >= ROW_PUT && row->kind <= ROW_KILLED && row->rule <= RULE_HOLDERS &&
         (row->rule == RULE_HOLDERS) == (row->holders != 0) && !(row->chosen && row->rule);
}

int peer_list_next(struct peer_list *list, struct peer_list_entry *e) {
  struct byte_reader *r = &list->at;
  if (list->count == 0) return byte_reader_left(r) == 0 ? 0 : ERR_PROTOCOL;
  e->key = get_str16(r);
  uint8_t flags = get_u8(r);
  e->row_count = get_u8(r);
  if (r->failed || e->key.len == 0 || e->key.len > KEY_BYTES_MAX) return ERR_PROTOCOL;
  if (flags & ~(ENTRY_MORE | ENTRY_SKIPPED | ENTRY_CORRUPT)) return ERR_PROTOCOL;
  if (e->row_count > PEER_ROWS_MAX) return ERR_PROTOCOL;
  e->more = flags & ENTRY_MORE;
  e->skipped = flags & ENTRY_SKIPPED;
  e->corrupt = flags & ENTRY_CORRUPT;
  for (unsigned i = 0; i < e->row_count; i++) {
    if (!list_get_row(r, &e->rows[i])) return ERR_PROTOCOL;
    if (i > 0 && version_cmp(&e->rows[i - 1].ver, &e->rows[i].ver) <= 0) return ERR_PROTOCOL;
  }
  list->count--;
  return 1;
}

/* ---- HEAL_LIST and UNDECIDED ---- */

void peer_keys_put(struct byte_writer *w, const struct peer_key_entry *e) {
  put_u8(w, 1);
  put_id(w, &e->bucket);
  put_str16(w, e->key);
  put_version(w, &e->ver);
  put_id(w, &e->op_id);
  put_u32(w, e->missing);
  put_u8(w, e->pool);
  put_u16(w, e->partition);
}

void peer_keys_put_end(struct byte_writer *w, struct slice cursor) {
  put_u8(w, 0);
  put_str16(w, cursor);
}

int peer_keys_next(struct byte_reader *r, struct peer_key_entry *ret_entry) {
  uint8_t tag = get_u8(r);
  if (r->failed || tag > 1) return ERR_PROTOCOL;
  if (tag == 0) return 0;
  struct peer_key_entry e = {.bucket = get_id(r)};
  e.key = get_str16(r);
  e.ver = get_version(r);
  e.op_id = get_id(r);
  e.missing = get_u32(r);
  e.pool = get_u8(r);
  e.partition = get_u16(r);
  if (r->failed || e.key.len == 0 || e.key.len > KEY_BYTES_MAX) return ERR_PROTOCOL;
  *ret_entry = e;
  return 1;
}

struct slice peer_keys_cursor(struct byte_reader *r) {
  return get_str16(r);
}
