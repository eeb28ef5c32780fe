/* tracker.c: see tracker.h. */
#include "server/replicate/state/tracker.h"

#include "codec/sum/crc32c.h"
#include "config/base/invariant.h"
#include "config/base/log_limit.h"
#include "server/s3/meta/register.h"

#define SPAN_AHEAD_MS 60000 /* so that not every change widens the span, and needs a write */
#define REPEAT_AFTER_MS 3600000
#define ROW_TRIES 5

static void close_on_error(struct tracker *tr, int err) {
  if (err == 0) return;
  log_limited(LOG_DEBUG, LOG_LIMIT_REFUSAL_MS, nullptr, "replicate",
              "bucket %s: its replication state: %s", tr->bucket->name, err_words(err));
  tr->closed = true;
}

/* ---- the record ---- */

static _waits_ int record_store(struct tracker *tr) {
  const struct s3_target_key key = s3_target_key_of(tr->bucket, tr->target);
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  record_encode(&tr->record, &w);
  if (w.failed) return -ENOMEM;
  /* A write does not tell its ETag, and one with an unknown outcome may have worked. */
  await_doc_write(tr->o, &record_docs, slice_str(key.text), slice_of(w.data, w.len), tr->etag);
  const int err = await_doc_read(tr->o, &record_docs, slice_str(key.text), &doc);
  memcpy(tr->etag, doc.etag, sizeof tr->etag);
  return err == 0 && !slice_eq(doc.text, slice_of(w.data, w.len)) ? ERR_CONFLICT : err;
}

_waits_ bool tracker_sync(struct tracker *tr) {
  const uint64_t needed = tr->stores_begun + tr->dirty;
  while (!tr->closed && tr->stores_ended < needed) {
    if (tr->stores_ended < tr->stores_begun) {
      if (fiber_cond_wait(&tr->stored, FIBER_FOREVER) < 0) return false;
      continue;
    }
    tr->dirty = false;
    tr->stores_begun++;
    close_on_error(tr, record_store(tr));
    tr->stores_ended++;
    fiber_cond_broadcast(&tr->stored);
  }
  return !tr->closed;
}

void tracker_set_error(struct tracker *tr, const char *error) {
  if (error_repeats(tr->record.error, error)) return;
  if (!tr->record.error[0])
    log_warn("replicate", "bucket %s: replication to %s is failing: %s", tr->bucket->name,
             tr->target, error);
  if (!error[0])
    log_info("replicate", "bucket %s: replication to %s works again", tr->bucket->name, tr->target);
  error_copy(tr->record.error, error);
  tr->dirty = true;
}

void tracker_set_refused(struct tracker *tr, bool refused) {
  tr->dirty |= refused || tr->record.refused_ms;
  tr->record.refused_ms = refused ? env_date_ms(tr->o->env) : 0;
}

/* ---- scans ---- */

void tracker_add_scan(struct tracker *tr, uint64_t since_ms, bool deletes) {
  struct record *r = &tr->record;
  const uint64_t now_ms = env_date_ms(tr->o->env);
  const uint64_t until_ms = r->scan.until_ms >= now_ms ? now_ms : now_ms + SPAN_AHEAD_MS;
  tr->dirty |= record_add_scan(r, (struct s3_pending_scan){since_ms, since_ms, until_ms});
  tr->dirty |= deletes && !r->scan_deletes;
  r->scan_deletes |= deletes;
  tr->scan_outdated = true;
}

/* A host that lacks the new rules notes no change, so new rules need a scan. Another one follows,
 * for a write of such a host that was stalled until after the first. */
static void rules_adopt(struct tracker *tr, uint64_t written_ms, bool existing, uint64_t now_ms) {
  struct record *r = &tr->record;
  if (r->rules_ms == 0) r->since_ms = written_ms;
  r->rules_ms = MAX(written_ms, 1);
  r->repeat_ms = now_ms + REPEAT_AFTER_MS;
  r->failed.totals.denied = 0; /* The operator may have fixed the cause. */
  record_add_scan(r, (struct s3_pending_scan){written_ms, existing ? 0 : r->since_ms,
                                              now_ms + RULES_SPREAD_MS});
  tr->dirty = tr->scan_outdated = tr->scan.at_once = tr->retry.at_once = true;
}

bool tracker_follow(struct tracker *tr, const struct s3_replication *rules, unsigned target) {
  struct record *r = &tr->record;
  const uint64_t now_ms = env_date_ms(tr->o->env);
  if (r->repeat_ms && now_ms >= r->repeat_ms) {
    r->repeat_ms = 0;
    tr->dirty = true;
    tracker_add_scan(tr, now_ms, false);
  }
  const bool is_new = r->rules_ms == 0 || r->rules_ms != rules->written_ms;
  /* A backup that is resumed has missed the DELETEs since it was stopped. */
  r->scan_deletes |= r->rules_ms == 0 && rules->targets[target].backup;
  if (is_new) rules_adopt(tr, rules->written_ms, rules->targets[target].existing, now_ms);
  /* The record of an earlier release does not say which keys a scan may hide. */
  if (!r->spared.known && !r->scan.due_ms && tr->bucket->versioning == VERSIONING_OFF)
    tracker_add_scan(tr, now_ms, false);

  const uint64_t since_ms = r->since_ms;
  tr->dirty |= record_rewind(r, now_ms);
  /* New versions have counted as existing objects, which the rules may leave out. */
  if (r->since_ms != since_ms) tracker_add_scan(tr, r->since_ms, false);
  if (s3_date_is_ahead(r->repeat_ms, now_ms + REPEAT_AFTER_MS)) {
    r->repeat_ms = now_ms + REPEAT_AFTER_MS;
    tr->dirty = true;
  }
  return is_new;
}

void tracker_begin_scan(struct tracker *tr, struct slice prefix, bool deletes) {
  if (tr->record.resume.deletes != deletes) tr->record.resume.len = 0;
  tr->record.resume.deletes = deletes;
  if (!tr->record.resume.len) {
    env_random(tr->o->env, &tr->record.scan_id, sizeof tr->record.scan_id);
    tr->record.stripped = 0;
  }
  tr->scan_spared =
      (struct spared_keys){true, (uint16_t)prefix.len, crc32c(0, prefix.data, prefix.len)};
  if (deletes) tr->scan_spared.rows = tr->record.scan_id;
  if (!deletes || tr->record.resume.len)
    memset(&tr->scan_spared.filter, 0xff, sizeof tr->scan_spared.filter);
  tr->scan_outdated = false;
  tr->dirty = true;
}

void tracker_advance_scan(struct tracker *tr, struct slice key) {
  size_t len = MIN(key.len, sizeof tr->record.resume.key);
  while (len && len < key.len && (key.data[len] & 0xc0) == 0x80) len--; /* It must stay UTF-8. */
  if (tr->scan_outdated) return;
  memcpy(tr->record.resume.key, key.data, len);
  tr->record.resume.len = len;
}

void tracker_end_scan(struct tracker *tr, bool has_gap) {
  struct record *r = &tr->record;
  INVARIANT(!tr->scan_outdated);
  r->resume.len = 0;
  r->resume.pass = r->resume.pass == PASS_HAS_HELD ? PASS_DELETES : PASS_COPIES;
  tr->dirty = tr->retry.at_once = true;
  if (r->resume.pass == PASS_DELETES) return;
  log_info("replicate", "bucket %s: finished the full scan for %s", tr->bucket->name, tr->target);
  if (!r->spared.known || !has_gap) r->spared = tr->scan_spared;
  /* The scan may have copied failed keys. The lag lasts until a retry has removed their rows. */
  if (r->failed.count) failure_totals_add(&r->failed.totals, &(struct failure){r->scan.due_ms});
  r->scan = (struct s3_pending_scan){0};
  r->scan_deletes = false;
}

/* ---- pending DELETEs ---- */

/* Returns whether the last scan has found the key in the bucket, and false in doubt. */
static _waits_ bool bucket_had(struct tracker *tr, struct slice key) {
  const struct spared_keys *s = &tr->record.spared;
  const struct id128 rows = s->rows;
  _cleanup_(doc_copy_free) struct doc_copy row = {0};
  if (!s->known || key.len < s->prefix_len || crc32c(0, key.data, s->prefix_len) != s->prefix_crc)
    return false;
  if (!key_filter_may_have(&s->filter, key)) return true;
  if (id128_is_zero(&rows)) return false;
  const int err = rows_read(tr->o, &rows, key, &row);
  if (err != ERR_NO_SUCH_KEY) close_on_error(tr, err);
  if (err != ERR_NO_SUCH_KEY) return false;
  /* The set may have been replaced and collected, also by another host. A write finds that out. */
  tr->dirty = true;
  return tracker_sync(tr) && id128_eq(&rows, &s->rows);
}

static _waits_ void spare(struct tracker *tr, struct spared_keys *s, struct slice key) {
  int err = id128_is_zero(&s->rows) ? 0 : ERR_CONFLICT;
  key_filter_add(&s->filter, key);
  for (unsigned i = 0; i < ROW_TRIES && err == ERR_CONFLICT; i++)
    err = rows_write(tr->o, &s->rows, key, SLICE_LIT("spared"), nullptr);
  if (err != ERR_PRECONDITION) close_on_error(tr, err);
}

/* Remembers that the bucket did not have the key, so that no later scan hides its old copy. */
static _waits_ void tracker_spare(struct tracker *tr, struct slice key, bool has_failed) {
  if (tr->scan.running) spare(tr, &tr->scan_spared, key);
  if (has_failed) { /* The scan in which the key failed may be over. */
    spare(tr, &tr->record.spared, key);
    tr->dirty = true;
    tracker_sync(tr);
  }
}

_waits_ bool tracker_may_hide(struct tracker *tr, struct slice key, enum hides needed,
                              bool has_gap) {
  INVARIANT(needed > HIDES_NOTHING);
  const struct failure_row row = tracker_find(tr, key);
  if (row.failure.hides >= needed) return true;
  if (needed != HIDES_OLD_COPY) return needed == HIDES_NEW_COPY && tr->record.scan_deletes;
  if (tr->record.scan_deletes && bucket_had(tr, key)) return true;
  tracker_spare(tr, key, row.found && !has_gap);
  return false;
}

/* The pending scan can end although this key has failed, so its row takes over the scan's DELETE.
 * The scan has learnt nothing about the key, which stays spared if it was. */
static _waits_ void delete_inherit(struct tracker *tr, struct slice key, struct failure *f) {
  _cleanup_(object_head_free) struct object_head head = {0};
  if (tr->bucket->versioning != VERSIONING_OFF ||
      await_head(tr->o, tr->bucket, key, nullptr, &head) == 0)
    return;
  const bool had = bucket_had(tr, key);
  if (!had && tr->scan.running) spare(tr, &tr->scan_spared, key);
  if (tr->record.scan_deletes && f->hides < HIDES_OLD_COPY)
    f->hides = had ? HIDES_OLD_COPY : HIDES_NEW_COPY;
}

/* ---- failed keys ---- */

_waits_ struct failure_row tracker_find(struct tracker *tr, struct slice key) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  struct failure_row row = {0};
  if (!key_filter_may_have(&tr->failed_filter, key)) return row;
  const int err = rows_read(tr->o, &tr->record.failed.rows, key, &doc);
  if (err != ERR_NO_SUCH_KEY) close_on_error(tr, err);
  if (err == 0) row = (struct failure_row){true, failure_decode(doc.text)};
  memcpy(row.etag, doc.etag, sizeof row.etag);
  return row;
}

/* Deletes the row if `f` is NULL. */
static _waits_ int row_replace(struct tracker *tr, struct slice key, const struct failure *f,
                               const char *etag) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = DOC_BYTES_MAX};
  if (f) failure_encode(f, &w);
  if (w.failed || tr->closed) return ERR_CANCELLED;
  key_filter_add(&tr->failed_filter, key);
  tr->row_writers++;
  const int err = rows_write(tr->o, &tr->record.failed.rows, key, slice_of(w.data, w.len), etag);
  tr->row_writers--;
  tr->record.failed.generation++;
  tr->dirty = true;
  return err;
}

/* Keeps what the old row knew. Returns whether the row must be written. That is so after every
 * change from the feed, because a retry that began before it must not remove the row. */
static bool failure_merge(struct failure *f, const struct failure *old) {
  const bool missed = f->has_gap, from_feed = f->hides == HIDES_ANYTHING;
  f->has_gap |= old->has_gap;
  const struct date_set added = f->unsent;
  f->unsent = old->unsent;
  date_set_merge(&f->unsent, &added);
  f->time_ms = time_earlier(f->time_ms, old->time_ms);
  f->hides = MAX(f->hides, old->hides);
  f->only_recheck &= old->only_recheck;
  return missed || from_feed || f->only_recheck != old->only_recheck || f->kind != old->kind ||
         f->hides != old->hides || f->time_ms != old->time_ms ||
         memcmp(&f->unsent, &old->unsent, sizeof f->unsent) != 0;
}

_waits_ void tracker_add_failure(struct tracker *tr, struct slice key, struct failure failure) {
  struct failure_row old = {0};
  int err = ERR_CONFLICT;
  delete_inherit(tr, key, &failure);
  for (unsigned i = 0; i < ROW_TRIES && s3_register_raced(err); i++) {
    old = tracker_find(tr, key);
    const bool changed = !old.found || failure_merge(&failure, &old.failure);
    err = changed ? row_replace(tr, key, &failure, old.etag) : 0;
  }
  close_on_error(tr, err);
  if (err < 0) return;
  if (!old.found)
    log_warn("replicate", "bucket %s: %.*s is not replicated to %s: %s", tr->bucket->name,
             (int)key.len, (const char *)key.data, tr->target, failure.why);
  if (tr->record.failed.count == 0) tr->retry.ended_ms = env_now_ms(tr->o->env);
  tr->record.failed.count += !old.found || tr->record.failed.count == 0;
  failure_totals_add(&tr->retried, &failure);
  if (old.found && old.failure.kind == failure.kind) return;
  failure_totals_add(&tr->record.failed.totals, &failure);
  tr->retry.attempts = 0;
}

_waits_ void tracker_recount(struct tracker *tr) {
  _cleanup_(rows_iter_free) struct rows_iter it = {tr->o, tr->record.failed.rows};
  const uint64_t generation = tr->record.failed.generation;
  struct key_filter filter = {0};
  uint64_t count = 0;
  for (struct slice key; rows_next(&it, &key); count++) key_filter_add(&filter, key);
  close_on_error(tr, it.list.err);
  if (tr->closed || tr->row_writers || generation != tr->record.failed.generation) return;
  tr->record.failed.generation += count != tr->record.failed.count;
  tr->record.failed.count = count;
  tr->failed_filter = filter;
  tr->dirty = true;
  if (count == 0) tr->record.failed.totals = tr->retried = (struct failure_totals){0};
}

_waits_ void tracker_clear_failure(struct tracker *tr, struct slice key,
                                   const struct failure_row *row) {
  INVARIANT(row->found);
  const int err = row_replace(tr, key, nullptr, row->etag);
  if (!s3_register_raced(err)) close_on_error(tr, err);
  tr->retry.attempts = 0;
  if (err < 0) return;
  /* The target accepts this key again, so it may accept the others too. */
  tr->retry.at_once |= row->failure.kind == FAILURE_DENIED;
  /* A host that was replaced may have added rows, so only a list proves that none is left. */
  if (tr->record.failed.count > 1)
    tr->record.failed.count--;
  else
    tracker_recount(tr);
}

/* ---- opening ---- */

_waits_ void tracker_open(struct tracker *tr) {
  const struct s3_target_key key = s3_target_key_of(tr->bucket, tr->target);
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_(failure_page_free) struct failure_page named = {0};
  struct record *r = &tr->record;
  const int err = await_doc_read(tr->o, &record_docs, slice_str(key.text), &doc);
  if (err != ERR_NO_SUCH_KEY) close_on_error(tr, err);
  memcpy(tr->etag, doc.etag, sizeof tr->etag);
  /* A damaged record stands for other rules, of unknown age. */
  if (err == 0 && record_from_doc(&doc, r, &named) < 0) r->rules_ms = 1;
  if (id128_is_zero(&r->failed.rows))
    env_random(tr->o->env, &r->failed.rows, sizeof r->failed.rows);
  if (id128_is_zero(&r->scan_id)) env_random(tr->o->env, &r->scan_id, sizeof r->scan_id);
  /* The names in a record of 0.3.0 become rows, which keep their pending DELETEs. */
  for (unsigned i = 0; i < named.count; i++) {
    const int result = row_replace(tr, named.items[i].key, &named.items[i].failure, nullptr);
    if (result != ERR_PRECONDITION) close_on_error(tr, result);
  }
  /* The last host may have died between a row and the record. */
  if (!tr->closed) tracker_recount(tr);
  r->failed.generation++;
}
