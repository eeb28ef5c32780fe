/* install.c: see install.h. */
#include "server/cmd/setup/install.h"

#include <errno.h>
#include <ftw.h>
#include <pwd.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "config/base/alloc.h"
#include "config/cluster_map.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"
#include "server/managed/invitation.h"
#include "storage/cluster/file_system.h"
#include "storage/drive/drive.h"

#define FOLDERS_OPEN_MAX 8
#define HEADER                                                                                    \
  "# The cluster keeps this host's configuration: see `kofn config get` and `kofn config set`.\n" \
  "# This file has only what belongs to this machine, and the hosts and pools of the day it\n"    \
  "# joined. `kofn cluster show` has the present ones.\n"

#define refuse(f, ...) reason_write(false, (f)->error.text, sizeof(f)->error.text, __VA_ARGS__)

bool install_name(struct files *f, const char *dir) {
  if (!files_name(f, dir ? dir : FILES_DIR)) return false;
  if (!dir && geteuid() != 0) return refuse(f, "run this as root, or give --dir");
  if (strcmp(f->dir, FILES_DIR) == 0) return true;
  snprintf(f->state_dir, sizeof f->state_dir, "%s/state", f->dir);
  f->for_service = false;
  return true;
}

/* ---- the two parts ---- */

/* A listener is the same on all hosts if it is on all addresses, or on the loopback of machines
 * that run one host each. */
static bool is_own(const struct tree_leaf *leaf, bool shares_machine) {
  char hostname[256];
  uint16_t port;
  if (field_home(leaf->field) != HOME_EITHER) return field_home(leaf->field) == HOME_HOST;
  if (config_parse_address(json_string_value(leaf->value), hostname, &port) < 0) return false;
  if (value_is_loopback(hostname)) return shares_machine;
  return hostname[0] && strcmp(hostname, "0.0.0.0") != 0 && strcmp(hostname, "::") != 0;
}

/* A file elsewhere may be renewed by another program, or differ between hosts. */
static bool lies_in(const char *path, const char *folder) {
  _cleanup_free_ char *file = realpath(path, nullptr), *top = realpath(folder, nullptr);
  return file && top && strncmp(file, top, strlen(top)) == 0 && file[strlen(top)] == '/';
}

json_t *install_split(json_t *tree, const char *folder, struct config_error *e) {
  const json_t *hosts = json_object_get(tree, "hosts");
  const bool shares_machine =
      json_array_size(hosts) > 1 &&
      config_address_is_loopback(text_of(json_array_get(hosts, 0), "address"));
  json_auto_t *own = json_pack("{s:{}, s:O*, s:O*}", "cluster", "hosts", hosts, "pools",
                               json_object_get(tree, "pools"));
  json_object_del(tree, "hosts");
  json_object_del(tree, "pools");
  tree_foreach(leaf, tree) {
    struct tree_leaf place;
    if (is_own(leaf, shares_machine)) {
      if (tree_reach(own, leaf->path, &place, e) < 0) return nullptr;
      tree_put(&place, json_incref(leaf->value));
      json_object_del(leaf->item, leaf->field->name);
    } else if (tree_carries(leaf->field) && lies_in(json_string_value(leaf->value), folder)) {
      json_t *content = tree_file_read(json_string_value(leaf->value), e);
      if (!content) return nullptr;
      tree_put(leaf, content);
    }
  }
  return TAKE(own);
}

/* ---- directories ---- */

static bool directory_make(struct files *f, const char *path) {
  const struct passwd *user = f->for_service ? getpwnam(FILES_USER) : nullptr;
  if (mkdir(path, 0750) < 0)
    return errno == EEXIST || refuse(f, "cannot create %.800s: %s%s", path, err_words(-errno),
                                     errno == ENOENT ? "; is its disk mounted?" : "");
  return !user || lchown(path, user->pw_uid, user->pw_gid) == 0 ||
         refuse(f, "cannot give %.800s to the user " FILES_USER ": %s", path, err_words(-errno));
}

bool install_check_disk(struct files *f, const char *drive) {
  struct stat state, data, file;
  if (stat(files_state_dir(f), &state) < 0 || stat(drive, &data) < 0 || stat(f->dir, &file) < 0 ||
      state.st_dev != data.st_dev || state.st_dev == file.st_dev)
    return true;
  return refuse(f,
                "the cluster's secrets would lie in %.400s, on the disk of the drive %.400s; keep "
                "the state directory on the system disk",
                files_state_dir(f), drive);
}

static const struct passwd *new_owner; /* nftw passes no argument */

static int entry_give(const char *path, const struct stat *st, int kind, struct FTW *walk) {
  return strstr(path, "/lost+found") ? 0 : lchown(path, new_owner->pw_uid, new_owner->pw_gid);
}

bool install_drive(struct files *f, const char *drive, unsigned *formatted) {
  const struct passwd *user = f->for_service ? getpwnam(FILES_USER) : nullptr;
  json_auto_t *top = json_sprintf("%s/.", drive); /* The path may be a symbolic link. */
  struct drive_identity id;
  struct drive_error why;
  enum drive_state state;
  if (!directory_make(f, drive) || !install_check_disk(f, drive)) return false;
  if (drive_probe(drive, &state, &id, &why) < 0) return refuse(f, "%.1000s", why.text);
  if (state == DRIVE_FOREIGN)
    return refuse(f, "%.800s is not empty; give an empty directory on that disk", drive);
  /* After a reinstallation, the files of a surviving disk may belong to another user id. */
  struct stat st;
  new_owner = user;
  if (user && stat(drive, &st) == 0 && st.st_uid != user->pw_uid &&
      nftw(json_string_value(top), entry_give, FOLDERS_OPEN_MAX, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) <
          0)
    return refuse(f, "cannot give %.800s to the user " FILES_USER ": %s", drive, err_words(-errno));
  *formatted += state == DRIVE_FORMATTED;
  if (f->for_service && file_system_disks(drive).space == file_system_disks("/").space)
    printf("warning: %s is on the system disk; check that its own disk is mounted\n", drive);
  return true;
}

/* ---- the state directory ---- */

/* Root writes there as the directory's owner, so that the host can read and replace the files. */
static bool owner_become(struct files *f) {
  struct stat st;
  if (!directory_make(f, f->dir) || !directory_make(f, files_state_dir(f))) return false;
  return geteuid() != 0 ||
         (stat(files_state_dir(f), &st) == 0 && setegid(st.st_gid) == 0 &&
          seteuid(st.st_uid) == 0) ||
         refuse(f, "cannot act as the owner of %.800s: %s", files_state_dir(f), err_words(-errno));
}

static void owner_leave(void) {
  if (seteuid(getuid()) < 0 || setegid(getgid()) < 0) abort();
}

bool install_version(struct files *f, json_t *version) {
  const bool ok = owner_become(f) && version_store(files_state_dir(f), version, &f->error) == 0 &&
                  version_activate(files_state_dir(f), version_id_of(version).text, &f->error) == 0;
  owner_leave();
  return ok;
}

char *install_invite(struct files *f, const char *member, const char *host, uint64_t valid_ms) {
  char *token = owner_become(f)
                    ? invitation_make(files_state_dir(f), member, host, valid_ms, &f->error)
                    : nullptr;
  owner_leave();
  return token;
}

/* ---- the file and the service ---- */

bool install_file(struct files *f, json_t *own, const char *id) {
  json_auto_t *mark = json_pack("{s:{s:s}, s:{s:s, s:s*}}", "cluster", "managed", "true", "server",
                                "host", id, "state_dir", f->state_dir[0] ? f->state_dir : nullptr);
  json_object_update_recursive(own, mark);
  _cleanup_free_ char *yaml = tree_print(own), *old = nullptr;
  json_auto_t *text = alloc_checked(json_sprintf(HEADER "%s", yaml));
  _cleanup_(config_freep) struct config *checked = nullptr;
  size_t len;
  _cleanup_(cluster_map_freep) struct cluster_map *map = nullptr;
  int err = config_from_text(f->config, slice_str(json_string_value(text)), &checked, &f->error);
  if (err == 0) err = cluster_map_build(checked, &map, &f->error);
  if (err < 0) return false;
  if (value_read_file(f->config, CONFIG_FILE_BYTES_MAX, &old, &len) == 0 &&
      strcmp(old, json_string_value(text)) == 0)
    return true;
  const bool unused = old && !files_need_consent(f);
  if (!files_write_config(f, json_string_value(text))) return false;
  /* The package has drawn these for its sample, and a reader would take them for the cluster's. */
  if (unused) unlink(f->secret), unlink(f->root_key);
  return true;
}

static bool systemctl(const char *verb) {
  const char *words[] = {"systemctl", verb, "kofn", nullptr};
  pid_t pid;
  int status;
  fflush(stdout);
  return posix_spawnp(&pid, "systemctl", nullptr, nullptr, (char **)words, environ) == 0 &&
         waitpid(pid, &status, 0) == pid && status == 0;
}

bool install_start(struct files *f) {
  if (f->for_service && !(systemctl("enable") && systemctl("restart")))
    return refuse(f,
                  "the service kofn has not started; `journalctl -u kofn` says why, and "
                  "`systemctl restart kofn` tries again");
  fputs(f->for_service ? "Started the service kofn." : "Start the host with: kofn server --config ",
        stdout);
  if (!f->for_service) print_shell_word(stdout, f->config);
  putchar('\n');
  return fflush(stdout) == 0;
}
