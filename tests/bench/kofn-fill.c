/* kofn-fill.c: adds millions of objects to one stopped drive, for many_keys.py.
 *
 *   kofn-fill DRIVE FIRST END FOLDER_KEYS
 *
 * The drive's own rules take each object by ACCEPT and COMMIT. Only HTTP and the gateway are left
 * out. The objects below FIRST must have come through S3: they show the drive's slot in each
 * partition. Object 0 is the model and must hold zeros, so that every chunk holds zeros too. The
 * ids follow from an object's number, so all drives of the pool get the same rows. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "storage/drive/internal.h"

#define INDEX_BYTES (1ull << 40)
#define GROUP_OBJECTS 64 /* Their COMMITs follow all their ACCEPTs, as under load. */
#define BATCH_GROUPS 32
#define OBJECTS_PER_MS 16

struct fill {
  struct drive *drive;
  uint64_t first, end, folder_keys;
  struct id128 bucket;
  struct row model;
  uint8_t model_bytes[ROW_BYTES_MAX];
  uint8_t slots[PARTITIONS_MAX]; /* the slot plus 1; 0: not known */
  char key[48];
};

static void check(int err, const char *what) {
  if (err >= 0) return;
  fprintf(stderr, "kofn-fill: %s: %s\n", what, err_words(err));
  exit(1);
}

static struct slice key_of(struct fill *f, uint64_t number) {
  snprintf(f->key, sizeof f->key, "%06" PRIu64 "/%010" PRIu64, number / f->folder_keys, number);
  return slice_str(f->key);
}

/* Reads an object that came through S3, and makes it the model. */
static int learn_object(struct fill *f, struct store_txn *txn, uint64_t number) {
  struct slice key = key_of(f, number);
  struct index_key prefix;
  struct key_rows it = {0};
  struct key_row at = {0};
  bool found = keys_find(txn, &f->bucket, key, &prefix) == 0 &&
               key_rows_open(txn, &prefix, &it) == 0 && key_rows_next(&it, &at) > 0;
  key_rows_close(&it);
  if (!found || at.value.len > sizeof f->model_bytes) return ERR_NOT_FOUND;
  memcpy(f->model_bytes, at.value.data, at.value.len);
  check(row_decode(slice_of(f->model_bytes, at.value.len), &f->bucket, key, &f->model), f->key);
  for (unsigned slot = 0; slot < profile_n(&f->model.profile); slot++)
    if (chunk_present(txn, &f->model.data_id, slot) == 0)
      f->slots[placement_partition(&f->bucket, key)] = (uint8_t)(slot + 1);
  return 0;
}

static void learn(struct fill *f) {
  struct store_txn *txn = nullptr;
  struct index_key at = {0};
  struct slice v;
  check(store_begin(f->drive->store, false, &txn), "reading the index");
  do {
    check(keys_seek(txn, STORE_CTX, &at, &v), "looking for the bucket");
    memcpy(f->bucket.bytes, at.bytes, sizeof f->bucket);
    at.bytes[at.len++] = 0;
  } while (learn_object(f, txn, 0) < 0);
  for (uint64_t number = f->first; number-- > 0;) check(learn_object(f, txn, number), f->key);
  store_abort(txn);
}

static struct peer_request request_of(struct fill *f, uint64_t number) {
  struct peer_request req = {.verb = PEER_COMMIT, .pool = MAP_POOL_SYSTEM + 1, .bucket = f->bucket};
  req.epoch = drive_epoch(f->drive);
  req.key = key_of(f, number);
  req.ver = (struct version){f->model.ver.hlc, number * 0x9e3779b97f4a7c15ull};
  req.partition = (uint16_t)placement_partition(&f->bucket, req.key);
  if (!f->slots[req.partition]) check(ERR_NOT_FOUND, "the drive's slot in a partition");
  req.slot = (uint8_t)(f->slots[req.partition] - 1);
  return req;
}

static void apply(struct fill *f, const struct peer_request *req) {
  struct peer_reply reply;
  drive_batch_apply(f->drive, req, &reply);
  check(reply.err, f->key);
}

static void accept_object(struct fill *f, uint64_t number) {
  static uint8_t zeros[4096];
  struct peer_request req = request_of(f, number);
  struct row row = f->model;
  struct stripe_geometry g = row_geometry(&row);
  uint8_t *bytes = nullptr;
  if (row.size > sizeof zeros) check(ERR_TOO_LARGE, "object 0");
  row.ver = req.ver;
  row.op_id = version_as_id(&row.ver);
  store_be64(row.data_id.bytes, (row.mtime_ms - (f->end - number) / OBJECTS_PER_MS) << 24);
  store_be64(row.data_id.bytes + 8, row.ver.nonce);
  for (unsigned slot = 0; slot < profile_n(&row.profile); slot++) {
    struct peer_unit unit = {.data = zeros, .len = stripe_unit_len(&g, 0, slot)};
    struct chunk_digest digest;
    unit.crc = unit_crc(&row.data_id, slot, 0, zeros, unit.len);
    check(chunk_digest_begin(&digest, &row.data_id, slot), "SHA-256");
    chunk_digest_unit(&digest, unit.crc, unit.len);
    chunk_digest_end(&digest, &row.digests[slot]);
    if (slot == req.slot) req.units[req.unit_count++] = unit;
  }
  check(row_encode(&row, nullptr, 0, &f->bucket, req.key, &bytes, &req.row.len), f->key);
  req.row.data = bytes;
  req.verb = PEER_ACCEPT;
  apply(f, &req);
  free(bytes);
}

static void add_objects(struct fill *f) {
  for (uint64_t number = f->first; number < f->end;) {
    check(drive_batch_begin(f->drive), "beginning a batch");
    for (unsigned group = 0; group < BATCH_GROUPS; group++) {
      uint64_t end = MIN(number + GROUP_OBJECTS, f->end);
      for (uint64_t n = number; n < end; n++) accept_object(f, n);
      for (; number < end; number++) {
        struct peer_request req = request_of(f, number);
        apply(f, &req);
      }
    }
    check(drive_batch_commit(f->drive), "committing a batch");
  }
}

int main(int argc, char **argv) {
  static struct fill f;
  struct drive_error error = {""};
  if (argc == 5) {
    f.first = strtoull(argv[2], nullptr, 10);
    f.end = strtoull(argv[3], nullptr, 10);
    f.folder_keys = strtoull(argv[4], nullptr, 10);
  }
  if (!f.first || !f.end || !f.folder_keys) {
    fputs("usage: kofn-fill DRIVE FIRST END FOLDER_KEYS\n", stderr);
    return 2;
  }
  struct drive_options options = {.path = argv[1], .index_map_bytes = INDEX_BYTES};
  check(drive_open(&options, &f.drive, &error), error.text);
  learn(&f);
  add_objects(&f);
  drive_close(f.drive);
  return 0;
}
