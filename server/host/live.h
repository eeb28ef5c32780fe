/* live.h: the fields of the section `server` that a reload applies: logs, limits and proxies.
 *
 *   live_open, which can fail -> live_switch -> every worker passes a switch -> live_close */
#ifndef KOFN_SERVER_HOST_LIVE_H
#define KOFN_SERVER_HOST_LIVE_H

#include "server/host/host.h"

struct field;
bool live_has_field(const struct field *f);

/* The access log and the audit log: the new ones before live_switch, and then the old ones. */
struct live_logs {
  const struct config *before, *next;
  struct log_file *files[2];
  struct config_error *error;
};

/* These two block, and take a struct live_logs. */
_must_check_ int live_open(void *logs);
int live_close(void *logs);
/* Changes what the workers share. `kofn log` stays in force unless the same field has changed. */
void live_switch(struct host *h, struct live_logs *logs);

#endif
