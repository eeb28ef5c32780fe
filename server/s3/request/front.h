/* front.h: the state that all S3 requests of one event loop share. */
#ifndef KOFN_SERVER_S3_REQUEST_FRONT_H
#define KOFN_SERVER_S3_REQUEST_FRONT_H

#include "server/access/sigv2.h"
#include "server/access/sigv4.h"
#include "server/s3/request/settings.h"

struct s3_board;
struct s3_outcome;

struct s3_stats {
  uint64_t requests, errors_4xx, errors_5xx, unauthorized;
};

struct s3 {
  struct object_layer *objects;
  const struct config *config;
  struct users *users;       /* NULL: where server.anonymous is set, and then none are needed */
  struct tokens *tokens;     /* NULL: there is no STS */
  struct openid *openid;     /* NULL: there are no providers */
  struct throttle *throttle; /* the host's; NULL: no limits */
  struct s3_board *board;    /* the host's; NULL: answers have no replication status */
  struct id128 cluster_id;
  struct s3_stats stats;
  uint64_t buffer_bytes; /* stripe buffers of this loop */
  uint64_t running;      /* requests being answered */
  struct sigv4_keys keys;
  sigv2_sub_resource_fn sub_resource; /* set by s3_handler */
  unsigned unnamed_bodies;            /* S3_UNNAMED_BODIES_MAX */
  unsigned deletes_running;           /* keys of all DeleteObjects requests */
  /* s3_report_start sets these. */
  struct s3_report *report;
  void (*ended)(struct s3_outcome *outcome);
  /* These belong to key/keys.c. */
  struct list keys_waiting;
  unsigned keys_running;
  /* These belong to object/copy.c. */
  struct list copies_waiting;
  unsigned copies_running, copies_queued;
  struct s3_settings_cache settings_cache;
  size_t body_bytes;       /* held by s3_body_read */
  uint64_t seal_broken_ms; /* when the log last said that a row fails authentication */
  uint64_t key_lacked_ms;  /* when the log last said that an encryption key is missing */
};

#endif
