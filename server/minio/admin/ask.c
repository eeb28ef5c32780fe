/* ask.c: see ask.h. */
#include "server/minio/admin/ask.h"

#include "config/base/invariant.h"
#include "config/base/log.h"
#include "server/catalog/model.h"
#include "server/identity/operator.h"

static const char *const lists[] = {[DIRECTORY_USERS] = "users",
                                    [DIRECTORY_KEYS] = "keys",
                                    [DIRECTORY_GROUPS] = "groups",
                                    [DIRECTORY_POLICIES] = "policies"};

/* The handlers look before they create, so a name that is taken means a race. It becomes a 503 like
 * the other transient errors, after which mc retries. */
static bool refuse(struct madmin_call *call, const struct directory_result *result) {
  static const enum madmin_error errors[] = {
      [DIRECTORY_INVALID] = MADMIN_INVALID_ARGUMENT,
      [DIRECTORY_MALFORMED_POLICY] = MADMIN_MALFORMED_POLICY,
      [DIRECTORY_NO_SUCH_USER] = MADMIN_NO_SUCH_USER,
      [DIRECTORY_NO_SUCH_GROUP] = MADMIN_NO_SUCH_GROUP,
      [DIRECTORY_NO_SUCH_POLICY] = MADMIN_NO_SUCH_POLICY,
      [DIRECTORY_NAME_TAKEN] = MADMIN_UNAVAILABLE,
      [DIRECTORY_NAME_GRANTED] = MADMIN_ACTION_NOT_ALLOWED,
      [DIRECTORY_CONTENDED] = MADMIN_UNAVAILABLE,
      [DIRECTORY_STALE] = MADMIN_ACTION_NOT_ALLOWED,
      [DIRECTORY_POLICY_ATTACHED] = MADMIN_ACTION_NOT_ALLOWED,
      [DIRECTORY_BUILT_IN] = MADMIN_ACTION_NOT_ALLOWED,
      [DIRECTORY_NO_OVERRIDE] = MADMIN_ACTION_NOT_ALLOWED,
      [DIRECTORY_NOT_ALLOWED] = MADMIN_ACTION_NOT_ALLOWED,
      [DIRECTORY_UNAVAILABLE] = MADMIN_UNAVAILABLE,
  };
  if (result->error == DIRECTORY_DENIED) return madmin_deny(call, result->words);
  if (result->error == DIRECTORY_NO_SUCH_KEY)
    return madmin_refuse(call, MADMIN_NO_SUCH_KEY, MADMIN_NO_SUCH_KEY_WORDS);
  return madmin_refuse(call, errors[result->error], "%s", result->words);
}

/* mc has no way to show a warning. */
static void log_warnings(const struct directory_result *result) {
  const json_t *warnings = json_object_get(result->doc, "warnings");
  for (size_t i = 0; i < json_array_size(warnings); i++)
    log_warn("admin", "%s %s: %s", result->operation, result->subject,
             json_string_value(json_array_get(warnings, i)));
}

static _waits_ bool ask(struct madmin_call *call, const struct directory_request *r, json_t **ret) {
  _cleanup_(directory_result_free) struct directory_result result = {0};
  const bool reads = r->verb == DIRECTORY_LIST, removes = r->verb == DIRECTORY_REMOVE;
  INVARIANT(call->op->log.authorized && call->status == 0);
  if (!reads && !removes && !r->in) return madmin_fail(call, -ENOMEM);
  const int status = directory_call(call->worker->users, r, &result);
  json_decref(r->in);
  if (result.message && !reads) {
    admin_audit(call->worker, call->op->req, result.message,
                &(struct admin_change){result.operation, slice_str(result.subject), result.of_user,
                                       result.document});
    log_warnings(&result);
  }
  /* A name that is not valid names nothing. */
  const bool absent = reads ? status == 404 || status == 400 : removes && status == 404;
  if (result.error && (r->caller || !absent)) return refuse(call, &result);
  if (json_is_true(json_object_get(result.doc, "truncated")))
    return madmin_refuse(call, MADMIN_NOT_IMPLEMENTED, "a list has at most %d entries",
                         DIRECTORY_LIST_MAX);
  call->changed |= !reads;
  json_t *found = reads ? json_object_get(result.doc, lists[r->kind]) : result.doc;
  if (ret) *ret = json_incref(reads && r->name ? json_array_get(found, 0) : found);
  return true;
}

_waits_ bool madmin_ask(struct madmin_call *call, struct directory_request request, json_t **ret) {
  request.caller = call->op->identity;
  request.req = call->op->req;
  INVARIANT(request.caller); /* The directory takes NULL for root. */
  return ask(call, &request, ret);
}

_waits_ bool madmin_list(struct madmin_call *call, enum directory_kind kind, const char *name,
                         json_t **ret) {
  return madmin_ask(call, (struct directory_request){kind, DIRECTORY_LIST, name}, ret);
}

_waits_ bool madmin_change(struct madmin_call *call, enum directory_kind kind, const char *name,
                           json_t *in) {
  const struct directory_request r = {kind, DIRECTORY_CHANGE, name, .only_existing = true,
                                      .in = in};
  return madmin_ask(call, r, nullptr);
}

_waits_ bool madmin_remove(struct madmin_call *call, enum directory_kind kind, const char *name) {
  return madmin_ask(call, (struct directory_request){kind, DIRECTORY_REMOVE, name}, nullptr);
}

_waits_ bool madmin_ask_as_root(struct madmin_call *call, struct directory_request request,
                                json_t **ret) {
  /* A caller without the route's action borrows root's rights only to write its own access key. */
  INVARIANT(!call->only_own || request.verb == DIRECTORY_LIST ||
            (request.name && strcmp(request.name, call->op->identity->access_key) == 0));
  return ask(call, &request, ret);
}

_waits_ bool madmin_peek(struct madmin_call *call, enum directory_kind kind, const char *name,
                         json_t **ret) {
  return madmin_ask_as_root(call, (struct directory_request){kind, DIRECTORY_LIST, name}, ret);
}

bool madmin_may(const struct madmin_call *call, const char *action) {
  const struct operator_asks asks = {call->op->identity, call->op->req,
                                     env_wall_ms(call->worker->objects.env)};
  return operator_judge(&asks, action, false, nullptr) == POLICY_ALLOW;
}

bool madmin_caller_is_minio(const struct madmin_call *call) {
  return call->op->identity->principal->dialect == DIALECT_MINIO;
}

bool madmin_entry_is_minio(const json_t *entry) {
  return strcmp(text_of(entry, "dialect"), dialect_name(DIALECT_MINIO)) == 0;
}

/* ---- lists of names ---- */

const char *names_at(const json_t *names, size_t i) {
  const char *name = json_string_value(json_array_get(names, i));
  return name ? name : "";
}

bool names_have(const json_t *names, const char *name) {
  for (size_t i = 0; i < json_array_size(names); i++)
    if (strcmp(names_at(names, i), name) == 0) return true;
  return false;
}

json_t *names_joined(const json_t *names) {
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = ADMIN_TEXT_BYTES_MAX};
  json_auto_t *sorted = catalog_sorted_set(names);
  for (size_t i = 0; i < json_array_size(sorted); i++) {
    if (i > 0) put_u8(&w, ',');
    put_bytes(&w, slice_str(names_at(sorted, i)));
  }
  return w.failed ? nullptr : json_stringn(w.len ? (const char *)w.data : "", w.len);
}

json_t *list_or_null(json_t *list) {
  if (!list || json_array_size(list) > 0) return list;
  json_decref(list);
  return json_null();
}
