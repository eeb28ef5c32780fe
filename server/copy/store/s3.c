/* s3.c: reads a bucket of another S3 store, with as few requests as it allows; see store.h. */
#include <inttypes.h>

#include "server/copy/store/request.h"
#include "server/http/http.h"
#include "server/http/token.h"
#include "server/s3/history/history.h"
#include "server/xml/read.h"

#define CLOCK_SLACK_MS 2000 /* Date and Last-Modified may have whole seconds. */
#define SETTING_ELEMENTS_MAX 256
#define ATTRIBUTES_BYTES_MAX (512u << 10)
#define FENCE_VERSIONS_MAX 16 /* So many of the newest ones of a key are checked. */
#define READ_TRIES_MAX 8      /* in a row without a byte */

static _waits_ bool subresource_get(const struct copy_store *s, struct remote_call *call,
                                    const char *name) {
  remote_call_param(call, name, SLICE_LIT(""));
  return request_send(s, REMOTE_GET, call);
}

static bool is_not_implemented(const struct remote_call *call) {
  return call->status == 405 || call->status == 501;
}

/* ---- fences ----
 *
 * Release 0.5.0 has left these markers in targets, to stop a replaced cluster. They were never part
 * of the bucket, so restores and recovery points leave them out. A bucket that is another site's
 * target has markers of its own. Their replicas count like any other. */

/* A marker is empty or holds an id. At another store, only its stamp shows that it is a replica. */
static _waits_ enum outcome fence_version_check(struct copy_store *s, const struct copy_version *v,
                                                bool *ret_is_fence, char *why) {
  *ret_is_fence = !v->imported && !v->replica && (!v->size || v->size == ID128_HEX_LEN);
  if (!*ret_is_fence || v->marker || s->traits.kofn) return OUTCOME_OK;
  REQUEST call = request_for(&(struct copy_object){s, v->key, v->id});
  *ret_is_fence = request_send(s, REMOTE_HEAD, &call) ? !remote_call_answer(&call, FACT_STAMP).len
                                                      : call.status == 404;
  return call_is_silent(&call) ? request_failure(s, &call, why) : OUTCOME_OK;
}

/* A delete marker has no stamp, so all versions of a key get the same answer. */
static _waits_ enum outcome fence_key_check(struct copy_store s, struct slice key,
                                            bool *ret_is_fence, char *why) {
  struct page page;
  s.hides_fences = false;
  s.marks_imports = true;
  enum outcome outcome =
      copy_store_s3.list(&s, key, &(struct place){0}, FENCE_VERSIONS_MAX, &page, why);
  if (outcome) return outcome;
  *ret_is_fence = true;
  list_foreach(it, &page.versions) {
    if (!outcome && *ret_is_fence && slice_eq(version_of(it)->key, key))
      outcome = fence_version_check(&s, version_of(it), ret_is_fence, why);
  }
  page_free(&page);
  return outcome;
}

/* Removes the keys of markers that have no replica. Frees the page after a failure. */
static _waits_ enum outcome fences_drop(const struct copy_store *s, struct page *page, char *why) {
  _cleanup_(versions_free) struct list dropped;
  struct slice last = SLICE_LIT("");
  bool is_fence = false;
  list_init(&dropped);
  list_foreach_safe(it, &page->versions) {
    const struct slice key = version_of(it)->key;
    if (!name_is_fence(key)) continue;
    const enum outcome outcome =
        slice_eq(key, last) ? OUTCOME_OK : fence_key_check(*s, key, &is_fence, why);
    if (outcome) {
      page_free(page);
      return outcome;
    }
    last = key;
    if (!is_fence) continue;
    list_remove(it);
    list_push_back(&dropped, it);
  }
  return OUTCOME_OK;
}

/* ---- lists ---- */

static struct remote_call list_request(const struct copy_store *s, enum list_form form,
                                       struct slice prefix, unsigned count_max) {
  struct remote_call call = {.answer_bytes_max = PAGE_BYTES_MAX};
  if (form == LIST_OBJECTS)
    remote_call_param(&call, "list-type", SLICE_LIT("2"));
  else
    remote_call_param(&call, "versions", SLICE_LIT(""));
  if (form == LIST_WITH_FACTS) remote_call_param(&call, "metadata", SLICE_LIT("true"));
  remote_call_param(&call, "encoding-type", SLICE_LIT("url"));
  request_add_number(&call, "max-keys", count_max);
  if (prefix.len) remote_call_param(&call, "prefix", prefix);
  if (form != LIST_OBJECTS && s->marks_imports)
    remote_call_header(&call, "x-kofn-import-list", SLICE_LIT("true"));
  /* Without this, Google lists versions with other element names. */
  if (form != LIST_OBJECTS && !s->traits.kofn && !s->traits.minio)
    remote_call_header(&call, "x-goog-interop-list-objects-format", SLICE_LIT("enabled"));
  if (s->lists_history) request_add_time(s, &call);
  return call;
}

static void probes_drop(struct page *page) {
  list_foreach_safe(it, &page->versions) {
    if (name_is_probe(version_of(it)->key)) version_drop(version_of(it));
  }
}

static _waits_ enum outcome s3_list(struct copy_store *s, struct slice prefix,
                                    const struct place *from, unsigned count_max,
                                    struct page *ret_page, char *why) {
  REQUEST call = list_request(s, s->traits.form, prefix, count_max);
  const char *marker = s->traits.form == LIST_OBJECTS ? "continuation-token" : "key-marker";
  if (from->key) remote_call_param(&call, marker, slice_str(from->key));
  if (from->id) remote_call_param(&call, "version-id-marker", slice_str(from->id));
  if (!request_send(s, REMOTE_GET, &call)) return request_failure(s, &call, why);
  const int err = page_parse(written(&call.answer), s->traits.kofn || s->traits.minio, ret_page);
  if (err < 0) return OUTCOME_INCONSISTENT;
  if (!s->traits.kofn) probes_drop(ret_page);
  return s->hides_fences ? fences_drop(s, ret_page, why) : OUTCOME_OK;
}

/* ---- the survey ---- */

/* Returns false if the store has answered in another form than it was asked for. */
static bool traits_from_list(const struct remote_call *call, struct store_traits *traits) {
  const struct slice server = remote_call_answer(call, "server");
  const uint64_t now_ms = env_wall_ms(fiber_env());
  _cleanup_(page_free) struct page page;
  uint64_t date_ms = 0;
  if (page_parse(written(&call->answer), true, &page) == 0 &&
      page.of_objects != (traits->form == LIST_OBJECTS))
    return false;
  traits->minio = http_slice_is(server, "minio") || http_slice_is(server, "silo") ||
                  (!list_empty(&page.versions) && version_of(page.versions.next)->facts.data);
  traits->seaweed = slice_starts_with(server, SLICE_LIT("SeaweedFS"));
  traits->exact = remote_call_answer(call, "x-kofn-import-list").data != nullptr;
  traits->history = remote_call_answer(call, S3_HISTORY_KEPT).data != nullptr;
  traits->rights = remote_call_answer(call, FACT_RIGHTS).data != nullptr;
  traits->kofn = traits->exact || slice_starts_with(server, SLICE_LIT("kofn"));
  if (http_date_parse(remote_call_answer(call, "date"), &date_ms) < 0) date_ms = 0;
  traits->date_ms = date_ms;
  if (!date_ms) date_ms = now_ms;
  traits->clock_slack_ms = CLOCK_SLACK_MS + now_ms - MIN(date_ms, now_ms);
  traits->clock_ahead_ms = date_ms - MIN(date_ms, now_ms);
  return true;
}

/* Tries ever simpler forms of the list. */
static _waits_ enum outcome list_form_find(const struct copy_store *s, struct slice prefix,
                                           struct store_traits *traits, char *why) {
  for (traits->form = s->is_target ? LIST_VERSIONS : LIST_WITH_FACTS;; traits->form++) {
    REQUEST call = list_request(s, traits->form, prefix, 1);
    const bool ok = request_send(s, REMOTE_GET, &call);
    if (ok && traits_from_list(&call, traits)) return OUTCOME_OK;
    if (traits->form == LIST_OBJECTS || !(ok || call.status == 400 || is_not_implemented(&call)))
      return request_failure(s, &call, why);
  }
}

enum setting { SETTING_ABSENT, SETTING_ENABLED, SETTING_OTHER };

/* Reads an element of a setting, and leaves *ret as it is if there is none. */
static _waits_ enum outcome setting_read(const struct copy_store *s, const char *name,
                                         const char *element, enum setting *ret, char *why) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  REQUEST call = {0};
  const bool ok = subresource_get(s, &call, name);
  if (call.status == 400 || call.status == 404 || is_not_implemented(&call)) return OUTCOME_OK;
  if (!ok || xml_read(written(&call.answer), SETTING_ELEMENTS_MAX, &doc) < 0)
    return request_failure(s, &call, why);
  const struct slice text = xml_child_text(doc.root, element);
  if (text.len) *ret = slice_eq(text, SLICE_LIT("Enabled")) ? SETTING_ENABLED : SETTING_OTHER;
  return OUTCOME_OK;
}

static _waits_ enum outcome s3_survey(struct copy_store *s, struct slice prefix,
                                      struct store_traits *traits, char *why) {
  enum outcome outcome = list_form_find(s, prefix, traits, why);
  enum setting versioning = SETTING_ABSENT, lock = SETTING_ABSENT;
  if (!outcome && traits->form != LIST_OBJECTS)
    outcome = setting_read(s, "versioning", "Status", &versioning, why);
  traits->suspended = versioning == SETTING_OTHER;
  /* While versioning is suspended, only the import path can add a version. */
  traits->versioned =
      traits->suspended ? !s->is_target || traits->exact : versioning != SETTING_ABSENT;
  if (!outcome && s->needs_locks && traits->versioned)
    outcome = setting_read(s, "object-lock", "ObjectLockEnabled", &lock, why);
  traits->locks = lock != SETTING_ABSENT;
  /* Its list of versions leaves out a key that ends in a slash and has a Content-Type. */
  if (traits->seaweed && !traits->versioned && !s->is_target) traits->form = LIST_OBJECTS;
  if (traits->seaweed && traits->versioned && !s->is_target) s->lacks |= LACKS_FOLDER_FACTS;
  if (outcome || !s->needs_acls || traits->minio) return outcome;
  REQUEST call = {0};
  traits->acls = !subresource_get(s, &call, "ownershipControls") || !call.answer.len ||
                 !memmem(call.answer.data, call.answer.len, "BucketOwnerEnforced", 19);
  return remote_call_may_pass(&call) ? request_failure(s, &call, why) : OUTCOME_OK;
}

/* ---- metadata ---- */

/* SSE-C causes a 400, and a delete marker a 405. */
static _waits_ enum outcome s3_exists(const struct copy_object *o, char *why) {
  REQUEST call = request_for(o);
  /* Without this, a kofn calls a short id that it lacks invalid. */
  if (o->store->traits.kofn) remote_call_header(&call, "x-kofn-import-list", SLICE_LIT("true"));
  if (request_send(o->store, REMOTE_HEAD, &call) || call.status == 400 || call.status == 405)
    return OUTCOME_OK;
  return request_outcome(o->store, &call, why);
}

/* A store that ignores the parameter answers with the object. A PUT with it would replace that. */
static bool subresource_is_unknown(const struct copy_object *o, const struct remote_call *call) {
  return call->status == 501 ||
         (call->status == 200 && remote_call_answer(call, "last-modified").len &&
          slice_eq(http_unquote(remote_call_answer(call, "etag")), fact(o, "etag")) &&
          slice_eq(remote_call_answer(call, "content-length"), fact(o, "content-length")));
}

/* The bytes do not wait for a right to read tags or ACLs. */
static bool denial_record(struct copy_object *o, const struct remote_call *call, unsigned group) {
  const bool denied = !o->store->is_target && code_is(call, "AccessDenied");
  if (denied) o->unread |= group;
  return denied;
}

static _waits_ enum outcome tags_read(struct copy_object *o, char *why) {
  REQUEST call = request_for(o);
  const bool ok = subresource_get(o->store, &call, "tagging");
  if (subresource_is_unknown(o, &call)) o->store->lacks |= LACKS_TAGS;
  if (subresource_is_unknown(o, &call) || denial_record(o, &call, FACTS_TAGS)) return OUTCOME_OK;
  const bool good = ok ? facts_add_tags_xml(&o->facts, written(&call.answer))
                       : is_not_implemented(&call) || code_is(&call, "NoSuchTagSet");
  return good ? OUTCOME_OK : request_outcome(o->store, &call, why);
}

static _waits_ enum outcome acl_read(struct copy_object *o, char *why) {
  REQUEST call = request_for(o);
  const bool ok = subresource_get(o->store, &call, "acl");
  const bool unknown = subresource_is_unknown(o, &call) || is_not_implemented(&call);
  if (ok && !unknown && facts_add_acl_xml(&o->facts, written(&call.answer))) return OUTCOME_OK;
  if (denial_record(o, &call, FACTS_ACL)) return OUTCOME_OK;
  /* Google calls the request invalid in a bucket with uniform access. */
  if (o->store->is_target || !(unknown || request_is_invalid(&call)))
    return request_outcome(o->store, &call, why);
  o->store->lacks |= LACKS_ACLS;
  o->store->traits.acls = false;
  return OUTCOME_OK;
}

/* Finds out why a read was refused, with a plain GET, because the answer to a HEAD has no body.
 * S3 has no code for a missing key of SSE-C. Its sign is that this GET is invalid, while a request
 * for the tags of the same version, which needs no key, is not. */
static _waits_ enum outcome refusal_explain(const struct copy_object *o,
                                            const struct remote_call *refused, char *why) {
  REQUEST get = request_for(o);
  REQUEST tags = request_for(o);
  if (o->size > 0) remote_call_header(&get, "range", SLICE_LIT("bytes=0-0"));
  if (request_send(o->store, REMOTE_GET, &get)) return request_outcome(o->store, refused, why);
  if (o->store->is_target || !request_is_invalid(&get)) return request_outcome(o->store, &get, why);
  subresource_get(o->store, &tags, "tagging");
  if (tags.err < 0 || request_is_invalid(&tags)) return request_outcome(o->store, &get, why);
  return explain(OUTCOME_UNSUPPORTED, why, WHY_SSE_C "; the source: %s", get.words);
}

/* An id other than "null" always names the same bytes. */
static bool is_as_listed(const struct copy_object *o, const struct remote_call *call) {
  uint64_t size = call->answer.len;
  if (call->head_only && xml_number(fact(o, "content-length"), INT64_MAX, &size) < 0)
    size = o->size;
  return size == o->size &&
         (!version_is_null(o->listed) || slice_eq(fact(o, "etag"), o->listed->etag));
}

/* Not every store counts the tags in its answer to a HEAD. */
static bool may_have_tags(const struct copy_store *s, const struct remote_call *call) {
  const struct slice count = remote_call_answer(call, "x-amz-tagging-count");
  if (count.data) return !slice_eq(count, SLICE_LIT("0"));
  return call->head_only && !s->traits.kofn && !s->traits.minio && !(s->lacks & LACKS_TAGS);
}

/* Google decompresses an object that is stored with gzip, unless the reader accepts that. Always
 * accepting it would invite proxies to compress other objects. */
static bool may_be_decompressed(const struct remote_call *call) {
  return etag_is_weak(remote_call_answer(call, "etag")) ||
         slice_eq(remote_call_answer(call, "x-goog-stored-content-encoding"), SLICE_LIT("gzip"));
}

static _waits_ enum outcome s3_describe(struct copy_object *o, unsigned flags, char *why) {
  const bool small = flags & DESCRIBE_BYTES && o->size <= SMALL_BYTES_MAX;
  if (flags & DESCRIBE_IF_NEWEST) return OUTCOME_STALE; /* Only lists have exact times. */
  REQUEST call = request_for(o);
  call.answer_bytes_max = SMALL_BYTES_MAX;
  remote_call_header(&call, "x-amz-checksum-mode", SLICE_LIT("ENABLED"));
  if (flags & DESCRIBE_RIGHTS) remote_call_header(&call, "x-kofn-import-list", SLICE_LIT("true"));
  bool ok = request_send(o->store, small ? REMOTE_GET : REMOTE_HEAD, &call);
  call.accepts_gzip = may_be_decompressed(&call);
  if (call.accepts_gzip) ok = request_send(o->store, call.method, &call);
  if (call.status == 400 || (!small && call.status == 403)) return refusal_explain(o, &call, why);
  if (!ok && call.err != ERR_TOO_LARGE) return request_outcome(o->store, &call, why);
  struct slice lines = written(&call.answer_headers);
  for (struct slice name, value; remote_headers_next(&lines, &name, &value);)
    facts_add(&o->facts, name, value);
  if (!ok || (!o->store->is_target && !is_as_listed(o, &call)))
    return explain(OUTCOME_INCONSISTENT, why, WHY_NOT_AS_LISTED);
  o->foreign_etag = true;
  o->bytes = call.answer;
  call.answer = (struct byte_writer){nullptr};

  enum outcome outcome = OUTCOME_OK;
  if (o->listed && remote_headers_find(o->listed->facts, FACT_TAGS).data)
    facts_put(o->listed->facts, FACTS_TAGS, &o->facts);
  else if (flags & DESCRIBE_TAGS && may_have_tags(o->store, &call))
    outcome = tags_read(o, why);
  return !outcome && flags & DESCRIBE_ACL ? acl_read(o, why) : outcome;
}

/* ---- parts ----
 *
 * GetObjectAttributes names the parts with their numbers, but MinIO gives their stored sizes,
 * Amazon gives them only with checksums, and older stores send the object instead. Then a HEAD of
 * each part gives its size, except that MinIO is wrong there if the numbers have gaps. */

static _waits_ enum outcome part_sizes_read(struct copy_object *o, char *why) {
  bool known = true;
  for (unsigned i = 0; known && i < o->layout.count; i++) {
    struct part *part = &o->layout.parts[i];
    REQUEST call = request_for(o);
    request_add_number(&call, "partNumber", i + 1);
    known = request_send(o->store, REMOTE_HEAD, &call) &&
            xml_number(remote_call_answer(&call, "content-length"), LAYOUT_PART_BYTES_MAX,
                       &part->size) == 0;
    if (call_is_silent(&call)) return request_outcome(o->store, &call, why);
    if (!part->number) part->number = i + 1;
  }
  if (!known || !layout_settle(&o->layout, o->size)) layout_free(&o->layout);
  return OUTCOME_OK;
}

static _waits_ enum outcome s3_parts(struct copy_object *o, char *why) {
  const enum checksum_kind kind = facts_checksum(written(&o->facts)).kind;
  const unsigned count = o->layout.count;
  int known = 0;
  while (known >= 0 && (unsigned)known < count) {
    REQUEST call = request_for(o);
    char after[16];
    snprintf(after, sizeof after, "%u", known ? o->layout.parts[known - 1].number : 0);
    call.answer_bytes_max = ATTRIBUTES_BYTES_MAX;
    remote_call_header(&call, "x-amz-object-attributes", SLICE_LIT("ObjectParts,Checksum"));
    remote_call_header(&call, "x-amz-max-parts", SLICE_LIT("1000"));
    if (known) remote_call_header(&call, "x-amz-part-number-marker", slice_str(after));
    const bool ok = subresource_get(o->store, &call, "attributes");
    if (call.err == ERR_CANCELLED || remote_call_may_pass(&call))
      return request_outcome(o->store, &call, why);
    known = ok ? layout_parse(written(&call.answer), kind, &o->layout, (unsigned)known) : -1;
  }
  if (known > 0 && layout_settle(&o->layout, o->size)) return OUTCOME_OK;
  if (known < 0) {
    layout_free(&o->layout);
    o->layout = layout_new(count);
  }
  return part_sizes_read(o, why);
}

/* ---- bytes ---- */

struct range_get {
  struct remote_call call;
  const struct copy_object *object;
  struct ring *ring;
  uint64_t at, end;
  bool changed;
};

/* A store may ignore the range, and the object may have been replaced. */
static bool range_is_right(const struct range_get *g) {
  char range[64];
  snprintf(range, sizeof range, "bytes %" PRIu64 "-%" PRIu64 "/", g->at, g->end - 1);
  const bool whole = g->at == 0 && g->end == g->object->size;
  return (whole ||
          slice_starts_with(remote_call_answer(&g->call, "content-range"), slice_str(range))) &&
         slice_eq(http_unquote(remote_call_answer(&g->call, "etag")), fact(g->object, "etag"));
}

static size_t range_take(struct remote_call *call, const uint8_t *bytes, size_t len) {
  struct range_get *g = container_of(call, struct range_get, call);
  g->changed |= len > g->end - g->at || (!call->streamed && !range_is_right(g));
  if (g->changed) fiber_group_cancel(&g->ring->reader);
  const size_t taken = g->changed ? 0 : ring_fill(g->ring, slice_of(bytes, len));
  g->at += taken;
  return taken;
}

/* A GET that is cut short is resumed where it ended. */
static _waits_ enum outcome s3_read(const struct copy_object *o, uint64_t offset, uint64_t length,
                                    struct ring *ring, char *why) {
  enum outcome outcome = OUTCOME_OK;
  for (unsigned tries = 0; !outcome && ring->filled < length;) {
    struct range_get g = {request_for(o), o, ring, offset + ring->filled, offset + length};
    char range[64];
    snprintf(range, sizeof range, "bytes=%" PRIu64 "-%" PRIu64, g.at, g.end - 1);
    remote_call_header(&g.call, "range", slice_str(range));
    g.call.take = range_take;
    g.call.accepts_gzip = slice_eq(fact(o, "content-encoding"), SLICE_LIT("gzip"));
    ring->get = &g.call;
    const bool resumable = request_send(o->store, REMOTE_GET, &g.call) ||
                           (g.call.streamed && remote_call_may_pass(&g.call));
    ring->get = nullptr;
    tries = g.call.streamed ? 0 : tries + 1;
    if (g.changed)
      outcome = explain(OUTCOME_STALE, why, WHY_CHANGED);
    else if (g.at < g.end && (!resumable || tries == READ_TRIES_MAX))
      outcome = request_outcome(o->store, &g.call, why);
    remote_call_reset(&g.call);
  }
  return outcome;
}

const struct copy_store_ops copy_store_s3 = {s3_survey,   s3_list,  s3_exists,
                                             s3_describe, s3_parts, s3_read};
