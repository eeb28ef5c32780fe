/* secrets_stored.c: see secrets_stored.h. */
#include "server/identity/secrets_stored.h"

#include "config/config.h"
#include "server/identity/cipher_keys.h"
#include "server/identity/seed.h"
#include "server/identity/users_record.h"
#include "storage/await/iter.h"

struct walk {
  struct object_layer *o;
  const struct config *config;
  const struct config_cipher_key *key;
  struct secrets_tally *tally;
  json_t *counts;
};

/* Looks at a document, and fills `replacement` if it is to change. */
typedef int walk_visit(struct walk *w, struct slice text, struct byte_writer *replacement);

/* A document that fails does not hold up the others. */
static _waits_ int walk_run(struct walk *w, const char *prefix, walk_visit *visit) {
  _cleanup_(iter_free) struct iter it = {w->o, .set = &users_set, .prefix = slice_str(prefix)};
  int result = 0;
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    _cleanup_(doc_copy_free) struct doc_copy doc = {0};
    _cleanup_(record_text_free) struct byte_writer text = {.max = USERS_TEXT_BYTES_MAX};
    int err = await_doc_read(w->o, &users_set, item->key, &doc);
    if (err == 0) err = visit(w, doc.text, &text);
    if (err == 0 && text.failed) err = -ENOMEM;
    if (err == 0 && text.len) {
      err = await_doc_write(w->o, &users_set, item->key, slice_of(text.data, text.len), doc.etag);
      w->tally->rewritten += err == 0;
    }
    if (err < 0 && err != ERR_NO_SUCH_KEY) result = err;
  }
  return it.err < 0 ? it.err : result;
}

static bool is_current(const struct walk *w, const char *sealed) {
  return strncmp(sealed, key_fingerprint_of(w->key->key).hex, SECRET_FINGERPRINT_LEN) == 0;
}

static int seed_rewrite(struct walk *w, struct slice text, struct byte_writer *replacement) {
  _cleanup_(seed_wipe) struct seed seed;
  if (seed_open(w->config, text, &seed) < 0 || is_current(w, seed.sealed)) return 0;
  const int err = secret_seal(w->key, SEED_DOCUMENT, seed.plain, seed.sealed);
  if (err == 0) put_bytes(replacement, slice_str(seed.sealed));
  return err;
}

static int key_rewrite(struct walk *w, struct slice text, struct byte_writer *replacement) {
  _cleanup_(key_record_wipe) struct key_record k;
  if (key_record_parse(text, &k) < 0 || key_record_open(&k, w->config) < 0) {
    w->tally->unreadable++;
    return 0;
  }
  if (is_current(w, k.sealed_secret)) return 0;
  const int err = secret_seal(w->key, k.access_key, k.secret_key, k.sealed_secret);
  if (err == 0) key_record_write(&k, replacement);
  return err;
}

_waits_ int secrets_rewrite(struct object_layer *o, const struct config *s,
                            const struct config_cipher_key *key, struct secrets_tally *tally) {
  struct walk w = {o, s, key, tally};
  const int seeds = walk_run(&w, SEED_DOCUMENT, seed_rewrite);
  const int keys = walk_run(&w, ACCESS_KEY_PREFIX, key_rewrite);
  return keys < 0 ? keys : seeds;
}

static int sealed_count(struct walk *w, const char *sealed) {
  char label[SECRET_FINGERPRINT_LEN + CONFIG_NAME_BYTES_MAX + 1];
  if (!secret_is_sealed(sealed)) return 0;
  snprintf(label, sizeof label, "%.*s%.*s", SECRET_FINGERPRINT_LEN, sealed,
           (int)CONFIG_NAME_BYTES_MAX, secret_key_name(sealed));
  const json_int_t count = json_integer_value(json_object_get(w->counts, label));
  return json_object_set_new(w->counts, label, json_integer(count + 1)) < 0 ? -ENOMEM : 0;
}

static int key_count(struct walk *w, struct slice text, struct byte_writer *replacement) {
  _cleanup_(key_record_wipe) struct key_record k;
  return key_record_parse(text, &k) < 0 ? 0 : sealed_count(w, k.sealed_secret);
}

static int seed_count(struct walk *w, struct slice text, struct byte_writer *replacement) {
  _cleanup_(seed_wipe) struct seed seed;
  return seed_open(w->config, text, &seed) < 0 ? 0 : sealed_count(w, seed.sealed);
}

_waits_ int secrets_count(struct object_layer *o, const struct config *s, json_t *counts) {
  struct secrets_tally unused = {0};
  struct walk w = {o, s, .tally = &unused, .counts = counts};
  const int err = walk_run(&w, SEED_DOCUMENT, seed_count);
  return err < 0 ? err : walk_run(&w, ACCESS_KEY_PREFIX, key_count);
}
