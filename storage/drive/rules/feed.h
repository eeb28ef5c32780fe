/* feed.h: a drive's part of the feed (docs/internals/feed.md). It is internal to storage/drive/.
 *
 * Functions that take a drive and no transaction change the open batch. */
#ifndef KOFN_STORAGE_DRIVE_RULES_FEED_H
#define KOFN_STORAGE_DRIVE_RULES_FEED_H

#include "storage/drive/index/index.h"
#include "storage/protocol/feed/entry.h"

drive_reader drive_feed_list;
drive_writer drive_feed_ack;

/* Records the drive's vote for `row`, which req->row encodes, for each consumer in its note. */
_must_check_ int feed_vote(struct drive *d, const struct peer_request *req, const struct row *row);

/* Describes a record of STORE_FEED for WORK_FEED. Returns false if there is nothing to copy. */
bool feed_describe(struct slice key, struct slice value, struct peer_work *ret_work);
/* Applies REPAIR_FEED. */
_must_check_ int feed_copy(struct drive *d, const struct peer_request *req);

#endif
