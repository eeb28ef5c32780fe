/* peer_tcp_sight_main_test.c: what a loop learns from the others, and connections on demand. One
 * loop plays all parts here. */
#include <netinet/in.h>
#include <signal.h>

#include "config/base/err.h"
#include "storage/net/peer_tcp_impl.h"
#include "tests/unit/storage/loop/idle_clock.h"
#include "tests/unit/storage/net/tcp_client.h"
#include "tests/unit/storage/net/toy_host.h"

#define DRIVE 2

static struct toy_host remote;
static struct client c;
static struct peer_host *scout;

static struct peer *drive(void) {
  return peer_host_drive(c.host, DRIVE);
}

static void begin(void) {
  remote = (struct toy_host){0};
  toy_host_start(&remote, 1, nullptr);
  client_open(&c, remote.address, "s3cret");
  run_connected(&c, true);
}

static void test_replaced_disk_is_down_before_the_next_pong(void) {
  begin();
  CHECK(drive()->up && !peer_tcp_is_replaced(drive()));
  c.policy.policy.terms[DRIVE] = 1;
  CHECK(peer_tcp_is_replaced(drive()));
  peer_host_refresh(c.host);
  CHECK(!drive()->up && peer_host_drive(c.host, DRIVE + 1)->up);
  client_close(&c);
  toy_host_stop(&remote);
}

static void greet(void) {
  c.policy.policy.hosts[1].greetings++;
  peer_host_refresh(c.host);
}

static void test_greeting_ends_the_pause(void) {
  begin();
  CHECK(toy_wait(&remote.policy.policy.hosts[0].greetings, 1));
  link_drop(c.host, "a test");
  peer_host_refresh(c.host);
  CHECK(!c.host->stream);
  greet();
  CHECK(c.host->stream);
  run_connected(&c, true);
  client_close(&c);
  toy_host_stop(&remote);
}

#define RUN_UNTIL(holds) \
  for (uint64_t end = uv_hrtime() + WAIT_NS; !(holds); client_turn(&c)) CHECK(uv_hrtime() < end)

static void test_greeting_replaces_a_connection_that_was_cut(void) {
  const int ttl_min = 255; /* No packet arrives with this TTL, so the socket drops them all. */
  uv_os_fd_t fd;
  begin();
  RUN_UNTIL(uv_now(&c.loop) - c.host->stream->last_rx_ms >= PEER_SILENCE_MS_MIN);
  greet();
  CHECK(peer_host_connected(c.host)); /* It was only idle. */
  RUN_UNTIL(!c.host->ping_out);
  CHECK(uv_fileno((uv_handle_t *)&c.host->stream->tcp, &fd) == 0);
  CHECK(setsockopt(fd, IPPROTO_IP, IP_MINTTL, &ttl_min, sizeof ttl_min) == 0);
  RUN_UNTIL(drive()->suspect && stream_backs_off(c.host->stream));
  greet();
  CHECK(c.host->stream && !peer_host_connected(c.host));
  run_connected(&c, true);
  CHECK(drive()->up && !drive()->suspect);
  client_close(&c);
  toy_host_stop(&remote);
}

static void test_pong_clears_a_drive_whose_call_was_cancelled(void) {
  struct peer_request req = read_of("key", 20000);
  struct asked a;
  begin();
  toy_hold(&remote.toys[DRIVE], true);
  ask(&c, &a, DRIVE, &req);
  RUN_UNTIL(drive()->suspect);
  for (uint64_t ping_ms = c.host->ping_ms; c.host->ping_ms == ping_ms || c.host->ping_out;) {
    client_turn(&c);
    CHECK(drive()->suspect); /* No PONG clears it while the call is overdue. */
  }
  peer_cancel(&a.call);
  toy_hold(&remote.toys[DRIVE], false);
  RUN_UNTIL(a.done && !drive()->suspect);
  client_close(&c);
  toy_host_stop(&remote);
}

static void test_pong_names_a_drive_that_hangs(void) {
  remote = (struct toy_host){.suspect[DRIVE + 1] = true};
  toy_host_start(&remote, 1, nullptr);
  client_open(&c, remote.address, "s3cret");
  run_connected(&c, true);
  RUN_UNTIL(peer_host_drive(c.host, DRIVE + 1)->suspect && !drive()->suspect);
  struct peer_request req = read_of("key", 20000);
  struct asked a;
  CHECK(ask_wait(&c, &a, DRIVE + 1, &req) == 0 && peer_host_drive(c.host, DRIVE + 1)->suspect);
  peer_call_release(&a.call);
  client_close(&c);
  toy_host_stop(&remote);
}

/* Makes c.host a follower in a large cluster, beside a scout that is connected. */
static void begin_large(void) {
  begin();
  peer_host_close(c.host, nullptr, nullptr);
  while (c.map.host_count <= PEER_EAGER_HOSTS_MAX) c.map.hosts[c.map.host_count++].id = "other";
  scout = peer_host_new(PEER_SCOUT, c.env, &c.map, 1, &c.policy.policy);
  c.host = scout;
  run_connected(&c, true);
  c.host = peer_host_new(PEER_FOLLOWER, c.env, &c.map, 1, &c.policy.policy);
  peer_host_refresh(c.host);
  CHECK(drive()->up && !c.host->stream);
}

static void end_large(void) {
  peer_host_close(scout, nullptr, nullptr);
  client_close(&c);
}

static void test_first_call_connects(void) {
  struct peer_request req = read_of("key", 20000), hasty = read_of("key", PEER_SUSPECT_MS);
  struct asked cancelled, late, answered;
  begin_large();
  ask(&c, &cancelled, DRIVE, &req);
  ask(&c, &late, DRIVE, &hasty);
  peer_cancel(&cancelled.call);
  waiting_tick(c.host, uv_now(&c.loop) + PEER_SUSPECT_MS);
  CHECK(drive()->suspect);
  CHECK(ask_wait(&c, &answered, DRIVE, &req) == 0 && !drive()->suspect);
  CHECK(cancelled.done_count == 1 && cancelled.call.reply.err == ERR_CANCELLED);
  CHECK(late.done_count == 1 && late.call.reply.err == ERR_TIMEOUT);
  peer_call_release(&answered.call);
  end_large();
  toy_host_stop(&remote);
}

static void test_first_call_finds_no_host(bool scout_has_told) {
  struct peer_request req = read_of("key", 20000);
  struct asked a;
  begin_large();
  toy_host_stop(&remote);
  while (peer_host_connected(scout)) client_turn(&c);
  if (scout_has_told) peer_host_refresh(c.host);
  CHECK(drive()->up == !scout_has_told);
  CHECK(ask_wait(&c, &a, DRIVE, &req) == ERR_PEER_DOWN && !drive()->up);
  end_large();
}

static void test_close_ends_a_waiting_call(void) {
  struct peer_request req = read_of("key", 20000);
  struct asked a;
  begin_large();
  ask(&c, &a, DRIVE, &req);
  end_large();
  CHECK(a.done_count == 1 && a.call.reply.err == ERR_PEER_DOWN);
  toy_host_stop(&remote);
}

int main(void) {
  idle_clock_start();
  signal(SIGPIPE, SIG_IGN); /* as the server does */
  test_replaced_disk_is_down_before_the_next_pong();
  test_greeting_ends_the_pause();
  test_greeting_replaces_a_connection_that_was_cut();
  test_pong_clears_a_drive_whose_call_was_cancelled();
  test_pong_names_a_drive_that_hangs();
  test_first_call_connects();
  test_first_call_finds_no_host(false);
  test_first_call_finds_no_host(true);
  test_close_ends_a_waiting_call();
  return 0;
}
