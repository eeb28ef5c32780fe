/* maintain.c: the bytes of the bodies in maintain.h. */
#include "storage/protocol/maintain.h"

#include "config/base/err.h"
#include "storage/protocol/placement.h"

const char *heal_reason_words(unsigned reason) {
  static const char *const words[HEAL_REASONS] = {
      [HEAL_WAITS] = "",
      [HEAL_FEW_DRIVES] = "too few drives answer",
      [HEAL_FEW_CHUNKS] = "too few intact chunks are reachable",
      [HEAL_NO_SPACE] = "the drive or its index is full",
      [HEAL_UNDECIDED] = "a write of this key is undecided",
      [HEAL_FAILED] = "the drive could not store the chunk",
      [HEAL_NOT_AT_FORMER] =
          "too few intact chunks are reachable, and this chunk's previous drive does not have it",
  };
  return words[reason < HEAL_REASONS ? reason : HEAL_FAILED];
}

static bool get_bool(struct byte_reader *r) {
  uint8_t value = get_u8(r);
  if (value > 1) r->failed = true;
  return value;
}

void peer_look_put(struct byte_writer *w, const struct peer_look *look) {
  put_u64(w, look->ticket);
  put_u64(w, look->client_ms);
  put_u8(w, look->unreadable);
  put_u8(w, look->chosen);
  put_u8(w, look->has_chunk);
  put_u8(w, look->queued);
  /* The two share a byte, because 0.5.0 refuses a longer body. */
  put_u8(w, look->unreadable ? look->floored : look->unlisted);
  put_u8(w, look->ended);
  put_u8(w, look->ending);
  put_str16(w, look->bytes);
  put_u8(w, (uint8_t)look->inline_unit_count);
  for (unsigned i = 0; i < look->inline_unit_count; i++) put_u32(w, look->inline_crcs[i]);
  put_str32(w, look->inline_chunk);
}

int peer_look_get(struct slice body, struct peer_look *ret_look) {
  struct byte_reader r = byte_reader_of(body);
  struct peer_look look = {.ticket = get_u64(&r)};
  look.client_ms = get_u64(&r);
  look.unreadable = get_bool(&r);
  look.chosen = get_bool(&r);
  look.has_chunk = get_bool(&r);
  look.queued = get_bool(&r);
  if (look.unreadable)
    look.floored = get_bool(&r);
  else
    look.unlisted = get_bool(&r);
  look.ended = get_bool(&r);
  look.ending = get_bool(&r);
  look.bytes = get_str16(&r);
  look.inline_unit_count = get_u8(&r);
  if (look.inline_unit_count > PEER_UNITS_MAX) return ERR_PROTOCOL;
  for (unsigned i = 0; i < look.inline_unit_count; i++) look.inline_crcs[i] = get_u32(&r);
  look.inline_chunk = get_str32(&r);
  if (r.failed || byte_reader_left(&r) || look.inline_chunk.len > PEER_INLINE_BYTES_MAX)
    return ERR_PROTOCOL;
  *ret_look = look;
  return 0;
}

void peer_work_put(struct byte_writer *w, const struct peer_work *e) {
  put_u8(w, 1);
  put_id(w, &e->bucket);
  put_str16(w, e->key);
  put_version(w, &e->ver);
  put_id(w, &e->op_id);
  put_u8(w, e->type);
  put_u8(w, e->pool);
  put_u8(w, e->bucket_state);
  put_u8(w, e->chosen);
  put_u8(w, e->doubted);
  put_u8(w, e->aside);
  put_u8(w, e->overdue);
  put_u32(w, e->missing);
  put_str16(w, e->row);
}

int peer_work_next(struct byte_reader *r, struct peer_work *ret_entry) {
  if (!get_bool(r)) return r->failed ? ERR_PROTOCOL : 0;
  struct peer_work e = {.bucket = get_id(r)};
  e.key = get_str16(r);
  e.ver = get_version(r);
  e.op_id = get_id(r);
  e.type = get_u8(r);
  e.pool = get_u8(r);
  e.bucket_state = get_u8(r);
  e.chosen = get_bool(r);
  e.doubted = get_bool(r);
  e.aside = get_bool(r);
  e.overdue = get_bool(r);
  e.missing = get_u32(r);
  e.row = get_str16(r);
  if (r->failed || e.key.len > KEY_BYTES_MAX || e.row.len > ROW_BYTES_MAX) return ERR_PROTOCOL;
  if ((e.key.len == 0) != (e.type == RECORD_BUCKET)) return ERR_PROTOCOL;
  *ret_entry = e;
  return 1;
}

void scrub_state_put(struct byte_writer *w, const struct scrub_state *s) {
  put_u64(w, s->number);
  put_u64(w, s->started_ms);
  put_u64(w, s->finished_ms);
  put_u64(w, s->rows);
  put_u64(w, s->findings);
  put_u8(w, s->flags);
  put_str16(w, s->cursor);
}

struct scrub_state scrub_state_get(struct byte_reader *r) {
  struct scrub_state s = {.number = get_u64(r)};
  s.started_ms = get_u64(r);
  s.finished_ms = get_u64(r);
  s.rows = get_u64(r);
  s.findings = get_u64(r);
  s.flags = get_u8(r);
  s.cursor = get_str16(r);
  if (s.cursor.len > WORK_CURSOR_BYTES_MAX) r->failed = true;
  return s;
}

void heal_tally_put(struct byte_writer *w, const struct heal_tally *t) {
  put_u16(w, t->partition);
  put_u8(w, t->pool);
  put_u8(w, t->has_data + t->has_sizes);
  put_u8(w, t->aside + t->not_at_former);
  put_u32(w, t->missing);
  put_u32(w, t->count);
  if (!t->has_sizes) return;
  put_u32(w, t->parts);
  put_u32(w, t->sized);
  put_u64(w, t->bytes);
}

bool heal_tally_next(struct byte_reader *r, struct heal_tally *t) {
  if (byte_reader_left(r) == 0) return false;
  t->partition = get_u16(r);
  t->pool = get_u8(r);
  uint8_t data = get_u8(r);
  t->has_data = data > 0;
  t->has_sizes = data == 2;
  uint8_t aside = get_u8(r);
  t->aside = aside > 0;
  t->not_at_former = aside == 2;
  t->missing = get_u32(r);
  t->count = get_u32(r);
  t->parts = t->has_sizes ? get_u32(r) : 0;
  t->sized = t->has_sizes ? get_u32(r) : 0;
  t->bytes = t->has_sizes ? get_u64(r) : 0;
  if (data > 2) r->failed = true;
  if (aside > 2 || t->partition >= partition_count || t->pool >= MAP_POOLS_MAX) r->failed = true;
  return !r->failed;
}

void peer_state_put(struct byte_writer *w, const struct peer_state *s) {
  put_u8(w, DRIVE_LEVEL);
  put_u8(w, s->vote_state);
  put_u8(w, s->full);
  put_u8(w, s->index_full);
  put_u8(w, s->has_garbage);
  put_u64(w, s->wall_ms);
  put_u64(w, s->undecided_ms);
  put_u64(w, s->rows);
  put_u64(w, s->purge_entries);
  put_u64(w, s->free_bytes);
  put_u64(w, s->total_bytes);
  put_u64(w, s->heal_added);
  put_u64(w, s->healed_per_hour);
  put_u64(w, s->bandwidth);
  put_u64(w, s->client_ms);
  put_u32(w, s->arrived);
  put_u32(w, s->evicted);
  put_u32(w, s->instance_changes);
  scrub_state_put(w, &s->scrub);
}

int peer_state_get(struct slice body, struct peer_state *ret_state) {
  struct byte_reader r = byte_reader_of(body);
  struct heal_tally tally;
  (void)get_u8(&r); /* DRIVE_LEVEL */
  struct peer_state s = {.vote_state = get_u8(&r)};
  s.full = get_bool(&r);
  s.index_full = get_bool(&r);
  s.has_garbage = get_bool(&r);
  s.wall_ms = get_u64(&r);
  s.undecided_ms = get_u64(&r);
  s.rows = get_u64(&r);
  s.purge_entries = get_u64(&r);
  s.free_bytes = get_u64(&r);
  s.total_bytes = get_u64(&r);
  s.heal_added = get_u64(&r);
  s.healed_per_hour = get_u64(&r);
  s.bandwidth = get_u64(&r);
  s.client_ms = get_u64(&r);
  s.arrived = get_u32(&r);
  s.evicted = get_u32(&r);
  s.instance_changes = get_u32(&r);
  s.scrub = scrub_state_get(&r);
  s.tallies = slice_of(r.at, byte_reader_left(&r));
  while (heal_tally_next(&r, &tally)) continue;
  if (r.failed || s.vote_state > VOTE_STATE_WRITTEN_OFF) return ERR_PROTOCOL;
  *ret_state = s;
  return 0;
}
