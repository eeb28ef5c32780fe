/* nameless.c: see nameless.h.
 *
 *   each drive: a page of rows -> on to the next bucket -> ... ; then the records once more
 *
 * Rows stand in the order of their buckets' uuids, so a drive is asked once for each bucket. The
 * drives are read side by side, and the result ends where the slowest has stopped. */
#include "storage/maintain/lost/nameless.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/protocol/instance.h"

#define NAMELESS_PAGE 8
#define NAMELESS_ENOUGH 1000
#define NAMELESS_BYTES_MAX (16u << 20)
#define IDENTITY_BYTES (sizeof(struct id128) - 1) /* The last byte names an instance and a space. */

struct reader {
  struct peer_call call;
  struct search *search;
  uint8_t cursor[WORK_CURSOR_BYTES_MAX];
};

struct search {
  struct object_layer *o;
  const struct bucket_names *known;
  uint64_t until_ms;
  nameless_cb cb;
  void *arg;
  bool votes[MAP_DRIVES_MAX];
  unsigned pending;
  struct byte_writer found; /* struct nameless_bucket */
  struct nameless_result result;
  struct bucket_names again;
  struct reader readers[];
};

static int by_uuid(const void *a, const void *b) {
  return memcmp(a, b, sizeof(struct id128));
}

/* ---- the end ---- */

/* A bucket may have been made since the caller has listed them. */
static void search_end(struct bucket_names *again, int err) {
  struct search *s = container_of(again, struct search, again);
  struct nameless_result *r = &s->result;
  struct nameless_bucket *all = (void *)s->found.data;
  const size_t count = s->found.len / sizeof *all;
  if (count) qsort(all, count, sizeof *all, by_uuid);
  for (size_t i = 0; i < count && !(r->more && by_uuid(&all[i], &r->next) >= 0); i++)
    if (!bucket_names_find_any(again, &all[i].uuid)) all[r->count++] = all[i];
  r->buckets = all;
  if (r->err == 0) r->err = s->found.failed ? -ENOMEM : err;
  s->cb(s->arg, r);
  bucket_names_close(again);
  byte_writer_free(&s->found);
  free(s);
}

static void reader_end(struct reader *r, int err) {
  struct search *s = r->search;
  peer_call_release(&r->call);
  if (err < 0) s->result.err = err;
  if (--s->pending > 0) return;
  if (s->found.len && s->result.err == 0)
    bucket_names_load(&s->again, s->o, s->votes, search_end);
  else
    search_end(&s->again, 0);
}

/* ---- one drive ---- */

/* Returns whether the other rows of this bucket can tell nothing new. */
static bool search_knows(const struct search *s, const struct id128 *space) {
  const struct nameless_bucket *all = (const void *)s->found.data;
  if (!space_is_of_bucket(space) || bucket_names_find_any(s->known, space)) return true;
  for (size_t i = 0; i < s->found.len / sizeof *all; i++)
    if (bucket_is_same(&all[i].uuid, space)) return true;
  return false;
}

static void search_note(struct search *s, const struct peer_work *e) {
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

static void reader_read(struct peer_call *call);

static void reader_ask(struct reader *r, size_t cursor_len) {
  const struct search *s = r->search;
  peer_call_release(&r->call);
  r->call = (struct peer_call){.done = reader_read};
  r->call.req = (struct peer_request){
      .verb = PEER_WORK,
      .timeout_ms = s->o->peer_timeout_ms,
      .work = {
          .list = WORK_ALL, .cursor = slice_of(r->cursor, cursor_len), .limit = NAMELESS_PAGE}};
  peer_send(s->o->peers[r - s->readers], &r->call);
}

static void reader_seek(struct reader *r, const struct id128 *uuid) {
  r->cursor[0] = WORK_CURSOR_ROWS;
  memcpy(r->cursor + 1, uuid, sizeof *uuid);
  reader_ask(r, 1 + sizeof *uuid);
}

static void reader_read(struct peer_call *call) {
  struct reader *r = container_of(call, struct reader, call);
  struct search *s = r->search;
  struct byte_reader page = byte_reader_of(reply_body(call));
  struct peer_work e;
  struct id128 at;
  int more = call->reply.err;
  while (more >= 0 && (more = peer_work_next(&page, &e)) > 0) search_note(s, &e);
  const struct slice cursor = peer_keys_cursor(&page);
  if (more == 0 && (page.failed || cursor.len > sizeof r->cursor)) more = ERR_PROTOCOL;
  if (more < 0 || cursor.len <= sizeof at || cursor.data[0] != WORK_CURSOR_ROWS) {
    reader_end(r, more);
    return;
  }
  memcpy(&at, cursor.data + 1, sizeof at);
  const bool enough = env_now_ms(s->o->env) >= s->until_ms ||
                      s->found.len >= NAMELESS_ENOUGH * sizeof(struct nameless_bucket);
  if (!search_knows(s, &at)) {
    memcpy(r->cursor, cursor.data, cursor.len);
    reader_ask(r, cursor.len);
  } else if (!identity_next(&at)) {
    reader_end(r, 0);
  } else if (enough) {
    if (!s->result.more || by_uuid(&at, &s->result.next) < 0) s->result.next = at;
    s->result.more = true;
    reader_end(r, 0);
  } else {
    reader_seek(r, &at);
  }
}

int nameless_search_start(const struct state_poll *poll, const struct bucket_names *known,
                          const struct id128 *from, uint64_t until_ms, nameless_cb cb, void *arg) {
  const unsigned drives = poll->map->drive_count;
  struct search *s = calloc(1, sizeof *s + drives * sizeof *s->readers);
  if (!s) return -ENOMEM;
  *s = (struct search){poll->o, known, until_ms, cb, arg, .found.max = NAMELESS_BYTES_MAX};
  for (unsigned d = 0; d < drives; d++) {
    s->readers[d].search = s;
    s->votes[d] = state_poll_votes(poll, d);
    s->pending += s->votes[d];
    if (s->votes[d]) reader_seek(&s->readers[d], from);
  }
  if (s->pending) return 0;
  free(s);
  return ERR_UNAVAILABLE;
}
