/* backup.h: copies every bucket, present and future, to a remote (docs/use/backup.md).
 *
 *   backup_check -> the plan is stored -> the watch finds buckets without a backup rule
 *                                      -> backup_enroll: choose a name, create it, store the rule
 *
 * From then on the bucket has an ordinary target. Until then the report shows it as pending, so it
 * never counts as copied. A bucket that exists at the remote is not taken over, because it may hold
 * the copy of another site, or of a deleted bucket of the same name. */
#ifndef KOFN_SERVER_REPLICATE_BACKUP_H
#define KOFN_SERVER_REPLICATE_BACKUP_H

#include <jansson.h>

#include "server/replicate/site.h"
#include "server/replicate/watch.h"

#define BACKUP_PREFIX_BYTES_MAX 40
#define BACKUP_REQUEST_MS 20000

/* Returns the plans by the names of their remotes. Each has "bucket_prefix" and "since_ms". While
 * some bucket cannot be enrolled it also has "error", and "refused_ms" unless that is transient. */
_waits_ int backup_plans_read(struct object_layer *o, json_t **ret_plans);
_waits_ int backup_start(struct object_layer *o, const char *remote, const char *prefix);
/* Stores the plans that restored rules of a backup imply, or only that of `remote` in any case. */
_waits_ int backup_plans_restore(struct watch *w, const char *remote);
/* Deletes the plan and some of its rules. The caller repeats it until *ret_removed is 0. Returns
 * ERR_NOT_FOUND if there is neither. The configuration need not have the remote. */
_waits_ int backup_stop(struct watch *w, const char *remote, unsigned *ret_removed);

/* Returns PREFIX + NAME. If that is no valid name, or with `unique`, it ends with a part of the
 * bucket's identity. */
struct s3_replication_target backup_target(const char *remote, const char *prefix,
                                           const struct bucket_info *bucket, bool unique);

/* Notes the copy from which a bucket was restored without its rule, for want of that remote. */
_waits_ int backup_note_origin(struct object_layer *o, const struct bucket_info *bucket,
                               const char *target);

/* A zeroed struct is idle. Its owner cancels and joins `pass`. */
struct enroller {
  struct fiber_group pass;
  uint64_t due_ms;
};
/* Starts enrolling the buckets that are pending for this remote, in the background. */
void backup_enroll(struct enroller *e, struct site *site, const struct watch *w);

/* Creates a bucket with versioning and object lock, as far as the store has them. It may be
 * repeated. `call` is used as in site.h. */
_waits_ bool backup_make_bucket(struct site *site, struct remote_call *call, const char *bucket,
                                bool lock);

/* The caller fills in `prefix` and the arrays, which get sentences. */
struct backup_findings {
  const char *prefix;
  json_t *problems, *notes;
  bool fatal; /* Nothing could be copied, so the operator cannot accept the problems. */
};
/* Tries whether the remote can take what the cluster has. An error is one of this cluster. */
_waits_ int backup_check(struct site *site, struct backup_findings *f);

#endif
