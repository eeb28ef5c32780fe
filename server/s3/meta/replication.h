/* replication.h: replication as S3's clients see it: the bucket setting, and the status of a copy.
 * server/replicate does the work. */
#ifndef KOFN_SERVER_S3_META_REPLICATION_H
#define KOFN_SERVER_S3_META_REPLICATION_H

#include "server/s3/replication/rules.h"
#include "server/s3/request/op.h"
#include "storage/protocol/feed/note.h"

/* A caller with this action may write rules for every remote. */
#define S3_REPLICATION_ACTION "admin:SetBucketTarget"

/* A row keeps the date of the last change of its tags here, in 8 bytes, if its bucket replicates.
 * The change's note has a date too, but the next proposal of the row drops the note. */
#define S3_TAGGED_ATTR ":tagged"

/* The feed has one consumer for each remote. Its memo is the id of the bucket's settings. */
struct s3_remote_consumer {
  char text[sizeof "remote/" + CONFIG_NAME_BYTES_MAX];
};
struct s3_remote_consumer s3_remote_consumer(const char *remote);
/* Returns whether a target may want a change, whatever the version's tags are. */
bool s3_replication_follows(const struct s3_replication *rules, unsigned target,
                            enum feed_kind kind, struct slice key);
/* Returns whether the target also gets the replicas that the bucket has received. Only a backup
 * does, and only if no other rule names its bucket: that may be one half of a two-way replication,
 * in which a change that is sent back could undo a newer one. */
bool s3_replication_passes_replicas(const struct s3_replication *rules, unsigned target);

/* Returns NULL if this host can serve the target, and otherwise says in `words` why not. */
const char *s3_replication_refusal(const struct s3 *s3, const struct s3_replication_target *target,
                                   char words[S3_REPLICATION_WORDS_BYTES]);
/* Writes the text to store in place of `old`, which may be NULL. Returns its `written_ms`. */
uint64_t s3_replication_store(const struct s3 *s3, const struct s3_replication *rules,
                              const struct s3_replication *old, struct byte_writer *w);
/* Writes a settings document in which `xml`, which may be empty, replaces the rules `old`. With
 * ERR_INVALID, `words` says what is wrong. */
_must_check_ int s3_replication_replace(const struct s3 *s3, struct slice document,
                                        const struct s3_replication *old,
                                        const struct byte_writer *xml,
                                        char words[S3_REPLICATION_WORDS_BYTES],
                                        struct byte_writer *ret);
/* Is s3_settings_edit for a client's PUT or DELETE, which leaves the backup rules alone. */
_must_check_ int s3_replication_client_edit(const struct s3_op *op, struct slice document,
                                            struct slice text, struct byte_writer *ret);

/* These are the `parse`, `load` and `write` of the bucket setting (settings_table.h). */
enum s3_error s3_replication_take(struct s3_op *op, struct slice body, struct byte_writer *w);
int s3_replication_load(struct s3_settings *settings, struct slice text);
void s3_replication_show(const struct s3_op *op, struct slice text, struct byte_writer *w);

/* Adds x-amz-replication-status to the answer of a GET or HEAD, if a rule fits the version. */
void s3_replication_header(struct s3_op *op, const struct row *row);
/* Returns whether the caller, who is not anonymous, has S3_REPLICATION_ACTION. */
bool s3_replication_is_administrator(const struct s3_op *op);

#endif
