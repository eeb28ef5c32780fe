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
#define ADD_TRIES 4

static const struct bucket_info entries = {
    .uuid = {{'k', 'o', 'f', 'n', ' ', 'h', 'o', 'o', 'k', ' ', 'e', 'v', 'e', 'n', 't', 's'}},
    .pool = MAP_POOL_SYSTEM,
    .state = BUCKET_ACTIVE};
const struct id128 queue_cursors = {
    {'k', 'o', 'f', 'n', ' ', 'h', 'o', 'o', 'k', ' ', 'c', 'u', 'r', 's', 'o', 'r'}};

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

void queue_place_key(struct queue_place *place, struct slice bucket, struct slice key) {
  uint8_t hash[SHA256_LEN];
  hmac_sha256(bucket, key, hash);
  memcpy(place->key_hash, hash, sizeof place->key_hash);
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
  char webhook[CONFIG_NAME_BYTES_MAX + 1];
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

static int add_read_cursor(struct queue_add *a) {
  return doc_read_start(a->queue.o, &queue_cursors, slice_str(a->webhook), add_cursor_read, a);
}

static void add_end(struct queue_add *a, int err) {
  a->queue.o->running--;
  a->cb(a->arg, err);
  free(a);
}

/* Reads the cursor, unless `err` was the last failure allowed. */
static void add_look(struct queue_add *a, int err) {
  if (err == 0 || ++a->tries < ADD_TRIES) err = add_read_cursor(a);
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
  struct lease_text cursor;
  err = lease_parse(err, text, &cursor);
  if (err < 0) {
    add_look(a, err);
    return;
  }
  if (a->sent && load_be64(a->place.time_ms) < cursor.marks[QUEUE_CLOSED]) {
    a->sent = a->written = false;
    err = queue_remove(&a->queue, &a->place, add_withdrawn, a);
  } else if (!a->written) {
    err = add_write(a, cursor.marks[QUEUE_CLOSED]);
  }
  if (err < 0 || a->written) add_end(a, err);
}

int queue_add(const struct queue *q, const struct queue_event *event, doc_write_cb cb, void *arg) {
  struct queue_add *a = malloc(sizeof *a + event->body.len);
  if (!a) return -ENOMEM;
  *a = (struct queue_add){.queue = *q, .cb = cb, .arg = arg, .len = event->body.len};
  memcpy(a->bytes, event->body.data, a->len);
  a->place.sequencer = event->sequencer;
  queue_place_key(&a->place, event->bucket, event->key);
  snprintf(a->webhook, sizeof a->webhook, "%s", q->webhook);
  a->queue.webhook = a->webhook;
  int err = add_read_cursor(a);
  if (err < 0)
    free(a);
  else
    q->o->running++;
  return err;
}
