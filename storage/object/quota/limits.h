/* limits.h: the quotas of one owner and of that owner's buckets, as one document of the system
 * pool.
 *
 * While the owner has a quota, the document names all the owner's buckets, so that adding them up
 * needs no list. The first write into a new bucket enters it.
 *
 * It names each bucket by the instance in which its use is measured. After a move, the first write
 * enters the new instance, and so does the mover before it drops the old one. */
#ifndef KOFN_STORAGE_OBJECT_QUOTA_LIMITS_H
#define KOFN_STORAGE_OBJECT_QUOTA_LIMITS_H

#include "storage/object/allowance.h"
#include "storage/protocol/instance.h"

#define QUOTA_NONE UINT64_MAX
#define QUOTA_UNLIMITED ((struct quota_amount){{QUOTA_NONE, QUOTA_NONE}})
#define QUOTA_LIMIT_MAX (1ull << 62)
#define LIMITS_BUCKETS_MAX 1900
#define LIMITS_FRESH_MS CACHES_FRESH_MS

/* This set holds the limits under "limits/OWNER", and the claims of account.h. */
extern const struct id128 quota_set;
#define LIMITS_KEY_PREFIX "limits/"

struct bucket_limit {
  struct id128 uuid;
  unsigned pool;
  struct quota_amount most;
};

struct limits {
  char etag[ID128_HEX_LEN + 1];         /* empty if there is no document */
  char name[CONFIG_NAME_BYTES_MAX + 1]; /* of the owner, for lists and metrics */
  struct quota_amount most;             /* of all buckets together */
  unsigned count;
  struct bucket_limit buckets[];
};

static inline bool quota_is_set(const struct quota_amount *most) {
  return most->of[QUOTA_BYTES] != QUOTA_NONE || most->of[QUOTA_OBJECTS] != QUOTA_NONE;
}

static inline bool limit_names_instance(const struct bucket_limit *l, const struct bucket_info *b) {
  return instance_of(&l->uuid) == instance_of(&b->uuid) && l->pool == b->pool;
}

/* Returns NULL if the document names no instance of the bucket. */
const struct bucket_limit *limits_find(const struct limits *limits, const struct id128 *uuid);

/* Parses a count, a size or "none". Unlike a size in the configuration, this is typed into forms
 * too, and may be "1.5 tb". */
bool quota_limit_parse(const char *text, bool is_size, uint64_t *ret_limit);

/* Parses a document, which the caller frees. An empty text stands for none. */
_must_check_ int limits_decode(struct slice text, const char *etag, struct limits **ret_limits);

/* If this returns 0, cb runs exactly once, later. On success its receiver frees `limits`. */
typedef void (*limits_cb)(void *arg, int err, struct limits *limits);
_must_check_ int limits_read_start(struct object_layer *o, const char *owner, limits_cb cb,
                                   void *arg);

struct limits_edit {
  struct id128 bucket;                  /* zero for the owner's own quota */
  char name[CONFIG_NAME_BYTES_MAX + 1]; /* of the owner; empty: as before */
  bool sets[QUOTA_KINDS];
  struct quota_amount most;
  bool expects; /* The edit fails with ERR_PRECONDITION unless the limits are `was`. */
  struct quota_amount was;
  bool adopts; /* The bucket is entered although it still has another owner. */
};
/* Brings the document's buckets up to date, and applies `edit` unless that is NULL. After an edit,
 * cb runs when every gateway obeys it. The errors are ERR_TOO_LARGE (too many buckets),
 * ERR_CONFLICT, ERR_UNAVAILABLE and ERR_UNKNOWN_OUTCOME. */
_must_check_ int limits_change_start(struct object_layer *o, const char *owner,
                                     const struct limits_edit *edit, void (*cb)(void *arg, int err),
                                     void *arg);

/* Many edits of one owner, for a caller that has listed the buckets once for many owners. */
struct limits_batch {
  const struct limits_edit *edits;
  const struct bucket_info *buckets; /* all of that owner */
  unsigned edit_count, bucket_count;
};
/* Works like limits_change_start, but makes one pass and does not wait for the gateways. The caller
 * calls caches_void, lists again, and sends a batch without edits. The arrays are borrowed. */
_must_check_ int limits_batch_start(struct object_layer *o, const char *owner,
                                    const struct limits_batch *batch,
                                    void (*cb)(void *arg, int err), void *arg);

#endif
