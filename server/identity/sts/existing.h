/* existing.h: reduces a provider's long list of groups or policies to those that kofn has.
 *
 * A list that fits into a principal stays whole, so a name that is created later still counts. */
#ifndef KOFN_SERVER_IDENTITY_STS_EXISTING_H
#define KOFN_SERVER_IDENTITY_STS_EXISTING_H

#include <jansson.h>

#include "storage/object/object.h"

#define EXISTING_READS_MAX 8 /* at once */

/* The caller owns `words` (config/words.h), which is NULL after an error. ERR_TOO_LARGE means that
 * more than USERS_LINKS_MAX exist. The other errors are ERR_UNAVAILABLE and ERR_SLOW_DOWN. */
typedef void (*existing_cb)(void *arg, int err, char *words);
/* The names are the keys of a JSON object, which must live until `cb` has run. It runs once,
 * perhaps inside this call. A disabled group counts as existing. */
void existing_find(struct object_layer *o, json_t *names, bool are_groups, existing_cb cb,
                   void *arg);

#endif
