/* purge.c: lets a drive collect its garbage, and then goes through its purge queue.
 *
 *   tombstone, mark:  SURVEY at all N -> all quiet -> (mark: its version's register) -> PURGE
 *   upload:           SURVEY at all N -> parts that no object names: end it; else -> PURGE
 *   deleted bucket:   BUCKET(DELETED) to every drive -> PURGE of the reminder
 *
 * Every holder has the entry. The one in the first slot acts, and the others take over when the
 * entry is overdue and they have nothing else to do. Two purgers do no harm. */
#include "storage/maintain/purge/purge.h"

#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/object/object.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/upload_key.h"

#define PURGE_WIDTH 128 /* shared by the drives of a host */
#define PURGE_REST_MS_MAX 30000u

struct purge_one {
  struct walk *walk;
  struct peer_work entry;
  struct key_place place;
  struct round round;
  struct version floor;
  unsigned quiet; /* counts the quiet drives */
  uint32_t found; /* the SURVEY_ flags of any drive */
  int result;
};

static void one_end(void *arg) {
  struct purge_one *p = arg;
  struct walk *w = p->walk;
  int result = p->result;
  round_close(&p->round);
  free(p);
  walk_entry_done(w, result);
}

static void one_ask(struct purge_one *p, struct peer_request req, void (*done)(void *)) {
  req.ver = p->entry.ver;
  round_ask_slots(&p->round, &p->place, p->entry.key, UINT32_MAX, req);
  round_wait(&p->round, done);
}

static void one_purge(struct purge_one *p) {
  bool named = p->found & SURVEY_NAMED;
  INVARIANT(p->quiet >= p->place.n);
  struct peer_request req = {.verb = PEER_PURGE,
                             .purge = {.target = work_target(&p->entry),
                                       .floor = p->floor,
                                       .upload_is_named = named,
                                       .ends_upload = !named && (p->found & SURVEY_HAS_PARTS)}};
  p->result = 1;
  one_ask(p, req, one_end);
}

/* ---- the register of a killed version, of which its mark is the only reminder ---- */

static void register_deleted(void *arg, const struct object_put_result *result) {
  if (result->err == 0)
    one_purge(arg);
  else
    one_end(arg);
}

static void register_read(void *arg, int err, const struct row *row) {
  struct purge_one *p = arg;
  uint8_t key[KEY_BYTES_MAX];
  struct object_put *put;
  struct bucket_info set = {.uuid = version_registers_of(&p->entry.bucket),
                            .pool = MAP_POOL_SYSTEM,
                            .state = BUCKET_ACTIVE};
  struct object_put_args args = {
      .bucket = &set,
      .key = slice_of(key, upload_key(p->entry.key, &p->entry.op_id, key)),
      .kind = ROW_TOMB};
  if (err == ERR_NO_SUCH_KEY)
    one_purge(p);
  else if (err < 0 || object_put_start(p->round.runner->o, &args, register_deleted, p, &put) < 0)
    one_end(p);
}

static void register_look(struct purge_one *p) {
  uint8_t key[KEY_BYTES_MAX];
  struct key_read *read;
  struct id128 set = version_registers_of(&p->entry.bucket);
  size_t len = upload_key(p->entry.key, &p->entry.op_id, key);
  if (key_read_start(p->round.runner->o, MAP_POOL_SYSTEM, &set, slice_of(key, len), register_read,
                     p, &read) < 0)
    one_end(p);
}

/* ---- the survey ---- */

static void one_surveyed(void *arg) {
  struct purge_one *p = arg;
  unsigned quiet = MUTANT(PURGE_WITHOUT_ONE);
  uint32_t lacking = 0;
  bool mark = p->entry.type & RECORD_MARK;
  for (unsigned i = 0; i < p->place.n; i++) {
    const struct peer_reply *reply = round_reply(&p->round, i);
    if (reply->err < 0) continue;
    version_raise(&p->floor, &reply->survey.floor);
    p->found |= reply->survey.found;
    quiet += (reply->survey.found & SURVEY_QUIET) != 0;
    if (reply->survey.found & SURVEY_LACKS) lacking |= 1u << i;
  }
  if (MUTANT(PURGE_ON_ONE_WORD) && quiet) quiet = p->place.n;
  p->quiet = quiet;
  bool disputed = (p->found & SURVEY_NAMED) && (p->found & SURVEY_OVER);
  if (quiet < p->place.n && lacking)
    one_ask(
        p,
        (struct peer_request){.verb = PEER_COMMIT, .commit = {.missing = lacking, .of_mark = mark}},
        one_end);
  else if (quiet < p->place.n || disputed)
    one_end(p);
  else if (mark && space_of(&p->entry.bucket) == SPACE_OBJECTS &&
           p->entry.key.len <= OBJECT_KEY_BYTES_MAX)
    register_look(p);
  else
    one_purge(p);
}

/* ---- a deleted bucket ---- */

static void bucket_ask_all(struct purge_one *p, struct peer_request req, void (*done)(void *)) {
  const struct object_layer *o = p->round.runner->o;
  req.bucket = p->entry.bucket;
  for (unsigned d = 0; d < p->round.count; d++) {
    if (!o->used[d] && o->peers[d] != p->walk->local->peer) continue;
    req.epoch = object_layer_epoch(o, o->peers[d]);
    round_ask(&p->round, d, o->peers[d], &req);
  }
  round_wait(&p->round, done);
}

static void bucket_told(void *arg) {
  struct purge_one *p = arg;
  for (unsigned d = 0; d < p->round.count; d++) {
    if (round_reply(&p->round, d)->err == 0) continue;
    one_end(p);
    return;
  }
  p->result = 1;
  bucket_ask_all(p, (struct peer_request){.verb = PEER_PURGE, .purge.target.type = RECORD_BUCKET},
                 one_end);
}

/* ---- the pass ---- */

static bool purge_is_ours(const struct walk *w, const struct peer_work *e,
                          struct key_place *ret_place) {
  int slot = walk_key_place(w, e, ret_place);
  const bool idle = w->task->runs_ended && w->task->last.changed < PURGE_WIDTH;
  if (slot < 0 || (slot > 0 && !(e->overdue && idle))) return false;
  if (MUTANT(PURGE_WITHOUT_ONE)) return true;
  for (unsigned i = 0; i < ret_place->n; i++)
    if (!ret_place->peers[i]->up) return false;
  return e->type == RECORD_UPLOAD || (e->chosen && (!e->missing || MUTANT(PURGE_OVER_NULL)));
}

static bool purge_entry(struct walk *w, struct peer_work *e) {
  struct runner *r = w->local->runner;
  struct key_place place = {.n = r->o->map->drive_count};
  if (e->type != RECORD_BUCKET && !purge_is_ours(w, e, &place)) return false;
  struct purge_one *p = calloc(1, sizeof *p);
  if (!p || round_open(&p->round, r, place.n, p) < 0) {
    free(p);
    return false;
  }
  p->walk = w;
  p->entry = *e;
  p->place = place;
  /* With the highest version, no later message can overwrite DELETED. */
  struct peer_request deleted = {
      .verb = PEER_BUCKET, .set_bucket.state = BUCKET_DELETED, .ver = {UINT64_MAX, UINT64_MAX}};
  if (e->type == RECORD_BUCKET)
    bucket_ask_all(p, deleted, bucket_told);
  else
    one_ask(p, (struct peer_request){.verb = PEER_SURVEY, .survey.target = work_target(e)},
            one_surveyed);
  return true;
}

static void purge_page_done(struct walk *w) {
  if (w->cursor_len) {
    walk_page(w);
    return;
  }
  walk_end(w, MIN(w->local->runner->o->purge_after_ms / 4 + 1, PURGE_REST_MS_MAX));
}

/* A former drive that has lost its index has no rows for the chunks that the tranche needs. */
static struct maintain_request purge_gc_request(const struct local_drive *local) {
  const struct placement *p = local->runner->o->placement;
  struct maintain_request gc = {.op = MAINTAIN_GC};
  for (unsigned i = 0; i < p->pool_count; i++) gc.keeps_chunks |= p->moves[i] != NULL;
  return gc;
}

static void purge_collected(void *arg) {
  struct walk *w = arg;
  const struct peer_reply *reply = round_reply(&w->round, 0);
  if (reply->err == 0 && reply->maintain.more)
    walk_maintain(w, purge_gc_request(w->local), purge_collected);
  else
    walk_page(w);
}

static void purge_consider(struct task *task, const struct peer_state *state) {
  struct walk *w = state->has_garbage || state->purge_entries ? walk_new(task, sizeof *w) : NULL;
  if (!w) return;
  w->req.work.list = WORK_PURGE;
  w->width = DIV_UP(PURGE_WIDTH, task->runner->local_count);
  w->entry = purge_entry;
  w->page_done = purge_page_done;
  walk_maintain(w, purge_gc_request(w->local), purge_collected);
}

const struct task_type task_purge = {
    .name = "purge", .backs_off = true, .size = sizeof(struct task), .consider = purge_consider};
