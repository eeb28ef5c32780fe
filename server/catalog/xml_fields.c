/* xml_fields.c: see xml_fields.h. The calls nest as deep as the table in shape.c, and no deeper. */
#include "server/catalog/xml_fields.h"

#include <errno.h>
#include <stdio.h>

#include "server/xml/write.h"

#define PATH_DEPTH_MAX 4
#define NAME_BYTES 48

struct path {
  char names[PATH_DEPTH_MAX][NAME_BYTES];
  unsigned count; /* 0 stands for the parent itself */
};

/* Reads one of a shape's paths, and returns the text of the next or NULL. */
static const char *path_parse(const char *text, struct path *ret) {
  for (ret->count = 0; *text && *text != '|'; text += *text == '/') {
    const size_t len = strcspn(text, "/|");
    assert(ret->count < PATH_DEPTH_MAX);
    snprintf(ret->names[ret->count++], NAME_BYTES, "%.*s", (int)len, text);
    text += len;
  }
  return *text ? text + 1 : nullptr;
}

/* ---- writing ---- */

/* Closes and opens elements until the first `depth` of `to` are the open ones. */
static void path_move(struct byte_writer *w, struct path *open, const struct path *to,
                      unsigned depth) {
  unsigned same = 0;
  while (same < MIN(open->count, depth) && strcmp(open->names[same], to->names[same]) == 0) same++;
  while (open->count > same) xml_close(w, open->names[--open->count]);
  for (; open->count < depth; open->count++) {
    memcpy(open->names[open->count], to->names[open->count], NAME_BYTES);
    xml_open(w, open->names[open->count], nullptr);
  }
}

static struct slice bool_word(const struct catalog_shape *shape, bool value) {
  const char *word = shape->choices ? shape->choices : "false true ";
  if (value) word += strcspn(word, " ") + 1;
  return slice_of(word, strcspn(word, " "));
}

/* `name` is NULL if the value has no element of its own. */
static void item_write(struct byte_writer *w, const struct catalog_shape *shape, const char *name,
                       const json_t *value) {
  const char *key;
  const json_t *text;
  if (shape->kind == CATALOG_RECORD) {
    if (name) xml_open(w, name, nullptr);
    catalog_xml_write_fields(w, shape, value);
    if (name) xml_close(w, name);
  } else if (shape->kind == CATALOG_TABLE) {
    json_object_foreach((json_t *)value, key, text) {
      xml_open(w, name, nullptr);
      xml_text(w, "Key", slice_str(key));
      xml_text(w, "Value", slice_str(json_string_value(text)));
      xml_close(w, name);
    }
  } else if (json_is_integer(value)) {
    xml_u64(w, name, (uint64_t)json_integer_value(value));
  } else {
    xml_text(w, name,
             json_is_string(value) ? slice_str(json_string_value(value))
                                   : bool_word(shape, json_is_true(value)));
  }
}

static void field_write(struct byte_writer *w, struct path *open, const struct catalog_shape *field,
                        const json_t *value) {
  struct path path;
  if (!value || !field->element) return;
  path_parse(field->element, &path);
  const char *name = path.count ? path.names[path.count - 1] : nullptr;
  path_move(w, open, &path, path.count ? path.count - 1 : 0);
  if (!field->list) item_write(w, field, name, value);
  for (size_t i = 0; i < json_array_size(value); i++)
    item_write(w, field, name, json_array_get(value, i));
}

void catalog_xml_write(struct byte_writer *w, const struct catalog_shape *field,
                       const json_t *value) {
  struct path open = {.count = 0};
  field_write(w, &open, field, value);
  path_move(w, &open, &open, 0);
}

void catalog_xml_write_fields(struct byte_writer *w, const struct catalog_shape *record,
                              const json_t *value) {
  struct path open = {.count = 0};
  for (const struct catalog_shape *f = record->of; f->name; f++) {
    char wants[CATALOG_WORDS_BYTES];
    json_auto_t *given = json_incref(json_object_get(value, f->name));
    if (!given && f->usual && f->required) given = catalog_value_of(f, f->usual, wants);
    field_write(w, &open, f, given);
  }
  path_move(w, &open, &open, 0);
}

/* ---- reading ---- */

static json_t *string_of(const struct xml_node *node) {
  const struct slice text = node ? node->text : SLICE_LIT("");
  return json_stringn(text.len ? (const char *)text.data : "", text.len);
}

/* Returns JSON's null for a text that means nothing, which S3 may have stored unread. */
static json_t *item_read(const struct catalog_shape *shape, const struct xml_node *node) {
  const struct slice word = xml_trimmed(node);
  uint64_t number;
  switch (shape->kind) {
    case CATALOG_RECORD:
      return catalog_xml_read_fields(shape, node);
    case CATALOG_BOOL:
      return json_boolean(slice_eq(word, bool_word(shape, true)));
    case CATALOG_NUMBER:
    case CATALOG_SIZE:
      if (xml_number(word, UINT64_MAX, &number) < 0) return json_null();
      return json_integer((json_int_t)MIN(number, CATALOG_NUMBER_MAX));
    case CATALOG_TIME:
      return xml_timestamp(word, &number) < 0 ? json_null() : catalog_time_of(number);
    default:
      return string_of(node);
  }
}

/* Reads the elements from `node` on that have its name. */
static json_t *row_read(const struct catalog_shape *field, const struct xml_node *node,
                        const char *name) {
  json_t *all = field->list ? json_array() : json_object();
  for (; all && node; node = xml_next(node, name)) {
    json_auto_t *key = field->list ? nullptr : string_of(xml_child(node, "Key"));
    int err = field->list ? json_array_append_new(all, item_read(field, node))
                          : json_object_set_new(all, json_string_value(key),
                                                string_of(xml_child(node, "Value")));
    if (err < 0) json_decref(TAKE(all));
  }
  return all;
}

int catalog_xml_read(json_t *object, const struct catalog_shape *field,
                     const struct xml_node *parent) {
  const struct xml_node *node = nullptr;
  struct path path = {.count = 0};
  for (const char *next = field->element; next && !node;) {
    next = path_parse(next, &path);
    node = parent;
    for (unsigned i = 0; node && i < path.count; i++) node = xml_child(node, path.names[i]);
  }
  if (!node) return 0;
  const bool row = path.count > 0 && (field->list || field->kind == CATALOG_TABLE);
  json_t *value = row ? row_read(field, node, path.names[path.count - 1]) : item_read(field, node);
  if (value && (json_is_null(value) || catalog_value_is_usual(field, value))) {
    json_decref(value);
    return 0;
  }
  return json_object_set_new(object, field->name, value) < 0 ? -ENOMEM : 0;
}

json_t *catalog_xml_read_fields(const struct catalog_shape *record, const struct xml_node *node) {
  json_t *value = json_object();
  for (const struct catalog_shape *f = record->of; value && f->name; f++)
    if (catalog_xml_read(value, f, node) < 0) json_decref(TAKE(value));
  return value;
}
