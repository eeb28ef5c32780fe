/* lifecycle.c: see lifecycle.h. */
#include "server/s3/format/lifecycle.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "config/base/text.h"
#include "server/xml/read.h"
#include "server/xml/write.h"

#define NOT_OFFERED(element) \
  element " is not offered by this server: all objects stay in the storage class that they have"

struct s3_lifecycle {
  struct xml_doc doc;
  unsigned count;
  struct s3_lifecycle_rule *rules;
};

/* The state of reading one rule. `why` stays NULL if the rule merely breaks the schema
 * (MalformedXML). */
struct rule_reader {
  struct s3_lifecycle_rule *rule;
  const char *why;
  bool not_offered; /* `why` is about what S3 has and kofn has not */
  bool has_prefix, has_filter, has_action;
};

static bool days_of(const struct xml_node *n, uint32_t least, uint32_t *ret) {
  uint64_t v;
  if (xml_number(xml_trimmed(n), S3_LIFECYCLE_DAYS_MAX, &v) < 0 || v < least) return false;
  *ret = (uint32_t)v;
  return true;
}

static bool read_tag(struct rule_reader *r, const struct xml_node *n) {
  struct s3_lifecycle_rule *rule = r->rule;
  struct slice key = xml_child_text(n, "Key"), value = xml_child_text(n, "Value");
  if (key.len == 0 || !value.data || rule->tag_count == S3_OBJECT_TAGS_MAX) return false;
  for (unsigned i = 0; i < rule->tag_count; i++)
    if (slice_eq(rule->tags[i].key, key)) return false;
  rule->tags[rule->tag_count++] = (struct s3_tag){key, value};
  return true;
}

/* What stands in <Filter>, or in its <And>. */
static bool read_filter(struct rule_reader *r, const struct xml_node *filter, bool inside_and) {
  struct s3_lifecycle_rule *rule = r->rule;
  for (const struct xml_node *n = xml_child(filter, nullptr); n; n = xml_next(n, nullptr)) {
    struct slice text = xml_trimmed(n);
    bool fine = false;
    if (xml_is(n, "Prefix")) {
      rule->prefix = n->text;
      fine = text.len <= 1024;
    } else if (xml_is(n, "Tag")) {
      fine = read_tag(r, n);
    } else if (xml_is(n, "ObjectSizeGreaterThan")) {
      fine = rule->has_larger = xml_number(text, UINT64_MAX, &rule->larger_than) == 0;
    } else if (xml_is(n, "ObjectSizeLessThan")) {
      fine = rule->has_smaller = xml_number(text, UINT64_MAX, &rule->smaller_than) == 0;
    } else if (xml_is(n, "And") && !inside_and) {
      fine = !xml_next(n, nullptr) && xml_child(filter, nullptr) == n;
      for (const struct xml_node *m = xml_child(n, nullptr); m; m = xml_next(m, nullptr))
        fine = fine && !xml_is(m, "And");
      fine = fine && read_filter(r, n, true);
    }
    if (!fine) return false;
  }
  return true;
}

static bool read_date(struct rule_reader *r, const struct xml_node *n, uint64_t *ret_ms) {
  if (xml_timestamp(xml_trimmed(n), ret_ms) < 0) return false;
  if (*ret_ms > 0 && *ret_ms % DAY_MS == 0) return true;
  r->why = "'Date' must be at midnight GMT";
  return false;
}

/* A transition with a date that S3 refuses gets S3's error. Any other is refused by name. */
static bool refuse_transition(struct rule_reader *r, const struct xml_node *n, const char *why) {
  const struct xml_node *date = xml_child(n, "Date");
  uint64_t date_ms;
  r->not_offered = !date || read_date(r, date, &date_ms);
  if (r->not_offered) r->why = why;
  return false;
}

static bool read_expiration(struct rule_reader *r, const struct xml_node *n) {
  struct s3_lifecycle_rule *rule = r->rule;
  const struct xml_node *what = xml_child(n, nullptr);
  if (!what || xml_next(what, nullptr)) return false;
  if (xml_is(what, "Days")) {
    if (days_of(what, 1, &rule->days)) return true;
    r->why = "'Days' for Expiration action must be a positive integer";
    return false;
  }
  if (xml_is(what, "ExpiredObjectDeleteMarker"))
    return xml_boolean(xml_trimmed(what), &rule->delete_marker) == 0;
  return xml_is(what, "Date") && read_date(r, what, &rule->date_ms);
}

static bool read_noncurrent(struct rule_reader *r, const struct xml_node *n) {
  struct s3_lifecycle_rule *rule = r->rule;
  for (const struct xml_node *m = xml_child(n, nullptr); m; m = xml_next(m, nullptr)) {
    bool fine = false;
    if (xml_is(m, "NoncurrentDays")) fine = days_of(m, 1, &rule->noncurrent_days);
    if (xml_is(m, "NewerNoncurrentVersions")) fine = days_of(m, 1, &rule->noncurrent_keep);
    if (!fine) return false;
  }
  return rule->noncurrent_days > 0;
}

static bool read_abort(struct rule_reader *r, const struct xml_node *n) {
  const struct xml_node *what = xml_child(n, "DaysAfterInitiation");
  return what && !xml_next(xml_child(n, nullptr), nullptr) &&
         days_of(what, 1, &r->rule->abort_days);
}

static bool read_status(struct rule_reader *r, const struct xml_node *n) {
  struct slice text = xml_trimmed(n);
  r->rule->enabled = slice_eq(text, SLICE_LIT("Enabled"));
  return r->rule->enabled || slice_eq(text, SLICE_LIT("Disabled"));
}

static bool read_id(struct rule_reader *r, const struct xml_node *n) {
  r->rule->id = xml_trimmed(n);
  if (r->rule->id.len <= S3_LIFECYCLE_ID_MAX) return true;
  r->why = "ID length should not exceed allowed limit of 255";
  return false;
}

static bool read_field(struct rule_reader *r, const struct xml_node *n, bool *status) {
  if (xml_is(n, "ID")) return read_id(r, n);
  if (xml_is(n, "Status")) return *status = read_status(r, n);
  if (xml_is(n, "Prefix")) {
    r->has_prefix = true;
    r->rule->prefix = n->text;
    return n->text.len <= 1024 && !n->child;
  }
  if (xml_is(n, "Filter")) {
    r->has_filter = true;
    return read_filter(r, n, false);
  }
  if (xml_is(n, "Transition")) return refuse_transition(r, n, NOT_OFFERED("Transition"));
  if (xml_is(n, "NoncurrentVersionTransition"))
    return refuse_transition(r, n, NOT_OFFERED("NoncurrentVersionTransition"));
  r->has_action = true;
  if (xml_is(n, "Expiration")) return read_expiration(r, n);
  if (xml_is(n, "NoncurrentVersionExpiration")) return read_noncurrent(r, n);
  return xml_is(n, "AbortIncompleteMultipartUpload") && read_abort(r, n);
}

static bool read_rule(struct rule_reader *r, const struct xml_node *rule) {
  bool status = false;
  for (const struct xml_node *n = xml_child(rule, nullptr); n; n = xml_next(n, nullptr))
    if (!read_field(r, n, &status)) return false;
  if (!status || r->has_prefix == r->has_filter) return false;
  if (!r->has_action) {
    r->why = "At least one action needs to be specified in a rule";
    return false;
  }
  const struct s3_lifecycle_rule *got = r->rule;
  if (got->tag_count && (got->delete_marker || got->abort_days)) {
    r->why =
        "AbortIncompleteMultipartUpload and ExpiredObjectDeleteMarker cannot be specified "
        "with tags";
    return false;
  }
  return true;
}

static int by_id(const void *a, const void *b) {
  const struct s3_lifecycle_rule *const *x = a, *const *y = b;
  return slice_cmp((*x)->id, (*y)->id);
}

/* Ids that are given differ. */
static int ids_unique(const struct s3_lifecycle *l) {
  const struct s3_lifecycle_rule **sorted =
      calloc(l->count, sizeof(const struct s3_lifecycle_rule *));
  bool twice = false;
  if (!sorted) return -ENOMEM;
  for (unsigned i = 0; i < l->count; i++) sorted[i] = &l->rules[i];
  qsort(sorted, l->count, sizeof(const struct s3_lifecycle_rule *), by_id);
  for (unsigned i = 1; i < l->count; i++)
    twice |= sorted[i]->id.len > 0 && slice_eq(sorted[i]->id, sorted[i - 1]->id);
  free(sorted);
  return twice ? ERR_INVALID : 0;
}

/* Released hosts have `stored` a rule that does nothing without any action. */
static int read_rules(struct s3_lifecycle *l, bool stored, const char **why) {
  unsigned count = 0;
  for (const struct xml_node *n = xml_child(l->doc.root, nullptr); n; n = xml_next(n, nullptr))
    count++;
  if (count == 0 || count > S3_LIFECYCLE_RULES_MAX) return ERR_INVALID;
  l->rules = calloc(count, sizeof *l->rules);
  if (!l->rules) return -ENOMEM;
  for (const struct xml_node *n = xml_child(l->doc.root, nullptr); n; n = xml_next(n, nullptr)) {
    struct rule_reader r = {.rule = &l->rules[l->count++], .has_action = stored};
    if (xml_is(n, "Rule") && read_rule(&r, n)) continue;
    *why = r.why;
    return r.not_offered ? -ENOTSUP : ERR_INVALID;
  }
  int err = ids_unique(l);
  if (err == ERR_INVALID) *why = "Rule ID must be unique. Found same ID for more than one rule";
  return err;
}

static int lifecycle_read(struct slice xml, bool stored, struct s3_lifecycle **ret_lifecycle,
                          const char **ret_why) {
  struct s3_lifecycle *l = calloc(1, sizeof *l);
  *ret_why = nullptr;
  if (!l) return -ENOMEM;
  int err = xml_read_root(xml, S3_LIFECYCLE_ELEMENTS_MAX, "LifecycleConfiguration", &l->doc);
  if (err == 0) err = read_rules(l, stored, ret_why);
  if (err < 0) {
    s3_lifecycle_free(l);
    return err;
  }
  *ret_lifecycle = l;
  return 0;
}

int s3_lifecycle_parse(struct slice xml, struct s3_lifecycle **ret_lifecycle,
                       const char **ret_why) {
  return lifecycle_read(xml, false, ret_lifecycle, ret_why);
}

int s3_lifecycle_load(struct slice xml, struct s3_lifecycle **ret_lifecycle) {
  const char *why;
  return lifecycle_read(xml, true, ret_lifecycle, &why);
}

struct s3_lifecycle *s3_lifecycle_parse_foreign(struct slice xml) {
  struct s3_lifecycle *l = xcalloc(1, sizeof *l);
  if (xml_read(xml, S3_LIFECYCLE_ELEMENTS_MAX, &l->doc) < 0) {
    s3_lifecycle_free(l);
    return nullptr;
  }
  for (const struct xml_node *n = xml_child(l->doc.root, "Rule");
       n && l->count < S3_LIFECYCLE_RULES_MAX; n = xml_next(n, "Rule")) {
    struct s3_lifecycle_rule rule = {0};
    struct rule_reader r = {&rule};
    bool status, has_known_filter = true;
    for (const struct xml_node *m = xml_child(n, nullptr); m; m = xml_next(m, nullptr))
      if (!read_field(&r, m, &status) && xml_is(m, "Filter")) has_known_filter = false;
    if (!has_known_filter) continue;
    l->rules = alloc_checked(reallocarray(l->rules, l->count + 1, sizeof rule));
    l->rules[l->count++] = rule;
  }
  return l;
}

void s3_lifecycle_free(struct s3_lifecycle *l) {
  if (!l) return;
  xml_doc_free(&l->doc);
  free(l->rules);
  free(l);
}

unsigned s3_lifecycle_count(const struct s3_lifecycle *l) {
  return l->count;
}

const struct s3_lifecycle_rule *s3_lifecycle_rule(const struct s3_lifecycle *l, unsigned i) {
  return &l->rules[i];
}

/* ---- writing ---- */

static void write_number(struct byte_writer *w, const char *around, const char *name, uint64_t v) {
  xml_open(w, around, nullptr);
  xml_u64(w, name, v);
  xml_close(w, around);
}

static void write_filter(struct byte_writer *w, const struct s3_lifecycle_rule *rule) {
  bool many = (rule->prefix.len > 0) + rule->tag_count + rule->has_larger + rule->has_smaller > 1;
  xml_open(w, "Filter", nullptr);
  if (many) xml_open(w, "And", nullptr);
  if (rule->prefix.len > 0 || (!rule->tag_count && !rule->has_larger && !rule->has_smaller))
    xml_text(w, "Prefix", rule->prefix);
  s3_tags_write(rule->tags, rule->tag_count, w);
  if (rule->has_larger) xml_u64(w, "ObjectSizeGreaterThan", rule->larger_than);
  if (rule->has_smaller) xml_u64(w, "ObjectSizeLessThan", rule->smaller_than);
  if (many) xml_close(w, "And");
  xml_close(w, "Filter");
}

static void write_actions(struct byte_writer *w, const struct s3_lifecycle_rule *rule) {
  if (rule->days) write_number(w, "Expiration", "Days", rule->days);
  /* A rule needs an action, even if that is to keep the delete markers. */
  const bool idle = !rule->days && !rule->noncurrent_days && !rule->abort_days;
  if (rule->date_ms || rule->delete_marker || idle) {
    xml_open(w, "Expiration", nullptr);
    if (rule->date_ms) xml_time(w, "Date", rule->date_ms);
    if (rule->delete_marker || !rule->date_ms)
      xml_bool(w, "ExpiredObjectDeleteMarker", rule->delete_marker);
    xml_close(w, "Expiration");
  }
  if (rule->noncurrent_days) {
    xml_open(w, "NoncurrentVersionExpiration", nullptr);
    xml_u64(w, "NoncurrentDays", rule->noncurrent_days);
    if (rule->noncurrent_keep) xml_u64(w, "NewerNoncurrentVersions", rule->noncurrent_keep);
    xml_close(w, "NoncurrentVersionExpiration");
  }
  if (rule->abort_days)
    write_number(w, "AbortIncompleteMultipartUpload", "DaysAfterInitiation", rule->abort_days);
}

void s3_lifecycle_write(const struct s3_lifecycle *l, uint64_t seed, struct byte_writer *w) {
  xml_begin(w, "LifecycleConfiguration");
  const struct xml_node *n = xml_child(l->doc.root, nullptr);
  for (unsigned i = 0; i < l->count; i++, n = xml_next(n, nullptr)) {
    const struct s3_lifecycle_rule *rule = &l->rules[i];
    char made[48];
    snprintf(made, sizeof made, "rule-%016llx-%u", (unsigned long long)seed, i + 1);
    xml_open(w, "Rule", nullptr);
    xml_text(w, "ID", rule->id.len ? rule->id : slice_str(made));
    /* Old clients say <Prefix> and look for it. */
    if (xml_child(n, "Prefix"))
      xml_text(w, "Prefix", rule->prefix);
    else
      write_filter(w, rule);
    xml_text(w, "Status", slice_str(rule->enabled ? "Enabled" : "Disabled"));
    write_actions(w, rule);
    xml_close(w, "Rule");
  }
  xml_close(w, "LifecycleConfiguration");
}

/* ---- the least size of what changes its class ---- */

static const char *const minima[S3_LIFECYCLE_MINIMA] = {
    [S3_LIFECYCLE_128K] = "all_storage_classes_128K",
    [S3_LIFECYCLE_BY_CLASS] = "varies_by_storage_class"};

/* It is stored as a comment, and the default not at all: so the two are always written together,
 * and hosts of a release that does not know of it read and answer the same rules. */
#define MINIMUM_BY_CLASS "<!--varies_by_storage_class-->"

int s3_lifecycle_minimum_read(struct slice value, enum s3_lifecycle_minimum *ret) {
  const bool by_class = slice_eq(value, slice_str(minima[S3_LIFECYCLE_BY_CLASS]));
  *ret = by_class ? S3_LIFECYCLE_BY_CLASS : S3_LIFECYCLE_128K;
  return value.len == 0 || slice_eq(value, slice_str(minima[*ret])) ? 0 : ERR_INVALID;
}

void s3_lifecycle_minimum_write(enum s3_lifecycle_minimum minimum, struct byte_writer *w) {
  if (minimum == S3_LIFECYCLE_BY_CLASS) put_bytes(w, SLICE_LIT(MINIMUM_BY_CLASS));
}

const char *s3_lifecycle_minimum_take(struct slice *text) {
  if (!slice_ends_with(*text, SLICE_LIT(MINIMUM_BY_CLASS))) return minima[S3_LIFECYCLE_128K];
  text->len -= strlen(MINIMUM_BY_CLASS);
  return minima[S3_LIFECYCLE_BY_CLASS];
}

/* ---- what rules say ---- */

static bool rule_fits(const struct s3_lifecycle_rule *rule, const struct s3_lifecycle_object *o) {
  if (!rule->enabled || !slice_starts_with(o->key, rule->prefix)) return false;
  if (rule->has_larger && o->size <= rule->larger_than) return false;
  if (rule->has_smaller && o->size >= rule->smaller_than) return false;
  if (rule->tag_count == 0 || o->any_tags) return true;
  return o->tags && s3_tags_include(o->tags, rule->tags, rule->tag_count);
}

bool s3_lifecycle_wants_tags(const struct s3_lifecycle *l) {
  for (unsigned i = 0; i < l->count; i++)
    if (l->rules[i].enabled && l->rules[i].tag_count) return true;
  return false;
}

static unsigned rule_is_about(const struct s3_lifecycle_rule *rule) {
  unsigned about = 0;
  if (!rule->enabled) return 0;
  /* An age ends delete markers, too. */
  if (rule->days || rule->date_ms) about |= S3_LIFECYCLE_OBJECTS | S3_LIFECYCLE_VERSIONS;
  if (rule->noncurrent_days || rule->delete_marker) about |= S3_LIFECYCLE_VERSIONS;
  if (rule->abort_days) about |= S3_LIFECYCLE_UPLOADS;
  return about;
}

const struct slice *s3_lifecycle_next_prefix(const struct s3_lifecycle *l,
                                             enum s3_lifecycle_of kind, const struct slice *last) {
  const struct slice *next = nullptr;
  for (unsigned i = 0; l && i < l->count; i++) {
    const struct slice *prefix = &l->rules[i].prefix;
    if (!(rule_is_about(&l->rules[i]) & kind)) continue;
    if (last && (slice_cmp(*prefix, *last) < 0 || slice_starts_with(*prefix, *last))) continue;
    if (!next || slice_cmp(*prefix, *next) < 0) next = prefix;
  }
  return next;
}

/* Days end at midnight UTC, unless they are shorter. */
static uint64_t days_after(uint64_t from_ms, uint64_t days, uint64_t day_ms) {
  uint64_t at = from_ms + days * day_ms;
  return day_ms == DAY_MS ? DIV_UP(at, DAY_MS) * DAY_MS : at;
}

static uint64_t rule_ends(const struct s3_lifecycle_rule *rule, uint64_t mtime_ms,
                          uint64_t day_ms) {
  uint64_t at = rule->days ? days_after(mtime_ms, rule->days, day_ms) : UINT64_MAX;
  return rule->date_ms ? MIN(at, rule->date_ms) : at;
}

uint64_t s3_lifecycle_expires_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_object *o,
                                 uint64_t day_ms, const struct s3_lifecycle_rule **ret_rule) {
  uint64_t first = UINT64_MAX;
  for (unsigned i = 0; i < l->count; i++) {
    const struct s3_lifecycle_rule *rule = &l->rules[i];
    uint64_t at = rule_fits(rule, o) ? rule_ends(rule, o->mtime_ms, day_ms) : UINT64_MAX;
    if (at >= first) continue;
    first = at;
    *ret_rule = rule;
  }
  return first;
}

uint64_t s3_lifecycle_noncurrent_ms(const struct s3_lifecycle *l,
                                    const struct s3_lifecycle_object *o, uint64_t since_ms,
                                    unsigned newer, uint64_t day_ms) {
  uint64_t first = UINT64_MAX;
  for (unsigned i = 0; i < l->count; i++) {
    const struct s3_lifecycle_rule *rule = &l->rules[i];
    /* MinIO also has rules with a number of versions and no days. */
    if (!rule->noncurrent_days && !rule->noncurrent_keep) continue;
    if (newer >= rule->noncurrent_keep && rule_fits(rule, o))
      first = MIN(first, days_after(since_ms, rule->noncurrent_days, day_ms));
  }
  return first;
}

uint64_t s3_lifecycle_marker_ms(const struct s3_lifecycle *l, const struct s3_lifecycle_object *o,
                                uint64_t day_ms) {
  uint64_t first = UINT64_MAX;
  for (unsigned i = 0; i < l->count; i++) {
    const struct s3_lifecycle_rule *rule = &l->rules[i];
    if (!rule_fits(rule, o)) continue;
    first = MIN(first, rule->delete_marker ? o->mtime_ms : rule_ends(rule, o->mtime_ms, day_ms));
  }
  return first;
}

uint64_t s3_lifecycle_upload_ms(const struct s3_lifecycle *l, struct slice key, uint64_t begun_ms,
                                uint64_t day_ms, const struct s3_lifecycle_rule **ret_rule) {
  uint64_t first = UINT64_MAX;
  for (unsigned i = 0; i < l->count; i++) {
    const struct s3_lifecycle_rule *rule = &l->rules[i];
    /* An unfinished upload has no size. */
    if (!rule->enabled || !rule->abort_days || rule->has_larger || rule->has_smaller) continue;
    if (!slice_starts_with(key, rule->prefix)) continue;
    uint64_t at = days_after(begun_ms, rule->abort_days, day_ms);
    if (at >= first) continue;
    first = at;
    *ret_rule = rule;
  }
  return first;
}
