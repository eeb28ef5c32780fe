/* segments.c: appends the chunks that requests carry to a segment, and gives their space back.
 *
 *   ACCEPT... -> append -> one fdatasync for the batch -> commit of the blob records and extents
 *   trash     -> commit without record and extent -> hole, or unlink with the segment's last entry
 *
 * An entry never moves, and its range is never used again, so nothing is ever compacted. Each live
 * entry has an *extent* in the index. What lies between the extents is dead, and the sweep after
 * the next start makes the holes that a crash has prevented. Where the file system makes no
 * holes, each chunk gets a segment of its own.
 *
 * With direct writes, a batch gathers its small entries and writes them together. Where a
 * hole frees only whole writes, as on btrfs, each entry goes to the disk as a write of its own.
 *
 * Only the writer lane and the start call those of these functions that change anything.
 * Large entries come from the reader lanes instead (appender.h). */
#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "config/base/alloc.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/index/index.h"

#define EXTENT_KEY_BYTES 12  /* segment, offset */
#define EXTENT_VALUE_BYTES 8 /* span, CRC */
#define ENTRY_BYTES_MAX (PEER_SEGMENT_BYTES_MAX + SEGMENT_BLOCK_BYTES)
#define HOLES_OWED_MAX 4096
#define ID_RANDOM_BITS 12 /* They end a segment's id, and choose its directory. */
#define GATHER_FREE_BYTES_MIN (64u << 20)
/* Write-back starts after this much, so that the disk works while the batch is being applied. */
#define SEGMENT_FLUSH_BYTES (256u << 10)

/* ---- extents ---- */

struct extent {
  uint8_t bytes[EXTENT_KEY_BYTES + EXTENT_VALUE_BYTES];
};

/* The CRC keeps a flipped bit in the index from making a hole of other chunks. */
static struct extent extent_of(const struct chunk_name *entry) {
  struct extent e;
  store_be64(e.bytes, entry->gen);
  store_be32(e.bytes + 8, entry->offset);
  store_be32(e.bytes + 12, entry->span);
  store_be32(e.bytes + 16, crc32c(0, e.bytes, 16));
  return e;
}

static struct slice extent_key(const struct extent *e) {
  return slice_of(e->bytes, EXTENT_KEY_BYTES);
}

static struct slice extent_value(const struct extent *e) {
  return slice_of(e->bytes + EXTENT_KEY_BYTES, EXTENT_VALUE_BYTES);
}

int extent_put(struct drive *d, const struct chunk_name *entry) {
  struct extent e = extent_of(entry);
  return batch_put(d, STORE_EXTENT, extent_key(&e), extent_value(&e));
}

int extent_next(struct store_txn *txn, uint64_t id, uint32_t offset, struct chunk_name *ret_entry) {
  struct index_key k = {.len = EXTENT_KEY_BYTES};
  struct slice v;
  store_be64(k.bytes, id);
  store_be32(k.bytes + 8, offset);
  int err = keys_seek(txn, STORE_EXTENT, &k, &v);
  if (err != 0) return err;
  if (k.len != EXTENT_KEY_BYTES || v.len != EXTENT_VALUE_BYTES) return ERR_CORRUPT;
  struct chunk_name entry = segment_name(load_be64(k.bytes));
  entry.offset = load_be32(k.bytes + 8);
  entry.span = load_be32(v.data);
  struct extent e = extent_of(&entry);
  if (!slice_eq(v, extent_value(&e))) return ERR_CORRUPT;
  if (entry.gen != id) return ERR_NOT_FOUND;
  *ret_entry = entry;
  return 0;
}

int extent_forget(struct drive *d, const struct chunk_name *entry) {
  struct extent e = extent_of(entry);
  return batch_del(d, STORE_EXTENT, extent_key(&e));
}

int extent_drop(struct drive *d, const struct chunk_name *entry) {
  struct chunk_name other, whole = segment_name(entry->gen);
  int err = extent_forget(d, entry);
  if (err < 0) return err;
  err =
      extent_next(d->batch.txn, entry->gen, MUTANT(SEGMENT_GOES_EARLY) ? entry->offset : 0, &other);
  if (err == 0 || err == ERR_CORRUPT) return 0;
  if (err != ERR_NOT_FOUND) return batch_break(d, err);
  if (!appender_retire(&d->appender, entry->gen)) return 0;
  if (d->segment.id == entry->gen) d->segment.id = 0;
  put_bytes(&d->batch.unlinks, slice_of(&whole, sizeof whole));
  return 0;
}

/* ---- freeing ---- */

/* A whole segment sorts before its entries. */
static int name_order(const void *left, const void *right) {
  const struct chunk_name *a = left, *b = right;
  if (a->gen != b->gen) return a->gen < b->gen ? -1 : 1;
  if (a->offset != b->offset) return a->offset < b->offset ? -1 : 1;
  return (a->span > b->span) - (a->span < b->span);
}

/* A hole in a part of a block only zeroes that part. Once the whole block is zeros, a hole there
 * frees it and changes no byte, provided that nothing writes to the segment meanwhile. */
static void block_free_if_zeros(struct store *store, struct store_file *file, uint64_t within) {
  const uint32_t len = store->block_bytes;
  const uint64_t at = within / len * len;
  _cleanup_free_ uint8_t *block = at < within ? malloc(len) : nullptr;
  if (block && store->ops->file_read(file, &(struct iovec){block, len}, 1, at) == 0 && !block[0] &&
      memcmp(block, block + 1, len - 1) == 0)
    (void)store->ops->file_punch(file, at, len);
}

/* A hole needs a descriptor and perhaps a free block. If one lacks, it is tried again with the
 * next. What else cannot be freed is left to the sweep at the next start. */
static void chunk_free(struct drive *d, const struct chunk_name *name) {
  const struct store_ops *ops = d->store->ops;
  struct store_file *file;
  uint64_t size;
  if (name->span == 0) {
    int err = ops->file_unlink(d->store, name);
    if (err < 0 && err != -ENOENT) (void)drive_store_err(d, "removing a chunk file", err);
    return;
  }
  int err = ops->file_edit(d->store, name, &file, &size);
  if (err == 0) {
    err = ops->file_punch(file, name->offset, name->span);
    if (err == 0 && d->store->block_bytes > SEGMENT_BLOCK_BYTES &&
        !appender_has_segment(&d->appender, name->gen)) {
      block_free_if_zeros(d->store, file, name->offset);
      block_free_if_zeros(d->store, file, (uint64_t)name->offset + name->span);
    }
    store_file_close(file);
  }
  if (err == -ENOSPC || err == -EDQUOT || err == -EMFILE || err == -ENFILE || err == -ENOMEM)
    put_bytes(&d->segment.owed, slice_of(name, sizeof *name));
}

/* Neighbours become one hole, because each hole costs the file system a transaction. */
void chunks_free(struct drive *d, struct byte_writer *names) {
  struct byte_writer *owed = &d->segment.owed;
  if (names->len == 0) return;
  if (owed->len) put_bytes(names, slice_of(owed->data, owed->len));
  byte_writer_free(owed);
  *owed = (struct byte_writer){.max = HOLES_OWED_MAX * sizeof(struct chunk_name)};

  struct chunk_name *all = (void *)names->data;
  size_t count = names->len / sizeof *all;
  qsort(all, count, sizeof *all, name_order);
  /* drive_fetch_span trusts the cache, so an entry must leave it before it becomes a hole. */
  for (size_t i = 0; i < count; i++)
    if (all[i].in_segment) chunk_cache_forget(&d->cache, &all[i].data_id, all[i].index);
  for (size_t i = 0; i < count;) {
    struct chunk_name run = all[i++];
    for (; i < count && run.in_segment && all[i].gen == run.gen; i++) {
      if (run.span == 0) continue;
      if (all[i].offset != run.offset + run.span) break;
      run.span += all[i].span;
    }
    chunk_free(d, &run);
  }
  for (size_t i = 0; i < count; i++) chunk_cache_forget(&d->cache, &all[i].data_id, all[i].index);
}

/* ---- appending ---- */

static int aligned_write(struct drive *d, uint32_t offset, uint32_t len) {
  struct segment_writer *s = &d->segment;
  d->store->ops->file_allow_direct(s->file, true);
  return d->store->ops->file_write(s->file, &(struct iovec){s->aligned, len}, 1, offset);
}

/* The requests of these entries have been applied, so an error breaks the batch. */
static int gathered_write(struct drive *d) {
  struct segment_writer *s = &d->segment;
  uint32_t len = s->gathered;
  s->gathered = 0;
  int err = len ? aligned_write(d, s->end - len, len) : 0;
  if (err == 0) return 0;
  s->refused = true;
  return batch_break(d, drive_store_err(d, "writing a segment", err));
}

void segment_sync(struct drive *d) {
  struct segment_writer *s = &d->segment;
  if (!s->file) return;
  int err = MUTANT(GATHERED_AFTER_SYNC) ? 0 : gathered_write(d);
  if (err == 0 && !MUTANT(NO_SEGMENT_SYNC)) err = d->store->ops->file_sync(s->file);
  if (MUTANT(GATHERED_AFTER_SYNC)) (void)gathered_write(d);
  store_file_close(TAKE(s->file));
  if (err < 0) (void)batch_break(d, drive_store_err(d, "syncing a segment", err));
}

/* Each boot numbers its segments from a random start. The boot counter could not tell them from
 * older ones, because it begins again after the loss of the index. */
uint64_t segment_next_id(struct drive *d) {
  struct segment_writer *s = &d->segment;
  const uint64_t random = d->store->ops->random(d->store) >> ID_RANDOM_BITS;
  uint64_t unset = 0;
  (void)atomic_compare_exchange_strong(&s->first_number, &unset, random / 2 + 1);
  return (s->first_number + s->created++) << ID_RANDOM_BITS | random % (1u << ID_RANDOM_BITS);
}

bool segment_is_new(const struct drive *d, uint64_t id) {
  return (id >> ID_RANDOM_BITS) - d->segment.first_number < d->segment.created;
}

static int segment_create(struct drive *d) {
  struct segment_writer *s = &d->segment;
  struct chunk_name name = segment_name(segment_next_id(d));
  int err = d->store->ops->file_create(d->store, &name, &s->file);
  if (err < 0) return drive_store_err(d, "creating a segment", err);
  s->id = name.gen;
  s->end = s->flushed = 0;
  s->has_holes = d->store->ops->file_punch(s->file, 0, SEGMENT_BLOCK_BYTES) == 0;
  if (!MUTANT(NO_SEGMENT_NAME)) d->batch.dirs |= 1u << chunk_name_dir(&name);
  return 0;
}

/* Each batch opens the segment by its name. If the file has been removed or cut, a kept descriptor
 * would go on taking entries that no reader can find. */
static int segment_open(struct drive *d) {
  struct segment_writer *s = &d->segment;
  if (s->id && !s->file) {
    struct chunk_name name = segment_name(s->id);
    uint64_t size = 0;
    if (d->store->ops->file_edit(d->store, &name, &s->file, &size) < 0 || size != s->end) s->id = 0;
    s->flushed = s->end;
  }
  if (s->id) return 0;
  if (MUTANT(FULL_SEGMENT_UNSYNCED) && gathered_write(d) == 0) store_file_close(TAKE(s->file));
  segment_sync(d);
  return d->batch.err < 0 ? d->batch.err : segment_create(d);
}

/* A nearly full disk must refuse each entry by itself, so that the batch's deletes go on. A quota
 * does not show in the free space, but only by a refusal. */
static bool has_room_to_gather(struct drive *d) {
  struct store_space space;
  if (d->segment.refused || d->store->frees_whole_writes) return false;
  return d->store->ops->space(d->store, &space) == 0 && space.free_bytes >= GATHER_FREE_BYTES_MIN;
}

/* Only aligned memory can go past the page cache. The copy costs less than fresh pages do. */
static int pieces_write(struct drive *d, struct iovec *iov, unsigned count, uint32_t span) {
  struct segment_writer *s = &d->segment;
  /* A short write between two direct ones would come late, and cost a hard disk a turn. */
  bool large = span >= STORE_DIRECT_BYTES_MIN && !(d->store->rotates && s->gathered);
  bool copies = d->direct_writes && span <= ENTRY_BYTES_MAX && (large || has_room_to_gather(d));
  if (copies && !s->aligned) s->aligned = aligned_alloc(STORE_DIRECT_ALIGN, ENTRY_BYTES_MAX);
  copies = copies && s->aligned;
  if (!copies || large || s->gathered + span > ENTRY_BYTES_MAX) {
    int err = gathered_write(d);
    if (err < 0) return err;
  }
  if (!copies) return d->store->ops->file_write(s->file, iov, count, s->end);
  uint8_t *at = s->aligned + s->gathered;
  for (unsigned i = 0; i < count; i++)
    if (iov[i].iov_len) at = mempcpy(at, iov[i].iov_base, iov[i].iov_len);
  if (large) return aligned_write(d, s->end, span);
  s->gathered += span;
  return 0;
}

struct chunk_info carried_chunk_info(const struct peer_request *req, const struct row *row,
                                     uint32_t crcs[PEER_UNITS_MAX]) {
  struct chunk_info info = {.data_id = row->data_id,
                            .index = req->slot,
                            .profile = row->profile,
                            .unit_count = req->unit_count,
                            .crcs = crcs,
                            .digest = row->digests[req->slot]};
  for (unsigned i = 0; i < req->unit_count; i++) {
    crcs[i] = req->units[i].crc;
    info.len += req->units[i].len;
  }
  return info;
}

static int entry_write(struct drive *d, const struct peer_request *req, const struct row *row,
                       struct chunk_name *name) {
  static uint8_t zeros[SEGMENT_BLOCK_BYTES];
  uint32_t crcs[PEER_UNITS_MAX];
  struct iovec iov[PEER_UNITS_MAX + 2];
  _cleanup_(byte_writer_free) struct byte_writer head = {.max = SEGMENT_BLOCK_BYTES};
  const struct chunk_info info = carried_chunk_info(req, row, crcs);
  for (unsigned i = 0; i < req->unit_count; i++)
    iov[1 + i] = (struct iovec){req->units[i].data, req->units[i].len};
  segment_entry_put(&head, name, &info, &req->bucket, req->key);
  iov[0] = (struct iovec){head.data, head.len};
  iov[1 + req->unit_count] = (struct iovec){zeros, (size_t)(name->span - head.len - info.len)};
  return head.failed ? -ENOMEM : pieces_write(d, iov, req->unit_count + 2, name->span);
}

int segment_append(struct drive *d, const struct peer_request *req, const struct row *row,
                   struct chunk_name *ret_name) {
  struct segment_writer *s = &d->segment;
  int err = segment_open(d);
  if (err < 0) return err;
  struct chunk_name name = {.data_id = row->data_id,
                            .index = req->slot,
                            .in_segment = true,
                            .gen = s->id,
                            .offset = s->end};
  err = entry_write(d, req, row, &name);
  s->refused = err < 0;
  /* A segment's first entry takes the segment with it. */
  struct chunk_name undo = name.offset ? name : segment_name(name.gen);
  if (err < 0) {
    s->id = 0;
    err = drive_store_err(d, "writing a segment", err);
    /* The sync of a file without a name would fail the whole batch. */
    if (!name.offset) store_file_close(TAKE(s->file));
    if (name.span || !name.offset) chunk_free(d, &undo);
    return err;
  }
  put_bytes(&s->undone, slice_of(&undo, sizeof undo));
  s->end += name.span;
  if (!s->gathered &&
      (s->end - s->flushed >= SEGMENT_FLUSH_BYTES || d->store->frees_whole_writes)) {
    d->store->ops->file_flush(s->file, s->flushed, s->end - s->flushed);
    s->flushed = s->end;
  }
  if (s->end >= s->bytes_max || !s->has_holes) s->id = 0;
  *ret_name = name;
  return extent_put(d, &name);
}

void segment_batch_end(struct drive *d, bool aborted) {
  struct segment_writer *s = &d->segment;
  store_file_close(TAKE(s->file));
  s->gathered = 0;
  if (aborted) chunks_free(d, &s->undone);
  if (aborted) s->id = 0; /* Its name may not be durable. */
  byte_writer_free(&s->undone);
  s->undone = (struct byte_writer){.max = PEER_BODY_BYTES_MAX};
}
