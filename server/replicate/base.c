/* base.c: lists buckets for their manifests, and chooses each point's manifests; see recorder.h.
 *
 *   a position in the journal -> list the bucket -> upload it in parts -> a later cut takes it
 *
 * Clients write meanwhile. Each of their changes gets a line after that position, and so corrects
 * the list. A full scan stands for changes without lines, and therefore needs a new base. */
#include "config/base/log_limit.h"
#include "config/util/site_mutant.h"
#include "server/replicate/shipper.h"
#include "server/replicate/state/damage.h"
#include "server/replicate/state/gate.h"
#include "server/replicate/task.h"

constexpr unsigned LISTS_AT_ONCE = 8;
constexpr uint64_t LIST_WAIT_MS = 5000; /* A slower list goes on, and joins a later point. */
constexpr uint64_t LIST_PAUSE_MS_MAX = 600000;
constexpr uint64_t POLL_MS = 20;
constexpr uint64_t CLOCK_SLACK_MS = 50;
/* A base is renewed when its deltas cost as much to read as it does, within these limits. */
constexpr uint64_t RENEW_WEIGHT_MIN = 100000;
constexpr uint64_t RENEW_WEIGHT_MAX = 5000000;

/* ---- which base counts ---- */

static bool base_is_valid(const json_t *base, const struct target *t, uint64_t lines_from) {
  return base && point_get(base, "from") >= lines_from &&
         (point_get(base, "scan") == target_scan_hash(t) || SITE_MUTANT(base_outlives_scan));
}

/* Returns the position since which the journal has had the line of every change. */
static uint64_t lines_from_of(const struct recorder *r, const json_t *point) {
  if (SITE_MUTANT(old_host_trusted)) return point_get(point, "lines_from");
  return MAX(r->record.lines_from ?: UINT64_MAX, point_get(point, "lines_from"));
}

static json_t *base_last(const struct recorder *r, const struct target *t) {
  return json_object_get(target_entry(t, r->last), "manifest");
}

bool base_is_ready(const struct recorder *r, const struct target *t) {
  const uint64_t lines_from = lines_from_of(r, r->last);
  return base_is_valid(t->base.made, t, lines_from) ||
         base_is_valid(base_last(r, t), t, lines_from);
}

static uint64_t base_ended_date(const struct target *t) {
  return date_of(t) - (now_of(t) - t->base.list.ended_ms);
}

json_t *base_manifest_new(const struct recorder *r, const struct target *t, const json_t *point) {
  const uint64_t lines_from = lines_from_of(r, point);
  const bool is_new = base_is_valid(t->base.made, t, lines_from) &&
                      (point_get(point, "time_ms") + CLOCK_SLACK_MS / 2 >= base_ended_date(t) ||
                       SITE_MUTANT(base_taken_early));
  json_t *base = is_new ? t->base.made : base_last(r, t);
  json_t *link = json_object_get(json_object_get(point, "deltas"), identity_of(&t->bucket).hex);
  if (!base_is_valid(base, t, lines_from)) return nullptr;
  json_t *manifest = alloc_checked(json_copy(base));
  if (section_link_of(link).until > point_get(base, "from"))
    json_object_set(manifest, "deltas", link);
  return manifest;
}

/* ---- listing ---- */

struct listing {
  struct recorder *recorder;
  struct target *target;
  json_t *base;
};

static _waits_ int part_upload(const struct listing *l, struct byte_writer *text, char *why) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = SIZE_MAX};
  const struct point_place place = site_point_place(l->target->site);
  json_t *parts = json_object_get(l->base, "parts");
  const struct point_key key =
      manifest_base_key(&place, point_get(l->base, "slot"), json_array_size(parts));
  json_array_append_new(parts, json_integer((json_int_t)manifest_seal(&place, text, &w)));
  text->len = 0;
  return site_point_put(l->target->site, key, &w, nullptr, why);
}

static struct manifest_line line_of_item(const struct object_version_item *item) {
  return (struct manifest_line){item->key,
                                item->keep ? item->foreign_id : SLICE_LIT(""),
                                item->op_id,
                                item->marker ? LINE_MARKER : LINE_OBJECT,
                                !item->keep,
                                item->replica,
                                item->mtime_ms,
                                item->marker ? 0 : item->size,
                                item->marker ? 0 : line_etag_hash(item->etag)};
}

/* The list has the order of the lines, except that a "null" version must wait for its key's end. */
static _waits_ int versions_upload(const struct listing *l, char *why) {
  const struct bucket_info bucket = l->target->bucket;
  _cleanup_(iter_free) struct iter it = {l->target->site->o, &bucket, .page_items = 1000};
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = SIZE_MAX};
  _cleanup_free_ struct manifest_line *last = nullptr, *null = nullptr;
  uint64_t count = 0;
  int err = 0;
  for (const struct object_version_item *item = iter_next_version(&it);
       err == 0 && it.err == 0 && (item || null);) {
    struct manifest_line *line;
    if (null && (!item || !slice_eq(item->key, null->key))) {
      line = TAKE(null);
    } else {
      const struct manifest_line listed = line_of_item(item);
      line = line_clone(&listed);
      item = iter_next_version(&it);
      if (line->is_null) { /* If it was replaced between two pages, a delta has its line. */
        free(null);
        null = line;
        continue;
      }
    }
    line_put(&text, line, last ? last->key : SLICE_LIT(""));
    free(last);
    last = line;
    count++;
    if (text.len > manifest_limits.part_bytes) err = part_upload(l, &text, why);
  }
  point_set(l->base, "versions", count);
  if (err < 0 || it.err < 0) return err < 0 ? err : it.err;
  return text.len ? part_upload(l, &text, why) : 0;
}

/* Returns 1 if a scan leaves no replica current that the bucket lacks, 0, or an error. It spares
 * those of an earlier writer, and of what damage may have taken. */
static _waits_ int copy_is_whole(const struct target *t) {
  const struct bucket_info bucket = t->bucket;
  const struct site_gate after_other_writer = {.generation.number = 2};
  const int damaged = damage_since(t->site->o, 0);
  if (damaged) return MIN(damaged, 0);
  if (t->copy.complete) return 1;
  return whole_bucket_find(t->site->o, &after_other_writer, &bucket, t->to.name);
}

static _waits_ void base_list(void *arg) {
  const struct listing l = *(struct listing *)arg;
  json_auto_t *base = json_incref(l.base);
  struct target *t = l.target;
  char why[WHY_BYTES] = "";
  uint64_t from = 0;
  schedule_begin(&t->base.list);
  l.recorder->lists++;
  int err = journal_store(t->site, SLICE_LIT(""), &from);
  if (err == 0) err = versions_upload(&l, why);
  if (err == 0) err = copy_is_whole(t);
  if (err == 0) json_object_set(base, "whole", json_false());
  point_set(base, "from", from);
  if (err >= 0) err = fiber_sleep(CLOCK_SLACK_MS);
  l.recorder->lists--;
  schedule_end(&t->base.list);
  if (err < 0 && !fiber_cancelled())
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "replicate",
                "bucket %s: cannot store its manifest for %s: %s", t->bucket.name, t->to.name,
                why[0] ? why : err_words(err));
  if (err < 0) return;
  t->base.made = TAKE(base);
  t->base.list.attempts = 0;
  l.recorder->again_ms = 0;
}

/* ---- scheduling ---- */

static bool base_is_old(const struct recorder *r, const json_t *base) {
  const json_t *link = json_object_get(base, "deltas");
  const uint64_t versions = point_get(base, "versions"), weight = point_get(base, "weight");
  return link && (r->record.drafts > point_get(base, "number") + DELTA_NAMES / 2 ||
                  section_link_of(link).weight >
                      weight + MIN(MAX(versions, RENEW_WEIGHT_MIN), RENEW_WEIGHT_MAX));
}

/* Forgets a base that a point has taken or that none can take. Returns whether one is due. */
static bool base_follow(const struct recorder *r, struct target *t) {
  const json_t *last = base_last(r, t);
  const bool is_taken = last && point_get(last, "from") == point_get(t->base.made, "from");
  t->base.is_wanted &= !is_taken;
  if (is_taken || !base_is_valid(t->base.made, t, lines_from_of(r, r->last)))
    json_decref(TAKE(t->base.made));
  return t->copy.backup && target_is_ready(t) && !t->base.made &&
         schedule_is_due(&t->base.list, now_of(t), 0, LIST_PAUSE_MS_MAX) &&
         (t->base.is_wanted || !base_is_ready(r, t) || base_is_old(r, last));
}

/* Returns a flag for each slot, which is set if the last point or the next one may need its base.
 * So those are never noncurrent, and a slot that no bucket needs is used again. */
static bool *slots_new(const struct shipper *s) {
  json_t *buckets = json_object_get(s->recorder.last, "buckets"), *entry;
  size_t count = json_object_size(buckets) + 1;
  const char *hex;
  list_foreach(it, &s->targets) count++;
  bool *used = xcalloc(count + 1, sizeof *used);
  json_object_foreach(buckets, hex, entry) {
    const json_t *base = json_object_get(entry, "manifest");
    used[base ? MIN(point_get(base, "slot"), count) : count] = true;
  }
  targets_foreach(t, &s->targets) {
    if (t->base.made || t->base.list.running) used[MIN(t->base.slot, count)] = true;
  }
  return used;
}

/* Only a scan that this release has made has marked all the replicas that a whole bucket lacks. */
static void base_start(struct shipper *s, struct target *t, uint64_t slot) {
  struct recorder *r = &s->recorder;
  const json_t *old = target_entry(t, r->last);
  const bool whole = point_get(old, "scan") != target_scan_hash(t) ||
                     json_is_true(json_object_get(json_object_get(old, "manifest"), "whole"));
  json_auto_t *base = alloc_checked(json_pack("{s:[], s:b}", "parts", "whole", whole));
  const json_t *link =
      json_object_get(json_object_get(r->last, "deltas"), identity_of(&t->bucket).hex);
  point_set(base, "slot", t->base.slot = slot);
  point_set(base, "scan", target_scan_hash(t));
  point_set(base, "number", r->record.drafts);
  point_set(base, "weight", section_link_of(link).weight);
  t->base.is_due = false;
  (void)!fiber_start(fiber_env(), &t->fibers, "replicate base", base_list,
                     &(struct listing){r, t, base});
}

/* Starts the lists that have room. Returns whether a bucket that has no base still waits for one
 * that has begun since `began_ms`. */
static bool bases_start(struct shipper *s, uint64_t began_ms) {
  _cleanup_free_ bool *used = nullptr;
  uint64_t slot = 0;
  bool awaits = false;
  targets_foreach(t, &s->targets) {
    t->base.is_due = t->base.is_due && target_is_ready(t);
    if (t->base.is_due && s->recorder.lists < LISTS_AT_ONCE) {
      if (!used) used = slots_new(s);
      while (used[slot]) slot++;
      t->base.began_ms = now_of(t);
      base_start(s, t, slot++);
    }
    awaits |= (t->base.is_due || (t->base.list.running && t->base.began_ms >= began_ms)) &&
              !base_is_ready(&s->recorder, t);
  }
  return awaits;
}

_waits_ void bases_make(struct shipper *s) {
  struct recorder *r = &s->recorder;
  const uint64_t began_ms = env_now_ms(fiber_env());
  targets_foreach(t, &s->targets) {
    t->base.list.at_once |= r->asked;
    t->base.is_due = base_follow(r, t);
  }
  while (bases_start(s, began_ms) && env_now_ms(fiber_env()) < began_ms + LIST_WAIT_MS)
    if (fiber_sleep(POLL_MS) < 0) return;
  if (SITE_MUTANT(base_taken_early)) return;
  /* The next cut must follow all changes that such a base may have seen. */
  targets_foreach(t, &s->targets) {
    if (t->base.made && !base_is_valid(base_last(r, t), t, lines_from_of(r, r->last)))
      s->site.cut.newest_ms = MAX(s->site.cut.newest_ms, base_ended_date(t));
  }
}
