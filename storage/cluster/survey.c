/* survey.c: both ends of a survey (see survey.h).
 *
 *   request: CONTROL_SURVEY; each drive: first name str16, path str16
 *   answer:  each drive: size u64, free u64, trouble str16, which is empty if it is usable
 *
 * A host that is not connected gets a connection that lasts only as long as the survey. */
#include "storage/cluster/survey.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "config/base/err.h"
#include "config/cluster_members.h"
#include "storage/cluster/impl.h"

#define SURVEY_POLL_MS 20
#define SURVEY_WAIT_MS 4000 /* for a connection, and again for an answer */

/* ---- the host that is asked ---- */

static int measure_directory(struct cluster *c, const char *name, const char *path,
                             struct drive_stats *stats, struct drive_error *e) {
  struct drive_identity id;
  enum drive_state state;
  struct statvfs fs;
  int in_file = cluster_map_match_drive(c->file, c->file->self, strchrnul(name, '/'));
  if (in_file >= 0 && strcmp(c->file->drives[in_file].path, path) != 0)
    return error_words(e, ERR_CONFIG,
                       "its host was started with the path %s: restart it with the new file",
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
  if (statvfs(path, &fs) < 0) return -errno;
  stats->total_bytes = (uint64_t)fs.f_blocks * fs.f_frsize;
  stats->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
  return 0;
}

/* It runs on a loop, so it does not touch a disk that has failed. */
static void measure(struct cluster *c, const char *name, const char *path, struct byte_writer *w) {
  const int drive = cluster_ready(c) ? cluster_map_find_drive(c->map, name) : ERR_NOT_FOUND;
  const struct own_drive *o = drive < 0 ? NULL : own_find(c, (unsigned)drive);
  struct drive_stats stats = {0};
  struct drive_error e = {""};
  int err = 0;
  if (!o || own_is_gone(o) || (!o->lanes && own_is_joining(o, cluster_incarnation(c, o->drive))))
    err = measure_directory(c, name, path, &stats, &e);
  else if (o->lanes && !drive_failed(lanes_drive(o->lanes)))
    drive_stats_get(lanes_drive(o->lanes), &stats);
  else
    err = error_words(&e, ERR_DRIVE_FAILED, "%s", cluster_drive_trouble(c, o->drive));
  put_u64(w, stats.total_bytes);
  put_u64(w, stats.free_bytes);
  put_str16(w, slice_str(err == 0 ? "" : e.text[0] ? e.text : err_words(err)));
}

static void text_get(struct byte_reader *r, char *out, size_t cap) {
  struct slice s = get_str16(r);
  snprintf(out, cap, "%.*s", (int)s.len, s.len ? (const char *)s.data : "");
}

int survey_answer(struct cluster *c, struct byte_reader *r, struct byte_writer *reply) {
  char name[2 * CONFIG_PATH_BYTES_MAX], path[CONFIG_PATH_BYTES_MAX + 1];
  for (unsigned count = 0; byte_reader_left(r); count++) {
    text_get(r, name, sizeof name);
    text_get(r, path, sizeof path);
    if (r->failed || count == MAP_DRIVES_MAX) return ERR_PROTOCOL;
    measure(c, name, path, reply);
  }
  return 0;
}

/* ---- the host that asks ---- */

struct visit {
  struct survey *survey;
  unsigned host;
  struct peer_host *own_peer; /* the survey's own connection, or NULL */
  bool asked, over;
};

struct survey {
  struct cluster *c;
  struct env_uv *env;
  struct peer_host *const *hosts;
  const struct cluster_map *map;
  struct hello_policy policy;
  struct env_timer poll;
  uint64_t deadline_ms;
  unsigned peers_open;
  survey_cb cb;
  void *arg;
  struct visit visits[MAP_HOSTS_MAX];
  struct surveyed_drive drives[MAP_DRIVES_MAX];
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

static void visit_fail(struct visit *v, const char *why) {
  struct survey *s = v->survey;
  const struct map_host *h = &s->map->hosts[v->host];
  v->over = true;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    if (s->map->drives[d].host != v->host) continue;
    s->drives[d] = (struct surveyed_drive){0};
    snprintf(s->drives[d].trouble, sizeof s->drives[d].trouble, "host %s (%s) cannot be asked: %s",
             h->id, h->address, why);
  }
}

static void visit_answered(void *arg, int err, struct slice reply) {
  struct visit *v = arg;
  struct survey *s = v->survey;
  struct byte_reader r = byte_reader_of(reply.len ? reply : SLICE_LIT(""));
  v->over = true;
  for (unsigned d = 0; d < s->map->drive_count; d++) {
    struct surveyed_drive *found = &s->drives[d];
    if (s->map->drives[d].host != v->host) continue;
    found->size_bytes = get_u64(&r);
    found->free_bytes = get_u64(&r);
    text_get(&r, found->trouble, sizeof found->trouble);
    found->heard = true;
    found->usable = !found->trouble[0];
  }
  if (err < 0 || r.failed) visit_fail(v, err_words(err < 0 ? err : ERR_PROTOCOL));
}

/* `peer` is NULL for this host. */
static void visit_ask(struct visit *v, struct peer_host *peer) {
  const struct cluster_map *map = v->survey->map;
  struct hello_policy *p = &v->survey->c->policy;
  struct byte_writer w = {.max = MEMBERS_BYTES_MAX}, reply = w;
  v->asked = true;
  put_u8(&w, CONTROL_SURVEY);
  for (const struct map_drive *d = map->drives; d < map->drives + map->drive_count; d++) {
    if (d->host != v->host) continue;
    put_str16(&w, slice_str(drive_first_name(d)));
    put_str16(&w, slice_str(d->path));
  }
  if (w.failed) {
    visit_fail(v, err_words(-ENOMEM));
  } else if (peer) {
    peer_host_control(peer, slice_of(w.data, w.len), SURVEY_WAIT_MS, visit_answered, v);
  } else {
    int err = p->control(p, (int)v->host, slice_of(w.data, w.len), &reply);
    visit_answered(v, err, slice_of(reply.data, reply.len));
  }
  byte_writer_free(&w);
  byte_writer_free(&reply);
}

static bool host_is_wanted(const struct cluster_map *map, unsigned host) {
  for (const struct map_drive *d = map->drives; d < map->drives + map->drive_count; d++)
    if (d->host == host && !d->removed) return true;
  return false;
}

static void visit_advance(struct visit *v) {
  struct survey *s = v->survey;
  struct peer_host *peer = v->own_peer ? v->own_peer : s->hosts[v->host];
  if (v->host == s->map->self || (peer && peer_host_connected(peer)))
    visit_ask(v, peer);
  else if (!host_is_wanted(s->map, v->host))
    visit_fail(v, "it is not connected");
  else if (!s->policy.secret.len)
    visit_fail(v, "this host runs without cluster.secret; restart it with the new file");
  else if (!v->own_peer && peer_host_new(s->env, s->map, v->host, &s->policy, &v->own_peer) == 0)
    s->peers_open++;
  else if (!v->own_peer)
    visit_fail(v, err_words(-ENOMEM));
  else if (peer_host_away(v->own_peer) || env_now_ms(env_uv_env(s->env)) >= s->deadline_ms)
    visit_fail(v, peer_host_trouble(v->own_peer));
}

static void survey_peer_closed(void *arg) {
  ((struct survey *)arg)->peers_open--;
}

static void survey_poll(struct env_timer *t) {
  struct survey *s = container_of(t, struct survey, poll);
  bool over = true;
  for (struct visit *v = s->visits; v < s->visits + s->map->host_count; v++) {
    if (!v->asked && !v->over) visit_advance(v);
    if (v->over && v->own_peer) peer_host_close(TAKE(v->own_peer), survey_peer_closed, s);
    over = over && v->over;
  }
  if (!over || s->peers_open) {
    env_timer_start(env_uv_env(s->env), t, SURVEY_POLL_MS);
    return;
  }
  s->cb(s->arg, s->drives);
  free(s);
}

int survey_start(struct cluster *c, struct env_uv *env, struct peer_host *const *hosts,
                 const struct cluster_map *wanted, survey_cb cb, void *arg) {
  struct survey *s = malloc(sizeof *s);
  if (!s) return -ENOMEM;
  *s = (struct survey){c, env, hosts, wanted, .poll.fire = survey_poll, .cb = cb, .arg = arg};
  s->policy = (struct hello_policy){.fill = survey_fill,
                                    .check = survey_check,
                                    .secret = c->policy.secret,
                                    .encrypt = c->policy.encrypt};
  s->deadline_ms = env_now_ms(env_uv_env(env)) + SURVEY_WAIT_MS;
  for (unsigned h = 0; h < wanted->host_count; h++) s->visits[h] = (struct visit){s, h};
  env_timer_start(env_uv_env(env), &s->poll, 0);
  return 0;
}
