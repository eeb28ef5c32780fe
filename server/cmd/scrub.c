/* scrub.c: `kofn scrub start` and `kofn scrub status`. */
#include <stdio.h>
#include <unistd.h>

#include "config/util/format.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

/* Returns each drive's name with its scrub, which is null if the drive does not answer. */
static json_t *scrubs_get(const char *address) {
  json_auto_t *status = cmd_ask_ok(address, "GET", "/admin/v1/status");
  json_t *scrubs = status ? json_object() : nullptr, *host, *drive;
  foreach_drive(status, host, drive) {
    json_t *scrub = json_object_get(drive, "scrub");
    if (flag_of(scrub, "runs") && repair_is_paused(status))
      json_object_set_new(scrub, "paused", json_true());
    /* A drive that is up but late with its answer is false. */
    json_object_set(scrubs, text_of(drive, "name"),
                    !flag_of(drive, "up") ? json_null()
                    : scrub               ? scrub
                                          : json_false());
  }
  return scrubs;
}

static void scrub_print(const char *name, const json_t *s) {
  const uint64_t finished = (uint64_t)number_of(s, "finished_ms");
  printf("drive %-30s ", name);
  if (!json_is_object(s))
    printf("does not answer\n");
  else if (flag_of(s, "runs"))
    printf("is being scrubbed: %lld of %lld rows, %lld to repair%s\n", number_of(s, "rows_read"),
           number_of(s, "rows"), number_of(s, "findings"),
           flag_of(s, "paused") ? "; paused until `kofn heal bandwidth auto`" : "");
  else if (finished)
    printf("was scrubbed until %s: %lld rows, %lld to repair\n",
           time_words(finished, "%Y-%m-%d %H:%M UTC").text, number_of(s, "rows_read"),
           number_of(s, "findings"));
  else
    printf("has not been scrubbed yet\n");
}

int cmd_scrub_status(const struct cmd_args *a) {
  json_auto_t *scrubs = scrubs_get(a->address);
  const json_t *scrub;
  const char *name;
  if (!scrubs) return CMD_FAILED;
  if (printed_as_json(scrubs, a->json)) return CMD_OK;
  json_object_foreach(scrubs, name, scrub) scrub_print(name, scrub);
  return CMD_OK;
}

/* Returns whether the drive has finished its scrub. */
static bool scrub_wait(const char *address, const char *name) {
  for (json_t *scrubs; (scrubs = scrubs_get(address)); usleep(ANSWER_POLL_US)) {
    const json_t *scrub = json_object_get(scrubs, name);
    bool over = !json_is_false(scrub) && !flag_of(scrub, "runs"), heard = json_is_object(scrub);
    if (over) scrub_print(name, scrub);
    if (over) cmd_report_new(json_pack("{s:O}", "scrubs", scrubs));
    json_decref(scrubs);
    if (over) return heard;
  }
  return false;
}

int cmd_scrub_start(const struct cmd_args *a) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/scrub?drive=";
  size_t i;
  json_t *drive;
  if (a->drive && !cmd_path_append(path, sizeof path, a->drive))
    return cmd_misused("scrub", "the drive's name is too long");
  json_auto_t *doc = cmd_ask_ok(a->address, "POST", a->drive ? path : "/admin/v1/scrub");
  const json_t *silent = json_object_get(doc, "drives_not_heard"),
               *told = json_object_get(doc, "drives");
  cmd_report(doc);
  bool good = doc && json_array_size(silent) == 0;
  json_array_foreach(silent, i, drive) scrub_print(json_string_value(drive), nullptr);
  json_array_foreach(a->wait ? told : nullptr, i, drive) {
    good = scrub_wait(a->address, json_string_value(drive)) && good;
  }
  if (!a->wait && json_array_size(told))
    printf("the scrub has begun; `kofn scrub status` shows its progress\n");
  return good ? CMD_OK : CMD_FAILED;
}
