/* load_tls.h: TLS for kofn-load, shaped like the socket calls. It checks no certificate and resumes
 * no session. It offers one suite and one group, so that every server does the same work. */
#ifndef KOFN_TESTS_BENCH_LOAD_TLS_H
#define KOFN_TESTS_BENCH_LOAD_TLS_H

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/uio.h>

#define LOAD_TLS_READ_BYTES (128u << 10)

static inline SSL_CTX *load_tls_context(void) {
  SSL_CTX *context = SSL_CTX_new(TLS_client_method());
  if (!context) return nullptr;
  SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
  SSL_CTX_set1_groups_list(context, "X25519");
  SSL_CTX_set_read_ahead(context, 1);
  SSL_CTX_set_default_read_buffer_len(context, LOAD_TLS_READ_BYTES);
  return context;
}

/* The first load_tls_send does the handshake. */
static inline SSL *load_tls_open(SSL_CTX *context, int fd) {
  SSL *ssl = SSL_new(context);
  if (!ssl || !SSL_set_fd(ssl, fd) || fcntl(fd, F_SETFL, O_NONBLOCK) != 0) {
    SSL_free(ssl);
    return nullptr;
  }
  SSL_set_connect_state(ssl);
  return ssl;
}

static inline ssize_t load_tls_result(SSL *ssl, int n) {
  if (n > 0) return n;
  int why = SSL_get_error(ssl, n);
  ERR_clear_error();
  errno = why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE ? EAGAIN : EPROTO;
  return why == SSL_ERROR_ZERO_RETURN ? 0 : -1;
}

static inline ssize_t load_tls_send(SSL *ssl, struct iovec bytes) {
  ssize_t n = load_tls_result(ssl, SSL_write(ssl, bytes.iov_base, (int)bytes.iov_len));
  return n > 0 ? n : -1;
}

static inline ssize_t load_tls_recv(SSL *ssl, void *at, size_t room) {
  return load_tls_result(ssl, SSL_read(ssl, at, (int)room));
}

#endif
