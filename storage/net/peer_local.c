/* peer_local.c: runs peer calls on a drive of this process.
 *
 *   peer_call on the loop -> drive_job on a lane -> mail -> done on the loop
 *
 * While the drive's index is warm and its lanes respond, the loop runs READs itself at the end of
 * the turn. A limit per millisecond leaves it time for other work. It also runs FETCHes whose bytes
 * are in the page cache, so that one core reads, verifies and sends them. If such a call waits for
 * the disk after all, another thread takes the loop over, and the lanes get the other calls.
 *
 * A reusable local_op holds the job and the mail of a call. A deadline cannot take a buffer away
 * from a lane, so a call that a lane has begun ends only with its true result. One that still waits
 * ends when it is cancelled, or at its deadline if the drive is suspect. A drive that hangs is down
 * until its lanes move again. */
#include "storage/net/peer_local.h"

#include <assert.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"

#define SUSPECT_AFTER_MS 1000
#define WATCH_EVERY_MS 100
#define LOCAL_OPS_KEPT_MAX 64
#define LATENCY_LATE_MS 25
#define READS_HERE_PER_MS_MAX 128
#define READS_HERE_SILENCE_MS 100 /* a drive that was silent for so long may hang */

struct peer_local {
  struct peer peer;
  struct env_uv *env;
  struct drive_lanes *lanes;
  struct list outstanding;            /* peer_call, longest waiting first */
  struct list jobs, asked, for_lanes; /* drive_job: new, of this turn, and not for the loop */
  struct local_op *here;              /* what the loop's thread runs itself, or a former one */
  bool taken_over;                    /* A former thread runs `here`, and `takeover` is in use. */
  struct stall_takeover takeover;
  struct env_uv_turn turn;
  uint64_t reads_here_ms; /* time of the last READ that ran on the loop */
  unsigned reads_here;    /* such READs in that millisecond */
  struct list refused;    /* peer_call that never reached a lane; reply.err is set */
  struct mail refused_mail;
  bool refused_posted;
  struct list spare; /* local_op, by job.link */
  unsigned spare_count;
  struct env_timer watch; /* armed while calls are outstanding or the drive is suspect */
  bool hangs;
  uint64_t answered_ms; /* when the drive last answered anything */
  struct call_stats stats;
};

struct local_op {
  struct drive_job job;
  struct mail mail;
  struct peer_local *local;
  struct drive_lanes *lanes; /* of the drive that it is for, from the end of its turn on */
  struct peer_call *call;
  struct span_bulk *bulk;
  struct latch_reply latch;
  bool served; /* without a lane */
  uint64_t started_ns;
};

static uint64_t local_now_ms(const struct peer_local *p) {
  return env_now_ms(env_uv_env(p->env));
}

/* Returns the time since which the drive has had calls outstanding and answered none. */
static uint64_t silent_since_ms(const struct peer_local *p) {
  const struct peer_call *oldest = container_of(p->outstanding.next, struct peer_call, link);
  return MAX(oldest->started_ms, p->answered_ms);
}

static void refused_deliver(struct mail *m) {
  struct peer_local *p = container_of(m, struct peer_local, refused_mail);
  struct list batch;
  list_init(&batch);
  list_splice_back(&batch, &p->refused);
  p->refused_posted = false;
  for (struct list *l; (l = list_pop_front(&batch));) {
    struct peer_call *call = container_of(l, struct peer_call, link);
    call->done(call);
  }
}

static void refuse(struct peer_local *p, struct peer_call *call, int err) {
  call->reply.err = err;
  call->priv[0] = nullptr;
  list_push_back(&p->refused, &call->link);
  if (p->refused_posted) return;
  p->refused_posted = true;
  mailbox_post(env_uv_mailbox(p->env), &p->refused_mail);
}

static void latency_note(struct peer_local *p, const struct local_op *op, uint64_t now) {
  uint8_t verb = op->call->req.verb;
  if (verb != PEER_READ && verb != PEER_FETCH) return;
  peer_latency_note(&p->peer, (now - op->started_ns) / 1000, now / 1000000);
}

/* A late read raises the drive's latency estimate even before it is answered. */
static void latency_look(struct peer_local *p, uint64_t now) {
  if (list_empty(&p->outstanding)) return;
  const struct peer_call *oldest = container_of(p->outstanding.next, struct peer_call, link);
  if (oldest->req.verb != PEER_READ && oldest->req.verb != PEER_FETCH) return;
  uint64_t silent = now - MIN(silent_since_ms(p), now);
  if (silent >= LATENCY_LATE_MS) peer_latency_waits(&p->peer, silent * 1000, now);
}

static void op_recycle(struct peer_local *p, struct local_op *op) {
  if (p->spare_count == LOCAL_OPS_KEPT_MAX) {
    free(op);
    return;
  }
  list_push_front(&p->spare, &op->job.link);
  p->spare_count++;
}

static void op_withdraw(struct local_op *op, int err) {
  struct peer_local *p = op->local;
  struct peer_call *call = op->call;
  if (!op->lanes || op == p->here || !lanes_withdraw(op->lanes, &op->job)) return;
  call_stats_end(&p->stats, call->req.verb, uv_hrtime() - op->started_ns);
  list_remove(&call->link);
  op_recycle(p, op);
  /* Only after a refusal does the sender of an ACCEPT drop its stage. */
  refuse(p, call, call->req.verb == PEER_ACCEPT ? ERR_NO_VOTE : err);
}

static void watch_look(struct peer_local *p) {
  const struct stall stall = p->lanes ? lanes_stall(p->lanes) : (struct stall){0};
  const uint64_t now = local_now_ms(p);
  uint64_t since = now - MIN((uint64_t)stall.stalled_ms, now);
  if (!list_empty(&p->outstanding)) since = MIN(since, silent_since_ms(p));
  p->hangs = stall.hangs;
  if (stall.hangs || now - since >= SUSPECT_AFTER_MS)
    peer_suspect_since(&p->peer, since);
  else
    peer_set_suspect(&p->peer, false);
  peer_local_refresh(&p->peer, p->lanes);
}

static void watch_arm(struct peer_local *p) {
  if (!p->watch.armed) env_timer_start(env_uv_env(p->env), &p->watch, WATCH_EVERY_MS);
}

static void watch_fire(struct env_timer *t) {
  struct peer_local *p = container_of(t, struct peer_local, watch);
  const uint64_t now = local_now_ms(p);
  watch_look(p);
  if (p->peer.suspect || !list_empty(&p->outstanding)) watch_arm(p);
  if (!p->peer.suspect) return;
  list_foreach_safe(l, &p->outstanding) {
    const struct peer_call *call = container_of(l, struct peer_call, link);
    if (call->req.timeout_ms && now - call->started_ms >= call->req.timeout_ms)
      op_withdraw(call->priv[0], ERR_TIMEOUT);
  }
}

static void op_deliver(struct mail *m) {
  struct local_op *op = container_of(m, struct local_op, mail);
  struct peer_local *p = op->local;
  struct peer_call *call = op->call;
  uint64_t now_ns = uv_hrtime();
  call_stats_end(&p->stats, call->req.verb, now_ns - op->started_ns);
  list_remove(&call->link);
  p->answered_ms = local_now_ms(p);
  call->priv[0] = nullptr;
  if (p->peer.suspect) watch_look(p);
  peer_local_refresh(&p->peer, p->lanes);
  if (call->req.verb == PEER_READ) call->reply.latch = op->latch;
  if (call->reply.err == 0) latency_note(p, op, now_ns);
  op_recycle(p, op);
  call->done(call);
}

/* Runs on a lane thread. */
static void op_done(struct drive_job *job) {
  struct local_op *op = container_of(job, struct local_op, job);
  mailbox_post(env_uv_mailbox(op->local->env), &op->mail);
}

static struct local_op *op_new(struct peer_local *p) {
  struct list *l = list_pop_front(&p->spare);
  if (!l) return malloc(sizeof(struct local_op));
  p->spare_count--;
  return container_of(l, struct local_op, job.link);
}

static bool may_hang(const struct peer_local *p, uint64_t now) {
  return !list_empty(&p->outstanding) &&
         now - MIN(silent_since_ms(p), now) >= READS_HERE_SILENCE_MS;
}

static bool may_run_here(struct peer_local *p, const struct local_op *op, uint64_t now) {
  const uint8_t verb = op->call->req.verb;
  if (p->here || may_hang(p, now)) return false;
  if (verb != PEER_READ && verb != PEER_LOOK) return verb == PEER_FETCH;
  if (now != p->reads_here_ms) p->reads_here = 0;
  p->reads_here_ms = now;
  return p->reads_here++ < READS_HERE_PER_MS_MAX;
}

static bool here_take(void *arg, const struct span *span) {
  const struct local_op *op = arg;
  const struct peer_request *req = &op->call->req;
  if (op->bulk) return span_take_warm(span, op->bulk);
  struct iovec iov[PEER_UNITS_MAX];
  for (unsigned i = 0; i < req->unit_count; i++)
    iov[i] = (struct iovec){req->units[i].data, req->units[i].len};
  return span_read_warm(span, iov, req->unit_count);
}

/* This may outlast the thread's hold on the loop, so it touches only the op and its call. */
static void here_run(void *arg) {
  struct local_op *op = arg;
  struct peer_call *call = op->call;
  op->served = call->req.verb == PEER_FETCH
                   ? drive_fetch_span(lanes_drive(op->lanes), &call->req, here_take, op)
                   : lanes_read_here(op->lanes, &call->req, &call->reply);
}

static void here_end(struct peer_local *p, struct local_op *op) {
  p->here = nullptr;
  op->mail.deliver = op_deliver;
  if (op->served)
    op_deliver(&op->mail);
  else
    list_push_back(&p->for_lanes, &op->job.link);
}

static void here_end_late(struct mail *m) {
  struct local_op *op = container_of(m, struct local_op, mail);
  struct peer_local *p = op->local;
  stall_takeover_end(lanes_stall_watch(op->lanes), &p->takeover, local_now_ms(p));
  p->taken_over = false;
  op->lanes = p->lanes;
  env_uv_turn_end(p->env, &p->turn);
  here_end(p, op);
}

/* The jobs of a turn go to the lanes together: a thread's wake-up costs more than a READ. */
static bool submit_turn(struct env_uv_turn *t) {
  struct peer_local *p = container_of(t, struct peer_local, turn);
  uint64_t now = local_now_ms(p);
  if (p->here && !p->taken_over) { /* The thread that takes the loop over begins here. */
    p->taken_over = true;
    stall_takeover_begin(lanes_stall_watch(p->here->lanes), &p->takeover, now);
  }
  list_splice_back(&p->asked, &p->jobs); /* an answer may lead to the next call */
  for (struct list *l; (l = list_pop_front(&p->asked));) {
    struct local_op *op = container_of(l, struct local_op, job.link);
    op->lanes = p->lanes;
    if (!may_run_here(p, op, now)) {
      list_push_back(&p->for_lanes, l);
      continue;
    }
    p->here = op;
    if (env_uv_may_wait(p->env, here_run, op)) {
      here_end(p, op);
      continue;
    }
    if (op->bulk) span_unpipe(op->bulk);
    op->mail.deliver = here_end_late;
    op_done(&op->job);
    return false;
  }
  if (!list_empty(&p->for_lanes)) lanes_submit_all(p->lanes, &p->for_lanes);
  return true;
}

static void peer_local_send(struct peer *peer, struct peer_call *call) {
  struct peer_local *p = container_of(peer, struct peer_local, peer);
  call->peer = peer;
  call->reply = (struct peer_reply){0};
  call->started_ms = local_now_ms(p);
  if (!p->watch.armed) watch_look(p); /* Another loop's call may hang. */
  watch_arm(p);
  struct latch_reply latch = {0};
  if (p->lanes && call->req.latch.op) latch = lanes_latch(p->lanes, &call->req);
  if (!p->lanes || drive_failed(lanes_drive(p->lanes)) ||
      (p->hangs && call->req.verb != PEER_DROP)) {
    peer_set_up(peer, false);
    refuse(p, call, ERR_DRIVE_FAILED);
    return;
  }
  if (call->req.verb == PEER_LATCH) { /* It needs no lane. */
    call->reply.latch = latch;
    refuse(p, call, 0);
    return;
  }
  struct local_op *op = op_new(p);
  if (!op) {
    refuse(p, call, -ENOMEM);
    return;
  }
  *op = (struct local_op){
      .job = {.req = &call->req, .reply = &call->reply, .done = op_done},
      .mail = {.deliver = op_deliver},
      .local = p,
      .call = call,
      .latch = latch,
      .started_ns = uv_hrtime(),
  };
  call_stats_begin(&p->stats);
  latency_look(p, call->started_ms);
  list_push_back(&p->outstanding, &call->link);
  call->priv[0] = op;
  list_push_back(&p->jobs, &op->job.link);
  env_uv_turn_end(p->env, &p->turn);
}

static void peer_local_cancel(struct peer *peer, struct peer_call *call) {
  if (call->priv[0]) op_withdraw(call->priv[0], ERR_CANCELLED);
}

static const struct peer_ops peer_local_ops = {.send = peer_local_send,
                                               .cancel = peer_local_cancel};

struct peer *peer_local_new(struct env_uv *env, uint16_t drive, struct drive_lanes *lanes) {
  struct peer_local *p = xcalloc(1, sizeof *p);
  p->peer = (struct peer){
      .ops = &peer_local_ops,
      .drive = drive,
      .local = true,
  };
  p->env = env;
  peer_local_refresh(&p->peer, lanes);
  list_init(&p->outstanding);
  list_init(&p->refused);
  list_init(&p->jobs);
  list_init(&p->asked);
  list_init(&p->for_lanes);
  list_init(&p->spare);
  p->refused_mail.deliver = refused_deliver;
  p->turn.run = submit_turn;
  p->watch.fire = watch_fire;
  return &p->peer;
}

void peer_local_pipe(struct peer *peer, struct peer_call *call, struct span_bulk *bulk) {
  struct local_op *op = peer->ops == &peer_local_ops ? call->priv[0] : nullptr;
  if (op) op->bulk = bulk;
}

const struct call_stats *peer_local_stats(struct peer *peer) {
  return &container_of(peer, struct peer_local, peer)->stats;
}

void peer_local_refresh(struct peer *peer, struct drive_lanes *lanes) {
  struct peer_local *p = container_of(peer, struct peer_local, peer);
  p->lanes = lanes;
  peer_set_up(peer, lanes && !p->hangs && drive_votes(lanes_drive(lanes)));
  if (lanes) peer->epoch = drive_epoch(lanes_drive(lanes));
}

void peer_local_free(struct peer *peer) {
  if (!peer) return;
  struct peer_local *p = container_of(peer, struct peer_local, peer);
  assert(list_empty(&p->outstanding));
  assert(list_empty(&p->refused));
  env_timer_stop(env_uv_env(p->env), &p->watch);
  for (struct list *l; (l = list_pop_front(&p->spare));)
    free(container_of(l, struct local_op, job.link));
  free(p);
}
