/* outcome.h: how a command ends: its exit status, and with --json its error as one object.
 *
 *   the command prints its error to cmd_errors() and names a cause -> cmd_outcome_end
 *
 * cmd_fail, cmd_misused, advice_print and the client of the admin port all do so. A command that
 * uses them only has to return CMD_FAILED, and gets the exit status of the last cause. Warnings and
 * progress go to stderr as text. docs/reference/commands.md has the contract for scripts. */
#ifndef KOFN_SERVER_CLIENT_OUTCOME_H
#define KOFN_SERVER_CLIENT_OUTCOME_H

#include <jansson.h>
#include <stdio.h>

#include "config/base/base.h"

/* Exit statuses: done, failed, and refused or misused. */
#define CMD_OK 0
#define CMD_FAILED 1
#define CMD_REFUSED 2

enum cmd_cause {
  CAUSE_FAILED = 1,
  CAUSE_UNREACHABLE,
  CAUSE_DENIED,
  CAUSE_UNAVAILABLE,
  CAUSE_TIMEOUT,
  CAUSE_REFUSED, /* From here on, the exit status is CMD_REFUSED. */
  CAUSE_USAGE,
  CAUSE_NOT_FOUND,
  CAUSE_CONFLICT,
};

/* Returns the stream for the text of an error. With --json, that text is held until the end. */
FILE *cmd_errors(void);
/* Names the cause of the error, and returns its exit status. */
int cmd_cause(enum cmd_cause cause);
/* Prints an error as one line, and then acts like cmd_cause. */
int cmd_fail(enum cmd_cause cause, const char *fmt, ...) _printf_(2, 3);
/* Adds the members of `doc`, which may be NULL, to the JSON of a form that has a `text_member`.
 * cmd_report_new also frees `doc`. */
void cmd_report(json_t *doc);
void cmd_report_new(json_t *doc);
/* Appends `item` to a list of that JSON, and frees it. NULL only creates the list. */
void cmd_report_item(const char *list, json_t *item);
/* Returns true if the command's text goes into its JSON, where a question would stay unseen. */
bool cmd_text_is_held(void);

/* The rest is for the parser. This call may be repeated until the command runs. With `json` and a
 * `text_member`, it holds all that the command prints, and standard output becomes that member of
 * the report. Returns CMD_FAILED after an error. */
_must_check_ int cmd_outcome_begin(bool json, const char *text_member);
/* Prints what was held, and returns the exit status. With `own_status` that is `status`. */
int cmd_outcome_end(int status, bool own_status);

#endif
