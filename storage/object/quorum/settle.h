/* settle.h: makes an undetermined version chosen, by sending ACCEPT with rebuilt chunks to the
 * drives that lack it (docs/internals/protocol.md 6).
 *
 * A roll-forward keeps the row's version, and drives apply their promises to it. A new proposal
 * under a promise has a higher version with the same op_id and data_id. Both send the row
 * confirmed, because its chunks exist already. With Q acks they send a COMMIT that names the
 * missing slots. */
#ifndef KOFN_STORAGE_OBJECT_QUORUM_SETTLE_H
#define KOFN_STORAGE_OBJECT_QUORUM_SETTLE_H

#include "storage/object/quorum/classify.h"

/* Success means that the version is chosen. After ERR_PROMISED, RESOLVE may go on at a higher
 * version. ERR_UNAVAILABLE means that Q is out of reach or that the blob cannot be decoded, and
 * ERR_CONFLICT that the version was killed meanwhile. */
typedef void (*settle_cb)(void *arg, int err);

/* Copies `row` and writes it at `ver`, which is row->ver or the promised version. A mark
 * (ROW_KILLED) always goes to its own place. `acked` has the slots known to hold exactly this
 * row, and `healthy` those with a whole chunk. */
_must_check_ int settle_start(struct object_layer *o, const struct key_place *place,
                              struct slice key, const struct row *row, const struct version *ver,
                              uint32_t acked, uint32_t healthy, settle_cb cb, void *arg);
/* Does the same for a client's write, which succeeds only on W drives. */
_must_check_ int settle_start_write(struct object_layer *o, const struct key_place *place,
                                    struct slice key, const struct row *row,
                                    const struct version *ver, uint32_t healthy, settle_cb cb,
                                    void *arg);
/* Rolls forward the row that `c` has found undetermined. */
_must_check_ int settle_start_forward(struct object_layer *o, const struct key_place *place,
                                      struct slice key, const struct classification *c,
                                      settle_cb cb, void *arg);
/* Call this when a higher row of the key is chosen and Q drives have promised `promised`. It writes
 * the row at its own place below that. */
_must_check_ int settle_start_below(struct object_layer *o, const struct key_place *place,
                                    struct slice key, const struct row *row,
                                    const struct version *promised, uint32_t healthy, settle_cb cb,
                                    void *arg);

/* Returns the row that `c` has found, to be proposed again. If it is chosen, the feed has had its
 * note, and must not get it once more. */
struct row settle_base(const struct classification *c);

/* Returns how long to wait for drives that are awake before an undetermined row is settled without
 * them. One of them may lack it, and a settled row without a spare chunk outlasts no loss. With
 * fewer than Q replies, a settle would have to wait for them too. */
uint64_t settle_patience_ms(const struct object_layer *o, const struct key_place *place,
                            const struct classification *c);

/* Sends COMMIT(ver, missing) to the slots in `to`. The caller does not wait for it. */
void commit_send(struct object_layer *o, const struct key_place *place, struct slice key,
                 const struct version *ver, uint32_t missing, uint32_t to);

/* Flags a row or mark that a reader has found chosen. Where that sets the flag, the writer's list
 * of missing slots has not come, so the drive queues every slot but those seen `whole`. */
void commit_send_seen(struct object_layer *o, const struct key_place *place, struct slice key,
                      const struct row *row, uint32_t whole, uint32_t to);
/* Warns of chunks that a read could not use, once a minute for each drive. */
void damage_log(const struct object_layer *o, const struct key_place *place, struct slice key,
                uint32_t missing);
/* Logs such chunks, and queues them for healing. */
void commit_send_damage(struct object_layer *o, const struct key_place *place, struct slice key,
                        const struct version *ver, uint32_t missing);

#endif
