/* bucket.c: `kofn bucket move` and `kofn bucket status`. */
#include <stdio.h>
#include <unistd.h>
#include <uv.h>

#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define WAIT_LINE_POLLS 10       /* between two lines of progress */
#define WAIT_TRIES 50            /* while the cluster cannot read the bucket's register */
#define WAIT_US_PER_BUCKET 10000 /* A list of all buckets measures each. */

struct order {
  const char *address, *bucket, *pool; /* No pool means `status`. */
  bool json, wait, force;
};

static json_t *first_of(const json_t *doc) {
  return json_array_get(json_object_get(doc, "buckets"), 0);
}

static bool has_phase(const json_t *bucket, const char *phase) {
  return strcmp(text_of(bucket, "phase"), phase) == 0;
}

static void print_use(const json_t *use) {
  if (json_is_object(use))
    printf("%s in %s", bytes_words(number_of(use, "bytes")).text,
           plural_words(number_of(use, "objects"), "object").text);
  else
    printf("an unknown amount");
}

/* `seconds_left` is 0 if there is no estimate. */
static void print_progress(const json_t *b, long long seconds_left) {
  struct sentence left = {""};
  add_time_left(&left, seconds_left);
  printf("%s: pool %s, ", text_of(b, "name"), text_of(b, "pool"));
  print_use(json_object_get(b, "holds"));
  if (has_phase(b, "copying")) {
    printf("; copying to %s, which has ", text_of(b, "target"));
    print_use(json_object_get(b, "copied"));
    fputs(left.text, stdout);
  }
  if (has_phase(b, "switching")) printf("; switching to %s, and writes wait", text_of(b, "target"));
  if (has_phase(b, "clearing")) printf("; clearing its copy in the other pool");
  if (text_of(b, "waits")[0]) printf("\n  waiting: ");
  print_text(text_of(b, "waits"));
  putchar('\n');
  fflush(stdout);
}

/* Asks again after a 503. Returns the status or an error that it has printed. */
static int ask(const struct order *o, const char *method, const char *path, unsigned tries,
               json_t **ret_doc) {
  int status;
  while ((status = cmd_ask(o->address, method, path, nullptr, ret_doc)) == 503 && --tries) {
    json_decref(TAKE(*ret_doc));
    usleep(ANSWER_POLL_US);
  }
  return status;
}

/* Makes the path that reads a bucket, and orders it into `pool` unless that is NULL. */
static bool bucket_path(char path[ADMIN_PATH_BYTES_MAX], const char *bucket, const char *pool,
                        bool force) {
  snprintf(path, ADMIN_PATH_BYTES_MAX, "/admin/v1/buckets%s",
           !pool   ? ""
           : force ? "/move?force=true"
                   : "/move");
  return cmd_path_add(path, ADMIN_PATH_BYTES_MAX, "bucket", bucket) &&
         cmd_path_add(path, ADMIN_PATH_BYTES_MAX, "pool", pool);
}

static void print_warning(const struct order *o, const char *words) {
  fprintf(o->json ? stderr : stdout, "WARNING: %s\n", words);
}

/* ---- one bucket ---- */

/* Reads one bucket, after ordering it into `pool` unless that is NULL. Returns the exit status. */
static int bucket_ask(const struct order *o, const char *pool, unsigned tries, json_t **ret_doc) {
  char path[ADMIN_PATH_BYTES_MAX];
  json_auto_t *doc = nullptr;
  if (!bucket_path(path, o->bucket, pool, o->force))
    return cmd_misused("bucket", "a name is too long");
  const int status = ask(o, pool ? "POST" : "GET", path, tries, &doc);
  if (status != 200 || !first_of(doc)) return cmd_answer_fail(status, doc, ADVICE_STATUS);
  *ret_doc = TAKE(doc);
  return CMD_OK;
}

/* The first sight of a copy that has begun, from which its rate follows. */
struct pace {
  uint64_t since_ns;
  long long copied;
};

static long long pace_seconds_left(struct pace *p, const json_t *b) {
  const long long copied = number_of(json_object_get(b, "copied"), "bytes"),
                  left = number_of(json_object_get(b, "holds"), "bytes") - copied;
  if (!p->copied) *p = (struct pace){uv_hrtime(), copied};
  if (copied <= p->copied || left <= 0 || text_of(b, "waits")[0]) return 0;
  const double seconds = (double)(uv_hrtime() - p->since_ns) / 1e9;
  return (long long)(seconds * (double)left / (double)(copied - p->copied)) + 1;
}

/* Replaces *doc until its move has ended. After a failure it is NULL. */
static void bucket_wait(const struct order *o, json_t **doc) {
  json_auto_t *shown = nullptr;
  struct pace pace = {0};
  for (unsigned polls = 0; *doc && !has_phase(first_of(*doc), "none"); polls++) {
    if (!o->json && polls % WAIT_LINE_POLLS == 0 && !json_equal(*doc, shown)) {
      print_progress(first_of(*doc), pace_seconds_left(&pace, first_of(*doc)));
      json_decref(shown);
      shown = json_incref(*doc);
    }
    json_decref(TAKE(*doc));
    usleep(ANSWER_POLL_US);
    if (bucket_ask(o, nullptr, WAIT_TRIES, doc) == CMD_FAILED)
      fprintf(cmd_errors(),
              "kofn: the move continues; `kofn bucket status %s --wait` waits again\n", o->bucket);
  }
}

static int bucket_one(const struct order *o) {
  char target[CONFIG_NAME_BYTES_MAX + 1];
  json_auto_t *doc = nullptr;
  int result = bucket_ask(o, o->pool, 1, &doc);
  if (result != CMD_OK) return result;
  snprintf(target, sizeof target, "%s", text_of(first_of(doc), "target"));
  const json_t *warnings = json_object_get(doc, "warnings");
  for (size_t i = 0; i < json_array_size(warnings); i++)
    print_warning(o, json_string_value(json_array_get(warnings, i)));
  if (o->wait) bucket_wait(o, &doc);
  if (!doc) return CMD_FAILED;
  if (!printed_as_json(doc, o->json)) print_progress(first_of(doc), 0);
  if (o->pool && !o->json && !has_phase(first_of(doc), "none"))
    printf("The move is scheduled; `kofn bucket status %s` shows its progress.\n", o->bucket);
  if (o->pool && !o->json && has_phase(first_of(doc), "copying"))
    printf("Buckets are copied one at a time. `kofn bucket move %s %s` cancels this move.\n",
           o->bucket, text_of(first_of(doc), "pool"));
  if (strcmp(target, text_of(first_of(doc), "target")) == 0) return CMD_OK;
  return cmd_fail(CAUSE_FAILED,
                  "kofn: the move was cancelled; `kofn bucket move %s %s` begins it again",
                  o->bucket, target);
}

/* ---- all buckets ---- */

/* Replaces *all by one answer that has the buckets of every page. Returns the exit status. */
static int buckets_read(const struct order *o, unsigned tries, json_t **all) {
  json_auto_t *list = json_array(), *page = nullptr;
  do {
    char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/buckets";
    bool fits = cmd_path_add(path, sizeof path, "from", text_of(page, "next")) &&
                cmd_path_add(path, sizeof path, "pool", o->pool);
    json_decref(TAKE(page));
    const int status = fits ? ask(o, "GET", path, tries, &page) : -1;
    if (status != 200 || !page)
      return fits ? cmd_answer_fail(status, page, ADVICE_STATUS)
                  : cmd_misused("bucket", "a name is too long");
    json_array_extend(list, json_object_get(page, "buckets"));
  } while (text_of(page, "next")[0]);
  json_object_del(page, "next");
  json_object_set(page, "buckets", list);
  json_decref(*all);
  *all = TAKE(page);
  return CMD_OK;
}

static void status_print(const json_t *all) {
  const json_t *b;
  size_t i;
  if (!first_of(all)) printf("There are no buckets.\n");
  json_array_foreach(json_object_get(all, "buckets"), i, b) print_progress(b, 0);
}

static bool is_bound_for(const json_t *bucket, const char *pool) {
  return strcmp(text_of(bucket, "target"), pool) == 0;
}

/* Orders a bucket. `refusals` gets the reason by its name, and `warned` each warning as a key. */
static int buckets_order(const struct order *o, const char *name, json_t *refusals,
                         json_t *warned) {
  char path[ADMIN_PATH_BYTES_MAX];
  json_auto_t *doc = nullptr;
  const json_t *warning;
  size_t i;
  if (!bucket_path(path, name, o->pool, o->force))
    return cmd_misused("bucket", "a name is too long");
  const int status = ask(o, "POST", path, WAIT_TRIES, &doc);
  if (status != 200 && status != 404 && status != 409)
    return cmd_answer_fail(status, doc, ADVICE_STATUS);
  if (status == 409) json_object_set(refusals, name, json_object_get(doc, "error"));
  json_array_foreach(json_object_get(doc, "warnings"), i, warning) {
    const char *words = json_string_value(warning);
    if (words && !json_object_get(warned, words)) print_warning(o, words);
    json_object_set_new(warned, words, json_true());
  }
  return CMD_OK;
}

struct tally {
  size_t count, arrived, moving;
};

static struct tally buckets_tally(const json_t *all, const char *pool) {
  struct tally t = {0};
  json_t *b;
  json_array_foreach(json_object_get(all, "buckets"), t.count, b) {
    t.arrived += is_bound_for(b, pool) && has_phase(b, "none");
    t.moving += is_bound_for(b, pool) && !has_phase(b, "none");
  }
  return t;
}

/* Leaves out the buckets that only wait for their turn. */
static void buckets_print(const json_t *all, const char *pool) {
  const struct tally t = buckets_tally(all, pool);
  json_t *b;
  size_t i;
  printf("%zu of %zu buckets are in pool %s", t.arrived, t.count, pool);
  printf(t.moving ? ", and %zu on their way\n" : "\n", t.moving);
  json_array_foreach(json_object_get(all, "buckets"), i, b) {
    if (is_bound_for(b, pool) && !has_phase(b, "none") && !flag_of(b, "queued"))
      print_progress(b, 0);
  }
  fflush(stdout);
}

/* Replaces *all until no bucket is on its way. Returns the exit status. */
static int buckets_wait(const struct order *o, json_t **all) {
  json_auto_t *shown = nullptr;
  int result = CMD_OK;
  for (struct tally t; result == CMD_OK && (t = buckets_tally(*all, o->pool)).moving;) {
    if (!o->json && !json_equal(*all, shown)) buckets_print(*all, o->pool);
    json_decref(shown);
    shown = json_incref(*all);
    sleep((WAIT_LINE_POLLS * ANSWER_POLL_US + t.count * WAIT_US_PER_BUCKET) / 1000000);
    result = buckets_read(o, WAIT_TRIES, all);
  }
  return result;
}

/* Returns CMD_FAILED if a bucket stays behind. */
static int buckets_report(const struct order *o, json_t *all, json_t *refusals) {
  const struct tally t = buckets_tally(all, o->pool);
  const char *usual = text_of(all, "default_pool");
  json_t *b;
  size_t i;
  if (!o->json) buckets_print(all, o->pool);
  if (!o->json && t.moving)
    printf("The moves are scheduled; `kofn bucket status` shows their progress.\n");
  fflush(stdout);
  json_array_foreach(json_object_get(all, "buckets"), i, b) {
    const char *why = text_of(refusals, text_of(b, "name"));
    if (is_bound_for(b, o->pool)) continue;
    if (!why[0])
      why = "meanwhile it was created, or scheduled to move elsewhere; run this command again";
    json_object_set_new(b, "error", json_string(why));
    cmd_fail(CAUSE_FAILED, "kofn: bucket %s does not move to %s: %s", text_of(b, "name"), o->pool,
             why);
  }
  if (o->json) print_json(all);
  if (usual[0] && strcmp(usual, o->pool) != 0)
    fprintf(o->json ? stderr : stdout,
            "WARNING: new buckets still go to pool %s; set `default_pool: %s` in the file, and run "
            "`kofn cluster apply`\n",
            usual, o->pool);
  return t.arrived + t.moving == t.count ? CMD_OK : CMD_FAILED;
}

static int buckets_move(const struct order *o) {
  json_auto_t *all = nullptr, *refusals = json_object(), *warned = json_object();
  const json_t *b;
  size_t i;
  int result = buckets_read(o, 1, &all);
  if (result != CMD_OK) return result;
  json_array_foreach(json_object_get(all, "buckets"), i, b) {
    if (result == CMD_OK && !is_bound_for(b, o->pool))
      result = buckets_order(o, text_of(b, "name"), refusals, warned);
  }
  if (result == CMD_OK) result = buckets_read(o, WAIT_TRIES, &all);
  if (result == CMD_OK && o->wait) result = buckets_wait(o, &all);
  if (result == CMD_OK) return buckets_report(o, all, refusals);
  fprintf(cmd_errors(),
          "kofn: the scheduled moves continue; run this command again for the rest\n");
  return result;
}

/* ---- the commands ---- */

int cmd_bucket_move(const struct cmd_args *a) {
  const char *bucket = a->all ? nullptr : a->words[0], *pool = a->words[a->word_count - 1];
  const struct order o = {a->address, bucket, pool, a->json, a->wait, a->force};
  return bucket ? bucket_one(&o) : buckets_move(&o);
}

int cmd_bucket_status(const struct cmd_args *a) {
  const struct order o = {a->address, a->words[0], nullptr, a->json, a->wait};
  if (o.wait && !o.bucket) return cmd_misused("bucket", "--wait needs a BUCKET");
  if (o.bucket) return bucket_one(&o);
  json_auto_t *all = nullptr;
  return buckets_read(&o, 1, &all) == CMD_OK ? print_answer(all, o.json, status_print) : CMD_FAILED;
}
