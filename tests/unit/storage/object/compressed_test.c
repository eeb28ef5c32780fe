/* compressed_test.c: a compressed object reads like any other, however it comes and goes. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "codec/compress.h"
#include "codec/lanes/hash.h"
#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/level.h"
#include "storage/protocol/slots.h"
#include "tests/unit/storage/object/fake_drive_pages.h"
#include "tests/unit/storage/object/put_bed.h"

#define KEY "a/log"
#define BLOCK COMPRESS_BLOCK_BYTES
#define MIB ((size_t)1 << 20)

enum content { TEXT, ZEROS, TEXT_THEN_NOISE, NOISE, SAMPLE_MISLEADS, CONTENTS };

static const struct object_key key = {.bytes = "right", .sealed = true};
static _Atomic unsigned level;
static struct fake_bed bed;
static struct fake_cluster *cluster;
static struct put_run run;
static struct row row; /* without its slices */
static uint8_t *data;
static size_t size;
static uint32_t body_crc;

static size_t below(size_t bound) {
  return fake_random_below(&bed, bound);
}

static int note_sums(void *, const struct object_put_sums *sums) {
  body_crc = load_be32(sums->of[CHECKSUM_CRC32C]);
  return 0;
}

static void fill(enum content content, size_t len) {
  data = bed_bytes(size = len, 3);
  for (size_t i = 0; i < len; i++) {
    if (content == ZEROS || (content == SAMPLE_MISLEADS && (i < 512 || i >= len - 512)))
      data[i] = 0;
    if (content == TEXT || (content == TEXT_THEN_NOISE && i < MIB)) data[i] = 'a' + data[i] % 4;
  }
  put_run_open(&run, cluster, KEY, data, len);
  run.args.compression = COMPRESSION_ALL;
  run.args.sums = 1u << CHECKSUM_CRC32C;
  run.args.body_ended = note_sums;
}

static void begin(uint64_t seed, unsigned k, uint32_t unit) {
  fake_bed_open(&bed, seed);
  cluster = fake_cluster_open(&bed, k + 2, 1, k, 2, "reed_sol_van", unit);
  cluster->bucket.uuid = bucket_identity(&cluster->bucket.uuid);
  cluster->objects.level = &level;
  level = LEVEL_COMPRESSION;
}

static void store(void) {
  cr_assert_eq(put_run_all(&run), 0, "%s", err_name(run.result.err));
  cr_assert(run.result.size == size && body_crc == crc32c(0, data, size));
  fake_run(&bed);
  struct bed_look *look = bed_look(cluster, KEY, UINT32_MAX);
  row = look->c.row;
  bed_look_free(look);
}

static void end(void) {
  fake_run(&bed);
  cr_assert(cluster->objects.compressing_puts == 0 && cluster->objects.long_puts == 0);
  free(data);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

/* ---- a client that reads ---- */

static struct {
  struct object_get *get;
  uint64_t at, len;
  bool done;
  int err;
  struct fake_sink sink;
  struct sink_ops ops;
  size_t room; /* for so many bytes of the answer */
  sink_cb awaited;
  void *awaited_arg;
} r;

static size_t sink_await(struct sink *, size_t least, sink_cb cb, void *arg) {
  cr_assert(!r.awaited && !r.sink.writing);
  if (r.sink.len + least <= r.room) return r.room - r.sink.len;
  r.awaited = cb;
  r.awaited_arg = arg;
  return 0;
}

static void on_found(void *, struct object_get *get, int err, const struct row *found) {
  cr_assert_eq(err, 0);
  if (found->sealed) object_get_cipher(get, &key);
  object_get_read(get, r.at, r.len, &r.sink.sink);
}

static void on_done(void *, int err, bool) {
  r.err = err;
  r.done = true;
}

static void read_start(uint64_t at, uint64_t len) {
  static const struct object_get_ops ops = {on_found, on_done};
  r = (typeof(r)){.at = at, .len = len};
  fake_sink_open(&r.sink, &bed);
  r.ops = (struct sink_ops){r.sink.sink.ops->write, sink_await};
  r.sink.sink.ops = &r.ops;
  cr_assert_eq(object_get_start(&cluster->objects, &cluster->bucket, SLICE_LIT(KEY), true, &ops,
                                nullptr, &r.get),
               0);
}

/* Returns the error. What does come must be right, and a client that pauses holds no buffer. */
static int read_finish(void) {
  for (fake_run(&bed); !r.done; fake_run(&bed)) {
    cr_assert(r.awaited && bed.buffer_used == 0 && r.sink.len <= r.room);
    r.room += 1 + below(3 * BLOCK);
    TAKE(r.awaited)(r.awaited_arg, 0);
  }
  cr_assert_eq(r.err == 0, r.sink.len == r.len, "%d", r.err);
  cr_assert(r.sink.len == 0 || memcmp(r.sink.data, data + r.at, r.sink.len) == 0);
  fake_sink_close(&r.sink);
  return r.err;
}

static int reads(uint64_t at, uint64_t len) {
  read_start(at, len);
  return read_finish();
}

static unsigned units_fetched(void) {
  unsigned sum = 0;
  for (unsigned i = 0; i < cluster->drive_count; i++) sum += cluster->drives[i].units_fetched;
  return sum;
}

/* ---- the tests ---- */

static size_t body_await(struct body *, struct body_want want, body_cb, void *) {
  return want.least + below(want.most);
}

static void play(unsigned seed) {
  static const size_t sizes[] = {40'000, BLOCK, 3 * BLOCK, MIB, 2 * MIB, 3 * MIB};
  struct body_ops ops;
  begin(seed, 1 + seed % 4, seed % 3 ? 64u << 10 : 4096);
  const enum content content = (enum content)below(CONTENTS);
  const size_t around = sizes[below(ARRAY_LEN(sizes))];
  fill(content, around + (below(2) ? below(3) - 1 : below(BLOCK)));
  if (below(2)) run.args.cipher_key = &key;
  if (below(2)) run.body.body.length = BODY_LENGTH_UNKNOWN;
  if (below(2)) cluster->objects.append_max_bytes = PEER_INLINE_BYTES_MAX;
  if (below(3) == 0) bed.env.buf_margin_bytes = bed.buffer_limit;
  bed.work_delay_ms = below(3);
  ops = *run.body.body.ops;
  ops.await = body_await;
  run.body.body.ops = &ops;
  for (unsigned i = 0; i < cluster->drive_count; i++) cluster->drives[i].delay_ms = 1 + below(9);
  store();
  uint8_t sum[MD5_LEN];
  char etag[2 * MD5_LEN + 1];
  struct lane_hash hash;
  lane_hash_begin(&hash, LANE_MD5);
  lane_hash_update(&hash, data, size);
  lane_hash_end(&hash, sum);
  hex_encode(sum, sizeof sum, etag);
  cr_assert_str_eq(run.result.etag, etag, "seed %u", seed);
  cr_assert_eq(row.compressed_len > 0, content < NOISE, "seed %u", seed);
  cr_assert_eq(reads(0, size), 0, "seed %u", seed);
  fake_peer_down(bed_slot(cluster, KEY, 0));
  for (unsigned i = 0; i < 4; i++) {
    const size_t at = i % 2 ? below(size) : below(DIV_UP(size, BLOCK)) * BLOCK;
    cr_assert_eq(reads(at, 1 + below(size - at)), 0, "seed %u", seed);
  }
  end();
}

Test(compressed, any_body_and_any_range_with_few_buffers_or_many) {
  for (unsigned seed = 0; seed < 120; seed++) play(seed);
}

Test(compressed, what_is_compressed) {
  static const struct {
    unsigned level;
    enum compression mode;
    bool encrypted;
    size_t size;
    bool compressed;
  } cases[] = {{LEVEL_COMPRESSION, COMPRESSION_ON, false, 32 << 10, true},
               {LEVEL_COMPRESSION, COMPRESSION_ON, false, (32 << 10) - 1},
               {LEVEL_COMPRESSION, COMPRESSION_ON, true, MIB},
               {LEVEL_COMPRESSION, COMPRESSION_ALL, true, MIB, true},
               {LEVEL_COMPRESSION, COMPRESSION_OFF, false, MIB},
               {CLUSTER_LEVEL, COMPRESSION_ALL, false, MIB}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    begin(1, 4, 64u << 10);
    fill(TEXT, cases[i].size);
    level = cases[i].level;
    run.args.compression = cases[i].mode;
    run.args.cipher_key = cases[i].encrypted ? &key : nullptr;
    store();
    cr_assert_eq(row.compressed_len > 0, cases[i].compressed, "case %zu", i);
    end();
  }
}

Test(compressed, a_short_range_fetches_its_frame_and_its_entries) {
  begin(1, 4, 64u << 10);
  fill(TEXT, 8 * MIB);
  store();
  cr_assert_eq(reads(5 * MIB + 17, 100), 0);
  cr_assert_leq(units_fetched(), 1 + 2 * 4); /* A frame may cross from one stripe into the next. */
  end();
}

Test(compressed, a_slow_client_keeps_the_drives_fetching) {
  begin(1, 4, 64u << 10);
  fill(ZEROS, 8 * MIB);
  cluster->objects.inline_max_bytes = 0;
  store();
  read_start(0, size);
  r.sink.delay_ms = 20'000;
  cr_assert_eq(read_finish(), 0);
  cr_assert_geq(fake_calls(cluster, PEER_FETCH), 8);
  end();
}

/* Drives drop such chunks of a replaced object, whether or not they are fetched. */
Test(compressed, chunks_that_came_with_the_row_serve_a_slow_client_to_the_end) {
  begin(1, 4, 64u << 10);
  fill(ZEROS, 8 * MIB);
  store();
  read_start(0, size);
  r.sink.delay_ms = 20'000;
  fake_run_for(&bed, 1000);
  for (unsigned i = 0; i < cluster->drive_count; i++) fake_peer_down(&cluster->drives[i]);
  cr_assert_eq(read_finish(), 0);
  end();
}

Test(compressed, a_block_that_was_changed_with_its_unit_is_an_error) {
  begin(1, 4, 64u << 10);
  fill(TEXT, 3 * MIB);
  store();
  struct fake_unit *u =
      &fake_drive_chunk(&bed_slot(cluster, KEY, 1)->drive, &row.data_id)->units[1];
  u->data[1000] ^= 1;
  u->crc = unit_crc(&row.data_id, 1, 1, u->data, u->len);
  cr_assert_eq(reads(0, size), ERR_UNAVAILABLE);
  cr_assert_eq(reads(2 * MIB, MIB), 0);
  end();
}

Test(compressed, a_cancel_at_any_step_leaves_nothing_behind) {
  for (unsigned round = 0; round < 40; round++) {
    begin(round, 2, 64u << 10);
    fill(TEXT, MIB + 3 * BLOCK);
    if (round % 2) bed.env.buf_margin_bytes = bed.buffer_limit;
    put_run_start(&run);
    for (unsigned i = 0; i < round && !run.done; i++) fake_step(&bed);
    if (!run.done) object_put_cancel(run.put);
    fake_run(&bed);
    free(data);
    fill(TEXT, size);
    store();
    read_start(1, size - 1);
    r.room = size / 2;
    while (!r.sink.writes && fake_step(&bed)) continue;
    for (unsigned i = 0; i < round / 2 && r.sink.len < size / 2; i++) fake_step(&bed);
    object_get_cancel(r.get);
    fake_run(&bed);
    if (r.awaited) TAKE(r.awaited)(r.awaited_arg, 0);
    fake_run(&bed);
    cr_assert(r.done && (r.err == ERR_CANCELLED || r.sink.len == r.len), "round %u", round);
    fake_sink_close(&r.sink);
    end();
  }
}
