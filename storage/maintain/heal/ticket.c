/* ticket.c: which share of the drives' time the heal of a row may take. */
#include "storage/maintain/heal/heal.h"

struct share_ticket heal_ticket(const struct object_layer *o, const struct key_place *place,
                                enum permit kind, uint32_t missing, uint32_t slots) {
  struct share_ticket t = {kind};
  uint32_t readable = key_place_awake(place) & ~missing;
  bool heals[MAP_HOSTS_MAX] = {0};
  slots_foreach(i, missing & key_place_awake(place)) {
    const struct peer *former = place->moving >> i & 1 ? object_layer_other(o, place, i) : nullptr;
    const unsigned host = o->map->drives[place->peers[i]->drive].host;
    if (former && former->up) readable |= 1u << i;
    t.hosts += !heals[host];
    heals[host] = true;
  }
  t.urgent = (missing & ~readable) && slots_count(readable) <= place->d;
  share_add_drives(&t, place, slots);
  return t;
}
