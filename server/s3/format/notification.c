/* notification.c: see notification.h. */
#include "server/s3/format/notification.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/base/text.h"
#include "config/util/format.h"
#include "server/http/token.h"
#include "server/xml/write.h"

#define RULE_EVENTS_MAX 32
#define ELEMENTS_MAX (S3_NOTIFICATION_RULES_MAX * (RULE_EVENTS_MAX + 12))
#define QUOTED_BYTES_MAX 100
/* `mc event add --ignore-existing` looks for these words of S3. */
#define OVERLAP_WORDS                                                                              \
  "An object key name filtering rule defined with overlapping prefixes, overlapping suffixes, or " \
  "overlapping combinations of prefixes and suffixes for the same event types"

static const struct kind {
  const char *rule, *target;
} kinds[] = {{"QueueConfiguration", "Queue"},
             {"TopicConfiguration", "Topic"},
             {"CloudFunctionConfiguration", "CloudFunction"}};

struct parse {
  char *words;
  unsigned number; /* of the rule, from 1 */
  struct s3_notification_rule *rule;
};

static const struct kind *kind_of(const struct xml_node *node) {
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
    if (xml_is(node, kinds[i].rule)) return &kinds[i];
  return nullptr;
}

static int refuse(struct parse *p, int err, struct slice what, const char *fault) {
  snprintf(p->words, S3_NOTIFICATION_WORDS_BYTES, "Rule %u: '%.*s' %s.", p->number,
           (int)MIN(what.len, QUOTED_BYTES_MAX), what.len ? (const char *)what.data : "", fault);
  return err;
}

static int refuse_element(struct parse *p, const struct xml_node *node) {
  return refuse(p, ERR_CORRUPT, node->name, "is not expected here");
}

static int refuse_event(struct parse *p, struct slice name) {
  return refuse(p, ERR_INVALID, name, "is not an event that this server sends");
}

/* The name is the last field of the ARN. MinIO's clients put ":webhook" behind it. */
static int parse_target(struct parse *p, struct slice arn) {
  struct slice name = arn;
  if (slice_starts_with(arn, SLICE_LIT("arn:minio:")) &&
      slice_ends_with(arn, SLICE_LIT(":webhook")))
    name.len -= strlen(":webhook");
  const uint8_t *colon = memrchr(name.data, ':', name.len);
  if (colon) name = slice_of(colon + 1, name.len - (size_t)(colon + 1 - name.data));
  if (!slice_starts_with(arn, SLICE_LIT("arn:")) || !name.len || name.len > CONFIG_NAME_BYTES_MAX)
    return refuse(p, ERR_INVALID, arn, "is not arn:aws:sqs:::NAME with the name of a webhook");
  memcpy(p->rule->webhook, name.data, name.len);
  return 0;
}

static int parse_filter(struct parse *p, const struct xml_node *filter) {
  const struct xml_node *key = filter->child;
  if (!key) return 0;
  if (!xml_is(key, "S3Key")) return refuse_element(p, key);
  if (key->next) return refuse_element(p, key->next);
  for (const struct xml_node *n = key->child; n; n = n->next) {
    const struct xml_node *value = xml_child(n, "Value");
    struct slice name = xml_child_text(n, "Name");
    if (!xml_is(n, "FilterRule")) return refuse_element(p, n);
    if (!name.data || !value) return refuse(p, ERR_CORRUPT, n->name, "needs a Name and a Value");
    if (!http_slice_is(name, "prefix") && !http_slice_is(name, "suffix"))
      return refuse(p, ERR_INVALID, name, "is neither prefix nor suffix");
    struct slice *to = http_slice_is(name, "prefix") ? &p->rule->prefix : &p->rule->suffix;
    if (to->data) return refuse(p, ERR_INVALID, name, "is given twice");
    if (value->text.len > OBJECT_KEY_BYTES_MAX)
      return refuse(p, ERR_INVALID, name, "is longer than 1024 bytes");
    *to = value->text.len ? value->text : SLICE_LIT("");
  }
  return 0;
}

static int parse_member(struct parse *p, const struct kind *kind, const struct xml_node *node) {
  struct s3_notification_rule *rule = p->rule;
  struct slice text = xml_trimmed(node);
  if (xml_is(node, "Filter")) return parse_filter(p, node);
  if (xml_is(node, kind->target) && !rule->webhook[0]) return parse_target(p, text);
  if (xml_is(node, "Event")) {
    unsigned types = s3_event_types(text);
    const bool of_reads = slice_starts_with(text, SLICE_LIT("s3:ObjectAccessed:"));
    rule->types |= types;
    if (of_reads) rule->unsent = text;
    return types || of_reads ? 0 : refuse_event(p, text);
  }
  if (!xml_is(node, "Id") || rule->id[0]) return refuse_element(p, node);
  if (text.len > S3_NOTIFICATION_ID_BYTES_MAX)
    return refuse(p, ERR_INVALID, node->name, "is longer than 255 bytes");
  memcpy(rule->id, text.data, text.len);
  return 0;
}

static int parse_rule(struct parse *p, const struct xml_node *node) {
  const struct kind *kind = kind_of(node);
  unsigned events = 0;
  if (xml_is(node, "EventBridgeConfiguration"))
    return refuse(p, ERR_INVALID, node->name, "is not offered by this server");
  if (!kind) return refuse_element(p, node);
  p->rule->node = node;
  for (const struct xml_node *n = node->child; n; n = n->next) {
    int err = parse_member(p, kind, n);
    if (err < 0) return err;
    if (xml_is(n, "Event") && ++events > RULE_EVENTS_MAX)
      return refuse(p, ERR_INVALID, n->name, "is given more than 32 times");
  }
  if (!p->rule->webhook[0]) return refuse(p, ERR_CORRUPT, slice_str(kind->target), "is missing");
  if (!events) return refuse(p, ERR_CORRUPT, SLICE_LIT("Event"), "is missing");
  return p->rule->types ? 0 : refuse_event(p, p->rule->unsent);
}

static bool rules_overlap(const struct s3_notification_rule *a,
                          const struct s3_notification_rule *b) {
  return strcmp(a->webhook, b->webhook) == 0 && (a->types & b->types) &&
         (slice_starts_with(a->prefix, b->prefix) || slice_starts_with(b->prefix, a->prefix)) &&
         (slice_ends_with(a->suffix, b->suffix) || slice_ends_with(b->suffix, a->suffix));
}

static bool id_is_taken(const struct s3_notification *n, const struct s3_notification_rule *rule) {
  for (unsigned i = 0; i < n->rule_count; i++)
    if (&n->rules[i] != rule && strcmp(n->rules[i].id, rule->id) == 0) return true;
  return false;
}

/* Holds a rule against the others, and gives it an id if it has none. */
static int check_rule(struct parse *p, const struct s3_notification *n) {
  struct s3_notification_rule *rule = p->rule;
  if (rule->id[0] && id_is_taken(n, rule))
    return refuse(p, ERR_INVALID, slice_str(rule->id), "is the Id of another rule too");
  for (unsigned i = p->number; !rule->id[0] || id_is_taken(n, rule); i++)
    snprintf(rule->id, sizeof rule->id, "rule-%u", i);
  for (const struct s3_notification_rule *other = n->rules; other < rule; other++)
    if (rules_overlap(rule, other))
      return refuse(p, ERR_INVALID, slice_str(other->id),
                    "overlaps with it, and names the same webhook. " OVERLAP_WORDS);
  return 0;
}

static int parse_rules(struct s3_notification *n, char *words) {
  const struct xml_node *node = n->doc.root->child;
  int err = 0;
  for (unsigned i = 0; err == 0 && node; i++, node = node->next)
    err = parse_rule(&(struct parse){words, i + 1, &n->rules[i]}, node);
  for (unsigned i = 0; err == 0 && i < n->rule_count; i++)
    err = check_rule(&(struct parse){words, i + 1, &n->rules[i]}, n);
  return err;
}

int s3_notification_parse(struct slice xml, char words[S3_NOTIFICATION_WORDS_BYTES],
                          struct s3_notification **ret_rules) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  unsigned count = 0;
  int err = xml_read(xml, ELEMENTS_MAX, &doc);
  if (err == -ENOMEM) return err;
  if (err < 0 || !xml_is(doc.root, "NotificationConfiguration"))
    return reason_write(ERR_CORRUPT, words, S3_NOTIFICATION_WORDS_BYTES,
                        "The body is not a well-formed NotificationConfiguration.");
  for (const struct xml_node *node = doc.root->child; node; node = node->next) count++;
  if (count > S3_NOTIFICATION_RULES_MAX)
    return reason_write(ERR_INVALID, words, S3_NOTIFICATION_WORDS_BYTES,
                        "A bucket has at most 100 notification rules.");
  struct s3_notification *n = calloc(1, sizeof *n + count * sizeof *n->rules);
  if (!n) return -ENOMEM;
  n->rule_count = count;
  n->doc = doc;
  doc = (struct xml_doc){nullptr};
  err = parse_rules(n, words);
  if (err < 0)
    s3_notification_free(n);
  else
    *ret_rules = n;
  return err;
}

static void write_filter(struct byte_writer *w, const char *name, struct slice value) {
  if (!value.data) return;
  xml_open(w, "FilterRule", nullptr);
  xml_text(w, "Name", slice_str(name));
  xml_text(w, "Value", value);
  xml_close(w, "FilterRule");
}

static void write_rule(struct byte_writer *w, const struct s3_notification_rule *rule) {
  const struct kind *kind = kind_of(rule->node);
  assert(kind);
  xml_open(w, kind->rule, nullptr);
  xml_text(w, "Id", slice_str(rule->id));
  xml_text(w, kind->target, xml_child_text(rule->node, kind->target));
  for (const struct xml_node *n = xml_child(rule->node, "Event"); n; n = xml_next(n, "Event"))
    if (s3_event_types(xml_trimmed(n))) xml_text(w, "Event", xml_trimmed(n));
  if (rule->prefix.data || rule->suffix.data) {
    xml_open(w, "Filter", nullptr);
    xml_open(w, "S3Key", nullptr);
    write_filter(w, "prefix", rule->prefix);
    write_filter(w, "suffix", rule->suffix);
    xml_close(w, "S3Key");
    xml_close(w, "Filter");
  }
  xml_close(w, kind->rule);
}

void s3_notification_write(const struct s3_notification *n, struct byte_writer *w) {
  xml_begin(w, "NotificationConfiguration");
  for (unsigned i = 0; i < n->rule_count; i++) write_rule(w, &n->rules[i]);
  xml_close(w, "NotificationConfiguration");
}

void s3_notification_free(struct s3_notification *n) {
  if (n) xml_doc_free(&n->doc);
  free(n);
}

bool s3_notification_matches(const struct s3_notification_rule *rule, enum s3_event_type type,
                             struct slice key) {
  return (rule->types >> type & 1) && slice_starts_with(key, rule->prefix) &&
         slice_ends_with(key, rule->suffix);
}
