/* fetch.c: serves FETCH, which returns units of a chunk with their stored CRCs. The drive reads
 * straight into the caller's buffers and leaves verification to the gateway.
 *
 * A hard disk would seek for each window of each GET. It therefore reads as far ahead as the
 * gateway announces, into the page cache, from which the next windows come without a thread. */
#include <errno.h>

#include "storage/drive/internal.h"
#include "storage/drive/region.h"

#define FETCH_TRIES_MAX 2
#define REGION_PIECE_BYTES (1u << 20)
#define REGION_RECENT_MS 5000
#define SHORT_SEEK_BYTES (512u << 10) /* A hard disk reads this much in the time of one. */

static int fetch_check(const struct peer_request *req, uint64_t unit_count) {
  if (req->unit_count == 0 || req->unit_count > PEER_UNITS_MAX) return ERR_INVALID;
  if (req->chunk.unit_first >= unit_count || req->unit_count > unit_count - req->chunk.unit_first)
    return ERR_INVALID;
  return 0;
}

static void fetch_ahead(struct store_file *file, const struct chunk_name *name,
                        const struct peer_request *req) {
  chunk_read_ahead(file, name, req->chunk.profile.unit_bytes, req->chunk.unit_first,
                   req->unit_count + req->chunk.units_after);
}

/* Returns whether recent reads near a segment's entry have cost more than a whole region does. */
static bool region_is_in_demand(struct drive *d, const struct chunk_name *name) {
  const uint64_t now_ms = drive_steady_ms(d);
  uint64_t cost = 0;
  pthread_mutex_lock(&d->cache.mutex);
  list_foreach(it, &d->cache.lru) {
    const struct cached_chunk *c = container_of(it, struct cached_chunk, lru_link);
    const uint32_t distance = MAX(c->name.offset, name->offset) - MIN(c->name.offset, name->offset);
    if (c->name.gen == name->gen && distance < 3 * REGION_BYTES &&
        now_ms < c->used_ms + REGION_RECENT_MS)
      cost += c->name.span + SHORT_SEEK_BYTES;
  }
  pthread_mutex_unlock(&d->cache.mutex);
  return cost > REGION_BYTES;
}

/* A rebuild asks only roughly in the order of a segment, and each step back costs a turn of the
 * disk. Where it wants many entries, the disk therefore reads whole regions. */
static void fetch_regions(struct drive *d, struct store_file *file, const struct chunk_name *name,
                          uint64_t size) {
  const bool holds_writer = d->client_wrote_ms && d->now_ms() < d->client_wrote_ms + REGION_BUSY_MS;
  const uint64_t bytes = holds_writer ? REGION_BUSY_BYTES : REGION_BYTES;
  const uint64_t from = name->offset - name->offset % bytes;
  const uint64_t to = MIN(DIV_UP(name->offset + name->span, bytes) * bytes, size);
  if (from >= to) return;
  d->regions_reading += holds_writer;
  file->store->ops->file_read_ahead(file, from, to - from);
  if (!holds_writer) return;
  /* This waits for the pieces, in whatever order they come. Their readers report any error. */
  for (uint64_t end = from; end < to;) {
    end = MIN(end + REGION_PIECE_BYTES, to);
    if (file->store->ops->file_read(file, &(struct iovec){&(uint8_t){0}, 1}, 1, end - 1) < 0) break;
  }
  d->regions_reading--;
}

/* Asks for the units before the trailer is read, so that the disk takes both in one pass. */
static void fetch_ahead_of_open(struct drive *d, const struct chunk_name *name,
                                const struct peer_request *req) {
  struct store_file *file = nullptr;
  uint64_t size;
  if (!d->store->rotates || d->store->ops->file_open(d->store, name, &file, &size) < 0) return;
  if (name->in_segment && !request_is_of_client(req) && region_is_in_demand(d, name))
    fetch_regions(d, file, name, size);
  fetch_ahead(file, name, req);
  store_file_close(file);
}

/* The units are contiguous in the file, so one read gets them all. */
static int fetch_file(struct drive *d, struct cached_chunk *chunk, struct peer_request *req) {
  const struct chunk_info *info = &chunk->info;
  struct iovec iov[PEER_UNITS_MAX];
  uint64_t bytes = 0;
  int err = fetch_check(req, info->unit_count);
  if (err < 0) return err;
  for (unsigned i = 0; i < req->unit_count; i++) {
    uint32_t len = chunk_unit_len(info, req->chunk.unit_first + i);
    if (req->units[i].len < len) return ERR_INVALID;
    iov[i] = (struct iovec){req->units[i].data, len};
    bytes += len;
  }
  fetch_ahead(chunk->file->handle, &chunk->name, req);
  err = d->store->ops->file_read(chunk->file->handle, iov, req->unit_count,
                                 chunk_unit_at(info, req->chunk.unit_first));
  if (err < 0) return ERR_CORRUPT; /* a bad sector is a lost unit, not a lost drive */
  for (unsigned i = 0; i < req->unit_count; i++) {
    req->units[i].len = chunk_unit_len(info, req->chunk.unit_first + i);
    req->units[i].crc = info->crcs[req->chunk.unit_first + i];
  }
  atomic_fetch_add_explicit(&d->stats.bytes_read, bytes, memory_order_relaxed);
  return 0;
}

static int fetch_inline(struct drive *d, const struct inline_chunk *chunk,
                        struct peer_request *req) {
  int err = fetch_check(req, chunk->unit_count);
  if (err < 0) return err;
  size_t at = 0;
  for (unsigned i = 0; i < req->chunk.unit_first; i++) at += inline_unit_len(chunk, i);
  size_t from = at;
  for (unsigned i = 0; i < req->unit_count; i++) {
    struct peer_unit *u = &req->units[i];
    uint32_t len = inline_unit_len(chunk, (unsigned)req->chunk.unit_first + i);
    if (u->len < len) return ERR_INVALID;
    if (len) memcpy(u->data, chunk->bytes.data + at, len);
    u->len = len;
    u->crc = inline_unit_crc(chunk, (unsigned)req->chunk.unit_first + i);
    at += len;
  }
  atomic_fetch_add_explicit(&d->stats.bytes_read, at - from, memory_order_relaxed);
  return 0;
}

/* Returns 1 if it served the chunk from the index, or 0 with the chunk's file in *ret_name. */
static int fetch_lookup(struct drive *d, struct peer_request *req, struct chunk_name *ret_name) {
  struct store_txn *txn;
  struct inline_chunk chunk;
  int err = store_begin(d->store, false, &txn);
  if (err < 0) return drive_store_err(d, "reading the index", err);
  err = blob_get(txn, &req->chunk.data_id, req->slot, ret_name);
  if (err == ERR_NOT_FOUND) {
    err = inline_get(txn, &req->chunk.data_id, req->slot, &chunk);
    if (err == 0) err = fetch_inline(d, &chunk, req);
    if (err == 0) err = 1;
  }
  store_abort(txn);
  if (err == ERR_NOT_FOUND) return ERR_NO_CHUNK;
  return err == ERR_INVALID ? err : drive_store_err(d, "reading the index", err);
}

static int fetch_open(struct drive *d, const struct chunk_name *name,
                      struct cached_chunk **ret_chunk) {
  struct store_file *file;
  struct chunk_info info;
  int err = chunk_file_open(d->store, name, &file, &info);
  if (err == -EMFILE || err == -ENFILE || err == -ENOMEM) return err;
  if (err < 0) return ERR_NO_CHUNK; /* gone, or unreadable: an erasure */
  struct cached_chunk *chunk = chunk_cache_add(&d->cache, name, file, &info, drive_steady_ms(d));
  if (!chunk) return -ENOMEM;
  *ret_chunk = chunk;
  return 0;
}

/* Fills *name if the chunk lies outside the index. */
static int fetch_chunk(struct drive *d, struct peer_request *req, struct chunk_name *name) {
  struct cached_chunk *chunk =
      chunk_cache_get(&d->cache, &req->chunk.data_id, req->slot, drive_steady_ms(d));
  if (!chunk) {
    int err = fetch_lookup(d, req, name);
    if (err == 0) fetch_ahead_of_open(d, name, req);
    if (err == 0) err = fetch_open(d, name, &chunk);
    if (err != 0) return MIN(err, 0);
  }
  *name = chunk->name;
  int err = fetch_file(d, chunk, req);
  chunk_cache_put(&d->cache, chunk);
  return err;
}

/* A hint has no room for bytes. */
bool drive_is_hint(const struct peer_request *req) {
  return req->unit_count == 1 && req->units[0].len == 0 && req->chunk.units_after > 0;
}

static void fetch_hint(struct drive *d, struct peer_request *req) {
  struct chunk_name name = {0};
  if (d->store->rotates && fetch_lookup(d, req, &name) == 0) fetch_ahead_of_open(d, &name, req);
}

/* An open file outlives its name, but an entry of a segment turns into zeros under its reader. */
void drive_fetch(struct drive *d, struct peer_request *req, struct peer_reply *reply) {
  if (drive_is_hint(req)) {
    fetch_hint(d, req);
    return;
  }
  parts_note_read(d, req->key);
  for (unsigned tries = 0; tries < FETCH_TRIES_MAX; tries++) {
    struct chunk_name name = {0};
    reply->err = fetch_chunk(d, req, &name);
    if (!blob_has_left(d, &name)) return;
    chunk_cache_forget(&d->cache, &req->chunk.data_id, req->slot);
  }
  reply->err = ERR_NO_CHUNK;
}

static bool fetch_span(struct drive *d, const struct cached_chunk *chunk, struct peer_request *req,
                       span_taker take, void *arg) {
  const struct chunk_info *info = &chunk->info;
  if (!d->store->ops->file_fd || fetch_check(req, info->unit_count) < 0) return false;
  struct span span = {d->store->ops->file_fd(chunk->file->handle),
                      chunk_unit_at(info, req->chunk.unit_first), 0};
  for (unsigned i = 0; i < req->unit_count; i++) {
    if (req->units[i].len != chunk_unit_len(info, req->chunk.unit_first + i)) return false;
    req->units[i].crc = info->crcs[req->chunk.unit_first + i];
    span.len += req->units[i].len;
  }
  if (span.len == 0 || span.len > SPAN_BYTES_MAX || !take(arg, &span)) return false;
  drive_note_load(d, req);
  parts_note_read(d, req->key);
  atomic_fetch_add_explicit(&d->stats.bytes_read, span.len, memory_order_relaxed);
  return true;
}

bool drive_fetch_span(struct drive *d, struct peer_request *req, span_taker take, void *arg) {
  drive_visit_begin(d);
  struct cached_chunk *chunk = drive_failed(d) ? nullptr
                                               : chunk_cache_get(&d->cache, &req->chunk.data_id,
                                                                 req->slot, drive_steady_ms(d));
  bool served = chunk && fetch_span(d, chunk, req, take, arg);
  if (chunk) chunk_cache_put(&d->cache, chunk);
  drive_visit_end(d);
  return served;
}
