/* parts.c: see parts.h. */
#include "storage/object/get/parts.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/memory_io.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"

/* ---- the manifest ---- */

struct manifest_read {
  struct object_layer *o;
  struct memory_sink sink;
  uint64_t size; /* of the object */
  manifest_read_cb cb;
  void *arg;
};

static void manifest_streamed(void *arg, int err, bool sent_any, uint32_t bad) {
  struct manifest_read *m = arg;
  struct upload_part *parts = NULL;
  unsigned count = 0;
  (void)sent_any;
  if (err == 0)
    err = manifest_decode(slice_of(m->sink.bytes.data, m->sink.bytes.len), m->size, &parts, &count);
  m->o->running--;
  m->cb(m->arg, err, parts, count, bad);
  byte_writer_free(&m->sink.bytes);
  free(m);
}

int manifest_read_start(struct object_layer *o, const struct get_stream_args *args,
                        manifest_read_cb cb, void *arg) {
  struct get_stream *stream;
  struct manifest_read *m = calloc(1, sizeof *m);
  if (!m) return -ENOMEM;
  m->o = o;
  m->size = args->row->size;
  m->cb = cb;
  m->arg = arg;
  memory_sink_init(&m->sink, o->env, args->row->manifest_len);
  struct get_stream_args all = *args;
  all.offset = 0;
  all.len = args->row->manifest_len;
  all.cipher_key = NULL; /* it names data, and holds none */
  all.sink = &m->sink.sink;
  all.cb = manifest_streamed;
  all.arg = m;
  int err = get_stream_start(o, &all, &stream);
  if (err < 0) {
    free(m);
    return err;
  }
  o->running++;
  return 0;
}

/* ---- the parts ---- */

struct parts_stream {
  struct object_layer *o;
  struct key_place place;
  struct profile profile;
  struct id128 upload;
  const struct upload_part *parts;
  unsigned count, at;
  uint64_t skip, left; /* of part `at`; in all */
  bool ciphered;
  uint8_t cipher_key[CIPHER_KEY_LEN];
  struct sink *sink;
  get_stream_cb cb;
  void *arg;
  struct get_stream *stream; /* of part `at` */
  uint64_t taken;            /* what it was asked for */
  bool sent_any, cancelled;
};

static void parts_end(struct parts_stream *s, int err) {
  get_stream_cb cb = s->cb;
  void *arg = s->arg;
  bool sent_any = s->sent_any;
  explicit_bzero(s->cipher_key, sizeof s->cipher_key);
  s->o->running--;
  free(s);
  cb(arg, err, sent_any, 0);
}

/* A part's row stands under a key of its own, and so does its place in the heal queue. */
static void parts_heal(struct parts_stream *s, uint32_t missing) {
  const struct upload_part *part = &s->parts[s->at];
  struct version ver = version_of_id(&part->op_id);
  struct key_place place = s->place;
  uint8_t key[PART_KEY_LEN];
  if (missing == 0) return;
  place.bucket = space_uuid(&place.bucket, SPACE_PARTS);
  part_key(place.partition, &s->upload, part->number, key);
  commit_send(s->o, &place, slice_of(key, sizeof key), &ver, missing, slots_all(place.n));
}

static void parts_streamed(void *arg, int err, bool sent_any, uint32_t bad);

/* Passes over parts without bytes. */
static int parts_next(struct parts_stream *s) {
  while (s->skip >= s->parts[s->at].size) {
    s->skip -= s->parts[s->at++].size;
    assert(s->at < s->count); /* the parts make the object */
  }
  const struct upload_part *part = &s->parts[s->at];
  struct row row = {
      .kind = ROW_PUT, .data_id = part->data_id, .profile = s->profile, .size = part->size};
  s->taken = MIN(part->size - s->skip, s->left);
  struct get_stream_args args = {.place = &s->place,
                                 .row = &row,
                                 .healthy = slots_all(s->place.n),
                                 .offset = s->skip,
                                 .len = s->taken,
                                 .cipher_key = s->ciphered ? s->cipher_key : NULL,
                                 .sink = s->sink,
                                 .cb = parts_streamed,
                                 .arg = s};
  return get_stream_start(s->o, &args, &s->stream);
}

static void parts_streamed(void *arg, int err, bool sent_any, uint32_t bad) {
  struct parts_stream *s = arg;
  s->stream = NULL;
  s->sent_any = s->sent_any || sent_any;
  parts_heal(s, bad);
  s->left -= err == 0 ? s->taken : 0;
  s->skip += s->taken;
  if (err == 0 && s->left > 0 && s->cancelled) err = ERR_CANCELLED;
  if (err == 0 && s->left > 0) {
    err = parts_next(s);
    if (err == 0) return;
  }
  parts_end(s, err == -ENOMEM ? ERR_SLOW_DOWN : err);
}

int parts_stream_start(struct object_layer *o, const struct get_stream_args *args,
                       const struct upload_part *parts, unsigned count,
                       struct parts_stream **ret_stream) {
  struct parts_stream *s = calloc(1, sizeof *s);
  if (!s) return -ENOMEM;
  assert(args->len > 0 && args->offset + args->len <= args->row->size);
  s->o = o;
  s->place = *args->place;
  s->profile = args->row->profile;
  s->upload = upload_of_data(&args->row->data_id);
  s->place.reading = s->upload; /* This keeps the later parts in the drives' trash. */
  s->parts = parts;
  s->count = count;
  s->skip = args->offset;
  s->left = args->len;
  s->ciphered = args->cipher_key;
  if (s->ciphered) memcpy(s->cipher_key, args->cipher_key, CIPHER_KEY_LEN);
  s->sink = args->sink;
  s->cb = args->cb;
  s->arg = args->arg;
  int err = parts_next(s);
  if (err < 0) {
    free(s);
    return err;
  }
  o->running++;
  *ret_stream = s;
  return 0;
}

void parts_stream_cancel(struct parts_stream *s) {
  s->cancelled = true;
  if (s->stream) get_stream_cancel(s->stream);
}
