/* restore.c: POST /admin/v1/buckets/restore brings one page of a bucket's keys back to a moment.
 *
 *   the bucket -> its settings -> a page of versions -> a few keys at a time -> answer with `next`
 *
 * The host remembers nothing between two pages. The caller hands back `next`, and `began`, by which
 * later pages know a write that has raced the restore. While a large object is being copied, blanks
 * before the JSON keep the connection alive. The work stops when the caller goes away. */
#include <stdlib.h>

#include "config/base/hex.h"
#include "config/schema.h"
#include "server/admin/bucket/handlers.h"
#include "server/admin/bucket/restore_key.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/params.h"

#define PAGE_VERSIONS 500
#define PAGE_MS 2000 /* No key begins later, so that the caller sees progress. */
#define BLANK_MS 1000
#define RUNNING_MAX 8
#define RUNNING_BYTES_MAX (64u << 20) /* A larger object is copied alone. */
#define CLOCK_SLACK_MS 60000          /* The caller's "now" may be so far ahead. */

struct page_key {
  struct restore_op *op;
  struct restore_order order;
  struct restore_key *running;
  uint8_t bytes[OBJECT_KEY_BYTES_MAX];
};

struct restore_op {
  struct s3 *s3;
  struct http_request *req;
  struct deny_scope deny;
  uint64_t at_ms, began_ms, deadline_ms;
  bool dry_run, gone;
  uint8_t prefix_bytes[OBJECT_KEY_BYTES_MAX + 1], from_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice prefix, from;
  struct bucket_info bucket;
  struct s3_settings *settings;

  unsigned count, started, running, unchanged;
  uint64_t running_bytes;
  bool more; /* The bucket has keys behind the page. */
  json_t *changes;
  struct {
    struct env_timer timer;
    struct slice piece; /* of the write that goes on */
    char *text;
    bool begun, writing, ready;
  } answer;
  struct page_key keys[PAGE_VERSIONS];
};

/* ---- the answer ---- */

static struct env *op_env(const struct restore_op *op) {
  return op->s3->objects->env;
}

static void op_free(struct restore_op *op) {
  op->s3->objects->running--;
  s3_settings_unref(op->settings);
  s3_identity_unref(op->deny.caller);
  json_decref(op->changes);
  free(op->answer.text);
  free(op);
}

static void op_gone(struct http_request *req) {
  struct restore_op *op = req->user;
  op->gone = true;
  for (unsigned i = 0; i < op->started; i++)
    if (op->keys[i].running) restore_key_cancel(op->keys[i].running);
}

static void answer_written(void *arg, int err);

static void answer_write(struct restore_op *op, const char *text) {
  op->answer.piece = slice_str(text);
  op->answer.writing = true;
  op->req->sink.ops->write(&op->req->sink, &op->answer.piece, 1, answer_written, op);
}

static void answer_finish(struct restore_op *op) {
  const bool failed = op->gone || !op->answer.text;
  if (!failed && op->answer.piece.data != (const uint8_t *)op->answer.text) {
    answer_write(op, op->answer.text);
    return;
  }
  op->req->gone = NULL;
  if (failed)
    http_reset(op->req);
  else
    http_end(op->req);
  op_free(op);
}

static void answer_written(void *arg, int err) {
  struct restore_op *op = arg;
  op->answer.writing = false;
  if (err < 0) op_gone(op->req);
  if (op->answer.ready)
    answer_finish(op);
  else if (err == 0)
    env_timer_start(op_env(op), &op->answer.timer, BLANK_MS);
}

static void answer_blank(struct env_timer *timer) {
  struct restore_op *op = container_of(timer, struct restore_op, answer.timer);
  if (!op->answer.begun) {
    http_header_add(op->req, "Content-Type", "application/json");
    http_begin(op->req, 200, BODY_LENGTH_UNKNOWN);
  }
  op->answer.begun = true;
  answer_write(op, " ");
}

/* After a blank the status is 200, whatever the document says. */
static void op_answer(struct restore_op *op, int status, json_t *doc) {
  env_timer_stop(op_env(op), &op->answer.timer);
  if (!op->answer.begun) {
    op->req->gone = NULL;
    admin_answer_json(op->req, status, doc);
    op_free(op);
    return;
  }
  op->answer.text = doc ? json_dumps(doc, JSON_COMPACT) : NULL;
  op->answer.ready = true;
  json_decref(doc);
  if (!op->answer.writing) answer_finish(op);
}

static void op_refuse(struct restore_op *op, int status, json_t *words) {
  op_answer(op, status, json_pack("{s:o}", "error", words));
}

static void op_fail(struct restore_op *op, int err) {
  if (err == ERR_NO_SUCH_BUCKET)
    op_refuse(op, 404, admin_text("no such bucket; `kofn bucket list` names them"));
  else
    op_refuse(op, 503, admin_text(err_words(err)));
}

/* ---- the keys of the page ---- */

static json_t *key_json(struct slice key) {
  char text[OBJECT_KEY_BYTES_MAX + 1] = "";
  memcpy(text, key.data, key.len);
  return admin_text(text);
}

static void key_note(struct page_key *k, enum restore_outcome outcome, const char *why) {
  static const char *const names[RESTORE_OUTCOMES] = {[RESTORE_RESTORED] = "restored",
                                                      [RESTORE_DELETED] = "deleted",
                                                      [RESTORE_RACED] = "raced",
                                                      [RESTORE_FAILED] = "failed"};
  const struct restore_version *then = &k->order.then;
  const bool existed = then->kind == VERSION_OBJECT;
  char id[S3_VERSION_ID_BYTES];
  k->op->unchanged += outcome == RESTORE_UNCHANGED;
  if (outcome == RESTORE_UNCHANGED) return;
  s3_version_text(&then->name, id);
  json_array_append_new(
      k->op->changes, json_pack("{s:o, s:s, s:s*, s:I, s:s*}", "key", key_json(k->order.scope.key),
                                "outcome", names[outcome], "version", existed ? id : NULL, "bytes",
                                (json_int_t)then->size, "why", why));
}

static bool key_differs(const struct restore_order *o) {
  if (o->then.kind != VERSION_OBJECT) return o->newest.kind == VERSION_OBJECT;
  return !id128_eq(&o->then.name.op_id, &o->newest.name.op_id);
}

static void page_advance(struct restore_op *op);

static void key_done(void *arg, enum restore_outcome outcome, const char *why) {
  struct page_key *k = arg;
  k->running = NULL;
  k->op->running--;
  k->op->running_bytes -= k->order.then.size;
  key_note(k, outcome, why);
  page_advance(k->op);
}

static void key_start(struct page_key *k) {
  k->order.deny = &k->op->deny;
  k->order.dry_run = k->op->dry_run;
  k->order.late = k->order.newest.mtime_ms > k->op->began_ms;
  int err = restore_key_start(&k->order, key_done, k, &k->running);
  if (err < 0) {
    key_note(k, RESTORE_FAILED, err_words(err));
    return;
  }
  k->op->running++;
  k->op->running_bytes += k->order.then.size;
}

static void page_answer(struct restore_op *op) {
  char next[2 * OBJECT_KEY_BYTES_MAX + 1] = "";
  if (op->started && (op->more || op->started < op->count)) {
    const struct slice last = op->keys[op->started - 1].order.scope.key;
    hex_encode(last.data, last.len, next);
  }
  op_answer(op, 200,
            json_pack("{s:O, s:i, s:I, s:s}", "keys", op->changes, "unchanged", (int)op->unchanged,
                      "began", (json_int_t)op->began_ms, "next", next));
}

static void page_advance(struct restore_op *op) {
  for (; op->started < op->count && !op->gone; op->started++) {
    struct page_key *k = &op->keys[op->started];
    if (op->started && env_now_ms(op_env(op)) > op->deadline_ms) break;
    if (!key_differs(&k->order))
      key_note(k, RESTORE_UNCHANGED, NULL);
    else if (!op->running || (op->running < RUNNING_MAX &&
                              op->running_bytes + k->order.then.size <= RUNNING_BYTES_MAX))
      key_start(k);
    else
      break;
  }
  if (!op->running) page_answer(op);
}

/* ---- the list ---- */

static struct restore_version version_of_item(const struct object_version_item *item) {
  struct restore_version v = {item->marker ? VERSION_MARKER : VERSION_OBJECT,
                              s3_version_of_item(item), item->size, item->mtime_ms};
  if (item->etag.len) memcpy(v.etag, item->etag.data, MIN(item->etag.len, sizeof v.etag - 1));
  return v;
}

/* A key's versions come newest first, so the first one that is old enough is what it held. */
static void page_take(struct restore_op *op, const struct object_version_item *item) {
  if (!op->count || !slice_eq(op->keys[op->count - 1].order.scope.key, item->key)) {
    struct page_key *k = &op->keys[op->count++];
    memcpy(k->bytes, item->key.data, item->key.len);
    k->op = op;
    k->order.scope = (struct restore_scope){op->s3, &op->bucket, op->settings,
                                            slice_of(k->bytes, item->key.len)};
  }
  struct restore_order *o = &op->keys[op->count - 1].order;
  if (item->latest) o->newest = version_of_item(item);
  if (o->then.kind == VERSION_NONE && item->mtime_ms <= op->at_ms) o->then = version_of_item(item);
}

static void page_listed(void *arg, const struct object_versions_result *page);

/* Goes on behind the version `last`, or without one behind the key of the request. */
static void page_list(struct restore_op *op, const struct object_version_item *last) {
  struct object_versions *list;
  struct object_versions_args args = {
      .bucket = &op->bucket, .prefix = op->prefix, .key_marker = op->from, .limit = PAGE_VERSIONS};
  if (last) {
    args.key_marker = last->key;
    args.has_id_marker = true;
    args.id_marker = last->op_id;
    args.limit--; /* That key has the first place. */
  }
  int err = op->gone ? ERR_CLIENT_GONE
                     : object_versions_start(op->s3->objects, &args, page_listed, op, &list);
  if (err < 0) op_fail(op, err);
}

/* Imported versions are older than their bucket. The first page decides for the whole restore. */
static bool op_is_too_early(const struct restore_op *op,
                            const struct object_versions_result *page) {
  if (op->at_ms >= op->bucket.created_ms || op->from.len || op->count) return false;
  for (unsigned i = 0; i < page->count; i++)
    if (page->items[i].foreign) return false;
  return true;
}

static void page_listed(void *arg, const struct object_versions_result *page) {
  struct restore_op *op = arg;
  if (page->err < 0) {
    op_fail(op, page->err);
    return;
  }
  if (op_is_too_early(op, page)) {
    op_refuse(
        op, 409,
        admin_text(
            "the bucket did not exist at that time; `kofn bucket list` says since when it does"));
    return;
  }
  for (unsigned i = 0; i < page->count; i++) page_take(op, &page->items[i]);
  op->more = page->truncated && page->count;
  const struct restore_order *last = op->more ? &op->keys[op->count - 1].order : NULL;
  const bool open = last && (last->then.kind == VERSION_NONE || last->newest.kind == VERSION_NONE);
  if (open && op->count == 1) {
    page_list(op, &page->items[page->count - 1]);
    return;
  }
  op->count -= open; /* The next page begins with that key. */
  op->deadline_ms = env_now_ms(op_env(op)) + PAGE_MS;
  page_advance(op);
}

/* ---- the request ---- */

static void op_has_settings(void *arg, int err, struct s3_settings *settings) {
  struct restore_op *op = arg;
  op->settings = settings;
  if (err < 0)
    op_fail(op, err);
  else
    page_list(op, NULL);
}

/* Returns why the bucket cannot be restored to that time, or NULL. */
static const char *op_obstacle(const struct restore_op *op) {
  if (op->bucket.versioning == VERSIONING_OFF)
    return "the bucket has no versioning, so it has kept nothing to restore";
  if (op->bucket.versioning == VERSIONING_SUSPENDED)
    return "the bucket's versioning is suspended, so a restore could not be undone; enable it "
           "first";
  if (op->at_ms > op->began_ms + CLOCK_SLACK_MS) return "that time is still to come";
  return NULL;
}

static void op_checked(void *arg, int err) {
  struct restore_op *op = arg;
  if (err == ERR_REFUSED) {
    op_refuse(op, 403, admin_text(DENY_LISTING_WORDS));
  } else if (err < 0) {
    op_fail(op, err);
  } else if (op_obstacle(op)) {
    op_refuse(op, 409, admin_text(op_obstacle(op)));
  } else {
    env_timer_start(op_env(op), &op->answer.timer, BLANK_MS);
    s3_settings_get(op->s3, &op->bucket, op_has_settings, op);
  }
}

static void op_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct restore_op *op = arg;
  if (err < 0) {
    op_fail(op, err);
    return;
  }
  op->bucket = *info;
  deny_check_listing(&op->deny, op->prefix, op_checked, op);
}

static int param_number(const struct http_request *req, const char *name, uint64_t *ret_number) {
  char text[24];
  size_t len;
  int err = admin_param(req, name, (uint8_t *)text, sizeof text, &len);
  return err < 0 ? err : value_parse_uint(text, ret_number);
}

static bool is_fine(int err) {
  return err >= 0 || err == ERR_NOT_FOUND;
}

/* Reads all parameters but the bucket. */
static bool op_parse(struct restore_op *op) {
  const struct http_request *req = op->req;
  char hex[2 * OBJECT_KEY_BYTES_MAX + 1], dry[8] = "false";
  size_t hex_len = 0, len = 0;
  op->prefix.data = op->prefix_bytes;
  /* What this restore writes is later than `began`, so a restore to that time undoes it. */
  op->began_ms = env_date_ms(op_env(op)) - 1;
  const bool fine = param_number(req, "at", &op->at_ms) == 0 &&
                    is_fine(param_number(req, "began", &op->began_ms)) &&
                    is_fine(admin_param(req, "prefix", op->prefix_bytes, sizeof op->prefix_bytes,
                                        &op->prefix.len)) &&
                    is_fine(admin_param(req, "from", (uint8_t *)hex, sizeof hex, &hex_len)) &&
                    is_fine(admin_param(req, "dry_run", (uint8_t *)dry, sizeof dry, &len));
  op->from = slice_of(op->from_bytes, hex_len / 2);
  return fine && value_parse_bool(dry, &op->dry_run) == 0 && op->began_ms <= INT64_MAX &&
         (!hex_len || hex_decode(slice_of(hex, hex_len), op->from_bytes, op->from.len) == 0);
}

void admin_bucket_restore(struct worker *w, struct http_request *req,
                          const struct s3_identity *key) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  size_t len = 0;
  struct restore_op *op = calloc(1, sizeof *op);
  if (!op || !(op->changes = json_array())) {
    free(op);
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  op->s3 = &w->s3;
  op->req = req;
  op->deny = (struct deny_scope){op->s3, key ? s3_identity_ref((struct s3_identity *)key) : NULL,
                                 req, &op->bucket};
  op->answer.timer.fire = answer_blank;
  req->user = op;
  req->gone = op_gone;
  w->objects.running++;
  const int err = admin_param(req, "bucket", name, sizeof name, &len);
  if (err == ERR_NOT_FOUND || !op_parse(op))
    op_refuse(
        op, 400,
        admin_text("the parameters are bucket and at, in milliseconds since 1970, and perhaps "
                   "prefix, dry_run, and from and began as the last answer had them"));
  else if (err < 0)
    op_fail(op, ERR_NO_SUCH_BUCKET);
  else
    bucket_lookup(&w->objects, slice_of(name, len), !op->dry_run, op_has_bucket, op);
}
