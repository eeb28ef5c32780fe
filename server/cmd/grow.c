/* grow.c: `kofn cluster grow` adds directories to a single host, and gives it redundancy.
 *
 *   add the drives and a redundant pool, while the old pool stays on its drives
 *     -> wait for the copies of buckets and users -> move the buckets -> remove the old pool
 *
 * Each step follows from the running topology, so the command can be repeated at any time. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/next_step.h"
#include "config/base/text.h"
#include "config/config.h"
#include "config/topology.h"
#include "server/client/advice.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/files/move_record.h"
#include "server/volumes/volumes.h"
#include "storage/cluster/file_system.h"

#define NEW_POOL "redundant"
#define MINIO_SETTINGS "settings.json" /* server/minio/settings/minio_stored.h */
#define BESIDE_MINIO "/" VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE

struct growth {
  struct config *now;
  const struct config_pool *bare, *redundant; /* One of them may be NULL. */
  json_t *drives;                             /* the present ones, and then the new ones */
  struct config_error error;
};

static void growth_free(struct growth *g) {
  config_free(g->now);
  json_decref(g->drives);
}

static int growth_read(struct growth *g, const char *topology) {
  const int err = topology_parse("the cluster", slice_str(topology), &g->now, &g->error);
  if (err < 0) return err;
  const struct config *s = g->now;
  for (const struct config_pool *p = s->pools; p < s->pools + s->pool_count; p++)
    *(p->m ? &g->redundant : &g->bare) = p;
  const bool resumes = s->pool_count == 2 && g->bare && g->redundant &&
                       !strcmp(g->redundant->name, NEW_POOL) && !strcmp(s->default_pool, NEW_POOL);
  if (s->host_count > 1 || (s->pool_count > 1 && !resumes) ||
      (g->redundant && g->redundant->drives))
    return start_refuse(
        &g->error,
        "grow is for one host with one pool on all drives; use `kofn cluster apply FILE`");
  for (unsigned i = 0; i < s->hosts->drive_count; i++) {
    const struct config_drive *d = &s->hosts->drives[i];
    json_t *drive = json_pack("{s:s, s:s}", "name", d->name, "path", d->path);
    if (d->size_bytes != UINT64_MAX)
      json_object_set_new(drive, "size", json_integer((json_int_t)d->size_bytes));
    json_array_append_new(g->drives, alloc_checked(drive));
  }
  return 0;
}

/* ---- the directories ---- */

static const char *growth_path(const struct growth *g, size_t i) {
  return text_of(json_array_get(g->drives, i), "path");
}

/* Creates a subdirectory for the owner of `path`, and appends its name. Returns 0 or -errno. */
static int descend(struct path *path, const char *name) {
  struct stat parent;
  if (stat(path->text, &parent) < 0) return -errno;
  *path = path_in(path->text, name);
  if (mkdir(path->text, 0700) < 0) return errno == EEXIST ? 0 : -errno;
  if (geteuid() != 0) return 0;
  const int fd = open(path->text, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  const int err = fd < 0 || fchown(fd, parent.st_uid, parent.st_gid) < 0 ? -errno : 0;
  if (fd >= 0) close(fd);
  return err;
}

/* The settings that came from MinIO must survive the first disk even before the next start. */
static int descend_beside_minio(const struct growth *g, struct path *path) {
  struct stat st;
  const struct path from = path_in(growth_path(g, 0), "../" MINIO_SETTINGS);
  int err = descend(path, VOLUME_BESIDE_MINIO);
  const struct path to = path_in(path->text, MINIO_SETTINGS);
  if (err < 0) return err;
  if (stat(from.text, &st) < 0) return errno == ENOENT ? 0 : -errno;
  if (access(path_in(path->text, VOLUME_DRIVE "/" DRIVE_MARK).text, F_OK) == 0) return 0;
  json_auto_t *doc = json_load_file(from.text, 0, nullptr);
  err = doc ? json_file_replace_as(path->text, MINIO_SETTINGS, doc, 0600) : -EIO;
  return err == 0 && geteuid() == 0 && lchown(to.text, st.st_uid, st.st_gid) < 0 ? -errno : err;
}

/* While MinIO can still run, a start may migrate again, and needs exactly MinIO's directories. */
static int growth_check_minio(struct growth *g) {
  for (size_t i = 0; i < json_array_size(g->drives); i++) {
    const char *drive = growth_path(g, i);
    if (!ends_with(drive, BESIDE_MINIO)) continue;
    _cleanup_free_ char *volume = xmemdup(drive, strlen(drive) - strlen(BESIDE_MINIO));
    if (minio_files_state(volume) == MINIO_FILES_PRESENT)
      return start_refuse(&g->error,
                          "%s still has MinIO's files; run `kofn minio remove` first, "
                          "or grow with `kofn cluster apply FILE`",
                          volume);
  }
  return 0;
}

/* A host that runs on volumes must find the new drive where it looks for the others. */
static int growth_add(struct growth *g, const char *dir) {
  struct path path = {""};
  int err = realpath(dir, path.text) ? 0 : -errno;
  if (err == 0 && !ends_with(path.text, "/" VOLUME_DRIVE)) {
    if (minio_files_state(path.text) == MINIO_FILES_PRESENT)
      return start_refuse(&g->error, "%s holds MinIO's data; give an empty directory", dir);
    if (ends_with(growth_path(g, 0), BESIDE_MINIO)) err = descend_beside_minio(g, &path);
    if (err == 0 && ends_with(growth_path(g, 0), "/" VOLUME_DRIVE))
      err = descend(&path, VOLUME_DRIVE);
  }
  if (err < 0) return start_refuse(&g->error, "%s: %s", dir, next_directory_error(err, dir).text);
  for (size_t i = 0; i < json_array_size(g->drives); i++) {
    char known[PATH_MAX];
    if (realpath(growth_path(g, i), known) && strcmp(known, path.text) == 0) return 0;
  }
  if (json_array_append_new(g->drives, json_pack("{s:s}", "path", path.text)) == 0) return 0;
  return start_refuse(&g->error, "%s: the path is not UTF-8", dir);
}

static int growth_check_disks(struct growth *g, bool may_share) {
  uint32_t disks[CONFIG_DRIVES_MAX];
  const size_t count = json_array_size(g->drives);
  if (count < 2 || count > CONFIG_DRIVES_MAX)
    return start_refuse(&g->error, "redundancy needs 2 to %d directories in all",
                        CONFIG_DRIVES_MAX);
  for (size_t i = 0; i < count; i++) {
    disks[i] = file_system_disks(growth_path(g, i)).data;
    if (!disks[i])
      return start_refuse(&g->error,
                          "cannot examine %s; run this on the host's machine as its user, once "
                          "`kofn status` shows every drive in service",
                          growth_path(g, i));
    for (size_t j = 0; j < i && i >= g->now->hosts->drive_count && !may_share; j++)
      if (disks[j] == disks[i])
        return start_refuse(&g->error,
                            "%s and %s are on one file system or disk, and would be lost together; "
                            "mount a disk for each, or give --force",
                            growth_path(g, j), growth_path(g, i));
  }
  return 0;
}

/* ---- the topologies, as JSON, which is also YAML ---- */

static json_t *pool_json(const struct config_pool *p) {
  return json_pack("{s:s, s:i, s:i, s:s, s:i}", "name", p->name, "k", (int)p->k, "m", (int)p->m,
                   "technique", p->technique, "stripe_unit", (int)p->stripe_unit_bytes);
}

static json_t *bare_pool_json(const struct growth *g) {
  const struct config_host *h = g->now->hosts;
  json_t *pool = pool_json(g->bare), *drives = json_array();
  for (unsigned i = 0; i < g->bare->drive_count; i++)
    json_array_append_new(drives, json_string(g->bare->drives[i]));
  for (unsigned i = 0; !g->bare->drive_count && i < h->drive_count; i++)
    json_array_append_new(drives, json_sprintf("%s/%s", h->id, h->drives[i].name));
  json_object_set_new(pool, "drives", drives);
  return pool;
}

static int growth_apply(const struct growth *g, const char *address, bool with_bare) {
  const struct config_host *h = g->now->hosts;
  const struct pool_shape shape = pool_shape_for((unsigned)json_array_size(g->drives));
  json_t *pool = g->redundant
                     ? pool_json(g->redundant)
                     : json_pack("{s:s, s:s, s:s}", "name", NEW_POOL, "k", shape.k, "m", shape.m);
  json_auto_t *doc =
      json_pack("{s:{s:s}, s:s, s:[o, o*], s:[{s:s, s:s, s:s, s:O}]}", "cluster", "name",
                g->now->cluster.name, "default_pool", text_of(pool, "name"), "pools", pool,
                with_bare ? bare_pool_json(g) : nullptr, "hosts", "id", h->id, "address",
                h->address, "zone", h->zone, "drives", g->drives);
  _cleanup_free_ char *text = alloc_checked(json_dumps(doc, 0));
  return cmd_apply_and_wait(address, text);
}

static int growth_run(const struct growth *g, const char *address) {
  char pool[] = NEW_POOL, *words[] = {pool, nullptr};
  const struct cmd_args move = {
      .words = words, .word_count = 1, .address = address, .all = "--all", .wait = "--wait"};
  int result = growth_apply(g, address, g->bare != nullptr);
  if (result != CMD_OK || !g->bare) return result;
  result = cmd_bucket_move(&move);
  if (result == CMD_OK) result = growth_apply(g, address, false);
  if (result == CMD_OK) return CMD_OK;
  fprintf(stderr, "kofn: some buckets may have no redundancy yet; repeat `kofn cluster grow`\n");
  return CMD_FAILED;
}

int cmd_cluster_grow(const struct cmd_args *a) {
  _cleanup_(growth_free) struct growth g = {.drives = json_array()};
  _cleanup_(dirs_free) struct dirs dirs = {0};
  json_auto_t *doc = cmd_ask_ok(a->address, "GET", "/admin/v1/cluster");
  if (!doc) return CMD_FAILED;
  int err = growth_read(&g, text_of(doc, "topology"));
  if (err == 0) err = growth_check_minio(&g);
  for (unsigned i = 0; err == 0 && i < a->word_count; i++)
    err = dirs_add(&dirs, a->words[i], &g.error);
  for (unsigned i = 0; err == 0 && i < dirs.count; i++) err = growth_add(&g, dirs.paths[i]);
  if (err == 0) err = growth_check_disks(&g, a->force != nullptr);
  if (err != 0)
    return advice_fail(CAUSE_REFUSED, "see `kofn help cluster`", "kofn: %s", g.error.text);
  const int result = growth_run(&g, a->address);
  if (result == CMD_OK)
    printf(
        "All buckets are in a redundant pool on %zu drives. From now on, give `kofn server` all\n"
        "directories, or put the output of `kofn cluster show` into its configuration file.\n",
        json_array_size(g.drives));
  return result;
}
