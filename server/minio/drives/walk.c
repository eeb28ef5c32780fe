/* walk.c: see walk.h.
 *
 * Directories do not sort like keys: "a-b" lies between "a" and "a/b". So a directory gives
 * separate entries: "a" and "a/" for those keys, and "a//" for all keys below it. */
#include "server/minio/drives/walk.h"

#include <signal.h>

#include "server/minio/drives/sorter.h"
#include "storage/loop/cpu_lanes.h"

#define BELOW "//"
#define BATCH_NAMES 512
#define META_HEAD_BYTES (16u << 10)
#define META_INLINE_BYTES (144u << 10) /* MinIO keeps shards of up to 128 KiB in xl.meta. */
#define THREADS_PER_DRIVE 16
#define THREADS_MAX 64
#define TREE_DIRS_MAX 16 /* below one name */
#define TREE_ENTRIES_MAX 64

struct minio_name {
  char *text;
  bool sets[MINIO_SETS_MAX]; /* that have it */
  bool is_wanted;            /* It is a directory, or in FS mode a file. */
  bool has_more;             /* Set by the prefetch: its tree is too large to be read as a whole. */
};

struct level {
  struct level *parent;
  struct sorter entries;    /* Their tags are the numbers of the sets that have them. */
  struct minio_name *batch; /* the next entries */
  size_t batch_count, batch_at;
  bool is_prefetched; /* with all below it, by a level above */
  size_t path_len;
  bool sets[MINIO_SETS_MAX]; /* that have the directory */
  bool has_shards;
  json_t *data_dirs; /* NULL until a subdirectory has shards */
};

struct minio_walk {
  struct minio_volume *volume;
  char path[PATH_MAX]; /* BUCKET/KEY */
  struct level *level;
  bool begun, has_listed, has_skipped;
  unsigned set; /* that is being listed */
  int sort_err;
  size_t meta_bytes; /* how much of an xl.meta is prefetched */
};

/* ---- bringing the metadata of the next names into the kernel's caches ----
 *
 * A walk reads one file at a time, in the order of the names, which is random on the disk. Here
 * many threads ask at once, so that all drives work in parallel and each can sort its requests.
 * Nothing depends on the result: errors are ignored, and the walk meets them again. */

struct prefetch {
  const struct minio_volume *volume;
  struct slice dir;
  size_t meta_bytes;
  struct job {
    struct minio_name *name;
    const struct minio_drive *drive;
  } *jobs;
  size_t job_count, next_job;
};

struct tree {
  const struct minio_drive *drive;
  size_t meta_bytes;
  char *dirs[TREE_DIRS_MAX];
  unsigned dir_count, dir_at, entry_count;
};

static void file_prefetch(const struct minio_drive *d, const char *path, size_t len) {
  struct stat st;
  _cleanup_(minio_drive_closep) int fd = minio_drive_open_file(d, path, &st);
  if (fd >= 0) minio_drive_prefetch(fd, 0, MIN(len, (uint64_t)st.st_size));
}

/* Returns 1 if the tree is too large. Of a part it reads only the inode. */
static int tree_add(void *arg, const char *name, int type) {
  struct tree *t = arg;
  char path[PATH_MAX];
  struct stat st;
  if (t->entry_count++ == TREE_ENTRIES_MAX || (type == DT_DIR && t->dir_count == TREE_DIRS_MAX))
    return 1;
  minio_path(path, "%s/%s", t->dirs[t->dir_at], name);
  if (type == DT_DIR)
    t->dirs[t->dir_count++] = xmemdup(path, strlen(path));
  else if (strcmp(name, "xl.meta") == 0)
    file_prefetch(t->drive, path, t->meta_bytes);
  else
    fstatat(t->drive->fd, path, &st, 0);
  return 0;
}

/* Returns false if it has left a part of the tree out. */
static bool tree_prefetch(const struct minio_drive *d, const char *path, size_t meta_bytes) {
  struct tree t = {d, meta_bytes, {xmemdup(path, strlen(path))}, 1};
  while (t.dir_at < t.dir_count && minio_drive_list(d, t.dirs[t.dir_at], tree_add, &t) <= 0)
    t.dir_at++;
  for (unsigned i = 0; i < t.dir_count; i++) free(t.dirs[i]);
  return t.dir_at == t.dir_count;
}

static void job_run(const struct prefetch *p, const struct job *job) {
  const char *name = job->name->text;
  char path[PATH_MAX], meta[PATH_MAX];
  minio_path(path, "%.*s%.*s", (int)p->dir.len, p->dir.data, (int)strcspn(name, "/"), name);
  if (p->volume->fs_mode) {
    file_prefetch(job->drive, path, 0);
    file_prefetch(job->drive, minio_path(meta, MINIO_SYSTEM "/buckets/%s/fs.json", path),
                  p->meta_bytes);
  } else if (!tree_prefetch(job->drive, path, p->meta_bytes)) {
    __atomic_store_n(&job->name->has_more, true, __ATOMIC_RELAXED);
  }
}

static void *jobs_run(void *arg) {
  struct prefetch *p = arg;
  for (size_t i; (i = __atomic_fetch_add(&p->next_job, 1, __ATOMIC_RELAXED)) < p->job_count;)
    job_run(p, &p->jobs[i]);
  return nullptr;
}

static void jobs_add(struct prefetch *p, struct minio_name *name, const struct minio_set *set) {
  p->jobs = alloc_checked(reallocarray(p->jobs, p->job_count + set->width, sizeof *p->jobs));
  for (const struct minio_drive *d = set->drives; d < set->drives + set->width; d++)
    if (d->path) p->jobs[p->job_count++] = (struct job){name, d};
}

/* Visits the wanted names in `dir`, which ends with a slash, and asks for the first `meta_bytes` of
 * each xl.meta. It blocks, and its threads have ended when it returns. */
static void names_prefetch(const struct minio_volume *v, struct slice dir, struct minio_name *names,
                           size_t count, size_t meta_bytes) {
  struct prefetch p = {v, dir, meta_bytes};
  for (struct minio_name *name = names; name && name < names + count; name++)
    for (unsigned set = 0; name->is_wanted && set < v->set_count; set++)
      if (name->sets[set]) jobs_add(&p, name, &v->sets[set]);
  const size_t wanted =
      MIN(p.job_count, MIN(THREADS_PER_DRIVE * minio_volume_drive_count(v), THREADS_MAX));
  pthread_t threads[THREADS_MAX];
  size_t started = 0;
  sigset_t old;
  thread_signals_block(&old);
  while (started + 1 < wanted && pthread_create(&threads[started], nullptr, jobs_run, &p) == 0)
    started++;
  thread_signals_restore(&old);
  jobs_run(&p);
  while (started) pthread_join(threads[--started], nullptr);
  free(p.jobs);
}

/* ---- the walk ---- */

static bool has_suffix(const char *text, const char *suffix) {
  const size_t len = strlen(text);
  return len > strlen(suffix) && strcmp(text + len - strlen(suffix), suffix) == 0;
}

static void walk_skip(struct minio_walk *w, const char *name, const char *reason) {
  w->has_skipped = true;
  minio_notice(w->volume, MINIO_NOTICE_SKIPPED, "%s, so it is skipped: %s%s", reason, w->path,
               name);
}

static int entry_add(void *arg, const char *name, int type) {
  struct minio_walk *w = arg;
  struct sorter *entries = &w->level->entries;
  struct slice stem = slice_str(name);
  bool is_folder = w->volume->fs_mode && type == DT_DIR;
  w->level->has_shards |= type == DT_REG && slice_starts_with(stem, SLICE_LIT("part."));
  if (type == DT_LNK) walk_skip(w, name, "this symbolic link does not lead to a file");
  if (type == DT_LNK || (type == DT_REG && !w->volume->fs_mode)) return 0;
  if (type == DT_DIR) w->sort_err = sorter_add(entries, stem, BELOW, (uint8_t)w->set);
  if (!w->volume->fs_mode && has_suffix(name, MINIO_DIR_SUFFIX)) {
    stem.len -= strlen(MINIO_DIR_SUFFIX);
    is_folder = true;
  }
  if (w->sort_err == 0)
    w->sort_err = sorter_add(entries, stem, is_folder ? "/" : "", (uint8_t)w->set);
  return w->sort_err;
}

static void set_list(struct minio_walk *w) {
  const struct minio_set *set = &w->volume->sets[w->set];
  unsigned unknown = set->missing;
  for (const struct minio_drive *d = set->drives; d < set->drives + set->width; d++) {
    const int err = d->path ? minio_drive_list(d, w->path, entry_add, w) : 0;
    if (w->sort_err < 0) return;
    w->has_listed |= d->path && err == 0;
    if (err == 0 || err == -ENOENT) continue;
    minio_notice(w->volume, MINIO_NOTICE_DAMAGE, "%s/%s: %s", d->path, w->path,
                 minio_drive_error(err));
    unknown++;
  }
  if (unknown > set->width / 2) walk_skip(w, "", "too few drives can list this directory");
}

/* Shards without a version usually remain of a crash, but they can also show a lost xl.meta. */
static void shards_check(struct minio_walk *w) {
  struct level *key = w->level->parent;
  const char *name = w->path + key->path_len;
  char dir[PATH_MAX];
  struct id128 unused;
  if (!minio_id_parse(slice_of(name, strlen(name) - 1), &unused)) return;
  if (!key->data_dirs)
    key->data_dirs = minio_key_data_dirs(
        w->volume, minio_path(dir, "%.*s", (int)key->path_len - 1, w->path), key->sets);
  if (!json_object_getn(key->data_dirs, name, strlen(name) - 1))
    minio_notice(w->volume, MINIO_NOTICE_ORPHAN, "no xl.meta refers to the shards in %s", w->path);
}

/* Lists the directory `path` in some sets, or in all if `sets` is NULL. */
static void level_push(struct minio_walk *w, const bool *sets) {
  struct level *level = xcalloc(1, sizeof *level);
  *level = (struct level){w->level, .path_len = strlen(w->path)};
  w->level = level;
  if (level->path_len + SORTER_NAME_BYTES > MINIO_PATH_BYTES_MAX) {
    walk_skip(w, "", "this path is too long for a key");
    return;
  }
  for (w->set = 0; w->sort_err == 0 && w->set < w->volume->set_count; w->set++) {
    level->sets[w->set] = !sets || sets[w->set];
    if (level->sets[w->set]) set_list(w);
  }
  sorter_finish(&level->entries);
  if (level->has_shards && level->parent && !w->volume->fs_mode) shards_check(w);
}

static void batch_clear(struct level *level) {
  while (level->batch_count) free(level->batch[--level->batch_count].text);
  level->batch_at = 0;
}

static void level_pop(struct minio_walk *w) {
  struct level *level = w->level;
  w->level = level->parent;
  batch_clear(level);
  free(level->batch);
  sorter_free(&level->entries);
  json_decref(level->data_dirs);
  free(level);
}

static void batch_fill(struct minio_walk *w) {
  struct level *level = w->level;
  struct minio_name *last = nullptr;
  batch_clear(level);
  for (const struct sorter_entry *entry; w->sort_err == 0 && (entry = sorter_peek(&level->entries));
       w->sort_err = sorter_pop(&level->entries)) {
    if (!last || strcmp(entry->name, last->text) != 0) {
      if (level->batch_count == BATCH_NAMES) break;
      level->batch =
          alloc_checked(reallocarray(level->batch, level->batch_count + 1, sizeof *last));
      last = &level->batch[level->batch_count++];
      *last = (struct minio_name){xmemdup(entry->name, strlen(entry->name))};
      last->is_wanted =
          w->volume->fs_mode ? !strchr(last->text, '/') : has_suffix(last->text, BELOW);
    }
    last->sets[entry->tag] = true;
  }
  if (last && !level->is_prefetched)
    names_prefetch(w->volume, slice_of(w->path, level->path_len), level->batch, level->batch_count,
                   w->meta_bytes);
}

/* Appends the level's next name to the path, and returns it. */
static const struct minio_name *level_next(struct minio_walk *w) {
  struct level *level = w->level;
  if (level->batch_at == level->batch_count) batch_fill(w);
  if (level->batch_count == 0 || w->sort_err < 0) return nullptr;
  const struct minio_name *name = &level->batch[level->batch_at++];
  memcpy(w->path + level->path_len, name->text, strlen(name->text) + 1);
  return name;
}

int minio_walk_next(struct minio_walk *w, struct minio_key **ret_key, struct config_error *e) {
  if (!w->begun) level_push(w, nullptr);
  /* A folder may be missing, but a bucket that has vanished must not look empty. */
  if (!w->has_listed && !strchr(w->path, '/')[1]) walk_skip(w, "", "no drive can list this bucket");
  w->begun = true;
  while (w->level && w->sort_err == 0) {
    const struct minio_name *name = level_next(w);
    if (!name) {
      level_pop(w);
    } else if (has_suffix(w->path, BELOW)) {
      w->path[strlen(w->path) - 1] = 0;
      level_push(w, name->sets);
      w->level->is_prefetched = name->is_wanted && !name->has_more;
    } else {
      _cleanup_(minio_key_unrefp) struct minio_key *key =
          minio_key_load(w->volume, w->path, name->sets);
      if (key->count == 0) continue;
      *ret_key = TAKE(key);
      return 1;
    }
  }
  if (w->sort_err == 0) return 0;
  return minio_fail(e, w->sort_err, "cannot sort the directory %s in TMPDIR: %s", w->path,
                    err_words(w->sort_err));
}

struct minio_walk *minio_walk_new(struct minio_volume *v, struct slice bucket, const char *folder) {
  struct minio_walk *w = xcalloc(1, sizeof *w);
  w->volume = v;
  w->meta_bytes = META_HEAD_BYTES;
  minio_path(w->path, "%.*s/%s", (int)bucket.len, bucket.data, folder);
  return w;
}

void minio_walk_prefetch_inline_data(struct minio_walk *w) {
  w->meta_bytes = META_INLINE_BYTES;
}

bool minio_walk_is_complete(const struct minio_walk *w) {
  return !w->has_skipped;
}

void minio_walk_freep(struct minio_walk **w) {
  while (*w && (*w)->level) level_pop(*w);
  free(TAKE(*w));
}
