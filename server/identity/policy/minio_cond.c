/* minio_cond.c: MinIO's condition operators.
 *
 * They differ from AWS's at the edges. "Not" negates the whole result, after ForAllValues. Numbers
 * and dates compare only the first value, and fail without one. Bool compares text. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "codec/sum/digest.h"
#include "server/identity/policy/minio.h"
#include "server/identity/policy/policy_cond.h"

#define TEXT_BYTES 64 /* of a number, date or network */

enum { BELOW = 1, SAME = 2, ABOVE = 4, ABSENT = 8 };

static const struct minio_operator {
  const char *name;
  enum { STRING, BINARY, ADDRESS, NUMBER, DATE, BOOLEAN, IS_NULL } kind;
  unsigned how; /* of a string, its minio_match; of a number or date, the outcomes that hold */
  bool negated;
} operators[] = {
    {"StringEquals", STRING, MINIO_EQUAL},
    {"StringNotEquals", STRING, MINIO_EQUAL, true},
    {"StringEqualsIgnoreCase", STRING, MINIO_EQUAL_ANY_CASE},
    {"StringNotEqualsIgnoreCase", STRING, MINIO_EQUAL_ANY_CASE, true},
    {"StringLike", STRING, MINIO_LIKE},
    {"StringNotLike", STRING, MINIO_LIKE, true},
    {"BinaryEquals", BINARY},
    {"IpAddress", ADDRESS},
    {"NotIpAddress", ADDRESS, 0, true},
    {"NumericEquals", NUMBER, SAME},
    {"NumericNotEquals", NUMBER, BELOW | ABOVE},
    {"NumericLessThan", NUMBER, BELOW},
    {"NumericLessThanEquals", NUMBER, BELOW | SAME},
    {"NumericGreaterThan", NUMBER, ABOVE},
    {"NumericGreaterThanIfExists", NUMBER, ABOVE | ABSENT},
    {"NumericGreaterThanEquals", NUMBER, ABOVE | SAME},
    {"DateEquals", DATE, SAME},
    {"DateNotEquals", DATE, BELOW | ABOVE},
    {"DateLessThan", DATE, BELOW},
    {"DateLessThanEquals", DATE, BELOW | SAME},
    {"DateGreaterThan", DATE, ABOVE},
    {"DateGreaterThanEquals", DATE, ABOVE | SAME},
    {"Bool", BOOLEAN},
    {"Null", IS_NULL},
};

/* ---- values ---- */

static struct slice value_text(const json_t *value, char room[TEXT_BYTES]) {
  if (json_is_true(value)) return SLICE_LIT("true");
  if (json_is_false(value) || json_is_null(value)) return SLICE_LIT("false");
  if (!json_is_integer(value)) return json_slice(value);
  snprintf(room, TEXT_BYTES, "%lld", (long long)json_integer_value(value));
  return slice_str(room);
}

/* Returns 1 for true, 0 for false, and -1 for any other text. */
static int truth_parse(struct slice text) {
  static const char *const words[] = {"false", "true", "False", "True", "FALSE", "TRUE",
                                      "f",     "t",    "F",     "T",    "0",     "1"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (slice_eq(text, slice_str(words[i]))) return (int)(i % 2);
  return -1;
}

/* Reads RFC 3339 to the second, for any year. */
static bool date_parse(const char *text, long long *ret_s) {
  struct tm when = {0}, zone = {0};
  const char *at = strptime(text, "%Y-%m-%dT%H:%M:%S", &when);
  if (at && (*at == '.' || *at == ',')) at += 1 + strspn(at + 1, "0123456789");
  if (at) at = strptime(at, "%z", &zone);
  *ret_s = timegm(&when) - zone.tm_gmtoff;
  return at && !*at;
}

/* Reads the operand of an operator on numbers or dates. */
static bool operand_parse(const struct minio_operator *op, struct slice text, long long *ret) {
  char copy[TEXT_BYTES] = "", *end;
  while (op->kind == NUMBER && text.len >= sizeof copy && text.data[0] == '0')
    text = slice_of(text.data + 1, text.len - 1);
  if (text.len == 0 || text.len >= sizeof copy || isspace(text.data[0])) return false;
  memcpy(copy, text.data, text.len);
  if (op->kind == DATE) return date_parse(copy, ret);
  errno = 0;
  *ret = strtoll(copy, &end, 10);
  return errno == 0 && end == copy + text.len;
}

/* MinIO gives an address without a prefix length 32 bits, also in IPv6. */
static struct slice network_text(const json_t *value, char room[TEXT_BYTES]) {
  const char *text = json_string_value(value);
  if (strchr(text, '/')) return json_slice(value);
  snprintf(room, TEXT_BYTES, "%.58s/32", text);
  return slice_str(room);
}

static bool value_is_valid(const struct minio_operator *op, const json_t *value) {
  char room[TEXT_BYTES];
  long long operand;
  if (op->kind >= BOOLEAN) return truth_parse(value_text(value, room)) >= 0;
  if (op->kind >= NUMBER) return operand_parse(op, value_text(value, room), &operand);
  if (!json_is_string(value)) return false;
  return op->kind != ADDRESS || policy_cond_is_network(network_text(value, room));
}

bool minio_condition_parse(const char *op, const char *key, const json_t *values,
                           struct minio_condition *ret) {
  const char *slash = strchrnul(key, '/');
  const json_t *one;
  *ret = (struct minio_condition){
      .for_all = slice_starts_with(slice_str(op), SLICE_LIT("ForAllValues:")),
      .key = minio_key_find(slice_of(key, (size_t)(slash - key))),
      .tag = slice_str(slash + (*slash == '/')),
      .values = values};
  if (ret->for_all || op[0] == ':' || slice_starts_with(slice_str(op), SLICE_LIT("ForAnyValue:")))
    op = strchr(op, ':') + 1;
  for (size_t i = 0; i < ARRAY_LEN(operators); i++)
    if (strcmp(op, operators[i].name) == 0) ret->op = &operators[i];
  if (!ret->op || !ret->key || !one_or_many(values, 0)) return false;
  ret->for_all &= ret->op->kind <= BINARY;
  for (size_t i = 0; (one = one_or_many(values, i)); i++)
    if (!value_is_valid(ret->op, one) || (i > 0 && ret->op->kind >= NUMBER)) return false;
  return true;
}

/* ---- judging ---- */

static bool binary_fits(struct slice want, struct slice got, const struct policy_request *r) {
  uint8_t bytes[POLICY_PATTERN_MAX];
  const int len = base64_decode(want, bytes, sizeof bytes);
  return len >= 0 && minio_matches(slice_of(bytes, (size_t)len), got, MINIO_EQUAL, r);
}

static bool value_fits(const struct minio_operator *op, const json_t *want, struct slice got,
                       const struct policy_request *r) {
  char room[TEXT_BYTES];
  long long bound = 0, value = 0;
  switch (op->kind) {
    case STRING:
      return minio_matches(json_slice(want), got, op->how, r);
    case BINARY:
      return binary_fits(json_slice(want), got, r);
    case ADDRESS:
      return policy_cond_in_network(network_text(want, room), got);
    case BOOLEAN:
      return slice_eq(value_text(want, room), got);
    case IS_NULL:
      return truth_parse(value_text(want, room)) == 0;
    default:
      return operand_parse(op, value_text(want, room), &bound) && operand_parse(op, got, &value) &&
             op->how & (value < bound   ? BELOW
                        : value > bound ? ABOVE
                                        : SAME);
  }
}

static bool some_value_fits(const struct minio_condition *c, struct slice got,
                            const struct policy_request *r) {
  const json_t *one;
  for (size_t i = 0; (one = one_or_many(c->values, i)); i++)
    if (value_fits(c->op, one, got, r)) return true;
  return false;
}

static bool fits_without_value(const struct minio_condition *c, const struct policy_request *r) {
  if (c->key->flags & MINIO_KEY_NEVER_NULL && c->tag.len == 0)
    return some_value_fits(c, SLICE_LIT(""), r);
  if (c->op->kind == IS_NULL) return !some_value_fits(c, SLICE_LIT(""), r);
  return c->for_all || c->op->how & ABSENT;
}

/* Judges by the values under `source`, which may be NULL. */
static bool holds_for(const struct minio_condition *c, const char *source,
                      const struct policy_request *r) {
  const struct slice name = slice_str(source);
  unsigned there = 0, fit = 0;
  for (unsigned i = 0; source && i < r->value_count; i++) {
    const struct slice key = r->values[i].key;
    if (key.len != name.len + c->tag.len || !slice_starts_with(key, name) ||
        !slice_eq(slice_of(key.data + name.len, c->tag.len), c->tag))
      continue;
    there++;
    fit += some_value_fits(c, r->values[i].value, r);
    if (c->op->kind >= NUMBER) break;
  }
  const bool fits = there == 0 ? fits_without_value(c, r) : c->for_all ? fit == there : fit > 0;
  return fits != c->op->negated;
}

bool minio_condition_holds(const struct minio_condition *c, bool allows,
                           const struct policy_request *r) {
  const bool holds = holds_for(c, c->key->source, r);
  return c->key->verified && holds == allows ? holds_for(c, c->key->verified, r) : holds;
}

const char *minio_condition_warning(const struct minio_condition *c) {
  const json_t *one;
  if (!c->key->source) return "never has a value";
  if (strcmp(c->key->source, "jwt:groups") == 0 && strcmp(c->key->name, c->key->source) != 0)
    return "has only the groups of an OpenID token, and not those of a user";
  if (c->op->kind == IS_NULL && c->key->flags & MINIO_KEY_NEVER_NULL)
    return "is never Null; a request without it has the empty value";
  if (c->op->kind == BOOLEAN && !some_value_fits(c, SLICE_LIT("true"), nullptr) &&
      !some_value_fits(c, SLICE_LIT("false"), nullptr))
    return "matches only true or false, in lower case";
  for (size_t i = 0; c->op->kind <= ADDRESS && (one = one_or_many(c->values, i)); i++) {
    const char *text = json_string_value(one);
    if (c->op->kind == ADDRESS && strchr(text, ':') && !strchr(text, '/'))
      return "treats an IPv6 address as its whole /32 network; add /128";
    for (; c->op->kind == STRING && c->op->how == MINIO_EQUAL_ANY_CASE && *text; text++)
      if (!isascii(*text)) return "is compared without case only for the letters A to Z";
  }
  return nullptr;
}
