/* undecided.c: names the keys that cannot be decided now, in the status and in `kofn lost list`.
 *
 *   each drive with undecided rows: a page -> the buckets' names, at the first find -> entries */
#include "storage/maintain/lost/undecided.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/hex.h"
#include "server/admin/lost/search.h"
#include "storage/protocol/upload_key.h"

#define SWEPT_MS 5000 /* With all drives there, the sweep decides a row at this age. */

struct walk {
  struct lost_search *search;
  struct undecided_page page;
  unsigned drive_count;
  bool votes[MAP_DRIVES_MAX], asks[MAP_DRIVES_MAX];
  bool named;
  struct bucket_names buckets;
};

static json_t *undecided_entry(const struct walk *w, const struct undecided_key *k) {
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
  json_t *entry = lost_entry(lost_name_of(&w->buckets, &e->bucket).text, key, "waiting");
  json_object_set_new(entry, "undecided", json_true());
  id128_hex(&id, hex);
  if (!id128_is_zero(&id))
    json_object_set_new(entry, upload ? "upload" : "version", json_string(upload ? hex : k->id));
  if (part) json_object_set_new(entry, "part", json_integer(part));
  return entry;
}

static void walk_end(struct walk *w, int err) {
  struct lost_search *s = w->search;
  s->more = s->drive < w->drive_count;
  s->worker->objects.running--;
  undecided_page_close(&w->page);
  bucket_names_close(&w->buckets);
  free(w);
  s->done(s, err);
}

static void walk_next(struct walk *w, bool enough) {
  struct lost_search *s = w->search;
  for (; s->drive < w->drive_count && !w->asks[s->drive]; s->drive++) s->cursor_len = 0;
  if (enough || s->drive >= w->drive_count)
    walk_end(w, 0);
  else
    undecided_page_start(&w->page, s->drive, slice_of(s->cursor, s->cursor_len));
}

/* A bucket whose name cannot be found goes by its uuid. */
static void walk_named(struct bucket_names *buckets, int err) {
  struct walk *w = container_of(buckets, struct walk, buckets);
  struct lost_search *s = w->search;
  for (const struct undecided_key *k = w->page.keys; k < w->page.keys + UNDECIDED_PAGE; k++)
    if (k->found) json_array_append_new(s->entries, undecided_entry(w, k));
  s->cursor_len = MIN(w->page.next.len, sizeof s->cursor);
  if (s->cursor_len) memcpy(s->cursor, w->page.next.data, s->cursor_len);
  s->drive += !s->cursor_len;
  walk_next(w, env_now_ms(w->page.o->env) >= s->until_ms);
}

static void walk_judged(struct undecided_page *p, int err) {
  struct walk *w = container_of(p, struct walk, page);
  bool any = false;
  for (unsigned i = 0; i < UNDECIDED_PAGE; i++) any = any || p->keys[i].found;
  if (err < 0) {
    walk_end(w, err);
  } else if (any && !w->named) {
    w->named = true;
    bucket_names_load(&w->buckets, p->o, w->votes, walk_named);
  } else {
    walk_named(&w->buckets, 0);
  }
}

void lost_search_undecided(struct lost_search *s) {
  const struct state_poll *c = s->poll;
  uint64_t age_ms = SWEPT_MS;
  struct walk *w = calloc(1, sizeof *w);
  if (!w) {
    s->done(s, -ENOMEM);
    return;
  }
  w->search = s;
  w->page = (struct undecided_page){.o = c->o, .votes = w->votes, .done = walk_judged};
  w->drive_count = object_layer_level(c->o) >= LEVEL_REPAIR ? c->map->drive_count : 0;
  for (unsigned d = 0; d < w->drive_count; d++) {
    w->votes[d] = state_poll_votes(c, d);
    if (c->o->used[d] && !w->votes[d]) age_ms = 0;
  }
  for (unsigned d = 0; d < w->drive_count; d++)
    w->asks[d] =
        w->votes[d] && c->drives[d].state.undecided_ms <= c->drives[d].state.wall_ms - age_ms;
  c->o->running++;
  walk_next(w, false);
}
