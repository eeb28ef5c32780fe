/* managed.h: the two parts of a configuration that the cluster keeps (docs/internals/managed.md).
 *
 *   the host's file, with cluster.managed  +  STATE_DIR/config/kofn.yaml  ->  the environment
 *
 * The first has what belongs to one machine, and the second what all hosts share. No field may
 * stand in both, so neither overrides the other. */
#ifndef KOFN_CONFIG_MANAGED_H
#define KOFN_CONFIG_MANAGED_H

#include "config/base/config_types.h"

#define MANAGED_CURRENT "config" /* in the state directory: a link to the version in force */
#define MANAGED_FILE "kofn.yaml" /* in the folder of a version */
#define MANAGED_TOPOLOGY_WORDS                                                                    \
  "the cluster keeps this host's configuration, so its file does not have the present hosts and " \
  "pools; edit and apply the output of `kofn cluster show`"

struct field;
struct raw;

/* Which of the two parts may have a field. */
enum field_home { HOME_CLUSTER, HOME_EITHER, HOME_HOST };
enum field_home field_home(const struct field *f);

/* Returns the state directory of a host whose file has this one, or NULL. */
const char *managed_state_dir(const char *in_file);
bool raw_is_managed(const struct raw *raw);
/* Adds the cluster's part to the values of a host's file. */
_must_check_ int raw_add_cluster_part(struct raw *raw);
/* Works like config_load, but takes the cluster's part from the folder `proposal`, which may be
 * NULL (config.c). */
_must_check_ int config_load_proposal(const char *path, const char *proposal,
                                      struct config **ret_config, struct config_error *ret_error);

#endif
