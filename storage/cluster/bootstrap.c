/* bootstrap.c: runs the first start of several hosts on a private loop
 * (docs/internals/protocol.md 10).
 *
 * The first host of the map coordinates. When all hosts are connected and empty, it records a new
 * cluster id durably and sends INIT to the others. Each records the id, formats its drives and
 * answers. The coordinator formats its own drives last, so a formatted coordinator means that all
 * hosts are formatted.
 *
 * Every step can be repeated after an interruption. A host that is already formatted with the
 * recorded id counts as done.
 *
 * A new machine in a lost one's place starts here too. It waits until a member shows it the
 * order. A host that is to be added waits for a layout that names it, and starts over with it.
 * A host with data of an older level waits here for gate.c. */
#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/base/log.h"
#include "config/base/next_step.h"
#include "config/base/random.h"
#include "config/cluster_spread.h"
#include "config/config.h"
#include "storage/cluster/founding.h"
#include "storage/cluster/impl.h"
#include "storage/loop/env_uv_fiber.h"
#include "storage/net/chunk_server.h"
#include "storage/net/peer_tcp.h"

#define BOOT_TICK_MS 100
#define BOOT_SAY_FIRST_MS 2000
#define BOOT_ASK_MS 5000
#define BOOT_SAY_MS 15000
#define BOOT_INIT_TIMEOUT_MS 60000 /* a host syncs a few hundred directories per drive */
#define BOOT_INIT_RETRY_MS 3000
#define BOOT_LINGER_MS 200 /* our answer to INIT goes out before the connections close */
#define BOOT_BUFFER_BYTES (1u << 20)
#define BOOT_WORDS_BYTES_MAX 1024
#define BOOT_WAITS 1 /* A step returns this, or the result of the whole start. */

struct boot_host {
  struct boot *boot;
  struct peer_host *peer; /* NULL: this host, or one that is gone */
  unsigned host;
  struct fiber_group init; /* has a fiber while INIT is under way, and for a pause afterwards */
  bool done;               /* it is formatted with our id */
};

struct boot {
  struct cluster *c;
  const int *stop;
  struct drive_error *e;
  uv_loop_t loop;
  struct env_uv *env;
  struct chunk_server *server;
  struct peer *no_peers[MAP_DRIVES_MAX];
  struct boot_host hosts[MAP_HOSTS_MAX];
  struct id128 init_id; /* as recorded in the state, or zero */
  int result;
  uint64_t say_ms;
  bool asks; /* only for a layout */
  unsigned ticks;
};

static bool is_coordinator(const struct boot *b) {
  return b->c->map->self == COORDINATOR_HOST && !hello_layout_number(&b->c->policy);
}

static const char *host_id(const struct boot *b, unsigned host) {
  return b->c->map->hosts[host].id;
}

/* ---- checking the other hosts ---- */

/* Joins the cluster if a member has the order to add or replace this host. */
static int boot_join(struct boot *b) {
  const struct cluster_map *map = b->c->map;
  for (const struct boot_host *h = b->hosts; h < b->hosts + map->host_count; h++) {
    if (!h->peer || !peer_host_connected(h->peer)) continue;
    const struct hello *hello = peer_host_hello(h->peer);
    if (hello->boot != BOOT_FORMATTED || hello->level < CLUSTER_LEVEL ||
        hello->layout_number > hello_layout_number(&b->c->policy) ||
        hello->incarnation_count < map->drive_count ||
        memcmp(hello->map_digest, b->c->map_digest, SHA256_LEN) != 0 ||
        !incarnations_order_host(hello->incarnations, map, map->self))
      continue;
    return replace_join(b->c, hello, b->e);
  }
  return BOOT_WAITS;
}

/* Fails if an initialised host has another cluster id. Either this host replaces a lost member, or
 * the coordinator has lost its state. */
static int boot_check_others(struct boot *b) {
  for (unsigned i = 0; i < b->c->map->host_count; i++) {
    struct boot_host *h = &b->hosts[i];
    if (!h->peer) continue;
    const struct hello *hello = peer_host_hello(h->peer);
    if (!is_coordinator(b) || !peer_host_connected(h->peer) || hello->boot != BOOT_FORMATTED ||
        hello->layout_number)
      continue;
    if (id128_eq(&hello->cluster_id, &b->init_id)) {
      h->done = true;
      continue;
    }
    /* A member that has met this host's drives may have got the order to replace them just after
     * its HELLO. The other members get a moment to tell. */
    const unsigned own = b->c->own->drive;
    if (hello->incarnation_count > own && hello->incarnations[own].mount_depth &&
        ++b->ticks * BOOT_TICK_MS < BOOT_ASK_MS)
      continue;
    return error_words(
        b->e, ERR_CONFIG,
        "the drives of this host (%s) are empty, but host %s was initialised before"
        " with cluster id %s, which this host does not remember: are its "
        "disks and state directory mounted? If they are lost, run `kofn host replace "
        "%s` on another host and start this one again",
        host_id(b, b->c->map->self), host_id(b, i), id_words(&hello->cluster_id).text,
        host_id(b, b->c->map->self));
  }
  return BOOT_WAITS;
}

static bool say_is_due(struct boot *b) {
  const uint64_t now = uv_now(&b->loop);
  if (now < b->say_ms) return false;
  b->say_ms = now + BOOT_SAY_MS;
  return true;
}

/* Logs periodically which hosts are still missing. */
static void boot_say(struct boot *b) {
  if (!say_is_due(b)) return;
  char words[BOOT_WORDS_BYTES_MAX];
  size_t len = 0;
  words[0] = 0;
  for (unsigned i = 0; i < b->c->map->host_count && len < sizeof words; i++) {
    struct boot_host *h = &b->hosts[i];
    if (!h->peer || h->done || peer_host_connected(h->peer)) continue;
    int n = snprintf(words + len, sizeof words - len, "%s%s (%s)", len ? ", " : "", host_id(b, i),
                     peer_host_trouble(h->peer));
    if (n > 0) len += (size_t)n;
  }
  if (len > 0) {
    log_info("cluster", "first start: waiting for %s", words);
  } else if (!is_coordinator(b)) {
    log_info("cluster", "first start: waiting for host %s, which initialises the cluster",
             host_id(b, COORDINATOR_HOST));
  }
}

/* ---- the coordinator ---- */

static _waits_ void host_initialise(void *arg) {
  struct boot_host *h = arg;
  struct boot *b = h->boot;
  const char *id = host_id(b, h->host);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 2 * sizeof *b->e}, reply = w;
  INVARIANT(!id128_is_zero(&b->init_id));
  put_u8(&w, CONTROL_INIT);
  put_id(&w, &b->init_id);
  put_bytes(&w, slice_of(b->c->map_digest, SHA256_LEN));
  if (w.failed) return;
  const int err =
      cluster_control(b->c, h->peer, slice_of(w.data, w.len), BOOT_INIT_TIMEOUT_MS, &reply);
  struct byte_reader r =
      byte_reader_of(reply.len ? slice_of(reply.data, reply.len) : SLICE_LIT(""));
  h->done |= get_u8(&r) == 1;
  if (h->done || fiber_cancelled()) return;
  const struct slice words = get_str16(&r);
  char text[BOOT_WORDS_BYTES_MAX];
  snprintf(text, sizeof text, "%.*s", (int)words.len, words.data ? (const char *)words.data : "");
  const bool permanent = get_u8(&r);
  if (err < 0)
    log_warn("cluster", "first start: host %s did not answer: %s", id, err_words(err));
  else if (permanent)
    b->result = error_words(b->e, ERR_CONFIG, "host %s refuses to be initialised: %s", id, text);
  else
    log_warn("cluster", "first start: host %s cannot be initialised yet: %s", id, text);
  fiber_sleep(BOOT_INIT_RETRY_MS);
}

/* The coordinator may create a cluster only when all other hosts are connected and empty. */
static bool all_are_empty(const struct boot *b) {
  for (unsigned i = 0; i < b->c->map->host_count; i++) {
    const struct boot_host *h = &b->hosts[i];
    if (!h->peer) continue;
    if (!peer_host_connected(h->peer) || peer_host_hello(h->peer)->boot != BOOT_EMPTY) return false;
  }
  return true;
}

static _waits_ int coordinate(struct boot *b) {
  if (id128_is_zero(&b->init_id)) {
    struct config_error why;
    struct id128 id;
    if (!all_are_empty(b)) return BOOT_WAITS;
    if (spread_check(b->c->map, nullptr, b->c->config, &why) < 0)
      return error_words(b->e, ERR_CONFIG, "%s", why.text);
    random_fill(&id, sizeof id);
    founding_mark(&id);
    const int err = cluster_record_init(b->c, &id, b->e);
    if (err < 0) return err;
    b->init_id = id;
  }
  bool all_done = true;
  for (struct boot_host *h = b->hosts; h < b->hosts + b->c->map->host_count; h++) {
    if (!h->peer || h->done) continue;
    all_done = false;
    if (h->init.count == 0 && peer_host_connected(h->peer))
      fiber_spawn(&h->init, 1, host_initialise, h);
  }
  return all_done ? cluster_format_own(b->c, b->e) : BOOT_WAITS;
}

/* ---- the loop ---- */

/* Waits while some host may still send a newer layout. */
static int ask_step(struct boot *b) {
  bool hope = false;
  for (const struct boot_host *h = b->hosts; h < b->hosts + b->c->map->host_count; h++) {
    if (!h->peer || peer_host_away(h->peer)) continue;
    hope = hope || !peer_host_connected(h->peer) ||
           peer_host_hello(h->peer)->layout_number > hello_layout_number(&b->c->policy);
  }
  return hope && ++b->ticks * BOOT_TICK_MS < BOOT_ASK_MS ? BOOT_WAITS : 0;
}

static int gate_step(struct boot *b) {
  struct peer_host *peers[MAP_HOSTS_MAX];
  for (unsigned h = 0; h < MAP_HOSTS_MAX; h++) peers[h] = b->hosts[h].peer;
  return gate_opens(b->c, peers, say_is_due(b)) ? 0 : BOOT_WAITS;
}

static _waits_ int boot_step(struct boot *b) {
  if (__atomic_load_n(b->stop, __ATOMIC_SEQ_CST))
    return error_words(b->e, ERR_SHUTDOWN, "stopped before the first start was complete");
  if (b->c->gated) return gate_step(b);
  const struct state *s = state_lock(b->c->dir);
  const bool got_init = !id128_is_zero(&s->cluster_id);
  b->init_id = s->init_id;
  state_unlock(b->c->dir);
  if (got_init) return fiber_sleep(BOOT_LINGER_MS);
  if ((b->c->older.met && id128_is_zero(&b->init_id)) ||
      (b->c->layouts.newest && members_differ(b->c, b->c->layouts.newest->layout)))
    return -EAGAIN;
  int result = boot_join(b);
  if (result == BOOT_WAITS) result = boot_check_others(b);
  if (result == BOOT_WAITS && is_coordinator(b)) result = coordinate(b);
  if (result == BOOT_WAITS) boot_say(b);
  return result;
}

static int boot_start(struct boot *b) {
  const struct cluster_map *map = b->c->map;
  const char *listen = b->c->config->server.peer_listen;
  int err =
      b->asks ? 0 : chunk_server_start(b->env, map, b->no_peers, &b->c->policy, listen, &b->server);
  if (err < 0)
    return error_words(b->e, err, "server.peer_listen: cannot listen on %s: %s", listen,
                       next_listen_error(err).text);
  for (unsigned i = 0; i < map->host_count; i++) {
    struct boot_host *h = &b->hosts[i];
    h->boot = b;
    h->host = i;
    if (i == map->self || map->hosts[i].gone) continue;
    h->peer = peer_host_new(PEER_VISITOR, b->env, map, i, &b->c->policy);
  }
  return BOOT_WAITS;
}

static _waits_ void boot_main(void *arg) {
  struct boot *b = arg;
  b->say_ms = uv_now(&b->loop) + BOOT_SAY_FIRST_MS;
  b->result = boot_start(b);
  while (b->result == BOOT_WAITS && fiber_sleep(BOOT_TICK_MS) == 0)
    if (b->result == BOOT_WAITS) b->result = b->asks ? ask_step(b) : boot_step(b);
  b->c->policy.starting = b->result == 0 || b->result == -EAGAIN;

  /* Everything closes at once, so that no INIT or layout arrives after the result. */
  struct fiber_wait closed[MAP_HOSTS_MAX + 1];
  for (size_t i = 0; i < ARRAY_LEN(closed); i++) closed[i] = FIBER_WAIT(nullptr);
  unsigned count = 0;
  fibers_stop(fiber_env());
  for (struct boot_host *h = b->hosts; h < b->hosts + MAP_HOSTS_MAX; h++)
    if (h->peer) peer_host_close(h->peer, fiber_done_ok, &closed[count++]);
  if (b->server) chunk_server_stop(b->server, fiber_done_ok, &closed[count++]);
  while (count > 0) fiber_await(&closed[--count], 0);
  for (unsigned i = 0; i < MAP_HOSTS_MAX; i++) fiber_join(&b->hosts[i].init);
}

static int boot_run(struct boot *b) {
  int err = uv_loop_init(&b->loop);
  if (err < 0) return error_words(b->e, err, "no event loop: %s", err_words(err));
  err = env_uv_open(&b->loop, nullptr, BOOT_BUFFER_BYTES, &b->env);
  if (err < 0) {
    uv_loop_close(&b->loop);
    return error_words(b->e, err, "no event loop: %s", err_words(err));
  }
  env_uv_run_fiber(b->env, boot_main, b);
  env_uv_close(b->env);
  uv_run(&b->loop, UV_RUN_DEFAULT);
  uv_loop_close(&b->loop);
  b->c->policy.starting = false;
  return b->result;
}

void bootstrap_ask(struct cluster *c) {
  struct drive_error ignored;
  struct boot b = {.c = c, .e = &ignored, .asks = true};
  boot_run(&b);
}

int bootstrap_run(struct cluster *c, const int *stop, struct drive_error *e) {
  if (c->gated) return boot_run(&(struct boot){c, stop, e});
  bool any_formatted = false;
  struct state *s = state_lock(c->dir);
  bool begun = !id128_is_zero(&s->init_id);
  state_unlock(c->dir);
  for (unsigned i = 0; i < c->own_count; i++)
    if (c->own[i].state == DRIVE_FORMATTED) any_formatted = true;
  /* Resume formatting if INIT has arrived or, on the coordinator, if all other hosts have
   * answered. */
  if (begun && (any_formatted || c->map->self != COORDINATOR_HOST)) return cluster_format_own(c, e);
  if (!c->placement)
    log_info("cluster", "first start of cluster %s: the drives of this host are empty",
             c->map->name);
  return boot_run(&(struct boot){c, stop, e});
}
