/* files.h: writes the configuration and the secrets of `kofn init`, and destroys nothing. */
#ifndef KOFN_SERVER_CMD_SETUP_FILES_H
#define KOFN_SERVER_CMD_SETUP_FILES_H

#include <limits.h>
#include <sys/types.h>

#include "config/base/config_types.h"

#define FILES_DIR "/etc/kofn"
#define FILES_STATE_DIR "/var/lib/kofn"
#define FILES_USER "kofn"
#define FILES_ROOT_KEY "KOFNROOT"
#define FILES_SECRET_LEN 40

struct files {
  char dir[CONFIG_PATH_BYTES_MAX + 1];
  char config[PATH_MAX], secret[PATH_MAX], root_key[PATH_MAX];
  char state_dir[PATH_MAX]; /* empty: the default */
  bool for_service;         /* Root writes them, and the group of the user kofn may read them. */
  gid_t group;
  struct config_error error;
};

/* The functions that return bool fail with f->error. */

/* Names the files, and touches none. `dir` may be relative. */
_must_check_ bool files_name(struct files *f, const char *dir);
const char *files_state_dir(const struct files *f);
/* Returns true, with the reason in f->error, if a person must agree before the configuration is
 * replaced. The package's own is replaced without, unless a host has run with it. */
bool files_need_consent(struct files *f);
/* Returns true if a host has had its first start with this state directory. */
bool files_have_run(const struct files *f);
/* Makes the directory and the secrets that are missing, and says what it does. */
_must_check_ bool files_write_secrets(struct files *f);
/* Writes the configuration, keeps a former one under another name, and says so. */
_must_check_ bool files_write_config(struct files *f, const char *text);

#endif
