/* ask.h: how the handlers reach the directory of users, keys, groups and policies.
 *
 * The directory's refusals become MinIO's, and changes are audited. The caller owns *ret, which is
 * the array of a list, the one entry of a list with a name, or the answer to a change. */
#ifndef KOFN_SERVER_MINIO_ADMIN_ASK_H
#define KOFN_SERVER_MINIO_ADMIN_ASK_H

#include "server/identity/directory/directory.h"
#include "server/minio/admin/call.h"

/* Clients compare the whole message for a missing service account. */
#define MADMIN_NO_SUCH_KEY_WORDS "Specified service account does not exist"

/* Asks with the caller's rights. It takes over request.in, and `ret` may be NULL. */
_waits_ _must_check_ bool madmin_ask(struct madmin_call *call, struct directory_request request,
                                     json_t **ret);
/* These are its usual forms. A NULL `name` lists all, and a change creates no group. */
_waits_ _must_check_ bool madmin_list(struct madmin_call *call, enum directory_kind kind,
                                      const char *name, json_t **ret);
_waits_ _must_check_ bool madmin_change(struct madmin_call *call, enum directory_kind kind,
                                        const char *name, json_t *in);
_waits_ _must_check_ bool madmin_remove(struct madmin_call *call, enum directory_kind kind,
                                        const char *name);

/* Asks with root's rights, for a part of what the route's action means in MinIO. The handler must
 * itself keep the caller away from what is root's. An entry that does not exist is NULL. */
_waits_ _must_check_ bool madmin_ask_as_root(struct madmin_call *call,
                                             struct directory_request request, json_t **ret);
/* Lists in that way. */
_waits_ _must_check_ bool madmin_peek(struct madmin_call *call, enum directory_kind kind,
                                      const char *name, json_t **ret);

/* Returns whether a policy allows the caller one action. */
bool madmin_may(const struct madmin_call *call, const char *action);
/* These return whether the caller's user, or an entry of the directory, has the dialect minio. */
bool madmin_caller_is_minio(const struct madmin_call *call);
bool madmin_entry_is_minio(const json_t *entry);

/* These take an array of strings, or NULL for an empty one. */
const char *names_at(const json_t *names, size_t i); /* "" if that is no string */
bool names_have(const json_t *names, const char *name);
json_t *names_joined(const json_t *names); /* sorted, with commas between them */
/* Returns the array, or null in place of an empty one, as Go writes it. */
json_t *list_or_null(json_t *list);

#endif
