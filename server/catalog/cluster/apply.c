/* apply.c: see apply.h. */
#include "server/catalog/cluster/apply.h"

#include "config/base/invariant.h"
#include "server/catalog/document.h"
#include "server/catalog/settings.h"
#include "server/identity/directory/directory.h"
#include "server/identity/users_root.h"
#include "server/s3/key/slashes.h"
#include "server/s3/meta/dialect.h"
#include "server/s3/meta/new_bucket.h"
#include "storage/await/iter.h"
#include "storage/object/bucket/delete.h"
#include "storage/object/bucket/notice.h"
#include "storage/object/quota/limits.h"

#define ACCOUNTS_AT_ONCE 32
#define BUCKETS_AT_ONCE 128 /* Each waits for seconds until all gateways know of its change. */
#define OWNERS_AT_ONCE 32

/* Returns the entry that a change aims at, or NULL for a deletion. */
static const json_t *change_target(const struct catalog_apply *a, const json_t *change) {
  return catalog_entry(a->plan->target, catalog_change_section(change), text_of(change, "name"));
}

static bool is_race(int err) {
  return err == ERR_CONFLICT || err == ERR_PRECONDITION || err == ERR_NO_SUCH_KEY ||
         err == ERR_BUCKET_EXISTS || err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING ||
         err == ERR_BUCKET_NOT_EMPTY || err == ERR_UNKNOWN_OUTCOME;
}

/* Reports the outcome of a change, and returns `err`. `words` may be NULL. */
static int change_report(const struct catalog_apply *a, const json_t *change, int err,
                         const char *words) {
  if (err == 0)
    a->made(a->arg, change);
  else if (!a->failure[0] || !is_race(err))
    snprintf(a->failure, CATALOG_WORDS_BYTES, "cannot %s the %s %s: %.300s",
             text_of(change, "action"), text_of(change, "kind"), text_of(change, "name"),
             words ? words : err_words(err));
  return err;
}

/* ---- a stage ---- */

struct stage {
  int (*step)(const void *arg, size_t index);
  const void *arg;
  size_t first, count;
  uint32_t rotation;
  bool raced;
};

static _waits_ int stage_step(void *arg, size_t i) {
  struct stage *s = arg;
  const int err = s->step(s->arg, s->first + (s->rotation + i) % s->count);
  s->raced |= is_race(err);
  return is_race(err) ? 0 : err;
}

/* A lost race does not stop the other steps. Hosts that apply the same file begin at different
 * steps, and so seldom meet at one record. */
static _waits_ int stage_run(struct stage s, unsigned width) {
  env_random(fiber_env(), &s.rotation, sizeof s.rotation);
  const int err = fiber_for_each(s.count, width, stage_step, &s);
  return err == 0 && s.raced ? ERR_CONFLICT : err;
}

/* ---- policies, groups, users and access keys ---- */

/* Returns what the directory takes for a field of the entry, also for one that is left out. */
static json_t *field_value(const json_t *entry, const char *field) {
  json_t *value = json_object_get(entry, field);
  _cleanup_(byte_writer_free) struct byte_writer text = {.max = KEY_POLICY_BYTES_MAX};
  if (json_is_object(value))
    return catalog_document_write(value, &text) < 0 || text.failed
               ? nullptr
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
  json_auto_t *document = catalog_policy_document(entry);
  return json_is_string(document) ? json_loads(json_string_value(document), 0, nullptr)
                                  : TAKE(document);
}

/* Returns the request's body, or NULL without memory. A policy always comes with its dialect, so
 * that both change in one step and the host's default has no say. */
static json_t *body_of(const struct catalog_apply *a, const json_t *change) {
  const enum catalog_section section = catalog_change_section(change);
  const json_t *entry = change_target(a, change), *one;
  const char *name = text_of(change, "name");
  size_t i;
  json_t *in = section == CATALOG_POLICIES ? policy_body_of(entry) : json_object();
  if (section == CATALOG_POLICIES || catalog_change_has(change, "policy") ||
      catalog_change_has(change, "dialect"))
    put(&in, "dialect", json_string(dialect_name(catalog_dialect(entry))));
  if (section == CATALOG_POLICIES) return in;
  json_array_foreach(json_object_get(change, "fields"), i, one) {
    const char *field = text_of(one, "field");
    if (strcmp(field, "quota") != 0 && strcmp(field, "dialect") != 0)
      put(&in, field, field_value(entry, field));
  }
  if (section == CATALOG_USERS)
    put(&in, "create_buckets", json_boolean(catalog_user_creates_buckets(entry)));
  if (!catalog_change_is(change, "create")) return in;
  if (section == CATALOG_USERS) {
    put(&in, "name", json_string(name));
    put(&in, "canonical_id", json_string(text_of(a->plan->ids, name)));
  }
  if (section == CATALOG_KEYS) put(&in, "access_key", json_string(name));
  if (section == CATALOG_KEYS && !json_object_get(entry, "secret_key")) {
    struct key_record generated;
    key_record_random(fiber_env(), &generated);
    put(&in, "secret_key", json_string(generated.secret_key));
    explicit_bzero(generated.secret_key, sizeof generated.secret_key);
  }
  return in;
}

/* The plan has the directory's other warnings already. */
static void warnings_pass_on(const struct catalog_apply *a, const json_t *change,
                             const json_t *answer) {
  const json_t *warning;
  size_t i;
  json_array_foreach(json_object_get(answer, "warnings"), i, warning) {
    const char *text = json_string_value(warning);
    if (slice_starts_with(slice_str(text), SLICE_LIT(REUSED_NAME_WARNING)))
      json_array_append_new(a->warnings, json_string(text));
    if (slice_eq(slice_str(text), SLICE_LIT(PLAINTEXT_WARNING)) ||
        slice_starts_with(slice_str(text), SLICE_LIT(NO_OVERRIDE_WARNING)))
      json_array_append_new(a->warnings, json_sprintf("%s %s: %s", text_of(change, "kind"),
                                                      text_of(change, "name"), text));
  }
}

static bool has_orphans(const struct catalog_apply *a, const char *user) {
  const char *key;
  const json_t *of;
  json_object_foreach(a->stored->orphans, key, of) {
    if (strcmp(json_string_value(of), user) == 0) return true;
  }
  return false;
}

static _waits_ int account_request(const struct catalog_apply *a, const json_t *change,
                                   enum directory_verb verb) {
  static const enum directory_kind kinds[] = {[CATALOG_POLICIES] = DIRECTORY_POLICIES,
                                              [CATALOG_GROUPS] = DIRECTORY_GROUPS,
                                              [CATALOG_USERS] = DIRECTORY_USERS,
                                              [CATALOG_KEYS] = DIRECTORY_KEYS};
  const enum catalog_section section = catalog_change_section(change);
  const bool creates = verb == DIRECTORY_CREATE;
  INVARIANT(section < ARRAY_LEN(kinds));
  json_auto_t *in = verb == DIRECTORY_REMOVE ? nullptr : body_of(a, change);
  if (!in && verb != DIRECTORY_REMOVE) return change_report(a, change, -ENOMEM, nullptr);
  const struct directory_request request = {
      .kind = kinds[section],
      .verb = verb,
      .name = creates && section >= CATALOG_USERS ? nullptr : text_of(change, "name"),
      .only_existing = !creates,
      .flaws_checked = true,
      .at_start = a->at_start,
      .declared_buckets = a->declared_buckets,
      /* A plan deletes the keys before their user. */
      .has_no_keys = section == CATALOG_USERS && !has_orphans(a, text_of(change, "name")),
      .in = in};
  _cleanup_(directory_result_free) struct directory_result result = {0};
  const int status = directory_call(a->s3->users, &request, &result);
  if (status == 200) {
    warnings_pass_on(a, change, result.doc);
    return 0;
  }
  if (status == 404 || (status == 409 && result.error != DIRECTORY_NAME_GRANTED))
    return change_report(a, change, ERR_CONFLICT, result.words);
  return change_report(a, change, status >= 500 ? ERR_UNAVAILABLE : ERR_INVALID, result.words);
}

/* An access key that a deleted user has left behind under the same name is removed first. */
static _waits_ int account_change(const struct catalog_apply *a, const json_t *change) {
  const enum directory_verb verb = catalog_change_is(change, "delete")   ? DIRECTORY_REMOVE
                                   : catalog_change_is(change, "create") ? DIRECTORY_CREATE
                                                                         : DIRECTORY_CHANGE;
  const bool orphaned = catalog_change_section(change) == CATALOG_KEYS &&
                        json_object_get(a->stored->orphans, text_of(change, "name"));
  int err = orphaned ? account_request(a, change, DIRECTORY_REMOVE) : 0;
  if (err == 0) err = account_request(a, change, verb);
  if (err == 0) a->made(a->arg, change);
  return err;
}

/* The cluster's own tombstone of that name prevails. */
static _waits_ int removed_write(const void *arg, size_t index) {
  const struct catalog_apply *a = arg;
  const json_t *tombstone = json_array_get(a->plan->removed, index);
  char key[USERS_KEY_BYTES_MAX];
  users_key(text_of(tombstone, "prefix"), text_of(tombstone, "name"), key);
  const int err = await_doc_write(a->s3->objects, &users_set, slice_str(key),
                                  slice_str(text_of(tombstone, "text")), nullptr);
  return err == ERR_PRECONDITION ? 0 : err;
}

/* Most follow the users, because a start does not create a user whose name has a tombstone. */
static _waits_ int removed_apply(const struct catalog_apply *a, size_t first, size_t end) {
  if (first == end) return 0;
  return stage_run((struct stage){removed_write, a, first, end - first}, ACCOUNTS_AT_ONCE);
}

/* ---- buckets ---- */

struct settings_wait {
  struct fiber_wait wait;
  const json_t *entry;
  enum dialect previous;
};

static int settings_edit(void *wait, struct slice document, struct byte_writer *ret) {
  const struct settings_wait *s = container_of(wait, struct settings_wait, wait);
  _cleanup_(byte_writer_free) struct byte_writer step = {.max = ret->max};
  const int err = catalog_settings_store(s->entry, document, &step);
  if (err < 0 || step.failed) return err < 0 ? err : ERR_TOO_LARGE;
  const char *choice = text_of(s->entry, "leading_slashes");
  if (choice[0])
    return s3_slashes_follow_choice(slice_of(step.data, step.len), strcmp(choice, "drop") == 0,
                                    ret);
  return s3_slashes_carry_over(slice_of(step.data, step.len), s->previous, ret);
}

/* Versioning comes first, because object lock needs it. */
static _waits_ int bucket_configure(struct object_layer *o, struct bucket_info *bucket,
                                    const json_t *change, const json_t *entry) {
  const bool enables = strcmp(text_of(entry, "versioning"), "enabled") == 0;
  if (catalog_change_has(change, "versioning") ||
      (enables && bucket->versioning != VERSIONING_ENABLED)) {
    struct fiber_wait wait = FIBER_WAIT(bucket);
    bucket_set_versioning(o, slice_str(bucket->name),
                          enables ? VERSIONING_ENABLED : VERSIONING_SUSPENDED,
                          enables ? nullptr : &bucket->settings, await_bucket_done, &wait);
    const int err = fiber_await(&wait, 0);
    if (err < 0) return err;
  }
  struct settings_wait s = {FIBER_WAIT(nullptr), entry, bucket->dialect};
  bucket_settings_change_dialect(o, bucket, catalog_dialect(entry), settings_edit,
                                 await_bucket_done, &s.wait);
  return fiber_await(&s.wait, 0);
}

static _waits_ int bucket_make(struct object_layer *o, struct slice name, const json_t *entry,
                               struct bucket_info *ret_bucket) {
  const struct slice pool_name = slice_str(text_of(entry, "pool"));
  const int pool =
      pool_name.len ? s3_new_bucket_pool(o->map, pool_name) : (int)o->map->pool_default;
  if (pool < 0) return ERR_CONFLICT;
  const struct s3_new_bucket wanted = {
      name,
      slice_str(text_of(entry, "owner")),
      (unsigned)pool,
      catalog_dialect(entry),
      .location = slice_str(text_of(entry, "location")),
      .ownership = slice_str(json_string_value(json_object_get(entry, "ownership"))),
      .acls = true};
  struct fiber_wait wait = FIBER_WAIT(ret_bucket);
  return fiber_await(&wait, s3_new_bucket_start(o, &wanted, await_bucket_done, &wait));
}

/* Returns whether bucket_make sets the whole entry. That saves a change. */
static bool is_made_whole(const json_t *entry) {
  static const char *const made[] = {"owner", "pool", "location", "dialect", "ownership", "quota"};
  size_t count = 0;
  for (size_t i = 0; i < ARRAY_LEN(made); i++) count += json_object_get(entry, made[i]) != nullptr;
  return count == json_object_size(entry);
}

static _waits_ int root_keys_protect(const struct catalog_apply *a) {
  const json_t *change;
  size_t i;
  json_array_foreach(a->plan->changes, i, change) {
    _cleanup_(byte_writer_free) struct byte_writer w = {.max = POLICY_BYTES_MAX};
    const json_t *policy = json_object_get(change_target(a, change), "policy");
    if (catalog_change_section(change) != CATALOG_BUCKETS || !policy) continue;
    if (catalog_document_write(policy, &w) < 0 || w.failed ||
        root_keys_are_granted(a->s3->users, slice_of(w.data, w.len)))
      return root_keys_reserve(a->s3->users);
  }
  return 0;
}

static _waits_ int bucket_change(const struct catalog_apply *a, const json_t *change) {
  struct object_layer *o = a->s3->objects;
  const struct slice name = slice_str(text_of(change, "name"));
  const json_t *target = change_target(a, change);
  const bool creates = catalog_change_is(change, "create");
  json_auto_t *entry =
      target ? alloc_checked(catalog_bucket_translate(target, a->plan->ids)) : nullptr;
  struct bucket_info bucket;
  const int err =
      creates ? bucket_make(o, name, entry, &bucket) : await_bucket_lookup_anew(o, name, &bucket);
  if (err < 0 || (creates && is_made_whole(entry))) return err;
  /* The plan holds only for the bucket and the settings that it has seen. Otherwise it could delete
   * another bucket of that name, or suspend the versioning of one that has got a lock. */
  if (!creates && !catalog_stored_has_seen(a->stored, &bucket)) return ERR_CONFLICT;
  if (entry) return bucket_configure(o, &bucket, change, entry);
  INVARIANT(catalog_change_is(change, "delete"));
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  bucket_delete_same(o, &bucket, await_bucket_done, &wait);
  return fiber_await(&wait, 0);
}

/* ---- quotas ----
 *
 * An owner's quotas are one document that names its buckets (storage/object/quota/limits.h), so
 * they are set in one batch. Setting each quota by itself would list all buckets each time, and
 * race with the owner's other quotas. */

struct quota_change {
  char owner[CONFIG_CANONICAL_ID_LEN + 1];
  const json_t *change;
  struct limits_edit edit;
};

struct quota_owner {
  const struct quota_change *changes; /* one for each edit of the batch */
  struct limits_batch batch;
};

struct quotas {
  const struct catalog_apply *apply;
  struct quota_change *changes; /* sorted by owner */
  struct limits_edit *edits;    /* in the same order */
  struct quota_owner *owners;
  size_t owner_count;
  struct byte_writer buckets; /* struct bucket_info */
};

static void quotas_free(struct quotas *q) {
  byte_writer_free(&q->buckets);
  free(q->changes);
  free(q->edits);
  free(q->owners);
}

/* A user that is created again with an old canonical id would inherit the quota of that id. */
static bool change_sets_quota(const struct catalog_apply *a, const json_t *change) {
  const char *id = text_of(a->plan->ids, text_of(change, "name"));
  return catalog_change_has(change, "quota") ||
         (catalog_change_section(change) == CATALOG_USERS && catalog_change_is(change, "create") &&
          json_object_get(a->stored->quotas, id));
}

static int name_against_bucket(const void *name, const void *bucket) {
  return strcmp(name, ((const struct bucket_info *)bucket)->name);
}

static int changes_by_owner(const void *a, const void *b) {
  return strcmp(((const struct quota_change *)a)->owner, ((const struct quota_change *)b)->owner);
}

static int buckets_by_owner(const void *a, const void *b) {
  return strcmp(((const struct bucket_info *)a)->owner, ((const struct bucket_info *)b)->owner);
}

static _waits_ int buckets_list(struct quotas *q) {
  _cleanup_(iter_free) struct iter it = {q->apply->s3->objects, .page_items = 1000,
                                         .with_deleting = true};
  q->buckets.len = 0;
  for (const struct bucket_info *b; (b = iter_next_bucket(&it));)
    put_bytes(&q->buckets, slice_of(b, sizeof *b));
  return q->buckets.failed ? -ENOMEM : it.err;
}

/* Returns false if the change's bucket is gone. The buckets are still sorted by name. */
static bool quota_change_fill(const struct quotas *q, const json_t *change,
                              struct quota_change *c) {
  static const char *const names[] = {[QUOTA_BYTES] = "bytes", [QUOTA_OBJECTS] = "objects"};
  const json_t *quota = json_object_get(change_target(q->apply, change), "quota");
  const char *name = text_of(change, "name");
  c->change = change;
  for (unsigned i = 0; i < QUOTA_KINDS; i++) {
    const json_t *limit = json_object_get(quota, names[i]);
    c->edit.sets[i] = true;
    c->edit.most.of[i] = limit ? (uint64_t)json_integer_value(limit) : QUOTA_NONE;
  }
  if (catalog_change_section(change) != CATALOG_BUCKETS) {
    snprintf(c->edit.name, sizeof c->edit.name, "%s", name);
    snprintf(c->owner, sizeof c->owner, "%s", text_of(q->apply->plan->ids, name));
    return true;
  }
  const size_t count = q->buckets.len / sizeof(struct bucket_info);
  const struct bucket_info *b =
      count ? bsearch(name, q->buckets.data, count, sizeof *b, name_against_bucket) : nullptr;
  if (!b) return false;
  c->edit.bucket = b->uuid;
  memcpy(c->owner, b->owner, sizeof c->owner);
  return true;
}

static int quotas_group_by_owner(struct quotas *q) {
  const json_t *change;
  size_t i, count = 0;
  json_array_foreach(q->apply->plan->changes, i, change) {
    if (change_sets_quota(q->apply, change) && !quota_change_fill(q, change, &q->changes[count++]))
      return ERR_CONFLICT;
  }
  qsort(q->changes, count, sizeof *q->changes, changes_by_owner);
  for (i = 0; i < count; i++) {
    q->edits[i] = q->changes[i].edit;
    if (i == 0 || changes_by_owner(&q->changes[i - 1], &q->changes[i]) != 0)
      q->owners[q->owner_count++] = (struct quota_owner){&q->changes[i], {.edits = &q->edits[i]}};
    q->owners[q->owner_count - 1].batch.edit_count++;
  }
  return 0;
}

static _waits_ int owner_write(const void *arg, size_t index) {
  const struct quotas *q = arg;
  const struct catalog_apply *a = q->apply;
  struct quota_owner *o = &q->owners[index];
  struct fiber_wait wait = FIBER_WAIT(nullptr);
  const int err = fiber_await(
      &wait, limits_batch_start(a->s3->objects, o->changes->owner, &o->batch, fiber_done, &wait));
  for (unsigned i = 0; err == 0 && i < o->batch.edit_count; i++)
    a->made(a->arg, o->changes[i].change);
  o->batch.edit_count = 0; /* for the second pass */
  const char *words =
      err == ERR_TOO_LARGE ? "the quotas of one user cover at most 1900 buckets" : nullptr;
  return err < 0 ? change_report(a, o->changes->change, err, words) : 0;
}

static _waits_ int owners_write(struct quotas *q) {
  struct bucket_info *buckets = (void *)q->buckets.data;
  const size_t count = q->buckets.len / sizeof *buckets;
  size_t at = 0;
  if (count) qsort(buckets, count, sizeof *buckets, buckets_by_owner);
  for (struct quota_owner *o = q->owners; o < q->owners + q->owner_count; o++) {
    const char *id = o->changes->owner;
    while (at < count && strcmp(buckets[at].owner, id) < 0) at++;
    o->batch.buckets = at < count ? &buckets[at] : nullptr;
    for (o->batch.bucket_count = 0; at < count && strcmp(buckets[at].owner, id) == 0; at++)
      o->batch.bucket_count++;
  }
  return stage_run((struct stage){owner_write, q, 0, q->owner_count}, OWNERS_AT_ONCE);
}

static _waits_ int quotas_apply(const struct catalog_apply *a) {
  const json_t *change;
  size_t i, count = 0;
  json_array_foreach(a->plan->changes, i, change) count += change_sets_quota(a, change);
  if (count == 0) return 0;
  _cleanup_(quotas_free) struct quotas q = {a, .buckets.max = SIZE_MAX / 2};
  q.changes = calloc(count, sizeof *q.changes);
  q.edits = calloc(count, sizeof *q.edits);
  q.owners = calloc(count, sizeof *q.owners);
  int err = q.changes && q.edits && q.owners ? buckets_list(&q) : -ENOMEM;
  if (err == 0) err = quotas_group_by_owner(&q);
  /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyzer does not know _cleanup_. */
  if (err < 0) return err;
  const int first_err = owners_write(&q);
  if (first_err < 0 && first_err != ERR_CONFLICT) return first_err;
  /* A second pass adds the buckets that were created before all gateways knew of the quotas. It
   * also follows a lost race, because the next plan no longer has the quotas that were set. */
  caches_void(a->s3->objects, CACHED_QUOTAS);
  err = buckets_list(&q);
  if (err == 0) err = owners_write(&q);
  return err < 0 ? err : first_err;
}

/* ---- the plan ---- */

static bool changes_only_quota(const json_t *change) {
  return catalog_change_is(change, "change") &&
         json_array_size(json_object_get(change, "fields")) <= catalog_change_has(change, "quota");
}

/* A catalog cannot show the warning of `kofn bucket set`, so it refuses instead. */
static _waits_ int slashes_check(const struct catalog_apply *a, const json_t *change) {
  if (!catalog_change_has(change, "leading_slashes") ||
      strcmp(text_of(change_target(a, change), "leading_slashes"), "drop") != 0)
    return 0;
  if (catalog_change_is(change, "create")) return 0;
  struct bucket_info bucket;
  const int err =
      await_bucket_lookup_anew(a->s3->objects, slice_str(text_of(change, "name")), &bucket);
  const int holds = err < 0 ? err : s3_slashes_are_held(a->s3, &bucket);
  if (holds <= 0) return holds < 0 ? change_report(a, change, holds, nullptr) : 0;
  return change_report(a, change, ERR_INVALID,
                       "it holds keys with a leading slash. Rename them, or first run "
                       "`kofn bucket set BUCKET --leading-slashes drop`");
}

static _waits_ int change_apply(const void *arg, size_t index) {
  const struct catalog_apply *a = arg;
  const json_t *change = json_array_get(a->plan->changes, index);
  if (changes_only_quota(change)) return 0;
  if (catalog_change_section(change) != CATALOG_BUCKETS) return account_change(a, change);
  const int err = slashes_check(a, change);
  return err < 0 ? err : change_report(a, change, bucket_change(a, change), nullptr);
}

static bool is_same_stage(const json_t *a, const json_t *b) {
  return b && catalog_change_section(a) == catalog_change_section(b) &&
         catalog_change_is(a, "delete") == catalog_change_is(b, "delete");
}

/* Applies either the plan's deletions or its other changes, one section after the other. */
static _waits_ int stages_apply(const struct catalog_apply *a, bool deletions) {
  const json_t *changes = a->plan->changes, *change;
  bool accounts = false;
  int err = 0;
  for (size_t first = 0, end = 0; err == 0 && (change = json_array_get(changes, first));
       first = end) {
    const bool buckets = catalog_change_section(change) == CATALOG_BUCKETS;
    while (is_same_stage(change, json_array_get(changes, end))) end++;
    if (catalog_change_is(change, "delete") == deletions)
      err = stage_run((struct stage){change_apply, a, first, end - first},
                      buckets ? BUCKETS_AT_ONCE : ACCOUNTS_AT_ONCE);
    accounts |= !buckets && catalog_change_is(change, "delete") == deletions;
  }
  if (accounts) caches_void(a->s3->objects, CACHED_USERS);
  return err;
}

_waits_ int catalog_apply(const struct catalog_apply *a) {
  INVARIANT(json_array_size(a->plan->problems) == 0);
  int err = root_keys_protect(a);
  if (err == 0) err = removed_apply(a, 0, a->plan->removed_early);
  if (err == 0) err = stages_apply(a, false);
  if (err == 0) err = removed_apply(a, a->plan->removed_early, a->plan->removed_late);
  if (err == 0) err = removed_apply(a, a->plan->removed_late, json_array_size(a->plan->removed));
  if (err == 0) err = quotas_apply(a);
  return err < 0 ? err : stages_apply(a, true);
}
