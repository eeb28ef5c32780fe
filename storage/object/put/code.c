/* code.c: a window of the body into units; see put.h.
 *
 * One piece of CPU work per window, and one at a time, so that the running sums and the running
 * chunk digests see the windows in order. Inside, stripe after stripe: each is summed, encrypted
 * where that is wanted, encoded and given its CRCs while it is in the cache. */
#include <assert.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "storage/object/put/put.h"
#include "storage/protocol/instance.h"

#define CODE_PARITY_CHEAPER 16 /* One parity chunk with CRCs is that much quicker than a hash. */

static int put_cipher_begin(struct object_put *put) {
  struct put_code *c = &put->code;
  const struct id128 id = instance_blob(&put->place.bucket, &put->data_id);
  if (!c->key.sealed) return cipher_begin(&c->cipher, c->key.bytes, &id);
  const struct seal_blob blob =
      stripe_seal_blob(&id, put->args.upload.number | (c->compresses ? SEAL_PART_COMPRESSED : 0));
  return seal_begin(&c->seal, c->key.bytes, &blob);
}

int put_code_begin(struct object_put *put) {
  put_hash_begin(put);
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++) {
    if (!(put->code.sum_kinds >> kind & 1)) continue;
    int err = checksum_begin(&put->code.sums[kind], (enum checksum_kind)kind);
    if (err < 0) return err;
  }
  if (put->body.length == 0) return 0;
  for (unsigned i = 0; i < put->place.n; i++) {
    int err = chunk_digest_begin(&put->code.chunk_digests[i], &put->data_id, i);
    if (err < 0) return err;
  }
  return 0;
}

/* Where the units of a stripe stand. `coded` is what the coder works on, `r` the stripe's bytes,
 * and `plain` those among them that come from the body. */
struct put_stripe {
  uint8_t *data[MAP_SLOTS_MAX];
  uint8_t *parity[MAP_SLOTS_MAX];
  uint32_t coded;
  size_t r, plain;
};

static struct put_stripe put_stripe_of(const struct object_put *put, const struct put_window *w,
                                       unsigned at) {
  const struct profile *p = &put->profile;
  size_t full = (size_t)stripe_data_bytes(p);
  struct put_stripe s = {.coded = p->unit_bytes};
  s.plain = MIN(put_stripe_bytes(put), w->len - at * put_stripe_bytes(put));
  s.r = put->code.key.sealed ? stripe_sealed_len(p, s.plain) : s.plain;
  if (s.r < full) s.coded = stripe_tail_unit_len(p, s.r);
  uint8_t *base = w->buf.data + at * full;
  for (unsigned i = 0; i < p->k; i++) s.data[i] = base + (size_t)i * s.coded;
  uint8_t *parity = w->buf.data + (size_t)put_window_room(put, w) * p->k * put->shape.stride;
  for (unsigned j = 0; j < p->m; j++)
    s.parity[j] = parity + ((size_t)at * p->m + j) * put->shape.stride;
  return s;
}

void put_sum(struct object_put *put, const uint8_t *data, size_t len) {
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++)
    if (put->code.sum_kinds >> kind & 1) checksum_update(&put->code.sums[kind], data, len);
}

/* Returns how many bytes of the body stand in a unit of a sealed stripe. */
static size_t put_unit_plain(const struct put_stripe *s, unsigned unit) {
  size_t room = s->coded - SEAL_TAG_LEN, before = unit * room;
  return s->plain > before ? MIN(room, s->plain - before) : 0;
}

/* The body was read in one piece. This moves its units apart to make room for the tags, the last
 * one first. */
static void put_spread(struct object_put *put, struct put_window *w) {
  for (unsigned at = w->stripe_count; at-- > 0;) {
    struct put_stripe s = put_stripe_of(put, w, at);
    const uint8_t *from = w->buf.data + at * put_stripe_bytes(put);
    size_t room = s.coded - SEAL_TAG_LEN;
    for (unsigned i = put->profile.k; i-- > 0;) {
      size_t len = put_unit_plain(&s, i);
      memmove(s.data[i], from + i * room, len);
      memset(s.data[i] + len, 0, room - len);
    }
  }
}

static void put_seal(struct object_put *put, const struct put_stripe *s, uint64_t stripe) {
  for (unsigned i = 0; i < put->profile.k; i++) {
    struct seal_unit unit = {.data = s->data[i],
                             .len = s->coded,
                             .index = i,
                             .stripe = stripe,
                             .stripe_bytes = s->plain};
    if (!put->code.compresses) put_sum(put, unit.data, put_unit_plain(s, i));
    seal_close(&put->code.seal, &unit);
  }
}

static void put_code_stripe(struct object_put *put, struct put_window *w, unsigned at) {
  const struct profile *p = &put->profile;
  struct put_stripe s = put_stripe_of(put, w, at);
  uint64_t stripe = w->stripe_first + at;
  uint32_t len[MAP_SLOTS_MAX] = {0}, crcs[MAP_SLOTS_MAX];
  assert(s.data[0]);
  if (put->code.key.sealed) {
    put_seal(put, &s, stripe);
  } else {
    if (!put->code.compresses) put_sum(put, s.data[0], s.r);
    if (put->code.ciphered)
      cipher_apply(&put->code.cipher, stripe * stripe_data_bytes(p), s.data[0], s.r);
  }
  memset(s.data[0] + s.r, 0, (size_t)p->k * s.coded - s.r);
  for (unsigned i = 0; i < put->place.n; i++) {
    size_t start = (size_t)i * s.coded;
    len[i] = i >= p->k ? s.coded : s.r > start ? (uint32_t)MIN(s.r - start, s.coded) : 0;
    crcs[i] = unit_crc_seed(&put->data_id, i, stripe);
  }
  codec_encode_crc(put->code.codec, (const uint8_t *const *)s.data, s.parity, s.coded, len, crcs);
  for (unsigned i = 0; i < put->place.n; i++) {
    uint8_t *data = i < p->k ? s.data[i] : s.parity[i - p->k];
    w->units[i][at] = (struct peer_unit){.data = data, .len = len[i], .crc = crcs[i]};
    chunk_digest_unit(&put->code.chunk_digests[i], crcs[i], len[i]);
  }
}

static void put_code_run(struct env_work *work) {
  struct object_put *put = container_of(work, struct object_put, code.work);
  struct put_window *w = put_window_of(put, put->code.seq - 1);
  struct put_code *c = &put->code;
  const int replaced = c->compresses ? put_compress_run(put, w) : 0;
  c->compresses = replaced > 0;
  c->err = MIN(replaced, 0);
  if (c->err == 0 && c->seq == 1 && c->ciphered) c->err = put_cipher_begin(put);
  if (c->err < 0) return;
  if (put->code.key.sealed) put_spread(put, w);
  for (unsigned at = 0; at < w->stripe_count; at++) put_code_stripe(put, w, at);
}

static void put_code_done(struct env_work *work) {
  struct object_put *put = container_of(work, struct object_put, code.work);
  struct put_window *w = put_window_of(put, put->code.seq - 1);
  w->state = WINDOW_CODED;
  if (put->body.err == 0) put->body.err = put->code.err;
  if (put->code.compresses)
    put_compress_done(put, w);
  else
    put_compress_free(put);
  put->code.working = false;
  put_unref_advance(put);
}

/* Returns the cost in the env's unit, which is bytes hashed. */
static size_t put_code_cost(const struct object_put *put, const struct put_window *w) {
  if (put->code.compresses) return 2 * w->len + put->compress.stream.out.len;
  if (put->code.sum_kinds || put->code.ciphered) return w->len;
  return w->len * MAX(put->profile.m, 2u) / CODE_PARITY_CHEAPER;
}

void put_code_start(struct object_put *put, struct put_window *w) {
  w->state = WINDOW_CODING;
  put->code.working = true;
  put->code.compresses = put->compress.on;
  put_compress_prepare(put);
  put->code.work = (struct env_work){
      .run = put_code_run, .done = put_code_done, .cost_bytes = put_code_cost(put, w)};
  put_ref(put);
  env_work(put->env, &put->code.work);
}

static int put_body_verdict(struct object_put *put) {
  struct object_put_sums sums = {.size = put->body.size};
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++)
    if (put->code.sum_kinds >> kind & 1) checksum_end(&put->code.sums[kind], sums.of[kind]);
  put->code.sum_kinds = 0;
  if (put->hashes[LANE_SHA256].wanted)
    lane_hash_end(&put->hashes[LANE_SHA256].sum, sums.of[CHECKSUM_SHA256]);
  return put->args.body_ended ? put->args.body_ended(put->args.arg, &sums) : 0;
}

int put_code_end(struct object_put *put) {
  uint8_t md5[MD5_LEN];
  if (put->hashes[LANE_MD5].wanted) {
    lane_hash_end(&put->hashes[LANE_MD5].sum, md5);
    if (put->args.has_md5_wanted && !digest_equal(md5, put->args.md5_wanted, MD5_LEN)) {
      put->result.wrong_md5 = true;
      memcpy(put->result.md5, md5, MD5_LEN);
      return ERR_BAD_DIGEST;
    }
    if (!put->args.has_etag) hex_encode(md5, sizeof md5, put->etag);
  }
  int refused = put_body_verdict(put);
  if (refused < 0) return refused;
  if (put->code.proof)
    seal_proof(put->code.key.bytes, put->body.size, &(struct id128){{0}}, put->code.proof);
  if (put->args.upload.is_part) put_upload_etag(put);
  if (put->body.size == 0) { /* no blob, no chunks */
    put->data_id = (struct id128){{0}};
    put->shape.is_inline = true;
    return 0;
  }
  for (unsigned i = 0; i < put->place.n; i++)
    chunk_digest_end(&put->code.chunk_digests[i], &put->code.digests[i]);
  put->code.digested = true;
  return 0;
}

void put_code_abort(struct object_put *put) {
  put_compress_free(put);
  seal_end(&put->code.seal);
  cipher_end(&put->code.cipher);
  for (int kind = 0; kind < CHECKSUM_KINDS; kind++) checksum_abort(&put->code.sums[kind]);
  for (unsigned i = 0; i < put->place.n; i++) chunk_digest_abort(&put->code.chunk_digests[i]);
}
