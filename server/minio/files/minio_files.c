/* minio_files.c: see minio_files.h. */
#include "server/minio/files/minio_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/invariant.h"
#include "config/util/clock.h"
#include "server/json/member.h"
#include "server/minio/files/move_record.h"

#define FORMAT_FILE MINIO_SYSTEM "/format.json"
#define DEPTH_MAX 528 /* A key of 1,024 bytes has up to 512 directories. */
#define BLOCK_BYTES 512

/* ---- a walk whose memory does not grow with the size of a directory ----
 *
 * fts_read holds all entries of a directory, at about 300 bytes each, and nftw ends at the first
 * entry that a failing disk cannot read. */

struct tree {
  /* Chooses among the root's own entries. NULL: all. */
  bool (*enters)(const char *name, const void *arg);
  const void *arg;
  bool follows_top_links;
  int err; /* the first failure */

  /* the current entry */
  char path[PATH_MAX]; /* relative to the root */
  const char *name;
  int parent_fd;
  struct stat st;

  unsigned depth;
  struct tree_level {
    DIR *dir;
    size_t names_at; /* in `path` */
  } levels[DEPTH_MAX];
};

static void tree_fail(struct tree *t, int err) {
  if (t->err == 0) t->err = err;
}

static void tree_push(struct tree *t, int parent_fd, const char *name, int flags) {
  const int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
  if (fd < 0)
    tree_fail(t, -errno);
  else
    t->levels[t->depth++] =
        (struct tree_level){alloc_checked(fdopendir(fd)), t->path[0] ? strlen(t->path) + 1 : 0};
}

/* Makes the directory that has ended the current entry. Returns false for the root. */
static bool tree_pop(struct tree *t) {
  const struct tree_level *ended = &t->levels[--t->depth];
  if (fstat(dirfd(ended->dir), &t->st) < 0) tree_fail(t, -errno);
  t->st.st_mode = S_IFDIR;
  closedir(ended->dir);
  if (t->depth == 0) return false;
  t->path[ended->names_at - 1] = 0;
  t->name = t->path + ended[-1].names_at;
  t->parent_fd = dirfd(ended[-1].dir);
  return true;
}

/* A directory comes after its contents. The caller goes on until this returns false. */
static bool tree_next(struct tree *t) {
  while (t->depth > 0) {
    const struct tree_level *level = &t->levels[t->depth - 1];
    errno = 0;
    const struct dirent *entry = readdir(level->dir);
    if (!entry) {
      tree_fail(t, -errno);
      return tree_pop(t);
    }
    const char *name = entry->d_name;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) continue;
    if (t->depth == 1 && t->enters && !t->enters(name, t->arg)) continue;
    if (level->names_at + strlen(name) >= PATH_MAX || t->depth == DEPTH_MAX) {
      tree_fail(t, -ENAMETOOLONG);
      continue;
    }
    if (level->names_at) t->path[level->names_at - 1] = '/';
    t->name = memcpy(t->path + level->names_at, name, strlen(name) + 1);
    t->parent_fd = dirfd(level->dir);
    const bool follows = t->depth == 1 && t->follows_top_links;
    if (fstatat(t->parent_fd, name, &t->st, follows ? 0 : AT_SYMLINK_NOFOLLOW) < 0)
      tree_fail(t, errno == ENOENT ? 0 : -errno);
    else if (S_ISDIR(t->st.st_mode))
      tree_push(t, t->parent_fd, name, follows ? 0 : O_NOFOLLOW);
    else
      return true;
  }
  return false;
}

uint64_t tree_disk_bytes(const char *dir) {
  struct tree t = {0};
  uint64_t bytes = 0;
  tree_push(&t, AT_FDCWD, dir, 0);
  while (tree_next(&t)) bytes += (uint64_t)t.st.st_blocks * BLOCK_BYTES;
  return bytes;
}

/* ---- which files are MinIO's ---- */

static json_t *format_load(const char *volume) {
  return json_load_file(path_in(volume, FORMAT_FILE).text, 0, nullptr);
}

static bool format_is(const json_t *format, const char *value) {
  return strcmp(text_of(format, "format"), value) == 0;
}

bool minio_files_are_fs_mode(const char *volume) {
  json_auto_t *format = format_load(volume);
  return format_is(format, "fs") || format_is(json_object_get(format, MINIO_FORMAT_ORIGINAL), "fs");
}

enum minio_files_state minio_files_state(const char *volume) {
  if (access(path_in(volume, MINIO_SYSTEM).text, F_OK) < 0) return MINIO_FILES_NONE;
  json_auto_t *format = format_load(volume);
  return format_is(format, MINIO_FORMAT_REMOVED) ? MINIO_FILES_RETIRED : MINIO_FILES_PRESENT;
}

bool minio_files_any_is(const struct dirs *volumes, enum minio_files_state state) {
  for (unsigned i = 0; i < volumes->count; i++)
    if (minio_files_state(volumes->paths[i]) == state) return true;
  return false;
}

static bool starts_with(const char *text, const char *prefix) {
  return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_system(const struct tree *t) {
  return starts_with(t->path, MINIO_SYSTEM "/");
}

static bool is_object_metadata(const char *name) {
  return strcmp(name, "xl.meta") == 0 || strcmp(name, "xl.json") == 0;
}

/* People copy files into a bucket's directory. Only FS mode shows them as objects. */
static bool is_minios_file(const struct tree *t, bool fs_mode) {
  if (t->depth == 1 || !S_ISREG(t->st.st_mode)) return false;
  if (fs_mode || is_system(t)) return true;
  if (is_object_metadata(t->name) || strcmp(t->name, "xl.meta.bkp") == 0) return true;
  if (t->depth < 3 || !starts_with(t->name, "part.")) return false;
  const char *number = t->name + strlen("part.");
  return number[0] && !number[strspn(number, "0123456789")];
}

/* The other system files are caches, temporary keys and the like, which change without a write. */
static bool is_setting(const struct tree *t) {
  if (starts_with(t->path, MINIO_SYSTEM "/config/iam/"))
    return !starts_with(t->path, MINIO_SYSTEM "/config/iam/sts/") &&
           !starts_with(t->path, MINIO_SYSTEM "/config/iam/format.json");
  return starts_with(t->path, MINIO_SYSTEM "/buckets/") &&
         (strstr(t->path, "/.metadata.bin") || strcmp(t->name, "fs.json") == 0);
}

/* ---- changes ---- */

/* Leaves out the inode and its time, so that a copy which keeps the files' times is no change. */
static uint64_t file_hash(const char *path, const struct stat *st) {
  char text[PATH_MAX + 80];
  uint8_t sum[SHA256_LEN];
  snprintf(text, sizeof text, "%lld %lld.%ld %s", (long long)st->st_size,
           (long long)st->st_mtim.tv_sec, st->st_mtim.tv_nsec, path);
  sha256(text, strlen(text), sum);
  return load_be64(sum);
}

/* MinIO renews its directory of temporary files at each start, and writes pass through it. Under
 * FUSE, as with ntfs-3g, the size of a directory may change by itself. */
uint64_t minio_files_stamp(const char *volume) {
  static const char *const names[] = {MINIO_SYSTEM, FORMAT_FILE, MINIO_SYSTEM "/tmp",
                                      MINIO_SYSTEM "/tmp/.trash"};
  uint64_t stamp = 0;
  struct stat st;
  struct statfs fs;
  const bool is_fuse = statfs(volume, &fs) == 0 && fs.f_type == FUSE_SUPER_MAGIC;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    if (stat(path_in(volume, names[i]).text, &st) < 0) continue;
    if (is_fuse && S_ISDIR(st.st_mode)) st.st_size = 0;
    stamp += file_hash(names[i], &st);
  }
  return stamp;
}

static bool survey_enters(const char *name, const void *unused) {
  return name[0] == '.' ? strcmp(name, MINIO_SYSTEM) == 0 : strcmp(name, "lost+found") != 0;
}

bool minio_has_run_since(const char *volume, json_int_t time_ns) {
  struct stat st;
  return stat(path_in(volume, MINIO_SYSTEM "/tmp").text, &st) == 0 &&
         time_ns_of(st.st_mtim) > time_ns;
}

bool minio_files_touched_since(const char *volume, json_int_t time_ns, uint64_t patience_ms) {
  const uint64_t until_ms = monotonic_ms() + patience_ms;
  struct tree t = {survey_enters, .follows_top_links = true};
  bool touched = stat(volume, &t.st) < 0 || time_ns_of(t.st.st_ctim) >= time_ns;
  tree_push(&t, AT_FDCWD, volume, 0);
  while (!touched && monotonic_ms() < until_ms && tree_next(&t))
    touched = time_ns_of(t.st.st_ctim) >= time_ns;
  while (t.depth > 0) tree_pop(&t);
  return touched;
}

struct minio_survey minio_files_survey(const char *volume, json_t *buckets) {
  const bool fs_mode = minio_files_are_fs_mode(volume);
  struct minio_survey survey = {0};
  struct tree t = {survey_enters, .follows_top_links = true};
  tree_push(&t, AT_FDCWD, volume, 0);
  while (tree_next(&t)) {
    const bool is_file = is_minios_file(&t, fs_mode);
    if (is_file || S_ISDIR(t.st.st_mode))
      survey.disk_bytes += (uint64_t)t.st.st_blocks * BLOCK_BYTES;
    if (!is_file || (is_system(&t) && !is_setting(&t))) continue;
    survey.fingerprint += file_hash(t.path, &t.st);
    if (!is_system(&t)) json_object_setn_new(buckets, t.path, strcspn(t.path, "/"), json_true());
  }
  survey.err = t.err;
  return survey;
}

/* ---- the removal ---- */

int minio_files_retire(const char *volume) {
  json_auto_t *format = json_pack("{s:s, s:s, s:o*}", "version", "1", "format",
                                  MINIO_FORMAT_REMOVED, MINIO_FORMAT_ORIGINAL, format_load(volume));
  return json_file_replace(path_in(volume, MINIO_SYSTEM).text, "format.json", format);
}

static bool enters_buckets(const char *name, const void *buckets) {
  return name[0] != '.' && json_object_get(buckets, name);
}

static bool enters_system(const char *name, const void *unused) {
  return strcmp(name, MINIO_SYSTEM) == 0;
}

static void entry_remove(struct tree *t) {
  const bool is_dir = S_ISDIR(t->st.st_mode);
  INVARIANT(!starts_with(t->path, VOLUME_BESIDE_MINIO));
  if (unlinkat(t->parent_fd, t->name, is_dir ? AT_REMOVEDIR : 0) < 0 &&
      !(is_dir && (errno == ENOTEMPTY || errno == EBUSY)))
    tree_fail(t, -errno);
}

int minio_files_remove_objects(const char *volume, struct minio_removal *r) {
  const bool fs_mode = minio_files_are_fs_mode(volume);
  if (minio_files_state(volume) != MINIO_FILES_RETIRED) return -EPERM;
  struct tree t = {enters_buckets, r->buckets};
  r->failed = path_in(volume, "");
  tree_push(&t, AT_FDCWD, volume, 0);
  while (tree_next(&t)) {
    const bool is_dir = S_ISDIR(t.st.st_mode), had_failed = t.err < 0;
    if (!is_dir && !is_minios_file(&t, fs_mode))
      r->foreign++;
    else if (is_dir ? r->dir_goes(r, t.path) : r->goes(r, volume, t.path, time_ns_of(t.st.st_ctim)))
      entry_remove(&t);
    if (t.err < 0 && !had_failed) r->failed = path_in(volume, t.path);
  }
  return t.err < 0 ? t.err : file_system_sync(volume);
}

static bool is_temporary(const struct tree *t) {
  return starts_with(t->path, MINIO_SYSTEM "/tmp") ||
         starts_with(t->path, MINIO_SYSTEM "/multipart/");
}

int minio_files_remove_system(const char *volume, bool keeps_settings) {
  json_auto_t *mark = format_load(volume);
  const json_t *original = json_object_get(mark, MINIO_FORMAT_ORIGINAL);
  if (minio_files_state(volume) != MINIO_FILES_RETIRED) return -EPERM;
  struct tree t = {enters_system};
  tree_push(&t, AT_FDCWD, volume, 0);
  while (tree_next(&t)) {
    if (strcmp(t.path, FORMAT_FILE) == 0 || (keeps_settings && !is_temporary(&t))) continue;
    if (S_ISDIR(t.st.st_mode) || S_ISREG(t.st.st_mode)) entry_remove(&t);
  }
  if (t.err == 0 && keeps_settings && original)
    t.err = json_file_replace(path_in(volume, MINIO_SYSTEM).text, "format.original", original);
  return t.err < 0 ? t.err : file_system_sync(volume);
}
