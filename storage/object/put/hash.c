/* hash.c: the MD5 and the SHA-256 of the body; see put.h.
 *
 * Each hash of a window is CPU work of its own, so that the env can compute it side by side with
 * those of other PUTs. It runs while the window is coded and staged, unless a cipher or the
 * compressor is going to overwrite the bytes. A small window is hashed at once. */
#include "storage/object/put/put.h"

#define HASH_AT_ONCE_BYTES_MAX (32u << 10)

void put_hash_begin(struct object_put *put) {
  put->hashes[LANE_MD5].wanted =
      put->args.kind == ROW_PUT && (!put->args.has_etag || put->args.has_md5_wanted);
  put->hashes[LANE_SHA256].wanted = put->code.sum_kinds >> CHECKSUM_SHA256 & 1;
  put->code.sum_kinds &= ~(1u << CHECKSUM_SHA256);
  for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) {
    put->hashes[kind].put = put;
    lane_hash_begin(&put->hashes[kind].sum, kind);
  }
}

static void put_hash_run(struct env_work *work) {
  lane_hash_update(work->hash->hash, work->hash->data, work->hash->len);
}

static void put_hash_done(struct env_work *work) {
  struct put_hash *h = container_of(work, struct put_hash, work);
  h->working = false;
  h->seq++;
  put_unref_advance(h->put);
}

static void put_hash_next(struct object_put *put, struct put_hash *h) {
  if (!h->wanted) h->seq = put->body.seq;
  if (h->working || h->seq == put->body.seq) return;
  const struct put_window *w = put_window_of(put, h->seq);
  if (w->len <= HASH_AT_ONCE_BYTES_MAX) {
    lane_hash_update(&h->sum, w->buf.data, w->len);
    h->seq++;
    return;
  }
  h->job = (struct lane_job){.hash = &h->sum, .data = w->buf.data, .len = w->len};
  h->work = (struct env_work){
      .run = put_hash_run, .done = put_hash_done, .cost_bytes = w->len, .hash = &h->job};
  h->working = true;
  put_ref(put);
  env_work(put->env, &h->work);
}

void put_hash_step(struct object_put *put) {
  for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) put_hash_next(put, &put->hashes[kind]);
}

uint64_t put_hashed(const struct object_put *put) {
  return MIN(put->hashes[LANE_MD5].seq, put->hashes[LANE_SHA256].seq);
}

bool put_hash_reads(struct object_put *put, const struct put_window *w) {
  for (const struct put_hash *h = put->hashes; h < put->hashes + LANE_KINDS; h++)
    if (h->working && w == put_window_of(put, h->seq)) return true;
  return false;
}
