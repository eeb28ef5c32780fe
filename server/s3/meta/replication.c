/* replication.c: see replication.h. */
#include "server/s3/meta/replication.h"

#include <errno.h>
#include <stdio.h>

#include "config/config.h"
#include "config/words.h"
#include "server/identity/operator.h"
#include "server/s3/meta/settings_document.h"
#include "server/s3/replication/board.h"
#include "server/s3/request/answer.h"
#include "storage/object/bucket/settings.h"

struct s3_remote_consumer s3_remote_consumer(const char *remote) {
  struct s3_remote_consumer name;
  snprintf(name.text, sizeof name.text, "remote/%s", remote);
  return name;
}

bool s3_replication_follows(const struct s3_replication *rules, unsigned target,
                            enum feed_kind kind, struct slice key) {
  const struct s3_replication_object object = {
      key, .marker = kind == FEED_MARKER || kind == FEED_DELETED || kind == FEED_KILLED};
  return s3_replication_selects(rules, target, &object);
}

bool s3_replication_passes_replicas(const struct s3_replication *rules, unsigned target) {
  for (const struct s3_replication_rule *r = rules->rules; r < rules->rules + rules->rule_count;
       r++)
    if (!r->backup && r->target == target) return false;
  return true;
}

/* Other stores also allow underscores. */
static bool target_name_valid(struct s3_replication_target target) {
  for (char *c = target.bucket; (c = strchr(c, '_'));) *c = '-';
  return s3_bucket_name_valid(slice_str(target.bucket));
}

const char *s3_replication_refusal(const struct s3 *s3, const struct s3_replication_target *target,
                                   char words[S3_REPLICATION_WORDS_BYTES]) {
  const struct config_remote *remote = s3_remote_find(s3->config, target->remote);
  if (!remote)
    snprintf(words, S3_REPLICATION_WORDS_BYTES, "the server's configuration has no remote named %s",
             target->remote);
  else if (!target_name_valid(*target))
    snprintf(words, S3_REPLICATION_WORDS_BYTES, "%s is not a valid bucket name", target->bucket);
  else if (remote->catalog_bucket && strcmp(remote->catalog_bucket, target->bucket) == 0)
    snprintf(words, S3_REPLICATION_WORDS_BYTES, "%s holds the copies of the catalog", target->name);
  else
    return nullptr;
  return words;
}

uint64_t s3_replication_store(const struct s3 *s3, const struct s3_replication *rules,
                              const struct s3_replication *old, struct byte_writer *w) {
  const uint64_t now_ms = env_date_ms(s3->objects->env);
  const uint64_t written_ms = old ? MAX(now_ms, old->written_ms + 1) : now_ms;
  s3_replication_write(rules, written_ms, w);
  return written_ms;
}

int s3_replication_replace(const struct s3 *s3, struct slice document,
                           const struct s3_replication *old, const struct byte_writer *xml,
                           char words[S3_REPLICATION_WORDS_BYTES], struct byte_writer *ret) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = BUCKET_SETTINGS_BYTES_MAX};
  struct s3_replication *rules = nullptr;
  if (xml->failed) return ERR_TOO_LARGE;
  const int err = xml->len ? s3_replication_parse(slice_of(xml->data, xml->len), words, &rules) : 0;
  if (err < 0) return err == -ENOMEM ? err : ERR_INVALID;
  if (rules) s3_replication_store(s3, rules, old, &text);
  s3_replication_free(rules);
  if (text.failed) return ERR_TOO_LARGE;
  return s3_settings_edit(document, S3_SECTION_REPLICATION, slice_of(text.data, text.len), ret);
}

int s3_replication_client_edit(const struct s3_op *op, struct slice document, struct slice text,
                               struct byte_writer *ret) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = BUCKET_SETTINGS_BYTES_MAX};
  _cleanup_(s3_settings_unrefp) struct s3_settings *old = nullptr;
  char words[S3_REPLICATION_WORDS_BYTES];
  struct s3_replication *client = nullptr;
  int err = document.len ? s3_settings_parse(document, op->bucket.dialect, &old) : 0;
  if (err == 0 && !(old && old->replication && old->replication->backup_count))
    return s3_settings_edit(document, S3_SECTION_REPLICATION, text, ret);
  if (err == 0 && text.len) err = s3_replication_parse(text, words, &client);
  if (err < 0) return err;
  s3_replication_merge(client, old->replication, &xml);
  s3_replication_free(client);
  return s3_replication_replace(op->s3, document, old->replication, &xml, words, ret);
}

bool s3_replication_is_administrator(const struct s3_op *op) {
  const struct operator_asks asks = {op->identity, op->req, env_wall_ms(op->s3->objects->env)};
  return op->s3->config->server.anonymous ||
         operator_judge(&asks, S3_REPLICATION_ACTION, false, nullptr) == POLICY_ALLOW;
}

/* An identity provider may give its people any name, so the list means kofn's own users. */
static bool remote_is_open_to(const struct s3_op *op, const struct config_remote *remote) {
  const struct s3_identity *i = op->identity;
  struct slice word;
  if (!i) return false;
  for (const char *users = remote->users; words_next(&users, &word);)
    if (slice_eq(word, SLICE_LIT("*")) ||
        (!i->principal->is_external && slice_eq(word, slice_str(i->principal->name))))
      return true;
  return s3_replication_is_administrator(op);
}

static enum s3_error target_check(struct s3_op *op, const struct s3_replication_target *target) {
  char words[S3_REPLICATION_WORDS_BYTES];
  if (s3_replication_refusal(op->s3, target, words))
    return s3_refuse(op, S3E_INVALID_REQUEST, "The rules cannot be applied: %.200s.", words);
  if (remote_is_open_to(op, s3_remote_find(op->s3->config, target->remote))) return S3E_NONE;
  return s3_refuse(op, S3E_ACCESS_DENIED,
                   "The caller is not among the users of the remote %s in the server's "
                   "configuration.",
                   target->remote);
}

static enum s3_error backups_check(struct s3_op *op, const struct s3_replication *rules) {
  const struct s3_replication *old = op->settings->replication;
  unsigned targets = rules->target_count;
  for (unsigned i = 0; i < rules->rule_count; i++)
    if (slice_starts_with(rules->rules[i].id, SLICE_LIT(S3_BACKUP_RULE)))
      return s3_refuse(op, S3E_INVALID_REQUEST, "An ID cannot begin with " S3_BACKUP_RULE);
  for (unsigned i = 0; old && i < old->target_count; i++)
    targets +=
        old->targets[i].backup && s3_replication_target_find(rules, old->targets[i].name) < 0;
  if (old && (targets > S3_REPLICATION_TARGETS_MAX ||
              rules->rule_count + old->backup_count > S3_REPLICATION_RULES_MAX))
    return s3_refuse(op, S3E_INVALID_REQUEST,
                     "A bucket has at most 4 targets and 100 rules, including the site's backup.");
  return S3E_NONE;
}

/* It also replaces any author that the client has named. */
static enum s3_error author_set(struct s3_op *op, struct s3_replication *rules) {
  const struct s3_identity *i = op->identity;
  struct s3_replication_author author = {0};
  if (!s3_replication_is_administrator(op)) {
    if (i->session || i->principal->is_external)
      return s3_refuse(op, S3E_ACCESS_DENIED,
                       "Rules copy only what their author may read, and the rights of this session "
                       "end with it. Use a user's access key, or ask an administrator.");
    author.user = slice_str(i->principal->name);
    if (i->policy.kind != KEY_POLICY_READWRITE)
      author.access_key = slice_str(i->is_temporary ? i->parent_key : i->access_key);
  }
  for (unsigned n = 0; n < rules->rule_count; n++) rules->rules[n].author = author;
  return S3E_NONE;
}

enum s3_error s3_replication_take(struct s3_op *op, struct slice body, struct byte_writer *w) {
  char words[S3_REPLICATION_WORDS_BYTES];
  struct s3_replication *rules;
  if (op->s3->config->remote_count == 0)
    return s3_refuse(op, S3E_NOT_IMPLEMENTED,
                     "The operation PutBucketReplication is not offered by this server, because "
                     "its configuration has no remotes.");
  const int err = s3_replication_parse(body, words, &rules);
  if (err == -ENOMEM) return S3E_SLOW_DOWN;
  if (err < 0)
    return s3_refuse(op,
                     err == ERR_CORRUPT ? S3E_MALFORMED_XML
                     : err == -ENOTSUP  ? S3E_NOT_IMPLEMENTED
                                        : S3E_INVALID_REQUEST,
                     "%s", words);
  enum s3_error refused = backups_check(op, rules);
  for (unsigned i = 0; !refused && i < rules->target_count; i++)
    refused = target_check(op, &rules->targets[i]);
  if (!refused) refused = author_set(op, rules);
  if (!refused) s3_replication_store(op->s3, rules, op->settings->replication, w);
  s3_replication_free(rules);
  return refused;
}

int s3_replication_load(struct s3_settings *settings, struct slice text) {
  char words[S3_REPLICATION_WORDS_BYTES];
  return s3_replication_parse(text, words, &settings->replication);
}

void s3_replication_show(const struct s3_op *op, struct slice text, struct byte_writer *w) {
  s3_replication_write(op->settings->replication, 0, w);
}

static void question_set_dates(struct s3_board_question *q, const struct row *row) {
  const struct slice tagged = row_attr_find(row, S3_TAGGED_ATTR);
  struct feed_note note;
  const bool noted = row->note.len && feed_note_get(row->note, &note) == 0;
  const uint64_t dates_ms[] = {row->mtime_ms, row->attrs_ms, noted ? note.time_ms : 0,
                               tagged.len == sizeof(uint64_t) ? load_be64(tagged.data) : 0};
  for (size_t i = 0; i < ARRAY_LEN(dates_ms); i++) {
    if (s3_date_is_ahead(dates_ms[i], q->now_ms))
      q->dated_ahead = true;
    else
      q->changed_ms = MAX(q->changed_ms, dates_ms[i]);
  }
}

void s3_replication_header(struct s3_op *op, const struct row *row) {
  static const char *const names[] = {[S3_COPY_COMPLETED] = "COMPLETED",
                                      [S3_COPY_PENDING] = "PENDING",
                                      [S3_COPY_FAILED] = "FAILED"};
  struct foreign foreign;
  if (!op->settings->replication || !op->s3->board) return;
  if (row_foreign(row, &foreign) && foreign.replica) return;
  const struct slice stored = row_attr_find(row, S3_TAGS_ATTR);
  _uninitialized_ struct s3_tags tags;
  s3_tags_init(&tags, S3_OBJECT_TAGS_MAX);
  if (stored.len && s3_tags_decode(&tags, stored) < 0) return;
  struct s3_board_question q = {.config = op->s3->config,
                                .bucket = &op->bucket,
                                .rules = op->settings->replication,
                                .object = {op->key, &tags},
                                .written_ms = row->mtime_ms,
                                .now_ms = env_date_ms(op->s3->objects->env),
                                .uncopyable = op->sse.kind == S3_SSE_CLIENT};
  question_set_dates(&q, row);
  const enum s3_copy_status status = s3_board_status(op->s3->board, &q);
  if (status) http_header_add(op->req, "x-amz-replication-status", names[status]);
}
