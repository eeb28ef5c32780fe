/* rejoin.c: serves INSTALL and MAINTAIN, by which a host steers the maintenance of its drive. Most
 * of that is the return of a drive which has lost something (docs/internals/repair.md):
 *
 *   VOTES -> a host remembers a later transaction -> LOST -> wipe -> SYNCING -> join -> VOTES
 *
 * A LOST drive keeps all that it has until its peers have proven that they can replace it. */
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

int drive_install(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct drive_incarnation *inc = &d->batch.incarnation;
  d->batch.dirty = true;
  if (req->epoch == 0) {
    reply->install.opened = ++inc->epoch;
    return 0;
  }
  uint32_t epoch = (uint32_t)req->epoch, tranche = epoch_tranche(req->epoch);
  if (epoch <= inc->epoch && !MUTANT(NO_EPOCH)) inc->epoch_low = MAX(inc->epoch_low, epoch);
  if (!MUTANT(NO_TRANCHE)) inc->tranches.low = MAX(inc->tranches.low, tranche);
  reply->install.intact = inc->tranches.joined < tranche || MUTANT(CLONE_OF_LOST);
  reply->install.highest = d->batch.counters.highest;
  return 0;
}

/* ---- MAINTAIN ---- */

static int chunks_set_aside(struct drive *d, enum store_table table) {
  struct index_key k = {0};
  struct slice v;
  int err;
  while ((err = keys_seek(d->batch.txn, table, &k, &v)) == 0) {
    err = batch_put(d, STORE_ASIDE, index_key_slice(&k), (struct slice){0});
    if (err < 0) return err;
    k.bytes[k.len++] = 0;
  }
  return err == ERR_NOT_FOUND ? 0 : err;
}

/* Old rows must go, because their tombstones may have been purged. The chunks stay. */
static int rejoin_wipe(struct drive *d) {
  static const enum store_table tables[] = {STORE_ROWS,  STORE_UNDECIDED, STORE_PROMISED,
                                            STORE_HEAL,  STORE_DROP,      STORE_TRASH,
                                            STORE_PURGE, STORE_ALIAS};
  struct drive_batch *b = &d->batch;
  int err = 0;
  if (b->incarnation.vote_state != VOTE_STATE_LOST) return 0;
  b->incarnation.vote_state = VOTE_STATE_SYNCING;
  b->dirty = b->tallied = b->counters_changed = true;
  if (MUTANT(SYNC_KEEPS_ROWS)) return 0;
  b->counters.rows = 0;
  for (size_t i = 0; i < ARRAY_LEN(tables) && err == 0; i++)
    err = d->store->ops->clear(b->txn, tables[i]);
  if (err == 0) err = usage_forget(d);
  if (err == 0) err = batch_del(d, STORE_SYS, SLICE_LIT(SYS_SALVAGED));
  if (err == 0) err = chunks_set_aside(d, STORE_BLOB);
  if (err == 0) err = chunks_set_aside(d, STORE_INLINE);
  heal_tallies_free(d);
  for (unsigned i = 0; i < partition_count; i++) tickets_end(d, i);
  return err < 0 ? batch_break(d, err) : 0;
}

/* Makes the drive a voter of its slots. The floor replaces every promise that their earlier holder
 * may have given. */
static int votes_begin(struct drive *d, const struct peer_request *req, unsigned scrub_flags) {
  struct drive_tranches *tranches = &d->batch.incarnation.tranches;
  struct version joined = req->maintain.vote.floor;
  struct slice v;
  tranches->arrived = MAX(tranches->arrived, epoch_tranche(req->epoch));
  if (!MUTANT(NO_TRANCHE)) tranches->low = MAX(tranches->low, tranches->arrived);
  if (store_get(d->batch.txn, STORE_SYS, SLICE_LIT(SYS_JOINED), &v) == 0) {
    struct byte_reader r = byte_reader_of(v);
    struct version earlier = get_version(&r);
    version_raise(&joined, &earlier);
  }
  struct id128 value = version_as_id(&joined);
  int err = MUTANT(SYNC_WITHOUT_FLOOR) ? 0 : floor_raise(d, &req->maintain.vote.floor);
  if (err == 0)
    err = batch_put(d, STORE_SYS, SLICE_LIT(SYS_JOINED), slice_of(&value, sizeof value));
  if (err == 0) err = journal_drop(d, nullptr); /* Migrations have skipped these slots. */
  if (err == 0 && scrub_flags) err = scrub_start(d, SCRUB_RUNS | SCRUB_HURRIES | scrub_flags);
  return err < 0 ? batch_break(d, err) : 0;
}

static int rejoin_finish(struct drive *d, const struct peer_request *req) {
  if (d->batch.incarnation.vote_state != VOTE_STATE_SYNCING) return ERR_NO_VOTE;
  d->batch.incarnation.vote_state = VOTE_STATE_VOTING;
  d->batch.incarnation.tranches.joined = epoch_tranche(req->epoch);
  return votes_begin(d, req, SCRUB_CHUNKS | SCRUB_OWED);
}

/* The rows of a restored drive may be the last ones, and a rejoin would wipe them. */
static int rejoin_write_off(struct drive *d) {
  const unsigned vote_state = d->batch.incarnation.vote_state;
  if (vote_state == VOTE_STATE_LOST && d->batch.counters.rows) return ERR_CONFLICT;
  atomic_store(&d->written_off, vote_state != VOTE_STATE_VOTING);
  return 0;
}

int drive_maintain(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct drive_incarnation *inc = &d->batch.incarnation;
  switch (req->maintain.op) {
    case MAINTAIN_LEVEL:
      return 0;
    case MAINTAIN_GC:
      if (inc->vote_state != VOTE_STATE_VOTING) return ERR_NO_VOTE;
      return gc_step(d, req->maintain.keeps_chunks, &reply->maintain);
    case MAINTAIN_WIPE:
      return rejoin_wipe(d);
    case MAINTAIN_JOIN:
      return rejoin_finish(d, req);
    case MAINTAIN_WRITE_OFF:
      return rejoin_write_off(d);
    case MAINTAIN_ARRIVE:
      if (inc->vote_state != VOTE_STATE_VOTING) return ERR_NO_VOTE;
      return votes_begin(d, req, req->maintain.vote.owes_compare ? SCRUB_OWED : 0);
    case MAINTAIN_EVICTED:
      inc->tranches.evicted = MAX(inc->tranches.evicted, epoch_tranche(req->epoch));
      d->batch.dirty = true;
      return 0;
    case MAINTAIN_SCRUB_START:
      return scrub_start(d, SCRUB_RUNS | (req->maintain.scrub_flags &
                                          (SCRUB_CHUNKS | SCRUB_HURRIES | SCRUB_OWED)));
    case MAINTAIN_SCRUB_NOTE:
      return scrub_advance(d, req);
    case MAINTAIN_BANDWIDTH:
      atomic_store(d->bandwidth, req->maintain.bytes_per_second);
      if (d->bandwidth_changed) d->bandwidth_changed(d->bandwidth);
      return 0;
    default:
      return ERR_INVALID;
  }
}
