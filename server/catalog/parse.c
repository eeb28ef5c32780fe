/* parse.c: see parse.h.
 *
 *   text -> libyaml's tree -> a walk along the table in shape.c -> entry.c settles each entry
 *
 * A walk returns a new value, or NULL after it has noted a problem. An alias may contain itself or
 * multiply its content, so every node is charged to a budget, and the depth is limited. */
#include "server/catalog/parse.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/text.h"
#include "config/key_policy.h"
#include "config/trim.h"
#include "config/yaml/text.h"
#include "server/catalog/entry.h"
#include "server/catalog/shape.h"
#include "server/identity/users_record.h"
#include "server/xml/write.h"

#define ANCHORS_MAX 4096
#define NODE_BYTES 64 /* what a node costs beside its text */
#define LINES_DEPTH_MAX 3

struct reader {
  yaml_document_t *doc;
  const struct catalog_secrets *secrets;
  struct catalog_parsed *out;
  json_t *named; /* the node of out->named that `where` leads to */
  char where[512];
  unsigned depth, faults;
  size_t budget;
  bool stopped;
};

static int node_line(const yaml_node_t *node) {
  return (int)node->start_mark.line + 1;
}

/* Returns NULL unless the node is a scalar. */
static const char *node_text(const yaml_node_t *node) {
  return node->type == YAML_SCALAR_NODE ? (const char *)node->data.scalar.value : nullptr;
}

static bool node_is_plain(const yaml_node_t *node) {
  return node_text(node) && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
}

static bool node_is_block(const yaml_node_t *node) {
  return node_text(node) && (node->data.scalar.style == YAML_LITERAL_SCALAR_STYLE ||
                             node->data.scalar.style == YAML_FOLDED_SCALAR_STYLE);
}

static bool node_is_null(const yaml_node_t *node) {
  const char *text = node_text(node);
  return node_is_plain(node) && (!text[0] || !strcmp(text, "~") || !strcasecmp(text, "null"));
}

static _printf_(3, 4) json_t *refuse(struct reader *r, const yaml_node_t *node, const char *fmt,
                                     ...) {
  char cause[2 * CATALOG_WORDS_BYTES];
  va_list args;
  va_start(args, fmt);
  vsnprintf(cause, sizeof cause, fmt, args);
  va_end(args);
  if (!r->stopped) catalog_problem_add(r->out->problems, r->where, node_line(node), cause);
  r->stopped = r->stopped || ++r->faults >= CATALOG_PROBLEMS_MAX;
  return nullptr;
}

static json_t *refuse_kind(struct reader *r, const yaml_node_t *node, const char *wanted) {
  const char *text = node_text(node);
  const bool glued =
      text && yaml_text_lacks_blank((const uint8_t *)text, (const uint8_t *)text + strlen(text));
  return refuse(r, node, "must be %s, not %s%s", wanted,
                node->type == YAML_MAPPING_NODE    ? "a mapping"
                : node->type == YAML_SEQUENCE_NODE ? "a list"
                : node_is_null(node)               ? "empty"
                                                   : "a single value",
                glued ? " (a blank must follow the colon)" : "");
}

/* Passes on a value that has just been allocated. */
static json_t *made(struct reader *r, const yaml_node_t *node, json_t *value) {
  return value ? value : refuse(r, node, "out of memory");
}

/* Returns false if the walk must not enter the node. */
static bool charge(struct reader *r, const yaml_node_t *node) {
  const size_t len = node_text(node) ? node->data.scalar.length : 0;
  if (r->depth > YAML_DEPTH_MAX || NODE_BYTES + len > r->budget) {
    refuse(r, node, "an alias contains itself, or the aliases repeat too much");
    r->stopped = true;
  }
  if (r->stopped) return false;
  r->budget -= NODE_BYTES + len;
  if (len == 0 || strlen(node_text(node)) == len) return true;
  refuse(r, node, "holds a NUL byte");
  return false;
}

/* Adds a name to the path, and returns what where_leave needs. */
static size_t where_enter(struct reader *r, const char *name, size_t name_len,
                          const yaml_node_t *key) {
  const size_t len = strlen(r->where);
  const int shown = (int)MIN(name_len, (size_t)CONFIG_ACCESS_KEY_BYTES_MAX);
  snprintf(r->where + len, sizeof r->where - len, "%s%.*s", len ? "." : "", shown, name);
  if (++r->depth <= LINES_DEPTH_MAX)
    json_object_set_new(r->out->lines, r->where, json_integer(node_line(key)));
  return len;
}

static void where_leave(struct reader *r, size_t len) {
  r->where[len] = 0;
  r->depth--;
}

/* ---- mappings ---- */

/* `members` maps each name of a mapping to the numbers of its two nodes. */
static const yaml_node_t *member_node(const struct reader *r, const json_t *member, bool key) {
  const uint64_t both = (uint64_t)json_integer_value(member);
  return yaml_document_get_node(r->doc, (int)(uint32_t)(key ? both >> 32 : both));
}

static void members_add(struct reader *r, const yaml_node_t *node, json_t *members, bool merged);

/* `<<: *other` brings the members of other mappings, as far as they are not given. */
static void members_merge(struct reader *r, const yaml_node_t *node, json_t *members) {
  r->depth++;
  if (node->type != YAML_SEQUENCE_NODE) {
    members_add(r, node, members, true);
  } else {
    for (yaml_node_item_t *it = node->data.sequence.items.start; it < node->data.sequence.items.top;
         it++)
      members_add(r, yaml_document_get_node(r->doc, *it), members, true);
  }
  r->depth--;
}

static void members_add(struct reader *r, const yaml_node_t *node, json_t *members, bool merged) {
  const yaml_node_t *merge = nullptr;
  if (!charge(r, node) || node_is_null(node)) return;
  if (node->type != YAML_MAPPING_NODE) {
    refuse_kind(r, node, "a mapping of `name: value`");
    return;
  }
  for (yaml_node_pair_t *pair = node->data.mapping.pairs.start;
       !r->stopped && pair < node->data.mapping.pairs.top; pair++) {
    const yaml_node_t *key = yaml_document_get_node(r->doc, pair->key);
    const char *name = node_text(key);
    if (!charge(r, key)) continue;
    const json_t *first = name ? json_object_get(members, name) : nullptr;
    const json_int_t both = (json_int_t)pair->key << 32 | pair->value;
    if (!name)
      refuse_kind(r, key, "a name");
    else if (node_is_plain(key) && strcmp(name, "<<") == 0 && !merge)
      merge = yaml_document_get_node(r->doc, pair->value);
    else if (first && !merged)
      refuse(r, key, "`%.128s` is given twice (first in line %d)", name,
             node_line(member_node(r, first, true)));
    else if (!first && json_object_set_new(members, name, json_integer(both)) < 0)
      refuse(r, key, "a name is not UTF-8, or memory is short");
  }
  if (merge) members_merge(r, merge, members);
}

static json_t *members_of(struct reader *r, const yaml_node_t *node) {
  json_t *members = made(r, node, json_object());
  if (members) members_add(r, node, members, false);
  return members;
}

static void put(struct reader *r, const yaml_node_t *node, json_t *into, const char *name,
                json_t *value) {
  if (value && (name ? json_object_set_new(into, name, value) : json_array_append_new(into, value)))
    made(r, node, nullptr);
}

/* ---- policies ---- */

/* A bare number or truth value keeps its type, as it has in JSON, but only in a condition. */
static json_t *read_free(struct reader *r, const yaml_node_t *node, bool typed) {
  const char *name, *text = node_text(node);
  json_t *member, *value;
  if (!charge(r, node)) return nullptr;
  if (text) {
    value = typed && node_is_plain(node) ? json_loads(text, JSON_DECODE_ANY, nullptr) : nullptr;
    return value ? value : made(r, node, node_is_null(node) ? json_null() : json_string(text));
  }
  r->depth++;
  if (node->type == YAML_SEQUENCE_NODE) {
    value = made(r, node, json_array());
    for (yaml_node_item_t *it = node->data.sequence.items.start; it < node->data.sequence.items.top;
         it++)
      put(r, node, value, nullptr, read_free(r, yaml_document_get_node(r->doc, *it), typed));
  } else {
    json_auto_t *members = members_of(r, node);
    value = made(r, node, json_object());
    json_object_foreach(members, name, member) {
      const bool condition = typed || strcasecmp(name, "Condition") == 0;
      put(r, node, value, name, read_free(r, member_node(r, member, false), condition));
    }
  }
  r->depth--;
  return value;
}

/* The dialect minio accepts some JSON that jansson refuses, such as repeated fields. */
static bool is_minio_policy(const char *text) {
  struct policy *policy = nullptr;
  const char *why;
  const bool valid = policy_parse(slice_str(text), DIALECT_MINIO, &policy, &why) == 0 ||
                     policy_parse_identity(slice_str(text), DIALECT_MINIO, &policy, &why) == 0;
  policy_free(policy);
  return valid;
}

static json_t *read_json_text(struct reader *r, const struct catalog_shape *shape,
                              const yaml_node_t *node) {
  json_error_t error;
  json_auto_t *value = json_loads(node_text(node), JSON_REJECT_DUPLICATES, &error);
  const bool is_entry = shape == catalog_entry_shape(CATALOG_POLICIES);
  if (!is_entry && (value || is_minio_policy(node_text(node))))
    return made(r, node, catalog_document_of(slice_str(node_text(node))));
  return value ? TAKE(value)
               : refuse(r, node, "not JSON: %s, in its line %d", error.text, error.line);
}

/* ---- the walk ---- */

static json_t *read_field(struct reader *r, const struct catalog_shape *shape,
                          const yaml_node_t *node);

static json_t *read_named(struct reader *r, const char *name, const struct catalog_shape *shape,
                          const yaml_node_t *node) {
  json_t *outer = r->named;
  json_auto_t *inner = r->named = made(r, node, json_object());
  put(r, node, outer, name, json_incref(inner));
  json_t *value = read_field(r, shape, node);
  r->named = outer;
  return value;
}

static json_t *read_scalar(struct reader *r, const struct catalog_shape *shape,
                           const yaml_node_t *node) {
  char wants[CATALOG_WORDS_BYTES], policy[KEY_POLICY_BYTES_MAX + 2];
  const char *text = node_is_null(node) ? "" : node_text(node);
  if (!text) return refuse_kind(r, node, "a single value");
  /* Only a file that the operator can edit is refused. An encrypted backup must still restore. */
  if (shape->secret && r->secrets && catalog_is_variable(text) &&
      node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
    return refuse(r, node,
                  "kofn does not expand variables; give the path of a file in secret_key_file");
  if (shape->kind == CATALOG_DOCUMENT) {
    snprintf(policy, sizeof policy, "%s", text);
    key_policy_trim(policy);
    text = policy;
  }
  /* YAML ends a block scalar with a line break, which is no part of a secret or a name. */
  const bool trims = node_is_block(node) && (shape->secret || shape->valid || shape->choices);
  char *line = trims ? strndup(text, trim_line_end(slice_str(text)).len) : nullptr;
  json_t *value = catalog_value_of(shape, line ? line : text, wants);
  free(line);
  if (value) return value;
  if (shape->secret) return refuse(r, node, "must be %s", wants);
  return refuse(r, node, "`%.128s` is not %s", text, wants);
}

static json_t *read_document(struct reader *r, const struct catalog_shape *shape,
                             const yaml_node_t *node) {
  const char *text = node_text(node);
  if (node->type == YAML_MAPPING_NODE) return read_free(r, node, false);
  if (text && slice_starts_with(trim(slice_str(text)), SLICE_LIT("{")))
    return read_json_text(r, shape, node);
  return shape->valid ? read_scalar(r, shape, node)
                      : refuse_kind(r, node, "a policy with Version and Statement");
}

static void refuse_unknown(struct reader *r, const struct catalog_shape *record,
                           const yaml_node_t *key) {
  char known[CATALOG_WORDS_BYTES] = "";
  size_t len = 0;
  for (const struct catalog_shape *f = record->of; f->name && len < sizeof known; f++)
    if (strncmp(f->name, "x-", 2) != 0)
      len += (size_t)snprintf(known + len, sizeof known - len, "%s%s", len ? ", " : "", f->name);
  if (strchr(node_text(key), ':'))
    refuse(r, key, "a blank must follow the colon");
  else if (strstr(node_text(key), "\xc2\xa0"))
    refuse(r, key, "the line has no-break spaces; use blanks");
  else
    refuse(r, key, "unknown field (known: %s)", known);
}

/* An empty value is what a template leaves of an unset variable. A key must not get a random secret
 * or lose its limit by that. Nor may a lifecycle rule lose its filter, or an entry its dialect. */
static void read_member(struct reader *r, const struct catalog_shape *field,
                        const yaml_node_t *node, json_t *record) {
  const bool is_limit = field->kind == CATALOG_DOCUMENT && field->valid;
  if (node_is_null(node) && field->spares)
    refuse(r, node, "is empty, so the rule would delete more; give a value, or leave it out");
  const bool is_dialect = strcmp(field->name, "dialect") == 0;
  if (node_is_null(node) && !field->secret && !is_limit && !is_dialect) return;
  json_t *value = read_named(r, field->name, field, node);
  if (value && field->kind != CATALOG_DOCUMENT && catalog_value_is_usual(field, value))
    json_decref(TAKE(value));
  put(r, node, record, field->name, value);
}

static json_t *read_record(struct reader *r, const struct catalog_shape *shape,
                           const yaml_node_t *node) {
  const unsigned faults = r->faults;
  const bool is_short = shape->shorthand && node_text(node);
  json_auto_t *members = is_short ? nullptr : members_of(r, node);
  json_auto_t *record = made(r, node, json_object());
  const char *name;
  json_t *member;
  if (is_short) read_member(r, shape->of, node, record);
  json_object_foreach(members, name, member) {
    const struct catalog_shape *field = catalog_field(shape, name);
    /* In `{secret_key:abc}` the secret is part of the name, so the path ends at the colon. */
    const size_t len = where_enter(r, name, strcspn(name, ":"), member_node(r, member, true));
    if (field)
      read_member(r, field, member_node(r, member, false), record);
    else if (shape != &catalog_shape || strncmp(name, "x-", 2) != 0) /* a home for anchors */
      refuse_unknown(r, shape, member_node(r, member, true));
    where_leave(r, len);
  }
  for (const struct catalog_shape *f = shape->of; f->name && r->faults == faults; f++)
    if (f->required && !f->usual && !json_object_get(record, f->name))
      refuse(r, node, "`%s` is missing", f->name);
  return r->faults == faults ? TAKE(record) : nullptr;
}

static void settle(struct reader *r, enum catalog_section section, const char *name,
                   const yaml_node_t *key, json_t *entry) {
  struct catalog_fault fault = {nullptr, "out of memory"};
  char where[sizeof r->where + 32];
  if (catalog_entry_settle(section, name, entry, r->secrets, &fault) == 0) return;
  snprintf(where, sizeof where, "%s%s%s", r->where, fault.field ? "." : "",
           fault.field ? fault.field : "");
  const json_t *line = json_object_get(r->out->lines, where);
  catalog_problem_add(r->out->problems, where,
                      line ? (int)json_integer_value(line) : node_line(key), fault.words);
  r->stopped = r->stopped || ++r->faults >= CATALOG_PROBLEMS_MAX;
}

static json_t *read_table(struct reader *r, const struct catalog_shape *shape,
                          const yaml_node_t *node) {
  json_auto_t *members = members_of(r, node);
  json_t *table = made(r, node, json_object()), *member;
  const bool is_section = r->depth == 1 && shape < catalog_shape.of + CATALOG_SECTIONS;
  const char *name;
  json_object_foreach(members, name, member) {
    char wants[CATALOG_WORDS_BYTES];
    const yaml_node_t *key = member_node(r, member, true);
    const unsigned faults = r->faults;
    json_auto_t *checked = catalog_value_of(shape, name, wants);
    if (!checked) refuse(r, key, "`%.128s` is not %s", name, wants);
    const size_t len = where_enter(r, name, strlen(name), key);
    json_t *entry =
        checked ? read_named(r, name, shape->of, member_node(r, member, false)) : nullptr;
    if (entry && is_section && r->faults == faults && !r->stopped)
      settle(r, (enum catalog_section)(shape - catalog_shape.of), name, key, entry);
    put(r, key, table, name, entry);
    where_leave(r, len);
  }
  return table;
}

static json_t *read_item(struct reader *r, const struct catalog_shape *shape,
                         const yaml_node_t *node) {
  if (!charge(r, node)) return nullptr;
  switch (shape->kind) {
    case CATALOG_RECORD:
      return read_record(r, shape, node);
    case CATALOG_TABLE:
      return read_table(r, shape, node);
    case CATALOG_DOCUMENT:
      return read_document(r, shape, node);
    default:
      return read_scalar(r, shape, node);
  }
}

/* One item passes for a list of one. */
static json_t *read_field(struct reader *r, const struct catalog_shape *shape,
                          const yaml_node_t *node) {
  if (!shape->list) return read_item(r, shape, node);
  json_auto_t *list = made(r, node, json_array());
  if (node->type != YAML_SEQUENCE_NODE) {
    put(r, node, list, nullptr, read_item(r, shape, node));
  } else {
    for (yaml_node_item_t *it = node->data.sequence.items.start; it < node->data.sequence.items.top;
         it++)
      put(r, node, list, nullptr, read_item(r, shape, yaml_document_get_node(r->doc, *it)));
  }
  return list && shape->sorted ? made(r, node, catalog_sorted_set(list)) : TAKE(list);
}

/* ---- the file ---- */

static int refuse_text(struct catalog_parsed *out, int err, const struct yaml_text_fault *fault) {
  if (err == ERR_INVALID) catalog_problem_add(out->problems, "", fault->line, fault->words);
  return err;
}

static void read_root(yaml_document_t *doc, size_t text_len, const struct catalog_secrets *secrets,
                      struct catalog_parsed *out) {
  const size_t nodes = (size_t)(doc->nodes.top - doc->nodes.start);
  struct reader r = {doc, secrets, out, out->named};
  const yaml_node_t *root = yaml_document_get_root_node(doc);
  r.budget = 3 * (NODE_BYTES * nodes + text_len) + CATALOG_BYTES_MAX;
  json_auto_t *sections = read_item(&r, &catalog_shape, root);
  out->catalog = sections ? catalog_new() : nullptr;
  if (out->catalog && json_object_update(out->catalog, sections) < 0)
    json_decref(TAKE(out->catalog));
}

/* Empty documents are passed over, such as the one behind a final `---`. */
static int read_documents(yaml_parser_t *parser, struct slice text,
                          const struct catalog_secrets *secrets, struct catalog_parsed *out) {
  struct yaml_text_fault fault;
  unsigned count = 0;
  for (bool more = true; more && count < 2;) {
    yaml_document_t doc;
    if (!yaml_parser_load(parser, &doc))
      return refuse_text(out, yaml_text_explain(parser, text, &fault), &fault);
    const yaml_node_t *root = yaml_document_get_root_node(&doc);
    const bool filled = root && !node_is_null(root);
    more = root;
    if (filled && count++ == 0)
      read_root(&doc, text.len, secrets, out);
    else if (filled)
      catalog_problem_add(out->problems, "", (int)doc.start_mark.line + 1,
                          "a second YAML document begins here; one is allowed");
    yaml_document_delete(&doc);
  }
  if (count == 0) catalog_problem_add(out->problems, "", 1, "the file is empty");
  return json_array_size(out->problems) ? ERR_INVALID : out->catalog ? 0 : -ENOMEM;
}

/* Returns the number in an escape of the form backslash, u and four digits, or 0. */
static unsigned escape_code(const uint8_t *at) {
  uint8_t two[2];
  if (at[0] != '\\' || at[1] != 'u' || hex_decode(slice_of(at + 2, 4), two, 2) < 0) return 0;
  return 256u * two[0] + two[1];
}

/* libyaml knows no surrogate pairs, and refuses some characters or takes them for line breaks. This
 * returns the character at `at` in valid JSON if it is such a one, and else 0. */
static unsigned odd_character(const uint8_t *at, size_t *ret_len) {
  const bool is_pair = (escape_code(at) & 0xfc00) == 0xd800;
  *ret_len = is_pair ? 12 : at[0] == '\\' ? 2 : utf8_sequence(slice_of(at, 4));
  if (is_pair) return 0x10000 + ((escape_code(at) & 0x3ff) << 10) + (escape_code(at + 6) & 0x3ff);
  if (*ret_len != 3) return at[0] == 0x7f || (at[0] == 0xc2 && at[1] < 0xa0) ? at[*ret_len - 1] : 0;
  const unsigned code = (at[0] & 0x0fu) << 12 | (at[1] & 0x3fu) << 6 | (at[2] & 0x3fu);
  return code == 0x2028 || code == 0x2029 || code >= 0xfffe ? code : 0;
}

/* If the text is JSON, this writes it as libyaml needs it, and with the same lines. */
static void json_to_yaml(struct slice text, struct byte_writer *w) {
  text = text_skip_bom(text);
  json_auto_t *valid =
      json_loadb((const char *)text.data, text.len, JSON_DECODE_INT_AS_REAL, nullptr);
  for (size_t i = 0, len, token = 0; valid && i < text.len; i += len) {
    char escape[16];
    const uint8_t c = text.data[i];
    const unsigned code = odd_character(text.data + i, &len);
    if ((c == '\n' || c == '\r') && token < i) { /* A colon must stand in the line of its name. */
      for (token = i; token + 1 < text.len && text.data[token] <= ' ';) token++;
      if (text.data[token] == ':') put_u8(w, ':');
    }
    if (code)
      put_bytes(w, slice_of(escape, (size_t)snprintf(escape, sizeof escape, "\\U%08x", code)));
    else
      put_bytes(
          w, c == '\t' || (c == ':' && i == token) ? SLICE_LIT(" ") : slice_of(text.data + i, len));
  }
}

int catalog_parse(struct slice text, const struct catalog_secrets *secrets,
                  struct catalog_parsed *ret) {
  struct yaml_text_fault fault;
  yaml_parser_t parser;
  *ret = (struct catalog_parsed){nullptr, json_object(), json_array(), json_object()};
  if (!ret->lines || !ret->problems || !ret->named) return -ENOMEM;
  if (!text.data) text = SLICE_LIT("");
  _cleanup_(record_text_free) struct byte_writer yaml = {.max = 16 * text.len};
  json_to_yaml(text, &yaml);
  if (yaml.failed) return -ENOMEM;
  if (yaml.len) text = slice_of(yaml.data, yaml.len);
  int err = yaml_text_check(text, ANCHORS_MAX, &fault);
  if (err < 0) return refuse_text(ret, err, &fault);
  if (!yaml_parser_initialize(&parser)) return -ENOMEM;
  yaml_parser_set_input_string(&parser, text.data, text.len);
  err = read_documents(&parser, text, secrets, ret);
  yaml_parser_delete(&parser);
  if (err < 0) json_decref(TAKE(ret->catalog));
  return err;
}

void catalog_parsed_free(struct catalog_parsed *parsed) {
  json_decref(TAKE(parsed->catalog));
  json_decref(TAKE(parsed->lines));
  json_decref(TAKE(parsed->problems));
  json_decref(TAKE(parsed->named));
}

void catalog_problems_place(json_t *problems, const json_t *lines) {
  json_t *problem;
  size_t i;
  json_array_foreach(problems, i, problem) {
    char where[CATALOG_WORDS_BYTES], *dot;
    snprintf(where, sizeof where, "%s", text_of(problem, "where"));
    while (!json_object_get(lines, where) && (dot = strrchr(where, '.'))) *dot = 0;
    json_object_set_new(problem, "line", json_integer(number_of(lines, where)));
  }
}

json_t *catalog_problem_words(const json_t *problem, const char *file) {
  const char *where = text_of(problem, "where");
  const json_int_t line = json_integer_value(json_object_get(problem, "line"));
  char number[32] = "";
  if (line > 0) snprintf(number, sizeof number, ":%lld", (long long)line);
  return catalog_words("%.300s%s: %s%s%s", file, number, where, where[0] ? ": " : "",
                       text_of(problem, "cause"));
}
