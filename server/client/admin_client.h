/* admin_client.h: asks an admin port on behalf of a person at a terminal, and prints its errors. */
#ifndef KOFN_SERVER_CLIENT_ADMIN_CLIENT_H
#define KOFN_SERVER_CLIENT_ADMIN_CLIENT_H

#include <jansson.h>

#include "server/client/outcome.h"

#define CMD_CONFIG_PATH "/etc/kofn/kofn.yaml"
#define CMD_ADMIN_PORT "9002"
#define CMD_ADMIN_LOCAL "127.0.0.1:" CMD_ADMIN_PORT

/* Returns the address that a command asks if it is given none. */
const char *cmd_address_default(void);
/* Returns a variable of the environment, or NULL if it is unset or empty. */
const char *cmd_env(const char *name);
/* Chooses `typed`, *host or this machine's address, and keeps --host and --cacert for cmd_ask. If
 * both are NULL, *host may come from the environment. Returns CMD_OK, or CMD_REFUSED after a
 * printed usage error. */
_must_check_ int cmd_address_choose(const char *command, const char *typed, const char *ca_file,
                                    const char **host, const char **ret_address);
/* Sets how long cmd_ask waits for each later answer. */
void cmd_set_timeout(uint64_t timeout_ms);
/* Makes cmd_ask call `ask` in place of an admin port, until that is set to NULL. */
typedef int cmd_relay_fn(void *arg, const char *method, const char *path, const char *body,
                         json_t **ret_doc);
void cmd_set_relay(cmd_relay_fn *ask, void *arg);
/* Sends one request to an admin port; `body` is JSON or NULL. Returns the status, or an error that
 * it has printed. The caller owns *ret_doc, which is NULL if the answer is not JSON. */
int cmd_ask(const char *address, const char *method, const char *path, const char *body,
            json_t **ret_doc);
/* Like cmd_ask, but gives the answer as it is. The caller zeroes it first, and always frees it. */
struct fetch_answer;
int cmd_fetch(const char *address, const char *method, const char *path, const char *body,
              struct fetch_answer *ret_answer);
/* Prints why an answer of cmd_ask is of no use, unless its status is negative, and returns the exit
 * status of the cause. `advice` ends a refusal that names no next step. */
int cmd_answer_fail(int status, const json_t *doc, const char *advice);
/* The same, but it names the address and the status. */
int cmd_answer_fail_at(const char *address, int status, const json_t *doc);
/* Like cmd_ask without a body, but returns the document of a 200, or NULL after a printed error. */
json_t *cmd_ask_ok(const char *address, const char *method, const char *path);
/* Has a host export, plan or apply a catalog, and waits for the job's end. Returns its report, or
 * NULL after a printed error. */
json_t *cmd_catalog_job(const char *address, const char *method, const char *path,
                        const char *body);
/* Appends `text` percent-encoded; false where it does not fit. */
bool cmd_path_append(char *path, size_t cap, const char *text);
/* Does the same with a parameter of the query, which it leaves out if `value` is NULL. */
bool cmd_path_add(char *path, size_t cap, const char *name, const char *value);

/* Prints "kofn NAME: what is wrong" and where to look, returns CMD_REFUSED. */
int cmd_misused(const char *name, const char *fmt, ...) _printf_(2, 3);

#endif
