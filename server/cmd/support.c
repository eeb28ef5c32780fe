/* support.c: `kofn support` packs what a host knows of itself into a tar file (POSIX ustar). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/util/format.h"
#include "server/client/answer.h"
#include "server/cmd/cmd.h"

#define TAR_BLOCK_BYTES 512
#define FOLDER_BYTES 80

struct tar_head {
  char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], sum[8], type, link[100];
  char magic[6], version[2], unused[247];
};
static_assert(sizeof(struct tar_head) == TAR_BLOCK_BYTES, "a head is one block");

static const char zeros[2 * TAR_BLOCK_BYTES];

static void tar_add(FILE *f, const char *folder, const char *name, const char *text) {
  struct tar_head h = {.mode = "0000600",
                       .uid = "0000000",
                       .gid = "0000000",
                       .type = '0',
                       .magic = "ustar",
                       .version = {'0', '0'}};
  unsigned len = (unsigned)strlen(text), sum = 0;
  snprintf(h.name, sizeof h.name, "%s/%s", folder, name);
  snprintf(h.size, sizeof h.size, "%011o", len);
  snprintf(h.mtime, sizeof h.mtime, "%011o", (unsigned)time(nullptr));
  memset(h.sum, ' ', sizeof h.sum);
  for (size_t i = 0; i < sizeof h; i++) sum += ((const uint8_t *)&h)[i];
  snprintf(h.sum, sizeof h.sum, "%06o", sum & 0777777);
  fwrite(&h, sizeof h, 1, f);
  fputs(text, f);
  fwrite(zeros, 1, (TAR_BLOCK_BYTES - len % TAR_BLOCK_BYTES) % TAR_BLOCK_BYTES, f);
}

/* Closes `fd`. */
static int support_pack(int fd, const char *folder, const json_t *status, const json_t *texts) {
  _cleanup_free_ char *status_text = json_dumps(status, JSON_INDENT(2) | JSON_SORT_KEYS);
  FILE *f = status_text ? fdopen(fd, "w") : nullptr;
  if (!f) {
    close(fd);
    return -ENOMEM;
  }
  tar_add(f, folder, "status.json", status_text);
  tar_add(f, folder, "settings.yaml", text_of(texts, "settings"));
  tar_add(f, folder, "log.txt", text_of(texts, "log"));
  tar_add(f, folder, "metrics.txt", text_of(texts, "metrics"));
  tar_add(f, folder, "fibers.txt", text_of(texts, "fibers"));
  fwrite(zeros, sizeof zeros, 1, f);
  int err = ferror(f) ? -errno : 0;
  if (fclose(f) != 0) err = -errno;
  return err;
}

/* The host's id comes over the network, so it must not become a path. */
static void support_folder(const char *host, char out[FOLDER_BYTES]) {
  static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-";
  snprintf(out, FOLDER_BYTES, "kofn-support-%.*s-%.16s", (int)MIN(strspn(host, plain), (size_t)40),
           host, time_words((uint64_t)time(nullptr) * 1000, "%Y%m%dT%H%M%SZ").text);
}

static int support_write(const char *path, const json_t *status, const json_t *texts) {
  char folder[FOLDER_BYTES], name[FOLDER_BYTES + 4];
  support_folder(text_of(status, "host"), folder);
  snprintf(name, sizeof name, "%s.tar", folder);
  if (!path) path = name;
  bool to_file = strcmp(path, "-") != 0;
  int fd = to_file ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : dup(STDOUT_FILENO);
  int err = fd < 0 ? -errno : support_pack(fd, folder, status, texts);
  if (err < 0) {
    fprintf(stderr, "kofn support: cannot write %s: %s; name another file with --output\n", path,
            err_words(err));
    if (to_file && fd >= 0) unlink(path);
    return CMD_FAILED;
  }
  if (to_file) printf("%s\n", path);
  cmd_report_new(json_pack("{s:s}", "file", path));
  return CMD_OK;
}

int cmd_support(const struct cmd_args *a) {
  if (a->json && a->output && strcmp(a->output, "-") == 0)
    return cmd_misused("support", "--json and `--output -` both need standard output");
  json_auto_t *texts = cmd_ask_ok(a->address, "GET", "/admin/v1/support");
  json_auto_t *status = texts ? cmd_ask_ok(a->address, "GET", "/admin/v1/status") : nullptr;
  return status ? support_write(a->output, status, texts) : CMD_FAILED;
}
