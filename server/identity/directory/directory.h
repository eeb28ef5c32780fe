/* directory.h: reads, lists and changes users, keys, groups and named policies. JSON goes in, and
 * JSON or a refusal comes out. It also decides whether the caller may, so every API that leads here
 * has the same rules.
 *
 * USERS     CREATE takes name, canonical_id and adopt_files (folders.h). CREATE and CHANGE take
 *           display_name, email, enabled, create_buckets, policies and groups. An entry
 *           adds created and source. REMOVE also removes the user's keys.
 * KEYS      CREATE takes user and access_key. CREATE and CHANGE take secret_key, policy, name,
 *           description, expires and enabled. An entry adds created, source and expired.
 * GROUPS    CHANGE takes enabled and policies, and makes the group if there is none. An entry adds
 *           name, created and members.
 * POLICIES  CHANGE takes the document itself, and makes the policy if there is none. An entry has
 *           name, builtin and document. With "overridden", that is the override (builtin.h).
 *
 * Users, keys and policies also take and show "dialect". For a policy it stands beside Version and
 * Statement, or alone to keep the stored document. Entries and answers may have "warnings".
 *
 * "policies" and "groups" are whole lists. With "add_" or "remove_" before them they change one.
 *
 * LIST answers {"users": [entry, ...], "truncated": false}, and so on; with a name it has that one
 * entry, or the status is 404. "expires" is RFC 3339 or null, and "created" counts milliseconds.
 *
 * "create_buckets" says whether the user may make buckets although no policy allows it. Unless it
 * is given, it is true until the user gets its first policy or group, and false from then on. */
#ifndef KOFN_SERVER_IDENTITY_DIRECTORY_DIRECTORY_H
#define KOFN_SERVER_IDENTITY_DIRECTORY_DIRECTORY_H

#include <jansson.h>

#include "server/http/http.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/identity/users.h"
#include "server/identity/values.h"

#define DIRECTORY_LIST_MAX 50000   /* stored entries of a list */
#define DIRECTORY_OWN_KEYS_MAX 100 /* of a user who makes them itself */

enum directory_kind { DIRECTORY_USERS, DIRECTORY_KEYS, DIRECTORY_GROUPS, DIRECTORY_POLICIES };
enum directory_verb { DIRECTORY_LIST, DIRECTORY_CREATE, DIRECTORY_CHANGE, DIRECTORY_REMOVE };

struct directory_request {
  enum directory_kind kind;
  enum directory_verb verb;
  const char *name;   /* or access key; NULL to list all, and to create a user or key */
  const char *user;   /* lists only this user's keys; may be NULL */
  bool secrets;       /* lists keys with "secret_key"; only root may */
  bool only_existing; /* CHANGE makes no group */
  json_t *in;         /* of CREATE and CHANGE */
  const struct s3_identity *caller; /* NULL: the machine's operator, who may do what root may */
  const struct http_request *req;   /* for the conditions of the caller's policies; may be NULL */
  bool only_unattached;             /* REMOVE refuses a policy that a user or group has */
  enum dialect dialect; /* of a policy's document; if set, "dialect" in `in` is ignored */
  bool flaws_checked; /* The caller has accepted the policy despite any flaw; see policy_flaw.h. */
  bool at_start;      /* server.catalog_file asks, and may return to a secret that it replaces. */
  /* The set of buckets whose policies the caller declares along with a new user; may be NULL. */
  const json_t *declared_buckets;
  bool has_no_keys; /* The caller knows that of a new or removed user, which spares a scan. */
};

enum directory_error {
  DIRECTORY_OK,
  DIRECTORY_INVALID,
  DIRECTORY_MALFORMED_POLICY,
  DIRECTORY_DENIED,
  DIRECTORY_NO_SUCH_USER,
  DIRECTORY_NO_SUCH_KEY,
  DIRECTORY_NO_SUCH_GROUP,
  DIRECTORY_NO_SUCH_POLICY,
  DIRECTORY_NAME_TAKEN,
  DIRECTORY_NAME_GRANTED, /* A bucket's policy grants access to a removed user of that name. */
  DIRECTORY_CONTENDED,
  DIRECTORY_STALE, /* see server/http/revision.h */
  DIRECTORY_POLICY_ATTACHED,
  DIRECTORY_BUILT_IN,    /* Only the dialect minio can override a built-in policy. */
  DIRECTORY_NO_OVERRIDE, /* A built-in policy itself cannot be changed or removed. */
  DIRECTORY_NOT_ALLOWED, /* any other conflict with what is stored or configured */
  DIRECTORY_UNAVAILABLE,
};
/* Returns the "code" of an error in the admin API, such as "NoSuchUser". */
const char *directory_error_code(enum directory_error error);

#define PLAINTEXT_WARNING "the secret is stored unencrypted, because no host has an encryption key"
#define REUSED_NAME_WARNING "an earlier user had the name " /* begins a warning */
#define NO_OVERRIDE_WARNING "with the dialect aws, "        /* likewise */

struct directory_result {
  enum directory_error error;
  int status;                         /* of HTTP: 200, 400, 403, 404, 409 or 503 */
  json_t *doc;                        /* with 200 */
  char words[POLICY_FLAW_BYTES + 64]; /* otherwise */
  /* `message` is set if an audit line is due: "changed", "perhaps changed" or "shown". */
  const char *message, *operation, *subject, *of_user, *document;
  json_t *audit; /* private: owns those strings */
};
void directory_result_free(struct directory_result *result);

/* Returns ret_result->status. The caller frees the result in any case. */
_waits_ int directory_call(struct users *users, const struct directory_request *request,
                           struct directory_result *ret_result);

/* The admin: actions that these calls ask for. NULL ends the list. */
extern const char *const directory_actions[];
/* Returns whether the caller of a request may do anything here, whatever its body says. */
bool directory_admits(const struct directory_request *request, uint64_t wall_ms);
/* Returns whether the caller may manage the keys of its own user without an admin: action. */
bool directory_serves_own_keys(const struct s3_identity *caller);
/* Returns the action that this caller needs in place of `action`. MinIO never asks for some
 * actions, so for a user of its dialect another one decides. */
const char *directory_action_for(const struct s3_identity *caller, const char *action);
/* Adds the condition key svc:DurationSeconds for a key that is to expire at `expires`. It adds
 * nothing if that is no time after 1970. */
void directory_add_duration(struct s3_values *values, const json_t *expires, uint64_t wall_ms);

#endif
