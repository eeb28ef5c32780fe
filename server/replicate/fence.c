/* fence.c: see fence.h. */
#include "server/replicate/fence.h"

#include "config/config.h"
#include "server/replicate/state/restore_record.h"
#include "server/replicate/successor.h"
#include "server/replicate/task.h"

#define QUIET_POLL_MS 250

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

/* A target has a marker at its root, and another below that prefix.
 * Returns whether either request has succeeded. If not, `call` describes the last one. */
static _waits_ bool markers_request(struct target *t, enum marker_op op, const char *cluster,
                                    struct remote_call *call) {
  const struct slice prefix = first_prefix(t);
  char key[OBJECT_KEY_BYTES_MAX + 1], words[REMOTE_WORDS_BYTES];
  const size_t room = OBJECT_KEY_BYTES_MAX - strlen(COPY_FENCE_NAME) - ID128_HEX_LEN;
  const size_t len = prefix.len <= room ? prefix.len : 0;
  if (len) memcpy(key, prefix.data, len);
  snprintf(key + len, sizeof key - len, COPY_FENCE_NAME "%.32s", cluster);
  bool ok = marker_request(t, op, key + len, call);
  if (len && !is_silent(call)) ok |= marker_request(t, op, key, call);
  call->key = (struct slice){0};
  if (is_silent(call)) return ok && op == MARKER_FIND;
  memcpy(words, call->words, sizeof words);
  snprintf(call->words, sizeof call->words, "cannot %s the marker %.100s: %.180s",
           op == MARKER_FIND ? "look for" : "write", key, words);
  return ok;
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

bool fence_is_due(const struct target *t) {
  return t->fence.is_outdated || (now_of(t) >= t->fence.valid_ms && successor_is_unknown(t->site));
}

_waits_ bool fence_check(struct target *t, struct remote_call *call) {
  char own[ID128_HEX_LEN + 1];
  bool unheard = false;
  if (!successor_is_unknown(t->site)) return true;
  if (!refusal_handle(t->site, call, &unheard)) return false;
  id128_hex(&t->site->s3->cluster_id, own);
  if (markers_request(t, MARKER_FIND, own, call)) {
    call_set_result(call, 0);
    call->status = 403;
    snprintf(call->words, sizeof call->words,
             OWNER_REPLACED ", as the object " COPY_FENCE_NAME
                            "%s in the target says. If this is the one to keep, let it read every "
                            "catalog_bucket, and run `kofn replicate resync --take-over`",
             own);
    if (!target_is_deposed(t)) hand_back_prepare(t);
    return false;
  }
  if (call->status != 404 && call->status != STATUS_EMPTY) return false;
  if (unheard && call->status == 404 && !markers_request(t, MARKER_EMPTY, own, call)) return false;
  t->fence.valid_ms = now_of(t) + OWNER_POLL_MS;
  return true;
}

/* ---- for its successor ---- */

/* A take-over names the successor only at the remote that it reads. Sets *ret_unread if that is
 * not sure to stop the predecessor at this one. */
static _waits_ bool predecessor_stop(struct site *site, const char *id, struct remote_call *call,
                                     bool *ret_unread) {
  const struct point_place own = site_point_place(site);
  struct point_place place = own;
  struct claim unread, next, claim;
  snprintf(place.cluster, sizeof place.cluster, "%.32s", id);
  if (!word_get(&place, unread_key(&place), POINT_REQUEST_MS, call, &unread) ||
      !successor_read(&place, call, &next))
    return false;
  *ret_unread = unread.text[0];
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
  return ok;
}

/* The result holds for all targets of the remote, until the next take-over. */
static _waits_ bool remote_fence(struct site *site, json_t *replaced, struct remote_call *call) {
  bool needs_markers = !site->config->catalog_bucket;
  const char *id;
  json_t *unused;
  if (site->fence.count == json_object_size(replaced)) return true;
  json_object_foreach(site->config->catalog_bucket ? replaced : NULL, id, unused) {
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

_waits_ bool fence_place(struct target *t, struct remote_call *call) {
  struct site *site = t->site;
  json_auto_t *record = NULL;
  const char *id;
  json_t *unused;
  if (!call_set_result(call, restore_record_read(site->o, &record))) return false;
  json_t *replaced = json_object_get(record, "replaced");
  if (!json_object_size(replaced)) return true;
  if (!remote_fence(site, replaced, call) || !own_marker_remove(t, call)) return false;
  json_object_foreach(replaced, id, unused) {
    if (markers_request(t, MARKER_FIND, id, call)) continue;
    if (is_silent(call)) return false;
    if (!site->fence.needs_markers && call->status != STATUS_EMPTY) continue;
    if (!markers_request(t, MARKER_PLACE, id, call)) return false;
    t->fence.quiet_ms = now_of(t) + OWNER_POLL_MS;
  }
  while (now_of(t) < MAX(t->fence.quiet_ms, site->fence.quiet_ms))
    if (fiber_sleep(QUIET_POLL_MS) < 0) return call_set_result(call, ERR_CANCELLED);
  return call_set_result(call, 0);
}
