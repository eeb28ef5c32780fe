/* objects.c: has server/copy walk one bucket after the other, and shows how far that is. */
#include "config/base/err.h"
#include "config/util/clock.h"
#include "server/copy/history.h"
#include "server/import/run.h"
#include "server/minio/drives/source.h"

#define TICK_MS 250
#define MARK_EVERY_MS 1000
#define RATE_SPAN_MS 10000 /* The rates forget what is older. */

static const struct copy_candidate whole_bucket; /* for the ledger */

struct walk {
  struct import_run *r;
  struct copy copy;
  const char *bucket;
  struct ledger ledger;
  struct import_runs runs;
  struct etags {
    bool any_true;
    bool just_checked;       /* The next version to arrive has been written by this run. */
    uint64_t fresh, earlier; /* versions with a false ETag, by the run that has copied them */
  } etags;
  struct late {
    bool is_late;       /* see LEDGER_LATE */
    bool just_withheld; /* The next finding is about a version that may have been deleted. */
    struct import_gap gap;
    bool has_guessed;
  } late;
  bool quiet;
  bool is_overtaken;
  uint64_t mark_due_ms;
  int err;
  const struct copy_progress *whole; /* may be NULL */
  struct copy_progress sum;          /* of the buckets before this one */

  /* at the last tick */
  struct copy_progress seen;
  uint64_t began_ms, seen_ms;
  double moved_rate, bytes_rate, versions_rate;
};

static struct copy_progress progress_add(struct copy_progress a, const struct copy_progress *b) {
  a.keys += b->keys;
  a.versions += b->versions;
  a.markers += b->markers;
  a.bytes += b->bytes;
  a.encrypted += b->encrypted;
  a.versions_done += b->versions_done;
  a.bytes_done += b->bytes_done;
  a.versions_copied += b->versions_copied;
  a.bytes_copied += b->bytes_copied;
  a.bytes_moved += b->bytes_moved;
  a.amended += b->amended;
  a.deleted += b->deleted;
  a.findings += b->findings;
  return a;
}

/* ---- the bar ---- */

static void rates_update(struct walk *w, uint64_t now_ms) {
  const struct copy_progress p = progress_add(w->sum, &w->copy.progress);
  const double span_ms = (double)MAX(now_ms - w->seen_ms, 1);
  const double weight = MIN(1, span_ms / (double)MAX(MIN(now_ms - w->began_ms, RATE_SPAN_MS), 1));
  const double per_second = 1000 / span_ms;
  w->moved_rate +=
      weight * ((double)(p.bytes_moved - w->seen.bytes_moved) * per_second - w->moved_rate);
  w->bytes_rate +=
      weight * ((double)(p.bytes_done - w->seen.bytes_done) * per_second - w->bytes_rate);
  w->versions_rate +=
      weight * ((double)(p.versions_done - w->seen.versions_done) * per_second - w->versions_rate);
  w->seen = p;
  w->seen_ms = now_ms;
}

/* A version costs about as much as so many bytes, so that both kinds of bucket move the bar. */
static double work_of(double bytes, double versions) {
  return bytes + versions * (64 << 10);
}

static void progress_report(const struct walk *w) {
  const struct copy_progress *p = &w->seen;
  const double done = work_of((double)p->bytes_done, (double)p->versions_done);
  const double all = w->whole ? work_of((double)w->whole->bytes, (double)w->whole->versions) : 0;
  const double rate = work_of(w->bytes_rate, w->versions_rate);
  const struct import_progress count = {IMPORT_COUNTING, w->bucket, p->versions, .bytes = p->bytes};
  const struct import_progress walk = {
      IMPORT_WALKING,
      w->bucket,
      p->versions_done,
      .bytes = (uint64_t)MAX(w->moved_rate, 0),
      .share = all > 0 ? MIN(done / all, 1) : -1,
      .seconds_left = all > done && rate >= 1 ? (long long)((all - done) / rate) + 1 : 0};
  import_report_progress(w->r, w->copy.mode == COPY_COUNT ? &count : &walk);
}

/* ---- one bucket ---- */

static void walk_found(struct copy *copy, const struct copy_finding *found) {
  struct walk *w = container_of(copy, struct walk, copy);
  struct import_hooks *hooks = w->r->hooks;
  struct copy_finding screened = *found, *f = &screened;
  if (w->quiet && f->kind != COPY_FAILED) return;
  if (f->kind == COPY_CONFLICT && f->had_arrived && w->late.just_withheld)
    f->words =
        "a client may have deleted or replaced it in kofn, and the state of the earlier import "
        "is missing or outdated; --objects-only --force copies all that kofn lacks, which is safe "
        "if this source's bucket was never imported";
  if (hooks->screen && !hooks->screen(hooks, f)) return;
  import_report_object(w->r, (enum import_finding_kind)f->kind, w->bucket, f->key, f->version_id,
                       f->words);
}

static void walk_key_used(struct copy *copy, struct slice name) {
  struct import_found *f = &container_of(copy, struct walk, copy)->r->found;
  import_use(f, f->kms_keys, name);
}

static void walk_etag_checked(struct copy *copy, const struct copy_candidate *version,
                              bool matches) {
  struct walk *w = container_of(copy, struct walk, copy);
  if (!matches) ledger_mark(&w->ledger, LEDGER_FALSE_ETAG, version);
  if (matches && !w->etags.any_true) ledger_mark(&w->ledger, LEDGER_TRUE_ETAGS, &whole_bucket);
  w->etags.any_true |= matches;
  w->etags.fresh += !matches;
  w->etags.just_checked = true;
}

/* Both sides now have the same bytes, so only the ledger knows that these may be damaged. */
static void false_etag_recall(struct walk *w, const struct copy_candidate *version) {
  if (!ledger_is_marked(&w->ledger, LEDGER_FALSE_ETAG, version)) return;
  if (w->r->o->force && w->r->o->objects_only) ledger_mark(&w->ledger, LEDGER_ACCEPTED, version);
  if (ledger_is_marked(&w->ledger, LEDGER_ACCEPTED, version)) return;
  if (++w->etags.earlier <= FALSE_ETAGS_FEW || w->etags.any_true)
    walk_found(&w->copy, &(struct copy_finding){COPY_NOTE, version->key, version->version_id,
                                                "its ETag is not the MD5 of its bytes"});
}

static void false_etags_judge(struct walk *w) {
  const struct etags *e = &w->etags;
  if (!e->earlier || (!e->any_true && e->earlier + e->fresh > FALSE_ETAGS_FEW)) return;
  walk_found(&w->copy, &(struct copy_finding){
                           COPY_DIFFERS,
                           .words = "an earlier run has copied objects that may be damaged; check "
                                    "those that the notes name, and accept them with "
                                    "--objects-only --force"});
}

static void walk_arrived(struct copy *copy, const struct copy_candidate *version) {
  struct walk *w = container_of(copy, struct walk, copy);
  if (copy->mode == COPY_WRITE) ledger_add(&w->ledger, version);
  w->runs.newest_ms = MAX(w->runs.newest_ms, version->time_ms);
  w->r->newest_ms = MAX(w->r->newest_ms, version->time_ms);
  if (!w->etags.just_checked) false_etag_recall(w, version);
  w->etags.just_checked = false;
}

static bool may_have_been_deleted(struct walk *w, const struct copy_candidate *version) {
  if (!w->late.is_late || (w->r->o->force && w->r->o->objects_only)) return false;
  const bool is_marked = ledger_is_marked(&w->ledger, LEDGER_UNKNOWN, version);
  w->late.gap.now_ms = env_wall_ms(fiber_env());
  const enum import_absence absence =
      import_absence_judge(&w->late.gap, version->time_ms, is_marked);
  if (absence == IMPORT_COUNTS_AS_NEW) w->late.has_guessed = !w->runs.is_recorded;
  if (absence >= IMPORT_IS_GUARDED && !is_marked) ledger_mark(&w->ledger, LEDGER_UNKNOWN, version);
  return absence == IMPORT_IS_HELD_BACK;
}

static bool walk_had_arrived(struct copy *copy, const struct copy_candidate *version) {
  struct walk *w = container_of(copy, struct walk, copy);
  const bool is_known = ledger_has(&w->ledger, version);
  w->late.just_withheld = !is_known && may_have_been_deleted(w, version);
  return is_known || w->late.just_withheld;
}

static struct copy_candidate turn_next(struct walk *w, struct slice key) {
  struct copy_candidate turn = {key};
  while (ledger_is_marked(&w->ledger, LEDGER_TURN, &turn)) turn.time_ms++;
  return turn;
}

static void walk_current_arrived(struct copy *copy, struct slice key, bool removed) {
  struct walk *w = container_of(copy, struct walk, copy);
  const struct copy_candidate turn = turn_next(w, key);
  if (removed == (turn.time_ms % 2 == 0)) ledger_mark(&w->ledger, LEDGER_TURN, &turn);
}

/* A run that the ledger has missed may have put the key back. */
static bool walk_had_removed(struct copy *copy, struct slice key) {
  struct walk *w = container_of(copy, struct walk, copy);
  return (!w->late.is_late || w->r->o->force) && turn_next(w, key).time_ms % 2 == 1;
}

static bool walk_was_skipped(struct copy *copy, const struct copy_candidate *version) {
  struct walk *w = container_of(copy, struct walk, copy);
  return !w->late.is_late && !ledger_has(&w->ledger, version) &&
         ledger_is_marked(&w->ledger, LEDGER_COMPLETE, &whole_bucket);
}

/* Only a ledger that begins with an empty bucket knows all that has ever been copied. */
static _waits_ bool bucket_is_empty(const struct walk *w) {
  struct copy_store store = import_target_store(w->r, w->bucket);
  _cleanup_(lister_free) struct lister l = {&store};
  _cleanup_(versions_free) struct list page;
  char why[WHY_BYTES];
  list_init(&page);
  return !lister_fetch(&l, 1, &page, why) && l.ended && !l.count;
}

/* A job that keeps no state must still copy new versions in its first run after release 0.4.0,
 * which has left no record: those that are younger than kofn's bucket and all in it. Returns that
 * time, or UINT64_MAX if clients may be using the bucket. */
static _waits_ uint64_t new_after_find(const struct walk *w) {
  struct copy_store store = import_target_store(w->r, w->bucket);
  _cleanup_(lister_free) struct lister l = {&store};
  uint64_t newest_ms = w->late.gap.created_ms;
  char why[WHY_BYTES];
  if (!newest_ms) return UINT64_MAX;
  for (const struct copy_version *v; (v = lister_next(&l, LIST_PAGE_MAX, why));) {
    if (import_stopped || !v->imported || v->replica) return UINT64_MAX;
    newest_ms = MAX(newest_ms, v->time_ms);
  }
  return l.outcome ? UINT64_MAX : newest_ms;
}

/* Finds out whether the ledger knows all that earlier runs have copied. */
static _waits_ int late_find(struct walk *w) {
  struct import_run *r = w->r;
  struct ledger *l = &w->ledger;
  const uint64_t created_ms = import_bucket_created_ms(r, w->bucket);
  w->late = (struct late){.gap = {.purge_after_ms = (uint64_t)number_of(r->s3, "purge_after_ms"),
                                  .created_ms = created_ms}};
  if (!created_ms || l->err == ERR_UNAVAILABLE) {
    if (!catalog_entry(r->cluster, CATALOG_BUCKETS, w->bucket)) return CMD_OK;
    return import_report_error(r, CMD_FAILED, "the bucket %s: %s", w->bucket,
                               err_words(ERR_UNAVAILABLE));
  }
  if (import_runs_begin(r, w->bucket, created_ms, l, &w->runs) != CMD_OK) return CMD_FAILED;
  w->late.gap.restored_ms = w->runs.restored_ms;
  const bool is_behind =
      json_object_size(w->runs.missed) && !import_is_of_other_sources(r, w->bucket, w->runs.missed);
  if (is_behind) ledger_mark(l, LEDGER_LATE, &whole_bucket);
  w->late.is_late = is_behind || json_object_get(r->late, w->bucket) ||
                    ledger_is_marked(l, LEDGER_LATE, &whole_bucket);
  w->late.gap.has_caught_up = !is_behind && ledger_is_marked(l, LEDGER_CAUGHT_UP, &whole_bucket);
  if (w->late.is_late && !w->late.gap.has_caught_up)
    w->late.gap.new_after_ms = w->runs.is_recorded ? w->runs.newest_ms : new_after_find(w);
  return CMD_OK;
}

static _waits_ int walk_ledger_open(struct walk *w) {
  import_ledger_open(w->r, w->bucket, &w->ledger);
  w->copy.arrived = walk_arrived;
  w->copy.etag_checked = walk_etag_checked;
  w->etags = (struct etags){ledger_is_marked(&w->ledger, LEDGER_TRUE_ETAGS, &whole_bucket)};
  if (w->copy.mode != COPY_WRITE) return CMD_OK;
  w->copy.had_arrived = walk_had_arrived;
  w->copy.current_arrived = walk_current_arrived;
  w->copy.had_removed = walk_had_removed;
  w->copy.was_skipped = walk_was_skipped;
  const int status = late_find(w);
  if (status != CMD_OK) ledger_close(&w->ledger);
  if (status != CMD_OK || w->late.is_late) return status;
  ledger_mark(&w->ledger, LEDGER_CAUGHT_UP, &whole_bucket); /* An empty file counts as missing. */
  if (bucket_is_empty(w)) ledger_mark(&w->ledger, LEDGER_COMPLETE, &whole_bucket);
  return CMD_OK;
}

static void hook_arrived(struct copy *copy, const struct copy_candidate *version) {
  struct import_hooks *hooks = container_of(copy, struct walk, copy)->r->hooks;
  hooks->arrived(hooks, version);
}

static bool hook_had_arrived(struct copy *copy, const struct copy_candidate *version) {
  struct import_hooks *hooks = container_of(copy, struct walk, copy)->r->hooks;
  return hooks->had_arrived(hooks, version);
}

static bool wants_nothing(struct copy *copy, const struct copy_candidate *version) {
  return false;
}

/* In a plan, the bucket's settings have not been applied yet. */
static void walk_hooks_attach(struct walk *w) {
  struct import_hooks *hooks = w->r->hooks;
  if (hooks->bucket_began) hooks->bucket_began(hooks, w->bucket);
  if (hooks->arrived) w->copy.arrived = hook_arrived;
  if (hooks->had_arrived) w->copy.had_arrived = hook_had_arrived;
  w->copy.spares_other_imports = hooks->had_arrived && w->r->o->has_served;
  if (w->r->o->scope == IMPORT_ALL) return;
  w->copy.wanted = wants_nothing;
  w->copy.fits_target = true;
}

static int walk_ledger_close(struct walk *w) {
  false_etags_judge(w);
  const bool has_caught_up = w->late.is_late && w->err == 0 && !import_stopped;
  if (has_caught_up) ledger_mark(&w->ledger, LEDGER_CAUGHT_UP, &whole_bucket);
  const int status = import_runs_end(w->r, &w->runs, &w->ledger, has_caught_up);
  ledger_close(&w->ledger);
  if (w->late.has_guessed)
    import_note(&w->r->found, CATALOG_BUCKETS, w->bucket,
                "the state of the earlier import is missing, so versions that are newer than all "
                "in kofn count as new, even if a client has deleted them there");
  if (w->ledger.err < 0 && w->copy.mode == COPY_WRITE)
    import_note(&w->r->found, CATALOG_BUCKETS, w->bucket,
                "a later run will hold back older objects that kofn lacks, because the record of "
                "imported versions cannot be saved: %s",
                err_words(w->ledger.err));
  return status;
}

static _waits_ void walk_copy(void *arg) {
  struct walk *w = arg;
  copy_open(&w->copy);
  w->err = copy_walk(&w->copy);
  copy_close(&w->copy);
}

/* Another run may finish the bucket, and the operator then empties it at the source. */
static bool walk_is_overtaken(struct walk *w) {
  if (!w->runs.missed || w->is_overtaken || monotonic_ms() < w->mark_due_ms) return w->is_overtaken;
  w->is_overtaken = import_is_finished(w->r, w->bucket, w->late.gap.created_ms);
  w->mark_due_ms = monotonic_ms() + MARK_EVERY_MS;
  return w->is_overtaken;
}

/* Shows the progress and watches for a signal, while another fiber copies. */
static _waits_ int walk_watch(struct walk *w) {
  struct fiber_group copier = {0};
  w->mark_due_ms = 0;
  if (walk_is_overtaken(w)) return w->err = ERR_REFUSED;
  fiber_spawn(&copier, 1, walk_copy, w);
  while (copier.count) {
    const uint64_t now_ms = env_now_ms(fiber_env());
    if (import_stopped || walk_is_overtaken(w)) fiber_group_cancel(&copier);
    rates_update(w, now_ms);
    progress_report(w);
    import_runs_renew(w->r, &w->runs, &w->ledger);
    if (fiber_cond_wait(&copier.member_ended, TICK_MS - now_ms % TICK_MS) != ERR_TIMEOUT) break;
  }
  fiber_join(&copier);
  return w->err;
}

struct copy_source import_copy_source(const struct import_run *r) {
  return r->drives ? copy_source_minio(r->drives) : copy_source_s3(r->source);
}

static _waits_ int bucket_walk(struct walk *w, enum copy_mode mode) {
  struct import_run *r = w->r;
  const uint64_t findings = r->result.findings, began_ms = monotonic_ms();
  w->copy = (struct copy){.source = import_copy_source(r),
                          .target = r->target,
                          .source_bucket = slice_str(w->bucket),
                          .target_bucket = slice_str(w->bucket),
                          .mode = mode,
                          .deletes = r->o->deletes && !r->keeps_gone,
                          .fits_target = r->o->objects_only,
                          .found = walk_found,
                          .key_used = walk_key_used};
  walk_hooks_attach(w);
  /* MinIO is stopped during a migration in place, so no version is newer than this moment. */
  if (r->o->in_place && r->o->scope == IMPORT_ALL && mode == COPY_WRITE &&
      import_runs_add(r, w->bucket, env_wall_ms(fiber_env()), false) != CMD_OK)
    return CMD_FAILED;
  const bool has_ledger = mode != COPY_COUNT && !r->o->in_place;
  if (has_ledger && walk_ledger_open(w) != CMD_OK) return CMD_FAILED;
  const int err = walk_watch(w);
  if (has_ledger && walk_ledger_close(w) != CMD_OK) return CMD_FAILED;
  import_bar_clear(r);
  w->sum = progress_add(w->sum, &w->copy.progress);
  if (w->is_overtaken)
    return import_report_error(r, CMD_FAILED,
                               "another run has just finished the bucket %s; the "
                               "same command goes on without it",
                               w->bucket);
  if (err == 0 && !w->quiet && !import_stopped)
    import_hidden_search(r, w->bucket, w->copy.progress.keys);
  if (mode == COPY_COUNT)
    json_object_set_new(r->counted, w->bucket,
                        json_pack("{s:I, s:I, s:I}", "bytes", (json_int_t)w->copy.progress.bytes,
                                  "versions", (json_int_t)w->copy.progress.versions, "ms",
                                  (json_int_t)(monotonic_ms() - began_ms)));
  if (import_stopped)
    return import_report_error(r, CMD_FAILED, "interrupted%s",
                               r->o->in_place ? "" : "; the same `kofn import` resumes from here");
  if (import_drives_check(r) != CMD_OK) return CMD_FAILED;
  if (err < 0 && r->result.findings == findings)
    return import_report_error(r, CMD_FAILED, "the bucket %s: %s", w->bucket, err_words(err));
  if (r->o->scope) return CMD_OK;
  if (mode != COPY_COUNT && (err == 0 || r->o->force))
    json_object_set_new(r->ended, w->bucket, json_true());
  else if (mode == COPY_WRITE && !r->o->objects_only)
    import_note(&r->found, CATALOG_BUCKETS, w->bucket,
                "its policy, lifecycle and other settings wait for a run without failures%s",
                r->o->in_place ? "" : ", or for --force");
  if (err == 0 && !w->quiet) import_minio_count_check(r, w->bucket, w->copy.progress.keys);
  if (!w->quiet) import_report_bucket(r, w->bucket, mode, &w->copy.progress);
  return CMD_OK;
}

_waits_ int import_walk(struct import_run *r, enum copy_mode mode, bool quiet,
                        const struct copy_progress *whole, struct copy_progress *ret_sum) {
  struct walk w = {.r = r, .quiet = quiet, .whole = r->o->in_place ? r->o->whole : whole};
  _cleanup_free_ const char **names =
      catalog_sorted_keys(catalog_entries(r->found.catalog, CATALOG_BUCKETS));
  int status = names ? CMD_OK : import_report_error(r, CMD_FAILED, "out of memory");
  fiber_sleep(0); /* The loop's clock has stood still during the calls to the admin port. */
  w.began_ms = w.seen_ms = env_now_ms(fiber_env());
  for (const char **name = names; name && *name && status == CMD_OK; name++) {
    w.bucket = *name;
    /* A bucket that kofn lacks is named among the settings. */
    const bool needs_bucket = mode >= COPY_COMPARE || r->o->scope;
    if (needs_bucket && !catalog_entry(r->cluster, CATALOG_BUCKETS, *name)) continue;
    status = bucket_walk(&w, mode);
  }
  *ret_sum = w.sum;
  return status;
}

_waits_ int import_walk_one(struct import_run *r, const char *bucket, struct copy *copy,
                            struct copy_progress *sum, bool *failed) {
  struct walk w = {r, *copy, bucket, .sum = *sum, .seen = *sum};
  fiber_sleep(0); /* as above */
  w.began_ms = w.seen_ms = env_now_ms(fiber_env());
  w.copy.found = walk_found;
  *failed |= walk_watch(&w) < 0;
  import_bar_clear(r);
  copy->progress = w.copy.progress;
  *sum = progress_add(*sum, &copy->progress);
  return import_stopped ? import_report_error(r, CMD_FAILED, "interrupted") : CMD_OK;
}
