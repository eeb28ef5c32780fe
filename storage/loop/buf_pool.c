/* buf_pool.c: allocates and caches stripe buffers (see buf_pool.h).
 *
 * A wait is idle (priv[0] NULL), waiting (priv[0] the pool, priv[1] WAIT_PENDING) or ready (priv[1]
 * the error to report). A cached buffer's bookkeeping is stored in its own first bytes. */
#include "storage/loop/buf_pool.h"

#include <assert.h>
#include <sys/mman.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/log.h"
#define HUGE_PAGE_BYTES (2u << 20)
#define WAIT_PENDING ((void *)(intptr_t)1)

struct cached {
  struct list class_link, lru_link;
  uint64_t since_ms;
  uint64_t bytes;
};

static void stat_add(uint64_t *counter, uint64_t by) {
  __atomic_store_n(counter, *counter + by, __ATOMIC_RELAXED);
}

/* Class 0 is one page, 1 two, then 3, 4, 6, 8, 12, 16, ... pages. */
static uint64_t class_bytes(unsigned class) {
  if (class == 0) return BUF_PAGE_BYTES;
  uint64_t base = (uint64_t)(2 * BUF_PAGE_BYTES) << ((class - 1) / 2);
  return class % 2 ? base : base + base / 2;
}

static unsigned class_of(uint64_t bytes) {
  unsigned class = 0;
  while (class < BUF_CLASS_COUNT && class_bytes(class) < bytes) class ++;
  return class;
}

/* Returns what a buffer of `size` costs: the size of its class or, if that alone exceeds the
 * budget, just its own pages. A buffer of the second kind is not cached. */
static uint64_t charge_of(const struct buf_pool *p, size_t size, unsigned *ret_class) {
  unsigned class = class_of(size);
  *ret_class = class;
  if (class < BUF_CLASS_COUNT && class_bytes(class) <= p->first_budget) return class_bytes(class);
  *ret_class = BUF_CLASS_COUNT;
  return ((uint64_t)size + BUF_PAGE_BYTES - 1) & ~(uint64_t)(BUF_PAGE_BYTES - 1);
}

static void held_add(struct buf_pool *p, int64_t by) {
  uint64_t held = p->held + (uint64_t)by;
  __atomic_store_n(&p->held, held, __ATOMIC_RELAXED);
  if (held > p->held_max) __atomic_store_n(&p->held_max, MIN(held, p->budget), __ATOMIC_RELAXED);
}

static void cached_unlink(struct cached *c) {
  list_remove(&c->class_link);
  list_remove(&c->lru_link);
}

static void evict_oldest(struct buf_pool *p) {
  struct cached *c = container_of(p->lru.next, struct cached, lru_link);
  cached_unlink(c);
  held_add(p, -(int64_t)c->bytes);
  munmap(c, c->bytes);
}

static void idle_arm(struct buf_pool *p) {
  if (list_empty(&p->lru) || p->idle_timer.armed) return;
  struct cached *oldest = container_of(p->lru.next, struct cached, lru_link);
  uint64_t now = env_now_ms(p->env), due = oldest->since_ms + BUF_IDLE_MS;
  env_timer_start(p->env, &p->idle_timer, due > now ? due - now : 0);
}

static void idle_fire(struct env_timer *t) {
  struct buf_pool *p = container_of(t, struct buf_pool, idle_timer);
  uint64_t now = env_now_ms(p->env);
  while (!list_empty(&p->lru) &&
         container_of(p->lru.next, struct cached, lru_link)->since_ms + BUF_IDLE_MS <= now) {
    evict_oldest(p);
  }
  idle_arm(p);
}

/* Full windows and read-ahead leave a quarter of the budget free. Otherwise new requests would time
 * out while slow clients hold all the buffers. */
static uint64_t own_try_limit(const struct buf_pool *p) {
  return p->budget - p->budget / 4;
}

static bool loan_take(struct buf_pool *p, uint64_t bytes) {
  struct buf_reserve *r = p->reserve;
  uint64_t lent = __atomic_load_n(&r->lent, __ATOMIC_RELAXED);
  do {
    if (bytes > r->bytes - lent) return false;
  } while (!__atomic_compare_exchange_n(&r->lent, &lent, lent + bytes, true, __ATOMIC_RELAXED,
                                        __ATOMIC_RELAXED));
  uint64_t most = __atomic_load_n(&r->lent_max, __ATOMIC_RELAXED);
  while (most < lent + bytes &&
         !__atomic_compare_exchange_n(&r->lent_max, &most, lent + bytes, true, __ATOMIC_RELAXED,
                                      __ATOMIC_RELAXED))
    continue;
  p->loan += bytes;
  if (!p->loan_timer.armed) env_timer_start(p->env, &p->loan_timer, BUF_LOAN_MS);
  return true;
}

static void loan_cut(struct buf_pool *p, uint64_t most) {
  if (p->loan <= most) return;
  while (p->held > p->budget + most) evict_oldest(p);
  __atomic_fetch_sub(&p->reserve->lent, p->loan - most, __ATOMIC_RELAXED);
  p->loan = most;
}

static void loan_fire(struct env_timer *t) {
  struct buf_pool *p = container_of(t, struct buf_pool, loan_timer);
  loan_cut(p, p->out_max - MIN(p->out_max, own_try_limit(p)));
  p->out_max = p->out;
  if (p->loan) env_timer_start(p->env, t, BUF_LOAN_MS);
}

void buf_pool_init(struct buf_pool *p, struct env *env, uint64_t budget,
                   void (*kick)(struct buf_pool *p)) {
  memset(p, 0, sizeof *p);
  p->env = env;
  p->budget = p->first_budget = budget;
  p->kick = kick;
  for (unsigned i = 0; i < BUF_CLASS_COUNT; i++) list_init(&p->free[i]);
  list_init(&p->lru);
  list_init(&p->waiting);
  list_init(&p->ready);
  p->idle_timer.fire = idle_fire;
  p->loan_timer.fire = loan_fire;
}

void buf_pool_clear(struct buf_pool *p) {
  assert(list_empty(&p->waiting));
  assert(list_empty(&p->ready));
  assert(p->out == 0);
  while (!list_empty(&p->lru)) evict_oldest(p);
  loan_cut(p, 0);
  env_timer_stop(p->env, &p->idle_timer);
  env_timer_stop(p->env, &p->loan_timer);
}

static void cache_add(struct buf_pool *p, void *data, unsigned class) {
  struct cached *c = data;
  c->since_ms = env_now_ms(p->env);
  c->bytes = class_bytes(class);
  list_push_front(&p->free[class], &c->class_link);
  list_push_back(&p->lru, &c->lru_link);
  idle_arm(p);
}

/* Adds several large buffers to the cache at once, so that they fill huge pages. The pool does this
 * only while it is busy and has plenty of room. */
static void cache_add_huge(struct buf_pool *p, unsigned class) {
  uint64_t each = class_bytes(class), bytes = each;
  if (each < HUGE_PAGE_BYTES / 2 || p->out < each) return;
  while (bytes % HUGE_PAGE_BYTES) bytes += each;
  if (p->held + 2 * bytes > p->budget) return;
  uint8_t *map = mmap(nullptr, bytes + HUGE_PAGE_BYTES, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (map == MAP_FAILED) return;
  size_t before = -(uintptr_t)map % HUGE_PAGE_BYTES;
  if (before) munmap(map, before);
  munmap(map + before + bytes, HUGE_PAGE_BYTES - before);
  madvise(map + before, bytes, MADV_HUGEPAGE);
  held_add(p, (int64_t)bytes);
  for (uint64_t at = 0; at < bytes; at += each) cache_add(p, map + before + at, class);
}

static uint64_t short_share(const struct buf_pool *p) {
  return p->budget >= BUF_SHARED_BUDGET_MIN ? p->budget / 16 : 0;
}

/* Returns ERR_SLOW_DOWN if the size can never be served, and ERR_UNAVAILABLE if it cannot now. */
static int pool_take(struct buf_pool *p, size_t size, struct env_buf *ret_buf) {
  if (size == 0 || size > p->budget) return ERR_SLOW_DOWN;
  unsigned class;
  uint64_t charge = charge_of(p, size, &class);
  if (charge > p->budget) return ERR_SLOW_DOWN; /* the budget ends within its last page */
  const bool leaves_share = size > BUF_SHORT_BYTES && charge <= p->budget / 2;
  if (leaves_share && p->out + charge + short_share(p) > p->budget + p->loan)
    return ERR_UNAVAILABLE;
  void *data;
  if (class < BUF_CLASS_COUNT && list_empty(&p->free[class])) cache_add_huge(p, class);
  if (class < BUF_CLASS_COUNT && !list_empty(&p->free[class])) {
    struct cached *c = container_of(p->free[class].next, struct cached, class_link);
    cached_unlink(c);
    data = c;
  } else {
    if (p->out + charge > p->budget + p->loan) return ERR_UNAVAILABLE;
    while (p->held + charge > p->budget + p->loan) evict_oldest(p);
    data = mmap(nullptr, charge, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (data == MAP_FAILED) return p->out > 0 ? ERR_UNAVAILABLE : ERR_SLOW_DOWN;
    held_add(p, (int64_t)charge);
  }
  p->out += charge;
  p->out_max = MAX(p->out_max, p->out);
  *ret_buf = (struct env_buf){.data = data, .size = size};
  return 0;
}

static void wait_finish(struct buf_pool *p, struct env_buf_wait *w, int err) {
  env_timer_stop(p->env, &w->timer);
  w->priv[1] = (void *)(intptr_t)err;
  list_remove(&w->link);
  list_push_back(&p->ready, &w->link);
  p->kick(p);
}

static void serve_waiters(struct buf_pool *p) {
  while (!list_empty(&p->waiting)) {
    struct env_buf_wait *w = container_of(p->waiting.next, struct env_buf_wait, link);
    int err = pool_take(p, w->size, &w->buf);
    if (err == ERR_UNAVAILABLE) return;
    wait_finish(p, w, err);
  }
}

static void wait_expired(struct env_timer *t) {
  struct env_buf_wait *w = container_of(t, struct env_buf_wait, timer);
  struct buf_pool *p = w->priv[0];
  stat_add(&p->timeouts, 1);
  wait_finish(p, w, ERR_SLOW_DOWN);
  serve_waiters(p); /* the next one may want less */
}

/* Keeps the queue sorted by turn_ms. */
static void wait_enqueue(struct buf_pool *p, struct env_buf_wait *w) {
  struct list *next = &p->waiting;
  w->turn_ms = env_now_ms(p->env) + (w->yields ? BUF_YIELD_MS : 0);
  while (next->prev != &p->waiting &&
         container_of(next->prev, struct env_buf_wait, link)->turn_ms > w->turn_ms)
    next = next->prev;
  list_push_back(next, &w->link);
}

bool buf_pool_get(struct buf_pool *p, struct env_buf_wait *w) {
  assert(!w->priv[0]);
  w->buf = (struct env_buf){0};
  const bool overtakes = w->size > p->budget || (w->size <= BUF_SHORT_BYTES && short_share(p));
  int err = overtakes || list_empty(&p->waiting) ? pool_take(p, w->size, &w->buf) : ERR_UNAVAILABLE;
  if (err == 0) return true;
  w->priv[0] = p;
  w->priv[1] = WAIT_PENDING;
  list_init(&w->link);
  if (err == ERR_UNAVAILABLE) {
    stat_add(&p->waits, 1);
    wait_enqueue(p, w);
    w->timer.fire = wait_expired;
    if (w->wait_ms > 0) env_timer_start(p->env, &w->timer, w->wait_ms);
    return false;
  }
  log_error("buffers",
            "a buffer of %zu bytes exceeds the budget: server.buffer_bytes gives this loop %llu",
            w->size, (unsigned long long)p->budget);
  wait_finish(p, w, err);
  return false;
}

size_t buf_pool_spare(const struct buf_pool *p) {
  uint64_t limit = own_try_limit(p) + p->loan;
  if (p->reserve) limit += p->reserve->bytes - __atomic_load_n(&p->reserve->lent, __ATOMIC_RELAXED);
  return list_empty(&p->waiting) ? (size_t)(limit - MIN(p->out, limit)) : 0;
}

bool buf_pool_try(struct buf_pool *p, size_t size, struct env_buf *ret_buf) {
  if (size > buf_pool_spare(p)) return false;
  const uint64_t limit = own_try_limit(p) + p->loan;
  if (p->out + size > limit && !loan_take(p, p->out + size - limit)) return false;
  return pool_take(p, size, ret_buf) == 0;
}

void buf_pool_shrink(struct buf_pool *p, struct env_buf *buf, size_t size) {
  unsigned class;
  uint64_t before = charge_of(p, buf->size, &class), after = charge_of(p, size, &class);
  assert(size > 0 && size <= buf->size / 2);
  assert(after <= before);
  uint64_t page = (uint64_t)getpagesize(), kept = DIV_UP(after, page) * page;
  if (kept < before) munmap(buf->data + kept, before - kept);
  p->out -= before - after;
  held_add(p, -(int64_t)(before - after));
  buf->size = size;
  serve_waiters(p);
}

void buf_pool_cancel(struct buf_pool *p, struct env_buf_wait *w) {
  if (!w->priv[0]) return;
  if (w->priv[1] == WAIT_PENDING) {
    wait_finish(p, w, ERR_CANCELLED);
    serve_waiters(p);
    return;
  }
  w->priv[1] = (void *)(intptr_t)ERR_CANCELLED; /* its result is on the way */
  if (w->buf.data) buf_pool_put(p, &w->buf);
}

void buf_pool_put(struct buf_pool *p, struct env_buf *buf) {
  if (!buf->data) return;
  unsigned class;
  uint64_t charge = charge_of(p, buf->size, &class);
  assert(p->out >= charge);
  p->out -= charge;
  if (class == BUF_CLASS_COUNT) {
    munmap(buf->data, charge);
    held_add(p, -(int64_t)charge);
  } else {
    cache_add(p, buf->data, class);
  }
  *buf = (struct env_buf){0};
  serve_waiters(p);
}

void buf_pool_deliver(struct buf_pool *p) {
  struct list batch;
  list_init(&batch);
  list_splice_back(&batch, &p->ready);
  for (struct list *l; (l = list_pop_front(&batch));) {
    struct env_buf_wait *w = container_of(l, struct env_buf_wait, link);
    int err = (int)(intptr_t)w->priv[1];
    w->priv[0] = w->priv[1] = nullptr;
    w->ready(w, err);
  }
}
