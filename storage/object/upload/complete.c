/* complete.c: the object that an upload becomes; see upload.h and put/upload.c.
 *
 *   register open -> parts -> choose -> PUT of the manifest ... its conditions are true, it has a
 *     version -> register completing (compare-and-swap: one wins) -> ACCEPT -> register gone
 *   register completing -> what it says is proposed again, unless it stands or was overtaken
 *   no register -> is it what the key holds?
 *
 * Where the version is not there and never will be, the register is opened again. Parts that were
 * not chosen go one by one behind the answer; what a crash leaves of them goes with the object. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/digests.h"
#include "storage/object/memory_io.h"
#include "storage/object/put/put.h"
#include "storage/object/upload/ops.h"

#define COMPLETE_ROUNDS 4 /* races lost to requests that did not finish either */
#define OLD_KILLED_MAX 1000

/* What a round finds in the upload's register. */
struct complete_register {
  struct object_get *get;
  const struct row *row;      /* borrowed from `get` */
  struct attr_set open_attrs; /* its attributes while it is open */
  struct version first;       /* the version that it names; zero: it is open */
  struct memory_sink sink;    /* receives its manifest */
  bool others;                /* it names other parts than the caller chooses */
  bool conditional;           /* the complete that named the version had conditions */
};

/* The PUT of the object. */
struct complete_object {
  struct attr_set attrs;
  uint64_t size;
  uint8_t *manifest; /* made from the choice, or read from the register */
  size_t manifest_len;
  struct memory_body body;
  struct object_put *put;
};

/* The compare-and-swap that writes the version's name into the register. */
struct complete_name {
  char text[ID128_HEX_LEN + 1], size_text[24];
  struct attr_set attrs; /* the register's attributes while it is completing */
  struct memory_body body;
  bool won, lost;
};

struct upload_complete {
  struct object_layer *o;
  struct bucket_info bucket, uploads;
  uint8_t key_bytes[OBJECT_KEY_BYTES_MAX], register_bytes[KEY_BYTES_MAX];
  struct slice key, register_key;
  struct id128 upload;
  struct upload_complete_args args; /* its slices are not used */
  struct upload_complete_result result;
  upload_complete_cb cb;
  void *arg;
  unsigned rounds;

  struct complete_register reg;
  struct upload_all all;
  struct upload_choice choice; /* with its ETag and checksums as they are stored */
  struct digests_text digests;
  struct complete_object object;
  struct complete_name name;
  struct attr marks[2]; /* of the register's tombstone */
  unsigned old_at;
  struct byte_writer note;
};

static void complete_begin(struct upload_complete *c);

/* Frees what one round has gathered. */
static void complete_forget(struct upload_complete *c) {
  if (c->reg.get) object_get_close(TAKE(c->reg.get));
  attr_set_free(&c->reg.open_attrs);
  attr_set_free(&c->name.attrs);
  attr_set_free(&c->object.attrs);
  free(c->all.parts);
  free(c->all.old);
  free(c->choice.chosen);
  free(TAKE(c->object.manifest));
  byte_writer_free(&c->reg.sink.bytes);
  c->all = (struct upload_all){0};
  c->choice = (struct upload_choice){0};
  c->name.won = c->name.lost = c->reg.others = false;
  c->reg.first = (struct version){0};
}

static void complete_free(struct upload_complete *c) {
  complete_forget(c);
  byte_writer_free(&c->note);
  c->o->running--;
  free(c);
}

/* ---- behind the answer ---- */

static void old_killed(void *arg, const struct object_kill_result *result);

/* Deletes the next version of a part that the object does not name, or ends. */
static void old_next(struct upload_complete *c) {
  struct bucket_info parts = upload_space(&c->bucket, SPACE_PARTS);
  uint8_t key[PART_KEY_LEN];
  if (c->old_at < MIN(c->all.old_count, (unsigned)OLD_KILLED_MAX)) {
    const struct upload_old *old = &c->all.old[c->old_at++];
    struct object_version version = {.op_id = old->op_id};
    part_key(placement_partition(&c->bucket.uuid, c->key), &c->upload, old->number, key);
    if (object_kill_start(c->o, &parts, slice_of(key, sizeof key), &version, old_killed, c) == 0)
      return;
  }
  complete_free(c);
}

static void old_killed(void *arg, const struct object_kill_result *result) {
  (void)result;
  old_next(arg);
}

/* Adds the parts that the client did not list to those that it replaced. */
static void old_collect(struct upload_complete *c) {
  unsigned next = 0, room = c->all.old_count + c->all.count - MIN(c->choice.count, c->all.count);
  if (!c->choice.chosen || room == c->all.old_count) return;
  struct upload_old *old = realloc(c->all.old, room * sizeof *old);
  if (!old) return;
  c->all.old = old;
  for (unsigned i = 0; i < c->all.count && c->all.old_count < room; i++) {
    if (next < c->choice.count && c->choice.chosen[next] == i)
      next++;
    else
      old[c->all.old_count++] = (struct upload_old){c->all.parts[i].number, c->all.parts[i].op_id};
  }
}

static void complete_set_etag(struct upload_complete *c, struct slice stored) {
  char room[ETAG_BYTES_MAX];
  const struct slice etag = digests_etag(&c->o->digest_keys, stored, room);
  snprintf(c->result.etag, sizeof c->result.etag, "%.*s", (int)etag.len, (const char *)etag.data);
}

static void complete_answer(struct upload_complete *c, int err) {
  c->result.err = err;
  if (c->reg.get) object_get_close(TAKE(c->reg.get));
  c->cb(c->arg, &c->result);
  if (err == 0)
    old_collect(c);
  else
    c->all.old_count = 0;
  old_next(c);
}

/* ---- the register afterwards ---- */

static void register_ended(void *arg, const struct object_put_result *result) {
  struct upload_complete *c = arg;
  bool changed = result->err == ERR_PRECONDITION || result->err == ERR_NO_SUCH_KEY;
  if (c->result.err < 0 && changed) complete_begin(c); /* it names another version by now */
  /* The next request ends a register that stays. */
  else
    complete_answer(c, c->result.err);
}

/* Deletes the register. With `done` the parts stay, because the object names them. After a failure
 * the register must still name the failed version, because another request may have begun again. */
static void register_end(struct upload_complete *c, bool done) {
  bool plain = c->bucket.versioning == VERSIONING_OFF;
  c->marks[0] = (struct attr){SLICE_LIT(UPLOAD_DONE),
                              slice_str(plain ? UPLOAD_DONE_PLAIN : UPLOAD_DONE_KEPT)};
  c->marks[1] = (struct attr){SLICE_LIT(UPLOAD_FIRST), slice_str(c->name.text)};
  struct object_put_args args = {.bucket = &c->uploads,
                                 .key = c->register_key,
                                 .kind = ROW_TOMB,
                                 .attrs = done ? c->marks : nullptr,
                                 .attr_count = done ? ARRAY_LEN(c->marks) : 0};
  if (c->result.err < 0) args.conditions.if_match = slice_str(c->name.text);
  if (object_put_start(c->o, &args, register_ended, c, nullptr) < 0)
    complete_answer(c, c->result.err);
}

static void register_reopened(void *arg, const struct object_put_result *result) {
  struct upload_complete *c = arg;
  int why = c->result.err, err = result->err;
  bool changed = err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_CONFLICT;
  c->result.aborted = !c->args.choose && err == 0;
  if (!c->args.choose)
    complete_answer(c, changed ? ERR_CONFLICT : err);
  else if (why != ERR_OVERTAKEN)
    complete_answer(c, why); /* whatever the register says: nothing will come of that version */
  else if (err == 0 || changed)
    complete_begin(c);
  else
    complete_answer(c, ERR_UNAVAILABLE);
}

/* Opens the register again, because the version that it names will never exist. An abort deletes it
 * instead, which full drives allow. */
static void register_reopen(struct upload_complete *c) {
  struct object_put_args args = {.bucket = &c->uploads,
                                 .key = c->register_key,
                                 .kind = c->args.choose ? ROW_PUT : ROW_TOMB,
                                 .attrs = c->reg.open_attrs.attrs,
                                 .attr_count = c->args.choose ? c->reg.open_attrs.count : 0,
                                 .etag = SLICE_LIT(UPLOAD_OPEN),
                                 .conditions.if_match = slice_str(c->name.text)};
  if (object_put_start(c->o, &args, register_reopened, c, nullptr) < 0)
    complete_answer(c, c->result.err == ERR_OVERTAKEN ? ERR_UNAVAILABLE : c->result.err);
}

/* ---- the object ---- */

static void complete_traced(void *arg, int err, bool maybe) {
  struct upload_complete *c = arg;
  if (err < 0) {
    complete_answer(c, ERR_UNKNOWN_OUTCOME);
  } else if (maybe) {
    /* The drives cannot tell whether the version was once chosen. In a versioned bucket it may
     * still turn out to be an older version, which needs its parts. */
    c->result.err = ERR_NO_SUCH_KEY;
    register_end(c, c->object.size > 0 && c->bucket.versioning != VERSIONING_OFF);
  } else {
    register_reopen(c);
  }
}

/* Handles a missing version with a later write above it. The complete begins again under another
 * name, unless the version may have existed, which would make that a second write. */
static void complete_overtaken(struct upload_complete *c) {
  struct id128 name = version_as_id(&c->reg.first);
  c->result.err = ERR_OVERTAKEN;
  if (c->object.size == 0) /* no drive keeps a trace of an object without data */
    complete_traced(c, 0, true);
  else if (upload_trace_start(c->o, &c->bucket, c->key, &c->upload, &name, complete_traced, c) < 0)
    complete_answer(c, ERR_UNKNOWN_OUTCOME);
}

/* An abort only looks for the version, and gives it up if it is missing. A versioned bucket does
 * not allow that, so there the abort finishes a complete that has no conditions. */
static bool complete_only_looks(const struct upload_complete *c) {
  bool kept = c->bucket.versioning != VERSIONING_OFF;
  return c->reg.others || (!c->args.choose && (!kept || c->reg.conditional));
}

static void complete_put(void *arg, const struct object_put_result *result) {
  struct upload_complete *c = arg;
  int err = result->err;
  c->object.put = nullptr;
  /* The register decides what happens next if another request has named a version, if other writers
   * refused ours, or if the upload has ended. */
  if (c->name.lost || (c->name.won && err == ERR_CONFLICT) || err == ERR_UPLOAD_OVER) {
    complete_begin(c);
    return;
  }
  c->result.keep = result->keep;
  c->result.op_id = result->op_id;
  c->result.size = c->object.size;
  c->result.no_object = err == ERR_NO_SUCH_KEY;
  c->result.unmet = result->unmet;
  complete_set_etag(c, slice_str(c->choice.etag));
  bool recalled = !version_is_zero(&c->reg.first), kept = c->bucket.versioning != VERSIONING_OFF;
  if (err == 0 || err == ERR_DONE) {
    /* Below a later version, ours may have become chosen only because a reader looked for it. We
     * cannot report success, because the later writer may have been told that there was no
     * object. */
    c->result.err = result->below ? ERR_NO_SUCH_KEY : 0;
    register_end(c, c->object.size > 0);
  } else if (err == ERR_OVERTAKEN) {
    complete_overtaken(c);
  } else if (recalled && kept && complete_only_looks(c)) {
    complete_answer(c, ERR_CONFLICT); /* no version can be given up where they are kept */
  } else if (recalled && !kept && (err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY)) {
    c->result.err = c->reg.others ? ERR_OVERTAKEN : err;
    register_reopen(c);
  } else {
    complete_answer(c, err);
  }
}

static void complete_named(void *arg, const struct object_put_result *result) {
  struct upload_complete *c = arg;
  int err = result->err;
  c->name.won = err == 0;
  c->name.lost = err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY || err == ERR_CONFLICT;
  object_put_named(c->object.put, err);
}

/* Records the version in the register, once the conditions hold. */
static void complete_name(void *arg, struct object_put *put, const struct version *first) {
  struct upload_complete *c = arg;
  struct id128 id = version_as_id(first);
  c->object.put = put;
  id128_hex(&id, c->name.text);
  snprintf(c->name.size_text, sizeof c->name.size_text, "%llu", (unsigned long long)c->object.size);
  memory_body_init(&c->name.body, c->o->env, slice_of(c->object.manifest, c->object.manifest_len));
  int err = attr_set_add(&c->name.attrs, UPLOAD_FIRST, slice_str(c->name.text));
  if (err == 0) err = attr_set_add(&c->name.attrs, UPLOAD_SIZE, slice_str(c->name.size_text));
  if (err == 0) err = attr_set_add(&c->name.attrs, UPLOAD_ETAG, slice_str(c->choice.etag));
  if (err == 0 && write_conditions_any(&c->args.conditions))
    err = attr_set_add(&c->name.attrs, UPLOAD_IF, SLICE_LIT("1"));
  if (err == 0 && c->note.len)
    err = attr_set_add(&c->name.attrs, UPLOAD_NOTE, slice_of(c->note.data, c->note.len));
  struct object_put_args args = {.bucket = &c->uploads,
                                 .key = c->register_key,
                                 .kind = ROW_PUT,
                                 .body = &c->name.body.body,
                                 .attrs = c->name.attrs.attrs,
                                 .attr_count = c->name.attrs.count,
                                 .etag = slice_str(c->name.text),
                                 .conditions.if_match = SLICE_LIT(UPLOAD_OPEN)};
  if (err == 0) err = object_put_start(c->o, &args, complete_named, c, nullptr);
  if (err < 0) object_put_named(put, err);
}

static void complete_propose(struct upload_complete *c) {
  struct slice manifest = slice_of(c->object.manifest, c->object.manifest_len);
  struct put_upload upload = {.data_id = manifest_data_id(&c->upload, manifest),
                              .register_key = c->register_key,
                              .size = c->object.size,
                              .first = c->reg.first,
                              .look_only = complete_only_looks(c),
                              .name = complete_name};
  const bool stores = c->object.size > 0 && !upload.look_only;
  memory_body_init(&c->object.body, c->o->env, manifest);
  struct object_put_args args = {.bucket = &c->bucket,
                                 .key = c->key,
                                 .kind = ROW_PUT,
                                 .body = stores ? &c->object.body.body : nullptr,
                                 .attrs = c->object.attrs.attrs,
                                 .attr_count = c->object.attrs.count,
                                 .conditions = c->args.conditions,
                                 .etag = slice_str(c->choice.etag),
                                 .note = slice_of(c->note.data, c->note.len),
                                 .beneath = c->args.beneath,
                                 .upload = &upload};
  for (unsigned i = 0; i < args.attr_count; i++)
    args.foreign = args.foreign || slice_eq(args.attrs[i].name, SLICE_LIT(ATTR_FOREIGN));
  int err = object_put_start(c->o, &args, complete_put, c, &c->object.put);
  if (err < 0) complete_answer(c, err);
}

/* ---- an open register ---- */

/* Collects the attributes that the register had while it was open, without those of the choice. */
static int complete_open_attrs(struct upload_complete *c) {
  int err = attr_set_of_row(&c->reg.open_attrs, c->reg.row, CHECKSUM_PREFIX);
  attr_set_drop(&c->reg.open_attrs, SLICE_LIT(UPLOAD_FIRST));
  attr_set_drop(&c->reg.open_attrs, SLICE_LIT(UPLOAD_SIZE));
  attr_set_drop(&c->reg.open_attrs, SLICE_LIT(UPLOAD_ETAG));
  attr_set_drop(&c->reg.open_attrs, SLICE_LIT(UPLOAD_IF));
  attr_set_drop(&c->reg.open_attrs, SLICE_LIT(ATTR_FOREIGN));
  attr_set_drop(&c->reg.open_attrs, SLICE_LIT(UPLOAD_NOTE));
  return err;
}

/* A register that a released host has reopened still has the checksum of the abandoned choice. The
 * new choice may have none to replace it with. */
static void complete_drop_sums(struct attr_set *set) {
  for (unsigned i = set->count; i-- > 0;)
    if (slice_starts_with(set->attrs[i].name, SLICE_LIT(CHECKSUM_PREFIX)))
      attr_set_drop(set, set->attrs[i].name);
}

static int complete_attrs(struct upload_complete *c) {
  const struct upload_choice *choice = &c->choice;
  int err = complete_open_attrs(c);
  if (err == 0) err = attr_set_of_row(&c->name.attrs, c->reg.row, UPLOAD_FIRST);
  if (err == 0) err = attr_set_of_row(&c->object.attrs, c->reg.row, UPLOAD_ATTRS);
  complete_drop_sums(&c->name.attrs);
  complete_drop_sums(&c->object.attrs);
  for (unsigned i = 0; err == 0 && i < choice->attr_count; i++) {
    const struct attr *attr = &choice->attrs[i];
    attr_set_drop(&c->name.attrs, attr->name); /* A failed complete left it there. */
    attr_set_drop(&c->object.attrs, attr->name);
    if (c->name.attrs.count == ATTR_COUNT_MAX) return ERR_TOO_LARGE;
    c->name.attrs.attrs[c->name.attrs.count++] = *attr;
    c->object.attrs.attrs[c->object.attrs.count++] = *attr;
  }
  return err;
}

/* Lets the caller choose, and encrypts the digests. The same choice gives the same bytes. */
static int complete_choose(struct upload_complete *c, const struct upload_part *parts,
                           unsigned count, struct upload_choice *choice) {
  struct digest_key key;
  int err = c->args.choose(c->arg, c->reg.row, parts, count, choice);
  if (err < 0) return err;
  if (!digest_key_find(&c->o->digest_keys, row_attr_find(c->reg.row, DIGESTS_UPLOAD_ATTR), &key))
    return ERR_UNAVAILABLE;
  if (!key.id[0]) return 0;
  err = digests_encrypt(&key, &c->upload, choice->etag, choice->attrs, choice->attr_count,
                        &c->digests);
  if (err == 0) memcpy(choice->etag, c->digests.etag, sizeof choice->etag);
  return err;
}

static void complete_listed(void *arg, int err, const struct upload_all *all) {
  struct upload_complete *c = arg;
  struct upload_choice *choice = &c->choice;
  c->all = *all;
  if (err == 0) err = complete_choose(c, c->all.parts, c->all.count, choice);
  if (err == 0) err = complete_attrs(c);
  if (err == 0)
    err = manifest_encode(c->all.parts, choice->chosen, choice->count, &c->object.manifest,
                          &c->object.manifest_len);
  if (err < 0) {
    complete_answer(c, err);
    return;
  }
  c->object.size = 0;
  for (unsigned i = 0; i < choice->count; i++)
    c->object.size += c->all.parts[choice->chosen[i]].size;
  complete_propose(c);
}

/* ---- an upload that another request was completing ---- */

static int complete_recall(struct upload_complete *c) {
  struct slice first = row_attr_find(c->reg.row, UPLOAD_FIRST),
               etag = row_attr_find(c->reg.row, UPLOAD_ETAG);
  struct slice size = row_attr_find(c->reg.row, UPLOAD_SIZE);
  struct id128 id;
  if (hex_decode(first, id.bytes, sizeof id.bytes) < 0 || etag.len > ETAG_BYTES_MAX || !size.data ||
      size.len >= sizeof c->name.size_text)
    return ERR_CORRUPT;
  c->reg.first = version_of_id(&id);
  c->reg.conditional = row_attr_find(c->reg.row, UPLOAD_IF).data;
  id128_hex(&id, c->name.text);
  memcpy(c->choice.etag, etag.data, etag.len);
  memcpy(c->name.size_text, size.data, size.len);
  c->name.size_text[size.len] = 0;
  c->object.size = strtoull(c->name.size_text, nullptr, 10);
  if (c->note.len == 0) put_bytes(&c->note, row_attr_find(c->reg.row, UPLOAD_NOTE));
  int err = c->note.failed ? -ENOMEM : complete_open_attrs(c);
  return err < 0 ? err : attr_set_of_row(&c->object.attrs, c->reg.row, UPLOAD_ATTRS);
}

/* ---- none ---- */

static void complete_looked(void *arg, int err, const struct row *row) {
  struct upload_complete *c = arg;
  struct id128 upload = err == 0 ? upload_of_data(&row->data_id) : c->upload;
  bool ours = err == 0 && row->manifest_len && id128_eq(&upload, &c->upload);
  if (err == 0 && !ours) err = ERR_NO_SUCH_KEY;
  if (err == 0 && digests_etag_is_unknown(&c->o->digest_keys, row->etag)) err = ERR_UNAVAILABLE;
  if (err == 0) {
    c->result.keep = row->keep;
    c->result.op_id = row->op_id;
    c->result.size = row->size;
    complete_set_etag(c, row->etag);
  }
  complete_answer(c, err);
}

/* ---- the register ---- */

static void complete_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct upload_complete *c = arg;
  if (err < 0) {
    if (err == ERR_NO_SUCH_KEY)
      err = key_read_start(c->o, c->bucket.pool, &c->bucket.uuid, c->key, complete_looked, c,
                           nullptr);
    if (err < 0) complete_answer(c, err);
    return;
  }
  c->reg.get = get;
  c->reg.row = row;
  if (slice_eq(row->etag, SLICE_LIT(UPLOAD_OPEN))) {
    err = c->args.choose ? 0 : ERR_CONFLICT; /* an abort looks again */
    if (err == 0)
      err = upload_all_start(c->o, &c->bucket, c->key, &c->upload, 0, PART_NUMBER_MAX,
                             complete_listed, c);
  } else {
    err = complete_recall(c);
    if (err == 0) {
      memory_sink_init(&c->reg.sink, c->o->env, MANIFEST_BYTES_MAX);
      object_get_read(TAKE(c->reg.get), 0, row->size, &c->reg.sink.sink);
      return;
    }
  }
  if (err < 0) complete_answer(c, err);
}

/* Returns whether this request chooses the same parts as the register. A client must not get an
 * object of other parts. */
static bool complete_is_ours(struct upload_complete *c) {
  struct upload_choice choice = {0};
  struct upload_part *parts = nullptr;
  unsigned count = 0;
  int err = manifest_decode(slice_of(c->object.manifest, c->object.manifest_len), c->object.size,
                            &parts, &count);
  if (err == 0) err = complete_choose(c, parts, count, &choice);
  bool ours = err == 0 && choice.count == count && strcmp(choice.etag, c->choice.etag) == 0;
  free(choice.chosen);
  free(parts);
  return ours;
}

static void complete_read(void *arg, int err, bool sent_any) {
  struct upload_complete *c = arg;
  (void)sent_any;
  if (err < 0) {
    complete_answer(c, err);
    return;
  }
  c->object.manifest = TAKE(c->reg.sink.bytes.data);
  c->object.manifest_len = c->reg.sink.bytes.len;
  c->reg.sink.bytes = (struct byte_writer){0};
  c->reg.others = c->args.choose && !complete_is_ours(c);
  complete_propose(c);
}

static const struct object_get_ops complete_get_ops = {complete_found, complete_read};

static void complete_begin(struct upload_complete *c) {
  complete_forget(c);
  int err = c->rounds++ < COMPLETE_ROUNDS ? 0 : ERR_UNKNOWN_OUTCOME;
  if (err == 0)
    err = object_get_start(c->o, &c->uploads, c->register_key, true, &complete_get_ops, c, nullptr);
  if (err < 0) complete_answer(c, err);
}

int upload_complete_start(struct object_layer *o, const struct upload_complete_args *args,
                          upload_complete_cb cb, void *arg) {
  if (args->key.len == 0 || args->key.len > OBJECT_KEY_BYTES_MAX) return ERR_INVALID;
  struct upload_complete *c = calloc(1, sizeof *c);
  if (!c) return -ENOMEM;
  c->o = o;
  c->args = *args;
  c->bucket = *args->bucket;
  c->uploads = upload_space(args->bucket, SPACE_UPLOADS);
  c->upload = *args->upload;
  c->key = slice_copy(c->key_bytes, args->key);
  c->register_key = slice_of(c->register_bytes, upload_key(c->key, &c->upload, c->register_bytes));
  c->cb = cb;
  c->arg = arg;
  c->note.max = ROW_BYTES_MAX;
  put_bytes(&c->note, args->note);
  int err = c->note.failed ? -ENOMEM
                           : object_get_start(o, &c->uploads, c->register_key, true,
                                              &complete_get_ops, c, nullptr);
  if (err < 0) {
    byte_writer_free(&c->note);
    free(c);
    return err;
  }
  o->running++;
  return 0;
}
