/* writer.c: see writer.h. */
#include "server/replicate/writer.h"

#include "codec/sum/digest.h"
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/json/member.h"
#include "server/replicate/report.h"
#include "server/replicate/state/restore_record.h"

#define HASH_DIGITS 4
#define NOT_THE_WRITER                                                                          \
  "the rule is idle, because this cluster is not the backup's writer. `kofn site resume "       \
  "REMOTE` continues another cluster's backup, and `kofn replicate add --all REMOTE` starts a " \
  "new one"

static const char *gate_refusal(const struct site_gate *gate, bool backup) {
  if (gate->paused[0] && !SITE_MUTANT(pause_ignored)) return gate->paused;
  return backup && !gate->generation.number && !SITE_MUTANT(rule_makes_writer) ? NOT_THE_WRITER
                                                                               : nullptr;
}

const struct site_gate *writer_gate(const struct site *site) {
  return &watch_record(site->watch, record_key_of(RECORD_GATE, site->config->name))->gate;
}

const char *writer_refusal(const struct site *site, bool backup) {
  const json_t *plans = site->watch->buckets.plans;
  const struct site_gate *gate = writer_gate(site);
  /* writer_confirm decides if the watch has read nothing yet, or if the gate is to be derived. */
  if (!gate->exists && (!plans || json_object_get(plans, site->config->name))) return nullptr;
  return gate_refusal(gate, backup);
}

/* ---- a cluster's small objects ---- */

static struct point_key object_key(const char *cluster, const char *name) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%.32s/%s", cluster, name);
  return key;
}

/* Leaves the text in call->answer, which is empty if there is no such object. */
static _waits_ bool object_get(struct site *site, struct point_key key, struct remote_call *call) {
  remote_call_reset(call);
  *call = (struct remote_call){slice_str(site->config->catalog_bucket), slice_str(key.text),
                               .timeout_ms = POINT_REQUEST_MS};
  const bool found = await_remote_read(remote_of(site->remote), call);
  call->key = (struct slice){0};
  if (!found) call->answer.len = 0;
  return found || call->status == 404;
}

struct writer_key writer_key_own(const struct site *site) {
  struct writer_key key;
  uint8_t sum[SHA256_LEN];
  hmac_sha256(slice_str(site->config->secret_key), slice_str(site->config->access_key), sum);
  snprintf(key.text, sizeof key.text, "%0*x %s", HASH_DIGITS, load_be16(sum),
           site->config->access_key);
  return key;
}

const char *writer_key_id(const struct writer_key *key) {
  return key->text + MIN(strlen(key->text), HASH_DIGITS + 1);
}

_waits_ bool writer_key_read(struct site *site, const char *cluster, struct remote_call *call,
                             struct writer_key *ret) {
  if (!object_get(site, object_key(cluster, "writer"), call)) return false;
  _cleanup_free_ char *text = xmemdup(call->answer.data, call->answer.len);
  snprintf(ret->text, sizeof ret->text, "%s", text);
  return true;
}

_waits_ bool writer_key_store(struct site *site, struct remote_call *call) {
  const struct point_key key = object_key(site_point_place(site).cluster, "writer");
  const struct writer_key own = writer_key_own(site);
  call->timeout_ms = POINT_REQUEST_MS;
  return site_put(site, call, site->config->catalog_bucket, key.text, SLICE_LIT(""),
                  slice_str(own.text));
}

/* ---- the gate of a cluster that 0.4.0 or 0.5.0 has run ---- */

static bool is_error_of_replaced(const char *error) {
  return strstr(error, "the backup belongs to the cluster") || strstr(error, "has been replaced") ||
         strstr(error, "may have been replaced");
}

static bool records_say_stopped(struct site *site, const json_t *restore) {
  const struct replicator *r = container_of(site->watch, struct replicator, watch);
  const char *remote = site->config->name;
  struct report_cursor at = {0};
  for (struct target_report t; report_next(r, &at, &t);)
    if (strcmp(t.to->remote, remote) == 0 && is_error_of_replaced(t.record->error)) return true;
  /* A restore that has not taken the backup over has noted its owner. */
  return json_object_get(restore, "owner") &&
         !json_object_get(json_object_get(restore, "taken"), remote);
}

static _waits_ bool gate_derive(struct site *site, struct remote_call *call,
                                struct site_gate *gate) {
  static const char *const pointers[] = {"claim", "successor"}; /* to the replacing cluster */
  json_auto_t *restore = nullptr, *plans = nullptr;
  int err = site->watch->buckets.plans ? 0 : watch_refresh(site->watch);
  if (err == 0) err = restore_record_read(site->o, &restore);
  if (err == 0) err = backup_plans_read(site->o, &plans);
  if (!call_set_result(call, err)) return false;
  const bool has_plan = json_object_get(plans, site->config->name);
  bool stopped = records_say_stopped(site, restore);
  for (size_t i = 0; has_plan && site->config->catalog_bucket && i < ARRAY_LEN(pointers); i++) {
    if (!object_get(site, object_key(site_point_place(site).cluster, pointers[i]), call) &&
        call_is_silent(call))
      return false;
    stopped |= call->answer.len == ID128_HEX_LEN;
  }
  gate->exists = stopped || has_plan;
  gate->generation.number = has_plan && !stopped;
  if (!number_of(restore, "findings") && !flag_of(restore, "unfinished"))
    gate->whole_ms = env_date_ms(site->o->env);
  if (stopped) site_gate_pause(gate, site->config->name, "another cluster was the last writer");
  return true;
}

_waits_ bool writer_gate_load(struct site *site, struct remote_call *call, struct site_gate *ret) {
  const char *remote = site->config->name;
  struct site_gate derived = {false};
  if (!call_set_result(call, site_gate_read(site->o, remote, ret))) return false;
  if (ret->exists) return true;
  if (!gate_derive(site, call, &derived)) return false;
  const int err = derived.exists ? site_gate_write(site->o, remote, nullptr, &derived) : 0;
  if (!call_set_result(call, site_gate_read(site->o, remote, ret))) return false;
  return ret->exists || call_set_result(call, err); /* Another host may have been faster. */
}

/* ---- the generation ---- */

/* Sets *ret_last to the backup's last generation if that is not this cluster's. It also puts back
 * what the remote has lost. */
static _waits_ bool generation_check(struct site *site, struct generation own,
                                     struct remote_call *call, uint64_t *ret_last) {
  const struct point_place place = site_point_place(site);
  struct generation stored = {0};
  uint64_t last = 0;
  bool has_own = false;
  memcpy(own.cluster, place.cluster, sizeof own.cluster);
  if (!generation_list(&place, own.number, call, &last, &has_own)) return false;
  if (last > own.number) *ret_last = last;
  if (last > own.number || (has_own && site->writer.has_stored_key)) return true;
  site->writer.has_stored_key = false;
  if (has_own ? !generation_read(&place, own.number, SLICE_LIT(""), call, &stored)
              : !generation_create(&place, site->remote, &own, call, &stored))
    return false;
  if (strcmp(stored.cluster, own.cluster) != 0) *ret_last = own.number;
  return true;
}

/* A refusal of the catalog's bucket must not stop the other buckets, and the recovery points report
 * it. But a store that refuses a new access key may accept it a moment later. */
static bool is_final_refusal(const struct remote_call *call) {
  return !call_is_silent(call) && !code_is(call, "InvalidAccessKeyId") &&
         !code_is(call, "SignatureDoesNotMatch");
}

static _waits_ bool remote_check(struct site *site, struct site_gate *gate,
                                 struct remote_call *call) {
  const uint64_t until_ms = env_now_ms(site->o->env) + recorder_check_ms(site);
  uint64_t last = 0;
  site->writer.poll_ms = until_ms;
  if (gate->generation.number && !generation_check(site, gate->generation, call, &last))
    return is_final_refusal(call);
  if (last && !SITE_MUTANT(new_writer_ignored)) {
    char cause[80];
    snprintf(cause, sizeof cause, "the backup has a new writer (generation %llu)",
             (unsigned long long)last);
    site_gate_pause(gate, site->config->name, cause);
    const int err = site_gate_write(site->o, site->config->name, gate->etag, gate);
    if (err == 0) log_warn("replicate", "remote %s: %s", site->config->name, gate->paused);
    watch_hurry(site->watch);
    return call_set_result(call, err);
  }
  /* Only this host's access key writes, and the others may have yet to reload a new one. */
  if (!site->writer.has_stored_key && feed_serves(site->feed)) {
    site->writer.has_stored_key = writer_key_store(site, call);
    if (!site->writer.has_stored_key && call_is_silent(call)) return false;
  }
  site->writer.valid_ms = until_ms;
  return true;
}

_waits_ bool writer_confirm(struct site *site, bool backup, struct remote_call *call) {
  typeof(site->writer) *w = &site->writer;
  struct site_gate gate;
  /* Thousands of targets share one check, but do not queue for a remote that fails. */
  while (w->checking && fiber_cond_wait(&w->checked, FIBER_FOREVER) == 0) continue;
  const bool is_due = site->config->catalog_bucket && env_now_ms(site->o->env) >= w->valid_ms;
  w->checking = is_due && !w->failing;
  bool ok = writer_gate_load(site, call, &gate);
  if (ok && is_due && !gate_refusal(&gate, backup)) ok = remote_check(site, &gate, call);
  if (is_due) {
    w->failing = !ok || env_now_ms(site->o->env) >= w->valid_ms;
    w->checking = false;
    fiber_cond_broadcast(&w->checked);
  }
  if (!ok) return false;
  const char *refusal = gate_refusal(&gate, backup);
  remote_call_reset(call);
  if (!refusal) return true;
  call->status = 403;
  snprintf(call->words, sizeof call->words, "%.*s", REMOTE_WORDS_BYTES - 1, refusal);
  return false;
}

static _waits_ void writer_poll(void *site) {
  REQUEST call = {0};
  writer_confirm(site, true, &call);
}

void writer_tick(struct site *site) {
  const uint64_t now_ms = env_now_ms(site->o->env);
  if (!site->has_points || writer_refusal(site, true) || site->writer.poller.count ||
      now_ms < site->writer.poll_ms)
    return;
  site->writer.poll_ms = now_ms + recorder_check_ms(site);
  (void)!fiber_start(site->o->env, &site->writer.poller, "replicate writer", writer_poll, site);
}
