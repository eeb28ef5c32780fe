/* upload_key.c: see upload_key.h. */
#include "storage/protocol/upload_key.h"

#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/util/decimal.h"

#define REGISTER_END 0x01
#define SPACE_VERSION_REGISTERS 0xf3

/* Without the NUL that hex_encode adds. */
static void put_hex(const uint8_t *bytes, size_t len, uint8_t *out) {
  char text[ID128_HEX_LEN + 1];
  INVARIANT(2 * len < sizeof text);
  hex_encode(bytes, len, text);
  memcpy(out, text, 2 * len);
}

size_t upload_key(struct slice key, const struct id128 *upload, uint8_t *out) {
  INVARIANT(key.len > 0 && key.len <= OBJECT_KEY_BYTES_MAX);
  memcpy(out, key.data, key.len);
  out[key.len] = REGISTER_END;
  put_hex(upload->bytes, sizeof upload->bytes, out + key.len + 1);
  return key.len + UPLOAD_KEY_TAIL_LEN;
}

int upload_key_parse(struct slice register_key, struct slice *ret_key, struct id128 *ret_upload) {
  if (register_key.len <= UPLOAD_KEY_TAIL_LEN) return ERR_INVALID;
  size_t len = register_key.len - UPLOAD_KEY_TAIL_LEN;
  if (register_key.data[len] != REGISTER_END) return ERR_INVALID;
  struct slice hex = slice_of(register_key.data + len + 1, UPLOAD_ID_TEXT_LEN);
  struct id128 id;
  if (hex_decode(hex, id.bytes, sizeof id.bytes) < 0) return ERR_INVALID;
  *ret_key = slice_of(register_key.data, len);
  *ret_upload = id;
  return 0;
}

struct id128 upload_of_data(const struct id128 *data_id) {
  struct id128 id = *data_id;
  store_be32(id.bytes + 12, 0);
  return id;
}

struct id128 manifest_data_id(const struct id128 *upload, struct slice manifest) {
  struct id128 id = *upload;
  store_be32(id.bytes + 12, crc32c(0, manifest.data, manifest.len));
  return id;
}

void parts_prefix(unsigned partition, const struct id128 *upload, uint8_t out[PARTS_PREFIX_LEN]) {
  uint8_t number[2];
  store_be16(number, (uint16_t)partition);
  put_hex(number, sizeof number, out);
  put_hex(upload->bytes, sizeof upload->bytes, out + 4);
}

void part_key(unsigned partition, const struct id128 *upload, unsigned number,
              uint8_t out[PART_KEY_LEN]) {
  INVARIANT(number <= PART_NUMBER_MAX);
  parts_prefix(partition, upload, out);
  for (unsigned i = PART_KEY_LEN; i-- > PARTS_PREFIX_LEN; number /= 10)
    out[i] = (uint8_t)('0' + number % 10);
}

int part_key_parse(struct slice key, unsigned *ret_partition, struct id128 *ret_upload,
                   unsigned *ret_number) {
  uint8_t partition[2];
  uint64_t number = 0;
  if (key.len != PARTS_PREFIX_LEN && key.len != PART_KEY_LEN) return ERR_INVALID;
  if (hex_decode(slice_of(key.data, 4), partition, sizeof partition) < 0) return ERR_INVALID;
  if (hex_decode(slice_of(key.data + 4, UPLOAD_ID_TEXT_LEN), ret_upload->bytes, 16) < 0)
    return ERR_INVALID;
  const struct slice digits = slice_of(key.data + PARTS_PREFIX_LEN, key.len - PARTS_PREFIX_LEN);
  if (digits.len && !parse_decimal(digits, &number)) return ERR_INVALID;
  *ret_partition = load_be16(partition);
  *ret_number = (unsigned)number;
  return 0;
}

struct id128 version_registers_of(const struct id128 *bucket) {
  struct id128 set = *bucket;
  set.bytes[sizeof set.bytes - 1] = SPACE_VERSION_REGISTERS;
  return set;
}

struct version upload_start(const struct id128 *upload) {
  return (struct version){load_be64(upload->bytes) >> 16 << VERSION_HLC_SHIFT, 0};
}
