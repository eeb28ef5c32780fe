/* digest.c: see digest.h.
 *
 * The algorithms are fetched from OpenSSL once: an implicit fetch (EVP_sha256()) takes locks on
 * every use. A hash that OpenSSL refuses in the middle is a broken library, not something a caller
 * could handle: abort. */
#include "codec/sum/digest.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <pthread.h>
#include <stdlib.h>

#include "config/base/err.h"

static pthread_once_t fetch_once = PTHREAD_ONCE_INIT;
static EVP_MD *fetched[DIGEST_KINDS]; /* by enum digest_kind; kept until the process ends */

static void digest_fetch(void) {
  fetched[DIGEST_MD5] = EVP_MD_fetch(nullptr, "MD5", nullptr);
  fetched[DIGEST_SHA1] = EVP_MD_fetch(nullptr, "SHA1", nullptr);
  fetched[DIGEST_SHA256] = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  fetched[DIGEST_SHA512] = EVP_MD_fetch(nullptr, "SHA512", nullptr);
}

static const EVP_MD *digest_md(enum digest_kind kind) {
  pthread_once(&fetch_once, digest_fetch);
  return fetched[kind];
}

int digest_begin(struct digest *d, enum digest_kind kind) {
  const EVP_MD *md = digest_md(kind);
  if (!md) return ERR_INVALID; /* MD5 is away under a FIPS provider */
  EVP_MD_CTX *evp = EVP_MD_CTX_new();
  if (!evp) return -ENOMEM;
  if (EVP_DigestInit_ex2(evp, md, nullptr) != 1) {
    EVP_MD_CTX_free(evp);
    return -ENOMEM;
  }
  d->evp = evp;
  return 0;
}

void digest_update(struct digest *d, const void *data, size_t len) {
  if (len > 0 && EVP_DigestUpdate(d->evp, data, len) != 1) abort();
}

void digest_end(struct digest *d, uint8_t *out) {
  if (EVP_DigestFinal_ex(d->evp, out, nullptr) != 1) abort();
  digest_abort(d);
}

void digest_abort(struct digest *d) {
  EVP_MD_CTX_free(d->evp);
  d->evp = nullptr;
}

void sha256(const void *data, size_t len, uint8_t out[SHA256_LEN]) {
  if (EVP_Digest(len ? data : "", len, out, nullptr, digest_md(DIGEST_SHA256), nullptr) != 1)
    abort();
}

static void hmac(enum digest_kind kind, struct slice key, struct slice data, uint8_t *out) {
  const void *key_bytes = key.len ? (const void *)key.data : "";
  const uint8_t *bytes = data.len ? data.data : (const uint8_t *)"";
  if (!HMAC(digest_md(kind), key_bytes, (int)key.len, bytes, data.len, out, nullptr)) abort();
}

void hmac_sha1(struct slice key, struct slice data, uint8_t out[SHA1_LEN]) {
  hmac(DIGEST_SHA1, key, data, out);
}

void hmac_sha256(struct slice key, struct slice data, uint8_t out[SHA256_LEN]) {
  hmac(DIGEST_SHA256, key, data, out);
}

bool digest_equal(const void *a, const void *b, size_t len) {
  return CRYPTO_memcmp(a, b, len) == 0;
}

int chunk_digest_begin(struct chunk_digest *c, const struct id128 *data_id, unsigned chunk_index) {
  struct digest sha;
  int err = digest_begin(&sha, DIGEST_SHA256);
  if (err < 0) return err;
  uint8_t head[16 + 4];
  memcpy(head, data_id->bytes, 16);
  store_be32(head + 16, chunk_index);
  digest_update(&sha, head, sizeof head);
  *c = (struct chunk_digest){sha, 0};
  return 0;
}

void chunk_digest_unit(struct chunk_digest *c, uint32_t crc, uint32_t unit_len) {
  uint8_t be[4];
  store_be32(be, crc);
  digest_update(&c->sha, be, sizeof be);
  c->length += unit_len;
}

void chunk_digest_end(struct chunk_digest *c, struct id128 *ret_digest) {
  uint8_t be[8], whole[SHA256_LEN];
  store_be64(be, c->length);
  digest_update(&c->sha, be, sizeof be);
  digest_end(&c->sha, whole);
  memcpy(ret_digest->bytes, whole, sizeof ret_digest->bytes);
}

void chunk_digest_abort(struct chunk_digest *c) {
  digest_abort(&c->sha);
}
