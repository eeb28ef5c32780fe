/* queue.c: see queue.h. */
#include "server/notify/queue.h"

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

_waits_ int queue_read(const struct queue *q, const struct queue_place *place,
                       struct doc_copy *ret_event) {
  char name[ENTRY_NAME_BYTES];
  return await_doc_read(q->o, &entries.uuid, entry_name(q, place, name), ret_event);
}

int queue_remove(const struct queue *q, const struct queue_place *place, object_put_cb cb,
                 void *arg) {
  return entry_write(q, place, nullptr, cb, arg);
}

/* ---- adding an entry ---- */

static _waits_ int cursor_read(const struct queue *q, struct lease_text *ret_cursor) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(q->o, &queue_cursors, slice_str(q->webhook), &doc);
  return lease_parse(err, doc.text, ret_cursor);
}

_waits_ int queue_add(const struct queue *q, struct queue_place place, struct slice event) {
  const uint64_t version_ms = version_of_id(&place.sequencer).hlc >> VERSION_HLC_SHIFT;
  bool sent = false;    /* An entry may exist at `place`. */
  bool written = false; /* It does exist. */
  int err = 0;
  for (unsigned failures = 0; failures < ADD_TRIES; failures += err < 0) {
    struct lease_text cursor;
    err = cursor_read(q, &cursor);
    if (err < 0) continue;
    const uint64_t closed_ms = cursor.marks[QUEUE_CLOSED];
    struct fiber_wait wait = FIBER_WAIT(nullptr);
    if (sent && load_be64(place.time_ms) < closed_ms) {
      /* If the removal fails, the entry is at worst delivered twice. */
      fiber_await(&wait, queue_remove(q, &place, await_put_done, &wait));
      sent = written = false;
      err = ERR_OVERTAKEN;
      continue;
    }
    if (written) return 0;
    /* Neither time ever falls from one write of a key to the next, so their maximum does not. */
    if (!sent) store_be64(place.time_ms, MAX(version_ms, closed_ms + QUEUE_MARGIN_MS));
    struct memory_body body;
    memory_body_init(&body, q->o->env, event);
    err = fiber_await(&wait, entry_write(q, &place, &body.body, await_put_done, &wait));
    sent = true;
    written = err == 0;
  }
  return err;
}
