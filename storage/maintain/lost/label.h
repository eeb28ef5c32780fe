/* label.h: the name under which a loss is reported, also if its bucket has none any more. */
#ifndef KOFN_STORAGE_MAINTAIN_LOST_LABEL_H
#define KOFN_STORAGE_MAINTAIN_LOST_LABEL_H

#include "storage/maintain/state/names.h"

struct lost_name {
  char text[sizeof((struct bucket_info *)0)->name];
};
/* Returns what the lists call the bucket or set of documents that has this space. */
struct lost_name lost_name_of(const struct bucket_names *buckets, const struct id128 *space);

#endif
