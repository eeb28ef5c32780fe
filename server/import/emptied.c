/* emptied.c: asks before --delete removes most of a bucket.
 *
 * An operator who empties a bucket at the source to free space leaves the only copy in kofn. So the
 * keys of both sides are listed in step before the run changes anything. A key is gone if kofn has
 * an imported object of it, and the source has at most delete markers. */
#include "config/base/alloc.h"
#include "server/copy/history.h"
#include "server/import/run.h"

constexpr unsigned PAGE_VERSIONS = 1000;

struct side {
  struct copy_store store;
  struct lister lister;
  const struct copy_version *at; /* NULL: the lister has the next one */
  bool has_markers;
};

struct tally {
  uint64_t keys, gone;
};

struct search {
  struct import_run *r;
  const char *bucket;
  struct side source, target;
  enum outcome failure;
  char why[WHY_BYTES];
  struct tally whole, folder;
  char *key;      /* the last one that was counted */
  bool is_asking; /* Some bucket or folder has been named. */
};

/* Returns the first object at or after the key `from`, or NULL. */
static _waits_ const struct copy_version *side_seek(struct search *s, struct side *side,
                                                    struct slice from, bool skips_equal) {
  for (; !s->failure && !import_stopped; side->at = nullptr) {
    const struct copy_version *v = side->at ?: lister_next(&side->lister, PAGE_VERSIONS, s->why);
    s->failure = side->lister.outcome;
    if (!v) break;
    const bool counts = !v->marker && (v->imported || !side->store.is_target);
    const int order = slice_cmp(v->key, from);
    if (counts && (order > 0 || (order == 0 && !skips_equal))) return side->at = v;
    side->has_markers |= v->marker;
  }
  return nullptr;
}

/* Returns the key's top-level folder with its slash, which may be empty. */
static struct slice folder_of(struct slice key) {
  const uint8_t *slash = key.len ? memchr(key.data, '/', key.len) : nullptr;
  return slice_of(key.data, slash ? (size_t)(slash + 1 - key.data) : 0);
}

static void tally_judge(struct search *s, struct tally t, struct slice folder) {
  if (!import_deletion_is_drastic(t.keys, t.gone, folder.len)) return;
  struct sentence words = {""};
  sentence_add(&words, "--delete would erase %llu of the %llu imported keys in %s/%.*s.",
               (unsigned long long)t.gone, (unsigned long long)t.keys, s->bucket, (int)folder.len,
               (const char *)folder.data);
  if (!s->r->o->finish) fprintf(s->r->o->unattended ? stderr : stdout, "%s\n", words.text);
  s->is_asking = true;
}

static void folder_end(struct search *s) {
  const struct slice folder = folder_of(slice_str(s->key));
  if (folder.len) tally_judge(s, s->folder, folder);
  s->folder = (struct tally){0};
}

/* A list may hide keys or be incomplete, so the source must confirm the first deletion. It cannot
 * if a marker has taken the object's id. */
static _waits_ bool key_is_gone(struct search *s, const struct copy_version *ours) {
  const struct copy_version *theirs = side_seek(s, &s->source, ours->key, false);
  if (s->failure || (theirs && slice_eq(theirs->key, ours->key))) return false;
  if (s->whole.gone || s->source.has_markers) return true;
  const struct copy_object o = {&s->source.store, ours->key, ours->id};
  const enum outcome outcome = o.store->ops->exists(&o, s->why);
  if (outcome >= OUTCOME_FAILED) s->failure = outcome;
  return outcome == OUTCOME_GONE;
}

static _waits_ void bucket_search(struct search *s) {
  struct copy_store *source = &s->source.store;
  const struct copy_version *v = side_seek(s, &s->target, SLICE_LIT(""), true);
  if (v) s->failure = source->ops->survey(source, SLICE_LIT(""), &source->traits, s->why);
  for (; v; v = side_seek(s, &s->target, slice_str(s->key), true)) {
    if (!slice_eq(folder_of(v->key), folder_of(slice_str(s->key)))) folder_end(s);
    free(s->key);
    s->key = xmemdup(v->key.data, v->key.len);
    const bool gone = key_is_gone(s, v);
    s->whole = (struct tally){s->whole.keys + 1, s->whole.gone + gone};
    s->folder = (struct tally){s->folder.keys + 1, s->folder.gone + gone};
  }
  if (s->failure || import_stopped) return;
  folder_end(s);
  tally_judge(s, s->whole, SLICE_LIT(""));
}

static _waits_ int bucket_check(struct import_run *r, const char *bucket, bool *asks) {
  const struct copy_source from = import_copy_source(r);
  struct search s = {r, bucket, .source.store = {from.ops, from.arg, .bucket = slice_str(bucket)},
                     .target.store = import_target_store(r, bucket)};
  struct side *sides[] = {&s.source, &s.target};
  for (size_t i = 0; i < ARRAY_LEN(sides); i++) sides[i]->lister.store = &sides[i]->store;
  bucket_search(&s);
  for (size_t i = 0; i < ARRAY_LEN(sides); i++) lister_free(&sides[i]->lister);
  free(s.key);
  *asks |= s.is_asking;
  if (!s.failure && !import_stopped) return CMD_OK;
  return import_report_error(r, CMD_FAILED, "nothing is changed, because of the bucket %s: %s",
                             bucket, s.failure ? s.why : "interrupted");
}

_waits_ int import_deletions_confirm(struct import_run *r) {
  const char *bucket;
  json_t *unused;
  bool asks = false;
  json_object_foreach(catalog_entries(r->found.catalog, CATALOG_BUCKETS), bucket, unused) {
    if (catalog_entry(r->cluster, CATALOG_BUCKETS, bucket) &&
        bucket_check(r, bucket, &asks) != CMD_OK)
      return CMD_FAILED;
  }
  r->keeps_gone = asks && r->o->finish;
  if (!asks || r->o->plan || r->keeps_gone) return CMD_OK;
  if (r->o->unattended)
    return import_report_error(r, CMD_REFUSED,
                               "nothing is changed, because --delete would erase most of a bucket "
                               "or folder; --yes allows that");
  puts("kofn may have their only copy. To keep it, choose the other buckets with --bucket.");
  return import_confirm(r);
}
