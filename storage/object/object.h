/* object.h: the operations on keys and buckets. The server knows objects through this API.
 *
 * A *_start function begins an operation. If it returns 0, the callback runs exactly once, later,
 * and the operation then frees itself. Where there is a *_cancel function, the caller may use it at
 * any time before the callback. A caller that needs no handle passes NULL for it. The rules are in
 * docs/internals/protocol.md 5, 6 and 8, and the errors in config/base/err.h. */
#ifndef KOFN_STORAGE_OBJECT_OBJECT_H
#define KOFN_STORAGE_OBJECT_OBJECT_H

#include "codec/sum/checksum.h"
#include "codec/sum/cipher.h"
#include "config/dialect.h"
#include "storage/object/body.h"
#include "storage/object/layer.h"

/* Released hosts take a longer note in a part's ETag or in a manifest for corruption. The rest of a
 * longer one (SHA-512) stands in an attribute that all lists carry, which a part's row has no
 * other use for. A manifest leaves such a note out: 10,000 of them would not fit. */
#define PART_NOTE_HEAD_BYTES_MAX 44u
#define PART_NOTE_TAIL_ATTR ATTR_CLASS
static_assert(CHECKSUM_TEXT_MAX <= PART_NOTE_HEAD_BYTES_MAX + ATTR_CLASS_BYTES_MAX,
              "a list carries the whole note");

enum bucket_versioning { VERSIONING_OFF, VERSIONING_ENABLED, VERSIONING_SUSPENDED };

/* The steps of a move to another pool (docs/internals/instances.md). Registers store these
 * values. */
enum move_phase {
  MOVE_NONE,
  MOVE_COPYING,  /* The other instance is the new one. */
  MOVE_PAUSED,   /* It has nearly everything, and writes wait. */
  MOVE_SWITCHED, /* The other instance is the old one now. Writes still wait. */
  MOVE_CLEARING, /* The other instance is old or cancelled, and not every drive knows yet. */
};

struct bucket_move {
  uint8_t phase;
  /* These two are of the other instance. They stay after the move, so no number is used twice. */
  uint8_t instance, pool;
};

/* A bucket as the object layer needs it. */
struct bucket_info {
  char name[64];
  struct id128 uuid;
  unsigned pool;
  enum bucket_state state;
  enum bucket_versioning versioning;
  uint64_t created_ms;
  char owner[CONFIG_CANONICAL_ID_LEN + 1];  /* the owner's canonical id */
  struct id128 settings;                    /* the id of its settings document, or zero */
  char location[CONFIG_NAME_BYTES_MAX + 1]; /* its LocationConstraint, or empty */
  struct bucket_move move;
  enum dialect dialect;
};

/* Returns a set of kofn's own keys, which lies in the system pool, in the form of a bucket. */
static inline struct bucket_info bucket_of_set(const struct id128 *set) {
  return (struct bucket_info){.uuid = *set, .pool = MAP_POOL_SYSTEM, .state = BUCKET_ACTIVE};
}

/* The conditions of a write. The slices are borrowed until the callback. */
struct write_conditions {
  bool if_none_match_any;     /* If-None-Match: * */
  struct slice if_none_match; /* an ETag without quotes that the key must not have */
  struct slice if_match;      /* ETag without quotes, or "*"; data == NULL: none */
  bool has_if_size, has_if_mtime;
  uint64_t if_size, if_mtime_ms; /* size, and Last-Modified to the second */
  bool if_mtime_is_exact;        /* The milliseconds count too. */
  bool has_if_newest;
  struct id128 if_newest; /* the op_id of the key's newest version, which may be a delete marker */
};

enum write_condition {
  CONDITION_NONE,
  CONDITION_MATCH,
  CONDITION_SIZE,
  CONDITION_MTIME,
  CONDITION_NONE_MATCH,
  /* These stop the write or the deletion of a foreign version. */
  CONDITION_FOREIGN_THERE,    /* it has come before, or there is nothing to delete */
  CONDITION_FOREIGN_KILLED,   /* it has come before, and a client has deleted it here */
  CONDITION_FOREIGN_WRITTEN,  /* it would hide, replace or delete what a client has written here */
  CONDITION_FOREIGN_NO_PLACE, /* it cannot stand beneath the version that it names */
};

/* Returns the first condition that is false for `row`, or CONDITION_NONE. A delete marker has no
 * ETag, size or time that a condition could match. */
static inline enum write_condition write_conditions_unmet(const struct write_conditions *want,
                                                          const struct row *row) {
  bool object = row->kind == ROW_PUT;
  if (want->if_match.data && !(object && (slice_eq(want->if_match, SLICE_LIT("*")) ||
                                          slice_eq(want->if_match, row->etag))))
    return CONDITION_MATCH;
  if (want->has_if_size && !(object && want->if_size == row->size)) return CONDITION_SIZE;
  const uint64_t unit_ms = want->if_mtime_is_exact ? 1 : 1000;
  if (want->has_if_mtime && !(object && want->if_mtime_ms / unit_ms == row->mtime_ms / unit_ms))
    return CONDITION_MTIME;
  bool excluded = want->if_none_match_any ||
                  (want->if_none_match.data && slice_eq(want->if_none_match, row->etag));
  return object && excluded ? CONDITION_NONE_MATCH : CONDITION_NONE;
}

static inline bool write_conditions_any(const struct write_conditions *want) {
  return want->if_none_match_any || want->if_none_match.data || want->if_match.data ||
         want->has_if_size || want->has_if_mtime || want->has_if_newest;
}

/* Returns whether the conditions can hold only for an object that exists. */
static inline bool write_conditions_need_object(const struct write_conditions *want) {
  return want->if_match.data || want->has_if_size || want->has_if_mtime;
}

/* The key of an encrypted object and of all its parts. */
struct object_key {
  uint8_t bytes[CIPHER_KEY_LEN];
  bool sealed;               /* as in codec/sum/seal.h; else as in cipher.h */
  struct id128 manifest;     /* If not zero, a reader takes only a manifest with this digest. */
  struct digest_key digests; /* for a writer */
};

/* ---- PUT and DELETE ---- */
/* The sums of a whole body. Only those that the caller asked for are filled. */
struct object_put_sums {
  uint64_t size;
  uint8_t of[CHECKSUM_KINDS][CHECKSUM_LEN_MAX];
};

enum compression : uint8_t {
  COMPRESSION_OFF,
  COMPRESSION_ON, /* unless the body is encrypted */
  COMPRESSION_ALL,
};

struct object_put_args {
  const struct bucket_info *bucket; /* copied */
  struct slice key;
  uint8_t kind;      /* ROW_PUT or ROW_TOMB (DELETE: body NULL) */
  struct body *body; /* NULL: empty */
  const struct attr *attrs;
  unsigned attr_count;
  struct write_conditions conditions;
  const uint8_t *content_md5; /* MD5_LEN bytes or NULL: ERR_BAD_DIGEST when the body differs */
  struct slice etag;          /* data == NULL: hex MD5 of the body */
  /* Runs once, when all checks that need no body have passed, so that the server can send 100
   * Continue. It never runs inside the start, and it may be NULL. */
  void (*want_body)(void *arg);
  unsigned sums; /* 1u << enum checksum_kind: taken of the body, beside its MD5, on the CPU lanes */
  /* Gives the caller its last chance to refuse: the body has ended, Content-MD5 is right, and no
   * row exists yet. It returns 0 or the error to fail with. It may write into the attributes'
   * values, but not change their number or lengths. It runs at most once, on the loop, and may be
   * NULL. */
  int (*body_ended)(void *arg, const struct object_put_sums *sums);
  /* If not NULL, the body is encrypted with this key, which is copied. ETag, sums and size are
   * those of the plain body. */
  const struct object_key *cipher_key;
  enum compression compression; /* The PUT compresses only a body that gains enough. */
  /* If not NULL, this points into an attribute's value, and gets the seal_proof of the size. */
  char *proof;
  /* Only storage/object/upload sets this, for a part or a manifest. */
  const struct put_upload *upload;
  /* If not NULL, the PUT imports this chosen row, with the body as its blob
   * (docs/internals/instances.md). The row is borrowed until the callback. */
  const struct row *import;
  struct slice note; /* for the feed (storage/protocol/feed/note.h), or empty; it is copied */
  /* The PUT writes the foreign version that ATTR_FOREIGN among `attrs` describes. With
   * CONDITION_FOREIGN_THERE the result names the version that is there. */
  bool foreign;
  /* If not NULL, the foreign version goes directly beneath the one with this version_id_name, or
   * beneath "null" if that is zero. It needs all N drives, and fails with ERR_NO_SUCH_VERSION if
   * the other version is missing. The name is copied. */
  const struct id128 *beneath;
};

struct object_put_result {
  /* The errors are ERR_UNAVAILABLE (nothing happened), ERR_UNKNOWN_OUTCOME, ERR_PRECONDITION,
   * ERR_NO_SUCH_KEY (a condition on a missing key), ERR_CONFLICT, ERR_NO_SPACE, ERR_SLOW_DOWN,
   * ERR_BAD_DIGEST, ERR_BODY_*, ERR_TOO_LARGE (the row), ERR_BUCKET_DELETING, ERR_CLIENT_GONE,
   * ERR_CANCELLED, and those of body_ended and of allowance.h. */
  int err;
  char etag[ETAG_BYTES_MAX + 1];
  struct version ver;
  struct id128 op_id; /* names the version, where `keep` */
  bool keep;
  uint64_t size, mtime_ms;
  uint32_t missing; /* slots without a chunk */
  bool over_marker; /* conditional: the base was a delete marker */
  bool below;       /* The upload had been completed, and a later version stands above it. */
  enum write_condition unmet; /* the false condition, with ERR_PRECONDITION */
  bool wrong_md5;             /* the body does not match content_md5 */
  uint8_t md5[MD5_LEN];       /* of the body, with wrong_md5 */
};

struct object_put;
typedef void (*object_put_cb)(void *arg, const struct object_put_result *result);
/* Starts a PUT or DELETE. The returned pointer is valid until cb has returned; calls to drives
 * beyond W may go on afterwards. After -ENOMEM nothing has started. */
_must_check_ int object_put_start(struct object_layer *o, const struct object_put_args *args,
                                  object_put_cb cb, void *arg, struct object_put **ret_put);
void object_put_cancel(struct object_put *put);

/* ---- GET and HEAD ---- */
struct object_get;
struct object_get_ops {
  /* Reports the newest chosen version. On success `row` is valid until `done`, and the receiver
   * must call exactly one of object_get_read and object_get_close, now or later.
   *
   * The errors are ERR_NO_SUCH_KEY, ERR_NO_SUCH_VERSION, ERR_DELETE_MARKER, ERR_UNAVAILABLE and
   * ERR_CANCELLED. If a delete marker is the cause, `row` is that marker until this returns. After
   * an error `done` does not run, and `get` is freed when this returns. */
  void (*found)(void *arg, struct object_get *get, int err, const struct row *row);
  /* Reports the end of object_get_read: 0, ERR_UNAVAILABLE, ERR_SLOW_DOWN or the sink's error.
   * After an error with `sent_any` the server must reset the connection. `get` is freed when this
   * returns. */
  void (*done)(void *arg, int err, bool sent_any);
};
/* Starts a GET and copies the key. For a HEAD `want_data` is false, and the chunks need not be in
 * reach. */
_must_check_ int object_get_start(struct object_layer *o, const struct bucket_info *bucket,
                                  struct slice key, bool want_data,
                                  const struct object_get_ops *ops, void *arg,
                                  struct object_get **ret_get);
/* Names one version of a key. */
struct object_version {
  bool is_null; /* what was written while versioning was not enabled */
  struct id128 op_id;
  bool by_name; /* `op_id` is the version_id_name of `id`, and the drives find the op_id */
  /* For a kill: the source has deleted the version, so it goes only if it is foreign. */
  bool withdrawn;
  char id[VERSION_ID_BYTES_MAX + 1]; /* as clients know it; empty: "null", or the op_id in hex */
};
_must_check_ int object_get_version_start(struct object_layer *o, const struct bucket_info *bucket,
                                          struct slice key, const struct object_version *version,
                                          bool want_data, const struct object_get_ops *ops,
                                          void *arg, struct object_get **ret_get);
/* Streams [offset, offset+len) of the object into the sink; 0 < len, within the size. The first
 * write happens only after the first stripe was verified. */
void object_get_read(struct object_get *get, uint64_t offset, uint64_t len, struct sink *sink);
/* Sets the key that the object was encrypted with, and copies it. Call it before object_get_read
 * and object_get_parts. */
void object_get_cipher(struct object_get *get, const struct object_key *key);
/* Replaces the attributes of the row that `found` reported with a copy of these, encoded as in
 * row.h. Call it before the read or close. The error is -ENOMEM. */
_must_check_ int object_get_set_attrs(struct object_get *get, struct slice attrs, unsigned count,
                                      uint64_t written_ms);
/* Tells `found` whether its ERR_UNAVAILABLE is due to a write that cannot be decided now. */
bool object_get_is_undecided(const struct object_get *get);
/* Frees `get` without reading. */
void object_get_close(struct object_get *get);
/* Makes `found` or `done` run soon with ERR_CANCELLED. It may be called at any time. */
void object_get_cancel(struct object_get *get);

/* ---- an object that came in parts (upload.h) ---- */
struct upload_part {
  unsigned number;
  char md5[2 * MD5_LEN + 1];
  char note[CHECKSUM_TEXT_MAX + 1];
  uint64_t size, mtime_ms;
  uint64_t compressed_len; /* as in struct row */
  struct id128 data_id, op_id;
};
/* Reports the parts of the object that `get` has found (row.manifest_len is not 0). It runs once,
 * later, and the receiver then reads or closes `get` as after `found`. */
typedef void (*object_parts_cb)(void *arg, int err, const struct upload_part *parts,
                                unsigned count);
void object_get_parts(struct object_get *get, object_parts_cb cb, void *arg);
/* Parts are reported as they are stored. This decrypts `md5` and `note` of a copy, or empties them
 * if their key is missing. */
void object_get_open_part(const struct object_get *get, struct upload_part *part);

/* ---- DELETE of one version, for good ---- */
/* The errors are ERR_NO_SUCH_VERSION (nothing to do), ERR_UNAVAILABLE (nothing happened) and
 * ERR_UNKNOWN_OUTCOME. */
struct object_kill_result {
  int err;
  bool marker;                /* it was a delete marker */
  enum write_condition unmet; /* with ERR_PRECONDITION; also for callers that check conditions */
};
typedef void (*object_kill_cb)(void *arg, const struct object_kill_result *result);
/* Deletes one version for good and copies the key. It cannot be cancelled. If a "null" version is
 * given with an op_id, no other "null" version is deleted. */
_must_check_ int object_kill_start(struct object_layer *o, const struct bucket_info *bucket,
                                   struct slice key, const struct object_version *version,
                                   object_kill_cb cb, void *arg);
struct object_kill_note {
  struct slice note;  /* as in object_put_args */
  bool absent_counts; /* The feed gets it even if the version is not there. */
  bool known_absent;  /* The caller has found that, so nothing is read or deleted. */
};
_must_check_ int object_kill_noted_start(struct object_layer *o, const struct bucket_info *bucket,
                                         struct slice key, const struct object_version *version,
                                         struct object_kill_note note, object_kill_cb cb,
                                         void *arg);

/* ---- AMEND: other attributes for a version that is there; its data is not written again ---- */
struct object_amend_args {
  const struct bucket_info *bucket; /* copied, like the rest */
  struct slice key;
  struct id128 op_id;       /* the version that is meant: what the key must hold */
  const struct attr *attrs; /* all of them, those that stay included */
  unsigned attr_count;
  struct slice note;   /* as in object_put_args */
  struct version read; /* of the row from which those that stay were copied; zero: none were */
  struct latch *latch; /* an exclusive one of the key, which lives until the callback */
  uint64_t mtime_ms;   /* If not 0, it replaces the version's time. */
};
/* ERR_PRECONDITION means that the key holds another version by now, or none, and ERR_OVERTAKEN that
 * the version has another row than `read`. The other errors are
 * ERR_TOO_LARGE, ERR_CONFLICT, ERR_UNAVAILABLE and ERR_UNKNOWN_OUTCOME. */
typedef void (*object_amend_cb)(void *arg, int err);
/* Starts the change, which is short and cannot be cancelled. After -ENOMEM nothing has started. */
_must_check_ int object_amend_start(struct object_layer *o, const struct object_amend_args *args,
                                    object_amend_cb cb, void *arg);

/* ---- RESOLVE: background, and for the list's undetermined keys ---- */
struct object_resolve;
/* Success means that the key is decided, as chosen or absent, and that dead rows are discarded. */
typedef void (*object_resolve_cb)(void *arg, int err);
/* Resolves the key. Unless `op_id` is NULL, it then resolves that version, which may stand below
 * what the key holds. */
_must_check_ int object_resolve_start(struct object_layer *o, unsigned pool,
                                      const struct id128 *bucket, struct slice key,
                                      const struct id128 *op_id, object_resolve_cb cb, void *arg);

/* ---- LIST ---- */
struct object_list_args {
  const struct bucket_info *bucket; /* copied */
  struct slice prefix, delimiter;   /* copied; empty: none */
  struct slice from; /* The list starts strictly after this key or common prefix. It is copied. */
  unsigned limit;    /* keys + common prefixes; 1..1000 */
  /* If not NULL, says for each drive whether it refuses ACCEPT in this bucket; it is copied. The
   * list asks only those drives, and fails with ERR_UNAVAILABLE on a key that they cannot decide.
   * An empty result then holds for good, whatever is still on its way to the others. */
  const bool *frozen;
  bool with_attrs;
};
struct object_list_item {
  struct slice key; /* or the common prefix */
  bool is_prefix;
  uint64_t size, mtime_ms;
  struct slice etag, class; /* class: the value of ATTR_CLASS; empty: none */
  struct row_sum sum;
  /* With `with_attrs`, these are encoded as in row.h. They are all of the row's, unless those are
   * long or a drive of 0.5.0 has listed it. Then they are at most those of row_listed_attrs and its
   * like, and the caller reads the row. */
  struct slice attrs;
};
struct object_list_result {
  int err;                /* ERR_UNAVAILABLE: too few drives */
  struct slice undecided; /* the key that they cannot decide, if that is the cause */
  bool truncated;
  unsigned count;
  const struct object_list_item *items; /* in byte order; valid until the callback returns */
};
struct object_list;
typedef void (*object_list_cb)(void *arg, const struct object_list_result *result);
_must_check_ int object_list_start(struct object_layer *o, const struct object_list_args *args,
                                   object_list_cb cb, void *arg, struct object_list **ret_list);
void object_list_cancel(struct object_list *list);

/* ---- LIST of versions ---- */
struct object_versions_args {
  const struct bucket_info *bucket; /* copied, as are all slices */
  struct slice prefix, delimiter;
  struct slice key_marker; /* start strictly after this key, or ... */
  bool has_id_marker;      /* ... in it, behind this version ... */
  struct id128 id_marker;
  bool null_marker;     /* ... or behind its "null" version */
  bool marker_by_name;  /* `id_marker` is a version_id_name, which may be of a killed version */
  bool marker_is_place; /* if no version has that name, it is an op_id; else the key begins anew */
  unsigned limit;       /* versions + delete markers + common prefixes; 1..1000 */
  const bool *frozen;   /* as in object_list_args */
  /* If a version below the latest cannot be decided, the list shows it and goes on. It may have
   * been acknowledged, but it may also vanish. */
  bool shows_undecided;
};
struct object_version_item {
  struct slice key; /* or the common prefix */
  bool is_prefix;
  bool keep; /* else it is the "null" version */
  bool marker, latest;
  bool foreign, replica;
  struct slice foreign_id; /* empty unless the version is known by it; see struct foreign */
  struct id128 op_id;
  uint64_t size, mtime_ms;
  uint64_t compressed_len; /* as in struct row */
  struct slice etag, class;
  struct row_sum sum;
  struct slice attrs; /* only for an object_list_item */
};
struct object_versions_result {
  int err;
  struct slice undecided; /* as in object_list_result */
  bool marker_unknown;    /* no version has the name of `id_marker` */
  bool truncated;
  unsigned count;
  const struct object_version_item *items; /* by key, then newest first; until the callback ends */
};
struct object_versions;
typedef void (*object_versions_cb)(void *arg, const struct object_versions_result *result);
_must_check_ int object_versions_start(struct object_layer *o,
                                       const struct object_versions_args *args,
                                       object_versions_cb cb, void *arg,
                                       struct object_versions **ret_list);
void object_versions_cancel(struct object_versions *list);

/* ---- Buckets (docs/internals/protocol.md 12) ---- */
typedef void (*bucket_cb)(void *arg, int err, const struct bucket_info *info);
/* Finds an ACTIVE bucket, or reports ERR_NO_SUCH_BUCKET, ERR_BUCKET_DELETING or ERR_UNAVAILABLE.
 * The answer may be a second old, or 60 s without a quorum unless `for_write` is set. The name need
 * not be valid. With `for_write` it waits while the bucket changes its pool. */
void bucket_lookup(struct object_layer *o, struct slice name, bool for_write, bucket_cb cb,
                   void *arg);
/* Works like bucket_lookup for a read, but asks the drives even if the cache is fresh. */
void bucket_lookup_anew(struct object_layer *o, struct slice name, bucket_cb cb, void *arg);
/* Creates a bucket that has this settings document from its first moment. An empty one means none,
 * and the bytes must live until cb. The errors are ERR_BUCKET_EXISTS (`info` names the owner),
 * ERR_UNAVAILABLE, ERR_CONFLICT and ERR_UNKNOWN_OUTCOME. */
void bucket_create(struct object_layer *o, struct slice name, unsigned pool, struct slice owner,
                   struct slice location, enum dialect dialect, struct slice document, bucket_cb cb,
                   void *arg);
/* Deletes a bucket. The errors are ERR_NO_SUCH_BUCKET, ERR_BUCKET_NOT_EMPTY, ERR_UNAVAILABLE and
 * ERR_CONFLICT, which a bucket that moves gets too. */
void bucket_delete(struct object_layer *o, struct slice name, bucket_cb cb, void *arg);
/* Changes a bucket's versioning, and reports when no gateway caches the old state any more. If
 * `settings` is not NULL, the bucket must still have that document, or the result is ERR_CONFLICT.
 * The other errors are ERR_NO_SUCH_BUCKET, ERR_BUCKET_DELETING, ERR_UNAVAILABLE and
 * ERR_UNKNOWN_OUTCOME. */
void bucket_set_versioning(struct object_layer *o, struct slice name,
                           enum bucket_versioning versioning, const struct id128 *settings,
                           bucket_cb cb, void *arg);
/* Gives the bucket to the owner with this canonical id, and reports when every gateway obeys that.
 * The caller moves the bucket's quota. ERR_CONFLICT means that the bucket is moving, or has got a
 * third owner since the caller read it. */
void bucket_set_owner(struct object_layer *o, const struct bucket_info *bucket, const char *owner,
                      bucket_cb cb, void *arg);
typedef void (*bucket_list_cb)(void *arg, int err, const struct bucket_info *buckets,
                               unsigned count, bool truncated);
/* Lists up to `limit` (1..1000) buckets with `prefix` in name order, strictly after `from`. */
void bucket_list(struct object_layer *o, struct slice from, struct slice prefix, unsigned limit,
                 bucket_list_cb cb, void *arg);
/* Lists the buckets that are being deleted too. */
void bucket_list_any(struct object_layer *o, struct slice from, unsigned limit, bucket_list_cb cb,
                     void *arg);
/* The uuid of the system "bucket" whose keys are bucket names. */
extern const struct id128 bucket_system_uuid;

#endif
