/* checkpoint.c: the thread that brings the records of the log into the tree.
 *
 * It takes a generation when that is full, when the drive has not written for a second, or when a
 * direct transaction waits. It writes the last version of each key, in the order of the keys.
 *
 * A checkpoint is several transactions of the tree, called *steps*, because LMDB keeps a
 * transaction's pages in memory, and because the log's next sync waits for all of them. Only the
 * last step moves the mark. Until then the frozen memtable hides the half-done tree from readers,
 * and a replay does so after a crash. */
#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#include "config/base/log.h"
#include "config/util/clock.h"
#include "storage/drive/store/logged_state.h"

#define IDLE_MS 1000u
#define IDLE_ROTATING_MS 3000u /* A hard disk can take over a second between batches of chunks. */
#define RETRY_MS 1000
#define STEP_ENTRIES_MAX 1024u /* half as many on a hard disk, where each may cost a seek */
#define STEP_BYTES_MAX (2u << 20)
#define SHORT_STEP_SHIFT 6
#define WHOLE 1000u

/* ---- generations ---- */

void generation_free(struct generation *g) {
  memtable_free(&g->memtable);
  free(g);
}

void generation_release(struct logged *l, struct generation *g) {
  if (!g) return;
  pthread_mutex_lock(&l->mutex);
  const bool last = --g->refs == 0;
  if (last && list_linked(&g->link)) list_remove(&g->link);
  pthread_mutex_unlock(&l->mutex);
  if (last) generation_free(g);
}

/* Returns how full the active generation is. Two full ones leave room in the ring for a record. */
static uint64_t active_fill(const struct logged *l) {
  if (!l->active) return 0;
  const uint64_t ring_bytes = (uint64_t)l->wal.capacity * (RECORD_PART - 1) / RECORD_PART / 2;
  return MAX(l->active->ring_bytes * WHOLE / MAX(ring_bytes, 1u),
             l->active->memtable.bytes * WHOLE / GENERATION_MEMORY_BYTES);
}

static void active_freeze(struct logged *l) {
  l->frozen = TAKE(l->active);
  l->progress = 0;
  l->era++;
  pthread_cond_signal(&l->due);
}

/* ---- the writer's side ---- */

/* A writer that outruns the disk waits for one step at a time, not for a whole checkpoint. */
int checkpoint_pace(struct logged *l) {
  while (l->failure == 0 && l->frozen && 2 * active_fill(l) > WHOLE + l->progress) {
    if (l->refusal == ERR_NO_SPACE && *l->options.tree_sparse)
      return 0; /* until the ring is full */
    if (l->refusal < 0) return l->refusal;
    pthread_cond_wait(&l->progressed, &l->mutex);
  }
  if (l->failure == 0 && !l->frozen && active_fill(l) >= WHOLE) active_freeze(l);
  return l->failure;
}

int checkpoint_all(struct logged *l) {
  while (l->failure == 0 && (l->frozen || l->active)) {
    if (l->refusal < 0) return l->refusal;
    if (!l->frozen) active_freeze(l);
    pthread_cond_wait(&l->progressed, &l->mutex);
  }
  return l->failure;
}

void checkpoint_note_end(struct logged *l, bool wrote) {
  l->writing = false;
  if (!wrote) return;
  if (l->idle_at_ms == 0) pthread_cond_signal(&l->due);
  l->idle_at_ms = monotonic_ms() + (l->options.front->rotates ? IDLE_ROTATING_MS : IDLE_MS);
}

/* ---- one checkpoint ---- */

struct checkpoint {
  struct logged *logged;
  const struct generation *generation;
  unsigned table;
  const struct memtable_node *node; /* the next to write; NULL: the first of `table` */
  size_t nodes_done;
  unsigned step_shift; /* shortens the steps, so that a nearly full disk takes them */
  int err;
};

int mark_put(struct store_txn *tree, const struct wal_mark *mark) {
  uint8_t value[WAL_MARK_BYTES];
  return store_put(tree, STORE_SYS, SLICE_LIT(WAL_MARK_KEY), wal_mark_encode(mark, value));
}

/* New keys below `end` lie next to the last one that was written, and so share its pages. */
struct key_gap {
  uint8_t end[STORE_KEY_BYTES_MAX];
  size_t len;
  bool endless;
};

/* Returns whether the key lies in the gap. If not, the gap becomes the one that follows the key. */
static bool gap_advance(struct key_gap *gap, struct store_txn *txn, unsigned table,
                        struct slice key) {
  struct store_cursor *cursor;
  struct slice next, value;
  if (gap->endless || slice_cmp(key, slice_of(gap->end, gap->len)) < 0) return true;
  if (store_cursor_open(txn, table, &cursor) < 0) return false;
  const int err = store_cursor_seek(cursor, key, &next, &value);
  gap->endless = err == ERR_NOT_FOUND;
  gap->len = err == 0 ? MIN(next.len, sizeof gap->end) : 0;
  if (gap->len) memcpy(gap->end, next.data, gap->len);
  store_cursor_close(cursor);
  return false;
}

/* Each step costs a hard disk four long seeks, so a run of new keys counts only by its bytes. */
static int step_fill(struct checkpoint *c, struct store_txn *txn) {
  const struct generation *g = c->generation;
  const uint64_t number = g->end.number - 1;
  size_t entries = 0, bytes = 0;
  const bool joins_runs = c->logged->options.front->rotates && !c->step_shift;
  const size_t entries_max = STEP_ENTRIES_MAX >> (joins_runs ? 1 : c->step_shift);
  for (; c->table < STORE_TABLE_COUNT; c->table++) {
    struct key_gap gap = {0};
    if (!c->node) c->node = memtable_seek(&g->memtable, c->table, SLICE_LIT(""), number);
    for (; c->node; c->node = memtable_next(c->node, number), c->nodes_done++) {
      if (entries >= entries_max || bytes >= STEP_BYTES_MAX >> c->step_shift) return 0;
      struct slice key = memtable_key(c->node), value = {0};
      const bool in_run = joins_runs && gap_advance(&gap, txn, c->table, key);
      int err = memtable_value(c->node, number, &value) ? store_put(txn, c->table, key, value)
                                                        : store_del(txn, c->table, key);
      if (err < 0 && err != ERR_NOT_FOUND) return err;
      entries += err == 0 && !in_run;
      bytes += value.len + (in_run ? key.len : 0);
    }
  }
  return mark_put(txn, &g->end);
}

static int step_run(struct checkpoint *c) {
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  int err = store_begin(c->logged->options.tree, true, &txn);
  if (err == 0) err = step_fill(c, txn);
  return err < 0 ? err : store_commit(TAKE(txn));
}

/* The values come from the file, which the disk or another program may have changed since. */
static bool records_are_sound(const struct generation *g) {
  struct slice body;
  for (struct wal_mark at = g->first; at.number < g->end.number;)
    if (!wal_read(g->log, &at, &body)) return false;
  return true;
}

static void checkpoint_run(void *arg) {
  struct checkpoint *c = arg;
  struct logged *l = c->logged;
  c->err = records_are_sound(c->generation) ? 0 : -EUCLEAN;
  for (bool stopping = false; c->err == 0 && c->table < STORE_TABLE_COUNT && !stopping;) {
    c->err = step_run(c);
    pthread_mutex_lock(&l->mutex);
    l->progress = (unsigned)(c->nodes_done * WHOLE / (c->generation->memtable.node_count + 1));
    if (c->err == 0) l->refusal = 0;
    stopping = l->stopping || l->failure < 0;
    pthread_cond_signal(&l->progressed);
    pthread_mutex_unlock(&l->mutex);
  }
}

/* The caller holds the mutex, which this call gives up meanwhile. */
static void checkpoint_frozen(struct logged *l) {
  struct store *tree = l->options.tree;
  struct checkpoint c = {.logged = l, .generation = l->frozen};
  struct generation *done = nullptr;
  if (l->refusal < 0) c.step_shift = SHORT_STEP_SHIFT;
  pthread_mutex_unlock(&l->mutex);
  int err = tree->ops->guarded(tree, checkpoint_run, &c);
  if (err == 0) err = c.err;
  if (err < 0) log_warn("drive", "a checkpoint of an index has failed: %s", err_words(err));
  pthread_mutex_lock(&l->mutex);
  if (err == ERR_NO_SPACE || err == -ENOMEM) {
    l->refusal = err;
  } else if (err < 0) { /* From a transaction's begin, a full disk would pass for a mere refusal. */
    l->failure = err == -ENOSPC || err == -EDQUOT ? -EIO : err;
  } else if (c.table == STORE_TABLE_COUNT) {
    done = TAKE(l->frozen);
    l->era++;
    l->pending_bytes -= done->body_bytes;
  }
  pthread_mutex_unlock(&l->mutex);
  generation_release(l, done);
  pthread_mutex_lock(&l->mutex);
  pthread_cond_signal(&l->progressed);
}

/* ---- the thread ---- */

static void thread_wait(struct logged *l, uint64_t until_ms) {
  const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000),
                                 .tv_nsec = (long)(until_ms % 1000) * 1000000};
  pthread_cond_timedwait(&l->due, &l->mutex, &until);
}

static void thread_idle(struct logged *l) {
  const uint64_t now = monotonic_ms();
  if (l->writing || now < l->idle_at_ms) {
    thread_wait(l, MAX(l->idle_at_ms, now + IDLE_MS / 10));
  } else if (l->active) {
    active_freeze(l);
  } else {
    (void)madvise(l->record, RECORD_BYTES_MAX, MADV_DONTNEED);
    (void)madvise((void *)(uintptr_t)l->wal.map, WAL_BYTES_MAX, MADV_DONTNEED);
    l->idle_at_ms = 0;
    pthread_mutex_unlock(&l->mutex);
    malloc_trim(0); /* the pages of long values, which LMDB has freed */
    pthread_mutex_lock(&l->mutex);
  }
}

static void *thread_main(void *arg) {
  struct logged *l = arg;
  pthread_mutex_lock(&l->mutex);
  while (!l->stopping && l->failure == 0) {
    if (l->frozen) {
      checkpoint_frozen(l);
      if (l->refusal < 0 && !l->stopping) thread_wait(l, monotonic_ms() + RETRY_MS);
    } else if (l->idle_at_ms) {
      thread_idle(l);
    } else {
      pthread_cond_wait(&l->due, &l->mutex);
    }
  }
  pthread_mutex_unlock(&l->mutex);
  return nullptr;
}

/* If another allocator is loaded, glibc sets its own up in the first trim, and without a lock. */
static void trim_first(void) {
  malloc_trim(0);
}

/* Only the main thread handles stop signals. The signals of faults must stay unblocked. */
int checkpoint_start(struct logged *l) {
  static const int own[] = {SIGBUS, SIGSEGV, SIGFPE, SIGILL, SIGABRT};
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  sigset_t set, old;
  if (l->has_thread) return 0;
  pthread_once(&once, trim_first);
  l->idle_at_ms = monotonic_ms() + IDLE_MS;
  sigfillset(&set);
  for (size_t i = 0; i < ARRAY_LEN(own); i++) sigdelset(&set, own[i]);
  pthread_sigmask(SIG_BLOCK, &set, &old);
  l->has_thread = pthread_create(&l->thread, nullptr, thread_main, l) == 0;
  pthread_sigmask(SIG_SETMASK, &old, nullptr);
  return l->has_thread ? 0 : -ENOMEM;
}

void checkpoint_stop(struct logged *l) {
  if (!l->has_thread) return;
  pthread_mutex_lock(&l->mutex);
  l->stopping = true;
  pthread_cond_signal(&l->due);
  pthread_mutex_unlock(&l->mutex);
  pthread_join(l->thread, nullptr);
}
