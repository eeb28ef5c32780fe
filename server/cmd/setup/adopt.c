/* adopt.c: `kofn config adopt`, `import` and `export` move a configuration between files and the
 * cluster. */
#include <errno.h>
#include <libgen.h>
#include <sys/stat.h>

#include "config/base/alloc.h"
#include "config/util/clock.h"
#include "server/client/answer.h"
#include "server/cmd/change.h"
#include "server/cmd/setup/install.h"
#include "server/managed/serve.h"

#define FETCH_MS 5000

/* Reads a whole configuration, and returns the host's part. The cluster's stays in *ret_fields. */
static json_t *file_split(const char *path, json_t **ret_fields, struct config_error *e) {
  _cleanup_free_ char *folder = xmemdup(path, strlen(path));
  *ret_fields = tree_load(path, e);
  if (tree_is_managed(*ret_fields))
    config_refuse(e, "%.800s has only one host's part, because the cluster keeps the rest already",
                  path);
  else if (*ret_fields)
    return install_split(*ret_fields, dirname(folder), e);
  return nullptr;
}

/* ---- adopt ---- */

/* Takes the version of the hosts that have gone first. A silent one might be among them. */
static int version_find(const struct config *s, json_t **ret_version) {
  struct config_error e, silence = {""};
  for (const struct config_host *h = s->hosts; h < s->hosts + s->host_count && !*ret_version; h++) {
    json_auto_t *answer = nullptr;
    if (h != config_self(s) &&
        call_fetch(h->address, secrets_of(s), nullptr, FETCH_MS, &answer, &e) < 0)
      silence = e;
    *ret_version = json_incref(json_object_get(answer, "version"));
  }
  if (*ret_version || !silence.text[0]) return CMD_OK;
  return cmd_fail(CAUSE_UNAVAILABLE, "kofn: %s; all hosts must be online, and run this release",
                  silence.text);
}

static int adopt_run(const struct cmd_args *a, struct files *f, const struct config *s) {
  json_auto_t *fields = nullptr, *version = nullptr;
  json_auto_t *own = file_split(f->config, &fields, &f->error);
  if (!own) return cmd_refuse(&f->error);
  if (!json_object_size(json_object_get(fields, "cluster")) || !s->cluster.secret_len)
    return cmd_fail(CAUSE_REFUSED, "kofn: give %s a cluster.secret first", f->config);
  snprintf(f->state_dir, sizeof f->state_dir, "%s", s->server.state_dir);
  for (unsigned i = 0; i < config_self(s)->drive_count; i++)
    if (!install_check_disk(f, config_self(s)->drives[i].path)) return cmd_refuse(&f->error);
  const int result = version_find(s, &version);
  if (result != CMD_OK) return result;
  if (!version) version = version_new(fields, realtime_ms());
  json_auto_t *diff = tree_diff(fields, json_object_get(version, "fields"));
  if (change_diff_print(a->force ? stdout : cmd_errors(), diff) && !a->force)
    return cmd_fail(CAUSE_CONFLICT,
                    "kofn: the cluster's configuration differs from this file, so those fields "
                    "would change for this host; --force accepts that");
  if (!install_version(f, version) || !install_file(f, own, s->server.host))
    return cmd_refuse(&f->error);
  tree_foreach(leaf, json_object_get(version, "fields")) {
    if (field_names_file(leaf->field) && json_is_string(leaf->value))
      printf("Each host goes on reading its own %s.\n", json_string_value(leaf->value));
  }
  printf(
      "The cluster now keeps the configuration, with the files in %s that it names.\n"
      "Restart this host%s.\n",
      f->dir, s->host_count > 1 ? ", and then do both on the next one" : "");
  return CMD_OK;
}

int cmd_config_adopt(const struct cmd_args *a) {
  _cleanup_free_ char *path = realpath(a->words[0] ? a->words[0] : CMD_CONFIG_PATH, nullptr);
  struct files f = {0};
  _cleanup_(config_freep) struct config *s = nullptr;
  if (config_load(path ?: a->words[0] ?: CMD_CONFIG_PATH, &s, &f.error) < 0)
    return cmd_refuse(&f.error);
  if (!path || !files_name(&f, dirname(path))) return cmd_misused("config", "FILE must be a file");
  snprintf(f.config, sizeof f.config, "%s", s->file);
  return adopt_run(a, &f, s);
}

/* ---- import and export ---- */

int cmd_config_import(const struct cmd_args *a) {
  static const char *const kept[] = {"secret", "secret_file", "second_secret",
                                     "second_secret_file"};
  _cleanup_(change_free) struct change c = {a};
  json_auto_t *fields = nullptr;
  struct config_error e;
  int result = change_begin(&c);
  if (result != CMD_OK) return result;
  json_auto_t *inside = json_sprintf("%s/" MANAGED_FILE, a->words[0]);
  const bool is_folder = inside && access(json_string_value(inside), F_OK) == 0;
  json_auto_t *own = file_split(is_folder ? json_string_value(inside) : a->words[0], &fields, &e);
  if (!own) return cmd_refuse(&e);
  json_t *cluster = json_object_get(fields, "cluster");
  if (!cluster) json_object_set_new(fields, "cluster", cluster = json_object());
  for (size_t i = 0; i < ARRAY_LEN(kept); i++) {
    json_object_del(cluster, kept[i]);
    json_object_set(cluster, kept[i],
                    json_object_get(json_object_get(c.fields, "cluster"), kept[i]));
  }
  json_auto_t *diff = tree_diff(c.fields, fields);
  json_decref(c.fields);
  c.fields = TAKE(fields);
  if (!a->yes && json_array_size(json_object_get(diff, "removed"))) {
    change_diff_print(stdout, diff);
    if (!cmd_confirmed("config")) return CMD_REFUSED;
  }
  return change_commit(&c);
}

int cmd_config_export(const struct cmd_args *a) {
  _cleanup_(change_free) struct change c = {a};
  struct config_error e;
  const int result = change_begin(&c);
  if (result != CMD_OK) return result;
  json_auto_t *cluster = cmd_ask_ok(a->address, "GET", "/admin/v1/cluster");
  if (!cluster) return CMD_FAILED;
  json_auto_t *whole = tree_parse("the cluster", slice_str(text_of(cluster, "topology")), &e);
  if (!whole) return cmd_refuse(&e);
  json_object_update_recursive(whole, c.fields);
  if (mkdir(a->words[0], 0700) < 0)
    return cmd_fail(errno == EEXIST ? CAUSE_CONFLICT : CAUSE_REFUSED,
                    "kofn: cannot create the folder %s: %s", a->words[0], err_words(-errno));
  if (version_unpack(whole, a->words[0], &e) < 0) return cmd_fail(CAUSE_FAILED, "kofn: %s", e.text);
  printf("Wrote %s/" MANAGED_FILE
         " and the files that it names. They hold the cluster's secrets.\n",
         a->words[0]);
  tree_foreach(leaf, c.fields) {
    if (field_names_file(leaf->field) && json_is_string(leaf->value))
      printf("It lacks %s, of which each host has its own.\n", json_string_value(leaf->value));
  }
  return CMD_OK;
}
