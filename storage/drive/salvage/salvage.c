/* salvage.c: see salvage.h. */
#include <inttypes.h>
#include <sys/stat.h>

#include "config/base/alloc.h"
#include "storage/drive/salvage/state.h"
#include "storage/drive/store/fd.h"

/* ---- the file ---- */

/* A bad sector reads as zeros. */
static int log_load(struct salvage *s) {
  char path[PATH_MAX];
  struct stat st;
  index_file_path(s->opt->path, WAL_NAME, path);
  s->log = calloc(1, WAL_BYTES_MAX);
  if (!s->log) return -ENOMEM;
  _cleanup_(fd_release) const int fd = open(path, O_RDONLY | O_CLOEXEC);
  s->log_damaged = fd < 0;
  if (fd < 0) return errno == ENOENT ? 0 : -errno;
  if (fstat(fd, &st) != 0) return -errno;
  s->log_bytes = DIV_UP(MIN((size_t)st.st_size, WAL_BYTES_MAX), WAL_BLOCK_BYTES) * WAL_BLOCK_BYTES;
  for (size_t at = 0; at < s->log_bytes; at += WAL_BLOCK_BYTES)
    if (pread(fd, s->log + at, WAL_BLOCK_BYTES, (off_t)at) != WAL_BLOCK_BYTES)
      s->log_damaged = true;
  return 0;
}

/* A link needs no space and keeps bad sectors too. wal_open gives the next log a new file. */
static int log_keep(const struct salvage *s) {
  char dir[PATH_MAX], name[64];
  index_file_path(s->opt->path, "", dir);
  snprintf(name, sizeof name, WAL_NAME ".damaged.%016" PRIx64, s->mark.salt);
  _cleanup_(fd_release) const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return -errno;
  const bool kept = linkat(fd, WAL_NAME, fd, name, 0) == 0 || errno == EEXIST || errno == ENOENT;
  return kept && fsync(fd) == 0 ? 0 : -errno;
}

/* ---- the replay ---- */

/* The drive deletes a flag right after its row. That proves the flag even if its record is lost. */
static void dropped_note(struct salvage *s, struct slice key) {
  struct slice v;
  if (s->dropped.len) {
    struct dropped_row *last = (void *)(s->dropped.data + s->dropped.len - sizeof *last);
    if (slice_eq(last->row_key, slice_of(key.data, key.len - 1))) last->chosen = true;
  }
  if (!row_key_is_valid(key) || store_get(s->txn, STORE_ROWS, key, &v) < 0) return;
  const struct dropped_row row = {.row_key = key, .bytes = xmemdup(v.data, v.len), .len = v.len};
  put_bytes(&s->dropped, slice_of(&row, sizeof row));
  if (s->dropped.failed) free(row.bytes);
}

static int record_replay(struct salvage *s, struct slice body) {
  struct wal_entry e;
  struct named_key named;
  int err;
  while ((err = wal_entry_next(&body, &e)) == 0) {
    if (named_key_decode(&e, &named)) put_bytes(&s->named, slice_of(&named, sizeof named));
    if (e.kind == WAL_DEL && e.table == STORE_UNDECIDED && s->lost_count)
      put_bytes(&s->flagged, slice_of(&e.key, sizeof e.key));
    if (e.kind == WAL_DEL && e.table == STORE_ROWS && s->lost_count) dropped_note(s, e.key);
    if (s->dropped.failed) return -ENOMEM;
    if (e.kind == WAL_DEL) err = store_forget(s->txn, e.table, e.key);
    if (e.kind == WAL_PUT) err = store_put(s->txn, e.table, e.key, e.value);
    if (err < 0) return err;
  }
  s->replayed_count++;
  return err == ERR_NOT_FOUND ? 0 : err;
}

static bool log_has_gap(struct slice log, struct wal_mark at) {
  struct slice body;
  if (at.offset > log.len) return true;
  while (wal_read(log, &at, &body)) continue;
  return wal_skip(log, &at);
}

static int log_replay(struct salvage *s) {
  const struct slice log = slice_of(s->log, s->log_bytes);
  struct wal_mark at = s->mark;
  struct slice body;
  uint64_t gap_count = 0; /* of the records that are missing behind the last sound one */
  s->ends_early = !s->log_damaged && !log_has_gap(log, at);
  s->corrected_count = wal_correct(s->log, s->log_bytes, &s->mark);
  for (;;) {
    const uint64_t number = at.number;
    if (wal_read(log, &at, &body)) {
      s->lost_count += gap_count;
      gap_count = 0;
      int err = record_replay(s, body);
      if (err < 0) return err;
    } else if (wal_skip(log, &at)) {
      gap_count += at.number - number;
    } else {
      break;
    }
  }
  int err = sys_load(&s->drive, s->txn);
  if (err < 0) return err;
  /* The serial counts records. Its upper half only jumps after a loss. */
  const uint64_t serial = s->drive.incarnation.serial, known = s->opt->serial_known;
  const uint64_t missing_count = known > serial ? MAX((uint32_t)(known - serial), 1u) : 0;
  if (s->lost_count || gap_count || missing_count || s->corrected_count || s->mark.offset > log.len)
    s->log_damaged = true;
  s->lost_count += MAX(missing_count, gap_count + wal_has_trace(log, &at));
  return 0;
}

/* ---- the transaction ---- */

static int salvage_commit(struct salvage *s) {
  struct drive *d = &s->drive;
  d->lost_serial = MAX(s->opt->serial_known, 1u);
  incarnation_note_loss(d);
  int err = incarnation_store(d);
  if (err == 0) err = batch_put_counters(d);
  if (err == 0) err = sys_put_u64(s->txn, SYS_VERIFIED, 1);
  if (err == 0) err = batch_del(d, STORE_SYS, SLICE_LIT(WAL_MARK_KEY));
  if (err == 0)
    err = batch_put(d, STORE_SYS, SLICE_LIT(SYS_SALVAGED), slice_of(s->report.data, s->report.len));
  if (err == 0 && s->log_damaged) err = log_keep(s);
  return err < 0 ? err : store_commit(TAKE(s->txn));
}

static int salvage_apply(struct salvage *s) {
  struct drive *d = &s->drive;
  struct slice mark;
  const bool logs = store_get(s->txn, STORE_SYS, SLICE_LIT(WAL_MARK_KEY), &mark) == 0;
  int err = logs ? wal_mark_decode(mark, &s->mark) : sys_load(d, s->txn);
  if (err == 0 && logs) err = log_load(s);
  if (err == 0 && logs) err = log_replay(s);
  if (err < 0) return err;
  if (!s->log_damaged && !s->tree.rebuilt) {
    s->tree.unsure = keys_verify(s->txn, true) == ERR_CORRUPT;
    if (!s->tree.unsure) return ERR_CORRUPT;
  }
  s->rows_before = d->counters.rows;
  d->batch.txn = s->txn;
  d->batch.counters = d->counters;
  d->batch.incarnation = d->incarnation;
  err = salvage_repair(s);
  if (err < 0) return err;
  salvage_report(s);
  if (s->named.failed || s->flagged.failed || s->lost.failed || s->report.failed) return -ENOMEM;
  return s->commits ? salvage_commit(s) : 0;
}

static void salvage_guarded(void *arg) {
  struct salvage *s = arg;
  s->err = store_begin(s->drive.store, true, &s->txn);
  if (s->err == 0) s->err = salvage_apply(s);
  store_abort(TAKE(s->txn));
}

static void salvage_free(struct salvage *s) {
  salvage_foreach(struct dropped_row, row, s->dropped) free(row->bytes);
  byte_writer_free(&s->named);
  byte_writer_free(&s->dropped);
  byte_writer_free(&s->flagged);
  byte_writer_free(&s->lost);
  byte_writer_free(&s->report);
  byte_writer_free(&s->tree.row_gaps);
  free(s->drive.canonical);
  free(s->drive.table);
  free(s->log);
  free(s);
}

int salvage_run(const struct drive_options *opt, bool shared, bool commits, char **ret_report) {
  struct drive_error why;
  struct salvage *s = xcalloc(1, sizeof *s);
  s->opt = opt;
  s->shared = shared;
  s->commits = commits;
  s->drive.wall_ms = opt->wall_ms;
  s->named.max = s->flagged.max = s->dropped.max = s->lost.max = SALVAGE_LIST_BYTES_MAX;
  s->report.max = s->tree.row_gaps.max = SALVAGE_REPORT_BYTES_MAX;
  const int lock_fd = drive_index_lock(opt, &why);
  int err = MIN(lock_fd, 0);
  if (err == 0) /* A preview of a tree costs a whole copy, so only an operator's choice gets one. */
    err = store_lmdb_salvage(opt->path, opt->index_map_bytes, commits || opt->irreplaceable,
                             &s->tree, &s->drive.store);
  if (err == 0) {
    struct store *store = s->drive.store;
    err = store->ops->guarded(store, salvage_guarded, s) < 0 ? ERR_CORRUPT : s->err;
    store->ops->close(store);
  }
  if (err == 0 && s->tree.rebuilt && commits) err = drive_index_keep(opt->path);
  if (err == 0 && s->tree.rebuilt && commits) err = store_lmdb_install(opt->path);
  if (s->tree.rebuilt) store_lmdb_compact_drop(opt->path);
  if (lock_fd >= 0) close(lock_fd);
  if (err == 0) *ret_report = (char *)TAKE(s->report.data);
  salvage_free(s);
  return err == ERR_NOT_FOUND || err == ERR_DRIVE_FAILED || err == STORE_DAMAGED ? ERR_CORRUPT
                                                                                 : err;
}
