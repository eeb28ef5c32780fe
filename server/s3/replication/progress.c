/* progress.c: see progress.h. */
#include "server/s3/replication/progress.h"

#include <errno.h>
#include <stdlib.h>

#include "codec/sum/crc32c.h"
#include "codec/sum/digest.h"
#include "config/base/err.h"
#include "storage/object/doc/doc.h"

#define FORMAT 1
_Static_assert((S3_PROGRESS_NAMED_MAX + 1) * sizeof(struct s3_refused_key) +
                       S3_UNNAMED_HASHES_MAX * 8 + sizeof(struct s3_old_keys) <
                   DOC_BYTES_MAX,
               "a record is one document");

static size_t text_get(struct byte_reader *r, void *out, size_t max) {
  const struct slice text = get_str16(r);
  r->failed |= text.len > max;
  if (r->failed || text.len == 0) return 0;
  memcpy(out, text.data, text.len);
  return text.len;
}

/* A record may end before this part. */
static int unnamed_get(struct byte_reader *r, struct s3_unnamed *u) {
  if (r->failed || byte_reader_left(r) == 0) return r->failed ? ERR_CORRUPT : 0;
  u->unknown_ms = get_u64(r);
  const unsigned count = get_u16(r);
  if (count > S3_UNNAMED_HASHES_MAX) return ERR_CORRUPT;
  if (count && !(u->hashes = calloc(count, sizeof *u->hashes))) return -ENOMEM;
  while (u->hash_count < count) u->hashes[u->hash_count++] = get_u64(r);
  return r->failed ? ERR_CORRUPT : 0;
}

/* A record may end before this part too. */
static void deletes_get(struct byte_reader *r, struct s3_progress *p) {
  struct s3_old_keys *old = &p->old_keys;
  old->prefix_len = get_u16(r);
  old->prefix_crc = get_u32(r);
  old->known = text_get(r, old->lacked, sizeof old->lacked) == sizeof old->lacked;
  for (unsigned i = 0; i < p->named_count; i++) {
    const uint8_t hides = get_u8(r);
    p->named[i].hides =
        r->failed || hides > S3_HIDES_ANYTHING ? S3_HIDES_NEW_COPY : (enum s3_hides)hides;
  }
}

int s3_progress_decode(struct slice bytes, struct s3_progress *ret_progress) {
  if (bytes.len == 0) return ERR_CORRUPT;
  struct byte_reader r = byte_reader_of(bytes);
  struct s3_progress p = {0};
  uint64_t *const numbers[] = {&p.rules_ms,      &p.since_ms,      &p.owed_ms,
                               &p.owed_from_ms,  &p.owed_until_ms, &p.compared,
                               &p.unnamed.count, &p.repeat_ms,     &p.refused_ms};
  if (get_u8(&r) != FORMAT) return ERR_CORRUPT;
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) *numbers[i] = get_u64(&r);
  p.owes_deletes = get_u8(&r);
  text_get(&r, p.error, sizeof p.error - 1);
  p.named_count = get_u8(&r);
  if (p.named_count > S3_PROGRESS_NAMED_MAX) return ERR_CORRUPT;
  if (p.named_count && !(p.named = calloc(p.named_count, sizeof *p.named))) return -ENOMEM;
  for (unsigned i = 0; i < p.named_count; i++) {
    struct s3_refused_key *k = &p.named[i];
    k->key_len = text_get(&r, k->key, sizeof k->key);
    k->time_ms = get_u64(&r);
    const uint8_t kind = get_u8(&r);
    k->kind = kind < S3_REFUSAL_LASTING ? (enum s3_refusal)kind : S3_REFUSAL_LASTING;
    text_get(&r, k->why, sizeof k->why - 1);
  }
  const int err = unnamed_get(&r, &p.unnamed);
  if (err < 0) {
    s3_progress_free(&p);
    return err;
  }
  deletes_get(&r, &p);
  *ret_progress = p;
  return 0;
}

void s3_progress_encode(const struct s3_progress *p, struct byte_writer *w) {
  const uint64_t numbers[] = {p->rules_ms,      p->since_ms,      p->owed_ms,
                              p->owed_from_ms,  p->owed_until_ms, p->compared,
                              p->unnamed.count, p->repeat_ms,     p->refused_ms};
  put_u8(w, FORMAT);
  for (size_t i = 0; i < ARRAY_LEN(numbers); i++) put_u64(w, numbers[i]);
  put_u8(w, p->owes_deletes);
  put_str16(w, slice_str(p->error));
  put_u8(w, (uint8_t)p->named_count);
  for (unsigned i = 0; i < p->named_count; i++) {
    const struct s3_refused_key *k = &p->named[i];
    put_str16(w, slice_of(k->key, k->key_len));
    put_u64(w, k->time_ms);
    put_u8(w, (uint8_t)k->kind);
    put_str16(w, slice_str(k->why));
  }
  put_u64(w, p->unnamed.unknown_ms);
  put_u16(w, (uint16_t)p->unnamed.hash_count);
  for (unsigned i = 0; i < p->unnamed.hash_count; i++) put_u64(w, p->unnamed.hashes[i]);
  put_u16(w, p->old_keys.prefix_len);
  put_u32(w, p->old_keys.prefix_crc);
  put_str16(w, slice_of(p->old_keys.lacked, p->old_keys.known ? sizeof p->old_keys.lacked : 0));
  for (unsigned i = 0; i < p->named_count; i++) put_u8(w, (uint8_t)p->named[i].hides);
}

void s3_progress_free(struct s3_progress *p) {
  free(p->named);
  s3_unnamed_free(&p->unnamed);
  *p = (struct s3_progress){0};
}

bool s3_progress_owe(struct s3_progress *p, uint64_t due_ms, uint64_t from_ms, uint64_t until_ms) {
  const bool was = p->owed_ms != 0;
  due_ms = MAX(due_ms, 1);
  if (was && p->owed_ms <= due_ms && p->owed_from_ms <= from_ms && p->owed_until_ms >= until_ms)
    return false;
  p->owed_ms = was ? MIN(p->owed_ms, due_ms) : due_ms;
  p->owed_from_ms = was ? MIN(p->owed_from_ms, from_ms) : from_ms;
  p->owed_until_ms = was ? MAX(p->owed_until_ms, until_ms) : until_ms;
  return true;
}

static bool date_rewind(uint64_t *date_ms, uint64_t now_ms, uint64_t to_ms) {
  if (!s3_date_is_ahead(*date_ms, now_ms)) return false;
  *date_ms = to_ms;
  return true;
}

/* A span must include what other hosts have written since their clocks came back. */
bool s3_progress_rewind(struct s3_progress *p, uint64_t now_ms) {
  const uint64_t early_ms = now_ms > S3_DATES_APART_MS ? now_ms - S3_DATES_APART_MS : 1;
  bool changed = date_rewind(&p->since_ms, now_ms, early_ms);
  changed |= date_rewind(&p->owed_ms, now_ms, early_ms);
  changed |= date_rewind(&p->owed_from_ms, now_ms, early_ms);
  changed |= date_rewind(&p->refused_ms, now_ms, early_ms);
  changed |= date_rewind(&p->unnamed.unknown_ms, now_ms, now_ms);
  for (unsigned i = 0; i < p->named_count; i++)
    changed |= date_rewind(&p->named[i].time_ms, now_ms, early_ms);
  return changed;
}

struct s3_refused_key *s3_progress_find(const struct s3_progress *p, struct slice key) {
  for (unsigned i = 0; i < p->named_count; i++)
    if (slice_eq(key, slice_of(p->named[i].key, p->named[i].key_len))) return &p->named[i];
  return NULL;
}

struct s3_refused_key *s3_progress_name(struct s3_progress *p, struct slice key, uint64_t time_ms) {
  struct s3_refused_key *k = s3_progress_find(p, key);
  if (k) {
    k->time_ms = MIN(k->time_ms, time_ms);
    return k;
  }
  if (p->named_count == S3_PROGRESS_NAMED_MAX || !key.len || key.len > sizeof k->key) return NULL;
  struct s3_refused_key *all = reallocarray(p->named, p->named_count + 1, sizeof *all);
  if (!all) return NULL;
  p->named = all;
  k = &all[p->named_count++];
  *k = (struct s3_refused_key){.key_len = key.len, .time_ms = time_ms};
  memcpy(k->key, key.data, key.len);
  return k;
}

void s3_progress_forget(struct s3_progress *p, struct s3_refused_key *named) {
  p->named_count--;
  memmove(named, named + 1, (size_t)(p->named + p->named_count - named) * sizeof *named);
}

uint64_t s3_progress_oldest_ms(const struct s3_progress *p) {
  uint64_t oldest = p->owed_ms;
  for (unsigned i = 0; i < p->named_count; i++)
    if (p->named[i].kind == S3_REFUSAL_PASSING && (!oldest || p->named[i].time_ms < oldest))
      oldest = p->named[i].time_ms;
  return oldest;
}

static uint64_t key_hash(struct slice key) {
  uint8_t sum[SHA256_LEN];
  sha256(key.data, key.len, sum);
  return load_be64(sum);
}

void s3_old_keys_begin(struct s3_old_keys *old, struct slice prefix, bool lacks_all) {
  old->known = true;
  old->prefix_len = (uint16_t)prefix.len;
  old->prefix_crc = crc32c(0, prefix.data, prefix.len);
  memset(old->lacked, lacks_all ? 0xff : 0, sizeof old->lacked);
}

void s3_old_keys_lack(struct s3_old_keys *old, struct slice key) {
  const unsigned bit = key_hash(key) % S3_OLD_KEYS_BITS;
  old->lacked[bit / 8] |= (uint8_t)(1u << bit % 8);
}

bool s3_old_keys_had(const struct s3_old_keys *old, struct slice key) {
  const unsigned bit = key_hash(key) % S3_OLD_KEYS_BITS;
  return old->known && key.len >= old->prefix_len &&
         crc32c(0, key.data, old->prefix_len) == old->prefix_crc &&
         !(old->lacked[bit / 8] & 1u << bit % 8);
}

static uint64_t *unnamed_find(const struct s3_unnamed *u, struct slice key) {
  const uint64_t hash = u->hash_count ? key_hash(key) : 0;
  for (unsigned i = 0; i < u->hash_count; i++)
    if (u->hashes[i] == hash) return &u->hashes[i];
  return NULL;
}

bool s3_unnamed_has(const struct s3_unnamed *u, struct slice key) {
  return unnamed_find(u, key) != NULL;
}

void s3_unnamed_add(struct s3_unnamed *u, struct slice key, uint64_t now_ms) {
  if (unnamed_find(u, key)) return;
  uint64_t *all = u->hash_count < S3_UNNAMED_HASHES_MAX
                      ? reallocarray(u->hashes, u->hash_count + 1, sizeof *all)
                      : NULL;
  u->count++;
  if (!all) {
    u->unknown_ms = MAX(u->unknown_ms, now_ms);
    return;
  }
  u->hashes = all;
  all[u->hash_count++] = key_hash(key);
}

bool s3_unnamed_drop(struct s3_unnamed *u, struct slice key) {
  uint64_t *hash = unnamed_find(u, key);
  if (!hash) return false;
  *hash = u->hashes[--u->hash_count];
  u->count -= u->count > 0;
  return true;
}

void s3_unnamed_free(struct s3_unnamed *u) {
  free(u->hashes);
  *u = (struct s3_unnamed){0};
}
