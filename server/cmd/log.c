/* log.c: `kofn log` shows and changes how a running host logs. */
#include <stdio.h>
#include <strings.h>

#include "server/cmd/cmd.h"

const char cmd_log_help[] =
    "usage: kofn log [--level LEVEL] [--format FORMAT] [--access-format FORMAT] [ADMIN]\n\n"
    "Changes how one host logs until it stops, and prints what holds now.\n\n"
    "--level LEVEL           debug, info, warn or error\n"
    "--format FORMAT         text or json, for the log on standard error\n"
    "--access-format FORMAT  text or json, for server.access_log\n";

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
  return NULL;
}

int cmd_log(int argc, char **argv) {
  char path[128] = "/admin/v1/log";
  bool changes = false;
  for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
    const char *typed = NULL;
    if (!cmd_take_option(&argc, argv, switches[i].option, &typed)) return CMD_REFUSED;
    if (!typed) continue;
    const char *value = switch_value(i, typed);
    if (!value) return cmd_misused("log", "%s is %s", switches[i].option, switches[i].words);
    size_t len = strlen(path);
    snprintf(path + len, sizeof path - len, "%c%s=%s", changes ? '&' : '?', switches[i].param,
             value);
    changes = true;
  }
  const char *address = cmd_last_address(argc, argv, 0);
  if (!address) return CMD_REFUSED;
  json_t *doc = cmd_ask_ok(address, changes ? "PUT" : "GET", path);
  if (!doc) return CMD_FAILED;
  for (size_t i = 0; i < ARRAY_LEN(switches); i++) {
    const char *value = json_string_value(json_object_get(doc, switches[i].param));
    printf("%s: %s\n", switches[i].option + 2, value ? value : "unknown");
  }
  json_decref(doc);
  return CMD_OK;
}
