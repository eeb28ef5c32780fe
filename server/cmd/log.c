/* log.c: `kofn log` shows and changes how a running host logs. */
#include <stdio.h>
#include <strings.h>

#include "server/cmd/cmd.h"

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
  bool changes = false;
  for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
    if (!typed[i]) continue;
    const char *value = switch_value(i, typed[i]);
    if (!value) return cmd_misused("log", "%s is %s", switches[i].option, switches[i].words);
    size_t len = strlen(path);
    snprintf(path + len, sizeof path - len, "%c%s=%s", changes ? '&' : '?', switches[i].param,
             value);
    changes = true;
  }
  json_auto_t *doc = cmd_ask_ok(a->address, changes ? "PUT" : "GET", path);
  if (!doc) return CMD_FAILED;
  cmd_report(doc);
  for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
    const char *value = json_string_value(json_object_get(doc, switches[i].param));
    printf("%s: %s\n", switches[i].option + 2, value ? value : "unknown");
  }
  return CMD_OK;
}
