/* cipher.c: see cipher.h. The algorithm is fetched once, as in digest.c. */
#include "codec/sum/cipher.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"

#define BLOCK_LEN 16
#define STEP_MAX (1u << 30) /* OpenSSL counts in int */

static pthread_once_t fetch_once = PTHREAD_ONCE_INIT;
static EVP_CIPHER *fetched; /* kept until the process ends */

static void cipher_fetch(void) {
  fetched = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
}

int cipher_begin(struct cipher *c, const uint8_t *key, const struct id128 *blob) {
  uint8_t own[SHA256_LEN];
  pthread_once(&fetch_once, cipher_fetch);
  if (!fetched) return ERR_INVALID;
  EVP_CIPHER_CTX *evp = EVP_CIPHER_CTX_new();
  if (!evp) return -ENOMEM;
  hmac_sha256(slice_of(key, CIPHER_KEY_LEN), slice_of(blob->bytes, sizeof blob->bytes), own);
  int ok = EVP_EncryptInit_ex2(evp, fetched, own, nullptr, nullptr);
  OPENSSL_cleanse(own, sizeof own);
  if (ok != 1) {
    EVP_CIPHER_CTX_free(evp);
    return -ENOMEM;
  }
  c->evp = evp;
  return 0;
}

static void cipher_update(struct cipher *c, uint8_t *data, size_t len) {
  int done;
  if (EVP_EncryptUpdate(c->evp, data, &done, data, (int)len) != 1 || (size_t)done != len) abort();
}

void cipher_apply(struct cipher *c, uint64_t offset, uint8_t *data, size_t len) {
  uint8_t counter[BLOCK_LEN] = {0}, skipped[BLOCK_LEN] = {0};
  store_be64(counter + 8, offset / BLOCK_LEN);
  if (EVP_EncryptInit_ex2(c->evp, nullptr, nullptr, counter, nullptr) != 1) abort();
  cipher_update(c, skipped, offset % BLOCK_LEN);
  while (len > 0) {
    size_t step = MIN(len, (size_t)STEP_MAX);
    cipher_update(c, data, step);
    data += step;
    len -= step;
  }
}

void cipher_end(struct cipher *c) {
  EVP_CIPHER_CTX_free(c->evp);
  c->evp = nullptr;
}
