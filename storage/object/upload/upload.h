/* upload.h: multipart uploads, as the server knows them (docs/internals/multipart.md).
 *
 *   create -> OPEN --complete--> COMPLETING --> the object, and the register is gone
 *               \--abort--> gone, and its parts with it
 *
 * A register for each upload, its parts and the object stand on the same drives. The object's row
 * names the parts' data, which is never copied. Every operation here: its callback runs exactly
 * once, later; arguments are copied unless said otherwise; there is no cancel except where said.
 * `upload` is what S3 calls the upload id: 32 hex digits in text. */
#ifndef KOFN_STORAGE_OBJECT_UPLOAD_UPLOAD_H
#define KOFN_STORAGE_OBJECT_UPLOAD_UPLOAD_H

#include "storage/object/object.h"
#include "storage/protocol/upload_key.h"

/* ---- create ---- */
/* A row's own fields and what a complete adds take up to 1.5 KiB: digests, ETag, checksum, lock,
 * the fields of an import and the state `completing`. More would not fit the largest tags. */
constexpr size_t UPLOAD_COMPLETE_BYTES_MAX = 1536;

/* Returns whether all later rows of an upload with these attributes fit, if its complete has a note
 * of this length. */
static inline bool upload_attrs_fit(const struct attr *attrs, unsigned count, size_t note_len) {
  size_t len = UPLOAD_COMPLETE_BYTES_MAX + note_len;
  for (unsigned i = 0; i < count; i++) len += 4 + attrs[i].name.len + attrs[i].value.len;
  return len <= ROW_BYTES_MAX;
}

/* Reports the new id, or ERR_UNAVAILABLE, ERR_TOO_LARGE, ERR_NO_SPACE, ERR_BUCKET_DELETING or
 * ERR_UNKNOWN_OUTCOME. */
typedef void (*upload_create_cb)(void *arg, int err, const struct id128 *upload);
/* Begins an upload. The object will have `attrs`, except those whose names begin with "upload-",
 * which stay with the register. */
_must_check_ int upload_create_start(struct object_layer *o, const struct bucket_info *bucket,
                                     struct slice key, const struct attr *attrs,
                                     unsigned attr_count, upload_create_cb cb, void *arg);

/* ---- look up ---- */
/* On success `row` is the upload's register, valid until this returns. ERR_NO_SUCH_KEY means that
 * the upload does not exist or is over; the other error is ERR_UNAVAILABLE. */
typedef void (*upload_find_cb)(void *arg, int err, const struct row *row);
_must_check_ int upload_find_start(struct object_layer *o, const struct bucket_info *bucket,
                                   struct slice key, const struct id128 *upload, upload_find_cb cb,
                                   void *arg);

/* ---- a part ---- */
struct upload_part_args {
  const struct bucket_info *bucket;
  struct slice key;
  const struct id128 *upload;
  unsigned number;   /* 1..PART_NUMBER_MAX */
  struct body *body; /* as in object_put_args, like the next five */
  const uint8_t *content_md5;
  void (*want_body)(void *arg);
  unsigned sums;
  int (*body_ended)(void *arg, const struct object_put_sums *sums);
  const struct object_key *cipher_key; /* All parts, and readers of the object, use the same key. */
  enum compression compression;
  /* Text that is stored with the part and comes back with it: its checksum. At most
   * CHECKSUM_TEXT_MAX bytes; borrowed until the callback; body_ended may still write into it. */
  struct slice note;
  struct slice md5; /* in hex, if the caller knows it; the body is then not hashed */
};
/* Stores a part of an upload that the caller has found with upload_find_start. Result and cancel
 * work as for object_put_start. result.etag is the hex MD5, and ERR_UPLOAD_OVER means that the
 * upload was aborted. */
_must_check_ int upload_part_start(struct object_layer *o, const struct upload_part_args *args,
                                   object_put_cb cb, void *arg, struct object_put **ret_put);

/* ---- parts ---- */
/* `parts` has the last part written for each number, in order, and is valid until this returns. */
typedef void (*upload_parts_cb)(void *arg, int err, const struct upload_part *parts, unsigned count,
                                bool truncated);
/* Lists up to `limit` (1..PART_NUMBER_MAX) parts with numbers above `after`. It does not check that
 * the upload exists. */
_must_check_ int upload_parts_start(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, const struct id128 *upload, unsigned after,
                                    unsigned limit, upload_parts_cb cb, void *arg);

/* ---- complete ---- */
/* The caller's choice among the stored parts. It is zeroed before `choose` runs. */
struct upload_choice {
  /* The caller allocates these ascending indexes into `parts`, and the upload frees them. */
  uint32_t *chosen;
  unsigned count;
  char etag[ETAG_BYTES_MAX + 1]; /* of the object: "MD5-N" without quotes */
  struct attr attrs[6];          /* beside those of the register: checksums; slices in `room` */
  unsigned attr_count;
  char room[256];
};
struct upload_complete_args {
  const struct bucket_info *bucket;
  struct slice key;
  const struct id128 *upload;
  struct write_conditions conditions; /* borrowed until the callback */
  struct slice note;                  /* as in object_put_args */
  const struct id128 *beneath;        /* likewise, but borrowed until the callback */
  /* Chooses the parts, given the register's `row`. It runs later, on the loop, and returns 0 or an
   * error that ends the complete without a change. If another request completes the upload too, it
   * runs again with that request's parts, to see whether the choice is the same. */
  int (*choose)(void *arg, const struct row *row, const struct upload_part *parts, unsigned count,
                struct upload_choice *choice);
};
struct upload_complete_result {
  /* ERR_NO_SUCH_KEY means that the upload is missing, or with no_object that If-Match found no
   * object. After ERR_UNKNOWN_OUTCOME the client should complete again. The other errors are
   * ERR_PRECONDITION, ERR_CONFLICT, ERR_UNAVAILABLE, ERR_NO_SPACE, ERR_BUCKET_DELETING and those of
   * `choose`. */
  int err;
  bool no_object;
  bool aborted; /* Without `choose`: the version was given up, and the upload is gone. */
  enum write_condition unmet; /* the false condition, with ERR_PRECONDITION */
  char etag[ETAG_BYTES_MAX + 1];
  struct id128 op_id; /* names the version, where `keep` */
  bool keep;
  uint64_t size;
};
typedef void (*upload_complete_cb)(void *arg, const struct upload_complete_result *result);
/* Completes an upload. If the key already holds its object, this succeeds again without calling
 * `choose`. */
_must_check_ int upload_complete_start(struct object_layer *o,
                                       const struct upload_complete_args *args,
                                       upload_complete_cb cb, void *arg);

/* ---- abort ---- */
/* Success means that the upload is gone and that its parts will go. ERR_NO_SUCH_KEY means that it
 * does not exist or was completed, perhaps by this call. The other errors are ERR_UNAVAILABLE,
 * ERR_CONFLICT and ERR_UNKNOWN_OUTCOME. */
typedef void (*upload_abort_cb)(void *arg, int err);
_must_check_ int upload_abort_start(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, const struct id128 *upload,
                                    upload_abort_cb cb, void *arg);

/* ---- the uploads of a bucket ---- */
struct upload_item {
  struct slice key; /* or the common prefix */
  bool is_prefix;
  struct id128 upload;
  uint64_t begun_ms;
  struct slice attrs; /* of its register, as in struct object_list_item */
};
/* `items` are ordered by key and then by their start, and are valid until this returns. */
typedef void (*upload_list_cb)(void *arg, int err, const struct upload_item *items, unsigned count,
                               bool truncated);
struct upload_list_args {
  const struct bucket_info *bucket;
  struct slice prefix, delimiter;
  struct slice key_marker;           /* strictly behind this key ... */
  const struct id128 *upload_marker; /* ... or, not NULL, behind this upload of it */
  unsigned limit;                    /* uploads + common prefixes; 1..1000 */
};
_must_check_ int upload_list_start(struct object_layer *o, const struct upload_list_args *args,
                                   upload_list_cb cb, void *arg);

#endif
