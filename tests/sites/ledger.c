/* ledger.c: see ledger.h. */
#include "tests/sites/ledger.h"

#include "tests/sites/wire.h"

#define VERSIONED 1 /* the index of that bucket */

const char *const ledger_buckets[LEDGER_BUCKETS] = {"plain", "kept"};

static struct change {
  enum { CHANGE_PUT, CHANGE_DELETE, CHANGE_ERASE } kind;
  unsigned cluster, bucket, key;
  unsigned erased; /* the object, or 0 for a delete marker */
  struct timing timing;
} changes[LEDGER_CHANGES_MAX];
static unsigned change_count = 1;

static const struct bucket *bucket_at(enum site site, unsigned index) {
  static struct bucket all[SITES][LEDGER_BUCKETS];
  struct bucket *b = &all[site][index];
  b->site = site;
  b->name = ledger_buckets[index];
  b->versioned = index == VERSIONED;
  return b;
}

_waits_ void ledger_buckets_make(enum site site) {
  for (unsigned i = 0; i < LEDGER_BUCKETS; i++) bucket_make(bucket_at(site, i));
}

static unsigned object_of(const struct answer *a) {
  const unsigned long number = a->status == 200 ? strtoul((char *)a->body.data, nullptr, 10) : 0;
  SIM_CHECK(number < change_count);
  return (unsigned)number;
}

/* Turns the change into the deletion of its key's newest version, if that can be read. */
static _waits_ void erasure_prepare(enum site site, struct change *c, struct text *target) {
  ANSWER a = {0};
  request_once(&(struct request){site, "GET", target->s}, &a);
  const struct text id = head_find(a.head, "x-amz-version-id");
  if (!id.s[0]) return;
  c->kind = CHANGE_ERASE;
  c->erased = object_of(&a);
  *target = text("%sversionId=%s", target->s, id.s);
}

_waits_ bool ledger_change(enum site site, unsigned cluster) {
  static const char *const verbs[] = {"writes", "deletes", "erases a version of"};
  if (change_count == LEDGER_CHANGES_MAX) return false;
  const unsigned number = change_count++;
  struct change *c = &changes[number];
  *c = (struct change){chance(0.7) ? CHANGE_PUT : CHANGE_DELETE, cluster,
                       .timing = {now_ms(), NEVER}};
  c->bucket = below(LEDGER_BUCKETS);
  c->key = below(LEDGER_KEYS);
  struct text target = text("/%s/k%u?", ledger_buckets[c->bucket], c->key);
  if (c->bucket == VERSIONED && chance(0.25)) erasure_prepare(site, c, &target);
  const struct text body = text("%04u", number);
  const struct request r = c->kind == CHANGE_PUT
                               ? (struct request){site, "PUT", target.s, slice_str(body.s)}
                               : (struct request){site, "DELETE", target.s};
  if (request_once(&r, nullptr) / 100 == 2) c->timing.acked_ms = now_ms();
  TRACE("change %u: cluster %u %s %s: %s", number, cluster, verbs[c->kind], target.s,
        c->timing.acked_ms == NEVER ? "unknown" : "done");
  return c->timing.acked_ms != NEVER;
}

_waits_ struct contents ledger_read(enum site site, unsigned cluster) {
  _cleanup_free_ struct listing *l = xcalloc(1, sizeof *l);
  struct contents s = {cluster, now_ms()};
  for (unsigned i = 0; i < LEDGER_BUCKETS; i++) {
    const struct bucket *b = bucket_at(site, i);
    listing_read(b, "versions", l);
    FOR_ENTRIES(e, l) {
      ANSWER a = {0};
      if (e->marker) continue;
      request_repeat(&(struct request){site, "GET", object_target(b, e->key, e->id).s}, &a);
      s.has[object_of(&a)] |= b->versioned;
      if (e->latest) s.current[i][e->key[1] - '0'] = object_of(&a);
    }
  }
  return s;
}

static bool may_show(const struct change *c, const struct contents *wanted, struct leeway leeway) {
  return c->cluster == wanted->cluster && c->timing.acked_ms >= wanted->read_ms &&
         c->timing.began_ms <= leeway.until_ms;
}

static bool may_be_current(unsigned bucket, unsigned key, unsigned object,
                           const struct contents *wanted, struct leeway leeway) {
  bool may = object == wanted->current[bucket][key];
  for (unsigned i = 1; i < change_count; i++) {
    const struct change *c = &changes[i];
    if (c->bucket != bucket || c->key != key || !may_show(c, wanted, leeway)) continue;
    may |= c->kind == CHANGE_PUT ? object == i
                                 : !object || (c->kind == CHANGE_ERASE && wanted->has[object]);
  }
  return may;
}

static bool may_be_erased(unsigned object, const struct contents *wanted, struct leeway leeway) {
  for (const struct change *c = changes + 1; c < changes + change_count; c++)
    if (c->erased == object && may_show(c, wanted, leeway)) return true;
  return false;
}

void ledger_check(const struct contents *got, const struct contents *wanted, struct leeway leeway,
                  const char *what) {
  for (unsigned b = 0; b < LEDGER_BUCKETS; b++)
    for (unsigned k = 0; k < LEDGER_KEYS; k++)
      if (!may_be_current(b, k, got->current[b][k], wanted, leeway))
        run_fail("%s gives %s/k%u the object %u, and not %u", what, ledger_buckets[b], k,
                 got->current[b][k], wanted->current[b][k]);
  for (unsigned i = 1; i < change_count && !leeway.lacks_versions; i++) {
    if (wanted->has[i] && !got->has[i] && !may_be_erased(i, wanted, leeway))
      run_fail("%s lacks the version %u", what, i);
    if (got->has[i] && !wanted->has[i] && !may_show(&changes[i], wanted, leeway) &&
        !leeway.adds_versions)
      run_fail("%s has the surplus version %u", what, i);
  }
}
