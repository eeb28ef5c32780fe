/* local_user.c: see local_user.h. Source: proc_net_tcp in the Linux kernel's documentation. */
#include "server/http/local_user.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/fd_limit.h"
#include "server/http/conn.h"

#define PEER_LINE_BYTES_MAX 512

/* An end of a connection over IPv4 as the table prints it: hex of the address in memory order. */
static bool end_text(const struct sockaddr_storage *a, char out[16]) {
  struct in_addr addr;
  unsigned port;
  if (a->ss_family == AF_INET) {
    const struct sockaddr_in *in = (const struct sockaddr_in *)a;
    addr = in->sin_addr;
    port = ntohs(in->sin_port);
  } else {
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)a;
    if (a->ss_family != AF_INET6 || !IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) return false;
    memcpy(&addr, &in6->sin6_addr.s6_addr[12], sizeof addr);
    port = ntohs(in6->sin6_port);
  }
  snprintf(out, 16, "%08X:%04X", addr.s_addr, port);
  return true;
}

static bool end6_text(const struct sockaddr_storage *a, char out[40]) {
  const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)a;
  uint32_t word[4];
  if (a->ss_family != AF_INET6) return false;
  memcpy(word, &in6->sin6_addr, sizeof word);
  snprintf(out, 40, "%08X%08X%08X%08X:%04X", word[0], word[1], word[2], word[3],
           ntohs(in6->sin6_port));
  return true;
}

/* The owner of the socket whose local end is `local` and whose other end is `remote`. */
static int table_uid(const char *path, const char *local, const char *remote) {
  char line[PEER_LINE_BYTES_MAX], l[48], r[48], state[3];
  int uid = ERR_NOT_FOUND, found;
  unsigned long inode;
  FILE *f = fopen(path, "re");
  if (!f && fd_reclaim(-errno)) f = fopen(path, "re");
  if (!f) return fd_limit_note(-errno, "look up the user of a local connection");
  while (uid < 0 && fgets(line, sizeof line, f)) {
    if (sscanf(line, " %*[0-9]: %47s %47s %2s %*s %*s %*s %d %*s %lu", l, r, state, &found,
               &inode) != 5)
      continue;
    /* A socket that was closed is listed with uid 0: only an open one says whose it is. */
    bool open = strcmp(state, "01") == 0 && inode != 0;
    if (open && strcmp(l, local) == 0 && strcmp(r, remote) == 0) uid = found;
  }
  fclose(f);
  return uid;
}

/* Like table_uid, but asks the kernel for the one socket (sock_diag), whereas reading the table
 * takes longer with every socket of the machine. A sandbox or the kernel may not offer this. */
static int diag_uid(const struct sockaddr_in *local, const struct sockaddr_in *remote) {
  const struct {
    struct nlmsghdr head;
    struct inet_diag_req_v2 body;
  } request = {{.nlmsg_len = sizeof request,
                .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                .nlmsg_flags = NLM_F_REQUEST},
               {.sdiag_family = AF_INET,
                .sdiag_protocol = IPPROTO_TCP,
                .id = {.idiag_sport = local->sin_port,
                       .idiag_dport = remote->sin_port,
                       .idiag_src = {local->sin_addr.s_addr},
                       .idiag_dst = {remote->sin_addr.s_addr},
                       .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
  struct {
    struct nlmsghdr head;
    struct inet_diag_msg body;
  } reply;
  struct sockaddr_nl sender = {0};
  socklen_t sender_len = sizeof sender;
  const int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
  if (fd < 0) return ERR_NOT_FOUND;
  ssize_t len = send(fd, &request, sizeof request, 0);
  len = len < 0 ? len
                : recvfrom(fd, &reply, sizeof reply, 0, (struct sockaddr *)&sender, &sender_len);
  close(fd);
  if (len != sizeof reply || sender.nl_pid != 0 || reply.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
    return ERR_NOT_FOUND;
  /* The kernel may also answer with a listener, or with a closed socket and uid 0. */
  const bool open = reply.body.idiag_state == TCP_ESTABLISHED && reply.body.idiag_inode != 0;
  return open ? (int)reply.body.idiag_uid : ERR_NOT_FOUND;
}

static int conn_uid(const struct http_conn *conn) {
  struct sockaddr_storage peer = {0}, self = {0};
  int peer_len = sizeof peer, self_len = sizeof self;
  char local[40], remote[40];
  const uv_tcp_t *tcp = &conn->transport.tcp;
  if (uv_tcp_getpeername(tcp, (struct sockaddr *)&peer, &peer_len) < 0 ||
      uv_tcp_getsockname(tcp, (struct sockaddr *)&self, &self_len) < 0)
    return ERR_NOT_FOUND;
  if (peer.ss_family == AF_INET) {
    const int uid = diag_uid((struct sockaddr_in *)&peer, (struct sockaddr_in *)&self);
    if (uid >= 0) return uid;
  }
  if (end_text(&peer, local) && end_text(&self, remote))
    return table_uid("/proc/net/tcp", local, remote);
  if (end6_text(&peer, local) && end6_text(&self, remote))
    return table_uid("/proc/net/tcp6", local, remote);
  return ERR_NOT_FOUND;
}

int http_peer_uid(const struct http_request *req) {
  struct http_conn *conn = req->conn;
  if (!req->origin.local || req->origin.proxied) return ERR_REFUSED;
  if (!conn->has_peer_uid) conn->peer_uid = conn_uid(conn);
  conn->has_peer_uid = conn->peer_uid >= 0;
  return conn->peer_uid;
}

int http_socket(const struct http_request *req) {
  uv_os_fd_t fd;
  return uv_fileno((const uv_handle_t *)&req->conn->transport.tcp, &fd) == 0 ? fd : -1;
}
