/* purge.c: serves SURVEY, which asks whether a record may be purged, and PURGE
 * (docs/internals/repair.md).
 *
 * A tombstone, a mark or the end of an upload exists to refuse something. It may go when no holder
 * has what it refuses and the floors refuse whatever is still on its way. */
#include "config/base/invariant.h"
#include "config/base/sim_mutant.h"
#include "storage/drive/maintain/maintain.h"

/* ---- tombstones and marks ---- */

static int row_stands_below(struct store_txn *txn, const struct index_key *prefix,
                            const struct version *ver, bool *ret_below) {
  _cleanup_(key_rows_close) struct key_rows it;
  struct key_row at;
  int err = key_rows_from(txn, prefix, ver, &it);
  while (err >= 0 && !*ret_below && (err = key_rows_next(&it, &at)) > 0)
    *ret_below = version_cmp(&at.ver, ver) < 0;
  return MIN(err, 0);
}

/* Sets *ret_hides if the key has a row that would count again without this tombstone or mark. */
static int row_hides_others(struct store_txn *txn, const struct peer_request *req,
                            const struct row_peek *want, const struct index_key *prefix,
                            bool *ret_hides) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  struct row_peek peek;
  bool mark = want->kind == ROW_KILLED, keep = want->keep, hides = false;
  int err = named_rows_open(txn, prefix, want->op_id, &it);
  if (!keep) named_rows_add(&it, ALIAS_NULL);
  while (err >= 0 && !hides && (err = named_rows_next(&it, &at)) > 0) {
    bool below = version_cmp(&at.ver, &req->ver) < 0;
    if (below && keep) break;
    if (row_peek_sound(at.value, &req->bucket, req->key, &peek) < 0)
      hides = true;
    else if (below)
      hides = !mark || (!peek.keep && !MUTANT(PURGE_OVER_NULL));
    else
      hides = mark && peek.kind != ROW_KILLED && id128_eq(&peek.op_id, &want->op_id);
  }
  if (err >= 0 && !mark && !keep) err = row_stands_below(txn, prefix, &req->ver, &hides);
  *ret_hides = hides;
  return MIN(err, 0);
}

static int survey_row(struct drive *d, const struct peer_request *req, const struct version *floor,
                      uint32_t *ret_found) {
  struct store_txn *txn = d->batch.txn;
  struct key_ref ref = key_ref_of(req);
  struct row_peek want = row_wanted(&req->ver, &req->survey.target);
  struct row_view view;
  struct version promised = {0};
  bool hides = false, completing = false;
  int err = row_view(txn, req, &want, &view);
  if (err != 0 || view.ended) return err;
  if (view.known) err = row_hides_others(txn, req, &want, &view.prefix, &hides);
  if (err == 0 && view.known) err = promised_get(txn, &view.prefix, &promised);
  if (err == 0) err = uploads_completing(txn, &ref, &completing);
  if (err < 0) return err;

  bool quiet = !hides && version_cmp(&req->ver, floor) <= 0;
  bool has = view.at.chosen && !view.unreadable &&
             (view.row.kind == ROW_KILLED) == (want.kind == ROW_KILLED);
  if (!has && (!quiet || view.at.value.data)) {
    *ret_found = SURVEY_LACKS;
    return 0;
  }
  if (has) {
    err = purge_note_row(d, &view.prefix, &ref, &req->ver);
    quiet = quiet && purge_entry_is_ripe(d, &view.row_key);
    if (quiet && !MUTANT(PURGE_WITHOUT_ONE))
      quiet = !heal_entry(txn, &view.row_key) || MUTANT(PURGE_OVER_NULL);
  }
  if (quiet && !completing && version_cmp(&promised, floor) <= 0) *ret_found = SURVEY_QUIET;
  return err;
}

static int purge_row(struct drive *d, const struct peer_request *req, const struct version *floor) {
  struct key_ref ref = key_ref_of(req);
  struct row_peek want = row_wanted(&req->ver, &req->purge.target);
  struct row_view view;
  struct version promised = {0};
  bool hides = false;
  int err = row_view(d->batch.txn, req, &want, &view);
  if (err != 0 || !view.at.chosen || view.unreadable) return err;
  if (!row_is_purged(&view.row) && !MUTANT(PURGE_MARKERS)) return 0;
  err = row_hides_others(d->batch.txn, req, &want, &view.prefix, &hides);
  if (err == 0) err = promised_get(d->batch.txn, &view.prefix, &promised);
  if (err < 0 || hides) return err;
  err = drive_erase_row(d, &view.row_key, &view.row);
  if (err == 0 && version_cmp(&promised, floor) <= 0)
    err = batch_del(d, STORE_PROMISED, index_key_slice(&view.prefix));
  if (err == 0) err = drive_register_purged(d, &ref);
  if (err == 0) err = keys_release(d->batch.txn, &req->bucket, req->key);
  atomic_fetch_add_explicit(&d->stats.purged, 1, memory_order_relaxed);
  return err < 0 ? batch_break(d, err) : 0;
}

/* ---- what is left of an upload ---- */

static int survey_upload(struct drive *d, const struct peer_request *req,
                         const struct version *floor, uint32_t *ret_found) {
  struct key_ref reg = key_ref_of(req);
  struct upload_view u;
  struct slice v;
  int err = upload_view(d->batch.txn, &reg, &u);
  if (err < 0) return err;
  /* A drive that was told of the end did not learn the object's key with it. */
  if (u.has_record) err = purge_note_upload(d, &u.object, &u.upload);
  if (err < 0) return err;
  bool young = u.has_prefix && !purge_entry_is_ripe(d, &u.prefix) &&
               store_get(d->batch.txn, STORE_PURGE, index_key_slice(&u.prefix), &v) == 0;
  bool quiet = !young && !u.has_register && !u.undecided && version_cmp(&u.promised, floor) <= 0;
  *ret_found = (quiet ? SURVEY_QUIET : 0) | (u.named ? SURVEY_NAMED : 0) |
               (u.has_parts ? SURVEY_HAS_PARTS : 0) | (u.over ? SURVEY_OVER : 0);
  return 0;
}

static int purge_upload(struct drive *d, const struct peer_request *req) {
  struct key_ref reg = key_ref_of(req);
  struct upload_view u;
  int err = upload_view(d->batch.txn, &reg, &u);
  if (err < 0 || !u.has_prefix) return err;
  if (req->purge.ends_upload) return u.named ? 0 : drive_upload_end(d, &u.object, &u.upload);
  /* If the survey has found the object alive, an end that has come since must stay. */
  if (req->purge.upload_is_named ? u.over : u.has_parts) return 0;
  err = batch_del(d, STORE_PROMISED, index_key_slice(&u.prefix));
  return err < 0 ? err : batch_del(d, STORE_PURGE, index_key_slice(&u.prefix));
}

/* Nothing of a migrating bucket is purged. Its new instance queues a surveyed upload for later. */
static int survey_migrating(struct drive *d, const struct peer_request *req) {
  struct key_ref reg = key_ref_of(req);
  struct upload_view u;
  if (!(req->survey.target.type & RECORD_UPLOAD) ||
      bucket_state_get(d->batch.txn, &req->bucket, nullptr) != BUCKET_FILLING)
    return 0;
  int err = upload_view(d->batch.txn, &reg, &u);
  return err < 0 ? err : purge_note_upload(d, &u.object, &u.upload);
}

/* ---- the verbs ---- */

int drive_survey(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  struct survey_reply *survey = &reply->survey;
  if (bucket_migrates(d->batch.txn, &req->bucket)) return survey_migrating(d, req);
  int err = floor_advance(d, &survey->floor);
  if (err < 0) return err;
  err = req->survey.target.type & RECORD_UPLOAD
            ? survey_upload(d, req, &survey->floor, &survey->found)
            : survey_row(d, req, &survey->floor, &survey->found);
  if ((survey->found & SURVEY_QUIET) && !MUTANT(SURVEY_KEEPS_TICKETS))
    tickets_end(d, req->partition);
  return err;
}

int drive_purge(struct drive *d, const struct peer_request *req, struct peer_reply *reply) {
  INVARIANT(req->verb == PEER_PURGE);
  if (req->purge.target.type & RECORD_BUCKET) {
    struct index_key k = purge_reminder_key(&req->bucket);
    return batch_del(d, STORE_PURGE, index_key_slice(&k));
  }
  const struct version floor = req->purge.floor;
  int err = floor_raise(d, MUTANT(PURGE_LOW_FLOOR) ? &req->ver : &floor);
  if (err < 0) return err;
  tickets_end(d, req->partition);
  return req->purge.target.type & RECORD_UPLOAD ? purge_upload(d, req) : purge_row(d, req, &floor);
}
