/* front.h: the S3 API over one loop's objects: routes, authenticates, answers.
 *
 *   http_request -> s3_auth (one authenticator, before routing) -> s3_route (a table) -> bucket or
 * object handler
 *
 * Source: Amazon S3 API reference, path style and virtual-host style. */
#ifndef KOFN_SERVER_S3_REQUEST_FRONT_H
#define KOFN_SERVER_S3_REQUEST_FRONT_H

#include "server/access/sigv2.h"
#include "server/access/sigv4.h"
#include "server/http/http.h"
#include "server/s3/request/settings.h"
#include "storage/object/object.h"

struct s3_stats {
  uint64_t requests, errors_4xx, errors_5xx, unauthorized;
};

struct s3 {
  struct object_layer *objects;
  const struct config *config;
  struct users *users; /* NULL: where server.anonymous is set, and then none are needed */
  struct s3_stats stats;
  uint64_t buffer_bytes; /* stripe buffers of this loop */
  unsigned running;      /* requests being answered */
  struct sigv4_keys keys;
  sigv2_sub_resource_fn sub_resource; /* set by s3_handler */
  unsigned unnamed_bodies;            /* S3_UNNAMED_BODIES_MAX */
  /* object/copy.c's */
  struct list copies_waiting;
  unsigned copies_running, copies_queued;
  struct s3_settings_cache
      settings_cache;     /* what buckets are configured to do, as far as it was asked for */
  size_t body_bytes;      /* held by s3_body_read */
  uint64_t key_lacked_ms; /* when the log last said that an encryption key is missing */
};

#endif
