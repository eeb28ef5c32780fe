/* alias.c: keeps STORE_ALIAS, the second index of a key with a long history.
 *
 *   key_id(16)                      the key has all its aliases
 *   key_id(16) name(16) ~ver(16)    the row at `ver` has this name
 *
 * The values are empty, and key_id is a hash of the key's prefix. A row that stands at the version
 * which its op_id names needs no alias for that. An alias may outlive a row that had become
 * unreadable, so those without a row are skipped. A key without aliases is walked whole. */
#include "storage/drive/index/alias.h"

#include <assert.h>
#include <stdlib.h>

#include "codec/sum/digest.h"

#define ALIAS_UNKNOWN ((struct id128){{[15] = 2}}) /* rows that came unreadable */
#define SYS_ALIASED "aliased"                      /* the last boot that kept the aliases */
#define HISTORY_ROWS_MIN 6                         /* A key gets its aliases with so many rows. */
#define ROW_NAMES_MAX 7
#define ALIAS_NAMED_BYTES (2 * sizeof(struct id128))

struct alias_wish {
  struct id128 bucket;
  size_t key_len;
  uint8_t key[] _counted_by_(key_len);
};

static const struct version ver_top = {UINT64_MAX, UINT64_MAX};

static struct slice id_slice(const struct id128 *id) {
  return slice_of(id->bytes, sizeof id->bytes);
}

static void alias_key(const struct id128 *key_id, const struct id128 *name,
                      const struct version *ver, struct index_key *ret_key) {
  memcpy(ret_key->bytes, key_id, sizeof *key_id);
  memcpy(ret_key->bytes + sizeof *key_id, name, sizeof *name);
  keys_put_version(ret_key->bytes + ALIAS_NAMED_BYTES, ver);
  ret_key->len = ALIAS_NAMED_BYTES + KEYS_VERSION_BYTES;
}

/* Returns ERR_NOT_FOUND if the key has no aliases. It sets *ret_id either way. */
static int key_id_get(struct store_txn *txn, const struct index_key *prefix, struct id128 *ret_id) {
  uint8_t hash[SHA256_LEN];
  struct slice v;
  sha256(prefix->bytes, prefix->len, hash);
  memcpy(ret_id->bytes, hash, sizeof ret_id->bytes);
  return store_get(txn, STORE_ALIAS, id_slice(ret_id), &v);
}

/* Counts up to `most` rows. A walk that fails counts as ended, and its error shows elsewhere. */
static unsigned rows_count(struct store_txn *txn, const struct index_key *prefix, unsigned most) {
  _cleanup_(key_rows_close) struct key_rows it;
  struct key_row at;
  unsigned count = 0;
  int err = key_rows_open(txn, prefix, &it);
  while (err == 0 && count < most && key_rows_next(&it, &at) > 0) count++;
  return count;
}

/* ---- reading ---- */

int named_rows_open(struct store_txn *txn, const struct index_key *prefix, struct id128 name,
                    struct named_rows *ret_rows) {
  ret_rows->txn = txn;
  ret_rows->all.cursor = nullptr;
  ret_rows->all.prefix = *prefix;
  ret_rows->last = ver_top;
  ret_rows->count = 0;
  named_rows_add(ret_rows, ALIAS_UNKNOWN);
  named_rows_add(ret_rows, name);
  int err =
      store_count(txn, STORE_ALIAS) ? key_id_get(txn, prefix, &ret_rows->key_id) : ERR_NOT_FOUND;
  return err == ERR_NOT_FOUND ? key_rows_open(txn, prefix, &ret_rows->all) : err;
}

void named_rows_add(struct named_rows *rows, struct id128 name) {
  assert(rows->count < NAMED_ROWS_NAMES_MAX);
  rows->heads[rows->count++] = (struct named_rows_head){name, ver_top};
}

void named_rows_remove(struct named_rows *rows, struct id128 name) {
  for (unsigned i = 0; i < rows->count; i++) {
    if (!id128_eq(&rows->heads[i].name, &name)) continue;
    rows->heads[i] = rows->heads[--rows->count];
    return;
  }
}

int named_rows_skip_to(struct named_rows *rows, const struct version *ver) {
  if (version_cmp(ver, &ver_top) < 0)
    rows->last = (struct version){ver->hlc + (ver->nonce == UINT64_MAX), ver->nonce + 1};
  if (!rows->all.cursor) return 0;
  struct index_key prefix = rows->all.prefix;
  key_rows_close(&rows->all);
  return key_rows_from(rows->txn, &prefix, ver, &rows->all);
}

/* Moves a head to the highest stamp below `last` where a row may have its name, or to zero. */
static int head_advance(const struct named_rows *rows, struct named_rows_head *head) {
  struct index_key from, at;
  struct slice v;
  alias_key(&rows->key_id, &head->name, &rows->last, &from);
  from.bytes[from.len++] = 0;
  at = from;
  int err = keys_seek(rows->txn, STORE_ALIAS, &at, &v);
  if (err < 0 && err != ERR_NOT_FOUND) return err;
  bool found = err == 0 && at.len == ALIAS_NAMED_BYTES + KEYS_VERSION_BYTES &&
               memcmp(at.bytes, from.bytes, ALIAS_NAMED_BYTES) == 0;
  head->ver = found ? keys_get_version(at.bytes + ALIAS_NAMED_BYTES) : (struct version){0};
  struct version own = version_of_id(&head->name);
  if (version_cmp(&own, &rows->last) < 0) version_raise(&head->ver, &own);
  return 0;
}

int named_rows_next(struct named_rows *rows, struct key_row *ret_row) {
  if (rows->all.cursor) return key_rows_next(&rows->all, ret_row);
  for (;;) {
    struct version next = {0};
    struct index_key row_key;
    for (struct named_rows_head *h = rows->heads; h < rows->heads + rows->count; h++) {
      int err = version_cmp(&h->ver, &rows->last) < 0 ? 0 : head_advance(rows, h);
      if (err < 0) return err;
      version_raise(&next, &h->ver);
    }
    if (version_is_zero(&next)) return 0;
    rows->last = next;
    keys_row(&rows->all.prefix, &next, &row_key);
    int err = key_row_get(rows->txn, &row_key, ret_row);
    if (err != ERR_NOT_FOUND) return err < 0 ? err : 1;
  }
}

void named_rows_close(struct named_rows *rows) {
  key_rows_close(&rows->all);
}

int key_rows_name(struct store_txn *txn, const struct index_key *prefix, const struct key_ref *ref,
                  const struct version *except,
                  bool (*names)(const struct row *row, const struct id128 *id),
                  const struct id128 *id, bool *ret_named) {
  _cleanup_(named_rows_close) struct named_rows it;
  struct key_row at;
  bool named = false;
  int err = named_rows_open(txn, prefix, *id, &it);
  while (err >= 0 && !named && (err = named_rows_next(&it, &at)) > 0) {
    struct row row;
    if (except && version_cmp(&at.ver, except) == 0) continue;
    named = row_decode(at.value, &ref->bucket, ref->key, &row) < 0 || names(&row, id);
  }
  *ret_named = named;
  return MIN(err, 0);
}

/* ---- writing ---- */

/* Returns the number of names for which the row at `ver` needs an alias. */
static unsigned row_names(const struct row *row, const struct version *ver,
                          struct id128 names[ROW_NAMES_MAX]) {
  unsigned count = 0;
  if (!row) {
    names[count++] = ALIAS_UNKNOWN;
    return count;
  }
  if (!version_is_first(ver, &row->op_id)) {
    names[count++] = row->op_id;
    names[count++] = ALIAS_MOVED;
  }
  names[count++] = ALIAS_LIVE;
  if (!row->keep) names[count++] = ALIAS_NULL;
  if (row_has_data(row)) names[count++] = row->data_id;
  if (row->manifest_len) names[count++] = upload_of_data(&row->data_id);
  struct foreign foreign;
  if (row_foreign(row, &foreign)) names[count++] = foreign.name;
  return count;
}

static int row_aliases_set(struct drive *d, const struct id128 *key_id, const struct version *ver,
                           const struct row *row, bool present) {
  struct id128 names[ROW_NAMES_MAX];
  struct index_key k;
  int err = 0;
  for (unsigned i = row_names(row, ver, names); i-- > 0 && err == 0;) {
    alias_key(key_id, &names[i], ver, &k);
    err = present ? batch_put(d, STORE_ALIAS, index_key_slice(&k), (struct slice){0})
                  : batch_del(d, STORE_ALIAS, index_key_slice(&k));
  }
  return err;
}

static int row_aliases_flag(struct drive *d, const struct id128 *key_id, const struct version *ver,
                            const struct row *row) {
  struct index_key k;
  if (row->kind != ROW_KILLED || !row->keep) return 0;
  alias_key(key_id, &ALIAS_LIVE, ver, &k);
  return batch_del(d, STORE_ALIAS, index_key_slice(&k));
}

/* Gives a long history its aliases, unless deletes need the room. A key whose rows cannot all be
 * walked stays without. The walk seeks each row, because a put ends a cursor's use. */
static int key_aliases_make(struct drive *d, const struct index_key *prefix,
                            const struct id128 *bucket, struct slice key) {
  struct store_txn *txn = d->batch.txn;
  struct id128 key_id;
  if (rows_count(txn, prefix, HISTORY_ROWS_MIN) < HISTORY_ROWS_MIN) return 0;
  if (key_id_get(txn, prefix, &key_id) == 0 || drive_index_full(d) || drive_below_reserve(d))
    return 0;
  struct version from = ver_top;
  for (int more = 1; more > 0;) {
    struct key_rows it;
    struct key_row at = {0}, next = {0};
    struct row row;
    more = key_rows_from(txn, prefix, &from, &it);
    if (more == 0) more = key_rows_next(&it, &at);
    if (more > 0) more = key_rows_next(&it, &next);
    key_rows_close(&it);
    if (more < 0) return 0;
    bool readable = row_decode(at.value, bucket, key, &row) == 0;
    int err = row_aliases_set(d, &key_id, &at.ver, readable ? &row : nullptr, true);
    if (err == 0 && readable && at.chosen) err = row_aliases_flag(d, &key_id, &at.ver, &row);
    if (err < 0) return err;
    if (more && version_cmp(&next.ver, &from) >= 0) return 0; /* a damaged page */
    from = next.ver;
  }
  return batch_put(d, STORE_ALIAS, id_slice(&key_id), (struct slice){0});
}

/* Splits a row's key. Returns ERR_NOT_FOUND if its key has no aliases. */
static int row_key_split(struct drive *d, const struct index_key *row_key,
                         struct index_key *ret_prefix, struct version *ret_ver,
                         struct id128 *ret_key_id) {
  *ret_prefix = *row_key;
  ret_prefix->len -= KEYS_VERSION_BYTES;
  *ret_ver = keys_get_version(row_key->bytes + ret_prefix->len);
  if (store_count(d->batch.txn, STORE_ALIAS) == 0) return ERR_NOT_FOUND;
  int err = key_id_get(d->batch.txn, ret_prefix, ret_key_id);
  return err < 0 && err != ERR_NOT_FOUND ? batch_break(d, err) : err;
}

int aliases_add(struct drive *d, const struct index_key *row_key, const struct key_ref *ref,
                const struct row *row) {
  struct index_key prefix;
  struct version ver;
  struct id128 key_id;
  int err = row_key_split(d, row_key, &prefix, &ver, &key_id);
  if (err == ERR_NOT_FOUND) return key_aliases_make(d, &prefix, &ref->bucket, ref->key);
  return err < 0 ? err : row_aliases_set(d, &key_id, &ver, row, true);
}

int aliases_flag(struct drive *d, const struct index_key *row_key, const struct row *row) {
  struct index_key prefix;
  struct version ver;
  struct id128 key_id;
  int err =
      row->kind == ROW_KILLED ? row_key_split(d, row_key, &prefix, &ver, &key_id) : ERR_NOT_FOUND;
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  return row_aliases_flag(d, &key_id, &ver, row);
}

/* The aliases go before the last row but one, since a lone tombstone may be buried. */
int aliases_remove(struct drive *d, const struct index_key *row_key, const struct row *row) {
  struct index_key prefix;
  struct version ver;
  struct id128 key_id;
  if (row_key->len <= KEYS_VERSION_BYTES) return 0; /* the key of a damaged entry */
  int err = row_key_split(d, row_key, &prefix, &ver, &key_id);
  if (err < 0) return err == ERR_NOT_FOUND ? 0 : err;
  if (rows_count(d->batch.txn, &prefix, 3) < 3)
    return batch_del_prefix(d, STORE_ALIAS, id_slice(&key_id));
  err = row ? row_aliases_set(d, &key_id, &ver, row, false) : 0;
  return err < 0 ? err : row_aliases_set(d, &key_id, &ver, nullptr, false);
}

/* ---- keys that an older release has written ---- */

void aliases_wish(struct drive *d, const struct id128 *bucket, struct slice key) {
  struct alias_wish *wish = malloc(sizeof *wish + key.len);
  if (!wish) return;
  wish->bucket = *bucket;
  wish->key_len = key.len;
  memcpy(wish->key, key.data, key.len);
  free(atomic_exchange(&d->alias_wish, wish));
}

int aliases_grant(struct drive *d) {
  struct alias_wish *wish = atomic_exchange(&d->alias_wish, nullptr);
  if (!wish) return 0;
  uint8_t bytes[KEY_BYTES_MAX];
  struct id128 bucket = wish->bucket;
  struct slice key = slice_of(memcpy(bytes, wish->key, wish->key_len), wish->key_len);
  struct index_key prefix;
  free(wish); /* A fault of the map does not return here. */
  if (keys_find(d->batch.txn, &bucket, key, &prefix) < 0) return 0;
  return key_aliases_make(d, &prefix, &bucket, key);
}

int aliases_boot(struct drive *d, struct store_txn *txn) {
  struct slice v;
  bool kept = store_get(txn, STORE_SYS, SLICE_LIT(SYS_ALIASED), &v) == 0 && v.len == 8 &&
              load_be64(v.data) + 1 == d->identity.boot_counter;
  int err = kept || !store_count(txn, STORE_ALIAS) ? 0 : d->store->ops->clear(txn, STORE_ALIAS);
  return err < 0 ? err : sys_put_u64(txn, SYS_ALIASED, d->identity.boot_counter);
}
