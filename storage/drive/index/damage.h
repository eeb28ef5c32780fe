/* damage.h: keeps a damaged chunk in the heal queue, whichever of its rows survives.
 *
 * The queue's entries belong to rows, but all proposals of a version share one chunk. The sweep or
 * a change of tags may supersede the row in which the damage was found. Each row that names the
 * chunk therefore gets an entry, whether it is flagged or not. */
#ifndef KOFN_STORAGE_DRIVE_INDEX_DAMAGE_H
#define KOFN_STORAGE_DRIVE_INDEX_DAMAGE_H

#include "storage/drive/index/index.h"

/* Applies REPAIR_DAMAGE. The reply says `needless` if no row has gained an entry. */
_must_check_ int damage_note(struct drive *d, const struct peer_request *req,
                             struct peer_reply *reply);
/* Queues the drive's slot for a row that was just stored, if it is queued for another proposal. */
_must_check_ int damage_inherit(struct drive *d, const struct peer_request *req,
                                const struct index_key *prefix, const struct row *row);

#endif
