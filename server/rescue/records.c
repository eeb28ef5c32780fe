/* records.c: see records.h.
 *
 *   the documents of users and quotas, the registers of buckets -> server/catalog/stored.h -> file
 *
 * As with an object, the newest write on any drive counts, and no older one takes the place of a
 * lost one unless that may never have been acknowledged. */
#include "server/rescue/records.h"

#include "config/base/alloc.h"
#include "config/base/err.h"
#include "server/catalog/retired.h"
#include "server/identity/principal.h"
#include "server/identity/users_root.h"
#include "server/keys/record.h"
#include "storage/object/bucket/row.h"
#include "storage/object/bucket/settings.h"
#include "storage/object/quota/limits.h"
#include "storage/rescue/object.h"

/* Drives of an earlier format have no record of removed users. */
static constexpr unsigned FORMAT_WITH_TOMBSTONES = 5;

struct records {
  struct rescue_reader *reader;
  struct catalog_stored stored;
  int former_count; /* of the records that only an index.damaged lists */
};

/* One walk over a set of documents. */
struct walk {
  struct records *r;
  int (*take)(struct walk *w, const struct rescue_version *v);
  bool settled;            /* A higher version stands for the key. */
  struct byte_writer text; /* of that version; empty if it is lost */
};

static int text_append(void *arg, struct slice bytes) {
  struct byte_writer *text = arg;
  put_bytes(text, bytes);
  return text->failed ? ERR_UNAVAILABLE : 0;
}

static int version_found(void *arg, const struct rescue_version *v) {
  struct walk *w = arg;
  if (w->settled && !v->newest) return 0;
  w->settled = true;
  if (v->row.kind != ROW_PUT) return 0;
  byte_writer_free(&w->text);
  w->text = (struct byte_writer){.max = BUCKET_SETTINGS_BYTES_MAX};
  int err = v->row.size ? rescue_object_read(w->r->reader, v, nullptr, text_append, &w->text) : 0;
  if (err < 0 && err != ERR_UNAVAILABLE) return err;
  if (err < 0) w->text.len = 0;
  w->settled = err == 0 || v->decided;
  return w->settled && w->take ? w->take(w, v) : 0;
}

static int set_walk(struct walk *w, const struct id128 *set, const char *prefix) {
  return rescue_versions_walk(w->r->reader->drives, set, slice_str(prefix), version_found, w);
}

/* The drives do not know the configuration, but the canonical ids that it makes from names, and
 * those that a host has recorded. */
static int configured_note(struct catalog_stored *stored, struct slice key_text) {
  struct key_record key;
  char id[CONFIG_CANONICAL_ID_LEN + 1];
  if (!key_text.len || key_record_parse(key_text, &key) < 0) return 0;
  explicit_bzero(key.secret_key, sizeof key.secret_key);
  const json_t *admission = json_object_get(stored->admissions, key.user);
  s3_canonical_id_of(key.user, id);
  if (json_object_get(admission, "host")) snprintf(id, sizeof id, "%s", text_of(admission, "id"));
  if (strcmp(id, key.canonical_id) != 0 || json_object_get(stored->ids, key.user)) return 0;
  return catalog_stored_add_configured(stored, key.user, id);
}

static int document_take(struct walk *w, const struct rescue_version *v) {
  const struct slice text = slice_of(w->text.data, w->text.len);
  int err = catalog_stored_add_document(&w->r->stored, v->key, text);
  const bool is_key = slice_starts_with(v->key, SLICE_LIT(ACCESS_KEY_PREFIX));
  return err == 0 && is_key ? configured_note(&w->r->stored, text) : err;
}

static int revocation_take(struct walk *w, const struct rescue_version *v) {
  return catalog_revoked_add(&w->r->stored, v->key);
}

static int bucket_take(struct walk *w, const struct rescue_version *v) {
  char id[ID128_HEX_LEN + 1], pool[CONFIG_NAME_BYTES_MAX + 1];
  const struct slice named = row_attr_find(&v->row, "pool");
  struct walk settings = {w->r};
  struct bucket_row b;
  if (bucket_row_parse(nullptr, v->key, &v->row, &b) < 0 || b.info.state == BUCKET_DELETED)
    return 0;
  snprintf(pool, sizeof pool, "%.*s", (int)named.len, named.len ? (const char *)named.data : "");
  id128_hex(&b.info.settings, id);
  int err = id128_is_zero(&b.info.settings) ? 0 : set_walk(&settings, &bucket_settings_set, id);
  if (err == 0)
    err = catalog_stored_add_bucket(&w->r->stored, &b.info, pool,
                                    slice_of(settings.text.data, settings.text.len));
  byte_writer_free(&settings.text);
  return err;
}

/* Without this record, the data of a moved key needs that key's own file. */
static int moved_keys_take(struct walk *w, const struct rescue_version *v) {
  _cleanup_free_ struct known_keys *known = xcalloc(1, sizeof *known);
  if (known_keys_decode(slice_of(w->text.data, w->text.len), known) == 0)
    known_keys_load_moved(known, w->r->stored.config);
  return 0;
}

/* These records stay out of the catalog, because they could bring back a revoked right. */
static int former_found(void *arg, const struct rescue_version *v) {
  struct records *r = arg;
  r->former_count += v->former && v->newest && v->row.kind == ROW_PUT;
  return 0;
}

static int records_read(struct records *r, const struct config *keys) {
  static const struct {
    const struct id128 *set;
    const char *prefix;
    int (*take)(struct walk *w, const struct rescue_version *v);
  } kinds[] = {{&users_set, KNOWN_KEYS_DOCUMENT, moved_keys_take},
               {&users_set, POLICY_KEY_PREFIX, document_take},
               {&users_set, GROUP_KEY_PREFIX, document_take},
               {&users_set, USER_KEY_PREFIX, document_take},
               {&users_set, REMOVED_PREFIX, document_take},
               {&users_set, RETIRED_PREFIX, document_take},
               {&users_set, CONFIGURED_PREFIX, document_take},
               {&users_set, ACCESS_KEY_PREFIX, document_take},
               {&users_set, REVOKED_PREFIX, revocation_take},
               {&users_set, REVOCATION_PREFIX, revocation_take},
               {&users_set, TERM_PREFIX, revocation_take},
               {&quota_set, LIMITS_KEY_PREFIX, document_take},
               {&bucket_system_uuid, "", bucket_take}};
  char root[CONFIG_CANONICAL_ID_LEN + 1];
  int err = catalog_stored_open(&r->stored);
  r->stored.config = keys;
  for (size_t i = 0; err == 0 && i < ARRAY_LEN(kinds); i++) {
    struct walk w = {r, kinds[i].take};
    err = set_walk(&w, kinds[i].set, kinds[i].prefix);
    byte_writer_free(&w.text);
    if (err == 0 && r->reader->drives->has_former)
      err = rescue_versions_walk_former(r->reader->drives, kinds[i].set, slice_str(kinds[i].prefix),
                                        former_found, r);
  }
  s3_canonical_id_of(S3_ROOT_NAME, root);
  if (err == 0 && !json_object_get(r->stored.ids, S3_ROOT_NAME))
    err = catalog_stored_add_configured(&r->stored, S3_ROOT_NAME, root);
  if (err == 0) err = catalog_stored_finish(&r->stored);
  if (err == 0 && rescue_drives_format(r->reader->drives) < FORMAT_WITH_TOMBSTONES)
    catalog_retired_survey(r->stored.catalog, r->stored.catalog);
  return err;
}

static void records_print(const struct catalog_stored *s, bool secrets) {
  printf("catalog:");
  for (unsigned i = 0; i < CATALOG_SECTIONS; i++) {
    const size_t count = json_object_size(catalog_entries(s->catalog, (enum catalog_section)i));
    printf("%s %zu %s", i ? "," : "", count,
           count == 1 ? catalog_entry_nouns[i] : catalog_section_names[i]);
  }
  printf(" in " RECORDS_FILE ", %s\n",
         secrets ? "with secrets" : "without secrets (see --secrets)");
  if (json_object_size(s->damaged))
    printf("The catalog is incomplete; its first lines name what cannot be read.\n");
}

int records_rescue(struct rescue_reader *reader, struct target *target, const struct config *keys,
                   bool secrets) {
  struct records r = {reader};
  struct byte_writer text = {.max = SIZE_MAX / 2};
  int err = records_read(&r, keys);
  if (err == 0 && secrets) err = catalog_stored_need_secrets(&r.stored);
  if (err >= 0) err = catalog_stored_write(&r.stored, secrets, &text);
  if (err == 0) err = target_begin(target);
  if (err == 0) err = target_write(target, slice_of(text.data, text.len));
  if (err == 0) err = target_keep(target, RECORDS_FILE, 0);
  target_end(target);
  if (err == 0) records_print(&r.stored, secrets);
  if (err == 0 && r.former_count)
    printf("records left out of the catalog, because only index.damaged lists them: %d\n",
           r.former_count);
  if (err == 0) err = r.former_count + (int)json_object_size(r.stored.damaged);
  byte_writer_free(&text);
  catalog_stored_close(&r.stored);
  return err;
}
