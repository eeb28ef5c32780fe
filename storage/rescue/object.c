/* object.c: see object.h.
 *
 * A manifest is usually inline, so it needs k indexes although the parts lie in files. If it is
 * lost, it is encoded again from the rows of the parts, for which one index is enough. The object's
 * data_id has the manifest's CRC, and shows whether the result is the same. */
#include "storage/rescue/object.h"

#include <errno.h>
#include <stdio.h>

#include "config/base/alloc.h"
#include "storage/object/get/manifest.h"
#include "storage/protocol/placement.h"
#include "storage/protocol/upload_key.h"

struct part_list {
  unsigned count;
  uint32_t order[PART_NUMBER_MAX];
  struct upload_part parts[PART_NUMBER_MAX];
};

struct parts_walk {
  rescue_version_cb cb;
  void *arg;
  bool found;
};

static int parts_walk_row(void *arg, const struct rescue_version *v) {
  struct parts_walk *w = arg;
  w->found = true;
  return w->cb(w->arg, v);
}

/* Walks the rows of one part of the version, or of all parts if `number` is 0. Their keys depend on
 * the number of partitions. The record of that may be damaged, so it tries each in turn. */
static int parts_walk(struct rescue_reader *r, const struct rescue_version *v, unsigned number,
                      rescue_version_cb cb, void *arg) {
  struct id128 space = space_uuid(&v->bucket, SPACE_PARTS);
  struct id128 upload = upload_of_data(&v->row.data_id);
  const struct id128 identity = bucket_identity(&v->bucket);
  uint8_t key[PART_KEY_LEN] = {0};
  if (number > PART_NUMBER_MAX) return 0;
  struct slice prefix = slice_of(key, number ? PART_KEY_LEN : PARTS_PREFIX_LEN);
  struct parts_walk w = {cb, arg};
  int err = 0;
  for (unsigned n = PARTITIONS_USUAL; err == 0 && !w.found && n <= PARTITIONS_MAX; n *= 2) {
    part_key(partition_of(&identity, v->key, n), &upload, number, key);
    err = rescue_versions_walk(r->drives, &space, prefix, parts_walk_row, &w);
  }
  return err;
}

/* A part's ETag is its MD5, its data_id and its note. Manifests leave out a note with a tail. */
static int part_list_add(void *arg, const struct rescue_version *v) {
  struct part_list *list = arg;
  struct upload_part part = {.size = v->row.size,
                             .compressed_len = v->row.compressed_len,
                             .data_id = instance_blob(&v->bucket, &v->row.data_id),
                             .op_id = v->row.op_id};
  struct slice etag = v->row.etag;
  const size_t note_at = 2 * MD5_LEN + ID128_HEX_LEN;
  struct id128 upload;
  unsigned partition;
  if (!v->newest || list->count == PART_NUMBER_MAX || etag.len < note_at ||
      etag.len - note_at >= sizeof part.note ||
      part_key_parse(v->key, &partition, &upload, &part.number) < 0)
    return 0;
  memcpy(part.md5, etag.data, sizeof part.md5 - 1);
  if (!row_attr_find(&v->row, PART_NOTE_TAIL_ATTR).data)
    memcpy(part.note, etag.data + note_at, etag.len - note_at);
  list->order[list->count] = list->count;
  list->parts[list->count++] = part;
  return 0;
}

static int manifest_from_rows(struct rescue_reader *r, const struct rescue_version *v,
                              struct byte_writer *manifest) {
  _cleanup_free_ struct part_list *list = xcalloc(1, sizeof *list);
  byte_writer_free(manifest);
  int err = parts_walk(r, v, 0, part_list_add, list);
  if (err != 0 || list->count == 0) return err;
  return manifest_encode(list->parts, list->order, list->count, &manifest->data, &manifest->len);
}

static int manifest_sink(void *arg, struct slice bytes) {
  struct byte_writer *w = arg;
  put_bytes(w, bytes);
  return w->failed ? -ENOMEM : 0;
}

static bool manifest_fits(const struct byte_writer *manifest, const struct rescue_version *v,
                          const struct object_key *key) {
  struct slice bytes = slice_of(manifest->data, manifest->len);
  if (bytes.len != v->row.manifest_len) return false;
  const struct id128 logical = instance_blob(&v->bucket, &v->row.data_id);
  struct id128 id = manifest_data_id(&logical, bytes), digest = manifest_digest(bytes);
  return id128_eq(&id, &logical) && (!key || !key->sealed || id128_eq(&digest, &key->manifest));
}

static int parts_find(struct rescue_reader *r, const struct rescue_version *v,
                      const struct object_key *key, struct upload_part **ret_parts,
                      unsigned *ret_count) {
  _cleanup_(byte_writer_free) struct byte_writer manifest = {.max = MANIFEST_BYTES_MAX};
  int err = rescue_blob_read(r, &v->bucket, &v->row, nullptr, 0, manifest_sink, &manifest);
  if (err < 0 && err != ERR_UNAVAILABLE) return err;
  if (!manifest_fits(&manifest, v, key)) err = manifest_from_rows(r, v, &manifest);
  if (err == 0 && !manifest_fits(&manifest, v, key)) err = ERR_CORRUPT;
  if (err == 0)
    err = manifest_decode(slice_of(manifest.data, manifest.len), v->row.size, ret_parts, ret_count);
  return err == ERR_CORRUPT ? rescue_lose(r, "the list of its parts cannot be rebuilt") : err;
}

/* The manifest says enough to read a part. The part's own row, if it survives, adds the digests. */
static int part_digests(void *arg, const struct rescue_version *v) {
  struct row *part = arg;
  if (id128_eq(&v->row.data_id, &part->data_id))
    memcpy(part->digests, v->row.digests, sizeof part->digests);
  return 0;
}

int rescue_object_read(struct rescue_reader *r, const struct rescue_version *v,
                       const struct object_key *key, rescue_sink sink, void *arg) {
  if (!v->row.manifest_len) return rescue_blob_read(r, &v->bucket, &v->row, key, 0, sink, arg);
  _cleanup_free_ struct upload_part *parts = nullptr;
  unsigned count = 0;
  int err = parts_find(r, v, key, &parts, &count);
  for (unsigned i = 0; i < count && err == 0; i++) {
    struct row part = {.kind = ROW_PUT,
                       .sealed = key && key->sealed,
                       .data_id = instance_blob(&v->bucket, &parts[i].data_id),
                       .profile = v->row.profile,
                       .size = parts[i].size,
                       .compressed_len = parts[i].compressed_len};
    err = parts_walk(r, v, parts[i].number, part_digests, &part);
    if (err == 0) err = rescue_blob_read(r, &v->bucket, &part, key, parts[i].number, sink, arg);
    size_t len = strlen(r->why);
    if (err == ERR_UNAVAILABLE)
      snprintf(r->why + len, sizeof r->why - len, " (in part %u)", parts[i].number);
  }
  return err;
}
