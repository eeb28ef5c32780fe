/* layout.h: finds out into which parts the version at hand is cut. */
#ifndef KOFN_SERVER_COPY_LAYOUT_H
#define KOFN_SERVER_COPY_LAYOUT_H

#include "server/copy/job.h"

/* Fills job->layout[side] and calls `then`, perhaps at once, or else ends the step. The side's
 * facts must be known. The layout stays empty if there are no parts, or the store hides them. */
void layout_read(struct job *job, enum side side, void (*then)(struct job *job));

/* Adds the parts of a page of GetObjectAttributes to those in `layout`, up to `count`. Returns how
 * many are there then, or -1 for a page that adds nothing or makes no sense. It does no I/O. */
int layout_parse(struct slice xml, enum checksum_kind kind, struct layout *layout, unsigned known);
/* Sets the offsets, and returns true if the sizes add up. It makes plain sizes of MinIO's encrypted
 * ones. It does no I/O. */
bool layout_settle(struct layout *layout, uint64_t size);

#endif
