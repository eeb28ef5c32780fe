/* iam.c: see iam.h. */
#include "server/minio/drives/format/iam.h"

#include "config/util/base64.h"
#include "config/words.h"
#include "server/json/member.h"
#include "server/minio/drives/format/decrypt.h"
#include "server/xml/read.h"

/* ---- revocations ---- */

/* Silo may put a grant only one nanosecond after a deletion. The year 1 stands for never, and is
 * 0. */
static uint64_t time_ns_in(const json_t *record, const char *field) {
  const char *text = text_of(record, field), *digit = strchrnul(text, '.');
  uint64_t second_ms, ns = 0;
  if (xml_timestamp(slice_str(text), &second_ms) < 0) return 0;
  for (uint64_t unit = 100'000'000; unit && *digit && *++digit >= '0' && *digit <= '9'; unit /= 10)
    ns += unit * (uint64_t)(*digit - '0');
  return second_ms * 1'000'000 + ns;
}

static const json_t *entry_of(const json_t *files, const char *section, const char *name) {
  return json_object_get(json_object_get(files, section), name);
}

/* `holder` is the entry of a user or group, and NULL if there is no record of it. */
static bool is_revoked(const json_t *holder, uint64_t granted_ns) {
  const uint64_t before_ns = time_ns_in(holder, "revokedBefore");
  return json_is_null(holder) || (before_ns && granted_ns <= before_ns);
}

/* ---- the kinds ---- */

static json_t *policy_convert(json_t *doc, const char *name, const json_t *files) {
  json_t *inner = json_object_get(doc, "Policy");
  return json_incref(inner ? inner : doc);
}

static json_t *user_convert(json_t *doc, const char *name, const json_t *files) {
  json_t *credentials = json_object_get(doc, "credentials");
  json_t *user = text_of(credentials, "secretKey")[0] ? json_copy(credentials) : nullptr;
  json_object_set(user, "revokedBefore", json_object_get(doc, "revokedBefore"));
  return user;
}

static json_t *group_convert(json_t *doc, const char *name, const json_t *files) {
  json_t *members = json_object_get(doc, "members");
  for (size_t i = json_array_size(members); i-- > 0;) {
    const char *user = json_string_value(json_array_get(members, i)) ?: "";
    const uint64_t granted_ns = time_ns_in(json_object_get(doc, "memberGrants"), user);
    if (is_revoked(doc, granted_ns) || is_revoked(entry_of(files, "users", user), granted_ns))
      json_array_remove(members, i);
  }
  return json_incref(doc);
}

static json_t *token_claims(const char *token) {
  const char *dot = strchr(token, '.');
  if (!dot) return nullptr;
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = strlen(dot)};
  if (!base64url_decode(slice_of(dot + 1, strcspn(dot + 1, ".")), &text)) return nullptr;
  return json_loadb((const char *)text.data, text.len, 0, nullptr);
}

/* An account whose policy cannot be read must not get all the rights of its user. Its token names
 * the last deletion of that user which had happened when the account was made. */
static json_t *account_convert(json_t *doc, const char *name, const json_t *files) {
  json_auto_t *account = user_convert(doc, name, files);
  json_auto_t *claims = token_claims(text_of(account, "sessionToken"));
  json_auto_t *policy = minio_base64_json(minio_json_text(claims, "sessionPolicy"));
  if (!policy && strcmp(text_of(claims, "sa-policy"), "inherited-policy") != 0) return nullptr;
  if (is_revoked(entry_of(files, "users", text_of(account, "parentUser")),
                 time_ns_in(claims, "siloParentRevocation") + 1))
    return json_null();
  json_object_set(account, "parent", json_object_get(account, "parentUser"));
  json_object_set(account, "claims", claims);
  if (policy) json_object_set(account, "sessionPolicy", policy);
  return json_incref(account);
}

static json_t *mapping_convert(json_t *doc, const json_t *holder) {
  return is_revoked(holder, time_ns_in(doc, "updatedAt")) ? json_null() : json_incref(doc);
}

static json_t *of_user_convert(json_t *doc, const char *name, const json_t *files) {
  return mapping_convert(doc, entry_of(files, "users", name));
}

static json_t *of_group_convert(json_t *doc, const char *name, const json_t *files) {
  return mapping_convert(doc, entry_of(files, "groups", name));
}

const struct minio_iam_kind minio_iam_kinds[] = {
    {"config/iam/policies/", "/policy.json", "policies", policy_convert},
    {"config/iam/users/", "/identity.json", "users", user_convert},
    {"config/iam/groups/", "/members.json", "groups", group_convert},
    {"config/iam/service-accounts/", "/identity.json", "svcaccts", account_convert},
    {"config/iam/policydb/users/", ".json", "user_mappings", of_user_convert},
    {"config/iam/policydb/groups/", ".json", "group_mappings", of_group_convert},
    {"config/iam/policydb/sts-users/", ".json", "stsuser_mappings", of_user_convert},
    {0},
};

/* ---- unknown fields ---- */

static const char *field_unknown(const json_t *object) {
  static const char known[] =
      "version updatedAt deleted revokedBefore credentials accessKey secretKey sessionToken "
      "expiration status parent parentUser groups claims name description comment sessionPolicy "
      "members memberGrants policy Policy CreateDate UpdateDate ID Version Statement "
      "Sid Effect Action NotAction Resource NotResource Condition";
  const char *name;
  json_t *value;
  json_object_foreach((json_t *)object, name, value) {
    const bool has_value = json_is_true(value) || json_number_value(value) != 0 ||
                           json_array_size(value) || json_object_size(value) ||
                           (json_string_length(value) &&
                            !slice_starts_with(minio_json_text(object, name), SLICE_LIT("0001-")));
    if (has_value && !words_have(known, slice_str(name))) return name;
  }
  return nullptr;
}

const char *minio_iam_unknown_field(const json_t *record) {
  const json_t *policy =
      json_object_get(record, "Policy") ?: json_object_get(record, "sessionPolicy") ?: record;
  const json_t *statements = json_object_get(policy, "Statement");
  const char *name = field_unknown(record) ?: field_unknown(json_object_get(record, "credentials"));
  for (size_t i = 0; !name && i < json_array_size(statements); i++)
    name = field_unknown(json_array_get(statements, i));
  return name ?: field_unknown(policy);
}
