/* restart.h: gives a start the safeguards of a reload. A reload compares the configuration with the
 * one before. A start has only the other hosts, and what this host has stored in the cluster. */
#ifndef KOFN_SERVER_HOST_RESTART_H
#define KOFN_SERVER_HOST_RESTART_H

#include "server/host/host.h"
#include "server/keys/keeper.h"

#define RESTART_CONNECT_MS 2000

/* Returns whether `host` is another member, and connected. */
bool worker_reaches(const struct worker *w, unsigned host);
/* Waits until each other host is connected, or known to be offline. */
_waits_ void restart_await_hosts(const struct worker *w, uint64_t timeout_ms);
/* `summaries` lists those of other hosts (reload.h), with a null for a host that has none. */
struct key_poll restart_judge_keys(const struct config *s, const json_t *summaries);
/* The `find_holder` of a worker's keeper. */
_waits_ struct plaintext_rule restart_find_key_holder(struct key_keeper *k);
/* Returns why this host's cluster secret or encryption keys forbid a stop now, or NULL. Any worker
 * may ask. */
_waits_ json_t *restart_obstacle(struct worker *w);

/* Appends the names of the remotes whose URL is not the one that this host has stored. Each host
 * has its own document, because a host that still has the old URL may run an earlier scan. */
_waits_ int restart_compare_urls(struct worker *w, json_t *names);
/* Stores the URLs. */
_waits_ int restart_store_urls(struct worker *w);

#endif
