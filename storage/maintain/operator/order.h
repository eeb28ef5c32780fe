/* order.h: sends an operator's order to one drive, or to all. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_ORDER_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_ORDER_H

#include "storage/await/await.h"

struct operator_order {
  enum {
    OPERATOR_SCRUB,     /* read every chunk again, now */
    OPERATOR_BANDWIDTH, /* limit heal and scrub */
    OPERATOR_WRITE_OFF, /* give up what the drive had before it was emptied */
  } kind;
  uint64_t bytes_per_second; /* of OPERATOR_BANDWIDTH; may be BANDWIDTH_AUTO */
};

/* Sends the order to `count` drives at once, beginning with drive `first`. */
_waits_ void operator_order_send(struct object_layer *o, unsigned first, unsigned count,
                                 struct operator_order order, int *ret_errors);

#endif
