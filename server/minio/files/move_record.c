/* move_record.c: see move_record.h. */
#include "server/minio/files/move_record.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/util/file.h"
#include "server/json/member.h"

#define LATER_FORM "{s:b, s:b, s:b, s:I, s:O*, s:O*, s:b}"
#define RECORD_FORM "{s:I, s:I, s:b, s:b, s:s, s:I, s:I, s:I, s:I, s:o, s:o, s:o}"
#define LOCK_TRIES 50 /* The children of a killed move take a moment to end. */
#define LOCK_PAUSE_US 100000

int json_file_replace_as(const char *dir, const char *name, const json_t *doc, unsigned mode) {
  _cleanup_free_ char *text = alloc_checked(json_dumps(doc, JSON_COMPACT));
  const size_t len = strlen(text);
  text[len] = '\n';
  return file_replace(path_in(dir, name).text, slice_of(text, len + 1), mode);
}

/* The host must be able to read what a command of root has written. */
int json_file_replace(const char *dir, const char *name, const json_t *doc) {
  return json_file_replace_as(dir, name, doc, 0644);
}

int file_system_sync(const char *dir) {
  const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const int err = fd < 0 || syncfs(fd) < 0 ? -errno : 0;
  if (fd >= 0) close(fd);
  return err;
}

void hash_set_add(json_t *set, uint64_t hash) {
  char name[17];
  snprintf(name, sizeof name, "%016llx", (unsigned long long)hash);
  json_object_set_new(set, name, json_true());
}

bool hash_set_has(const json_t *set, uint64_t hash) {
  char name[17];
  snprintf(name, sizeof name, "%016llx", (unsigned long long)hash);
  return json_object_get(set, name);
}

static void record_take_if_newer(const char *volume, struct move_record *newest) {
  const struct path path = path_in(volume, VOLUME_BESIDE_MINIO "/" MOVE_RECORD_FILE);
  json_auto_t *doc = json_load_file(path.text, 0, nullptr);
  struct stat st;
  struct move_record r = {0};
  int served, concluded;
  const char *code;
  if (json_unpack(doc, RECORD_FORM, "serial", &r.serial, "id", &r.id, "served", &served,
                  "concluded", &concluded, "code", &code, "uncopied", &r.uncopied,
                  "minio_disk_bytes", &r.minio_disk_bytes, "versions", &r.versions, "bytes",
                  &r.bytes, "stamps", &r.stamps, "fingerprints", &r.fingerprints, "buckets",
                  &r.buckets) < 0 ||
      r.serial <= newest->serial)
    return;
  r.served = served;
  r.concluded = concluded;
  snprintf(r.code, sizeof r.code, "%s", code);
  json_incref(r.stamps);
  json_incref(r.fingerprints);
  json_incref(r.buckets);
  r.needs_recheck = !json_is_false(json_object_get(doc, "needs_recheck"));
  r.inherits_consent = json_object_get(doc, "needs_recheck") ? flag_of(doc, "inherits_consent")
                                                             : served && concluded && !code[0];
  r.state_is_lost = flag_of(doc, "state_is_lost");
  r.is_retired = flag_of(doc, "is_retired");
  r.served_ns = number_of(doc, "served_ns");
  if (r.served_ns == 0 && stat(path.text, &st) == 0) r.served_ns = time_ns_of(st.st_mtim);
  r.state = json_incref(json_object_get(doc, "state"));
  r.refusal = json_incref(json_object_get(doc, "refusal"));
  move_record_free(newest);
  *newest = r;
}

void move_record_load(const struct dirs *volumes, struct move_record *ret) {
  uint32_t id;
  if (getrandom(&id, sizeof id, 0) < 0) id = (uint32_t)getpid();
  *ret = (struct move_record){
      .id = id, .stamps = json_object(), .fingerprints = json_object(), .buckets = json_object()};
  for (unsigned i = 0; i < volumes->count; i++) record_take_if_newer(volumes->paths[i], ret);
}

int move_record_store(const struct dirs *volumes, struct move_record *r) {
  json_auto_t *doc = json_pack(RECORD_FORM, "serial", ++r->serial, "id", r->id, "served", r->served,
                               "concluded", r->concluded, "code", r->code, "uncopied", r->uncopied,
                               "minio_disk_bytes", r->minio_disk_bytes, "versions", r->versions,
                               "bytes", r->bytes, "stamps", json_incref(r->stamps), "fingerprints",
                               json_incref(r->fingerprints), "buckets", json_incref(r->buckets));
  json_object_update_new(
      doc,
      json_pack(LATER_FORM, "needs_recheck", r->needs_recheck, "state_is_lost", r->state_is_lost,
                "is_retired", r->is_retired, "served_ns", r->served_ns, "state", r->state,
                "refusal", r->refusal, "inherits_consent", r->inherits_consent));
  int result = -ENOENT;
  for (unsigned i = 0; i < volumes->count; i++) {
    const int err = json_file_replace(path_in(volumes->paths[i], VOLUME_BESIDE_MINIO).text,
                                      MOVE_RECORD_FILE, doc);
    if (result < 0) result = err;
  }
  return result;
}

void move_record_free(struct move_record *r) {
  json_decref(TAKE(r->stamps));
  json_decref(TAKE(r->fingerprints));
  json_decref(TAKE(r->buckets));
  json_decref(TAKE(r->state));
  json_decref(TAKE(r->refusal));
}

int move_lock(const struct dirs *volumes) {
  int fd = -1;
  for (unsigned i = 0; fd < 0 && i < volumes->count; i++)
    fd = open(path_in(volumes->paths[i], VOLUME_BESIDE_MINIO).text, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -errno;
  for (unsigned i = 0; i < LOCK_TRIES; i++) {
    /* Some file systems cannot lock a directory. The drives' own locks still admit one host. */
    if (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) return fd;
    usleep(LOCK_PAUSE_US);
  }
  close(fd);
  return -EWOULDBLOCK;
}
