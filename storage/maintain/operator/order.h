/* order.h: sends an operator's order to one drive, or to all. */
#ifndef KOFN_STORAGE_MAINTAIN_OPERATOR_ORDER_H
#define KOFN_STORAGE_MAINTAIN_OPERATOR_ORDER_H

#include "storage/await/await.h"

/* Sends the order to `count` drives at once, beginning with drive `first`. */
_waits_ void operator_order_send(struct object_layer *o, unsigned first, unsigned count,
                                 struct maintain_request order, int *ret_errors);

#endif
