/* late.c: see late.h.
 *
 *   each version of the source, newest first: is it listed at the target? -> [HEAD] -> [send] */
#include "server/copy/late.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/copy/send.h"
#include "server/copy/write.h"

bool late_is_possible(const struct copy *copy) {
  return copy->replica && copy->mode == COPY_WRITE && traits_of(copy, TARGET)->exact &&
         !newest_only(copy);
}

static bool late_is_asked_for(const struct late *l) {
  return !l->only_id.len || slice_eq(l->at->id, l->only_id);
}

static void late_note(struct late *l, struct slice id) {
  snprintf(l->above, sizeof l->above, "%.*s", (int)id.len, (const char *)id.data);
}

static void late_send(struct late *l) {
  l->job->beneath = slice_str(l->above);
  send_version(l->job);
}

/* ---- beyond the target's newest window ---- */

static void head_send(struct late *l, struct slice id, void (*step)(struct job *job)) {
  struct job *job = l->job;
  job->state = l;
  remote_call_param(ask_prepare(&job->ask, job->copy, TARGET, job->key), "versionId", id);
  job_send(job, REMOTE_HEAD, step);
}

/* Returns whether the answer shows the version at hand. A "null" version may be another one. */
static bool head_finds(const struct late *l) {
  const struct remote_call *call = &l->job->ask.call;
  const struct slice etag = remote_call_answer(call, "etag");
  if (l->at->marker) return call->status == 405;
  return remote_call_ok(call) && etag.len >= 2 &&
         slice_eq(slice_of(etag.data + 1, etag.len - 2), l->at->etag);
}

static void head_answered(struct job *job) {
  struct late *l = TAKE(job->state);
  const struct remote_call *call = &job->ask.call;
  const bool is_clients =
      remote_call_ok(call) && !remote_call_answer(call, "x-amz-replication-status").data;
  char room[WRITE_ID_BYTES];
  if (!remote_call_ok(call) && call->status != 404 && call->status != 405) {
    job_fail_step(job);
  } else if (head_finds(l)) {
    late_note(l, write_version_id(job, room));
    job_end_step(job, STEP_DONE);
  } else if (late_is_asked_for(l) && !is_clients) {
    late_send(l);
  } else {
    job_end_step(job, STEP_DONE);
  }
}

/* A "null" version that would get another id now may have come under its own. */
static void head_null_answered(struct job *job) {
  struct late *l = TAKE(job->state);
  const struct remote_call *call = &job->ask.call;
  char room[WRITE_ID_BYTES];
  if (!remote_call_ok(call) && call->status != 404 && call->status != 405) {
    job_fail_step(job);
  } else if (head_finds(l)) {
    late_note(l, l->at->id);
    job_end_step(job, STEP_DONE);
  } else {
    head_send(l, write_version_id(job, room), head_answered);
  }
}

/* ---- each version ---- */

/* Returns the listed copy of the version at hand. The first one must be the one that `align` has
 * reached, because newer versions are not late. */
static const struct version *late_peer(const struct late *l) {
  const struct version *reached = l->align->target[l->align->last];
  if (!l->above[0]) return align_fits(&l->align->rules, l->at, reached) ? reached : NULL;
  list_foreach(it, &l->target->newest) {
    if (align_fits(&l->align->rules, l->at, version_of(it))) return version_of(it);
  }
  return NULL;
}

/* Returns true if it has started a step. A client's "null" version is not replaced from below. */
static bool late_look(struct late *l) {
  struct job *job = l->job;
  const struct version *peer = late_peer(l), *other = history_find(l->target, l->at->id);
  job->is_written = false;
  if (peer) late_note(l, peer->id);
  if (peer || !l->above[0] || (other && !other->imported)) return false;
  if (version_is_null(l->at) && job->null_copy[0]) {
    late_note(l, slice_str(job->null_copy));
    return false;
  }
  job->version[SOURCE] = l->at;
  if (l->target->count >= HISTORY_WINDOW) {
    head_send(l, l->at->id,
              version_is_null(l->at) && job->null_is_kept ? head_null_answered : head_answered);
    return true;
  }
  if (late_is_asked_for(l)) late_send(l);
  return late_is_asked_for(l);
}

static void late_listed(struct lister *lister) {
  struct late *l = container_of(lister, struct late, lister);
  env_timer_start(l->job->copy->state->env, &l->job->timer, 0);
}

/* Leaves the version at hand. Returns true if no other is asked for. */
static bool late_pass(struct late *l) {
  const bool last = l->only_id.len && late_is_asked_for(l);
  char room[WRITE_ID_BYTES];
  l->job->version[SOURCE] = l->at;
  if (l->job->is_written) late_note(l, write_version_id(l->job, room));
  l->job->version[SOURCE] = NULL;
  free(TAKE(l->at));
  return last;
}

enum late_state late_advance(struct late *l) {
  struct lister *lister = &l->lister;
  while (!l->at || !late_pass(l)) {
    if (list_empty(&lister->versions)) {
      if (lister->ended) break;
      lister_fetch(lister, HISTORY_WINDOW, late_listed);
      return LATE_LISTS;
    }
    if (!slice_eq(version_of(lister->versions.next)->key, l->job->key)) break;
    l->at = version_of(list_pop_front(&lister->versions));
    if (late_look(l)) return LATE_IN_STEP;
  }
  return l->above[0] ? LATE_DONE : LATE_STALE;
}

void late_free(struct late *l) {
  free(TAKE(l->at));
  if (l->lister.copy) lister_free(&l->lister);
}

void late_begin(struct late *l, struct job *job, const struct history *target,
                const struct align *align, struct slice only_id) {
  late_free(l);
  *l = (struct late){.job = job, .target = target, .align = align, .only_id = only_id};
  lister_begin(&l->lister, job->copy, SOURCE, job->key);
}
