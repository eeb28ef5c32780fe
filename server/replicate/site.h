/* site.h: one remote of the configuration, as the files of this room share it. */
#ifndef KOFN_SERVER_REPLICATE_SITE_H
#define KOFN_SERVER_REPLICATE_SITE_H

#include "server/replicate/bridge.h"
#include "server/s3/replication/board.h"
#include "server/s3/request/front.h"

/* The set of documents that holds the record of each target, and one for each remote's catalog. */
extern const struct id128 replicate_set;

struct site {
  const struct config_remote *config;
  struct s3 *s3; /* the internal one */
  struct object_layer *o;
  struct remote_writable *remote;
  struct feed *feed;
  uint64_t answered_ms; /* when one of its buckets last answered a probe */
  unsigned away_count;  /* its buckets that do not */
  bool has_new_rules;   /* The copy of the catalog may lack them. */
  struct {
    uint64_t versions, bytes, failures;
  } stats; /* of this host */
};

/* Returns whether a version goes to a target. Those before `since_ms` are existing objects. */
bool site_wants(const struct s3_replication *rules, unsigned target, uint64_t since_ms,
                const struct copy_candidate *version);

/* Asks whether a bucket has versions. The call is zeroed except for `done`. It fails if that bucket
 * is `source` itself, which would pass every comparison. */
void site_ask_versioning(struct site *site, struct remote_call *call, const char *bucket,
                         const struct bucket_info *source);
bool site_answer_is_versioned(const struct remote_call *call);
/* These make a bucket and enable its versioning. `body` must live until the call is done. */
#define SITE_BODY_BYTES 256
void site_make_bucket(struct site *site, struct remote_call *call, const char *bucket, bool lock,
                      char body[SITE_BODY_BYTES]);
void site_enable_versioning(struct site *site, struct remote_call *call, const char *bucket);
/* Sends call->body as a PUT with Content-MD5, which buckets with object lock demand. */
void site_put(struct site *site, struct remote_call *call, const char *bucket);

#endif
