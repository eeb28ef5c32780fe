/* restore_record.h: what a cluster remembers of `kofn site restore`.
 *
 * The command writes the record through the admin port (docs/reference/admin.md), so that a
 * repeated run continues with the same copy of the catalog from any machine. The hosts read two
 * members: "unfinished" stops the copies of the catalog, and "copy" names the one that was
 * restored. */
#ifndef KOFN_SERVER_REPLICATE_RESTORE_RECORD_H
#define KOFN_SERVER_REPLICATE_RESTORE_RECORD_H

#include <jansson.h>

#include "storage/await/await.h"

/* The caller owns the result, which is an empty object if there has been no restore. */
_waits_ int restore_record_read(struct object_layer *o, json_t **ret_record);
/* Returns ERR_INVALID unless `text` is a JSON object. */
_waits_ int restore_record_write(struct object_layer *o, struct slice text);

#endif
