/* headline.h: the texts that `kofn status` and the console both show beside the verdict.
 *
 * They follow from the status document alone. The host adds them to its answer. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_HEADLINE_H
#define KOFN_SERVER_ADMIN_HEALTH_HEADLINE_H

#include <jansson.h>

#include "config/base/next_step.h"

/* Returns a phrase such as "can lose 1 host or 2 drives". */
struct next_text headline_tolerance(const json_t *doc);
/* Returns a new array of the warnings that `kofn status --check` reports. */
json_t *headline_warnings(const json_t *doc);

bool status_has_drive_down(const json_t *doc);
bool status_drives_are_healthy(const json_t *summary);

#endif
