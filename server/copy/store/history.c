/* history.c: reads a backup bucket as its source was at some time; see history.h.
 *
 * It filters the lists of s3.c. What a page has shown of its last key travels to the next page in
 * the first character of the place's id. */
#include "server/s3/history/history.h"

#include "config/util/site_mutant.h"
#include "server/copy/store/history.h"
#include "server/copy/store/request.h"

#define PAGE_VERSIONS 100

enum above {
  ABOVE_NO_NULL = 'a',
  ABOVE_NULL,   /* A "null" version has replaced all those beneath it. */
  ABOVE_DELETE, /* A DELETE without versioning also covers what clients have written here. */
};

static struct copy_history *history_of(const struct copy_store *s) {
  return container_of(s->ops, struct copy_history, ops);
}

static _waits_ enum outcome view_survey(struct copy_store *s, struct slice prefix,
                                        struct store_traits *traits, char *why) {
  struct copy_history *h = history_of(s);
  s->marks_imports = s->lists_history = true;
  s->needs_acls = false;
  s->at_ms = h->at_ms;
  const enum outcome outcome = copy_store_s3.survey(s, prefix, traits, why);
  if (!outcome) h->recorded = traits->history;
  return outcome;
}

static bool is_shown(struct copy_history *h, const struct copy_version *v, enum above *above) {
  const uint64_t arrived_ms = v->arrived_ms ? v->arrived_ms : v->time_ms;
  if (version_is_stand_in(v) || v->lost) return false;
  if (h->at_ms && arrived_ms > (v->replica ? h->at_ms : MAX(h->at_ms, h->clients_ms))) {
    h->later_replicas += v->replica;
    if (v->time_ms <= h->at_ms) h->late_ms = MAX(h->late_ms, arrived_ms);
    return false;
  }
  h->has_client_deletions |= v->marker && !v->replica;
  if (!version_copies_null(v)) return v->replica || *above != ABOVE_DELETE;
  const bool replaced = *above != ABOVE_NO_NULL && !SITE_MUTANT(replaced_null_restored);
  const bool deletes = v->unnamed && v->marker;
  *above = deletes || *above == ABOVE_DELETE ? ABOVE_DELETE : ABOVE_NULL;
  return !replaced && !deletes;
}

static _waits_ enum outcome view_list(struct copy_store *s, struct slice prefix,
                                      const struct place *from, unsigned count_max,
                                      struct page *ret_page, char *why) {
  const struct place place = {from->key, from->id ? from->id + 1 : nullptr};
  enum above above = from->id ? (enum above)from->id[0] : ABOVE_NO_NULL;
  struct slice key = slice_str(from->key);
  _cleanup_(versions_free) struct list hidden;
  list_init(&hidden);
  const enum outcome outcome = copy_store_s3.list(s, prefix, &place, count_max, ret_page, why);
  if (outcome) return outcome;
  list_foreach_safe(it, &ret_page->versions) {
    struct copy_version *v = version_of(it);
    if (!slice_eq(v->key, key)) above = ABOVE_NO_NULL;
    key = v->key;
    if (!is_shown(history_of(s), v, &above)) {
      list_remove(it);
      list_push_back(&hidden, it);
    } else if (version_copies_null(v)) {
      v->stored_id = v->id;
      v->id = SLICE_LIT("null");
    }
  }
  if (!ret_page->next.id) return OUTCOME_OK;
  _cleanup_free_ char *id = ret_page->next.id;
  ret_page->next.id = xcalloc(1, strlen(id) + 2);
  snprintf(ret_page->next.id, strlen(id) + 2, "%c%s", above, id);
  return OUTCOME_OK;
}

static _waits_ enum outcome listed_find(const struct copy_object *o, char *why) {
  _cleanup_(place_free) struct place place = {0};
  do {
    struct page page;
    bool found = false;
    const enum outcome outcome = view_list(o->store, o->key, &place, PAGE_VERSIONS, &page, why);
    if (outcome == OUTCOME_INCONSISTENT) return explain(outcome, why, WHY_NOT_AS_LISTED);
    if (outcome) return outcome;
    list_foreach(it, &page.versions) {
      found |= slice_eq(version_of(it)->key, o->key) && slice_eq(version_of(it)->id, o->id);
    }
    place_free(&place);
    if (page.truncated) place_set(&place, slice_str(page.next.key), slice_str(page.next.id));
    page_free(&page);
    if (found) return OUTCOME_OK;
  } while (slice_eq(slice_str(place.key), o->key));
  return explain(OUTCOME_GONE, why, "the source did not have it at that time");
}

static _waits_ enum outcome view_exists(const struct copy_object *o, char *why) {
  if (!o->store->traits.history || slice_eq(o->id, SLICE_LIT("null"))) return listed_find(o, why);
  REQUEST call = request_for(&(struct copy_object){o->store, o->key, o->id});
  remote_call_header(&call, S3_HISTORY_EXISTS, SLICE_LIT("true"));
  return request_send(o->store, REMOTE_HEAD, &call) ? OUTCOME_OK
                                                    : request_outcome(o->store, &call, why);
}

struct copy_store_ops copy_history_ops(void) {
  struct copy_store_ops ops = copy_store_s3;
  ops.survey = view_survey;
  ops.list = view_list;
  ops.exists = view_exists;
  return ops;
}
