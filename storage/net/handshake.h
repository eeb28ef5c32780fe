/* handshake.h: authenticates both ends of a new connection. It is a state machine without I/O.
 *
 *   connector                         listener
 *   HELLO  ------------------------->
 *          <------------------------- HELLO
 *   PROOF  ------------------------->   verifies, checks who it is
 *          <------------------------- PROOF (or BYE)
 *   verifies, checks (or BYE)
 *
 * The listener sends its proof only after verifying the connector's, so an unauthenticated peer has
 * nothing to guess the secret from. Until handshake_proof has returned 0 the caller must not act on
 * the peer's HELLO. */
#ifndef KOFN_STORAGE_NET_HANDSHAKE_H
#define KOFN_STORAGE_NET_HANDSHAKE_H

#include "storage/net/hello.h"
#include "storage/net/runs.h"

#define HANDSHAKE_AGAIN 1
/* A connection outlives its secret by this long, which is the time for a renewal. */
#define HANDSHAKE_SECRET_GRACE_MS 60000
#define HANDSHAKE_EXPIRED_WORDS "the connection's cluster secret is no longer accepted"

enum handshake_step {
  HANDSHAKE_WAITS_HELLO,
  HANDSHAKE_WAITS_PROOF,
  HANDSHAKE_WAITS_RUN,
  HANDSHAKE_DONE
};

struct handshake {
  struct hello_policy *policy;
  const struct cluster_map *map;
  enum hello_role role;
  int expect_host; /* the host that the connector dialled; -1 for a listener */
  enum handshake_step step;
  struct byte_writer ours; /* the bytes of our HELLO */
  uint32_t edition;        /* the policy's, when they were composed */
  uint8_t our_challenge[HELLO_CHALLENGE_BYTES], their_challenge[HELLO_CHALLENGE_BYTES];
  uint8_t *theirs; /* a copy of the bytes of their HELLO; remote borrows from it */
  size_t theirs_len;
  struct hello *remote;
  int host; /* map index of the remote host; -1 until the handshake is done, or if unknown */
  struct slice secret;    /* of both proofs */
  uint64_t expires_ms;    /* 0 while the policy accepts that secret */
  struct run_claim claim; /* The caller releases it when the connection ends. */
  uint8_t hellos_hash[SHA256_LEN];
  uint16_t version;
  bool tls_wanted;                 /* by our HELLO */
  bool tls;                        /* the handshake is done, and has decided that TLS follows */
  char why[HELLO_WORDS_BYTES_MAX]; /* the reason for a refusal, for BYE and the log */
};

/* Fills `ours`. policy and map are borrowed. On failure nothing is left behind. */
_must_check_ int handshake_open(struct handshake *hs, struct hello_policy *policy,
                                const struct cluster_map *map, enum hello_role role,
                                int expect_host, const uint8_t challenge[HELLO_CHALLENGE_BYTES]);
/* Fills `ours` again, now asking for TLS. Call it before the HELLO is sent. */
_must_check_ int handshake_want_tls(struct handshake *hs);
/* The call is safe on a zeroed struct. */
void handshake_close(struct handshake *hs);
/* Processes the peer's HELLO. Returns 0, -ENOMEM, or ERR_REFUSED or ERR_PROTOCOL with `why` set. */
_must_check_ int handshake_hello(struct handshake *hs, struct slice bytes);
/* Computes this host's PROOF. Call it after handshake_hello. */
_must_check_ int handshake_prove(const struct handshake *hs, uint8_t ret_proof[SHA256_LEN]);
/* Verifies the peer's PROOF, checks its identity and consults the policy. Returns the same results
 * as handshake_hello, an enum hello_refusal, or HANDSHAKE_AGAIN while another process of that host
 * may still run. */
_must_check_ int handshake_proof(struct handshake *hs, struct slice bytes);
/* Goes on RUN_RETRY_MS after HANDSHAKE_AGAIN, with the same results. */
_must_check_ int handshake_retry(struct handshake *hs);
/* The clock of the table of runs. No loop's uv_now is ahead of it. */
uint64_t handshake_now_ms(void);
/* Returns true if the connection must end because of a reload. Call it regularly: the grace period
 * begins with the first call that finds the secret gone. */
bool handshake_secret_expired(struct handshake *hs, uint64_t now_ms);
/* Derives the key for TLS from a handshake that is done. */
_must_check_ int handshake_key(const struct handshake *hs, uint8_t ret_key[SHA256_LEN]);

/* In a renewal, an open connection changes to a new cluster secret.
 *
 *   connector: CONTROL (CONTROL_RENEW, proof) -> listener: checks it, and replies in the same form
 *
 * Reconnecting would discard the staged chunks of all uploads. A proof covers the sender's role,
 * both HELLOs and the TLS session, so it is useless on any other connection. */
#define CONTROL_RENEW 11 /* The other operations are in storage/cluster/impl.h. */
#define RENEWAL_BYTES (1 + SHA256_LEN)

struct psk_tls;

/* Writes this end's proof of `secret`. `tls` is NULL for a connection without TLS. */
_must_check_ int renewal_prove(const struct handshake *hs, struct psk_tls *tls, struct slice secret,
                               uint8_t ret_message[RENEWAL_BYTES]);
/* Sets hs->secret to the accepted secret that the other end proves, or returns REFUSED_SECRET. */
_must_check_ int renewal_take(struct handshake *hs, struct psk_tls *tls, struct slice message);

#endif
