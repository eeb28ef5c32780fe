/* psk_tls_test.c: two ends of a TLS session in memory. */
#include "storage/net/psk_tls.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>

#include "config/base/err.h"

#define WORDS SLICE_LIT("some words")

static const uint8_t key[SHA256_LEN] = {1}, other_key[SHA256_LEN] = {2};
static struct psk_tls *connector, *listener;

static void give(struct psk_tls *to, const uint8_t *bytes, size_t len) {
  memcpy(psk_tls_input_room(to), bytes, len);
  psk_tls_input_add(to, len);
}

static size_t carry(struct psk_tls *from, struct psk_tls *to) {
  size_t len;
  uint8_t *bytes = psk_tls_output_take(from, &len);
  give(to, bytes, len);
  free(bytes);
  return len;
}

static void begin(const uint8_t *listener_key) {
  cr_assert_eq(psk_tls_new(HELLO_CONNECTOR, key, &connector), 0);
  cr_assert_eq(psk_tls_new(HELLO_LISTENER, listener_key, &listener), 0);
  cr_assert_eq(psk_tls_shake(connector), -EAGAIN);
}

static void establish(void) {
  begin(key);
  carry(connector, listener);
  cr_assert_eq(psk_tls_shake(listener), -EAGAIN);
  carry(listener, connector);
  cr_assert_eq(psk_tls_shake(connector), 0);
  carry(connector, listener);
  cr_assert_eq(psk_tls_shake(listener), 0);
}

static void end(void) {
  psk_tls_free(TAKE(connector));
  psk_tls_free(TAKE(listener));
}

static int hear(void) {
  char got[64];
  size_t len;
  int err = psk_tls_read(listener, got, sizeof got, &len);
  return err == 0 && !slice_eq(slice_of(got, len), WORDS) ? -EBADMSG : err;
}

static uint8_t *say(size_t *ret_len) {
  cr_assert_eq(psk_tls_write(connector, WORDS), 0);
  return psk_tls_output_take(connector, ret_len);
}

TestSuite(psk_tls, .fini = end);

Test(psk_tls, another_key_is_refused) {
  begin(other_key);
  carry(connector, listener);
  cr_assert_eq(psk_tls_shake(listener), ERR_PROTOCOL);
  carry(listener, connector);
  cr_assert_eq(psk_tls_shake(connector), ERR_PROTOCOL);
}

Test(psk_tls, a_record_counts_when_it_is_whole_and_only_once) {
  size_t len;
  establish();
  uint8_t *record = say(&len);
  ERR_raise(ERR_LIB_USER, 1); /* left behind by other code on this thread */
  for (size_t i = 0; i < len; i++) {
    cr_assert_eq(hear(), -EAGAIN);
    give(listener, record + i, 1);
  }
  cr_assert_eq(hear(), 0);
  give(listener, record, len);
  cr_assert_eq(hear(), ERR_PROTOCOL);
  cr_assert_eq(hear(), ERR_PROTOCOL);
  cr_assert_eq(psk_tls_write(listener, WORDS), ERR_PROTOCOL);
  free(record);
}

Test(psk_tls, no_changed_record_is_read) {
  for (size_t i = 0, len = 1; i < len; i++) {
    establish();
    uint8_t *record = say(&len);
    record[i] ^= 1;
    give(listener, record, len);
    int err = hear();
    bool in_header = i < SSL3_RT_HEADER_LENGTH; /* a greater length waits for more */
    cr_assert(err == ERR_PROTOCOL || (in_header && err == -EAGAIN), "byte %zu: %d", i, err);
    free(record);
    end();
  }
}

Test(psk_tls, the_sender_changes_its_key) {
  size_t usual = 0;
  unsigned updates = 0, failures = 0;
  establish();
  for (unsigned i = 0; i <= 2 * PSK_TLS_KEY_RECORDS_MAX; i++) {
    failures += psk_tls_write(connector, WORDS) < 0;
    size_t len = carry(connector, listener);
    if (i == 0) usual = len;
    updates += len > usual;
    failures += hear() < 0;
  }
  cr_assert_eq(failures, 0);
  cr_assert_eq(updates, 2);
}

static SSL *server_with_certificate(void) {
  EVP_PKEY *pair = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
  X509 *certificate = X509_new();
  X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate), 60);
  cr_assert(X509_set_pubkey(certificate, pair) && X509_sign(certificate, pair, nullptr));
  SSL_CTX *context = SSL_CTX_new(TLS_server_method());
  SSL *ssl = SSL_new(context);
  cr_assert(SSL_use_certificate(ssl, certificate) && SSL_use_PrivateKey(ssl, pair));
  SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  SSL_CTX_free(context);
  X509_free(certificate);
  EVP_PKEY_free(pair);
  return ssl;
}

Test(psk_tls, a_certificate_does_not_replace_the_key) {
  size_t len;
  uint8_t answer[4096];
  SSL *server = server_with_certificate();
  begin(key);
  uint8_t *hello = psk_tls_output_take(connector, &len);
  BIO_write(SSL_get_rbio(server), hello, (int)len);
  cr_assert(SSL_accept(server) < 0 && SSL_want_read(server));
  cr_assert(BIO_read_ex(SSL_get_wbio(server), answer, sizeof answer, &len));
  give(connector, answer, len);
  cr_assert_eq(psk_tls_shake(connector), ERR_PROTOCOL);
  cr_assert_str_eq(psk_tls_why(connector), "the pre-shared key was not used");
  free(hello);
  SSL_free(server);
}
