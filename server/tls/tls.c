/* tls.c: see tls.h. */
#include "server/tls/tls.h"

#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/rand.h>

#include "config/base/err.h"
#include "config/config.h"

/* Every cipher is authenticated and has forward secrecy. The fastest stands first. */
#define CIPHERS_1_2 "ECDHE+AES128+AESGCM:ECDHE+AES256+AESGCM:ECDHE+CHACHA20"
#define CIPHERS_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
#define SECURITY_LEVEL_MIN 2 /* RSA from 2,048 bits, and no SHA-1 */

/* What OpenSSL expects of a ticket callback. */
enum { TICKET_ERROR = -1, TICKET_UNKNOWN, TICKET_GOOD, TICKET_GOOD_RENEW };

static int on_certificate(SSL *ssl, void *arg) {
  struct tls *tls = arg;
  return tls_certs_choose(tls->certs, ssl);
}

static int on_alpn(SSL *ssl, const uint8_t **out, uint8_t *out_len, const uint8_t *offer,
                   unsigned offer_len, void *arg) {
  static const uint8_t ours[] = "\x08http/1.1\x08http/1.0";
  uint8_t *chosen = nullptr;
  if (SSL_select_next_proto(&chosen, out_len, ours, sizeof ours - 1, offer, offer_len) !=
      OPENSSL_NPN_NEGOTIATED)
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  *out = chosen;
  return SSL_TLSEXT_ERR_OK;
}

static int on_ticket(SSL *ssl, uint8_t *name, uint8_t *iv, EVP_CIPHER_CTX *cipher, EVP_MAC_CTX *mac,
                     int sealing) {
  struct tls *tls = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
  struct tls_ticket_key key;
  pthread_mutex_lock(&tls->tickets.lock);
  bool old = !sealing && memcmp(name, tls->tickets.keys[0].name, sizeof key.name) != 0;
  key = tls->tickets.keys[old];
  pthread_mutex_unlock(&tls->tickets.lock);
  if (sealing) memcpy(name, key.name, sizeof key.name);

  char digest[] = "SHA256";
  const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                               OSSL_PARAM_construct_end()};
  int result = TICKET_GOOD;
  if (memcmp(name, key.name, sizeof key.name) != 0)
    result = TICKET_UNKNOWN;
  else if ((sealing && RAND_bytes(iv, EVP_MAX_IV_LENGTH) != 1) ||
           !EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), nullptr, key.cipher, iv, sealing) ||
           !EVP_MAC_init(mac, key.mac, sizeof key.mac, params))
    result = TICKET_ERROR;
  else if (old || (!sealing && SSL_version(ssl) >= TLS1_3_VERSION))
    result = TICKET_GOOD_RENEW; /* A client of TLS 1.3 uses each ticket once. */
  explicit_bzero(&key, sizeof key);
  return result;
}

/* Most kernels and OpenSSL releases cannot change the keys of kernel TLS, so a KeyUpdate of TLS 1.3
 * would end the connection. The version is known before any keys are installed. */
static void on_handshake_step(const SSL *ssl, int where, int result) {
  if (SSL_get_state(ssl) == TLS_ST_SW_SRVR_HELLO && SSL_version(ssl) == TLS1_2_VERSION)
    SSL_set_options((SSL *)ssl, SSL_OP_ENABLE_KTLS);
}

static bool context_set_up(struct tls *tls, bool kernel) {
  SSL_CTX *ctx = tls->ctx;
  /* A request says where it ends, so a close without close_notify cannot cut one unnoticed. */
  SSL_CTX_set_options(ctx, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION |
                               SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE |
                               SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_clear_options(ctx, SSL_OP_ENABLE_KTLS);
  if (kernel) SSL_CTX_set_info_callback(ctx, on_handshake_step);
  SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_security_level(ctx, MAX(SSL_CTX_get_security_level(ctx), SECURITY_LEVEL_MIN));
  SSL_CTX_set_timeout(ctx, TLS_SESSION_S);
  SSL_CTX_sess_set_cache_size(ctx, TLS_SESSIONS_MAX);
  SSL_CTX_set_cert_cb(ctx, on_certificate, tls);
  SSL_CTX_set_alpn_select_cb(ctx, on_alpn, nullptr);
  /* The system's openssl.cnf may ask for more. */
  long version_min = MAX(SSL_CTX_get_min_proto_version(ctx), TLS1_2_VERSION);
  return SSL_CTX_set_app_data(ctx, tls) && SSL_CTX_set_min_proto_version(ctx, version_min) &&
         SSL_CTX_set_cipher_list(ctx, CIPHERS_1_2) && SSL_CTX_set_ciphersuites(ctx, CIPHERS_1_3) &&
         SSL_CTX_set_num_tickets(ctx, 1) && SSL_CTX_set_tlsext_ticket_key_evp_cb(ctx, on_ticket) &&
         RAND_priv_bytes((uint8_t *)tls->tickets.keys, sizeof tls->tickets.keys) == 1;
}

int tls_new(const struct config *config, struct tls **ret_tls, struct config_error *ret_error) {
  if (config->server.tls_count == 0) {
    *ret_tls = nullptr;
    return 0;
  }
  struct tls *tls = calloc(1, sizeof *tls);
  if (!tls) return -ENOMEM;
  pthread_mutex_init(&tls->tickets.lock, nullptr);
  tls->ctx = SSL_CTX_new(TLS_server_method());
  int err = ERR_CONFIG;
  if (tls->ctx && context_set_up(tls, config->server.kernel_tls))
    err = tls_certs_new(tls->ctx, config, &tls->certs, ret_error);
  else
    snprintf(ret_error->text, sizeof ret_error->text, "server.tls: OpenSSL cannot be set up: %s",
             tls_error_take());
  if (err < 0) {
    tls_free(tls);
    return err;
  }
  tls->required = tls_transport_of(tls->ctx, &tls->stats, false);
  tls->optional = tls_transport_of(tls->ctx, &tls->stats, true);
  *ret_tls = tls;
  return 0;
}

void tls_free(struct tls *tls) {
  if (!tls) return;
  tls_certs_free(tls->certs);
  SSL_CTX_free(tls->ctx);
  pthread_mutex_destroy(&tls->tickets.lock);
  explicit_bzero(tls, sizeof *tls);
  free(tls);
}

void tls_refresh(struct tls *tls, int64_t now_s, bool all) {
  struct tls_ticket_key key;
  tls_certs_refresh(tls->certs, now_s, all);
  if (llabs(now_s - tls->tickets.changed_s) < TLS_SESSION_S) return;
  if (RAND_priv_bytes((uint8_t *)&key, sizeof key) != 1) return;
  pthread_mutex_lock(&tls->tickets.lock);
  tls->tickets.keys[1] = tls->tickets.keys[0];
  tls->tickets.keys[0] = key;
  pthread_mutex_unlock(&tls->tickets.lock);
  tls->tickets.changed_s = now_s;
  explicit_bzero(&key, sizeof key);
}
