/* index_space.c: see index_space.h. */
#include "storage/drive/store/index_space.h"

/* LMDB may go through all free pages for each long value, which takes some 25 us for this much. */
#define LOOSE_BYTES (64ull << 20)
/* An index is trimmed once its spare pages exceed this part of the room above the reserve. */
#define TRIM_ROOM_PART 4

static uint64_t left_of(uint64_t bytes, uint64_t taken_bytes) {
  return bytes - MIN(taken_bytes, bytes);
}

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

void index_space_report(const struct index_space *s, uint64_t pending_bytes,
                        struct store_space *space) {
  const uint64_t growth = s->written_bytes + pending_bytes, used = s->used_bytes;
  const uint64_t limit = s->limit_bytes, left = left_of(limit, used + growth);
  const bool can_grow = s->blocks.ahead_left + s->disk_free_bytes >= s->blocks.ahead_bytes / 4;
  /* A long value may find no run of free pages, so they count only while the file can grow. */
  const uint64_t untrimmed = can_grow && !s->blocks.can_trim ? left_of(s->spare_bytes, growth) : 0;
  const bool disk_full = s->disk_apart && s->disk_free_bytes + untrimmed < disk_reserve(s);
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
  const uint64_t in_map = s->blocks.map_left, on_disk = s->blocks.ahead_left + s->disk_free_bytes;
  const uint64_t in_limit = left_of(s->limit_bytes / 8 * 7, s->used_bytes + s->written_bytes);
  return MIN(MIN(in_map, on_disk), in_limit);
}

/* Holes fragment the file, so an index keeps its free pages while its disk has plenty of room. */
bool index_space_wants_trim(const struct index_space *s) {
  const uint64_t kept = disk_reserve(s) + index_blocks_lent(&s->blocks);
  return s->blocks.can_trim && s->spare_bytes > left_of(s->disk_free_bytes, kept) / TRIM_ROOM_PART;
}
