/* story_idle.c: what a cluster costs while no client uses it. It needs the bias "idle calm".
 *
 * Unlike the other stories it counts the work of the drives. It runs no `wait`, which would make
 * a host read everything again. */
#include "storage/drive/index/index.h"
#include "tests/sites/story.h"

#define WRITES 12
#define WRITE_EVERY_MS (5 * SECOND_MS)
#define BUCKETS 12
#define SETTLE_MS (90 * SECOND_MS)
#define SAMPLE_MS (60 * SECOND_MS)
#define IDLE_READS_MAX 420ULL /* for each host in a sample */
#define MAIN (&world.sites[SITE_MAIN])

struct cost {
  unsigned long long reads, commits;
};

static struct cost cost_so_far(const struct sim *site) {
  struct cost sum = {0};
  for (unsigned i = 0; i < site->drive_count; i++) {
    sum.reads += site->drives[i].drive->stats.requests;
    sum.commits += drive_serial_of(site->drives[i].drive).number;
  }
  return sum;
}

static _waits_ struct cost cost_sample(const struct sim *site) {
  fiber_sleep(SETTLE_MS);
  const struct cost before = cost_so_far(site);
  fiber_sleep(SAMPLE_MS);
  const struct cost after = cost_so_far(site);
  return (struct cost){after.reads - before.reads, after.commits - before.commits};
}

/* Returns the reads while a client writes to a bucket without rules. */
static _waits_ unsigned long long reads_beside_writes(void) {
  const struct cost before = cost_so_far(MAIN);
  for (unsigned i = 0; i < WRITES; i++) {
    request_must(SITE_MAIN, "PUT", "/unrelated/key", "x");
    fiber_sleep(WRITE_EVERY_MS);
  }
  return cost_so_far(MAIN).reads - before.reads;
}

static _waits_ void copy_await(const char *target) {
  for (unsigned s = 0; request_once(&(struct request){SITE_BACKUP, "GET", target}, nullptr) != 200;
       s++) {
    if (s == 30) run_fail("%s is not copied after a rest", target);
    fiber_sleep(SECOND_MS);
  }
}

/* The object is older than the rule, so no change in the feed tells of either. */
static _waits_ void bucket_add(unsigned number) {
  const struct text path = text("/idle%02u", number);
  const struct text catalog = text(
      "{\"buckets\": {\"idle%02u\": {\"replication\": [{"
      "\"to\": \"backup%s\", \"existing_objects\": true}]}}}",
      number, path.s);
  request_must(SITE_BACKUP, "PUT", path.s, "");
  request_must(SITE_MAIN, "PUT", path.s, "");
  request_must(SITE_MAIN, "PUT", text("%s/old", path.s).s, "x");
  request_must(SITE_MAIN, "POST", "/admin/v1/catalog/apply", catalog.s);
}

/* Each host tries the remote once, and then the drives rest until one of the hosts reaches it. */
static _waits_ void outage_play(void) {
  struct line *line = &world.lines[SITE_BACKUP];
  line->cuts++;
  request_must(SITE_MAIN, "PUT", "/idle00/waits", "x");
  fiber_sleep((MAIN->host_count + 1) * SETTLE_MS);
  const struct cost cost = cost_sample(MAIN);
  if (cost.commits) run_fail("%llu commits while the remote is offline", cost.commits);
  line->spared = &MAIN->hosts[below(MAIN->host_count)];
  copy_await("/idle00/waits");
  *line = line_sound;
}

static _waits_ void idle_finish(void) {
  if (!biased("idle")) return;
  request_must(SITE_MAIN, "PUT", "/unrelated", "");
  const struct cost none = cost_sample(MAIN);
  const unsigned long long busy_none = reads_beside_writes();
  for (unsigned i = 0; i < BUCKETS; i++) bucket_add(i);
  for (unsigned i = 0; i < BUCKETS; i++) copy_await(text("/idle%02u/old", i).s);
  const struct cost many = cost_sample(MAIN);
  if (many.reads > IDLE_READS_MAX * MAIN->host_count)
    run_fail("an idle cluster reads what has not changed: %llu reads", many.reads);
  if (many.reads > none.reads + none.reads / 10)
    run_fail("idle reads grow with the buckets, from %llu to %llu", none.reads, many.reads);
  const unsigned long long busy_many = reads_beside_writes();
  if (busy_many > busy_none + 1ULL * BUCKETS * WRITES * MAIN->host_count)
    run_fail("each write has the buckets read again: %llu reads, not %llu", busy_many, busy_none);
  outage_play();
}

const struct story story_idle = {"idle", .finish = idle_finish};
