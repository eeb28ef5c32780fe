/* worker.h: one event loop of a host: its env, peers, objects, S3 and chunk servers; worker 0 also
 * has the admin port and the background sweep. Workers share nothing but the drives. */
#ifndef KOFN_SERVER_HOST_WORKER_H
#define KOFN_SERVER_HOST_WORKER_H

#include "server/catalog/cluster/job.h"
#include "server/lifecycle/lifecycle.h"
#include "server/s3/replication/board.h"
#include "server/s3/report/report.h"
#include "storage/cluster/cluster.h"
#include "storage/maintain/maintain.h"
#include "storage/net/chunk_server.h"
#include "storage/net/peer_local.h"
#include "storage/net/peer_tcp.h"

struct host; /* host.h */

/* See server/admin/request/queue.h. */
enum admin_queue_kind {
  QUEUE_HEALTH,
  QUEUE_LOCAL,   /* from this machine */
  QUEUE_REMOTE,  /* from any other */
  QUEUE_SIGN_IN, /* to the console */
  QUEUE_SESSION, /* of the console */
  ADMIN_QUEUES
};
struct admin_queue {
  struct list waiting;
  struct fiber_group running;
  struct env_timer turn;
};

struct worker {
  struct host *host;
  unsigned index;
  struct config *config;      /* the host's, as of the last reload (services.h) */
  unsigned config_generation; /* belongs to reload.c */
  uv_loop_t loop;
  struct env_uv *env;
  struct peer_host *peer_hosts[MAP_HOSTS_MAX]; /* NULL for this host */
  struct peer *local[MAP_DRIVES_MAX];          /* this host's drives; owned */
  struct object_layer objects;
  struct s3 s3;
  struct s3_report report;
  struct users *users;
  struct http_server *s3_server, *admin_server, *console_server;
  struct chunk_server *chunk_server;
  struct runner *maintenance;
  struct erase_guard *erase_guard;
  struct fiber_group recorder; /* runs configured_users_record */
  struct lifecycle lifecycle;
  struct work_report work;     /* of both, as of the last refresh */
  uint64_t stalled_after_ms;   /* Work that stands still for so long is a problem of the status. */
  struct catalogue *catalogue; /* the last one that the admin port has read, or NULL */
  bool catalogue_healing;      /* The cluster was not whole then. */
  struct fiber_group catalogue_reader;
  struct status_check { /* the last verdict of the status, for the metrics */
    struct fiber_group running;
    uint64_t began_ms;
    bool healthy;
  } status_check;
  struct admin_queue admin_queues[ADMIN_QUEUES];
  size_t admin_body_bytes;  /* of the requests in those queues */
  struct env_timer refresh; /* of the local peers */
  uint64_t refresh_ms;
  struct mail news;       /* of a layout */
  bool news_posted;       /* atomic */
  uint32_t layout_number; /* of `objects`, for other workers to read under the host's `look` */
  struct replicator *replicator;               /* worker 0 */
  struct catalog_jobs catalog_jobs;            /* worker 0 */
  struct sender *senders[CONFIG_WEBHOOKS_MAX]; /* worker 0, by webhook */
  /* These belong to services.c. */
  bool replicator_paused;
  unsigned replicator_holds;
  struct fiber_cond replicator_resumed;
};

#endif
