/* cipher_keys.h: what this process knows about encryption keys beyond its configuration: which
 * configured keys the cluster accepts for writing, and the moved keys (server/keys/record.h).
 *
 * A host's key keeper fills the table, and any thread may read it. In a process without a keeper,
 * such as a command, every key is accepted. */
#ifndef KOFN_SERVER_IDENTITY_CIPHER_KEYS_H
#define KOFN_SERVER_IDENTITY_CIPHER_KEYS_H

#include <jansson.h>

#include "codec/sum/cipher.h"
#include "config/base/config_types.h"
#include "config/base/list.h"
#include "storage/fiber/fiber.h"

#define CIPHER_KEYS_KNOWN_MAX 200 /* in the life of a cluster; their record is one document */
#define KEY_FINGERPRINT_LEN 8

struct config_cipher_key;

/* The keyed hash by which encrypted data names its key. */
struct key_fingerprint {
  char hex[2 * KEY_FINGERPRINT_LEN + 1];
};
struct key_fingerprint key_fingerprint_of(const uint8_t key[CIPHER_KEY_LEN]);

/* KEY_SURPLUS means that the record has no room for the key. */
enum key_verdict { KEY_UNCHECKED, KEY_ACCEPTED, KEY_CHANGED, KEY_SURPLUS };
enum key_verdict cipher_key_verdict(const uint8_t key[CIPHER_KEY_LEN]);
/* Returns whether the moved keys are loaded and, for a write, all keys of `s` have a verdict. */
bool cipher_keys_ready(const struct config *s, bool for_write);
/* Returns whether the start has yet to choose the default key. No write is ready until then. */
bool cipher_keys_are_choosing(void);
/* Returns whether the cluster is still getting its first key, because a host has none. Secrets are
 * then stored as in a cluster without a key, and rewritten later. */
bool cipher_keys_are_pending(void);
/* Returns the moved key with this fingerprint, which stays valid, or NULL. */
const struct config_cipher_key *cipher_key_moved(struct slice fingerprint);
bool cipher_key_name_is_moved(struct slice name);

/* A running write, which will need its key although no count can find it yet. It starts zeroed. */
struct key_write {
  struct list link;
  struct key_fingerprint fingerprint;
};
/* Returns false if a reload is about to remove the key. */
_must_check_ bool key_write_begin(struct key_write *w, const uint8_t key[CIPHER_KEY_LEN]);
/* Does nothing for a write that has not begun. */
void key_write_end(struct key_write *w);

/* Asks the keeper for a check, and returns a ticket for cipher_keys_checked. */
uint64_t cipher_keys_request_check(void);
/* Returns whether a check that began after the request has ended, with or without success. */
bool cipher_keys_checked(uint64_t ticket);
/* Waits for the verdict on the current key of `s`, if it has one. Returns 0 if a secret may be
 * stored, ERR_REFUSED if the key is changed, and ERR_UNAVAILABLE if that is unknown. */
_waits_ int cipher_keys_await_current(const struct config *s);
/* Tells the keeper that a request has needed a key which this host lacks. */
void cipher_keys_report_lack(void);

/* Whether a host without any key may store a secret. */
struct plaintext_rule {
  enum {
    PLAINTEXT_UNCHECKED,
    PLAINTEXT_USUAL,         /* The cluster does not encrypt its secrets. */
    PLAINTEXT_KEY_LOST,      /* It does, but no host has a key. */
    PLAINTEXT_KEY_ELSEWHERE, /* `host` has one. */
    PLAINTEXT_HOST_SILENT,   /* `host` may have one. */
  } finding;
  char host[CONFIG_NAME_BYTES_MAX + 1];
};
/* Waits for a new check, unless the last one has found PLAINTEXT_USUAL. */
_waits_ struct plaintext_rule cipher_keys_await_plaintext_rule(void);

/* ---- for the keeper ---- */

/* From now on a key needs a verdict. Any thread may call `wake`. Call this before they start. */
void cipher_keys_open(void (*wake)(void *arg), void *arg);
/* Wipes the table, once no other thread runs. */
void cipher_keys_close(void);
/* `verdicts` has one for each key of `s`. KEY_UNCHECKED keeps the key's present verdict. */
void cipher_keys_set_verdicts(const struct config *s, const enum key_verdict *verdicts);
void cipher_keys_set_choosing(bool choosing);
void cipher_keys_set_pending(bool pending);
void cipher_keys_set_plaintext_rule(struct plaintext_rule rule);
void cipher_keys_add_moved(const char *name, const uint8_t key[CIPHER_KEY_LEN]);
/* Returns {FINGERPRINT: true} for the keys of this host's running writes. */
json_t *cipher_keys_in_writes(void);
/* No write begins with the keys that this object names, until a call with NULL. The table takes
 * over the reference. */
void cipher_keys_bar(json_t *fingerprints);
/* Returns the newest ticket, which the keeper passes to cipher_keys_end_check after its check. */
uint64_t cipher_keys_last_ticket(void);
void cipher_keys_end_check(uint64_t ticket);
/* Returns whether a lack was reported since the last call. */
bool cipher_keys_take_lack(void);

#endif
