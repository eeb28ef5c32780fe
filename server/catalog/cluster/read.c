/* read.c: see read.h. */
#include "server/catalog/cluster/read.h"

#include "config/config.h"
#include "server/identity/users.h"
#include "server/identity/users_record.h"
#include "storage/await/iter.h"
#include "storage/object/quota/limits.h"

#define PAGE 1000
#define READS_MAX 32
#define SETTINGS_TRIES 4

struct reader {
  struct object_layer *o;
  const json_t *kept;
  struct catalog_stored *into;
  struct fiber_group reads;
  int err;
};

/* A record that one fiber reads: a bucket, or the document with this key. */
struct record {
  struct reader *reader;
  struct bucket_info bucket;
  const struct id128 *set;
  char key[USERS_KEY_BYTES_MAX];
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

static _waits_ int bucket_read(const struct reader *r, struct bucket_info *b) {
  _cleanup_(doc_copy_free) struct doc_copy settings = {0};
  int err = settings_read(r->o, b, &settings);
  if (err < 0) return err == ERR_NO_SUCH_BUCKET || err == ERR_BUCKET_DELETING ? 0 : err;
  const struct map_pool *pools = r->o->map->pools;
  err = catalog_stored_add_bucket(r->into, b, pools[b->pool].name, settings.text);
  if (err == 0 && b->move.phase != MOVE_NONE)
    err = name_note(r->into->moving, b->name, json_string(pools[b->move.pool].name));
  if (err < 0 || !r->kept || catalog_entry(r->kept, CATALOG_BUCKETS, b->name)) return err;
  _cleanup_(iter_free) struct iter it = {r->o, b, .page_items = 1, .shows_undecided = true};
  return iter_next_version(&it) ? name_note(r->into->filled, b->name, json_true()) : it.err;
}

static _waits_ int document_read(const struct reader *r, const struct id128 *set, const char *key) {
  _cleanup_(doc_copy_free) struct doc_copy doc = {0};
  const int err = await_doc_read(r->o, set, slice_str(key), &doc);
  if (err < 0) return err == ERR_NO_SUCH_KEY ? 0 : err;
  return catalog_stored_add_document(r->into, slice_str(key), doc.text);
}

static _waits_ void record_read(void *arg) {
  struct record record = *(struct record *)arg;
  struct reader *r = record.reader;
  const int err =
      record.set ? document_read(r, record.set, record.key) : bucket_read(r, &record.bucket);
  if (r->err == 0) r->err = err;
}

static _waits_ void buckets_read(struct reader *r) {
  _cleanup_(iter_free) struct iter it = {r->o, .page_items = PAGE};
  for (const struct bucket_info *b; r->err == 0 && (b = iter_next_bucket(&it));)
    fiber_spawn(&r->reads, READS_MAX, record_read, &(struct record){r, *b});
  fiber_join(&r->reads);
  if (r->err == 0) r->err = it.err;
}

static _waits_ void documents_read(struct reader *r, const struct id128 *set, const char *prefix) {
  _cleanup_(iter_free) struct iter it = {r->o, NULL, set, slice_str(prefix), .page_items = PAGE};
  for (const struct object_list_item *item; r->err == 0 && (item = iter_next_object(&it));) {
    struct record record = {r, .set = set};
    if (item->key.len >= sizeof record.key) {
      r->err = ERR_CORRUPT;
      break;
    }
    memcpy(record.key, item->key.data, item->key.len);
    fiber_spawn(&r->reads, READS_MAX, record_read, &record);
  }
  fiber_join(&r->reads);
  if (r->err == 0) r->err = it.err;
}

_waits_ int catalog_read(struct s3 *s3, const json_t *kept, struct catalog_stored *into) {
  struct reader r = {s3->objects, kept, into, .err = catalog_stored_open(into)};
  for (unsigned i = 0; r.err == 0 && i < s3->config->user_count; i++) {
    const struct principal *user = users_configured(s3->users, s3->config->users[i].name);
    r.err = catalog_stored_add_configured(into, user->name, user->canonical_id);
  }
  buckets_read(&r);
  documents_read(&r, &quota_set, LIMITS_KEY_PREFIX);
  documents_read(&r, &users_set, ACCESS_KEY_PREFIX);
  documents_read(&r, &users_set, USER_KEY_PREFIX);
  documents_read(&r, &users_set, GROUP_KEY_PREFIX);
  documents_read(&r, &users_set, POLICY_KEY_PREFIX);
  return r.err;
}
