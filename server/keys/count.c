/* count.c: see count.h. */
#include "server/keys/count.h"

#include "server/identity/secret.h"
#include "server/identity/secrets_stored.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/iter.h"
#include "storage/await/open.h"
#include "storage/object/digests.h"

#define READS_AT_ONCE 8
#define SAMPLE_ROWS 2000     /* After so many rows in all, */
#define SAMPLE_LIST_ITEMS 20 /* a sample takes only this many of each list. */

struct bucket_scan {
  struct s3 *s3;
  struct key_count *count;
  const struct bucket_info *bucket;
  struct fiber_group readers;
  int err;
};

struct row_read {
  struct bucket_scan *scan;
  struct slice key;
  struct object_version version; /* For an upload, op_id is its id. */
  bool is_upload;
};

static void tally(json_t *numbers, const char *name) {
  const json_int_t before = json_integer_value(json_object_get(numbers, name));
  if (json_object_set_new_nocheck(numbers, name, json_integer(before + 1)) < 0)
    alloc_checked(nullptr);
}

/* Finds or adds the numbers of a key. What stored data says about its key may be damaged. */
static int use_find(struct key_count *c, struct slice fingerprint, struct slice name,
                    struct key_use **ret_use) {
  uint8_t bytes[KEY_FINGERPRINT_LEN];
  struct key_use *use = c->uses;
  while (use < c->uses + c->use_count && !slice_eq(fingerprint, slice_str(use->fingerprint.hex)))
    use++;
  if (use == c->uses + c->use_count) {
    if (c->use_count == ARRAY_LEN(c->uses)) return ERR_TOO_LARGE;
    if (hex_decode(fingerprint, bytes, sizeof bytes) < 0) return ERR_CORRUPT;
    hex_encode(bytes, sizeof bytes, use->fingerprint.hex);
    json_object_set_new(c->buckets, use->fingerprint.hex, json_object());
    c->use_count++;
  }
  if (!use->name[0] && name.len) {
    json_auto_t *valid = json_stringn((const char *)name.data, name.len);
    if (!valid || name.len >= sizeof use->name) return ERR_CORRUPT;
    memcpy(use->name, name.data, name.len);
  }
  *ret_use = use;
  return 0;
}

/* SSE-C may need a key for its digests, whose name it does not store. */
static int row_count(const struct row_read *r, const struct row *row, struct slice digest_key_id) {
  struct key_count *c = r->scan->count;
  struct slice fingerprint = digest_key_id, name = SLICE_LIT("");
  struct key_use *use = nullptr;
  if (!s3_sse_names_key(row_attr_find(row, S3_SSE_ATTR), &fingerprint, &name) && !fingerprint.len)
    return 0;
  const int err = use_find(c, fingerprint, name, &use);
  if (err < 0) return err;
  use->uploads += r->is_upload;
  use->versions += !r->is_upload;
  tally(json_object_get(c->buckets, use->fingerprint.hex), r->scan->bucket->name);
  return 0;
}

static void upload_found(void *arg, int err, const struct row *row) {
  struct fiber_wait *wait = arg;
  fiber_done(wait,
             err < 0 ? err : row_count(wait->result, row, row_attr_find(row, DIGESTS_UPLOAD_ATTR)));
}

static _waits_ void row_read_run(void *arg) {
  struct row_read r = *(struct row_read *)arg;
  struct bucket_scan *scan = r.scan;
  struct object_layer *o = scan->s3->objects;
  int err;
  if (r.is_upload) {
    struct fiber_wait wait = FIBER_WAIT(&r);
    err = fiber_await(
        &wait, upload_find_start(o, scan->bucket, r.key, &r.version.op_id, upload_found, &wait));
  } else {
    _cleanup_(open_version_close) struct open_version v = {0};
    err = await_open(o, scan->bucket, r.key, &r.version, false, &v);
    if (err == 0) err = row_count(&r, v.row, object_get_digest_key_id(v.get));
  }
  scan->count->rows_read++;
  const bool gone =
      err == ERR_NO_SUCH_KEY || err == ERR_NO_SUCH_VERSION || err == ERR_DELETE_MARKER;
  if (!gone && scan->err == 0) scan->err = err;
}

static bool is_at_limit(struct key_count *c, uint64_t listed) {
  const bool at_limit =
      (c->stop && *c->stop) || (c->deadline_ms && env_now_ms(fiber_env()) >= c->deadline_ms) ||
      (c->sample && MAX(c->rows_read, listed) >= SAMPLE_ROWS && listed >= SAMPLE_LIST_ITEMS);
  if (at_limit) c->complete = false;
  return at_limit;
}

static _waits_ int uploads_count(struct bucket_scan *scan) {
  _cleanup_(iter_free) struct iter it = {scan->s3->objects, scan->bucket};
  const struct upload_item *item;
  for (uint64_t n = 0; (item = iter_next_upload(&it)) && !is_at_limit(scan->count, n); n++) {
    struct row_read r = {scan, item->key, {.op_id = item->upload}, true};
    fiber_spawn(&scan->readers, READS_AT_ONCE, row_read_run, &r);
  }
  fiber_join(&scan->readers);
  return it.err;
}

static _waits_ int versions_count(struct bucket_scan *scan) {
  _cleanup_(iter_free) struct iter it = {scan->s3->objects, scan->bucket, .shows_undecided = true};
  const struct object_version_item *item;
  for (uint64_t n = 0; (item = iter_next_version(&it)) && !is_at_limit(scan->count, n); n++) {
    struct row_read r = {scan, item->key, {.is_null = !item->keep}};
    if (item->keep) r.version.op_id = item->op_id;
    if (!item->marker) fiber_spawn(&scan->readers, READS_AT_ONCE, row_read_run, &r);
  }
  fiber_join(&scan->readers);
  return it.err;
}

static _waits_ int default_count(const struct bucket_scan *scan) {
  struct s3_settings *settings = nullptr;
  const int err = await_settings(scan->s3, scan->bucket, &settings);
  if (err < 0) return err;
  if (settings->sse.kind != S3_SSE_NONE && !settings->sse.implied)
    tally(scan->count->defaults, settings->sse.name);
  s3_settings_unref(settings);
  return 0;
}

/* Uploads come first, so that one which is completed meanwhile is found as a version. */
static _waits_ int bucket_count(struct s3 *s3, struct key_count *c, const char *name) {
  struct bucket_info before, after;
  struct bucket_scan scan = {s3, c, &before};
  int err = await_bucket_lookup_anew(s3->objects, slice_str(name), &before);
  if (err == 0) err = default_count(&scan);
  if (err == 0) err = uploads_count(&scan);
  if (err == 0) err = versions_count(&scan);
  if (err == 0) err = await_bucket_lookup_anew(s3->objects, slice_str(name), &after);
  /* The instance that a bucket has left for another pool is being emptied. */
  if (err == 0 && !id128_eq(&before.uuid, &after.uuid)) err = ERR_BUCKET_MOVING;
  if (err == ERR_NO_SUCH_BUCKET) return 0;
  return err < 0 ? err : scan.err;
}

static _waits_ int stored_secrets_count(struct s3 *s3, struct key_count *c) {
  json_auto_t *counts = alloc_checked(json_object());
  const int walk_err = secrets_count(s3->objects, s3->config, counts);
  const json_t *number;
  const char *label;
  json_object_foreach(counts, label, number) {
    struct key_use *use = nullptr;
    const int err = use_find(c, slice_of(label, SECRET_FINGERPRINT_LEN),
                             slice_str(label + SECRET_FINGERPRINT_LEN), &use);
    if (err < 0) return err;
    use->secrets += (uint64_t)json_integer_value(number);
  }
  return walk_err;
}

static void count_note(struct key_count *c, int err, const char *bucket) {
  if (err == 0 || c->err < 0) return;
  c->complete = false;
  c->err = err;
  snprintf(c->failed_bucket, sizeof c->failed_bucket, "%s", bucket);
}

_waits_ void key_count_run(struct s3 *s3, struct key_count *c) {
  _cleanup_(iter_free) struct iter it = {s3->objects, .with_deleting = true};
  c->defaults = alloc_checked(json_object());
  c->buckets = alloc_checked(json_object());
  c->complete = true;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it)) && !is_at_limit(c, 0);) {
    const int err = bucket_count(s3, c, b->name);
    /* A half-deleted bucket may stay so for long, and must not keep a host from encrypting. */
    if (c->sample && err == ERR_BUCKET_DELETING)
      c->complete = false;
    else
      count_note(c, err, b->name);
  }
  count_note(c, it.err, "");
  count_note(c, stored_secrets_count(s3, c), "");
}

void key_count_free(struct key_count **c) {
  if (!*c) return;
  json_decref((*c)->defaults);
  json_decref((*c)->buckets);
  free(TAKE(*c));
}

void key_count_add(const struct key_count *c, const char *fingerprint, const char *name,
                   struct key_use *sum) {
  if (name) sum->defaults += (uint64_t)json_integer_value(json_object_get(c->defaults, name));
  for (const struct key_use *use = c->uses; fingerprint && use < c->uses + c->use_count; use++) {
    if (strcmp(use->fingerprint.hex, fingerprint) != 0) continue;
    sum->versions += use->versions;
    sum->uploads += use->uploads;
    sum->secrets += use->secrets;
  }
}

struct key_use_words key_use_words(const struct key_use *use) {
  const struct {
    unsigned long long count;
    const char *noun;
  } parts[] = {{use->versions, "version"},
               {use->uploads, "unfinished upload"},
               {use->defaults, "bucket default"},
               {use->secrets, "stored secret"}};
  struct key_use_words words = {""};
  for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
    const size_t len = strlen(words.text);
    if (parts[i].count)
      snprintf(words.text + len, sizeof words.text - len, "%s%llu %s%s", len ? ", " : "",
               parts[i].count, parts[i].noun, parts[i].count == 1 ? "" : "s");
  }
  return words;
}
