/* managed.c: see managed.h. This is the part that follows; managed_change.c makes changes. */
#include "server/host/managed.h"

#include "config/base/log_limit.h"
#include "config/util/clock.h"
#include "server/fetch/connect.h"
#include "server/host/reload.h"
#include "server/identity/users_record.h"
#include "server/json/member.h"
#include "server/managed/serve.h"
#include "server/managed/version.h"
#include "storage/loop/env_uv_fiber.h"

#define FOLLOW_MS 1000
#define FOLLOW_AGAIN_MS 50 /* while too few drives answer */
#define FETCH_MS 5000
#define CATCH_UP_MS 3000 /* for all hosts together */

/* ---- a thread for one call ---- */

struct thread_job {
  int (*fn)(void *arg);
  void *arg;
  int result;
  struct mailbox *box;
  struct mail ended;
  struct fiber_wait wait;
};

static void job_ended(struct mail *m) {
  struct thread_job *job = container_of(m, struct thread_job, ended);
  fiber_done(&job->wait, job->result);
}

static void *job_thread(void *arg) {
  struct thread_job *job = arg;
  job->result = job->fn(job->arg);
  mailbox_post(job->box, &job->ended);
  return nullptr;
}

_waits_ int await_thread(int (*fn)(void *arg), void *arg) {
  struct thread_job job = {fn, arg, .box = env_uv_mailbox(env_uv_of(fiber_env())),
                           .ended = {job_ended}, .wait = FIBER_WAIT(nullptr)};
  pthread_t thread;
  const int failed = pthread_create(&thread, nullptr, job_thread, &job);
  const int err = fiber_await(&job.wait, -failed);
  if (!failed) pthread_join(thread, nullptr);
  return err;
}

/* ---- one version on this host ---- */

struct candidate {
  const struct config *running;
  struct reload *reload;
  struct config_error *e;
  const char *id;
  char source[HTTP_ADDRESS_TEXT_BYTES]; /* a host to fetch it from, or "" */
  struct hello_secrets secrets;
  bool new_certificates;
  json_t *version;
  struct config *config; /* what it amounts to on this host */
};

static void candidate_free(struct candidate *c) {
  json_decref(c->version);
  config_free(c->config);
}

static int candidate_fetch(void *arg) {
  struct candidate *c = arg;
  json_auto_t *answer = nullptr;
  if (!c->source[0]) c->version = version_load(c->running->server.state_dir, c->id);
  if (c->source[0] && call_fetch(c->source, c->secrets, c->id, FETCH_MS, &answer, c->e) == 0 &&
      strcmp(version_id_of(json_object_get(answer, "version")).text, c->id) == 0)
    c->version = json_incref(json_object_get(answer, "version"));
  return 0;
}

/* A running host would go on with the old certificate in place of one whose dates do not hold. */
static int certificates_check(const struct candidate *c) {
  struct tls *tls = nullptr;
  int err = tls_new(c->config, &tls, c->e);
  for (unsigned i = 0; err == 0 && c->new_certificates && i < c->config->server.tls_count; i++) {
    struct tls_cert_state state;
    tls_certs_state(tls->certs, i, time(nullptr), &state);
    if (!state.valid) err = config_refuse(c->e, "%s", state.warning);
  }
  tls_free(tls);
  return err;
}

static int candidate_check(void *arg) {
  struct candidate *c = arg;
  const char *state_dir = c->running->server.state_dir;
  const struct version_folder folder = version_folder(state_dir, version_id_of(c->version).text);
  int err = version_store(state_dir, c->version, c->e);
  if (err == 0) err = reload_read_proposal(c->reload, folder.path, &c->config, c->e);
  if (err == 0 && !c->config->cluster.managed)
    err = config_refuse(c->e, "its file no longer has cluster.managed, so it needs a restart");
  if (err == 0) err = certificates_check(c);
  /* The operator knows a carried file by its field, which is also its name in the folder. */
  for (char *at; err < 0 && (at = strstr(c->e->text, folder.path)) && at[strlen(folder.path)];)
    memmove(at, at + strlen(folder.path) + 1, strlen(at + strlen(folder.path)));
  return err;
}

static int candidate_activate(void *arg) {
  const struct candidate *c = arg;
  const int err = candidate_check(arg);
  return err < 0 ? err : version_activate(c->running->server.state_dir, c->id, c->e);
}

static const json_t *certificates_of(const json_t *version) {
  return json_object_get(json_object_get(json_object_get(version, "fields"), "server"), "tls");
}

_waits_ int managed_check(struct worker *w, json_t *version, bool force, struct config_error *e) {
  struct host *h = w->host;
  _cleanup_(candidate_free) struct candidate c = {h->config, h->fronts.reload, e};
  c.version = json_incref(version);
  c.new_certificates = !json_equal(certificates_of(version), certificates_of(h->managed.version));
  managed_test_step("proposed");
  const int err = await_thread(candidate_check, &c);
  managed_test_step("stored");
  return err < 0 ? err : reload_check_proposal(h->fronts.reload, c.config, force, e);
}

/* ---- the start ---- */

bool managed_catch_up(const struct config *s, struct reload *reload) {
  const uint64_t deadline_ms = monotonic_ms() + CATCH_UP_MS;
  json_auto_t *own = version_load(s->server.state_dir, nullptr), *answer = nullptr;
  struct config_error e;
  _cleanup_(candidate_free) struct candidate c = {s, reload, &e};
  for (unsigned i = 0; i < s->host_count && !c.version && monotonic_ms() < deadline_ms; i++) {
    if (&s->hosts[i] != config_self(s) &&
        call_fetch(s->hosts[i].address, secrets_of(s), nullptr, CATCH_UP_MS / 3, &answer, &e) == 0)
      c.version = json_incref(json_object_get(answer, "version"));
    json_decref(TAKE(answer));
  }
  if (number_of(c.version, "time") <= number_of(own, "time")) return false;
  const struct version_id id = version_id_of(c.version);
  c.id = id.text;
  return candidate_activate(&c) == 0;
}

static void version_set(struct managed *m, json_t *version) {
  json_decref(m->version);
  m->version = version;
  snprintf(m->id, sizeof m->id, "%s", version_id_of(version).text);
}

void managed_open(struct managed *m, const struct config *s) {
  if (s->cluster.managed) version_set(m, version_load(s->server.state_dir, nullptr));
}

/* ---- following ---- */

static _waits_ int version_take(struct worker *w, const char *id, struct config_error *e) {
  struct host *h = w->host;
  _cleanup_(candidate_free) struct candidate c = {h->config, h->fronts.reload, e, id};
  config_refuse(e, "no online host has that version");
  await_thread(candidate_fetch, &c);
  for (unsigned i = 0; i < w->objects.map->host_count && !c.version && !h->stopping; i++) {
    if (!w->peer_hosts[i] || !peer_host_connected(w->peer_hosts[i])) continue;
    snprintf(c.source, sizeof c.source, "%s", peer_host_address(w->peer_hosts[i]));
    c.secrets = hello_secrets(cluster_policy(h->cluster));
    await_thread(candidate_fetch, &c);
  }
  managed_test_step("told");
  if (!c.version || await_thread(candidate_activate, &c) < 0) return ERR_CONFIG;
  managed_test_step("activated");
  json_auto_t *answer = reload_request(h->fronts.reload, reload_decided, true);
  if (!answer) return config_refuse(e, "the host is stopping");
  if (text_or_null(answer, "refusal")) return config_refuse(e, "%s", text_of(answer, "refusal"));
  version_set(&h->managed, TAKE(c.version));
  log_info("reload", "this host has the cluster's configuration of %s",
           time_iso(version_time(id)).text);
  return 0;
}

/* A host's own version is newer than the record only if it is the first one, or if the operator
 * has adopted a file again. It then becomes the cluster's. */
static _waits_ int record_follow(struct worker *w, struct doc_copy *record,
                                 struct config_error *e) {
  const struct managed *m = &w->host->managed;
  if (w->objects.map->hosts[w->objects.map->self].gone)
    return reason_write(ERR_UNAVAILABLE, e->text, sizeof e->text, "this host has been removed");
  for (;;) {
    char id[sizeof m->id] = "";
    int err = await_doc_read(&w->objects, &users_set, MANAGED_RECORD, record);
    if (err == 0) memcpy(id, record->text.data, MIN(record->text.len, sizeof id - 1));
    if (err == 0 && strcmp(id, m->id) == 0) return 0;
    if (err == 0 && version_time(id) >= version_time(m->id)) return version_take(w, id, e);
    if (m->version && (err == 0 || err == ERR_NO_SUCH_KEY))
      err =
          await_doc_write(&w->objects, &users_set, MANAGED_RECORD, slice_str(m->id), record->etag);
    if (err < 0)
      return reason_write(ERR_UNAVAILABLE, e->text, sizeof e->text,
                          "too few drives answer to tell the cluster's present configuration");
  }
}

_waits_ int managed_follow(struct worker *w, struct doc_copy *record, struct config_error *e) {
  struct managed *m = &w->host->managed;
  while (m->busy)
    if (fiber_cond_wait(&m->idle, FIBER_FOREVER) < 0)
      return config_refuse(e, "the host is stopping");
  m->busy = true;
  const uint64_t began_ms = env_now_ms(fiber_env());
  const int err = record_follow(w, record, e);
  if (err != ERR_UNAVAILABLE && !w->host->stopping) {
    m->confirmed_ms = err == 0 ? began_ms : 0;
    m->outdated = err < 0;
    if (err < 0)
      log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "reload",
                  "this host serves no client until it can take the cluster's configuration: %s",
                  e->text);
    reload_note_version(w->host->fronts.reload);
  }
  m->busy = false;
  fiber_cond_broadcast(&m->idle);
  return err;
}

_waits_ void managed_watch(void *worker) {
  struct worker *w = worker;
  int err;
  do {
    _cleanup_(doc_copy_free) struct doc_copy record = {0};
    struct config_error e;
    err = managed_follow(w, &record, &e);
    if (err == 0) managed_retire_secret(w);
  } while (fiber_sleep(err == ERR_UNAVAILABLE ? FOLLOW_AGAIN_MS : FOLLOW_MS) == 0);
}
