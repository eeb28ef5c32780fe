/* txn.c: see txn.h. */
#include "server/identity/directory/txn.h"

#include <stdarg.h>

#include "config/base/log.h"
#include "config/util/backoff.h"
#include "config/util/site_mutant.h"
#include "server/identity/rights.h"
#include "storage/await/iter.h"

#define TXN_READS_MAX 16 /* at once */
#define TXN_PAGE_ITEMS 500
#define TXN_RETRIES_MAX 7
#define TXN_RETRY_FIRST_MS 8
#define TXN_RETRY_MS_MAX 512
#define TXN_SCANS_MAX 16 /* of one user in the queue */

static txn_handler *const handlers[][4] = {
    [DIRECTORY_USERS] = {users_list, users_create, users_change, users_remove},
    [DIRECTORY_KEYS] = {keys_list, keys_create, keys_change, keys_remove},
    [DIRECTORY_GROUPS] = {groups_list, groups_change, groups_change, groups_remove},
    [DIRECTORY_POLICIES] = {policies_list, policies_change, policies_change, policies_remove}};

static const struct {
  int status;
  const char *code;
} errors[] = {
    [DIRECTORY_OK] = {200},
    [DIRECTORY_INVALID] = {400, "InvalidArgument"},
    [DIRECTORY_MALFORMED_POLICY] = {400, "MalformedPolicy"},
    [DIRECTORY_DENIED] = {403, "AccessDenied"},
    [DIRECTORY_NO_SUCH_USER] = {404, "NoSuchUser"},
    [DIRECTORY_NO_SUCH_KEY] = {404, "NoSuchAccessKey"},
    [DIRECTORY_NO_SUCH_GROUP] = {404, "NoSuchGroup"},
    [DIRECTORY_NO_SUCH_POLICY] = {404, "NoSuchPolicy"},
    [DIRECTORY_NAME_TAKEN] = {409, "NameTaken"},
    [DIRECTORY_NAME_GRANTED] = {409, "NameStillGranted"},
    [DIRECTORY_CONTENDED] = {409, "ConcurrentChange"},
    [DIRECTORY_STALE] = {412, "PreconditionFailed"},
    [DIRECTORY_POLICY_ATTACHED] = {409, "PolicyAttached"},
    [DIRECTORY_BUILT_IN] = {409, "BuiltInPolicy"},
    [DIRECTORY_NO_OVERRIDE] = {409, "NoOverride"},
    [DIRECTORY_NOT_ALLOWED] = {409, "NotAllowed"},
    [DIRECTORY_UNAVAILABLE] = {503, "Unavailable"},
};

/* ---- refusing ---- */

const char *directory_error_code(enum directory_error error) {
  return errors[error].code;
}

bool txn_refuse(struct txn *t, enum directory_error error, const char *fmt, ...) {
  if (t->result->error) return false;
  va_list args;
  va_start(args, fmt);
  vsnprintf(t->result->words, sizeof t->result->words, fmt, args);
  va_end(args);
  t->result->error = error;
  return false;
}

bool txn_refuse_taken(struct txn *t) {
  return txn_refuse(t, DIRECTORY_NAME_TAKEN, "that name already exists");
}

bool txn_fail(struct txn *t, int err) {
  return txn_refuse(t, DIRECTORY_UNAVAILABLE, "%s", err_words(err));
}

/* ---- reading ---- */

void txn_want(struct txn *t, const char *prefix, const char *name) {
  char key[USERS_KEY_BYTES_MAX];
  users_key(prefix, name, key);
  if (!json_object_get(t->docs, key) && json_object_set_nocheck(t->wanted, key, json_true()) < 0)
    txn_fail(t, -ENOMEM);
}

struct fetch_slot {
  struct fiber_wait wait;
  const char *key;
};

static void fetch_done(void *arg, int err, struct slice text, const char *etag) {
  struct fetch_slot *slot = arg;
  if (err == 0 || err == ERR_NO_SUCH_KEY) {
    json_t *doc =
        err < 0 ? json_null()
                : json_pack("{s:o, s:s}", "text",
                            json_stringn_nocheck((const char *)text.data, text.len), "etag", etag);
    err = json_object_set_new_nocheck(slot->wait.result, slot->key, doc) < 0 ? -ENOMEM : 0;
  }
  fiber_done(&slot->wait, err);
}

/* The reads overlap within this one fiber. After an error it waits for those that have started. */
_waits_ bool txn_fetch(struct txn *t) {
  struct fetch_slot slots[TXN_READS_MAX];
  void *next = json_object_iter(t->wanted);
  INVARIANT(t->authorized);
  for (size_t ended = 0, started = 0;; ended++) {
    while (next && !t->result->error && started < ended + TXN_READS_MAX) {
      struct fetch_slot *slot = &slots[started++ % TXN_READS_MAX];
      *slot = (struct fetch_slot){FIBER_WAIT(t->docs), json_object_iter_key(next)};
      next = json_object_iter_next(t->wanted, next);
      const int err = doc_read_start(t->o, &users_set, slice_str(slot->key), fetch_done, slot);
      if (err < 0) fiber_done(&slot->wait, err);
    }
    if (ended == started) break;
    const int err = fiber_await(&slots[ended % TXN_READS_MAX].wait, 0);
    if (err < 0) txn_fail(t, err);
  }
  json_object_clear(t->wanted);
  return !t->result->error;
}

static json_t *doc_find(const struct txn *t, const char *prefix, const char *name) {
  char key[USERS_KEY_BYTES_MAX];
  users_key(prefix, name, key);
  json_t *fetched = json_object_get(t->docs, key);
  INVARIANT(fetched);
  return fetched;
}

static struct slice doc_text(const json_t *doc) {
  const json_t *text = json_object_get(doc, "text");
  return slice_of(json_string_value(text), json_string_length(text));
}

struct slice txn_doc(const struct txn *t, const char *prefix, const char *name) {
  return doc_text(doc_find(t, prefix, name));
}

/* The id is kept, because thousands of users may link to one large policy. */
uint64_t txn_doc_id(const struct txn *t, const char *prefix, const char *name) {
  json_t *doc = doc_find(t, prefix, name);
  if (!json_object_get(doc, "id")) {
    const struct slice text = doc_text(doc);
    json_auto_t *record = json_loadb((const char *)text.data, text.len, 0, nullptr);
    json_t *stored = json_object_get(record, "id");
    json_object_set(doc, "id", stored ? stored : json_null());
  }
  const json_t *id = json_object_get(doc, "id");
  return json_is_integer(id) ? (uint64_t)json_integer_value(id) : RIGHTS_ANY_ID;
}

_waits_ bool txn_read(struct txn *t, const char *prefix, const char *name, struct slice *ret_text) {
  txn_want(t, prefix, name);
  if (!txn_fetch(t)) return false;
  *ret_text = txn_doc(t, prefix, name);
  return true;
}

_waits_ json_t *txn_scan(struct txn *t, const char *prefix, const char *name) {
  _cleanup_(iter_free) struct iter it = {t->o, .set = &users_set, .prefix = slice_str(prefix),
                                         .page_items = TXN_PAGE_ITEMS};
  json_auto_t *names = alloc_checked(json_array());
  const size_t skip = it.prefix.len;
  if (name) txn_append(t, names, json_string_nocheck(name));
  for (const struct object_list_item *item; !name && (item = iter_next_object(&it));) {
    if (item->key.len <= skip || item->key.len >= USERS_KEY_BYTES_MAX) continue;
    if (json_array_size(names) == DIRECTORY_LIST_MAX) {
      t->truncated = true;
      break;
    }
    txn_append(t, names,
               json_stringn_nocheck((const char *)item->key.data + skip, item->key.len - skip));
  }
  if (it.err < 0) txn_fail(t, it.err);
  NAMES_FOREACH(name, names) txn_want(t, prefix, name);
  return txn_fetch(t) ? TAKE(names) : nullptr;
}

_waits_ bool txn_wait_for_scan(struct txn *t) {
  struct list *scans = users_scans(t->users);
  unsigned own = 0;
  if (scans->next == &t->scan_link) return true; /* This is a retry. */
  list_foreach(it, scans) {
    const struct txn *other = container_of(it, struct txn, scan_link);
    own += strcmp(other->r.caller->principal->name, t->r.caller->principal->name) == 0;
  }
  if (own >= TXN_SCANS_MAX)
    return txn_refuse(t, DIRECTORY_UNAVAILABLE,
                      "%d of your requests about keys are waiting; try again", TXN_SCANS_MAX);
  list_push_back(scans, &t->scan_link);
  while (scans->next != &t->scan_link)
    if (fiber_cond_wait(&t->scan_turn, FIBER_FOREVER) < 0) return txn_fail(t, ERR_CANCELLED);
  return true;
}

/* ---- answering and writing ---- */

void txn_append(struct txn *t, json_t *list, json_t *entry) {
  if (json_array_append_new(list, entry) < 0) txn_fail(t, -ENOMEM);
}

void txn_warn(struct txn *t, json_t *answer, json_t *warning) {
  if (!json_object_get(answer, "warnings")) json_object_set_new(answer, "warnings", json_array());
  txn_append(t, json_object_get(answer, "warnings"), warning);
}

bool txn_answer_list(struct txn *t, const char *field, json_t *entries) {
  t->result->doc = json_pack("{s:O, s:b}", field, entries, "truncated", (int)t->truncated);
  return t->result->doc ? !t->result->error : txn_fail(t, -ENOMEM);
}

void txn_audit(struct txn *t, const char *operation, const char *subject, const char *of_user,
               const char *document) {
  struct directory_result *r = t->result;
  json_decref(r->audit);
  r->audit = json_pack("[s, s?, s?]", subject, of_user, document);
  r->operation = operation;
  r->subject = json_string_value(json_array_get(r->audit, 0));
  r->of_user = json_string_value(json_array_get(r->audit, 1));
  r->document = json_string_value(json_array_get(r->audit, 2));
  if (!r->audit) txn_fail(t, -ENOMEM);
}

_waits_ bool txn_write(struct txn *t, const char *prefix, const char *name, const char *done,
                       json_t *answer) {
  const enum directory_verb verb = t->r.verb;
  t->result->doc = answer;
  if (!answer || t->text.failed) txn_fail(t, -ENOMEM);
  if (t->result->error) return false;
  INVARIANT(t->authorized && t->result->audit);
  INVARIANT(verb != DIRECTORY_LIST && (verb == DIRECTORY_REMOVE) == !t->text.data);

  const json_t *old = verb == DIRECTORY_CREATE ? nullptr : doc_find(t, prefix, name);
  const char *etag = json_string_value(json_object_get(old, "etag"));
  if (SITE_MUTANT(update_unconditional) && etag) etag = "*";
  const int err =
      await_users_doc_write(t->o, prefix, name, slice_of(t->text.data, t->text.len), etag);
  const bool lost = err == ERR_PRECONDITION || err == ERR_CONFLICT || err == ERR_NO_SUCH_KEY;
  /* Concurrent writers may not learn who has won. A change does no harm if it is made twice. */
  t->retryable = lost || (err == ERR_UNKNOWN_OUTCOME && verb == DIRECTORY_CHANGE);
  t->uncertain |= err == ERR_UNKNOWN_OUTCOME;
  if (SITE_MUTANT(lost_race_is_done) && lost) return true;
  if (lost) return txn_refuse(t, DIRECTORY_CONTENDED, "another request is changing it; try again");
  if (err < 0) return txn_fail(t, err);
  log_info("admin", "%.*s %s: %s", (int)strlen(prefix) - 1, prefix, name, done);
  return true;
}

_waits_ bool txn_write_ahead(struct txn *t, const char *prefix, const char *name,
                             struct slice text) {
  struct slice stored;
  if (!txn_read(t, prefix, name, &stored)) return false;
  if (slice_eq(stored, text)) return true;
  const char *etag = json_string_value(json_object_get(doc_find(t, prefix, name), "etag"));
  const int err = await_users_doc_write(t->o, prefix, name, text, etag);
  if (err == ERR_NO_SPACE && t->r.verb == DIRECTORY_REMOVE) {
    log_warn("admin", "the drives are too full to remember that %s is removed", t->r.name);
    t->too_full = true;
    return true; /* Full drives still take deletions, and must not prevent a revocation. */
  }
  t->retryable = err == ERR_PRECONDITION || err == ERR_CONFLICT || err == ERR_UNKNOWN_OUTCOME;
  return err == 0 || txn_fail(t, t->retryable ? ERR_UNAVAILABLE : err);
}

/* ---- the whole request ---- */

static _waits_ bool txn_attempt(struct txn *t) {
  json_auto_t *docs = t->docs = alloc_checked(json_object());
  t->wanted = alloc_checked(json_object());
  t->text = (struct byte_writer){.max = DOC_BYTES_MAX};
  t->authorized = t->too_full = t->retryable = false;
  t->result->error = DIRECTORY_OK;
  const bool done = handlers[t->r.kind][t->r.verb](t);
  INVARIANT(done ? t->authorized && !t->result->error : t->result->error);
  if (!done) json_decref(TAKE(t->result->doc));
  json_decref(t->wanted);
  record_text_free(&t->text);
  for (void *it = json_object_iter(docs); it; it = json_object_iter_next(docs, it)) {
    const struct slice text = doc_text(json_object_iter_value(it));
    if (text.data) explicit_bzero((void *)text.data, text.len); /* secret keys */
  }
  return done;
}

_waits_ int directory_call(struct users *users, const struct directory_request *request,
                           struct directory_result *ret_result) {
  struct txn t = {*request, users, users_layer(users), ret_result};
  *ret_result = (struct directory_result){0};
  for (unsigned retries = 0; !txn_attempt(&t) && t.retryable && retries < TXN_RETRIES_MAX;) {
    const uint64_t delay_ms = backoff_ms(TXN_RETRY_FIRST_MS, TXN_RETRY_MS_MAX, retries++);
    if (fiber_sleep(txn_new_id(&t) % delay_ms) < 0) break;
  }
  struct list *scans = users_scans(users);
  list_remove(&t.scan_link);
  if (!list_empty(scans))
    fiber_cond_broadcast(&container_of(scans->next, struct txn, scan_link)->scan_turn);

  if (ret_result->error && t.uncertain) {
    ret_result->error = DIRECTORY_OK;
    txn_refuse(&t, DIRECTORY_UNAVAILABLE,
               "too few drives answered: it may or may not have been done");
    ret_result->message = "perhaps changed";
  } else if (!ret_result->error && ret_result->audit) {
    ret_result->message = request->verb == DIRECTORY_LIST ? "shown" : "changed";
  }
  return ret_result->status = errors[ret_result->error].status;
}

void directory_result_free(struct directory_result *result) {
  json_decref(TAKE(result->doc));
  json_decref(TAKE(result->audit));
}
