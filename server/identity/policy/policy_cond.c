/* policy_cond.c: see policy_cond.h: operators, keys, values, and patterns. */
#include "server/identity/policy/policy_cond.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "config/base/ip.h"
#include "config/base/text.h"
#include "server/http/token.h"
#include "server/identity/policy/policy_bound.h"
#include "server/identity/policy/policy_keys.h"
#include "server/identity/policy/policy_parsed.h"
#include "server/xml/read.h"

/* ---- patterns ---- */

bool policy_chars_fit(const uint16_t *pattern, size_t len, struct slice text, bool any_case) {
  size_t p = 0, t = 0, star = SIZE_MAX, mark = 0;
  while (t < text.len) {
    uint8_t c = any_case ? http_lower(text.data[t]) : text.data[t];
    uint16_t want = p < len ? pattern[p] : 0;
    if (p < len && want == '*') {
      star = p++;
      mark = t;
    } else if (p < len && (want == '?' || (want & 0xff) == c)) {
      p++;
      t++;
    } else if (star != SIZE_MAX) {
      p = star + 1;
      t = ++mark;
    } else {
      return false;
    }
  }
  while (p < len && pattern[p] == '*') p++;
  return p == len;
}

static bool is_wild(uint8_t c) {
  return c == '*' || c == '?';
}

static bool value_is_of(const struct policy_request *r, unsigned index, struct slice key) {
  const struct slice own = r->values[index].key;
  const bool joins = r->all_groups && slice_eq(own, SLICE_LIT(POLICY_KEY_DISABLED_GROUPS));
  return slice_eq(joins ? SLICE_LIT(POLICY_KEY_GROUPS) : own, key);
}

/* The value of a key that has one; data == NULL for none, and for several. */
static struct slice single_value(const struct policy_request *r, struct slice key) {
  struct slice value = {nullptr, 0};
  for (unsigned i = 0; i < r->value_count; i++) {
    if (!value_is_of(r, i, key)) continue;
    if (value.data) return (struct slice){nullptr, 0};
    value = r->values[i].value;
  }
  return value;
}

/* "aws:SourceIp" -> "aws:sourceip"; behind a '/' (a tag's key) nothing changes. */
static struct slice key_lower(struct slice key, uint8_t *room, size_t cap) {
  bool tag = false;
  size_t len = MIN(key.len, cap);
  for (size_t i = 0; i < len; i++) {
    tag |= key.data[i] == '/';
    room[i] = tag ? key.data[i] : http_lower(key.data[i]);
  }
  return slice_of(room, key.len <= cap ? len : 0);
}

/* Returns the value of ${...}: an escaped character, a key's value, or the default as in
 * ${aws:username, 'guest'}. data is NULL if there is none. */
static struct slice variable(struct slice name, const struct policy_request *r) {
  static const char mark[] = ", '";
  uint8_t room[128];
  struct slice other = {nullptr, 0};
  if (name.len == 1 && (is_wild(name.data[0]) || name.data[0] == '$')) return name;
  const uint8_t *at = name.len ? memmem(name.data, name.len, mark, strlen(mark)) : nullptr;
  size_t len = at ? (size_t)(at - name.data) : name.len;
  if (at && name.len > len + strlen(mark) && name.data[name.len - 1] == '\'')
    other = slice_of(at + strlen(mark), name.len - len - strlen(mark) - 1);
  struct slice value = single_value(r, key_lower(slice_of(name.data, len), room, sizeof room));
  return value.data ? value : other;
}

/* The pattern with its variables filled in; -1 where one has no value, or it would be too long. */
static int pattern_expand(struct slice pattern, const struct policy_request *r, bool any_case,
                          uint16_t out[POLICY_PATTERN_MAX]) {
  int n = 0;
  for (size_t i = 0; i < pattern.len; i++) {
    const uint8_t *at = pattern.data + i, *end = nullptr;
    if (r && *at == '$' && i + 1 < pattern.len && at[1] == '{')
      end = memchr(at, '}', pattern.len - i);
    if (!end) {
      if (n == POLICY_PATTERN_MAX) return -1;
      uint8_t c = any_case ? http_lower(*at) : *at;
      out[n++] = is_wild(c) ? c : c | POLICY_LITERAL;
      continue;
    }
    struct slice value = variable(slice_of(at + 2, (size_t)(end - at) - 2), r);
    if (!value.data || n + value.len > POLICY_PATTERN_MAX) return -1;
    for (size_t j = 0; j < value.len; j++)
      out[n++] = POLICY_LITERAL | (any_case ? http_lower(value.data[j]) : value.data[j]);
    i += (size_t)(end - at);
  }
  return n;
}

bool policy_fits(struct slice pattern, struct slice text, const struct policy_request *r,
                 bool any_case) {
  uint16_t chars[POLICY_PATTERN_MAX];
  int n = pattern_expand(pattern, r, any_case, chars);
  return n >= 0 && policy_chars_fit(chars, (size_t)n, text, any_case);
}

bool policy_like(struct slice pattern, struct slice text) {
  return policy_fits(pattern, text, nullptr, false);
}

/* ---- operators: one value of the request against one of the policy ---- */

/* Equal: wild cards are ordinary characters, variables are not. */
static bool equal(struct slice want, struct slice got, const struct policy_request *r,
                  bool any_case) {
  uint16_t chars[POLICY_PATTERN_MAX];
  int n = pattern_expand(want, r, any_case, chars);
  for (int i = 0; i < n; i++) chars[i] |= POLICY_LITERAL;
  return n >= 0 && policy_chars_fit(chars, (size_t)n, got, any_case);
}

static bool number(struct slice text, double *ret) {
  char copy[64], *end;
  if (text.len == 0 || text.len >= sizeof copy) return false;
  memcpy(copy, text.data, text.len);
  copy[text.len] = 0;
  *ret = strtod(copy, &end);
  return end == copy + text.len;
}

/* ISO 8601, or seconds since 1970. */
static bool date(struct slice text, double *ret) {
  uint64_t ms;
  if (xml_timestamp(text, &ms) < 0) return number(text, ret);
  uint64_t whole_seconds = ms / 1000;
  *ret = (double)whole_seconds;
  return true;
}

struct address {
  int family;
  uint8_t bytes[16];
  unsigned bits;
};

/* Parses "10.0.0.0/8" or "::1". An IPv4-mapped IPv6 address counts as IPv4.
 *
 * It differs from ip_net_parse for odd texts, and stored policies must keep their meaning. */
static bool address_parse(struct slice text, struct address *ret) {
  static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
  char copy[64];
  if (text.len == 0 || text.len >= sizeof copy) return false;
  memcpy(copy, text.data, text.len);
  copy[text.len] = 0;
  char *slash = strchr(copy, '/');
  if (slash) *slash++ = 0;
  memset(ret, 0, sizeof *ret);
  ret->family = strchr(copy, ':') ? AF_INET6 : AF_INET;
  unsigned most = ret->family == AF_INET ? 32 : 128;
  ret->bits = most;
  if (inet_pton(ret->family, copy, ret->bytes) != 1) return false;
  uint64_t bits;
  if (slash) {
    if (xml_number(slice_str(slash), most, &bits) < 0) return false;
    ret->bits = (unsigned)bits;
  }
  if (ret->family == AF_INET6 && ret->bits >= 96 && memcmp(ret->bytes, mapped, 12) == 0) {
    memmove(ret->bytes, ret->bytes + 12, 4);
    ret->family = AF_INET;
    ret->bits -= 96;
  }
  return true;
}

bool policy_cond_is_network(struct slice text) {
  struct address net;
  return address_parse(text, &net);
}

bool policy_cond_in_network(struct slice network, struct slice address) {
  struct address net, who;
  if (!address_parse(network, &net) || !address_parse(address, &who) || net.family != who.family)
    return false;
  unsigned whole = net.bits / 8, rest = net.bits % 8;
  if (memcmp(net.bytes, who.bytes, whole) != 0) return false;
  uint8_t mask = (uint8_t)(0xff00u >> rest);
  return rest == 0 || ((net.bytes[whole] ^ who.bytes[whole]) & mask) == 0;
}

enum { BELOW = 1, SAME = 2, ABOVE = 4 };
enum quantifier { PLAIN, FOR_ALL, FOR_ANY };

static const struct cond_op {
  const char *name;
  enum { EQUAL, EQUAL_ANY_CASE, LIKE, NUMBER, DATE, BOOLEAN, ADDRESS, IS_NULL } kind;
  unsigned outcomes; /* of a number or date: where the request's value may lie */
  bool negated;
  enum quantifier quantifier; /* cond_op_parse sets these two in its copy of a row. */
  bool if_exists;
} operators[] = {
    {"StringEquals", EQUAL},
    {"StringNotEquals", EQUAL, .negated = true},
    {"StringEqualsIgnoreCase", EQUAL_ANY_CASE},
    {"StringNotEqualsIgnoreCase", EQUAL_ANY_CASE, .negated = true},
    {"StringLike", LIKE},
    {"StringNotLike", LIKE, .negated = true},
    {"NumericEquals", NUMBER, SAME},
    {"NumericNotEquals", NUMBER, SAME, .negated = true},
    {"NumericLessThan", NUMBER, BELOW},
    {"NumericLessThanEquals", NUMBER, BELOW | SAME},
    {"NumericGreaterThan", NUMBER, ABOVE},
    {"NumericGreaterThanEquals", NUMBER, ABOVE | SAME},
    {"DateEquals", DATE, SAME},
    {"DateNotEquals", DATE, SAME, .negated = true},
    {"DateLessThan", DATE, BELOW},
    {"DateLessThanEquals", DATE, BELOW | SAME},
    {"DateGreaterThan", DATE, ABOVE},
    {"DateGreaterThanEquals", DATE, ABOVE | SAME},
    {"Bool", BOOLEAN},
    {"IpAddress", ADDRESS},
    {"NotIpAddress", ADDRESS, .negated = true},
    {"ArnEquals", LIKE},
    {"ArnLike", LIKE},
    {"ArnNotEquals", LIKE, .negated = true},
    {"ArnNotLike", LIKE, .negated = true},
    {"Null", IS_NULL},
};

static unsigned outcome_of(double value, double bound) {
  if (value < bound) return BELOW;
  return value > bound ? ABOVE : SAME;
}

/* It disregards `negated`. Only string and ARN operators take variables. */
static bool op_fits(const struct cond_op *op, struct slice want, struct slice got,
                    const struct policy_request *r) {
  double w = 0, g = 0;
  switch (op->kind) {
    case EQUAL:
    case EQUAL_ANY_CASE:
      return equal(want, got, r, op->kind == EQUAL_ANY_CASE);
    case LIKE:
      return policy_fits(want, got, r, false);
    case NUMBER:
      return number(want, &w) && number(got, &g) && op->outcomes & outcome_of(g, w);
    case DATE:
      return date(want, &w) && date(got, &g) && op->outcomes & outcome_of(g, w);
    case BOOLEAN:
      return equal(want, got, nullptr, true);
    case ADDRESS:
      return policy_cond_in_network(want, got);
    default:
      return false;
  }
}

static bool cond_op_parse(const char *name, struct cond_op *ret) {
  static const char all[] = "ForAllValues:", any[] = "ForAnyValue:", exists[] = "IfExists";
  enum quantifier quantifier = PLAIN;
  if (slice_starts_with(slice_str(name), slice_str(all))) quantifier = FOR_ALL;
  if (slice_starts_with(slice_str(name), slice_str(any))) quantifier = FOR_ANY;
  if (quantifier) name = strchr(name, ':') + 1;
  const bool if_exists = ends_with(name, exists);
  const struct slice plain = slice_of(name, strlen(name) - (if_exists ? strlen(exists) : 0));
  for (size_t i = 0; i < ARRAY_LEN(operators); i++) {
    if (!slice_eq(plain, slice_str(operators[i].name))) continue;
    *ret = operators[i];
    ret->quantifier = quantifier;
    ret->if_exists = if_exists;
    return !if_exists || ret->kind != IS_NULL;
  }
  return false;
}

/* ---- keys ---- */

#define KEY_MAX 576 /* a name and a tag's key of 128 characters */
#define KEY_ROW(name, source, argument, traits) {name, traits},
static const struct {
  const char *name;
  unsigned traits;
} known_keys[] = {POLICY_KEYS(KEY_ROW)};
static_assert(ARRAY_LEN(known_keys) <= POLICY_KEYS_MAX, "a set of keys is a uint64_t");

static unsigned key_traits(struct slice written) {
  uint8_t room[KEY_MAX];
  struct slice key = key_lower(written, room, sizeof room);
  for (size_t i = 0; i < ARRAY_LEN(known_keys); i++) {
    struct slice name = slice_str(known_keys[i].name);
    bool is_prefix = name.data[name.len - 1] == '/' || name.data[name.len - 1] == ':';
    if (is_prefix ? slice_starts_with(key, name) : slice_eq(key, name)) return known_keys[i].traits;
  }
  return 0;
}

unsigned policy_cond_key_traits(const char *key) {
  return key_traits(slice_str(key));
}

bool policy_variable_known(struct slice name) {
  static const struct policy_request no_values;
  return key_traits(name) || variable(name, &no_values).data;
}

uint64_t policy_cond_keys_in(const char *text) {
  uint64_t keys = 0;
  for (size_t i = 0; i < ARRAY_LEN(known_keys); i++)
    if (strcasestr(text, known_keys[i].name)) keys |= UINT64_C(1) << i;
  return keys;
}

/* ---- conditions ---- */

/* Policies write true, 10 and "10" for the same. */
static struct slice value_text(const json_t *value, char room[32]) {
  if (json_is_string(value)) return json_slice(value);
  if (json_is_boolean(value)) return slice_str(json_is_true(value) ? "true" : "false");
  if (json_is_real(value))
    snprintf(room, 32, "%.15g", json_real_value(value));
  else
    snprintf(room, 32, "%lld", (long long)json_integer_value(value));
  return slice_str(room);
}

static const char *values_check(const struct cond_op *op, const json_t *values) {
  const json_t *one;
  char room[32];
  if (json_is_array(values) && json_array_size(values) == 0) return "A condition has no value";
  for (size_t i = 0; (one = one_or_many(values, i)); i++) {
    if (!json_is_string(one) && !json_is_boolean(one) && !json_is_number(one))
      return "A condition's value is a string, number or boolean";
    struct slice text = value_text(one, room);
    if (text.len > POLICY_PATTERN_MAX / 2) return "A condition's value is too long";
    double d;
    if (op->kind == ADDRESS && !policy_cond_is_network(text))
      return "Invalid IP address in a condition";
    if (op->kind == NUMBER && !number(text, &d)) return "Invalid number in a condition";
    if (op->kind == DATE && !date(text, &d)) return "Invalid date in a condition";
  }
  return nullptr;
}

const char *policy_cond_check(const json_t *conditions) {
  const char *name, *key;
  json_t *keys, *values;
  if (!json_is_object(conditions)) return "Condition is not an object";
  json_object_foreach((json_t *)(uintptr_t)conditions, name, keys) {
    struct cond_op op;
    if (!cond_op_parse(name, &op)) return "Invalid Condition type";
    if (!json_is_object(keys) || json_object_size(keys) == 0) return "Condition has no key";
    json_object_foreach(keys, key, values) {
      if (!key_traits(slice_str(key))) return "Policy has an invalid condition key";
      const char *why = values_check(&op, values);
      if (why) return why;
    }
  }
  return nullptr;
}

static bool some_fits(const struct cond_op *op, const json_t *values, struct slice got,
                      const struct policy_request *r) {
  const json_t *one;
  char room[32];
  for (size_t i = 0; (one = one_or_many(values, i)); i++)
    if (op_fits(op, value_text(one, room), got, r)) return true;
  return false;
}

static bool key_holds(const struct cond_op *op, struct slice key, const json_t *values,
                      const struct policy_request *r, const struct policy_request *variables) {
  unsigned there = 0, fit = 0;
  char room[32];
  for (unsigned i = 0; i < r->value_count; i++) {
    if (!value_is_of(r, i, key)) continue;
    there++;
    if (some_fits(op, values, r->values[i].value, variables)) fit++;
  }
  if (op->kind == IS_NULL)
    return slice_eq(value_text(one_or_many(values, 0), room), SLICE_LIT("true")) == (there == 0);
  const bool negated = op->negated;
  if (there == 0)
    return op->quantifier == FOR_ALL || (op->if_exists && !op->quantifier) ||
           (negated && !op->quantifier);
  if (op->quantifier == FOR_ALL) return negated ? fit == 0 : fit == there;
  if (op->quantifier == FOR_ANY) return negated ? fit < there : fit > 0;
  return negated ? fit == 0 : fit > 0;
}

bool policy_cond_holds(const json_t *conditions, bool allows, const struct policy_request *r,
                       const struct policy_request *variables) {
  const char *name, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)conditions, name, keys) {
    struct cond_op op;
    if (!cond_op_parse(name, &op)) return false;
    json_object_foreach(keys, key, values) {
      uint8_t room[KEY_MAX];
      struct slice lower = key_lower(slice_str(key), room, sizeof room);
      if (r->bound.side && !policy_bound_decides(r, lower, values)) {
        if (!policy_bound_assumes(r, allows)) return false;
        continue;
      }
      bool open = r->any_listing && key_traits(lower) == POLICY_LISTS;
      if (open ? !allows : !key_holds(&op, lower, values, r, variables)) return false;
    }
  }
  return true;
}

bool policy_cond_holds_without(const char *name, const json_t *values) {
  static const struct policy_request no_values;
  struct cond_op op;
  return cond_op_parse(name, &op) && key_holds(&op, SLICE_LIT(""), values, &no_values, nullptr);
}

bool policy_cond_truth_ok(const char *name, const json_t *values) {
  struct cond_op op;
  const json_t *one;
  char room[32];
  if (!cond_op_parse(name, &op) || (op.kind != IS_NULL && op.kind != BOOLEAN)) return true;
  for (size_t i = 0; (one = one_or_many(values, i)); i++) {
    struct slice text = value_text(one, room);
    /* Null takes every spelling but "true" for false. */
    bool yes = op.kind == IS_NULL ? slice_eq(text, SLICE_LIT("true")) : http_slice_is(text, "true");
    if (!yes && !http_slice_is(text, "false")) return false;
  }
  return true;
}

#define TRUTH {"true", "false"}, "is only ever true or false, in lower case, so it never matches"

/* The keys that have one of a few words as their value, here or on AWS. */
static const struct {
  const char *key, *words[6], *why;
} worded_keys[] = {
    {"aws:securetransport", TRUTH},
    {"aws:principalisawsservice", TRUTH},
    {"s3:objectcreationoperation", TRUTH},
    {"aws:principaltype",
     {"User", "Anonymous", "Account", "AssumedRole", "FederatedUser"},
     "is only ever User or Anonymous, so it never matches"},
    {"s3:authtype",
     {"REST-HEADER", "REST-QUERY-STRING", "POST"},
     "is only ever REST-HEADER, REST-QUERY-STRING or POST, so it never matches"},
    {"s3:signatureversion",
     {"AWS", "AWS4-HMAC-SHA256", "AWS4-ECDSA-P256-SHA256"},
     "is only ever AWS or AWS4-HMAC-SHA256, so it never matches"},
};

/* Other operators than IpAddress compare with the one text that ip_format gives an address. */
static bool address_can_fit(const struct cond_op *op, struct slice want) {
  char text[IP_TEXT_BYTES];
  struct ip ip;
  if (op->kind == ADDRESS) return true;
  if (ip_parse(want, &ip) == 0) return op_fits(op, want, slice_str(ip_format(&ip, text)), nullptr);
  bool wild = memchr(want.data, '*', want.len) || memchr(want.data, '?', want.len);
  return op->kind == LIKE && wild && !memchr(want.data, '/', want.len);
}

const char *policy_cond_mismatch(const char *name, const char *key, const json_t *value) {
  struct cond_op op;
  char room[32];
  if (!cond_op_parse(name, &op) || op.kind == IS_NULL) return nullptr;
  const struct slice want = value_text(value, room);
  if (memmem(want.data, want.len, "${", 2)) return nullptr;
  if (strcasecmp(key, "aws:sourceip") == 0 && !address_can_fit(&op, want))
    return "needs the operator IpAddress or NotIpAddress to match";
  for (size_t i = 0; i < ARRAY_LEN(worded_keys); i++) {
    if (strcasecmp(key, worded_keys[i].key) != 0) continue;
    for (const char *const *word = worded_keys[i].words; *word; word++)
      if (op_fits(&op, want, slice_str(*word), nullptr)) return nullptr;
    return worded_keys[i].why;
  }
  return nullptr;
}

bool policy_cond_is_negated(const char *name) {
  struct cond_op op;
  return cond_op_parse(name, &op) && op.negated;
}

/* Returns whether the values have no wildcard and no network that covers all addresses. */
static bool values_narrow(const json_t *values) {
  const json_t *one;
  char room[32];
  for (size_t i = 0; (one = one_or_many(values, i)); i++) {
    struct slice text = value_text(one, room);
    struct address a;
    if (memchr(text.data, '*', text.len) || memchr(text.data, '?', text.len)) return false;
    if (address_parse(text, &a) && a.bits == 0) return false;
  }
  return true;
}

bool policy_cond_ties(const json_t *conditions) {
  static const char *const ties[] = {"aws:sourceip", "aws:username", "aws:userid",
                                     "aws:principalaccount"};
  const char *name, *key;
  json_t *keys, *values;
  json_object_foreach((json_t *)(uintptr_t)conditions, name, keys) {
    struct cond_op op;
    if (!cond_op_parse(name, &op) || op.kind == IS_NULL || op.if_exists || op.quantifier ||
        op.negated)
      continue;
    json_object_foreach(keys, key, values) {
      uint8_t room[KEY_MAX];
      struct slice lower = key_lower(slice_str(key), room, sizeof room);
      for (size_t i = 0; i < ARRAY_LEN(ties); i++)
        if (slice_eq(lower, slice_str(ties[i])) && values_narrow(values)) return true;
    }
  }
  return false;
}
