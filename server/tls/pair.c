/* pair.c: see pair.h. */
#include "server/tls/pair.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/config.h"

/* Without this callback OpenSSL would ask at the terminal. */
static int no_passphrase(char *buf, int size, int writing, void *asked) {
  *(bool *)asked = true;
  if (size > 0) buf[0] = 0;
  return -1;
}

static bool seconds_of(const ASN1_TIME *time, int64_t *ret_s) {
  struct tm tm;
  if (!ASN1_TIME_to_tm(time, &tm)) return false;
  *ret_s = timegm(&tm);
  return true;
}

static bool is_at_end(void) {
  return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

/* The three readers return NULL, or what is wrong with the file. */

static const char *read_certs(BIO *in, struct tls_pair *pair) {
  bool asked = false;
  pair->cert = PEM_read_bio_X509_AUX(in, nullptr, no_passphrase, &asked);
  if (!pair->cert) return is_at_end() ? "holds no certificate in PEM form" : tls_error_take();
  if (!seconds_of(X509_get0_notBefore(pair->cert), &pair->not_before_s) ||
      !seconds_of(X509_get0_notAfter(pair->cert), &pair->not_after_s))
    return "the certificate's dates are malformed";
  pair->chain = sk_X509_new_null();
  if (!pair->chain) return err_words(-ENOMEM);
  for (X509 *next; (next = PEM_read_bio_X509_AUX(in, nullptr, no_passphrase, &asked));) {
    if (sk_X509_push(pair->chain, next) > 0) continue;
    X509_free(next);
    return err_words(-ENOMEM);
  }
  return is_at_end() ? nullptr : tls_error_take();
}

static const char *read_key(BIO *in, struct tls_pair *pair) {
  bool asked = false;
  pair->key = PEM_read_bio_PrivateKey(in, nullptr, no_passphrase, &asked);
  if (pair->key) return nullptr;
  return asked ? "the key has a passphrase (`openssl pkey` writes a copy without one)"
               : "holds no private key in PEM form";
}

static const char *read_file(const char *path, const char *(*parse)(BIO *, struct tls_pair *),
                             struct tls_pair *pair) {
  struct stat st;
  if (stat(path, &st) < 0) return err_words(-errno);
  if (!S_ISREG(st.st_mode)) return "is not a regular file";
  if (st.st_size > TLS_FILE_BYTES_MAX) return "is larger than 1 MiB";
  BIO *in = nullptr;
  const char *fault = pem_open(path, TLS_FILE_BYTES_MAX, &in);
  if (!fault) fault = parse(in, pair);
  BIO_free(in);
  ERR_clear_error();
  return fault;
}

/* OpenSSL loads a key on any curve, and fails only in each handshake. */
static bool curve_is_served(const EVP_PKEY *key) {
  char name[64];
  if (!EVP_PKEY_get_group_name(key, name, sizeof name, nullptr)) return false;
  const int curve = OBJ_txt2nid(name);
  return curve == NID_X9_62_prime256v1 || curve == NID_secp384r1 || curve == NID_secp521r1;
}

/* Does what a handshake will do, so that a weak key or digest is refused now. */
static const char *try_out(SSL_CTX *ctx, const struct tls_pair *pair) {
  if (EVP_PKEY_is_a(pair->key, "DSA")) return "no cipher of kofn works with a DSA key";
  if ((EVP_PKEY_is_a(pair->key, "EC") || EVP_PKEY_is_a(pair->key, "SM2")) &&
      !curve_is_served(pair->key))
    return "TLS lacks the key's curve; use P-256, P-384 or P-521";
  SSL *ssl = SSL_new(ctx);
  bool ok = ssl && SSL_use_cert_and_key(ssl, pair->cert, pair->key, pair->chain, 1) == 1;
  SSL_free(ssl);
  return ok ? nullptr : tls_error_take();
}

static void say_fault(const char *path, const char *fault, char why[TLS_WORDS_BYTES]) {
  snprintf(why, TLS_WORDS_BYTES, "%s: %.500s", path,
           access(path, R_OK) < 0 ? next_file_error(-errno, path).text : fault);
}

int tls_pair_load(SSL_CTX *ctx, const struct config_tls *files, char why[TLS_WORDS_BYTES],
                  struct tls_pair *ret_pair) {
  struct tls_pair pair = {0};
  const char *fault;
  if ((fault = read_file(files->cert_file, read_certs, &pair))) {
    say_fault(files->cert_file, fault, why);
  } else if ((fault = read_file(files->key_file, read_key, &pair))) {
    say_fault(files->key_file, fault, why);
  } else if (X509_check_private_key(pair.cert, pair.key) != 1) {
    snprintf(why, TLS_WORDS_BYTES, "%s: is not the key of the first certificate in %s",
             files->key_file, files->cert_file);
  } else if ((fault = try_out(ctx, &pair))) {
    snprintf(why, TLS_WORDS_BYTES, "%s: cannot be served: %s", files->cert_file, fault);
  } else {
    *ret_pair = pair;
    return 0;
  }
  ERR_clear_error();
  tls_pair_free(&pair);
  return ERR_CONFIG;
}

void tls_pair_free(struct tls_pair *pair) {
  X509_free(TAKE(pair->cert));
  sk_X509_pop_free(TAKE(pair->chain), X509_free);
  EVP_PKEY_free(TAKE(pair->key));
}

enum tls_match tls_pair_match(const struct tls_pair *pair, const char *hostname) {
  if (X509_check_host(pair->cert, hostname, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, nullptr) != 1)
    return TLS_MATCH_NONE;
  bool exact = X509_check_host(pair->cert, hostname, 0, X509_CHECK_FLAG_NO_WILDCARDS, nullptr) == 1;
  return exact ? TLS_MATCH_EXACT : TLS_MATCH_WILDCARD;
}
