/* tokens.h: issues temporary keys, and finds the identity behind one. Each loop has its own.
 *
 *   tokens_find ─ cache, or open the token ─┬─ users_find(parent) ────────────┬─ identity
 *                                           └─ the named policies and groups ─┘
 *
 * The cache spares only the opening. The parent, or the policies and groups, are as fresh as those
 * of any other key, so a change of them holds within a second. */
#ifndef KOFN_SERVER_IDENTITY_STS_TOKENS_H
#define KOFN_SERVER_IDENTITY_STS_TOKENS_H

#include <errno.h>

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
  uint64_t life_ms;                  /* The parent's end shortens it. */
  bool life_is_asked;                /* Policies then see it as TOKENS_DURATION_KEY. */
};

/* It is valid until the callback returns. */
struct tokens_issued {
  struct token_pair pair;
  uint64_t expires_ms;
  char name[CONFIG_NAME_BYTES_MAX + 1], canonical_id[CONFIG_CANONICAL_ID_LEN + 1];
  char text[TOKEN_TEXT_BYTES_MAX + 1];
};
/* `why` explains ERR_REFUSED, of a provider's caller, and ERR_INVALID, of the session policy. The
 * other errors are ERR_TOO_LARGE, ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
typedef void (*tokens_issue_cb)(void *arg, int err, const char *why,
                                const struct tokens_issued *issued);

_must_check_ int tokens_new(struct object_layer *o, const struct config *config,
                            struct users *users, struct tokens **ret_tokens);
/* Nothing may be pending. NULL is allowed. */
void tokens_free(struct tokens *t);

/* Calls `cb` once, inside this call or later. The grant need not outlive this call. */
void tokens_issue(struct tokens *t, const struct tokens_grant *grant, tokens_issue_cb cb,
                  void *arg);
/* Works like users_find. ERR_NOT_FOUND means that the token's parent or provider is gone, disabled
 * or changed. Two more errors are TOKENS_EXPIRED, and ERR_INVALID for a token that this cluster did
 * not issue with this access key. The texts need not outlive this call. */
void tokens_find(struct tokens *t, struct slice access_key, struct slice text,
                 struct users_wait *w);
/* Returns the RoleSessionName of an identity that was just found, or "". Use it at once. */
const char *tokens_session_name(const struct tokens *t, const struct s3_identity *temporary);

#endif
