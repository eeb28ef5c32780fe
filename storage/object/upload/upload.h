/* upload.h: multipart uploads, as the server knows them (PROTOCOL.md 6).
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
/* 0 with the new id; ERR_UNAVAILABLE, ERR_TOO_LARGE, ERR_NO_SPACE, ERR_BUCKET_DELETING,
 * ERR_UNKNOWN_OUTCOME. */
typedef void (*upload_create_cb)(void *arg, int err, const struct id128 *upload);
/* attrs: what the object will have, and whatever else the caller wants to find again (names that
 * begin with "upload-" are the register's alone and do not become the object's). */
_must_check_ int upload_create_start(struct object_layer *o, const struct bucket_info *bucket,
                                     struct slice key, const struct attr *attrs,
                                     unsigned attr_count, upload_create_cb cb, void *arg);

/* ---- look up ---- */
/* err 0: the upload is not over; row: its register, for row_attr*, valid until this returns.
 * ERR_NO_SUCH_KEY: there is none, or it is over; ERR_UNAVAILABLE. */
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
  const uint8_t *cipher_key; /* the same for all parts, and for who reads the object */
  /* Text that is stored with the part and comes back with it: its checksum. At most
   * CHECKSUM_TEXT_MAX bytes; borrowed until the callback; body_ended may still write into it. */
  struct slice note;
};
/* The caller has found the upload (upload_find_start) before. Result and cancel as of
 * object_put_start; result.etag: the hex MD5 alone; ERR_UPLOAD_OVER: the upload was aborted. */
_must_check_ int upload_part_start(struct object_layer *o, const struct upload_part_args *args,
                                   object_put_cb cb, void *arg, struct object_put **ret_put);

/* ---- parts ---- */
/* parts: in the order of their numbers, the last one written of each; valid until this returns. */
typedef void (*upload_parts_cb)(void *arg, int err, const struct upload_part *parts, unsigned count,
                                bool truncated);
/* At most `limit` (1..PART_NUMBER_MAX) parts with numbers above `after`. Does not look whether the
 * upload exists. */
_must_check_ int upload_parts_start(struct object_layer *o, const struct bucket_info *bucket,
                                    struct slice key, const struct id128 *upload, unsigned after,
                                    unsigned limit, upload_parts_cb cb, void *arg);

/* ---- complete ---- */
/* What the caller decides with the parts that are there. Zeroed before. */
struct upload_choice {
  uint32_t
      *chosen; /* indexes into `parts`, ascending; malloc'ed by the caller, then the upload's */
  unsigned count;
  char etag[ETAG_BYTES_MAX + 1]; /* of the object: "MD5-N" without quotes */
  struct attr attrs[4];          /* beside those of the register: checksums; slices in `room` */
  unsigned attr_count;
  char room[256];
};
struct upload_complete_args {
  const struct bucket_info *bucket;
  struct slice key;
  const struct id128 *upload;
  struct write_conditions conditions; /* borrowed until the callback */
  /* Runs once, later, on the loop: 0, or the error to fail with (nothing has changed then). `row`:
   * the register. Asked more than once where others complete the upload too: with the parts that
   * they have chosen, to see whether it is the same. */
  int (*choose)(void *arg, const struct row *row, const struct upload_part *parts, unsigned count,
                struct upload_choice *choice);
};
struct upload_complete_result {
  int err; /* 0; ERR_NO_SUCH_KEY: no such upload (or, with If-Match, no such object:
            * no_object); what `choose` returned; ERR_PRECONDITION, ERR_CONFLICT, ERR_UNAVAILABLE,
            * ERR_UNKNOWN_OUTCOME (complete again), ERR_NO_SPACE, ERR_BUCKET_DELETING */
  bool no_object;
  enum write_condition unmet; /* the false condition, with ERR_PRECONDITION */
  char etag[ETAG_BYTES_MAX + 1];
  struct id128 op_id; /* names the version, where `keep` */
  bool keep;
  uint64_t size;
};
typedef void (*upload_complete_cb)(void *arg, const struct upload_complete_result *result);
/* Idempotent: of an upload that has become the object which the key holds: 0 again, with `choose`
 * not asked. */
_must_check_ int upload_complete_start(struct object_layer *o,
                                       const struct upload_complete_args *args,
                                       upload_complete_cb cb, void *arg);

/* ---- abort ---- */
/* 0: it is gone, and no part of it will be kept. ERR_NO_SUCH_KEY: there is none, or it was
 * completed (a complete that had got far enough is finished by this). ERR_UNAVAILABLE,
 * ERR_CONFLICT, ERR_UNKNOWN_OUTCOME. */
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
};
/* items: by key, then in the order in which they were begun; valid until this returns. */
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
