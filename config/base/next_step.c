/* next_step.c: see next_step.h. */
#include "config/base/next_step.h"

#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/text.h"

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
    [NEXT_MAKE_DIRECTORY] = {"mkdir -p", "creates it"},
    [NEXT_PERMISSIONS] = {"namei -l", "shows who may use it"},
    [NEXT_KIND_OF_FILE] = {"namei -l", "shows what it is"},
    [NEXT_CONTENTS] = {"ls -A", "shows what it holds"},
    [NEXT_FREE_SPACE] = {"df -h", "shows the free space"},
    [NEXT_MOUNT] = {"findmnt -T",
                    "shows its mount; the service needs ReadWritePaths (`systemctl edit kofn`)"},
    [NEXT_MAKE_PRIVATE] = {"chmod 600", "fixes that"},
    [NEXT_SET_ASIDE] = {"mv -n", "does that"},
    [NEXT_BRACES] = {"d{1...4}", "works, but kofn expands only ranges of numbers"},
    [NEXT_CONFIG_OPTION] = {"kofn server --config FILE", "reads a configuration"},
    [NEXT_FILE_SYSTEMS] = {"df -hT", "lists the file systems"},
    [NEXT_DISKS] = {"lsblk -f", "shows which disk is mounted where"},
    [NEXT_HOSTS_RUNNING] = {"pgrep -a kofn", "shows the hosts that run"},
    [NEXT_OWN_STATE] = {"kofn config fields state_dir", "says how each host gets one of its own"},
    [NEXT_BYTES_OF_FILE] = {"od -c FILE", "shows every byte of a file"},
    [NEXT_PORT_OWNER] = {"ss -ltnp", "shows which process"},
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
                  platform_command(PLATFORM_LOG, nullptr).text);
    return t;
  }
  if (step == NEXT_MOUNT && platform_is_container())
    return (struct next_text){"; mount a writable volume there"};
  /* What root makes with mkdir would be closed to this user. */
  if (step == NEXT_MAKE_DIRECTORY && path && geteuid() != 0) {
    next_text_add(&t, NEXT_STEP_MARK "%s` creates it", next_make_directory(path).text);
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

/* A copy by root leaves such a file. One with another owner or group may be in use by a service,
 * from which a chown would take it away. */
static bool is_roots_private_file(const char *path) {
  struct stat st;
  return path && geteuid() != 0 && stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid == 0 &&
         st.st_gid == 0 && (st.st_mode & (S_IRUSR | S_IROTH)) == S_IRUSR;
}

struct next_text next_file_error(int err, const char *path) {
  static const struct {
    int err;
    enum next_step step;
  } rows[] = {{-ENOENT, NEXT_MISSING_PART},  {-EACCES, NEXT_PERMISSIONS},
              {-ENOTDIR, NEXT_KIND_OF_FILE}, {-EISDIR, NEXT_CONTENTS},
              {-ENOSPC, NEXT_FREE_SPACE},    {ERR_NO_SPACE, NEXT_FREE_SPACE},
              {-EROFS, NEXT_MOUNT}};
  if (err == -EACCES && is_roots_private_file(path)) {
    struct next_text t = {""};
    next_text_add(&t, "%s" NEXT_STEP_MARK "chown %u:%u %s` as root gives it to this user",
                  err_words(err), (unsigned)geteuid(), (unsigned)getegid(), shell_word(path).text);
    return t;
  }
  if (err == -ENODEV)
    return with_words(
        "its file system has no shared memory maps, which a drive's index needs; mount mergerfs "
        "with cache.files=auto-full, or use a directory on one of the disks themselves",
        NEXT_NONE, nullptr);
  if (err == -ESPIPE) return with_words("not a regular file", NEXT_KIND_OF_FILE, path);
  for (size_t i = 0; i < ARRAY_LEN(rows); i++)
    if (rows[i].err == err) return with_words(err_words(err), rows[i].step, path);
  return with_words(err_words(err), NEXT_NONE, nullptr);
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
  if (err == -ENOENT && ends_with(path, "}")) return with_words(missing, NEXT_BRACES, nullptr);
  if (err == -ENOENT) return with_words(missing, NEXT_MAKE_DIRECTORY, path);
  if (err == -ENOTDIR && (ends_with(path, ".yaml") || ends_with(path, ".yml")))
    return with_words("not a directory", NEXT_CONFIG_OPTION, nullptr);
  if (err == -ENOTDIR) return with_words("not a directory", NEXT_KIND_OF_FILE, path);
  if (err == -EROFS) return with_words("the file system is read-only", NEXT_MOUNT, path);
  if (err != -EACCES && err != -EPERM) return next_file_error(err, path);
  next_text_add(&t, "permission denied for uid %u: run `%s` as root%s", (unsigned)geteuid(),
                next_chown(path).text, next_chown_in_container().text);
  return t;
}

struct next_text next_listen_error(int err) {
  if (err == -EADDRINUSE)
    return with_words("the port is in use by another process", NEXT_PORT_OWNER, nullptr);
  return with_words(err_words(err), err == -EADDRNOTAVAIL ? NEXT_ADDRESSES : NEXT_LISTEN_FIELDS,
                    nullptr);
}

/* A container that does not start has no shell in which to run the chown. */
struct next_text next_chown_in_container(void) {
  struct next_text t = {""};
  if (platform_get() == PLATFORM_POD)
    next_text_add(&t, "; for a pod, give it an fsGroup and run `%s`",
                  platform_command(PLATFORM_RESTART, nullptr).text);
  else if (platform_is_container())
    next_text_add(
        &t,
        "; for a container, run `docker run --rm --user 0 --volumes-from CONTAINER --entrypoint "
        "chown IMAGE -R %u /data /var/lib/kofn`",
        (unsigned)geteuid());
  return t;
}

/* ---- the commands that manage a host ---- */

#define CONTAINER_ID_LEN 64
#define CONTAINER_ID_SHORT_LEN 12
#define CONTAINER_UNKNOWN "CONTAINER"

/* "@" stands for the container, service or pod. */
static const char *const commands[PLATFORMS][PLATFORM_TASKS] = {
    [PLATFORM_PROCESS] = {"systemctl status kofn", "systemctl status kofn", "", "", "", "kofn"},
    [PLATFORM_SERVICE] = {"systemctl status kofn", "systemctl status kofn", "systemctl start kofn",
                          "systemctl stop kofn", "systemctl restart kofn", "kofn"},
    [PLATFORM_CONTAINER] = {"docker ps --all", "docker logs --tail 20 @", "docker start @",
                            "docker stop @", "", "docker exec -i @ kofn"},
    [PLATFORM_COMPOSE] = {"docker compose logs --tail 20 @", "docker compose logs --tail 20 @",
                          "docker compose up -d @", "docker compose stop @",
                          "docker compose up -d @", "docker compose exec -T @ kofn"},
    [PLATFORM_POD] = {"kubectl describe pod @", "kubectl logs --tail 20 @", "kubectl delete pod @",
                      "", "kubectl delete pod @", "kubectl exec -i @ -- kofn"},
};

static const char *env_text(const char *name) {
  const char *text = getenv(name);
  return text ? text : "";
}

/* LXC and systemd-nspawn set `container` too, but they run whole machines. */
enum platform platform_get(void) {
  const char *manager = env_text("container");
  if (env_text("KUBERNETES_SERVICE_HOST")[0]) return PLATFORM_POD;
  if (strcmp(manager, "compose") == 0) return PLATFORM_COMPOSE;
  if (manager[0] && !strstr(manager, "lxc") && !strstr(manager, "nspawn"))
    return PLATFORM_CONTAINER;
  return env_text("NOTIFY_SOCKET")[0] ? PLATFORM_SERVICE : PLATFORM_PROCESS;
}

/* The hostname may be anything, but Docker and Podman mount /etc/hostname from a directory that is
 * named after the container's id. */
static struct next_text own_container(void) {
  struct next_text id = {CONTAINER_UNKNOWN};
  char line[1024];
  FILE *mounts = fopen("/proc/self/mountinfo", "re");
  while (mounts && fgets(line, sizeof line, mounts)) {
    if (!strstr(line, " /etc/hostname ")) continue;
    for (const char *at = line; (at = strchr(at, '/')); at++)
      if (strspn(at + 1, "0123456789abcdef") == CONTAINER_ID_LEN)
        snprintf(id.text, sizeof id.text, "%.*s", CONTAINER_ID_SHORT_LEN, at + 1);
  }
  if (mounts) fclose(mounts);
  return id;
}

static struct next_text subject_of(enum platform platform, const char *host) {
  const char *space = env_text("POD_NAMESPACE");
  char hostname[HOST_NAME_MAX + 1] = "";
  if (platform == PLATFORM_CONTAINER)
    return host ? (struct next_text){CONTAINER_UNKNOWN} : own_container();
  if (!host) host = env_text("KOFN_SERVER_HOST");
  if (!host[0] && gethostname(hostname, sizeof hostname - 1) == 0) host = hostname;
  struct next_text t = shell_word(host);
  if (platform == PLATFORM_POD && space[0]) next_text_add(&t, " -n %s", shell_word(space).text);
  return t;
}

struct next_text platform_command(enum platform_task task, const char *host) {
  const enum platform platform = platform_get();
  const char *command = commands[platform][task], *at = strchrnul(command, '@');
  const struct next_text subject = subject_of(platform, host);
  struct next_text t = {""};
  if (task == PLATFORM_KOFN && strcmp(subject.text, CONTAINER_UNKNOWN) == 0)
    return (struct next_text){"kofn"};
  next_text_add(&t, "%.*s", (int)(at - command), command);
  if (*at) next_text_add(&t, "%s%s", subject.text, at + 1);
  return t;
}

/* `docker exec` would lack the capability in a container that has dropped it. */
struct next_text platform_set_owner(const char *command, const char *host) {
  const enum platform platform = platform_get();
  struct next_text t = {""};
  if (platform == PLATFORM_POD) return platform_command(PLATFORM_RESTART, host);
  if (platform_is_container()) {
    next_text_add(&t, platform == PLATFORM_COMPOSE ? "c=$(docker compose ps -aq %s); " : "c=%s; ",
                  subject_of(platform, host).text);
    next_text_add(&t,
                  "docker run --rm --user 0 --volumes-from $c --entrypoint env "
                  "$(docker inspect -f {{.Image}} $c) ");
  }
  next_text_add(&t, "%s", command);
  /* A path that is cut short would name other files. */
  return strlen(t.text) + 1 < sizeof t.text ? t : (struct next_text){""};
}
