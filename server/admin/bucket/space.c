/* space.c: GET /admin/v1/buckets/space adds up one page of a bucket's versions or uploads.
 *
 * The drives count only a bucket's total, so the parts of it have to be listed. The host keeps no
 * state between pages. A folder's versions are listed in one run, so each folder is one entry of a
 * page, and only the last one can go on in the next. */
#include "config/base/hex.h"
#include "server/admin/bucket/deny.h"
#include "server/admin/bucket/handlers.h"
#include "server/json/member.h"
#include "storage/await/iter.h"
#include "storage/await/open.h"

#define PAGE_VERSIONS 1000
#define PAGE_UPLOADS 100
#define READS_MAX 8

struct space_sum {
  json_int_t count, bytes;
};

struct space_scan {
  struct object_layer *o;
  struct bucket_info bucket;
  struct list_cursor last;
  struct space_sum current, noncurrent, markers, uploads;
  json_t *folders;
  int err;
};

/* Adds a version to its folder, which is its key up to the first slash after the prefix. */
static void folder_add(json_t *folders, size_t prefix_len, const struct object_version_item *item) {
  const uint8_t *slash = memchr(item->key.data + prefix_len, '/', item->key.len - prefix_len);
  if (!slash) return;
  _cleanup_free_ char *text = xmemdup(item->key.data, (size_t)(slash - item->key.data) + 1);
  json_auto_t *name = admin_text(text);
  json_t *folder = json_array_get(folders, json_array_size(folders) - 1);
  if (!json_equal(name, json_object_get(folder, "name"))) {
    folder = alloc_checked(json_pack("{s:O, s:i, s:i, s:i}", "name", name, "count", 0, "bytes", 0,
                                     "noncurrent_bytes", 0));
    alloc_checked(json_array_append_new(folders, folder) < 0 ? nullptr : folder);
  }
  number_add(folder, "count", !item->marker);
  number_add(folder, "bytes", (json_int_t)item->size);
  if (!item->latest) number_add(folder, "noncurrent_bytes", (json_int_t)item->size);
}

static _waits_ void versions_add(struct space_scan *scan, struct iter *it) {
  const struct object_version_item *item;
  for (unsigned i = 0; i < PAGE_VERSIONS && (item = iter_next_version(it)); i++) {
    struct space_sum *sum = item->marker   ? &scan->markers
                            : item->latest ? &scan->current
                                           : &scan->noncurrent;
    sum->count++;
    sum->bytes += (json_int_t)item->size;
    folder_add(scan->folders, it->prefix.len, item);
    scan->last = list_cursor_of(item->key, &item->op_id);
  }
}

static _waits_ void upload_add(void *arg) {
  struct space_scan *scan = arg;
  const struct list_cursor c = scan->last;
  _cleanup_(part_list_free) struct part_list list = {0};
  const int err =
      await_upload_parts(scan->o, &scan->bucket, slice_of(c.at.key, c.key_len), &c.at.id, &list);
  if (err < 0 && err != ERR_NO_SUCH_KEY && err != ERR_UPLOAD_OVER) scan->err = err;
  scan->uploads.count += err == 0;
  for (unsigned i = 0; i < list.count; i++) scan->uploads.bytes += (json_int_t)list.parts[i].size;
}

static _waits_ void uploads_add(struct space_scan *scan, struct iter *it) {
  struct fiber_group reads = {0};
  const struct upload_item *item;
  for (unsigned i = 0; i < PAGE_UPLOADS && !scan->err && (item = iter_next_upload(it)); i++) {
    scan->last = list_cursor_of(item->key, &item->upload);
    fiber_spawn(&reads, READS_MAX, upload_add, scan);
  }
  fiber_join(&reads);
}

static json_t *sum_json(struct space_sum sum) {
  return json_pack("{s:I, s:I}", "count", sum.count, "bytes", sum.bytes);
}

_waits_ struct admin_reply admin_bucket_space(struct worker *w, struct http_request *req,
                                              const struct s3_identity *key) {
  char name[S3_BUCKET_NAME_MAX + 1];
  struct list_cursor from = {0};
  json_auto_t *folders = alloc_checked(json_array());
  struct space_scan scan = {&w->objects, .folders = folders};
  uint8_t prefix_bytes[OBJECT_KEY_BYTES_MAX + 1];
  struct slice prefix = {prefix_bytes};
  const bool uploads = admin_param_is_true(req, "uploads");
  int err = admin_param(req, "prefix", prefix_bytes, sizeof prefix_bytes, &prefix.len);
  if (admin_param_text(req, "bucket", name, sizeof name) < 0 || !list_cursor_read(req, &from) ||
      (err < 0 && err != ERR_NOT_FOUND))
    return admin_message(400,
                         "the parameters are bucket, and optionally prefix, uploads=true and from "
                         "(the last answer's `next`)");
  err = await_bucket_lookup_anew(scan.o, slice_str(name), &scan.bucket);
  if (err == 0)
    err = deny_check_listing(&(struct deny_scope){&w->s3, key, req, &scan.bucket}, prefix);
  if (err == ERR_REFUSED) return admin_message(403, DENY_LISTING_WORDS);
  if (err < 0) return admin_bucket_failure(err);

  _cleanup_(iter_free) struct iter it = {scan.o,
                                         &scan.bucket,
                                         .prefix = prefix,
                                         .after = slice_of(from.at.key, from.key_len),
                                         .after_op_id = from.key_len ? &from.at.id : nullptr,
                                         .page_items = uploads ? PAGE_UPLOADS : PAGE_VERSIONS,
                                         .shows_undecided = true};
  if (uploads)
    uploads_add(&scan, &it);
  else
    versions_add(&scan, &it);
  if (it.err < 0 || scan.err < 0) return admin_bucket_failure(it.err < 0 ? it.err : scan.err);
  char next[2 * sizeof from.at + 1] = "";
  if (iter_may_have_more(&it))
    hex_encode(&scan.last.at, sizeof from.at.id + scan.last.key_len, next);
  json_t *sums =
      uploads ? json_pack("{s:o}", "uploads", sum_json(scan.uploads))
              : json_pack("{s:o, s:o, s:o}", "current", sum_json(scan.current), "noncurrent",
                          sum_json(scan.noncurrent), "delete_markers", sum_json(scan.markers));
  return admin_json(200,
                    json_pack("{s:o, s:O, s:s}", "space", sums, "folders", folders, "next", next));
}
