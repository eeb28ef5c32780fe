/* prefetch.c: see prefetch.h. */
#include "server/minio/drives/prefetch.h"

#include <signal.h>

#include "storage/loop/cpu_lanes.h"

#define THREADS_PER_DRIVE 16
#define THREADS_MAX 64
#define TREE_DIRS_MAX 16 /* below one name */
#define TREE_ENTRIES_MAX 64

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

void minio_prefetch(const struct minio_volume *v, struct slice dir, struct minio_name *names,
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
