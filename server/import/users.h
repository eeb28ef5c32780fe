/* users.h: turns MinIO's export of its users into entries of the catalog.
 *
 * A user becomes a user with a key of its name, and a service account a further key of its user.
 * The export has the secrets in clear, and lacks root. */
#ifndef KOFN_SERVER_IMPORT_USERS_H
#define KOFN_SERVER_IMPORT_USERS_H

#include "server/import/found.h"

/* Reads the zip of `export-iam`. If the export lacks the key pair that has fetched it, that pair is
 * root's, and becomes a key of root. `access_key` is NULL for a temporary key. The errors are
 * ERR_CORRUPT and -ENOMEM. */
_must_check_ int import_users_read(struct import_found *f, struct slice archive,
                                   const char *access_key, const char *secret_key);
/* Does the same with an object of the parsed files, by their names without folder and ".json".
 * If `secret_key` is NULL, root's pair becomes no key, and only identifies its service accounts. */
_must_check_ int import_users_take(struct import_found *f, const json_t *files,
                                   const char *access_key, const char *secret_key);

#endif
