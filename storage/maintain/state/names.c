/* names.c: see names.h. */
#include "storage/maintain/state/names.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/maintain/state/poll.h"
#include "storage/object/bucket/row.h"
#include "storage/protocol/instance.h"

#define NAMES_PAGE 1000
#define NAMES_BYTES_MAX (64u << 20)

struct sighting {
  struct bucket_info info;
  struct version ver; /* of the register on one drive; zero if a quorum has given it */
};

static void names_next(struct bucket_names *n);

static int by_uuid(const void *a, const void *b) {
  const struct bucket_info *x = a, *y = b;
  return memcmp(&x->uuid, &y->uuid, sizeof x->uuid);
}

static int by_bucket_newest_first(const void *a, const void *b) {
  const struct sighting *x = a, *y = b;
  return bucket_is_same(&x->info.uuid, &y->info.uuid) ? version_cmp(&y->ver, &x->ver)
                                                      : by_uuid(a, b);
}

static void names_add(struct bucket_names *n, const struct bucket_info *info, struct version ver) {
  const struct sighting seen = {*info, ver};
  put_bytes(&n->sorted, slice_of(&seen, sizeof seen));
}

/* Only the newest register of a bucket stays, because an older one may name a former instance. */
static void names_finish(struct bucket_names *n, int err) {
  struct sighting *all = (void *)n->sorted.data;
  size_t count = n->sorted.len / sizeof *all, kept = 0;
  if (count) qsort(all, count, sizeof *all, by_bucket_newest_first);
  for (size_t i = 0; i < count; i++)
    if (!kept || !bucket_is_same(&all[kept - 1].info.uuid, &all[i].info.uuid)) all[kept++] = all[i];
  n->sorted.len = kept * sizeof *all;
  n->done(n, n->sorted.failed ? -ENOMEM : err);
}

/* ---- drive by drive, and name by name ---- */

static void names_ask(struct bucket_names *n, struct peer_request req,
                      void (*done)(struct peer_call *)) {
  struct object_layer *o = n->o;
  req.bucket = bucket_system_uuid;
  req.epoch = object_layer_epoch(o, o->peers[n->drive]);
  req.timeout_ms = o->peer_timeout_ms;
  peer_call_release(&n->call);
  n->call = (struct peer_call){.req = req, .done = done};
  peer_send(o->peers[n->drive], &n->call);
}

static void names_row_read(struct peer_call *call) {
  struct bucket_names *n = container_of(call, struct bucket_names, call);
  struct slice body = reply_body(call);
  struct peer_rows rows;
  struct bucket_row bucket;
  bool read = call->reply.err == 0 &&
              peer_rows_decode(body, &bucket_system_uuid, call->req.key, &rows) == 0;
  for (unsigned i = 0; read && i < rows.count; i++)
    if (bucket_row_parse(n->o, call->req.key, &rows.rows[i].row, &bucket) == 0)
      names_add(n, &bucket.info, rows.rows[i].row.ver);
  if (read || call->reply.err == ERR_CORRUPT)
    names_next(n);
  else
    names_finish(n, ERR_UNAVAILABLE);
}

static void names_found(struct peer_call *call) {
  struct bucket_names *n = container_of(call, struct bucket_names, call);
  struct peer_list list;
  struct peer_list_entry e = {0};
  int got = call->reply.err;
  if (got == 0) got = peer_list_open(reply_body(call), &list);
  if (got == 0) got = peer_list_next(&list, &e);
  if (got == 0) {
    n->drive++;
    n->name[0] = 0;
    names_next(n);
  } else if (got < 0 || !bucket_name_fits(e.key)) {
    names_finish(n, ERR_UNAVAILABLE);
  } else {
    bucket_name_copy(n->name, e.key);
    names_ask(n, (struct peer_request){.verb = PEER_READ, .key = slice_str(n->name)},
              names_row_read);
  }
}

static void names_next(struct bucket_names *n) {
  struct peer_request req = {.verb = PEER_LIST,
                             .list = {.from = slice_str(n->name), .after = true, .limit = 1}};
  while (n->drive < n->o->map->drive_count && !n->drives[n->drive]) n->drive++;
  if (n->drive < n->o->map->drive_count)
    names_ask(n, req, names_found);
  else
    names_finish(n, 0);
}

/* ---- with a quorum ---- */

static void names_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                         bool truncated) {
  struct bucket_names *n = arg;
  for (unsigned i = 0; err == 0 && i < count; i++) names_add(n, &buckets[i], (struct version){0});
  if (err < 0)
    names_next(n);
  else if (truncated && count > 0)
    bucket_list_any(n->o, slice_str(buckets[count - 1].name), NAMES_PAGE, names_listed, n);
  else
    names_finish(n, 0);
}

void bucket_names_load(struct bucket_names *n, struct object_layer *o,
                       const bool drives[MAP_DRIVES_MAX],
                       void (*done)(struct bucket_names *n, int err)) {
  *n = (struct bucket_names){o, drives, done, {.max = NAMES_BYTES_MAX}};
  bucket_list_any(o, (struct slice){0}, NAMES_PAGE, names_listed, n);
}

static void names_loaded(struct bucket_names *n, int err) {
  fiber_done(&n->wait, err);
}

_waits_ int bucket_names_read(struct bucket_names *n, struct object_layer *o,
                              const bool drives[MAP_DRIVES_MAX]) {
  bucket_names_load(n, o, drives, names_loaded);
  n->wait.function = __func__;
  return fiber_await(&n->wait, 0);
}

const struct bucket_info *bucket_names_find(const struct bucket_names *n,
                                            const struct id128 *uuid) {
  const struct sighting like = {.info.uuid = *uuid};
  if (!n->sorted.len) return NULL;
  return bsearch(&like, n->sorted.data, n->sorted.len / sizeof like, sizeof like, by_uuid);
}

static int by_identity(const void *space, const void *bucket) {
  const struct bucket_info *b = bucket;
  return bucket_is_same(space, &b->uuid) ? 0 : memcmp(space, &b->uuid, sizeof b->uuid);
}

const struct bucket_info *bucket_names_find_any(const struct bucket_names *n,
                                                const struct id128 *space) {
  const size_t each = sizeof(struct sighting);
  return n->sorted.len ? bsearch(space, n->sorted.data, n->sorted.len / each, each, by_identity)
                       : NULL;
}

const struct bucket_info *bucket_names_at(const struct bucket_names *n, size_t index) {
  const struct sighting *all = (const struct sighting *)n->sorted.data;
  return index < n->sorted.len / sizeof *all ? &all[index].info : NULL;
}

void bucket_names_close(struct bucket_names *n) {
  peer_call_release(&n->call);
  byte_writer_free(&n->sorted);
}
