/* decrypt.h: decrypts MinIO's objects and its configuration files.
 *
 *   master key -> data key -> object key -> the keys of the parts, the ETag and the checksum
 *
 * The bytes are in DARE 2.0: packages of a header (16), up to 64 KiB, and a tag (16). */
#ifndef KOFN_SERVER_MINIO_DRIVES_FORMAT_DECRYPT_H
#define KOFN_SERVER_MINIO_DRIVES_FORMAT_DECRYPT_H

#include "server/json/member.h"
#include "server/minio/drives/format/record.h"

#define MINIO_KEY_LEN 32
#define MINIO_SSE MINIO_INTERNAL "server-side-encryption-"
#define DARE_PAYLOAD_BYTES 65536u
#define DARE_OVERHEAD_BYTES 32u
#define DARE_PACKAGE_BYTES (DARE_PAYLOAD_BYTES + DARE_OVERHEAD_BYTES)

/* What MinIO had in its environment. Any of it may be missing. */
struct minio_secrets {
  char root_user[256], root_password[256];
  bool has_master_key;
  uint8_t master_key[MINIO_KEY_LEN];
};

/* Decrypts the package with this number, counted from 0, and appends its payload to `out`. */
bool dare_open(const uint8_t key[MINIO_KEY_LEN], struct slice package, uint32_t number, bool last,
               struct byte_writer *out);

/* Derives the key of an object with SSE-S3 or SSE-KMS. `path` is BUCKET/KEY. */
const char *minio_object_key(const struct minio_secrets *secrets, const struct minio_record *r,
                             const char *path, uint8_t ret_key[MINIO_KEY_LEN]);
/* Decrypts an attribute whose key follows from the object's key and `purpose`. */
bool minio_attr_decrypt(const uint8_t object_key[MINIO_KEY_LEN], const char *purpose,
                        struct slice sealed, struct byte_writer *out);
/* Parses a JSON file, which may be encrypted. `path` is .minio.sys/KEY. The errors are ERR_CORRUPT,
 * and -ENOKEY if the secrets do not decrypt it. */
_must_check_ int minio_config_parse(const struct minio_secrets *secrets, const char *path,
                                    struct slice file, json_t **ret_doc);

/* Returns the JSON object in a base64 text, or NULL. */
json_t *minio_base64_json(struct slice text);

static inline struct slice minio_json_text(const json_t *doc, const char *name) {
  return slice_str(text_or_null(doc, name));
}

#endif
