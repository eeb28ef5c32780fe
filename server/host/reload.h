/* reload.h: a running host takes its remotes, webhooks, OpenID providers and encryption keys anew
 * from its configuration (docs/run/configure.md), and also its secrets (rotation.c), logs and
 * limits (live.h).
 *
 *   main thread: a signal -> read and check the files
 *   worker 0:    check the keys -> pause what changes -> the other workers switch -> switch, start
 *
 * Every reason for a refusal is found before the pause, so a reload applies all or nothing. Signals
 * that come during a reload lead to one more. */
#ifndef KOFN_SERVER_HOST_RELOAD_H
#define KOFN_SERVER_HOST_RELOAD_H

#include <signal.h>

#include "server/host/host.h"

/* This signal wakes the main thread, which may not be taking SIGHUP. It also carries the outcome to
 * a process that has sent SIGHUP by sigqueue with RELOAD_ASKED. Other programs ignore it. */
#define RELOAD_SIGNAL SIGURG
enum { RELOAD_ASKED = 0x6b6f666e, RELOAD_DONE, RELOAD_REFUSED };

/* ---- on the main thread ---- */

/* Reads the configuration again. The caller frees *ret_config, also after an error. With a
 * `proposal` (config/managed.h), it also checks what only a restart would find. */
typedef int reload_read_fn(void *arg, const char *proposal, struct config **ret_config,
                           struct config_error *ret_error);

/* `s` is the configuration as the start has read it. */
struct reload *reload_new(const struct config *s, reload_read_fn *read, void *arg);
void reload_free(struct reload *r); /* NULL is allowed */
/* Call this before the workers start. */
void reload_attach(struct reload *r, struct host *h);
/* Reads the files and hands the result to worker 0. */
void reload_begin(struct reload *r, const siginfo_t *cause);

/* Calls that function, on any thread that may block. */
_must_check_ int reload_read_proposal(struct reload *r, const char *proposal,
                                      struct config **ret_config, struct config_error *ret_error);

/* ---- on a worker ---- */

/* Refuses a proposal with a padded secret, or one that loses an encryption key which has not been
 * moved, unless `force` is set. */
_waits_ int reload_check_proposal(struct reload *r, struct config *proposal, bool force,
                                  struct config_error *ret_error);
/* Tells the other hosts if the state of managed.h has changed. */
void reload_note_version(struct reload *r);
/* Returns the changed fields that need a restart, as a list that stays the reload's, or NULL. */
json_t *reload_restart_labels(const struct reload *r);

/* Does the worker's part of a reload, if one is due. */
void reload_follow(struct worker *w);
/* Reloads, and returns the answer of POST /admin/v1/reload, or NULL if the host stops. `drop_keys`
 * names the encryption keys that may be lost (config/words.h), with `force` even if they are
 * needed. Only for worker 0. */
_waits_ json_t *reload_request(struct reload *r, const char *drop_keys, bool force);
/* As `drop_keys`, this skips the checks of keys and secrets, because the cluster has decided. */
extern const char reload_decided[];
/* Returns whether a remote may have a new URL whose full scans are not yet requested. */
bool reload_scans_pending(const struct worker *w);
/* Waits briefly until they are. */
_waits_ void reload_await_scans(struct worker *w);
/* Returns the keeper of the encryption keys, which only worker 0 may use, or NULL. */
struct key_keeper *reload_key_keeper(const struct host *h);

/* Each host tells the others this JSON object (storage/cluster/report.h):
 *
 *   items, secret   fingerprints_shared and fingerprint_secret
 *   second_secret   fingerprint_secret of the other secret that it accepts
 *   users           fingerprints_users
 *   waiting_secret  whether its rotation of the cluster secret waits for other hosts
 *   default_password  whether a configured user has the default password of an image
 *   version, outdated  of managed.h, if the cluster keeps the host's configuration
 *   refused         whether its last reload was refused; the reason could quote a secret
 *   catalog_unapplied  whether its server.catalog_file has failed, or still waits
 *   restart         the changed fields that need a restart
 *   waiting_key     its first encryption key, while it keeps the former default
 *   keys            key_keeper_summary
 *   unscanned       the remotes with a new URL whose full scan it could not yet request
 *
 * The hashes must reach only other hosts, because they allow guessing the cluster secret offline.
 *
 * This returns the `items` that `summary` would have with the configuration `s`, or NULL if the
 * other host has told nothing that can be compared. */
json_t *reload_expected_items(const struct config *s, const json_t *summary);
/* Returns NULL if the host does not answer, and JSON's null if it has no summary. */
_waits_ json_t *reload_ask_summary(struct worker *w, unsigned host, uint64_t timeout_ms);
/* Returns the first host that does not report this host's item of that kind (fingerprint.h) and
 * name, or -1. An offline host does not count, because it reads its file when it starts. */
_waits_ int reload_find_differing_host(struct worker *w, const char *kind, const char *name,
                                       uint64_t timeout_ms);

/* rotation.c is the part of a reload that changes the cluster secret and the users' secret keys.
 *
 * Secret keys change at once. A host approaches the cluster secrets of its file in steps, and takes
 * a step only if it and every connected host can still authenticate each other:
 *
 *   (secret, second): (old, none) -> (old, new) -> (new, old) -> (new, none)
 *
 * Worker 0 owns the struct. The others read it in rotation_switch, while worker 0 waits. */
struct rotation {
  struct config *wanted;     /* a pin of the last accepted configuration, or NULL */
  struct secret_pair *pairs; /* newest first; connections borrow the older ones */
};
void rotation_close(struct rotation *r);

/* Returns ERR_CONFIG if `loaded` has a new secret with a blank or the like at either end. */
_must_check_ int rotation_check(const struct worker *w, const struct config *loaded,
                                struct config_error *ret_error);
/* Makes `loaded` the goal, and switches worker 0's secret keys. Returns the changed labels. */
json_t *rotation_begin(struct rotation *r, struct worker *w, const struct config *loaded);
/* Returns whether the cluster secrets in the worker's view `s` are not yet the wanted ones. */
bool rotation_is_pending(const struct rotation *r, const struct config *s);
/* Takes the longest safe step, given the list of the connected hosts' summaries. If it
 * returns true, all workers must switch. */
bool rotation_step(struct rotation *r, struct worker *w, const json_t *summaries);
void rotation_switch(const struct rotation *r, struct worker *w);

/* Returns the members that it has in this host's summary. `users` may be NULL (fingerprint.h). */
json_t *rotation_summary(const struct rotation *r, const struct config *s,
                         const struct users *users);
/* Appends the labels of the secrets in which another host differs from this one. */
void rotation_differences(const struct worker *w, const json_t *summary, json_t *labels);

#endif
