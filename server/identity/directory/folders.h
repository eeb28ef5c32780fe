/* folders.h: what a policy with ${aws:username} gives to the next user of a name.
 *
 * A bucket's policy applies without any further act, so it reserves the name while the folder has
 * data (tombstones.c), unless root lets the new user adopt the files. A new user has no named
 * policy or group until an administrator gives it one. That succeeds with a warning. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_FOLDERS_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_FOLDERS_H

#include "server/identity/directory/txn.h"

struct bucket_info;

/* Returns 1 if the bucket may have a file or an upload in the folders that its policy gives to
 * this name; otherwise 0 or an error. `policy` may be NULL. */
_waits_ int folders_have_data(struct object_layer *o, const struct bucket_info *b,
                              const struct policy *policy, const char *name);

/* These add the warnings to `answer`. */
_waits_ void folders_check_user(struct txn *t, const struct user_record *u, json_t *answer);
_waits_ void folders_check_group(struct txn *t, const struct group_record *g, json_t *answer);

#endif
