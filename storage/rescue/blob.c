/* blob.c: see blob.h. */
#include "storage/rescue/blob.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/codec.h"
#include "codec/compress.h"
#include "codec/unseal.h"
#include "codec/unseal_range.h"
#include "config/base/alloc.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/slots.h"

struct blob {
  struct rescue_reader *reader;
  const struct row *row;
  struct stripe_geometry geometry;
  struct rescue_chunks chunks;
  struct cipher cipher;
  struct seal seal;
  struct unseal_range range; /* in place of `seal`, if the row is recoded */
  struct unseal_search search;
};

/* The units lie side by side in the reader's buffer. */
struct stripe {
  uint64_t number, offset;
  size_t len; /* of its plain bytes */
  uint32_t coded_len, have;
  uint8_t *units[MAP_SLOTS_MAX];
};

int rescue_lose(struct rescue_reader *r, const char *why) {
  snprintf(r->why, sizeof r->why, "%s", why);
  return ERR_UNAVAILABLE;
}

void rescue_reader_close(struct rescue_reader *r) {
  codec_free(TAKE(r->codec));
  free(TAKE(r->stripe));
}

static int reader_prepare(struct rescue_reader *r, const struct profile *p) {
  if (r->codec && profile_eq(codec_profile(r->codec), p)) return 0;
  rescue_reader_close(r);
  if (codec_check(p, r->why, sizeof r->why) < 0) return ERR_UNAVAILABLE;
  if (!stripe_sealable(p)) return rescue_lose(r, "its stripe unit is not valid");
  r->stripe = calloc(profile_n(p), p->unit_bytes);
  return r->stripe ? codec_new(p, &r->codec) : -ENOMEM;
}

/* Reads units. Unless `all` is set, it reads only as much parity as decoding needs. */
static void stripe_load(struct blob *b, struct stripe *s, bool all) {
  const struct profile *p = &b->row->profile;
  s->coded_len = stripe_unit_coded_len(&b->geometry, s->number);
  s->have = 0;
  for (unsigned i = 0; i < profile_n(p); i++) {
    uint32_t len = stripe_unit_len(&b->geometry, s->number, i);
    s->units[i] = b->reader->stripe + (size_t)i * s->coded_len;
    if (!all && i >= p->k && codec_decodable(b->reader->codec, s->have)) continue;
    if (len > 0 && b->search.avoid >> i & 1) continue;
    if (len > 0 && !rescue_chunks_read(&b->chunks, i, s->number, s->units[i])) continue;
    memset(s->units[i] + len, 0, s->coded_len - len);
    s->have |= 1u << i;
  }
}

static int stripe_unseal(struct blob *b, struct stripe *s) {
  const struct profile *p = &b->row->profile;
  struct unseal u = {.codec = b->reader->codec,
                     .seal = &b->seal,
                     .profile = p,
                     .size = b->row->size,
                     .stripe = s->number,
                     .want = slots_all(p->k)};
  uint32_t forged = 0;
  memcpy(u.units, s->units, sizeof u.units);
  int err = unseal_stripe(&u, s->have, &forged);
  if (err == ERR_CORRUPT) {
    stripe_load(b, s, true);
    err = unseal_stripe(&u, s->have, &forged);
  }
  size_t plain = s->coded_len - SEAL_TAG_LEN;
  uint8_t *front = b->reader->stripe;
  for (size_t i = 1; i < p->k; i++) memmove(front + i * plain, front + i * s->coded_len, plain);
  rescue_chunks_blame(&b->chunks, forged);
  return err == ERR_CORRUPT ? rescue_lose(b->reader, "its data fail authentication") : err;
}

/* Leaves the stripe's bytes at the front of the reader's buffer: plain, unless it is recoded. */
static int stripe_rebuild(struct blob *b, struct stripe *s) {
  struct rescue_reader *r = b->reader;
  stripe_load(b, s, false);
  if (!codec_decodable(r->codec, s->have)) {
    snprintf(r->why, sizeof r->why,
             "only %u of %u chunks are intact at byte %" PRIu64 ", and any %u would do",
             slots_count(s->have), profile_n(&b->row->profile), s->offset, codec_d(r->codec));
    return ERR_UNAVAILABLE;
  }
  if (b->seal.evp) return stripe_unseal(b, s);
  uint32_t lost = slots_all(b->row->profile.k) & ~s->have;
  int err = lost ? codec_decode(r->codec, s->have, lost, s->units, s->coded_len) : 0;
  if (b->cipher.evp) cipher_apply(&b->cipher, s->offset, r->stripe, s->len);
  return err;
}

/* Sends the rest of a recoded blob. ERR_CORRUPT means that a sealed unit does not open. */
static int recoded_send(struct blob *b, rescue_sink sink, void *arg) {
  const uint64_t full = stripe_data_bytes(&b->row->profile);
  uint64_t at, len;
  int err = 0;
  unseal_range_rewind(&b->range, &at, &len);
  while (err == 0 && b->range.at < b->range.end) {
    struct stripe s = {.number = at / full, .offset = b->range.at};
    struct slice plain, stored = slice_of(b->reader->stripe + at % full,
                                          stripe_len(&b->geometry, s.number) - at % full);
    at += stored.len;
    err = stripe_rebuild(b, &s);
    while (err == 0 && stored.len > 0) {
      err = unseal_range_take(&b->range, &stored, &plain);
      if (plain.len > 0) err = sink(arg, plain);
    }
  }
  return err;
}

/* No client waits for a rescue, so its search has no clock. */
static int recoded_read(struct blob *b, rescue_sink sink, void *arg) {
  do {
    const uint64_t before = b->range.at;
    int err = recoded_send(b, sink, arg);
    if (b->range.at > before) {
      rescue_chunks_blame(&b->chunks, b->search.avoid);
      b->search.tries = 0;
    }
    if (err != ERR_CORRUPT && !(err == ERR_UNAVAILABLE && b->search.avoid)) return err;
  } while (unseal_search_next(&b->search, &b->row->profile, 0, UINT64_MAX));
  return rescue_lose(b->reader, "its data fail authentication");
}

static int blob_key(struct blob *b, const struct id128 *bucket, const struct object_key *key,
                    unsigned part) {
  const struct id128 id = instance_blob(bucket, &b->row->data_id);
  if (!b->row->sealed) return cipher_begin(&b->cipher, key->bytes, &id);
  if (!row_may_be_sealed(b->row))
    return rescue_lose(b->reader, "its data is not encrypted and authenticated as expected");
  const struct seal_blob place = stripe_seal_blob(&id, part);
  if (!row_is_recoded(b->row)) return seal_begin(&b->seal, key->bytes, &place);
  b->range.size = b->range.end = b->row->size;
  return unseal_range_begin(&b->range, key->bytes, &place);
}

static void blob_close(struct blob *b) {
  unseal_range_end(&b->range);
  rescue_chunks_close(&b->chunks);
  cipher_end(&b->cipher);
  seal_end(&b->seal);
}

static int stored_read(struct rescue_reader *r, const struct id128 *bucket, const struct row *row,
                       const struct object_key *key, unsigned part, rescue_sink sink, void *arg) {
  _cleanup_(blob_close) struct blob b = {.reader = r, .row = row};
  const struct profile *p = &row->profile;
  assert(key || !row->sealed);
  if (!row_has_data(row)) return 0;
  int err = reader_prepare(r, p);
  if (err == 0) err = rescue_chunks_open(&b.chunks, r->drives, r->inventory, &row->data_id);
  if (err == 0 && key) err = blob_key(&b, bucket, key, part);
  if (err < 0) return err;
  b.geometry = row_geometry(row);
  rescue_chunks_check(&b.chunks, row, r->stripe);
  if (row_is_recoded(row)) return recoded_read(&b, sink, arg);
  uint64_t size = row->sealed ? row->size : b.geometry.size;
  uint64_t full = row->sealed ? stripe_sealed_bytes(p) : stripe_data_bytes(p);
  for (struct stripe s = {0}; s.offset < size && err == 0; s.number++, s.offset += s.len) {
    s.len = MIN(full, size - s.offset);
    err = stripe_rebuild(&b, &s);
    if (err == 0) err = sink(arg, slice_of(r->stripe, s.len));
  }
  return err;
}

struct compressed_sink {
  struct rescue_reader *reader;
  struct decompressor blocks;
  rescue_sink sink;
  void *arg;
  uint8_t room[COMPRESS_BLOCK_BYTES];
};

static int compressed_take(void *arg, struct slice stored) {
  struct compressed_sink *c = arg;
  int err = 0;
  if (!c->sink && c->blocks.at == c->blocks.end) return ERR_DONE;
  while (err == 0 && stored.len && c->blocks.at < c->blocks.end) {
    struct slice plain = {};
    err = decompressor_take(&c->blocks, &stored, c->room, &plain);
    if (err == ERR_CORRUPT) return rescue_lose(c->reader, "a compressed block is damaged");
    if (plain.len && c->sink) err = c->sink(c->arg, plain);
  }
  return err;
}

static void compressed_sink_free(struct compressed_sink **c) {
  decompressor_free(&(*c)->blocks);
  free(*c);
}

static struct compressed_sink *compressed_sink_new(struct rescue_reader *r, uint64_t size) {
  struct compressed_sink *c = xcalloc(1, sizeof *c);
  c->reader = r;
  c->blocks.size = c->blocks.end = size;
  return c;
}

int rescue_blob_read(struct rescue_reader *r, const struct id128 *bucket, const struct row *row,
                     const struct object_key *key, unsigned part, rescue_sink sink, void *arg) {
  if (!row->compressed_len) return stored_read(r, bucket, row, key, part, sink, arg);
  const struct row stored = row_of_compressed(row);
  _cleanup_(compressed_sink_free) struct compressed_sink *c = compressed_sink_new(r, row->size);
  c->sink = sink;
  c->arg = arg;
  int err = stored_read(r, bucket, &stored, key, part | SEAL_PART_COMPRESSED, compressed_take, c);
  if (err == 0 && c->blocks.at < row->size) err = rescue_lose(r, "a compressed block is missing");
  return err;
}

bool rescue_blob_recognise(struct rescue_reader *r, const struct id128 *bucket, struct row *row) {
  _cleanup_(compressed_sink_free) struct compressed_sink *c =
      compressed_sink_new(r, COMPRESS_SIZE_UNKNOWN);
  (void)stored_read(r, bucket, row, nullptr, 0, compressed_take, c);
  if (c->blocks.block == 0) return false;
  /* If the frames break off, the read will fail at the same place. */
  row->compressed_len = row->size;
  row->size = c->blocks.at == c->blocks.end ? c->blocks.size : c->blocks.at + 1;
  return true;
}
