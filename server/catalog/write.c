/* write.c: see write.h. libyaml's emitter quotes and escapes what YAML's syntax needs. */
#include "server/catalog/write.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "config/base/err.h"
#include "server/catalog/retired.h"

#define FLOW_BYTES_MAX 72 /* A list of texts stands in one line if it is no longer. */

struct writer {
  yaml_emitter_t emitter;
  bool secrets, one_line, failed;
};

static int output(void *arg, unsigned char *bytes, size_t len) {
  struct byte_writer *w = arg;
  put_bytes(w, slice_of(bytes, len));
  return !w->failed;
}

static void emit(struct writer *w, int initialized, yaml_event_t *event) {
  if (initialized && w->failed) yaml_event_delete(event);
  w->failed = w->failed || !initialized || !yaml_emitter_emit(&w->emitter, event);
}

static void emit_scalar(struct writer *w, const char *text, yaml_scalar_style_t style) {
  yaml_event_t e;
  emit(w,
       yaml_scalar_event_initialize(&e, nullptr, nullptr, (const uint8_t *)text, -1, 1, 1, style),
       &e);
}

/* Returns whether some reader of YAML would take the bare text for a number, time or keyword. */
static bool text_is_ambiguous(const char *text) {
  static const char *const words[] = {"",    "~", "null", "true", "false", "yes",  "no", "on",
                                      "off", "y", "n",    "<<",   ".inf",  ".nan", "="};
  for (size_t i = 0; i < ARRAY_LEN(words); i++)
    if (strcasecmp(text, words[i]) == 0) return true;
  const bool radix = text[0] == '0' && text[1] && strchr("xob", text[1]);
  const char *rest = radix ? text + 2 : text;
  return strchr("0123456789+-.", text[0]) &&
         !rest[strspn(rest, radix ? "0123456789abcdefABCDEF_" : "0123456789+-._:eETZ ")];
}

static void emit_text(struct writer *w, const char *text) {
  const bool quoted = text_is_ambiguous(text) || catalog_is_variable(text) || strchr(text, '\n');
  emit_scalar(w, text, quoted ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE);
}

static void emit_mapping(struct writer *w, bool begins) {
  yaml_event_t e;
  const yaml_mapping_style_t style =
      w->one_line ? YAML_FLOW_MAPPING_STYLE : YAML_BLOCK_MAPPING_STYLE;
  emit(w,
       begins ? yaml_mapping_start_event_initialize(&e, nullptr, nullptr, 1, style)
              : yaml_mapping_end_event_initialize(&e),
       &e);
}

static void write_value(struct writer *w, const struct catalog_shape *shape, const json_t *value);

static void write_list(struct writer *w, const struct catalog_shape *shape, const json_t *list) {
  yaml_event_t e;
  size_t i, bytes = 0;
  const json_t *item;
  json_array_foreach(list, i, item) {
    bytes += json_is_string(item) ? json_string_length(item) + 2 : FLOW_BYTES_MAX + 1;
  }
  const yaml_sequence_style_t style =
      w->one_line || bytes <= FLOW_BYTES_MAX ? YAML_FLOW_SEQUENCE_STYLE : YAML_BLOCK_SEQUENCE_STYLE;
  emit(w, yaml_sequence_start_event_initialize(&e, nullptr, nullptr, 1, style), &e);
  json_array_foreach(list, i, item) write_value(w, shape, item);
  emit(w, yaml_sequence_end_event_initialize(&e), &e);
}

static void write_member(struct writer *w, const struct catalog_shape *shape, const json_t *object,
                         const char *name) {
  const json_t *value = json_object_get(object, name);
  if (!value || (shape && shape->secret && !w->secrets)) return;
  emit_text(w, name);
  write_value(w, shape, value);
}

/* A policy's members get the order in which people read them, and all others that of the names. */
static void write_table(struct writer *w, const struct catalog_shape *shape, const json_t *object) {
  static const char *const first[] = {"dialect",   "Version",   "Id",           "Sid",
                                      "Effect",    "Principal", "NotPrincipal", "Action",
                                      "NotAction", "Resource",  "NotResource"};
  const bool table = shape && shape->kind == CATALOG_TABLE;
  const size_t first_count = table ? 0 : ARRAY_LEN(first);
  const char **keys = catalog_sorted_keys(object);
  w->failed = w->failed || !keys;
  for (size_t i = 0; i < first_count; i++) write_member(w, nullptr, object, first[i]);
  for (const char **key = keys; key && *key; key++) {
    bool done = false;
    for (size_t i = 0; i < first_count; i++) done = done || strcmp(*key, first[i]) == 0;
    if (!done) write_member(w, table ? shape->of : nullptr, object, *key);
  }
  free(keys);
}

static void write_object(struct writer *w, const struct catalog_shape *shape,
                         const json_t *object) {
  emit_mapping(w, true);
  if (shape && shape->kind == CATALOG_RECORD)
    for (const struct catalog_shape *f = shape->of; f->name; f++)
      write_member(w, f, object, f->name);
  else
    write_table(w, shape, object);
  emit_mapping(w, false);
}

static void write_literal(struct writer *w, const json_t *value) {
  char text[40] = "";
  const size_t flags = JSON_ENCODE_ANY | JSON_REAL_PRECISION(15);
  json_dumpb(value, text, sizeof text - 1, flags);
  if (json_is_real(value) && strtod(text, nullptr) != json_real_value(value))
    json_dumpb(value, text, sizeof text - 1, JSON_ENCODE_ANY);
  emit_scalar(w, text, YAML_PLAIN_SCALAR_STYLE);
}

/* `shape` is NULL within a policy. */
static void write_value(struct writer *w, const struct catalog_shape *shape, const json_t *value) {
  char size[CATALOG_SIZE_BYTES];
  if (json_is_array(value))
    write_list(w, shape, value);
  else if (json_is_object(value))
    write_object(w, shape, value);
  else if (json_is_string(value))
    emit_text(w, json_string_value(value));
  else if (shape && shape->kind == CATALOG_SIZE)
    emit_scalar(w, catalog_size_text(value, size), YAML_PLAIN_SCALAR_STYLE);
  else
    write_literal(w, value);
}

/* Writes one document: the value, or with a `name` a mapping of that member alone. */
static int write_document(struct writer *w, const struct catalog_shape *shape, const json_t *value,
                          const char *name, struct byte_writer *out) {
  yaml_event_t e;
  if (!yaml_emitter_initialize(&w->emitter)) return -ENOMEM;
  yaml_emitter_set_output(&w->emitter, output, out);
  yaml_emitter_set_unicode(&w->emitter, 1);
  yaml_emitter_set_width(&w->emitter, -1);
  emit(w, yaml_stream_start_event_initialize(&e, YAML_UTF8_ENCODING), &e);
  emit(w, yaml_document_start_event_initialize(&e, nullptr, nullptr, nullptr, 1), &e);
  if (name) {
    emit_mapping(w, true);
    write_member(w, shape, value, name);
    emit_mapping(w, false);
  } else {
    write_value(w, shape, value);
  }
  emit(w, yaml_document_end_event_initialize(&e, 1), &e);
  emit(w, yaml_stream_end_event_initialize(&e), &e);
  yaml_emitter_delete(&w->emitter);
  return out->failed ? ERR_TOO_LARGE : w->failed ? -ENOMEM : 0;
}

/* Each section is emitted by itself, so that an empty line can stand between them. The buckets
 * come last, so that a script can append one. */
int catalog_write(const json_t *catalog, bool secrets, struct byte_writer *w) {
  static const char *const order[] = {"policies",      "groups",        "users", CATALOG_REMOVED,
                                      CATALOG_RETIRED, CATALOG_REVOKED, "keys",  "buckets"};
  int err = 0;
  for (size_t i = 0; err == 0 && i < ARRAY_LEN(order); i++) {
    const struct catalog_shape *s = catalog_field(&catalog_shape, order[i]);
    if (!json_object_get(catalog, s->name)) continue;
    if (i > 0) put_u8(w, '\n');
    err = write_document(&(struct writer){.secrets = secrets}, s, catalog, s->name, w);
  }
  return err;
}

json_t *catalog_value_words(const struct catalog_shape *field, const json_t *value) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CATALOG_BYTES_MAX};
  if (field->secret) return json_string("(secret)");
  if (write_document(&(struct writer){.one_line = true}, field, value, nullptr, &text) < 0)
    return nullptr;
  const uint8_t *end = memchr(text.data, '\n', text.len);
  return json_stringn((const char *)text.data, end ? (size_t)(end - text.data) : text.len);
}
