/* folders.h: what a policy with ${aws:username} gives to the next user of a name.
 *
 * A bucket's policy applies without any further act, so it reserves the name while the folder has
 * data (tombstones.c). A new user has no named policy or group until an administrator gives it
 * one. That succeeds with a warning, unless old_files.h refuses it. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_FOLDERS_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_FOLDERS_H

#include "server/identity/directory/txn.h"

struct bucket_info;
struct object_version_item;

/* `folder` is a pattern of policy_folders. A file is a version that is not empty. */
bool folder_has_key(const char *folder, const struct bucket_info *b, struct slice key);
bool folder_has_file(const char *folder, const struct bucket_info *b,
                     const struct object_version_item *v);
/* Returns what all keys of the folder begin with. */
struct slice folder_prefix(const char *folder);

/* Returns 1 if the bucket may have a file or an upload in the folders that its policy gives to
 * this name; otherwise 0 or an error. `policy` may be NULL. */
_waits_ int folders_have_data(struct object_layer *o, const struct bucket_info *b,
                              const struct policy *policy, const char *name);

/* These add the warnings to `answer`, or refuse the request. */
_waits_ void folders_check_user(struct txn *t, const struct user_record *u, json_t *answer);
_waits_ void folders_check_group(struct txn *t, const struct group_record *g, json_t *answer);

#endif
