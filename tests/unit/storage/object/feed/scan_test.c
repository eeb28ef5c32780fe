/* scan_test.c: which slow drives a scan of the feed waits for. */
#include "storage/object/feed/scan.h"

#include <criterion/criterion.h>

#include "tests/unit/storage/object/fake_peer.h"

static int result = 1;

static void scanned(struct feed_scan *s, int err) {
  (void)s;
  result = err;
}

Test(feed_scan, waits_for_the_system_pool_while_another_pool_is_uncovered) {
  struct fake_bed bed;
  fake_bed_open(&bed, 1);
  struct fake_cluster *c = fake_cluster_open(&bed, 3, 1, 2, 1, "xor", 4096);
  c->map->pools[c->pool].r = 3; /* Like a pool without parity, it needs every drive. */
  fake_peer_down(&c->drives[2]);
  c->drives[1].delay_ms = 1000;
  struct feed_scan s = {.o = &c->objects, .consumer = "c", .page_len = 10, .done = scanned};
  feed_scan_start(&s);
  fake_run(&bed);
  cr_assert_eq(result, 0, "%s", err_name(result));
  cr_assert(s.ended && !s.covered);
  fake_cluster_close(c);
  fake_bed_close(&bed);
}

Test(feed_scan, asks_suspect_drives_if_the_rest_are_too_few) {
  struct fake_bed bed;
  fake_bed_open(&bed, 1);
  struct fake_cluster *c = fake_cluster_open(&bed, 3, 1, 2, 1, "xor", 4096);
  for (unsigned i = 1; i < 3; i++) {
    c->drives[i].delay_ms = 1500;
    peer_set_suspect(c->objects.peers[i], true);
  }
  struct feed_scan s = {.o = &c->objects, .consumer = "c", .page_len = 10, .done = scanned};
  feed_scan_start(&s);
  fake_run(&bed);
  cr_assert_eq(result, 0, "%s", err_name(result));
  cr_assert(s.ended && s.covered);
  cr_assert_eq(s.generation, 0, "like those of 0.4.0, the fake drives send no serial");
  fake_cluster_close(c);
  fake_bed_close(&bed);
}
