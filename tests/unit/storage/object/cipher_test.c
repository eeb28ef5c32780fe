/* cipher_test.c: objects that are encrypted on the drives: none holds a piece of them in
 * clear, every range comes back right from any k chunks, and only with the key. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "tests/unit/storage/object/put_bed.h"

#define UNIT 4096u
#define KEY "a/secret"
#define MARK "no one shall read this"

static struct fake_bed bed;
static const struct object_key right_key[] = {{.bytes = "right"}},
                               wrong_key[] = {{.bytes = "wrong"}};

static struct fake_cluster *open_cluster(void) {
  fake_bed_open(&bed, 78);
  return fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", UNIT);
}

static void close_cluster(struct fake_cluster *c) {
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

/* Any piece of the body begins with or soon meets the mark. */
static uint8_t *marked_bytes(size_t len) {
  uint8_t *data = malloc(len + 1);
  cr_assert(data);
  for (size_t i = 0; i < len; i++) data[i] = (uint8_t)MARK[i % (sizeof MARK - 1)];
  return data;
}

static void put(struct fake_cluster *c, const uint8_t *data, size_t len,
                const struct object_key *key) {
  struct put_run r;
  put_run_open(&r, c, KEY, data, len);
  r.args.cipher_key = key;
  cr_assert_eq(put_run_all(&r), 0);
  uint8_t md5[MD5_LEN];
  char etag[2 * MD5_LEN + 1];
  struct digest d;
  cr_assert_eq(digest_begin(&d, DIGEST_MD5), 0);
  digest_update(&d, data, len);
  digest_end(&d, md5);
  hex_encode(md5, sizeof md5, etag);
  cr_assert_str_eq(r.result.etag, etag, "of the body as it came");
  fake_run(&bed);
}

struct range {
  const struct object_key *key;
  uint64_t at, len;
  bool done, cancel;
  int err;
  struct fake_sink sink;
};

static void on_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct range *r = arg;
  cr_assert_eq(err, 0);
  (void)row;
  if (r->key) object_get_cipher(get, r->key);
  object_get_read(get, r->at, r->len, &r->sink.sink);
  if (r->cancel) object_get_cancel(get);
}

static void on_done(void *arg, int err, bool sent_any) {
  struct range *r = arg;
  (void)sent_any;
  r->err = err;
  r->done = true;
}

/* Whether the range reads as `data` has it. */
static bool reads(struct fake_cluster *c, const uint8_t *data, struct range r) {
  static const struct object_get_ops ops = {.found = on_found, .done = on_done};
  struct object_get *get;
  fake_sink_open(&r.sink, &bed);
  cr_assert_eq(object_get_start(&c->objects, &c->bucket, slice_str(KEY), true, &ops, &r, &get), 0);
  cr_assert(fake_run_while_not(&bed, &r.done));
  cr_assert_eq(r.err, r.cancel ? ERR_CANCELLED : 0);
  if (!r.cancel) cr_assert_eq(r.sink.len, r.len);
  bool same = r.sink.len == r.len && memcmp(r.sink.data, data + r.at, r.len) == 0;
  fake_sink_close(&r.sink);
  fake_run(&bed);
  return same;
}

static const size_t sizes[] = {50, UNIT + 1, 4 * UNIT, 40 * 4 * UNIT + 4321};

Test(object_cipher, only_with_the_key) {
  for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
    struct fake_cluster *c = open_cluster();
    uint8_t *data = marked_bytes(sizes[i]);
    put(c, data, sizes[i], right_key);
    cr_assert(reads(c, data, (struct range){.key = right_key, .len = sizes[i]}));
    cr_assert_not(reads(c, data, (struct range){.key = wrong_key, .len = sizes[i]}));
    cr_assert_not(reads(c, data, (struct range){.len = sizes[i]}));
    free(data);
    close_cluster(c);
  }
}

Test(object_cipher, what_the_drives_hold_tells_nothing) {
  for (int ciphered = 0; ciphered < 2; ciphered++)
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
      struct fake_cluster *c = open_cluster();
      uint8_t *data = marked_bytes(sizes[i]), *stored = nullptr;
      size_t len = 0;
      put(c, data, sizes[i], ciphered ? right_key : nullptr);
      cr_assert_eq(bed_get(c, KEY, &stored, &len), 0); /* as it is stored: without a key */
      cr_assert_eq(len, sizes[i]);
      bool clear = memmem(stored, len, MARK, 8);
      cr_assert_eq(clear, !ciphered);
      free(stored);
      free(data);
      close_cluster(c);
    }
}

Test(object_cipher, every_range_from_any_chunks) {
  struct fake_cluster *c = open_cluster();
  const size_t len = 30 * 4 * UNIT + 777;
  const size_t borders[] = {0, 1, 15, 16, UNIT - 1, UNIT + 5, 4 * UNIT, 17 * 4 * UNIT + 3, len - 1};
  uint8_t *data = bed_bytes(len, 3);
  put(c, data, len, right_key);
  for (int lost = 0; lost < 2; lost++) {
    if (lost) bed_slot(c, KEY, 0)->peer.up = bed_slot(c, KEY, 2)->peer.up = false;
    for (size_t i = 0; i < ARRAY_LEN(borders); i++)
      for (size_t j = i; j < ARRAY_LEN(borders); j++)
        cr_assert(
            reads(c, data,
                  (struct range){
                      .key = right_key, .at = borders[i], .len = borders[j] - borders[i] + 1}),
            "%zu to %zu, lost %d", borders[i], borders[j], lost);
  }
  (void)reads(c, data, (struct range){.key = right_key, .len = len, .cancel = true});
  free(data);
  close_cluster(c);
}
