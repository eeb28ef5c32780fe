/* init.c: `kofn init` writes the configuration and the secrets of a new cluster.
 *
 *   hosts and drives, given or asked for -> a pool -> the secrets -> the file -> what to do next */
#include <stdlib.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/machine.h"
#include "config/schema.h"
#include "config/util/clock.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/change.h"
#include "server/cmd/preflight.h"
#include "server/cmd/setup/install.h"
#include "server/cmd/setup/offer.h"
#include "server/managed/invitation.h"

#define LINE_BYTES 8192
#define TRIAL_SECRET "stands-in-for-a-secret"

struct init {
  const struct cmd_args *a;
  bool terminal, asked; /* A person can answer, and has been asked for hosts or drives. */
  char machine[HOST_NAME_MAX + 1];
  struct sketch sketch;
  struct offer pool;
  struct files files;
};

static int refuse(const struct config_error *e) {
  fflush(stdout);
  return cmd_misused("init", "%s", e->text);
}

/* ---- questions ---- */

/* Asks until `take` accepts the answer. An empty one stands for `usual`. Returns false at the end
 * of the input. */
static bool ask(struct init *in, const char *question, const char *usual,
                bool (*take)(struct init *in, const char *answer)) {
  char line[LINE_BYTES];
  for (;;) {
    printf(usual[0] ? "%s [%s]: " : "%s%s: ", question, usual);
    fflush(stdout);
    if (!fgets(line, sizeof line, stdin)) break;
    const char *answer = line[strspn(line, " \t\r\n")] ? line : usual;
    if (!answer[0]) continue;
    if (take(in, answer)) return true;
    printf("  %s\n", in->sketch.error.text);
  }
  fprintf(stderr, "\nkofn init: nothing was written\n");
  return false;
}

static bool take_hosts(struct init *in, const char *answer) {
  json_t *drives = json_copy(in->sketch.drives);
  const bool taken = sketch_add_hosts(&in->sketch, answer);
  const bool ok = taken && json_array_size(in->sketch.hosts);
  if (taken && !ok) snprintf(in->sketch.error.text, sizeof in->sketch.error.text, "name a host");
  if (!ok) json_array_clear(in->sketch.hosts);
  json_decref(ok ? drives : in->sketch.drives);
  if (!ok) in->sketch.drives = drives;
  return ok;
}

static bool take_drives(struct init *in, const char *answer) {
  snprintf(in->sketch.error.text, sizeof in->sketch.error.text, "name a directory");
  if (sketch_add_drives(&in->sketch, answer) && json_array_size(in->sketch.drives)) return true;
  json_array_clear(in->sketch.drives);
  return false;
}

static bool take_pool(struct init *in, const char *answer) {
  char *plus, *end = nullptr;
  const unsigned long k = strtoul(answer, &plus, 10);
  plus += strspn(plus, " ");
  const unsigned long m = *plus == '+' ? strtoul(plus + 1, &end, 10) : 0;
  if (end && end > plus + 1 && !end[strspn(end, " \t\r\n")] && k >= 1 && k <= MAP_SLOTS_MAX &&
      m <= MAP_SLOTS_MAX)
    return offer_make(&in->sketch, (struct shape){(unsigned)k, (unsigned)m}, &in->pool) == 0;
  return reason_write(false, in->sketch.error.text, sizeof in->sketch.error.text,
                      "a pool is K+M, such as 4+2: K chunks of data and M of parity, %d at most",
                      MAP_SLOTS_MAX);
}

/* ---- hosts, drives and the pool ---- */

static int init_gather(struct init *in) {
  const struct cmd_args *a = in->a;
  struct sketch *s = &in->sketch;
  bool ok = true;
  for (const struct cmd_given *g = a->given; ok && g < a->given + a->given_count; g++) {
    if (g->option == CMD_AT(hosts)) ok = sketch_add_hosts(s, g->value);
    if (g->option == CMD_AT(drives)) ok = sketch_add_drives(s, g->value);
  }
  for (char **word = a->words; ok && *word; word++)
    ok = strchr("/.~", **word) ? sketch_add_drives(s, *word) : sketch_add_hosts(s, *word);
  if (!ok) return refuse(&s->error);
  if (a->hosts && !json_array_size(s->hosts)) return cmd_misused("init", "--hosts names no host");
  in->asked = in->terminal && (!json_array_size(s->hosts) || sketch_host_without_drives(s));
  if (!json_array_size(s->hosts) && !in->terminal && !sketch_add_hosts(s, in->machine))
    return refuse(&s->error);
  if (!json_array_size(s->hosts) &&
      !ask(in, "Hosts, by the names or addresses at which they reach each other", in->machine,
           take_hosts))
    return CMD_REFUSED;
  const char *bare = sketch_host_without_drives(s);
  if (bare && !in->terminal)
    return cmd_misused("init", "%s has no drive; try `kofn init n1 n2 n3 /srv/kofn/d1`", bare);
  if (bare && !ask(in, "Drives of each host: an empty directory on each disk, such as /srv/kofn/d1",
                   "", take_drives))
    return CMD_REFUSED;
  return CMD_OK;
}

static int init_choose_pool(struct init *in) {
  struct offer offers[OFFERS_MAX];
  char usual[24];
  const unsigned count = offers_find(&in->sketch, offers);
  if (!count) return refuse(&in->sketch.error);
  in->pool = offers[0];
  snprintf(usual, sizeof usual, "%u+%u", in->pool.shape.k, in->pool.shape.m);
  if (in->a->pool && !take_pool(in, in->a->pool)) {
    fprintf(stderr, "kofn init: --pool %s: %s; %s would fit\n", in->a->pool, in->sketch.error.text,
            usual);
    return advice_help("init");
  }
  if (!in->a->pool) offers_print(offers, count, in->pool.shape.m ? "recommended" : "");
  if (!in->a->pool && in->asked && count > 1 && !ask(in, "Pool", usual, take_pool))
    return CMD_REFUSED;
  bool shown = false;
  for (unsigned i = 0; !in->a->pool && i < count; i++)
    shown =
        shown || (offers[i].shape.k == in->pool.shape.k && offers[i].shape.m == in->pool.shape.m);
  if (!shown) offers_print(&in->pool, 1, "");
  printf("The pool is %u+%u, which cannot be changed after the first start%s.\n", in->pool.shape.k,
         in->pool.shape.m,
         in->a->pool || in->asked || count == 1 ? "" : "; --pool chooses another");
  if (!in->pool.shape.m) printf("WARNING: it has no redundancy, so a failed disk loses data.\n");
  return CMD_OK;
}

/* ---- the files ---- */

/* Returns the file for the caller to free. `server` comes last, so that lines can be
 * appended to it. With `secret`, the text has that in place of the files of the secrets. */
static char *init_text(const struct init *in, const char *host_id, const char *secret) {
  const struct files *f = &in->files;
  bool v6 = false;
  char *text = nullptr;
  size_t len = 0;
  FILE *out = alloc_checked(open_memstream(&text, &len));
  for (size_t i = 0; i < json_array_size(in->sketch.hosts); i++)
    v6 = v6 || strchr(text_of(json_array_get(in->sketch.hosts, i), "name"), ':');
  fputs(
      "# Use this same file on all hosts. `kofn config fields` lists all settings.\n"
      "# After the first start, change hosts and pools here and run `kofn cluster apply` on it.\n"
      "cluster: {name: ",
      out);
  sketch_print_text(in->sketch.cluster_name, out);
  fputs(secret ? ", secret: " : ", secret_file: ", out);
  sketch_print_text(secret ? secret : f->secret, out);
  fputs("}\n", out);
  sketch_print(&in->sketch, in->pool.shape, out);
  fputs("users:\n  - {name: root, access_key: " FILES_ROOT_KEY, out);
  fputs(secret ? ", secret_key: " : ", secret_key_file: ", out);
  sketch_print_text(secret ? secret : f->root_key, out);
  fprintf(out, "}\nserver:\n  s3_listen: \"%s:%d\"\n", v6 ? "" : "0.0.0.0", in->sketch.s3_port);
  if (f->state_dir[0]) {
    fputs("  state_dir: ", out);
    sketch_print_text(f->state_dir, out);
    fputc('\n', out);
  }
  if (host_id) fprintf(out, "  host: '%s'\n", host_id);
  return alloc_checked(fclose(out) == 0 ? text : nullptr);
}

/* Checks the file as `kofn config check` will on this host, before anything is written. */
static int init_check_host(const struct init *in, const struct config_host *host) {
  _cleanup_(config_freep) struct config *c = nullptr;
  struct config_error e = {"out of memory"};
  _cleanup_free_ char *text = init_text(in, host->id, TRIAL_SECRET);
  fflush(stdout);
  if (config_from_text(in->files.config, slice_str(text), &c, &e) < 0) return refuse(&e);
  if (preflight_config(c, &e) == 0) return CMD_OK;
  return cmd_misused("init",
                     "%s could not start: %s. The port after a host is for the other hosts, "
                     "not for clients; leave it out to get 9001",
                     host->address, e.text);
}

static void print_warning(const char *words) {
  printf("warning: %s\n", words);
}

/* Reads the file as a host would, with the secrets that were there before. */
static bool init_write(struct init *in, const struct config *c) {
  struct files *f = &in->files;
  _cleanup_(config_freep) struct config *checked = nullptr;
  _cleanup_free_ char *trial = init_text(in, c->hosts[0].id, nullptr);
  _cleanup_free_ char *text = init_text(in, nullptr, nullptr);
  snprintf(f->error.text, sizeof f->error.text, "out of memory");
  return files_write_secrets(f) &&
         config_from_text(f->config, slice_str(trial), &checked, &f->error) == 0 &&
         preflight_secrets(checked, true, print_warning, &f->error) == 0 &&
         files_write_config(f, text);
}

/* ---- what to do next ---- */

static void print_word(const char *before, const char *word) {
  fputs(before, stdout);
  print_shell_word(stdout, word);
}

static bool same_drives(const struct config_host *a, const struct config_host *b) {
  bool same = a->drive_count == b->drive_count;
  for (unsigned i = 0; same && i < a->drive_count; i++)
    same = strcmp(a->drives[i].path, b->drives[i].path) == 0;
  return same;
}

static void print_directories(const struct init *in, const struct config *c) {
  bool alike = true;
  for (unsigned i = 1; i < c->host_count; i++) alike = alike && same_drives(c->hosts, &c->hosts[i]);
  printf("\nMount the disks%s, and create the drives' directories if they are missing:\n",
         c->host_count > 1 ? " on every host" : "");
  for (const struct config_host *h = c->hosts; h < c->hosts + (alike ? 1 : c->host_count); h++) {
    printf(in->files.for_service ? "  install -d -o kofn -g kofn -m 750" : "  mkdir -p");
    for (unsigned i = 0; i < h->drive_count; i++) print_word(" ", h->drives[i].path);
    printf(alike ? "\n" : "   # on %s\n", h->id);
  }
}

static void print_next(const struct init *in, const struct config *c) {
  const struct files *f = &in->files;
  const struct config_host *own =
      c->host_count == 1 ? c->hosts : config_host_of_machine(c, nullptr);
  const bool service = f->for_service && strcmp(f->dir, FILES_DIR) == 0;
  print_directories(in, c);
  if (c->host_count > 1) {
    printf("Copy the three files to the other hosts%s:\n  for host in",
           service ? ", after installing kofn there" : "");
    for (unsigned i = 0; i < c->host_count; i++) {
      const char *name = text_of(json_array_get(in->sketch.hosts, i), "name");
      if (&c->hosts[i] != own) printf(strchr(name, ':') ? " '[%s]'" : " %s", name);
    }
    print_word("; do scp ", f->dir);
    print_word("/{kofn.yaml,secret,root.key} $host:", f->dir);
    printf("/; done\n");
  }
  printf("Start %s:\n", c->host_count > 1 ? "every host, in any order" : "it");
  if (service)
    printf("  systemctl enable --now kofn");
  else
    print_word("  kofn server --config ", f->config);
  printf("\nS3 is then on port %d of all addresses, with the access key " FILES_ROOT_KEY
         " and the secret in\n%s. `kofn status` shows the cluster's health.\n",
         in->sketch.s3_port, f->root_key);
  if (c->host_count > 1)
    puts("\nTo have kofn do all this, repeat the command with --start --force.");
  if (!own)
    printf(
        "\nNo host has the address or the hostname of this machine, %s. A host that does not find\n"
        "itself by one of these needs a line `  host: ID` at the end of its kofn.yaml.\n",
        in->machine);
}

/* ---- --start ---- */

static bool start_install(struct init *in, const struct config_host *self) {
  struct files *f = &in->files;
  _cleanup_free_ char *text = init_text(in, nullptr, TRIAL_SECRET);
  json_auto_t *fields = tree_parse(f->config, slice_str(text), &f->error);
  json_auto_t *own = fields ? install_split(fields, f->dir, &f->error) : nullptr;
  unsigned formatted = 0;
  tree_foreach(leaf, fields) {
    char drawn[SECRET_HEX_BYTES];
    secret_draw(drawn);
    if (leaf->field->type == FIELD_SECRET)
      tree_put(leaf, json_stringn(drawn, FILES_SECRET_LEN));
    else if (strcmp(json_string_value(leaf->value), leaf->field->def ?: "") == 0)
      json_object_del(leaf->item, leaf->field->name);
  }
  for (unsigned i = 0; own && i < self->drive_count; i++)
    if (!install_drive(f, self->drives[i].path, &formatted)) return false;
  /* A new secret would cut this host off from its cluster, and lose its encryption keys. */
  if (formatted || files_have_run(f))
    return reason_write(
        false, f->error.text, sizeof f->error.text,
        "this machine has the drives or the state (%.800s) of a cluster; empty them "
        "to start a new one",
        files_state_dir(f));
  json_auto_t *version = own ? version_new(fields, realtime_ms()) : nullptr;
  if (!version || !install_version(f, version)) return false;
  return install_file(f, own, self->id) && install_start(f);
}

static int init_start(struct init *in, const struct config *c) {
  const bool one_machine = c->host_count == 1 || config_address_is_loopback(c->hosts[0].address);
  const struct config_host *self = one_machine ? c->hosts : config_host_of_machine(c, nullptr);
  if (!self)
    return cmd_misused("init",
                       "no host has the address or the hostname of this machine, %s; run this "
                       "on one of them, or name this one as %s=ADDRESS",
                       in->machine, in->machine);
  if (!start_install(in, self)) return cmd_refuse(&in->files.error);
  if (c->host_count > 1)
    puts("\nRun each of these on its host within an hour. Each token works once.");
  for (const struct config_host *h = c->hosts; h < c->hosts + c->host_count; h++) {
    if (h == self) continue;
    json_auto_t *name = alloc_checked(json_sprintf("%s=%s", h->id, h->address));
    _cleanup_free_ char *token =
        install_invite(&in->files, self->address, json_string_value(name), INVITATION_MS);
    if (!token) return cmd_fail(CAUSE_FAILED, "kofn: %s", in->files.error.text);
    printf("  kofn join %s   # on %s\n", token, h->id);
    cmd_report_item("tokens", json_pack("{s:s, s:s}", "host", h->id, "token", token));
  }
  printf(
      "\nS3 is then on port %d of all addresses, with the access key " FILES_ROOT_KEY
      ".\n"
      "`kofn config get users.root.secret_key` shows its secret, and `kofn status` the cluster's "
      "health.\n",
      in->sketch.s3_port);
  return CMD_OK;
}

/* ---- the command ---- */

static int init_consent(struct init *in) {
  if (in->a->force || in->a->dry_run || !files_need_consent(&in->files)) return CMD_OK;
  char line[16] = "";
  if (in->terminal) {
    printf("Careful: %s.\nType yes to write a new file and keep the old one beside it: ",
           in->files.error.text);
    fflush(stdout);
    if (fgets(line, sizeof line, stdin) && strncasecmp(line + strspn(line, " "), "yes", 3) == 0)
      return CMD_OK;
  }
  return cmd_misused("init",
                     "%s; nothing was written. --force writes a new file, and keeps the old one",
                     in->files.error.text);
}

static int init_finish(struct init *in, const struct config *c) {
  unsetenv("KOFN_SERVER_HOST"); /* It would make every check that of the same host. */
  for (unsigned i = 0; i < c->host_count; i++)
    if (init_check_host(in, &c->hosts[i]) != CMD_OK) return CMD_REFUSED;
  if (in->a->dry_run) {
    _cleanup_free_ char *text = init_text(in, nullptr, nullptr);
    printf("A dry run writes nothing. %s would be:\n\n%s", in->files.config, text);
    return CMD_OK;
  }
  if (in->a->start) return init_start(in, c);
  if (init_write(in, c)) {
    print_next(in, c);
    return CMD_OK;
  }
  return advice_print("see `kofn help init`", "kofn init: %s", in->files.error.text);
}

static int init_run(struct init *in) {
  _cleanup_(config_freep) struct config *c = nullptr;
  _cleanup_(cluster_map_freep) struct cluster_map *map = nullptr;
  if (in->a->start ? !install_name(&in->files, in->a->dir)
                   : !files_name(&in->files, in->a->dir ? in->a->dir : FILES_DIR))
    return refuse(&in->files.error);
  int result = init_consent(in);
  if (result == CMD_OK) result = init_gather(in);
  if (result == CMD_OK && sketch_choose_ports(&in->sketch))
    puts(
        "The drives share their disks with a MinIO, so kofn takes other ports. Compare the pool "
        "with\nMinIO's parity, which `mc admin info` shows; --pool chooses another.\n");
  if (result == CMD_OK) result = init_choose_pool(in);
  if (result != CMD_OK) return result;
  if (sketch_build(&in->sketch, in->pool.shape, &c, &map) < 0) return refuse(&in->sketch.error);
  return init_finish(in, c);
}

int cmd_init(const struct cmd_args *a) {
  struct init in = {a, !a->json && isatty(STDIN_FILENO)};
  in.sketch =
      (struct sketch){a->cluster_name ? a->cluster_name : "kofn", json_array(), json_array()};
  if (gethostname(in.machine, sizeof in.machine - 1) < 0) in.machine[0] = 0;
  const int result = init_run(&in);
  json_decref(in.sketch.hosts);
  json_decref(in.sketch.drives);
  return result;
}
