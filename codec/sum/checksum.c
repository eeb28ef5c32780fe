/* checksum.c: see checksum.h. */
#include "codec/sum/checksum.h"

#include <errno.h>
#include <isa-l/crc.h>
#include <strings.h>
#include <xxhash.h>

#include "codec/sum/crc32c.h"
#include "codec/sum/crc64.h"
#include "config/base/err.h"

#define CRC_CALL_BYTES_MAX ((size_t)1 << 30)

/* Reflected, as the sums are. */
#define CRC32_POLYNOMIAL 0xedb88320u
#define CRC32C_POLYNOMIAL 0x82f63b78u

/* How an algorithm is computed. The CRCs allocate nothing and have no `begin` or `release`. */
struct engine {
  int (*begin)(struct checksum *c, enum digest_kind digest);
  void (*update)(struct checksum *c, const void *data, size_t len);
  void (*end)(struct checksum *c, uint8_t *out);
  void (*release)(struct checksum *c);
};

/* ---- CRCs ---- */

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

static void crc32_add(struct checksum *c, const void *data, size_t len) {
  c->crc = crc32_gzip((uint32_t)c->crc, data, len);
}

static void crc32c_add(struct checksum *c, const void *data, size_t len) {
  c->crc = crc32c((uint32_t)c->crc, data, len);
}

static void crc64_add(struct checksum *c, const void *data, size_t len) {
  c->crc = crc64_nvme(c->crc, data, len);
}

static void crc32_end(struct checksum *c, uint8_t *out) {
  store_be32(out, (uint32_t)c->crc);
}

static void crc64_end(struct checksum *c, uint8_t *out) {
  store_be64(out, c->crc);
}

/* ---- the hashes of OpenSSL ---- */

static int hash_begin(struct checksum *c, enum digest_kind digest) {
  return digest_begin(&c->digest, digest);
}

static void hash_add(struct checksum *c, const void *data, size_t len) {
  digest_update(&c->digest, data, len);
}

static void hash_end(struct checksum *c, uint8_t *out) {
  digest_end(&c->digest, out);
}

static void hash_release(struct checksum *c) {
  digest_abort(&c->digest);
}

/* ---- xxHash with the seed 0; its calls fail only for a state that is NULL ---- */

static int xxh64_begin(struct checksum *c, enum digest_kind digest) {
  c->xxhash = XXH64_createState();
  return c->xxhash && XXH64_reset(c->xxhash, 0) == XXH_OK ? 0 : -ENOMEM;
}

static void xxh64_add(struct checksum *c, const void *data, size_t len) {
  XXH64_update(c->xxhash, data, len);
}

static void xxh64_end(struct checksum *c, uint8_t *out) {
  store_be64(out, XXH64_digest(c->xxhash));
}

static void xxh64_release(struct checksum *c) {
  if (c->xxhash) XXH64_freeState(TAKE(c->xxhash));
}

static int xxh3_begin(struct checksum *c, enum digest_kind digest) {
  c->xxhash = XXH3_createState();
  return c->xxhash && XXH3_64bits_reset(c->xxhash) == XXH_OK ? 0 : -ENOMEM;
}

static void xxh3_add(struct checksum *c, const void *data, size_t len) {
  XXH3_64bits_update(c->xxhash, data, len);
}

static void xxh3_end(struct checksum *c, uint8_t *out) {
  store_be64(out, XXH3_64bits_digest(c->xxhash));
}

static void xxh3_release(struct checksum *c) {
  if (c->xxhash) XXH3_freeState(TAKE(c->xxhash));
}

static int xxh128_begin(struct checksum *c, enum digest_kind digest) {
  c->xxhash = XXH3_createState();
  return c->xxhash && XXH3_128bits_reset(c->xxhash) == XXH_OK ? 0 : -ENOMEM;
}

static void xxh128_add(struct checksum *c, const void *data, size_t len) {
  XXH3_128bits_update(c->xxhash, data, len);
}

static void xxh128_end(struct checksum *c, uint8_t *out) {
  XXH128_hash_t hash = XXH3_128bits_digest(c->xxhash);
  store_be64(out, hash.high64);
  store_be64(out + 8, hash.low64);
}

/* ---- the algorithms ---- */

static const struct engine by_crc32 = {nullptr, crc32_add, crc32_end, nullptr};
static const struct engine by_crc32c = {nullptr, crc32c_add, crc32_end, nullptr};
static const struct engine by_crc64 = {nullptr, crc64_add, crc64_end, nullptr};
static const struct engine by_hash = {hash_begin, hash_add, hash_end, hash_release};
static const struct engine by_xxh64 = {xxh64_begin, xxh64_add, xxh64_end, xxh64_release};
static const struct engine by_xxh3 = {xxh3_begin, xxh3_add, xxh3_end, xxh3_release};
static const struct engine by_xxh128 = {xxh128_begin, xxh128_add, xxh128_end, xxh3_release};

#define KIND(upper, lower, ...) \
  [CHECKSUM_##upper] = {lower, #upper, CHECKSUM_PREFIX lower, "Checksum" #upper, __VA_ARGS__}

static const struct {
  const char *name, *algorithm, *header, *element;
  size_t len;
  const struct engine *engine;
  uint64_t polynomial; /* 0 unless it is a CRC */
  enum digest_kind digest;
} kinds[] = {
    KIND(CRC32, "crc32", 4, &by_crc32, .polynomial = CRC32_POLYNOMIAL),
    KIND(CRC32C, "crc32c", 4, &by_crc32c, .polynomial = CRC32C_POLYNOMIAL),
    KIND(CRC64NVME, "crc64nvme", 8, &by_crc64, .polynomial = CRC64NVME_POLYNOMIAL),
    KIND(SHA1, "sha1", SHA1_LEN, &by_hash, .digest = DIGEST_SHA1),
    KIND(SHA256, "sha256", SHA256_LEN, &by_hash, .digest = DIGEST_SHA256),
    KIND(SHA512, "sha512", SHA512_LEN, &by_hash, .digest = DIGEST_SHA512),
    KIND(MD5, "md5", MD5_LEN, &by_hash, .digest = DIGEST_MD5),
    KIND(XXHASH64, "xxhash64", 8, &by_xxh64),
    KIND(XXHASH3, "xxhash3", 8, &by_xxh3),
    KIND(XXHASH128, "xxhash128", 16, &by_xxh128),
};
static_assert(ARRAY_LEN(kinds) == CHECKSUM_KINDS, "every algorithm has a row");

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

const char *checksum_algorithm(enum checksum_kind kind) {
  return kinds[kind].algorithm;
}

const char *checksum_header(enum checksum_kind kind) {
  return kinds[kind].header;
}

const char *checksum_element(enum checksum_kind kind) {
  return kinds[kind].element;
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

size_t checksum_text_len(enum checksum_kind kind) {
  return (kinds[kind].len + 2) / 3 * 4;
}

int checksum_begin(struct checksum *c, enum checksum_kind kind) {
  const struct engine *engine = kinds[kind].engine;
  struct checksum begun = {.kind = kind};
  int err = engine->begin ? engine->begin(&begun, kinds[kind].digest) : 0;
  if (err < 0) return err;
  *c = begun;
  return 0;
}

void checksum_update(struct checksum *c, const void *data, size_t len) {
  if (len > 0) kinds[c->kind].engine->update(c, data, len);
}

void checksum_end(struct checksum *c, uint8_t *out) {
  kinds[c->kind].engine->end(c, out);
  checksum_abort(c);
}

void checksum_abort(struct checksum *c) {
  if (kinds[c->kind].engine->release) kinds[c->kind].engine->release(c);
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
