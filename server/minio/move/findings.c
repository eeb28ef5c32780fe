/* findings.c: the list of what a move cannot take over, and the code with which the operator
 * accepts it (decide.h). */
#include <stdarg.h>

#include "codec/sum/digest.h"
#include "config/util/clock.h"
#include "server/client/answer.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/move/steps.h"

#define FIRST_LINE_MS 1000
#define LINE_EVERY_MS 10000

void move_say(const struct attempt *a, enum log_level level, const char *format, ...) {
  struct sentence s;
  va_list args;
  va_start(args, format);
  vsnprintf(s.text, sizeof s.text, format, args);
  va_end(args);
  if (!a->only_checks) {
    log_line(level, "move", "%s", s.text);
    return;
  }
  print_text(s.text);
  putchar('\n');
  fflush(stdout);
}

/* Callers without credentials get `public_words`, so those name no bucket. */
static void progress_show(const struct attempt *a, const char *public_words, const char *words) {
  struct move_shared *shared = a->shared;
  const uint64_t now_ms = monotonic_ms();
  const unsigned next = !shared->progress_at;
  snprintf(shared->progress[next], MOVE_PROGRESS_BYTES, "%.*s", MOVE_PROGRESS_BYTES - 1,
           public_words);
  shared->progress_at = next;
  if (shared->next_line_ms == 0) shared->next_line_ms = now_ms + FIRST_LINE_MS;
  if (now_ms < shared->next_line_ms) return;
  move_say(a, LOG_INFO, "%s", words);
  shared->next_line_ms = now_ms + LINE_EVERY_MS;
}

void move_count_show(const struct attempt *a, uint64_t versions) {
  char words[64];
  snprintf(words, sizeof words, "counting: %llu version%s so far", (unsigned long long)versions,
           versions == 1 ? "" : "s");
  progress_show(a, words, words);
}

void move_progress_show(const struct attempt *a, const char *lead,
                        const struct import_progress *progress) {
  struct import_progress unnamed = *progress;
  struct sentence s = {""};
  unnamed.bucket = nullptr;
  sentence_add(&s, "%s", lead);
  struct sentence public_words = s;
  import_progress_words(&s, progress);
  import_progress_words(&public_words, &unnamed);
  progress_show(a, public_words.text, s.text);
}

/* ---- the list ---- */

/* The steps word the fault of a version differently, so that text does not count. But a deletion
 * that was offered and then fails is another item. Operators keep the codes that come of this. */
static uint64_t item_hash(const struct import_finding *item) {
  const bool is_fault = item->key && item->kind != IMPORT_NOTE && item->kind != IMPORT_EXTRA;
  struct sentence s = {""};
  uint8_t sum[SHA256_LEN];
  sentence_add(&s, "%s %s/%s %s %s", item->noun, item->name, item->key ?: "",
               item->version_id ?: "", is_fault ? "" : item->why);
  sha256(s.text, strlen(s.text), sum);
  return MAX(load_be64(sum), 1);
}

static bool is_new(struct move_findings *f, uint64_t hash) {
  size_t at = hash % ARRAY_LEN(f->named);
  for (; f->named[at]; at = (at + 1) % ARRAY_LEN(f->named))
    if (f->named[at] == hash) return false;
  if (f->named_count == MOVE_NAMED_MAX) return true;
  f->named[at] = hash;
  f->named_count++;
  return true;
}

void findings_add(const struct attempt *a, const struct import_finding *item) {
  struct move_findings *f = &a->shared->findings;
  const bool is_note = item->kind == IMPORT_NOTE, is_gone = item->kind == IMPORT_EXTRA;
  const uint64_t hash = item_hash(item);
  if (!is_new(f, hash)) return;
  struct sentence s = {""};
  sentence_add(&s, "%s: %s %s", import_finding_name(item->kind), item->noun, item->name);
  if (item->key) sentence_add(&s, "/%s", item->key);
  if (item->version_id) sentence_add(&s, ", version %s", item->version_id);
  sentence_add(&s, ": %s", item->why);
  move_say(a, is_note ? LOG_WARN : LOG_ERROR, "%s", s.text);
  f->has_unverified |= item->is_unverified;
  if (is_note) return;
  f->has_deletions |= is_gone;
  f->uncopied += !is_gone && item->kind != IMPORT_LEFT;
  f->count++;
  f->hash += hash;
  const size_t size = strlen(s.text) + 1;
  if (size > sizeof f->list - f->list_len) return;
  memcpy(f->list + f->list_len, s.text, size);
  f->list_len += size;
  f->list_count++;
}

void findings_close_early(const struct attempt *a) {
  struct move_findings *f = &a->shared->findings;
  f->early_count = f->count;
  f->early_hash = f->hash;
}

/* ---- codes ---- */

void findings_code(const struct attempt *a, char ret_code[MOVE_CODE_LEN + 1]) {
  const struct move_findings *f = &a->shared->findings;
  snprintf(ret_code, MOVE_CODE_LEN + 1, "k%07x%06x",
           (unsigned)((a->fingerprint + f->early_hash) & 0xfffffff),
           (unsigned)(f->hash & 0xffffff));
  if (f->count == f->early_count) ret_code[f->count ? 1 + MOVE_CODE_EARLY_DIGITS : 0] = 0;
  if (a->record.inherits_consent && !f->drops_lock) ret_code[0] = 0;
}

bool findings_permit_copy(const struct attempt *a) {
  char code[MOVE_CODE_LEN + 1];
  findings_code(a, code);
  return a->shared->findings.early_count == 0 || !code[0] ||
         code_permits_copy(code, &a->move->options);
}

/* Files that are missing although MinIO has not run were lost or removed by hand. */
bool findings_offer_deletion(const struct attempt *a) {
  const struct dirs *volumes = a->move->volumes;
  const struct move_record *r = &a->record;
  if (!a->shared->findings.has_deletions || !r->served || r->is_retired || r->inherits_consent)
    return false;
  for (unsigned i = 0; i < volumes->count; i++)
    if (minio_has_run_since(volumes->paths[i], r->served_ns)) return true;
  return false;
}

bool findings_order_deletion(const struct attempt *a) {
  return a->move->options.accept[0] == 'd' && a->shared->findings.early_count &&
         findings_permit_copy(a) && findings_offer_deletion(a);
}
