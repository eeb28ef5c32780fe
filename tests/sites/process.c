/* process.c: runs kofn's workers and commands as simulated processes. See world.h.
 *
 * A thread becomes a fiber, and an event loop becomes the env of a simulated gateway. A killed
 * process loses its drives and its network at once, and then stops in the usual way. Membership
 * (storage/cluster) is not simulated, so the layout is fixed. */
#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/random.h>
#include <unistd.h>

#include "config/base/cache.h"
#include "config/config.h"
#include "server/admin/admin.h"
#include "server/cmd/line/table.h"
#include "server/host/adopt.h"
#include "server/host/worker_run.h"
#include "server/identity/directory/tombstones.h"
#include "server/import/run.h"
#include "server/minio/minio.h"
#include "server/replicate/state/gate.h"
#include "storage/cluster/report.h"
#include "storage/loop/env_uv_fiber.h"
#include "tests/sites/client.h"
#include "tests/sites/wire.h"

#define STOP_MS_MAX (120 * SECOND_MS)
#define COMMAND_WORDS_MAX 16

struct server {
  struct host host;
  struct worker worker;
  struct worker_run run;
  struct cluster_map map;
  struct env_ops env_ops;
  struct fiber_cond killed;
  void *(*thread)(void *arg);
};

static struct list processes = {&processes, &processes}; /* newest first */
static struct fiber_group threads;
static struct config *configs[SITES][SIM_HOSTS_MAX];
static const char *remote_options[SITES];

static struct process *process_open(struct sim_gateway *gw) {
  struct process *p = xcalloc(1, sizeof *p);
  p->gw = gw;
  p->site = (enum site)(gw->sim - world.sites);
  list_push_front(&processes, &p->link);
  return p;
}

struct process *process_open_outside(void) {
  struct sim_gateway *gw = xcalloc(1, sizeof *gw);
  gw->host = xcalloc(1, sizeof *gw->host);
  gw->sim = gw->host->sim = OUTSIDE;
  sim_env_open(&gw->env, gw);
  gw->env.buffer_limit = 64u << 20;
  return process_open(gw);
}

static struct process *process_find(const struct sim_host *host, const struct env *env) {
  list_foreach(it, &processes) {
    struct process *p = container_of(it, struct process, link);
    if (p->gw->host == host || &p->gw->env.env == env) return p;
  }
  return nullptr;
}

struct process *process_current(void) {
  return process_find(world.at, nullptr);
}

/* ---- output, time and randomness ---- */

static ssize_t output_write(void *cookie, const char *bytes, size_t len) {
  const struct process *p = process_current();
  char *line = world.outcome->last_line;
  snprintf(line, sizeof world.outcome->last_line, "%.*s",
           (int)len - (len && bytes[len - 1] == '\n'), bytes);
  if (p && p->server)
    TRACE("  %s-%u: %s", site_names[p->site], p->gw->host->index, line);
  else
    TRACE("  | %s", line);
  const size_t used = strlen(world.said);
  if (p && !p->server && used + len < sizeof world.said)
    *(char *)mempcpy(world.said + used, bytes, len) = 0;
  return (ssize_t)len;
}

void output_capture(void) {
  stdout = stderr = fopencookie(nullptr, "w", (cookie_io_functions_t){.write = output_write});
  setlinebuf(stdout);
}

typeof(write) __real_write;
REPLACE(ssize_t, write, int fd, const void *bytes, size_t len) {
  return fd == STDERR_FILENO ? output_write(nullptr, bytes, len) : __real_write(fd, bytes, len);
}

/* The rounds would take most of a seed's time. */
typeof(PKCS5_PBKDF2_HMAC) __real_PKCS5_PBKDF2_HMAC;
REPLACE(int, PKCS5_PBKDF2_HMAC, const char *secret, int len, const unsigned char *salt,
        int salt_len, int rounds, const EVP_MD *digest, int key_len, unsigned char *key) {
  return __real_PKCS5_PBKDF2_HMAC(secret, len, salt, salt_len, 1, digest, key_len, key);
}

/* A story that restarts many hosts would spend a fifth of its time on their empty caches. */
typeof(cache_new) __real_cache_new;
REPLACE(int, cache_new, const struct cache_args *args, struct cache **ret_cache) {
  struct cache_args small = *args;
  if (biased("resume")) small.sets = MIN(small.sets, 16);
  return __real_cache_new(&small, ret_cache);
}

REPLACE(int, isatty, int fd) {
  return 0;
}

REPLACE(int, fsync, int fd) {
  return 0;
}

REPLACE(int, socket, int domain, int type, int protocol) {
  run_fail("the product opens a real socket");
}

REPLACE(ssize_t, getrandom, void *bytes, size_t len, unsigned flags) {
  env_random(&world.story->gw->env.env, bytes, len);
  return (ssize_t)len;
}

REPLACE(int, clock_gettime, clockid_t clock, struct timespec *ret) {
  *ret = (struct timespec){(time_t)(now_ms() / 1000), (long)(now_ms() % 1000) * 1000000};
  return 0;
}

REPLACE(uint64_t, uv_hrtime, void) {
  return OUTSIDE->now_us * 1000;
}

REPLACE(uint64_t, uv_now, const uv_loop_t *loop) {
  return OUTSIDE->now_us / SIM_MS;
}

static _waits_ int block(uint64_t ms) {
  const bool shielded = fiber_shield(true);
  fiber_sleep(ms);
  fiber_shield(shielded);
  return 0;
}

REPLACE(_waits_ int, usleep, useconds_t us) {
  return block(us / 1000);
}

/* ---- event loops ---- */

struct env_uv *process_loop(struct process *p) {
  return (struct env_uv *)p;
}

struct process *process_of_loop(struct env_uv *loop) {
  return (struct process *)loop;
}

REPLACE(int, uv_loop_init, uv_loop_t *loop) {
  return 0;
}

REPLACE(int, uv_loop_close, uv_loop_t *loop) {
  return 0;
}

REPLACE(_waits_ int, uv_run, uv_loop_t *loop, uv_run_mode mode) {
  return block(10);
}

REPLACE(int, cpu_lanes_start, unsigned count, struct cpu_lanes **ret_lanes) {
  *ret_lanes = nullptr;
  return 0;
}

REPLACE(void, cpu_lanes_stop, struct cpu_lanes *lanes) {}

REPLACE(int, env_uv_open, uv_loop_t *loop, struct cpu_lanes *lanes, uint64_t buffer_bytes,
        struct env_uv **ret_env) {
  *ret_env = process_loop(process_current());
  return 0;
}

REPLACE(void, env_uv_share_buffers, struct env_uv *e, struct buf_reserve *reserve) {}

REPLACE(void, env_uv_close, struct env_uv *e) {}

REPLACE(struct env *, env_uv_env, struct env_uv *e) {
  return &process_of_loop(e)->gw->env.env;
}

REPLACE(struct env_uv *, env_uv_of, struct env *env) {
  return process_loop(process_find(nullptr, env));
}

REPLACE(uv_loop_t *, env_uv_loop, struct env_uv *e) {
  static uv_loop_t unused;
  return &unused;
}

REPLACE(_waits_ void, env_uv_run, struct env_uv *e, bool (*over)(void *arg), void *arg) {
  struct server *server = process_of_loop(e)->server;
  fiber_cond_wait(&server->killed, FIBER_FOREVER);
  server->run.stop_mail.deliver(&server->run.stop_mail);
  for (const uint64_t began_ms = now_ms(); !over(arg); fiber_sleep(200))
    if (now_ms() > began_ms + STOP_MS_MAX) run_fail("a worker never stops");
}

REPLACE(_waits_ void, env_uv_run_fiber, struct env_uv *e, fiber_fn *fn, void *arg) {
  fn(arg);
}

/* ---- workers ---- */

static struct process *process_of_cluster(const struct cluster *c) {
  return (struct process *)c;
}

REPLACE(const struct id128 *, cluster_id, const struct cluster *c) {
  return &process_of_cluster(c)->gw->sim->bucket.uuid; /* It is random, and has no other use. */
}

REPLACE(bool, cluster_upgrade_is_pending, struct cluster *c) {
  return false;
}

REPLACE(void, cluster_set_work, struct cluster *c, const struct work_report *work) {}

REPLACE(const uint64_t *, cluster_first_sizes, const struct cluster *c) {
  return nullptr;
}

REPLACE(struct erase_guard *, erase_guard_new, struct worker *w) {
  return nullptr;
}

REPLACE(int, worker_adopt, struct worker *w) {
  const struct process *p = process_of_loop(w->env);
  memcpy(w->objects.peers, p->gw->o.peers, sizeof w->objects.peers);
  w->objects.trust = &p->gw->o.own_trust;
  w->objects.caches_send = notice_send;
  w->objects.map = &p->server->map;
  w->objects.placement = p->gw->o.placement;
  return object_layer_open(&w->objects);
}

REPLACE(void, worker_follow, struct worker *w) {}

/* No story has a bucket policy for it to find, and its reads would shift the recorded seeds. */
REPLACE(void, tombstones_survey_root, void *users) {}

static _waits_ void thread_run(void *arg) {
  struct process *p = arg;
  p->server->thread(&p->server->run);
  sim_env_close(&p->gw->env);
}

REPLACE(int, pthread_create, pthread_t *id, const pthread_attr_t *attr, void *(*fn)(void *),
        void *arg) {
  struct process *p = process_current();
  if (!p || !p->server || arg != &p->server->run) run_fail("the product starts a real thread");
  p->server->thread = fn;
  return -fiber_start(&world.story->gw->env.env, &threads, "worker", thread_run, p);
}

static void server_start(struct sim_gateway *gw) {
  struct sim_host *caller = world.at;
  struct process *p = process_open(gw);
  struct server *s = p->server = xcalloc(1, sizeof *s);
  TRACE("%s-%u starts", site_names[p->site], gw->host->index);
  gw->env.buffer_limit = 64u << 20;
  s->env_ops = *gw->env.env.ops;
  s->env_ops.date_ms = clock_date_ms;
  gw->env.env.ops = &s->env_ops;
  s->map = *gw->o.map;
  s->map.self = (uint16_t)gw->host->index;
  s->host = (struct host){.config = configs[p->site][gw->host->index],
                          .cluster = (struct cluster *)p,
                          .fronts = {admin_handler, minio_takes},
                          .workers = &s->worker,
                          .worker_count = 1,
                          .connections_max = 4096,
                          .loop_buffer_bytes = gw->env.buffer_limit,
                          .serving = true};
  s->worker.host = &s->host;
  world.at = gw->host;
  SIM_CHECK(s3_logs_open(&s->host.logs, s->host.config) == 0);
  SIM_CHECK(worker_run_start(&s->run, &s->worker) == 0 && s->run.told && s->run.started == 0);
  world.at = caller;
}

static void server_kill(struct sim_gateway *gw) {
  struct process *p = process_find(nullptr, &gw->env.env);
  wire_kill(p);
  fiber_cond_broadcast(&p->server->killed);
}

static void encryption_key_write(enum site site) {
  const int fd = creat("key", 0600);
  SIM_CHECK(fd >= 0 && dprintf(fd, "%064x", site == SITE_BACKUP ? 2 : 1) > 0 && close(fd) == 0);
}

static struct config *config_make(enum site site, unsigned host, const char *access_key,
                                  const char *secret) {
  const char *remote_fields = remote_options[site];
  const struct sim_layout *layout = world.sites[site].layout;
  struct config_error error;
  struct config *config;
  FILE *f = fopen("kofn.yaml", "w");
  SIM_CHECK(f);
  fprintf(f, "cluster: {name: %s, secret: %s}\n", site_names[site == SITE_SPARE ? SITE_MAIN : site],
          SECRET SECRET);
  fprintf(f, "server: {host: n%02u, lifecycle_day: %llums}\n", host,
          site_has_backup() || (biased("idle") && site == SITE_MAIN) ? 86400 * SECOND_MS
                                                                     : LIFECYCLE_DAY_MS);
  fputs("encryption: {keys: [{name: k1, file: /proc/self/cwd/key}]}\n", f);
  fprintf(f, "pools: [{name: default, k: %u, m: %u}]\n", layout->k, layout->m);
  fprintf(f, "users: [{name: root, access_key: %s, secret_key: %s}]\nhosts:\n", ROOT_KEY, SECRET);
  for (unsigned i = 0; i < layout->hosts; i++)
    fprintf(f, "- {id: n%02u, address: 'n%02u:9001', drives: [/data/d00]}\n", i, i);
  if (site == SITE_MAIN && (story_is_chosen(world.bias, "replicate") || biased("history") ||
                            biased("undelete") || biased("delayed") || biased("idle"))) {
    fputs("remotes:\n", f);
    for (enum site to = SITE_BACKUP; to < SITES; to++)
      fprintf(f, "- {name: %s, url: 'http://%s.invalid:%d', access_key: %s, secret_key: %s, %s}\n",
              site_names[to], site_names[to], S3_PORT, ROOT_KEY, SECRET, remote_fields);
  }
  if (site != SITE_BACKUP && site_has_backup()) {
    fputs("remotes:\n", f);
    const enum site to = world.sites[SITE_BACKUP].host_count ? SITE_BACKUP : SITE_OUTSIDE;
    fprintf(f,
            "- {name: %s, url: 'http://%s.invalid:%d', access_key: %s, "
            "secret_key: %s, catalog_bucket: catalogs, catalog_key: %s, %s}\n",
            site_names[to], site_names[to], S3_PORT, access_key, secret, SECRET, remote_fields);
  }
  fclose(f);
  if (config_load("kofn.yaml", &config, &error) < 0) run_fail("%s", error.text);
  memcpy(config->server.admin_token, ADMIN_TOKEN, sizeof ADMIN_TOKEN);
  return config;
}

void cluster_connect(enum site site, const char *access_key, const char *secret) {
  encryption_key_write(site);
  for (unsigned i = 0; i < world.sites[site].host_count; i++)
    configs[site][i] = config_make(site, i, access_key, secret);
}

void cluster_stop(enum site site) {
  struct sim *s = &world.sites[site];
  for (unsigned i = 0; i < s->host_count; i++) {
    host_crash(&s->hosts[i], true, UINT64_MAX);
    sim_stop(s, &s->hosts[i].restart);
  }
}

void cluster_start(enum site site) {
  struct sim *s = &world.sites[site];
  for (unsigned i = 0; i < s->host_count; i++) host_start(&s->hosts[i]);
}

void cluster_open_site(enum site site) {
  static const char *const remote_fields[] = {"", "queue_max: 4", "connections: 2",
                                              "bandwidth: 1MiB"};
  const char *fields = biased("overflow")  ? remote_fields[1]
                       : biased("backlog") ? ""
                       : biased("audit")   ? "catalog_every: 1s"
                                           : PICK(remote_fields);
  struct sim *s = &world.sites[site];
  /* Two hosts cost less CPU time than three, and the story `resume` has three clusters. */
  s->layout = sim_layout_at(biased("fire")      ? 1
                            : !biased("resume") ? below(3)
                            : chance(0.25)      ? 1
                                                : 7);
  s->delay_us = 500;
  s->trash_delay_ms = 60 * SECOND_MS;
  s->purge_after_ms = (biased("idle") ? 60 : 600) * SECOND_MS;
  s->server_start = server_start;
  s->server_kill = server_kill;
  TRACE("%s has the layout %s; %s", site_names[site], s->layout->name, fields);
  sim_machines_open(s);
  remote_options[site] = fields;
  cluster_connect(site, SITE_KEY, SECRET);
  cluster_start(site);
}

_waits_ void cluster_lose(enum site site) {
  struct sim *s = &world.sites[site];
  cluster_stop(site);
  for (unsigned i = 0; i < s->drive_count; i++) {
    disk_free(s->drives[i].disk);
    s->drives[i].disk = disk_new(s);
    s->drives[i].serial = (struct drive_serial){0};
    drive_format_in(&s->drives[i], false);
  }
  s->bucket.uuid.bytes[0]++; /* the cluster's id */
  fiber_sleep(2 * SECOND_MS);
  cluster_start(site);
  fiber_sleep(SECOND_MS);
}

static _waits_ void gate_write(void *remote) {
  struct server *s = process_find(&world.sites[SITE_MAIN].hosts[0], nullptr)->server;
  const struct site_gate gate = {true, {.number = 1}};
  SIM_CHECK(site_gate_write(&s->worker.objects, remote, nullptr, &gate) == 0);
}

_waits_ void cluster_make_writer(enum site remote) {
  struct fiber_group group = {0};
  SIM_CHECK(fiber_start(&world.sites[SITE_MAIN].hosts[0].gateway->env.env, &group, "gate",
                        gate_write, (void *)site_names[remote]) == 0);
  while (group.count) fiber_sleep(10);
}

_waits_ void clusters_close(void) {
  for (struct sim *s = world.sites; s < world.sites + SITES; s++)
    for (unsigned i = 0; i < s->host_count; i++) {
      host_crash(&s->hosts[i], false, UINT64_MAX);
      sim_stop(s, &s->hosts[i].restart);
    }
  fiber_join(&threads);
}

/* ---- commands ---- */

/* The status and the cluster's description need membership, so an import gets them from here. */
static _waits_ int admin_ask(const char *address, const char *method, const char *path,
                             const char *body, json_t **ret_doc) {
  if (strcmp(path, "/admin/v1/status") == 0 || strcmp(path, "/admin/v1/cluster") == 0) {
    char id[ID128_HEX_LEN + 1];
    id128_hex(&world.sites[world.operated].bucket.uuid, id);
    *ret_doc =
        json_pack("{s:s, s:i, s:{s:s, s:[s]}}", "cluster_id", id, "level", 5, "s3", "own_url",
                  text("http://%s.invalid:%d", site_names[world.operated], S3_PORT).s,
                  "encryption_keys", "k1");
    return 200;
  }
  ANSWER a = {0};
  if (!request_once(
          &(struct request){world.operated, method, path, slice_str(body), .address = address}, &a))
    return ERR_PEER_DOWN;
  *ret_doc = json_loadb((const char *)a.body.data, a.body.len, 0, nullptr);
  return a.status;
}

REPLACE(_waits_ int, cmd_ask, const char *address, const char *method, const char *path,
        const char *body, json_t **ret_doc) {
  return admin_ask(address, method, path, body, ret_doc);
}

REPLACE(_waits_ json_t *, cmd_ask_ok, const char *address, const char *method, const char *path) {
  json_auto_t *doc = nullptr;
  return admin_ask(address, method, path, nullptr, &doc) == 200 ? TAKE(doc) : nullptr;
}

/* MinIO's `info` needs membership too. */
REPLACE(_waits_ int, import_minio_cluster_check, struct import_run *r, const char *url) {
  return CMD_OK;
}

struct command {
  struct text line;
  int status;
};

static _waits_ void command_main(void *arg) {
  struct command *c = arg;
  char *words[COMMAND_WORDS_MAX + 1] = {0}, *rest = c->line.s;
  int count = 0;
  fiber_sleep(0); /* From here on this is the current process. */
  do words[count++] = strsep(&rest, " ");
  while (rest && count < COMMAND_WORDS_MAX);
  c->status = cmd_run(cmd_find(words[0]), count - 1, words + 1);
}

_waits_ int command_run(uint64_t life_ms, const char *line) {
  const unsigned host = below(world.sites[world.operated].host_count);
  struct command c = {
      text("%s %s-%u.invalid:%d", line, site_names[world.operated], host, ADMIN_PORT)};
  struct process *p = process_open_outside();
  struct fiber_group group = {0};
  world.said[0] = 0;
  TRACE("$ kofn %s", c.line.s);
  SIM_CHECK(fiber_start(&p->gw->env.env, &group, "command", command_main, &c) == 0);
  if (fiber_cond_wait(&group.member_ended, life_ms) == ERR_TIMEOUT) {
    TRACE("kofn %s loses its network", line);
    wire_kill(p);
  }
  fiber_join(&group);
  sim_env_close(&p->gw->env);
  TRACE("kofn %s exits with %d", line, c.status);
  return c.status;
}
