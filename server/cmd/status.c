/* status.c: `kofn status`: the cluster at one glance.
 *
 *   verdict -> problem -> advice -> space -> work under way -> warnings -> hosts and drives
 *
 * The host judges (server/admin/health/summary.h); this file only lays out its answer. */
#include <ctype.h>
#include <stdio.h>

#include "config/base/next_step.h"
#include "server/admin/health/headline.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"
#include "server/managed/version.h"

#define LABEL_COLUMNS 9    /* "problem: " */
#define FIGURES_COLUMNS 44 /* of the table, after the name */
#define BUCKET_MOVES_MAX 3
#define HARD_DISKS_NAMED_MAX 8

/* What monitoring plugins exit with. */
enum check { CHECK_OK, CHECK_WARNING, CHECK_CRITICAL };

static bool is(const json_t *o, const char *name, const char *value) {
  return strcmp(text_of(o, name), value) == 0;
}

static bool has_number(const json_t *o, const char *name) {
  return json_is_integer(json_object_get(o, name));
}

static void print_labelled(const char *label, const struct sentence *s) {
  char lead[32];
  snprintf(lead, sizeof lead, "%*s: ", LABEL_COLUMNS - 2, label);
  if (s->text[0]) sentence_print(lead, s);
}

static void print_plain(const char *label, const char *text) {
  const struct sentence s = sentence_of("%s", text);
  print_labelled(label, &s);
}

/* ---- the verdict and its advice ---- */

static void print_step(const char *label, const json_t *step) {
  struct sentence s = sentence_of("%s", text_of(step, "action"));
  if (text_of(step, "next")[0]) sentence_add(&s, " `%s`", text_of(step, "next"));
  print_labelled(label, &s);
}

/* The advice itself repeats its first step. */
void print_advice(const json_t *advice) {
  const json_t *step;
  print_plain("risk", text_of(advice, "risk"));
  print_step("action", advice);
  for (size_t i = 1; (step = json_array_get(json_object_get(advice, "steps"), i)); i++)
    print_step(flag_of(step, "alternative") ? "or" : "then", step);
}

static struct words in_capitals(const char *text) {
  struct words w = {""};
  for (size_t i = 0; text[i] && i + 1 < sizeof w.text; i++)
    w.text[i] = (char)toupper((uint8_t)text[i]);
  return w;
}

static void print_verdict(const json_t *summary) {
  const char *verdict = text_of(summary, "verdict");
  const struct sentence state =
      sentence_of("%s; %s", is(summary, "verdict", "healthy") ? verdict : in_capitals(verdict).text,
                  text_of(summary, "tolerance"));
  print_labelled("state", &state);
  print_plain("problem", text_of(summary, "problem"));
  print_advice(summary);
}

/* ---- what it holds ---- */

static void add_space(struct sentence *s, const json_t *of) {
  if (has_number(of, "used_bytes"))
    sentence_add(s, "%s used, ", bytes_words(number_of(of, "used_bytes")).text);
  if (number_of(of, "saved_bytes") > 0)
    sentence_add(s, "%s saved by compression, ", bytes_words(number_of(of, "saved_bytes")).text);
  const bool unmeasured = has_number(of, "used_bytes") && !has_number(of, "usable_bytes");
  sentence_add(s, "%s %s free", unmeasured ? "at most" : "about",
               bytes_words(number_of(of, "free_bytes")).text);
  const bool blocked = is(of, "verdict", "read-only") || number_of(of, "more_losses_writes") < 0;
  if (blocked && number_of(of, "free_bytes") > 0) sentence_add(s, " once writes work again");
}

static void print_holdings(const json_t *doc, const json_t *summary) {
  const json_t *pools = json_object_get(doc, "pools"), *pool;
  struct sentence space = {""}, data = {""};
  if (has_number(summary, "usable_bytes"))
    sentence_add(&space, "%s usable: ", bytes_words(number_of(summary, "usable_bytes")).text);
  add_space(&space, summary);
  print_labelled("space", &space);
  if (has_number(summary, "objects"))
    sentence_add(&data, "%s in %s", plural_words(number_of(summary, "objects"), "object").text,
                 plural_words(number_of(summary, "buckets"), "bucket").text);
  else
    sentence_add(&data, "the objects cannot be counted now");
  print_labelled("data", &data);
  for (size_t i = 0; (pool = json_array_get(pools, i)); i++) {
    if (flag_of(pool, "system")) continue;
    struct sentence s = sentence_of("%s, %lld+%lld", text_of(pool, "name"), number_of(pool, "k"),
                                    number_of(pool, "m"));
    if (json_array_size(pools) > 2) { /* One is the pool system. */
      sentence_add(&s, ": ");
      add_space(&s, pool);
    }
    print_labelled("pool", &s);
  }
}

/* ---- what is under way ---- */

static void print_scrubs(const json_t *doc) {
  const json_t *host, *drive;
  double done = 0, all = 0;
  long long count = 0, longest_s = 0;
  foreach_drive(doc, host, drive) {
    const json_t *scrub = json_object_get(drive, "scrub");
    if (!flag_of(scrub, "runs")) continue;
    count++;
    done += (double)number_of(scrub, "rows_read");
    all += (double)number_of(scrub, "rows");
    longest_s = MAX(longest_s, number_of(scrub, "seconds_left"));
  }
  if (!count) return;
  struct sentence s =
      sentence_of("scrubbing %s, %.0f %% of the rows done", plural_words(count, "drive").text,
                  all > 0 ? 100 * done / all : 0);
  add_time_left(&s, longest_s);
  add_limit(&s, doc);
  print_labelled("work", &s);
}

static void print_bucket_moves(const json_t *moves) {
  const size_t count = json_array_size(moves);
  for (size_t i = 0; i < MIN(count, BUCKET_MOVES_MAX); i++) {
    const json_t *b = json_array_get(moves, i);
    struct sentence s = {""};
    if (is(b, "pool", text_of(b, "target"))) {
      sentence_add(&s, "clearing the old copy of bucket %s", text_of(b, "name"));
    } else {
      sentence_add(&s, "moving bucket %s", text_of(b, "name"));
      if (has_number(b, "bytes"))
        sentence_add(&s, " (%s)", bytes_words(number_of(b, "bytes")).text);
      sentence_add(&s, " to pool %s", text_of(b, "target"));
    }
    if (i + 1 == BUCKET_MOVES_MAX && count > i + 1)
      sentence_add(&s, ", and %zu more", count - i - 1);
    if (i + 1 == MIN(count, BUCKET_MOVES_MAX)) sentence_add(&s, "; see `kofn bucket status`");
    print_labelled("work", &s);
  }
}

/* An error tells something only while work is left, and no absent drive explains it. */
static void print_task_errors(const json_t *doc) {
  const json_t *tasks = json_object_get(doc, "tasks"), *task;
  if (status_has_drive_down(doc) || (flag_of(json_object_get(doc, "heal"), "whole") &&
                                     !json_array_size(json_object_get(doc, "bucket_moves"))))
    return;
  for (size_t i = 0; (task = json_array_get(tasks, i)); i++) {
    struct sentence s = {""};
    if (!text_of(task, "error")[0]) continue;
    sentence_add(&s, "the last %s on %s ended with: %s", text_of(task, "name"),
                 text_of(task, "drive")[0] ? text_of(task, "drive") : text_of(doc, "host"),
                 text_of(task, "error"));
    print_labelled("error", &s);
  }
}

static void print_work(const json_t *doc, const json_t *summary) {
  const json_t *moves = json_object_get(doc, "moves");
  struct sentence heal = {""}, move = {""};
  /* In a healthy cluster, the queues have only what a move is bringing. */
  if (!status_drives_are_healthy(summary) && number_of(json_object_get(doc, "heal"), "queued"))
    add_heal(&heal, doc);
  print_labelled("work", &heal);
  add_moves(&move, moves);
  print_labelled("work", &move);
  print_sentences("waiting: ", json_object_get(moves, "waits"));
  print_bucket_moves(json_object_get(doc, "bucket_moves"));
  print_scrubs(doc);
  print_task_errors(doc);
}

/* ---- notes, which a check does not report ---- */

static void print_order(const char *drive) {
  const struct sentence s = sentence_of(
      "a replacement of %s is still pending, and would format an empty directory in its "
      "place; to cancel it, run `kofn drive replace %s --cancel`",
      drive, shell_word(drive).text);
  print_labelled("note", &s);
}

static void print_slow_drives(const json_t *doc) {
  const json_t *host, *drive;
  struct sentence s = {""};
  unsigned count = 0;
  foreach_drive(doc, host, drive) {
    if (is(drive, "state", "slow") && count++ == 0)
      sentence_add(&s, "drive %s", text_of(drive, "name"));
  }
  if (!count) return;
  if (count > 1) sentence_add(&s, " and %u more", count - 1);
  sentence_add(&s, " %s slow to answer", count > 1 ? "are" : "is");
  print_labelled("note", &s);
}

static void print_paused_hosts(const json_t *hosts) {
  const char *first = json_string_value(json_array_get(hosts, 0));
  if (!first) return;
  struct sentence s = sentence_of("heal and scrub are paused on host %s", first);
  if (json_array_size(hosts) > 1) sentence_add(&s, " and %zu more", json_array_size(hosts) - 1);
  sentence_add(&s, " until `kofn heal bandwidth auto`");
  print_labelled("note", &s);
}

static void print_minio_files(const json_t *files) {
  if (!files) return;
  const struct sentence s = sentence_of(
      "MinIO's files still take %s%s", bytes_words(number_of(files, "bytes")).text,
      flag_of(files, "all_copied")
          ? "; `kofn minio remove` frees that space, after which you cannot return to MinIO"
          : ", and may have objects that kofn could not migrate; `kofn minio remove` frees what "
            "is verified, and names the rest");
  print_labelled("note", &s);
}

static void print_source(const json_t *configuration) {
  const char *source = text_of(configuration, "source");
  if (strcmp(source, "cluster") == 0)
    printf("configuration: kept by the cluster, last changed at %s\n",
           time_iso(version_time(text_of(configuration, "version"))).text);
  else if (source[0])
    printf("configuration: from this host's %s\n", source);
}

static void print_notes(const json_t *doc) {
  const json_t *host, *drive, *pool, *first = nullptr;
  bool shares = false, mixed = false;
  print_slow_drives(doc);
  print_sentences("   note: ", json_object_get(json_object_get(doc, "configuration"), "notes"));
  print_paused_hosts(json_object_get(json_object_get(doc, "heal"), "paused_hosts"));
  print_minio_files(json_object_get(doc, "minio_files"));
  foreach_drive(doc, host, drive) {
    if (flag_of(drive, "to_be_replaced") && flag_of(drive, "up"))
      print_order(text_of(drive, "name"));
    shares = shares || flag_of(drive, "shares_file_system");
    if (!first && number_of(host, "level")) first = host;
    mixed = mixed || (number_of(host, "level") && !same_release(first, host));
  }
  if (flag_of(doc, "removed"))
    print_plain("note", "this host has been removed and its data has moved: it may be stopped");
  if (shares) print_plain("note", "some drives share a file system or a disk, and count as one");
  if (mixed) print_plain("note", "the hosts run different releases; --verbose names them");
  for (size_t i = 0; (pool = json_array_get(json_object_get(doc, "pools"), i)); i++)
    print_plain("note", text_of(pool, "advice"));
}

/* ---- the table ---- */

/* Prints the first two columns without a line's end. A name that is too long has its own line. */
static void print_row(const char *indent, const char *name, const char *state, size_t width) {
  const struct sentence s = sentence_of("%s", name);
  const size_t used = strlen(indent) + columns_of(s.text);
  if (used > width)
    sentence_print(indent, &s);
  else
    printf("%s%s", indent, s.text);
  const bool good = strcmp(state, "up") == 0 || strcmp(state, "draining") == 0;
  printf("%*s  %s", (int)(used > width ? width : width - used), "",
         good ? state : in_capitals(state).text);
}

static void print_figures(const char *state, const char *size, const char *used, const char *room) {
  printf("%*s %10s %10s %10s\n",
         (int)(strlen("destroyed") - MIN(strlen(state), strlen("destroyed"))), "", size, used,
         room);
}

static void print_remark(const char *indent, const char *before, const char *text) {
  const struct sentence s = sentence_of("%s%s", before, text);
  if (text[0]) sentence_print(indent, &s);
}

static void print_drive(const json_t *drive, bool of_host_down, size_t width) {
  const long long size = number_of(drive, "total_bytes"), room = number_of(drive, "free_bytes");
  print_row("  ", text_of(drive, "name"), text_of(drive, "state"), width);
  if (size && flag_of(drive, "up"))
    print_figures(text_of(drive, "state"), bytes_words(size).text, bytes_words(size - room).text,
                  bytes_words(room).text);
  else
    putchar('\n');
  print_remark("    ", "now at ", text_of(drive, "new_path"));
  if (!of_host_down) print_remark("    ", "", text_of(drive, "reason"));
  if (flag_of(drive, "index_full")) print_remark("    ", "", "its index is full");
  print_remark("    ", "WARNING: this drive is on ", text_of(drive, "filesystem_warning"));
}

static void print_hard_disks(const json_t *doc) {
  const json_t *host, *drive;
  struct sentence s = {""};
  unsigned count = 0, up = 0;
  foreach_drive(doc, host, drive) {
    if (!flag_of(drive, "up")) continue;
    up++;
    if (flag_of(drive, "rotational") && count++ < HARD_DISKS_NAMED_MAX)
      sentence_add(&s, "%s%s", count > 1 ? ", " : "", text_of(drive, "name"));
  }
  if (count > HARD_DISKS_NAMED_MAX)
    sentence_add(&s, " and %u more; --json has all", count - HARD_DISKS_NAMED_MAX);
  if (count)
    print_remark("", "Treated as hard disks: ", count == up ? "all online drives" : s.text);
}

static void print_table(const json_t *doc) {
  const json_t *host, *drive;
  size_t width = strlen("NAME");
  foreach_drive(doc, host, drive) width = MAX(width, 2 + columns_of(text_of(drive, "name")));
  width = MIN(width, COLUMNS_MAX - FIGURES_COLUMNS);
  print_row("", "NAME", "STATE", width);
  print_figures("STATE", "SIZE", "USED", "FREE");
  for (size_t h = 0; (host = json_array_get(json_object_get(doc, "hosts"), h)); h++) {
    const bool down = is(host, "state", "down");
    print_row("", text_of(host, "id"), text_of(host, "state"), width);
    putchar('\n');
    if (down)
      print_remark("    ", "",
                   text_of(host, "trouble")[0] ? text_of(host, "trouble") : "it does not answer");
    for (size_t d = 0; (drive = json_array_get(json_object_get(host, "drives"), d)); d++)
      print_drive(drive, down, width);
  }
  print_hard_disks(doc);
}

/* ---- the command ---- */

void print_uncopied(const json_t *names) {
  const size_t count = json_array_size(names);
  for (size_t i = 0, column = COLUMNS_MAX; i < count; i++) {
    const json_t *name = json_array_get(names, i);
    const size_t width = json_string_length(name) + 2;
    if (column + width > COLUMNS_MAX) {
      printf(i ? "\n        " : "no copy:");
      column = LABEL_COLUMNS - 1;
    }
    putchar(' ');
    if (json_is_string(name)) print_text(json_string_value(name));
    putchar(i + 1 < count ? ',' : '\n');
    column += width;
  }
}

void sentence_add_point(struct sentence *s, const json_t *point, bool is_cached) {
  const long long age = number_of(point, "age_seconds");
  if (!number_of(point, "time_ms"))
    sentence_add(s, "no recovery point yet");
  else if (!age)
    sentence_add(s, "the recovery point is %s",
                 is_cached || text_of(point, "error")[0] ? "unconfirmed" : "up to date");
  else
    sentence_add(s, "the recovery point is %lld %s old", age < 120 ? age : age / 60,
                 age < 120 ? "s" : "min");
  if (text_of(point, "error")[0]) sentence_add(s, "; failing: %s", text_of(point, "error"));
}

static void print_copies(const json_t *replication) {
  const long long lag = number_of(replication, "lag_seconds");
  struct sentence s = {""};
  if (!number_of(replication, "targets")) return;
  sentence_add_count(&s, number_of(replication, "targets"), "target");
  if (flag_of(replication, "stale"))
    sentence_add(&s, ", state unknown: this host cannot read the replication queue");
  else if (flag_of(replication, "paused"))
    sentence_add(&s, ", paused");
  else if (lag)
    sentence_add(&s, ", at most %lld s behind", lag);
  else if (json_array_size(json_object_get(replication, "warnings")) ||
           number_of(replication, "unfinished"))
    sentence_add(&s, ", not everything is replicated");
  else if (flag_of(replication, "cached"))
    sentence_add(&s, ", unconfirmed: `kofn replicate status` checks the latest writes");
  else
    sentence_add(&s, ", up to date");
  print_labelled("copies", &s);
  const json_t *points =
      flag_of(replication, "stale") ? nullptr : json_object_get(replication, "points");
  for (size_t i = 0; i < json_array_size(points); i++) {
    s = sentence_of("at %s, ", text_of(json_array_get(points, i), "remote"));
    sentence_add_point(&s, json_array_get(points, i), flag_of(replication, "cached"));
    print_labelled("backup", &s);
  }
  print_plain("note", text_of(replication, "note"));
}

/* Without it, the advised commands would go to whichever host has the default address. */
static void print_address(const struct cmd_args *a, const json_t *summary) {
  struct sentence s = {"end each kofn command that asks a host with "};
  if (!text_of(summary, "action")[0] || strcmp(a->address, cmd_address_default()) == 0) return;
  sentence_add(&s, "%s%s", a->host ? "--host " : "", shell_word(a->address).text);
  if (a->cacert) sentence_add(&s, " --cacert %s", shell_word(a->cacert).text);
  print_labelled("note", &s);
}

static void print_glance(const struct cmd_args *a, const json_t *doc, const json_t *summary,
                         const json_t *warnings) {
  print_verdict(summary);
  print_address(a, summary);
  print_holdings(doc, summary);
  print_work(doc, summary);
  print_copies(json_object_get(doc, "replication"));
  print_uncopied(json_object_get(json_object_get(doc, "replication"), "uncopied"));
  print_sentences("warning: ", warnings);
  print_notes(doc);
  putchar('\n');
  print_table(doc);
}

static enum check check_of(const char *verdict, const json_t *warnings) {
  if (strcmp(verdict, "healthy") == 0) return json_array_size(warnings) ? CHECK_WARNING : CHECK_OK;
  return strcmp(verdict, "degraded") == 0 ? CHECK_WARNING : CHECK_CRITICAL;
}

/* A monitor shows the first line alone, so this one is not wrapped. */
static void print_check(const json_t *summary, const json_t *warnings) {
  static const char *const names[] = {"OK", "WARNING", "CRITICAL"};
  const char *verdict = text_of(summary, "verdict"),
             *warning = json_string_value(json_array_get(warnings, 0));
  const char *detail = text_of(summary, "problem");
  if (!detail[0]) detail = warning ?: text_of(summary, "tolerance");
  puts(sentence_of("%s: %s; %s", names[check_of(verdict, warnings)], verdict, detail).text);
}

int cmd_drive_list(const struct cmd_args *a) {
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", "/admin/v1/status");
  if (!doc) return CMD_FAILED;
  json_auto_t *hosts = json_pack("{s:O?}", "hosts", json_object_get(doc, "hosts"));
  if (!printed_as_json(hosts, a->json)) print_table(doc);
  return CMD_OK;
}

int cmd_status(const struct cmd_args *a) {
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", "/admin/v1/status");
  if (!doc && a->check && !a->json) printf("CRITICAL: no status from %s\n", a->address);
  if (!doc) return a->check ? CHECK_CRITICAL : CMD_FAILED;
  const json_t *summary = json_object_get(doc, "summary");
  const json_t *warnings = json_object_get(doc, "warnings");
  if (a->json) {
    print_json(doc);
  } else if (a->check && !a->verbose) {
    print_check(summary, warnings);
  } else if (!a->verbose) {
    print_glance(a, doc, summary, warnings);
  } else {
    print_verdict(summary);
    print_sentences("warning: ",
                    json_object_get(json_object_get(doc, "configuration"), "warnings"));
    print_sentences("   note: ", json_object_get(json_object_get(doc, "configuration"), "notes"));
    print_status_detail(doc);
    print_source(json_object_get(doc, "configuration"));
  }
  return a->check ? (int)check_of(text_of(summary, "verdict"), warnings) : CMD_OK;
}
