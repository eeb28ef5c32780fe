/* tcp_path.c: see tcp_path.h. */
#include "storage/loop/tcp_path.h"

#include <linux/tcp.h> /* The C library's tcp_info ends before the shortest round trip. */
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>

union address {
  struct sockaddr any;
  struct sockaddr_in v4;
  struct sockaddr_in6 v6;
};

static bool leaves_machine(int fd) {
  union address here = {.v6 = {0}}, there = {.v6 = {0}};
  socklen_t here_len = sizeof here, there_len = sizeof there;
  if (getsockname(fd, (struct sockaddr *)&here, &here_len) < 0) return false;
  if (getpeername(fd, (struct sockaddr *)&there, &there_len) < 0) return false;
  if (there.any.sa_family == AF_INET6)
    return memcmp(&here.v6.sin6_addr, &there.v6.sin6_addr, sizeof here.v6.sin6_addr) != 0;
  return there.any.sa_family == AF_INET && here.v4.sin_addr.s_addr != there.v4.sin_addr.s_addr &&
         ntohl(there.v4.sin_addr.s_addr) >> IN_CLASSA_NSHIFT != IN_LOOPBACKNET;
}

struct tcp_path tcp_path_of(int fd) {
  struct tcp_info info = {0};
  socklen_t len = sizeof info;
  (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len);
  return (struct tcp_path){.round_trip_us = info.tcpi_min_rtt == UINT32_MAX ? 0 : info.tcpi_min_rtt,
                           .leaves_machine = leaves_machine(fd)};
}
