/* local_token.c: see local_token.h. */
#include "server/admin/request/local_token.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/random.h"
#include "config/config.h"
#include "server/admin/request/request.h"

struct endpoint {
  struct ip ip;
  in_port_t port;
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

static int token_read(const char *path, int flags, char ret_token[LOCAL_TOKEN_LEN + 1]) {
  const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC | flags);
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

int local_token_find(const json_t *refusal, const char *address,
                     char ret_token[LOCAL_TOKEN_LEN + 1]) {
  const char *file = json_string_value(json_object_get(refusal, "token_file"));
  const char *copy = json_string_value(json_object_get(refusal, "token_copy"));
  const struct local_token_path name = path_of("", address);
  char link[64] = "", expected[sizeof link];
  snprintf(expected, sizeof expected, "/memfd:%.32s (deleted)", name.text);
  if (copy && readlink(copy, link, sizeof link - 1) > 0 && strcmp(link, expected) == 0 &&
      token_read(copy, 0, ret_token) == 0)
    return 0;
  if (!file || !strchr(file, '/') || strcmp(strrchr(file, '/'), name.text) != 0) return ERR_INVALID;
  return token_read(file, O_NOFOLLOW, ret_token);
}

void local_token_describe(const struct config *s, json_t *refusal) {
  json_object_set_new(refusal, "token_file", admin_text(local_token_path(s).text));
  json_object_set_new(refusal, "token_copy",
                      json_sprintf("/proc/%d/fd/%d", getpid(), s->server.admin_token_fd));
}

/* The file needs no sync, because the next start replaces it. */
static int token_replace(const char *path, char ret_token[LOCAL_TOKEN_LEN + 1]) {
  uint8_t bytes[LOCAL_TOKEN_LEN / 2];
  random_fill(bytes, sizeof bytes);
  hex_encode(bytes, sizeof bytes, ret_token);
  explicit_bzero(bytes, sizeof bytes);
  if (unlink(path) < 0 && errno != ENOENT) return -errno;
  const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return -errno;
  const int err = dprintf(fd, "%s\n", ret_token) < 0 ? -errno : 0;
  return close(fd) < 0 && err == 0 ? -errno : err;
}

int local_token_load(struct config *s) {
  static_assert(sizeof s->server.admin_token == LOCAL_TOKEN_LEN + 1, "the token and a NUL");
  const struct local_token_path path = local_token_path(s);
  char *token = s->server.admin_token;
  const int err = token_replace(path.text, token);
  /* If the copy fails, commands read the file. */
  s->server.admin_token_fd = memfd_create(path_of("", s->server.admin_listen).text, MFD_CLOEXEC);
  dprintf(s->server.admin_token_fd, "%s\n", token);
  return err;
}

/* A listener for both families sees IPv4 addresses in their mapped form, so both ends use that. */
static struct endpoint endpoint_of(const struct sockaddr_storage *a) {
  const in_port_t port = a->ss_family == AF_INET ? ((const struct sockaddr_in *)a)->sin_port
                                                 : ((const struct sockaddr_in6 *)a)->sin6_port;
  return (struct endpoint){ip_of_socket(a), port};
}

/* Writes the client's end of the connection first. */
static int endpoints_of(int fd, bool is_client, struct endpoint ret_ends[2]) {
  struct sockaddr_storage self = {0}, peer = {0};
  socklen_t self_len = sizeof self, peer_len = sizeof peer;
  if (getsockname(fd, (struct sockaddr *)&self, &self_len) < 0 ||
      getpeername(fd, (struct sockaddr *)&peer, &peer_len) < 0)
    return -errno;
  ret_ends[0] = endpoint_of(is_client ? &self : &peer);
  ret_ends[1] = endpoint_of(is_client ? &peer : &self);
  return 0;
}

int local_token_prove(const char *token, int fd, bool is_client,
                      char ret_proof[LOCAL_TOKEN_LEN + 1]) {
  struct endpoint ends[2];
  uint8_t sum[SHA256_LEN];
  const int err = endpoints_of(fd, is_client, ends);
  if (err < 0) return err;
  hmac_sha256(slice_of(token, LOCAL_TOKEN_LEN), slice_of(ends, sizeof ends), sum);
  hex_encode(sum, sizeof sum, ret_proof);
  return 0;
}

bool local_token_applies(const struct http_request *req) {
  struct endpoint ends[2] = {};
  return req->origin.local ||
         (!req->origin.proxied && endpoints_of(http_socket(req), false, ends) == 0 &&
          memcmp(&ends[0].ip, &ends[1].ip, sizeof ends[0].ip) == 0);
}

bool local_token_admits(const struct config *s, const struct http_request *req,
                        struct slice bearer) {
  const char *token = s->server.admin_token;
  char proof[LOCAL_TOKEN_LEN + 1] = "";
  if (!token[0] || bearer.len != LOCAL_TOKEN_LEN || !local_token_applies(req)) return false;
  if (digest_equal(bearer.data, (const uint8_t *)token, LOCAL_TOKEN_LEN)) return true;
  return local_token_prove(token, http_socket(req), false, proof) == 0 &&
         digest_equal(bearer.data, (const uint8_t *)proof, LOCAL_TOKEN_LEN);
}
