/* peer_local.h: implements struct peer on the lanes of a drive of this process. */
#ifndef KOFN_STORAGE_NET_PEER_LOCAL_H
#define KOFN_STORAGE_NET_PEER_LOCAL_H

#include "storage/drive/lanes.h"
#include "storage/drive/store/span.h"
#include "storage/loop/env_uv.h"
#include "storage/net/call_stats.h"

/* If `lanes` is NULL, the drive is out of service and every call ends with ERR_DRIVE_FAILED.
 * Requests are not copied, so a call that passes its timeout_ms does not end until the lane
 * releases its buffers. A stuck disk therefore ends calls late; `suspect` is set after 1 s. */
struct peer *peer_local_new(struct env_uv *env, uint16_t drive, struct drive_lanes *lanes);
/* Lets the bytes of a FETCH that was just sent stay in the page cache. Its units must lie together
 * in bulk->copy. If bulk->piped is above 0 when `done` runs, `done` must send or unpipe them. A
 * peer of another kind ignores this. */
void peer_local_pipe(struct peer *peer, struct peer_call *call, struct span_bulk *bulk);
/* Any thread may read the stats while the peer lives. */
const struct call_stats *peer_local_stats(struct peer *peer);
void peer_local_free(struct peer *peer); /* no call outstanding */

/* Takes the lanes of a drive that may have been opened again, and looks whether it votes. */
void peer_local_refresh(struct peer *peer, struct drive_lanes *lanes);

#endif
