/* segment_test.c: segments on a real drive, whose power is cut or whose disk fills at each step. */
/* mark.slow */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "storage/drive/store/store_files.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define OBJECTS 6
#define SPAN 12288 /* of each object's entry; a segment takes four */

static struct bed bed;
static struct bed_object objects[OBJECTS];
static bool promised[OBJECTS]; /* acknowledged, and not deleted since */
static bool gathers;
static uint64_t free_bytes = 1u << 30;

/* ---- a store that knows what is durable ---- */

static struct store_ops ops;
static const struct store_ops *real;
static struct {
  char trace[128];
  unsigned steps, fault_at;
  bool fills; /* one call finds the disk full; otherwise the power goes */
  unsigned count;
  struct written {
    struct chunk_name name;
    uint64_t len, synced;
    bool named;
  } files[16]; /* Only the newest is written to. */
} disk;

static int step(char letter) {
  cr_assert_lt(disk.steps, sizeof disk.trace - 1);
  disk.trace[disk.steps++] = letter;
  if (disk.fills) return disk.steps == disk.fault_at && strchr("nwsc", letter) ? ERR_NO_SPACE : 0;
  return disk.fault_at && disk.steps >= disk.fault_at ? -EIO : 0;
}

static int on_create(struct store *s, const struct chunk_name *name, struct store_file **ret) {
  int err = step('n');
  if (err < 0) return err;
  disk.files[disk.count++].name = *name;
  return real->file_create(s, name, ret);
}

/* A write that fails leaves a part: an entry's head and first unit, or half of those gathered. */
static int on_write(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  int err = step('w');
  if (count == 1) {
    disk.files[disk.count - 1].len = offset + iov->iov_len;
    if (err < 0) iov->iov_len /= 2;
    cr_assert_eq(real->file_write(f, iov, 1, offset), 0);
    return err;
  }
  disk.files[disk.count - 1].len = offset + SPAN;
  cr_assert_eq(real->file_write(f, iov, err < 0 ? 2 : count, offset), 0);
  return err;
}

static int on_sync(struct store_file *f) {
  int err = step('s');
  if (err == 0) disk.files[disk.count - 1].synced = disk.files[disk.count - 1].len;
  return err;
}

static int on_dir_sync(struct store *s, unsigned dir) {
  int err = step('d');
  for (unsigned i = 0; err == 0 && i < disk.count; i++)
    if (chunk_name_dir(&disk.files[i].name) == dir) disk.files[i].named = true;
  return err;
}

static int on_commit(struct store_txn *txn) {
  int err = step('c');
  if (err < 0) real->abort(txn);
  return err < 0 ? err : real->commit(txn);
}

static int on_punch(struct store_file *f, uint64_t offset, uint64_t len) {
  return step('h') < 0 ? -EIO : real->file_punch(f, offset, len);
}

static int on_punch_lost(struct store_file *f, uint64_t offset, uint64_t len) {
  return 0;
}

static int on_unlink(struct store *s, const struct chunk_name *name) {
  return step('u') < 0 ? -EIO : real->file_unlink(s, name);
}

static int on_space(struct store *s, struct store_space *ret_space) {
  int err = real->space(s, ret_space);
  ret_space->free_bytes = free_bytes;
  return err;
}

static void setup(void) {
  atomic_store(&bed_now_ms, BED_NOW_MS);
  memset(&disk, 0, sizeof disk);
  memset(promised, 0, sizeof promised);
  for (unsigned i = 0; i < OBJECTS; i++)
    bed_object(&objects[i], (char[]){(char)('a' + i), 0}, ROW_PUT, 1, 40000, 1 + i, 1 + i);
  bed_start(&bed);
  bed.drive->segment.bytes_max = 4 * SPAN;
  bed.drive->direct_writes = gathers;
  real = bed.drive->store->ops;
  ops = *real;
  ops.file_create = on_create;
  ops.file_write = on_write;
  ops.file_sync = on_sync;
  ops.dir_sync = on_dir_sync;
  ops.commit = on_commit;
  ops.file_punch = on_punch;
  ops.file_unlink = on_unlink;
  ops.space = on_space;
  bed.drive->store->ops = &ops;
}

static void teardown(void) {
  bed_end(&bed);
  for (unsigned i = 0; i < OBJECTS; i++) bed_object_free(&objects[i]);
}

TestSuite(segment, .init = setup, .fini = teardown);

static void gather(void) {
  bed.drive->direct_writes = gathers = true;
}

static const char *path_of(const struct written *f) {
  static char path[160];
  char name[CHUNK_NAME_BYTES_MAX];
  chunk_name_print(&f->name, name);
  snprintf(path, sizeof path, "%s/data/%02x/%s", bed.path, chunk_name_dir(&f->name), name);
  return path;
}

/* ---- requests ---- */

static void append(unsigned from, unsigned to) {
  struct peer_reply replies[OBJECTS];
  if (drive_batch_begin(bed.drive) < 0) return;
  for (unsigned i = from; i < to; i++) {
    struct peer_request req = bed_accept_request(&objects[i]);
    req.to_segment = true;
    drive_batch_apply(bed.drive, &req, &replies[i]);
  }
  if (drive_batch_commit(bed.drive) < 0) return;
  for (unsigned i = from; i < to; i++) promised[i] |= replies[i].err == 0;
}

static void erase(unsigned from, unsigned to) {
  if (drive_batch_begin(bed.drive) < 0) return;
  for (unsigned i = from; i < to; i++) {
    struct bed_object tomb;
    struct peer_reply reply;
    bed_object(&tomb, objects[i].key, ROW_TOMB, 2, 0, 50 + i, 0);
    struct peer_request req = bed_accept_request(&tomb);
    drive_batch_apply(bed.drive, &req, &reply);
    req = bed_request(PEER_COMMIT, tomb.key);
    req.ver = bed_ver(2);
    drive_batch_apply(bed.drive, &req, &reply);
    bed_object_free(&tomb);
    promised[i] = false;
  }
  if (drive_batch_commit(bed.drive) < 0) return;
  bed_gc(&bed);
  atomic_fetch_add(&bed_now_ms, 2 * BED_TRASH_MS);
  bed_gc(&bed);
}

/* Begins a segment, runs over its end, replaces an entry, makes a hole and empties the segment. */
static void story(void) {
  append(0, 2);
  append(2, 6);
  append(3, 4);
  erase(1, 3);
  erase(0, 1);
}

static bool count_data(void *arg, const struct chunk_name *name) {
  uint64_t size, *bytes = arg, before = *bytes;
  struct store_file *f;
  cr_assert_eq(real->file_open(bed.drive->store, name, &f, &size), 0);
  for (uint64_t at = 0; at < size; at += SEGMENT_BLOCK_BYTES)
    if (real->file_seek_data(f, at) == at) *bytes += SEGMENT_BLOCK_BYTES;
  store_file_close(f);
  cr_assert_gt(*bytes, before, "an empty segment after %s", disk.trace);
  return true;
}

/* What was promised is there, every chunk is whole or absent, and nothing else takes space. */
static unsigned check(void) {
  uint64_t bytes = 0;
  unsigned live = 0;
  cr_assert_eq(real->file_list(bed.drive->store, count_data, &bytes), 0);
  for (unsigned i = 0; i < OBJECTS; i++) {
    int err = bed_fetch(&bed, &objects[i]);
    cr_assert(err == 0 || (err == ERR_NO_CHUNK && !promised[i]), "%u after %s", i, disk.trace);
    live += err == 0;
  }
  cr_assert_eq(bytes, (uint64_t)live * SPAN, "step %u of %s", disk.fault_at, disk.trace);
  return live;
}

/* ---- the tests ---- */

Test(segment, a_batch_has_one_sync_and_neighbours_make_one_hole) {
  append(0, 2);
  append(2, 4);
  cr_assert_str_eq(disk.trace, "nhwwsdcwwsc");
  erase(1, 3);
  cr_assert_str_eq(strchr(disk.trace + 2, 'h'), "h");
  cr_assert_eq(check(), 2);
}

Test(segment, gathered_entries_share_a_write_unless_the_disk_is_nearly_full) {
  gather();
  append(0, 2);
  cr_assert_str_eq(disk.trace, "nhwsdc");
  free_bytes = 1u << 20;
  append(2, 4);
  cr_assert_str_eq(disk.trace, "nhwsdcwwsc");
  cr_assert_eq(check(), 4);
}

Test(segment, after_a_refused_write_entries_go_singly_until_one_fits) {
  gather();
  disk.fills = true;
  disk.fault_at = 3;
  append(0, 2);
  cr_assert_not(promised[0] || promised[1]);
  unsigned from = disk.steps;
  disk.fault_at = from + 3;
  append(0, 4);
  cr_assert(!promised[0] && promised[1] && promised[2] && promised[3], "%s", disk.trace);
  cr_assert(strstr(disk.trace + from, "nhwwsd"), "%s", disk.trace); /* one alone, two together */
  cr_assert_eq(check(), 3);
}

Test(segment, gathered_entries_keep_their_place_beside_a_full_buffer_and_single_writes) {
  enum { COUNT = 20, SINGLE = 18 }; /* The buffer takes 15. */
  static struct bed_object many[COUNT];
  gather();
  bed.drive->segment.bytes_max = UINT32_MAX;
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  for (unsigned i = 0; i < COUNT; i++) {
    struct peer_reply reply;
    bed_object(&many[i], (char[]){(char)('A' + i), 0}, ROW_PUT, 1, 256u << 10, 100 + i, 100 + i);
    struct peer_request req = bed_accept_request(&many[i]);
    req.to_segment = true;
    free_bytes = i == SINGLE ? 1u << 20 : 1u << 30;
    drive_batch_apply(bed.drive, &req, &reply);
    cr_assert_eq(reply.err, 0);
  }
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  cr_assert_str_eq(disk.trace, "nhwwwwsdc");
  for (unsigned i = 0; i < COUNT; i++) {
    cr_assert_eq(bed_fetch(&bed, &many[i]), 0, "%u", i);
    bed_object_free(&many[i]);
  }
}

static void cut_at_every_step(void) {
  enum { KEPT, LOST, TORN, ENDS };
  story();
  cr_assert(check() == 3 && bed_files(&bed) == 1);
  for (unsigned cut = 0, cuts = ENDS * disk.steps; cut < cuts; cut++) {
    teardown();
    setup();
    disk.fault_at = 1 + cut / ENDS;
    story();
    drive_close(TAKE(bed.drive));
    for (const struct written *f = disk.files; f < disk.files + disk.count; f++) {
      if (cut % ENDS == KEPT || access(path_of(f), F_OK) != 0) continue;
      uint64_t len = cut % ENDS == TORN ? MIN(f->synced + 5000, f->len) : f->synced;
      cr_assert_eq(truncate(path_of(f), (off_t)len), 0);
      if (cut % ENDS == LOST && !f->named) unlink(path_of(f));
    }
    bed_reopen(&bed);
    check();
    append(5, 6);
    cr_assert(promised[5] && check() > 0);
  }
}

Test(segment, the_power_goes_at_every_step) {
  cut_at_every_step();
}

Test(segment, the_power_goes_at_every_step_of_gathered_entries) {
  gather();
  cut_at_every_step();
}

static void fill_at_every_step(void) {
  story();
  for (unsigned at = disk.steps; at > 0; at--) {
    teardown();
    setup();
    disk.fills = true;
    disk.fault_at = at;
    story();
    cr_assert_not(drive_failed(bed.drive));
    check();
  }
}

Test(segment, the_disk_is_full_at_every_step) {
  fill_at_every_step();
}

Test(segment, the_disk_is_full_at_every_step_of_gathered_entries) {
  gather();
  fill_at_every_step();
}

static int no_punch(struct store_file *f, uint64_t offset, uint64_t len) {
  return -EOPNOTSUPP;
}

Test(segment, space_comes_back_without_holes) {
  ops.file_punch = no_punch;
  story();
  cr_assert(check() == 3 && bed_files(&bed) == 3);
}

static int punch_when_full(struct store_file *f, uint64_t offset, uint64_t len) {
  ops.file_punch = on_punch;
  return -ENOSPC;
}

Test(segment, a_refused_hole_is_made_with_the_next) {
  append(0, 4);
  ops.file_punch = punch_when_full;
  erase(0, 1);
  erase(2, 3);
  cr_assert_eq(check(), 2);
}

static int edit_without_descriptors(struct store *s, const struct chunk_name *name,
                                    struct store_file **ret_file, uint64_t *ret_size) {
  ops.file_edit = real->file_edit;
  return -EMFILE;
}

Test(segment, a_hole_that_found_no_descriptor_is_made_with_the_next) {
  append(0, 4);
  ops.file_edit = edit_without_descriptors;
  erase(0, 1);
  erase(2, 3);
  cr_assert_eq(check(), 2);
}

Test(segment, a_removed_or_cut_segment_takes_no_more) {
  append(0, 1);
  cr_assert_eq(unlink(path_of(&disk.files[0])), 0);
  append(1, 2);
  cr_assert_eq(truncate(path_of(&disk.files[1]), 100), 0);
  append(0, 3);
  cr_assert(check() == 3 && bed_files(&bed) == 1);
}

static int read_too_late(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  ops.file_read = real->file_read;
  append(0, 1);
  return real->file_read(f, iov, count, offset);
}

Test(segment, a_reader_follows_an_entry_that_is_replaced_under_it) {
  append(0, 2);
  for (unsigned cached = 0; cached < 2; cached++) {
    ops.file_read = read_too_late;
    cr_assert_eq(bed_fetch(&bed, &objects[0]), 0);
  }
}

Test(segment, a_damaged_extent_makes_no_hole) {
  struct index_key k = {0};
  struct slice v;
  append(0, 3);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  cr_assert_eq(keys_seek(bed.drive->batch.txn, STORE_EXTENT, &k, &v), 0);
  cr_assert_eq(batch_put(bed.drive, STORE_EXTENT, index_key_slice(&k), SLICE_LIT("\0\0\x10\0none")),
               0);
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  bed_reopen(&bed);
  cr_assert_eq(check(), 3);
}

Test(segment, a_new_index_finds_the_entries_behind_a_hole_and_a_damaged_head) {
  struct drive_error error;
  append(0, 6);
  erase(0, 1);
  drive_close(TAKE(bed.drive));
  FILE *f = fopen(path_of(&disk.files[0]), "r+b");
  cr_assert(f && fseek(f, SPAN + 21, SEEK_SET) == 0 && fputc(1, f) == 1 && fclose(f) == 0);
  promised[1] = false;
  cr_assert_eq(drive_index_renew(&bed.opt, "cluster demo\n", SLICE_LIT("slots"), &error), 0);
  bed_reopen(&bed);
  cr_assert_eq(check(), 4);
}

/* A new index counts its boots from one again, so an old segment can be of the same boot. */
Test(segment, the_sweep_makes_holes_after_the_boot_counter_went_back) {
  append(0, 2);
  ops.file_punch = on_punch_lost;
  erase(0, 1);
  struct store_txn *txn;
  const uint8_t zero[8] = {0};
  cr_assert_eq(store_begin(bed.drive->store, true, &txn), 0);
  cr_assert_eq(store_put(txn, STORE_SYS, SLICE_LIT(SYS_BOOT), slice_of(zero, sizeof zero)), 0);
  cr_assert_eq(store_commit(txn), 0);
  bed_reopen(&bed);
  cr_assert_eq(check(), 1);
}
