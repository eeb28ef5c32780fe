/* state_dir.c: reads, locks and writes state.json (see state_dir.h). */
#include "storage/cluster/state_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "config/base/next_step.h"
#include "config/util/state_file.h"
#include "storage/loop/cpu_lanes.h"

#define STATE_FORMAT 1
#define STATE_FILE "state.json"
#define STATE_LOCK "lock"
/* JSON strings must be UTF-8, so other names are stored in hex after this prefix. */
#define HEX_PREFIX "hex:"

struct state_dir {
  char path[CONFIG_PATH_BYTES_MAX + 1];
  int dir_fd, lock_fd;
  pthread_mutex_t lock;       /* guards all below */
  pthread_mutex_t write_lock; /* one writer; taken before `lock` */
  pthread_cond_t wake;
  struct state state;
  bool dirty, stop, thread_runs;
  pthread_t thread;
};

/* ---- error messages ---- */

int error_words(struct drive_error *e, int err, const char *fmt, ...) {
  va_list args;
  va_start(args, fmt);
  vsnprintf(e->text, sizeof e->text, fmt, args);
  va_end(args);
  e->denied = false;
  return err;
}

struct words id_words(const struct id128 *id) {
  struct words hex;
  id128_hex(id, hex.text);
  return hex;
}

static int fail(struct drive_error *e, int err, const struct state_dir *dir, const char *what) {
  if (err == -EACCES || err == -EPERM)
    return error_words(
        e, err, "state directory %s: %s: permission denied for uid %u; run: chown -R %u %s%s",
        dir->path, what, (unsigned)geteuid(), (unsigned)geteuid(), shell_word(dir->path).text,
        next_chown_in_container().text);
  return error_words(e, err, "state directory %s: %s: %s", dir->path, what,
                     next_file_error(err, dir->path).text);
}

static int damaged(struct drive_error *e, const struct state_dir *dir, const char *what) {
  return error_words(
      e, ERR_CONFIG,
      "%s/" STATE_FILE
      " is damaged (%s). It is replaced whole at every write, so something "
      "else changed it: restore it. Only if that is impossible, move it away: this host then "
      "forgets which drives are out of service and which boot counters it has seen. `kofn status` "
      "on another host says whether the cluster can spare this one",
      dir->path, what);
}

/* ---- JSON ---- */

static json_t *json_text(const char *text) {
  json_t *j = strncmp(text, HEX_PREFIX, sizeof HEX_PREFIX - 1) == 0 ? nullptr : json_string(text);
  if (j) return j;
  size_t len = strlen(text);
  _cleanup_free_ char *hex = xcalloc(1, sizeof HEX_PREFIX + 2 * len);
  memcpy(hex, HEX_PREFIX, sizeof HEX_PREFIX);
  hex_encode(text, len, hex + sizeof HEX_PREFIX - 1);
  return json_string(hex);
}

/* Returns a copy that the caller frees, or NULL if `j` is not a valid text. */
static char *json_text_get(const json_t *j) {
  const char *s = json_string_value(j);
  if (!s || strlen(s) != json_string_length(j)) return nullptr;
  if (strncmp(s, HEX_PREFIX, sizeof HEX_PREFIX - 1) != 0) return xmemdup(s, strlen(s));
  struct slice hex = slice_str(s + sizeof HEX_PREFIX - 1);
  char *text = xcalloc(1, hex.len / 2 + 1);
  if (hex_decode(hex, (uint8_t *)text, hex.len / 2) < 0) free(TAKE(text));
  return text;
}

/* Returns false unless `j` is a valid text that fits. */
static bool json_text_copy(const json_t *j, char *out, size_t cap) {
  _cleanup_free_ char *text = json_text_get(j);
  if (!text || strlen(text) >= cap) return false;
  memcpy(out, text, strlen(text) + 1);
  return true;
}

/* An absent id reads as zero. */
static bool json_id_get(const json_t *j, struct id128 *ret_id) {
  if (!j) return true;
  return hex_decode(slice_str(json_string_value(j)), ret_id->bytes, sizeof ret_id->bytes) == 0;
}

static void put_id_unless_zero(json_t *root, const char *name, const struct id128 *id) {
  if (!id128_is_zero(id)) json_object_set_new(root, name, json_string(id_words(id).text));
}

static json_t *drive_to_json(const struct state_drive *d) {
  json_t *j = json_object();
  json_object_set_new(j, "name", json_text(d->name));
  put_id_unless_zero(j, "id", &d->id);
  json_object_set_new(j, "boot_counter", json_integer((json_int_t)d->boot_counter));
  if (d->boot_nonce) json_object_set_new(j, "boot_nonce", json_integer((json_int_t)d->boot_nonce));
  if (d->failures)
    json_object_set_new(j, "failures",
                        json_pack("[I, I, I]", (json_int_t)d->failures, (json_int_t)d->failed_ms[0],
                                  (json_int_t)d->failed_ms[1]));
  if (d->failed[0]) json_object_set_new(j, "failed", json_text(d->failed));
  if (d->denied) json_object_set_new(j, "denied", json_true());
  if (d->room_known) json_object_set_new(j, "room_bytes", json_integer((json_int_t)d->room_bytes));
  return j;
}

static bool incarnations_to_json(const struct state *s, json_t *root) {
  json_t *incarnations = json_array(), *moves = json_array();
  int failed = 0;
  for (int d = 0; d < MAP_DRIVES_MAX; d++) {
    const struct incarnation *t = &s->incarnations[d];
    if (!t->term && !t->ordered_ms && !t->mount_depth && !t->admission) continue;
    failed |= json_array_append_new(
        incarnations,
        json_pack("{s:i, s:I, s:I, s:i, s:i, s:i}", "drive", d, "term", (json_int_t)t->term,
                  "ordered_ms", (json_int_t)t->ordered_ms, "order", t->order, "mount_depth",
                  t->mount_depth, "admission", t->admission));
  }
  for (int h = 0; h < MAP_HOSTS_MAX; h++) {
    const struct host_move *m = &s->moves[h];
    if (!m->ordered_ms) continue;
    failed |= json_array_append_new(
        moves, json_pack("{s:i, s:I, s:o}", "host", h, "ordered_ms", (json_int_t)m->ordered_ms,
                         "address", json_text(m->address)));
  }
  failed |= json_object_set_new(root, "tenures", incarnations);
  failed |= json_object_set_new(root, "moves", moves);
  return !failed;
}

/* Clears *ok unless the member is a number from 0 to `max`. */
static uint64_t number_get(const json_t *j, const char *name, uint64_t max, bool *ok) {
  const json_t *member = json_object_get(j, name);
  uint64_t number = (uint64_t)json_integer_value(member);
  *ok = *ok && json_is_integer(member) && number <= max;
  return *ok ? number : 0;
}

static bool incarnations_from_json(const json_t *root, struct state *s) {
  const json_t *j;
  bool ok = true;
  size_t i;
  json_array_foreach(json_object_get(root, "tenures"), i, j) {
    struct incarnation *t = &s->incarnations[number_get(j, "drive", MAP_DRIVES_MAX - 1, &ok)];
    t->term = number_get(j, "term", TERM_MAX, &ok);
    t->ordered_ms = number_get(j, "ordered_ms", TERM_MAX, &ok);
    t->order = (uint8_t)number_get(j, "order", ORDERS - 1, &ok);
    t->mount_depth = (uint8_t)number_get(j, "mount_depth", UINT8_MAX, &ok);
    t->admission = (uint16_t)json_integer_value(json_object_get(j, "admission"));
  }
  json_array_foreach(json_object_get(root, "moves"), i, j) {
    struct host_move *m = &s->moves[number_get(j, "host", MAP_HOSTS_MAX - 1, &ok)];
    m->ordered_ms = number_get(j, "ordered_ms", TERM_MAX, &ok);
    ok = ok && json_text_copy(json_object_get(j, "address"), m->address, sizeof m->address);
  }
  return ok;
}

static int crc_add(const char *text, size_t len, void *arg) {
  uint32_t *crc = arg;
  *crc = crc32c(*crc, text, len);
  return 0;
}

/* The CRC covers the members in their order, without white space. Returns -1 if memory runs out. */
static json_int_t document_crc(const json_t *root) {
  uint32_t crc = 0;
  return json_dump_callback(root, crc_add, &crc, JSON_COMPACT) < 0 ? -1 : (json_int_t)crc;
}

/* Removes the member "crc" and checks it. Releases up to 0.5.0 neither write nor keep it. */
static bool document_take_crc(json_t *root) {
  json_auto_t *stored = json_incref(json_object_get(root, "crc"));
  json_object_del(root, "crc");
  return !stored || json_integer_value(stored) == document_crc(root);
}

/* Returns text that the caller frees, or NULL if memory runs out. */
static char *state_to_json(const struct state *s) {
  json_t *root = json_object(), *drives = json_array();
  json_object_set_new(root, "format", json_integer(STATE_FORMAT));
  json_object_set_new(root, "cluster_name", json_text(s->cluster_name));
  json_object_set_new(root, "host_id", json_text(s->host_id));
  put_id_unless_zero(root, "cluster_id", &s->cluster_id);
  put_id_unless_zero(root, "init_id", &s->init_id);
  json_object_set_new(root, "initialising", json_boolean(s->initialising));
  if (s->compare_pending) json_object_set_new(root, "compare_pending", json_true());
  if (s->bandwidth.configured) /* -1 is auto. */
    json_object_set_new(root, "repair_bandwidth",
                        json_pack("{s:I, s:I}", "ordered", (json_int_t)s->bandwidth.ordered,
                                  "configured", (json_int_t)s->bandwidth.configured));
  json_object_set_new(root, "address", json_text(s->address));
  if (s->upgrade_pending) json_object_set_new(root, "upgrade_pending", json_true());
  if (s->level) json_object_set_new(root, "level", json_integer(s->level));
  if (s->canonical) {
    uint8_t digest[SHA256_LEN];
    char hex[2 * SHA256_LEN + 1];
    sha256(s->canonical, strlen(s->canonical), digest);
    hex_encode(digest, sizeof digest, hex);
    json_object_set_new(root, "canonical", json_text(s->canonical));
    json_object_set_new(root, "map_digest", json_string(hex));
  }
  for (unsigned i = 0; i < s->drive_count; i++)
    json_array_append_new(drives, drive_to_json(&s->drives[i]));
  unsigned written = (unsigned)json_array_size(drives);
  json_object_set_new(root, "drives", drives);
  bool whole = written == s->drive_count && incarnations_to_json(s, root);
  const json_int_t crc = document_crc(root);
  whole = whole && crc >= 0 && json_object_set_new(root, "crc", json_integer(crc)) == 0;
  char *text = whole ? json_dumps(root, JSON_INDENT(2)) : nullptr;
  json_decref(root);
  return text;
}

static bool drive_from_json(const json_t *j, struct state *s) {
  char *name = json_text_get(json_object_get(j, "name"));
  const json_t *boot = json_object_get(j, "boot_counter"), *failed = json_object_get(j, "failed");
  bool fresh = name && !state_drive(s, name, false);
  struct state_drive *d = fresh ? state_drive(s, name, true) : nullptr;
  free(name);
  if (!d || !json_is_integer(boot) || json_integer_value(boot) < 0) return false;
  d->boot_counter = (uint64_t)json_integer_value(boot);
  const json_t *nonce = json_object_get(j, "boot_nonce");
  if (nonce && (!json_is_integer(nonce) || json_integer_value(nonce) < 0)) return false;
  d->boot_nonce = nonce ? (uint64_t)json_integer_value(nonce) : 0;
  const json_t *room = json_object_get(j, "room_bytes");
  d->room_known = json_is_integer(room) && json_integer_value(room) >= 0;
  d->room_bytes = d->room_known ? (uint64_t)json_integer_value(room) : 0;
  const json_t *failures = json_object_get(j, "failures");
  d->failures = (uint64_t)json_integer_value(json_array_get(failures, 0));
  for (size_t i = 0; i < ARRAY_LEN(d->failed_ms); i++)
    d->failed_ms[i] = (uint64_t)json_integer_value(json_array_get(failures, i + 1));
  if (failed) {
    _cleanup_free_ char *text = json_text_get(failed);
    if (!text || !text[0]) return false;
    snprintf(d->failed, sizeof d->failed, "%s", text);
    d->denied = json_is_true(json_object_get(j, "denied"));
  }
  return json_id_get(json_object_get(j, "id"), &d->id);
}

/* Returns a description of the first fault in the document, or NULL on success. */
static const char *state_from_json(const json_t *root, struct state *s) {
  if (json_integer_value(json_object_get(root, "format")) != STATE_FORMAT)
    return "its format is not 1";
  if (!json_text_copy(json_object_get(root, "cluster_name"), s->cluster_name,
                      sizeof s->cluster_name))
    return "cluster_name";
  if (!json_text_copy(json_object_get(root, "host_id"), s->host_id, sizeof s->host_id))
    return "host_id";
  if (!json_id_get(json_object_get(root, "cluster_id"), &s->cluster_id)) return "cluster_id";
  if (!json_id_get(json_object_get(root, "init_id"), &s->init_id)) return "init_id";
  const json_t *initialising = json_object_get(root, "initialising");
  if (!json_is_boolean(initialising)) return "initialising";
  s->initialising = json_is_true(initialising);
  s->compare_pending = json_is_true(json_object_get(root, "compare_pending"));
  json_int_t ordered, configured;
  if (json_unpack(json_object_get(root, "repair_bandwidth"), "{s:I, s:I}", "ordered", &ordered,
                  "configured", &configured) == 0)
    s->bandwidth = (struct state_bandwidth){(uint64_t)ordered, (uint64_t)configured};
  s->upgrade_pending = json_is_true(json_object_get(root, "upgrade_pending"));
  s->level = (unsigned)json_integer_value(json_object_get(root, "level"));
  const char *address = json_string_value(json_object_get(root, "address"));
  snprintf(s->address, sizeof s->address, "%s", address ? address : "");
  const json_t *canonical = json_object_get(root, "canonical");
  if (canonical && !(s->canonical = json_text_get(canonical))) return "canonical";
  if (!s->canonical && !(id128_is_zero(&s->cluster_id) && id128_is_zero(&s->init_id)))
    return "canonical is missing";
  const json_t *drives = json_object_get(root, "drives"), *drive;
  if (!json_is_array(drives)) return "drives";
  size_t i;
  json_array_foreach(drives, i, drive) {
    if (!drive_from_json(drive, s)) return "an entry of drives";
  }
  return incarnations_from_json(root, s) ? nullptr : "an entry of tenures or moves";
}

/* ---- the state ---- */

static void state_clear(struct state *s) {
  for (unsigned i = 0; i < s->drive_count; i++) free(s->drives[i].name);
  free(s->canonical);
  *s = (struct state){0};
}

struct state_drive *state_drive(struct state *s, const char *name, bool add) {
  for (unsigned i = 0; i < s->drive_count; i++)
    if (strcmp(s->drives[i].name, name) == 0) return &s->drives[i];
  if (!add || s->drive_count == MAP_DRIVES_MAX) return nullptr;
  char *copy = strdup(name);
  if (!copy) return nullptr;
  struct state_drive *d = &s->drives[s->drive_count++];
  *d = (struct state_drive){.name = copy};
  return d;
}

struct state *state_lock(struct state_dir *dir) {
  pthread_mutex_lock(&dir->lock);
  return &dir->state;
}

void state_unlock(struct state_dir *dir) {
  pthread_mutex_unlock(&dir->lock);
}

void state_touch(struct state_dir *dir) {
  dir->dirty = true;
  pthread_cond_signal(&dir->wake);
}

/* ---- the file ---- */

int state_save(struct state_dir *dir) {
  pthread_mutex_lock(&dir->write_lock);
  pthread_mutex_lock(&dir->lock);
  char *text = state_to_json(&dir->state);
  dir->dirty = false;
  pthread_mutex_unlock(&dir->lock);
  int err = text ? state_file_save_text(dir->dir_fd, STATE_FILE, slice_str(text)) : -ENOMEM;
  free(text);
  state_lock(dir)->unsaved = err < 0;
  if (err < 0) state_touch(dir); /* The thread tries again, with a new file. */
  state_unlock(dir);
  pthread_mutex_unlock(&dir->write_lock);
  if (err < 0)
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "state",
                "cannot write %s/" STATE_FILE ": %s", dir->path, err_words(err));
  return err;
}

/* Lets a burst of changes become one write. */
static void writer_wait(struct state_dir *dir) {
  struct timespec until;
  clock_gettime(CLOCK_MONOTONIC, &until);
  until.tv_sec += STATE_WRITE_DELAY_MS / 1000;
  while (!dir->stop && pthread_cond_timedwait(&dir->wake, &dir->lock, &until) == 0) {
  }
}

static void *writer_main(void *arg) {
  struct state_dir *dir = arg;
  pthread_mutex_lock(&dir->lock);
  while (!dir->stop) {
    if (!dir->dirty) {
      pthread_cond_wait(&dir->wake, &dir->lock);
      continue;
    }
    writer_wait(dir);
    if (dir->stop || !dir->dirty) continue;
    pthread_mutex_unlock(&dir->lock);
    (void)!state_save(dir); /* logs its error */
    pthread_mutex_lock(&dir->lock);
  }
  pthread_mutex_unlock(&dir->lock);
  return nullptr;
}

/* ---- opening ---- */

/* Creates the directory and its parents, like mkdir -p. */
static int make_dirs(const char *path) {
  char part[CONFIG_PATH_BYTES_MAX + 1];
  size_t len = strlen(path);
  for (size_t i = 1; i <= len; i++) {
    if (i < len && path[i] != '/') continue;
    memcpy(part, path, i);
    part[i] = 0;
    if (mkdir(part, 0700) < 0 && errno != EEXIST) return -errno;
  }
  return 0;
}

static int lock_dir(struct state_dir *dir, struct drive_error *e) {
  dir->lock_fd = openat(dir->dir_fd, STATE_LOCK, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (dir->lock_fd < 0) return fail(e, -errno, dir, "cannot open its lock file");
  char pid[32] = "";
  if (flock(dir->lock_fd, LOCK_EX | LOCK_NB) < 0) {
    if (errno != EWOULDBLOCK) return fail(e, -errno, dir, "cannot lock it");
    ssize_t n = pread(dir->lock_fd, pid, sizeof pid - 1, 0);
    pid[n > 0 ? n : 0] = 0;
    pid[strspn(pid, "0123456789")] = 0;
    return error_words(e, ERR_BUSY, "another kofn uses state directory %s, pid %s%s", dir->path,
                       pid[0] ? pid : "unknown", next_step_words(NEXT_HOSTS_RUNNING, nullptr).text);
  }
  int len = snprintf(pid, sizeof pid, "%ld\n", (long)getpid());
  /* The pid only serves the error message of a second process. The lock works without it. */
  if (ftruncate(dir->lock_fd, 0) < 0 || pwrite(dir->lock_fd, pid, (size_t)len, 0) != len)
    log_warn("state", "cannot write the pid to %s/" STATE_LOCK ": %s", dir->path,
             err_words(-errno));
  return 0;
}

static int read_state(struct state_dir *dir, struct drive_error *e) {
  int fd = openat(dir->dir_fd, STATE_FILE, O_RDONLY | O_CLOEXEC);
  if (fd < 0 && errno == ENOENT) return 0;
  if (fd < 0) return fail(e, -errno, dir, "cannot open " STATE_FILE);
  struct stat st;
  _cleanup_free_ char *text = nullptr;
  ssize_t len = -1;
  if (fstat(fd, &st) == 0 && st.st_size <= (off_t)STATE_FILE_BYTES_MAX) {
    text = malloc((size_t)st.st_size + 1);
    if (text) len = read(fd, text, (size_t)st.st_size + 1);
  }
  int err = len < 0 ? fail(e, errno ? -errno : -EIO, dir, "cannot read " STATE_FILE) : 0;
  close(fd);
  if (err < 0) return err;
  json_error_t json_err;
  json_auto_t *root = json_loadb(text, (size_t)len, JSON_REJECT_DUPLICATES, &json_err);
  const char *wrong = root ? state_from_json(root, &dir->state) : json_err.text;
  if (!wrong && !document_take_crc(root)) wrong = "it fails its checksum";
  return wrong ? damaged(e, dir, wrong) : 0;
}

static int open_dir(struct state_dir *dir, struct drive_error *e) {
  int err = make_dirs(dir->path);
  if (err < 0) return fail(e, err, dir, "cannot make it");
  dir->dir_fd = open(dir->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir->dir_fd < 0) return fail(e, -errno, dir, "cannot open it");
  if (faccessat(dir->dir_fd, ".", W_OK | X_OK, AT_EACCESS) < 0)
    return fail(e, -errno, dir, "cannot write to it");
  err = lock_dir(dir, e);
  if (err == 0) err = read_state(dir, e);
  if (err < 0) return err;
  sigset_t old;
  thread_signals_block(&old);
  int failed = pthread_create(&dir->thread, nullptr, writer_main, dir);
  thread_signals_restore(&old);
  if (failed) return fail(e, -failed, dir, "cannot start a thread");
  pthread_setname_np(dir->thread, "kofn-state");
  dir->thread_runs = true;
  return 0;
}

static int read_dir(struct state_dir *dir, struct drive_error *e) {
  dir->dir_fd = open(dir->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir->dir_fd >= 0) return read_state(dir, e);
  return errno == ENOENT ? 0 : fail(e, -errno, dir, "cannot open it");
}

static int state_dir_new(const char *path, bool read_only, struct state_dir **ret_dir,
                         struct drive_error *ret_error) {
  if (strlen(path) > CONFIG_PATH_BYTES_MAX)
    return error_words(ret_error, -ENAMETOOLONG, "state directory: %s", err_words(-ENAMETOOLONG));
  struct state_dir *dir = xcalloc(1, sizeof *dir);
  memcpy(dir->path, path, strlen(path) + 1);
  dir->dir_fd = dir->lock_fd = -1;
  pthread_mutex_init(&dir->lock, nullptr);
  pthread_mutex_init(&dir->write_lock, nullptr);
  pthread_condattr_t attr;
  pthread_condattr_init(&attr);
  pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
  pthread_cond_init(&dir->wake, &attr);
  pthread_condattr_destroy(&attr);
  int err = read_only ? read_dir(dir, ret_error) : open_dir(dir, ret_error);
  if (err < 0) {
    state_dir_close(dir);
    return err;
  }
  *ret_dir = dir;
  return 0;
}

int state_dir_open(const char *path, struct state_dir **ret_dir, struct drive_error *ret_error) {
  return state_dir_new(path, false, ret_dir, ret_error);
}

int state_dir_read(const char *path, struct state_dir **ret_dir, struct drive_error *ret_error) {
  return state_dir_new(path, true, ret_dir, ret_error);
}

static json_t *state_peek(const char *path) {
  char file[CONFIG_PATH_BYTES_MAX + sizeof "/" STATE_FILE];
  snprintf(file, sizeof file, "%s/" STATE_FILE, path);
  return json_load_file(file, 0, nullptr);
}

char *state_dir_canonical(const char *path) {
  json_auto_t *root = state_peek(path);
  return json_text_get(json_object_get(root, "canonical"));
}

bool state_dir_is_of(const char *path, const struct id128 *cluster_id) {
  json_auto_t *root = state_peek(path);
  const char *named = json_string_value(json_object_get(root, "cluster_id"));
  return named && strcmp(named, id_words(cluster_id).text) == 0;
}

void state_dir_close(struct state_dir *dir) {
  if (!dir) return;
  if (dir->thread_runs) {
    pthread_mutex_lock(&dir->lock);
    dir->stop = true;
    pthread_cond_signal(&dir->wake);
    pthread_mutex_unlock(&dir->lock);
    pthread_join(dir->thread, nullptr);
    if (dir->dirty || dir->state.room_unsaved) (void)!state_save(dir); /* logs its error */
  }
  state_clear(&dir->state);
  pthread_cond_destroy(&dir->wake);
  pthread_mutex_destroy(&dir->lock);
  pthread_mutex_destroy(&dir->write_lock);
  if (dir->lock_fd >= 0) close(dir->lock_fd); /* unlocks */
  if (dir->dir_fd >= 0) close(dir->dir_fd);
  free(dir);
}
