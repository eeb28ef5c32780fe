/* move.h: the start on volumes that MinIO has used.
 *
 *   unchanged since a concluded move? -> serve;   since a refusal? -> repeat it
 *   survey and count -> check the space -> plan -> ask -> copy -> record -> serve, or ask again
 *
 * The work is that of `kofn import --from-drives`, against a private host on loopback ports that no
 * client knows. A placeholder answers on the real ports meanwhile. Each step is a child process
 * that dies with its parent, so the host that serves afterwards starts like any other, and inherits
 * neither memory nor state. Nothing here writes to MinIO's files. */
#ifndef KOFN_SERVER_MINIO_MOVE_MOVE_H
#define KOFN_SERVER_MINIO_MOVE_MOVE_H

#include <sys/types.h>

#include "config/cluster_map.h"
#include "server/http/http.h"
#include "server/minio/move/decide.h"
#include "server/tls/tls.h"
#include "storage/fiber/fiber.h"

struct move {
  const struct dirs *volumes;
  struct config *config; /* Only a child changes it, in its own copy. */
  const struct cluster_map *map;
  struct tls *tls;
  const int *stop; /* atomic: a signal has come */
  /* Runs a host with `config` until SIGTERM, and sets *ready when it listens. */
  int (*run_private_host)(struct move *m, _Atomic bool *ready);
  struct move_options options;

  pid_t placeholder;
  int channel[2]; /* between the parent and the placeholder */
  json_t *status; /* "minio_files" of the host's status, or NULL; the caller frees it */
};

struct move_options move_options_from_env(void);

/* Returns CMD_OK if the host may serve or *stop is set, and otherwise the exit status after a line
 * in the log. The process must not have started workers or opened drives yet. */
_must_check_ int move_run(struct move *m);

struct move_forecast {
  enum {
    FORECAST_NONE, /* The check was stopped, or could not count or start its host. */
    FORECAST_MIGRATED,
    FORECAST_REFUSAL,
    FORECAST_COPY, /* The members below are set. */
  } kind;
  uint64_t versions, bytes;
  uint64_t findings; /* that need a code */
  bool fits, has_hard_disks;
  double ssd_downtime_s, hard_disk_downtime_s;
};
/* check.c: finds out what move_run would do, and prints the lines that it would log on the way. The
 * configuration must have its drives and its state outside the volumes. */
struct move_forecast move_check(struct move *m);

/* placeholder.c: the parent calls these in this order. Without a placeholder, the last three do
 * nothing. */
/* Opens the host's ports. Returns whether the placeholder can be started. */
bool placeholder_prepare(struct move *m);
/* Lets new connections wait for the real host, which is about to start. */
void placeholder_pause(struct move *m);
/* Serves the requests that the placeholder holds; see host_fronts.serving. */
_waits_ void placeholder_relieve(void *move, struct http_server *s3);
/* Lets it refuse the requests that it still holds, and waits for its end. */
void placeholder_stop(struct move *m);

#endif
