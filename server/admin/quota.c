/* quota.c: GET, PUT and DELETE of /admin/v1/quota (docs/reference/admin.md).
 *
 *   parse -> find the bucket or user -> [change the limits] -> catalogue -> measure -> answer */
#include "server/admin/handlers.h"
#include "server/admin/health/usage.h"
#include "server/http/query.h"
#include "server/http/revision.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"

/* Drives count a write within 100 ms and a delete within 200 ms. An answer waits so long for
 * them. */
#define SETTLE_MS 150
#define SETTLE_TRIES 2

struct quota_request {
  char bucket[CONFIG_NAME_BYTES_MAX + 1], user[CONFIG_CANONICAL_ID_LEN + 1]; /* as asked */
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  struct bucket_info info; /* with `bucket` */
  bool changes;
  struct limits_edit edit;
};

/* ---- the answer ---- */

static json_t *entry_json(const struct catalogue_entry *e, const struct measured *m) {
  const uint64_t *most = e->most.of;
  return json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:b, s:o, s:o}", "name", admin_text(e->name),
                   "owner", e->owner, "bytes", count_or_null(m->known, m->used.bytes),
                   "saved_bytes", count_or_null(m->known, m->used.saved), "objects",
                   count_or_null(m->known, m->used.objects + m->used.uploads), "uploads",
                   count_or_null(m->known, m->used.uploads), "exact", m->exact && !m->changing,
                   "quota_bytes", count_or_null(most[QUOTA_BYTES] != QUOTA_NONE, most[QUOTA_BYTES]),
                   "quota_objects",
                   count_or_null(most[QUOTA_OBJECTS] != QUOTA_NONE, most[QUOTA_OBJECTS]));
}

static json_t *report_json(const struct quota_request *q, const struct use_report *report) {
  const struct catalogue *c = report->catalogue;
  json_t *buckets = json_array(), *users = json_array();
  for (unsigned i = 0; i < c->count; i++) {
    const struct catalogue_entry *e = &c->entries[i];
    if (i < c->buckets && q->bucket[0] && strcmp(e->name, q->bucket) != 0) continue;
    json_array_append_new(i < c->buckets ? buckets : users, entry_json(e, &report->of[i]));
  }
  if (q->user[0] && c->count == c->buckets) {
    struct catalogue_entry e = {.most = QUOTA_UNLIMITED};
    struct measured sum = use_report_owner(report, q->owner);
    memcpy(e.name, q->edit.name, sizeof e.name);
    memcpy(e.owner, q->owner, sizeof e.owner);
    json_array_append_new(users, entry_json(&e, &sum));
  }
  return json_pack("{s:o, s:o}", "buckets", buckets, "users", users);
}

static _waits_ struct admin_reply quota_report(struct worker *w, const struct quota_request *q) {
  const char *owner = q->bucket[0] || q->user[0] ? q->owner : nullptr;
  for (unsigned retries = 0;; retries++) {
    _cleanup_(use_report_freep) struct use_report *report = nullptr;
    const int err = use_report_read(&w->objects, owner, q->bucket[0] ? &q->info : nullptr, &report);
    if (err < 0) return admin_error(503, err);
    bool changing = false;
    for (unsigned i = 0; i < report->catalogue->buckets; i++) changing |= report->of[i].changing;
    if (!changing || retries == SETTLE_TRIES || fiber_sleep(SETTLE_MS) < 0)
      return admin_json(200, report_json(q, report));
  }
}

/* ---- the bucket or user ---- */

static int owner_set(struct quota_request *q, const char *owner, const char *name) {
  memcpy(q->owner, owner, sizeof q->owner);
  snprintf(q->edit.name, sizeof q->edit.name, "%s", name);
  return 0;
}

static _waits_ int owner_of_bucket(struct worker *w, struct quota_request *q) {
  const int err = await_bucket_lookup_anew(&w->objects, slice_str(q->bucket), &q->info);
  if (err < 0) return err;
  q->edit.bucket = q->info.uuid;
  return owner_set(q, q->info.owner, "");
}

static _waits_ int owner_of_user(struct worker *w, struct quota_request *q) {
  const struct principal *configured = users_configured(w->users, q->user);
  if (configured) return owner_set(q, configured->canonical_id, configured->name);
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  struct user_record user = {0};
  int err = await_users_doc(&w->objects, USER_KEY_PREFIX, q->user, &doc);
  if (err == 0) err = user_record_parse(doc.text, &user);
  if (err == 0) return owner_set(q, user.canonical_id, user.name);
  /* A canonical id names the owner whose user has been removed. */
  const bool is_id = strlen(q->user) == CONFIG_CANONICAL_ID_LEN && canonical_id_valid(q->user);
  return err == ERR_NO_SUCH_KEY && is_id ? owner_set(q, q->user, "") : err;
}

/* ---- the request ---- */

static bool param_text(struct slice value, char *out, size_t cap) {
  int len = value.len ? http_percent_decode(value, (uint8_t *)out, cap - 1) : -1;
  if (len < 0) return false;
  out[len] = 0;
  return strlen(out) == (size_t)len;
}

static bool param_limit(struct quota_request *q, enum quota_kind kind, struct slice value) {
  char text[64];
  q->edit.sets[kind] = true;
  return param_text(value, text, sizeof text) &&
         quota_limit_parse(text, kind == QUOTA_BYTES, &q->edit.most.of[kind]);
}

/* The revision of a quota is its two limits, as in "1000,none". */
static bool revision_parse(struct slice value, struct quota_amount *ret_was) {
  char text[64], *comma = param_text(value, text, sizeof text) ? strchr(text, ',') : nullptr;
  if (comma) *comma = 0;
  return comma && quota_limit_parse(text, true, &ret_was->of[QUOTA_BYTES]) &&
         quota_limit_parse(comma + 1, false, &ret_was->of[QUOTA_OBJECTS]);
}

/* Returns NULL, or what is wrong. */
static const char *quota_parse(const struct http_request *req, struct quota_request *q) {
  struct slice left = req->query, name, value;
  const bool sets = req->method == HTTP_M_PUT;
  q->changes = sets || req->method == HTTP_M_DELETE;
  q->edit = (struct limits_edit){.sets = {!sets, !sets}, .most = QUOTA_UNLIMITED};
  q->edit.expects = revision_parse(http_header_find(req, REVISION_HEADER), &q->edit.was);
  while (http_query_next(&left, &name, &value)) {
    if (slice_eq(name, SLICE_LIT("bucket"))) {
      if (!param_text(value, q->bucket, sizeof q->bucket)) return "that is not a valid bucket name";
    } else if (slice_eq(name, SLICE_LIT("user"))) {
      if (!param_text(value, q->user, sizeof q->user)) return "that is not a valid user name";
    } else if (sets && slice_eq(name, SLICE_LIT("bytes"))) {
      if (!param_limit(q, QUOTA_BYTES, value))
        return "the quota of bytes is a size such as 500GiB or 1.5TB, up to 4096PiB, or none; see "
               "`kofn help quota`";
    } else if (sets && slice_eq(name, SLICE_LIT("objects"))) {
      if (!param_limit(q, QUOTA_OBJECTS, value))
        return "the quota of objects is a whole number such as 100000, or none; see `kofn help "
               "quota`";
    } else if (name.len) {
      return "the parameters are bucket or user, and with PUT also bytes and objects";
    }
  }
  if (q->bucket[0] ? q->user[0] != 0 : q->changes && !q->user[0])
    return "name either a bucket or a user";
  return q->edit.sets[QUOTA_BYTES] || q->edit.sets[QUOTA_OBJECTS] ? nullptr
                                                                  : "give bytes, objects or both";
}

_waits_ struct admin_reply admin_quota(struct worker *w, struct http_request *req) {
  struct quota_request q = {0};
  const char *wrong = quota_parse(req, &q);
  if (wrong) return admin_message(400, "%s", wrong);
  int err = q.bucket[0] ? owner_of_bucket(w, &q) : q.user[0] ? owner_of_user(w, &q) : 0;
  if (err == ERR_NO_SUCH_KEY)
    return admin_message(404, "no such user; `kofn user list` names them");
  if (err < 0) return admin_error(err == ERR_NO_SUCH_BUCKET ? 404 : 503, err);
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  if (q.changes)
    err = fiber_await(&wait, limits_change_start(&w->objects, q.owner, &q.edit, fiber_done, &wait));
  if (err == ERR_PRECONDITION) return admin_message(412, "the quota has changed since it was read");
  static_assert(LIMITS_BUCKETS_MAX == 1900, "the message and the manual name it");
  if (err == ERR_TOO_LARGE)
    return admin_message(409, "the quotas of one user cover at most 1900 buckets");
  return err < 0 ? admin_error(503, err) : quota_report(w, &q);
}

_waits_ struct admin_reply admin_quota_own(struct worker *w, struct http_request *req,
                                           const struct s3_identity *key) {
  struct quota_request q = {0};
  const char *wrong = quota_parse(req, &q);
  if (wrong) return admin_message(400, "%s", wrong);
  bool sees_all = !key->session && (key->policy.kind == KEY_POLICY_READWRITE ||
                                    key->policy.kind == KEY_POLICY_READONLY);
  if (req->method != HTTP_M_GET || q.user[0] || !sees_all)
    return admin_message(403,
                         "this access key may at most read the quotas of its own user, and only if "
                         "it may read all of that user's buckets");
  snprintf(q.user, sizeof q.user, "%s", key->principal->name);
  owner_set(&q, key->principal->canonical_id, key->principal->name);
  return quota_report(w, &q);
}
