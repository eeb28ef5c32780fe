/* stage_table.c: see stage_table.h. */
#include "storage/drive/chunk/stage_table.h"

#include <stdlib.h>

#include "config/base/invariant.h"

void stage_table_init(struct stage_table *t, uint64_t memory_bytes) {
  pthread_mutex_init(&t->mutex, nullptr);
  for (unsigned i = 0; i < STAGE_BUCKETS; i++) list_init(&t->buckets[i]);
  t->count = 0;
  stage_memory_init(&t->memory, memory_bytes);
}

/* Ids are random: any two bytes will do. */
struct list *stage_bucket(struct stage_table *t, const struct id128 *data_id) {
  return &t->buckets[load_be16(data_id->bytes + 6) % STAGE_BUCKETS];
}

struct stage *stage_find(struct stage_table *t, const struct id128 *data_id, unsigned index) {
  list_foreach(it, stage_bucket(t, data_id)) {
    struct stage *stage = container_of(it, struct stage, link);
    if (stage->name.index == index && id128_eq(&stage->name.data_id, data_id)) return stage;
  }
  return nullptr;
}

static void stage_free(struct stage_table *t, struct stage *stage) {
  stage_blocks_free(&stage->blocks, &t->memory);
  store_file_close(stage->file);
  pending_entry_release(stage->entry);
  free(stage->info.crcs);
  free(stage);
}

void stage_table_close(struct stage_table *t, struct store *s) {
  for (unsigned i = 0; i < STAGE_BUCKETS; i++) {
    list_foreach_safe(it, &t->buckets[i]) {
      struct stage *stage = container_of(it, struct stage, link);
      INVARIANT(!stage->busy);
      /* On failure, the next open sweeps it. */
      if (stage->file) (void)s->ops->file_unlink(s, &stage->name);
      stage_free(t, stage);
    }
  }
  stage_memory_close(&t->memory);
  pthread_mutex_destroy(&t->mutex);
}

struct stage *stage_hold(struct stage_table *t, const struct id128 *data_id, unsigned index) {
  pthread_mutex_lock(&t->mutex);
  struct stage *stage = stage_find(t, data_id, index);
  if (stage && stage->busy) stage = nullptr;
  if (stage) stage->busy = true;
  pthread_mutex_unlock(&t->mutex);
  return stage;
}

void stage_end(struct stage_table *t, struct store *s, struct stage *stage, bool unlink) {
  pthread_mutex_lock(&t->mutex);
  list_remove(&stage->link);
  t->count--;
  pthread_mutex_unlock(&t->mutex);
  stage_set_awaited(t, stage, false);
  if (unlink && stage->file) (void)s->ops->file_unlink(s, &stage->name);
  stage_free(t, stage);
}

void stage_release(struct stage_table *t, struct store *s, struct stage *stage) {
  pthread_mutex_lock(&t->mutex);
  bool dropped = stage->dropped;
  if (!dropped) stage->busy = false;
  pthread_mutex_unlock(&t->mutex);
  if (dropped) stage_end(t, s, stage, true);
}

void stage_set_awaited(struct stage_table *t, struct stage *stage, bool awaited) {
  if (awaited && !stage->awaited) t->awaited++;
  if (!awaited && stage->awaited) t->awaited--;
  stage->awaited = awaited;
}

unsigned stage_count(struct stage_table *t) {
  pthread_mutex_lock(&t->mutex);
  unsigned count = t->count;
  pthread_mutex_unlock(&t->mutex);
  return count;
}
