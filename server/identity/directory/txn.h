/* txn.h: one request to the directory, as an optimistic transaction.
 *
 *   authorize ─> read documents ─> decide ─> write one document by compare-and-swap
 *       ^──────────────── another writer was first ─────────────┘
 *
 * A function that returns false has recorded a refusal, and its caller returns at once. To use a
 * document that has not been read, or to read or write unauthorized, breaks an invariant. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_TXN_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_TXN_H

#include "config/base/invariant.h"
#include "server/identity/directory/directory.h"

struct txn {
  struct directory_request r;
  struct users *users;
  struct object_layer *o;
  struct directory_result *result;
  bool authorized;         /* The caller has passed a check of its rights in this attempt. */
  bool too_full;           /* A removal goes on without the document of txn_write_ahead. */
  struct byte_writer text; /* the record for txn_write; if it is empty, the document is removed */

  /* The rest is private to txn.c. */
  json_t *docs;          /* key -> {"text", "etag", "id"}, or null if there is no such document */
  json_t *wanted;        /* the keys for the next txn_fetch */
  bool truncated;        /* A list has reached DIRECTORY_LIST_MAX. */
  bool retryable;        /* The write has failed, and another attempt is safe. */
  bool uncertain;        /* The write of some attempt may or may not have taken effect. */
  struct list scan_link; /* in users_scans */
  struct fiber_cond scan_turn;
};

typedef _waits_ bool txn_handler(struct txn *t);
txn_handler users_list, users_create, users_change, users_remove; /* users.c */
txn_handler keys_list, keys_create, keys_change, keys_remove;     /* keys.c */
txn_handler groups_list, groups_change, groups_remove;            /* groups.c */
txn_handler policies_list, policies_change, policies_remove;      /* policies.c */

/* ---- txn.c ---- */

/* These return false. The first refusal counts. */
bool txn_refuse(struct txn *t, enum directory_error error, const char *fmt, ...) _printf_(3, 4);
bool txn_refuse_taken(struct txn *t);
bool txn_fail(struct txn *t, int err);

/* txn_fetch reads, in parallel, the documents that txn_want has named. */
void txn_want(struct txn *t, const char *prefix, const char *name);
_waits_ _must_check_ bool txn_fetch(struct txn *t);
/* Returns a document that has been fetched. Its data is NULL if it does not exist. */
struct slice txn_doc(const struct txn *t, const char *prefix, const char *name);
/* Returns the id of a fetched group or policy, or RIGHTS_ANY_ID if it cannot be parsed. */
uint64_t txn_doc_id(const struct txn *t, const char *prefix, const char *name);
/* Fetches and returns one document. */
_waits_ _must_check_ bool txn_read(struct txn *t, const char *prefix, const char *name,
                                   struct slice *ret_text);
/* Fetches all documents with the prefix, or only `name` unless that is NULL. Returns a new array
 * of their names, some of which may have no document, or NULL after a refusal. */
_waits_ json_t *txn_scan(struct txn *t, const char *prefix, const char *name);
#define NAMES_FOREACH(name, names)                                                           \
  for (size_t name##_at = 0; ((name) = json_string_value(json_array_get(names, name##_at))); \
       name##_at++)
/* Ordinary users take turns to scan all access keys. Otherwise each request would hold all keys in
 * memory, and each would find room for one more. The turn lasts until the transaction ends. */
_waits_ _must_check_ bool txn_wait_for_scan(struct txn *t);

/* Takes over `entry`, and refuses if that is NULL. */
void txn_append(struct txn *t, json_t *list, json_t *entry);
/* Adds to the "warnings" of `answer`, like txn_append. */
void txn_warn(struct txn *t, json_t *answer, json_t *warning);
bool txn_answer_list(struct txn *t, const char *field, json_t *entries);
/* `operation` is static. The last two may be NULL. */
void txn_audit(struct txn *t, const char *operation, const char *subject, const char *of_user,
               const char *document);
/* Stores t->text if the document is still as it was read. It takes over `answer`. `done` is a word
 * for the log, such as "created". */
_waits_ bool txn_write(struct txn *t, const char *prefix, const char *name, const char *done,
                       json_t *answer);
/* Stores another document before txn_write. It must be harmless if the transaction then fails. */
_waits_ bool txn_write_ahead(struct txn *t, const char *prefix, const char *name,
                             struct slice text);

/* ---- users.c ---- */

/* Adds a warning to `answer` for each built-in policy with an override, which may allow less. */
_waits_ void txn_warn_of_overrides(struct txn *t, const struct users_links *policies,
                                   const char *who, json_t *answer);

/* ---- keys.c ---- */

/* Removes the access keys that name this user, unless it exists. */
_waits_ bool keys_remove_orphans(struct txn *t, const char *user);

/* ---- tombstones.c ---- */

_waits_ bool tombstone_write_key(struct txn *t, const struct key_record *k);
_waits_ bool tombstone_write_change(struct txn *t, const struct key_record *old,
                                    const struct key_record *k);
_waits_ bool tombstone_write_user(struct txn *t, struct slice record);
/* Refuses a new user or access key that would inherit what a bucket's policy grants to its name.
 * If the request declares that policy, `answer` gets a warning instead, unless it is NULL. */
_waits_ bool tombstone_check_name(struct txn *t, const char *name, const char *canonical_id,
                                  json_t *answer);

/* ---- rules.c ---- */

/* Root's own rights: its users and keys, secrets, and whatever opens other users' buckets. */
bool txn_is_root(const struct txn *t);
enum policy_verdict txn_judge(const struct txn *t, const char *action);
bool txn_needs(struct txn *t, const char *action);
/* One of `actions`, which NULL ends, must be allowed. A refusal names the last. */
bool txn_needs_any(struct txn *t, const char *const *actions);
/* A list needs `all`. For one entry, either will do. */
bool txn_needs_to_see(struct txn *t, const char *all, const char *one);
bool txn_needs_attach(struct txn *t);

bool txn_has(const struct txn *t, const char *field);
bool txn_has_link_name(struct txn *t);
/* These leave `out` as it is if the field is absent. `rule` is said about a bad value. */
bool txn_take_text(struct txn *t, const char *field, char *out, size_t cap, const char *rule);
bool txn_take_label(struct txn *t, const char *field, char *out, size_t cap);
bool txn_take_flag(struct txn *t, const char *field, bool *out);
/* Takes the results of parsing a policy. It stands in policies.c. */
bool txn_check_policy(struct txn *t, int err, const char *why, const struct policy *parsed);
/* Adds "dialect" and any "warnings" about a policy's text to `entry`, and returns `entry`. It
 * stands in policies.c. */
json_t *txn_describe_policy(struct txn *t, json_t *entry, const char *text, enum dialect dialect);
/* Replaces *dialect if the request names one. */
bool txn_take_dialect(struct txn *t, enum dialect *dialect);

struct links_change {
  bool asked, adds, removes;
};
/* Applies FIELD, add_FIELD and remove_FIELD, and drops the links whose target is gone. */
_waits_ bool txn_take_links(struct txn *t, const char *field, const char *prefix,
                            struct users_links *links, struct links_change *ret_change);
/* Returns whether the request has no other field than these links, and they were so already. */
bool txn_is_idle(const struct txn *t, struct links_change change);
/* The next two need the targets of the links, which this names for txn_fetch. */
void txn_want_links(struct txn *t, const char *prefix, const struct users_links *links);
bool txn_link_is_live(struct txn *t, const char *prefix, const struct users_link *link);
/* Returns an array of the names whose target exists, in order. */
json_t *txn_link_names(struct txn *t, const char *prefix, const struct users_links *links);
uint64_t txn_new_id(struct txn *t);
/* Audits a change with a policy as the document. Its dialect stands before it, unless that is aws
 * and the request names none. */
void txn_audit_policy(struct txn *t, const char *operation, const char *subject,
                      const char *of_user, const char *text, enum dialect dialect);
/* Audits a change with its fields as the document. */
void txn_audit_fields(struct txn *t, const char *operation, const char *subject);

#endif
