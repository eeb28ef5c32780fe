/* existing.c: see existing.h. A read that fails ends the search, since it might hide a Deny. */
#include "server/identity/sts/existing.h"

#include <stdlib.h>

#include "config/base/err.h"
#include "server/identity/builtin.h"
#include "server/identity/users_record.h"
#include "storage/object/doc/doc.h"

struct candidate {
  struct search *search;
  const char *name;
  bool absent;
};

struct search {
  struct object_layer *o;
  bool are_groups;
  unsigned count, next, reading;
  int err;
  existing_cb cb;
  void *arg;
  struct candidate candidates[];
};

static void search_advance(struct search *s);

static void search_end(struct search *s) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = USERS_TEXT_BYTES_MAX};
  for (unsigned i = 0, kept = 0; i < s->count && s->err == 0; i++) {
    if (s->candidates[i].absent) continue;
    if (++kept > USERS_LINKS_MAX) s->err = ERR_TOO_LARGE;
    if (w.len > 0) put_u8(&w, ',');
    put_bytes(&w, slice_str(s->candidates[i].name));
  }
  put_u8(&w, 0);
  if (s->err == 0 && w.failed) s->err = ERR_SLOW_DOWN;
  s->cb(s->arg, s->err, s->err < 0 ? NULL : (char *)TAKE(w.data));
  free(s);
}

static void candidate_read(void *arg, int err, struct slice text, const char *etag) {
  struct candidate *c = arg;
  c->search->reading--;
  c->absent = err == ERR_NO_SUCH_KEY;
  if (err < 0 && !c->absent) c->search->err = err == ERR_SLOW_DOWN ? err : ERR_UNAVAILABLE;
  search_advance(c->search);
}

static void search_advance(struct search *s) {
  while (s->err == 0 && s->next < s->count && s->reading < EXISTING_READS_MAX) {
    struct candidate *c = &s->candidates[s->next++];
    char key[USERS_KEY_BYTES_MAX];
    if (!s->are_groups && builtin_policy_find(c->name) >= 0) continue;
    users_key(s->are_groups ? GROUP_KEY_PREFIX : POLICY_KEY_PREFIX, c->name, key);
    if (doc_read_start(s->o, &users_set, slice_str(key), candidate_read, c) < 0)
      s->err = ERR_SLOW_DOWN;
    else
      s->reading++;
  }
  if (s->reading == 0) search_end(s);
}

void existing_find(struct object_layer *o, json_t *names, bool are_groups, existing_cb cb,
                   void *arg) {
  struct search *s = malloc(sizeof *s + json_object_size(names) * sizeof *s->candidates);
  if (!s) {
    cb(arg, ERR_SLOW_DOWN, NULL);
    return;
  }
  *s = (struct search){.o = o, .are_groups = are_groups, .cb = cb, .arg = arg};
  const char *name;
  json_t *unused;
  json_object_foreach(names, name, unused) {
    if (link_name_valid(name)) s->candidates[s->count++] = (struct candidate){s, name};
  }
  if (s->count <= USERS_LINKS_MAX)
    search_end(s);
  else
    search_advance(s);
}
