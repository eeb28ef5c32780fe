/* stranded.c: finds the partitions with fewer than R drives, and says what to do about them. */
#include <limits.h>

#include "config/base/next_step.h"
#include "server/admin/health/health.h"

#define ANY_DRIVE UINT_MAX

/* Counts the partitions of `drive` with fewer than R sources. With `is_lost`, that drive is no
 * source, but every silent one that may return is. */
static unsigned stranded_count(const struct state_poll *c, unsigned drive, bool is_lost) {
  const struct placement *p = c->placement;
  unsigned count = 0;
  for (unsigned pool = 0; pool < p->pool_count; pool++) {
    for (unsigned part = 0; placement_is_open(p, pool) && part < partition_count; part++) {
      const uint32_t arriving = placement_arriving(p, pool, part);
      unsigned sources = 0;
      bool counts = drive == ANY_DRIVE;
      for (unsigned s = 0; s < p->n[pool]; s++) {
        const unsigned d = placement_slots(p, pool, part)[s];
        const bool may_return = !c->drives[d].heard && p->drives[d].status != PLACED_DESTROYED;
        const bool is_source =
            is_lost ? d != drive && (may_return || state_poll_votes(c, d)) : state_poll_votes(c, d);
        sources += is_source && !(arriving >> s & 1);
        counts = counts || d == drive;
      }
      count += counts && sources < c->map->pools[pool].r;
    }
  }
  return count;
}

static bool is_in_doubt(const struct state_poll *c, unsigned d) {
  return c->o->used[d] && !state_poll_votes(c, d) && !state_poll_written_off(c, d);
}

unsigned admin_stranded_count(const struct state_poll *c) {
  return stranded_count(c, ANY_DRIVE, false);
}

bool admin_drive_is_stranded(const struct state_poll *c, unsigned drive) {
  return is_in_doubt(c, drive) && stranded_count(c, drive, false) > 0;
}

_waits_ bool admin_drive_lacks_sources(struct object_layer *o, unsigned drive) {
  _cleanup_(state_poll_closep) struct state_poll *c = state_poll_take(o, POLL_PROBING);
  return stranded_count(c, drive, true) > 0;
}

json_t *admin_stranded_obstacle(const struct state_poll *c) {
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct map_drive *drive = &c->map->drives[d];
    if (!is_in_doubt(c, d)) continue;
    if (state_poll_restored(c, d))
      return admin_words(
          "%s has older data; save the objects with kofn rescue as `kofn status` shows, and then "
          "`kofn drive check %s --trust` puts it back in service with that data",
          drive->name, shell_word(drive->name).text);
    if (!state_of(c, d))
      return admin_words(
          "%s is offline; bring it back, or if it is destroyed, run `kofn drive replace %s` for a "
          "new disk or `kofn host replace %s` for a new machine. Keep the old disks for kofn "
          "rescue",
          drive->name, shell_word(drive->name).text, c->map->hosts[drive->host].id);
  }
  return nullptr;
}

json_t *admin_stranded_drives(const struct state_poll *c) {
  json_t *names = json_array();
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (is_in_doubt(c, d)) json_array_append_new(names, admin_text(c->map->drives[d].name));
  return names;
}

json_t *admin_stranded(const struct state_poll *c) {
  bool any = false;
  for (unsigned d = 0; d < c->map->drive_count; d++) any = any || is_in_doubt(c, d);
  unsigned count = any ? admin_stranded_count(c) : 0;
  if (!count) return json_string("");
  json_auto_t *obstacle = admin_stranded_obstacle(c);
  return admin_words(
      "some data has too few drives left to be rebuilt: %s",
      obstacle
          ? json_string_value(obstacle)
          : "`kofn lost accept` says what to rescue first, and continues with the remaining data");
}
