/* layout.c: see layout.h. */
#include "storage/await/layout.h"

#define LAYOUT_KEY SLICE_LIT("layout")

static void layout_report(struct object_layer *o, uint32_t number, struct slice bytes) {
  if (o->layout_chosen && number > o->placement->number) o->layout_chosen(o, bytes);
}

/* Returns ERR_CONFLICT if the register is newer than `base`. A missing one leaves `doc` empty. */
static _waits_ int layout_read(struct object_layer *o, uint32_t base, struct doc_copy *doc) {
  struct placement *found = nullptr;
  int err = await_doc_read(o, &doc_layout_set, LAYOUT_KEY, doc);
  if (err == 0) err = layout_get(doc->text, &found);
  if (err != 0) return err == ERR_NO_SUCH_KEY ? 0 : err;
  const uint32_t number = found->number;
  placement_free(found);
  layout_report(o, number, doc->text);
  return number > base ? ERR_CONFLICT : 0;
}

/* A layout that no host could decode would stop all further changes. */
static int layout_prepare(const struct placement *next, struct byte_writer *w) {
  struct placement *again = nullptr;
  layout_put(w, next);
  const int err = w->failed ? ERR_TOO_LARGE : layout_get(slice_of(w->data, w->len), &again);
  placement_free(again);
  return err;
}

int layout_change_check(struct object_layer *o, const struct placement *next) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = PLACEMENT_BYTES_MAX};
  return layout_prepare(next, &w);
}

_waits_ int await_layout_change(struct object_layer *o, const struct placement *next) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = PLACEMENT_BYTES_MAX};
  _cleanup_(doc_copy_free) struct doc_copy old = {0};
  const uint32_t number = next->number;
  int err = layout_prepare(next, &w);
  if (err == 0) err = layout_read(o, number - 1, &old);
  if (err < 0) return err;
  err = await_doc_write(o, &doc_layout_set, LAYOUT_KEY, slice_of(w.data, w.len), old.etag);
  if (err == 0) layout_report(o, number, slice_of(w.data, w.len));
  if (err < 0) o->layout_unsure = true;
  return err == ERR_PRECONDITION ? ERR_CONFLICT : err == ERR_CONFLICT ? ERR_UNKNOWN_OUTCOME : err;
}

struct key_place layout_place(struct object_layer *o) {
  return object_layer_place(o, MAP_POOL_SYSTEM, &doc_layout_set, LAYOUT_KEY);
}

_waits_ int await_layout_confirm(struct object_layer *o) {
  /* A host that has just started has no peers yet. The read would count as a 503. */
  struct key_place place = layout_place(o);
  unsigned up = 0;
  for (unsigned i = 0; i < place.n; i++) up += place.peers[i]->up;
  if (up < place.r) return ERR_UNAVAILABLE;
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  return layout_read(o, o->placement->number, &doc);
}
