/* heal.c: `kofn heal list`, `status`, `watch` and `bandwidth`. */
#include <stdio.h>
#include <unistd.h>
#include <uv.h>

#include "config/config.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define BAR_WIDTH 20
#define WATCH_LINE_MS 5000 /* between two lines where the output is no terminal */

/* Returns the name of one of the status' drives that is not up, or NULL. */
static const char *drive_down(const json_t *status) {
  const json_t *host, *drive;
  foreach_drive(status, host, drive) {
    if (!flag_of(drive, "up")) return text_of(drive, "name");
  }
  return nullptr;
}

/* Prints what keeps a cluster from being whole, apart from the queues. */
static void print_obstacle(const json_t *status, bool watching) {
  size_t i;
  json_t *pool;
  if (text_of(json_object_get(status, "moves"), "stranded")[0]) {
    printf("; too few drives are left, see `kofn cluster status`");
    return;
  }
  if (drive_down(status)) {
    printf("; waiting for drive %s", drive_down(status));
    return;
  }
  json_array_foreach(json_object_get(status, "pools"), i, pool) {
    if (!text_of(pool, "not_known")[0]) continue;
    printf("; %s", text_of(pool, "not_known"));
    return;
  }
  /* A queue can name more missing chunks than there are. A real loss is set aside at its turn. */
  if (watching && !number_of(json_object_get(status, "heal"), "set_aside")) return;
  json_array_foreach(json_object_get(status, "pools"), i, pool) {
    if (!number_of(pool, "unreadable")) continue;
    printf("; see `kofn lost list`, and `kofn heal list` for damaged chunks");
    return;
  }
}

bool repair_is_paused(const json_t *status) {
  const json_t *bandwidth = json_object_get(json_object_get(status, "heal"), "bandwidth");
  return json_is_integer(bandwidth) && !json_integer_value(bandwidth);
}

void add_limit(struct sentence *s, const json_t *status) {
  const long long bandwidth = number_of(json_object_get(status, "heal"), "bandwidth");
  if (repair_is_paused(status)) sentence_add(s, "; paused until `kofn heal bandwidth auto`");
  if (bandwidth) sentence_add(s, "; limited to %s/s", bytes_words(bandwidth).text);
}

void add_heal(struct sentence *s, const json_t *status) {
  const json_t *heal = json_object_get(status, "heal");
  const long long objects = number_of(heal, "objects"), bytes = number_of(heal, "bytes_left");
  const long long parts = number_of(heal, "parts");
  if (parts && objects > parts)
    sentence_add(s, "%s and ", plural_words(objects - parts, "object").text);
  if (parts)
    sentence_add_count(s, parts, "upload part");
  else if (objects)
    sentence_add_count(s, objects, "object");
  else if (!number_of(heal, "set_aside"))
    sentence_add(s, number_of(heal, "queued") ? "some metadata" : "nothing known");
  else /* Unreadable objects are not counted. */
    sentence_add_count(s, number_of(heal, "queued"), "chunk");
  if (bytes) sentence_add(s, " (about %s)", bytes_words(bytes).text);
  sentence_add(s, " to repair");
  if (number_of(heal, "set_aside"))
    sentence_add(s, ", %lld set aside", number_of(heal, "set_aside"));
  /* The rate says nothing about the part of a drive that is down. */
  if (!repair_is_paused(status) && !drive_down(status))
    add_time_left(s, number_of(heal, "seconds_left"));
  add_limit(s, status);
  if (text_of(heal, "blocked")[0]) sentence_add(s, "; %s", text_of(heal, "blocked"));
}

static void print_progress(const json_t *status, bool watching) {
  const json_t *heal = json_object_get(status, "heal");
  struct sentence s = {""};
  if (flag_of(heal, "whole")) {
    printf("every object has all its chunks");
    return;
  }
  add_heal(&s, status);
  fputs(s.text, stdout);
  if (number_of(json_object_get(status, "moves"), "slots_left")) printf("; data is moving");
  print_obstacle(status, watching);
}

void print_heal(const json_t *status) {
  print_progress(status, false);
  putchar('\n');
}

int cmd_heal_status(const struct cmd_args *a) {
  json_auto_t *status = cmd_ask_ok(a->address, "GET", "/admin/v1/status");
  json_t *heal = json_object_get(status, "heal");
  if (!heal) return CMD_FAILED;
  if (!printed_as_json(heal, a->json)) print_heal(status);
  return CMD_OK;
}

/* ---- list ---- */

/* Several drives queue one key, so it may come on several pages. Its newest version counts. */
static void entries_merge(json_t *all, const json_t *page) {
  size_t i;
  json_t *entry;
  json_array_foreach(json_object_get(page, "entries"), i, entry) {
    char id[ADMIN_PATH_BYTES_MAX];
    snprintf(id, sizeof id, "%s%s", text_of(entry, "bucket_uuid"), text_of(entry, "key_hex"));
    int newer = strcmp(text_of(entry, "version"), text_of(json_object_get(all, id), "version"));
    if (newer > 0 || (newer == 0 && text_of(entry, "set_aside")[0]))
      json_object_set(all, id, entry);
  }
}

static json_t *list_all(const char *address) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/heal";
  json_t *all = json_object(), *silent = json_array(), *entries = json_array(), *page, *entry;
  const char *id;
  while ((page = cmd_ask_ok(address, "GET", path))) {
    entries_merge(all, page);
    json_array_extend(silent, json_object_get(page, "drives_not_heard"));
    if (!text_of(page, "next")[0]) break;
    snprintf(path, sizeof path, "/admin/v1/heal?from=%s", text_of(page, "next"));
    json_decref(page);
  }
  json_object_foreach(all, id, entry) json_array_append(entries, entry);
  json_decref(all);
  json_object_set_new(page, "entries", entries);
  json_object_set_new(page, "drives_not_heard", silent);
  return page;
}

static void list_print(const json_t *doc) {
  size_t i, j;
  json_t *entry, *slot;
  const json_t *entries = json_object_get(doc, "entries");
  json_array_foreach(entries, i, entry) {
    printf("%s/", text_of(entry, "bucket"));
    print_text(text_of(entry, "key"));
    json_array_foreach(json_object_get(entry, "slots"), j, slot) {
      printf("%s %s", j ? "," : ": missing on", text_of(slot, "drive"));
    }
    printf("  (%s of pool %s)", text_of(entry, "kind"), text_of(entry, "pool"));
    printf("%s%s\n", text_of(entry, "set_aside")[0] ? " set aside: " : "",
           text_of(entry, "set_aside"));
  }
  printf("%zu to be healed%s\n", json_array_size(entries),
         flag_of(doc, "truncated") ? " (the list is truncated)" : "");
  print_lines("not heard: ", json_object_get(doc, "drives_not_heard"));
}

int cmd_heal_list(const struct cmd_args *a) {
  json_auto_t *doc = list_all(a->address),
              *status = doc ? cmd_ask_ok(a->address, "GET", "/admin/v1/status") : nullptr;
  if (!doc) return CMD_FAILED;
  json_t *heal = json_object_get(status, "heal");
  if (heal) json_object_set(doc, "progress", heal);
  print_answer(doc, a->json, list_print);
  if (!a->json && heal && !flag_of(heal, "whole")) print_heal(status);
  return CMD_OK;
}

/* ---- watch ---- */

static void print_bar(long long queued, long long most, bool whole) {
  long long done = whole ? BAR_WIDTH : (most - queued) * BAR_WIDTH / (most + 1);
  printf("\r\033[K[");
  for (int i = 0; i < BAR_WIDTH; i++) putchar(i < done ? '#' : '.');
  printf("] ");
}

int heal_watch(const char *address, uint64_t timeout_ms) {
  const uint64_t began_ns = uv_hrtime();
  const bool terminal = isatty(STDOUT_FILENO);
  uint64_t next_line_ms = cmd_text_is_held() ? UINT64_MAX : 0;
  long long most = 0;
  for (json_t *status; (status = cmd_ask_ok(address, "GET", "/admin/v1/status"));
       usleep(ANSWER_POLL_US)) {
    json_t *heal = json_object_get(status, "heal");
    uint64_t ms = (uv_hrtime() - began_ns) / 1000000;
    bool whole = flag_of(heal, "whole"), over = whole || ms >= timeout_ms;
    most = MAX(most, number_of(heal, "queued"));
    if (terminal) print_bar(number_of(heal, "queued"), most, whole);
    if (terminal || over || ms >= next_line_ms) {
      print_progress(status, !over);
      if (over || !terminal) putchar('\n');
      fflush(stdout);
      next_line_ms = ms + WATCH_LINE_MS;
    }
    if (over) cmd_report(heal);
    json_decref(status);
    if (whole) return CMD_OK;
    if (over)
      return cmd_fail(
          CAUSE_TIMEOUT,
          "kofn heal: the cluster is not fully healed yet; `kofn heal list` says what is left");
  }
  return CMD_FAILED;
}

int cmd_heal_watch(const struct cmd_args *a) {
  uint64_t timeout_ms = UINT64_MAX;
  if (a->timeout && config_parse_time(a->timeout, &timeout_ms) < 0)
    return cmd_misused("heal", "--timeout needs a time such as 90s or 2h, not `%s`", a->timeout);
  return heal_watch(a->address, timeout_ms);
}

int cmd_heal_bandwidth(const struct cmd_args *a) {
  const char *size = a->words[0];
  char path[256] = "/admin/v1/repair-bandwidth?bytes=";
  if (strchr(size, ':') || !cmd_path_append(path, sizeof path, size))
    return cmd_misused("heal", "that is not a size");
  json_auto_t *doc = cmd_ask_ok(a->address, "PUT", path);
  if (!doc) return CMD_FAILED;
  cmd_report(doc);
  printf("the bandwidth of heal and scrub is now %s\n", size);
  print_lines("not heard: ", json_object_get(doc, "drives_not_heard"));
  return CMD_OK;
}
