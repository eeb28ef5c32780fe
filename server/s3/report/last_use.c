/* last_use.c: see last_use.h.
 *
 *   slot: u32 checksum, u16 its index, u64 time, the access key with zeros after it
 *
 * Slot 0 has the time since when the table is complete, and the number of removed hosts. A slot
 * lies within one sector, and is overwritten in place. The file is synced only for the first use of
 * a key in each hour, which the last byte of a slot says. */
#include "server/s3/report/last_use.h"

#include <fcntl.h>
#include <limits.h>
#include <pthread.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/base/log_file.h"
#include "config/util/clock.h"
#include "server/json/member.h"

#define SLOT_BYTES 256
#define SLOT_KEY_AT 14
#define SYNC_MS 3600000
#define INDEX_BITS 16
#define CLOCK_SLACK_MS 10000 /* between the host that made a key and the host that saw its use */

struct s3_last_use {
  char path[PATH_MAX];
  struct log_file *queue;
  pthread_mutex_t lock; /* guards the rest */
  json_t *keys;         /* to time << INDEX_BITS | index */
  uint64_t since_ms;
  char hosts_gone[16];
};

/* A failure spoils slot 0, which works on a full disk too. The next start then knows of the gap. */
static int slots_write(void *arg, uint8_t *slots, size_t len) {
  const struct s3_last_use *u = arg;
  const int fd = FD_OPEN(open(u->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  int err = fd < 0 ? -errno : 0;
  bool syncs = false;
  for (const uint8_t *slot = slots; err == 0 && slot < slots + len; slot += SLOT_BYTES) {
    if (pwrite(fd, slot, SLOT_BYTES, (off_t)load_be16(slot + 4) * SLOT_BYTES) < 0) err = -errno;
    syncs |= slot[SLOT_BYTES - 1];
  }
  if (err == 0 && syncs && fdatasync(fd) < 0) err = -errno;
  if (err < 0 && fd >= 0 && pwrite(fd, "lost", 4, 0) < 0) err = -errno;
  if (fd >= 0) close(fd);
  return err;
}

static void slot_set(struct s3_last_use *u, unsigned index, uint64_t ms, const char *text) {
  uint8_t slot[SLOT_BYTES] = {0};
  store_be16(slot + 4, (uint16_t)index);
  store_be64(slot + 6, ms);
  snprintf((char *)slot + SLOT_KEY_AT, SLOT_BYTES - SLOT_KEY_AT, "%s", text);
  slot[SLOT_BYTES - 1] =
      ms / SYNC_MS != ((uint64_t)number_of(u->keys, text) >> INDEX_BITS) / SYNC_MS;
  store_be32(slot, crc32c(0, slot + 4, SLOT_BYTES - 4));
  log_file_add(u->queue, slice_of(slot, sizeof slot));
  if (index)
    json_object_set_new(u->keys, text, json_integer((json_int_t)(ms << INDEX_BITS | index)));
  if (!index) u->since_ms = ms;
}

static void hosts_gone_note(struct s3_last_use *u, unsigned count) {
  char text[sizeof u->hosts_gone];
  snprintf(text, sizeof text, "%u", count);
  if (strcmp(text, u->hosts_gone) == 0) return;
  memcpy(u->hosts_gone, text, sizeof text);
  slot_set(u, 0, realtime_ms(), text);
}

/* A damaged slot gets a name that no key has. Returns false if there was one. */
static bool slots_load(struct s3_last_use *u, FILE *f) {
  uint8_t slot[SLOT_BYTES];
  bool intact = true;
  for (unsigned i = 0; i <= S3_LAST_USE_KEYS_MAX && fread(slot, sizeof slot, 1, f) == 1; i++) {
    char *text = (char *)slot + SLOT_KEY_AT;
    const uint64_t ms = load_be64(slot + 6);
    if (load_be32(slot) != crc32c(0, slot + 4, SLOT_BYTES - 4) || json_object_get(u->keys, text)) {
      intact = false;
      snprintf(text, SLOT_BYTES - SLOT_KEY_AT, " %u", i);
      slot_set(u, i, 0, text);
    } else if (i) {
      json_object_set_new(u->keys, text, json_integer((json_int_t)(ms << INDEX_BITS | i)));
    } else {
      u->since_ms = ms;
      snprintf(u->hosts_gone, sizeof u->hosts_gone, "%.15s", text);
    }
  }
  return intact && !ferror(f);
}

struct s3_last_use *s3_last_use_open(const char *state_dir, unsigned hosts_gone) {
  _cleanup_free_ struct s3_last_use *u = xcalloc(1, sizeof *u);
  snprintf(u->path, sizeof u->path, "%s/last_use", state_dir);
  if (log_file_open_sink(u->path, slots_write, u, &u->queue) < 0) return nullptr;
  pthread_mutex_init(&u->lock, nullptr);
  u->keys = alloc_checked(json_object());
  FILE *f = fopen(u->path, "re");
  if (f && !slots_load(u, f)) u->hosts_gone[0] = 0;
  if (f) fclose(f);
  hosts_gone_note(u, hosts_gone);
  return TAKE(u);
}

void s3_last_use_close(struct s3_last_use *u) {
  if (!u || !log_file_close(u->queue)) return;
  json_decref(u->keys);
  pthread_mutex_destroy(&u->lock);
  free(u);
}

/* Returns the slot for a new key. */
static unsigned slot_take(struct s3_last_use *u) {
  if (json_object_size(u->keys) < S3_LAST_USE_KEYS_MAX) return json_object_size(u->keys) + 1;
  const char *name, *oldest = nullptr;
  uint64_t least = UINT64_MAX;
  json_t *value;
  json_object_foreach(u->keys, name, value) {
    if ((uint64_t)json_integer_value(value) > least) continue;
    least = (uint64_t)json_integer_value(value);
    oldest = name;
  }
  json_object_del(u->keys, oldest);
  slot_set(u, 0, MAX(u->since_ms, (least >> INDEX_BITS) + 1000), u->hosts_gone);
  return (uint16_t)least;
}

void s3_last_use_note(struct s3_last_use *u, const struct s3_identity *key, uint64_t now_ms) {
  const char *name = key->is_temporary ? key->parent_key : key->access_key;
  if (!u || !name[0]) return;
  pthread_mutex_lock(&u->lock);
  const uint64_t old = (uint64_t)number_of(u->keys, name);
  if ((old >> INDEX_BITS) / 1000 != now_ms / 1000)
    slot_set(u, old ? (uint16_t)old : slot_take(u), now_ms, name);
  pthread_mutex_unlock(&u->lock);
}

int s3_last_use_answer(struct s3_last_use *u, unsigned hosts_gone, struct byte_writer *reply) {
  const char *name;
  json_t *value;
  if (!u) return ERR_INVALID;
  pthread_mutex_lock(&u->lock);
  hosts_gone_note(u, hosts_gone);
  put_u64(reply, u->since_ms);
  json_object_foreach(u->keys, name, value) {
    put_u64(reply, (uint64_t)json_integer_value(value) >> INDEX_BITS);
    put_str16(reply, slice_str(name));
  }
  pthread_mutex_unlock(&u->lock);
  return reply->failed ? -ENOMEM : 0;
}

bool s3_last_use_merge(struct slice answer, json_t *times, uint64_t *since_ms) {
  struct byte_reader r = byte_reader_of(answer);
  const uint64_t host_since_ms = get_u64(&r);
  *since_ms = MAX(*since_ms, host_since_ms);
  while (!r.failed && byte_reader_left(&r)) {
    const json_int_t ms = (json_int_t)get_u64(&r);
    const struct slice name = get_str16(&r);
    if (name.len &&
        ms > json_integer_value(json_object_getn(times, (const char *)name.data, name.len)))
      json_object_setn_new(times, (const char *)name.data, name.len, json_integer(ms));
  }
  return !r.failed;
}

void s3_last_use_describe(json_t *key, const json_t *times, uint64_t since_ms) {
  const json_int_t created_ms = number_of(key, "created"), since = (json_int_t)since_ms;
  json_int_t used_ms = number_of(times, text_of(key, "access_key"));
  if (used_ms < created_ms - CLOCK_SLACK_MS) used_ms = 0; /* An earlier key had this name. */
  json_object_set_new(key, "last_used", used_ms ? json_integer(used_ms) : json_null());
  json_object_set_new(key, "last_used_certain",
                      json_boolean(since && since <= MAX(used_ms, created_ms)));
  json_object_set_new(key, "use_recorded_since", since ? json_integer(since) : json_null());
}
