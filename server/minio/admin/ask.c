/* ask.c: see ask.h. */
#include "server/minio/admin/ask.h"

#include <errno.h>

#include "config/base/log.h"
#include "config/config.h"
#include "server/identity/operator.h"
#include "server/identity/users_cache.h"

static const char *const lists[] = {[DIRECTORY_USERS] = "users",
                                    [DIRECTORY_KEYS] = "keys",
                                    [DIRECTORY_GROUPS] = "groups",
                                    [DIRECTORY_POLICIES] = "policies"};

/* The first row that fits counts. The handlers look before they create, so a name that is taken
 * means a race, and mc tries again after a 503. */
static const struct {
  int status;
  const char *words; /* a part of the directory's */
  enum madmin_error error;
} refusals[] = {
    {400, "policy: ", MADMIN_MALFORMED_POLICY},
    {400, "", MADMIN_INVALID_ARGUMENT},
    {404, "no such group", MADMIN_NO_SUCH_GROUP},
    {404, "no such key", MADMIN_NO_SUCH_KEY},
    {404, "no such policy", MADMIN_NO_SUCH_POLICY},
    {404, "", MADMIN_NO_SUCH_USER},
    {409, "another request", MADMIN_UNAVAILABLE},
    {409, "there is one of that name", MADMIN_UNAVAILABLE},
    {409, "must wait until", MADMIN_UNAVAILABLE},
    {409, "", MADMIN_ACTION_NOT_ALLOWED},
};

static enum madmin_error error_of(const struct directory_result *result) {
  for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
    if (refusals[i].status == result->status && strstr(result->words, refusals[i].words))
      return refusals[i].error;
  return MADMIN_UNAVAILABLE;
}

/* mc has no way to show a warning. */
static void log_warnings(const struct directory_result *result) {
  const json_t *warnings = json_object_get(result->doc, "warnings");
  for (size_t i = 0; i < json_array_size(warnings); i++)
    log_warn("admin", "%s %s: %s", result->operation, result->subject,
             json_string_value(json_array_get(warnings, i)));
}

/* A script that calls `mc admin` usually calls `mc mb` too, and expects MinIO's rules there. */
static void warn_once_of_dialect(const struct config *config) {
  static bool warned;
  if (config->server.dialect == DIALECT_MINIO ||
      __atomic_exchange_n(&warned, true, __ATOMIC_RELAXED))
    return;
  log_warn("admin",
           "mc admin is in use, but buckets that root creates follow AWS's rules, in which the ACL "
           "public-read publishes an object; for MinIO's rules set server.dialect: minio");
}

static void ask_done(void *arg, const struct directory_result *result) {
  struct madmin_call *call = arg;
  const char *list = call->ask.list;
  if (result->message && !list)
    admin_audit(call->worker, call->op->req, result->message,
                &(struct admin_change){result->operation, slice_str(result->subject),
                                       result->of_user, result->document});
  if (result->message && !list) warn_once_of_dialect(call->worker->host->config);
  if (result->message) log_warnings(result);
  json_t *found = list ? json_object_get(result->doc, list) : result->doc;
  /* A name that is not valid names nothing. */
  if (call->ask.peeks && (result->status == 404 || (list && result->status == 400)))
    call->ask.next(call, NULL);
  else if (result->status == 403)
    madmin_deny(call, result->words);
  else if (result->status == 404 && error_of(result) == MADMIN_NO_SUCH_KEY)
    madmin_refuse(call, MADMIN_NO_SUCH_KEY, MADMIN_NO_SUCH_KEY_WORDS);
  else if (result->status != 200)
    madmin_refuse(call, error_of(result), "%s", result->words);
  else if (json_is_true(json_object_get(result->doc, "truncated")))
    madmin_refuse(call, MADMIN_NOT_IMPLEMENTED, "a list has at most %d entries",
                  DIRECTORY_LIST_MAX);
  else
    call->ask.next(call, call->ask.one ? json_array_get(found, 0) : found);
}

static void ask(struct madmin_call *call, const struct directory_request *r,
                madmin_found_step *next) {
  const bool reads = r->verb == DIRECTORY_LIST, removes = r->verb == DIRECTORY_REMOVE;
  call->ask.next = next;
  call->ask.list = reads ? lists[r->kind] : NULL;
  call->ask.one = reads && r->name;
  call->ask.changed |= removes || r->verb == DIRECTORY_CHANGE;
  int err =
      reads || removes || r->in ? directory_start(call->worker->users, r, ask_done, call) : -ENOMEM;
  json_decref(r->in);
  if (err < 0) madmin_fail(call, err);
}

void madmin_ask(struct madmin_call *call, struct directory_request request,
                madmin_found_step *next) {
  request.caller = call->op->identity;
  request.req = call->op->req;
  call->ask.peeks = false;
  ask(call, &request, next);
}

void madmin_ask_as_root(struct madmin_call *call, struct directory_request request,
                        madmin_found_step *next) {
  call->ask.peeks = request.verb == DIRECTORY_LIST || request.verb == DIRECTORY_REMOVE;
  ask(call, &request, next);
}

void madmin_peek(struct madmin_call *call, enum directory_kind kind, const char *name,
                 madmin_found_step *next) {
  madmin_ask_as_root(call, (struct directory_request){kind, DIRECTORY_LIST, name}, next);
}

static void settle_over(struct env_timer *t) {
  struct madmin_call *call = container_of(t, struct madmin_call, ask.settle);
  call->next(call);
}

void madmin_settle(struct madmin_call *call, madmin_step *next) {
  call->next = next;
  call->ask.settle.fire = settle_over;
  if (call->ask.changed)
    env_timer_start(call->worker->objects.env, &call->ask.settle, USERS_CACHE_FRESH_MS);
  else
    next(call);
}

static void done_settled(struct madmin_call *call) {
  madmin_answer_empty(call, 200);
}

void madmin_done(struct madmin_call *call, json_t *found) {
  madmin_settle(call, done_settled);
}

enum policy_verdict madmin_judge(const struct madmin_call *call, const char *action) {
  const struct operator_asks asks = {call->op->identity, call->op->req,
                                     env_wall_ms(call->worker->objects.env)};
  return operator_judge(&asks, action, false, NULL);
}

bool madmin_may(const struct madmin_call *call, const char *action) {
  return madmin_judge(call, action) == POLICY_ALLOW;
}

bool madmin_caller_is_minio(const struct madmin_call *call) {
  return call->op->identity->principal->dialect == DIALECT_MINIO;
}

bool madmin_entry_is_minio(const json_t *entry) {
  return strcmp(madmin_text(entry, "dialect"), dialect_name(DIALECT_MINIO)) == 0;
}

/* ---- lists of names ---- */

static const char *name_at(const json_t *names, size_t i) {
  const char *name = json_string_value(json_array_get(names, i));
  return name ? name : "";
}

bool names_have(const json_t *names, const char *name) {
  for (size_t i = 0; i < json_array_size(names); i++)
    if (strcmp(name_at(names, i), name) == 0) return true;
  return false;
}

json_t *names_sorted(const json_t *names) {
  json_t *sorted = json_array();
  for (size_t i = 0; i < json_array_size(names); i++) {
    size_t at = json_array_size(sorted);
    while (at > 0 && strcmp(name_at(sorted, at - 1), name_at(names, i)) > 0) at--;
    json_array_insert(sorted, at, json_array_get(names, i));
  }
  return sorted;
}

json_t *names_joined(const json_t *names) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ADMIN_TEXT_BYTES_MAX};
  json_t *sorted = names_sorted(names);
  for (size_t i = 0; i < json_array_size(sorted); i++) {
    if (i > 0) put_u8(&w, ',');
    put_bytes(&w, slice_str(name_at(sorted, i)));
  }
  json_decref(sorted);
  return w.failed ? NULL : json_stringn(w.len ? (const char *)w.data : "", w.len);
}

json_t *list_or_null(json_t *list) {
  if (!list || json_array_size(list) > 0) return list;
  json_decref(list);
  return json_null();
}
