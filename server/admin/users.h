/* users.h: what the admin port does with users and access keys. */
#ifndef KOFN_SERVER_ADMIN_USERS_H
#define KOFN_SERVER_ADMIN_USERS_H

#include "server/host/worker.h"

#define ADMIN_USERS_MAX 10000 /* of a list */

/* POST, PUT and DELETE of a user or of a key. */
void admin_account(struct worker *w, struct http_request *req, bool is_key);
/* GET of the users, or of the keys (of one user: ?user=NAME). Never with a secret. */
void admin_accounts(struct worker *w, struct http_request *req, bool keys);

#endif
