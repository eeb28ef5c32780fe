/* throttle.c: the tables of throttle.h.
 *
 * A client hashes to a set of WAYS entries. An entry's `load` is the number of requests under way
 * or, for a rate, the time at which the client's events are paid off. A newcomer replaces the entry
 * with the least load, so a crowd of light clients cannot push out a heavy one. */
#include "server/throttle/throttle.h"

#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/log_limit.h"
#include "config/base/random.h"
#include "config/config.h"

#define WAYS 8
#define SETS_MIN 4096u
#define LOCKS 64
#define NS_PER_MS UINT64_C(1000000)

struct entry {
  uint64_t hash, load;
};

struct table {
  _Atomic unsigned max; /* 0: the limit is not set */
  struct entry *entries;
  uint64_t refusals;
};

struct throttle {
  uint64_t seed; /* secret, so that a client cannot choose its set */
  size_t set_count;
  struct table tables[THROTTLE_LIMITS];
  pthread_mutex_t locks[LOCKS];
};

#define LIMIT(field, period_ms, words) \
  {#field, words " (server." #field ").", offsetof(struct config, server.field), period_ms}

static const struct {
  const char *field, *message;
  size_t offset;
  uint64_t period_ms;
} limits[THROTTLE_LIMITS] = {
    [THROTTLE_USER_REQUESTS] =
        LIMIT(user_requests_max, 0, "This user has too many requests in progress"),
    [THROTTLE_ADDRESS_REQUESTS] =
        LIMIT(address_requests_max, 0, "This address has too many requests in progress"),
    [THROTTLE_CONNECTIONS] =
        LIMIT(address_connections_per_second, 1000, "This address opens connections too fast"),
    [THROTTLE_SIGN_INS] =
        LIMIT(failed_sign_ins_per_minute, 60000, "Too many sign-ins from this address have failed"),
};

static uint64_t mix(uint64_t z) {
  z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
  z = (z ^ z >> 27) * 0x94d049bb133111ebu;
  return z ^ z >> 31;
}

static uint64_t client_hash(const struct throttle *t, struct throttle_client client) {
  uint64_t hash = t->seed;
  if (client.ip) hash = mix(hash ^ load_be64(client.ip->bytes));
  if (client.ip && ip_is_v4(client.ip)) hash = mix(hash ^ load_be64(client.ip->bytes + 8));
  for (const char *c = client.name; c && *c; c++) hash = mix(hash ^ (uint8_t)*c);
  return hash;
}

static pthread_mutex_t *set_lock(struct throttle *t, uint64_t hash) {
  pthread_mutex_t *lock = &t->locks[hash % t->set_count % LOCKS];
  pthread_mutex_lock(lock);
  return lock;
}

/* Returns the entry with this hash, or else the one with the least load. */
static struct entry *set_find(struct throttle *t, enum throttle_limit limit, uint64_t hash) {
  struct entry *set = &t->tables[limit].entries[hash % t->set_count * WAYS], *least = set;
  for (struct entry *e = set; e < set + WAYS; e++) {
    if (e->hash == hash) return e;
    if (e->load < least->load) least = e;
  }
  return least;
}

static void note_refusal(struct throttle *t, enum throttle_limit limit,
                         struct throttle_client client) {
  char ip[IP_TEXT_BYTES];
  __atomic_fetch_add(&t->tables[limit].refusals, 1, __ATOMIC_RELAXED);
  log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, limits[limit].field, "limit",
              "server.%s throttles %s%s%s", limits[limit].field, client.name ? client.name : "",
              client.name && client.ip ? " at " : "", client.ip ? ip_format(client.ip, ip) : "");
}

static bool rate_judge(struct throttle *t, enum throttle_limit limit, struct throttle_client client,
                       uint64_t now_ms, bool spend) {
  const unsigned max = t ? t->tables[limit].max : 0;
  if (max == 0) return true;
  uint64_t now_ns = now_ms * NS_PER_MS, period_ns = limits[limit].period_ms * NS_PER_MS;
  uint64_t hash = client_hash(t, client), event_ns = period_ns / max;
  pthread_mutex_t *lock = set_lock(t, hash);
  struct entry *e = set_find(t, limit, hash);
  uint64_t paid_ns = (e->hash == hash ? MAX(e->load, now_ns) : now_ns) + event_ns;
  bool allowed = paid_ns <= now_ns + period_ns;
  if (allowed && spend) *e = (struct entry){hash, paid_ns};
  pthread_mutex_unlock(lock);
  if (!allowed) note_refusal(t, limit, client);
  return allowed;
}

void throttle_configure(struct throttle *t, const struct config *config) {
  for (size_t i = 0; i < THROTTLE_LIMITS; i++) {
    struct table *table = &t->tables[i];
    unsigned max;
    memcpy(&max, (const char *)config + limits[i].offset, sizeof max);
    if (max && !table->entries)
      table->entries = xcalloc(t->set_count * WAYS, sizeof *table->entries);
    table->max = max;
  }
}

struct throttle *throttle_new(const struct config *config, unsigned connections_max) {
  struct throttle *t = xcalloc(1, sizeof *t);
  random_fill(&t->seed, sizeof t->seed);
  t->set_count = MAX(SETS_MIN, connections_max);
  for (size_t i = 0; i < LOCKS; i++) pthread_mutex_init(&t->locks[i], nullptr);
  throttle_configure(t, config);
  return t;
}

void throttle_free(struct throttle *t) {
  if (!t) return;
  for (size_t i = 0; i < THROTTLE_LIMITS; i++) free(t->tables[i].entries);
  for (size_t i = 0; i < LOCKS; i++) pthread_mutex_destroy(&t->locks[i]);
  free(t);
}

bool throttle_enter(struct throttle *t, enum throttle_limit limit, struct throttle_client client,
                    struct throttle_ticket *ticket) {
  const unsigned max = t ? t->tables[limit].max : 0;
  if (max == 0) return true;
  throttle_leave(ticket);
  uint64_t hash = client_hash(t, client);
  pthread_mutex_t *lock = set_lock(t, hash);
  struct entry *e = set_find(t, limit, hash);
  /* There is a set for each connection, so one is hardly ever full. The client then shares the
   * count of another, because tickets point to that entry. */
  if (e->load == 0) e->hash = hash;
  bool allowed = e->load < max;
  if (allowed) {
    e->load++;
    *ticket = (struct throttle_ticket){lock, &e->load};
  }
  pthread_mutex_unlock(lock);
  if (!allowed) note_refusal(t, limit, client);
  return allowed;
}

void throttle_leave(struct throttle_ticket *ticket) {
  if (!ticket->lock) return;
  pthread_mutex_lock(ticket->lock);
  assert(*ticket->count > 0);
  --*ticket->count;
  pthread_mutex_unlock(TAKE(ticket->lock));
}

bool throttle_allows(struct throttle *t, enum throttle_limit limit, struct throttle_client client,
                     uint64_t now_ms) {
  return rate_judge(t, limit, client, now_ms, false);
}

bool throttle_spend(struct throttle *t, enum throttle_limit limit, struct throttle_client client,
                    uint64_t now_ms) {
  return rate_judge(t, limit, client, now_ms, true);
}

bool throttle_refuses_unknown_keys(struct throttle *t, const struct ip *from, uint64_t now_ms) {
  return !throttle_allows(t, THROTTLE_SIGN_INS, (struct throttle_client){from, nullptr}, now_ms);
}

const char *throttle_field(enum throttle_limit limit) {
  return limits[limit].field;
}

const char *throttle_message(enum throttle_limit limit) {
  return limits[limit].message;
}

uint64_t throttle_refusals(const struct throttle *t, enum throttle_limit limit) {
  return t ? __atomic_load_n(&t->tables[limit].refusals, __ATOMIC_RELAXED) : 0;
}
