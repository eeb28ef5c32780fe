/* writer.h: keeps a host from sending what the remote's gate (state/gate.h) does not allow.
 *
 *   read the gate -> once a minute: has the backup a later generation? -> yes: pause the gate
 *
 * The shipper and the status follow the gate as the watch has read it. That may be seconds old, so
 * whatever begins to write calls writer_confirm first. */
#ifndef KOFN_SERVER_REPLICATE_WRITER_H
#define KOFN_SERVER_REPLICATE_WRITER_H

#include "server/replicate/site.h"
#include "server/replicate/state/gate.h"

/* The gate as the watch has read it. It is valid until the next wait. */
const struct site_gate *writer_gate(const struct site *site);
/* Returns why that gate lets no plain rule send, or no rule of a `backup`. Otherwise it is NULL. */
const char *writer_refusal(const struct site *site, bool backup);
/* Returns whether such a rule may send now. If not, `call` says why. */
_waits_ bool writer_confirm(struct site *site, bool backup, struct remote_call *call);
/* Reads the gate. A cluster that has replicated before there were gates gets one first. */
_waits_ bool writer_gate_load(struct site *site, struct remote_call *call, struct site_gate *ret);
/* The serving host calls it several times a second. */
void writer_tick(struct site *site);

/* What a writer stores about its access key: the id, and too little of a hash to reveal the secret.
 * With it, `kofn site resume` can tell whether that key is dead. */
struct writer_key {
  char text[200];
};
struct writer_key writer_key_own(const struct site *site);
/* Returns the id within it. */
const char *writer_key_id(const struct writer_key *key);
/* A cluster that has stored none gives "". Both return false after a failure. */
_waits_ bool writer_key_read(struct site *site, const char *cluster, struct remote_call *call,
                             struct writer_key *ret);
_waits_ bool writer_key_store(struct site *site, struct remote_call *call);

#endif
