/* import.c: copies one chosen row into the other instance of its bucket (see mirror.h).
 *
 *   LOOK at the new instance -> LOOK at the old one -> PUT the blob -> queue who lacks it
 *
 * The blob is copied as it is stored, so an encrypted one needs no key. Every mover makes the same
 * row and chunks of it, so an import may be repeated. */
#include "codec/sum/digest.h"
#include "config/base/invariant.h"
#include "storage/maintain/migrate/mirror.h"
#include "storage/object/get/stream.h"
#include "storage/object/pipe.h"
#include "storage/protocol/instance.h"

#define IMPORT_ROW_COST_BYTES 512 /* what a look counts for in the budget */
/* Copies run side by side up to this weight. A blob weighs its bytes, up to those of a window. */
#define IMPORTS_WEIGHT_MAX (4u << 20)
#define IMPORT_WEIGHT_MAX (1u << 20)
#define IMPORT_KEY_SHOWN 200

struct import {
  struct mirror *mirror;
  struct peer_work entry;
  struct id128 digest;
  struct key_place from, to;
  struct round round;
  struct row row;
  uint32_t healthy; /* in the old instance */
  bool copied;
  struct share_ticket ticket;

  /* These serve the copy of the blob. */
  struct list link;
  struct pipe pipe;
  struct fiber_wait pipe_closed;
  struct get_stream *stream;
  int read_err;
};

static struct id128 entry_digest(const struct peer_work *e) {
  uint8_t bytes[3 * sizeof(struct id128) + 1 + KEY_BYTES_MAX], sum[SHA256_LEN];
  const struct id128 ids[] = {e->bucket, version_as_id(&e->ver), e->op_id};
  const size_t key_len = MIN(e->key.len, KEY_BYTES_MAX);
  struct id128 digest;
  memcpy(bytes, ids, sizeof ids);
  bytes[sizeof ids] = e->type;
  memcpy(bytes + sizeof ids + 1, e->key.data, key_len);
  sha256(bytes, sizeof ids + 1 + key_len, sum);
  memcpy(digest.bytes, sum, sizeof digest.bytes);
  return digest;
}

static struct id128 *copied_entry(const struct mirror *m, const struct id128 *digest) {
  return &m->copied[load_be64(digest->bytes) % m->copied_count];
}

/* ---- the copy of the blob: a GET writes into a pipe, from which a PUT reads ---- */

static uint64_t import_pause_ms(struct pipe *p, uint64_t bytes) {
  struct import *i = container_of(p, struct import, pipe);
  struct runner *r = i->mirror->walk.runner;
  return i->mirror->paced ? pace_spend(r, bytes) + share_pause_ms(r, &i->ticket) : 0;
}

static void import_read(void *arg, int err, bool sent_any, uint32_t bad) {
  struct import *i = arg;
  i->stream = nullptr;
  i->read_err = err;
  pipe_writer_ended(&i->pipe, err);
}

static void import_open(struct pipe *p) {
  struct import *i = container_of(p, struct import, pipe);
  struct row blob = {.kind = ROW_PUT,
                     .data_id = i->row.data_id,
                     .profile = i->row.profile,
                     .size = p->body.length};
  struct get_stream_args args = {.place = &i->from,
                                 .row = &blob,
                                 .healthy = i->healthy,
                                 .len = blob.size,
                                 .sink = &p->sink,
                                 .cb = import_read,
                                 .arg = i};
  int err = get_stream_start(i->round.o, &args, &i->stream);
  if (err < 0) import_read(i, err, false, 0);
}

static void import_closed(struct pipe *p) {
  fiber_done(&container_of(p, struct import, pipe)->pipe_closed, 0);
}

/* Two rows of one version share their blob, and a drive can stage that only once at a time. */
static bool import_has_turn(const struct import *i) {
  uint64_t weight = 0;
  list_foreach(it, &i->mirror->copies) {
    const struct import *other = container_of(it, struct import, link);
    if (!row_has_data(&other->row)) continue;
    if (i->mirror->narrow || id128_eq(&other->row.data_id, &i->row.data_id)) return false;
    weight += MIN(other->pipe.body.length, IMPORT_WEIGHT_MAX);
  }
  return weight < IMPORTS_WEIGHT_MAX;
}

static _waits_ int import_copy(struct import *i, struct object_put_result *ret_result) {
  static const struct pipe_ops ops = {import_open, import_closed, import_pause_ms};
  struct mirror *m = i->mirror;
  while (!fiber_cancelled() && !import_has_turn(i)) fiber_cond_wait(&m->copy_ended, FIBER_FOREVER);
  if (fiber_cancelled()) return ERR_CANCELLED;
  list_push_back(&m->copies, &i->link);

  struct row copy = i->row;
  struct id128 logical = instance_blob(&i->from.bucket, &i->row.data_id);
  struct bucket_info space = {.uuid = i->to.bucket, .pool = i->to.pool};
  struct object_put_args args = {.bucket = &space,
                                 .key = i->entry.key,
                                 .kind = ROW_PUT,
                                 .etag = SLICE_LIT(""),
                                 .body = row_has_data(&i->row) ? &i->pipe.body : nullptr,
                                 .import = &copy};
  copy.data_id = instance_blob(&i->to.bucket, &logical);
  pipe_init(&i->pipe, fiber_env(), &ops);
  i->pipe.body.length = row_blob_len(&i->row);
  i->pipe_closed = FIBER_WAIT(nullptr);
  const int err = await_put(i->round.o, &args, ret_result);

  if (i->stream) get_stream_cancel(i->stream);
  if (!i->pipe.opened) pipe_writer_ended(&i->pipe, 0);
  pipe_reader_ended(&i->pipe);
  fiber_await(&i->pipe_closed, 0);
  list_remove(&i->link);
  fiber_cond_broadcast(&m->copy_ended);
  return err;
}

/* ---- the row ---- */

/* Returns false if a chosen row has made this one needless. Otherwise it gives the slots that have
 * the row and its chunk. In the new instance they must have flagged it, and know of no damage. */
static _waits_ bool import_is_needed(struct import *i, const struct key_place *place,
                                     uint32_t *ret_whole) {
  const struct peer_request req = {.verb = PEER_LOOK, .look.target = work_target(&i->entry)};
  round_ask_slots(&i->round, place, &i->entry, UINT32_MAX, req);
  *ret_whole = 0;
  for (unsigned s = 0; s < place->n; s++) {
    const struct peer_call *call = &i->round.calls[s].call;
    struct peer_look look;
    struct row_peek peek;
    if (call->reply.err < 0 || peer_look_get(reply_body(call), &look) < 0) continue;
    share_heard(i->mirror->walk.runner, place->peers[s]->drive, look.client_ms);
    if (look.ended) return false;
    bool has = look.has_chunk && row_peek(look.bytes, &peek) == 0 && peek.kind == i->row.kind;
    if (place == &i->to ? has && look.chosen && !look.queued : has || look.unreadable)
      *ret_whole |= 1u << s;
  }
  return true;
}

/* Sends a request to slots of the new instance, of which W must acknowledge it. */
static _waits_ int import_tell(struct import *i, uint32_t slots, struct peer_request req) {
  unsigned acks = 0;
  round_ask_slots(&i->round, &i->to, &i->entry, slots, req);
  slots_foreach(s, slots_all(i->to.n) & slots) acks += i->round.calls[s].call.reply.err == 0;
  return acks >= i->to.w ? 0 : ERR_UNAVAILABLE;
}

/* An import is flagged at once, so no sweep would make up for a COMMIT that is lost. */
static _waits_ int import_queue(struct import *i, uint32_t missing) {
  const struct peer_request req = {
      .verb = PEER_COMMIT, .commit = {.missing = missing, .of_mark = i->entry.type & RECORD_MARK}};
  return missing ? import_tell(i, ~missing, req) : 0;
}

static _waits_ int import_row(struct import *i) {
  struct object_put_result result;
  uint32_t whole;
  INVARIANT(i->entry.chosen || MUTANT(IMPORT_UNCHOSEN));
  if (!import_is_needed(i, &i->to, &whole)) return 0;
  /* A register that a complete has claimed must leave its trace, which a heal does not. */
  if (space_of(&i->to.bucket) == SPACE_UPLOADS && row_has_data(&i->row)) whole = 0;
  if (slots_count(whole) >= i->to.w) return import_queue(i, slots_all(i->to.n) & ~whole);
  if (!import_is_needed(i, &i->from, &i->healthy)) return 0;
  const int err = import_copy(i, &result);
  i->copied = err == 0;
  return err < 0 ? err : import_queue(i, result.missing);
}

static bool import_is_unreadable(const struct import *i) {
  return !i->copied && i->read_err < 0 && i->read_err != ERR_CANCELLED;
}

static const char *import_failure_words(const struct import *i, int err) {
  if (import_is_unreadable(i))
    return "cannot be read; see `kofn lost list`, or `kofn heal list` after a scrub";
  if (err == ERR_NO_SPACE) return "does not fit into the new pool";
  if (err == ERR_TOO_LARGE) return "has too much metadata for the new pool";
  return "reaches too few drives of the new pool";
}

static _waits_ int import_entry(void *job) {
  struct import *i = job;
  struct mirror *m = i->mirror;
  /* While an instance is filled, the survey of an upload only leaves the reminder to purge it. */
  const struct peer_request survey = {.verb = PEER_SURVEY, .survey.target = work_target(&i->entry)};
  const bool reminder = i->entry.type == RECORD_UPLOAD;
  fiber_sleep(import_pause_ms(&i->pipe, IMPORT_ROW_COST_BYTES));
  i->round = round_of(m->walk.runner->o, MAX(i->from.n, i->to.n));
  const int err = reminder ? import_tell(i, UINT32_MAX, survey) : import_row(i);
  round_free(&i->round);
  if (err < 0 && !m->walk.result.failed)
    snprintf(m->waits, sizeof m->waits, "%s %.*s %s",
             space_of(&i->entry.bucket) == SPACE_PARTS ? "part" : "key",
             (int)MIN(i->entry.key.len, IMPORT_KEY_SHOWN), (const char *)i->entry.key.data,
             import_failure_words(i, err));
  m->blocked |= err < 0 && import_is_unreadable(i);
  if (err == 0 && !reminder) *copied_entry(m, &i->digest) = i->digest;
  share_leave(m->walk.runner, &i->ticket);
  return err < 0 ? ERR_UNAVAILABLE : i->copied;
}

_waits_ void import_spawn(struct mirror *m, const struct peer_work *e) {
  struct object_layer *o = m->walk.runner->o;
  const struct id128 space = instance_uuid(&e->bucket, instance_of(&m->to.uuid));
  struct import i = {m, *e, entry_digest(e)};
  if (id128_eq(copied_entry(m, &i.digest), &i.digest)) return;
  if (e->row.len && row_decode(e->row, &e->bucket, e->key, &i.row) < 0) {
    m->walk.result.failed++;
    return;
  }
  i.from = object_layer_place(o, m->from.pool, &e->bucket, e->key);
  i.from.background = true;
  i.to = object_layer_place(o, m->to.pool, &space, e->key);
  share_add_drives(&i.ticket, &i.from, UINT32_MAX);
  share_add_drives(&i.ticket, &i.to, UINT32_MAX);
  if (m->paced) walk_admit(&m->walk, &i.ticket);
  walk_spawn(&m->walk, import_entry, xmemdup(&i, sizeof i));
}
