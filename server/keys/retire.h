/* retire.h: the two steps that retire an encryption key: its move, and its removal by a reload.
 * After an error, `why` has the reason for the operator. */
#ifndef KOFN_SERVER_KEYS_RETIRE_H
#define KOFN_SERVER_KEYS_RETIRE_H

#include "server/keys/keeper.h"

/* Moves the key with this name to the current one (record.h). It can be repeated. */
_waits_ int key_move(struct key_keeper *k, const char *name, struct key_message *why);
/* Refuses unless a complete count finds no need for what the host would lose by taking the keys of
 * `next`, and no write uses it. That can take hours. A moved key needs no count. New writes with
 * these keys are barred until the caller, once `next` is in force or refused, lifts that with
 * cipher_keys_bar. */
_waits_ int key_removal_check(struct key_keeper *k, const struct config *next,
                              struct key_message *why);
/* Returns whether `next`, which lacks this key, is known to open its objects all the same. */
_waits_ bool key_is_moved(const struct key_keeper *k, const struct config *next,
                          const struct config_cipher_key *key);
/* Returns ERR_REFUSED if data needs, or may need, a key that only this host has. `held` has the
 * fingerprints of the other hosts' keys. */
_waits_ int key_stop_check(struct s3 *s3, const json_t *held, struct key_message *why);

#endif
