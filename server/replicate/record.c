/* record.c: see record.h. */
#include "server/replicate/record.h"

#include <errno.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/base/log_limit.h"
#include "storage/object/doc/doc.h"
#include "storage/protocol/instance.h"

#define OWED_AHEAD_MS 60000 /* so that not every change widens the span, and needs a write */
#define REPEAT_AFTER_MS 3600000

void record_owe(struct target *t, uint64_t due_ms, uint64_t from_ms) {
  struct s3_progress *p = &t->record.is;
  const uint64_t now_ms = wall_of(t);
  const bool covered = p->owed_ms && p->owed_until_ms >= now_ms;
  t->record.dirty |= s3_progress_owe(p, due_ms, from_ms, now_ms + (covered ? 0 : OWED_AHEAD_MS));
  t->walk.again = true;
}

void record_follow_clock(struct target *t) {
  struct s3_progress *p = &t->record.is;
  const uint64_t now_ms = wall_of(t), since_ms = p->since_ms;
  t->record.dirty |= s3_progress_rewind(p, now_ms);
  /* New versions have counted as existing objects, which the rules may leave out. */
  if (p->since_ms != since_ms) record_owe(t, p->since_ms, p->since_ms);
  if (!s3_date_is_ahead(p->repeat_ms, now_ms + REPEAT_AFTER_MS)) return;
  p->repeat_ms = now_ms + REPEAT_AFTER_MS;
  t->record.dirty = true;
}

void record_set_error(struct target *t, const char *words) {
  char *error = t->record.is.error;
  if (strncmp(error, words, S3_PROGRESS_WORDS_BYTES - 1) == 0) return;
  if (words[0] && !error[0])
    log_warn("replicate", "bucket %s: nothing arrives at %s: %s", t->bucket.name, t->to.name,
             words);
  if (!words[0]) log_info("replicate", "bucket %s: %s works again", t->bucket.name, t->to.name);
  snprintf(error, S3_PROGRESS_WORDS_BYTES, "%.*s", S3_PROGRESS_WORDS_BYTES - 1, words);
  t->record.dirty = true;
}

void record_set_refused(struct target *t, bool refused) {
  t->record.dirty |= refused || t->record.is.refused_ms;
  t->record.is.refused_ms = refused ? wall_of(t) : 0;
}

/* A comparison meets the keys again that the record has counted. */
void record_add_unnamed(struct target *t, struct slice key) {
  struct s3_unnamed *known = &t->record.is.unnamed;
  const uint64_t before = known->count;
  s3_unnamed_add(known, key, wall_of(t));
  t->record.dirty = true;
  if (!t->walk.busy) return;
  s3_unnamed_add(&t->walk.unnamed, key, wall_of(t));
  known->count = MAX(MAX(before, known->hash_count), t->walk.unnamed.count);
}

void record_drop_unnamed(struct target *t, struct slice key) {
  t->record.dirty |= s3_unnamed_drop(&t->record.is.unnamed, key);
  s3_unnamed_drop(&t->walk.unnamed, key);
}

/* A key that may still pass takes the place of one that never will. */
void record_refuse(struct target *t, struct slice key, uint64_t time_ms, enum s3_refusal kind,
                   const char *why) {
  const bool lasting = kind == S3_REFUSAL_LASTING;
  struct s3_progress *p = &t->record.is;
  const struct s3_refused_key *before = s3_progress_find(p, key);
  if (before && before->kind == kind && before->time_ms <= time_ms) return;
  if (!before)
    log_warn("replicate", "bucket %s: %.*s is not copied to %s: %s", t->bucket.name, (int)key.len,
             (const char *)key.data, t->to.name, why);
  for (unsigned i = 0;
       !before && !lasting && p->named_count == S3_PROGRESS_NAMED_MAX && i < S3_PROGRESS_NAMED_MAX;
       i++) {
    if (p->named[i].kind != S3_REFUSAL_LASTING) continue;
    record_add_unnamed(t, slice_of(p->named[i].key, p->named[i].key_len));
    s3_progress_forget(p, &p->named[i]);
  }
  struct s3_refused_key *named = s3_progress_name(p, key, time_ms);
  if (named) {
    named->kind = kind;
    /* The name goes with the next success, which says nothing about a version that was missed. */
    if (lasting || t->bucket.versioning == VERSIONING_OFF) record_drop_unnamed(t, key);
    snprintf(named->why, sizeof named->why, "%.*s", (int)sizeof named->why - 1, why);
  } else {
    record_add_unnamed(t, key);
    if (!lasting) record_owe(t, time_ms, time_ms);
  }
  if (named && !before) {
    t->retry.pause_ms = 0;
    t->retry.due_ms = now_of(t) + PAUSE_MS;
  }
  t->record.dirty = true;
}

static enum s3_hides hides_of(const struct s3_progress *p, struct slice key) {
  const struct s3_refused_key *named = s3_progress_find(p, key);
  enum s3_hides owed = S3_HIDES_NOTHING;
  if (p->owes_deletes)
    owed = s3_old_keys_had(&p->old_keys, key) ? S3_HIDES_OLD_COPY : S3_HIDES_NEW_COPY;
  return named && named->hides > owed ? named->hides : owed;
}

/* Until a gap is told, a key that the bucket lacks may be one whose DELETE was dropped. */
static bool gap_is_untold(const struct target *t) {
  const struct id128 identity = bucket_identity(&t->bucket.uuid);
  return feed_has_gap(t->site->feed, &identity);
}

bool record_may_hide(struct target *t, const struct copy_candidate *marker) {
  struct s3_progress *p = &t->record.is;
  const uint64_t since_ms = marker->hides.exact ? t->bucket.created_ms : p->since_ms;
  enum s3_hides needed = marker->hides.time_ms < since_ms ? S3_HIDES_OLD_COPY : S3_HIDES_NEW_COPY;
  if (marker->hides.exact && !marker->hides.imported) needed = S3_HIDES_ANYTHING;
  if (hides_of(p, marker->key) >= needed) return true;
  if (needed != S3_HIDES_OLD_COPY) return false;
  s3_old_keys_lack(&t->walk.old_keys, marker->key);
  /* The comparison that named the key may be over. The record is stored when the name goes. */
  if (s3_progress_find(p, marker->key) && !gap_is_untold(t))
    s3_old_keys_lack(&p->old_keys, marker->key);
  return false;
}

bool record_note_change(struct target *t, struct slice key) {
  struct s3_refused_key *named = s3_progress_find(&t->record.is, key);
  if (!named) return false;
  t->record.dirty |= named->hides != S3_HIDES_ANYTHING;
  named->hides = S3_HIDES_ANYTHING;
  return true;
}

void record_settle_deletes(struct target *t) {
  struct s3_progress *p = &t->record.is;
  for (unsigned i = 0; i < p->named_count; i++) {
    const struct slice key = slice_of(p->named[i].key, p->named[i].key_len);
    p->named[i].hides = hides_of(p, key);
    /* The comparison has learnt nothing about this key. */
    if (!s3_old_keys_had(&p->old_keys, key)) s3_old_keys_lack(&t->walk.old_keys, key);
  }
  if (!p->old_keys.known || !gap_is_untold(t)) p->old_keys = t->walk.old_keys;
  p->owes_deletes = false;
  t->record.dirty = true;
}

/* A host that lacks the new rules records no change, so every set of them owes a look. Another one
 * follows, for a write of such a host that was stalled until after the first. */
void record_follow_rules(struct target *t) {
  const struct s3_replication *rules = t->settings->replication;
  struct s3_progress *p = &t->record.is;
  const bool existing = rules->targets[t->index].existing, first = p->rules_ms == 0;
  /* The record of an earlier release does not say which keys a comparison may hide. */
  if (!first && !p->old_keys.known && !p->owed_ms && t->bucket.versioning == VERSIONING_OFF)
    record_owe(t, wall_of(t), wall_of(t));
  if (p->repeat_ms && wall_of(t) >= p->repeat_ms) {
    p->repeat_ms = 0;
    t->record.dirty = true;
    record_owe(t, wall_of(t), wall_of(t));
  }
  if (p->rules_ms == rules->written_ms && !first) return;
  if (first) p->since_ms = rules->written_ms;
  p->rules_ms = MAX(rules->written_ms, 1);
  t->record.dirty = t->site->has_new_rules = true;
  p->repeat_ms = wall_of(t) + REPEAT_AFTER_MS;
  s3_progress_owe(p, rules->written_ms, existing ? 0 : p->since_ms, wall_of(t) + RULES_SPREAD_MS);
  t->walk.again = true;
  t->walk.pause_ms = 0;
  t->walk.due_ms = t->retry.due_ms = t->retry.pause_ms = 0;
  /* What the target has denied gets a new try, which counts as outstanding. */
  for (unsigned i = 0; i < p->named_count; i++)
    if (p->named[i].kind == S3_REFUSAL_DENIED) p->named[i].kind = S3_REFUSAL_PASSING;
}

/* After an error the record is read anew, and the changes that it had taken over come again. */
static void record_fail(struct target *t, int err) {
  log_limited(LOG_DEBUG, LOG_LIMIT_REFUSAL_MS, NULL, "replicate", "bucket %s: its record: %s",
              t->bucket.name, err_words(err));
  tasks_end(&t->storing, false);
  target_stop(t);
}

static void record_was_read(void *arg, int err, struct slice text, const char *etag) {
  struct target *t = arg;
  const struct slice sent = slice_of(t->record.sent.data, t->record.sent.len);
  t->record.busy = false;
  target_soon(t);
  if (t->record.known && (err < 0 || !slice_eq(text, sent))) {
    record_fail(t, err < 0 ? err : ERR_CONFLICT);
    return;
  }
  if (err < 0 && err != ERR_NO_SUCH_KEY) {
    record_fail(t, err);
    return;
  }
  snprintf(t->record.etag, sizeof t->record.etag, "%s", err == 0 ? etag : "");
  byte_writer_free(&t->record.sent);
  tasks_end(&t->storing, true);
  if (!t->record.known && err == 0 && s3_progress_decode(text, &t->record.is) < 0)
    t->record.is.rules_ms = 1; /* A damaged record stands for other rules, of unknown age. */
  t->record.known = true;
}

void record_read(struct target *t) {
  const int err =
      doc_read_start(t->site->o, &replicate_set, slice_str(t->key.text), record_was_read, t);
  t->record.busy = err == 0;
  if (err < 0) record_fail(t, err);
}

/* A write does not tell its ETag, and one with an unknown outcome may have worked. */
static void record_written(void *arg, int err) {
  record_read(arg);
  target_soon(arg);
}

void record_store(struct target *t) {
  struct byte_writer *w = &t->record.sent;
  *w = (struct byte_writer){.max = DOC_BYTES_MAX};
  s3_progress_encode(&t->record.is, w);
  list_splice_back(&t->storing, &t->unstored);
  t->record.dirty = false;
  t->record.stored_ms = now_of(t);
  const int err =
      w->failed ? -ENOMEM
                : doc_write_start(t->site->o, &replicate_set, slice_str(t->key.text),
                                  slice_of(w->data, w->len),
                                  t->record.etag[0] ? t->record.etag : NULL, record_written, t);
  t->record.busy = err == 0;
  if (err < 0) record_fail(t, err);
}
