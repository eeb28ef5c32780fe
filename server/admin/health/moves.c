/* moves.c: says how far the slots are on their way, and what they wait for.
 *
 * The reasons mirror the rules of storage/maintain/rebalance/rebalance.c. The mover may run on
 * another host, so they are read off the layout and a poll. */
#include "server/admin/health/moves.h"

#include "server/admin/health/usage.h"
#include "server/admin/health/work.h"
#include "storage/await/layout.h"
#include "storage/protocol/layout.h"
#include "storage/protocol/slots.h"

#define APPLY_AGAIN "`kofn cluster show | kofn cluster apply -`"

static void count_partition(struct moves *m, unsigned pool, unsigned part) {
  const struct map_pool *mp = &m->map->pools[pool];
  const struct slot_move *move = placement_move(m->p, pool, part);
  const uint16_t *slots = placement_slots(m->p, pool, part),
                 *target = m->p->target[pool] ? m->p->target[pool] + (size_t)part * mp->n : slots;
  unsigned votes = 0, written_off = 0;
  for (unsigned s = 0; s < mp->n; s++) {
    votes += state_poll_votes(m->c, slots[s]);
    written_off += state_poll_written_off(m->c, slots[s]);
  }
  for (unsigned s = 0; s < mp->n; s++) {
    struct moving_drive *from = &m->drives[slots[s]], *to = &m->drives[target[s]];
    bool destroyed = m->p->drives[slots[s]].status == PLACED_DESTROYED;
    unsigned needed = destroyed ? mp->r : m->c->o->map->pools[pool].q;
    from->slots += pool != MAP_POOL_SYSTEM;
    to->target += pool != MAP_POOL_SYSTEM;
    to->kept++;
    m->abandons = m->abandons || (from != to && m->p->drives[slots[s]].status == PLACED_OUT);
    to->will_get += from != to;
    m->waiting_in[pool] += from != to;
    from->stuck += !state_of(m->c, slots[s]) && votes < needed && votes + written_off < mp->n &&
                   (from != to || mp->drive_count > mp->n);
  }
  if (!move) return;
  m->running++;
  m->running_in[pool]++;
  slots_foreach(s, placement_filling(m->p, pool, part)) {
    m->drives[slots[s]].gets += m->p->resize != RESIZE_DROP || m->p->drives[slots[s]].arriving;
  }
}

static void count_queued(struct moves *m, const struct heal_tally *t) {
  m->chunks += t->count;
  usage_add(&m->queued[t->pool], &(struct usage){t->count, .blobs = t->has_data ? t->count : 0});
  usage_add(&m->sized[t->pool], &(struct usage){.bytes = t->bytes, .blobs = t->sized});
}

void admin_moves_count(struct moves *m, const struct state_poll *c) {
  *m = (struct moves){c, c->map, c->placement};
  const struct key_place place = layout_place(c->o);
  unsigned votes = 0;
  for (unsigned s = 0; s < place.n; s++) votes += state_poll_votes(c, place.peers[s]->drive);
  m->frozen = votes < place.w;
  layout_drives_used(m->p, m->used);
  for (unsigned pool = 0; pool < m->p->pool_count; pool++)
    for (unsigned part = 0; !pool_is_removed(m->map, pool) && part < partition_count; part++)
      count_partition(m, pool, part);
  for (unsigned d = 0; d < m->map->drive_count; d++) {
    if (m->p->drives[d].arriving) m->arriving += m->drives[d].gets;
    struct byte_reader r = byte_reader_of(c->drives[d].state.tallies);
    for (struct heal_tally t; state_poll_votes(c, d) && heal_tally_next(&r, &t);) {
      const struct slot_move *move = placement_move(m->p, t.pool, t.partition);
      const int slot = placement_slot_of(m->p, t.pool, t.partition, d);
      bool brings = move && slot >= 0 &&
                    (placement_filling(m->p, t.pool, t.partition) & t.missing) >> slot & 1;
      if (brings) count_queued(m, &t);
      if (t.aside && (brings ? m->p->drives[move->former].status != PLACED_DESTROYED
                             : !m->running && m->abandons))
        m->drives[d].aside += t.count;
    }
  }
}

/* Returns why a drive holds up the moves until something else happens, or NULL. */
static const char *obstacle_of(const struct moves *m, unsigned d) {
  const struct moving_drive *md = &m->drives[d];
  const struct peer_state *s = state_of(m->c, d);
  const bool kept = m->p->drives[d].status == PLACED_IN;
  const bool changes_n = m->p->copies && !m->running && !m->map->drives[d].removed;
  if (changes_n && !s && !(m->used[d] && kept))
    return "does not answer, and the system pool may need it for a copy of the metadata";
  if (changes_n && s && m->p->copies > m->p->n[MAP_POOL_SYSTEM] && (s->full || s->index_full))
    return "is full";
  if (!m->used[d]) return nullptr;
  if (!s && md->gets)
    return "does not answer, and has not received its data yet; bring it back, or see `kofn "
           "status`";
  if (!s && !md->slots && md->will_get)
    return "has not joined; start its host with the new configuration file";
  if (!s) return kept ? "does not answer, and no more data moves without it" : nullptr;
  if ((md->gets || md->will_get) && (s->full || s->index_full)) return "is full";
  return md->aside ? "cannot rebuild some chunks; `kofn heal list` says why" : nullptr;
}

static json_t *waits_json(const struct worker *w, const struct moves *m) {
  json_t *list = json_array();
  if (!layout_slots_left(m->p)) return list;
  if (w->maintenance && runner_bandwidth(w->maintenance) == 0)
    json_array_append_new(list,
                          json_string("moves are paused until you run `kofn heal bandwidth auto`"));
  for (unsigned d = 0; d < m->map->drive_count; d++) {
    const char *words = obstacle_of(m, d), *name = m->map->drives[d].name;
    if (!words && m->drives[d].stuck && !m->running) words = "has data that cannot move";
    if (words) json_array_append_new(list, admin_words("drive %s %s", name, words));
  }
  return list;
}

static json_t *warning_of(const struct moves *m, unsigned d) {
  const char *name = m->map->drives[d].name;
  const struct moving_drive *md = &m->drives[d];
  const bool destroyed = m->p->drives[d].status == PLACED_DESTROYED;
  if (m->frozen && (md->stuck || (destroyed && m->used[d] && !state_of(m->c, d))))
    return admin_words(
        "the data of %s cannot move, because too few of the drives that store the cluster layout "
        "answer; bring drives back, or see `kofn drive replace %s`",
        name, name);
  if (md->stuck && destroyed)
    return admin_words(
        "some data of %s cannot move until the other offline drives are back or declared destroyed "
        "too",
        name);
  /* Most outages end by themselves, so the command that gives up data is not named at once. */
  if (md->stuck && m->p->drives[d].status == PLACED_IN)
    return admin_words(
        "some data of %s could not be rebuilt on other drives while so many are offline; bring "
        "drives back",
        name);
  if (md->stuck)
    return admin_words(
        "some data of %s cannot move by itself, because too few other drives answer; bring drives "
        "back, or see `kofn drive destroyed %s`",
        name, name);
  if (m->p->copies) return nullptr; /* The system pool gets its target when it has its N. */
  if (md->kept && m->map->drives[d].removed)
    return admin_words("%s is removed, but no move is planned for it; run " APPLY_AGAIN, name);
  if (md->kept && m->p->drives[d].status != PLACED_IN)
    return admin_words(
        "no other drive can take some of the data of %s; add one, or see `kofn drive replace %s`",
        name, name);
  if (!m->used[d] && !m->map->drives[d].removed && state_of(m->c, d))
    return admin_words("%s holds no data; " APPLY_AGAIN " rebalances data onto it", name);
  return nullptr;
}

json_t *admin_moves_json(const struct worker *w, const struct moves *m) {
  json_t *warnings = json_array();
  unsigned receivers = 0;
  for (unsigned d = 0; d < m->map->drive_count; d++) {
    json_t *warning = warning_of(m, d);
    if (warning) json_array_append_new(warnings, warning);
    receivers += m->drives[d].gets || m->drives[d].will_get;
  }
  const unsigned copies = m->p->n[MAP_POOL_SYSTEM], due = cluster_map_copies_due(m->map);
  if (!m->p->copies && copies < due)
    json_array_append_new(warnings, admin_words("bucket and user metadata has %u of the %u copies "
                                                "that the pools require; run " APPLY_AGAIN,
                                                copies, due));
  /* The count changes when the tranche is over. */
  const unsigned whole = copies - (m->p->resize == RESIZE_GAIN);
  return json_pack("{s:i, s:i, s:I, s:I, s:i, s:i, s:i, s:i, s:I, s:o, s:o, s:o}", "copies",
                   (int)whole, "copies_target", (int)(m->p->copies ? m->p->copies : copies),
                   "layout", (json_int_t)m->p->number, "wave", (json_int_t)m->p->tranche,
                   "slots_left", (int)layout_slots_left(m->p), "slots_moving", (int)m->running,
                   "slots_without_vote", (int)m->arriving, "drives_receiving", (int)receivers,
                   "chunks_left", (json_int_t)m->chunks, "waits", waits_json(w, m), "warnings",
                   warnings, "stranded", admin_stranded(m->c));
}

/* Returns what so many average slots of a pool hold. */
static struct heal_amount slots_amount(const struct space *space, unsigned pool, unsigned slots) {
  const struct usage *used = &space->pools[pool].used;
  return (struct heal_amount){MAX(used->objects, used->blobs) * slots / partition_count,
                              .bytes = usage_stored_bytes(used) / partition_count * slots};
}

/* Returns what the queues hold for the running tranche. Unknown sizes count as the average. */
static struct usage queued_usage(const struct moves *m, const struct space *space, unsigned pool) {
  const struct usage *used = &space->pools[pool].used, *sized = &m->sized[pool];
  struct usage u = m->queued[pool];
  const uint64_t unsized = u.blobs - MIN(u.blobs, sized->blobs);
  u.bytes = sized->bytes + usage_stored_bytes(used) / MAX(used->blobs, 1u) * unsized;
  return u;
}

double admin_moves_undone(const struct moves *m, const struct space *space) {
  double all = 0, left = 0;
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < m->map->pool_count; pool++) {
    const struct usage queued = queued_usage(m, space, pool);
    all += m->running_in[pool] * weight_per_slot(m->c->o, pool, &space->pools[pool].used);
    left += partition_count * weight_per_slot(m->c->o, pool, &queued);
  }
  /* The queues say what is left only once the tranche has its rows. */
  return m->arriving || all <= left ? 1 : left / all;
}

/* The running tranche ends with its slowest host. All receivers share the rest. */
static uint64_t moves_seconds(const struct moves *m, const struct health *health,
                              const struct space *space) {
  const uint64_t running = m->chunks && !m->arriving ? admin_heal_seconds(health) : 0;
  struct heal_amount rest = {0};
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < m->map->pool_count; pool++) {
    const unsigned slots = m->waiting_in[pool] + (m->arriving ? m->running_in[pool] : 0);
    const struct heal_amount later = slots_amount(space, pool, slots);
    const struct usage queued =
        running || m->arriving ? (struct usage){0} : queued_usage(m, space, pool);
    rest.entries += later.entries + queued.objects;
    rest.bytes += later.bytes + queued.bytes;
  }
  if (!rest.entries && !rest.bytes) return running;
  const uint64_t seconds = admin_rebuild_seconds(health, rest);
  return seconds ? running + seconds : 0;
}

void admin_moves_estimate(const struct moves *m, const struct health *health,
                          const struct space *space, json_t *out) {
  const double undone = admin_moves_undone(m, space);
  double bytes = 0;
  for (unsigned pool = MAP_POOL_SYSTEM + 1; pool < m->map->pool_count; pool++) {
    const double slots = m->waiting_in[pool] + m->running_in[pool] * undone;
    bytes += slots * weight_per_slot(m->c->o, pool, &space->pools[pool].used);
  }
  const uint64_t seconds = moves_seconds(m, health, space);
  const bool timed =
      space->all.counted && seconds && !json_array_size(json_object_get(out, "waits"));
  json_object_set_new(out, "bytes_left", count_or_null(space->all.counted, (uint64_t)bytes));
  json_object_set_new(out, "seconds_left", count_or_null(timed, seconds));
}
