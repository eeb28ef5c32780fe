/* cluster.c: `kofn cluster plan`, `apply` and `status`, and `kofn drive destroyed`. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/topology.h"
#include "server/cmd/advice.h"
#include "server/cmd/answer.h"

#define WAIT_LINE_POLLS 10 /* between two lines of progress */

/* ---- a plan ---- */

static const char *plural(long long count) {
  return count == 1 ? "" : "s";
}

static struct words losses_words(const json_t *l, bool has_zones) {
  long long drives = number_of(l, "drives"), hosts = number_of(l, "hosts"),
            zones = number_of(l, "zones");
  struct words w = {"SOME FAIL"};
  if (drives < 0) return w;
  int len = snprintf(w.text, sizeof w.text, "%d drive%s, %d host%s", (int)drives, plural(drives),
                     (int)hosts, plural(hosts));
  if (has_zones)
    snprintf(w.text + len, sizeof w.text - (size_t)len, ", %d zone%s", (int)zones, plural(zones));
  return w;
}

static void print_each(const json_t *doc, const char *name, const char *before) {
  size_t i;
  json_t *line;
  json_array_foreach(json_object_get(doc, name), i, line) {
    printf("%s%s\n", before, json_string_value(line));
  }
}

static void print_plan_pool(const json_t *pool, bool has_zones) {
  static const char *const times[] = {"before", "during", "after"};
  printf("\npool %s, %lld+%lld: %lld of %lld slots move, with %s\n", text_of(pool, "name"),
         number_of(pool, "k"), number_of(pool, "m"), number_of(pool, "moves"),
         number_of(pool, "slots"),
         flag_of(pool, "system") ? "the records of buckets and users"
                                 : bytes_words(number_of(pool, "bytes")).text);
  printf("  %-8s%-30s%s\n", "", "reads survive", "writes survive");
  for (size_t i = 0; i < ARRAY_LEN(times); i++) {
    const json_t *then = json_object_get(pool, times[i]);
    printf("  %-8s%-30s%s\n", times[i],
           losses_words(json_object_get(then, "reads"), has_zones).text,
           losses_words(json_object_get(then, "writes"), has_zones).text);
  }
}

static void print_plan(const json_t *plan) {
  size_t i;
  json_t *item;
  bool guessed = false;
  long long seconds = number_of(plan, "seconds"), rate = number_of(plan, "bytes_per_second");
  print_each(plan, "changes", "");
  printf("%s%-24s %10s %14s %24s\n", json_array_size(json_object_get(plan, "changes")) ? "\n" : "",
         "drive", "size", "slots", "data");
  json_array_foreach(json_object_get(plan, "drives"), i, item) {
    long long size = number_of(item, "size");
    guessed = guessed || (!size && number_of(item, "slots_after"));
    printf("%-24s %10s %5lld -> %5lld %10s -> %10s%s\n", text_of(item, "name"),
           size ? bytes_words(size).text : "?", number_of(item, "slots_before"),
           number_of(item, "slots_after"), bytes_words(number_of(item, "bytes_before")).text,
           bytes_words(number_of(item, "bytes_after")).text,
           flag_of(item, "destroyed") ? "  destroyed"
           : flag_of(item, "absent")  ? "  away"
                                      : "");
  }
  if (guessed)
    printf("A drive with ? counts as an average one. %s\n",
           number_of(plan, "layout") ? "Apply the file again once it answers."
                                     : "Start its host, or give its size in the file.");
  json_array_foreach(json_object_get(plan, "pools"), i, item) {
    print_plan_pool(item, flag_of(plan, "has_zones"));
  }
  print_each(plan, "warnings", "\nWARNING: ");
  if (!number_of(plan, "moves")) {
    printf("\nNothing moves.\n");
    return;
  }
  printf(
      "\n\"During\" is the worst moment: a moving slot has no vote while its rows are copied.\n");
  printf("About %s move", bytes_words(number_of(plan, "bytes")).text);
  if (rate)
    printf(", in %lld:%02lld:%02lld at %s/s for each host. Busy clients make it slower.\n",
           seconds / 3600, seconds / 60 % 60, seconds % 60, bytes_words(rate).text);
  else
    printf(", but not before `kofn heal bandwidth auto`.\n");
}

/* Returns an exit status. With CMD_OK the caller owns *ret_plan. */
static int ask_plan(const char *address, const char *method, const char *path, const char *body,
                    json_t **ret_plan) {
  json_t *doc = NULL;
  int status = cmd_ask(address, method, path, body, &doc);
  if (status < 0) return CMD_FAILED;
  if (status == 200 && doc) {
    *ret_plan = doc;
    return CMD_OK;
  }
  const bool refused = status == 400 || status == 409;
  advice_print(refused ? "`kofn help cluster` says what can change" : ADVICE_STATUS, "kofn: %s",
               text_of(doc, "error")[0] ? text_of(doc, "error") : "the answer is not understood");
  json_decref(doc);
  return refused ? CMD_REFUSED : CMD_FAILED;
}

/* ---- progress ---- */

void print_moves(const json_t *moves) {
  if (number_of(moves, "slots_left")) {
    printf("moves: %lld slots to go", number_of(moves, "slots_left"));
    if (number_of(moves, "slots_without_vote"))
      printf("; the rows of %lld are being copied", number_of(moves, "slots_without_vote"));
    else if (number_of(moves, "slots_moving"))
      printf("; %lld are on their way and lack %lld chunks", number_of(moves, "slots_moving"),
             number_of(moves, "chunks_left"));
    putchar('\n');
  }
  if (number_of(moves, "copies") != number_of(moves, "copies_target"))
    printf("  the copies of buckets and users go from %lld to %lld\n", number_of(moves, "copies"),
           number_of(moves, "copies_target"));
  print_each(moves, "waits", "  waiting: ");
  print_each(moves, "warnings", "WARNING: ");
  if (text_of(moves, "stranded")[0]) printf("WARNING: %s\n", text_of(moves, "stranded"));
}

static int wait_for_moves(const char *address, long long layout, bool quiet) {
  json_t *doc, *shown = NULL;
  for (unsigned polls = 1; (doc = cmd_ask_ok(address, "GET", "/admin/v1/cluster")); polls++) {
    if (!number_of(doc, "slots_left") && number_of(doc, "layout") >= layout) break;
    if (!quiet && polls % WAIT_LINE_POLLS == 0 && !json_equal(doc, shown)) {
      print_moves(doc);
      json_decref(shown);
      shown = json_incref(doc);
    }
    json_decref(doc);
    fflush(stdout);
    usleep(ANSWER_POLL_US);
  }
  json_decref(shown);
  if (!doc) {
    fprintf(stderr, "kofn: the moves go on; `kofn cluster status --wait` waits for them again\n");
    return CMD_FAILED;
  }
  json_decref(doc);
  return CMD_OK;
}

static int cluster_status(const char *address, bool json) {
  size_t i;
  json_t *doc = cmd_ask_ok(address, "GET", "/admin/v1/cluster"), *drive;
  if (!doc) return CMD_FAILED;
  if (json) {
    print_json(doc);
  } else {
    printf("%-24s %6s %6s  %s\n", "drive", "slots", "target", "state");
    json_array_foreach(json_object_get(doc, "drives"), i, drive) {
      printf("%-24s %6lld %6lld  %s\n", text_of(drive, "name"), number_of(drive, "slots"),
             number_of(drive, "target"), text_of(drive, "state"));
    }
    const long long copies = number_of(doc, "copies");
    if (copies) printf("Buckets and users have %lld cop%s.\n", copies, copies == 1 ? "y" : "ies");
    if (!number_of(doc, "slots_left")) printf("No slot has to move.\n");
    print_moves(doc);
  }
  json_decref(doc);
  return CMD_OK;
}

/* ---- the commands ---- */

/* Frees the plan that was stored. */
static int follow(const struct cmd_args *a, json_t *plan) {
  long long layout = number_of(plan, "layout");
  json_decref(plan);
  if (!a->json) printf("The change is stored; `kofn cluster status` says how far it is.\n");
  int result = a->wait ? wait_for_moves(a->address, layout, a->json) : CMD_OK;
  return result == CMD_OK && a->wait && !a->json ? cluster_status(a->address, false) : result;
}

int cmd_cluster_change(const struct cmd_args *a) {
  const char *file = a->words[0]; /* NULL with --own */
  char path[ADMIN_PATH_BYTES_MAX], *body = NULL;
  struct config_error error;
  json_t *plan = NULL;
  snprintf(path, sizeof path, "/admin/v1/cluster/%s?%s%s", a->verb, a->force ? "force=true&" : "",
           file ? "file=" : "own=true");
  if (file && !cmd_path_append(path, sizeof path, file))
    return cmd_misused("cluster", "the file's name is too long");
  if (file && topology_load(file, &body, &error) < 0) {
    fputs("kofn: ", stderr); /* The advice looks for a relative path at the start of its text. */
    advice_print(ADVICE_FIELDS, "%s", error.text);
    return CMD_REFUSED;
  }
  int result = ask_plan(a->address, "POST", path, body, &plan);
  free(body);
  if (result != CMD_OK) return result;
  if (a->json)
    print_json(plan);
  else
    print_plan(plan);
  if (number_of(plan, "layout")) return follow(a, plan);
  if (text_of(plan, "refusal")[0]) {
    fflush(stdout);
    fprintf(stderr, "kofn: `kofn cluster apply` would refuse this: %s\n", text_of(plan, "refusal"));
    result = CMD_REFUSED;
  }
  json_decref(plan);
  return result;
}

int cmd_cluster_status(const struct cmd_args *a) {
  if (a->wait && wait_for_moves(a->address, 0, a->json) != CMD_OK) return CMD_FAILED;
  return cluster_status(a->address, a->json);
}

int cmd_drive_destroyed(const struct cmd_args *a) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/destroyed?drive=";
  json_t *plan = NULL;
  if (!cmd_path_append(path, sizeof path, a->words[0]))
    return cmd_misused("drive", "the drive's name is too long");
  int result = ask_plan(a->address, "GET", path, NULL, &plan);
  if (result != CMD_OK) return result;
  print_plan(plan);
  if (text_of(plan, "refusal")[0]) printf("WARNING: %s\n", text_of(plan, "refusal"));
  json_decref(plan);
  printf(
      "\nDeclare %s destroyed only if it will never answer again. The risks:\n"
      "  - Objects that need its chunks are lost for good; `kofn lost list` will name them.\n"
      "  - Where only destroyed drives have seen a change, it is undone: keys, buckets and\n"
      "    users can vanish, come back or have an older state.\n"
      "  - If it still runs, cut off with its host, clients there may read outdated objects.\n",
      a->words[0]);
  if (!a->yes && !cmd_confirmed("drive")) return CMD_REFUSED;
  result = ask_plan(a->address, "POST", path, NULL, &plan);
  return result == CMD_OK ? follow(a, plan) : result;
}
