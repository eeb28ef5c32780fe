/* verify.c: see verify.h. */
#include "server/replicate/verify.h"

#include "config/util/site_mutant.h"
#include "server/s3/meta/replication.h"
#include "storage/object/origin.h"
#include "storage/protocol/instance.h"

#define JOBS_MAX 4
#define FORGET_MS 30000
#define FINDINGS_HELD_MAX 1000 /* between two polls; more are only counted */

struct verify {
  struct replicator *replicator;
  struct watched of;
  unsigned index; /* of the target in the rules */
  bool bytes;
  uint64_t since_ms, until_ms;
  char id[ID128_HEX_LEN + 1];
  struct list link;
  struct copy copy;
  struct fiber_group comparison;
  struct fiber_cond polled;
  json_t *findings;
  json_int_t found, notes, failed;
  int err;
};

/* What has been written since the job began may be on its way. A date in the future does not prove
 * that a version is so new. */
static bool verify_wants(struct copy *copy, const struct copy_candidate *version) {
  const struct verify *v = container_of(copy, struct verify, copy);
  if (SITE_MUTANT(verify_trusts_own_clock) && version->time_ms > env_date_ms(fiber_env()))
    return false;
  return (version->time_ms < v->until_ms || version->time_ms > env_date_ms(fiber_env())) &&
         site_wants(v->of.settings->replication, v->index, v->since_ms, version);
}

static bool verify_wants_loss(struct copy *copy, struct slice key) {
  const struct verify *v = container_of(copy, struct verify, copy);
  return s3_replication_follows(v->of.settings->replication, v->index, FEED_KILLED, key);
}

static void verify_found(struct copy *copy, const struct copy_finding *f) {
  struct verify *v = container_of(copy, struct verify, copy);
  const bool note = f->kind == COPY_NOTE; /* Notes leave room for differences. */
  v->notes += note;
  v->found += !note;
  v->failed += f->kind == COPY_FAILED;
  if (json_array_size(v->findings) < (note ? FINDINGS_HELD_MAX / 2 : FINDINGS_HELD_MAX))
    json_array_append_new(
        v->findings, json_pack("{s:s, s:o, s:o, s:o}", "kind", copy_finding_name(f->kind), "key",
                               report_text(f->key), "version", report_text(f->version_id), "why",
                               report_text(slice_str(f->words))));
}

/* A bucket that is its own target would pass the comparison, but fails the probe. */
static _waits_ void verify_compare(void *arg) {
  REQUEST call = {0};
  struct verify *v = arg;
  const struct s3_replication_target *to = &v->of.settings->replication->targets[v->index];
  struct site *site = replicator_site(v->replicator, to->remote);
  v->copy = site_copier(site, v->of.bucket.name, to->bucket,
                        v->bytes ? COPY_COMPARE_BYTES : COPY_COMPARE);
  v->copy.prefix = to->prefix;
  v->copy.backup = v->copy.passes_replicas = to->backup;
  v->copy.wanted = verify_wants;
  v->copy.sender = bucket_identity(&v->of.bucket.uuid);
  v->copy.follows_losses = verify_wants_loss;
  v->copy.found = verify_found;
  copy_open(&v->copy);
  const bool ok = site_probe(site, &call, to->bucket, &v->of.bucket, nullptr);
  if (!ok) verify_found(&v->copy, &(struct copy_finding){COPY_FAILED, .words = call.words});
  v->err = ok ? copy_walk(&v->copy) : ERR_UNAVAILABLE;
  copy_close(&v->copy);
}

/* Keeps the job for as long as it is polled. */
static _waits_ void verify_keep(void *arg) {
  origin_set_background(true);
  struct verify v = *(struct verify *)arg;
  v.of.settings->refs++;
  v.findings = json_array();
  list_push_back(&v.replicator->verifications, &v.link);
  if (fiber_start(fiber_env(), &v.comparison, "replicate verify", verify_compare, &v) < 0)
    v.err = ERR_SLOW_DOWN;
  while (list_linked(&v.link) && fiber_cond_wait(&v.polled, FORGET_MS) == 0) continue;
  list_remove(&v.link);
  group_stop(&v.comparison);
  s3_settings_unref(v.of.settings);
  json_decref(v.findings);
}

_waits_ int verify_start(struct replicator *r, const char *bucket, const char *to, bool bytes,
                         char ret_id[ID128_HEX_LEN + 1]) {
  struct verify v = {r, .bytes = bytes, .until_ms = env_date_ms(fiber_env())};
  struct target_report t;
  struct id128 id;
  unsigned jobs = 0;
  const int err = report_find(r, bucket, to, &t);
  if (err < 0) return err;
  list_foreach(it, &r->verifications) jobs++;
  if (jobs >= JOBS_MAX) return ERR_BUSY;
  const struct s3_replication *rules = t.of->settings->replication;
  /* A host whose clock is ahead may have dated a pending change. */
  v.until_ms = MAX(v.until_ms, t.sure_horizon_ms + CLOCKS_MS);
  v.of = *t.of;
  v.index = (unsigned)(t.to - rules->targets);
  v.since_ms = t.record->rules_ms ? t.record->since_ms : rules->written_ms;
  env_random(fiber_env(), &id, sizeof id);
  id128_hex(&id, v.id);
  id128_hex(&id, ret_id);
  return fiber_start(fiber_env(), &r->fibers, "replicate verify", verify_keep, &v);
}

json_t *verify_poll(struct replicator *r, const char *id) {
  list_foreach(it, &r->verifications) {
    struct verify *v = container_of(it, struct verify, link);
    if (strcmp(v->id, id) != 0) continue;
    const char *state = v->comparison.count ? "running" : v->err < 0 ? "failed" : "done";
    json_t *doc = json_pack("{s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "job", v->id, "state",
                            state, "versions", (json_int_t)v->copy.progress.versions_compared,
                            "bytes", (json_int_t)v->copy.progress.bytes_compared, "found", v->found,
                            "notes", v->notes, "failed", v->failed, "findings", v->findings);
    v->findings = json_array();
    if (v->comparison.count == 0) list_remove(&v->link);
    fiber_cond_broadcast(&v->polled);
    return doc;
  }
  return nullptr;
}
