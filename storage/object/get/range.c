/* range.c: reads the bytes or the parts of the version that get.c has found (object.h). */
#include <assert.h>
#include <errno.h>

#include "config/base/err.h"
#include "storage/object/get/get.h"
#include "storage/protocol/slots.h"

static void get_streamed(void *arg, int err, bool sent_any, uint32_t bad) {
  struct object_get *get = arg;
  get->range.stream = nullptr;
  get->range.parts_stream = nullptr;
  get_heal(get, bad);
  get_end(get, err, sent_any);
}

/* Collects the chunks that came with the replies, so that a small object needs no second round
 * trip. */
static bool get_inline_chunks(const struct object_get *get, struct stripe_reader_inline *chunks) {
  bool any = false;
  uint64_t stripes = row_geometry(&get->found.row).stripe_count;
  if (!get->gather) return false;
  slots_foreach(i, get->gather->replied) {
    const struct peer_rows *rows = &get->gather->replies->rows[i];
    if (rows->count == 0 || !rows->inline_chunk.data || rows->inline_unit_count != stripes ||
        !id128_eq(&rows->rows[0].row.data_id, &get->found.row.data_id))
      continue;
    chunks->bytes[i] = rows->inline_chunk;
    chunks->crcs[i] = rows->inline_crcs;
    any = true;
  }
  return any;
}

static struct get_stream_args get_stream_args_of(struct object_get *get) {
  return (struct get_stream_args){
      .place = &get->place,
      .row = &get->found.row,
      .healthy = get->found.healthy,
      .offset = get->range.offset,
      .len = get->range.len,
      .cipher_key = get->range.ciphered ? &get->range.cipher_key : nullptr,
      .sink = get->range.sink,
      .cb = get_streamed,
      .arg = get};
}

/* Frees the replies, unless the stream reads inline chunks from them. */
static void get_gather_done(struct object_get *get, bool any_inline) {
  if (any_inline)
    gather_stop(get->gather);
  else
    gather_close(TAKE(get->gather));
}

static struct manifest_key get_manifest_key(struct object_get *get) {
  return manifest_key_of(&get->place.bucket, &get->found.row, get_stream_args_of(get).cipher_key);
}

/* Looks into the cache, unless the GET has its manifest already. */
static bool get_find_manifest(struct object_get *get) {
  if (get->manifest.decoded || !get->found.row.manifest_len) return get->manifest.decoded;
  const struct manifest_key key = get_manifest_key(get);
  get->manifest.decoded = manifest_cache_find(get->o->manifests, &key);
  if (get->manifest.decoded) gather_close(TAKE(get->gather));
  return get->manifest.decoded;
}

static int get_stream_parts(struct object_get *get) {
  const struct manifest *m = get->manifest.decoded;
  struct get_stream_args args = get_stream_args_of(get);
  const unsigned first = manifest_part_at(m, args.offset);
  args.offset -= m->starts[first];
  return parts_stream_start(get->o, &args, m->parts + first, m->count - first,
                            &get->range.parts_stream);
}

static void get_parts_read(void *arg, int err, struct upload_part *parts, unsigned count,
                           uint32_t bad) {
  struct object_get *get = arg;
  get_heal(get, bad);
  gather_close(TAKE(get->gather));
  const struct manifest_key key = get_manifest_key(get);
  if (err == 0) get->manifest.decoded = manifest_cache_add(get->o->manifests, &key, parts, count);
  if (err == 0 && get->cancelled) err = ERR_CANCELLED;
  if (get->state == GET_LISTING) {
    get_parts_tell(get, err);
    return;
  }
  if (err == 0) err = get_stream_parts(get);
  if (err < 0) get_end(get, err == -ENOMEM ? ERR_SLOW_DOWN : err, false);
}

static int get_read_start(struct object_get *get) {
  struct get_stream_args args = get_stream_args_of(get);
  struct stripe_reader_inline chunks = {0};
  int err;
  if (get_find_manifest(get)) return get_stream_parts(get);
  bool any_inline = get_inline_chunks(get, &chunks);
  args.inline_chunks = &chunks;
  if (get->found.row.manifest_len)
    err = manifest_read_start(get->o, &args, get_parts_read, get);
  else
    err = get_stream_start(get->o, &args, &get->range.stream);
  if (err == 0) get_gather_done(get, any_inline);
  return err;
}

void object_get_read(struct object_get *get, uint64_t offset, uint64_t len, struct sink *sink) {
  assert(get->state == GET_FOUND && get->want_data);
  assert(len > 0 && offset < get->found.row.size && len <= get->found.row.size - offset);
  if (get->cancelled) {
    get_end_later(get, ERR_CANCELLED);
    return;
  }
  get->range.offset = offset;
  get->range.len = len;
  get->range.sink = sink;
  int err = get_read_start(get);
  if (err < 0)
    get_end_later(get, err == -ENOMEM ? ERR_SLOW_DOWN : ERR_UNAVAILABLE);
  else
    get->state = GET_STREAMING;
}

void object_get_cipher(struct object_get *get, const struct object_key *key) {
  assert(get->state == GET_FOUND);
  get->range.cipher_key = *key;
  get->range.ciphered = true;
  digests_unlock_row(key, &get->found.digests, &get->found.row);
}

void object_get_parts(struct object_get *get, object_parts_cb cb, void *arg) {
  assert(get->state == GET_FOUND && get->found.row.manifest_len);
  struct get_stream_args args = get_stream_args_of(get);
  struct stripe_reader_inline chunks = {0};
  get->manifest.cb = cb;
  get->manifest.arg = arg;
  get->state = GET_LISTING;
  bool any_inline = get_inline_chunks(get, &chunks);
  args.inline_chunks = &chunks;
  if (!get_find_manifest(get) && manifest_read_start(get->o, &args, get_parts_read, get) == 0) {
    get_gather_done(get, any_inline);
    return;
  }
  env_timer_start(get->o->env, &get->timer, 0); /* known already, or no memory */
}
