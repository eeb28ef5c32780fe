/* upload.c: what a PUT does differently for a part or a manifest; see put.h.
 *
 * A part is a PUT of its own key, with a longer ETag. The object is a PUT of the manifest. Several
 * gateways may try it at once, and again after a crash, but it must not take effect twice: that
 * would undo a write in between, and drives drop the parts when its first row is superseded.
 *
 * The version therefore gets its name before its first ACCEPT, and every later proposal goes
 * through the promise round. If the base is that version, or stands above its name, the proposal
 * ends. In a versioned bucket a later base proves nothing, so the PUT looks for the version by
 * name. If it is missing, the PUT does not put it above the later one, because lists order versions
 * by name. Nor does it put it above an older version that was proposed again meanwhile, because
 * after a kill its mark would lie below where replies end. upload/complete.c may begin again under
 * another name.
 *
 * A PUT that finds the version missing and does not propose it gives it up. It proposes what the
 * key holds again above that name, which stops all other gateways. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/put/put.h"
#include "storage/protocol/instance.h"

static void put_upload_take_name(struct object_put *put, const struct version *ver) {
  put->name.given = true;
  put->name.ver = *ver;
  put->op_id = version_as_id(ver);
}

static void put_upload_split_note(struct object_put *put) {
  struct put_upload *u = &put->args.upload;
  const size_t head = PART_NOTE_HEAD_BYTES_MAX;
  if (u->note.len <= head) return;
  u->note_tail = (struct attr){SLICE_LIT(PART_NOTE_TAIL_ATTR),
                               slice_of(u->note.data + head, u->note.len - head)};
  u->note.len = head;
  put->args.attrs = &u->note_tail;
  put->args.attr_count = 1;
}

void put_upload_begin(struct object_put *put) {
  const struct put_upload *u = &put->args.upload;
  if (u->is_part) {
    put_upload_split_note(put);
    return;
  }
  put->in_parts = true;
  put->data_id = instance_blob(&put->place.bucket, &u->data_id);
  put->name.again = !version_is_zero(&u->first);
  put->conditional = put->conditional || put->name.again;
  put->beneath.on = put->beneath.on && !put->name.again; /* The name is its place. */
  if (put->name.again) put_upload_take_name(put, &u->first);
}

void put_upload_etag(struct object_put *put) {
  struct slice note = put->args.upload.note;
  size_t len = strlen(put->etag);
  const struct id128 logical = instance_blob(&put->place.bucket, &put->data_id);
  id128_hex(&logical, put->etag + len);
  len += ID128_HEX_LEN;
  if (note.len) memcpy(put->etag + len, note.data, MIN(note.len, ETAG_BYTES_MAX - len));
}

/* ---- the name ---- */

bool put_upload_name(struct object_put *put, const struct version *ver) {
  if (put->name.given) return false;
  put->state = PUT_NAME;
  put->name.ver = *ver;
  put->args.upload.name(put->args.arg, put, ver);
  return true;
}

void object_put_named(struct object_put *put, int err) {
  put->name.done = true;
  put->name.err = err;
  env_timer_start(put->env, &put->kick, 0);
}

bool put_name_step(struct object_put *put) {
  if (!put->name.done) return false;
  struct version ver = put->name.ver;
  if (put->name.err < 0) {
    put_fail(put, put->name.err);
    return true;
  }
  put_upload_take_name(put, &ver);
  put_accept_start(put, &ver);
  return true;
}

/* ---- what became of it ---- */

static bool put_upload_above(const struct object_put *put, const struct classification *c) {
  return c->verdict != VERDICT_ABSENT && version_cmp(&c->row.ver, &put->name.ver) > 0;
}

int put_upload_condition(const struct object_put *put, const struct classification *c) {
  if (c->verdict != VERDICT_ABSENT && id128_eq(&c->row.op_id, &put->op_id)) return ERR_DONE;
  if (put_upload_above(put, c) && !MUTANT(COMPLETE_TWICE)) return ERR_OVERTAKEN;
  return put->args.upload.look_only ? ERR_PRECONDITION : 0;
}

bool put_upload_gives_up(const struct object_put *put, int err) {
  return put->name.again && put->args.bucket.versioning == VERSIONING_OFF &&
         (err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY);
}

static void put_looked(void *arg, int err, const struct row *row) {
  struct object_put *put = arg;
  put->look = nullptr;
  put->result.below = true;
  if (err == 0) put_deliver_found(put, row);
  if (err == 0 && id128_eq(&row->op_id, &put->op_id))
    put_fail(put, ERR_DONE);
  else
    put_fail(put, err < 0 && err != ERR_NO_SUCH_VERSION ? ERR_UNAVAILABLE : ERR_OVERTAKEN);
  put_advance(put);
}

bool put_upload_look(struct object_put *put, const struct classification *base) {
  if (put->args.bucket.versioning == VERSIONING_OFF || !put_upload_above(put, base)) return false;
  if (id128_eq(&base->row.op_id, &put->op_id)) return false;
  struct object_version version = {.is_null = !put_keeps(put), .op_id = put->op_id};
  int err = key_read_version_start(put->o, put->place.pool, &put->place.bucket, put->args.key,
                                   &version, put_looked, put, &put->look);
  if (err < 0)
    put_fail(put, ERR_UNAVAILABLE);
  else
    put->state = PUT_LOOK;
  return true;
}
