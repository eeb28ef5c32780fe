/* seal.c: see seal.h. Blob keys and proofs are HMACs of texts of different lengths, so a proof
 * never reveals a key. */
#include "codec/sum/seal.h"

#include <assert.h>
#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"

#define NONCE_LEN 12

enum direction { DECRYPT, ENCRYPT }; /* as OpenSSL numbers them */

static pthread_once_t fetch_once = PTHREAD_ONCE_INIT;
static EVP_CIPHER *fetched; /* kept until the process ends */

static void seal_fetch(void) {
  fetched = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
}

int seal_begin(struct seal *s, const uint8_t key[CIPHER_KEY_LEN], const struct seal_blob *blob) {
  uint8_t text[16 + 3 * 4], own[SHA256_LEN];
  pthread_once(&fetch_once, seal_fetch);
  if (!fetched) return ERR_INVALID;
  EVP_CIPHER_CTX *evp = EVP_CIPHER_CTX_new();
  if (!evp) return -ENOMEM;
  memcpy(text, blob->id.bytes, 16);
  store_be32(text + 16, blob->part);
  store_be32(text + 20, blob->k);
  store_be32(text + 24, blob->unit_bytes);
  hmac_sha256(slice_of(key, CIPHER_KEY_LEN), slice_of(text, sizeof text), own);
  int ok = EVP_EncryptInit_ex2(evp, fetched, own, nullptr, nullptr);
  OPENSSL_cleanse(own, sizeof own);
  if (ok != 1) {
    EVP_CIPHER_CTX_free(evp);
    return -ENOMEM;
  }
  s->evp = evp;
  return 0;
}

/* Runs the cipher over a unit's text, and returns the place of its tag. */
static uint8_t *seal_run(struct seal *s, const struct seal_unit *unit, enum direction direction) {
  uint8_t nonce[NONCE_LEN], aad[8];
  assert(unit->len > SEAL_TAG_LEN);
  int done, len = (int)(unit->len - SEAL_TAG_LEN);
  store_be64(nonce, unit->stripe);
  store_be32(nonce + 8, unit->index);
  store_be64(aad, unit->stripe_bytes);
  if (EVP_CipherInit_ex2(s->evp, nullptr, nullptr, nonce, (int)direction, nullptr) != 1 ||
      EVP_CipherUpdate(s->evp, nullptr, &done, aad, sizeof aad) != 1 ||
      EVP_CipherUpdate(s->evp, unit->data, &done, unit->data, len) != 1 || done != len)
    abort();
  return unit->data + len;
}

void seal_close(struct seal *s, const struct seal_unit *unit) {
  int done;
  uint8_t *tag = seal_run(s, unit, ENCRYPT);
  if (EVP_CipherFinal_ex(s->evp, tag, &done) != 1 ||
      EVP_CIPHER_CTX_ctrl(s->evp, EVP_CTRL_AEAD_GET_TAG, SEAL_TAG_LEN, tag) != 1)
    abort();
}

bool seal_open(struct seal *s, const struct seal_unit *unit) {
  int done;
  uint8_t *tag = seal_run(s, unit, DECRYPT);
  if (EVP_CIPHER_CTX_ctrl(s->evp, EVP_CTRL_AEAD_SET_TAG, SEAL_TAG_LEN, tag) != 1) abort();
  if (EVP_CipherFinal_ex(s->evp, tag, &done) == 1) return true;
  (void)seal_run(s, unit, ENCRYPT); /* The wrong tag stays: a forged text never gets a right one. */
  return false;
}

void seal_end(struct seal *s) {
  EVP_CIPHER_CTX_free(s->evp);
  s->evp = nullptr;
}

void seal_proof(const uint8_t key[CIPHER_KEY_LEN], uint64_t size, const struct id128 *manifest,
                char out[2 * SEAL_PROOF_LEN]) {
  uint8_t text[8 + 16], mac[SHA256_LEN];
  store_be64(text, size);
  memcpy(text + 8, manifest->bytes, 16);
  hmac_sha256(slice_of(key, CIPHER_KEY_LEN), slice_of(text, sizeof text), mac);
  for (size_t i = 0; i < SEAL_PROOF_LEN; i++) hex_byte(mac[i], HEX_LOWER, out + 2 * i);
}
