/* cmd.h: the subcommands of the kofn program: argv in, exit status out (0 done, 1 failed, 2 refused
 * or misused). */
#ifndef KOFN_SERVER_CMD_CMD_H
#define KOFN_SERVER_CMD_CMD_H

#include <jansson.h>

#include "config/cluster_map.h"

struct cmd {
  const char *name;
  const char *summary; /* one line for `kofn help` */
  const char *help;    /* whole text for `kofn help NAME` */
  int (*run)(int argc, char **argv);
};

#define CMD_OK 0
#define CMD_FAILED 1
#define CMD_REFUSED 2

int cmd_server(int argc, char **argv);
int cmd_config(int argc, char **argv);
int cmd_status(int argc, char **argv);
int cmd_ready(int argc, char **argv);
int cmd_heal(int argc, char **argv);
int cmd_scrub(int argc, char **argv);
int cmd_drive(int argc, char **argv);
/* Runs `kofn host replace` and `kofn drive replace`. */
int cmd_replace(int argc, char **argv);
int cmd_cluster(int argc, char **argv);
int cmd_destroyed(int argc, char **argv);
int cmd_bucket(int argc, char **argv);
int cmd_lost(int argc, char **argv);
int cmd_where(int argc, char **argv);
int cmd_rescue(int argc, char **argv);
int cmd_bench(int argc, char **argv);
int cmd_user(int argc, char **argv);
int cmd_key(int argc, char **argv);
int cmd_quota(int argc, char **argv);
int cmd_log(int argc, char **argv);
int cmd_support(int argc, char **argv);
int cmd_cert(int argc, char **argv);

extern const char cmd_bench_help[], cmd_user_help[], cmd_key_help[], cmd_cert_help[];
extern const char cmd_log_help[], cmd_support_help[], cmd_bucket_help[];
extern const char cmd_heal_help[], cmd_scrub_help[], cmd_drive_help[], cmd_host_help[];
extern const char cmd_rescue_help[], cmd_quota_help[], cmd_cluster_help[], cmd_lost_help[];

/* A command whose help has "[ADMIN]" asks an admin port. main adds cmd_admin_help to its help, and
 * has --host and --cacert taken out of its arguments. false follows a printed usage error. */
_must_check_ bool cmd_admin_options(int *argc, char **argv);
extern const char cmd_admin_help[];
/* Returns the address to ask when ADMIN is not given: that of --host, or this machine's. */
const char *cmd_admin_default(void);
#define CMD_ADMIN_DEFAULT cmd_admin_default()

/* Checks the form of an address. For a malformed one it prints a usage error and returns false. */
bool cmd_address_ok(const char *command, const char *address);
/* Sends one request to an admin port; `body` is JSON or NULL. Returns the status, or an error that
 * it has printed. The caller owns *ret_doc, which is NULL if the answer is not JSON. */
int cmd_ask(const char *address, const char *method, const char *path, const char *body,
            json_t **ret_doc);
/* Like cmd_ask without a body, but returns the document of a 200, or NULL after a printed error. */
json_t *cmd_ask_ok(const char *address, const char *method, const char *path);
/* Returns the address when only ADMIN may follow `words` arguments, or NULL after a printed usage
 * error. */
const char *cmd_last_address(int argc, char **argv, int words);
/* Appends `text` percent-encoded; false where it does not fit. */
bool cmd_path_append(char *path, size_t cap, const char *text);

/* Takes "OPTION VALUE" or "OPTION=VALUE" out of argv, and leaves *value alone if it is not there.
 * For an option without a value, or one given twice, it prints a usage error and returns false. */
_must_check_ bool cmd_take_option(int *argc, char **argv, const char *option, const char **value);

/* Prints "kofn NAME: what is wrong" and where to look, returns CMD_REFUSED. */
int cmd_misused(const char *name, const char *fmt, ...) _printf_(2, 3);

/* Checks what config/ cannot know: that every pool's technique is proven for its k and m, and that
 * this CPU has the XOR kernel. It fills `err` as config_load does. */
_must_check_ int cmd_check_pools(const struct config *s, struct config_error *err);

#endif
