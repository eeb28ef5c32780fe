/* import.c: copies one chosen row into the other instance of its bucket (see mirror.h).
 *
 *   LOOK at the new instance -> LOOK at the old one -> PUT the blob -> queue who lacks it
 *
 * The blob is copied as it is stored, so an encrypted one needs no key. Every mover makes the same
 * row and chunks of it, so an import may be repeated. */
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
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
  struct list link;
  struct mirror *mirror;
  struct peer_work entry;
  struct id128 digest;
  struct key_place from, to;
  struct round round;
  struct row row, copy;
  uint32_t healthy; /* in the old instance */
  bool waits, copies, copied;
  struct pipe pipe;
  struct get_stream *stream;
  struct object_put *put;
  uint32_t missing;
  int read_err, write_err;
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

static void import_end(struct import *i, const char *why) {
  struct mirror *m = i->mirror;
  int result = why ? ERR_UNAVAILABLE : i->copied;
  if (why && !m->walk.failed)
    snprintf(m->waits, sizeof m->waits, "%s %.*s %s",
             space_of(&i->entry.bucket) == SPACE_PARTS ? "part" : "key",
             (int)MIN(i->entry.key.len, IMPORT_KEY_SHOWN), (const char *)i->entry.key.data, why);
  if (!why && i->entry.type != RECORD_UPLOAD) *copied_entry(m, &i->digest) = i->digest;
  list_remove(&i->link);
  round_close(&i->round);
  free(i);
  walk_entry_done(&m->walk, result);
}

static const char *import_unwritten(int err) {
  if (err == ERR_NO_SPACE) return "does not fit into the new pool";
  if (err == ERR_TOO_LARGE) return "has too much metadata for the new pool";
  return "reaches too few drives of the new pool";
}

static void import_ask(struct import *i, const struct key_place *place, uint32_t slots,
                       struct peer_request req, void (*done)(void *)) {
  req.ver = i->entry.ver;
  round_ask_slots(&i->round, place, i->entry.key, slots, req);
  round_wait(&i->round, done);
}

static void import_look(void *arg);
static void import_looked(void *arg);
static void import_looked_back(void *arg);
static void imports_admit(struct mirror *m);
static uint64_t import_pause_ms(struct pipe *p, uint64_t bytes);
static void import_copy(struct import *i);
static void import_open(struct pipe *p);
static void import_read(void *arg, int err, bool sent_any, uint32_t bad);
static void import_written(void *arg, const struct object_put_result *result);
static void import_closed(struct pipe *p);
static void import_queue(struct import *i);
static void import_acked(void *arg);

/* ---- the looks ---- */

bool import_start(struct mirror *m, const struct peer_work *e) {
  struct runner *r = m->walk.local->runner;
  const struct map_pool *pools = r->o->map->pools;
  struct id128 space = instance_uuid(&e->bucket, instance_of(&m->to.uuid));
  const struct id128 digest = entry_digest(e);
  if (id128_eq(copied_entry(m, &digest), &digest)) return false;
  struct import *i = calloc(1, sizeof *i);
  if (!i || (e->row.len && row_decode(e->row, &e->bucket, e->key, &i->row) < 0) ||
      round_open(&i->round, r, MAX(pools[m->from.pool].n, pools[m->to.pool].n), i) < 0) {
    free(i);
    m->walk.failed++;
    return false;
  }
  i->mirror = m;
  i->entry = *e;
  i->digest = digest;
  i->from = object_layer_place(r->o, m->from.pool, &e->bucket, e->key);
  i->from.background = true;
  i->to = object_layer_place(r->o, m->to.pool, &space, e->key);
  list_push_back(&m->imports, &i->link);
  round_sleep(&i->round, import_pause_ms(&i->pipe, IMPORT_ROW_COST_BYTES), import_look);
  return true;
}

void imports_cancel(struct mirror *m) {
  list_foreach(it, &m->imports) {
    struct import *i = container_of(it, struct import, link);
    round_cancel(&i->round);
    if (i->put) object_put_cancel(i->put);
  }
}

/* While an instance is filled, the survey of an upload only leaves the reminder to purge it. */
static void import_look(void *arg) {
  struct import *i = arg;
  bool reminder = i->entry.type == RECORD_UPLOAD;
  struct peer_request survey = {.verb = PEER_SURVEY, .survey.target = work_target(&i->entry)};
  struct peer_request look = {.verb = PEER_LOOK, .look.target = work_target(&i->entry)};
  import_ask(i, &i->to, UINT32_MAX, reminder ? survey : look,
             reminder ? import_acked : import_looked);
}

/* Returns false if a chosen row has made this one needless. Otherwise it gives the slots that have
 * the row and its chunk. In the new instance they must have flagged it, and know of no damage. */
static bool import_is_needed(struct import *i, const struct key_place *place, uint32_t *ret_whole) {
  *ret_whole = 0;
  for (unsigned s = 0; s < place->n; s++) {
    const struct peer_call *call = &i->round.calls[s].call;
    struct peer_look look;
    struct row_peek peek;
    if (call->reply.err < 0 || peer_look_get(reply_body(call), &look) < 0) continue;
    pace_heard(i->round.runner, place->peers[s]->drive, look.client_ops);
    if (look.ended) return false;
    bool has = look.has_chunk && row_peek(look.bytes, &peek) == 0 && peek.kind == i->row.kind;
    if (place == &i->to ? has && look.chosen && !look.queued : has || look.unreadable)
      *ret_whole |= 1u << s;
  }
  return true;
}

static void import_looked(void *arg) {
  struct import *i = arg;
  uint32_t whole;
  if (!import_is_needed(i, &i->to, &whole)) {
    import_end(i, NULL);
    return;
  }
  /* A register that a complete has claimed must leave its trace, which a heal does not. */
  if (space_of(&i->to.bucket) == SPACE_UPLOADS && row_has_data(&i->row)) whole = 0;
  i->missing = slots_all(i->to.n) & ~whole;
  if (slots_count(whole) >= i->to.w)
    import_queue(i);
  else
    import_ask(i, &i->from, UINT32_MAX,
               (struct peer_request){.verb = PEER_LOOK, .look.target = work_target(&i->entry)},
               import_looked_back);
}

static void import_looked_back(void *arg) {
  struct import *i = arg;
  i->waits = import_is_needed(i, &i->from, &i->healthy);
  if (i->waits)
    imports_admit(i->mirror);
  else
    import_end(i, NULL);
}

/* ---- the copy ---- */

/* Two rows of one version share their blob, and a drive can stage that only once at a time. */
static bool import_has_turn(const struct import *i) {
  uint64_t weight = 0;
  list_foreach(it, &i->mirror->imports) {
    const struct import *other = container_of(it, struct import, link);
    if (!other->copies || !row_has_data(&other->row)) continue;
    if (i->mirror->narrow || id128_eq(&other->row.data_id, &i->row.data_id)) return false;
    weight += MIN(other->pipe.body.length, IMPORT_WEIGHT_MAX);
  }
  return weight < IMPORTS_WEIGHT_MAX;
}

static void imports_admit(struct mirror *m) {
  list_foreach(it, &m->imports) {
    struct import *i = container_of(it, struct import, link);
    if (i->waits && import_has_turn(i)) import_copy(i);
  }
}

static uint64_t import_pause_ms(struct pipe *p, uint64_t bytes) {
  struct import *i = container_of(p, struct import, pipe);
  return i->mirror->paced ? pace_spend(i->round.runner, bytes) : 0;
}

static void import_copy(struct import *i) {
  static const struct pipe_ops ops = {import_open, import_closed, import_pause_ms};
  struct object_layer *o = i->round.runner->o;
  struct id128 logical = instance_blob(&i->from.bucket, &i->row.data_id);
  struct bucket_info space = {.uuid = i->to.bucket, .pool = i->to.pool};
  struct object_put_args args = {.bucket = &space,
                                 .key = i->entry.key,
                                 .kind = ROW_PUT,
                                 .etag = SLICE_LIT(""),
                                 .body = row_has_data(&i->row) ? &i->pipe.body : NULL,
                                 .import = &i->copy};
  i->waits = false;
  i->copies = true;
  i->copy = i->row;
  i->copy.data_id = instance_blob(&i->to.bucket, &logical);
  pipe_init(&i->pipe, o->env, &ops);
  i->pipe.body.length = row_blob_len(&i->row);
  int err =
      i->mirror->stopped ? ERR_CANCELLED : object_put_start(o, &args, import_written, i, &i->put);
  if (err < 0) import_written(i, &(struct object_put_result){.err = err});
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
  int err = get_stream_start(i->round.runner->o, &args, &i->stream);
  if (err < 0) import_read(i, err, false, 0);
}

static void import_read(void *arg, int err, bool sent_any, uint32_t bad) {
  struct import *i = arg;
  i->stream = NULL;
  i->read_err = err;
  pipe_writer_ended(&i->pipe, err);
}

static void import_written(void *arg, const struct object_put_result *result) {
  struct import *i = arg;
  i->put = NULL;
  i->write_err = result->err;
  i->missing = result->missing;
  if (i->stream) get_stream_cancel(i->stream);
  if (!i->pipe.opened) pipe_writer_ended(&i->pipe, 0);
  pipe_reader_ended(&i->pipe);
}

static void import_closed(struct pipe *p) {
  struct import *i = container_of(p, struct import, pipe);
  i->copies = false;
  i->copied = true;
  imports_admit(i->mirror);
  if (i->write_err == 0)
    import_queue(i);
  else if (i->read_err < 0 && i->read_err != ERR_CANCELLED)
    import_end(i, "cannot be read; see `kofn lost list`, or `kofn heal list` after a scrub");
  else
    import_end(i, import_unwritten(i->write_err));
}

/* ---- the queue of the new instance ---- */

/* An import is flagged at once, so no sweep would make up for a COMMIT that is lost. */
static void import_queue(struct import *i) {
  struct peer_request req = {
      .verb = PEER_COMMIT,
      .commit = {.missing = i->missing, .of_mark = i->entry.type & RECORD_MARK}};
  if (i->missing)
    import_ask(i, &i->to, ~i->missing, req, import_acked);
  else
    import_end(i, NULL);
}

static void import_acked(void *arg) {
  struct import *i = arg;
  unsigned acks = 0;
  slots_foreach(s, slots_all(i->to.n) & ~i->missing) acks += round_reply(&i->round, s)->err == 0;
  import_end(i, acks >= i->to.w ? NULL : import_unwritten(ERR_UNAVAILABLE));
}
