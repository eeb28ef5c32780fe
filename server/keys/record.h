/* record.h: the document in which a cluster remembers its encryption keys. This does no I/O.
 *
 *   {"surveyed": BOOL, "in_force": BOOL,
 *    "keys": [[NAME, FINGERPRINT, false, WRAPPER, WRAPPED], ...]}
 *
 * A host records a key before it writes with it. A renamed key has one entry for each name.
 * Release 0.5.0 needs the boolean of an entry, and may have stored true, which is ignored.
 *
 * An object's key follows from the server's key and a salt in its row, and the row of a noncurrent
 * version never changes. So a move rewrites no row. It stores the old key here, encrypted with the
 * current one, its wrapper. That one write covers all data of the old key, also writes in flight. A
 * wrapper can be moved in turn, and then hands the keys that it wraps to the new one. */
#ifndef KOFN_SERVER_KEYS_RECORD_H
#define KOFN_SERVER_KEYS_RECORD_H

#include "codec/sum/seal.h"
#include "server/identity/cipher_keys.h"

#define KNOWN_KEYS_DOCUMENT "encryption/keys" /* of users_set */

struct key_entry {
  char name[CONFIG_NAME_BYTES_MAX + 1];
  struct key_fingerprint fingerprint;
  struct key_fingerprint wrapper; /* empty unless the key is moved */
  struct {
    struct id128 salt;
    uint8_t sealed[CIPHER_KEY_LEN + SEAL_TAG_LEN];
  } wrapped;
};

struct known_keys {
  bool surveyed; /* A complete count has added the keys of data that is older than the record. */
  bool in_force; /* All online hosts have had a key, so no secret is stored in plaintext again. */
  unsigned count;
  struct key_entry entries[CIPHER_KEYS_KNOWN_MAX];
};

/* The error is ERR_CORRUPT. */
_must_check_ int known_keys_decode(struct slice text, struct known_keys *r);
/* The caller frees the text. */
char *known_keys_encode(const struct known_keys *r);

/* Returns the first entry with this fingerprint and, unless that is NULL, this name; or NULL. */
const struct key_entry *known_keys_find(const struct known_keys *r, const char *fingerprint,
                                        const char *name);
/* The error is ERR_TOO_LARGE. */
_must_check_ int known_keys_add(struct known_keys *r, const char *name,
                                struct key_fingerprint fingerprint);
/* Returns the key of `s` with this fingerprint, or NULL. */
const struct config_cipher_key *key_configured(const struct config *s, const char *fingerprint);
/* Returns the key that `s` itself has under this name, or NULL. */
const struct config_cipher_key *key_named(const struct config *s, const char *name);
/* Judges one key of `s`. It is accepted if it is recorded under its name. Otherwise it is changed
 * if that name belongs to a key that `s` has under no name. KEY_UNCHECKED: it may be added. */
enum key_verdict known_keys_judge(const struct known_keys *r, const struct config *s,
                                  const struct config_cipher_key *key);
/* Adds each key of `s` that may be added. The error is ERR_TOO_LARGE. */
_must_check_ int known_keys_add_configured(struct known_keys *r, const struct config *s);

/* Wraps a recorded key, and those that it has wrapped. `salt` is random. */
_must_check_ int known_keys_move(struct known_keys *r, const uint8_t key[CIPHER_KEY_LEN],
                                 const uint8_t wrapper[CIPHER_KEY_LEN], const struct id128 *salt);
/* Returns whether `s` has the key with this fingerprint, or can unwrap it. */
bool known_keys_opens(const struct known_keys *r, const struct config *s, const char *fingerprint);
/* Returns whether a recorded key of this name is one that `s` cannot open. */
bool known_keys_lacks_twin(const struct known_keys *r, const struct config *s, const char *name);
/* Gives each moved key that `s` opens to cipher_keys_add_moved. */
void known_keys_load_moved(const struct known_keys *r, const struct config *s);
/* Returns the key to which `e` has been moved in the end, or `e` if it is not moved. */
const struct key_entry *known_keys_outermost(const struct known_keys *r, const struct key_entry *e);

#endif
