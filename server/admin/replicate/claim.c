/* claim.c: see claim.h.
 *
 *   read -> ours: done
 *        -> none, or one that is too old: write -> pause -> read
 *        -> another's: pause -> read */
#include "server/admin/replicate/claim.h"

#include <stdio.h>

#include "config/base/err.h"

#define PAUSE_MS 100
#define WRITE_MS 5000
#define PATIENCE_MS (CLAIM_MS + 10000)

static const struct id128 claims = {
    {'k', 'o', 'f', 'n', ' ', 't', 'a', 'r', 'g', 'e', 't', ' ', 'a', 'd', 'd', 's'}};

/* A write with an unknown outcome may have worked, so the next read decides. */
static void claim_written(void *arg, int err) {
  struct claim *c = arg;
  env_timer_start(c->o->env, &c->pause, err < 0 ? PAUSE_MS : 0);
}

static void claim_was_read(void *arg, int err, struct slice text, const char *etag) {
  struct claim *c = arg;
  const struct slice ours = slice_of(&c->id, sizeof c->id);
  const uint64_t now_ms = env_now_ms(c->o->env);
  const bool absent = err == ERR_NO_SUCH_KEY;
  if (err == 0 && strcmp(etag, c->etag) != 0) {
    snprintf(c->etag, sizeof c->etag, "%s", etag);
    c->seen_ms = now_ms;
  }
  c->held = err == 0 && slice_eq(text, ours);
  if (c->held || (err < 0 && !absent)) {
    c->done(c, err);
  } else if (c->cancelled || now_ms > c->began_ms + PATIENCE_MS) {
    c->done(c, c->cancelled ? ERR_SHUTDOWN : ERR_TIMEOUT);
  } else if (absent || now_ms >= c->seen_ms + CLAIM_MS) {
    c->written_ms = now_ms;
    err = doc_write_start(c->o, &claims, slice_str(c->name), ours, absent ? NULL : c->etag,
                          claim_written, c);
    if (err < 0) c->done(c, err);
  } else {
    env_timer_start(c->o->env, &c->pause, PAUSE_MS);
  }
}

static void claim_read(struct env_timer *t) {
  struct claim *c = container_of(t, struct claim, pause);
  const int err = doc_read_start(c->o, &claims, slice_str(c->name), claim_was_read, c);
  if (err < 0) c->done(c, err);
}

void claim_take(struct claim *c) {
  env_random(c->o->env, &c->id, sizeof c->id);
  c->began_ms = env_now_ms(c->o->env);
  c->pause.fire = claim_read;
  env_timer_start(c->o->env, &c->pause, 0);
}

bool claim_is_fresh(const struct claim *c) {
  return c->held && env_now_ms(c->o->env) + WRITE_MS < c->written_ms + CLAIM_MS;
}

static void claim_removed(void *arg, int err) {}

void claim_release(struct claim *c) {
  if (!c->held) return;
  c->held = false;
  (void)!doc_write_start(c->o, &claims, slice_str(c->name), (struct slice){NULL, 0}, c->etag,
                         claim_removed, NULL);
}
