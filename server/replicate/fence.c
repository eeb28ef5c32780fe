/* fence.c: see fence.h. */
#include "server/replicate/fence.h"

#include "config/base/hex.h"
#include "config/base/log.h"
#include "config/config.h"
#include "server/copy/store/fences.h"
#include "server/replicate/presence.h"
#include "server/replicate/renew.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"
#include "server/replicate/task.h"

#define QUIET_POLL_MS 250
#define LOOK_EVERY_CHECKS 5 /* times catalog_every */
#define LOOK_MS_MAX 300000
#define PLACING_MS_MAX (4 * POINT_REQUEST_MS + OWNER_POLL_MS)

/* ---- markers ---- */

/* A marker holds the id of the cluster that has placed it. An empty one does not count, but asks a
 * successor to fill it. A search that finds one ends with STATUS_EMPTY. */
enum marker_op { MARKER_FIND, MARKER_PLACE, MARKER_EMPTY, MARKER_REMOVE };
#define STATUS_EMPTY 204

/* Returns false if the marker is not found, or the request fails. */
static _waits_ bool marker_request(struct target *t, enum marker_op op, const char *key,
                                   struct remote_call *call) {
  const struct remote_call request = {slice_str(t->to.bucket), slice_str(key),
                                      .timeout_ms = POINT_REQUEST_MS};
  char own[ID128_HEX_LEN + 1] = "";
  remote_call_reset(call);
  *call = request;
  if (op == MARKER_FIND) {
    if (await_remote_read(remote_of(t->site->remote), call) && !call->answer.len)
      call->status = STATUS_EMPTY;
    return call->err == 0 && call->status == 200;
  }
  if (op == MARKER_PLACE) id128_hex(&t->site->s3->cluster_id, own);
  if (op == MARKER_REMOVE) {
    const bool removed = await_remote_write(t->site->remote, REMOTE_DELETE, call);
    if (removed || is_silent(call)) return removed;
    remote_call_reset(call);
    *call = request;
  }
  return remote_put_checked(t->site->remote, call, slice_str(own));
}

/* An access key may be limited to each rule's prefix, and so lack the one that they share. */
static struct slice first_prefix(const struct target *t) {
  const struct s3_replication *all = t->settings->replication;
  for (const struct s3_replication_rule *r = all->rules; r < all->rules + all->rule_count; r++)
    if (r->target == t->index && r->enabled) return r->prefix;
  return SLICE_LIT("");
}

/* A target has a marker at its root, and another below that prefix. */
struct markers {
  char key[OBJECT_KEY_BYTES_MAX + 1];
  size_t prefix_len; /* The key of the first begins there. With 0, there is only one. */
};

static struct markers markers_of(const struct target *t, const char *cluster) {
  const struct slice prefix = first_prefix(t);
  const size_t room = OBJECT_KEY_BYTES_MAX - strlen(COPY_FENCE_NAME) - ID128_HEX_LEN;
  struct markers m = {.prefix_len = prefix.len <= room ? prefix.len : 0};
  if (m.prefix_len) memcpy(m.key, prefix.data, m.prefix_len);
  snprintf(m.key + m.prefix_len, sizeof m.key - m.prefix_len, COPY_FENCE_NAME "%.32s", cluster);
  return m;
}

static void failure_explain(struct remote_call *call, const char *verb, const char *key) {
  char words[REMOTE_WORDS_BYTES];
  call->key = (struct slice){0};
  if (is_silent(call)) return;
  memcpy(words, call->words, sizeof words);
  snprintf(call->words, sizeof call->words, "cannot %s the marker %.100s: %.180s", verb, key,
           words);
}

/* Returns whether either request has succeeded. If not, `call` describes the last one. */
static _waits_ bool markers_request(struct target *t, enum marker_op op, const char *cluster,
                                    struct remote_call *call) {
  const struct markers m = markers_of(t, cluster);
  bool ok = marker_request(t, op, m.key + m.prefix_len, call);
  if (m.prefix_len && !is_silent(call)) ok |= marker_request(t, op, m.key, call);
  failure_explain(call, op == MARKER_FIND ? "look for" : "write", m.key);
  return ok && (op == MARKER_FIND || !is_silent(call));
}

/* This object in catalog_bucket says that the cluster may be unable to read its successor there. */
static struct point_key unread_key(const struct point_place *place) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/unread", place->cluster);
  return key;
}

static _waits_ bool unread_write(struct site *site, const struct point_place *place,
                                 struct remote_call *call) {
  return word_put(place, unread_key(place), POINT_REQUEST_MS, site->remote, call, "yes");
}

/* ---- for a cluster that may have been replaced ---- */

/* A successor leaves no markers where this cluster has been able to read. An access key that has
 * never had that right goes on replicating, and asks for markers instead. Sets *ret_unheard if
 * it may not write that request either. */
static _waits_ bool refusal_handle(struct site *site, struct remote_call *call, bool *ret_unheard) {
  char id[ID128_HEX_LEN + 1];
  if (!site->successor.error[0] || site->successor.failing) return true;
  const struct point_place place = site_point_place(site);
  const int has_read =
      site->successor.has_read ? 1 : successor_record_read(site->o, site->config->name, id);
  if (has_read < 0) return call_set_result(call, has_read);
  if (has_read) {
    remote_call_reset(call);
    call->status = 403;
    snprintf(call->words, sizeof call->words,
             "cannot check in %.63s/" POINTS_FOLDER
             " whether a restore has replaced this cluster: %.180s",
             site->config->catalog_bucket, site->successor.error);
    return false;
  }
  if (site->fence.has_asked) return true;
  site->fence.has_asked = unread_write(site, &place, call);
  *ret_unheard = !site->fence.has_asked;
  return site->fence.has_asked || !is_silent(call);
}

/* Other backups seldom have one. */
static bool may_have_marker(const struct target *t) {
  return !t->copy.backup || !t->site->config->catalog_bucket || t->site->presence.was_refused;
}

/* The successor may have been lost while this cluster was away, or the target failed. */
static bool is_back(const struct target *t, bool has_failed) {
  return (has_failed || t->fence.returns != presence_returns(t->site)) && may_have_marker(t) &&
         successor_is_missing(t->site);
}

bool fence_is_due(const struct target *t) {
  return t->fence.is_outdated || owner_is_stopped(t->site) || is_back(t, false) ||
         (now_of(t) >= t->fence.valid_ms && successor_is_unknown(t->site));
}

/* A marker that has been seen holds even if it is deleted. That ends with a hand-back, or when a
 * catalog_bucket says that there is no successor. Returns 1 if it holds, 0, or an error. */
static _waits_ int stop_holds(struct target *t) {
  struct record *r = &t->tracker.record;
  const bool is_refuted = !successor_is_unknown(t->site) && !successor_is_missing(t->site);
  const int holds =
      is_refuted ? 0 : renew_stop_holds(t->site->o, t->to.remote, r->fence.stopped_ms);
  if (holds == 0 && r->fence.stopped_ms) {
    r->fence.stopped_ms = 0;
    t->tracker.dirty = true;
  }
  return holds;
}

/* Is markers_request for this cluster's own marker, and records the first one that it finds. */
static _waits_ bool stop_find(struct target *t, const char *own, struct remote_call *call) {
  const struct markers m = markers_of(t, own);
  struct record *r = &t->tracker.record;
  const bool found =
      marker_request(t, MARKER_FIND, m.key + m.prefix_len, call) ||
      (m.prefix_len && !is_silent(call) && marker_request(t, MARKER_FIND, m.key, call));
  failure_explain(call, "look for", m.key);
  struct id128 *id = &r->fence.successor;
  if (found && hex_decode(written(&call->answer), id->bytes, sizeof id->bytes) == 0) {
    r->fence.stopped_ms = date_of(t);
    t->tracker.dirty = true;
  }
  return found;
}

_waits_ void fence_find_successor(struct target *t) {
  _cleanup_(remote_call_reset) struct remote_call call = {0};
  char own[ID128_HEX_LEN + 1];
  id128_hex(&t->site->s3->cluster_id, own);
  if (may_have_marker(t) && stop_holds(t) == 0) stop_find(t, own, &call);
}

_waits_ bool fence_check(struct target *t, struct remote_call *call) {
  char own[ID128_HEX_LEN + 1];
  bool unheard = false;
  const int is_stopped = stop_holds(t);
  if (is_stopped < 0) return call_set_result(call, is_stopped);
  const bool is_unknown = successor_is_unknown(t->site);
  if (!is_stopped && !is_unknown && !is_back(t, t->health != TARGET_GOOD)) return true;
  if (!refusal_handle(t->site, call, &unheard)) return false;
  id128_hex(&t->site->s3->cluster_id, own);
  if (is_stopped || stop_find(t, own, call)) {
    call_set_result(call, 0);
    call->status = 403;
    snprintf(
        call->words, sizeof call->words,
        OWNER_REPLACED
        ", as a replica or a marker in the target has said. If this is the one "
        "to keep, let it read every catalog_bucket, and run `kofn replicate resync --take-over`");
    if (!target_is_deposed(t)) hand_back_prepare(t);
    return false;
  }
  if (is_unknown ? call->status != 404 && call->status != STATUS_EMPTY : is_silent(call))
    return false;
  const bool is_refused = t->site->presence.is_refused;
  unheard |= is_refused;
  if (unheard && call->status == 404 && !markers_request(t, MARKER_EMPTY, own, call)) return false;
  if (!is_unknown && !unheard && t->site->presence.was_refused && t->site->presence.is_noted &&
      call->status == STATUS_EMPTY)
    markers_request(t, MARKER_REMOVE, own, call);
  if (is_unknown) t->fence.valid_ms = now_of(t) + OWNER_POLL_MS;
  if (is_refused == t->site->presence.is_refused) t->fence.returns = presence_returns(t->site);
  return call_set_result(call, 0);
}

/* ---- for its successor ---- */

/* A take-over names the successor only at the remote that it reads. Sets *ret_unread if that is
 * not sure to stop the predecessor at this one. */
static _waits_ bool predecessor_stop(struct site *site, const char *id, struct remote_call *call,
                                     bool *ret_unread) {
  const struct point_place own = site_point_place(site);
  struct point_place place = own;
  struct claim unread, next = {""}, claim;
  bool is_lost = false;
  snprintf(place.cluster, sizeof place.cluster, "%.32s", id);
  if (!word_get(&place, unread_key(&place), POINT_REQUEST_MS, call, &unread) ||
      !renew_read(site, &place, call, &next, &is_lost))
    return false;
  *ret_unread = unread.text[0] || is_lost; /* `unread` may have gone with it. */
  if (next.text[0]) return true;
  /* A successor stops all remotes, so only a cluster that is sure of its own role writes one. */
  const bool is_sure = !successor_is_unknown(site);
  if (!claim_read(&place, call, &claim)) return false;
  *ret_unread |= !is_sure || !claim.text[0]; /* Only a claim shows that it reads this bucket. */
  if (*ret_unread && !unread.text[0] && !unread_write(site, &place, call)) return false;
  if (!is_sure) return true;
  site->fence.quiet_ms = UINT64_MAX;
  const bool ok = successor_write(&place, own.cluster, site->remote, call);
  site->fence.quiet_ms = env_now_ms(site->o->env) + OWNER_POLL_MS;
  return ok && call_set_result(call, renew_note(site, id));
}

/* The result holds for all targets of the remote, until the next take-over. */
static _waits_ bool remote_fence(struct site *site, json_t *replaced, struct remote_call *call) {
  bool needs_markers = !site->config->catalog_bucket;
  const char *id;
  json_t *unused;
  if (site->fence.count == json_object_size(replaced)) return true;
  json_object_foreach(site->config->catalog_bucket ? replaced : nullptr, id, unused) {
    bool unread = false;
    const bool ok = predecessor_stop(site, id, call, &unread);
    if (!ok && is_silent(call)) return false;
    needs_markers |= !ok || unread;
  }
  site->fence.count = json_object_size(replaced);
  site->fence.needs_markers = needs_markers;
  return true;
}

/* After a hand-back, its own marker would stop this cluster in the next outage. */
static _waits_ bool own_marker_remove(struct target *t, struct remote_call *call) {
  char own[ID128_HEX_LEN + 1];
  if (successor_is_unknown(t->site)) return true;
  id128_hex(&t->site->s3->cluster_id, own);
  return markers_request(t, MARKER_FIND, own, call) ? markers_request(t, MARKER_REMOVE, own, call)
                                                    : !is_silent(call);
}

/* The predecessor may have replaced copies meanwhile. As after a hand-back, a full scan puts ours
 * on top again. It is stored before the marker returns, and begins once that has been seen. */
static _waits_ bool loss_record(struct target *t, struct remote_call *call) {
  struct tracker *tr = &t->tracker;
  if (!tr->record.scan.due_ms)
    log_warn("replicate",
             "bucket %s: %s lacks the marker that stops a replaced cluster; starting a full scan",
             t->bucket.name, t->to.name);
  t->fence.is_outdated = true;
  tr->record.fence.lost_ms = date_of(t) + PLACING_MS_MAX;
  tracker_add_scan(tr, t->settings->replication->written_ms, false);
  tr->dirty = tr->scan.at_once = true;
  return tracker_sync(tr) || call_set_result(call, ERR_UNAVAILABLE);
}

/* One look at the markers of all predecessors. The bits are those of the target's record. */
struct look {
  bool is_wanted; /* It also places markers that have never been seen. */
  unsigned had, seen, unseen;
  bool is_tried; /* The same, but the target may refuse them. */
};

enum marker_state { MARKER_UNWANTED, MARKER_FAILED, MARKER_PRESENT };

static _waits_ enum marker_state marker_keep(struct target *t, const char *key, unsigned bit,
                                             struct look *look, struct remote_call *call) {
  if (marker_request(t, MARKER_FIND, key, call)) {
    _cleanup_(remote_call_reset) struct remote_call renewal = {0};
    /* If it expires all the same, it is lost. */
    if (renew_is_due(call, date_of(t))) marker_request(t, MARKER_PLACE, key, &renewal);
    look->seen |= bit;
    return MARKER_PRESENT;
  }
  if (is_silent(call)) return MARKER_FAILED;
  const bool is_asked_for = call->status == STATUS_EMPTY;
  const bool is_lost =
      look->had & bit || (is_asked_for && t->tracker.record.fence.is_watched && !look->had);
  const bool is_needed = look->is_wanted || is_asked_for || is_lost;
  if (!is_needed && !look->is_tried) return MARKER_UNWANTED;
  const bool ok = (!is_lost || loss_record(t, call)) && marker_request(t, MARKER_PLACE, key, call);
  if (!ok && !is_needed) return MARKER_UNWANTED;
  if (ok) t->fence.quiet_ms = now_of(t) + OWNER_POLL_MS;
  /* One that this access key cannot read would seem lost at every look. */
  *(ok && marker_request(t, MARKER_FIND, key, call) ? &look->seen : &look->unseen) |= bit;
  return ok ? MARKER_PRESENT : MARKER_FAILED;
}

/* One of the two markers is enough for an access key that may not write the other. */
static _waits_ bool markers_keep(struct target *t, const char *cluster, struct look *look,
                                 struct remote_call *call) {
  const struct markers m = markers_of(t, cluster);
  const enum marker_state root = marker_keep(t, m.key + m.prefix_len, 1, look, call);
  enum marker_state below = MARKER_UNWANTED;
  look->is_wanted |= root == MARKER_FAILED;
  if (m.prefix_len && !is_silent(call)) below = marker_keep(t, m.key, 2, look, call);
  failure_explain(call, "write", m.key);
  return !is_silent(call) && MAX(root, below) != MARKER_FAILED;
}

bool fence_wants_look(const struct target *t) {
  return t->tracker.record.fence.is_watched && now_of(t) >= t->fence.look_ms;
}

/* A routine look holds no write up, and does not repeat what the target has refused. */
static _waits_ bool predecessors_fence(struct target *t, json_t *replaced, bool is_routine,
                                       struct remote_call *call) {
  struct site *site = t->site;
  struct record *r = &t->tracker.record;
  const char *id;
  json_t *unused;
  if (!is_routine && (!remote_fence(site, replaced, call) || !own_marker_remove(t, call)))
    return false;
  struct look look = {!is_routine && (site->fence.needs_markers || r->fence.lost_ms),
                      r->fence.markers};
  /* Without versions, a rollback of catalog_bucket alone should not expose the target. */
  look.is_tried = !is_routine && !t->versioned && !t->copy.backup;
  json_object_foreach(replaced, id, unused) {
    if (!markers_keep(t, id, &look, call)) return false;
  }
  const uint8_t markers = (uint8_t)(look.seen & ~look.unseen);
  t->tracker.dirty |= markers != r->fence.markers;
  r->fence.markers = markers;
  while (now_of(t) < MAX(t->fence.quiet_ms, site->fence.quiet_ms))
    if (fiber_sleep(QUIET_POLL_MS) < 0) return call_set_result(call, ERR_CANCELLED);
  /* A predecessor may ask for a marker at any time. One with a backup asks in catalog_bucket. */
  const bool is_watched = !t->copy.backup || r->fence.markers || site->fence.needs_markers;
  t->tracker.dirty |= is_watched && !r->fence.is_watched;
  r->fence.is_watched |= is_watched;
  return call_set_result(call, 0);
}

_waits_ bool fence_place(struct target *t, struct remote_call *call) {
  json_auto_t *record = nullptr;
  const bool is_routine = t->health == TARGET_GOOD && !t->fence.is_outdated;
  const uint64_t requests = t->fence.requests;
  if (is_routine && !fence_wants_look(t)) return true;
  t->fence.look_ms =
      now_of(t) + MIN(LOOK_EVERY_CHECKS * t->site->config->catalog_every_ms, LOOK_MS_MAX);
  if (!call_set_result(call, restore_record_read(t->site->o, &record))) return false;
  json_t *replaced = json_object_get(record, "replaced");
  if (json_object_size(replaced) && !predecessors_fence(t, replaced, is_routine, call))
    return false;
  if (is_routine && t->fence.is_outdated) return fence_place(t, call);
  t->fence.is_outdated = requests != t->fence.requests;
  return true;
}
