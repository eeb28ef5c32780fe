/* frame_test.c: headers, requests and replies go there and back; cut, flipped and absurd ones are
 * refused and leave the results untouched. */
#include "storage/net/frame.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/net/hello.h"

static struct slice meta_of(const struct byte_writer *w) {
  return slice_of(w->data + FRAME_HEADER_BYTES, w->len - FRAME_HEADER_BYTES);
}

/* A copy of exactly these bytes, so that a sanitizer sees any read beyond them. */
static struct slice exact(struct slice s) {
  uint8_t *copy = malloc(s.len ? s.len : 1);
  if (s.len) memcpy(copy, s.data, s.len);
  return slice_of(copy, s.len);
}

/* A request with all that the verbs share. golden_test.c has their own fields. */
static struct peer_request full_request(uint8_t verb) {
  struct peer_request req = {
      .verb = verb,
      .pool = 3,
      .slot = 2,
      .partition = 1023,
      .epoch = 0x01020304,
      .timeout_ms = 5000,
      .bucket = {{1, [15] = 16}},
      .key = SLICE_LIT("a//b\xc3\xa9"),
      .row = SLICE_LIT("row bytes \0 with a NUL"),
  };
  if (verb == PEER_BUCKET) req.set_bucket.state = BUCKET_DELETING;
  if (verb == PEER_FEED_ACK) {
    req.feed_ack.acks = req.row;
    req.row = (struct slice){0};
  }
  if (peer_verb_traits(verb) & VERB_CHUNK)
    req.chunk =
        (struct chunk_request){{{0xf0}}, {TECHNIQUE_CAUCHY, 4, 2, 65536}, 0x0102030405ull, 0};
  if (verb == PEER_STAGE || verb == PEER_ACCEPT || verb == PEER_FETCH) {
    req.unit_count = 3;
    for (unsigned i = 0; i < 3; i++)
      req.units[i] = (struct peer_unit){nullptr, 1000 + i, 0xdead0000u + i};
  }
  return req;
}

static void assert_same(const struct peer_request *a, const struct peer_request *b) {
  cr_assert_eq(a->verb, b->verb);
  cr_assert_eq(a->pool, b->pool);
  cr_assert_eq(a->slot, b->slot);
  cr_assert_eq(a->partition, b->partition);
  cr_assert_eq(a->epoch, b->epoch);
  cr_assert_eq(a->timeout_ms, b->timeout_ms);
  cr_assert(id128_eq(&a->bucket, &b->bucket));
  cr_assert(slice_eq(a->key, b->key));
  cr_assert(slice_eq(a->row, b->row));
  cr_assert_eq(a->unit_count, b->unit_count);
  for (unsigned i = 0; i < a->unit_count; i++) {
    cr_assert_eq(a->units[i].len, b->units[i].len);
    cr_assert_eq(a->units[i].crc, b->units[i].crc);
  }
}

Test(frame, every_request_goes_there_and_back) {
  for (enum peer_verb verb = PEER_READ; verb < PEER_VERB_END; verb++) {
    struct peer_request req = full_request(verb), back;
    uint16_t drive;
    const char *why = "";
    if (verb == PEER_REPAIR) {
      cr_assert_lt(frame_request_check(&req, &why), 0, "only a drive's own host may send it");
      continue;
    }
    cr_assert_eq(frame_request_check(&req, &why), 0, "%s: %s", peer_verb_name(verb), why);
    struct byte_writer w = {0};
    frame_begin(&w, FRAME_REQUEST);
    frame_put_request(&w, 0x0102, &req);
    uint32_t bulk = frame_request_bulk(&req);
    cr_assert_eq(bulk, verb == PEER_STAGE || verb == PEER_ACCEPT ? 3003u : 0u);
    cr_assert_eq(frame_end(&w, FRAME_REQUEST, 77, bulk), 0);
    struct frame_header h;
    cr_assert_eq(frame_header_decode(w.data, &h, &why), 0);
    cr_assert(h.type == FRAME_REQUEST && h.stream == 77 && h.bulk_len == bulk);
    cr_assert_eq(h.meta_len, w.len - FRAME_HEADER_BYTES);
    cr_assert_eq(frame_get_request(meta_of(&w), &drive, &back), 0);
    cr_assert_eq(drive, 0x0102);
    assert_same(&req, &back);
    byte_writer_free(&w);
  }
}

Test(frame, a_request_cut_anywhere_is_refused) {
  struct peer_request req = full_request(PEER_STAGE), back = {.verb = 99};
  struct byte_writer w = {0};
  uint16_t drive = 4711;
  frame_begin(&w, FRAME_REQUEST);
  frame_put_request(&w, 1, &req);
  struct slice whole = meta_of(&w);
  for (size_t len = 0; len < whole.len; len++) {
    struct slice cut = exact(slice_of(whole.data, len));
    cr_assert_eq(frame_get_request(cut, &drive, &back), ERR_PROTOCOL, "at %zu", len);
    free((void *)cut.data);
  }
  put_u8(&w, 0); /* one byte too many */
  cr_assert_eq(frame_get_request(meta_of(&w), &drive, &back), ERR_PROTOCOL);
  cr_assert(drive == 4711 && back.verb == 99, "results were touched");
  byte_writer_free(&w);
}

/* Released programs leave values in columns that the verb does not use. */
Test(frame, an_unused_column_is_ignored_and_a_cut_version_is_refused) {
  const struct wire_request sent = {
      .flags = 0x40, .id = {{7}}, .slots = 5, .small = 1, .from = SLICE_LIT("short")};
  struct wire_request wire = sent;
  struct peer_request req = {.verb = PEER_COMMIT};
  cr_assert_eq(wire_unpack_request(&wire, &req), 0);
  cr_assert(req.commit.of_mark && req.commit.missing == 5 && !req.commit.if_first);
  for (size_t len = 0; len <= sent.from.len; len++) {
    wire = sent;
    wire.from.len = len;
    req = (struct peer_request){.verb = PEER_PURGE};
    cr_assert_eq(wire_unpack_request(&wire, &req), ERR_PROTOCOL);
    req = (struct peer_request){.verb = PEER_DISCARD};
    cr_assert_eq(wire_unpack_request(&wire, &req), len ? ERR_PROTOCOL : 0);
  }
}

Test(frame, flipped_bytes_never_read_beyond_the_end) {
  struct peer_request req = full_request(PEER_STAGE), back;
  struct byte_writer w = {0};
  uint16_t drive;
  frame_begin(&w, FRAME_REQUEST);
  frame_put_request(&w, 1, &req);
  struct slice copy = exact(meta_of(&w));
  uint8_t *bytes = (uint8_t *)copy.data;
  for (size_t i = 0; i < copy.len; i++) {
    for (unsigned v = 0; v < 256; v += 5) {
      uint8_t was = bytes[i];
      bytes[i] = (uint8_t)v;
      if (frame_get_request(copy, &drive, &back) == 0) {
        const char *why;
        cr_assert_leq(back.unit_count, PEER_UNITS_MAX);
        if (frame_request_check(&back, &why) == 0)
          cr_assert_leq(frame_units_bytes(back.units, back.unit_count), FRAME_BULK_BYTES_MAX);
      }
      bytes[i] = was;
    }
  }
  free(bytes);
  byte_writer_free(&w);
}

Test(frame, header_refuses_any_flipped_bit) {
  struct frame_header h = {FRAME_REPLY, 5, 100, 200, 0xabcd}, back;
  uint8_t bytes[FRAME_HEADER_BYTES];
  const char *why = nullptr;
  frame_header_encode(&h, bytes);
  cr_assert_eq(frame_header_decode(bytes, &back, &why), 0);
  cr_assert_eq(back.meta_crc, 0xabcdu);
  for (unsigned bit = 0; bit < 8 * FRAME_HEADER_BYTES; bit++) {
    bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    why = nullptr;
    cr_assert_eq(frame_header_decode(bytes, &back, &why), ERR_PROTOCOL, "bit %u", bit);
    cr_assert_not_null(why);
    bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
  }
}

Test(frame, header_refuses_unknown_types_and_oversized_frames) {
  uint8_t bytes[FRAME_HEADER_BYTES];
  struct frame_header back = {.stream = 9};
  const char *why = nullptr;
  for (unsigned type = 0; type < 256; type++) {
    const struct frame_type_info *info = frame_type_info((uint8_t)type);
    struct frame_header h = {.type = (uint8_t)type};
    if (!info) {
      frame_header_encode(&h, bytes);
      cr_assert_eq(frame_header_decode(bytes, &back, &why), ERR_PROTOCOL);
      cr_assert_str_eq(why, "an unknown frame type");
      continue;
    }
    h.meta_len = info->meta_max;
    h.bulk_len = info->bulk_max;
    struct frame_header ok;
    frame_header_encode(&h, bytes);
    cr_assert_eq(frame_header_decode(bytes, &ok, &why), 0, "%s", info->name);
    h.meta_len++;
    frame_header_encode(&h, bytes);
    cr_assert_eq(frame_header_decode(bytes, &back, &why), ERR_PROTOCOL);
    h.meta_len--;
    h.bulk_len++;
    frame_header_encode(&h, bytes);
    cr_assert_eq(frame_header_decode(bytes, &back, &why), ERR_PROTOCOL);
    cr_assert_str_eq(why, "an oversized frame");
  }
  cr_assert_eq(back.stream, 9u, "results were touched");
}

static void assert_refused(struct peer_request req, const char *words) {
  const char *why = "nothing";
  cr_assert_eq(frame_request_check(&req, &why), ERR_PROTOCOL, "expected: %s", words);
  cr_assert_str_eq(why, words);
}

Test(frame, requests_beyond_a_limit_are_refused) {
  static uint8_t big[ROW_BYTES_MAX + 1];
  const struct peer_request read = full_request(PEER_READ), stage = full_request(PEER_STAGE),
                            accept = full_request(PEER_ACCEPT), fetch = full_request(PEER_FETCH);
  struct peer_request r;
#define REFUSED(from, change, words) (r = (from), change, assert_refused(r, words))
  REFUSED(read, r.verb = 0, "an unknown verb");
  REFUSED(read, r.verb = PEER_VERB_END, "an unknown verb");
  REFUSED(read, r.verb = 255, "an unknown verb");
  REFUSED(read, r.to_segment = true, "unknown request flags");
  REFUSED(read, r.pool = MAP_POOLS_MAX, "a pool that cannot exist");
  REFUSED(read, r.slot = MAP_SLOTS_MAX, "a slot that cannot exist");
  REFUSED(read, r.partition = 1024, "a partition that cannot exist");
  REFUSED(read, r.timeout_ms = 0, "a wrong deadline");
  REFUSED(read, r.timeout_ms = FRAME_TIMEOUT_MS_MAX + 1, "a wrong deadline");
  REFUSED(read, r.key.len = 0, "no key");
  REFUSED(read, r.key = slice_of(big, KEY_BYTES_MAX + 1), "a key that is too long");
  REFUSED(read, r.row = slice_of(big, ROW_BYTES_MAX + 1), "a row that is too long");
  REFUSED(full_request(PEER_LIST), r.list.from = slice_of(big, FRAME_CURSOR_BYTES_MAX + 1),
          "a cursor that is too long");
  REFUSED(full_request(PEER_LIST), r.list.prefix = slice_of(big, KEY_BYTES_MAX + 1),
          "a prefix that is too long");
  REFUSED(full_request(PEER_LIST), r.list.delimiter = slice_of(big, KEY_BYTES_MAX + 1),
          "a delimiter that is too long");
  REFUSED(full_request(PEER_LIST), r.list.limit = PEER_LIST_ENTRIES_MAX + 1,
          "a limit that is too high");
  REFUSED(read, r.unit_count = 1, "units without use");
  REFUSED(accept, r.row.len = 0, "no row");
  REFUSED(accept, r.units[0].len = PEER_INLINE_BYTES_MAX, "an inline chunk that is too long");
  REFUSED(stage, r.unit_count = 0, "no units");
  REFUSED(stage, r.unit_count = PEER_UNITS_MAX + 1, "too many units");
  REFUSED(stage, r.units[1].len = PEER_UNIT_BYTES_MAX + 1, "a unit that is too long");
  REFUSED(stage, r.units[1].len = 65537, "a unit longer than its profile's");
  REFUSED(stage, r.chunk.unit_first = FRAME_UNIT_NUMBER_MAX + 1, "a unit number that is too high");
  REFUSED(stage, r.chunk.profile.technique = TECHNIQUE_COUNT, "an unknown technique");
  REFUSED(stage, r.chunk.profile.k = 0, "a profile that cannot exist");
  REFUSED(stage, r.chunk.profile.k = 31, "a profile that cannot exist");
  REFUSED(stage, r.chunk.profile.unit_bytes = 0, "a wrong stripe unit");
  REFUSED(stage, r.chunk.profile.unit_bytes = PEER_UNIT_BYTES_MAX + 1, "a wrong stripe unit");
  REFUSED(stage, r.slot = 6, "a slot beyond its profile");
  REFUSED(fetch, r.unit_count = 0, "no units");
  REFUSED(fetch, r.slot = 6, "a slot beyond its profile");
  REFUSED(full_request(PEER_BUCKET), r.set_bucket.state = 0, "an unknown bucket state");
  REFUSED(full_request(PEER_BUCKET), r.set_bucket.state = BUCKET_MOVED + 1,
          "an unknown bucket state");
#undef REFUSED
}

Test(frame, replies_go_there_and_back_and_refuse_every_cut) {
  struct frame_reply r = {.err = ERR_PROMISED,
                          .columns = {3, {1, 2}},
                          .unit_count = 2,
                          .units = {{nullptr, 10, 11}, {nullptr, 12, 13}},
                          .body = SLICE_LIT("a body")},
                     back = {.columns.flags = 77};
  struct byte_writer w = {0};
  frame_begin(&w, FRAME_REPLY);
  frame_put_reply(&w, &r);
  struct slice whole = meta_of(&w);
  for (size_t len = 0; len < whole.len; len++) {
    struct slice cut = exact(slice_of(whole.data, len));
    cr_assert_eq(frame_get_reply(cut, &back), ERR_PROTOCOL, "at %zu", len);
    free((void *)cut.data);
  }
  cr_assert_eq(back.columns.flags, 77);
  cr_assert_eq(frame_get_reply(whole, &back), 0);
  cr_assert(back.err == r.err && back.columns.flags == 3 && back.columns.ver.hlc == 1 &&
            back.columns.ver.nonce == 2);
  cr_assert(back.unit_count == 2 && back.units[1].len == 12 && back.units[1].crc == 13);
  cr_assert(slice_eq(back.body, r.body));
  byte_writer_free(&w);
}

Test(frame, errors_from_the_wire) {
  const struct {
    int sent, got, result;
  } cases[] = {
      {0, 0, 0},
      {-5, -5, 0},
      {ERR_DRIVE_FAILED, ERR_DRIVE_FAILED, 0},
      {-9999, ERR_PROTOCOL, 0}, /* a newer host's: the call fails, no more */
      {1, 0, ERR_PROTOCOL},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct frame_reply r = {.err = cases[i].sent}, back;
    struct byte_writer w = {0};
    frame_begin(&w, FRAME_REPLY);
    frame_put_reply(&w, &r);
    cr_assert_eq(frame_get_reply(meta_of(&w), &back), cases[i].result);
    if (cases[i].result == 0) cr_assert_eq(back.err, cases[i].got);
    byte_writer_free(&w);
  }
}

Test(frame, a_frame_beyond_its_type_is_not_made) {
  static uint8_t big[FRAME_REQUEST_META_BYTES_MAX + 1];
  struct byte_writer w = {0};
  frame_begin(&w, FRAME_REQUEST);
  put_bytes(&w, slice_of(big, sizeof big));
  cr_assert_lt(frame_end(&w, FRAME_REQUEST, 1, 0), 0);
  byte_writer_free(&w);
  w = (struct byte_writer){0};
  frame_begin(&w, FRAME_PING);
  cr_assert_eq(frame_end(&w, FRAME_PING, 1, 1), ERR_TOO_LARGE);
  byte_writer_free(&w);
}
