/* health.h: how the cluster is, as this host sees it: which drives answer, and how many losses the
 * objects survive. The status, the health checks and the metrics all show these figures. */
#ifndef KOFN_SERVER_ADMIN_HEALTH_HEALTH_H
#define KOFN_SERVER_ADMIN_HEALTH_HEALTH_H

#include "server/admin/health/protection.h"
#include "server/admin/request/request.h"
#include "storage/cluster/report.h"
#include "storage/maintain/state/poll.h"

/* ---- local.c: what this host knows without asking ---- */

/* Returns whether the drive answers every loop of this host. */
bool admin_drive_up(const struct worker *w, unsigned drive);
/* Returns whether some loop of this host has stopped waiting for the drive. */
bool admin_drive_suspect(const struct worker *w, unsigned drive);
/* Returns how many drives of the worst partition of a pool are up. */
unsigned admin_pool_up(const struct worker *w, unsigned pool);
/* Describes the certificate server.tls[index]. */
struct tls_cert_state admin_certificate(const struct worker *w, unsigned index);

/* ---- health.c: what the drives say ---- */

/* What each host knows of its own drives, so that any host can say why a drive is down. */
struct reports {
  struct drive_report drives[MAP_DRIVES_MAX];
  struct drive_facts facts[MAP_DRIVES_MAX]; /* No drive is absent. */
  struct host_report {
    bool answers;                /* also with a refusal */
    bool state_unsaved;          /* It cannot write its state directory. */
    uint64_t exhausted_fd_limit; /* 0 unless the host is short of file descriptors */
    struct slice config_summary; /* server/host/reload.h; empty if it is unknown */
    uint64_t uptime_ms;          /* 0 if it is unknown */
    struct work_report work;

    /* The rest is private to health.c. */
    struct fiber_wait wait;
    struct byte_writer bytes;
  } hosts[MAP_HOSTS_MAX];
};

struct health {
  struct state_poll *poll; /* the state of each drive that has answered */
  struct use_report *use;  /* only with POLL_PATIENT, and not always */
  struct reports *reports; /* only with admin_health_explain */
  unsigned stranded;       /* admin_stranded_count, likewise */
  bool up[MAP_DRIVES_MAX];
  bool whole; /* Every drive in use is up and lacks nothing. */
  struct evidence evidence;
  struct pool_health pools[MAP_POOLS_MAX];
  uint64_t queued, aside; /* sums over the pools */
  uint64_t healed_per_hour;
};

/* Asks every drive for its state. The result matches the loop's map until the next wait. */
_waits_ struct health *admin_health_query(struct worker *w, enum state_poll_kind kind);
/* Does the same, and asks the hosts for the reports on their drives too. */
_waits_ struct health *admin_health_explain(struct worker *w, enum state_poll_kind kind);
void health_freep(struct health **health);
void admin_evidence(const struct worker *w, const struct state_poll *c, struct evidence *e);
/* Returns how many objects and parts of a pool lack no chunk, or -1 if that is not known. */
int64_t admin_pool_whole(const struct health *health, unsigned pool);

/* Returns what a drive has answered, or NULL. The drive may be one of a later map. */
static inline const struct peer_state *state_of(const struct state_poll *c, unsigned drive) {
  return drive < c->map->drive_count && c->drives[drive].heard ? &c->drives[drive].state : nullptr;
}

static inline json_t *count_or_null(bool known, uint64_t count) {
  return known ? json_integer((json_int_t)count) : json_null();
}

/* ---- stop.c ---- */

enum stop_answer {
  STOP_APPROVED,
  STOP_AFTER_HEAL,    /* The obstacle is one that `kofn heal watch` waits for. */
  STOP_NEEDS_SPACE,   /* Another drive is full. */
  STOP_ALWAYS_NEEDED, /* The other hosts cannot read a pool even when all is well. */
  STOP_REFUSED,       /* Another drive is offline. */
};

/* Asks the drives whether this host may stop now. The words are the reason of a refusal, a warning
 * that comes with an approval, or NULL. */
_waits_ enum stop_answer admin_check_stop(struct worker *w, json_t **ret_words);

/* ---- stranded.c: partitions that have too few drives left to rebuild a new one ---- */

unsigned admin_stranded_count(const struct state_poll *c);
/* Returns true if the drive has no vote, and too few drives are left to copy its rows from. */
bool admin_drive_is_stranded(const struct state_poll *c, unsigned drive);
/* Returns true if the drive could not rejoin even if every silent drive came back. */
_waits_ bool admin_drive_lacks_sources(struct object_layer *o, unsigned drive);
/* Returns the names of the drives in use that neither serve nor have been given up. */
json_t *admin_stranded_drives(const struct state_poll *c);
/* Returns what to do about the first of those that may still have data, or NULL. */
json_t *admin_stranded_obstacle(const struct state_poll *c);
/* Returns the operator's next step, or "" if no partition is stranded. */
json_t *admin_stranded(const struct state_poll *c);

#endif
