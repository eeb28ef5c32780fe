/* recheck.c: compares keys again whose writes may reach the remote late.
 *
 *   a write in doubt -> a document -> four times, ever later: a change in the feed -> copy_recheck
 *
 * A write that was cancelled or got no answer can still take effect, on top of newer copies. Its
 * condition (server/copy/condition.c) prevents most of that, and a recheck repairs the rest. The
 * last recheck comes after the write's signature has expired.
 *
 * Any host writes the documents, and the host that serves the remote moves them on. The feed does
 * the rest: it keeps the change through crashes, retries it, and makes `wait` wait for it.
 *
 * A document's name is the object's key and an id (upload_key), as the feed expects of a register.
 * The id is a hash of the remote, a hash of the bucket, and the stage. Its text is the bucket's
 * identity and name. A list thus shows which documents are due, and only those are read. */
#include "codec/sum/digest.h"
#include "config/base/log_limit.h"
#include "config/config.h"
#include "config/util/site_mutant.h"
#include "server/replicate/site.h"
#include "server/s3/meta/replication.h"
#include "storage/await/iter.h"
#include "storage/protocol/upload_key.h"

#define MEMO "recheck"
#define ROUND_MS 5000
#define WIDTH 16                      /* documents that are written at a time */
#define UNSTORED_MAX 10000            /* while the system pool takes no writes */
#define BACKLOG_MAX (FEED_WINDOW / 2) /* Above it, rechecks are postponed. */
#define ORPHAN_MS 86400000 /* After so long, no host is likely to serve the document's remote. */
#define REMOTE_HASH_BYTES 7
#define STAGE_AT 15

/* How long each stage lasts. S3 accepts a signature for 15 minutes. */
static const uint64_t stages_ms[] = {10000, 60000, 240000, 900000};

static const struct id128 recheck_docs = {
    {'k', 'o', 'f', 'n', ' ', 'k', 'e', 'y', ' ', 'c', 'h', 'e', 'c', 'k', 's', 's'}};

struct doubt {
  struct doubt *next;
  bool at_once;
  struct id128 bucket; /* bucket_identity */
  char bucket_name[sizeof((struct bucket_info){0}).name];
  size_t key_len;
  uint8_t key[OBJECT_KEY_BYTES_MAX];
};

/* ---- documents ---- */

static struct id128 doc_id(const struct site *site, const struct id128 *bucket, unsigned stage) {
  uint8_t sum[SHA256_LEN];
  struct id128 id;
  sha256(site->config->name, strlen(site->config->name), sum);
  memcpy(id.bytes, sum, REMOTE_HASH_BYTES);
  sha256(bucket, sizeof *bucket, sum);
  memcpy(id.bytes + REMOTE_HASH_BYTES, sum, STAGE_AT - REMOTE_HASH_BYTES);
  id.bytes[STAGE_AT] = (uint8_t)stage;
  return id;
}

static void note_put(const struct site *site, const struct doubt *d, struct byte_writer *w) {
  const struct s3_remote_consumer consumer = s3_remote_consumer(site->config->name);
  feed_note_put(w, &(struct feed_note){.kind = FEED_TAGS,
                                       .in_register = true,
                                       .of_null = true,
                                       .bucket = d->bucket,
                                       .bucket_name = slice_str(d->bucket_name)});
  feed_note_put_want(w, &(struct feed_want){slice_str(consumer.text), .memo = SLICE_LIT(MEMO)});
}

bool change_is_recheck(const struct feed_change *change) {
  return change && slice_eq(change->memo, SLICE_LIT(MEMO));
}

/* Removes the document if `text` has no data. With `noted`, it adds a recheck to the feed. */
static _waits_ int doc_replace(const struct site *site, const struct doubt *d, struct slice name,
                               struct slice text, const char *etag, bool noted) {
  _cleanup_(byte_writer_free) struct byte_writer note = {.max = FEED_NOTE_BYTES_MAX};
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  if (noted) note_put(site, d, &note);
  if (note.failed) return -ENOMEM;
  return fiber_await(
      &wait, doc_write_noted_start(site->o, &recheck_docs, name, text, etag[0] ? etag : nullptr,
                                   slice_of(note.data, note.len), fiber_done, &wait));
}

static struct slice doc_name(const struct doubt *d, struct id128 id, uint8_t room[KEY_BYTES_MAX]) {
  return slice_of(room, upload_key(slice_of(d->key, d->key_len), &id, room));
}

/* A document that is there already is written again, so that its stage begins anew. */
static _waits_ int stage_begin(const struct site *site, const struct doubt *d, unsigned stage,
                               bool noted) {
  _cleanup_(doc_copy_free) struct doc_copy old = {0};
  const size_t name_len = strlen(d->bucket_name);
  uint8_t room[KEY_BYTES_MAX], text[sizeof d->bucket + sizeof d->bucket_name];
  const struct slice name = doc_name(d, doc_id(site, &d->bucket, stage), room);
  memcpy(text, &d->bucket, sizeof d->bucket);
  memcpy(text + sizeof d->bucket, d->bucket_name, name_len);
  const int err = await_doc_read(site->o, &recheck_docs, name, &old);
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  return doc_replace(site, d, name, slice_of(text, sizeof d->bucket + name_len), old.etag, noted);
}

/* Fills in the bucket of `d`, which stays without a name if the document's text has none. */
static _waits_ int doubt_read(const struct site *site, struct slice name, struct doubt *d,
                              struct doc_copy *ret_doc) {
  const int err = await_doc_read(site->o, &recheck_docs, name, ret_doc);
  const struct slice text = ret_doc->text;
  if (text.len <= sizeof d->bucket || text.len >= sizeof d->bucket + sizeof d->bucket_name)
    return err;
  memcpy(&d->bucket, text.data, sizeof d->bucket);
  memcpy(d->bucket_name, text.data + sizeof d->bucket, text.len - sizeof d->bucket);
  return 0;
}

/* ---- new doubts ---- */

static void unstored_push(struct rechecks *r, struct doubt *d) {
  d->next = r->unstored;
  r->unstored = d;
}

void recheck_add(struct site *site, const struct bucket_info *bucket, struct slice key) {
  struct rechecks *r = &site->rechecks;
  if (key.len > OBJECT_KEY_BYTES_MAX) return; /* Only the target can have such a key. */
  if (r->unstored_count >= UNSTORED_MAX) {
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "replicate",
                "bucket %s: cannot record all writes that may reach remote %s late; run "
                "`kofn replicate verify` once the cluster is healthy",
                bucket->name, site->config->name);
    return;
  }
  struct doubt *d = xcalloc(1, sizeof *d);
  d->at_once = !feed_serves(site->feed);
  d->bucket = bucket_identity(&bucket->uuid);
  memcpy(d->bucket_name, bucket->name, sizeof d->bucket_name);
  memcpy(d->key, key.data, d->key_len = key.len);
  unstored_push(r, d);
  r->unstored_count++;
}

static _waits_ int doubt_store(void *arg, size_t i) {
  struct site *site = arg;
  struct rechecks *r = &site->rechecks;
  struct doubt *d = r->unstored;
  if (!d) return 0;
  r->unstored = d->next;
  const int err = stage_begin(site, d, 0, d->at_once);
  if (err < 0) {
    unstored_push(r, d);
    return err;
  }
  r->unstored_count--;
  free(d);
  return 0;
}

static _waits_ void doubts_store(void *arg) {
  struct site *site = arg;
  if (fiber_for_each(site->rechecks.unstored_count, WIDTH, doubt_store, site) < 0)
    fiber_sleep(ROUND_MS / 5);
}

/* ---- rounds ---- */

/* A listed document. Its doubt has only the key until it is read. */
struct listed {
  struct site *site;
  struct id128 id;
  struct doubt doubt;
  bool orphan; /* It belongs to another remote. */
  int *result; /* of recheck_all */
};

static bool listed_parse(struct site *site, struct slice name, struct listed *ret) {
  const struct id128 ours = doc_id(site, &(struct id128){0}, 0);
  struct slice key;
  *ret = (struct listed){site};
  if (upload_key_parse(name, &key, &ret->id) < 0 || key.len > sizeof ret->doubt.key) return false;
  memcpy(ret->doubt.key, key.data, ret->doubt.key_len = key.len);
  ret->orphan = memcmp(&ret->id, &ours, REMOTE_HASH_BYTES) != 0;
  return true;
}

/* Adds the key's recheck to the feed, and ends the document's stage. After a failure the document
 * is still due in the next round. */
static _waits_ void stage_end(void *arg) {
  struct listed l = *(struct listed *)arg;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  uint8_t room[KEY_BYTES_MAX];
  const struct slice name = doc_name(&l.doubt, l.id, room);
  if (doubt_read(l.site, name, &l.doubt, &doc) < 0) return;
  const bool valid = !l.orphan && l.doubt.bucket_name[0];
  const unsigned next = l.id.bytes[STAGE_AT] + 1u;
  if (valid && next < ARRAY_LEN(stages_ms) && !SITE_MUTANT(recheck_only_once) &&
      stage_begin(l.site, &l.doubt, next, false) < 0)
    return;
  (void)doc_replace(l.site, &l.doubt, name, (struct slice){0}, doc.etag, valid);
}

static bool stage_is_over(const struct listed *l, uint64_t began_ms) {
  const uint64_t now_ms = env_date_ms(l->site->o->env);
  if (l->orphan) return now_ms >= began_ms + ORPHAN_MS;
  return now_ms >= began_ms + stages_ms[MIN(l->id.bytes[STAGE_AT], ARRAY_LEN(stages_ms) - 1)] ||
         s3_date_is_ahead(began_ms, now_ms);
}

static _waits_ void round_run(void *arg) {
  struct site *site = arg;
  _cleanup_(iter_free) struct iter it = {site->o, .set = &recheck_docs};
  struct fiber_group writers = {0};
  struct listed l;
  uint64_t backlog = feed_backlog(site->feed).count;
  for (const struct object_list_item *item;
       backlog < BACKLOG_MAX && (item = iter_next_object(&it));) {
    if (!listed_parse(site, item->key, &l) || !stage_is_over(&l, item->mtime_ms)) continue;
    fiber_spawn(&writers, WIDTH, stage_end, &l);
    backlog++;
  }
  fiber_join(&writers);
}

/* ---- on request ---- */

/* A short-lived document with a random id carries the note, so that the stage goes on. */
static _waits_ void extra_add(void *arg) {
  struct listed l = *(struct listed *)arg;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  uint8_t room[KEY_BYTES_MAX];
  int err = 0;
  if (!l.doubt.bucket_name[0])
    err = doubt_read(l.site, doc_name(&l.doubt, l.id, room), &l.doubt, &doc);
  if (err == 0 && l.doubt.bucket_name[0]) {
    env_random(l.site->o->env, l.id.bytes + REMOTE_HASH_BYTES, STAGE_AT - REMOTE_HASH_BYTES);
    const struct slice name = doc_name(&l.doubt, l.id, room);
    err = doc_replace(l.site, &l.doubt, name, SLICE_LIT("-"), "", true);
    (void)doc_replace(l.site, &l.doubt, name, (struct slice){0}, "*", false);
  }
  /* A document that has gone has just added its own recheck. */
  if (*l.result >= 0) *l.result = err < 0 && err != ERR_NO_SUCH_KEY ? err : *l.result + 1;
}

static bool extras_are_pending(const struct site *site, uint64_t oldest_ms) {
  const uint64_t added_ms = site->rechecks.extras_ms;
  if (added_ms == UINT64_MAX) return true;
  return oldest_ms && oldest_ms <= added_ms &&
         !s3_date_is_ahead(added_ms, env_date_ms(site->o->env));
}

_waits_ int recheck_all(struct site *site, const struct bucket_info *bucket, uint64_t oldest_ms) {
  _cleanup_(iter_free) struct iter it = {site->o, .set = &recheck_docs};
  const struct id128 identity = bucket ? bucket_identity(&bucket->uuid) : (struct id128){0};
  const struct id128 wanted = doc_id(site, &identity, 0);
  struct fiber_group writers = {0};
  struct listed l;
  uint64_t *extras_ms = &site->rechecks.extras_ms;
  bool adding = false;
  int result = 0;
  if (SITE_MUTANT(wait_skips_rechecks)) return 0;
  for (const struct object_list_item *item; result >= 0 && (item = iter_next_object(&it));) {
    if (!listed_parse(site, item->key, &l) ||
        memcmp(&l.id, &wanted, bucket ? STAGE_AT : REMOTE_HASH_BYTES) != 0)
      continue;
    if (!adding && extras_are_pending(site, oldest_ms)) return ERR_BUSY;
    adding = true;
    *extras_ms = UINT64_MAX;
    l.result = &result;
    fiber_spawn(&writers, WIDTH, extra_add, &l);
  }
  fiber_join(&writers);
  if (adding) *extras_ms = env_date_ms(site->o->env);
  return it.err < 0 ? it.err : result;
}

/* ---- for the owner ---- */

void recheck_tick(struct site *site) {
  struct rechecks *r = &site->rechecks;
  struct env *env = site->o->env;
  if (r->unstored && !r->storer.count)
    (void)!fiber_start(env, &r->storer, "replicate doubts", doubts_store, site);
  /* An offline remote would only let the rechecks pile up in the feed. */
  if (!feed_serves(site->feed) || site->offline_count || r->round.count ||
      env_now_ms(env) < r->round_ms)
    return;
  r->round_ms = env_now_ms(env) + ROUND_MS;
  (void)!fiber_start(env, &r->round, "replicate recheck", round_run, site);
}

_waits_ void recheck_stop(struct site *site) {
  struct rechecks *r = &site->rechecks;
  group_stop(&r->round);
  group_stop(&r->storer);
  for (int err = 0; r->unstored; r->unstored_count--) {
    struct doubt *d = r->unstored;
    r->unstored = d->next;
    if (err == 0) err = stage_begin(site, d, 0, false);
    free(d);
  }
}
