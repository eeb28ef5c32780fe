/* upload_key.h: where the uploads of a bucket and their parts stand in the index
 * (docs/internals/multipart.md).
 *
 * The last byte of a bucket's uuid names one of three separate spaces (instance.h), whose keys
 * lie on the same drives as the object that they are for:
 *
 *   objects   K
 *   uploads   K 01 UPLOAD          one register for each upload that is not over
 *   parts     PPPP UPLOAD NNNNN    one row for each part; PPPP is the partition of K in hex
 *
 * With f3 as that byte it names the registers of the bucket's versions, which are documents of the
 * system pool (doc.h) and serve every instance.
 *
 * UPLOAD has 32 hex digits. The first 12 are its start in milliseconds, which orders the uploads of
 * a key. The last 8 are zero. With a manifest's CRC32C in their place, it is that manifest's
 * data_id, so two completes with different parts never share a data_id. Every function here is
 * pure. */
#ifndef KOFN_STORAGE_PROTOCOL_UPLOAD_KEY_H
#define KOFN_STORAGE_PROTOCOL_UPLOAD_KEY_H

#include "storage/protocol/instance.h"
#include "storage/protocol/row.h"
#include "storage/protocol/version.h"

#define UPLOAD_ID_TEXT_LEN (2 * sizeof(struct id128))
#define UPLOAD_KEY_TAIL_LEN (1 + UPLOAD_ID_TEXT_LEN) /* behind the object's key */
#define PARTS_PREFIX_LEN (4 + UPLOAD_ID_TEXT_LEN)    /* what the parts of an upload begin with */
#define PART_KEY_LEN (PARTS_PREFIX_LEN + 5)
#define PART_NUMBER_MAX 10000
#define UPLOAD_OPEN "open" /* the ETag of a register that no complete has claimed */
/* An attribute of the tombstone that ends a register: its parts are an object's now. Without it the
 * upload was aborted, and every drive drops them. */
#define UPLOAD_DONE_ATTR "upload-done"
#define UPLOAD_DONE_PLAIN "plain" /* its value in a bucket that never kept versions, */
#define UPLOAD_DONE_KEPT "kept"   /* and in others */
/* This attribute has the op_id, in hex, of the version that the upload becomes. */
#define UPLOAD_FIRST_ATTR "upload-first"
static_assert(OBJECT_KEY_BYTES_MAX + UPLOAD_KEY_TAIL_LEN <= KEY_BYTES_MAX, "a register's key");

/* Writes the key of an upload's register and returns its length. `out` has room for KEY_BYTES_MAX,
 * and `key` has 1 to OBJECT_KEY_BYTES_MAX bytes. */
size_t upload_key(struct slice key, const struct id128 *upload, uint8_t *out);
/* Splits a register's key into the object's key and the upload, or returns ERR_INVALID. */
_must_check_ int upload_key_parse(struct slice register_key, struct slice *ret_key,
                                  struct id128 *ret_upload);

/* The logical data_id of an object in parts, and the upload that a logical or stored one names. */
struct id128 manifest_data_id(const struct id128 *upload, struct slice manifest);
struct id128 upload_of_data(const struct id128 *data_id);

/* Writes the common prefix of an upload's parts. `partition` is that of the object's key. */
void parts_prefix(unsigned partition, const struct id128 *upload, uint8_t out[PARTS_PREFIX_LEN]);
void part_key(unsigned partition, const struct id128 *upload, unsigned number,
              uint8_t out[PART_KEY_LEN]);
/* Parses a part's key, or the prefix of parts, for which *ret_number is 0. Returns ERR_INVALID for
 * anything else. */
_must_check_ int part_key_parse(struct slice key, unsigned *ret_partition, struct id128 *ret_upload,
                                unsigned *ret_number);

/* Returns the set of documents that holds the registers of a bucket's versions. The key of one is
 * upload_key() of the object's key and the version's op_id. */
struct id128 version_registers_of(const struct id128 *bucket);

/* Returns a version that is not above the first row of the upload's register. */
struct version upload_start(const struct id128 *upload);

#endif
