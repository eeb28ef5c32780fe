/* policies.c: the directory's handlers for named policies. See txn.h. */
#include "config/config.h"
#include "server/http/revision.h"
#include "server/identity/builtin.h"
#include "server/identity/directory/txn.h"

#define HOLDERS_NAMED_BYTES 160 /* Further holders are only counted. */

json_t *txn_describe_policy(struct txn *t, json_t *entry, const char *text, enum dialect dialect) {
  struct policy *parsed = nullptr;
  const char *why = nullptr;
  char words[POLICY_FLAW_BYTES];
  json_object_set_new(entry, "dialect", json_string(dialect_name(dialect)));
  if (!strchr(text, '{') || policy_parse_identity(slice_str(text), dialect, &parsed, &why) < 0)
    return entry;
  json_auto_t *warnings = json_array();
  for (unsigned at = 0; policy_warning_next(parsed, &at, words);)
    txn_append(t, warnings, json_string(words));
  if (json_array_size(warnings) > 0) json_object_set(entry, "warnings", warnings);
  policy_free(parsed);
  return entry;
}

static void describe_stored(struct txn *t, json_t *entry, const char *name,
                            const struct policy_record *p) {
  txn_describe_policy(t, entry, p->document, p->dialect);
  if (builtin_policy_find(name) < 0) return;
  txn_warn(t, entry, json_string(BUILTIN_OVERRIDE_WARNING));
}

/* A built-in document has no dialect of its own. It is read in that of its user. */
static void list_one(struct txn *t, const char *name, json_t *list) {
  const int builtin = builtin_policy_find(name);
  const struct slice stored = txn_doc(t, POLICY_KEY_PREFIX, name);
  struct policy_record p;
  if (!stored.data && builtin < 0) return;
  const char *text = stored.data ? nullptr : builtin_policies[builtin].document;
  p.created_ms = 0;
  if (stored.data && policy_record_parse(stored, &p) == 0) text = p.document;
  json_t *document = text ? json_loads(text, 0, nullptr) : nullptr;
  json_t *entry =
      json_pack("{s:s, s:b, s:o?}", "name", name, "builtin", builtin >= 0, "document", document);
  if (p.created_ms) json_object_set_new(entry, "created", json_integer((json_int_t)p.created_ms));
  if (t->r.req && http_header_find(t->r.req, REVISION_HEADER).data)
    json_object_set_new(entry, "revision", json_string(revision_of(SLICE_LIT(""), stored).text));
  if (!document) json_object_set_new(entry, "unreadable", json_true());
  if (stored.data && builtin >= 0) json_object_set_new(entry, "overridden", json_true());
  if (stored.data && document) describe_stored(t, entry, name, &p);
  txn_append(t, list, entry);
}

_waits_ bool policies_list(struct txn *t) {
  const int builtins = t->r.name ? 0 : BUILTIN_POLICIES; /* A whole list begins with them. */
  const char *name;
  if (!txn_needs_to_see(t, "admin:ListUserPolicies", "admin:GetPolicy")) return false;
  if (t->r.name && !txn_has_link_name(t)) return false;
  for (int i = 0; i < builtins; i++) txn_want(t, POLICY_KEY_PREFIX, builtin_policies[i].name);
  json_auto_t *names = txn_scan(t, POLICY_KEY_PREFIX, t->r.name);
  json_auto_t *list = json_array();
  if (!names) return false;
  for (int i = 0; i < builtins; i++) list_one(t, builtin_policies[i].name, list);
  NAMES_FOREACH(name, names) {
    if (t->r.name || builtin_policy_find(name) < 0) list_one(t, name, list);
  }
  if (json_array_size(list) == 0) return txn_refuse(t, DIRECTORY_NO_SUCH_POLICY, "no such policy");
  return txn_answer_list(t, "policies", list);
}

static bool refuse_not_stored(struct txn *t) {
  if (builtin_policy_find(t->r.name) < 0)
    return txn_refuse(t, DIRECTORY_NO_SUCH_POLICY, "no such policy");
  return txn_refuse(t, DIRECTORY_NO_OVERRIDE,
                    "%s is built in and has no override to change or remove", t->r.name);
}

static bool check_override(struct txn *t, enum dialect dialect, bool only_dialect) {
  return builtin_policy_find(t->r.name) < 0 || dialect == DIALECT_MINIO ||
         txn_refuse(t, DIRECTORY_BUILT_IN,
                    "%s is built in, and only a policy of the dialect minio can override it%s",
                    t->r.name, only_dialect ? "" : "; choose another name");
}

bool txn_check_policy(struct txn *t, int err, const char *why, const struct policy *parsed) {
  char flaw[POLICY_FLAW_BYTES];
  if (err == -ENOMEM) return txn_fail(t, -ENOMEM);
  if (err < 0) return txn_refuse(t, DIRECTORY_MALFORMED_POLICY, "policy: %s", why);
  return t->r.flaws_checked || !policy_flaw_find(parsed, flaw) ||
         txn_refuse(t, DIRECTORY_MALFORMED_POLICY, "policy: %s", flaw);
}

static bool take_document(struct txn *t, char out[POLICY_BYTES_MAX + 1]) {
  json_auto_t *document = json_copy(t->r.in);
  json_object_del(document, "dialect");
  const size_t len = json_dumpb(document, out, POLICY_BYTES_MAX, JSON_COMPACT);
  if (len > POLICY_BYTES_MAX)
    return txn_refuse(t, DIRECTORY_MALFORMED_POLICY,
                      "policy: it has %zu bytes without white space, and at most %d fit", len,
                      POLICY_BYTES_MAX);
  out[len] = 0;
  return true;
}

static bool check_document(struct txn *t, const struct policy_record *p) {
  struct policy *parsed = nullptr;
  const char *why = nullptr;
  const int err = policy_parse_identity(slice_str(p->document), p->dialect, &parsed, &why);
  const bool good = txn_check_policy(t, err, why, parsed);
  policy_free(parsed);
  return good;
}

_waits_ bool policies_change(struct txn *t) {
  struct policy_record p = {txn_new_id(t), env_wall_ms(t->o->env),
                            .dialect = users_config(t->users)->server.dialect};
  const bool only_dialect =
      t->r.dialect == DIALECT_UNSET && txn_has(t, "dialect") && json_object_size(t->r.in) == 1;
  struct slice text;
  if (!txn_needs(t, "admin:CreatePolicy") || !txn_has_link_name(t) ||
      !txn_read(t, POLICY_KEY_PREFIX, t->r.name, &text))
    return false;
  if (text.data && t->r.verb == DIRECTORY_CREATE) return txn_refuse_taken(t);
  if (!revision_is_expected(t->r.req, revision_of(SLICE_LIT(""), text)))
    return txn_refuse(t, DIRECTORY_STALE, "the policy has changed since it was read");
  if (text.data && policy_record_parse(text, &p) < 0)
    return txn_refuse(t, DIRECTORY_NOT_ALLOWED,
                      "the policy cannot be read; remove it and create it again");
  if (!text.data && only_dialect) return refuse_not_stored(t);
  if (!txn_take_dialect(t, &p.dialect) || !check_override(t, p.dialect, only_dialect)) return false;
  if ((!only_dialect && !take_document(t, p.document)) || !check_document(t, &p)) return false;
  const char *done = text.data ? "changed" : "created";
  policy_record_write(&p, &t->text);
  txn_audit_policy(t, text.data ? "ChangePolicy" : "CreatePolicy", t->r.name, nullptr, p.document,
                   p.dialect);
  json_t *answer = json_pack("{s:s}", "status", done);
  describe_stored(t, answer, t->r.name, &p);
  return txn_write(t, POLICY_KEY_PREFIX, t->r.name, done, answer);
}

struct holders {
  char names[HOLDERS_NAMED_BYTES + USERS_KEY_BYTES_MAX + 2];
  size_t unnamed;
};

static void holders_add(struct txn *t, struct holders *h, const char *kind, const char *name,
                        const struct users_links *policies) {
  for (unsigned i = 0; i < policies->count; i++) {
    const struct users_link *link = &policies->items[i];
    if (strcmp(link->name, t->r.name) != 0 || !txn_link_is_live(t, POLICY_KEY_PREFIX, link))
      continue;
    const size_t len = strlen(h->names);
    if (len < HOLDERS_NAMED_BYTES)
      snprintf(h->names + len, sizeof h->names - len, "%s%s %s", len ? ", " : "", kind, name);
    else
      h->unnamed++;
  }
}

/* Removing a policy lifts its Deny statements, which must not happen unseen. */
static _waits_ bool check_unattached(struct txn *t) {
  json_auto_t *users = txn_scan(t, USER_KEY_PREFIX, nullptr);
  json_auto_t *groups = users ? txn_scan(t, GROUP_KEY_PREFIX, nullptr) : nullptr;
  struct holders h = {""};
  const char *name;
  char more[40] = "";
  if (!groups) return false;
  NAMES_FOREACH(name, users) {
    struct user_record u;
    if (user_record_parse(txn_doc(t, USER_KEY_PREFIX, name), &u) == 0)
      holders_add(t, &h, "user", name, &u.policies);
  }
  NAMES_FOREACH(name, groups) {
    struct group_record g;
    if (group_record_parse(txn_doc(t, GROUP_KEY_PREFIX, name), &g) == 0)
      holders_add(t, &h, "group", name, &g.policies);
  }
  if (!h.names[0]) return true;
  if (h.unnamed) snprintf(more, sizeof more, " and %zu more", h.unnamed);
  return txn_refuse(t, DIRECTORY_POLICY_ATTACHED,
                    "the policy is attached to %s%s; detach it first, or use --force%s", h.names,
                    more,
                    builtin_policy_find(t->r.name) < 0 ? "" : " to restore the built-in policy");
}

_waits_ bool policies_remove(struct txn *t) {
  struct slice text;
  if (!txn_needs(t, "admin:DeletePolicy") || !txn_has_link_name(t) ||
      !txn_read(t, POLICY_KEY_PREFIX, t->r.name, &text))
    return false;
  if (!text.data) return refuse_not_stored(t);
  if (t->r.only_unattached && !check_unattached(t)) return false;
  json_t *answer = json_pack("{s:s}", "status", "removed");
  if (builtin_policy_find(t->r.name) >= 0)
    json_object_set_new(answer, "warnings", json_pack("[s]", BUILTIN_RESTORE_WARNING));
  txn_audit(t, "RemovePolicy", t->r.name, nullptr, nullptr);
  return txn_write(t, POLICY_KEY_PREFIX, t->r.name, "removed", answer);
}
