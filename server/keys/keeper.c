/* keeper.c: see keeper.h. */
#include "server/keys/keeper.h"

#include "config/base/log.h"
#include "config/config.h"
#include "server/identity/users_record.h"

#define RETRY_MS 100 /* times the number of failures */
#define RETRY_MS_MAX 30000
#define WATCH_MS 2000
#define FIRST_CHECK_MS 500
#define RACES_MAX 8
#define SURVEY_WAIT_MS 10000
#define SURVEY_PAUSE_MS 500
#define FAILURES_QUIET 15 /* Checks fail as a matter of course while a cluster starts. */

_waits_ int known_keys_read(struct object_layer *o, struct doc_copy *doc, struct known_keys *r) {
  const int err = await_doc_read(o, &users_set, SLICE_LIT(KNOWN_KEYS_DOCUMENT), doc);
  r->count = 0;
  r->surveyed = r->in_force = false;
  if (err == ERR_NO_SUCH_KEY) return 0;
  return err < 0 ? err : known_keys_decode(doc->text, r);
}

_waits_ int known_keys_write(struct object_layer *o, const struct doc_copy *doc,
                             const struct known_keys *r) {
  _cleanup_free_ char *text = known_keys_encode(r);
  if (doc->etag[0] ? slice_eq(doc->text, slice_str(text)) : r->count == 0 && !r->surveyed) return 0;
  const int err =
      await_doc_write(o, &users_set, SLICE_LIT(KNOWN_KEYS_DOCUMENT), slice_str(text), doc->etag);
  return err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY ? ERR_CONFLICT : err;
}

/* ---- counts ---- */

static json_t *fingerprints_of(const struct config *s) {
  json_t *all = json_object();
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    json_object_set_new(all, key_fingerprint_of(s->encryption.keys[i].key).hex, json_true());
  return all;
}

static _waits_ void counter_main(void *arg) {
  struct key_keeper *k = arg;
  while (k->count_wanted && !fiber_cancelled()) {
    k->count_wanted = k->count_stale = false;
    k->counting = xcalloc(1, sizeof *k->counting);
    /* A host that has a key may write with it behind the count. */
    json_auto_t *held = fingerprints_of(k->s3->config);
    json_auto_t *unheld = json_object();
    for (unsigned i = 0; i < k->record.count; i++)
      json_object_set_new(unheld, k->record.entries[i].fingerprint.hex, json_true());
    bool known = k->ask_hosts(k, "fingerprints", held);
    key_count_run(k->s3, k->counting);
    known = known && k->ask_hosts(k, "fingerprints", held);
    while (k->checker.count && fiber_cond_wait(&k->progress, RETRY_MS) != ERR_CANCELLED) continue;
    key_count_free(&k->count);
    json_decref(k->unheld);
    k->count = TAKE(k->counting);
    for (void *at = json_object_iter(held); at; at = json_object_iter_next(held, at))
      json_object_del(unheld, json_object_iter_key(at));
    k->unheld = known ? TAKE(unheld) : nullptr;
    k->count_recorded = false;
    k->count_pause_ms = k->count->complete ? 0 : MAX(4 * k->count_pause_ms, (uint64_t)WATCH_MS);
    k->count_due_ms = env_now_ms(fiber_env()) + k->count_pause_ms;
    k->check_due_ms = 0;
    key_keeper_follow(k);
  }
}

int key_keeper_count(struct key_keeper *k) {
  k->count_wanted = true;
  if (k->counter.count) return 0;
  return fiber_start(k->s3->objects->env, &k->counter, "key count", counter_main, k);
}

/* Returns what the last count has found that needs a key which this host lacks. */
static struct key_use_words missing_key_use(const struct key_keeper *k, const struct key_entry *e) {
  struct key_use use = {0};
  const bool has_name = s3_sse_key_find(k->s3->config, slice_str(e->name)) != nullptr;
  if (k->count) key_count_add(k->count, e->fingerprint.hex, has_name ? nullptr : e->name, &use);
  return key_use_words(&use);
}

/* ---- changing the record ---- */

static int record_add_found(struct known_keys *r, const struct key_count *c, bool ended) {
  for (const struct key_use *use = c->uses; use < c->uses + c->use_count; use++)
    if (use->name[0] && !known_keys_find(r, use->fingerprint.hex, nullptr) &&
        known_keys_add(r, use->name, use->fingerprint) < 0)
      return ERR_TOO_LARGE;
  r->surveyed |= ended && c->complete;
  return 0;
}

static void record_forget_unused(const struct key_keeper *k, struct known_keys *r) {
  unsigned kept = 0;
  if (!k->count->complete || k->count_stale) return;
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++) {
    const char *fingerprint = e->fingerprint.hex;
    bool stays = e->wrapper.hex[0] || !json_object_get(k->unheld, fingerprint) ||
                 key_configured(k->s3->config, fingerprint) || missing_key_use(k, e).text[0];
    for (unsigned i = 0; i < r->count; i++)
      stays |= strcmp(r->entries[i].wrapper.hex, fingerprint) == 0;
    if (stays) r->entries[kept++] = *e;
  }
  r->count = kept;
  r->in_force &= kept > 0 || k->s3->config->encryption.key_count > 0;
}

static _waits_ bool all_hosts_have_keys(struct key_keeper *k) {
  return k->s3->config->encryption.key_count > 0 && !k->poll_hosts(k).has_keyless_host;
}

/* Makes the host act on `r`. Returns whether that has a verdict for every configured key. */
static bool record_adopt(struct key_keeper *k, const struct known_keys *r) {
  const struct config *s = k->s3->config;
  enum key_verdict verdicts[CONFIG_CIPHER_KEYS_MAX] = {0};
  bool decided = true;
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    verdicts[i] = known_keys_judge(r, s, &s->encryption.keys[i]);
    decided &= verdicts[i] != KEY_UNCHECKED;
  }
  known_keys_load_moved(r, s);
  cipher_keys_set_pending(s->encryption.key_count && !r->in_force);
  cipher_keys_set_verdicts(s, verdicts);
  k->record = *r;
  return decided;
}

/* Counts until the survey is complete, the data has decided on every configured key, or the time is
 * up. A sample comes first, because one large bucket may take all the time. */
static _waits_ int record_survey_briefly(struct key_keeper *k, struct known_keys *r) {
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + SURVEY_WAIT_MS;
  for (bool sample = true; env_now_ms(fiber_env()) < deadline_ms; sample = false) {
    _cleanup_(key_count_free) struct key_count *c = xcalloc(1, sizeof *c);
    c->sample = sample;
    c->deadline_ms = deadline_ms;
    key_count_run(k->s3, c);
    const int err = record_add_found(r, c, true);
    if (record_adopt(k, r) || r->surveyed || err < 0) return err;
    /* A bucket that stays unreadable must not stop the writes to the others. */
    if (c->err < 0 && !c->failed_bucket[0]) return c->err;
    if (fiber_sleep(c->err < 0 ? SURVEY_PAUSE_MS : 0) < 0) return ERR_CANCELLED;
  }
  return 0;
}

static _waits_ int record_check(struct key_keeper *k) {
  struct object_layer *o = k->s3->objects;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_free_ struct known_keys *r = xcalloc(1, sizeof *r);
  int err = known_keys_read(o, &doc, r);
  if (err < 0) return err;
  if (!doc.etag[0]) { /* Its first write has failed, or it is lost. */
    *r = k->record;
    r->surveyed = false;
  }
  if (k->count && !k->count_recorded) {
    err = record_add_found(r, k->count, true);
    record_forget_unused(k, r);
  }
  if (err == 0 && k->counting && !r->surveyed) err = record_add_found(r, k->counting, false);
  if (!record_adopt(k, r) && !r->surveyed && err == 0) err = record_survey_briefly(k, r);
  if (err == 0) err = known_keys_add_configured(r, k->s3->config);
  if (err == 0 && !r->in_force) r->in_force = all_hosts_have_keys(k);
  if (err == 0) err = known_keys_write(o, &doc, r);
  if (err < 0) return err;
  k->count_recorded = true;
  record_adopt(k, r);
  return 0;
}

/* ---- what follows from a check ---- */

static bool is_counted(const struct key_keeper *k) {
  return k->count && k->count->complete && !k->count_stale;
}

bool key_was_never_used(const struct key_keeper *k, const struct config_cipher_key *key) {
  const enum key_verdict verdict = cipher_key_verdict(key->key);
  return k->record.surveyed && (verdict == KEY_CHANGED || verdict == KEY_SURPLUS) &&
         !known_keys_find(&k->record, key_fingerprint_of(key->key).hex, nullptr);
}

static struct key_message problem_find(const struct key_keeper *k) {
  const struct config *s = k->s3->config;
  const struct known_keys *r = &k->record;
  struct key_message m = {""};
  for (unsigned i = 0; i < s->encryption.key_count; i++) {
    const struct config_cipher_key *key = &s->encryption.keys[i];
    if (cipher_key_verdict(key->key) != KEY_CHANGED) continue;
    const bool unused = key_was_never_used(k, key);
    snprintf(m.text, sizeof m.text, "has a changed encryption key %s, and does not write with it%s",
             key->name, unused ? "" : "; data may need it too, so keep it under another name");
    return m;
  }
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++) {
    if (known_keys_opens(r, s, e->fingerprint.hex)) continue;
    const struct key_use_words use = missing_key_use(k, e);
    const char *name = known_keys_outermost(r, e)->name;
    const char *twin = key_named(s, name)
                           ? "; its own key of that name differs, so keep both, under two names"
                           : "";
    if (use.text[0]) {
      snprintf(m.text, sizeof m.text, "lacks the encryption key %s, needed by at least %s%s", name,
               use.text, twin);
      return m;
    }
    if (!is_counted(k) || k->counting)
      snprintf(m.text, sizeof m.text,
               "lacks the encryption key %s, and has not finished counting what needs it%s", name,
               twin);
  }
  return m;
}

static bool is_first_host(const struct cluster_map *map) {
  for (unsigned h = 0; h < map->self; h++)
    if (!map->hosts[h].gone) return false;
  return true;
}

/* Starts a count if one is needed, and returns whether the record has to be watched. */
static bool count_if_needed(struct key_keeper *k) {
  const struct known_keys *r = &k->record;
  const bool unsurveyed = !r->surveyed && r->count > 0;
  bool lacks = false;
  for (unsigned i = 0; i < r->count; i++)
    lacks |= !known_keys_opens(r, k->s3->config, r->entries[i].fingerprint.hex);
  const bool surprised = cipher_keys_take_lack() && !k->problem.text[0];
  k->count_stale |= surprised;
  const bool needed = (surprised && (lacks || !r->surveyed)) || (lacks && !is_counted(k)) ||
                      (unsurveyed && is_first_host(k->s3->objects->map));
  if (needed && !k->counting && env_now_ms(fiber_env()) >= k->count_due_ms)
    (void)!key_keeper_count(k); /* The next check tries again. */
  return unsurveyed || cipher_keys_are_pending();
}

static void check_conclude(struct key_keeper *k, int err) {
  const bool watches = err == 0 && count_if_needed(k);
  const struct key_message problem = problem_find(k);
  if (problem.text[0] && strcmp(problem.text, k->problem.text) != 0)
    log_warn("encryption", "this host %s", problem.text);
  k->problem = problem;
  k->has_checked |= err == 0;
  k->failures = err < 0 ? k->failures + 1 : 0;
  k->obstacle.text[0] = 0;
  for (unsigned i = 0; i < k->s3->config->encryption.key_count; i++) {
    const struct config_cipher_key *key = &k->s3->config->encryption.keys[i];
    if (cipher_key_verdict(key->key) == KEY_SURPLUS)
      snprintf(k->obstacle.text, sizeof k->obstacle.text,
               "does not write with the encryption key %s, which exceeds the limit of %d keys",
               key->name, CIPHER_KEYS_KNOWN_MAX);
  }
  if (k->failures > FAILURES_QUIET && !cipher_keys_ready(k->s3->config, true))
    snprintf(k->obstacle.text, sizeof k->obstacle.text,
             "cannot check its encryption keys, so encrypted writes may fail: %s", err_words(err));
  const uint64_t now_ms = env_now_ms(fiber_env());
  if (err < 0)
    k->check_due_ms = now_ms + MIN((uint64_t)k->failures * RETRY_MS, (uint64_t)RETRY_MS_MAX);
  else
    k->check_due_ms = watches || problem.text[0] ? now_ms + WATCH_MS : UINT64_MAX;
  k->summary_changed(k);
}

static _waits_ struct plaintext_rule plaintext_judge(struct key_keeper *k, int err) {
  if (k->record.in_force && !k->s3->config->encryption.key_count) return k->find_holder(k);
  const bool usual = (err == 0 || k->has_checked) && !k->record.in_force;
  return (struct plaintext_rule){usual ? PLAINTEXT_USUAL : PLAINTEXT_UNCHECKED};
}

static _waits_ void checker_main(void *arg) {
  struct key_keeper *k = arg;
  uint64_t ticket;
  do {
    int err = ERR_CONFLICT;
    while (k->config_behind && fiber_sleep(1) == 0) continue;
    ticket = cipher_keys_last_ticket();
    for (unsigned i = 0; i < RACES_MAX && (err == ERR_CONFLICT || err == ERR_UNKNOWN_OUTCOME); i++)
      err = record_check(k);
    cipher_keys_set_plaintext_rule(plaintext_judge(k, err));
    if (!fiber_cancelled()) check_conclude(k, err);
    cipher_keys_end_check(ticket);
    fiber_cond_broadcast(&k->progress);
  } while (ticket != cipher_keys_last_ticket() && !fiber_cancelled());
}

void key_keeper_follow(struct key_keeper *k) {
  struct object_layer *o = k->s3->objects;
  if (!o) return; /* The worker has failed to start. */
  json_auto_t *before = k->writing;
  k->writing = cipher_keys_in_writes();
  if (!json_equal(before, k->writing)) k->summary_changed(k);
  const bool due =
      env_now_ms(o->env) >= k->check_due_ms || !cipher_keys_checked(cipher_keys_last_ticket());
  if (due && !k->checker.count && !o->env->fibers.stopping)
    (void)!fiber_start(o->env, &k->checker, "key check", checker_main, k);
}

_waits_ void key_keeper_settle(struct key_keeper *k, uint64_t timeout_ms) {
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + timeout_ms;
  const uint64_t ticket = cipher_keys_request_check();
  key_keeper_follow(k);
  while (!cipher_keys_checked(ticket) || k->checker.count || k->counting)
    if (env_now_ms(fiber_env()) >= deadline_ms ||
        fiber_cond_wait(&k->progress, RETRY_MS) == ERR_CANCELLED)
      return;
}

_waits_ void key_keeper_reloaded(struct key_keeper *k, uint64_t timeout_ms) {
  k->count_stale = true;
  k->count_due_ms = 0;
  key_keeper_settle(k, timeout_ms);
}

_waits_ void key_keeper_await_first_check(struct key_keeper *k) {
  if (k && !k->has_checked) key_keeper_settle(k, FIRST_CHECK_MS);
}

json_t *key_keeper_summary(const struct key_keeper *k, const struct config *s) {
  return json_pack("{s:o, s:O*, s:s*, s:s*}", "fingerprints", fingerprints_of(s), "writing",
                   k->writing, "problem", k->problem.text[0] ? k->problem.text : nullptr, "warning",
                   k->obstacle.text[0] ? k->obstacle.text : nullptr);
}

void key_keeper_close(struct key_keeper *k) {
  key_count_free(&k->count);
  json_decref(TAKE(k->unheld));
  json_decref(TAKE(k->writing));
}
