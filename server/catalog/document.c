/* document.c: see document.h. */
#include "server/catalog/document.h"

#include <stdlib.h>
#include <strings.h>

#define FIELDS_MAX 16 /* of an object outside conditions; it bounds the search for duplicates */

/* MinIO matches field names by Unicode case folding, so any name outside ASCII is suspect. */
static bool names_are_distinct(const json_t *object) {
  const char *name, *other;
  const json_t *value, *other_value;
  if (json_object_size(object) > FIELDS_MAX) return false;
  json_object_foreach((json_t *)object, name, value) {
    for (const char *c = name; *c; c++)
      if ((uint8_t)*c >= 0x80) return false;
    json_object_foreach((json_t *)object, other, other_value) {
      if (other != name && strcasecmp(other, name) == 0) return false;
    }
  }
  return true;
}

/* Returns whether `fits` holds for the value, or for each item if it is a list. */
static bool each_item(const json_t *value, bool (*fits)(const json_t *item)) {
  for (size_t i = 0; i < json_array_size(value); i++)
    if (!fits(json_array_get(value, i))) return false;
  return json_is_array(value) || fits(value);
}

static bool each_member(const json_t *object, bool (*fits)(const json_t *item)) {
  const char *name;
  const json_t *value;
  json_object_foreach((json_t *)object, name, value) {
    if (!each_item(value, fits)) return false;
  }
  return json_is_object(object);
}

static bool is_text(const json_t *value) {
  return json_is_string(value) || json_is_null(value);
}

static bool is_scalar(const json_t *value) {
  return !json_is_object(value) && !json_is_array(value);
}

static bool operator_fits(const json_t *keys) {
  return each_member(keys, is_scalar);
}

/* parse.c reads numbers and booleans only in a condition. */
static bool statement_fits(const json_t *statement) {
  const char *name;
  const json_t *value;
  json_object_foreach((json_t *)statement, name, value) {
    const bool fits = !json_is_object(value) ? each_item(value, is_text)
                      : strcasecmp(name, "Condition") == 0
                          ? each_member(value, operator_fits)
                          : each_member(value, is_text) && names_are_distinct(value);
    if (!fits) return false;
  }
  return is_text(statement) || (json_is_object(statement) && names_are_distinct(statement));
}

static bool fits_yaml(const json_t *document) {
  return !json_object_get(document, "dialect") && !json_object_get(document, "document") &&
         names_are_distinct(document) && each_member(document, statement_fits);
}

/* Removes the white space between tokens. Unlike jansson, it keeps repeated fields. */
static json_t *compact_string(struct slice text) {
  char *out = malloc(text.len + 1);
  size_t len = 0;
  bool quoted = false, escaped = false;
  if (!out) return nullptr;
  for (size_t i = 0; i < text.len; i++) {
    const char c = (char)text.data[i];
    if (quoted || !strchr(" \t\r\n", c)) out[len++] = c;
    if (c == '"' && !escaped) quoted = !quoted;
    escaped = c == '\\' && !escaped;
  }
  json_t *string = json_stringn(out, len);
  free(out);
  return string;
}

json_t *catalog_document_of(struct slice text) {
  json_auto_t *document =
      json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES, nullptr);
  return fits_yaml(document) ? TAKE(document) : compact_string(text);
}

bool catalog_is_document(const json_t *value) {
  return json_is_object(value) || (json_is_string(value) && json_string_value(value)[0] == '{');
}

/* The text is normalized as the directory stores it, or every plan would show a change. */
json_t *catalog_policy_entry(struct slice text, enum dialect dialect) {
  json_auto_t *loaded =
      json_loadb((const char *)text.data, text.len, JSON_DISABLE_EOF_CHECK, nullptr);
  json_object_del(loaded, "dialect");
  char *stored = loaded ? json_dumps(loaded, JSON_COMPACT) : nullptr;
  json_t *entry = catalog_document_of(stored ? slice_str(stored) : text);
  free(stored);
  if (json_is_string(entry)) entry = json_pack("{s:o}", "document", entry);
  if (dialect != DIALECT_UNSET &&
      json_object_set_new(entry, "dialect", json_string(dialect_name(dialect))) < 0)
    json_decref(TAKE(entry));
  return entry;
}

json_t *catalog_policy_document(const json_t *entry) {
  json_auto_t *fields = json_copy((json_t *)entry);
  json_t *nested = json_object_get(entry, "document");
  json_object_del(fields, "dialect");
  return nested && json_object_size(fields) == 1 ? json_incref(nested) : TAKE(fields);
}

enum dialect catalog_dialect(const json_t *entry) {
  enum dialect dialect;
  const int err = dialect_parse(slice_str(text_of(entry, "dialect")), &dialect);
  return err < 0 ? DIALECT_UNSET : dialect;
}
