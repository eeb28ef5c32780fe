/* platform.h: the commands with which an operator manages a host: systemctl for a service, docker
 * for a container, and kubectl for a pod.
 *
 * The environment of this process says which apply, and all hosts of a cluster are taken to run in
 * the same way. kofn only prints these commands and never runs them. */
#ifndef KOFN_CONFIG_BASE_PLATFORM_H
#define KOFN_CONFIG_BASE_PLATFORM_H

#include "config/base/next_step.h"

enum platform {
  PLATFORM_PROCESS, /* no known supervisor has started it */
  PLATFORM_SERVICE,
  PLATFORM_CONTAINER,
  PLATFORM_COMPOSE, /* each host is the Compose service of its name */
  PLATFORM_POD,     /* each host is the pod of its name */
  PLATFORMS
};

enum platform_task {
  PLATFORM_DIAGNOSE, /* shows why a host does not run */
  PLATFORM_LOG,
  PLATFORM_START,
  PLATFORM_STOP,
  PLATFORM_RESTART, /* with its new secrets */
  PLATFORM_KOFN,    /* stands for the word `kofn` in a command */
  PLATFORM_TASKS
};

enum platform platform_get(void);
static inline bool platform_is_container(void) {
  return platform_get() >= PLATFORM_CONTAINER;
}

/* Returns the command for a host, or "" if the platform has none. NULL stands for this host. */
struct next_text platform_command(enum platform_task task, const char *host);
/* Returns what root types to run `command`, which sets the owner of a host's files. A pod has no
 * root, but its restart sets the owner. */
struct next_text platform_set_owner(const char *command, const char *host);

#endif
