/* replicate.c: see replicate.h. */
#include "server/replicate/replicate.h"

#include <errno.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/s3/dispatch.h"

#define TURN_MS 500
#define STOP_POLL_MS 10
#define PATIENCE_MS 2000 /* A target decides what follows a longer failure. */
#define STALL_MS 30000

static void replicator_scanned(struct watch *w) {
  struct replicator *r = container_of(w, struct replicator, watch);
  for (unsigned i = 0; i < r->remote_count; i++) shipper_follow(&r->remotes[i].shipper);
}

static bool replicator_wind_down(struct replicator *r) {
  bool idle = true;
  list_foreach_safe(it, &r->guests) {
    struct replicator_guest *guest = container_of(it, struct replicator_guest, link);
    guest->cancel(guest);
  }
  for (unsigned i = 0; i < r->remote_count; i++) {
    idle &= shipper_stop(&r->remotes[i].shipper);
    idle &= catalog_copy_stop(&r->remotes[i].catalog);
  }
  return watch_stop(&r->watch) && idle && list_empty(&r->guests);
}

static void replicator_advance(struct env_timer *turn) {
  struct replicator *r = container_of(turn, struct replicator, turn);
  struct object_layer *o = r->s3.objects;
  for (unsigned i = 0; !r->stopping && i < r->remote_count; i++) {
    catalog_copy_follow_clock(&r->remotes[i].catalog);
    if (r->remotes[i].shipper.serves) catalog_copy_turn(&r->remotes[i].catalog);
  }
  if (!r->stopping || !replicator_wind_down(r)) {
    env_timer_start(o->env, turn, r->stopping ? STOP_POLL_MS : TURN_MS);
    return;
  }
  for (unsigned i = 0; i < r->remote_count; i++)
    remote_close(remote_of(r->remotes[i].shipper.site.remote));
  s3_close(&r->s3);
  free(r);
  o->running--;
}

static int remote_start(struct replicator *r, struct env_uv *env, const struct s3 *s3,
                        struct catalog_jobs *jobs) {
  const struct config_remote *c = &r->s3.config->remotes[r->remote_count];
  const struct remote_config config = {.url = c->url,
                                       .region = c->region,
                                       .access_key = c->access_key,
                                       .secret_key = c->secret_key,
                                       .ca_file = c->ca_file,
                                       .bytes_per_second = c->bandwidth_bytes,
                                       .patience_ms = PATIENCE_MS,
                                       .stall_ms = STALL_MS};
  struct replicator_remote *one = &r->remotes[r->remote_count++];
  struct site *site = &one->shipper.site;
  char words[REMOTE_WORDS_BYTES];
  *site = (struct site){c, &r->s3, r->s3.objects};
  one->shipper.clients = s3;
  one->catalog = (struct catalog_copy){site, jobs};
  const int err = remote_open_writable(env_uv_env(env), &config, words, &site->remote);
  if (err < 0) log_error("replicate", "remote %s: %s", c->name, words);
  return err < 0 ? err : shipper_start(&one->shipper, &r->watch);
}

int replicator_start(struct env_uv *env, const struct s3 *s3, struct catalog_jobs *jobs,
                     struct replicator **ret_replicator) {
  struct replicator *r = calloc(1, sizeof *r + s3->config->remote_count * sizeof *r->remotes);
  if (!r) return -ENOMEM;
  *ret_replicator = r;
  r->s3 = (struct s3){.objects = s3->objects,
                      .config = s3->config,
                      .users = s3->users,
                      .buffer_bytes = s3->buffer_bytes};
  r->watch = (struct watch){&r->s3, s3->board, replicator_scanned};
  r->turn.fire = replicator_advance;
  list_init(&r->guests);
  s3->objects->running++;
  watch_start(&r->watch);
  env_timer_start(s3->objects->env, &r->turn, TURN_MS);
  int err = 0;
  while (err == 0 && r->remote_count < s3->config->remote_count)
    err = remote_start(r, env, s3, jobs);
  return err;
}

void replicator_stop(struct replicator *r) {
  if (!r) return;
  r->stopping = true;
  env_timer_start(r->s3.objects->env, &r->turn, 0);
}

struct site *replicator_site(struct replicator *r, const char *remote) {
  const struct config_remote *found = s3_remote_find(r->s3.config, remote);
  return found ? &r->remotes[found - r->s3.config->remotes].shipper.site : NULL;
}
