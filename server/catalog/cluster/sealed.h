/* sealed.h: a catalog that only the holder of a secret can read or change.
 *
 *   a line that names the format | salt (16 bytes) | the text as one unit (codec/sum/seal.h)
 *
 * The key is PBKDF2-HMAC-SHA256 of the secret and the salt. That takes a tenth of a second on
 * purpose, so no event loop may call these functions. */
#ifndef KOFN_SERVER_CATALOG_CLUSTER_SEALED_H
#define KOFN_SERVER_CATALOG_CLUSTER_SEALED_H

#include "config/base/bytes.h"

/* The metadata of a copy at a remote, by which `kofn site restore` tells clusters of one name
 * apart. */
#define CATALOG_COPY_CLUSTER "x-amz-meta-kofn-cluster"
#define CATALOG_COPY_REMOTE "x-amz-meta-kofn-remote"
/* Present if a backup of the cluster must have recovery points. */
#define CATALOG_COPY_POINTS "x-amz-meta-kofn-points"
/* Present if the cluster encrypts by default. Its replicas need not show that. */
#define CATALOG_COPY_ENCRYPTS "x-amz-meta-kofn-encrypts"
/* Present if `import_docs` has a record of `kofn import`. The records themselves are not copied. */
#define CATALOG_COPY_IMPORTS "x-amz-meta-kofn-imports"
static const struct id128 import_docs = {
    {'k', 'o', 'f', 'n', ' ', 'l', 'a', 's', 't', ' ', 'i', 'm', 'p', 'o', 'r', 't'}};

bool catalog_is_sealed(struct slice file);
/* Appends the sealed text. `salt` is random. The errors are -ENOMEM and ERR_INVALID. */
_must_check_ int catalog_seal(struct slice text, struct slice secret, const struct id128 *salt,
                              struct byte_writer *w);
/* Opens a sealed file in place, and points *ret_text into it. ERR_CORRUPT means that the secret is
 * wrong or that the file is damaged. */
_must_check_ int catalog_unseal(uint8_t *file, size_t len, struct slice secret,
                                struct slice *ret_text);

/* For many files with one secret. Only the first of these functions is slow. */
struct catalog_key {
  uint8_t bytes[32];
};
_must_check_ int catalog_key_derive(struct slice secret, struct slice salt,
                                    struct catalog_key *ret);
_must_check_ int catalog_key_seal(struct slice text, const struct catalog_key *key,
                                  const struct id128 *salt, struct byte_writer *w);
_must_check_ int catalog_key_unseal(uint8_t *file, size_t len, const struct catalog_key *key,
                                    struct slice *ret_text);

#endif
