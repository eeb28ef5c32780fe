/* cluster.c: a cluster of this very program on loopback, for a benchmark, and its end.
 *
 * Everything lies in one directory made with mkdtemp. A host dies with the process that started it
 * (PR_SET_PDEATHSIG), is ended by its pid alone, and has a session of its own, so that Ctrl-C on a
 * terminal reaches the benchmark, which then ends its hosts in order. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/random.h"
#include "config/schema.h"
#include "config/util/file.h"
#include "server/bench/system.h"
#include "server/fetch/fetch.h"

#define START_MS_MAX 60000u
#define START_TRIES 4
#define READY_ANSWER_MS 2000u
#define STOP_MS_MAX 20000u
#define LOOK_MS 50u
#define PORT_FIRST 10240u /* below those that outgoing connections are given */
#define PORT_COUNT 20000u
#define PORT_TRIES 200
#define PORTS_EACH 3
#define LOG_TAIL_BYTES 2000
#define FILES_OPEN_MAX 16
#define CONFIG_BYTES_MAX 65536

static int random_port(uint16_t *ret_port) {
  for (int i = 0; i < PORT_TRIES; i++) {
    uint32_t r;
    random_fill(&r, sizeof r);
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)(PORT_FIRST + r % PORT_COUNT)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    int bound = bind(fd, (struct sockaddr *)&at, sizeof at);
    close(fd);
    if (bound < 0) continue;
    *ret_port = ntohs(at.sin_port);
    return 0;
  }
  return -EADDRINUSE;
}

/* Different ones, three for each host: S3, peers, admin. */
static int random_ports(uint16_t *ports, unsigned count) {
  for (unsigned i = 0; i < count;) {
    int err = random_port(&ports[i]);
    if (err < 0) return err;
    bool fresh = true;
    for (unsigned j = 0; j < i; j++) fresh = fresh && ports[j] != ports[i];
    i += fresh;
  }
  return 0;
}

static void random_hex(char *out, size_t bytes) {
  uint8_t raw[32];
  random_fill(raw, bytes);
  hex_encode(raw, bytes, out);
}

static int write_file(const struct bench_cluster *c, const char *name, const char *text) {
  char path[PATH_MAX];
  snprintf(path, sizeof path, "%s/%s", c->dir, name);
  return file_replace(path, slice_str(text), 0600);
}

/* The configuration of host `self`; the same for all but its server section. */
static int write_config(const struct bench_cluster *c, unsigned self, unsigned drives,
                        const struct bench_pool *pools, unsigned pool_count,
                        const uint16_t *ports) {
  _cleanup_free_ char *text = nullptr;
  char name[32];
  size_t len = 0;
  FILE *out = alloc_checked(open_memstream(&text, &len));
  fprintf(out, "cluster: {name: bench, secret_file: %s/secret}\nhosts:\n", c->dir);
  for (unsigned h = 0; h < c->hosts; h++) {
    fprintf(out, "  - {id: n%u, address: \"127.0.0.1:%u\", drives: [", h + 1,
            ports[h * PORTS_EACH + 1]);
    for (unsigned d = 0; d < drives; d++)
      fprintf(out, "%s{name: d%u, path: %s/n%u/d%u}", d ? ", " : "", d + 1, c->dir, h + 1, d + 1);
    fputs("]}\n", out);
  }
  fprintf(out, "default_pool: %s\npools:\n", pools[0].name);
  for (unsigned p = 0; p < pool_count; p++)
    fprintf(out, "  - {name: %s, k: %u, m: %u, technique: %s}\n", pools[p].name, pools[p].k,
            pools[p].m, pools[p].technique);
  fprintf(out,
          "users:\n  - {name: bench, access_key: %.*s, secret_key_file: %s/secret_key}\n"
          "server:\n  host: n%u\n  s3_listen: \"127.0.0.1:%u\"\n  peer_listen: \"127.0.0.1:%u\"\n"
          "  console_listen: off\n"
          "  admin_listen: \"127.0.0.1:%u\"\n  state_dir: %s/n%u/state\n"
          /* Overwritten objects go soon: the drives of a benchmark share one disk. */
          "drive:\n  reserve_bytes: 64MiB\n  index_map_bytes: 1GiB\n  trash_delay: 1s\n"
          /* The data is thrown away, and /tmp may be a tmpfs. */
          "  allow_any_filesystem: true\n",
          (int)strcspn(c->user, ":"), c->user, c->dir, self + 1, ports[self * PORTS_EACH],
          ports[self * PORTS_EACH + 1], ports[self * PORTS_EACH + 2], c->dir, self + 1);
  snprintf(name, sizeof name, "n%u/kofn.yaml", self + 1);
  return fclose(out) == 0 && len < CONFIG_BYTES_MAX ? write_file(c, name, text) : -ENOMEM;
}

static int make_files(struct bench_cluster *c, unsigned drives, const struct bench_pool *pools,
                      unsigned pool_count, const uint16_t *ports) {
  char path[PATH_MAX], secret[65], secret_key[41], key[17];
  random_hex(secret, 32);
  random_hex(secret_key, 20);
  random_hex(key, 8);
  snprintf(c->user, sizeof c->user, "BENCH%s:%s", key, secret_key);
  int err = write_file(c, "secret", secret);
  if (err == 0) err = write_file(c, "secret_key", secret_key);
  for (unsigned h = 0; h < c->hosts && err == 0; h++) {
    snprintf(path, sizeof path, "%s/n%u", c->dir, h + 1);
    if (mkdir(path, 0700) < 0) err = -errno;
    for (unsigned d = 0; d < drives && err == 0; d++) {
      snprintf(path, sizeof path, "%s/n%u/d%u", c->dir, h + 1, d + 1);
      if (mkdir(path, 0700) < 0) err = -errno;
    }
    if (err == 0) err = write_config(c, h, drives, pools, pool_count, ports);
  }
  return err;
}

/* Runs in the child, and executes the host without the parent's state. */
static void host_exec(const struct bench_cluster *c, unsigned h, pid_t parent, char **env) {
  char config[PATH_MAX], log[PATH_MAX];
  char kofn[] = "kofn", server[] = "server", option[] = "--config";
  char *argv[] = {kofn, program_invocation_name, server, option, config, nullptr};
  snprintf(config, sizeof config, "%s/n%u/kofn.yaml", c->dir, h + 1);
  snprintf(log, sizeof log, "%s/n%u/log", c->dir, h + 1);
  setsid();
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != parent) _exit(127); /* it died before the line above */
  int fd = open(log, O_WRONLY | O_CREAT | O_APPEND, 0600);
  if (fd < 0 || dup2(fd, 1) < 0 || dup2(fd, 2) < 0) _exit(127);
  close(fd);
  close(STDIN_FILENO); /* main() reserves the number again. A chroot may lack /dev/null. */
  signal(SIGPIPE, SIG_DFL);
  /* The archive runs `LOADER PROGRAM ...`. The kernel has then mapped no interpreter, and
   * /proc/self/exe is the loader, which needs the program as its first argument. */
  execve("/proc/self/exe", getauxval(AT_BASE) == 0 ? argv : argv + 1, env);
  _exit(127);
}

/* KOFN_SECTION_FIELD of the caller's environment must not change the hosts' configuration. */
static char **host_environment(void) {
  size_t count = 0, kept = 0;
  while (environ[count]) count++;
  char **env = xcalloc(count + 1, sizeof *env);
  for (size_t i = 0; i < count; i++)
    if (strncmp(environ[i], "KOFN_", 5) != 0) env[kept++] = environ[i];
  return env;
}

static void say_log(const struct bench_cluster *c, unsigned h) {
  char path[PATH_MAX], text[LOG_TAIL_BYTES + 1];
  snprintf(path, sizeof path, "%s/n%u/log", c->dir, h + 1);
  FILE *f = fopen(path, "re");
  if (!f) return;
  if (fseek(f, -LOG_TAIL_BYTES, SEEK_END) < 0) rewind(f);
  size_t n = fread(text, 1, LOG_TAIL_BYTES, f);
  text[n] = 0;
  fclose(f);
  fprintf(stderr, "kofn bench: host n%u exited or is not ready:\n%s", h + 1, text);
}

static bool host_ended(struct bench_cluster *c, unsigned h) {
  if (c->pids[h] == 0) return true;
  if (waitpid(c->pids[h], nullptr, WNOHANG) != c->pids[h]) return false;
  c->pids[h] = 0;
  return true;
}

/* The timeout is short, because the port may belong to another program that never answers. */
static bool host_is_ready(const struct bench_cluster *c, unsigned h) {
  char url[sizeof "http://" + sizeof c->admin[h].text];
  snprintf(url, sizeof url, "http://%s", c->admin[h].text);
  const struct fetch_request request = {url, "/health/ready?for=write",
                                        .timeout_ms = READY_ANSWER_MS};
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  return fetch_blocking(&request, &bench_stop, &answer) == 200;
}

/* If a host exits and `may_retry` is set, this prints nothing and returns -ECHILD. */
static int wait_ready(struct bench_cluster *c, bool may_retry) {
  uint64_t end = bench_now_ns() + START_MS_MAX * UINT64_C(1000000);
  for (unsigned h = 0; h < c->hosts;) {
    if (bench_stop) return -EINTR;
    if (host_is_ready(c, h)) {
      h++;
      continue;
    }
    for (unsigned i = 0; i < c->hosts; i++) {
      if (!host_ended(c, i) && bench_now_ns() < end) continue;
      if (may_retry && host_ended(c, i)) return -ECHILD;
      say_log(c, host_ended(c, i) ? i : h);
      return ERR_UNAVAILABLE;
    }
    usleep(LOOK_MS * 1000);
  }
  return 0;
}

static int cluster_try(struct bench_cluster *c, const char *parent, unsigned hosts, unsigned drives,
                       const struct bench_pool *pools, unsigned pool_count, bool may_retry) {
  uint16_t ports[BENCH_HOSTS_MAX * PORTS_EACH] = {0};
  *c = (struct bench_cluster){.hosts = 0};
  const char *tmp = parent ? parent : getenv("TMPDIR");
  snprintf(c->dir, sizeof c->dir, "%s/kofn-bench-XXXXXX", tmp ? tmp : "/tmp");
  if (!mkdtemp(c->dir)) {
    fprintf(stderr, "kofn bench: cannot create a directory at %s: %s\n", c->dir, err_words(-errno));
    c->dir[0] = 0;
    return ERR_INVALID;
  }
  c->hosts = hosts;
  int err = random_ports(ports, hosts * PORTS_EACH);
  if (err == 0) err = make_files(c, drives, pools, pool_count, ports);
  _cleanup_free_ char **env = host_environment();
  pid_t self = getpid();
  for (unsigned h = 0; h < hosts && err == 0; h++) {
    char text[32];
    snprintf(text, sizeof text, "127.0.0.1:%u", ports[h * PORTS_EACH]);
    err = http_address_parse(text, &c->s3[h]);
    snprintf(text, sizeof text, "127.0.0.1:%u", ports[h * PORTS_EACH + 2]);
    if (err == 0) err = http_address_parse(text, &c->admin[h]);
    if (err < 0) break;
    pid_t pid = fork();
    if (pid == 0) host_exec(c, h, self, env);
    if (pid < 0) err = -errno;
    c->pids[h] = MAX(pid, 0);
  }
  if (err < 0)
    fprintf(stderr, "kofn bench: cannot start a cluster: %s\n", err_words(err));
  else
    err = wait_ready(c, may_retry);
  return err;
}

/* Another program may take a port before its host binds it. The host then exits, and the cluster
 * starts again on new ports. Any other cause repeats itself, and the last try reports it. */
int bench_cluster_start(struct bench_cluster *c, const char *parent, unsigned hosts,
                        unsigned drives, const struct bench_pool *pools, unsigned pool_count) {
  for (unsigned tries = 1;; tries++) {
    const int err = cluster_try(c, parent, hosts, drives, pools, pool_count, tries < START_TRIES);
    if (err != -ECHILD) return err;
    bench_cluster_stop(c);
  }
}

static void wait_ended(struct bench_cluster *c, unsigned h) {
  for (unsigned ms = 0; ms < STOP_MS_MAX; ms += LOOK_MS) {
    if (host_ended(c, h)) return;
    usleep(LOOK_MS * 1000);
  }
  kill(c->pids[h], SIGKILL);
  waitpid(c->pids[h], nullptr, 0);
  c->pids[h] = 0;
}

void bench_cluster_stop_host(struct bench_cluster *c, unsigned h) {
  if (host_ended(c, h)) return;
  kill(c->pids[h], SIGTERM);
  wait_ended(c, h);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at) {
  if (remove(path) < 0)
    fprintf(stderr, "kofn bench: cannot remove %s: %s\n", path, err_words(-errno));
  return 0;
}

void bench_cluster_stop(struct bench_cluster *c) {
  for (unsigned h = 0; h < c->hosts; h++)
    if (!host_ended(c, h)) kill(c->pids[h], SIGTERM);
  for (unsigned h = 0; h < c->hosts; h++)
    if (c->pids[h]) wait_ended(c, h);
  if (c->dir[0]) nftw(c->dir, remove_one, FILES_OPEN_MAX, FTW_DEPTH | FTW_PHYS);
  *c = (struct bench_cluster){.hosts = 0};
}

bool bench_process_times(pid_t pid, double *ret_user, double *ret_system) {
  char path[64];
  _cleanup_free_ char *text = nullptr;
  size_t len;
  unsigned long long user, system;
  snprintf(path, sizeof path, "/proc/%ld/stat", (long)pid);
  if (value_read_file(path, 4096, &text, &len) < 0) return false;
  const char *at = strrchr(text, ')'); /* the name before it may hold anything */
  if (!at ||
      sscanf(at + 1, " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %llu %llu", &user, &system) != 2)
    return false;
  double tick = (double)sysconf(_SC_CLK_TCK);
  *ret_user = (double)user / tick;
  *ret_system = (double)system / tick;
  return true;
}
