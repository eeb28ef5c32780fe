/* successor.c: see successor.h. */
#include "server/replicate/successor.h"

#include "config/base/log.h"
#include "config/config.h"
#include "server/replicate/presence.h"
#include "server/replicate/renew.h"
#include "server/replicate/site.h"
#include "server/replicate/state/restore_record.h"

static struct point_key successor_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/successor", place->cluster);
  return key;
}

static struct point_key spare_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/replaced", place->cluster);
  return key;
}

_waits_ bool successor_get(const struct point_place *place, uint64_t timeout_ms,
                           struct remote_call *call, struct claim *ret) {
  const bool ok = word_get(place, successor_key(place), timeout_ms, call, ret);
  if (!names_successor(ret)) *ret = (struct claim){""};
  return ok;
}

_waits_ bool successor_read(const struct point_place *place, struct remote_call *call,
                            struct claim *ret) {
  return successor_get(place, POINT_REQUEST_MS, call, ret);
}

bool successor_is_confirmed(const struct remote_call *read) {
  return read->status == 200 && slice_eq(written(&read->answer), SLICE_LIT(DOUBT_SETTLED));
}

bool successor_is_absent(const struct remote_call *read) {
  return read->status == 404 || slice_eq(written(&read->answer), SLICE_LIT(CLAIM_ALIVE)) ||
         successor_is_confirmed(read);
}

_waits_ bool successor_put(const struct point_place *place, const char *word,
                           struct remote_writable *remote, struct remote_call *call) {
  return word_put(place, successor_key(place), POINT_REQUEST_MS, remote, call, word);
}

static _waits_ bool spare_put(const struct point_place *place, const char *id,
                              struct remote_writable *remote, struct remote_call *call) {
  return word_put(place, spare_key(place), POINT_REQUEST_MS, remote, call, id);
}

/* An access key that may not delete it empties it. */
static _waits_ bool spare_remove(const struct point_place *place, struct remote_writable *remote,
                                 struct remote_call *call) {
  const struct point_key key = spare_key(place);
  remote_call_reset(call);
  *call = (struct remote_call){place->bucket, slice_str(key.text), .timeout_ms = POINT_REQUEST_MS};
  const bool ok = await_remote_write(remote, REMOTE_DELETE, call) || call->status == 404;
  call->key = (struct slice){0};
  return ok || (!is_silent(call) && spare_put(place, "", remote, call));
}

/* In this order, an interruption never leaves an id in the spare alone. */
_waits_ bool successor_write(const struct point_place *place, const char *id,
                             struct remote_writable *remote, struct remote_call *call) {
  if (strlen(id) == ID128_HEX_LEN)
    return successor_put(place, id, remote, call) && spare_put(place, id, remote, call);
  return spare_remove(place, remote, call) && successor_put(place, id, remote, call);
}

_waits_ bool successor_recover(const struct point_place *place, uint64_t timeout_ms,
                               struct remote_writable *remote, struct remote_call *call,
                               struct claim *ret) {
  _cleanup_(remote_call_reset) struct remote_call read = {0};
  struct claim spare;
  if (!word_get(place, spare_key(place), timeout_ms, &read, &spare) && is_silent(&read)) {
    call_set_result(call, read.err);
    call->status = read.status;
    memcpy(call->code, read.code, sizeof call->code);
    memcpy(call->words, read.words, sizeof call->words);
    return false;
  }
  if (!names_successor(&spare)) return true;
  *ret = spare;
  successor_put(place, spare.text, remote, &read);
  return true;
}

static void predecessor_add(json_t *record, const char *id) {
  if (!json_object_get(record, "replaced")) json_object_set_new(record, "replaced", json_object());
  json_object_set(json_object_get(record, "replaced"), id, json_true());
}

static _waits_ bool successors_follow(struct point_place *place, const char *own,
                                      struct remote_call *call, json_t *record,
                                      struct point_place *ret_last_read) {
  for (unsigned i = 0; i < SUCCESSORS_MAX && strcmp(place->cluster, own) != 0; i++) {
    struct claim next;
    if (record) predecessor_add(record, place->cluster);
    *ret_last_read = *place;
    if (!successor_read(place, call, &next)) return false;
    if (!next.text[0]) break;
    memcpy(place->cluster, next.text, sizeof place->cluster);
  }
  return true;
}

_waits_ bool successor_find(struct point_place *place, const char *own, struct remote_call *call) {
  struct point_place last;
  return successors_follow(place, own, call, nullptr, &last);
}

_waits_ bool successor_become(struct point_place place, const char *own,
                              struct remote_writable *remote, struct remote_call *call,
                              json_t *record) {
  struct point_place last = {nullptr};
  if (!successors_follow(&place, own, call, record, &last)) return false;
  if (strcmp(place.cluster, own) != 0) return successor_write(&place, own, remote, call);
  /* An earlier attempt may have failed between the two writes. */
  return !last.cluster[0] || spare_put(&last, own, remote, call);
}

/* After an interruption both clusters have a successor, so neither replicates. */
_waits_ bool successor_replace(const struct point_place *own, struct remote_writable *remote,
                               struct remote_call *call, json_t *record) {
  struct point_place other = *own;
  struct claim next;
  if (!successor_read(own, call, &next)) return false;
  if (!next.text[0]) return true;
  memcpy(other.cluster, next.text, sizeof other.cluster);
  return successor_become(other, own->cluster, remote, call, record) &&
         successor_write(own, "", remote, call);
}

/* ---- on a host ---- */

const char *successor_of(const struct site *site) {
  const struct site *at = site;
  while (!at->successor.id[0] && at->next != site) at = at->next;
  return at->successor.id;
}

bool successor_is_due(const struct site *site) {
  return site->config->catalog_bucket &&
         (site->successor.is_wanted || env_now_ms(site->o->env) >= site->successor.due_ms);
}

uint64_t successor_age_ms(const struct site *site) {
  const uint64_t now_ms = env_now_ms(site->o->env), seen_ms = site->successor.seen_ms;
  return seen_ms ? now_ms - MIN(now_ms, seen_ms) : INT64_MAX;
}

/* No unattended take-over is quicker than OWNER_ANSWER_MS. */
bool successor_is_outdated(const struct site *site) {
  return successor_age_ms(site) > OWNER_ANSWER_MS + 2 * site->successor.took_ms;
}

/* A target on a slow line should not wait for more requests on that same line. */
bool successor_is_unknown(const struct site *site) {
  for (const struct site *at = site->next; at != site; at = at->next)
    if (at->config->catalog_bucket &&
        (at->successor.error[0] || successor_age_ms(at) > 2 * OWNER_POLL_MS))
      return true;
  return site->config->catalog_bucket && (site->successor.error[0] || successor_is_outdated(site));
}

void successor_hurry(struct site *site) {
  site->successor.is_wanted = !site->successor.failing;
}

bool successor_is_awaited(const struct site *site) {
  return !site->successor.failing && (site->successor.reading || successor_is_due(site));
}

/* The cluster stores the last answer, for the hosts that cannot read the remote. `answer` is
 * NULL if there is none. Returns false if the stored one is needed, and cannot be read. */
static _waits_ bool cache_update(struct site *site, const struct claim *answer) {
  const char *remote = site->config->name;
  struct claim now;
  if (answer) {
    now = *answer;
    if (!site->successor.is_stored || strcmp(now.text, site->successor.id) != 0)
      site->successor.is_stored =
          (!now.text[0] || renew_note(site, site_point_place(site).cluster) == 0) &&
          successor_record_write(site->o, remote, now.text) == 0;
  } else {
    if (site->successor.id[0] && !site->successor.is_stored) return true;
    const int found = successor_record_read(site->o, remote, now.text);
    if (found < 0) return false;
    site->successor.is_stored = found;
  }
  if (now.text[0] && !site->successor.id[0]) {
    log_warn("replicate", "replication has stopped: remote %s names the cluster %s as successor",
             remote, now.text);
    site->owner.valid_ms = 0; /* A take-over has changed the claim before. */
  }
  memcpy(site->successor.id, now.text, sizeof now.text);
  return true;
}

/* A hand-back empties the object. If it is missing where it has been seen, it is only lost. */
static _waits_ void absence_note(struct site *site, const char *own, bool has_bucket) {
  if ((!site->successor.is_stored || site->successor.id[0]) && !cache_update(site, nullptr)) return;
  if (site->successor.id[0] ? renew_has_seen(site, own) == 0 : has_bucket)
    cache_update(site, &(struct claim){""});
}

static _waits_ void reader_await(struct site *site) {
  while (site->successor.reading && fiber_cond_wait(&site->successor.read, FIBER_FOREVER) == 0)
    continue;
}

/* A slow remote is not at fault before it has had the full timeout. */
static void result_note(struct site *site, uint64_t began_ms, uint64_t timeout_ms,
                        const struct remote_call *failed) {
  const uint64_t took_ms = env_now_ms(site->o->env) - began_ms;
  if (began_ms < site->successor.seen_ms) return; /* A later request has overtaken this one. */
  if (!failed) {
    site->successor.seen_ms = MAX(began_ms, 1);
    site->successor.took_ms = MIN(took_ms, timeout_ms);
    site->successor.error[0] = 0;
  } else if (failed->err == 0 || took_ms < timeout_ms || timeout_ms == POINT_REQUEST_MS) {
    error_copy(site->successor.error, failed->words);
  }
}

/* Thousands of targets share one request, but do not queue for a remote that fails. A refusal of
 * the catalog's bucket is left to fence.c. */
static _waits_ bool cache_refresh(struct site *site, uint64_t timeout_ms,
                                  struct remote_call *call) {
  const uint64_t asked_ms = env_now_ms(site->o->env);
  reader_await(site);
  /* An operator may just have ended the pause at another host. */
  const bool is_old = site->presence.is_lost && site->successor.due_ms < asked_ms + OWNER_POLL_MS;
  if (!successor_is_due(site) && !site->successor.failing && !is_old) return true;
  const struct point_place place = site_point_place(site);
  uint64_t began_ms = env_now_ms(site->o->env);
  struct claim next = {""};
  site->successor.reading = !site->successor.failing;
  site->successor.is_wanted = false;
  bool known = presence_heed(site, timeout_ms, call);
  if (known) began_ms = env_now_ms(site->o->env);
  known = known && presence_read(site, timeout_ms, call, &next);
  /* Some stores report a missing bucket before they check any rights. */
  const bool has_bucket = known && strcmp(call->code, "NoSuchBucket") != 0;
  site->successor.has_read |= has_bucket;
  if (known)
    site->successor.is_missing =
        !next.text[0] && successor_is_absent(call) && !successor_is_confirmed(call);
  if (known && site->successor.is_missing)
    absence_note(site, place.cluster, has_bucket);
  else
    cache_update(site, known ? &next : nullptr);
  site->presence.is_lost &= !site->successor.id[0];
  if (known && site->presence.is_lost) known = presence_refuse(site, call);
  if (known && !site->successor.id[0]) presence_keep(site, call);
  site->successor.reading = false;
  site->successor.failing = !known && is_silent(call);
  site->successor.due_ms = began_ms + OWNER_POLL_MS;
  result_note(site, began_ms, timeout_ms, known ? nullptr : call);
  fiber_cond_broadcast(&site->successor.read);
  return !site->successor.failing;
}

bool successor_is_missing(const struct site *site) {
  const struct site *at = site;
  bool is_missing = false;
  do {
    if (at->config->catalog_bucket && !at->successor.is_missing) return false;
    is_missing |= at->successor.is_missing;
  } while ((at = at->next) != site);
  return is_missing;
}

_waits_ void successor_forget(struct site *site) {
  reader_await(site);
  site->successor.due_ms = 0;
  site->successor.id[0] = 0;
  site->successor.is_stored = successor_record_write(site->o, site->config->name, "") == 0;
}

_waits_ bool successor_refresh(struct site *site, struct remote_call *call) {
  for (struct site *at = site->next; at != site; at = at->next)
    if ((successor_is_due(at) || at->presence.is_lost) && !at->successor.failing)
      cache_refresh(at, OWNER_POLL_MS, call);
  return !site->config->catalog_bucket || cache_refresh(site, POINT_REQUEST_MS, call);
}

_waits_ bool successor_prepare(struct site *site, struct remote_call *call) {
  if (!site->config->catalog_bucket || site->presence.is_kept) return true;
  site->presence.is_kept = true;
  successor_reread(site, POINT_REQUEST_MS, call);
  return owner_confirm(site, call);
}

_waits_ bool successor_retry(struct site *site) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  for (struct site *at = site->next; at != site; at = at->next)
    if (at->successor.failing) cache_refresh(at, OWNER_POLL_MS, &call);
  return successor_of(site)[0] || presence_find_lost(site);
}

_waits_ bool successor_reread(struct site *site, uint64_t timeout_ms, struct remote_call *call) {
  if (!site->config->catalog_bucket) return true;
  reader_await(site);
  site->successor.is_wanted = true;
  return cache_refresh(site, timeout_ms, call) && !site->successor.error[0];
}

/* Other remotes may wait for this request, so only a repeated one has the full timeout. */
_waits_ void successor_poll(void *arg) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  struct site *site = arg;
  cache_refresh(site, site->successor.failing ? POINT_REQUEST_MS : OWNER_POLL_MS, &call);
}
