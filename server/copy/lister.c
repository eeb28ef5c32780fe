/* lister.c: see lister.h. */
#include "server/copy/lister.h"

#include <stdio.h>

#define TRIES_MAX 5 /* of a page that has come whole, and is no list */

void list_prepare(struct ask *ask, struct copy *copy, enum side side, enum list_form form,
                  unsigned page_size) {
  struct remote_call *call = ask_prepare(ask, copy, side, SLICE_LIT(""));
  char count[16];
  snprintf(count, sizeof count, "%u", page_size);
  call->answer_bytes_max = PAGE_BYTES_MAX;
  if (form == LIST_OBJECTS)
    remote_call_param(call, "list-type", SLICE_LIT("2"));
  else
    remote_call_param(call, "versions", SLICE_LIT(""));
  if (form == LIST_WITH_FACTS) remote_call_param(call, "metadata", SLICE_LIT("true"));
  remote_call_param(call, "encoding-type", SLICE_LIT("url"));
  remote_call_param(call, "max-keys", slice_str(count));
  if (form != LIST_OBJECTS && (side == TARGET || copy->replica))
    remote_call_header(call, "x-kofn-import-list", SLICE_LIT("true"));
}

static bool place_is(const struct place *place, struct slice key, struct slice id) {
  return slice_eq(slice_str(place->key), key) && slice_eq(slice_str(place->id), id);
}

/* A page may begin with versions that the last one had. */
static void lister_drop_repeated(struct lister *l, struct list *versions) {
  list_foreach(it, versions) {
    if (!place_is(&l->last, version_of(it)->key, version_of(it)->id)) continue;
    struct list repeated;
    list_init(&repeated);
    versions_move(versions, it, &repeated);
    versions_free(&repeated);
    return;
  }
}

static bool lister_take(struct lister *l) {
  const struct store_traits *traits = traits_of(l->copy, l->side);
  struct page page;
  if (page_parse(written(&l->ask.call.answer), traits->kofn || traits->minio, &page) < 0)
    return false;
  lister_drop_repeated(l, &page.versions);
  const struct list *last = page.versions.prev;
  const bool stuck =
      page.truncated && place_is(&l->place, slice_str(page.next.key), slice_str(page.next.id));
  const bool good = !stuck && (last == &page.versions ||
                               place_set(&l->last, version_of(last)->key, version_of(last)->id));
  if (good) {
    l->ended = !page.truncated;
    place_free(&l->place);
    l->place = (struct place){TAKE(page.next.key), TAKE(page.next.id)};
    list_splice_back(&l->versions, &page.versions);
    byte_writer_free(&l->ask.call.answer);
  }
  page_free(&page);
  return good;
}

static void lister_ask(struct lister *l, void (*next)(struct ask *ask)) {
  const enum list_form form = traits_of(l->copy, l->side)->form;
  struct remote_call *call = &l->ask.call;
  list_prepare(&l->ask, l->copy, l->side, form, l->page_size);
  if (l->prefix.len) remote_call_param(call, "prefix", l->prefix);
  if (l->place.key)
    remote_call_param(call, form == LIST_OBJECTS ? "continuation-token" : "key-marker",
                      slice_str(l->place.key));
  if (l->place.id) remote_call_param(call, "version-id-marker", slice_str(l->place.id));
  ask_send(&l->ask, REMOTE_GET, next);
}

static void lister_answered(struct ask *ask) {
  struct lister *l = container_of(ask, struct lister, ask);
  l->failed = l->failed || !remote_call_ok(&ask->call) || !lister_take(l);
  if (l->failed && remote_call_ok(&ask->call) && ++l->tries < TRIES_MAX) {
    l->failed = false;
    lister_ask(l, lister_answered);
    return;
  }
  l->busy = false;
  l->next(l);
}

void lister_fetch(struct lister *l, unsigned page_size, void (*next)(struct lister *l)) {
  l->next = next;
  l->page_size = page_size;
  l->tries = 0;
  l->busy = true;
  lister_ask(l, lister_answered);
}

void lister_free(struct lister *l) {
  if (l->copy) versions_free(&l->versions);
  place_free(&l->place);
  place_free(&l->last);
  remote_call_reset(&l->ask.call);
}

void lister_begin(struct lister *l, struct copy *copy, enum side side, struct slice prefix) {
  lister_free(l);
  *l = (struct lister){.copy = copy, .side = side, .prefix = prefix};
  list_init(&l->versions);
}
