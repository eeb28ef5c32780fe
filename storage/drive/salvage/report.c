/* report.c: says in lines of text what a salvage loses, and what each key holds afterwards. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/base/hex.h"
#include "config/util/format.h"
#include "storage/drive/salvage/state.h"
#include "storage/object/bucket/row.h"

#define WORDS_BYTES_MAX 400
#define LINE_BYTES_MAX (4 * KEY_BYTES_MAX + 2 * WORDS_BYTES_MAX)

static void say(struct salvage *s, const char *fmt, ...) _printf_(2, 3);
static void say(struct salvage *s, const char *fmt, ...) {
  char words[WORDS_BYTES_MAX];
  va_list args;
  va_start(args, fmt);
  vsnprintf(words, sizeof words, fmt, args);
  va_end(args);
  put_bytes(&s->report, slice_str(words));
}

static void say_name(struct salvage *s, struct slice name) {
  for (size_t i = 0; i < name.len; i++) say(s, name.data[i] < ' ' ? "\\x%02x" : "%c", name.data[i]);
}

static bool walk_begin(struct salvage *s, const struct id128 *space, struct key_walk *walk) {
  return key_walk_from(s->txn, space, SLICE_LIT(""), nullptr, walk) == 0;
}

/* A bucket whose record is not on this drive goes by its uuid, as in `kofn rescue`. */
static void say_bucket(struct salvage *s, const struct id128 *space) {
  _cleanup_(key_walk_close) struct key_walk walk = {0};
  struct key_row at;
  struct row row;
  struct id128 uuid;
  char hex[ID128_HEX_LEN + 1];
  bool found = false;
  const bool walks = walk_begin(s, &bucket_system_uuid, &walk);
  while (walks && !found && key_walk_next(&walk, &at) > 0)
    found = row_decode(at.value, &bucket_system_uuid, walk.key, &row) == 0 &&
            hex_decode(row_attr_find(&row, "uuid"), uuid.bytes, sizeof uuid) == 0 &&
            memcmp(&uuid, space, sizeof uuid - 1) == 0;
  uuid = space_uuid(space, SPACE_OBJECTS);
  id128_hex(&uuid, hex);
  if (found)
    say_name(s, walk.key);
  else
    say(s, "_%s", hex);
}

static void say_key(struct salvage *s, const struct lost_row *lost) {
  const struct id128 registers = version_registers_of(&lost->bucket);
  struct slice key = slice_of(lost->key, lost->key_len);
  struct id128 id;
  const bool of_version = id128_eq(&lost->bucket, &registers);
  if (!lost->named) {
    say(s, "(unknown bucket)");
  } else if (!of_version && !space_is_of_bucket(&lost->bucket)) {
    say_name(s, slice_of(&lost->bucket, sizeof lost->bucket)); /* These uuids are words. */
  } else {
    const enum key_space space = space_of(&lost->bucket);
    if ((of_version || space == SPACE_UPLOADS) && upload_key_parse(key, &key, &id) == 0)
      say(s, "%s of ", of_version ? "lock or tags" : "upload");
    if (space == SPACE_PARTS) say(s, "part of an upload ");
    say_bucket(s, &lost->bucket);
  }
  say(s, "/");
  say_name(s, key);
}

static void say_version(struct salvage *s, const struct row *row) {
  char id[VERSION_ID_BYTES_MAX + 1];
  row_version_id(row, id);
  say(s, "the version %s%sof %s (%" PRIu64 " bytes%s)", row->keep ? id : "", row->keep ? " " : "",
      time_iso(row->mtime_ms).text, row->size,
      row_has_a_chunk(s->txn, row) ? "" : ", without data on this drive");
}

/* Finds the version that a lost mark had deleted, or else the key's newest one. */
static bool survivor_find(struct salvage *s, const struct lost_row *lost, struct row *ret_row) {
  const struct index_key prefix = row_key_prefix(index_key_slice(&lost->row_key));
  const struct slice key = slice_of(lost->key, lost->key_len);
  struct key_row at;
  if (lost->kind == ROW_KILLED)
    return key_row_get(s->txn, &lost->row_key, &at) == 0 &&
           row_decode(at.value, &lost->bucket, key, ret_row) == 0;
  bool found = false;
  _cleanup_(key_rows_close) struct key_rows rows;
  const bool opened = key_rows_open(s->txn, &prefix, &rows) == 0;
  while (opened && !found && key_rows_next(&rows, &at) > 0)
    found = row_decode(at.value, &lost->bucket, key, ret_row) == 0 && ret_row->kind != ROW_KILLED;
  return found && ret_row->kind == ROW_PUT;
}

/* Finds the object that a sound record has completed from this upload. */
static bool completed_find(struct salvage *s, const struct id128 *upload, struct slice *ret_key) {
  struct slice v;
  struct row row;
  salvage_foreach(struct named_key, n, s->named) {
    if (store_get(s->txn, STORE_ROWS, n->row_key, &v) < 0 ||
        row_decode(v, &n->ref.bucket, n->ref.key, &row) < 0 || !row.manifest_len)
      continue;
    const struct id128 id = upload_of_data(&row.data_id);
    if (!id128_eq(&id, upload)) continue;
    *ret_key = n->ref.key;
    return true;
  }
  return false;
}

/* A part does not know its object, but the key of its upload's register does. */
static bool say_part(struct salvage *s, const struct lost_row *lost) {
  const struct id128 uploads = space_uuid(&lost->bucket, SPACE_UPLOADS);
  _cleanup_(key_walk_close) struct key_walk walk = {0};
  struct key_row at;
  struct id128 upload, id;
  struct slice key = {0};
  unsigned partition, number;
  if (!lost->named || space_of(&lost->bucket) != SPACE_PARTS ||
      part_key_parse(slice_of(lost->key, lost->key_len), &partition, &upload, &number) < 0)
    return false;
  bool found = completed_find(s, &upload, &key);
  const bool walks = walk_begin(s, &uploads, &walk);
  while (walks && !found && key_walk_next(&walk, &at) > 0)
    found = upload_key_parse(walk.key, &key, &id) == 0 && id128_eq(&id, &upload);
  if (found) {
    say_bucket(s, &lost->bucket);
    say(s, "/");
    say_name(s, key);
    say(s, ": part %u of an upload is lost; an object that has this part cannot be read\n", number);
  }
  return found;
}

static void say_loss(struct salvage *s, const struct lost_row *lost) {
  static const char *const changes[] = {[0] = "a write or deletion",
                                        [ROW_PUT] = "a write",
                                        [ROW_TOMB] = "a deletion",
                                        [ROW_KILLED] = "the deletion of a version"};
  struct row row;
  say(s, "  ");
  if (say_part(s, lost)) return;
  say_key(s, lost);
  if (lost->only_data && !lost->kind) {
    say(s, ": a write has lost its data, unless that lies outside the index\n");
    return;
  }
  say(s, ": %s is undone; ", changes[lost->kind < ARRAY_LEN(changes) ? lost->kind : 0]);
  if (!survivor_find(s, lost, &row)) {
    say(s, "the %s is absent\n", lost->kind == ROW_KILLED ? "version" : "key");
    return;
  }
  say_version(s, &row);
  say(s, " %s\n", lost->kind == ROW_KILLED ? "comes back" : "is current");
}

/* The key is that of a row, a flag or a link, and may be empty. */
static void say_bound(struct salvage *s, const char *words, struct slice key) {
  struct lost_row lost = {};
  const struct slice row_key = row_key_is_valid(key) ? key : slice_of(key.data, key.len - 1);
  if (!key.len || !row_key_is_valid(row_key) || !index_key_set(&lost.row_key, row_key)) return;
  lost_row_name(s->txn, &lost);
  say(s, "%s", words);
  say_key(s, &lost);
}

/* Returns the size of the parts that the drive has of an object. */
static uint64_t parts_size(struct salvage *s, struct key_ref object, const struct row *manifest) {
  const struct id128 upload = upload_of_data(&manifest->data_id);
  uint8_t prefix[PARTS_PREFIX_LEN];
  _cleanup_(key_walk_close) struct key_walk walk = {0};
  struct key_row at;
  struct row row;
  uint64_t size = 0;
  object.partition = placement_partition(&object.bucket, object.key);
  const struct key_ref parts = parts_ref(&object, &upload, prefix);
  const bool walks = key_walk_from(s->txn, &parts.bucket, parts.key, nullptr, &walk) == 0;
  while (walks && key_walk_next(&walk, &at) > 0 && slice_starts_with(walk.key, parts.key))
    if (row_decode(at.value, &parts.bucket, walk.key, &row) == 0) size += row.size;
  return size;
}

/* No scrub finds these objects, because their own rows are sound. */
static void say_objects_without_parts(struct salvage *s, const struct id128 *bucket) {
  _cleanup_(key_walk_close) struct key_walk walk = {0};
  struct key_row at;
  struct row row;
  const bool walks = walk_begin(s, bucket, &walk);
  while (walks && s->report.len < s->report.max / 2 && key_walk_next(&walk, &at) > 0) {
    const struct key_ref ref = {.bucket = *bucket, .key = walk.key};
    if (row_decode(at.value, bucket, walk.key, &row) < 0 || !row.manifest_len ||
        parts_size(s, ref, &row) >= row.size)
      continue;
    say(s, "  ");
    say_bucket(s, bucket);
    say(s, "/");
    say_name(s, walk.key);
    say(s, ": parts are lost, so it cannot be read; replace or delete it\n");
  }
}

static void say_tree(struct salvage *s) {
  const uint64_t *pages = s->tree.page_counts, rows = s->drive.batch.counters.rows;
  say(s, SALVAGE_TREE_DAMAGED ". Pages lost: %" PRIu64 "%s.\n", s->tree.page_count,
      s->tree.unsure ? " or more" : "");
  const bool lost_rows = pages[STORE_ROWS] || s->tree.unsure;
  if (lost_rows)
    say(s, "Versions lost with them: %" PRIu64 ". Older versions of their keys become current.\n",
        s->rows_before - MIN(rows, s->rows_before));
  struct byte_reader r = byte_reader_of(slice_of(s->tree.row_gaps.data, s->tree.row_gaps.len));
  while (byte_reader_left(&r) && !r.failed && s->report.len < s->report.max / 2) {
    say(s, "  one page of keys");
    say_bound(s, " from ", get_str16(&r));
    say_bound(s, " up to ", get_str16(&r));
    say(s, "\n");
  }
  struct index_key k = {0};
  for (struct slice v; lost_rows && keys_seek(s->txn, STORE_CTX, &k, &v) == 0;
       k.bytes[k.len++] = 0) {
    struct id128 space;
    memcpy(&space, k.bytes, sizeof space);
    if (k.len == sizeof space && space_of(&space) == SPACE_OBJECTS)
      say_objects_without_parts(s, &space);
  }
  say(s,
      "After `kofn scrub start --wait`, `kofn lost list` and `kofn heal list` name the objects "
      "whose data is lost or damaged.\n");
  if (pages[STORE_FEED]) say(s, "Replicas and webhooks may miss some of the latest changes.\n");
}

static void say_log(struct salvage *s) {
  say(s, "%s.%s\n",
      s->ends_early ? SALVAGE_ENDS_EARLY ": it is damaged, or an older copy"
                    : "The log of this drive's index is damaged",
      s->tree.rebuilt ? "" : " Its last checkpoint is intact.");
  say(s,
      "Transactions since then: %" PRIu64 " intact, %" PRIu64
      " lost. Flipped bits corrected: %" PRIu64 ".\n",
      s->replayed_count, s->lost_count, s->corrected_count);
}

void salvage_report(struct salvage *s) {
  const bool unsure = s->log_damaged && s->drive.incarnation.serial > s->opt->serial_known + 1;
  size_t unsaid_count = 0;
  if (s->tree.rebuilt || s->tree.unsure) say_tree(s);
  if (s->log_damaged) say_log(s);
  if (s->lost.len) say(s, "Changes that this drive has lost:\n");
  salvage_foreach(struct lost_row, lost, s->lost) {
    if (s->report.len + 2 * (size_t)LINE_BYTES_MAX < s->report.max)
      say_loss(s, lost);
    else
      unsaid_count++;
  }
  if (unsaid_count) say(s, "  and %zu more\n", unsaid_count);
  if (s->lost_count)
    say(s,
        "The loss may undo %swrites, overwrites or deletions that have left no "
        "trace.\n",
        s->lost.len ? "further " : "");
  else if (unsure)
    say(s, "The host does not remember the last transaction, so later ones may be missing.\n");
  else if (s->log_damaged)
    say(s, "No transaction that this host knows of is lost.\n");
  if (s->shared && (s->lost_count || !s->log_damaged || s->tree.rebuilt || unsure))
    say(s, SALVAGE_WARNING
        " with --force, with an older copy, or if other drives are damaged too, --trust can also "
        "undo acknowledged changes in this drive's redundant pools. That includes buckets, users "
        "and policies. In those cases, run `kofn rescue` first.\n");
  put_u8(&s->report, 0);
}
