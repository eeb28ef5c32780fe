/* queue.c: see queue.h. */
#include "server/notify/queue.h"

#include <inttypes.h>
#include <stdio.h>

#include "codec/sum/digest.h"
#include "config/base/hex.h"
#include "storage/await/iter.h"
#include "storage/object/feed/lease.h"

constexpr size_t PLACE_LEN = 32; /* time, sequencer and key hash */
constexpr size_t KEY_HASH_LEN = 8;

static const struct bucket_info entries = {
    .uuid = {{'k', 'o', 'f', 'n', ' ', 'h', 'o', 'o', 'k', ' ', 'e', 'v', 'e', 'n', 't', 's'}},
    .pool = MAP_POOL_SYSTEM,
    .state = BUCKET_ACTIVE};
/* A webhook's lease in this set has, as its second mark, the time before which all is delivered. */
static const struct id128 cursors = {
    {'k', 'o', 'f', 'n', ' ', 'h', 'o', 'o', 'k', ' ', 'c', 'u', 'r', 's', 'o', 'r'}};

static bool has_hash(const struct byte_writer *hashes, const uint8_t *hash) {
  return hashes->len && memmem(hashes->data, hashes->len, hash, KEY_HASH_LEN);
}

/* Returns what a queue_send_fn returns. */
static _waits_ int entry_deliver(struct queue *q, struct slice name, uint64_t time_ms,
                                 queue_send_fn *send, void *arg) {
  _cleanup_(doc_copy_free) struct doc_copy body = {0};
  const int err = await_doc_read(q->o, &entries.uuid, name, &body);
  if (err == ERR_NO_SUCH_KEY) return true;
  const int done = send(arg, err, body.text, time_ms);
  if (done <= 0) return done;
  const struct object_put_args removal = {.bucket = &entries, .key = name, .kind = ROW_TOMB};
  const bool shielded = fiber_shield(true); /* A host that stops must not send it again. */
  const bool removed = await_put(q->o, &removal, nullptr) == 0;
  fiber_shield(shielded);
  return removed;
}

_waits_ int queue_drain(struct queue *q, queue_send_fn *send, void *arg) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  _cleanup_(byte_writer_free) struct byte_writer held = {.max = SIZE_MAX / 2};
  struct lease_text cursor;
  int err = await_doc_read(q->o, &cursors, slice_str(q->webhook), &doc);
  err = lease_parse(err, doc.text, &cursor);
  if (err < 0) return err;
  char start[CONFIG_NAME_BYTES_MAX + 2 * PLACE_LEN];
  snprintf(start, sizeof start, "%s/%016" PRIx64, q->webhook, cursor.marks[1]);
  const struct slice prefix = slice_of(start, strlen(q->webhook) + 1);
  _cleanup_(iter_free) struct iter it = {q->o, .set = &entries.uuid, prefix, slice_str(start)};
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    uint8_t place[PLACE_LEN];
    const uint8_t *hash = place + PLACE_LEN - KEY_HASH_LEN;
    const struct slice hex = slice_of(item->key.data + prefix.len, item->key.len - prefix.len);
    if (hex_decode(hex, place, sizeof place) < 0 || has_hash(&held, hash)) continue;
    if (!held.len) q->oldest_ms = load_be64(place);
    const int done = entry_deliver(q, item->key, load_be64(place), send, arg);
    if (done == 0) put_bytes(&held, slice_of(hash, KEY_HASH_LEN));
    if (done < 0 || held.failed) return done < 0 ? done : -ENOMEM;
  }
  if (it.err < 0) return it.err;
  if (!held.len) q->oldest_ms = 0;
  queue_free(q);
  q->held = held;
  held = (struct byte_writer){0};
  q->passes++;
  return 0;
}

bool queue_holds(const struct queue *q, struct slice bucket, struct slice key) {
  uint8_t hash[SHA256_LEN];
  if (!q->held.len) return false;
  hmac_sha256(bucket, key, hash);
  return has_hash(&q->held, hash);
}

void queue_free(struct queue *q) {
  byte_writer_free(&q->held);
}
