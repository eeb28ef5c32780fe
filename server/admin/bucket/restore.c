/* restore.c: POST /admin/v1/buckets/restore brings one page of a bucket's keys back to a moment.
 *
 *   the bucket -> its settings -> a page of versions -> a few keys at a time -> answer with `next`
 *
 * The host remembers nothing between two pages. The caller hands back `next`, and `began`, by which
 * later pages know a write that has raced the restore. While a large object is being copied, blanks
 * before the JSON keep the connection alive. The work stops when the caller goes away. */
#include "config/base/hex.h"
#include "config/base/invariant.h"
#include "config/schema.h"
#include "server/admin/bucket/handlers.h"
#include "server/admin/bucket/restore_key.h"
#include "server/host/clock_watch.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/params.h"
#include "storage/await/iter.h"

#define PAGE_VERSIONS 500
#define PAGE_MS 2000 /* No key begins later, so that the caller sees progress. */
#define BLANK_MS 1000
#define RUNNING_MAX 8
#define RUNNING_BYTES_MAX (64u << 20) /* A larger object is copied alone. */
#define CLOCK_SLACK_MS 60000          /* The caller's "now" may be so far ahead. */

struct restore {
  struct restore_scope scope;
  uint64_t at_ms;
  uint64_t undo_ms; /* `began` by this host's clock, on the first page */
  uint8_t prefix_bytes[OBJECT_KEY_BYTES_MAX + 1], from_bytes[OBJECT_KEY_BYTES_MAX];
  struct slice prefix, from;
  bool one_key; /* The prefix is the whole key. */

  /* One fiber works on the page, while the route's own keeps the connection alive. */
  struct fiber_group page_fiber;
  struct admin_reply reply;
  bool client_gone;

  uint64_t running_bytes;
  json_t *changes;
  unsigned unchanged;
};

struct page {
  struct restore_key *keys; /* Each owns its key's bytes, which end with a NUL. */
  unsigned count;
  bool truncated, has_imported;
};

static void page_drop_last(struct page *p) {
  free((void *)p->keys[--p->count].key.data);
}

static void page_free(struct page *p) {
  while (p->count) page_drop_last(p);
  free(p->keys);
}

/* ---- listing a page ---- */

static struct restore_version version_of_item(const struct object_version_item *item) {
  struct restore_version v = {item->marker ? VERSION_MARKER : VERSION_OBJECT,
                              s3_version_of_item(item), item->size, item->mtime_ms};
  if (item->etag.len) memcpy(v.etag, item->etag.data, MIN(item->etag.len, sizeof v.etag - 1));
  return v;
}

/* A page ends after PAGE_VERSIONS. If its last key needs more of them, that key is left to the next
 * page, unless it is the only one. */
static _waits_ int page_list(struct restore *r, struct page *p) {
  _cleanup_(iter_free) struct iter it = {r->scope.s3->objects, &r->scope.bucket,
                                         .prefix = r->prefix, .after = r->from,
                                         .page_items = PAGE_VERSIONS + 1};
  const struct object_version_item *item;
  struct restore_key *k = nullptr;
  p->keys = xcalloc(PAGE_VERSIONS, sizeof *p->keys);
  for (size_t listed = 0; (item = iter_next_version(&it)); listed++) {
    if (r->one_key && !slice_eq(item->key, r->prefix)) break; /* That key comes first. */
    const bool same_key = k && slice_eq(k->key, item->key);
    const bool needed =
        same_key && (k->then.kind == VERSION_NONE || k->newest.kind == VERSION_NONE);
    if (listed >= PAGE_VERSIONS && !(needed && p->count == 1)) {
      if (needed) page_drop_last(p);
      p->truncated = true;
      break;
    }
    if (!same_key) {
      k = &p->keys[p->count++];
      k->scope = &r->scope;
      k->key = slice_of(xmemdup(item->key.data, item->key.len), item->key.len);
    }
    /* A key's versions come newest first, so the first one that is old enough is what it held. */
    if (k->then.kind == VERSION_NONE && item->mtime_ms <= r->at_ms) k->then = version_of_item(item);
    if (item->latest) k->newest = version_of_item(item);
    p->has_imported |= item->foreign;
  }
  return it.err;
}

/* ---- restoring a page ---- */

static _waits_ void key_restore(void *arg) {
  static const char *const names[] = {[RESTORE_RESTORED] = "restored",
                                      [RESTORE_DELETED] = "deleted",
                                      [RESTORE_RACED] = "raced",
                                      [RESTORE_FAILED] = "failed"};
  const struct restore_key *k = arg;
  struct restore *r = container_of(k->scope, struct restore, scope);
  r->running_bytes += k->then.size;
  const struct restore_result result = restore_key_run(k);
  r->running_bytes -= k->then.size;
  r->unchanged += result.outcome == RESTORE_UNCHANGED;
  if (result.outcome == RESTORE_UNCHANGED) return;
  char id[S3_VERSION_ID_BYTES];
  s3_version_text(&k->then.name, id);
  json_t *change = json_pack(
      "{s:o, s:s, s:s*, s:I, s:s*}", "key", admin_text((const char *)k->key.data), "outcome",
      names[result.outcome], "version", k->then.kind == VERSION_OBJECT ? id : nullptr, "bytes",
      (json_int_t)k->then.size, "why", result.why);
  json_array_append_new(r->changes, change);
}

static bool has_room(const struct restore *r, unsigned running, uint64_t bytes) {
  return running == 0 || (running < RUNNING_MAX && r->running_bytes + bytes <= RUNNING_BYTES_MAX);
}

/* Returns how many of the page's keys it has handled. */
static _waits_ unsigned keys_restore(struct restore *r, const struct page *p) {
  const uint64_t deadline_ms = env_now_ms(fiber_env()) + PAGE_MS;
  struct fiber_group running = {0};
  unsigned i = 0;
  while (i < p->count && !fiber_cancelled() && (i == 0 || env_now_ms(fiber_env()) <= deadline_ms)) {
    if (!restore_key_differs(&p->keys[i])) {
      r->unchanged++;
      i++;
    } else if (has_room(r, running.count, p->keys[i].then.size)) {
      fiber_spawn(&running, RUNNING_MAX, key_restore, &p->keys[i++]);
    } else {
      fiber_cond_wait(&running.member_ended, FIBER_FOREVER);
    }
  }
  fiber_join(&running);
  return i;
}

static _waits_ struct admin_reply page_restore(struct restore *r) {
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  _cleanup_(page_free) struct page page = {0};
  int err = await_settings(r->scope.s3, &r->scope.bucket, &settings);
  if (err == 0) err = page_list(r, &page);
  if (err < 0) return admin_bucket_failure(err);
  /* Imported versions are older than their bucket. The first page decides for the whole restore. */
  if (r->at_ms < r->scope.bucket.created_ms && !r->from.len && !page.has_imported)
    return admin_message(
        409, "the bucket did not exist at that time; `kofn bucket list` shows when it was created");
  INVARIANT(r->scope.bucket.versioning == VERSIONING_ENABLED);
  r->scope.settings = settings;
  json_auto_t *changes = r->changes = alloc_checked(json_array());
  const unsigned handled = keys_restore(r, &page);
  if (fiber_cancelled()) return admin_error(503, ERR_CANCELLED);
  char next[2 * OBJECT_KEY_BYTES_MAX + 1] = "";
  if (handled && (page.truncated || handled < page.count))
    hex_encode(page.keys[handled - 1].key.data, page.keys[handled - 1].key.len, next);
  return admin_json(200, json_pack("{s:O, s:i, s:I, s:I, s:s}", "keys", changes, "unchanged",
                                   (int)r->unchanged, "began", (json_int_t)r->scope.began_ms,
                                   "undo", (json_int_t)r->undo_ms, "next", next));
}

static _waits_ void page_main(void *arg) {
  struct restore *r = arg;
  r->reply = r->client_gone ? admin_error(503, ERR_CLIENT_GONE) : page_restore(r);
}

/* ---- the request ---- */

static void client_gone(struct http_request *req) {
  struct restore *r = req->user;
  r->client_gone = true;
  fiber_group_cancel(&r->page_fiber);
}

static _waits_ void client_write(struct http_request *req, struct slice text) {
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  req->sink.ops->write(&req->sink, &text, 1, fiber_done, &wait);
  if (fiber_await(&wait, 0) < 0) client_gone(req);
}

/* Returns true if the client still waits for the page after BLANK_MS. */
static _waits_ bool blank_is_due(struct restore *r) {
  return r->page_fiber.count &&
         fiber_cond_wait(&r->page_fiber.member_ended, BLANK_MS) == ERR_TIMEOUT && !r->client_gone;
}

/* After a blank the status is 200, whatever the document says. */
static _waits_ struct admin_reply page_answer(struct restore *r, struct http_request *req) {
  fiber_spawn(&r->page_fiber, 1, page_main, r);
  if (!blank_is_due(r)) {
    fiber_join(&r->page_fiber);
    return r->reply;
  }
  http_header_add(req, "Content-Type", "application/json");
  http_begin(req, 200, BODY_LENGTH_UNKNOWN);
  do client_write(req, SLICE_LIT(" "));
  while (blank_is_due(r));
  fiber_join(&r->page_fiber);
  json_auto_t *doc = r->reply.doc;
  _cleanup_free_ char *text = doc && !r->client_gone ? json_dumps(doc, JSON_COMPACT) : nullptr;
  if (text) client_write(req, slice_str(text));
  if (text && !r->client_gone)
    http_end(req);
  else
    http_reset(req);
  return ADMIN_ANSWERED;
}

/* Returns why the bucket cannot be restored to that time, or NULL. */
static const char *obstacle_of(const struct restore *r) {
  if (r->scope.bucket.versioning == VERSIONING_OFF)
    return "the bucket has no versioning, so it has kept nothing to restore";
  if (r->scope.bucket.versioning == VERSIONING_SUSPENDED)
    return "the bucket's versioning is suspended, so a restore could not be undone; enable it "
           "first";
  if (r->at_ms > env_date_ms(fiber_env()) + CLOCK_SLACK_MS) return "that time is in the future";
  return nullptr;
}

static int param_number(const struct http_request *req, const char *name, uint64_t *ret_number) {
  char text[24];
  int err = admin_param(req, name, text, sizeof text, nullptr);
  return err < 0 ? err : value_parse_uint(text, ret_number);
}

static bool optional(int err) {
  return err >= 0 || err == ERR_NOT_FOUND;
}

/* What this restore writes is later than `undo`, so a restore to that time undoes it. */
static _waits_ void restore_begin(struct restore *r, const struct cluster_map *map) {
  struct clocks clocks;
  wall_clock_get(&clocks);
  const struct clock_spread spread = clock_spread_of(&clocks, map);
  if (spread.apart_ms) fiber_sleep(clock_spread_wait_ms(spread));
  r->undo_ms = env_date_ms(fiber_env()) - 1;
  r->scope.began_ms = r->undo_ms - spread.behind_ms;
}

/* Reads all parameters but the bucket. */
static bool params_read(struct restore *r, const struct http_request *req) {
  char dry[8] = "false";
  r->from.data = r->from_bytes;
  r->prefix.data = r->prefix_bytes;
  /* That is a route of its own, because a host of 0.5.0 would ignore `key` and restore all keys. */
  r->one_key = slice_eq(req->path, SLICE_LIT("/admin/v1/buckets/restore/key"));
  const bool fine =
      param_number(req, "at", &r->at_ms) == 0 &&
      optional(param_number(req, "began", &r->scope.began_ms)) &&
      optional(admin_param(req, r->one_key ? "key" : "prefix", r->prefix_bytes,
                           sizeof r->prefix_bytes, &r->prefix.len)) &&
      optional(admin_param_hex(req, "from", r->from_bytes, sizeof r->from_bytes, &r->from.len)) &&
      optional(admin_param(req, "dry_run", dry, sizeof dry, nullptr));
  return fine && (r->prefix.len || !r->one_key) && value_parse_bool(dry, &r->scope.dry_run) == 0 &&
         r->scope.began_ms <= INT64_MAX;
}

_waits_ struct admin_reply admin_bucket_restore(struct worker *w, struct http_request *req,
                                                const struct s3_identity *key) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  size_t len = 0;
  struct restore r = {.scope = {&w->s3, .deny = {&w->s3, key, req, &r.scope.bucket}}};
  int err = admin_param(req, "bucket", name, sizeof name, &len);
  if (err == ERR_NOT_FOUND || !params_read(&r, req))
    return admin_message(
        400,
        "the parameters are bucket and at, in milliseconds since 1970, and optionally prefix, "
        "dry_run, and from and began from the previous response; restore/key needs key in place of "
        "prefix");
  if (err < 0) return admin_bucket_failure(ERR_NO_SUCH_BUCKET);
  req->user = &r;
  req->gone = client_gone;
  if (!r.scope.began_ms) restore_begin(&r, w->objects.map);
  err = await_bucket_lookup(&w->objects, slice_of(name, len), !r.scope.dry_run, &r.scope.bucket);
  if (err == 0) err = deny_check_listing(&r.scope.deny, r.prefix);
  const struct admin_reply reply = err == ERR_REFUSED ? admin_message(403, DENY_LISTING_WORDS)
                                   : err < 0          ? admin_bucket_failure(err)
                                   : obstacle_of(&r)  ? admin_message(409, "%s", obstacle_of(&r))
                                                      : page_answer(&r, req);
  admin_send(req, reply); /* The request must not outlive `r`. */
  return ADMIN_ANSWERED;
}
