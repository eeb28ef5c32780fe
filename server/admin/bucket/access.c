/* access.c: GET /admin/v1/buckets/access reports what opens a bucket to anonymous callers.
 *
 *   the bucket -> its policy and ACL -> a page of versions -> the ACL of each -> answer with `next`
 *
 * A listing has no ACLs, so each version costs as much as a HEAD. The scan ends at the first public
 * one. The host keeps no state between pages. A grant counts even if a Deny overrides it.
 *
 * With `after` in place of `bucket`, it reports a page of buckets, and scans none of them. */
#include "config/base/hex.h"
#include "config/schema.h"
#include "server/admin/bucket/deny.h"
#include "server/admin/bucket/handlers.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/s3/dialect/behaviour.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"
#include "storage/await/iter.h"

#define PAGE_VERSIONS_MAX 1000
#define READS_MAX 32
#define PAGE_BUCKETS_MAX 1000

struct scanned_version {
  struct access_scan *scan;
  unsigned index; /* in the page */
  struct object_version version;
  struct list_cursor cursor;
};

struct access_scan {
  struct s3 *s3;
  struct bucket_info bucket;
  const struct s3_settings *settings;
  uint64_t limit;
  struct list_cursor from;
  struct scanned_version last;
  struct scanned_version example; /* the first public one, if `found` */
  bool found, truncated;
  unsigned unreadable;
};

static bool public_acls_apply(const struct access_scan *scan) {
  return !s3_behaviour(scan->bucket.dialect)->ignores_acls && !scan->settings->ignore_acls &&
         !slice_eq(scan->settings->text[S3_SECTION_OWNERSHIP], SLICE_LIT(S3_OWNER_ENFORCED));
}

static unsigned anonymous_grants(struct slice acl) {
  return s3_grants_of(acl, &(struct s3_grants_asker){.canonical_id = nullptr});
}

static json_t *causes_json(const struct access_scan *scan) {
  const struct s3_settings *s = scan->settings;
  const struct {
    const char *name;
    bool opens;
  } causes[] = {
      {"server.anonymous", scan->s3->config->server.anonymous},
      {"policy", s->policy && policy_admits_anonymous(s->policy) &&
                     !(s->restrict_public && policy_is_public(s->policy))},
      {"bucket ACL", public_acls_apply(scan) && anonymous_grants(s->text[S3_SECTION_ACL])},
      {"object ACL", scan->found}};
  json_t *list = json_array();
  for (size_t i = 0; i < ARRAY_LEN(causes); i++)
    if (causes[i].opens && json_array_append_new(list, json_string(causes[i].name)) < 0)
      json_decref(TAKE(list));
  return list;
}

static json_t *warnings_json(const struct policy *policy) {
  char words[POLICY_FLAW_BYTES];
  json_t *list = json_array();
  if (policy_flaw_find(policy, words)) json_array_append_new(list, admin_text(words));
  for (unsigned cursor = 0; policy_warning_next(policy, &cursor, words);)
    json_array_append_new(list, admin_text(words));
  return list;
}

static json_t *example_json(const struct scanned_version *v) {
  char id[S3_VERSION_ID_BYTES];
  s3_version_text(&v->version, id);
  return json_pack("{s:o, s:s}", "key", admin_text(v->cursor.at.key), "version", id);
}

static json_t *report_json(const struct access_scan *scan) {
  const struct list_cursor *last = &scan->last.cursor;
  char next[2 * sizeof last->at] = "";
  if (scan->truncated && last->key_len)
    hex_encode(&last->at, sizeof last->at.id + last->key_len, next);
  return json_pack("{s:s, s:o, s:o, s:o, s:b, s:i, s:s}", "dialect",
                   dialect_name(scan->bucket.dialect), "warnings",
                   warnings_json(scan->settings->policy), "by", causes_json(scan), "example",
                   scan->found ? example_json(&scan->example) : json_null(), "truncated",
                   scan->truncated, "unreadable", (int)scan->unreadable, "next", next);
}

static _waits_ void version_check(void *arg) {
  const struct scanned_version v = *(struct scanned_version *)arg;
  struct access_scan *scan = v.scan;
  _cleanup_(object_head_free) struct object_head head = {0};
  const struct slice key = slice_of(v.cursor.at.key, v.cursor.key_len);
  const int err = await_version_now(scan->s3, &scan->bucket, key, &v.version, &head);
  if (err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION || err == ERR_DELETE_MARKER) return;
  scan->unreadable += err < 0;
  const unsigned grants = err < 0 ? 0 : anonymous_grants(row_attr_find(&head.row, S3_ACL_ATTR));
  if (!(grants & ~(unsigned)S3_GRANT_WRITE)) return; /* WRITE has no effect on an object. */
  if (!scan->found || v.index < scan->example.index) scan->example = v;
  scan->found = true;
}

static _waits_ int page_scan(struct access_scan *scan) {
  const struct list_cursor *from = &scan->from;
  _cleanup_(iter_free) struct iter it = {scan->s3->objects,
                                         &scan->bucket,
                                         .after = slice_of(from->at.key, from->key_len),
                                         .after_op_id = from->key_len ? &from->at.id : nullptr,
                                         .page_items = (unsigned)scan->limit,
                                         .shows_undecided = true};
  struct fiber_group reads = {0};
  const struct object_version_item *item;
  for (unsigned i = 0; i < scan->limit && !scan->found && (item = iter_next_version(&it)); i++) {
    scan->last = (struct scanned_version){scan, i, s3_version_of_item(item),
                                          list_cursor_of(item->key, &item->op_id)};
    if (!item->marker) fiber_spawn(&reads, READS_MAX, version_check, &scan->last);
  }
  fiber_join(&reads);
  scan->truncated = !scan->found && iter_may_have_more(&it);
  return it.err;
}

static bool params_read(struct access_scan *scan, const struct http_request *req) {
  char text[64] = "0";
  return admin_param(req, "versions", text, sizeof text, nullptr) != ERR_INVALID &&
         value_parse_uint(text, &scan->limit) == 0 && scan->limit <= PAGE_VERSIONS_MAX &&
         list_cursor_read(req, &scan->from);
}

struct buckets_page {
  struct s3 *s3;
  const struct bucket_info *bucket; /* for the next fiber, which copies it at once */
  json_t *reports;
};

/* A bucket whose settings cannot be read is left out, and its own request says why. */
static _waits_ void bucket_report(void *arg) {
  const struct buckets_page *page = arg;
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  struct access_scan scan = {page->s3, *page->bucket};
  if (await_settings(scan.s3, &scan.bucket, &settings) != 0) return;
  scan.settings = settings;
  scan.truncated = public_acls_apply(&scan);
  json_object_set_new(page->reports, scan.bucket.name, report_json(&scan));
}

static _waits_ struct admin_reply buckets_report(struct worker *w, const char *after) {
  _cleanup_(iter_free) struct iter it = {&w->objects, .after = slice_str(after),
                                         .page_items = PAGE_BUCKETS_MAX};
  json_auto_t *reports = json_object();
  struct buckets_page page = {&w->s3, .reports = reports};
  struct fiber_group reads = {};
  for (unsigned i = 0; i < PAGE_BUCKETS_MAX && (page.bucket = iter_next_bucket(&it)); i++)
    fiber_spawn(&reads, READS_MAX, bucket_report, &page);
  fiber_join(&reads);
  if (it.err < 0) return admin_error(503, it.err);
  return admin_json(200, json_pack("{s:O}", "buckets", reports));
}

_waits_ struct admin_reply admin_bucket_access(struct worker *w, struct http_request *req,
                                               const struct s3_identity *key) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  size_t len = 0;
  struct access_scan scan = {&w->s3};
  if (admin_param(req, "bucket", name, sizeof name, &len) == ERR_NOT_FOUND &&
      admin_param_text(req, "after", (char *)name, sizeof name) >= 0)
    return buckets_report(w, (const char *)name);
  if (admin_param(req, "bucket", name, sizeof name, &len) < 0 || !params_read(&scan, req))
    return admin_message(400,
                         "the parameters are bucket, and optionally versions (0 to 1000) and from "
                         "(the last answer's `next`)");
  _cleanup_(s3_settings_unrefp) struct s3_settings *settings = nullptr;
  int err = await_bucket_lookup_anew(&w->objects, slice_of(name, len), &scan.bucket);
  if (err == 0) err = await_settings(&w->s3, &scan.bucket, &settings);
  if (err != 0) return admin_bucket_failure(err);
  scan.settings = settings;
  scan.truncated = public_acls_apply(&scan);
  if (scan.truncated && scan.limit > 0) {
    err = deny_check_listing(&(struct deny_scope){&w->s3, key, req, &scan.bucket}, SLICE_LIT(""));
    if (err == ERR_REFUSED) return admin_message(403, DENY_LISTING_WORDS);
    if (err == 0) err = page_scan(&scan);
  }
  return err < 0 ? admin_bucket_failure(err) : admin_json(200, report_json(&scan));
}
