/* lineage.h: recognises what release 0.5.0 has added to some replicas, so that no copy passes it
 * on.
 *
 * A lineage is the text "WRITER/TIME/ID,ID", which names clusters. It stands in the metadata, or
 * else in a last directive of Cache-Control. */
#ifndef KOFN_SERVER_COPY_FORMAT_LINEAGE_H
#define KOFN_SERVER_COPY_FORMAT_LINEAGE_H

#include "config/base/base.h"

/* Returns whether `text` has the form above. Anything else is the user's own. */
bool lineage_is_text(struct slice text);
/* Returns the text in a value of Cache-Control, and cuts it off. If that leaves no header at all,
 * `data` is NULL. Without such a text, the result is empty. */
struct slice lineage_take(struct slice *cache_control);

#endif
