/* story_lifecycle.c: nothing is deleted that no rule selects, and what a rule selects goes.
 *
 * Each prefix has one rule, which an operator enables and disables. The client writes, and lists
 * the bucket in between. For whatever has gone from the list there must have been a moment when it
 * was due, unlocked and selected by an enabled rule. The check has its own arithmetic. */
#include "tests/sites/story.h"

#define SIZE_LIMIT 100
#define BULK_OBJECTS 80
#define BULK_SERIAL 24 /* A pass that has deleted fewer has not begun its batches. */
#define BULK_BATCH 64
#define UPLOADS_MAX 64

enum rule_kind { BY_AGE, BY_TAG, BY_SIZE, NONCURRENT, UPLOADS, DISABLED, BULK, RULES };

static struct rule {
  const char *prefix;
  unsigned days;
  bool enabled;      /* as last sent */
  uint64_t until_ms; /* It has certainly been disabled since then. */
} rules[RULES + 1] = {{"age/"}, {"tag/"}, {"size/"}, {"old/"}, {"up/"}, {"off/"}, {"bulk/"}, {""}};

static unsigned kept_versions; /* NewerNoncurrentVersions */
static bool rules_in_doubt;    /* A change without an answer may still take effect. */
static struct bucket bucket;
static struct listing listing;
static enum { UNSEEN, STORED, GONE } states[WRITES_MAX];
#define STATE(w) states[(w) - bucket.writes]

static struct upload {
  struct text key, id;
  uint64_t began_ms;
  bool gone;
} uploads[UPLOADS_MAX];
static unsigned upload_count;

/* ---- the rules ---- */

/* Returns RULES, which is never enabled, if no rule has the key's prefix. */
static enum rule_kind rule_of(const char *key) {
  enum rule_kind kind = 0;
  while (!slice_starts_with(slice_str(key), slice_str(rules[kind].prefix))) kind++;
  return kind;
}

static struct text rule_xml(enum rule_kind kind) {
  const struct rule *r = &rules[kind];
  struct text filter = text("<Prefix>%s</Prefix>", r->prefix), keep = {""};
  struct text action = text("<Expiration><Days>%u</Days></Expiration>", r->days);
  if (kind == BY_TAG)
    filter = text("<And>%s<Tag><Key>t</Key><Value>1</Value></Tag></And>", filter.s);
  if (kind == BY_SIZE)
    filter = text("<And>%s<ObjectSizeGreaterThan>%d</ObjectSizeGreaterThan></And>", filter.s,
                  SIZE_LIMIT);
  if (kept_versions)
    keep = text("<NewerNoncurrentVersions>%u</NewerNoncurrentVersions>", kept_versions);
  if (kind == NONCURRENT)
    action = text(
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
        "<NoncurrentVersionExpiration><NoncurrentDays>%u</NoncurrentDays>%s"
        "</NoncurrentVersionExpiration>",
        r->days, keep.s);
  if (kind == UPLOADS)
    action = text(
        "<AbortIncompleteMultipartUpload><DaysAfterInitiation>%u</DaysAfterInitiation>"
        "</AbortIncompleteMultipartUpload>",
        r->days);
  return text("<Rule><Filter>%s</Filter><Status>%s</Status>%s</Rule>", filter.s,
              r->enabled ? "Enabled" : "Disabled", action.s);
}

static _waits_ void rules_send(void) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = BODY_BYTES_MAX};
  put_bytes(&xml, SLICE_LIT("<LifecycleConfiguration>"));
  for (enum rule_kind kind = 0; kind < RULES; kind++) {
    if (rules[kind].enabled) rules[kind].until_ms = NEVER;
    if (rules[kind].enabled) TRACE("%s expires in %u days", rules[kind].prefix, rules[kind].days);
    if (rules[kind].enabled || kind != BULK) put_bytes(&xml, slice_str(rule_xml(kind).s));
  }
  put_bytes(&xml, SLICE_LIT("</LifecycleConfiguration>"));
  const struct request put = {SITE_MAIN, "PUT", "/expiring?lifecycle", {xml.data, xml.len}};
  for (uint64_t waited_ms = 0; request_once(&put, nullptr) != 200; rules_in_doubt = true)
    retry_pause(&waited_ms, put.target);
  for (struct rule *r = rules; r < rules + RULES; r++)
    if (!r->enabled && !rules_in_doubt) r->until_ms = MIN(r->until_ms, now_ms());
}

/* ---- what may go ---- */

/* Returns whether the rule's days were over before both the rule and `until_ms` ended. One clock
 * has dated the write, and another has judged it. */
static bool was_due(enum rule_kind kind, uint64_t since_ms, uint64_t until_ms) {
  const uint64_t last_ms = MIN(MIN(now_ms(), until_ms), rules[kind].until_ms);
  return since_ms + rules[kind].days * LIFECYCLE_DAY_MS <= last_ms + 2 * world.skew_max_ms;
}

static bool may_expire(const struct write *w) {
  const enum rule_kind kind = rule_of(w->key);
  if (kind == NONCURRENT || kind == UPLOADS) return false;
  if (kind == BY_SIZE && w->size <= SIZE_LIMIT) return false;
  if (kind == BY_TAG && !w->tagged && w->retag.began_ms == NEVER) return false;
  return was_due(kind, w->timing.began_ms, kind == BY_TAG && w->tagged ? w->retag.acked_ms : NEVER);
}

static bool may_follow(const struct write *later, const struct write *w) {
  return later != w && strcmp(later->key, w->key) == 0 && !write_precedes(later, w);
}

static bool entry_is(const struct entry *e, const struct write *w) {
  return strcmp(e->key, w->key) == 0 &&
         (w->is_delete ? strcmp(e->id, w->id) : strcmp(e->etag, w->etag)) == 0;
}

static bool is_listed(const struct write *w) {
  FOR_ENTRIES(e, &listing) {
    if (entry_is(e, w)) return true;
  }
  return false;
}

static bool is_current(const struct write *w) {
  FOR_ENTRIES(e, &listing) {
    if (e->latest && entry_is(e, w)) return true;
  }
  return false;
}

static bool key_is_readable(const char *key) {
  FOR_ENTRIES(e, &listing) {
    if (e->latest && !e->marker && strcmp(e->key, key) == 0) return true;
  }
  return false;
}

/* `w` is the last acknowledged write of a key that now holds nothing. */
static void expiry_justify(const struct write *w) {
  FOR_WRITES(other, &bucket) {
    if ((other == w || may_follow(other, w)) && (other->is_delete || may_expire(other))) return;
  }
  run_fail("%s has expired after %llu ms, but no rule selects it", write_name(&bucket, w).s,
           (unsigned long long)(now_ms() - w->timing.began_ms));
}

static void erasure_justify(const struct write *w) {
  uint64_t noncurrent_ms = now_ms();
  unsigned newer = 0, older = 0;
  FOR_WRITES(other, &bucket) {
    older += write_precedes(other, w) && other->timing.acked_ms != NEVER && is_listed(other);
    newer += may_follow(other, w);
    if (may_follow(other, w)) noncurrent_ms = MIN(noncurrent_ms, other->timing.began_ms);
  }
  if (w->locked_until_ms > now_ms() + world.skew_max_ms)
    run_fail("%s is deleted although it is locked", write_name(&bucket, w).s);
  if (w->is_delete && !older) return;
  if (rule_of(w->key) != NONCURRENT || newer <= kept_versions ||
      !was_due(NONCURRENT, noncurrent_ms, NEVER))
    run_fail("the version of %s is deleted, but no rule selects it", write_name(&bucket, w).s);
  COUNT(noncurrent);
}

static unsigned successors_count(const struct write *w) {
  unsigned count = 0;
  FOR_WRITES(later, &bucket) count += write_precedes(w, later) && STATE(later) == STORED;
  return count;
}

static bool is_last(const struct write *w) {
  FOR_WRITES(later, &bucket) {
    if (write_precedes(w, later) && later->timing.acked_ms != NEVER) return false;
  }
  return w->timing.acked_ms != NEVER;
}

static _waits_ void objects_check(void) {
  static bool expired[WRITES_MAX];
  const bool faulty = world.faulty;
  listing_read(&bucket, "versions", &listing);
  FOR_WRITES(w, &bucket) {
    const bool listed = is_listed(w);
    /* Without a quorum, a list also shows the noncurrent versions that it cannot decide. */
    const bool decided = faulty ? is_current(w) : listed;
    if (STATE(w) == UNSEEN && (decided || w->timing.acked_ms != NEVER)) STATE(w) = STORED;
    if (STATE(w) == STORED && !listed) {
      if (bucket.versioned) erasure_justify(w);
      STATE(w) = GONE;
    }
    if (expired[w - bucket.writes] || w->is_delete || key_is_readable(w->key) || !is_last(w))
      continue;
    expiry_justify(w);
    expired[w - bucket.writes] = true;
    COUNT(expiries);
  }
}

static _waits_ void uploads_check(void) {
  listing_read(&bucket, "uploads", &listing);
  for (struct upload *u = uploads; u < uploads + upload_count; u++) {
    bool listed = false;
    FOR_ENTRIES(e, &listing) listed |= strcmp(e->id, u->id.s) == 0;
    if (listed || u->gone) continue;
    if (rule_of(u->key.s) != UPLOADS || !was_due(UPLOADS, u->began_ms, NEVER))
      run_fail("the upload of %s is aborted, but no rule selects it", u->key.s);
    u->gone = true;
    COUNT(aborts);
  }
}

/* ---- what must go ---- */

static bool must_go(const struct write *w) {
  const enum rule_kind kind = rule_of(w->key);
  if (kind == NONCURRENT)
    return STATE(w) == STORED && w->locked_until_ms != NEVER && successors_count(w) > kept_versions;
  const bool tagged = w->tagged ? w->retag.began_ms == NEVER : w->retag.acked_ms != NEVER;
  return is_current(w) && (kind == BY_AGE || (kind == BY_TAG && tagged) ||
                           (kind == BY_SIZE && w->size > SIZE_LIMIT));
}

/* Checks the bucket, and returns a key that a rule has yet to deal with, or NULL. */
static _waits_ const char *pending_find(void) {
  uploads_check();
  objects_check();
  FOR_WRITES(w, &bucket) {
    if (must_go(w)) return w->key;
  }
  for (const struct upload *u = uploads; u < uploads + upload_count; u++)
    if (!u->gone && rule_of(u->key.s) == UPLOADS) return u->key.s;
  return nullptr;
}

/* ---- the client ---- */

static _waits_ void object_write(void) {
  static const char *const keys[] = {"age/a", "age/b", "size/a", "size/b", "old/a", "old/a",
                                     "old/a", "old/b", "old/b",  "up/a",   "off/a", "age"};
  const struct text key = chance(0.2) ? text("tag/%u", bucket.count) : text("%s", PICK(keys));
  struct write *w = write_new(&bucket, key.s, SIZE_LIMIT + below(2));
  w->tagged = chance(0.6);
  w->is_delete = bucket.versioned && rule_of(key.s) == NONCURRENT && chance(0.3);
  if (bucket.locks && !w->is_delete && chance(0.4))
    w->locked_until_ms = chance(0.3) ? NEVER : now_ms() + 3 * LIFECYCLE_DAY_MS;
  write_send(&bucket, w);
}

static _waits_ void client_act(void) {
  if (chance(0.06)) {
    rules[below(DISABLED)].enabled ^= true;
    rules_send();
  } else if (chance(0.12) && upload_count < UPLOADS_MAX) {
    struct upload *u = &uploads[upload_count];
    u->key = text("%s/%u", chance(0.6) ? "up" : "age", upload_count);
    u->began_ms = now_ms();
    u->id = upload_begin(&bucket, u->key.s, nullptr);
    upload_count += u->id.s[0] != 0;
  } else {
    object_write();
  }
  FOR_WRITES(w, &bucket) {
    if (rule_of(w->key) == BY_TAG && chance(0.08)) write_retag(&bucket, w);
  }
}

static _waits_ unsigned bulk_count(void) {
  unsigned count = 0;
  objects_check();
  FOR_ENTRIES(e, &listing) count += rule_of(e->key) == BULK && e->latest && !e->marker;
  return count;
}

/* A slow pass has listed many objects that are due. A client overwrites some of them, and then the
 * rule is removed. Only the deletions that are under way may still happen. */
static _waits_ void long_pass_play(void) {
  struct sim *site = &world.sites[SITE_MAIN];
  const uint64_t delay_us = site->delay_us, began_ms = now_ms();
  site->delay_us = 40 * SIM_MS;
  rules[BULK].enabled = true;
  rules[BY_TAG].enabled = false; /* The read of the tags would notice an overwrite too. */
  rules_send();
  unsigned left;
  while ((left = bulk_count()) == BULK_OBJECTS)
    if (now_ms() > began_ms + PROGRESS_MS) run_fail("no progress without faults: bulk/ stays");
  for (unsigned ahead = 4; ahead <= 8; ahead += 2)
    write_send(&bucket, write_new(&bucket, text("bulk/%02u", BULK_OBJECTS - left + ahead).s, 8));
  fiber_sleep(SECOND_MS);
  rules[BULK].enabled = false;
  rules_send();
  left = bulk_count();
  site->delay_us = delay_us;
  fiber_sleep(2 * SECOND_MS);
  const unsigned late = left - bulk_count();
  const unsigned at_once = BULK_OBJECTS - left < BULK_SERIAL ? 1 : BULK_BATCH;
  if (late > at_once) run_fail("%u objects expire after their rule was removed", late);
  if (left > at_once) COUNT(cut_passes);
  rules[BULK].enabled = true;
  rules_send();
  for (uint64_t waited_ms = 0; bulk_count() > 3;) retry_pause(&waited_ms, "bulk/ stays");
}

/* All clocks of the cluster leap ahead and return. That must not age anything. No client can sign
 * a request meanwhile, so this needs the cluster for itself. */
static _waits_ void leap_play(void) {
  const unsigned host_count = world.sites[SITE_MAIN].host_count;
  write_send(&bucket, write_new(&bucket, "age/young", 8));
  for (unsigned i = 0; i < host_count; i++) clock_set(SITE_MAIN, i, 3 * 86400000LL);
  fiber_sleep(5 * SECOND_MS);
  for (unsigned i = 0; i < host_count; i++) clock_set(SITE_MAIN, i, 0);
  fiber_sleep(3 * SECOND_MS);
  objects_check();
}

static _waits_ void lifecycle_prepare(void) {
  bucket.name = "expiring";
  bucket.versioned = chance(0.7);
  bucket.locks = bucket.versioned && chance(0.5);
  kept_versions = below(3);
  bucket_make(&bucket);
  for (enum rule_kind kind = 0; kind < RULES; kind++) {
    rules[kind].days = 1 + below(2);
    rules[kind].enabled = kind < DISABLED && chance(0.8);
  }
  rules_send();
}

static _waits_ void lifecycle_play(void *arg) {
  while (world.faulty) {
    for (unsigned i = below(4); i > 0; i--) client_act();
    fiber_sleep(below(4 * SECOND_MS));
    pending_find();
  }
  for (enum rule_kind kind = 0; kind < DISABLED; kind++) rules[kind].enabled = true;
  rules_send();
  const bool long_pass = chance(0.5);
  for (unsigned i = 0; long_pass && i < BULK_OBJECTS; i++)
    write_send(&bucket, write_new(&bucket, text("bulk/%02u", i).s, 8));
  const uint64_t bulk_due_ms = now_ms() + rules[BULK].days * LIFECYCLE_DAY_MS;
  uint64_t waited_ms = 0;
  for (const char *key; (key = pending_find());) retry_pause(&waited_ms, text("%s stays", key).s);
  if (!long_pass) return;
  fiber_sleep(bulk_due_ms - MIN(bulk_due_ms, now_ms()));
  long_pass_play();
}

const struct story story_lifecycle = {"lifecycle", lifecycle_prepare, lifecycle_play, leap_play};
