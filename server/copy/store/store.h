/* store.h: the table of functions through which a copy reads a bucket.
 *
 * s3.c reads another store, and so also serves for the target. local.c reads the host's own
 * cluster. Each function waits, retries transient errors for a while, and explains a failure in
 * `why`, which has WHY_BYTES. */
#ifndef KOFN_SERVER_COPY_STORE_STORE_H
#define KOFN_SERVER_COPY_STORE_STORE_H

#include "config/base/invariant.h"
#include "server/copy/format/facts.h"
#include "server/copy/format/layout.h"
#include "server/copy/format/plan.h"

#define WHY_BYTES (REMOTE_WORDS_BYTES + 256)
#define SMALL_BYTES_MAX (256u << 10) /* Such an object is read into memory with its metadata. */
#define RING_BYTES (1u << 20)
#define WHY_SSE_C "it is encrypted with a key that only its client has (SSE-C)"
#define WHY_ARCHIVED "it is archived, and must be restored first"
#define WHY_NOT_AS_LISTED "the source's listing does not match the object that it returns"
#define WHY_CHANGED "it has changed while it was read"

/* How a read, a write or a whole action has ended. key.c decides what follows. */
enum outcome {
  OUTCOME_OK,
  OUTCOME_UNWANTED,
  /* The key has to be listed again. */
  OUTCOME_STALE,        /* It has changed, or a write may or may not have happened. */
  OUTCOME_OVERTAKEN,    /* The target does not have what the write's condition expects. */
  OUTCOME_NOT_A_COPY,   /* The stamp of the supposed copy names another version. */
  OUTCOME_NO_COPY,      /* The target answers 404. */
  OUTCOME_GONE,         /* The source does not have the version. */
  OUTCOME_INCONSISTENT, /* The source contradicts its list or itself. */
  OUTCOME_BAD_DIGEST,   /* Its bytes do not match its ETag or its checksum. */
  /* Later versions of the key can follow. */
  OUTCOME_NOTE,
  OUTCOME_MISSING,
  OUTCOME_DIFFERS,
  OUTCOME_EXTRA,
  OUTCOME_UNSUPPORTED,
  OUTCOME_CLIENT_CHANGE, /* A client's change at the target stays. */
  /* No later version may be written. */
  OUTCOME_CONFLICT,
  OUTCOME_UNLISTED,      /* The target does not list the key under its name, or would not. */
  OUTCOME_BAD_CHECKSUM,  /* The target may have refused only the checksum; see send_version. */
  OUTCOME_BAD_TAGS,      /* or only the tags */
  OUTCOME_BAD_STAMP,     /* or only the stamp */
  OUTCOME_BAD_PARTS,     /* or only the sizes of the parts */
  OUTCOME_BAD_CONDITION, /* or only the condition */
  OUTCOME_FAILED,
  OUTCOME_DENIED,      /* The target refuses it until an operator steps in. */
  OUTCOME_UNREACHABLE, /* A store does not answer. */
};

/* Writes `why`, and returns the outcome. */
enum outcome explain(enum outcome outcome, char *why, const char *format, ...) _printf_(3, 4);

/* What a store has turned out to lack while it was used. */
enum store_lack {
  LACKS_TAGS = 1 << 0,
  LACKS_ACLS = 1 << 1,
  LACKS_METADATA = 1 << 2,
  LACKS_UNEVEN_PARTS = 1 << 3,
  LACKS_TRUE_ETAGS = 1 << 4,
  LACKS_FOLDER_FACTS = 1 << 5,
};

/* One bucket on one side. */
struct copy_store {
  const struct copy_store_ops *ops;
  void *arg;
  struct remote_writable *writable; /* NULL unless it is the target of a copy that writes */
  struct slice bucket;
  bool is_target;
  bool marks_imports;           /* Its lists are to set `imported` and `replica`. */
  bool hides_fences;            /* Its lists are to leave out markers; see s3.c. */
  bool needs_acls, needs_locks; /* The survey is to ask for these traits. */
  bool lists_history;           /* If it keeps history, its lists are to show that. */
  uint64_t at_ms;               /* of that history, and of the tags and locks; 0: now */
  struct store_traits traits;
  unsigned lacks;
  unsigned keys_max; /* A source may set it, to have a walk work on fewer keys at once. */
};

/* One version in one store, and what has been read of it. */
struct copy_object {
  struct copy_store *store;
  struct slice key, id;
  uint64_t size;
  const struct copy_version *listed; /* may be NULL at the target */
  struct byte_writer facts, bytes;
  struct layout layout;
  bool foreign_etag; /* Another store may have made its ETag, which need not be an MD5. */
  bool stale_etag;   /* The source knows that its ETag is that of other bytes. */
  unsigned unread;   /* the groups of facts that the source has denied */
  unsigned outdated; /* those that may be older than a copy's, and so never weaken it */
  /* If the copy sets the first, a source that `confirms` checks the bytes by other means, and sets
   * the second, here or in the ring, where it has none. */
  bool doubts_etag, unproven;
  bool may_be_misread; /* A copy may have wrong bytes although all else is equal. */
};
/* Frees what has been read. */
void copy_object_clear(struct copy_object *o);

static inline struct slice fact(const struct copy_object *o, const char *name) {
  return remote_headers_find(written(&o->facts), name);
}

/* The buffer between the fiber that reads a range and the fiber that consumes it. */
struct ring {
  uint8_t *bytes;
  size_t size;
  uint64_t filled, drained;
  uint64_t *moved; /* a counter to which `filled` is added, or NULL */
  bool unproven;   /* as in struct copy_object */
  struct fiber_group reader;
  struct fiber_cond has_bytes, has_room;
  struct remote_call *get, *put; /* are resumed at the same moments; may be NULL */
  void (*sink)(struct ring *r, struct slice bytes); /* If set, it gets the bytes without a copy. */
};
/* Takes as many bytes as there is room for, and returns their number. */
size_t ring_fill(struct ring *r, struct slice bytes);
/* Returns the next contiguous bytes, which stay until they are drained. */
struct slice ring_peek(const struct ring *r);
void ring_drain(struct ring *r, size_t len);

static inline size_t ring_room(const struct ring *r) {
  return r->size - (r->filled - r->drained);
}

enum {
  DESCRIBE_HEAD = 1,  /* Without it, the facts that the list has shown are enough. */
  DESCRIBE_BYTES = 2, /* Read a small object's bytes too. */
  DESCRIBE_TAGS = 4,
  DESCRIBE_ACL = 8,
  DESCRIBE_IF_NEWEST = 16, /* Return OUTCOME_STALE unless it surely is the key's newest version. */
  DESCRIBE_RIGHTS = 32,
};

struct copy_store_ops {
  /* Fills in zeroed traits. The caller's rights may be limited to keys with `prefix`. */
  enum outcome (*survey)(struct copy_store *s, struct slice prefix, struct store_traits *traits,
                         char *why);
  /* Lists one page, which may be short or empty. OUTCOME_INCONSISTENT is worth asking again. */
  enum outcome (*list)(struct copy_store *s, struct slice prefix, const struct place *from,
                       unsigned count_max, struct page *ret_page, char *why);
  /* Returns OUTCOME_GONE only if the version surely does not exist, not even as a delete marker. */
  enum outcome (*exists)(const struct copy_object *o, char *why);
  /* Fills `facts`, and perhaps `bytes`. A source checks them against `listed`. */
  enum outcome (*describe)(struct copy_object *o, unsigned flags, char *why);
  /* Fills `layout`, which has as many parts as the ETag says, or frees it if they are unknown. */
  enum outcome (*parts)(struct copy_object *o, char *why);
  /* Fills a ring with a range. Returns OUTCOME_STALE if the ETag is no longer that in `facts`. */
  enum outcome (*read)(const struct copy_object *o, uint64_t offset, uint64_t length,
                       struct ring *ring, char *why);
};

extern const struct copy_store_ops copy_store_s3; /* `arg` is a struct remote. */
/* `arg` is a struct s3. No policy, rate limit or access log applies to these reads. */
extern const struct copy_store_ops copy_store_local;

#endif
