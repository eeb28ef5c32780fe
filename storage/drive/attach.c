/* attach.c: opens a drive on a formatted store and loads its identity and counters.
 *
 * Before the drive serves any request, it increments its boot counter durably and sweeps the chunks
 * that no record names (blobs.c). */
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

/* An index has the second format from the moment at which it may bury tombstones. */
#define SYS_IDENTITY_FORMAT 1

static uint64_t wall_ms_system(void) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static uint64_t now_ms_system(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static struct slice identity_encode(const struct drive_identity *id, struct byte_writer *w) {
  put_u8(w, SYS_IDENTITY_FORMAT);
  put_id(w, &id->drive_id);
  put_id(w, &id->cluster_id);
  put_str16(w, slice_str(id->cluster_name));
  put_str16(w, slice_str(id->host_id));
  put_str16(w, slice_str(id->drive_name));
  put_u32(w, id->epoch);
  put_bytes(w, slice_of(id->map_digest, SHA256_LEN));
  put_bytes(w, slice_of(id->table_digest, SHA256_LEN));
  return slice_of(w->data, w->len);
}

static bool identity_text(struct byte_reader *r, char *out, size_t cap) {
  struct slice s = get_str16(r);
  if (r->failed || s.len >= cap) return false;
  if (s.len) memcpy(out, s.data, s.len);
  out[s.len] = 0;
  return true;
}

static int identity_decode(struct slice value, struct drive_identity *id) {
  struct byte_reader r = byte_reader_of(value);
  uint8_t format = get_u8(&r);
  if (format > LEVEL_NEWEST) return ERR_REFUSED;
  if (format == 0) return ERR_CORRUPT;
  id->drive_id = get_id(&r);
  id->cluster_id = get_id(&r);
  if (!identity_text(&r, id->cluster_name, sizeof id->cluster_name) ||
      !identity_text(&r, id->host_id, sizeof id->host_id) ||
      !identity_text(&r, id->drive_name, sizeof id->drive_name))
    return ERR_CORRUPT;
  id->epoch = get_u32(&r);
  struct slice map = get_bytes(&r, SHA256_LEN), table = get_bytes(&r, SHA256_LEN);
  if (r.failed || byte_reader_left(&r) != 0) return ERR_CORRUPT;
  memcpy(id->map_digest, map.data, SHA256_LEN);
  memcpy(id->table_digest, table.data, SHA256_LEN);
  return 0;
}

int drive_format_raise(struct drive *d, enum cluster_level format) {
  struct slice stored;
  if (store_get(d->batch.txn, STORE_SYS, slice_str(SYS_IDENTITY), &stored) == 0 && stored.len &&
      stored.data[0] >= format)
    return 0;
  struct byte_writer w = {.max = 8192};
  struct slice id = identity_encode(&d->identity, &w);
  if (!w.failed) w.data[0] = (uint8_t)format;
  int err = w.failed ? -ENOMEM : batch_put(d, STORE_SYS, slice_str(SYS_IDENTITY), id);
  byte_writer_free(&w);
  return err;
}

static int sys_put_u64(struct store_txn *txn, const char *name, uint64_t v) {
  uint8_t value[8];
  store_be64(value, v);
  return store_put(txn, STORE_SYS, slice_str(name), slice_of(value, sizeof value));
}

int drive_format_sys(struct store *store, const struct drive_identity *identity,
                     const char *canonical, struct slice table) {
  struct store_txn *txn;
  struct byte_writer w = {.max = 8192};
  struct slice id = identity_encode(identity, &w);
  int err = w.failed ? -ENOMEM : store_begin(store, true, &txn);
  if (err < 0) {
    byte_writer_free(&w);
    return err;
  }
  err = store_put(txn, STORE_SYS, slice_str(SYS_IDENTITY), id);
  if (err == 0) err = store_put(txn, STORE_SYS, slice_str(SYS_CANONICAL), slice_str(canonical));
  if (err == 0) err = store_put(txn, STORE_SYS, slice_str(SYS_TABLE), table);
  if (err == 0) err = sys_put_u64(txn, SYS_BOOT, 0);
  if (err == 0) err = sys_put_u64(txn, SYS_CLEAN, 1);
  if (err == 0 && identity->newcomer) err = life_format_lost(txn);
  byte_writer_free(&w);
  if (err == 0) return store_commit(txn);
  store_abort(txn);
  return err;
}

/* Copies a sys record and appends a NUL. */
static int sys_copy(struct store_txn *txn, const char *name, uint8_t **ret_data, size_t *ret_len) {
  struct slice v;
  int err = store_get(txn, STORE_SYS, slice_str(name), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
  uint8_t *copy = malloc(v.len + 1);
  if (!copy) return -ENOMEM;
  if (v.len) memcpy(copy, v.data, v.len);
  copy[v.len] = 0;
  *ret_data = copy;
  *ret_len = v.len;
  return 0;
}

static int sys_load(struct drive *d, struct store_txn *txn) {
  struct slice v;
  uint8_t *canonical = NULL;
  size_t canonical_len;
  int err = store_get(txn, STORE_SYS, slice_str(SYS_IDENTITY), &v);
  if (err == 0) err = identity_decode(v, &d->identity);
  if (err == 0) err = life_load(d, txn);
  if (err == 0) err = sys_copy(txn, SYS_CANONICAL, &canonical, &canonical_len);
  if (err < 0) return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
  d->canonical = (char *)canonical;
  err = sys_copy(txn, SYS_TABLE, &d->table, &d->table_len);
  if (err == 0) err = store_get(txn, STORE_SYS, slice_str(SYS_BOOT), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
  if (v.len != 8) return ERR_CORRUPT;
  d->identity.boot_counter = load_be64(v.data) + 1;
  d->identity.boot_nonce = d->store->ops->random(d->store) >> 1 | 1; /* fits JSON's integers */
  err = store_get(txn, STORE_SYS, slice_str(SYS_COUNTERS), &v);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  if (v.len != 24) return ERR_CORRUPT;
  d->counters.highest = (struct version){load_be64(v.data), load_be64(v.data + 8)};
  d->counters.rows = load_be64(v.data + 16);
  return 0;
}

struct attach_call {
  struct drive *d;
  bool trusted, checked;
  int err;
};

/* Only reads, because the caller has not yet confirmed that this is the expected drive. */
static void attach_load(void *arg) {
  struct attach_call *c = arg;
  struct store_txn *txn;
  c->err = store_begin(c->d->store, false, &txn);
  if (c->err < 0) return;
  c->err = sys_load(c->d, txn);
  store_abort(txn);
}

/* Removes orphaned files and increments the boot counter in one durable transaction. */
static void attach_run(void *arg) {
  struct attach_call *c = arg;
  struct drive *d = c->d;
  struct store_txn *txn;
  c->err = store_begin(d->store, true, &txn);
  if (c->err < 0) return;
  d->batch.txn = txn;
  d->batch.life = d->life;
  life_note_loss(d);
  c->err = blobs_sweep(d);
  if (c->err == 0) c->err = sys_put_u64(txn, SYS_BOOT, d->identity.boot_counter);
  if (c->err == 0) c->err = aliases_boot(d, txn);
  if (c->err == 0) c->err = sys_put_u64(txn, SYS_CLEAN, 0);
  if (c->err == 0) c->err = heal_recount(d, txn);
  if (c->err == 0 && c->trusted && d->batch.life.standing == STANDING_LOST && d->counters.rows)
    d->batch.life.standing = STANDING_VOTES;
  if (c->err == 0 && c->checked)
    c->err = scrub_start(d, SCRUB_RUNS | SCRUB_CHUNKS | SCRUB_HURRIES | SCRUB_OWED);
  if (c->err == 0) c->err = life_store(d);
  if (c->err < 0) {
    store_abort(TAKE(d->batch.txn));
    return;
  }
  d->batch.counters = d->counters;
  batch_note_counts(d);
  c->err = store_commit(TAKE(d->batch.txn));
  if (c->err < 0 && c->err != ERR_NO_SPACE && c->err != -ENOMEM)
    c->err = drive_fail(d, "committing to the index", c->err);
  if (c->err == 0) life_publish(d);
}

void drive_let_go(struct drive *d, const char *why) {
  if (!d->store) return;
  pthread_mutex_lock(&d->failure_mutex);
  if (!atomic_load(&d->failed)) snprintf(d->failure, sizeof d->failure, "%s", why);
  atomic_store(&d->failed, true);
  pthread_mutex_unlock(&d->failure_mutex);
  while (atomic_load(&d->visitors) > 0) sched_yield();
  stage_table_close(&d->stages, d->store);
  chunk_cache_close(&d->cache);
  heal_tallies_free(d);
  watch_end(d);
  d->store->ops->close(d->store);
  d->store = NULL;
}

static void drive_free(struct drive *d) {
  drive_let_go(d, "");
  pthread_mutex_destroy(&d->heal.mutex);
  pthread_mutex_destroy(&d->failure_mutex);
  byte_writer_free(&d->segment.owed);
  free(TAKE(d->segment.aligned));
  free(atomic_load(&d->alias_wish));
  free(d->presence);
  free(d->canonical);
  free(d->table);
  free(d);
}

int drive_attach(const struct drive_options *opt, struct store *store, struct drive **ret_drive,
                 struct drive_error *ret_error) {
  struct drive *d = calloc(1, sizeof *d);
  if (!d) {
    store->ops->close(store);
    return -ENOMEM;
  }
  d->store = store;
  d->lock_fd = -1;
  d->reserve_bytes = opt->reserve_bytes;
  d->inline_max_bytes = opt->inline_max_bytes;
  d->direct_writes = opt->direct_writes;
  d->trash_delay_ms = opt->trash_delay_ms;
  d->wall_ms = opt->wall_ms ? opt->wall_ms : wall_ms_system;
  d->now_ms = opt->now_ms ? opt->now_ms : now_ms_system;
  d->started_ms = d->now_ms();
  d->purge_after_ms = opt->purge_after_ms;
  d->round_ms = opt->round_ms;
  d->committed = opt->committed;
  d->committed_arg = opt->committed_arg;
  d->own_bandwidth = BANDWIDTH_UNSET;
  d->bandwidth = opt->bandwidth ? opt->bandwidth : &d->own_bandwidth;
  d->buckets_deleted = true;
  d->batch.unlinks.max = d->segment.undone.max = PEER_BODY_BYTES_MAX;
  d->segment.bytes_max = opt->segment_bytes ? opt->segment_bytes : SEGMENT_BYTES_MAX;
  pthread_mutex_init(&d->heal.mutex, NULL);
  pthread_mutex_init(&d->failure_mutex, NULL);
  stage_table_init(&d->stages);
  chunk_cache_init(&d->cache);
  list_init(&d->batch.taken);
  list_init(&d->batch.spent);
  struct attach_call call = {.d = d, .trusted = opt->trusted, .checked = opt->checked};
  int err = drive_guarded(d, attach_load, &call);
  if (err == 0) err = call.err;
  if (err == 0) (void)drive_doubt(d, (struct drive_serial){.number = opt->serial_known});
  if (err == 0 && opt->check) {
    err = opt->check(opt->check_arg, d);
    if (err < 0) {
      drive_free(d);
      return err;
    }
  }
  if (err == 0) err = drive_guarded(d, attach_run, &call);
  if (err == 0) err = call.err;
  if (err < 0) {
    const char *path = opt->path ? opt->path : "drive";
    if (drive_failed(d)) {
      err = ERR_DRIVE_FAILED;
      snprintf(ret_error->text, sizeof ret_error->text, "%s: its disk failed at the start: %s",
               path, drive_failure(d));
    } else {
      snprintf(ret_error->text, sizeof ret_error->text, "%s: the drive's index cannot be read: %s",
               path, err_words(err));
    }
    drive_free(d);
    return err;
  }
  drive_stats_sample(d);
  *ret_drive = d;
  return 0;
}

static void clean_run(void *arg) {
  struct drive *d = arg;
  struct store_txn *txn;
  if (store_begin(d->store, true, &txn) < 0) return;
  if (sys_put_u64(txn, SYS_CLEAN, 1) < 0) {
    store_abort(txn); /* a missing mark only means an unclean shutdown */
    return;
  }
  int err = store_commit(txn);
  if (err < 0 && err != ERR_NO_SPACE && err != -ENOMEM)
    (void)drive_fail(d, "committing to the index", err);
}

void drive_finish(struct drive *d) {
  if (d->finished || drive_failed(d)) return;
  d->finished = true;
  (void)drive_guarded(d, clean_run, d);
}

void drive_detach(struct drive *d) {
  drive_finish(d);
  drive_free(d);
}

const struct drive_identity *drive_identity_of(const struct drive *d) {
  return &d->identity;
}
const char *drive_canonical(const struct drive *d) {
  return d->canonical;
}
struct slice drive_table(const struct drive *d) {
  return slice_of(d->table, d->table_len);
}

void drive_stats_sample(struct drive *d) {
  struct store_space space;
  if (drive_failed(d) || d->store->ops->space(d->store, &space) < 0) return;
  d->stats.free_bytes = space.free_bytes;
  d->stats.total_bytes = space.total_bytes;
  d->stats.reserve_bytes = drive_reserve(d, &space);
  d->stats.lacks_inodes = space.lacks_inodes;
  d->stats.index_used_bytes = space.index_total_bytes - space.index_free_bytes;
  d->stats.index_limit_bytes = space.index_total_bytes;
  d->stats.index_full = drive_index_full(d);
}

void drive_stats_get(struct drive *d, struct drive_stats *ret) {
  atomic_fetch_add(&d->visitors, 1);
  const bool known = !drive_failed(d);
  *ret = (struct drive_stats){
      .rows = atomic_load_explicit(&d->stats.rows, memory_order_relaxed),
      .undecided = atomic_load_explicit(&d->stats.undecided, memory_order_relaxed),
      .heal_entries = atomic_load_explicit(&d->stats.heal_entries, memory_order_relaxed),
      .batches = atomic_load_explicit(&d->stats.batches, memory_order_relaxed),
      .batch_ops = atomic_load_explicit(&d->stats.batch_ops, memory_order_relaxed),
      .chunk_files_written =
          atomic_load_explicit(&d->stats.chunk_files_written, memory_order_relaxed),
      .bytes_written = atomic_load_explicit(&d->stats.bytes_written, memory_order_relaxed),
      .bytes_read = atomic_load_explicit(&d->stats.bytes_read, memory_order_relaxed),
      .orphans_swept = atomic_load_explicit(&d->stats.orphans_swept, memory_order_relaxed),
      .trash_waiting = atomic_load_explicit(&d->stats.trash_waiting, memory_order_relaxed),
      .stages_open = known ? stage_count(&d->stages) : 0,
      .healed = atomic_load_explicit(&d->stats.healed, memory_order_relaxed),
      .healed_bytes = atomic_load_explicit(&d->stats.healed_bytes, memory_order_relaxed),
      .purged = atomic_load_explicit(&d->stats.purged, memory_order_relaxed),
      .purge_entries = atomic_load_explicit(&d->stats.purge_entries, memory_order_relaxed),
  };
  if (known) {
    ret->index_used_bytes = d->stats.index_used_bytes;
    ret->index_limit_bytes = d->stats.index_limit_bytes;
    ret->index_full = d->stats.index_full;
    ret->free_bytes = d->stats.free_bytes;
    ret->total_bytes = d->stats.total_bytes;
    ret->reserve_bytes = d->stats.reserve_bytes;
    ret->full = d->stats.lacks_inodes || ret->free_bytes < ret->reserve_bytes;
  }
  atomic_fetch_sub(&d->visitors, 1);
}
