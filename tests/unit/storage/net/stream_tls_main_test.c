/* stream_tls_main_test.c: streams under TLS on loopback, between hosts that take each other for
 * another machine. peer_tcp_main_test.c sends every verb under TLS. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/net/stream_tls.h"
#include "tests/unit/storage/loop/idle_clock.h"
#include "tests/unit/storage/net/tcp_client.h"
#include "tests/unit/storage/net/toy_host.h"

#define UNITS_THAT_FIT (CHUNK_SERVER_BUFFER_BYTES / PEER_UNIT_BYTES_MAX)

static struct toy_host host;
static struct client client;
static struct peer_request stages[3 * UNITS_THAT_FIT];

/* This replaces libuv's function. Nothing is sent to the address. */
int uv_tcp_getpeername(const uv_tcp_t *handle, struct sockaddr *name, int *namelen) {
  *namelen = sizeof(struct sockaddr_in);
  return uv_ip4_addr("192.0.2.1", 1, (struct sockaddr_in *)name);
}

static bool one_machine(const char *ours, const char *theirs) {
  const char *texts[] = {ours, theirs};
  struct sockaddr_storage names[2];
  for (int i = 0; i < 2; i++)
    CHECK(uv_ip4_addr(texts[i], i, (struct sockaddr_in *)&names[i]) == 0 ||
          uv_ip6_addr(texts[i], i, (struct sockaddr_in6 *)&names[i]) == 0);
  return stream_tls_one_machine(&names[0], &names[1]);
}

static void test_addresses(void) {
  CHECK(one_machine("127.0.0.1", "127.3.0.2") && one_machine("::1", "::1"));
  CHECK(one_machine("::ffff:127.0.0.2", "::ffff:127.0.0.1"));
  CHECK(one_machine("10.0.0.1", "10.0.0.1") && one_machine("fd00::1", "fd00::1"));
  CHECK(!one_machine("10.0.0.1", "10.0.0.127") && !one_machine("fd00::1", "fd00::7f00:1"));
  CHECK(!one_machine("::ffff:10.0.0.1", "::ffff:10.0.0.2"));
}

static void run_trouble(const char *words) {
  for (uint64_t end = uv_hrtime() + WAIT_NS; !strstr(peer_host_trouble(client.host), words);) {
    CHECK(uv_hrtime() < end);
    client_turn(&client);
  }
}

/* This can take longer than a connection may be silent, so it runs before there is one. */
static void stages_fill(void) {
  for (unsigned i = 0; i < ARRAY_LEN(stages); i++) {
    stages[i] = stage_of((uint8_t)(i + 1), 0, 1);
    stages[i].timeout_ms = 60000;
    units_fill(&stages[i], (uint32_t[]){PEER_UNIT_BYTES_MAX});
  }
}

/* The listener pauses with records in hand, and the connector's batches wait for the socket. */
static void test_back_pressure(void) {
  static struct asked calls[ARRAY_LEN(stages)];
  struct toy *toy = &host.toys[2];
  toy_hold(toy, true);
  for (unsigned i = 0; i < ARRAY_LEN(calls); i++) ask(&client, &calls[i], 2, &stages[i]);
  for (uint64_t end = uv_hrtime() + WAIT_NS; toy_get(&toy->counts.in_flight) < UNITS_THAT_FIT;) {
    CHECK(uv_hrtime() < end);
    client_turn(&client);
  }
  run_for(&client, 200);
  toy_hold(toy, false);
  for (unsigned i = 0; i < ARRAY_LEN(calls); i++) {
    run_until(&client, &calls[i].done);
    CHECK(calls[i].call.reply.err == 0);
    units_free(&calls[i].call.req);
  }
  CHECK(toy_get(&toy->counts.in_flight_max) == UNITS_THAT_FIT);
  CHECK(toy_get(&toy->counts.crc_errors) == 0);
}

static struct raw proved(void) {
  char why[HELLO_WORDS_BYTES_MAX];
  struct raw r = raw_connect(host.address);
  CHECK(raw_shake(&r, &client.policy.policy, &client.map, HELLO_CONNECTOR, why) == 0);
  return r;
}

static void check_closed(struct raw *r) {
  struct frame_header head;
  uint8_t *meta;
  CHECK(!raw_next(r, &head, &meta));
  raw_close(r);
}

static void run_logged(const char *words) {
  for (uint64_t end = uv_hrtime() + WAIT_NS; !bed_log_has(words);) {
    CHECK(uv_hrtime() < end);
    run_for(&client, 10);
  }
}

static void test_what_may_follow_the_proofs(void) {
  bed_log_begin();
  struct raw r = proved();
  raw_frame(&r, FRAME_PING, 0, (struct slice){0}, (struct slice){0});
  check_closed(&r);
  run_logged("a frame that is not allowed in this phase");

  r = proved();
  raw_send(&r, "\x16\3\1\0\4oops", 9);
  run_logged("a TLS handshake that failed");
  raw_close(&r);

  r = proved();
  struct byte_writer bye = {.max = HELLO_WORDS_BYTES_MAX};
  hello_put_bye(&bye, ERR_REFUSED, "the epoch differs");
  raw_frame(&r, FRAME_BYE, 0, slice_of(bye.data, bye.len), (struct slice){0});
  byte_writer_free(&bye);
  check_closed(&r);
  run_logged("the epoch differs");
  bed_log_end();
}

int main(void) {
  idle_clock_start();
  signal(SIGPIPE, SIG_IGN); /* as the server does */
  test_addresses();
  stages_fill();
  toy_host_start(&host, 1, nullptr);
  client_open(&client, host.address, "s3cret");
  run_connected(&client, true);
  CHECK(peer_host_encrypted(client.host)); /* by `auto` at both ends */
  test_back_pressure();
  test_what_may_follow_the_proofs();
  toy_host_stop_begin(&host);
  run_trouble(err_words(ERR_SHUTDOWN)); /* the BYE came through TLS */
  client_close(&client);
  toy_host_stop(&host);
  printf("all passed\n");
  return 0;
}
