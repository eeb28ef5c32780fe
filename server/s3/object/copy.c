/* copy.c: see copy.h.
 *
 *   WAITING (others run) -> FINDING (object_get) -> COPYING (object_put reads from it) -> done
 *
 * A pipe joins the two operations, and the copy ends when both have. */
#include "server/s3/object/copy.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/format/sse.h"
#include "server/s3/meta/compression.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/register.h"
#include "storage/object/pipe.h"

struct s3_copy {
  struct s3 *s3;
  struct s3_copy_args args;
  struct bucket_info source;
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  struct object_version version;
  struct list link; /* in s3->copies_waiting */
  bool admitted, cancelled;
  struct pipe pipe;
  struct env_timer patience;

  struct object_get *get;
  bool found;
  uint64_t offset, len;

  struct object_put_args put_args;
  char md5[2 * MD5_LEN + 1]; /* of the part that is copied whole */
  struct object_put *put;
  struct object_put_result result;
  enum s3_error refused;
};

static struct env *copy_env(const struct s3_copy *c) {
  return c->s3->objects->env;
}

/* ---- how many at once ---- */

uint64_t s3_copy_bytes(const struct cluster_map *map) {
  uint64_t most = 1;
  for (unsigned i = 0; i < map->pool_count; i++) {
    const struct profile *p = &map->pools[i].profile;
    most = MAX(most, (uint64_t)p->unit_bytes * profile_n(p));
  }
  return 2 * (most + most / 2);
}

static unsigned copies_max(const struct s3 *s3) {
  uint64_t fit = s3->buffer_bytes / 4 / s3_copy_bytes(s3->objects->map);
  return (unsigned)MIN(MAX(fit, 1u), S3_COPY_WAITING_MAX);
}

static void copy_begin(struct s3_copy *c);

static void copies_admit(struct s3 *s3) {
  if (!s3->copies_waiting.next) return;
  while (s3->copies_running < copies_max(s3)) {
    struct list *l = list_pop_front(&s3->copies_waiting);
    if (!l) return;
    s3->copies_queued--;
    copy_begin(container_of(l, struct s3_copy, link));
  }
}

/* ---- the end ---- */

static void copy_end(struct pipe *p) {
  struct s3_copy *c = container_of(p, struct s3_copy, pipe);
  struct s3 *s3 = c->s3;
  struct s3_copy_args args = c->args;
  struct object_put_result result = c->result;
  enum s3_error refused = c->refused;
  env_timer_stop(copy_env(c), &c->patience);
  if (c->admitted) s3->copies_running--;
  free(c);
  args.done(args.arg, refused, &result);
  copies_admit(s3);
}

static void copy_refuse(struct s3_copy *c, enum s3_error refused) {
  if (!c->refused) c->refused = refused;
  c->cancelled = true;
  pipe_writer_ended(&c->pipe, 0);
  pipe_reader_ended(&c->pipe);
}

/* ---- the two operations ---- */

static void copy_get_read(struct pipe *p) {
  struct s3_copy *c = container_of(p, struct s3_copy, pipe);
  object_get_read(c->get, c->offset, c->len, &p->sink);
}

static void copy_get_close(struct s3_copy *c) {
  if (c->get && c->pipe.opened) {
    object_get_cancel(c->get);
  } else if (c->get) {
    object_get_close(TAKE(c->get));
    pipe_writer_ended(&c->pipe, 0);
  }
}

static void copy_put_done(void *arg, const struct object_put_result *r) {
  struct s3_copy *c = arg;
  c->put = nullptr;
  c->result = *r;
  copy_get_close(c);
  pipe_reader_ended(&c->pipe);
}

static int copy_ended(void *arg, const struct object_put_sums *sums) {
  struct s3_copy *c = arg;
  return c->args.ended ? c->args.ended(c->args.arg, sums) : 0;
}

static int copy_put_start(struct s3_copy *c, struct object_put_args *put) {
  const struct s3_copy_part *part = c->args.part;
  put->body = c->len > 0 ? &c->pipe.body : nullptr;
  put->body_ended = copy_ended;
  if (!part) return s3_change_put(c->args.change, put, copy_put_done, c, &c->put);
  struct upload_part_args args = {.bucket = put->bucket,
                                  .key = put->key,
                                  .upload = part->upload,
                                  .number = part->number,
                                  .body = put->body,
                                  .sums = put->sums,
                                  .body_ended = copy_ended,
                                  .note = part->note,
                                  .md5 = put->etag,
                                  .compression = s3_compression(c->args.change.settings),
                                  .cipher_key = put->cipher_key};
  return upload_part_start(c->s3->objects, &args, copy_put_done, c, &c->put);
}

static void copy_write(struct s3_copy *c) {
  if (c->len == 0) copy_get_close(c);
  c->pipe.body.length = c->len;
  if (copy_put_start(c, &c->put_args) == 0) return;
  copy_get_close(c);
  copy_refuse(c, S3E_SLOW_DOWN);
}

/* kofn has computed the MD5 of every part, even in an imported or encrypted object. */
static void copy_parts_known(void *arg, int err, const struct upload_part *parts, unsigned count) {
  struct s3_copy *c = arg;
  if (c->cancelled) err = ERR_CANCELLED;
  if (err < 0) {
    c->result.err = err == -ENOMEM ? ERR_SLOW_DOWN : err;
    copy_get_close(c);
    copy_refuse(c, S3E_NONE);
    return;
  }
  struct upload_part same = {0};
  uint64_t at = 0;
  for (unsigned i = 0; i < count && at <= c->offset; at += parts[i++].size)
    if (at == c->offset && parts[i].size == c->len) same = parts[i];
  object_get_open_part(c->get, &same);
  if (same.md5[0]) c->put_args.etag = slice_str(memcpy(c->md5, same.md5, sizeof c->md5));
  copy_write(c);
}

static bool etag_is_md5(const struct row *row) {
  uint8_t md5[MD5_LEN];
  return row->etag.len == 2 * MD5_LEN && hex_decode(row->etag, md5, sizeof md5) == 0 &&
         !s3_etag_is_foreign(row) && !s3_sse_hides_digests(row_attr_find(row, S3_SSE_ATTR));
}

static void copy_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_copy *c = arg;
  if (err < 0) {
    c->get = nullptr;
    if (!c->args.op) c->result.err = err;
    copy_refuse(c, c->args.op ? s3_op_error(c->args.op, err, false) : S3E_INTERNAL);
    return;
  }
  c->get = get;
  struct object_put_args *put = &c->put_args;
  put->kind = ROW_PUT;
  c->len = row->size;
  enum s3_error refused =
      c->cancelled ? S3E_INTERNAL : c->args.found(c->args.arg, get, row, put, &c->offset, &c->len);
  const bool may_reuse = !put->etag.data && c->len > 0 && !c->args.rehash;
  if (refused) {
    copy_get_close(c);
    copy_refuse(c, refused);
  } else if (may_reuse && row->manifest_len) {
    object_get_parts(get, copy_parts_known, c);
  } else {
    if (may_reuse && c->len == row->size && etag_is_md5(row)) put->etag = row->etag;
    copy_write(c);
  }
}

static void copy_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_copy *c = arg;
  c->found = true;
  s3_version_now(c->s3, &c->source, slice_of(c->key, c->args.source_key.len), get, err, row,
                 copy_known, c);
}

static void copy_get_done(void *arg, int err, bool sent_any) {
  struct s3_copy *c = arg;
  c->get = nullptr;
  pipe_writer_ended(&c->pipe, err);
}

static const struct object_get_ops copy_get_ops = {copy_found, copy_get_done};

static void copy_begin(struct s3_copy *c) {
  c->admitted = true;
  c->s3->copies_running++;
  env_timer_stop(copy_env(c), &c->patience);
  struct slice key = slice_of(c->key, c->args.source_key.len);
  int err = object_get_version_start(c->s3->objects, &c->source, key,
                                     c->args.version ? &c->version : nullptr, true, &copy_get_ops,
                                     c, &c->get);
  if (err < 0) copy_refuse(c, S3E_SLOW_DOWN);
}

static void copy_impatient(struct env_timer *t) {
  struct s3_copy *c = container_of(t, struct s3_copy, patience);
  list_remove(&c->link);
  c->s3->copies_queued--;
  copy_refuse(c, S3E_SLOW_DOWN);
}

int s3_copy_start(struct s3 *s3, const struct s3_copy_args *args, struct s3_copy **ret_copy) {
  static const struct pipe_ops ops = {.open = copy_get_read, .closed = copy_end};
  if (!s3->copies_waiting.next) list_init(&s3->copies_waiting);
  if (s3->copies_queued == S3_COPY_WAITING_MAX) return ERR_SLOW_DOWN;
  struct s3_copy *c = calloc(1, sizeof *c);
  if (!c) return -ENOMEM;
  c->s3 = s3;
  c->args = *args;
  c->source = *args->source;
  if (args->version) c->version = *args->version;
  memcpy(c->key, args->source_key.data, args->source_key.len);
  pipe_init(&c->pipe, copy_env(c), &ops);
  c->patience.fire = copy_impatient;
  *ret_copy = c;
  list_push_back(&s3->copies_waiting, &c->link);
  s3->copies_queued++;
  uint64_t wait_ms = s3->objects->buffer_wait_ms;
  if (wait_ms > 0) env_timer_start(copy_env(c), &c->patience, wait_ms);
  copies_admit(s3);
  return 0;
}

void s3_copy_cancel(struct s3_copy *c) {
  if (c->cancelled) return;
  c->cancelled = true;
  if (!c->admitted) {
    env_timer_start(copy_env(c), &c->patience, 0);
  } else if (c->put) {
    object_put_cancel(c->put);
  } else if (c->get && !c->found) {
    object_get_cancel(c->get);
  }
}
