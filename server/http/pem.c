/* pem.c: see pem.h. */
#include "server/http/pem.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/schema.h"
#include "config/trim.h"

#define DASHES "-----"
#define BEGIN DASHES "BEGIN "
#define END DASHES "END "

static const uint8_t *find(struct slice text, const char *words) {
  return memmem(text.data, text.len, words, strlen(words));
}

/* Takes the next line off `left`. The line that ends a block stops after its dashes. */
static struct slice next_line(struct slice *left) {
  size_t len = 0;
  while (len < left->len && left->data[len] != '\n' && left->data[len] != '\r') len++;
  struct slice line = trim(slice_of(left->data, len));
  const uint8_t *dashes = nullptr;
  if (slice_starts_with(line, SLICE_LIT(END)))
    dashes = find(slice_of(line.data + strlen(END), line.len - strlen(END)), DASHES);
  if (dashes) line.len = (size_t)(dashes - line.data) + strlen(DASHES);
  len = dashes ? (size_t)(line.data - left->data) + line.len : MIN(len + 1, left->len);
  *left = slice_of(left->data + len, left->len - len);
  return line;
}

/* Copies the blocks, and leaves out the text between them. */
static const char *copy_blocks(struct slice left, BIO *out) {
  bool inside = false, after_header = false;
  while (left.len > 0) {
    const struct slice line = next_line(&left);
    if (line.len == 0 || line.data[0] == '#') continue;
    if (slice_starts_with(line, SLICE_LIT(BEGIN)))
      inside = slice_eq(slice_of(line.data + line.len - strlen(DASHES), strlen(DASHES)),
                        SLICE_LIT(DASHES));
    if (!inside && find(line, "END CERTIFICATE"))
      return "a certificate lacks its line " BEGIN "CERTIFICATE" DASHES ", or that is mistyped";
    if (!inside) continue;
    /* A key with a passphrase has headers, and needs an empty line behind them. */
    const bool header = find(line, ":") != nullptr;
    if ((after_header && !header && BIO_puts(out, "\n") <= 0) ||
        BIO_write(out, line.data, (int)line.len) <= 0 || BIO_puts(out, "\n") <= 0)
      return err_words(-ENOMEM);
    after_header = header;
    inside = !slice_starts_with(line, SLICE_LIT(END));
  }
  return nullptr;
}

const char *pem_open(const char *path, size_t bytes_max, BIO **ret_in) {
  char *text = nullptr;
  size_t len = 0;
  int err = value_read_file(path, bytes_max, &text, &len);
  if (err < 0) return err_words(err);
  BIO *in = BIO_new(BIO_s_secmem());
  const char *fault = in ? copy_blocks(slice_of(text, len), in) : err_words(-ENOMEM);
  if (slice_starts_with(slice_of(text, len), SLICE_LIT("\xff\xfe")))
    fault = "is in UTF-16; save it as UTF-8";
  explicit_bzero(text, len);
  free(text);
  if (fault) {
    BIO_free(in);
    return fault;
  }
  BIO_set_mem_eof_return(in, 0);
  *ret_in = in;
  return nullptr;
}

const char *pem_trust(X509_STORE *store, const char *path) {
  BIO *in = nullptr;
  const char *fault = pem_open(path, PEM_CA_FILE_BYTES_MAX, &in);
  if (fault) return fault;
  char no_passphrase[] = "";
  STACK_OF(X509_INFO) *blocks = PEM_X509_INFO_read_bio(in, nullptr, nullptr, no_passphrase);
  fault = blocks ? "holds no certificate in PEM form" : "a certificate is damaged or cut short";
  for (int i = 0; i < sk_X509_INFO_num(blocks); i++) {
    X509 *cert = sk_X509_INFO_value(blocks, i)->x509;
    if (cert && X509_STORE_add_cert(store, cert)) fault = nullptr;
  }
  sk_X509_INFO_pop_free(blocks, X509_INFO_free);
  BIO_free(in);
  ERR_clear_error();
  return fault;
}
