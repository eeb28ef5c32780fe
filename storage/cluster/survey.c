/* survey.c: both ends of a survey (see survey.h).
 *
 *   request: CONTROL_SURVEY; each drive: first name str16, path str16
 *   answer:  each drive: size u64, free u64, trouble str16, which is empty if it is usable
 *            then each drive: FOUND_* u8
 *            then each drive: struct drive_disks, likewise up to 0.5.0
 *
 * A host that is not connected gets a connection that lasts only as long as the survey. */
#include "storage/cluster/survey.h"

#include <sys/statvfs.h>

#include "config/base/err.h"
#include "config/cluster_members.h"
#include "config/util/minio_drive.h"
#include "storage/cluster/impl.h"

#define SURVEY_POLL_MS 20
#define SURVEY_WAIT_MS 4000 /* for a connection, and again for an answer */

/* ---- the host that is asked ---- */

enum { FOUND_SYSTEM_DISK = 1, FOUND_EMPTY = 2 };

static bool is_on_system_disk(const char *path) {
  return file_system_disks("/").space == file_system_disks(path).space;
}

static int measure_directory(struct cluster *c, const char *name, const char *path,
                             struct drive_stats *stats, uint8_t *flags, struct drive_error *e) {
  struct drive_identity id;
  enum drive_state state;
  struct statvfs fs;
  int in_file = cluster_map_match_drive(c->file, c->file->self, strchrnul(name, '/'));
  if (in_file >= 0 && strcmp(c->file->drives[in_file].path, path) != 0)
    return error_words(
        e, ERR_CONFIG,
        "its host was started with the path %s: restart it with the new configuration file",
        c->file->drives[in_file].path);
  int err = drive_probe(path, &state, &id, e);
  if (err < 0) return err;
  if (state == DRIVE_FOREIGN)
    return error_words(e, ERR_CONFIG, "drive directory %s is not empty", path);
  if (state == DRIVE_FORMATTED && !id128_eq(&id.cluster_id, &c->id))
    return error_words(e, ERR_CONFIG, "drive directory %s belongs to another cluster", path);
  if (state == DRIVE_FORMATTED && strcmp(id.drive_name, name) != 0)
    return error_words(e, ERR_CONFIG, "drive directory %s holds drive %s", path, id.drive_name);
  if (state == DRIVE_EMPTY && cluster_check_file_system(c, path, e) < 0) return ERR_CONFIG;
  if (state == DRIVE_EMPTY && minio_drive_endangers(path, e->text, sizeof e->text))
    return ERR_CONFIG;
  if (statvfs(path, &fs) < 0) return -errno;
  stats->total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
  stats->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
  if (state == DRIVE_EMPTY) *flags |= FOUND_EMPTY;
  if (is_on_system_disk(path)) *flags |= FOUND_SYSTEM_DISK;
  return 0;
}

/* It runs on a loop, so it does not touch a disk that has failed. Returns FOUND_*. */
static uint8_t measure(struct cluster *c, const char *name, const char *path, struct byte_writer *w,
                       struct drive_disks *ret_disks) {
  const int drive = cluster_ready(c) ? cluster_map_find_drive(c->map, name) : ERR_NOT_FOUND;
  const struct own_drive *o = drive < 0 ? nullptr : own_find(c, (unsigned)drive);
  struct drive_stats stats = {0};
  struct drive_error e = {""};
  int err = 0;
  uint8_t flags = 0;
  const bool is_new =
      !o || own_is_gone(o) || (!o->lanes && own_is_joining(o, cluster_incarnation(c, o->drive)));
  if (is_new)
    err = measure_directory(c, name, path, &stats, &flags, &e);
  else if (o->lanes && !drive_failed(lanes_drive(o->lanes)))
    drive_stats_get(lanes_drive(o->lanes), &stats);
  else
    err = error_words(&e, ERR_DRIVE_FAILED, "%s", cluster_drive_trouble(c, o->drive));
  if (is_new && err == 0) *ret_disks = file_system_disks(path);
  put_u64(w, stats.total_bytes);
  put_u64(w, stats.free_bytes);
  put_str16(w, slice_str(err == 0 ? "" : e.text[0] ? e.text : err_words(err)));
  return flags;
}

static void text_get(struct byte_reader *r, char *out, size_t cap) {
  struct slice s = get_str16(r);
  snprintf(out, cap, "%.*s", (int)s.len, s.len ? (const char *)s.data : "");
}

int survey_answer(struct cluster *c, struct byte_reader *r, struct byte_writer *reply) {
  char name[2 * CONFIG_PATH_BYTES_MAX], path[CONFIG_PATH_BYTES_MAX + 1];
  uint8_t flags[MAP_DRIVES_MAX] = {0};
  struct drive_disks disks[MAP_DRIVES_MAX] = {};
  unsigned count = 0;
  for (; byte_reader_left(r); count++) {
    text_get(r, name, sizeof name);
    text_get(r, path, sizeof path);
    if (r->failed || count == MAP_DRIVES_MAX) return ERR_PROTOCOL;
    flags[count] = measure(c, name, path, reply, &disks[count]);
  }
  put_bytes(reply, slice_of(flags, count));
  for (unsigned i = 0; i < count; i++) drive_disks_put(reply, disks[i]);
  return 0;
}

/* ---- the host that asks ---- */

struct survey {
  struct cluster *c;
  struct env_uv *env;
  struct peer_host *const *hosts;
  const struct cluster_map *map;
  struct hello_policy policy;
  struct surveyed_drive *drives;
};

static void survey_fill(struct hello_policy *p, struct hello *out) {
  struct hello_policy *real = &container_of(p, struct survey, policy)->c->policy;
  real->fill(real, out);
}

/* The other end refuses us if it belongs to another cluster. */
static int survey_check(struct hello_policy *p, int host, const struct hello *remote, char *why,
                        size_t why_cap) {
  return 0;
}

static void host_failed(struct survey *s, unsigned host, const char *why) {
  const struct map_host *h = &s->map->hosts[host];
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (s->map->drives[d].host != host) continue;
    s->drives[d] = (struct surveyed_drive){0};
    snprintf(s->drives[d].trouble, sizeof s->drives[d].trouble, "host %s (%s) cannot be asked: %s",
             h->id, h->address, why);
  }
}

/* `peer` is NULL for this host. */
static _waits_ void host_ask(struct survey *s, unsigned host, struct peer_host *peer) {
  const struct cluster_map *map = s->map;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = MEMBERS_BYTES_MAX}, reply = w;
  put_u8(&w, CONTROL_SURVEY);
  for (const struct map_drive *d = map->drives; d < map->drives + map->drive_count; d++) {
    if (d->host != host) continue;
    put_str16(&w, slice_str(drive_first_name(d)));
    put_str16(&w, slice_str(d->path));
  }
  const int err =
      w.failed ? -ENOMEM
               : cluster_control(s->c, peer, slice_of(w.data, w.len), SURVEY_WAIT_MS, &reply);
  struct byte_reader r =
      byte_reader_of(reply.len ? slice_of(reply.data, reply.len) : SLICE_LIT(""));
  for (unsigned d = 0; d < map->drive_count; d++) {
    struct surveyed_drive *found = &s->drives[d];
    if (map->drives[d].host != host) continue;
    found->size_bytes = get_u64(&r);
    found->free_bytes = get_u64(&r);
    text_get(&r, found->trouble, sizeof found->trouble);
    found->heard = true;
    found->usable = !found->trouble[0];
  }
  for (unsigned d = 0; d < map->drive_count && byte_reader_left(&r); d++) {
    if (map->drives[d].host != host) continue;
    const uint8_t flags = get_u8(&r);
    s->drives[d].on_system_disk = flags & FOUND_SYSTEM_DISK;
    s->drives[d].is_empty = flags & FOUND_EMPTY;
  }
  for (unsigned d = 0; d < map->drive_count && byte_reader_left(&r); d++)
    if (map->drives[d].host == host) s->drives[d].disks = drive_disks_get(&r);
  if (err < 0 || r.failed) host_failed(s, host, err_words(err < 0 ? err : ERR_PROTOCOL));
}

static _waits_ void host_connect_and_ask(struct survey *s, unsigned host) {
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + SURVEY_WAIT_MS;
  struct peer_host *peer = peer_host_new(PEER_VISITOR, s->env, s->map, host, &s->policy);
  while (fiber_sleep(SURVEY_POLL_MS) == 0 && env_now_ms(fiber_env()) < deadline_ms)
    if (peer_host_connected(peer) || peer_host_away(peer)) break;
  if (peer_host_connected(peer))
    host_ask(s, host, peer);
  else
    host_failed(s, host, peer_host_trouble(peer));
  struct fiber_wait closed = FIBER_WAIT(nullptr);
  peer_host_close(peer, fiber_done_ok, &closed);
  fiber_await(&closed, 0);
}

static bool host_is_wanted(const struct cluster_map *map, unsigned host) {
  for (const struct map_drive *d = map->drives; d < map->drives + map->drive_count; d++)
    if (d->host == host && !d->removed) return true;
  return false;
}

static _waits_ int host_survey(void *arg, size_t i) {
  struct survey *s = arg;
  const unsigned host = (unsigned)i;
  if (host == s->map->self || (s->hosts[host] && peer_host_connected(s->hosts[host])))
    host_ask(s, host, s->hosts[host]);
  else if (!host_is_wanted(s->map, host))
    host_failed(s, host, "it is not connected");
  else if (!s->policy.secret.len)
    host_failed(
        s, host,
        "this host runs without cluster.secret; restart it with the new configuration file");
  else
    host_connect_and_ask(s, host);
  return 0;
}

_waits_ struct surveyed_drive *survey_drives(struct cluster *c, struct env_uv *env,
                                             struct peer_host *const *hosts,
                                             const struct cluster_map *wanted) {
  struct survey s = {c,
                     env,
                     hosts,
                     wanted,
                     {.fill = survey_fill,
                      .check = survey_check,
                      .secret = hello_secrets(&c->policy).secret,
                      .encrypt = c->policy.encrypt}};
  s.drives = xcalloc(wanted->drive_count, sizeof *s.drives);
  fiber_for_each(wanted->host_count, MAP_HOSTS_MAX, host_survey, &s);
  return s.drives;
}
