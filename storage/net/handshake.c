/* handshake.c: the steps by which two hosts authenticate each other (see handshake.h). */
#include "storage/net/handshake.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <uv.h>

#include "config/base/err.h"
#include "storage/net/psk_tls.h"
#include "storage/protocol/level.h"

uint64_t handshake_now_ms(void) {
  return uv_hrtime() / 1000000;
}

static int compose_hello(struct handshake *hs) {
  struct hello *hello = hello_new();
  if (!hello) return -ENOMEM;
  hs->edition = hello_edition(hs->policy);
  hs->policy->fill(hs->policy, hello);
  hello->protocol_min = HELLO_PROTOCOL_MIN;
  hello->protocol_max = HELLO_PROTOCOL_MAX;
  hello->tls = hs->tls_wanted ? HELLO_TLS_WANTED : HELLO_TLS_ABLE;
  hello_put(&hs->ours, hello, hs->our_challenge);
  free(hello);
  return hs->ours.failed ? ERR_TOO_LARGE : 0;
}

int handshake_open(struct handshake *hs, struct hello_policy *policy, const struct cluster_map *map,
                   enum hello_role role, int expect_host,
                   const uint8_t challenge[HELLO_CHALLENGE_BYTES]) {
  *hs = (struct handshake){
      .policy = policy,
      .map = map,
      .role = role,
      .expect_host = expect_host,
      .host = -1,
      .secret = hello_secrets(policy).secret,
      .claim = {.outgoing = role == HELLO_CONNECTOR, .opened_ms = handshake_now_ms()},
      .ours = {.max = HELLO_BYTES_MAX}};
  memcpy(hs->our_challenge, challenge, sizeof hs->our_challenge);
  int err = compose_hello(hs);
  if (err < 0) handshake_close(hs);
  return err;
}

int handshake_want_tls(struct handshake *hs) {
  hs->tls_wanted = true;
  hs->ours.len = 0;
  return compose_hello(hs);
}

void handshake_close(struct handshake *hs) {
  byte_writer_free(&hs->ours);
  free(TAKE(hs->theirs));
  free(TAKE(hs->remote));
}

static int refuse(struct handshake *hs, int err, const char *why) {
  snprintf(hs->why, sizeof hs->why, "%s", why);
  return err;
}

int handshake_hello(struct handshake *hs, struct slice bytes) {
  uint16_t min, max;
  if (hs->step != HANDSHAKE_WAITS_HELLO) return refuse(hs, ERR_PROTOCOL, "a second HELLO");
  if (hello_get_versions(bytes, &min, &max) < 0)
    return refuse(hs, ERR_PROTOCOL, "a malformed HELLO");
  if (hello_version_agree(min, max, &hs->version) < 0) {
    snprintf(hs->why, sizeof hs->why,
             "protocol versions differ: they speak %u to %u, we speak %u to %u", min, max,
             (unsigned)HELLO_PROTOCOL_MIN, (unsigned)HELLO_PROTOCOL_MAX);
    return ERR_REFUSED;
  }
  hs->theirs = malloc(bytes.len);
  hs->remote = hello_new();
  if (!hs->theirs || !hs->remote) return refuse(hs, -ENOMEM, "no memory");
  memcpy(hs->theirs, bytes.data, bytes.len);
  hs->theirs_len = bytes.len;
  if (hello_get(slice_of(hs->theirs, hs->theirs_len), hs->remote, hs->their_challenge) < 0)
    return refuse(hs, ERR_PROTOCOL, "a malformed HELLO");
  /* Refuse a HELLO that reflects this host's own challenge. */
  if (digest_equal(hs->our_challenge, hs->their_challenge, HELLO_CHALLENGE_BYTES))
    return refuse(hs, ERR_REFUSED, "they send back our own challenge");
  hs->step = HANDSHAKE_WAITS_PROOF;
  return 0;
}

static struct hello_transcript transcript_of(const struct handshake *hs) {
  bool connector = hs->role == HELLO_CONNECTOR;
  struct slice ours = slice_of(hs->ours.data, hs->ours.len);
  struct slice theirs = slice_of(hs->theirs, hs->theirs_len);
  return (struct hello_transcript){
      .connector_challenge = connector ? hs->our_challenge : hs->their_challenge,
      .listener_challenge = connector ? hs->their_challenge : hs->our_challenge,
      .connector_hello = connector ? ours : theirs,
      .listener_hello = connector ? theirs : ours,
  };
}

static int proof_of(const struct handshake *hs, enum hello_role role,
                    uint8_t ret_proof[SHA256_LEN]) {
  struct hello_transcript t = transcript_of(hs);
  return hello_proof(hs->secret, role, &t, ret_proof);
}

int handshake_prove(const struct handshake *hs, uint8_t ret_proof[SHA256_LEN]) {
  assert(hs->step != HANDSHAKE_WAITS_HELLO);
  return proof_of(hs, hs->role, ret_proof);
}

int handshake_key(const struct handshake *hs, uint8_t ret_key[SHA256_LEN]) {
  assert(hs->step == HANDSHAKE_DONE);
  struct hello_transcript t = transcript_of(hs);
  return hello_key(hs->secret, &t, ret_key);
}

bool handshake_secret_expired(struct handshake *hs, uint64_t now_ms) {
  const struct hello_secrets accepted = hello_secrets(hs->policy);
  if (slice_eq(hs->secret, accepted.secret) || slice_eq(hs->secret, accepted.second_secret))
    hs->expires_ms = 0;
  else if (!hs->expires_ms)
    hs->expires_ms = now_ms + HANDSHAKE_SECRET_GRACE_MS;
  return hs->expires_ms && now_ms >= hs->expires_ms;
}

/* This precedes the policy's check, which would take over a clone's address and serials. */
static int handshake_run(struct handshake *hs, int host) {
  struct hello_policy *p = hs->policy;
  if (!p->runs || host < 0) return 0;
  hs->claim.host = (unsigned)host;
  hs->claim.run = p->run_of(p, hs->claim.host, hs->remote);
  if (!hs->claim.run) return 0;
  const enum run_verdict verdict = runs_admit(p->runs, &hs->claim, handshake_now_ms());
  if (verdict == RUN_ADMITTED) return 0;
  if (verdict == RUN_WAITS) {
    hello_stir(p);
    return HANDSHAKE_AGAIN;
  }
  snprintf(hs->why, sizeof hs->why,
           RUN_CLONE_WORDS
           " %s: stop the refused one, or stop the other and then restart the refused one",
           hs->map->hosts[host].id);
  return REFUSED_CLONE;
}

/* Checks that an authenticated HELLO comes from the expected host. */
static int handshake_identity(struct handshake *hs) {
  int host = cluster_map_find_host(hs->map, hs->remote->host_id);
  if (host >= 0 && (unsigned)host == hs->map->self) {
    snprintf(hs->why, sizeof hs->why, "both say that they are host %s", hs->remote->host_id);
    return ERR_REFUSED;
  }
  if (hs->expect_host >= 0 && host != hs->expect_host) {
    snprintf(hs->why, sizeof hs->why, "the address of host %s leads to host %s",
             hs->map->hosts[hs->expect_host].id, hs->remote->host_id);
    return ERR_REFUSED;
  }
  if (host < 0) host = -1;
  int err = handshake_run(hs, host);
  if (err != 0) return err;
  err = hs->policy->check(hs->policy, host, hs->remote, hs->why, sizeof hs->why);
  if (err == 0 && host < 0) {
    snprintf(hs->why, sizeof hs->why, "the cluster has no host %s", hs->remote->host_id);
    err = ERR_REFUSED;
  }
  if (err < 0) {
    if (!hs->why[0]) return refuse(hs, err, err_words(err));
    return err;
  }
  hs->host = host;
  return 0;
}

int handshake_proof(struct handshake *hs, struct slice bytes) {
  if (hs->step != HANDSHAKE_WAITS_PROOF) return refuse(hs, ERR_PROTOCOL, "an early PROOF");
  if (bytes.len != SHA256_LEN) return refuse(hs, ERR_PROTOCOL, "a malformed PROOF");
  const struct hello_secrets accepted = hello_secrets(hs->policy);
  if (hs->role == HELLO_LISTENER) hs->secret = accepted.secret;
  if (hs->secret.len == 0) return refuse(hs, ERR_REFUSED, "no cluster secret is set");
  uint8_t proof[SHA256_LEN];
  enum hello_role role = hs->role == HELLO_CONNECTOR ? HELLO_LISTENER : HELLO_CONNECTOR;
  int err = proof_of(hs, role, proof);
  if (err == 0 && hs->role == HELLO_LISTENER && accepted.second_secret.len &&
      !digest_equal(proof, bytes.data, SHA256_LEN)) {
    hs->secret = accepted.second_secret;
    err = proof_of(hs, role, proof);
  }
  const struct hello_transcript t = transcript_of(hs);
  if (err == 0) err = hello_key(SLICE_LIT("hellos"), &t, hs->hellos_hash);
  if (err < 0) return refuse(hs, err, "no memory");
  if (!digest_equal(proof, bytes.data, SHA256_LEN))
    return refuse(hs, REFUSED_SECRET, "cluster secret differs");
  if (hs->remote->level_max < CLUSTER_LEVEL) {
    snprintf(hs->why, sizeof hs->why,
             "host %s runs a release before 0.5.0, or has KOFN_ROLLBACK_TO. All hosts need the "
             "release of host %s, without that variable, and stop together for such an upgrade",
             hs->remote->host_id, hs->map->hosts[hs->map->self].id);
    return ERR_REFUSED;
  }
  hs->step = HANDSHAKE_WAITS_RUN;
  return handshake_retry(hs);
}

int handshake_retry(struct handshake *hs) {
  assert(hs->step == HANDSHAKE_WAITS_RUN);
  int err = handshake_identity(hs);
  if (err != 0) return err;
  hs->tls = hs->tls_wanted || hs->remote->tls >= HELLO_TLS_WANTED;
  hs->step = HANDSHAKE_DONE;
  return 0;
}

/* ---- renewal ---- */

#define RENEWAL_LABEL "kofn renewal"

static int renewal_of(const struct handshake *hs, struct psk_tls *tls, enum hello_role role,
                      struct slice secret, uint8_t ret_message[RENEWAL_BYTES]) {
  struct {
    uint8_t label[sizeof RENEWAL_LABEL], role, hellos[SHA256_LEN], session[SHA256_LEN];
  } text = {RENEWAL_LABEL, (uint8_t)role};
  memcpy(text.hellos, hs->hellos_hash, sizeof text.hellos);
  const int err = tls ? psk_tls_binding(tls, text.session) : 0;
  if (err < 0) return err;
  ret_message[0] = CONTROL_RENEW;
  hmac_sha256(secret, slice_of(&text, sizeof text), ret_message + 1);
  return 0;
}

int renewal_prove(const struct handshake *hs, struct psk_tls *tls, struct slice secret,
                  uint8_t ret_message[RENEWAL_BYTES]) {
  return renewal_of(hs, tls, hs->role, secret, ret_message);
}

int renewal_take(struct handshake *hs, struct psk_tls *tls, struct slice message) {
  const struct hello_secrets accepted = hello_secrets(hs->policy);
  const struct slice secrets[] = {accepted.secret, accepted.second_secret};
  const enum hello_role role = hs->role == HELLO_CONNECTOR ? HELLO_LISTENER : HELLO_CONNECTOR;
  uint8_t expected[RENEWAL_BYTES];
  for (size_t i = 0; i < ARRAY_LEN(secrets) && message.len == sizeof expected; i++) {
    if (!secrets[i].len || renewal_of(hs, tls, role, secrets[i], expected) < 0) continue;
    if (!digest_equal(expected, message.data, sizeof expected)) continue;
    hs->secret = secrets[i];
    return 0;
  }
  return REFUSED_SECRET;
}
