/* cluster.c: `kofn cluster plan`, `apply`, `show` and `status`, and `kofn drive destroyed`. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/topology.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define WAIT_LINE_POLLS 10 /* between two lines of progress */
#define MOVES_PATH "/admin/v1/cluster"
#define ESTIMATE_PATH MOVES_PATH "?estimate=true" /* This one has the buckets counted. */

/* ---- a plan ---- */

static struct sentence losses_words(const json_t *l, bool has_zones) {
  if (number_of(l, "drives") < 0) return sentence_of("SOME FAIL");
  struct sentence s = sentence_of("%s, %s", plural_words(number_of(l, "drives"), "drive").text,
                                  plural_words(number_of(l, "hosts"), "host").text);
  if (has_zones) sentence_add(&s, ", %s", plural_words(number_of(l, "zones"), "zone").text);
  return s;
}

/* The members of a plan's or a status' drives, now and afterwards. */
struct share_names {
  const char *slots[2], *bytes[2];
};

static void print_shares_head(const char *last, bool counted) {
  printf("%-24s %18s", "drive", "share");
  if (counted) printf(" %24s", "data (estimate)");
  printf("  %s\n", last);
}

static long long sum_of(const json_t *drives, const char *name) {
  long long sum = 0;
  for (size_t i = 0; i < json_array_size(drives); i++)
    sum += number_of(json_array_get(drives, i), name);
  return sum;
}

/* Prints a drive's part of all data, without a line's end. Without data, the slots count. */
static void print_share(const json_t *drives, const json_t *drive, const struct share_names *names,
                        bool counted) {
  const char *const *by = counted && sum_of(drives, names->bytes[0]) ? names->bytes : names->slots;
  double percent[2];
  for (size_t when = 0; when < ARRAY_LEN(percent); when++)
    percent[when] =
        100.0 * (double)number_of(drive, by[when]) / (double)MAX(sum_of(drives, by[when]), 1);
  printf("%-24s %5.1f %% -> %5.1f %%", text_of(drive, "name"), percent[0], percent[1]);
  if (counted)
    printf(" %10s -> %10s", bytes_words(number_of(drive, names->bytes[0])).text,
           bytes_words(number_of(drive, names->bytes[1])).text);
}

static void print_plan_pool(const json_t *pool, bool has_zones, bool counted) {
  static const char *const times[] = {"before", "during", "after"};
  const double percent =
      100.0 * (double)number_of(pool, "moves") / (double)MAX(number_of(pool, "slots"), 1);
  printf("\npool %s, %lld+%lld: ", text_of(pool, "name"), number_of(pool, "k"),
         number_of(pool, "m"));
  if (!number_of(pool, "moves"))
    printf("its data stays where it is\n");
  else if (flag_of(pool, "system"))
    printf("%.1f %% of the records of buckets and users move\n", MIN(percent, 100));
  else if (counted)
    printf("%.1f %% of its data moves, about %s\n", percent,
           bytes_words(number_of(pool, "bytes")).text);
  else
    printf("%.1f %% of its data moves\n", percent);
  printf("  %-8s%-30s%s\n", "", "reads survive", "writes survive");
  for (size_t i = 0; i < ARRAY_LEN(times); i++) {
    const json_t *then = json_object_get(pool, times[i]);
    printf("  %-8s%-30s%s\n", times[i],
           losses_words(json_object_get(then, "reads"), has_zones).text,
           losses_words(json_object_get(then, "writes"), has_zones).text);
  }
}

/* Returns whether requests tolerate a failure among `units` now, but not while data moves. */
static bool loses_tolerance(const json_t *pool, const char *requests, const char *units) {
  return number_of(json_object_get(json_object_get(pool, "before"), requests), units) > 0 &&
         number_of(json_object_get(json_object_get(pool, "during"), requests), units) <= 0;
}

static void print_plan_caution(const json_t *pool) {
  static const struct {
    const char *requests, *units, *effect;
  } worst_first[] = {
      {"reads", "drives", "has no redundancy"},
      {"reads", "hosts", "tolerates no host failure"},
      {"writes", "drives", "needs every drive to accept writes"},
      {"writes", "hosts", "needs every host to accept writes"},
  };
  if (flag_of(pool, "system") || !number_of(pool, "moves")) return;
  for (size_t i = 0; i < ARRAY_LEN(worst_first); i++) {
    if (!loses_tolerance(pool, worst_first[i].requests, worst_first[i].units)) continue;
    const struct sentence s = sentence_of(
        "pool %s %s while a step of the rebalance copies metadata. If a host fails then, "
        "some requests get 503 until that copy is complete.",
        text_of(pool, "name"), worst_first[i].effect);
    sentence_print("CAUTION: ", &s);
    return;
  }
}

static void print_plan_total(const json_t *plan, bool counted) {
  const long long rate = number_of(plan, "bytes_per_second");
  struct sentence s = {""};
  if (!number_of(plan, "moves")) {
    printf("\nNothing moves.\n");
    return;
  }
  printf("\n\"During\" is the worst moment: an object that is moving survives one loss less.\n");
  if (counted)
    sentence_add(&s, "Estimate: about %s to move", bytes_words(number_of(plan, "bytes")).text);
  else
    sentence_add(&s,
                 "There is no estimate of the bytes, because the buckets cannot be counted now");
  if (counted && rate) {
    sentence_add(&s, ", in ");
    sentence_add_estimate(&s, number_of(plan, "seconds"));
    sentence_add(&s, " if each host receives %s/s. Small objects and busy clients make it slower",
                 bytes_words(rate).text);
  }
  sentence_add(&s, rate ? "." : ". Moves are paused until `kofn heal bandwidth auto`.");
  sentence_print("", &s);
}

static void print_system_disks(const json_t *plan) {
  size_t i;
  json_t *drive;
  json_array_foreach(json_object_get(plan, "drives"), i, drive) {
    if (flag_of(drive, "system_disk"))
      printf("warning: %s is on the system disk; check that its own disk is mounted\n",
             text_of(drive, "name"));
  }
}

static void print_plan(const json_t *plan) {
  static const struct share_names names = {{"slots_before", "slots_after"},
                                           {"bytes_before", "bytes_after"}};
  const json_t *drives = json_object_get(plan, "drives");
  const bool counted = !json_is_false(json_object_get(plan, "counted"));
  size_t i;
  json_t *item;
  bool guessed = false;
  print_sentences("", json_object_get(plan, "changes"));
  if (json_array_size(json_object_get(plan, "changes"))) putchar('\n');
  print_shares_head("      size", counted);
  json_array_foreach(drives, i, item) {
    long long size = number_of(item, "size");
    guessed = guessed || (!size && number_of(item, "slots_after"));
    print_share(drives, item, &names, counted);
    printf("  %10s%s\n", size ? bytes_words(size).text : "?",
           flag_of(item, "destroyed") ? "  destroyed"
           : flag_of(item, "absent")  ? "  away"
                                      : "");
  }
  if (guessed)
    printf("A drive with ? counts as an average one. %s\n",
           number_of(plan, "layout") ? "Apply the file again once it answers."
                                     : "Start its host, or give its size in the file.");
  json_array_foreach(json_object_get(plan, "pools"), i, item) {
    print_plan_pool(item, flag_of(plan, "has_zones"), counted);
    print_plan_caution(item);
  }
  if (json_array_size(json_object_get(plan, "warnings"))) putchar('\n');
  print_sentences("WARNING: ", json_object_get(plan, "warnings"));
  print_system_disks(plan);
  print_plan_total(plan, counted);
}

/* Returns an exit status. With CMD_OK the caller owns *ret_plan. */
static int ask_plan(const char *address, const char *method, const char *path, const char *body,
                    json_t **ret_plan) {
  json_auto_t *doc = nullptr;
  int status = cmd_ask(address, method, path, body, &doc);
  if (status != 200 || !doc)
    return cmd_answer_fail(status, doc, "`kofn help cluster` says what can change");
  cmd_report(doc);
  *ret_plan = TAKE(doc);
  return CMD_OK;
}

/* ---- progress ---- */

void add_moves(struct sentence *s, const json_t *moves) {
  const long long bytes = number_of(moves, "bytes_left");
  if (!number_of(moves, "slots_left")) return;
  sentence_add(s, "moving %s%s", bytes ? "about " : "", bytes ? bytes_words(bytes).text : "data");
  if (number_of(moves, "drives_receiving"))
    sentence_add(s, " to %s", plural_words(number_of(moves, "drives_receiving"), "drive").text);
  if (!json_array_size(json_object_get(moves, "waits")))
    add_time_left(s, number_of(moves, "seconds_left"));
}

void print_moves(const json_t *moves) {
  struct sentence s = {""};
  add_moves(&s, moves);
  if (s.text[0]) sentence_print("", &s);
  if (number_of(moves, "copies") != number_of(moves, "copies_target"))
    printf("  the copies of buckets and users go from %lld to %lld\n", number_of(moves, "copies"),
           number_of(moves, "copies_target"));
  print_sentences("  waiting: ", json_object_get(moves, "waits"));
  print_sentences("WARNING: ", json_object_get(moves, "warnings"));
  print_sentence("WARNING: ", text_of(moves, "stranded"));
}

static int wait_for_moves(const char *address, long long layout, bool quiet) {
  json_auto_t *shown = nullptr;
  for (unsigned polls = 1;; polls++) {
    const bool shows = !quiet && !cmd_text_is_held() && polls % WAIT_LINE_POLLS == 0;
    json_auto_t *doc = cmd_ask_ok(address, "GET", shows ? ESTIMATE_PATH : MOVES_PATH);
    if (!doc) break;
    if (!number_of(doc, "slots_left") && number_of(doc, "layout") >= layout) return CMD_OK;
    if (shows && !json_equal(doc, shown)) {
      print_moves(doc);
      json_decref(shown);
      shown = json_incref(doc);
    }
    fflush(stdout);
    usleep(ANSWER_POLL_US);
  }
  fprintf(cmd_errors(),
          "kofn: rebalancing continues; `kofn cluster status --wait` waits for it again\n");
  return CMD_FAILED;
}

static void print_status(const json_t *doc) {
  static const struct share_names names = {{"slots", "target"}, {"bytes", "bytes_target"}};
  const json_t *drives = json_object_get(doc, "drives"), *drive;
  const bool counted = json_is_integer(json_object_get(doc, "bytes_left"));
  size_t i;
  print_shares_head("state", counted);
  json_array_foreach(drives, i, drive) {
    print_share(drives, drive, &names, counted);
    printf("  %s\n", text_of(drive, "state"));
  }
  const long long copies = number_of(doc, "copies");
  if (copies) printf("Buckets and users have %lld cop%s.\n", copies, copies == 1 ? "y" : "ies");
  if (!number_of(doc, "slots_left")) printf("No data has to move.\n");
  print_moves(doc);
}

static int cluster_status(const char *address, bool json) {
  json_auto_t *doc = cmd_ask_ok(address, "GET", ESTIMATE_PATH);
  return print_answer(doc, json, print_status);
}

/* ---- the commands ---- */

static int follow(const struct cmd_args *a, long long layout) {
  if (!a->json) printf("The change is stored; `kofn cluster status` shows its progress.\n");
  int result = a->wait ? wait_for_moves(a->address, layout, a->json) : CMD_OK;
  return result == CMD_OK && a->wait && !a->json ? cluster_status(a->address, false) : result;
}

int cmd_cluster_change(const struct cmd_args *a) {
  const char *file = a->words[0]; /* NULL with --own */
  char path[ADMIN_PATH_BYTES_MAX], *body = nullptr;
  struct config_error error;
  json_auto_t *plan = nullptr;
  snprintf(path, sizeof path, "/admin/v1/cluster/%s?%s%s", a->verb, a->force ? "force=true&" : "",
           file ? "file=" : "own=true");
  if (file && !cmd_path_append(path, sizeof path, file))
    return cmd_misused("cluster", "the file's name is too long");
  if (file && topology_load(file, &body, &error) < 0)
    return advice_fail(CAUSE_REFUSED, ADVICE_FIELDS, "kofn: %s", error.text);
  int result = ask_plan(a->address, "POST", path, body, &plan);
  free(body);
  if (result != CMD_OK) return result;
  print_answer(plan, a->json, print_plan);
  if (number_of(plan, "layout")) return follow(a, number_of(plan, "layout"));
  if (!text_of(plan, "refusal")[0]) return CMD_OK;
  return cmd_fail(CAUSE_CONFLICT, "kofn: `kofn cluster apply` would refuse this: %s",
                  text_of(plan, "refusal"));
}

int cmd_apply_and_wait(const char *address, const char *topology) {
  json_auto_t *plan = nullptr;
  const int result = ask_plan(address, "POST", MOVES_PATH "/apply?file=grow", topology, &plan);
  if (result != CMD_OK) return result;
  print_sentences("", json_object_get(plan, "changes"));
  print_sentences("WARNING: ", json_object_get(plan, "warnings"));
  print_system_disks(plan);
  return wait_for_moves(address, number_of(plan, "layout"), false);
}

int cmd_plan_and_add(const struct cmd_args *a, const char *topology) {
  json_auto_t *plan = nullptr, *stored = nullptr;
  int result =
      ask_plan(a->address, "POST", MOVES_PATH "/plan?adds_only=true&file=join", topology, &plan);
  if (result != CMD_OK) return result;
  putchar('\n');
  print_plan(plan);
  if (text_of(plan, "refusal")[0])
    return cmd_fail(CAUSE_CONFLICT, "kofn: %s", text_of(plan, "refusal"));
  if (!a->yes && !cmd_confirmed("join")) return CMD_REFUSED;
  result =
      ask_plan(a->address, "POST", MOVES_PATH "/apply?adds_only=true&file=join", topology, &stored);
  return result == CMD_OK ? follow(a, number_of(stored, "layout")) : result;
}

int cmd_cluster_status(const struct cmd_args *a) {
  if (a->wait && wait_for_moves(a->address, 0, a->json) != CMD_OK) return CMD_FAILED;
  return cluster_status(a->address, a->json);
}

int cmd_cluster_show(const struct cmd_args *a) {
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", "/admin/v1/cluster");
  if (!doc) return CMD_FAILED;
  const char *topology = text_of(doc, "topology");
  if (!topology[0]) return cmd_answer_fail(200, doc, "");
  printf(
      "# The current hosts and pools, for `kofn cluster plan` and `kofn cluster apply`.\n"
      "# The file that a host starts with also needs its secrets, users and `server`.\n%s",
      topology);
  return fflush(stdout) == 0 ? CMD_OK : CMD_FAILED;
}

int cmd_drive_destroyed(const struct cmd_args *a) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/destroyed?drive=";
  json_auto_t *plan = nullptr, *stored = nullptr;
  if (!cmd_path_append(path, sizeof path, a->words[0]))
    return cmd_misused("drive", "the drive's name is too long");
  int result = ask_plan(a->address, "GET", path, nullptr, &plan);
  if (result != CMD_OK) return result;
  print_plan(plan);
  if (text_of(plan, "refusal")[0]) printf("WARNING: %s\n", text_of(plan, "refusal"));
  printf(
      "\nDeclare %s destroyed only if it will never answer again. The risks:\n"
      "  - Objects that need its chunks are permanently lost; `kofn lost list` will name them.\n"
      "    If the disk can still be read, keep it: `kofn help rescue` says how to save them.\n"
      "  - Where only destroyed drives have seen a change, it is undone: keys, buckets and\n"
      "    users can vanish, come back or have an older state.\n"
      "  - If it still runs, cut off with its host, clients there may read outdated objects.\n",
      a->words[0]);
  if (!a->yes && !cmd_confirmed("drive")) return CMD_REFUSED;
  result = ask_plan(a->address, "POST", path, nullptr, &stored);
  return result == CMD_OK ? follow(a, number_of(stored, "layout")) : result;
}
