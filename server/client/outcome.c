/* outcome.c: see outcome.h. Text is held in memory files, which child processes can write too. */
#include "server/client/outcome.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/client/answer.h"
#include "server/xml/write.h"

static const char *const codes[] = {
    [CAUSE_FAILED] = "failed",    [CAUSE_UNREACHABLE] = "unreachable",
    [CAUSE_DENIED] = "denied",    [CAUSE_UNAVAILABLE] = "unavailable",
    [CAUSE_TIMEOUT] = "timeout",  [CAUSE_REFUSED] = "refused",
    [CAUSE_USAGE] = "usage",      [CAUSE_NOT_FOUND] = "not_found",
    [CAUSE_CONFLICT] = "conflict"};

static struct {
  enum cmd_cause cause; /* 0 until one is named */
  FILE *errors;         /* NULL without --json */

  /* These are set while a form with a `text_member` runs. */
  const char *text_member;
  FILE *text, *real_stderr;
  int real_stdout;
  json_t *report;
} outcome;

FILE *cmd_errors(void) {
  return outcome.errors ? outcome.errors : stderr;
}

int cmd_cause(enum cmd_cause cause) {
  outcome.cause = cause;
  return cause < CAUSE_REFUSED ? CMD_FAILED : CMD_REFUSED;
}

int cmd_fail(enum cmd_cause cause, const char *fmt, ...) {
  va_list ap;
  fflush(stdout);
  va_start(ap, fmt);
  vfprintf(cmd_errors(), fmt, ap);
  va_end(ap);
  fputc('\n', cmd_errors());
  return cmd_cause(cause);
}

void cmd_report(json_t *doc) {
  json_object_update(outcome.report, doc);
}

void cmd_report_new(json_t *doc) {
  json_object_update_new(outcome.report, doc);
}

void cmd_report_item(const char *list, json_t *item) {
  if (!json_object_get(outcome.report, list))
    json_object_set_new(outcome.report, list, json_array());
  json_array_append_new(json_object_get(outcome.report, list), item);
}

bool cmd_text_is_held(void) {
  return outcome.report != nullptr;
}

static FILE *held_open(void) {
  const int fd = memfd_create("text", MFD_CLOEXEC);
  FILE *held = fd < 0 ? nullptr : fdopen(fd, "a+");
  if (held) setvbuf(held, nullptr, _IONBF, 0);
  return held;
}

/* Closes `held`, and returns its text as UTF-8. */
static json_t *held_take(FILE *held) {
  _cleanup_(byte_writer_free) struct byte_writer utf8 = {.max = SIZE_MAX};
  char *text = nullptr;
  size_t cap = 0;
  if (fseek(held, 0, SEEK_SET) == 0 && getdelim(&text, &cap, 0, held) > 0)
    put_text_utf8(&utf8, text);
  free(text);
  fclose(held);
  return alloc_checked(json_stringn(utf8.len ? (const char *)utf8.data : "", utf8.len));
}

int cmd_outcome_begin(bool json, const char *text_member) {
  outcome.cause = 0;
  if (!json && outcome.errors) fclose(TAKE(outcome.errors));
  if (json && !outcome.errors) outcome.errors = held_open();
  if (!json || (outcome.errors && !text_member)) return CMD_OK;
  if (!outcome.errors || !(outcome.text = held_open()) ||
      (outcome.real_stdout = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0)) < 0 ||
      dup2(fileno(outcome.text), STDOUT_FILENO) < 0)
    return cmd_fail(CAUSE_FAILED, "kofn: cannot prepare the JSON: %s", err_words(-errno));
  outcome.text_member = text_member;
  outcome.report = alloc_checked(json_object());
  outcome.real_stderr = stderr;
  stderr = outcome.errors; /* The log and the report of a crash still reach the descriptor. */
  return CMD_OK;
}

/* Prints the report, unless the command has failed before it had any. Returns the held text. */
static json_t *report_print(int status) {
  json_auto_t *report = TAKE(outcome.report);
  fflush(stdout);
  dup2(outcome.real_stdout, STDOUT_FILENO);
  close(outcome.real_stdout);
  json_t *text = held_take(outcome.text);
  stderr = outcome.real_stderr;
  if (status != CMD_OK && !json_string_length(text) && !json_object_size(report)) return text;
  json_object_set(report, outcome.text_member, text);
  print_json(report);
  return text;
}

/* The message loses the "kofn: " or "kofn COMMAND: " before it, and its last line's end. */
static void error_print(const char *message, int status) {
  const size_t lead = strspn(message, "abcdefghijklmnopqrstuvwxyz ");
  if (strncmp(message, "kofn", 4) == 0 && strncmp(message + lead, ": ", 2) == 0)
    message += lead + 2;
  if (!message[0]) message = "see the report on standard output";
  const size_t len = strlen(message) - (message[strlen(message) - 1] == '\n');
  json_auto_t *error = json_pack("{s:s, s:s%, s:i}", "code", codes[outcome.cause], "error", message,
                                 len, "exit_status", status);
  json_dumpf(error, stderr, 0);
  fputc('\n', stderr);
}

int cmd_outcome_end(int status, bool own_status) {
  json_auto_t *text = outcome.report ? report_print(status) : nullptr;
  if (outcome.errors && (fflush(stdout) != 0 || ferror(stdout)) && status == CMD_OK)
    status = cmd_fail(CAUSE_FAILED, "kofn: cannot write to standard output");
  if (!outcome.cause) cmd_cause(status == CMD_REFUSED ? CAUSE_REFUSED : CAUSE_FAILED);
  if (status == CMD_FAILED && !own_status) status = cmd_cause(outcome.cause);
  if (!outcome.errors) return status;
  json_auto_t *errors = held_take(TAKE(outcome.errors));
  if (status == CMD_OK)
    fputs(json_string_value(errors), stderr);
  else
    error_print(json_string_value(json_string_length(errors) || !text ? errors : text), status);
  return status;
}
