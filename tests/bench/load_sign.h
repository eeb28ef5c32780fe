/* load_sign.h: signatures of version 4 for kofn-load, which all S3 stores take. The payload is
 * unsigned, and all requests carry the time of the start. A path must need no escaping. */
#ifndef KOFN_TESTS_BENCH_LOAD_SIGN_H
#define KOFN_TESTS_BENCH_LOAD_SIGN_H

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define LOAD_SIGN_TEXT_BYTES 4096 /* holds the longest path or key pair, and a token */
#define LOAD_SIGN_TOKEN_BYTES 2048
#define LOAD_SIGN_SCOPE "us-east-1/s3/aws4_request"
#define LOAD_SIGN_HEADERS "host;x-amz-content-sha256;x-amz-date"

/* Each thread has its own. */
struct load_signer {
  EVP_MD_CTX *hash;
  EVP_MAC_CTX *mac; /* keeps the signing key */
  const char *access_key;
  char token_name[sizeof ";x-amz-security-token"]; /* These three are empty without a token. */
  char token_signed[LOAD_SIGN_TOKEN_BYTES], token_sent[LOAD_SIGN_TOKEN_BYTES];
  int access_key_len;
  char time[sizeof "20060102T150405Z"];
  char lines[LOAD_SIGN_TEXT_BYTES];
};

static inline bool load_sign_mac(struct load_signer *s, const char *text, uint8_t *ret_digest) {
  size_t len;
  return EVP_MAC_init(s->mac, nullptr, 0, nullptr) &&
         EVP_MAC_update(s->mac, (const uint8_t *)text, strlen(text)) &&
         EVP_MAC_final(s->mac, ret_digest, &len, SHA256_DIGEST_LENGTH);
}

static inline void load_sign_hex(const uint8_t *digest, char *ret_hex) {
  for (size_t i = 0; i < SHA256_DIGEST_LENGTH; i++) {
    *ret_hex++ = "0123456789abcdef"[digest[i] >> 4];
    *ret_hex++ = "0123456789abcdef"[digest[i] & 15];
  }
  *ret_hex = '\0';
}

/* `pair` is ACCESS:SECRET and must outlive the signer, which lives until the program ends.
 * `token` may be NULL. */
static inline bool load_sign_open(struct load_signer *s, const char *pair, const char *token) {
  const char *colon = pair ? strchr(pair, ':') : nullptr;
  EVP_MAC *hmac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
  if (!colon || !hmac) return false;
  if (token && strlen(token) + 32 > LOAD_SIGN_TOKEN_BYTES) return false;
  if (token) {
    snprintf(s->token_name, sizeof s->token_name, ";x-amz-security-token");
    snprintf(s->token_signed, sizeof s->token_signed, "x-amz-security-token:%s\n", token);
    snprintf(s->token_sent, sizeof s->token_sent, "x-amz-security-token: %s\r\n", token);
  }
  s->access_key = pair;
  s->access_key_len = (int)(colon - pair);
  s->hash = EVP_MD_CTX_new();
  s->mac = EVP_MAC_CTX_new(hmac);
  if (!s->hash || !s->mac || !EVP_DigestInit_ex2(s->hash, EVP_sha256(), nullptr)) return false;

  time_t now = time(nullptr);
  struct tm utc;
  char day[9], secret[LOAD_SIGN_TEXT_BYTES], sha256[] = "SHA256";
  strftime(s->time, sizeof s->time, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &utc));
  snprintf(day, sizeof day, "%.8s", s->time);
  snprintf(secret, sizeof secret, "AWS4%s", colon + 1);
  OSSL_PARAM digest[] = {OSSL_PARAM_construct_utf8_string("digest", sha256, 0), OSSL_PARAM_END};
  if (!EVP_MAC_init(s->mac, (const uint8_t *)secret, strlen(secret), digest)) return false;
  const char *scope[] = {day, "us-east-1", "s3", "aws4_request"};
  for (size_t i = 0; i < sizeof scope / sizeof *scope; i++) {
    uint8_t key[SHA256_DIGEST_LENGTH];
    if (!load_sign_mac(s, scope[i], key) || !EVP_MAC_init(s->mac, key, sizeof key, nullptr))
      return false;
  }
  return true;
}

/* Returns the header lines that sign a request, valid until the next call, or NULL. */
static inline const char *load_sign(struct load_signer *s, const char *method, const char *host,
                                    const char *path) {
  char text[LOAD_SIGN_TEXT_BYTES], hex[2 * SHA256_DIGEST_LENGTH + 1];
  uint8_t digest[SHA256_DIGEST_LENGTH];
  snprintf(text, sizeof text,
           "%s\n%s\n\nhost:%s\nx-amz-content-sha256:UNSIGNED-PAYLOAD\n"
           "x-amz-date:%s\n%s\n" LOAD_SIGN_HEADERS "%s\nUNSIGNED-PAYLOAD",
           method, path, host, s->time, s->token_signed, s->token_name);
  if (!EVP_DigestInit_ex2(s->hash, nullptr, nullptr) ||
      !EVP_DigestUpdate(s->hash, text, strlen(text)) ||
      !EVP_DigestFinal_ex(s->hash, digest, nullptr))
    return nullptr;
  load_sign_hex(digest, hex);
  snprintf(text, sizeof text, "AWS4-HMAC-SHA256\n%s\n%.8s/" LOAD_SIGN_SCOPE "\n%s", s->time,
           s->time, hex);
  if (!load_sign_mac(s, text, digest)) return nullptr;
  load_sign_hex(digest, hex);
  snprintf(s->lines, sizeof s->lines,
           "x-amz-content-sha256: UNSIGNED-PAYLOAD\r\nx-amz-date: %s\r\n%s"
           "Authorization: AWS4-HMAC-SHA256 Credential=%.*s/%.8s/" LOAD_SIGN_SCOPE
           ", SignedHeaders=" LOAD_SIGN_HEADERS "%s, Signature=%s\r\n",
           s->time, s->token_sent, s->access_key_len, s->access_key, s->time, s->token_name, hex);
  return s->lines;
}

#endif
