/* version.h: the versions of the cluster's configuration in a host's state directory.
 *
 *   config -> config.ID/    the version in force; the link is replaced in one step
 *   config.ID/              version.json, and what a host reads: kofn.yaml and the files it names
 *
 * A version is {"time": ms, "fields": a tree of tree.h}. Its id is that time and a hash of the
 * whole, so a version from any host or disk can be verified. All calls block. */
#ifndef KOFN_SERVER_MANAGED_VERSION_H
#define KOFN_SERVER_MANAGED_VERSION_H

#include <limits.h>

#include "server/managed/tree.h"

#define VERSION_BYTES_MAX (4u << 20)

struct version_id {
  char text[64];
};
struct version_folder {
  char path[CONFIG_PATH_BYTES_MAX + 128];
};

json_t *version_new(json_t *fields, uint64_t time_ms);
struct version_id version_id_of(const json_t *version);
/* Returns 0 for a text that is no id. */
uint64_t version_time(const char *id);
struct version_folder version_folder(const char *state_dir, const char *id);

/* Reads a stored version, or with a NULL id the one in force. Returns NULL unless it is intact. */
json_t *version_load(const char *state_dir, const char *id);
/* Restores lost or damaged files of the version in force, if the host of that file has one. */
void version_repair(const char *config_path);
/* Stores a version durably, without putting it in force. */
_must_check_ int version_store(const char *state_dir, json_t *version, struct config_error *e);
/* Puts a stored version in force, and deletes the older ones. */
_must_check_ int version_activate(const char *state_dir, const char *id, struct config_error *e);
/* Writes kofn.yaml and the files that `fields` carries into a folder, unless they are there. */
_must_check_ int version_unpack(json_t *fields, const char *folder, struct config_error *e);

#endif
