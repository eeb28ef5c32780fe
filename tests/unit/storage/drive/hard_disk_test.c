/* hard_disk_test.c: what a drive asks of a disk that rotates. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/util/clock.h"
#include "storage/drive/index/warmer.h"
#include "storage/drive/lanes_state.h"
#include "storage/drive/region.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define MIB (UINT64_C(1) << 20)
#define CHUNK_BYTES (17 * MIB)
#define UNITS_PER_MIB (MIB / BED_UNIT_BYTES)

static struct bed bed;
static struct bed_object big;
static struct store_ops ops;
static _Atomic uint64_t ahead_from, ahead_to;
static atomic_uint long_aheads;
static unsigned drains;
static int drain_err;

static void note_ahead(struct store_file *f, uint64_t offset, uint64_t len) {
  ahead_from = offset;
  ahead_to = offset + len;
  if (len > MIB) long_aheads++;
}

static int note_drain(struct store_file *f, uint64_t offset, uint64_t len) {
  drains++;
  return drain_err;
}

static void start(enum config_switch rotational) {
  atomic_store(&bed_now_ms, BED_NOW_MS);
  bed_start(&bed);
  bed.opt.rotational = rotational;
  bed.opt.warm_bytes = UINT64_MAX;
  bed_reopen(&bed);
  ops = *bed.drive->store->ops;
  ops.file_read_ahead = note_ahead;
  ops.file_drain = note_drain;
  bed.drive->store->ops = &ops;
  bed_object(&big, "big", ROW_PUT, 10, 4 * CHUNK_BYTES, 1, 1);
}

static void teardown(void) {
  bed_object_free(&big);
  bed_end(&bed);
}
TestSuite(hard_disk, .fini = teardown);

static void fetch(uint64_t first, uint64_t after) {
  uint8_t room[BED_UNIT_BYTES];
  struct peer_request req = bed_request(PEER_FETCH, "");
  struct peer_reply reply;
  req.chunk = (struct chunk_request){big.data_id, big.row.profile, first, after};
  req.unit_count = 1;
  req.units[0] = (struct peer_unit){.data = room, .len = sizeof room};
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_arr_eq(room, big.chunk + first * BED_UNIT_BYTES, sizeof room);
}

Test(hard_disk, reads_ahead_what_is_announced_in_whole_steps) {
  start(CONFIG_ON);
  cr_assert_eq(bed_accept_staged(&bed, &big).err, 0);
  cr_assert_eq(drains, 1, "the second run waits for the first");
  fetch(UNITS_PER_MIB, 0);
  cr_assert(ahead_from == MIB && ahead_to < MIB + 4 * BED_UNIT_BYTES, "a short range stays short");
  fetch(0, UNITS_PER_MIB);
  cr_assert(ahead_from == 0 && ahead_to > MIB && ahead_to < MIB + 4 * BED_UNIT_BYTES);
  for (unsigned mib = 0; mib < 8; mib++) {
    fetch(mib * UNITS_PER_MIB, (16 - mib) * UNITS_PER_MIB);
    cr_assert_eq(ahead_to, mib < 4 ? 8 * MIB : 12 * MIB);
  }
  fetch(0, UINT64_MAX - 1);
  cr_assert_eq(ahead_to, 8 * MIB);
}

Test(hard_disk, a_hint_reads_ahead_and_returns_nothing) {
  struct peer_request req = bed_request(PEER_FETCH, "");
  struct peer_reply reply;
  start(CONFIG_ON);
  cr_assert_eq(bed_accept_staged(&bed, &big).err, 0);
  req.chunk = (struct chunk_request){big.data_id, big.row.profile, 0, 2 * UNITS_PER_MIB};
  req.unit_count = 1;
  drive_read(bed.drive, &req, &reply);
  cr_assert(reply.err == 0 && req.units[0].len == 0);
  cr_assert(ahead_from == 0 && ahead_to > 2 * MIB && ahead_to < 3 * MIB);
}

static struct store_ops real;
static bool is_direct;
static uint64_t direct_bytes, write_ms;

static void note_direct(struct store_file *f, bool allow) {
  is_direct = allow;
  real.file_allow_direct(f, allow);
}

static int note_write(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  for (unsigned i = 0; is_direct && i < count; i++) direct_bytes += iov[i].iov_len;
  bed_now_ms += write_ms;
  return real.file_write(f, iov, count, offset);
}

/* Stores the big chunk, and returns how much of it was to bypass the page cache. */
static uint64_t store_directly(void) {
  real = ops;
  ops.file_allow_direct = note_direct;
  ops.file_write = note_write;
  bed.drive->direct_writes = true;
  cr_assert(bed_accept_staged(&bed, &big).err == 0 && bed_fetch(&bed, &big) == 0);
  return direct_bytes;
}

Test(hard_disk, a_lone_body_is_written_directly) {
  start(CONFIG_ON);
  cr_assert_geq(store_directly(), 12 * MIB);
}

Test(hard_disk, slow_direct_writes_give_way_to_the_cache) {
  start(CONFIG_ON);
  write_ms = 9;
  cr_assert_lt(store_directly(), MIB);
}

Test(hard_disk, bodies_side_by_side_go_through_the_cache) {
  struct bed_object other;
  start(CONFIG_ON);
  bed_object(&other, "other", ROW_PUT, 10, 40000, 2, 2);
  cr_assert_eq(bed_stage(&bed, &other), 0);
  cr_assert_eq(store_directly(), 0);
  bed_object_free(&other);
}

#define CROWD 200

static atomic_uint answered;

static void note_answer(struct drive_job *job) {
  answered++;
}

static unsigned held_aheads;

static void note_held(struct store_file *f, uint64_t offset, uint64_t len) {
  held_aheads += bed.drive->regions_reading;
}

Test(hard_disk, a_region_holds_the_writer_only_while_clients_write) {
  start(CONFIG_ON);
  ops.file_read_ahead = note_held;
  for (unsigned i = 0; i < 12; i++) {
    uint8_t room[BED_UNIT_BYTES];
    struct bed_object o;
    struct peer_reply reply;
    const char key[] = {(char)('a' + i), 0};
    bed_object(&o, key, ROW_PUT, 1, 40000, 2 + i, 2 + i);
    struct peer_request req = bed_accept_request(&o);
    req.to_segment = true;
    cr_assert_eq(bed_apply(&bed, &req).err, 0);
    req = bed_request(PEER_FETCH, "");
    req.origin = ORIGIN_BACKGROUND;
    req.chunk = (struct chunk_request){o.data_id, o.row.profile};
    req.units[req.unit_count++] = (struct peer_unit){.data = room, .len = sizeof room};
    if (i == 11) bed.drive->client_wrote_ms = bed.drive->now_ms() + 60000;
    drive_read(bed.drive, &req, &reply);
    cr_assert(reply.err == 0 && held_aheads == (i == 11) && !bed.drive->regions_reading);
    bed_object_free(&o);
  }
}

Test(hard_disk, a_client_waits_for_a_region_but_not_for_ever) {
  struct drive_lanes *lanes;
  struct bed_object o;
  struct peer_reply reply;
  start(CONFIG_ON);
  bed_object(&o, "k", ROW_PUT, 1, 100, 2, 2);
  struct peer_request req = bed_accept_request(&o);
  struct drive_job job = {.req = &req, .reply = &reply, .done = note_answer};
  bed.drive->regions_reading = 1;
  cr_assert_eq(lanes_start(TAKE(bed.drive), 2, nullptr, nullptr, &lanes), 0);
  const uint64_t began_ms = monotonic_ms();
  lanes_submit(lanes, &job);
  while (!answered) usleep(1000);
  cr_assert(reply.err == 0 && monotonic_ms() >= began_ms + REGION_WAIT_MS_MAX);
  cr_assert(lanes_drive(lanes)->client_wrote_ms);
  lanes_stop(lanes);
  bed_object_free(&o);
}

static struct drive_lanes *slow_lanes;
static struct drive_job late_job;

/* This runs on the writer, and so prolongs its batch. */
static void submit_late_job(struct drive_job *job) {
  lanes_submit(slow_lanes, &late_job);
  usleep(200000);
}

Test(hard_disk, a_write_that_waits_behind_background_work_counts_as_load) {
  struct bed_object o;
  struct peer_reply replies[2];
  start(CONFIG_ON);
  bed_object(&o, "k", ROW_PUT, 1, 100, 2, 2);
  struct peer_request of_client = bed_accept_request(&o), background = of_client;
  background.origin = ORIGIN_BACKGROUND;
  struct drive_job job = {.req = &background, .reply = &replies[0], .done = submit_late_job};
  late_job = (struct drive_job){.req = &of_client, .reply = &replies[1], .done = note_answer};
  cr_assert_eq(lanes_start(TAKE(bed.drive), 2, nullptr, nullptr, &slow_lanes), 0);
  lanes_submit(slow_lanes, &job);
  while (!answered) usleep(1000);
  lanes_retire(slow_lanes, "");
  cr_assert_geq(lanes_drive(slow_lanes)->stats.client_us, 200000);
  cr_assert_eq(slow_lanes->clients, 0);
  lanes_stop(slow_lanes);
  bed_object_free(&o);
}

static void serve_crowd(uint8_t origin) {
  static struct {
    struct drive_job job;
    struct peer_request req;
    struct peer_reply reply;
    uint8_t room[BED_UNIT_BYTES];
  } crowd[CROWD];
  struct drive_lanes *lanes;
  struct list jobs;
  list_init(&jobs);
  start(CONFIG_ON);
  cr_assert_eq(bed_accept_staged(&bed, &big).err, 0);
  for (unsigned i = 0; i < CROWD; i++) {
    struct peer_request *req = &crowd[i].req;
    *req = bed_request(PEER_FETCH, "");
    req->chunk = (struct chunk_request){big.data_id, big.row.profile, i, 8 * UNITS_PER_MIB};
    req->origin = origin;
    req->unit_count = 1;
    req->units[0] = (struct peer_unit){.data = crowd[i].room, .len = BED_UNIT_BYTES};
    crowd[i].job = (struct drive_job){.req = req, .reply = &crowd[i].reply, .done = note_answer};
    list_push_back(&jobs, &crowd[i].job.link);
  }
  cr_assert_eq(lanes_start(TAKE(bed.drive), 2, nullptr, nullptr, &lanes), 0);
  lanes_submit_all(lanes, &jobs);
  lanes_stop(lanes);
  cr_assert_eq(answered, CROWD);
  for (size_t i = 0; i < CROWD; i++) {
    cr_assert(crowd[i].reply.err == 0 && crowd[i].req.units[0].crc == big.crcs[i]);
    cr_assert_arr_eq(crowd[i].room, big.chunk + i * BED_UNIT_BYTES, BED_UNIT_BYTES);
  }
}

Test(hard_disk, a_crowd_is_served_without_reading_ahead) {
  serve_crowd(ORIGIN_CLIENT);
  cr_assert(long_aheads > 0 && long_aheads < CROWD / 2, "only the last ones read ahead");
}

Test(hard_disk, a_rebuild_reads_ahead_in_a_crowd) {
  serve_crowd(ORIGIN_BACKGROUND);
  cr_assert_geq(long_aheads, CROWD);
}

Test(hard_disk, another_disk_is_asked_for_none_of_this) {
  start(CONFIG_OFF);
  cr_assert_eq(bed_accept_staged(&bed, &big).err, 0);
  fetch(0, UNITS_PER_MIB);
  cr_assert(!ahead_to && !drains && !bed.drive->warmer);
}

Test(hard_disk, a_run_that_the_disk_refuses_fails_the_drive) {
  start(CONFIG_ON);
  drain_err = -EIO;
  cr_assert_eq(bed_stage(&bed, &big), ERR_DRIVE_FAILED);
}

/* ---- the warmer ---- */

static bool is_cached(int fd, uint64_t offset) {
  unsigned char resident = 0;
  offset -= offset % (uint64_t)getpagesize();
  void *page = mmap(nullptr, 1, PROT_NONE, MAP_SHARED, fd, (off_t)offset);
  cr_assert(page != MAP_FAILED && mincore(page, 1, &resident) == 0);
  munmap(page, 1);
  return resident & 1;
}

static bool gets_cached(int fd, uint64_t offset) {
  for (unsigned ms = 0; ms < 120000 && !is_cached(fd, offset); ms++) usleep(1000);
  return is_cached(fd, offset);
}

static bool stays_cold(int fd, uint64_t offset) {
  usleep(50000);
  return !is_cached(fd, offset);
}

/* Lengthens the index by three steps that nothing has read. */
static int cold_index(void) {
  char file[128];
  struct stat st;
  snprintf(file, sizeof file, "%s/index/data.mdb", bed.path);
  int fd = open(file, O_RDWR);
  cr_assert(fd >= 0 && fstat(fd, &st) == 0 && (uint64_t)st.st_size < MIB);
  cr_assert_eq(ftruncate(fd, 3 * WARMER_STEP_BYTES), 0);
  cr_assert_eq(posix_fadvise(fd, MIB, MIB, POSIX_FADV_WILLNEED), 0);
  if (!is_cached(fd, MIB) && (usleep(200000) || !is_cached(fd, MIB)))
    cr_skip_test("this file system takes no advice");
  return fd;
}

Test(hard_disk, many_cold_pages_end_the_rest_of_the_warmer) {
  start(CONFIG_OFF);
  const int fd = cold_index();
  cr_assert_eq(ftruncate(fd, 0), 0);
  struct warmer *w = warmer_new(bed.path, UINT64_MAX);
  warmer_step(w, 1000);
  cr_assert_eq(ftruncate(fd, WARMER_STEP_BYTES), 0);
  for (unsigned i = 0; i < 10; i++) warmer_step(w, 2000);
  cr_assert(stays_cold(fd, 0));
  for (unsigned i = 0; i < 10; i++) warmer_step(w, 2000);
  cr_assert(gets_cached(fd, 0));
  warmer_free(w);
  close(fd);
}

Test(hard_disk, the_warmer_keeps_its_pace_and_its_limit) {
  start(CONFIG_OFF);
  const int fd = cold_index();
  struct warmer *w = warmer_new(bed.path, 2 * WARMER_STEP_BYTES);
  warmer_step(w, 1000);
  cr_assert(gets_cached(fd, WARMER_STEP_BYTES - 1));
  warmer_step(w, 999 + WARMER_STEP_MS);
  cr_assert(stays_cold(fd, WARMER_STEP_BYTES));
  warmer_step(w, 1000 + WARMER_STEP_MS);
  cr_assert(gets_cached(fd, 2 * WARMER_STEP_BYTES - 1));
  warmer_step(w, 2000);
  warmer_expect(w, UINT64_MAX);
  cr_assert(stays_cold(fd, 2 * WARMER_STEP_BYTES));
  warmer_free(w);
  close(fd);
}

/* Pages that were evicted look like pages that a slow disk has not delivered yet. */
Test(hard_disk, the_warmer_waits_for_a_slow_disk_but_not_for_ever) {
  start(CONFIG_OFF);
  const int fd = cold_index();
  struct warmer *w = warmer_new(bed.path, UINT64_MAX);
  warmer_step(w, 1000);
  cr_assert(gets_cached(fd, WARMER_STEP_BYTES - 1));
  for (unsigned i = 0; i < 100 && is_cached(fd, WARMER_STEP_BYTES - 1); i++) {
    cr_assert_eq(posix_fadvise(fd, 2 * MIB, 2 * MIB, POSIX_FADV_DONTNEED), 0);
    usleep(10000);
  }
  if (is_cached(fd, WARMER_STEP_BYTES - 1)) cr_skip_test("nothing is evicted here");
  warmer_step(w, 1000 + WARMER_STEP_MS);
  cr_assert(stays_cold(fd, WARMER_STEP_BYTES));
  warmer_step(w, 1000 + WARMER_PATIENCE_MS);
  cr_assert(gets_cached(fd, WARMER_STEP_BYTES));
  warmer_free(w);
  close(fd);
}

static void touch(void *page) {
  (void)*(volatile const uint8_t *)page;
}

Test(hard_disk, a_cold_page_starts_the_warmer) {
  start(CONFIG_ON);
  warmer_free(bed.drive->warmer); /* The start may have used up its pass. */
  bed.drive->warmer = warmer_new(bed.path, UINT64_MAX);
  const int fd = cold_index();
  void *page = mmap(nullptr, 1, PROT_READ, MAP_SHARED, fd, 2 * WARMER_STEP_BYTES);
  cr_assert(page != MAP_FAILED && madvise(page, 1, MADV_RANDOM) == 0);
  cr_assert_not(is_cached(fd, 3 * MIB));
  cr_assert_eq(drive_guarded(bed.drive, touch, page), 0);
  cr_assert(gets_cached(fd, 3 * MIB));
  munmap(page, 1);
  close(fd);
}
