/* minio_keys.c: MinIO's condition keys, and their use as variables in patterns. */
#include "server/http/token.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_cond.h"
#include "server/identity/policy/policy_keys.h"

/* A longer pattern matches no resource, because at least every second character is no '*'. */
#define EXPANDED_MAX 4096

#define VARIABLE MINIO_KEY_VARIABLE
#define ALWAYS (MINIO_KEY_VARIABLE | MINIO_KEY_NEVER_NULL)
#define OF_USER(key) POLICY_MINIO_VIEW key, POLICY_SET_MINIO_USER
#define OF_ORIGIN(key) POLICY_MINIO_VIEW key, POLICY_SET_MINIO_ORIGIN
#define OF_REQUEST(key) POLICY_MINIO_VIEW key, POLICY_SET_MINIO_REQUEST
#define OF_TAGS(key) POLICY_MINIO_VIEW key, POLICY_SET_MINIO_TAGS
#define REQUEST(key) key, OF_REQUEST(key)
#define CLAIM(name) "jwt:" name, OF_USER("jwt:" name), VARIABLE

static const struct minio_key keys[] = {
    {"aws:username", OF_USER("aws:username"), ALWAYS},
    {"aws:userid", OF_USER("aws:username"), ALWAYS},
    {"ldap:username", OF_USER("aws:username"), ALWAYS},
    {"aws:principaltype", OF_USER("aws:principaltype"), ALWAYS},
    {"aws:groups", "jwt:groups", 0, VARIABLE},
    {"ldap:groups", "jwt:groups", 0, VARIABLE},
    {"ldap:user", nullptr, 0, VARIABLE},
    {"aws:CurrentTime", OF_ORIGIN("aws:currenttime"), ALWAYS},
    {"aws:SourceIp", OF_ORIGIN("aws:sourceip"), ALWAYS, "aws:sourceip"},
    {"aws:EpochTime", "aws:epochtime", 0, ALWAYS},
    {"aws:Referer", "aws:referer", 0, ALWAYS},
    {"aws:SecureTransport", "aws:securetransport", 0, ALWAYS},
    {"aws:UserAgent", "aws:useragent", 0, ALWAYS},
    {"s3:authType", OF_REQUEST("s3:authtype"), ALWAYS},
    {"s3:signatureAge", OF_REQUEST("s3:signatureage"), VARIABLE},
    {REQUEST("s3:signatureversion"), ALWAYS},
    {REQUEST("s3:versionid"), MINIO_KEY_NEVER_NULL},
    {REQUEST("s3:delimiter")},
    {REQUEST("s3:max-keys")},
    {REQUEST("s3:prefix")},
    {REQUEST("s3:object-lock-legal-hold")},
    {REQUEST("s3:object-lock-mode")},
    {REQUEST("s3:object-lock-remaining-retention-days")},
    {REQUEST("s3:object-lock-retain-until-date")},
    {REQUEST("s3:x-amz-content-sha256")},
    {REQUEST("s3:x-amz-copy-source")},
    {REQUEST("s3:x-amz-metadata-directive")},
    {REQUEST("s3:x-amz-server-side-encryption")},
    {REQUEST("s3:x-amz-server-side-encryption-aws-kms-key-id")},
    {REQUEST("s3:x-amz-server-side-encryption-customer-algorithm")},
    {REQUEST("s3:x-amz-storage-class")},
    {"s3:ExistingObjectTag", OF_TAGS(POLICY_KEY_EXISTING_TAG), 0,
     POLICY_VERIFIED_VIEW POLICY_KEY_EXISTING_TAG},
    {"s3:RequestObjectTag", OF_TAGS("s3:requestobjecttag/")},
    {"s3:RequestObjectTagKeys", OF_TAGS("s3:requestobjecttagkeys")},
    {"s3:LocationConstraint", nullptr, 0, VARIABLE},
    {"sts:DurationSeconds", "sts:durationseconds"},
    {"svc:DurationSeconds", "svc:durationseconds"},
    {CLAIM("address")},
    {CLAIM("aud")},
    {CLAIM("birthdate")},
    {CLAIM("client_id")},
    {CLAIM("email")},
    {CLAIM("family_name")},
    {CLAIM("gender")},
    {CLAIM("given_name")},
    {"jwt:groups", "jwt:groups", 0, VARIABLE},
    {CLAIM("iss")},
    {CLAIM("jti")},
    {CLAIM("middle_name")},
    {CLAIM("name")},
    {CLAIM("nickname")},
    {CLAIM("phone_number")},
    {CLAIM("picture")},
    {CLAIM("preferred_username")},
    {CLAIM("profile")},
    {CLAIM("scope")},
    {CLAIM("sub")},
    {CLAIM("upn")},
    {CLAIM("website")},
};

const struct minio_key *minio_key_find(struct slice name) {
  for (size_t i = 0; i < ARRAY_LEN(keys); i++)
    if (slice_eq(name, slice_str(keys[i].name))) return &keys[i];
  return nullptr;
}

uint64_t minio_keys_in(const char *text) {
  uint64_t set = policy_cond_keys_in(text);
  for (size_t i = 0; i < ARRAY_LEN(keys); i++)
    if (keys[i].source && strstr(text, keys[i].name))
      set |= keys[i].set | policy_cond_keys_in(keys[i].source);
  return set;
}

/* If `text` begins with a variable that has a value, returns the variable's length, and else 0. */
static size_t variable_at(struct slice text, const struct policy_request *r,
                          struct slice *ret_value) {
  const uint8_t *end =
      slice_starts_with(text, SLICE_LIT("${")) ? memchr(text.data, '}', text.len) : nullptr;
  if (!end) return 0;
  const size_t len = (size_t)(end - text.data) + 1;
  const struct minio_key *key = minio_key_find(slice_of(text.data + 2, len - 3));
  if (!key || !key->source || !(key->flags & MINIO_KEY_VARIABLE)) return 0;
  const struct slice source = slice_str(key->verified ? key->verified : key->source);
  for (unsigned i = 0; i < r->value_count; i++) {
    if (!slice_eq(r->values[i].key, source) || r->values[i].value.len == 0) continue;
    *ret_value = r->values[i].value;
    return len;
  }
  return 0;
}

bool minio_matches(struct slice pattern, struct slice text, enum minio_match how,
                   const struct policy_request *r) {
  const bool any_case = how == MINIO_EQUAL_ANY_CASE;
  uint16_t chars[EXPANDED_MAX];
  size_t n = 0;
  for (size_t i = 0; i < pattern.len;) {
    const uint8_t c = pattern.data[i];
    struct slice piece = slice_of(pattern.data + i, 1);
    const size_t len = c == '$' ? variable_at(slice_of(piece.data, pattern.len - i), r, &piece) : 0;
    const bool wild = how == MINIO_LIKE && (c == '*' || c == '?');
    i += MAX(len, (size_t)1);
    if (wild && c == '*' && n > 0 && chars[n - 1] == '*') continue;
    if (n + piece.len > EXPANDED_MAX) return false;
    for (size_t j = 0; j < piece.len; j++)
      chars[n++] =
          wild ? c : POLICY_LITERAL | (any_case ? http_lower(piece.data[j]) : piece.data[j]);
  }
  return policy_chars_fit(chars, n, text, any_case);
}
