/* wire.c: the table of verbs: what each is like, and in which column each of its fields travels.
 *
 * Packing and unpacking walk the same rows, so they cannot disagree. A released row never changes;
 * tests/unit/storage/net/golden_test.c holds the bytes. */
#include "storage/protocol/wire/wire.h"

#include <stddef.h>

#include "config/base/err.h"

#define FLAG_SEGMENT 0x80

enum field_kind {
  FIELD_END,
  FIELD_VALUE,           /* member and column have the same type */
  FIELD_BIT,             /* a bool, as a bit of its column */
  FIELD_VERSION,         /* a version, as the bytes of `from` */
  FIELD_VERSION_OR_NONE, /* the same, and an empty `from` is version zero */
};

struct field {
  uint8_t kind, size, bit;
  uint16_t member, column; /* offsets */
  uint16_t mask, form;     /* It travels if the message's form has these bits under the mask. */
};

/* The form of a request is its flags and its mode, so their rows stand first. */
#define IF_MODE(mode) .mask = 0xff, .form = (mode)
#define IF_FLAG(bit) .mask = (bit) << 8, .form = (bit) << 8
#define UNLESS_MODE_BIT(bit) .mask = (bit)
/* The form of a reply is its outcome, and whether its request had an epoch. */
enum { FORM_ACK = 1, FORM_STALE = 2, FORM_EPOCH = 4 };
#define IF_ACK .mask = FORM_ACK, .form = FORM_ACK
#define IF_STALE .mask = FORM_STALE, .form = FORM_STALE
#define UNLESS_STALE .mask = FORM_STALE
#define IF_REFUSED .mask = FORM_ACK | FORM_STALE
#define IF_OPENS .mask = FORM_EPOCH
#define IF_RETIRES .mask = FORM_EPOCH, .form = FORM_EPOCH

/* The size of a member, which does not compile unless the member has this type. */
#define MEMBER(type, name) (((struct type *)0)->name)
#define SIZE_AS(wanted, type, name) _Generic(MEMBER(type, name), wanted: sizeof MEMBER(type, name))
#define FIELD(how, what, name, wanted, col)                  \
  .kind = (how), .size = SIZE_AS(wanted, peer_##what, name), \
  .member = offsetof(struct peer_##what, name), .column = offsetof(struct wire_##what, col)
#define SAME(what, name, col) FIELD(FIELD_VALUE, what, name, typeof(MEMBER(wire_##what, col)), col)

#define VALUE(name, col) SAME(request, name, col)
#define BIT(name, col, value) FIELD(FIELD_BIT, request, name, bool, col), .bit = (value)
#define VERSION(name, how) FIELD(how, request, name, struct version, from)
#define REPLY_VALUE(name, col) SAME(reply, name, col)
#define REPLY_BIT(name, value) FIELD(FIELD_BIT, reply, name, bool, flags), .bit = (value)
#define FIELDS(...) ((const struct field[]){__VA_ARGS__, {FIELD_END}})

/* clang-format off */
#define ORIGIN {VALUE(origin, mode)}
/* The flag 0x20 is READ_IS_LATCH in frame.c. */
#define READ_FIELDS \
  ORIGIN, {BIT(read.wants_inline, flags, 0x01)}, {BIT(read.by_op, flags, 0x08)}, \
  {BIT(read.by_name, flags, 0x02)}, {BIT(read.beneath, flags, 0x04)}, {VALUE(read.op_id, id)}, \
  {BIT(read.takes_long, flags, 0x40)}
#define CHUNK_FIELDS \
  {VALUE(chunk.data_id, id)}, {VALUE(chunk.profile, profile)}, {VALUE(chunk.unit_first, unit)}
#define KEYS_FIELDS {VALUE(keys.cursor, from)}, {VALUE(keys.limit, small)}
#define STALE {REPLY_VALUE(epoch, ver.nonce), IF_STALE}
#define SERIAL \
  {REPLY_VALUE(serial.number, ver.hlc), IF_ACK}, {REPLY_VALUE(serial.boot_nonce, ver.nonce), IF_ACK}
#define VOTE STALE, {REPLY_VALUE(highest, ver), IF_REFUSED}, SERIAL
#define LATCH_FIELDS {VALUE(latch.op, small)}, {VALUE(latch.ticket, large)}
#define LATCHED \
  {REPLY_VALUE(latch.released_hlc, ver.hlc), IF_ACK}, {REPLY_VALUE(latch.ahead, ver.nonce), IF_ACK}
#define FENCED_READ (VERB_VOTES | VERB_FENCED)
#define FENCED_WRITE (VERB_VOTES | VERB_FENCED | VERB_WRITES)

static const struct verb {
  const char *name;
  unsigned traits;
  const struct field *request, *reply;
} verbs[PEER_VERB_END] = {
  [0] = {"unknown verb", 0, nullptr, nullptr},
  [PEER_READ] = {"READ", FENCED_READ | VERB_CLIENT | VERB_KEY,
    FIELDS(READ_FIELDS, LATCH_FIELDS, {VALUE(read.data_id, prefix)}), FIELDS(STALE, LATCHED)},
  [PEER_STAGE] = {"STAGE", VERB_CLIENT | VERB_CHUNK, FIELDS(ORIGIN, CHUNK_FIELDS), nullptr},
  [PEER_DROP] = {"DROP", 0, FIELDS(CHUNK_FIELDS), nullptr},
  [PEER_ACCEPT] = {"ACCEPT", FENCED_WRITE | VERB_SERIAL | VERB_CLIENT | VERB_KEY | VERB_ROW,
    FIELDS(ORIGIN,
           {BIT(accept.below, flags, 0x10)},
           {BIT(accept.blind, flags, 0x20)},
           {VALUE(accept.data_id, id)},
           {VALUE(accept.profile, profile)},
           {VALUE(accept.upload, prefix)},
           {VERSION(accept.promised, FIELD_VERSION), IF_FLAG(0x10)}),
    FIELDS(VOTE, {REPLY_BIT(accept.superseded, 0x01)}, {REPLY_BIT(accept.killed, 0x02)})},
  [PEER_PROMISE] = {"PROMISE", FENCED_WRITE | VERB_SERIAL | VERB_KEY,
    FIELDS(READ_FIELDS), FIELDS(VOTE)},
  [PEER_COMMIT] = {"COMMIT", FENCED_WRITE | VERB_SERIAL | VERB_KEY,
    FIELDS({BIT(commit.of_mark, flags, 0x40)},
           {BIT(commit.if_first, mode, 1)},
           {VALUE(commit.missing, slots)},
           LATCH_FIELDS),
    FIELDS(VOTE)},
  [PEER_DISCARD] = {"DISCARD", FENCED_WRITE | VERB_KEY,
    FIELDS({BIT(discard.ends_upload, flags, 0x04)},
           {VERSION(discard.promised, FIELD_VERSION_OR_NONE)}),
    FIELDS(STALE)},
  [PEER_FETCH] = {"FETCH", VERB_CLIENT | VERB_CHUNK,
    FIELDS(ORIGIN, CHUNK_FIELDS, {VALUE(chunk.units_after, large)}), nullptr},
  [PEER_LIST] = {"LIST", FENCED_READ | VERB_CLIENT,
    FIELDS(ORIGIN,
           {BIT(list.after, flags, 0x02)},
           {BIT(list.versions, flags, 0x20)},
           {BIT(list.with_attrs, flags, 0x04)},
           {VALUE(list.from, from)},
           {VALUE(list.below, ver)},
           {VALUE(list.prefix, prefix)},
           {VALUE(list.delimiter, delimiter)},
           {VALUE(list.limit, small)}),
    FIELDS(STALE)},
  [PEER_BUCKET] = {"BUCKET", FENCED_WRITE | VERB_SERIAL,
    FIELDS({VALUE(set_bucket.state, mode)}), FIELDS(VOTE)},
  [PEER_HEAL_LIST] = {"HEAL_LIST", VERB_VOTES, FIELDS(KEYS_FIELDS), nullptr},
  [PEER_UNDECIDED] = {"UNDECIDED", VERB_VOTES,
    FIELDS(KEYS_FIELDS, {VALUE(keys.age_ms, large)}), nullptr},
  [PEER_LOOK] = {"LOOK", VERB_VOTES | VERB_PLACED | VERB_KEY,
    FIELDS({BIT(look.wants_inline, flags, 0x01)},
           {VALUE(look.target.type, mode)},
           {VALUE(look.target.op_id, id)}),
    FIELDS(STALE)},
  [PEER_VERIFY] = {"VERIFY", VERB_KEY | VERB_ROW,
    FIELDS(ORIGIN, {VALUE(verify.unit_first, unit)}),
    FIELDS({REPLY_BIT(verify.more, 0x04)},
           {REPLY_VALUE(verify.unit_next, ver.hlc)},
           {REPLY_VALUE(verify.bytes_read, ver.nonce)})},
  [PEER_WORK] = {"WORK", VERB_VOTES | VERB_PLACED,
    FIELDS({VALUE(work.list, mode)},
           {VALUE(work.limit, small)},
           {VALUE(work.cursor, from)},
           {VALUE(work.slots, prefix)},
           {VALUE(work.missing_min, slots), IF_MODE(WORK_HEAL)},
           {VALUE(work.first_bucket, bucket), IF_MODE(WORK_STATES)},
           {VALUE(work.buckets, row), IF_MODE(WORK_USAGE)}),
    FIELDS(STALE)},
  [PEER_STATE] = {"STATE", 0, FIELDS({BIT(state.wants_sizes, flags, 0x01)}), nullptr},
  [PEER_REPAIR] = {"REPAIR", VERB_WRITES | VERB_PLACED, nullptr, nullptr}, /* It never travels. */
  [PEER_HEALED] = {"HEALED", FENCED_WRITE | VERB_KEY,
    FIELDS({BIT(healed.of_mark, flags, 0x40)},
           {BIT(healed.lazy, mode, 1)},
           {VALUE(healed.slots, slots)}),
    FIELDS(STALE)},
  [PEER_SURVEY] = {"SURVEY", FENCED_WRITE | VERB_KEY,
    FIELDS({VALUE(survey.target.type, mode)}, {VALUE(survey.target.op_id, id)}),
    FIELDS(STALE,
           {REPLY_VALUE(survey.found, flags)},
           {REPLY_VALUE(survey.floor, ver), UNLESS_STALE})},
  [PEER_PURGE] = {"PURGE", FENCED_WRITE,
    FIELDS({BIT(purge.ends_upload, flags, 0x04)},
           {VALUE(purge.target.type, mode)},
           {VALUE(purge.target.op_id, id)},
           {BIT(purge.upload_is_named, small, 1)},
           {VERSION(purge.floor, FIELD_VERSION), UNLESS_MODE_BIT(RECORD_BUCKET)}),
    FIELDS(STALE)},
  [PEER_INSTALL] = {"INSTALL", VERB_WRITES | VERB_VOTES, nullptr,
    FIELDS({REPLY_VALUE(install.opened, ver.nonce), IF_OPENS},
           {REPLY_VALUE(install.highest, ver), IF_RETIRES},
           {REPLY_BIT(install.intact, 0x04)})},
  [PEER_MAINTAIN] = {"MAINTAIN", VERB_WRITES,
    FIELDS({VALUE(maintain.op, mode)},
           {BIT(maintain.keeps_chunks, small, 1), IF_MODE(MAINTAIN_GC)},
           {VALUE(maintain.vote.floor, ver), IF_MODE(MAINTAIN_JOIN)},
           {VALUE(maintain.scrub_flags, small), IF_MODE(MAINTAIN_SCRUB_START)},
           {VALUE(maintain.note.scrub_number, large), IF_MODE(MAINTAIN_SCRUB_NOTE)},
           {VALUE(maintain.note.cursor, from), IF_MODE(MAINTAIN_SCRUB_NOTE)},
           {VALUE(maintain.note.rows, small), IF_MODE(MAINTAIN_SCRUB_NOTE)},
           {VALUE(maintain.note.findings, slots), IF_MODE(MAINTAIN_SCRUB_NOTE)},
           {VALUE(maintain.bytes_per_second, large), IF_MODE(MAINTAIN_BANDWIDTH)},
           {VALUE(maintain.vote.floor, ver), IF_MODE(MAINTAIN_ARRIVE)},
           {BIT(maintain.vote.owes_compare, small, 1), IF_MODE(MAINTAIN_ARRIVE)}),
    FIELDS({REPLY_BIT(maintain.more, 0x04)})},
  [PEER_WATCH] = {"WATCH", FENCED_WRITE,
    FIELDS({VALUE(watch.page.list, mode)},
           {VALUE(watch.page.limit, small)},
           {VALUE(watch.page.cursor, from)},
           {VALUE(watch.page.slots, prefix)},
           {VALUE(watch.filled_instance, id)},
           {VALUE(watch.frozen, ver)},
           {VALUE(watch.undecided_ms, large)}),
    FIELDS(STALE,
           {REPLY_BIT(watch.more, 0x04)},
           {REPLY_BIT(watch.undecided, 0x08)},
           {REPLY_BIT(watch.frozen, 0x10)})},
  [PEER_FEED_LIST] = {"FEED_LIST", FENCED_READ | VERB_KEY,
    FIELDS(KEYS_FIELDS), FIELDS(STALE, SERIAL)},
  [PEER_FEED_ACK] = {"FEED_ACK", FENCED_WRITE | VERB_KEY,
    FIELDS({VALUE(feed_ack.acks, row)}), FIELDS(STALE)},
  [PEER_LATCH] = {"LATCH", VERB_KEY,
    FIELDS(ORIGIN, LATCH_FIELDS,
           {BIT(latch.exclusive, flags, 0x10)},
           {VALUE(latch.since, ver.nonce)}),
    FIELDS(STALE, LATCHED)},
};
/* clang-format on */

static const struct verb *verb_of(unsigned verb) {
  return &verbs[verb < PEER_VERB_END ? verb : 0];
}

unsigned peer_verb_traits(unsigned verb) {
  return verb_of(verb)->traits;
}

const char *peer_verb_name(unsigned verb) {
  return verb_of(verb)->name;
}

/* Only a request sends a version as bytes, and has `room` for them. */
static void field_pack(const struct field *f, const void *message, void *wire, struct id128 *room) {
  const void *member = (const uint8_t *)message + f->member;
  void *column = (uint8_t *)wire + f->column;
  if (f->kind == FIELD_VALUE) {
    memcpy(column, member, f->size);
  } else if (f->kind == FIELD_BIT) {
    if (*(const bool *)member) *(uint32_t *)column |= f->bit;
  } else if (room) {
    *room = version_as_id(member);
    *(struct slice *)column = slice_of(room, sizeof *room);
  }
}

/* Clears the column of a value, so that it does not arrive under a second name. */
static bool field_unpack(const struct field *f, void *wire, void *message) {
  void *member = (uint8_t *)message + f->member, *column = (uint8_t *)wire + f->column;
  if (f->kind == FIELD_VALUE) {
    memcpy(member, column, f->size);
    memset(column, 0, f->size);
  } else if (f->kind == FIELD_BIT) {
    *(bool *)member = *(const uint32_t *)column & f->bit;
  } else {
    const struct slice *bytes = column;
    if (bytes->len != sizeof(struct id128)) return !bytes->len && f->kind == FIELD_VERSION_OR_NONE;
    struct byte_reader r = byte_reader_of(*bytes);
    *(struct version *)member = get_version(&r);
  }
  return true;
}

static unsigned request_form(const struct wire_request *wire) {
  return wire->flags << 8 | wire->mode;
}

void wire_pack_request(const struct peer_request *req, struct wire_request *ret_wire) {
  *ret_wire = (struct wire_request){.flags = req->to_segment ? FLAG_SEGMENT : 0,
                                    .bucket = req->bucket,
                                    .ver = req->ver,
                                    .row = req->row};
  for (const struct field *f = verb_of(req->verb)->request; f && f->kind; f++)
    if ((request_form(ret_wire) & f->mask) == f->form)
      field_pack(f, req, ret_wire, &ret_wire->from_room);
}

int wire_unpack_request(struct wire_request *wire, struct peer_request *req) {
  const unsigned form = request_form(wire);
  for (const struct field *f = verb_of(req->verb)->request; f && f->kind; f++)
    if ((form & f->mask) == f->form && !field_unpack(f, wire, req)) return ERR_PROTOCOL;
  req->to_segment = wire->flags & FLAG_SEGMENT;
  req->bucket = wire->bucket;
  req->ver = wire->ver;
  req->row = wire->row;
  return 0;
}

static unsigned reply_form(const struct peer_request *req, int err) {
  return (err == 0 ? FORM_ACK : 0u) | (err == ERR_STALE_EPOCH ? FORM_STALE : 0u) |
         (req->epoch ? FORM_EPOCH : 0u);
}

struct wire_reply wire_pack_reply(const struct peer_request *req, const struct peer_reply *reply) {
  const unsigned form = reply_form(req, reply->err);
  struct wire_reply wire = {0};
  for (const struct field *f = verb_of(req->verb)->reply; f && f->kind; f++)
    if ((form & f->mask) == f->form) field_pack(f, reply, &wire, nullptr);
  return wire;
}

void wire_unpack_reply(const struct peer_request *req, struct wire_reply wire,
                       struct peer_reply *reply) {
  const unsigned form = reply_form(req, reply->err);
  for (const struct field *f = verb_of(req->verb)->reply; f && f->kind; f++)
    if ((form & f->mask) == f->form) (void)field_unpack(f, &wire, reply);
}
