/* foreign.c: what a PUT does differently for a foreign version (docs/internals/foreign.md); see
 * put.h.
 *
 *   promises -> READ by name, unless the base tells -> (READ of "null" ->) the condition
 *
 * The READ runs within PUT_PROMISE. The promises keep every other writer from getting between what
 * it finds and the ACCEPT. */
#include "config/base/err.h"
#include "config/base/sim_mutant.h"
#include "config/util/site_mutant.h"
#include "storage/object/digests.h"
#include "storage/object/put/put.h"

int put_foreign_begin(struct object_put *put) {
  struct put_foreign *f = &put->foreign;
  for (unsigned i = 0; i < put->args.attr_count && !f->on; i++)
    f->on = slice_eq(put->args.attrs[i].name, SLICE_LIT(ATTR_FOREIGN)) &&
            foreign_decode(put->args.attrs[i].value, &f->version);
  if (!f->on || (f->version.id.len && put->args.bucket.versioning == VERSIONING_OFF))
    return ERR_INVALID;
  const bool has_id = f->version.id.len || f->version.null;
  if (put->beneath.on && (!has_id || put->args.bucket.versioning == VERSIONING_OFF))
    return ERR_INVALID;
  put->conditional = true;
  put->accept.mtime_ms = f->version.mtime_ms;
  return 0;
}

bool put_keeps(const struct object_put *put) {
  const struct foreign *v = &put->foreign.version;
  return v->id.len || (!v->null && put->args.bucket.versioning == VERSIONING_ENABLED);
}

/* Returns whether the PUT only deletes the key, and brings no marker that the source has. */
static bool foreign_only_deletes(const struct object_put *put) {
  const struct foreign *v = &put->foreign.version;
  return put->args.kind == ROW_TOMB && !v->id.len &&
         (!v->null || put->args.bucket.versioning == VERSIONING_OFF);
}

/* A version that has come back to the cluster which first wrote it has its id as its op_id. */
static bool foreign_is(const struct object_put *put, const struct row *row) {
  const struct foreign *v = &put->foreign.version;
  struct foreign has;
  const bool named = row_foreign(row, &has) && id128_eq(&has.name, &v->name);
  if (v->id.len) return row->keep && (named || id128_eq(&row->op_id, &v->name));
  const struct digest_keys *keys = &put->o->digest_keys;
  char theirs[ETAG_BYTES_MAX], ours[ETAG_BYTES_MAX];
  return named && row->kind == put->args.kind && row->keep == put_keeps(put) &&
         (row->kind == ROW_TOMB || slice_eq(digests_etag(keys, row->etag, theirs),
                                            digests_etag(keys, slice_str(put->etag), ours)));
}

/* Where versions are kept, a client's DELETE writes a marker, and only kofn a plain tombstone. */
static bool foreign_hides_client(const struct object_put *put, const struct classification *base) {
  struct foreign has;
  if (base->verdict == VERDICT_ABSENT || row_foreign(&base->row, &has)) return false;
  return base->row.kind == ROW_PUT || base->row.marker ||
         put->args.bucket.versioning == VERSIONING_OFF;
}

/* Returns whether the version or its mark may stand below the base. */
static bool foreign_may_be_below(const struct object_put *put, const struct classification *base) {
  if (put->args.bucket.versioning == VERSIONING_OFF || foreign_only_deletes(put)) return false;
  if (MUTANT(FOREIGN_UNLOOKED)) return false;
  return base->verdict == VERDICT_ABSENT ? base->buried > 0 : !foreign_is(put, &base->row);
}

/* ---- under the promises ---- */

static void foreign_null_looked(void *arg, int err, const struct row *row) {
  struct object_put *put = arg;
  struct foreign has;
  put->look = nullptr;
  put->foreign.null_taken = err == 0 && row->kind == ROW_PUT && row_foreign(row, &has);
  if (err < 0 && err != ERR_NO_SUCH_VERSION) put_fail(put, ERR_UNAVAILABLE);
  put_advance(put);
}

static void foreign_looked(void *arg, int err, const struct row *row) {
  struct object_put *put = arg;
  struct put_foreign *f = &put->foreign;
  const bool killed = key_read_was_killed(TAKE(put->look));
  f->found = err == ERR_NO_SUCH_VERSION && killed ? CONDITION_FOREIGN_KILLED : CONDITION_NONE;
  if (err == 0 && foreign_is(put, row)) {
    f->found = CONDITION_FOREIGN_THERE;
    f->there = row->op_id;
  } else if (f->version.guarded && (err == 0 || err == ERR_NO_SUCH_VERSION)) {
    err = key_read_promised_start(&put->promise.round, &(struct id128){{0}}, foreign_null_looked,
                                  put, &put->look);
  }
  if (err < 0 && err != ERR_NO_SUCH_VERSION) put_fail(put, ERR_UNAVAILABLE);
  put_advance(put);
}

bool put_foreign_looks(struct object_put *put) {
  struct put_foreign *f = &put->foreign;
  const struct classification *base = &put->promise.round.base;
  if (f->looked_round == put->promise.rounds || !foreign_may_be_below(put, base)) return false;
  f->looked_round = put->promise.rounds;
  if (key_read_promised_start(&put->promise.round, &f->version.name, foreign_looked, put,
                              &put->look) < 0)
    put_fail(put, ERR_UNAVAILABLE);
  return true;
}

int put_foreign_condition(struct object_put *put, const struct classification *base) {
  struct put_foreign *f = &put->foreign;
  const bool absent = base->verdict == VERDICT_ABSENT;
  enum write_condition unmet = CONDITION_NONE;
  if (foreign_only_deletes(put) ? absent || base->row.kind == ROW_TOMB
                                : !absent && foreign_is(put, &base->row)) {
    unmet = CONDITION_FOREIGN_THERE;
    f->there = absent ? (struct id128){{0}} : base->row.op_id;
  } else if (foreign_may_be_below(put, base)) {
    /* A recovery does not look again, and a twin may have gone beneath the base meanwhile. */
    if (f->looked_round != put->promise.rounds && !MUTANT(BENEATH_UNNOTICED)) return ERR_CONFLICT;
    unmet = f->found;
  }
  if (unmet == CONDITION_NONE && foreign_hides_client(put, base)) unmet = CONDITION_FOREIGN_WRITTEN;
  const bool repairs = f->version.repair && !SITE_MUTANT(repair_yields);
  if ((f->version.replica || repairs) && unmet != CONDITION_FOREIGN_THERE) unmet = CONDITION_NONE;
  put->result.unmet = unmet;
  if (unmet == CONDITION_NONE && f->null_taken && foreign_may_be_below(put, base))
    return ERR_REFUSED;
  return unmet == CONDITION_NONE ? 0 : ERR_PRECONDITION;
}
