/* key.c: see key.h. */
#include "server/minio/drives/key.h"

#include <time.h>

#include "config/util/format.h"
#include "server/minio/drives/format/msgpack.h"
#include "server/minio/drives/format/vote.h"

#define FIRST_READ_BYTES 8192u
#define INLINE_HEAD_BYTES 64u /* enough for an id and the length of its data */
#define EMPTY_MD5 "d41d8cd98f00b204e9800998ecf8427e"

/* One drive's xl.meta. Only its start is in memory, because inline data can be large. */
struct meta_file {
  int fd;
  uint64_t size;
  uint8_t *start;
  size_t start_len;
  bool is_kept; /* The key will own `start`, which is the whole file. */
};

struct set_load {
  struct minio_volume *volume;
  struct minio_key *key;
  unsigned set, unknown;
  struct config_error *damage; /* names the last file that could not be read, or is empty */
  unsigned torn;
};

static struct minio_version *version_add(struct minio_key *key, struct minio_version v) {
  if (key->count == key->capacity) {
    key->capacity = 2 * key->capacity + 1;
    key->versions = alloc_checked(reallocarray(key->versions, key->capacity, sizeof v));
  }
  key->memory_bytes += 2 * sizeof v + v.facts.cap + v.part_checksums.cap +
                       v.part_count * sizeof *v.parts + v.shard_count * sizeof *v.shards;
  key->versions[key->count] = v;
  return &key->versions[key->count++];
}

/* Adds a version that stands for whatever the key may have. It replaces any other "null". */
static struct minio_version *placeholder_add(struct minio_key *key) {
  key->in_doubt = true;
  return version_add(key, (struct minio_version){"null", .time_ns = INT64_MAX});
}

/* ---- one drive ---- */

static int start_read(struct meta_file *f, size_t len) {
  if (len > MINIO_META_BYTES_MAX) return ERR_TOO_LARGE;
  if (len <= f->start_len) return 0;
  f->start = alloc_checked(realloc(f->start, len));
  f->start_len = len;
  return minio_drive_read(f->fd, f->start, len, 0);
}

/* The inline data is the byte 1 and a map from ids to shards. Damage shows when a shard is read. */
static void inline_locate(const struct meta_file *f, uint64_t at,
                          const struct minio_records *list) {
  for (size_t i = 0; at < f->size && i < MINIO_VERSIONS_MAX; i++) {
    uint8_t buffer[INLINE_HEAD_BYTES];
    struct id128 id;
    const size_t len = MIN(sizeof buffer, f->size - at);
    const bool is_read = at + len <= f->start_len;
    if (!is_read && minio_drive_read(f->fd, buffer, len, at) < 0) return;
    struct byte_reader in = byte_reader_of(slice_of(is_read ? f->start + at : buffer, len));
    if (i == 0 && (get_u8(&in) != 1 || msgpack_map(&in) == 0)) return;
    struct minio_record *r =
        minio_id_parse(msgpack_bytes(&in), &id) ? minio_records_find(list, &id) : nullptr;
    const size_t shard_len = msgpack_bytes_len(&in);
    if (in.failed) return;
    at += len - byte_reader_left(&in);
    if (shard_len > f->size - at) return;
    if (r && shard_len) r->shard.inline_offset = at;
    if (r && f->is_kept) r->shard.inline_bytes = slice_of(f->start + at, shard_len);
    at += shard_len;
  }
}

/* Returns NULL, or why the drive cannot tell. The records borrow from f->start. */
static const char *records_read(const struct minio_drive *d, const char *dir, bool may_keep,
                                struct meta_file *f, struct minio_records *list) {
  char path[PATH_MAX];
  struct stat st;
  size_t end = 0;
  _cleanup_(minio_drive_closep) int fd =
      minio_drive_open_file(d, minio_path(path, "%s/xl.meta", dir), &st);
  if (fd == -ENOENT && fstatat(d->fd, minio_path(path, "%s/xl.json", dir), &st, 0) == 0 &&
      S_ISREG(st.st_mode)) {
    *list = (struct minio_records){xcalloc(1, sizeof *list->items), 1};
    list->items->type = MINIO_LEGACY;
  }
  if (fd < 0) return fd == -ENOENT ? nullptr : minio_drive_error(fd);
  *f = (struct meta_file){fd, (uint64_t)st.st_size,
                          .is_kept = may_keep && st.st_size <= FIRST_READ_BYTES};
  int err = start_read(f, MIN(f->size, FIRST_READ_BYTES));
  if (err == 0) err = start_read(f, xl_meta_len(slice_of(f->start, f->start_len), f->size));
  if (err < 0) return minio_drive_error(err);
  const char *problem = xl_meta_parse(slice_of(f->start, f->start_len), list, &end);
  if (!problem) inline_locate(f, end, list);
  return problem;
}

/* ---- one set ---- */

static int dir_add(void *names, const char *name, int type) {
  if (type != DT_REG) json_object_set_new_nocheck(names, name, json_true());
  return 0;
}

/* MinIO deletes a version's data directory before its record. The key's directory has just been
 * searched for xl.meta, so listing it costs no seek. */
static void shards_find(const struct minio_drive *d, const char *dir, struct minio_records *list) {
  json_auto_t *names = nullptr;
  char name[MINIO_ID_BYTES];
  for (struct minio_record *r = list->items; r && r < list->items + list->count; r++) {
    if (r->shard.inline_offset || !minio_record_has_shards(r)) continue;
    if (!names && minio_drive_list(d, dir, dir_add, names = json_object()) < 0) return;
    minio_id_format(&r->shard.data_dir, name);
    r->shard.is_gone = !json_object_get(names, name);
  }
}

/* A setting or a user that passed for absent could take a protection with it. */
static bool is_setting(const struct minio_key *key) {
  return slice_starts_with(slice_str(key->path), SLICE_LIT(MINIO_SYSTEM "/"));
}

static void remnant_note(struct set_load *l, const struct minio_vote *vote) {
  const bool lacks_shards = vote->shard_count < vote->agreeing;
  char id[MINIO_ID_BYTES];
  l->key->in_doubt = true;
  minio_id_format(&vote->record->id, id);
  minio_notice(l->volume, MINIO_NOTICE_REMNANT,
               "only %u of %u drives have %sversion %s of %s, so MinIO would not serve it; the "
               "others have lost it, or it is left over from a deletion or a failed write",
               vote->shard_count, l->volume->sets[l->set].width, lacks_shards ? "the data of " : "",
               id, l->key->path);
}

static void missed_lock_note(struct set_load *l, const char *id, const char *lock,
                             const char *date) {
  minio_notice(
      l->volume, MINIO_NOTICE_LOCK,
      "the %s%s of version %s of %s is left out when that version is copied: MinIO may have "
      "acknowledged it, but goes by the first drive, which lacks it. If it should apply, "
      "set it again in MinIO, or make sure that kofn has it",
      lock, date, id, l->key->path);
}

static void dispute_note(struct set_load *l, const struct minio_vote *vote,
                         struct minio_version *v) {
  const struct minio_protection *retention = &vote->missed_retention;
  if (vote->first_is_outvoted)
    minio_notice(l->volume, MINIO_NOTICE_OUTVOTED,
                 "version %s of %s gets the lock and the tags that most drives have. MinIO shows a "
                 "weaker lock, because it goes by the first drive",
                 v->id, l->key->path);
  if (vote->missed_hold.until_ms) {
    v->missed_locks |= FACTS_HOLD;
    missed_lock_note(l, v->id, "legal hold", "");
  }
  if (retention->until_ms > (uint64_t)time(nullptr) * 1000) {
    v->missed_locks |= FACTS_RETENTION;
    missed_lock_note(
        l, v->id,
        retention->is_compliance ? "COMPLIANCE retention until " : "GOVERNANCE retention until ",
        time_iso_ms(retention->until_ms).text);
  }
  if (v->missed_locks || !vote->metadata_is_disputed) return;
  l->key->in_doubt |= vote->lock_is_disputed;
  minio_notice(l->volume, vote->lock_is_disputed ? MINIO_NOTICE_REMNANT : MINIO_NOTICE_DAMAGE,
               "the drives disagree on the %s of version %s of %s; as in MinIO, the first drive "
               "that has the version decides",
               vote->lock_is_disputed ? "lock" : "tags or metadata", v->id, l->key->path);
}

static void vote_take(void *arg, const struct minio_vote *vote) {
  struct set_load *l = arg;
  const unsigned width = l->volume->sets[l->set].width;
  if (vote->verdict != MINIO_AGREED && l->volume->flags & MINIO_PARTLY_REMOVED) return;
  if (vote->verdict == MINIO_REMNANT) {
    remnant_note(l, vote);
    return;
  }
  struct minio_version v = minio_version_of(vote->record, l->key->path, &l->volume->secrets);
  if (v.checksum_is_unreadable)
    minio_notice(l->volume, MINIO_NOTICE_DAMAGE,
                 "the checksum of version %s of %s is unreadable, and is left out", v.id,
                 l->key->path);
  if (v.stays_compressed)
    minio_notice(l->volume, MINIO_NOTICE_DAMAGE,
                 "MinIO has forgotten that it compressed version %s of %s; like MinIO, kofn serves "
                 "the compressed bytes, which any decoder of S2 restores",
                 v.id, l->key->path);
  if (vote->verdict == MINIO_AGREED) dispute_note(l, vote, &v);
  v.set = l->set;
  v.shard_count = vote->shard_count;
  v.shards = xmemdup(vote->shards, vote->shard_count * sizeof *v.shards);
  for (unsigned i = 0; i < v.shard_count; i++) v.misnumbered |= v.shards[i].misnumbered;
  if (vote->verdict == MINIO_UNDECIDED)
    minio_version_reject(
        &v, MINIO_DAMAGED, "only %u of %u drives agree on it, with %u missing or unreadable%s%s",
        vote->agreeing, width, l->unknown, l->damage->text[0] ? "; " : "", l->damage->text);
  version_add(l->key, v);
}

/* MinIO ignores a torn xl.meta, so its drive counts as one that does not have the key. */
static void problem_count(struct set_load *l, const struct minio_drive *d, const char *problem) {
  const bool is_torn = strcmp(problem, MINIO_TORN) == 0 && !is_setting(l->key) &&
                       !(l->volume->flags & MINIO_TORN_IS_DAMAGE);
  minio_fail(l->damage, 0, "%s/%s/xl.meta: %s", d->path, l->key->dir, problem);
  minio_notice(l->volume, MINIO_NOTICE_DAMAGE, "%s", l->damage->text);
  l->torn += is_torn;
  l->unknown += !is_torn;
}

/* Adds the versions that the drives' records amount to. */
static void set_judge(struct set_load *l, struct minio_records lists[]) {
  const struct minio_set *set = &l->volume->sets[l->set];
  struct minio_key *key = l->key;
  const size_t count_before = key->count;
  unsigned holders = 0;
  for (unsigned i = 0; i < set->width; i++) {
    shards_find(&set->drives[i], key->dir, &lists[i]);
    holders += lists[i].count > 0;
  }
  minio_vote(lists, set->width, l->unknown, vote_take, l);
  key->in_doubt |= l->unknown > set->width / 2;
  if (key->count > count_before) return;
  if (l->damage->text[0] && 2 * l->unknown >= set->width) {
    minio_version_reject(placeholder_add(key), MINIO_DAMAGED, "%s", l->damage->text);
  } else if (is_setting(key) && holders && 2 * (holders + l->unknown) >= set->width &&
             !(l->volume->flags & MINIO_PARTLY_REMOVED)) {
    minio_version_reject(placeholder_add(key), MINIO_DAMAGED, "too few drives agree on it");
  } else if (l->torn) {
    key->in_doubt = true;
    minio_notice(l->volume, MINIO_NOTICE_REMNANT,
                 "the xl.meta of %s is empty or truncated on %u of %u drives, so MinIO would not "
                 "serve that key",
                 key->path, l->torn, set->width);
  }
}

static void set_load(struct minio_volume *v, unsigned number, struct minio_key *key) {
  const struct minio_set *set = &v->sets[number];
  struct minio_records lists[MINIO_SHARDS_MAX] = {{0}};
  struct meta_file files[MINIO_SHARDS_MAX] = {{0}};
  struct config_error damage = {""};
  struct set_load l = {v, key, number, set->missing, &damage};
  for (unsigned i = 0; i < set->width; i++) {
    const struct minio_drive *d = &set->drives[i];
    const char *problem =
        d->path ? records_read(d, key->dir, !key->small_files[i], &files[i], &lists[i]) : nullptr;
    if (!problem) continue;
    minio_records_free(&lists[i]);
    problem_count(&l, d, problem);
  }
  set_judge(&l, lists);
  for (unsigned i = 0; i < set->width; i++) {
    minio_records_free(&lists[i]);
    if (files[i].is_kept) {
      key->small_files[i] = TAKE(files[i].start);
      key->memory_bytes += files[i].start_len;
    }
    free(files[i].start);
  }
}

json_t *minio_key_data_dirs(const struct minio_volume *v, const char *dir, const bool *sets) {
  json_t *names = json_object();
  for (const struct minio_set *s = v->sets; s < v->sets + v->set_count; s++)
    for (unsigned i = 0; sets[s - v->sets] && i < s->width; i++) {
      _cleanup_(minio_records_free) struct minio_records list = {0};
      struct meta_file file = {0};
      char name[MINIO_ID_BYTES];
      if (s->drives[i].path) records_read(&s->drives[i], dir, false, &file, &list);
      for (size_t n = 0; n < list.count; n++) {
        minio_id_format(&list.items[n].shard.data_dir, name);
        json_object_set_new(names, name, json_true());
      }
      free(file.start);
    }
  return names;
}

/* ---- FS mode ---- */

static uint64_t modified_ns(const struct stat *st) {
  return (uint64_t)MAX(st->st_mtim.tv_sec, 0) * 1000000000 + (uint64_t)st->st_mtim.tv_nsec;
}

static int entry_found(void *arg, const char *name, int type) {
  return -ENOTEMPTY;
}

/* Only an empty directory is an object. */
static void fs_folder_load(struct minio_volume *v, struct minio_key *key) {
  const struct minio_drive *d = v->sets->drives;
  struct minio_attr etag = {SLICE_LIT("etag"), SLICE_LIT(EMPTY_MD5)};
  struct stat st;
  if (v->flags & MINIO_PARTLY_REMOVED) return; /* The removal may have emptied it. */
  const int err = minio_drive_list(d, key->dir, entry_found, nullptr);
  key->in_doubt = err != 0 && err != -ENOENT && err != -ENOTEMPTY;
  if (err < 0 || fstatat(d->fd, key->dir, &st, 0) < 0) return;
  const struct minio_record r = {MINIO_OBJECT, .time_ns = modified_ns(&st), .attrs = &etag,
                                 .attr_count = 1};
  version_add(key, minio_version_of(&r, key->path, &v->secrets));
}

static void fs_file_load(struct minio_volume *v, struct minio_key *key) {
  const struct minio_drive *d = v->sets->drives;
  json_auto_t *doc = nullptr;
  char path[PATH_MAX];
  struct stat st;
  _cleanup_(minio_drive_closep) int fd =
      minio_drive_open_file(d, minio_path(path, "%s", key->dir), &st);
  if (fd == -ENOENT) return;
  _cleanup_(minio_record_free) struct minio_record r = {MINIO_OBJECT, .time_ns = modified_ns(&st),
                                                        .stored_size = (uint64_t)st.st_size};
  const int err =
      fd < 0 ? fd
             : minio_drive_read_json(
                   d, minio_path(path, MINIO_SYSTEM "/buckets/%s/fs.json", key->dir), &doc);
  const char *problem =
      err < 0 && err != -ENOENT ? minio_drive_error(err) : fs_json_parse(doc, key->path, &r);
  if (problem)
    minio_version_reject(placeholder_add(key), MINIO_DAMAGED, "%s/%s: %s", d->path, path, problem);
  else
    version_add(key, minio_version_of(&r, key->path, &v->secrets));
}

/* ---- all pools ---- */

static int newest_first(const void *a, const void *b) {
  const struct minio_version *x = a, *y = b;
  if (x->time_ns != y->time_ns) return x->time_ns < y->time_ns ? 1 : -1;
  if (x->state != y->state) return (int)x->state - (int)y->state;
  return x->set != y->set ? (int)x->set - (int)y->set : (int)x->position - (int)y->position;
}

static int by_id(const void *a, const void *b) {
  const int order =
      strcmp(((const struct minio_version *)a)->id, ((const struct minio_version *)b)->id);
  return order ? order : newest_first(a, b);
}

/* A version is in two pools while one of them is being drained. */
static void versions_merge(struct minio_key *key) {
  size_t kept = 1;
  qsort(key->versions, key->count, sizeof *key->versions, by_id);
  for (size_t i = 1; i < key->count; i++) {
    if (strcmp(key->versions[i].id, key->versions[kept - 1].id) == 0)
      minio_version_free(&key->versions[i]);
    else
      key->versions[kept++] = key->versions[i];
  }
  key->count = kept;
  qsort(key->versions, key->count, sizeof *key->versions, newest_first);
}

/* The target of a copy may have keys that would name another file here, even outside the drive. */
static bool path_is_clean(const char *path) {
  for (const char *at = path; *at; at += *at == '/') {
    const size_t len = strcspn(at, "/");
    if (len <= 2 && strspn(at, ".") == len) return false;
    at += len;
  }
  return true;
}

struct minio_key *minio_key_load(struct minio_volume *v, const char *path, const bool *sets) {
  struct minio_key *key = xcalloc(1, sizeof *key);
  const size_t len = strlen(path);
  const bool is_folder = len && path[len - 1] == '/';
  *key = (struct minio_key){1, xmemdup(path, len), xcalloc(len + sizeof MINIO_DIR_SUFFIX, 1),
                            .memory_bytes = sizeof *key + 2 * len};
  if (!strchr(path, '/') || !path_is_clean(path)) return key;
  key->name = slice_str(strchr(key->path, '/') + 1);
  memcpy(key->dir, path, len + 1);
  if (v->fs_mode) {
    (is_folder ? fs_folder_load : fs_file_load)(v, key);
    return key;
  }
  if (is_folder) memcpy(key->dir + len - 1, MINIO_DIR_SUFFIX, sizeof MINIO_DIR_SUFFIX);
  for (unsigned set = 0; set < v->set_count; set++)
    if (!sets || sets[set]) set_load(v, set, key);
  if (key->count > 1) versions_merge(key);
  return key;
}

struct minio_version *minio_key_version(const struct minio_key *key, struct slice id) {
  if (id.len == 0 || id.len >= MINIO_ID_BYTES) return nullptr;
  for (size_t i = 0; i < key->count; i++)
    if (key->versions[i].id[0] == (char)id.data[0] && slice_eq(slice_str(key->versions[i].id), id))
      return &key->versions[i];
  return nullptr;
}

struct copy_candidate minio_candidate(const struct minio_key *key, const struct minio_version *v) {
  return (struct copy_candidate){key->name, slice_str(v->id), v->time_ns / 1000000, v->marker,
                                 .etag = minio_version_etag(v)};
}

void minio_key_unref(struct minio_key *key) {
  if (!key || --key->refs > 0) return;
  for (size_t i = 0; i < key->count; i++) minio_version_free(&key->versions[i]);
  for (size_t i = 0; i < ARRAY_LEN(key->small_files); i++) free(key->small_files[i]);
  free(key->versions);
  free(key->path);
  free(key->dir);
  free(key);
}
