/* cluster_members_form.c: the two stored forms of a map (see cluster_members.h). Texts are str16.
 *
 *   format u8 | partitions u16 | name | hosts u16; each: id, first id, address, zone
 *   drives u16; each: host u16, name after the slash, path, removed u8, admission u16
 *   default pool u8
 *   pools u8; each: name, technique, k, m, first W u8, unit u32, drives u16; each: u16
 *   only if a pool has changed, for each pool: W u8, state u8
 *
 * Releases before 0.3.0 refuse bytes with that last line. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/cluster_members.h"
#include "config/partitions.h"

#define MEMBERS_FORMAT 1

static bool has_changes(const struct cluster_map *map) {
  bool any = false;
  for (unsigned i = 0; i < map->pool_count; i++) any = any || pool_is_changed(&map->pools[i]);
  return any;
}

static void changes_put(struct byte_writer *w, const struct cluster_map *map) {
  for (unsigned i = 0; i < map->pool_count; i++) {
    put_u8(w, (uint8_t)map->pools[i].w);
    put_u8(w, map->pools[i].state);
  }
}

int cluster_map_encode(const struct cluster_map *map, uint8_t **ret_bytes, size_t *ret_len) {
  struct byte_writer w = {.max = MEMBERS_BYTES_MAX};
  put_u8(&w, MEMBERS_FORMAT);
  put_u16(&w, (uint16_t)map->partitions);
  put_str16(&w, slice_str(map->name));
  put_u16(&w, (uint16_t)map->host_count);
  for (const struct map_host *h = map->hosts; h < map->hosts + map->host_count; h++) {
    put_str16(&w, slice_str(h->id));
    put_str16(&w, slice_str(host_first_id(h)));
    put_str16(&w, slice_str(h->address ? h->address : ""));
    put_str16(&w, slice_str(h->zone));
  }
  put_u16(&w, (uint16_t)map->drive_count);
  for (const struct map_drive *d = map->drives; d < map->drives + map->drive_count; d++) {
    put_u16(&w, d->host);
    put_str16(&w, slice_str(strchr(d->name, '/') + 1));
    put_str16(&w, slice_str(d->path ? d->path : ""));
    put_u8(&w, d->removed);
    put_u16(&w, d->admission);
  }
  put_u8(&w, (uint8_t)map->pool_default);
  put_u8(&w, (uint8_t)map->pool_count);
  for (const struct map_pool *p = map->pools; p < map->pools + map->pool_count; p++) {
    put_str16(&w, slice_str(p->name));
    put_u8(&w, p->profile.technique);
    put_u8(&w, p->profile.k);
    put_u8(&w, p->profile.m);
    put_u8(&w, (uint8_t)p->w_first);
    put_u32(&w, p->profile.unit_bytes);
    put_u16(&w, (uint16_t)p->drive_count);
    for (unsigned i = 0; i < p->drive_count; i++) put_u16(&w, p->drives[i]);
  }
  if (has_changes(map)) changes_put(&w, map);
  if (w.failed) {
    byte_writer_free(&w);
    return -ENOMEM;
  }
  *ret_bytes = w.data;
  *ret_len = w.len;
  return 0;
}

/* ---- what both readers share ---- */

static bool pool_complete(const struct cluster_map *map, struct map_pool *p) {
  p->n = profile_n(&p->profile);
  /* The system pool drops the copies for which it has no drives. */
  const unsigned drives_min = p == &map->pools[MAP_POOL_SYSTEM] ? 1 : p->n;
  for (unsigned i = 0; i < p->drive_count; i++)
    if (p->drives[i] >= map->drive_count || (i > 0 && p->drives[i] <= p->drives[i - 1]))
      return false;
  const unsigned w = p->w;
  if (p->profile.technique >= TECHNIQUE_COUNT || p->w_first == 0 ||
      (p->state == POOL_REMOVED ? p->drive_count > 0 : p->drive_count < drives_min) ||
      pool_set_quorums(p, p->w_first) < 0)
    return false;
  p->w = w;
  return w >= p->q && w <= p->n;
}

/* Fills in what follows from the stored members, and frees the map if they make no sense. */
static int map_complete(struct cluster_map *map, bool ok, struct cluster_map **ret_map) {
  ok = ok && partitions_valid(map->partitions) && map->pool_default > MAP_POOL_SYSTEM &&
       map->pool_default < map->pool_count && !map->pools[MAP_POOL_SYSTEM].state &&
       !map->pools[map->pool_default].state;
  for (unsigned i = 0; ok && i < map->pool_count; i++) ok = pool_complete(map, &map->pools[i]);
  if (!ok) {
    cluster_map_free(map);
    return ERR_CORRUPT;
  }
  for (unsigned d = 0; d < map->drive_count; d++) map->hosts[map->drives[d].host].drive_count++;
  cluster_map_number_zones(map);
  *ret_map = map;
  return 0;
}

/* ---- bytes ---- */

static const char *text_get(struct byte_reader *r, struct cluster_map *map, size_t len_max) {
  struct slice s = get_str16(r);
  if (s.len > len_max || (s.len && memchr(s.data, 0, s.len))) r->failed = true;
  return r->failed ? "" : cluster_map_text(map, "%.*s", (int)s.len, (const char *)s.data);
}

static const char *name_get(struct byte_reader *r, struct cluster_map *map) {
  const char *name = text_get(r, map, CONFIG_NAME_BYTES_MAX);
  if (!name[0] || strchr(name, '/')) r->failed = true;
  return name;
}

static unsigned below(struct byte_reader *r, unsigned number, unsigned end) {
  if (number >= end) r->failed = true;
  return r->failed ? 0 : number;
}

static void drive_get(struct byte_reader *r, struct cluster_map *map, struct map_drive *d) {
  d->host = (uint16_t)below(r, get_u16(r), map->host_count);
  if (r->failed) return;
  const struct map_host *h = &map->hosts[d->host];
  const char *name = text_get(r, map, CONFIG_PATH_BYTES_MAX);
  d->name = cluster_map_text(map, "%s/%s", h->id, name);
  if (h->first_id) d->first_name = cluster_map_text(map, "%s/%s", h->first_id, name);
  d->path = text_get(r, map, CONFIG_PATH_BYTES_MAX);
  d->removed = below(r, get_u8(r), 2);
  d->admission = get_u16(r);
}

int cluster_map_decode(struct slice bytes, struct cluster_map **ret_map) {
  struct byte_reader r = byte_reader_of(bytes);
  if (get_u8(&r) != MEMBERS_FORMAT) return ERR_CORRUPT;
  struct cluster_map *map = cluster_map_new();
  map->partitions = get_u16(&r);
  map->name = name_get(&r, map);
  map->host_count = below(&r, get_u16(&r), MAP_HOSTS_MAX + 1);
  for (struct map_host *h = map->hosts; h < map->hosts + map->host_count; h++) {
    h->id = name_get(&r, map);
    h->first_id = name_get(&r, map);
    if (strcmp(h->id, h->first_id) == 0) h->first_id = nullptr;
    h->address = text_get(&r, map, CONFIG_PATH_BYTES_MAX);
    h->zone = name_get(&r, map);
  }
  map->drive_count = below(&r, get_u16(&r), MAP_DRIVES_MAX + 1);
  for (unsigned d = 0; d < map->drive_count; d++) drive_get(&r, map, &map->drives[d]);
  map->pool_default = get_u8(&r);
  map->pool_count = below(&r, get_u8(&r), MAP_POOLS_MAX + 1);
  for (struct map_pool *p = map->pools; p < map->pools + map->pool_count; p++) {
    p->name = name_get(&r, map);
    p->profile.technique = get_u8(&r);
    p->profile.k = get_u8(&r);
    p->profile.m = get_u8(&r);
    p->w = p->w_first = get_u8(&r);
    p->profile.unit_bytes = get_u32(&r);
    p->drive_count = below(&r, get_u16(&r), MAP_DRIVES_MAX + 1);
    for (unsigned i = 0; i < p->drive_count; i++) p->drives[i] = get_u16(&r);
  }
  const bool changed = byte_reader_left(&r) > 0;
  for (struct map_pool *p = map->pools; changed && p < map->pools + map->pool_count; p++) {
    p->w = get_u8(&r);
    p->state = (uint8_t)below(&r, get_u8(&r), POOL_STATES);
  }
  return map_complete(map, !r.failed && !byte_reader_left(&r) && changed == has_changes(map),
                      ret_map);
}

/* ---- the canonical text ---- */

struct parse {
  struct cluster_map *map;
  const char *at;
};

static bool parse_skip(struct parse *p, const char *words) {
  bool found = strncmp(p->at, words, strlen(words)) == 0;
  if (found) p->at += strlen(words);
  return found;
}

/* Returns the text between `label` and `end`, and goes on behind it. */
static const char *parse_text(struct parse *p, const char *label, char end) {
  parse_skip(p, label);
  const char *from = p->at, *to = strchrnul(from, end);
  p->at = *to ? to + 1 : to;
  return cluster_map_text(p->map, "%.*s", (int)(to - from), from);
}

static unsigned parse_number(struct parse *p, const char *label) {
  return (unsigned)strtoul(parse_text(p, label, ' '), nullptr, 10);
}

static bool parse_drive(struct parse *p, struct map_drive *d) {
  const char *id = parse_text(p, "", '/');
  int host = cluster_map_find_host(p->map, id);
  *d = (struct map_drive){cluster_map_text(p->map, "%s/%s", id, parse_text(p, "", '\n')), "",
                          (uint16_t)host};
  return host >= 0;
}

static void parse_pool(struct parse *p, struct map_pool *pool) {
  pool->name = parse_text(p, "", ' ');
  pool->profile.technique = (uint8_t)technique_find(parse_text(p, "technique ", ' '));
  pool->profile.k = (uint8_t)parse_number(p, "k ");
  pool->profile.m = (uint8_t)parse_number(p, "m ");
  pool->profile.unit_bytes = parse_number(p, "unit ");
  pool->w = pool->w_first = parse_number(p, "write_quorum ");
  bool all = strcmp(parse_text(p, "drives ", '\n'), "all") == 0;
  for (unsigned d = 0; all && d < p->map->drive_count; d++)
    pool->drives[pool->drive_count++] = (uint16_t)d;
  while (pool->drive_count < MAP_DRIVES_MAX && parse_skip(p, "pool-drive ")) {
    parse_text(p, "", ' ');
    pool->drives[pool->drive_count++] =
        (uint16_t)cluster_map_find_drive(p->map, parse_text(p, "", '\n'));
  }
}

int cluster_map_parse(const char *canonical, struct cluster_map **ret_map) {
  struct cluster_map *map = cluster_map_new();
  struct parse p = {map, canonical};
  bool ok = true;
  map->name = parse_text(&p, "cluster ", '\n');
  map->partitions = PARTITIONS_USUAL;
  if (parse_skip(&p, "partitions "))
    map->partitions = (unsigned)strtoul(parse_text(&p, "", '\n'), nullptr, 10);
  while (map->host_count < MAP_HOSTS_MAX && parse_skip(&p, "host ")) {
    struct map_host *h = &map->hosts[map->host_count++];
    h->id = parse_text(&p, "", ' ');
    h->zone = parse_text(&p, "zone ", '\n');
    h->address = "";
  }
  while (ok && map->drive_count < MAP_DRIVES_MAX && parse_skip(&p, "drive "))
    ok = parse_drive(&p, &map->drives[map->drive_count++]);
  while (map->pool_count < MAP_POOLS_MAX && parse_skip(&p, "pool "))
    parse_pool(&p, &map->pools[map->pool_count++]);
  int named = cluster_map_find_pool(map, SLICE_LIT("default"));
  map->pool_default = named < 0 ? MAP_POOL_SYSTEM + 1 : (unsigned)named;
  return map_complete(map, ok && !*p.at, ret_map);
}
