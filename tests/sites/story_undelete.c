/* story_undelete.c: a bucket is backed up to the foreign store, while a client undeletes objects,
 * rolls them back and removes their last versions.
 *
 * Whenever `wait` succeeds, a GET at the store must give what is current at the source. */
#include "tests/sites/foreign.h"
#include "tests/sites/story.h"

#define KEYS 3
#define ROUNDS_AFTER_FAULTS 3
#define WAIT "replicate wait undone --timeout 30s"

static struct bucket source = {SITE_MAIN, "undone", .versioned = true};
static struct bucket target = {SITE_OUTSIDE, "undone"};
/* A request without an answer may take effect at any time, so a new key then takes over. */
static unsigned generations[KEYS];

static struct text key_name(unsigned index) {
  return text("%u-%u", index, generations[index]);
}

static struct write *current_write(const char *key) {
  struct write *current = nullptr;
  FOR_WRITES(w, &source) {
    if (strcmp(w->key, key) == 0 && w->erase.began_ms == NEVER) current = w;
  }
  return current;
}

/* The rule is that of `add --all`, which would copy the buckets of the other stories too. */
static _waits_ void undelete_prepare(void) {
  const char *remote = site_names[SITE_OUTSIDE];
  const struct text catalog = text(
      "{\"buckets\": {\"undone\": {\"versioning\": \"enabled\", \"replication\": [{"
      "\"id\": \"kofn-all:%s:\", \"to\": \"%s/undone\", "
      "\"delete_markers\": true, \"existing_objects\": true}]}}}",
      remote, remote);
  target.versioned = !foreign_habits[HABIT_NO_VERSIONING];
  bucket_make(&source);
  bucket_make(&target);
  cluster_make_writer(SITE_OUTSIDE);
  request_must(SITE_MAIN, "POST", "/admin/v1/catalog/apply", catalog.s);
  fiber_sleep(2 * SECOND_MS);
}

static _waits_ void key_change(unsigned index) {
  const struct text key = key_name(index);
  struct write *w = current_write(key.s);
  if (w && chance(0.5)) {
    write_erase(&source, w);
    generations[index] += w->erase.acked_ms == NEVER;
    return;
  }
  w = write_new(&source, key.s, 20);
  w->is_delete = chance(0.35);
  write_send(&source, w);
  generations[index] += w->timing.acked_ms == NEVER || !w->id[0];
}

static _waits_ void key_check(const char *key) {
  const struct write *w = current_write(key);
  ANSWER a = {0};
  if (!w && !target.versioned) return; /* A DELETE would destroy the only copy. */
  request_repeat(&(struct request){SITE_OUTSIDE, "GET", object_target(&target, key, "").s}, &a);
  if (w && !w->is_delete ? a.status != 200 || !write_has_bytes(w, a.body) : a.status != 404)
    run_fail("`" WAIT "` succeeds, but %s has another current version at the target", key);
}

static _waits_ void undelete_play(void *arg) {
  for (unsigned calm_rounds = 0; calm_rounds < ROUNDS_AFTER_FAULTS; calm_rounds += !world.faulty) {
    for (unsigned i = 1 + below(6); i > 0; i--) {
      key_change(below(KEYS));
      fiber_sleep(below(chance(0.5) ? 50 : 3 * SECOND_MS));
    }
    if (chance(0.1)) command_run(PROGRESS_MS, "replicate resync undone");
    bool current = command_run(PROGRESS_MS, WAIT) == 0;
    for (const uint64_t began_ms = now_ms(); !current && !world.faulty;) {
      uint64_t waited_ms = now_ms() - began_ms;
      retry_pause(&waited_ms, WAIT);
      current = command_run(PROGRESS_MS, WAIT) == 0;
    }
    for (unsigned i = 0; current && i < KEYS; i++) key_check(key_name(i).s);
  }
}

const struct story story_undelete = {"undelete", undelete_prepare, undelete_play};
