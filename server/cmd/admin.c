/* admin.c: `kofn ready`, `kofn where` and the details of `kofn status`: ask a host's admin port
 * and say the answer in words. */
#include <jansson.h>
#include <netdb.h>
#include <stdio.h>

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define STATUS_BUCKETS_MAX 10

static void status_spares(const json_t *p) {
  const char *indent = "                  ";
  long long others = number_of(p, "spare_of_others"), degraded = number_of(p, "unreadable");
  size_t spare;
  json_t *count;
  char but[80] = "";
  if (number_of(p, "read_quorum") > number_of(p, "k"))
    snprintf(but, sizeof but, ", but a read needs %lld of their %lld drives",
             number_of(p, "read_quorum"), number_of(p, "k") + number_of(p, "m"));
  if (degraded)
    printf("%s%lld objects have too few intact chunks online; see `kofn lost list`\n", indent,
           degraded);
  json_array_foreach(json_object_get(p, "degraded_by_spare"), spare, count) {
    long long objects = json_integer_value(count);
    degraded += objects;
    if (objects)
      printf("%s%lld objects are missing a chunk and have %zu to spare\n", indent, objects, spare);
  }
  if (text_of(p, "not_known")[0])
    printf("%sthis is a lower bound, because %s\n", indent, text_of(p, "not_known"));
  else if (number_of(p, "whole") && others >= 0)
    printf("%s%lld objects have all their chunks and have at least %lld to spare%s\n", indent,
           number_of(p, "whole"), others, but);
  else if (degraded && others >= 0)
    printf("%sall other objects have at least %lld to spare%s\n", indent, others, but);
  if (number_of(p, "spare_of_new") < others && number_of(p, "more_losses_writes") >= 0)
    printf("%sWARNING: a drive is full, so new objects have only %lld chunks to spare\n", indent,
           number_of(p, "spare_of_new"));
}

static void status_pool(const json_t *p) {
  long long reads = number_of(p, "more_losses_reads"), writes = number_of(p, "more_losses_writes");
  printf("pool %-12s %lld+%lld %s: ", text_of(p, "name"), number_of(p, "k"), number_of(p, "m"),
         text_of(p, "technique"));
  if (reads < 0)
    printf("cannot read everything now (%lld drives too few), ", -reads);
  else
    printf("reads survive %lld more lost chunks, ", reads);
  if (writes < 0)
    printf("cannot write everywhere now (%lld drives too few)\n", -writes);
  else
    printf("writes survive %lld more\n", writes);
  status_spares(p);
  printf("                  the whole layout: %s\n", text_of(p, "whole_layout"));
  if (text_of(p, "advice")[0]) printf("                  %s\n", text_of(p, "advice"));
}

static void status_certificates(const json_t *doc) {
  size_t i;
  json_t *c;
  json_array_foreach(json_object_get(doc, "certificates"), i, c) {
    printf("certificate %s: %lld days left, until %s\n", text_of(c, "file"),
           MAX(number_of(c, "days_left"), 0), text_of(c, "not_after"));
    if (text_of(c, "warning")[0]) printf("  WARNING: %s\n", text_of(c, "warning"));
    if (text_of(c, "refusal")[0])
      printf("  WARNING: the new files are refused: %s\n", text_of(c, "refusal"));
  }
}

static void status_clocks(const json_t *doc) {
  size_t i;
  json_t *host;
  json_array_foreach(json_object_get(doc, "hosts"), i, host) {
    if (text_of(host, "clock_warning")[0]) printf("WARNING: %s\n", text_of(host, "clock_warning"));
  }
  if (text_of(doc, "clock_doubt")[0]) printf("WARNING: %s\n", text_of(doc, "clock_doubt"));
}

static void status_bucket_moves(const json_t *moves) {
  const size_t count = json_array_size(moves);
  for (size_t i = 0; i < count && i < STATUS_BUCKETS_MAX; i++) {
    const json_t *b = json_array_get(moves, i);
    const char *name = text_of(b, "name"), *pool = text_of(b, "pool");
    if (strcmp(pool, text_of(b, "target")) == 0)
      printf("bucket %s is in pool %s, and its other copy is being deleted\n", name, pool);
    else
      printf("bucket %s moves from pool %s to %s\n", name, pool, text_of(b, "target"));
  }
  if (count > STATUS_BUCKETS_MAX) printf("  and %zu more\n", count - STATUS_BUCKETS_MAX);
  if (count)
    printf("  `kofn bucket status` shows the progress of each move, and what it waits for\n");
}

bool same_release(const json_t *a, const json_t *b) {
  return strcmp(text_of(a, "version"), text_of(b, "version")) == 0 &&
         number_of(a, "level") == number_of(b, "level");
}

/* Prints one line for each release that hosts were last seen with. */
static void status_print_releases(const json_t *hosts) {
  size_t i, j;
  json_t *host, *other;
  json_array_foreach(hosts, i, host) {
    size_t first = 0;
    while (!same_release(json_array_get(hosts, first), host)) first++;
    if (first < i || !number_of(host, "level")) continue;
    printf("kofn %s (level %lld) runs on", text_of(host, "version"), number_of(host, "level"));
    json_array_foreach(hosts, j, other) {
      if (same_release(other, host)) printf(" %s", text_of(other, "id"));
    }
    putchar('\n');
  }
}

/* Prints the tasks that run, or have run since the host's start. */
static void status_tasks(const json_t *doc) {
  size_t i;
  json_t *t;
  json_array_foreach(json_object_get(doc, "tasks"), i, t) {
    if (!flag_of(t, "running") && !number_of(t, "runs")) continue;
    printf("task %-9s of %s: %lld runs", text_of(t, "name"),
           text_of(t, "drive")[0] ? text_of(t, "drive") : text_of(doc, "host"),
           number_of(t, "runs"));
    if (flag_of(t, "running")) printf(", running for %lld s", number_of(t, "running_seconds"));
    if (number_of(t, "runs"))
      printf("; the last changed %lld and failed %lld", number_of(t, "changed"),
             number_of(t, "failed"));
    printf("%s%s\n", text_of(t, "error")[0] ? ": " : "", text_of(t, "error"));
  }
}

void print_status_detail(const json_t *doc) {
  size_t i, j;
  json_t *host, *drive, *pool;
  printf("cluster %s, asked of host %s (kofn %s, epoch %lld)\n", text_of(doc, "cluster"),
         text_of(doc, "host"), text_of(doc, "version"), number_of(doc, "epoch"));
  json_array_foreach(json_object_get(doc, "hosts"), i, host) {
    bool connected = flag_of(host, "connected");
    printf("host %-12s %s%s%s%s\n", text_of(host, "id"), connected ? "in sight" : "NOT in sight",
           flag_of(host, "encrypted") ? ", under TLS" : "", text_of(host, "trouble")[0] ? ": " : "",
           text_of(host, "trouble"));
    json_array_foreach(json_object_get(host, "drives"), j, drive) {
      bool up = flag_of(drive, "up");
      printf("  drive %-30s %s%s%s", text_of(drive, "name"), up ? "up" : "DOWN",
             text_of(drive, "trouble")[0] ? ": " : "", text_of(drive, "trouble"));
      if (up && (flag_of(drive, "suspect") || flag_of(drive, "slow")))
        printf(" but slow to answer");
      if (!up && connected && !text_of(drive, "trouble")[0])
        printf(flag_of(drive, "suspect") ? " (it or its host does not answer)"
                                         : " (`kofn status` on its host says why)");
      if (json_object_get(drive, "rows"))
        printf(", %lld rows, %lld to be healed, %lld undecided", number_of(drive, "rows"),
               number_of(drive, "heal_entries"), number_of(drive, "undecided"));
      if (number_of(drive, "index_limit_bytes"))
        printf(", index %lld of %lld MiB", number_of(drive, "index_used_bytes") >> 20,
               number_of(drive, "index_limit_bytes") >> 20);
      if (flag_of(drive, "rotational")) printf(", hard disk");
      printf("%s%s", flag_of(drive, "full") ? ", FULL (drive.reserve_bytes or inodes)" : "",
             flag_of(drive, "index_full") ? ", INDEX FULL" : "");
      putchar('\n');
      const char *risk = text_of(drive, "filesystem_warning");
      if (risk[0]) printf("    WARNING: this drive is on %s\n", risk);
    }
  }
  status_print_releases(json_object_get(doc, "hosts"));
  if (flag_of(doc, "removed"))
    printf("this host has been removed and its data has moved: it may be stopped\n");
  json_array_foreach(json_object_get(doc, "pools"), i, pool) status_pool(pool);
  printf("heal: ");
  print_heal(doc);
  print_undecided(json_object_get(doc, "undecided"));
  print_moves(json_object_get(doc, "moves"));
  status_bucket_moves(json_object_get(doc, "bucket_moves"));
  status_tasks(doc);
  status_certificates(doc);
  status_clocks(doc);
}

/* The chart's hook waits up to a day on status 1, but has a much shorter limit for these. */
enum { READY_AFTER_HEAL = 3, READY_NEEDS_SPACE, READY_ALWAYS_NEEDED };

int cmd_ready(const struct cmd_args *a) {
  char path[64];
  json_auto_t *doc = nullptr;
  snprintf(path, sizeof path, "/health/ready?for=%s", a->verb);
  int status = cmd_ask(a->address, "GET", path, nullptr, &doc);
  if (status < 0) return CMD_FAILED;
  cmd_cause(CAUSE_UNAVAILABLE); /* It counts only if the host is not ready. */
  cmd_report(doc);
  cmd_report_new(
      json_pack("{s:b}", "ready", status == 200 && !(a->strict && text_of(doc, "warning")[0])));
  if (a->strict && text_of(doc, "warning")[0]) {
    puts(text_of(doc, "warning"));
    return READY_ALWAYS_NEEDED;
  }
  printf("%s\n", text_of(doc, status == 200 ? "status" : "error"));
  if (text_of(doc, "warning")[0]) fprintf(stderr, "warning: %s\n", text_of(doc, "warning"));
  if (flag_of(doc, "after_heal")) return READY_AFTER_HEAL;
  if (flag_of(doc, "needs_space")) return READY_NEEDS_SPACE;
  if (flag_of(doc, "always_needed")) return READY_ALWAYS_NEEDED;
  return status == 200 ? CMD_OK : CMD_FAILED;
}

/* A name server that fails or does not answer says nothing about the name. */
int cmd_ready_uninstall(const struct cmd_args *a) {
  const char *name = a->words[0];
  struct addrinfo *found = nullptr;
  if (!name[0] || strpbrk(name, ":/ "))
    return cmd_misused("ready", "NAME must be a DNS name without a scheme or port, not `%s`", name);
  const int result = getaddrinfo(name, nullptr, &(struct addrinfo){0}, &found);
  if (result == 0) {
    freeaddrinfo(found);
    printf("%s still exists\n", name);
  } else if (result == EAI_NONAME) {
    printf("%s does not exist\n", name);
  } else {
    printf("cannot tell whether %s exists: %s\n", name, gai_strerror(result));
  }
  return result == EAI_NONAME ? CMD_OK : CMD_FAILED;
}

static void where_print(const json_t *doc) {
  size_t i, j;
  json_t *slot, *row;
  printf("pool %s, partition %lld\n", text_of(doc, "pool"), number_of(doc, "partition"));
  json_array_foreach(json_object_get(doc, "slots"), i, slot) {
    const json_t *rows = json_object_get(slot, "rows");
    printf("  slot %lld on %-24s", number_of(slot, "slot"), text_of(slot, "drive"));
    if (text_of(slot, "error")[0])
      printf(" %s", text_of(slot, "error"));
    else if (json_array_size(rows) == 0)
      printf(" no row");
    json_array_foreach(rows, j, row) printf(
        "%s %s %s of %lld bytes%s, chunk %s%s (%lld bytes)", j ? ";" : "",
        text_of(row, flag_of(row, "imported") ? "version_id" : "version"), text_of(row, "kind"),
        number_of(row, "size"), flag_of(row, "chosen") ? "" : ", not yet chosen",
        text_of(row, "chunk"), flag_of(row, "unverified") ? " by the index, NOT verified" : "",
        number_of(row, "chunk_bytes"));
    putchar('\n');
  }
}

int cmd_where(const struct cmd_args *a) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/where?bucket=";
  if (!cmd_path_append(path, sizeof path - 8, a->words[0]) ||
      !cmd_path_add(path, sizeof path, "key", a->words[1]))
    return cmd_misused("where", "the key is too long");
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", path);
  return print_answer(doc, a->json, where_print);
}
