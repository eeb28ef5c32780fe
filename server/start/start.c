/* start.c: see start.h. */
#include "server/start/start.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "config/base/next_step.h"
#include "config/config.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/settings/minio_env.h"
#include "server/minio/settings/minio_variables.h"
#include "storage/cluster/state_dir.h"

#define CONTAINER_S3 ":9000"
#define CONTAINER_CONSOLE ":9003"
#define MINIO_CONSOLE ":9001"
#define SPARE_ADMIN "127.0.0.1:9902"

struct start {
  const struct start_options *options;
  struct start_notes *notes;
  struct config_error *error;
  struct dirs dirs, drives;         /* `drives` is empty unless `dirs` are volumes */
  const struct dirs *minio_volumes; /* NULL unless MinIO has used the directories */
  struct minio_stored stored;
  bool container, minio, ignores_minio;
};

static int replace(char **field, const char *text, struct config_error *e) {
  char *copy = strdup(text);
  if (!copy) return start_refuse(e, "out of memory");
  free(*field);
  *field = copy;
  return 0;
}

/* ---- the state directory of plain drives ----
 *
 * It lies below the user's own state directory, with one for each set of drive directories. The
 * name is a hash of the sorted paths. Earlier releases hashed them in the order of the command
 * line, so a state that exists under such a name goes first. */

#define NAME_LEN 16

struct state_place {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  char *name; /* the end of `path` */
};

static int place_open(struct state_place *p, struct config_error *e) {
  const char *xdg = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
  int len = -1;
  if (geteuid() == 0)
    len = snprintf(p->path, sizeof p->path, "/var/lib/kofn/");
  else if (xdg && xdg[0] == '/')
    len = snprintf(p->path, sizeof p->path, "%s/kofn/", xdg);
  else if (home && home[0] == '/')
    len = snprintf(p->path, sizeof p->path, "%s/.local/state/kofn/", home);
  if (len < 0)
    return start_refuse(
        e, "cannot choose a state directory: set KOFN_SERVER_STATE_DIR, XDG_STATE_HOME or HOME");
  if (len + NAME_LEN > CONFIG_PATH_BYTES_MAX)
    return start_refuse(e, "the state directory's path is longer than %d bytes",
                        CONFIG_PATH_BYTES_MAX);
  p->name = p->path + len;
  return 0;
}

static int path_order(const void *a, const void *b) {
  return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int place_hash(struct state_place *p, const struct config_host *self, bool sorted) {
  const char *paths[CONFIG_DRIVES_MAX];
  uint8_t hash[SHA256_LEN];
  struct digest d;
  for (unsigned i = 0; i < self->drive_count; i++) paths[i] = self->drives[i].path;
  if (sorted) qsort((void *)paths, self->drive_count, sizeof *paths, path_order);
  if (digest_begin(&d, DIGEST_SHA256) < 0) return -ENOMEM;
  for (unsigned i = 0; i < self->drive_count; i++)
    digest_update(&d, paths[i], strlen(paths[i]) + 1);
  digest_end(&d, hash);
  hex_encode(hash, NAME_LEN / 2, p->name);
  return 0;
}

/* Looks for a state of the drives' cluster. Among several it always takes the same. */
static bool place_find(struct state_place *p, const struct config_host *self) {
  enum drive_state state = DRIVE_EMPTY;
  struct drive_identity id;
  struct drive_error why;
  struct dirent **names = nullptr;
  bool found = false;
  for (unsigned i = 0; state != DRIVE_FORMATTED && i < self->drive_count; i++)
    if (drive_probe(self->drives[i].path, &state, &id, &why) < 0) state = DRIVE_EMPTY;
  p->name[0] = 0;
  int count = state == DRIVE_FORMATTED ? scandir(p->path, &names, nullptr, alphasort) : 0;
  for (int i = 0; i < count; i++) {
    if (!found && strlen(names[i]->d_name) == NAME_LEN) {
      memcpy(p->name, names[i]->d_name, NAME_LEN + 1);
      found = state_dir_is_of(p->path, &id.cluster_id);
    }
    free(names[i]);
  }
  free((void *)names);
  return found;
}

/* Sets server.state_dir, unless the environment has. */
static int state_place_choose(struct config *s, struct config_error *ret_error) {
  if (getenv("KOFN_SERVER_STATE_DIR")) return 0;
  const struct config_host *self = config_self(s);
  struct state_place p = {""};
  int err = place_open(&p, ret_error);
  if (err == 0) err = place_hash(&p, self, false);
  if (err == 0 && access(p.path, F_OK) != 0 && !place_find(&p, self))
    err = place_hash(&p, self, true);
  return err < 0 ? err : replace(&s->server.state_dir, p.path, ret_error);
}

/* ---- the directories ---- */

/* Drives that look new may be those of an earlier start, whose disks are not mounted. */
static bool state_remembers(const struct dirs *dirs) {
  struct config *s = nullptr;
  struct config_error unused;
  char path[PATH_MAX] = "";
  if (config_for_dirs(dirs->paths, dirs->count, &s, &unused) == 0 &&
      state_place_choose(s, &unused) == 0)
    snprintf(path, sizeof path, "%s/state.json", s->server.state_dir);
  config_free(s);
  return access(path, F_OK) == 0;
}

static void trial_dirs_list(const char *trial_dir, unsigned count, struct dirs *ret) {
  for (char number[16]; ret->count < count; ret->count++) {
    snprintf(number, sizeof number, "%u", ret->count + 1);
    const struct path path = path_in(trial_dir, number);
    ret->paths[ret->count] = xmemdup(path.text, strlen(path.text));
  }
}

/* A mistyped word must not pass for a lost drive of MinIO, because the first start fixes the
 * directories. A pattern may well include a lost drive. */
static int words_check(const struct start *st, enum dirs_use use) {
  const struct start_options *o = st->options;
  if (!o->trial_dir && use != DIRS_BESIDE_MINIO) return 0;
  if (!o->trial_dir &&
      dirs_first_holding(&st->dirs, VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE "/" DRIVE_MARK))
    return 0;
  for (unsigned i = 0; i < o->dir_count; i++)
    if (o->dirs[i][0] && !strchr(o->dirs[i], '{') && access(o->dirs[i], F_OK) < 0 &&
        errno == ENOENT)
      return start_refuse(st->error,
                          "there is no directory %s. Correct the name, or if that drive of MinIO "
                          "is lost, create it with `mkdir`, best on a new disk",
                          o->dirs[i]);
  return 0;
}

static int start_dirs(struct start *st) {
  enum dirs_use use = DIRS_NEW;
  int err = 0;
  for (unsigned i = 0; err == 0 && i < st->options->dir_count; i++)
    err = dirs_add(&st->dirs, st->options->dirs[i], st->error);
  if (err == 0) err = dirs_probe(&st->dirs, &use, st->error);
  if (err == 0) err = words_check(st, use);
  if (err < 0) return err;
  if (use == DIRS_BESIDE_MINIO) {
    *st->options->ret_minio_volumes = st->dirs;
    st->minio_volumes = st->options->ret_minio_volumes;
    st->dirs.count = 0;
    if (st->options->trial_dir)
      trial_dirs_list(st->options->trial_dir, st->minio_volumes->count, &st->dirs);
    else
      volumes_beside_minio(st->minio_volumes, &st->dirs);
    use = DIRS_VOLUMES;
  } else if (st->options->trial_dir) {
    return start_refuse(st->error, "%s",
                        use == DIRS_NEW ? "these directories hold no data of MinIO (" MINIO_SYSTEM
                                          ")"
                                        : "kofn has used these directories without a migration");
  } else if (st->dirs.count && minio_files_state(st->dirs.paths[0]) == MINIO_FILES_PRESENT) {
    start_note(st->notes,
               "MinIO has used %s after kofn, which does not serve what MinIO has written there; "
               "see `kofn help import`",
               st->dirs.paths[0]);
  }
  st->minio = minio_variables_given();
  if (use == DIRS_NEW && (st->container || st->minio))
    use = state_remembers(&st->dirs) ? DIRS_DRIVES : DIRS_VOLUMES;
  /* A shell may have these variables for its clients. They must not change an older store's key. */
  st->ignores_minio = use == DIRS_DRIVES && !st->container;
  minio_variables_note(st->ignores_minio ? "these drives were first started without them" : nullptr,
                       st->notes);
  st->minio &= !st->ignores_minio;
  if (st->ignores_minio)
    return minio_env_auto_encryption(
        false,
        "nothing would be encrypted, because these drives were first started without MinIO's "
        "variables. Unset it, or give the host a configuration file with encryption.keys; `kofn "
        "config fields encryption` describes them",
        &(bool){}, st->error);
  return use == DIRS_VOLUMES ? volumes_open(&st->dirs, &st->drives, st->error) : 0;
}

static void start_stored(struct start *st) {
  const struct start_options *o = st->options;
  json_auto_t *found = o->read_stored ? o->read_stored(st->minio_volumes) : nullptr;
  minio_stored_settle(st->minio_volumes, found, st->notes, &st->stored);
}

/* ---- before the KOFN_* variables ---- */

static void server_put(struct raw *raw, const char *field, const char *text) {
  raw_put(&raw->singles[SECTION_SERVER], SECTION_SERVER, field, text, nullptr);
}

/* Like MinIO, a host without a certificate serves HTTP. MINIO_SCHEME=https refuses that. */
static int put_certificate(struct raw *raw, const char *dir, struct start_notes *notes) {
  static const char *const files[][2] = {{"cert_file", "public.crt"}, {"key_file", "private.key"}};
  char path[PATH_MAX + 16], whole[PATH_MAX];
  if (!realpath(dir, whole)) {
    const int err = -errno;
    struct stat link;
    /* A link that leads nowhere stands for certificates that are not mounted. */
    if (err != -ENOENT || lstat(dir, &link) == 0)
      return start_refuse(raw->error, "--certs-dir %s: %s", dir, next_file_error(err, dir).text);
    start_note(notes, "--certs-dir %s does not exist, so it gives no certificate for HTTPS", dir);
    return 0;
  }
  struct raw_item *pair = nullptr;
  for (size_t i = 0; i < ARRAY_LEN(files); i++) {
    snprintf(path, sizeof path, "%s/%s", whole, files[i][1]);
    if (i == 0 && access(path, F_OK) < 0 && errno == ENOENT) return 0;
    if (!pair) pair = raw_list_add(&raw->lists[SECTION_TLS], 0);
    raw_put(pair, SECTION_TLS, files[i][0], path, nullptr);
  }
  return 0;
}

/* A published port makes every client look as if it came from another machine. */
static void put_container(struct raw *raw) {
  const bool tls = raw->lists[SECTION_TLS].count > 0 || getenv("KOFN_SERVER_TLS_0_CERT_FILE");
  server_put(raw, "s3_listen", CONTAINER_S3);
  if (!tls) server_put(raw, "allow_plain_basic", "true");
}

static int start_adjust(struct raw *raw, void *arg) {
  const struct start *st = arg;
  const struct start_options *o = st->options;
  int err = o->certs_dir ? put_certificate(raw, o->certs_dir, st->notes) : 0;
  if (err == 0 && st->container) put_container(raw);
  if (err == 0 && st->drives.count > 0) {
    _cleanup_free_ char *state_dir = volumes_state_dir(&st->dirs);
    if (!state_dir) return -ENOMEM;
    server_put(raw, "state_dir", state_dir);
  }
  if (err == 0 && st->minio) err = minio_env_translate(raw, st->notes);
  if (err == 0) minio_stored_translate(&st->stored, raw);
  if (err == 0 && (st->minio || st->stored.applies))
    err = minio_env_add_webhooks(raw, minio_stored_variables(&st->stored), st->notes);
  if (err < 0 || !st->minio || st->drives.count == 0) return err;
  if (st->minio_volumes) return minio_env_fit_reserve(raw, st->minio_volumes);
  if (o->ret_bucket_dirs) *o->ret_bucket_dirs = true;
  err = minio_env_fit_reserve(raw, &st->dirs);
  return err < 0 ? err : minio_env_add_buckets(raw, &st->dirs, st->notes);
}

/* ---- after them ---- */

static uint16_t port_of(const char *address) {
  char hostname[256];
  uint16_t port;
  return config_parse_address(address, hostname, &port) == 0 ? port : 0;
}

static int take_address(char **field, const char *option, const char *address,
                        struct config_error *e) {
  if (port_of(address)) return replace(field, address, e);
  return start_refuse(e, "%s: `%.100s` is not an address such as :9000; see `kofn help server`",
                      option, address);
}

/* The defaults give way to the ports that were asked for. */
static int start_listeners(const struct start *st, struct config *s) {
  const struct start_options *o = st->options;
  char **console = &s->server.console_listen;
  int err = o->address ? take_address(&s->server.s3_listen, "--address", o->address, st->error) : 0;
  const uint16_t s3 = port_of(s->server.s3_listen);
  const bool minio_port =
      st->minio ? s3 != port_of(MINIO_CONSOLE) : s3 == port_of(CONTAINER_CONSOLE);
  const bool unset =
      !strcmp(*console, CONFIG_CONSOLE_LISTEN) && !getenv("KOFN_SERVER_CONSOLE_LISTEN");
  if (err == 0 && o->console_address && strcmp(*console, "off") != 0)
    err = take_address(console, "--console-address", o->console_address, st->error);
  else if (err == 0 && st->container && unset)
    err = replace(console, minio_port ? MINIO_CONSOLE : CONTAINER_CONSOLE, st->error);
  const uint16_t admin = port_of(s->server.admin_listen);
  const bool asked = o->address || o->console_address || st->minio;
  if (err < 0 || !asked || getenv("KOFN_SERVER_ADMIN_LISTEN")) return err;
  if (admin != s3 && admin != port_of(*console)) return 0;
  start_note(st->notes,
             "the default admin port is taken by S3 or the console: use `kofn status " SPARE_ADMIN
             "`");
  return replace(&s->server.admin_listen, SPARE_ADMIN, st->error);
}

static int start_finish(const struct start *st, struct config *s) {
  int err = start_listeners(st, s);
  if (st->options->quiet) s->server.log_level = LOG_WARN;
  if (err == 0 && st->options->json) err = replace(&s->server.log_format, "json", st->error);
  if (err == 0 && !st->ignores_minio) err = minio_variables_check(s, st->error);
  if (err == 0 && st->minio) err = minio_env_add_keys(s, st->notes, st->error);
  if (err == 0) err = minio_stored_finish(&st->stored, s, st->notes, st->error);
  return err < 0 || st->drives.count > 0 ? err : state_place_choose(s, st->error);
}

int start_config(const struct start_options *options, struct start_notes *notes,
                 struct config **ret_config, struct config_error *ret_error) {
  const char *container = getenv("container");
  struct start st = {options, notes, ret_error, .container = container && container[0]};
  int err = start_dirs(&st);
  if (err == 0 && st.minio_volumes) start_stored(&st);
  if (err == 0 && !st.minio_volumes && st.drives.count > 0)
    minio_stored_settle_pool(&st.dirs, st.minio, &st.stored);
  const struct dirs *drives = st.drives.count > 0 ? &st.drives : &st.dirs;
  if (err == 0)
    err = config_for_dirs_adjusted(drives->paths, drives->count, start_adjust, &st, ret_config,
                                   ret_error);
  if (err == 0) err = start_finish(&st, *ret_config);
  if (options->ret_minio_variables) *options->ret_minio_variables = st.minio;
  *options->ret_stored = st.stored;
  dirs_free(&st.dirs);
  dirs_free(&st.drives);
  return err;
}

int start_config_again(const struct config *running, const char *certs_dir, bool with_minio,
                       const struct minio_stored *stored, struct config **ret_config,
                       struct config_error *ret_error) {
  const struct config_host *self = config_self(running);
  const struct start_options options = {.certs_dir = certs_dir};
  struct start_notes logged_at_start = {0};
  struct start st = {&options, &logged_at_start, ret_error, .stored = *stored, .minio = with_minio};
  _cleanup_free_ char **paths = xcalloc(self->drive_count, sizeof *paths);
  for (unsigned i = 0; i < self->drive_count; i++) paths[i] = self->drives[i].path;
  int err =
      config_for_dirs_adjusted(paths, self->drive_count, start_adjust, &st, ret_config, ret_error);
  if (err == 0 && st.minio) err = minio_env_add_keys(*ret_config, st.notes, ret_error);
  return err < 0 ? err : minio_stored_finish(stored, *ret_config, st.notes, ret_error);
}
