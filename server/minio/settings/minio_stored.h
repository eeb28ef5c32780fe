/* minio_stored.h: the settings that MinIO has stored in its config.json, under the names of its
 * variables. A variable that is set overrides the stored setting.
 *
 *   config.json -> what kofn can apply -> DIR/.kofn/settings.json in every volume -> fields
 *
 * kofn's copy outlives MinIO's files, and the one with the highest serial counts. Every start that
 * can read config.json follows its changes. A store that has served without a copy takes no setting
 * until one changes. Only the parity can stop a start here, and the import asks about the other
 * protections. */
#ifndef KOFN_SERVER_MINIO_SETTINGS_MINIO_STORED_H
#define KOFN_SERVER_MINIO_SETTINGS_MINIO_STORED_H

#include <jansson.h>

#include "config/schema.h"
#include "server/volumes/volumes.h"

struct minio_stored {
  json_t *variables; /* NULL: nothing is known */
  bool applies;
  json_int_t serial;
  /* The pool with MinIO's parity, which is fixed once the drives are formatted. With k = 0, it is
   * kofn's default for the number of drives. */
  int k, m;
  bool is_first; /* The drives are not formatted yet. */
  bool has_served, is_beside_minio;
};

/* Combines kofn's copy with `found`, which has all of config.json, or is NULL if that cannot be
 * read. It only reads the volumes. */
void minio_stored_settle(const struct dirs *volumes, json_t *found, struct start_notes *notes,
                         struct minio_stored *ret);
/* Does the same for volumes that MinIO has not used, whose copy has only the pool. */
void minio_stored_settle_pool(const struct dirs *volumes, bool as_minio, struct minio_stored *ret);
/* Writes the copy beside each drive of `s` that lacks it. Succeeds if one has it durably. */
_must_check_ int minio_stored_save(const struct minio_stored *stored, const struct config *s);
void minio_stored_free(struct minio_stored *stored);

/* Returns the variables that take effect, or NULL. */
json_t *minio_stored_variables(const struct minio_stored *stored);
/* Sets the pool, and the server's fields that no variable gives. minio_env.h adds the webhooks. */
void minio_stored_translate(const struct minio_stored *stored, struct raw *raw);
/* Adds root's stored key pair if `s` has no user, and refuses a pool with less parity.
 * If the store has served, that is only a warning. */
_must_check_ int minio_stored_finish(const struct minio_stored *stored, struct config *s,
                                     struct start_notes *notes, struct config_error *ret_error);

#endif
