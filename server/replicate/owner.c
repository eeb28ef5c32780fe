/* owner.c: see owner.h. */
#include "server/replicate/owner.h"

#include "config/base/log.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/catalog/cluster/job.h"
#include "server/replicate/presence.h"
#include "server/replicate/recorder.h"
#include "server/replicate/renew.h"
#include "server/replicate/site.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"

#define QUICK_MS 2000 /* One request that hangs must not use up OWNER_ANSWER_MS. */
#define QUICK_TRIES 4 /* The last of so many has the full timeout, for a slow line. */
#define MISS_PAUSE_MS 250
#define REFUSAL_PAUSE_MS_MAX 600000
#define OWNER_DEPOSED "the backup belongs to the cluster "
#define DEPOSED_ADVICE                                                           \
  OWNER_DEPOSED                                                                  \
  "%s, so this one has no backup. `kofn replicate add --all %.63s --take-over` " \
  "stops that cluster's backup, and a restore may then mix the objects of both"
#define REPLACED_ADVICE                                                                  \
  OWNER_REPLACED                                                                         \
  " by the cluster %s, and no longer replicates. If this is the one to keep, run `kofn " \
  "replicate resync --take-over`"

static const struct point_key hold_key = {POINTS_HOLD};

struct point_key claim_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/claim", place->cluster);
  return key;
}

static struct point_key doubt_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/doubt", place->cluster);
  return key;
}

static struct point_key question_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/question", place->cluster);
  return key;
}

bool names_successor(const struct claim *claim) {
  return strspn(claim->text, "0123456789abcdef") == ID128_HEX_LEN;
}

_waits_ bool word_get(const struct point_place *place, struct point_key key, uint64_t timeout_ms,
                      struct remote_call *call, struct claim *ret) {
  remote_call_reset(call);
  *call = (struct remote_call){place->bucket, slice_str(key.text), .timeout_ms = timeout_ms};
  const bool found = await_remote_read(place->remote, call);
  call->key = (struct slice){0};
  *ret = (struct claim){""};
  if (found && call->answer.len)
    memcpy(ret->text, call->answer.data, MIN(call->answer.len, sizeof ret->text - 1));
  return found || call->status == 404;
}

_waits_ bool word_put(const struct point_place *place, struct point_key key, uint64_t timeout_ms,
                      struct remote_writable *remote, struct remote_call *call, const char *text) {
  remote_call_reset(call);
  *call = (struct remote_call){place->bucket, slice_str(key.text), .timeout_ms = timeout_ms};
  const bool ok = remote_put_checked(remote, call, slice_str(text));
  call->key = (struct slice){0};
  return ok;
}

_waits_ bool claim_read(const struct point_place *place, struct remote_call *call,
                        struct claim *ret) {
  return word_get(place, claim_key(place), POINT_REQUEST_MS, call, ret);
}

_waits_ bool claim_write(const struct point_place *place, struct remote_writable *remote,
                         struct remote_call *call, const char *text) {
  return word_put(place, claim_key(place), POINT_REQUEST_MS, remote, call, text);
}

_waits_ bool question_read(const struct point_place *place, struct remote_call *call,
                           struct claim *ret) {
  return word_get(place, question_key(place), POINT_REQUEST_MS, call, ret);
}

_waits_ bool question_ask(const struct point_place *place, struct remote_writable *remote,
                          struct remote_call *call) {
  return word_put(place, question_key(place), POINT_REQUEST_MS, remote, call, CLAIM_ASKED);
}

_waits_ bool doubt_read(const struct point_place *place, struct remote_call *call,
                        struct claim *ret) {
  return word_get(place, doubt_key(place), POINT_REQUEST_MS, call, ret);
}

static _waits_ bool doubt_write(const struct point_place *place, struct remote_writable *remote,
                                struct remote_call *call, const char *text) {
  return word_put(place, doubt_key(place), POINT_REQUEST_MS, remote, call, text);
}

_waits_ bool doubt_open(const struct point_place *place, struct remote_writable *remote,
                        struct remote_call *call) {
  return word_put(place, hold_key, POINT_REQUEST_MS, remote, call, DOUBT_OPEN) &&
         doubt_write(place, remote, call, DOUBT_OPEN);
}

_waits_ bool doubt_settle(const struct point_place *place, struct remote_writable *remote,
                          struct remote_call *call) {
  struct claim doubt, hold;
  return doubt_read(place, call, &doubt) &&
         (!doubt.text[0] || doubt_write(place, remote, call, DOUBT_SETTLED)) &&
         word_get(place, hold_key, POINT_REQUEST_MS, call, &hold) &&
         (!hold.text[0] || word_put(place, hold_key, POINT_REQUEST_MS, remote, call, ""));
}

_waits_ bool owner_find(struct point_place *place, struct remote_call *call) {
  for (unsigned i = 0; i < SUCCESSORS_MAX; i++) {
    struct claim claim;
    if (!claim_read(place, call, &claim)) return false;
    if (!names_successor(&claim)) break;
    memcpy(place->cluster, claim.text, sizeof place->cluster);
  }
  return true;
}

/* ---- on a host ---- */

struct point_place site_point_place(const struct site *site) {
  struct point_place place = {remote_of(site->remote), slice_str(site->config->catalog_bucket)};
  id128_hex(&site->s3->cluster_id, place.cluster);
  return place;
}

bool call_set_result(struct remote_call *call, int err) {
  remote_call_reset(call);
  call->err = err;
  if (err < 0) snprintf(call->words, sizeof call->words, "%s", err_words(err));
  return err == 0;
}

bool is_silent(const struct remote_call *call) {
  return call->err < 0 || remote_call_may_pass(call);
}

/* A trial cluster has no claim yet. The record of its restore names the owner instead. That holds
 * for the bucket that was restored, and wherever else the owner has a claim. After --trial, or
 * for an owner without claims, it holds everywhere. */
static _waits_ bool trial_read(struct site *site, struct remote_call *call, struct claim *ret) {
  json_auto_t *record = nullptr;
  struct point_place owner = site_point_place(site);
  struct claim claim;
  *ret = (struct claim){""};
  if (!call_set_result(call, restore_record_read(site->o, &record))) return false;
  snprintf(owner.cluster, sizeof owner.cluster, "%.32s", text_of(record, "owner"));
  if (!owner.cluster[0] || json_object_get(json_object_get(record, "taken"), site->config->name))
    return true;
  const char *copy = text_of(record, "copy");
  if (!json_object_get(record, "trial") && !json_object_get(record, "ownerless") &&
      !slice_eq(owner.bucket, slice_of(copy, strcspn(copy, "/")))) {
    const bool known = claim_read(&owner, call, &claim);
    if (known ? !claim.text[0] : is_silent(call)) return known;
  }
  memcpy(ret->text, owner.cluster, sizeof ret->text);
  return true;
}

/* Without this, a remote that loses the claim would make the cluster a trial again. */
static _waits_ int trial_end(struct site *site) {
  json_auto_t *record = nullptr;
  const int err = restore_record_read(site->o, &record);
  if (err < 0 || !json_object_get(record, "owner")) return err;
  if (!json_object_get(record, "taken")) json_object_set_new(record, "taken", json_object());
  json_object_set(json_object_get(record, "taken"), site->config->name, json_true());
  _cleanup_free_ char *text = alloc_checked(json_dumps(record, JSON_COMPACT));
  return restore_record_write(site->o, slice_str(text));
}

/* Returns false if it is worth repeating at once. A question is answered even after refusals. */
static _waits_ bool claim_renew(struct site *site, uint64_t timeout_ms, struct remote_call *call,
                                const struct claim *claim) {
  const struct point_place place = site_point_place(site);
  const uint64_t now_ms = env_now_ms(site->o->env);
  if (strcmp(claim->text, CLAIM_ALIVE) == 0 || (!claim->text[0] && now_ms < site->owner.write_ms))
    return true;
  if (word_put(&place, claim_key(&place), timeout_ms, site->remote, call, CLAIM_ALIVE)) {
    site->owner.refusals = 0;
    return true;
  }
  if (is_silent(call)) return false;
  if (call->status != 404) /* The catalog's first copy creates the bucket. */
    site->owner.write_ms =
        now_ms + backoff_ms(OWNER_POLL_MS, REFUSAL_PAUSE_MS_MAX, site->owner.refusals++);
  return true;
}

static _waits_ bool owner_refresh(struct site *site, uint64_t timeout_ms,
                                  struct remote_call *call) {
  const struct point_place place = site_point_place(site);
  const bool has_backup = site->has_backup;
  const uint64_t began_ms = env_now_ms(site->o->env);
  struct claim claim, trial = {""};
  if (!has_backup && !trial_read(site, call, &trial)) return false;
  if (!has_backup && !trial.text[0] && !site->owner.other[0]) return true;
  /* A refusal of the catalog's bucket must not stop the buckets' own replication. */
  const bool known = word_get(&place, claim_key(&place), timeout_ms, call, &claim);
  if (!known && is_silent(call)) return false;
  if (!known) memcpy(claim.text, site->owner.other, sizeof claim.text);
  if (!claim.text[0] && !trial_read(site, call, &claim)) return false;
  if (site->owner.poll_ms > began_ms + OWNER_POLL_MS && !site->owner.misses)
    return true; /* A later request has overtaken this one. */
  const bool deposed = names_successor(&claim);
  if (deposed && !site->owner.other[0])
    log_warn("replicate", "replication to %s has stopped: " DEPOSED_ADVICE, site->config->name,
             claim.text, site->config->name);
  if (deposed && !site->owner.other[0]) site->owner.owned_ms = site->owner.sent_ms;
  snprintf(site->owner.other, sizeof site->owner.other, "%s", deposed ? claim.text : "");
  site->owner.valid_ms = env_now_ms(site->o->env) + OWNER_POLL_MS;
  if (known && !deposed && site->has_points && !claim_renew(site, timeout_ms, call, &claim))
    return true;
  site->owner.poll_ms = began_ms + OWNER_POLL_MS;
  site->owner.misses = 0;
  return true;
}

/* Shows that this cluster is alive to the successors that have only assumed that it is lost. It
 * takes precedence over those among them that dispute a later one. */
static _waits_ bool take_over_dispute(struct site *site, struct remote_call *call) {
  const struct point_place own = site_point_place(site);
  struct point_place place = own;
  json_auto_t *passed = json_object();
  while (json_object_size(passed) < SUCCESSORS_MAX) {
    struct claim claim, doubt;
    if (!claim_read(&place, call, &claim)) return false;
    if (!names_successor(&claim) || json_object_get(passed, claim.text)) break;
    memcpy(place.cluster, claim.text, sizeof place.cluster);
    if (!doubt_read(&place, call, &doubt)) return false;
    if (strcmp(doubt.text, DOUBT_OPEN) == 0 || json_object_get(passed, doubt.text)) {
      if (!doubt_write(&place, site->remote, call, own.cluster)) return false;
    } else if (!names_successor(&doubt)) {
      break; /* An operator has chosen that cluster. */
    }
    json_object_set_new(passed, claim.text, json_true());
  }
  return true;
}

_waits_ void owner_poll(struct site *site) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  const unsigned misses = site->owner.misses++;
  site->owner.poll_ms = env_now_ms(site->o->env) + backoff_ms(MISS_PAUSE_MS, OWNER_POLL_MS, misses);
  owner_refresh(site, (misses + 1) % QUICK_TRIES ? QUICK_MS : POINT_REQUEST_MS, &call);
  const uint64_t now_ms = env_now_ms(site->o->env);
  if (site->owner.other[0] && now_ms >= site->owner.dispute_ms && take_over_dispute(site, &call))
    site->owner.dispute_ms = now_ms + OWNER_ANSWER_MS;
}

_waits_ void owner_answer(struct site *site) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  const struct point_place place = site_point_place(site);
  struct claim question;
  site->owner.answer_ms = env_now_ms(site->o->env) + OWNER_POLL_MS;
  if (word_get(&place, question_key(&place), OWNER_POLL_MS, &call, &question) &&
      strcmp(question.text, CLAIM_ASKED) == 0)
    word_put(&place, question_key(&place), POINT_REQUEST_MS, site->remote, &call, CLAIM_ALIVE);
}

const char *owner_other(const struct site *site) {
  return site->owner.other[0] ? site->owner.other : successor_of(site);
}

bool owner_is_stopped(const struct site *site) {
  return owner_other(site)[0] || presence_find_lost(site);
}

static _waits_ bool claim_confirm(struct site *site, struct remote_call *call) {
  if (!site->config->catalog_bucket) return true;
  while (site->owner.reading && fiber_cond_wait(&site->owner.read, FIBER_FOREVER) == 0) continue;
  if (env_now_ms(site->o->env) >= site->owner.valid_ms) {
    /* Thousands of targets share one request, but do not queue for a remote that fails. */
    site->owner.reading = !site->owner.failing;
    const bool ok = owner_refresh(site, POINT_REQUEST_MS, call);
    site->owner.failing = !ok;
    site->owner.reading = false;
    fiber_cond_broadcast(&site->owner.read);
    return ok;
  }
  return true;
}

_waits_ bool owner_confirm(struct site *site, struct remote_call *call) {
  if (!successor_refresh(site, call) || !claim_confirm(site, call)) return false;
  const char *other = owner_other(site);
  const struct site *lost = presence_find_lost(site);
  remote_call_reset(call);
  if (!other[0]) return !lost || presence_refuse(lost, call);
  call->status = 403;
  if (site->owner.other[0] || site->has_points)
    snprintf(call->words, sizeof call->words, DEPOSED_ADVICE, other, site->config->name);
  else
    snprintf(call->words, sizeof call->words, REPLACED_ADVICE, other);
  return false;
}

bool owner_is_doubted(const char *error) {
  return slice_starts_with(slice_str(error), SLICE_LIT(OWNER_DOUBTED));
}

bool owner_has_refused(const char *error) {
  return owner_is_doubted(error) || slice_starts_with(slice_str(error), SLICE_LIT(OWNER_DEPOSED)) ||
         slice_starts_with(slice_str(error), SLICE_LIT(OWNER_REPLACED));
}

_waits_ bool owner_has_succeeded(struct site *site, const char *cluster) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  if (!site->config->catalog_bucket) return false;
  const struct point_place own = site_point_place(site);
  struct point_place other = own;
  snprintf(other.cluster, sizeof other.cluster, "%.32s", cluster);
  return strcmp(cluster, own.cluster) != 0 && owner_find(&other, &call) &&
         strcmp(other.cluster, own.cluster) == 0;
}

_waits_ bool owner_trial_check(struct site *site, struct remote_call *call, bool *ret_is_trial) {
  struct claim owner;
  const bool known = trial_read(site, call, &owner);
  *ret_is_trial = owner.text[0] != 0;
  return known;
}

/* Returns 1 if the restore had taken the backup over unattended, 0, or an error. */
static _waits_ int confirmation_record(struct site *site) {
  json_auto_t *record = nullptr;
  int err = restore_record_read(site->o, &record);
  if (err < 0 || !json_is_false(json_object_get(record, "confirmed"))) return err;
  json_object_del(record, "confirmed");
  _cleanup_free_ char *text = alloc_checked(json_dumps(record, JSON_COMPACT));
  err = restore_record_write(site->o, slice_str(text));
  return err < 0 ? err : 1;
}

static _waits_ int hand_back_record(struct site *site) {
  struct point_record point = {0};
  const int err = recorder_read(site, &point);
  return err < 0 ? err : hand_back_write(site->o, site->config->name, point.time_ms);
}

/* Each host reads this within OWNER_POLL_MS, and then overwrites the other cluster's replicas. */
static _waits_ bool choice_record(struct site *site, struct remote_call *call) {
  return call_set_result(call, hand_back_write(site->o, HAND_BACK_CHOICE, 0));
}

/* Stops the cluster at `place` and its successors, and records them for fence.c. */
static _waits_ bool predecessors_stop(struct site *site, struct point_place place,
                                      struct remote_call *call) {
  const struct point_place own = site_point_place(site);
  json_auto_t *record = nullptr;
  if (!call_set_result(call, restore_record_read(site->o, &record)) ||
      !successor_become(place, own.cluster, site->remote, call, record))
    return false;
  _cleanup_free_ char *text = alloc_checked(json_dumps(record, JSON_COMPACT));
  return call_set_result(call, restore_record_write(site->o, slice_str(text)));
}

/* Stops those that this cluster would yield to. A loss may have erased a hand-back to any. */
static _waits_ bool predecessors_stop_again(struct site *site, bool is_lost,
                                            struct remote_call *call) {
  json_auto_t *record = nullptr;
  struct point_place place = site_point_place(site);
  const char *id;
  json_t *unused;
  if (!call_set_result(call, restore_record_read(site->o, &record))) return false;
  json_object_foreach(json_object_get(record, "replaced"), id, unused) {
    snprintf(place.cluster, sizeof place.cluster, "%.32s", id);
    struct claim next;
    if (!successor_read(&place, call, &next) ||
        ((is_lost || successor_is_confirmed(call)) && !predecessors_stop(site, place, call)))
      return false;
  }
  return true;
}

_waits_ bool owner_take_over(struct site *site, struct remote_call *call, bool *ret_taken,
                             bool *ret_confirmed) {
  const struct point_place own = site_point_place(site);
  struct point_place other = own;
  struct claim claim, doubt;
  if (!claim_read(&own, call, &claim) || !doubt_read(&own, call, &doubt) ||
      !doubt_settle(&own, site->remote, call))
    return false;
  if (!claim.text[0] && !trial_read(site, call, &claim)) return false;
  if (names_successor(&claim)) {
    memcpy(other.cluster, claim.text, sizeof other.cluster);
    const struct point_place first = other; /* A repeated call finds the claim taken. */
    if (!owner_find(&other, call)) return false;
    *ret_taken = claim_write(&other, site->remote, call, own.cluster);
    if (!*ret_taken && call->status != 404) return false; /* A missing bucket has no owner. */
    if (*ret_taken && !predecessors_stop(site, first, call)) return false;
    if (*ret_taken && !choice_record(site, call)) return false;
    fiber_sleep(OWNER_POLL_MS); /* until the other cluster has stopped */
    if (*ret_taken && !call_set_result(call, hand_back_record(site))) return false;
    if (*ret_taken && !claim_write(&own, site->remote, call, CLAIM_ALIVE)) return false;
  }
  int err = trial_end(site);
  site->owner.valid_ms = 0;
  if (err == 0 && doubt.text[0]) err = confirmation_record(site);
  *ret_confirmed = err > 0;
  return call_set_result(call, MIN(err, 0));
}

_waits_ bool owner_return(struct site *site, struct remote_call *call, bool has_claim_back,
                          bool *ret_taken) {
  const struct point_place own = site_point_place(site);
  struct point_place other = own;
  struct claim next, claim;
  bool confirmed;
  successor_reread(site, OWNER_POLL_MS, call);
  const bool is_lost = site->presence.is_lost;
  if (!successor_read(&own, call, &next))
    return !site->successor.id[0] && !is_lost &&
           successor_record_read(site->o, site->config->name, next.text) >= 0 && !next.text[0];
  const bool is_missing = successor_is_absent(call);
  if (is_missing) { /* The object may have been lost after it had stopped this cluster. */
    int err = successor_record_read(site->o, site->config->name, next.text);
    if (err >= 0 && !next.text[0]) err = renew_find_stop(site, &next);
    if (err < 0) return call_set_result(call, err);
    if ((next.text[0] || is_lost) && strcmp(call->code, "NoSuchBucket") == 0 &&
        !site_make_catalog_bucket(site, call))
      return false;
  }
  if (!next.text[0] && !is_lost) return true;
  memcpy(other.cluster, next.text, sizeof other.cluster);
  if ((next.text[0] && !predecessors_stop(site, other, call)) ||
      !predecessors_stop_again(site, is_lost, call) || !claim_read(&own, call, &claim))
    return false;
  for (struct site *at = site->next; at != site; at = at->next)
    if (at->config->catalog_bucket && !at->successor.failing)
      predecessors_stop_again(at, false, call);
  if (names_successor(&claim) && !owner_take_over(site, call, &has_claim_back, &confirmed))
    return false;
  if (!choice_record(site, call)) return false;
  if (!has_claim_back) fiber_sleep(OWNER_POLL_MS); /* until the other cluster has stopped */
  int err = has_claim_back ? 0 : hand_back_record(site);
  for (struct site *at = site->next; err == 0 && at != site; at = at->next)
    err = hand_back_record(at); /* The other cluster may have written to every remote. */
  /* The new date must pause no host. A pause may end only after the write. */
  if (err == 0 && !is_lost) err = renew_date_write(site, 0);
  if (!call_set_result(call, err) || !successor_replace(&own, site->remote, call, nullptr) ||
      ((is_missing || is_lost) &&
       !successor_write(&own, is_lost ? DOUBT_SETTLED : "", site->remote, call)) ||
      !call_set_result(call, renew_date_write(site, 0)))
    return false;
  *ret_taken = true;
  successor_forget(site);
  return true;
}
