/* member.h: the members of a JSON object as C values.
 *
 * A member that is missing or has another type reads as empty, zero or false, and so do all members
 * of NULL. Texts belong to the object. */
#ifndef KOFN_SERVER_JSON_MEMBER_H
#define KOFN_SERVER_JSON_MEMBER_H

#include <jansson.h>

static inline const char *text_or_null(const json_t *object, const char *name) {
  return json_string_value(json_object_get(object, name));
}

static inline const char *text_of(const json_t *object, const char *name) {
  return text_or_null(object, name) ?: "";
}

static inline long long number_of(const json_t *object, const char *name) {
  return json_integer_value(json_object_get(object, name));
}

/* The member must be an integer already. */
static inline void number_add(json_t *object, const char *name, long long more) {
  json_integer_set(json_object_get(object, name), number_of(object, name) + more);
}

/* Takes integers too. */
static inline double real_of(const json_t *object, const char *name) {
  return json_number_value(json_object_get(object, name));
}

static inline bool flag_of(const json_t *object, const char *name) {
  return json_is_true(json_object_get(object, name));
}

/* Returns {"added", "changed", "removed"}, each a list of names. */
static inline json_t *members_diff(json_t *before, json_t *after) {
  json_t *added = json_array(), *changed = json_array(), *removed = json_array(), *value;
  const char *name;
  json_object_foreach(after, name, value) {
    const json_t *old = json_object_get(before, name);
    if (!json_equal(old, value)) json_array_append_new(old ? changed : added, json_string(name));
  }
  json_object_foreach(before, name, value) {
    if (!json_object_get(after, name)) json_array_append_new(removed, json_string(name));
  }
  return json_pack("{s:o, s:o, s:o}", "added", added, "changed", changed, "removed", removed);
}

#endif
