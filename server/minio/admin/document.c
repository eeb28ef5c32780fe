/* document.c: see document.h. */
#include "server/minio/admin/document.h"

#include <strings.h>

json_t *madmin_document_field(json_t *object, const char *name) {
  const char *key;
  json_t *value, *found = NULL;
  json_object_foreach(object, key, value) {
    if (strcasecmp(key, name) == 0 && !json_is_null(value)) found = value;
  }
  return found;
}

/* Returns the i-th of a list, or a single value as a list of one. NULL follows the last. */
static json_t *item_at(json_t *value, size_t i) {
  if (json_is_array(value)) return json_array_get(value, i);
  return i == 0 ? value : NULL;
}

static bool has_item(json_t *value, const char *text) {
  for (size_t i = 0; item_at(value, i); i++) {
    const char *item = json_string_value(item_at(value, i));
    if (item && strcmp(item, text) == 0) return true;
  }
  return false;
}

static bool is_blank(json_t *object, const char *name) {
  const json_t *value = madmin_document_field(object, name);
  return !value || (json_is_string(value) && json_string_length(value) == 0);
}

bool madmin_document_inherits(json_t *document, bool is_new) {
  json_t *statements = madmin_document_field(document, "Statement");
  if (!json_is_object(document) || !is_blank(document, "Version")) return false;
  return is_new ? !statements && is_blank(document, "Id") : !item_at(statements, 0);
}

/* Adds a statement's actions to a set, but for those of kms:, which open nothing here. Returns
 * false unless the statement allows them everywhere and always. */
static bool actions_add(json_t *set, json_t *statement) {
  json_t *actions = madmin_document_field(statement, "Action");
  json_t *resources = madmin_document_field(statement, "Resource");
  const bool everywhere = has_item(resources, "arn:aws:s3:::*") ||
                          has_item(resources, "arn:aws:s3:::*/*") || has_item(resources, "*");
  if (!has_item(madmin_document_field(statement, "Effect"), "Allow") ||
      !is_blank(statement, "Condition") || !is_blank(statement, "NotAction") ||
      !is_blank(statement, "NotResource"))
    return false;
  for (size_t i = 0; item_at(actions, i); i++) {
    const char *action = json_string_value(item_at(actions, i));
    if (slice_starts_with(slice_str(action), SLICE_LIT("kms:"))) continue;
    if (!everywhere && !slice_starts_with(slice_str(action), SLICE_LIT("admin:"))) return false;
    if (json_object_set_new(set, action, json_true()) < 0) return false;
  }
  return true;
}

/* Returns the set of actions that a document allows, or NULL if it is not that simple. */
static json_t *actions_of(json_t *document) {
  json_t *set = json_object(), *statements = madmin_document_field(document, "Statement");
  for (size_t i = 0; set && item_at(statements, i); i++)
    if (!actions_add(set, item_at(statements, i))) json_decref(TAKE(set));
  return set;
}

bool madmin_document_is_equivalent(json_t *document, json_t *builtin) {
  json_t *written = actions_of(document), *ours = actions_of(builtin);
  const bool same = json_equal(written, ours);
  json_decref(written);
  json_decref(ours);
  return same;
}
