/* ask.h: how the handlers reach the directory of users, keys, groups and policies.
 *
 * Each function runs `next` later, or refuses the call in MinIO's terms. For a list, `found` is the
 * array of entries, or with a name that one entry. Changes are audited. */
#ifndef KOFN_SERVER_MINIO_ADMIN_ASK_H
#define KOFN_SERVER_MINIO_ADMIN_ASK_H

#include "server/identity/directory/directory.h"
#include "server/minio/admin/call.h"

/* Clients compare the whole message for a missing service account. */
#define MADMIN_NO_SUCH_KEY_WORDS "Specified service account does not exist"

/* Asks with the caller's rights. It takes over request.in. */
void madmin_ask(struct madmin_call *call, struct directory_request request,
                madmin_found_step *next);
/* Asks with root's rights, for a part of what the route's action means in MinIO. The handler must
 * itself keep the caller away from what is root's. An entry that does not exist is NULL. */
void madmin_ask_as_root(struct madmin_call *call, struct directory_request request,
                        madmin_found_step *next);
/* Lists one entry in that way, or all with a NULL `name`. */
void madmin_peek(struct madmin_call *call, enum directory_kind kind, const char *name,
                 madmin_found_step *next);

/* Runs `next`, now or once every host obeys what the call has changed or removed. The next line of
 * a script may rely on it. */
void madmin_settle(struct madmin_call *call, madmin_step *next);
/* Settles, and answers 200 without a body. */
madmin_found_step madmin_done;

enum policy_verdict madmin_judge(const struct madmin_call *call, const char *action);
/* Returns whether a policy allows the caller one action. */
bool madmin_may(const struct madmin_call *call, const char *action);
/* These return whether the caller's user, or an entry of the directory, has the dialect minio. */
bool madmin_caller_is_minio(const struct madmin_call *call);
bool madmin_entry_is_minio(const json_t *entry);

/* These take an array of strings, or NULL for an empty one. */
bool names_have(const json_t *names, const char *name);
json_t *names_sorted(const json_t *names);
json_t *names_joined(const json_t *names); /* sorted, with commas between them */
/* Returns the array, or null in place of an empty one, as Go writes it. */
json_t *list_or_null(json_t *list);

#endif
