/* drive.c: `kofn drive check`, `compact` and `replace`, and `kofn host replace`. */
#include <stdio.h>
#include <unistd.h>

#include "server/client/answer.h"
#include "server/cmd/cmd.h"
#include "storage/drive/salvage/salvage.h"

#define RETURN_US 10000000
#define TRUST_TRIES 30           /* a second apart; an interrupted write is decided in 20 s */
#define REPLACE_CHECK_US 5000000 /* so long an order without --wait waits for the host's finding */

/* Orders a job and waits for its end. `drive` is encoded for a query. */
static json_t *job_run(const char *address, const char *action, const char *drive) {
  char path[ADMIN_PATH_BYTES_MAX];
  snprintf(path, sizeof path, "/admin/v1/drive?action=%s&drive=%s", action, drive);
  json_t *job = cmd_ask_ok(address, "POST", path);
  while (flag_of(job, "runs")) {
    json_decref(job);
    usleep(ANSWER_POLL_US);
    job = cmd_ask_ok(address, "GET", path);
  }
  return job;
}

static json_t *trust_run(const struct cmd_args *a, const char *drive) {
  for (unsigned tries = 1;; tries++) {
    json_t *job = job_run(a->address, a->force ? "trust&force=true" : "trust", drive);
    if (!flag_of(job, "retry") || tries == TRUST_TRIES) return job;
    json_decref(job);
    if (tries == 1) fprintf(stderr, "waiting until the other drives have all writes\n");
    sleep(1);
  }
}

/* Returns false if the job has found no damaged log. */
static bool losses_print(const json_t *job) {
  const json_t *lines = json_object_get(job, "losses");
  print_lines("", lines);
  fflush(stdout);
  return json_array_size(lines) > 0;
}

static bool losses_have_line(const json_t *job, const char *start) {
  const json_t *lines = json_object_get(job, "losses");
  const char *line;
  for (size_t i = 0; (line = json_string_value(json_array_get(lines, i))); i++)
    if (slice_starts_with(slice_str(line), slice_str(start))) return true;
  return false;
}

/* Scripts for 0.3.0 trust a restored copy without a question. Otherwise even a script must confirm
 * if a drive that is out of service puts redundant pools at risk. */
static bool losses_need_consent(const json_t *job) {
  if (losses_have_line(job, SALVAGE_ENDS_EARLY)) return false;
  if (text_of(job, "failure")[0] && losses_have_line(job, SALVAGE_WARNING)) return true;
  return cmd_text_is_held() || (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO));
}

/* Like the host, this also takes the path of a local drive, and ignores slashes at the end. */
static json_t *status_drive(const json_t *status, const char *name) {
  struct slice wanted = slice_str(name);
  while (wanted.len > 1 && name[wanted.len - 1] == '/') wanted.len--;
  json_t *host, *drive;
  foreach_drive(status, host, drive) {
    if (slice_eq(slice_str(text_of(drive, "name")), wanted) ||
        slice_eq(slice_str(text_of(drive, "path")), wanted))
      return drive;
  }
  return nullptr;
}

/* Returns the drive's state in words, or prints why the host does not use it and returns NULL. All
 * hosts learn a moment after the job that the drive is back. admin:Heal includes no status. */
static const char *drive_await(const char *address, const char *name) {
  for (uint64_t us = 0;; us += ANSWER_POLL_US) {
    json_auto_t *status = nullptr;
    const int code = cmd_ask(address, "GET", "/admin/v1/status", nullptr, &status);
    const json_t *drive = status_drive(status, name);
    if (code == 403) return "was opened, and seeing its state needs admin:ServerInfo";
    if (flag_of(drive, "up")) return "is in service";
    if (!drive || us >= RETURN_US) {
      struct sentence why = sentence_of("%s was opened, but ", name);
      if (drive)
        sentence_add(&why, "is still down: %s", text_of(drive, "reason"));
      else
        sentence_add(&why, "the status %s", code == 200 ? "does not list it" : "cannot be read");
      fprintf(stderr, "kofn drive: %s\n`kofn status` says what else can be done.\n", why.text);
      return nullptr;
    }
    usleep(ANSWER_POLL_US);
  }
}

/* Only the other drives' scrubs find the rows that a trusted drive lacks. */
static bool scrubs_start(const char *address) {
  json_auto_t *started = cmd_ask_ok(address, "POST", "/admin/v1/scrub");
  if (!started)
    fprintf(stderr, "kofn drive: the drive is trusted; run `kofn scrub start` to heal it\n");
  return started != nullptr;
}

static bool too_few_are_left(const char *address) {
  json_auto_t *status = nullptr;
  if (cmd_ask(address, "GET", "/admin/v1/status", nullptr, &status) < 0) return false;
  return text_of(json_object_get(status, "moves"), "stranded")[0];
}

/* --trust begins with a plain check, which shows what is lost before anything changes. */
int cmd_drive_job(const struct cmd_args *a) {
  const char *drive = a->words[0];
  char encoded[ADMIN_PATH_BYTES_MAX - 64] = "";
  if (!cmd_path_append(encoded, sizeof encoded, drive))
    return cmd_misused("drive", "the drive's name is too long");
  if (a->force && !a->trust) return cmd_misused("drive", "`check` takes --force only with --trust");
  json_auto_t *job = job_run(a->address, a->rebuild ? "rebuild" : a->verb, encoded);
  const bool damaged = losses_print(job), is_shared = losses_have_line(job, SALVAGE_WARNING);
  if (job && a->trust && (damaged || !text_of(job, "failure")[0])) {
    const bool asks = damaged && !a->yes && losses_need_consent(job);
    json_decref(TAKE(job));
    job = asks && !cmd_confirmed("drive") ? nullptr : trust_run(a, encoded);
  }
  if (!job) return CMD_FAILED;
  cmd_report(job);
  bool failed = text_of(job, "failure")[0];
  if (!failed && a->trust)
    printf(
        "If writes are undone, replicas keep them, and webhooks get no event. Write or delete\n"
        "those keys again. In replicated buckets, `kofn replicate verify` names them.\n");
  const char *state = "is copying its metadata from the other drives";
  if (!failed && flag_of(job, "votes")) {
    state = drive_await(a->address, drive);
    if (a->trust && is_shared && !scrubs_start(a->address)) return CMD_FAILED;
    if (!state) return CMD_FAILED;
  }
  if (failed)
    fprintf(stderr, "kofn drive: %s\n`kofn status` says what else can be done.\n",
            text_of(job, "failure"));
  else if (!flag_of(job, "votes") && too_few_are_left(a->address))
    printf(
        "%s needs metadata from the other drives, but too few of them are in service for some "
        "data;\n"
        "`kofn status` has the next step\n",
        drive);
  else
    printf("%s %s; `kofn heal watch` waits until it is fully healed\n", drive, state);
  return failed ? CMD_FAILED : CMD_OK;
}

/* Prints the drives that differ from `before`. Returns how many wait, or -1 if an order is gone. */
static int replace_print(const json_t *now, const json_t *before) {
  size_t i;
  json_t *drive;
  int waiting = 0;
  bool gone = false;
  json_array_foreach(json_object_get(now, "drives"), i, drive) {
    const char *name = text_of(drive, "name"), *obstacle = text_of(drive, "waits_for");
    const bool replaced = flag_of(drive, "replaced");
    waiting += !replaced;
    gone = gone || (!replaced && !obstacle[0]);
    if (json_equal(drive, json_array_get(json_object_get(before, "drives"), i))) continue;
    if (obstacle[0])
      printf("%s is to be replaced, and waits for %s\n", name, obstacle);
    else
      printf("%s %s\n", name, replaced ? "has its new disk" : "is not to be replaced");
  }
  fflush(stdout);
  return gone ? -1 : waiting;
}

static bool replace_is_checking(const json_t *progress) {
  const json_t *drive;
  for (size_t i = 0; (drive = json_array_get(json_object_get(progress, "drives"), i)); i++)
    if (flag_of(drive, "checking")) return true;
  return false;
}

/* Prints why the first drive that waits cannot go on, unless that is what was `said` last. */
static void replace_explain(const char *address, const json_t *progress, bool of_host,
                            struct sentence *said) {
  const json_t *order;
  json_auto_t *status = nullptr;
  for (size_t i = 0; (order = json_array_get(json_object_get(progress, "drives"), i)); i++)
    if (text_of(order, "waits_for")[0] && json_is_false(json_object_get(order, "checking"))) break;
  if (!order || cmd_ask(address, "GET", "/admin/v1/status", nullptr, &status) < 0) return;
  const json_t *drive = status_drive(status, text_of(order, "name"));
  const struct sentence why = sentence_of(
      "%s cannot be replaced yet: %s", text_of(order, "name"),
      flag_of(drive, "up") ? "its old disk is still in service; stop its host and swap the disk"
                           : text_of(drive, "reason"));
  if (flag_of(drive, "to_be_replaced") && strcmp(why.text, said->text) != 0) {
    sentence_print("problem: ", &why);
    const json_t *advice = json_object_get(drive, "advice");
    if (of_host && strcmp(text_of(advice, "code"), "host_down") == 0)
      printf(" action: start the new machine with this host's configuration and empty disks\n");
    else
      print_advice(advice);
    printf("The replacement then continues automatically, even after this command exits.\n");
    fflush(stdout);
    *said = why;
  }
}

static int replace_run(const char *command, const char *address, const char *path, bool waits) {
  json_auto_t *doc = cmd_ask_ok(address, "POST", path);
  struct sentence said = {""};
  int waiting = replace_print(doc, nullptr);
  const bool ordered = waiting > 0;
  for (uint64_t us = 0; waiting > 0; us += ANSWER_POLL_US) {
    /* `kofn join` has just started the new machine. */
    if (strcmp(command, "join") != 0 || us >= RETURN_US)
      replace_explain(address, doc, strcmp(command, "drive") != 0, &said);
    if (!waits && (us >= REPLACE_CHECK_US || !replace_is_checking(doc))) break;
    usleep(ANSWER_POLL_US);
    json_auto_t *before = doc;
    doc = cmd_ask_ok(address, "GET", path);
    waiting = replace_print(doc, before);
  }
  if (!doc) return CMD_FAILED;
  cmd_report(doc);
  if (!waits && ordered) printf("`kofn heal watch` waits until the cluster is fully healed\n");
  if (!waits) return CMD_OK;
  if (waiting == 0) return heal_watch(address, UINT64_MAX);
  return cmd_fail(
      CAUSE_FAILED,
      "kofn %s: the pending replacement was cancelled or has expired; run `kofn %s replace` "
      "again",
      command, command);
}

int cmd_replace(const struct cmd_args *a) {
  const char *command = a->command, *moved = a->peer_address;
  char path[ADMIN_PATH_BYTES_MAX], move[ADMIN_PATH_BYTES_MAX / 2] = "&address=";
  if (moved && !cmd_path_append(move, sizeof move, moved))
    return cmd_misused(command, "the address is too long");
  const char *action = a->force ? "force" : "replace";
  snprintf(path, sizeof path, "/admin/v1/replace?action=%s%s&%s=", a->cancel ? "cancel" : action,
           moved ? move : "", strcmp(command, "drive") == 0 ? "drive" : "host");
  if (!cmd_path_append(path, sizeof path, a->words[0]))
    return cmd_misused(command, "the name is too long");
  return replace_run(command, a->address, path, a->wait);
}
