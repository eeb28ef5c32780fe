/* s3_uploads.c: multipart uploads as the S3 front sees them, without drives; see s3_objects.h.
 *
 * Every upload exists but those whose id begins with a zero byte. Its parts are 1, 2 and 4. */
#include <errno.h>

#include "config/base/err.h"
#include "storage/object/digests.h"
#include "storage/object/upload/upload.h"
#include "tests/fuzz/s3_objects.h"

#define PART_BYTES (5u << 20)
#define TASKS_MAX 32 /* a list looks up several registers at once */

enum task_kind { CREATE, FIND, PARTS, COMPLETE, ABORT, LIST, OBJECT_PARTS };

struct task {
  enum task_kind kind;
  void *arg;
  int err;
  unsigned limit, after;
  struct upload_complete_args complete;
  union {
    upload_create_cb create;
    upload_find_cb find;
    upload_parts_cb parts;
    upload_complete_cb complete;
    upload_abort_cb abort;
    upload_list_cb list;
    object_parts_cb object_parts;
  } cb;
};

static struct task tasks[TASKS_MAX];
static unsigned task_count;

static const struct id128 some_id = {{1, 2, 3}};

static struct task *task_new(enum task_kind kind, const struct id128 *upload, void *arg) {
  FUZZ_CHECK(task_count < TASKS_MAX);
  struct task *t = &tasks[task_count++];
  *t = (struct task){.kind = kind, .arg = arg};
  if (upload && upload->bytes[0] == 0) t->err = ERR_NO_SUCH_KEY;
  return t;
}

static void key_check(struct slice key) {
  FUZZ_CHECK(key.len > 0 && key.len <= OBJECT_KEY_BYTES_MAX && !memchr(key.data, 0, key.len));
}

static void upload_note(const char *what, struct slice key, const struct id128 *upload) {
  key_check(key);
  s3_objects_note(what, key, slice_of(upload->bytes, sizeof upload->bytes), 0);
}

int upload_create_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                        const struct attr *attrs, unsigned attr_count, upload_create_cb cb,
                        void *arg) {
  key_check(key);
  s3_objects_note("create", key, (struct slice){0}, attr_count);
  s3_objects_note_attrs(attrs, attr_count);
  task_new(CREATE, nullptr, arg)->cb.create = cb;
  return 0;
}

int upload_find_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                      const struct id128 *upload, upload_find_cb cb, void *arg) {
  upload_note("find", key, upload);
  task_new(FIND, upload, arg)->cb.find = cb;
  return 0;
}

/* A part is put like an object. */
int upload_part_start(struct object_layer *o, const struct upload_part_args *args, object_put_cb cb,
                      void *arg, struct object_put **ret_put) {
  FUZZ_CHECK(args->number >= 1 && args->number <= PART_NUMBER_MAX);
  FUZZ_CHECK(args->note.len <= CHECKSUM_TEXT_MAX);
  struct object_put_args put = {.bucket = args->bucket,
                                .key = args->key,
                                .kind = ROW_PUT,
                                .body = args->body,
                                .want_body = args->want_body,
                                .body_ended = args->body_ended};
  s3_objects_note("part", args->key, (struct slice){0}, args->number);
  return object_put_start(o, &put, cb, arg, ret_put);
}

int upload_parts_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct id128 *upload, unsigned after, unsigned limit,
                       upload_parts_cb cb, void *arg) {
  FUZZ_CHECK(limit >= 1 && limit <= PART_NUMBER_MAX && after < PART_NUMBER_MAX);
  key_check(key);
  s3_objects_note("parts", key, (struct slice){0}, (uint64_t)after << 32 | limit);
  struct task *t = task_new(PARTS, upload, arg);
  t->cb.parts = cb;
  t->after = after;
  t->limit = limit;
  return 0;
}

int upload_complete_start(struct object_layer *o, const struct upload_complete_args *args,
                          upload_complete_cb cb, void *arg) {
  key_check(args->key);
  s3_objects_note("complete", args->key, args->conditions.if_match,
                  args->conditions.if_none_match_any);
  struct task *t = task_new(COMPLETE, args->upload, arg);
  t->cb.complete = cb;
  t->complete = *args;
  return 0;
}

int upload_abort_start(struct object_layer *o, const struct bucket_info *bucket, struct slice key,
                       const struct id128 *upload, upload_abort_cb cb, void *arg) {
  upload_note("abort", key, upload);
  task_new(ABORT, upload, arg)->cb.abort = cb;
  return 0;
}

int upload_list_start(struct object_layer *o, const struct upload_list_args *args,
                      upload_list_cb cb, void *arg) {
  FUZZ_CHECK(args->limit >= 1 && args->limit <= 1000);
  FUZZ_CHECK(args->prefix.len <= OBJECT_KEY_BYTES_MAX);
  FUZZ_CHECK(args->delimiter.len <= OBJECT_KEY_BYTES_MAX);
  FUZZ_CHECK(args->key_marker.len <= OBJECT_KEY_BYTES_MAX);
  FUZZ_CHECK(args->key_marker.len > 0 || !args->upload_marker);
  s3_objects_note("uploads", args->prefix, args->key_marker, args->limit);
  struct task *t = task_new(LIST, nullptr, arg);
  t->cb.list = cb;
  t->limit = args->limit;
  return 0;
}

void object_get_parts(struct object_get *get, object_parts_cb cb, void *arg) {
  task_new(OBJECT_PARTS, nullptr, arg)->cb.object_parts = cb;
}

struct slice object_get_digest_key_id(const struct object_get *get) {
  return SLICE_LIT("");
}

bool object_get_etag_is_unknown(const struct object_get *get) {
  return false;
}

void object_get_open_part(const struct object_get *get, struct upload_part *part) {}

/* ---- answers ---- */

static unsigned parts_make(struct upload_part parts[3], unsigned after) {
  static const unsigned numbers[] = {1, 2, 4};
  unsigned count = 0;
  for (unsigned i = 0; i < 3; i++) {
    if (numbers[i] <= after) continue;
    parts[count++] = (struct upload_part){.number = numbers[i],
                                          .md5 = "0123456789abcdef0123456789abcdef",
                                          .note = "AAAAAA==",
                                          .size = PART_BYTES,
                                          .mtime_ms = 784111777000};
  }
  return count;
}

/* The register of an upload with CRC32 checksums. */
static void find_turn(struct task *t) {
  static const struct attr attrs[] = {{SLICE_LIT("upload-checksum-algorithm"), SLICE_LIT("crc32")},
                                      {SLICE_LIT("upload-checksum-type"), SLICE_LIT("FULL_OBJECT")},
                                      {SLICE_LIT("x-amz-storage-class"), SLICE_LIT("GLACIER")}};
  struct row row = {.ver = {1, 1}, .kind = ROW_PUT, .profile = {TECHNIQUE_NONE, 1, 0, 65536}};
  uint8_t *bytes;
  size_t len;
  struct slice key = SLICE_LIT("k");
  FUZZ_CHECK(row_encode(&row, attrs, ARRAY_LEN(attrs), &some_id, key, &bytes, &len) == 0);
  FUZZ_CHECK(row_decode(slice_of(bytes, len), &some_id, key, &row) == 0);
  if (t->kind == FIND) {
    t->cb.find(t->arg, t->err, t->err == 0 ? &row : nullptr);
  } else {
    struct upload_complete_result r = {.err = t->err, .etag = "0123456789abcdef-1"};
    struct upload_part parts[3];
    struct upload_choice choice = {.count = 0};
    if (r.err == 0) r.err = t->complete.choose(t->arg, &row, parts, parts_make(parts, 0), &choice);
    FUZZ_CHECK(!choice.chosen == (r.err < 0));
    free(choice.chosen);
    t->cb.complete(t->arg, &r);
  }
  free(bytes);
}

static void list_turn(struct task *t) {
  struct upload_item items[] = {
      {.key = SLICE_LIT("a/"), .is_prefix = true},
      {.key = SLICE_LIT("k<&>\x01"), .upload = some_id, .begun_ms = 784111777000},
      {.key = SLICE_LIT("k<&>\x01"), .upload = {{0}}, .begun_ms = 784111777001}};
  t->cb.list(t->arg, 0, items, MIN(t->limit, 3u), t->limit < 3);
}

static void task_run(struct task *t) {
  struct upload_part parts[3];
  switch (t->kind) {
    case CREATE:
      t->cb.create(t->arg, 0, &some_id);
      break;
    case FIND:
    case COMPLETE:
      find_turn(t);
      break;
    case PARTS: {
      unsigned count = parts_make(parts, t->after);
      t->cb.parts(t->arg, 0, parts, MIN(count, t->limit), count > t->limit);
      break;
    }
    case ABORT:
      t->cb.abort(t->arg, t->err);
      break;
    case LIST:
      list_turn(t);
      break;
    case OBJECT_PARTS: { /* of the 1,000 bytes that s3_objects.c gives */
      static const unsigned sizes[] = {500, 400, 100};
      unsigned count = parts_make(parts, 0);
      for (unsigned i = 0; i < count; i++) parts[i].size = sizes[i];
      t->cb.object_parts(t->arg, 0, parts, count);
      break;
    }
  }
}

bool s3_uploads_turn(void) {
  if (task_count == 0) return false;
  struct task t = tasks[0];
  memmove(tasks, tasks + 1, --task_count * sizeof *tasks);
  task_run(&t);
  return true;
}
