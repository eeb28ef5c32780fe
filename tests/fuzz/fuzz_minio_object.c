/* fuzz_minio_object.c: any file gives versions that have their stated size, or a named problem.
 *
 * The input is an xl.meta. If it begins with a brace, it is an fs.json, a NUL and the object,
 * which reaches decryption and decompression without a shard's hash in the way. */
#include <sys/mman.h>

#include "server/minio/drives/content.h"
#include "tests/fuzz/fuzz.h"

#define READ_BYTES_MAX (1u << 20)

static struct slice metadata, object;

int __wrap_openat(int dir, const char *path, int flags, ...);
int __wrap___openat_2(int dir, const char *path, int flags);

/* Takes the place of the C library's function, so that the files come from the input. */
int __wrap_openat(int dir, const char *path, int flags, ...) {
  const struct slice file = strstr(path, "xl.meta") || strstr(path, "fs.json") ? metadata : object;
  FUZZ_CHECK((flags & (O_ACCMODE | O_CREAT | O_TRUNC)) == O_RDONLY);
  errno = ENOENT;
  if (strstr(path, "/part.")) return -1;
  const int fd = memfd_create("file", 0);
  FUZZ_CHECK(write(fd, file.data, file.len) == (ssize_t)file.len);
  return fd;
}
int __wrap___openat_2(int dir, const char *path, int flags) {
  return __wrap_openat(dir, path, flags);
}

static void version_read(struct minio_volume *volume, const struct minio_key *key,
                         const struct minio_version *v) {
  struct config_error e = {""};
  _cleanup_(minio_content_close) struct minio_content content = {volume, key, v, &e};
  _cleanup_(byte_writer_free) struct byte_writer all = {0};
  struct slice piece;
  FUZZ_CHECK((v->state == MINIO_READABLE) == !v->problem);
  if (v->problem || v->size == 0) return;
  if (v->size > READ_BYTES_MAX) {
    FUZZ_CHECK(minio_content_at(&content, v->size - 1, &piece) < 0 || piece.len == 1);
  } else if (minio_content_read_all(&content, &all) < 0) {
    FUZZ_CHECK(e.text[0] && !all.failed);
  } else {
    FUZZ_CHECK(all.len == v->size && minio_content_at(&content, v->size / 2, &piece) == 0);
    FUZZ_CHECK(slice_starts_with(slice_of(all.data + all.len / 2, all.len - all.len / 2), piece));
  }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static char name[] = "drive";
  static struct minio_volume volume = {.secrets.has_master_key = true,
                                       .sets = {{{{name, -1}}, 1}},
                                       .set_count = 1,
                                       .lock = PTHREAD_MUTEX_INITIALIZER};
  for (uint8_t i = 0; i < MINIO_KEY_LEN; i++) volume.secrets.master_key[i] = i;
  volume.fs_mode = size && data[0] == '{';
  metadata = object = slice_of(data, size);
  if (volume.fs_mode) metadata = fuzz_until(&object, 0);
  struct minio_key *key = minio_key_load(&volume, "b/k", nullptr);
  for (size_t i = 0; i < key->count; i++) {
    FUZZ_CHECK(i == 0 || key->versions[i].time_ns <= key->versions[i - 1].time_ns);
    FUZZ_CHECK(minio_key_version(key, slice_str(key->versions[i].id)) == &key->versions[i]);
    version_read(&volume, key, &key->versions[i]);
  }
  minio_key_unref(key);
  return 0;
}
