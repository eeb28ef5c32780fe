/* cipher_keys.c: see cipher_keys.h. */
#include "server/identity/cipher_keys.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/config.h"

/* Blob keys are hashes of 16 bytes, so this label has another length. */
#define FINGERPRINT_LABEL "kofn key of the server"

#define POLL_MS 5
#define POLLS_MAX 4000

struct moved_key {
  struct config_cipher_key key;
  struct key_fingerprint fingerprint;
  char name[CONFIG_NAME_BYTES_MAX + 1];
};

static pthread_mutex_t checked_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list writes = {&writes, &writes}; /* under checked_lock, like the next */
static json_t *barred;
static struct {
  void (*wake)(void *arg);
  void *wake_arg;
  _Atomic uint64_t last_ticket, ended_ticket;
  _Atomic bool loaded, lacked, pending, choosing;

  struct {
    uint8_t key[CIPHER_KEY_LEN];
    enum key_verdict verdict;
  } checked[CONFIG_CIPHER_KEYS_MAX];
  unsigned checked_count;
  struct plaintext_rule plaintext; /* under checked_lock too */

  struct moved_key moved[CIPHER_KEYS_KNOWN_MAX]; /* only appended to, so readers need no lock */
  _Atomic unsigned moved_count;
} table;

struct key_fingerprint key_fingerprint_of(const uint8_t key[CIPHER_KEY_LEN]) {
  struct key_fingerprint f;
  uint8_t hash[SHA256_LEN];
  hmac_sha256(slice_of(key, CIPHER_KEY_LEN), SLICE_LIT(FINGERPRINT_LABEL), hash);
  hex_encode(hash, KEY_FINGERPRINT_LEN, f.hex);
  return f;
}

enum key_verdict cipher_key_verdict(const uint8_t key[CIPHER_KEY_LEN]) {
  enum key_verdict verdict = KEY_UNCHECKED;
  if (!table.wake) return KEY_ACCEPTED;
  pthread_mutex_lock(&checked_lock);
  for (unsigned i = 0; i < table.checked_count && verdict == KEY_UNCHECKED; i++)
    if (memcmp(table.checked[i].key, key, CIPHER_KEY_LEN) == 0) verdict = table.checked[i].verdict;
  pthread_mutex_unlock(&checked_lock);
  return verdict;
}

bool cipher_keys_ready(const struct config *s, bool for_write) {
  if (!table.wake || s->encryption.key_count == 0) return true;
  for (unsigned i = 0; for_write && i < s->encryption.key_count; i++)
    if (cipher_key_verdict(s->encryption.keys[i].key) == KEY_UNCHECKED) return false;
  return table.loaded && !(for_write && table.choosing);
}

bool cipher_keys_are_choosing(void) {
  return table.choosing;
}

bool cipher_keys_are_pending(void) {
  return table.pending;
}

const struct config_cipher_key *cipher_key_moved(struct slice fingerprint) {
  for (unsigned i = 0; i < table.moved_count; i++)
    if (slice_eq(fingerprint, slice_str(table.moved[i].fingerprint.hex)))
      return &table.moved[i].key;
  return nullptr;
}

bool cipher_key_name_is_moved(struct slice name) {
  for (unsigned i = 0; i < table.moved_count; i++)
    if (slice_eq(name, slice_str(table.moved[i].name))) return true;
  return false;
}

bool key_write_begin(struct key_write *w, const uint8_t key[CIPHER_KEY_LEN]) {
  w->fingerprint = key_fingerprint_of(key);
  pthread_mutex_lock(&checked_lock);
  const bool allowed = !json_object_get(barred, w->fingerprint.hex);
  list_remove(&w->link);
  if (allowed) list_push_back(&writes, &w->link);
  pthread_mutex_unlock(&checked_lock);
  return allowed;
}

void key_write_end(struct key_write *w) {
  if (!w->fingerprint.hex[0]) return;
  pthread_mutex_lock(&checked_lock);
  list_remove(&w->link);
  pthread_mutex_unlock(&checked_lock);
}

uint64_t cipher_keys_request_check(void) {
  if (!table.wake) return 0;
  const uint64_t ticket = ++table.last_ticket;
  table.wake(table.wake_arg);
  return ticket;
}

bool cipher_keys_checked(uint64_t ticket) {
  return table.ended_ticket >= ticket;
}

static enum key_verdict current_verdict(const struct config *s) {
  if (s->encryption.key_count == 0) return KEY_ACCEPTED;
  return cipher_key_verdict(s->encryption.keys[s->encryption.default_key].key);
}

/* Returns whether a new check has ended in time. */
static _waits_ bool check_await(void) {
  const uint64_t ticket = cipher_keys_request_check();
  for (unsigned i = 0; i < POLLS_MAX && !cipher_keys_checked(ticket); i++)
    if (fiber_sleep(POLL_MS) < 0) break;
  return cipher_keys_checked(ticket);
}

_waits_ int cipher_keys_await_current(const struct config *s) {
  while (table.choosing)
    if (fiber_sleep(POLL_MS) < 0) return ERR_UNAVAILABLE;
  if (current_verdict(s) == KEY_UNCHECKED || table.pending) check_await();
  const enum key_verdict verdict = current_verdict(s);
  if (verdict == KEY_ACCEPTED) return 0;
  return verdict == KEY_CHANGED ? ERR_REFUSED : ERR_UNAVAILABLE;
}

static struct plaintext_rule plaintext_rule_get(void) {
  pthread_mutex_lock(&checked_lock);
  const struct plaintext_rule rule = table.plaintext;
  pthread_mutex_unlock(&checked_lock);
  return rule;
}

_waits_ struct plaintext_rule cipher_keys_await_plaintext_rule(void) {
  if (!table.wake || plaintext_rule_get().finding == PLAINTEXT_USUAL)
    return (struct plaintext_rule){PLAINTEXT_USUAL};
  return check_await() ? plaintext_rule_get() : (struct plaintext_rule){PLAINTEXT_UNCHECKED};
}

void cipher_keys_report_lack(void) {
  table.lacked = true;
  cipher_keys_request_check();
}

void cipher_keys_open(void (*wake)(void *arg), void *arg) {
  table.wake = wake;
  table.wake_arg = arg;
}

void cipher_keys_close(void) {
  explicit_bzero(&table, sizeof table);
}

void cipher_keys_set_verdicts(const struct config *s, const enum key_verdict *verdicts) {
  enum key_verdict next[CONFIG_CIPHER_KEYS_MAX];
  const struct config_cipher_key *keys = s->encryption.keys;
  const unsigned count = s->encryption.key_count;
  for (unsigned i = 0; i < count; i++)
    next[i] = verdicts[i] == KEY_UNCHECKED ? cipher_key_verdict(keys[i].key) : verdicts[i];
  pthread_mutex_lock(&checked_lock);
  explicit_bzero(table.checked, sizeof table.checked);
  for (unsigned i = 0; i < count; i++) {
    memcpy(table.checked[i].key, keys[i].key, CIPHER_KEY_LEN);
    table.checked[i].verdict = next[i];
  }
  table.checked_count = count;
  pthread_mutex_unlock(&checked_lock);
  table.loaded = true;
}

void cipher_keys_set_choosing(bool choosing) {
  table.choosing = choosing;
}

void cipher_keys_set_pending(bool pending) {
  table.pending = pending;
}

void cipher_keys_set_plaintext_rule(struct plaintext_rule rule) {
  pthread_mutex_lock(&checked_lock);
  table.plaintext = rule;
  pthread_mutex_unlock(&checked_lock);
}

void cipher_keys_add_moved(const char *name, const uint8_t key[CIPHER_KEY_LEN]) {
  const struct key_fingerprint fingerprint = key_fingerprint_of(key);
  if (table.moved_count == CIPHER_KEYS_KNOWN_MAX ||
      (cipher_key_moved(slice_str(fingerprint.hex)) && cipher_key_name_is_moved(slice_str(name))))
    return;
  struct moved_key *m = &table.moved[table.moved_count];
  snprintf(m->name, sizeof m->name, "%s", name);
  memcpy(m->key.key, key, CIPHER_KEY_LEN);
  m->key.name = m->name;
  m->fingerprint = fingerprint;
  table.moved_count++;
}

json_t *cipher_keys_in_writes(void) {
  json_t *used = alloc_checked(json_object());
  pthread_mutex_lock(&checked_lock);
  list_foreach(at, &writes) {
    json_object_set(used, container_of(at, struct key_write, link)->fingerprint.hex, json_true());
  }
  pthread_mutex_unlock(&checked_lock);
  return used;
}

void cipher_keys_bar(json_t *fingerprints) {
  pthread_mutex_lock(&checked_lock);
  json_decref(barred);
  barred = fingerprints;
  pthread_mutex_unlock(&checked_lock);
}

uint64_t cipher_keys_last_ticket(void) {
  return table.last_ticket;
}

void cipher_keys_end_check(uint64_t ticket) {
  table.ended_ticket = ticket;
}

bool cipher_keys_take_lack(void) {
  return atomic_exchange(&table.lacked, false);
}
