/* certs.h: the certificates that a host serves, kept in step with their files.
 *
 *   main thread:  files -> tls_certs_refresh -> pairs <- tls_certs_choose <- a loop's handshake
 *
 * A handshake takes its own references to a pair, so a change disturbs no connection. Each pair
 * changes by itself, and one that is refused leaves the old one in service. */
#ifndef KOFN_SERVER_TLS_CERTS_H
#define KOFN_SERVER_TLS_CERTS_H

#include "server/tls/pair.h"

#define TLS_EXPIRY_WARNING_DAYS 14
#define TLS_DATE_BYTES 32

struct tls_certs;

/* Loads the pairs of server.tls, or fills `ret_error` as config_load does. It accepts a certificate
 * that has expired, because the other hosts need this host's drives. `ctx` and `config` must
 * outlive the result. */
_must_check_ int tls_certs_new(SSL_CTX *ctx, const struct config *config,
                               struct tls_certs **ret_certs, struct config_error *ret_error);
void tls_certs_free(struct tls_certs *certs);

/* Reads the pairs whose files have changed and then stood still since the last call, or with `all`
 * every pair. It logs changes, refusals and coming expiries. One thread calls it, and it blocks. */
void tls_certs_refresh(struct tls_certs *certs, int64_t now_s, bool all);

/* Gives the handshake the pairs that fit its server name best, or else the first pair. */
_must_check_ bool tls_certs_choose(struct tls_certs *certs, SSL *ssl);

struct tls_cert_state {
  int64_t not_after_s;
  int64_t days_left; /* rounded down, so it is negative after the expiry */
  bool valid;        /* Clients accept its dates now. */
  char not_after[TLS_DATE_BYTES];
  char warning[TLS_WORDS_BYTES]; /* about the dates, or "" */
  char refusal[TLS_WORDS_BYTES]; /* why the present files are not served, or "" */
};
/* Describes the pair that is served for server.tls[index]. Any thread may call it. */
void tls_certs_state(struct tls_certs *certs, unsigned index, int64_t now_s,
                     struct tls_cert_state *ret_state);

#endif
