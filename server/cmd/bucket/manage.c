/* manage.c: `kofn bucket list`, `info`, `create`, `set` and `rm`. */
#include <stdio.h>

#include "config/base/alloc.h"
#include "config/dialect.h"
#include "server/client/moment.h"
#include "server/cmd/bucket/shared.h"

#define BUCKETS "/admin/v1/buckets"
#define OWNER_ID_SHOWN 12
#define COLUMNS 9

static int ask(const struct cmd_args *a, const char *method, const char *path, const char *body,
               json_t **ret_doc) {
  json_auto_t *doc = nullptr;
  const int status = cmd_ask(a->address, method, path, body, &doc);
  if (status != 200 || !doc || text_of(doc, "error")[0])
    return cmd_answer_fail(status, doc, "see `kofn help bucket`");
  *ret_doc = TAKE(doc);
  return CMD_OK;
}

int bucket_request(const struct cmd_args *a, const char *method, const char *route,
                   json_t **ret_doc) {
  char path[2 * ADMIN_PATH_BYTES_MAX];
  snprintf(path, sizeof path, BUCKETS "%sbucket=", route);
  if (!cmd_path_append(path, sizeof path, a->words[0]))
    return cmd_misused("bucket", "the name is too long");
  return ask(a, method, path, nullptr, ret_doc);
}

/* ---- list and info ---- */

/* Gives each bucket its `owner_name`. That is null if the user is gone, or if the caller may not
 * list the users. */
static void name_owners(const struct cmd_args *a, json_t *buckets) {
  json_auto_t *users = nullptr, *names = json_object();
  json_t *item;
  size_t i;
  if (cmd_ask(a->address, "GET", "/admin/v1/users", nullptr, &users) == 200)
    json_array_foreach(json_object_get(users, "users"), i, item) {
      json_object_set(names, text_of(item, "canonical_id"), json_object_get(item, "name"));
    }
  json_array_foreach(buckets, i, item) {
    json_t *name = json_object_get(names, text_of(item, "owner"));
    json_object_set(item, "owner_name", name ? name : json_null());
  }
}

static struct words count_words(const json_t *b, const char *what) {
  const json_t *holds = json_object_get(b, "holds");
  struct words w = {"?"};
  if (!json_is_object(holds)) return w;
  if (strcmp(what, "bytes") == 0) return bytes_words(number_of(holds, what));
  snprintf(w.text, sizeof w.text, "%lld", number_of(holds, what));
  return w;
}

/* Without a bucket it makes the heads. */
static void row_of(const json_t *b, struct words row[COLUMNS]) {
  static const struct words heads[COLUMNS] = {{"BUCKET"},  {"OWNER"},   {"POOL"},
                                              {"OBJECTS"}, {"SIZE"},    {"VERSIONING"},
                                              {"CREATED"}, {"DIALECT"}, {"ANONYMOUS"}};
  memcpy(row, heads, sizeof heads);
  if (!b) return;
  const char *owner = text_of(b, "owner_name");
  snprintf(row[0].text, sizeof row->text, "%s", text_of(b, "name"));
  snprintf(row[1].text, sizeof row->text, "%.*s", owner[0] ? CONFIG_NAME_BYTES_MAX : OWNER_ID_SHOWN,
           owner[0] ? owner : text_of(b, "owner"));
  snprintf(row[2].text, sizeof row->text, "%s", text_of(b, "pool"));
  row[3] = count_words(b, "objects");
  row[4] = count_words(b, "bytes");
  snprintf(row[5].text, sizeof row->text, "%s%s", text_of(b, "versioning"),
           flag_of(b, "lock") ? ", lock" : "");
  snprintf(row[6].text, sizeof row->text, "%.16s", moment_local(number_of(b, "created")).text);
  snprintf(row[7].text, sizeof row->text, "%s", text_of(b, "dialect"));
  row[8] = anonymous_words(b);
}

static void print_table(const json_t *buckets) {
  struct words row[COLUMNS];
  int widths[COLUMNS] = {0};
  for (int prints = 0; prints < 2; prints++) {
    for (size_t i = 0; i <= json_array_size(buckets); i++) {
      row_of(i ? json_array_get(buckets, i - 1) : nullptr, row);
      for (int c = 0; c < COLUMNS - 1; c++) {
        widths[c] = MAX(widths[c], (int)strlen(row[c].text));
        if (prints) printf("%*s  ", c == 3 || c == 4 ? widths[c] : -widths[c], row[c].text);
      }
      if (prints) printf("%s\n", row[COLUMNS - 1].text);
    }
  }
  anonymous_print_notes(buckets);
}

int cmd_bucket_list(const struct cmd_args *a) {
  json_auto_t *all = json_pack("{s:[]}", "buckets"), *page = nullptr;
  json_t *buckets = json_object_get(all, "buckets");
  do {
    char path[ADMIN_PATH_BYTES_MAX] = BUCKETS "?from=";
    if (!cmd_path_append(path, sizeof path, text_of(page, "next"))) return CMD_FAILED;
    json_decref(TAKE(page));
    const int result = ask(a, "GET", path, nullptr, &page);
    if (result != CMD_OK) return result;
    json_array_extend(buckets, json_object_get(page, "buckets"));
  } while (text_of(page, "next")[0]);
  name_owners(a, buckets);
  const int checked = anonymous_check(a, buckets);
  if (printed_as_json(all, a->json)) return checked;
  if (json_array_size(buckets))
    print_table(buckets);
  else
    printf("There are no buckets; `kofn bucket create NAME` creates one.\n");
  return checked;
}

/* Adds the limits as `kofn quota list` has them, unless the cluster cannot tell. */
static void add_quota(const struct cmd_args *a, json_t *b) {
  json_auto_t *doc = nullptr;
  if (cmd_ask_about(a->address, "/admin/v1/quota?bucket=", a->words[0], &doc) != 200) return;
  const json_t *entry = json_array_get(json_object_get(doc, "buckets"), 0);
  json_object_set(b, "saved_bytes", json_object_get(entry, "saved_bytes"));
  json_object_set(b, "quota_bytes", json_object_get(entry, "quota_bytes"));
  json_object_set(b, "quota_objects", json_object_get(entry, "quota_objects"));
}

/* Adds the bucket's `settings`, or null and a `settings_error`. */
static void add_settings(const struct cmd_args *a, json_t *b) {
  static const char *const lifted[] = {"slashes", "automatic_encryption", "compression_waits"};
  const char *path = BUCKETS "/settings?slashes=true&encryption=true&compression=true&bucket=";
  json_auto_t *doc = nullptr;
  const bool known = cmd_ask_about(a->address, path, a->words[0], &doc) == 200 && doc;
  const char *why = doc ? text_of(doc, "error") : "the host does not answer";
  for (size_t i = 0; i < ARRAY_LEN(lifted); i++) {
    json_object_set(b, lifted[i], json_object_get(doc, lifted[i]));
    json_object_del(doc, lifted[i]);
  }
  const char *mode = text_of(doc, "compression");
  if (known) json_object_set_new(b, "compression", json_string(mode[0] ? mode : "on"));
  json_object_set(b, "settings", known ? doc : json_null());
  if (!known) json_object_set_new(b, "settings_error", json_string(why));
}

static void print_value(const json_t *value) {
  _cleanup_free_ char *text = json_dumps(value, JSON_ENCODE_ANY);
  print_text(text ? text : "?");
}

/* Prints one rule or statement on one line. */
static void print_rule(json_t *rule) {
  const char *name, *gap = "";
  const json_t *value;
  if (json_is_string(rule))
    print_text(json_string_value(rule));
  else if (!json_is_object(rule))
    print_value(rule);
  json_object_foreach(rule, name, value) {
    fputs(gap, stdout);
    print_text(name);
    fputs(": ", stdout);
    print_value(value);
    gap = ", ";
  }
  putchar('\n');
}

static void print_settings(const json_t *b) {
  static const struct {
    const char *label, *field;
    bool always;
  } rows[] = {{"retention:", "retention"},
              {"encryption:", "encryption", true},
              {"lifecycle:", "lifecycle", true},
              {"replication:", "replication", true},
              {"policy:", "policy", true},
              {"CORS:", "cors"},
              {"events:", "notifications"},
              {"logging:", "logging"},
              {"tags:", "tags"}};
  const json_t *settings = json_object_get(b, "settings");
  if (!json_is_object(settings)) {
    printf("settings:    not known: %s\n", text_of(b, "settings_error"));
    return;
  }
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    json_t *value = json_object_get(settings, rows[i].field);
    json_t *statements = json_object_get(value, "Statement");
    if (json_array_size(statements)) value = statements;
    if (strcmp(rows[i].field, "encryption") == 0 && flag_of(b, "automatic_encryption"))
      printf("%-13sall new objects, with the cluster's key\n", rows[i].label);
    else if (!value && rows[i].always)
      printf("%-13snone\n", rows[i].label);
    for (size_t n = 0; value && (n == 0 || n < json_array_size(value)); n++) {
      printf("%-13s", n ? "" : rows[i].label);
      print_rule(json_array_size(value) ? json_array_get(value, n) : value);
    }
  }
}

static void print_slashes(const json_t *b) {
  static const struct {
    const char *state, *words;
    bool advises;
  } rows[] = {{"dropped", "dropped, so /x means x"},
              {"kept_by_choice", "kept, so /x and x are two keys", true},
              {"kept_for_keys", "kept, unlike in MinIO, because such keys were stored here", true}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    if (strcmp(text_of(b, "slashes"), rows[i].state) != 0) continue;
    printf("keys:        leading slashes are %s\n", rows[i].words);
    if (rows[i].advises)
      printf("             `kofn bucket set %s --leading-slashes drop` changes that\n",
             text_of(b, "name"));
  }
}

/* Returns NULL for an unknown mode. */
static const char *compression_words(const char *mode) {
  if (strcmp(mode, "on") == 0) return "on for unencrypted objects";
  if (strcmp(mode, "all") == 0) return "on for all objects";
  return strcmp(mode, "off") == 0 ? "off" : nullptr;
}

static void print_compression(const json_t *b) {
  const long long saved = number_of(b, "saved_bytes");
  const long long bytes = number_of(json_object_get(b, "holds"), "bytes");
  printf("compression: %s", compression_words(text_of(b, "compression")) ?: "?");
  if (flag_of(b, "compression_waits"))
    printf(", once all hosts are upgraded and none has KOFN_ROLLBACK_TO");
  if (saved > 0 && bytes > 0)
    printf("; it saves %s (%.0f %%)", bytes_words(saved).text,
           100.0 * (double)saved / (double)bytes);
  printf("\n");
  if (flag_of(b, "automatic_encryption") && strcmp(text_of(b, "compression"), "on") == 0)
    printf("             all new objects are encrypted; `--compression all` compresses them too\n");
}

static void print_info(const json_t *b) {
  const json_t *lock = json_object_get(b, "lock"), *bytes = json_object_get(b, "quota_bytes");
  const json_t *objects = json_object_get(b, "quota_objects");
  const char *owner = text_of(b, "owner_name");
  const bool versions = strcmp(text_of(b, "versioning"), "off") != 0;
  printf("bucket:      %s\n", text_of(b, "name"));
  printf("owner:       %s\n", owner[0] ? owner : text_of(b, "owner"));
  printf("created:     %s\n", moment_local(number_of(b, "created")).text);
  printf("pool:        %s", text_of(b, "pool"));
  if (strcmp(text_of(b, "phase"), "none") != 0)
    printf(" (a move is under way; `kofn bucket status %s` shows its progress)",
           text_of(b, "name"));
  printf("\nobjects:     %s%s\n", count_words(b, "objects").text,
         versions ? ", counting older versions" : "");
  printf("size:        %s\n", count_words(b, "bytes").text);
  bucket_space_print(b);
  print_compression(b);
  printf("versioning:  %s\n", text_of(b, "versioning"));
  printf("object lock: %s\n", !json_is_boolean(lock) ? "?" : json_is_true(lock) ? "on" : "off");
  print_settings(b);
  printf("quota:       %s", !bytes                                         ? "?"
                            : json_is_null(bytes) && json_is_null(objects) ? "none"
                                                                           : "");
  if (json_is_integer(bytes))
    printf("%s%s", bytes_words(json_integer_value(bytes)).text,
           json_is_integer(objects) ? ", " : "");
  if (json_is_integer(objects)) printf("%lld objects", (long long)json_integer_value(objects));
  printf("\ndialect:     %s\n", text_of(b, "dialect"));
  print_slashes(b);
  anonymous_print(b);
}

int cmd_bucket_info(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  if (strchr(a->words[0], '/'))
    return cmd_misused("bucket", "takes only the bucket's name; a folder goes after --prefix");
  const int result = bucket_request(a, "GET", "?", &doc);
  if (result != CMD_OK) return result;
  json_t *buckets = json_object_get(doc, "buckets"), *b = json_array_get(buckets, 0);
  if (a->prefix) return bucket_prefix_info(a, b);
  name_owners(a, buckets);
  add_quota(a, b);
  add_settings(a, b);
  const bool counted = bucket_space_add(a, b) == CMD_OK;
  const int checked = anonymous_check(a, buckets);
  print_answer(b, a->json, print_info);
  return a->scan && !counted ? CMD_FAILED : checked;
}

/* ---- create, set and rm ---- */

int cmd_bucket_create(const struct cmd_args *a) {
  /* An empty variable in a script must not give the bucket to root. */
  if ((a->owner && !a->owner[0]) || (a->pool && !a->pool[0]))
    return cmd_misused("bucket", "%s is empty", a->pool && !a->pool[0] ? "--pool" : "--owner");
  json_auto_t *doc =
      json_pack("{s:s, s:s, s:s, s:b, s:b, s:s*}", "name", a->words[0], "owner",
                a->owner ? a->owner : "", "pool", a->pool ? a->pool : "", "versioning",
                a->versioning != nullptr, "lock", a->lock != nullptr, "dialect", a->dialect);
  _cleanup_free_ char *body = doc ? json_dumps(doc, JSON_COMPACT) : nullptr;
  json_decref(TAKE(doc));
  if (!body) return cmd_misused("bucket", "a name is not in UTF-8");
  const int result = ask(a, "POST", BUCKETS, body, &doc);
  if (result != CMD_OK || printed_as_json(doc, a->json)) return result;
  printf("Made bucket %s in pool %s%s.%s\n", text_of(doc, "name"), text_of(doc, "pool"),
         a->lock         ? ", with versioning and object lock"
         : a->versioning ? ", with versioning"
                         : "",
         strcmp(text_of(doc, "dialect"), "minio") == 0 ? " Its dialect is minio." : "");
  return CMD_OK;
}

static void print_dialect_change(const json_t *b, enum dialect dialect) {
  printf("Bucket %s %s the dialect %s.\n", text_of(b, "name"),
         flag_of(b, "changed") ? "now has" : "already has", text_of(b, "dialect"));
  if (!flag_of(b, "changed")) return;
  if (dialect == DIALECT_MINIO)
    printf(
        "- Its policy applies only to anonymous callers. A Deny no longer affects authenticated\n"
        "  users, and an Allow gives them nothing.\n"
        "- ACLs and ownership have no effect, so its owner needs a policy too.\n"
        "- The key /x means x, unless the bucket holds keys with a leading slash.\n"
        "- CORS is open by default, and incomplete uploads expire after a day.\n");
  else if (strcmp(text_of(b, "previous"), "minio") == 0)
    printf(
        "- Stored ACLs of the bucket and its objects take effect again, public ones too.\n"
        "- Its policy also applies to authenticated users, and its owner has full access.\n"
        "- The keys /x and x name two objects.\n"
        "- CORS and the expiry of incomplete uploads need rules.\n");
  else
    printf(
        "- It had that dialect by default. An owner of dialect minio now has full access too.\n");
}

static int set_slashes(const struct cmd_args *a) {
  const bool drops = strcmp(a->leading_slashes, "drop") == 0;
  json_auto_t *doc = nullptr;
  if (!drops && strcmp(a->leading_slashes, "keep") != 0)
    return cmd_misused("bucket", "--leading-slashes is drop or keep");
  const int result =
      bucket_request(a, "PUT", drops ? "?leading_slashes=drop&" : "?leading_slashes=keep&", &doc);
  if (result != CMD_OK || printed_as_json(doc, a->json)) return result;
  if (drops)
    printf("In bucket %s, the key /x now means x, except while an object is stored as /x.\n",
           a->words[0]);
  else
    printf("In bucket %s, /x and x are now two keys.\n", a->words[0]);
  if (text_of(doc, "warning")[0]) printf("Warning: %s.\n", text_of(doc, "warning"));
  return CMD_OK;
}

static int set_compression(const struct cmd_args *a) {
  char route[32];
  json_auto_t *doc = nullptr;
  const char *words = compression_words(a->compression);
  if (!words) return cmd_misused("bucket", "--compression is on, off or all");
  snprintf(route, sizeof route, "?compression=%s&", a->compression);
  const int result = bucket_request(a, "PUT", route, &doc);
  if (result == CMD_OK && !printed_as_json(doc, a->json))
    printf("Compression in bucket %s is now %s. Existing objects stay as they are.\n", a->words[0],
           words);
  return result;
}

static int set_owner(const struct cmd_args *a) {
  char route[4 * CONFIG_NAME_BYTES_MAX], owner[sizeof route - sizeof "?owner=&"] = "";
  json_auto_t *doc = nullptr;
  if (!a->owner[0] || !cmd_path_append(owner, sizeof owner, a->owner))
    return cmd_misused("bucket", "--owner is %s", a->owner[0] ? "too long" : "empty");
  snprintf(route, sizeof route, "?owner=%s&", owner);
  const int result = bucket_request(a, "PUT", route, &doc);
  if (result != CMD_OK || printed_as_json(doc, a->json)) return result;
  printf(
      "Bucket %s now belongs to %s.\n"
      "- Its policy, ACLs, quota and rules are unchanged; `kofn bucket info %s` shows its "
      "settings.\n"
      "- Access logging works only between buckets of one owner.\n",
      a->words[0], a->owner, a->words[0]);
  if (flag_of(doc, "needs_policy"))
    printf("- In the dialect minio, the owner needs a policy to use the bucket.\n");
  return CMD_OK;
}

int cmd_bucket_set(const struct cmd_args *a) {
  if (a->compression) return set_compression(a);
  if (a->owner) return set_owner(a);
  if (a->leading_slashes) return set_slashes(a);
  enum dialect dialect;
  char route[32];
  json_auto_t *doc = nullptr;
  if (dialect_parse(slice_str(a->dialect), &dialect) < 0)
    return cmd_misused("bucket", "--dialect is aws or minio");
  snprintf(route, sizeof route, "?dialect=%s&", dialect_name(dialect));
  const int result = bucket_request(a, "PUT", route, &doc);
  if (result != CMD_OK) return result;
  json_object_set_new(doc, "name", json_string(a->words[0]));
  json_auto_t *buckets = json_pack("[O]", doc);
  const int checked = anonymous_check(a, buckets);
  if (printed_as_json(doc, a->json)) return checked;
  print_dialect_change(doc, dialect);
  anonymous_print(doc);
  return checked;
}

int cmd_bucket_remove(const struct cmd_args *a) {
  json_auto_t *doc = nullptr;
  const int result = bucket_request(a, "DELETE", "?", &doc);
  if (result == CMD_OK && !printed_as_json(doc, a->json))
    printf("Removed bucket %s.\n", a->words[0]);
  return result;
}
