/* align.c: see align.h. */
#include "server/copy/format/align.h"

#include "server/copy/format/facts.h"

bool align_fits(const struct align_rules *rules, const struct version *original,
                const struct version *copy) {
  /* A replica that was made before its source had versioning has an id of the target's own. */
  const bool renamed = version_is_null(original) &&
                       (copy->replica || slice_starts_with(copy->id, SLICE_LIT(ALIGN_NULL_PREFIX)));
  if (rules->by_id && !renamed && !slice_eq(original->id, copy->id)) return false;
  if (rules->by_id && !version_is_null(original)) return true;
  if (original->marker != copy->marker || original->size != copy->size) return false;
  const bool same_etag = slice_eq(original->etag, copy->etag);
  if (rules->exact) return same_etag && original->time_ms == copy->time_ms;
  if (copy->time_ms + rules->slack_ms < original->time_ms) return false;
  /* The copy may have been cut into other parts. */
  return same_etag || rules->any_etag ||
         (etag_parts(copy->etag) && etag_parts(copy->etag) != etag_parts(original->etag));
}

void align_begin(struct align *a, const struct align_rules *rules, const struct list *newest,
                 uint64_t target_count) {
  *a = (struct align){.rules = *rules, .target_count = target_count};
  list_foreach(it, newest) a->count += a->count < ALIGN_VERSIONS_MAX;
  const struct list *it = newest->next;
  for (unsigned j = a->count; j > 0; j--, it = it->next) a->target[j - 1] = version_of(it);
}

static void align_add_by_id(struct align *a, const struct version *original) {
  for (unsigned j = 0; j < a->count; j++) {
    if (!align_fits(&a->rules, original, a->target[j])) continue;
    if (a->reached && j < a->last) a->out_of_order = true;
    a->reached = a->seen;
    a->last = j;
  }
}

/* Returns the oldest object or marker that is not reordered yet, or NULL. */
static const struct version *align_next(struct align *a, bool marker) {
  unsigned *at = &a->next[marker];
  while (*at < a->count && a->target[*at]->marker != marker) ++*at;
  return *at < a->count ? a->target[*at] : NULL;
}

/* Returns true once every copy has its original, in an order that the times allow. */
static bool align_reorder(struct align *a, const struct version *original) {
  const struct version *copy = align_next(a, original->marker);
  const struct version *other = align_next(a, !original->marker);
  if (!copy || !align_fits(&a->rules, original, copy)) return false;
  if (other && (other->time_ms < copy->time_ms || copy == a->target[a->count - 1])) return false;
  a->next[original->marker]++;
  a->reordered[a->reordered_count++] = copy;
  return a->reordered_count == a->count;
}

void align_add(struct align *a, const struct version *original) {
  a->seen++;
  if (a->rules.by_id) {
    align_add_by_id(a, original);
    return;
  }
  const unsigned longest = a->common[a->count];
  if (longest < a->count && a->target_count == a->count && align_reorder(a, original)) {
    memcpy(a->target, a->reordered, sizeof a->target);
    a->common[a->count] = (uint16_t)a->count;
    a->reached = a->seen;
    a->last = a->count - 1;
    return;
  }
  unsigned before = 0, best = 0, best_at = 0;
  for (unsigned j = 0; j < a->count; j++) {
    const unsigned with = align_fits(&a->rules, original, a->target[j]) ? before + 1 : 0;
    if (with > best || (with == best && j + 1 + a->target_count - a->count <= a->seen)) {
      best = with;
      best_at = j;
    }
    before = a->common[j + 1];
    a->common[j + 1] = (uint16_t)MAX(MAX(before, a->common[j]), with);
  }
  /* Of a long history we know only the newest, so there the count must decide among equals. */
  const bool counts = best > 0 && best == longest && a->target_count > a->count &&
                      best_at + 1 == a->count && a->seen <= a->target_count;
  if (best <= longest && !counts) return;
  a->reached = a->seen;
  a->last = best_at;
}

void align_pair(const struct align *a, struct list *newest) {
  uint64_t place = a->seen;
  unsigned below = a->reached ? a->last + 1 : 0;
  bool after_marker = false;
  list_foreach(it, newest) {
    struct version *original = version_of(it);
    original->peer = NULL;
    if (place-- > a->reached) continue;
    /* A store may keep one of several markers in a row. The others must take no older one. */
    if (!a->rules.by_id && original->marker && after_marker && below &&
        !a->target[below - 1]->marker)
      continue;
    for (unsigned j = a->rules.by_id ? a->count : below; j > 0 && !original->peer; j--) {
      if (!align_fits(&a->rules, original, a->target[j - 1])) continue;
      original->peer = a->target[j - 1];
      after_marker = original->marker;
      below = j - 1;
    }
  }
}
