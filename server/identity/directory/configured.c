/* configured.c: see configured.h.
 *
 * An admitted user gets its tombstones in advance (tombstones.c), and the document configured/NAME:
 *
 *   id, access_key   its canonical id and its first access key
 *   predecessor      what removed/NAME said at the admission
 *   host             the number of one host that has the user; absent once that starts without it
 *
 * The default id follows from the name, and with it go buckets, ACLs and stored keys. A user who
 * comes back to the configuration therefore needs its old access key, or a stated id. */
#include "server/identity/directory/configured.h"

#include <jansson.h>

#include "config/base/log.h"
#include "config/base/log_limit.h"
#include "config/cluster_map.h"
#include "config/config.h"
#include "config/util/backoff.h"
#include "server/identity/directory/tombstones.h"
#include "storage/await/iter.h"

#define RETRY_MS 1000
#define RETRY_MS_MAX 600000

struct record {
  struct doc_copy doc;
  json_t *json; /* NULL if there is none */
};

struct candidate {
  struct users *users;
  const struct config_user *user;
  struct slice id;
  struct record record;
  struct doc_copy removed;
  char refusal[640];
};

static void record_free(struct record *r) {
  doc_copy_free(&r->doc);
  json_decref(r->json);
}

static void candidate_free(struct candidate *c) {
  record_free(&c->record);
  doc_copy_free(&c->removed);
}

/* ---- documents ---- */

/* A missing document stays empty. */
static _waits_ int document_read(struct users *users, const char *prefix, const char *name,
                                 struct doc_copy *doc) {
  const int err = await_users_doc(users_layer(users), prefix, name, doc);
  return err == ERR_NO_SUCH_KEY ? 0 : err;
}

static _waits_ int record_read(struct users *users, const char *name, struct record *r) {
  const int err = document_read(users, CONFIGURED_PREFIX, name, &r->doc);
  if (r->doc.text.len)
    r->json = json_loadb((const char *)r->doc.text.data, r->doc.text.len, 0, nullptr);
  return err;
}

static _waits_ int record_write(struct users *users, const char *name, const struct record *old,
                                const json_t *json) {
  _cleanup_free_ char *text = json_dumps(json, JSON_COMPACT);
  if (!text) return -ENOMEM;
  if (slice_eq(old->doc.text, slice_str(text))) return 0;
  return await_users_doc_write(users_layer(users), CONFIGURED_PREFIX, name, slice_str(text),
                               old->doc.etag);
}

static bool record_says(const struct record *r, const char *field, struct slice text) {
  return slice_eq(slice_str(json_string_value(json_object_get(r->json, field))), text);
}

/* Returns the host that looks after the record. This one takes over if there is none. */
static unsigned record_host(const struct record *r, const struct cluster_map *map) {
  const json_t *host = json_object_get(r->json, "host");
  const unsigned h = (unsigned)json_integer_value(host);
  return !host || (h < map->host_count && map->hosts[h].gone) ? map->self : h;
}

/* ---- the check ---- */

static const char *access_key_of(const struct config_user *user, unsigned k) {
  return k == 0 ? user->access_key : user->keys[k - 1].access_key;
}

static int return_check(struct candidate *c) {
  if (c->user->canonical_id) return 0;
  for (unsigned k = 0; k <= c->user->key_count; k++)
    if (record_says(&c->record, "access_key", slice_str(access_key_of(c->user, k)))) return 0;
  snprintf(c->refusal, sizeof c->refusal,
           "the configured user %s cannot sign in, because it would get the rights of a removed "
           "user of that name. Choose another name, or if it is the same user, set its "
           "canonical_id to %.*s",
           c->user->name, (int)c->id.len, (const char *)c->id.data);
  return ERR_REFUSED;
}

/* `holder` is the tombstone of `name`, or empty. */
static _waits_ int grants_check(struct candidate *c, const char *name, bool of_key,
                                struct slice holder) {
  _cleanup_(iter_free) struct iter it = {users_layer(c->users)};
  const bool known = holder.len == CONFIG_CANONICAL_ID_LEN;
  if (!holder.len || slice_eq(holder, c->id)) return 0;
  /* The survey of an upgrade knows neither access keys nor the users of other hosts' files. */
  if (!known && (c->user->canonical_id || users_admission(c->users)->upgrading)) return 0;
  const struct principal *root = users_configured(c->users, S3_ROOT_NAME);
  const bool was_root = root && slice_eq(holder, slice_str(root->canonical_id));
  const struct slice id = was_root ? SLICE_LIT("") : known ? holder : c->id;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));) {
    const int grants = tombstone_bucket_grants(it.o, b, name, of_key);
    if (grants < 0) return grants;
    if (!grants) continue;
    snprintf(c->refusal, sizeof c->refusal,
             "the configured user %s cannot sign in, because %s of the bucket %s grants "
             "access to an earlier holder of its %s. Remove that grant until the user has signed "
             "in%s%.*s",
             c->user->name,
             grants == GRANT_BY_RULE     ? "a replication rule"
             : grants == GRANT_BY_FOLDER ? "${aws:username} in the policy"
                                         : "the policy",
             b->name, of_key ? "access key" : "name",
             was_root ? "" : ", or if it is the same user, set its canonical_id to ", (int)id.len,
             (const char *)id.data);
    return ERR_REFUSED;
  }
  return it.err;
}

static _waits_ int name_check(struct candidate *c) {
  _cleanup_(doc_copy_free) struct doc_copy retired = {0};
  const bool same_id = record_says(&c->record, "id", c->id);
  if (same_id && !json_object_get(c->record.json, "host") && return_check(c) < 0)
    return ERR_REFUSED;
  if (!record_says(&c->record, "predecessor", c->removed.text))
    return grants_check(c, c->user->name, false, c->removed.text);
  if (same_id) return 0;
  const int err = document_read(c->users, RETIRED_PREFIX, c->user->name, &retired);
  return err < 0 ? err : grants_check(c, c->user->name, false, retired.text);
}

static _waits_ int key_check(struct candidate *c, const char *access_key) {
  _cleanup_(doc_copy_free) struct doc_copy holder = {0};
  if (users_configured(c->users, access_key)) return 0; /* It is checked as that user's name. */
  int err = document_read(c->users, RETIRED_PREFIX, access_key, &holder);
  if (err == 0 && !holder.etag[0])
    err = document_read(c->users, REMOVED_PREFIX, access_key, &holder);
  return err < 0 ? err : grants_check(c, access_key, true, holder.text);
}

static _waits_ int candidate_check(struct candidate *c) {
  c->id = slice_str(users_configured(c->users, c->user->name)->canonical_id);
  int err = record_read(c->users, c->user->name, &c->record);
  if (err == 0) err = document_read(c->users, REMOVED_PREFIX, c->user->name, &c->removed);
  if (err == 0) err = name_check(c);
  for (unsigned k = 0; err == 0 && k <= c->user->key_count; k++)
    err = key_check(c, access_key_of(c->user, k));
  return err;
}

/* ---- recording ---- */

static _waits_ int candidate_record(const struct candidate *c) {
  const struct slice removed = c->removed.text.len ? c->removed.text : SLICE_LIT("");
  struct object_layer *o = users_layer(c->users);
  int err = tombstone_holder_write(o, c->user->name, c->id);
  for (unsigned k = 0; err == 0 && k <= c->user->key_count; k++)
    if (!users_configured(c->users, access_key_of(c->user, k))) /* The name is that user's. */
      err = tombstone_holder_write(o, access_key_of(c->user, k), c->id);
  if (err < 0) return err;
  json_auto_t *json = json_pack("{s:s%, s:s, s:s%, s:i}", "id", c->id.data, c->id.len, "access_key",
                                c->user->access_key, "predecessor", removed.data, removed.len,
                                "host", (int)record_host(&c->record, o->map));
  return record_write(c->users, c->user->name, &c->record, json);
}

_waits_ int configured_user_check(struct users *users, const struct config_user *user) {
  _cleanup_(candidate_free) struct candidate c = {users, user};
  const int err = candidate_check(&c);
  if (c.refusal[0])
    log_limited(LOG_ERROR, LOG_LIMIT_REFUSAL_MS, nullptr, "server", "%s", c.refusal);
  if (err < 0 && !c.refusal[0] && !fiber_cancelled())
    log_limited(LOG_WARN, LOG_LIMIT_REFUSAL_MS, nullptr, "server",
                "the configured user %s cannot sign in until its records can be read: %s",
                user->name, err_words(err));
  if (err == 0) (void)!candidate_record(&c); /* Full drives must not lock the user out. */
  return err;
}

static _waits_ int arrival_record(struct users *users, const struct config_user *user) {
  _cleanup_(candidate_free) struct candidate c = {users, user};
  if (strcmp(user->name, S3_ROOT_NAME) == 0) return 0; /* See users_root.h. */
  int err = candidate_check(&c);
  if (c.refusal[0]) {
    log_error("server", "%s", c.refusal);
    return 0;
  }
  if (err == 0) err = candidate_record(&c);
  if (err == 0) log_info("server", "recorded the names of the configured user %s", user->name);
  return err;
}

static _waits_ int departure_record(struct users *users, const char *name) {
  _cleanup_(record_free) struct record r = {0};
  int err = record_read(users, name, &r);
  const struct cluster_map *map = users_layer(users)->map;
  if (record_host(&r, map) != map->self || json_object_del(r.json, "host") < 0) return err;
  err = record_write(users, name, &r, r.json);
  if (err == 0) log_info("server", "the user %s has left the configuration", name);
  return err;
}

static _waits_ int departures_record(struct users *users) {
  const struct slice prefix = SLICE_LIT(CONFIGURED_PREFIX);
  _cleanup_(iter_free) struct iter it = {users_layer(users), .set = &users_set, .prefix = prefix};
  for (const struct object_list_item *item; (item = iter_next_object(&it));) {
    char name[USERS_KEY_BYTES_MAX];
    snprintf(name, sizeof name, "%.*s", (int)(item->key.len - prefix.len),
             (const char *)item->key.data + prefix.len);
    const int err = users_configured(users, name) ? 0 : departure_record(users, name);
    if (err < 0) return err;
  }
  return it.err;
}

_waits_ void configured_users_record(void *users) {
  const struct config *config = users_config(users);
  for (unsigned i = 0; i < config->user_count; i++)
    for (unsigned retries = 0; arrival_record(users, &config->users[i]) < 0; retries++)
      if (fiber_sleep(backoff_ms(RETRY_MS, RETRY_MS_MAX, retries)) < 0) return;
  for (unsigned retries = 0; departures_record(users) < 0; retries++)
    if (fiber_sleep(backoff_ms(RETRY_MS, RETRY_MS_MAX, retries)) < 0) return;
}
