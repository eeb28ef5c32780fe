/* shard_files.c: see shard_files.h. */
#include "server/minio/drives/shard_files.h"

#include "codec/minio/highway.h"

static uint64_t shard_bytes(const struct minio_version *v, const struct minio_part *part) {
  const uint64_t rest = part->stored_size % v->block_size;
  return part->stored_size / v->block_size * (HIGHWAY_LEN + DIV_UP(v->block_size, v->k)) +
         (rest ? HIGHWAY_LEN + DIV_UP(rest, v->k) : 0);
}

static bool shard_is_whole(const struct minio_drive *d, const struct minio_key *key,
                           const struct minio_version *v, const struct minio_shard *shard,
                           const struct minio_part *part, struct config_error *e) {
  char path[PATH_MAX], data_dir[MINIO_ID_BYTES];
  struct stat st;
  if (part->stored_size == 0 || (shard->inline_offset && v->part_count == 1)) return true;
  minio_id_format(&shard->data_dir, data_dir);
  minio_path(path, "%s/%s/part.%u", key->dir, data_dir, part->number);
  const int err = fstatat(d->fd, path, &st, 0) < 0              ? -errno
                  : (uint64_t)st.st_size < shard_bytes(v, part) ? ERR_BODY_SHORT
                                                                : 0;
  if (err < 0)
    minio_fail(e, err, "too few shards are intact; %s/%s: %s", d->path, path,
               minio_drive_error(err));
  return err == 0;
}

/* It looks at the data shards first, which are those that the copy will read. */
static unsigned part_count_shards(const struct minio_set *set, const struct minio_key *key,
                                  const struct minio_version *v, const struct minio_part *part,
                                  unsigned wanted, struct config_error *e) {
  unsigned found = 0;
  for (unsigned index = 0; index < set->width && found < wanted; index++) {
    bool is_whole = false;
    for (const struct minio_shard *s = v->shards; !is_whole && s < v->shards + v->shard_count; s++)
      is_whole = s->index == index && shard_is_whole(&set->drives[s->drive], key, v, s, part, e);
    found += is_whole;
  }
  return found;
}

unsigned minio_shard_files_count(const struct minio_volume *volume, const struct minio_key *key,
                                 const struct minio_version *v, unsigned wanted,
                                 struct config_error *e) {
  unsigned found = wanted;
  minio_fail(e, 0, "it has too few different shards");
  for (unsigned i = 0; !volume->fs_mode && v->size && i < v->part_count; i++)
    found = part_count_shards(&volume->sets[v->set], key, v, &v->parts[i], found, e);
  return found;
}
