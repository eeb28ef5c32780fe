/* files.c: see files.h. */
#include "server/cmd/setup/files.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/random.h"
#include "config/schema.h"
#include "config/util/file.h"
#include "config/util/format.h"
#include "server/cmd/change.h"
#include "storage/cluster/state_dir.h"

#define FORMER_MAX 1000

static bool files_fail(struct files *f, const char *path, int err) {
  const bool denied = (err == -EACCES || err == -EROFS) && strcmp(f->dir, FILES_DIR) == 0;
  snprintf(f->error.text, sizeof f->error.text, "%.500s: %s%s", path, err_words(err),
           denied ? "; run `kofn init` as root, or give --dir" : "");
  return false;
}

bool files_name(struct files *f, const char *dir) {
  char whole[2 * PATH_MAX], real[PATH_MAX];
  if (!dir[0]) return files_fail(f, "--dir", -ENOENT);
  if (dir[0] == '/')
    snprintf(whole, sizeof whole, "%s", dir);
  else if (realpath(dir, real))
    snprintf(whole, sizeof whole, "%s", real);
  else if (getcwd(real, sizeof real))
    snprintf(whole, sizeof whole, "%s/%s", real, dir);
  else
    return files_fail(f, dir, -errno);
  if (value_clean_path(whole, f->dir) < 0)
    return reason_write(false, f->error.text, sizeof f->error.text,
                        "--dir `%.300s` is too long, or has `..`", dir);
  snprintf(f->config, sizeof f->config, "%s/kofn.yaml", f->dir);
  snprintf(f->secret, sizeof f->secret, "%s/secret", f->dir);
  snprintf(f->root_key, sizeof f->root_key, "%s/root.key", f->dir);
  if (geteuid() != 0) snprintf(f->state_dir, sizeof f->state_dir, "%s/state", f->dir);
  const struct passwd *service = geteuid() == 0 ? getpwnam(FILES_USER) : nullptr;
  f->for_service = service != nullptr;
  f->group = service ? service->pw_gid : getegid();
  return true;
}

const char *files_state_dir(const struct files *f) {
  return f->state_dir[0] ? f->state_dir : FILES_STATE_DIR;
}

/* ---- what is there ---- */

/* The package keeps its sample in share/kofn, beside the program's bin. */
static bool is_sample(const char *path) {
  char program[PATH_MAX], sample[PATH_MAX + 32], *texts[2] = {nullptr, nullptr};
  size_t lens[2] = {0, 0};
  if (!realpath("/proc/self/exe", program)) return false;
  *strrchr(program, '/') = 0;
  snprintf(sample, sizeof sample, "%s/../share/kofn/kofn.yaml", program);
  const bool same = value_read_file(path, CONFIG_FILE_BYTES_MAX, &texts[0], &lens[0]) == 0 &&
                    value_read_file(sample, CONFIG_FILE_BYTES_MAX, &texts[1], &lens[1]) == 0 &&
                    slice_eq(slice_of(texts[0], lens[0]), slice_of(texts[1], lens[1]));
  free(texts[0]);
  free(texts[1]);
  return same;
}

bool files_have_run(const struct files *f) {
  if (!f->state_dir[0] && strcmp(f->dir, FILES_DIR) != 0) return false;
  _cleanup_free_ char *members = state_dir_canonical(files_state_dir(f));
  return members != nullptr;
}

bool files_need_consent(struct files *f) {
  struct stat st;
  const bool has_run = files_have_run(f);
  if (has_run)
    snprintf(f->error.text, sizeof f->error.text,
             "this machine has been a host already, as %.300s shows, and will not start as part of "
             "a new cluster (`kofn help cluster` explains how to change the existing one)",
             files_state_dir(f));
  else
    snprintf(f->error.text, sizeof f->error.text, "%.500s exists", f->config);
  return has_run || (lstat(f->config, &st) == 0 && !is_sample(f->config));
}

/* ---- writing ---- */

/* Makes a new file durably. It has its mode before it has any text. */
static int file_make(const struct files *f, const char *path, const char *text, mode_t mode) {
  const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return -errno;
  int err = (f->for_service && fchown(fd, 0, f->group) < 0) || fchmod(fd, mode) < 0 ? -errno : 0;
  if (err < 0)
    close(fd);
  else
    err = file_finish(fd, slice_str(text));
  if (err < 0) unlink(path);
  return err;
}

static bool secret_write(struct files *f, const char *path) {
  char text[SECRET_HEX_BYTES];
  struct stat st;
  if (stat(path, &st) == 0) {
    printf("Kept the existing %s.\n", path);
    if (st.st_mode & (S_IROTH | S_IWOTH))
      printf("WARNING: every user can use it; run `chmod o-rw` on it.\n");
    return true;
  }
  if (!random_is_available()) return files_fail(f, path, -ENOSYS);
  secret_draw(text);
  memcpy(text + FILES_SECRET_LEN, "\n", sizeof "\n");
  const int err = file_make(f, path, text, f->for_service ? 0640 : 0600);
  explicit_bzero(text, sizeof text);
  if (err == 0) printf("Wrote %s.\n", path);
  return err == 0 || files_fail(f, path, err);
}

bool files_write_secrets(struct files *f) {
  if (mkdir(f->dir, 0700) < 0) {
    if (errno != EEXIST) return files_fail(f, f->dir, -errno);
  } else if (f->for_service && (chown(f->dir, 0, f->group) < 0 || chmod(f->dir, 0750) < 0)) {
    return files_fail(f, f->dir, -errno);
  }
  return secret_write(f, f->secret) && secret_write(f, f->root_key);
}

/* Gives the present configuration a name that no file has. */
static int config_set_aside(const struct files *f) {
  char former[PATH_MAX + 16];
  for (unsigned i = 1; i <= FORMER_MAX; i++) {
    snprintf(former, sizeof former, i == 1 ? "%s.old" : "%s.old%u", f->config, i);
    if (renameat2(AT_FDCWD, f->config, AT_FDCWD, former, RENAME_NOREPLACE) == 0) {
      printf("Kept the former file as %s.\n", former);
      return 0;
    }
    if (errno != EEXIST) break;
  }
  return errno == ENOENT ? 0 : -errno;
}

bool files_write_config(struct files *f, const char *text) {
  char fresh[PATH_MAX + 32];
  snprintf(fresh, sizeof fresh, "%s.new%ld", f->config, (long)getpid());
  int err = file_make(f, fresh, text, 0644);
  if (err < 0) return files_fail(f, f->config, err);
  err = config_set_aside(f);
  if (err == 0 && rename(fresh, f->config) < 0) err = -errno;
  if (err < 0) unlink(fresh);
  if (err == 0) printf("Wrote %s.\n", f->config);
  return err == 0 || files_fail(f, f->config, err);
}
