/* record.c: see record.h. */
#include "server/keys/record.h"

#include <jansson.h>

#include "codec/sum/digest.h"
#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/config.h"

#define WRAP_LABEL "kofn key that wraps a moved key"

static bool fingerprint_decode(const char *text, struct key_fingerprint *f) {
  uint8_t bytes[KEY_FINGERPRINT_LEN];
  if (hex_decode(slice_str(text), bytes, sizeof bytes) < 0) return false;
  hex_encode(bytes, sizeof bytes, f->hex);
  return true;
}

static bool entry_decode(json_t *item, struct key_entry *e) {
  const char *name, *fingerprint, *wrapper, *wrapped;
  int ignored;
  if (json_unpack(item, "[ssbss]", &name, &fingerprint, &ignored, &wrapper, &wrapped) < 0 ||
      strlen(name) >= sizeof e->name)
    return false;
  *e = (struct key_entry){0};
  memcpy(e->name, name, strlen(name) + 1);
  if (!fingerprint_decode(fingerprint, &e->fingerprint)) return false;
  return !wrapper[0] ||
         (fingerprint_decode(wrapper, &e->wrapper) &&
          hex_decode(slice_str(wrapped), (uint8_t *)&e->wrapped, sizeof e->wrapped) >= 0);
}

int known_keys_decode(struct slice text, struct known_keys *r) {
  json_auto_t *doc = json_loadb((const char *)text.data, text.len, 0, nullptr);
  const json_t *keys = json_object_get(doc, "keys");
  if (!json_is_array(keys) || json_array_size(keys) > CIPHER_KEYS_KNOWN_MAX) return ERR_CORRUPT;
  r->surveyed = json_is_true(json_object_get(doc, "surveyed"));
  r->in_force = json_is_true(json_object_get(doc, "in_force"));
  for (r->count = 0; r->count < json_array_size(keys); r->count++)
    if (!entry_decode(json_array_get(keys, r->count), &r->entries[r->count])) return ERR_CORRUPT;
  return 0;
}

char *known_keys_encode(const struct known_keys *r) {
  json_t *keys = json_array();
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++) {
    char wrapped[2 * sizeof e->wrapped + 1] = "";
    if (e->wrapper.hex[0]) hex_encode((const uint8_t *)&e->wrapped, sizeof e->wrapped, wrapped);
    json_t *item =
        json_pack("[ssbss]", e->name, e->fingerprint.hex, false, e->wrapper.hex, wrapped);
    if (json_array_append_new(keys, item) < 0) alloc_checked(nullptr);
  }
  json_auto_t *doc =
      json_pack("{s:b, s:b, s:o}", "surveyed", r->surveyed, "in_force", r->in_force, "keys", keys);
  return alloc_checked(json_dumps(doc, JSON_COMPACT));
}

const struct key_entry *known_keys_find(const struct known_keys *r, const char *fingerprint,
                                        const char *name) {
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++)
    if (strcmp(e->fingerprint.hex, fingerprint) == 0 && (!name || strcmp(e->name, name) == 0))
      return e;
  return nullptr;
}

int known_keys_add(struct known_keys *r, const char *name, struct key_fingerprint fingerprint) {
  if (r->count == CIPHER_KEYS_KNOWN_MAX) return ERR_TOO_LARGE;
  const struct key_entry *renamed = known_keys_find(r, fingerprint.hex, nullptr);
  struct key_entry e = {.fingerprint = fingerprint};
  if (renamed) e = *renamed;
  snprintf(e.name, sizeof e.name, "%s", name);
  r->entries[r->count++] = e;
  return 0;
}

const struct config_cipher_key *key_configured(const struct config *s, const char *fingerprint) {
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (strcmp(key_fingerprint_of(s->encryption.keys[i].key).hex, fingerprint) == 0)
      return &s->encryption.keys[i];
  return nullptr;
}

const struct config_cipher_key *key_named(const struct config *s, const char *name) {
  for (unsigned i = 0; i < s->encryption.key_count; i++)
    if (strcmp(s->encryption.keys[i].name, name) == 0) return &s->encryption.keys[i];
  return nullptr;
}

enum key_verdict known_keys_judge(const struct known_keys *r, const struct config *s,
                                  const struct config_cipher_key *key) {
  if (known_keys_find(r, key_fingerprint_of(key->key).hex, key->name)) return KEY_ACCEPTED;
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++)
    if (strcmp(e->name, key->name) == 0 && !key_configured(s, e->fingerprint.hex))
      return KEY_CHANGED;
  return r->count < CIPHER_KEYS_KNOWN_MAX ? KEY_UNCHECKED : KEY_SURPLUS;
}

int known_keys_add_configured(struct known_keys *r, const struct config *s) {
  int err = 0;
  for (unsigned i = 0; err == 0 && i < s->encryption.key_count; i++) {
    const struct config_cipher_key *key = &s->encryption.keys[i];
    if (known_keys_judge(r, s, key) == KEY_UNCHECKED)
      err = known_keys_add(r, key->name, key_fingerprint_of(key->key));
  }
  return err;
}

/* ---- moved keys ---- */

/* Encrypts or decrypts e->wrapped.sealed in place. */
static int entry_crypt(struct key_entry *e, const uint8_t wrapper[CIPHER_KEY_LEN], bool encrypt) {
  const struct seal_unit unit = {e->wrapped.sealed, sizeof e->wrapped.sealed};
  struct seal seal = {0};
  uint8_t derived[SHA256_LEN];
  hmac_sha256(slice_of(wrapper, CIPHER_KEY_LEN), SLICE_LIT(WRAP_LABEL), derived);
  int err = seal_begin(&seal, derived, &(struct seal_blob){.id = e->wrapped.salt});
  explicit_bzero(derived, sizeof derived);
  if (err == 0 && encrypt) seal_close(&seal, &unit);
  if (err == 0 && !encrypt && !seal_open(&seal, &unit)) err = ERR_CORRUPT;
  seal_end(&seal);
  return err;
}

int known_keys_move(struct known_keys *r, const uint8_t key[CIPHER_KEY_LEN],
                    const uint8_t wrapper[CIPHER_KEY_LEN], const struct id128 *salt) {
  const struct key_fingerprint old = key_fingerprint_of(key);
  int err = known_keys_find(r, old.hex, nullptr) ? 0 : ERR_NOT_FOUND;
  for (unsigned i = 0; err == 0 && i < r->count; i++) {
    struct key_entry e = r->entries[i];
    if (strcmp(e.fingerprint.hex, old.hex) == 0)
      memcpy(e.wrapped.sealed, key, CIPHER_KEY_LEN);
    else if (strcmp(e.wrapper.hex, old.hex) == 0)
      err = entry_crypt(&e, key, false);
    else
      continue;
    e.wrapper = key_fingerprint_of(wrapper);
    e.wrapped.salt = *salt;
    e.wrapped.salt.bytes[0] ^= (uint8_t)i;
    static_assert(CIPHER_KEYS_KNOWN_MAX <= 256, "each entry gets a salt of its own");
    if (err == 0) err = entry_crypt(&e, wrapper, true);
    if (err == 0) r->entries[i] = e;
    explicit_bzero(&e, sizeof e);
  }
  return err;
}

/* Follows the wrappers out to a configured key, and unwraps them on the way back. */
static bool key_unwrap(const struct known_keys *r, const struct config *s, const char *fingerprint,
                       uint8_t key[CIPHER_KEY_LEN]) {
  const struct key_entry *chain[CIPHER_KEYS_KNOWN_MAX];
  const struct config_cipher_key *outer;
  unsigned depth = 0;
  while (!(outer = key_configured(s, fingerprint))) {
    const struct key_entry *e = known_keys_find(r, fingerprint, nullptr);
    if (!e || depth == ARRAY_LEN(chain)) return false;
    chain[depth++] = e;
    fingerprint = e->wrapper.hex;
  }
  memcpy(key, outer->key, CIPHER_KEY_LEN);
  bool sound = true;
  while (sound && depth > 0) {
    struct key_entry e = *chain[--depth];
    sound = entry_crypt(&e, key, false) == 0 &&
            strcmp(key_fingerprint_of(e.wrapped.sealed).hex, e.fingerprint.hex) == 0;
    memcpy(key, e.wrapped.sealed, CIPHER_KEY_LEN);
    explicit_bzero(&e, sizeof e);
  }
  return sound;
}

bool known_keys_opens(const struct known_keys *r, const struct config *s, const char *fingerprint) {
  uint8_t key[CIPHER_KEY_LEN];
  const bool opens = key_unwrap(r, s, fingerprint, key);
  explicit_bzero(key, sizeof key);
  return opens;
}

bool known_keys_lacks_twin(const struct known_keys *r, const struct config *s, const char *name) {
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++)
    if (strcmp(e->name, name) == 0 && !known_keys_opens(r, s, e->fingerprint.hex)) return true;
  return false;
}

void known_keys_load_moved(const struct known_keys *r, const struct config *s) {
  uint8_t key[CIPHER_KEY_LEN];
  for (const struct key_entry *e = r->entries; e < r->entries + r->count; e++)
    if (e->wrapper.hex[0] && key_unwrap(r, s, e->fingerprint.hex, key))
      cipher_keys_add_moved(e->name, key);
  explicit_bzero(key, sizeof key);
}

const struct key_entry *known_keys_outermost(const struct known_keys *r,
                                             const struct key_entry *e) {
  for (unsigned depth = 0; depth < r->count; depth++) {
    const struct key_entry *wrapper = known_keys_find(r, e->wrapper.hex, nullptr);
    if (!wrapper) break;
    e = wrapper;
  }
  return e;
}
