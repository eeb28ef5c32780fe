/* versions.c: see versions.h. */
#include "storage/rescue/versions.h"

#include "config/base/alloc.h"
#include "storage/rescue/rows.h"

struct merge {
  struct rescue_version version; /* borrows from the two arrays */
  uint8_t key[KEY_BYTES_MAX], bytes[ROW_BYTES_MAX];
  bool null_replaced;            /* lower rows of this key without KEEP are superseded */
  struct version buried;         /* the key's newest buried tombstone, or zero */
  unsigned count, present_count; /* The former indexes follow the present ones. */
  struct rescue_rows drives[];
};

static const struct rescue_rows *merge_first(const struct merge *m) {
  const struct rescue_rows *first = nullptr;
  for (const struct rescue_rows *d = m->drives; d < m->drives + m->count; d++) {
    if (d->depth == 0) continue;
    int order = first ? slice_cmp(d->key, first->key) : -1;
    if (order < 0 || (order == 0 && version_cmp(&d->row.ver, &first->row.ver) > 0)) first = d;
  }
  return first;
}

static int merge_copy(struct merge *m, const struct rescue_rows *from) {
  struct rescue_version *v = &m->version;
  if (!slice_eq(v->key, from->key)) {
    memcpy(m->key, from->key.data, from->key.len);
    v->key = slice_of(m->key, from->key.len);
    v->newest = true;
    m->null_replaced = false;
    m->buried = (struct version){0};
    for (unsigned i = 0; i < m->count; i++) {
      struct version buried = rescue_rows_buried(&m->drives[i], v->key);
      version_raise(&m->buried, &buried);
    }
  }
  memcpy(m->bytes, from->encoded.data, from->encoded.len);
  return row_decode(slice_of(m->bytes, from->encoded.len), &from->bucket, v->key, &v->row);
}

/* Puts the buried tombstone in the place of a version that is not above it. The drives stay where
 * they are, so that version comes up again. */
static bool merge_unbury(struct merge *m) {
  if (m->null_replaced || version_cmp(&m->version.row.ver, &m->buried) > 0) return false;
  m->version.row = (struct row){.kind = ROW_TOMB, .ver = m->buried};
  m->version.decided = m->null_replaced = true;
  m->version.former = false;
  return true;
}

/* Moves all drives past the version, and returns whether it still exists.
 *
 * A version that was proposed again has rows from its newest place down to the place that its op_id
 * names, where its mark would stand. No other version lives in between
 * (docs/internals/protocol.md 6). */
static bool merge_pass(struct merge *m) {
  struct rescue_version *v = &m->version;
  struct version lowest = version_of_id(&v->row.op_id);
  if (version_cmp(&lowest, &v->row.ver) > 0) lowest = v->row.ver;
  bool exists = v->row.keep || !m->null_replaced;
  unsigned votes = 0;
  v->decided = false;
  v->former = true;
  for (struct rescue_rows *d = m->drives; d < m->drives + m->count; d++) {
    const bool former = d >= m->drives + m->present_count;
    for (; d->depth > 0 && slice_eq(d->key, v->key) && version_cmp(&d->row.ver, &lowest) >= 0;
         rescue_rows_next(d)) {
      if (d->row.kind == ROW_KILLED && !d->row.keep) m->null_replaced = true;
      if (!id128_eq(&d->row.op_id, &v->row.op_id)) continue;
      if (d->row.kind == ROW_KILLED) exists = false;
      if (d->chosen) v->decided = true;
      v->former &= former;
      if (former != v->former) continue; /* A drive must not vote with both of its indexes. */
      if (version_cmp(&d->row.ver, &v->row.ver) == 0 && !d->doubted) votes++;
    }
  }
  if (votes == profile_n(&v->row.profile)) v->decided = true;
  if (v->decided && !v->row.keep) m->null_replaced = true;
  return exists;
}

static int merge_walk(struct rescue_drives *drives, bool with_former, const struct id128 *bucket,
                      struct slice prefix, rescue_version_cb cb, void *arg) {
  const unsigned count_max = drives->count * (with_former ? 2 : 1);
  _cleanup_free_ struct merge *m = xcalloc(1, sizeof *m + count_max * sizeof m->drives[0]);
  m->version.bucket = *bucket;
  m->count = m->present_count = drives->count;
  for (unsigned i = 0; i < m->count; i++)
    rescue_rows_open(&m->drives[i], &drives->all[i].index, bucket, prefix);
  for (unsigned i = 0; with_former && i < drives->count; i++)
    if (drives->all[i].former.fd >= 0)
      rescue_rows_open(&m->drives[m->count++], &drives->all[i].former, bucket, prefix);
  int err = 0;
  for (const struct rescue_rows *first; err == 0 && (first = merge_first(m));) {
    err = merge_copy(m, first);
    if (err < 0 || !(merge_unbury(m) || merge_pass(m))) continue;
    err = cb(arg, &m->version);
    m->version.newest = false;
  }
  for (unsigned i = 0; i < m->count; i++) rescue_rows_close(&m->drives[i]);
  return err;
}

int rescue_versions_walk(struct rescue_drives *drives, const struct id128 *bucket,
                         struct slice prefix, rescue_version_cb cb, void *arg) {
  return merge_walk(drives, false, bucket, prefix, cb, arg);
}

int rescue_versions_walk_former(struct rescue_drives *drives, const struct id128 *bucket,
                                struct slice prefix, rescue_version_cb cb, void *arg) {
  return merge_walk(drives, true, bucket, prefix, cb, arg);
}
