/* walk.c: see walk.h. */
#include "storage/maintain/task/walk.h"

#include <stdlib.h>

#include "config/base/err.h"

void *walk_new(struct task *task, size_t size) {
  struct walk *w = calloc(1, size);
  if (!w || round_open(&w->round, task->runner, task->runner->o->map->drive_count, w) < 0) {
    free(w);
    return NULL;
  }
  w->local = task->local;
  w->task = task;
  w->source = task->local->peer;
  w->req = (struct peer_request){.verb = PEER_WORK, .work.limit = PEER_LIST_ENTRIES_MAX};
  task_begin(task);
  return w;
}

void walk_end(struct walk *w, uint64_t rest_ms) {
  task_end(w->task, (struct task_result){w->changed, w->failed, w->error}, rest_ms);
  round_close(&w->round);
  free(w);
}

/* Starts the next entry that needs work. Returns false at the end of the page. */
static bool walk_next(struct walk *w) {
  struct peer_work e;
  int more = ERR_SHUTDOWN;
  while (!w->local->runner->stopping && (more = peer_work_next(&w->page, &e)) > 0) {
    w->entries++;
    if (!w->entry(w, &e)) continue;
    w->running++;
    return true;
  }
  struct slice cursor = peer_keys_cursor(&w->page);
  w->read_out = true;
  w->err = more == 0 && (w->page.failed || cursor.len > sizeof w->cursor) ? ERR_PROTOCOL : more;
  w->cursor_len = w->err < 0 ? 0 : cursor.len;
  if (w->cursor_len) memcpy(w->cursor, cursor.data, cursor.len);
  return false;
}

static void walk_advance(struct walk *w) {
  while (!w->read_out && w->running < w->width) (void)walk_next(w);
  if (!w->read_out && !w->width && !w->waits) {
    w->waits = true;
    pace_take(w->local->runner, PERMIT_ROW, &w->permit);
  }
  if (w->err < 0) w->error = err_words(w->err);
  if (w->read_out && !w->running) w->page_done(w);
}

static void walk_granted(struct permit_wait *permit) {
  struct walk *w = container_of(permit, struct walk, permit);
  w->waits = false;
  if (!walk_next(w)) pace_give(w->local->runner, PERMIT_ROW);
  walk_advance(w);
}

void walk_entry_done(struct walk *w, int result) {
  w->running--;
  w->changed += result > 0;
  w->failed += result < 0;
  if (result < 0) w->error = err_words(result);
  if (!w->width) pace_give(w->local->runner, PERMIT_ROW);
  walk_advance(w);
}

static void walk_paged(void *arg) {
  struct walk *w = arg;
  w->err = round_reply(&w->round, 0)->err;
  w->read_out = w->err < 0;
  w->cursor_len = w->entries = 0;
  w->page = byte_reader_of(reply_body(&w->round.calls[0].call));
  w->permit.granted = walk_granted;
  walk_advance(w);
}

void walk_page(struct walk *w) {
  struct work_request *page = w->req.verb == PEER_WATCH ? &w->req.watch.page : &w->req.work;
  page->cursor = slice_of(w->cursor, w->cursor_len);
  round_ask(&w->round, 0, w->source, &w->req);
  round_wait(&w->round, walk_paged);
}

struct walk_call {
  struct peer_call call;
  struct walk *walk;
};

static void walk_repaired(struct peer_call *call) {
  struct walk_call *c = container_of(call, struct walk_call, call);
  struct walk *w = c->walk;
  /* A drive that has a version's mark needs no row of it. */
  int err = call->reply.err == ERR_CONFLICT ? 0 : call->reply.err;
  peer_call_release(call);
  free(c);
  walk_entry_done(w, err);
}

bool walk_repair(struct walk *w, const struct peer_work *e, struct peer_request req) {
  struct walk_call *c = malloc(sizeof *c);
  w->failed += !c;
  if (!c) return false;
  req.verb = PEER_REPAIR;
  req.epoch = w->req.epoch;
  req.pool = e->pool;
  req.bucket = e->bucket;
  req.key = e->key;
  req.ver = e->ver;
  *c = (struct walk_call){.call = {.req = req, .done = walk_repaired}, .walk = w};
  peer_send(w->local->peer, &c->call);
  return true;
}

void walk_maintain_tranche(struct walk *w, uint64_t epoch, struct maintain_request maintain,
                           void (*done)(void *walk)) {
  struct peer_request req = {.verb = PEER_MAINTAIN, .epoch = epoch, .maintain = maintain};
  round_ask(&w->round, 0, w->local->peer, &req);
  round_wait(&w->round, done);
}

int walk_key_place(const struct walk *w, const struct peer_work *e, struct key_place *ret_place) {
  struct object_layer *o = w->local->runner->o;
  if (e->pool >= o->map->pool_count) return ERR_NOT_FOUND;
  *ret_place = object_layer_place(o, e->pool, &e->bucket, e->key);
  ret_place->background = true;
  unsigned slot = local_slot(w->local, e->pool, ret_place->partition);
  return slot == WORK_NO_SLOT ? ERR_NOT_FOUND : (int)slot;
}
