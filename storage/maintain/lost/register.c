/* register.c: see register.h. */
#include "storage/maintain/lost/register.h"

#include "config/base/invariant.h"
#include "storage/await/await.h"
#include "storage/maintain/state/poll.h"
#include "storage/object/bucket/change.h"
#include "storage/object/bucket/notice.h"
#include "storage/object/bucket/push.h"
#include "storage/object/bucket_cache.h"

/* Returns false unless the register can be read, and has an active bucket. */
static _waits_ bool register_read(struct object_layer *o, const char *name,
                                  struct bucket_row *ret_row) {
  return bucket_row_read(o, name, ret_row) == 0 && ret_row->info.state == BUCKET_ACTIVE;
}

/* Writes the row if the register still has row->etag, and updates its ETag and version. */
static _waits_ int register_replace(struct object_layer *o, struct bucket_row *row) {
  INVARIANT(row->info.state == BUCKET_ACTIVE);
  const int err = bucket_row_swap(o, row, ROW_PUT);
  bucket_cache_changed(o, slice_str(row->info.name));
  if (err == 0) caches_void(o, CACHED_BUCKETS);
  return err;
}

/* ---- a lost move ---- */

static uint64_t instance_bit(unsigned instance) {
  return UINT64_C(1) << instance;
}

static unsigned instance_highest(uint64_t set) {
  return 63 - (unsigned)__builtin_clzll(set);
}

bool instances_correct(struct instances known, struct bucket_info *b) {
  const unsigned own = instance_of(&b->uuid);
  const bool copies = b->move.phase == MOVE_COPYING || b->move.phase == MOVE_PAUSED;
  const uint64_t served = known.serving | instance_bit(own), kept = served | known.filling;
  if (known.deleted || !(kept & ~known.moved)) return false;
  /* In the middle of a switch, the old instance is gone and the new one does not serve yet. */
  const unsigned living = instance_highest((served & ~known.moved ? served : kept) & ~known.moved);
  const unsigned last = MAX(instance_highest(kept | known.moved), (unsigned)b->move.instance);
  const bool cancelled = copies && (known.moved & instance_bit(b->move.instance));
  if (living < own) return false;
  if (living == own && (last == own || last == b->move.instance) && !cancelled) return false;
  known.pools[b->move.instance] = b->move.pool;
  known.pools[own] = (uint8_t)b->pool;
  const unsigned other =
      last > living ? last : instance_highest(served & (instance_bit(living) - 1));
  b->uuid = instance_uuid(&b->uuid, living);
  b->pool = known.pools[living];
  b->move = (struct bucket_move){other > living ? MOVE_CLEARING : MOVE_SWITCHED, (uint8_t)other,
                                 known.pools[other]};
  return b->pool != MAP_POOL_SYSTEM && b->move.pool != MAP_POOL_SYSTEM;
}

static void instances_note(struct instances *known, unsigned pool_count,
                           const struct peer_work *e) {
  const unsigned instance = instance_of(&e->bucket);
  uint64_t *set = e->bucket_state == BUCKET_MOVED     ? &known->moved
                  : e->bucket_state == BUCKET_FILLING ? &known->filling
                                                      : &known->serving;
  *set |= instance_bit(instance);
  known->deleted |= e->bucket_state == BUCKET_DELETED;
  if (e->pool < pool_count) known->pools[instance] = e->pool;
}

/* Returns whether every drive in use has answered. */
static _waits_ bool instances_ask(struct object_layer *o, const struct id128 *uuid,
                                  struct instances *known) {
  const unsigned drives = o->map->drive_count;
  _cleanup_free_ struct peer_call *calls = xcalloc(drives, sizeof *calls);
  unsigned unheard = 0;
  for (unsigned d = 0; d < drives; d++) {
    unheard += o->used[d];
    if (!o->used[d] || o->peers[d]->suspect) continue;
    calls[d].peer = o->peers[d];
    calls[d].req = (struct peer_request){.verb = PEER_WORK,
                                         .timeout_ms = o->peer_timeout_ms,
                                         .work = {.list = WORK_STATES,
                                                  .first_bucket = bucket_identity(uuid),
                                                  .limit = INSTANCES_MAX + 1}};
  }
  await_peers(calls, drives);
  for (struct peer_call *call = calls; call < calls + drives; call++) {
    if (!call->peer) continue;
    struct byte_reader page = byte_reader_of(reply_body(call));
    struct peer_work e;
    int more = call->reply.err;
    while (more >= 0 && (more = peer_work_next(&page, &e)) == 1)
      if (bucket_is_same(&e.bucket, uuid)) instances_note(known, o->map->pool_count, &e);
    unheard -= more == 0;
    peer_call_release(call);
  }
  return unheard == 0;
}

/* Drives hear only of what the register has said before. It is read after them, so it can be behind
 * them only if it has lost a write. */
_waits_ struct register_fault register_check_move(struct object_layer *o,
                                                  const struct bucket_info *bucket, bool repairs) {
  struct instances known = {0};
  struct bucket_row row;
  const bool all_heard = instances_ask(o, &bucket->uuid, &known);
  const bool outdated = register_read(o, bucket->name, &row) &&
                        bucket_is_same(&row.info.uuid, &bucket->uuid) &&
                        instances_correct(known, &row.info);
  if (!outdated || !repairs) return (struct register_fault){outdated};
  row.revived = row.move_queued = false;
  row.move_waits[0] = 0;
  const int err = all_heard ? register_replace(o, &row) : ERR_PEER_DOWN;
  if (err < 0) return (struct register_fault){true, err};
  /* A drive that hears of an instance's end says so in its STATE, and the mover does the rest. */
  struct bucket_row other = {.info = bucket_other_instance(&row.info), .ver = row.ver};
  other.info.state = BUCKET_MOVED;
  bucket_push(o, &other, 1, nullptr);
  return (struct register_fault){true};
}

/* ---- lost settings ---- */

/* A document is stored before a register names it, and removed only when none does. It is therefore
 * lost if it is absent and the register names it afterwards. */
_waits_ struct register_fault register_check_settings(struct object_layer *o,
                                                      const struct bucket_info *bucket,
                                                      bool forgets, const char *substitute) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  struct bucket_row row;
  const bool lost = !id128_is_zero(&bucket->settings) &&
                    await_bucket_settings_read(o, &bucket->settings, &doc) == ERR_NO_SUCH_KEY &&
                    register_read(o, bucket->name, &row) &&
                    id128_eq(&row.info.settings, &bucket->settings);
  if (!lost || !forgets) return (struct register_fault){lost};
  row.info.settings = (struct id128){{0}};
  const int err =
      substitute ? bucket_settings_store(o, slice_str(substitute), &row.info.settings) : 0;
  return (struct register_fault){true, err < 0 ? err : register_replace(o, &row)};
}
