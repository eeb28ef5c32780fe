/* fuzz_wal.c: the log of an index as a damaged disk may give it back.
 *
 * The first byte says whether the CRCs are made right first. The mark follows, and each 256 bytes
 * after that begin one block. The records are read as `kofn rescue` does, which skips damage. */
#include "codec/sum/crc32c.h"
#include "storage/drive/store/memtable.h"
#include "tests/fuzz/fuzz.h"

#define BLOCKS_MAX 8
#define PIECE_BYTES 256u

static void crcs_fix(uint8_t *head, size_t left) {
  const uint32_t len = load_be32(head + 16);
  if (len <= left - WAL_HEAD_BYTES) store_be32(head + 20, crc32c(0, head + WAL_HEAD_BYTES, len));
  store_be32(head + 24, crc32c(0, head, 24));
}

static bool lies_in(struct slice part, struct slice log) {
  return part.data >= log.data && part.data + part.len <= log.data + log.len;
}

static void table_check(const struct memtable *m, enum store_table table, struct slice log) {
  struct slice last = SLICE_LIT(""), value;
  for (const struct memtable_node *node = memtable_seek(m, table, last, MEMTABLE_OPEN); node;
       node = memtable_next(node, MEMTABLE_OPEN)) {
    const struct slice key = memtable_key(node);
    FUZZ_CHECK(slice_cmp(last, key) < 0 && key.len <= STORE_KEY_BYTES_MAX);
    FUZZ_CHECK(memtable_find(m, table, key, MEMTABLE_OPEN) == node);
    FUZZ_CHECK(!memtable_value(node, MEMTABLE_OPEN, &value) || lies_in(value, log));
    last = key;
  }
}

static void log_check(struct slice log, struct wal_mark mark) {
  uint64_t counts[STORE_TABLE_COUNT];
  struct memtable *m = calloc(1, sizeof *m);
  struct slice body;
  FUZZ_CHECK(m);
  for (unsigned steps = 0;; steps++) {
    FUZZ_CHECK(steps <= 2 * BLOCKS_MAX);
    const bool sound = wal_read(log, &mark, &body);
    if (!sound && !wal_skip(log, &mark)) break;
    FUZZ_CHECK(mark.offset <= log.len && (!sound || lies_in(body, log)));
    const int err = sound ? memtable_replay(m, mark.number - 1, body, counts) : 0;
    FUZZ_CHECK(err == 0 || err == ERR_CORRUPT);
  }
  for (unsigned table = 0; table < STORE_TABLE_COUNT; table++) table_check(m, table, log);
  memtable_free(m);
  free(m);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
  struct slice in = slice_of(data, len);
  const bool fixes = fuzz_u8(&in) & 1;
  const struct slice stored = fuzz_take(&in, WAL_MARK_BYTES);
  const size_t log_bytes = MIN(DIV_UP(in.len, PIECE_BYTES), BLOCKS_MAX) * WAL_BLOCK_BYTES;
  uint8_t value[WAL_MARK_BYTES];
  struct wal_mark mark;
  if (log_bytes == 0) return 0;
  memcpy(value, stored.data, sizeof value);
  if (fixes) store_be32(value + 20, crc32c(0, value, 20));
  if (wal_mark_decode(slice_of(value, sizeof value), &mark) < 0) return 0;
  uint8_t *log = calloc(1, log_bytes);
  FUZZ_CHECK(log);
  for (size_t at = 0; at < log_bytes; at += WAL_BLOCK_BYTES) {
    const struct slice piece = fuzz_take(&in, PIECE_BYTES);
    memcpy(log + at, piece.data, piece.len);
  }
  for (size_t at = log_bytes; fixes && at > 0; at -= WAL_BLOCK_BYTES)
    crcs_fix(log + at - WAL_BLOCK_BYTES, log_bytes - at + WAL_BLOCK_BYTES);
  log_check(slice_of(log, log_bytes), mark);
  free(log);
  return 0;
}
