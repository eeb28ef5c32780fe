/* reload.c: see reload.h. */
#include "server/host/reload.h"

#include <stdatomic.h>

#include "config/config.h"
#include "config/util/format.h"
#include "config/words.h"
#include "server/access/exposure.h"
#include "server/host/adopt.h"
#include "server/host/fingerprint.h"
#include "server/host/live.h"
#include "server/host/restart.h"
#include "server/host/root_file.h"
#include "server/host/services.h"
#include "server/identity/users.h"
#include "server/keys/retire.h"
#include "server/replicate/rules.h"
#include "server/s3/format/sse.h"
#include "storage/cluster/report.h"
#include "storage/net/frame.h"

#define RETRY_MS 1000
#define ASK_MS 1000
#define OFFLINE_MS 15000 /* A silent host counts as offline sooner, unless its name lookup hangs. */
#define KEYS_SETTLE_MS 3000
#define SCANS_WAIT_MS 3000

const char reload_decided[] = "";

/* The result of reading the files once. */
struct candidate {
  struct config *config; /* NULL: `error` says why */
  struct config_error error;
  json_t *reloadable, *fixed, *topology;
  json_t *rotated;  /* the labels of the secrets that it has changed */
  uint64_t request; /* the number of the last reload_request before the reading */
  pid_t asker;
};

struct reload {
  struct host *host;
  reload_read_fn *read;
  void *read_arg;
  pthread_t main_thread;
  _Atomic uint64_t requests;
  struct candidate *_Atomic candidate;

  /* Worker 0 sets the first three, raises the fourth, and waits until all have switched. */
  struct rotation rotation;
  struct config *loaded;
  unsigned default_key;
  _Atomic unsigned generation, switched;

  /* The rest belongs to worker 0. */
  json_t *reloadable, *topology; /* fingerprints as of the last accepted reload */
  json_t *fixed;                 /* and as of the start */
  json_t *restart, *unscanned;   /* lists for the summary */
  bool refused;
  char told_version[sizeof(struct managed){}.id]; /* "-" while the host is outdated */
  bool urls_compared, urls_stored;                /* restart.h */
  uint64_t retry_ms;
  struct fiber_group task;
  const char *drop_keys; /* not NULL while a reload_request runs */
  json_t *answer;        /* for that request */
  bool force;            /* It drops keys that are needed, too. */
  struct fiber_cond progress;
  struct key_keeper keeper;
};

#define refuse(c, ...) reason_write(ERR_CONFIG, (c)->error.text, sizeof(c)->error.text, __VA_ARGS__)

static void candidate_free(struct candidate *c) {
  if (!c) return;
  config_unpin(&c->config);
  json_decref(c->reloadable);
  json_decref(c->fixed);
  json_decref(c->rotated);
  json_decref(c->topology);
  free(c);
}

/* ---- what hosts tell each other ---- */

static struct slice secret_of(const struct config *s) {
  return slice_of(s->cluster.secret, s->cluster.secret_len);
}

static const char *waiting_key(const struct reload *r) {
  const struct config *s = r->loaded ? r->loaded : r->host->config;
  const struct config_cipher_key *first = s->encryption.keys;
  return r->default_key && cipher_key_verdict(first->key) != KEY_SURPLUS ? first->name : nullptr;
}

static bool has_default_password(const struct config *s, const struct users *users) {
  for (unsigned i = 0; i < s->user_count; i++) {
    const struct config_user *u = &s->users[i];
    if (!u->access_key) continue;
    const char *secret = users ? users_configured_secret(users, u->access_key) : u->secret_key;
    if (secret && exposure_secret_is_public(secret)) return true;
  }
  return false;
}

static void summary_publish(const struct reload *r) {
  const struct worker *w = &r->host->workers[0];
  const struct config *s = w->config ? w->config : r->host->config;
  const struct slice secret = secret_of(s);
  json_auto_t *summary =
      json_pack("{s:o, s:o, s:b, s:O*, s:s*, s:O}", "items",
                fingerprints_shared(r->loaded ? r->loaded : r->host->config, secret), "secret",
                fingerprint_secret(secret), "refused", r->refused, "restart", r->restart,
                "waiting_key", waiting_key(r), "unscanned", r->unscanned);
  json_object_update_new(summary, rotation_summary(&r->rotation, s, w->users));
  json_object_set_new(summary, "default_password", json_boolean(has_default_password(s, w->users)));
  json_object_set_new(summary, "catalog_unapplied", json_boolean(w->catalog_jobs.file_unapplied));
  if (s->cluster.managed)
    json_object_update_new(summary, json_pack("{s:s, s:b}", "version", r->host->managed.id,
                                              "outdated", r->host->managed.outdated));
  json_object_set_new(summary, "keys",
                      key_keeper_summary(&r->keeper, r->loaded ? r->loaded : r->host->config));
  cluster_set_config_summary(r->host->cluster, json_dumps(summary, JSON_COMPACT));
}

void reload_note_version(struct reload *r) {
  const char *version = r->host->managed.outdated ? "-" : r->host->managed.id;
  if (strcmp(version, r->told_version) != 0) summary_publish(r);
  snprintf(r->told_version, sizeof r->told_version, "%s", version);
}

json_t *reload_restart_labels(const struct reload *r) {
  return r->restart;
}

json_t *reload_expected_items(const struct config *s, const json_t *summary) {
  const struct slice secrets[] = {secret_of(s), slice_str(s->cluster.second_secret)};
  for (size_t i = 0; i < ARRAY_LEN(secrets); i++) {
    json_auto_t *mark = fingerprint_secret(secrets[i]);
    if (json_equal(mark, json_object_get(summary, "secret")))
      return fingerprints_shared(s, secrets[i]);
  }
  return nullptr;
}

_waits_ json_t *reload_ask_summary(struct worker *w, unsigned host, uint64_t timeout_ms) {
  _cleanup_(byte_writer_free) struct byte_writer report = {.max = FRAME_CONTROL_BYTES_MAX};
  if (cluster_control(w->host->cluster, w->peer_hosts[host], drive_reports_request(), timeout_ms,
                      &report) < 0)
    return nullptr;
  const struct slice text = report_config_summary(slice_of(report.data, report.len));
  return text.len ? json_loadb((const char *)text.data, text.len, 0, nullptr) : json_null();
}

_waits_ int reload_find_differing_host(struct worker *w, const char *kind, const char *name,
                                       uint64_t timeout_ms) {
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    if (!worker_reaches(w, h)) continue;
    json_auto_t *summary = reload_ask_summary(w, h, timeout_ms);
    json_auto_t *expected = reload_expected_items(w->config, summary);
    if (!fingerprints_same_item(expected, json_object_get(summary, "items"), kind, name))
      return (int)h;
  }
  return -1;
}

/* ---- encryption keys ---- */

static _waits_ bool keeper_ask_hosts(struct key_keeper *k, const char *member,
                                     json_t *fingerprints) {
  struct worker *w = container_of(k->s3, struct worker, s3);
  bool all_told = true;
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    if (h == w->objects.map->self || w->objects.map->hosts[h].gone) continue;
    const bool online = worker_reaches(w, h);
    json_auto_t *summary = online ? reload_ask_summary(w, h, w->objects.peer_timeout_ms) : nullptr;
    json_t *told = json_object_get(json_object_get(summary, "keys"), member);
    all_told &= json_object_update(fingerprints, told) == 0;
  }
  return all_told;
}

static _waits_ struct key_poll keys_poll(struct worker *w, uint64_t connect_ms, uint64_t ask_ms) {
  json_auto_t *summaries = json_array();
  restart_await_hosts(w, connect_ms);
  for (unsigned h = 0; h < w->objects.map->host_count; h++)
    if (worker_reaches(w, h)) json_array_append_new(summaries, reload_ask_summary(w, h, ask_ms));
  return restart_judge_keys(w->config, summaries);
}

static _waits_ struct key_poll keeper_poll_hosts(struct key_keeper *k) {
  return keys_poll(container_of(k->s3, struct worker, s3), RESTART_CONNECT_MS, ASK_MS);
}

static void keeper_summary_changed(struct key_keeper *k) {
  summary_publish(container_of(k, struct reload, keeper));
}

static void catalog_file_changed(struct catalog_jobs *jobs) {
  summary_publish(container_of(jobs, struct worker, catalog_jobs)->host->fronts.reload);
}

static void keeper_wake(void *host) {
  host_wake_workers(host);
}

struct key_keeper *reload_key_keeper(const struct host *h) {
  return h->fronts.reload ? &h->fronts.reload->keeper : nullptr;
}

/* Returns the place of a key with the same bytes, or -1. */
static int key_place(const struct config *s, const struct config_cipher_key *key) {
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (memcmp(s->encryption.keys[i].key, key->key, sizeof key->key) == 0) return (int)i;
  return -1;
}

static int keys_check_limit(const struct reload *r, struct candidate *c) {
  for (unsigned i = 0; i < c->config->encryption.key_count; i++) {
    const struct config_cipher_key *key = &c->config->encryption.keys[i];
    if (known_keys_judge(&r->keeper.record, c->config, key) != KEY_SURPLUS ||
        cipher_key_verdict(key->key) == KEY_SURPLUS)
      continue;
    return refuse(
        c,
        "encryption.keys: the key %s would exceed the limit of %d keys, which includes the "
        "retired ones",
        key->name, CIPHER_KEYS_KNOWN_MAX);
  }
  return 0;
}

_waits_ int reload_check_proposal(struct reload *r, struct config *proposal, bool force,
                                  struct config_error *ret_error) {
  const struct worker *w = &r->host->workers[0];
  [[maybe_unused]] _cleanup_(config_unpin) struct config *pin = config_pin(w->config);
  const struct config_cipher_key *keys = w->config->encryption.keys;
  struct candidate c = {proposal};
  int err = keys_check_limit(r, &c) ?: rotation_check(w, proposal, &c.error);
  for (unsigned i = w->config->encryption.key_count; err == 0 && !force && i-- > 0;) {
    const bool has_bytes = key_place(proposal, &keys[i]) >= 0;
    const bool has_name = key_named(proposal, keys[i].name) != nullptr;
    if (has_bytes != has_name)
      err = refuse(&c,
                   "encryption.keys: the key %s must keep its name and its content; give a "
                   "new key a new name",
                   keys[i].name);
    else if (!has_name && !key_is_moved(&r->keeper, proposal, &keys[i]))
      err = refuse(&c,
                   "encryption.keys: objects may need the key %s; add a newer key, and run "
                   "`kofn encryption move %s` first",
                   keys[i].name, keys[i].name);
  }
  *ret_error = c.error;
  return err;
}

/* Objects need a key's bytes, and the settings of buckets need its name. A host that keeps the key
 * may write with it later, so the operator has to confirm the loss too. */
static _waits_ int keys_check(struct reload *r, const struct config *old, struct candidate *c,
                              const char *drop_keys) {
  if (keys_check_limit(r, c) < 0) return ERR_CONFIG;
  bool drops = false;
  for (unsigned i = 0; i < old->encryption.key_count; i++) {
    const struct config_cipher_key *key = &old->encryption.keys[i];
    const bool has_bytes = key_place(c->config, key) >= 0;
    const bool has_name = key_named(c->config, key->name) != nullptr;
    if ((has_bytes && has_name) || key_was_never_used(&r->keeper, key)) continue;
    bool allowed = false;
    drops = true;
    struct slice word;
    for (const char *left = drop_keys; words_next(&left, &word);)
      allowed |= slice_eq(word, slice_str(key->name));
    if (allowed) continue;
    if (!has_bytes && !has_name && key_is_moved(&r->keeper, c->config, key))
      return refuse(c,
                    "encryption.keys: the key %s has been moved; confirm its removal with "
                    "`kofn reload --drop-key %s`",
                    key->name, key->name);
    return refuse(c,
                  "encryption.keys: the key %s %s; put it back and run `kofn encryption move`, "
                  "or if nothing needs it, run `kofn reload --drop-key %s`",
                  key->name,
                  has_bytes  ? "has another name, so writes that ask for this name would fail"
                  : has_name ? "has changed, so its objects would be unreadable"
                             : "is missing, so its objects would be unreadable",
                  key->name);
  }
  struct key_message why;
  r->keeper.reload_waits = false;
  if (!drops || r->force || key_removal_check(&r->keeper, c->config, &why) == 0) return 0;
  return refuse(c, "encryption.keys: %.400s", why.text);
}

struct rekeying {
  struct config old;
  const struct config *next;
};

static int rekeying_work(void *arg) {
  const struct rekeying *job = arg;
  return root_file_rekey(&job->old, job->next);
}

/* Keeps root's generated key pair readable with the keys of the candidate. */
static _waits_ int root_pair_keep(const struct reload *r, const struct config *old,
                                  struct candidate *c) {
  struct rekeying job = {*old, c->config};
  const int err = await_work(rekeying_work, &job, SIZE_MAX);
  if (err == 0 || (r->drop_keys && r->force)) return 0;
  return refuse(c, "encryption.keys: cannot rewrite %.200s/" ROOT_FILE " for the new keys: %s",
                old->server.state_dir, err_words(err));
}

/* New objects keep getting the present default until every worker of every host could read them
 * with the new one. */
static unsigned default_key_keep(const struct config *old, const struct config *s) {
  const struct config_cipher_key *present = s3_sse_key_find(old, SLICE_LIT(""));
  const int place = present ? key_place(s, present) : -1;
  return place > 0 ? (unsigned)place : 0;
}

/* ---- remotes ---- */

/* What a target's record calls copied may be at another store than the remote now names. */
static void remotes_note_moved(struct reload *r, const struct config *old, const struct config *s) {
  for (unsigned i = 0; i < s->remote_count; i++) {
    const struct config_remote *before = s3_remote_find(old, s->remotes[i].name);
    bool due = !before || strcmp(before->url, s->remotes[i].url) != 0;
    for (size_t j = 0; j < json_array_size(r->unscanned); j++)
      due &= strcmp(json_string_value(json_array_get(r->unscanned, j)), s->remotes[i].name) != 0;
    if (due) json_array_append_new(r->unscanned, json_string(s->remotes[i].name));
  }
}

static _waits_ void remotes_scan_moved(struct reload *r, struct worker *w) {
  if (!r->urls_compared) r->urls_compared = restart_compare_urls(w, r->unscanned) == 0;
  for (const json_t *name; (name = json_array_get(r->unscanned, 0));) {
    if (replicate_resync_remote(w->replicator, json_string_value(name)) < 0) return;
    json_array_remove(r->unscanned, 0);
  }
  if (r->urls_compared && !r->urls_stored) r->urls_stored = restart_store_urls(w) == 0;
}

/* ---- applying ---- */

/* The board of replication is ordered like the remotes. A new replicator must therefore not fill it
 * before the last worker has the new list. */
static _waits_ int other_workers_switch(struct reload *r) {
  r->switched = 1;
  r->generation++;
  host_wake_workers(r->host);
  while (r->switched < r->host->worker_count && !r->host->stopping) fiber_sleep(1);
  return r->host->stopping ? ERR_CANCELLED : 0;
}

/* A start does not know the former default, and takes the first key that no host lacks. As in
 * a reload, each host must have answered or count as offline. */
static _waits_ void default_key_choose(struct reload *r, struct worker *w) {
  restart_await_hosts(w, RESTART_CONNECT_MS);
  r->keeper.config_behind = false; /* Only requests that may encrypt wait longer. */
  const struct key_poll poll = keys_poll(w, OFFLINE_MS, OFFLINE_MS);
  unsigned place = 0;
  while (place < w->config->encryption.key_count && poll.lacked[place]) place++;
  if (place > 0 && place < w->config->encryption.key_count) {
    r->default_key = w->config->encryption.default_key = place;
    log_info("reload", "new objects get the key %s once all hosts have it",
             w->config->encryption.keys[0].name);
    other_workers_switch(r);
  }
  cipher_keys_set_choosing(false);
}

/* A start cannot refuse a key that the record has no room for, so the next one is the default. */
static bool default_key_is_surplus(const struct config *s) {
  return s->encryption.default_key + 1 < s->encryption.key_count &&
         cipher_key_verdict(s->encryption.keys[s->encryption.default_key].key) == KEY_SURPLUS;
}

static _waits_ int default_key_advance(struct reload *r, struct worker *w) {
  if (default_key_is_surplus(w->config)) {
    r->default_key = ++w->config->encryption.default_key;
    return other_workers_switch(r);
  }
  const char *name = waiting_key(r);
  if (!name || cipher_key_verdict(w->config->encryption.keys[0].key) != KEY_ACCEPTED ||
      reload_find_differing_host(w, LABEL_KEY, name, ASK_MS) >= 0)
    return 0;
  r->default_key = w->config->encryption.default_key = 0;
  const int err = other_workers_switch(r);
  if (err == 0) log_info("reload", "new objects now get the key %s", name);
  return err;
}

/* An offline host does not count: the rotation may be meant to lock it out. */
static _waits_ int cluster_secret_advance(struct reload *r, struct worker *w) {
  if (!rotation_is_pending(&r->rotation, w->config)) return 0;
  json_auto_t *summaries = json_array();
  for (unsigned h = 0; h < w->objects.map->host_count; h++) {
    const struct peer_host *peer = w->peer_hosts[h];
    if (!peer || peer_host_away(peer) || w->objects.map->hosts[h].gone) continue;
    json_t *summary = reload_ask_summary(w, h, ASK_MS);
    if (json_is_null(summary) || json_array_append_new(summaries, summary) < 0) return 0;
  }
  if (!rotation_step(&r->rotation, w, summaries)) return 0;
  rotation_switch(&r->rotation, w);
  if (!rotation_is_pending(&r->rotation, w->config))
    log_info("reload", "this host now accepts only the cluster secrets of its configuration");
  return other_workers_switch(r);
}

static _waits_ int candidate_rotate(struct reload *r, struct worker *w, struct candidate *c) {
  c->rotated = rotation_begin(&r->rotation, w, c->config);
  const int err = json_array_size(c->rotated) ? other_workers_switch(r) : 0;
  return err < 0 ? err : cluster_secret_advance(r, w);
}

static _waits_ int candidate_apply(struct reload *r, struct worker *w, struct candidate *c) {
  const bool new_remotes = !fingerprints_same_list(r->reloadable, c->reloadable, LABEL_REMOTE);
  const bool new_keys = !fingerprints_same_list(r->reloadable, c->reloadable, LABEL_KEY);
  const unsigned default_key = default_key_keep(w->config, c->config);
  struct replicator *replicator = nullptr;
  if (new_remotes && replicator_new(&w->s3, c->config, &replicator) < 0)
    return refuse(c, "a remote cannot be set up; the log says why");
  int err = 0;
  while (r->keeper.root_file_busy && err == 0) err = fiber_sleep(1);
  r->keeper.root_file_busy = true;
  if (err == 0 && new_keys) err = root_pair_keep(r, w->config, c);
  struct live_logs logs = {r->loaded ? r->loaded : r->host->config, c->config, .error = &c->error};
  if (err == 0) err = await_thread(live_open, &logs);
  if (err == 0) err = services_pause(w, r->reloadable, c->reloadable);
  if (err == 0) {
    live_switch(r->host, &logs);
    config_unpin(&r->loaded);
    r->loaded = config_pin(c->config);
    r->default_key = default_key;
    r->keeper.config_behind = true;
    err = other_workers_switch(r);
    r->keeper.config_behind = false;
  }
  r->keeper.root_file_busy = false;
  /* After a stop has cut the switch short, another worker may still use an old log. */
  if (err == ERR_CONFIG) await_thread(live_close, &logs);
  if (err != 0) {
    replicator_free(replicator);
    return err;
  }
  remotes_note_moved(r, w->config, r->loaded);
  r->urls_stored &= !new_remotes;
  services_switch(w, r->loaded, default_key, replicator);
  while (services_start(w) < 0) /* Only memory or fibers can be short. */
    if (fiber_sleep(RETRY_MS) < 0) return ERR_CANCELLED;
  remotes_scan_moved(r, w);
  if (new_remotes) watch_refresh(&w->replicator->watch);
  services_resume(w);
  await_thread(live_close, &logs);
  if (new_keys) key_keeper_reloaded(&r->keeper, KEYS_SETTLE_MS);
  return default_key_advance(r, w);
}

static void json_replace(json_t **place, json_t *value) {
  json_decref(*place);
  *place = json_incref(value);
}

/* Records and logs an applied candidate, and returns the answer. */
static json_t *candidate_accept(struct reload *r, const struct candidate *c) {
  json_t *answer = members_diff(r->reloadable, c->reloadable), *labels;
  json_auto_t *fixed = members_diff(r->fixed, c->fixed);
  const bool new_topology = !json_equal(r->topology, c->topology);
  const char *verb;
  json_array_extend(json_object_get(answer, "changed"), c->rotated);
  json_replace(&r->restart, json_object_get(fixed, "changed"));
  json_replace(&r->reloadable, c->reloadable);
  json_replace(&r->topology, c->topology);
  json_object_foreach(answer, verb, labels) {
    if (json_array_size(labels)) log_info("reload", "%s: %s", verb, labels_join(labels).text);
  }
  if (json_array_size(r->restart))
    log_warn("reload", "these changes need a restart: %s", labels_join(r->restart).text);
  if (new_topology)
    log_warn("reload",
             "a reload does not change hosts and pools; `kofn cluster plan` shows if any change is "
             "pending");
  if (waiting_key(r))
    log_info("reload", "new objects get the key %s once all hosts have it", waiting_key(r));
  json_object_update_new(answer, json_pack("{s:O, s:b, s:s?}", "restart", r->restart, "topology",
                                           new_topology, "waiting_key", waiting_key(r)));
  if (r->keeper.problem.text[0])
    json_object_set_new(answer, "key_problem", json_string(r->keeper.problem.text));
  json_object_set_new(answer, "waiting_secret",
                      json_boolean(rotation_is_pending(&r->rotation, r->host->workers[0].config)));
  return answer;
}

static _waits_ void candidate_run(struct reload *r, struct worker *w, struct candidate *c) {
  const bool requested = r->drop_keys && !r->answer && c->request == r->requests;
  const bool decided = requested && r->drop_keys == reload_decided;
  int err = c->config ? 0 : ERR_CONFIG;
  if (err == 0 && !decided) err = keys_check(r, w->config, c, requested ? r->drop_keys : nullptr);
  if (err == 0 && !decided) err = rotation_check(w, c->config, &c->error);
  if (err == 0 && !fingerprints_same_list(r->reloadable, c->reloadable, ""))
    err = candidate_apply(r, w, c);
  cipher_keys_bar(nullptr);
  if (err == 0) err = candidate_rotate(r, w, c);
  if (err == ERR_CANCELLED) return;
  r->refused = err < 0;
  json_auto_t *answer = r->refused
                            ? json_pack("{s:o}", "refusal", json_string_nocheck(c->error.text))
                            : candidate_accept(r, c);
  summary_publish(r);
  if (r->refused)
    log_error("reload", "refused, so the old configuration stays: %s", c->error.text);
  else
    log_info("reload", "the configuration is reloaded");
  const bool whole = !r->refused && catalog_jobs_reload_file(&w->catalog_jobs);
  if (!r->refused) json_object_set_new(answer, "catalog_unapplied", json_boolean(!whole));
  if (requested) r->answer = TAKE(answer);
  fiber_cond_broadcast(&r->progress);
  if (c->asker > 0)
    sigqueue(c->asker, RELOAD_SIGNAL,
             (union sigval){.sival_int = whole ? RELOAD_DONE : RELOAD_REFUSED});
}

/* Finishes what a reload had to leave open, because it depends on other hosts. */
static _waits_ void reload_retry(struct reload *r, struct worker *w) {
  if (default_key_advance(r, w) < 0 || cluster_secret_advance(r, w) < 0) return;
  remotes_scan_moved(r, w);
  summary_publish(r);
}

static _waits_ void reload_task(void *arg) {
  struct reload *r = arg;
  struct worker *w = &r->host->workers[0];
  if (cipher_keys_are_choosing()) default_key_choose(r, w);
  if (!r->candidate) reload_retry(r, w);
  for (struct candidate *c; !r->host->stopping && (c = atomic_exchange(&r->candidate, nullptr));) {
    candidate_run(r, w, c);
    candidate_free(c);
  }
  r->retry_ms = env_now_ms(fiber_env()) + RETRY_MS;
}

void reload_follow(struct worker *w) {
  struct reload *r = w->host->fronts.reload;
  if (!r || w->host->stopping || !w->s3.objects) return;
  if (w->index == 0) {
    key_keeper_follow(&r->keeper);
    r->keeper.reload_waits |= r->candidate != nullptr;
    const bool unfinished = cipher_keys_are_choosing() || !r->urls_stored || r->default_key ||
                            default_key_is_surplus(w->config) || json_array_size(r->unscanned) ||
                            rotation_is_pending(&r->rotation, w->config);
    const bool due = r->candidate || (unfinished && env_now_ms(w->objects.env) >= r->retry_ms);
    if (due && !r->task.count)
      (void)!fiber_start(w->objects.env, &r->task, "reload", reload_task, r);
  } else if (w->config_generation != r->generation) {
    w->config_generation = r->generation;
    if (r->loaded) services_switch(w, r->loaded, r->default_key, nullptr);
    w->config->encryption.default_key = r->default_key;
    rotation_switch(&r->rotation, w);
    r->switched++;
  }
}

/* The main thread takes no signal once the host stops, and the stop waits for admin requests. */
static _waits_ bool request_wait(struct reload *r) {
  return !r->host->stopping && fiber_cond_wait(&r->progress, RETRY_MS / 10) != ERR_CANCELLED;
}

bool reload_scans_pending(const struct worker *w) {
  const struct reload *r = w->host->fronts.reload;
  return r && w->index == 0 && (!r->urls_compared || json_array_size(r->unscanned));
}

_waits_ void reload_await_scans(struct worker *w) {
  struct reload *r = w->host->fronts.reload;
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + SCANS_WAIT_MS;
  while (reload_scans_pending(w) && env_now_ms(fiber_env()) < deadline_ms) {
    r->retry_ms = 0;
    reload_follow(w);
    if (!request_wait(r)) return;
  }
}

_waits_ json_t *reload_request(struct reload *r, const char *drop_keys, bool force) {
  while (r->drop_keys) {
    r->keeper.reload_waits = true;
    if (!request_wait(r)) return nullptr;
  }
  if (r->host->stopping) return nullptr;
  r->drop_keys = drop_keys;
  r->force = force;
  r->requests++;
  pthread_kill(r->main_thread, RELOAD_SIGNAL);
  while (!r->answer && request_wait(r)) continue;
  r->keeper.reload_waits |= !r->answer;
  r->drop_keys = nullptr;
  fiber_cond_broadcast(&r->progress);
  return TAKE(r->answer);
}

/* ---- the main thread ---- */

void reload_begin(struct reload *r, const siginfo_t *cause) {
  struct candidate *c = xcalloc(1, sizeof *c);
  struct config *s = nullptr;
  c->request = r->requests;
  if (cause->si_code == SI_QUEUE && cause->si_value.sival_int == RELOAD_ASKED)
    c->asker = cause->si_pid;
  if (r->read(r->read_arg, nullptr, &s, &c->error) == 0) {
    c->config = config_share(s);
    c->reloadable = fingerprints_reloadable(s);
    c->fixed = fingerprints_fixed(s);
    c->topology = fingerprint_topology(s);
  } else {
    config_free(s);
  }
  struct candidate *overtaken = atomic_exchange(&r->candidate, nullptr);
  if (overtaken && !c->asker) c->asker = overtaken->asker;
  candidate_free(overtaken);
  r->candidate = c;
  host_wake_workers(r->host);
}

int reload_read_proposal(struct reload *r, const char *proposal, struct config **ret_config,
                         struct config_error *ret_error) {
  return r->read(r->read_arg, proposal, ret_config, ret_error);
}

struct reload *reload_new(const struct config *s, reload_read_fn *read, void *arg) {
  struct reload *r = xcalloc(1, sizeof *r);
  r->read = read;
  r->read_arg = arg;
  r->reloadable = fingerprints_reloadable(s);
  r->fixed = fingerprints_fixed(s);
  r->topology = fingerprint_topology(s);
  r->unscanned = json_array();
  return r;
}

void reload_attach(struct reload *r, struct host *h) {
  sigset_t wake;
  sigemptyset(&wake);
  sigaddset(&wake, RELOAD_SIGNAL);
  pthread_sigmask(SIG_BLOCK, &wake, nullptr);
  r->host = h;
  r->main_thread = pthread_self();
  r->keeper.s3 = &h->workers[0].s3;
  r->keeper.ask_hosts = keeper_ask_hosts;
  r->keeper.poll_hosts = keeper_poll_hosts;
  r->keeper.find_holder = restart_find_key_holder;
  cipher_keys_set_choosing(h->config->encryption.key_count > 1);
  r->keeper.config_behind = cipher_keys_are_choosing(); /* Requests wait for the first check. */
  r->urls_compared = r->urls_stored = h->config->remote_count == 0;
  r->keeper.summary_changed = keeper_summary_changed;
  h->workers[0].catalog_jobs.file_changed = catalog_file_changed;
  cipher_keys_open(keeper_wake, h);
  summary_publish(r);
}

void reload_free(struct reload *r) {
  if (!r) return;
  json_t *all[] = {r->reloadable, r->topology, r->fixed, r->restart, r->unscanned, r->answer};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) json_decref(all[i]);
  candidate_free(r->candidate);
  rotation_close(&r->rotation);
  key_keeper_close(&r->keeper);
  cipher_keys_close();
  config_unpin(&r->loaded);
  free(r);
}
