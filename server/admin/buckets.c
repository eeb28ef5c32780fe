/* buckets.c: GET /admin/v1/buckets and POST /admin/v1/buckets/move.
 *
 *   report:  one register or a page of them -> their settings -> measure their instances -> answer
 *   move:    the register -> its instances -> measure -> poll -> does it fit? -> order -> report */
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/draft.h"
#include "server/admin/handlers.h"
#include "server/s3/meta/settings_document.h"
#include "storage/maintain/lost/register.h"
#include "storage/object/bucket/move.h"
#include "storage/protocol/instance.h"
#include "storage/protocol/outlook.h"

#define PAGE USAGE_BUCKETS_MAX
#define MIB 1048576.0

struct name {
  bool given;
  char text[BUCKET_NAME_BYTES_MAX + 1]; /* empty if nothing can have that name */
};
_Static_assert(CONFIG_NAME_BYTES_MAX <= BUCKET_NAME_BYTES_MAX, "a user's name fits too");

struct buckets_op {
  struct worker *worker;
  struct object_layer *o;
  struct http_request *req;
  struct {
    bool pending, force;
    unsigned pool;
  } order;
  struct name user; /* to look for in the buckets' policies */
  bool truncated;
  unsigned count, next; /* `next` is the bucket whose register is being read */
  struct bucket_row rows[PAGE];
  struct {
    unsigned pending;
    struct settings_read {
      struct buckets_op *op;
      bool known, locked, names_user;
    } of[PAGE];
  } reads;
  struct measured instances[2 * PAGE]; /* each bucket's own, followed by its copy if it has one */
};

static void op_has_bucket(void *arg, int err, const struct bucket_row *row);
static void op_measure(struct buckets_op *op, void (*measured)(void *arg));

static void op_refuse(struct buckets_op *op, int status, json_t *words) {
  admin_answer_words(op->req, status, words ? json_string_value(words) : "out of memory");
  json_decref(words);
  free(op);
}

static void op_fail(struct buckets_op *op, int err) {
  const struct bucket_info *b = &op->rows[0].info;
  if (err == ERR_NO_SUCH_BUCKET)
    op_refuse(op, 404, admin_words("no such bucket; `kofn bucket list` names them"));
  else if (err == ERR_BUCKET_MOVING)
    op_refuse(op, 409,
              admin_words("another move of this bucket must end first; `kofn bucket status %s "
                          "--wait` waits for it",
                          b->name));
  else if (err == ERR_TOO_LARGE)
    op_refuse(
        op, 409,
        admin_words(
            "a bucket can begin %d moves, and this one has; copy its objects into a new bucket",
            INSTANCES_MAX));
  else
    op_refuse(op, err == ERR_BUCKET_DELETING ? 409 : 503, admin_text(err_words(err)));
}

static bool is_copied(const struct bucket_info *b) {
  return b->move.phase == MOVE_COPYING || b->move.phase == MOVE_PAUSED;
}

/* ---- the order ---- */

static void order_send(struct buckets_op *op) {
  op->order.pending = false;
  int err =
      bucket_move_order(op->o, slice_str(op->rows[0].info.name), op->order.pool, op_has_bucket, op);
  if (err < 0) op_fail(op, err);
}

/* Returns why the copy would not fit, or NULL. A drive that is away gets its share by heal. */
static json_t *order_refusal(const struct buckets_op *op, const struct state_poll *c) {
  const unsigned pool = op->order.pool;
  const uint64_t reserve = op->worker->host->config->drive.reserve_bytes;
  const double slot_bytes = weight_per_slot(op->o, pool, &op->instances[0].used);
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
      return admin_words(
          "the copy would not fit: %s would get about %.1f MiB, and has room for %.1f MiB%s; add "
          "drives or delete objects first, or use `kofn bucket move --force`",
          c->map->drives[d].name, slots[d] * slot_bytes / MIB, room / MIB,
          s->index_full ? " because its index is full" : "");
  }
  return NULL;
}

static void order_has_poll(void *arg, struct state_poll *c) {
  struct buckets_op *op = arg;
  json_t *refusal = order_refusal(op, c);
  state_poll_close(c);
  if (refusal)
    op_refuse(op, 409, refusal);
  else
    order_send(op);
}

static void order_measured(void *arg) {
  struct buckets_op *op = arg;
  if (!op->instances[0].known) {
    op_refuse(op, 503,
              admin_words("the bucket's size is not known, because drives are away or still "
                          "counting; `kofn bucket move --force` does not need it"));
    return;
  }
  int err = state_poll_start(op->o, POLL_QUICK, order_has_poll, op);
  if (err < 0) op_fail(op, err);
}

/* An order from an outdated register could drop or fill the instance that has the objects. */
static _waits_ void order_has_instances(void *arg) {
  struct buckets_op *op = arg;
  const struct bucket_info *b = &op->rows[0].info;
  if (register_check_move(op->o, b, false).found)
    op_refuse(op, 409, admin_text(MOVE_WAITS_MEND));
  else if (op->order.force || b->pool == op->order.pool || is_copied(b))
    order_send(op);
  else
    op_measure(op, order_measured);
}

/* Returns why no bucket can move to the pool of this name, or NULL. */
static json_t *order_aim(struct buckets_op *op, const char *name) {
  const int pool = cluster_map_find_pool(op->o->map, slice_str(name));
  if (object_layer_level(op->o) < LEVEL_REPAIR)
    return admin_words(
        "buckets can move when every host has been seen to run this release; `kofn status` shows "
        "the versions");
  if (strcmp(name, op->o->map->pools[MAP_POOL_SYSTEM].name) == 0)
    return admin_words("that pool holds kofn's own records only; `kofn status` names the others");
  if (pool < 0 || op->o->map->pools[pool].state != POOL_IN_USE)
    return admin_words(
        "no such pool `%.64s`; `kofn status` names them, and `kofn cluster apply` adds one", name);
  if (!placement_is_open(op->o->placement, (unsigned)pool))
    return admin_words(
        "the pool is new, and opens when all its drives serve; `kofn cluster status` says what it "
        "waits for");
  op->order.pool = (unsigned)pool;
  return NULL;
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
  static const bool absent[MAP_DRIVES_MAX];
  json_t *list = json_array();
  if (!is_copied(b)) return list;
  const struct survived from = outlook_of(o->map, o->placement, b->pool, absent).after,
                        to = outlook_of(o->map, o->placement, b->move.pool, absent).after;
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

static void report_measured(void *arg) {
  static const char *const phases[] = {[MOVE_NONE] = "none",
                                       [MOVE_COPYING] = "copying",
                                       [MOVE_PAUSED] = "switching",
                                       [MOVE_SWITCHED] = "switching",
                                       [MOVE_CLEARING] = "clearing"};
  static const char *const versioning[] = {[VERSIONING_OFF] = "off",
                                           [VERSIONING_ENABLED] = "enabled",
                                           [VERSIONING_SUSPENDED] = "suspended"};
  struct buckets_op *op = arg;
  const struct map_pool *pools = op->o->map->pools;
  const struct measured *instance = op->instances;
  json_t *list = json_array();
  for (const struct bucket_row *row = op->rows; row < op->rows + op->count; row++) {
    const struct bucket_info *b = &row->info;
    const struct measured *own = instance++, *copy = is_copied(b) ? instance++ : NULL;
    const struct settings_read *read = &op->reads.of[row - op->rows];
    json_array_append_new(
        list, json_pack("{s:o, s:o, s:I, s:s, s:o, s:s, s:s, s:s, s:o, s:o, s:o, s:b, s:s}", "name",
                        admin_text(b->name), "owner", admin_text(b->owner), "created",
                        (json_int_t)b->created_ms, "versioning", versioning[b->versioning], "lock",
                        read->known ? json_boolean(read->locked) : json_null(), "pool",
                        pools[b->pool].name, "target", pools[copy ? b->move.pool : b->pool].name,
                        "phase", phases[b->move.phase], "holds", use_json(own), "copied",
                        use_json(copy), "waits", admin_text(row->move_waits), "queued",
                        strcmp(row->move_waits, MOVE_WAITS_TURN) == 0, "dialect",
                        dialect_name(b->dialect)));
    if (op->user.given && read->known)
      json_object_set_new(json_array_get(list, (size_t)(row - op->rows)), "names_user",
                          json_boolean(read->names_user));
  }
  const char *next = op->truncated ? op->rows[op->count - 1].info.name : "";
  json_t *doc = json_pack("{s:o, s:o, s:s}", "buckets", list, "next", admin_text(next),
                          "default_pool", pools[op->o->map->pool_default].name);
  if (op->req->method == HTTP_M_POST)
    json_object_set_new(doc, "warnings", warnings_json(op->o, &op->rows[0].info));
  admin_answer_json(op->req, 200, doc);
  free(op);
}

static void report_read_ended(struct buckets_op *op) {
  if (--op->reads.pending == 0) op_measure(op, report_measured);
}

static void report_has_settings(void *arg, int err, struct s3_settings *settings) {
  struct settings_read *read = arg;
  read->known = err == 0;
  read->locked = err == 0 && settings->lock.on;
  read->names_user =
      err == 0 && policy_names_user(settings->policy, slice_str(read->op->user.text));
  s3_settings_unref(settings);
  report_read_ended(read->op);
}

/* Only a bucket with versioning can have object lock, so the others' settings are read only to look
 * for a user. */
static void report_begin(struct buckets_op *op) {
  op->reads.pending = 1;
  for (unsigned i = 0; i < op->count; i++) {
    op->reads.of[i] = (struct settings_read){.op = op, .known = true};
    if (op->rows[i].info.versioning == VERSIONING_OFF && !op->user.given) continue;
    op->reads.pending++;
    s3_settings_get(&op->worker->s3, &op->rows[i].info, report_has_settings, &op->reads.of[i]);
  }
  report_read_ended(op);
}

/* ---- the registers ---- */

static void op_measure(struct buckets_op *op, void (*measured)(void *arg)) {
  unsigned count = 0;
  for (unsigned i = 0; i < op->count; i++) {
    const struct bucket_info *b = &op->rows[i].info, other = bucket_other_instance(b);
    op->instances[count++] = (struct measured){.uuid = b->uuid, .pool = b->pool};
    if (is_copied(b))
      op->instances[count++] = (struct measured){.uuid = other.uuid, .pool = other.pool};
  }
  int err = measure_start(op->o, op->instances, count, measured, op);
  if (err < 0) op_fail(op, err);
}

static void op_has_bucket(void *arg, int err, const struct bucket_row *row) {
  struct buckets_op *op = arg;
  if (err < 0) {
    op_fail(op, err);
    return;
  }
  op->rows[0] = *row;
  op->count = 1;
  if (!op->order.pending)
    report_begin(op);
  else
    err = fiber_start(op->o->env, NULL, "bucket move", order_has_instances, op);
  if (err < 0) op_fail(op, err);
}

/* A list does not say what a move waits for. After a failed read the list's entry stays. */
static void op_read_next(void *arg, int err, const struct bucket_row *row) {
  struct buckets_op *op = arg;
  if (row) op->rows[op->next - 1] = *row;
  while (op->next < op->count) {
    const struct bucket_info *b = &op->rows[op->next++].info;
    if (b->move.phase != MOVE_NONE &&
        bucket_move_read(op->o, slice_str(b->name), op_read_next, op) == 0)
      return;
  }
  report_begin(op);
}

static void op_has_page(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                        bool truncated) {
  struct buckets_op *op = arg;
  if (err < 0) {
    op_fail(op, err);
    return;
  }
  for (; op->count < count; op->count++) op->rows[op->count].info = buckets[op->count];
  op->truncated = truncated && count > 0;
  op_read_next(op, 0, NULL);
}

/* ---- the request ---- */

static struct name name_param(const struct http_request *req, const char *param) {
  struct name n;
  size_t len = 0;
  int err = admin_param(req, param, (uint8_t *)n.text, sizeof n.text, &len);
  n.given = err != ERR_NOT_FOUND;
  if (err < 0 || strlen(n.text) != len) n.text[0] = 0;
  return n;
}

void admin_buckets(struct worker *w, struct http_request *req) {
  const struct name bucket = name_param(req, "bucket"), pool = name_param(req, "pool"),
                    from = name_param(req, "from"), force = name_param(req, "force");
  const bool orders = req->method == HTTP_M_POST;
  struct buckets_op *op = calloc(1, sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  op->worker = w;
  op->o = &w->objects;
  op->req = req;
  op->user = name_param(req, "user");
  op->order.force = strcmp(force.text, "true") == 0;
  if (orders && (!bucket.given || !pool.given)) {
    op_refuse(op, 400, admin_words("the parameters are bucket, pool and perhaps force=true"));
    return;
  }
  json_t *refusal = pool.given ? order_aim(op, pool.text) : NULL;
  op->order.pending = orders;
  if (pool.given && op->order.pool == MAP_POOL_SYSTEM) {
    op_refuse(op, 409, refusal);
  } else if (bucket.given) {
    int err = bucket_move_read(op->o, slice_str(bucket.text), op_has_bucket, op);
    if (err < 0) op_fail(op, err);
  } else {
    bucket_list(op->o, slice_str(from.text), (struct slice){0}, PAGE, op_has_page, op);
  }
}
