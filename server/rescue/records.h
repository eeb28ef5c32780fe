/* records.h: writes the catalog of the users and buckets that the drives know. */
#ifndef KOFN_SERVER_RESCUE_RECORDS_H
#define KOFN_SERVER_RESCUE_RECORDS_H

#include "config/base/config_types.h"
#include "server/rescue/target.h"
#include "storage/rescue/blob.h"

#define RECORDS_FILE "_catalog.yaml"

/* Loads the keys that were moved to `keys`, which objects need too.
 * Writes RECORDS_FILE and prints what it holds. Returns how many records it cannot read, or an
 * error of the target or the machine. */
_must_check_ int records_rescue(struct rescue_reader *reader, struct target *target,
                                const struct config *keys, bool secrets);

#endif
