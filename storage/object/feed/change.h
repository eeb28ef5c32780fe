/* change.h: what a consumer learns from a row with a note. */
#ifndef KOFN_STORAGE_OBJECT_FEED_CHANGE_H
#define KOFN_STORAGE_OBJECT_FEED_CHANGE_H

#include "storage/object/feed/feed.h"

/* `key` is the row's. The result borrows from the arguments, and has no memo. ret_wants gets the
 * note's consumers. Returns ERR_CORRUPT if the row has no note that fits it. */
_must_check_ int feed_change_of(struct slice key, const struct row *row,
                                struct feed_change *ret_change, struct slice *ret_wants);

#endif
