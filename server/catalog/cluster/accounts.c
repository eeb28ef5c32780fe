/* accounts.c: makes, changes or deletes one policy, group, user or key of a plan, by one request to
 * the directory. A key that a deleted user has left behind under the same name goes first. */
#include <errno.h>
#include <stdlib.h>

#include "config/base/err.h"
#include "server/catalog/cluster/change.h"
#include "server/catalog/document.h"
#include "server/identity/directory/directory.h"
#include "server/identity/users_root.h"

struct account_step {
  struct catalog_changing *c;
  const json_t *change;
  bool clears; /* The request removes the key that was left behind. */
};

/* Returns what the directory takes for a field of the entry, also for one that is left out. */
static json_t *field_value(const json_t *entry, const char *field) {
  json_t *value = json_object_get(entry, field);
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = KEY_POLICY_BYTES_MAX};
  if (json_is_object(value))
    return catalog_document_write(value, &text) < 0 || text.failed
               ? NULL
               : json_stringn((const char *)text.data, text.len);
  if (value) return json_incref(value);
  if (strcmp(field, "policies") == 0 || strcmp(field, "groups") == 0) return json_array();
  if (strcmp(field, "enabled") == 0) return json_true();
  return strcmp(field, "expires") == 0 ? json_null() : json_string("");
}

static void put(json_t **in, const char *field, json_t *value) {
  if (json_object_set_new(*in, field, value) < 0) json_decref(TAKE(*in));
}

static json_t *policy_body_of(const json_t *entry) {
  _cleanup_(catalog_unrefp) json_t *document = catalog_policy_document(entry);
  return json_is_string(document) ? json_loads(json_string_value(document), 0, NULL)
                                  : TAKE(document);
}

/* Returns the request's body, or NULL without memory. A policy always comes with its dialect, so
 * that both change in one step and the host's default has no say. */
static json_t *body_of(const struct catalog_changing *c, const json_t *change) {
  const enum catalog_section section = catalog_change_section(change);
  const json_t *entry = catalog_change_target(c, change), *one;
  const char *name = catalog_text(change, "name");
  size_t i;
  json_t *in = section == CATALOG_POLICIES ? policy_body_of(entry) : json_object();
  if (section == CATALOG_POLICIES || catalog_change_has(change, "policy") ||
      catalog_change_has(change, "dialect"))
    put(&in, "dialect", json_string(dialect_name(catalog_dialect(entry))));
  if (section == CATALOG_POLICIES) return in;
  json_array_foreach(json_object_get(change, "fields"), i, one) {
    const char *field = catalog_text(one, "field");
    if (strcmp(field, "quota") != 0 && strcmp(field, "dialect") != 0)
      put(&in, field, field_value(entry, field));
  }
  if (section == CATALOG_USERS)
    put(&in, "create_buckets", json_boolean(catalog_user_creates_buckets(entry)));
  if (!catalog_change_is(change, "create")) return in;
  if (section == CATALOG_USERS) {
    put(&in, "name", json_string(name));
    put(&in, "canonical_id", json_string(catalog_text(c->plan->ids, name)));
  }
  if (section == CATALOG_KEYS) put(&in, "access_key", json_string(name));
  if (section == CATALOG_KEYS && !json_object_get(entry, "secret_key")) {
    struct key_record drawn;
    key_record_random(c->o->env, &drawn);
    put(&in, "secret_key", json_string(drawn.secret_key));
    explicit_bzero(drawn.secret_key, sizeof drawn.secret_key);
  }
  return in;
}

static void step_ask(struct account_step *s);

static void step_end(struct account_step *s, int err, const char *words) {
  const struct account_step ended = *s;
  free(s);
  catalog_change_ended(ended.c, ended.change, err, words);
}

static void step_answered(void *arg, const struct directory_result *result) {
  struct account_step *s = arg;
  const int status = result->status;
  if (status == 200 && s->clears) {
    s->clears = false;
    step_ask(s);
    return;
  }
  step_end(s,
           status == 200                    ? 0
           : status == 404 || status == 409 ? ERR_CONFLICT
           : status >= 500                  ? ERR_UNAVAILABLE
                                            : ERR_INVALID,
           result->words);
}

static void step_ask(struct account_step *s) {
  static const enum directory_kind kinds[] = {[CATALOG_POLICIES] = DIRECTORY_POLICIES,
                                              [CATALOG_GROUPS] = DIRECTORY_GROUPS,
                                              [CATALOG_USERS] = DIRECTORY_USERS,
                                              [CATALOG_KEYS] = DIRECTORY_KEYS};
  const enum catalog_section section = catalog_change_section(s->change);
  const bool removes = s->clears || catalog_change_is(s->change, "delete");
  const bool creates = !removes && catalog_change_is(s->change, "create");
  _cleanup_(catalog_unrefp) json_t *in = removes ? NULL : body_of(s->c, s->change);
  assert(section < ARRAY_LEN(kinds));
  const struct directory_request request = {
      .kind = kinds[section],
      .verb = removes   ? DIRECTORY_REMOVE
              : creates ? DIRECTORY_CREATE
                        : DIRECTORY_CHANGE,
      .name = creates && section >= CATALOG_USERS ? NULL : catalog_text(s->change, "name"),
      .only_existing = !creates,
      .flaws_checked = true,
      .in = in};
  const int err =
      removes || in ? directory_start(s->c->users, &request, step_answered, s) : -ENOMEM;
  if (err < 0) step_end(s, err, NULL);
}

void catalog_account_change(struct catalog_changing *c, const json_t *change) {
  struct account_step *s = malloc(sizeof *s);
  if (!s) {
    catalog_change_ended(c, change, -ENOMEM, NULL);
    return;
  }
  *s = (struct account_step){c, change,
                             catalog_change_section(change) == CATALOG_KEYS &&
                                 json_object_get(c->stored->orphans, catalog_text(change, "name"))};
  step_ask(s);
}
