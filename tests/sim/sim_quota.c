/* sim_quota.c: see sim_quota.h. */
#include "tests/sim/sim_quota.h"

#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/memory_io.h"
#include "storage/object/quota/limits.h"
#include "storage/object/quota/measure.h"
#include "storage/object/quota/quota.h"

/* ---- the counters ---- */

/* Counts each flagged version once, by its name and not by its place as the drive does. Returns
 * false if a row is unreadable. */
static bool recount(struct sim_drive *d, enum key_space space, const uint8_t *partitions,
                    struct usage *sum) {
  struct id128 uuid = space_uuid(&d->sim->bucket.uuid, space);
  struct byte_writer seen = {.max = 1u << 20};
  struct store_txn *txn;
  struct key_walk walk;
  struct key_row at;
  struct row row;
  bool readable = true;
  SIM_CHECK(store_begin(d->drive->store, false, &txn) == 0);
  bool any =
      key_walk_open(txn, &uuid, &walk) == 0 && key_walk_seek(&walk, SLICE_LIT(""), false) == 0;
  while (any && readable && key_walk_next(&walk, &at) > 0) {
    readable = row_decode(at.value, &uuid, walk.key, &row) == 0;
    if (!readable || !at.chosen || row.kind != ROW_PUT) continue;
    if (partitions[placement_partition(&uuid, walk.key)] == WORK_NO_SLOT) continue;
    if (seen.len && memmem(seen.data, seen.len, &row.op_id, sizeof row.op_id)) continue;
    put_id(&seen, &row.op_id);
    sum->objects += space == SPACE_OBJECTS;
    sum->uploads += space == SPACE_UPLOADS;
    sum->blobs += row.size > 0;
    if (space == SPACE_PARTS || (space == SPACE_OBJECTS && !row.manifest_len))
      sum->bytes += row.size;
  }
  key_walk_close(&walk);
  store_abort(txn);
  byte_writer_free(&seen);
  return readable;
}

/* It asks for the even partitions, and then for the odd ones. */
void usage_check(struct sim_drive *d) {
  struct sim *s = d->sim;
  if (!d->drive || d->out || !drive_votes(d->drive)) return;
  if (s->bucket.pool == MAP_POOL_SYSTEM) return;
  if (d->disk->tables[STORE_DROP].count) return; /* The recount would include replaced rows. */
  sim_at = d->host;
  for (unsigned odd = 0; odd < 2; odd++) {
    uint8_t partitions[PARTITIONS_USUAL];
    struct usage rows = {0};
    for (unsigned i = 0; i < partition_count; i++) partitions[i] = i % 2 == odd ? 0 : WORK_NO_SLOT;
    if (!recount(d, SPACE_OBJECTS, partitions, &rows) ||
        !recount(d, SPACE_UPLOADS, partitions, &rows) ||
        !recount(d, SPACE_PARTS, partitions, &rows))
      return;
    struct peer_request req = {.work = {.buckets = slice_of(&s->bucket.uuid, sizeof s->bucket.uuid),
                                        .slots = slice_of(partitions, partition_count)}};
    struct peer_reply reply = {0};
    struct store_txn *txn;
    SIM_CHECK(store_begin(d->drive->store, false, &txn) == 0);
    SIM_CHECK(drive_usage(d->drive, txn, &req, &reply) == 0);
    store_abort(txn);
    struct byte_reader r = byte_reader_of(slice_of(reply.body, reply.body_len));
    bool counting = get_u8(&r) & USAGE_COUNTING;
    struct usage u = peer_usage_get(&r).counted;
    free(reply.body);
    if (counting || memcmp(&u, &rows, sizeof u) != 0)
      sim_fail(s, "d%u counts %lld+%lld objects and %lld bytes, but has %lld+%lld and %lld",
               d->index, (long long)u.objects, (long long)u.uploads, (long long)u.bytes,
               (long long)rows.objects, (long long)rows.uploads, (long long)rows.bytes);
  }
}

static void summed(void *done) {
  *(bool *)done = true;
}

void usage_check_sum(struct sim *s) {
  const unsigned pool = s->bucket.pool, last = s->placement->n[pool] - 1;
  struct measured sum = {.uuid = s->bucket.uuid, .pool = pool};
  struct usage rows = {0};
  bool done = false;
  if (!repair_can_finish(s) || s->bucket_touched || pool == MAP_POOL_SYSTEM) return;
  SIM_CHECK(measure_start(&s->hosts[0].gateway->o, &sum, 1, summed, &done) == 0);
  while (!done && sim_next(s)) continue;
  for (unsigned d = 0; d < s->drive_count; d++) {
    uint8_t partitions[PARTITIONS_USUAL];
    for (unsigned i = 0; i < partition_count; i++)
      partitions[i] = placement_slots(s->placement, pool, i)[last] == d ? 0 : WORK_NO_SLOT;
    if (s->drives[d].drive && !recount(&s->drives[d], SPACE_OBJECTS, partitions, &rows)) return;
  }
  if (sum.exact && !sum.changing && sum.used.objects != rows.objects)
    sim_fail(s, "a gateway counts %u objects of %u", (unsigned)sum.used.objects,
             (unsigned)rows.objects);
}

/* ---- the race ---- */

#define RACE_OWNER "racer"
#define RACE_BODY "ten bytes."
#define RACE_BODY_BYTES (sizeof RACE_BODY - 1)
#define RACE_WRITES 100

static struct race {
  struct sim *s;
  struct bucket_info buckets[2];
  struct memory_body bodies[2 * RACE_WRITES];
  unsigned writes, pending, slowed;
  int err;
} race;

static void race_wait(void) {
  while (race.pending && sim_next(race.s)) continue;
}

/* Returns a host's layer for one more operation to wait for. */
static struct object_layer *race_at(struct sim_host *h) {
  struct object_layer *o = &h->gateway->o;
  SIM_CHECK(o->allowances || quota_open(o) == 0);
  sim_at = h;
  race.pending++;
  return o;
}

static void race_measured(void *arg) {
  race.pending--;
}

static void race_limited(void *arg, int err) {
  SIM_CHECK(err == 0);
  race.pending--;
}

static void race_created(void *arg, int err, const struct bucket_info *info) {
  race_limited(arg, err);
  *(struct bucket_info *)arg = *info;
}

static void race_written(void *arg, const struct object_put_result *result) {
  race.err = result->err;
  race.slowed += result->err == ERR_SLOW_DOWN;
  race.pending--;
}

static void race_create(unsigned bucket) {
  bucket_create(race_at(race.s->hosts), slice_str(bucket ? "second" : "first"), race.s->bucket.pool,
                SLICE_LIT(RACE_OWNER), SLICE_LIT(""), DIALECT_UNSET, (struct slice){}, race_created,
                &race.buckets[bucket]);
  race_wait();
}

static void race_limit(struct id128 bucket, enum quota_kind kind, uint64_t most) {
  struct limits_edit edit = {.bucket = bucket};
  edit.sets[kind] = true;
  edit.most.of[kind] = most;
  SIM_CHECK(limits_change_start(race_at(race.s->hosts), RACE_OWNER, &edit, race_limited, nullptr) ==
            0);
  race_wait();
}

static void race_write(struct sim_host *h, unsigned bucket) {
  SIM_CHECK(race.writes < ARRAY_LEN(race.bodies));
  struct object_layer *o = race_at(h);
  struct memory_body *body = &race.bodies[race.writes++];
  struct object_put *put;
  char key[16];
  snprintf(key, sizeof key, "q%u", race.writes);
  memory_body_init(body, o->env, SLICE_LIT(RACE_BODY));
  struct object_put_args args = {
      .bucket = &race.buckets[bucket], .key = slice_str(key), .kind = ROW_PUT, .body = &body->body};
  SIM_CHECK(object_put_start(o, &args, race_written, nullptr, &put) == 0);
}

static void race_storm(struct sim *s) {
  uint64_t death = sim_below(s, 2 * RACE_WRITES), pause_us = 100ull << sim_below(s, 10);
  for (unsigned i = 0; i < RACE_WRITES; i++) {
    struct sim_host *h = &s->hosts[sim_below(s, s->host_count)];
    if (i == death) host_crash(h, false, sim_below(s, 15000) * SIM_MS);
    if (h->up && h->gateway) race_write(h, (unsigned)sim_below(s, 2));
    sim_run_until(s, s->now_us + sim_below(s, pause_us));
  }
  race_wait();
  if (race.slowed && death >= RACE_WRITES) sim_fail(s, "writes starve although no host has died");
  sim_run_until(s, s->now_us + 30000 * SIM_MS);
}

void quota_race(void) {
  struct sim *s = sim_current;
  uint64_t of_owner = 1 + sim_below(s, RACE_WRITES - 10), of_first = sim_below(s, of_owner);
  struct measured held[2];
  race = (struct race){.s = s};
  race_create(0);
  race_limit(race.buckets[0].uuid, QUOTA_OBJECTS, of_first);
  race_limit((struct id128){{0}}, QUOTA_BYTES, of_owner * RACE_BODY_BYTES);
  race_create(1);
  race_storm(s);

  /* What the storm has left of the quota must still be there to use. */
  for (race.err = 0; race.err == 0; race_wait()) race_write(s->hosts, 1);
  sim_run_until(s, s->now_us + 5000 * SIM_MS);
  for (unsigned i = 0; i < 2; i++)
    held[i] = (struct measured){.uuid = race.buckets[i].uuid, .pool = s->bucket.pool};
  SIM_CHECK(measure_start(race_at(s->hosts), held, 2, race_measured, nullptr) == 0);
  race_wait();
  uint64_t first = held[0].used.objects, both = first + held[1].used.objects;
  if (race.err != ERR_USER_QUOTA || first > of_first || both != of_owner)
    sim_fail(s, "%s with %u of %u objects in the bucket, and %u of %u in all", err_name(race.err),
             (unsigned)first, (unsigned)of_first, (unsigned)both, (unsigned)of_owner);
}
