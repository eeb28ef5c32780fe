/* blob.c: see blob.h. */
#include "storage/rescue/blob.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/codec.h"
#include "codec/sum/cipher.h"
#include "storage/object/get/manifest.h"
#include "storage/protocol/placement.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"

#define UNIT_BYTES_MAX (1u << 20) /* the largest stripe_unit */

static int reader_lose(struct rescue_reader *r, const char *why) {
  snprintf(r->why, sizeof r->why, "%s", why);
  return ERR_UNAVAILABLE;
}

void rescue_reader_close(struct rescue_reader *r) {
  codec_free(TAKE(r->codec));
  free(TAKE(r->stripe));
}

static int reader_prepare(struct rescue_reader *r, const struct profile *p) {
  const struct profile *last = r->codec ? codec_profile(r->codec) : NULL;
  if (last && last->technique == p->technique && last->k == p->k && last->m == p->m &&
      last->unit_bytes == p->unit_bytes)
    return 0;
  rescue_reader_close(r);
  if (codec_check(p, r->why, sizeof r->why) < 0) return ERR_UNAVAILABLE;
  if (p->unit_bytes > UNIT_BYTES_MAX) return reader_lose(r, "its stripe unit is too large");
  r->stripe = calloc(profile_n(p), p->unit_bytes + STRIPE_ALIGN);
  return r->stripe ? codec_new(p, &r->codec) : -ENOMEM;
}

/* Leaves the data of stripe `s` at the front of r->stripe. It reads parity only if it must. */
static int stripe_rebuild(struct rescue_reader *r, struct rescue_chunks *chunks,
                          const struct stripe_geometry *g, uint64_t s) {
  uint8_t *units[MAP_SLOTS_MAX];
  unsigned n = profile_n(&g->profile);
  uint32_t coded = stripe_unit_coded_len(g, s), data = slots_all(g->profile.k), have = 0;
  for (unsigned i = 0; i < n; i++) {
    uint32_t len = stripe_unit_len(g, s, i);
    units[i] = r->stripe + (size_t)i * coded;
    if (i >= g->profile.k && codec_decodable(r->codec, have)) continue;
    if (len > 0 && !rescue_chunks_read(chunks, i, s, units[i])) continue;
    memset(units[i] + len, 0, coded - len);
    have |= 1u << i;
  }
  if (codec_decodable(r->codec, have))
    return data & ~have ? codec_decode(r->codec, have, data & ~have, units, coded) : 0;
  snprintf(r->why, sizeof r->why,
           "only %d of %u chunks are intact at byte %" PRIu64 ", and any %u would do",
           __builtin_popcount(have), n, s * stripe_data_bytes(&g->profile), codec_d(r->codec));
  return ERR_UNAVAILABLE;
}

static int blob_read(struct rescue_reader *r, const struct row *row, const uint8_t *cipher_key,
                     rescue_sink sink, void *arg) {
  _cleanup_(rescue_chunks_close) struct rescue_chunks chunks = {0};
  _cleanup_(cipher_end) struct cipher cipher = {0};
  if (!row_has_data(row)) return 0;
  int err = reader_prepare(r, &row->profile);
  if (err == 0) err = rescue_chunks_open(&chunks, r->drives, r->catalog, &row->data_id);
  if (err == 0 && cipher_key) err = cipher_begin(&cipher, cipher_key, &row->data_id);
  if (err < 0) return err;
  struct stripe_geometry g = row_geometry(row);
  rescue_chunks_check(&chunks, row, r->stripe);
  for (uint64_t s = 0; s < g.stripe_count && err == 0; s++) {
    size_t len = stripe_len(&g, s);
    err = stripe_rebuild(r, &chunks, &g, s);
    if (err < 0) return err;
    if (cipher_key) cipher_apply(&cipher, s * stripe_data_bytes(&g.profile), r->stripe, len);
    err = sink(arg, slice_of(r->stripe, len));
  }
  return err;
}

static int manifest_sink(void *arg, struct slice bytes) {
  struct byte_writer *w = arg;
  put_bytes(w, bytes);
  return w->failed ? -ENOMEM : 0;
}

static int part_found(void *arg, const struct rescue_version *v) {
  struct row *part = arg;
  if (id128_eq(&v->row.data_id, &part->data_id))
    memcpy(part->digests, v->row.digests, sizeof part->digests);
  return 0;
}

/* The manifest says enough to read a part. The part's own row, if it survives, adds the digests. */
static int part_row(struct rescue_reader *r, const struct rescue_version *v,
                    const struct upload_part *part, struct row *row) {
  struct id128 space = space_uuid(&v->bucket, SPACE_PARTS),
               upload = upload_of_data(&v->row.data_id);
  uint8_t key[PART_KEY_LEN];
  *row = (struct row){
      .kind = ROW_PUT, .data_id = part->data_id, .profile = v->row.profile, .size = part->size};
  if (part->number > PART_NUMBER_MAX) return 0;
  part_key(placement_partition(&v->bucket, v->key), &upload, part->number, key);
  return rescue_versions_walk(r->drives, &space, slice_of(key, sizeof key), part_found, row);
}

int rescue_object_read(struct rescue_reader *r, const struct rescue_version *v,
                       const uint8_t *cipher_key, rescue_sink sink, void *arg) {
  const struct row *row = &v->row;
  if (!row->manifest_len) return blob_read(r, row, cipher_key, sink, arg);
  _cleanup_(byte_writer_free) struct byte_writer manifest = {.max = MANIFEST_BYTES_MAX};
  struct upload_part *parts = NULL;
  unsigned count = 0, i;
  int err = blob_read(r, row, NULL, manifest_sink, &manifest);
  if (err == 0)
    err = manifest_decode(slice_of(manifest.data, manifest.len), row->size, &parts, &count);
  if (err == ERR_CORRUPT || err == ERR_UNAVAILABLE)
    return reader_lose(r, "the list of its parts cannot be rebuilt");
  for (i = 0; i < count && err == 0; i++) {
    struct row part;
    err = part_row(r, v, &parts[i], &part);
    if (err == 0) err = blob_read(r, &part, cipher_key, sink, arg);
  }
  size_t len = strlen(r->why);
  if (err == ERR_UNAVAILABLE)
    snprintf(r->why + len, sizeof r->why - len, " (in part %u)", parts[i - 1].number);
  free(parts);
  return err;
}
