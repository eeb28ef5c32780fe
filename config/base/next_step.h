/* next_step.h: what to type after a refusal, chosen where the refusal is made.
 *
 * A message ends with the step, on the same line, because the last line is what an operator gets to
 * see. No step changes a drive. */
#ifndef KOFN_CONFIG_BASE_NEXT_STEP_H
#define KOFN_CONFIG_BASE_NEXT_STEP_H

#include "config/base/base.h"

/* Every step begins with this. */
#define NEXT_STEP_MARK "; `"

enum next_step {
  NEXT_NONE,
  /* These are about a path. */
  NEXT_MISSING_PART,
  NEXT_MAKE_DIRECTORY,
  NEXT_PERMISSIONS,
  NEXT_KIND_OF_FILE,
  NEXT_CONTENTS,
  NEXT_FREE_SPACE,
  NEXT_MOUNT,
  NEXT_MAKE_PRIVATE,
  NEXT_SET_ASIDE,
  /* These are not. */
  NEXT_BRACES,
  NEXT_CONFIG_OPTION,
  NEXT_FILE_SYSTEMS,
  NEXT_DISKS,
  NEXT_HOSTS_RUNNING,
  NEXT_OWN_STATE,
  NEXT_BYTES_OF_FILE,
  NEXT_PORT_OWNER,
  NEXT_ADDRESSES,
  NEXT_LISTEN_FIELDS,
  NEXT_SERVICE,
  NEXT_RESCUE,
  NEXT_STEPS
};

struct next_text {
  char text[1280];
};

/* Appends as much as fits. */
void next_text_add(struct next_text *t, const char *fmt, ...) _printf_(2, 3);

/* Returns the step as the end of a message. `path` is NULL for a step that is about none. */
struct next_text next_step_words(enum next_step step, const char *path);
/* Returns the words of an error with a file, and the step that fits it, if one does. */
struct next_text next_file_error(int err, const char *path);
/* Does the same for a drive's directory, which an operator has named. */
struct next_text next_directory_error(int err, const char *path);
/* Does the same for a failure to listen. */
struct next_text next_listen_error(int err);
/* These return the commands that give this process's user a new directory, or an existing drive. */
struct next_text next_make_directory(const char *dir);
struct next_text next_chown(const char *dir);
/* Returns the paths that `chown -R` needs for a directory. It follows no link, so these include
 * where a drive's index lies. */
struct next_text next_chown_paths(const char *dir);
/* Returns the end of a message that has named a chown. It is empty outside a container. */
struct next_text next_chown_in_container(void);

/* Returns `word` so that a shell reads it as one word. It gets quotes only if it needs them, and is
 * cut where it is too long. */
struct next_text shell_word(const char *word);

/* ---- the commands that manage a host: systemctl, docker or kubectl ----
 *
 * The environment of this process says which apply, and all hosts of a cluster are taken to run in
 * the same way. kofn only prints these commands and never runs them. */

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
