/* rules.h: a bucket's ReplicationConfiguration: which objects go to which target. Pure.
 *
 * A target is a bucket of a remote that the server's configuration names. Several rules may share a
 * target; of those that fit an object, the one with the highest priority decides.
 * Source: Amazon S3 API reference, PutBucketReplication. */
#ifndef KOFN_SERVER_S3_REPLICATION_RULES_H
#define KOFN_SERVER_S3_REPLICATION_RULES_H

#include "config/base/config_types.h"
#include "server/s3/format/tags.h"
#include "server/xml/read.h"

#define S3_REPLICATION_BYTES_MAX (256u << 10)
#define S3_REPLICATION_RULES_MAX 100
#define S3_REPLICATION_TARGETS_MAX 4
#define S3_REPLICATION_WORDS_BYTES 256
#define S3_REPLICATION_ARN "arn:aws:s3:::"
/* The id of a backup rule is this and "REMOTE:PREFIX". Such a rule belongs to `kofn replicate add
 * --all`. It prevails over the others and follows them, and clients neither see nor change it. */
#define S3_BACKUP_RULE "kofn-all:"
#define S3_REPLICATION_TARGET_BYTES (2 * CONFIG_NAME_BYTES_MAX + 2)

/* The user whose rights limit what a rule copies, and the access key if that has a policy. An
 * administrator's rule has neither. Clients do not see these elements. */
struct s3_replication_author {
  struct slice user, access_key;
};

struct s3_replication_target {
  char name[S3_REPLICATION_TARGET_BYTES]; /* "REMOTE/BUCKET" */
  char remote[CONFIG_NAME_BYTES_MAX + 1], bucket[CONFIG_NAME_BYTES_MAX + 1];
  /* These sum its enabled rules up. */
  bool enabled, existing, wants_tags, backup;
  struct slice prefix; /* that all of them share */
  struct s3_replication_author author;
};

struct s3_replication_rule {
  struct slice id, prefix;
  struct s3_replication_author author;
  struct s3_tag tags[S3_OBJECT_TAGS_MAX];
  unsigned tag_count;
  unsigned target; /* an index into `targets` */
  uint64_t priority;
  bool enabled, markers, existing, backup;
  const struct xml_node *node;
  /* A rule that came without an id gets this element. */
  struct xml_node id_node;
  char id_text[16];
};

struct s3_replication {
  struct xml_doc doc;  /* The rules borrow from it. */
  uint64_t written_ms; /* when they were stored, or 0; it tells one set of rules from the next */
  struct s3_replication_target targets[S3_REPLICATION_TARGETS_MAX];
  unsigned target_count, rule_count, backup_count;
  struct s3_replication_rule rules[] _counted_by_(rule_count);
};

/* The errors are -ENOMEM, ERR_CORRUPT for XML of another shape, ERR_INVALID for a value that is not
 * allowed, and -ENOTSUP for what kofn lacks. With the last three, `words` says what is wrong. */
_must_check_ int s3_replication_parse(struct slice xml, char words[S3_REPLICATION_WORDS_BYTES],
                                      struct s3_replication **ret_rules);
/* A comment behind the document keeps `written_ms`. If that is 0, it writes what clients see. */
void s3_replication_write(const struct s3_replication *r, uint64_t written_ms,
                          struct byte_writer *w);
void s3_replication_free(struct s3_replication *r); /* NULL is allowed */

/* Returns NULL if the configuration has no remote of that name. */
const struct config_remote *s3_remote_find(const struct config *config, const char *name);
/* Splits "REMOTE/BUCKET" into the names of a target, or returns ERR_INVALID. */
_must_check_ int s3_replication_target_parse(struct slice name, struct s3_replication_target *ret);
/* Returns the index of the target "REMOTE/BUCKET", or ERR_NOT_FOUND. */
int s3_replication_target_find(const struct s3_replication *r, const char *name);
/* Returns the target of the backup rule for a remote, or NULL. `r` may be NULL. */
const struct s3_replication_target *s3_replication_backup_find(const struct s3_replication *r,
                                                               const char *remote);

/* A version as rules see it. */
struct s3_replication_object {
  struct slice key;
  const struct s3_tags *tags; /* NULL: they are not known, and every rule's tags fit */
  bool marker;                /* It is a delete marker, which has no tags. */
  bool existing;              /* It is older than the target's rules. */
};
/* Returns whether the version goes to the target. */
bool s3_replication_selects(const struct s3_replication *r, unsigned target,
                            const struct s3_replication_object *object);

/* Writes `old` without the rules of a target, or nothing if none is left. With `added`, a rule
 * for that target takes their place. Backup rules stay. `old` may be NULL. */
struct s3_replication_plain {
  struct slice prefix;
  bool markers, existing;
};
void s3_replication_edit(const struct s3_replication *old, const char *target,
                         const struct s3_replication_plain *added, struct byte_writer *w);
/* Does the same with a target's backup rule, which is removed if `id` is NULL. */
void s3_replication_edit_backup(const struct s3_replication *old, const char *target,
                                const char *id, struct byte_writer *w);
/* Writes a client's rules with the backup rules of `old`. Either may be NULL. */
void s3_replication_merge(const struct s3_replication *client, const struct s3_replication *old,
                          struct byte_writer *w);

#endif
