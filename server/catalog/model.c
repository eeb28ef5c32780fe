/* model.c: see model.h. */
#include "server/catalog/model.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/xml/write.h"

const char *const catalog_section_names[] = {"policies", "groups", "users", "keys", "buckets"};
const char *const catalog_entry_nouns[] = {"policy", "group", "user", "key", "bucket"};

json_t *catalog_new(void) {
  json_t *catalog = json_object();
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++)
    if (json_object_set_new(catalog, catalog_section_names[s], json_object()) < 0)
      json_decref(TAKE(catalog));
  return catalog;
}

json_t *catalog_entries(const json_t *catalog, enum catalog_section section) {
  return json_object_get(catalog, catalog_section_names[section]);
}

json_t *catalog_entry(const json_t *catalog, enum catalog_section section, const char *name) {
  return json_object_get(catalog_entries(catalog, section), name);
}

bool catalog_user_creates_buckets(const json_t *user) {
  const json_t *given = json_object_get(user, "create_buckets");
  if (given) return json_is_true(given);
  return !json_object_get(user, "policies") && !json_object_get(user, "groups");
}

int catalog_user_set_creates_buckets(json_t *user, bool creates) {
  json_object_del(user, "create_buckets");
  if (catalog_user_creates_buckets(user) == creates) return 0;
  return json_object_set_new(user, "create_buckets", json_boolean(creates)) < 0 ? -ENOMEM : 0;
}

static int by_text(const void *a, const void *b) {
  return strcmp(*(const char *const *)a, *(const char *const *)b);
}

const char **catalog_sorted_keys(const json_t *object) {
  const char **keys = calloc(json_object_size(object) + 1, sizeof *keys), *key;
  const json_t *value;
  size_t count = 0;
  if (!keys) return nullptr;
  json_object_foreach((json_t *)object, key, value) keys[count++] = key;
  qsort(keys, count, sizeof *keys, by_text);
  return keys;
}

json_t *catalog_sorted_set(const json_t *list) {
  const size_t count = json_array_size(list);
  const char **texts = calloc(count + 1, sizeof *texts);
  if (!texts) return nullptr;
  json_t *set = json_array();
  for (size_t i = 0; i < count; i++) texts[i] = json_string_value(json_array_get(list, i));
  qsort(texts, count, sizeof *texts, by_text);
  for (size_t i = 0; i < count; i++) {
    if (i > 0 && by_text(&texts[i], &texts[i - 1]) == 0) continue;
    if (json_array_append_new(set, json_string(texts[i])) < 0) json_decref(TAKE(set));
  }
  free(texts);
  return set;
}

int catalog_document_write(const json_t *document, struct byte_writer *w) {
  char *dump = json_is_string(document) ? strdup(json_string_value(document))
                                        : json_dumps(document, JSON_COMPACT);
  if (!dump) return -ENOMEM;
  put_bytes(w, slice_str(dump));
  free(dump);
  return 0;
}

json_t *catalog_words(const char *fmt, ...) {
  char text[2 * CATALOG_WORDS_BYTES];
  _cleanup_(byte_writer_free) struct byte_writer utf8 = {.max = 4 * sizeof text};
  va_list args;
  va_start(args, fmt);
  vsnprintf(text, sizeof text, fmt, args);
  va_end(args);
  put_text_utf8(&utf8, text);
  return json_stringn(utf8.data ? (const char *)utf8.data : "", utf8.len);
}

void catalog_problem_add(json_t *problems, const char *where, int line, const char *cause) {
  if (json_array_size(problems) >= CATALOG_PROBLEMS_MAX) return;
  json_array_append_new(problems, json_pack("{s:o, s:i, s:o}", "where", catalog_words("%s", where),
                                            "line", line, "cause", catalog_words("%s", cause)));
}

bool catalog_is_variable(const char *text) {
  return strncmp(text, "${", 2) == 0 && text[strlen(text) - 1] == '}';
}
