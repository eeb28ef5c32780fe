/* state.h: what the import of a move has copied: a ledger for each bucket, and the base of the
 * users and settings. It tells what clients have deleted from what was never migrated.
 *
 * The import works on its files in STATE_DIR/kofn, which lies on one drive. Before clients can
 * change anything, every volume gets a copy of them in DIR/.kofn/move, and the record gets their
 * hashes. */
#ifndef KOFN_SERVER_MINIO_MOVE_STATE_H
#define KOFN_SERVER_MINIO_MOVE_STATE_H

#include "server/import/ledger.h"
#include "server/minio/drives/key.h"
#include "server/minio/files/move_record.h"

enum move_original {
  ORIGINAL_NONE,
  ORIGINAL_FOUND,
  ORIGINAL_DOUBTED, /* A missing or replaced disk may have had the state of another migration. */
  ORIGINAL_SPLIT,   /* Several volumes have a state, and each may lack what clients have deleted. */
};

bool move_state_exists(const char *state_dir);
/* The ledger goes by the bucket's name, so it outlasts a bucket that clients delete and create
 * again. l->err is -ENOENT unless the state exists. */
void move_ledger_open(const char *state_dir, const char *bucket, struct ledger *l);

/* Brings the record's files into `state_dir`, unless that has them or newer ones. Returns -ENOENT
 * if they are lost. */
_must_check_ int move_state_restore(const struct dirs *volumes, const struct move_record *r,
                                    const char *state_dir);
/* Release 0.4.0 kept the files only in its state directory, and a host begins another of those
 * while that volume is offline. If the record has no copies yet, this looks for the files on every
 * volume and in `state_dir`, which may be NULL. */
enum move_original move_state_find_original(const struct dirs *volumes, const struct move_record *r,
                                            const char *state_dir, bool trusts_record,
                                            struct path *ret_dir);
/* Copies the files from another state directory, unless `state_dir` has its own. */
_must_check_ int move_state_adopt(const char *from_dir, const char *state_dir);
/* Copies the files to every volume, and then stores the record. One volume must succeed. */
_must_check_ int move_state_store(const struct dirs *volumes, struct move_record *r,
                                  const char *state_dir);
/* Returns false if a volume lacks the record or one of its files, as a new disk does. */
bool move_state_is_everywhere(const struct dirs *volumes, const struct move_record *r);
/* Removes the files from `state_dir`. */
void move_state_discard(const char *state_dir);

#endif
