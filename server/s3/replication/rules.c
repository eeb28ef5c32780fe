/* rules.c: see rules.h. */
#include "server/s3/replication/rules.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "config/schema.h"
#include "config/util/format.h"
#include "config/words.h"
#include "server/xml/write.h"
#include "storage/object/object.h"

#define ELEMENTS_MAX (S3_REPLICATION_RULES_MAX * 64)
#define ID_BYTES_MAX 255
#define QUOTED_BYTES_MAX 80
#define STAMP "<!--%020llu-->"
#define STAMP_LEN 27
#define ROOT "ReplicationConfiguration"

struct parse {
  char *words;
  struct s3_replication *all;
  struct s3_replication_rule *rule;
};

static int refuse(struct parse *p, int err, struct slice what, const char *fault) {
  size_t len = MIN(what.len, QUOTED_BYTES_MAX);
  while (len > 0 && len < what.len && (what.data[len] & 0xc0) == 0x80) len--;
  snprintf(p->words, S3_REPLICATION_WORDS_BYTES, "Rule %u: '%.*s' %s.",
           (unsigned)(p->rule - p->all->rules) + 1, (int)len, len ? (const char *)what.data : "",
           fault);
  return err;
}

/* Of the `names`, only Tag may be there twice. */
static int children_check(struct parse *p, const struct xml_node *node, const char *names) {
  for (const struct xml_node *n = node ? node->child : nullptr; n; n = n->next) {
    if (!words_have(names, n->name)) return refuse(p, ERR_CORRUPT, n->name, "is not expected here");
    for (const struct xml_node *before = node->child; before != n; before = before->next)
      if (slice_eq(before->name, n->name) && !xml_is(n, "Tag"))
        return refuse(p, ERR_CORRUPT, n->name, "is given twice");
  }
  return 0;
}

/* `mc replicate export` writes an empty Status for each option that a rule lacks. */
static bool is_unset_option(const struct xml_node *n) {
  return n && xml_is(n, "Status") && !n->child && !xml_trimmed(n).len && !xml_is(n->parent, "Rule");
}

/* Reads the Status of an element. Without the element, *ret stays as it is. */
static int status_parse(struct parse *p, const struct xml_node *node, bool *ret) {
  if (!node) return 0;
  const struct slice status = xml_child_text(node, "Status");
  *ret = slice_eq(status, SLICE_LIT("Enabled"));
  if (*ret || slice_eq(status, SLICE_LIT("Disabled"))) return 0;
  if (is_unset_option(xml_child(node, "Status"))) return 0;
  return refuse(p, ERR_CORRUPT, node->name, "needs the Status Enabled or Disabled");
}

static int status_forbid(struct parse *p, const struct xml_node *node, const char *fault) {
  bool enabled = false;
  int err = status_parse(p, node, &enabled);
  return err == 0 && enabled ? refuse(p, -ENOTSUP, node->name, fault) : err;
}

static int tag_parse(struct parse *p, const struct xml_node *node) {
  struct s3_replication_rule *rule = p->rule;
  const struct xml_node *key = xml_child(node, "Key"), *value = xml_child(node, "Value");
  if (!key || !key->text.len || !value)
    return refuse(p, ERR_CORRUPT, node->name, "needs a Key and a Value");
  if (rule->tag_count == S3_OBJECT_TAGS_MAX)
    return refuse(p, ERR_INVALID, node->name, "is given more than 10 times");
  for (unsigned i = 0; i < rule->tag_count; i++)
    if (slice_eq(rule->tags[i].key, key->text))
      return refuse(p, ERR_INVALID, key->text, "is the key of two tags");
  rule->tags[rule->tag_count++] = (struct s3_tag){key->text, value->text};
  return children_check(p, node, "Key Value");
}

/* MinIO's clients send an empty And and an empty Tag beside what they mean. */
static int filter_parse(struct parse *p, const struct xml_node *rule) {
  const struct xml_node *filter = xml_child(rule, "Filter");
  const struct xml_node *places[] = {rule, filter, filter ? xml_child(filter, "And") : nullptr};
  int err = children_check(p, filter, "Prefix Tag And");
  if (err == 0) err = children_check(p, places[2], "Prefix Tag");
  for (size_t i = 0; i < ARRAY_LEN(places); i++) {
    for (const struct xml_node *n = places[i] ? places[i]->child : nullptr; n && !err;
         n = n->next) {
      if (xml_is(n, "Tag") && n->child) err = tag_parse(p, n);
      if (!xml_is(n, "Prefix") || !n->text.len) continue;
      if (p->rule->prefix.len) return refuse(p, ERR_CORRUPT, n->name, "is given twice");
      if (n->text.len > OBJECT_KEY_BYTES_MAX)
        return refuse(p, ERR_INVALID, n->name, "is longer than 1024 bytes");
      p->rule->prefix = n->text;
    }
  }
  return err;
}

const struct config_remote *s3_remote_find(const struct config *config, const char *name) {
  for (unsigned i = 0; i < config->remote_count; i++)
    if (strcmp(config->remotes[i].name, name) == 0) return &config->remotes[i];
  return nullptr;
}

int s3_replication_target_parse(struct slice name, struct s3_replication_target *ret) {
  const uint8_t *slash = name.len ? memchr(name.data, '/', name.len) : nullptr;
  if (!slash) return ERR_INVALID;
  const size_t remote_len = (size_t)(slash - name.data), bucket_len = name.len - remote_len - 1;
  if (remote_len > CONFIG_NAME_BYTES_MAX || bucket_len > CONFIG_NAME_BYTES_MAX) return ERR_INVALID;
  struct s3_replication_target t = {.enabled = false};
  memcpy(t.name, name.data, name.len);
  memcpy(t.remote, name.data, remote_len);
  memcpy(t.bucket, slash + 1, bucket_len);
  if (strlen(t.name) != name.len || !value_is_name(t.remote, CONFIG_NAME_BYTES_MAX) ||
      !value_is_name(t.bucket, CONFIG_NAME_BYTES_MAX))
    return ERR_INVALID;
  *ret = t;
  return 0;
}

int s3_replication_target_find(const struct s3_replication *r, const char *name) {
  for (unsigned i = 0; r && i < r->target_count; i++)
    if (strcmp(r->targets[i].name, name) == 0) return (int)i;
  return ERR_NOT_FOUND;
}

const struct s3_replication_target *s3_replication_backup_find(const struct s3_replication *r,
                                                               const char *remote) {
  for (unsigned i = 0; r && i < r->target_count; i++)
    if (r->targets[i].backup && strcmp(r->targets[i].remote, remote) == 0) return &r->targets[i];
  return nullptr;
}

static int target_parse(struct parse *p, struct slice arn) {
  const size_t skip = strlen(S3_REPLICATION_ARN);
  struct s3_replication_target target;
  if (!slice_starts_with(arn, SLICE_LIT(S3_REPLICATION_ARN)) ||
      s3_replication_target_parse(slice_of(arn.data + skip, arn.len - skip), &target) < 0)
    return refuse(p, ERR_INVALID, arn,
                  "is not arn:aws:s3:::REMOTE/BUCKET with a remote of the server's configuration");
  const int known = s3_replication_target_find(p->all, target.name);
  if (known < 0 && p->all->target_count == S3_REPLICATION_TARGETS_MAX)
    return refuse(p, ERR_INVALID, arn, "is one too many; a bucket has at most 4 targets");
  p->rule->target = known < 0 ? p->all->target_count++ : (unsigned)known;
  p->all->targets[p->rule->target] = target;
  return 0;
}

static int destination_parse(struct parse *p, const struct xml_node *node) {
  if (!node || !xml_child(node, "Bucket"))
    return refuse(p, ERR_CORRUPT, SLICE_LIT("Destination"), "with a Bucket is missing");
  const struct slice class = xml_child_text(node, "StorageClass");
  for (const struct xml_node *n = node->child; n; n = n->next)
    if (xml_is(n, "AccessControlTranslation") || xml_is(n, "EncryptionConfiguration"))
      return refuse(p, -ENOTSUP, n->name,
                    "is not offered; the target owns and encrypts its replicas");
  if (class.len && !slice_eq(class, SLICE_LIT("STANDARD")))
    return refuse(p, -ENOTSUP, class,
                  "is not offered; replicas get the target's default storage class");
  int err = children_check(p, node, "Bucket Account StorageClass Metrics ReplicationTime");
  if (err == 0)
    err = status_forbid(p, xml_child(node, "ReplicationTime"), "is not offered by this server");
  return err < 0 ? err : target_parse(p, xml_child_text(node, "Bucket"));
}

static int criteria_parse(struct parse *p, const struct xml_node *node) {
  bool kms = true;
  if (!node) return 0;
  int err = children_check(p, node, "SseKmsEncryptedObjects ReplicaModifications");
  if (err == 0) err = status_parse(p, xml_child(node, "SseKmsEncryptedObjects"), &kms);
  if (err < 0) return err;
  if (!kms)
    return refuse(p, -ENOTSUP, SLICE_LIT("SseKmsEncryptedObjects"),
                  "cannot be Disabled; encrypted objects are replicated too");
  return status_forbid(p, xml_child(node, "ReplicaModifications"),
                       "cannot be Enabled; replicas are never replicated further");
}

static int rule_parse(struct parse *p, const struct xml_node *node) {
  struct s3_replication_rule *rule = p->rule;
  const struct slice priority = xml_child_text(node, "Priority");
  rule->node = node;
  rule->id = xml_child_text(node, "ID");
  rule->author = (struct s3_replication_author){xml_child_text(node, "Author"),
                                                xml_child_text(node, "AuthorKey")};
  rule->markers = !xml_child(node, "Filter"); /* as in the first form of the document */
  int err = children_check(p, node,
                           "ID Priority Status Prefix Filter Destination DeleteMarkerReplication "
                           "ExistingObjectReplication SourceSelectionCriteria DeleteReplication "
                           "Author AuthorKey");
  if (err == 0) err = status_parse(p, node, &rule->enabled);
  if (err == 0) err = filter_parse(p, node);
  if (err == 0) err = destination_parse(p, xml_child(node, "Destination"));
  if (err == 0) err = status_parse(p, xml_child(node, "DeleteMarkerReplication"), &rule->markers);
  if (err == 0)
    err = status_parse(p, xml_child(node, "ExistingObjectReplication"), &rule->existing);
  if (err == 0) err = criteria_parse(p, xml_child(node, "SourceSelectionCriteria"));
  if (err == 0)
    err =
        status_forbid(p, xml_child(node, "DeleteReplication"),
                      "cannot be Enabled; the permanent deletion of a version is never replicated");
  if (err < 0) return err;
  if (priority.data && xml_number(priority, INT32_MAX, &rule->priority) < 0)
    return refuse(p, ERR_INVALID, priority, "is not a Priority from 0 to 2147483647");
  if (rule->id.len > ID_BYTES_MAX)
    return refuse(p, ERR_INVALID, SLICE_LIT("ID"), "is longer than 255 bytes");
  if (rule->markers && rule->tag_count)
    return refuse(p, ERR_INVALID, SLICE_LIT("DeleteMarkerReplication"),
                  "must be Disabled in a rule with tags, because a delete marker has none");
  rule->backup = slice_starts_with(rule->id, SLICE_LIT(S3_BACKUP_RULE)) && rule->enabled &&
                 rule->markers && rule->existing && !rule->prefix.len;
  p->all->backup_count += rule->backup;
  return 0;
}

static bool id_is_taken(const struct s3_replication *r, const struct s3_replication_rule *rule) {
  for (const struct s3_replication_rule *other = r->rules; other < r->rules + r->rule_count;
       other++)
    if (other != rule && slice_eq(other->id, rule->id)) return true;
  return false;
}

static void id_give(struct parse *p, struct xml_node *node) {
  struct s3_replication_rule *rule = p->rule;
  unsigned number = (unsigned)(rule - p->all->rules);
  do {
    snprintf(rule->id_text, sizeof rule->id_text, "rule-%u", ++number);
    rule->id = slice_str(rule->id_text);
  } while (id_is_taken(p->all, rule));
  struct xml_node *empty = node->child;
  while (empty && !xml_is(empty, "ID")) empty = empty->next;
  if (empty) {
    empty->text = rule->id;
    return;
  }
  rule->id_node = (struct xml_node){SLICE_LIT("ID"), rule->id, .parent = node, .next = node->child};
  node->child = &rule->id_node;
}

/* Two rules that may fit the same object and say different things need an order. */
static int rule_check(struct parse *p, struct xml_node *node) {
  const struct s3_replication_rule *rule = p->rule;
  if (!rule->id.len) id_give(p, node);
  if (id_is_taken(p->all, rule))
    return refuse(p, ERR_INVALID, rule->id, "is the ID of another rule too");
  for (const struct s3_replication_rule *other = p->all->rules; other < rule; other++) {
    const bool overlap = slice_starts_with(rule->prefix, other->prefix) ||
                         slice_starts_with(other->prefix, rule->prefix);
    if (rule->backup || other->backup || other->target != rule->target) continue;
    if (!slice_eq(rule->author.user, other->author.user) ||
        !slice_eq(rule->author.access_key, other->author.access_key))
      return refuse(p, ERR_INVALID, other->id, "has the same target, but another author");
    if (overlap && other->priority == rule->priority &&
        (other->markers != rule->markers || other->existing != rule->existing))
      return refuse(p, ERR_INVALID, other->id,
                    "overlaps with it, and has the same target and the same Priority");
  }
  return 0;
}

static void target_add(struct s3_replication_target *t, const struct s3_replication_rule *rule) {
  size_t shared = 0;
  if (!t->enabled) t->prefix = rule->prefix;
  while (shared < MIN(t->prefix.len, rule->prefix.len) &&
         t->prefix.data[shared] == rule->prefix.data[shared])
    shared++;
  while (shared > 0 && shared < t->prefix.len && (t->prefix.data[shared] & 0xc0) == 0x80) shared--;
  t->prefix.len = shared;
  t->enabled = true;
  t->backup |= rule->backup;
  t->author = t->backup ? (struct s3_replication_author){0} : rule->author;
  t->existing |= rule->existing;
  t->wants_tags |= rule->tag_count > 0;
}

static int rules_parse(struct s3_replication *r, char *words) {
  struct parse p = {words, r, r->rules};
  int err = 0;
  for (const struct xml_node *n = r->doc.root->child; n && !err; n = n->next) {
    if (!xml_is(n, "Rule")) continue;
    err = rule_parse(&p, n);
    p.rule++;
  }
  p.rule = r->rules;
  for (struct xml_node *n = r->doc.root->child; n && !err; n = n->next) {
    if (!xml_is(n, "Rule")) continue;
    err = rule_check(&p, n);
    if (p.rule->enabled) target_add(&r->targets[p.rule->target], p.rule);
    p.rule++;
  }
  return err;
}

static uint64_t stamp_of(struct slice xml) {
  uint64_t ms;
  if (xml.len < STAMP_LEN) return 0;
  const uint8_t *stamp = xml.data + xml.len - STAMP_LEN;
  if (memcmp(stamp, "<!--", 4) != 0) return 0;
  return xml_number(slice_of(stamp + 4, STAMP_LEN - 7), INT64_MAX, &ms) == 0 ? ms : 0;
}

int s3_replication_parse(struct slice xml, char words[S3_REPLICATION_WORDS_BYTES],
                         struct s3_replication **ret_rules) {
  _cleanup_(xml_doc_free) struct xml_doc doc = {nullptr};
  unsigned count = 0;
  int err = xml_read_root(xml, ELEMENTS_MAX, ROOT, &doc);
  if (err == -ENOMEM) return err;
  bool shaped = err == 0;
  for (const struct xml_node *n = shaped ? doc.root->child : nullptr; n; n = n->next) {
    count += xml_is(n, "Rule");
    shaped &= xml_is(n, "Rule") || (xml_is(n, "Role") && !n->child);
  }
  if (!shaped || count == 0 || count > S3_REPLICATION_RULES_MAX)
    return reason_write(ERR_CORRUPT, words, S3_REPLICATION_WORDS_BYTES,
                        "The body is not a well-formed " ROOT " with 1 to 100 rules.");
  struct s3_replication *r = calloc(1, sizeof *r + count * sizeof *r->rules);
  if (!r) return -ENOMEM;
  r->rule_count = count;
  r->written_ms = stamp_of(xml);
  r->doc = doc;
  doc = (struct xml_doc){nullptr};
  err = rules_parse(r, words);
  if (err < 0)
    s3_replication_free(r);
  else
    *ret_rules = r;
  return err;
}

/* Unlike xml_write_tree, this keeps the blanks at the ends of a prefix or a tag. */
static void content_write(struct byte_writer *w, const struct xml_node *n) {
  const bool exact = xml_is(n, "Prefix") || xml_is(n, "Key") || xml_is(n, "Value");
  xml_escaped(w, exact ? n->text : xml_trimmed(n));
  if (is_unset_option(n)) put_bytes(w, SLICE_LIT("Disabled"));
}

static void rule_rewrite(const struct s3_replication_rule *rule, bool stored,
                         struct byte_writer *w) {
  if (rule->backup && !stored) return;
  xml_open(w, "Rule", nullptr);
  for (const struct xml_node *n = rule->node->child; n; n = n->next)
    if (!xml_is(n, "Author") && !xml_is(n, "AuthorKey")) xml_write_element(w, n, content_write);
  if (stored && rule->author.user.len) xml_text(w, "Author", rule->author.user);
  if (stored && rule->author.access_key.len) xml_text(w, "AuthorKey", rule->author.access_key);
  xml_close(w, "Rule");
}

void s3_replication_write(const struct s3_replication *r, uint64_t written_ms,
                          struct byte_writer *w) {
  char stamp[STAMP_LEN + 1];
  xml_begin(w, ROOT);
  const struct s3_replication_rule *rule = r->rules;
  for (const struct xml_node *n = r->doc.root->child; n; n = n->next) {
    if (xml_is(n, "Rule"))
      rule_rewrite(rule++, written_ms, w);
    else
      xml_write_element(w, n, content_write);
  }
  xml_close(w, ROOT);
  snprintf(stamp, sizeof stamp, STAMP, (unsigned long long)written_ms);
  if (written_ms) put_bytes(w, slice_str(stamp));
}

void s3_replication_free(struct s3_replication *r) {
  if (r) xml_doc_free(&r->doc);
  free(r);
}

/* ---- what the rules select ---- */

static bool rule_fits(const struct s3_replication_rule *rule,
                      const struct s3_replication_object *object) {
  if (!slice_starts_with(object->key, rule->prefix)) return false;
  if (object->marker) return rule->tag_count == 0;
  return !object->tags || s3_tags_include(object->tags, rule->tags, rule->tag_count);
}

bool s3_replication_selects(const struct s3_replication *r, unsigned target,
                            const struct s3_replication_object *object) {
  const struct s3_replication_rule *best = nullptr;
  if (r->targets[target].backup) return true;
  for (const struct s3_replication_rule *rule = r->rules; rule < r->rules + r->rule_count; rule++) {
    if (!rule->enabled || rule->target != target || !rule_fits(rule, object)) continue;
    /* Without the tags, a rule that asks for some may or may not decide. */
    const bool perhaps = !object->tags && rule->tag_count > 0;
    if (perhaps && (rule->existing || !object->existing)) return true;
    if (!perhaps && (!best || rule->priority > best->priority)) best = rule;
  }
  return best && (best->markers || !object->marker) && (best->existing || !object->existing);
}

/* ---- editing ---- */

static void status_write(struct byte_writer *w, const char *name, bool enabled) {
  xml_open(w, name, nullptr);
  xml_text(w, "Status", slice_str(enabled ? "Enabled" : "Disabled"));
  xml_close(w, name);
}

static void document_open(const struct s3_replication *like, struct byte_writer *w) {
  xml_open(w, ROOT, nullptr);
  const struct xml_node *role = like ? xml_child(like->doc.root, "Role") : nullptr;
  if (!like) xml_text(w, "Role", SLICE_LIT(""));
  if (role) xml_write_element(w, role, content_write);
}

static void document_close(unsigned rule_count, struct byte_writer *w) {
  xml_close(w, ROOT);
  if (rule_count == 0) w->len = 0;
}

/* Writes the backup rules or the others, except those of one target. Returns their number. */
static unsigned rules_copy(const struct s3_replication *r, bool backups, const char *except,
                           struct byte_writer *w) {
  unsigned count = 0;
  for (unsigned i = 0; r && i < r->rule_count; i++) {
    const struct s3_replication_rule *rule = &r->rules[i];
    if (rule->backup != backups || strcmp(r->targets[rule->target].name, except) == 0) continue;
    xml_write_element(w, rule->node, content_write);
    count++;
  }
  return count;
}

static void rule_write(const char *id, uint64_t priority, const char *target,
                       const struct s3_replication_plain *rule, struct byte_writer *w) {
  xml_open(w, "Rule", nullptr);
  if (id) xml_text(w, "ID", slice_str(id));
  xml_u64(w, "Priority", MIN(priority, INT32_MAX));
  put_bytes(w, SLICE_LIT("<Status>Enabled</Status><Filter>"));
  xml_text(w, "Prefix", rule->prefix);
  put_bytes(w, SLICE_LIT("</Filter><Destination><Bucket>" S3_REPLICATION_ARN));
  xml_escaped(w, slice_str(target));
  put_bytes(w, SLICE_LIT("</Bucket></Destination>"));
  status_write(w, "DeleteMarkerReplication", rule->markers);
  status_write(w, "ExistingObjectReplication", rule->existing);
  xml_close(w, "Rule");
}

void s3_replication_edit(const struct s3_replication *old, const char *target,
                         const struct s3_replication_plain *added, struct byte_writer *w) {
  const int dropped = s3_replication_target_find(old, target);
  uint64_t priority = 0;
  for (unsigned i = 0; old && i < old->rule_count; i++)
    if ((int)old->rules[i].target != dropped) priority = MAX(priority, old->rules[i].priority);
  document_open(old, w);
  const unsigned count = rules_copy(old, false, target, w) + (added != nullptr);
  if (added) rule_write(nullptr, priority + 1, target, added, w);
  document_close(count + rules_copy(old, true, "", w), w);
}

void s3_replication_edit_backup(const struct s3_replication *old, const char *target,
                                const char *id, struct byte_writer *w) {
  document_open(old, w);
  unsigned count = rules_copy(old, false, "", w);
  count += rules_copy(old, true, target, w) + (id != nullptr);
  if (id) rule_write(id, 1, target, &(struct s3_replication_plain){SLICE_LIT(""), true, true}, w);
  document_close(count, w);
}

void s3_replication_merge(const struct s3_replication *client, const struct s3_replication *old,
                          struct byte_writer *w) {
  document_open(client, w);
  const unsigned count = rules_copy(client, false, "", w);
  document_close(count + rules_copy(old, true, "", w), w);
}
