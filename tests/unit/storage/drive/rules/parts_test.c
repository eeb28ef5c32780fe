/* parts_test.c: when a drive lets go of an upload's parts, and when it does not
 * (docs/internals/multipart.md). */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/protocol/maintain.h"
#include "storage/protocol/upload_key.h"
#include "storage/protocol/usage.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define SIZE 3000
#define FILE_SIZE 100000 /* too large to stand in the index */
#define PARTITION 77     /* of bed_request */

static struct bed bed;
static struct id128 upload;

static void setup(void) {
  atomic_store(&bed_now_ms, BED_NOW_MS);
  struct id128 data_id = bed_id(500); /* of the object */
  upload = upload_of_data(&data_id);
  bed_start(&bed);
}
static void teardown(void) {
  bed_end(&bed);
}
TestSuite(parts, .init = setup, .fini = teardown);

static struct id128 bucket_of(enum key_space space) {
  struct id128 id = bed_id(1);
  return space_uuid(&id, space);
}

/* Makes a row of bed_object one of this bucket's; `attr` may be NULL. */
static void encode(struct bed_object *o, enum key_space space, const char *attr) {
  struct attr attrs[1] = {{.name = slice_str(attr ? attr : "a"), .value = SLICE_LIT("")}};
  free(o->bytes);
  o->bucket = bucket_of(space);
  cr_assert_eq(row_encode(&o->row, attrs, attr != nullptr, &o->bucket, slice_str(o->key), &o->bytes,
                          &o->len),
               0);
}

static int commit(const struct bed_object *o) {
  struct peer_request req = bed_request(PEER_COMMIT, o->key);
  req.bucket = o->bucket;
  req.ver = o->row.ver;
  req.commit.of_mark = o->row.kind == ROW_KILLED;
  return bed_apply(&bed, &req).err;
}

/* ---- parts ---- */

static void part(struct bed_object *o, const struct id128 *of, unsigned number, unsigned ver,
                 uint64_t size) {
  uint8_t key[PART_KEY_LEN];
  char text[PART_KEY_LEN + 1];
  part_key(PARTITION, of, number, key);
  snprintf(text, sizeof text, "%.*s", (int)sizeof key, (const char *)key);
  bed_object(o, text, ROW_PUT, ver, size, 20000 + number * 100 + ver, 100000 + number * 100 + ver);
  o->row.keep = true;
  o->row.op_id = version_as_id(&o->row.ver);
  encode(o, SPACE_PARTS, nullptr);
}

static int put_part_of(const struct id128 *of, unsigned number, unsigned ver) {
  struct bed_object o;
  part(&o, of, number, ver, SIZE);
  int err = bed_accept(&bed, &o).err;
  if (err == 0) err = commit(&o);
  bed_object_free(&o);
  return err;
}

static void put_parts(unsigned count) {
  for (unsigned i = 1; i <= count; i++) cr_assert_eq(put_part_of(&upload, i, 1), 0);
}

static unsigned parts_left_of(const struct id128 *of) {
  struct peer_request req = bed_request(PEER_LIST, "");
  struct peer_reply reply;
  struct peer_list pages;
  struct peer_list_entry e;
  uint8_t prefix[PARTS_PREFIX_LEN];
  unsigned count = 0;
  parts_prefix(PARTITION, of, prefix);
  req.bucket = bucket_of(SPACE_PARTS);
  req.list.prefix = slice_of(prefix, sizeof prefix);
  req.list.versions = true;
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_list_open(slice_of(reply.body, reply.body_len), &pages), 0);
  while (peer_list_next(&pages, &e) > 0) count += e.corrupt ? 1 : e.row_count;
  free(reply.body);
  return count;
}

static unsigned parts_left(void) {
  bed_gc(&bed);
  return parts_left_of(&upload);
}

static bool part_has_chunk(unsigned number, unsigned ver) {
  struct bed_object o;
  part(&o, &upload, number, ver, SIZE);
  int err = bed_fetch(&bed, &o);
  bed_object_free(&o);
  return err == 0;
}

/* ---- the register ---- */

static void register_row(struct bed_object *o, unsigned kind, unsigned ver, const char *attr) {
  uint8_t key[KEY_BYTES_MAX];
  char text[KEY_BYTES_MAX + 1];
  size_t len = upload_key(SLICE_LIT("k"), &upload, key);
  snprintf(text, sizeof text, "%.*s", (int)len, (const char *)key);
  bed_object(o, text, kind, ver, 0, 700 + ver, 0);
  encode(o, SPACE_UPLOADS, attr);
}

static void put_register(unsigned kind, unsigned ver, const char *attr) {
  struct bed_object o;
  register_row(&o, kind, ver, attr);
  cr_assert_eq(bed_accept(&bed, &o).err, 0);
  cr_assert_eq(commit(&o), 0);
  bed_object_free(&o);
}

/* The register's tombstone once the version first proposed at `first` has become the object. */
static void put_done(unsigned ver, unsigned first, const char *kept) {
  struct version named = bed_ver(first);
  struct id128 id = version_as_id(&named);
  char text[ID128_HEX_LEN + 1];
  id128_hex(&id, text);
  struct attr attrs[] = {{SLICE_LIT(UPLOAD_FIRST_ATTR), slice_str(text)},
                         {SLICE_LIT(UPLOAD_DONE_ATTR), slice_str(kept)}};
  struct bed_object o;
  register_row(&o, ROW_TOMB, ver, nullptr);
  free(o.bytes);
  cr_assert_eq(row_encode(&o.row, attrs, 2, &o.bucket, slice_str(o.key), &o.bytes, &o.len), 0);
  cr_assert_eq(bed_accept(&bed, &o).err, 0);
  cr_assert_eq(commit(&o), 0);
  bed_object_free(&o);
}

/* ---- the object ---- */

/* The version first proposed at `op`; ROW_KILLED: its mark. */
static void object_row(struct bed_object *o, unsigned kind, unsigned ver, unsigned op) {
  struct version named = bed_ver(op);
  bed_object(o, "k", kind == ROW_KILLED ? ROW_TOMB : kind, ver, SIZE, 1, 500);
  o->row.op_id = version_as_id(&named);
  if (kind == ROW_PUT) o->row.manifest_len = SIZE; /* as long as what stands under the data id */
  if (kind == ROW_KILLED) o->row = row_killed(&o->row.op_id, false, 1);
  encode(o, SPACE_OBJECTS, nullptr);
}

static int accept_object(unsigned kind, unsigned ver, unsigned op) {
  struct bed_object o;
  object_row(&o, kind, ver, op);
  int err = bed_accept(&bed, &o).err;
  bed_object_free(&o);
  return err;
}

static void choose_object(unsigned kind, unsigned ver, unsigned op) {
  struct bed_object o;
  object_row(&o, kind, ver, op);
  cr_assert_eq(bed_accept(&bed, &o).err, 0);
  cr_assert_eq(commit(&o), 0);
  bed_object_free(&o);
}

static struct peer_reply object_request(enum peer_verb verb, unsigned ver) {
  struct peer_request req = bed_request(verb, "k");
  req.bucket = bucket_of(SPACE_OBJECTS);
  req.ver = bed_ver(ver);
  struct peer_reply reply = bed_apply(&bed, &req);
  free(reply.body);
  return reply;
}

static uint64_t bytes_counted(void) {
  static const uint8_t all[PARTITIONS_USUAL];
  const struct id128 bucket = bucket_of(SPACE_OBJECTS);
  struct peer_request req = bed_request(PEER_WORK, "");
  struct peer_reply reply;
  req.work.list = WORK_USAGE;
  req.work.buckets = slice_of(&bucket, sizeof bucket);
  req.work.slots = slice_of(all, sizeof all);
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  struct byte_reader r = byte_reader_of(slice_of(reply.body, reply.body_len));
  cr_assert(!(get_u8(&r) & USAGE_COUNTING));
  const uint64_t bytes = peer_usage_get(&r).counted.bytes;
  free(reply.body);
  return bytes;
}

/* ---- they go ---- */

Test(parts, they_take_no_quota_while_they_wait_to_be_dropped) {
  const uint64_t bytes = UINT64_C(70) * SIZE;
  put_parts(70);
  choose_object(ROW_PUT, 2, 2);
  choose_object(ROW_PUT, 3, 2);
  cr_assert_eq(bytes_counted(), bytes, "the newer row still names them");
  bed_gc(&bed);
  choose_object(ROW_TOMB, 4, 4);
  cr_assert_eq(parts_left_of(&upload), 70);
  for (unsigned step = 0; step < 5; step++) {
    cr_assert_eq(bytes_counted(), 0, "step %u", step);
    cr_assert_eq(drive_batch_begin(bed.drive), 0);
    cr_assert_eq(drive_batch_commit(bed.drive), 0);
  }
  cr_assert_eq(parts_left(), 0);
  cr_assert_eq(bytes_counted(), 0);
}

Test(parts, an_aborted_upload_lets_them_go) {
  struct id128 before = upload, behind = upload;
  before.bytes[11]--;
  behind.bytes[11]++;
  put_register(ROW_PUT, 1, nullptr);
  put_parts(3);
  cr_assert_eq(put_part_of(&upload, 2, 2), 0); /* again: both stay */
  cr_assert_eq(put_part_of(&before, 4, 1), 0);
  cr_assert_eq(put_part_of(&behind, 5, 1), 0);
  cr_assert_eq(parts_left(), 4);

  struct bed_object tomb;
  register_row(&tomb, ROW_TOMB, 5, nullptr);
  cr_assert_eq(bed_accept(&bed, &tomb).err, 0);
  cr_assert_eq(parts_left(), 4, "the drive does not know yet that it is chosen");
  cr_assert_eq(commit(&tomb), 0);
  cr_assert_eq(parts_left(), 0);
  bed_object_free(&tomb);

  cr_assert(part_has_chunk(1, 1), "trash waits for readers");
  atomic_store(&bed_now_ms, BED_NOW_MS + 2 * BED_TRASH_MS);
  bed_gc(&bed);
  cr_assert(!part_has_chunk(1, 1) && !part_has_chunk(2, 1) && !part_has_chunk(2, 2));
  cr_assert(part_has_chunk(4, 1) && part_has_chunk(5, 1));
  cr_assert_eq(parts_left_of(&before), 1);
  cr_assert_eq(parts_left_of(&behind), 1);
}

/* A GET goes through the parts one after the other: those to come are as much in use as the one
 * that is read. */
Test(parts, trash_waits_for_a_get_that_will_come_to_them) {
  struct bed_object first, tomb;
  part(&first, &upload, 1, 1, SIZE);
  put_register(ROW_PUT, 1, nullptr);
  put_parts(3);
  register_row(&tomb, ROW_TOMB, 5, nullptr);
  cr_assert_eq(bed_accept(&bed, &tomb).err, 0);
  cr_assert_eq(commit(&tomb), 0);
  cr_assert_eq(parts_left(), 0);
  for (int i = 0; i < 3; i++) { /* a slow client: three times the delay */
    atomic_fetch_add(&bed_now_ms, BED_TRASH_MS - 1000);
    cr_assert_eq(bed_fetch_for(&bed, &first, slice_of(upload.bytes, 16)), 0, "turn %d", i);
    atomic_fetch_add(&bed_now_ms, 1000);
    bed_leap_ms += BED_YEAR_MS; /* A leap of the wall clock does not age the last read. */
    bed_gc(&bed);
  }
  cr_assert(part_has_chunk(2, 1) && part_has_chunk(3, 1));
  atomic_fetch_add(&bed_now_ms, 2 * BED_TRASH_MS);
  bed_gc(&bed);
  cr_assert(!part_has_chunk(2, 1) && !part_has_chunk(3, 1));
  bed_object_free(&first);
  bed_object_free(&tomb);
}

Test(parts, an_abort_whose_commit_came_first_lets_them_go) {
  struct bed_object tomb;
  put_parts(1);
  register_row(&tomb, ROW_TOMB, 5, nullptr);
  cr_assert_eq(commit(&tomb), 0);
  cr_assert_eq(parts_left(), 1);
  cr_assert_eq(bed_accept(&bed, &tomb).err, 0);
  cr_assert_eq(parts_left(), 0);
  bed_object_free(&tomb);
}

Test(parts, a_completed_upload_keeps_them) {
  put_register(ROW_PUT, 1, nullptr);
  put_parts(2);
  choose_object(ROW_PUT, 4, 4);
  put_register(ROW_TOMB, 5, UPLOAD_DONE_ATTR);
  atomic_store(&bed_now_ms, BED_NOW_MS + 2 * BED_TRASH_MS);
  cr_assert_eq(parts_left(), 2);
  cr_assert(part_has_chunk(1, 1) && part_has_chunk(2, 1));
}

Test(parts, they_go_with_the_object_that_is_overwritten) {
  put_parts(2);
  choose_object(ROW_PUT, 4, 4);
  cr_assert_eq(parts_left(), 2);
  cr_assert_eq(accept_object(ROW_TOMB, 5, 5), 0);
  cr_assert_eq(parts_left(), 2);
  cr_assert_eq(object_request(PEER_COMMIT, 5).err, 0);
  cr_assert_eq(parts_left(), 0);
}

Test(parts, they_go_with_a_version_that_is_killed) {
  put_parts(2);
  choose_object(ROW_PUT, 4, 4);
  cr_assert_eq(accept_object(ROW_KILLED, 4, 4), 0);
  cr_assert_eq(parts_left(), 2, "the mark may be lost with this drive, and the version live on");
  choose_object(ROW_KILLED, 4, 4);
  cr_assert_eq(parts_left(), 0);
}

/* A later write stands above it, but whether it had been chosen only the register knows. */
Test(parts, they_go_where_the_object_comes_too_late) {
  put_parts(2);
  choose_object(ROW_TOMB, 5, 5);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  cr_assert_eq(parts_left(), 2);
  put_done(6, 4, UPLOAD_DONE_PLAIN);
  cr_assert_eq(parts_left(), 0);
}

Test(parts, they_go_where_an_undecided_object_was_overwritten) {
  put_parts(2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  choose_object(ROW_TOMB, 5, 5);
  cr_assert_eq(parts_left(), 2);
  put_done(6, 4, UPLOAD_DONE_PLAIN);
  cr_assert_eq(parts_left(), 0);
}

Test(parts, they_go_where_the_register_was_done_first) {
  put_parts(2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  put_done(6, 4, UPLOAD_DONE_PLAIN);
  choose_object(ROW_TOMB, 8, 8);
  cr_assert_eq(parts_left(), 0);
}

/* An older attempt was overwritten; the object, which has another name, is still to come. */
Test(parts, they_stay_for_an_object_above_what_is_here) {
  put_parts(2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  choose_object(ROW_TOMB, 5, 5);
  put_done(8, 7, UPLOAD_DONE_PLAIN);
  cr_assert_eq(parts_left(), 2);
  choose_object(ROW_PUT, 7, 7);
  cr_assert_eq(parts_left(), 2);
}

/* Where versions are kept a later one above says nothing of it. */
Test(parts, they_stay_for_a_version_that_may_be_kept) {
  put_parts(2);
  choose_object(ROW_TOMB, 5, 5);
  put_done(6, 4, UPLOAD_DONE_KEPT);
  cr_assert_eq(parts_left(), 2);
}

Test(parts, they_go_where_a_killed_object_comes_too_late) {
  put_parts(2);
  choose_object(ROW_KILLED, 4, 4);
  cr_assert_eq(parts_left(), 2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  cr_assert_eq(parts_left(), 0);
}

/* ---- they stay ---- */

Test(parts, a_dead_row_leaves_them_for_another_try) {
  put_parts(2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  cr_assert_eq(object_request(PEER_PROMISE, 6).err, 0);
  cr_assert_eq(object_request(PEER_DISCARD, 4).err, 0);
  cr_assert_eq(parts_left(), 2);
  choose_object(ROW_PUT, 7, 7);
  cr_assert_eq(parts_left(), 2);
}

Test(parts, an_object_that_is_proposed_again_keeps_them) {
  put_parts(2);
  choose_object(ROW_PUT, 4, 4);
  choose_object(ROW_PUT, 8, 4); /* drops its lower place */
  cr_assert_eq(parts_left(), 2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0); /* once more, superseded */
  cr_assert_eq(parts_left(), 2);
  choose_object(ROW_TOMB, 9, 9);
  cr_assert_eq(parts_left(), 0);
}

/* It should not have been aborted then; but what a row names is not thrown away. */
Test(parts, an_abort_waits_for_the_last_row_that_names_them) {
  put_parts(2);
  cr_assert_eq(accept_object(ROW_PUT, 4, 4), 0);
  put_register(ROW_TOMB, 5, nullptr);
  cr_assert_eq(parts_left(), 2);
  cr_assert_eq(put_part_of(&upload, 3, 6), ERR_UPLOAD_OVER);
  cr_assert_eq(object_request(PEER_PROMISE, 6).err, 0);
  cr_assert_eq(object_request(PEER_DISCARD, 4).err, 0);
  cr_assert_eq(parts_left(), 0);
}

/* ---- nothing comes after them ---- */

Test(parts, a_late_part_is_refused) {
  struct id128 other = bed_id(501);
  struct bed_object o;
  put_parts(1);
  put_register(ROW_TOMB, 5, nullptr);
  cr_assert_eq(put_part_of(&upload, 2, 9), ERR_UPLOAD_OVER, "at once");
  cr_assert_eq(parts_left(), 0);
  cr_assert_eq(put_part_of(&upload, 1, 9), ERR_UPLOAD_OVER);
  bed_reopen(&bed);
  cr_assert_eq(put_part_of(&upload, 1, 9), ERR_UPLOAD_OVER, "for good");
  cr_assert_eq(put_part_of(&other, 1, 9), 0);

  part(&o, &upload, 1, 9, SIZE);
  struct peer_request req = bed_request(PEER_PROMISE, o.key);
  req.bucket = o.bucket;
  req.ver = bed_ver(10);
  cr_assert_eq(bed_apply(&bed, &req).err, ERR_UPLOAD_OVER);
  struct version named = bed_ver(9);
  struct id128 op = version_as_id(&named);
  o.row = row_killed(&op, true, 1);
  encode(&o, SPACE_PARTS, nullptr);
  o.unit_count = 0;
  cr_assert_eq(bed_accept(&bed, &o).err, 0, "a mark only takes away");
  bed_object_free(&o);
}

/* Else it could be chosen by drives of which some have no part of it. */
Test(parts, an_object_whose_parts_went_is_refused) {
  put_parts(1);
  put_register(ROW_TOMB, 5, nullptr);
  cr_assert_eq(accept_object(ROW_PUT, 6, 6), ERR_UPLOAD_OVER);
  choose_object(ROW_TOMB, 8, 8);
  cr_assert_eq(accept_object(ROW_PUT, 6, 6), 0, "it is needless, and that may be said");
}

Test(parts, a_bucket_that_is_being_deleted_refuses_them) {
  struct bed_object open, tomb;
  struct peer_request req = bed_request(PEER_BUCKET, "");
  put_register(ROW_PUT, 1, nullptr);
  req.bucket = bucket_of(SPACE_OBJECTS);
  req.set_bucket.state = BUCKET_DELETING;
  req.ver = bed_ver(3);
  cr_assert_eq(bed_apply(&bed, &req).err, 0);
  cr_assert_eq(put_part_of(&upload, 1, 4), ERR_BUCKET_DELETING);
  register_row(&open, ROW_PUT, 5, nullptr);
  register_row(&tomb, ROW_TOMB, 5, nullptr);
  cr_assert_eq(bed_accept(&bed, &open).err, ERR_BUCKET_DELETING);
  cr_assert_eq(bed_accept(&bed, &tomb).err, 0);
  bed_object_free(&open);
  bed_object_free(&tomb);

  req.bucket = bucket_of(SPACE_PARTS); /* whatever space it is said of */
  req.set_bucket.state = BUCKET_ACTIVE;
  req.ver = bed_ver(6);
  cr_assert_eq(bed_apply(&bed, &req).err, 0);
  cr_assert_eq(put_part_of(&upload, 1, 7), 0);
}

/* ---- what is kept of an object that went ---- */

/* As upload/trace.c asks. */
static bool has_trace(void) {
  uint8_t prefix[PARTS_PREFIX_LEN];
  struct peer_request req = bed_request(PEER_READ, "");
  struct peer_reply reply;
  struct peer_rows rows;
  parts_prefix(PARTITION, &upload, prefix);
  req.bucket = bucket_of(SPACE_PARTS);
  req.key = slice_of(prefix, sizeof prefix);
  bed_gc(&bed);
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_rows_decode(slice_of(reply.body, reply.body_len), &req.bucket, req.key, &rows),
               0);
  bool trace = rows.promised.hlc == UINT64_MAX;
  free(reply.body);
  return trace;
}

Test(parts, an_undecided_object_that_is_overwritten_leaves_a_trace) {
  put_parts(1);
  cr_assert_eq(accept_object(ROW_PUT, 3, 3), 0);
  cr_assert(!has_trace());
  choose_object(ROW_TOMB, 5, 5);
  cr_assert(has_trace());
  cr_assert_eq(put_part_of(&upload, 2, 7), 0, "the upload may begin again");
  cr_assert_eq(accept_object(ROW_PUT, 8, 8), 0);
}

Test(parts, one_that_was_never_stored_leaves_a_trace_too) {
  put_parts(1);
  choose_object(ROW_TOMB, 5, 5);
  cr_assert_eq(accept_object(ROW_PUT, 3, 3), 0);
  cr_assert(has_trace());
}

Test(parts, one_that_was_never_chosen_leaves_none) {
  put_parts(1);
  cr_assert_eq(accept_object(ROW_PUT, 3, 3), 0);
  cr_assert_eq(object_request(PEER_PROMISE, 6).err, 0);
  cr_assert_eq(object_request(PEER_DISCARD, 3).err, 0);
  choose_object(ROW_TOMB, 8, 8);
  cr_assert(!has_trace());
}

/* Who completes an upload with other parts makes another manifest. */
Test(parts, each_manifest_has_a_data_id_that_names_the_upload) {
  struct id128 a = manifest_data_id(&upload, SLICE_LIT("a"));
  struct id128 b = manifest_data_id(&upload, SLICE_LIT("b"));
  struct id128 of_a = upload_of_data(&a), of_b = upload_of_data(&b);
  cr_assert(!id128_eq(&a, &b));
  cr_assert(id128_eq(&of_a, &upload) && id128_eq(&of_b, &upload));
}

/* ---- many ---- */

Test(parts, a_large_drop_goes_on_after_a_restart) {
  put_parts(200);
  put_register(ROW_TOMB, 5, nullptr);
  cr_assert_eq(parts_left_of(&upload), 200);
  struct peer_reply reply = bed_promise(&bed, "other", 1); /* any transaction takes some along */
  free(reply.body);
  unsigned left = parts_left_of(&upload);
  cr_assert(left > 0 && left < 200, "%u", left);
  bed_reopen(&bed);
  cr_assert_eq(parts_left_of(&upload), left);
  cr_assert_eq(parts_left(), 0);
  cr_assert_neq(drive_gc(bed.drive, 256), 0, "there is an end to it");
}

/* More rows of one part than a page has cannot be read: what is behind them goes all the same. */
Test(parts, unreadable_rows_do_not_hold_up_the_others) {
  put_parts(80);
  for (unsigned ver = 2; ver <= 70; ver++) cr_assert_eq(put_part_of(&upload, 2, ver), 0);
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  for (unsigned ver = 1; ver <= 70; ver++) {
    struct bed_object o;
    struct index_key prefix, row_key;
    part(&o, &upload, 2, ver, SIZE);
    o.bytes[o.len - 1] ^= 1;
    cr_assert_eq(keys_find(bed.drive->batch.txn, &o.bucket, slice_str(o.key), &prefix), 0);
    keys_row(&prefix, &o.row.ver, &row_key);
    cr_assert_eq(
        batch_put(bed.drive, STORE_ROWS, index_key_slice(&row_key), slice_of(o.bytes, o.len)), 0);
    bed_object_free(&o);
  }
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  put_register(ROW_TOMB, 80, nullptr);
  cr_assert_eq(parts_left(), 1, "the part that cannot be read");
  cr_assert_neq(drive_gc(bed.drive, 256), 0, "there is an end to it");
}

/* Opening sweeps files that no row names: parts and manifests are named. */
Test(parts, a_restart_sweeps_neither_parts_nor_manifests) {
  struct bed_object parts[3], manifest;
  for (unsigned i = 0; i < 3; i++) {
    part(&parts[i], &upload, i + 1, 1, FILE_SIZE);
    cr_assert_eq(bed_accept_staged(&bed, &parts[i]).err, 0);
  }
  bed_object(&manifest, "k", ROW_PUT, 4, FILE_SIZE, 1, 500);
  manifest.row.manifest_len = FILE_SIZE;
  manifest.row.size = 5ull << 30;
  encode(&manifest, SPACE_OBJECTS, nullptr);
  cr_assert_eq(bed_accept_staged(&bed, &manifest).err, 0);
  cr_assert_eq(commit(&manifest), 0);
  put_register(ROW_TOMB, 5, UPLOAD_DONE_ATTR);
  cr_assert_eq(bed_files(&bed), 4);
  bed_reopen(&bed);
  cr_assert_eq(bed_files(&bed), 4);
  cr_assert_eq(bed_fetch(&bed, &manifest), 0);
  for (unsigned i = 0; i < 3; i++) cr_assert_eq(bed_fetch(&bed, &parts[i]), 0);

  choose_object(ROW_TOMB, 9, 9);
  cr_assert_eq(parts_left(), 0);
  atomic_store(&bed_now_ms, BED_NOW_MS + 2 * BED_TRASH_MS);
  bed_gc(&bed);
  cr_assert_eq(bed_files(&bed), 0);
  bed_object_free(&manifest);
  for (unsigned i = 0; i < 3; i++) bed_object_free(&parts[i]);
}
