/* sim_scripts_caches.c: an answered change of a bucket holds everywhere. See sim_play.h. */
#include "tests/sim/sim_play.h"

#define CHANGES 40

static enum bucket_versioning wanted;
static unsigned lookups, answers;

static void lookup_ignored(void *arg, int err, const struct bucket_info *info) {
  lookups--;
}

static void lookup_checked(void *arg, int err, const struct bucket_info *info) {
  lookups--;
  answers += err == 0;
  expect(err < 0 || info->versioning == wanted, "a host believes the state before the change");
}

static void changed(void *arg, int err, const struct bucket_info *info) {
  told(arg, err);
}

static void look_up(unsigned at, bucket_cb cb) {
  lookups++;
  bucket_lookup(layer(at), SLICE_LIT("bucket"), true, cb, nullptr);
}

static void lookups_await(void) {
  while (lookups && !play.s->failed) pass(1);
}

/* Changes the bucket at A while the others read it. Returns how long the answer took. */
static uint64_t change_beside_reads(void) {
  struct sim *s = play.s;
  const uint64_t began_us = s->now_us;
  wanted = wanted == VERSIONING_ENABLED ? VERSIONING_SUSPENDED : VERSIONING_ENABLED;
  play.answered = false;
  bucket_set_versioning(layer(A), SLICE_LIT("bucket"), wanted, nullptr, changed, nullptr);
  for (unsigned ms = 0; !play.answered && !s->failed; ms++, pass(1))
    if (ms < 20) {
      lookups++;
      bucket_lookup_anew(layer(ms % 2 ? B : C), SLICE_LIT("bucket"), lookup_ignored, nullptr);
    }
  return (s->now_us - began_us) / SIM_MS;
}

static void expect_everywhere(void) {
  for (unsigned round = 0; play.err == 0 && round < 2; round++) {
    for (unsigned at = A; at <= C; at *= 2) look_up(at, lookup_checked);
    lookups_await();
  }
  lookups_await();
}

static void begin(void) {
  wanted = VERSIONING_OFF;
  lookups = answers = 0;
  make_bucket();
}

/* Some replies to reads arrive after the notice. */
static void change_is_told(void) {
  begin();
  play.s->slow = 0.05;
  for (unsigned i = 0; i < CHANGES; i++) {
    expect(change_beside_reads() < CACHES_FRESH_MS, "a change sleeps, although all hosts answer");
    expect_everywhere();
  }
  play.s->slow = 0;
  expect(answers == CHANGES * 6, "a change or a look-up has failed");
}

/* C is paused, cut off from A, or of a release that knows no notices. */
static void change_misses_a_host(void) {
  struct sim *s = play.s;
  bool *cut = &s->cut[host(A)->index][host(C)->index];
  begin();
  for (unsigned i = 0; i < 9; i++) {
    look_up(C, lookup_ignored);
    lookups_await();
    if (i % 3 == 0) host(C)->paused_us = s->now_us + sim_between(s, 100, 1500) * SIM_MS;
    *cut = i % 3 == 1;
    host(C)->refuses_notices = i % 3 == 2;
    change_beside_reads();
    expect_everywhere();
    *cut = host(C)->refuses_notices = false;
    pass(6000);
  }
  expect(answers > 0, "no change has succeeded");
}

const struct sim_script scripts_of_caches[] = {
    SCRIPT(change_is_told, "1+2", 60000), SCRIPT(change_misses_a_host, "1+2", 60000), {0}};
