/* repair.c: `kofn import --from-drives --repair`, for stores that release 0.4.0 has filled.
 *
 *   walk the drives -> each misnumbered version -> copy_redo -> the ledger and the report
 *
 * That release put the shards of such a version together in the wrong order. If an ETag or the like
 * showed that, the version was left out, and otherwise kofn got wrong bytes. While a wrong copy is
 * being replaced, a file beside the bucket's ledger has what clients have set on it. So a run may
 * be killed at any point. No user or setting is read or changed. */
#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "server/import/run.h"
#include "server/minio/drives/source.h"
#include "server/minio/drives/walk.h"
#include "server/minio/files/move_record.h"
#include "storage/await/await.h"

#define KEYS_AT_ONCE 16
#define KEYS_PER_STEP 256
#define ON_A_THREAD (1u << 20) /* as the cost of work that may wait for a disk */
#define NAME_HASH_BYTES 16

struct repair {
  struct import_run *r;
  uint64_t keys, counts[REDO_RESULTS];
  bool is_unfinished;   /* The next run has to try a version again. */
  uint64_t unconfirmed; /* The walk counts the versions that are affected or not in the ledger. */
  uint64_t confirmed;   /* those of them that kofn has received with the right bytes */

  /* of the current bucket */
  const char *bucket;
  struct copy copy;
  char ledger_path[PATH_MAX]; /* empty if kofn lacks the bucket */
  struct ledger ledger;       /* Its error is -ENOENT if there is none. */
  bool knows_history;         /* The ledger is that of this very bucket, and has missed no run. */
  struct import_runs runs;
  struct minio_walk *walk;
  struct minio_key *key; /* that the walk has found; its fiber takes it */
  struct config_error error;
};

struct version_repair {
  struct repair *repair;
  struct copy_redo job;
  char kept_path[PATH_MAX];
};

/* ---- what is kept during a replacement ---- */

static int kept_store(struct copy_redo *job) {
  const char *path = container_of(job, struct version_repair, job)->kept_path;
  if (job->kept.len == 0) return unlink(path) < 0 && errno != ENOENT ? -errno : 0;
  const char *slash = strrchr(path, '/');
  if (!slash) return -ENAMETOOLONG;
  _cleanup_free_ char *dir = xmemdup(path, (size_t)(slash - path));
  json_auto_t *doc = json_pack("{s:s%}", "facts", job->kept.data, job->kept.len);
  return doc ? json_file_replace(dir, slash + 1, doc) : ERR_INVALID;
}

static int kept_load(struct version_repair *v) {
  uint8_t sum[SHA256_LEN];
  char hex[2 * NAME_HASH_BYTES + 1];
  hmac_sha256(v->job.id, v->job.key, sum);
  hex_encode(sum, NAME_HASH_BYTES, hex);
  minio_path(v->kept_path, "%s-%s.repair", v->repair->ledger_path, hex);
  if (access(v->kept_path, F_OK) < 0) return errno == ENOENT ? 0 : -errno;
  json_auto_t *doc = json_load_file(v->kept_path, 0, nullptr);
  const struct slice facts = slice_str(text_of(doc, "facts"));
  v->job.kept =
      (struct byte_writer){xmemdup(facts.data, facts.len), facts.len, facts.len, facts.len};
  return facts.len ? 0 : ERR_CORRUPT;
}

/* ---- one version ---- */

static void version_report(const struct repair *p, const struct copy_redo *job,
                           enum import_finding_kind kind, const char *words, const char *reason) {
  char why[2 * CATALOG_WORDS_BYTES];
  snprintf(why, sizeof why, "%s%s", words, reason);
  import_report_object(p->r, kind, p->bucket, job->key, job->id, why);
}

static void result_report(const struct repair *p, const struct copy_redo *job,
                          enum copy_redo_result result) {
  static const struct {
    enum import_finding_kind kind;
    const char *words;
  } lines[REDO_RESULTS] = {
      [REDO_REPLACED] = {IMPORT_NOTE, "it had wrong bytes, and is repaired"},
      [REDO_ADDED] = {IMPORT_NOTE, "it was left out as damaged, and is copied now"},
      [REDO_SUPERSEDED] =
          {IMPORT_NOTE,
           "it is not repaired, because it was replaced or deleted in kofn. Clients "
           "may have missed it, or may have read or copied wrong bytes"},
      [REDO_ABSENT] = {IMPORT_NOTE,
                       "kofn does not have it, and it is not copied, because a client may have "
                       "deleted it. Clients may have missed it, or may have read wrong bytes"},
      [REDO_WRONG] = {IMPORT_DIFFERS, "kofn serves wrong bytes, and they are not replaced: "},
      [REDO_FAILED] = {IMPORT_FAILED, "it may be wrong or missing in kofn, and is not repaired: "}};
  if (lines[result].words)
    version_report(p, job, lines[result].kind, lines[result].words,
                   result >= REDO_WRONG ? job->why : "");
}

static _waits_ void version_repair(struct repair *p, const struct minio_key *key,
                                   const struct minio_version *v) {
  const struct copy_candidate candidate = minio_candidate(key, v);
  const bool had_arrived = ledger_has(&p->ledger, &candidate);
  const bool was_rejected =
      ledger_is_marked(&p->ledger, LEDGER_REJECTED, &(struct copy_candidate){key->name});
  const bool was_left_out = !had_arrived && !was_rejected && p->knows_history && p->ledger.err == 0;
  const bool needs_consent = v->missed_locks && p->r->o->in_place && !p->r->o->repairs_disputed;
  struct version_repair one = {p,
                               {key->name, candidate.version_id, minio_version_proves_itself(v),
                                was_left_out && !needs_consent, kept_store}};
  struct copy_redo *job = &one.job;
  const bool copy_is_right = job->proves_itself || !v->misnumbered;
  p->confirmed += had_arrived && copy_is_right;
  if (had_arrived ? copy_is_right : v->state == MINIO_DAMAGED) return;

  enum copy_redo_result result = REDO_SUPERSEDED;
  const int err = p->ledger_path[0] ? kept_load(&one) : 0;
  if (err < 0) {
    result = REDO_FAILED;
    snprintf(job->why, sizeof job->why, "%.200s: %s", one.kept_path, err_words(err));
  } else if (p->ledger_path[0]) {
    result = copy_redo(&p->copy, job);
  }
  const bool is_pending = job->kept.len > 0 || (result >= REDO_WRONG && !job->is_permanent);
  p->is_unfinished |= is_pending;
  byte_writer_free(&job->kept);
  p->counts[result]++;
  if (result == REDO_ABSENT && was_left_out) {
    version_report(
        p, job, IMPORT_LEFT,
        "it was left out as damaged, and a copy would lack a lock that some drives have. ",
        "A start with KOFN_MOVE_AGAIN=on asks whether to copy it");
    return;
  }

  const bool is_there = result <= REDO_ADDED;
  if (!copy_is_right && !is_pending && (!is_there || job->unproven))
    ledger_mark(&p->ledger, LEDGER_DOUBTED, &candidate);
  if (is_there) ledger_add(&p->ledger, &candidate);
  if (is_there) p->runs.newest_ms = MAX(p->runs.newest_ms, candidate.time_ms);
  p->confirmed += is_there && !job->unproven;
  result_report(p, job, result);
}

/* ---- one bucket ---- */

static bool is_affected(const struct repair *p, const struct minio_version *v) {
  if (v->missed_locks && !v->problem) return true; /* That release left out a version with a tie. */
  if (p->r->o->repairs_disputed) return false;
  return v->misnumbered && v->state != MINIO_UNSUPPORTED && v->k > 1 && v->size > 0;
}

/* Returns 1 if there may be more keys, and sets p->key if it has come to one that is affected. */
static int walk_step(void *arg) {
  struct repair *p = arg;
  struct ledger ledger = {p->ledger.fd}; /* The fibers change the other's error meanwhile. */
  for (unsigned n = 0; n < KEYS_PER_STEP && !p->key; n++) {
    _cleanup_(minio_key_unrefp) struct minio_key *key = nullptr;
    const int more = minio_walk_next(p->walk, &key, &p->error);
    if (more <= 0) return more;
    p->keys++;
    bool has_affected = false;
    for (size_t i = 0; key && i < key->count; i++) {
      const struct copy_candidate candidate = minio_candidate(key, &key->versions[i]);
      const bool affected = is_affected(p, &key->versions[i]);
      p->unconfirmed += affected || !ledger_has(&ledger, &candidate);
      has_affected |= affected;
    }
    if (has_affected) p->key = TAKE(key);
  }
  return 1;
}

static _waits_ void key_repair(void *arg) {
  struct repair *p = arg;
  _cleanup_(minio_key_unrefp) struct minio_key *key = TAKE(p->key);
  for (size_t i = key->count; i-- > 0 && !import_stopped;)
    if (is_affected(p, &key->versions[i])) version_repair(p, key, &key->versions[i]);
}

static bool repair_had_arrived(struct copy *copy, const struct copy_candidate *version) {
  return ledger_has(&container_of(copy, struct repair, copy)->ledger, version);
}

/* An empty ledger would say that nothing was ever copied, so none is made. A bucket that clients
 * have deleted and made anew has none. */
static int ledger_find(struct repair *p) {
  struct import_run *r = p->r;
  const bool has_bucket = catalog_entry(r->cluster, CATALOG_BUCKETS, p->bucket);
  p->ledger = (struct ledger){.fd = -1, .err = -ENOENT};
  p->ledger_path[0] = 0;
  const int err = has_bucket ? import_ledger_path(r, p->bucket, p->ledger_path) : 0;
  p->knows_history = has_bucket && err == 0 && access(p->ledger_path, F_OK) == 0;
  if (r->o->in_place)
    r->hooks->repair_ledger_open(r->hooks, p->bucket, &p->ledger);
  else if (p->knows_history)
    ledger_open(&p->ledger, p->ledger_path);
  if (ledger_is_marked(&p->ledger, LEDGER_LATE, &(struct copy_candidate){0}))
    p->knows_history = false;
  return err;
}

/* A repair that may add versions counts as a run in the cluster's record. */
static _waits_ int record_begin(struct repair *p) {
  struct import_run *r = p->r;
  if (r->o->in_place || !p->knows_history) return CMD_OK;
  const uint64_t created_ms = import_bucket_created_ms(r, p->bucket);
  if (import_runs_begin(r, p->bucket, created_ms, &p->ledger, &p->runs) != CMD_OK)
    return CMD_FAILED;
  if (json_object_size(p->runs.missed))
    p->knows_history = import_is_of_other_sources(r, p->bucket, p->runs.missed);
  return CMD_OK;
}

static _waits_ int bucket_repair(struct repair *p) {
  struct import_run *r = p->r;
  struct fiber_group keys = {0};
  int more = 1, err = ledger_find(p);
  if (record_begin(p) != CMD_OK) {
    ledger_close(&p->ledger);
    return CMD_FAILED;
  }
  p->copy = (struct copy){copy_source_minio(r->drives),
                          r->target,
                          slice_str(p->bucket),
                          slice_str(p->bucket),
                          .mode = COPY_WRITE,
                          .fits_target = true,
                          .had_arrived = repair_had_arrived};
  p->walk = minio_walk_new(r->volume, slice_str(p->bucket), "");
  copy_open(&p->copy);
  while (err == 0 && more > 0 && !import_stopped) {
    import_runs_renew(r, &p->runs, &p->ledger);
    more = await_work(walk_step, p, ON_A_THREAD);
    if (r->hooks->progress)
      import_report_progress(r, &(struct import_progress){IMPORT_REPAIRING, p->bucket, p->keys});
    if (p->key) fiber_spawn(&keys, KEYS_AT_ONCE, key_repair, p);
  }
  fiber_join(&keys);
  copy_close(&p->copy);
  p->unconfirmed += !minio_walk_is_complete(p->walk);
  minio_walk_freep(&p->walk);
  const int status = import_runs_end(r, &p->runs, &p->ledger, false);
  ledger_close(&p->ledger);
  if (status != CMD_OK) return status;
  if (err == 0 && p->ledger.err != -ENOENT) err = p->ledger.err;
  if (err < 0)
    return import_report_error(r, CMD_FAILED, "cannot use the record of the imports into %s: %s",
                               p->bucket, err_words(err));
  if (more < 0) return import_report_error(r, CMD_FAILED, "%s", p->error.text);
  return import_stopped ? import_report_error(r, CMD_FAILED, "interrupted")
                        : import_drives_check(r);
}

/* ---- the run ---- */

static _waits_ int buckets_repair(struct repair *p) {
  json_auto_t *names = json_object();
  json_t *unused;
  int status = import_drives_buckets_list(p->r, names);
  if (status == CMD_OK && p->r->o->buckets) status = import_buckets_choose(p->r, names);
  json_object_foreach(names, p->bucket, unused) {
    if (status == CMD_OK) status = bucket_repair(p);
  }
  return status;
}

static int verdict(const struct repair *p) {
  struct import_run *r = p->r;
  const unsigned long long replaced = p->counts[REDO_REPLACED], added = p->counts[REDO_ADDED];
  const unsigned long long left = p->counts[REDO_SUPERSEDED] + p->counts[REDO_ABSENT] +
                                  p->counts[REDO_WRONG] + p->counts[REDO_FAILED];
  import_drives_report(r);
  r->result.repair =
      (typeof(r->result.repair)){true, p->confirmed == p->unconfirmed, replaced, added, left};
  import_report_summary(
      r, nullptr,
      "Of the versions that 0.4.0 may have misread: replaced %llu, added %llu, not repaired %llu.",
      replaced, added, left);
  if (p->is_unfinished)
    return import_report_error(r, CMD_FAILED, "some versions have to be tried again; see above");
  return import_exit_status(r->o, &r->result);
}

_waits_ void import_repair_steps(void *arg) {
  struct import_run *r = arg;
  struct repair p = {r};
  int status = import_target_ask(r);
  if (status == CMD_OK) status = import_cluster_read(r);
  import_signals_catch();
  if (status == CMD_OK) status = import_target_open(r);
  if (status == CMD_OK) status = buckets_repair(&p);
  if (status == CMD_OK) status = verdict(&p);
  import_target_close(r);
  r->exit_status = status;
}
