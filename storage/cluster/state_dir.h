/* state_dir.h: the state that a host keeps outside its drives, in server.state_dir/state.json.
 *
 * The state records the host's cluster, an interrupted first start, the drives that are out of
 * service, and the last known ids and boot counters of all drives (docs/internals/protocol.md 10).
 * An flock admits one process at a time. The file is replaced atomically, also on a full disk
 * (config/util/state_file.h). It has a CRC, because a changed id would blame a sound drive. */
#ifndef KOFN_STORAGE_CLUSTER_STATE_DIR_H
#define KOFN_STORAGE_CLUSTER_STATE_DIR_H

#include "config/util/format.h"
#include "storage/drive/drive.h"
#include "storage/protocol/incarnation.h"

#define STATE_WORDS_BYTES_MAX 256
#define STATE_FILE_BYTES_MAX (4u << 20)
/* A touched state is written this much later, so that a burst of hellos is one write. */
#define STATE_WRITE_DELAY_MS 1000

struct state_drive {
  char *name;                         /* stable name "host/drive" */
  struct id128 id;                    /* zero: not known yet */
  uint64_t boot_counter;              /* highest seen */
  uint64_t boot_nonce;                /* of that boot; 0: not known */
  char failed[STATE_WORDS_BYTES_MAX]; /* own drives: why it is out of service; "" otherwise */
  bool denied;                        /* That failure was a lack of permissions. */
  uint64_t failed_ms[2];              /* when it failed last, and before that */
  uint64_t failures;                  /* within a day up to the last */
  bool room_known;
  uint64_t room_bytes;    /* see cluster_room_remember */
  uint64_t room_activity; /* the activity_count at the last measurement; not stored */
};

struct state {
  bool room_unsaved; /* A room_bytes has changed without a state_touch. */
  /* The cluster that this host's drives belong to; zero: nothing is remembered. */
  struct id128 cluster_id;
  /* A first start that has begun and is not finished; zero: none. */
  struct id128 init_id;
  /* This host's drives are formatted, but other hosts' may still be empty. */
  bool initialising;
  bool unsaved;         /* The last write of this state has failed. */
  bool compare_pending; /* as in storage/net/runs.h */
  bool upgrade_pending; /* see cluster_upgrade_is_pending */
  unsigned level;       /* see storage/protocol/level.h; or 0 */
  char cluster_name[CONFIG_NAME_BYTES_MAX + 1], host_id[CONFIG_NAME_BYTES_MAX + 1];
  char *canonical;                          /* membership text; NULL: none */
  char address[MOVE_ADDRESS_BYTES_MAX + 1]; /* of this host at its last start, or "" */
  struct state_bandwidth {
    uint64_t ordered;    /* by `kofn heal bandwidth` */
    uint64_t configured; /* repair.bandwidth at that time; 0: no order is kept */
  } bandwidth;
  unsigned drive_count;
  struct state_drive drives[MAP_DRIVES_MAX];
  /* These are indexed like the drives and hosts of the membership. */
  struct incarnation incarnations[MAP_DRIVES_MAX];
  struct host_move moves[MAP_HOSTS_MAX];
};

/* Formats the error message, truncating it to fit, and returns `err`. */
int error_words(struct drive_error *e, int err, const char *fmt, ...) _printf_(3, 4);

/* Returns the hex digits of an id. */
struct words id_words(const struct id128 *id);

struct state_dir;

/* Creates the directory (0700) if needed, locks and reads it, and starts the writer thread. Fails
 * with ERR_BUSY, ERR_CONFIG or -errno, each with a message. */
_must_check_ int state_dir_open(const char *path, struct state_dir **ret_dir,
                                struct drive_error *ret_error);
/* Only reads the state, which is empty if the directory is missing. It must not be saved. */
_must_check_ int state_dir_read(const char *path, struct state_dir **ret_dir,
                                struct drive_error *ret_error);
/* Returns whether the state in `path` names this cluster. It takes no lock. */
bool state_dir_is_of(const char *path, const struct id128 *cluster_id);
/* Returns the first membership text of the state in `path` for the caller to free, or NULL. It
 * takes no lock. */
char *state_dir_canonical(const char *path);
/* Writes pending changes, stops the thread and unlocks. NULL is allowed. */
void state_dir_close(struct state_dir *dir);

/* Callers may read or change the state only between state_lock and state_unlock. */
struct state *state_lock(struct state_dir *dir);
void state_unlock(struct state_dir *dir);
/* Schedules a write. The caller holds the lock. */
void state_touch(struct state_dir *dir);
/* Writes the state, which is durable when this returns 0. The caller must not hold the lock. */
_must_check_ int state_save(struct state_dir *dir);
/* Finds a drive's entry or, with `add`, creates it. Returns NULL if it is absent or does not
 * fit. */
struct state_drive *state_drive(struct state *s, const char *name, bool add);

#endif
