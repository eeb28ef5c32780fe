/* stranded.c: says what to do about partitions with fewer than R drives, and takes a person's word
 * that what the empty drives had is lost (docs/repair.md). The drives check the rule again. */
#include "server/admin/layout.h"

static unsigned stranded_count(const struct census *c) {
  const struct placement *p = c->placement;
  unsigned count = 0;
  for (unsigned pool = 0; pool < p->pool_count; pool++) {
    for (unsigned part = 0; placement_is_open(p, pool) && part < partition_count; part++) {
      const uint32_t arriving = placement_arriving(p, pool, part);
      unsigned votes = 0;
      for (unsigned s = 0; s < p->n[pool]; s++)
        votes += census_votes(c, placement_slots(p, pool, part)[s]) && !(arriving >> s & 1);
      count += votes < c->map->pools[pool].r;
    }
  }
  return count;
}

static bool is_unsettled(const struct census *c, unsigned d) {
  return c->o->used[d] && !census_votes(c, d) && !census_written_off(c, d);
}

/* Returns what to do about the first drive that may have more than the others, or NULL. */
static json_t *stranded_obstacle(const struct census *c) {
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct map_drive *drive = &c->map->drives[d];
    if (!is_unsettled(c, d)) continue;
    if (census_restored(c, d))
      return admin_words("%s has older rows; `kofn drive check %s --trust` lets it vote with them",
                         drive->name, drive->name);
    if (!state_of(c, d))
      return admin_words(
          "%s is away; bring it back, or if it is destroyed, run `kofn drive replace %s` for a new "
          "disk or `kofn host replace %s` for a new machine",
          drive->name, drive->name, c->map->hosts[drive->host].id);
  }
  return NULL;
}

static json_t *unsettled_names(const struct census *c) {
  json_t *names = json_array();
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (is_unsettled(c, d)) json_array_append_new(names, admin_text(c->map->drives[d].name));
  return names;
}

json_t *admin_stranded(const struct census *c) {
  bool any = false;
  for (unsigned d = 0; d < c->map->drive_count; d++) any = any || is_unsettled(c, d);
  unsigned count = any && object_layer_level(c->o) >= LEVEL_REPAIR ? stranded_count(c) : 0;
  if (!count) return json_string("");
  json_t *obstacle = stranded_obstacle(c);
  json_t *words = admin_words(
      "%u partitions have too few drives to fill a new one: %s", count,
      obstacle ? json_string_value(obstacle) : "`kofn lost accept` goes on with what is left");
  json_decref(obstacle);
  return words;
}

static void accept_answer(struct worker *w, struct http_request *req, const struct protection *p) {
  json_t *obstacle = stranded_obstacle(p->census), *names = unsettled_names(p->census);
  if (obstacle)
    admin_answer_words(req, 409, json_string_value(obstacle));
  else if (req->method == HTTP_M_POST)
    admin_tend(w, req, (struct peer_request){.mode = TEND_WRITE_OFF});
  else
    admin_answer_json(
        req, 200,
        json_pack("{s:O, s:i}", "drives", names, "partitions", (int)stranded_count(p->census)));
  json_decref(obstacle);
  json_decref(names);
}

void admin_lost_accept(struct worker *w, struct http_request *req) {
  if (admin_drive_param(w, req) >= 0) admin_count(w, req, CENSUS_PROBING, accept_answer);
}
