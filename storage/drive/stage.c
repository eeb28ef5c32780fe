/* stage.c: serves STAGE and DROP, and seals staged chunk files (see chunk/stage_table.h).
 *
 * A file of its own would cost a short chunk more of a hard disk's time than its bytes do. Such a
 * chunk therefore stays in memory, and the seal copies it into a segment. If memory is short, it
 * waits in a file, which the seal unlinks before it is written.
 *
 * A hard disk would seek between the windows of long bodies that arrive side by side. The page
 * cache gathers each file's bytes, so that the file system places and writes them in long runs.
 * A body that has the disk to itself is written directly, which saves CPU time. */
#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "storage/drive/internal.h"
#include "storage/protocol/upload_key.h"

#define STAGE_CRCS_FIRST 64
/* Write-back starts after this much, so that the sync at the end finds little left to do. */
#define STAGE_FLUSH_BYTES (1u << 20)
#define STAGE_RUN_BYTES (8u << 20) /* the same on a hard disk */
#define DIRECT_BYTES_PER_MS_MIN 100000
#define DIRECT_GRACE_MS 100
/* A chunk that is not of a part leaves the memory early, because it often turns out to be long. */
#define STAGE_PLAIN_MEMORY_BYTES (1u << 20)

static_assert(SEGMENT_BLOCK_BYTES + APPENDER_CHUNK_BYTES_MAX <=
                  STAGE_CHUNK_BLOCKS_MAX * STAGE_BLOCK_BYTES,
              "every chunk for a segment can stay in memory");

/* ---- STAGE ---- */

/* The caller holds the new stage. */
static int stage_new(struct drive *d, const struct peer_request *req, struct stage **ret_stage) {
  struct stage *stage = calloc(1, sizeof *stage);
  if (!stage) return -ENOMEM;
  stage->name = (struct chunk_name){
      .data_id = req->chunk.data_id, .gen = d->store->ops->random(d->store), .index = req->slot};
  stage->info = (struct chunk_info){
      .data_id = req->chunk.data_id, .index = req->slot, .profile = req->chunk.profile};
  stage->busy = true;

  pthread_mutex_lock(&d->stages.mutex);
  int err = 0;
  if (stage_find(&d->stages, &req->chunk.data_id, req->slot))
    err = ERR_INVALID; /* held by another thread, or not at its first unit */
  else if (d->stages.count == STAGES_MAX)
    err = ERR_SLOW_DOWN;
  if (err == 0) {
    list_push_back(stage_bucket(&d->stages, &req->chunk.data_id), &stage->link);
    d->stages.count++;
  }
  pthread_mutex_unlock(&d->stages.mutex);
  if (err < 0) {
    free(stage);
    return err;
  }
  *ret_stage = stage;
  return 0;
}

static int stage_grow(struct stage *stage, unsigned more) {
  uint64_t need = stage->info.unit_count + more;
  if (need > CHUNK_UNITS_MAX) return ERR_TOO_LARGE;
  if (need <= stage->crc_cap) return 0;
  uint64_t cap = MAX(MAX(need, stage->crc_cap * 2), (uint64_t)STAGE_CRCS_FIRST);
  uint32_t *crcs = realloc(stage->info.crcs, (size_t)cap * sizeof *crcs);
  if (!crcs) return -ENOMEM;
  stage->info.crcs = crcs;
  stage->crc_cap = cap;
  return 0;
}

/* Units must arrive in order and match the encoder's CRCs. Only a chunk's last may be short. */
static int stage_check_units(const struct stage *stage, const struct peer_request *req,
                             uint64_t *ret_len) {
  const struct chunk_info *info = &stage->info;
  uint32_t unit_bytes = info->profile.unit_bytes;
  if (stage->state != STAGE_OPEN || req->chunk.unit_first != info->unit_count) return ERR_INVALID;
  if (info->len != info->unit_count * unit_bytes) return ERR_INVALID; /* a short one was the last */
  uint64_t len = 0;
  for (unsigned i = 0; i < req->unit_count; i++) {
    const struct peer_unit *u = &req->units[i];
    bool last = i + 1 == req->unit_count;
    if (u->len > unit_bytes || (u->len < unit_bytes && !last)) return ERR_INVALID;
    if (unit_crc(&info->data_id, info->index, req->chunk.unit_first + i, u->data, u->len) != u->crc)
      return ERR_CORRUPT;
    len += u->len;
  }
  *ret_len = len;
  return 0;
}

/* On a hard disk a run waits for the one before it. A quick sender would otherwise fill the memory,
 * and the seal would outlast its deadline. */
static int stage_write_back(struct drive *d, struct stage *stage) {
  const struct store_ops *ops = d->store->ops;
  const bool rotates = d->store->rotates;
  const uint64_t before = stage->flushed, written = CHUNK_HEADER_BYTES + stage->info.len;
  if (written - before < (rotates ? STAGE_RUN_BYTES : STAGE_FLUSH_BYTES)) return 0;
  ops->file_flush(stage->file, before, written - before);
  stage->flushed = written;
  if (!rotates || before == 0) return 0;
  int err = ops->file_drain(stage->file, 0, before);
  if (err < 0) return drive_store_err(d, "writing a chunk file", err);
  if (d->direct_writes) ops->file_evict(stage->file, 0, before);
  return 0;
}

static bool suits_segment(const struct drive *d, uint64_t chunk_len) {
  return d->store->rotates && !d->keeps_files && appender_accepts(d, chunk_len);
}

/* A hard disk is slow to take direct writes if it has other work, or no write cache. */
static bool suits_direct(struct drive *d, const struct stage *stage) {
  if (!d->direct_writes || !d->store->rotates) return d->direct_writes;
  return stage_count(&d->stages) == 1 &&
         stage->write_ms <= DIRECT_GRACE_MS + stage->info.len / DIRECT_BYTES_PER_MS_MIN;
}

/* A chunk that may yet move into a segment stays in the page cache, where the seal reads it. */
static void stage_choose_direct(struct drive *d, struct stage *stage) {
  if (stage->buffered || suits_segment(d, stage->info.len)) return;
  stage->buffered = !suits_direct(d, stage);
  if (stage->buffered || !stage->direct)
    d->store->ops->file_allow_direct(stage->file, !stage->buffered);
  stage->direct = !stage->buffered;
}

static void stage_remove_file(struct drive *d, struct stage *stage) {
  /* On failure, the next open sweeps it. */
  (void)d->store->ops->file_unlink(d->store, &stage->name);
  store_file_close(TAKE(stage->file));
}

/* Appends the request's units to the stage's file. The first call creates the file, and moves
 * the units that were in memory into it. */
static int stage_write(struct drive *d, struct stage *stage, const struct peer_request *req) {
  const struct store_ops *ops = d->store->ops;
  alignas(STORE_DIRECT_ALIGN) uint8_t header[CHUNK_HEADER_BYTES];
  struct iovec iov[1 + STAGE_CHUNK_BLOCKS_MAX + PEER_UNITS_MAX];
  unsigned count = 0;
  const uint64_t from = stage->file ? CHUNK_HEADER_BYTES + stage->info.len : 0;
  if (!stage->file) {
    int err = ops->file_create(d->store, &stage->name, &stage->file);
    if (err < 0) return drive_store_err(d, "creating a chunk file", err);
    chunk_header_encode(&stage->info, header);
    iov[count++] = (struct iovec){header, sizeof header};
    for (unsigned i = 0; i < stage->blocks.count; i++) iov[count++] = stage->blocks.iov[i];
  }
  for (unsigned i = 0; i < req->unit_count; i++)
    iov[count++] = (struct iovec){req->units[i].data, req->units[i].len};
  stage_choose_direct(d, stage);
  const uint64_t began_ms = d->now_ms();
  int err = ops->file_write(stage->file, iov, count, from);
  stage->write_ms += d->now_ms() - began_ms;
  if (err == 0) {
    stage_blocks_free(&stage->blocks, &d->stages.memory);
  } else if (from == 0) {
    stage_remove_file(d, stage); /* It lacks the units that are still in memory. */
  }
  return drive_store_err(d, "writing a chunk file", err);
}

static bool stage_keep_in_memory(struct drive *d, struct stage *stage,
                                 const struct peer_request *req, uint64_t len) {
  const uint64_t chunk_len = stage->info.len + len;
  if (stage->file || !suits_segment(d, chunk_len)) return false;
  if (space_of(&req->bucket) != SPACE_PARTS && chunk_len > STAGE_PLAIN_MEMORY_BYTES) return false;
  if (!stage_blocks_reserve(&stage->blocks, &d->stages.memory, chunk_len, d->now_ms()))
    return false;
  for (unsigned i = 0; i < req->unit_count; i++)
    stage_blocks_append(&stage->blocks, req->units[i].data, req->units[i].len);
  return true;
}

static int stage_append(struct drive *d, struct stage *stage, const struct peer_request *req) {
  struct chunk_info *info = &stage->info;
  uint64_t len = 0;
  int err = stage_check_units(stage, req, &len);
  if (err == 0) err = stage_grow(stage, req->unit_count);
  if (err == 0 && !stage_keep_in_memory(d, stage, req, len)) err = stage_write(d, stage, req);
  if (err < 0) return err;

  for (unsigned i = 0; i < req->unit_count; i++) info->crcs[info->unit_count++] = req->units[i].crc;
  info->len += len;
  atomic_fetch_add_explicit(&d->stats.bytes_written, len, memory_order_relaxed);
  stage_set_awaited(&d->stages, stage, suits_segment(d, stage->info.len));
  if (stage->awaited) d->stages.awaited_ms = d->now_ms();
  return stage->file ? stage_write_back(d, stage) : 0;
}

static bool stage_request_ok(const struct peer_request *req) {
  const struct profile *p = &req->chunk.profile;
  return req->unit_count > 0 && req->unit_count <= PEER_UNITS_MAX && p->k > 0 &&
         profile_n(p) <= MAP_SLOTS_MAX && profile_has_slot(p, req->slot) &&
         p->unit_bytes >= CHUNK_UNIT_BYTES_MIN && p->unit_bytes <= PEER_UNIT_BYTES_MAX &&
         !id128_is_zero(&req->chunk.data_id);
}

static int stage_units(struct drive *d, const struct peer_request *req) {
  if (!stage_request_ok(req)) return ERR_INVALID;
  if (drive_refuses_data(d, req->pool, false)) return ERR_NO_SPACE;
  struct stage *stage = stage_hold(&d->stages, &req->chunk.data_id, req->slot);
  if (!stage) {
    if (req->chunk.unit_first != 0) return ERR_INVALID;
    int err = stage_new(d, req, &stage);
    if (!stage) return err;
  }
  int err = stage_append(d, stage, req);
  /* A stage cannot continue after a failed write, and an empty file is useless. */
  if (err == ERR_NO_SPACE || err == ERR_DRIVE_FAILED || stage->info.unit_count == 0)
    stage_end(&d->stages, d->store, stage, true);
  else
    stage_release(&d->stages, d->store, stage);
  return err;
}

static int stage_drop(struct drive *d, const struct peer_request *req) {
  struct stage_table *t = &d->stages;
  pthread_mutex_lock(&t->mutex);
  struct stage *stage = stage_find(t, &req->chunk.data_id, req->slot);
  if (stage && stage->busy) {
    stage->dropped = true;
    stage = nullptr;
  }
  if (stage) stage->busy = true;
  pthread_mutex_unlock(&t->mutex);
  if (stage) stage_end(t, d->store, stage, true);
  return 0;
}

void drive_stage(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  *reply = (struct peer_reply){0};
  drive_note_load(d, req);
  if (drive_failed(d))
    reply->err = ERR_DRIVE_FAILED;
  else if (req->verb == PEER_STAGE)
    reply->err = stage_units(d, req);
  else
    reply->err = req->verb == PEER_DROP ? stage_drop(d, req) : ERR_INVALID;
}

/* ---- the seal ---- */

/* Checks that the staged units are exactly the row's chunk. A last unit of no bytes need not have
 * been sent. */
static int stage_complete(struct stage *stage, const struct row *row) {
  struct chunk_info *info = &stage->info;
  struct stripe_geometry g = row_geometry(row);
  unsigned index = info->index;
  if (!profile_eq(&info->profile, &row->profile)) return ERR_INVALID;
  if (info->unit_count + 1 == g.stripe_count && stripe_unit_len(&g, info->unit_count, index) == 0) {
    int err = stage_grow(stage, 1);
    if (err < 0) return err;
    info->crcs[info->unit_count] = unit_crc(&info->data_id, index, info->unit_count, nullptr, 0);
    info->unit_count++;
  }
  if (info->unit_count != g.stripe_count || info->len != stripe_chunk_len(&g, index))
    return ERR_NO_CHUNK;

  int err = chunk_info_digest(info, &info->digest);
  if (err < 0) return err;
  return row_takes_digest(row, index, &info->digest) ? 0 : ERR_CORRUPT;
}

static bool stage_move_to_segment(struct drive *d, struct stage *stage,
                                  const struct peer_request *req) {
  if (suits_segment(d, stage->info.len)) stage->entry = appender_write(d, &stage->info, req, stage);
  if (!stage->entry) return false;
  if (stage->file) stage_remove_file(d, stage);
  stage_blocks_free(&stage->blocks, &d->stages.memory);
  stage->state = STAGE_SEALED;
  return true;
}

static int stage_seal(struct drive *d, struct stage *stage, const struct peer_request *req,
                      const struct row *row) {
  int err = stage_complete(stage, row);
  stage_set_awaited(&d->stages, stage, false);
  if (err < 0 || stage_move_to_segment(d, stage, req)) return err;
  if (drive_failed(d)) return ERR_DRIVE_FAILED;
  if (!stage->file) err = stage_write(d, stage, req);
  if (err < 0) return err;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = CHUNK_TRAILER_BYTES_MAX};
  chunk_trailer_put(&w, &stage->info, &req->bucket, req->key);
  if (w.failed) return -ENOMEM;
  struct iovec iov = {w.data, w.len};
  uint64_t offset = CHUNK_HEADER_BYTES + stage->info.len;
  err = d->store->ops->file_write(stage->file, &iov, 1, offset);
  if (err == 0) err = d->store->ops->file_sync(stage->file);
  if (err < 0) return drive_store_err(d, "syncing a chunk file", err);
  if (d->store->rotates && d->direct_writes) d->store->ops->file_evict(stage->file, 0, 0);
  stage->state = STAGE_SEALED;
  return 0;
}

bool drive_needs_seal(const struct peer_request *req, struct id128 *ret_data_id) {
  struct row row;
  if (req->verb != PEER_ACCEPT && !(req->verb == PEER_REPAIR && req->repair.op == REPAIR_CHUNK))
    return false;
  if (req->unit_count > 0) return false;
  if (row_decode(req->row, &req->bucket, req->key, &row) < 0) return false; /* refused by apply */
  *ret_data_id = row.data_id;
  return row_has_data(&row);
}

int drive_seal(struct drive *d, const struct peer_request *req) {
  struct row row;
  if (drive_failed(d)) return ERR_DRIVE_FAILED;
  if (req->unit_count > 0) return 0;
  int err = row_decode(req->row, &req->bucket, req->key, &row);
  if (err < 0) return err;
  if (!row_has_data(&row)) return 0;
  struct stage *stage = stage_hold(&d->stages, &row.data_id, req->slot);
  if (!stage) return 0; /* the batch checks whether the chunk is already stored */
  if (stage->state != STAGE_SEALED) err = stage_seal(d, stage, req, &row);
  if (err < 0 && err != ERR_NO_CHUNK && err != -ENOMEM)
    stage_end(&d->stages, d->store, stage, true);
  else
    stage_release(&d->stages, d->store, stage);
  return err;
}

uint64_t drive_awaited_ms(const struct drive *d) {
  return d->stages.awaited ? d->stages.awaited_ms : 0;
}

/* ---- a chunk that comes with its ACCEPT ---- */

struct pending_entry *drive_append(struct drive *d, const struct peer_request *req) {
  uint32_t crcs[PEER_UNITS_MAX];
  struct row row;
  if (drive_failed(d) || !appender_accepts(d, 0) || drive_refuses_data(d, req->pool, false))
    return nullptr;
  if (row_decode(req->row, &req->bucket, req->key, &row) < 0 || !row_has_data(&row)) return nullptr;
  if (!profile_has_slot(&row.profile, req->slot) || inline_check(req, &row) < 0) return nullptr;
  const struct chunk_info info = carried_chunk_info(req, &row, crcs);
  return appender_write(d, &info, req, nullptr);
}
