/* owner.h: which cluster may write to a backup (docs/internals/points.md).
 *
 * Each cluster has a small object beside its recovery points, its claim. A restore writes a
 * question there, which a living cluster answers within seconds. A cluster whose claim names a
 * successor writes nothing to that remote. With only rules for single buckets, a cluster has no
 * claim, and answers in a separate object, its question.
 *
 * A restore that takes the backup over without an operator's word also leaves a doubt. If the
 * previous owner turns out to be alive, it writes its id there, and later restores must be told
 * which of the two to take. It also places a hold, so that a prepared kofn keeps all that it had
 * until an operator has chosen. */
#ifndef KOFN_SERVER_REPLICATE_OWNER_H
#define KOFN_SERVER_REPLICATE_OWNER_H

#include "server/replicate/state/point.h"

#define OWNER_POLL_MS 4000
#define OWNER_ANSWER_MS 10000
#define SUCCESSORS_MAX 100 /* Forged claims may form a cycle. */
#define CLAIM_ALIVE "alive"
#define CLAIM_ASKED "asked"
#define DOUBT_OPEN "unconfirmed"
#define DOUBT_SETTLED "confirmed"
#define OWNER_REPLACED "this cluster has been replaced"
#define OWNER_DOUBTED "this cluster may have been replaced"

struct site;

/* One of the two words above, the id of the successor, or "" if there is no claim. */
struct claim {
  char text[ID128_HEX_LEN + 1];
};
struct point_key claim_key(const struct point_place *place);
bool names_successor(const struct claim *claim);
/* Returns whether a failed call may succeed later, unlike one that the remote has refused. */
bool is_silent(const struct remote_call *call);
/* Makes `call` describe a local result, and returns whether that is a success. */
bool call_set_result(struct remote_call *call, int err);
/* All of these return false after a failure, which `call` then describes. A missing word is "". */
_waits_ bool word_get(const struct point_place *place, struct point_key key, uint64_t timeout_ms,
                      struct remote_call *call, struct claim *ret);
_waits_ bool word_put(const struct point_place *place, struct point_key key, uint64_t timeout_ms,
                      struct remote_writable *remote, struct remote_call *call, const char *text);
_waits_ bool claim_read(const struct point_place *place, struct remote_call *call,
                        struct claim *ret);
_waits_ bool claim_write(const struct point_place *place, struct remote_writable *remote,
                         struct remote_call *call, const char *text);
/* A question is one of the claim's two words, or "". */
_waits_ bool question_read(const struct point_place *place, struct remote_call *call,
                           struct claim *ret);
_waits_ bool question_ask(const struct point_place *place, struct remote_writable *remote,
                          struct remote_call *call);
/* A doubt is one of its two words, the id of the previous owner, or "". */
_waits_ bool doubt_read(const struct point_place *place, struct remote_call *call,
                        struct claim *ret);
/* Opens the cluster's doubt, and places the hold. */
_waits_ bool doubt_open(const struct point_place *place, struct remote_writable *remote,
                        struct remote_call *call);
/* Settles the cluster's doubt and releases the hold, if they exist. */
_waits_ bool doubt_settle(const struct point_place *place, struct remote_writable *remote,
                          struct remote_call *call);
/* Moves place->cluster along the successors, to the cluster that owns the backup now. */
_waits_ bool owner_find(struct point_place *place, struct remote_call *call);

/* Returns the cluster that owns the remote's backup or has replaced this one, or "". */
const char *owner_other(const struct site *site);
/* Returns whether there is such a cluster, or may be (presence.h). */
bool owner_is_stopped(const struct site *site);
/* Fails if so. It answers a pending question. */
_waits_ bool owner_confirm(struct site *site, struct remote_call *call);
/* Returns whether the text is that error. */
bool owner_has_refused(const char *error);
/* Returns whether it is that error, but no such cluster is known. */
bool owner_is_doubted(const char *error);
/* Reads and answers the claim with a short timeout, and sets site->owner.poll_ms. */
_waits_ void owner_poll(struct site *site);
/* Answers the question of a cluster without points. It sets site->owner.answer_ms. */
_waits_ void owner_answer(struct site *site);
/* Returns whether the remote's claims lead from that other cluster to this one. */
_waits_ bool owner_has_succeeded(struct site *site, const char *cluster);
/* Sets *ret_is_trial if this cluster has only been restored from the backup, and never owned it. */
_waits_ bool owner_trial_check(struct site *site, struct remote_call *call, bool *ret_is_trial);
/* Sets *ret_taken if the backup has had another owner, and *ret_confirmed if this confirms the
 * take-over of an unattended restore. */
_waits_ bool owner_take_over(struct site *site, struct remote_call *call, bool *ret_taken,
                             bool *ret_confirmed);
/* If the remote names a successor, or has lost the record, takes over and sets *ret_taken. A remote
 * that cannot be read counts as naming none, unless it has before. `has_claim_back` says that
 * owner_take_over has just taken its backup. */
_waits_ bool owner_return(struct site *site, struct remote_call *call, bool has_claim_back,
                          bool *ret_taken);

/* The remote must have a catalog_bucket. */
struct point_place site_point_place(const struct site *site);

#endif
