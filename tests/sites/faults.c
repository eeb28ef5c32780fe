/* faults.c: the faults of a seed, and the clocks of the hosts. See world.h.
 *
 * Each fault is a fiber that breaks something, sleeps and repairs it. A seed has only some kinds,
 * because one fault often hides what another would show. */
#include "storage/loop/wall_clock.h"
#include "tests/sites/foreign.h"

#define FAULTS_AT_ONCE 3
#define FAR_MS ((int64_t)(3 * CLOCKS_DAY_MS))

const struct line line_sound = {.delay_ms = 1, .segment_bytes = 256u << 10};

/* ---- clocks: each host judges them with the product's clocks.h ---- */

static struct host_clock {
  struct clocks judge;
  int64_t error_ms;
  uint64_t stepped_ms;
} host_clocks[SITES][SIM_HOSTS_MAX];

static void clock_step(enum site site, unsigned host) {
  struct host_clock *c = &host_clocks[site][host];
  c->judge.host_count = world.sites[site].host_count;
  clocks_step(&c->judge, c->stepped_ms ? now_ms() - c->stepped_ms : 0,
              now_ms() + (uint64_t)c->error_ms);
  c->stepped_ms = now_ms();
  world.sites[site].hosts[host].skew_ms = (int64_t)(c->judge.verdict.now_ms - now_ms());
}

static void clocks_exchange(enum site site) {
  const struct sim *s = &world.sites[site];
  for (unsigned i = 0; i < s->host_count; i++) clock_step(site, i);
  for (unsigned i = 0; i < s->host_count; i++)
    for (unsigned j = 0; j < s->host_count; j++)
      if (i != j && s->hosts[i].up && s->hosts[j].up && !s->cut[j][i] &&
          clocks_heard(&host_clocks[site][i].judge, j, &host_clocks[site][j].judge.self, true))
        clock_step(site, i);
}

_waits_ void clocks_run(void *arg) {
  do {
    clocks_exchange(SITE_MAIN);
    clocks_exchange(SITE_BACKUP);
    clocks_exchange(SITE_SPARE);
  } while (fiber_sleep(SECOND_MS) == 0);
}

void clock_set(enum site site, unsigned host, int64_t error_ms) {
  TRACE("the clock of %s-%u is %lld ms off", site_names[site], host, (long long)error_ms);
  host_clocks[site][host].error_ms = error_ms;
  clock_step(site, host);
}

static struct clocks_verdict verdict_now(const struct sim_host *h) {
  if (!h || h->sim == OUTSIDE)
    return (struct clocks_verdict){.now_ms = now_ms(), .date_ms = now_ms(), .retain_ms = now_ms()};
  const struct host_clock *c = &host_clocks[h->sim - world.sites][h->index];
  struct clocks_verdict v = c->judge.verdict;
  const uint64_t since_ms = now_ms() - c->stepped_ms;
  v.now_ms += since_ms;
  v.date_ms += since_ms;
  if (v.retain_ms) v.retain_ms += since_ms;
  return v;
}

uint64_t clock_date_ms(struct env *env) {
  return verdict_now(container_of(env, struct sim_env, env)->gw->host).date_ms;
}

REPLACE(uint64_t, wall_clock_ms, void) {
  return verdict_now(world.at).now_ms;
}

REPLACE(uint64_t, wall_clock_sure_ms, void) {
  const struct clocks_verdict v = verdict_now(world.at);
  return v.doubt ? 0 : v.now_ms;
}

REPLACE(uint64_t, wall_clock_retain_ms, void) {
  return verdict_now(world.at).retain_ms;
}

/* ---- faults ---- */

struct fault {
  enum site site; /* a cluster */
  unsigned host;
  uint64_t length_ms;
};

static void nemesis(struct fault f, enum nemesis_kind kind, const char *words) {
  struct sim_nemesis n = {
      .sim = &world.sites[f.site], .kind = kind, .at = f.host, .length_us = f.length_ms * SIM_MS};
  TRACE("%s-%u %s", site_names[f.site], f.host, words);
  nemesis_fire(&n.event);
}

void host_interrupt(unsigned host, bool kills, uint64_t length_ms) {
  nemesis((struct fault){SITE_MAIN, host, length_ms}, kills ? NEMESIS_KILL : NEMESIS_PAUSE,
          kills ? "is killed" : "is paused");
}

static _waits_ void host_kill(struct fault f) {
  COUNT(kills);
  nemesis(f, chance(0.5) ? NEMESIS_KILL : NEMESIS_POWER, "is killed");
  fiber_sleep(f.length_ms);
}

static _waits_ void site_kill(struct fault f) {
  f.length_ms /= 4;
  for (f.host = 0; f.host < world.sites[f.site].host_count; f.host++, COUNT(kills))
    nemesis(f, NEMESIS_POWER, "loses power");
  fiber_sleep(f.length_ms);
}

static _waits_ void host_pause(struct fault f) {
  nemesis(f, NEMESIS_PAUSE, text("is paused for %llu ms", (unsigned long long)f.length_ms).s);
  fiber_sleep(f.length_ms);
}

static _waits_ void hosts_partition(struct fault f) {
  COUNT(partitions);
  nemesis(f, NEMESIS_CUT, "is in a partition");
  fiber_sleep(f.length_ms);
  nemesis(f, NEMESIS_HEAL, "has a whole network again");
}

static _waits_ void hosts_slow(struct fault f) {
  struct sim *s = &world.sites[f.site];
  TRACE("the network of %s is slow and loses messages", site_names[f.site]);
  s->slow = 0.3;
  s->loss = 0.01;
  fiber_sleep(f.length_ms);
  s->slow = s->loss = 0;
}

static struct line *line_pick(struct fault f, const char *words) {
  enum site site = below(SITE_SPARE);
  if (site == SITE_MAIN && f.site == SITE_SPARE) site = SITE_SPARE;
  TRACE("the line to %s %s for %llu ms", site_names[site], words, (unsigned long long)f.length_ms);
  return &world.lines[site];
}

static _waits_ void line_cut(struct fault f) {
  struct line *line = line_pick(f, "is cut");
  COUNT(partitions);
  line->cuts++;
  fiber_sleep(f.length_ms);
  line->cuts--;
}

static _waits_ void line_slow(struct fault f) {
  struct line *line = line_pick(f, "is slow");
  COUNT(slow_lines);
  line->delay_ms = 50 + below(700);
  line->segment_bytes = 8192;
  fiber_sleep(f.length_ms);
  line->delay_ms = line_sound.delay_ms;
  line->segment_bytes = line_sound.segment_bytes;
}

static _waits_ void line_break(struct fault f) {
  struct line *line = line_pick(f, "breaks connections");
  line->breaks = chance(0.3) ? 1 : 0.15;
  fiber_sleep(f.length_ms);
  line->breaks = 0;
}

/* Only the first host can be days off, so that the others outvote it. */
static _waits_ void clock_wrong(struct fault f) {
  const bool is_outvoted = f.host == 0 && world.sites[f.site].host_count > 2;
  const int64_t error_ms = is_outvoted ? FAR_MS : below(world.skew_max_ms + 1);
  COUNT(wrong_clocks);
  clock_set(f.site, f.host, chance(0.5) ? error_ms : -error_ms);
  fiber_sleep(f.length_ms);
  clock_set(f.site, f.host, 0);
}

static _waits_ void writes_deny(struct fault f) {
  TRACE("the foreign store denies writes for %llu ms", (unsigned long long)f.length_ms);
  foreign_denials++;
  fiber_sleep(f.length_ms);
  foreign_denials--;
}

static void (*const kinds[])(struct fault) = {host_kill,   site_kill,  host_pause, hosts_partition,
                                              hosts_slow,  line_cut,   line_slow,  line_break,
                                              clock_wrong, writes_deny};

static _waits_ void fault_run(void *kind) {
  struct fault f = {world.sites[SITE_BACKUP].host_count && chance(0.3) ? SITE_BACKUP : SITE_MAIN};
  f.host = below(world.sites[f.site].host_count);
  f.length_ms = 200 + below((chance(0.3) ? 25 : 6) * SECOND_MS);
  kinds[*(unsigned *)kind](f);
}

_waits_ void fault_bring(enum site site, uint64_t length_ms) {
  const unsigned host = below(world.sites[site].host_count);
  PICK(kinds)((struct fault){site, host, length_ms});
}

_waits_ void faults_run(uint64_t length_ms) {
  const unsigned allowed = biased("calm") ? 0 : below(1u << ARRAY_LEN(kinds));
  struct fiber_group faults = {0};
  if (biased("skew")) clock_set(SITE_MAIN, 1, (int64_t)world.skew_max_ms / 2);
  for (const uint64_t end_ms = now_ms() + length_ms; now_ms() < end_ms;) {
    unsigned kind = below(ARRAY_LEN(kinds));
    if (allowed >> kind & 1) fiber_spawn(&faults, FAULTS_AT_ONCE, fault_run, &kind);
    fiber_sleep(below(4 * SECOND_MS));
  }
  fiber_join(&faults);
  if (biased("skew")) clock_set(SITE_MAIN, 1, 0);
  fiber_sleep(6 * SECOND_MS); /* The hosts connect again, and their last calls time out. */
}
