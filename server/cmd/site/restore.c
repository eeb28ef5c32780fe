/* restore.c: turns the command line of `kofn site restore` into the options of a restore. */
#include "server/restore/restore.h"

#include <unistd.h>

#include "config/util/clock.h"
#include "server/client/advice.h"
#include "server/client/moment.h"
#include "server/cmd/import/import.h"
#include "server/cmd/site/config_file.h"

static int restore_run(const struct cmd_args *a, struct import_hooks *hooks,
                       struct restore_result *result) {
  const int64_t now_ms = (int64_t)realtime_ms();
  int64_t at_ms = 0;
  if (a->at && moment_is_split(a->address))
    return cmd_misused("site", "a TIME with spaces needs quotes: --at \"2h ago\"");
  const char *fault = a->at ? moment_parse(a->at, now_ms, &at_ms) : nullptr;
  if (!fault && a->at && at_ms <= 0) fault = "is before any backup";
  if (!fault && at_ms > now_ms) fault = "is in the future";
  if (fault) return cmd_misused("site", "--at `%s` %s", a->at, fault);
  if (!a->bucket && (a->prefix || a->deletes))
    return cmd_misused("site", "%s needs --bucket", a->prefix ? "--prefix" : "--delete");
  json_auto_t *prefix = json_string(a->prefix ? a->prefix : "");
  if (!prefix) return cmd_misused("site", "--prefix is not UTF-8");
  _cleanup_(config_file_free) struct config_file f = {.any_host = true};
  if (a->config && !config_file_open(&f, a->config)) return CMD_REFUSED;
  if (!a->config) config_file_try(&f);
  struct restore_options options = {.config = f.config,
                                    .at = a->at,
                                    .at_ms = (uint64_t)at_ms,
                                    .key_file = a->key_file,
                                    .catalog = a->catalog,
                                    .prefix = a->prefix,
                                    .new_secrets = a->new_secrets,
                                    .latest = a->latest};
  if (cmd_import_options_read(a, &options.import) != CMD_OK) return CMD_REFUSED;
  const int status = restore_perform(&options, hooks, result);
  free(options.import.buckets);
  return status;
}

/* With --json, the document has standard output to itself, and the text goes to standard error. */
int cmd_site_restore(const struct cmd_args *a) {
  _cleanup_(cmd_document_free) struct cmd_document d = {0};
  struct restore_result result = {0};
  if (a->json) {
    FILE *out = fdopen(dup(STDOUT_FILENO), "w");
    if (!out || dup2(STDERR_FILENO, STDOUT_FILENO) < 0) return CMD_FAILED;
    d = cmd_document_new(out);
  }
  const int status = restore_run(a, &d.hooks, &result);
  json_auto_t *facts = result.facts;
  if (!a->json) return status;
  if (status != CMD_OK && !result.import.error[0])
    snprintf(result.import.error, sizeof result.import.error, "%s", advice_last());
  cmd_document_end(&d, &result.import, facts, status);
  return fclose(d.out) < 0 && status == CMD_OK ? CMD_FAILED : status;
}
