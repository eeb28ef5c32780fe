/* label.c: see label.h. */
#include "storage/maintain/lost/label.h"

#include <stdio.h>

#include "config/base/hex.h"
#include "storage/protocol/upload_key.h"

/* The uuid of most sets spells their name. `kofn rescue` calls a nameless bucket the same. */
struct lost_name lost_name_of(const struct bucket_names *buckets, const struct id128 *space) {
  const struct id128 registers = version_registers_of(space);
  const struct bucket_info *b = bucket_names_find_any(buckets, space);
  struct lost_name name = {"_"};
  if (id128_eq(space, &registers)) {
    snprintf(name.text, sizeof name.text, "kofn locks, tags of %.43s", b ? b->name : "no bucket");
  } else if (!space_is_of_bucket(space)) {
    memcpy(name.text, space, sizeof *space);
  } else if (b) {
    memcpy(name.text, b->name, sizeof name.text);
  } else {
    const struct id128 objects = space_uuid(space, SPACE_OBJECTS);
    id128_hex(&objects, name.text + 1);
  }
  return name;
}
