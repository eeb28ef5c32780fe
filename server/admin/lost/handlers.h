/* handlers.h: the route of `kofn lost`, and the part of the status that it shares. */
#ifndef KOFN_SERVER_ADMIN_LOST_HANDLERS_H
#define KOFN_SERVER_ADMIN_LOST_HANDLERS_H

#include "server/admin/request/gate.h"
#include "storage/maintain/state/poll.h"

admin_handler_fn admin_lost;

/* Returns the status's "undecided": the first keys that cannot be decided. */
_waits_ json_t *admin_undecided_json(struct worker *w, const struct state_poll *poll);

#endif
