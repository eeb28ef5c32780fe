/* quota.c: says what a PUT adds to its bucket, and asks for that room; see put.h and allowance.h.
 *
 * An upload pays for its object when it begins, and for its bytes part by part. Its complete needs
 * no room, so a quota never refuses an upload whose parts are all there. */
#include "storage/object/allowance.h"
#include "storage/object/put/put.h"
#include "storage/protocol/upload_key.h"

static bool put_adds(const struct object_put *put) {
  if (put->args.kind != ROW_PUT || put->place.pool == MAP_POOL_SYSTEM || put->in_parts ||
      put->args.import)
    return false;
  return space_of(&put->place.bucket) != SPACE_UPLOADS || !put->conditional;
}

int put_quota_ask(struct object_put *put) {
  struct allowances *all = put->o->allowances;
  if (!all || put->quota.unlimited || !put_adds(put)) return 1;
  struct quota_amount amount = {{
      [QUOTA_BYTES] = put->body.length == BODY_LENGTH_UNKNOWN ? put->body.size : put->body.length,
      [QUOTA_OBJECTS] = !put->args.upload.is_part,
  }};
  int allowed = all->ask(all, &put->args.bucket, amount, &put->kick, &put->quota.allowance);
  put->quota.unlimited = allowed > 0 && !put->quota.allowance;
  return allowed;
}

void put_quota_end(struct object_put *put) {
  if (put->quota.allowance) put->o->allowances->end(TAKE(put->quota.allowance));
}
