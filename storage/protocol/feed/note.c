/* note.c: the bytes of a note.
 *
 *   stamp 16 | time u64 | kind u8 | flags u8 | bucket 16 | its name str16 | version id str16
 *   detail str16
 *   for each consumer: name str16 | limit u32 (0: it does not compare) | memo str16 */
#include "storage/protocol/feed/note.h"

#include "config/base/err.h"

#define NOTE_IN_REGISTER 1u
#define NOTE_OF_NULL 2u
#define NOTE_OF_NOTHING 4u
#define NOTE_FLAGS_AT 25

void feed_note_put(struct byte_writer *w, const struct feed_note *note) {
  put_id(w, &note->stamp);
  put_u64(w, note->time_ms);
  put_u8(w, (uint8_t)note->kind);
  put_u8(w, (note->in_register ? NOTE_IN_REGISTER : 0) | (note->of_null ? NOTE_OF_NULL : 0));
  put_id(w, &note->bucket);
  put_str16(w, note->bucket_name);
  put_str16(w, note->version_id);
  put_str16(w, note->detail);
}

void feed_note_put_want(struct byte_writer *w, const struct feed_want *want) {
  put_str16(w, want->consumer);
  put_u32(w, !want->compares ? 0 : want->limit ? want->limit : FEED_ENTRIES_MAX);
  put_str16(w, want->memo);
}

void feed_note_stamp(uint8_t *note, const struct id128 *stamp) {
  memcpy(note, stamp->bytes, sizeof stamp->bytes);
}

void feed_note_time(uint8_t *note, uint64_t time_ms) {
  store_be64(note + sizeof(struct id128), time_ms);
}

void feed_note_set_of_nothing(uint8_t *note) {
  note[NOTE_FLAGS_AT] |= NOTE_OF_NOTHING;
}

bool feed_note_next(struct slice *wants, struct feed_want *ret_want) {
  struct byte_reader r = byte_reader_of(*wants);
  struct feed_want want = {.consumer = get_str16(&r)};
  want.limit = get_u32(&r);
  want.compares = want.limit > 0;
  want.memo = get_str16(&r);
  if (r.failed || want.consumer.len == 0 || want.consumer.len > FEED_NAME_BYTES_MAX ||
      memchr(want.consumer.data, 0, want.consumer.len))
    return false;
  *wants = get_bytes(&r, byte_reader_left(&r));
  *ret_want = want;
  return true;
}

int feed_note_get(struct slice bytes, struct feed_note *ret_note) {
  struct byte_reader r = byte_reader_of(bytes);
  struct feed_note note = {.stamp = get_id(&r)};
  struct feed_want want;
  note.time_ms = get_u64(&r);
  note.kind = get_u8(&r);
  const uint8_t flags = get_u8(&r);
  note.in_register = flags & NOTE_IN_REGISTER;
  note.of_null = flags & NOTE_OF_NULL;
  note.of_nothing = flags & NOTE_OF_NOTHING;
  note.bucket = get_id(&r);
  note.bucket_name = get_str16(&r);
  note.version_id = get_str16(&r);
  note.detail = get_str16(&r);
  note.wants = get_bytes(&r, byte_reader_left(&r));
  if (r.failed || note.kind < FEED_CREATED || note.kind >= FEED_GAP) return ERR_CORRUPT;
  if (note.version_id.len > VERSION_ID_BYTES_MAX) return ERR_CORRUPT;
  struct slice rest = note.wants;
  while (feed_note_next(&rest, &want)) continue;
  if (rest.len > 0) return ERR_CORRUPT;
  *ret_note = note;
  return 0;
}
