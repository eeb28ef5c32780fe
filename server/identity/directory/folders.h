/* folders.h: what a policy with ${aws:username} gives to the next user of a name.
 *
 * A bucket's policy applies without any further act, so it reserves the name while the folder has
 * data (tombstones.c). A new user has no named policy or group until an administrator gives it
 * one. That succeeds, and the answer has a warning. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_FOLDERS_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_FOLDERS_H

#include "server/identity/directory/txn.h"

struct bucket_info;

/* Returns 1 if the bucket may have a version or an upload in the folders that its policy gives to
 * this name; otherwise 0 or an error. `policy` may be NULL. */
_waits_ int folders_have_data(struct object_layer *o, const struct bucket_info *b,
                              const struct policy *policy, const char *name);
/* Appends the names that have such a folder with a version in it. It logs a warning if the keys
 * do not tell all of them. */
_waits_ int folders_find_names(struct object_layer *o, const struct bucket_info *b,
                               const struct policy *policy, json_t *names);

/* These add the warnings to `answer`. A failed read refuses the request. */
_waits_ void folders_warn_of_user(struct txn *t, const struct user_record *u, json_t *answer);
_waits_ void folders_warn_of_group(struct txn *t, const struct group_record *g, json_t *answer);

#endif
