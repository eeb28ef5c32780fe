/* incarnations.c: keeps, tells and merges the incarnations of all drives
 * (storage/protocol/incarnation.h).
 *
 *   an order at any host -> HELLO and PONG -> the drive's host formats (replace.c)
 *     -> its new term -> HELLO and PONG -> no host counts the old disk */
#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "storage/cluster/impl.h"
#include "storage/loop/wall_clock.h"

/* A forgotten order must not take a directory that is empty by accident months later. */
#define ORDER_LASTS_MS (24 * 3600 * 1000ull)
/* An order that is repeated within this time is the same one, which may just have been used. */
#define ORDER_SAME_MS 600000

bool incarnation_is_ordered(const struct incarnation *t) {
  return t->order != ORDER_NONE && t->ordered_ms > t->term &&
         wall_clock_ms() < t->ordered_ms + ORDER_LASTS_MS;
}

bool incarnations_order_host(const struct incarnation *incarnations, const struct cluster_map *map,
                             unsigned host) {
  for (unsigned i = 0; i < map->drive_count; i++) {
    const struct map_drive *d = &map->drives[i];
    if (d->host == host && !d->gone && incarnations[i].admission >= d->admission &&
        !incarnation_is_ordered(&incarnations[i]))
      return false;
  }
  return !map->hosts[host].gone;
}

void incarnation_raise(struct cluster *c, struct state *s, unsigned drive, uint64_t term) {
  struct incarnation *t = &s->incarnations[drive];
  if (term > t->term) {
    t->term = term;
    state_touch(c->dir);
  }
  if (__atomic_exchange_n(&c->policy.terms[drive], t->term, __ATOMIC_RELEASE) != t->term)
    hello_stir(&c->policy);
}

void incarnations_tell(const struct cluster *c, const struct state *s, struct hello *out) {
  out->incarnation_count = c->map->drive_count;
  out->move_count = c->map->host_count;
  memcpy(out->incarnations, s->incarnations, out->incarnation_count * sizeof *out->incarnations);
  memcpy(out->moves, s->moves, out->move_count * sizeof *out->moves);
}

static void incarnation_take(struct cluster *c, struct state *s, unsigned drive,
                             const struct incarnation *told, bool by_holder) {
  struct incarnation *t = &s->incarnations[drive];
  incarnation_raise(c, s, drive, told->term);
  if (told->ordered_ms > t->ordered_ms) {
    t->ordered_ms = told->ordered_ms;
    t->order = told->order;
    t->obstacle = OBSTACLE_UNKNOWN;
    state_touch(c->dir);
  }
  if (told->admission > t->admission) {
    t->admission = told->admission;
    state_touch(c->dir);
  }
  if (by_holder && told->ordered_ms == t->ordered_ms) t->obstacle = told->obstacle;
  if (told->mount_depth && told->mount_depth != t->mount_depth && (by_holder || !t->mount_depth)) {
    t->mount_depth = told->mount_depth;
    state_touch(c->dir);
  }
}

void incarnations_take_orders(struct cluster *c, struct state *s, const struct hello *remote) {
  for (unsigned d = 0; d < remote->incarnation_count; d++)
    incarnation_take(c, s, d, &remote->incarnations[d], false);
}

void incarnations_take(struct cluster *c, struct state *s, const struct hello *remote) {
  bool holds[MAP_DRIVES_MAX] = {0};
  for (const struct hello_drive *d = remote->drives; d < remote->drives + remote->drive_count; d++)
    holds[d->drive] = !hello_drive_is_replaced(&c->policy, d);
  for (unsigned d = 0; d < remote->incarnation_count; d++)
    incarnation_take(c, s, d, &remote->incarnations[d], holds[d]);
  for (unsigned h = 0; h < remote->move_count; h++) {
    if (remote->moves[h].ordered_ms <= s->moves[h].ordered_ms) continue;
    s->moves[h] = remote->moves[h];
    state_touch(c->dir);
  }
  for (struct own_drive *o = c->own; o < c->own + c->own_count; o++)
    if (o->lanes) own_dismiss_replaced(o, s, lanes_drive(o->lanes));
}

/* ---- an operator's orders ---- */

static void incarnation_order(struct incarnation *t, enum replace_order order, uint64_t now) {
  if (incarnation_is_ordered(t) && t->order == order && now < t->ordered_ms + ORDER_SAME_MS) return;
  uint64_t last = MAX(t->term, t->ordered_ms);
  t->ordered_ms = MAX(now, last + 1);
  t->order = (uint8_t)order;
  t->obstacle = OBSTACLE_UNKNOWN;
}

bool incarnation_expire_order(struct incarnation *t, struct order_watch *watch, uint64_t now_ms) {
  if (watch->ordered_ms != t->ordered_ms) *watch = (struct order_watch){t->ordered_ms, now_ms};
  if (now_ms - watch->since_ms < ORDER_LASTS_MS || !incarnation_is_ordered(t)) return false;
  t->order = ORDER_NONE;
  t->ordered_ms++; /* The other hosts take the latest order. */
  return true;
}

int cluster_replace(struct cluster *c, const struct replacement *r, struct drive_error *e) {
  const uint16_t *end = r->drives + r->drive_count;
  const uint64_t now = wall_clock_ms();
  for (const uint16_t *d = r->drives; d < end; d++)
    if (!drive_is_replaceable(c->map, *d))
      return error_words(e, ERR_REFUSED,
                         "%s is in a pool that cannot rebuild a drive from the others. If that "
                         "pool has no buckets, remove it first with `kofn cluster apply`. If it "
                         "has, `kofn help rescue` says how to save what is left",
                         c->map->drives[*d].name);
  struct state *s = state_lock(c->dir);
  for (const uint16_t *d = r->drives; d < end; d++)
    incarnation_order(&s->incarnations[*d], r->order, now);
  if (r->address[0]) {
    struct host_move *move = &s->moves[c->map->drives[r->drives[0]].host];
    move->ordered_ms = MAX(now, move->ordered_ms + 1);
    snprintf(move->address, sizeof move->address, "%s", r->address);
  }
  state_unlock(c->dir);
  int err = state_save(c->dir);
  if (err == 0) return 0;
  return error_words(e, err, "cannot record the pending replacement in state directory %s: %s",
                     c->config->server.state_dir, err_words(err));
}

struct incarnation cluster_incarnation(struct cluster *c, unsigned drive) {
  struct incarnation t = state_lock(c->dir)->incarnations[drive];
  state_unlock(c->dir);
  return t;
}
