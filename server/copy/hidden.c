/* hidden.c: finds the replicas that MinIO accepts but does not list, so that no restore finds them.
 *
 * Any version of the key a hides a/b, whichever came first. Both questions are asked after the
 * write, so of two keys that are copied at the same time, at least one notices the other. */
#include "server/copy/transfer.h"

/* A list whose prefix begins inside the hidden folder may show the key, so each parent is asked
 * for instead. A HEAD tells a delete marker from a missing key only by a header. */
static _waits_ enum outcome parents_check(struct transfer *t) {
  const struct slice key = t->target.key;
  for (size_t len = 1; len < key.len; len++) {
    if (key.data[len] != '/') continue;
    REQUEST call = {.key = slice_of(key.data, len)};
    if (request_send(t->target.store, REMOTE_HEAD, &call) ||
        remote_call_answer(&call, "x-amz-delete-marker").len) {
      transfer_report(t, OUTCOME_UNLISTED, WHY_HIDDEN);
      break;
    }
    if (call_is_silent(&call)) return request_outcome(t->target.store, &call, t->why);
  }
  return OUTCOME_OK;
}

static _waits_ enum outcome children_report(struct transfer *t) {
  const struct slice key = t->source.key;
  _cleanup_free_ char *folder = xmemdup(key.data, key.len);
  folder[key.len] = '/';
  _cleanup_(lister_free) struct lister lister = {t->source.store, slice_of(folder, key.len + 1)};
  for (const struct copy_version *v; (v = lister_next(&lister, LIST_PAGE_MAX, t->why));) {
    struct key_report report = {0};
    struct transfer child = {t->copy, t->plan, t->rules, &report,
                             .source = {t->source.store, v->key, v->id, v->size, v}};
    if (!v->marker && v->key.data[v->key.len - 1] != '/')
      transfer_report(&child, OUTCOME_UNLISTED, WHY_HIDDEN);
  }
  return lister.outcome;
}

_waits_ enum outcome hidden_check(struct transfer *t) {
  const struct slice key = t->target.key;
  if (!t->copy->replica || !t->rules->target.minio || t->report->hiding_checked ||
      key.data[key.len - 1] == '/')
    return OUTCOME_OK;
  /* A walk's list has shown this key, and the walk visits its children too. */
  if (t->rules->stale && t->result == NOT_SENT) return OUTCOME_OK;
  enum outcome outcome = parents_check(t);
  if (!outcome && t->copy->mode == COPY_WRITE) outcome = children_report(t);
  t->report->hiding_checked = !outcome;
  return outcome;
}
