/* access.c: GET /admin/v1/buckets/access reports what opens a bucket to anonymous callers.
 *
 *   the bucket -> its policy and ACL -> a page of versions -> the ACL of each -> answer with `next`
 *
 * A listing has no ACLs, so each version costs as much as a HEAD. The scan ends at the first public
 * one. The host keeps no state between pages. A grant counts even if a Deny overrides it. */
#include <stdlib.h>

#include "config/base/hex.h"
#include "config/schema.h"
#include "server/admin/bucket/deny.h"
#include "server/admin/bucket/handlers.h"
#include "server/catalog/cluster/batch.h"
#include "server/identity/policy/policy_flaw.h"
#include "server/s3/meta/acl.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/meta/versions.h"

#define PAGE_VERSIONS_MAX 1000
#define READS_MAX 32

/* The last version of a page. Its bytes in hex are the cursor. */
struct position {
  struct id128 op_id;
  uint8_t key[OBJECT_KEY_BYTES_MAX];
};

struct scanned {
  struct access_op *op;
  struct position at;
  struct slice key; /* in `at` */
  struct object_version version;
  bool marker;
};

struct access_op {
  struct deny_scope scope;
  struct http_request *req;
  struct bucket_info bucket;
  struct s3_settings *settings;
  uint64_t limit;
  struct position from;
  size_t from_len;

  struct batch batch;
  struct scanned *page;
  const struct scanned *example;
  bool found, truncated;
  unsigned unreadable;
};

/* ---- the rules ---- */

static bool public_acls_apply(const struct access_op *op) {
  return op->bucket.dialect != DIALECT_MINIO && !op->settings->ignore_acls &&
         !slice_eq(op->settings->text[S3_SECTION_OWNERSHIP], SLICE_LIT(S3_OWNER_ENFORCED));
}

static unsigned anonymous_grants(struct slice acl) {
  return s3_grants_of(acl, &(struct s3_grants_asker){.canonical_id = NULL});
}

static json_t *causes_json(const struct access_op *op) {
  const struct s3_settings *s = op->settings;
  const struct {
    const char *name;
    bool opens;
  } causes[] = {{"server.anonymous", op->scope.s3->config->server.anonymous},
                {"policy", s->policy && policy_admits_anonymous(s->policy) &&
                               !(s->restrict_public && policy_is_public(s->policy))},
                {"bucket ACL", public_acls_apply(op) && anonymous_grants(s->text[S3_SECTION_ACL])},
                {"object ACL", op->found}};
  json_t *list = json_array();
  for (size_t i = 0; i < ARRAY_LEN(causes); i++)
    if (causes[i].opens && json_array_append_new(list, json_string(causes[i].name)) < 0)
      json_decref(TAKE(list));
  return list;
}

/* ---- the answer ---- */

static json_t *warnings_json(const struct policy *policy) {
  char words[POLICY_FLAW_BYTES];
  json_t *list = json_array();
  if (policy_flaw_find(policy, words)) json_array_append_new(list, admin_text(words));
  for (unsigned cursor = 0; policy_warning_next(policy, &cursor, words);)
    json_array_append_new(list, admin_text(words));
  return list;
}

static json_t *example_json(const struct scanned *v) {
  char key[OBJECT_KEY_BYTES_MAX + 1] = "", id[S3_VERSION_ID_BYTES];
  if (!v) return json_null();
  memcpy(key, v->key.data, v->key.len);
  s3_version_text(&v->version, id);
  return json_pack("{s:o, s:s}", "key", admin_text(key), "version", id);
}

static json_t *report_json(const struct access_op *op) {
  char next[2 * sizeof(struct position) + 1] = "";
  if (op->truncated && op->batch.count && !op->found) {
    const struct scanned *last = &op->page[op->batch.count - 1];
    hex_encode((const uint8_t *)&last->at, sizeof last->at.op_id + last->key.len, next);
  }
  return json_pack("{s:s, s:o, s:o, s:o, s:b, s:i, s:s}", "dialect",
                   dialect_name(op->bucket.dialect), "warnings",
                   warnings_json(op->settings->policy), "by", causes_json(op), "example",
                   example_json(op->example), "truncated", op->truncated && !op->found,
                   "unreadable", (int)op->unreadable, "next", next);
}

static void op_end(struct access_op *op, int err) {
  if (err == 0)
    admin_answer_json(op->req, 200, report_json(op));
  else if (err == ERR_REFUSED)
    admin_answer_words(op->req, 403, DENY_LISTING_WORDS);
  else if (err == ERR_NO_SUCH_BUCKET)
    admin_answer_words(op->req, 404, "no such bucket; `kofn bucket list` names them");
  else
    admin_answer_words(op->req, 503, err_words(err));
  op->scope.s3->objects->running--;
  s3_identity_unref(op->scope.caller);
  s3_settings_unref(op->settings);
  free(op->page);
  free(op);
}

/* ---- the scan ---- */

static void version_known(void *arg, struct object_get *get, int err, const struct row *row) {
  const struct scanned *v = arg;
  struct access_op *op = v->op;
  /* The grant WRITE has no effect on an object. */
  if (err == 0 && (anonymous_grants(row_attr_find(row, S3_ACL_ATTR)) & ~(unsigned)S3_GRANT_WRITE)) {
    if (!op->found || v < op->example) op->example = v;
    op->found = true;
  }
  if (err == 0)
    object_get_close(get);
  else if (err != ERR_NO_SUCH_KEY && err != ERR_NO_SUCH_VERSION && err != ERR_DELETE_MARKER)
    op->unreadable++;
  batch_step_ended(&op->batch, 0);
}

static void version_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct scanned *v = arg;
  s3_version_now(v->op->scope.s3, &v->op->bucket, v->key, get, err, row, version_known, v);
}

static void version_done(void *arg, int err, bool sent_any) {}

static void version_read(struct batch *b, size_t index) {
  static const struct object_get_ops ops = {version_found, version_done};
  struct access_op *op = container_of(b, struct access_op, batch);
  struct scanned *v = &op->page[index];
  struct object_get *get;
  const int err = v->marker ? ERR_DELETE_MARKER
                            : object_get_version_start(op->scope.s3->objects, &op->bucket, v->key,
                                                       &v->version, false, &ops, v, &get);
  if (err < 0) version_known(v, NULL, err, NULL);
}

static void page_scanned(struct batch *b, int err) {
  struct access_op *op = container_of(b, struct access_op, batch);
  op_end(op, op->found ? 0 : err);
}

static void page_listed(void *arg, const struct object_versions_result *page) {
  struct access_op *op = arg;
  op->page = page->err < 0 ? NULL : calloc(page->count + 1, sizeof *op->page);
  if (!op->page) {
    op_end(op, page->err < 0 ? page->err : ERR_SLOW_DOWN);
    return;
  }
  for (unsigned i = 0; i < page->count; i++) {
    const struct object_version_item *item = &page->items[i];
    struct scanned *v = &op->page[i];
    *v = (struct scanned){op,
                          {item->op_id},
                          slice_of(v->at.key, item->key.len),
                          s3_version_of_item(item),
                          item->marker};
    memcpy(v->at.key, item->key.data, item->key.len);
  }
  op->truncated = page->truncated;
  op->batch = (struct batch){page->count, 0, READS_MAX, &op->found, version_read, page_scanned};
  batch_run(&op->batch);
}

static void page_list(void *arg, int err) {
  struct access_op *op = arg;
  struct object_versions *list;
  struct object_versions_args args = {
      .bucket = &op->bucket, .limit = (unsigned)op->limit, .shows_undecided = true};
  if (op->from_len) {
    args.key_marker = slice_of(op->from.key, op->from_len - sizeof op->from.op_id);
    args.has_id_marker = true;
    args.id_marker = op->from.op_id;
  }
  if (err == 0) err = object_versions_start(op->scope.s3->objects, &args, page_listed, op, &list);
  if (err < 0) op_end(op, err);
}

/* ---- the request ---- */

static void op_has_settings(void *arg, int err, struct s3_settings *settings) {
  struct access_op *op = arg;
  op->settings = settings;
  op->truncated = err == 0 && public_acls_apply(op);
  if (op->truncated && op->limit > 0)
    deny_check_listing(&op->scope, SLICE_LIT(""), page_list, op);
  else
    op_end(op, err);
}

static void op_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct access_op *op = arg;
  if (err < 0) {
    op_end(op, err);
    return;
  }
  op->bucket = *info;
  s3_settings_get(op->scope.s3, &op->bucket, op_has_settings, op);
}

static bool op_parse(struct access_op *op, const struct http_request *req) {
  char text[2 * sizeof op->from + 1] = "0";
  size_t len = 0;
  if (admin_param(req, "versions", (uint8_t *)text, sizeof text, &len) == ERR_INVALID ||
      value_parse_uint(text, &op->limit) < 0 || op->limit > PAGE_VERSIONS_MAX)
    return false;
  const int err = admin_param(req, "from", (uint8_t *)text, sizeof text, &len);
  if (err < 0 || len == 0) return err != ERR_INVALID;
  op->from_len = len / 2;
  return op->from_len > sizeof op->from.op_id &&
         hex_decode(slice_of(text, len), (uint8_t *)&op->from, op->from_len) == 0;
}

void admin_bucket_access(struct worker *w, struct http_request *req,
                         const struct s3_identity *key) {
  uint8_t name[S3_BUCKET_NAME_MAX + 1];
  size_t len = 0;
  struct access_op *op = calloc(1, sizeof *op);
  if (!op) {
    admin_answer_words(req, 503, "out of memory");
    return;
  }
  if (admin_param(req, "bucket", name, sizeof name, &len) < 0 || !op_parse(op, req)) {
    free(op);
    admin_answer_words(req, 400,
                       "the parameters are bucket, and perhaps versions (0 to 1000) and from (the "
                       "last answer's `next`)");
    return;
  }
  op->req = req;
  op->scope = (struct deny_scope){&w->s3, key ? s3_identity_ref((struct s3_identity *)key) : NULL,
                                  req, &op->bucket};
  w->objects.running++;
  bucket_lookup_anew(&w->objects, slice_of(name, len), op_has_bucket, op);
}
