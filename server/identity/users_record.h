/* users_record.h: users and access keys as JSON documents, and back. Pure.
 *
 *   user/NAME        {"name", "canonical_id", "display_name", "email", "enabled", "created"}
 *   key/ACCESS_KEY   {"access_key", "secret_key", "user", "canonical_id", "policy", "enabled",
 *                     "created"}
 *
 * Both may also have "times_disabled", which older hosts ignore.
 *
 * A key belongs to the user whose canonical id it names as well: one of a deleted user does not
 * come back to life with a new user of that name. */
#ifndef KOFN_SERVER_IDENTITY_USERS_RECORD_H
#define KOFN_SERVER_IDENTITY_USERS_RECORD_H

#include "config/base/bytes.h"
#include "config/config.h"
#include "config/key_policy.h"

#define USERS_TEXT_BYTES_MAX 16384
#define USER_KEY_PREFIX "user/"
#define ACCESS_KEY_PREFIX "key/"
#define USERS_KEY_BYTES_MAX 160 /* the longest prefix and name, with a NUL */

extern const struct id128 users_set; /* of documents (doc.h) */

struct user_record {
  char name[CONFIG_NAME_BYTES_MAX + 1];
  char canonical_id[CONFIG_CANONICAL_ID_LEN + 1];
  char display_name[CONFIG_DISPLAY_BYTES_MAX + 1];
  char email[CONFIG_EMAIL_BYTES_MAX + 1];
  bool enabled;
  uint64_t created_ms;
  uint32_t times_disabled;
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
};

/* Parses a document, or returns ERR_CORRUPT if it is malformed or has an invalid field. */
_must_check_ int user_record_parse(struct slice text, struct user_record *ret);
_must_check_ int key_record_parse(struct slice text, struct key_record *ret);
/* `w` fails without memory. */
void user_record_write(const struct user_record *r, struct byte_writer *w);
void key_record_write(const struct key_record *r, struct byte_writer *w);

bool user_name_valid(const char *name);
bool access_key_valid(struct slice access_key);
bool canonical_id_valid(const char *id);
bool display_text_valid(const char *text, size_t max); /* 1 to max bytes, none of them control */

/* The document's key: prefix and name. */
void users_key(const char *prefix, const char *name, char out[USERS_KEY_BYTES_MAX]);

#endif
