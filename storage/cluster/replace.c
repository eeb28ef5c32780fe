/* replace.c: formats a new disk in a drive's place, and keeps the old one out
 * (docs/internals/members.md).
 *
 * An empty directory may also be the mount point of a disk that is not mounted. The hosts therefore
 * remember how far each drive lay below its mount point, and take no directory that lies deeper.
 * The new disk has no vote until storage/maintain/heal/sync.c has filled it. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/log.h"
#include "config/config.h"
#include "storage/cluster/impl.h"
#include "storage/loop/wall_clock.h"

bool drive_is_replaceable(const struct cluster_map *map, unsigned drive) {
  for (const struct map_pool *p = map->pools; p < map->pools + map->pool_count; p++)
    for (unsigned i = 0; i < p->drive_count; i++)
      if (p->drives[i] == drive && p->n <= p->r) return false;
  return true;
}

int own_say_replaced(const struct own_drive *o, struct drive_error *e) {
  return error_words(
      e, ERR_CONFIG,
      "drive directory %s holds a disk that was replaced, and what it has is out of "
      "date: mount the current disk and run `kofn drive check %s`, or an empty one and run `kofn "
      "drive replace %s`. If objects are lost, keep this one for `kofn rescue`",
      own_path(o), own_name(o), own_name(o));
}

void own_dismiss_replaced(struct own_drive *o, const struct state *s, struct drive *d) {
  if (drive_failed(d) || term_of(&drive_identity_of(d)->drive_id) >= s->incarnations[o->drive].term)
    return;
  drive_dismiss(d, "its disk was replaced");
  own_say_replaced(o, &o->trouble);
  log_error("drive", "%s", o->trouble.text);
}

bool replace_is_wanted(const struct own_drive *o, struct state *s) {
  const struct cluster *c = o->cluster;
  const struct incarnation *t = &s->incarnations[o->drive];
  if (incarnation_is_ordered(t) || own_is_joining(o, *t)) return true;
  if (!c->config->cluster.auto_replace || !o->trouble.text[0]) return false;
  /* No person has said that the old disk is gone, so only the host that had it may give it up. */
  const struct state_drive *known = state_drive(s, own_first_name(o), false);
  return known && !id128_is_zero(&known->id) && term_of(&known->id) == t->term && t->mount_depth &&
         t->mount_depth != MOUNT_DEPTH_ROOT && drive_is_replaceable(c->map, o->drive);
}

/* Records an obstacle, and logs it if it is new. */
static bool replace_waits(struct own_drive *o, enum replace_obstacle obstacle,
                          const struct drive_error *why) {
  struct incarnation *t = &state_lock(o->cluster->dir)->incarnations[o->drive];
  if (obstacle != OBSTACLE_NOT_EMPTY && strcmp(o->obstacle.text, why->text) != 0)
    log_warn("drive", "%s is not replaced yet: %s; `kofn status` has the steps", own_name(o),
             why->text);
  o->obstacle = *why;
  t->obstacle = (uint8_t)obstacle;
  state_unlock(o->cluster->dir);
  return false;
}

bool replace_finds_disk(struct own_drive *o) {
  const struct incarnation t = cluster_incarnation(o->cluster, o->drive);
  struct drive_error why = {""};
  struct drive_identity identity;
  enum drive_state state;
  if (drive_probe(own_path(o), &state, &identity, &why) < 0) {
    /* The probe's own advice for these two is meant for a drive that has data. */
    const int err = access(own_path(o), W_OK) == 0 ? 0 : -errno;
    if (err == -ENOENT) error_words(&why, 0, "%s does not exist", own_path(o));
    if (err == -EACCES)
      error_words(&why, 0, "%s has the wrong owner or mode for the server, which runs as uid %u",
                  own_path(o), (unsigned)geteuid());
    return replace_waits(o, OBSTACLE_UNUSABLE, &why);
  }
  if (state == DRIVE_FOREIGN) error_words(&why, 0, "%s is not empty", own_path(o));
  if (state != DRIVE_EMPTY) return replace_waits(o, OBSTACLE_NOT_EMPTY, &why);
  bool forced = incarnation_is_ordered(&t) && t.order == ORDER_FORCE;
  if (!forced && t.mount_depth && file_system_mount_depth(own_path(o)) > t.mount_depth) {
    error_words(&why, 0, "no file system is mounted for %s, as one was for the old disk",
                own_path(o));
    return replace_waits(o, OBSTACLE_NOT_MOUNTED, &why);
  }
  return cluster_check_file_system(o->cluster, own_path(o), &why) == 0 ||
         replace_waits(o, OBSTACLE_UNUSABLE, &why);
}

int replace_format(struct own_drive *o, struct drive_error *e) {
  struct cluster *c = o->cluster;
  const struct incarnation t = cluster_incarnation(c, o->drive);
  const uint64_t now = wall_clock_ms(), least = MAX(t.term + 1, t.ordered_ms);
  uint8_t *table = nullptr;
  size_t len = 0;
  int err = placement_encode(c->table, c->first, &table, &len);
  if (err < 0) return error_words(e, err, "cannot encode the placement table: %s", err_words(err));
  err = cluster_format_drive(o, &c->id, MAX(now, least), slice_of(table, len), e);
  free(table);
  if (err < 0) {
    replace_waits(o, OBSTACLE_UNUSABLE, e);
    return err;
  }
  o->risk = file_system_risk_at(own_path(o));
  /* The boots and failures of the old disk do not count against the new one. */
  struct state_drive *known = state_drive(state_lock(c->dir), own_first_name(o), false);
  if (known) *known = (struct state_drive){.name = known->name, .id = known->id};
  state_unlock(c->dir);
  return 0;
}

int replace_join(struct cluster *c, const struct hello *member, struct drive_error *e) {
  const bool added = own_is_joining(c->own, member->incarnations[c->own->drive]);
  int err = layouts_store(c, c->layouts.newest);
  if (err < 0)
    return error_words(e, err, "cannot write state directory %s: %s", c->config->server.state_dir,
                       err_words(err));
  struct state *s = state_lock(c->dir);
  incarnations_take(c, s, member);
  cluster_name_state(c, s);
  s->cluster_id = member->cluster_id;
  s->init_id = (struct id128){{0}};
  s->level = CLUSTER_LEVEL;
  for (struct own_drive *o = c->own; o < c->own + c->own_count; o++)
    if (!own_is_gone(o)) own_say_empty(o, &o->trouble);
  state_unlock(c->dir);
  log_info("cluster", "this machine %s host %s",
           added ? "joins the cluster as" : "takes the place of", c->map->hosts[c->map->self].id);
  return 0;
}
