/* walk.c: see walk.h. */
#include "storage/maintain/task/walk.h"

#include "storage/maintain/task/activity.h"

struct walk walk_of(struct local_drive *local, unsigned list, unsigned width) {
  struct peer_request req = {.verb = PEER_WORK,
                             .work = {.list = list, .limit = PEER_LIST_ENTRIES_MAX}};
  return (struct walk){local->runner, local, local->peer, req, width};
}

static _waits_ void page_read(struct walk *w) {
  struct round one = {w->runner->o, &w->read, 1};
  struct work_request *page = w->req.verb == PEER_WATCH ? &w->req.watch.page : &w->req.work;
  page->cursor = slice_of(w->cursor, w->cursor_len);
  round_send(&one, 0, w->source, &w->req);
  round_wait(&one);
  w->page = byte_reader_of(reply_body(&w->read.call));
}

static _waits_ void page_finish(struct walk *w, int err) {
  const struct slice cursor = peer_keys_cursor(&w->page);
  w->err = err == 0 && (w->page.failed || cursor.len > sizeof w->cursor) ? ERR_PROTOCOL : err;
  w->cursor_len = w->err < 0 ? 0 : cursor.len;
  if (w->cursor_len) memcpy(w->cursor, cursor.data, cursor.len);
  pace_give(w->runner, PERMIT_ROW, w->permits);
  w->permits = 0;

  fiber_join(&w->workers);
  const bool shielded = fiber_shield(true); /* A REPAIR cannot be cancelled. */
  while (w->running) fiber_cond_wait(&w->entry_ended, FIBER_FOREVER);
  fiber_shield(shielded);
  peer_call_release(&w->read.call);
  if (w->err < 0) w->result.error = err_words(w->err);
}

static _waits_ int walk_wait_for_room(struct walk *w) {
  if (w->width != WALK_PACED) {
    while (w->running >= w->width && !fiber_cancelled())
      fiber_cond_wait(&w->entry_ended, FIBER_FOREVER);
  } else if (!w->permits) {
    if (w->local) activity_of(w->local)->waiting++;
    w->permits = pace_take(w->runner, PERMIT_ROW, w->req.work.limit);
    if (w->local) activity_of(w->local)->waiting--;
  }
  return fiber_cancelled() ? ERR_SHUTDOWN : 0;
}

_waits_ bool walk_next(struct walk *w, struct peer_work *ret_entry) {
  const uint64_t began_ms = env_now_ms(fiber_env());
  if (!w->in_page) page_read(w);
  const uint64_t read_ms = w->in_page ? 0 : env_now_ms(fiber_env()) - began_ms;
  int got = w->read.call.reply.err;
  if (got == 0) got = walk_wait_for_room(w);
  if (got == 0) got = peer_work_next(&w->page, ret_entry);
  w->in_page = got > 0;
  if (!w->in_page) page_finish(w, got);
  if (!w->in_page && read_ms && w->cursor_len && w->width == WALK_PACED) {
    const uint64_t rest_ms = share_scan_rest_ms(w->runner, w->source->drive, read_ms);
    if (rest_ms) fiber_sleep(rest_ms);
  }
  return w->in_page;
}

_waits_ void walk_admit(struct walk *w, struct share_ticket *ticket) {
  if (share_try(w->runner, ticket)) return;
  const unsigned spare = w->permits - MIN(w->permits, 1u);
  w->permits -= spare;
  pace_give(w->runner, PERMIT_ROW, spare);
  if (w->local) activity_of(w->local)->waiting++;
  share_enter(w->runner, ticket);
  if (w->local) activity_of(w->local)->waiting--;
}

static void entry_end(struct walk *w, int result) {
  w->running--;
  w->result.changed += result > 0;
  w->result.failed += result < 0;
  if (result < WALK_SET_ASIDE(HEAL_REASONS))
    w->result.error = heal_reason_words((unsigned)(result - WALK_SET_ASIDE(0)));
  else if (result < 0)
    w->result.error = err_words(result);
  fiber_cond_broadcast(&w->entry_ended);
}

struct walk_worker {
  struct walk *walk;
  int (*work)(void *job);
  void *job;
};

static _waits_ void walk_work(void *arg) {
  const struct walk_worker worker = *(struct walk_worker *)arg;
  struct walk *w = worker.walk;
  const unsigned permits = w->width == WALK_PACED;
  w->permits -= permits;
  w->running++;
  entry_end(w, worker.work(worker.job));
  pace_give(w->runner, PERMIT_ROW, permits);
  free(worker.job);
}

_waits_ void walk_spawn(struct walk *w, int (*work)(void *job), void *job) {
  fiber_spawn(&w->workers, FIBERS_MAX, walk_work, &(struct walk_worker){w, work, job});
}

struct walk_call {
  struct peer_call call;
  struct walk *walk;
};

static void walk_repaired(struct peer_call *call) {
  struct walk_call *c = container_of(call, struct walk_call, call);
  /* A drive that has a version's mark needs no row of it. */
  entry_end(c->walk, call->reply.err == ERR_CONFLICT ? 0 : call->reply.err);
  peer_call_release(call);
  free(c);
}

void walk_repair(struct walk *w, const struct peer_work *e, struct peer_request req) {
  struct walk_call *c = xcalloc(1, sizeof *c);
  req.verb = PEER_REPAIR;
  req.epoch = w->req.epoch;
  req.pool = e->pool;
  req.bucket = e->bucket;
  req.key = e->key;
  req.ver = e->ver;
  *c = (struct walk_call){.call = {.req = req, .done = walk_repaired}, .walk = w};
  w->running++;
  peer_send(w->local->peer, &c->call);
}

int walk_key_place(const struct walk *w, const struct peer_work *e, struct key_place *ret_place) {
  struct object_layer *o = w->runner->o;
  if (e->pool >= o->map->pool_count) return ERR_NOT_FOUND;
  *ret_place = object_layer_place(o, e->pool, &e->bucket, e->key);
  ret_place->background = true;
  unsigned slot = local_slot(w->local, e->pool, ret_place->partition);
  return slot == WORK_NO_SLOT ? ERR_NOT_FOUND : (int)slot;
}
