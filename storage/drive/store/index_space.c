/* index_space.c: see index_space.h.
 *
 * LMDB's free list maps the number of a transaction to the pages that it has freed. A trim holds
 * the write lock, and punches only the pages that the next transaction may overwrite. No reader and
 * neither meta page refers to them, so a trim needs no sync and is safe at any crash. */
#include "storage/drive/store/index_space.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "config/util/clock.h"

#define AHEAD_BYTES_MAX (64ull << 20)
#define AHEAD_PIECE_BYTES (256u << 10)
#define AHEAD_RETRY_COMMITS 64
#define AHEAD_FREE_PART 16 /* One allocation takes about this part of the free space at most. */
#define SPARSE_BYTES_MIN (1u << 20) /* LMDB itself leaves a few pages unwritten. */
#define COMMIT_BASE_PAGES 64ull     /* the upper levels and the list of free pages */
#define WORKING_PART 8              /* of ahead_bytes: free pages that commits keep reusing */
#define WORKING_FREE_PART 256       /* of all free pages, since a trim reads their whole list */
#define TRIM_MS_MAX 100
/* A trim relies on LMDB's internals. These are the versions of Debian 12 and 13. */
#define TRIM_LMDB_OLDEST MDB_VERINT(0, 9, 24)
#define TRIM_LMDB_NEWEST MDB_VERINT(0, 9, 31)
/* LMDB may go through all free pages for each long value, which takes some 25 us for this much. */
#define LOOSE_BYTES (64ull << 20)
/* An index is trimmed once its spare pages exceed this part of the room above the reserve. */
#define TRIM_ROOM_PART 4

static uint64_t left_of(uint64_t bytes, uint64_t taken_bytes) {
  return bytes - MIN(taken_bytes, bytes);
}

static uint64_t disk_free_bytes(int fd) {
  struct statvfs fs;
  return fstatvfs(fd, &fs) == 0 ? (uint64_t)fs.f_bavail * fs.f_frsize : 0;
}

static uint64_t file_block_bytes(int fd) {
  struct stat st;
  return fstat(fd, &st) == 0 ? (uint64_t)st.st_blocks * 512 : 0;
}

/* btrfs frees an extent only as a whole, and no file system frees a part of a block. */
static bool holes_free_pages(int fd, uint32_t page_bytes) {
  struct statfs fs;
  return fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC &&
         (uint64_t)fs.f_bsize <= page_bytes;
}

static bool lmdb_is_tested(void) {
  int major = 0, minor = 0, patch = 0;
  (void)mdb_version(&major, &minor, &patch);
  const int version = MDB_VERINT(major, minor, patch);
  return version >= TRIM_LMDB_OLDEST && version <= TRIM_LMDB_NEWEST;
}

static bool file_is_sparse(int fd) {
  const off_t size = lseek(fd, 0, SEEK_END);
  uint64_t hole_bytes = 0;
  for (off_t at = 0; hole_bytes < SPARSE_BYTES_MIN;) {
    const off_t hole = lseek(fd, at, SEEK_HOLE);
    if (hole < 0 || hole >= size) return false;
    at = lseek(fd, hole, SEEK_DATA);
    if (at <= hole) at = size;
    hole_bytes += (uint64_t)(at - hole);
  }
  return true;
}

/* ---- allocating ahead ---- */

static void ahead_measure(struct index_blocks *b) {
  MDB_envinfo info;
  if (mdb_env_info(b->env, &info) != 0) return;
  const uint64_t end = ((uint64_t)info.me_last_pgno + 1) * b->page_bytes;
  b->file_bytes = end;
  b->map_left = info.me_mapsize - MIN(end, (uint64_t)info.me_mapsize);
  b->ahead_left = b->allocated_bytes - MIN(end, b->allocated_bytes);
}

/* Returns false if the disk is full, but true if the file system cannot preallocate. */
static bool range_allocate(int fd, uint64_t from, uint64_t bytes) {
  return fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)from, (off_t)bytes) == 0 ||
         (errno != ENOSPC && errno != EDQUOT);
}

/* On a nearly full disk, a sparse file takes back what it has released for a commit, before another
 * program does. Beyond that it leaves half of the space, which other indexes may need. */
static uint64_t ahead_wanted(const struct index_blocks *b) {
  const uint64_t free_bytes = disk_free_bytes(b->fd), available = free_bytes + b->ahead_left;
  if (b->sparse && available < b->ahead_bytes)
    return MIN(MAX(b->released_bytes, available / 2), MIN(available, b->ahead_bytes / 2));
  return MIN(b->ahead_bytes / 2 + free_bytes / AHEAD_FREE_PART, b->ahead_bytes);
}

/* XFS wants free space for a whole range, even for the blocks that the file has already. A refused
 * range is therefore allocated in pieces, as far as the space goes. */
static void ahead_allocate(struct index_blocks *b) {
  const uint64_t wanted = ahead_wanted(b), end = b->file_bytes, map_left = b->map_left;
  const uint64_t to = end + MIN(wanted, map_left);
  uint64_t at = range_allocate(b->fd, end, to - end) ? to : end;
  while (at < to && range_allocate(b->fd, at, AHEAD_PIECE_BYTES)) at += AHEAD_PIECE_BYTES;
  if (at < to) b->ahead_wait = AHEAD_RETRY_COMMITS;
  b->allocated_bytes = MAX(b->allocated_bytes, at);
  b->released_bytes = 0;
  ahead_measure(b);
}

/* The sync makes the file system count the blocks as free. */
static int ahead_release(struct index_blocks *b) {
  const uint64_t had_bytes = file_block_bytes(b->fd);
  const off_t size = lseek(b->fd, 0, SEEK_END);
  if (size < 0 || ftruncate(b->fd, size) != 0) return 0;
  b->released_bytes = left_of(had_bytes, file_block_bytes(b->fd));
  b->allocated_bytes = 0;
  b->ahead_left = 0;
  b->ahead_wait = 0;
  return fsync(b->fd) == 0 ? 0 : -EIO;
}

void index_blocks_open(struct index_blocks *b, MDB_env *env, struct pages *pages,
                       uint64_t limit_bytes) {
  MDB_stat stat = {0};
  (void)mdb_env_stat(env, &stat); /* These two fail only for a null pointer. */
  (void)mdb_env_get_fd(env, &b->fd);
  b->env = env;
  b->pages = pages;
  b->page_bytes = stat.ms_psize;
  b->ahead_bytes = MIN(AHEAD_BYTES_MAX, limit_bytes / 4);
  const bool holes_free = holes_free_pages(b->fd, b->page_bytes);
  b->can_trim = holes_free && lmdb_is_tested();
  b->sparse = holes_free && file_is_sparse(b->fd);
  ahead_measure(b);
  if (b->sparse) {
    (void)ahead_release(b); /* Its count of blocks does not tell what lies ahead. */
  } else {
    (void)range_allocate(b->fd, 0, b->file_bytes); /* fills the few holes that it may have */
    b->allocated_bytes = file_block_bytes(b->fd);
  }
  ahead_allocate(b);
}

static int sparse_before_commit(struct index_blocks *b, uint64_t need) {
  const uint64_t free_bytes = disk_free_bytes(b->fd);
  if (free_bytes >= 2 * need) return 0;
  if (free_bytes + b->ahead_left < need) return ERR_NO_SPACE;
  int err = b->ahead_left ? ahead_release(b) : 0;
  return err == 0 && disk_free_bytes(b->fd) < need ? ERR_NO_SPACE : err;
}

/* Commits stop before the last blocks, which the drive's next start needs. Only half of the free
 * pages count, because LMDB cannot reuse the latest ones yet. */
int index_space_before_commit(struct index_space *s, uint64_t write_bytes) {
  struct index_blocks *b = &s->blocks;
  const uint64_t base = COMMIT_BASE_PAGES * b->page_bytes;
  const uint64_t need = base + MIN(write_bytes, b->ahead_bytes / 4);
  if (b->sparse) return sparse_before_commit(b, need);
  if (b->ahead_left >= need || (!b->has_committed && write_bytes <= base)) return 0;
  const uint64_t reusable = left_of(b->file_bytes, s->used_bytes + s->written_bytes + base) / 2;
  return b->ahead_left + reusable + disk_free_bytes(b->fd) < need ? ERR_NO_SPACE : 0;
}

/* LMDB reports a short write as EIO, and errno is then 0. It writes the meta page last, and begins
 * no transaction after a failure there. Any earlier failure has changed only free pages.
 * Its ENOSPC may come from a write or from the sync. Linux reports a failed writeback once to each
 * open file, so the witness still gets the error that LMDB's sync has consumed. */
bool index_blocks_were_taken(const struct index_blocks *b, int witness_fd, int rc,
                             int commit_errno) {
  MDB_txn *probe;
  if (rc != ENOSPC && (rc != EIO || commit_errno != 0)) return false;
  if (disk_free_bytes(b->fd) >= b->ahead_bytes / 4) return false;
  if (fdatasync(witness_fd) != 0) return false;
  if (mdb_txn_begin(b->env, nullptr, 0, &probe) != 0) return false;
  mdb_txn_abort(probe);
  return true;
}

bool index_blocks_after_commit(struct index_blocks *b) {
  b->has_committed = true;
  ahead_measure(b);
  if (b->ahead_left >= b->ahead_bytes / 2 || (b->ahead_wait > 0 && b->ahead_wait-- > 1))
    return b->sparse;
  ahead_allocate(b);
  return true;
}

/* Returns how much of the disk's free space stands in for blocks that are not allocated ahead. */
static uint64_t index_blocks_lent(const struct index_blocks *b) {
  const uint64_t least = b->ahead_bytes / 2, left = b->ahead_left;
  return b->sparse ? least - MIN(left, least) : 0;
}

/* Returns the bytes of the free pages that have blocks, beyond those that a busy index needs. */
static uint64_t index_blocks_spare(const struct index_blocks *b, uint64_t used_bytes) {
  const uint64_t end = b->file_bytes, ahead = b->ahead_left, blocks = file_block_bytes(b->fd);
  const uint64_t backed = b->sparse ? MIN(end, blocks - MIN(ahead, blocks)) : end;
  const uint64_t needed =
      used_bytes + b->ahead_bytes / WORKING_PART + (end - MIN(used_bytes, end)) / WORKING_FREE_PART;
  return backed - MIN(needed, backed);
}

/* ---- trimming ---- */

struct page_set {
  uint64_t *words;
  size_t count; /* of the file's pages */
};

/* Returns the first page from `page` on that is in the set, or that is not; or the count. */
static size_t page_set_seek(const struct page_set *set, size_t page, bool member) {
  for (; page < set->count; page = (page / 64 + 1) * 64) {
    const uint64_t word = (member ? set->words[page / 64] : ~set->words[page / 64]) >> page % 64;
    if (word) return MIN(page + (size_t)__builtin_ctzll(word), set->count);
  }
  return set->count;
}

/* A list is a count and so many pages, the highest first. Returns false if it is damaged. */
static bool page_set_add(struct page_set *set, struct slice list) {
  const size_t room = list.len / sizeof(size_t);
  if (room == 0 || page_load_u64(list.data) >= room) return false;
  for (size_t i = 1, above = set->count; i <= page_load_u64(list.data); i++) {
    const size_t page = page_load_u64(list.data + i * sizeof page);
    if (page < PAGE_FIRST || page >= above) return false;
    set->words[page / 64] |= 1ull << page % 64;
    above = page;
  }
  return true;
}

static bool free_pages_read(const struct pages_snapshot *snapshot, size_t oldest,
                            struct page_set *set) {
  struct pages_cursor cursor = {snapshot, PAGES_FREE_LIST};
  struct slice k, v;
  int err;
  while ((err = pages_next(&cursor, &k, &v)) == 0)
    if (k.len != sizeof oldest || (page_load_u64(k.data) < oldest && !page_set_add(set, v))) break;
  return err == ERR_NOT_FOUND;
}

/* LMDB shows its readers only as text: a process, a thread, and a snapshot's number or "-". Returns
 * -1 for an unknown line, which might stand for a reader. */
static int reader_note(const char *line, void *arg) {
  size_t *oldest = arg;
  char number[21];
  int len = 0;
  if (strcmp(line, "(no active readers)\n") == 0) return 0;
  if (strcmp(line, "    pid     thread     txnid\n") == 0) return 0;
  if (sscanf(line, " %*[0-9]%*[ ]%*[0-9a-f] %20s %n", number, &len) != 1 || line[len]) return -1;
  if (strcmp(number, "-") == 0) return 0;
  if (number[strspn(number, "0123456789")]) return -1;
  *oldest = MIN(*oldest, (size_t)strtoull(number, nullptr, 10));
  return 0;
}

/* Returns true if it has reached the end of the file. */
static bool pages_punch(struct index_blocks *b, const struct page_set *set) {
  const uint64_t until_ms = monotonic_ms() + TRIM_MS_MAX;
  do {
    const size_t first = page_set_seek(set, b->trim_page, true);
    const off_t data = lseek(b->fd, (off_t)(first * b->page_bytes), SEEK_DATA);
    if (first == set->count || data < 0) return true;
    b->trim_page = page_set_seek(set, first, false);
    const off_t end = (off_t)(b->trim_page * b->page_bytes);
    if (data >= end) continue;
    if (fallocate(b->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, data, end - data) == 0)
      b->sparse = true;
    else if (errno == EOPNOTSUPP)
      b->can_trim = false;
  } while (b->can_trim && monotonic_ms() < until_ms);
  return false;
}

static void trim_locked(struct index_blocks *b, size_t last_txn) {
  MDB_envinfo info;
  struct pages_snapshot snapshot;
  size_t oldest = last_txn;
  pages_snapshot(b->pages, &snapshot);
  if (mdb_env_info(b->env, &info) != 0 || info.me_last_txnid != last_txn) return;
  if (snapshot.txn != last_txn) return;
  if (mdb_reader_list(b->env, reader_note, &oldest) < 0) b->can_trim = false;
  if (!b->can_trim || oldest == b->trimmed_txn) return;
  struct page_set set = {calloc(info.me_last_pgno / 64 + 1, 8), info.me_last_pgno + 1};
  if (b->trim_page == 0) b->trim_txn = oldest;
  if (set.words && free_pages_read(&snapshot, oldest, &set) && pages_punch(b, &set)) {
    b->trim_page = 0;
    b->trimmed_txn = b->trim_txn;
  }
  free(set.words);
}

void index_blocks_trim(struct index_blocks *b) {
  MDB_txn *lock;
  if (mdb_txn_begin(b->env, nullptr, 0, &lock) != 0) return;
  trim_locked(b, mdb_txn_id(lock) - 1);
  mdb_txn_abort(lock);
}

/* ---- room ---- */

/* The drive's reserve does not protect another file system. That one is full once the index could
 * not allocate ahead twice, and what it has allocated then serves the deletes. */
static uint64_t disk_reserve(const struct index_space *s) {
  return s->disk_apart ? 2 * s->blocks.ahead_bytes : s->reserve_bytes;
}

void index_space_sample(struct index_space *s, const struct store_files *files,
                        const struct store_space *chunks, uint64_t used_bytes) {
  bool apart = false;
  s->disk_free_bytes = store_files_free_beside(files, chunks, s->blocks.fd, &apart);
  s->disk_apart = apart;
  s->spare_bytes = index_blocks_spare(&s->blocks, used_bytes);
  s->written_bytes = 0;
  s->used_bytes = used_bytes;
}

/* Trims and preallocations move the free space around the reserve. Without the hysteresis, a drive
 * that has just refused objects would be reported ready, with room for a few more. */
static bool disk_note_full(struct index_space *s, uint64_t free_bytes) {
  const bool was_full = s->disk_full;
  const uint64_t margin = was_full ? s->blocks.ahead_bytes / 2 : 0;
  const bool full = s->disk_apart && free_bytes < disk_reserve(s) + margin;
  if (full != was_full) s->disk_full = full;
  return full;
}

void index_space_report(struct index_space *s, uint64_t pending_bytes, struct store_space *space) {
  const uint64_t growth = s->written_bytes + pending_bytes, used = s->used_bytes;
  const uint64_t limit = s->limit_bytes, left = left_of(limit, used + growth);
  const bool can_grow = s->blocks.ahead_left + s->disk_free_bytes >= s->blocks.ahead_bytes / 4;
  /* A long value may find no run of free pages, so they count only while the file can grow. */
  const uint64_t untrimmed = can_grow && !s->blocks.can_trim ? left_of(s->spare_bytes, growth) : 0;
  const bool disk_full = disk_note_full(s, s->disk_free_bytes + untrimmed);
  if (!s->disk_apart) {
    space->free_bytes = left_of(space->free_bytes, index_blocks_lent(&s->blocks));
    space->index_untrimmed_bytes = untrimmed;
  }
  space->index_free_bytes = disk_full ? 0 : left;
  space->index_total_bytes = disk_full ? limit - left : limit;
  space->index_takes_records = can_grow && used + growth < limit + limit / 4;
  space->index_loose = s->blocks.file_bytes > used + MIN(LOOSE_BYTES, limit / 4);
}

/* Free pages do not count, because a long value may find no run of them. Nor does the last eighth
 * of the limit: records overstate what they will take, and would call an index full too early. */
uint64_t index_space_room(const struct index_space *s) {
  const uint64_t in_map = s->blocks.map_left;
  uint64_t on_disk = s->blocks.ahead_left + s->disk_free_bytes;
  /* On a full disk a sparse tree refuses commits, so the log keeps the deletes meanwhile. */
  if (s->blocks.sparse) on_disk = in_map;
  const uint64_t in_limit = left_of(s->limit_bytes / 8 * 7, s->used_bytes + s->written_bytes);
  return MIN(MIN(in_map, on_disk), in_limit);
}

/* Holes fragment the file, so an index keeps its free pages while its disk has plenty of room. */
bool index_space_wants_trim(const struct index_space *s) {
  const uint64_t kept = disk_reserve(s) + index_blocks_lent(&s->blocks);
  return s->blocks.can_trim && s->spare_bytes > left_of(s->disk_free_bytes, kept) / TRIM_ROOM_PART;
}
