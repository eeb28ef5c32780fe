/* rules.c: see rules.h. */
#include "server/import/rules.h"

#include <stdlib.h>

#include "server/catalog/plan.h"

#define ONLY_COMPARES "--verify only compares, and cannot be used with "

constexpr uint64_t KEYS_FEW = 10; /* Fewer deletions are ordinary, unless they empty a bucket. */

const char *import_options_conflict(const struct import_options *o) {
  const bool verifies = o->verify || o->verify_bytes;
  if ((o->finish || o->reopen) && (o->plan || o->repair))
    return "--finish and --reopen cannot be used with --plan or --repair";
  if (o->finish) return nullptr;
  if (verifies && o->reopen) return ONLY_COMPARES "--reopen";
  if (verifies && o->plan) return ONLY_COMPARES "--plan";
  if (verifies && o->deletes) return ONLY_COMPARES "--delete";
  if (verifies && o->force) return ONLY_COMPARES "--force";
  if (o->repair && (verifies || o->plan || o->deletes || o->force))
    return "--repair cannot be used with --plan, --verify, --delete or --force";
  /* The word would pass for a missing drive. */
  for (unsigned i = 0; o->verify && i < o->drive_count; i++)
    if (strcmp(o->drives[i], "bytes") == 0)
      return "write --verify=bytes, or ./bytes for a drive of that name";
  return nullptr;
}

int import_exit_status(const struct import_options *o, const struct import_result *result) {
  if (o->in_place) return CMD_OK;
  return result->findings || (o->plan && result->space.verdict != IMPORT_FITS) ? CMD_FAILED
                                                                               : CMD_OK;
}

bool import_finding_is_of_server(const struct import_finding *f) {
  return strcmp(f->noun, "bucket") == 0 && strcmp(f->name, "*") == 0;
}

/* A start on MinIO's volume asks only if data or a protection might be lost. */
enum import_finding_kind import_left_kind(const struct import_options *o,
                                          const struct import_finding *f, bool is_minor) {
  const bool is_settled = o->has_served && import_finding_is_of_server(f);
  return o->in_place && (is_settled || is_minor) ? IMPORT_NOTE : IMPORT_LEFT;
}

struct import_space import_space_judge(const json_t *summary, long long needed_bytes) {
  struct import_space space = {IMPORT_SPACE_UNKNOWN, MAX(needed_bytes, 0),
                               number_of(summary, "free_bytes")};
  const bool is_upper_bound = json_is_null(json_object_get(summary, "usable_bytes")) &&
                              json_is_integer(json_object_get(summary, "used_bytes"));
  if (!json_is_integer(json_object_get(summary, "free_bytes"))) return space;
  if (space.needed_bytes > space.free_bytes)
    space.verdict = IMPORT_DOES_NOT_FIT;
  else if (!is_upper_bound)
    space.verdict = IMPORT_FITS;
  return space;
}

/* Buckets that free more than they need go first, the smallest need first. The others follow with
 * the largest gain first. No other order needs less free space. */
static int step_order(const void *left, const void *right) {
  const struct import_step *a = left, *b = right;
  const bool a_gains = a->freed_bytes >= a->needed_bytes,
             b_gains = b->freed_bytes >= b->needed_bytes;
  const long long ahead = a_gains != b_gains ? b_gains - a_gains
                          : a_gains          ? a->needed_bytes - b->needed_bytes
                                             : b->freed_bytes - a->freed_bytes;
  return ahead ? (ahead > 0) - (ahead < 0) : strcmp(a->bucket, b->bucket);
}

long long import_steps_sort(struct import_step *steps, size_t count) {
  long long taken = 0, peak = 0;
  qsort(steps, count, sizeof *steps, step_order);
  for (const struct import_step *s = steps; s < steps + count; s++) {
    peak = MAX(peak, taken + s->needed_bytes);
    taken += s->needed_bytes - s->freed_bytes;
  }
  return peak;
}

bool import_deletion_is_drastic(uint64_t keys, uint64_t gone, bool of_folder) {
  return 2 * gone > keys && (gone >= KEYS_FEW || (!of_folder && gone == keys));
}

bool import_change_may_grant_or_expire(const json_t *change) {
  static const char *const risky[] = {"policy", "acl", "grants", "cors", "lifecycle"};
  for (size_t i = 0; i < ARRAY_LEN(risky); i++)
    if (catalog_change_has(change, risky[i])) return true;
  return catalog_change_section(change) != CATALOG_BUCKETS;
}

/* kofn itself refuses what was deleted within purge_after. Half of that allows for wrong clocks. */
enum import_absence import_absence_judge(const struct import_gap *gap, uint64_t time_ms,
                                         bool is_marked) {
  const bool is_old = time_ms < gap->restored_ms ||
                      MAX(time_ms, gap->created_ms) + gap->purge_after_ms / 2 <= gap->now_ms;
  if (!is_marked && gap->has_caught_up) return IMPORT_IS_NEW;
  if (!is_old) return IMPORT_IS_GUARDED;
  return !is_marked && time_ms > gap->new_after_ms ? IMPORT_COUNTS_AS_NEW : IMPORT_IS_HELD_BACK;
}
