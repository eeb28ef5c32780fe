/* keeper.h: compares a host's encryption keys with the cluster's record. It runs on worker 0.
 *
 *   a check: read the record -> add what a count has found -> add new keys -> write -> verdicts
 *
 * A check runs at the start, after a reload or a count, and on request (cipher_keys.h). It is
 * repeated only while something is wrong or undecided, so a healthy host does nothing.
 *
 * Data may be older than the record. The survey is one complete count that adds the keys of such
 * data, and no configured key is recorded before it has ended or has had SURVEY_WAIT_MS. Encrypted
 * writes wait for that, but the survey can take hours, so the first host finishes it behind them.
 * If it then finds another key under a recorded name, both stay in the record. The data of both is
 * protected, and a host that lacks one of them reports it.
 *
 * A host that lacks a recorded key counts once what needs it. The record forgets a key that nothing
 * needs and no host has, unless it takes part in a move. */
#ifndef KOFN_SERVER_KEYS_KEEPER_H
#define KOFN_SERVER_KEYS_KEEPER_H

#include "server/keys/count.h"
#include "server/keys/record.h"
#include "storage/await/await.h"

struct key_message {
  char text[512];
};

/* What the other hosts that answer say about the keys of one configuration. */
struct key_poll {
  bool has_keyless_host;
  bool lacked[CONFIG_CIPHER_KEYS_MAX]; /* by some host */
};

struct key_keeper {
  /* The owner sets these, and zeroes the rest. */
  struct s3 *s3;
  /* Adds this member of the other hosts' summaries to an object. It waits, and returns false if a
   * host does not tell it. */
  bool (*ask_hosts)(struct key_keeper *k, const char *member, json_t *fingerprints);
  /* It waits, and the result is about the keys that the host has on return. */
  struct key_poll (*poll_hosts)(struct key_keeper *k);
  /* It waits, and looks for another host that has a key of `record`. */
  struct plaintext_rule (*find_holder)(struct key_keeper *k);
  void (*summary_changed)(struct key_keeper *k);

  struct known_keys record; /* as of the last check */
  struct fiber_group checker, counter;
  struct fiber_cond progress;
  uint64_t check_due_ms;
  unsigned failures;
  bool has_checked;
  bool reload_waits;   /* Another reload is due, so the count for the present one gives way. */
  bool config_behind;  /* Other workers may have newer keys, so a check would not answer them. */
  bool root_file_busy; /* A reload and the rewrite of secrets exclude each other with this. */
  struct key_message problem, obstacle;
  json_t *writing; /* cipher_keys_in_writes, as the summary has it */

  struct key_count *count, *counting; /* the last one that has ended, and the one that runs */
  json_t *unheld;      /* the recorded fingerprints that no host had before or after `count` */
  bool count_recorded; /* Its findings are in the stored record. */
  bool count_stale;    /* It may have missed data that needs a missing key. */
  bool count_wanted;   /* Another count follows the one that runs. */
  uint64_t count_due_ms, count_pause_ms; /* for the repetition of an incomplete count */
};

/* Starts a check if one is due. The owner calls it regularly, and when cipher_keys.h wakes it. */
void key_keeper_follow(struct key_keeper *k);
void key_keeper_close(struct key_keeper *k);
/* Waits for a new check, and for a count that it starts. */
_waits_ void key_keeper_settle(struct key_keeper *k, uint64_t timeout_ms);
/* Does the same after the configured keys have changed. */
_waits_ void key_keeper_reloaded(struct key_keeper *k, uint64_t timeout_ms);
/* Waits briefly if no check has succeeded since the start. `k` may be NULL. */
_waits_ void key_keeper_await_first_check(struct key_keeper *k);
/* Starts a count, now or after the one that runs. */
_must_check_ int key_keeper_count(struct key_keeper *k);
/* Returns whether the cluster has refused this configured key from the start, and the survey has
 * found no data with it. Until the survey ends, a refused key may be the original. */
bool key_was_never_used(const struct key_keeper *k, const struct config_cipher_key *key);
/* Returns {"fingerprints": {FINGERPRINT: true}, "writing": likewise, "problem", "warning"}. The
 * last two may be absent, and continue a sentence that begins with the host. */
json_t *key_keeper_summary(const struct key_keeper *k, const struct config *s);

/* Reads the record, which is empty if there is none. `doc` gets the ETag for a write. */
_waits_ int known_keys_read(struct object_layer *o, struct doc_copy *doc, struct known_keys *r);
/* Writes it if it has changed. ERR_CONFLICT means that another writer was first. */
_waits_ int known_keys_write(struct object_layer *o, const struct doc_copy *doc,
                             const struct known_keys *r);

#endif
