/* origin.h: whether the running code works for a client. Repair gives way only to clients.
 *
 * The mark belongs to a fiber, and passes to the fibers and the operations that it starts. */
#ifndef KOFN_STORAGE_OBJECT_ORIGIN_H
#define KOFN_STORAGE_OBJECT_ORIGIN_H

bool origin_is_background(void);
/* Returns the previous mark, which a caller outside a fiber must restore. */
bool origin_set_background(bool background);

#endif
