/* zip_format.c: see zip_format.h. */
#include "server/console/zip_format.h"

#include <stdio.h>
#include <time.h>

#include "codec/sum/checksum.h"
#include "server/xml/write.h"

#define STEP_BYTES_MAX 255 /* of a file's name on the usual file systems */
#define STEM_BYTES_MAX 200
#define ENDING_BYTES_MAX 16
#define FLAG_TRAILER 0x0008
#define FLAG_UTF8 0x0800
#define VERSION_PLAIN 20
#define VERSION_ZIP64 45
#define MADE_ON_UNIX 0x0300
#define EXTRA_ZIP64 0x0001
#define EXTRA_TIME 0x5455
#define EXTRA_TIME_BYTES 9
#define DOS_FIRST_S 315532800 /* 1980 */

/* ---- names ---- */

/* Returns the length of the character at `at`, or 0 if its first byte must not stand in a name.
 * Windows would take the colon of "C:" for a drive. */
static unsigned step_character(struct slice step, size_t at) {
  const uint8_t c = step.data[at];
  if (c < ' ' || c == 0x7f || c == '\\' || (c == ':' && at == 1)) return 0;
  return utf8_sequence(slice_of(step.data + at, step.len - at));
}

/* Windows drops dots and spaces at the end of a name, so ".. " is as bad as "..". */
static bool step_is_blank(struct slice step) {
  for (size_t at = 0; at < step.len; at++)
    if (step.data[at] != '.' && step.data[at] != ' ') return false;
  return true;
}

static bool step_is_plain(struct slice step) {
  for (size_t at = 0, len; at < step.len; at += len) {
    len = step_character(step, at);
    if (len == 0) return false;
  }
  return step.len <= STEP_BYTES_MAX && !step_is_blank(step);
}

static void step_put_cleaned(struct byte_writer *w, struct slice step, size_t from, size_t to) {
  for (size_t at = from; at < to;) {
    const unsigned len = step_character(step, at);
    put_bytes(w, len ? slice_of(step.data + at, len) : SLICE_LIT("_"));
    at += MAX(len, 1u);
  }
}

/* The sum stands before the ending, so that the file still opens with its program. */
static void step_put_changed(struct byte_writer *w, struct slice step) {
  char sum[sizeof "~01234567"];
  snprintf(sum, sizeof sum, "~%08x", crc32_gzip(0, step.data, step.len));
  if (step_is_blank(step)) {
    put_u8(w, '_');
    put_bytes(w, slice_str(sum));
    return;
  }
  const uint8_t *dot = memrchr(step.data, '.', step.len);
  size_t stem = dot ? (size_t)(dot - step.data) : step.len;
  if (step.len - stem > ENDING_BYTES_MAX) stem = step.len;
  step_put_cleaned(w, step, 0, MIN(stem, (size_t)STEM_BYTES_MAX));
  put_bytes(w, slice_str(sum));
  step_put_cleaned(w, step, stem, step.len);
}

void zip_put_name(struct byte_writer *w, struct slice path, bool is_folder, bool clashes) {
  for (size_t at = 0, end = 0; end < path.len + !is_folder; end++) {
    const bool last = end == path.len;
    if (!last && path.data[end] != '/') continue;
    const struct slice step = slice_of(path.data + at, end - at);
    if (step_is_plain(step) && !(last && clashes))
      put_bytes(w, step);
    else
      step_put_changed(w, step);
    if (!last) put_u8(w, '/');
    at = end + 1;
  }
}

/* ---- records ---- */

static void put_le(struct byte_writer *w, unsigned bytes, uint64_t value) {
  for (unsigned i = 0; i < bytes; i++) put_u8(w, (uint8_t)(value >> 8 * i));
}

/* The highest value of a field says that the ZIP64 record has the real one. */
static void put_capped(struct byte_writer *w, unsigned bytes, uint64_t value) {
  put_le(w, bytes, MIN(value, bytes == 2 ? (uint64_t)UINT16_MAX : (uint64_t)UINT32_MAX));
}

static bool is_large(const struct zip_entry *e) {
  return e->size >= UINT32_MAX;
}

static void put_dos_time(struct byte_writer *w, uint64_t seconds) {
  const time_t when = (time_t)MIN(MAX(seconds, (uint64_t)DOS_FIRST_S), (uint64_t)UINT32_MAX);
  struct tm t;
  gmtime_r(&when, &t);
  put_le(w, 2, (uint64_t)(t.tm_hour << 11 | t.tm_min << 5 | t.tm_sec / 2));
  put_le(w, 2, (uint64_t)((t.tm_year - 80) << 9 | (t.tm_mon + 1) << 5 | t.tm_mday));
}

/* Writes the fields that header and directory share. `wide` numbers will stand in the ZIP64 field:
 * both sizes, and then the offset. */
static void put_shared(struct byte_writer *w, const struct zip_entry *e, uint32_t crc,
                       size_t name_len, unsigned wide) {
  const uint64_t size = wide ? UINT32_MAX : e->size;
  put_le(w, 2, is_large(e) || e->offset >= UINT32_MAX ? VERSION_ZIP64 : VERSION_PLAIN);
  put_le(w, 2, FLAG_UTF8 | (e->size ? FLAG_TRAILER : 0));
  put_le(w, 2, 0); /* stored */
  put_dos_time(w, e->mtime_s);
  put_le(w, 4, crc);
  put_le(w, 4, size);
  put_le(w, 4, size);
  put_le(w, 2, name_len);
  put_le(w, 2, EXTRA_TIME_BYTES + (wide ? 4 + 8 * wide : 0));
}

static void put_extras(struct byte_writer *w, const struct zip_entry *e, unsigned wide) {
  if (wide) {
    put_le(w, 2, EXTRA_ZIP64);
    put_le(w, 2, 8 * (uint64_t)wide);
  }
  for (unsigned i = 0; i < wide; i++) put_le(w, 8, i < 2 ? e->size : e->offset);
  put_le(w, 2, EXTRA_TIME);
  put_le(w, 2, EXTRA_TIME_BYTES - 4);
  put_u8(w, 1); /* The time of the last change follows, in UTC. */
  put_capped(w, 4, e->mtime_s);
}

/* The header has the size although a trailer follows. A program that reads from a pipe could not
 * find the end of uncompressed bytes otherwise. */
void zip_put_header(struct byte_writer *w, const struct zip_entry *e, struct slice name) {
  const unsigned wide = is_large(e) ? 2 : 0;
  put_bytes(w, SLICE_LIT("PK\3\4"));
  put_shared(w, e, 0, name.len, wide);
  put_bytes(w, name);
  put_extras(w, e, wide);
}

void zip_put_trailer(struct byte_writer *w, const struct zip_entry *e) {
  if (e->size == 0) return;
  put_bytes(w, SLICE_LIT("PK\7\10"));
  put_le(w, 4, e->crc);
  put_le(w, is_large(e) ? 8 : 4, e->size);
  put_le(w, is_large(e) ? 8 : 4, e->size);
}

void zip_put_directory(struct byte_writer *w, const struct zip_entry *e, struct slice name) {
  const unsigned wide = e->offset >= UINT32_MAX ? 3 : is_large(e) ? 2 : 0;
  const bool is_folder = name.len > 0 && name.data[name.len - 1] == '/';
  put_bytes(w, SLICE_LIT("PK\1\2"));
  put_le(w, 2, MADE_ON_UNIX | VERSION_ZIP64);
  put_shared(w, e, e->crc, name.len, wide);
  put_le(w, 6, 0); /* no comment, first disk, binary */
  put_le(w, 2, is_folder ? 0x10 : 0);
  put_le(w, 2, is_folder ? 040755 : 0100644);
  put_capped(w, 4, e->offset);
  put_bytes(w, name);
  put_extras(w, e, wide);
}

void zip_put_end(struct byte_writer *w, uint64_t count, uint64_t offset, uint64_t size) {
  if (count >= UINT16_MAX || offset >= UINT32_MAX || size >= UINT32_MAX) {
    put_bytes(w, SLICE_LIT("PK\6\6"));
    put_le(w, 8, 44); /* the rest of this record */
    put_le(w, 2, MADE_ON_UNIX | VERSION_ZIP64);
    put_le(w, 2, VERSION_ZIP64);
    put_le(w, 8, 0); /* two numbers of disks */
    put_le(w, 8, count);
    put_le(w, 8, count);
    put_le(w, 8, size);
    put_le(w, 8, offset);
    put_bytes(w, SLICE_LIT("PK\6\7"));
    put_le(w, 4, 0);
    put_le(w, 8, offset + size);
    put_le(w, 4, 1); /* disks */
  }
  put_bytes(w, SLICE_LIT("PK\5\6"));
  put_le(w, 4, 0); /* two numbers of disks */
  put_capped(w, 2, count);
  put_capped(w, 2, count);
  put_capped(w, 4, size);
  put_capped(w, 4, offset);
  put_le(w, 2, 0); /* no comment */
}
