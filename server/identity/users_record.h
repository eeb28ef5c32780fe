/* users_record.h: users, access keys, groups and named policies as JSON documents, and back. Pure.
 *
 *   user/NAME        {"name", "canonical_id", "display_name", "email", "enabled", "created"}
 *   key/ACCESS_KEY   {"access_key", "secret_key", "user", "canonical_id", "policy", "enabled",
 *                     "created"}
 *   group/NAME       {"id", "enabled", "created", "policies"}
 *   policy/NAME      {"id", "created", "document"}
 *
 * A user may also have "times_disabled", "policies", "groups" and "create_buckets", and a key
 * "times_disabled", "name" and "expires". A user, key or policy may have "dialect": "minio".
 * "sealed_secret" (secret.h) may replace "secret_key". Unknown members are ignored.
 *
 * "policies" and "groups" map names to ids. A group or policy gets a random id when it is made, so
 * one that is made anew does not get the members of a deleted one.
 *
 * A key belongs to the user whose canonical id it names as well: one of a deleted user does not
 * come back to life with a new user of that name. */
#ifndef KOFN_SERVER_IDENTITY_USERS_RECORD_H
#define KOFN_SERVER_IDENTITY_USERS_RECORD_H

#include "config/base/bytes.h"
#include "config/base/config_types.h"
#include "config/key_policy.h"
#include "server/identity/policy/policy.h"
#include "server/identity/secret.h"

#define USERS_TEXT_BYTES_MAX 16384
#define USER_KEY_PREFIX "user/"
#define ACCESS_KEY_PREFIX "key/"
#define GROUP_KEY_PREFIX "group/"
#define POLICY_KEY_PREFIX "policy/"
#define REMOVED_PREFIX "removed/" /* see directory/tombstones.c */
#define UNKNOWN_ID "unknown"
#define USERS_LINKS_MAX 32 /* policies of one user or group, and groups of one user */
#define USERS_LINK_NAME_BYTES_MAX 128
#define USERS_KEY_NAME_BYTES_MAX 128
#define USERS_DESCRIPTION_BYTES_MAX 256
#define USERS_KEY_BYTES_MAX 160 /* the longest prefix and name, with a NUL */

extern const struct id128 users_set; /* of documents (doc.h) */

/* The policies or groups that a record names. A built-in policy has the id 0. */
struct users_links {
  unsigned count;
  struct users_link {
    char name[USERS_LINK_NAME_BYTES_MAX + 1];
    uint64_t id;
  } items[USERS_LINKS_MAX];
};

struct user_record {
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char canonical_id[CONFIG_CANONICAL_ID_LEN + 1];
  char display_name[CONFIG_DISPLAY_BYTES_MAX + 1];
  char email[CONFIG_EMAIL_BYTES_MAX + 1];
  bool enabled;
  uint64_t created_ms;
  uint32_t times_disabled;
  bool needs_policy; /* "create_buckets" is false: it makes buckets only where a policy allows */
  struct users_links policies, groups;
  enum dialect dialect;
};

struct key_record {
  char access_key[CONFIG_ACCESS_KEY_BYTES_MAX + 1];
  char secret_key[CONFIG_SECRET_BYTES_MAX + 1];
  char user[CONFIG_NAME_BYTES_MAX + 1];
  char canonical_id[CONFIG_CANONICAL_ID_LEN + 1]; /* of that user */
  char policy[KEY_POLICY_BYTES_MAX + 1];          /* key_policy.h */
  bool enabled;
  uint64_t created_ms;
  uint32_t times_disabled;
  char name[USERS_KEY_NAME_BYTES_MAX + 1]; /* what people call it; may be empty */
  char description[USERS_DESCRIPTION_BYTES_MAX + 1];
  uint64_t expires_ms;  /* 0: never */
  enum dialect dialect; /* of its inline policy */
  /* If not empty, this is stored in place of secret_key, which is empty until key_record_open. */
  char sealed_secret[SECRET_SEALED_BYTES(CONFIG_SECRET_BYTES_MAX)];
};

struct group_record {
  uint64_t id, created_ms;
  bool enabled;
  struct users_links policies;
};

struct policy_record {
  uint64_t id, created_ms;
  char document[POLICY_BYTES_MAX + 1]; /* JSON, which these calls do not parse */
  enum dialect dialect;
};

/* Parses a document, or returns ERR_CORRUPT if it is malformed or has an invalid field. */
_must_check_ int user_record_parse(struct slice text, struct user_record *ret);
_must_check_ int key_record_parse(struct slice text, struct key_record *ret);
_must_check_ int group_record_parse(struct slice text, struct group_record *ret);
_must_check_ int policy_record_parse(struct slice text, struct policy_record *ret);
/* `w` fails without memory. */
void user_record_write(const struct user_record *r, struct byte_writer *w);
void key_record_write(const struct key_record *r, struct byte_writer *w);
void group_record_write(const struct group_record *r, struct byte_writer *w);
void policy_record_write(const struct policy_record *r, struct byte_writer *w);
/* Decrypts the secret of a parsed record, if it is encrypted. The errors are secret_open's. */
_must_check_ int key_record_open(struct key_record *r, const struct config *s);
/* Prepares a new secret_key for the write: encrypts it if there is a key. */
_must_check_ int key_record_seal(struct key_record *r, const struct config *s);
/* These erase a secret key from memory. */
void key_record_wipe(struct key_record *r);
void record_text_free(struct byte_writer *w);

bool user_name_valid(const char *name);
bool link_name_valid(const char *name); /* of a group or policy */
bool access_key_valid(struct slice access_key);
bool canonical_id_valid(const char *id);
bool display_text_valid(const char *text, size_t max); /* 1 to max bytes, none of them control */

/* The document's key: prefix and name. */
void users_key(const char *prefix, const char *name, char out[USERS_KEY_BYTES_MAX]);

#endif
