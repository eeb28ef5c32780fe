/* reports.h: asks every host what it knows of its own drives, so that any host can say why a drive
 * is down. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_REPORTS_H
#define KOFN_SERVER_ADMIN_HEALTH_REPORTS_H

#include "server/host/worker.h"
#include "storage/cluster/report.h"

struct reports {
  struct drive_report drives[MAP_DRIVES_MAX];
  struct host_report {
    bool answers;                /* also with a refusal, as an earlier release does */
    uint64_t exhausted_fd_limit; /* 0 unless the host is short of file descriptors */

    /* The rest is private to reports.c. */
    struct reports *all;
    struct byte_writer bytes;
  } hosts[MAP_HOSTS_MAX];
  const struct cluster_map *map;
  unsigned pending;
  void (*done)(void *arg);
  void *arg;
};

/* Asks the other hosts. `r` is zeroed. `done` runs once, now or within about a second. */
void reports_ask(struct reports *r, struct worker *w, void (*done)(void *arg), void *arg);
/* Adds this host's report, which is thus as fresh as its other figures. */
void reports_add_own(struct reports *r, struct worker *w);
void reports_free(struct reports *r);

#endif
