/* damage.c: keeps a damaged chunk in the heal queue, whichever of its rows survives.
 *
 * The queue's entries belong to rows, but all proposals of a version share one chunk. The sweep or
 * a change of tags may supersede the row in which the damage was found. Each row that names the
 * chunk therefore gets an entry, whether it is flagged or not. */
#include "config/base/sim_mutant.h"
#include "storage/drive/index/alias.h"

#define UNQUEUED_MAX 64

/* The rows that name one chunk. */
struct chunk_rows {
  bool any_queued;
  unsigned unqueued_count;
  struct version unqueued[UNQUEUED_MAX]; /* the newest first */
};

static int chunk_rows_find(struct store_txn *txn, const struct peer_request *req,
                           const struct index_key *prefix, const struct id128 *data_id,
                           struct chunk_rows *rows) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  struct index_key row_key;
  struct row row;
  int err = named_rows_open(txn, prefix, *data_id, &it);
  while (err >= 0 && (err = named_rows_next(&it, &at)) > 0) {
    if (row_decode(at.value, &req->bucket, req->key, &row) < 0) continue;
    if (!row_names_data(&row, data_id)) continue;
    keys_row(prefix, &at.ver, &row_key);
    if (heal_entry(txn, &row_key) >> req->slot & 1)
      rows->any_queued = true;
    else if (rows->unqueued_count < UNQUEUED_MAX)
      rows->unqueued[rows->unqueued_count++] = at.ver;
  }
  return err;
}

static int row_queue(struct drive *d, const struct peer_request *req,
                     const struct index_key *prefix, const struct version *ver) {
  const struct key_ref ref = key_ref_of(req);
  struct index_key row_key;
  keys_row(prefix, ver, &row_key);
  return heal_add(d, &row_key, &ref, 1u << req->slot);
}

int damage_note(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct chunk_rows rows = {0};
  struct index_key prefix;
  struct row row;
  if (!keys_valid(req->key) || row_decode(req->row, &req->bucket, req->key, &row) < 0)
    return ERR_INVALID;
  int err = keys_find(d->batch.txn, &req->bucket, req->key, &prefix);
  if (err == 0) err = chunk_rows_find(d->batch.txn, req, &prefix, &row.data_id, &rows);
  for (unsigned i = 0; err == 0 && i < rows.unqueued_count; i++)
    err = row_queue(d, req, &prefix, &rows.unqueued[i]);
  reply->repair.needless = rows.unqueued_count == 0;
  return err == ERR_NOT_FOUND ? 0 : err;
}

int damage_inherit(struct drive *d, const struct peer_request *req, const struct index_key *prefix,
                   const struct row *row) {
  if (version_is_first(&row->ver, &row->op_id) || !row_has_data(row)) return 0;
  if (store_count(d->batch.txn, STORE_HEAL) == 0 || MUTANT(DAMAGE_NOT_INHERITED)) return 0;
  struct chunk_rows rows = {0};
  const int err = chunk_rows_find(d->batch.txn, req, prefix, &row->data_id, &rows);
  if (err < 0) return batch_break(d, err);
  return rows.any_queued ? row_queue(d, req, prefix, &row->ver) : 0;
}
