/* uploads.h: aborts the uploads that an earlier run has left open at the target.
 *
 * A kofn says which uploads came by its import path. Any other target does not, so there all open
 * uploads of a key are taken for ours. */
#ifndef KOFN_SERVER_COPY_UPLOADS_H
#define KOFN_SERVER_COPY_UPLOADS_H

#include "server/copy/state.h"

/* Looks at one key, or at all that begin with it. `key` must live until `then`, which runs exactly
 * once, later or at once. A failure only leaves the uploads to the next run. */
void uploads_abort(struct copy *copy, struct slice key, bool as_prefix, void (*then)(void *arg),
                   void *arg);

#endif
