/* bucket.c: `kofn bucket move` and `kofn bucket status`. */
#include <stdio.h>
#include <unistd.h>

#include "server/cmd/advice.h"
#include "server/cmd/answer.h"

#define WAIT_LINE_POLLS 10 /* between two lines of progress */
#define WAIT_TRIES 50      /* while the cluster cannot read the bucket's register */

const char cmd_bucket_help[] =
    "usage: kofn bucket move BUCKET POOL [--wait] [--force] [--json] [ADMIN]\n"
    "       kofn bucket status [BUCKET] [--wait] [--json] [ADMIN]\n\n"
    "A move writes a bucket anew in another pool while clients use it, with its versions, locks\n"
    "and open uploads. At its end, writes wait for a few seconds. It goes on after any restart.\n\n"
    "move     begins a move. Naming the bucket's present pool cancels one that still copies.\n"
    "status   says where each bucket is, how far its move is, and what that waits for.\n"
    "--wait   returns when the move of BUCKET has ended. It exits 1 if that was cancelled.\n"
    "--force  begins although the copy does not seem to fit.\n\n"
    "ADMIN is any host's admin address, with its port (127.0.0.1:9002 unless given).\n";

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
  const long long objects = number_of(use, "objects");
  if (json_is_object(use))
    printf("%s in %lld object%s", bytes_words(number_of(use, "bytes")).text, objects,
           objects == 1 ? "" : "s");
  else
    printf("an unknown amount");
}

static void print_bucket(const json_t *b) {
  printf("%s: pool %s, ", text_of(b, "name"), text_of(b, "pool"));
  print_use(json_object_get(b, "holds"));
  if (has_phase(b, "copying")) {
    printf("; copying to %s, which has ", text_of(b, "target"));
    print_use(json_object_get(b, "copied"));
  }
  if (has_phase(b, "switching")) printf("; switching to %s, and writes wait", text_of(b, "target"));
  if (has_phase(b, "clearing")) printf("; clearing its copy in the other pool");
  if (text_of(b, "waits")[0]) printf("\n  waiting: ");
  print_text(text_of(b, "waits"));
  putchar('\n');
  fflush(stdout);
}

static bool path_add(char path[ADMIN_PATH_BYTES_MAX], const char *name, const char *value) {
  size_t len = strlen(path);
  snprintf(path + len, ADMIN_PATH_BYTES_MAX - len, "%c%s=", strchr(path, '?') ? '&' : '?', name);
  return cmd_path_append(path, ADMIN_PATH_BYTES_MAX, value);
}

/* Reads one bucket, after ordering it into `pool` unless that is NULL. Returns the exit status. */
static int bucket_ask(const struct order *o, const char *pool, unsigned tries, json_t **ret_doc) {
  char path[ADMIN_PATH_BYTES_MAX];
  json_t *doc = NULL;
  int status;
  snprintf(path, sizeof path, "/admin/v1/buckets%s",
           !pool      ? ""
           : o->force ? "/move?force=true"
                      : "/move");
  if (!path_add(path, "bucket", o->bucket) || (pool && !path_add(path, "pool", pool)))
    return cmd_misused("bucket", "a name is too long");
  while ((status = cmd_ask(o->address, pool ? "POST" : "GET", path, NULL, &doc)) == 503 &&
         --tries) {
    json_decref(TAKE(doc));
    usleep(ANSWER_POLL_US);
  }
  if (status < 0) return CMD_FAILED;
  if (status == 200 && first_of(doc)) {
    *ret_doc = doc;
    return CMD_OK;
  }
  const bool refused = status == 404 || status == 409;
  advice_print(refused || status >= 500 ? ADVICE_STATUS : ADVICE_ADMIN, "kofn: %s",
               text_of(doc, "error")[0] ? text_of(doc, "error") : "the answer is not understood");
  json_decref(doc);
  return refused ? CMD_REFUSED : CMD_FAILED;
}

/* Replaces *doc until its move has ended. After a failure it is NULL. */
static void bucket_wait(const struct order *o, json_t **doc) {
  json_t *shown = NULL;
  for (unsigned polls = 0; *doc && !has_phase(first_of(*doc), "none"); polls++) {
    if (!o->json && polls % WAIT_LINE_POLLS == 0 && !json_equal(*doc, shown)) {
      print_bucket(first_of(*doc));
      json_decref(shown);
      shown = json_incref(*doc);
    }
    json_decref(TAKE(*doc));
    usleep(ANSWER_POLL_US);
    if (bucket_ask(o, NULL, WAIT_TRIES, doc) == CMD_FAILED)
      fprintf(stderr, "kofn: the move goes on; `kofn bucket status %s --wait` waits again\n",
              o->bucket);
  }
  json_decref(shown);
}

static int bucket_one(const struct order *o) {
  char target[CONFIG_NAME_BYTES_MAX + 1];
  json_t *doc = NULL;
  int result = bucket_ask(o, o->pool, 1, &doc);
  if (result != CMD_OK) return result;
  snprintf(target, sizeof target, "%s", text_of(first_of(doc), "target"));
  const json_t *warnings = json_object_get(doc, "warnings");
  for (size_t i = 0; i < json_array_size(warnings); i++)
    fprintf(o->json ? stderr : stdout, "WARNING: %s\n",
            json_string_value(json_array_get(warnings, i)));
  if (o->wait) bucket_wait(o, &doc);
  if (!doc) return CMD_FAILED;
  if (o->json)
    print_json(doc);
  else
    print_bucket(first_of(doc));
  if (o->pool && !o->json && !has_phase(first_of(doc), "none"))
    printf("The order is stored; `kofn bucket status %s` says how far it is.\n", o->bucket);
  if (o->pool && !o->json && has_phase(first_of(doc), "copying"))
    printf("Buckets are copied one at a time. `kofn bucket move %s %s` cancels this move.\n",
           o->bucket, text_of(first_of(doc), "pool"));
  if (strcmp(target, text_of(first_of(doc), "target")) != 0) {
    fprintf(stderr, "kofn: the move was cancelled; `kofn bucket move %s %s` begins it again\n",
            o->bucket, target);
    result = CMD_FAILED;
  }
  json_decref(doc);
  return result;
}

static int bucket_all(const struct order *o) {
  json_t *all = json_pack("{s:[]}", "buckets"), *list = json_object_get(all, "buckets"),
         *page = NULL;
  do {
    char path[ADMIN_PATH_BYTES_MAX] = "/admin/v1/buckets";
    bool fits = path_add(path, "from", text_of(page, "next"));
    json_decref(page);
    page = fits ? cmd_ask_ok(o->address, "GET", path) : NULL;
    json_array_extend(list, json_object_get(page, "buckets"));
  } while (text_of(page, "next")[0]);
  const bool whole = page;
  if (whole && o->json) print_json(all);
  if (whole && !o->json && !first_of(all)) printf("There are no buckets.\n");
  for (size_t i = 0; !o->json && i < json_array_size(list); i++)
    print_bucket(json_array_get(list, i));
  json_decref(page);
  json_decref(all);
  return whole ? CMD_OK : CMD_FAILED;
}

/* No bucket or pool has a colon in its name, as an address has, or begins like an option. */
static const char *name_at(int argc, char **argv, int at) {
  return at < argc && argv[at][0] != '-' && !strchr(argv[at], ':') ? argv[at] : NULL;
}

int cmd_bucket(int argc, char **argv) {
  struct order o = {.json = cmd_take_flag(&argc, argv, "--json")};
  o.wait = cmd_take_flag(&argc, argv, "--wait");
  o.force = cmd_take_flag(&argc, argv, "--force");
  const char *verb = argc > 1 ? argv[1] : "";
  o.bucket = name_at(argc, argv, 2);
  if (o.bucket && strcmp(verb, "move") == 0) o.pool = name_at(argc, argv, 3);
  if (!o.pool && strcmp(verb, "status") != 0)
    return cmd_misused("bucket", "wants `move BUCKET POOL` or `status [BUCKET]`");
  if (o.force && !o.pool) return cmd_misused("bucket", "`status` does not take --force");
  if (o.wait && !o.bucket) return cmd_misused("bucket", "--wait wants a BUCKET");
  o.address = cmd_last_address(argc, argv, 1 + !!o.bucket + !!o.pool);
  if (!o.address) return CMD_REFUSED;
  return o.bucket ? bucket_one(&o) : bucket_all(&o);
}
