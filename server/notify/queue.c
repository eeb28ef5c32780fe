/* queue.c: see queue.h. */
#include "server/notify/queue.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "storage/object/memory_io.h"

#define PLACE_HEX_LEN (2 * sizeof(struct queue_place))
#define ENTRY_NAME_BYTES (CONFIG_NAME_BYTES_MAX + 1 + PLACE_HEX_LEN + 1)
#define CURSOR_BYTES_MAX 128
#define ADD_TRIES 4

static const struct bucket_info entries = {
    .uuid = {{'k', 'o', 'f', 'n', ' ', 'h', 'o', 'o', 'k', ' ', 'e', 'v', 'e', 'n', 't', 's'}},
    .pool = MAP_POOL_SYSTEM,
    .state = BUCKET_ACTIVE};
static const struct id128 cursors = {
    {'k', 'o', 'f', 'n', ' ', 'h', 'o', 'o', 'k', ' ', 'c', 'u', 'r', 's', 'o', 'r'}};

/* ---- the cursor ---- */

int queue_cursor_read(const struct queue *q, doc_read_cb cb, void *arg) {
  return doc_read_start(q->o, &cursors, slice_str(q->webhook), cb, arg);
}

int queue_cursor_parse(int err, struct slice text, struct queue_cursor *ret_cursor) {
  struct queue_cursor cursor = {0};
  if (err < 0 && err != ERR_NO_SUCH_KEY) return err;
  if (err == 0) {
    struct byte_reader r = byte_reader_of(text);
    cursor.closed_ms = get_u64(&r);
    cursor.done_ms = get_u64(&r);
    struct slice sender = get_str16(&r);
    if (r.failed || sender.len == 0 || sender.len >= sizeof cursor.sender) return ERR_CORRUPT;
    memcpy(cursor.sender, sender.data, sender.len);
  }
  *ret_cursor = cursor;
  return 0;
}

int queue_cursor_write(const struct queue *q, const struct queue_cursor *cursor, const char *etag,
                       doc_write_cb cb, void *arg) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = CURSOR_BYTES_MAX};
  put_u64(&w, cursor->closed_ms);
  put_u64(&w, cursor->done_ms);
  put_str16(&w, slice_str(cursor->sender));
  if (w.failed) return -ENOMEM;
  return doc_write_start(q->o, &cursors, slice_str(q->webhook), slice_of(w.data, w.len),
                         etag[0] ? etag : NULL, cb, arg);
}

/* ---- entries ---- */

static struct slice entry_name(const struct queue *q, const struct queue_place *place,
                               char out[ENTRY_NAME_BYTES]) {
  char hex[PLACE_HEX_LEN + 1];
  hex_encode(place, sizeof *place, hex);
  snprintf(out, ENTRY_NAME_BYTES, "%s/%s", q->webhook, hex);
  return slice_str(out);
}

/* An entry has one writer, so this spares it the promise round of a document. */
static int entry_write(const struct queue *q, const struct queue_place *place, struct body *body,
                       object_put_cb cb, void *arg) {
  char name[ENTRY_NAME_BYTES];
  struct object_put *put;
  struct object_put_args args = {.bucket = &entries,
                                 .key = entry_name(q, place, name),
                                 .kind = body ? ROW_PUT : ROW_TOMB,
                                 .body = body};
  return object_put_start(q->o, &args, cb, arg, &put);
}

int queue_place_parse(const struct queue *q, struct slice name, struct queue_place *ret_place) {
  size_t prefix_len = strlen(q->webhook) + 1;
  if (name.len != prefix_len + PLACE_HEX_LEN) return ERR_INVALID;
  return hex_decode(slice_of(name.data + prefix_len, PLACE_HEX_LEN), (uint8_t *)ret_place,
                    sizeof *ret_place);
}

int queue_list(const struct queue *q, const struct queue_place *from, unsigned limit,
               object_list_cb cb, void *arg) {
  char name[ENTRY_NAME_BYTES];
  struct object_list *list;
  struct slice after = entry_name(q, from, name);
  return doc_list_start(q->o, &entries.uuid, slice_of(name, after.len - PLACE_HEX_LEN), after,
                        limit, cb, arg, &list);
}

int queue_read(const struct queue *q, const struct queue_place *place, doc_read_cb cb, void *arg) {
  char name[ENTRY_NAME_BYTES];
  return doc_read_start(q->o, &entries.uuid, entry_name(q, place, name), cb, arg);
}

int queue_remove(const struct queue *q, const struct queue_place *place, object_put_cb cb,
                 void *arg) {
  return entry_write(q, place, NULL, cb, arg);
}

/* ---- adding an entry ---- */

struct queue_add {
  struct queue queue;
  struct queue_place place;
  bool sent;    /* An entry may stand at `place`. */
  bool written; /* It does. */
  unsigned tries;
  doc_write_cb cb;
  void *arg;
  struct memory_body body;
  size_t len;
  uint8_t bytes[];
};

static void add_cursor_read(void *arg, int err, struct slice text, const char *etag);

static void add_end(struct queue_add *a, int err) {
  a->queue.o->running--;
  a->cb(a->arg, err);
  free(a);
}

/* Reads the cursor, unless `err` was the last failure allowed. */
static void add_look(struct queue_add *a, int err) {
  if (err == 0 || ++a->tries < ADD_TRIES) err = queue_cursor_read(&a->queue, add_cursor_read, a);
  if (err < 0) add_end(a, err);
}

static void add_written(void *arg, const struct object_put_result *r) {
  struct queue_add *a = arg;
  a->written = r->err == 0;
  add_look(a, r->err);
}

/* If the removal failed, the entry is at worst delivered twice. */
static void add_withdrawn(void *arg, const struct object_put_result *r) {
  add_look(arg, ERR_OVERTAKEN);
}

static int add_write(struct queue_add *a, uint64_t closed_ms) {
  /* Neither time ever falls from one write of a key to the next, so their maximum does not. */
  uint64_t version_ms = version_of_id(&a->place.sequencer).hlc >> VERSION_HLC_SHIFT;
  if (!a->sent) store_be64(a->place.time_ms, MAX(version_ms, closed_ms + QUEUE_MARGIN_MS));
  a->sent = true;
  memory_body_init(&a->body, a->queue.o->env, slice_of(a->bytes, a->len));
  return entry_write(&a->queue, &a->place, &a->body.body, add_written, a);
}

static void add_cursor_read(void *arg, int err, struct slice text, const char *etag) {
  struct queue_add *a = arg;
  struct queue_cursor cursor;
  err = queue_cursor_parse(err, text, &cursor);
  if (err < 0) {
    add_look(a, err);
    return;
  }
  if (a->sent && load_be64(a->place.time_ms) < cursor.closed_ms) {
    a->sent = a->written = false;
    err = queue_remove(&a->queue, &a->place, add_withdrawn, a);
  } else if (!a->written) {
    err = add_write(a, cursor.closed_ms);
  }
  if (err < 0 || a->written) add_end(a, err);
}

int queue_add(const struct queue *q, const struct queue_event *event, doc_write_cb cb, void *arg) {
  uint8_t hash[SHA256_LEN];
  struct queue_add *a = malloc(sizeof *a + event->body.len);
  if (!a) return -ENOMEM;
  *a = (struct queue_add){.queue = *q, .cb = cb, .arg = arg, .len = event->body.len};
  memcpy(a->bytes, event->body.data, a->len);
  a->place.sequencer = event->sequencer;
  hmac_sha256(event->bucket, event->key, hash);
  memcpy(a->place.key_hash, hash, sizeof a->place.key_hash);
  int err = queue_cursor_read(q, add_cursor_read, a);
  if (err < 0)
    free(a);
  else
    q->o->running++;
  return err;
}
