/* purge.c: lets a drive collect its garbage, and then goes through its purge queue.
 *
 *   tombstone, mark:  SURVEY at all N -> all quiet -> (mark: its version's register) -> PURGE
 *   upload:           SURVEY at all N -> parts that no object names: end it; else -> PURGE
 *   deleted bucket:   BUCKET(DELETED) to every drive -> PURGE of the reminder
 *
 * Every holder has the entry. The one in the first slot acts, and the others take over when the
 * entry is overdue and they have nothing else to do. Two purgers do no harm.
 *
 * So that an idle disk can sleep, a queue in which nothing could be done is read again only when
 * something has changed, or when all its entries are ripe. */
#include "storage/maintain/purge/purge.h"

#include "config/base/invariant.h"
#include "storage/maintain/task/guard.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/upload_key.h"

#define PURGE_WIDTH 128 /* shared by the drives of a host */
#define PURGE_REST_MS_MAX 30000u
#define PURGE_SETTLE_MS 6000 /* The reminder of a deleted bucket is ripe by then. */

struct purge_task {
  struct task task;
  struct purge_inputs {
    uint64_t entries, rows, heal_added, layout;
    bool offline[MAP_DRIVES_MAX];
  } inputs; /* what decides whether the queue has work, apart from the time */
  uint64_t changed_ms, read_at_ms;
};

struct purge_job {
  const struct local_drive *local;
  struct peer_work entry;
  struct key_place place;
};

/* What the holders have answered to SURVEY. */
struct survey {
  struct version floor; /* the highest */
  unsigned quiet;       /* counts the quiet drives */
  uint32_t found;       /* the SURVEY_ flags of any drive */
  uint32_t lacking;     /* slots */
};

static struct survey survey_of(const struct round *rd) {
  struct survey s = {.quiet = MUTANT(PURGE_WITHOUT_ONE)};
  for (unsigned i = 0; i < rd->count; i++) {
    const struct peer_reply *reply = &rd->calls[i].call.reply;
    if (reply->err < 0) continue;
    version_raise(&s.floor, &reply->survey.floor);
    s.found |= reply->survey.found;
    s.quiet += (reply->survey.found & SURVEY_QUIET) != 0;
    if (reply->survey.found & SURVEY_LACKS) s.lacking |= 1u << i;
  }
  if (MUTANT(PURGE_ON_ONE_WORD) && s.quiet) s.quiet = rd->count;
  return s;
}

static void register_read(void *wait, int err, const struct row *row) {
  fiber_done(wait, err);
}

/* Deletes the register of a killed version, of which its mark is the only reminder. */
static _waits_ int register_delete(struct object_layer *o, const struct peer_work *mark) {
  if (space_of(&mark->bucket) != SPACE_OBJECTS || mark->key.len > OBJECT_KEY_BYTES_MAX) return 0;
  uint8_t bytes[KEY_BYTES_MAX];
  const struct slice key = slice_of(bytes, upload_key(mark->key, &mark->op_id, bytes));
  const struct id128 registers = version_registers_of(&mark->bucket);
  const struct bucket_info set = bucket_of_set(&registers);
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  int err = fiber_await(&wait,
                        key_read_start(o, set.pool, &set.uuid, key, register_read, &wait, nullptr));
  if (err < 0) return err == ERR_NO_SUCH_KEY ? 0 : err;
  const struct object_put_args tombstone = {.bucket = &set, .key = key, .kind = ROW_TOMB};
  return await_put(o, &tombstone, nullptr);
}

/* Returns 1 if it has purged the tombstone, mark or upload, and 0 if that has to wait. */
static _waits_ int purge_record(void *arg) {
  const struct purge_job *job = arg;
  const struct peer_work *e = &job->entry;
  _cleanup_(round_free) struct round rd = round_of(job->local->runner->o, job->place.n);
  struct peer_request req = {.verb = PEER_SURVEY, .survey.target = work_target(e)};
  round_ask_slots(&rd, &job->place, e, UINT32_MAX, req);
  const struct survey s = survey_of(&rd);
  const bool mark = e->type & RECORD_MARK, named = s.found & SURVEY_NAMED;
  if (s.quiet < job->place.n) {
    req = (struct peer_request){.verb = PEER_COMMIT,
                                .commit = {.missing = s.lacking, .of_mark = mark}};
    if (s.lacking) round_ask_slots(&rd, &job->place, e, UINT32_MAX, req);
    return 0;
  }
  const bool disputed = named && (s.found & SURVEY_OVER);
  if (disputed || (mark && register_delete(rd.o, e) < 0)) return 0;
  INVARIANT(s.quiet >= job->place.n);
  req = (struct peer_request){.verb = PEER_PURGE,
                              .purge = {.target = work_target(e),
                                        .floor = s.floor,
                                        .upload_is_named = named,
                                        .ends_upload = !named && (s.found & SURVEY_HAS_PARTS)}};
  round_ask_slots(&rd, &job->place, e, UINT32_MAX, req);
  return 1;
}

/* Returns whether every drive in use, and the local one, has acknowledged the request. */
static _waits_ bool bucket_ask_all(const struct purge_job *job, struct round *rd,
                                   struct peer_request req) {
  const struct object_layer *o = rd->o;
  req.bucket = job->entry.bucket;
  for (unsigned d = 0; d < rd->count; d++) {
    req.epoch = object_layer_epoch(o, o->peers[d]);
    if (o->used[d] || o->peers[d] == job->local->peer) round_send(rd, d, o->peers[d], &req);
  }
  round_wait(rd);
  for (unsigned d = 0; d < rd->count; d++)
    if (rd->calls[d].call.reply.err < 0) return false;
  return true;
}

static _waits_ int purge_bucket(void *arg) {
  const struct purge_job *job = arg;
  struct object_layer *o = job->local->runner->o;
  _cleanup_(round_free) struct round rd = round_of(o, o->map->drive_count);
  /* With the highest version, no later message can overwrite DELETED. */
  struct peer_request deleted = {
      .verb = PEER_BUCKET, .set_bucket.state = BUCKET_DELETED, .ver = {UINT64_MAX, UINT64_MAX}};
  struct peer_request purge = {.verb = PEER_PURGE, .purge.target.type = RECORD_BUCKET};
  if (!bucket_ask_all(job, &rd, deleted)) return 0;
  bucket_ask_all(job, &rd, purge);
  return 1;
}

static bool purge_awaits_drive(const struct purge_task *kept, const struct walk *w,
                               const struct peer_work *e) {
  const struct object_layer *o = w->runner->o;
  struct key_place place;
  if (e->type == RECORD_BUCKET) {
    for (unsigned d = 0; d < o->map->drive_count; d++)
      if (o->used[d] && kept->inputs.offline[d]) return true;
  } else if (walk_key_place(w, e, &place) >= 0) {
    for (unsigned i = 0; i < place.n; i++)
      if (kept->inputs.offline[place.peers[i]->drive]) return true;
  }
  return false;
}

static bool purge_is_ours(const struct task *task, const struct walk *w, const struct peer_work *e,
                          struct key_place *ret_place) {
  int slot = walk_key_place(w, e, ret_place);
  const bool idle = task->runs_ended && task->last.changed < PURGE_WIDTH;
  if (slot < 0 || (slot > 0 && !(e->overdue && idle))) return false;
  if (MUTANT(PURGE_WITHOUT_ONE)) return true;
  for (unsigned i = 0; i < ret_place->n; i++)
    if (!ret_place->peers[i]->up) return false;
  return e->type == RECORD_UPLOAD || (e->chosen && (!e->missing || MUTANT(PURGE_OVER_NULL)));
}

static _waits_ void collect_garbage(const struct local_drive *local) {
  struct maintain_request gc = {.op = MAINTAIN_GC};
  struct peer_reply reply;
  const bool guarded = guard_keeps_chunks(local);
  do {
    /* A former drive that has lost its index has no rows for the chunks that the tranche needs. */
    gc.keeps_chunks = guarded || tranche_is_running(local->runner->o->placement);
    reply = local_maintain(local, 0, gc);
  } while (reply.err == 0 && reply.maintain.more);
}

static bool purge_is_due(struct task *task, const struct peer_state *state) {
  return state->has_garbage || state->purge_entries;
}

static void purge_note_inputs(struct purge_task *kept, const struct peer_state *state) {
  const struct object_layer *o = kept->task.runner->o;
  struct purge_inputs now = {state->purge_entries, state->rows, state->heal_added,
                             o->placement->number};
  for (unsigned d = 0; d < o->map->drive_count; d++) now.offline[d] = !o->peers[d]->up;
  if (memcmp(&now, &kept->inputs, sizeof now) == 0) return;
  kept->inputs = now;
  kept->read_at_ms = kept->changed_ms = kept->task.began_ms;
}

static _waits_ void purge_queue(struct purge_task *kept, struct walk *w) {
  uint64_t ripe = 0, blocked = 0;
  do {
    for (struct purge_job job = {w->local}; walk_next(w, &job.entry); ripe++) {
      blocked += purge_awaits_drive(kept, w, &job.entry);
      if (job.entry.type == RECORD_BUCKET)
        walk_spawn(w, purge_bucket, xmemdup(&job, sizeof job));
      else if (purge_is_ours(&kept->task, w, &job.entry, &job.place))
        walk_spawn(w, purge_record, xmemdup(&job, sizeof job));
    }
  } while (w->cursor_len);
  if (w->err < 0 || blocked < ripe || kept->task.began_ms < kept->changed_ms + PURGE_SETTLE_MS)
    return;
  kept->read_at_ms = blocked && blocked == kept->inputs.entries
                         ? UINT64_MAX
                         : kept->changed_ms + w->runner->o->purge_after_ms;
}

static _waits_ struct task_result purge_run(struct task *task, const struct peer_state *state) {
  struct purge_task *kept = container_of(task, struct purge_task, task);
  struct walk w = walk_of(task->local, WORK_PURGE, DIV_UP(PURGE_WIDTH, task->runner->local_count));
  purge_note_inputs(kept, state);
  collect_garbage(task->local);
  if (task->began_ms >= kept->read_at_ms) purge_queue(kept, &w);
  w.result.rest_ms = MIN(task->runner->o->purge_after_ms / 4 + 1, PURGE_REST_MS_MAX);
  return w.result;
}

const struct task_type task_purge = {.name = "purge",
                                     .backs_off = true,
                                     .size = sizeof(struct purge_task),
                                     .is_due = purge_is_due,
                                     .run = purge_run};
