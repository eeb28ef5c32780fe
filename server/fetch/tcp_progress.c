/* tcp_progress.c: see tcp_progress.h. */
#include "server/fetch/tcp_progress.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

/* Linux's struct tcp_info. glibc's ends before these counters, and the kernel's header conflicts
 * with the one that libuv includes. */
struct kernel_tcp_info {
  uint8_t unused1[24];
  uint32_t unacked_segments;
  uint8_t unused2[92];
  uint64_t bytes_acked, bytes_received;
  uint32_t unused3[2], notsent_bytes;
};
static_assert(offsetof(struct kernel_tcp_info, bytes_acked) == 120, "the kernel's ABI");

struct tcp_progress tcp_progress_read(int fd) {
  struct kernel_tcp_info info = {0};
  if (fd < 0 || getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}) < 0)
    return (struct tcp_progress){0};
  return (struct tcp_progress){info.bytes_acked, info.bytes_received,
                               info.unacked_segments || info.notsent_bytes};
}
