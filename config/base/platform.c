/* platform.c: see platform.h. */
#include "config/base/platform.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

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
    [PLATFORM_COMPOSE] = {"docker-compose logs --tail 20 @", "docker-compose logs --tail 20 @",
                          "docker-compose up -d @", "docker-compose stop @",
                          "docker-compose up -d @", "docker-compose exec -T @ kofn"},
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
    next_text_add(&t, platform == PLATFORM_COMPOSE ? "c=$(docker-compose ps -aq %s); " : "c=%s; ",
                  subject_of(platform, host).text);
    next_text_add(&t,
                  "docker run --rm --user 0 --volumes-from $c --entrypoint env "
                  "$(docker inspect -f {{.Image}} $c) ");
  }
  next_text_add(&t, "%s", command);
  /* A path that is cut short would name other files. */
  return strlen(t.text) + 1 < sizeof t.text ? t : (struct next_text){""};
}
