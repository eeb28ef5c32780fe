/* buckets.c: GET /admin/v1/buckets and POST /admin/v1/buckets/move.
 *
 *   report:  one register or a page of them -> their settings -> measure their instances -> answer
 *   move:    the register -> its instances -> measure -> poll -> does it fit? -> order -> report */
#include "config/base/invariant.h"
#include "config/config.h"
#include "server/admin/draft.h"
#include "server/admin/handlers.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/iter.h"
#include "storage/maintain/lost/register.h"
#include "storage/object/bucket/move.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/outlook.h"

#define PAGE USAGE_BUCKETS_MAX
#define MIB 1048576.0
#define NAME_BYTES (BUCKET_NAME_BYTES_MAX + 1)
static_assert(CONFIG_NAME_BYTES_MAX < NAME_BYTES, "the name of a user or pool fits too");

struct page {
  unsigned count;
  bool truncated;
  struct bucket_row rows[PAGE];
  struct settings_read {
    struct fiber_wait wait;
    const char *user; /* to look for in the bucket's policy, or NULL */
    bool known, locked, names_user;
  } settings[PAGE];
  struct measured instances[2 * PAGE]; /* each bucket's own, followed by its copy if it has one */
};

static struct admin_reply bucket_refusal(int err, const char *bucket) {
  if (err == ERR_NO_SUCH_BUCKET)
    return admin_coded(404, "NoSuchBucket", "no such bucket; `kofn bucket list` names them");
  if (err == ERR_BUCKET_MOVING)
    return admin_message(
        409,
        "another move of this bucket must end first; `kofn bucket status %s --wait` waits for it",
        bucket);
  if (err == ERR_TOO_LARGE)
    return admin_message(409,
                         "a bucket can be moved at most %d times, and this one has reached that "
                         "limit; copy its objects into a new bucket",
                         INSTANCES_MAX);
  return admin_error(err == ERR_BUCKET_DELETING ? 409 : 503, err);
}

static bool is_copied(const struct bucket_info *b) {
  return b->move.phase == MOVE_COPYING || b->move.phase == MOVE_PAUSED;
}

/* ---- the registers ---- */

/* A list does not say what a move waits for. If that read fails, the list's entry stays. */
static _waits_ int page_list(struct object_layer *o, const char *after, struct page *page) {
  _cleanup_(iter_free) struct iter it = {o, .after = slice_str(after), .page_items = PAGE + 1};
  const struct bucket_info *b;
  for (page->count = 0; (b = iter_next_bucket(&it)) && page->count < PAGE; page->count++) {
    page->rows[page->count].info = *b;
    if (b->move.phase != MOVE_NONE) await_bucket_move_read(o, b->name, &page->rows[page->count]);
  }
  page->truncated = b != nullptr;
  return it.err;
}

/* ---- the order ---- */

static struct admin_reply pool_find(const struct object_layer *o, const char *name,
                                    unsigned *ret_pool) {
  const int pool = cluster_map_find_pool(o->map, slice_str(name));
  if (strcmp(name, o->map->pools[MAP_POOL_SYSTEM].name) == 0)
    return admin_message(409,
                         "that pool holds kofn's own records only; `kofn status` names the others");
  if (pool < 0 || o->map->pools[pool].state != POOL_IN_USE)
    return admin_message(
        409, "no such pool `%.64s`; `kofn status` names them, and `kofn cluster apply` adds one",
        name);
  if (!placement_is_open(o->placement, (unsigned)pool))
    return admin_message(409,
                         "the pool is new, and cannot be used until all its drives are in service; "
                         "`kofn cluster status` says what it waits for");
  *ret_pool = (unsigned)pool;
  return ADMIN_CONTINUE;
}

/* Refuses a copy that would not fit. A drive that is offline gets its share by heal. */
static _waits_ struct admin_reply move_check_space(struct worker *w, const struct bucket_info *b,
                                                   unsigned pool) {
  struct measured size = {.uuid = b->uuid, .pool = b->pool};
  if (buckets_measure(&w->objects, &size, 1) < 0 || !size.known)
    return admin_message(503,
                         "the bucket's size is not known, because drives are offline or still "
                         "counting; `kofn bucket move --force` does not need it");
  _cleanup_(state_poll_closep) struct state_poll *c = state_poll_take(&w->objects, POLL_QUICK);
  const uint64_t reserve = w->host->config->drive.reserve_bytes;
  const double slot_bytes = weight_per_slot(&w->objects, pool, &size.used);
  unsigned slots[MAP_DRIVES_MAX] = {0};
  for (size_t i = 0; i < (size_t)c->placement->partitions * c->placement->n[pool]; i++)
    slots[c->placement->slots[pool][i]]++;
  for (unsigned d = 0; d < c->map->drive_count; d++) {
    const struct peer_state *s = state_of(c, d);
    if (!slots[d] || !s || !s->total_bytes) continue;
    double kept =
        MAX(reserve == UINT64_MAX ? 0 : (double)reserve, (double)s->total_bytes * (1 - FILL_MAX));
    double room = s->full || s->index_full ? 0 : MAX((double)s->free_bytes - kept, 0);
    if (slots[d] * slot_bytes > room)
      return admin_message(
          409,
          "the copy would not fit: %s would get about %.1f MiB, and has room for %.1f MiB%s; add "
          "drives or delete objects first, or use `kofn bucket move --force`",
          c->map->drives[d].name, slots[d] * slot_bytes / MIB, room / MIB,
          s->index_full ? " because its index is full" : "");
  }
  return ADMIN_CONTINUE;
}

/* On success `row` is updated. */
static _waits_ struct admin_reply move_order(struct worker *w, struct bucket_row *row,
                                             unsigned pool, bool force) {
  const struct bucket_info b = row->info;
  INVARIANT(pool != MAP_POOL_SYSTEM);
  /* An order from an outdated register could drop or fill the instance that has the objects. */
  if (register_check_move(&w->objects, &b, false).found) return admin_message(409, MOVE_WAITS_MEND);
  if (!force && b.pool != pool && !is_copied(&b)) {
    const struct admin_reply refusal = move_check_space(w, &b, pool);
    if (refusal.status) return refusal;
  }
  const int err = bucket_move_order(&w->objects, b.name, pool, row);
  return err < 0 ? bucket_refusal(err, b.name) : ADMIN_CONTINUE;
}

/* ---- the report ---- */

static json_t *use_json(const struct measured *m) {
  if (!m || !m->known) return json_null();
  const uint64_t objects = m->used.objects + m->used.uploads;
  return json_pack("{s:I, s:I}", "bytes", (json_int_t)m->used.bytes, "objects",
                   (json_int_t)objects);
}

/* Names each kind of loss that the new pool survives less of, when all drives are there. */
static json_t *warnings_json(const struct object_layer *o, const struct bucket_info *b) {
  static const struct drive_facts drives[MAP_DRIVES_MAX];
  json_t *list = json_array();
  if (!is_copied(b)) return list;
  const struct survived from = outlook_of(o->map, o->placement, b->pool, drives).after,
                        to = outlook_of(o->map, o->placement, b->move.pool, drives).after;
  for (unsigned writes = 0; writes < 2; writes++) {
    const struct losses was = writes ? from.writes : from.reads, is = writes ? to.writes : to.reads;
    const struct {
      const char *noun;
      int was, is;
    } kinds[] = {{"drive", was.drives, is.drives},
                 {"host", was.hosts, is.hosts},
                 {"zone", was.zones, is.zones}};
    const bool zones_repeat = was.zones == was.hosts && is.zones == is.hosts;
    for (size_t i = 0; i < ARRAY_LEN(kinds) - zones_repeat; i++)
      if (kinds[i].is < kinds[i].was)
        json_array_append_new(
            list, admin_words("%s in pool %s survive the loss of %d %s%s, and in pool %s of %d",
                              writes ? "writes" : "reads", o->map->pools[b->move.pool].name,
                              kinds[i].is, kinds[i].noun, kinds[i].is == 1 ? "" : "s",
                              o->map->pools[b->pool].name, kinds[i].was));
  }
  return list;
}

static json_t *page_json(const struct cluster_map *map, const struct page *page) {
  static const char *const phases[] = {[MOVE_NONE] = "none",
                                       [MOVE_COPYING] = "copying",
                                       [MOVE_PAUSED] = "switching",
                                       [MOVE_SWITCHED] = "switching",
                                       [MOVE_CLEARING] = "clearing"};
  static const char *const versioning[] = {[VERSIONING_OFF] = "off",
                                           [VERSIONING_ENABLED] = "enabled",
                                           [VERSIONING_SUSPENDED] = "suspended"};
  const struct map_pool *pools = map->pools;
  const struct measured *instance = page->instances;
  json_t *list = json_array();
  for (unsigned i = 0; i < page->count; i++) {
    const struct bucket_row *row = &page->rows[i];
    const struct bucket_info *b = &row->info;
    const struct measured *own = instance++, *copy = is_copied(b) ? instance++ : nullptr;
    const struct settings_read *read = &page->settings[i];
    const char *waits = row->move_queued ? "it is queued behind other moves" : row->move_waits;
    json_t *one = json_pack(
        "{s:o, s:o, s:I, s:s, s:o, s:s, s:s, s:s, s:o, s:o, s:o, s:b, s:s}", "name",
        admin_text(b->name), "owner", admin_text(b->owner), "created", (json_int_t)b->created_ms,
        "versioning", versioning[b->versioning], "lock",
        read->known ? json_boolean(read->locked) : json_null(), "pool", pools[b->pool].name,
        "target", pools[copy ? b->move.pool : b->pool].name, "phase", phases[b->move.phase],
        "holds", use_json(own), "copied", use_json(copy), "waits", admin_text(waits), "queued",
        row->move_queued, "dialect", dialect_name(b->dialect));
    if (read->user && read->known)
      json_object_set_new(one, "names_user", json_boolean(read->names_user));
    json_array_append_new(list, one);
  }
  const char *next = page->truncated ? page->rows[page->count - 1].info.name : "";
  return json_pack("{s:o, s:o, s:s}", "buckets", list, "next", admin_text(next), "default_pool",
                   pools[map->pool_default].name);
}

static void settings_done(void *arg, int err, struct s3_settings *settings) {
  struct settings_read *read = arg;
  read->locked = err == 0 && settings->lock.on;
  read->names_user =
      err == 0 && read->user && policy_names_user(settings->policy, slice_str(read->user));
  s3_settings_unref(settings);
  fiber_done(&read->wait, err);
}

/* Reads the settings of all buckets at once, and then their sizes. Only a bucket with versioning
 * can have object lock, so the settings of the others are read only to look for `user`. */
static _waits_ int page_complete(struct worker *w, struct page *page, const char *user) {
  unsigned instances = 0;
  for (unsigned i = 0; i < page->count; i++) {
    const struct bucket_info *b = &page->rows[i].info, other = bucket_other_instance(b);
    page->instances[instances++] = (struct measured){.uuid = b->uuid, .pool = b->pool};
    if (is_copied(b))
      page->instances[instances++] = (struct measured){.uuid = other.uuid, .pool = other.pool};
    page->settings[i] = (struct settings_read){FIBER_WAIT(nullptr), user};
    if (b->versioning != VERSIONING_OFF || user)
      s3_settings_get(&w->s3, b, settings_done, &page->settings[i]);
    else
      fiber_done(&page->settings[i].wait, 0);
  }
  for (unsigned i = 0; i < page->count; i++)
    page->settings[i].known = fiber_await(&page->settings[i].wait, 0) == 0;
  return buckets_measure(&w->objects, page->instances, instances);
}

/* ---- the request ---- */

/* Returns whether the parameter is there. `out` is empty if nothing can have that name. */
static bool name_param(const struct http_request *req, const char *param, char out[NAME_BYTES]) {
  return admin_param_text(req, param, out, NAME_BYTES) != ERR_NOT_FOUND;
}

_waits_ struct admin_reply admin_buckets(struct worker *w, struct http_request *req) {
  struct object_layer *o = &w->objects;
  char bucket[NAME_BYTES], pool_name[NAME_BYTES], from[NAME_BYTES], user[NAME_BYTES];
  const bool has_bucket = name_param(req, "bucket", bucket),
             has_pool = name_param(req, "pool", pool_name);
  const bool moves = req->method == HTTP_M_POST;
  name_param(req, "from", from);
  if (moves && (!has_bucket || !has_pool))
    return admin_message(400, "the parameters are bucket, pool and optionally force=true");
  unsigned pool = MAP_POOL_SYSTEM;
  struct admin_reply refusal = has_pool ? pool_find(o, pool_name, &pool) : ADMIN_CONTINUE;
  if (refusal.status) return refusal;

  _cleanup_free_ struct page *page = xcalloc(1, sizeof *page);
  page->count = 1;
  int err = has_bucket ? await_bucket_move_read(o, bucket, page->rows) : page_list(o, from, page);
  if (err < 0) return bucket_refusal(err, bucket);
  if (moves) refusal = move_order(w, page->rows, pool, admin_param_is_true(req, "force"));
  if (refusal.status) return refusal;

  err = page_complete(w, page, name_param(req, "user", user) ? user : nullptr);
  if (err < 0) return admin_error(503, err);
  json_t *doc = page_json(o->map, page);
  if (moves) json_object_set_new(doc, "warnings", warnings_json(o, &page->rows[0].info));
  return admin_json(200, doc);
}
