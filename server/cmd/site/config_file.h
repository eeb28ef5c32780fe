/* config_file.h: adds lines to a host's configuration file, and writes the secrets that they name.
 *
 * Comments and layout stay. The new text is checked as a host would read it before it replaces the
 * old one. Functions that return false have printed the reason. */
#ifndef KOFN_SERVER_CMD_SITE_CONFIG_FILE_H
#define KOFN_SERVER_CMD_SITE_CONFIG_FILE_H

#include <limits.h>

#include "server/cmd/cmd.h"

struct config_file {
  char path[PATH_MAX];
  char *text;
  struct config *config;
  bool any_host; /* The caller sets it if it reads only what all hosts share. */
};

/* `path` may be NULL for the package's file. The caller zeroes `f` first, and always frees it. */
_must_check_ bool config_file_open(struct config_file *f, const char *path);
/* Opens the package's file if the caller can read it, and otherwise leaves f->config NULL. */
void config_file_try(struct config_file *f);
void config_file_free(struct config_file *f);
/* Writes NAME.key beside the configuration, for the server's user alone, and returns its path. A
 * NULL secret stands for a random one, unless the file exists. A file with another secret is an
 * error unless `replaces` is set. */
json_t *config_file_secret(const struct config_file *f, const char *name, const char *secret,
                           bool replaces);
/* Returns whether this host has NAME.key or may draw it. Only the first host of the configuration
 * draws a key that all hosts need, so that a command on each host cannot make several. */
bool config_file_provides_key(const struct config_file *f, const char *name);
/* Puts `lines` at the top of a section, which it adds if needed. */
_must_check_ bool config_file_add(const struct config_file *f, const char *section,
                                  const char *lines);
/* Adds a field to a remote that config_file_add has written. */
_must_check_ bool config_file_add_to_remote(const struct config_file *f, const char *remote,
                                            const char *line);

/* Durably replaces a file with one that only the caller can read. */
_must_check_ bool private_file_write(const char *path, const char *text);

#endif
