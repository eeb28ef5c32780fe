/* parts.c: see parts.h. */
#include "storage/object/get/parts.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

#include "codec/unseal.h"
#include "config/base/err.h"
#include "storage/object/memory_io.h"
#include "storage/object/quorum/oneway.h"
#include "storage/object/quorum/reread.h"
#include "storage/object/quorum/settle.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"

/* ---- the manifest ---- */

struct manifest_read {
  struct object_layer *o;
  struct get_stream_args args;
  struct memory_sink sink;
  struct id128 digest; /* zero: any */
  struct unseal_search search;
  manifest_read_cb cb;
  void *arg;
};

static int manifest_stream(struct manifest_read *m) {
  struct get_stream *stream;
  byte_writer_free(&m->sink.bytes);
  memory_sink_init(&m->sink, m->o->env, m->args.len);
  m->args.avoid = m->search.avoid;
  int err = get_stream_start(m->o, &m->args, &stream);
  m->args.inline_chunks = nullptr; /* The caller lends them to the start only. */
  return err;
}

static bool manifest_stream_again(struct manifest_read *m) {
  if (!m->search.tries) STAT_ADD(m->o->stats.crc_failures, 1);
  return unseal_search_next(&m->search, &m->args.row->profile, env_now_ms(m->o->env),
                            m->o->peer_timeout_ms) &&
         manifest_stream(m) == 0;
}

static bool manifest_is_forged(const struct manifest_read *m, struct slice bytes) {
  if (id128_is_zero(&m->digest)) return false;
  struct id128 digest = manifest_digest(bytes);
  return !id128_eq(&digest, &m->digest);
}

static void manifest_streamed(void *arg, int err, bool sent_any, uint32_t bad) {
  struct manifest_read *m = arg;
  struct slice bytes = slice_of(m->sink.bytes.data, m->sink.bytes.len);
  struct upload_part *parts = nullptr;
  unsigned count = 0;
  (void)sent_any;
  if (err == 0 ? manifest_is_forged(m, bytes) : m->search.tries > 0) {
    bad &= ~m->args.avoid;
    if (manifest_stream_again(m)) return;
    err = ERR_UNAVAILABLE;
  }
  if (err == 0) err = manifest_decode(bytes, m->args.row->size, &parts, &count);
  m->o->running--;
  m->cb(m->arg, err, parts, count, bad);
  byte_writer_free(&m->sink.bytes);
  free(m);
}

int manifest_read_start(struct object_layer *o, const struct get_stream_args *args,
                        manifest_read_cb cb, void *arg) {
  struct manifest_read *m = calloc(1, sizeof *m);
  if (!m) return -ENOMEM;
  m->o = o;
  m->cb = cb;
  m->arg = arg;
  if (args->cipher_key) m->digest = args->cipher_key->manifest;
  m->args = *args;
  m->args.offset = 0;
  m->args.len = args->row->manifest_len;
  m->args.cipher_key = nullptr; /* it names data, and holds none */
  m->args.sink = &m->sink.sink;
  m->args.cb = manifest_streamed;
  m->args.arg = m;
  int err = manifest_stream(m);
  if (err < 0) {
    free(m);
    return err;
  }
  o->running++;
  return 0;
}

/* ---- the parts ---- */

#define HINT_TRIP_MS_MIN 8          /* A window that takes so long may have waited for a seek. */
#define HINT_CHUNK_BYTES (8u << 20) /* Each drive is told of about so much. */
#define HINT_PARTS_MAX 16

struct parts_stream {
  struct object_layer *o;
  struct key_place place;
  struct profile profile;
  struct id128 upload;
  const struct upload_part *parts;
  unsigned count, at;
  uint64_t skip, left; /* of part `at`; in all */
  bool ciphered;
  struct object_key cipher_key;
  struct sink *sink;
  get_stream_cb cb;
  void *arg;
  struct get_stream *stream; /* of part `at` */
  uint64_t taken;            /* what it was asked for */
  struct get_stream *early;  /* of the next part, or NULL */
  struct flow flow;
  unsigned hinted;        /* the last part that the drives were told of */
  uint64_t young_ms;      /* when the stream of a young object began, or 0 */
  uint64_t tried_ms;      /* when the last attempt at part `at` began */
  struct env_timer again; /* runs while there is no `stream` */
  bool sent_any, cancelled;
};

static void parts_end(struct parts_stream *s, int err) {
  get_stream_cb cb = s->cb;
  void *arg = s->arg;
  bool sent_any = s->sent_any;
  env_timer_stop(s->o->env, &s->again);
  get_stream_free(s->early);
  explicit_bzero(&s->cipher_key, sizeof s->cipher_key);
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
  commit_send_damage(s->o, &place, slice_of(key, sizeof key), &ver, missing);
}

static struct row part_row(const struct parts_stream *s, const struct upload_part *part) {
  return (struct row){.kind = ROW_PUT,
                      .sealed = s->cipher_key.sealed,
                      .data_id = instance_blob(&s->place.bucket, &part->data_id),
                      .profile = s->profile,
                      .size = part->size,
                      .compressed_len = part->compressed_len};
}

static void part_hint(struct parts_stream *s, const struct upload_part *part, uint64_t len) {
  const struct row row = part_row(s, part);
  const struct peer_request hint = {
      .verb = PEER_FETCH,
      .chunk = {.data_id = row.data_id,
                .profile = row.profile,
                .units_after =
                    DIV_UP(MIN(len, row_stored_len(&row)), stripe_data_bytes(&row.profile))},
      .unit_count = 1};
  if (len > 0)
    (void)oneway_send(s->o, &s->place, SLICE_LIT(""), &hint,
                      s->flow.sources & key_place_awake(&s->place), nullptr, nullptr);
}

/* A hard disk reads ahead only within a chunk, and would stand still between two parts. Hints let
 * it read the next ones into its page cache, which takes no stripe buffer. They go out several at a
 * time, so that a disk that serves many GETs seeks less often. */
static void parts_hint(struct parts_stream *s) {
  const uint64_t reach = (uint64_t)s->profile.k * HINT_CHUNK_BYTES, rest = s->left - s->taken;
  if (s->flow.slowest_ms < HINT_TRIP_MS_MIN || !s->flow.sources || s->place.background) return;
  uint64_t ahead = 0;
  unsigned at = s->at;
  while (at < s->hinted) ahead += s->parts[++at].size;
  if (ahead > reach / 2) return;
  while (ahead < MIN(reach, rest) && at - s->at < HINT_PARTS_MAX) {
    const struct upload_part *part = &s->parts[s->hinted = ++at];
    part_hint(s, part, MIN(part->size, rest - ahead));
    ahead += part->size;
  }
}

static void parts_streamed(void *arg, int err, bool sent_any, uint32_t bad);
static void parts_step(void *arg, bool asked_all);

/* Starts the stream of the bytes from `skip` on in part `at`. If it is early and its blob is
 * recoded, or needs its index, nothing starts. */
static int parts_open(struct parts_stream *s, unsigned at, uint64_t skip, uint64_t left, bool early,
                      struct get_stream **ret_stream) {
  const struct upload_part *part = &s->parts[at];
  const struct row row = part_row(s, part);
  struct get_stream_args args = {.place = &s->place,
                                 .row = &row,
                                 .healthy = slots_all(s->place.n),
                                 .offset = skip,
                                 .len = MIN(part->size - skip, left),
                                 .cipher_key = s->ciphered ? &s->cipher_key : nullptr,
                                 .part = part->number,
                                 .flow = &s->flow,
                                 .early = early,
                                 .step = parts_step,
                                 .sink = s->sink,
                                 .cb = parts_streamed,
                                 .arg = s};
  const bool waits = row_is_recoded(&row) || (row.compressed_len && args.len < row.size);
  return early && waits ? 0 : get_stream_start(s->o, &args, ret_stream);
}

/* The next part begins early, so that the line does not stand still between the two. */
static void parts_step(void *arg, bool asked_all) {
  struct parts_stream *s = arg;
  parts_hint(s);
  if (!asked_all) return;
  if (s->early)
    get_stream_expect(s->early);
  else if (s->left > s->taken && s->parts[s->at + 1].size > 0)
    (void)parts_open(s, s->at + 1, 0, s->left - s->taken, true, &s->early);
}

/* Passes over parts without bytes. */
static int parts_next(struct parts_stream *s) {
  while (s->skip >= s->parts[s->at].size) {
    s->skip -= s->parts[s->at++].size;
    assert(s->at < s->count); /* the parts make the object */
  }
  s->taken = MIN(s->parts[s->at].size - s->skip, s->left);
  s->tried_ms = env_now_ms(s->o->env);
  if (!s->early) return parts_open(s, s->at, s->skip, s->left, false, &s->stream);
  s->stream = TAKE(s->early);
  get_stream_go(s->stream);
  return 0;
}

static void parts_again(struct env_timer *t) {
  struct parts_stream *s = container_of(t, struct parts_stream, again);
  const int err = s->cancelled ? ERR_CANCELLED : parts_next(s);
  if (err < 0) parts_end(s, err == -ENOMEM ? ERR_SLOW_DOWN : err);
}

static void parts_streamed(void *arg, int err, bool sent_any, uint32_t bad) {
  struct parts_stream *s = arg;
  s->stream = nullptr;
  /* A drive may have the manifest before it has synced its chunk of a part. */
  const bool late = bad && s->young_ms && s->tried_ms < s->young_ms + s->o->peer_timeout_ms;
  if (err == ERR_UNAVAILABLE && late && !sent_any) {
    get_stream_free(TAKE(s->early));
    env_timer_start(s->o->env, &s->again, reread_late_pause_ms(s->tried_ms - s->young_ms));
    return;
  }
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
  if (s->ciphered) s->cipher_key = *args->cipher_key;
  s->sink = args->sink;
  s->cb = args->cb;
  s->arg = args->arg;
  s->young_ms = reread_is_young(o, args->row) ? env_now_ms(o->env) : 0;
  s->again.fire = parts_again;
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
  if (s->stream)
    get_stream_cancel(s->stream);
  else
    env_timer_start(s->o->env, &s->again, 0);
}
