/* document.c: see document.h. */
#include "server/minio/admin/document.h"

#include <strings.h>

json_t *madmin_document_field(json_t *object, const char *name) {
  const char *key;
  json_t *value, *found = nullptr;
  json_object_foreach(object, key, value) {
    if (strcasecmp(key, name) == 0 && !json_is_null(value)) found = value;
  }
  return found;
}

static bool is_blank(json_t *object, const char *name) {
  const json_t *value = madmin_document_field(object, name);
  return !value || (json_is_string(value) && json_string_length(value) == 0);
}

bool madmin_document_inherits(json_t *document, bool is_new) {
  json_t *statements = madmin_document_field(document, "Statement");
  if (!json_is_object(document) || !is_blank(document, "Version")) return false;
  if (is_new) return !statements && is_blank(document, "Id");
  return !statements || (json_is_array(statements) && json_array_size(statements) == 0);
}
