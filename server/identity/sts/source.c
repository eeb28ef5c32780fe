/* source.c: see source.h. */
#include "server/identity/sts/source.h"

#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "config/words.h"
#include "server/identity/builtin.h"
#include "server/identity/openid/claims.h"
#include "server/identity/users_record.h"

#define EXISTING_READS_MAX 8 /* at once */
#define NAME_HASH_BYTES 8
#define UTF8_TAIL_BYTES_MAX 3

void source_of_parent(const struct s3_identity *parent, uint8_t ret_hash[SHA256_LEN]) {
  const struct s3_key_life *life = &parent->life;
  uint8_t bytes[24];
  store_be64(bytes, life->key_created_ms);
  store_be64(bytes + 8, life->user_created_ms);
  store_be32(bytes + 16, life->key_times_disabled);
  store_be32(bytes + 20, life->user_times_disabled);
  hmac_sha256(slice_of(bytes, sizeof bytes), slice_str(parent->secret_key), ret_hash);
}

void source_of_provider(const struct config_provider *provider, uint8_t ret_hash[SHA256_LEN]) {
  sha256(provider->issuer, strlen(provider->issuer), ret_hash);
}

void source_names(const struct config_provider *provider, const struct token *token,
                  char ret_name[CONFIG_NAME_BYTES_MAX + 1],
                  char ret_canonical_id[CONFIG_CANONICAL_ID_LEN + 1]) {
  char whole[CONFIG_NAME_BYTES_MAX + CLAIMS_NAME_BYTES_MAX + 2];
  uint8_t hash[SHA256_LEN];
  hmac_sha256(slice_str(provider->issuer), slice_str(token->fields[TOKEN_SUBJECT]), hash);
  hex_encode(hash, sizeof hash, ret_canonical_id);
  snprintf(whole, sizeof whole, "%s:%s", provider->name, token->fields[TOKEN_USER]);
  size_t len = strlen(whole);
  const size_t kept = CONFIG_NAME_BYTES_MAX - 2 * NAME_HASH_BYTES - 1;
  /* A name that looks like a cut one is cut too, or its bearer would pass for another person. */
  const bool looks_cut = len + UTF8_TAIL_BYTES_MAX >= CONFIG_NAME_BYTES_MAX &&
                         whole[len - 2 * (size_t)NAME_HASH_BYTES - 1] == '~';
  if (len > CONFIG_NAME_BYTES_MAX || looks_cut) {
    sha256(whole, len, hash);
    len = kept;
    while (len > 0 && ((uint8_t)whole[len] & 0xc0) == 0x80) len--; /* UTF-8 stays whole. */
    whole[len] = '~';
    hex_encode(hash, NAME_HASH_BYTES, whole + len + 1);
  }
  memcpy(ret_name, whole, strlen(whole) + 1);
}

/* Returns the words as a JSON list, or NULL without memory. */
static json_t *list_of(const char *words) {
  json_auto_t *list = json_array();
  for (struct slice word; words_next(&words, &word);)
    if (json_array_append_new(list, json_stringn((const char *)word.data, word.len)) < 0)
      return nullptr;
  return TAKE(list);
}

_waits_ int source_principal(struct users *users, const struct config_provider *provider,
                             const struct token *token, struct principal **ret_principal) {
  char name[CONFIG_NAME_BYTES_MAX + 1], canonical_id[CONFIG_CANONICAL_ID_LEN + 1];
  json_auto_t *groups = list_of(token->fields[TOKEN_GROUPS]);
  json_auto_t *claims = json_loads(token->fields[TOKEN_CLAIMS], 0, nullptr);
  source_names(provider, token, name, canonical_id);
  const struct users_external who = {.name = name,
                                     .canonical_id = canonical_id,
                                     .policies = token->fields[TOKEN_POLICIES],
                                     .groups = token->fields[TOKEN_GROUPS],
                                     .claims = claims};
  json_t *other_groups = json_object_get(claims, "groups");
  if ((!other_groups || json_array_extend(groups, other_groups) == 0) &&
      json_object_set(claims, "groups", groups) == 0 &&
      json_object_set_new(claims, "iss", json_string(provider->issuer)) == 0 &&
      json_object_set_new(claims, "sub", json_string(token->fields[TOKEN_SUBJECT])) == 0)
    return await_users_external(users, &who, ret_principal);
  return ERR_SLOW_DOWN;
}

struct candidates {
  struct object_layer *o;
  bool are_groups;
  const char **names; /* Those that do not exist become NULL. */
};

/* A read that fails ends the search, since it might hide a Deny. */
static _waits_ int candidate_check(void *arg, size_t i) {
  struct candidates *c = arg;
  if (!c->are_groups && builtin_policy_find(c->names[i]) >= 0) return 0;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_users_doc(c->o, c->are_groups ? GROUP_KEY_PREFIX : POLICY_KEY_PREFIX,
                                  c->names[i], &doc);
  if (err != ERR_NO_SUCH_KEY) return err;
  c->names[i] = nullptr;
  return 0;
}

_waits_ int source_existing(struct object_layer *o, json_t *names, bool are_groups,
                            char **ret_words) {
  _cleanup_free_ const char **valid = xcalloc(json_object_size(names), sizeof *valid);
  size_t count = 0;
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    if (link_name_valid(name)) valid[count++] = name;
  }
  if (count > USERS_LINKS_MAX) {
    struct candidates c = {o, are_groups, valid};
    const int err = fiber_for_each(count, EXISTING_READS_MAX, candidate_check, &c);
    if (err < 0) return err == ERR_SLOW_DOWN ? err : ERR_UNAVAILABLE;
  }
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  for (size_t i = 0, kept = 0; i < count; i++) {
    if (!valid[i]) continue;
    if (++kept > USERS_LINKS_MAX) return ERR_TOO_LARGE;
    if (w.len > 0) put_u8(&w, ',');
    put_bytes(&w, slice_str(valid[i]));
  }
  if (w.failed) return ERR_SLOW_DOWN;
  *ret_words = xmemdup(w.data, w.len);
  return 0;
}
