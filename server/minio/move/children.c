/* children.c: runs the steps of a move in child processes, of which one may be the private host. */
#include <arpa/inet.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/host/supervisor.h"
#include "server/minio/move/steps.h"

#define POLL_US 10000

struct child child_start(struct attempt *a, const char *name, step_fn *step) {
  const pid_t parent = getpid();
  fflush(nullptr);
  const pid_t pid = fork();
  if (pid < 0) log_error("move", "cannot start the %s: %s", name, err_words(-errno));
  if (pid != 0) return (struct child){name, MAX(pid, 0), CMD_FAILED};
  if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != parent) _exit(CMD_FAILED);
  supervisor_forget();
  const int status = step(a);
  fflush(nullptr);
  _exit(status);
}

static bool child_runs(struct child *c) {
  int status;
  const pid_t ended = c->pid ? waitpid(c->pid, &status, WNOHANG) : -1;
  if (ended == 0) return true;
  c->pid = 0;
  if (ended > 0 && WIFEXITED(status)) c->status = WEXITSTATUS(status);
  if (ended > 0 && WIFSIGNALED(status) && WTERMSIG(status) != SIGTERM)
    log_error("move", "the %s has died: %s", c->name, strsignal(WTERMSIG(status)));
  return false;
}

int child_stop(struct child *c, int signal_number) {
  if (c->pid) kill(c->pid, signal_number);
  while (child_runs(c)) usleep(POLL_US);
  return c->status;
}

int step_wait(struct attempt *a, struct child c, struct child *host) {
  while (child_runs(&c) && !attempt_is_stopping(a)) {
    if (host && !child_runs(host)) return child_stop(&c, SIGKILL);
    usleep(POLL_US);
  }
  return child_stop(&c, SIGTERM);
}

/* ---- the private host ---- */

/* Returns a socket that keeps the port from being chosen twice. Without one the address stays
 * empty, and the host refuses it. */
static int port_choose(char *address, size_t cap) {
  struct sockaddr_in at = {AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t len = sizeof at;
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd >= 0 && bind(fd, (struct sockaddr *)&at, len) == 0 &&
      getsockname(fd, (struct sockaddr *)&at, &len) == 0)
    snprintf(address, cap, "127.0.0.1:%u", ntohs(at.sin_port));
  return fd;
}

/* The host creates nothing that could collide with what MinIO has, and limits no request. */
static int private_host_run(struct attempt *a) {
  static char off[] = "off";
  struct config *s = a->move->config;
  s->server.s3_listen = a->s3_address;
  s->server.admin_listen = a->admin_address;
  s->server.console_listen = off;
  s->server.s3_tls_listen = s->server.catalog_file = s->server.access_log = nullptr;
  s->server.tls_count = s->bucket_count = 0;
  s->server.user_requests_max = s->server.address_requests_max = 0;
  s->server.address_connections_per_second = 0;
  s->server.trusted_proxies = (struct ip_nets){0};
  if (a->only_checks) s->server.audit_log = nullptr;
  if (a->only_checks && a->host_output >= 0) {
    dup2(a->host_output, STDOUT_FILENO);
    dup2(a->host_output, STDERR_FILENO);
  }
  /* Scripts wait for the line "serving S3". */
  log_level_set(MAX(s->server.log_level, a->only_checks ? LOG_ERROR : LOG_WARN));
  return a->move->run_private_host(a->move, &a->shared->host_ready);
}

int steps_run_with_host(struct attempt *a, step_fn *const steps[]) {
  const int fds[] = {port_choose(a->s3_address, sizeof a->s3_address),
                     port_choose(a->admin_address, sizeof a->admin_address)};
  for (size_t i = 0; i < ARRAY_LEN(fds); i++)
    if (fds[i] >= 0) close(fds[i]);
  a->shared->host_ready = false;
  struct child host = child_start(a, "private host", private_host_run);
  while (!a->shared->host_ready && child_runs(&host) && !attempt_is_stopping(a)) usleep(POLL_US);
  a->host_refused = !a->shared->host_ready;
  int status = a->host_refused ? CMD_REFUSED : CMD_OK;
  for (; status == CMD_OK && *steps && !attempt_is_stopping(a); steps++)
    status = step_wait(a, child_start(a, "import", *steps), &host);
  child_stop(&host, SIGTERM);
  return status;
}
