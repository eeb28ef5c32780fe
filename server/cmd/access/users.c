/* users.c: `kofn user ...` and `kofn key ...`: users and access keys by way of a host's admin
 * port. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/config.h"
#include "config/schema.h"
#include "config/trim.h"
#include "server/client/moment.h"
#include "server/cmd/access/ask.h"

#define SECRET_FILE_BYTES_MAX 4096

/* Appends the entries of all buckets, with `names_user`. Returns false after a warning. */
static bool buckets_fetch(const struct cmd_args *a, json_t *buckets) {
  json_auto_t *page = nullptr;
  do {
    char path[ADMIN_PATH_BYTES_MAX];
    snprintf(path, sizeof path, "/admin/v1/buckets?from=%s&user=", text_of(page, "next"));
    json_decref(TAKE(page));
    if (!cmd_path_append(path, sizeof path, a->words[0]) ||
        cmd_ask(a->address, "GET", path, nullptr, &page) != 200) {
      fprintf(stderr, "warning: not every bucket policy could be searched for %s%s%s\n",
              a->words[0], text_of(page, "error")[0] ? ": " : "", text_of(page, "error"));
      return false;
    }
    json_array_extend(buckets, json_object_get(page, "buckets"));
  } while (text_of(page, "next")[0]);
  return true;
}

static void warn_of_bucket_policies(const struct cmd_args *a, const json_t *buckets) {
  const json_t *bucket;
  size_t i, found = 0;
  json_array_foreach(buckets, i, bucket) {
    const char *name = text_of(bucket, "name");
    if (!json_object_get(bucket, "names_user"))
      fprintf(stderr, "warning: the policy of the bucket %s could not be searched\n", name);
    if (!flag_of(bucket, "names_user")) continue;
    if (found++ == 0)
      fprintf(stderr, "warning: take the name out of these policies before you use it again\n");
    fprintf(stderr, "warning: the policy of the bucket %s names %s\n", name, a->words[0]);
  }
}

/* Scripts read the lists from a pipe, and expect only entries there. */
static bool prints_header(void) {
  return isatty(STDOUT_FILENO);
}

int cmd_user_add(const struct cmd_args *a) {
  const char *name = a->words[0];
  enum dialect dialect;
  if (!access_dialect(a, &dialect)) return CMD_REFUSED;
  json_t *body = json_pack("{s:s, s:s*}", "name", name, "dialect", a->dialect);
  if (a->display_name) json_object_set_new(body, "display_name", json_string(a->display_name));
  if (a->email) json_object_set_new(body, "email", json_string(a->email));
  if (a->canonical_id) json_object_set_new(body, "canonical_id", json_string(a->canonical_id));
  if (a->adopt_files) json_object_set_new(body, "adopt_files", json_true());
  json_auto_t *doc = access_ask(a, "POST", "users", nullptr, body);
  if (!doc) return CMD_FAILED;
  if (printed_as_json(doc, a->json)) return CMD_OK;
  printf("user %s: canonical id %s\n`kofn key create %s` creates an access key for it.\n", name,
         text_of(doc, "canonical_id"), name);
  return CMD_OK;
}

int cmd_user_set(const struct cmd_args *a) {
  return access_change_dialect(a, "users?name=");
}

int cmd_user_list(const struct cmd_args *a) {
  size_t i;
  const json_t *u;
  json_auto_t *doc = access_ask(a, "GET", "users", nullptr, nullptr);
  if (!doc) return CMD_FAILED;
  if (printed_as_json(doc, a->json)) return CMD_OK;
  if (prints_header()) printf("%-20s %-8s %-64s  DETAILS\n", "USER", "STATE", "CANONICAL ID");
  json_array_foreach(json_object_get(doc, "users"), i, u) {
    printf("%-20s %-8s %s  %s%s%s (%s)", text_of(u, "name"),
           flag_of(u, "enabled") ? "enabled" : "DISABLED", text_of(u, "canonical_id"),
           text_of(u, "display_name"), text_of(u, "email")[0] ? " " : "", text_of(u, "email"),
           text_of(u, "source"));
    if (strcmp(text_of(u, "name"), "root") != 0) printf("  dialect: %s", text_of(u, "dialect"));
    print_names("  policies: ", json_object_get(u, "policies"));
    print_names("  groups: ", json_object_get(u, "groups"));
    putchar('\n');
  }
  return CMD_OK;
}

/* Puts the first line of a file into `body` as its secret. Returns the exit status. */
static int secret_read(const char *path, json_t *body) {
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  int err = value_read_file(path, SECRET_FILE_BYTES_MAX, &text, &len);
  if (err < 0) return cmd_misused("key", "cannot read %s: %s", path, err_words(err));
  const struct slice all = trim(slice_of(text, len));
  const struct slice line =
      trim(slice_of(all.data, MIN(all.len, strcspn((const char *)all.data, "\r\n"))));
  json_t *secret =
      line.len && !memchr(text, 0, len) ? json_stringn((const char *)line.data, line.len) : nullptr;
  if (secret && (text[0] == ' ' || line.data[line.len] == ' '))
    fprintf(stderr, "warning: the blanks around the secret in %s are not part of it\n", path);
  explicit_bzero(text, len);
  if (!secret) return cmd_misused("key", "%s %s", path, all.len ? "is not in UTF-8" : "is empty");
  json_object_set_new(body, "secret_key", secret);
  return CMD_OK;
}

/* Takes "never", a span from now such as 30d, or a point in time. */
static int end_set(const struct cmd_args *a, json_t *body) {
  const int64_t now_ms = (int64_t)time(nullptr) * 1000;
  const bool never = strcasecmp(a->expires, "never") == 0;
  int64_t ms = 0;
  if (!never && !moment_parse_end(a->expires, now_ms, &ms))
    return cmd_misused(
        "key",
        "--expires is a duration such as 12h, 30d, 2w or 1y, a date or time in UTC such as "
        "2030-01-31 or \"2030-01-31 12:00\", or never");
  if (!never && ms <= now_ms)
    return cmd_misused("key",
                       "--expires is in the past; `kofn key disable` blocks a key immediately");
  json_object_set_new(body, "expires", never ? json_null() : json_string(moment_utc(ms).text));
  return CMD_OK;
}

/* Returns the fields that `create` and `set` share, or NULL after a printed error. */
static json_t *key_fields(const struct cmd_args *a) {
  enum dialect dialect;
  if (!access_dialect(a, &dialect)) return nullptr;
  json_t *body = json_pack("{s:s*}", "dialect", a->dialect);
  /* Without its policy the key would get all the rights of its user. */
  bool good = !a->policy ||
              (a->policy[0] && json_object_set_new(body, "policy", json_string(a->policy)) == 0);
  if (!good) cmd_misused("key", "--policy is %s", a->policy[0] ? "not in UTF-8" : "empty");
  good = good && access_set_text(a, body, "name", a->key_name) &&
         (!a->expires || end_set(a, body) == CMD_OK) &&
         (!a->secret_file || secret_read(a->secret_file, body) == CMD_OK);
  if (!good) json_decref(TAKE(body));
  return body;
}

int cmd_key_set(const struct cmd_args *a) {
  if (!a->policy && !a->key_name && !a->expires && !a->secret_file && !a->dialect)
    return cmd_misused("key", "needs --name, --expires, --policy, --dialect or --secret-file");
  json_t *body = key_fields(a);
  if (!body) return CMD_REFUSED;
  return access_finish(a, access_ask(a, "PUT", "keys?access_key=", a->words[0], body), "key",
                       a->words[0]);
}

int cmd_key_create(const struct cmd_args *a) {
  const char *user = a->words[0];
  if (!a->access_key != !a->secret_file)
    return cmd_misused("key", "--access-key and --secret-file must be given together");
  if (client_config_check(a) != CMD_OK) return CMD_REFUSED;
  json_auto_t *body = key_fields(a);
  if (!body || !access_set_text(a, body, "user", user) ||
      !access_set_text(a, body, "access_key", a->access_key))
    return CMD_REFUSED;
  json_auto_t *doc = access_ask(a, "POST", "keys", nullptr, TAKE(body));
  if (!doc) return CMD_FAILED;
  if (a->json)
    print_json(doc);
  else if (a->client)
    client_config_print(a, text_of(doc, "access_key"), text_of(doc, "secret_key"));
  else
    printf("access key: %s\nsecret key: %s\n(of user %s, %s; the secret is shown only once)\n",
           text_of(doc, "access_key"), text_of(doc, "secret_key"), user,
           strcmp(text_of(doc, "policy"), "readwrite") ? text_of(doc, "policy")
                                                       : "with that user's permissions");
  if (!a->json && text_of(doc, "expires")[0])
    fprintf(stderr, "The key expires at %s.\n", text_of(doc, "expires"));
  warn_of_missing_buckets(a->address, text_of(doc, "policy"));
  return CMD_OK;
}

/* A host of release 0.5.0 does not report the last use. */
static void last_use_print(const json_t *k) {
  const uint64_t used_ms = number_of(k, "last_used"), since_ms = number_of(k, "use_recorded_since");
  if (!json_object_get(k, "last_used")) return;
  if (flag_of(k, "last_used_certain"))
    printf("  %s%s", used_ms ? "last used " : "never used", used_ms ? time_iso(used_ms).text : "");
  else if (used_ms)
    printf("  last used %s or later", time_iso(used_ms).text);
  else
    printf("  %s%s", since_ms ? "not used since " : "last use unknown",
           since_ms ? time_iso(since_ms).text : "");
}

static json_t *keys_fetch(const struct cmd_args *a, const char *user) {
  json_t *doc =
      access_ask(a, "GET", user ? "keys?last_use=true&user=" : "keys?last_use=true", user, nullptr);
  const json_t *missing = json_object_get(doc, "hosts_not_answering");
  for (size_t i = 0; i < json_array_size(missing); i++)
    fprintf(stderr, "warning: host %s does not answer, and may know of a later use\n",
            json_string_value(json_array_get(missing, i)));
  return doc;
}

/* The inline policy readwrite only passes on the user's permissions. With `says_inherited`, the
 * line calls it so. */
static void key_print(const json_t *k, bool says_inherited) {
  const bool inherits = says_inherited && strcmp(text_of(k, "policy"), "readwrite") == 0;
  printf("%-24s %-20s %-8s %s (%s)", text_of(k, "access_key"), text_of(k, "user"),
         !flag_of(k, "enabled") || flag_of(k, "user_disabled") ? "DISABLED"
         : flag_of(k, "expired")                               ? "EXPIRED"
                                                               : "enabled",
         inherits ? "inherited" : text_of(k, "policy"), text_of(k, "source"));
  if (flag_of(k, "user_disabled"))
    printf("  its user is disabled%s", flag_of(k, "enabled") ? "" : " too");
  if (text_of(k, "name")[0]) printf("  \"%s\"", text_of(k, "name"));
  if (number_of(k, "created"))
    printf("  made %s", time_words((uint64_t)number_of(k, "created"), "%F").text);
  if (text_of(k, "expires")[0]) printf("  ends %s", text_of(k, "expires"));
  if (text_of(k, "policy")[0] == '{' || strcmp(text_of(k, "dialect"), "minio") == 0)
    printf("  dialect: %s", text_of(k, "dialect"));
  last_use_print(k);
  putchar('\n');
  access_print_warnings(k, text_of(k, "access_key"));
}

/* Returns the set of the users whose policies or groups may allow less than reading and writing. */
static json_t *users_restricted(const struct cmd_args *a) {
  json_auto_t *doc = nullptr, *only_readwrite = json_pack("[s]", "readwrite");
  json_t *set = json_object(), *u;
  size_t i;
  if (cmd_ask(a->address, "GET", "/admin/v1/users", nullptr, &doc) != 200) return set;
  json_array_foreach(json_object_get(doc, "users"), i, u) {
    const json_t *policies = json_object_get(u, "policies");
    if (json_array_size(json_object_get(u, "groups")) ||
        (json_array_size(policies) && !json_equal(policies, only_readwrite)))
      json_object_set(set, text_of(u, "name"), json_true());
  }
  return set;
}

int cmd_key_list(const struct cmd_args *a) {
  size_t i;
  const json_t *k;
  json_auto_t *doc = keys_fetch(a, a->user);
  if (!doc) return CMD_FAILED;
  if (printed_as_json(doc, a->json)) return CMD_OK;
  const bool terminal = prints_header();
  json_auto_t *restricted = terminal ? nullptr : users_restricted(a);
  if (terminal) printf("%-24s %-20s %-8s PERMISSIONS\n", "ACCESS KEY", "USER", "STATE");
  json_array_foreach(json_object_get(doc, "keys"), i, k) {
    key_print(k, terminal || json_object_get(restricted, text_of(k, "user")));
  }
  return CMD_OK;
}

static void user_print(const json_t *u) {
  static const char *const lists[][2] = {
      {"policies:", "policies"}, {"groups:", "groups"}, {"owns:", "buckets"}};
  const json_t *keys = json_object_get(u, "keys");
  printf("user:         %s (%s)\n", text_of(u, "name"), text_of(u, "source"));
  printf("state:        %s\n", flag_of(u, "enabled") ? "enabled" : "DISABLED");
  printf("display name: %s\n", text_of(u, "display_name"));
  if (text_of(u, "email")[0]) printf("email:        %s\n", text_of(u, "email"));
  printf("canonical id: %s\n", text_of(u, "canonical_id"));
  if (strcmp(text_of(u, "name"), "root") != 0) printf("dialect:      %s\n", text_of(u, "dialect"));
  for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
    const json_t *names = json_object_get(u, lists[i][1]);
    printf("%-14s", lists[i][0]);
    print_names("", names);
    puts(json_array_size(names) ? "" : names ? "none" : "unknown");
  }
  if (!json_array_size(keys)) printf("access keys:  %s\n", keys ? "none" : "unknown");
  for (size_t i = 0; i < json_array_size(keys); i++) {
    printf("%-14s", i ? "" : "access keys:");
    key_print(json_array_get(keys, i), true);
  }
}

int cmd_user_info(const struct cmd_args *a) {
  json_auto_t *doc = access_ask(a, "GET", "users?name=", a->words[0], nullptr);
  if (!doc) return CMD_FAILED;
  json_t *u = json_array_get(json_object_get(doc, "users"), 0), *bucket;
  json_auto_t *keys = keys_fetch(a, a->words[0]);
  json_auto_t *buckets = json_array(), *owned = json_array();
  const bool listed = buckets_fetch(a, buckets);
  size_t i;
  json_array_foreach(buckets, i, bucket) {
    if (strcmp(text_of(bucket, "owner"), text_of(u, "canonical_id")) == 0)
      json_array_append(owned, json_object_get(bucket, "name"));
  }
  if (listed) json_object_set(u, "buckets", owned);
  if (keys) json_object_set(u, "keys", json_object_get(keys, "keys"));
  print_answer(u, a->json, user_print);
  return keys && listed ? CMD_OK : CMD_FAILED;
}

static void warn_of_owned_buckets(const json_t *buckets, const char *id) {
  const json_t *bucket;
  size_t i;
  json_array_foreach(buckets, i, bucket) {
    if (id[0] && strcmp(text_of(bucket, "owner"), id) == 0)
      fprintf(stderr,
              "warning: the bucket %s has lost its owner; run `kofn bucket set %s --owner USER`\n",
              text_of(bucket, "name"), text_of(bucket, "name"));
  }
}

int cmd_user_change(const struct cmd_args *a) {
  if (strcmp(a->verb, "rm") != 0) return access_change(a, "users?name=");
  json_auto_t *user = access_ask(a, "DELETE", "users?name=", a->words[0], nullptr);
  json_auto_t *buckets = json_array();
  if (access_finish(a, json_incref(user), "user", a->words[0]) != CMD_OK) return CMD_FAILED;
  buckets_fetch(a, buckets);
  warn_of_bucket_policies(a, buckets);
  warn_of_owned_buckets(buckets, text_of(user, "canonical_id"));
  return CMD_OK;
}

int cmd_key_change(const struct cmd_args *a) {
  return access_change(a, "keys?access_key=");
}
