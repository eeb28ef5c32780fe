/* point.c: see point.h. */
#include "server/replicate/state/point.h"

#include "config/util/site_mutant.h"
#include "server/catalog/cluster/sealed.h"
#include "server/copy/copy.h"
#include "server/copy/history.h"
#include "server/copy/store/request.h"
#include "server/copy/tombstone.h"
#include "server/s3/format/lifecycle.h"
#include "server/s3/replication/board.h"

#define POINTS_PER_KEY 100 /* MinIO limits the versions of a key. */
#define KEYS_MAX 9999999999ULL
#define PAGE_VERSIONS 1000
#define HEADS_AT_ONCE 32
#define FILTER_BITS (1u << 23)
#define EXPIRY_SLACK_MS 3600000 /* for the clocks of the sites, and for slow uploads */
#define VERSIONS _cleanup_(versions_free) struct list

/* ---- finding a point ---- */

struct point_key point_key(const struct point_place *place, const char *folder, uint64_t number) {
  struct point_key key;
  snprintf(key.text, sizeof key.text, POINTS_FOLDER "%s/%.8s/%010llu", place->cluster, folder,
           KEYS_MAX - number / POINTS_PER_KEY);
  return key;
}

/* *ret_point stays NULL unless the version is a point that belongs under its key. */
static _waits_ bool point_read(const struct point_place *place, const struct copy_store *store,
                               const struct copy_version *v, json_t **ret_point, char *why) {
  REQUEST call = {place->bucket, v->key, .answer_bytes_max = POINT_BYTES_MAX};
  struct slice text;
  if (store->traits.versioned) remote_call_param(&call, "versionId", v->id);
  if (!await_remote_read(place->remote, &call)) {
    explain(OUTCOME_FAILED, why, "%s", call.words);
    return false;
  }
  if (catalog_key_unseal(call.answer.data, call.answer.len, place->key, &text) < 0) return true;
  json_auto_t *point = json_loadb((const char *)text.data, text.len, 0, nullptr);
  const char *key = json_string_value(json_object_get(point, "key"));
  if (!key || !slice_eq(slice_str(key), v->key)) return true;
  point_set(point, "stored_ms", v->time_ms);
  *ret_point = TAKE(point);
  return true;
}

struct search {
  const struct point_place *place;
  struct copy_store store;
  struct point_query query;
  json_t *best;
  uint64_t unreadable; /* above the best one */
  bool has_later;
  char *why;
};

static bool point_fits(const struct point_query *q, const json_t *point) {
  return (!q->number || point_get(point, "number") <= q->number) &&
         (!q->time_ms || point_get(point, "time_ms") <= q->time_ms);
}

/* Reads the versions of one key from the oldest up, so a key that is too new costs one request. A
 * delayed or replayed write may lie above a later point. */
static _waits_ bool key_search(struct search *s, const struct list *versions) {
  const uint64_t in_later_keys = s->unreadable;
  for (const struct list *it = versions->prev; it != versions; it = it->prev) {
    const struct copy_version *v = version_of(it);
    json_auto_t *point = nullptr;
    if (v->marker || v->size > POINT_BYTES_MAX) continue;
    const bool late = s->query.stored_ms && v->time_ms > s->query.stored_ms;
    s->has_later |= late;
    if (late) continue;
    if (!point_read(s->place, &s->store, v, &point, s->why)) return false;
    s->unreadable += !point && (!s->query.time_ms || v->time_ms <= s->query.time_ms);
    if (point && !point_fits(&s->query, point)) {
      s->has_later = true;
      break;
    }
    if (point_get(point, "number") <= point_get(s->best, "number")) continue;
    json_decref(s->best);
    s->best = TAKE(point);
    s->unreadable = in_later_keys;
  }
  return true;
}

_waits_ bool point_find(const struct point_place *place, struct point_query query,
                        json_t **ret_point, char *why) {
  struct search s = {place, {&copy_store_s3, place->remote, .bucket = place->bucket}, query};
  struct point_key folder = point_key(place, "points", 0);
  strrchr(folder.text, '/')[1] = 0;
  _cleanup_(lister_free) struct lister l = {&s.store, slice_str(folder.text)};
  VERSIONS listed;
  list_init(&listed);
  s.why = why;
  bool ok = !s.store.ops->survey(&s.store, l.prefix, &s.store.traits, why);
  while (ok && !s.best && !(l.ended && list_empty(&listed))) {
    const struct list *last = listed.next;
    while (last->next != &listed && slice_eq(version_of(last)->key, version_of(last->next)->key))
      last = last->next;
    if (last->next == &listed && !l.ended) {
      ok = !lister_fetch(&l, PAGE_VERSIONS, &listed, why);
      continue;
    }
    VERSIONS of_key;
    list_init(&of_key);
    versions_move(&listed, last, &of_key);
    ok = key_search(&s, &of_key);
  }
  /* Without versions, a later point may have overwritten the one that fits best. */
  if (!ok || (s.has_later && !s.store.traits.versioned)) json_decref(TAKE(s.best));
  if (s.best && s.unreadable) point_set(s.best, "unreadable", s.unreadable);
  *ret_point = s.best;
  return ok;
}

/* ---- summaries ---- */

static size_t group_of(uint64_t key_hash) {
  return (key_hash >> 1) % TALLY_GROUPS;
}

static bool is_folder(const struct copy_version *v) {
  return v->key.len && v->key.data[v->key.len - 1] == '/';
}

/* Some stores keep only one version of a folder, so its noncurrent ones count nowhere. */
static void tally_add(struct tally *t, const struct copy_version *v, bool current, bool by_client) {
  const uint64_t hash = s3_key_hash(v->key) | 1, group = group_of(hash);
  const bool counts = is_folder(v) ? current && (!v->marker || by_client) : !v->marker;
  t->versions += counts;
  t->has_replicas |= v->replica;
  t->version_groups[group] += counts;
  if (!current || (v->marker && !by_client)) return;
  t->object_groups[group]++;
  t->has_client_writes |= by_client;
  t->objects++;
  t->sizes += hash * (v->size + 1);
  t->dates += hash * v->time_ms;
}

/* Clients may delete their own versions, and another store may replace a folder. */
static void fingerprint_add(struct tally *t, const struct copy_version *v, bool current) {
  if (v->marker || (t->traits.exact ? !v->replica : is_folder(v))) return;
  const bool by_date = t->traits.exact || !t->traits.versioned;
  const uint64_t hash = (s3_key_hash(v->key) | 1) * (by_date ? v->time_ms : s3_key_hash(v->id));
  t->fingerprint.all += hash;
  t->fingerprint.current += current ? hash : 0;
  t->fingerprint.objects += current;
}

/* Returns whether the filter has a version with this key, size and `detail`, and may add it. */
static bool filter_has(struct snapshot *copy, const struct copy_version *v, uint64_t detail,
                       bool adds) {
  const uint64_t facts[] = {s3_key_hash(v->key), v->size, detail};
  uint64_t hash = s3_key_hash(slice_of(facts, sizeof facts));
  for (unsigned i = 0; i < 2; i++, hash /= FILTER_BITS) {
    uint8_t *byte = &copy->filter[hash % FILTER_BITS / 8];
    if (adds) *byte |= (uint8_t)(1u << hash % 8);
    if (!(*byte & 1u << hash % 8)) return false;
  }
  return true;
}

/* An older version of the same size may have taken the place of a lost one. */
static _waits_ void stamp_check(void *arg) {
  struct snapshot *copy = arg;
  const struct copy_version *v = copy->next;
  REQUEST call = {copy->bucket, v->key, .head_only = true, .timeout_ms = POINT_REQUEST_MS};
  if (!await_remote_read(copy->remote, &call)) {
    copy->has_failed |= call.err < 0 || remote_call_may_pass(&call);
    return;
  }
  const struct original o = original_parse(stamp_bare(remote_call_answer(&call, FACT_STAMP)));
  copy->lost += o.time_ms && o.time_ms < v->time_ms && !SITE_MUTANT(stamps_unchecked);
}

/* Adds a version of the copy to the filter, or looks for one of the source. */
static _waits_ void filter_visit(struct snapshot *copy, const struct copy_version *v, bool of_copy,
                                 bool current, struct fiber_group *heads) {
  const bool exact = copy->tally.traits.exact && copy->tally.traits.versioned;
  if (v->marker || (!exact && (is_folder(v) || !(of_copy || current)))) return;
  if (!filter_has(copy, v, exact ? v->time_ms : 0, of_copy)) {
    copy->lost++;
  } else if (!exact && current && !filter_has(copy, v, s3_key_hash(v->etag), of_copy) &&
             v->time_ms > copy->known_ms && !copy->has_failed) {
    copy->next = v;
    fiber_spawn(heads, HEADS_AT_ONCE, stamp_check, copy);
  }
}

struct deletions {
  struct copy_store *store;
  struct tombstones tombstones;
  struct list *next; /* for the fiber that is being spawned */
  enum outcome outcome;
  char *why;
  struct receipts *sent; /* may be NULL */
  bool marks_all;
};

static _waits_ void deletion_find(void *arg) {
  struct deletions *d = arg;
  struct copy_version *v = version_of(d->next);
  struct tombstone tombstone;
  uint64_t deleted_ms = 0;
  char why[WHY_BYTES];
  enum outcome outcome = original_read(d->store, v, why);
  if (outcome != OUTCOME_UNREACHABLE) /* One unreadable object must not end the list. */
    outcome = tombstones_find(&d->tombstones, d->store, v, original_parse(slice_str(v->stamp)),
                              &tombstone, &deleted_ms, why);
  if (outcome) d->outcome = explain(outcome, d->why, "%s", why);
  v->lost = deleted_ms && deleted_ms <= d->tombstones.cut_ms;
}

/* Marks the copies as lost that look current, although a tombstone had deleted them by the cut. */
static _waits_ bool deletions_mark(struct deletions *d, struct list *page, struct tally *t) {
  struct fiber_group heads = {0};
  if (!d->tombstones.filter) return true;
  for (d->next = page->next; d->next != page && !d->outcome; d->next = d->next->next) {
    const struct copy_version *v = version_of(d->next);
    if (v->marker || (d->store->traits.versioned && !is_folder(v) && !d->marks_all)) continue;
    t->heads++;
    fiber_spawn(&heads, HEADS_AT_ONCE, deletion_find, d);
  }
  fiber_join(&heads);
  return !d->outcome;
}

static const json_t *last_snapshot(const struct snapshot *copy) {
  return json_object_get(copy->last, "snapshot");
}

/* A list at another store shows all cuts at once. `last` is the last key of the earlier one. */
static void earlier_visit(struct snapshot *copy, const struct copy_version *v, struct place *last) {
  copy->earlier.traits = copy->tally.traits;
  if (copy_is_lasting(&copy->tally.traits, v))
    receipts_note_found(&copy->sent, v->key, v->marker, v->time_ms);
  if (v->time_ms > point_get(last_snapshot(copy), "cut_ms")) return;
  const bool first = !slice_eq(v->key, slice_str(last->key));
  fingerprint_add(&copy->earlier, v, first);
  if (first) place_set(last, v->key, SLICE_LIT(""));
}

/* At the source, a later version may have replaced the one that was current. So the one beneath it
 * counts as current only in a copy. */
static _waits_ bool tally_list(struct copy_store *store, uint64_t until_ms,
                               struct deletions *deletions, struct snapshot *copy, struct tally *t,
                               char *why) {
  _cleanup_(lister_free) struct lister l = {store, SLICE_LIT("")};
  _cleanup_(place_free) struct place last = {0}, earlier = {0};
  const bool of_copy = store->ops != &copy_store_local;
  struct fiber_group heads = {0};
  *t = (struct tally){.traits = store->traits};
  while (!l.ended) {
    VERSIONS page;
    list_init(&page);
    if (lister_fetch(&l, PAGE_VERSIONS, &page, why)) return false;
    if (deletions && !deletions_mark(deletions, &page, t)) return false;
    list_foreach(it, &page) {
      const struct copy_version *v = version_of(it);
      const bool first = !slice_eq(v->key, slice_str(last.key));
      /* A restore from a store with a fast clock leaves dates that say nothing about the cut. */
      const bool later = v->time_ms > until_ms &&
                         (of_copy || !v->imported || v->time_ms <= env_date_ms(fiber_env()));
      t->listed++;
      if (deletions && deletions->sent && copy_is_lasting(&t->traits, v))
        receipts_note_found(deletions->sent, v->key, v->marker, v->time_ms);
      if (copy && of_copy && !t->traits.history) earlier_visit(copy, v, &earlier);
      if (deletions && v->lost) continue;
      t->later += later;
      if (later && point_may_have_folder(&t->traits, v))
        t->folder_groups[group_of(s3_key_hash(v->key))]++;
      if (!later) tally_add(t, v, first, of_copy && store->traits.exact && !v->replica);
      if (!later && of_copy) fingerprint_add(t, v, first);
      if (!later && copy && copy->filter) filter_visit(copy, v, of_copy, first, &heads);
      if (first && !(later && of_copy)) place_set(&last, v->key, SLICE_LIT(""));
    }
    fiber_join(&heads);
  }
  return !copy || !copy->has_failed;
}

_waits_ bool tally_source(struct s3 *s3, const char *bucket, uint64_t time_ms,
                          struct snapshot *copy, struct tally *ret, char *why) {
  struct copy_store store = {&copy_store_local, s3, .bucket = slice_str(bucket)};
  return !store.ops->survey(&store, SLICE_LIT(""), &store.traits, why) &&
         tally_list(&store, time_ms, nullptr, copy, ret, why);
}

_waits_ bool tally_restored(struct remote *cluster, const char *bucket, struct tally *ret,
                            char *why) {
  struct copy_store store = {&copy_store_s3, cluster, .bucket = slice_str(bucket),
                             .is_target = true, .traits = {LIST_VERSIONS, .kofn = true}};
  return tally_list(&store, UINT64_MAX, nullptr, nullptr, ret, why);
}

static _waits_ bool tally_without_history(struct deletions d, struct tally *ret, char *why) {
  struct copy_store *store = d.store;
  const uint64_t cut_ms = d.tombstones.cut_ms;
  d.why = why;
  const bool ok =
      (store->traits.kofn || !tombstones_load(&d.tombstones, store, why)) &&
      tally_list(store, point_can_cut(&store->traits) ? cut_ms : UINT64_MAX, &d, nullptr, ret, why);
  ret->has_tombstones = d.tombstones.filter != nullptr;
  ret->later_tombstones = d.tombstones.later;
  tombstones_unload(&d.tombstones);
  return ok;
}

_waits_ bool tally_undeleted(const struct point_place *place, struct slice bucket, uint64_t cut_ms,
                             struct tally *t, char *why) {
  struct copy_store store = {&copy_store_s3, place->remote, .bucket = bucket, .hides_fences = true,
                             .traits = t->traits};
  return tally_without_history(
      (struct deletions){&store, {place->bucket, .cut_ms = cut_ms}, .marks_all = true}, t, why);
}

static void replica_found(void *sent, const struct copy_version *v) {
  if (sent && v->replica && !version_is_stand_in(v))
    receipts_note_found(sent, v->key, v->marker, v->arrived_ms);
}

static _waits_ bool tally_history(struct copy_store store, uint64_t cut_ms, struct snapshot *copy,
                                  struct receipts *sent, struct tally *ret, char *why) {
  struct copy_history history = {store.arg, cut_ms, .listed = replica_found, .arg = sent};
  store.ops = &copy_store_history;
  store.arg = &history;
  const bool ok = tally_list(&store, UINT64_MAX, nullptr, copy, ret, why);
  ret->later = history.later_replicas;
  return ok;
}

_waits_ bool tally_copy(const struct point_place *place, struct slice bucket, uint64_t cut_ms,
                        struct receipts *sent, struct tally *ret, char *why) {
  struct copy_store store = {&copy_store_s3, place->remote, .bucket = bucket, .marks_imports = true,
                             .hides_fences = true};
  if (store.ops->survey(&store, SLICE_LIT(""), &store.traits, why)) return false;
  if (!store.traits.history)
    return tally_without_history(
        (struct deletions){&store, {place->bucket, .cut_ms = cut_ms}, .sent = sent}, ret, why);
  return tally_history(store, cut_ms, nullptr, sent, ret, why);
}

static json_t *groups_json(const uint64_t *groups) {
  json_t *list = alloc_checked(json_array());
  for (size_t i = 0; i < TALLY_GROUPS; i++)
    json_array_append_new(list, alloc_checked(json_integer((json_int_t)groups[i])));
  return list;
}

void tally_groups_store(const struct tally *source, json_t *summary) {
  if (source->objects)
    json_object_set_new(summary, "object_groups", groups_json(source->object_groups));
  if (source->versions > source->objects)
    json_object_set_new(summary, "version_groups", groups_json(source->version_groups));
}

/* `total` is less than the sum of the `expected` groups if the source has doubted some keys. */
static uint64_t groups_missing(const uint64_t *groups, const json_t *expected, uint64_t total) {
  uint64_t found = 0;
  for (size_t i = 0; i < TALLY_GROUPS; i++) {
    const uint64_t count = (uint64_t)json_integer_value(json_array_get(expected, i));
    found += expected ? MIN(groups[i], count) : groups[i];
  }
  return total - MIN(total, found);
}

uint64_t tally_versions_missing(const struct tally *copy, const json_t *summary) {
  return groups_missing(copy->version_groups, json_object_get(summary, "version_groups"),
                        point_get(summary, "versions"));
}

bool tally_folders_take(struct tally *copy, const json_t *summary) {
  const json_t *expected = json_object_get(summary, "object_groups");
  bool taken = false;
  for (size_t i = 0; i < TALLY_GROUPS; i++) {
    const uint64_t count = (uint64_t)json_integer_value(json_array_get(expected, i));
    if (!copy->folder_groups[i] || copy->object_groups[i] >= count) continue;
    copy->object_groups[i] += copy->folder_groups[i];
    copy->version_groups[i] += copy->folder_groups[i];
    copy->versions += copy->folder_groups[i];
    taken = true;
  }
  copy->has_client_writes |= taken; /* The hashes prove nothing then either. */
  return taken;
}

static bool has_surplus(const struct tally *copy, const json_t *summary) {
  return copy->objects > point_get(summary, "objects") ||
         (copy->traits.history && copy->versions > point_get(summary, "versions"));
}

bool tally_matches(const struct tally *copy, const json_t *summary) {
  return !has_surplus(copy, summary) && json_object_get(summary, "sizes") &&
         copy->sizes == point_get(summary, "sizes") &&
         (!copy->traits.history || copy->dates == point_get(summary, "dates"));
}

/* A copy may rightly have more, such as objects that the source has lost by damage. */
uint64_t tally_missing(const struct tally *copy, const json_t *summary) {
  const uint64_t versions = copy->traits.history ? tally_versions_missing(copy, summary) : 0;
  const uint64_t objects =
      groups_missing(copy->object_groups, json_object_get(summary, "object_groups"),
                     point_get(summary, "objects"));
  const uint64_t counted = MAX(versions, objects);
  if (counted || copy->lost) return MAX(counted, copy->lost);
  if (has_surplus(copy, summary) || copy->has_client_writes || !json_object_get(summary, "sizes") ||
      !point_can_cut(&copy->traits))
    return 0;
  return !tally_matches(copy, summary);
}

_waits_ uint64_t point_expiry_horizon(struct remote *remote, struct slice bucket,
                                      const struct store_traits *traits) {
  REQUEST call = {.bucket = bucket};
  uint64_t days = UINT32_MAX;
  remote_call_param(&call, "lifecycle", SLICE_LIT(""));
  if (!await_remote_read(remote, &call)) return 0;
  struct s3_lifecycle *rules = s3_lifecycle_parse_foreign(written(&call.answer));
  if (!rules) return 0;
  for (unsigned i = 0; i < s3_lifecycle_count(rules); i++) {
    const struct s3_lifecycle_rule *rule = s3_lifecycle_rule(rules, i);
    if (rule->enabled && (rule->noncurrent_days || rule->noncurrent_keep))
      days = MIN(days, rule->noncurrent_days);
  }
  s3_lifecycle_free(rules);
  const uint64_t now_ms = MAX(traits->date_ms, env_wall_ms(fiber_env())) + EXPIRY_SLACK_MS;
  return now_ms - MIN(now_ms, days * DAY_MS);
}

/* ---- snapshots ---- */

void snapshot_free(struct snapshot *copy) {
  free(TAKE(copy->filter));
}

static bool follows_last(const struct snapshot *copy) {
  return copy->filter && last_snapshot(copy) && point_can_cut(&copy->tally.traits) &&
         !copy->may_have_expired;
}

/* Returns whether the last summary and the receipts account for all that the copy must have. */
static bool is_accounted_for(const struct snapshot *copy) {
  return follows_last(copy) && summary_lacks_nothing(copy->last) &&
         copy->gap_ms <= point_get(copy->last, "cut_ms") && receipts_match(&copy->sent);
}

/* A kofn without a history lists the source's dates, and not those of arrival. */
_waits_ void snapshot_take(struct remote *remote, struct slice bucket, struct store_traits traits,
                           const json_t *at, struct snapshot *copy) {
  struct copy_store store = {&copy_store_s3,       remote,
                             .bucket = bucket,     .marks_imports = true,
                             .hides_fences = true, .traits = traits};
  const uint64_t cut_ms = point_get(at, "cut_ms");
  const uint64_t earlier_ms = point_get(last_snapshot(copy), "cut_ms");
  char why[WHY_BYTES];
  bool ok;
  if (!traits.versioned && store.ops->survey(&store, SLICE_LIT(""), &store.traits, why)) return;
  copy->filter = xcalloc(FILTER_BITS / 8, 1);
  /* In this order, the second list notices a loss between the two. */
  if (store.traits.history)
    ok = tally_history(store, cut_ms, copy, nullptr, &copy->tally, why) &&
         (!earlier_ms ||
          tally_history(store, earlier_ms, nullptr, &copy->sent, &copy->earlier, why));
  else
    ok = tally_list(&store, store.traits.exact ? point_get(at, "time_ms") : cut_ms, nullptr, copy,
                    &copy->tally, why);
  if (!ok) snapshot_free(copy);
  copy->remote = remote;
  copy->bucket = bucket;
  /* A rule that keeps a number of versions expires the last summary's, and even later ones. */
  if (!store.traits.history && snapshot_shows_loss(copy))
    copy->may_have_expired =
        point_expiry_horizon(remote, bucket, &store.traits) > point_get(copy->last, "time_ms");
  if (is_accounted_for(copy) || !store.traits.versioned)
    copy->known_ms = UINT64_MAX;
  else if (follows_last(copy) && summary_lacks_nothing(copy->last))
    copy->known_ms = point_get(copy->last, "time_ms");
}

static bool has_all_of_last(const struct snapshot *copy) {
  return copy->earlier.fingerprint.all == point_get(last_snapshot(copy), "all");
}

/* Another store may expire noncurrent versions, which a full scan could not put back. */
bool snapshot_shows_loss(const struct snapshot *copy) {
  const struct receipt_span total = receipts_total(&copy->sent);
  if (!follows_last(copy) || SITE_MUTANT(summary_forgets_loss)) return false;
  return copy->earlier.fingerprint.current != point_get(last_snapshot(copy), "current") ||
         (copy->tally.traits.history && !has_all_of_last(copy)) ||
         receipts_missing(&copy->sent, 0) || total.found.markers < total.sent.markers;
}

/* The list of the source misses what clients replace while it runs. Only the last summary and
 * complete receipts show that the copy has those versions, which points before its end need. */
static uint64_t conclusive_from(const struct snapshot *copy, uint64_t listed_ms) {
  if (!is_accounted_for(copy)) return listed_ms;
  return json_object_get(copy->last, "sizes") ? 0 : point_get(last_snapshot(copy), "from_ms");
}

void snapshot_store(const struct snapshot *copy, const struct tally *source, json_t *summary) {
  const struct tally *t = &copy->tally;
  if (!copy->filter) return;
  json_t *stored = alloc_checked(json_object());
  point_set(stored, "cut_ms", point_get(summary, "cut_ms"));
  point_set(stored, "time_ms", point_get(summary, "time_ms"));
  point_set(stored, "listed", t->listed);
  point_set(stored, "objects", t->fingerprint.objects);
  point_set(stored, "current", t->fingerprint.current);
  point_set(stored, "all", t->fingerprint.all);
  if (point_can_cut(&t->traits))
    point_set(stored, "from_ms", conclusive_from(copy, point_get(summary, "listed_ms")));
  if (copy->may_have_expired || point_get(last_snapshot(copy), "excused"))
    point_set(stored, "excused", 1);
  if (copy->may_have_expired ||
      (follows_last(copy) && (point_get(last_snapshot(copy), "pruned") || !has_all_of_last(copy))))
    point_set(stored, "pruned", 1);
  json_object_set_new(summary, "snapshot", stored);
  /* The filter does not show an object that a delete marker hides. */
  const json_t *groups = json_object_get(summary, "object_groups");
  const uint64_t hidden =
      t->traits.exact ? groups_missing(t->object_groups, groups, source->objects) : 0;
  const uint64_t lost = MAX(copy->lost, hidden);
  if (!lost || (!t->has_client_writes && point_can_cut(&t->traits)))
    point_set(summary, "lost", lost);
}

bool point_entry_is_conclusive(const json_t *entry) {
  const json_t *summary = json_object_get(entry, "summary");
  const json_t *snapshot = json_object_get(summary, "snapshot");
  const uint64_t cut_ms = point_get(summary, "cut_ms");
  if (cut_ms != point_get(entry, "cut_ms") &&
      (!summary_can_cut(summary) || point_get(entry, "gap_ms") > cut_ms ||
       point_get(entry, "folder_ms") > cut_ms))
    return false;
  return json_object_get(summary, "sizes") ||
         (summary_can_cut(summary) && summary_lacks_nothing(summary) &&
          point_get(entry, "time_ms") >= point_get(snapshot, "from_ms"));
}

/* An operator may remove from a copy what the source did not have. At another store, that includes
 * the replicas of versions that were overwritten without versioning, or deleted. */
static bool snapshot_differs(const struct tally *copy, const json_t *summary) {
  const json_t *stored = json_object_get(summary, "snapshot");
  const struct tally_fingerprint *f = &copy->fingerprint;
  if (!stored || !point_can_cut(&copy->traits)) return false;
  if (tally_matches(copy, summary) &&
      (copy->traits.history || f->objects != point_get(stored, "objects")))
    return false;
  const bool needs_all =
      copy->traits.history || (!copy->has_tombstones && !json_object_get(summary, "sizes") &&
                               json_object_get(summary, "version_groups"));
  return f->current != point_get(stored, "current") ||
         (needs_all && f->all != point_get(stored, "all"));
}

/* The summary of an idle bucket moves on to later cuts, by which clients may have written. */
_waits_ bool snapshot_check(const struct point_place *place, struct slice bucket,
                            const json_t *summary, struct tally *copy, char *why) {
  const uint64_t cut_ms = point_get(json_object_get(summary, "snapshot"), "cut_ms");
  struct tally then = *copy;
  copy->lost = point_get(summary, "lost");
  if (!snapshot_differs(copy, summary)) return true;
  if (cut_ms != point_get(summary, "cut_ms") &&
      !tally_copy(place, bucket, cut_ms, nullptr, &then, why))
    return false;
  copy->lost += snapshot_differs(&then, summary);
  return true;
}
