/* plan.c: builds and caches decode plans, which say what chunks to read and how to combine them.
 *
 *   thread's seats (no lock) -> the codec's LRU (a hash table under a lock) -> built
 *
 * A plan is built outside the lock, because inverting takes microseconds, and is immutable
 * afterwards. The cache holds one reference to each of its plans, and each seat of a thread holds
 * another. The seats exist because a lock and a reference count would double the time to decode 4
 * KiB. */
#include "codec/plan.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "codec/stats.h"
#include "codec/xor/blocks.h"
#include "codec/xor3p.h"
#include "config/base/err.h"

struct codec_plan {
  struct list link;        /* in plan_cache.lru; unlinked where only callers hold it */
  struct codec_plan *next; /* in its bucket */
  _Atomic unsigned refs;
  uint32_t have, want;                           /* the key: the erasure signature */
  uint32_t sources;                              /* of `have` */
  uint8_t in[MAP_SLOTS_MAX], out[MAP_SLOTS_MAX]; /* which units the coder's are */
  struct coder coder;
};

static void plan_unref(struct codec_plan *plan) {
  if (atomic_fetch_sub_explicit(&plan->refs, 1, memory_order_acq_rel) != 1) return;
  coder_close(&plan->coder);
  free(plan);
}

/* The chunks of a set in ascending order. */
static unsigned list_chunks(uint32_t set, uint8_t list[MAP_SLOTS_MAX]) {
  unsigned count = 0;
  for (; set; set &= set - 1) list[count++] = (uint8_t)__builtin_ctz(set);
  return count;
}

static int plan_build(const struct codec *c, uint32_t have, uint32_t want,
                      struct codec_plan **ret_plan) {
  uint8_t coefficients[MATRIX_BYTES_MAX];
  uint32_t sources;
  int err = codec_minimum(c, have, want, &sources);
  if (err < 0) return err;
  if (c->profile.technique == TECHNIQUE_XOR3P) {
    xor3p_rebuild(c->profile.k, sources, want, coefficients);
  } else {
    err = matrix_rebuild(c->rows, c->profile.k, sources, want, coefficients);
    if (err < 0) return err;
  }
  struct codec_plan *plan = calloc(1, sizeof *plan);
  if (!plan) return -ENOMEM;
  unsigned k = list_chunks(sources, plan->in), rows = list_chunks(want, plan->out);
  err = coder_open(&plan->coder, coefficients, k, rows);
  if (err < 0) {
    free(plan);
    return err;
  }
  list_init(&plan->link);
  atomic_init(&plan->refs, 1);
  plan->have = have;
  plan->want = want;
  plan->sources = sources;
  *ret_plan = plan;
  return 0;
}

static unsigned signature_hash(uint32_t have, uint32_t want) {
  uint64_t both = (uint64_t)have << 32 | want;
  return (unsigned)(both * UINT64_C(0x9e3779b97f4a7c15) >> 48);
}

static struct codec_plan **cache_bucket(struct plan_cache *cache, uint32_t have, uint32_t want) {
  return &cache->buckets[signature_hash(have, want) % PLAN_CACHE_BUCKETS];
}

/* Takes a reference for the caller and moves the plan to the front. The lock is held. */
static struct codec_plan *cache_find(struct plan_cache *cache, uint32_t have, uint32_t want) {
  struct codec_plan *plan = *cache_bucket(cache, have, want);
  while (plan && (plan->have != have || plan->want != want)) plan = plan->next;
  if (!plan) return nullptr;
  if (cache->lru.next != &plan->link) {
    list_remove(&plan->link);
    list_push_front(&cache->lru, &plan->link);
  }
  atomic_fetch_add_explicit(&plan->refs, 1, memory_order_relaxed);
  return plan;
}

static struct codec_plan *cache_drop_oldest(struct plan_cache *cache) {
  struct codec_plan *oldest = container_of(cache->lru.prev, struct codec_plan, link);
  struct codec_plan **at = cache_bucket(cache, oldest->have, oldest->want);
  while (*at != oldest) at = &(*at)->next;
  *at = oldest->next;
  list_remove(&oldest->link);
  return oldest;
}

/* Adds a plan, unless another thread did meanwhile; returns the one to use. The plan that fell out
 * is left in *ret_spare for the caller to release without the lock. */
static struct codec_plan *cache_add(struct plan_cache *cache, struct codec_plan *plan,
                                    struct codec_plan **ret_spare) {
  struct codec_plan *found = cache_find(cache, plan->have, plan->want);
  if (found) {
    *ret_spare = plan;
    return found;
  }
  if (cache->count < PLAN_CACHE_COUNT_MAX) {
    cache->count++;
  } else {
    *ret_spare = cache_drop_oldest(cache);
  }
  struct codec_plan **bucket = cache_bucket(cache, plan->have, plan->want);
  plan->next = *bucket;
  *bucket = plan;
  list_push_front(&cache->lru, &plan->link);
  atomic_fetch_add_explicit(&plan->refs, 1, memory_order_relaxed);
  return plan;
}

int codec_plan_get(struct codec *c, uint32_t have, uint32_t want, struct codec_plan **ret_plan) {
  uint32_t all = codec_all(c);
  if (want == 0 || (want & ~all) != 0 || (want & have) != 0) return ERR_INVALID;
  have &= all;

  struct plan_cache *cache = &c->plans;
  pthread_mutex_lock(&cache->lock);
  struct codec_plan *plan = cache_find(cache, have, want);
  pthread_mutex_unlock(&cache->lock);
  codec_count(plan ? STAT_PLAN_HIT : STAT_PLAN_MISS);
  if (!plan) {
    struct codec_plan *built, *spare = nullptr;
    int err = plan_build(c, have, want, &built);
    if (err < 0) return err;
    pthread_mutex_lock(&cache->lock);
    plan = cache_add(cache, built, &spare);
    pthread_mutex_unlock(&cache->lock);
    if (spare) plan_unref(spare);
  }
  *ret_plan = plan;
  return 0;
}

/* A small XOR decode takes a few dozen nanoseconds, so that path does nothing but find the
 * addresses. */
static inline void plan_run(const struct codec_plan *plan, uint8_t *const *units, size_t len) {
  const struct coder *coder = &plan->coder;
  const uint8_t *in[MAP_SLOTS_MAX];
  for (unsigned i = 0; i < coder->k; i++) in[i] = units[plan->in[i]];
  codec_count(coder->is_xor ? STAT_DECODE_XOR : STAT_DECODE_GENERAL);
  if (coder->is_sum) {
    xor_blocks(units[plan->out[0]], in, coder->k, len);
    return;
  }
  uint8_t *out[MAP_SLOTS_MAX];
  for (unsigned i = 0; i < coder->rows; i++) out[i] = units[plan->out[i]];
  coder_run(coder, in, out, len);
}

void codec_plan_run(const struct codec_plan *plan, uint8_t *const *units, size_t len) {
  plan_run(plan, units, len);
}

/* ---- what a thread remembers ---- */

#define PLAN_SEATS 256u

/* A seat holds a reference to its plan even after the codec is freed. Cache ids are never used
 * again, so such a seat is never found and is eventually reused. */
struct plan_seat {
  uint64_t id; /* of the plan cache; 0: empty */
  uint32_t have, want;
  struct codec_plan *plan;
};

static thread_local struct plan_seat seats[PLAN_SEATS];
static pthread_key_t seats_key; /* Its destructor clears the seats of a thread that ends. */

static void seats_clear(void *arg) {
  for (unsigned i = 0; i < PLAN_SEATS; i++) {
    if (seats[i].id) plan_unref(seats[i].plan);
    seats[i] = (struct plan_seat){.id = 0};
  }
}

[[gnu::constructor]] static void seats_key_create(void) {
  if (pthread_key_create(&seats_key, seats_clear)) abort();
}

static struct plan_seat *seat_of(const struct codec *c, uint32_t have, uint32_t want) {
  return &seats[(signature_hash(have, want) + c->plans.id * 31) % PLAN_SEATS];
}

static bool seat_is(const struct plan_seat *seat, const struct codec *c, uint32_t have,
                    uint32_t want) {
  return seat->id == c->plans.id && seat->have == have && seat->want == want;
}

int codec_decode(struct codec *c, uint32_t have, uint32_t want, uint8_t *const *units, size_t len) {
  struct plan_seat *seat = seat_of(c, have, want);
  if (seat_is(seat, c, have, want)) {
    codec_count(STAT_PLAN_HIT);
    plan_run(seat->plan, units, len);
    return 0;
  }
  struct codec_plan *plan;
  int err = codec_plan_get(c, have, want, &plan);
  if (err < 0) return err;
  codec_plan_run(plan, units, len);
  if (pthread_setspecific(seats_key, seats) != 0) {
    plan_unref(plan);
    return 0;
  }
  if (seat->id) plan_unref(seat->plan);
  *seat = (struct plan_seat){c->plans.id, have, want, plan};
  return 0;
}

void codec_plan_put(struct codec *c, struct codec_plan *plan) {
  (void)c; /* the plan stands alone; `c` says whose it is */
  if (plan) plan_unref(plan);
}

uint32_t codec_plan_sources(const struct codec_plan *plan) {
  return plan->sources;
}

bool codec_plan_is_xor(const struct codec_plan *plan) {
  return plan->coder.is_xor;
}

void plan_cache_open(struct plan_cache *cache) {
  static _Atomic uint64_t last_id;
  *cache = (struct plan_cache){.id = atomic_fetch_add(&last_id, 1) + 1};
  pthread_mutex_init(&cache->lock, nullptr);
  list_init(&cache->lru);
}

void plan_cache_close(struct plan_cache *cache) {
  struct list *it;
  while ((it = list_pop_front(&cache->lru)) != nullptr) {
    plan_unref(container_of(it, struct codec_plan, link));
  }
  pthread_mutex_destroy(&cache->lock);
}
