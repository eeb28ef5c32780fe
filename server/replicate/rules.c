/* rules.c: see rules.h. */
#include "server/replicate/rules.h"

#include "config/base/invariant.h"
#include "config/config.h"
#include "config/util/format.h"
#include "server/replicate/report.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"

#define REQUEST_MS 20000
#define BUCKETS_AT_ONCE 64
#define CLAIM_MS 15000
#define CLAIM_POLL_MS 100
#define CLAIM_PATIENCE_MS (CLAIM_MS + 10000)
#define WRITE_MS 5000 /* that must be left of a claim when the rules are written */

#define refuse(c, err, ...) reason_write(err, (c)->refusal, sizeof((c)->refusal), __VA_ARGS__)

static const struct id128 claims = {
    {'k', 'o', 'f', 'n', ' ', 't', 'a', 'r', 'g', 'e', 't', ' ', 'a', 'd', 'd', 's'}};

void rule_change_free(struct rule_change *c) {
  json_decref(TAKE(c->rules));
  json_decref(TAKE(c->replaced));
  c->refusal[0] = 0;
}

/* ---- the stored rules ---- */

struct edit {
  enum { ADD, REMOVE, RESYNC } verb;
  struct s3 *s3;
  struct rule_change *change;
  uint64_t claimed_ms;
};

static int rules_write(const struct edit *e, const struct s3_replication *old,
                       struct byte_writer *w) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = S3_REPLICATION_BYTES_MAX};
  struct rule_change *c = e->change;
  struct s3_replication *rules;
  char words[S3_REPLICATION_WORDS_BYTES] = "";
  if (e->verb == RESYNC && old) {
    s3_replication_store(e->s3, old, old, w);
    return 0;
  }
  if (e->verb != ADD && s3_replication_target_find(old, c->to.name) < 0)
    return refuse(c, ERR_NOT_FOUND,
                  "bucket %s has no target%s%s; `kofn replicate status` lists them", c->bucket.name,
                  c->to.name[0] ? " " : "", c->to.name);
  const struct s3_replication_target *backup = s3_replication_backup_find(old, c->to.remote);
  if (backup && strcmp(backup->name, c->to.name) == 0)
    return refuse(c, ERR_REFUSED,
                  "%s gets all of bucket %s as part of the site's backup; `kofn replicate rm --all "
                  "%s` ends that",
                  c->to.name, c->bucket.name, c->to.remote);
  s3_replication_edit(old, c->to.name, e->verb == ADD ? &c->rule : nullptr, &xml);
  if (xml.failed) return ERR_TOO_LARGE;
  if (xml.len == 0) return 0;
  const int err = s3_replication_parse(slice_of(xml.data, xml.len), words, &rules);
  if (err < 0) return words[0] ? refuse(c, ERR_INVALID, "%s", words) : err;
  s3_replication_store(e->s3, rules, old, w);
  c->rules = report_rules(rules, c->to.name);
  c->replaced = report_rules(old, c->to.name);
  if (json_equal(c->rules, c->replaced)) json_array_clear(c->replaced);
  s3_replication_free(rules);
  return 0;
}

/* It runs again if another host changes the settings first. */
static int rules_edit(void *arg, struct slice document, struct byte_writer *ret) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = BUCKET_SETTINGS_BYTES_MAX};
  const struct edit *e = arg;
  _cleanup_(s3_settings_unrefp) struct s3_settings *old = nullptr;
  rule_change_free(e->change);
  if (e->verb == ADD && env_now_ms(e->s3->objects->env) + WRITE_MS >= e->claimed_ms + CLAIM_MS)
    return refuse(e->change, ERR_TIMEOUT,
                  "reading the rules of all buckets took too long; try again");
  int err = document.len ? s3_settings_parse(document, e->change->bucket.dialect, &old) : 0;
  if (err == 0) err = rules_write(e, old ? old->replication : nullptr, &text);
  if (err < 0 || text.failed) return err < 0 ? err : ERR_TOO_LARGE;
  return s3_settings_edit(document, S3_SECTION_REPLICATION, slice_of(text.data, text.len), ret);
}

static _waits_ int rules_store(struct edit e) {
  return await_bucket_settings_change(e.s3->objects, &e.change->bucket, rules_edit, &e);
}

_waits_ int replicate_remove(struct s3 *s3, struct rule_change *c) {
  return rules_store((struct edit){REMOVE, s3, c});
}

_waits_ int replicate_resync(struct s3 *s3, struct rule_change *c) {
  return rules_store((struct edit){RESYNC, s3, c});
}

struct resync {
  struct s3 *s3;
  const struct bucket_info *buckets;
};

static _waits_ int resync_one(void *arg, size_t i) {
  const struct resync *all = arg;
  _cleanup_(rule_change_free) struct rule_change c = {.bucket = all->buckets[i]};
  return replicate_resync(all->s3, &c);
}

_waits_ int replicate_resync_remote(struct replicator *r, const char *remote) {
  const int err = watch_refresh(&r->watch);
  _cleanup_free_ struct bucket_info *buckets = xcalloc(r->watch.buckets.count + 1, sizeof *buckets);
  size_t count = 0;
  for (size_t i = 0; i < r->watch.buckets.count; i++) {
    const struct s3_replication *rules = r->watch.buckets.items[i].settings->replication;
    bool uses = false;
    for (unsigned t = 0; t < rules->target_count; t++)
      uses |= rules->targets[t].enabled && strcmp(rules->targets[t].remote, remote) == 0;
    if (uses) buckets[count++] = r->watch.buckets.items[i].bucket;
  }
  return err < 0
             ? err
             : fiber_for_each(count, BUCKETS_AT_ONCE, resync_one, &(struct resync){r->s3, buckets});
}

/* ---- the target's bucket ---- */

static int call_refuse(struct site *site, struct rule_change *c, const struct remote_call *call,
                       const char *doing) {
  const bool foreign = call->err == 0 && call->status < 500 && !call->code[0];
  return refuse(c, call_is_silent(call) ? ERR_PEER_DOWN : ERR_REFUSED,
                "cannot %s the bucket %s at %s: %s%s; `kofn config print` shows the url and key of "
                "the remote %s",
                doing, c->to.bucket, site->config->url,
                call->err == ERR_CANCELLED ? "it does not answer" : call->words,
                foreign ? ", so it may not be the S3 port" : "", c->to.remote);
}

static _waits_ int target_create(struct site *site, struct rule_change *c, bool lock) {
  REQUEST call = {.timeout_ms = REQUEST_MS};
  c->made = site_make_bucket(site, &call, c->to.bucket, lock, false);
  if (code_is(&call, "AccessDenied"))
    return refuse(
        c, ERR_REFUSED,
        "%s has no bucket %s, and the key of the remote %s may not make it; make it there, "
        "with versioning%s (at a kofn: `kofn bucket create %s %s`), and try again",
        site->config->url, c->to.bucket, c->to.remote, lock ? " and object lock" : "", c->to.bucket,
        lock ? "--lock" : "--versioning");
  if (!c->made) return call_refuse(site, c, &call, "make");
  c->versioned = site_enable_versioning(site, &call, c->to.bucket);
  return c->versioned || call.status == 501 ? 0
                                            : call_refuse(site, c, &call, "enable versioning in");
}

static _waits_ int target_prepare(struct site *site, struct rule_change *c) {
  REQUEST call = {.timeout_ms = REQUEST_MS};
  struct s3_settings *settings;
  const int err = await_settings(site->s3, &c->bucket, &settings);
  if (err < 0) return err;
  const bool lock = settings->text[S3_SECTION_OBJECT_LOCK].len > 0;
  s3_settings_unref(settings);
  if (!site_probe(site, &call, c->to.bucket, &c->bucket, &c->versioned))
    return code_is(&call, "NoSuchBucket") ? target_create(site, c, lock)
                                          : call_refuse(site, c, &call, "use");
  c->loses_locks = lock && site_lacks_lock(site, c->to.bucket);
  return 0;
}

/* ---- other buckets with the same target ---- */

/* Makes the commands that add the same target take turns, on whichever hosts they run. A claim is a
 * document. One that has not changed for CLAIM_MS is taken over, because its host may have died. */
static _waits_ int claim_take(struct object_layer *o, struct slice name, struct doc_copy *claim,
                              uint64_t *ret_claimed_ms) {
  const uint64_t began_ms = env_now_ms(o->env);
  char seen_etag[sizeof claim->etag] = "";
  uint64_t seen_ms = 0;
  struct id128 id;
  env_random(o->env, &id, sizeof id);
  for (;;) {
    const int err = await_doc_read(o, &claims, name, claim);
    const uint64_t now_ms = env_now_ms(o->env);
    if (err < 0 ? err != ERR_NO_SUCH_KEY : slice_eq(claim->text, slice_of(&id, sizeof id)))
      return err;
    if (fiber_cancelled()) return ERR_SHUTDOWN;
    if (now_ms > began_ms + CLAIM_PATIENCE_MS) return ERR_TIMEOUT;
    if (strcmp(claim->etag, seen_etag) != 0) seen_ms = now_ms;
    memcpy(seen_etag, claim->etag, sizeof seen_etag);
    /* A write with an unknown outcome may have worked, so the next read decides. */
    const bool is_free = err < 0 || now_ms >= seen_ms + CLAIM_MS;
    if (is_free) *ret_claimed_ms = now_ms;
    if (!is_free || await_doc_write(o, &claims, name, slice_of(&id, sizeof id), claim->etag) < 0)
      fiber_sleep(CLAIM_POLL_MS);
  }
}

/* Two remotes may be one store with different keys. */
static bool rules_collide(const struct site *site, const struct rule_change *c,
                          const struct s3_replication *other) {
  for (const struct s3_replication_rule *r = other->rules; r < other->rules + other->rule_count;
       r++) {
    const struct s3_replication_target *to = &other->targets[r->target];
    const struct config_remote *remote = s3_remote_find(site->s3->config, to->remote);
    if (r->enabled && remote && strcmp(remote->url, site->config->url) == 0 &&
        strcmp(to->bucket, c->to.bucket) == 0 &&
        (slice_starts_with(r->prefix, c->rule.prefix) ||
         slice_starts_with(c->rule.prefix, r->prefix)))
      return true;
  }
  return false;
}

_waits_ int replicate_add(struct replicator *r, struct rule_change *c) {
  struct site *site = replicator_site(r, c->to.remote);
  _cleanup_(doc_copy_free) struct doc_copy claim = {0};
  struct edit edit = {ADD, r->s3, c};
  INVARIANT(site);
  int err = target_prepare(site, c);
  if (err == 0) err = claim_take(site->o, slice_str(c->to.bucket), &claim, &edit.claimed_ms);
  if (err < 0) return err;
  err = watch_refresh(&r->watch);
  for (size_t i = 0; err == 0 && i < r->watch.buckets.count; i++) {
    const struct watched *other = &r->watch.buckets.items[i];
    if (strcmp(other->bucket.name, c->bucket.name) != 0 &&
        rules_collide(site, c, other->settings->replication))
      err = refuse(c, ERR_REFUSED,
                   "the bucket %s already replicates to %s, and the keys of the two would mix "
                   "there; choose another bucket at the remote, or prefixes that do not overlap",
                   other->bucket.name, c->to.name);
  }
  if (err == 0) err = rules_store(edit);
  await_doc_write(site->o, &claims, slice_str(c->to.bucket), (struct slice){0}, claim.etag);
  /* A mistyped prefix would give an empty copy that is always current. */
  _cleanup_(iter_free) struct iter it = {site->o, &c->bucket, .prefix = c->rule.prefix,
                                         .page_items = 1};
  c->unmatched = err == 0 && c->rule.prefix.len && !iter_next_object(&it) && it.err == 0;
  return err;
}
