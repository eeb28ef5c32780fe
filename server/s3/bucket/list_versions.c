/* list_versions.c: ListObjectVersions.
 *
 * A bucket that never had versioning holds one version of each key, the "null" version. The marker
 * that a page ends with names the version by its place, also a "null" one: so the next page goes on
 * there even where that was deleted meanwhile. Source: S3 API reference, ListObjectVersions. */

#include "server/http/token.h"
#include "server/s3/bucket/handlers.h"
#include "server/s3/bucket/list_metadata.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/versions.h"
#include "server/s3/request/answer.h"
#include "server/s3/request/list.h"
#include "server/s3/request/owner.h"

#define HISTORY_READS_MAX 16 /* at a time, for one list */

struct versions_answer {
  struct s3_op *op;
  struct s3_list_query q;
  bool imports;
  struct slice id_marker;
  struct object_version after;
  struct object_versions *list;
  struct s3_list_metadata *metadata;
  /* While the history of a page is read: a copy of the page, and an entry for each item. */
  struct object_versions_result page;
  struct s3_history_entry *entries;
};

/* Parses the query. An error has its message in op->refusal. */
static enum s3_error versions_query_parse(struct s3_op *op, struct versions_answer *a) {
  const enum s3_error refused = s3_list_query_read(op, S3_LIST_VERSIONS, &a->q);
  a->id_marker = s3_param(op, "version-id-marker");
  a->imports = http_slice_is(http_header_find(op->req, S3_IMPORT_LIST), "true");
  if (refused || a->id_marker.len == 0) return refused;
  if (a->q.marker.len == 0)
    return s3_refuse(op, S3E_INVALID_ARGUMENT,
                     "A version-id-marker cannot be specified without a key-marker.");
  if (s3_version_parse(a->id_marker, &a->after) == 0) return S3E_NONE;
  return s3_refuse(op, S3E_INVALID_ARGUMENT, "Invalid version id specified.");
}

static void versions_history(struct byte_writer *w, const struct object_version_item *item,
                             const struct s3_history_entry *e) {
  char sender[ID128_HEX_LEN + 1];
  id128_hex(&e->sender, sender);
  xml_time(w, "Arrived", e->arrived_ms);
  if (e->lost) xml_bool(w, "Lost", true);
  if (item->replica && item->keep && !item->foreign_id.len) xml_bool(w, "Unnamed", true);
  if (!id128_is_zero(&e->sender)) xml_text(w, "Sender", slice_str(sender));
}

static void versions_item(struct byte_writer *w, const struct versions_answer *a,
                          const struct object_version_item *item) {
  const char *element = item->marker ? "DeleteMarker" : "Version";
  char id[S3_VERSION_ID_BYTES];
  const struct object_version version = s3_version_of_item(item);
  s3_version_text(&version, id);
  xml_open(w, element, nullptr);
  s3_list_text(w, a->q.url, "Key", item->key);
  xml_text(w, "VersionId", slice_str(id));
  xml_bool(w, "IsLatest", item->latest);
  xml_time(w, "LastModified", item->mtime_ms);
  if (!item->marker) {
    xml_etag(w, "ETag", item->etag);
    s3_list_sum(w, item->sum);
    xml_u64(w, "Size", item->size);
    s3_list_class(w, item->class);
  }
  s3_owner_write(w, a->op, "Owner", a->op->bucket.owner);
  if (a->imports && item->foreign) xml_bool(w, "Imported", true);
  if (a->imports && item->replica) xml_bool(w, "Replica", true);
  if (a->entries) versions_history(w, item, &a->entries[item - a->page.items]);
  if (!item->marker) s3_list_metadata_mark(a->metadata, w, item->key, &version);
  xml_close(w, element);
}

static void versions_write(struct byte_writer *w, const struct versions_answer *a,
                           const struct object_versions_result *r) {
  const struct s3_list_query *q = &a->q;
  xml_begin(w, "ListVersionsResult");
  xml_text(w, "Name", slice_str(a->op->bucket_name));
  s3_list_text(w, q->url, "Prefix", q->prefix);
  s3_list_marker_write(w, q->url, "KeyMarker", q->marker);
  xml_text(w, "VersionIdMarker", a->id_marker);
  s3_list_query_write(w, a->op, q, r->truncated);
  if (r->truncated && r->count > 0) {
    const struct object_version_item *last = &r->items[r->count - 1];
    s3_list_marker_write(w, q->url, "NextKeyMarker", last->key);
    char id[S3_VERSION_ID_BYTES];
    struct object_version version = s3_version_of_item(last);
    version.is_null = false;
    s3_version_text(&version, id);
    if (!last->is_prefix) xml_text(w, "NextVersionIdMarker", slice_str(id));
  }
  for (unsigned i = 0; i < r->count; i++)
    if (!r->items[i].is_prefix) versions_item(w, a, &r->items[i]);
  for (unsigned i = 0; i < r->count; i++)
    if (r->items[i].is_prefix) s3_list_prefix(w, q->url, r->items[i].key);
  xml_close(w, "ListVersionsResult");
}

static void versions_answer(struct versions_answer *a, const struct object_versions_result *r) {
  struct s3_op *op = a->op;
  if (a->imports) http_header_add(op->req, S3_IMPORT_LIST, "true");
  if (a->imports && s3_import_keeps_history(op)) http_header_add(op->req, S3_HISTORY_KEPT, "true");
  if (a->imports) http_header_add(op->req, S3_RIGHTS_HEADER, "true");
  struct byte_writer w = {.max = S3_ANSWER_BYTES_MAX};
  a->metadata = a->imports ? nullptr : s3_list_metadata_new(op, r->count);
  versions_write(&w, a, r);
  s3_list_metadata_answer(op, a->metadata, &w);
}

static _waits_ int entry_read(void *arg, size_t i) {
  _cleanup_(s3_history_version_free) struct s3_history_version v = {0};
  const struct versions_answer *a = arg;
  const struct s3_op *op = a->op;
  const struct object_version_item *item = &a->page.items[i];
  const struct object_version version = s3_version_of_item(item);
  if (op->gone) return ERR_CLIENT_GONE;
  if (item->is_prefix) return 0;
  const int err =
      s3_history_read(op->s3->objects, &op->bucket, item->key, &version, op->import.at_ms, &v);
  a->entries[i] = err == 0 ? v.entry : (struct s3_history_entry){item->mtime_ms, .lost = true};
  return err == ERR_NO_SUCH_VERSION ? 0 : err;
}

/* Copies the page before it first waits. */
static _waits_ void history_answer(void *arg) {
  struct versions_answer *a = arg;
  const unsigned count = a->page.count;
  _cleanup_free_ struct object_version_item *items = xmemdup(a->page.items, count * sizeof *items);
  _cleanup_free_ struct s3_history_entry *entries = xcalloc(count, sizeof *entries);
  size_t len = 0;
  for (const struct object_version_item *i = items; i < items + count; i++)
    len += i->key.len + i->foreign_id.len + i->etag.len + i->class.len;
  _cleanup_free_ uint8_t *texts = xcalloc(1, len);
  for (struct object_version_item *i = items; i < items + count; i++) {
    struct slice *const all[] = {&i->key, &i->foreign_id, &i->etag, &i->class};
    for (size_t j = 0; j < ARRAY_LEN(all); j++) {
      len -= all[j]->len;
      if (all[j]->len) all[j]->data = memcpy(texts + len, all[j]->data, all[j]->len);
    }
  }
  a->page.items = items;
  a->entries = entries;
  const int err = fiber_for_each(count, HISTORY_READS_MAX, entry_read, a);
  if (!s3_answer_failed(a->op, err, true)) versions_answer(a, &a->page);
}

static void versions_done(void *arg, const struct object_versions_result *r) {
  struct versions_answer *a = arg;
  struct s3_op *op = a->op;
  op->running.cancel = nullptr;
  if (r->err < 0) {
    s3_answer_unread(op, s3_op_error(op, r->err, true), r->undecided);
    return;
  }
  if (r->marker_unknown && s3_version_is_odd(a->id_marker) && !a->imports) {
    s3_answer_error_words(op, S3E_INVALID_ARGUMENT, "Invalid version id specified.");
    return;
  }
  a->page = *r;
  if (!r->count || !op->import.at_ms || !s3_import_keeps_history(op))
    versions_answer(a, r);
  else if (fiber_start(op->s3->objects->env, nullptr, "history list", history_answer, a) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
}

static void versions_gone(struct s3_op *op) {
  struct versions_answer *a = op->state;
  object_versions_cancel(a->list);
}

void s3_bucket_versions(struct s3_op *op) {
  struct versions_answer *a = s3_op_state_new(op, sizeof *a);
  if (!a) return;
  a->op = op;
  if (s3_answer_if_refused(op, versions_query_parse(op, a))) return;
  if (a->q.max == 0) {
    versions_done(a, &(struct object_versions_result){.err = 0});
    return;
  }
  struct slice marker = s3_list_marker(a->q.marker, a->q.prefix, a->q.delimiter);
  bool inside = a->id_marker.len > 0 && marker.len == a->q.marker.len;
  uint8_t place[sizeof(struct id128)];
  struct object_versions_args args = {
      .bucket = &op->bucket,
      .prefix = a->q.prefix,
      .delimiter = a->q.delimiter,
      .key_marker = marker,
      .has_id_marker = inside && !a->after.is_null,
      .id_marker = a->after.op_id,
      .null_marker = inside && a->after.is_null,
      .marker_by_name = true,
      .marker_is_place = hex_decode(a->id_marker, place, sizeof place) == 0,
      .limit = a->q.max,
      .shows_undecided = true};
  if (object_versions_start(op->s3->objects, &args, versions_done, a, &a->list) < 0)
    s3_answer_error(op, S3E_SLOW_DOWN);
  else
    op->running.cancel = versions_gone;
}
