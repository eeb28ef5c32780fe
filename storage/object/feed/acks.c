/* acks.c: see acks.h. */
#include "storage/object/feed/acks.h"

#include "config/base/alloc.h"
#include "storage/object/feed/call.h"

#define ACKS_BYTES_MAX (1u << 20) /* for one drive in one round */

struct feed_acks_drive {
  struct feed_call *call;
  struct feed_acks *acks;
  struct byte_writer bytes;
  size_t sent;
};

void feed_acks_add(struct feed_acks *a, unsigned drive, const struct feed_ack *ack) {
  struct byte_writer *w = &a->next[drive];
  w->max = ACKS_BYTES_MAX;
  feed_ack_put(w, ack);
  w->len -= w->len % FEED_ACK_BYTES;
  a->waiting = true;
}

void feed_acks_fence(struct feed_acks *a, const struct version *ver) {
  version_raise(&a->fence, ver);
  a->waiting = true;
}

static void round_end(struct feed_acks *a) {
  env_timer_stop(a->o->env, &a->patience);
  for (unsigned i = 0; i < a->round_len; i++) byte_writer_free(&a->round[i].bytes);
  free(TAKE(a->round));
  a->sending = false;
  a->done(a);
}

static void drive_answered(void *arg);

static void drive_send(struct feed_acks_drive *d, struct version fence) {
  struct feed_acks *a = d->acks;
  const size_t len = MIN(d->bytes.len - d->sent, (size_t)FEED_ACKS_MAX * FEED_ACK_BYTES);
  struct peer_request req = {.verb = PEER_FEED_ACK, .key = slice_str(a->consumer), .ver = fence};
  if (len) req.feed_ack.acks = slice_of(d->bytes.data + d->sent, len);
  d->sent += len;
  d->call = feed_call_start(a->o, (unsigned)(d - a->round), &req, drive_answered, d);
  a->pending++;
}

static void drive_answered(void *arg) {
  struct feed_acks_drive *d = arg;
  struct feed_acks *a = d->acks;
  const bool ok = d->call->call.reply.err == 0;
  feed_call_close(TAKE(d->call));
  if (ok && d->sent < d->bytes.len)
    drive_send(d, (struct version){0});
  else
    a->stored[d - a->round] = ok && !d->bytes.failed;
  if (--a->pending == 0) round_end(a);
}

/* A drive that has fallen silent must not hold up the next change of a key. */
static void round_impatient(struct env_timer *t) {
  struct feed_acks *a = container_of(t, struct feed_acks, patience);
  const bool late = env_now_ms(a->o->env) >= a->begun_ms + a->o->peer_timeout_ms;
  for (unsigned i = 0; i < a->round_len; i++) {
    if (!a->round[i].call || (!late && !a->o->peers[i]->suspect)) continue;
    feed_call_close(TAKE(a->round[i].call));
    a->pending--;
  }
  if (a->pending == 0)
    round_end(a);
  else
    env_timer_start(a->o->env, t, OBJECT_SUSPECT_MS);
}

void feed_acks_send(struct feed_acks *a) {
  struct object_layer *o = a->o;
  a->round = xcalloc(o->map->drive_count, sizeof *a->round);
  a->round_len = o->map->drive_count;
  a->sending = true;
  a->begun_ms = env_now_ms(o->env);
  a->waiting = false;
  for (unsigned i = 0; i < a->round_len; i++) {
    struct feed_acks_drive *d = &a->round[i];
    d->acks = a;
    d->bytes = a->next[i];
    a->next[i] = (struct byte_writer){0};
    a->stored[i] = false;
    const bool wanted = d->bytes.len > 0 || (o->used[i] && !version_is_zero(&a->fence));
    if (wanted && o->peers[i]->up && !o->peers[i]->suspect) drive_send(d, a->fence);
  }
  a->fence = (struct version){0};
  a->patience.fire = round_impatient;
  env_timer_start(o->env, &a->patience, a->pending ? OBJECT_SUSPECT_MS : 0);
}

void feed_acks_free(struct feed_acks *a) {
  for (unsigned i = 0; i < MAP_DRIVES_MAX; i++) byte_writer_free(&a->next[i]);
}
