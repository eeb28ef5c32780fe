/* denied.c: see denied.h. */
#include "storage/rescue/denied.h"

#include <stdio.h>

#include "config/base/bytes.h"
#include "storage/drive/store/fd.h"
#include "storage/drive/store/index_file.h"
#include "storage/drive/store/store_files.h"

#define INDEX_NAME "index/data.mdb"

static bool is_denied(int dir_fd, const char *name, int mode) {
  return faccessat(dir_fd, name, mode, 0) != 0 && errno == EACCES;
}

static bool fixed_file_find(int dir_fd, char name[DENIED_NAME_BYTES_MAX]) {
  static const struct {
    const char *name;
    int mode;
  } files[] = {{"lock", R_OK | W_OK},
               {"index", X_OK},
               {INDEX_NAME, R_OK | W_OK},
               {"index/lock.mdb", R_OK | W_OK},
               {"index/" WAL_NAME, R_OK | W_OK},
               {"data", R_OK | X_OK}};
  for (size_t i = 0; i < ARRAY_LEN(files); i++) {
    snprintf(name, DENIED_NAME_BYTES_MAX, "%s", files[i].name);
    if (is_denied(dir_fd, name, files[i].mode)) return true;
  }
  for (unsigned dir = 0; dir < STORE_CHUNK_DIRS; dir++) {
    snprintf(name, DENIED_NAME_BYTES_MAX, "data/%02x", dir);
    if (is_denied(dir_fd, name, R_OK | W_OK | X_OK)) return true;
  }
  return false;
}

/* An extent's key begins with the id of its segment, so one seek steps over a whole segment. A
 * running host may reuse a page meanwhile, which can only hide a segment or end the search. */
static bool segment_find(int dir_fd, struct index_file *index, char name[DENIED_NAME_BYTES_MAX]) {
  _cleanup_(index_cursor_close) struct index_cursor c = {0};
  char text[CHUNK_NAME_BYTES_MAX];
  uint8_t from[sizeof(uint64_t)];
  struct index_entry e;
  for (uint64_t id = 0; id < UINT64_MAX;) {
    store_be64(from, id + 1);
    index_seek(&c, index, STORE_EXTENT, slice_of(from, sizeof from));
    if (!index_next(&c, &e) || e.key.len < sizeof from || load_be64(e.key.data) <= id) break;
    id = load_be64(e.key.data);
    const struct chunk_name segment = segment_name(id);
    chunk_name_print(&segment, text);
    snprintf(name, DENIED_NAME_BYTES_MAX, "data/%02x/%s", chunk_name_dir(&segment), text);
    if (is_denied(dir_fd, name, R_OK | W_OK)) return true;
  }
  return false;
}

bool denied_file_find(const char *path, char name[DENIED_NAME_BYTES_MAX]) {
  _cleanup_(fd_release) const int dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (dir_fd < 0) return false;
  if (fixed_file_find(dir_fd, name)) return true;
  _cleanup_(fd_release) const int fd =
      openat(dir_fd, INDEX_NAME, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  _cleanup_(index_file_free) struct index_file index = {};
  return fd >= 0 && index_file_open(&index, fd) == 0 && index_file_add_log(&index, dir_fd) == 0 &&
         segment_find(dir_fd, &index, name);
}
