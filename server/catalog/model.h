/* model.h: the catalog as data: the policies, groups, users, keys and buckets of a cluster.
 *
 *   a file ── parse.h ──┐                       ┌── write.h ──> a file
 *                       ├──> a catalog (JSON) ──┤
 *   records ─ stored.h ─┘                       └── plan.h ───> changes
 *
 * A catalog has five sections. Each maps names to entries, whose fields shape.c lists:
 *
 *   {"users": {"alice": {"groups": ["staff"]}}, "buckets": {"photos": {"owner": "alice"}}, ...}
 *
 * One meaning has one form: a field that has its default is left out, and lists of names are
 * sorted. json_equal therefore compares meanings. Nothing in this room does I/O. */
#ifndef KOFN_SERVER_CATALOG_MODEL_H
#define KOFN_SERVER_CATALOG_MODEL_H

#include <jansson.h>

#include "config/base/bytes.h"
#include "server/json/member.h"

#define CATALOG_BYTES_MAX (32u << 20) /* of a file */
#define CATALOG_PROBLEMS_MAX 20
#define CATALOG_WORDS_BYTES 600

/* An entry refers only to entries of earlier sections, and a bucket also to other buckets. */
enum catalog_section {
  CATALOG_POLICIES,
  CATALOG_GROUPS,
  CATALOG_USERS,
  CATALOG_KEYS,
  CATALOG_BUCKETS,
  CATALOG_SECTIONS
};

/* An optional member beside the sections, which maps the names of removed users to their canonical
 * ids. */
#define CATALOG_REMOVED "x-kofn-removed-users"
/* Another such member (retired.h). An entry has the "id" of the last holder. That of a user who has
 * left the configuration also has an "access_key", and is its whole record. */
#define CATALOG_RETIRED "x-kofn-retired-names"

/* What is wrong with one entry. */
struct catalog_fault {
  const char *field; /* NULL: the entry as a whole */
  char words[CATALOG_WORDS_BYTES];
};

extern const char *const catalog_section_names[CATALOG_SECTIONS]; /* "users" */
extern const char *const catalog_entry_nouns[CATALOG_SECTIONS];   /* "user" */

/* Returns a catalog with empty sections, or NULL without memory. */
json_t *catalog_new(void);
/* These return a borrowed value. The entry is NULL if there is none, and the text is then "". */
json_t *catalog_entries(const json_t *catalog, enum catalog_section section);
json_t *catalog_entry(const json_t *catalog, enum catalog_section section, const char *name);

/* Unless its entry says otherwise, a user may make buckets while it has no policy and no group. */
bool catalog_user_creates_buckets(const json_t *user);
/* Makes the entry say so, in a field only if it must. The error is -ENOMEM. */
_must_check_ int catalog_user_set_creates_buckets(json_t *user, bool creates);

/* Returns the object's keys in order, with a NULL behind them, or NULL without memory. The caller
 * frees the array, whose texts stay the object's. */
const char **catalog_sorted_keys(const json_t *object);
/* Returns a new array with the strings of `list` in order and each once, or NULL without memory. */
json_t *catalog_sorted_set(const json_t *list);

/* Returns whether the whole text has the form ${...}. */
bool catalog_is_variable(const char *text);

/* Appends a policy as compact JSON, or a text as it is. The error is -ENOMEM. */
_must_check_ int catalog_document_write(const json_t *document, struct byte_writer *w);

/* Makes a JSON string of a message, in which bytes that are not UTF-8 are escaped. */
json_t *catalog_words(const char *fmt, ...) _printf_(1, 2);
/* Appends {"where", "line", "cause"} to an array that has fewer than CATALOG_PROBLEMS_MAX. `where`
 * is a path such as "buckets.photos.owner", and `line` is 0 if the caller does not know it. */
void catalog_problem_add(json_t *problems, const char *where, int line, const char *cause);

#endif
