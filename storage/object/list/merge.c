/* merge.c: see merge.h. */
#include "storage/object/list/merge.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/origin.h"

#define LIST_PAGE_SLACK 16 /* more than a drive's fair share of a page */

void list_merge_drop(struct list_merge *m) {
  assert(m->holds > 0);
  if (--m->holds == 0) m->idle(m);
}

void list_merge_stop(struct list_merge *m) {
  env_timer_stop(m->o->env, &m->patience);
  for (unsigned i = 0; i < m->stream_count; i++)
    if (m->streams[i].pending) list_stream_fail(&m->streams[i]);
}

void list_merge_close(struct list_merge *m) {
  for (unsigned i = 0; i < m->stream_count; i++) list_stream_release(&m->streams[i]);
  free(m->streams);
  free(m->replies);
  placement_free(m->placement);
}

bool list_merge_covered(struct list_merge *m) {
  bool have[MAP_DRIVES_MAX] = {0};
  unsigned failed = 0;
  for (unsigned i = 0; i < m->stream_count; i++) {
    bool ok = m->streams[i].state != LIST_STREAM_FAILED;
    have[m->streams[i].peer->drive] = ok;
    failed += !ok;
  }
  if (failed == m->failed_count) return true;
  m->failed_count = failed;
  return placement_covered(m->placement, m->pool, have, m->r);
}

bool list_merge_waits(struct list_merge *m) {
  bool waits = false;
  for (unsigned i = 0; i < m->stream_count; i++) {
    struct list_stream *s = &m->streams[i];
    if (s->state == LIST_STREAM_EMPTY) {
      m->holds++;
      list_stream_ask(s);
    }
    waits = waits || s->state == LIST_STREAM_ASKING;
  }
  if (waits && !m->patience.armed) env_timer_start(m->o->env, &m->patience, LIST_PATIENCE_MS);
  if (!waits) env_timer_stop(m->o->env, &m->patience);
  return waits;
}

bool list_merge_smallest(struct list_merge *m) {
  const struct list_stream *least = nullptr;
  for (unsigned i = 0; i < m->stream_count; i++) {
    const struct list_stream *s = &m->streams[i];
    if (s->state != LIST_STREAM_ENTRY) continue;
    if (!least || slice_cmp(s->entry.key, least->entry.key) < 0) least = s;
  }
  if (!least) return false;
  m->key = slice_copy(m->key_bytes, least->entry.key);
  return true;
}

void list_reply_row(const struct peer_list_row *from, struct peer_rows *rows) {
  if (from->kind == ROW_KILLED) {
    struct peer_killed killed = {from->op_id, from->keep, from->chosen};
    peer_killed_put(rows->killed_room + rows->killed.len, &killed);
    rows->killed.len += PEER_KILLED_BYTES;
    rows->killed_count++;
    return;
  }
  struct peer_row *to = &rows->rows[rows->count++];
  to->bytes = (struct slice){0};
  to->chosen = from->chosen;
  to->doubted = from->doubted;
  to->chunk_state = 0;
  to->row = (struct row){.ver = from->ver,
                         .kind = from->kind,
                         .keep = from->keep,
                         .marker = from->marker,
                         .rule = from->rule,
                         .holders = from->holders,
                         .op_id = from->op_id,
                         .size = from->size,
                         .compressed_len = from->compressed_len,
                         .mtime_ms = from->mtime_ms,
                         .etag = from->etag,
                         .attr_count = from->attrs.len > 0,
                         .attrs_raw = from->attrs};
}

bool list_reply_begin(const struct list_stream *s, struct slice key, struct peer_rows *rows) {
  bool here = list_is_at_key(s, key);
  rows->promised = rows->floor = (struct version){0};
  rows->rows = rows->rows_room;
  rows->count = rows->killed_count = 0;
  rows->more = rows->thinned = false;
  rows->killed = slice_of(rows->killed_room, 0);
  return s->state != LIST_STREAM_FAILED && !(here && s->entry.corrupt);
}

/* Streams that are still silent are given up if the page can do without them. */
static void list_impatient(struct env_timer *timer) {
  struct list_merge *m = container_of(timer, struct list_merge, patience);
  bool have[MAP_DRIVES_MAX] = {0};
  for (unsigned i = 0; i < m->stream_count; i++) {
    enum list_stream_state state = m->streams[i].state;
    have[m->streams[i].peer->drive] = state != LIST_STREAM_FAILED && state != LIST_STREAM_ASKING;
  }
  if (!placement_covered(m->placement, m->pool, have, m->r)) return;
  for (unsigned i = 0; i < m->stream_count; i++)
    if (m->streams[i].state == LIST_STREAM_ASKING) list_stream_fail(&m->streams[i]);
  m->changed(m);
}

static void list_stream_changed(struct list_stream *s) {
  struct list_merge *m = s->owner;
  m->changed(m);
  list_merge_drop(m);
}

/* Leaves out drives that are known to be silent, which would cost every list LIST_PATIENCE_MS. */
static void list_leave_out(struct list_merge *m) {
  bool have[MAP_DRIVES_MAX] = {0};
  for (unsigned i = 0; i < m->stream_count; i++) {
    const struct peer *peer = m->streams[i].peer;
    have[peer->drive] = peer->up && !peer->suspect && (!m->is_frozen || m->frozen[peer->drive]);
  }
  for (unsigned i = 0; m->is_frozen && i < m->stream_count; i++)
    if (!m->frozen[m->streams[i].peer->drive]) list_stream_fail(&m->streams[i]);
  if (!placement_covered(m->placement, m->pool, have, m->r)) return;
  for (unsigned i = 0; i < m->stream_count; i++)
    if (!have[m->streams[i].peer->drive]) list_stream_fail(&m->streams[i]);
}

/* Opens the streams where the page begins, or none if no key can follow. */
static void list_begin(struct list_merge *m, const struct list_merge_args *args) {
  uint8_t at[KEY_BYTES_MAX];
  struct slice start = args->from;
  bool after = args->from.len > 0 && !args->at_from;
  struct slice common = key_common_prefix(args->from, m->query.prefix, m->query.delimiter);
  if (common.len && common.len == args->from.len && after) {
    if (!key_after_prefix(args->from, at, &start.len)) return;
    start.data = at;
    after = false;
  }
  if (slice_cmp(start, m->query.prefix) < 0) {
    start = m->query.prefix;
    after = false;
  }
  const struct pool_holders *pool = &m->o->holders[m->pool];
  for (unsigned i = 0; i < pool->count; i++) {
    struct list_stream *s = &m->streams[i];
    list_stream_init(s, m->o, m->o->peers[pool->drives[i]], &m->query, start, after,
                     list_stream_changed);
    s->owner = m;
    m->stream_of[pool->drives[i]] = (int)i;
  }
  m->stream_count = pool->count;
  list_leave_out(m);
}

int list_merge_open(struct list_merge *m, struct object_layer *o,
                    const struct list_merge_args *args) {
  if (args->limit == 0 || args->limit > LIST_LIMIT_MAX || args->prefix.len > KEY_BYTES_MAX ||
      args->delimiter.len > KEY_BYTES_MAX || args->from.len > KEY_BYTES_MAX)
    return ERR_INVALID;
  const struct map_pool *pool = &o->map->pools[args->bucket->pool];
  m->o = o;
  m->map = o->map;
  m->placement = placement_hold(o->placement);
  m->pool = args->bucket->pool;
  m->r = pool->r;
  m->is_frozen = args->frozen;
  if (args->frozen) memcpy(m->frozen, args->frozen, sizeof m->frozen);
  m->holds = 1;
  /* With every drive up, a pool is covered unless its slots are changing. */
  if (m->placement->moves[m->pool] || !placement_is_open(m->placement, m->pool))
    m->failed_count = UINT32_MAX;
  m->patience.fire = list_impatient;
  m->query = (struct list_query){.pool = m->pool,
                                 .bucket = args->bucket->uuid,
                                 .prefix = slice_copy(m->prefix, args->prefix),
                                 .delimiter = slice_copy(m->delimiter, args->delimiter),
                                 .versions = args->versions,
                                 .with_attrs = args->with_attrs};
  unsigned share = (args->limit + 1) * pool->n / o->holders[m->pool].count + LIST_PAGE_SLACK;
  m->query.no_client = origin_is_background();
  m->query.page_entries = MIN(share, PEER_LIST_ENTRIES_MAX);
  m->streams = calloc(o->holders[m->pool].count, sizeof *m->streams);
  m->replies = malloc(sizeof *m->replies); /* untouched pages cost nothing */
  if (!m->streams || !m->replies) return -ENOMEM;
  memset(m->replies->replied, 0, sizeof m->replies->replied);
  m->replies->under = (struct version){0};
  m->replies->probe_count = 0;
  m->replies->settled_mark = (struct id128){{0}};
  m->replies->witness = nullptr;
  m->replies->by_op = args->versions; /* read place by place */
  list_begin(m, args);
  return 0;
}
