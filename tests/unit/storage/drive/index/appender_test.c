/* appender_test.c: chunks that reader lanes append to segments, on a real drive. */
#include <criterion/criterion.h>

#include "tests/unit/storage/drive/drive_bed.h"

#define OBJECTS 4

static struct bed bed;
static struct bed_object objects[OBJECTS];
static struct store_ops ops;
static const struct store_ops *real;
static atomic_uint syncs;
static int sync_err, write_err; /* for the next call */

static int on_sync(struct store_file *f) {
  const int err = sync_err;
  sync_err = 0;
  syncs++;
  return err < 0 ? err : real->file_sync(f);
}

static int on_write(struct store_file *f, struct iovec *iov, unsigned count, uint64_t offset) {
  const int err = write_err;
  if (err == 0) return real->file_write(f, iov, count, offset);
  write_err = 0;
  iov->iov_len /= 2;
  cr_assert_eq(real->file_write(f, iov, 1, offset), 0);
  return err;
}

static void setup(void) {
  atomic_store(&bed_now_ms, BED_NOW_MS);
  for (unsigned i = 0; i < OBJECTS; i++)
    bed_object(&objects[i], (char[]){(char)('a' + i), 0}, ROW_PUT, 1, 40000, 1 + i, 1 + i);
  bed_start(&bed);
  bed.drive->store->rotates = true;
  real = bed.drive->store->ops;
  ops = *real;
  ops.file_sync = on_sync;
  ops.file_write = on_write;
  bed.drive->store->ops = &ops;
}

static void teardown(void) {
  bed_end(&bed);
  for (unsigned i = 0; i < OBJECTS; i++) bed_object_free(&objects[i]);
}

TestSuite(appender, .init = setup, .fini = teardown);

static struct peer_request staged_accept(unsigned i) {
  struct peer_request req = bed_accept_request(&objects[i]);
  req.unit_count = 0;
  return req;
}

static int seal(unsigned i) {
  const struct peer_request req = staged_accept(i);
  return drive_seal(bed.drive, &req);
}

static struct chunk_name stage_and_seal(unsigned i) {
  cr_assert_eq(bed_stage(&bed, &objects[i]), 0);
  cr_assert_eq(seal(i), 0);
  return stage_find(&bed.drive->stages, &objects[i].data_id, BED_SLOT)->entry->name;
}

static int apply(unsigned i) {
  const struct peer_request req = staged_accept(i);
  int err = bed_apply(&bed, &req).err;
  drive_collect_appended(bed.drive);
  return err;
}

static void drop(unsigned i) {
  struct peer_request req = bed_request(PEER_DROP, objects[i].key);
  struct peer_reply reply;
  req.chunk.data_id = objects[i].data_id;
  drive_stage(bed.drive, &req, &reply);
  drive_collect_appended(bed.drive);
}

static void delete_and_collect(unsigned i) {
  struct bed_object tomb;
  bed_object(&tomb, objects[i].key, ROW_TOMB, 2, 0, 100 + i, 0);
  cr_assert_eq(bed_accept(&bed, &tomb).err, 0);
  bed_commit(&bed, tomb.key, 2, 0);
  bed_gc(&bed);
  bed_now_ms += 3 * BED_TRASH_MS;
  bed_gc(&bed);
  bed_object_free(&tomb);
}

static bool is_hole(const struct chunk_name *entry) {
  struct store_file *file;
  uint64_t size;
  cr_assert_eq(real->file_open(bed.drive->store, entry, &file, &size), 0);
  const bool hole = real->file_seek_data(file, entry->offset) >= entry->offset + entry->span;
  store_file_close(file);
  return hole;
}

Test(appender, chunks_that_end_together_share_one_file_and_one_sync) {
  struct peer_reply reply;
  for (unsigned i = 0; i < OBJECTS; i++) stage_and_seal(i);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  for (unsigned i = 0; i < OBJECTS; i++) {
    const struct peer_request req = staged_accept(i);
    drive_batch_apply(bed.drive, &req, &reply);
  }
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  cr_assert(syncs == 1 && bed_files(&bed) == 1);
  bed_reopen(&bed);
  for (unsigned i = 0; i < OBJECTS; i++) cr_assert_eq(bed_fetch(&bed, &objects[i]), 0);
}

Test(appender, space_returns_after_a_drop_and_after_a_delete) {
  const struct chunk_name first = stage_and_seal(0), second = stage_and_seal(1);
  stage_and_seal(2);
  cr_assert_eq(apply(0), 0);
  drop(1);
  cr_assert(is_hole(&second) && !is_hole(&first));
  delete_and_collect(0);
  cr_assert(is_hole(&first), "the segment stays for the pending entry");
  cr_assert_eq(apply(2), 0);
  cr_assert_eq(bed_fetch(&bed, &objects[2]), 0);
  delete_and_collect(2);
  cr_assert_eq(bed_files(&bed), 0);
  stage_and_seal(3);
  drop(3);
  cr_assert_eq(bed_files(&bed), 0);
  cr_assert(list_empty(&bed.drive->appender.segments));
}

/* The kernel reports a lost page only once, so a second sync would succeed. */
Test(appender, a_failed_sync_voids_the_entries_of_later_batches_too) {
  struct peer_request carried = bed_accept_request(&objects[2]);
  struct peer_reply reply;
  carried.to_segment = true;
  stage_and_seal(0);
  stage_and_seal(1);
  struct pending_entry *entry = drive_append(bed.drive, &carried);
  cr_assert_not_null(entry);
  sync_err = ERR_NO_SPACE;
  cr_assert_eq(apply(0), ERR_NO_SPACE);
  cr_assert_eq(apply(0), ERR_NO_CHUNK);
  cr_assert_eq(apply(1), ERR_NO_CHUNK);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  drive_batch_apply_appended(bed.drive, &carried, entry, &reply);
  cr_assert(drive_batch_commit(bed.drive) == 0 && reply.err == 0 && !entry->recorded);
  pending_entry_release(entry);
  drive_collect_appended(bed.drive);
  cr_assert_eq(bed_fetch(&bed, &objects[2]), 0, "the writer has appended it again");
  cr_assert_eq(bed_files(&bed), 1);
}

Test(appender, a_chunk_stays_a_file_if_the_disk_has_no_room_for_its_copy) {
  cr_assert_eq(bed_stage(&bed, &objects[0]), 0);
  write_err = ERR_NO_SPACE;
  cr_assert(seal(0) == 0 && apply(0) == 0);
  cr_assert(bed_fetch(&bed, &objects[0]) == 0 && bed_files(&bed) == 1);
}

static int punch_without_space(struct store_file *f, uint64_t offset, uint64_t len) {
  return -ENOSPC;
}

static int punch_unsupported(struct store_file *f, uint64_t offset, uint64_t len) {
  return -EOPNOTSUPP;
}

Test(appender, a_disk_that_was_full_appends_again) {
  ops.file_punch = punch_without_space;
  cr_assert_eq(bed_accept_staged(&bed, &objects[0]).err, 0);
  ops.file_punch = real->file_punch;
  for (unsigned i = 1; i < OBJECTS; i++) cr_assert_eq(bed_accept_staged(&bed, &objects[i]).err, 0);
  cr_assert_eq(bed_files(&bed), 1);
}

Test(appender, chunks_share_no_file_where_holes_are_unsupported) {
  ops.file_punch = punch_unsupported;
  for (unsigned i = 0; i < OBJECTS; i++) cr_assert_eq(bed_accept_staged(&bed, &objects[i]).err, 0);
  cr_assert_eq(bed_files(&bed), OBJECTS);
}

Test(appender, a_write_error_fails_the_drive) {
  cr_assert_eq(bed_stage(&bed, &objects[0]), 0);
  write_err = -EIO;
  cr_assert_eq(seal(0), ERR_DRIVE_FAILED);
}

Test(appender, a_staged_file_that_has_lost_a_page_is_not_copied) {
  cr_assert_eq(bed_stage(&bed, &objects[0]), 0);
  struct stage *stage = stage_find(&bed.drive->stages, &objects[0].data_id, BED_SLOT);
  cr_assert_eq(real->file_punch(stage->file, CHUNK_HEADER_BYTES, BED_UNIT_BYTES), 0);
  sync_err = -EIO;
  cr_assert_eq(seal(0), ERR_DRIVE_FAILED);
}

Test(appender, a_removed_segment_takes_no_entry_and_acknowledges_none) {
  const struct chunk_name entry = stage_and_seal(0);
  cr_assert_eq(real->file_unlink(bed.drive->store, &entry), 0);
  cr_assert_eq(bed_accept_staged(&bed, &objects[1]).err, 0);
  cr_assert_eq(bed_fetch(&bed, &objects[1]), 0);
  cr_assert_lt(apply(0), 0);
}

Test(appender, chunks_wait_in_memory_up_to_its_limit_and_then_in_files) {
  struct stage_memory *memory = &bed.drive->stages.memory;
  memory->block_count = 2;
  for (unsigned i = 0; i < 3; i++) cr_assert_eq(bed_stage(&bed, &objects[i]), 0);
  cr_assert_eq(bed_files(&bed), 1);
  bed_now_ms += STAGE_MEMORY_IDLE_MS;
  drop(0);
  cr_assert(bed_stage(&bed, &objects[3]) == 0 && bed_files(&bed) == 1);
  for (unsigned i = 1; i < OBJECTS; i++) cr_assert(seal(i) == 0 && apply(i) == 0);
  bed_now_ms += STAGE_MEMORY_IDLE_MS;
  drive_collect_appended(bed.drive);
  cr_assert_null(memory->map);
  bed_reopen(&bed);
  for (unsigned i = 1; i < OBJECTS; i++) cr_assert_eq(bed_fetch(&bed, &objects[i]), 0);
}

Test(appender, a_chunk_that_outgrows_the_memory_keeps_its_bytes) {
  bed.drive->stages.memory.block_count = 2;
  for (unsigned i = 0; i < 2; i++) {
    bed_object_free(&objects[i]);
    bed_object(&objects[i], i ? "b" : "a", ROW_PUT, 1, (3 + 2 * i) * 1000001, 1 + i, 1 + i);
    stage_and_seal(i);
    cr_assert(apply(i) == 0 && bed_fetch(&bed, &objects[i]) == 0);
    cr_assert(!bed.drive->stages.memory.taken && bed_files(&bed) == 1);
  }
}

static int edit_without_descriptor(struct store *s, const struct chunk_name *name,
                                   struct store_file **ret_file, uint64_t *ret_size) {
  return -EMFILE;
}

Test(appender, a_chunk_in_memory_becomes_a_synced_file_if_no_segment_takes_it) {
  bed.drive->stages.memory.block_count = 1;
  cr_assert_eq(bed_stage(&bed, &objects[0]), 0);
  ops.file_edit = edit_without_descriptor;
  write_err = -ENOMEM;
  cr_assert_eq(seal(0), -ENOMEM);
  cr_assert(seal(0) == 0 && syncs == 1 && apply(0) == 0);
  cr_assert_eq(bed_fetch(&bed, &objects[0]), 0);
}

static void object_resize(unsigned i, const char *key, size_t chunk_bytes) {
  bed_object_free(&objects[i]);
  bed_object(&objects[i], key, ROW_PUT, 1, 4 * chunk_bytes, 1 + i, 1 + i);
}

/* Only the head takes these chunks into a second block. */
static void learn_usual_head(void) {
  bed.drive->stages.memory.block_count = 2;
  bed.drive->direct_writes = true;
  for (unsigned i = 0; i < OBJECTS; i++)
    object_resize(i, (char[]){(char)('a' + i), 0}, STAGE_BLOCK_BYTES - 64);
  for (unsigned i = 0; i < 2; i++) {
    stage_and_seal(i);
    cr_assert_eq(apply(i), 0);
  }
}

Test(appender, only_a_chunk_with_an_unusual_head_is_copied_again) {
  learn_usual_head();
  object_resize(2, "longer", STAGE_BLOCK_BYTES + 1000);
  for (unsigned i = 2; i < OBJECTS; i++) {
    free(TAKE(bed.drive->appender.buffers[0].data));
    stage_and_seal(i);
    cr_assert_eq(bed.drive->appender.buffers[0].data != nullptr, i == 2);
    cr_assert_eq(apply(i), 0);
  }
  const uint8_t *second_block = bed.drive->stages.memory.map + STAGE_BLOCK_BYTES;
  for (size_t at = bed.drive->stages.memory.usual_head_bytes - 64; at < SEGMENT_BLOCK_BYTES; at++)
    if (second_block[at]) cr_assert_fail("the padding has bytes of another chunk");
  bed_reopen(&bed);
  for (unsigned i = 0; i < OBJECTS; i++) cr_assert_eq(bed_fetch(&bed, &objects[i]), 0);
}

Test(appender, a_chunk_keeps_its_bytes_if_the_write_from_its_blocks_fails) {
  learn_usual_head();
  cr_assert_eq(bed_stage(&bed, &objects[2]), 0);
  write_err = -ENOMEM;
  cr_assert(seal(2) == 0 && apply(2) == 0 && bed_files(&bed) == 2);
  bed_reopen(&bed);
  for (unsigned i = 0; i < 3; i++) cr_assert_eq(bed_fetch(&bed, &objects[i]), 0);
}

Test(appender, an_idle_drive_keeps_no_buffer) {
  stage_and_seal(0);
  bed_now_ms += 1000;
  drive_collect_appended(bed.drive);
  cr_assert_null(bed.drive->appender.buffers[0].data);
}
