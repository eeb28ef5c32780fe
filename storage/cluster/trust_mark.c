/* trust_mark.c: see trust_mark.h. */
#include "storage/cluster/trust_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/err.h"

#define MARK_FILE "trusted"
#define PENDING_FILE "damage.pending"
#define PATH_BYTES (PATH_MAX + sizeof "/" PENDING_FILE)

static pthread_mutex_t pending_lock = PTHREAD_MUTEX_INITIALIZER;
static unsigned pending_last;
static atomic_uint pending;

static bool mark_exists(const char *dir, const char *name) {
  char path[PATH_BYTES];
  snprintf(path, sizeof path, "%s/%s", dir, name);
  return access(path, F_OK) == 0 || errno != ENOENT;
}

static int mark_create(const char *dir, const char *name, struct drive_error *ret_error) {
  const int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int fd = dir_fd < 0 ? -1 : openat(dir_fd, name, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
  const int err = fd < 0 || fsync(fd) < 0 || fsync(dir_fd) < 0 ? -errno : 0;
  if (fd >= 0) close(fd);
  if (dir_fd >= 0) close(dir_fd);
  if (err == 0) return 0;
  snprintf(ret_error->text, sizeof ret_error->text, "cannot write %.200s/%s: %s", dir, name,
           err_words(err));
  return ERR_CONFIG;
}

bool trust_is_marked(const char *dir) {
  return mark_exists(dir, MARK_FILE);
}

int trust_mark(const char *dir, struct drive_error *ret_error) {
  return mark_create(dir, MARK_FILE, ret_error);
}

int pending_damage_add(const char *state_dir, struct drive_error *ret_error) {
  pthread_mutex_lock(&pending_lock);
  pending = ++pending_last;
  const int err = mark_create(state_dir, PENDING_FILE, ret_error);
  pthread_mutex_unlock(&pending_lock);
  return err;
}

void pending_damage_load(const char *state_dir) {
  pthread_mutex_lock(&pending_lock);
  if (mark_exists(state_dir, PENDING_FILE)) pending = ++pending_last;
  pthread_mutex_unlock(&pending_lock);
}

unsigned pending_damage(void) {
  return pending;
}

/* A file that stays or comes back only causes another record. */
void pending_damage_clear(const char *state_dir, unsigned number) {
  char path[PATH_BYTES];
  snprintf(path, sizeof path, "%s/" PENDING_FILE, state_dir);
  pthread_mutex_lock(&pending_lock);
  if (pending == number) {
    unlink(path);
    pending = 0;
  }
  pthread_mutex_unlock(&pending_lock);
}
