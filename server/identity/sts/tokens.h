/* tokens.h: issues temporary keys, and finds the identity behind one. Each loop has its own.
 *
 *   tokens_find ─ cache, or open the token ─┬─ users_find(parent) ────────────┬─ identity
 *                                           └─ the named policies and groups ─┘
 *
 * The cache spares only the opening. The parent, or the policies and groups, are as fresh as those
 * of any other key, so a change of them holds at once. */
#ifndef KOFN_SERVER_IDENTITY_STS_TOKENS_H
#define KOFN_SERVER_IDENTITY_STS_TOKENS_H

#include "server/identity/openid/openid.h"
#include "server/identity/sts/token.h"
#include "server/identity/users.h"

#define TOKENS_CACHE_SETS 512
#define TOKENS_EXPIRED (-EKEYEXPIRED)
#define TOKENS_DURATION_KEY "sts:durationseconds"

struct tokens;

/* It has a parent or `proven`. */
struct tokens_grant {
  const struct s3_identity *parent;
  const struct openid_result *proven;
  const char *session_name, *policy; /* Each may be NULL. */
  uint64_t life_ms;                  /* The parent's expiry shortens it. */
  bool life_is_asked;                /* Policies then see it as TOKENS_DURATION_KEY. */
};

struct tokens_issued {
  const char *why; /* explains ERR_REFUSED and ERR_INVALID */
  struct token_pair pair;
  uint64_t expires_ms;
  char name[CONFIG_NAME_BYTES_MAX + 1], canonical_id[CONFIG_CANONICAL_ID_LEN + 1];
  char text[TOKEN_TEXT_BYTES_MAX + 1];
};
void tokens_issued_wipe(struct tokens_issued *issued);

struct tokens *tokens_new(struct object_layer *o, const struct config *config, struct users *users);
/* Nothing may be pending. NULL is allowed. */
void tokens_free(struct tokens *t);

/* The errors are ERR_REFUSED for a provider's caller, ERR_INVALID for the session policy,
 * ERR_TOO_LARGE, ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
_waits_ int tokens_issue(struct tokens *t, const struct tokens_grant *grant,
                         struct tokens_issued *ret_issued);
/* Works like users_find. ERR_NOT_FOUND means that the token's parent or provider is gone, disabled
 * or changed. Two more errors are TOKENS_EXPIRED, and ERR_INVALID for a token that this cluster did
 * not issue with this access key. The texts need not outlive this call. */
void tokens_find(struct tokens *t, struct slice access_key, struct slice text,
                 struct users_wait *w);
_waits_ int await_tokens_find(struct tokens *t, const char *access_key, const char *text,
                              bool stale_ok, struct s3_identity **ret_identity);
/* Returns the RoleSessionName of an identity that was just found, or "". Use it at once. */
const char *tokens_session_name(const struct tokens *t, const struct s3_identity *temporary);

/* Call this when the cluster's secrets in the configuration have changed. */
void tokens_reload_secrets(struct tokens *t);
/* Call this when the encryption keys change, because they decide which seed is used (seed.h). */
void tokens_reload_seed(struct tokens *t);

#endif
