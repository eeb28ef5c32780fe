/* hash.c: the MD5 of the body; see put.h.
 *
 * The MD5 of a window is CPU work of its own, so that the env can compute it side by side with
 * those of other PUTs. It runs while the window is coded and staged, unless a cipher is going to
 * overwrite the bytes. A small window is hashed at once. */
#include "storage/object/put/put.h"

#define HASH_AT_ONCE_BYTES_MAX (32u << 10)

void put_hash_begin(struct object_put *put) {
  put->hash.wanted = put->args.kind == ROW_PUT && (!put->args.has_etag || put->args.has_md5_wanted);
  md5_begin(&put->hash.md5);
}

static void put_hash_run(struct env_work *work) {
  md5_update(work->md5->md5, work->md5->data, work->md5->len);
}

static void put_hash_done(struct env_work *work) {
  struct object_put *put = container_of(work, struct object_put, hash.work);
  put->hash.working = false;
  put->hash.seq++;
  put_unref_advance(put);
}

void put_hash_step(struct object_put *put) {
  struct put_hash *h = &put->hash;
  if (!h->wanted) h->seq = put->body.seq;
  if (h->working || h->seq == put->body.seq) return;
  const struct put_window *w = put_window_of(put, h->seq);
  if (w->len <= HASH_AT_ONCE_BYTES_MAX) {
    md5_update(&h->md5, w->buf.data, w->len);
    h->seq++;
    return;
  }
  h->job = (struct md5_job){.md5 = &h->md5, .data = w->buf.data, .len = w->len};
  h->work = (struct env_work){
      .run = put_hash_run, .done = put_hash_done, .cost_bytes = w->len, .md5 = &h->job};
  h->working = true;
  put_ref(put);
  env_work(put->env, &h->work);
}
