/* logs.c: see logs.h. */
#include "server/s3/report/logs.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/s3/report/trace.h"

static int logs_open_one(const char *field, const char *to, struct log_file *_Atomic *ret_file) {
  struct log_file *file = nullptr;
  int err = to ? log_file_open(to[0] == '/' ? to : nullptr, &file) : 0;
  *ret_file = file;
  if (err < 0)
    log_error("server", "%s: cannot open %s: %s; name another place (`kofn config fields %s`)",
              field, to, err_words(err), field);
  return err;
}

int s3_logs_open(struct s3_logs *logs, const struct config *config) {
  logs->trace = s3_trace_new();
  logs->access_json = strcmp(config->server.access_log_format, "json") == 0;
  int err = logs_open_one("server.access_log", config->server.access_log, &logs->access);
  return err < 0 ? err : logs_open_one("server.audit_log", config->server.audit_log, &logs->audit);
}

void s3_logs_close(struct s3_logs *logs) {
  log_file_close(atomic_exchange(&logs->access, nullptr));
  log_file_close(atomic_exchange(&logs->audit, nullptr));
  s3_trace_free(TAKE(logs->trace));
}

void s3_logs_audit(struct s3_logs *logs, const struct log_event *e) {
  struct log_file *audit = logs->audit;
  if (!audit) return;
  char *line = malloc(S3_AUDIT_LINE_BYTES_MAX);
  size_t len = line ? log_format(e, true, line, S3_AUDIT_LINE_BYTES_MAX) : 0;
  log_file_add(audit, slice_of(line, len));
  free(line);
}
