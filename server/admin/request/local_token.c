/* local_token.c: see local_token.h. */
#include "server/admin/request/local_token.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/random.h"
#include "config/config.h"

struct endpoint {
  uint8_t address[16], port[2];
};

static struct local_token_path path_of(const char *dir, const char *address) {
  struct local_token_path path = {""};
  char hostname[256];
  uint16_t port;
  if (config_parse_address(address, hostname, &port) == 0)
    snprintf(path.text, sizeof path.text, "%s/admin-%u.token", dir, port);
  return path;
}

struct local_token_path local_token_path(const struct config *s) {
  return path_of(s->server.state_dir, s->server.admin_listen);
}

int local_token_read(const char *path, const char *address, char ret_token[LOCAL_TOKEN_LEN + 1]) {
  const char *name = strrchr(path, '/');
  if (!name || strcmp(name, path_of("", address).text) != 0) return ERR_INVALID;
  const int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return -errno;
  char text[LOCAL_TOKEN_LEN + 1] = "";
  struct stat st;
  const bool valid = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
                     read(fd, text, LOCAL_TOKEN_LEN) == LOCAL_TOKEN_LEN &&
                     strspn(text, "0123456789abcdef") == LOCAL_TOKEN_LEN;
  close(fd);
  if (valid) memcpy(ret_token, text, sizeof text);
  explicit_bzero(text, sizeof text);
  return valid ? 0 : ERR_INVALID;
}

/* The file needs no sync, because the next start replaces an incomplete one. */
int local_token_load(struct config *s) {
  static_assert(sizeof s->server.admin_token == LOCAL_TOKEN_LEN + 1, "the token and a NUL");
  const struct local_token_path path = local_token_path(s);
  struct stat st;
  if (lstat(path.text, &st) == 0 && !(st.st_mode & (S_IRWXG | S_IRWXO)) &&
      local_token_read(path.text, s->server.admin_listen, s->server.admin_token) == 0)
    return 0;
  uint8_t bytes[LOCAL_TOKEN_LEN / 2];
  random_fill(bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, s->server.admin_token);
  explicit_bzero(bytes, sizeof bytes);
  if (unlink(path.text) < 0 && errno != ENOENT) return -errno;
  const int fd = open(path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return -errno;
  const int err = dprintf(fd, "%s\n", s->server.admin_token) < 0 ? -errno : 0;
  return close(fd) < 0 && err == 0 ? -errno : err;
}

/* A listener for both families sees IPv4 addresses in their mapped form, so both ends use that. */
static struct endpoint endpoint_of(const struct sockaddr_storage *a) {
  struct endpoint e = {{[10] = 0xff, 0xff}};
  if (a->ss_family == AF_INET) {
    const struct sockaddr_in *in = (const struct sockaddr_in *)a;
    memcpy(e.address + 12, &in->sin_addr, sizeof in->sin_addr);
    memcpy(e.port, &in->sin_port, sizeof e.port);
  } else {
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)a;
    memcpy(e.address, &in6->sin6_addr, sizeof e.address);
    memcpy(e.port, &in6->sin6_port, sizeof e.port);
  }
  return e;
}

int local_token_prove(const char *token, int fd, bool is_client,
                      char ret_proof[LOCAL_TOKEN_LEN + 1]) {
  struct sockaddr_storage self = {0}, peer = {0};
  socklen_t self_len = sizeof self, peer_len = sizeof peer;
  if (getsockname(fd, (struct sockaddr *)&self, &self_len) < 0 ||
      getpeername(fd, (struct sockaddr *)&peer, &peer_len) < 0)
    return -errno;
  const struct endpoint ends[] = {endpoint_of(is_client ? &self : &peer),
                                  endpoint_of(is_client ? &peer : &self)};
  uint8_t sum[SHA256_LEN];
  hmac_sha256(slice_of(token, LOCAL_TOKEN_LEN), slice_of(ends, sizeof ends), sum);
  hex_encode(sum, sizeof sum, ret_proof);
  return 0;
}
