/* system.c: see system.h. */
#include "server/minio/drives/system.h"

#include <ctype.h>

#include "codec/sum/digest.h"
#include "config/words.h"
#include "server/minio/drives/content.h"
#include "server/minio/drives/format/iam.h"
#include "server/minio/drives/walk.h"

static bool etag_fits(const struct minio_version *v, struct slice bytes) {
  const struct slice etag = minio_version_etag(v);
  uint8_t stated[MD5_LEN], actual[MD5_LEN];
  struct digest md5;
  if (etag_parts(etag) || !etag_digest(etag, stated)) return true;
  if (digest_begin(&md5, DIGEST_MD5) < 0) return false;
  digest_update(&md5, bytes.data, bytes.len);
  digest_end(&md5, actual);
  return memcmp(stated, actual, MD5_LEN) == 0;
}

static int newest_read(struct minio_volume *v, const struct minio_key *key, struct byte_writer *out,
                       struct config_error *e) {
  const struct minio_version *newest = key->versions;
  if (key->count == 0 || newest->marker) return minio_fail(e, -ENOENT, "%s is missing", key->path);
  if (newest->problem) return minio_fail(e, ERR_CORRUPT, "%s: %s", key->path, newest->problem);
  if (newest->size > MINIO_DOCUMENT_BYTES_MAX)
    return minio_fail(e, ERR_TOO_LARGE, "%s is too large", key->path);
  _cleanup_(minio_content_close) struct minio_content content = {v, key, newest, e};
  const int err = minio_content_read_all(&content, out);
  if (err < 0 || etag_fits(newest, written(out))) return err;
  return minio_fail(e, ERR_CORRUPT, "%s does not match its ETag", key->path);
}

int minio_system_read(struct minio_volume *v, const char *key, struct byte_writer *out,
                      struct config_error *e) {
  char path[PATH_MAX];
  _cleanup_(minio_key_unrefp) struct minio_key *loaded =
      minio_key_load(v, minio_path(path, MINIO_SYSTEM "/%s", key), nullptr);
  return newest_read(v, loaded, out, e);
}

int minio_system_read_json(struct minio_volume *v, const char *key, json_t **ret_doc,
                           struct config_error *e) {
  _cleanup_(byte_writer_free) struct byte_writer file = {0};
  char path[PATH_MAX];
  int err = minio_system_read(v, key, &file, e);
  if (err < 0) return err;
  err = minio_config_parse(&v->secrets, minio_path(path, MINIO_SYSTEM "/%s", key), written(&file),
                           ret_doc);
  if (err == -ENOKEY)
    return minio_fail(e, err,
                      "%s cannot be decrypted without MinIO's own MINIO_KMS_SECRET_KEY, or in old "
                      "releases its MINIO_ROOT_USER and MINIO_ROOT_PASSWORD",
                      path);
  return err < 0 ? minio_fail(e, err, "%s is malformed", path) : 0;
}

/* The secrets are read only if they are needed, because their files may be pipes. */
json_t *minio_settings_read(const struct dirs *volumes) {
  static const char key[] = "config/config.json";
  struct minio_volume *v = nullptr;
  json_auto_t *config = nullptr;
  struct config_error e;
  if (minio_volume_open(volumes->paths, volumes->count, MINIO_MAY_RUN, &(struct minio_secrets){0},
                        &v, &e) < 0)
    return nullptr;
  int err = minio_system_read_json(v, key, &config, &e);
  if (err == -ENOKEY && minio_secrets_from_env(&v->secrets, &e) == 0)
    err = minio_system_read_json(v, key, &config, &e);
  minio_volume_close(v);
  if (err < 0) return nullptr;
  json_t *variables = json_object();
  minio_config_variables(config, variables);
  return variables;
}

/* ---- buckets ---- */

/* Without settings, a directory on a few drives is not MinIO's. */
static bool any_drive_has_settings(const struct minio_volume *v, const char *bucket) {
  char path[PATH_MAX];
  minio_path(path, MINIO_SYSTEM "/buckets/%s/.metadata.bin", bucket);
  for (const struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (const struct minio_drive *d = s->drives; d < s->drives + s->width; d++)
      if (d->path && faccessat(d->fd, path, F_OK, 0) == 0) return true;
  return false;
}

/* This is wider than kofn's rule for names, so that the import reports a bucket it cannot take. */
static int bucket_count(void *counts, const char *name, int type) {
  const size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-");
  if (type == DT_REG || name[len] || len < 3 || len > 63 || strchr(".-", name[0]) ||
      strcmp(name, "minio") == 0)
    return 0;
  json_t *count = json_integer(number_of(counts, name) + 1);
  return json_object_set_new(counts, name, count) < 0 ? -ENOMEM : 0;
}

static int set_buckets_list(struct minio_volume *v, const struct minio_set *set, json_t *names,
                            struct config_error *e) {
  json_auto_t *counts = json_object();
  unsigned unknown = set->missing;
  const char *name;
  json_t *count;
  for (const struct minio_drive *d = set->drives; d < set->drives + set->width; d++) {
    const int err = d->path ? minio_drive_list(d, ".", bucket_count, counts) : 0;
    if (err < 0 && ++unknown > set->width / 2)
      return minio_fail(e, err, "%s: %s", d->path, minio_drive_error(err));
  }
  json_object_foreach(counts, name, count) {
    if (2 * (json_integer_value(count) + unknown) >= set->width)
      json_object_set_new(names, name, json_true());
    else
      minio_notice(v, any_drive_has_settings(v, name) ? MINIO_NOTICE_REMNANT : MINIO_NOTICE_DAMAGE,
                   "only %lld of %u drives have the directory %s, which is too few for a bucket",
                   json_integer_value(count), set->width, name);
  }
  return 0;
}

int minio_buckets_list(struct minio_volume *v, json_t *names, struct config_error *e) {
  int err = 0;
  for (unsigned i = 0; err == 0 && i < v->set_count; i++)
    err = set_buckets_list(v, &v->sets[i], names, e);
  return err;
}

/* Returns false if a drive has anything under that name, or cannot tell. Missing drives do not
 * count: every write reaches more than half of its set, and an open volume has half of each. */
static bool is_absent(const struct minio_volume *v, const char *key) {
  char path[PATH_MAX];
  struct stat st;
  minio_path(path, MINIO_SYSTEM "/%s", key);
  for (const struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (const struct minio_drive *d = s->drives; d < s->drives + s->width; d++) {
      if (!d->path) continue;
      if (fstatat(d->fd, path, &st, AT_SYMLINK_NOFOLLOW) < 0) {
        if (errno != ENOENT) return false;
      } else if (!v->fs_mode || !S_ISDIR(st.st_mode)) {
        return false; /* In FS mode, a directory has the metadata of an object of that name. */
      }
    }
  return true;
}

static bool is_policy(struct slice text) {
  json_auto_t *doc = json_loadb((const char *)text.data, text.len, 0, nullptr);
  return json_object_get(doc, "Statement");
}

/* Before May 2020, each setting had a file of its own, with the document that the client had sent.
 * Object Lock had another form then, without versions. */
static int own_file_read(struct minio_volume *v, struct slice bucket, const char *file,
                         struct byte_writer *out, struct config_error *e) {
  const bool of_lock = strcmp(file, "object-lock.xml") == 0;
  char key[PATH_MAX];
  minio_path(key, "buckets/%.*s/%s", (int)bucket.len, bucket.data, file);
  if (of_lock && is_absent(v, key))
    minio_path(key, "buckets/%.*s/object-lock-enabled.json", (int)bucket.len, bucket.data);
  if (is_absent(v, key)) return 0;
  if (!of_lock && minio_system_read(v, key, out, e) == 0 &&
      (strcmp(file, "policy.json") != 0 || is_policy(written(out))))
    return 0;
  out->len = 0;
  return minio_fail(e, -ENOENT, MINIO_SYSTEM "/%s has a format that kofn does not read", key);
}

int minio_bucket_read(struct minio_volume *v, struct slice bucket, const char *file,
                      struct byte_writer *out, struct config_error *e) {
  _cleanup_(byte_writer_free) struct byte_writer metadata = {0};
  char key[PATH_MAX], path[PATH_MAX];
  struct slice text;
  minio_path(key, "buckets/%.*s/.metadata.bin", (int)bucket.len, bucket.data);
  if (is_absent(v, key)) return own_file_read(v, bucket, file, out, e);
  _cleanup_(minio_key_unrefp) struct minio_key *loaded =
      minio_key_load(v, minio_path(path, MINIO_SYSTEM "/%s", key), nullptr);
  /* A bucket that is half made or half deleted has a remnant of this file, which MinIO ignores. */
  if (loaded->count == 0 && loaded->in_doubt) return 0;
  const int err = newest_read(v, loaded, &metadata, e);
  if (err < 0) return err;
  if (!minio_bucket_setting(written(&metadata), file, &text))
    return minio_fail(e, ERR_CORRUPT, MINIO_SYSTEM "/%s is malformed", key);
  *out = (struct byte_writer){xmemdup(text.data, text.len), text.len, text.len, text.len};
  return 0;
}

/* ---- users ---- */

static void unknown_add(json_t *unknown, const char *key, const char *field) {
  char text[PATH_MAX];
  minio_path(text, "%s%s%s" MINIO_SYSTEM "/%s", field ? "the field " : "", field ?: "",
             field ? " in " : "", key);
  json_object_set_new_nocheck(unknown, text, json_true());
}

static int iam_entry_read(struct minio_volume *v, const struct minio_iam_kind *kind,
                          const char *key, json_t *files, json_t *unknown, struct config_error *e) {
  const char *rest = key + strlen(kind->folder);
  const size_t len = strlen(rest) - MIN(strlen(rest), strlen(kind->suffix));
  json_auto_t *doc = nullptr;
  if (len == 0 || strcmp(rest + len, kind->suffix) != 0) {
    if (!strstr(key, "/.")) unknown_add(unknown, key, nullptr); /* not a file browser's */
    return 0;
  }
  const int err = minio_system_read_json(v, key, &doc, e);
  if (err < 0) return err;
  _cleanup_free_ char *name = xmemdup(rest, len);
  const bool is_deleted = json_is_true(json_object_get(doc, "deleted"));
  const char *field = is_deleted ? nullptr : minio_iam_unknown_field(doc);
  if (field) unknown_add(unknown, key, field);
  if (json_object_set_new(json_object_get(files, kind->section), name,
                          is_deleted ? json_null() : kind->convert(doc, name, files)) == 0)
    return 0;
  return minio_fail(e, ERR_CORRUPT, MINIO_SYSTEM "/%s is malformed", key);
}

int minio_iam_read(struct minio_volume *v, json_t *files, json_t *unknown, struct config_error *e) {
  const char *file, *name;
  json_t *section, *entry;
  void *next;
  int err = 0;
  for (const struct minio_iam_kind *kind = minio_iam_kinds; err == 0 && kind->folder; kind++) {
    _cleanup_(minio_walk_freep) struct minio_walk *walk =
        minio_walk_new(v, SLICE_LIT(MINIO_SYSTEM), kind->folder);
    json_object_set_new(files, kind->section, json_object());
    for (struct minio_key *key; err == 0 && (err = minio_walk_next(walk, &key, e)) > 0;) {
      err = iam_entry_read(v, kind, (const char *)key->name.data, files, unknown, e);
      minio_key_unref(key);
    }
    if (err == 0 && !minio_walk_is_complete(walk))
      err = minio_fail(e, ERR_CORRUPT, "cannot list all of " MINIO_SYSTEM "/%s", kind->folder);
  }
  json_object_foreach(files, file, section) json_object_foreach_safe(section, next, name, entry) {
    if (json_is_null(entry)) json_object_del(section, name);
  }
  return err;
}

bool minio_is_silo(const struct minio_volume *v, const json_t *files) {
  const char *name;
  json_t *user;
  json_object_foreach(json_object_get(files, "users"), name, user) {
    if (json_object_get(user, "revokedBefore")) return true;
  }
  return !v->fs_mode && !is_absent(v, "undo");
}

/* ---- unknown folders ---- */

struct known_folder {
  const char *path, *entries;
  json_t *unknown;
};

static int folder_entry_check(void *arg, const char *name, int type) {
  const struct known_folder *f = arg;
  char key[PATH_MAX];
  if (type == DT_DIR && isalnum((uint8_t)name[0]) && !words_have(f->entries, slice_str(name)))
    unknown_add(f->unknown, minio_path(key, "%s%s", f->path, name), nullptr);
  return 0;
}

void minio_folders_check(const struct minio_volume *v, json_t *unknown) {
  struct known_folder folders[] = {
      {"",
       "buckets config multipart tmp tmp-old pool.bin rebalance.bin batch-jobs background-ops "
       "backend-encrypted ilm speedtest undo",
       unknown},
      {"config/",
       "config.json config.json.backup history iam site-replication silo "
       "tier-config.bin",
       unknown},
      {"config/iam/", "format.json users groups policies policydb service-accounts sts", unknown},
      {"config/iam/policydb/", "users groups service-accounts sts-users", unknown}};
  char path[PATH_MAX];
  for (const struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (const struct minio_drive *d = s->drives; d < s->drives + s->width; d++)
      for (size_t i = 0; d->path && i < ARRAY_LEN(folders); i++)
        minio_drive_list(d, minio_path(path, MINIO_SYSTEM "/%s", folders[i].path),
                         folder_entry_check, &folders[i]);
}
