/* source.c: see source.h. */
#include "server/minio/drives/source.h"

#include "codec/sum/key_hash.h"
#include "server/copy/store/store.h"
#include "server/minio/drives/content.h"
#include "server/minio/drives/system.h"
#include "server/minio/drives/walk.h"
#include "storage/await/await.h"

#define PAGE_KEYS 256
#define PAGE_MEMORY_BYTES (2u << 20)
#define CACHE_KEYS 1024
#define CACHE_MEMORY_BYTES (64u << 20)
#define READERS_MEMORY_BYTES (48u << 20)
#define PREFETCH_BYTES_MAX (4u << 20) /* of a version that waits for its turn */
#define BURST_US 100000
#define ON_A_THREAD RING_BYTES /* as the cost of work that may wait for a disk */

struct minio_source {
  struct minio_volume *volume;
  struct minio_walk *walk;
  bool walk_is_complete; /* as of its last page */
  bool bucket_has_no_lock;
  uint64_t bytes_per_second, paced_until_us;
  size_t readers_bytes;
  struct fiber_cond reader_ended;

  /* A key stays here from its list to its copy, so that its xl.meta is parsed only once. */
  struct list slots[CACHE_KEYS];
  struct list least_recent;
  size_t cached_keys, cached_bytes;
};

#define KEY _cleanup_(minio_key_unrefp) struct minio_key

/* ---- the cache ---- */

static struct list *slot_of(struct minio_source *s, const char *path) {
  return &s->slots[key_hash(slice_str(path), 0) % CACHE_KEYS];
}

static struct minio_key *cache_find(struct minio_source *s, const char *path) {
  const struct list *slot = slot_of(s, path);
  list_foreach(it, slot) {
    struct minio_key *key = container_of(it, struct minio_key, slot_link);
    if (strcmp(key->path, path) == 0) return key;
  }
  return nullptr;
}

static void cache_remove(struct minio_source *s, struct minio_key *key) {
  if (!key) return;
  s->cached_keys--;
  s->cached_bytes -= key->memory_bytes;
  list_remove(&key->slot_link);
  list_remove(&key->recency_link);
  minio_key_unref(key);
}

static void cache_shrink(struct minio_source *s, size_t keys_max) {
  while (s->cached_keys > keys_max || s->cached_bytes > CACHE_MEMORY_BYTES)
    cache_remove(s, container_of(s->least_recent.next, struct minio_key, recency_link));
}

/* Returns the key, of which the cache takes a reference of its own. */
static struct minio_key *cache_put(struct minio_source *s, struct minio_key *key) {
  key->refs++;
  cache_remove(s, cache_find(s, key->path));
  cache_shrink(s, CACHE_KEYS - 1);
  s->cached_keys++;
  s->cached_bytes += key->memory_bytes;
  list_push_back(slot_of(s, key->path), &key->slot_link);
  list_push_back(&s->least_recent, &key->recency_link);
  return key;
}

/* Too many long histories at once would evict each other, and be parsed again for each version. */
static unsigned cache_keys_at_once(const struct minio_source *s) {
  size_t largest = 1;
  if (s->cached_bytes < CACHE_MEMORY_BYTES / 2) return 0;
  list_foreach(it, &s->least_recent) {
    largest = MAX(largest, container_of(it, struct minio_key, recency_link)->memory_bytes);
  }
  return (unsigned)MAX(CACHE_MEMORY_BYTES / 2 / largest, 1);
}

struct key_job {
  struct minio_volume *volume;
  const char *path;
  struct minio_key *key;
};

static int key_load_work(void *arg) {
  struct key_job *job = arg;
  job->key = minio_key_load(job->volume, job->path, nullptr);
  return 0;
}

/* Returns a reference. */
static _waits_ struct minio_key *key_get(const struct copy_store *store, struct slice name) {
  struct minio_source *s = store->arg;
  char path[PATH_MAX];
  minio_path(path, "%.*s/%.*s", (int)store->bucket.len, store->bucket.data, (int)name.len,
             name.data);
  struct key_job job = {s->volume, path, cache_find(s, path)};
  if (job.key)
    job.key->refs++;
  else
    await_work(key_load_work, &job, ON_A_THREAD);
  return cache_put(s, job.key);
}

/* ---- lists ---- */

/* If the setting cannot be read, the copy concludes it from the versions' ids. */
static _waits_ enum outcome source_survey(struct copy_store *store, struct slice prefix,
                                          struct store_traits *traits, char *why) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {0}, lock = {0};
  struct minio_source *s = store->arg;
  struct config_error unused;
  INVARIANT(prefix.len == 0);
  traits->minio = traits->confirms = true;
  traits->versioned =
      minio_bucket_read(s->volume, store->bucket, "versioning.xml", &xml, &unused) == 0 &&
      xml.len && memmem(xml.data, xml.len, "<Status>", strlen("<Status>"));
  /* Without its file of settings, which leaves `data` NULL, a bucket may have had object lock. */
  s->bucket_has_no_lock =
      minio_bucket_read(s->volume, store->bucket, "object-lock.xml", &lock, &unused) == 0 &&
      lock.data && lock.len == 0;
  return OUTCOME_OK;
}

static void page_add(struct page *page, const struct minio_key *key, size_t from, size_t end) {
  for (size_t i = from; i < end; i++) {
    const struct minio_version *v = &key->versions[i];
    struct copy_version *listed =
        alloc_checked(version_clone((struct copy_version){.key = key->name,
                                                          .id = slice_str(v->id),
                                                          .etag = minio_version_etag(v),
                                                          .size = v->size,
                                                          .time_ms = v->time_ns / 1000000,
                                                          .marker = v->marker}));
    list_push_back(&page->versions, &listed->link);
  }
}

struct page_job {
  struct minio_source *source;
  struct minio_key *keys[PAGE_KEYS];
  unsigned count;
  struct config_error error;
};

/* Returns 1 if there may be more keys. */
static int page_work(void *arg) {
  struct page_job *job = arg;
  int more = 1;
  for (size_t bytes = 0; more > 0 && job->count < PAGE_KEYS && bytes < PAGE_MEMORY_BYTES;) {
    more = minio_walk_next(job->source->walk, &job->keys[job->count], &job->error);
    if (more > 0) bytes += job->keys[job->count++]->memory_bytes;
  }
  const int err = minio_volume_check_unchanged(job->source->volume, &job->error);
  return err < 0 ? err : more;
}

static _waits_ enum outcome bucket_page(struct minio_source *s, struct page *page, char *why) {
  struct page_job job = {s};
  const int more = await_work(page_work, &job, ON_A_THREAD);
  for (unsigned i = 0; i < job.count; i++) {
    if (more >= 0) page_add(page, cache_put(s, job.keys[i]), 0, job.keys[i]->count);
    minio_key_unref(job.keys[i]);
  }
  page->truncated = more > 0;
  s->walk_is_complete = minio_walk_is_complete(s->walk);
  return more < 0 ? explain(OUTCOME_FAILED, why, "%s", job.error.text) : OUTCOME_OK;
}

/* As the walk has no prefix, a list with one asks for exactly that key. */
static _waits_ enum outcome source_list(struct copy_store *store, struct slice prefix,
                                        const struct place *from, unsigned count_max,
                                        struct page *page, char *why) {
  struct minio_source *s = store->arg;
  *page = (struct page){0};
  list_init(&page->versions);
  if (prefix.len) {
    KEY *key = key_get(store, prefix);
    const struct minio_version *last = minio_key_version(key, slice_str(from->id));
    const size_t start = last ? (size_t)(last - key->versions) + 1 : 0;
    if (from->id && !last) return explain(OUTCOME_STALE, why, WHY_CHANGED);
    page_add(page, key, start, MIN(key->count, start + count_max));
    page->truncated = start + count_max < key->count;
  } else {
    if (!from->key) minio_walk_freep(&s->walk);
    if (!s->walk) s->walk = minio_walk_new(s->volume, store->bucket, "");
    minio_walk_prefetch_inline_data(s->walk);
    const enum outcome outcome = bucket_page(s, page, why);
    store->keys_max = cache_keys_at_once(s);
    if (outcome) return outcome;
  }
  if (page->truncated)
    place_set(&page->next, version_of(page->versions.prev)->key,
              version_of(page->versions.prev)->id);
  return OUTCOME_OK;
}

/* ---- one version ---- */

/* The answer decides a deletion at the target, which may have the only good copy. */
static _waits_ enum outcome source_exists(const struct copy_object *o, char *why) {
  const struct minio_source *s = o->store->arg;
  KEY *key = key_get(o->store, o->key);
  struct config_error e;
  if (minio_volume_check_unchanged(s->volume, &e) < 0)
    return explain(OUTCOME_FAILED, why, "%s", e.text);
  if (minio_key_version(key, o->id) || s->volume->is_retired) return OUTCOME_OK;
  if (!s->walk_is_complete)
    return explain(OUTCOME_EXTRA, why, "it is kept, because a part of its bucket cannot be listed");
  if (!key->in_doubt) return explain(OUTCOME_GONE, why, "the drives do not have it");
  return explain(OUTCOME_EXTRA, why,
                 "it is kept, because the drives do not agree that it was deleted");
}

static enum outcome damage_explain(const struct minio_source *s, const char *problem, char *why) {
  const bool is_expected = s->volume->flags & MINIO_PARTLY_REMOVED;
  return explain(is_expected ? OUTCOME_UNWANTED : OUTCOME_INCONSISTENT, why, "%s", problem);
}

static enum outcome version_check(const struct copy_object *o, const struct minio_version *v,
                                  char *why) {
  if (v && v->problem)
    return v->state == MINIO_UNSUPPORTED ? explain(OUTCOME_UNSUPPORTED, why, "%s", v->problem)
                                         : damage_explain(o->store->arg, v->problem, why);
  if (v && v->size == o->size && slice_eq(minio_version_etag(v), o->listed->etag))
    return OUTCOME_OK;
  explain(OUTCOME_STALE, why, WHY_CHANGED);
  return OUTCOME_STALE;
}

static _waits_ void bandwidth_wait(struct minio_source *s, size_t bytes) {
  if (!s->bytes_per_second) return;
  const uint64_t now_us = env_now_ms(fiber_env()) * 1000;
  s->paced_until_us = MAX(s->paced_until_us, now_us) + bytes * 1000000 / s->bytes_per_second;
  if (s->paced_until_us > now_us + BURST_US)
    fiber_sleep((s->paced_until_us - now_us - BURST_US) / 1000);
}

struct read_job {
  struct minio_content content;
  struct byte_writer *whole; /* NULL: only `bytes` at `offset` are wanted */
  uint64_t offset;
  struct slice bytes;
};

static int read_work(void *arg) {
  struct read_job *job = arg;
  return job->whole ? minio_content_read_all(&job->content, job->whole)
                    : minio_content_at(&job->content, job->offset, &job->bytes);
}

static int prefetch_work(void *content) {
  minio_content_prefetch(content);
  minio_content_close(content);
  return 0;
}

/* Older releases copy a version's lock along with it, even into a bucket that cannot have one. */
static unsigned groups_wanted(const struct minio_source *s, const struct minio_key *key,
                              const struct minio_version *v) {
  const unsigned locks = FACTS_RETENTION | FACTS_HOLD;
  if (!s->bucket_has_no_lock) return ~0u;
  if (facts_differ(written(&v->facts), SLICE_LIT(""), locks))
    minio_notice(s->volume, MINIO_NOTICE_REMNANT,
                 "the lock of version %s of %s is left out, because its bucket has no object lock",
                 v->id, key->path);
  return ~locks;
}

static _waits_ enum outcome source_describe(struct copy_object *o, unsigned flags, char *why) {
  struct minio_source *s = o->store->arg;
  KEY *key = key_get(o->store, o->key);
  const struct minio_version *v = minio_key_version(key, o->id);
  const enum outcome outcome = version_check(o, v, why);
  struct config_error e;
  if (outcome) return outcome;
  facts_put(written(&v->facts), groups_wanted(s, key, v), &o->facts);
  o->may_be_misread = v->misnumbered && !minio_version_proves_itself(v);
  o->outdated = v->missed_locks;
  o->stale_etag = v->stays_compressed;
  o->foreign_etag = v->shard_count || v->encrypted; /* Nothing else confirms a plain file. */
  if (!(flags & DESCRIBE_BYTES) || o->size > PREFETCH_BYTES_MAX) return OUTCOME_OK;
  struct read_job job = {{s->volume, key, v, &e, .doubts_etag = o->doubts_etag}, &o->bytes};
  /* Only few threads read, but a disk seeks less if it has the requests of all keys to sort. */
  struct minio_content ahead = job.content;
  if (v->shard_count && !v->shards->inline_offset) await_work(prefetch_work, &ahead, ON_A_THREAD);
  if (o->size > SMALL_BYTES_MAX) return OUTCOME_OK;
  bandwidth_wait(s, o->size);
  /* The list has just brought small inline data into the page cache. */
  const int err = await_work(read_work, &job,
                             v->shard_count && v->shards->inline_offset ? o->size : ON_A_THREAD);
  o->unproven |= job.content.unproven;
  minio_content_close(&job.content);
  return err < 0 ? damage_explain(s, e.text, why) : OUTCOME_OK;
}

static _waits_ enum outcome source_parts(struct copy_object *o, char *why) {
  KEY *key = key_get(o->store, o->key);
  const struct minio_version *v = minio_key_version(key, o->id);
  const enum checksum_kind kind = facts_checksum(written(&o->facts)).kind;
  const enum outcome outcome = version_check(o, v, why);
  if (outcome) return outcome;
  for (unsigned i = 0; i < MIN(v->part_count, o->layout.count); i++) {
    struct part *part = &o->layout.parts[i];
    *part = (struct part){v->parts[i].number, .size = v->parts[i].size};
    if (v->part_checksums.len != v->part_count * checksum_len(kind)) continue;
    part->checksum = xcalloc(CHECKSUM_TEXT_MAX + 1, 1);
    checksum_encode(kind, v->part_checksums.data + i * checksum_len(kind), part->checksum);
  }
  if (v->part_count != o->layout.count || !layout_settle(&o->layout, o->size))
    layout_free(&o->layout);
  return OUTCOME_OK;
}

static _waits_ int ring_feed(struct minio_source *s, struct read_job *job, uint64_t length,
                             struct ring *ring) {
  while (ring->filled < length) {
    if (fiber_cancelled())
      return minio_fail(job->content.error, ERR_CANCELLED, "%s", err_words(ERR_CANCELLED));
    if (job->bytes.len == 0) {
      const int err = await_work(read_work, job, ON_A_THREAD);
      if (err < 0) return err;
      job->bytes.len = MIN(job->bytes.len, length - ring->filled);
      job->offset += job->bytes.len;
      bandwidth_wait(s, job->bytes.len);
    }
    const size_t taken = ring_fill(ring, job->bytes);
    job->bytes = slice_of(job->bytes.data + taken, job->bytes.len - taken);
    if (taken == 0) fiber_cond_wait(&ring->has_room, FIBER_FOREVER);
  }
  return 0;
}

static _waits_ enum outcome source_read(const struct copy_object *o, uint64_t offset,
                                        uint64_t length, struct ring *ring, char *why) {
  struct minio_source *s = o->store->arg;
  KEY *key = key_get(o->store, o->key);
  struct minio_version *v = minio_key_version(key, o->id);
  const enum outcome outcome = version_check(o, v, why);
  struct config_error e;
  if (outcome) return outcome;
  const size_t memory = minio_content_memory(v);
  while (s->readers_bytes + memory > READERS_MEMORY_BYTES && !fiber_cancelled())
    fiber_cond_wait(&s->reader_ended, FIBER_FOREVER);
  s->readers_bytes += memory;
  struct read_job job = {{s->volume, key, v, &e, v->last_seek, o->doubts_etag}, .offset = offset};
  /* A huge part is read range by range, and each range twice. So the start of this one is kept. */
  int err = ring_feed(s, &job, MIN(length, 1), ring);
  v->last_seek = job.content.seek;
  if (err == 0) err = ring_feed(s, &job, length, ring);
  ring->unproven = job.content.unproven;
  minio_content_close(&job.content);
  s->readers_bytes -= memory;
  fiber_cond_broadcast(&s->reader_ended);
  return err < 0 ? damage_explain(s, e.text, why) : OUTCOME_OK;
}

/* ---- the source ---- */

struct minio_source *minio_source_new(struct minio_volume *v, uint64_t bytes_per_second) {
  struct minio_source *s = xcalloc(1, sizeof *s);
  s->volume = v;
  s->bytes_per_second = bytes_per_second;
  list_init(&s->least_recent);
  for (size_t i = 0; i < CACHE_KEYS; i++) list_init(&s->slots[i]);
  return s;
}

void minio_source_free(struct minio_source *s) {
  if (!s) return;
  cache_shrink(s, 0);
  minio_walk_freep(&s->walk);
  free(s);
}

struct copy_source copy_source_minio(struct minio_source *s) {
  static const struct copy_store_ops ops = {source_survey,   source_list,  source_exists,
                                            source_describe, source_parts, source_read};
  return (struct copy_source){&ops, s};
}
