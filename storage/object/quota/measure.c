/* measure.c: see measure.h. It takes the buckets in groups of one pool, one group after the
 * other. */
#include "storage/object/quota/measure.h"

#include <errno.h>
#include <stdlib.h>

#include "storage/protocol/slots.h"

/* A silent drive is suspect by then, and the next round leaves it out. */
#define POLL_MS (OBJECT_SUSPECT_MS + 200)
#define GROUP_TRIES 2

struct poll_drive {
  struct peer_call call;
  struct poll *poll;
  bool asked, pending, heard;
  uint8_t flags;
  struct byte_reader tallies;
  uint8_t *partitions; /* in the round that adds; they lie behind the poll's drives */
};

/* One round. It may outlive its measure, for a local drive that hangs keeps its call. */
struct poll {
  struct object_layer *o;
  struct measure *measure; /* NULL once it is closed */
  unsigned pending, drive_count;
  struct id128 uuids[USAGE_BUCKETS_MAX];
  struct poll_drive drives[];
};

struct measure {
  struct object_layer *o;
  void (*cb)(void *arg);
  void *arg;
  struct env_timer timer; /* its `fire` is the next step */
  struct poll *poll;
  struct {
    unsigned first, count, pool, tries;
    uint32_t layout;
    bool exact;
  } group;
  unsigned count;
  struct measured *sorted[] _counted_by_(count);
};

/* ---- a round ---- */

static void poll_free(struct poll *p) {
  for (unsigned d = 0; d < p->drive_count; d++) peer_call_release(&p->drives[d].call);
  p->o->running--;
  free(p);
}

static void poll_close(struct poll *p) {
  if (!p) return;
  p->measure = nullptr;
  for (unsigned d = 0; d < p->drive_count; d++)
    if (p->drives[d].pending) peer_cancel(&p->drives[d].call);
  if (!p->pending) poll_free(p);
}

static void poll_heard(struct peer_call *call) {
  struct poll_drive *d = container_of(call, struct poll_drive, call);
  struct poll *p = d->poll;
  struct measure *m = p->measure;
  d->pending = false;
  p->pending--;
  if (!m) {
    if (!p->pending) poll_free(p);
    return;
  }
  if (!p->pending) env_timer_start(m->o->env, &m->timer, 0);
  if (call->reply.err < 0 || !call->reply.body) return;
  struct byte_reader r = byte_reader_of(slice_of(call->reply.body, call->reply.body_len));
  d->flags = get_u8(&r);
  for (unsigned i = 0; i < m->group.count; i++) {
    struct measured *b = m->sorted[m->group.first + i];
    struct peer_usage u = peer_usage_get(&r);
    usage_add(&b->used, &u.counted);
    usage_add(&b->undecided, &u.undecided);
    b->changing = b->changing || u.changing;
  }
  for (unsigned i = 0; d->flags & USAGE_SAVES && i < m->group.count; i++)
    m->sorted[m->group.first + i]->used.saved += get_u64(&r);
  d->heard = !r.failed;
  d->tallies = r;
}

static struct poll *poll_new(struct measure *m, size_t partitions) {
  unsigned drives = m->o->map->drive_count;
  struct poll *p = calloc(1, sizeof *p + drives * (sizeof *p->drives + partitions));
  if (!p) return nullptr;
  *p = (struct poll){.o = m->o, .measure = m, .drive_count = drives};
  for (unsigned i = 0; i < m->group.count; i++) p->uuids[i] = m->sorted[m->group.first + i]->uuid;
  for (unsigned d = 0; d < drives; d++)
    p->drives[d].partitions =
        memset((uint8_t *)(p->drives + drives) + d * partitions, WORK_NO_SLOT, partitions);
  m->o->running++;
  return p;
}

static void poll_send(struct measure *m, bool adds, void (*next)(struct env_timer *)) {
  struct poll *p = m->poll;
  for (unsigned i = 0; p && i < p->drive_count; i++) {
    struct poll_drive *d = &p->drives[i];
    if (!d->asked) continue;
    d->poll = p;
    d->pending = true;
    p->pending++;
    d->call.done = poll_heard;
    d->call.req = (struct peer_request){
        .verb = PEER_WORK,

        .pool = (uint8_t)m->group.pool,
        .epoch = object_layer_epoch(m->o, m->o->peers[i]),
        .timeout_ms = m->o->peer_timeout_ms,
        .work = {.list = WORK_USAGE,
                 .limit = m->group.count,
                 .buckets = slice_of(p->uuids, m->group.count * sizeof *p->uuids),
                 .slots = slice_of(d->partitions, adds ? partition_count : 0)},
    };
    peer_send(m->o->peers[i], &d->call);
  }
  m->timer.fire = next;
  env_timer_start(m->o->env, &m->timer, p && p->pending ? POLL_MS : 0);
}

/* ---- which drive speaks for a partition ---- */

/* Reads a drive's tallies up to the end of a partition, and adds what each slot lacks. */
static void tallies_read(struct byte_reader *r, unsigned pool, unsigned partition,
                         uint64_t lacks[MAP_SLOTS_MAX]) {
  struct byte_reader next = *r;
  struct heal_tally t;
  for (; heal_tally_next(&next, &t) && t.partition <= partition; *r = next) {
    if (t.partition != partition || t.pool != pool) continue;
    slots_foreach(slot, t.missing & slots_all(MAP_SLOTS_MAX)) lacks[slot] += t.count;
  }
}

/* Enters the partition into the second round. Returns false if no drive can speak for it. */
static bool partition_assign(struct measure *m, struct poll *first, unsigned partition) {
  const struct placement *p = m->o->placement;
  const unsigned pool = m->group.pool;
  const uint16_t *drives = placement_slots(p, pool, partition);
  uint64_t lacks[MAP_SLOTS_MAX] = {0};
  uint32_t heard = 0;
  int best = -1;
  slots_foreach(slot, slots_all(p->n[pool]) & ~placement_arriving(p, pool, partition)) {
    struct poll_drive *d = &first->drives[drives[slot]];
    if (!d->heard) continue;
    heard |= 1u << slot;
    lacks[slot] += (d->flags & USAGE_DOUBTFUL) != 0;
    tallies_read(&d->tallies, pool, partition, lacks);
  }
  slots_foreach(slot, heard) {
    if (first->drives[drives[slot]].flags & USAGE_COUNTING) continue;
    if (best < 0 || lacks[slot] < lacks[best]) best = (int)slot;
  }
  if (best < 0 || slots_count(heard) < m->o->map->pools[pool].r) return false;
  m->group.exact = m->group.exact && lacks[best] == 0;
  m->poll->drives[drives[best]].asked = true;
  m->poll->drives[drives[best]].partitions[partition] = (uint8_t)best;
  return true;
}

/* ---- a group ---- */

static void group_begin(struct env_timer *t);

static void group_end(struct measure *m, bool known) {
  poll_close(TAKE(m->poll));
  for (unsigned i = 0; i < m->group.count; i++) {
    struct measured *b = m->sorted[m->group.first + i];
    b->known = known;
    b->exact = known && m->group.exact;
  }
  if (known || ++m->group.tries == GROUP_TRIES) {
    m->group.first += m->group.count;
    m->group.tries = 0;
  }
  m->timer.fire = group_begin;
  env_timer_start(m->o->env, &m->timer, 0);
}

static void group_added(struct env_timer *t) {
  struct measure *m = container_of(t, struct measure, timer);
  bool known = m->group.layout == m->o->placement->number;
  for (unsigned i = 0; i < m->poll->drive_count; i++) {
    const struct poll_drive *d = &m->poll->drives[i];
    if (d->asked && (!d->heard || (d->flags & USAGE_COUNTING))) known = false;
  }
  group_end(m, known);
}

static void group_surveyed(struct env_timer *t) {
  struct measure *m = container_of(t, struct measure, timer);
  struct poll *first = m->poll;
  m->poll = poll_new(m, partition_count);
  bool covered = first && m->poll && m->group.layout == m->o->placement->number;
  for (unsigned i = 0; covered && i < partition_count; i++) covered = partition_assign(m, first, i);
  poll_close(first);
  if (covered)
    poll_send(m, true, group_added);
  else
    group_end(m, false);
}

static void group_begin(struct env_timer *t) {
  struct measure *m = container_of(t, struct measure, timer);
  struct object_layer *o = m->o;
  if (m->group.first == m->count) {
    o->running--;
    m->cb(m->arg);
    free(m);
    return;
  }
  struct measured **b = m->sorted + m->group.first;
  unsigned most = MIN(m->count - m->group.first, (unsigned)USAGE_BUCKETS_MAX), count = 0;
  unsigned pool = b[0]->pool;
  for (; count < most && b[count]->pool == pool; count++)
    *b[count] = (struct measured){.uuid = b[count]->uuid, .pool = pool};
  m->group.count = count;
  m->group.pool = pool;
  m->group.layout = o->placement->number;
  m->group.exact = true;
  if (pool < o->map->pool_count) m->poll = poll_new(m, 0);
  for (unsigned i = 0; m->poll && i < o->holders[pool].count; i++) {
    const struct peer *peer = o->peers[o->holders[pool].drives[i]];
    m->poll->drives[peer->drive].asked = (peer->up || peer->local) && !peer->suspect;
  }
  poll_send(m, false, group_surveyed);
}

static int measured_cmp(const void *left, const void *right) {
  const struct measured *a = *(struct measured *const *)left, *b = *(struct measured *const *)right;
  if (a->pool != b->pool) return a->pool < b->pool ? -1 : 1;
  return memcmp(&a->uuid, &b->uuid, sizeof a->uuid);
}

int measure_start(struct object_layer *o, struct measured *buckets, unsigned count,
                  void (*cb)(void *arg), void *arg) {
  struct measure *m = calloc(1, sizeof *m + count * sizeof(struct measured *));
  if (!m) return -ENOMEM;
  *m = (struct measure){.o = o, .cb = cb, .arg = arg, .timer.fire = group_begin, .count = count};
  for (unsigned i = 0; i < count; i++) m->sorted[i] = &buckets[i];
  qsort((void *)m->sorted, count, sizeof(struct measured *), measured_cmp);
  o->running++;
  env_timer_start(o->env, &m->timer, 0);
  return 0;
}
