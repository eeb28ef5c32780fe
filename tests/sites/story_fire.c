/* story_fire.c: the main site is lost at a random moment, and `kofn site restore` rebuilds it.
 *
 *   add --all -> changes under faults -> the line is cut -> empty drives -> restore -> compare
 *
 * There is no `wait`. Every key must come back as it was at the time that the restore prints, also
 * with --at and after a second fire. The restore must name a version that the backup has lost, and
 * no other. The story backs up and destroys the whole site, so it runs alone, with the bias
 * "fire". */
#include <jansson.h>

#include "server/replicate/manifest/line.h"
#include "server/replicate/state/record.h"
#include "server/s3/history/history.h"
#include "tests/sites/foreign.h"
#include "tests/sites/story.h"
#include "tests/sites/wire.h"

#define CALM_AGE_MS_MAX (60 * SECOND_MS)
#define CHURN_MS (20 * SECOND_MS) /* before the fire */
#define LISTING(name) _cleanup_free_ struct listing *name = xcalloc(1, sizeof *name)

static struct bucket buckets[] = {{SITE_MAIN, "plain"}, {SITE_MAIN, "kept", .versioned = true}};
/* With the bias "churn", their keys change faster than they are sent. Only the restore's verdict on
 * them is checked. */
static struct bucket churned[] = {{SITE_MAIN, "hot"}, {SITE_MAIN, "erased", .versioned = true}};
static enum site far;
static uint64_t began_ms, fire_ms;
static bool narrow;
static bool runs_old_release;
static struct {
  const struct bucket *bucket;
  struct text key;
  struct text id; /* at the main site, or "" if that is unknown */
} lost;

static bool has_no_history(void) {
  return far == SITE_OUTSIDE && foreign_habits[HABIT_NO_VERSIONING];
}

/* ---- a host of 0.5.0 notes no lines, and drops what it does not know of the record ---- */

/* The headers of these two have another meaning for `site`. */
struct target;
struct shipper;
struct feed_change;
bool change_note(struct target *t, const struct feed_change *c, bool has_sent_row);
int draft_make(struct shipper *s, const json_t *last, uint64_t number, json_t **ret_point,
               char *why);

typeof(change_note) __real_change_note;
REPLACE(bool, change_note, struct target *t, const struct feed_change *c, bool has_sent_row) {
  return runs_old_release || __real_change_note(t, c, has_sent_row);
}

typeof(point_record_encode) __real_point_record_encode;
REPLACE(void, point_record_encode, const struct point_record *p, struct byte_writer *w) {
  __real_point_record_encode(p, w);
  if (runs_old_release) w->len -= sizeof p->lines_from;
}

typeof(draft_make) __real_draft_make;
REPLACE(int, draft_make, struct shipper *s, const json_t *last, uint64_t number, json_t **ret_point,
        char *why) {
  return runs_old_release ? ERR_UNAVAILABLE : __real_draft_make(s, last, number, ret_point, why);
}

/* ---- before the fire ---- */

static void hosts_restart(void) {
  for (unsigned i = 0; i < world.sites[SITE_MAIN].host_count; i++) host_interrupt(i, true, 500);
}

static _waits_ bool change_make(struct bucket *b, const char *key, size_t size) {
  struct write *w = write_new(b, key, size);
  w->is_delete = !size;
  write_send(b, w);
  return w->timing.acked_ms != NEVER;
}

static _waits_ void copy_erase(struct bucket *b, const struct entry *e) {
  const struct bucket copy = {far, b->name, .versioned = !has_no_history()};
  const struct text target = object_target(&copy, e->key, e->id);
  ANSWER a = {0};
  TRACE("the backup loses %s/%s, version %s", b->name, e->key, e->id);
  request_repeat(&(struct request){far, "GET", target.s}, &a);
  lost = (typeof(lost)){b, text("%s", e->key)};
  FOR_WRITES(w, b) {
    if (a.status == 200 && !w->is_delete && write_has_bytes(w, a.body))
      lost.id = text("%s", b->versioned ? w->id : "null");
  }
  request_must(far, "DELETE", target.s, "");
}

/* Takes a key's only version from a copy, or the marker above it. */
static _waits_ void backup_damage(const char *key) {
  LISTING(l);
  if (request_repeat(&(struct request){far, "HEAD", "/plain"}, nullptr) != 200) return;
  listing_read(&(struct bucket){far, buckets[0].name, .versioned = true}, "versions", l);
  FOR_ENTRIES(e, l) if (strcmp(e->key, key) == 0 && e->latest) copy_erase(&buckets[0], e);
}

static _waits_ bool backup_has(const char *path) {
  return request_repeat(&(struct request){far, "HEAD", path}, nullptr) == 200;
}

/* Takes the current version of a random key with this prefix from a copy. */
static _waits_ void version_lose(struct bucket *b, const char *prefix) {
  const struct bucket copy = {far, b->name, .versioned = !has_no_history()};
  const struct entry *chosen = nullptr;
  unsigned count = 0;
  LISTING(l);
  if (!backup_has(text("/%s", b->name).s)) return;
  listing_read(&copy, "versions", l);
  FOR_ENTRIES(e, l) {
    if (e->latest && !e->marker && strstr(e->key, prefix) == e->key && below(++count) == 0)
      chosen = e;
  }
  if (chosen) copy_erase(b, chosen);
}

static _waits_ void loss_plant(void *arg) {
  fiber_sleep(below(fire_ms - began_ms + 5 * SECOND_MS));
  version_lose(&buckets[below(ARRAY_LEN(buckets))], "");
}

/* The last write has then been sent, but no point has counted it. */
static _waits_ void restart_before_point(void) {
  fiber_sleep(1500);
  hosts_restart();
}

/* During a rolling upgrade, an earlier release serves the feed between two points. */
static _waits_ void old_host_play(void) {
  SIM_CHECK(change_make(&buckets[0], "upgraded", 9) &&
            command_run(PROGRESS_MS, "replicate wait") == 0);
  runs_old_release = true;
  hosts_restart();
  for (uint64_t waited_ms = 0; !change_make(&buckets[0], "upgraded", 0);)
    retry_pause(&waited_ms, "a deletion");
  fiber_sleep(30 * SECOND_MS);
  hosts_restart();
  runs_old_release = false;
  fiber_sleep(30 * SECOND_MS);
}

/* An older version of the same size takes the place of the lost one. */
static _waits_ void same_size_plant(void) {
  SIM_CHECK(change_make(&buckets[0], "twice", 9) &&
            command_run(PROGRESS_MS, "replicate wait") == 0);
  SIM_CHECK(change_make(&buckets[0], "twice", 9));
  if (biased("restart"))
    restart_before_point();
  else
    SIM_CHECK(command_run(PROGRESS_MS, "replicate wait") == 0);
  version_lose(&buckets[0], "twice");
}

static _waits_ unsigned points_count(void) {
  LISTING(l);
  listing_read(&(struct bucket){far, "catalogs", .versioned = true}, "versions&prefix=.points", l);
  unsigned count = 0;
  FOR_ENTRIES(e, l) count += strstr(e->key, "/points/") != nullptr;
  return count;
}

/* The writes never pause, so only time can make a point due. */
static _waits_ void steady_check(void) {
  SIM_CHECK(command_run(PROGRESS_MS, "replicate wait") == 0);
  const unsigned before = points_count();
  for (unsigned n = 1; n < 240; n++) {
    change_make(&buckets[0], text("steady%u", n % 20).s, 9);
    if (n % 80 == 0) hosts_restart();
    fiber_sleep(400);
  }
  if (points_count() == before) run_fail("no recovery point is made between restarts");
}

static _waits_ void audit_check(void) {
  fiber_sleep(15 * SECOND_MS);
  backup_damage("old");
  SIM_CHECK(lost.bucket);
  for (uint64_t waited_ms = 0;
       request_repeat(&(struct request){far, "GET", "/plain/old"}, nullptr) != 200;)
    retry_pause(&waited_ms, "the repair of a single loss");
  lost.bucket = nullptr;
}

/* With enough buckets, the rolling comparison never rests. It begins after an hour. */
static _waits_ void requests_check(void) {
  constexpr uint64_t hour_ms = 3600 * SECOND_MS;
  for (unsigned i = 0; i < 30; i++) {
    request_must(SITE_MAIN, "PUT", text("/idle%u", i).s, "");
    request_must(SITE_MAIN, "PUT", text("/idle%u/key", i).s, "x");
  }
  SIM_CHECK(command_run(PROGRESS_MS, "replicate wait") == 0);
  fiber_sleep(hour_ms + hour_ms / 4);
  const uint64_t before = world.outcome->counts.requests;
  fiber_sleep(hour_ms);
  const unsigned long long daily = 24 * (world.outcome->counts.requests - before);
  TRACE("an idle backup makes %llu requests a day", daily);
  if (daily > 6000) run_fail("an idle backup makes %llu requests a day", daily);
}

/* A scan meets a deleted key, and its host may die. With the bias "overflow", the feed has dropped
 * the deletion and the write before it. Otherwise both are still in the feed. */
static _waits_ void prune_check(void) {
  struct bucket *b = &buckets[1];
  SIM_CHECK(change_make(b, "index0", 9) && command_run(PROGRESS_MS, "replicate wait") == 0);
  world.lines[far] = (struct line){.delay_ms = 100, .segment_bytes = 2048};
  for (unsigned i = 0; i < 12; i++) SIM_CHECK(change_make(b, text("index0.%u", i).s, 9));
  SIM_CHECK(change_make(b, "index1", 200000) && change_make(b, "index0", 0));
  if (!biased("overflow")) command_run(PROGRESS_MS, "replicate resync kept");
  uint64_t kill_ms = now_ms() + below(30 * SECOND_MS);
  for (uint64_t waited_ms = 0; backup_has("/kept/index0");) {
    retry_pause(&waited_ms, "a deletion that a scan has held back");
    if (now_ms() < kill_ms) continue;
    hosts_restart();
    kill_ms = NEVER;
  }
  if (!backup_has("/kept/index1")) run_fail("a scan has deleted before it has copied");
  world.lines[far] = line_sound;
}

/* The hosts return one by one, so the first may serve the feed before it has read the rules. */
static _waits_ void early_start_check(void) {
  struct bucket *b = &buckets[1];
  SIM_CHECK(change_make(b, "index0", 9) && command_run(PROGRESS_MS, "replicate wait") == 0);
  world.lines[far] = (struct line){.delay_ms = 100, .segment_bytes = 2048};
  SIM_CHECK(change_make(b, "index1", 200000) && change_make(b, "index0", 0));
  for (unsigned i = 0; i < world.sites[SITE_MAIN].host_count; i++)
    host_interrupt(i, true, 500 + below(1500));
  for (uint64_t waited_ms = 0; backup_has("/kept/index0");)
    retry_pause(&waited_ms, "a deletion after a start");
  if (!backup_has("/kept/index1")) run_fail("a host that has just started deletes first");
  world.lines[far] = line_sound;
}

static _waits_ void fire_prepare(void) {
  if (!biased("fire")) return;
  far = world.sites[SITE_BACKUP].host_count ? SITE_BACKUP : SITE_OUTSIDE;
  if (far == SITE_BACKUP)
    request_must(far, "POST", "/admin/v1/catalog/apply",
                 text("{users: {site: {canonical_id: %s%042d, policies: [all]}}, "
                      "policies: {all: {Statement: [{Effect: Allow, Resource: '*', "
                      "Action: ['s3:*', 'kofn:ImportObject']}]}}, "
                      "keys: {" SITE_KEY ": {user: site, secret_key: " SECRET "}}, "
                      "buckets: {catalogs: {owner: site, object_lock: true}}}",
                      S3_BACKUP_ID_PREFIX, 0)
                     .s);
  for (size_t i = 0; i < ARRAY_LEN(buckets); i++) {
    bucket_make(&buckets[i]);
    /* The sample asks for the oldest key, so only the rolling comparison finds a later loss. */
    if (biased("audit")) SIM_CHECK(change_make(&buckets[i], "first", 9));
    SIM_CHECK(change_make(&buckets[i], "old", 9) && change_make(&buckets[i], "pack0", 9));
  }
  for (size_t i = 0; biased("churn") && i < ARRAY_LEN(churned); i++) bucket_make(&churned[i]);
  if (!biased("requests") && chance(0.5)) manifest_limits = (struct manifest_limits){100, 500, 2};
  const struct text line = text("replicate add --all %s --force", site_names[far]);
  for (uint64_t waited_ms = 0; command_run(PROGRESS_MS, line.s) != 0;)
    retry_pause(&waited_ms, line.s);
  if (biased("audit") && !has_no_history()) audit_check();
  if (biased("prune") && has_no_history()) prune_check();
  if (biased("early_start") && has_no_history()) early_start_check();
  if (chance(0.8)) fiber_sleep(15 * SECOND_MS);
  if (biased("requests")) requests_check();
  if (biased("old_host")) old_host_play();
  if (biased("lost_marker"))
    SIM_CHECK(command_run(PROGRESS_MS, "replicate wait") == 0 &&
              change_make(&buckets[0], "old", 0));
  if (biased("steady") && !has_no_history()) steady_check();
  if (biased("same_size")) same_size_plant();
  if (biased("damage") && biased("restart") && change_make(&buckets[0], "recent", 9))
    restart_before_point();
  began_ms = now_ms();
  fire_ms = began_ms + below(70 * SECOND_MS);
}

/* Like a compaction, it deletes a pack only after it has written the next one. A pack that is
 * deleted before it is sent never arrives, so a store without versions gets one compaction. */
static _waits_ void changes_make(void *arg) {
  static const char *const keys[] = {"a", "b", "c", "d"};
  struct bucket *b = arg;
  const unsigned pause_ms = chance(0.5) ? 1500 : 7000;
  /* On a narrow line it outlasts a cut, and the point must leave this bucket behind. */
  if (biased("long_upload") && b == &buckets[0]) change_make(b, "large", 3u << 20);
  for (unsigned pack = 0; now_ms() < fire_ms && b->count + 2 < WRITES_MAX;) {
    if (has_no_history() ? pack || now_ms() + 3 * SECOND_MS < fire_ms : chance(0.7))
      change_make(b, PICK(keys), chance(0.3) ? 0 : 9);
    else if (change_make(b, text("pack%u", pack + 1).s, 30000))
      change_make(b, text("pack%u", pack++).s, 0);
    fiber_sleep(below(chance(0.3) ? 50 : pause_ms));
  }
}

/* With the bias "fresh_keys", no key changes twice, so none moves a cut. */
static _waits_ void churn_make(void *arg) {
  struct bucket *b = arg;
  fiber_sleep(fire_ms - MIN(fire_ms, now_ms() + CHURN_MS));
  while (now_ms() < fire_ms && b->count + 2 < WRITES_MAX) {
    const unsigned key = biased("fresh_keys") ? b->count : chance(0.7) ? 0 : below(4);
    change_make(b, text("key%u", key).s, chance(0.2) ? 0 : 9);
    struct write *earlier = &b->writes[b->count - 1 - below(MIN(b->count, 3))];
    if (b->versioned && earlier->id[0] && !biased("fresh_keys") && chance(0.3))
      write_erase(b, earlier);
    fiber_sleep(below(200));
  }
}

/* A full scan is followed by a new base, which is listed while the clients write. */
static _waits_ void scan_ask(void *arg) {
  const uint64_t lead_ms = below(CHURN_MS);
  fiber_sleep(fire_ms - MIN(fire_ms, now_ms() + lead_ms));
  const struct text path = text("/admin/v1/replication/resync?bucket=%s", PICK(churned).name);
  request_once(&(struct request){SITE_MAIN, "POST", path.s}, nullptr);
  request_once(&(struct request){SITE_MAIN, "GET", "/admin/v1/replication?point=true"}, nullptr);
}

/* Without this, most points would fall into a pause of the changes. */
static _waits_ void points_ask(void *arg) {
  while (fiber_sleep(below(8 * SECOND_MS)) == 0 && now_ms() < fire_ms)
    request_once(&(struct request){SITE_MAIN, "GET", "/admin/v1/replication?point=true"}, nullptr);
}

static _waits_ void fire_play(void *arg) {
  struct fiber_group writers = {0};
  if (!biased("fire")) return;
  narrow = biased("narrow") || chance(0.3);
  if (narrow) {
    world.lines[far].delay_ms = 100;
    world.lines[far].segment_bytes = 2048;
  }
  for (size_t i = 0; i < ARRAY_LEN(buckets); i++) {
    fiber_spawn(&writers, FIBERS_MAX, changes_make, &buckets[i]);
    if (biased("churn") && !has_no_history())
      fiber_spawn(&writers, FIBERS_MAX, churn_make, &churned[i]);
  }
  if (biased("churn")) fiber_spawn(&writers, FIBERS_MAX, scan_ask, nullptr);
  if (chance(0.6)) fiber_spawn(&writers, FIBERS_MAX, points_ask, nullptr);
  if (biased("any_loss")) fiber_spawn(&writers, FIBERS_MAX, loss_plant, nullptr);
  fiber_sleep(fire_ms - MIN(fire_ms, now_ms()));
  TRACE("the fire cuts the main site off");
  world.lines[far].cuts++;
  fiber_join(&writers);
}

/* ---- afterwards ---- */

static const char *said(const char *words) {
  return strstr(world.said, words);
}

/* Returns the time in the line of the restore's output that has these words, or 0. */
static uint64_t time_said(const char *words) {
  const char *line = said(words), *at = line ? strchr(line, '@') : nullptr;
  char *dot;
  if (!at) return 0;
  const uint64_t seconds = strtoull(at + 1, &dot, 10);
  return seconds * SECOND_MS + strtoull(dot + 1, nullptr, 10);
}

/* `w` is NULL for the time before the key's first write. */
static bool was_replaced(struct bucket *b, const char *key, const struct write *w, uint64_t ms) {
  FOR_WRITES(next, b) {
    if (strcmp(next->key, key) == 0 && next->timing.acked_ms < ms &&
        (!w || write_precedes(w, next)))
      return true;
  }
  return false;
}

/* Returns the number that follows these words about a bucket, or 0. */
static unsigned count_said(const struct bucket *b, const char *words) {
  const struct text lead = text("%s: %s", b->name, words);
  const char *line = said(lead.s);
  return line ? (unsigned)strtoul(line + strlen(lead.s), nullptr, 10) : 0;
}

static bool said_of(const struct bucket *b, const char *words) {
  return said(text("%s: %s", b->name, words).s);
}

/* Returns whether the answer to a GET shows a state that the key may have had in this span. */
static bool state_fits(struct bucket *b, const char *key, const struct answer *a, uint64_t from_ms,
                       uint64_t to_ms) {
  const bool exists = a->status == 200;
  bool right = !exists && !was_replaced(b, key, nullptr, from_ms);
  FOR_WRITES(w, b) {
    if (strcmp(w->key, key) != 0 || w->timing.began_ms > to_ms || w->is_delete == exists) continue;
    right |= (!exists || write_has_bytes(w, a->body)) && !was_replaced(b, key, w, from_ms);
  }
  return right;
}

static bool has_versions(struct bucket *b, const char *key, const struct listing *l,
                         uint64_t time_ms) {
  unsigned written = 0, listed = 0;
  FOR_WRITES(w, b) written += !strcmp(w->key, key) && !w->is_delete && w->timing.acked_ms < time_ms;
  FOR_ENTRIES(e, l) listed += !strcmp(e->key, key) && !e->marker;
  return listed >= written || !b->versioned || has_no_history();
}

/* Only as many keys may be later, or wrong, as the restore has admitted. A key that it reports as
 * not replicated may be either, since its retry can succeed during the cut. */
static _waits_ void keys_check(struct bucket *b, uint64_t point_ms, bool is_complete) {
  const uint64_t time_ms = time_said(text("%s: it was behind", b->name).s) ?: point_ms;
  const unsigned ahead = count_said(b, "keys that kept changing may have a later state: at most");
  const unsigned refused = count_said(b, "keys that could not be replicated:");
  unsigned later = 0, replaced = 0, wrong = 0;
  bool has_pack = false;
  LISTING(l);
  listing_read(b, "versions", l);
  FOR_WRITES(w, b) {
    const struct write *first = b->writes;
    while (strcmp(first->key, w->key) != 0) first++;
    if (first != w) continue;
    ANSWER a = {0};
    request_repeat(&(struct request){SITE_MAIN, "GET", object_target(b, w->key, "").s}, &a);
    has_pack |= a.status == 200 && w->key[0] == 'p';
    if (!state_fits(b, w->key, &a, time_ms, NEVER) || !has_versions(b, w->key, l, time_ms))
      wrong++;
    else if (!state_fits(b, w->key, &a, time_ms, time_ms)) {
      later++;
      replaced += !state_fits(b, w->key, &(struct answer){404}, time_ms, time_ms);
    }
    if (wrong > refused || (is_complete && replaced > ahead) ||
        (later + wrong > ahead + refused && !has_no_history()))
      run_fail("%s/%s %s, and is not as it was at the reported time, %llu ms", b->name, w->key,
               a.status == 200 ? "exists" : "is missing",
               (unsigned long long)(time_ms - SIM_WALL_START_MS));
  }
  if (later || wrong) return;
  COUNT(exact_restores);
  if (!has_pack && !has_no_history()) run_fail("%s has no pack", b->name);
}

static _waits_ void order_check(void) {
  LISTING(l);
  listing_read(&buckets[1], "versions", l);
  FOR_ENTRIES(e, l) if (e->key[0] == 'p' && e->latest && !e->marker) return;
  run_fail("a deletion has overtaken a write, and no pack is left");
}

/* A thief with the backup's access key writes over each part of the manifests. */
static _waits_ void manifests_overwrite(void) {
  LISTING(l);
  listing_read(&(struct bucket){far, "catalogs", .versioned = true}, "versions&prefix=.points", l);
  FOR_ENTRIES(e, l) {
    if (e->latest && (strstr(e->key, "/base/") || strstr(e->key, "/delta/")))
      request_must(far, "PUT", text("/catalogs/%s", e->key).s, "forged");
  }
}

static _waits_ int site_rebuild(const char *options) {
  cluster_lose(SITE_MAIN);
  world.lines[far] = line_sound;
  request_must(SITE_MAIN, "GET", "/", "");
  if ((biased("damage") || biased("lost_marker")) && !has_no_history())
    backup_damage(biased("restart") ? "recent" : "old");
  if (biased("thief") && !has_no_history()) manifests_overwrite();
  return command_run(PROGRESS_MS,
                     text("site restore --from http://%s.invalid:%d --config kofn.yaml%s",
                          site_names[far], S3_PORT, options)
                         .s);
}

/* Returns whether the restore names versions of the bucket. Unless the store has refused keys or
 * keeps no history, only the lost one may be among them. */
static bool names_check(const struct bucket *b, bool may_lack_any) {
  const struct text lead = text("missing: object %s/", b->name);
  const struct text name =
      text("%s%s%s%s", lead.s, lost.key.s, lost.id.s[0] ? ", version " : "", lost.id.s);
  for (const char *at = said(lead.s); at && !may_lack_any; at = strstr(at + 1, lead.s)) {
    if (b != lost.bucket || strncmp(at, name.s, strlen(name.s)) != 0)
      run_fail("the restore names a version that is not lost: %.300s", at);
    COUNT(named_losses);
  }
  return said(lead.s);
}

/* Returns whether the restore has given a credible reason why the bucket is incomplete. */
static _waits_ bool result_check(struct bucket *b, uint64_t point_ms) {
  const bool has_refusals = said_of(b, "keys that could not be replicated");
  const bool lacks = names_check(b, has_refusals || has_no_history());
  if (said_of(b, "its first copy was unfinished") || said_of(b, "it has no replica")) return true;
  if (b >= churned && b < churned + ARRAY_LEN(churned)) return has_refusals;
  if (has_no_history() && b->versioned && !has_refusals && b != lost.bucket) order_check();
  if (b == lost.bucket && lacks) return true;
  keys_check(b, point_ms, !has_refusals && !lacks);
  return has_refusals || lacks;
}

/* What the first restore has left out must not come back with the next one. */
static _waits_ void second_fire_check(uint64_t point_ms) {
  _cleanup_free_ char *first = xmemdup(world.said, sizeof world.said);
  const struct text resume = text("site resume %s --yes --force", site_names[far]);
  if (command_run(PROGRESS_MS, resume.s) != 0) run_fail("resume fails: %.1500s", world.said);
  for (uint64_t waited_ms = 0; command_run(PROGRESS_MS, "replicate wait") != 0;)
    retry_pause(&waited_ms, "the backup of the restored site");
  if (site_rebuild("") != 0) run_fail("the second restore fails: %.1500s", world.said);
  memcpy(world.said, first, sizeof world.said);
  for (size_t i = 0; i < ARRAY_LEN(buckets); i++) keys_check(&buckets[i], point_ms, true);
}

static _waits_ void fire_finish(void) {
  if (!biased("fire")) return;
  /* The name of a key that the command makes for itself would have the id of the process. */
  setenv("KOFN_ROOT_ACCESS_KEY", ROOT_KEY, 1);
  setenv("KOFN_ROOT_SECRET_KEY", SECRET, 1);
  const unsigned long long at_s =
      !has_no_history() && chance(0.2) ? (fire_ms - below(fire_ms - began_ms + 1)) / SECOND_MS : 0;
  const uint64_t wanted_ms = at_s ? at_s * SECOND_MS : fire_ms;
  const int status = site_rebuild(at_s ? text(" --at @%llu", at_s).s : "");
  const uint64_t point_ms = time_said("The recovery point is");
  const bool has_nothing =
      said("not reached") || said("no copy of a catalog") || said("give a later --at");
  bool incomplete = has_nothing;
  if (biased("calm") && wanted_ms > MAX(point_ms, began_ms) + CALM_AGE_MS_MAX && !narrow)
    run_fail("the last recovery point is more than a minute old");
  if (at_s && point_ms > wanted_ms) run_fail("the recovery point is later than --at");
  for (size_t i = 0; i < ARRAY_LEN(buckets) && !has_nothing; i++)
    incomplete |= result_check(&buckets[i], point_ms ?: wanted_ms);
  for (size_t i = 0; i < ARRAY_LEN(churned) && !has_nothing; i++)
    incomplete |= result_check(&churned[i], 0);
  if (status == 0 && incomplete) run_fail("an incomplete backup restores with exit 0");
  if (status != 0 && !incomplete) run_fail("the restore fails: %.1500s", world.said);
  if (status == 0 && point_ms && !lost.bucket && !biased("damage") && !biased("lost_marker") &&
      chance(0.25))
    second_fire_check(point_ms);
}

const struct story story_fire = {"fire", fire_prepare, fire_play, fire_finish};
