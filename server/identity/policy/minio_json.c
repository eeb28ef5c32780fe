/* minio_json.c: see minio_json.h. jansson checks the syntax first. A second pass then takes the
 * request, the policy and each statement field by field, and leaves deeper values to jansson. */
#include "server/identity/policy/minio_json.h"

#include <strings.h>

#include "server/xml/write.h"

struct scan {
  struct slice left; /* of valid JSON */
  bool failed;       /* for lack of memory */
};

static void scan_skip(struct scan *s, size_t len) {
  s->left = slice_of(s->left.data + len, s->left.len - len);
}

/* Skips separators, and then takes `bracket` if that comes next. */
static bool scan_takes(struct scan *s, uint8_t bracket) {
  while (s->left.len > 0 && strchr(" \t\r\n,:", s->left.data[0])) scan_skip(s, 1);
  if (s->left.len == 0 || s->left.data[0] != bracket) return false;
  scan_skip(s, 1);
  return true;
}

static json_t *scan_value(struct scan *s) {
  const size_t flags = JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK;
  json_error_t end;
  (void)scan_takes(s, 0);
  const char *text = (const char *)s->left.data;
  json_t *value = json_loadb(text, s->left.len, flags, &end);
  if (!value) value = json_loadb(text, s->left.len, flags | JSON_DECODE_INT_AS_REAL, &end);
  if (value) scan_skip(s, (size_t)end.position);
  s->failed |= !value;
  return value;
}

/* Returns the name of an object's next field, or NULL after the last. */
static json_t *scan_name(struct scan *s) {
  return s->failed || scan_takes(s, '}') ? nullptr : scan_value(s);
}

static bool name_is(const json_t *name, const char *text) {
  return strcasecmp(json_string_value(name), text) == 0;
}

/* Takes over `name` and `value`. A null leaves an earlier string in place. */
static void field_set(struct scan *s, json_t *object, json_t *name, json_t *value) {
  const char *key = json_string_value(name);
  if (!json_is_null(value) || !json_is_string(json_object_get(object, key))) {
    json_object_del(object, key);
    s->failed |= json_object_set_new(object, key, value) < 0;
  }
  json_decref(name);
}

/* `earlier` holds the statements of the policy's previous lists, and gets the new ones. */
static json_t *scan_statements(struct scan *s, json_t *earlier) {
  json_t *list = json_array(), *name;
  for (size_t i = 0; !s->failed && !scan_takes(s, ']'); i++) {
    if (i == json_array_size(earlier)) json_array_append_new(earlier, json_object());
    const bool is_object = scan_takes(s, '{');
    json_t *statement = is_object ? json_incref(json_array_get(earlier, i)) : scan_value(s);
    while (is_object && (name = scan_name(s))) field_set(s, statement, name, scan_value(s));
    s->failed |= json_array_append_new(list, statement) < 0;
  }
  return list;
}

static json_t *scan_policy_field(struct scan *s, const json_t *name, json_t *earlier) {
  if (!name_is(name, "Statement")) return scan_value(s);
  json_t *list = scan_takes(s, '[') ? scan_statements(s, earlier) : scan_value(s);
  if (json_array_size(list) == 0) json_array_clear(earlier);
  return list;
}

static json_t *scan_inline_policy(struct scan *s) {
  json_t *policy = json_object(), *earlier = json_array(), *name;
  while ((name = scan_name(s))) field_set(s, policy, name, scan_policy_field(s, name, earlier));
  json_decref(earlier);
  return policy;
}

static json_t *scan_top(struct scan *s) {
  if (!scan_takes(s, '{')) return scan_value(s);
  json_t *top = json_object(), *earlier = json_array(), *name;
  while ((name = scan_name(s))) {
    const bool nests =
        (name_is(name, "policy") || name_is(name, "newPolicy")) && scan_takes(s, '{');
    field_set(s, top, name, nests ? scan_inline_policy(s) : scan_policy_field(s, name, earlier));
  }
  json_decref(earlier);
  if (s->failed) json_decref(TAKE(top));
  return top;
}

static json_t *load_utf8(struct slice text, json_error_t *ret_why) {
  json_error_t why;
  json_t *checked = json_loadb((const char *)text.data, text.len,
                               JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL, &why);
  if (!checked) {
    *ret_why = why;
    return nullptr;
  }
  json_decref(checked);
  return scan_top(&(struct scan){text});
}

json_t *minio_json_load(struct slice text, json_error_t *ret_why) {
  const struct slice replacement = SLICE_LIT("\xEF\xBF\xBD");
  *ret_why = (json_error_t){.line = 1, .text = "out of memory"};
  if (utf8_valid(text)) return load_utf8(text, ret_why);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = text.len * replacement.len};
  for (struct scan s = {text}; s.left.len > 0;) {
    const unsigned len = utf8_sequence(s.left);
    put_bytes(&w, len ? slice_of(s.left.data, len) : replacement);
    scan_skip(&s, MAX(len, 1u));
  }
  return w.failed ? nullptr : load_utf8(slice_of(w.data, w.len), ret_why);
}
