/* found.h: the users and bucket settings that an import has found at its source, as a catalog.
 *
 *   S3's documents ── bucket.h ──┐
 *                                ├──> struct import_found ── merge.h ──> a catalog to apply
 *   MinIO's export ── users.h ───┘
 *
 * What kofn cannot take is left out and named. That never gives a user more rights than it had, so
 * an entry takes along all that depend on it. None of these files does I/O. */
#ifndef KOFN_SERVER_IMPORT_FOUND_H
#define KOFN_SERVER_IMPORT_FOUND_H

#include "server/catalog/model.h"

struct import_found {
  json_t *catalog;
  /* The sections of this one hold every name that the source has, also those that are left out.
   * The value is false for an entry that kofn cannot take. */
  json_t *named;
  /* These hold {"kind", "name", "why"}, each once. A note says what kofn has in another form. A
   * warning is about a policy that means the same on both sides. */
  json_t *left, *notes, *warnings;
  /* the sets of names that the source uses; the key "" stands for any key */
  json_t *kms_keys, *webhooks;
  json_t *minor; /* those of `left` that are minor; see import_leave_as */
  /* The set of what kofn does not know at the source, in words. It may restrict or hold data. */
  json_t *unknown;
  bool of_silo;              /* The source is known to be MinIO's fork. */
  bool replicates, notifies; /* One of its buckets has such rules. */
  int err;                   /* the first -ENOMEM; the caller checks it at the end */
};

void import_found_open(struct import_found *f);
void import_found_close(struct import_found *f);

void import_remark(struct import_found *f, json_t *into, enum catalog_section section,
                   const char *name, const char *fmt, ...) _printf_(5, 6);
#define import_leave(f, ...) import_remark(f, (f)->left, __VA_ARGS__)
#define import_note(f, ...) import_remark(f, (f)->notes, __VA_ARGS__)
#define import_warn(f, ...) import_remark(f, (f)->warnings, __VA_ARGS__)
/* Is import_leave. What is `minor` is a convenience, whose loss costs no data and no protection. */
void import_leave_as(struct import_found *f, bool minor, enum catalog_section section,
                     const char *name, const char *fmt, ...) _printf_(5, 6);
void import_unknown(struct import_found *f, const char *fmt, ...) _printf_(2, 3);
/* Takes `value`, and sets a member of `into`, or appends to it if `name` is NULL. */
void import_put(struct import_found *f, json_t *into, const char *name, json_t *value);
/* Adds a name to f->kms_keys or f->webhooks. */
void import_use(struct import_found *f, json_t *names, struct slice name);
bool import_list_has(const json_t *list, struct slice text);

/* Returns the entry in the catalog's one form, or NULL with the fault of its field. `field` is ""
 * if the fault is that of the whole entry. */
struct import_fault {
  char field[32], words[2 * CATALOG_WORDS_BYTES];
};
json_t *import_entry_settle(enum catalog_section section, const char *name, const json_t *entry,
                            struct import_fault *ret_fault);

/* Takes an entry, and adds it if kofn can hold it and all that it refers to. */
void import_add(struct import_found *f, enum catalog_section section, const char *name,
                json_t *entry);
/* Leaves an entry out, and those that depend on it. One that the catalog `spared` has stays, unless
 * it would get a new link to that catalog's entry of the same name. `spared` may be NULL. */
void import_drop(struct import_found *f, enum catalog_section section, const char *name,
                 const json_t *spared, const char *why);
/* Leaves out what a problem of a plan names. It returns false if the objects cannot be copied
 * without that, or if the problem names no entry. With `anyway`, only the latter counts. */
bool import_drop_problem(struct import_found *f, const json_t *problem, bool anyway);

#endif
