/* topology.h: the part of a configuration that a plan is made from: the cluster's name, its hosts
 * and its pools. It has no secret and names no file that would be read, so it may travel. */
#ifndef KOFN_CONFIG_TOPOLOGY_H
#define KOFN_CONFIG_TOPOLOGY_H

#include "config/base/config_types.h"

#define TOPOLOGY_BYTES_MAX (128u << 10)

/* Reads and checks the topology of a file, or of standard input for "-", under the environment's
 * overrides. The caller frees the YAML text, in which each host and pool stands on the same line as
 * in the file. */
_must_check_ int topology_load(const char *path, char **ret_text, struct config_error *ret_error);
/* Makes a config of a text's topology alone, without the environment. Messages call the text
 * `name`. */
_must_check_ int topology_parse(const char *name, struct slice text, struct config **ret_config,
                                struct config_error *ret_error);

/* The erasure code that a single host gets for its number of directories. */
struct pool_shape {
  const char *k, *m;
};

/* `dir_count` is at least 1. */
struct pool_shape pool_shape_for(unsigned dir_count);

#endif
