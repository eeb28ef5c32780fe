/* volume.c: see volume.h. */
#include "server/minio/drives/volume.h"

#include <glob.h>

#include "config/schema.h"
#include "server/minio/drives/format/msgpack.h"
#include "server/minio/drives/system.h"
#include "server/minio/drives/walk.h"
#include "server/minio/settings/minio_value.h"
#include "server/volumes/volumes.h"

#define FORMAT_FILE MINIO_SYSTEM "/format.json"

/* ---- secrets ---- */

static int secret_read(const char *name, const char *older, char *out, size_t cap,
                       struct config_error *e) {
  _cleanup_(minio_value_free) struct minio_value value = {""};
  int err = minio_value_read(name, &value, e);
  if (err == 0 && !value.text) err = minio_value_read(older, &value, e);
  if (err < 0 || !value.text || (size_t)snprintf(out, cap, "%s", value.text) < cap) return err;
  return minio_fail(e, ERR_CONFIG, "%s is too long", value.name);
}

int minio_secrets_from_env(struct minio_secrets *s, struct config_error *e) {
  _cleanup_(minio_value_free) struct minio_value key = {""};
  *s = (struct minio_secrets){0};
  int err =
      secret_read("MINIO_ROOT_USER", "MINIO_ACCESS_KEY", s->root_user, sizeof s->root_user, e);
  if (err == 0)
    err = secret_read("MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY", s->root_password,
                      sizeof s->root_password, e);
  if (err == 0 && !s->root_user[0] != !s->root_password[0])
    return minio_fail(e, ERR_CONFIG,
                      "set both MINIO_ROOT_USER and MINIO_ROOT_PASSWORD, or neither");
  if (err == 0) err = minio_value_read("MINIO_KMS_SECRET_KEY", &key, e);
  if (err < 0 || !key.text) return err;
  const char *colon = strchr(key.text, ':');
  s->has_master_key = colon && value_parse_cipher_key(slice_str(colon + 1), s->master_key) == 0;
  return s->has_master_key
             ? 0
             : minio_fail(e, ERR_CONFIG, "%s must be NAME:KEY, with 32 bytes in base64", key.name);
}

/* ---- a MinIO that still runs ---- */

static const struct minio_drive *drive_at(const struct minio_volume *v, const char *path) {
  struct stat theirs, ours;
  if (stat(path, &theirs) < 0) return nullptr;
  for (const struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (const struct minio_drive *d = s->drives; d < s->drives + s->width; d++)
      if (d->path && fstat(d->fd, &ours) == 0 && ours.st_dev == theirs.st_dev &&
          ours.st_ino == theirs.st_ino)
        return d;
  return nullptr;
}

/* Resolves an argument of a process as that process would, also if it is in a container. */
static const struct minio_drive *drive_named(const struct minio_volume *v, const char *process,
                                             const char *word) {
  _cleanup_(dirs_free) struct dirs dirs = {0};
  const struct minio_drive *found = nullptr;
  struct config_error unused;
  char path[PATH_MAX];
  if (strstr(word, "://")) word = strchrnul(strstr(word, "://") + 3, '/');
  if (!word[0] || dirs_add(&dirs, word, &unused) < 0) return nullptr;
  for (unsigned i = 0; !found && i < dirs.count; i++)
    found = drive_at(
        v, minio_path(path, "%s/%s/%s", process, word[0] == '/' ? "root" : "cwd", dirs.paths[i]));
  return found;
}

/* It goes by the program's file, because kofn itself may have been started as `minio`. */
static const struct minio_drive *drive_served_by(const struct minio_volume *v,
                                                 const char *process) {
  char path[PATH_MAX], program[PATH_MAX] = "", own[PATH_MAX] = "";
  if (readlink(minio_path(path, "%s/exe", process), program, sizeof program - 1) < 0 ||
      (strncmp(basename(program), "minio", strlen("minio")) != 0 &&
       strncmp(basename(program), "silo", strlen("silo")) != 0) ||
      readlink("/proc/self/exe", own, sizeof own - 1) < 0 || strcmp(own, program) == 0)
    return nullptr;
  FILE *words = fopen(minio_path(path, "%s/cmdline", process), "re");
  const struct minio_drive *found = nullptr;
  _cleanup_free_ char *word = nullptr;
  for (size_t cap = 0; words && !found && getdelim(&word, &cap, 0, words) > 0;)
    found = drive_named(v, process, word);
  if (words) fclose(words); /* NOLINT(clang-analyzer-unix.Malloc): `word` has a cleanup. */
  return found;
}

/* MinIO holds no lock. One that this process cannot see is noticed only once it writes. */
static int processes_check(const struct minio_volume *v, struct config_error *e) {
  _cleanup_(globfree) glob_t processes = {0};
  glob("/proc/[0-9]*", GLOB_NOSORT, nullptr, &processes);
  for (size_t i = 0; i < processes.gl_pathc; i++) {
    const struct minio_drive *d = drive_served_by(v, processes.gl_pathv[i]);
    if (d)
      return minio_fail(e, ERR_BUSY, "MinIO is still running on %s as process %s; stop it first",
                        d->path, basename(processes.gl_pathv[i]));
  }
  return 0;
}

int minio_volume_check_unchanged(const struct minio_volume *v, struct config_error *e) {
  if (v->flags & MINIO_MAY_RUN) return 0;
  for (const struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (const struct minio_drive *d = s->drives; d < s->drives + s->width; d++)
      if (d->path && minio_drive_stamp(d) != d->stamp)
        return minio_fail(e, ERR_BUSY,
                          "%s has changed during the import, so MinIO may still be running; stop "
                          "it, and run the command again",
                          d->path);
  return 0;
}

/* ---- opening ---- */

/* `pools` maps the id of each known pool to the number of its first set. */
static int drive_place(struct minio_volume *v, json_t *pools, const struct minio_format *f,
                       const char *dir, int *fd, struct config_error *e) {
  if (v->set_count && (strcmp(v->id, f->deployment) != 0 || v->fs_mode != f->fs_mode))
    return minio_fail(e, ERR_REFUSED, "%s belongs to another MinIO than the directories before it",
                      dir);
  memcpy(v->id, f->deployment, sizeof v->id);
  v->fs_mode = f->fs_mode;
  if (!json_object_get(pools, f->pool)) {
    if (f->set_count > MINIO_SETS_MAX - v->set_count)
      return minio_fail(e, ERR_TOO_LARGE, "%s: there are more than %d erasure sets", dir,
                        MINIO_SETS_MAX);
    json_object_set_new(pools, f->pool, json_integer(v->set_count));
    for (size_t i = 0; i < f->set_count; i++)
      v->sets[v->set_count++] = (struct minio_set){.width = f->width, .missing = f->width};
  }
  struct minio_set *set = &v->sets[(size_t)number_of(pools, f->pool) + f->set];
  struct minio_drive *d = &set->drives[f->position];
  if (d->path)
    return minio_fail(e, ERR_REFUSED, "%s and %s are the same drive of MinIO", d->path, dir);
  *d = (struct minio_drive){xmemdup(dir, strlen(dir)), *fd};
  d->stamp = minio_drive_stamp(d);
  *fd = -1;
  set->missing--;
  return 0;
}

/* A directory that is no readable drive counts as a missing one, and `skipped` says why. */
static int drive_add(struct minio_volume *v, json_t *pools, const char *dir,
                     struct config_error *skipped, struct config_error *e) {
  json_auto_t *doc = nullptr;
  struct minio_format format;
  if (minio_drive_is_of_other_store(dir, e->text, sizeof e->text)) return ERR_REFUSED;
  _cleanup_(minio_drive_closep) int fd =
      minio_drive_open(&(struct minio_drive){.fd = AT_FDCWD}, dir, O_DIRECTORY);
  const int err =
      fd < 0 ? fd : minio_drive_read_json(&(struct minio_drive){.fd = fd}, FORMAT_FILE, &doc);
  const bool is_retired = slice_eq(minio_json_text(doc, "format"), SLICE_LIT(MINIO_FORMAT_REMOVED));
  if (is_retired && !(v->flags & (MINIO_PARTLY_REMOVED | MINIO_RETIRED)))
    return minio_fail(
        e, ERR_REFUSED,
        "`kofn minio remove` has removed MinIO's files from %s, so it is no longer a source. "
        "--objects-only without --delete reads the objects that it has kept",
        dir);
  v->is_retired |= is_retired;
  if (err == 0 &&
      format_json_parse(is_retired ? json_object_get(doc, MINIO_FORMAT_ORIGINAL) : doc, &format))
    return drive_place(v, pools, &format, dir, &fd, e);
  minio_fail(skipped, 0, "%s/" FORMAT_FILE ": %s", dir,
             minio_drive_error(err < 0 ? err : ERR_INVALID));
  minio_notice(v, MINIO_NOTICE_DAMAGE, "%s", skipped->text);
  return 0;
}

/* Every write reaches more than half of its set, so the other half cannot hide one. */
static int sets_check(struct minio_volume *v, const char *skipped, struct config_error *e) {
  if (v->set_count == 0)
    return minio_fail(e, ERR_NOT_FOUND, "found no drive of MinIO: %s", skipped);
  for (unsigned i = 0; i < v->set_count; i++) {
    const struct minio_set *s = &v->sets[i];
    if (s->missing > s->width / 2)
      return minio_fail(
          e, ERR_UNAVAILABLE,
          "erasure set %u lacks %u of its %u drives; name the drives of all hosts%s%s", i + 1,
          s->missing, s->width, skipped[0] ? ". " : "", skipped);
    if (s->missing)
      minio_notice(v, MINIO_NOTICE_DAMAGE, "erasure set %u lacks %u of its %u drives", i + 1,
                   s->missing, s->width);
  }
  return 0;
}

/* A drive's format names only its own pool. Releases before 2022 have no list of all pools. */
static int pools_check(struct minio_volume *v, size_t given, struct config_error *e) {
  _cleanup_(byte_writer_free) struct byte_writer file = {0};
  const int err = minio_system_read(v, "pool.bin", &file, e);
  struct byte_reader in = byte_reader_of(written(&file));
  if (err == -ENOENT) return 0;
  get_u32(&in);
  in = msgpack_member(in, "pls");
  const size_t count = msgpack_array(&in);
  if (err < 0 || in.failed)
    minio_notice(v, MINIO_NOTICE_SKIPPED, "cannot tell whether all pools are there: %s",
                 err < 0 ? e->text : MINIO_SYSTEM "/pool.bin is malformed");
  else if (count > given)
    return minio_fail(e, ERR_UNAVAILABLE,
                      "MinIO has %zu pools, and these are the drives of only %zu", count, given);
  return 0;
}

int minio_volume_open(char *const dirs[], unsigned count, unsigned flags,
                      const struct minio_secrets *secrets, struct minio_volume **ret_volume,
                      struct config_error *e) {
  struct minio_volume *v = xcalloc(1, sizeof *v);
  json_auto_t *pools = json_object();
  struct config_error skipped = {""};
  int err = 0;
  v->secrets = *secrets;
  v->flags = flags;
  pthread_mutex_init(&v->lock, nullptr);
  for (size_t i = 0; i < ARRAY_LEN(v->notices); i++) v->notices[i] = json_object();
  for (unsigned i = 0; err == 0 && i < count; i++) err = drive_add(v, pools, dirs[i], &skipped, e);
  if (err == 0) err = sets_check(v, skipped.text, e);
  if (err == 0 && !(flags & MINIO_MAY_RUN)) err = processes_check(v, e);
  if (err == 0 && !(flags & (MINIO_PARTLY_REMOVED | MINIO_RETIRED)))
    err = pools_check(v, json_object_size(pools), e);
  if (err == 0 && flags & MINIO_ONLY_DRIVES && count > minio_volume_drive_count(v))
    err = minio_fail(
        e, ERR_REFUSED,
        "the command names more directories than MinIO has drives, and this is not one of them: %s",
        skipped.text);
  if (err == 0) *ret_volume = TAKE(v);
  minio_volume_close(v);
  return err;
}

void minio_volume_close(struct minio_volume *v) {
  if (!v) return;
  for (struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (struct minio_drive *d = s->drives; d < s->drives + s->width; d++) {
      if (d->path) close(d->fd);
      free(d->path);
    }
  for (size_t i = 0; i < ARRAY_LEN(v->notices); i++) json_decref(v->notices[i]);
  pthread_mutex_destroy(&v->lock);
  explicit_bzero(&v->secrets, sizeof v->secrets);
  free(v);
}

/* ---- an open volume ---- */

const char *minio_volume_id(const struct minio_volume *v) {
  return v->id;
}

unsigned minio_volume_drive_count(const struct minio_volume *v) {
  unsigned count = 0;
  for (unsigned i = 0; i < v->set_count; i++) count += v->sets[i].width;
  return count;
}

void minio_volume_notices(struct minio_volume *v,
                          void (*each)(void *arg, enum minio_notice_kind kind, const char *text),
                          void *arg) {
  const char *text;
  json_t *unused;
  pthread_mutex_lock(&v->lock);
  for (enum minio_notice_kind kind = 0; kind < MINIO_NOTICE_KINDS; kind++)
    json_object_foreach(v->notices[kind], text, unused) each(arg, kind, text);
  pthread_mutex_unlock(&v->lock);
}
