/* order.h: sends an operator's order to one drive, or to all. It needs LEVEL_REPAIR. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_ORDER_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_ORDER_H

#include "storage/object/layer.h"

#define ALL_DRIVES MAP_DRIVES_MAX

struct operator_order {
  enum {
    OPERATOR_SCRUB,     /* read every chunk again, now */
    OPERATOR_BANDWIDTH, /* limit heal and scrub */
    OPERATOR_WRITE_OFF, /* give up what the drive had before it was emptied */
  } kind;
  uint64_t bytes_per_second; /* of OPERATOR_BANDWIDTH; may be BANDWIDTH_AUTO */
};

typedef void (*operator_order_cb)(void *arg, unsigned drive, int err, bool last);

/* If this returns 0, cb runs once for each drive, later, as the answers come. */
_must_check_ int operator_order_send(struct object_layer *o, unsigned drive,
                                     struct operator_order order, operator_order_cb cb, void *arg);

#endif
