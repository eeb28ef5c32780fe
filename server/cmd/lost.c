/* lost.c: `kofn lost list`, `forget`, `accept` and `mend`. */
#include <stdio.h>

#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define UNDECIDED_WORDS \
  "a key with an undecided write answers 503 until enough drives can decide it"

struct tally {
  long long lost, waiting, forgotten, outdated, mended, not_heard;
  long long undecided, no_record_lost; /* These are among the lost and waiting. */
  long long lost_bytes, closed;
  long long partitions, records_unread;
};

static void print_name(const json_t *e) {
  printf("%s/", text_of(e, "bucket"));
  print_text(text_of(e, "key"));
}

static void print_write(const json_t *e) {
  printf("  (an undecided write");
  if (number_of(e, "part")) printf(", part %lld", number_of(e, "part"));
  if (text_of(e, "upload")[0]) printf(", upload %s", text_of(e, "upload"));
  if (text_of(e, "version")[0]) printf(", version %s", text_of(e, "version"));
  putchar(')');
}

void print_undecided(const json_t *undecided) {
  json_t *keys = json_object_get(undecided, "keys"), *e;
  size_t i;
  if (!json_array_size(keys)) return;
  printf("WARNING: " UNDECIDED_WORDS ":\n");
  json_array_foreach(keys, i, e) {
    printf("  ");
    print_name(e);
    print_write(e);
    putchar('\n');
  }
  if (flag_of(undecided, "truncated")) printf("  `kofn lost list` names them all\n");
}

static void print_entry(const json_t *e) {
  printf("%-9s  ", text_of(e, "state"));
  print_name(e);
  if (flag_of(e, "undecided")) {
    print_write(e);
  } else if (strcmp(text_of(e, "no_record"), "user") == 0) {
    printf("  (a user without its record; access key %s, canonical id %s)",
           text_of(e, "access_key"), text_of(e, "canonical_id"));
  } else if (text_of(e, "no_record")[0]) {
    printf("  (a bucket without its record; one of its keys is ");
    print_text(text_of(e, "holds"));
    putchar(')');
  } else if (flag_of(e, "settings"))
    printf("  (the bucket's policy, object lock, encryption and other settings)");
  else if (flag_of(e, "record"))
    printf("  (the record of the bucket's move to another pool)");
  else if (text_of(e, "upload")[0])
    printf("  (open upload %s)", text_of(e, "upload"));
  else
    printf("  (%lld bytes%s%s)", number_of(e, "size"), text_of(e, "version")[0] ? ", version " : "",
           text_of(e, "version"));
  if (text_of(e, "error")[0]) printf(": %s", text_of(e, "error"));
}

static void tally_add(struct tally *t, const json_t *e) {
  const char *state = text_of(e, "state");
  t->lost += strcmp(state, "lost") == 0;
  if (strcmp(state, "lost") == 0) t->lost_bytes += number_of(e, "size");
  t->waiting += strcmp(state, "waiting") == 0;
  t->forgotten += strcmp(state, "forgotten") == 0;
  t->closed += flag_of(e, "closed");
  t->outdated += strcmp(state, "outdated") == 0;
  t->mended += strcmp(state, "mended") == 0;
  t->undecided += flag_of(e, "undecided");
  t->no_record_lost += text_of(e, "no_record")[0] && strcmp(state, "lost") == 0;
}

static void tally_print(const struct tally *t, bool json) {
  if (t->closed)
    printf(
        "Only root can use the objects of a bucket that has lost its settings. Set its object\n"
        "lock, encryption and public access block again, and then set or delete its policy.\n");
  if (t->forgotten) printf("%lld forgotten, ", t->forgotten);
  if (!json) printf("%lld lost, %lld waiting for drives that are offline\n", t->lost, t->waiting);
  if (t->undecided && !json) printf(UNDECIDED_WORDS "\n");
  if (t->outdated && !json)
    printf("`kofn lost mend` corrects what is outdated; list again after that\n");
  if (t->no_record_lost && !json)
    printf(
        "`kofn rescue` reads the objects of a bucket without a record, and `kofn user add NAME "
        "--canonical-id ID` gives a user its keys back\n");
  fflush(stdout);
  if (t->records_unread)
    fprintf(stderr,
            "kofn lost: the records of buckets and users cannot be read in %lld of %lld "
            "partitions; the list names only those that have left objects or access keys\n",
            t->records_unread, t->partitions);
  if (t->not_heard)
    fprintf(stderr,
            "kofn lost: the keys of %lld partitions are not known, because none of their drives "
            "answers\n",
            t->not_heard);
}

/* Returns false after an error that it has printed. */
static bool lost_walk(const char *address, const char *method, bool json, struct tally *t) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/lost";
  *t = (struct tally){0};
  for (bool more = true; more;) {
    size_t i;
    json_t *page = cmd_ask_ok(address, method, path), *e;
    if (!page) return false;
    json_array_foreach(json_object_get(page, "entries"), i, e) {
      tally_add(t, e);
      if (json)
        json_dumpf(e, stdout, JSON_SORT_KEYS);
      else
        print_entry(e);
      putchar('\n');
    }
    t->not_heard += number_of(page, "partitions_not_heard");
    t->partitions = number_of(page, "partitions");
    t->records_unread = number_of(page, "record_partitions_unread");
    more = text_of(page, "next")[0];
    snprintf(path, sizeof path, "/admin/v1/lost?from=%s", text_of(page, "next"));
    json_decref(page);
  }
  cmd_report_new(json_pack("{s:I, s:I, s:I, s:I, s:I}", "lost", t->lost, "waiting", t->waiting,
                           "forgotten", t->forgotten, "outdated", t->outdated, "mended",
                           t->mended));
  if (strcmp(method, "POST") != 0) tally_print(t, json);
  return true;
}

static bool accept_for(const char *address, const char *drive) {
  char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/lost/accept?drive=";
  json_auto_t *doc = drive && cmd_path_append(path, sizeof path, drive)
                         ? cmd_ask_ok(address, "POST", path)
                         : nullptr;
  const bool taken = json_array_size(json_object_get(doc, "drives"));
  if (doc && !taken)
    fprintf(stderr, "kofn lost: %s has not answered; run `kofn lost accept` again\n", drive);
  return taken;
}

static void accept_print_erasure(const json_t *doc) {
  const json_t *advice = json_object_get(doc, "advice");
  if (text_of(advice, "risk")[0]) {
    printf("  - They erase data that you can still save:\n");
    print_advice(advice);
  } else {
    printf("They hold no chunks, so this erases none. Keep the old disks for `kofn rescue`.\n");
  }
}

/* The word goes only to the drives that the person has seen. */
static int accept_all(const char *address, const json_t *doc, bool yes) {
  size_t i;
  json_t *drives = json_object_get(doc, "drives"), *drive;
  if (!json_array_size(drives)) {
    printf("No drive needs `kofn lost accept`.\n");
    return CMD_OK;
  }
  printf("%lld partitions have too few drives left. This gives up what these drives had:\n",
         number_of(doc, "partitions"));
  json_array_foreach(drives, i, drive) printf("  %s\n", json_string_value(drive));
  printf(
      "The risks:\n"
      "  - A change that only they have seen is undone, and no list names it: keys, buckets\n"
      "    and users can vanish, come back or have an older state.\n"
      "  - If their old machines still run, cut off, what clients write there is lost.\n");
  accept_print_erasure(doc);
  if (!yes && !cmd_confirmed("lost")) return CMD_REFUSED;
  json_array_foreach(drives, i, drive) {
    if (!accept_for(address, json_string_value(drive))) return CMD_FAILED;
  }
  printf(
      "The drives now copy the remaining data. When `kofn status` shows them up, run `kofn lost "
      "list`.\n");
  return CMD_OK;
}

int cmd_lost_accept(const struct cmd_args *a) {
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", "/admin/v1/lost/accept");
  cmd_report(doc);
  return doc ? accept_all(a->address, doc, a->yes) : CMD_FAILED;
}

int cmd_lost_mend(const struct cmd_args *a) {
  struct tally t;
  if (!lost_walk(a->address, "POST", false, &t)) return CMD_FAILED;
  printf("%lld mended, %lld outdated\n", t.mended, t.outdated);
  if (t.outdated) fprintf(stderr, "kofn lost: try again when `kofn status` shows every drive up\n");
  return t.outdated ? CMD_FAILED : CMD_OK;
}

/* What is left of a bucket or user without a record is intact, and stays. */
static bool can_forget(const struct tally *t) {
  return t->lost > t->no_record_lost;
}

static void forget_print_erasure(const struct tally *t) {
  const struct sentence s = sentence_of(
      "If you still have a disk that was replaced or declared destroyed, or a drive has a file "
      "named index.damaged, first try to save these objects; `kofn help rescue` says how. "
      "`kofn lost forget` then erases all that is left of %s with %s.",
      plural_words(t->lost - t->no_record_lost, "lost item").text, bytes_words(t->lost_bytes).text);
  sentence_print("", &s);
}

int cmd_lost_list(const struct cmd_args *a) {
  struct tally t;
  if (!lost_walk(a->address, "GET", a->json, &t)) return CMD_FAILED;
  if (!a->json && can_forget(&t)) forget_print_erasure(&t);
  return CMD_OK;
}

int cmd_lost_forget(const struct cmd_args *a) {
  struct tally t;
  if (!a->yes) {
    if (!lost_walk(a->address, "GET", false, &t)) return CMD_FAILED;
    if (!can_forget(&t)) return CMD_OK;
    forget_print_erasure(&t);
    printf(
        "It does so even under an object lock.\n"
        "Where a key has older versions, the newest of those becomes the current one.\n");
    if (!cmd_confirmed("lost")) return CMD_REFUSED;
  }
  if (!lost_walk(a->address, "DELETE", false, &t)) return CMD_FAILED;
  if (t.lost)
    fprintf(stderr,
            "kofn lost: a delete needs a write quorum; `kofn cluster status` says whether the data "
            "of the destroyed drives has moved\n");
  return t.lost ? CMD_FAILED : CMD_OK;
}
