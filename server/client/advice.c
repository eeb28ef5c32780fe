/* advice.c: see advice.h. */
#include "server/client/advice.h"

#include <stdarg.h>
#include <stdio.h>

#include "config/base/log.h"
#include "config/base/next_step.h"
#include "server/client/admin_client.h"

static char last_text[LOG_LINE_BYTES_MAX];

const char *advice_last(void) {
  return last_text;
}

static bool has_next_step(const char *text) {
  return strstr(text, NEXT_STEP_MARK) || strstr(text, "`kofn ");
}

int advice_print(const char *otherwise, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(last_text, sizeof last_text, fmt, ap);
  va_end(ap);
  fflush(stdout);
  if (has_next_step(last_text)) otherwise = "";
  fprintf(cmd_errors(), "%s%s%s\n", last_text, otherwise[0] ? "; " : "", otherwise);
  return CMD_FAILED;
}

int advice_help(const char *command) {
  fprintf(cmd_errors(), "Run `kofn help %s` for usage.\n", command);
  return cmd_cause(CAUSE_USAGE);
}

int cmd_misused(const char *name, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(last_text, sizeof last_text, fmt, ap);
  va_end(ap);
  fprintf(cmd_errors(), "kofn %s: %s\n", name, last_text);
  return advice_help(name);
}

void advice_log(const char *fmt, ...) {
  char text[LOG_LINE_BYTES_MAX];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(text, sizeof text, fmt, ap);
  va_end(ap);
  log_error("server", "%s%s", text,
            has_next_step(text) ? "" : "; `kofn help server` explains how to start a host");
}
