/* sys.c: the records of STORE_SYS that say which drive this is, and how far its scrub has come. */
#include <errno.h>
#include <stdlib.h>

#include "storage/drive/index/index.h"

#define SYS_SCRUB "scrub"

static struct slice identity_encode(const struct drive_identity *id, struct byte_writer *w) {
  put_u8(w, DRIVE_FORMAT_PLAIN);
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
  if (format > DRIVE_FORMAT) return ERR_REFUSED;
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

int sys_commit(struct store_txn *txn) {
  txn->may_log = true;
  return store_commit(txn);
}

int sys_raise_format(struct drive *d, uint8_t format) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 8192};
  struct slice stored;
  const int err = store_get(d->batch.txn, STORE_SYS, SLICE_LIT(SYS_IDENTITY), &stored);
  if (err < 0 || stored.data[0] >= format) return err;
  const struct slice id = identity_encode(&d->identity, &w);
  if (w.failed) return -ENOMEM;
  w.data[0] = format;
  return batch_put(d, STORE_SYS, SLICE_LIT(SYS_IDENTITY), id);
}

/* Nothing else is needed: the store adds missing tables, and usage_walk counts the rows. */
int sys_upgrade(struct drive *d) {
  const int err = sys_raise_format(d, DRIVE_FORMAT_PLAIN);
  if (err < 0 || d->batch.incarnation.level >= DRIVE_LEVEL) return err;
  /* Gateways of 0.1.0 left gaps in the heal queues, so a drive with rows compares them with its
   * peers. A new drive only gets the record of its scrub. */
  d->batch.incarnation.level = DRIVE_LEVEL;
  return scrub_start(d, d->batch.counters.rows ? SCRUB_RUNS | SCRUB_HURRIES | SCRUB_OWED : 0);
}

int sys_put_u64(struct store_txn *txn, const char *name, uint64_t v) {
  uint8_t value[8];
  store_be64(value, v);
  return store_put(txn, STORE_SYS, slice_str(name), slice_of(value, sizeof value));
}

int drive_format_sys(struct store *store, const struct drive_identity *identity,
                     const char *canonical, struct slice table) {
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 8192};
  struct slice id = identity_encode(identity, &w);
  int err = w.failed ? -ENOMEM : store_begin(store, true, &txn);
  if (err == 0) err = store_put(txn, STORE_SYS, slice_str(SYS_IDENTITY), id);
  if (err == 0) err = store_put(txn, STORE_SYS, slice_str(SYS_CANONICAL), slice_str(canonical));
  if (err == 0) err = store_put(txn, STORE_SYS, slice_str(SYS_TABLE), table);
  if (err == 0) err = sys_put_u64(txn, SYS_BOOT, 0);
  if (err == 0) err = sys_put_u64(txn, SYS_CLEAN, 1);
  if (err == 0 && identity->newcomer) err = incarnation_format_lost(txn);
  return err < 0 ? err : store_commit(TAKE(txn));
}

int sys_read_identity(struct store *store, struct drive_identity *ret_identity) {
  _cleanup_(store_abortp) struct store_txn *txn = nullptr;
  struct slice value;
  int err = store_begin(store, false, &txn);
  if (err == 0) err = store_get(txn, STORE_SYS, slice_str(SYS_IDENTITY), &value);
  return err != 0 ? err : identity_decode(value, ret_identity);
}

/* Copies a sys record and appends a NUL. */
static int sys_copy(struct store_txn *txn, const char *name, uint8_t **ret_data, size_t *ret_len) {
  struct slice v;
  int err = store_get(txn, STORE_SYS, slice_str(name), &v);
  if (err < 0) return err;
  uint8_t *copy = malloc(v.len + 1);
  if (!copy) return -ENOMEM;
  if (v.len) memcpy(copy, v.data, v.len);
  copy[v.len] = 0;
  *ret_data = copy;
  *ret_len = v.len;
  return 0;
}

int sys_load(struct drive *d, struct store_txn *txn) {
  struct slice v;
  uint8_t *canonical = nullptr;
  size_t canonical_len;
  int err = store_get(txn, STORE_SYS, slice_str(SYS_IDENTITY), &v);
  if (err == 0) err = identity_decode(v, &d->identity);
  if (err == 0) err = incarnation_load(d, txn);
  if (err == 0) err = sys_copy(txn, SYS_CANONICAL, &canonical, &canonical_len);
  d->canonical = (char *)canonical;
  if (err == 0) err = sys_copy(txn, SYS_TABLE, &d->table, &d->table_len);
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

/* ---- the scrub's record ---- */

struct scrub_state scrub_get(struct store_txn *txn) {
  struct slice v;
  if (store_get(txn, STORE_SYS, SLICE_LIT(SYS_SCRUB), &v) < 0) return (struct scrub_state){0};
  struct byte_reader r = byte_reader_of(v);
  struct scrub_state s = scrub_state_get(&r);
  return r.failed ? (struct scrub_state){0} : s;
}

static int scrub_put(struct drive *d, const struct scrub_state *s) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 2 * WORK_CURSOR_BYTES_MAX};
  scrub_state_put(&w, s);
  if (w.failed) return -ENOMEM;
  return batch_put(d, STORE_SYS, SLICE_LIT(SYS_SCRUB), slice_of(w.data, w.len));
}

/* A scrub that begins again takes over the duties of the one that it replaces. */
int scrub_start(struct drive *d, unsigned flags) {
  struct scrub_state old = scrub_get(d->batch.txn);
  const uint64_t now_ms = d->wall_ms();
  /* A drive that returns empty has no chunk to read. Its rebuild verifies the new ones. */
  if (flags & SCRUB_OWED && flags & SCRUB_CHUNKS && !store_count(d->batch.txn, STORE_BLOB) &&
      !store_count(d->batch.txn, STORE_INLINE)) {
    flags &= ~SCRUB_CHUNKS;
    old.finished_ms = now_ms;
  }
  return scrub_put(d, &(struct scrub_state){.number = old.number + 1,
                                            .started_ms = now_ms,
                                            .finished_ms = old.finished_ms,
                                            .flags = (uint8_t)(old.flags | flags)});
}

int scrub_advance(struct drive *d, const struct peer_request *req) {
  struct scrub_state s = scrub_get(d->batch.txn);
  if (req->maintain.note.cursor.len > WORK_CURSOR_BYTES_MAX) return ERR_INVALID;
  if (s.number != req->maintain.note.scrub_number || !s.flags) return ERR_CONFLICT;
  s.cursor = req->maintain.note.cursor;
  s.rows += req->maintain.note.rows;
  s.findings += req->maintain.note.findings;
  if (s.cursor.len == 0) {
    if (s.flags & SCRUB_CHUNKS) s.finished_ms = d->wall_ms();
    s.flags = 0;
  }
  return scrub_put(d, &s);
}
