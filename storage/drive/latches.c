/* latches.c: see latches.h. */
#include "storage/drive/latches.h"

#include <stdlib.h>

#include "codec/sum/key_hash.h"
#include "config/base/sim_mutant.h"

struct latch_entry {
  struct latch_entry *next;
  uint64_t key_hash, ticket;
  uint64_t since; /* its place in the queue, which is the same on every drive */
  uint64_t expires_ms;
  bool exclusive, granted;
};

/* Two keys with one hash only share a queue. */
static uint64_t request_hash(const struct peer_request *req) {
  return key_hash(req->key, key_hash(slice_of(req->bucket.bytes, sizeof req->bucket.bytes), 0));
}

static bool entry_blocks(const struct latch_entry *e, const struct latch_entry *asker) {
  if (e->key_hash != asker->key_hash || !(e->exclusive || asker->exclusive)) return false;
  if (e->granted && !MUTANT(LATCH_PREEMPTED)) return true;
  return e->since != asker->since ? e->since < asker->since : e->ticket < asker->ticket;
}

/* Drops the asker's earlier entry and the expired ones, and counts those that it must wait for.
 * Shared latches count as one, because their writes run side by side. */
static uint64_t chain_walk(struct latches *table, struct latch_entry **link,
                           const struct latch_entry *asker, uint64_t now_ms) {
  uint64_t exclusive = 0;
  bool shared = false;
  for (struct latch_entry *e; (e = *link);) {
    const bool expired = now_ms >= e->expires_ms && !MUTANT(LATCH_NEVER_EXPIRES);
    if (expired || (e->ticket == asker->ticket && e->key_hash == asker->key_hash)) {
      *link = e->next;
      table->count--;
      free(e);
      continue;
    }
    if (entry_blocks(e, asker)) {
      exclusive += e->exclusive;
      shared |= !e->exclusive;
    }
    link = &e->next;
  }
  return exclusive + shared;
}

struct latch_reply latches_serve(struct latches *table, const struct peer_request *req,
                                 uint64_t now_ms) {
  const enum latch_op op = req->latch.op;
  if (op == LATCH_NONE) return (struct latch_reply){0};
  struct latch_entry asker = {.key_hash = request_hash(req),
                              .ticket = req->latch.ticket,
                              .since = op == LATCH_WAIT ? req->latch.since : UINT64_MAX,
                              .expires_ms = now_ms + LATCH_LEASE_MS,
                              .exclusive = req->latch.exclusive};
  struct latch_entry **chain = &table->chains[asker.key_hash % LATCHES_CHAINS];
  pthread_mutex_lock(&table->mutex);
  const struct latch_reply reply = {.ahead = chain_walk(table, chain, &asker, now_ms),
                                    .released_hlc = table->released_hlc};
  if (op == LATCH_RELEASE && req->ver.hlc <= VERSION_HLC_MAX)
    table->released_hlc = MAX(table->released_hlc, req->ver.hlc);
  asker.granted = op == LATCH_RENEW || reply.ahead == 0;
  asker.next = *chain;
  const bool stays = op == LATCH_WAIT || (op != LATCH_RELEASE && asker.granted);
  struct latch_entry *e = stays && table->count < LATCHES_MAX ? malloc(sizeof *e) : nullptr;
  if (e) {
    *e = asker;
    *chain = e;
    table->count++;
  }
  pthread_mutex_unlock(&table->mutex);
  return reply;
}

void latches_clear(struct latches *table) {
  for (unsigned i = 0; i < LATCHES_CHAINS; i++)
    for (struct latch_entry *e; (e = table->chains[i]); free(e)) table->chains[i] = e->next;
  table->count = 0;
  table->released_hlc = 0;
}
