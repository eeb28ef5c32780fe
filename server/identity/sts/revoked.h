/* revoked.h: the list of revoked temporary keys, which is one document among the users' records.
 *
 * It is a JSON object from each access key to the time at which that key has certainly expired. */
#ifndef KOFN_SERVER_IDENTITY_STS_REVOKED_H
#define KOFN_SERVER_IDENTITY_STS_REVOKED_H

#include <jansson.h>

#include "config/base/bytes.h"

#define REVOKED_DOCUMENT "revoked-tokens"
#define REVOKED_KEYS_MAX 1000

/* Returns whether the text has the form of a temporary key's access key. */
bool revoked_may_name(const char *access_key);
/* Returns a new object, or NULL if the document is damaged. An empty text stands for none. */
json_t *revoked_parse(struct slice text);
/* Writes the document with this key added, and without those that have expired. Returns
 * ERR_TOO_LARGE if the list is full. */
_must_check_ int revoked_add(struct slice text, const char *access_key, uint64_t wall_ms,
                             char **ret_text);

#endif
