/* source.c: see source.h. */
#include "server/identity/sts/source.h"

#include <jansson.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "config/words.h"
#include "server/identity/openid/claims.h"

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

/* Returns the words as a JSON list, which keeps the texts that `names` points at. */
static json_t *names_of(const char *words, const char *names[USERS_LINKS_MAX]) {
  json_t *list = json_array();
  struct slice word;
  for (unsigned i = 0; list && words_next(&words, &word); i++) {
    if (i == USERS_LINKS_MAX ||
        json_array_append_new(list, json_stringn((const char *)word.data, word.len)) < 0)
      json_decref(TAKE(list));
    else
      names[i] = json_string_value(json_array_get(list, i));
  }
  return list;
}

void source_principal(struct users *users, const struct config_provider *provider,
                      const struct token *token, users_principal_cb cb, void *arg) {
  char name[CONFIG_NAME_BYTES_MAX + 1], canonical_id[CONFIG_CANONICAL_ID_LEN + 1];
  const char *policy_names[USERS_LINKS_MAX], *group_names[USERS_LINKS_MAX];
  json_t *policies = names_of(token->fields[TOKEN_POLICIES], policy_names);
  json_t *groups = names_of(token->fields[TOKEN_GROUPS], group_names);
  json_t *claims = json_loads(token->fields[TOKEN_CLAIMS], 0, NULL);
  source_names(provider, token, name, canonical_id);
  const struct users_external who = {.name = name,
                                     .canonical_id = canonical_id,
                                     .policies = policy_names,
                                     .groups = group_names,
                                     .policy_count = (unsigned)json_array_size(policies),
                                     .group_count = (unsigned)json_array_size(groups),
                                     .claims = claims};
  json_t *other_groups = json_object_get(claims, "groups");
  if (policies && (!other_groups || json_array_extend(groups, other_groups) == 0) &&
      json_object_set(claims, "groups", groups) == 0 &&
      json_object_set_new(claims, "iss", json_string(provider->issuer)) == 0 &&
      json_object_set_new(claims, "sub", json_string(token->fields[TOKEN_SUBJECT])) == 0)
    users_principal_external(users, &who, cb, arg);
  else
    cb(arg, ERR_SLOW_DOWN, NULL);
  json_decref(policies);
  json_decref(groups);
  json_decref(claims);
}
