/* host.h: one running kofn host: its workers and what they share. */
#ifndef KOFN_SERVER_HOST_HOST_H
#define KOFN_SERVER_HOST_HOST_H

#include <pthread.h>

#include "server/host/capacity.h"
#include "server/host/managed.h"
#include "server/host/worker.h"
#include "server/tls/tls.h"

/* What a host knows of the web console, which stands above it. */
struct host_console {
  const char *address;
  bool optional; /* The host goes on if it cannot listen there. */
  struct http_handler (*handler)(struct host_console *console, struct worker *worker);
};

/* What stands above the host and answers on its ports. */
struct host_fronts {
  /* Makes the handler of the admin port for the worker that serves that port. */
  struct http_handler (*admin)(struct worker *worker);
  /* Sees each request on the S3 port first. If it returns true, it owes the answer. */
  bool (*before_s3)(struct worker *worker, struct http_request *req);
  struct host_console *console; /* may be NULL */
  /* Only the private host of a move from MinIO's files has this, and sets it when it listens. It
   * runs no lifecycle rules, which would delete versions before they are verified. */
  _Atomic bool *private_ready;
  json_t *minio_files; /* for the status, or NULL; only worker 0 uses it */
  /* MinIO has written to its files since the migration (minio_watch.h). It is never NULL. */
  const _Atomic bool *minio_changed;
  struct reload *reload; /* NULL: the host never reloads */
  /* If it is set, worker 0 runs this in a fiber once it serves. A stop cancels the fiber. */
  void (*serving)(void *arg, struct http_server *s3);
  void *serving_arg;
  /* If it is set, worker 0 calls it as soon as the buckets of the configuration exist. */
  void (*buckets_made)(const struct config *config);
  void (*space_watch)(void *worker); /* a fiber of the first worker, or NULL */
};

struct host {
  const struct config *config; /* as of the start; each worker has the reloaded one */
  struct cluster *cluster;
  struct cpu_lanes *cpu;
  struct tls *tls; /* NULL without server.tls */
  struct s3_logs logs;
  struct throttle *throttle;
  struct traffic *traffic;
  struct s3_board board;
  struct host_fronts fronts;
  struct managed managed;
  struct worker *workers;
  unsigned worker_count, connections_max;
  uint64_t loop_buffer_bytes; /* stripe buffers of each worker */
  struct buf_reserve buffer_reserve;
  uint64_t started_wall_ms;
  struct cache_trust trust;
  _Atomic uint64_t full_ms[MAP_DRIVES_MAX]; /* see struct object_layer */
  _Atomic uint64_t hlc;                     /* its host_hlc */
  bool scouted;                             /* atomic: worker 0 has tried to reach every host */
  bool buckets_made;                        /* atomic: see first_buckets.h */
  bool handed_over;                         /* atomic: see handover.h */
  _Atomic bool stopping;
  pthread_mutex_t look; /* held while one worker looks at all, so that none is freed meanwhile */
  bool serving;         /* under `look`: every worker is set up and none is being taken down */
};

/* A thread may read the state of all workers between these two calls. host_look_begin returns false
 * while the host starts or stops; the caller then does not call host_look_end. */
_must_check_ bool host_look_begin(struct host *h);
void host_look_end(struct host *h);

/* Sums the counters of all workers with relaxed reads, for metrics and status. */
void host_stats_sum(struct host *h, struct object_layer_stats *objects, struct http_stats *http,
                    struct s3_stats *s3, struct env_uv_stats *env);

/* Runs the host until SIGINT or SIGTERM, which the caller has blocked in all threads, then drains
 * within shutdown_grace. If the caller has blocked SIGHUP too, that reloads the certificates
 * and the configuration. Returns 0 or an error that it has logged. */
_must_check_ int host_run(const struct config *s, struct cluster *cluster, struct cpu_lanes *cpu,
                          const struct capacity *capacity, struct tls *tls,
                          const struct host_fronts *fronts);

#endif
