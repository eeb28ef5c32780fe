/* headline.c: see headline.h. */
#include "server/admin/health/headline.h"

#include "server/admin/request/request.h"
#include "server/json/member.h"

static bool is(const json_t *o, const char *name, const char *value) {
  return strcmp(text_of(o, name), value) == 0;
}

static void add_count(struct next_text *t, long long count, const char *noun) {
  next_text_add(t, "%lld %s%s", count, noun, count == 1 ? "" : "s");
}

bool status_has_drive_down(const json_t *doc) {
  const json_t *host, *drive;
  for (size_t h = 0; (host = json_array_get(json_object_get(doc, "hosts"), h)); h++)
    for (size_t d = 0; (drive = json_array_get(json_object_get(host, "drives"), d)); d++)
      if (is(drive, "state", "down")) return true;
  return false;
}

bool status_drives_are_healthy(const json_t *summary) {
  return is(summary, "verdict", "healthy") || is(summary, "storage_verdict", "healthy");
}

static void add_losses(struct next_text *s, const json_t *doc, long long hosts, long long drives) {
  if (hosts) add_count(s, hosts, "host");
  if (hosts) next_text_add(s, " or ");
  add_count(s, drives, "drive");
  if (!hosts && json_array_size(json_object_get(doc, "hosts")) > 1)
    next_text_add(s, " but no host");
}

static void add_tolerance(struct next_text *s, const json_t *doc, const json_t *summary) {
  const long long hosts = number_of(summary, "hosts_may_fail"),
                  drives = number_of(summary, "drives_may_fail"),
                  hosts_writes = number_of(summary, "hosts_may_fail_writes"),
                  drives_writes = number_of(summary, "drives_may_fail_writes");
  const bool read_only = is(summary, "verdict", "read-only");
  if (is(summary, "verdict", "data unavailable")) {
    next_text_add(s, "some objects cannot be read");
    return;
  }
  if (read_only) next_text_add(s, "writes fail; ");
  const json_t *moves = json_object_get(doc, "moves");
  if (!drives && (number_of(moves, "slots_moving") ||
                  (number_of(moves, "slots_left") && status_drives_are_healthy(summary)))) {
    next_text_add(s, "cannot lose a drive while data moves");
    return;
  }
  if (!drives) {
    next_text_add(s, "cannot lose %s drive", status_drives_are_healthy(summary) ? "a" : "another");
    return;
  }
  next_text_add(s, "can lose ");
  add_losses(s, doc, hosts, drives);
  if (read_only || (hosts_writes >= hosts && drives_writes >= drives)) return;
  next_text_add(s, drives_writes ? "; writes survive " : ", but writes would stop");
  if (drives_writes) add_losses(s, doc, MIN(hosts, hosts_writes), MIN(drives, drives_writes));
}

struct next_text headline_tolerance(const json_t *doc) {
  struct next_text t = {""};
  add_tolerance(&t, doc, json_object_get(doc, "summary"));
  return t;
}

static void warn(json_t *list, const char *before, const char *text) {
  if (text[0]) json_array_append_new(list, admin_words("%s%s", before, text));
}

json_t *headline_warnings(const json_t *doc) {
  json_t *list = json_array(), *item;
  size_t i;
  if (json_array_size(json_object_get(json_object_get(doc, "undecided"), "keys")))
    warn(list,
         status_has_drive_down(doc) ? "some keys answer 503 until a drive is back"
                                    : "some keys answer 503",
         "; `kofn lost list` names them");
  if (flag_of(json_object_get(doc, "minio_files"), "changed"))
    warn(list, "", "clients do not see what MinIO has written since the migration");
  json_array_foreach(json_object_get(doc, "certificates"), i, item) {
    struct next_text about = {""};
    next_text_add(&about, "certificate %s: ", text_of(item, "file"));
    warn(list, about.text, text_of(item, "warning"));
    next_text_add(&about, "the new files are refused: ");
    warn(list, about.text, text_of(item, "refusal"));
  }
  json_array_foreach(json_object_get(doc, "hosts"), i, item) {
    warn(list, "", text_of(item, "clock_warning"));
  }
  warn(list, "", text_of(doc, "clock_doubt"));
  json_array_extend(list, json_object_get(json_object_get(doc, "configuration"), "warnings"));
  json_array_extend(list, json_object_get(json_object_get(doc, "replication"), "warnings"));
  json_array_foreach(json_object_get(doc, "webhooks"), i, item) {
    warn(list, "", text_of(item, "warning"));
  }
  json_array_foreach(json_object_get(doc, "stalled"), i, item) {
    warn(list, "", text_of(item, "warning"));
  }
  /* While a drive is down, the action says what comes first. */
  if (!status_has_drive_down(doc))
    json_array_extend(list, json_object_get(json_object_get(doc, "moves"), "warnings"));
  return list;
}
