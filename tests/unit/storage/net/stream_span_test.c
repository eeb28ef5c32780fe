/* stream_span_test.c: frames from a file and frames from memory never run into each other. */
#include <criterion/criterion.h>
#include <sys/mman.h>
#include <unistd.h>

#include "storage/drive/store/span.h"
#include "storage/net/stream.h"

static uint8_t bytes[SPAN_BYTES_MAX], copy[SPAN_BYTES_MAX], got[SPAN_BYTES_MAX + 100];
static unsigned written;

static void on_written(struct stream_tx *tx, int err) {
  cr_assert_eq(err, 0);
  written++;
}

/* Makes the writing half of an open stream with a small socket, and returns the other end. */
static int open_stream(uv_loop_t *loop, struct stream *s) {
  int sockets[2];
  cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets), 0);
  cr_assert_eq(setsockopt(sockets[0], SOL_SOCKET, SO_SNDBUF, &(int){32768}, sizeof(int)), 0);
  *s = (struct stream){.state = STREAM_OPEN, .flush.data = s};
  list_init(&s->outbox);
  list_init(&s->unsent);
  uv_prepare_init(loop, &s->flush);
  uv_tcp_init(loop, &s->tcp);
  cr_assert_eq(uv_tcp_open(&s->tcp, sockets[0]), 0);
  return sockets[1];
}

static bool write_span(struct stream *s, struct stream_tx *tx, const char *head,
                       const struct span *span) {
  struct span_bulk bulk = {.copy = copy};
  cr_assert(span_take_warm(span, &bulk));
  return stream_write_span(s, tx, slice_str(head), &bulk);
}

Test(stream_span, a_frame_that_the_socket_takes_in_part_stays_whole) {
  uv_loop_t loop;
  struct stream s;
  struct stream_tx tx[4] = {{on_written}, {on_written}, {on_written}, {on_written}};
  char plain[] = "plain";
  for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)('a' + i % 23);
  int file = memfd_create("span", MFD_CLOEXEC);
  cr_assert_eq(write(file, bytes, sizeof bytes), sizeof bytes);
  cr_assert_eq(uv_loop_init(&loop), 0);
  int other = open_stream(&loop, &s);
  const struct span small = {file, 1, 3}, large = {file, 0, sizeof bytes};

  stream_write(&s, &tx[0], &(uv_buf_t){.base = plain, .len = 5}, 1);
  cr_assert(write_span(&s, &tx[1], "1", &small));
  cr_assert(write_span(&s, &tx[2], "2", &large));
  ssize_t len = read(other, got, sizeof got); /* The socket has room again. */
  cr_assert_not(write_span(&s, &tx[3], "3", &small));
  cr_assert_eq(written, 0);
  for (ssize_t n = 1; n > 0 || written < 3; len += MAX(n, (ssize_t)0)) {
    uv_run(&loop, UV_RUN_NOWAIT);
    n = read(other, got + len, sizeof got - (size_t)len);
  }
  cr_assert_eq(len, sizeof bytes + 10);
  cr_assert_eq(s.tx_bytes, (uint64_t)len);
  cr_assert_eq(memcmp(got, "1bcd2", 5), 0);
  cr_assert_eq(memcmp(got + 5, bytes, sizeof bytes), 0);
  cr_assert_eq(memcmp(got + len - 5, plain, 5), 0);

  uv_close((uv_handle_t *)&s.tcp, nullptr);
  uv_close((uv_handle_t *)&s.flush, nullptr);
  uv_run(&loop, UV_RUN_DEFAULT);
  cr_assert_eq(uv_loop_close(&loop), 0);
}
