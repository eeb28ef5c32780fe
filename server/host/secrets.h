/* secrets.h: keeps the stored secrets encrypted with the current key.
 *
 * Each host rewrites them after its start, and when its current key changes. It
 * first waits until every host has that key, because a host without it could authenticate no stored
 * user. It also waits for the survey (server/keys/keeper.h), which may show that the key is a wrong
 * one. A pass that is interrupted simply begins again. */
#ifndef KOFN_SERVER_HOST_SECRETS_H
#define KOFN_SERVER_HOST_SECRETS_H

#include "storage/fiber/fiber.h"

/* The fiber of the first worker, which is its argument. */
_waits_ void secrets_watch(void *worker);

#endif
