/* count.h: counts what is encrypted with each key.
 *
 * No list shows an object's key, so a count reads the row of every version and upload. It is no
 * snapshot: it may miss what is written while it runs. */
#ifndef KOFN_SERVER_KEYS_COUNT_H
#define KOFN_SERVER_KEYS_COUNT_H

#include <jansson.h>

#include "server/identity/cipher_keys.h"
#include "server/s3/request/front.h"
#include "storage/fiber/fiber.h"

struct key_use {
  char name[CONFIG_NAME_BYTES_MAX + 1];
  struct key_fingerprint fingerprint;
  uint64_t versions, uploads, secrets, defaults;
};

struct key_count {
  /* The caller zeroes the struct, and may set these limits. */
  bool sample;          /* Only the beginning of each bucket is read. */
  uint64_t deadline_ms; /* of env_now_ms */
  const bool *stop;     /* The count ends when this becomes true. */

  bool complete;
  int err;                /* the first error; a limit is none */
  char failed_bucket[64]; /* of that error, or empty */
  uint64_t rows_read;
  json_t *defaults; /* the number of buckets for each key name in a default; "" is any key */
  json_t *buckets;  /* for each fingerprint, the number of versions and uploads by bucket */
  unsigned use_count;
  struct key_use uses[CIPHER_KEYS_KNOWN_MAX];
};

_waits_ void key_count_run(struct s3 *s3, struct key_count *c);
/* Frees an allocated count, which may be NULL. */
void key_count_free(struct key_count **c);
/* Adds the data with this fingerprint, and the defaults with this name. Either may be NULL. */
void key_count_add(const struct key_count *c, const char *fingerprint, const char *name,
                   struct key_use *sum);

struct key_use_words {
  char text[200];
};
/* Returns "3 versions, 1 unfinished upload", or an empty text if all numbers are 0. */
struct key_use_words key_use_words(const struct key_use *use);

#endif
