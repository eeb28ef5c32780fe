/* align.c: see align.h. */
#include "server/copy/format/align.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/util/site_mutant.h"

struct stamp align_stamp(const struct copy_version *original) {
  struct stamp stamp;
  snprintf(stamp.text, sizeof stamp.text, "%" PRIu64 "/%.*s/%.*s", original->time_ms,
           (int)original->id.len, (const char *)original->id.data, (int)original->etag.len,
           (const char *)original->etag.data);
  return stamp;
}

uint64_t align_stamp_time_ms(const char *stamp) {
  return strtoull(stamp, nullptr, 10);
}

/* The time is compared first only because that is faster. */
static bool stamp_names(const char *stamp, const struct copy_version *original) {
  return align_stamp_time_ms(stamp) == original->time_ms &&
         strcmp(stamp, align_stamp(original).text) == 0;
}

bool align_fits(const struct align_rules *rules, const struct copy_version *original,
                const struct copy_version *copy) {
  if (version_is_stand_in(copy) && !slice_eq(original->id, copy->id)) return false;
  /* A replica that was made before its source had versioning has an id of the target's own. */
  const bool renamed = version_is_null(original) &&
                       (copy->replica || slice_starts_with(copy->id, SLICE_LIT(ALIGN_NULL_PREFIX)));
  if (rules->by_id && !renamed && !slice_eq(original->id, copy->id)) return false;
  if (rules->by_id && !version_is_null(original)) return true;
  if (original->marker != copy->marker || original->size != copy->size) return false;
  const bool same_etag = slice_eq(original->etag, copy->etag);
  if (SITE_MUTANT(size_is_proof)) return true;
  if (rules->exact) return same_etag && original->time_ms == copy->time_ms;
  if (copy->stamp && stamp_names(copy->stamp, original)) return true;
  /* With another stamp it copies another write, unless the original was imported from this copy. */
  if (copy->stamp && !rules->newest_only) return same_etag && original->time_ms == copy->time_ms;
  /* Only its time tells a marker from an earlier one. */
  const uint64_t earliest_ms = original->time_ms + (copy->marker ? rules->ahead_ms : 0);
  return same_etag && copy->time_ms + rules->slack_ms >= earliest_ms;
}

/* A stamp is certain, so it outweighs any number of markers and objects that only look alike. */
static unsigned weight_of(const struct copy_version *copy) {
  return copy->stamp ? ALIGN_VERSIONS_MAX : 1;
}

void align_begin(struct align *a, const struct align_rules *rules, const struct list *newest,
                 uint64_t target_count) {
  *a = (struct align){.rules = *rules, .target_count = target_count};
  list_foreach(it, newest) a->count += a->count < MIN(target_count, ALIGN_VERSIONS_MAX);
  const struct list *it = newest->next;
  for (unsigned j = a->count; j > 0; j--, it = it->next) {
    a->target[j - 1] = version_of(it);
    a->weight += weight_of(version_of(it));
  }
}

static void align_add_by_id(struct align *a, const struct copy_version *original) {
  for (unsigned j = 0; j < a->count; j++) {
    if (!align_fits(&a->rules, original, a->target[j])) continue;
    if (a->reached && j < a->last) a->out_of_order = true;
    a->reached = a->seen;
    a->last = j;
  }
}

/* Returns the oldest object or marker that is not reordered yet, or NULL. */
static const struct copy_version *align_next(struct align *a, bool marker) {
  unsigned *at = &a->next[marker];
  while (*at < a->count && a->target[*at]->marker != marker) ++*at;
  return *at < a->count ? a->target[*at] : nullptr;
}

/* Returns true once every copy has its original, in an order that the times allow. */
static bool align_reorder(struct align *a, const struct copy_version *original) {
  const struct copy_version *copy = align_next(a, original->marker);
  const struct copy_version *other = align_next(a, !original->marker);
  if (!copy || !align_fits(&a->rules, original, copy)) return false;
  if (other && (other->time_ms < copy->time_ms || copy == a->target[a->count - 1])) return false;
  a->next[original->marker]++;
  a->reordered[a->reordered_count++] = copy;
  return a->reordered_count == a->count;
}

void align_add(struct align *a, const struct copy_version *original) {
  a->seen++;
  if (a->rules.by_id) {
    align_add_by_id(a, original);
    return;
  }
  const unsigned longest = a->common[a->count];
  if (longest < a->weight && a->target_count == a->count && align_reorder(a, original)) {
    memcpy(a->target, a->reordered, sizeof a->target);
    a->common[a->count] = a->weight;
    a->reached = a->seen;
    a->last = a->count - 1;
    return;
  }
  unsigned before = 0, best = 0, best_at = 0;
  for (unsigned j = 0; j < a->count; j++) {
    const unsigned with =
        align_fits(&a->rules, original, a->target[j]) ? before + weight_of(a->target[j]) : 0;
    if (with > best || (with == best && j + 1 + a->target_count - a->count <= a->seen)) {
      best = with;
      best_at = j;
    }
    before = a->common[j + 1];
    a->common[j + 1] = MAX(MAX(before, a->common[j]), with);
  }
  /* Of a long history we know only the newest, so there the count must decide among equals. */
  const bool counts = best > 0 && best == longest && a->target_count > a->count &&
                      best_at + 1 == a->count && a->seen <= a->target_count;
  if (best <= longest && !counts) return;
  a->reached = a->seen;
  a->last = best_at;
}

/* Returns where the search for an object's copy begins. The last pair has taken `below`. If that is
 * a marker, objects from the same tick of the target's clock may be listed above it. */
static unsigned object_search_start(const struct align *a, unsigned below, unsigned last_object) {
  unsigned j = below;
  while (j < last_object && a->target[j]->time_ms == a->target[below]->time_ms) j++;
  return j;
}

void align_pair(const struct align *a, const struct list *newest,
                const struct copy_version **copies) {
  uint64_t place = a->seen;
  unsigned below = a->reached ? a->last + 1 : 0, last_object = a->count;
  bool after_marker = false;
  list_foreach(it, newest) {
    const struct copy_version *original = version_of(it), **copy = copies++;
    if (place-- > a->reached) continue;
    /* A store may keep one of several markers in a row. The others must take no older one. */
    if (!a->rules.by_id && original->marker && after_marker && below &&
        !a->target[below - 1]->marker)
      continue;
    const bool passes_marker = !original->marker && below <= a->last;
    const unsigned start = passes_marker ? object_search_start(a, below, last_object) : below;
    for (unsigned j = a->rules.by_id ? a->count : start; j > 0 && !*copy; j--) {
      if (!align_fits(&a->rules, original, a->target[j - 1])) continue;
      *copy = a->target[j - 1];
      after_marker = original->marker;
      below = MIN(below, j - 1);
      if (!original->marker) last_object = j - 1;
    }
  }
}
