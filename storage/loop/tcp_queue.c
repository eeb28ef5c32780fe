/* tcp_queue.c: see tcp_queue.h. */
#include "storage/loop/tcp_queue.h"

#include <asm/socket.h>
#include <linux/sockios.h>
#include <linux/tcp.h> /* The C library's tcp_info ends before the peer's window. */
#include <netinet/in.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define TCP_STATE_CLOSE 7 /* No header that goes with linux/tcp.h has it. */

static int option_get(int fd, int name) {
  int value;
  socklen_t len = sizeof value;
  return getsockopt(fd, SOL_SOCKET, name, &value, &len) < 0 ? -1 : value;
}

static void option_set(int fd, int name, size_t value) {
  const int clamped = (int)MIN(value, (size_t)INT32_MAX);
  (void)setsockopt(fd, SOL_SOCKET, name, &clamped, sizeof clamped);
}

static size_t queue_bytes(int fd, unsigned long request) {
  int bytes = 0;
  return ioctl(fd, request, &bytes) < 0 ? 0 : (size_t)bytes;
}

struct tcp_unread tcp_queue_unread(int fd, size_t wanted) {
  const size_t bytes = queue_bytes(fd, SIOCINQ);
  if (bytes >= wanted && wanted > 1) return (struct tcp_unread){bytes, false};
  option_set(fd, SO_RCVLOWAT, wanted); /* This also enlarges the buffer. */
  struct pollfd p = {.fd = fd, .events = POLLIN};
  if (wanted == 1 || poll(&p, 1, 0) == 0) return (struct tcp_unread){bytes, false};
  /* The window may have closed before the buffer grew. Only a read makes the kernel open it. */
  uint8_t byte;
  (void)recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
  return (struct tcp_unread){bytes, poll(&p, 1, 0) != 0};
}

/* Returns the bytes that the send buffer can hold, less the kernel's overhead. */
static size_t send_capacity(int fd) {
  return (size_t)MAX(option_get(fd, SO_SNDBUF), 0) / 8 * 7;
}

size_t tcp_queue_room(int fd, size_t least) {
  struct tcp_info info = {0};
  socklen_t len = sizeof info;
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 || info.tcpi_state == TCP_STATE_CLOSE)
    return least;
  const size_t queued = queue_bytes(fd, SIOCOUTQ), backlog = least + least / 4;
  size_t capacity = send_capacity(fd);
  /* The kernel doubles the value. Before Linux 5.14 it would never tune that buffer again. */
  if (capacity < backlog && option_get(fd, SO_BUF_LOCK) == 0) {
    option_set(fd, SO_SNDBUF, least);
    option_set(fd, SO_BUF_LOCK, 0);
    capacity = send_capacity(fd);
  }
  const size_t limit = MAX(MIN(capacity, info.tcpi_snd_wnd + backlog), backlog);
  return queued + least <= limit ? limit - queued : 0;
}
