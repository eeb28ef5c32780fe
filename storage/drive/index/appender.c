/* appender.c: see appender.h.
 *
 * A segment's file stays open while it has pending entries. Only the writer lane lowers its
 * count of those and changes its extents, so that lane alone can tell when it is empty. */
#include "storage/drive/index/appender.h"

#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

#define BUFFER_IDLE_MS 500

static_assert(STAGE_BLOCK_BYTES % SEGMENT_BLOCK_BYTES == 0,
              "an entry's padding fits its last block");

struct open_segment {
  struct list link;
  uint64_t id;
  struct store_file *file; /* opened before the writes, so that its sync reports their errors */
  uint32_t end;            /* guarded by write_mutex */
  unsigned pending;
  bool name_is_durable, sync_is_due, sync_failed; /* writer lane */
};

static struct open_segment *segment_of(struct list *link) {
  return container_of(link, struct open_segment, link);
}

static struct pending_entry *entry_of(struct list *link) {
  return container_of(link, struct pending_entry, link);
}

static struct pending_entry *taken_entry_of(struct list *link) {
  return container_of(link, struct pending_entry, batch_link);
}

static void segments_close(struct list *segments) {
  list_foreach_safe(it, segments) {
    store_file_close(segment_of(it)->file);
    free(segment_of(it));
  }
}

void appender_init(struct appender *a) {
  for (unsigned i = 0; i < APPENDER_BUFFERS; i++) pthread_mutex_init(&a->buffers[i].mutex, nullptr);
  pthread_mutex_init(&a->write_mutex, nullptr);
  pthread_mutex_init(&a->mutex, nullptr);
  list_init(&a->segments);
  list_init(&a->entries);
  list_init(&a->taken);
}

void appender_close(struct appender *a) {
  list_foreach_safe(it, &a->entries) free(entry_of(it));
  segments_close(&a->segments);
  for (unsigned i = 0; i < APPENDER_BUFFERS; i++) {
    free(a->buffers[i].data);
    pthread_mutex_destroy(&a->buffers[i].mutex);
  }
  pthread_mutex_destroy(&a->write_mutex);
  pthread_mutex_destroy(&a->mutex);
}

/* ---- on a reader lane ---- */

static void segment_stop(struct appender *a, const struct open_segment *segment) {
  pthread_mutex_lock(&a->mutex);
  if (a->current == segment) a->current = nullptr;
  pthread_mutex_unlock(&a->mutex);
}

static struct open_segment *segment_new(struct drive *d) {
  const struct store_ops *ops = d->store->ops;
  const struct chunk_name name = segment_name(segment_next_id(d));
  struct open_segment *segment = calloc(1, sizeof *segment);
  int err = segment ? ops->file_create(d->store, &name, &segment->file) : -ENOMEM;
  if (err < 0) {
    (void)drive_store_err(d, "creating a segment", err);
    free(segment);
    return nullptr;
  }
  segment->id = name.gen;
  /* A file system that supports holes can still refuse one while it is full. */
  err = ops->file_punch(segment->file, 0, SEGMENT_BLOCK_BYTES);
  if (err < 0 && err != -ENOSPC && err != -EDQUOT && err != -ENOMEM) d->appender.lacks_holes = true;
  return segment;
}

/* Makes the entry pending in the current segment, which `fresh` replaces unless it is NULL. */
static bool entry_join(struct appender *a, struct pending_entry *entry,
                       struct open_segment *fresh) {
  pthread_mutex_lock(&a->mutex);
  if (fresh) {
    list_push_back(&a->segments, &fresh->link);
    a->current = fresh;
  }
  entry->segment = a->current;
  if (entry->segment) {
    entry->segment->pending++;
    list_push_back(&a->entries, &entry->link);
  }
  pthread_mutex_unlock(&a->mutex);
  return entry->segment != nullptr;
}

/* Opens the segment by its name, because a file that was removed or cut must take no entries. */
static int entry_write(struct drive *d, const struct pending_entry *entry, struct iovec *iov,
                       unsigned count) {
  const struct chunk_name *name = &entry->name;
  struct open_segment *segment = entry->segment;
  const struct store_ops *ops = d->store->ops;
  struct store_file *file = nullptr;
  uint64_t size = 0;
  int err = ERR_CORRUPT;
  if (!segment->file && ops->file_edit(d->store, name, &segment->file, &size) < 0) return err;
  if (ops->file_edit(d->store, name, &file, &size) == 0 && size == name->offset) {
    ops->file_allow_direct(file, d->direct_writes);
    err = ops->file_write(file, iov, count, name->offset);
    if (err == 0 && !d->direct_writes) ops->file_flush(file, name->offset, name->span);
  }
  store_file_close(file);
  return drive_store_err(d, "writing a segment", err);
}

/* The caller holds write_mutex. `name` and the head in iov[0] lack only the entry's place. */
static struct pending_entry *entry_append(struct drive *d, struct chunk_name name,
                                          struct iovec *iov, unsigned count) {
  struct appender *a = &d->appender;
  struct pending_entry *entry = calloc(1, sizeof *entry);
  if (!entry || !(entry_join(a, entry, nullptr) || entry_join(a, entry, segment_new(d)))) {
    free(entry);
    return nullptr;
  }
  struct open_segment *segment = entry->segment;
  name.gen = segment->id;
  name.offset = segment->end;
  entry->name = name;
  segment->end += name.span;
  segment_entry_place(iov[0].iov_base, &name);
  int err = entry_write(d, entry, iov, count);
  if (err < 0 || segment->end >= d->segment.bytes_max || a->lacks_holes) segment_stop(a, segment);
  if (err == 0) return entry;
  pending_entry_release(entry);
  return nullptr;
}

/* Returns a locked buffer, whose data is NULL if memory is short. */
static struct append_buffer *buffer_lock(struct drive *d, size_t size) {
  struct append_buffer *b = d->appender.buffers;
  const struct append_buffer *last = b + (d->store->rotates ? 0 : APPENDER_BUFFERS - 1);
  while (b < last && pthread_mutex_trylock(&b->mutex) != 0) b++;
  if (b == last) pthread_mutex_lock(&b->mutex);
  if (!b->data || b->size < size) {
    free(b->data);
    b->data = aligned_alloc(STORE_DIRECT_ALIGN, size);
    b->size = size;
  }
  b->used_ms = d->now_ms();
  return b;
}

/* A staged file is never synced, so only the CRCs can show that the disk has lost a page of it. */
static bool units_copy(uint8_t *to, const struct chunk_info *info, const struct peer_request *req,
                       const struct stage *stage) {
  struct store_file *staged = stage ? stage->file : nullptr;
  if (stage && !staged) {
    stage_blocks_copy(&stage->blocks, to);
    return true;
  }
  for (uint64_t i = 0; i < info->unit_count; i++) {
    const uint32_t len = staged ? chunk_unit_len(info, i) : req->units[i].len;
    const uint64_t from = chunk_unit_offset(i, info->profile.unit_bytes);
    if (staged && staged->store->ops->file_read(staged, &(struct iovec){to, len}, 1, from) < 0)
      return false;
    if (staged && unit_crc(&info->data_id, info->index, i, to, len) != info->crcs[i]) return false;
    if (!staged && len) memcpy(to, req->units[i].data, len);
    to += len;
  }
  return true;
}

static struct pending_entry *blocks_append(struct drive *d, struct chunk_name name,
                                           const uint8_t *head, const struct stage_blocks *blocks) {
  struct iovec iov[STAGE_CHUNK_BLOCKS_MAX];
  stage_blocks_frame(blocks, head, name.span, iov);
  pthread_mutex_lock(&d->appender.write_mutex);
  struct pending_entry *entry = entry_append(d, name, iov, blocks->count);
  pthread_mutex_unlock(&d->appender.write_mutex);
  return entry;
}

bool appender_accepts(const struct drive *d, uint64_t len) {
  return len <= APPENDER_CHUNK_BYTES_MAX && !d->appender.lacks_holes;
}

struct pending_entry *appender_write(struct drive *d, const struct chunk_info *info,
                                     const struct peer_request *req, const struct stage *stage) {
  struct chunk_name name = {.data_id = info->data_id, .index = info->index, .in_segment = true};
  _cleanup_(byte_writer_free) struct byte_writer head = {.max = SEGMENT_BLOCK_BYTES};
  struct pending_entry *entry = nullptr;
  if (!appender_accepts(d, info->len)) return nullptr;
  segment_entry_put(&head, &name, info, &req->bucket, req->key);
  const bool in_memory = !head.failed && stage && stage->blocks.count > 0;
  const bool head_fits = in_memory && stage->blocks.head_bytes == head.len;
  if (in_memory) stage_memory_note_head(&d->stages.memory, head.len);
  if (head_fits) entry = blocks_append(d, name, head.data, &stage->blocks);
  struct append_buffer *b = head.failed || head_fits ? nullptr : buffer_lock(d, name.span);
  if (b && b->data && units_copy(b->data + head.len, info, req, stage)) {
    memcpy(b->data, head.data, head.len);
    memset(b->data + head.len + info->len, 0, (size_t)(name.span - head.len - info->len));
    pthread_mutex_lock(&d->appender.write_mutex);
    entry = entry_append(d, name, &(struct iovec){b->data, name.span}, 1);
    pthread_mutex_unlock(&d->appender.write_mutex);
  }
  if (b) pthread_mutex_unlock(&b->mutex);
  return entry;
}

/* ---- in a batch ---- */

bool appender_entry_is_intact(const struct pending_entry *entry) {
  return !entry->segment->sync_failed;
}

int appender_take(struct drive *d, struct pending_entry *entry) {
  const uint32_t dir = 1u << chunk_name_dir(&entry->name);
  list_push_back(&d->appender.taken, &entry->batch_link);
  entry->segment->sync_is_due = !MUTANT(APPENDED_UNSYNCED);
  d->appender.dirs |= dir;
  if (!entry->segment->name_is_durable && !MUTANT(APPENDED_UNNAMED)) d->batch.dirs |= dir;
  return extent_put(d, &entry->name);
}

void appender_sync(struct drive *d) {
  list_foreach(it, &d->appender.taken) {
    struct open_segment *segment = taken_entry_of(it)->segment;
    int err = segment->sync_is_due ? d->store->ops->file_sync(segment->file) : 0;
    segment->sync_is_due = false;
    if (err == 0) continue;
    segment->sync_failed = true;
    segment_stop(&d->appender, segment);
    (void)batch_break(d, drive_store_err(d, "syncing a segment", err));
    return;
  }
}

void appender_batch_end(struct appender *a, bool aborted) {
  for (struct list *it; (it = list_pop_front(&a->taken));) {
    if (aborted) continue;
    taken_entry_of(it)->recorded = true;
    taken_entry_of(it)->segment->name_is_durable = true;
  }
}

bool appender_retire(struct appender *a, uint64_t id) {
  bool idle = true;
  pthread_mutex_lock(&a->mutex);
  list_foreach(it, &a->segments) {
    if (segment_of(it)->id != id) continue;
    idle = segment_of(it)->pending == 0 || MUTANT(PENDING_UNLINKED);
    if (idle && a->current == segment_of(it)) a->current = nullptr;
  }
  pthread_mutex_unlock(&a->mutex);
  return idle;
}

bool appender_has_segment(struct appender *a, uint64_t id) {
  bool has = false;
  pthread_mutex_lock(&a->mutex);
  list_foreach(it, &a->segments) has |= segment_of(it)->id == id;
  pthread_mutex_unlock(&a->mutex);
  return has;
}

/* ---- between batches ---- */

struct extent_search {
  struct drive *d;
  uint64_t id;
  bool found_none;
};

static void extent_search_run(void *arg) {
  struct extent_search *s = arg;
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  struct chunk_name first;
  if (store_begin(s->d->store, false, &txn) < 0) return;
  s->found_none = extent_next(txn, s->id, 0, &first) == ERR_NOT_FOUND;
}

/* Frees a released entry, and adds the space that it leaves unused to `dead`. */
static void entry_free(struct drive *d, struct pending_entry *entry, struct byte_writer *dead) {
  struct appender *a = &d->appender;
  struct extent_search search = {.d = d, .id = entry->name.gen};
  const struct chunk_name whole = segment_name(search.id);
  pthread_mutex_lock(&a->mutex);
  const bool last = --entry->segment->pending == 0;
  struct store_file *idle = last ? TAKE(entry->segment->file) : nullptr;
  pthread_mutex_unlock(&a->mutex);
  store_file_close(idle);
  if (last && !drive_failed(d)) (void)drive_guarded(d, extent_search_run, &search);
  if (search.found_none && appender_retire(a, search.id))
    put_bytes(dead, slice_of(&whole, sizeof whole));
  else if (!entry->recorded)
    put_bytes(dead, slice_of(&entry->name, sizeof entry->name));
  free(entry);
}

static void entries_collect(struct drive *d) {
  struct appender *a = &d->appender;
  _cleanup_(byte_writer_free) struct byte_writer dead = {.max = PEER_BODY_BYTES_MAX};
  struct list released;
  list_init(&released);
  pthread_mutex_lock(&a->mutex);
  list_foreach_safe(it, &a->entries) {
    if (!entry_of(it)->released) continue;
    list_remove(it);
    list_push_back(&released, it);
  }
  pthread_mutex_unlock(&a->mutex);
  list_foreach_safe(it, &released) entry_free(d, entry_of(it), &dead);
  if (!drive_failed(d)) chunks_free(d, &dead);
}

void appender_collect(struct drive *d) {
  struct appender *a = &d->appender;
  struct list finished;
  list_init(&finished);
  entries_collect(d);
  pthread_mutex_lock(&a->mutex);
  list_foreach_safe(it, &a->segments) {
    if (segment_of(it)->pending || segment_of(it) == a->current) continue;
    list_remove(it);
    list_push_back(&finished, it);
  }
  pthread_mutex_unlock(&a->mutex);
  segments_close(&finished);
  for (struct append_buffer *b = a->buffers; b < a->buffers + APPENDER_BUFFERS; b++) {
    if (pthread_mutex_trylock(&b->mutex) != 0) continue;
    if (b->data && d->now_ms() - b->used_ms >= BUFFER_IDLE_MS) free(TAKE(b->data));
    pthread_mutex_unlock(&b->mutex);
  }
}
