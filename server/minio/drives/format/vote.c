/* vote.c: see vote.h. */
#include "server/minio/drives/format/vote.h"

#include "codec/sum/key_hash.h"
#include "config/base/alloc.h"
#include "server/http/token.h"

struct ballot {
  const struct minio_record *record;
  unsigned drive;
  uint64_t content, metadata; /* hashes; the second includes the first */
};

static uint64_t content_hash(const struct minio_record *r) {
  const uint64_t numbers[] = {r->type, r->stored_size, r->k, r->m, r->block_size};
  uint64_t hash = key_hash(slice_of(numbers, sizeof numbers), 0);
  for (unsigned i = 0; i < r->part_count; i++) {
    const uint64_t part[] = {r->parts[i].number, r->parts[i].stored_size};
    hash = key_hash(slice_of(part, sizeof part), hash);
  }
  return key_hash(slice_of(r->distribution, sizeof r->distribution), hash);
}

static bool name_begins(struct slice name, const char *prefix) {
  return http_slice_is(slice_of(name.data, MIN(name.len, strlen(prefix))), prefix);
}

/* MinIO's notes on healing, inlining and replication may differ between sound drives. */
static bool attr_matters(struct slice name) {
  static const char *const used[] = {
      MINIO_INTERNAL "actual-size",  MINIO_INTERNAL "compression",
      MINIO_INTERNAL "crc",          MINIO_INTERNAL "encrypted-",
      MINIO_INTERNAL "server-side-", MINIO_INTERNAL "transition-status"};
  if (!name_begins(name, "x-minio-")) return !name_begins(name, "x-amz-replication-");
  for (size_t i = 0; i < ARRAY_LEN(used); i++)
    if (name_begins(name, used[i])) return true;
  return false;
}

/* Each drive has the attributes in another order, so their hashes are added. */
static struct ballot ballot_of(const struct minio_record *r, unsigned drive) {
  struct ballot b = {r, drive, content_hash(r)};
  b.metadata = b.content;
  for (unsigned i = 0; r->type == MINIO_OBJECT && i < r->attr_count; i++)
    if (attr_matters(r->attrs[i].name))
      b.metadata += key_hash(r->attrs[i].value, key_hash(r->attrs[i].name, 0));
  return b;
}

static int ballot_cmp(const void *a, const void *b) {
  const struct minio_record *x = ((const struct ballot *)a)->record;
  const struct minio_record *y = ((const struct ballot *)b)->record;
  if (x->time_ns != y->time_ns) return x->time_ns < y->time_ns ? 1 : -1;
  return memcmp(&x->id, &y->id, sizeof x->id);
}

/* `ballots` has at most one ballot of each drive. */
static struct minio_vote tally(const struct ballot *ballots, unsigned count, unsigned width,
                               unsigned unknown) {
  struct minio_vote vote = {MINIO_UNDECIDED};
  const struct ballot *best = ballots;
  bool tied = false;
  for (const struct ballot *b = ballots; b < ballots + count; b++) {
    unsigned same = 0;
    for (unsigned i = 0; i < count; i++) same += ballots[i].metadata == b->metadata;
    tied |= same == vote.agreeing && b->metadata != best->metadata;
    if (same <= vote.agreeing) continue;
    best = b;
    vote.agreeing = same;
    tied = false;
  }
  for (const struct ballot *b = ballots; b < ballots + count; b++) {
    if (b->content != best->content) continue;
    vote.shards[vote.shard_count++] = minio_record_shard(b->record, b->drive);
  }
  const struct minio_record *r = vote.record = best->record;
  const unsigned half = width - width / 2;
  const unsigned needed = r->stored_size && !minio_record_is_tiered(r) ? r->k : half;
  if (!tied && vote.agreeing >= half && vote.shard_count >= needed)
    vote.verdict = MINIO_AGREED;
  else if (count + unknown < half)
    vote.verdict = MINIO_REMNANT;
  return vote;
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
    struct ballot group[MINIO_SHARDS_MAX];
    unsigned count = 1;
    group[0] = all[at];
    for (uint32_t seen = 1u << all[at++].drive; at < filled && ballot_cmp(group, &all[at]) == 0;
         at++) {
      if (!(seen >> all[at].drive & 1)) group[count++] = all[at];
      seen |= 1u << all[at].drive;
    }
    const struct minio_vote vote = tally(group, count, width, unknown);
    each(arg, &vote);
  }
}
