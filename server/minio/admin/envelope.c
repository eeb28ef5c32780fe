/* envelope.c: see envelope.h. */
#include "server/minio/admin/envelope.h"

#include <argon2.h>
#include <errno.h>
#include <openssl/evp.h>
#include <pthread.h>

#include "config/base/err.h"

/* The format fixes the costs, so a client cannot ask for more. */
#define ARGON2_PASSES 1
#define ARGON2_KIB 65536
#define ARGON2_LANES 4
#define PBKDF2_ROUNDS 8192
#define LAST_FRAGMENT 0x80

struct fragments {
  EVP_CIPHER_CTX *evp;
  bool seals;
  uint32_t number; /* of the next fragment */
  uint8_t nonce[ENVELOPE_NONCE_LEN + 4];
  uint8_t associated[1 + ENVELOPE_TAG_LEN];
};

static void fragments_end(struct fragments *f) {
  EVP_CIPHER_CTX_free(f->evp);
}

/* Starts the next fragment. */
static bool fragments_start(struct fragments *f, bool seals) {
  for (unsigned i = 0; i < 4; i++) f->nonce[ENVELOPE_NONCE_LEN + i] = (uint8_t)(f->number >> 8 * i);
  f->number++;
  return EVP_CipherInit_ex(f->evp, nullptr, nullptr, nullptr, f->nonce, seals);
}

static bool fragments_begin(struct fragments *f, const struct envelope_key *key,
                            const uint8_t *nonce) {
  const bool chacha = key->suite == ENVELOPE_ARGON2ID_CHACHA20_POLY1305;
  uint8_t *tag = f->associated + 1;
  int len;
  memcpy(f->nonce, nonce, ENVELOPE_NONCE_LEN);
  f->evp = EVP_CIPHER_CTX_new();
  return f->evp &&
         EVP_EncryptInit_ex(f->evp, chacha ? EVP_chacha20_poly1305() : EVP_aes_256_gcm(), nullptr,
                            key->bytes, nullptr) &&
         fragments_start(f, true) && EVP_CipherFinal_ex(f->evp, tag, &len) &&
         EVP_CIPHER_CTX_ctrl(f->evp, EVP_CTRL_AEAD_GET_TAG, ENVELOPE_TAG_LEN, tag);
}

/* Encrypts `in` and sets `tag`, or decrypts it and checks `tag`. */
static bool fragments_next(struct fragments *f, struct slice in, bool last, uint8_t *out,
                           uint8_t tag[ENVELOPE_TAG_LEN]) {
  int len;
  f->associated[0] = last ? LAST_FRAGMENT : 0;
  return fragments_start(f, f->seals) &&
         EVP_CipherUpdate(f->evp, nullptr, &len, f->associated, sizeof f->associated) &&
         (in.len == 0 || EVP_CipherUpdate(f->evp, out, &len, in.data, (int)in.len)) &&
         (f->seals || EVP_CIPHER_CTX_ctrl(f->evp, EVP_CTRL_AEAD_SET_TAG, ENVELOPE_TAG_LEN, tag)) &&
         EVP_CipherFinal_ex(f->evp, tag, &len) &&
         (!f->seals || EVP_CIPHER_CTX_ctrl(f->evp, EVP_CTRL_AEAD_GET_TAG, ENVELOPE_TAG_LEN, tag));
}

int envelope_head(struct slice envelope, struct envelope_key *ret_key) {
  if (envelope.len < ENVELOPE_HEAD_LEN + ENVELOPE_TAG_LEN) return ERR_INVALID;
  if (envelope.data[ENVELOPE_SALT_LEN] >= ENVELOPE_SUITES) return ERR_INVALID;
  *ret_key = (struct envelope_key){.suite = envelope.data[ENVELOPE_SALT_LEN]};
  memcpy(ret_key->salt, envelope.data, ENVELOPE_SALT_LEN);
  return 0;
}

int envelope_derive(struct envelope_key *key, struct slice secret) {
  static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
  if (key->suite == ENVELOPE_PBKDF2_AES_GCM) {
    int done =
        PKCS5_PBKDF2_HMAC((const char *)secret.data, (int)secret.len, key->salt, sizeof key->salt,
                          PBKDF2_ROUNDS, EVP_sha256(), sizeof key->bytes, key->bytes);
    return done ? 0 : -ENOMEM;
  }
  argon2_context argon2 = {.out = key->bytes,
                           .outlen = sizeof key->bytes,
                           .pwd = (uint8_t *)secret.data,
                           .pwdlen = (uint32_t)secret.len,
                           .salt = key->salt,
                           .saltlen = sizeof key->salt,
                           .t_cost = ARGON2_PASSES,
                           .m_cost = ARGON2_KIB,
                           .lanes = ARGON2_LANES,
                           .threads = 1, /* Debian's library crashes if a thread cannot start. */
                           .version = ARGON2_VERSION_13};
  pthread_mutex_lock(&turn);
  int result = argon2id_ctx(&argon2);
  pthread_mutex_unlock(&turn);
  return result == ARGON2_OK ? 0 : -ENOMEM;
}

int envelope_open(const struct envelope_key *key, struct slice envelope, struct byte_writer *out) {
  _cleanup_(fragments_end) struct fragments f = {.seals = false};
  if (envelope.len < ENVELOPE_HEAD_LEN) return ERR_INVALID;
  if (!fragments_begin(&f, key, envelope.data + ENVELOPE_SALT_LEN + 1)) return -ENOMEM;
  size_t at = ENVELOPE_HEAD_LEN;
  do {
    uint8_t tag[ENVELOPE_TAG_LEN];
    if (envelope.len - at < sizeof tag) return ERR_INVALID;
    const struct slice text =
        slice_of(envelope.data + at,
                 MIN(envelope.len - at - sizeof tag, (size_t)ENVELOPE_FRAGMENT_BYTES_MAX));
    memcpy(tag, text.data + text.len, sizeof tag);
    at += text.len + sizeof tag;
    uint8_t *plain = text.len ? put_space(out, text.len) : nullptr;
    if (out->failed) return -ENOMEM;
    if (!fragments_next(&f, text, at == envelope.len, plain, tag)) return ERR_INVALID;
  } while (at < envelope.len);
  return 0;
}

int envelope_seal(const struct envelope_key *key, const uint8_t nonce[ENVELOPE_NONCE_LEN],
                  struct slice plain, struct byte_writer *out) {
  _cleanup_(fragments_end) struct fragments f = {.seals = true};
  if (!fragments_begin(&f, key, nonce)) return -ENOMEM;
  put_bytes(out, slice_of(key->salt, sizeof key->salt));
  put_u8(out, (uint8_t)key->suite);
  put_bytes(out, slice_of(nonce, ENVELOPE_NONCE_LEN));
  for (;;) {
    const bool last = plain.len <= ENVELOPE_FRAGMENT_BYTES_MAX;
    const struct slice text = slice_of(plain.data, last ? plain.len : ENVELOPE_FRAGMENT_BYTES_MAX);
    uint8_t *sealed = put_space(out, text.len + ENVELOPE_TAG_LEN);
    if (!sealed || !fragments_next(&f, text, last, sealed, sealed + text.len)) return -ENOMEM;
    if (last) return 0;
    plain = slice_of(plain.data + text.len, plain.len - text.len);
  }
}
