/* layout.h: the register in which the hosts agree on the next layout (storage/protocol/layout.h).
 *
 * Both calls give any newer layout that they meet to o->layout_chosen. If they return 0, cb runs
 * once, later. */
#ifndef KOFN_STORAGE_OBJECT_DOC_LAYOUT_H
#define KOFN_STORAGE_OBJECT_DOC_LAYOUT_H

#include "storage/object/doc/doc.h"
#include "storage/protocol/layout.h"

/* Returns the drives and quorums of the register. */
struct key_place layout_place(struct object_layer *o);
/* Reports 0 if the layer had the newest layout at this call, and ERR_CONFLICT if not. */
_must_check_ int layout_confirm_start(struct object_layer *o, doc_write_cb cb, void *arg);
/* Makes a copy of `next` the cluster's layout. ERR_CONFLICT means that its number is taken. After
 * any other error it may still take effect. */
_must_check_ int layout_change_start(struct object_layer *o, const struct placement *next,
                                     doc_write_cb cb, void *arg);

#endif
