/* search.c: see search.h.
 *
 * A bucket whose record is gone leaves its objects, which know its uuid but not its name. A user
 * leaves its access keys. No list of the system pool works then, so each drive is read alone. */
#include "server/admin/lost/search.h"

#include "config/base/hex.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "storage/maintain/lost/nameless.h"
#include "storage/maintain/lost/undecided.h"
#include "storage/object/quorum/key_read.h"
#include "storage/protocol/slots.h"
#include "storage/protocol/upload_key.h"

#define SWEPT_MS 5000 /* With all drives there, the sweep decides a row at this age. */

json_t *lost_entry(const char *bucket, struct slice key, const char *state) {
  char text[KEY_BYTES_MAX + 1] = "", hex[2 * KEY_BYTES_MAX + 1];
  memcpy(text, key.data, MIN(key.len, KEY_BYTES_MAX));
  hex_encode(key.data, MIN(key.len, KEY_BYTES_MAX), hex);
  return json_pack("{s:o, s:o, s:s, s:s}", "bucket", admin_text(bucket), "key", admin_text(text),
                   "key_hex", hex, "state", state);
}

/* Advances to the next drive that has something to search. Returns false if there is none. */
static bool drive_find(struct scan_position *at, const bool wanted[MAP_DRIVES_MAX]) {
  for (; at->drive < MAP_DRIVES_MAX && !wanted[at->drive]; at->drive++) at->cursor_len = 0;
  return at->drive < MAP_DRIVES_MAX;
}

static bool time_is_up(const struct lost_search *s) {
  return env_now_ms(fiber_env()) > s->scan.until_ms || fiber_cancelled();
}

/* ---- undecided keys ---- */

static json_t *undecided_entry(const struct bucket_names *buckets, const struct undecided_key *k) {
  const struct peer_key_entry *e = &k->entry;
  struct slice key = e->key;
  struct id128 id = e->op_id;
  char hex[ID128_HEX_LEN + 1];
  unsigned partition, part = 0;
  bool upload = space_of(&e->bucket) == SPACE_UPLOADS && upload_key_parse(e->key, &key, &id) == 0;
  if (space_of(&e->bucket) == SPACE_PARTS && part_key_parse(key, &partition, &id, &part) == 0) {
    upload = true;
    key.len = 0; /* A part does not name its object. */
  }
  json_t *entry = lost_entry(lost_name_of(buckets, &e->bucket).text, key, "waiting");
  json_object_set_new(entry, "undecided", json_true());
  id128_hex(&id, hex);
  if (!id128_is_zero(&id))
    json_object_set_new(entry, upload ? "upload" : "version", json_string(upload ? hex : k->id));
  if (part) json_object_set_new(entry, "part", json_integer(part));
  return entry;
}

/* Marks the drives that have an undecided row which the sweep should have decided, or cannot. */
static void undecided_drives(const struct lost_search *s, bool wanted[MAP_DRIVES_MAX]) {
  const struct state_poll *c = s->scan.poll;
  uint64_t age_ms = SWEPT_MS;
  for (unsigned d = 0; d < c->map->drive_count; d++)
    if (c->o->used[d] && !s->votes[d]) age_ms = 0;
  for (unsigned d = 0; d < c->map->drive_count; d++)
    wanted[d] =
        s->votes[d] && c->drives[d].state.undecided_ms <= c->drives[d].state.wall_ms - age_ms;
}

_waits_ int lost_search_undecided(struct lost_search *s) {
  struct object_layer *o = &s->worker->objects;
  struct scan_position *at = &s->scan.at;
  _cleanup_(bucket_names_close) struct bucket_names buckets = {0};
  bool wanted[MAP_DRIVES_MAX] = {0}, has_buckets = false;
  undecided_drives(s, wanted);
  while (drive_find(at, wanted)) {
    if (time_is_up(s)) return SEARCH_MORE;
    _cleanup_(undecided_page_close) struct undecided_page page = {o, s->votes, at->drive};
    const int err = undecided_page_read(&page, slice_of(at->cursor, at->cursor_len));
    if (err < 0) return err;
    for (const struct undecided_key *k = page.keys; k < page.keys + UNDECIDED_PAGE; k++) {
      if (!k->found) continue;
      /* A bucket whose name cannot be found goes by its uuid. */
      if (!has_buckets) bucket_names_read(&buckets, o, s->votes);
      has_buckets = true;
      json_array_append_new(s->entries, undecided_entry(&buckets, k));
    }
    scan_position_set_cursor(at, page.next);
    at->drive += !at->cursor_len;
  }
  return 0;
}

/* ---- the partitions of the system pool ---- */

struct quorum {
  uint32_t votes;  /* slots */
  bool too_few;    /* for a read */
  bool may_return; /* A drive that is offline and not written off may have more. */
};

static struct quorum quorum_of(const struct state_poll *c, unsigned partition) {
  const uint16_t *drives = placement_slots(c->placement, MAP_POOL_SYSTEM, partition);
  const uint32_t arriving = placement_arriving(c->placement, MAP_POOL_SYSTEM, partition);
  struct quorum s = {.may_return = arriving};
  for (unsigned i = 0; i < c->placement->n[MAP_POOL_SYSTEM]; i++) {
    if (state_poll_votes(c, drives[i]))
      s.votes |= 1u << i & ~arriving;
    else if (!state_poll_written_off(c, drives[i]))
      s.may_return = true;
  }
  s.too_few = slots_count(s.votes) < c->map->pools[MAP_POOL_SYSTEM].r;
  return s;
}

unsigned lost_record_partitions(const struct state_poll *c) {
  unsigned count = 0;
  for (unsigned part = 0; part < partition_count; part++) count += quorum_of(c, part).too_few;
  return count;
}

/* ---- buckets ---- */

static void bucket_add(void *arg, const struct nameless_bucket *b) {
  struct lost_search *s = arg;
  json_t *entry = lost_entry(lost_name_of(s->scan.buckets, &b->uuid).text, SLICE_LIT(""),
                             s->records_may_return ? "waiting" : "lost");
  json_object_set_new(entry, "no_record", json_string("bucket"));
  json_object_set_new(entry, "holds", admin_text(b->key));
  json_array_append_new(s->entries, entry);
}

_waits_ int lost_search_buckets(struct lost_search *s) {
  /* Without its name, a bucket's record may have been in any partition. */
  for (unsigned part = 0; part < partition_count; part++) {
    const struct quorum quorum = quorum_of(s->scan.poll, part);
    s->records_may_return |= quorum.too_few && quorum.may_return;
  }
  struct nameless_search n = {&s->worker->objects,  s->votes,
                              s->scan.buckets,      .until_ms = s->scan.until_ms,
                              .report = bucket_add, .arg = s};
  memcpy(&n.from, s->scan.at.cursor, MIN(s->scan.at.cursor_len, sizeof n.from));
  const int err = nameless_search(&n);
  scan_position_set_cursor(&s->scan.at, slice_of(&n.next, sizeof n.next));
  return err == 0 && n.more ? SEARCH_MORE : err;
}

/* ---- users ---- */

/* Moves the cursor to the drive's next access key, or empties it if there is none. */
static _waits_ int access_key_next(struct object_layer *o, struct scan_position *at) {
  struct peer *peer = o->peers[at->drive];
  _cleanup_(peer_call_release) struct peer_call call = {
      {.verb = PEER_LIST,
       .epoch = object_layer_epoch(o, peer),
       .timeout_ms = o->peer_timeout_ms,
       .bucket = users_set,
       .list = {.prefix = SLICE_LIT(ACCESS_KEY_PREFIX),
                .from = slice_of(at->cursor, at->cursor_len),
                .after = true,
                .limit = 1}}};
  struct peer_list list;
  struct peer_list_entry e = {0};
  int got = await_peer(peer, &call);
  if (got == 0) got = peer_list_open(reply_body(&call), &list);
  if (got == 0) got = peer_list_next(&list, &e);
  if (got > 0 && e.key.len > sizeof at->cursor) got = ERR_PROTOCOL;
  scan_position_set_cursor(at, got > 0 ? e.key : (struct slice){0});
  return MIN(got, 0);
}

/* Only the first voting drive of an access key reports it. */
static bool is_first_drive(const struct lost_search *s, struct slice key) {
  const unsigned part = placement_partition(&users_set, key);
  const uint16_t *drives = placement_slots(s->scan.poll->placement, MAP_POOL_SYSTEM, part);
  const struct quorum quorum = quorum_of(s->scan.poll, part);
  return !quorum.too_few && drives[slots_first(quorum.votes)] == s->scan.at.drive;
}

static void user_row_read(void *wait, int err, const struct row *row) {
  fiber_done(wait, err);
}

static _waits_ void access_key_check(struct lost_search *s, struct slice name) {
  struct object_layer *o = &s->worker->objects;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  struct key_record key = {0};
  int err = await_doc_read(o, &users_set, name, &doc);
  if (err == 0) err = key_record_parse(doc.text, &key);
  explicit_bzero(key.secret_key, sizeof key.secret_key);
  if (err < 0 || users_configured(s->worker->users, key.user)) return;

  /* This read also succeeds with a tombstone, which shows that the user was removed on purpose. */
  char user[USERS_KEY_BYTES_MAX];
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  struct key_read *read;
  users_key(USER_KEY_PREFIX, key.user, user);
  err = fiber_await(&wait, key_read_newest_start(o, MAP_POOL_SYSTEM, &users_set, slice_str(user),
                                                 user_row_read, &wait, &read));
  const struct quorum quorum =
      quorum_of(s->scan.poll, placement_partition(&users_set, slice_str(user)));
  if (err != ERR_NO_SUCH_KEY && !(err < 0 && quorum.too_few)) return;
  const bool waits = err != ERR_NO_SUCH_KEY && (quorum.may_return || quorum.votes);
  json_t *entry = lost_entry(lost_name_of(s->scan.buckets, &users_set).text, slice_str(user),
                             waits ? "waiting" : "lost");
  json_object_set_new(entry, "no_record", json_string("user"));
  json_object_set_new(entry, "access_key", json_string(key.access_key));
  json_object_set_new(entry, "canonical_id", json_string(key.canonical_id));
  json_array_append_new(s->entries, entry);
}

_waits_ int lost_search_users(struct lost_search *s) {
  struct scan_position *at = &s->scan.at;
  while (drive_find(at, s->votes)) {
    if (time_is_up(s)) return SEARCH_MORE;
    const int err = access_key_next(&s->worker->objects, at);
    if (err < 0) return err;
    const struct slice name = slice_of(at->cursor, at->cursor_len);
    if (name.len && is_first_drive(s, name)) access_key_check(s, name);
    at->drive += !name.len;
  }
  return 0;
}
