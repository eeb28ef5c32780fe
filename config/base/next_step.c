/* next_step.c: see next_step.h. */
#include "config/base/next_step.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/platform.h"

#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,=@%"
#define QUOTE "'\"'\"'" /* The log would double the backslash of the shorter form. */

struct next_text shell_word(const char *word) {
  struct next_text out = {""};
  const bool quoted = !word[0] || word[strspn(word, PLAIN)];
  char *at = out.text;
  if (quoted) *at++ = '\'';
  for (; *word && at + sizeof QUOTE < out.text + sizeof out.text - 1; word++) {
    if (*word == '\'')
      at = stpcpy(at, QUOTE);
    else
      *at++ = *word;
  }
  if (quoted) *at = '\'';
  return out;
}

static const struct {
  const char *command; /* The path follows it. */
  const char *effect;
} steps[NEXT_STEPS] = {
    [NEXT_MISSING_PART] = {"namei -l", "shows which part is missing"},
    [NEXT_MAKE_DIRECTORY] = {"mkdir -p", "makes it"},
    [NEXT_PERMISSIONS] = {"namei -l", "shows who may use it"},
    [NEXT_KIND_OF_FILE] = {"namei -l", "shows what it is"},
    [NEXT_CONTENTS] = {"ls -A", "shows what it holds"},
    [NEXT_FREE_SPACE] = {"df -h", "shows the free space"},
    [NEXT_MOUNT] = {"findmnt -T",
                    "shows its mount; the service needs ReadWritePaths (`systemctl edit kofn`)"},
    [NEXT_MAKE_PRIVATE] = {"chmod 600", "mends that"},
    [NEXT_SET_ASIDE] = {"mv -n", "does that"},
    [NEXT_BRACES] = {"d{1...4}", "works, but kofn expands only ranges of numbers"},
    [NEXT_CONFIG_OPTION] = {"kofn server --config FILE", "reads a configuration"},
    [NEXT_FILE_SYSTEMS] = {"df -hT", "lists the file systems"},
    [NEXT_DISKS] = {"lsblk -f", "shows which disk is mounted where"},
    [NEXT_HOSTS_RUNNING] = {"pgrep -a kofn", "shows the hosts that run"},
    [NEXT_OWN_STATE] = {"kofn config fields state_dir", "says how each host gets one of its own"},
    [NEXT_BYTES_OF_FILE] = {"od -c FILE", "shows every byte of a file"},
    [NEXT_PORT_OWNER] = {"ss -ltnp", "shows which"},
    [NEXT_ADDRESSES] = {"ip address", "lists those of this machine"},
    [NEXT_LISTEN_FIELDS] = {"kofn config fields listen", "lists the fields that choose the ports"},
    [NEXT_SERVICE] = {"systemctl status kofn",
                      "on that machine says whether a host runs, or waits for others"},
    [NEXT_RESCUE] = {"kofn help rescue", "says how to get objects from damaged drives"},
};

void next_text_add(struct next_text *t, const char *fmt, ...) {
  const size_t len = strlen(t->text);
  va_list ap;
  va_start(ap, fmt);
  vsnprintf(t->text + len, sizeof t->text - len, fmt, ap);
  va_end(ap);
}

struct next_text next_step_words(enum next_step step, const char *path) {
  struct next_text t = {""};
  if (!steps[step].command) return t;
  if (step == NEXT_SERVICE && platform_is_container()) {
    next_text_add(&t, NEXT_STEP_MARK "%s` says whether the host runs, or waits for others",
                  platform_command(PLATFORM_LOG, NULL).text);
    return t;
  }
  if (step == NEXT_MOUNT && platform_is_container())
    return (struct next_text){"; mount a writable volume there"};
  /* What root makes with mkdir would be closed to this user. */
  if (step == NEXT_MAKE_DIRECTORY && geteuid() != 0) {
    next_text_add(&t, NEXT_STEP_MARK "%s` makes it", next_make_directory(path).text);
    return t;
  }
  next_text_add(&t, NEXT_STEP_MARK "%s", steps[step].command);
  if (path) next_text_add(&t, " %s", shell_word(path).text);
  if (path && step == NEXT_SET_ASIDE) next_text_add(&t, " %s.bad", shell_word(path).text);
  next_text_add(&t, "` %s", steps[step].effect);
  return t;
}

static struct next_text with_words(const char *words, enum next_step step, const char *path) {
  struct next_text t = {""};
  next_text_add(&t, "%s%s", words, next_step_words(step, path).text);
  return t;
}

struct next_text next_file_error(int err, const char *path) {
  static const struct {
    int err;
    enum next_step step;
  } rows[] = {{-ENOENT, NEXT_MISSING_PART},  {-EACCES, NEXT_PERMISSIONS},
              {-ENOTDIR, NEXT_KIND_OF_FILE}, {-EISDIR, NEXT_CONTENTS},
              {-ENOSPC, NEXT_FREE_SPACE},    {ERR_NO_SPACE, NEXT_FREE_SPACE},
              {-EROFS, NEXT_MOUNT}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    if (rows[i].err == err) return with_words(err_words(err), rows[i].step, path);
  return with_words(err_words(err), NEXT_NONE, NULL);
}

static bool ends_with(const char *text, const char *end) {
  const size_t len = strlen(text), end_len = strlen(end);
  return len >= end_len && strcmp(text + len - end_len, end) == 0;
}

struct next_text next_make_directory(const char *dir) {
  struct next_text t = {""};
  next_text_add(&t, "install -d -o %u -g %u -m 750 %s", (unsigned)geteuid(), (unsigned)getegid(),
                shell_word(dir).text);
  return t;
}

struct next_text next_chown(const char *dir) {
  struct next_text t = {""};
  next_text_add(&t, "chown -R %u:%u %s", (unsigned)geteuid(), (unsigned)getegid(),
                next_chown_paths(dir).text);
  return t;
}

struct next_text next_chown_paths(const char *dir) {
  struct next_text t = shell_word(dir);
  char link[PATH_MAX], target[PATH_MAX] = "";
  snprintf(link, sizeof link, "%s/index", dir);
  if (readlink(link, target, sizeof target - 1) > 0 && target[0] == '/')
    next_text_add(&t, " %s", shell_word(target).text);
  return t;
}

struct next_text next_directory_error(int err, const char *path) {
  static const char missing[] = "no such directory: create it, or mount its file system";
  struct next_text t = {""};
  if (err == -ENOENT && ends_with(path, "}")) return with_words(missing, NEXT_BRACES, NULL);
  if (err == -ENOENT) return with_words(missing, NEXT_MAKE_DIRECTORY, path);
  if (err == -ENOTDIR && (ends_with(path, ".yaml") || ends_with(path, ".yml")))
    return with_words("not a directory", NEXT_CONFIG_OPTION, NULL);
  if (err == -ENOTDIR) return with_words("not a directory", NEXT_KIND_OF_FILE, path);
  if (err == -EROFS) return with_words("the file system is read-only", NEXT_MOUNT, path);
  if (err != -EACCES && err != -EPERM) return next_file_error(err, path);
  next_text_add(&t, DENIED_WORDS " %u: run `%s` as root%s", (unsigned)geteuid(),
                next_chown(path).text, next_chown_in_container().text);
  return t;
}

struct next_text next_listen_error(int err) {
  if (err == -EADDRINUSE)
    return with_words("the port is in use by another process", NEXT_PORT_OWNER, NULL);
  return with_words(err_words(err), err == -EADDRNOTAVAIL ? NEXT_ADDRESSES : NEXT_LISTEN_FIELDS,
                    NULL);
}

/* A container that does not start has no shell in which to run the chown. */
struct next_text next_chown_in_container(void) {
  struct next_text t = {""};
  if (platform_get() == PLATFORM_POD)
    next_text_add(&t, "; for a pod, give it an fsGroup and run `%s`",
                  platform_command(PLATFORM_RESTART, NULL).text);
  else if (platform_is_container())
    next_text_add(
        &t,
        "; for a container, run `docker run --rm --user 0 --volumes-from CONTAINER --entrypoint "
        "chown IMAGE -R %u /data /var/lib/kofn`",
        (unsigned)geteuid());
  return t;
}
