/* checksum.c: see checksum.h. */
#include "codec/sum/checksum.h"

#include <isa-l/crc.h>
#include <pthread.h>
#include <strings.h>

#include "codec/sum/crc32c.h"
#include "codec/sum/crc64.h"
#include "config/base/err.h"

#define CRC_CALL_BYTES_MAX ((size_t)1 << 30)

/* Reflected, as the sums are. */
#define CRC32_POLYNOMIAL 0xedb88320u
#define CRC32C_POLYNOMIAL 0x82f63b78u

static const struct {
  const char *name;
  size_t len;
  uint64_t polynomial; /* 0: a hash */
  enum digest_kind digest;
} kinds[CHECKSUM_KINDS] = {
    [CHECKSUM_CRC32] = {"crc32", 4, CRC32_POLYNOMIAL, DIGEST_MD5},
    [CHECKSUM_CRC32C] = {"crc32c", 4, CRC32C_POLYNOMIAL, DIGEST_MD5},
    [CHECKSUM_CRC64NVME] = {"crc64nvme", 8, CRC64NVME_POLYNOMIAL, DIGEST_MD5},
    [CHECKSUM_SHA1] = {"sha1", SHA1_LEN, 0, DIGEST_SHA1},
    [CHECKSUM_SHA256] = {"sha256", SHA256_LEN, 0, DIGEST_SHA256},
};

/* ---- CRC32 and CRC64NVME ---- */

uint32_t crc32_gzip(uint32_t crc, const void *data, size_t len) {
  const uint8_t *at = data;
  while (len > 0) {
    size_t part = MIN(len, CRC_CALL_BYTES_MAX);
    crc = crc32_gzip_refl(crc, at, part);
    at += part;
    len -= part;
  }
  return crc;
}

/* ---- combination: a sum followed by n zero bytes is the sum times x^(8n) ---- */

/* a * b modulo the polynomial; bit `width - 1` stands for x^0. */
static uint64_t poly_multiply(uint64_t a, uint64_t b, uint64_t polynomial, unsigned width) {
  uint64_t product = 0;
  for (uint64_t bit = UINT64_C(1) << (width - 1); bit != 0; bit >>= 1) {
    if (a & bit) product ^= b;
    b = b & 1 ? b >> 1 ^ polynomial : b >> 1;
  }
  return product;
}

/* sum * x^(8 * len), by repeated squaring. */
static uint64_t poly_shift(uint64_t sum, uint64_t len, uint64_t polynomial, unsigned width) {
  uint64_t power = UINT64_C(1) << (width - 2);                                             /* x^1 */
  for (unsigned i = 0; i < 3; i++) power = poly_multiply(power, power, polynomial, width); /* x^8 */
  for (; len > 0; len >>= 1) {
    if (len & 1) sum = poly_multiply(sum, power, polynomial, width);
    power = poly_multiply(power, power, polynomial, width);
  }
  return sum;
}

static uint64_t sum_load(enum checksum_kind kind, const uint8_t *bytes) {
  return kinds[kind].len == 8 ? load_be64(bytes) : load_be32(bytes);
}

static void sum_store(enum checksum_kind kind, uint8_t *bytes, uint64_t sum) {
  if (kinds[kind].len == 8)
    store_be64(bytes, sum);
  else
    store_be32(bytes, (uint32_t)sum);
}

bool checksum_combines(enum checksum_kind kind) {
  return kinds[kind].polynomial != 0;
}

void checksum_combine(enum checksum_kind kind, uint8_t *acc, const uint8_t *next,
                      uint64_t next_len) {
  uint64_t sum = sum_load(kind, acc);
  sum = poly_shift(sum, next_len, kinds[kind].polynomial, 8 * (unsigned)kinds[kind].len);
  sum_store(kind, acc, sum ^ sum_load(kind, next));
}

/* ---- one shape ---- */

const char *checksum_name(enum checksum_kind kind) {
  return kinds[kind].name;
}

int checksum_kind_of(struct slice name, enum checksum_kind *ret_kind) {
  for (int i = 0; i < CHECKSUM_KINDS; i++) {
    if (name.len != strlen(kinds[i].name) ||
        strncasecmp((const char *)name.data, kinds[i].name, name.len) != 0)
      continue;
    *ret_kind = (enum checksum_kind)i;
    return 0;
  }
  return ERR_INVALID;
}

size_t checksum_len(enum checksum_kind kind) {
  return kinds[kind].len;
}

int checksum_begin(struct checksum *c, enum checksum_kind kind) {
  struct checksum begun = {.kind = kind};
  if (!checksum_combines(kind)) {
    int err = digest_begin(&begun.digest, kinds[kind].digest);
    if (err < 0) return err;
  }
  *c = begun;
  return 0;
}

void checksum_update(struct checksum *c, const void *data, size_t len) {
  switch (c->kind) {
    case CHECKSUM_CRC32:
      c->crc = crc32_gzip((uint32_t)c->crc, data, len);
      break;
    case CHECKSUM_CRC32C:
      c->crc = crc32c((uint32_t)c->crc, data, len);
      break;
    case CHECKSUM_CRC64NVME:
      c->crc = crc64_nvme(c->crc, data, len);
      break;
    default:
      digest_update(&c->digest, data, len);
  }
}

void checksum_end(struct checksum *c, uint8_t *out) {
  if (checksum_combines(c->kind))
    sum_store(c->kind, out, c->crc);
  else
    digest_end(&c->digest, out);
}

void checksum_abort(struct checksum *c) {
  digest_abort(&c->digest);
}

int checksum_decode(enum checksum_kind kind, struct slice text, uint8_t *out) {
  uint8_t bytes[CHECKSUM_LEN_MAX];
  if (text.len > CHECKSUM_TEXT_MAX) return ERR_INVALID;
  int len = base64_decode(text, bytes, sizeof bytes);
  if (len < 0 || (size_t)len != kinds[kind].len) return ERR_INVALID;
  memcpy(out, bytes, (size_t)len);
  return 0;
}

void checksum_encode(enum checksum_kind kind, const uint8_t *value, char *out) {
  base64_encode(value, kinds[kind].len, out);
}
