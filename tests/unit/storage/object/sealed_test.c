/* sealed_test.c: a sealed object reads right while enough units are sound, and never wrong. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "storage/object/get/stream.h"
#include "storage/object/put/put.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/slots.h"
#include "tests/unit/storage/object/fake_drive_pages.h"
#include "tests/unit/storage/object/put_bed.h"

#define UNIT 4096u
#define ROOM (UNIT - SEAL_TAG_LEN)
#define KEY "a/secret"

static const struct object_key key = {.bytes = "right", .sealed = true};
static struct fake_bed bed;
static struct fake_cluster *cluster;
static uint8_t *data;
static struct id128 data_id;
static uint32_t unit_bytes = UNIT;

static void begin(unsigned k, unsigned m, const char *technique, size_t len, bool declared) {
  struct put_run r;
  fake_bed_open(&bed, 78);
  cluster = fake_cluster_open(&bed, k + m, 1, k, m, technique, unit_bytes);
  cluster->bucket.uuid = bucket_identity(&cluster->bucket.uuid);
  data = bed_bytes(len, 3);
  put_run_open(&r, cluster, KEY, data, len);
  r.args.cipher_key = &key;
  if (!declared) r.args.body->length = BODY_LENGTH_UNKNOWN;
  cr_assert_eq(put_run_all(&r), 0);
  cr_assert_eq(r.result.size, len);
  fake_run(&bed);
  struct bed_look *look = bed_look(cluster, KEY, slots_all(k + m));
  data_id = look->c.row.data_id;
  bed_look_free(look);
}

static void end(void) {
  free(data);
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

struct range {
  const struct object_key *key;
  uint64_t at, len;
  bool done;
  int err;
  struct fake_sink sink;
};

static void on_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct range *r = arg;
  cr_assert_eq(err, 0);
  if (r->key) object_get_cipher(get, r->key);
  object_get_read(get, r->at, r->len, &r->sink.sink);
}

static void on_done(void *arg, int err, bool sent_any) {
  struct range *r = arg;
  r->err = err;
  r->done = true;
}

/* Returns whether the whole range came. What does come must be right. */
static bool reads(const struct object_key *with, uint64_t at, uint64_t len) {
  static const struct object_get_ops ops = {.found = on_found, .done = on_done};
  struct range r = {.key = with, .at = at, .len = len};
  struct object_get *get;
  fake_sink_open(&r.sink, &bed);
  cr_assert_eq(
      object_get_start(&cluster->objects, &cluster->bucket, slice_str(KEY), true, &ops, &r, &get),
      0);
  cr_assert(fake_run_while_not(&bed, &r.done));
  cr_assert_eq(r.err, r.sink.len == len ? 0 : ERR_UNAVAILABLE);
  cr_assert(r.sink.len == 0 || memcmp(r.sink.data, data + at, r.sink.len) == 0);
  fake_sink_close(&r.sink);
  fake_run(&bed);
  return r.err == 0;
}

static struct fake_unit *unit_at(unsigned slot, unsigned stripe) {
  return &fake_drive_chunk(&bed_slot(cluster, KEY, slot)->drive, &data_id)->units[stripe];
}

/* Changes a unit together with its CRC: to the bytes of `other`, or else in one bit. */
static void forge(unsigned slot, unsigned stripe, const struct fake_unit *other) {
  struct fake_unit *u = unit_at(slot, stripe);
  if (other)
    memcpy(u->data, other->data, u->len);
  else
    u->data[u->len - 1 - 7 * slot] ^= 1; /* in the tag for the first slots, else in the text */
  u->crc = unit_crc(&data_id, slot, stripe, u->data, u->len);
}

static uint32_t reported(void) {
  return cluster->objects.healed[0].missing;
}

Test(sealed, sizes_and_ranges_around_every_border) {
  const size_t borders[] = {2, 48, 4 * 48, ROOM, 4 * ROOM, 4 * UNIT, 64 * ROOM, 128 * ROOM};
  for (size_t i = 0; i < 6 * ARRAY_LEN(borders); i++) {
    size_t len = borders[i / 6] + i % 3 - 1;
    begin(4, 2, "reed_sol_van", len, i % 2);
    cr_assert(reads(&key, 0, len));
    bed_slot(cluster, KEY, i % 4)->peer.up = false;
    for (size_t j = 0; j < ARRAY_LEN(borders) && borders[j] < len; j++) {
      cr_assert(reads(&key, borders[j] - 1, 2));
      cr_assert(reads(&key, borders[j], len - borders[j]));
    }
    cr_assert_eq(cluster->objects.stats.crc_failures, 0);
    end();
  }
}

Test(sealed, windows_of_changing_width) {
  const size_t len = (16 << 20) + 77;
  unit_bytes = 64 << 10;
  begin(4, 2, "reed_sol_van", len, true);
  cr_assert_geq(bed.buffer_peak, 6 << 20, "no window was wide");
  bed_slot(cluster, KEY, 1)->peer.up = false;
  cr_assert(reads(&key, 0, len));
  end();
}

Test(sealed, no_other_key_or_form_gives_a_byte) {
  begin(4, 2, "reed_sol_van", 5000, true);
  cr_assert_not(reads(nullptr, 0, 1));
  cr_assert_not(reads(&(struct object_key){.bytes = "right"}, 0, 1));
  cr_assert_not(reads(&(struct object_key){.bytes = "wrong", .sealed = true}, 0, 1));
  end();
}

static void every_forgery(unsigned k, unsigned m, const char *technique, unsigned stripes) {
  size_t len = (size_t)stripes * k * ROOM - 1000;
  for (uint32_t forged = 0; forged <= slots_all(k + m); forged++) {
    begin(k, m, technique, len, true);
    slots_foreach(i, forged) forge(i, stripes / 2, nullptr);
    const struct codec *codec = cluster->objects.codecs[cluster->bucket.pool];
    uint32_t sound = slots_all(k + m) & ~forged;
    cr_assert_eq(reads(&key, 0, len), codec_decodable(codec, sound), "%s %x", technique, forged);
    cr_assert_eq(reported() & slots_all(k), forged & slots_all(k));
    cr_assert_eq(reads(&key, (size_t)(stripes / 2) * k * ROOM, 9), codec_gives(codec, sound, 1),
                 "%s %x", technique, forged);
    cr_assert_eq(reported() & sound, 0, "%s %x: a sound chunk was blamed", technique, forged);
    end();
  }
}

Test(sealed, forged_units_are_erasures_in_every_pattern) {
  every_forgery(4, 2, "reed_sol_van", 1); /* inline */
  every_forgery(4, 2, "reed_sol_van", 20);
  every_forgery(2, 4, "cauchy", 20);
  every_forgery(1, 2, "reed_sol_van", 20);
  every_forgery(3, 3, "xor3p", 20);
  every_forgery(2, 1, "xor", 3);
}

Test(sealed, forged_parity_is_found_and_reported) {
  begin(4, 2, "reed_sol_van", 80 * ROOM, true);
  cr_assert(fake_drive_drop_chunk(&bed_slot(cluster, KEY, 1)->drive, &data_id));
  forge(4, 3, nullptr);
  cr_assert(reads(&key, 0, 80 * ROOM));
  cr_assert_eq(reported(), 1u << 1 | 1u << 4);
  cr_assert_eq(cluster->objects.stats.crc_failures, 1);
  end();
}

Test(sealed, a_unit_opens_only_at_its_place) {
  begin(4, 2, "reed_sol_van", 80 * ROOM, true);
  forge(0, 1, unit_at(0, 2));
  forge(1, 5, unit_at(2, 5));
  cr_assert(reads(&key, 0, 80 * ROOM));
  cr_assert_eq(reported(), 3);
  end();
}

/* ---- in another instance, and another shape ---- */

/* Stores the sealed bytes anew as a move does, in a cluster of k+2 with this unit. */
static void recode(unsigned k, uint32_t unit, size_t len) {
  const struct profile old = stripe_shape_of(&data_id);
  struct byte_writer blob = {.max = stripe_sealed_len(&old, len)};
  struct put_run r;
  for (unsigned i = 0; blob.len < blob.max; i++) {
    const struct fake_unit *u = unit_at(i % old.k, i / old.k);
    put_bytes(&blob, slice_of(u->data, u->len));
  }
  fake_cluster_close(cluster);
  cluster = fake_cluster_open(&bed, k + 2, 1, k, 2, "cauchy", unit);
  cluster->bucket.uuid = bucket_identity(&cluster->bucket.uuid);
  cluster->bucket.uuid = instance_uuid(&cluster->bucket.uuid, 5);
  put_run_open(&r, cluster, KEY, blob.data, blob.len);
  put_run_start(&r);
  r.put->data_id = data_id = instance_blob(&cluster->bucket.uuid, &data_id);
  cr_assert_eq(put_run_wait(&r), 0);
  fake_run(&bed);
  byte_writer_free(&blob);
}

static uint32_t recoded_bad;

static void on_streamed(void *arg, int err, bool sent_any, uint32_t bad) {
  recoded_bad = bad;
  on_done(arg, err, sent_any);
}

static bool reads_recoded(size_t size, uint64_t at, uint64_t len) {
  const struct map_pool *pool = &cluster->objects.map->pools[cluster->bucket.pool];
  struct bed_look *look = bed_look(cluster, KEY, slots_all(pool->n));
  struct range r = {0};
  struct get_stream *stream;
  look->c.row.sealed = true;
  look->c.row.size = size;
  fake_sink_open(&r.sink, &bed);
  struct get_stream_args args = {.place = &look->place,
                                 .row = &look->c.row,
                                 .offset = at,
                                 .len = len,
                                 .cipher_key = &key,
                                 .sink = &r.sink.sink,
                                 .cb = on_streamed,
                                 .arg = &r};
  cr_assert_eq(get_stream_start(&cluster->objects, &args, &stream), 0);
  bed_look_free(look);
  cr_assert(fake_run_while_not(&bed, &r.done));
  cr_assert_eq(r.err, r.sink.len == len ? 0 : ERR_UNAVAILABLE);
  cr_assert(r.sink.len == 0 || memcmp(r.sink.data, data + at, r.sink.len) == 0);
  fake_sink_close(&r.sink);
  fake_run(&bed);
  return r.err == 0;
}

Test(sealed, ranges_around_every_border_after_a_move) {
  const size_t borders[] = {2, 48, 4 * 48, ROOM, 3 * UNIT, 4 * ROOM, 64 * ROOM, 300 * ROOM};
  const unsigned shapes[][2] = {{3, UNIT}, {4, 16 * UNIT}, {1, 2 * UNIT}, {4, UNIT}};
  for (size_t i = 0; i < 12 * ARRAY_LEN(borders); i++) {
    size_t len = borders[i / 12] + i % 3 - 1;
    begin(4, 2, "reed_sol_van", len, true);
    recode(shapes[i % 4][0], shapes[i % 4][1], len);
    cr_assert(reads_recoded(len, 0, len));
    bed_slot(cluster, KEY, 0)->peer.up = false;
    for (size_t j = 0; j < ARRAY_LEN(borders) && borders[j] < len; j++) {
      cr_assert(reads_recoded(len, borders[j] - 1, 2));
      cr_assert(reads_recoded(len, borders[j], len - borders[j]));
    }
    cr_assert_eq(cluster->objects.stats.crc_failures, 0);
    end();
  }
}

Test(sealed, forged_chunks_are_found_after_a_move) {
  const size_t len = 150 * ROOM;
  for (uint32_t forged = 0; forged <= slots_all(5); forged++) {
    begin(4, 2, "reed_sol_van", len, true);
    recode(3, 2 * UNIT, len);
    forge(2, 0, nullptr); /* in an earlier batch */
    slots_foreach(i, forged) forge(i, 15, nullptr);
    const bool whole = reads_recoded(len, 0, len);
    cr_assert_eq(whole, slots_count(forged) <= 2, "%x", forged);
    cr_assert_eq(recoded_bad & ~forged & ~4u, 0, "%x: a sound chunk was blamed", forged);
    if (whole) cr_assert_eq(recoded_bad & 7, (forged | 4) & 7);
    end();
  }
}
