/* job.h: one request to the directory.
 *
 *   handler ─ has it asked for a document that is not here? ─ yes ─> read those ─> handler again
 *                └ no ─> its refusal or answer counts; or its write, by compare-and-swap
 *
 * A handler does no I/O and keeps no state. A document that has not been read looks absent to it,
 * and whatever it concludes from that is dropped. If another writer was first, all begins anew. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_JOB_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_JOB_H

#include "server/identity/directory/directory.h"
#include "server/identity/policy/policy_flaw.h"

#define JOB_WORDS_BYTES (POLICY_FLAW_BYTES + 64)

struct job {
  struct directory_request r;
  struct users *users;
  struct object_layer *o;
  /* What the handler's last run has concluded. */
  int status;
  char words[JOB_WORDS_BYTES];
  json_t *answer;
  json_t *audit;                       /* [operation, subject, of_user, document] */
  char write_key[USERS_KEY_BYTES_MAX]; /* "": it writes nothing */
  struct byte_writer text;             /* empty: it removes the document */
  const char *done;                    /* a word for the log, such as "created" */
};

typedef void job_handler(struct job *j);
job_handler users_list, users_change, users_remove;           /* users.c */
job_handler keys_list, keys_create, keys_change, keys_remove; /* keys.c */
job_handler groups_list, groups_change, groups_remove;        /* groups.c */
job_handler policies_list, policies_change, policies_remove;  /* policies.c */

/* Returns whether an ordinary user's request makes the handler read the keys of all users. */
bool keys_scans_for_own(struct job *j);

/* ---- job.c ---- */

/* Returns a document, whose data is NULL if there is none. */
struct slice job_read(struct job *j, const char *prefix, const char *name);
/* Returns the names of all documents with this prefix, as a borrowed array or NULL. */
const json_t *job_names(struct job *j, const char *prefix);
/* Returns whether a group or policy exists. Its id is RIGHTS_ANY_ID if it cannot be parsed. */
bool job_find_id(struct job *j, const char *prefix, const char *name, uint64_t *ret_id);

/* The first refusal of a run counts. This returns false. */
bool job_refuse(struct job *j, int status, const char *fmt, ...) _printf_(3, 4);
/* Takes over `entry`, and refuses if that is NULL. */
void job_append(struct job *j, json_t *list, json_t *entry);
/* Takes over `entries`, which is NULL without memory. */
void job_answer_list(struct job *j, const char *field, json_t *entries);
/* Asks for j->text to replace what job_read has given. It takes over `answer`, where NULL stands
 * for {"status": done}. */
void job_write(struct job *j, const char *prefix, const char *name, const char *done,
               json_t *answer);
/* The last two may be NULL. */
void job_audit(struct job *j, const char *operation, const char *subject, const char *of_user,
               const char *document);

/* ---- rules.c; those that return false have refused ---- */

/* Root's own rights: its users and keys, secrets, and whatever opens other users' buckets. */
bool job_is_root(const struct job *j);
enum policy_verdict job_judge(const struct job *j, const char *action);
bool job_needs(struct job *j, const char *action);
/* One of `actions`, which NULL ends, must be allowed. A refusal names the last. */
bool job_needs_any(struct job *j, const char *const *actions);
/* A list needs `all`. For one entry, either will do. */
bool job_needs_to_see(struct job *j, const char *all, const char *one);
bool job_needs_attach(struct job *j);
/* `what` is something that a host of an older release would ignore or could not read. */
bool job_needs_level(struct job *j, const char *what);

bool job_has(const struct job *j, const char *field);
bool job_has_link_name(struct job *j);
/* These leave `out` as it is if the field is absent. `rule` is said about a bad value. */
bool job_take_text(struct job *j, const char *field, char *out, size_t cap, const char *rule);
bool job_take_label(struct job *j, const char *field, char *out, size_t cap);
bool job_take_flag(struct job *j, const char *field, bool *out);
/* Takes the results of parsing a policy. It stands in policies.c. */
bool job_check_policy(struct job *j, int err, const char *why, const struct policy *parsed);
/* Adds "dialect" and any "warnings" about a policy's text to `entry`, and returns `entry`. It
 * stands in policies.c. */
json_t *job_describe_policy(struct job *j, json_t *entry, const char *text, enum dialect dialect);
/* Replaces *dialect if the request names one, and checks that all hosts know the result. */
bool job_take_dialect(struct job *j, enum dialect *dialect);

struct links_change {
  bool asked, adds, removes;
};
/* Applies FIELD, add_FIELD and remove_FIELD, and drops the links whose target is gone. */
bool job_take_links(struct job *j, const char *field, const char *prefix, struct users_links *links,
                    struct links_change *ret_change);
/* Returns whether the request has no other field than these links, and they were so already. */
bool job_is_idle(const struct job *j, struct links_change change);
bool job_link_is_live(struct job *j, const char *prefix, const struct users_link *link);
/* Returns an array of the names whose target exists, in order. */
json_t *job_link_names(struct job *j, const char *prefix, const struct users_links *links);
uint64_t job_new_id(struct job *j);
/* Audits a change with a policy as the document. Its dialect stands before it, unless that is aws
 * and the request names none. */
void job_audit_policy(struct job *j, const char *operation, const char *subject,
                      const char *of_user, const char *text, enum dialect dialect);
/* Audits a change with its fields as the document. */
void job_audit_fields(struct job *j, const char *operation, const char *subject);

#endif
