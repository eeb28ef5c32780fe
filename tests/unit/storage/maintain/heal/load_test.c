/* load_test.c: a heal beside small PUTs, on three modelled hard disks at 2+1, in virtual time.
 *
 * The runner and all of storage/maintain are real. The test replaces rebuild.c and the drives. A
 * drive follows lanes_writer.c and fetch.c, and its disk follows tests/bench/model_disk.py. All
 * objects are versions of one key, and slot 0 has missed them. */
#include <criterion/criterion.h>

#include "storage/drive/region.h"
#include "storage/maintain/heal/heal.h"
#include "storage/object/quorum/rebuild.h"
#include "tests/unit/storage/object/fake_peer.h"

#define KEY SLICE_LIT("k")
#define MIB (UINT64_C(1) << 20)
#define DRIVES 3
#define OBJECTS_MAX 5000
#define OBJECT_BYTES MIB
#define CLIENTS 16
#define TURN_MS 8
#define SEEK_MS 9
#define BYTES_PER_MS 180000
#define LINGER_MS 3
#define CHECKPOINT_PUTS 400 /* fill one step of a checkpoint */
#define CHECKPOINT_STEPS 5
#define LATENCY_MS_MAX 2000
#define SAMPLE_MS 500

enum area { AREA_LOG, AREA_TREE, AREA_JOURNAL, AREA_SEGMENT };

struct put {
  unsigned acks;
  struct fiber_cond acked;
};

/* A heal's call, or one drive's part of a PUT. */
struct job {
  struct fake_event event;
  struct list link;
  struct model *drive;
  struct peer_call *call;
  struct put *put;
};

static struct model {
  struct peer *peer;
  struct list writes;
  struct fiber_cond changed;
  enum area head;
  unsigned flushes, puts;
  uint64_t free_ms, client_wrote_ms, wanted_bytes, read_bytes;
  unsigned puts_waiting;
  uint64_t client_ms, counted_ms, heal_ms;
} drives[DRIVES];

enum stage { LACKS_ROW, LACKS_CHUNK, SET_ASIDE, HEALED, STAGES };
static uint8_t stages[OBJECTS_MAX];
static unsigned objects, counts[STAGES], ever_aside;
static uint64_t hop_ms; /* A message takes up to so long. */
static unsigned latencies[LATENCY_MS_MAX + 1];
static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct key_place place;
static struct runner *runner;

static uint64_t hop(void) {
  return fake_random_below(&bed, hop_ms + 1);
}

static void stage_set(uint64_t object, enum stage stage) {
  counts[stages[object]]--;
  counts[stages[object] = (uint8_t)stage]++;
  ever_aside += stage == SET_ASIDE;
}

/* ---- a disk ---- */

/* The heal is charged for its own transfers and seeks, but not for the head's way back. */
static _waits_ void disk_serve(struct model *d, enum area area, uint64_t bytes, bool for_heal) {
  const uint64_t began_ms = MAX(d->free_ms, bed.now_ms);
  uint64_t ms = (bytes + fake_random_below(&bed, BYTES_PER_MS)) / BYTES_PER_MS;
  if (area != d->head)
    ms += SEEK_MS + fake_random_below(&bed, TURN_MS + 1);
  else if (area != AREA_SEGMENT)
    ms += TURN_MS - (began_ms - d->free_ms) % TURN_MS;
  d->head = area;
  d->free_ms = began_ms + ms;
  d->heal_ms += for_heal ? ms : 0;
  fiber_sleep(d->free_ms - bed.now_ms);
}

static _waits_ void disk_flush(struct model *d, enum area area, uint64_t bytes, bool for_heal) {
  d->flushes++;
  disk_serve(d, area, bytes, for_heal);
  d->flushes--;
  fiber_cond_broadcast(&d->changed);
}

static _waits_ void reader(void *arg) {
  for (struct model *d = arg; !fiber_cancelled();) {
    if (d->flushes || d->read_bytes >= d->wanted_bytes) {
      fiber_cond_wait(&d->changed, FIBER_FOREVER);
      continue;
    }
    disk_serve(d, AREA_SEGMENT, MIB, true);
    d->read_bytes += MIB;
    fiber_cond_broadcast(&d->changed);
  }
}

static _waits_ void checkpointer(void *arg) {
  for (struct model *d = arg; fiber_sleep(100) == 0;) {
    if (d->puts < CHECKPOINT_STEPS * CHECKPOINT_PUTS) continue;
    for (; d->puts >= CHECKPOINT_PUTS; d->puts -= CHECKPOINT_PUTS) {
      disk_flush(d, AREA_TREE, 2 * MIB, false);
      disk_flush(d, AREA_JOURNAL, 0, false);
      disk_flush(d, AREA_TREE, 0, false);
    }
  }
}

/* ---- a drive ---- */

static struct row row_of(uint64_t object) {
  struct row row = {.ver = {.hlc = object + 1},
                    .kind = ROW_PUT,
                    .profile = cluster->map->pools[place.pool].profile,
                    .size = OBJECT_BYTES,
                    .etag = SLICE_LIT("e")};
  row.op_id = row.data_id = version_as_id(&row.ver);
  return row;
}

static void reply_state(const struct model *d, struct byte_writer *w) {
  peer_state_put(
      w, &(struct peer_state){
             .undecided_ms = UINT64_MAX, .bandwidth = BANDWIDTH_UNSET, .client_ms = d->client_ms});
  struct heal_tally t = {(uint16_t)place.partition, (uint8_t)place.pool, true, .missing = 1};
  t.count = d == drives ? counts[LACKS_CHUNK] : objects - counts[HEALED];
  if (t.count) heal_tally_put(w, &t);
  t.aside = true;
  t.count = d == drives ? counts[SET_ASIDE] : 0;
  if (t.count) heal_tally_put(w, &t);
}

static void reply_page(const struct model *d, const struct peer_request *req,
                       struct byte_writer *w) {
  uint8_t cursor[4];
  unsigned i = req->work.cursor.len == sizeof cursor ? load_be32(req->work.cursor.data) : 0;
  for (unsigned count = 0; i < objects && count < req->work.limit; i++) {
    if (req->pool != place.pool || stages[i] == HEALED) continue;
    if (d == drives && stages[i] == LACKS_ROW) continue;
    const struct row row = row_of(i);
    peer_work_put(
        w, &(struct peer_work){place.bucket, KEY, row.ver, row.op_id, .pool = req->pool,
                               .aside = d == drives && stages[i] == SET_ASIDE, .missing = 1});
    count++;
  }
  store_be32(cursor, i);
  peer_keys_put_end(w, slice_of(cursor, i < objects ? sizeof cursor : 0));
}

static void reply_look(const struct model *d, uint64_t object, struct byte_writer *w) {
  struct peer_look look = {.client_ms = d->client_ms, .has_chunk = d != drives};
  _cleanup_free_ uint8_t *bytes = nullptr;
  if (d != drives || stages[object] != LACKS_ROW) {
    const struct row row = row_of(object);
    FAKE_CHECK(row_encode(&row, nullptr, 0, &place.bucket, KEY, &bytes, &look.bytes.len) == 0);
    look.bytes.data = bytes;
    look.chosen = true;
    look.queued = d == drives;
  }
  peer_look_put(w, &look);
}

static void job_answer(struct fake_event *e) {
  _cleanup_free_ struct job *j = container_of(e, struct job, event);
  if (j->put) {
    if (++j->put->acks == DRIVES) fiber_cond_broadcast(&j->put->acked);
    return;
  }
  const struct peer_request *req = &j->call->req;
  const uint64_t object = req->ver.hlc - 1;
  struct byte_writer w = {.max = PEER_BODY_BYTES_MAX};
  if (req->verb == PEER_STATE) reply_state(j->drive, &w);
  if (req->verb == PEER_WORK) reply_page(j->drive, req, &w);
  if (req->verb == PEER_LOOK) reply_look(j->drive, object, &w);
  if (req->verb == PEER_HEALED) stage_set(object, HEALED);
  if (req->verb == PEER_REPAIR)
    stage_set(object, req->repair.op == REPAIR_ASIDE ? SET_ASIDE : LACKS_CHUNK);
  j->call->reply = (struct peer_reply){.body = w.data, .body_len = w.len};
  j->call->done(j->call);
}

static void count_puts(struct model *d, int change) {
  d->client_ms += d->puts_waiting ? bed.now_ms - d->counted_ms : 0;
  d->counted_ms = bed.now_ms;
  d->puts_waiting += (unsigned)change;
}

static void job_arrive(struct fake_event *e) {
  struct job *j = container_of(e, struct job, event);
  if (j->put) count_puts(j->drive, 1);
  if (j->put || j->call->req.verb == PEER_REPAIR || j->call->req.verb == PEER_HEALED) {
    list_push_back(&j->drive->writes, &j->link);
    fiber_cond_broadcast(&j->drive->changed);
  } else {
    fake_event_start(&bed, e, hop(), job_answer);
  }
}

static void job_send(struct job job) {
  struct job *j = xmemdup(&job, sizeof job);
  fake_event_start(&bed, &j->event, hop(), job_arrive);
}

static void model_send(struct peer *peer, struct peer_call *call) {
  for (struct model *d = drives; d < drives + DRIVES; d++)
    if (d->peer == peer) job_send((struct job){.drive = d, .call = call});
}

static void model_cancel(struct peer *peer, struct peer_call *call) {}

static unsigned puts_among(struct list *jobs) {
  unsigned count = 0;
  list_foreach(it, jobs) count += container_of(it, struct job, link)->put != nullptr;
  return count;
}

static _waits_ void writer_commit(struct model *d) {
  const unsigned puts = puts_among(&d->writes);
  const struct list *last = d->writes.prev;
  uint64_t bytes = 0;
  list_foreach(it, &d->writes) {
    const struct peer_call *call = container_of(it, struct job, link)->call;
    bytes += call && call->req.to_segment ? OBJECT_BYTES / 2 : 0;
  }
  if (puts) d->client_wrote_ms = bed.now_ms;
  if (bytes) disk_flush(d, AREA_SEGMENT, bytes, true);
  if (bytes) disk_flush(d, AREA_JOURNAL, 0, true);
  disk_flush(d, AREA_LOG, 0, !puts);
  d->puts += puts;
  count_puts(d, -(int)puts);
  for (struct list *it = nullptr; it != last;) {
    it = list_pop_front(&d->writes);
    fake_event_start(&bed, &container_of(it, struct job, link)->event, hop(), job_answer);
  }
}

static _waits_ void writer(void *arg) {
  uint64_t next_wait_ms = 0;
  for (struct model *d = arg; !fiber_cancelled();) {
    if (list_empty(&d->writes)) {
      fiber_cond_wait(&d->changed, FIBER_FOREVER);
      continue;
    }
    const uint64_t began_ms = bed.now_ms;
    const bool for_client = puts_among(&d->writes) > 0;
    if (for_client && began_ms >= next_wait_ms) {
      while (d->read_bytes < d->wanted_bytes && bed.now_ms < began_ms + REGION_WAIT_MS_MAX)
        fiber_sleep(1);
      next_wait_ms = 2 * bed.now_ms - began_ms;
    }
    writer_commit(d);
    for (unsigned ms = 0; ms < LINGER_MS && d->puts_waiting < CLIENTS; ms++) fiber_sleep(1);
  }
}

/* ---- in place of rebuild.c ---- */

struct rebuild {
  struct rebuild_args args;
  struct peer_unit unit;
};

static _waits_ void rebuild_run(void *arg) {
  const struct rebuild_args *args = &((struct rebuild *)arg)->args;
  static uint64_t offset;
  const bool busy = bed.now_ms < drives[1].client_wrote_ms + REGION_BUSY_MS;
  const uint64_t bytes = busy ? REGION_BUSY_BYTES : REGION_BYTES;
  offset += OBJECT_BYTES / 2;
  const uint64_t end = DIV_UP(offset, bytes) * bytes;
  fiber_sleep(hop());
  for (struct model *d = drives + 1; d < drives + DRIVES; d++) {
    d->wanted_bytes = MAX(d->wanted_bytes, end);
    fiber_cond_broadcast(&d->changed);
  }
  for (struct model *d = drives + 1; d < drives + DRIVES; d++)
    while (d->read_bytes < end) fiber_cond_wait(&d->changed, FIBER_FOREVER);
  fiber_sleep(2 + 3 * hop()); /* the reply, the decoding and the digest */
  args->cb(args->arg, 0, args->want);
}

int rebuild_start(struct object_layer *o, const struct rebuild_args *args,
                  struct rebuild **ret_rebuild) {
  *ret_rebuild = xmemdup(&(struct rebuild){*args}, sizeof **ret_rebuild);
  return fiber_start(o->env, nullptr, "rebuild", rebuild_run, *ret_rebuild);
}

const struct peer_unit *rebuild_units(const struct rebuild *rb, unsigned slot,
                                      unsigned *ret_count) {
  *ret_count = 1;
  return &rb->unit;
}

bool object_is_inline(const struct object_layer *o, const struct stripe_geometry *g) {
  return false;
}

bool object_is_appended(const struct object_layer *o, const struct stripe_geometry *g) {
  return true;
}

bool rebuild_mismatched(const struct rebuild *rb) {
  return false;
}

void rebuild_cancel(struct rebuild *rb) {}
void rebuild_discard(struct rebuild *rb) {}

void rebuild_close(struct rebuild *rb) {
  free(rb);
}

/* ---- the scene ---- */

static bool clients_stop;
static uint64_t think_ms;

static _waits_ void client(void *arg) {
  while (!clients_stop) {
    struct put put = {0};
    const uint64_t began_ms = bed.now_ms;
    fiber_sleep(1 + hop() + fake_random_below(&bed, 2 * think_ms + 1));
    for (unsigned i = 0; i < DRIVES; i++) job_send((struct job){.drive = &drives[i], .put = &put});
    fiber_cond_wait(&put.acked, FIBER_FOREVER);
    latencies[MIN(bed.now_ms - began_ms, (uint64_t)LATENCY_MS_MAX)]++;
  }
}

static void start(unsigned count, fiber_fn *fn, void *arg) {
  while (count--) cr_assert_eq(fiber_start(&bed.env, nullptr, "test", fn, arg), 0);
}

static void open_bed(void) {
  static const struct peer_ops ops = {model_send, model_cancel};
  static const struct task_type *const types[] = {&task_heal, nullptr};
  const struct runner_options options = {.bandwidth = BANDWIDTH_AUTO};
  fake_bed_open(&bed, 1);
  cluster = fake_cluster_open(&bed, DRIVES, 1, 2, 1, "reed_sol_van", 65536);
  place = fake_place(cluster, KEY);
  for (struct model *d = drives; d < drives + DRIVES; d++) {
    d->peer = place.peers[d - drives];
    d->peer->ops = &ops;
    d->peer->local = d == drives;
    list_init(&d->writes);
    start(1, reader, d);
    start(1, writer, d);
    start(1, checkpointer, d);
  }
  cr_assert_eq(runner_start(&cluster->objects, &options, types, &runner), 0);
}

static void queue(unsigned count, enum stage stage) {
  memset(stages + objects, stage, count);
  objects += count;
  counts[stage] += count;
  runner_wake(runner);
}

static void delete_all(void) {
  for (unsigned i = 0; i < objects; i++) stage_set(i, HEALED);
}

static void run_until(enum stage stage, unsigned count) {
  const uint64_t end_ms = bed.now_ms + 3600000;
  while (counts[stage] < count) FAKE_CHECK(fake_step(&bed) && bed.now_ms < end_ms);
}

static void close_bed(void) {
  clients_stop = true;
  pace_set(runner, 0);
  fake_run_for(&bed, 60000);
  fibers_stop(&bed.env);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

TestSuite(load, .init = open_bed, .fini = close_bed);

/* ---- the share ---- */

static unsigned p99_ms_during(uint64_t ms) {
  unsigned all = 0, slow = 0, p99_ms = LATENCY_MS_MAX;
  memset(latencies, 0, sizeof latencies);
  fake_run_for(&bed, ms);
  for (unsigned i = 0; i <= LATENCY_MS_MAX; i++) all += latencies[i];
  while ((slow += latencies[p99_ms]) < all / 100) p99_ms--;
  return p99_ms;
}

static void check_share(void) {
  const uint64_t run_ms = 30000;
  start(CLIENTS, client, nullptr);
  const unsigned alone_ms = p99_ms_during(run_ms);
  queue(3000, LACKS_CHUNK);
  run_until(HEALED, 1);
  const unsigned beside_ms = p99_ms_during(run_ms);
  double part = 0;
  for (unsigned i = 0; i < DRIVES; i++) part += (double)drives[i].heal_ms / DRIVES / (double)run_ms;
  cr_assert_geq(part, 0.25, "the heal has %f of the disks' time", part);
  cr_assert_leq(beside_ms, 2 * alone_ms, "p99 rises from %u to %u ms", alone_ms, beside_ms);
}

Test(load, an_urgent_heal_gets_a_quarter_and_at_most_doubles_the_p99) {
  check_share();
}

Test(load, it_also_does_so_if_the_sources_are_far_away) {
  hop_ms = drives[1].peer->round_trip_ms = drives[2].peer->round_trip_ms = 6;
  check_share();
}

Test(load, a_heal_at_full_width_gives_way_to_writers) {
  queue(5000, LACKS_CHUNK);
  run_until(HEALED, 500);
  start(CLIENTS, client, nullptr);
  fake_run_for(&bed, 2000);
  for (unsigned i = 0; i < 20; i++, fake_run_for(&bed, SAMPLE_MS))
    cr_assert(share_is_busy(runner, drives[0].peer->drive));
}

static uint64_t heal_ms(unsigned count) {
  const uint64_t began_ms = bed.now_ms;
  queue(count, LACKS_CHUNK);
  run_until(HEALED, objects);
  return bed.now_ms - began_ms;
}

Test(load, a_few_writes_prolong_a_heal_by_at_most_half) {
  const uint64_t idle_ms = heal_ms(2000);
  think_ms = 700;
  start(4, client, nullptr);
  cr_assert_leq(heal_ms(2000), idle_ms * 3 / 2);
}

/* ---- the time left ---- */

static uint64_t seconds_left(void) {
  const struct work_report report = progress_report(runner);
  const unsigned left = objects - counts[HEALED];
  return work_report_seconds(&report, (struct heal_amount){left, .bytes = left * OBJECT_BYTES});
}

/* While only rows arrive there may be no estimate, but there is never a wrong one. */
static void check_time_left(unsigned count) {
  static uint64_t told[2000];
  unsigned samples = 0, before_chunks = 0;
  fake_run_for(&bed, 5000);
  for (queue(count, LACKS_ROW); counts[HEALED] < objects; fake_run_for(&bed, SAMPLE_MS)) {
    FAKE_CHECK(samples < ARRAY_LEN(told));
    told[samples++] = seconds_left();
    before_chunks += !counts[HEALED];
  }
  /* A rate needs three seconds, and whole seconds cannot tell the last three. */
  const unsigned margin = 3000 / SAMPLE_MS;
  for (unsigned i = samples / 10; i + margin < samples; i++) {
    const double ratio = (double)told[i] * 1000 / ((samples - i - 0.5) * SAMPLE_MS);
    if (told[i] || i >= before_chunks + margin)
      cr_assert_float_eq(ratio, 1, 1.0 / 3, "%f at sample %u of %u", ratio, i, samples);
  }
}

Test(load, the_time_left_is_right_beside_writers) {
  hop_ms = 3;
  start(CLIENTS, client, nullptr);
  check_time_left(1200);
}

Test(load, the_time_left_is_right_on_starved_hosts) {
  hop_ms = 100;
  check_time_left(2000);
}

/* ---- a source that fails ---- */

static void pause_source(uint64_t ms) {
  peer_suspect_since(drives[1].peer, bed.now_ms);
  fake_run_for(&bed, ms);
  peer_set_suspect(drives[1].peer, false);
}

Test(load, a_source_may_pause_for_ten_seconds) {
  for (uint64_t ms = 900; ms < 10000; ms += 3000) {
    queue(300, LACKS_CHUNK);
    run_until(HEALED, objects - 299);
    pause_source(ms);
    run_until(HEALED, objects);
    cr_assert_eq(ever_aside, 0, "after a pause of %u ms", (unsigned)ms);
  }
  queue(10, LACKS_CHUNK);
  pause_source(12000);
  cr_assert_eq(counts[SET_ASIDE], 10);
}

Test(load, a_cause_is_reported_only_while_it_keeps_entries_aside) {
  peer_set_up(drives[1].peer, false);
  queue(10, LACKS_CHUNK);
  run_until(SET_ASIDE, 1);
  for (unsigned i = 0; i < 100; i++, fake_run_for(&bed, SAMPLE_MS))
    cr_assert_eq(progress_report(runner).aside_reason, HEAL_FEW_CHUNKS);
  delete_all();
  fake_run_for(&bed, 5000);
  cr_assert_eq(progress_report(runner).aside_reason, HEAL_WAITS);
}

Test(load, a_source_that_returns_amid_a_pass_ends_the_cause) {
  queue(5000, LACKS_CHUNK);
  run_until(HEALED, 1);
  peer_set_up(drives[1].peer, false);
  run_until(SET_ASIDE, 1500);
  peer_set_up(drives[1].peer, true);
  run_until(HEALED, 1500);
  cr_assert_eq(progress_report(runner).aside_reason, HEAL_WAITS);
  cr_assert(seconds_left());
}
