/* server.c: `kofn server` reads the configuration, builds the map, opens or formats the drives, and
 * runs the host. */
#include "server/cmd/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/codec.h"
#include "codec/xor/blocks.h"
#include "config/base/err.h"
#include "config/base/fd_limit.h"
#include "config/base/next_step.h"
#include "config/base/random.h"
#include "config/schema.h"
#include "server/admin/admin.h"
#include "server/admin/health/space.h"
#include "server/admin/request/local_token.h"
#include "server/catalog/cluster/file.h"
#include "server/client/advice.h"
#include "server/cmd/preflight.h"
#include "server/console/console.h"
#include "server/host/host.h"
#include "server/host/reload.h"
#include "server/host/root_file.h"
#include "server/host/supervisor.h"
#include "server/identity/users.h"
#include "server/managed/serve.h"
#include "server/managed/version.h"
#include "server/minio/drives/system.h"
#include "server/minio/files/minio_watch.h"
#include "server/minio/minio.h"
#include "server/minio/settings/minio_env.h"
#include "server/minio/settings/minio_variables.h"
#include "server/start/start.h"
#include "storage/cluster/moved.h"
#include "storage/loop/listen.h"
#include "storage/loop/pacing.h"
#include "storage/protocol/survival.h"

/* Set by SIGINT and SIGTERM until server_hold_signals. */
static int server_stop;

static void server_on_signal(int signum) {
  __atomic_store_n(&server_stop, 1, __ATOMIC_SEQ_CST);
}

static void server_signals(void) {
  struct sigaction stop = {.sa_handler = server_on_signal};
  sigaction(SIGINT, &stop, nullptr);
  sigaction(SIGTERM, &stop, nullptr);
  struct sigaction ignore = {.sa_handler = SIG_IGN};
  sigaction(SIGPIPE, &ignore, nullptr);
}

/* From now on SIGHUP waits for host_run, which reloads. */
static void server_hold_hangup(void) {
  sigset_t hangup;
  sigemptyset(&hangup);
  sigaddset(&hangup, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &hangup, nullptr);
}

/* Blocks the signals until host_run fetches them. Otherwise one that came just after the last look
 * at server_stop would be lost. No other thread takes them. */
static void server_hold_signals(void) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGINT);
  sigaddset(&set, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
}

/* Connections and open chunk files need more than the usual 1,024 descriptors. */
static void server_raise_files(void) {
  int err = fd_limit_raise();
  if (err < 0)
    log_warn("server", "cannot raise the limit of %llu file descriptors: %s",
             (unsigned long long)fd_limit(), err_words(err));
}

static void key_random(const char *alphabet, char *out, size_t len) {
  const size_t letters = strlen(alphabet);
  for (size_t i = 0; i < len;) {
    uint8_t byte;
    random_fill(&byte, 1);
    /* No letter is likelier than another. */
    if (byte < 256 - 256 % letters) out[i++] = alphabet[byte % letters];
  }
  out[len] = 0;
}

/* The key pair of a single host that was given none: made at the first start, printed once, read
 * back later, also when other hosts have been added. */
static int server_local_keys(struct config *s) {
  if (s->user_count > 0 || s->server.anonymous) return 0;
  char path[CONFIG_PATH_BYTES_MAX + 16];
  struct root_pair pair;
  snprintf(path, sizeof path, "%s/" ROOT_FILE, s->server.state_dir);
  int err = root_file_read(s, &pair);
  if (err == 0) {
    log_info("server", "access key %s (its secret is %sin %s)", pair.access_key,
             pair.key_name[0] ? "encrypted " : "", path);
    return config_add_user(s, "root", pair.access_key, pair.secret_key);
  }
  if (err == ERR_CORRUPT) {
    advice_log("%s holds no key pair; move it away to generate a new one%s", path,
               next_step_words(NEXT_SET_ASIDE, path).text);
    return ERR_CONFIG;
  }
  const bool temporary = err == ERR_UNAVAILABLE;
  if (!temporary && s->host_count > 1) return 0;
  if (temporary)
    log_error("server",
              "%s needs the encryption key %s, so root gets another key pair until the next start; "
              "bring that key back, or move the file away",
              path, pair.key_name);
  static const char upper[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  static const char any[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  if (temporary || err == -ENOENT) {
    key_random(upper, pair.access_key, sizeof pair.access_key - 1);
    key_random(any, pair.secret_key, sizeof pair.secret_key - 1);
    err = temporary ? 0 : root_file_write(s, &pair);
  }
  if (err < 0) {
    advice_log("cannot write %s: %s", path, next_file_error(err, path).text);
    return err;
  }
  printf("access key: %s\nsecret key: %s\n", pair.access_key, pair.secret_key);
  if (!temporary)
    printf("(shown only once; kept %sin %s)\n", pair.key_name[0] ? "encrypted " : "", path);
  fflush(stdout);
  return config_add_user(s, "root", pair.access_key, pair.secret_key);
}

static int server_port_failed(const char *name, const char *address, int err) {
  if (err == -EADDRINUSE)
    advice_log("%s: the port of %s is in use by another process%s", name, address,
               next_step_words(NEXT_PORT_OWNER, nullptr).text);
  else
    advice_log("%s: cannot listen on %s: %s", name, address, next_listen_error(err).text);
  return err;
}

/* Takes the ports before anything else is opened. The claim of overlapping addresses would not
 * notice another server, so a probe comes first for those. */
static int server_claim_ports(const struct config *s, bool peers) {
  const char *console = s->server.console_listen;
  if (strcmp(console, "off") == 0 || strcmp(console, CONFIG_CONSOLE_LISTEN) == 0) console = nullptr;
  const struct {
    const char *name, *address;
  } ports[] = {{"server.s3_listen", s->server.s3_listen},
               {"server.s3_tls_listen", s->server.s3_tls_listen},
               {"server.admin_listen", s->server.admin_listen},
               {"server.console_listen", console},
               {"server.peer_listen", peers ? s->server.peer_listen : nullptr}};
  for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
    if (!ports[i].address || !preflight_port_overlaps(s, ports[i].address)) continue;
    const int err = listen_probe(ports[i].address);
    if (err < 0) return server_port_failed(ports[i].name, ports[i].address, err);
    log_warn("server",
             "%s: %s overlaps another listener, so a program such as MinIO could bind it too; give "
             "each listener its own port",
             ports[i].name, ports[i].address);
  }
  for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
    if (!ports[i].address) continue;
    const int err = listen_claim(ports[i].address, preflight_port_overlaps(s, ports[i].address));
    if (err < 0) return server_port_failed(ports[i].name, ports[i].address, err);
  }
  return 0;
}

static void server_say_layout(struct cluster *cluster) {
  const struct cluster_map *map;
  const struct placement *layout = cluster_layout(cluster, &map);
  struct drive_facts drives[MAP_DRIVES_MAX] = {};
  for (uint16_t d = 0; d < map->drive_count; d++) drives[d].disks = cluster_drive_disks(cluster, d);
  for (unsigned i = 0; i < map->pool_count; i++) {
    if (i == MAP_POOL_SYSTEM || pool_is_removed(map, i)) continue;
    char words[SURVIVAL_WORDS_BYTES_MAX];
    survival_describe(map, layout, i, drives, words);
    log_info("server", "pool %s: %u+%u %s on %u drives: %s", map->pools[i].name,
             map->pools[i].profile.k, map->pools[i].profile.m,
             technique_name(map->pools[i].profile.technique), map->pools[i].drive_count, words);
  }
  placement_free(layout);
}

struct server {
  struct move move; /* has the configuration, the map and the certificates of any start */
  const struct capacity *capacity;
  struct reload *reload;
  struct minio_watch watch;
  const struct minio_stored *stored;
  struct host_console *console;
  bool bucket_dirs;
};

/* The settings may have chosen the pool, so they are written before the drives are formatted. */
static bool server_save_stored(const struct server *server) {
  const int err = minio_stored_save(server->stored, server->move.config);
  if (err < 0) advice_log("cannot keep MinIO's stored settings in any volume: %s", err_words(err));
  return err == 0 || !server->stored->is_first;
}

/* See struct host_fronts for `private_ready`. */
static int server_run(struct server *server, _Atomic bool *private_ready) {
  struct config *s = server->move.config;
  const struct cluster_map *map = server->move.map;
  const struct capacity *capacity = server->capacity;
  struct tls *tls = private_ready ? nullptr : server->move.tls;
  struct cluster *cluster = nullptr;
  struct cpu_lanes *cpu = nullptr;
  struct host_console *console = private_ready ? nullptr : server->console;
  struct drive_error why = {""};
  int result = CMD_REFUSED;
  if (!server_save_stored(server)) return CMD_REFUSED;
  if (cluster_open(s, map, capacity->drive_readers, &cluster, &why) < 0) {
    advice_log("%s", why.text);
    return CMD_REFUSED;
  }
  struct call_server calls = {0};
  call_server_start(&calls, s, cluster);
  moved_drives_remember(s);
  if (server_local_keys(s) < 0) goto out;
  const int unwritten = local_token_load(s);
  if (unwritten < 0)
    log_warn("server", "cannot write %s: %s", local_token_path(s).text, err_words(unwritten));
  if (!cluster_ready(cluster)) {
    if (map->host_count > 1) supervisor_waiting();
    int err = cluster_first_start(cluster, &server_stop, &why);
    if (err == ERR_SHUTDOWN) result = CMD_OK;
    if (err < 0) {
      if (err != ERR_SHUTDOWN) advice_log("%s", why.text);
      goto out;
    }
  }
  if (!private_ready) server_say_layout(cluster);
  result = CMD_FAILED;
  if (cpu_lanes_start(capacity->cpu_threads, &cpu) < 0) goto out;
  struct host_fronts fronts = {admin_handler, minio_takes, console, private_ready,
                               .minio_changed = &server->watch.changed};
  if (!private_ready) {
    fronts.minio_files = server->move.status;
    fronts.space_watch = space_watch;
    fronts.reload = server->reload;
    fronts.buckets_made = server->bucket_dirs ? minio_env_spend_directories : nullptr;
    fronts.serving = placeholder_relieve;
    fronts.serving_arg = &server->move;
    minio_watch_start(&server->watch, server->move.volumes, server->move.placeholder != 0);
    placeholder_pause(&server->move);
  }
  server_hold_signals();
  if (__atomic_load_n(&server_stop, __ATOMIC_SEQ_CST) ||
      host_run(s, cluster, cpu, capacity, tls, &fronts) == 0)
    result = CMD_OK;
out:
  if (private_ready) unlink(local_token_path(s).text);
  if (cpu) cpu_lanes_stop(cpu);
  call_server_stop(&calls);
  cluster_close(cluster);
  return result;
}

static int server_run_private(struct move *m, _Atomic bool *ready) {
  if (server_claim_ports(m->config, false) < 0) return CMD_REFUSED;
  return server_run(container_of(m, struct server, move), ready);
}

static int server_start(struct server *server) {
  struct move *m = &server->move;
  if (server_claim_ports(m->config, m->map->host_count > 1 || m->config->cluster.managed) < 0)
    return CMD_REFUSED;
  server->console = console_new(m->config, m->map);
  const struct host_console *console = server->console;
  if (console && console->optional && listen_claim(console->address, false) < 0)
    log_debug("server", "cannot claim %s for the console yet", console->address);
  if (m->volumes->count == 0) return server_run(server, nullptr);
  int result = move_run(m);
  if (result == CMD_OK && !__atomic_load_n(&server_stop, __ATOMIC_SEQ_CST))
    result = server_run(server, nullptr);
  placeholder_stop(m);
  minio_watch_stop(&server->watch);
  json_decref(m->status);
  return result;
}

/* Selects the configured XOR kernel, or calibrates with the default pool's unit size and one thread
 * for each worker. */
static void server_xor_kernel(const struct config *s, const struct cluster_map *map,
                              unsigned workers) {
  struct xor_rates rates;
  xor_kernel_calibrate(map->pools[map->pool_default].profile.unit_bytes, workers, &rates);
  if (strcmp(s->codec.xor_kernel, "auto") != 0 && xor_kernel_select(s->codec.xor_kernel) == 0) {
    log_info("server", "xor kernel: %s, as configured", xor_kernel_name());
    return;
  }
  log_info("server", "xor kernel: %s, and %s beyond %zu MiB (%u measured in %u.%u ms)",
           xor_kernel_name(), xor_kernel_large_name(), XOR_LARGE_BYTES >> 20, rates.count,
           rates.took_us / 1000, rates.took_us / 100 % 10);
}

/* What this process may use, and what it makes of it. */
static void server_capacity(const struct config *s, const struct cluster_map *map,
                            struct capacity *ret) {
  struct machine machine;
  char words[CAPACITY_WORDS_BYTES_MAX];
  machine_now(&machine);
  capacity_plan(s, map, &machine, ret);
  capacity_words(ret, &machine, words);
  log_info("server", "%s", words);
  if (capacity_warning(ret, &machine, words)) log_warn("server", "%s", words);
}

/* A drive that could not be opened would count as failed, although nothing is wrong with it. Only
 * a limit that cannot work is refused: a host may well serve with less than the estimate. */
static bool server_has_descriptors(const struct capacity *capacity) {
  if (fd_limit() >= capacity->descriptors_min) return true;
  advice_log(
      "this host's drives and workers need at least %llu file descriptors, but its limit is %llu; "
      "raise the hard limit of open files",
      (unsigned long long)capacity->descriptors_advised, (unsigned long long)fd_limit());
  return false;
}

static void server_warn(const char *words) {
  log_warn("server", "%s", words);
}

static void server_note_options(const struct cmd_args *a, struct start_notes *notes) {
  struct start_names names = {""};
  for (const struct cmd_given *g = a->given; g < a->given + a->given_count; g++)
    if (g->option == CMD_AT(without_effect)) start_names_add(&names, g->value);
  if (names.text[0]) start_note(notes, "these options of MinIO have no effect: %s", names.text);
}

/* Where the configuration came from. */
struct source {
  const struct cmd_args *args;
  const struct config *running;
  bool minio_variables, bucket_dirs;
  const char *trial_dir; /* for `kofn minio check`, or NULL */
  struct minio_stored stored;
};

static int server_config(struct source *source, struct start_notes *notes,
                         struct dirs *ret_minio_volumes, struct config **ret_config,
                         struct config_error *ret_error) {
  const struct cmd_args *a = source->args;
  server_note_options(a, notes);
  if (a->config) {
    minio_variables_note("this host has a configuration file", notes);
    version_repair(a->config);
    return config_load(a->config, ret_config, ret_error);
  }
  const struct start_options options = {.dirs = a->words,
                                        .dir_count = a->word_count,
                                        .address = a->s3_address,
                                        .console_address = a->console_address,
                                        .certs_dir = a->certs_dir,
                                        .quiet = a->quiet,
                                        .json = a->json,
                                        .trial_dir = source->trial_dir,
                                        .read_stored = minio_settings_read,
                                        .ret_stored = &source->stored,
                                        .ret_minio_variables = &source->minio_variables,
                                        .ret_bucket_dirs = &source->bucket_dirs,
                                        .ret_minio_volumes = ret_minio_volumes};
  return start_config(&options, notes, ret_config, ret_error);
}

/* Checks the whole file, so that a mistake in any field shows now and not at the next start. */
static int server_config_again(void *arg, const char *proposal, struct config **ret_config,
                               struct config_error *e) {
  const struct source *source = arg;
  const struct cmd_args *a = source->args;
  _cleanup_(cluster_map_freep) struct cluster_map *map = nullptr;
  value_refuse_pipes();
  int err = a->config ? config_load_proposal(a->config, proposal, ret_config, e)
                      : start_config_again(source->running, a->certs_dir, source->minio_variables,
                                           &source->stored, ret_config, e);
  if (err == 0) moved_drives_recognise(*ret_config);
  if (err == 0) err = cluster_map_build(*ret_config, &map, e);
  if (err == 0) err = cmd_check_pools(*ret_config, e);
  if (err == 0) err = users_check_config(*ret_config, e);
  if (err == 0) err = catalog_file_check((*ret_config)->server.catalog_file, e);
  if (err == 0)
    err = a->config ? preflight_config(*ret_config, e) : preflight_lists(*ret_config, e);
  if (err == 0 && proposal) err = preflight_restart(*ret_config, source->running, e);
  return err < 0 ? err : preflight_secrets(*ret_config, false, server_warn, e);
}

/* A host that was offline may have missed a change. */
static int server_catch_up(struct source *source, struct config **s, struct config_error *e) {
  source->running = *s;
  struct reload *reload = reload_new(*s, server_config_again, source);
  const bool changed = managed_catch_up(*s, reload);
  reload_free(reload);
  if (changed) config_free(TAKE(*s));
  return changed ? config_load(source->args->config, s, e) : 0;
}

int server_main(const struct cmd_args *a, const char *trial_dir) {
  _cleanup_(config_freep) struct config *s = nullptr;
  _cleanup_(cluster_map_freep) struct cluster_map *map = nullptr;
  struct config_error err = {""};
  struct capacity capacity;
  struct tls *tls = nullptr;
  struct start_notes notes = {0};
  _cleanup_(dirs_free) struct dirs minio_volumes = {0};
  struct source source = {a, .trial_dir = trial_dir};
  if (!trial_dir) server_hold_hangup();
  if (!a->config) supervisor_follow_terminal();
  if (!random_is_available()) return CMD_REFUSED;
  if (access("/proc/self/maps", F_OK) < 0) {
    fprintf(stderr,
            "kofn: a host needs /proc to open its drives; run `mount -t proc proc /proc`\n");
    return CMD_REFUSED;
  }
  int result = CMD_REFUSED, ret = server_config(&source, &notes, &minio_volumes, &s, &err);
  if (ret == 0 && s->cluster.managed) ret = server_catch_up(&source, &s, &err);
  if (ret == 0) moved_drives_recognise(s);
  if (ret == 0) ret = cluster_map_build(s, &map, &err);
  if (ret == 0) {
    log_json_set(strcmp(s->server.log_format, "json") == 0);
    log_setup(trial_dir ? LOG_ERROR : s->server.log_level, map->hosts[map->self].id);
    start_notes_log(&notes);
    ret = cmd_check_pools(s, &err);
  }
  if (ret == 0) ret = users_check_config(s, &err);
  if (ret == 0) ret = catalog_file_check(s->server.catalog_file, &err);
  if (ret == 0) ret = preflight_config(s, &err);
  if (ret == 0) ret = tls_new(s, &tls, &err);
  if (ret != 0) {
    advice_print(ADVICE_FIELDS, "%s", err.text[0] ? err.text : err_words(ret));
    goto out;
  }
  if (preflight_secrets(s, false, server_warn, &err) < 0) goto out;
  supervisor_open();
  server_signals();
  server_raise_files();
  if (!s->server.pace_lan) pacing_setup();
  server_capacity(s, map, &capacity);
  if (!server_has_descriptors(&capacity)) goto out;
  server_xor_kernel(s, map, capacity.workers);
  if (codec_self_test() < 0) {
    log_error("server",
              "the erasure code fails its self-test on this machine (xor kernel %s); try another "
              "(`kofn config fields xor_kernel`)",
              xor_kernel_name());
    result = CMD_FAILED;
    goto out;
  }
  source.running = s;
  struct reload *reload = reload_new(s, server_config_again, &source);
  struct server server = {
      {&minio_volumes, s, map, tls, &server_stop, server_run_private, move_options_from_env()},
      &capacity,
      reload};
  server.stored = &source.stored;
  server.bucket_dirs = source.bucket_dirs;
  result = trial_dir ? minio_check_print(&server.move) : server_start(&server);
  console_free(server.console);
  listen_release_all();
  reload_free(reload);
out:
  supervisor_close();
  minio_stored_free(&source.stored);
  tls_free(tls);
  return result;
}

int cmd_server(const struct cmd_args *a) {
  return server_main(a, nullptr);
}
