/* configured.h: keeps a user of the configuration from inheriting the rights of a removed user.
 *
 * A start must not fail, so such a user cannot sign in, and the log says what to do. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_CONFIGURED_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_CONFIGURED_H

#include "server/identity/users_admission.h"

/* The check of struct users_admission. */
_waits_ int configured_user_check(struct users *users, const struct config_user *user);
/* A fiber of each start, which takes a struct users. An edit of the file adds and removes users
 * without a request, so this records both. It returns early only if it is cancelled. */
_waits_ void configured_users_record(void *users);

#endif
