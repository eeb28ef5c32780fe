/* versions_test.c: what a node does with rows that are to be kept, with the "null" version
 * beside them, and with the marks of killed versions (docs/internals/protocol.md 4, 6). */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "tests/unit/storage/drive/drive_bed.h"

#define KEEP 1u
#define MARKER 2u
#define SIZE 3000

static struct bed bed;

static void setup(void) {
  atomic_store(&bed_now_ms, BED_NOW_MS);
  bed_start(&bed);
}
static void teardown(void) {
  bed_end(&bed);
}
TestSuite(versions, .init = setup, .fini = teardown);

/* A row of the version that was first proposed at `op`, with data of the same number. */
static void object(struct bed_object *o, unsigned kind, unsigned how, uint64_t ver, uint64_t op) {
  struct version named = bed_ver(op);
  bed_object(o, "k", kind == ROW_PUT ? ROW_PUT : ROW_TOMB, ver, SIZE, 1, (unsigned)op);
  o->row.op_id = version_as_id(&named);
  o->row.keep = how & KEEP;
  o->row.marker = how & MARKER;
  if (kind == ROW_KILLED) o->row = row_killed(&o->row.op_id, how & KEEP, 1);
  free(o->bytes);
  cr_assert_eq(row_encode(&o->row, nullptr, 0, &o->bucket, SLICE_LIT("k"), &o->bytes, &o->len), 0);
}

static struct peer_reply accept_as(unsigned kind, unsigned how, uint64_t ver, uint64_t op,
                                   bool below) {
  struct bed_object o;
  object(&o, kind, how, ver, op);
  struct peer_request req = bed_accept_request(&o);
  if (kind == ROW_KILLED) req.unit_count = 0;
  req.accept = (struct accept_request){.below = below, .promised = bed_ver(60)};
  struct peer_reply reply = bed_apply(&bed, &req);
  bed_object_free(&o);
  return reply;
}

static void put(unsigned how, uint64_t ver) {
  cr_assert_eq(accept_as(ROW_PUT, how, ver, ver, 0).err, 0);
  bed_commit(&bed, "k", ver, 0);
}

static struct peer_request mark_commit(uint64_t op) {
  struct peer_request req = bed_request(PEER_COMMIT, "k");
  req.commit.of_mark = true;
  req.ver = bed_ver(op);
  return req;
}

static void commit_mark(uint64_t op) {
  struct peer_request req = mark_commit(op);
  cr_assert_eq(bed_apply(&bed, &req).err, 0);
}

static bool has_chunk(uint64_t op) {
  struct bed_object o;
  object(&o, ROW_PUT, 0, op, op);
  int err = bed_fetch(&bed, &o);
  bed_object_free(&o);
  return err == 0;
}

/* All rows of the key, newest first, as LIST says them: "30" chosen, "20?" not, "10x" a mark. */
static const char *stored(void) {
  static char text[512];
  struct peer_request req = bed_request(PEER_LIST, "");
  struct peer_reply reply;
  struct peer_list pages;
  struct peer_list_entry e;
  size_t at = 0;
  bed_gc(&bed);
  req.list.versions = true;
  req.list.limit = 100;
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_list_open(slice_of(reply.body, reply.body_len), &pages), 0);
  text[0] = 0;
  while (peer_list_next(&pages, &e) > 0)
    for (unsigned i = 0; i < e.row_count; i++) {
      uint64_t ms = (e.rows[i].ver.hlc >> VERSION_HLC_SHIFT) - BED_NOW_MS;
      at += (size_t)snprintf(text + at, sizeof text - at, "%s%llu%s%s", at ? " " : "",
                             (unsigned long long)ms, e.rows[i].kind == ROW_KILLED ? "x" : "",
                             e.rows[i].chosen ? "" : "?");
    }
  free(reply.body);
  return text;
}
#define STORED(want) cr_assert_str_eq(stored(), want)

Test(versions, a_kept_version_drops_nothing_and_is_not_dropped) {
  put(0, 10);
  put(KEEP, 20);
  put(KEEP, 30);
  STORED("30 20 10");
  put(0, 40); /* suspended: the null version goes, the others stay */
  STORED("40 30 20");
  put(0, 50);
  STORED("50 30 20");
  atomic_store(&bed_now_ms, BED_NOW_MS + 2 * BED_TRASH_MS);
  STORED("50 30 20");
  cr_assert(!has_chunk(10) && !has_chunk(40) && has_chunk(20) && has_chunk(30) && has_chunk(50));
}

Test(versions, a_lower_kept_version_is_stored_below_a_chosen_one) {
  put(KEEP, 30);
  struct peer_reply reply = accept_as(ROW_PUT, KEEP, 20, 20, 0);
  cr_assert(reply.err == 0 && !reply.accept.superseded);
  reply = accept_as(ROW_PUT, 0, 10, 10, 0);
  cr_assert(reply.err == 0 && !reply.accept.superseded,
            "a kept version supersedes no null version");
  STORED("30 20? 10?");
  put(0, 25);
  reply = accept_as(ROW_PUT, 0, 15, 15, 0);
  cr_assert(reply.err == 0 && reply.accept.superseded && !reply.accept.killed,
            "a later null version does");
}

Test(versions, a_version_that_was_proposed_again_stands_once) {
  put(KEEP, 10);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 30, 10, 0).err, 0);
  STORED("30? 10");
  bed_commit(&bed, "k", 30, 0);
  STORED("30 10"); /* lists go by the place that names it */
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 40, 10, 0).err, 0);
  bed_commit(&bed, "k", 40, 0);
  STORED("40 10");
  cr_assert(has_chunk(10));
  cr_assert(accept_as(ROW_PUT, KEEP, 30, 10, 0).accept.superseded, "a late message");
  STORED("40 10");
}

/* Lists go by the place that names a version, and ask few drives: each that has the later proposal
 * has a chosen row there too, whether or not it took the first one. */
Test(versions, a_version_that_was_proposed_again_stands_at_its_own_place_too) {
  put(KEEP, 5);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 30, 10, 0).err, 0);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 20, 20, 0).err, 0);
  STORED("30? 20? 5");
  bed_commit(&bed, "k", 30, 0);
  STORED("30 20? 10 5");
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 40, 20, 0).err, 0);
  bed_commit(&bed, "k", 40, 0);
  STORED("40 30 20 10 5");
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 10, 0).err, 0);
  STORED("40 20 10x? 5");
  atomic_store(&bed_now_ms, BED_NOW_MS + 2 * BED_TRASH_MS);
  STORED("40 20 10x? 5");
  cr_assert(!has_chunk(10) && has_chunk(20));
  struct drive_stats stats;
  drive_stats_get(bed.drive, &stats);
  cr_assert(stats.rows == 4 && stats.undecided == 1);
}

static void promise(uint64_t ver, int want) {
  struct peer_reply reply = bed_promise(&bed, "k", ver);
  cr_assert_eq(reply.err, want);
  free(reply.body);
}

static void discard(uint64_t ver, uint64_t promised) {
  struct peer_request req = bed_request(PEER_DISCARD, "k");
  req.ver = bed_ver(ver);
  req.discard.promised = bed_ver(promised);
  cr_assert_eq(bed_apply(&bed, &req).err, 0);
}

Test(versions, a_row_below_a_chosen_one_is_stored_under_the_newest_promise_alone) {
  put(KEEP, 30);
  promise(50, 0);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 20, 20, 0).err, ERR_PROMISED);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 20, 20, true).err, 0, "under 60");
  STORED("30 20?");
  promise(55, ERR_PROMISED);
  discard(20, 50); /* a gateway with promises at 50 has counted before */
  STORED("30 20?");
  promise(70, 0);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 20, 20, true).err, ERR_PROMISED, "also if stored");
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 10, 10, true).err, ERR_PROMISED);
  discard(20, 70);
  STORED("30");
}

Test(versions, a_killed_version_goes_and_stays_away) {
  put(KEEP, 10);
  put(KEEP, 20);
  struct peer_reply reply = bed_promise(&bed, "k", 50);
  free(reply.body);
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 10, 0).err, 0, "no promise stands in its way");
  STORED("20 10x?");
  bed_commit(&bed, "k", 10, 0); /* late, and of the row that stood there */
  STORED("20 10x?");
  commit_mark(10);
  commit_mark(20); /* there is no mark */
  STORED("20 10x");
  atomic_store(&bed_now_ms, BED_NOW_MS + 2 * BED_TRASH_MS);
  STORED("20 10x");
  cr_assert(!has_chunk(10) && has_chunk(20));
  bed_reopen(&bed);
  for (uint64_t ver = 10; ver <= 60; ver += 50) {
    reply = accept_as(ROW_PUT, KEEP, ver, 10, 0);
    cr_assert(reply.err == 0 && reply.accept.superseded && reply.accept.killed, "at %d", (int)ver);
  }
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 10, 0).err, 0, "again");
  STORED("20 10x");
  struct peer_request discard = bed_request(PEER_DISCARD, "k");
  discard.ver = bed_ver(10);
  cr_assert_eq(bed_apply(&bed, &discard).err, 0);
  STORED("20 10x");
  struct drive_stats stats;
  drive_stats_get(bed.drive, &stats);
  cr_assert(stats.rows == 2 && stats.undecided == 0);
}

Test(versions, a_kill_takes_all_places_of_the_version_and_is_remembered_where_there_was_none) {
  put(KEEP, 10);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 30, 10, 0).err, 0);
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 10, 0).err, 0);
  STORED("10x?");
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 40, 0).err, 0);
  STORED("40x? 10x?");
  cr_assert(accept_as(ROW_PUT, KEEP, 40, 40, 0).accept.killed);
  struct drive_stats stats;
  drive_stats_get(bed.drive, &stats);
  cr_assert_eq(stats.undecided, 2, "they are to be decided, like rows");
}

Test(versions, a_killed_null_version_takes_the_older_ones_along) {
  cr_assert_eq(accept_as(ROW_PUT, 0, 10, 10, 0).err, 0);
  put(KEEP, 20);
  cr_assert_eq(accept_as(ROW_KILLED, 0, 0, 30, 0).err, 0);
  STORED("30x? 20 10?");
  commit_mark(30);
  STORED("30x 20");
  cr_assert(accept_as(ROW_PUT, 0, 15, 15, 0).accept.superseded);
}

Test(versions, an_older_null_version_does_not_end_a_reply_below_a_killed_one) {
  struct peer_rows rows;
  uint8_t *body;
  put(KEEP, 10);
  put(0, 20);
  cr_assert_eq(accept_as(ROW_TOMB, MARKER, 30, 30, 0).err, 0);
  cr_assert_eq(accept_as(ROW_KILLED, 0, 0, 30, 0).err, 0); /* before any COMMIT */
  cr_assert_eq(bed_read(&bed, "k", 0, &rows, &body), 0);
  struct version kept = bed_ver(10);
  cr_assert(rows.killed_count == 1 && rows.count == 2);
  cr_assert_eq(version_cmp(&rows.rows[1].row.ver, &kept), 0);
  free(body);
  struct peer_request req = bed_request(PEER_LIST, "");
  struct peer_reply reply;
  struct peer_list pages;
  struct peer_list_entry e;
  req.list.limit = 10;
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_list_open(slice_of(reply.body, reply.body_len), &pages), 0);
  cr_assert_eq(peer_list_next(&pages, &e), 1);
  cr_assert(e.row_count == 3 && e.rows[2].keep);
  free(reply.body);
}

/* ---- READ ---- */

static void read_op(uint64_t op, struct peer_rows *rows, uint8_t **ret_body) {
  struct peer_request req = bed_request(PEER_READ, "k");
  struct peer_reply reply;
  struct version named = bed_ver(op);
  req.read.by_op = true;
  if (op) req.read.op_id = version_as_id(&named);
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_rows_decode(slice_of(reply.body, reply.body_len), &req.bucket, req.key, rows),
               0);
  *ret_body = reply.body;
}

static void expect_op(uint64_t op, unsigned rows_want, uint64_t ver, unsigned killed_want) {
  struct peer_rows rows;
  uint8_t *body;
  read_op(op, &rows, &body);
  cr_assert_eq(rows.count, rows_want, "version %d: %u rows", (int)op, rows.count);
  cr_assert_eq(rows.killed_count, killed_want);
  struct version want = bed_ver(ver);
  if (rows.count) cr_assert_eq(version_cmp(&rows.rows[0].row.ver, &want), 0);
  free(body);
}

Test(versions, read_finds_a_version_wherever_it_stands) {
  put(0, 10);
  for (unsigned i = 2; i < 20; i++) put(KEEP, i * 10);
  bed_gc(&bed);
  for (unsigned i = 2; i < 20; i++) expect_op(i * 10, 1, i * 10, 0);
  expect_op(0, 1, 10, 0);
  expect_op(25, 0, 0, 0);
  expect_op(10, 1, 10, 0);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 300, 50, 0).err, 0);
  expect_op(50, 2, 300, 0); /* perhaps it is the later proposal that counts */
  bed_commit(&bed, "k", 300, 0);
  STORED("300 190 180 170 160 150 140 130 120 110 100 90 80 70 60 50 40 30 20 10");
  expect_op(50, 2, 300, 0);
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 60, 0).err, 0);
  expect_op(60, 0, 0, 1);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 310, 310, 0).err, 0);
  expect_op(310, 1, 310, 0);
}

/* Flips a bit of the name in the row at `ver`. */
static void rot_name(uint64_t ver) {
  struct store_txn *txn;
  struct index_key prefix, row_key;
  struct id128 bucket = bed_request(PEER_READ, "k").bucket;
  struct version at = bed_ver(ver);
  struct slice v;
  uint8_t bytes[ROW_BYTES_MAX];
  cr_assert_eq(store_begin(bed.drive->store, true, &txn), 0);
  cr_assert_eq(keys_find(txn, &bucket, SLICE_LIT("k"), &prefix), 0);
  keys_row(&prefix, &at, &row_key);
  cr_assert_eq(store_get(txn, STORE_ROWS, index_key_slice(&row_key), &v), 0);
  memcpy(bytes, v.data, v.len);
  bytes[2 + 16 + 15] ^= 1; /* format, kind, version, name */
  cr_assert_eq(store_put(txn, STORE_ROWS, index_key_slice(&row_key), slice_of(bytes, v.len)), 0);
  cr_assert_eq(store_commit(txn), 0);
}

static int read_op_err(uint64_t op) {
  struct peer_request req = bed_request(PEER_READ, "k");
  struct peer_reply reply;
  struct version named = bed_ver(op);
  req.read.by_op = true;
  if (op) req.read.op_id = version_as_id(&named);
  drive_read(bed.drive, &req, &reply);
  free(reply.body);
  return reply.err;
}

/* "No such version" would count as a vote against one that was acknowledged. */
Test(versions, a_row_that_cannot_be_read_may_be_any_version) {
  put(KEEP, 10);
  put(KEEP, 20);
  put(KEEP, 30);
  rot_name(20);
  cr_assert_eq(read_op_err(20), ERR_CORRUPT);
  cr_assert_eq(read_op_err(10), ERR_CORRUPT, "it may have been proposed again there");
  cr_assert_eq(read_op_err(0), ERR_CORRUPT);
  cr_assert_eq(read_op_err(30), 0);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 40, 20, 0).err, ERR_CORRUPT, "or have been its mark");
}

Test(versions, read_of_the_key_names_killed_versions_down_to_what_it_holds) {
  struct peer_rows rows;
  uint8_t *body;
  put(KEEP, 10);
  put(KEEP, 20);
  for (unsigned i = 0; i < 40; i++) {
    cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 30 + i, 0).err, 0);
    if (i % 2) commit_mark(30 + i);
  }
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, 0, 5, 0).err, 0);
  cr_assert_eq(bed_read(&bed, "k", 0, &rows, &body), 0);
  cr_assert(rows.count == 1 && rows.killed_count == 40 && !rows.more);
  struct version newest = bed_ver(69);
  struct peer_killed killed = peer_killed_at(&rows, 0);
  struct version got = version_of_id(&killed.op_id);
  cr_assert(version_cmp(&got, &newest) == 0 && killed.chosen && killed.keep);
  cr_assert(!peer_killed_at(&rows, 1).chosen);
  free(body);
}

/* ---- LIST of versions ---- */

Test(versions, pages_go_on_inside_a_key) {
  for (unsigned i = 1; i <= 20; i++) put(KEEP, i * 10);
  struct peer_request req = bed_request(PEER_LIST, "");
  uint8_t from[] = "k";
  uint64_t want = 200;
  req.list.versions = true;
  req.list.limit = 1;
  for (bool end = false; !end;) {
    struct peer_reply reply;
    struct peer_list pages;
    struct peer_list_entry e;
    drive_read(bed.drive, &req, &reply);
    cr_assert_eq(reply.err, 0);
    cr_assert_eq(peer_list_open(slice_of(reply.body, reply.body_len), &pages), 0);
    cr_assert_eq(peer_list_next(&pages, &e), 1);
    cr_assert_leq(e.row_count, PEER_ROWS_MAX);
    for (unsigned i = 0; i < e.row_count; i++, want -= 10) {
      struct version ver = bed_ver(want);
      cr_assert_eq(version_cmp(&e.rows[i].ver, &ver), 0);
    }
    cr_assert_eq(e.more, want > 0);
    end = pages.end;
    req.list.from = slice_of(from, 1);
    req.list.below = e.rows[e.row_count - 1].ver;
    free(reply.body);
  }
  cr_assert_eq(want, 0);
}

/* ---- a long history ---- */

static struct store_ops counting_ops;
static int (*real_next)(struct store_cursor *c, struct slice *ret_key, struct slice *ret_value);
static int (*real_seek)(struct store_cursor *c, struct slice key, struct slice *ret_key,
                        struct slice *ret_value);
static unsigned steps;

static int counting_seek(struct store_cursor *c, struct slice key, struct slice *ret_key,
                         struct slice *ret_value) {
  steps++;
  return real_seek(c, key, ret_key, ret_value);
}

static int counting_next(struct store_cursor *c, struct slice *ret_key, struct slice *ret_value) {
  steps++;
  return real_next(c, ret_key, ret_value);
}

static void kill_version(uint64_t op) {
  cr_assert_eq(accept_as(ROW_KILLED, KEEP, op, op, 0).err, 0);
  commit_mark(op);
}

static const struct store_ops *steps_begin(void) {
  const struct store_ops *real = bed.drive->store->ops;
  real_seek = real->cursor_seek;
  counting_ops = *real;
  real_next = real->cursor_next;
  counting_ops.cursor_next = counting_next;
  counting_ops.cursor_seek = counting_seek;
  bed.drive->store->ops = &counting_ops;
  steps = 0;
  return real;
}

static uint64_t alias_count(void) {
  struct store_txn *txn;
  cr_assert_eq(store_begin(bed.drive->store, false, &txn), 0);
  uint64_t count = store_count(txn, STORE_ALIAS);
  store_abort(txn);
  return count;
}

/* Stores a version and proposes it again, as new tags do. */
static void put_amended(uint64_t op) {
  put(KEEP, op);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, op + 1, op, 0).err, 0);
  bed_commit(&bed, "k", op + 1, 0);
}

/* Counts the index entries that it takes to read, propose again, kill and free old versions. */
static unsigned steps_for(uint64_t op, uint64_t top) {
  bed_gc(&bed);
  const struct store_ops *real = steps_begin();
  cr_assert_eq(read_op_err(op), 0);
  cr_assert_eq(read_op_err(0), 0);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, top, op, 0).err, 0);
  bed_commit(&bed, "k", top, 0);
  bed_gc(&bed);
  kill_version(op);
  atomic_fetch_add(&bed_now_ms, 2 * BED_TRASH_MS);
  bed_gc(&bed);
  bed.drive->store->ops = real;
  cr_assert(!has_chunk(op));
  return steps;
}

Test(versions, the_work_on_a_version_does_not_grow_with_the_history) {
  for (uint64_t v = 2; v <= 20; v += 2) put_amended(v);
  const unsigned few = steps_for(2, 25);
  for (uint64_t v = 30; v < 230; v += 2) put_amended(v);
  bed_reopen(&bed);
  const unsigned many = steps_for(4, 300);
  cr_assert_leq(many, few + 20, "%u steps among 110 versions, %u among 10", many, few);
}

static void accept_foreign(unsigned kind, uint64_t op, bool withdrawn) {
  struct bed_object o;
  char id[16];
  uint8_t room[ROW_LISTED_BYTES_MAX];
  snprintf(id, sizeof id, "id-%d", (int)op);
  object(&o, kind, KEEP, op, op);
  row_set_foreign(&o.row, &(struct foreign){.id = slice_str(id), .withdrawn = withdrawn}, room);
  free(o.bytes);
  cr_assert_eq(row_encode(&o.row, nullptr, 0, &o.bucket, SLICE_LIT("k"), &o.bytes, &o.len), 0);
  struct peer_request req = bed_accept_request(&o);
  if (kind == ROW_KILLED) req.unit_count = 0;
  cr_assert_eq(bed_apply(&bed, &req).err, 0);
  bed_object_free(&o);
}

/* Returns "row", "mark", "withdrawn" or "none", and leaves the work that it took in `steps`. */
static const char *read_name(struct id128 name) {
  struct peer_request req = bed_request(PEER_READ, "k");
  struct peer_reply reply;
  struct peer_rows rows;
  req.read = (struct read_request){.by_op = true, .by_name = true, .op_id = name};
  const struct store_ops *real = steps_begin();
  drive_read(bed.drive, &req, &reply);
  bed.drive->store->ops = real;
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_rows_decode(slice_of(reply.body, reply.body_len), &req.bucket, req.key, &rows),
               0);
  cr_assert_leq(rows.count + rows.killed_count, 1);
  const char *found = rows.count ? "row" : "none";
  if (rows.killed_count) found = peer_killed_at(&rows, 0).withdrawn ? "withdrawn" : "mark";
  free(reply.body);
  return found;
}

Test(versions, a_foreign_id_is_found_without_a_walk_and_outlives_its_row) {
  const struct version second = bed_ver(2);
  for (uint64_t v = 1; v <= 150; v++) {
    accept_foreign(ROW_PUT, v, false);
    bed_commit(&bed, "k", v, 0);
  }
  kill_version(3); /* This mark comes without the name. */
  accept_foreign(ROW_KILLED, 4, true);
  const struct {
    struct id128 name;
    const char *want;
  } cases[] = {{version_id_name(SLICE_LIT("id-2")), "row"},
               {version_id_name(SLICE_LIT("id-3")), "mark"},
               {version_id_name(SLICE_LIT("id-4")), "withdrawn"},
               {version_id_name(SLICE_LIT("id-0")), "none"},
               {version_as_id(&second), "none"}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    cr_assert_str_eq(read_name(cases[i].name), cases[i].want, "case %zu", i);
    cr_assert_leq(steps, 20, "case %zu takes %u steps", i, steps);
  }
}

/* Returns the row or mark that a version of this name must stand above to go beneath `upper`. */
static uint64_t read_beneath(uint64_t upper, const char *id) {
  struct peer_request req = bed_request(PEER_READ, "k");
  struct peer_reply reply;
  struct peer_rows rows;
  req.ver = bed_ver(upper);
  req.read = (struct read_request){.by_op = true, .by_name = id != nullptr, .beneath = true};
  if (id) req.read.op_id = version_id_name(slice_str(id));
  drive_read(bed.drive, &req, &reply);
  cr_assert_eq(reply.err, 0);
  cr_assert_eq(peer_rows_decode(slice_of(reply.body, reply.body_len), &req.bucket, req.key, &rows),
               0);
  cr_assert_leq(rows.count + rows.killed_count, 1);
  struct version found = rows.count ? rows.rows[0].row.ver : (struct version){0};
  if (rows.killed_count) {
    const struct peer_killed mark = peer_killed_at(&rows, 0);
    found = version_of_id(&mark.op_id);
  }
  free(reply.body);
  for (uint64_t v = 1; v <= 20; v++) {
    const struct version ver = bed_ver(v);
    if (version_cmp(&ver, &found) == 0) return v;
  }
  return 0;
}

Test(versions, a_version_beneath_another_learns_what_it_must_stand_above) {
  for (uint64_t v = 2; v <= 8; v += 2) put(KEEP, v);
  cr_assert_eq(read_beneath(2, "new"), 0);
  cr_assert_eq(read_beneath(6, "new"), 4);
  kill_version(4);
  cr_assert_eq(read_beneath(6, "new"), 4);
  accept_foreign(ROW_PUT, 9, false);
  put(0, 10);
  cr_assert_eq(read_beneath(6, "id-9"), 9, "an earlier attempt");
  cr_assert_eq(read_beneath(6, nullptr), 10, "another null version");
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 11, 6, 0).err, 0);
  cr_assert_eq(read_beneath(6, "new"), 4, "the upper version may have been proposed again");
  cr_assert_eq(read_beneath(8, "new"), 11, "a lower one may not");
}

Test(versions, null_and_moved_rows_are_found_in_a_long_history) {
  put(0, 1);
  for (uint64_t v = 2; v <= 8; v++) put(KEEP, v);
  cr_assert_eq(accept_as(ROW_PUT, KEEP, 9, 3, 0).err, 0);
  put(0, 10);
  STORED("10 9? 8 7 6 5 4 3 2");
  kill_version(3);
  STORED("10 8 7 6 5 4 3x 2");
}

/* It has stored a row without its aliases. */
Test(versions, a_start_under_an_older_release_voids_the_aliases) {
  struct store_txn *txn;
  struct index_key prefix, row_key;
  struct bed_object o;
  uint8_t boot[8];
  for (uint64_t v = 1; v <= 8; v++) put(KEEP, v);
  object(&o, ROW_PUT, KEEP, 9, 3);
  store_be64(boot, drive_identity_of(bed.drive)->boot_counter + 1);
  cr_assert_eq(store_begin(bed.drive->store, true, &txn), 0);
  cr_assert_eq(keys_find(txn, &o.bucket, SLICE_LIT("k"), &prefix), 0);
  keys_row(&prefix, &o.row.ver, &row_key);
  cr_assert_eq(store_put(txn, STORE_ROWS, index_key_slice(&row_key), slice_of(o.bytes, o.len)), 0);
  cr_assert_eq(store_put(txn, STORE_SYS, SLICE_LIT(SYS_BOOT), slice_of(boot, sizeof boot)), 0);
  cr_assert_eq(store_commit(txn), 0);
  bed_object_free(&o);
  bed_reopen(&bed);
  kill_version(3);
  STORED("8 7 6 5 4 3x 2 1");
}

Test(versions, a_long_read_gives_an_old_key_its_aliases) {
  struct store_txn *txn;
  for (uint64_t v = 1; v <= 50; v++) put(KEEP, v);
  cr_assert_eq(store_begin(bed.drive->store, true, &txn), 0);
  cr_assert_eq(bed.drive->store->ops->clear(txn, STORE_ALIAS), 0);
  cr_assert_eq(store_commit(txn), 0);
  cr_assert_eq(read_op_err(1), 0);
  bed_gc(&bed);
  const struct store_ops *real = steps_begin();
  cr_assert_eq(read_op_err(1), 0);
  bed.drive->store->ops = real;
  cr_assert_lt(steps, 20);
}

Test(versions, aliases_go_with_the_history) {
  for (uint64_t v = 1; v <= 8; v++) cr_assert_eq(accept_as(ROW_PUT, 0, v, v, 0).err, 0);
  cr_assert_gt(alias_count(), 8);
  bed_commit(&bed, "k", 8, 0);
  STORED("8");
  cr_assert_eq(alias_count(), 0);
}

/* Kills `count` versions from `from` on in one batch, and reads the key. */
static unsigned steps_below_marks(uint64_t from, unsigned count) {
  struct peer_rows rows;
  uint8_t *body;
  cr_assert_eq(drive_batch_begin(bed.drive), 0);
  for (uint64_t op = from; op < from + count; op++) {
    struct bed_object o;
    struct peer_reply reply;
    object(&o, ROW_KILLED, KEEP, op, op);
    struct peer_request mark = bed_accept_request(&o), flag = mark_commit(op);
    mark.unit_count = 0;
    drive_batch_apply(bed.drive, &mark, &reply);
    cr_assert_eq(reply.err, 0);
    if (op != 100) drive_batch_apply(bed.drive, &flag, &reply);
    bed_object_free(&o);
  }
  cr_assert_eq(drive_batch_commit(bed.drive), 0);
  const struct store_ops *real = steps_begin();
  cr_assert_eq(bed_read(&bed, "k", 0, &rows, &body), 0);
  bed.drive->store->ops = real;
  cr_assert(rows.thinned && !rows.more && rows.count == 1);
  cr_assert(rows.killed_count == 2 && !peer_killed_at(&rows, 1).chosen, "the first, and 100");
  free(body);
  return steps;
}

Test(versions, more_marks_than_a_reply_holds_do_not_hide_what_the_key_holds) {
  put(KEEP, 10);
  const unsigned few = steps_below_marks(20, PEER_KILLED_MAX + 10);
  cr_assert_leq(steps_below_marks(3000, 1000), few + 10);
}
