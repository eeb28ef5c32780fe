/* self_signed.c: see self_signed.h. */
#include "server/tls/self_signed.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/config.h"

#define HOSTNAME_BYTES_MAX 253
#define LABEL_BYTES_MAX 63
#define LABEL_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

static bool is_address(const char *name) {
  struct in6_addr address;
  return inet_pton(AF_INET, name, &address) == 1 || inet_pton(AF_INET6, name, &address) == 1;
}

bool tls_name_valid(const char *name) {
  if (is_address(name)) return true;
  if (strlen(name) > HOSTNAME_BYTES_MAX) return false;
  if (strncmp(name, "*.", 2) == 0) name += 2;
  for (;;) {
    size_t len = strspn(name, LABEL_LETTERS);
    if (len == 0 || len > LABEL_BYTES_MAX) return false;
    if (name[len] != '.') return name[len] == 0;
    name += len + 1;
  }
}

static bool add_extension(X509 *cert, int nid, const char *value) {
  X509V3_CTX ctx = {0};
  X509V3_set_ctx(&ctx, cert, cert, nullptr, nullptr, 0);
  X509_EXTENSION *extension = X509V3_EXT_conf_nid(nullptr, &ctx, nid, value);
  bool ok = extension && X509_add_ext(cert, extension, -1);
  X509_EXTENSION_free(extension);
  return ok;
}

static bool add_names(X509 *cert, const char *const *names, unsigned count) {
  _cleanup_(byte_writer_free) struct byte_writer list = {.max = TLS_FILE_BYTES_MAX};
  for (unsigned i = 0; i < count; i++) {
    assert(tls_name_valid(names[i]));
    put_bytes(&list, slice_str(is_address(names[i]) ? "IP:" : "DNS:"));
    put_bytes(&list, slice_str(names[i]));
    put_u8(&list, i + 1 < count ? ',' : 0);
  }
  return !list.failed && add_extension(cert, NID_subject_alt_name, (const char *)list.data);
}

/* Clients look trusted certificates up by subject, so each gets a subject of its own. */
static bool add_subject(X509 *cert) {
  uint64_t serial;
  char text[64];
  if (RAND_bytes((uint8_t *)&serial, sizeof serial) != 1) return false;
  snprintf(text, sizeof text, "kofn self-signed %016" PRIx64, serial);
  X509_NAME *subject = X509_get_subject_name(cert);
  return ASN1_INTEGER_set_uint64(X509_get_serialNumber(cert), serial) &&
         X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, (uint8_t *)text, -1, -1, 0) &&
         X509_set_issuer_name(cert, subject);
}

int tls_self_signed(const char *const *names, unsigned count, int64_t not_before_s,
                    int64_t not_after_s, struct tls_pair *ret_pair) {
  assert(count > 0);
  X509 *cert = X509_new();
  EVP_PKEY *key = EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256");
  struct tls_pair pair = {cert, nullptr, key, not_before_s, not_after_s};
  bool ok = cert && key && X509_set_version(cert, X509_VERSION_3) && add_subject(cert) &&
            ASN1_TIME_set(X509_getm_notBefore(cert), (time_t)not_before_s) &&
            ASN1_TIME_set(X509_getm_notAfter(cert), (time_t)not_after_s) &&
            X509_set_pubkey(cert, key) && add_names(cert, names, count) &&
            add_extension(cert, NID_basic_constraints, "critical,CA:FALSE") &&
            add_extension(cert, NID_ext_key_usage, "serverAuth") &&
            add_extension(cert, NID_subject_key_identifier, "hash") &&
            X509_sign(cert, key, EVP_sha256()) > 0;
  if (!ok) {
    tls_pair_free(&pair);
    return ERR_INVALID;
  }
  *ret_pair = pair;
  return 0;
}

static int store_file(const struct tls_pair *pair, const char *path, bool is_key) {
  int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, is_key ? 0600 : 0644);
  if (fd < 0) return -errno;
  BIO *out = BIO_new_fd(fd, BIO_NOCLOSE);
  bool ok = out && (is_key ? PEM_write_bio_PrivateKey(out, pair->key, nullptr, nullptr, 0, nullptr,
                                                      nullptr)
                           : PEM_write_bio_X509(out, pair->cert));
  int err = 0;
  if (!ok || fsync(fd) < 0) err = errno ? -errno : -EIO;
  BIO_free(out);
  close(fd);
  if (err < 0) unlink(path);
  return err;
}

int tls_pair_store(const struct tls_pair *pair, const struct config_tls *files,
                   const char **ret_path) {
  *ret_path = files->key_file;
  int err = store_file(pair, files->key_file, true);
  if (err < 0) return err;
  *ret_path = files->cert_file;
  err = store_file(pair, files->cert_file, false);
  if (err < 0) unlink(files->key_file);
  return err;
}
