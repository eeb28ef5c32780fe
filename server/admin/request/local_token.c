/* local_token.c: see local_token.h. */
#include "server/admin/request/local_token.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/random.h"
#include "config/config.h"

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
  _Static_assert(sizeof s->server.admin_token == LOCAL_TOKEN_LEN + 1, "the token and a NUL");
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
