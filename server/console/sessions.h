/* sessions.h: who is signed in to the console. It does no I/O, and one loop uses it.
 *
 * Sessions live in memory, so a restart ends them. A session holds no rights: each request looks
 * its key up again. */
#ifndef KOFN_SERVER_CONSOLE_SESSIONS_H
#define KOFN_SERVER_CONSOLE_SESSIONS_H

#include "codec/sum/digest.h"
#include "config/base/config_types.h"
#include "server/identity/identity.h"

#define SESSIONS_MAX 1024
#define SESSIONS_OF_KEY_MAX 32 /* so that one key cannot push out the sessions of others */
#define SESSION_TOKEN_BYTES 16
#define SESSION_TOKEN_LEN (2 * (size_t)SESSION_TOKEN_BYTES)

struct session {
  uint64_t ends_ms; /* by the monotonic clock */
  char cookie[SESSION_TOKEN_LEN + 1], pass[SESSION_TOKEN_LEN + 1];
  char access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1];
  char *token;                              /* of a temporary key, or NULL; owned */
  char holder[CONFIG_CANONICAL_ID_LEN + 1]; /* of such a key, which differs with each sign-in */
  uint8_t secret_hash[SHA256_LEN]; /* A new secret under the same access key ends the session. */
  struct s3_key_life life; /* So does a break in the key's life, even one that no request saw. */
};

struct sessions {
  struct session items[SESSIONS_MAX];
};

/* Returns the slot for a new session of this key or holder. At a limit it is the oldest's. */
struct session *sessions_slot(struct sessions *all, const char *access_key);
void sessions_free(struct sessions *all);
/* Returns the running session with this cookie, or NULL. */
struct session *sessions_find(struct sessions *all, struct slice cookie, uint64_t now_ms);
/* Returns the value of a cookie in a Cookie header. It is empty unless the name is there exactly
 * once, because a page on another port can plant a second cookie of that name. */
struct slice sessions_cookie(struct slice header, const char *name);

#endif
