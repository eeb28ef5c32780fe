/* advice.c: the table of causes and next steps. The test cluster.advice provokes the causes,
 * so it notices when a message no longer has the words of its row. No advice changes a drive. */
#include "server/cmd/advice.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/base/log.h"
#include "server/cmd/cmd.h"

#define PATH_MARK '@'

/* The first row whose cause is in the message counts. PATH_MARK stands for the path before it. */
static const struct {
  const char *cause, *advice;
} rows[] = {
    {": the file system is read-only",
     "`findmnt -T @` shows its mount; the service needs ReadWritePaths (`systemctl edit kofn`)"},
    {": Read-only file system",
     "`findmnt -T @` shows its mount; the service needs ReadWritePaths (`systemctl edit kofn`)"},
    {"}: no such directory", "kofn expands only ranges of numbers, such as `d{1...4}`"},
    {".yaml: not a directory", "a configuration needs `kofn server --config FILE`"},
    {".yml: not a directory", "a configuration needs `kofn server --config FILE`"},
    {": no such directory", "`mkdir -p @` makes it"},
    {": No such file", "`namei -l @` shows which part is missing"},
    {": permission denied", "`namei -l @` shows who may use it"},
    {": not a directory", "`namei -l @` shows what it is"},
    {": Is a directory", "`ls -A @` shows what it holds"},
    {": No space left", "`df -h @` shows the free space"},
    {": others than its owner", "run `chmod 600 @`"},
    {" is not empty", "`ls -A @` shows what it holds"},
    {" holds no key pair", "run `mv -n @ @.bad`"},
    {": use a local disk", "`df -hT` lists the file systems"},
    {"a drive belongs to one host", "`pgrep -a kofn` shows the hosts that run"},
    {"another kofn uses", "`pgrep -a kofn` shows the hosts that run"},
    {"counts as part of it", "`od -c FILE` shows every byte of a file"},
    {"in use by another process", "`ss -ltnp` shows which"},
    {"Cannot assign requested address", "`ip address` lists those of this machine"},
    {"cannot listen on", "`kofn config fields listen` lists the fields that choose the ports"},
    {"directories are swapped", "`lsblk -f` shows which disk is mounted where"},
    {"another cluster", "`lsblk -f` shows which disk is mounted where"},
    {"not a drive of this host", "`lsblk -f` shows which disk is mounted where"},
    {" belongs to ",
     "give each host a state directory of its own (`kofn config fields state_dir`)"},
    {"membership", "put the layout back, and compare `kofn config print FILE` on all hosts"},
    {"slot table", "`kofn help rescue` says how to get objects from damaged drives"},
    {": Connection refused",
     "`systemctl status kofn` on that machine says whether a host runs, or waits for others"},
};

/* A message with one of these has a next step of its own. */
static const char *const commands[] = {"`kofn ", ": kofn ", "chown ", "`openssl "};

/* Finds PATH in "... /PATH: ... cause" and in "PATH: cause". It is empty if there is none. */
static struct slice path_before(const char *text, const char *cause) {
  const char *path = text;
  for (const char *at = text; at + 1 < cause; at++)
    if (at[0] == ' ' && at[1] == '/') path = at + 1;
  const char *end = strstr(path, ": ");
  if (!end || end > cause) end = cause;
  const bool found = path[0] == '/' || strpbrk(path, " :") == cause;
  return slice_of(path, found ? (size_t)(end - path) : 0);
}

static void put_shell_word(FILE *out, struct slice word) {
  fputc('\'', out);
  for (size_t i = 0; i < word.len; i++) {
    if (word.data[i] == '\'')
      fputs("'\"'\"'", out); /* The log would double a backslash. */
    else
      fputc(word.data[i], out);
  }
  fputc('\'', out);
}

static void put_advice(FILE *out, const char *text, const char *otherwise) {
  /* A container that does not start has no shell in which to run the chown. */
  if (getenv("container") && strstr(text, "permission denied for uid"))
    fprintf(out,
            "; for a container, run `docker run --rm --user 0 --volumes-from CONTAINER "
            "--entrypoint chown IMAGE -R %u /data /var/lib/kofn`, or give its pod an fsGroup",
            (unsigned)geteuid());
  for (size_t i = 0; i < ARRAY_LEN(commands); i++)
    if (strstr(text, commands[i])) return;
  fputs("; ", out);
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    const char *cause = strcasestr(text, rows[i].cause);
    if (!cause) continue;
    const struct slice path = path_before(text, cause);
    if (path.len == 0 && strchr(rows[i].advice, PATH_MARK)) continue;
    for (const char *c = rows[i].advice; *c; c++) {
      if (*c == PATH_MARK)
        put_shell_word(out, path);
      else
        fputc(*c, out);
    }
    return;
  }
  fputs(otherwise, out);
}

void advice_print(const char *otherwise, const char *fmt, ...) {
  char text[LOG_LINE_BYTES_MAX];
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(text, sizeof text, fmt, ap);
  va_end(ap);
  fputs(text, stderr);
  put_advice(stderr, text, otherwise);
  fputc('\n', stderr);
}

int advice_help(const char *command) {
  fprintf(stderr, "`kofn help %s` says how it is used.\n", command);
  return CMD_REFUSED;
}

int cmd_misused(const char *name, const char *fmt, ...) {
  va_list ap;
  va_start(ap, fmt);
  fprintf(stderr, "kofn %s: ", name);
  vfprintf(stderr, fmt, ap);
  fputc('\n', stderr);
  va_end(ap);
  return advice_help(name);
}

void advice_log(const char *fmt, ...) {
  char text[LOG_LINE_BYTES_MAX], advice[LOG_LINE_BYTES_MAX] = "";
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(text, sizeof text, fmt, ap);
  va_end(ap);
  FILE *out = fmemopen(advice, sizeof advice - 1, "w");
  if (out) {
    put_advice(out, text, "`kofn help server` says how a host starts");
    fclose(out);
  }
  log_error("server", "%s%s", text, advice);
}
