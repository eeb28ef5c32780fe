/* http_main_test.c: the transport against a store that is slow or hangs.
 *
 * The store is a fiber of the client's loop, so a busy machine delays both alike. */
#include <netinet/in.h>
#include <signal.h>
#include <unistd.h>

#include "server/copy/remote/remote.h"
#include "storage/loop/env_uv_fiber.h"
#include "tests/unit/server/http/http_bed.h"

#define STALL_MS 1000
#define BODY_BYTES 60000

static struct remote_writable *store;
static struct fiber_group calls;
static int listener;

static void store_open(unsigned connections) {
  struct sockaddr_in at = {AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  char url[64], words[REMOTE_WORDS_BYTES];
  listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  CHECK(setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &(int){2048}, sizeof(int)) == 0);
  CHECK(bind(listener, (struct sockaddr *)&at, sizeof at) == 0 && listen(listener, 16) == 0);
  CHECK(getsockname(listener, (struct sockaddr *)&at, &(socklen_t){sizeof at}) == 0);
  snprintf(url, sizeof url, "http://127.0.0.1:%d", ntohs(at.sin_port));
  const struct remote_config config = {url, .access_key = "a", .secret_key = "s",
                                       .stall_ms = STALL_MS, .connections = connections};
  CHECK(remote_open_writable(fiber_env(), &config, words, &store) == 0);
}

static void store_close(void) {
  remote_close(remote_of(store));
  close(listener);
}

static _waits_ int store_accept(void) {
  int fd;
  while ((fd = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK)) < 0) fiber_sleep(1);
  return fd;
}

/* Reads at 25 KB/s up to the "!" that ends each body. */
static _waits_ void store_answer(int fd) {
  static const char answer[] = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
  char bytes[500];
  for (ssize_t len; (len = read(fd, bytes, sizeof bytes)) <= 0 || bytes[len - 1] != '!';) {
    CHECK(calls.count > 0 && len != 0);
    fiber_sleep(20);
  }
  CHECK(write(fd, answer, strlen(answer)) > 0);
}

struct put {
  size_t bytes;
  int err;
};

static _waits_ void put_run(void *arg) {
  static const char body[BODY_BYTES] = {[BODY_BYTES - 1] = '!'};
  const struct put put = *(struct put *)arg;
  _cleanup_(remote_call_reset) struct remote_call call = {
      SLICE_LIT("b"), .body = slice_of(body + BODY_BYTES - put.bytes, put.bytes), .once = true};
  await_remote_write(store, REMOTE_PUT, &call);
  CHECK(call.err == put.err);
}

static _waits_ void put_start(size_t bytes, int err) {
  fiber_spawn(&calls, 16, put_run, &(struct put){bytes, err});
}

/* libcurl takes the whole body at once, and it then needs more than twice STALL_MS. */
static _waits_ void test_slow_line_is_no_stall(void *unused) {
  store_open(1);
  put_start(BODY_BYTES, 0);
  const int fd = store_accept();
  store_answer(fd);
  fiber_join(&calls);
  close(fd);
  store_close();
}

static _waits_ void test_calls_share_the_connections(void *unused) {
  store_open(1);
  for (int i = 0; i < 4; i++) put_start(1, 0);
  const int fd = store_accept();
  for (int i = 0; i < 4; i++) store_answer(fd);
  fiber_join(&calls);
  CHECK(accept(listener, nullptr, nullptr) < 0);

  put_start(1, ERR_CANCELLED);
  put_start(1, ERR_CANCELLED);
  fiber_group_cancel(&calls);
  fiber_join(&calls);
  close(fd);
  store_close();
}

static _waits_ void test_stall_retires_idle_connections(void *unused) {
  int fds[3];
  store_open(2);
  for (int i = 0; i < 2; i++) put_start(1, 0);
  for (int i = 0; i < 2; i++) fds[i] = store_accept();
  for (int i = 0; i < 2; i++) store_answer(fds[i]);
  fiber_join(&calls);
  put_start(BODY_BYTES, ERR_TIMEOUT);
  fiber_join(&calls);
  put_start(1, 0);
  store_answer(fds[2] = store_accept());
  fiber_join(&calls);
  for (int i = 0; i < 3; i++) close(fds[i]);
  store_close();
}

int main(void) {
  uv_loop_t loop;
  struct env_uv *env = nullptr;
  signal(SIGPIPE, SIG_IGN);
  CHECK(uv_loop_init(&loop) == 0 && env_uv_open(&loop, nullptr, 0, &env) == 0);
  env_uv_run_fiber(env, test_slow_line_is_no_stall, nullptr);
  env_uv_run_fiber(env, test_calls_share_the_connections, nullptr);
  env_uv_run_fiber(env, test_stall_retires_idle_connections, nullptr);
  env_uv_close(env);
  uv_run(&loop, UV_RUN_DEFAULT);
  CHECK(uv_loop_close(&loop) == 0);
  return 0;
}
