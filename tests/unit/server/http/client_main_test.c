/* client_main_test.c: the blocking client against the toy server. */
#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"
#include "server/http/client.h"
#include "tests/unit/server/http/http_bed.h"

static int ask(struct http_client *c, const char *method, const char *path) {
  struct byte_writer answer = {.max = 1000};
  struct http_call call = {.method = method, .path = path, .headers = "", .answer = &answer};
  int status = http_client_call(c, &call);
  byte_writer_free(&answer);
  return status;
}

static void test_repeated_body(struct http_client *c) {
  uint8_t pattern[1009];
  for (size_t i = 0; i < sizeof pattern; i++) pattern[i] = bed_byte(i);
  struct byte_writer answer = {.max = 1 << 20};
  struct http_call call = {.method = "PUT",
                           .path = "/echo?r=65536",
                           .headers = "",
                           .body = slice_of(pattern, sizeof pattern),
                           .length = 600000,
                           .answer = &answer};
  CHECK(http_client_call(c, &call) == 200);
  CHECK(answer.len == call.length && call.answer_length == call.length);
  for (size_t i = 0; i < answer.len; i++) CHECK(answer.data[i] == pattern[i % sizeof pattern]);
  byte_writer_free(&answer);
}

int main(void) {
  struct bed bed;
  struct http_address to;
  char url[64];
  bed_start(&bed, bed_limits());
  CHECK(http_address_parse("127.0.0.1", &to) == ERR_INVALID);
  snprintf(url, sizeof url, ":%d", bed.port); /* An empty hostname means loopback. */
  CHECK(http_address_parse(url, &to) == 0);
  struct http_client *c = http_client_new(&to, NULL);

  test_repeated_body(c);
  CHECK(ask(c, "HEAD", "/hello") == 200);
  CHECK(ask(c, "GET", "/status?n=204") == 204);
  CHECK(ask(c, "GET", "/status?n=404") == 404);
  CHECK(ask(c, "GET", "/stream?n=10") == 200);
  CHECK(bed_stats(&bed).connections == 1);

  /* Each error ends its connection, and the next request gets a new one. */
  CHECK(ask(c, "GET", "/big?n=1001") == ERR_TOO_LARGE);
  CHECK(ask(c, "GET", "/short") == -ECONNRESET);
  CHECK(ask(c, "GET", "/stream?n=1001") == ERR_TOO_LARGE);
  CHECK(ask(c, "GET", "/big?n=1000") == 200);
  CHECK(bed_stats(&bed).connections == 4);
  http_client_free(c);
  bed_stop(&bed);
  return 0;
}
