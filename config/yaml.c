/* yaml.c: reads a YAML document into the raw values that the schema names.
 *
 * libyaml's yaml_parser_load makes a tree whose nodes keep their lines. The tree is
 * walked along the schema, at most four levels deep, so an alias that contains itself ends as a
 * value of the wrong type. */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <yaml.h>

#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/schema.h"
#include "config/yaml/text.h"

#define YAML_ANCHORS_MAX 64

static const char *node_kind(const yaml_node_t *n) {
  return n->type == YAML_MAPPING_NODE    ? "a mapping"
         : n->type == YAML_SEQUENCE_NODE ? "a list"
                                         : "a value";
}

static int node_line(const yaml_node_t *n) {
  return (int)n->start_mark.line + 1;
}

struct walk {
  struct raw *raw;
  yaml_document_t *doc;
};

/* Refuses an unknown name and lists the known ones, to help with a typo. */
static int refuse_unknown(struct walk *w, const struct place *p) {
  char known[800] = "";
  size_t len = 0;
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(p->section, i)) != nullptr && len < sizeof known; i++) {
    len += (size_t)snprintf(known + len, sizeof known - len, "%s%s", i ? ", " : "", f->name);
  }
  for (unsigned s = 0; p->section == SECTION_TOP && s < SECTION_COUNT && len < sizeof known; s++) {
    if (s == SECTION_TOP || schema_sections[s].parent != SECTION_TOP) continue;
    len += (size_t)snprintf(known + len, sizeof known - len, ", %s", schema_sections[s].name);
  }
  return schema_refuse(w->raw, p, "unknown field (known: %s)", known);
}

static int refuse_no_mapping(struct walk *w, const struct place *p, const yaml_node_t *node) {
  const uint8_t *text = node->type == YAML_SCALAR_NODE ? node->data.scalar.value : nullptr;
  const bool hint = text && yaml_text_lacks_blank(text, text + node->data.scalar.length);
  return schema_refuse(w->raw, p, "must be a mapping, not %s%s", node_kind(node),
                       hint ? " (a blank must follow the colon)" : "");
}

bool field_names_file(const struct field *f) {
  return f->type == FIELD_SECRET_FILE || (f->type == FIELD_PATH && strstr(f->name, "file"));
}

/* An absolute folder keeps its symbolic links, so that the path follows them when they change. */
static void path_complete(const char *file, struct raw_value *value) {
  char folder[PATH_MAX], whole[2 * PATH_MAX];
  if (!file || !value->text[0] || value->text[0] == '/') return;
  snprintf(whole, sizeof whole, "%s", file);
  const char *given = dirname(whole);
  if (value_clean_path(given, folder) < 0 && !realpath(given, folder)) return;
  snprintf(whole, sizeof whole, "%s/%s", folder, value->text);
  raw_set(value, slice_str(whole), value->line, nullptr);
}

static int set_scalar(struct walk *w, const struct field *f, struct place p,
                      const yaml_node_t *node, struct raw_value *value) {
  char range[SCHEMA_RANGE_BYTES_MAX];
  schema_range(f, range);
  p.field = f->name;
  p.line = node_line(node);
  if (node->type != YAML_SCALAR_NODE) {
    return schema_refuse(w->raw, &p, "must be a value (%s), not %s", range, node_kind(node));
  }
  const char *text = (const char *)node->data.scalar.value;
  size_t len = node->data.scalar.length;
  if (strlen(text) != len) return schema_refuse(w->raw, &p, "holds a NUL byte (%s)", range);
  raw_set(value, field_trim(f, slice_of(text, len)), p.line, nullptr);
  if (field_names_file(f)) path_complete(w->raw->file, value);
  return 0;
}

/* Joins a list into the text that a variable would hold. Each item is checked here, where its line
 * is known. */
static int set_networks(struct walk *w, const struct field *f, struct place p,
                        const yaml_node_t *node, struct raw_value *value) {
  if (node->type != YAML_SEQUENCE_NODE) return set_scalar(w, f, p, node, value);
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = 2 * (size_t)CONFIG_FILE_BYTES_MAX};
  put_u8(&text, '[');
  for (yaml_node_item_t *it = node->data.sequence.items.start;
       it < node->data.sequence.items.top && !text.failed; it++) {
    struct ip_nets checked;
    int err = set_scalar(w, f, p, yaml_document_get_node(w->doc, *it), value);
    p.line = value->line;
    if (err == 0) err = networks_parse(w->raw, f, &p, value->text, &checked);
    if (err < 0) return err;
    put_bytes(&text, slice_str(value->text));
    put_u8(&text, ',');
  }
  put_u8(&text, ']');
  if (text.failed) return schema_refuse(w->raw, &p, "is too long");
  raw_set(value, slice_of(text.data, text.len), node_line(node), nullptr);
  return 0;
}

/* Joins a list into the text that a variable would hold. */
static int set_words(struct walk *w, const struct field *f, struct place p, const yaml_node_t *node,
                     struct raw_value *value) {
  if (node->type != YAML_SEQUENCE_NODE) return set_scalar(w, f, p, node, value);
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = CONFIG_FILE_BYTES_MAX};
  for (yaml_node_item_t *it = node->data.sequence.items.start;
       it < node->data.sequence.items.top && !text.failed; it++) {
    int err = set_scalar(w, f, p, yaml_document_get_node(w->doc, *it), value);
    if (err < 0) return err;
    if (text.len > 0) put_u8(&text, ',');
    put_bytes(&text, slice_str(value->text));
  }
  if (text.failed) return schema_refuse(w->raw, &p, "is too long");
  raw_set(value, slice_of(text.len ? text.data : nullptr, text.len), node_line(node), nullptr);
  return 0;
}

/* Reads the fields of one mapping. The node of a list field goes to *ret_list for the caller to
 * read. `seen` holds the line of each field found. */
static int read_mapping(struct walk *w, struct place p, const yaml_node_t *node,
                        struct raw_item *item, const yaml_node_t **ret_list) {
  int seen[SCHEMA_SECTION_FIELDS_MAX] = {0};
  for (yaml_node_pair_t *pair = node->data.mapping.pairs.start; pair < node->data.mapping.pairs.top;
       pair++) {
    const yaml_node_t *key = yaml_document_get_node(w->doc, pair->key);
    const yaml_node_t *value = yaml_document_get_node(w->doc, pair->value);
    p.line = node_line(key);
    p.field = nullptr;
    if (key->type != YAML_SCALAR_NODE) {
      return schema_refuse(w->raw, &p, "a field's name must be a word, not %s", node_kind(key));
    }
    p.field = (const char *)key->data.scalar.value;
    int at = schema_field_find(p.section, p.field, key->data.scalar.length);
    if (at < 0 && schema_field_is_removed(p.section, p.field)) continue;
    if (at < 0) return refuse_unknown(w, &p);
    if (seen[at]) return schema_refuse(w->raw, &p, "given twice (first in line %d)", seen[at]);
    seen[at] = p.line;
    const struct field *f = schema_field_at(p.section, (unsigned)at);
    if (f->type == FIELD_LIST) {
      if (value->type != YAML_SEQUENCE_NODE) {
        return schema_refuse(w->raw, &p, "must be a list (of %u to %u), not %s", (unsigned)f->min,
                             (unsigned)f->max, node_kind(value));
      }
      *ret_list = value;
      continue;
    }
    int err = f->type == FIELD_NETWORKS ? set_networks(w, f, p, value, &item->values[at])
              : f->type == FIELD_WORDS  ? set_words(w, f, p, value, &item->values[at])
                                        : set_scalar(w, f, p, value, &item->values[at]);
    if (err < 0) return err;
  }
  return 0;
}

static size_t item_count(const yaml_node_t *sequence) {
  return (size_t)(sequence->data.sequence.items.top - sequence->data.sequence.items.start);
}

/* Appends the sequence's next item: a mapping, or a scalar as shorthand for one of its fields. */
static int read_item(struct walk *w, struct place p, const yaml_node_t *sequence,
                     struct raw_list *list, const yaml_node_t **ret_list) {
  const char *shorthand = schema_sections[p.section].shorthand;
  const yaml_node_t *node =
      yaml_document_get_node(w->doc, sequence->data.sequence.items.start[list->count]);
  p.line = node_line(node);
  struct raw_item *item = raw_list_add(list, p.line);
  if (node->type == YAML_MAPPING_NODE) return read_mapping(w, p, node, item, ret_list);
  if (node->type != YAML_SCALAR_NODE || !shorthand) return refuse_no_mapping(w, &p, node);
  int at = schema_field_find(p.section, shorthand, strlen(shorthand));
  return set_scalar(w, schema_field_at(p.section, (unsigned)at), p, node, &item->values[at]);
}

static int list_begin(struct walk *w, struct place p, const yaml_node_t *node,
                      struct raw_list *list) {
  const struct section_row *row = &schema_sections[p.section];
  p.line = list->line = node_line(node);
  if (node->type != YAML_SEQUENCE_NODE) {
    return schema_refuse(w->raw, &p, "must be a list, not %s", node_kind(node));
  }
  if (item_count(node) > row->items_max) {
    return schema_refuse(w->raw, &p, "%zu is out of range (a list of %d to %u)", item_count(node),
                         row->required ? 1 : 0, row->items_max);
  }
  return 0;
}

/* An item may hold a list of its own, whose items hold none. */
static int read_list(struct walk *w, enum section section, const yaml_node_t *node) {
  struct raw_list *list = &w->raw->lists[section];
  int err = list_begin(w, (struct place){section, -1, -1}, node, list);
  for (int i = 0; err == 0 && (size_t)i < item_count(node); i++) {
    const enum section inner = schema_inner_list(section);
    const yaml_node_t *sub = nullptr, *none = nullptr;
    err = read_item(w, (struct place){section, i, -1}, node, list, &sub);
    if (err < 0 || !sub) continue;
    err = list_begin(w, (struct place){inner, i, -1}, sub, &list->items[i].sub);
    for (int j = 0; err == 0 && (size_t)j < item_count(sub); j++)
      err = read_item(w, (struct place){inner, i, j}, sub, &list->items[i].sub, &none);
  }
  return err;
}

static int read_section(struct walk *w, enum section section, const yaml_node_t *node) {
  struct place p = {section, -1, -1, nullptr, node_line(node), nullptr};
  if (schema_sections[section].is_list) return read_list(w, section, node);
  if (node->type != YAML_MAPPING_NODE) return refuse_no_mapping(w, &p, node);
  const yaml_node_t *list = nullptr;
  w->raw->singles[section].line = p.line;
  int err = read_mapping(w, p, node, &w->raw->singles[section], &list);
  return err == 0 && list ? read_list(w, schema_inner_list(section), list) : err;
}

static int read_root(struct walk *w, const yaml_node_t *root) {
  struct raw_item *top = &w->raw->singles[SECTION_TOP];
  struct place p = {SECTION_TOP, -1, -1, nullptr, node_line(root), nullptr};
  if (root->type != YAML_MAPPING_NODE) {
    return schema_refuse(w->raw, &p, "must be a mapping of sections, not %s", node_kind(root));
  }
  top->line = p.line;
  int seen[SECTION_COUNT] = {0};
  for (yaml_node_pair_t *pair = root->data.mapping.pairs.start; pair < root->data.mapping.pairs.top;
       pair++) {
    const yaml_node_t *key = yaml_document_get_node(w->doc, pair->key);
    const yaml_node_t *value = yaml_document_get_node(w->doc, pair->value);
    p.line = node_line(key);
    p.field = nullptr;
    if (key->type != YAML_SCALAR_NODE) {
      return schema_refuse(w->raw, &p, "a section's name must be a word, not %s", node_kind(key));
    }
    p.field = (const char *)key->data.scalar.value;
    size_t len = key->data.scalar.length;
    int section = schema_section_find(slice_of(p.field, len));
    int field = schema_field_find(SECTION_TOP, p.field, len);
    if (section < 0 && field < 0) return refuse_unknown(w, &p);
    int *line = section >= 0 ? &seen[section] : &seen[SECTION_TOP]; /* the top has one field */
    if (*line) return schema_refuse(w->raw, &p, "given twice (first in line %d)", *line);
    *line = p.line;
    int err = section >= 0 ? read_section(w, (enum section)section, value)
                           : set_scalar(w, schema_field_at(SECTION_TOP, (unsigned)field), p, value,
                                        &top->values[field]);
    if (err < 0) return err;
  }
  return 0;
}

static int refuse_fault(struct raw *raw, int err, const struct yaml_text_fault *fault) {
  struct place p = {SECTION_TOP, -1, -1, nullptr, fault->line, nullptr};
  return err == -ENOMEM ? schema_no_memory(raw) : schema_refuse(raw, &p, "%s", fault->words);
}

static int refuse_yaml(struct raw *raw, const yaml_parser_t *parser, struct slice file) {
  struct yaml_text_fault fault;
  return refuse_fault(raw, yaml_text_explain(parser, file, &fault), &fault);
}

static int read_documents(struct raw *raw, yaml_parser_t *parser, struct slice file) {
  yaml_document_t doc, more;
  if (!yaml_parser_load(parser, &doc)) return refuse_yaml(raw, parser, file);
  const yaml_node_t *root = yaml_document_get_root_node(&doc);
  struct place p = {SECTION_TOP, -1, -1, nullptr, 1, nullptr};
  struct walk w = {raw, &doc};
  int err = root ? read_root(&w, root) : schema_refuse(raw, &p, "the file is empty");
  yaml_document_delete(&doc);
  if (err < 0) return err;

  if (!yaml_parser_load(parser, &more)) return refuse_yaml(raw, parser, file);
  root = yaml_document_get_root_node(&more);
  if (root) {
    p.line = (int)more.start_mark.line + 1;
    err = schema_refuse(raw, &p, "a second YAML document begins here; one is allowed");
  }
  yaml_document_delete(&more);
  return err;
}

int raw_read_yaml(struct raw *raw, const char *text, size_t len) {
  yaml_parser_t parser;
  struct yaml_text_fault fault;
  int err = yaml_text_check(slice_of(text, len), YAML_ANCHORS_MAX, &fault);
  if (err < 0) return refuse_fault(raw, err, &fault);
  if (!yaml_parser_initialize(&parser)) return schema_no_memory(raw);
  yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
  err = read_documents(raw, &parser, slice_of(text, len));
  yaml_parser_delete(&parser);
  return err;
}
