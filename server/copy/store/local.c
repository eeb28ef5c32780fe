/* local.c: reads a bucket of the host's own cluster through the object layer; see store.h. */
#include "config/util/backoff.h"
#include "config/util/format.h"
#include "server/copy/store/store.h"
#include "server/s3/format/lock.h"
#include "server/s3/format/long_name.h"
#include "server/s3/format/sse_seal.h"
#include "server/s3/format/tags.h"
#include "server/s3/meta/import.h"
#include "server/s3/meta/register.h"
#include "server/s3/meta/versions.h"
#include "storage/await/open.h"

#define PATIENCE_MS 5000
#define RETRY_FIRST_MS 20

struct retry {
  unsigned count;
  uint64_t since_ms;
};

/* Returns true, after a pause, if the error is transient and worth another try. */
static _waits_ bool retries(struct retry *r, int err) {
  if (err != ERR_UNAVAILABLE && err != ERR_SLOW_DOWN && err != ERR_TIMEOUT &&
      err != ERR_BUCKET_MOVING && err != -ENOMEM)
    return false;
  if (r->count == 0) r->since_ms = env_now_ms(fiber_env());
  return env_now_ms(fiber_env()) - r->since_ms < PATIENCE_MS &&
         fiber_sleep(backoff_ms(RETRY_FIRST_MS, PATIENCE_MS, r->count++)) == 0;
}

static enum outcome outcome_of(int err, char *why) {
  switch (err) {
    case 0:
      return OUTCOME_OK;
    case ERR_OVERTAKEN:
    case ERR_DELETE_MARKER:
      return explain(OUTCOME_STALE, why, WHY_CHANGED);
    case ERR_NO_SUCH_KEY:
    case ERR_NO_SUCH_VERSION:
      return explain(OUTCOME_GONE, why, "the source: %s", err_words(err));
    case -EKEYREJECTED:
      return explain(OUTCOME_UNSUPPORTED, why, WHY_SSE_C);
    case -ENOKEY:
      return explain(OUTCOME_FAILED, why,
                     "the source: its encryption key is not among this host's encryption.keys");
    case -EBADMSG:
      return explain(OUTCOME_FAILED, why, "the source: its stored attributes fail authentication");
    default:
      return explain(OUTCOME_FAILED, why, "the source: %s", err_words(err));
  }
}

/* Each read looks the bucket up in the cache, because it can move to another pool. */
static _waits_ int bucket_find(const struct copy_store *s, struct bucket_info *ret_bucket) {
  const struct s3 *s3 = s->arg;
  return fiber_cancelled() ? ERR_CANCELLED
                           : await_bucket_lookup(s3->objects, s->bucket, false, ret_bucket);
}

static _waits_ enum outcome local_survey(struct copy_store *s, struct slice prefix,
                                         struct store_traits *traits, char *why) {
  struct bucket_info bucket;
  int err;
  for (struct retry r = {0}; retries(&r, err = bucket_find(s, &bucket));) continue;
  traits->versioned = err == 0 && bucket.versioning != VERSIONING_OFF;
  traits->rights = true;
  return outcome_of(err, why);
}

/* ---- lists ---- */

static void page_listed(void *wait, const struct object_versions_result *r) {
  struct page *page = ((struct fiber_wait *)wait)->result;
  for (unsigned i = 0; r->err == 0 && i < r->count; i++) {
    const struct object_version_item *item = &r->items[i];
    const struct object_version version = s3_version_of_item(item);
    char id[S3_VERSION_ID_BYTES];
    s3_version_text(&version, id);
    struct copy_version *v = alloc_checked(
        version_clone((struct copy_version){.key = item->key,
                                            .id = slice_str(id),
                                            .etag = item->marker ? SLICE_LIT("") : item->etag,
                                            .size = item->marker ? 0 : item->size,
                                            .time_ms = item->mtime_ms,
                                            .marker = item->marker,
                                            .imported = item->foreign,
                                            .replica = item->replica}));
    list_push_back(&page->versions, &v->link);
    if (!r->truncated || i + 1 < r->count) continue;
    id128_hex(&item->op_id, id); /* It marks the place even after the version is deleted. */
    place_set(&page->next, item->key, slice_str(id));
  }
  page->truncated = r->truncated;
  fiber_done(wait, r->err == 0 && r->truncated && r->count == 0 ? ERR_UNAVAILABLE : r->err);
}

static void page_cancel(void *list) {
  object_versions_cancel(*(struct object_versions **)list);
}

static _waits_ int page_list(const struct copy_store *s, struct object_versions_args args,
                             struct page *page) {
  const struct s3 *s3 = s->arg;
  struct bucket_info bucket;
  struct object_versions *list;
  struct fiber_wait wait = FIBER_WAIT(page, .cancel = page_cancel, .op = &list);
  const int err = bucket_find(s, &bucket);
  if (err < 0) return err;
  args.bucket = &bucket;
  return fiber_await(&wait, object_versions_start(s3->objects, &args, page_listed, &wait, &list));
}

static _waits_ enum outcome local_list(struct copy_store *s, struct slice prefix,
                                       const struct place *from, unsigned count_max,
                                       struct page *ret_page, char *why) {
  struct object_versions_args args = {.prefix = prefix,
                                      .key_marker = slice_str(from->key),
                                      .limit = count_max,
                                      .shows_undecided = true};
  args.has_id_marker =
      hex_decode(slice_str(from->id), args.id_marker.bytes, sizeof args.id_marker) == 0;
  *ret_page = (struct page){0};
  list_init(&ret_page->versions);
  int err;
  for (struct retry r = {0}; retries(&r, err = page_list(s, args, ret_page));) continue;
  return outcome_of(err, why);
}

/* ---- one GET of the object layer ---- */

struct reader {
  const struct copy_object *object;
  struct bucket_info bucket;
  struct object_get *get; /* NULL unless it is open */
  const struct row *row;  /* with the current tags and lock; valid while `get` is open */
  struct s3_sse sse;
  struct fiber_wait wait;

  struct sink sink;
  struct ring *ring;
  struct env_timer timer; /* A sink has to report each write later. */
  sink_cb written;
  void *written_arg;
};

static void reader_close(struct reader *r) {
  if (r->get) object_get_close(TAKE(r->get));
  explicit_bzero(&r->sse, sizeof r->sse);
}

static void reader_cancel(void *arg) {
  object_get_cancel(((struct reader *)arg)->get);
}

static void reader_known(void *arg, struct object_get *get, int err, const struct row *row) {
  struct reader *r = arg;
  r->get = err < 0 ? nullptr : get;
  r->row = row;
  fiber_done(&r->wait, err);
}

static void reader_found(void *arg, struct object_get *get, int err, const struct row *row) {
  struct reader *r = arg;
  r->wait.cancel = nullptr;
  s3_version_now(r->object->store->arg, &r->bucket, r->object->key, get, err, row, reader_known, r);
}

static void reader_done(void *arg, int err, bool sent_any) {
  reader_known(arg, nullptr, err, nullptr);
}

/* Finds the object's version, or else the key's newest one. */
static _waits_ int reader_find(struct reader *r, bool newest, bool wants_data) {
  static const struct object_get_ops ops = {reader_found, reader_done};
  const struct copy_object *o = r->object;
  const struct s3 *s3 = o->store->arg;
  struct object_version version;
  int err = bucket_find(o->store, &r->bucket);
  const bool named = err == 0 && !newest && o->store->traits.versioned;
  if (named) err = s3_version_parse(o->id, &version);
  if (err < 0) return err;
  r->wait = FIBER_WAIT(nullptr, .cancel = reader_cancel, .op = r);
  return fiber_await(
      &r->wait, object_get_version_start(s3->objects, &r->bucket, o->key,
                                         named ? &version : nullptr, wants_data, &ops, r, &r->get));
}

/* Also checks that the version is the listed one, and sets its encryption key. */
static _waits_ int reader_open(struct reader *r, bool newest, bool wants_data) {
  static const struct s3_sse no_client_key;
  const struct copy_object *o = r->object;
  const struct s3 *s3 = o->store->arg;
  char id[S3_VERSION_ID_BYTES];
  const char *unused;
  const int err = reader_find(r, newest, wants_data);
  if (err < 0) return err;
  row_version_id(r->row, id);
  if (r->row->size != o->size || !slice_eq(r->row->etag, o->listed->etag) ||
      (newest && (!slice_eq(slice_str(id), o->id) || r->row->mtime_ms != o->listed->time_ms)))
    return ERR_OVERTAKEN;
  const struct slice sse = row_attr_find(r->row, S3_SSE_ATTR);
  if (s3_sse_is_client(sse)) return -EKEYREJECTED;
  if (s3_sse_open(s3->config, sse, &no_client_key, &r->sse, &unused) != S3E_NONE) return -ENOKEY;
  if (r->sse.kind == S3_SSE_NONE && !r->row->sealed) return 0;
  if (s3_seal_open(&r->sse, &r->bucket.uuid, o->key, r->row, &r->sse.object) < 0) return -EBADMSG;
  object_get_cipher(r->get, &r->sse.object);
  return 0;
}

static void reader_wrote(struct env_timer *timer) {
  struct reader *r = container_of(timer, struct reader, timer);
  r->written(r->written_arg, 0);
}

static void reader_write(struct sink *sink, const struct slice *slices, unsigned count, sink_cb cb,
                         void *arg) {
  struct reader *r = container_of(sink, struct reader, sink);
  const struct s3 *s3 = r->object->store->arg;
  for (unsigned i = 0; i < count; i++) {
    INVARIANT(slices[i].len <= ring_room(r->ring));
    ring_fill(r->ring, slices[i]);
  }
  r->written = cb;
  r->written_arg = arg;
  env_timer_start(s3->objects->env, &r->timer, 0);
}

/* Reads a range for which the ring has room, and so ends the GET. */
static _waits_ int reader_read(struct reader *r, uint64_t offset, uint64_t length,
                               struct ring *ring) {
  static const struct sink_ops ops = {reader_write};
  r->sink.ops = &ops;
  r->ring = ring;
  r->timer.fire = reader_wrote;
  r->wait = FIBER_WAIT(nullptr, .cancel = reader_cancel, .op = r);
  object_get_read(r->get, offset, length, &r->sink);
  return fiber_await(&r->wait, 0);
}

/* ---- metadata ---- */

static _waits_ enum outcome local_exists(const struct copy_object *o, char *why) {
  _cleanup_(reader_close) struct reader reader = {o};
  int err;
  for (struct retry r = {0}; retries(&r, err = reader_find(&reader, false, false));) continue;
  return outcome_of(err == ERR_DELETE_MARKER ? 0 : err, why);
}

static int tags_add(struct byte_writer *facts, struct slice stored) {
  _cleanup_free_ struct s3_tags *tags = alloc_checked(malloc(sizeof *tags));
  struct fact_tag set[S3_OBJECT_TAGS_MAX];
  s3_tags_init(tags, S3_OBJECT_TAGS_MAX);
  if (s3_tags_decode(tags, stored) < 0 || tags->count > ARRAY_LEN(set)) return ERR_CORRUPT;
  for (unsigned i = 0; i < tags->count; i++)
    set[i] = (struct fact_tag){tags->tags[i].key, tags->tags[i].value};
  return facts_add_tag_set(facts, set, tags->count) ? 0 : -ENOMEM;
}

static int facts_from_row(const struct row *row, const struct s3_sse *sse,
                          struct byte_writer *facts) {
  const struct slice tags = row_attr_find(row, S3_TAGS_ATTR);
  struct s3_lock lock = {S3_LOCK_NONE};
  struct foreign foreign;
  struct attr attr;
  for (size_t at = 0; row_attr(row, &at, &attr);) {
    attr = s3_long_name_unfold(attr);
    facts_add(facts, attr.name, attr.value);
  }
  _cleanup_(byte_writer_free) struct byte_writer rights = {0};
  s3_rights_write(row, &rights);
  if (rights.len) facts_add(facts, SLICE_LIT(FACT_RIGHTS), written(&rights));
  facts_add(facts, SLICE_LIT("etag"), row->etag);
  if (row_foreign(row, &foreign) && foreign.replica)
    facts_add(facts, SLICE_LIT(FACT_REPLICATION), SLICE_LIT("REPLICA"));
  if (sse->kind != S3_SSE_NONE)
    facts_add(facts, SLICE_LIT(FACT_SSE),
              slice_str(sse->kind == S3_SSE_KMS ? "aws:kms" : "AES256"));
  if (sse->by_default) facts_add(facts, SLICE_LIT(FACT_SSE_BY_DEFAULT), SLICE_LIT("true"));
  if (sse->kind == S3_SSE_KMS) facts_add(facts, SLICE_LIT(FACT_KMS_KEY), slice_str(sse->name));
  if (s3_lock_decode(row_attr_find(row, S3_LOCK_ATTR), &lock) < 0) return ERR_CORRUPT;
  if (lock.mode != S3_LOCK_NONE) {
    facts_add(facts, SLICE_LIT(FACT_LOCK_MODE), slice_str(s3_lock_mode_name(lock.mode)));
    facts_add(facts, SLICE_LIT(FACT_LOCK_UNTIL), slice_str(time_iso_ms(lock.until_ms).text));
  }
  if (lock.hold != S3_HOLD_UNSET)
    facts_add(facts, SLICE_LIT(FACT_HOLD), slice_str(lock.hold == S3_HOLD_ON ? "ON" : "OFF"));
  return tags.len ? tags_add(facts, tags) : 0;
}

static _waits_ int describe_once(struct copy_object *o, unsigned flags) {
  _cleanup_(reader_close) struct reader reader = {o};
  const bool small = flags & DESCRIBE_BYTES && o->size > 0 && o->size <= SMALL_BYTES_MAX;
  copy_object_clear(o);
  int err = reader_open(&reader, flags & DESCRIBE_IF_NEWEST, small);
  if (err == 0) err = facts_from_row(reader.row, &reader.sse, &o->facts);
  if (err == 0) o->foreign_etag = s3_etag_is_foreign(reader.row);
  if (err < 0 || !small) return err;
  o->bytes.max = o->size;
  struct ring ring = {alloc_checked(put_space(&o->bytes, o->size)), o->size};
  return reader_read(&reader, 0, o->size, &ring);
}

static _waits_ enum outcome local_describe(struct copy_object *o, unsigned flags, char *why) {
  int err;
  for (struct retry r = {0}; retries(&r, err = describe_once(o, flags));) continue;
  return outcome_of(err < 0 && flags & DESCRIBE_IF_NEWEST ? ERR_OVERTAKEN : err, why);
}

/* ---- parts ---- */

static _waits_ int parts_once(struct copy_object *o) {
  _cleanup_(reader_close) struct reader reader = {o};
  _cleanup_(part_list_free) struct part_list list = {0};
  const size_t checksum_len = checksum_text_len(facts_checksum(written(&o->facts)).kind);
  int err = reader_open(&reader, false, true);
  if (err == 0 && reader.row->manifest_len)
    err = await_version_parts(&(struct open_version){reader.get, reader.row}, &list);
  if (err < 0) return err;
  /* As in GetObjectAttributes, only an imported version keeps the gaps in its numbers. */
  const bool imported = row_attr_find(reader.row, ATTR_FOREIGN).data;
  o->layout.parts[0] = (struct part){1, .size = o->size}; /* An object of one PUT is one part. */
  for (unsigned i = 0; i < MIN(list.count, o->layout.count); i++) {
    const struct upload_part *part = &list.parts[i];
    o->layout.parts[i] = (struct part){imported ? part->number : i + 1, .size = part->size};
    if (strlen(part->note) == checksum_len)
      o->layout.parts[i].checksum = xmemdup(part->note, checksum_len);
  }
  if (MAX(list.count, 1) != o->layout.count || !layout_settle(&o->layout, o->size))
    layout_free(&o->layout);
  return 0;
}

static _waits_ enum outcome local_parts(struct copy_object *o, char *why) {
  int err;
  for (struct retry r = {0}; retries(&r, err = parts_once(o));) continue;
  return outcome_of(err, why);
}

/* ---- bytes ---- */

/* Asks only for what fits into the ring. A GET that waited for a slow line would keep its stripe
 * buffers from the clients. */
static _waits_ int read_some(const struct copy_object *o, uint64_t offset, uint64_t left,
                             struct ring *ring) {
  _cleanup_(reader_close) struct reader reader = {o};
  while (ring_room(ring) < MIN(left, RING_BYTES / 2))
    if (fiber_cond_wait(&ring->has_room, FIBER_FOREVER) < 0) return ERR_CANCELLED;
  const int err = reader_open(&reader, false, true);
  if (err < 0) return err;
  const size_t room = ring_room(ring);
  return reader_read(&reader, offset, left <= room ? left : room - room % (RING_BYTES / 2), ring);
}

static _waits_ enum outcome local_read(const struct copy_object *o, uint64_t offset,
                                       uint64_t length, struct ring *ring, char *why) {
  for (struct retry r = {0}; ring->filled < length;) {
    const int err = read_some(o, offset + ring->filled, length - ring->filled, ring);
    if (err < 0 && !retries(&r, err)) return outcome_of(err, why);
    if (err == 0) r.count = 0;
  }
  return OUTCOME_OK;
}

const struct copy_store_ops copy_store_local = {local_survey,   local_list,  local_exists,
                                                local_describe, local_parts, local_read};
