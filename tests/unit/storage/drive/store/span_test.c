/* span_test.c: what the socket takes and what stands in the copy are together the whole frame. */
#include "storage/drive/store/span.h"

#include <criterion/criterion.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

enum { FILE_BYTES = SPAN_BYTES_MAX + 5000, OFFSET = 4099, HEAD_BYTES = 4 };

static uint8_t bytes[FILE_BYTES], copy[SPAN_BYTES_MAX], got[FILE_BYTES];
static int file, sockets[2];

static void open_all(void) {
  for (size_t i = 0; i < FILE_BYTES; i++) bytes[i] = (uint8_t)(1 + i % 251);
  file = memfd_create("span", MFD_CLOEXEC);
  cr_assert_eq(write(file, bytes, FILE_BYTES), FILE_BYTES);
  cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets), 0);
  cr_assert_eq(setsockopt(sockets[0], SOL_SOCKET, SO_SNDBUF, &(int){32768}, sizeof(int)), 0);
}
TestSuite(span, .init = open_all);

static size_t send_span(uint64_t offset, size_t len) {
  struct span_bulk bulk = {.copy = copy};
  if (!span_take_warm(&(struct span){file, offset, len}, &bulk)) return 0;
  return span_send(&bulk, sockets[0], SLICE_LIT("head"));
}

static void expect_received(size_t sent) {
  cr_assert_eq(read(sockets[1], got, sizeof got), (ssize_t)sent);
  cr_assert_eq(memcmp(got, "head", HEAD_BYTES), 0);
  cr_assert_eq(memcmp(got + HEAD_BYTES, bytes + OFFSET, sent - HEAD_BYTES), 0);
}

Test(span, what_fits_the_socket_is_not_copied) {
  cr_assert_eq(send_span(OFFSET, 9000), HEAD_BYTES + 9000);
  expect_received(HEAD_BYTES + 9000);
  cr_assert_eq(copy[8999], 0);
}

Test(span, the_rest_stands_in_the_copy_and_a_full_socket_takes_nothing) {
  size_t sent = send_span(OFFSET, SPAN_BYTES_MAX), at = sent - HEAD_BYTES;
  cr_assert_lt(at, SPAN_BYTES_MAX);
  cr_assert_eq(memcmp(copy + at, bytes + OFFSET + at, SPAN_BYTES_MAX - at), 0);
  cr_assert_eq(send_span(OFFSET, 9000), 0);
  expect_received(sent);
}

Test(span, pages_that_are_not_in_memory_are_declined) {
  cr_assert_eq(ftruncate(file, (off_t)8 * SPAN_BYTES_MAX), 0);
  cr_assert_eq(send_span((uint64_t)6 * SPAN_BYTES_MAX, 9000), 0);
  cr_assert_eq(read(sockets[1], got, 1), -1);
}

Test(span, a_file_that_is_cut_under_the_pipe_leaves_nothing_for_the_next_request) {
  struct span_bulk bulk = {.copy = copy};
  memset(copy, 0xff, sizeof copy);
  cr_assert(span_take_warm(&(struct span){file, 100000, 30000}, &bulk));
  cr_assert_eq(ftruncate(file, 20000), 0);
  span_unpipe(&bulk);
  cr_assert_null(memchr(copy, 0xff, 30000));
  cr_assert_eq(send_span(OFFSET, 9000), HEAD_BYTES + 9000);
  expect_received(HEAD_BYTES + 9000);
}

Test(span, a_file_that_was_cut_is_declined) {
  cr_assert_eq(send_span(FILE_BYTES - 10, 30), 0);
  cr_assert_eq(send_span(OFFSET, 9000), HEAD_BYTES + 9000);
  expect_received(HEAD_BYTES + 9000);
  struct iovec iov = {got, 30};
  cr_assert_not(span_read_warm(&(struct span){file, FILE_BYTES - 10, 30}, &iov, 1));
}
