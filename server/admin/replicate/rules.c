/* rules.c: POST and DELETE of /admin/v1/replication, which add and remove a bucket's target,
 * and POST of /admin/v1/replication/resync.
 *
 *   add     the bucket -> ask the target's bucket -> (make it ->) claim the target -> all rules
 *           -> store the rule -> (list the prefix)
 *   remove  the bucket -> store the other rules
 *   resync  the bucket -> store the same rules, whose new time starts a comparison */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "config/config.h"
#include "server/admin/replicate/claim.h"
#include "server/admin/replicate/handlers.h"
#include "server/replicate/replicate.h"
#include "server/s3/meta/replication.h"
#include "server/s3/meta/settings_document.h"
#include "server/xml/read.h"
#include "storage/object/bucket/settings.h"

#define ASK_MS 20000
#define LIST_ELEMENTS_MAX 64

struct rule_op {
  struct worker *worker;
  struct http_request *req;
  char name[CONFIG_NAME_BYTES_MAX + 1];
  struct s3_replication_target to; /* A resync has none. */
  struct bucket_info bucket;
  char words[S3_REPLICATION_WORDS_BYTES];

  /* Only an add has these. */
  struct claim claim;
  struct watch_wait wait;
  json_t *rules, *replaced;
  struct site *site;
  struct s3_replication_plain rule;
  uint8_t prefix[OBJECT_KEY_BYTES_MAX + 1];
  bool lock, made, versioned, loses_locks, unmatched;
  struct replicator_guest guest;
  struct env_timer patience;
  struct remote_call call;
  char body[SITE_BODY_BYTES];
};

static void op_free(struct rule_op *op) {
  env_timer_stop(op->worker->objects.env, &op->patience);
  list_remove(&op->guest.link);
  remote_call_reset(&op->call);
  json_decref(op->rules);
  json_decref(op->replaced);
  claim_release(&op->claim);
  free(op);
}

static void op_refuse(struct rule_op *op, int status, json_t *words) {
  replication_refuse(op->req, status, words);
  op_free(op);
}

static struct rule_op *op_of(struct remote_call *call) {
  return container_of(call, struct rule_op, call);
}

static struct remote_call *call_anew(struct rule_op *op, void (*done)(struct remote_call *call)) {
  remote_call_reset(&op->call);
  op->call.done = done;
  env_timer_start(op->worker->objects.env, &op->patience, ASK_MS);
  return &op->call;
}

/* ---- other buckets ---- */

/* Two remotes may be one store with different keys. */
static bool rule_collides(const struct rule_op *op, const struct s3_replication_rule *rule,
                          const struct s3_replication_target *to) {
  const struct config_remote *remote = s3_remote_find(op->worker->s3.config, to->remote);
  return rule->enabled && remote && strcmp(remote->url, op->site->config->url) == 0 &&
         strcmp(to->bucket, op->to.bucket) == 0 &&
         (slice_starts_with(rule->prefix, op->rule.prefix) ||
          slice_starts_with(op->rule.prefix, rule->prefix));
}

/* Returns a bucket that may copy the same keys there, by what the watch has read last, or NULL. */
static const char *rival_find(const struct rule_op *op) {
  const struct watched_list *all = &op->worker->replicator->watch.buckets;
  for (size_t i = 0; i < all->count; i++) {
    const char *name = all->items[i].bucket.name;
    const struct s3_replication *r = all->items[i].settings->replication;
    for (unsigned n = 0; strcmp(name, op->name) != 0 && n < r->rule_count; n++)
      if (rule_collides(op, &r->rules[n], &r->targets[r->rules[n].target])) return name;
  }
  return NULL;
}

/* ---- the rules ---- */

static int rules_write(struct rule_op *op, const struct s3_replication *old,
                       const struct s3_replication_plain *added, struct byte_writer *w) {
  _cleanup_(byte_writer_free) struct byte_writer xml = {.max = S3_REPLICATION_BYTES_MAX};
  struct s3_replication *rules;
  if (!op->to.name[0]) {
    if (!old) return ERR_NOT_FOUND;
    s3_replication_store(&op->worker->s3, old, old, w);
    return w->failed ? ERR_TOO_LARGE : 0;
  }
  if (!added && s3_replication_target_find(old, op->to.name) < 0) return ERR_NOT_FOUND;
  s3_replication_edit(old, op->to.name, added, &xml);
  if (xml.failed) return ERR_TOO_LARGE;
  if (xml.len == 0) return 0;
  const int err = s3_replication_parse(slice_of(xml.data, xml.len), op->words, &rules);
  if (err < 0) return err;
  s3_replication_store(&op->worker->s3, rules, old, w);
  json_decref(op->rules);
  json_decref(op->replaced);
  op->rules = replication_rules(rules, op->to.name);
  op->replaced = replication_rules(old, op->to.name);
  if (json_equal(op->rules, op->replaced)) json_array_clear(op->replaced);
  s3_replication_free(rules);
  return w->failed ? ERR_TOO_LARGE : 0;
}

static int rules_edit(void *arg, struct slice document, struct byte_writer *ret) {
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = BUCKET_SETTINGS_BYTES_MAX};
  struct rule_op *op = arg;
  struct s3_settings *old = NULL;
  int err = document.len ? s3_settings_parse(document, op->bucket.dialect, &old) : 0;
  if (op->site && !claim_is_fresh(&op->claim)) err = ERR_TIMEOUT;
  if (err == 0)
    err = rules_write(op, old ? old->replication : NULL, op->site ? &op->rule : NULL, &text);
  s3_settings_unref(old);
  return err < 0 ? err
                 : s3_settings_edit(document, S3_SECTION_REPLICATION, slice_of(text.data, text.len),
                                    ret);
}

static void op_answer(struct rule_op *op) {
  json_t *doc = json_pack("{s:s}", "bucket", op->name);
  if (op->to.name[0]) json_object_set_new(doc, "to", json_string(op->to.name));
  if (op->site) {
    json_object_set_new(doc, "made", json_boolean(op->made));
    json_object_set_new(doc, "versioned", json_boolean(op->versioned));
    json_object_set_new(doc, "loses_locks", json_boolean(op->loses_locks));
    json_object_set_new(doc, "unmatched", json_boolean(op->unmatched));
    json_object_set(doc, "rules", op->rules);
    json_object_set(doc, "replaced", op->replaced);
  }
  admin_answer_json(op->req, 200, doc);
  op_free(op);
}

static void prefix_listed(void *arg, const struct object_list_result *r) {
  struct rule_op *op = arg;
  op->unmatched = r->err == 0 && r->count == 0;
  op_answer(op);
}

/* A mistyped prefix would give an empty copy that is always current. */
static void prefix_list(struct rule_op *op) {
  const struct object_list_args args = {&op->bucket, op->rule.prefix, .limit = 1};
  struct object_list *list;
  if (object_list_start(op->site->o, &args, prefix_listed, op, &list) < 0) op_answer(op);
}

static void rules_stored(void *arg, int err, const struct bucket_info *info) {
  struct rule_op *op = arg;
  if (err == ERR_NOT_FOUND) {
    op_refuse(op, 404,
              admin_words("bucket %s has no target%s%s; `kofn replicate status` lists them",
                          op->name, op->to.name[0] ? " " : "", op->to.name));
  } else if (err == ERR_TIMEOUT && op->site) {
    op_refuse(op, 503, admin_text("reading the rules of all buckets took too long; try again"));
  } else if (err < 0) {
    op_refuse(op, op->words[0] ? 400 : 503, admin_text(op->words[0] ? op->words : err_words(err)));
  } else if (op->rule.prefix.len) {
    prefix_list(op);
  } else {
    op_answer(op);
  }
}

static void rules_store(struct rule_op *op) {
  bucket_settings_change(&op->worker->objects, &op->bucket, rules_edit, rules_stored, op);
}

static void rules_were_read(struct watch_wait *wait, int err) {
  struct rule_op *op = container_of(wait, struct rule_op, wait);
  if (!op->worker->replicator) err = ERR_SHUTDOWN;
  const char *rival = err == 0 ? rival_find(op) : NULL;
  if (err < 0)
    op_refuse(op, 503, admin_text(err_words(err)));
  else if (rival)
    op_refuse(op, 409,
              admin_words("the bucket %s copies to %s already, and the keys of the two would mix "
                          "there; choose another bucket at the remote, or prefixes that do not "
                          "overlap",
                          rival, op->to.name));
  else
    rules_store(op);
}

static void target_claimed(struct claim *claim, int err) {
  struct rule_op *op = container_of(claim, struct rule_op, claim);
  op->wait.cb = rules_were_read;
  if (err == 0 && op->worker->replicator)
    watch_renew(&op->worker->replicator->watch, &op->wait);
  else
    rules_were_read(&op->wait, err);
}

/* ---- the target's bucket ---- */

/* Answers the request if the call has failed. */
static bool call_failed(struct rule_op *op, const char *doing) {
  const struct remote_call *call = &op->call;
  if (remote_call_ok(call)) return false;
  const bool foreign = call->err == 0 && call->status < 500 && !call->code[0];
  op_refuse(op, call->err < 0 || remote_call_may_pass(call) ? 502 : 409,
            admin_words("cannot %s the bucket %s at %s: %s%s; `kofn config print` shows the url "
                        "and key of the remote %s",
                        doing, op->to.bucket, op->site->config->url,
                        call->err == ERR_CANCELLED ? "it does not answer" : call->words,
                        foreign ? ", so it may not be the S3 port" : "", op->to.remote));
  return true;
}

static void target_versioned(struct remote_call *call) {
  struct rule_op *op = op_of(call);
  op->versioned = remote_call_ok(call);
  if (call->status == 501 || !call_failed(op, "enable versioning in")) claim_take(&op->claim);
}

static void target_made(struct remote_call *call) {
  struct rule_op *op = op_of(call);
  if (strcmp(call->code, "AccessDenied") == 0) {
    op_refuse(
        op, 409,
        admin_words(
            "%s has no bucket %s, and the key of the remote %s may not make it; make it there, "
            "with versioning%s (at a kofn: `kofn bucket create %s %s`), and try again",
            op->site->config->url, op->to.bucket, op->to.remote, op->lock ? " and object lock" : "",
            op->to.bucket, op->lock ? "--lock" : "--versioning"));
    return;
  }
  if (call_failed(op, "make")) return;
  op->made = true;
  site_enable_versioning(op->site, call_anew(op, target_versioned), op->to.bucket);
}

static void target_lock_asked(struct remote_call *call) {
  struct rule_op *op = op_of(call);
  op->loses_locks =
      call->status == 400 || call->status == 404 || call->status == 405 || call->status == 501;
  claim_take(&op->claim);
}

static void target_lock_ask(struct rule_op *op) {
  struct remote_call *call = call_anew(op, target_lock_asked);
  call->bucket = slice_str(op->to.bucket);
  remote_call_param(call, "object-lock", SLICE_LIT(""));
  remote_read(remote_of(op->site->remote), call);
}

static void target_asked(struct remote_call *call) {
  struct rule_op *op = op_of(call);
  if (strcmp(call->code, "NoSuchBucket") == 0) {
    site_make_bucket(op->site, call_anew(op, target_made), op->to.bucket, op->lock, op->body);
  } else if (!call_failed(op, "use")) {
    op->versioned = site_answer_is_versioned(call);
    if (op->lock)
      target_lock_ask(op);
    else
      claim_take(&op->claim);
  }
}

static void op_configured(void *arg, int err, struct s3_settings *settings) {
  struct rule_op *op = arg;
  op->lock = err == 0 && settings->text[S3_SECTION_OBJECT_LOCK].len > 0;
  s3_settings_unref(settings);
  if (err < 0)
    op_refuse(op, 503, admin_text(err_words(err)));
  else
    site_ask_versioning(op->site, call_anew(op, target_asked), op->to.bucket, &op->bucket);
}

static void op_has_bucket(void *arg, int err, const struct bucket_info *info) {
  struct rule_op *op = arg;
  if (err == 0) op->bucket = *info;
  if (err < 0) {
    replication_refuse_bucket(op->req, err, op->name);
    op_free(op);
  } else if (op->site) {
    s3_settings_get(&op->worker->s3, &op->bucket, op_configured, op);
  } else {
    rules_store(op);
  }
}

static void op_out_of_patience(struct env_timer *t) {
  remote_cancel(&container_of(t, struct rule_op, patience)->call);
}

static void op_cancel(struct replicator_guest *guest) {
  struct rule_op *op = container_of(guest, struct rule_op, guest);
  remote_cancel(&op->call);
  op->claim.cancelled = true;
}

/* Returns NULL after it has answered. */
static struct rule_op *op_new(struct worker *w, struct http_request *req, bool has_target) {
  struct rule_op *op = calloc(1, sizeof *op);
  if (!op) replication_refuse(req, 503, admin_text(err_words(-ENOMEM)));
  if (!op || !replication_params(req, op->name, has_target ? &op->to : NULL)) {
    free(op);
    return NULL;
  }
  op->worker = w;
  op->req = req;
  op->patience.fire = op_out_of_patience;
  op->guest.cancel = op_cancel;
  return op;
}

static bool rule_read(struct rule_op *op) {
  size_t len = 0;
  const int err = admin_param(op->req, "prefix", op->prefix, sizeof op->prefix, &len);
  op->rule = (struct s3_replication_plain){slice_of(op->prefix, len), true, true};
  for (size_t i = 0; i < len; i++)
    if (op->prefix[i] < ' ') return false;
  return (err == 0 || err == ERR_NOT_FOUND) && utf8_valid(op->rule.prefix) &&
         replication_flag(op->req, "delete_markers", &op->rule.markers) == 0 &&
         replication_flag(op->req, "existing_objects", &op->rule.existing) == 0;
}

/* Only an operator is told which remotes there are. */
static json_t *target_refusal(const struct rule_op *op) {
  const struct config *config = op->worker->s3.config;
  char names[CONFIG_REMOTES_MAX * (CONFIG_NAME_BYTES_MAX + 2) + 1] = "none";
  if (s3_remote_find(config, op->to.remote)) return admin_text(op->words);
  for (size_t i = 0, len = 0; i < config->remote_count; i++)
    len += (size_t)snprintf(names + len, sizeof names - len, "%s%.*s", i ? ", " : "",
                            CONFIG_NAME_BYTES_MAX, config->remotes[i].name);
  return admin_words("%s; its `remotes` has %s", op->words, names);
}

void admin_replication_add(struct worker *w, struct http_request *req) {
  struct rule_op *op = op_new(w, req, true);
  if (!op) return;
  if (s3_replication_refusal(&w->s3, &op->to, op->words)) {
    op_refuse(op, 409, target_refusal(op));
  } else if (!rule_read(op)) {
    op_refuse(op, 400,
              admin_text("a prefix is up to 1024 bytes of UTF-8 without control characters, and "
                         "delete_markers and existing_objects are true or false"));
  } else if (!w->replicator) {
    op_refuse(op, 503, admin_text(err_words(ERR_SHUTDOWN)));
  } else {
    op->site = replicator_site(w->replicator, op->to.remote);
    list_push_back(&w->replicator->guests, &op->guest.link);
    op->claim = (struct claim){&w->objects, op->to.bucket, target_claimed};
    bucket_lookup(&w->objects, slice_str(op->name), true, op_has_bucket, op);
  }
}

void admin_replication_remove(struct worker *w, struct http_request *req) {
  struct rule_op *op = op_new(w, req, true);
  if (op) bucket_lookup(&w->objects, slice_str(op->name), true, op_has_bucket, op);
}

void admin_replication_resync(struct worker *w, struct http_request *req) {
  struct rule_op *op = op_new(w, req, false);
  if (op) bucket_lookup(&w->objects, slice_str(op->name), true, op_has_bucket, op);
}
