/* catalogue.c: see catalogue.h. It lists the buckets, lists the limits, and reads those one by
 * one. */
#include "storage/object/quota/catalogue.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "storage/object/doc/doc.h"

#define PAGE 1000
#define PREFIX_LEN (sizeof LIMITS_KEY_PREFIX - 1)

struct reading {
  struct object_layer *o;
  char prefix[PREFIX_LEN + CONFIG_CANONICAL_ID_LEN + 1];
  const char *owner; /* points into `prefix`, or is NULL */
  catalogue_cb cb;
  void *arg;
  struct catalogue *c;
  unsigned next; /* the owner whose limits are being read */
};

static void reading_end(struct reading *r, int err) {
  if (err < 0) free(TAKE(r->c));
  r->cb(r->arg, err, r->c);
  free(r);
}

static int reading_grow(struct reading *r, unsigned more) {
  if (r->c->count + more > CATALOGUE_ENTRIES_MAX) return ERR_TOO_LARGE;
  struct catalogue *c = realloc(r->c, catalogue_size(r->c->count + more));
  if (!c) return -ENOMEM;
  r->c = c;
  return 0;
}

static void reading_take_limits(struct reading *r, const struct limits *limits) {
  struct catalogue *c = r->c;
  struct catalogue_entry *owner = &c->entries[r->next];
  for (struct catalogue_entry *e = c->entries; e < c->entries + c->buckets; e++) {
    if (strcmp(e->owner, owner->owner) != 0) continue;
    const struct bucket_limit *named = limits_find(limits, &e->uuid);
    if (named) e->most = named->most;
  }
  owner->most = limits->most;
  memcpy(owner->name, limits->name, sizeof owner->name);
  if (quota_is_set(&owner->most))
    r->next++;
  else
    *owner = c->entries[--c->count];
}

/* `limits` is NULL before the first owner. */
static void reading_has_limits(void *arg, int err, struct limits *limits) {
  struct reading *r = arg;
  if (limits) reading_take_limits(r, limits);
  free(limits);
  bool more = err == 0 && r->next < r->c->count;
  if (more) err = limits_read_start(r->o, r->c->entries[r->next].owner, reading_has_limits, r);
  if (!more || err < 0) reading_end(r, err);
}

static void reading_list_owners(struct reading *r, struct slice from, object_list_cb cb) {
  struct object_list *list;
  int err = doc_list_start(r->o, &quota_set, slice_str(r->prefix), from, PAGE, cb, r, &list);
  if (err < 0) reading_end(r, err);
}

static void reading_has_owners(void *arg, const struct object_list_result *page) {
  struct reading *r = arg;
  int err = page->err < 0 ? page->err : reading_grow(r, page->count);
  for (unsigned i = 0; err == 0 && i < page->count; i++) {
    struct catalogue_entry e = {0};
    struct slice key = page->items[i].key;
    memcpy(e.owner, key.data + PREFIX_LEN, MIN(key.len - PREFIX_LEN, sizeof e.owner - 1));
    if (!r->owner || strcmp(e.owner, r->owner) == 0) r->c->entries[r->c->count++] = e;
  }
  if (err == 0 && page->truncated)
    reading_list_owners(r, page->items[page->count - 1].key, reading_has_owners);
  else
    reading_has_limits(r, err, NULL);
}

static void reading_has_buckets(void *arg, int err, const struct bucket_info *buckets,
                                unsigned count, bool truncated) {
  struct reading *r = arg;
  const struct slice none = {0};
  if (err == 0) err = reading_grow(r, count);
  for (unsigned i = 0; err == 0 && i < count; i++) {
    const struct bucket_info *b = &buckets[i];
    if (r->owner && strcmp(b->owner, r->owner) != 0) continue;
    struct catalogue_entry e = {
        .uuid = b->uuid, .pool = b->pool, .move = b->move, .most = QUOTA_UNLIMITED};
    _Static_assert(sizeof e.name >= sizeof b->name, "an entry holds a bucket's name");
    memcpy(e.name, b->name, sizeof b->name);
    memcpy(e.owner, b->owner, sizeof e.owner);
    r->c->entries[r->c->count++] = e;
  }
  r->next = r->c->buckets = r->c->count;
  if (err < 0)
    reading_end(r, err);
  else if (truncated)
    bucket_list(r->o, slice_str(buckets[count - 1].name), none, PAGE, reading_has_buckets, r);
  else
    reading_list_owners(r, none, reading_has_owners);
}

int catalogue_read_start(struct object_layer *o, const char *owner, catalogue_cb cb, void *arg) {
  struct reading *r = malloc(sizeof *r);
  struct catalogue *c = calloc(1, sizeof *c);
  if (!r || !c) {
    free(r);
    free(c);
    return -ENOMEM;
  }
  *r = (struct reading){.o = o, .cb = cb, .arg = arg, .c = c};
  c->read_ms = env_now_ms(o->env);
  snprintf(r->prefix, sizeof r->prefix, LIMITS_KEY_PREFIX "%s", owner ? owner : "");
  if (owner) r->owner = r->prefix + PREFIX_LEN;
  bucket_list(o, (struct slice){0}, (struct slice){0}, PAGE, reading_has_buckets, r);
  return 0;
}
