/* fetch_main_test.c: the HTTP client against the toy server. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <unistd.h>

#include "server/fetch/fetch.h"
#include "storage/loop/env_uv_fiber.h"
#include "tests/unit/server/http/http_bed.h"

#define LONG_MS 300000

static struct bed bed;
static char url[64];

static _waits_ int get(struct fetch_session *session, const char *path) {
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  return fetch(session, &(struct fetch_request){url, path, .answer_bytes_max = 1000}, &answer);
}

static _waits_ void test_session(void *unused) {
  struct fetch_session *s = fetch_session_new(fiber_env());
  CHECK(get(s, "/status?n=204") == 204);
  CHECK(get(s, "/status?n=404") == 404);
  CHECK(get(s, "/stream?n=10") == 200);
  CHECK(bed_stats(&bed).connections == 1);

  /* Each error ends its connection, and the next request gets a new one. */
  CHECK(get(s, "/big?n=1001") == ERR_TOO_LARGE);
  CHECK(get(s, "/short") == -ECONNRESET);
  CHECK(get(s, "/stream?n=1001") == ERR_TOO_LARGE);
  CHECK(get(s, "/big?n=1000") == 200);
  CHECK(bed_stats(&bed).connections == 4);

  /* The server closes this one, and the next request does not fail because of that. */
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  CHECK(fetch(s, &(struct fetch_request){url, "/hello", .headers = "Connection: close\n"},
              &answer) == 200);
  CHECK(get(s, "/hello") == 200);
  CHECK(bed_stats(&bed).connections == 5);
  fetch_session_free(s);
}

struct child {
  struct fetch_request request;
  struct fiber_group group;
  int status;
};

static _waits_ void child_main(void *arg) {
  struct child *c = arg;
  _cleanup_(fetch_answer_free) struct fetch_answer answer = {0};
  c->status = fetch(nullptr, &c->request, &answer);
}

static _waits_ void test_cancel(void *unused) {
  struct child hung = {{url, "/hang", .timeout_ms = LONG_MS}};
  struct child graceful = {{url, "/hello", .grace_ms = LONG_MS}};
  fiber_spawn(&hung.group, 2, child_main, &hung);
  while (!bed.hung) fiber_sleep(1);
  fiber_spawn(&hung.group, 2, child_main, &graceful);
  fiber_group_cancel(&hung.group);
  fiber_join(&hung.group);
  CHECK(hung.status == -ETIMEDOUT && graceful.status == 200);
}

/* Only this loop writes the pipe, so reading it on the loop would never end. */
static _waits_ void test_file_that_blocks(void *unused) {
  for (int is_ca = 0; is_ca < 2; is_ca++) {
    int ends[2];
    char path[32], secure[64];
    CHECK(pipe(ends) == 0);
    snprintf(path, sizeof path, "/proc/self/fd/%d", ends[0]);
    snprintf(secure, sizeof secure, "https://127.0.0.1:%d", bed.port);
    struct child c = {{is_ca ? secure : url, "/hello"}};
    *(is_ca ? &c.request.ca_file : &c.request.token_file) = path;
    fiber_spawn(&c.group, 1, child_main, &c);
    if (is_ca) fiber_group_cancel(&c.group);
    fiber_sleep(20);
    CHECK(write(ends[1], "token\n", 6) == 6 && close(ends[1]) == 0);
    fiber_join(&c.group);
    CHECK(c.status == (is_ca ? -ETIMEDOUT : 200));
    close(ends[0]);
  }
}

/* The server is this fiber, so a busy machine delays it as much as the client. */
static _waits_ void test_each_byte_ends_a_stall(void *unused) {
  static const char head[] = "HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n";
  struct sockaddr_in at = {AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  CHECK(bind(listener, (struct sockaddr *)&at, sizeof at) == 0 && listen(listener, 1) == 0);
  CHECK(getsockname(listener, (struct sockaddr *)&at, &(socklen_t){sizeof at}) == 0);
  char slow[64], request[1000];
  snprintf(slow, sizeof slow, "http://127.0.0.1:%d", ntohs(at.sin_port));
  struct child c = {{slow, .answer_bytes_max = 100, .stall_ms = 300}};
  fiber_spawn(&c.group, 1, child_main, &c);

  int fd;
  while ((fd = accept4(listener, nullptr, nullptr, SOCK_NONBLOCK)) < 0) fiber_sleep(1);
  CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0);
  while (read(fd, request, sizeof request) < 0) fiber_sleep(1);
  CHECK(write(fd, head, strlen(head)) > 0);
  for (int i = 0; i < 20; i++) {
    fiber_sleep(30);
    CHECK(c.group.count == 1 && write(fd, " ", 1) == 1);
  }
  for (int i = 0; i < 100 && c.group.count; i++) fiber_sleep(30);
  CHECK(c.status == -ETIMEDOUT);
  close(fd);
  close(listener);
}

static void test_blocking(void) {
  static uint8_t bytes[600000];
  for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = bed_byte(i);
  const struct fetch_request put = {url, "/echo?r=65536", "PUT",
                                    .body = slice_of(bytes, sizeof bytes),
                                    .answer_bytes_max = sizeof bytes};
  struct fetch_answer answer;
  CHECK(fetch_blocking(&put, nullptr, &answer) == 200);
  CHECK(slice_eq(put.body, slice_of(answer.body.data, answer.body.len)));
  fetch_answer_free(&answer);
  CHECK(fetch_blocking(&put, &(int){SIGINT}, &answer) < 0);
  fetch_answer_free(&answer);
}

int main(void) {
  uv_loop_t loop;
  struct env_uv *env = nullptr;
  signal(SIGPIPE, SIG_IGN);
  setenv("http_proxy", "unusable://127.0.0.1", 1);
  unsetenv("no_proxy");
  unsetenv("NO_PROXY");
  bed_start(&bed, bed_limits());
  snprintf(url, sizeof url, "http://127.0.0.1:%d", bed.port);
  CHECK(uv_loop_init(&loop) == 0 && env_uv_open(&loop, nullptr, 0, &env) == 0);
  env_uv_run_fiber(env, test_session, nullptr);
  env_uv_run_fiber(env, test_cancel, nullptr);
  env_uv_run_fiber(env, test_file_that_blocks, nullptr);
  env_uv_run_fiber(env, test_each_byte_ends_a_stall, nullptr);
  test_blocking();
  env_uv_close(env);
  uv_run(&loop, UV_RUN_DEFAULT);
  CHECK(uv_loop_close(&loop) == 0);
  bed_want(&bed, BED_RELEASE);
  bed_stop(&bed);
  return 0;
}
