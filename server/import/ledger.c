/* ledger.c: see ledger.h.
 *
 * The file is a row of hash tables, each with four times the pages of the one before. A hash has
 * one page in each table, and stands in the first of them that had room. So nothing ever moves, and
 * a million versions need seven tables. Zero is a free place, also in a hole or beyond the end. */
#include "server/import/ledger.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "codec/sum/digest.h"

#define PAGE_HASHES 512
#define TABLES_MAX 16

static int hash_of(uint8_t mark, const struct copy_candidate *v, uint8_t ret_sum[SHA256_LEN]) {
  const struct slice texts[] = {v->key, v->version_id, v->etag};
  uint8_t number[8];
  struct digest d;
  if (digest_begin(&d, DIGEST_SHA256) < 0) return -ENOMEM;
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
    store_be64(number, texts[i].len);
    digest_update(&d, number, sizeof number);
    if (texts[i].len) digest_update(&d, texts[i].data, texts[i].len);
  }
  store_be64(number, v->time_ms);
  digest_update(&d, number, sizeof number);
  if (mark != LEDGER_ARRIVED) digest_update(&d, &mark, sizeof mark);
  digest_end(&d, ret_sum);
  return 0;
}

/* Returns 1 if the version was there already, or else 0. */
static int ledger_find(int fd, enum ledger_mark mark, const struct copy_candidate *version,
                       bool adds) {
  uint8_t sum[SHA256_LEN];
  uint64_t hash, first = 0;
  const int err = hash_of((uint8_t)mark, version, sum);
  if (err < 0) return err;
  sum[0] |= 1;
  memcpy(&hash, sum, sizeof hash);
  for (unsigned table = 0; table < TABLES_MAX; table++) {
    uint64_t page[PAGE_HASHES] = {0};
    const uint64_t pages = 1ull << (2 * table);
    const uint64_t at = (first + load_be64(sum + sizeof hash) % pages) * sizeof page;
    if (pread(fd, page, sizeof page, (off_t)at) < 0) return -errno;
    for (size_t i = 0; i < PAGE_HASHES; i++) {
      if (page[i] == hash) return 1;
      if (page[i]) continue;
      return adds && pwrite(fd, &hash, sizeof hash, (off_t)(at + i * sizeof hash)) < 0 ? -errno : 0;
    }
    first += pages;
  }
  return -EFBIG;
}

static bool ledger_visit(struct ledger *l, enum ledger_mark mark,
                         const struct copy_candidate *version, bool adds) {
  struct copy_candidate hidden = *version;
  hidden.etag = SLICE_LIT(" "); /* No ETag has a space. */
  const bool has_etag = version->etag.len > 0, hides = has_etag && l->hides_etags;
  int found = l->err;
  if (!found && has_etag) found = ledger_find(l->fd, mark, &hidden, adds && hides);
  if (!found && !(adds && hides)) found = ledger_find(l->fd, mark, version, adds);
  l->err = MIN(found, 0);
  return found > 0;
}

void ledger_open(struct ledger *l, const char *path) {
  *l = (struct ledger){.fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600)};
  l->err = l->fd < 0 ? -errno : 0;
}

void ledger_close(struct ledger *l) {
  if (l->fd >= 0) close(l->fd);
  l->fd = -1;
}

bool ledger_has(struct ledger *l, const struct copy_candidate *version) {
  return ledger_visit(l, LEDGER_ARRIVED, version, false);
}

void ledger_add(struct ledger *l, const struct copy_candidate *version) {
  ledger_mark(l, LEDGER_ARRIVED, version);
}

bool ledger_is_marked(struct ledger *l, enum ledger_mark mark,
                      const struct copy_candidate *version) {
  return ledger_visit(l, mark, version, false);
}

void ledger_mark(struct ledger *l, enum ledger_mark mark, const struct copy_candidate *version) {
  (void)ledger_visit(l, mark, version, true);
}
