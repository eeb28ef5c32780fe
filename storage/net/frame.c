/* frame.c: encodes and decodes frames, driven by the table of types here and that of wire.c.
 *
 * Every request carries every column of struct wire_request, whatever its verb, so a verb can get
 * a new field without a new layout. That costs about 100 bytes next to a unit of 64 KiB. */
#include "storage/net/frame.h"

#include <errno.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "storage/net/hello.h"
#include "storage/protocol/placement.h"

#define FRAME_BYE_META_BYTES_MAX 2048
#define FRAME_ERRNO_MAX 4095 /* the kernel's own bound of -errno */
#define BOTH_SENDERS (FRAME_BY_CONNECTOR | FRAME_BY_LISTENER)
#define ALL_PHASES (FRAME_IN_HANDSHAKE | FRAME_WHEN_OPEN)

static const struct frame_type_info types[FRAME_TYPE_END] = {
    [FRAME_HELLO] = {"HELLO", HELLO_BYTES_MAX, 0, FRAME_IN_HANDSHAKE, BOTH_SENDERS},
    [FRAME_PROOF] = {"PROOF", SHA256_LEN, 0, FRAME_IN_HANDSHAKE, BOTH_SENDERS},
    [FRAME_BYE] = {"BYE", FRAME_BYE_META_BYTES_MAX, 0, ALL_PHASES, BOTH_SENDERS},
    [FRAME_REQUEST] = {"REQUEST", FRAME_REQUEST_META_BYTES_MAX, FRAME_BULK_BYTES_MAX,
                       FRAME_WHEN_OPEN, FRAME_BY_CONNECTOR},
    [FRAME_REPLY] = {"REPLY", FRAME_REPLY_META_BYTES_MAX, FRAME_BULK_BYTES_MAX, FRAME_WHEN_OPEN,
                     FRAME_BY_LISTENER},
    [FRAME_CANCEL] = {"CANCEL", 0, 0, FRAME_WHEN_OPEN, FRAME_BY_CONNECTOR},
    [FRAME_CONTROL] = {"CONTROL", FRAME_CONTROL_BYTES_MAX, 0, FRAME_WHEN_OPEN, FRAME_BY_CONNECTOR},
    [FRAME_CONTROL_REPLY] = {"CONTROL_REPLY", FRAME_CONTROL_BYTES_MAX, 0, FRAME_WHEN_OPEN,
                             FRAME_BY_LISTENER},
    [FRAME_PING] = {"PING", 0, 0, FRAME_WHEN_OPEN, FRAME_BY_CONNECTOR},
    [FRAME_PONG] = {"PONG", HELLO_BYTES_MAX, 0, FRAME_WHEN_OPEN, FRAME_BY_LISTENER},
    [FRAME_CALL] = {"CALL", SHA256_LEN, 0, FRAME_IN_HANDSHAKE, FRAME_BY_CONNECTOR},
};

#define REPLY_HEAD_BYTES 256
#define READ_IS_LATCH 0x20 /* a flag of READ; see PEER_LATCH */

const struct frame_type_info *frame_type_info(uint8_t type) {
  return type < FRAME_TYPE_END && types[type].name ? &types[type] : nullptr;
}

void frame_header_encode(const struct frame_header *h, uint8_t bytes[FRAME_HEADER_BYTES]) {
  store_be32(bytes, FRAME_MAGIC);
  bytes[4] = h->type;
  bytes[5] = 0;
  store_be16(bytes + 6, 0);
  store_be32(bytes + 8, h->stream);
  store_be32(bytes + 12, h->meta_len);
  store_be32(bytes + 16, h->bulk_len);
  store_be32(bytes + 20, h->meta_crc);
  store_be32(bytes + 24, crc32c(0, bytes, 24));
}

int frame_header_decode(const uint8_t bytes[FRAME_HEADER_BYTES], struct frame_header *ret_header,
                        const char **ret_why) {
  const char *why = nullptr;
  struct frame_header h = {
      .type = bytes[4],
      .stream = load_be32(bytes + 8),
      .meta_len = load_be32(bytes + 12),
      .bulk_len = load_be32(bytes + 16),
      .meta_crc = load_be32(bytes + 20),
  };
  const struct frame_type_info *info = frame_type_info(h.type);
  if (load_be32(bytes) != FRAME_MAGIC)
    why = "bytes that are not a frame";
  else if (load_be32(bytes + 24) != crc32c(0, bytes, 24))
    why = "a frame header whose CRC fails";
  else if (bytes[5] != 0 || load_be16(bytes + 6) != 0)
    why = "unknown frame flags";
  else if (!info)
    why = "an unknown frame type";
  else if (h.meta_len > info->meta_max || h.bulk_len > info->bulk_max)
    why = "an oversized frame";
  if (why) {
    *ret_why = why;
    return ERR_PROTOCOL;
  }
  *ret_header = h;
  return 0;
}

void frame_begin(struct byte_writer *w, uint8_t type) {
  w->max = FRAME_HEADER_BYTES + (size_t)types[type].meta_max;
  uint8_t *room = put_space(w, FRAME_HEADER_BYTES);
  if (room) memset(room, 0, FRAME_HEADER_BYTES);
}

int frame_end(struct byte_writer *w, uint8_t type, uint32_t stream, uint32_t bulk_len) {
  if (w->failed) return w->len + 1 >= w->max ? ERR_TOO_LARGE : -ENOMEM;
  if (bulk_len > types[type].bulk_max) return ERR_TOO_LARGE;
  uint32_t meta_len = (uint32_t)(w->len - FRAME_HEADER_BYTES);
  struct frame_header h = {type, stream, meta_len, bulk_len,
                           crc32c(0, w->data + FRAME_HEADER_BYTES, meta_len)};
  frame_header_encode(&h, w->data);
  return 0;
}

static void put_units(struct byte_writer *w, const struct peer_unit *units, unsigned count) {
  put_u8(w, (uint8_t)count);
  for (unsigned i = 0; i < count; i++) {
    put_u32(w, units[i].len);
    put_u32(w, units[i].crc);
  }
}

/* Returns the number of units. Fails the reader if there are too many or one is too long. */
static unsigned get_units(struct byte_reader *r, struct peer_unit units[PEER_UNITS_MAX]) {
  unsigned count = get_u8(r);
  if (count > PEER_UNITS_MAX) {
    r->failed = true;
    return 0;
  }
  for (unsigned i = 0; i < count; i++) {
    units[i].data = nullptr;
    units[i].len = get_u32(r);
    units[i].crc = get_u32(r);
    if (units[i].len > PEER_UNIT_BYTES_MAX) r->failed = true;
  }
  return count;
}

uint64_t frame_units_bytes(const struct peer_unit *units, unsigned count) {
  uint64_t sum = 0;
  for (unsigned i = 0; i < count; i++) sum += units[i].len;
  return sum;
}

void frame_put_request(struct byte_writer *w, uint16_t drive, const struct peer_request *req) {
  struct wire_request wire;
  wire_pack_request(req, &wire);
  const bool latch = req->verb == PEER_LATCH;
  put_u8(w, latch ? PEER_READ : req->verb);
  put_u8(w, (uint8_t)(wire.flags | (latch ? READ_IS_LATCH : 0)));
  put_u8(w, req->pool);
  put_u8(w, req->slot);
  put_u8(w, (uint8_t)wire.mode);
  put_u16(w, drive);
  put_u16(w, req->partition);
  put_u32(w, (uint32_t)req->epoch);
  put_u32(w, req->timeout_ms);
  put_id(w, &wire.bucket);
  put_version(w, &wire.ver);
  put_id(w, &wire.id);
  put_u8(w, wire.profile.technique);
  put_u8(w, wire.profile.k);
  put_u8(w, wire.profile.m);
  put_u32(w, wire.profile.unit_bytes);
  put_u64(w, wire.unit);
  put_u32(w, wire.slots);
  put_u32(w, wire.small);
  put_u64(w, wire.large);
  put_str16(w, req->key);
  put_str16(w, wire.row);
  put_str16(w, wire.from);
  put_str16(w, wire.prefix);
  put_str16(w, wire.delimiter);
  put_units(w, req->units, req->unit_count);
  if (req->epoch >> 32) put_u32(w, (uint32_t)(req->epoch >> 32)); /* only once a slot has moved */
}

int frame_get_request(struct slice meta, uint16_t *ret_drive, struct peer_request *ret_req) {
  struct byte_reader r = byte_reader_of(meta);
  struct peer_request req = {0};
  struct wire_request wire;
  req.verb = get_u8(&r);
  wire.flags = get_u8(&r);
  if (req.verb == PEER_READ && (wire.flags & READ_IS_LATCH)) req.verb = PEER_LATCH;
  req.pool = get_u8(&r);
  req.slot = get_u8(&r);
  wire.mode = get_u8(&r);
  uint16_t drive = get_u16(&r);
  req.partition = get_u16(&r);
  req.epoch = get_u32(&r);
  req.timeout_ms = get_u32(&r);
  wire.bucket = get_id(&r);
  wire.ver = get_version(&r);
  wire.id = get_id(&r);
  wire.profile.technique = get_u8(&r);
  wire.profile.k = get_u8(&r);
  wire.profile.m = get_u8(&r);
  wire.profile.unit_bytes = get_u32(&r);
  wire.unit = get_u64(&r);
  wire.slots = get_u32(&r);
  wire.small = get_u32(&r);
  wire.large = get_u64(&r);
  req.key = get_str16(&r);
  wire.row = get_str16(&r);
  wire.from = get_str16(&r);
  wire.prefix = get_str16(&r);
  wire.delimiter = get_str16(&r);
  req.unit_count = get_units(&r, req.units);
  if (byte_reader_left(&r) == 4 && load_be32(r.at)) req.epoch |= (uint64_t)get_u32(&r) << 32;
  if (r.failed || byte_reader_left(&r) != 0) return ERR_PROTOCOL;
  if (wire_unpack_request(&wire, &req) < 0) return ERR_PROTOCOL;
  *ret_drive = drive;
  *ret_req = req;
  return 0;
}

/* Checks the lengths and ranges common to all verbs. Returns a description of the fault, or
 * NULL. */
static const char *check_ranges(const struct peer_request *req) {
  struct wire_request wire;
  wire_pack_request(req, &wire);
  if (req->pool >= MAP_POOLS_MAX) return "a pool that cannot exist";
  if (req->slot >= MAP_SLOTS_MAX) return "a slot that cannot exist";
  if (req->partition >= partition_count) return "a partition that cannot exist";
  if (req->timeout_ms == 0 || req->timeout_ms > FRAME_TIMEOUT_MS_MAX) return "a wrong deadline";
  if (req->key.len > KEY_BYTES_MAX) return "a key that is too long";
  if (wire.row.len > ROW_BYTES_MAX) return "a row that is too long";
  if (wire.from.len > FRAME_CURSOR_BYTES_MAX) return "a cursor that is too long";
  const bool filters = req->verb == PEER_WORK || req->verb == PEER_WATCH;
  if (wire.prefix.len > (filters ? partition_count : KEY_BYTES_MAX))
    return "a prefix that is too long";
  if (wire.delimiter.len > KEY_BYTES_MAX) return "a delimiter that is too long";
  if (wire.small > PEER_LIST_ENTRIES_MAX) return "a limit that is too high";
  if (wire.unit > FRAME_UNIT_NUMBER_MAX) return "a unit number that is too high";
  if (req->unit_count > PEER_UNITS_MAX) return "too many units";
  for (unsigned i = 0; i < req->unit_count; i++)
    if (req->units[i].len > PEER_UNIT_BYTES_MAX) return "a unit that is too long";
  return nullptr;
}

static const char *check_chunk(const struct peer_request *req) {
  const struct profile *p = &req->chunk.profile;
  if (p->technique >= TECHNIQUE_COUNT) return "an unknown technique";
  if (p->k == 0 || profile_n(p) > MAP_SLOTS_MAX) return "a profile that cannot exist";
  if (p->unit_bytes == 0 || p->unit_bytes > PEER_UNIT_BYTES_MAX) return "a wrong stripe unit";
  if (!profile_has_slot(p, req->slot)) return "a slot beyond its profile";
  for (unsigned i = 0; req->verb == PEER_STAGE && i < req->unit_count; i++)
    if (req->units[i].len > p->unit_bytes) return "a unit longer than its profile's";
  return nullptr;
}

int frame_request_check(const struct peer_request *req, const char **ret_why) {
  /* A drive takes REPAIR from its own host alone. */
  bool known = req->verb > 0 && req->verb < PEER_VERB_END && req->verb != PEER_REPAIR;
  unsigned traits = peer_verb_traits(req->verb);
  bool may_have_units = (traits & VERB_CHUNK) || req->verb == PEER_ACCEPT;
  const char *why = nullptr;
  if (!known)
    why = "an unknown verb";
  else if (req->to_segment && req->verb != PEER_ACCEPT)
    why = "unknown request flags";
  else
    why = check_ranges(req);
  if (!why && (traits & VERB_KEY) && req->key.len == 0) why = "no key";
  if (!why && (traits & VERB_ROW) && req->row.len == 0) why = "no row";
  if (!why && (traits & VERB_CHUNK) && req->unit_count == 0) why = "no units";
  if (!why && !may_have_units && req->unit_count != 0) why = "units without use";
  if (!why && (traits & VERB_CHUNK)) why = check_chunk(req);
  if (!why && req->verb == PEER_BUCKET &&
      (req->set_bucket.state < BUCKET_ACTIVE || req->set_bucket.state > BUCKET_MOVED))
    why = "an unknown bucket state";
  if (!why && req->verb == PEER_ACCEPT &&
      frame_units_bytes(req->units, req->unit_count) > peer_carried_bytes_max(req))
    why = "an inline chunk that is too long";
  if (!why) return 0;
  *ret_why = why;
  return ERR_PROTOCOL;
}

uint32_t frame_request_bulk(const struct peer_request *req) {
  if (req->verb == PEER_FETCH) return 0;
  return (uint32_t)frame_units_bytes(req->units, req->unit_count);
}

void frame_put_reply(struct byte_writer *w, const struct frame_reply *reply) {
  byte_writer_reserve(w, reply->body.len + REPLY_HEAD_BYTES); /* it is not copied as it grows */
  put_u32(w, (uint32_t)reply->err);
  put_u8(w, (uint8_t)reply->columns.flags);
  put_version(w, &reply->columns.ver);
  put_units(w, reply->units, reply->unit_count);
  put_str32(w, reply->body);
}

int frame_get_reply(struct slice meta, struct frame_reply *ret_reply) {
  struct byte_reader r = byte_reader_of(meta);
  struct frame_reply reply = {0};
  reply.err = (int)get_u32(&r);
  reply.columns.flags = get_u8(&r);
  reply.columns.ver = get_version(&r);
  reply.unit_count = get_units(&r, reply.units);
  reply.body = get_str32(&r);
  if (r.failed || byte_reader_left(&r) != 0) return ERR_PROTOCOL;
  if (reply.err > 0 || reply.body.len > PEER_BODY_BYTES_MAX) return ERR_PROTOCOL;
  /* A newer host may know errors that this one does not: the call fails, the connection lives. */
  if (reply.err < -FRAME_ERRNO_MAX && !err_known(reply.err)) reply.err = ERR_PROTOCOL;
  *ret_reply = reply;
  return 0;
}
