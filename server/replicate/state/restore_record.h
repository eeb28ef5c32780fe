/* restore_record.h: what a cluster remembers of `kofn site restore`.
 *
 * The command writes the record through the admin port (docs/reference/admin.md), so that a
 * repeated run continues with the same copy of the catalog from any machine. The hosts read it
 * too: "unfinished" stops the copies of the catalog, and "cluster", "point" and "point_ms" name the
 * recovery point that was restored. */
#ifndef KOFN_SERVER_REPLICATE_RESTORE_RECORD_H
#define KOFN_SERVER_REPLICATE_RESTORE_RECORD_H

#include <jansson.h>

#include "storage/await/await.h"

/* This set also has the marks of whole buckets (gate.h). */
static const struct id128 site_docs = {
    {'k', 'o', 'f', 'n', ' ', 's', 'i', 't', 'e', ' ', 'o', 'r', 'i', 'g', 'i', 'n'}};

/* The error in a catalog's record while "unfinished" stops its copies. */
#define RESTORE_UNFINISHED "`kofn site restore` is unfinished"

/* The caller owns the result, which is an empty object if there has been no restore. */
_waits_ int restore_record_read(struct object_layer *o, json_t **ret_record);
/* Returns ERR_INVALID unless `text` is a JSON object. */
_waits_ int restore_record_write(struct object_layer *o, struct slice text);
/* Returns 1 if a restore has begun and has yet to finish this bucket, 0, or an error. */
_waits_ int restore_is_filling(struct object_layer *o, const char *bucket);

#endif
