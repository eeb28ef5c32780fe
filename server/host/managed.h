/* managed.h: a host follows the configuration that the cluster keeps, and changes it for all
 * (docs/internals/managed.md).
 *
 *   a change:   every online host checks and stores the version -> compare-and-swap of its id in
 *               the system pool -> every online host follows
 *   following:  read that id -> fetch the version if it is missing -> put it in force -> reload
 *
 * The compare-and-swap alone decides. Each host follows once a second by itself, so it does not
 * matter who dies after it. Only worker 0 calls the functions that wait. */
#ifndef KOFN_SERVER_HOST_MANAGED_H
#define KOFN_SERVER_HOST_MANAGED_H

#include "server/host/worker.h"
#include "storage/await/await.h"

struct reload;

struct managed {
  _Atomic uint64_t confirmed_ms; /* when this host last found its version to be the cluster's */
  /* The rest belongs to worker 0. */
  bool outdated;   /* It knows of a newer version, and has failed to take it. */
  json_t *version; /* in force, or NULL if the copy on disk is damaged */
  char id[64];
  uint64_t retire_ms; /* managed_retire_secret waits until then */
  bool busy;
  struct fiber_cond idle;
};

/* Before a start, takes a newer version from the first host that answers, so that even the fields
 * which need a restart are current. `reload` checks it. Returns true if there was one. */
bool managed_catch_up(const struct config *s, struct reload *reload);
void managed_open(struct managed *m, const struct config *s);
/* The fiber of worker 0, which is its argument. */
_waits_ void managed_watch(void *worker);

/* Makes the cluster's version this host's. `record` gets the document that names it. */
_waits_ int managed_follow(struct worker *w, struct doc_copy *record, struct config_error *e);
/* Stores a proposed version, and refuses it unless this host could reload and restart with it.
 * `force` accepts the loss of an encryption key. */
_waits_ int managed_check(struct worker *w, json_t *version, bool force, struct config_error *e);

/* Replaces the version `base` with one that has these fields (managed_change.c). The result lists
 * each host with its "state" and the fields for which it needs a "restart". ERR_CONFIG and
 * ERR_CONFLICT have changed nothing. */
_waits_ int managed_change(struct worker *w, json_t *fields, const char *base, bool force,
                           uint64_t now_ms, json_t **ret_hosts, struct config_error *e);
bool managed_has_old_secret(const struct managed *m);
/* Ends a change of the cluster secret, once every host has the new one. */
_waits_ void managed_retire_secret(struct worker *w);

/* ---- for the two files of this job ---- */

#define MANAGED_RECORD \
  SLICE_LIT("configuration") /* in users_set: the id of the cluster's version */

/* Lets a test kill the host at a step of a change (worker.c has the test switches). */
void managed_test_step(const char *step);

/* Runs `fn` on a thread of its own, because it may wait long for the network or a disk. */
_waits_ int await_thread(int (*fn)(void *arg), void *arg);

#endif
