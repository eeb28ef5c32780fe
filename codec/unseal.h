/* unseal.h: gets the plain units of one sealed stripe from units of which some may be forged.
 *
 * A data unit has a tag, so a forged one gives itself away. A parity unit has none, and shows only
 * in the data that it decodes to. Then unseal leaves out one parity unit after the other, then
 * every pair, and so on, until the data opens. It does no I/O. */
#ifndef KOFN_CODEC_UNSEAL_H
#define KOFN_CODEC_UNSEAL_H

#include "codec/codec.h"
#include "codec/stripe.h"

/* This bounds the search. It covers every case up to m = 10, and any two forged parity units. */
#define UNSEAL_TRIES_MAX 1024

struct unseal {
  struct codec *codec;
  struct seal *seal;
  const struct profile *profile;
  uint64_t size; /* the plain bytes of the whole blob */
  uint64_t stripe;
  uint8_t *units[MAP_SLOTS_MAX]; /* all N, each with room for the stripe's coded length */
  uint32_t want;                 /* data units */
};

/* Decrypts the wanted units in place, and decodes those that are forged or not in `have`. It adds
 * the units that it finds forged to *forged, whatever it returns. After ERR_CORRUPT the others of
 * `have` are unchanged, and the caller may try again with more. The other error is -ENOMEM. */
_must_check_ int unseal_stripe(const struct unseal *u, uint32_t have, uint32_t *forged);
/* Seals opened units again. */
void unseal_undo(const struct unseal *u, uint32_t units);

/* A manifest or a recoded blob does not show which of its chunks is forged. Its reader therefore
 * tries again without each chunk, then without each pair, and so on. It begins with zeros. */
struct unseal_search {
  uint32_t avoid; /* the chunks to leave out */
  unsigned tries; /* The reader zeroes this when it gets further, and the search begins anew. */
  uint64_t began_ms;
};
/* Chooses `avoid` after a failed read. Returns false when sets, tries or time have run out. */
bool unseal_search_next(struct unseal_search *s, const struct profile *p, uint64_t now_ms,
                        uint64_t patience_ms);

#endif
