/* tree.c: see tree.h. The schema drives it, so a new field needs nothing here. */
#include "server/managed/tree.h"

#include "config/base/alloc.h"
#include "config/base/next_step.h"
#include "config/util/base64.h"
#include "server/json/member.h"

#define TRAIL_MAX 5 /* the tree, a list, its item, a list in that, and its item */

static bool is_child(enum section child, enum section parent) {
  return child != SECTION_TOP && schema_sections[child].parent == parent;
}

static json_t *member_make(json_t *object, enum section section) {
  const char *name = schema_sections[section].name;
  if (!json_object_get(object, name))
    json_object_set_new(object, name,
                        schema_sections[section].is_list ? json_array() : json_object());
  return json_object_get(object, name);
}

/* ---- from and to YAML ---- */

static json_t *item_of(enum section section, const struct raw_item *from) {
  json_t *item = json_object();
  const struct field *f;
  for (unsigned i = 0; (f = schema_field_at(section, i)); i++)
    if (from->values[i].text) json_object_set_new(item, f->name, json_string(from->values[i].text));
  for (enum section sub = 0; sub < SECTION_COUNT; sub++)
    for (unsigned i = 0; is_child(sub, section) && i < from->sub.count; i++) {
      json_t *child = json_object();
      for (unsigned at = 0; (f = schema_field_at(sub, at)); at++)
        json_object_set_new(child, f->name, json_string(from->sub.items[i].values[at].text));
      json_array_append_new(member_make(item, sub), child);
    }
  return item;
}

json_t *tree_parse(const char *name, struct slice yaml, struct config_error *e) {
  _cleanup_free_ struct raw *raw = xcalloc(1, sizeof *raw);
  raw->file = name;
  raw->error = e;
  json_t *tree = raw_read_yaml(raw, (const char *)yaml.data, yaml.len) == 0
                     ? item_of(SECTION_TOP, &raw->singles[SECTION_TOP])
                     : nullptr;
  for (enum section s = SECTION_TOP + 1; tree && s < SECTION_COUNT; s++) {
    const enum section parent = schema_sections[s].parent;
    json_auto_t *mapping = item_of(s, &raw->singles[s]);
    if (json_object_size(mapping)) json_object_update(member_make(tree, s), mapping);
    for (unsigned i = 0; i < raw->lists[s].count; i++)
      json_array_append_new(
          member_make(parent == SECTION_TOP ? tree : member_make(tree, parent), s),
          item_of(s, &raw->lists[s].items[i]));
  }
  raw_free(raw);
  return tree;
}

json_t *tree_load(const char *path, struct config_error *e) {
  _cleanup_free_ char *text = nullptr;
  size_t len = 0;
  return config_read_text(path, &text, &len, e) < 0 ? nullptr
                                                    : tree_parse(path, slice_of(text, len), e);
}

bool tree_is_managed(const json_t *tree) {
  bool on = false;
  return value_parse_bool(text_of(json_object_get(tree, "cluster"), "managed"), &on) == 0 && on;
}

/* JSON is YAML's flow style, except that YAML takes a few characters only as escapes. */
static void line_print(FILE *out, const char *lead, const char *name, const json_t *value) {
  fprintf(out, "%s%s%s ", lead, name, name[0] ? ":" : "-");
  _cleanup_free_ char *text = alloc_checked(json_dumps(value, JSON_ENCODE_ANY));
  for (const uint8_t *c = (const uint8_t *)text; *c; c++) {
    if (c[0] == 0xc2 && c[1] < 0xa0)
      fprintf(out, "\\x%02x", *++c);
    else if (c[0] == 0xe2 && c[1] == 0x80 && (c[2] | 1) == 0xa9)
      fputs(*(c += 2) == 0xa8 ? "\\L" : "\\P", out);
    else
      fputc(*c, out);
  }
  fputc('\n', out);
}

char *tree_print(json_t *tree) {
  char *text = nullptr;
  size_t len, i;
  const char *section, *name;
  json_t *content, *value;
  FILE *out = alloc_checked(open_memstream(&text, &len));
  json_object_foreach(tree, section, content) {
    if (json_is_string(content)) line_print(out, "", section, content);
    if (json_object_size(content) || json_array_size(content)) fprintf(out, "%s:\n", section);
    json_object_foreach(content, name, value) line_print(out, "  ", name, value);
    json_array_foreach(content, i, value) line_print(out, "  ", "", value);
  }
  if (ftell(out) == 0) fputs("{}\n", out);
  fclose(out);
  return alloc_checked(text);
}

/* ---- all fields ---- */

/* Inserts the mappings inside `parent` into `todo` at `at`, each as [section, path, mapping]. */
static void children_list(json_t *todo, size_t at, enum section parent, const char *path,
                          json_t *item) {
  for (enum section s = 0; s < SECTION_COUNT; s++) {
    const char *name = schema_sections[s].name;
    json_t *child = is_child(s, parent) ? json_object_get(item, name) : nullptr, *one;
    size_t i;
    if (json_is_object(child))
      json_array_insert_new(todo, at++, json_pack("[i, s++, O]", s, path, name, ".", child));
    json_array_foreach(child, i, one) {
      json_t *own = text_or_null(one, "name")
                        ? json_sprintf("%s%s.%s.", path, name, text_of(one, "name"))
                        : json_sprintf("%s%s[%zu].", path, name, i);
      json_array_insert_new(todo, at++, json_pack("[i, o, O]", s, own, one));
    }
  }
}

struct tree_leaf *tree_leaves(json_t *tree) {
  json_auto_t *todo = json_pack("[[i, s, O]]", SECTION_TOP, "", tree);
  struct tree_leaf *leaves = xcalloc(1, sizeof *leaves);
  size_t count = 0;
  for (size_t at = 0; at < json_array_size(todo); at++) {
    int section;
    const char *path;
    json_t *item;
    const struct field *f;
    if (json_unpack(json_array_get(todo, at), "[i, s, o]", &section, &path, &item) < 0) continue;
    for (unsigned i = 0; (f = schema_field_at((enum section)section, i)); i++) {
      json_t *value = json_object_get(item, f->name);
      if (!value || f->type == FIELD_LIST) continue;
      leaves = alloc_checked(reallocarray(leaves, count + 2, sizeof *leaves));
      leaves[count] = (struct tree_leaf){.field = f, .item = item, .value = value};
      snprintf(leaves[count].path, TREE_PATH_BYTES, "%s%s", path, f->name);
      leaves[++count].field = nullptr;
    }
    children_list(todo, at + 1, (enum section)section, path, item);
  }
  return leaves;
}

static json_t *values_by_path(json_t *fields) {
  json_t *values = json_object();
  tree_foreach(leaf, fields) json_object_set(values, leaf->path, leaf->value);
  return values;
}

json_t *tree_diff(json_t *before, json_t *after) {
  json_auto_t *old = values_by_path(before), *next = values_by_path(after);
  return members_diff(old, next);
}

/* ---- one field ---- */

/* The way from the tree down to what a path names. */
struct trail {
  json_t *nodes[TRAIL_MAX];
  unsigned count;
  enum section section;
  const char *rest; /* a field's name, or empty */
};

static bool word_take(const char **path, const char *word) {
  const size_t len = strlen(word);
  if (strncmp(*path, word, len) != 0 || !strchr(".[", (*path)[len])) return false;
  *path += len + ((*path)[len] == '.');
  return true;
}

/* A name may have dots. It ends before the field, or before a list inside the item. */
static size_t name_len(const struct trail *t) {
  const char *end = strrchr(t->rest, '.');
  for (enum section sub = 0; sub < SECTION_COUNT; sub++)
    for (const char *dot = t->rest; is_child(sub, t->section) && (dot = strchr(dot, '.')); dot++)
      if (word_take(&(const char *){dot + 1}, schema_sections[sub].name)) end = dot;
  return end ? (size_t)(end - t->rest) : strlen(t->rest);
}

/* Takes an index or a name from the path. Items without names may be given none: the first. */
static json_t *item_reach(struct trail *t, json_t *list) {
  const bool named = schema_field_find(t->section, "name", strlen("name")) >= 0;
  size_t index = 0;
  json_t *item;
  if (t->rest[0] == '[') {
    char *end;
    index = strtoul(t->rest + 1, &end, 10);
    t->rest = end;
    if (!word_take(&t->rest, "]")) return nullptr;
  } else if (named) {
    json_auto_t *name = json_stringn(t->rest, name_len(t));
    json_array_foreach(list, index, item) {
      const bool whole = strcmp(text_of(item, "name"), t->rest) == 0;
      if ((whole || json_equal(json_object_get(item, "name"), name)) &&
          word_take(&t->rest, text_of(item, "name")))
        return item;
    }
    if (t->section == SECTION_CIPHER_KEYS) index = 0;
    if (!name || !word_take(&t->rest, json_string_value(name))) return nullptr;
    json_array_insert_new(list, index, json_pack("{s:O}", "name", name));
  }
  if (index == json_array_size(list)) json_array_append_new(list, json_object());
  return json_array_get(list, index);
}

static bool trail_follow(json_t *tree, const char *path, struct trail *t) {
  *t = (struct trail){{tree}, 1, SECTION_TOP, path};
  for (enum section s = 0; s < SECTION_COUNT; s++) { /* A section comes after its parent. */
    if (!is_child(s, t->section) || !word_take(&t->rest, schema_sections[s].name)) continue;
    json_t *node = member_make(t->nodes[t->count - 1], s);
    t->section = s;
    t->nodes[t->count++] = node;
    if (json_is_array(node) && t->rest[0] && !(t->nodes[t->count++] = item_reach(t, node)))
      return false;
  }
  return true;
}

static const struct field *trail_field(const struct trail *t) {
  const int at = schema_field_find(t->section, t->rest, strlen(t->rest));
  return at < 0 ? nullptr : schema_field_at(t->section, (unsigned)at);
}

/* The schema has a secret's _file right after it. */
static const struct field *twin_of(const struct field *f) {
  return f->type == FIELD_SECRET ? f + 1 : f->type == FIELD_SECRET_FILE ? f - 1 : f;
}

int tree_reach(json_t *tree, const char *path, struct tree_leaf *ret_leaf, struct config_error *e) {
  struct trail t;
  const struct field *f = trail_follow(tree, path, &t) ? trail_field(&t) : nullptr;
  if (!f)
    return config_refuse(e,
                         "there is no field `%.200s`; `kofn config fields` lists them, and an item "
                         "of a list is named as in remotes.NAME.url",
                         path);
  json_t *item = t.nodes[t.count - 1];
  *ret_leaf = (struct tree_leaf){"", f, item, json_object_get(item, f->name)};
  return 0;
}

void tree_put(const struct tree_leaf *leaf, json_t *value) {
  json_object_del(leaf->item, twin_of(leaf->field)->name);
  json_object_set_new(leaf->item, leaf->field->name, value);
}

static void child_remove(json_t *parent, const json_t *child) {
  const char *name;
  json_t *value;
  size_t i;
  void *next;
  json_object_foreach_safe(parent, next, name, value) {
    if (value == child) json_object_del(parent, name);
  }
  json_array_foreach(parent, i, value) {
    if (value == child) json_array_remove(parent, i);
  }
}

int tree_remove(json_t *tree, const char *path, struct config_error *e) {
  json_auto_t *before = json_deep_copy(tree);
  struct trail t;
  const bool found = trail_follow(tree, path, &t) && path[0];
  const struct field *f = found ? trail_field(&t) : nullptr;
  bool removed = found && !t.rest[0];
  if (f)
    removed = json_object_del(t.nodes[t.count - 1], f->name) == 0 ||
              json_object_del(t.nodes[t.count - 1], twin_of(f)->name) == 0;
  /* A host would refuse an empty list. */
  for (bool goes = !f; removed && t.count > 1; goes = false, t.count--) {
    const json_t *node = t.nodes[t.count - 1];
    if (!goes && json_object_size(node) + json_array_size(node) > 0) break;
    child_remove(t.nodes[t.count - 2], node);
  }
  if (removed && !json_equal(before, tree)) return 0;
  return config_refuse(e, "`%.200s` is not set; `kofn config get` lists what is", path);
}

/* ---- files ---- */

json_t *tree_file_of(struct slice content) {
  _cleanup_free_ char *text = xcalloc(BASE64URL_LEN(content.len) + 1, 1);
  base64url_encode(content, text);
  return json_pack("{s:s}", "data", text);
}

json_t *tree_file_read(const char *path, struct config_error *e) {
  _cleanup_free_ char *data = nullptr;
  size_t len = 0;
  return config_read_text(path, &data, &len, e) < 0 ? nullptr : tree_file_of(slice_of(data, len));
}

bool tree_value_bytes(const json_t *value, struct byte_writer *out) {
  if (!json_is_string(value)) return base64url_decode(slice_str(text_of(value, "data")), out);
  put_bytes(out, slice_str(json_string_value(value)));
  return !out->failed;
}
