/* story_resume.c: a backup passes from one cluster to the next, and has one writer at any time.
 *
 *   add --all -> the site is lost or cut off -> restore -> a new key -> resume -> its return
 *                      ^----------------------- a second fire ------------------------------'
 *
 * The checks see the requests that the backup's store gets, and what clients read:
 *
 *   1. A restore only reads.
 *   2. Only `add --all` or `resume` makes a cluster a writer.
 *   3. The previous writer changes nothing after `resume`.
 *   4. A new writer destroys no version, so earlier points still restore.
 *
 * The steps are short, so each one starts its own faults. The story runs alone. */
#include <unistd.h>

#include "server/json/member.h"
#include "server/s3/history/history.h"
#include "tests/sites/foreign.h"
#include "tests/sites/ledger.h"
#include "tests/sites/story.h"
#include "tests/sites/wire.h"

#define REVOCATION_MS (2 * SECOND_MS) /* A kofn may accept a revoked key for so long. */
#define FAULTS_MAX 2
#define CHECKPOINTS_MAX 2
#define LISTING(name) _cleanup_free_ struct listing *name = xcalloc(1, sizeof *name)

static struct cluster_role {
  enum site site;
  unsigned number;
  uint64_t born_ms;
  enum { ROLE_SPARE, ROLE_EXPORTED, ROLE_WRITER, ROLE_REPLACED } role;
  uint64_t replaced_ms;
  bool is_down;
  bool is_partial;         /* Its restore has admitted to a fault, so it spares replicas. */
  struct contents settled; /* The backup has had this. */
  bool has_waited;         /* That is by a point of its own. */
} clusters[SITES];

static struct checkpoint {
  struct contents state;
  uint64_t at_s;
} checkpoints[CHECKPOINTS_MAX];
static unsigned checkpoint_count;

static enum site far;
static struct access_key {
  unsigned id, secret;
} key; /* the newest */
static struct fiber_group faults;
static double fault_chance;

static bool has_history(void) {
  return far == SITE_BACKUP || !foreign_habits[HABIT_NO_VERSIONING];
}

static bool said(const char *words) {
  return strstr(world.said, words);
}

/* ---- the requests that the backup gets ---- */

static void request_judge(const struct exchange *e) {
  const char *line = e->line.s;
  if (e->server->site != far || e->client == world.story || strstr(line, "GET ") == line ||
      strstr(line, "HEAD ") == line)
    return;
  if (!e->client->server) run_fail("a restore writes to the backup: %s", line);
  const struct cluster_role *c = &clusters[e->client->site];
  if (e->sent_ms < c->born_ms) return;
  if (c->role == ROLE_SPARE) run_fail("a restored cluster writes before `resume`: %s", line);
  /* Like any cluster, it copies its catalog and names its access key. `add --all` tests a store. */
  if (c->role == ROLE_EXPORTED && !strstr(line, ".catalog") && !strstr(line, "/writer") &&
      !strstr(line, "kofn-check"))
    run_fail("an exported catalog has made a writer: %s", line);
  if (c->role == ROLE_REPLACED && e->read_ms > c->replaced_ms && e->status < 300)
    run_fail("the previous writer changes the backup: %s", line);
}

/* ---- faults and commands ---- */

static _waits_ void fault_run(void *arg) {
  const enum site site = *(enum site *)arg;
  fiber_sleep(below(chance(0.6) ? 200 : 2 * SECOND_MS));
  fault_bring(far == SITE_BACKUP && chance(0.3) ? far : site,
              200 + below((chance(0.1) ? 12 : 3) * SECOND_MS));
  world.faulty = faults.count > 1;
}

static _waits_ void faults_start(const struct cluster_role *c) {
  while (faults.count < FAULTS_MAX && chance(fault_chance)) {
    world.faulty = true;
    fiber_spawn(&faults, FAULTS_MAX, fault_run, &(enum site){c->site});
  }
}

/* The command may meet faults, and may be interrupted. */
static _waits_ int command_try(const struct cluster_role *c, const char *line) {
  faults_start(c);
  world.operated = c->site;
  return command_run(chance(fault_chance / 2) ? below(chance(0.5) ? 100 : 600) : PROGRESS_MS, line);
}

static _waits_ void command_must(const struct cluster_role *c, const char *line) {
  uint64_t waited_ms = 0;
  for (int status = command_try(c, line); status != 0; status = command_run(PROGRESS_MS, line))
    retry_pause(&waited_ms, text("%s: %.800s", line, world.said).s);
}

static _waits_ void changes_make(const struct cluster_role *c, unsigned count) {
  for (; count > 0; count--) {
    ledger_change(c->site, c->number);
    fiber_sleep(below(chance(0.2) ? 1500 : 30));
  }
}

static _waits_ void backup_wait(struct cluster_role *c) {
  const struct contents before = ledger_read(c->site, c->number);
  command_must(c, "replicate wait");
  c->settled = before;
  c->has_waited = true;
}

/* The time must be clear of the point before it and of what follows, by any clock. */
static _waits_ void checkpoint_add(struct cluster_role *c) {
  backup_wait(c);
  if (!has_history() || c->is_partial || checkpoint_count == CHECKPOINTS_MAX) return;
  const uint64_t margin_ms = world.skew_max_ms + (far == SITE_BACKUP ? 100 : 2 * SECOND_MS);
  const uint64_t at_s = DIV_UP(now_ms() + margin_ms, SECOND_MS);
  checkpoints[checkpoint_count++] = (struct checkpoint){c->settled, at_s};
  fiber_sleep(at_s * SECOND_MS + margin_ms - now_ms());
}

/* ---- access keys ---- */

static struct text key_id(struct access_key k) {
  return k.id ? text(SITE_KEY "%u", k.id) : text(SITE_KEY);
}

static struct text key_secret(struct access_key k) {
  return k.secret ? text(SECRET "%u", k.secret) : text(SECRET);
}

/* A refusal may be due to a fault. */
static _waits_ void far_change(const char *method, const char *path, const char *body) {
  for (uint64_t waited_ms = 0;; retry_pause(&waited_ms, path)) {
    ANSWER a = {0};
    request_once(&(struct request){far, method, path, slice_str(body)}, &a);
    if (method[0] == 'D' ? a.status / 100 == 2 || a.status == 404
                         : a.status == 200 && strstr((const char *)a.body.data, "\"done\""))
      return;
  }
}

static _waits_ void key_store(void) {
  if (far != SITE_BACKUP) return;
  far_change("POST", "/admin/v1/catalog/apply",
             text("keys: {%s: {user: site, secret_key: %s}}", key_id(key).s, key_secret(key).s).s);
  fiber_sleep(REVOCATION_MS);
}

static _waits_ void key_remove(struct access_key k) {
  foreign_dead_keys = text("%s%s/", foreign_dead_keys.s, key_id(k).s);
  if (far != SITE_BACKUP) return;
  far_change("DELETE", text("/admin/v1/keys?access_key=%s", key_id(k).s).s, "");
  fiber_sleep(REVOCATION_MS);
}

/* The hosts restart, because no reload is simulated. */
static _waits_ void key_give(struct cluster_role *c) {
  cluster_stop(c->site);
  cluster_connect(c->site, key_id(key).s, key_secret(key).s);
  cluster_start(c->site);
  c->is_down = world.lines[c->site].isolates = false;
  fiber_sleep(SECOND_MS);
}

static _waits_ void refusal_check(const struct cluster_role *c) {
  if (command_try(c, text("site resume %s --yes", site_names[far]).s) == 0)
    run_fail("`resume` succeeds while the last writer's key lives");
  if (said("the last writer's access key")) COUNT(refusals);
}

/* `c` may be NULL. The foreign store checks no secrets, so there each key has another id. */
static _waits_ void key_replace(struct cluster_role *c) {
  const struct access_key old = key;
  if (c && chance(0.7)) refusal_check(c);
  key = (struct access_key){old.id + (far != SITE_BACKUP || chance(0.5)), old.secret + 1};
  key_store();
  if (c) key_give(c);
  if (key.id == old.id) return;
  if (c && chance(0.5)) refusal_check(c);
  key_remove(old);
}

/* ---- new clusters ---- */

static struct cluster_role *other_of(const struct cluster_role *c) {
  return &clusters[c->site == SITE_MAIN ? SITE_SPARE : SITE_MAIN];
}

/* It takes the place of the cluster that is not the writer, and has the newest access key. */
static _waits_ struct cluster_role *spare_start(const struct cluster_role *writer) {
  static unsigned count;
  const enum site site = other_of(writer) - clusters;
  if (!world.sites[site].host_count) cluster_open_site(site);
  cluster_stop(site);
  clusters[site] = (struct cluster_role){site, ++count, now_ms() + 1};
  TRACE("cluster %u is at the site %s", count, site_names[site]);
  world.lines[site].isolates = false;
  cluster_connect(site, key_id(key).s, key_secret(key).s);
  cluster_lose(site);
  return &clusters[site];
}

/* Returns whether the restore has had no finding. Only a store without versions leaves a doubt, and
 * only a fault leaves a key that the point could not vouch for. */
static _waits_ bool restore_run(const struct cluster_role *c, const struct checkpoint *at) {
  const struct text line =
      text("site restore --from http://%s.invalid:%d --config kofn.yaml%s", site_names[far],
           S3_PORT, at ? text(" --at @%llu", (unsigned long long)at->at_s).s : "");
  uint64_t waited_ms = 0;
  for (int status = command_try(c, line.s); status != 0;
       status = command_run(PROGRESS_MS, line.s)) {
    ANSWER a = {0};
    request_repeat(&(struct request){c->site, "GET", "/admin/v1/site/restore"}, &a);
    json_auto_t *record = json_loadb((const char *)a.body.data, a.body.len, 0, nullptr);
    if (json_object_get(record, "findings")) {
      const bool is_intact = !number_of(record, "findings") && !number_of(record, "doubts");
      if (!is_intact && has_history() && !fault_chance)
        run_fail("the restore fails: %.1500s", world.said);
      if (!is_intact && has_history()) COUNT(findings);
      return is_intact;
    }
    retry_pause(&waited_ms, text("site restore: %.900s", world.said).s);
  }
  return true;
}

/* Another store shows no earlier state, so a restore takes all versions and then goes back. */
static _waits_ struct cluster_role *spare_restore(const struct cluster_role *writer,
                                                  const struct checkpoint *at, const char *what) {
  struct cluster_role *c = spare_start(writer);
  const struct contents wanted = at ? at->state : writer->settled;
  const bool is_known = at || (!writer->is_partial && (has_history() || writer->has_waited));
  const bool is_intact = restore_run(c, at);
  c->settled = ledger_read(c->site, c->number);
  c->is_partial = !is_intact;
  if (!is_intact || !is_known) return c;
  ledger_check(&c->settled, &wanted,
               (struct leeway){at ? at->at_s * SECOND_MS + world.skew_max_ms : NEVER,
                               !has_history(), far != SITE_BACKUP && (at || !writer->has_waited)},
               what);
  COUNT(rebuilds);
  return c;
}

/* A second cluster gets the rules and the remote, and no restore. */
static _waits_ void export_play(const struct cluster_role *writer) {
  unlink("catalog.yaml");
  command_must(writer, "catalog export --output catalog.yaml");
  struct cluster_role *c = spare_start(writer);
  c->role = ROLE_EXPORTED;
  command_must(c, "catalog apply catalog.yaml");
  changes_make(c, 3);
  if (command_try(c, text("replicate add --all %s --force", site_names[far]).s) == 0)
    run_fail("`add --all` takes the backup of another cluster");
  fiber_sleep(below(5 * SECOND_MS));
  cluster_stop(c->site);
}

static _waits_ void drill_play(const struct cluster_role *writer) {
  const struct cluster_role *c = spare_restore(writer, nullptr, "a drill");
  changes_make(c, 2);
  fiber_sleep(below(4 * SECOND_MS));
  cluster_stop(c->site);
}

/* ---- the change of the writer ---- */

static _waits_ void changes_run(void *c) {
  changes_make(c, below(7));
}

static _waits_ void site_lose(struct cluster_role *c) {
  struct fiber_group writers = {0};
  faults_start(c);
  fiber_spawn(&writers, 1, changes_run, c);
  fiber_sleep(below(chance(0.5) ? SECOND_MS : 4 * SECOND_MS));
  c->is_down = chance(0.7);
  TRACE("cluster %u is %s", c->number, c->is_down ? "lost" : "cut off");
  if (c->is_down) cluster_stop(c->site);
  world.lines[c->site].isolates = true;
  fiber_join(&writers);
}

static _waits_ void site_return(struct cluster_role *c) {
  TRACE("cluster %u returns", c->number);
  world.lines[c->site].isolates = false;
  if (c->is_down) cluster_start(c->site);
  c->is_down = false;
  fiber_sleep(SECOND_MS);
  changes_make(c, 1 + below(3));
}

static _waits_ void writer_change(struct cluster_role *c) {
  struct cluster_role *old = other_of(c);
  const struct text line = text("site resume %s --yes", site_names[far]);
  c->role = ROLE_WRITER;
  command_must(c, line.s);
  old->role = ROLE_REPLACED;
  old->replaced_ms = now_ms();
  c->has_waited = false;
  COUNT(resumes);
  if (chance(0.2)) command_must(c, line.s);
}

static _waits_ void pause_await(const struct cluster_role *c) {
  for (uint64_t waited_ms = 0;; retry_pause(&waited_ms, "the pause of the previous writer")) {
    ANSWER a = {0};
    request_repeat(&(struct request){c->site, "GET", "/admin/v1/replication"}, &a);
    if (strstr((const char *)a.body.data, "has a new writer")) break;
  }
  COUNT(pauses);
}

/* Returns the writer, which may be the old cluster again. */
static _waits_ struct cluster_role *old_play(struct cluster_role *old, struct cluster_role *new) {
  faults_start(old);
  if (chance(0.7)) site_return(old);
  if (chance(0.6)) {
    foreign_key_lag = below(5);
    key_give(old);
    changes_make(old, 2);
    pause_await(old);
    foreign_key_lag = 0;
  }
  fiber_sleep(below(3 * SECOND_MS));
  if (old->is_down || world.lines[old->site].isolates || chance(0.5)) return new;
  TRACE("cluster %u is kept", old->number);
  if (chance(0.6)) backup_wait(new);
  key_replace(old);
  writer_change(old);
  changes_make(new, 2);
  return old;
}

/* Returns the next writer. */
static _waits_ struct cluster_role *fire_play(struct cluster_role *old) {
  const bool replaces_first = chance(0.3);
  site_lose(old);
  if (replaces_first) key_replace(nullptr);
  const struct checkpoint *at =
      checkpoint_count && chance(0.3) ? &checkpoints[below(checkpoint_count)] : nullptr;
  struct cluster_role *new = spare_restore(old, at, "a restore");
  if (chance(0.15)) site_return(old);
  changes_make(new, below(4));
  if (!replaces_first) key_replace(new);
  writer_change(new);
  changes_make(new, below(3));
  struct cluster_role *writer = chance(0.6) ? old_play(old, new) : new;
  if (chance(0.6)) backup_wait(writer);
  return writer;
}

/* ---- the versions at the backup ---- */

static _waits_ void copies_list(unsigned bucket, struct listing *ret) {
  static struct bucket copy;
  copy.site = far;
  copy.name = ledger_buckets[bucket];
  listing_read(&copy, "versions", ret);
}

/* Fails if a version of the last call has gone. */
static _waits_ void copies_check(void) {
  static struct listing earlier[LEDGER_BUCKETS];
  LISTING(l);
  for (unsigned i = 0; i < LEDGER_BUCKETS && has_history(); i++) {
    copies_list(i, l);
    FOR_ENTRIES(was, &earlier[i]) {
      bool found = false;
      FOR_ENTRIES(e, l) found |= strcmp(e->key, was->key) == 0 && strcmp(e->id, was->id) == 0;
      if (!found)
        run_fail("a new writer has destroyed %s/%s, version %s", ledger_buckets[i], was->key,
                 was->id);
    }
    earlier[i] = *l;
  }
}

/* ---- the story ---- */

static _waits_ struct cluster_role *backup_begin(void) {
  struct cluster_role *c = &clusters[SITE_MAIN];
  *c = (struct cluster_role){SITE_MAIN, .role = ROLE_WRITER};
  if (far == SITE_BACKUP)
    request_must(far, "POST", "/admin/v1/catalog/apply",
                 text("{users: {site: {canonical_id: %s%042d, policies: [all]}}, "
                      "policies: {all: {Statement: [{Effect: Allow, Resource: '*', "
                      "Action: ['s3:*', 'kofn:ImportObject']}]}}, "
                      "keys: {" SITE_KEY ": {user: site, secret_key: " SECRET "}}, "
                      "buckets: {catalogs: {owner: site, object_lock: true}}}",
                      S3_BACKUP_ID_PREFIX, 0)
                     .s);
  ledger_buckets_make(c->site);
  changes_make(c, 6);
  command_must(c, text("replicate add --all %s --force", site_names[far]).s);
  checkpoint_add(c);
  return c;
}

static _waits_ void resume_finish(void) {
  if (!biased("resume")) return;
  /* The name of a key that a restore makes for itself would have the id of the process. */
  setenv("KOFN_ROOT_ACCESS_KEY", ROOT_KEY, 1);
  setenv("KOFN_ROOT_SECRET_KEY", SECRET, 1);
  far = world.sites[SITE_BACKUP].host_count ? SITE_BACKUP : SITE_OUTSIDE;
  fault_chance = biased("calm") || chance(0.15) ? 0 : chance(0.7) ? 0.2 : 0.5;
  wire_observer = request_judge;
  struct cluster_role *writer = backup_begin();
  for (unsigned fires = chance(0.25) ? 2 : 1; fires > 0; fires--) {
    changes_make(writer, below(5));
    if (chance(0.4)) checkpoint_add(writer);
    if (chance(0.15)) export_play(writer);
    if (chance(0.15)) drill_play(writer);
    copies_check();
    writer = fire_play(writer);
  }
  if (chance(0.5)) site_lose(writer);
  cluster_stop(writer->site);
  copies_check();
  spare_restore(writer, nullptr, "the last restore");
  if (checkpoint_count && chance(0.4))
    spare_restore(writer, &checkpoints[below(checkpoint_count)], "a restore to an earlier point");
  fiber_join(&faults);
}

const struct story story_resume = {"resume", .finish = resume_finish};
