/* rescue.h: rebuilds objects from drives' directories into files (docs/recover/rescue.md).
 *
 *   indexes -> buckets -> versions -> chunks -> stripes -> file, and a line of the report
 *
 * It runs on one thread and needs neither a cluster nor its configuration. */
#ifndef KOFN_SERVER_RESCUE_RESCUE_H
#define KOFN_SERVER_RESCUE_RESCUE_H

#include "config/config.h"

struct rescue_options {
  const char *dirs[CONFIG_DRIVES_MAX];
  unsigned dir_count;
  const char *to, *bucket, *prefix; /* the last two may be NULL */
  bool versions, leftovers, secrets, catalog_only;
  struct config_cipher_key keys[2 * CONFIG_CIPHER_KEYS_MAX]; /* the server's and clients' alike */
  unsigned key_count;
  uint64_t rescued, bytes, lost; /* rescue_run sets these. */
};

/* Prints its summary and its errors. Returns 0 if it lost nothing, ERR_REFUSED if it did not start,
 * or another error. */
_must_check_ int rescue_run(struct rescue_options *opt);

#endif
