/* migrations.h: the one-time work after an upgrade from a release before 0.5.0.
 *
 * Each host runs the rows of one table in order, while it serves requests. A migration that fails
 * is repeated later, and holds up those after it. A host that stops before the end begins again
 * with the first row, so each migration must be safe to repeat.
 *
 * A row must not need every host or read every object, because a start with pending migrations
 * admits each configured user. The survey of encryption keys therefore has its own mark, in
 * server/keys/record.h. */
#ifndef KOFN_SERVER_HOST_MIGRATIONS_H
#define KOFN_SERVER_HOST_MIGRATIONS_H

#include "storage/fiber/fiber.h"

/* The fiber of the first worker, which is its argument. It ends at once if nothing is pending. */
_waits_ void migrations_run(void *worker);

#endif
