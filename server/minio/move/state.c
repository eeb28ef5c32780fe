/* state.c: see state.h.
 *
 * A copy has the hash of its contents as its name. The copies of an older record therefore stay
 * valid until the newer record is stored. */
#include "server/minio/move/state.h"

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "config/base/text.h"
#include "config/util/file.h"

#define WORK "kofn" /* the import's folder in a state directory */
#define COPIES VOLUME_BESIDE_MINIO "/move"
#define NAME_START "import-"
#define ORIGIN_FILE "origin.json" /* the record's `state` from which the working files have grown */
#define SCRATCH_FILE "kofn.new"
#define HASH_LEN 16

/* ---- files ---- */

/* Returns the set of the names in a directory that begin with `start`. */
static json_t *names_in(const char *dir, const char *start) {
  json_t *names = json_object();
  DIR *list = opendir(dir);
  for (const struct dirent *entry; list && (entry = readdir(list));)
    if (entry->d_name[0] != '.' && strncmp(entry->d_name, start, strlen(start)) == 0)
      json_object_set_new(names, entry->d_name, json_true());
  if (list) closedir(list);
  return names;
}

static void files_remove(const char *dir, const char *start, const json_t *except) {
  json_auto_t *names = names_in(dir, start);
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    if (!json_object_get(except, name)) unlink(path_in(dir, name).text);
  }
}

/* Hashes a file, and writes it to `out` unless that is negative. */
static int file_pass(const char *path, int out, char ret_hash[2 * HASH_LEN + 1]) {
  _cleanup_(minio_drive_closep) int in = open(path, O_RDONLY | O_CLOEXEC);
  uint8_t buffer[1 << 16], sum[SHA256_LEN];
  struct digest d;
  ssize_t len;
  if (in < 0) return -errno;
  if (digest_begin(&d, DIGEST_SHA256) < 0) return -ENOMEM;
  errno = ENOSPC; /* A short write sets none. */
  while ((len = read(in, buffer, sizeof buffer)) > 0 &&
         (out < 0 || write(out, buffer, (size_t)len) == len))
    digest_update(&d, buffer, (size_t)len);
  const int err = len ? -errno : 0;
  digest_end(&d, sum);
  hex_encode(sum, HASH_LEN, ret_hash);
  return err;
}

static bool file_has_hash(const char *path, const char *hash) {
  char actual[2 * HASH_LEN + 1];
  return file_pass(path, -1, actual) == 0 && strcmp(actual, hash) == 0;
}

/* Durably copies a file, if it has that hash. */
static int file_copy(const char *from, const char *hash, const char *dir, const char *name) {
  char actual[2 * HASH_LEN + 1];
  if (mkdir(dir, 0700) < 0 && errno != EEXIST) return -errno;
  _cleanup_(minio_drive_closep) int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return -errno;
  const int fd = openat(dir_fd, SCRATCH_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return -errno;
  int err = file_pass(from, fd, actual);
  if (err == 0 && strcmp(actual, hash) != 0) err = ERR_CORRUPT;
  if (err == 0) return file_commit(dir_fd, SCRATCH_FILE, fd, SLICE_LIT(""), name);
  close(fd);
  unlinkat(dir_fd, SCRATCH_FILE, 0);
  return err;
}

/* ---- the working files ---- */

/* Finds import-ID-BUCKET-CREATED.copied. Release 0.4.0 may have left several, and the last
 * counts. */
static const char *ledger_name(json_t *names, const char *bucket) {
  const char *name, *found = nullptr;
  long long newest = -1;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    const char *start = strchr(name + strlen(NAME_START), '-'), *end = strrchr(name, '-');
    if (!start || start == end || !ends_with(name, ".copied")) continue;
    const long long created = strtoll(end + 1, nullptr, 10);
    if (created <= newest ||
        !slice_eq(slice_of(start + 1, (size_t)(end - start - 1)), slice_str(bucket)))
      continue;
    newest = created;
    found = name;
  }
  return found;
}

static bool has_base(json_t *names) {
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) if (ends_with(name, ".json")) return true;
  return false;
}

bool move_state_exists(const char *state_dir) {
  json_auto_t *names = names_in(path_in(state_dir, WORK).text, NAME_START);
  return has_base(names);
}

void move_ledger_open(const char *state_dir, const char *bucket, struct ledger *l) {
  const struct path work = path_in(state_dir, WORK);
  json_auto_t *names = names_in(work.text, NAME_START);
  const char *name = ledger_name(names, bucket);
  char first[NAME_MAX];
  snprintf(first, sizeof first, NAME_START "move-%s-0.copied", bucket);
  *l = (struct ledger){.fd = -1, .err = -ENOENT};
  if (has_base(names)) ledger_open(l, path_in(work.text, name ? name : first).text);
}

void move_state_discard(const char *state_dir) {
  const struct path work = path_in(state_dir, WORK);
  files_remove(work.text, "", nullptr);
  rmdir(work.text);
}

static bool work_is_whole(const char *state_dir, const struct move_record *r) {
  json_auto_t *names = names_in(path_in(state_dir, WORK).text, NAME_START);
  const char *name;
  json_t *unused;
  json_object_foreach(r->state, name, unused) if (!json_object_get(names, name)) return false;
  if (r->state) return true;
  json_object_foreach(r->buckets, name, unused) if (!ledger_name(names, name)) return false;
  /* An empty MinIO leaves no files, but a new state directory does not show that it was empty. */
  const bool is_new = r->concluded && access(path_in(state_dir, "state.json").text, F_OK) < 0;
  return has_base(names) || (r->serial && !is_new && json_object_size(r->buckets) == 0);
}

/* ---- the files of release 0.4.0 ---- */

/* Returns when the base or a ledger was last written. */
static json_int_t state_written_ns(const char *state_dir) {
  const struct path work = path_in(state_dir, WORK);
  json_auto_t *names = names_in(work.text, NAME_START);
  json_int_t newest_ns = 0;
  struct stat st;
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    if (!ends_with(name, ".repair") && stat(path_in(work.text, name).text, &st) == 0)
      newest_ns = MAX(newest_ns, time_ns_of(st.st_mtim));
  }
  return newest_ns;
}

static json_int_t file_written_ns(const char *volume, const char *name) {
  struct stat st;
  return stat(path_in(volume, name).text, &st) == 0 ? time_ns_of(st.st_mtim) : INT64_MAX;
}

/* Another migration may have left its state on a disk that is missing, replaced or restored. On the
 * original disks, MinIO formatted all before kofn formatted any, and the state came last. */
static bool may_be_incomplete(const struct dirs *volumes, json_int_t written_ns) {
  json_int_t last_minio_ns = 0, first_kofn_ns = INT64_MAX;
  if (volumes->count == 1) return false;
  for (unsigned i = 0; i < volumes->count; i++) {
    const char *volume = volumes->paths[i];
    const json_int_t kofn_ns =
        file_written_ns(volume, VOLUME_BESIDE_MINIO "/" VOLUME_DRIVE "/" DRIVE_MARK);
    if (kofn_ns > written_ns) return true;
    first_kofn_ns = MIN(first_kofn_ns, kofn_ns);
    last_minio_ns = MAX(last_minio_ns, file_written_ns(volume, MINIO_SYSTEM "/format.json"));
  }
  return last_minio_ns > first_kofn_ns;
}

enum move_original move_state_find_original(const struct dirs *volumes, const struct move_record *r,
                                            const char *state_dir, bool trusts_record,
                                            struct path *ret_dir) {
  unsigned found = 0;
  if (!r->served || r->serial == 0 || r->state || r->is_retired) return ORIGINAL_NONE;
  for (unsigned i = 0; i < volumes->count; i++) {
    const struct path dir = path_in(volumes->paths[i], VOLUME_BESIDE_MINIO "/" VOLUME_STATE);
    if (move_state_exists(dir.text) && found++ == 0) *ret_dir = dir;
  }
  if (found > 1) return ORIGINAL_SPLIT;
  if (state_dir && move_state_exists(state_dir))
    *ret_dir = path_in(state_dir, ".");
  else if (found == 0)
    return ORIGINAL_NONE;
  return !trusts_record && may_be_incomplete(volumes, state_written_ns(ret_dir->text))
             ? ORIGINAL_DOUBTED
             : ORIGINAL_FOUND;
}

/* The base goes last, so an interrupted copy does not count as a state. */
int move_state_adopt(const char *from_dir, const char *state_dir) {
  const struct path from = path_in(from_dir, WORK), work = path_in(state_dir, WORK);
  json_auto_t *names = names_in(from.text, NAME_START);
  char hash[2 * HASH_LEN + 1];
  const char *name;
  json_t *unused;
  if (move_state_exists(state_dir)) return 0;
  int err = mkdir(state_dir, 0700) < 0 && errno != EEXIST ? -errno : 0;
  for (unsigned pass = 0; pass < 2; pass++) {
    json_object_foreach(names, name, unused) {
      if (ends_with(name, ".json") != (pass == 1)) continue;
      const struct path file = path_in(from.text, name);
      if (err == 0) err = file_pass(file.text, -1, hash);
      if (err == 0) err = file_copy(file.text, hash, work.text, name);
    }
  }
  return err;
}

/* ---- the copies ---- */

static int file_restore(const struct dirs *volumes, const char *work, const char *name,
                        const char *hash) {
  int result = -ENOENT;
  for (unsigned i = 0; hash && i < volumes->count; i++) {
    const struct path copy = path_in(path_in(volumes->paths[i], COPIES).text, hash);
    if (access(copy.text, F_OK) < 0 && errno != EACCES) continue;
    const int err = file_copy(copy.text, hash, work, name);
    if (err == 0) return 0;
    if (err != ERR_CORRUPT && err != -EIO) result = err;
  }
  return result;
}

int move_state_restore(const struct dirs *volumes, const struct move_record *r,
                       const char *state_dir) {
  const struct path work = path_in(state_dir, WORK);
  json_auto_t *origin = json_load_file(path_in(work.text, ORIGIN_FILE).text, 0, nullptr);
  const char *name;
  json_t *hash;
  if (r->state_is_lost) return -ENOENT;
  if (!r->state || json_equal(origin, r->state)) {
    if (work_is_whole(state_dir, r)) return 0;
    if (!r->state) return -ENOENT;
  }
  if (mkdir(state_dir, 0700) < 0 && errno != EEXIST) return -errno;
  if (mkdir(work.text, 0700) < 0 && errno != EEXIST) return -errno;
  unlink(path_in(work.text, ORIGIN_FILE).text);
  files_remove(work.text, NAME_START, r->state);
  json_object_foreach(r->state, name, hash) {
    const char *text = json_string_value(hash);
    if (text && file_has_hash(path_in(work.text, name).text, text)) continue;
    const int err = file_restore(volumes, work.text, name, text);
    if (err < 0) return err;
  }
  return json_file_replace(work.text, ORIGIN_FILE, r->state);
}

static int volume_fill(const char *volume, const char *work, json_t *state) {
  const struct path copies = path_in(volume, COPIES);
  const char *name;
  json_t *hash;
  json_object_foreach(state, name, hash) {
    const char *text = json_string_value(hash);
    if (file_has_hash(path_in(copies.text, text).text, text)) continue;
    const int err = file_copy(path_in(work, name).text, text, copies.text, text);
    if (err < 0) return err;
  }
  return 0;
}

int move_state_store(const struct dirs *volumes, struct move_record *r, const char *state_dir) {
  const struct path work = path_in(state_dir, WORK);
  json_auto_t *state = names_in(work.text, NAME_START), *hashes = json_object();
  char hash[2 * HASH_LEN + 1];
  const char *name;
  json_t *unused;
  int err = -ENOENT;
  if (r->state_is_lost) return move_record_store(volumes, r);
  json_object_foreach(state, name, unused) {
    const int failure = file_pass(path_in(work.text, name).text, -1, hash);
    if (failure < 0) return failure;
    json_object_set_new(state, name, json_string(hash));
    json_object_set_new(hashes, hash, json_true());
  }
  for (unsigned i = 0; i < volumes->count; i++) {
    const int failure = volume_fill(volumes->paths[i], work.text, state);
    if (err < 0) err = failure;
  }
  if (err == 0) err = file_system_sync(state_dir);
  if (err < 0) return err;
  json_decref(r->state);
  r->state = json_incref(state);
  err = move_record_store(volumes, r);
  for (unsigned i = 0; err == 0 && i < volumes->count; i++)
    files_remove(path_in(volumes->paths[i], COPIES).text, "", hashes);
  return err < 0 || json_object_size(state) == 0 ? err
                                                 : json_file_replace(work.text, ORIGIN_FILE, state);
}

bool move_state_is_everywhere(const struct dirs *volumes, const struct move_record *r) {
  const char *name;
  json_t *hash;
  for (unsigned i = 0; i < volumes->count; i++) {
    const struct dirs one = {1, {volumes->paths[i]}};
    struct move_record theirs;
    move_record_load(&one, &theirs);
    move_record_free(&theirs);
    if (theirs.serial != r->serial) return false;
    const struct path copies = path_in(volumes->paths[i], COPIES);
    json_object_foreach(r->state, name, hash) {
      if (!json_is_string(hash) ||
          access(path_in(copies.text, json_string_value(hash)).text, F_OK) < 0)
        return false;
    }
  }
  return r->state || r->state_is_lost;
}
