/* records.c: names the buckets and users whose records are gone, by what is left of them.
 *
 * A bucket leaves its objects, which know its uuid but not its name. A user leaves its access keys.
 * No list of the system pool works then, so these are read from each drive by itself. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/admin/lost/search.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "storage/maintain/lost/nameless.h"
#include "storage/maintain/operator/browse.h"
#include "storage/object/doc/doc.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/slots.h"

struct sight {
  uint32_t votes; /* slots */
  bool too_few;   /* for a read */
  bool hopes;     /* A drive that is away and not given up may have more. */
};

static struct sight sight_of(const struct state_poll *c, unsigned partition) {
  const uint16_t *drives = placement_slots(c->placement, MAP_POOL_SYSTEM, partition);
  const uint32_t arriving = placement_arriving(c->placement, MAP_POOL_SYSTEM, partition);
  struct sight s = {.hopes = arriving};
  for (unsigned i = 0; i < c->placement->n[MAP_POOL_SYSTEM]; i++) {
    if (state_poll_votes(c, drives[i]))
      s.votes |= 1u << i & ~arriving;
    else if (!state_poll_written_off(c, drives[i]))
      s.hopes = true;
  }
  s.too_few = slots_count(s.votes) < c->map->pools[MAP_POOL_SYSTEM].r;
  return s;
}

unsigned lost_record_partitions(const struct state_poll *c) {
  unsigned count = 0;
  for (unsigned part = 0; part < partition_count; part++) count += sight_of(c, part).too_few;
  return count;
}

/* ---- buckets ---- */

/* Without its name, the record may have been in any partition. */
static void buckets_found(void *arg, const struct nameless_result *result) {
  struct lost_search *s = arg;
  bool waits = false;
  for (unsigned part = 0; part < partition_count; part++) {
    const struct sight sight = sight_of(s->poll, part);
    waits = waits || (sight.too_few && sight.hopes);
  }
  for (size_t i = 0; i < result->count; i++) {
    const struct nameless_bucket *b = &result->buckets[i];
    json_t *entry = lost_entry(lost_name_of(s->buckets, &b->uuid).text, SLICE_LIT(""),
                               waits ? "waiting" : "lost");
    json_object_set_new(entry, "no_record", json_string("bucket"));
    json_object_set_new(entry, "holds", lost_text(slice_str(b->key)));
    json_array_append_new(s->entries, entry);
  }
  s->more = result->more;
  s->cursor_len = sizeof result->next;
  memcpy(s->cursor, &result->next, s->cursor_len);
  s->done(s, result->err);
}

void lost_search_buckets(struct lost_search *s) {
  struct id128 from = {{0}};
  memcpy(&from, s->cursor, MIN(s->cursor_len, sizeof from));
  int err = nameless_search_start(s->poll, s->buckets, &from, s->until_ms, buckets_found, s);
  if (err < 0) s->done(s, err);
}

/* ---- users: the next access key of a drive -> its record -> that of its user ---- */

struct users_walk {
  struct lost_search *search;
  struct next_key next;
  char user[USERS_KEY_BYTES_MAX];
  struct key_record key; /* without its secret */
};

static void users_next(struct users_walk *w);

static void users_end(struct users_walk *w, int err) {
  struct lost_search *s = w->search;
  s->more = s->drive < s->poll->map->drive_count;
  free(w);
  s->done(s, err);
}

/* A tombstone shows that the user was removed on purpose. */
static void user_read(void *arg, int err, const struct row *row) {
  struct users_walk *w = arg;
  const struct lost_search *s = w->search;
  const struct sight sight = sight_of(s->poll, placement_partition(&users_set, slice_str(w->user)));
  if (err == ERR_NO_SUCH_KEY || (err < 0 && sight.too_few)) {
    const bool waits = err != ERR_NO_SUCH_KEY && (sight.hopes || sight.votes);
    json_t *entry = lost_entry(lost_name_of(s->buckets, &users_set).text, slice_str(w->user),
                               waits ? "waiting" : "lost");
    json_object_set_new(entry, "no_record", json_string("user"));
    json_object_set_new(entry, "access_key", json_string(w->key.access_key));
    json_object_set_new(entry, "canonical_id", json_string(w->key.canonical_id));
    json_array_append_new(s->entries, entry);
  }
  users_next(w);
}

static void key_record_read(void *arg, int err, struct slice text, const char *etag) {
  struct users_walk *w = arg;
  struct worker *worker = w->search->worker;
  struct key_read *read;
  if (err == 0) err = key_record_parse(text, &w->key);
  explicit_bzero(w->key.secret_key, sizeof w->key.secret_key);
  if (err == 0 && !users_configured(worker->users, w->key.user)) {
    users_key(USER_KEY_PREFIX, w->key.user, w->user);
    if (key_read_newest_start(&worker->objects, MAP_POOL_SYSTEM, &users_set, slice_str(w->user),
                              user_read, w, &read) == 0)
      return;
  }
  users_next(w);
}

/* The first drive of a key that votes speaks for it. */
static bool users_has_turn(const struct lost_search *s, struct slice key) {
  const unsigned part = placement_partition(&users_set, key);
  const uint16_t *drives = placement_slots(s->poll->placement, MAP_POOL_SYSTEM, part);
  const struct sight sight = sight_of(s->poll, part);
  return !sight.too_few && drives[slots_first(sight.votes)] == s->drive;
}

static void users_listed(struct next_key *next, int err, struct slice key) {
  struct users_walk *w = container_of(next, struct users_walk, next);
  struct lost_search *s = w->search;
  if (err < 0) {
    users_end(w, err);
    return;
  }
  s->cursor_len = key.len;
  memcpy(s->cursor, key.data, key.len);
  s->drive += !key.len;
  if (!key.len || !users_has_turn(s, key) ||
      doc_read_start(&s->worker->objects, &users_set, key, key_record_read, w) < 0)
    users_next(w);
}

static void users_next(struct users_walk *w) {
  struct lost_search *s = w->search;
  struct object_layer *o = &s->worker->objects;
  const unsigned count = s->poll->map->drive_count;
  for (; s->drive < count && !state_poll_votes(s->poll, s->drive); s->drive++) s->cursor_len = 0;
  if (s->drive >= count || env_now_ms(o->env) > s->until_ms) {
    users_end(w, 0);
    return;
  }
  w->next.done = users_listed;
  next_key_read(&w->next, o, s->drive, &users_set, SLICE_LIT(ACCESS_KEY_PREFIX),
                slice_of(s->cursor, s->cursor_len));
}

void lost_search_users(struct lost_search *s) {
  struct users_walk *w = calloc(1, sizeof *w);
  if (w) w->search = s;
  if (w)
    users_next(w);
  else
    s->done(s, -ENOMEM);
}
