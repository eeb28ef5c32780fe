/* key_hash.h: a fast hash for tables in memory. Nothing may store it. */
#ifndef KOFN_CODEC_SUM_KEY_HASH_H
#define KOFN_CODEC_SUM_KEY_HASH_H

#include "config/base/base.h"

uint64_t key_hash(struct slice key, uint64_t seed);

#endif
