/* preflight.c: see preflight.h. */
#include "server/cmd/preflight.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "config/base/next_step.h"
#include "config/config.h"
#include "config/trim.h"
#include "server/fetch/fetch.h"
#include "server/s3/request/params.h"
#include "server/volumes/notes.h"
#include "storage/cluster/file_system.h"
#include "storage/drive/drive.h"
#include "storage/drive/index/reserve.h"
#include "storage/loop/listen.h"
#include "storage/rescue/denied.h"
#include "storage/rescue/index_link.h"

/* ---- listeners ---- */

struct listeners {
  struct port {
    const char *field, *address;
    char hostname[256];
    uint16_t number;
  } ports[5];
  unsigned count;
};

/* The console's default address is left out, because a host starts without it. */
static struct listeners listeners_of(const struct config *s) {
  const bool own_console = strcmp(s->server.console_listen, CONFIG_CONSOLE_LISTEN) != 0;
  const char *const all[][2] = {
      {"s3_listen", s->server.s3_listen},
      {"s3_tls_listen", s->server.s3_tls_listen},
      {"admin_listen", s->server.admin_listen},
      {"peer_listen", s->host_count > 1 ? s->server.peer_listen : nullptr},
      {"console_listen", own_console ? s->server.console_listen : nullptr}};
  struct listeners l = {.count = 0};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) {
    struct port *p = &l.ports[l.count];
    *p = (struct port){.field = all[i][0], .address = all[i][1]};
    l.count += p->address && config_parse_address(p->address, p->hostname, &p->number) == 0;
  }
  return l;
}

static bool is_everywhere(const struct port *p) {
  return !p->hostname[0] || strcmp(p->hostname, "0.0.0.0") == 0 || strcmp(p->hostname, "::") == 0;
}

static bool ports_overlap(const struct port *a, const struct port *b) {
  const struct port *wide = is_everywhere(a) ? a : b, *exact = wide == a ? b : a;
  return a->number == b->number && is_everywhere(wide) &&
         (wide->hostname[0] != '0' || !strchr(exact->hostname, ':'));
}

/* The kernel gives a client to the listener with the more exact address. The console shares its
 * port with no listener that covers its address. */
static bool ports_clash(const struct port *a, const struct port *b) {
  if (a->number != b->number) return false;
  if (strcmp(a->hostname, b->hostname) == 0 || (is_everywhere(a) && is_everywhere(b))) return true;
  return strcmp(a->field, "console_listen") == 0 && ports_overlap(a, b);
}

bool preflight_port_overlaps(const struct config *s, const char *address) {
  const struct listeners l = listeners_of(s);
  for (const struct port *a = l.ports; a < l.ports + l.count; a++)
    for (const struct port *b = l.ports; b < l.ports + l.count; b++)
      if (a != b && strcmp(a->address, address) == 0 && ports_overlap(a, b)) return true;
  return false;
}

static int check_ca(const char *kind, const char *name, const char *path, struct config_error *e) {
  const char *fault = fetch_check_ca(path);
  if (!fault) return 0;
  return start_refuse(e, "%s %s: cannot read a certificate from its ca_file %s: %s", kind, name,
                      path,
                      path && access(path, R_OK) < 0 ? next_file_error(-errno, path).text : fault);
}

int preflight_config(const struct config *s, struct config_error *ret_error) {
  const struct listeners l = listeners_of(s);
  for (const struct port *a = l.ports; a < l.ports + l.count; a++)
    for (const struct port *b = l.ports; b < a; b++)
      if (ports_clash(a, b))
        return start_refuse(ret_error, "server.%s: the port of %s is taken by server.%s (%s)",
                            a->field, a->address, b->field, b->address);
  return preflight_lists(s, ret_error);
}

int preflight_lists(const struct config *s, struct config_error *ret_error) {
  for (const struct config_webhook *w = s->webhooks; w < s->webhooks + s->webhook_count; w++)
    if (check_ca("webhook", w->name, w->ca_file, ret_error) < 0) return ERR_CONFIG;
  for (const struct config_remote *r = s->remotes; r < s->remotes + s->remote_count; r++) {
    if (check_ca("remote", r->name, r->ca_file, ret_error) < 0) return ERR_CONFIG;
    if (r->catalog_bucket && !s3_bucket_name_valid(slice_str(r->catalog_bucket)))
      return start_refuse(ret_error, "remote %s: catalog_bucket: no bucket can be called \"%s\"",
                          r->name, r->catalog_bucket);
  }
  for (const struct config_bucket *b = s->buckets; b < s->buckets + s->bucket_count; b++)
    if (!s3_bucket_name_valid(slice_str(b->name)))
      return start_refuse(
          ret_error, "buckets: no bucket can be called \"%s\": a name has " S3_BUCKET_NAME_RULE,
          b->name);
  for (unsigned i = 0; i < s->provider_count; i++) {
    const struct config_provider *p = &s->providers[i];
    if (check_ca("provider", p->name, p->ca_file, ret_error) < 0) return ERR_CONFIG;
    if (p->token_file && access(p->token_file, R_OK) < 0)
      return start_refuse(ret_error, "provider %s: cannot read its token_file %s: %s", p->name,
                          p->token_file, next_file_error(-errno, p->token_file).text);
  }
  return 0;
}

/* The host itself may have the port, so this tries only the address. */
static int check_addresses(const struct config *s, struct config_error *e) {
  const struct listeners l = listeners_of(s);
  for (const struct port *p = l.ports; p < l.ports + l.count; p++) {
    char any_port[sizeof p->hostname + 8];
    snprintf(any_port, sizeof any_port, "%.*s:0", (int)(strrchr(p->address, ':') - p->address),
             p->address);
    int err = listen_probe(any_port);
    if (err < 0)
      return start_refuse(e, "server.%s: cannot listen on %s: %s", p->field, p->address,
                          next_listen_error(err).text);
  }
  return 0;
}

/* ---- secrets ---- */

static bool is_padded(struct slice secret, const char *what, const char *whose,
                      struct config_error *e) {
  bool at_end;
  const char *found = trim_finds(secret, &at_end);
  if (found)
    start_refuse(
        e,
        "%s%s %s with %s, which counts as part of it; remove that unless the other side has it too",
        what, whose, at_end ? "ends" : "begins", found);
  return found != nullptr;
}

int preflight_secrets(const struct config *s, bool strict, preflight_warn_fn warn,
                      struct config_error *ret_error) {
  struct config_error e;
  for (const struct config_user *u = s->users; u < s->users + s->user_count; u++) {
    for (unsigned k = 0; k <= u->key_count; k++) {
      const char *secret = k ? u->keys[k - 1].secret_key : u->secret_key;
      const char *key = k ? u->keys[k - 1].access_key : u->access_key;
      if (!is_padded(slice_str(secret), "the secret_key of access key ", key, &e)) continue;
      if (strict)
        return start_refuse(ret_error, "%s%s", e.text,
                            next_step_words(NEXT_BYTES_OF_FILE, nullptr).text);
      warn(e.text);
    }
  }
  if (is_padded(slice_of(s->cluster.secret, s->cluster.secret_len), "cluster.secret", "", &e))
    warn(e.text);
  if (is_padded(slice_str(s->cluster.second_secret), "cluster.second_secret", "", &e)) warn(e.text);
  for (unsigned i = 0; i < s->webhook_count; i++)
    if (is_padded(slice_str(s->webhooks[i].secret), "the secret of webhook ", s->webhooks[i].name,
                  &e))
      warn(e.text);
  for (const struct config_remote *r = s->remotes; r < s->remotes + s->remote_count; r++) {
    if (is_padded(slice_str(r->secret_key), "the secret key of remote ", r->name, &e)) warn(e.text);
    if (is_padded(slice_str(r->catalog_key), "the catalog key of remote ", r->name, &e))
      warn(e.text);
  }
  return 0;
}

/* ---- directories and files ---- */

/* Checks that `path` allows `mode`, or that it can be made with up to `levels` new names. */
static int check_writable(const char *field, const char *path, int mode, unsigned levels,
                          struct config_error *e) {
  char copy[CONFIG_PATH_BYTES_MAX + 1], *at = copy;
  struct stat st;
  if (!path || path[0] != '/') return 0;
  snprintf(copy, sizeof copy, "%s", path);
  for (; access(at, mode) < 0; at = dirname(at), mode = W_OK | X_OK) {
    if (errno != ENOENT || levels-- == 0)
      return start_refuse(e, "%s: %s: %s", field, path, next_file_error(-errno, path).text);
  }
  const bool wants_dir = mode & X_OK;
  if (stat(at, &st) < 0 || wants_dir == S_ISDIR(st.st_mode)) return 0;
  return start_refuse(e, "%s: %s: %s", field, path,
                      next_file_error(wants_dir ? -ENOTDIR : -EISDIR, path).text);
}

static int say_denied(struct config_error *e, const char *dir, const char *name) {
  return start_refuse(e, "%s/%s: permission denied for uid %u: run `chown -R %u:%u %s` as root%s",
                      dir, name, (unsigned)geteuid(), (unsigned)geteuid(), (unsigned)getegid(),
                      next_chown_paths(dir).text, next_chown_in_container().text);
}

static int check_state_files(const char *dir, struct config_error *e) {
  static const struct {
    const char *name;
    int mode;
  } files[] = {{"lock", R_OK | W_OK}, {"state.json", R_OK}, {"serials", R_OK | W_OK}};
  char path[CONFIG_PATH_BYTES_MAX + 16];
  for (size_t i = 0; i < ARRAY_LEN(files); i++) {
    snprintf(path, sizeof path, "%s/%s", dir, files[i].name);
    if (access(path, files[i].mode) < 0 && errno == EACCES)
      return say_denied(e, dir, files[i].name);
  }
  return 0;
}

static int check_drive(const struct config *s, const char *path, bool *ret_foreign,
                       struct config_error *e) {
  enum drive_state state;
  struct drive_identity id;
  struct drive_error why;
  *ret_foreign = false;
  if (drive_probe(path, &state, &id, &why) < 0) return start_refuse(e, "%s", why.text);
  if (state == DRIVE_FOREIGN)
    return start_refuse(e, "drive directory %s is not empty and is not a kofn drive%s", path,
                        next_step_words(NEXT_CONTENTS, path).text);
  *ret_foreign = state == DRIVE_FORMATTED && strcmp(id.cluster_name, s->cluster.name) != 0;
  if (*ret_foreign)
    return start_refuse(e, "drive directory %s belongs to another cluster: %s%s", path,
                        id.cluster_name, next_step_words(NEXT_DISKS, nullptr).text);
  char denied[DENIED_NAME_BYTES_MAX];
  if (state == DRIVE_FORMATTED && denied_file_find(path, denied))
    return say_denied(e, path, denied);
  const struct file_system_risk *risk = state == DRIVE_EMPTY ? file_system_risk_at(path) : nullptr;
  if (!risk || !risk->refused || s->drive.allow_any_filesystem) return 0;
  return start_refuse(
      e, "drive directory %s is on %s: use a local disk, or set drive.allow_any_filesystem%s", path,
      risk->words, next_step_words(NEXT_FILE_SYSTEMS, nullptr).text);
}

static void check_reserve(const struct config *s, const char *path, preflight_warn_fn warn) {
  const uint64_t set = s->drive.reserve_bytes;
  const uint64_t reserve = set == UINT64_MAX ? RESERVE_BYTES_MIN : set;
  struct config_error e;
  struct statvfs fs;
  if (statvfs(path, &fs) != 0 || fs.f_blocks == 0) return;
  const uint64_t size = (uint64_t)fs.f_blocks * fs.f_frsize;
  if (reserve < size) return;
  start_refuse(
      &e,
      "drive.reserve_bytes keeps %llu MiB free, but the file system of %s has only %llu MiB, so "
      "the drive would always be full: lower the reserve",
      (unsigned long long)(reserve >> 20), path, (unsigned long long)(size >> 20));
  warn(e.text);
}

/* It is no error, because only a running host can rebuild the index. */
static void check_index_link(const char *path, preflight_warn_fn warn) {
  char target[PATH_MAX];
  struct config_error e;
  if (!index_link_is_broken(path, target)) return;
  start_refuse(
      &e,
      "%s: its index in %s is not there, so the drive stays out of service unless its index_path "
      "has it: mount that disk; if it is lost, start the host and follow `kofn status`",
      path, target);
  warn(e.text);
}

static int check_drives(const struct config *s, bool started, preflight_warn_fn warn,
                        struct config_error *e) {
  const struct config_host *self = config_self(s);
  unsigned unusable = 0;
  for (unsigned i = 0; i < self->drive_count; i++) {
    bool foreign;
    check_index_link(self->drives[i].path, warn);
    int err = check_writable("index_path", self->drives[i].index_path, R_OK | W_OK | X_OK, 0, e);
    if (err < 0) return err;
    err = check_drive(s, self->drives[i].path, &foreign, e);
    if (err == 0) check_reserve(s, self->drives[i].path, warn);
    if (err == 0) continue;
    if (!started || foreign || ++unusable == self->drive_count) return err;
    warn(e->text);
  }
  return 0;
}

/* The package makes a state directory for the service. One of root's may be left from a trial. */
bool preflight_is_its_machine(const struct config *s) {
  const struct config_host *self = config_self(s);
  struct stat st;
  for (unsigned i = 0; i < self->drive_count; i++)
    if (stat(self->drives[i].path, &st) == 0) return true;
  return stat(s->server.state_dir, &st) == 0 && st.st_uid != 0;
}

static int check_outputs(const struct config *s, struct config_error *e) {
  int err = check_writable("server.access_log", s->server.access_log, W_OK, 1, e);
  if (err == 0) err = check_writable("server.audit_log", s->server.audit_log, W_OK, 1, e);
  return err < 0 ? err : check_addresses(s, e);
}

int preflight_restart(const struct config *next, const struct config *running,
                      struct config_error *ret_error) {
  const struct listeners wanted = listeners_of(next), held = listeners_of(running);
  for (const struct port *p = wanted.ports; p < wanted.ports + wanted.count; p++) {
    bool is_held =
        strcmp(strrchr(p->address, ':'), strrchr(running->server.console_listen, ':') ?: "") == 0;
    for (unsigned i = 0; i < held.count; i++) is_held |= held.ports[i].number == p->number;
    if (!is_held && listen_probe(p->address) == -EADDRINUSE)
      return start_refuse(ret_error, "server.%s: the port of %s is in use by another process",
                          p->field, p->address);
  }
  return check_outputs(next, ret_error);
}

int preflight_machine(const struct config *s, bool started, preflight_warn_fn warn,
                      struct config_error *ret_error) {
  if (!started && !preflight_is_its_machine(s)) {
    warn("this machine has none of the host's drive directories, so the host would not start here");
    return 0;
  }
  int err = check_writable("server.state_dir", s->server.state_dir, R_OK | W_OK | X_OK,
                           CONFIG_PATH_BYTES_MAX, ret_error);
  if (err == 0) err = check_state_files(s->server.state_dir, ret_error);
  if (err == 0) err = check_drives(s, started, warn, ret_error);
  return err < 0 ? err : check_outputs(s, ret_error);
}
