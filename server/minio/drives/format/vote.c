/* vote.c: see vote.h. */
#include "server/minio/drives/format/vote.h"

#include "codec/sum/key_hash.h"
#include "config/base/alloc.h"
#include "config/base/invariant.h"
#include "server/copy/format/facts.h"
#include "server/http/token.h"
#include "server/xml/read.h"

struct ballot {
  const struct minio_record *record;
  unsigned drive;
  uint64_t content, metadata, lock; /* hashes */
};

/* The ballots for one id, at most one of each drive and in the order of the drives. */
struct poll {
  struct ballot ballots[MINIO_SHARDS_MAX];
  unsigned count, width, half, unknown;
};

/* The code of an empty object says nothing about it, and may differ between sound drives. */
static uint64_t content_hash(const struct minio_record *r) {
  const struct slice etag = minio_attr(r, "etag");
  const uint64_t numbers[] = {r->stored_size, r->k, r->m, r->block_size};
  uint64_t hash = etag.len ? key_hash(etag, r->type) : r->type;
  if (r->stored_size == 0) return hash;
  hash = key_hash(slice_of(numbers, sizeof numbers), hash);
  for (unsigned i = 0; i < r->part_count; i++) {
    const uint64_t part[] = {r->parts[i].number, r->parts[i].stored_size};
    hash = key_hash(slice_of(part, sizeof part), hash);
  }
  return key_hash(slice_of(r->distribution, sizeof r->distribution), hash);
}

/* Each drive has the attributes in another order, so their hashes are added. MinIO's notes on
 * healing, inlining and replication may differ between sound drives. */
static struct ballot ballot_of(const struct minio_record *r, unsigned drive) {
  struct ballot b = {r, drive, content_hash(r)};
  for (const struct minio_attr *a = r->attrs; a && a < r->attrs + r->attr_count; a++) {
    if (r->type != MINIO_OBJECT || http_slice_starts(a->name, "x-minio-") ||
        http_slice_starts(a->name, "x-amz-replication-"))
      continue;
    const uint64_t hash = key_hash(a->value, key_hash(a->name, 0));
    b.metadata += hash;
    if (http_slice_starts(a->name, "x-amz-object-lock-")) b.lock += hash;
  }
  return b;
}

static int ballot_cmp(const void *a, const void *b) {
  const struct ballot *x = a, *y = b;
  const int order = memcmp(&x->record->id, &y->record->id, sizeof x->record->id);
  if (order || x->drive != y->drive) return order ? order : (int)x->drive - (int)y->drive;
  return (int)x->record->position - (int)y->record->position;
}

static uint64_t attr_time_ms(const struct minio_record *r, const char *name) {
  const struct slice text = minio_attr(r, name);
  uint64_t ms;
  return text.len && xml_timestamp_exact(text, &ms) == 0 ? ms : 0;
}

static struct minio_protection hold_of(const struct minio_record *r) {
  return (struct minio_protection){
      http_slice_is(minio_attr(r, FACT_HOLD), "on") ? UINT64_MAX : 0, false,
      attr_time_ms(r, MINIO_INTERNAL "objectlock-legalhold-timestamp")};
}

static struct minio_protection retention_of(const struct minio_record *r) {
  return (struct minio_protection){
      attr_time_ms(r, FACT_LOCK_UNTIL), http_slice_is(minio_attr(r, FACT_LOCK_MODE), "compliance"),
      attr_time_ms(r, MINIO_INTERNAL "objectlock-retention-timestamp")};
}

static bool is_stricter(struct minio_protection a, struct minio_protection b) {
  return a.until_ms > b.until_ms || (a.is_compliance && !b.is_compliance);
}

/* Returns the longest protection that is stricter than that of `first` and may be in force.
 *
 * MinIO acknowledges a change once more than half of the set has it. So if most drives have the
 * version without the protection, it was never acknowledged or has been lifted. Half of them are
 * no proof, because MinIO may have healed one from the first. The later change wins then. */
static struct minio_protection protection_missed(
    const struct minio_record *first, const struct minio_record *const agreeing[], unsigned count,
    unsigned width, struct minio_protection (*protection_of)(const struct minio_record *)) {
  const struct minio_protection taken = protection_of(first), none = {0};
  struct minio_protection longest = none;
  uint64_t set_ms = 0, lifted_ms = 0;
  unsigned stricter = 0;
  for (unsigned i = 0; i < count; i++) {
    const struct minio_protection other = protection_of(agreeing[i]);
    if (is_stricter(other, taken)) {
      stricter++;
      set_ms = MAX(set_ms, other.changed_ms);
      if (other.until_ms > longest.until_ms) longest = other;
    } else {
      lifted_ms = MAX(lifted_ms, other.changed_ms);
    }
  }
  if (2 * stricter > width) return longest;
  return 2 * (count - stricter) > width || lifted_ms > set_ms ? none : longest;
}

/* Counts the drives that have the contents of `first`, with its time unless `any_time` is set. */
static struct minio_vote tally(const struct poll *p, const struct ballot *first, bool any_time) {
  const struct minio_record *r = first->record, *agreeing[MINIO_SHARDS_MAX];
  struct minio_vote vote = {MINIO_REMNANT, r};
  unsigned other_metadata = 0, other_lock = 0;
  for (const struct ballot *b = p->ballots; b < p->ballots + p->count; b++) {
    if (b->content != first->content || (!any_time && b->record->time_ns != r->time_ns)) continue;
    agreeing[vote.agreeing++] = b->record;
    other_metadata += b->metadata != first->metadata;
    other_lock += b->lock != first->lock;
    if (b->record->shard.is_gone) continue;
    vote.shards[vote.shard_count++] = minio_record_shard(b->record, b->drive);
  }
  vote.same_metadata = vote.agreeing - other_metadata;
  vote.metadata_is_disputed = 2 * other_metadata >= vote.agreeing;
  vote.lock_is_disputed = 2 * other_lock >= vote.agreeing;
  if (other_lock) {
    vote.missed_hold = protection_missed(r, agreeing, vote.agreeing, p->width, hold_of);
    vote.missed_retention = protection_missed(r, agreeing, vote.agreeing, p->width, retention_of);
  }
  if (vote.agreeing >= p->half && (!minio_record_has_shards(r) || vote.shard_count >= r->k))
    vote.verdict = MINIO_AGREED;
  else if (p->unknown && vote.agreeing + p->unknown >= p->half)
    vote.verdict = MINIO_UNDECIDED;
  return vote;
}

static bool vote_beats(const struct minio_vote *a, const struct minio_vote *b) {
  if (a->verdict != b->verdict) return a->verdict < b->verdict;
  return a->record->time_ns > b->record->time_ns;
}

/* An unfinished copy onto itself leaves the same shards under two times. If neither time has
 * enough of them, MinIO goes by the ETag. It finds a "null" version only if one time has half. */
static bool etag_decides(const struct poll *p, unsigned agreeing_max, struct minio_vote *ret_vote) {
  if (id128_is_zero(&p->ballots->record->id) && agreeing_max < p->half) return false;
  for (const struct ballot *b = p->ballots; b < p->ballots + p->count; b++) {
    const struct minio_vote vote = tally(p, b, true);
    if (vote.verdict != MINIO_AGREED || !minio_attr(b->record, "etag").len) continue;
    *ret_vote = vote;
    return true;
  }
  return false;
}

/* A lock on more than half of the set has reached its write quorum, and MinIO enforces it whenever
 * the other drives are offline. */
static struct minio_vote with_majority_lock(const struct poll *p, const struct minio_vote *first) {
  if (!first->missed_hold.until_ms && !first->missed_retention.until_ms) return *first;
  for (const struct ballot *b = p->ballots; b < p->ballots + p->count; b++) {
    if (is_stricter(hold_of(first->record), hold_of(b->record)) ||
        is_stricter(retention_of(first->record), retention_of(b->record)))
      continue;
    struct minio_vote vote = tally(p, b, false);
    vote.first_is_outvoted = true;
    if (vote.verdict == MINIO_AGREED && 2 * vote.same_metadata > p->width) return vote;
  }
  return *first;
}

static void poll_decide(const struct poll *p, void (*each)(void *arg, const struct minio_vote *),
                        void *arg) {
  struct minio_vote best = tally(p, p->ballots, false), newest = best;
  unsigned agreeing_max = best.agreeing;
  for (unsigned i = 1; i < p->count && agreeing_max < p->count; i++) {
    const struct minio_vote vote = tally(p, &p->ballots[i], false);
    agreeing_max = MAX(agreeing_max, vote.agreeing);
    if (vote_beats(&vote, &best)) best = vote;
    if (vote.record->time_ns > newest.record->time_ns) newest = vote;
  }
  if (best.verdict != MINIO_AGREED) {
    etag_decides(p, agreeing_max, &best);
  } else if (newest.record->time_ns > best.record->time_ns) {
    /* A write is acknowledged only once it has replaced more than half of the records. */
    newest.verdict = MINIO_REMNANT;
    each(arg, &newest);
  }
  best = with_majority_lock(p, &best);
  each(arg, &best);
}

void minio_vote(const struct minio_records drives[], unsigned width, unsigned unknown,
                void (*each)(void *arg, const struct minio_vote *vote), void *arg) {
  size_t total = 0, filled = 0;
  for (unsigned d = 0; d < width; d++) total += drives[d].count;
  _cleanup_free_ struct ballot *all = xcalloc(total, sizeof *all);
  for (unsigned d = 0; d < width; d++)
    for (size_t i = 0; i < drives[d].count; i++) all[filled++] = ballot_of(&drives[d].items[i], d);
  qsort(all, filled, sizeof *all, ballot_cmp);
  for (size_t at = 0; at < filled;) {
    struct poll p = {{all[at]}, 1, width, width - width / 2, unknown};
    INVARIANT(p.ballots[0].record);
    const struct id128 *id = &all[at].record->id;
    while (++at < filled && memcmp(&all[at].record->id, id, sizeof *id) == 0)
      if (all[at].drive != all[at - 1].drive) p.ballots[p.count++] = all[at];
    poll_decide(&p, each, arg);
  }
}
