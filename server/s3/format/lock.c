/* lock.c: see lock.h. */
#include "server/s3/format/lock.h"

#include <stdio.h>

#include "config/base/err.h"
#include "config/util/format.h"
#include "server/http/token.h"
#include "server/s3/format/schema.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define LOCK_ELEMENTS_MAX 16
#define DAYS_OF_A_YEAR 365
#define DAY_MS 86400000ull

static const char *const modes[] = {
    [S3_LOCK_NONE] = "-", [S3_LOCK_GOVERNANCE] = "GOVERNANCE", [S3_LOCK_COMPLIANCE] = "COMPLIANCE"};
static const char *const holds[] = {
    [S3_HOLD_UNSET] = "-", [S3_HOLD_OFF] = "OFF", [S3_HOLD_ON] = "ON"};

/* ---- names ---- */

const char *s3_lock_mode_name(enum s3_lock_mode mode) {
  return modes[mode];
}

int s3_lock_mode_parse(struct slice name, enum s3_lock_mode *ret) {
  for (unsigned i = S3_LOCK_GOVERNANCE; i < ARRAY_LEN(modes); i++) {
    if (!slice_eq(name, slice_str(modes[i]))) continue;
    *ret = (enum s3_lock_mode)i;
    return 0;
  }
  return ERR_INVALID;
}

int s3_lock_hold_parse(struct slice name, enum s3_lock_hold *ret) {
  for (unsigned i = S3_HOLD_OFF; i < ARRAY_LEN(holds); i++) {
    if (!slice_eq(name, slice_str(holds[i]))) continue;
    *ret = (enum s3_lock_hold)i;
    return 0;
  }
  return ERR_INVALID;
}

void s3_lock_date(uint64_t wall_ms, char out[S3_LOCK_DATE_BYTES]) {
  snprintf(out, S3_LOCK_DATE_BYTES, "%.*s", S3_LOCK_DATE_BYTES - 1, time_iso_ms(wall_ms).text);
}

int s3_lock_date_parse(struct slice text, uint64_t *ret_ms) {
  return xml_timestamp_exact(text, ret_ms);
}

/* ---- as it is stored ---- */

int s3_lock_decode(struct slice text, struct s3_lock *ret) {
  struct s3_lock lock = {S3_LOCK_NONE};
  int err = 0;
  if (text.len > 0) {
    struct slice mode = http_cut(&text, ' '), until = http_cut(&text, ' '),
                 hold = http_cut(&text, ' ');
    bool has_mode = !slice_eq(mode, SLICE_LIT("-"));
    if (has_mode) err = s3_lock_mode_parse(mode, &lock.mode);
    if (err == 0 && has_mode) err = xml_number(until, UINT64_MAX, &lock.until_ms);
    if (err == 0 && !slice_eq(hold, SLICE_LIT("-"))) err = s3_lock_hold_parse(hold, &lock.hold);
    lock.deleted = slice_eq(text, SLICE_LIT("DELETED"));
    if (text.len > 0 && !lock.deleted) err = ERR_CORRUPT;
  }
  *ret = lock;
  return err < 0 ? ERR_CORRUPT : 0;
}

struct slice s3_lock_encode(const struct s3_lock *lock, char out[S3_LOCK_TEXT_BYTES]) {
  char until[24] = "-";
  if (lock->mode) snprintf(until, sizeof until, "%llu", (unsigned long long)lock->until_ms);
  snprintf(out, S3_LOCK_TEXT_BYTES, "%s %s %s%s", modes[lock->mode], until, holds[lock->hold],
           lock->deleted ? " DELETED" : "");
  return slice_str(out);
}

/* ---- what holds ---- */

static bool retains(const struct s3_lock *lock, uint64_t now_ms) {
  return lock->mode != S3_LOCK_NONE && lock->until_ms > now_ms;
}

bool s3_lock_keeps(const struct s3_lock *lock, uint64_t now_ms, bool bypass) {
  if (lock->hold == S3_HOLD_ON) return true;
  return retains(lock, now_ms) && !(lock->mode == S3_LOCK_GOVERNANCE && bypass);
}

bool s3_lock_may_become(const struct s3_lock *lock, const struct s3_lock *to, uint64_t now_ms,
                        bool bypass) {
  if (!retains(lock, now_ms) || (lock->mode == S3_LOCK_GOVERNANCE && bypass)) return true;
  return to->mode == lock->mode && to->until_ms >= lock->until_ms;
}

int s3_lock_default(struct s3_lock *lock, const struct s3_lock_rule *rule, uint64_t now_ms) {
  if (!rule->on || rule->mode == S3_LOCK_NONE || lock->mode != S3_LOCK_NONE) return 0;
  if (!now_ms) return ERR_CLOCK;
  lock->mode = rule->mode;
  lock->until_ms = now_ms + rule->days * DAY_MS;
  return 0;
}

/* ---- documents ---- */

enum s3_error s3_lock_retention_read(struct slice xml, uint64_t now_ms, struct s3_lock *ret,
                                     const char **ret_words) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  enum s3_error refused = s3_xml_read(xml, LOCK_ELEMENTS_MAX, "Retention", &doc);
  if (refused) return refused;
  struct slice mode = xml_child_text(doc.root, "Mode");
  struct slice until = xml_child_text(doc.root, "RetainUntilDate");
  ret->mode = S3_LOCK_NONE;
  ret->until_ms = 0;
  if (!mode.data && !until.data) return S3E_NONE;
  if (s3_lock_mode_parse(mode, &ret->mode) < 0 || s3_lock_date_parse(until, &ret->until_ms) < 0)
    return S3E_MALFORMED_XML;
  if (ret->until_ms > now_ms) return S3E_NONE;
  *ret_words = "The retain until date must be in the future!";
  return S3E_INVALID_ARGUMENT;
}

void s3_lock_retention_write(const struct s3_lock *lock, struct byte_writer *w) {
  xml_begin(w, "Retention");
  xml_text(w, "Mode", slice_str(modes[lock->mode]));
  xml_time(w, "RetainUntilDate", lock->until_ms);
  xml_close(w, "Retention");
}

enum s3_error s3_lock_hold_read(struct slice xml, struct s3_lock *ret) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  enum s3_error refused = s3_xml_read(xml, LOCK_ELEMENTS_MAX, "LegalHold", &doc);
  if (refused) return refused;
  bool known = s3_lock_hold_parse(xml_child_text(doc.root, "Status"), &ret->hold) == 0;
  return known ? S3E_NONE : S3E_MALFORMED_XML;
}

void s3_lock_hold_write(const struct s3_lock *lock, struct byte_writer *w) {
  xml_begin(w, "LegalHold");
  xml_text(w, "Status", slice_str(holds[lock->hold]));
  xml_close(w, "LegalHold");
}

/* A number of days or years, one of them. */
static enum s3_error read_period(const struct xml_node *node, struct s3_lock_rule *ret) {
  struct slice days = xml_child_text(node, "Days"), years = xml_child_text(node, "Years");
  uint64_t count, max = days.data ? S3_LOCK_DAYS_MAX : S3_LOCK_YEARS_MAX;
  if (!days.data == !years.data) return S3E_MALFORMED_XML;
  if (xml_number(days.data ? days : years, max, &count) < 0 || count == 0)
    return S3E_INVALID_RETENTION_PERIOD;
  ret->days = (unsigned)count * (days.data ? 1 : DAYS_OF_A_YEAR);
  return S3E_NONE;
}

enum s3_error s3_lock_rule_read(struct slice xml, struct s3_lock_rule *ret, struct byte_writer *w) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  enum s3_error refused = s3_xml_read(xml, LOCK_ELEMENTS_MAX, "ObjectLockConfiguration", &doc);
  if (refused) return refused;
  struct s3_lock_rule rule = {.on = true};
  const struct xml_node *given = xml_child(doc.root, "Rule");
  const struct xml_node *node = given ? xml_child(given, "DefaultRetention") : nullptr;
  if (!slice_eq(xml_child_text(doc.root, "ObjectLockEnabled"), SLICE_LIT("Enabled")))
    return S3E_MALFORMED_XML;
  if (given && (!node || s3_lock_mode_parse(xml_child_text(node, "Mode"), &rule.mode) < 0))
    return S3E_MALFORMED_XML;
  if (node) refused = read_period(node, &rule);
  if (refused) return refused;
  *ret = rule;
  if (w) xml_write_tree(w, doc.root);
  return S3E_NONE;
}
