/* advice.h: ends a refusal with what to type next.
 *
 * The refusing code names the step for its cause (config/base/next_step.h). The command line
 * gives every other refusal a pointer to its help. */
#ifndef KOFN_SERVER_CLIENT_ADVICE_H
#define KOFN_SERVER_CLIENT_ADVICE_H

#include "server/client/outcome.h"

#define ADVICE_FIELDS "`kofn config fields` lists the fields and their values"
#define ADVICE_ADMIN "`kofn help status` explains how to connect to a host"
#define ADVICE_STATUS "`kofn status` shows the cluster's health"

/* Prints a line to cmd_errors(). Unless it names a step already, it ends with `otherwise`.
 * Returns CMD_FAILED. */
int advice_print(const char *otherwise, const char *fmt, ...) _printf_(2, 3);
/* Does the same, and then acts like cmd_cause. */
#define advice_fail(cause, ...) (advice_print(__VA_ARGS__), cmd_cause(cause))
/* Returns the last text of advice_print or cmd_misused, or "". */
const char *advice_last(void);
/* Acts like advice_print for a refused start, as an error in the log. */
void advice_log(const char *fmt, ...) _printf_(1, 2);
/* Points to a command's help after a refusal that is already printed. Returns CMD_REFUSED. */
int advice_help(const char *command);

#endif
