/* nameless.c: see nameless.h.
 *
 *   each drive: a page of rows -> on to the next bucket -> ... ; then the records once more
 *
 * Rows stand in the order of their buckets' uuids, so a drive is asked once for each bucket. The
 * drives are read side by side, and the result ends where the slowest has stopped. */
#include "storage/maintain/lost/nameless.h"

#include "storage/await/await.h"
#include "storage/protocol/instance.h"

#define DRIVES_AT_ONCE 256
#define NAMELESS_PAGE 8
#define NAMELESS_ENOUGH 1000
#define NAMELESS_BYTES_MAX (16u << 20)
#define IDENTITY_BYTES (sizeof(struct id128) - 1) /* The last byte names an instance and a space. */

struct cursor {
  uint8_t bytes[WORK_CURSOR_BYTES_MAX];
  size_t len;
};

/* Returns whether the other rows of this bucket can tell nothing new. */
static bool search_knows(const struct nameless_search *s, const struct id128 *space) {
  const struct nameless_bucket *all = (const void *)s->found.data;
  if (!space_is_of_bucket(space) || bucket_names_find_any(s->known, space)) return true;
  for (size_t i = 0; i < s->found.len / sizeof *all; i++)
    if (bucket_is_same(&all[i].uuid, space)) return true;
  return false;
}

static void search_note(struct nameless_search *s, const struct peer_work *e) {
  struct nameless_bucket b = {.uuid = e->bucket};
  struct row row;
  if (!e->chosen || space_of(&e->bucket) != SPACE_OBJECTS || search_knows(s, &e->bucket) ||
      row_decode(e->row, &e->bucket, e->key, &row) < 0 || row.kind != ROW_PUT)
    return;
  memcpy(b.key, e->key.data, MIN(e->key.len, sizeof b.key - 1));
  put_bytes(&s->found, slice_of(&b, sizeof b));
}

/* Turns a uuid into the lowest one of any later bucket. Returns false if there is none. */
static bool identity_next(struct id128 *uuid) {
  uuid->bytes[IDENTITY_BYTES] = 0;
  for (size_t i = IDENTITY_BYTES; i-- > 0;)
    if (++uuid->bytes[i] != 0) return true;
  return false;
}

static void cursor_seek(struct cursor *cursor, const struct id128 *uuid) {
  cursor->bytes[0] = WORK_CURSOR_ROWS;
  memcpy(cursor->bytes + 1, uuid, sizeof *uuid);
  cursor->len = 1 + sizeof *uuid;
}

static _waits_ int page_search(struct nameless_search *s, size_t drive, struct cursor *cursor) {
  _cleanup_(peer_call_release) struct peer_call call = {
      {.verb = PEER_WORK,
       .timeout_ms = s->o->peer_timeout_ms,
       .work = {.list = WORK_ALL,
                .cursor = slice_of(cursor->bytes, cursor->len),
                .limit = NAMELESS_PAGE}}};
  int more = await_peer(s->o->peers[drive], &call);
  struct byte_reader page = byte_reader_of(reply_body(&call));
  for (struct peer_work e; more >= 0 && (more = peer_work_next(&page, &e)) > 0;) search_note(s, &e);
  if (more < 0) return more;
  const struct slice next = peer_keys_cursor(&page);
  if (page.failed || next.len > sizeof cursor->bytes) return ERR_PROTOCOL;
  if (next.len) memcpy(cursor->bytes, next.data, next.len);
  cursor->len = next.len;
  return 0;
}

static _waits_ int drive_search(void *arg, size_t drive) {
  struct nameless_search *s = arg;
  struct cursor cursor;
  struct id128 at;
  if (!s->votes[drive]) return 0;
  cursor_seek(&cursor, &s->from);
  for (bool enough = false; !enough;) {
    const int err = fiber_cancelled() ? ERR_CANCELLED : page_search(s, drive, &cursor);
    if (err < 0 || cursor.len <= sizeof at || cursor.bytes[0] != WORK_CURSOR_ROWS) return err;
    memcpy(&at, cursor.bytes + 1, sizeof at);
    if (!search_knows(s, &at)) continue;
    if (!identity_next(&at)) return 0;
    cursor_seek(&cursor, &at);
    enough = env_now_ms(s->o->env) >= s->until_ms ||
             s->found.len >= NAMELESS_ENOUGH * sizeof(struct nameless_bucket);
  }
  if (!s->more || id128_order(&at, &s->next) < 0) s->next = at;
  s->more = true;
  return 0;
}

/* Lists the buckets again, because one may have been created since the caller has listed them. */
static _waits_ int found_report(struct nameless_search *s) {
  _cleanup_(bucket_names_close) struct bucket_names again = {0};
  struct nameless_bucket *all = (void *)s->found.data;
  const size_t count = s->found.len / sizeof *all;
  const int err = bucket_names_read(&again, s->o, s->votes);
  if (err < 0) return err;
  qsort(all, count, sizeof *all, id128_order);
  for (size_t i = 0; i < count && !(s->more && id128_order(&all[i], &s->next) >= 0); i++)
    if (!bucket_names_find_any(&again, &all[i].uuid)) s->report(s->arg, &all[i]);
  return 0;
}

_waits_ int nameless_search(struct nameless_search *s) {
  const unsigned drives = s->o->map->drive_count;
  if (!memchr(s->votes, true, drives)) return ERR_UNAVAILABLE;
  s->found.max = NAMELESS_BYTES_MAX;
  int err = fiber_for_each(drives, DRIVES_AT_ONCE, drive_search, s);
  if (s->found.failed) err = -ENOMEM;
  if (err == 0 && s->found.len) err = found_report(s);
  byte_writer_free(&s->found);
  return err;
}
