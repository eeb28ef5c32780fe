/* move.c: decides whether a start has to move anything, and runs the children; see move.h. */
#include <arpa/inet.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/cmd/server/steps.h"
#include "server/host/supervisor.h"
#include "server/start/minio_files.h"
#include "server/start/minio_value.h"

#define ACCEPT "KOFN_MOVE_ACCEPT"
#define AGAIN "KOFN_MOVE_AGAIN"
#define LATER "KOFN_MOVE_LATER"
#define POLL_US 10000

static bool stopping(const struct attempt *a) {
  return __atomic_load_n(a->move->stop, __ATOMIC_SEQ_CST);
}

/* ---- children ---- */

struct child {
  const char *name;
  pid_t pid;  /* 0: it has ended */
  int status; /* its exit status then */
};

static struct child child_start(struct attempt *a, const char *name, step_fn *step) {
  const pid_t parent = getpid();
  fflush(NULL);
  const pid_t pid = fork();
  if (pid < 0) log_error("move", "cannot start the %s: %s", name, err_words(-errno));
  if (pid != 0) return (struct child){name, MAX(pid, 0), CMD_FAILED};
  if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != parent) _exit(CMD_FAILED);
  supervisor_forget();
  const int status = step(a);
  fflush(NULL);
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

static int child_stop(struct child *c, int signal_number) {
  if (c->pid) kill(c->pid, signal_number);
  while (child_runs(c)) usleep(POLL_US);
  return c->status;
}

/* Waits for the end of a step. It is of no use without `host`, unless that is NULL. */
static int step_wait(struct attempt *a, struct child c, struct child *host) {
  while (child_runs(&c) && !stopping(a)) {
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
  s->server.s3_tls_listen = s->server.catalog_file = s->server.access_log = NULL;
  s->server.tls_count = s->bucket_count = 0;
  s->server.user_requests_max = s->server.address_requests_max = 0;
  s->server.address_connections_per_second = 0;
  s->server.trusted_proxies = (struct ip_nets){0};
  /* Scripts wait for the line "serving S3". */
  log_level_set(MAX(s->server.log_level, LOG_WARN));
  return a->move->run_private_host(a->move, &a->shared->host_ready);
}

static int transfer_with_host(struct attempt *a) {
  const int fds[] = {port_choose(a->s3_address, sizeof a->s3_address),
                     port_choose(a->admin_address, sizeof a->admin_address)};
  for (size_t i = 0; i < ARRAY_LEN(fds); i++)
    if (fds[i] >= 0) close(fds[i]);
  struct child host = child_start(a, "private host", private_host_run);
  while (!a->shared->host_ready && child_runs(&host) && !stopping(a)) usleep(POLL_US);
  a->host_refused = !a->shared->host_ready;
  const int status =
      a->host_refused ? CMD_REFUSED : step_wait(a, child_start(a, "import", transfer_run), &host);
  child_stop(&host, SIGTERM);
  if (status != CMD_OK) return status;
  move_record_free(&a->record);
  move_record_load(a->move->volumes, &a->record);
  return a->record.concluded ? CMD_OK : CMD_FAILED;
}

/* ---- what the volumes hold ---- */

static bool any_volume_is(const struct dirs *volumes, enum minio_files_state state) {
  for (unsigned i = 0; i < volumes->count; i++)
    if (minio_files_state(volumes->paths[i]) == state) return true;
  return false;
}

static bool has_been_formatted(const struct config *s) {
  const struct config_host *self = config_self(s);
  for (unsigned i = 0; i < self->drive_count; i++)
    if (access(path_in(self->drives[i].path, DRIVE_MARK).text, F_OK) == 0) return true;
  return access(path_in(s->server.state_dir, "state.json").text, F_OK) == 0;
}

static void record_load(struct attempt *a) {
  struct move_record *r = &a->record;
  move_record_free(r);
  move_record_load(a->move->volumes, r);
  if (!has_been_formatted(a->move->config)) {
    r->served = r->concluded = false;
    json_object_clear(r->buckets);
  } else if (r->serial == 0) {
    r->served = true; /* Without a record, assume that the drives have clients' writes. */
  }
}

static bool record_store(struct attempt *a) {
  const int err = move_record_store(a->move->volumes, &a->record);
  if (err < 0) log_error("move", "cannot write the record of the migration: %s", err_words(err));
  return err == 0;
}

/* Puts the present hashes into the record, which is no longer concluded if a file has changed. */
static void volumes_survey(struct attempt *a) {
  const struct dirs *volumes = a->move->volumes;
  struct move_record *r = &a->record;
  json_auto_t *now = json_object();
  bool changed = false;
  json_object_clear(r->stamps);
  r->minio_disk_bytes = 0;
  for (unsigned i = 0; i < volumes->count && !stopping(a); i++) {
    const char *volume = volumes->paths[i];
    if (minio_files_state(volume) != MINIO_FILES_PRESENT) continue;
    log_info("move", "looking at MinIO's files in %s", volume);
    hash_set_add(r->stamps, minio_files_stamp(volume));
    const struct minio_survey survey = minio_files_survey(volume, a->buckets_on_disk);
    if (survey.err < 0)
      log_warn("move", "cannot read all of %s: %s", volume, err_words(survey.err));
    changed |= !hash_set_has(r->fingerprints, survey.fingerprint);
    hash_set_add(now, survey.fingerprint);
    a->fingerprint += survey.fingerprint;
    r->minio_disk_bytes += (json_int_t)survey.disk_bytes;
  }
  if (!changed) return;
  if (r->served)
    log_warn("move",
             "MinIO's files have changed since the migration. kofn adds what is new there, and "
             "keeps all that its own clients have written or deleted");
  r->concluded = false;
  json_decref(r->fingerprints);
  r->fingerprints = json_incref(now);
}

/* ---- the decision ---- */

static bool is_accepted(const struct move_record *r) {
  const char *given = getenv(ACCEPT);
  return r->concluded && (!r->code[0] || (given && strcmp(given, r->code) == 0));
}

static bool is_on(const char *variable) {
  bool on;
  return getenv(variable) && minio_parse_bool(getenv(variable), &on) == 0 && on;
}

static int attempt_copy(struct attempt *a, struct child count) {
  const struct copy_progress *counted = &a->shared->counted;
  a->record.concluded = false;
  if (!count.pid) count = child_start(a, "count", transfer_count);
  if (step_wait(a, count, NULL) != CMD_OK || stopping(a)) return CMD_REFUSED;
  if (!space_suffices(a)) return CMD_REFUSED;
  log_info("move", "migrating %llu version%s with %s; clients get 503 until all is verified",
           (unsigned long long)counted->versions, counted->versions == 1 ? "" : "s",
           bytes_words((long long)counted->bytes).text);
  return record_store(a) ? transfer_with_host(a) : CMD_FAILED;
}

static int record_serving(struct attempt *a) {
  const bool had_served = a->record.served;
  a->record.code[0] = 0;
  a->record.served = true;
  return record_store(a) || had_served ? CMD_OK : CMD_FAILED;
}

/* An attempt that has not ended cannot name what is missing, so there is nothing to accept. But
 * MinIO's files must not lock the operator out of data that only kofn has. The move may then be put
 * off, and stays due. */
static int attempt_failed(struct attempt *a, int status, bool has_source) {
  const bool may_wait = (a->record.served || !has_source) && !a->host_refused;
  if (may_wait && is_on(LATER)) {
    log_warn("move", "serving although the migration has failed, as " LATER
                     " says. Objects of MinIO "
                     "may be missing, and every start that finds its files tries again");
    a->record.concluded = false;
    a->record.uncopied = 1;
    return record_serving(a);
  }
  log_error("move",
            "kofn does not serve, because the migration has failed; see above. MinIO's data is as "
            "it was, and the next `kofn server` resumes from here%s",
            may_wait ? ". To serve only what kofn has meanwhile, set " LATER "=on" : "");
  return status;
}

static int attempt_run(struct attempt *a) {
  struct move_record *r = &a->record;
  const bool has_source = any_volume_is(a->move->volumes, MINIO_FILES_PRESENT);
  int status = CMD_OK;
  struct child count = {0};
  /* If the copy is certain, its count need not wait for the survey. */
  if (has_source && !r->concluded) count = child_start(a, "count", transfer_count);
  volumes_survey(a);
  if (stopping(a)) {
    child_stop(&count, SIGTERM);
    return CMD_OK;
  }
  if (!is_accepted(r) || is_on(AGAIN)) {
    if (!has_source)
      log_error("move", "MinIO's files are gone, and the migration has not finished");
    status = has_source ? attempt_copy(a, count) : CMD_REFUSED;
  }
  if (stopping(a)) return CMD_OK;
  if (status != CMD_OK) return attempt_failed(a, status, has_source);
  if (!is_accepted(r)) {
    log_error("move",
              "kofn does not serve, because it has not migrated the items listed above. MinIO's "
              "files are untouched. Remove the cause and start again, or set " ACCEPT
              "=%s to serve without them",
              r->code);
    return CMD_REFUSED;
  }
  if (r->code[0]) log_warn("move", "serving without what was not migrated, as " ACCEPT " says");
  return record_serving(a);
}

static int attempt_run_locked(struct attempt *a) {
  struct move *m = a->move;
  a->shared =
      mmap(NULL, sizeof *a->shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (a->shared == MAP_FAILED) alloc_checked(NULL);
  signal(SIGCHLD, SIG_DFL);
  if (placeholder_prepare(m)) m->placeholder = child_start(a, "placeholder", placeholder_run).pid;
  supervisor_moving();
  int status = CMD_REFUSED;
  const int lock = move_lock(m->volumes);
  if (lock >= 0) {
    record_load(a);
    status = attempt_run(a);
    if (a->record.serial == 0 && !a->record.served) volumes_remove_unused(m->volumes);
    close(lock);
  } else {
    log_error("move", "%s: %s", m->volumes->paths[0],
              lock == -EWOULDBLOCK ? "another kofn is migrating or removing MinIO's files"
                                   : err_words(lock));
  }
  if (stopping(a)) log_info("move", "stopped; the next start resumes from here");
  munmap(a->shared, sizeof *a->shared);
  return status;
}

static bool is_settled(const struct attempt *a) {
  const struct move_record *r = &a->record;
  if (!any_volume_is(a->move->volumes, MINIO_FILES_PRESENT)) return r->served || r->serial == 0;
  return r->served && r->concluded && !r->code[0] && !is_on(AGAIN) &&
         volumes_match_stamps(a->move->volumes, r);
}

static json_t *status_of(const struct dirs *volumes, const struct move_record *r) {
  if (r->minio_disk_bytes == 0 ||
      !(any_volume_is(volumes, MINIO_FILES_PRESENT) || any_volume_is(volumes, MINIO_FILES_RETIRED)))
    return NULL;
  json_t *paths = json_array();
  for (unsigned i = 0; i < volumes->count; i++) {
    _cleanup_free_ char *whole = realpath(volumes->paths[i], NULL);
    if (whole) json_array_append_new(paths, json_string(whole));
  }
  return json_pack("{s:I, s:b, s:o, s:I}", "bytes", r->minio_disk_bytes, "all_copied",
                   r->uncopied == 0, "volumes", paths, "move_id", r->id);
}

int move_run(struct move *m) {
  json_auto_t *buckets = json_object();
  struct attempt a = {m, .buckets_on_disk = buckets};
  record_load(&a);
  const bool settled = is_settled(&a);
  const int status = settled ? CMD_OK : attempt_run_locked(&a);
  if (status == CMD_OK && !stopping(&a)) {
    INVARIANT(settled || (a.record.served && (is_accepted(&a.record) || is_on(LATER))));
    m->status = status_of(m->volumes, &a.record);
  }
  move_record_free(&a.record);
  return status;
}
