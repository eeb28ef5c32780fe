/* tombstones.h: asks what an operator has revoked. Each question returns 1 or 0, or an error. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_TOMBSTONES_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_TOMBSTONES_H

#include "server/identity/users.h"

_waits_ int tombstone_has_user(struct users *users, const char *name);
_waits_ int tombstone_has_secret(struct users *users, const char *access_key, const char *secret);
/* `term` is an expiry in the form of time_iso, or the inline policy "readwrite". */
_waits_ int tombstone_has_term(struct users *users, const char *access_key, const char *term);

/* A fiber of each start, which takes a struct users. An edit of the configuration or an earlier
 * release removes a user without a tombstone, and a start follows both. This writes a tombstone for
 * each name to which a bucket's policy grants access, but which no user has. */
_waits_ void tombstones_survey(void *users);

#endif
