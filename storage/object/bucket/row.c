/* row.c: see row.h. */
#include "storage/object/bucket/row.h"

#include <assert.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/util/decimal.h"
#include "storage/protocol/instance.h"

const struct id128 bucket_system_uuid = {
    {'k', 'o', 'f', 'n', ' ', 'b', 'u', 'c', 'k', 'e', 't', ' ', 'n', 'a', 'm', 'e'}};

static const char *const state_names[] = {
    [BUCKET_ACTIVE] = "active", [BUCKET_DELETING] = "deleting", [BUCKET_DELETED] = "deleted"};

static const char *const versioning_names[] = {[VERSIONING_ENABLED] = "enabled",
                                               [VERSIONING_SUSPENDED] = "suspended"};

struct bucket_info bucket_other_instance(const struct bucket_info *info) {
  struct bucket_info other = *info;
  other.uuid = instance_uuid(&info->uuid, info->move.instance);
  other.pool = info->move.pool;
  other.move.instance = (uint8_t)instance_of(&info->uuid);
  other.move.pool = (uint8_t)info->pool;
  return other;
}

bool bucket_name_fits(struct slice name) {
  return name.len > 0 && name.len <= BUCKET_NAME_BYTES_MAX && !memchr(name.data, 0, name.len);
}

void bucket_name_copy(char to[BUCKET_NAME_BYTES_MAX + 1], struct slice name) {
  assert(bucket_name_fits(name));
  memcpy(to, name.data, name.len);
  to[name.len] = 0;
}

/* Returns the index of `text` in one of the tables above, or 0 if it is not there. */
static unsigned name_index(const char *const *names, size_t count, struct slice text) {
  for (unsigned i = 1; i < count; i++)
    if (slice_eq(text, slice_str(names[i]))) return i;
  return 0;
}

/* These bytes in "move-waits" mark a queued move. They are part of the format, not a message. */
#define MOVE_QUEUED_CODE "its turn has not come"

static bool parse_move(const struct cluster_map *map, const struct row *row, struct bucket_row *b) {
  struct slice text = row_attr_find(row, "move"), waits = row_attr_find(row, "move-waits");
  struct bucket_move *move = &b->info.move;
  b->move_queued = slice_eq(waits, SLICE_LIT(MOVE_QUEUED_CODE));
  if (waits.len && !b->move_queued)
    memcpy(b->move_waits, waits.data, MIN(waits.len, BUCKET_WAITS_BYTES_MAX));
  if (text.data && hex_decode(text, (uint8_t *)move, sizeof *move) < 0) return false;
  return move->phase <= MOVE_CLEARING && move->instance <= INSTANCES_MAX &&
         (!map || move->pool < map->pool_count);
}

static int first_pool_named(const struct cluster_map *map, struct slice name) {
  for (unsigned i = 0; i < map->pool_count; i++)
    if (slice_eq(slice_str(map->pools[i].name), name)) return (int)i;
  return ERR_CORRUPT;
}

/* A host with an older layout must not take a new pool for the removed one that had its name. */
static int parse_pool(const struct cluster_map *map, const struct row *row) {
  struct slice text = row_attr_find(row, "pool-number");
  uint64_t number;
  if (!text.data) return first_pool_named(map, row_attr_find(row, "pool"));
  if (!parse_decimal(text, &number)) return ERR_CORRUPT;
  return number < map->pool_count ? (int)number : ERR_UNAVAILABLE;
}

int bucket_row_parse(const struct object_layer *o, struct slice name, const struct row *row,
                     struct bucket_row *ret_bucket) {
  struct bucket_row b = {.ver = row->ver};
  if (row->kind != ROW_PUT || !bucket_name_fits(name)) return ERR_CORRUPT;
  bucket_name_copy(b.info.name, name);
  int err = hex_decode(row_attr_find(row, "uuid"), b.info.uuid.bytes, sizeof b.info.uuid.bytes);
  if (err < 0) return ERR_CORRUPT;
  int pool = o ? parse_pool(o->map, row) : 0;
  if (pool < 0) return pool;
  b.info.state = name_index(state_names, ARRAY_LEN(state_names), row_attr_find(row, "state"));
  if (!b.info.state) return ERR_CORRUPT;
  b.info.pool = (unsigned)pool;
  if (!parse_decimal(row_attr_find(row, "created"), &b.info.created_ms)) return ERR_CORRUPT;
  struct slice versioning = row_attr_find(row, "versioning"); /* absent if it was never set */
  b.info.versioning = name_index(versioning_names, ARRAY_LEN(versioning_names), versioning);
  if (versioning.data && b.info.versioning == VERSIONING_OFF) return ERR_CORRUPT;
  struct slice owner = row_attr_find(row, "owner");
  if (owner.len >= sizeof b.info.owner || row->etag.len > ETAG_BYTES_MAX) return ERR_CORRUPT;
  if (owner.len) memcpy(b.info.owner, owner.data, owner.len);
  if (row->etag.len) memcpy(b.etag, row->etag.data, row->etag.len);
  struct slice location = row_attr_find(row, "location");
  if (location.len >= sizeof b.info.location) return ERR_CORRUPT;
  if (location.len) memcpy(b.info.location, location.data, location.len);
  struct slice settings = row_attr_find(row, "config");
  if (settings.data &&
      hex_decode(settings, b.info.settings.bytes, sizeof b.info.settings.bytes) < 0)
    return ERR_CORRUPT;
  struct slice dialect = row_attr_find(row, "dialect");
  if (dialect.data && dialect_parse(dialect, &b.info.dialect) < 0) return ERR_CORRUPT;
  if (!parse_move(o ? o->map : nullptr, row, &b)) return ERR_CORRUPT;
  b.revived = row_attr_find(row, "revived").data != nullptr;
  *ret_bucket = b;
  return 0;
}

int bucket_write_start(struct object_layer *o, struct bucket_write *w, uint8_t kind,
                       const char *if_match, object_put_cb cb, void *arg) {
  struct bucket_info system = bucket_of_set(&bucket_system_uuid);
  const struct bucket_info *info = &w->row.info;
  struct id128 unique;
  env_random(o->env, unique.bytes, sizeof unique.bytes);
  id128_hex(&unique, w->row.etag);
  id128_hex(&info->uuid, w->uuid);
  snprintf(w->created, sizeof w->created, "%llu", (unsigned long long)info->created_ms);
  unsigned count = 0;
  w->attrs[count++] = (struct attr){SLICE_LIT("uuid"), slice_str(w->uuid)};
  struct slice pool = slice_str(o->map->pools[info->pool].name);
  w->attrs[count++] = (struct attr){SLICE_LIT("pool"), pool};
  if (first_pool_named(o->map, pool) != (int)info->pool) {
    snprintf(w->pool_number, sizeof w->pool_number, "%u", (uint8_t)info->pool);
    w->attrs[count++] = (struct attr){SLICE_LIT("pool-number"), slice_str(w->pool_number)};
  }
  w->attrs[count++] = (struct attr){SLICE_LIT("state"), slice_str(state_names[info->state])};
  w->attrs[count++] = (struct attr){SLICE_LIT("created"), slice_str(w->created)};
  w->attrs[count++] = (struct attr){SLICE_LIT("owner"), slice_str(info->owner)};
  if (info->location[0])
    w->attrs[count++] = (struct attr){SLICE_LIT("location"), slice_str(info->location)};
  if (info->versioning != VERSIONING_OFF)
    w->attrs[count++] =
        (struct attr){SLICE_LIT("versioning"), slice_str(versioning_names[info->versioning])};
  if (info->dialect != DIALECT_UNSET)
    w->attrs[count++] = (struct attr){SLICE_LIT("dialect"), slice_str(dialect_name(info->dialect))};
  if (!id128_is_zero(&info->settings)) {
    id128_hex(&info->settings, w->settings);
    w->attrs[count++] = (struct attr){SLICE_LIT("config"), slice_str(w->settings)};
  }
  hex_encode((const uint8_t *)&info->move, sizeof info->move, w->move);
  if (info->move.pool) w->attrs[count++] = (struct attr){SLICE_LIT("move"), slice_str(w->move)};
  const char *waits = w->row.move_queued ? MOVE_QUEUED_CODE : w->row.move_waits;
  if (waits[0]) w->attrs[count++] = (struct attr){SLICE_LIT("move-waits"), slice_str(waits)};
  if (w->row.revived) w->attrs[count++] = (struct attr){SLICE_LIT("revived"), SLICE_LIT("1")};
  struct object_put_args args = {
      .bucket = &system, .key = slice_str(info->name), .kind = kind, .attrs = w->attrs};
  if (kind == ROW_PUT) {
    args.etag = slice_str(w->row.etag);
    args.attr_count = count;
  } else {
    w->attrs[0].name = SLICE_LIT(BUCKET_GONE_ATTR);
    args.attr_count = 1;
  }
  if (if_match) {
    snprintf(w->if_match, sizeof w->if_match, "%s", if_match);
    args.conditions.if_match = slice_str(w->if_match);
  } else {
    args.conditions.if_none_match_any = true;
  }
  return object_put_start(o, &args, cb, arg, nullptr);
}
