/* row.c: the bytes of a row.
 *
 *   format u8 | kind u8 | ver 16 | op_id 16 | data_id 16 | technique, k, m u8 | unit u32
 *   size u64 | compressed length u64 (only in format 2) | manifest length u32 (only with its bit)
 *   holders u32 (only with their rule) | mtime u64 | etag str16
 *   N digests of 16 (only of a row with data)
 *   attribute count u16 | attributes str16 (name str16, value str16 each)
 *   note str16 (only if it is not empty) | crc32c u32
 *
 * The kind's upper bits: 0x80 keep, 0x40 delete marker, 0x20 an object in parts, 0x10 sealed, and
 * the rule in 0x0c.
 *
 * The CRC covers bucket uuid and key too: a row that was misplaced by a disk or an index fails.
 * Encoder and decoder refuse the same things, so that whatever was written can be read. */
#include "storage/protocol/row.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "codec/compress.h"
#include "codec/sum/checksum.h"
#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "storage/protocol/slots.h"

#define ROW_FORMAT 1
#define ROW_FORMAT_COMPRESSED 2
#define ROW_CRC_BYTES 4
#define ROW_KEEP_BIT 0x80
#define ROW_MARKER_BIT 0x40
#define ROW_PARTS_BIT 0x20
#define ROW_SEALED_BIT 0x10
#define ROW_RULE_SHIFT 2
#define ROW_RULE_BITS 0x0c
#define ROW_KIND_BITS 0x03
#define ROW_PEEK_BYTES 34
#define FOREIGN_REPLICA 1u
#define FOREIGN_NULL 2u
#define FOREIGN_WITHDRAWN 4u
#define FOREIGN_GUARDED 8u
#define FOREIGN_REPAIR 128u

static uint32_t row_crc(const struct id128 *bucket, struct slice key, const uint8_t *bytes,
                        size_t len) {
  uint32_t crc = crc32c(0, bucket->bytes, sizeof bucket->bytes);
  if (key.len) crc = crc32c(crc, key.data, key.len);
  return crc32c(crc, bytes, len);
}

/* A tombstone encodes nothing, so it may come without a profile. */
static bool row_profile_ok(const struct row *row) {
  const struct profile *p = &row->profile;
  if (p->technique >= TECHNIQUE_COUNT || profile_n(p) > MAP_SLOTS_MAX) return false;
  if (p->k == 0) return row->kind != ROW_PUT && p->m == 0;
  return p->unit_bytes > 0;
}

bool row_may_be_sealed(const struct row *row) {
  const struct profile shape = stripe_shape_of(&row->data_id);
  return row_has_data(row) && row->size <= compress_len_max(OBJECT_BYTES_MAX) &&
         row->manifest_len == 0 && stripe_sealable(&row->profile) && stripe_sealable(&shape);
}

static bool row_rule_ok(const struct row *row) {
  if (row->rule != RULE_HOLDERS) return row->rule < RULE_HOLDERS && row->holders == 0;
  return row_has_data(row) && row->holders &&
         !(row->holders & ~slots_all(profile_n(&row->profile)));
}

static bool row_fields_ok(const struct row *row) {
  if (row->kind < ROW_PUT || row->kind > ROW_KILLED) return false;
  if (version_is_zero(&row->ver) || !row_profile_ok(row) || !row_rule_ok(row)) return false;
  if (row->kind != ROW_PUT && row->size != 0) return false;
  if (row->marker && row->kind != ROW_TOMB) return false;
  if (row->manifest_len && (row->size == 0 || row->manifest_len > MANIFEST_BYTES_MAX)) return false;
  if (row->compressed_len && (row->manifest_len || row->size > OBJECT_BYTES_MAX ||
                              !compress_len_is_valid(row->size, row->compressed_len)))
    return false;
  if (row->sealed && !row_may_be_sealed(row)) return false;
  if (row->kind == ROW_KILLED && !version_is_first(&row->ver, &row->op_id)) return false;
  if (row_has_data(row) == id128_is_zero(&row->data_id)) return false;
  return row->etag.len <= ETAG_BYTES_MAX;
}

static bool row_attr_ok(const struct attr *attr) {
  return attr->name.len > 0 && attr->name.len <= ATTR_NAME_BYTES_MAX;
}

static void row_put_fields(struct byte_writer *w, const struct row *row) {
  put_u8(w, row->compressed_len ? ROW_FORMAT_COMPRESSED : ROW_FORMAT);
  put_u8(w, (uint8_t)(row->kind | (row->keep ? ROW_KEEP_BIT : 0) |
                      (row->marker ? ROW_MARKER_BIT : 0) | (row->manifest_len ? ROW_PARTS_BIT : 0) |
                      (row->sealed ? ROW_SEALED_BIT : 0) | row->rule << ROW_RULE_SHIFT));
  put_version(w, &row->ver);
  put_id(w, &row->op_id);
  put_id(w, &row->data_id);
  put_u8(w, row->profile.technique);
  put_u8(w, row->profile.k);
  put_u8(w, row->profile.m);
  put_u32(w, row->profile.unit_bytes);
  put_u64(w, row->size);
  if (row->compressed_len) put_u64(w, row->compressed_len);
  if (row->manifest_len) put_u32(w, row->manifest_len);
  if (row->holders) put_u32(w, row->holders);
  put_u64(w, row->mtime_ms);
  put_str16(w, row->etag);
  unsigned digest_count = row_has_data(row) ? profile_n(&row->profile) : 0;
  for (unsigned i = 0; i < digest_count; i++) put_id(w, &row->digests[i]);
}

static void row_put_attrs(struct byte_writer *w, const struct row *row, const struct attr *attrs,
                          unsigned attr_count) {
  if (!attrs) {
    put_u16(w, (uint16_t)row->attr_count);
    put_str16(w, row->attrs_raw);
    return;
  }
  put_u16(w, (uint16_t)attr_count);
  size_t length_at = w->len;
  put_u16(w, 0);
  for (unsigned i = 0; i < attr_count; i++) {
    put_str16(w, attrs[i].name);
    put_str16(w, attrs[i].value);
  }
  if (w->failed) return;
  store_be16(w->data + length_at, (uint16_t)(w->len - length_at - 2)); /* <= ROW_BYTES_MAX */
}

/* The size is checked first, so that a failed writer afterwards means that memory ran out. */
static bool row_too_large(const struct row *row, const struct attr *attrs, unsigned attr_count) {
  size_t total = ROW_FIXED_BYTES + row->etag.len + (row->manifest_len ? 4 : 0);
  total += (row->holders ? 4 : 0) + (row->compressed_len ? 8 : 0);
  if (row->note.len > ROW_BYTES_MAX / 2) return true;
  total += row->note.len ? 2 + row->note.len : 0;
  total += row_has_data(row) ? sizeof(struct id128) * profile_n(&row->profile) : 0;
  if (!attrs) return row->attrs_raw.len > ROW_BYTES_MAX - total;
  if (attr_count > ATTR_COUNT_MAX) return true;
  for (unsigned i = 0; i < attr_count; i++) {
    if (attrs[i].value.len > ROW_BYTES_MAX) return true;
    total += attrs[i].name.len + attrs[i].value.len + 4;
  }
  return total > ROW_BYTES_MAX;
}

int row_encode(const struct row *row, const struct attr *attrs, unsigned attr_count,
               const struct id128 *bucket, struct slice key, uint8_t **ret_bytes, size_t *ret_len) {
  if (!row_fields_ok(row) || key.len > KEY_BYTES_MAX) return ERR_INVALID;
  for (unsigned i = 0; attrs && i < attr_count; i++)
    if (!row_attr_ok(&attrs[i])) return ERR_INVALID;
  if (row_too_large(row, attrs, attr_count)) return ERR_TOO_LARGE;

  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ROW_BYTES_MAX};
  row_put_fields(&w, row);
  row_put_attrs(&w, row, attrs, attr_count);
  if (row->note.len) put_str16(&w, row->note);
  if (!w.failed) put_u32(&w, row_crc(bucket, key, w.data, w.len));
  if (w.failed) return -ENOMEM;
  *ret_bytes = TAKE(w.data);
  *ret_len = w.len;
  return 0;
}

static bool row_attrs_ok(const struct row *row) {
  struct byte_reader r = byte_reader_of(row->attrs_raw);
  for (unsigned i = 0; i < row->attr_count; i++) {
    struct attr attr = {.name = get_str16(&r)};
    attr.value = get_str16(&r);
    if (r.failed || !row_attr_ok(&attr)) return false;
  }
  return byte_reader_left(&r) == 0;
}

static bool row_format_is_known(uint8_t format) {
  return format == ROW_FORMAT || format == ROW_FORMAT_COMPRESSED;
}

static void row_get_fields(struct byte_reader *r, struct row *row) {
  const uint8_t format = get_u8(r), kind = get_u8(r);
  if (!row_format_is_known(format)) r->failed = true;
  row->keep = kind & ROW_KEEP_BIT;
  row->marker = kind & ROW_MARKER_BIT;
  row->sealed = kind & ROW_SEALED_BIT;
  row->rule = (kind & ROW_RULE_BITS) >> ROW_RULE_SHIFT;
  row->kind = kind & ROW_KIND_BITS;
  row->ver = get_version(r);
  row->op_id = get_id(r);
  row->data_id = get_id(r);
  row->profile.technique = get_u8(r);
  row->profile.k = get_u8(r);
  row->profile.m = get_u8(r);
  row->profile.unit_bytes = get_u32(r);
  row->size = get_u64(r);
  if (format == ROW_FORMAT_COMPRESSED) {
    row->compressed_len = get_u64(r);
    if (row->compressed_len == 0) r->failed = true;
  }
  if (kind & ROW_PARTS_BIT) {
    row->manifest_len = get_u32(r);
    if (row->manifest_len == 0) r->failed = true; /* one row, one encoding */
  }
  if (row->rule == RULE_HOLDERS) row->holders = get_u32(r);
  row->mtime_ms = get_u64(r);
  row->etag = get_str16(r);
}

static bool row_is_sound(struct slice bytes, const struct id128 *bucket, struct slice key) {
  if (bytes.len <= ROW_CRC_BYTES || bytes.len > ROW_BYTES_MAX || key.len > KEY_BYTES_MAX)
    return false;
  size_t body_len = bytes.len - ROW_CRC_BYTES;
  return load_be32(bytes.data + body_len) == row_crc(bucket, key, bytes.data, body_len);
}

int row_decode(struct slice bytes, const struct id128 *bucket, struct slice key,
               struct row *ret_row) {
  if (!row_is_sound(bytes, bucket, key)) return ERR_CORRUPT;
  struct byte_reader r = byte_reader_of(slice_of(bytes.data, bytes.len - ROW_CRC_BYTES));
  struct row row = {0};
  row_get_fields(&r, &row);
  if (r.failed || !row_fields_ok(&row)) return ERR_CORRUPT;
  unsigned digest_count = row_has_data(&row) ? profile_n(&row.profile) : 0;
  struct slice digests = get_bytes(&r, digest_count * sizeof *row.digests);
  if (digests.len) memcpy(row.digests, digests.data, digests.len);
  row.attr_count = get_u16(&r);
  row.attrs_raw = get_str16(&r);
  if (byte_reader_left(&r) > 2) row.note = get_str16(&r);
  if (r.failed || byte_reader_left(&r) != 0) return ERR_CORRUPT;
  if (row.attr_count > ATTR_COUNT_MAX || !row_attrs_ok(&row)) return ERR_CORRUPT;
  *ret_row = row;
  return 0;
}

int row_peek(struct slice bytes, struct row_peek *ret_peek) {
  if (bytes.len < ROW_FIXED_BYTES || !row_format_is_known(bytes.data[0])) return ERR_CORRUPT;
  struct byte_reader r = byte_reader_of(slice_of(bytes.data + 1, ROW_PEEK_BYTES - 1));
  uint8_t kind = get_u8(&r);
  struct row_peek peek = {
      .kind = kind & ROW_KIND_BITS, .keep = kind & ROW_KEEP_BIT, .marker = kind & ROW_MARKER_BIT};
  peek.rule = (kind & ROW_RULE_BITS) >> ROW_RULE_SHIFT;
  peek.ver = get_version(&r);
  peek.op_id = get_id(&r);
  if (peek.kind < ROW_PUT || peek.rule > RULE_HOLDERS) return ERR_CORRUPT;
  *ret_peek = peek;
  return 0;
}

int row_peek_sound(struct slice bytes, const struct id128 *bucket, struct slice key,
                   struct row_peek *ret_peek) {
  return row_is_sound(bytes, bucket, key) ? row_peek(bytes, ret_peek) : ERR_CORRUPT;
}

struct row row_killed(const struct id128 *op_id, bool keep, uint64_t mtime_ms) {
  return (struct row){.ver = version_of_id(op_id),
                      .kind = ROW_KILLED,
                      .keep = keep,
                      .op_id = *op_id,
                      .mtime_ms = mtime_ms};
}

bool row_attr(const struct row *row, size_t *at, struct attr *ret_attr) {
  if (*at >= row->attrs_raw.len) return false;
  struct byte_reader r =
      byte_reader_of(slice_of(row->attrs_raw.data + *at, row->attrs_raw.len - *at));
  struct attr attr = {.name = get_str16(&r)};
  attr.value = get_str16(&r);
  if (r.failed) return false;
  *at = row->attrs_raw.len - byte_reader_left(&r);
  *ret_attr = attr;
  return true;
}

struct slice row_attr_find(const struct row *row, const char *name) {
  struct attr attr;
  size_t at = 0;
  while (row_attr(row, &at, &attr))
    if (slice_eq(attr.name, slice_str(name))) return attr.value;
  return (struct slice){0};
}

static struct slice row_attr_encoded(const struct row *row, struct slice name, size_t len_max) {
  struct attr attr;
  size_t at = 0;
  for (size_t before = 0; row_attr(row, &at, &attr); before = at)
    if (slice_eq(attr.name, name) && attr.value.len <= len_max)
      return slice_of(row->attrs_raw.data + before, at - before);
  return (struct slice){0};
}

struct slice row_listed_attrs(const struct row *row) {
  return row_attr_encoded(row, SLICE_LIT(ATTR_CLASS), ATTR_CLASS_BYTES_MAX);
}

struct slice row_listed_foreign(const struct row *row) {
  return row_attr_encoded(row, SLICE_LIT(ATTR_FOREIGN), FOREIGN_BYTES_MAX);
}

/* The value of a composite checksum ends with "-N", and base64 has no hyphen. */
static struct row_sum attr_sum(const struct attr *attr) {
  size_t skip = strlen(CHECKSUM_PREFIX);
  enum checksum_kind kind;
  if (!slice_starts_with(attr->name, SLICE_LIT(CHECKSUM_PREFIX)) || attr->value.len == 0 ||
      attr->name.len + attr->value.len > ATTR_SUM_BYTES_MAX ||
      checksum_kind_of(slice_of(attr->name.data + skip, attr->name.len - skip), &kind) < 0)
    return (struct row_sum){.known = false};
  return (struct row_sum){true, memchr(attr->value.data, '-', attr->value.len) != nullptr,
                          (uint8_t)kind};
}

struct slice row_listed_sum(const struct row *row) {
  struct attr attr;
  size_t at = 0;
  for (size_t before = 0; row_attr(row, &at, &attr); before = at)
    if (attr_sum(&attr).known) return slice_of(row->attrs_raw.data + before, at - before);
  return (struct slice){0};
}

struct row_sum row_sum(const struct row *row) {
  struct row_sum sum = {.known = false};
  struct attr attr;
  for (size_t at = 0; !sum.known && row_attr(row, &at, &attr);) sum = attr_sum(&attr);
  return sum;
}

struct stripe_geometry row_geometry(const struct row *row) {
  assert(row->kind == ROW_PUT);
  return stripe_geometry_of(&row->profile, row_blob_len(row));
}

struct row row_of_compressed(const struct row *row) {
  struct row stored = *row;
  stored.size = row->compressed_len;
  stored.compressed_len = 0;
  return stored;
}

uint64_t row_blob_len(const struct row *row) {
  if (!row->sealed) return row->manifest_len ? row->manifest_len : row_stored_len(row);
  const struct profile shape = stripe_shape_of(&row->data_id);
  return stripe_sealed_len(&shape, row_stored_len(row));
}

bool row_is_recoded(const struct row *row) {
  if (!row->sealed) return false;
  const struct profile shape = stripe_shape_of(&row->data_id);
  return shape.k != row->profile.k || shape.unit_bytes != row->profile.unit_bytes;
}

/* ---- version ids; ATTR_FOREIGN is: flags u8 | mtime u64 | name 16 | id ---- */

static struct id128 name_hashed(struct slice text) {
  uint8_t hash[SHA256_LEN];
  struct id128 name;
  sha256(text.data, text.len, hash);
  memcpy(name.bytes, hash, sizeof name.bytes);
  return name;
}

bool version_id_valid(struct slice id) {
  for (size_t i = 0; i < id.len; i++)
    if (id.data[i] <= ' ' || id.data[i] > '~') return false;
  return id.len > 0 && id.len <= VERSION_ID_BYTES_MAX;
}

struct id128 version_id_name(struct slice id) {
  struct id128 name;
  bool hex = id.len == ID128_HEX_LEN && hex_decode(id, name.bytes, sizeof name.bytes) == 0;
  return hex && !id128_is_zero(&name) ? name : name_hashed(id);
}

struct slice foreign_encode(const struct foreign *foreign, uint8_t out[FOREIGN_BYTES_MAX]) {
  const struct slice id = foreign->id;
  assert(id.len <= VERSION_ID_BYTES_MAX);
  out[0] = (uint8_t)((foreign->replica ? FOREIGN_REPLICA : 0) | (foreign->null ? FOREIGN_NULL : 0) |
                     (foreign->repair ? FOREIGN_REPAIR : 0) |
                     (foreign->withdrawn ? FOREIGN_WITHDRAWN : 0) |
                     (foreign->guarded ? FOREIGN_GUARDED : 0));
  store_be64(out + 1, foreign->mtime_ms);
  /* A time begins with a zero byte, so its hash is not that of an id. */
  const struct id128 name = id.len ? version_id_name(id) : name_hashed(slice_of(out + 1, 8));
  memcpy(out + 9, name.bytes, sizeof name.bytes);
  if (id.len) memcpy(out + 9 + sizeof name, id.data, id.len);
  return slice_of(out, 9 + sizeof name + id.len);
}

bool foreign_decode(struct slice value, struct foreign *ret_foreign) {
  if (value.len == 0 || value.len > FOREIGN_BYTES_MAX) return false;
  struct byte_reader r = byte_reader_of(value);
  const uint8_t flags = get_u8(&r);
  struct foreign foreign = {.replica = flags & FOREIGN_REPLICA,
                            .repair = flags & FOREIGN_REPAIR,
                            .null = flags & FOREIGN_NULL,
                            .guarded = flags & FOREIGN_GUARDED,
                            .withdrawn = flags & FOREIGN_WITHDRAWN,
                            .mtime_ms = get_u64(&r)};
  foreign.name = get_id(&r);
  if (r.failed) return false;
  foreign.id = slice_of(r.at, byte_reader_left(&r));
  *ret_foreign = foreign;
  return true;
}

bool row_foreign(const struct row *row, struct foreign *ret_foreign) {
  return foreign_decode(row_attr_find(row, ATTR_FOREIGN), ret_foreign);
}

void row_set_foreign(struct row *row, const struct foreign *foreign,
                     uint8_t room[ROW_LISTED_BYTES_MAX]) {
  const struct slice name = SLICE_LIT(ATTR_FOREIGN);
  const size_t head = 2 + name.len + 2, len = foreign_encode(foreign, room + head).len;
  store_be16(room, (uint16_t)name.len);
  memcpy(room + 2, name.data, name.len);
  store_be16(room + 2 + name.len, (uint16_t)len);
  row->attr_count = 1;
  row->attrs_raw = slice_of(room, head + len);
}

void row_version_id(const struct row *row, char id[VERSION_ID_BYTES_MAX + 1]) {
  struct foreign foreign;
  if (!row->keep) {
    memcpy(id, "null", sizeof "null");
  } else if (row_foreign(row, &foreign) && foreign.id.len) {
    memcpy(id, foreign.id.data, foreign.id.len);
    id[foreign.id.len] = 0;
  } else {
    id128_hex(&row->op_id, id);
  }
}
