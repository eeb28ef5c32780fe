/* users.h: from an access key to who it is: the users of the configuration, then those that are
 * stored in the cluster (users_record.h), by way of a cache.
 *
 *   users_find ─ configuration ─ cache (1 s) ─ key/ACCESS_KEY ─ user/NAME ─ identity
 *
 * One per loop. Requests for a key that is being read wait for that read. */
#ifndef KOFN_SERVER_ACCESS_USERS_H
#define KOFN_SERVER_ACCESS_USERS_H

#include "server/access/identity.h"

#define USERS_READS_MAX \
  64 /* at once, of keys that are in no table; of others as many as it holds */

struct users;

struct users_wait {
  /* Runs once, inside users_find or later. err 0: `identity` is the callee's reference.
   * ERR_NOT_FOUND: no such key, or it or its user is disabled; ERR_UNAVAILABLE; ERR_SLOW_DOWN. */
  void (*found)(struct users_wait *w, int err, struct s3_identity *identity);
  bool stale_ok; /* while no quorum answers, what was read within USERS_CACHE_STALE_MS will do */
  struct list link;
};

/* The policies in JSON, which config/ cannot read. ERR_CONFIG with the line to print. */
_must_check_ int users_check_config(const struct config *s, struct config_error *err);

/* `o` NULL: nobody but the users of the configuration. */
_must_check_ int users_new(struct object_layer *o, const struct config *s,
                           struct users **ret_users);
/* No wait may be pending. NULL is allowed. */
void users_free(struct users *u);

void users_find(struct users *u, struct slice access_key, struct users_wait *w);

/* The access key is one of the configuration. */
bool users_configured_key(const struct users *u, struct slice access_key);
/* A user of the configuration by name or canonical id (or by whom an old bucket says that it is
 * owned); NULL. Its access key is the first of its keys. */
const struct s3_identity *users_configured(const struct users *u, const char *name_or_id);
/* One with this e-mail address; NULL. */
const struct s3_identity *users_configured_email(const struct users *u, struct slice email);

#endif
