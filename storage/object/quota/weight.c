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
    uint64_t chunks = m->used.bytes / w->o->map->pools[m->pool].profile.k,
             files = MIN(m->used.blobs, chunks / (w->o->inline_max_bytes + 1)),
             rows = MAX(m->used.objects, m->used.blobs);
    w->slot_bytes[m->pool] +=
        (double)(chunks + files * FILE_BYTES_EXTRA + rows * ROW_BYTES_TYPICAL) / partition_count;
  }
  if (w->known && w->after[0])
    weight_list(w);
  else
    w->done(w);
}

void weight_start(struct weight *w, struct object_layer *o, void (*done)(struct weight *w)) {
  *w = (struct weight){.o = o, .done = done};
  weight_list(w);
}
