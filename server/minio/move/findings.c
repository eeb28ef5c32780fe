/* findings.c: the list of what a move cannot take over, and the code with which the operator
 * accepts it.
 *
 * A code is a letter, seven digits for MinIO's files and the findings before the copy, and six more
 * if the copy has added any. So a code that stays in a Compose file accepts nothing else later, and
 * YAML does not take it for a number. The letter is k to keep what MinIO has deleted, or d. */
#include <stdarg.h>
#include <uv.h>

#include "codec/sum/digest.h"
#include "server/client/answer.h"
#include "server/minio/files/minio_files.h"
#include "server/minio/move/steps.h"
#include "server/minio/settings/minio_value.h"

#define EARLY_DIGITS 7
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

void move_progress_show(const struct attempt *a, const char *lead, const char *words) {
  struct move_shared *shared = a->shared;
  const uint64_t now_ms = uv_hrtime() / 1000000;
  const unsigned next = !shared->progress_at;
  /* Callers without credentials get this copy, so it ends before the bucket's name. */
  const char *bucket = strstr(words, ", in ");
  snprintf(shared->progress[next], MOVE_PROGRESS_BYTES, "%s%.*s", lead,
           bucket ? (int)(bucket - words) : MOVE_PROGRESS_BYTES, words);
  shared->progress_at = next;
  if (shared->next_line_ms == 0) shared->next_line_ms = now_ms + FIRST_LINE_MS;
  if (now_ms < shared->next_line_ms) return;
  move_say(a, LOG_INFO, "%s%s", lead, words);
  shared->next_line_ms = now_ms + LINE_EVERY_MS;
}

/* ---- the list ---- */

/* The steps word the fault of a version differently, so only `detail` counts. It may be "". */
static uint64_t item_hash(const json_t *item, const char *detail) {
  struct sentence s = {""};
  uint8_t sum[SHA256_LEN];
  sentence_add(&s, "%s %s/%s %s %s", text_of(item, "kind"), text_of(item, "name"),
               text_of(item, "key"), text_of(item, "version_id"), detail);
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

void findings_add(const struct attempt *a, const char *finding, const json_t *item) {
  struct move_findings *f = &a->shared->findings;
  const bool is_note = strcmp(finding, "note") == 0, of_object = json_object_get(item, "key");
  const bool is_gone = strcmp(finding, copy_finding_name(COPY_EXTRA)) == 0;
  /* A deletion that was offered and then fails is another item. */
  const uint64_t hash =
      item_hash(item, of_object && !is_note && !is_gone ? "" : text_of(item, "why"));
  if (!is_new(f, hash)) return;
  struct sentence s = {""};
  sentence_add(&s, "%s: %s %s%s%s%s%s: %s", finding, text_of(item, "kind"), text_of(item, "name"),
               of_object ? "/" : "", text_of(item, "key"),
               json_object_get(item, "version_id") ? ", version " : "", text_of(item, "version_id"),
               text_of(item, "why"));
  move_say(a, is_note ? LOG_WARN : LOG_ERROR, "%s", s.text);
  f->has_unverified |= flag_of(item, "unverified");
  if (is_note) return;
  f->has_deletions |= is_gone;
  f->uncopied += !is_gone && strcmp(finding, "left") != 0;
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
  if (f->count == f->early_count) ret_code[f->count ? 1 + EARLY_DIGITS : 0] = 0;
  if (a->record.inherits_consent && !f->drops_lock) ret_code[0] = 0;
}

static const char *given_digits(void) {
  const char *given = getenv(MOVE_ACCEPT);
  return given && (given[0] == 'k' || given[0] == 'd') ? given + 1 : "";
}

bool code_is_given(const char *code) {
  return strcmp(given_digits(), code + 1) == 0;
}

bool code_permits_copy(const char *code) {
  return strncmp(given_digits(), code + 1, EARLY_DIGITS) == 0;
}

bool findings_permit_copy(const struct attempt *a) {
  char code[MOVE_CODE_LEN + 1];
  findings_code(a, code);
  return a->shared->findings.early_count == 0 || !code[0] || code_permits_copy(code);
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
  const char *given = getenv(MOVE_ACCEPT);
  return given && given[0] == 'd' && a->shared->findings.early_count && findings_permit_copy(a) &&
         findings_offer_deletion(a);
}

bool move_variable_is_on(const char *name) {
  bool on;
  return getenv(name) && minio_parse_bool(getenv(name), &on) == 0 && on;
}
