/* tls.h: the TLS of a host's S3 and admin ports: versions, ciphers, sessions and certificates.
 *
 * All loops share one SSL_CTX for the life of the process. A client therefore resumes its session
 * on any loop, also after a certificate has changed. */
#ifndef KOFN_SERVER_TLS_TLS_H
#define KOFN_SERVER_TLS_TLS_H

#include "server/tls/certs.h"
#include "server/tls/transport.h"

#define TLS_REFRESH_MS 500
#define TLS_SESSION_S 7200    /* how long a session can be resumed */
#define TLS_SESSIONS_MAX 4096 /* kept for TLS 1.2 clients that take no ticket */

struct tls_ticket_key {
  uint8_t name[16], cipher[32], mac[32];
};

struct tls {
  SSL_CTX *ctx;
  struct tls_certs *certs;
  struct tls_stats stats;
  struct tls_transport required, optional; /* for ports that refuse or allow plain HTTP */
  /* A stolen ticket key would open recorded TLS 1.2 traffic, so each is soon forgotten. */
  struct {
    pthread_mutex_t lock;
    struct tls_ticket_key keys[2]; /* the present key, and the one before */
    int64_t changed_s;
  } tickets;
};

/* Sets *ret_tls to NULL if the configuration has no server.tls. On failure it fills `ret_error` as
 * config_load does. `config` must outlive the result. */
_must_check_ int tls_new(const struct config *config, struct tls **ret_tls,
                         struct config_error *ret_error);
/* No connection may be left. NULL is allowed. */
void tls_free(struct tls *tls);
/* Renews certificates (see tls_certs_refresh) and ticket keys. The main thread calls it every
 * TLS_REFRESH_MS. */
void tls_refresh(struct tls *tls, int64_t now_s, bool all);

#endif
