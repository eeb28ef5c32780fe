/* layout.c: see layout.h. */
#include "storage/object/doc/layout.h"

#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"

#define LAYOUT_KEY SLICE_LIT("layout")

struct change {
  struct object_layer *o;
  uint32_t base;
  struct byte_writer next; /* empty if it only reads */
  doc_write_cb cb;
  void *arg;
};

static void change_free(struct change *c) {
  byte_writer_free(&c->next);
  free(c);
}

static void change_end(struct change *c, int err) {
  c->cb(c->arg, err);
  change_free(c);
}

static void change_report(struct change *c, uint32_t number, struct slice bytes) {
  if (c->o->layout_chosen && number > c->o->placement->number) c->o->layout_chosen(c->o, bytes);
}

static void change_written(void *arg, int err) {
  struct change *c = arg;
  if (err == 0) change_report(c, c->base + 1, slice_of(c->next.data, c->next.len));
  c->o->layout_unsure = c->o->layout_unsure || err < 0;
  change_end(c, err == ERR_PRECONDITION ? ERR_CONFLICT
                : err == ERR_CONFLICT   ? ERR_UNKNOWN_OUTCOME
                                        : err);
}

static void change_read(void *arg, int err, struct slice bytes, const char *etag) {
  struct change *c = arg;
  struct placement *found = NULL;
  bool none = err == ERR_NO_SUCH_KEY;
  err = none ? 0 : err < 0 ? err : layout_get(bytes, &found);
  uint32_t number = found ? found->number : 0;
  placement_free(found);
  change_report(c, number, bytes);
  if (err == 0 && number > c->base) err = ERR_CONFLICT;
  if (err == 0 && c->next.len)
    err = doc_write_start(c->o, &doc_layout_set, LAYOUT_KEY, slice_of(c->next.data, c->next.len),
                          none ? NULL : etag, change_written, c);
  if (err < 0 || !c->next.len) change_end(c, err);
}

/* A layout that no host could decode would stop all further changes. */
static int change_encode(struct change *c, const struct placement *next) {
  struct placement *again = NULL;
  layout_put(&c->next, next);
  int err =
      c->next.failed ? ERR_TOO_LARGE : layout_get(slice_of(c->next.data, c->next.len), &again);
  placement_free(again);
  c->base = next->number - 1;
  return err;
}

int layout_change_start(struct object_layer *o, const struct placement *next, doc_write_cb cb,
                        void *arg) {
  if (object_layer_level(o) < LEVEL_REPAIR) return ERR_REFUSED;
  struct change *c = malloc(sizeof *c);
  if (!c) return -ENOMEM;
  *c = (struct change){o, o->placement->number, {.max = PLACEMENT_BYTES_MAX}, cb, arg};
  int err = next ? change_encode(c, next) : 0;
  if (err == 0) err = doc_read_start(o, &doc_layout_set, LAYOUT_KEY, change_read, c);
  if (err < 0) change_free(c);
  return err;
}

struct key_place layout_place(struct object_layer *o) {
  return object_layer_place(o, MAP_POOL_SYSTEM, &doc_layout_set, LAYOUT_KEY);
}

int layout_confirm_start(struct object_layer *o, doc_write_cb cb, void *arg) {
  /* A host that has just started has no peers yet. The read would count as a 503. */
  struct key_place place = layout_place(o);
  unsigned up = 0;
  for (unsigned i = 0; i < place.n; i++) up += place.peers[i]->up;
  return up < place.r ? ERR_UNAVAILABLE : layout_change_start(o, NULL, cb, arg);
}
