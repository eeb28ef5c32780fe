/* psk_tls.c: runs OpenSSL between two buffers (see psk_tls.h). */
#include "storage/net/psk_tls.h"

#include <assert.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>

#include "config/base/err.h"

#define IDENTITY "kofn"
#define SUITE_NAME "TLS_AES_128_GCM_SHA256"
#define SUITE_ID "\x13\x01"
#define OUTPUT_SPARE_BYTES 1024 /* for the headers and tags of the records that are expected */

struct psk_tls {
  SSL *ssl;
  BIO_METHOD *method;
  uint8_t key[SHA256_LEN]; /* wiped after the handshake */
  const char *why;         /* NULL until the session fails */
  unsigned key_records;    /* written under the present key */
  uint8_t *input;          /* NULL when it is used up */
  size_t input_at, input_end;
  uint8_t *output;
  size_t output_len, output_cap, output_expected;
};

/* ---- what OpenSSL calls ---- */

static int buffer_read(BIO *bio, char *out, size_t cap, size_t *ret_len) {
  struct psk_tls *t = BIO_get_data(bio);
  BIO_clear_retry_flags(bio);
  *ret_len = MIN(cap, t->input_end - t->input_at);
  if (*ret_len == 0) {
    BIO_set_retry_read(bio);
    return 0;
  }
  memcpy(out, t->input + t->input_at, *ret_len);
  t->input_at += *ret_len;
  if (t->input_at == t->input_end) free(TAKE(t->input));
  return 1;
}

static int buffer_write(BIO *bio, const char *data, size_t len, size_t *ret_len) {
  struct psk_tls *t = BIO_get_data(bio);
  BIO_clear_retry_flags(bio);
  if (t->output_len + len > t->output_cap) {
    size_t cap = MAX(t->output_len + len, t->output_expected) + OUTPUT_SPARE_BYTES;
    uint8_t *grown = realloc(t->output, cap);
    if (!grown) return 0;
    t->output = grown;
    t->output_cap = cap;
  }
  memcpy(t->output + t->output_len, data, len);
  t->output_len += len;
  *ret_len = len;
  return 1;
}

static long buffer_control(BIO *bio, int command, long number, void *pointer) {
  return command == BIO_CTRL_FLUSH;
}

/* OpenSSL takes a pre-shared key in the form of a session to resume. */
static int key_session(SSL *ssl, SSL_SESSION **ret_session) {
  const struct psk_tls *t = SSL_get_app_data(ssl);
  const SSL_CIPHER *suite = SSL_CIPHER_find(ssl, (const uint8_t *)SUITE_ID);
  SSL_SESSION *session = SSL_SESSION_new();
  if (!suite || !session || !SSL_SESSION_set1_master_key(session, t->key, sizeof t->key) ||
      !SSL_SESSION_set_cipher(session, suite) ||
      !SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION)) {
    SSL_SESSION_free(session);
    return 0;
  }
  *ret_session = session;
  return 1;
}

static int key_offer(SSL *ssl, const EVP_MD *digest, const uint8_t **ret_identity, size_t *ret_len,
                     SSL_SESSION **ret_session) {
  *ret_identity = (const uint8_t *)IDENTITY;
  *ret_len = strlen(IDENTITY);
  return key_session(ssl, ret_session);
}

/* A connection has one key, so the identity selects nothing. */
static int key_find(SSL *ssl, const uint8_t *identity, size_t len, SSL_SESSION **ret_session) {
  return key_session(ssl, ret_session);
}

/* ---- the session ---- */

/* Hosts connect rarely, so each session has a context of its own and loops share nothing. */
static SSL *ssl_new(void) {
  SSL_CTX *context = SSL_CTX_new(TLS_method());
  SSL *ssl = nullptr;
  if (context && SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) &&
      SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION) &&
      SSL_CTX_set_ciphersuites(context, SUITE_NAME) &&
      SSL_CTX_set1_groups_list(context, "X25519") && SSL_CTX_set_num_tickets(context, 0)) {
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_clear_options(context, SSL_OP_ENABLE_MIDDLEBOX_COMPAT | SSL_OP_ALLOW_NO_DHE_KEX);
    SSL_CTX_set_psk_use_session_callback(context, key_offer);
    SSL_CTX_set_psk_find_session_callback(context, key_find);
    ssl = SSL_new(context);
  }
  SSL_CTX_free(context);
  return ssl;
}

static bool buffers_attach(struct psk_tls *t) {
  t->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "kofn peer");
  if (!t->method || !BIO_meth_set_read_ex(t->method, buffer_read) ||
      !BIO_meth_set_write_ex(t->method, buffer_write) ||
      !BIO_meth_set_ctrl(t->method, buffer_control))
    return false;
  BIO *bio = BIO_new(t->method);
  if (!bio) return false;
  BIO_set_data(bio, t);
  BIO_set_init(bio, 1);
  SSL_set_bio(t->ssl, bio, bio);
  return true;
}

/* SSL_get_error would take an error that other code left on this thread for the session's own. */
static void forget_errors(void) {
  if (ERR_peek_error()) ERR_clear_error();
}

/* Judges a call that did not succeed. */
static int unfinished(struct psk_tls *t, int result) {
  if (SSL_get_error(t->ssl, result) == SSL_ERROR_WANT_READ && !t->input) return -EAGAIN;
  const char *reason = ERR_reason_error_string(ERR_peek_last_error());
  t->why = reason ? reason : "the session has ended";
  ERR_clear_error();
  return ERR_PROTOCOL;
}

int psk_tls_new(enum hello_role role, const uint8_t key[SHA256_LEN], struct psk_tls **ret_tls) {
  struct psk_tls *t = calloc(1, sizeof *t);
  if (!t) return -ENOMEM;
  memcpy(t->key, key, sizeof t->key);
  t->ssl = ssl_new();
  if (!t->ssl || !SSL_set_app_data(t->ssl, t) || !buffers_attach(t)) {
    ERR_clear_error();
    psk_tls_free(t);
    return -ENOTSUP;
  }
  if (role == HELLO_CONNECTOR)
    SSL_set_connect_state(t->ssl);
  else
    SSL_set_accept_state(t->ssl);
  *ret_tls = t;
  return 0;
}

void psk_tls_free(struct psk_tls *t) {
  if (!t) return;
  SSL_free(t->ssl);
  BIO_meth_free(t->method);
  OPENSSL_cleanse(t->key, sizeof t->key);
  free(t->input);
  free(t->output);
  free(t);
}

const char *psk_tls_why(const struct psk_tls *t) {
  return t->why ? t->why : "";
}

uint8_t *psk_tls_input_room(struct psk_tls *t) {
  assert(t->input_at == t->input_end);
  if (!t->input) t->input = malloc(PSK_TLS_INPUT_BYTES);
  return t->input;
}

void psk_tls_input_add(struct psk_tls *t, size_t len) {
  assert(len <= PSK_TLS_INPUT_BYTES);
  t->input_at = 0;
  t->input_end = len;
  if (len == 0) free(TAKE(t->input));
}

int psk_tls_shake(struct psk_tls *t) {
  if (t->why) return ERR_PROTOCOL;
  forget_errors();
  int result = SSL_do_handshake(t->ssl);
  if (result != 1) return unfinished(t, result);
  OPENSSL_cleanse(t->key, sizeof t->key);
  /* TLS lets a server ignore the key and show a certificate, which proves nothing here. */
  if (SSL_session_reused(t->ssl)) return 0;
  t->why = "the pre-shared key was not used";
  return ERR_PROTOCOL;
}

int psk_tls_read(struct psk_tls *t, void *out, size_t cap, size_t *ret_len) {
  assert(cap > 0);
  if (t->why) return ERR_PROTOCOL;
  if (!t->input && SSL_pending(t->ssl) == 0) return -EAGAIN;
  forget_errors();
  return SSL_read_ex(t->ssl, out, cap, ret_len) ? 0 : unfinished(t, 0);
}

int psk_tls_write(struct psk_tls *t, struct slice plain) {
  assert(plain.len > 0 && plain.len <= PSK_TLS_RECORD_BYTES);
  if (t->why) return ERR_PROTOCOL;
  size_t written;
  bool key_is_good = true;
  if (++t->key_records > PSK_TLS_KEY_RECORDS_MAX) {
    t->key_records = 1;
    key_is_good = SSL_key_update(t->ssl, SSL_KEY_UPDATE_NOT_REQUESTED);
  }
  if (key_is_good && SSL_write_ex(t->ssl, plain.data, plain.len, &written)) return 0;
  ERR_clear_error();
  t->why = "a record could not be encrypted";
  return ERR_PROTOCOL;
}

int psk_tls_binding(struct psk_tls *t, uint8_t ret_binding[SHA256_LEN]) {
  static const char label[] = "EXPORTER-Channel-Binding"; /* RFC 9266 */
  const int result = SSL_export_keying_material(t->ssl, ret_binding, SHA256_LEN, label,
                                                sizeof label - 1, nullptr, 0, 0);
  ERR_clear_error();
  return result == 1 ? 0 : ERR_PROTOCOL;
}

void psk_tls_output_expect(struct psk_tls *t, size_t plain_bytes) {
  t->output_expected = plain_bytes;
}

uint8_t *psk_tls_output_take(struct psk_tls *t, size_t *ret_len) {
  *ret_len = t->output_len;
  t->output_len = t->output_cap = t->output_expected = 0;
  return TAKE(t->output);
}
