/* transport_main_test.c: HTTP uses the transport that it is given, and accepts connections again
 * after memory was short. The program is linked with --wrap=calloc. */
#include "server/http/conn.h"
#include "tests/unit/server/http/http_bed.h"

static atomic_int failures_left, written_bytes, shutdowns, closes;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): the linker prescribes these names. */
void *__real_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size) {
  if (count * size != sizeof(struct http_conn) || failures_left == 0)
    return __real_calloc(count, size);
  failures_left--;
  return nullptr;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

static void say_hello(struct bed *bed) {
  struct client c;
  struct reply r;
  client_open(&c, bed);
  client_say(&c, "GET /hello HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  CHECK(client_reply(&c, false, &r) && r.status == 200);
  CHECK(client_end(&c) == 0);
  reply_free(&r);
  client_close(&c);
}

/* No connection is open, so nothing but the listener's own timer can wake it. */
static void test_no_memory_for_the_first_connection(void) {
  struct bed bed;
  bed_start(&bed, bed_limits());
  failures_left = 3;
  say_hello(&bed);
  CHECK(failures_left == 0);
  say_hello(&bed);
  CHECK(!bed.secure);
  bed_stop(&bed);
}

static int spy_write(struct transport *t, struct transport_write *w, uv_buf_t *bufs,
                     unsigned count) {
  for (unsigned i = 0; i < count; i++) written_bytes += (int)bufs[i].len;
  return transport_tcp.write(t, w, bufs, count);
}

static int spy_shutdown(struct transport *t) {
  shutdowns++;
  return transport_tcp.shutdown(t);
}

static void spy_close(struct transport *t, bool reset) {
  transport_tcp.close(t, reset);
  closes++;
}

static uint8_t spy_tls_version(const struct transport *t) {
  return 13;
}

static void test_another_transport(void) {
  struct bed bed;
  struct transport_ops spy = transport_tcp;
  spy.write = spy_write;
  spy.shutdown = spy_shutdown;
  spy.close = spy_close;
  spy.tls_version = spy_tls_version;
  bed_start_on(&bed, bed_limits(), &spy);
  say_hello(&bed);
  bed_wait(&closes, 1, "the close");
  CHECK(bed.secure && shutdowns == 1);
  CHECK(written_bytes > 0 && bed_stats(&bed).bytes_out == (uint64_t)written_bytes);
  bed_stop(&bed);
}

int main(void) {
  test_no_memory_for_the_first_connection();
  test_another_transport();
  return 0;
}
