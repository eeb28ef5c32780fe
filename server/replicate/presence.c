/* presence.c: see presence.h. */
#include "server/replicate/presence.h"

#include "config/base/log.h"
#include "config/config.h"
#include "server/http/http.h"
#include "server/replicate/renew.h"
#include "server/replicate/report.h"
#include "server/replicate/rules.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"
#include "server/xml/read.h"

#define RETRY_MS 60000
#define STEADY_MS 2000         /* Dates are in seconds. */
#define SEEN_REFUSAL "refusal" /* in place of a cluster's id */
#define LIST_ELEMENTS_MAX 256

static bool is_in_contact(const struct site *site) {
  return !site->successor.error[0] && !site->successor.failing && !successor_is_outdated(site);
}

/* Returns false if the remote is silent. A bucket that cannot be listed may have copies. */
static _waits_ bool bucket_inspect(struct site *site, const char *bucket, struct remote_call *call,
                                   bool *ret_has_copies) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  remote_call_reset(call);
  *call = (struct remote_call){slice_str(bucket), .timeout_ms = POINT_REQUEST_MS};
  remote_call_param(call, "max-keys", SLICE_LIT("1"));
  const bool is_empty =
      await_remote_read(remote_of(site->remote), call)
          ? xml_read(written(&call->answer), LIST_ELEMENTS_MAX, &doc) == 0 &&
                !xml_child(doc.root, "Contents") &&
                slice_eq(xml_child_text(doc.root, "IsTruncated"), SLICE_LIT("false"))
          : call->status == 404;
  call->bucket = (struct slice){0};
  *ret_has_copies = !is_empty;
  return !is_silent(call);
}

static _waits_ bool targets_inspect(struct site *site, struct remote_call *call,
                                    bool *ret_has_copies) {
  struct replicator *r = replicator_of(site);
  json_auto_t *buckets = json_object();
  struct report_cursor at = {0};
  const char *bucket;
  json_t *unused;
  if (!call_set_result(call, watch_refresh(&r->watch))) return false;
  for (struct target_report t; report_next(r, &at, &t);)
    if (t.of->settings && strcmp(t.to->remote, site->config->name) == 0)
      json_object_set(buckets, t.to->bucket, json_true());
  json_object_foreach(buckets, bucket, unused) {
    if (!bucket_inspect(site, bucket, call, ret_has_copies)) return false;
    if (*ret_has_copies) break;
  }
  return true;
}

/* An operator has chosen a predecessor, which did not know whom to stop. If this cluster may have
 * written since, both stop, so that the next take-over scans the targets again. */
static _waits_ bool predecessor_heed(struct site *site, const char *cluster, bool may_have_written,
                                     uint64_t timeout_ms, struct remote_call *call) {
  const struct point_place own = site_point_place(site);
  struct point_place other = own;
  struct claim next;
  snprintf(other.cluster, sizeof other.cluster, "%.32s", cluster);
  if (!successor_get(&other, timeout_ms, call, &next)) return !is_silent(call);
  if (!successor_is_confirmed(call)) return true;
  const int has_stopped_it = renew_has_seen(site, cluster);
  if (has_stopped_it <= 0) return call_set_result(call, has_stopped_it);
  return (successor_of(site)[0] || successor_write(&own, cluster, site->remote, call)) &&
         (!may_have_written || successor_write(&other, own.cluster, site->remote, call));
}

/* Counts those of all remotes at which the host has fenced a predecessor. */
static uint64_t versions_sent(const struct site *site) {
  const struct site *at = site;
  uint64_t count = 0;
  do {
    if (at->fence.count) count += at->stats.versions;
  } while ((at = at->next) != site);
  return count;
}

_waits_ bool presence_heed(struct site *site, uint64_t timeout_ms, struct remote_call *call) {
  json_auto_t *record = nullptr;
  const char *cluster;
  json_t *unused;
  const uint64_t versions = versions_sent(site);
  const bool has_sent = versions != site->presence.versions;
  const bool is_wanted = site->presence.checks_predecessors || !is_in_contact(site);
  if (!has_sent && (!is_wanted || successor_of(site)[0])) return true;
  const int err = restore_record_read(site->o, &record);
  if (err < 0) return is_in_contact(site) || call_set_result(call, err);
  json_object_foreach(json_object_get(record, "replaced"), cluster, unused) {
    if (!predecessor_heed(site, cluster, has_sent, timeout_ms, call)) return false;
  }
  site->presence.versions = versions;
  site->presence.checks_predecessors = false;
  return true;
}

static uint64_t read_date(const struct remote_call *read) {
  uint64_t ms;
  const struct slice text = remote_call_answer(read, "last-modified");
  return read->status == 200 && http_date_parse(text, &ms) == 0 ? ms : 0;
}

/* Returns 1 if the object may have named a successor since this host's last read, 0, or an error.
 * An older date is that of a snapshot, which has usually rolled the targets back too. */
static _waits_ int loss_find(struct site *site, const struct remote_call *read,
                             const struct claim *found) {
  const bool is_hand_back = !successor_is_absent(read) || successor_is_confirmed(read);
  uint64_t known_ms;
  if (found->text[0] || (is_in_contact(site) && !(site->successor.id[0] && is_hand_back))) return 0;
  if (read->status == 404) return renew_has_seen(site, site_point_place(site).cluster);
  const int err = renew_date_read(site, &known_ms);
  return err < 0 ? err : known_ms && read_date(read) > known_ms;
}

_waits_ bool presence_read(struct site *site, uint64_t timeout_ms, struct remote_call *call,
                           struct claim *ret) {
  const struct point_place own = site_point_place(site);
  bool has_copies = false;
  if (!successor_get(&own, timeout_ms, call, ret)) return false;
  site->presence.returns += site->successor.error[0] || successor_is_outdated(site);
  const int was_refused = is_in_contact(site) ? 0 : renew_has_seen(site, SEEN_REFUSAL);
  if (was_refused < 0) return call_set_result(call, was_refused);
  site->presence.was_refused |= was_refused;
  const bool may_be_old = !ret->text[0] && (!is_in_contact(site) || site->successor.id[0]);
  if (may_be_old && !successor_recover(&own, timeout_ms, site->remote, call, ret)) return false;
  int loss = loss_find(site, call, ret);
  if (loss > 0 &&
      (!site->presence.is_lost || env_now_ms(site->o->env) >= site->presence.inspect_ms)) {
    site->presence.is_kept = site->successor.reading = true;
    /* Meanwhile another host may have written the object, and then the first copies. */
    if (!targets_inspect(site, call, &has_copies) ||
        (!has_copies && !call_set_result(call, replicate_resync_remote(replicator_of(site),
                                                                       site->config->name))) ||
        !successor_get(&own, POINT_REQUEST_MS, call, ret))
      return false;
    loss = has_copies ? loss_find(site, call, ret) : 0;
    site->presence.inspect_ms = env_now_ms(site->o->env) + RETRY_MS;
  }
  if (loss < 0) return call_set_result(call, loss);
  site->presence.is_lost = loss;
  return true;
}

/* Some stores give each answer the current time, so only a date that has stayed is recorded. */
static _waits_ void date_follow(struct site *site, uint64_t date_ms) {
  const uint64_t now_ms = env_now_ms(site->o->env);
  uint64_t known_ms;
  if (date_ms != site->presence.date.ms)
    site->presence.date = (struct record_date){date_ms, now_ms};
  if (site->presence.date.is_stored || renew_date_read(site, &known_ms) < 0) return;
  const uint64_t steady_ms = now_ms >= site->presence.date.since_ms + STEADY_MS ? date_ms : 0;
  site->presence.date.is_stored = known_ms == date_ms; /* The next read confirms a write. */
  if (known_ms != date_ms && known_ms != steady_ms) renew_date_write(site, steady_ms);
}

/* The targets then ask for markers, or withdraw that request. */
static void refusal_note(struct site *site, bool is_refused) {
  site->presence.returns += is_refused != site->presence.is_refused;
  site->presence.was_refused |= is_refused;
  site->presence.is_refused = is_refused;
}

/* This could overwrite a take-over, which its cluster then writes again (renew.h), or gives up. */
static _waits_ bool presence_write(struct site *site, const struct point_place *own,
                                   const char *word, const struct remote_call *read) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  if (successor_put(own, word, site->remote, &call) ||
      (site_make_catalog_bucket(site, &call) && successor_put(own, word, site->remote, &call)))
    return true;
  if (is_silent(&call)) return false;
  if (!site->presence.write_ms)
    log_warn("replicate", "remote %s: cannot write " POINTS_FOLDER "%s/successor: %s",
             site->config->name, own->cluster, call.words);
  /* Without the bucket, there is no catalog to restore. */
  if (call.status == 403 && read->status == 404 && strcmp(read->code, "NoSuchBucket") != 0) {
    if (renew_note(site, SEEN_REFUSAL) < 0) return false;
    refusal_note(site, true);
  }
  site->presence.write_ms = env_now_ms(site->o->env) + RETRY_MS;
  return false;
}

_waits_ void presence_keep(struct site *site, const struct remote_call *read) {
  const struct point_place own = site_point_place(site);
  const bool is_gone = read->status == 404;
  const char *word = successor_is_confirmed(read) ? DOUBT_SETTLED
                     : successor_is_absent(read)  ? CLAIM_ALIVE
                                                  : "";
  site->presence.is_kept |= !is_gone;
  const bool is_due = is_gone || renew_is_due(read, env_date_ms(site->o->env));
  const bool writes = is_due && site->presence.is_kept && !owner_other(site)[0] &&
                      env_now_ms(site->o->env) >= site->presence.write_ms;
  if (site->presence.is_kept) date_follow(site, writes ? 0 : read_date(read));
  const bool is_written = writes && presence_write(site, &own, word, read);
  if (!is_gone || is_written) refusal_note(site, false);
  /* The catalog's round then looks after the predecessors, whose objects may have gone too. */
  site->has_new_rules |= is_gone && is_written && site->presence.is_noted;
  if ((!is_gone || is_written) && !site->presence.is_noted)
    site->presence.is_noted = renew_note(site, own.cluster) == 0;
}

uint64_t presence_returns(const struct site *site) {
  const struct site *at = site;
  uint64_t count = 0;
  do count += at->presence.returns;
  while ((at = at->next) != site);
  return count;
}

const struct site *presence_find_lost(const struct site *site) {
  const struct site *at = site;
  while (!at->presence.is_lost && at->next != site) at = at->next;
  return at->presence.is_lost ? at : nullptr;
}

bool presence_refuse(const struct site *site, struct remote_call *call) {
  call_set_result(call, 0);
  call->status = 403;
  snprintf(call->words, sizeof call->words,
           OWNER_DOUBTED ": its record in %.63s/%.63s/" POINTS_FOLDER
                         " was lost or overwritten while it was away. If this is the one to keep, "
                         "run `kofn replicate resync --take-over`",
           site->config->name, site->config->catalog_bucket);
  return false;
}
