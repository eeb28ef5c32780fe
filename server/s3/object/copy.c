/* copy.c: see copy.h.
 *
 *   WAITING (others run) -> FINDING (object_get) -> COPYING (object_put reads from it) -> done
 *
 * Callbacks record; copy_pump moves bytes and calls back; it runs from a timer only, so that no
 * callback runs inside the call that asked for it. A copy ends when both operations have. */
#include "server/s3/object/copy.h"

#include <errno.h>
#include <stdlib.h>

#include "server/s3/meta/register.h"

struct s3_copy {
  struct s3 *s3;
  struct s3_copy_args args;
  struct bucket_info source;
  uint8_t key[OBJECT_KEY_BYTES_MAX];
  struct object_version version;
  struct list link; /* in s3->copies_waiting */
  bool admitted, cancelled, pumping;
  struct env_timer kick;
  struct env_timer patience;

  struct object_get *get;
  bool found, streaming;
  int get_err;
  uint64_t offset, len;
  struct sink sink; /* what the get writes to */
  const struct slice *slices;
  unsigned slice_count;
  size_t slice_at; /* bytes of the first slice that are copied */
  sink_cb write_cb;
  void *write_arg;

  struct object_put *put;
  struct object_put_result result;
  bool put_started;
  enum s3_error refused;
  struct body body; /* what the put reads from */
  uint8_t *dst;
  size_t want, got;
  body_cb read_cb; /* NULL: no read goes on */
  void *read_arg;
  bool read_cancelled;
};

static struct env *copy_env(const struct s3_copy *c) {
  return c->s3->objects->env;
}

static void copy_kick(struct s3_copy *c) {
  env_timer_start(copy_env(c), &c->kick, 0);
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

static void copy_end(struct s3_copy *c) {
  if (c->pumping || c->get || c->put || c->read_cb || c->write_cb) return;
  struct s3 *s3 = c->s3;
  struct s3_copy_args args = c->args;
  struct object_put_result result = c->result;
  enum s3_error refused = c->refused;
  env_timer_stop(copy_env(c), &c->kick);
  env_timer_stop(copy_env(c), &c->patience);
  if (c->admitted) s3->copies_running--;
  free(c);
  args.done(args.arg, refused, &result);
  copies_admit(s3);
}

static void copy_refuse(struct s3_copy *c, enum s3_error refused) {
  if (!c->refused) c->refused = refused;
  copy_end(c);
}

/* ---- moving bytes ---- */

static void copy_move(struct s3_copy *c) {
  while (c->write_cb && c->slice_count > 0 && c->got < c->want) {
    struct slice s = c->slices[0];
    size_t n = MIN(s.len - c->slice_at, c->want - c->got);
    memcpy(c->dst + c->got, s.data + c->slice_at, n);
    c->got += n;
    c->slice_at += n;
    if (c->slice_at < s.len) continue;
    c->slices++;
    c->slice_count--;
    c->slice_at = 0;
  }
}

static void copy_written(struct s3_copy *c, int err) {
  sink_cb cb = TAKE(c->write_cb);
  cb(c->write_arg, err);
}

static void copy_was_read(struct s3_copy *c, int err) {
  body_cb cb = TAKE(c->read_cb);
  cb(c->read_arg, err, err < 0 ? 0 : c->got);
}

/* Runs one callback that is due. Returns false if none is. */
static bool copy_step(struct s3_copy *c) {
  if (c->read_cb && c->read_cancelled) {
    copy_was_read(c, ERR_CANCELLED);
    return true;
  }
  if (c->read_cb) copy_move(c);
  if (c->write_cb && (c->slice_count == 0 || (c->put_started && !c->put))) {
    copy_written(c, c->slice_count == 0 ? 0 : ERR_CANCELLED);
    return true;
  }
  bool over = !c->get;
  if (!c->read_cb || (c->got < c->want && !over)) return false;
  copy_was_read(c, c->got < c->want ? c->get_err : 0);
  return true;
}

static void copy_pump(struct env_timer *t) {
  struct s3_copy *c = container_of(t, struct s3_copy, kick);
  c->pumping = true;
  while (copy_step(c)) continue;
  c->pumping = false;
  copy_end(c);
}

static void copy_sink_write(struct sink *sink, const struct slice *slices, unsigned count,
                            sink_cb cb, void *arg) {
  struct s3_copy *c = container_of(sink, struct s3_copy, sink);
  c->slices = slices;
  c->slice_count = count;
  c->slice_at = 0;
  c->write_cb = cb;
  c->write_arg = arg;
  copy_kick(c);
}

static const struct sink_ops copy_sink_ops = {.write = copy_sink_write};

/* The get begins to read here: by now the put has its buffer. */
static void copy_body_read(struct body *b, uint8_t *dst, size_t len, body_cb cb, void *arg) {
  struct s3_copy *c = container_of(b, struct s3_copy, body);
  c->dst = dst;
  c->want = len;
  c->got = 0;
  c->read_cb = cb;
  c->read_arg = arg;
  c->read_cancelled = false;
  if (!c->streaming && c->get) {
    c->streaming = true;
    object_get_read(c->get, c->offset, c->len, &c->sink);
  }
  copy_kick(c);
}

static void copy_body_cancel(struct body *b) {
  struct s3_copy *c = container_of(b, struct s3_copy, body);
  if (!c->read_cb) return;
  c->read_cancelled = true;
  copy_kick(c);
}

static const struct body_ops copy_body_ops = {.read = copy_body_read, .cancel = copy_body_cancel};

/* ---- the two operations ---- */

static void copy_get_close(struct s3_copy *c) {
  if (!c->get) return;
  if (c->streaming)
    object_get_cancel(c->get);
  else
    object_get_close(TAKE(c->get));
}

static void copy_put_done(void *arg, const struct object_put_result *r) {
  struct s3_copy *c = arg;
  c->put = NULL;
  c->result = *r;
  copy_get_close(c);
  copy_kick(c);
}

static int copy_ended(void *arg, const struct object_put_sums *sums) {
  struct s3_copy *c = arg;
  return c->args.ended ? c->args.ended(c->args.arg, sums) : 0;
}

static int copy_put_start(struct s3_copy *c, struct object_put_args *put) {
  const struct s3_copy_part *part = c->args.part;
  put->body = c->len > 0 ? &c->body : NULL;
  put->body_ended = copy_ended;
  if (!part) return object_put_start(c->s3->objects, put, copy_put_done, c, &c->put);
  struct upload_part_args args = {.bucket = put->bucket,
                                  .key = put->key,
                                  .upload = part->upload,
                                  .number = part->number,
                                  .body = put->body,
                                  .sums = put->sums,
                                  .body_ended = copy_ended,
                                  .note = part->note,
                                  .cipher_key = put->cipher_key};
  return upload_part_start(c->s3->objects, &args, copy_put_done, c, &c->put);
}

static void copy_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_copy *c = arg;
  if (err < 0) {
    c->get = NULL;
    copy_refuse(c, s3_op_error(c->args.op, err, false));
    return;
  }
  c->get = get;
  struct object_put_args put = {.kind = ROW_PUT};
  c->len = row->size;
  enum s3_error refused =
      c->cancelled ? S3E_INTERNAL : c->args.found(c->args.arg, get, row, &put, &c->offset, &c->len);
  if (!refused && c->len == 0) object_get_close(TAKE(c->get));
  if (!refused) {
    c->body = (struct body){.ops = &copy_body_ops, .length = c->len};
    c->put_started = true;
    if (copy_put_start(c, &put) == 0) return;
    refused = S3E_SLOW_DOWN;
  }
  copy_get_close(c);
  copy_refuse(c, refused);
}

static void copy_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct s3_copy *c = arg;
  c->found = true;
  s3_version_now(c->s3, &c->source, slice_of(c->key, c->args.source_key.len), get, err, row,
                 copy_known, c);
}

static void copy_get_done(void *arg, int err, bool sent_any) {
  struct s3_copy *c = arg;
  c->get = NULL;
  c->get_err = err;
  copy_kick(c);
}

static const struct object_get_ops copy_get_ops = {copy_found, copy_get_done};

static void copy_begin(struct s3_copy *c) {
  c->admitted = true;
  c->s3->copies_running++;
  env_timer_stop(copy_env(c), &c->patience);
  struct slice key = slice_of(c->key, c->args.source_key.len);
  int err = object_get_version_start(c->s3->objects, &c->source, key,
                                     c->args.version ? &c->version : NULL, true, &copy_get_ops, c,
                                     &c->get);
  if (err == 0) return;
  c->refused = S3E_SLOW_DOWN;
  copy_kick(c);
}

static void copy_impatient(struct env_timer *t) {
  struct s3_copy *c = container_of(t, struct s3_copy, patience);
  list_remove(&c->link);
  c->s3->copies_queued--;
  copy_refuse(c, S3E_SLOW_DOWN);
}

int s3_copy_start(struct s3 *s3, const struct s3_copy_args *args, struct s3_copy **ret_copy) {
  if (!s3->copies_waiting.next) list_init(&s3->copies_waiting);
  if (s3->copies_queued == S3_COPY_WAITING_MAX) return ERR_SLOW_DOWN;
  struct s3_copy *c = calloc(1, sizeof *c);
  if (!c) return -ENOMEM;
  c->s3 = s3;
  c->args = *args;
  c->source = *args->source;
  if (args->version) c->version = *args->version;
  memcpy(c->key, args->source_key.data, args->source_key.len);
  c->sink.ops = &copy_sink_ops;
  c->kick.fire = copy_pump;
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
