/* read.c: see read.h. */
#include "server/catalog/cluster/read.h"

#include "config/config.h"
#include "server/catalog/retired.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "server/identity/users_root.h"
#include "server/s3/meta/settings_document.h"
#include "storage/await/iter.h"
#include "storage/object/quota/limits.h"

#define PAGE 1000
#define READS_MAX 32
#define SETTINGS_TRIES 4

struct reader {
  struct object_layer *o;
  const json_t *kept;
  struct catalog_stored *into;
  const struct id128 *set; /* of the keys in the page */
  union {
    struct bucket_info bucket;
    char key[USERS_KEY_BYTES_MAX];
  } page[PAGE];
};

static int name_note(json_t *names, const char *name, json_t *value) {
  return json_object_set_new(names, name, value) < 0 ? -ENOMEM : 0;
}

/* Updates `bucket` if its settings have been replaced. Lost or corrupt settings stay empty. */
static _waits_ int settings_read(struct object_layer *o, struct bucket_info *bucket,
                                 struct doc_copy *ret_settings) {
  for (unsigned tries = 1; !id128_is_zero(&bucket->settings); tries++) {
    const struct bucket_info before = *bucket;
    int err = await_bucket_settings_read(o, &before.settings, ret_settings);
    if (err != ERR_NO_SUCH_KEY) return err == ERR_CORRUPT ? 0 : err;
    if (tries == SETTINGS_TRIES) return ERR_CONFLICT;
    err = await_bucket_lookup_anew(o, slice_str(before.name), bucket);
    if (err < 0 || id128_eq(&bucket->settings, &before.settings)) return err;
  }
  return 0;
}

static int slashes_note(json_t *entry, enum dialect dialect, struct slice document) {
  _cleanup_(s3_settings_unrefp) struct s3_settings *s = nullptr;
  if (!document.len || s3_settings_parse(document, dialect, &s) < 0 ||
      s->text[S3_SECTION_SLASHES].data ||
      !slice_eq(s->text[S3_SECTION_SLASHES_FOUND], SLICE_LIT("keep")))
    return 0;
  return name_note(entry, "leading_slashes", json_string("keep"));
}

static _waits_ int bucket_read(void *arg, size_t i) {
  struct reader *r = arg;
  struct bucket_info *b = &r->page[i].bucket;
  _cleanup_(doc_copy_free) struct doc_copy settings = {0};
  int err = settings_read(r->o, b, &settings);
  if (err < 0) return err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING ? 0 : err;
  const struct map_pool *pools = r->o->map->pools;
  err = catalog_stored_add_bucket(r->into, b, pools[b->pool].name, settings.text);
  if (err == 0 && r->into->for_backup)
    err = slashes_note(catalog_entry(r->into->catalog, CATALOG_BUCKETS, b->name), b->dialect,
                       settings.text);
  if (err == 0 && b->move.phase != MOVE_NONE)
    err = name_note(r->into->moving, b->name, json_string(pools[b->move.pool].name));
  if (err < 0 || !r->kept || catalog_entry(r->kept, CATALOG_BUCKETS, b->name)) return err;
  _cleanup_(iter_free) struct iter it = {r->o, b, .page_items = 1, .shows_undecided = true};
  return iter_next_version(&it) ? name_note(r->into->filled, b->name, json_true()) : it.err;
}

static _waits_ int document_read(void *arg, size_t i) {
  const struct reader *r = arg;
  const struct slice key = slice_str(r->page[i].key);
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(r->o, r->set, key, &doc);
  if (err < 0) return err == ERR_NO_SUCH_KEY ? 0 : err;
  return catalog_stored_add_document(r->into, key, doc.text);
}

static _waits_ int buckets_read(struct reader *r) {
  _cleanup_(iter_free) struct iter it = {r->o, .page_items = PAGE};
  int err = 0;
  while (err == 0 && iter_may_have_more(&it)) {
    size_t count = 0;
    for (const struct bucket_info *b; count < PAGE && (b = iter_next_bucket(&it));)
      r->page[count++].bucket = *b;
    err = it.err < 0 ? it.err : fiber_for_each(count, READS_MAX, bucket_read, r);
  }
  return err;
}

/* Most retired names do not matter, so they are only listed at first. */
static int retired_note(struct reader *r, const struct object_list_item *item) {
  if (!slice_starts_with(item->key, SLICE_LIT(RETIRED_PREFIX))) return 0;
  const bool known = item->size == CONFIG_CANONICAL_ID_LEN;
  return catalog_stored_add_document(r->into, item->key, slice_str(known ? "" : UNKNOWN_ID));
}

/* Reads the documents that `it` lists, through those with the prefix `last`. */
static _waits_ int range_read(struct reader *r, struct iter *it, const char *last) {
  bool past = false;
  int err = 0;
  r->set = it->set;
  while (err == 0 && !past && iter_may_have_more(it)) {
    size_t count = 0;
    for (const struct object_list_item *item; count < PAGE && (item = iter_next_object(it));) {
      past = memcmp(item->key.data, last, MIN(item->key.len, strlen(last))) > 0;
      if (past) break;
      if (retired_note(r, item) < 0) return -ENOMEM;
      if (catalog_revoked_add(r->into, item->key) < 0) return -ENOMEM;
      if (!it->prefix.len && !slice_starts_with(item->key, SLICE_LIT(POLICY_KEY_PREFIX)) &&
          !slice_starts_with(item->key, SLICE_LIT(REMOVED_PREFIX)))
        continue;
      char *key = r->page[count++].key;
      if (item->key.len >= USERS_KEY_BYTES_MAX) return ERR_CORRUPT;
      memcpy(key, item->key.data, item->key.len);
      key[item->key.len] = 0;
    }
    err = it->err < 0 ? it->err : fiber_for_each(count, READS_MAX, document_read, r);
  }
  return err;
}

static _waits_ int documents_read(struct reader *r, const struct id128 *set, const char *prefix) {
  _cleanup_(iter_free) struct iter it = {r->o, nullptr, set, slice_str(prefix), .page_items = PAGE};
  return range_read(r, &it, prefix);
}

/* Few documents lie between these prefixes, so one listing serves all. */
static _waits_ int policies_and_tombstones_read(struct reader *r) {
  _cleanup_(iter_free) struct iter it = {r->o, nullptr, &users_set,
                                         .after = SLICE_LIT(POLICY_KEY_PREFIX), .page_items = PAGE};
  return range_read(r, &it, REVOCATION_PREFIX);
}

static _waits_ int retired_read(struct reader *r) {
  if (json_object_size(r->into->retired) == 0) return 0;
  int err = documents_read(r, &users_set, CONFIGURED_PREFIX);
  json_auto_t *names = catalog_retired_select(r->into);
  for (void *at = json_object_iter(names); err == 0 && at;) {
    size_t count = 0;
    for (; count < PAGE && at; at = json_object_iter_next(names, at))
      users_key(RETIRED_PREFIX, json_object_iter_key(at), r->page[count++].key);
    err = fiber_for_each(count, READS_MAX, document_read, r);
  }
  return err;
}

_waits_ int catalog_read(struct s3 *s3, const json_t *kept, bool for_backup,
                         struct catalog_stored *into) {
  _cleanup_free_ struct reader *r = xcalloc(1, sizeof *r);
  r->o = s3->objects;
  r->kept = kept;
  r->into = into;
  int err = catalog_stored_open(into);
  into->config = s3->config;
  into->for_backup = for_backup;
  for (unsigned i = 0; err == 0 && i < s3->config->user_count; i++) {
    const struct principal *user = users_configured(s3->users, s3->config->users[i].name);
    err = catalog_stored_add_configured(into, user->name, user->canonical_id);
  }
  if (err == 0) err = buckets_read(r);
  if (err == 0) err = documents_read(r, &quota_set, LIMITS_KEY_PREFIX);
  if (err == 0) err = documents_read(r, &users_set, ACCESS_KEY_PREFIX);
  if (err == 0) err = documents_read(r, &users_set, USER_KEY_PREFIX);
  if (err == 0) err = documents_read(r, &users_set, GROUP_KEY_PREFIX);
  if (err == 0) err = policies_and_tombstones_read(r);
  return err < 0 ? err : retired_read(r);
}
