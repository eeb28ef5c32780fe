/* params.c: see params.h. */
#include "server/s3/sts/params.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/trim.h"
#include "config/util/format.h"
#include "server/http/query.h"

struct field {
  const char *name;
  char *text;
  size_t cap;
  bool seen;
};

#define refuse(words, e, ...) reason_write(e, words, STS_WORDS_BYTES, __VA_ARGS__)

/* A file with a token often ends in a line break. */
static enum s3_error field_take(struct field *f, struct slice raw, char *words) {
  if (f->seen) return refuse(words, S3E_STS_VALIDATION, "%s is given twice.", f->name);
  f->seen = true;
  const int len = http_query_decode(raw, (uint8_t *)f->text, f->cap - 1);
  if (len == ERR_TOO_LARGE)
    return refuse(words, S3E_STS_VALIDATION, "%s is longer than %zu bytes.", f->name, f->cap - 1);
  if (len < 0 || memchr(f->text, 0, (size_t)len))
    return refuse(words, S3E_STS_VALIDATION, "%s is not URL-encoded text.", f->name);
  const struct slice meant = trim(slice_of(f->text, (size_t)len));
  memmove(f->text, meant.data, meant.len);
  f->text[meant.len] = 0;
  /* A client that sends a policy expects a limit, and must not get a key without one. */
  if (!meant.len && strcmp(f->name, "Policy") == 0)
    return refuse(words, S3E_STS_VALIDATION, "Policy is empty.");
  return S3E_NONE;
}

/* Other parameters, such as ExternalId and Tags, limit nothing here, and are ignored. */
static enum s3_error fields_take(struct field *fields, size_t count, struct slice pairs,
                                 char *words) {
  struct slice raw_name, value;
  enum s3_error e = S3E_NONE;
  while (!e && http_query_next(&pairs, &raw_name, &value)) {
    uint8_t bytes[HTTP_QUERY_NAME_BYTES_MAX];
    const int len = http_query_decode(raw_name, bytes, sizeof bytes);
    const struct slice name = slice_of(bytes, (size_t)MAX(len, 0));
    if (slice_starts_with(name, SLICE_LIT("PolicyArns")) && value.len > 0)
      return refuse(words, S3E_STS_VALIDATION,
                    "PolicyArns is not offered. Send the session policy as Policy.");
    for (size_t i = 0; i < count; i++)
      if (slice_eq(name, slice_str(fields[i].name)))
        e = field_take(&fields[i], value.data ? value : SLICE_LIT(""), words);
  }
  return e;
}

/* Returns the length of the JSON without its white space, and writes that to `out` if it is set. */
static size_t json_squeeze(const char *json, char *out) {
  size_t len = 0;
  bool quoted = false, escaped = false;
  for (const char *c = json; *c; c++) {
    if (*c == '"' && !escaped) quoted = !quoted;
    escaped = *c == '\\' && !escaped;
    if (!quoted && strchr(" \t\r\n", *c)) continue;
    if (out) out[len] = *c;
    len++;
  }
  return len;
}

/* The size comes first, because a stranger may send this and a large policy is slow to parse. */
static enum s3_error policy_pack(char policy[POLICY_BYTES_MAX + 1], char *words) {
  const size_t len = json_squeeze(policy, nullptr);
  if (len > STS_POLICY_BYTES_MAX)
    return refuse(words, S3E_STS_POLICY_TOO_LARGE,
                  "The session policy has %zu bytes without white space; the limit is %d.", len,
                  STS_POLICY_BYTES_MAX);
  /* The rest of the check needs the caller's dialect. */
  json_t *json = json_loads(policy, JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, nullptr);
  if (!json)
    return refuse(words, S3E_STS_MALFORMED_POLICY, "The session policy is not valid JSON.");
  json_decref(json);
  policy[json_squeeze(policy, policy)] = 0;
  return S3E_NONE;
}

enum s3_error sts_params_parse(struct slice query, struct slice form, struct sts_params *p,
                               char words[STS_WORDS_BYTES]) {
  char duration[17] = "";
  struct field fields[] = {{"Action", p->action, sizeof p->action},
                           {"RoleArn", p->role, sizeof p->role},
                           {"RoleSessionName", p->session_name, sizeof p->session_name},
                           {"Policy", p->policy, sizeof p->policy},
                           {"WebIdentityToken", p->web_token, sizeof p->web_token},
                           {"DurationSeconds", duration, sizeof duration}};
  enum s3_error e = fields_take(fields, ARRAY_LEN(fields), query, words);
  if (!e) e = fields_take(fields, ARRAY_LEN(fields), form, words);
  if (e) return e;
  for (const char *c = p->session_name; *c; c++)
    if (!isalnum((unsigned char)*c) && !strchr("_+=,.@-", *c))
      return refuse(words, S3E_STS_VALIDATION,
                    "RoleSessionName may hold letters, digits and _+=,.@-");
  p->duration_s = duration[strspn(duration, "0123456789")] ? 0 : strtoull(duration, nullptr, 10);
  if (duration[0] && (p->duration_s == 0 || p->duration_s > STS_DURATION_S_MAX))
    return refuse(words, S3E_STS_VALIDATION, "DurationSeconds must lie between 1 and %d.",
                  STS_DURATION_S_MAX);
  return p->policy[0] ? policy_pack(p->policy, words) : S3E_NONE;
}
