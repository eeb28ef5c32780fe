/* tombstones.h: asks what an operator has revoked. Each question returns 1 or 0, or an error. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_TOMBSTONES_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_TOMBSTONES_H

#include "server/identity/users_root.h"

struct bucket_info;

_waits_ int tombstone_has_user(struct users *users, const char *name);
_waits_ int tombstone_has_secret(struct users *users, const char *access_key, const char *secret);
/* `term` is an expiry in the form of time_iso, or the inline policy "readwrite". */
_waits_ int tombstone_has_term(struct users *users, const char *access_key, const char *term);

enum { GRANT_BY_POLICY = 1, GRANT_BY_RULE, GRANT_BY_FOLDER };
/* Returns GRANT_BY_POLICY if the bucket's policy grants access to a user's name or an access key,
 * or else GRANT_BY_RULE if that user is the author of one of its replication rules, or else
 * GRANT_BY_FOLDER if the policy gives that name a folder with data (folders.h). */
_waits_ int tombstone_bucket_grants(struct object_layer *o, const struct bucket_info *b,
                                    const char *name, bool of_key);

/* Releases before 0.5.0 left no tombstones. This writes one for each name without a user that has
 * an access key, or a grant from a bucket's policy. It is only for the upgrade, because grants may
 * precede their user. After an error it can be repeated. */
_waits_ int tombstones_survey(struct users *users);
/* A fiber of each start, which takes a struct users. A policy may have named an access key before
 * root got it (users_root.h). */
_waits_ void tombstones_survey_root(void *users);

#endif
