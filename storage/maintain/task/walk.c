/* walk.c: works through a drive's list a page at a time, so that memory does not grow with the list
 * (see impl.h). */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/maintain/task/task.h"

#define WALK_IDLE_REST_TIMES 4

void *walk_new(struct own *own, enum task task, size_t size) {
  struct repair *r = own->repair;
  struct walk *w = calloc(1, size);
  if (!w || round_open(&w->round, r, r->o->map->drive_count, w) < 0) {
    free(w);
    return NULL;
  }
  w->own = own;
  w->task = task;
  w->source = own->peer;
  w->req = (struct peer_request){.verb = PEER_WORK, .work.limit = PEER_LIST_ENTRIES_MAX};
  w->began_ms = env_now_ms(r->o->env);
  own->runs[task] = true;
  r->tasks++;
  return w;
}

void walk_end(struct walk *w, uint64_t rest_ms) {
  struct repair *r = w->own->repair;
  uint64_t now = env_now_ms(r->o->env);
  if (!w->changed && w->task != TASK_SCRUB && w->task != TASK_SYNC)
    rest_ms = MAX(rest_ms, MIN((now - w->began_ms) * WALK_IDLE_REST_TIMES, 60000u));
  w->own->rests_until_ms[w->task] = now + rest_ms;
  w->own->runs[w->task] = false;
  r->tasks--;
  if ((w->changed && !rest_ms) || r->stopping) repair_wake(r);
  round_close(&w->round);
  free(w);
}

/* Starts the next entry that needs work. Returns false at the end of the page. */
static bool walk_next(struct walk *w) {
  struct peer_work e;
  int more = ERR_SHUTDOWN;
  while (!w->own->repair->stopping && (more = peer_work_next(&w->page, &e)) > 0) {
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
    pace_take(w->own->repair, PERMIT_PLACE, &w->permit);
  }
  if (w->read_out && !w->running) w->page_done(w);
}

static void walk_granted(struct permit_wait *permit) {
  struct walk *w = container_of(permit, struct walk, permit);
  w->waits = false;
  if (!walk_next(w)) pace_give(w->own->repair, PERMIT_PLACE);
  walk_advance(w);
}

void walk_entry_done(struct walk *w, int result) {
  w->running--;
  w->changed += result > 0;
  w->failed += result < 0;
  if (!w->width) pace_give(w->own->repair, PERMIT_PLACE);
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
  peer_send(w->own->peer, &c->call);
  return true;
}

void walk_tend_wave(struct walk *w, uint64_t epoch, struct maintain_request maintain,
                    void (*done)(void *walk)) {
  struct peer_request req = {.verb = PEER_MAINTAIN, .epoch = epoch, .maintain = maintain};
  round_ask(&w->round, 0, w->own->peer, &req);
  round_wait(&w->round, done);
}

int walk_place(const struct walk *w, const struct peer_work *e, struct key_place *ret_place) {
  struct object_layer *o = w->own->repair->o;
  if (e->pool >= o->map->pool_count) return ERR_NOT_FOUND;
  *ret_place = object_layer_place(o, e->pool, &e->bucket, e->key);
  ret_place->background = true;
  unsigned slot = own_slot(w->own, e->pool, ret_place->partition);
  return slot == WORK_NO_SLOT ? ERR_NOT_FOUND : (int)slot;
}
