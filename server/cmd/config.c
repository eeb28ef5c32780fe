/* config.c: `kofn config check|print FILE` and `kofn config fields`. */
#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/codec.h"
#include "codec/xor/blocks.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "config/base/next_step.h"
#include "config/cluster_members.h"
#include "config/cluster_spread.h"
#include "config/schema.h"
#include "server/catalog/cluster/file.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"
#include "server/cmd/preflight.h"
#include "server/host/capacity.h"
#include "server/identity/users.h"
#include "server/tls/tls.h"
#include "server/volumes/notes.h"
#include "storage/cluster/file_system.h"
#include "storage/cluster/moved.h"
#include "storage/cluster/stored.h"
#include "storage/protocol/survival.h"

#define SERVICE_DIR "/etc/kofn/"
#define WHO_BYTES 128

/* Which XOR loops there are is known to the codec, and whether they run here to the CPU. */
static int check_xor_kernel(const struct config *s, struct config_error *err) {
  char known[256] = "auto", place[128] = "environment: KOFN_CODEC_XOR_KERNEL";
  const char *name = s->codec.xor_kernel;
  if (strcmp(name, "auto") == 0) return 0;
  for (unsigned i = 0; xor_kernel_at(i); i++) {
    if (strcmp(name, xor_kernel_at(i)) == 0) return 0;
    size_t len = strlen(known);
    snprintf(known + len, sizeof known - len, ", %s", xor_kernel_at(i));
  }
  if (s->codec.xor_kernel_line > 0)
    snprintf(place, sizeof place, "%d: codec.xor_kernel", s->codec.xor_kernel_line);
  return reason_write(ERR_CONFIG, err->text, sizeof err->text,
                      "%s%s%s: \"%s\" is not an XOR kernel of this CPU (%s)",
                      s->codec.xor_kernel_line > 0 ? s->file : "",
                      s->codec.xor_kernel_line > 0 ? ":" : "", place, name, known);
}

int cmd_check_pools(const struct config *s, struct config_error *err) {
  for (unsigned i = 0; i < s->pool_count; i++) {
    const struct config_pool *p = &s->pools[i];
    int technique = technique_find(p->technique);
    struct profile profile = {.technique = (uint8_t)(technique < 0 ? 0 : technique),
                              .k = (uint8_t)p->k,
                              .m = (uint8_t)p->m,
                              .unit_bytes = p->stripe_unit_bytes};
    char why[256];
    if (technique >= 0 && codec_check(&profile, why, sizeof why) == 0) continue;
    if (technique < 0) snprintf(why, sizeof why, "there is no technique `%s`", p->technique);
    return reason_write(ERR_CONFIG, err->text, sizeof err->text, "%s:%d: pools[%u].technique: %s",
                        s->file ? s->file : "(no file)", p->line, i, why);
  }
  return check_xor_kernel(s, err);
}

static void print_warning(const char *words) {
  printf("warning: %s\n", words);
  cmd_report_item("warnings", json_string(words));
}

static void describe_pool(const struct map_pool *p, const char *words) {
  cmd_report_item("pools",
                  json_pack("{s:s, s:i, s:i, s:i, s:s}", "name", p->name, "k", p->profile.k, "m",
                            p->profile.m, "drives", p->drive_count, "survives", words));
  printf("pool `%s`: %u+%u %s on %u drives, W %u, R %u: %s\n", p->name, p->profile.k, p->profile.m,
         technique_name(p->profile.technique), p->drive_count, p->w, p->r, words);
}

static void describe_first_start(const struct config *s, const struct cluster_map *map) {
  for (unsigned i = 0; i < map->pool_count; i++) {
    char words[SURVIVAL_WORDS_BYTES_MAX];
    cluster_map_survival(map, i, words, sizeof words);
    describe_pool(&map->pools[i], words);
  }
  printf(
      "These figures apply to a new cluster. One that has grown to this layout, or whose drives "
      "share disks, may survive fewer failures; see `kofn status`.\n");
  for (unsigned i = MAP_POOL_SYSTEM + 1; spread_is_asked(s) && i < map->pool_count; i++)
    if (!spread_is_safe(map, &map->pools[i]))
      printf(
          "Pool `%s` does not survive the loss of a host, so only a cluster that already has this "
          "pool accepts the file. The pool then stays on its drives, unless the file lists "
          "others.\n",
          map->pools[i].name);
}

static void describe_stored(const struct config *s, const struct cluster_map *map,
                            const struct placement *layout) {
  _cleanup_(cluster_map_freep) struct cluster_map *wanted = nullptr;
  struct config_error why;
  struct drive_facts drives[MAP_DRIVES_MAX] = {};
  const struct config_host *self = config_self(s);
  const int host = cluster_map_match_host(map, self);
  for (unsigned i = 0; host >= 0 && i < self->drive_count; i++) {
    const int d = cluster_map_match_drive(map, (unsigned)host, self->drives[i].name);
    if (d >= 0) drives[d].disks = file_system_disks(self->drives[i].path);
  }
  for (unsigned i = 0; i < map->pool_count; i++) {
    char words[SURVIVAL_WORDS_BYTES_MAX];
    if (pool_is_removed(map, i)) continue;
    survival_describe(map, layout, i, drives, words);
    describe_pool(&map->pools[i], words);
  }
  printf("These figures apply to the layout that this host has stored.\n");
  if (s->cluster.managed) return; /* Its file has the members of the day it joined. */
  if (cluster_map_merge(map, s, &wanted, &why) < 0) {
    print_warning(sentence_of("`kofn cluster apply` would refuse the file: %s", why.text).text);
    return;
  }
  _cleanup_free_ char *file = cluster_map_canonical(wanted), *runs = cluster_map_canonical(map);
  if (file && runs && strcmp(file, runs) != 0)
    printf("The file differs from it, and `kofn cluster plan` says what an apply would change.\n");
}

static void warn_of_capacity(const struct config *s, const struct cluster_map *map) {
  struct machine machine;
  struct capacity capacity;
  char words[CAPACITY_WORDS_BYTES_MAX];
  machine_now(&machine);
  capacity_plan(s, map, &machine, &capacity);
  if (capacity_warning(&capacity, &machine, words)) print_warning(words);
}

static void config_describe_tls(const struct config *s, struct tls *tls) {
  for (unsigned i = 0; i < s->server.tls_count; i++) {
    struct tls_cert_state state;
    tls_certs_state(tls->certs, i, time(nullptr), &state);
    printf("certificate %s: valid until %s\n", s->server.tls[i].cert_file, state.not_after);
    if (state.warning[0]) print_warning(state.warning);
  }
}

static int config_check(const struct config *s, const struct cluster_map *map, struct tls *tls,
                        struct config_error *e) {
  int err = catalog_file_check(s->server.catalog_file, e);
  if (err < 0) return err;
  _cleanup_(cluster_map_freep) struct cluster_map *stored = nullptr;
  const struct placement *layout = nullptr;
  const bool started = stored_layout(s, map, &stored, &layout) == 0;
  err = preflight_config(s, e);
  if (err == 0) err = preflight_secrets(s, !started, print_warning, e);
  if (err == 0) err = preflight_machine(s, started, print_warning, e);
  log_level_set(LOG_ERROR); /* The checks of a start would log its warnings. */
  if (err == 0 && (started || preflight_is_its_machine(s)))
    err = stored_check_start(s, map, print_warning, e);
  if (err == 0) {
    const char *self = map->hosts[map->self].id;
    printf("%s: cluster `%s`: %s, %s, this host is `%s`\n", s->file, map->name,
           plural_words(map->host_count, "host").text, plural_words(map->drive_count, "drive").text,
           self);
    if (started)
      describe_stored(s, stored, layout);
    else
      describe_first_start(s, map);
    config_describe_tls(s, tls);
    warn_of_capacity(s, map);
    cmd_report_item("warnings", nullptr);
    cmd_report_new(json_pack("{s:s, s:s, s:i, s:i}", "cluster", map->name, "host", self, "hosts",
                             map->host_count, "drives", map->drive_count));
  }
  placement_free(layout);
  return err;
}

/* Prints the configuration, and then as comments what a start on this machine would derive from
 * it. */
static void print_all(const struct config *s, const struct cluster_map *map) {
  struct machine machine;
  struct capacity capacity;
  char words[CAPACITY_WORDS_BYTES_MAX];
  config_print(s, stdout);
  machine_now(&machine);
  capacity_plan(s, map, &machine, &capacity);
  capacity_words(&capacity, &machine, words);
  printf("# %s\n# it accepts up to %u client connections\n", words, capacity.connections_max);
  if (capacity_warning(&capacity, &machine, words)) printf("# warning: %s\n", words);
}

/* config/package/pages.py makes the page kofn.yaml(5) of the JSON. */
int cmd_config_fields(const struct cmd_args *a) {
  const char *word = a->words[0] ? a->words[0] : "";
  json_auto_t *found = json_array();
  for (unsigned i = 0; i < schema_field_count; i++) {
    const struct field *f = &schema_fields[i];
    char path[SCHEMA_PATH_BYTES_MAX], range[SCHEMA_RANGE_BYTES_MAX];
    const int index = schema_sections[f->section].is_list ? 0 : -1;
    place_path(&(struct place){.section = f->section, .index = index, .field = f->name}, path);
    if (!strcasestr(path, word)) continue;
    schema_range(f, range);
    json_array_append_new(
        found, json_pack("{s:s, s:s*, s:b, s:s, s:s}", "name", path, "default", f->def, "required",
                         f->required, "meaning", f->words, "range", range));
    if (!a->json)
      printf("%s%s%s%s\n    %s (%s)\n", path, f->def ? ": " : "", f->def ? f->def : "",
             f->required ? " (required)" : "", f->words, range);
  }
  const bool any = json_array_size(found) > 0;
  if (any && a->json) print_json(found);
  if (any) return CMD_OK;
  return cmd_fail(CAUSE_NOT_FOUND,
                  "kofn config: no field is named `%s`; `kofn config fields` lists all", word);
}

/* Root can read every file, so it checks as the user that the host will run as: the named one, or
 * the owner of the state directory. `who` gets the words for that, unless nothing changes. */
static int become_service(const struct config *s, const char *name, char who[WHO_BYTES],
                          struct config_error *e) {
  const struct passwd *user = nullptr;
  struct stat st = {.st_uid = geteuid()};
  if (name && !(user = getpwnam(name)))
    return start_refuse(e, "there is no user `%s`; see `kofn help config`", name);
  if (!name && geteuid() == 0 && stat(s->server.state_dir, &st) == 0) user = getpwuid(st.st_uid);
  const uid_t uid = user ? user->pw_uid : st.st_uid;
  const gid_t gid = user ? user->pw_gid : st.st_gid;
  if (uid == geteuid()) return 0;
  if ((user ? initgroups(user->pw_name, gid) : setgroups(0, nullptr)) < 0 || setgid(gid) < 0 ||
      setuid(uid) < 0)
    return start_refuse(e, "cannot act as uid %u: %s; see `kofn help config`", (unsigned)uid,
                        err_words(-errno));
  snprintf(who, WHO_BYTES, "checked as user %s (uid %u)%s", user ? user->pw_name : "without a name",
           (unsigned)uid, name ? "" : ", who owns server.state_dir");
  return 0;
}

/* A draft may lie where only root reads it, but the service's own file may not. */
static int check_readable(const char *path, const char *real_path, struct config_error *e) {
  if (access(real_path, R_OK) == 0) return 0;
  snprintf(e->text, sizeof e->text, "%s: %.700s", path, next_file_error(-errno, path).text);
  if (strncmp(real_path, SERVICE_DIR, strlen(SERVICE_DIR)) == 0) return ERR_CONFIG;
  print_warning(sentence_of("the host's user cannot read %s", e->text).text);
  return 0;
}

/* Loads the file, and then once more as the host's user. The caller frees *s after an error too. */
static int load_as_service(const char *path, const char *user, char who[WHO_BYTES],
                           struct config **s, struct config_error *e) {
  char *text, real_path[PATH_MAX];
  size_t len;
  int err = config_read_text(path, &text, &len, e);
  if (err < 0) return err;
  const bool is_file = realpath(path, real_path) != nullptr;
  err = config_from_text(path, slice_of(text, len), s, e);
  if (err == 0) err = become_service(*s, user, who, e);
  if (err == 0 && who[0]) {
    config_free(TAKE(*s));
    err = config_from_text(path, slice_of(text, len), s, e);
    if (err == 0 && is_file) err = check_readable(path, real_path, e);
  }
  explicit_bzero(text, len);
  free(text);
  return err;
}

int cmd_config(const struct cmd_args *a) {
  const char *path = a->words[0] ? a->words[0] : CMD_CONFIG_PATH;
  const bool check = strcmp(a->verb, "check") == 0;
  _cleanup_(config_freep) struct config *s = nullptr;
  _cleanup_(cluster_map_freep) struct cluster_map *map = nullptr;
  struct tls *tls = nullptr;
  struct config_error e = {""};
  char who[WHO_BYTES] = "";
  int err = check ? load_as_service(path, a->user, who, &s, &e) : config_load(path, &s, &e);
  if (err == 0 && check) moved_drives_recognise(s);
  if (err == 0) err = cluster_map_build(s, &map, &e);
  if (err == 0) err = cmd_check_pools(s, &e);
  if (err == 0) err = users_check_config(s, &e);
  if (err == 0) err = tls_new(s, &tls, &e);
  if (err == 0 && check) err = config_check(s, map, tls, &e);
  if (err == 0 && !check) print_all(s, map);
  if (err == 0 && who[0]) printf("The files were %s.\n", who);
  if (err < 0) advice_print(ADVICE_FIELDS, "%s%s%s", e.text, who[0] ? "; " : "", who);
  tls_free(tls);
  return err < 0 ? CMD_REFUSED : CMD_OK;
}
