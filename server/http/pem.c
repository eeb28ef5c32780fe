/* pem.c: see pem.h. */
#include "server/http/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/schema.h"

const char *tls_error_take(void) {
  const char *reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason ? reason : "no reason is known";
}

/* Counts the lines that look like the first or last of a block, and are no comments. */
static size_t boundary_count(const char *text) {
  static const char *const marks[] = {"-----BEGIN", "-----END", "END CERTIFICATE"};
  size_t count = 0;
  for (size_t len; *(text += strspn(text, " \t\r\n")); text += len) {
    bool marked = false;
    len = strcspn(text, "\r\n");
    for (size_t i = 0; i < ARRAY_LEN(marks); i++)
      marked = marked || memmem(text, len, marks[i], strlen(marks[i]));
    count += marked && text[0] != '#';
  }
  return count;
}

static const char *blocks_fault(const char *text, size_t text_len) {
  if (strlen(text) < text_len) return "holds a NUL byte; save it as PEM text in UTF-8";
  BIO *in = alloc_checked(BIO_new_mem_buf(text, (int)text_len));
  char *name, *header;
  uint8_t *data;
  long len;
  size_t blocks = 0;
  ERR_clear_error();
  for (;
       PEM_read_bio_ex(in, &name, &header, &data, &len, PEM_FLAG_SECURE | PEM_FLAG_EAY_COMPATIBLE);
       blocks++) {
    OPENSSL_secure_free(name);
    OPENSSL_secure_free(header);
    OPENSSL_secure_clear_free(data, (size_t)len);
  }
  BIO_free(in);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return tls_error_take();
  ERR_clear_error();
  return boundary_count(text) == 2 * blocks
             ? nullptr
             : "OpenSSL skips a PEM block; its line -----BEGIN is indented, mistyped or missing";
}

const char *pem_open(const char *path, size_t bytes_max, BIO **ret_in) {
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  const int err = value_read_text(path, bytes_max, &text, &len);
  if (err < 0) return err_words(err);
  const char *fault = blocks_fault(text, len);
  if (!fault) {
    *ret_in = alloc_checked(BIO_new(BIO_s_secmem()));
    if (BIO_write(*ret_in, text, (int)len) != (int)len) alloc_checked(nullptr);
    BIO_set_mem_eof_return(*ret_in, 0);
  }
  explicit_bzero(text, len);
  return fault;
}

const char *pem_trust(X509_STORE *store, const char *path) {
  BIO *in = nullptr;
  const char *fault = pem_open(path, PEM_CA_FILE_BYTES_MAX, &in);
  if (fault) return fault;
  char no_passphrase[] = "";
  STACK_OF(X509_INFO) *blocks = PEM_X509_INFO_read_bio(in, nullptr, nullptr, no_passphrase);
  fault = blocks ? "holds no certificate in PEM form" : tls_error_take();
  for (int i = 0; i < sk_X509_INFO_num(blocks); i++) {
    X509 *cert = sk_X509_INFO_value(blocks, i)->x509;
    if (cert && X509_STORE_add_cert(store, cert)) fault = nullptr;
  }
  sk_X509_INFO_pop_free(blocks, X509_INFO_free);
  BIO_free(in);
  ERR_clear_error();
  return fault;
}
