/* shared.h: what wait.c and `kofn site resume` use of replicate.c. */
#ifndef KOFN_SERVER_CMD_REPLICATE_SHARED_H
#define KOFN_SERVER_CMD_REPLICATE_SHARED_H

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define CHECK_MS 600000 /* The check of a backup makes up to 30 requests to the remote. */
#define ROUTE "/admin/v1/replication"

struct path {
  char text[ADMIN_PATH_BYTES_MAX];
};

void path_add(struct path *p, const char *name, const char *value);
int replicate_ask(const struct cmd_args *a, const char *method, const struct path *p,
                  json_t **ret_doc);
int replicate_targets_ask(const struct cmd_args *a, long long since_ms, json_t **ret_doc);
void replicate_target_print(const json_t *t);
void replicate_remote_print(const json_t *remote, const json_t *targets);

#endif
