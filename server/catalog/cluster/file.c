/* file.c: see file.h. */
#include "server/catalog/cluster/file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/schema.h"

static int secret_read(const void *arg, const char *path,
                       uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]) {
  const char *file = arg, *slash = strrchr(file, '/');
  const int dir_len = slash && path[0] != '/' ? (int)(slash + 1 - file) : 0;
  char whole[PATH_MAX];
  if (snprintf(whole, sizeof whole, "%.*s%s", dir_len, file, path) >= (int)sizeof whole)
    return -ENAMETOOLONG;
  return value_read_secret(whole, out);
}

/* /dev/stdin cannot be opened if it is a socket, or the pipe of another user. */
static int input_read(char **ret_text, size_t *ret_len) {
  struct byte_writer w = {.max = CATALOG_BYTES_MAX};
  uint8_t piece[16384];
  ssize_t got;
  while (!w.failed && (got = read(STDIN_FILENO, piece, sizeof piece)) > 0)
    put_bytes(&w, slice_of(piece, (size_t)got));
  *ret_text = (char *)w.data;
  *ret_len = w.len;
  return w.failed ? ERR_TOO_LARGE : got < 0 ? -errno : 0;
}

int catalog_file_read(const char *path, struct catalog_parsed *ret) {
  char *text = NULL;
  size_t len = 0;
  int err = strcmp(path, "-") == 0 ? input_read(&text, &len)
                                   : value_read_file(path, CATALOG_BYTES_MAX, &text, &len);
  if (err == 0) {
    err = catalog_parse(slice_of(text, len), &(struct catalog_secrets){secret_read, path}, ret);
  } else {
    *ret = (struct catalog_parsed){.problems = json_array()};
    catalog_problem_add(ret->problems, "", 0,
                        err == ERR_TOO_LARGE ? "it is larger than 32 MiB" : err_words(err));
    err = ERR_INVALID;
  }
  if (text) explicit_bzero(text, len);
  free(text);
  return err;
}
