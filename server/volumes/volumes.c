/* volumes.c: see volumes.h. */
#include "server/volumes/volumes.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/next_step.h"
#include "config/util/minio_drive.h"

#define DIGITS "0123456789"
#define RANGE_DIGITS_MAX 6

/* ---- ranges ---- */

struct range {
  int before, width; /* the length of the text before it, and of its shortest number */
  unsigned long first, last;
  const char *after;
};

/* Finds the first {1...4} or {01..12}. */
static bool range_find(const char *word, struct range *r) {
  for (const char *open = strchr(word, '{'); open; open = strchr(open + 1, '{')) {
    const size_t left = strspn(open + 1, DIGITS), dots = strspn(open + 1 + left, ".");
    const char *last = open + 1 + left + dots;
    const size_t right = strspn(last, DIGITS);
    if (!left || !right || MAX(left, right) > RANGE_DIGITS_MAX) continue;
    if (dots < 2 || dots > 3 || last[right] != '}') continue;
    *r = (struct range){(int)(open - word), open[1] == '0' && left > 1 ? (int)MAX(left, right) : 1,
                        strtoul(open + 1, nullptr, 10), strtoul(last, nullptr, 10),
                        last + right + 1};
    return true;
  }
  return false;
}

/* Takes `path`, which is NULL if there was no memory for it. */
static int dirs_insert(struct dirs *dirs, unsigned at, char *path, struct config_error *e) {
  if (!path) return start_refuse(e, "out of memory");
  if (dirs->count == CONFIG_DRIVES_MAX) {
    free(path);
    return start_refuse(e, "that many directories are out of range (1 to %d)", CONFIG_DRIVES_MAX);
  }
  for (unsigned i = dirs->count++; i > at; i--) dirs->paths[i] = dirs->paths[i - 1];
  dirs->paths[at] = path;
  return 0;
}

/* Puts the paths that a range stands for in the place of the one that has it. */
static int dirs_expand(struct dirs *dirs, unsigned at, const struct range *r,
                       struct config_error *e) {
  char *word = dirs->paths[at], *path;
  if (r->first > r->last) return start_refuse(e, "%s: the range must go upwards", word);
  dirs->count--;
  for (unsigned i = at; i < dirs->count; i++) dirs->paths[i] = dirs->paths[i + 1];
  int err = 0;
  for (unsigned long n = r->first; err == 0 && n <= r->last; n++) {
    if (asprintf(&path, "%.*s%0*lu%s", r->before, word, r->width, n, r->after) < 0) path = nullptr;
    err = dirs_insert(dirs, at++, path, e);
  }
  free(word);
  return err;
}

int dirs_add(struct dirs *dirs, const char *word, struct config_error *ret_error) {
  if (strncmp(word, "http://", 7) == 0 || strncmp(word, "https://", 8) == 0)
    return start_refuse(ret_error, "%s: " VOLUMES_NO_CLUSTER, word);
  unsigned at = dirs->count;
  struct range r;
  int err = dirs_insert(dirs, at, strdup(word), ret_error);
  if (access(word, F_OK) == 0) return err;
  while (err == 0 && at < dirs->count) {
    if (range_find(dirs->paths[at], &r))
      err = dirs_expand(dirs, at, &r, ret_error);
    else
      at++;
  }
  return err;
}

void dirs_free(struct dirs *dirs) {
  while (dirs->count > 0) free(dirs->paths[--dirs->count]);
}

/* ---- what they hold ---- */

struct path path_in(const char *dir, const char *name) {
  struct path path;
  if (snprintf(path.text, sizeof path.text, "%s/%s", dir, name) >= PATH_MAX) path.text[0] = 0;
  return path;
}

static bool holds(const char *dir, const char *name, struct stat *ret_stat) {
  return stat(path_in(dir, name).text, ret_stat) == 0;
}

const char *dirs_first_holding(const struct dirs *dirs, const char *name) {
  struct stat st;
  for (unsigned i = 0; i < dirs->count; i++)
    if (holds(dirs->paths[i], name, &st)) return dirs->paths[i];
  return nullptr;
}

/* Finds MinIO's data in a directory directly below `dir`. */
static bool minio_find_below(const char *dir, char ret_dir[PATH_MAX]) {
  DIR *list = opendir(dir);
  bool found = false;
  struct stat st;
  if (!list) return false;
  for (const struct dirent *entry; !found && (entry = readdir(list));) {
    snprintf(ret_dir, PATH_MAX, "%s", path_in(dir, entry->d_name).text);
    found = strcmp(entry->d_name, "..") != 0 && holds(ret_dir, MINIO_SYSTEM, &st);
  }
  closedir(list);
  return found;
}

static enum dirs_use dirs_use_of(const struct dirs *dirs) {
  if (dirs_first_holding(dirs, DRIVE_MARK)) return DIRS_DRIVES;
  if (dirs_first_holding(dirs, VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE "/" DRIVE_MARK))
    return DIRS_BESIDE_MINIO;
  if (dirs_first_holding(dirs, VOLUME_DRIVE "/" DRIVE_MARK)) return DIRS_VOLUMES;
  if (dirs_first_holding(dirs, MINIO_SYSTEM) ||
      dirs_first_holding(dirs, VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE))
    return DIRS_BESIDE_MINIO;
  return dirs_first_holding(dirs, VOLUME_DRIVE) ? DIRS_VOLUMES : DIRS_NEW;
}

int dirs_probe(const struct dirs *dirs, enum dirs_use *ret_use, struct config_error *ret_error) {
  const enum dirs_use use = dirs_use_of(dirs);
  const bool is_first_start =
      use != DIRS_BESIDE_MINIO && !dirs_first_holding(dirs, VOLUME_DRIVE "/" DRIVE_MARK);
  const bool is_unused = use == DIRS_NEW || (use == DIRS_BESIDE_MINIO &&
                                             !dirs_first_holding(dirs, VOLUME_BESIDE_MINIO));
  struct stat st;
  for (unsigned i = 0; i < dirs->count; i++) {
    const char *dir = dirs->paths[i];
    const bool is_minios = holds(dir, MINIO_SYSTEM, &st);
    char below[PATH_MAX];
    if (is_unused && minio_drive_is_of_other_store(dir, ret_error->text, sizeof ret_error->text))
      return ERR_CONFIG;
    if (use == DIRS_BESIDE_MINIO && is_minios) continue;
    if (minio_drive_endangers(dir, ret_error->text, sizeof ret_error->text)) return ERR_CONFIG;
    if (use == DIRS_DRIVES || holds(dir, VOLUME_DRIVE "/" DRIVE_MARK, &st)) continue;
    if (is_minios || (is_first_start && minio_find_below(dir, below)))
      return start_refuse(ret_error,
                          "%s holds MinIO's data (" MINIO_SYSTEM
                          "), which kofn has not touched. To migrate it, give `kofn server` "
                          "exactly the directories that MinIO had. Or give it an empty directory "
                          "outside them, and run `kofn import`",
                          is_minios ? dir : below);
  }
  *ret_use = use;
  return 0;
}

/* ---- volumes ---- */

void volumes_beside_minio(const struct dirs *volumes, struct dirs *ret) {
  for (unsigned i = 0; i < volumes->count; i++) {
    const struct path path = path_in(volumes->paths[i], VOLUME_BESIDE_MINIO);
    /* An empty name stays empty, for volumes_open to refuse. */
    ret->paths[ret->count++] = xmemdup(path.text, volumes->paths[i][0] ? strlen(path.text) : 0);
  }
}

void volumes_remove_unused(const struct dirs *volumes) {
  for (unsigned i = 0; i < volumes->count; i++) {
    rmdir(path_in(volumes->paths[i], VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE).text);
    rmdir(path_in(volumes->paths[i], VOLUME_BESIDE_MINIO).text);
  }
}

/* Creates the drive's directory and its parents. Braces are left over from a mistyped range. */
static int drive_dir_make(char *path) {
  if (access(path, F_OK) == 0) return 0;
  for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
    *slash = 0;
    int err = 0;
    if (access(path, F_OK) < 0) err = strchr(path, '}') ? -ENOENT : mkdir(path, 0755) ? -errno : 0;
    *slash = '/';
    if (err < 0) return err;
  }
  return mkdir(path, 0700) < 0 && errno != EEXIST ? -errno : 0;
}

static int refuse_volume(struct config_error *e, const char *dir, int err) {
  return start_refuse(e, "%s: %s", dir, next_directory_error(err, dir).text);
}

int volumes_open(const struct dirs *volumes, struct dirs *ret_drives,
                 struct config_error *ret_error) {
  /* A host that has data starts without a disk that has failed. */
  const bool in_use = dirs_first_holding(volumes, VOLUME_DRIVE "/" DRIVE_MARK);
  for (unsigned i = 0; i < volumes->count; i++) {
    char *path;
    if (!volumes->paths[i][0]) return start_refuse(ret_error, "a directory's name is empty");
    if (asprintf(&path, "%s/" VOLUME_DRIVE, volumes->paths[i]) < 0) path = nullptr;
    int err = path ? drive_dir_make(path) : 0;
    if (dirs_insert(ret_drives, i, path, ret_error) < 0) return ERR_CONFIG;
    if (err < 0 && !in_use) return refuse_volume(ret_error, volumes->paths[i], err);
  }
  return 0;
}

/* If the volume with the state is away, the host begins another beside a drive that has data.
 * Should the first come back, the one that was written last is right. */
char *volumes_state_dir(const struct dirs *volumes) {
  const char *chosen = dirs_first_holding(volumes, VOLUME_STATE);
  time_t newest = 0;
  struct stat st;
  for (unsigned i = 0; i < volumes->count; i++) {
    if (!holds(volumes->paths[i], VOLUME_STATE "/lock", &st) || st.st_mtime <= newest) continue;
    newest = st.st_mtime;
    chosen = volumes->paths[i];
  }
  if (!chosen) chosen = dirs_first_holding(volumes, VOLUME_DRIVE "/" DRIVE_MARK);
  char *dir = realpath(chosen ? chosen : volumes->paths[0], nullptr), *path = nullptr;
  if (dir && asprintf(&path, "%s/" VOLUME_STATE, dir) < 0) path = nullptr;
  free(dir);
  return path;
}
