/* users_root.c: see users_root.h. */
#include "server/identity/users_root.h"

#include "codec/sum/digest.h"
#include "config/base/log.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/identity/cipher_keys.h"
#include "server/identity/policy/policy_grantee.h"
#include "server/identity/users.h"
#include "storage/await/iter.h"

#define ROOT_RETRY_MS 1000
#define RESERVE_RETRIES_MAX 7
#define RESERVE_RETRY_MS 8
#define RESERVE_RETRY_MS_MAX 512
#define ACCESS_KEY_LEN 20
#define SECRET_KEY_LEN 40

/* No letter is likelier than another. */
static void random_text(struct env *env, const char *alphabet, char *out, size_t len) {
  unsigned letters = (unsigned)strlen(alphabet);
  for (size_t i = 0; i < len; i++) {
    uint8_t byte;
    do env_random(env, &byte, 1);
    while (byte >= 256 - 256 % letters);
    out[i] = alphabet[byte % letters];
  }
  out[len] = 0;
}

void key_record_random(struct env *env, struct key_record *r) {
  static const char upper[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  static const char any[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  random_text(env, upper, r->access_key, ACCESS_KEY_LEN);
  random_text(env, any, r->secret_key, SECRET_KEY_LEN);
}

static _waits_ int record_create(struct object_layer *o, const char *prefix, const char *name,
                                 struct byte_writer *w) {
  if (fiber_cancelled()) return ERR_CANCELLED;
  if (w->failed) return -ENOMEM;
  return await_users_doc_write(o, prefix, name, slice_of(w->data, w->len), nullptr);
}

/* Returns ERR_CONFLICT if another host was first. After a failed write the stored record decides,
 * because only the reply may have been lost. */
static _waits_ int root_claim(struct object_layer *o, const struct key_record *key) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = USERS_TEXT_BYTES_MAX};
  _cleanup_(doc_copy_free) struct doc_copy stored = {0};
  struct user_record user = {.name = S3_ROOT_NAME,
                             .display_name = S3_ROOT_NAME,
                             .enabled = true,
                             .created_ms = key->created_ms};
  memcpy(user.canonical_id, key->canonical_id, sizeof user.canonical_id);
  user_record_write(&user, &text);
  if (record_create(o, USER_KEY_PREFIX, S3_ROOT_NAME, &text) == 0) return 0;
  if (fiber_cancelled()) return ERR_CANCELLED;
  int err = await_users_doc(o, USER_KEY_PREFIX, S3_ROOT_NAME, &stored);
  if (err == 0) err = user_record_parse(stored.text, &user);
  if (err < 0) return err;
  return strcmp(user.canonical_id, key->canonical_id) == 0 ? 0 : ERR_CONFLICT;
}

static _waits_ int root_create(struct object_layer *o, const struct config *s) {
  _cleanup_(record_text_free) struct byte_writer text = {.max = USERS_TEXT_BYTES_MAX};
  _cleanup_(key_record_wipe) struct key_record key = {.user = S3_ROOT_NAME,
                                                      .policy = "readwrite",
                                                      .enabled = true,
                                                      .created_ms = env_wall_ms(o->env)};
  uint8_t id[SHA256_LEN];
  env_random(o->env, id, sizeof id);
  hex_encode(id, sizeof id, key.canonical_id);
  key_record_random(o->env, &key);
  int err = cipher_keys_await_current(s);
  if (err == 0) err = key_record_seal(&key, s);
  if (err < 0) return err;
  key_record_write(&key, &text);
  err = record_create(o, ACCESS_KEY_PREFIX, key.access_key, &text);
  if (err < 0) return err;

  err = root_claim(o, &key);
  if (err == ERR_CONFLICT) {
    if (await_users_doc_write(o, ACCESS_KEY_PREFIX, key.access_key, (struct slice){0}, "*") < 0)
      log_info("server", "a key without a user is left behind: %s", key.access_key);
    return 0;
  }
  if (err < 0) return err;
  printf("access key: %s\nsecret key: %s\n(root of the cluster; shown this once)\n", key.access_key,
         key.secret_key);
  fflush(stdout);
  log_info("server", "made the user root with the access key %s", key.access_key);
  return 0;
}

static _waits_ void root_main(void *u) {
  struct object_layer *o = users_layer(u);
  for (uint64_t delay_ms = 0; fiber_sleep(delay_ms) == 0; delay_ms = ROOT_RETRY_MS) {
    _cleanup_(iter_free) struct iter users = {
        o, .set = &users_set, .prefix = SLICE_LIT(USER_KEY_PREFIX), .page_items = 1};
    if (iter_next_object(&users)) return;
    const int err = users.err < 0 ? users.err : root_create(o, users_config(u));
    if (err == 0 || fiber_cancelled()) return;
    log_info("server", "no users yet, and the first one cannot be made: %s; trying again",
             err_words(err));
  }
}

int users_root_start(struct users *u) {
  return fiber_start(users_layer(u)->env, nullptr, "first user", root_main, u);
}

/* ---- a configured root ---- */

/* Returns NULL after the last one. */
static const char *root_key_at(const struct users *users, unsigned k) {
  const struct config *config = users_config(users);
  for (unsigned i = 0; i < config->user_count; i++) {
    const struct config_user *u = &config->users[i];
    if (strcmp(u->name, S3_ROOT_NAME) == 0 && k <= u->key_count)
      return k == 0 ? u->access_key : u->keys[k - 1].access_key;
  }
  return nullptr;
}

_waits_ int tombstone_holder_write(struct object_layer *o, const char *name, struct slice id) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_users_doc(o, RETIRED_PREFIX, name, &doc);
  if (err == 0 ? slice_eq(doc.text, id) : err != ERR_NO_SUCH_KEY) return err;
  return await_users_doc_write(o, RETIRED_PREFIX, name, id, doc.etag);
}

static _waits_ int key_reserve(struct users *users, const char *access_key) {
  struct object_layer *o = users_layer(users);
  const struct slice id = slice_str(users_configured(users, S3_ROOT_NAME)->canonical_id);
  for (unsigned retries = 0; retries <= RESERVE_RETRIES_MAX; retries++) {
    uint32_t random;
    const int err = tombstone_holder_write(o, access_key, id);
    if (err != ERR_PRECONDITION && err != ERR_CONFLICT && err != ERR_UNKNOWN_OUTCOME) return err;
    env_random(o->env, &random, sizeof random);
    if (fiber_sleep(backoff_jitter(backoff_ms(RESERVE_RETRY_MS, RESERVE_RETRY_MS_MAX, retries),
                                   random)) < 0)
      break;
  }
  return ERR_UNAVAILABLE;
}

bool root_keys_are_granted(const struct users *users, struct slice text) {
  struct policy *policy = nullptr;
  const char *why, *access_key;
  bool granted = policy_parse(text, DIALECT_AWS, &policy, &why) == -ENOMEM;
  for (unsigned k = 0; !granted && (access_key = root_key_at(users, k)); k++)
    granted = policy_grants_to_name(policy, slice_str(access_key), false);
  policy_free(policy);
  return granted;
}

_waits_ int root_keys_reserve(struct users *users) {
  const char *access_key;
  int err = 0;
  for (unsigned k = 0; err == 0 && (access_key = root_key_at(users, k)); k++)
    if (!users_configured(users, access_key)) /* Otherwise the name is that user's. */
      err = key_reserve(users, access_key);
  return err;
}

bool key_is_of_import(const char *user, const char *name) {
  return strcmp(user, S3_ROOT_NAME) == 0 &&
         slice_starts_with(slice_str(name), SLICE_LIT(IMPORT_KEY_NAME));
}

/* The tag tells one key's secrets apart, but is too short to recover a secret from. */
void tombstone_pair_name(const char *access_key, const char *secret, char out[PAIR_NAME_BYTES]) {
  uint8_t mac[SHA256_LEN];
  hmac_sha256(slice_str(secret), slice_str(access_key), mac);
  snprintf(out, PAIR_NAME_BYTES, "%s/%02x%02x%02x", access_key, mac[0], mac[1], mac[2]);
}
