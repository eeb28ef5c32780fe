/* sim_migrate.c: orders that move the bucket to the other pool, or cancel that, while everything
 * else goes on. See sim.h. Clients do not wait for a pause, and some still mean the last instance,
 * so the drives alone must keep them from harm. */
#include "storage/object/bucket/move.h"
#include "tests/sim/sim.h"

#define MIGRATE_TICKS_MAX 900

/* The register must be there before the first fault, so it is written straight to its drives. */
void migrate_open(struct sim *s) {
  const struct map_pool *pools = s->layout->map->pools;
  char uuid[ID128_HEX_LEN + 1];
  id128_hex(&s->bucket.uuid, uuid);
  const struct attr attrs[] = {{SLICE_LIT("uuid"), slice_str(uuid)},
                               {SLICE_LIT("pool"), slice_str(pools[s->bucket.pool].name)},
                               {SLICE_LIT("state"), SLICE_LIT("active")},
                               {SLICE_LIT("created"), SLICE_LIT("1")},
                               {SLICE_LIT("versioning"), SLICE_LIT("enabled")}};
  struct peer_request req = {
      .bucket = bucket_system_uuid, .key = slice_str(s->bucket.name), .ver = {1, 1}, .epoch = 1};
  struct row row = {.ver = req.ver,
                    .op_id = version_as_id(&req.ver),
                    .kind = ROW_PUT,
                    .profile = pools[MAP_POOL_SYSTEM].profile,
                    .etag = SLICE_LIT("first")};
  struct peer_reply reply;
  uint8_t *bytes;
  SIM_CHECK(row_encode(&row, attrs, 4 + s->versioned, &req.bucket, req.key, &bytes, &req.row.len) ==
            0);
  req.row.data = bytes;
  req.partition = (uint16_t)placement_partition(&req.bucket, req.key);
  for (; req.slot < pools[MAP_POOL_SYSTEM].n; req.slot++) {
    struct sim_drive *d =
        &s->drives[placement_slots(s->placement, MAP_POOL_SYSTEM, req.partition)[req.slot]];
    sim_at = d->host;
    SIM_CHECK(drive_batch_begin(d->drive) == 0);
    req.verb = PEER_ACCEPT;
    drive_batch_apply(d->drive, &req, &reply);
    SIM_CHECK(reply.err == 0);
    req.verb = PEER_COMMIT;
    drive_batch_apply(d->drive, &req, &reply);
    SIM_CHECK(drive_batch_commit(d->drive) == 0);
  }
  free(bytes);
  s->last_instance = s->bucket;
}

/* Takes the newest register that a disk has flagged. */
static void migrate_look(struct sim *s) {
  static struct object_layer parser;
  struct slice name = SLICE_LIT("bucket");
  parser.map = s->layout->map;
  for (unsigned d = 0; d < s->drive_count; d++) {
    const struct disk_table *t = &s->drives[d].disk->tables[STORE_ROWS];
    for (size_t i = 0; i + 1 < t->count; i++) {
      const struct disk_entry *e = &t->entries[i];
      struct bucket_row found;
      struct row row;
      if (e->key[KEYS_CTX_BYTES] != name.data[0] || e[1].value_len ||
          row_decode(slice_of(e->value, e->value_len), &bucket_system_uuid, name, &row) < 0 ||
          version_cmp(&row.ver, &s->bucket_ver) <= 0)
        continue;
      SIM_CHECK(bucket_row_parse(&parser, name, &row, &found) == 0);
      SIM_TRACE(s, "the bucket is in instance %u, phase %u: %s", instance_of(&found.info.uuid),
                found.info.move.phase, found.move_queued ? "queued" : found.move_waits);
      if (found.info.pool != s->bucket.pool) s->last_instance = s->bucket;
      s->bucket = found.info;
      s->bucket_ver = row.ver;
    }
  }
}

const struct bucket_info *client_bucket(struct sim *s) {
  if (!s->migrates) return &s->bucket;
  migrate_look(s);
  return !s->calm && sim_chance(s, 0.2) ? &s->last_instance : &s->bucket;
}

struct move_order {
  struct sim_host *host;
  unsigned pool;
};

static _waits_ void order_main(void *arg) {
  const struct move_order *order = arg;
  struct sim *s = order->host->sim;
  struct bucket_row row;
  const int err = bucket_move_order(&order->host->gateway->o, s->bucket.name, order->pool, &row);
  SIM_TRACE(s, "an order to move the bucket ends with %s", err_name(err));
  if (s->hosts[0].gateway && !s->hosts[0].gateway->dead)
    runner_wake(s->hosts[0].gateway->maintenance);
}

void migrate_order(struct sim_host *h) {
  struct sim *s = h->sim;
  migrate_look(s);
  unsigned pool = !s->script && sim_chance(s, 0.15) ? s->bucket.pool : 3 - s->bucket.pool;
  struct move_order order = {h, pool};
  if (h->gateway)
    SIM_CHECK(fiber_start(h->gateway->o.env, nullptr, "order", order_main, &order) == 0);
}

/* Only a drive that is out for good can keep the move from ending, and then not the writes. */
void migrate_settle(struct sim *s) {
  for (unsigned ticks = 0; !s->failed; ticks++) {
    migrate_look(s);
    unsigned phase = s->bucket.move.phase;
    bool waits = phase == MOVE_CLEARING || (phase == MOVE_COPYING && ticks > 12);
    if (phase == MOVE_NONE || (waits && !repair_can_finish(s))) break;
    if (ticks > MIGRATE_TICKS_MAX) sim_fail(s, "the move of the bucket stays in phase %u", phase);
    if (ticks % 16 == 15 && repair_can_finish(s)) repair_scrub_rotten(s, false);
    sim_run_until(s, s->now_us + 1000 * SIM_MS);
  }
  sim_run_until(s, s->now_us + 4000 * SIM_MS);
}
