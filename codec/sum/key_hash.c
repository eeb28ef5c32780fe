/* key_hash.c: see key_hash.h. */
#include "codec/sum/key_hash.h"

#include <xxhash.h>

uint64_t key_hash(struct slice key, uint64_t seed) {
  return XXH3_64bits_withSeed(key.data, key.len, seed);
}
