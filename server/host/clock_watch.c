/* clock_watch.c: see clock_watch.h.
 *
 * The file holds a magic, the two marks, the two waits and a CRC32C. It is far smaller than a
 * sector and is written in place. Without it a host goes by the marks of its peers.
 *
 * While no drive of the cluster writes, the saved date covers all writes, and the watch rests so
 * that the disk can sleep. The first commit of a local drive waits briefly for a save. */
#include "server/host/clock_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "config/base/log.h"
#include "config/util/state_file.h"
#include "storage/cluster/serials.h"

#define FILE_MAGIC 0x6b636c31u /* "kcl1" */
#define FILE_BYTES 40
#define SAVE_EVERY_MS 45000
#define SAVE_AHEAD_MS 50000              /* The saved date covers the writes up to the next save. */
#define REST_MS_MAX (6 * CLOCKS_HOUR_MS) /* After a crash, a day would look like a leap. */
#define WAITING "; lifecycle rules and retention expiry are paused"

/* ---- words ---- */

static struct clock_words span_words(uint64_t ms) {
  static const struct {
    const char *name;
    uint64_t ms;
  } units[] = {
      {"days", CLOCKS_DAY_MS}, {"hours", CLOCKS_HOUR_MS}, {"minutes", 60000}, {"seconds", 1000}};
  struct clock_words w;
  size_t i = 0;
  while (i + 1 < ARRAY_LEN(units) && ms < 2 * units[i].ms) i++;
  snprintf(w.text, sizeof w.text, "%llu %s",
           (unsigned long long)((ms + units[i].ms / 2) / units[i].ms), units[i].name);
  return w;
}

bool clock_offset(const struct clocks *c, const struct cluster_map *map, unsigned host,
                  int64_t *ret_offset_ms) {
  const uint64_t own_ms = host == map->self ? c->self.own_ms : c->peers[host].report.own_ms;
  if (!own_ms || map->hosts[host].gone) return false;
  *ret_offset_ms = (int64_t)(own_ms - c->verdict.date_ms);
  return true;
}

/* A host that does not trust its clock uses the median, which lies between the others. */
struct clock_spread clock_spread_of(const struct clocks *c, const struct cluster_map *map) {
  int64_t ahead_ms = 0, behind_ms = 0;
  for (unsigned host = 0; host < map->host_count; host++) {
    int64_t ms;
    if (!clock_offset(c, map, host, &ms) || llabs(ms) > 2LL * CLOCKS_TRUST_MS) continue;
    ahead_ms = MAX(ahead_ms, ms);
    behind_ms = MAX(behind_ms, -ms);
  }
  return (struct clock_spread){(uint64_t)(ahead_ms + behind_ms), (uint64_t)behind_ms};
}

struct clock_words clock_offset_words(const char *host_id, int64_t offset_ms) {
  struct clock_words w = {""};
  if (llabs(offset_ms) > CLOCKS_TRUST_MS)
    snprintf(w.text, sizeof w.text, "the clock of host %.128s is %.32s %s the cluster's time",
             host_id, span_words((uint64_t)llabs(offset_ms)).text,
             offset_ms < 0 ? "behind" : "ahead of");
  return w;
}

struct clock_words clock_doubt_words(const struct clocks_verdict *v) {
  struct clock_words w = {""};
  if (v->doubt == CLOCKS_SPLIT)
    snprintf(w.text, sizeof w.text,
             "clocks are in doubt: no majority of them agrees on a plausible time" WAITING);
  if (v->doubt == CLOCKS_BEHIND)
    snprintf(w.text, sizeof w.text,
             "clocks are in doubt: they are %.32s behind the timestamps that the cluster has given "
             "to writes" WAITING " for up to a day",
             span_words(v->date_ms - v->now_ms).text);
  if (v->doubt == CLOCKS_LEAPT)
    snprintf(w.text, sizeof w.text,
             "clocks are in doubt: they have jumped %.32s ahead, or the cluster was off for that "
             "long" WAITING " until all clocks have agreed for an hour",
             span_words(v->leap_ms).text);
  return w;
}

static void watch_log(struct clock_watch *w, const struct clocks *c,
                      const struct cluster_map *map) {
  for (unsigned h = 0; h < map->host_count; h++) {
    int64_t offset_ms;
    if (!clock_offset(c, map, h, &offset_ms)) continue;
    /* An offset that wavers or drifts is not logged again and again. */
    const int64_t said_ms = w->offset_ms[h];
    if (llabs(offset_ms - said_ms) <= llabs(said_ms) / 2) continue;
    const struct clock_words words = clock_offset_words(map->hosts[h].id, offset_ms);
    if (words.text[0])
      log_warn("clock", "%s", words.text);
    else if (said_ms)
      log_info("clock", "the clock of host %s shows the cluster's time again", map->hosts[h].id);
    w->offset_ms[h] = words.text[0] ? offset_ms : 0;
  }
  /* A host that has been off for long sees a leap until it hears the others. */
  if (c->verdict.doubt == w->doubt || (c->verdict.doubt == CLOCKS_LEAPT && !c->verdict.quorum))
    return;
  w->doubt = c->verdict.doubt;
  if (w->doubt)
    log_warn("clock", "%s", clock_doubt_words(&c->verdict).text);
  else
    log_info("clock", "clocks are no longer in doubt");
}

/* ---- the file ---- */

static int file_open(const struct clock_watch *w, int flags) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/clock", w->state_dir);
  return open(path, flags | O_CLOEXEC, 0600);
}

static void file_load(const struct clock_watch *w) {
  uint8_t bytes[FILE_BYTES];
  const int fd = file_open(w, O_RDONLY);
  if (fd < 0 && errno == ENOENT) return;
  const bool whole = fd >= 0 && read(fd, bytes, sizeof bytes) == sizeof bytes;
  if (fd >= 0) close(fd);
  if (!whole || load_be32(bytes) != FILE_MAGIC || load_be32(bytes + 36) != crc32c(0, bytes, 36)) {
    log_warn("clock", "%s/clock is unreadable or damaged, and is ignored", w->state_dir);
    return;
  }
  const struct clocks saved = {
      .self = {.latest_ms = load_be64(bytes + 4), .proven_ms = load_be64(bytes + 12)},
      .leapt_for_ms = load_be64(bytes + 20),
      .behind_for_ms = load_be64(bytes + 28)};
  wall_clock_restore(&saved);
}

static int file_save(const struct clock_watch *w, const struct clocks *c) {
  uint8_t bytes[FILE_BYTES];
  store_be32(bytes, FILE_MAGIC);
  store_be64(bytes + 4, c->self.latest_ms + SAVE_AHEAD_MS);
  store_be64(bytes + 12, c->self.proven_ms);
  store_be64(bytes + 20, c->leapt_for_ms);
  store_be64(bytes + 28, c->behind_for_ms);
  store_be32(bytes + 36, crc32c(0, bytes, 36));
  const int fd = file_open(w, O_WRONLY | O_CREAT);
  if (fd < 0) return -errno;
  errno = ENOSPC; /* A short write sets none. */
  const int err = write(fd, bytes, sizeof bytes) == sizeof bytes && fsync(fd) == 0 ? 0 : -errno;
  close(fd);
  return err;
}

/* It may run on another thread. The next tick then saves again, and reports errors. */
static void rest_end(void *watch) {
  struct clocks c;
  wall_clock_get(&c);
  (void)file_save(watch, &c);
}

void clock_watch_save(struct clock_watch *w, const struct clocks *c, uint64_t activity) {
  const int64_t latest_ms = (int64_t)(c->self.latest_ms - w->saved.latest_ms);
  const int64_t proven_ms = (int64_t)(c->self.proven_ms - w->saved.proven_ms);
  if (llabs(latest_ms) < SAVE_EVERY_MS && llabs(proven_ms) < SAVE_EVERY_MS) return;
  const bool settled = !c->verdict.doubt && !c->verdict.leap_ms;
  const bool rests = settled && w->saved_settled && !w->save_failed &&
                     activity == w->saved_activity && MIN(latest_ms, proven_ms) >= 0 &&
                     MAX(latest_ms, proven_ms) < (int64_t)REST_MS_MAX;
  if (rests && !w->rests) activity_on_commit(rest_end, w);
  w->rests = rests;
  if (rests) return;
  const int err = file_save(w, c);
  if (err < 0 && !w->save_failed)
    log_warn("clock", "cannot write %s/clock: %s", w->state_dir, err_words(err));
  w->save_failed = err < 0;
  w->saved = c->self;
  w->saved_activity = activity;
  w->saved_settled = settled;
  activity_on_commit(nullptr, nullptr);
}

/* ---- the watch ---- */

void clock_watch_tick(struct clock_watch *w) {
  const struct cluster_map *map;
  struct clocks c;
  unsigned host_count = 0;
  placement_free(cluster_layout(w->cluster, &map));
  for (unsigned h = 0; h < map->host_count; h++) host_count += !map->hosts[h].gone;
  wall_clock_tick(host_count);
  wall_clock_get(&c);
  watch_log(w, &c, map);
  clock_watch_save(w, &c, activity_count(w->cluster));
}

void clock_watch_open(struct clock_watch *w, struct cluster *cluster, const char *state_dir) {
  *w = (struct clock_watch){.cluster = cluster, .state_dir = state_dir};
  file_load(w);
  clock_watch_tick(w);
  state_file_reserve(state_dir, "clock", FILE_BYTES);
}

void clock_watch_close(struct clock_watch *w) {
  activity_on_commit(nullptr, nullptr);
  if (w->rests) rest_end(w);
}
