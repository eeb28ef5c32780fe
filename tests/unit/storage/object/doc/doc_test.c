/* doc_test.c: small documents: read whole, written by compare-and-swap, by gateways that race, with
 * drives down and in every size. */
#include "storage/object/doc/doc.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "tests/unit/storage/object/fake_peer.h"

static const struct id128 set = {{'t', 'e', 's', 't'}};

static struct fake_bed bed;
static struct fake_cluster *cluster;

struct answer {
  bool done;
  int err;
  size_t len;
  char text[DOC_BYTES_MAX + 1];
  char etag[ETAG_BYTES_MAX + 1];
};

static void setup(void) {
  fake_bed_open(&bed, 7);
  cluster = fake_cluster_open(&bed, 6, 1, 4, 2, "reed_sol_van", 4096);
}

static void teardown(void) {
  fake_cluster_close(cluster);
  fake_bed_close(&bed);
}

static void was_read(void *arg, int err, struct slice text, const char *etag) {
  struct answer *a = arg;
  cr_assert(!a->done, "a callback runs once");
  a->done = true;
  a->err = err;
  a->len = text.len;
  if (text.len) memcpy(a->text, text.data, text.len);
  if (err == 0) snprintf(a->etag, sizeof a->etag, "%s", etag);
}

static void was_written(void *arg, int err) {
  struct answer *a = arg;
  cr_assert(!a->done, "a callback runs once");
  a->done = true;
  a->err = err;
}

static struct answer *doc_get(struct object_layer *o, const char *key) {
  static struct answer a;
  memset(&a, 0, sizeof a);
  cr_assert_eq(doc_read_start(o, &set, slice_str(key), was_read, &a), 0);
  cr_assert(!a.done, "never inside the start");
  cr_assert(fake_run_while_not(&bed, &a.done));
  return &a;
}

static int doc_put(struct object_layer *o, const char *key, struct slice text,
                   const char *if_match) {
  static struct answer a;
  a.done = false;
  cr_assert_eq(doc_write_start(o, &set, slice_str(key), text, if_match, was_written, &a), 0);
  cr_assert(!a.done, "never inside the start");
  cr_assert(fake_run_while_not(&bed, &a.done));
  return a.err;
}

Test(doc, comes_back_as_it_was_in_every_size, .init = setup, .fini = teardown) {
  static const size_t sizes[] = {1, 2, 100, 4095, 4096, 4097, 16384, 16385, DOC_BYTES_MAX};
  struct object_layer *o = &cluster->objects, *other = fake_cluster_gateway(cluster);
  uint8_t *text = malloc(DOC_BYTES_MAX + 1);
  for (size_t i = 0; i <= DOC_BYTES_MAX; i++) text[i] = (uint8_t)(i * 31 + i / 251);
  for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
    char key[32];
    snprintf(key, sizeof key, "size/%zu", sizes[i]);
    cr_assert_eq(doc_put(o, key, slice_of(text, sizes[i]), nullptr), 0);
    struct answer *a = doc_get(other, key);
    cr_assert_eq(a->err, 0, "%zu bytes: %s", sizes[i], err_name(a->err));
    cr_assert_eq(a->len, sizes[i]);
    cr_assert(memcmp(a->text, text, sizes[i]) == 0, "%zu bytes", sizes[i]);
  }
  cr_assert_eq(doc_write_start(o, &set, SLICE_LIT("k"), slice_of(text, DOC_BYTES_MAX + 1), nullptr,
                               was_written, nullptr),
               ERR_TOO_LARGE);
  cr_assert_eq(doc_get(o, "none")->err, ERR_NO_SUCH_KEY);
  free(text);
}

Test(doc, is_swapped_only_where_it_is_what_was_read, .init = setup, .fini = teardown) {
  struct object_layer *o = &cluster->objects, *other = fake_cluster_gateway(cluster);
  char first[ETAG_BYTES_MAX + 1];
  cr_assert_eq(doc_put(o, "k", SLICE_LIT("one"), nullptr), 0);
  cr_assert_eq(doc_put(other, "k", SLICE_LIT("two"), nullptr), ERR_PRECONDITION, "there is one");
  snprintf(first, sizeof first, "%s", doc_get(other, "k")->etag);
  cr_assert_eq(doc_put(other, "k", SLICE_LIT("two"), first), 0);
  cr_assert_eq(doc_put(o, "k", SLICE_LIT("three"), first), ERR_PRECONDITION);
  /* The same text again is another document. */
  char second[ETAG_BYTES_MAX + 1];
  snprintf(second, sizeof second, "%s", doc_get(o, "k")->etag);
  cr_assert_eq(doc_put(o, "k", SLICE_LIT("one"), second), 0);
  cr_assert_str_neq(doc_get(o, "k")->etag, first);
  cr_assert_eq(doc_put(o, "k", SLICE_LIT("x"), first), ERR_PRECONDITION);
  struct slice none = {nullptr, 0};
  cr_assert_eq(doc_put(o, "k", none, second), ERR_PRECONDITION, "an old one is not removed");
  cr_assert_eq(doc_put(o, "k", none, "*"), 0);
  cr_assert_eq(doc_get(other, "k")->err, ERR_NO_SUCH_KEY);
  cr_assert_eq(doc_put(other, "k", SLICE_LIT("again"), nullptr), 0);
}

Test(doc, of_two_that_create_it_at_once_one_does, .init = setup, .fini = teardown) {
  struct object_layer *o = &cluster->objects, *other = fake_cluster_gateway(cluster);
  static struct answer a, b;
  for (unsigned i = 0; i < 20; i++) {
    char key[32];
    snprintf(key, sizeof key, "race/%u", i);
    memset(&a, 0, sizeof a);
    memset(&b, 0, sizeof b);
    cr_assert_eq(doc_write_start(o, &set, slice_str(key), SLICE_LIT("a"), nullptr, was_written, &a),
                 0);
    cr_assert_eq(
        doc_write_start(other, &set, slice_str(key), SLICE_LIT("b"), nullptr, was_written, &b), 0);
    cr_assert(fake_run_while_not(&bed, &a.done) && fake_run_while_not(&bed, &b.done));
    cr_assert(a.err != 0 || b.err != 0, "both were told that they made it");
    struct answer *r = doc_get(o, key);
    if (a.err == 0) cr_assert_eq(r->text[0], 'a');
    if (b.err == 0) cr_assert_eq(r->text[0], 'b');
  }
}

Test(doc, survives_drives_and_says_when_too_few_answer, .init = setup, .fini = teardown) {
  struct object_layer *o = &cluster->objects;
  cr_assert_eq(doc_put(o, "k", SLICE_LIT("text"), nullptr), 0);
  fake_peer_down(&cluster->drives[0]);
  fake_peer_down(&cluster->drives[1]);
  struct answer *a = doc_get(o, "k");
  cr_assert_eq(a->err, 0, "%s", err_name(a->err));
  cr_assert_eq(a->len, 4u);
  for (unsigned i = 0; i < 6; i++) fake_peer_down(&cluster->drives[i]);
  cr_assert_eq(doc_get(o, "k")->err, ERR_UNAVAILABLE);
  cr_assert_lt(doc_put(o, "k2", SLICE_LIT("text"), nullptr), 0);
  for (unsigned i = 0; i < 6; i++) fake_peer_up(&cluster->drives[i]);
  cr_assert_eq(doc_get(o, "k")->err, 0);
}
