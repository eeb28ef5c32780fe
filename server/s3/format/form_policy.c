/* form_policy.c: see form_policy.h. */
#include "server/s3/format/form_policy.h"

#include <jansson.h>
#include <stdio.h>
#include <strings.h>

#include "config/util/decimal.h"
#include "config/util/format.h"
#include "config/words.h"
#include "server/http/token.h"
#include "server/xml/read.h"

struct policy_run {
  const struct form_policy_args *args;
  struct form_policy *ret;
  bool covered[HTTP_HEADERS_MAX]; /* by field: some condition names it */
  bool bucket_covered, key_covered;
};

static enum s3_error policy_invalid(struct policy_run *r, const char *words) {
  return reason_write(S3E_INVALID_POLICY_DOCUMENT, r->ret->words, sizeof r->ret->words,
                      "Invalid policy: %s.", words);
}

static enum s3_error policy_denied(struct policy_run *r, const char *op, const char *name) {
  return reason_write(S3E_ACCESS_DENIED, r->ret->words, sizeof r->ret->words,
                      "The policy's condition [\"%.20s\", \"$%.80s\"] fails.", op, name);
}

static bool same_name(struct slice field, const char *name) {
  return field.len == strlen(name) && strncasecmp((const char *)field.data, name, field.len) == 0;
}

/* A browser takes the last type of a list, so each of them must have the prefix. Commas within the
 * prefix are the signer's own. */
static bool types_start_with(struct slice list, struct slice prefix) {
  while (slice_starts_with(list, prefix)) {
    size_t at = prefix.len;
    while (at < list.len && list.data[at] != ',') at++;
    if (at == list.len) return true;
    list = http_trim(slice_of(list.data + at + 1, list.len - at - 1));
  }
  return false;
}

static bool value_fits(const char *op, const char *name, struct slice is, struct slice wanted) {
  if (strcasecmp(op, "eq") == 0) return slice_eq(is, wanted);
  if (strcasecmp(name, "content-type") == 0) return types_start_with(is, wanted);
  return slice_starts_with(is, wanted);
}

/* The key /a/./b has the prefix "/a/." only until it is cleaned. */
static bool ends_in_dropped_dot(struct slice key, size_t prefix_len) {
  return prefix_len >= 2 && prefix_len < key.len &&
         memcmp(key.data + prefix_len - 2, "/./", 3) == 0;
}

/* A field that is sent several times must fit each time, and one that is not sent is empty. Bucket
 * and key are judged as the request will use them. */
static enum s3_error policy_compare(struct policy_run *r, const char *op, const char *name,
                                    json_t *want) {
  if (!json_is_string(want)) return policy_invalid(r, "a condition's value is a string");
  const struct form_policy_args *a = r->args;
  struct slice wanted = slice_of(json_string_value(want), json_string_length(want));
  bool bucket = strcasecmp(name, "bucket") == 0, key = strcasecmp(name, "key") == 0;
  bool sent = false, good = true;
  for (unsigned i = 0; i < a->field_count; i++) {
    if (!same_name(a->fields[i].name, name)) continue;
    sent = r->covered[i] = true;
    good = good && value_fits(op, name, a->fields[i].value, wanted);
  }
  if (!sent) good = wanted.len == 0;
  if (bucket || key) good = value_fits(op, name, bucket ? a->bucket : a->key, wanted);
  if (key && a->key_may_be_cleaned && ends_in_dropped_dot(a->key, wanted.len)) good = false;
  r->bucket_covered |= bucket;
  r->key_covered |= key;
  return good ? S3E_NONE : policy_denied(r, op, name);
}

static bool policy_number(const struct policy_run *r, json_t *j, uint64_t *ret) {
  if (r->args->lenient && json_is_real(j) && json_real_value(j) >= 0) {
    *ret = (uint64_t)MIN(json_real_value(j), 1e18);
    return true;
  }
  if (json_is_integer(j)) {
    *ret = (uint64_t)json_integer_value(j);
    return json_integer_value(j) >= 0;
  }
  return parse_decimal(slice_str(json_string_value(j)), ret);
}

/* ["eq", "$field", "value"], ["starts-with", ...], ["content-length-range", least, most] */
static enum s3_error policy_list(struct policy_run *r, json_t *list) {
  const char *op = json_string_value(json_array_get(list, 0));
  if (json_array_size(list) != 3 || !op)
    return policy_invalid(r, "a condition is a list of three or an object");
  if (strcasecmp(op, "content-length-range") == 0) {
    uint64_t least, most;
    if (!policy_number(r, json_array_get(list, 1), &least) ||
        !policy_number(r, json_array_get(list, 2), &most) || least > most)
      return policy_invalid(r, "content-length-range takes the least and the most bytes");
    r->ret->min = MAX(r->ret->min, least);
    r->ret->max = MIN(r->ret->max, most);
    return S3E_NONE;
  }
  const char *name = json_string_value(json_array_get(list, 1));
  if (strcasecmp(op, "eq") != 0 && strcasecmp(op, "starts-with") != 0)
    return policy_invalid(r, "conditions are eq, starts-with and content-length-range");
  if (!name || name[0] != '$' || !name[1])
    return policy_invalid(r, "a condition names its field with a dollar sign");
  return policy_compare(r, op, name + 1, json_array_get(list, 2));
}

static enum s3_error policy_condition(struct policy_run *r, json_t *condition) {
  const char *name;
  json_t *value;
  enum s3_error refused = S3E_NONE;
  if (json_is_array(condition)) return policy_list(r, condition);
  if (!json_is_object(condition) || json_object_size(condition) == 0)
    return policy_invalid(r, "a condition is a list of three or an object");
  json_object_foreach(condition, name, value) {
    refused = policy_compare(r, "eq", name, value);
    if (refused) return refused;
  }
  return S3E_NONE;
}

/* Fields that need no condition. */
static bool policy_exempt(struct slice name) {
  return words_have("policy signature awsaccesskeyid x-amz-signature bucket", name) ||
         slice_starts_with(name, SLICE_LIT("x-ignore-")) ||
         slice_starts_with(name, SLICE_LIT("x-amz-checksum-"));
}

/* Refuses fields that the signed policy does not name. */
static enum s3_error policy_extra(struct policy_run *r) {
  const struct form_policy_args *a = r->args;
  if (!r->bucket_covered || !r->key_covered)
    return reason_write(S3E_ACCESS_DENIED, r->ret->words, sizeof r->ret->words,
                        "The policy has no condition on the %s.",
                        r->bucket_covered ? "key" : "bucket");
  for (unsigned i = 0; i < a->field_count; i++) {
    struct slice name = a->fields[i].name;
    if (r->covered[i] || policy_exempt(name)) continue;
    return reason_write(S3E_ACCESS_DENIED, r->ret->words, sizeof r->ret->words,
                        "Extra input fields: %.*s.", (int)MIN(name.len, 100u),
                        (const char *)name.data);
  }
  return S3E_NONE;
}

static enum s3_error policy_run(struct policy_run *r, json_t *doc) {
  const char *expiration = json_string_value(json_object_get(doc, "expiration"));
  json_t *conditions = json_object_get(doc, "conditions"), *condition;
  uint64_t until_ms;
  size_t i;
  if (!json_is_object(doc)) return policy_invalid(r, "it is not a JSON object");
  if (!expiration || xml_timestamp(slice_str(expiration), &until_ms) < 0)
    return policy_invalid(r, "it has no expiration like 2030-12-01T12:00:00Z");
  if (!json_is_array(conditions)) return policy_invalid(r, "it has no list of conditions");
  if (json_array_size(conditions) > FORM_POLICY_CONDITIONS_MAX)
    return policy_invalid(r, "it has more than 200 conditions");
  if (until_ms <= r->args->now_wall_ms)
    return reason_write(S3E_ACCESS_DENIED, r->ret->words, sizeof r->ret->words,
                        "The policy has expired.");
  json_array_foreach(conditions, i, condition) {
    enum s3_error refused = policy_condition(r, condition);
    if (refused) return refused;
  }
  return policy_extra(r);
}

enum s3_error form_policy_check(const struct form_policy_args *args, struct form_policy *ret) {
  struct policy_run r = {.args = args, .ret = ret};
  *ret = (struct form_policy){.min = 0, .max = UINT64_MAX};
  if (args->document.len > FORM_POLICY_BYTES_MAX || args->field_count > ARRAY_LEN(r.covered))
    return policy_invalid(&r, "it is larger than 20 KiB");
  json_auto_t *doc = json_loadb((const char *)args->document.data, args->document.len,
                                JSON_REJECT_DUPLICATES, nullptr);
  if (!doc) return policy_invalid(&r, "it is not valid JSON");
  return policy_run(&r, doc);
}
