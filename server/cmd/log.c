/* log.c: `kofn log` shows and changes how a running host logs. */
#include <stdio.h>
#include <strings.h>

#include "server/cmd/cmd.h"
#include "server/json/member.h"

static const struct {
  const char *option, *param, *values[4], *words;
} switches[] = {
    {"--level", "level", {"debug", "info", "warn", "error"}, "debug, info, warn or error"},
    {"--format", "format", {"text", "json"}, "text or json"},
    {"--access-format", "access_format", {"text", "json"}, "text or json"},
};

static const char *switch_value(size_t index, const char *typed) {
  for (size_t i = 0; i < ARRAY_LEN(switches[index].values); i++) {
    const char *value = switches[index].values[i];
    if (value && strcasecmp(value, typed) == 0) return value;
  }
  return nullptr;
}

int cmd_log(const struct cmd_args *a) {
  const char *const typed[ARRAY_LEN(switches)] = {a->level, a->format, a->access_format};
  char path[128] = "/admin/v1/log";
  for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
    if (!typed[i]) continue;
    const char *value = switch_value(i, typed[i]);
    if (!value) return cmd_misused("log", "%s is %s", switches[i].option, switches[i].words);
    cmd_path_add(path, sizeof path, switches[i].param, value);
  }
  json_auto_t *doc = cmd_ask_ok(a->address, strchr(path, '?') ? "PUT" : "GET", path);
  if (!doc) return CMD_FAILED;
  cmd_report(doc);
  for (size_t i = 0; i < ARRAY_LEN(switches); i++)
    printf("%s: %s\n", switches[i].option + 2, text_or_null(doc, switches[i].param) ?: "unknown");
  return CMD_OK;
}
