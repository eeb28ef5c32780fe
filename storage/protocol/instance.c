/* instance.c: see instance.h. */
#include "storage/protocol/instance.h"

#include "config/base/invariant.h"

#define LAST (sizeof(struct id128) - 1)
#define INSTANCE_BYTE_FIRST 0x80u
#define SPACE_COUNT 3u
static_assert(INSTANCE_BYTE_FIRST + SPACE_COUNT * INSTANCES_MAX <= 0xf0,
              "below the spaces of instance 0");

static struct id128 uuid_of(const struct id128 *bucket, unsigned instance, enum key_space space) {
  const unsigned place = space == SPACE_OBJECTS ? 0 : 1 + (unsigned)(space - SPACE_UPLOADS);
  struct id128 id = *bucket;
  INVARIANT(instance <= INSTANCES_MAX);
  id.bytes[LAST] =
      (uint8_t)(instance ? INSTANCE_BYTE_FIRST + SPACE_COUNT * (instance - 1) + place : space);
  return id;
}

unsigned instance_of(const struct id128 *any_space) {
  const unsigned last = any_space->bytes[LAST];
  if (last < INSTANCE_BYTE_FIRST || last >= INSTANCE_BYTE_FIRST + SPACE_COUNT * INSTANCES_MAX)
    return 0;
  return 1 + (last - INSTANCE_BYTE_FIRST) / SPACE_COUNT;
}

enum key_space space_of(const struct id128 *bucket) {
  static const enum key_space spaces[SPACE_COUNT] = {SPACE_OBJECTS, SPACE_UPLOADS, SPACE_PARTS};
  const unsigned last = bucket->bytes[LAST];
  if (instance_of(bucket)) return spaces[(last - INSTANCE_BYTE_FIRST) % SPACE_COUNT];
  return last == SPACE_UPLOADS || last == SPACE_PARTS ? (enum key_space)last : SPACE_OBJECTS;
}

struct id128 space_uuid(const struct id128 *bucket, enum key_space space) {
  return uuid_of(bucket, instance_of(bucket), space);
}

bool space_is_of_bucket(const struct id128 *any_space) {
  return instance_of(any_space) || any_space->bytes[LAST] == space_of(any_space);
}

struct id128 instance_uuid(const struct id128 *any_space, unsigned instance) {
  return space_is_of_bucket(any_space) ? uuid_of(any_space, instance, space_of(any_space))
                                       : *any_space;
}

struct id128 bucket_identity(const struct id128 *any_space) {
  return uuid_of(any_space, 0, SPACE_OBJECTS);
}

bool bucket_is_same(const struct id128 *a, const struct id128 *b) {
  return memcmp(a->bytes, b->bytes, LAST) == 0;
}

struct id128 instance_blob(const struct id128 *bucket, const struct id128 *id) {
  struct id128 other = *id;
  if (!id128_is_zero(id)) other.bytes[LAST] ^= (uint8_t)instance_of(bucket);
  return other;
}
