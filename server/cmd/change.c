/* change.c: `kofn config get`, `set` and `unset` (see change.h). */
#include "server/cmd/change.h"

#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/base/random.h"
#include "config/trim.h"
#include "server/client/answer.h"
#include "server/host/fingerprint.h"
#include "server/managed/version.h"

#define CONFIG_ROUTE "/admin/v1/config"
#define COMMIT_MS 120000
#define HELP "see `kofn help config`"

void secret_draw(char out[SECRET_HEX_BYTES]) {
  uint8_t bytes[SECRET_HEX_BYTES / 2];
  random_fill(bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, out);
  explicit_bzero(bytes, sizeof bytes);
}

void change_free(struct change *c) {
  json_decref(c->before);
  json_decref(c->fields);
}

int change_begin(struct change *c) {
  const int status = cmd_ask(c->a->address, "GET", CONFIG_ROUTE, nullptr, &c->before);
  c->fields = json_deep_copy(json_object_get(c->before, "fields"));
  if (status != 200 || !c->fields) return cmd_answer_fail(status, c->before, HELP);
  const bool reads = strcmp(c->a->verb, "get") == 0 || strcmp(c->a->verb, "export") == 0;
  if (reads && text_of(c->before, "doubt")[0])
    fprintf(stderr, "warning: this is the host's own copy, which may be outdated: %s\n",
            text_of(c->before, "doubt"));
  return CMD_OK;
}

static int leaf_reach(struct change *c, const char *path, struct tree_leaf *leaf) {
  struct config_error e;
  if (tree_reach(c->fields, path, leaf, &e) < 0)
    return cmd_fail(CAUSE_NOT_FOUND, "kofn: %s", e.text);
  if (field_home(leaf->field) != HOME_HOST) return CMD_OK;
  return cmd_fail(
      CAUSE_REFUSED, "kofn: %s %s", path,
      leaf->field->section == SECTION_SERVER || strcmp(leaf->field->name, "managed") == 0
          ? "belongs to one host, and stands in its own file; " HELP
          : "belongs to the hosts and pools; see `kofn help cluster`");
}

int change_put(struct change *c, const char *path, json_t *value) {
  json_auto_t *taken = value;
  struct tree_leaf leaf;
  if (!value) return cmd_fail(CAUSE_REFUSED, "kofn: %s: the value is not in UTF-8", path);
  const int result = leaf_reach(c, path, &leaf);
  if (result == CMD_OK) tree_put(&leaf, TAKE(taken));
  return result;
}

int change_set(struct change *c, const char *path, const char *text) {
  struct tree_leaf leaf;
  struct config_error e;
  const int result = leaf_reach(c, path, &leaf);
  if (result != CMD_OK) return result;
  if (!text[0])
    return cmd_fail(CAUSE_REFUSED, "kofn: %s has no value; use `kofn config unset`", path);
  const bool carries = tree_carries(leaf.field) && !c->a->keep_paths;
  if (field_names_file(leaf.field) && !carries && text[0] != '/')
    return cmd_fail(CAUSE_REFUSED, "kofn: %s: each host reads this file, so give its absolute path",
                    path);
  json_t *value = carries ? tree_file_read(text, &e) : json_string(text);
  if (!value && carries) return cmd_refuse(&e);
  return change_put(c, path, value);
}

/* ---- what changes ---- */

bool change_diff_print(FILE *out, json_t *diff) {
  const char *verb;
  json_t *paths;
  bool any = false;
  json_object_foreach(diff, verb, paths) {
    for (size_t i = 0; i < json_array_size(paths); i++, any = true)
      fprintf(out, "%s %s\n", verb, json_string_value(json_array_get(paths, i)));
  }
  return any;
}

static int hosts_print(const json_t *hosts) {
  json_auto_t *current = json_array(), *offline = json_array(), *restart = json_array();
  const json_t *host, *labels = nullptr;
  int result = json_array_size(hosts) ? CMD_OK : CMD_FAILED;
  for (size_t i = 0; (host = json_array_get(hosts, i)); i++) {
    json_t *id = json_object_get(host, "host");
    if (strcmp(text_of(host, "state"), "failed") == 0)
      result = cmd_fail(CAUSE_UNAVAILABLE,
                        "kofn: the change stands, but host %s has not confirmed it: %s; see `kofn "
                        "status`",
                        text_of(host, "host"), text_of(host, "error"));
    else
      json_array_append(strcmp(text_of(host, "state"), "offline") == 0 ? offline : current, id);
    if (!json_array_size(json_object_get(host, "restart"))) continue;
    labels = json_object_get(host, "restart");
    json_array_append(restart, id);
  }
  if (json_array_size(current))
    printf("These hosts have the change: %s.\n", labels_join(current).text);
  if (json_array_size(offline))
    printf("These are offline, and take it before they serve again: %s.\n",
           labels_join(offline).text);
  if (labels)
    printf("A change of %s needs a restart. Restart these hosts one after the other: %s.\n",
           labels_join(labels).text, labels_join(restart).text);
  return result;
}

int change_commit(const struct change *c) {
  json_t *before = json_object_get(c->before, "fields");
  json_auto_t *diff = tree_diff(before, c->fields), *answer = nullptr;
  json_auto_t *request =
      json_pack("{s:s, s:O}", "version", text_of(c->before, "version"), "fields", c->fields);
  _cleanup_free_ char *body = alloc_checked(json_dumps(request, JSON_COMPACT));
  if (json_equal(before, c->fields) && !text_of(c->before, "doubt")[0]) {
    puts("The cluster's configuration has that already.");
    cmd_report(diff);
    return CMD_OK;
  }
  cmd_set_timeout(COMMIT_MS);
  const int status = cmd_ask(
      c->a->address, "PUT", c->a->force ? CONFIG_ROUTE "?force=true" : CONFIG_ROUTE, body, &answer);
  if (status < 0)
    return cmd_fail(CAUSE_UNREACHABLE,
                    "The change has reached all hosts or none; `kofn config get` shows which.");
  if (status != 200) return cmd_answer_fail(status, answer, "nothing has changed");
  change_diff_print(stdout, diff);
  cmd_report(diff);
  cmd_report(answer);
  return hosts_print(json_object_get(answer, "hosts"));
}

/* ---- the commands ---- */

int cmd_config_set(const struct cmd_args *a) {
  _cleanup_(change_free) struct change c = {a};
  const bool unsets = strcmp(a->verb, "unset") == 0;
  struct config_error e;
  for (char **word = a->words; !unsets && *word; word++)
    if (!strchr(*word, '='))
      return cmd_misused("config", "`set` takes FIELD=VALUE, as in server.log_level=debug");
  int result = change_begin(&c);
  for (char **word = a->words; result == CMD_OK && *word; word++) {
    const size_t len = strcspn(*word, "=");
    _cleanup_free_ char *path = xmemdup(*word, len);
    if (!unsets)
      result = change_set(&c, path, *word + len + 1);
    else if (tree_remove(c.fields, *word, &e) < 0)
      result = cmd_fail(CAUSE_NOT_FOUND, "kofn: %s", e.text);
  }
  return result == CMD_OK ? change_commit(&c) : result;
}

static int all_print(const struct change *c) {
  json_auto_t *shown = json_object();
  printf("# The cluster keeps this configuration. It was last changed at %s.\n",
         time_iso(version_time(text_of(c->before, "version"))).text);
  tree_foreach(leaf, c->fields) {
    const char *text = json_is_string(leaf->value) ? json_string_value(leaf->value) : "(file)";
    if (leaf->field->type == FIELD_SECRET) text = "(secret)";
    json_object_set_new(shown, leaf->path, json_string(text));
    printf("%s=", leaf->path);
    print_text(text);
    putchar('\n');
  }
  cmd_report_new(
      json_pack("{s:O, s:s}", "fields", shown, "version", text_of(c->before, "version")));
  return CMD_OK;
}

int cmd_config_get(const struct cmd_args *a) {
  _cleanup_(change_free) struct change c = {a};
  _cleanup_(byte_writer_free) struct byte_writer bytes = {.max = VERSION_BYTES_MAX};
  struct tree_leaf leaf;
  int result = change_begin(&c);
  if (result == CMD_OK && !a->words[0]) return all_print(&c);
  if (result == CMD_OK) result = leaf_reach(&c, a->words[0], &leaf);
  if (result != CMD_OK) return result;
  /* A secret is the same to its reader, whether it was given as a text or in a file. */
  const json_t *in_file =
      leaf.field->type == FIELD_SECRET ? json_object_get(leaf.item, leaf.field[1].name) : nullptr;
  json_auto_t *usual = json_string(leaf.field->def);
  const json_t *value = leaf.value ?: json_is_object(in_file) ? in_file : usual;
  if (!value || !tree_value_bytes(value, &bytes))
    return cmd_fail(CAUSE_NOT_FOUND, "kofn: %s is not set; `kofn config get` lists what is",
                    a->words[0]);
  const struct slice text = trim_line_end(slice_of(bytes.data, bytes.len));
  printf("%.*s\n", (int)text.len, text.len ? (const char *)text.data : "");
  cmd_report_new(json_pack("{s:o*}", "value", json_stringn((const char *)text.data, text.len)));
  return CMD_OK;
}
