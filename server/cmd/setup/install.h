/* install.h: makes this machine a host whose configuration the cluster keeps, for `kofn init
 * --start`, `kofn join` and `kofn config adopt`.
 *
 *   the drives' directories -> the cluster's part -> the host's own file -> the service
 *
 * Each step can be repeated. The functions that return bool fail with f->error. */
#ifndef KOFN_SERVER_CMD_SETUP_INSTALL_H
#define KOFN_SERVER_CMD_SETUP_INSTALL_H

#include "server/cmd/setup/files.h"
#include "server/managed/version.h"

/* Works like files_name. With a `dir`, the host is not the service, and keeps its state there. */
_must_check_ bool install_name(struct files *f, const char *dir);

/* Takes the host's own part out of a whole configuration, and returns it. What stays is the
 * cluster's part, which carries the files that lie in `folder`. Returns NULL with an error. */
json_t *install_split(json_t *tree, const char *folder, struct config_error *e);

/* Refuses a drive on the disk of the state directory, unless the host's file is there too. */
_must_check_ bool install_check_disk(struct files *f, const char *drive);
/* Also makes its directory, gives it to the service, and adds to *formatted if it has data. */
_must_check_ bool install_drive(struct files *f, const char *drive, unsigned *formatted);
_must_check_ bool install_version(struct files *f, json_t *version);
/* Completes `own` for the host `id`, and writes it. */
_must_check_ bool install_file(struct files *f, json_t *own, const char *id);
/* Starts the service, or says how to start a host that is none. */
_must_check_ bool install_start(struct files *f);
/* Returns a token for the caller to free, or NULL. */
char *install_invite(struct files *f, const char *member, const char *host, uint64_t valid_ms);

#endif
