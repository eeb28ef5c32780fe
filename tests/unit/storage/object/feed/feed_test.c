/* feed_test.c: when a host renews its lease while work waits. */
#include "storage/object/feed/feed.h"

#include <criterion/criterion.h>

#include "tests/unit/storage/object/fake_peer.h"

static void ready(void *arg) {
  (void)arg;
}

static bool renews(unsigned hosts) {
  struct fake_bed bed;
  struct feed *f;
  fake_bed_open(&bed, 1);
  struct fake_cluster *c = fake_cluster_open(&bed, hosts, 3 / hosts, 2, 1, "xor", 4096);
  cr_assert_eq(feed_open(&c->objects, &(struct feed_args){"waiting", .ready = ready}, &f), 0);
  fake_run_for(&bed, 20000);
  cr_assert(feed_serves(f));
  const unsigned writes = fake_calls(c, PEER_ACCEPT);
  fake_run_for(&bed, 20000);
  const bool wrote = fake_calls(c, PEER_ACCEPT) > writes;
  cr_assert(feed_serves(f));
  feed_close(f);
  fake_run(&bed);
  fake_cluster_close(c);
  fake_bed_close(&bed);
  return wrote;
}

Test(feed, only_a_host_with_rivals_renews_its_lease) {
  cr_assert(renews(3));
  cr_assert(!renews(1));
}
