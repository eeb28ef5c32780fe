/* record.c: see record.h. */
#include "server/replicate/state/record.h"

#include "config/base/alloc.h"
#include "config/base/err.h"

#define FORMAT 1
#define HAS_STRIPPED 0x80u
#define PASS_BITS 0x06u
#define CATALOG_UNUSED_BYTES (6 * 8 + 1) /* Release 0.5.0 expects them. */

/* Returns the length. `out` gets no NUL. */
static size_t text_get(struct byte_reader *r, void *out, size_t max) {
  const struct slice text = get_str16(r);
  r->failed |= text.len > max;
  if (r->failed || text.len == 0) return 0;
  memcpy(out, text.data, text.len);
  return text.len;
}

void error_copy(char to[RECORD_ERROR_BYTES], const char *text) {
  snprintf(to, RECORD_ERROR_BYTES, "%.*s", RECORD_ERROR_BYTES - 1, text);
}

bool error_repeats(const char *stored, const char *text) {
  static const char after[] = " after ", digits[] = "0123456789";
  if (strncmp(stored, text, RECORD_ERROR_BYTES - 1) == 0) return true;
  const char *at = strstr(stored, after);
  if (!at) return false;
  const size_t len = (size_t)(at - stored) + strlen(after);
  if (strncmp(stored, text, len) != 0) return false;
  stored += len;
  text += len;
  return strcmp(stored + strspn(stored, digits), text + strspn(text, digits)) == 0;
}

void key_filter_add(struct key_filter *f, struct slice key) {
  const unsigned bit = s3_key_hash(key) % (8 * sizeof f->bits);
  f->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
}

bool key_filter_may_have(const struct key_filter *f, struct slice key) {
  const unsigned bit = s3_key_hash(key) % (8 * sizeof f->bits);
  return f->bits[bit / 8] & 1u << bit % 8;
}

/* ---- failed keys ---- */

bool date_set_has(const struct date_set *s, uint64_t time_ms) {
  bool has = time_ms >= s->first_ms && time_ms <= s->last_ms;
  for (size_t i = 0; i < ARRAY_LEN(s->dates_ms); i++) has |= s->dates_ms[i] == time_ms;
  return has && time_ms;
}

static void date_set_widen(struct date_set *s, uint64_t first_ms, uint64_t last_ms) {
  s->first_ms = time_earlier(s->first_ms, first_ms);
  s->last_ms = MAX(s->last_ms, last_ms);
}

void date_set_add(struct date_set *s, uint64_t time_ms) {
  size_t i = 0;
  if (date_set_has(s, time_ms)) return;
  while (i < ARRAY_LEN(s->dates_ms) && s->dates_ms[i]) i++;
  if (i < ARRAY_LEN(s->dates_ms))
    s->dates_ms[i] = time_ms;
  else
    date_set_widen(s, time_ms, time_ms);
}

void date_set_merge(struct date_set *s, const struct date_set *other) {
  date_set_widen(s, other->first_ms, other->last_ms);
  for (size_t i = 0; i < ARRAY_LEN(other->dates_ms); i++) date_set_add(s, other->dates_ms[i]);
}

static void cause_get(struct byte_reader *r, struct failure *f) {
  f->time_ms = get_u64(r);
  const uint8_t kind = get_u8(r);
  f->kind = kind < FAILURE_PERMANENT ? (enum failure_kind)kind : FAILURE_PERMANENT;
  text_get(r, f->why, sizeof f->why - 1);
}

static void cause_put(struct byte_writer *w, const struct failure *f) {
  put_u64(w, f->time_ms);
  put_u8(w, (uint8_t)f->kind);
  put_str16(w, slice_str(f->why));
}

static enum hides hides_get(struct byte_reader *r) {
  const uint8_t hides = get_u8(r);
  return r->failed || hides > HIDES_ANYTHING ? HIDES_NEW_COPY : (enum hides)hides;
}

struct failure failure_decode(struct slice bytes) {
  struct byte_reader r = byte_reader_of(bytes);
  struct failure f = {0};
  cause_get(&r, &f);
  f.hides = hides_get(&r);
  const struct id128 gap = get_id(&r);
  f.has_gap = !id128_is_zero(&gap);
  f.only_recheck = byte_reader_left(&r) && get_u8(&r);
  if (byte_reader_left(&r)) {
    for (size_t i = 0; i < ARRAY_LEN(f.unsent.dates_ms); i++) f.unsent.dates_ms[i] = get_u64(&r);
    f.unsent.first_ms = get_u64(&r);
    f.unsent.last_ms = get_u64(&r);
  }
  return r.failed ? (struct failure){0} : f;
}

void failure_encode(const struct failure *f, struct byte_writer *w) {
  cause_put(w, f);
  put_u8(w, (uint8_t)f->hides);
  put_id(w, &(struct id128){{f->has_gap}});
  put_u8(w, f->only_recheck);
  for (size_t i = 0; i < ARRAY_LEN(f->unsent.dates_ms); i++) put_u64(w, f->unsent.dates_ms[i]);
  put_u64(w, f->unsent.first_ms);
  put_u64(w, f->unsent.last_ms);
}

void failure_totals_add(struct failure_totals *totals, const struct failure *f) {
  if (f->kind == FAILURE_TRANSIENT)
    totals->transient_ms = time_earlier(totals->transient_ms, f->time_ms);
  if (f->kind == FAILURE_DENIED && totals->denied++ == 0) error_copy(totals->denial, f->why);
}

struct failure *failure_page_add(struct failure_page *page, struct slice key) {
  page->items = alloc_checked(reallocarray(page->items, page->count + 1, sizeof *page->items));
  page->items[page->count] = (struct failed_key){slice_of(xmemdup(key.data, key.len), key.len)};
  return &page->items[page->count++].failure;
}

void failure_page_free(struct failure_page *page) {
  while (page->count) free((void *)page->items[--page->count].key.data);
  free(TAKE(page->items));
}

/* ---- a target's record ---- */

/* Reads the part that 0.3.0 has written. It may end after the names, or after the hashes. */
static bool legacy_get(struct byte_reader *in, struct record *r, struct failure_page *named) {
  uint64_t *const numbers[] = {&r->rules_ms,     &r->since_ms,      &r->scan.due_ms,
                               &r->scan.from_ms, &r->scan.until_ms, &r->compared,
                               &r->failed.count, &r->repeat_ms,     &r->refused_ms};
  if (get_u8(in) != FORMAT) return false;
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) *numbers[i] = get_u64(in);
  r->scan_deletes = get_u8(in);
  text_get(in, r->error, sizeof r->error - 1);
  for (unsigned left = get_u8(in); left > 0; left--) {
    const struct slice key = get_str16(in);
    if (left > RECORD_NAMES_MAX || key.len == 0 || key.len > OBJECT_KEY_BYTES_MAX) return false;
    cause_get(in, failure_page_add(named, key));
  }
  if (!in->failed && byte_reader_left(in) > 0) {
    get_u64(in);
    get_bytes(in, (size_t)get_u16(in) * S3_KEY_HASH_BYTES);
  }
  if (in->failed) return false;
  r->spared.prefix_len = get_u16(in);
  r->spared.prefix_crc = get_u32(in);
  r->spared.known =
      text_get(in, &r->spared.filter, sizeof r->spared.filter) == sizeof r->spared.filter;
  for (unsigned i = 0; i < named->count; i++) named->items[i].failure.hides = hides_get(in);
  r->failed.count += named->count;
  return true;
}

/* Writes the first part. The second has the failed keys, and all later releases read that. */
static void legacy_put(struct byte_writer *w, const struct record *r) {
  const uint64_t numbers[] = {r->rules_ms,     r->since_ms,      r->scan.due_ms,
                              r->scan.from_ms, r->scan.until_ms, r->compared,
                              r->failed.count, r->repeat_ms,     r->refused_ms};
  put_u8(w, FORMAT);
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) put_u64(w, numbers[i]);
  put_u8(w, r->scan_deletes);
  put_str16(w, slice_str(r->error));
  put_u8(w, 0);  /* no names */
  put_u64(w, 0); /* no time of a key without a hash */
  put_u16(w, 0); /* no hashes */
  put_u16(w, r->spared.prefix_len);
  put_u32(w, r->spared.prefix_crc);
  put_str16(w, slice_of(&r->spared.filter, r->spared.known ? sizeof r->spared.filter : 0));
}

int record_decode(struct slice bytes, struct record *ret, struct failure_page *named) {
  struct byte_reader in = byte_reader_of(bytes);
  struct record r = {0};
  const bool valid = legacy_get(&in, &r, named);
  if (valid && (in.failed || byte_reader_left(&in) == 0)) {
    *ret = r;
    return 0;
  }
  failure_page_free(named);
  r.repeat_ms = get_u64(&in);
  r.scan_deletes = get_u8(&in);
  r.scan_id = get_id(&in);
  r.spared.rows = get_id(&in);
  r.failed.rows = get_id(&in);
  r.failed.count = get_u64(&in);
  r.failed.generation = get_u64(&in);
  get_u8(&in);
  r.failed.totals.transient_ms = get_u64(&in);
  r.failed.totals.denied = get_u64(&in);
  text_get(&in, r.failed.totals.denial, RECORD_ERROR_BYTES - 1);
  if (!in.failed && byte_reader_left(&in)) {
    r.resume.len = text_get(&in, r.resume.key, sizeof r.resume.key);
    const unsigned flags = get_u8(&in);
    r.resume.deletes = flags & 1;
    r.resume.pass = MIN((flags & PASS_BITS) >> 1, (unsigned)PASS_DELETES);
    if (flags & HAS_STRIPPED) r.stripped = get_u64(&in);
  }
  /* Release 0.5.0 may have written more, about other writers of the target. */
  if (!valid || in.failed) return ERR_CORRUPT;
  *ret = r;
  return 0;
}

void record_encode(const struct record *r, struct byte_writer *w) {
  legacy_put(w, r);
  put_u64(w, r->repeat_ms);
  put_u8(w, r->scan_deletes);
  put_id(w, &r->scan_id);
  put_id(w, &r->spared.rows);
  put_id(w, &r->failed.rows);
  put_u64(w, r->failed.count);
  put_u64(w, r->failed.generation);
  put_u8(w, r->failed.count > 0); /* For release 0.5.0: some row may stand for a DELETE. */
  put_u64(w, r->failed.totals.transient_ms);
  put_u64(w, r->failed.totals.denied);
  put_str16(w, slice_str(r->failed.totals.denial));
  const unsigned parts = r->stripped ? HAS_STRIPPED : 0;
  if (!r->resume.len && !r->resume.pass && !parts) return;
  put_str16(w, slice_of(r->resume.key, r->resume.len));
  put_u8(w, (uint8_t)(r->resume.pass << 1 | r->resume.deletes | parts));
  if (r->stripped) put_u64(w, r->stripped);
}

bool record_add_scan(struct record *r, struct s3_pending_scan span) {
  const struct s3_pending_scan old = r->scan;
  r->scan.due_ms = time_earlier(old.due_ms, MAX(span.due_ms, 1));
  r->scan.from_ms = old.due_ms ? MIN(old.from_ms, span.from_ms) : span.from_ms;
  r->scan.until_ms = MAX(old.until_ms, span.until_ms);
  const bool had_begun = r->resume.len || r->resume.pass;
  r->resume.pass = PASS_COPIES;
  r->resume.len = 0;
  return had_begun || memcmp(&old, &r->scan, sizeof old) != 0;
}

/* A span must include what other hosts have written since their clocks came back. */
bool record_rewind(struct record *r, uint64_t now_ms) {
  uint64_t *const dates_ms[] = {&r->since_ms, &r->scan.due_ms, &r->scan.from_ms, &r->refused_ms,
                                &r->failed.totals.transient_ms};
  bool changed = false;
  for (size_t i = 0; i < ARRAY_LEN(dates_ms); i++) {
    if (!s3_date_is_ahead(*dates_ms[i], now_ms)) continue;
    *dates_ms[i] = now_ms > S3_DATES_APART_MS ? now_ms - S3_DATES_APART_MS : 1;
    changed = true;
  }
  return changed;
}

/* ---- a catalog's record ---- */

struct catalog_record catalog_record_decode(struct slice bytes) {
  struct byte_reader r = byte_reader_of(bytes);
  struct catalog_record c = {0};
  if (get_u8(&r) != FORMAT) return c;
  c.content_hash = get_u64(&r);
  c.copied_ms = get_u64(&r);
  c.failing_since_ms = get_u64(&r);
  get_bytes(&r, CATALOG_UNUSED_BYTES);
  text_get(&r, c.error, sizeof c.error - 1);
  return r.failed ? (struct catalog_record){0} : c;
}

void catalog_record_encode(const struct catalog_record *c, struct byte_writer *w) {
  put_u8(w, FORMAT);
  put_u64(w, c->content_hash);
  put_u64(w, c->copied_ms);
  put_u64(w, c->failing_since_ms);
  for (unsigned i = 0; i < CATALOG_UNUSED_BYTES; i++) put_u8(w, 0);
  put_str16(w, slice_str(c->error));
}

/* ---- a recovery point's record ---- */

struct point_record point_record_decode(struct slice bytes) {
  struct byte_reader r = byte_reader_of(bytes);
  struct point_record p = {0};
  uint64_t *const numbers[] = {&p.number,      &p.time_ms, &p.catalog_ms, &p.etag_hash, &p.behind,
                               &p.outdated_ms, &p.drafts,  &p.asked,      &p.answered};
  if (get_u8(&r) != FORMAT) return p;
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) *numbers[i] = get_u64(&r);
  text_get(&r, p.error, sizeof p.error - 1);
  for (size_t i = 0; p.behind && i < sizeof p.behind_names.bits; i++)
    p.behind_names.bits[i] = get_u8(&r);
  if (!r.failed && byte_reader_left(&r)) p.lacking = get_u64(&r);
  for (size_t i = 0; p.lacking && i < sizeof p.lacking_names.bits; i++)
    p.lacking_names.bits[i] = get_u8(&r);
  if (!r.failed && byte_reader_left(&r)) p.lines_from = get_u64(&r);
  return r.failed ? (struct point_record){0} : p;
}

void point_record_encode(const struct point_record *p, struct byte_writer *w) {
  const uint64_t numbers[] = {p->number,      p->time_ms, p->catalog_ms, p->etag_hash, p->behind,
                              p->outdated_ms, p->drafts,  p->asked,      p->answered};
  put_u8(w, FORMAT);
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) put_u64(w, numbers[i]);
  put_str16(w, slice_str(p->error));
  if (p->behind) put_bytes(w, slice_of(p->behind_names.bits, sizeof p->behind_names.bits));
  put_u64(w, p->lacking);
  if (p->lacking) put_bytes(w, slice_of(p->lacking_names.bits, sizeof p->lacking_names.bits));
  put_u64(w, p->lines_from);
}
