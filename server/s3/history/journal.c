/* journal.c: see journal.h. The journal is a sequence of struct undo, oldest first. */
#include "server/s3/history/journal.h"

#include "config/base/err.h"
#include "config/util/site_mutant.h"
#include "server/s3/format/tags.h"

#define ARRIVAL_ATTR ATTR_FOREIGN ":arrival"
#define JOURNAL_ATTR ATTR_FOREIGN ":journal"

/* The journal stores these numbers. */
enum field { FIELD_TAGS, FIELD_LOCK, FIELD_RETENTION, FIELD_LOSS, FIELD_RIGHTS, FIELDS };
static const char *const field_names[FIELDS] = {S3_TAGS_ATTR, S3_LOCK_ATTR, S3_RETENTION_ATTR,
                                                S3_LOSS_ATTR, S3_RIGHTS_ATTR};

struct undo {
  uint64_t until_ms;
  uint8_t field;
  struct slice value; /* data == NULL: the register had none */
  size_t offset, end;
};

struct slice s3_attr_find(struct slice attrs, const char *name) {
  return row_attr_find(&(struct row){.attrs_raw = attrs}, name);
}

void s3_attr_put(struct byte_writer *w, struct slice name, struct slice value) {
  put_str16(w, name);
  put_str16(w, value);
}

/* Replaces `u`, which begins as zero, by the next record. */
static bool undo_next(struct slice journal, struct undo *u) {
  if (u->end == journal.len) return false;
  struct byte_reader r = byte_reader_of(slice_of(journal.data + u->end, journal.len - u->end));
  u->offset = u->end;
  u->until_ms = get_u64(&r);
  u->field = get_u8(&r);
  u->value = get_u8(&r) ? get_str16(&r) : (struct slice){0};
  u->end = journal.len - byte_reader_left(&r);
  return !r.failed && u->field < FIELDS;
}

static void undo_put(struct byte_writer *w, struct undo u) {
  put_u64(w, u.until_ms);
  put_u8(w, u.field);
  put_u8(w, u.value.data != nullptr);
  if (u.value.data) put_str16(w, u.value);
}

/* The earlier value takes over the time of the one that is dropped. So no flood of changes can
 * make a value appear before its time. Returns false if there is nothing to drop. */
static bool journal_thin(struct byte_writer *w) {
  struct undo last[FIELDS] = {0}, dropped = {0}, kept = {0};
  uint64_t shortest_ms = UINT64_MAX;
  for (struct undo u = {0}; undo_next(slice_of(w->data, w->len), &u); last[u.field] = u) {
    const uint64_t lasted_ms = u.until_ms - MIN(u.until_ms, last[u.field].until_ms);
    if (!last[u.field].end || lasted_ms > shortest_ms) continue;
    shortest_ms = lasted_ms;
    dropped = u;
    kept = last[u.field];
  }
  if (!dropped.end) return false;
  store_be64(w->data + kept.offset, MAX(kept.until_ms, dropped.until_ms));
  memmove(w->data + dropped.offset, w->data + dropped.end, w->len - dropped.end);
  w->len -= dropped.end - dropped.offset;
  return true;
}

void s3_journal_set(struct slice attrs, const char *name, struct slice value, uint64_t now_ms,
                    struct byte_writer *w) {
  _cleanup_(byte_writer_free) struct byte_writer journal = {.max = UINT16_MAX};
  const struct slice old = s3_attr_find(attrs, name);
  struct attr attr;
  put_bytes(&journal, s3_attr_find(attrs, JOURNAL_ATTR));
  for (unsigned field = 0; field < FIELDS; field++)
    if (strcmp(name, field_names[field]) == 0 && !(old.data && slice_eq(old, value)))
      undo_put(&journal, (struct undo){now_ms, (uint8_t)field, old});
  while (journal.len > S3_JOURNAL_BYTES_MAX && journal_thin(&journal)) continue;
  for (size_t at = 0; row_attr(&(struct row){.attrs_raw = attrs}, &at, &attr);)
    if (!slice_eq(attr.name, slice_str(name)) && !slice_eq(attr.name, SLICE_LIT(JOURNAL_ATTR)))
      s3_attr_put(w, attr.name, attr.value);
  s3_attr_put(w, slice_str(name), value);
  if (journal.len) s3_attr_put(w, SLICE_LIT(JOURNAL_ATTR), slice_of(journal.data, journal.len));
  w->failed |= journal.failed;
}

static struct slice value_at(struct slice attrs, enum field field, uint64_t at_ms) {
  const struct slice journal = s3_attr_find(attrs, JOURNAL_ATTR);
  for (struct undo u = {0}; !SITE_MUTANT(journal_unread) && undo_next(journal, &u);)
    if (u.field == field && u.until_ms > at_ms) return u.value;
  return s3_attr_find(attrs, field_names[field]);
}

struct attr s3_arrival_attr(const struct s3_arrival *arrival, uint8_t out[S3_ARRIVAL_BYTES]) {
  store_be64(out, arrival->time_ms);
  memcpy(out + 8, arrival->sender.bytes, sizeof arrival->sender);
  out[24] = (uint8_t)arrival->lock.mode;
  store_be64(out + 25, arrival->lock.until_ms);
  return (struct attr){SLICE_LIT(ARRIVAL_ATTR), slice_of(out, S3_ARRIVAL_BYTES)};
}

static bool arrival_find(const struct row *row, struct s3_arrival *ret) {
  const struct slice value = row_attr_find(row, ARRIVAL_ATTR);
  if (value.len < S3_ARRIVAL_BYTES || value.data[24] > S3_LOCK_COMPLIANCE) return false;
  ret->time_ms = SITE_MUTANT(sender_dates_arrival) ? row->mtime_ms : load_be64(value.data);
  memcpy(ret->sender.bytes, value.data + 8, sizeof ret->sender);
  ret->lock = (struct s3_lock){(enum s3_lock_mode)value.data[24], load_be64(value.data + 25)};
  return true;
}

struct slice s3_loss_encode(bool lost, uint64_t now_ms, uint8_t out[S3_LOSS_BYTES]) {
  out[0] = lost;
  store_be64(out + 1, now_ms);
  return slice_of(out, S3_LOSS_BYTES);
}

struct s3_history_entry s3_history_entry_at(const struct row *row, struct slice attrs,
                                            uint64_t at_ms) {
  const struct slice loss = value_at(attrs, FIELD_LOSS, at_ms);
  const struct slice sender = s3_attr_find(attrs, S3_SENDER_ATTR);
  struct s3_arrival arrival = {row->mtime_ms};
  arrival_find(row, &arrival);
  struct s3_history_entry e = {arrival.time_ms, arrival.time_ms, .sender = arrival.sender};
  if (sender.len == sizeof e.sender && !SITE_MUTANT(never_adopted))
    memcpy(e.sender.bytes, sender.data, sender.len);
  if (loss.len < S3_LOSS_BYTES) return e;
  e.lost = loss.data[0];
  e.since_ms = load_be64(loss.data + 1);
  return e;
}

int s3_history_attrs_at(const struct row *row, struct slice attrs, uint64_t at_ms,
                        struct byte_writer *w) {
  const struct slice tags = value_at(attrs, FIELD_TAGS, at_ms);
  const struct slice changed = value_at(attrs, FIELD_LOCK, at_ms);
  const struct slice retention = value_at(attrs, FIELD_RETENTION, at_ms);
  const struct slice rights = value_at(attrs, FIELD_RIGHTS, at_ms);
  char text[S3_LOCK_TEXT_BYTES];
  struct s3_lock own;
  if (s3_lock_decode(changed.data ? changed : row_attr_find(row, S3_LOCK_ATTR), &own) < 0)
    return ERR_CORRUPT;
  struct s3_arrival source = {.lock = own};
  arrival_find(row, &source);
  if (retention.data && s3_lock_decode(retention, &source.lock) < 0) return ERR_CORRUPT;
  if (SITE_MUTANT(own_lock_restored)) source.lock = own;
  source.lock.hold = own.hold; /* The legal hold of a replica is always that of its source. */
  if (rights.data) s3_attr_put(w, SLICE_LIT(S3_RIGHTS_ATTR), rights);
  if (tags.data) s3_attr_put(w, SLICE_LIT(S3_TAGS_ATTR), tags);
  s3_attr_put(w, SLICE_LIT(S3_LOCK_ATTR), s3_lock_encode(&source.lock, text));
  return 0;
}
