/* policy.c: see policy.h. */
#include "server/import/policy.h"

#include "server/catalog/entry.h"
#include "server/identity/policy/policy_flaw.h"

json_t *import_policy_sorted(const json_t *document) {
  json_t *copy = json_copy((json_t *)document), *value;
  const char *key;
  size_t i, texts = 0;
  json_object_foreach((json_t *)document, key, value) {
    if (json_object_set_new(copy, key, import_policy_sorted(value)) < 0) json_decref(TAKE(copy));
  }
  json_array_foreach(document, i, value) {
    texts += json_is_string(value);
    if (json_array_set_new(copy, i, import_policy_sorted(value)) < 0) json_decref(TAKE(copy));
  }
  if (texts == 0 || texts < json_array_size(document)) return copy;
  json_decref(copy);
  return catalog_sorted_set(document);
}

static void entry_warn(struct import_found *f, enum catalog_section section, const char *name,
                       const json_t *entry) {
  json_auto_t *document = section == CATALOG_POLICIES
                              ? catalog_policy_document(entry)
                              : json_incref(json_object_get(entry, "policy"));
  char words[POLICY_FLAW_BYTES];
  struct policy *policy = nullptr;
  const char *why = nullptr;
  if (!catalog_is_document(document) ||
      catalog_policy_parse(section, document, catalog_dialect(entry), &policy, &why) < 0)
    return;
  for (unsigned cursor = 0; policy_warning_next(policy, &cursor, words);)
    import_warn(f, section, name, "%s", words);
  policy_free(policy);
}

void import_policies_warn(struct import_found *f) {
  static const enum catalog_section sections[] = {CATALOG_POLICIES, CATALOG_KEYS, CATALOG_BUCKETS};
  const char *name;
  json_t *entry;
  for (size_t i = 0; i < ARRAY_LEN(sections); i++)
    json_object_foreach(catalog_entries(f->catalog, sections[i]), name, entry) {
      entry_warn(f, sections[i], name, entry);
    }
}
