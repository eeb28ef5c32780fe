/* names.c: see names.h. */
#include "storage/maintain/state/names.h"

#include <stdio.h>

#include "storage/maintain/state/poll.h"
#include "storage/object/bucket/row.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/upload_key.h"

#define NAMES_PAGE 1000
#define NAMES_BYTES_MAX (64u << 20)

struct sighting {
  struct bucket_info info;
  struct version ver; /* of the register on one drive; zero if a quorum has given it */
};

static int by_identity(const void *space, const void *bucket) {
  const struct bucket_info *b = bucket;
  return bucket_is_same(space, &b->uuid) ? 0 : id128_order(space, &b->uuid);
}

static int by_bucket_newest_first(const void *a, const void *b) {
  const struct sighting *x = a, *y = b;
  const int order = by_identity(&x->info.uuid, &y->info);
  return order ? order : version_cmp(&y->ver, &x->ver);
}

static void names_add(struct bucket_names *n, const struct bucket_info *info, struct version ver) {
  const struct sighting seen = {*info, ver};
  put_bytes(&n->sorted, slice_of(&seen, sizeof seen));
}

/* Only the newest register of a bucket stays, because an older one may name a former instance. */
static void names_sort(struct bucket_names *n) {
  struct sighting *all = (void *)n->sorted.data;
  size_t count = n->sorted.len / sizeof *all, kept = 0;
  if (count) qsort(all, count, sizeof *all, by_bucket_newest_first);
  for (size_t i = 0; i < count; i++)
    if (!kept || !bucket_is_same(&all[kept - 1].info.uuid, &all[i].info.uuid)) all[kept++] = all[i];
  n->sorted.len = kept * sizeof *all;
}

static _waits_ int names_ask(struct object_layer *o, struct peer *peer, struct peer_call *call) {
  call->req.bucket = bucket_system_uuid;
  call->req.epoch = object_layer_epoch(o, peer);
  call->req.timeout_ms = o->peer_timeout_ms;
  return fiber_cancelled() ? ERR_CANCELLED : await_peer(peer, call);
}

/* Adds every row that one drive has of a bucket's register. */
static _waits_ int names_read_register(struct bucket_names *n, struct object_layer *o,
                                       struct peer *peer, struct slice name) {
  _cleanup_(peer_call_release) struct peer_call call = {{.verb = PEER_READ, .key = name}};
  struct peer_rows rows;
  struct bucket_row bucket;
  int err = names_ask(o, peer, &call);
  if (err == ERR_CORRUPT) return 0;
  if (err == 0) err = peer_rows_decode(reply_body(&call), &bucket_system_uuid, name, &rows);
  for (unsigned i = 0; err == 0 && i < rows.count; i++)
    if (bucket_row_parse(o, name, &rows.rows[i].row, &bucket) == 0)
      names_add(n, &bucket.info, rows.rows[i].row.ver);
  return err;
}

static _waits_ int names_read_drive(struct bucket_names *n, struct object_layer *o,
                                    struct peer *peer) {
  for (char name[CONFIG_NAME_BYTES_MAX + 1] = "";;) {
    _cleanup_(peer_call_release) struct peer_call call = {
        {.verb = PEER_LIST,
         .origin = ORIGIN_BACKGROUND,
         .list = {.from = slice_str(name), .after = true, .limit = 1}}};
    struct peer_list list;
    struct peer_list_entry e = {0};
    int got = names_ask(o, peer, &call);
    if (got == 0) got = peer_list_open(reply_body(&call), &list);
    if (got == 0) got = peer_list_next(&list, &e);
    if (got == 0) return 0;
    if (got < 0 || !bucket_name_fits(e.key) || names_read_register(n, o, peer, e.key) < 0)
      return ERR_UNAVAILABLE;
    bucket_name_copy(name, e.key);
  }
}

_waits_ int bucket_names_read(struct bucket_names *n, struct object_layer *o,
                              const bool drives[MAP_DRIVES_MAX]) {
  _cleanup_(iter_free) struct iter it = {o, .page_items = NAMES_PAGE, .with_deleting = true};
  int err = 0;
  *n = (struct bucket_names){{.max = NAMES_BYTES_MAX}};
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));)
    names_add(n, b, (struct version){0});
  for (unsigned d = 0; it.err < 0 && err == 0 && d < o->map->drive_count; d++)
    if (drives[d]) err = names_read_drive(n, o, o->peers[d]);
  names_sort(n);
  return n->sorted.failed ? -ENOMEM : err;
}

const struct bucket_info *bucket_names_find(const struct bucket_names *n,
                                            const struct id128 *uuid) {
  const struct bucket_info *b = bucket_names_find_any(n, uuid);
  return b && id128_eq(&b->uuid, uuid) ? b : nullptr;
}

const struct bucket_info *bucket_names_find_any(const struct bucket_names *n,
                                                const struct id128 *space) {
  const size_t each = sizeof(struct sighting);
  return n->sorted.len ? bsearch(space, n->sorted.data, n->sorted.len / each, each, by_identity)
                       : nullptr;
}

const struct bucket_info *bucket_names_at(const struct bucket_names *n, size_t index) {
  const struct sighting *all = (const struct sighting *)n->sorted.data;
  return index < n->sorted.len / sizeof *all ? &all[index].info : nullptr;
}

void bucket_names_close(struct bucket_names *n) {
  byte_writer_free(&n->sorted);
}

/* The uuid of most sets spells their name. `kofn rescue` calls a nameless bucket the same. */
struct lost_name lost_name_of(const struct bucket_names *buckets, const struct id128 *space) {
  const struct id128 registers = version_registers_of(space);
  const struct bucket_info *b = bucket_names_find_any(buckets, space);
  struct lost_name name = {"_"};
  if (id128_eq(space, &registers)) {
    snprintf(name.text, sizeof name.text, "kofn locks, tags of %.43s", b ? b->name : "no bucket");
  } else if (!space_is_of_bucket(space)) {
    memcpy(name.text, space, sizeof *space);
  } else if (b) {
    memcpy(name.text, b->name, sizeof name.text);
  } else {
    const struct id128 objects = space_uuid(space, SPACE_OBJECTS);
    id128_hex(&objects, name.text + 1);
  }
  return name;
}
