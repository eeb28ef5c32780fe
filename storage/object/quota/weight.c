/* weight.c: see weight.h. */
#include "storage/object/quota/weight.h"

#define ROW_BYTES_TYPICAL 512 /* with its key and its share of the index's pages */
#define FILE_BYTES_EXTRA 6144 /* A chunk file has a header, and wastes half a block. */

static void weight_measured(void *arg);

static void weight_listed(void *arg, int err, const struct bucket_info *buckets, unsigned count,
                          bool truncated) {
  struct weight *w = arg;
  w->count = err < 0 ? 0 : count;
  w->after[0] = 0;
  for (unsigned i = 0; i < w->count; i++)
    w->page[i] = (struct measured){.uuid = buckets[i].uuid, .pool = buckets[i].pool};
  if (w->count && truncated) memcpy(w->after, buckets[count - 1].name, sizeof w->after);
  if (w->count) err = measure_start(w->o, w->page, w->count, weight_measured, w);
  w->known = err == 0;
  if (err < 0 || !w->count) w->done(w);
}

static void weight_list(struct weight *w) {
  bucket_list(w->o, slice_str(w->after), (struct slice){0}, USAGE_BUCKETS_MAX, weight_listed, w);
}

static void weight_measured(void *arg) {
  struct weight *w = arg;
  for (const struct measured *m = w->page; w->known && m < w->page + w->count; m++) {
    w->known = m->known;
    if (!m->known) break;
    w->slot_bytes[m->pool] += weight_per_slot(w->o, m->pool, &m->used);
  }
  if (w->known && w->after[0])
    weight_list(w);
  else
    w->done(w);
}

double weight_per_slot(const struct object_layer *o, unsigned pool, const struct usage *used) {
  uint64_t chunks = used->bytes / o->map->pools[pool].profile.k,
           files = MIN(used->blobs, chunks / (o->inline_max_bytes + 1)),
           rows = MAX(used->objects, used->blobs);
  return (double)(chunks + files * FILE_BYTES_EXTRA + rows * ROW_BYTES_TYPICAL) / partition_count;
}

void weight_start(struct weight *w, struct object_layer *o, void (*done)(struct weight *w)) {
  *w = (struct weight){.o = o, .done = done};
  weight_list(w);
}
