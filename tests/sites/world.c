/* world.c: one seed from start to end. See world.h. */
#include <unistd.h>

#include "tests/sites/foreign.h"
#include "tests/sites/story.h"

#define FAULTS_MS (60 * SECOND_MS)
#define RUN_MS_MAX ((biased("requests") ? 3 : 1) * 3600 * SECOND_MS)

struct world world;
enum sim_mutant sim_mutant;
const char *const site_names[SITES] = {"main", "backup", "foreign", "spare"};

static const struct story *const stories[] = {
    &story_replicate, &story_import, &story_lifecycle, &story_users, &story_history,
    &story_undelete,  &story_late,   &story_idle,      &story_fire,  &story_resume};

struct text text(const char *format, ...) {
  struct text t;
  va_list args;
  va_start(args, format);
  const int len = vsnprintf(t.s, sizeof t.s, format, args);
  va_end(args);
  SIM_CHECK(len < (int)sizeof t.s);
  return t;
}

[[noreturn]] void run_fail(const char *format, ...) {
  va_list args;
  va_start(args, format);
  vsnprintf(world.outcome->why, sizeof world.outcome->why, format, args);
  va_end(args);
  TRACE("FAILED: %s", world.outcome->why);
  _exit(1);
}

bool biased(const char *word) {
  return strstr(world.bias, word) != nullptr;
}

bool story_is_chosen(const char *bias, const char *name) {
  for (size_t i = 0; i < ARRAY_LEN(stories); i++)
    if (strstr(bias, stories[i]->name)) return strstr(bias, name) != nullptr;
  return true;
}

static _waits_ int story_prepare(void *arg, size_t i) {
  if (stories[i]->prepare && story_is_chosen(world.bias, stories[i]->name)) stories[i]->prepare();
  return 0;
}

static _waits_ void world_main(void *arg) {
  struct fiber_group clocks = {0}, playing = {0};
  if (site_has_backup() && !biased("no_versioning") && chance(0.5)) cluster_open_site(SITE_BACKUP);
  cluster_open_site(SITE_MAIN);
  if (story_is_chosen(world.bias, "replicate") || story_is_chosen(world.bias, "import") ||
      biased("history") || biased("delayed") || biased("idle"))
    cluster_open_site(SITE_BACKUP);
  foreign_open();
  fiber_spawn(&clocks, 1, clocks_run, nullptr);
  fiber_sleep(2 * SECOND_MS);
  fiber_for_each(ARRAY_LEN(stories), ARRAY_LEN(stories), story_prepare, nullptr);

  world.faulty = true;
  for (size_t i = 0; i < ARRAY_LEN(stories); i++)
    if (stories[i]->play && story_is_chosen(world.bias, stories[i]->name))
      fiber_spawn(&playing, ARRAY_LEN(stories), stories[i]->play, nullptr);
  if (!biased("resume")) faults_run(FAULTS_MS); /* That story times its own. */
  world.faulty = false;
  TRACE("all faults have ended");
  fiber_join(&playing);
  for (size_t i = 0; i < ARRAY_LEN(stories); i++)
    if (stories[i]->finish && story_is_chosen(world.bias, stories[i]->name)) stories[i]->finish();

  fiber_group_cancel(&clocks);
  fiber_join(&clocks);
  clusters_close();
}

/* Fires the earliest event of all sites. */
static void world_step(void) {
  struct sim *next = nullptr;
  for (struct sim *s = world.sites; s < world.sites + SITES; s++)
    if (s->heap_count && (!next || s->heap[0]->due_us < next->heap[0]->due_us)) next = s;
  if (!next || next->now_us > RUN_MS_MAX * SIM_MS) run_fail("the run never ends");
  struct sim_event *e = next->heap[0];
  sim_stop(next, e);
  for (unsigned i = 0; i < SITES; i++) world.sites[i].now_us = e->due_us;
  if (e->host && e->host->paused_us > e->due_us) {
    sim_after(next, e, e->host, e->host->paused_us - e->due_us, e->fire);
    return;
  }
  if (++next->events > SIM_EVENTS_MAX) run_fail("more than %u events at one site", SIM_EVENTS_MAX);
  sim_current = next;
  world.at = e->host;
  sim_note(OUTSIDE, e->due_us);
  world.outcome->hash = OUTSIDE->hash;
  e->fire(e);
  for (unsigned i = 0; i < SITES; i++)
    if (world.sites[i].failed) run_fail("%s: %s", site_names[i], world.sites[i].why);
}

void world_run(uint64_t seed, const char *bias, bool trace, struct seed_outcome *outcome) {
  static const uint64_t skews_ms[] = {0, 0, 400, 2000, 2000, 20000};
  static struct fiber_group main_fiber;
  world.bias = bias;
  world.outcome = outcome;
  for (unsigned i = 0; i < SITES; i++) {
    struct sim *s = sim_current = &world.sites[i];
    s->seed = seed;
    s->random_state = seed * SITE_SPARE + i;
    s->random_state = sim_random(s);
    s->trace = trace && (i == SITE_OUTSIDE || biased("drives"));
    s->out = stdout;
    s->now_us = SECOND_MS * SIM_MS;
    world.lines[i] = line_sound;
  }
  output_capture();
  world.skew_max_ms = biased("calm") || biased("fire") ? 0
                      : biased("resume")               ? skews_ms[below(4)]
                      : biased("skew")                 ? 20000
                                                       : PICK(skews_ms);
  world.story = process_open_outside();
  SIM_CHECK(fiber_start(&world.story->gw->env.env, &main_fiber, "story", world_main, nullptr) == 0);
  while (main_fiber.count) world_step();
}
