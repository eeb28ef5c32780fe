/* users.h: finds the identity behind an access key, first in the configuration and then among the
 * users stored in the cluster (users_record.h).
 *
 *   users_find ─ configuration ─ cache (1 s) ─ key/ACCESS_KEY ─ user/NAME ─ rights.h ─ identity
 *
 * Each loop has its own. Requests for the same key share one read.
 *
 * Any client can cause a look-up, which comes before the signature is checked. A cached access key
 * and an unknown one take no fiber. The others queue for USERS_LOADERS_MAX fibers. */
#ifndef KOFN_SERVER_IDENTITY_USERS_H
#define KOFN_SERVER_IDENTITY_USERS_H

#include "server/identity/identity.h"
#include "storage/await/await.h"
#include "storage/object/doc/doc.h"

/* At most this many keys that are in no cache are read at once. */
#define USERS_READS_MAX 64
#define USERS_LOADERS_MAX 64 /* in one loop; fewer if there are very many loops */

struct users;

struct users_wait {
  /* Runs once: inside users_find if the key is configured or cached or no read can start, and
   * otherwise after the read. On success the receiver owns a reference to `identity`. ERR_NOT_FOUND
   * means that the key is unknown or past its end, or that it or its user is disabled. The other
   * errors are ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
  void (*found)(struct users_wait *w, int err, struct s3_identity *identity);
  bool stale_ok; /* while no quorum answers, what was read within USERS_CACHE_STALE_MS will do */
  struct list link;
};

/* For a fiber, whose result is the identity. users_found_for_fiber is its `found`. */
struct users_fiber_wait {
  struct users_wait users;
  struct fiber_wait fiber;
};
void users_found_for_fiber(struct users_wait *w, int err, struct s3_identity *identity);

/* Checks the configuration's JSON policies, which config/ cannot parse. Returns ERR_CONFIG with the
 * line to print. */
_must_check_ int users_check_config(const struct config *s, struct config_error *err);

/* If `o` is NULL, only the users of the configuration are found. `s` must outlive `u`. */
_must_check_ int users_new(struct object_layer *o, const struct config *s,
                           struct users **ret_users);
/* No wait may be pending. NULL is allowed. */
void users_free(struct users *u);

struct object_layer *users_layer(const struct users *u);
const struct config *users_config(const struct users *u);
/* Returns this loop's queue of the directory's requests that take turns to read all keys. */
struct list *users_scans(struct users *u);

void users_find(struct users *u, struct slice access_key, struct users_wait *w);
_waits_ int await_users_find(struct users *u, struct slice access_key, bool stale_ok,
                             struct s3_identity **ret);

/* Why users_find has not found an access key. It is for logs, not for clients. */
struct users_refusal {
  const char *cause; /* a static text such as "is disabled"; NULL if there is no such key */
  char user[CONFIG_NAME_BYTES_MAX + 1];
};
/* Call it from the callback that got ERR_NOT_FOUND. */
struct users_refusal users_refusal_of(struct users *u, struct slice access_key);

/* Finds a user by name, with the errors of users_wait. The caller owns a reference. Nothing caches
 * the principal: a caller that keeps it drops it USERS_CACHE_FRESH_MS after its `read_ms`. */
_waits_ int await_users_principal(struct users *u, const char *name, struct principal **ret);

/* Reads the stored document of that name, with a prefix of users_record.h. */
_waits_ int await_users_doc(struct object_layer *o, const char *prefix, const char *name,
                            struct doc_copy *ret_doc);
/* Writes it as await_doc_write does. */
_waits_ int await_users_doc_write(struct object_layer *o, const char *prefix, const char *name,
                                  struct slice text, const char *if_match);

/* A person or workload for which an identity provider vouches. */
struct users_external {
  const char *name;         /* for logs and ${aws:username}; a bucket's policy cannot name it */
  const char *canonical_id; /* which no user may have */
  const char *policies, *groups; /* config/words.h; names that do not exist give nothing */
  struct json_t *claims;         /* see principal.h; gets a reference; may be NULL */
};
/* Makes its principal. More than USERS_LINKS_MAX policies or groups are ERR_TOO_LARGE. */
_waits_ int await_users_external(struct users *u, const struct users_external *who,
                                 struct principal **ret);

/* Finds out whether a user exists. Returns 0 if so, or an error, such as ERR_NO_SUCH_KEY. If it
 * returns 1, `cb` gets that answer later. Stored users cannot be found by their canonical id, so
 * every such id passes. */
_must_check_ int users_exists(struct users *u, struct slice name_or_id, doc_read_cb cb, void *arg);

/* Returns whether the configuration has this access key. */
bool users_configured_key(const struct users *u, struct slice access_key);
/* Returns the secret key that such an access key has now, or NULL. A reload frees it. */
const char *users_configured_secret(const struct users *u, const char *access_key);
/* Takes the secret keys of `loaded` for the access keys that the same user had at the start. */
void users_reload_secrets(struct users *u, const struct config *loaded);
/* Finds a user of the configuration by name or canonical id, or returns NULL. */
const struct principal *users_configured(const struct users *u, const char *name_or_id);
/* Finds a user of the configuration by e-mail address, or returns NULL. */
const struct principal *users_configured_email(const struct users *u, struct slice email);

#endif
