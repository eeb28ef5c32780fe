/* layout.h: the register in which the hosts agree on the next layout (storage/protocol/layout.h).
 *
 * The calls that wait give any newer layout that they meet to o->layout_chosen. */
#ifndef KOFN_STORAGE_AWAIT_LAYOUT_H
#define KOFN_STORAGE_AWAIT_LAYOUT_H

#include "storage/await/await.h"
#include "storage/protocol/layout.h"

/* Returns the drives and quorums of the register. */
struct key_place layout_place(struct object_layer *o);
/* Returns 0 if the layer had the newest layout at this call, and ERR_CONFLICT if not. */
_waits_ int await_layout_confirm(struct object_layer *o);
/* Returns the error with which await_layout_change would refuse `next` at once, or 0. */
_must_check_ int layout_change_check(struct object_layer *o, const struct placement *next);
/* Makes a copy of `next` the cluster's layout. ERR_CONFLICT means that its number is taken. After
 * any other error it may still take effect. */
_waits_ int await_layout_change(struct object_layer *o, const struct placement *next);

#endif
