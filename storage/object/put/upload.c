/* upload.c: parts, and the object that is made of them; see put.h.
 *
 * A part is a PUT of its own key whose ETag says more. The object is a PUT of the manifest that may
 * be tried by several at once, and again after a crash, but must not take effect twice: a later
 * write in between would come undone, and drives let go of the parts with the first row of it that
 * was superseded. So the version gets its name before its first ACCEPT, and every proposal but that
 * one goes through the promise round, whose base tells: the version itself, or anything above its
 * name, is the end of it. Where versions are kept a later one above says nothing, and the version
 * is looked for by its name; where it is not there, it is not put above the later one either, for
 * lists go by names. Nor above an older one that was proposed again meanwhile: if the version were
 * killed, the mark would stand under its name, below what replies end with. Under another name it
 * may begin again: see upload/complete.c.
 *
 * Who finds the version absent and does not propose it gives it up: what the key holds is proposed
 * again above its name, where all others who would propose it meet that. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/object/put/put.h"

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
  put->data_id = u->data_id;
  put->name.again = !version_is_zero(&u->first);
  put->conditional = put->conditional || put->name.again;
  if (put->name.again) put_upload_take_name(put, &u->first);
}

void put_upload_etag(struct object_put *put) {
  struct slice note = put->args.upload.note;
  size_t len = strlen(put->etag);
  id128_hex(&put->data_id, put->etag + len);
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
  put->name.look = NULL;
  put->result.below = true;
  if (err == 0 && id128_eq(&row->op_id, &put->op_id))
    put_fail(put, ERR_DONE);
  else
    put_fail(put, err < 0 && err != ERR_NO_SUCH_VERSION ? ERR_UNAVAILABLE : ERR_OVERTAKEN);
  put_advance(put);
}

bool put_upload_look(struct object_put *put, const struct classification *base) {
  if (put->args.bucket.versioning == VERSIONING_OFF || !put_upload_above(put, base)) return false;
  if (id128_eq(&base->row.op_id, &put->op_id)) return false;
  struct object_version version = {.is_null = put->args.bucket.versioning == VERSIONING_SUSPENDED,
                                   .op_id = put->op_id};
  int err = key_read_version_start(put->o, put->place.pool, &put->place.bucket, put->args.key,
                                   &version, put_looked, put, &put->name.look);
  if (err < 0)
    put_fail(put, ERR_UNAVAILABLE);
  else
    put->state = PUT_LOOK;
  return true;
}
