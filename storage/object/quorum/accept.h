/* accept.h: the ACCEPT round of PUT and of settle, and the COMMITs that follow it (internal).
 *
 * It counts what every drive said about one row at one version: an ack, a definite refusal (the
 * drive did not and will not take this message), or anything else, after which the drive may or may
 * not hold the row. A COMMIT names every slot that has not acked, so that the gateway's death
 * leaves no gap in the heal queues. HEALED takes off those that ack later.
 *
 * A row with holders is chosen when all of them have acked. If one does not, the owner confirms
 * the row: the drives that have acked get it once more with RULE_CONFIRMED, and Q decide. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_ACCEPT_H
#define KOFN_STORAGE_OBJECT_QUORUM_ACCEPT_H

#include "storage/object/layer.h"

struct accept;
struct accept_slot {
  struct peer_call call;
  struct accept *accept;
  uint32_t told; /* the slots that this drive's queue has been told of */
  int err;       /* of the last ACCEPT */
};

struct accept {
  struct object_layer *o;
  const struct key_place *place; /* the owner's, like key; they outlive the pending calls */
  struct slice key;
  struct row row; /* decoded from bytes; ver included */
  uint8_t *bytes; /* the encoded row; owned */
  size_t bytes_len;
  uint32_t pending; /* ACCEPTs, and the confirmations of drives that have acked */
  uint32_t acked;
  uint32_t superseded; /* of the acked: not stored, because a chosen higher row is known */
  uint32_t killed;     /* of those: because the version itself was killed */
  uint32_t refused;
  uint32_t failed;
  uint32_t overtaken; /* of the failed: they had the row, have promised more, and took no chunk */
  uint32_t committed;
  struct {
    uint8_t *bytes; /* the confirmed row; owned */
    size_t bytes_len;
    uint32_t asked, acked;
  } confirm;
  uint64_t epochs[MAP_SLOTS_MAX];
  struct slice upload;       /* the key of the register that the row belongs to; the owner's */
  bool to_segment;           /* the units that travel with the row go there */
  struct accept_request ask; /* the owner may set `below` and `promised` */
  struct latch *latch;       /* The next COMMIT releases it. */
  bool imports;
  bool promised;       /* some refusal was by a promise or a floor */
  struct version nack; /* the highest version that refusals named */
  void (*changed)(void *arg);
  void *arg;
  struct accept_slot *slots; /* place->n; allocated */
};

/* Takes over `bytes` (malloc'ed) on success. */
_must_check_ int accept_open(struct accept *a, struct object_layer *o,
                             const struct key_place *place, struct slice key, uint8_t *bytes,
                             size_t len, void (*changed)(void *arg), void *arg);
/* Frees the round once nothing is pending. It is safe on a zeroed struct. */
void accept_close(struct accept *a);
/* Sends the ACCEPT to one slot, with an inline chunk unless `units` is NULL. A drive that is known
 * to be down counts as refusing at once. */
void accept_send(struct accept *a, unsigned slot, const struct peer_unit *units,
                 unsigned unit_count);
/* Sends the confirmation to the drives that have acked and have not had it. Returns how many calls
 * that made. */
unsigned accept_confirm(struct accept *a);
/* Gives up the calls to these slots. Each still reports, and its drive may have the row. */
void accept_cancel(struct accept *a, uint32_t slots);
bool accept_chosen(const struct accept *a);
/* Returns whether the row can still become chosen if the slots in `coming` ack too. */
bool accept_may_be_chosen(const struct accept *a, uint32_t coming);
/* Sends COMMIT to the drives that acked, if the row is chosen. `missing` has the slots that are not
 * known to have the row and its chunk. */
void accept_commit(struct accept *a, uint32_t missing);

#endif
