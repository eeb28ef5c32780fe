/* proof.c: finds out which objects of another store are copies, where their ETags do not tell.
 *
 *   the listed ETag -> the stamp (format/align.h), by a HEAD -> the bytes, by a GET
 *
 * An object without a proof is normally sent again, and then has a stamp. The bytes are compared
 * only where that would not help: the new copy could have no stamp either, or it would have to go
 * beneath a newer one. */
#include "config/util/site_mutant.h"
#include "server/copy/transfer.h"
#include "server/http/http.h"

/* Both sides of a key are walked from the newest version down. */
struct search {
  const struct transfer *key;
  const struct list *originals;
  const struct list *next; /* in `originals`, the first that is older than all proven copies */
  char *why;
};

bool proof_stamp_fits(size_t len, struct slice headers) {
  return facts_metadata_bytes(headers) + strlen(FACT_STAMP) + len <= USER_METADATA_BYTES_MAX;
}

/* With encryption or a lock, Backblaze B2 counts the key against the limit too. */
bool proof_can_stamp(struct slice key, struct slice headers) {
  return proof_stamp_fits(key.len + sizeof(struct stamp), headers);
}

static struct copy_object object_of(const struct copy_object *key, const struct copy_version *v) {
  return (struct copy_object){key->store, key->key, v->id, v->size, v};
}

static _waits_ enum outcome bytes_hash(const struct search *s, const struct copy_object *side,
                                       const struct copy_version *v,
                                       uint8_t hash[CHECKSUM_LEN_MAX]) {
  struct transfer t = *s->key;
  _cleanup_(copy_object_clear) struct copy_object o = object_of(side, v);
  struct checksum sum, *const sums[] = {sum_begin(&sum, CHECKSUM_SHA256), nullptr};
  enum outcome outcome = o.store->ops->describe(&o, DESCRIBE_HEAD, s->why);
  if (!outcome) outcome = stream_sum(&t, &o, nullptr, sums, s->why);
  checksum_end(&sum, hash);
  return outcome;
}

static bool needs_bytes(const struct search *s, const struct copy_version *original,
                        struct copy_version object, struct slice headers) {
  const struct slice changed_id = s->key->rules->changed_id;
  const bool beneath_a_copy = s->next != s->originals->next;
  object.etag = original->etag;
  if (!plan_is_copy(s->key->plan, original, &object)) return false;
  return !proof_can_stamp(s->key->target.key, headers) ||
         s->key->target.store->lacks & LACKS_METADATA ||
         (beneath_a_copy && (!changed_id.len || slice_eq(changed_id, original->id)));
}

/* If the object has the bytes of an original, it borrows that one's ETag for the plan. Bytes that
 * cannot be read, as in an archive or with SSE-C, prove nothing. */
static _waits_ enum outcome bytes_match(const struct search *s, struct copy_version *object,
                                        struct slice headers) {
  uint8_t ours[CHECKSUM_LEN_MAX] = {0}, theirs[CHECKSUM_LEN_MAX] = {0};
  bool has_theirs = false;
  for (const struct list *it = s->next; it != s->originals; it = it->next) {
    if (!needs_bytes(s, version_of(it), *object, headers)) continue;
    enum outcome outcome = bytes_hash(s, &s->key->source, version_of(it), ours);
    if (outcome == OUTCOME_UNSUPPORTED) continue;
    if (!outcome && !has_theirs) outcome = bytes_hash(s, &s->key->target, object, theirs);
    if (outcome) return outcome == OUTCOME_DENIED ? OUTCOME_OK : outcome;
    has_theirs = true;
    if (memcmp(ours, theirs, sizeof ours) != 0) continue;
    object->etag = version_of(it)->etag;
    break;
  }
  return OUTCOME_OK;
}

static _waits_ enum outcome proof_read(const struct search *s, struct copy_version *object) {
  const struct copy_object o = object_of(&s->key->target, object);
  REQUEST call = request_for(&o);
  /* A 400 is due to a client's object with SSE-C. */
  if (!request_send(o.store, REMOTE_HEAD, &call))
    return call.status == 400 ? OUTCOME_OK : request_outcome(o.store, &call, s->why);
  const struct slice stamp = stamp_bare(remote_call_answer(&call, FACT_STAMP));
  if (stamp.len) object->stamp = xmemdup(stamp.data, MIN(stamp.len, sizeof(struct stamp)));
  if (stamp.len || !plan_needs_stamp(s->key->plan, object)) return OUTCOME_OK;
  const struct slice headers = written(&call.answer_headers);
  const enum outcome outcome =
      facts_have_metadata(headers) ? OUTCOME_OK : quirks_learn(s->key, s->why);
  return outcome ? outcome : bytes_match(s, object, headers);
}

static void search_advance(struct search *s, const struct copy_version *object) {
  const struct list *it = s->next;
  while (it != s->originals && !plan_is_copy(s->key->plan, version_of(it), object)) it = it->next;
  if (it != s->originals) s->next = it->next;
}

_waits_ enum outcome proofs_read(const struct transfer *key, struct key_history *target, bool all,
                                 char *why) {
  const struct plan *p = key->plan;
  struct search s = {key, &p->source->newest, p->source->newest.next, why};
  uint64_t count = 0;
  if (p->rules.target.exact) return OUTCOME_OK;
  list_foreach(it, &target->versions.newest) {
    struct copy_version *v = version_of(it);
    if (++count > 1 && newest_only(&p->rules)) break;
    if (v->marker) continue;
    const enum outcome outcome = all || plan_needs_stamp(p, v) ? proof_read(&s, v) : OUTCOME_OK;
    if (outcome) return outcome;
    search_advance(&s, v);
    if (!plan_can_start_at(p, v)) continue;
    history_cut(target, count);
    break;
  }
  return OUTCOME_OK;
}

_waits_ bool proof_current_is_copied(const struct transfer *key) {
  _cleanup_(lister_free) struct lister l = {key->source.store, key->source.key, .one_key = true};
  REQUEST call = {.key = key->target.key};
  char why[WHY_BYTES];
  const struct copy_version *newest = lister_next(&l, 1, why);
  if (!newest || newest->marker) return false;
  return request_send(key->target.store, REMOTE_HEAD, &call) &&
         slice_eq(stamp_bare(remote_call_answer(&call, FACT_STAMP)),
                  slice_str(align_stamp(newest).text));
}

/* Where a copy could have no stamp, only its date is known, and that is by the target's clock. */
_waits_ enum outcome proof_read_origin(struct transfer *t, struct copy_candidate *marker) {
  if (t->rules->target.exact || SITE_MUTANT(date_tells_origin)) return OUTCOME_OK;
  REQUEST call = request_for(&t->target);
  if (!request_send(t->target.store, REMOTE_HEAD, &call) && call.status != 400)
    return request_outcome(t->target.store, &call, t->why);
  const struct slice stamp = remote_call_answer(&call, FACT_STAMP);
  _cleanup_free_ char *text = stamp.len ? xmemdup(stamp.data, stamp.len) : nullptr;
  marker->hides.imported = text != nullptr;
  marker->hides.exact = text || proof_can_stamp(t->target.key, written(&call.answer_headers));
  if (text)
    marker->hides.time_ms = align_stamp_time_ms(text);
  else
    marker->hides.time_ms -= MIN(marker->hides.time_ms, t->rules->target.clock_ahead_ms);
  return OUTCOME_OK;
}

/* ---- a source whose list has other ETags than its reads, as SeaweedFS has ---- */

static bool copy_differs_only_in_etag(const struct plan *p, const struct copy_version *v) {
  const struct copy_version *copy =
      keeps_ids(&p->rules) ? versions_find(p->target, v->id) : versions_newest(p->target);
  return copy && copy->time_ms == v->time_ms && copy->size == v->size &&
         !slice_eq(copy->etag, v->etag);
}

/* Replaces `v` in its list. A read with another date is that of a later write, and is ignored. */
static _waits_ enum outcome etag_correct(const struct transfer *key, struct copy_version *v,
                                         char *why) {
  const struct copy_object o = object_of(&key->source, v);
  struct copy_version read = *v;
  uint64_t date_ms = 0;
  REQUEST call = request_for(&o);
  if (!request_send(o.store, REMOTE_HEAD, &call))
    return remote_call_may_pass(&call) ? request_outcome(o.store, &call, why) : OUTCOME_OK;
  read.etag = http_unquote(remote_call_answer(&call, "etag"));
  if (http_date_parse(remote_call_answer(&call, "last-modified"), &date_ms) < 0 ||
      date_ms / 1000 != v->time_ms / 1000 || etag_is_weak(read.etag))
    return OUTCOME_OK;
  struct copy_version *corrected = alloc_checked(version_clone(read));
  list_push_back(&v->link, &corrected->link);
  list_remove(&v->link);
  free(v);
  return OUTCOME_OK;
}

_waits_ enum outcome proofs_correct_etags(const struct transfer *key, struct key_history *source,
                                          bool after_mismatch, char *why) {
  if (key->source.store->ops->describe != copy_store_s3.describe || key->rules->source.kofn)
    return OUTCOME_OK;
  list_foreach_safe(it, &source->versions.newest) {
    struct copy_version *v = version_of(it);
    const bool in_doubt =
        (after_mismatch && version_is_null(v)) || copy_differs_only_in_etag(key->plan, v);
    const enum outcome outcome = in_doubt && !v->marker ? etag_correct(key, v, why) : OUTCOME_OK;
    if (outcome) return outcome;
  }
  return OUTCOME_OK;
}
