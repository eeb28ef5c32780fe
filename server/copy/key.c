/* key.c: the job of one key. It decides what happens to each version.
 *
 *   wait for the key -> survey -> list both sides -> align -> each version of the source,
 *   oldest first: check or send -> each version of the target: is it gone from the source?
 *
 * A version is sent only after all older ones. If a replica at a kofn lacks one beneath a newer
 * one, late.c fills all such gaps first. Whenever the outcome of a write is in doubt, the job
 * begins again with fresh lists, so nothing is written twice. */
#include "server/copy/key.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/copy/check.h"
#include "server/copy/describe.h"
#include "server/copy/format/align.h"
#include "server/copy/history.h"
#include "server/copy/late.h"
#include "server/copy/send.h"
#include "server/copy/survey.h"

#define TRIES_MAX 8 /* in a row without a write */
#define SUSPICIONS_MAX 3
#define PAUSE_FIRST_MS 25
#define ETAG_KEPT_BYTES 256 /* A kofn's are shorter. */

enum phase { SURVEY, LIST, ETAGS, ALIGN, NULL_COPY, VERSIONS, LATE, EXTRAS, END };

struct key {
  struct job job;
  struct list link; /* in the state's jobs */
  struct waiter waiter;
  struct slice changed_id;
  bool of_walk;
  copy_cb cb;
  void *arg;

  enum phase phase;
  struct history sides[2];
  struct align_rules rules;
  struct align align;
  struct late late;
  struct version null; /* the source's "null" version, if its id is not empty */
  char null_etag[ETAG_KEPT_BYTES];
  bool in_step, unasked, had_late;
  bool aligning, names_client;
  uint64_t place;        /* how many versions of the source have been looked at */
  uint64_t bytes_before; /* of those before the one at hand */
  unsigned tries, suspicions;
  uint64_t versions, bytes, versions_shown; /* for the progress */
};

static struct key *key_of(struct job *job) {
  return container_of(job, struct key, job);
}

static void key_later(struct key *k, uint64_t ms) {
  env_timer_start(k->job.copy->state->env, &k->job.timer, ms);
}

static void key_listed(struct history *h) {
  key_later(container_of(h - h->lister.side, struct key, sides[0]), 0);
}

static void key_show(struct key *k, uint64_t versions, uint64_t bytes) {
  versions = MIN(versions, k->versions);
  k->job.copy->progress.versions_done += versions - MIN(versions, k->versions_shown);
  k->versions_shown = MAX(versions, k->versions_shown);
  k->job.bytes_done = bytes;
  job_show_bytes(&k->job, MIN(bytes, k->bytes));
}

static void key_begin_again(struct key *k) {
  struct job *job = &k->job;
  job_clear(job);
  for (enum side side = SOURCE; side <= TARGET; side++)
    history_begin(&k->sides[side], job->copy, side, job->key);
  job->fresh = true;
  job->guessed = false;
  k->had_late = false;
  k->phase = LIST;
}

/* ---- the phases: each returns true if the next may follow at once ---- */

static void key_surveyed(struct waiter *w, bool good) {
  struct key *k = container_of(w, struct key, waiter);
  k->job.failed = !good;
  k->phase = good ? LIST : END;
  key_later(k, 0);
}

static bool phase_survey(struct key *k) {
  if (!k->of_walk && !survey_known(k->job.copy, &k->waiter)) return false;
  k->phase = LIST;
  return true;
}

/* Returns true if all that a change calls for lies in the newest windows. */
static bool windows_suffice(const struct key *k) {
  const struct version *newest = history_newest(&k->sides[TARGET]);
  unsigned fitting = 0;
  if (k->rules.by_id && slice_eq(k->changed_id, SLICE_LIT("null"))) return false;
  if (!k->changed_id.len || !newest || !history_find(&k->sides[SOURCE], k->changed_id))
    return false;
  list_foreach(it, &k->sides[SOURCE].newest) fitting +=
      align_fits(&k->rules, version_of(it), newest);
  return k->job.copy->replica && fitting == 1 && (k->rules.by_id || !newest->marker);
}

static void key_count(struct key *k) {
  struct copy_progress *progress = &k->job.copy->progress;
  const struct history *source = &k->sides[SOURCE];
  if (k->of_walk || k->versions) return;
  k->versions = source->count;
  k->bytes = source->bytes;
  progress->keys += source->count > 0;
  progress->versions += source->count;
  progress->markers += source->markers;
  progress->bytes += source->bytes;
}

/* The bucket may have got its versioning since the survey. */
static void key_notice_versioning(struct key *k) {
  list_foreach(it, &k->sides[SOURCE].newest) if (!version_is_null(version_of(it)))
      k->job.copy->state->traits[SOURCE]
          .versioned = true;
}

static bool target_keeps_null(const struct key *k) {
  const struct history *target = &k->sides[TARGET];
  const struct version *null = history_find(target, SLICE_LIT("null"));
  return k->job.copy->replica && traits_of(k->job.copy, TARGET)->locks &&
         (null ? !null->marker : target->count >= HISTORY_WINDOW);
}

/* Returns the time of the marker that hides the copy of an object without versions, or 0. */
static uint64_t copy_hidden_ms(const struct key *k) {
  const struct version *ours = history_newest(&k->sides[SOURCE]);
  const struct version *theirs = history_newest(&k->sides[TARGET]);
  if (!k->job.copy->replica || traits_of(k->job.copy, SOURCE)->versioned) return 0;
  if (!ours || !theirs || !theirs->marker) return 0;
  list_foreach(it, &k->sides[TARGET].newest) {
    if (align_fits(&k->rules, ours, version_of(it))) return theirs->time_ms;
  }
  return 0;
}

/* A kofn says if it has a version already. So a small object without older versions is sent without
 * asking for the target's list, which saves one round trip of two. Without an id it must be new,
 * because a copy that was once hidden has come back under another name. */
static bool may_send_unasked(const struct key *k) {
  const struct copy *copy = k->job.copy;
  const struct history *source = &k->sides[SOURCE];
  return copy->replica && copy->mode == COPY_WRITE && k->rules.exact && !k->job.was_present &&
         (k->rules.by_id || (!traits_of(copy, SOURCE)->versioned && k->job.guessed)) &&
         source->counted && source->count == 1 && source->bytes <= SMALL_BYTES_MAX &&
         !(k->rules.by_id && version_is_null(history_newest(source)));
}

static bool phase_list(struct key *k) {
  const struct copy *copy = k->job.copy;
  const bool counts = copy->mode == COPY_COUNT, exact = traits_of(copy, TARGET)->exact;
  key_notice_versioning(k);
  k->rules =
      (struct align_rules){exact, exact && !newest_only(copy), false, copy->state->clock_slack_ms};
  k->unasked = !k->sides[TARGET].known && may_send_unasked(k);
  if (k->job.guessed && !k->unasked) key_begin_again(k);
  if (counts || k->unasked || job_key_is_unfit(&k->job)) history_cut(&k->sides[TARGET], 0);
  for (enum side side = SOURCE; side <= TARGET; side++) {
    if (k->sides[side].known) continue;
    history_read(&k->sides[side], key_listed);
    return false;
  }
  k->job.hidden_ms = copy_hidden_ms(k);
  const bool enough = !counts && (newest_only(copy) || windows_suffice(k));
  for (enum side side = SOURCE; side <= TARGET; side++) {
    if (enough) history_cut(&k->sides[side], newest_only(copy) ? 1 : UINT64_MAX);
    if (k->sides[side].counted) continue;
    history_read(&k->sides[side], key_listed);
    return false;
  }
  key_count(k);
  k->job.null_is_kept = target_keeps_null(k);
  k->place = k->bytes_before = k->job.versions_left_out = k->job.bytes_left_out = 0;
  k->aligning = k->names_client = false;
  k->null.id.len = 0;
  k->job.null_copy[0] = 0;
  k->phase = ETAGS;
  return true;
}

static void etags_described(struct job *job) {
  struct key *k = key_of(job);
  if (slice_starts_with(job_fact(job, job->side, FACT_SSE), SLICE_LIT("aws:kms")))
    k->rules.any_etag = true;
  if (job->side == TARGET && !k->rules.any_etag)
    describe(job, SOURCE, 0, etags_described);
  else
    job_end_step(job, STEP_DONE);
}

/* If the target's newest object would be a copy but for its ETag, asks whether ETags count. */
static bool phase_etags(struct key *k) {
  const struct align_rules any = {.any_etag = true, .slack_ms = k->rules.slack_ms};
  const struct version *newest = NULL, *original = NULL;
  k->phase = ALIGN;
  list_foreach(it, &k->sides[TARGET].newest) if (!newest && !version_of(it)->marker) newest =
      version_of(it);
  if (k->rules.exact || !newest) return true;
  list_foreach(it, &k->sides[SOURCE].newest) {
    if (align_fits(&k->rules, version_of(it), newest)) return true;
    if (align_fits(&any, version_of(it), newest)) original = version_of(it);
  }
  /* Without older versions to count, a copy that is hardly younger may be one of other bytes. */
  if (!original || (newest_only(k->job.copy) && k->job.copy->mode == COPY_WRITE &&
                    newest->time_ms < original->time_ms + k->rules.slack_ms))
    return true;
  k->job.version[SOURCE] = original;
  k->job.version[TARGET] = newest;
  k->in_step = true;
  describe(&k->job, TARGET, DESCRIBE_HEAD, etags_described);
  return false;
}

/* The walk's lists may be minutes old. That matters wherever the target cannot refuse a mistake. */
static bool key_needs_fresh_lists(const struct key *k) {
  const struct copy *copy = k->job.copy;
  return !k->job.fresh && (copy->mode != COPY_WRITE || (copy->replica && !k->rules.by_id));
}

/* Returns true if a replica's readers get something else than the source's, because its newest
 * version is one that the source does not have. */
static bool target_is_ahead(const struct key *k) {
  const struct version *ours = history_newest(&k->sides[SOURCE]);
  const struct version *theirs = history_newest(&k->sides[TARGET]);
  if (!k->job.copy->replica || !theirs) return false;
  if (k->align.reached && k->align.last + 1 == k->align.count) return false;
  if (!ours) return !theirs->marker && (theirs->imported || !k->rules.exact);
  return !(ours->marker && theirs->marker) && !align_fits(&k->rules, ours, theirs);
}

static void key_keep_null(struct key *k, const struct version *v) {
  snprintf(k->null_etag, sizeof k->null_etag, "%.*s", (int)v->etag.len, (const char *)v->etag.data);
  k->null = (struct version){.id = SLICE_LIT("null"),
                             .etag = slice_str(k->null_etag),
                             .size = v->size,
                             .time_ms = v->time_ms,
                             .marker = v->marker};
}

/* Of a folder, only the newest object is copied. */
static bool version_is_unkept(const struct key *k, const struct version *v) {
  if (!job_key_is_folder(&k->job)) return false;
  list_foreach(it, &k->sides[SOURCE].newest) {
    if (!version_of(it)->marker) return version_of(it) != v;
  }
  return true;
}

static bool phase_align(struct key *k) {
  struct history *source = &k->sides[SOURCE], *target = &k->sides[TARGET];
  if (!k->aligning) {
    k->aligning = true;
    align_begin(&k->align, &k->rules, &target->newest, target->count);
    history_rewind(source);
  }
  for (struct version *v; target->count > 0;) {
    if (!history_next(source, &v, key_listed)) return false;
    if (!v) break;
    if (version_is_unkept(k, v))
      align_skip(&k->align);
    else
      align_add(&k->align, v);
    if (version_is_null(v)) key_keep_null(k, v);
  }
  /* A comparison lists again before its first finding, or it would report that one twice. */
  if (k->job.copy->mode >= COPY_COMPARE && key_needs_fresh_lists(k) &&
      (k->align.reached < source->count || target_is_ahead(k))) {
    key_begin_again(k);
    return true;
  }
  align_pair(&k->align, &source->newest);
  history_rewind(source);
  history_rewind(target);
  k->phase = NULL_COPY;
  return true;
}

/* The replica of a "null" version may have any id. Beyond the newest window it must be sought. */
static bool phase_null_copy(struct key *k) {
  struct history *target = &k->sides[TARGET];
  struct job *job = &k->job;
  const bool sought =
      job->copy->replica && k->rules.by_id && k->null.id.len && target->window_count;
  for (struct version *v; sought && !job->null_copy[0];) {
    if (!history_next(target, &v, key_listed)) return false;
    if (!v) break;
    if (align_fits(&k->rules, &k->null, v))
      snprintf(job->null_copy, sizeof job->null_copy, "%.*s", (int)v->id.len,
               (const char *)v->id.data);
  }
  history_rewind(target);
  k->phase = VERSIONS;
  return true;
}

static bool is_clients(const struct key *k, const struct version *v) {
  return v && !v->imported && !k->job.copy->replica &&
         !(k->rules.by_id && !version_is_null(v) && history_find(&k->sides[SOURCE], v->id));
}

static void key_name_client(struct key *k) {
  job_clear(&k->job);
  if (k->names_client) return;
  k->names_client = true;
  if (k->sides[SOURCE].count > 0)
    job_report(&k->job, COPY_CONFLICT, "a client has written or deleted the key at the target");
  else if (k->job.copy->mode != COPY_WRITE)
    job_report(&k->job, COPY_EXTRA, "a client has written it at the target");
}

static const char *listed_difference(const struct version *a, const struct version *b) {
  if (a->marker != b->marker) return "their kind: one is a delete marker";
  if (a->size != b->size) return "their size";
  if (!slice_eq(a->etag, b->etag)) return "their ETag";
  return a->time_ms != b->time_ms ? "their time" : NULL;
}

/* Each returns true if it has started a step. */
static bool version_is_there(struct key *k, const struct version *v) {
  const struct history *target = &k->sides[TARGET];
  struct job *job = &k->job;
  const struct version *peer = v->peer;
  if (!peer && k->rules.by_id) peer = history_find(target, v->id);
  const bool unlisted = target->count > k->align.count || k->sides[SOURCE].window_count > 0;
  if (k->changed_id.len && !newest_only(job->copy) && !slice_eq(v->id, k->changed_id)) return false;
  if (peer && !v->peer && peer->imported && late_is_possible(job->copy) &&
      !align_fits(&k->rules, v, peer)) { /* The target has an earlier "null" version. */
    check_missing(job);
    return true;
  }
  job->version[TARGET] = peer;
  if (peer && k->rules.by_id && listed_difference(v, peer)) {
    job_report(job, COPY_DIFFERS, "the two differ in %s", listed_difference(v, peer));
    return false;
  }
  if (!peer && unlisted && !k->rules.by_id) {
    job_leave_out(job);
    return false;
  }
  if (!peer && v->marker && !k->rules.exact) return false; /* MinIO drops one that hides nothing. */
  if (peer || target->count > k->align.count)
    check_pair(job);
  else
    check_missing(job);
  return true;
}

/* If only the source has versions, an older one may rightly become the newest again. */
static bool was_deleted_at_target(const struct key *k) {
  struct copy *copy = k->job.copy;
  const struct copy_candidate version = job_candidate(&k->job);
  return copy->had_arrived && (k->rules.by_id || !traits_of(copy, SOURCE)->versioned) &&
         copy->had_arrived(copy, &version);
}

static bool version_is_new(struct key *k, const struct version *v) {
  struct job *job = &k->job;
  const struct version *newest = history_newest(&k->sides[TARGET]);
  const bool state_counts =
      newest_only(job->copy) || (!k->rules.exact && job->copy->mode != COPY_WRITE);
  if (state_counts && v->marker && (!newest || newest->marker)) return false;
  /* The source's newer version has been deleted for good, which a replica does not follow. */
  if (newest_only(job->copy) && job->copy->replica && traits_of(job->copy, SOURCE)->versioned &&
      newest && newest->imported && newest->time_ms > v->time_ms)
    return false;
  if (key_needs_fresh_lists(k)) {
    key_begin_again(k);
    return false;
  }
  if (is_clients(k, newest)) {
    key_name_client(k);
    k->phase = EXTRAS;
    return false;
  }
  if (was_deleted_at_target(k)) {
    job_report(job, COPY_CONFLICT, "it was deleted at the target after an earlier run copied it");
    return false;
  }
  if (!newest && k->place == 1 && check_may_be_hidden(job, k->sides[SOURCE].count)) {
    check_hidden(job);
  } else if (job->copy->mode == COPY_WRITE) {
    send_version(job);
  } else if (newest && k->rules.exact && newest_only(job->copy) &&
             !(newest->marker && job->copy->replica)) {
    job_report(job, COPY_DIFFERS, "the two differ in %s", listed_difference(v, newest));
    return false;
  } else {
    check_missing(job);
  }
  return true;
}

static bool phase_versions(struct key *k) {
  struct job *job = &k->job;
  struct version *v = NULL;
  key_show(k, k->place, k->bytes_before);
  if (!history_next(&k->sides[SOURCE], &v, key_listed)) return false;
  if (!v) {
    k->phase = EXTRAS;
    return true;
  }
  job->version[SOURCE] = v;
  k->bytes_before += v->size;
  k->place++;
  if (job->copy->mode == COPY_COUNT) {
    check_count(job);
    k->in_step = true;
  } else if (version_is_unkept(k, v)) {
    check_unkept(job);
    k->in_step = true;
  } else {
    k->in_step = k->place <= k->align.reached ? version_is_there(k, v) : version_is_new(k, v);
  }
  return !k->in_step;
}

static bool phase_late(struct key *k) {
  struct job *job = &k->job;
  const enum late_state state = late_advance(&k->late);
  if (state == LATE_DONE) k->phase = VERSIONS;
  if (state == LATE_STALE) {
    snprintf(job->words, sizeof job->words, "its versions keep changing at the source");
    job_end_step(job, STEP_AGAIN);
  }
  k->in_step = state == LATE_IN_STEP || state == LATE_STALE;
  return state == LATE_DONE;
}

static bool key_has_extras(const struct key *k) {
  const struct copy *copy = k->job.copy;
  const struct history *source = &k->sides[SOURCE], *target = &k->sides[TARGET];
  if (copy->replica)
    return copy->deletes && !traits_of(copy, SOURCE)->versioned && source->count == 0 &&
           !job_key_is_folder(&k->job);
  if (newest_only(copy)) return source->count == 0;
  return source->count != target->count || source->hash != target->hash;
}

/* Reports what a comparison has found about the key as a whole. */
static void key_sum_up(struct key *k) {
  struct job *job = &k->job;
  const struct history *source = &k->sides[SOURCE], *target = &k->sides[TARGET];
  const bool same_set = source->window_count > 0 && source->count == target->count;
  if (k->rules.by_id &&
      (k->align.out_of_order || (same_set && !job->has_finding && key_has_extras(k))))
    job_report(job, COPY_DIFFERS, "the two differ in the order or the times of their versions");
  if (job->has_finding || !target_is_ahead(k)) return;
  job->version[TARGET] = history_newest(target);
  job_report(job, COPY_NOTE, "this %s is current at the target, and the source does not have it",
             job->version[TARGET]->marker ? "delete marker" : "version");
  job_clear(job);
}

static bool phase_extras(struct key *k) {
  struct job *job = &k->job;
  const struct history *source = &k->sides[SOURCE];
  struct version *v = NULL;
  if (key_has_extras(k) && !history_next(&k->sides[TARGET], &v, key_listed)) return false;
  if (!v) {
    if (job->copy->mode >= COPY_COMPARE) key_sum_up(k);
    k->phase = END;
    return true;
  }
  if (newest_only(job->copy) ? v->marker : history_find(source, v->id) && !is_clients(k, v))
    return true;
  if (is_clients(k, v)) {
    key_name_client(k);
    return true;
  }
  if (job->copy->replica && key_needs_fresh_lists(k)) {
    key_begin_again(k);
    return true;
  }
  job->version[TARGET] = v;
  k->in_step = true;
  send_deletion(job);
  return false;
}

static void key_wake_next(struct key *k) {
  list_foreach(it, &k->job.copy->state->jobs) {
    struct key *other = container_of(it, struct key, link);
    if (!slice_eq(other->job.key, k->job.key)) continue;
    key_later(other, 0);
    return;
  }
}

static bool phase_end(struct key *k) {
  struct copy_state *s = k->job.copy->state;
  const copy_cb cb = k->cb;
  void *arg = k->arg;
  int err = k->job.failed ? ERR_UNAVAILABLE : 0;
  if (k->job.silent && k->of_walk) err = ERR_PEER_DOWN;
  if (s->cancelled) err = ERR_CANCELLED;
  if (k->job.failed && !k->of_walk) s->survey_in_doubt = true;
  if (!s->cancelled) key_show(k, k->versions, k->bytes);
  if (k->job.copy->mode >= COPY_COMPARE) {
    k->job.copy->progress.versions_compared += k->place - k->job.versions_left_out;
    k->job.copy->progress.bytes_compared += k->bytes_before - k->job.bytes_left_out;
  }
  list_remove(&k->link);
  key_wake_next(k);
  late_free(&k->late);
  history_free(&k->sides[SOURCE]);
  history_free(&k->sides[TARGET]);
  free(k);
  cb(arg, err);
  return false;
}

/* ---- the loop ---- */

/* A version that cannot go beneath others holds up no newer one. */
static void key_stop(struct key *k) {
  k->phase = k->phase == LATE && !k->job.silent ? VERSIONS : END;
}

/* Returns false if the job pauses. */
static bool key_take_outcome(struct key *k) {
  struct job *job = &k->job;
  if (job->outcome == STEP_RESEND) {
    job->bytes_done = k->bytes_before - job->version[SOURCE]->size;
    k->in_step = true;
    send_again(job);
    return false;
  }
  if (job->wrote) k->tries = k->suspicions = 0;
  job->wrote = false;
  if (job->outcome == STEP_DONE && k->unasked && job->was_present) key_begin_again(k);
  if (job->is_late && !k->had_late) {
    late_begin(&k->late, job, &k->sides[TARGET], &k->align, k->changed_id);
    k->had_late = true;
    k->phase = LATE;
  }
  job->is_late = false;
  if (job->outcome == STEP_STOP) key_stop(k);
  if (job->outcome == STEP_STOP || job->outcome == STEP_DONE) return true;
  const bool suspect = job->outcome == STEP_SUSPECT;
  if (suspect ? ++k->suspicions < SUSPICIONS_MAX : ++k->tries < TRIES_MAX) {
    key_begin_again(k);
    key_later(k, (uint64_t)PAUSE_FIRST_MS << k->tries);
    return false;
  }
  job_report(job, COPY_FAILED, "%s", job->words);
  if (!suspect) key_stop(k);
  return true;
}

static void key_heed_lists(struct key *k) {
  const struct lister *all[] = {&k->sides[SOURCE].lister, &k->sides[TARGET].lister,
                                &k->late.lister};
  for (size_t i = 0; i < ARRAY_LEN(all) && k->phase != END; i++) {
    if (!all[i]->failed) continue;
    job_report_failure(&k->job, &all[i]->ask);
    k->phase = END;
  }
}

static void key_advance(struct env_timer *t) {
  static bool (*const phases[])(struct key *) = {phase_survey, phase_list,      phase_etags,
                                                 phase_align,  phase_null_copy, phase_versions,
                                                 phase_late,   phase_extras,    phase_end};
  struct key *k = container_of(t, struct key, job.timer);
  const bool had_step = k->in_step;
  k->in_step = false;
  if (had_step && !key_take_outcome(k)) return;
  do {
    job_clear(&k->job);
    key_heed_lists(k);
    if (k->job.copy->state->cancelled) k->phase = END;
  } while (phases[k->phase](k));
}

static struct key *key_new(struct copy *copy, struct slice key, struct slice changed_id, copy_cb cb,
                           void *arg) {
  struct key *k = calloc(1, sizeof *k + key.len + changed_id.len);
  bool waits = false;
  if (!k) return NULL;
  uint8_t *texts = (uint8_t *)(k + 1);
  k->job.copy = copy;
  k->job.key = slice_of(memcpy(texts, key.data, key.len), key.len);
  if (changed_id.len)
    k->changed_id =
        slice_of(memcpy(texts + key.len, changed_id.data, changed_id.len), changed_id.len);
  k->job.of_change = changed_id.len > 0;
  k->job.timer.fire = key_advance;
  k->waiter.go = key_surveyed;
  k->cb = cb;
  k->arg = arg;
  key_begin_again(k);
  k->phase = SURVEY;
  list_foreach(it, &copy->state->jobs) waits =
      waits || slice_eq(container_of(it, struct key, link)->job.key, key);
  list_push_back(&copy->state->jobs, &k->link);
  if (!waits) key_later(k, 0);
  return k;
}

int copy_key_start(struct copy *copy, struct slice key, struct slice changed_id, copy_cb cb,
                   void *arg) {
  if (key.len == 0) return ERR_INVALID;
  return key_new(copy, key, changed_id, cb, arg) ? 0 : -ENOMEM;
}

int copy_newest_start(struct copy *copy, const struct copy_candidate *version, uint64_t size,
                      copy_cb cb, void *arg) {
  struct version *v = malloc(sizeof *v + version->etag.len);
  struct key *k = v ? key_new(copy, version->key, version->version_id, cb, arg) : NULL;
  struct list one;
  if (!k) {
    free(v);
    return -ENOMEM;
  }
  if (version->etag.len) memcpy(v + 1, version->etag.data, version->etag.len);
  *v = (struct version){.key = k->job.key,
                        .id = k->changed_id,
                        .etag = slice_of(v + 1, version->etag.len),
                        .size = size,
                        .time_ms = version->time_ms,
                        .latest = true};
  list_init(&one);
  list_push_back(&one, &v->link);
  history_adopt(&k->sides[SOURCE], &one);
  k->job.guessed = true;
  return 0;
}

int key_start(struct copy *copy, struct slice key, struct listed listed[2], copy_cb cb, void *arg) {
  struct key *k = key_new(copy, key, SLICE_LIT(""), cb, arg);
  if (!k) return -ENOMEM;
  k->of_walk = true;
  k->versions = listed[SOURCE].count;
  k->bytes = listed[SOURCE].bytes;
  if (listed[SOURCE].count > HISTORY_WINDOW || listed[TARGET].count > HISTORY_WINDOW) return 0;
  k->job.fresh = false;
  history_adopt(&k->sides[SOURCE], &listed[SOURCE].versions);
  history_adopt(&k->sides[TARGET], &listed[TARGET].versions);
  return 0;
}
