/* state_place.h: chooses the state directory of a host that has no configuration file.
 *
 * It lies below the user's own state directory, with one for each set of drive directories. */
#ifndef KOFN_SERVER_START_STATE_PLACE_H
#define KOFN_SERVER_START_STATE_PLACE_H

#include "config/base/config_types.h"

/* Sets server.state_dir, unless the environment has. */
_must_check_ int state_place_choose(struct config *s, struct config_error *ret_error);

#endif
