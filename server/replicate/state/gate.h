/* gate.h: what a cluster may send to a remote (docs/internals/points.md).
 *
 *   no gate, or one without a generation   plain rules and the catalog; a backup's rules are idle
 *   a generation                           everything
 *   paused                                 nothing
 *
 * A gate is a document in the system pool. It is not in the catalog, so neither a restore nor an
 * exported catalog makes a cluster the writer of a backup. */
#ifndef KOFN_SERVER_REPLICATE_GATE_H
#define KOFN_SERVER_REPLICATE_GATE_H

#include "server/replicate/state/generation.h"
#include "server/replicate/state/rows.h"

struct site_gate {
  bool exists;
  struct generation generation;    /* It stays while the gate is paused. */
  uint64_t whole_ms;               /* Buckets from before this date count as whole; see below. */
  char paused[RECORD_ERROR_BYTES]; /* why, and what to do, or "" */
  char etag[ETAG_BYTES_MAX + 1];   /* site_gate_read sets it, for a write. */
};

/* Damaged bytes give a paused gate. */
struct site_gate site_gate_decode(struct slice bytes);
/* Sets `paused` to the cause, followed by the command that ends the pause. */
void site_gate_pause(struct site_gate *gate, const char *remote, const char *cause);

/* The error of a lost race is ERR_PRECONDITION or ERR_CONFLICT. */
_waits_ int site_gate_read(struct object_layer *o, const char *remote, struct site_gate *ret);
_waits_ int site_gate_write(struct object_layer *o, const char *remote, const char *etag,
                            const struct site_gate *gate);

/* A bucket is whole if it has had everything that counts in its backup. So a replica that it lacks
 * is void, whichever cluster has sent it. That holds for a bucket that has created the
 * target, or that a restore has filled from it without findings. */
_waits_ int whole_bucket_add(struct object_layer *o, const struct bucket_info *bucket,
                             const char *target, bool is_restored);
/* Returns 1 if the bucket is whole and another bucket may have sent replicas, 0, or an error. */
_waits_ int whole_bucket_find(struct object_layer *o, const struct site_gate *gate,
                              const struct bucket_info *bucket, const char *target);

#endif
