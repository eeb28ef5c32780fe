/* content.c: see content.h. */
#include "server/minio/drives/content.h"

#include "codec/minio/highway.h"
#include "codec/minio/s2.h"
#include "config/base/invariant.h"

#define FILE_BLOCK_BYTES (512u << 10) /* in FS mode */
#define WINDOW_BYTES (8u << 20)       /* of a part, which a hard disk reads after one seek */
#define SHARD_WINDOW_BYTES_MIN (1u << 20)

typedef int stage_fn(struct minio_content *c, uint64_t offset, struct slice *ret_bytes);

static bool stage_has(const struct minio_stage *s, uint64_t offset) {
  return offset >= s->offset && offset - s->offset < s->bytes.len;
}

static struct slice stage_from(const struct minio_stage *s, uint64_t offset) {
  INVARIANT(stage_has(s, offset));
  return slice_of(s->bytes.data + (offset - s->offset), s->bytes.len - (offset - s->offset));
}

static uint8_t *buffer_resize(struct byte_writer *w, size_t len) {
  w->len = 0;
  w->max = MAX(w->max, len);
  return alloc_checked(put_space(w, len));
}

static int part_fail(const struct minio_content *c, const char *problem) {
  return minio_fail(c->error, ERR_CORRUPT, "part %u of %s %s", c->part->number, c->key->path,
                    problem);
}

/* Gives exactly `len` bytes of a stage, and copies them only if they are not in one piece. */
static int stage_gather(struct minio_content *c, stage_fn *stage, uint64_t offset, size_t len,
                        struct byte_writer *buffer, struct slice *ret_bytes) {
  *ret_bytes = SLICE_LIT("");
  for (size_t done = 0; done < len;) {
    struct slice piece = SLICE_LIT("");
    const int err = stage(c, offset + done, &piece);
    if (err < 0) return err;
    piece.len = MIN(piece.len, len - done);
    if (done == 0)
      *ret_bytes = piece.len == len ? piece : slice_of(buffer_resize(buffer, len), len);
    if (piece.len < len) memcpy(buffer->data + done, piece.data, piece.len);
    done += piece.len;
  }
  return 0;
}

/* ---- shards ---- */

/* A shard is a series of rows, hash | piece, one for each block. */
static uint64_t row_bytes(const struct minio_version *v, uint64_t block_len) {
  return HIGHWAY_LEN + DIV_UP(block_len, v->k);
}

static const struct minio_drive *shard_drive(const struct minio_content *c, unsigned i) {
  return &c->volume->sets[c->version->set].drives[c->version->shards[i].drive];
}

static const char *shard_path(const struct minio_content *c, unsigned i, char out[PATH_MAX]) {
  char data_dir[MINIO_ID_BYTES];
  if (c->files[i].is_inline) return minio_path(out, "%s/xl.meta", c->key->dir);
  minio_id_format(&c->version->shards[i].data_dir, data_dir);
  return minio_path(out, "%s/%s/part.%u", c->key->dir, data_dir, c->part->number);
}

static void shard_open(struct minio_content *c, unsigned i) {
  const struct minio_shard *shard = &c->version->shards[i];
  const bool has_inline = shard->inline_offset && c->version->part_count == 1;
  struct minio_shard_file *f = &c->files[i];
  char path[PATH_MAX];
  *f = (struct minio_shard_file){.tried = true, .fd = -ENOENT};
  if (!has_inline || !shard->prefers_inline)
    f->fd = minio_drive_open(shard_drive(c, i), shard_path(c, i, path), 0);
  f->is_inline = has_inline && f->fd == -ENOENT;
  if (f->is_inline && !shard->inline_bytes.len)
    f->fd = minio_drive_open(shard_drive(c, i), shard_path(c, i, path), 0);
}

static int shard_read(struct minio_content *c, unsigned i, void *out, size_t len, uint64_t offset) {
  const struct minio_shard *shard = &c->version->shards[i];
  const struct minio_shard_file *f = &c->files[i];
  if (!f->tried) shard_open(c, i);
  if (f->fd >= 0)
    return minio_drive_read(f->fd, out, len, offset + (f->is_inline ? shard->inline_offset : 0));
  if (!f->is_inline || !shard->inline_bytes.len) return f->fd;
  if (offset + len > shard->inline_bytes.len) return ERR_BODY_SHORT;
  memcpy(out, shard->inline_bytes.data + offset, len);
  return 0;
}

/* Reads one drive's piece of the current block. */
static int piece_read(struct minio_content *c, unsigned i, uint8_t *out, size_t len) {
  const struct minio_version *v = c->version;
  uint8_t stated[HIGHWAY_LEN], actual[HIGHWAY_LEN];
  const uint64_t offset = c->block.offset / v->block_size * row_bytes(v, v->block_size);
  int err = shard_read(c, i, stated, sizeof stated, offset);
  if (err == 0) err = shard_read(c, i, out, len, offset + sizeof stated);
  if (err < 0) return err;
  highway_hash(slice_of(out, len), actual);
  return memcmp(stated, actual, sizeof actual) == 0 ? 0 : ERR_CORRUPT;
}

static bool piece_find(struct minio_content *c, unsigned index, uint8_t *out, size_t len) {
  char path[PATH_MAX];
  for (unsigned i = 0; i < c->version->shard_count; i++) {
    if (c->version->shards[i].index != index) continue;
    const int err = piece_read(c, i, out, len);
    if (err == 0) return true;
    const char *drive = shard_drive(c, i)->path;
    minio_notice(c->volume, MINIO_NOTICE_DAMAGE, "%s/%s: %s", drive, shard_path(c, i, path),
                 minio_drive_error(err));
    minio_fail(c->error, err, "too few shards are intact; %s/%s: %s", drive, path,
               minio_drive_error(err));
  }
  return false;
}

/* ---- blocks ---- */

/* The pieces of the current block, by the index of their shard. */
struct pieces {
  size_t len;
  unsigned count;
  uint32_t present;
  uint8_t *bytes[MINIO_SHARDS_MAX];
};

/* Reads until `count` pieces are intact, or none is left. No code has more parity than data. */
static void pieces_read(struct minio_content *c, struct pieces *p, unsigned count) {
  const unsigned k = c->version->k, parity_max = MIN(k, MINIO_SHARDS_MAX - k);
  for (unsigned i = 0; i < k + parity_max && p->count < count; i++) {
    p->bytes[i] = i == 0   ? buffer_resize(&c->block.bytes, k * p->len)
                  : i == k ? buffer_resize(&c->block.input, parity_max * p->len)
                           : p->bytes[i - 1] + p->len;
    const bool found = piece_find(c, i, p->bytes[i], p->len);
    p->present |= (uint32_t)found << i;
    p->count += found;
  }
}

/* Drops the pieces that contradict the others. Returns false if it cannot tell which those are. */
static bool pieces_reconcile(struct minio_content *c, struct pieces *p) {
  const struct minio_version *v = c->version;
  char path[PATH_MAX];
  if (minio_erasure_agree(v->k, p->present, p->bytes, p->len)) return true;
  const uint32_t outliers = minio_erasure_outliers(v->k, p->present, p->bytes, p->len);
  p->present &= ~outliers;
  for (unsigned i = 0; i < v->shard_count; i++)
    if (v->shards[i].index < MINIO_SHARDS_MAX && outliers >> v->shards[i].index & 1)
      minio_notice(c->volume, MINIO_NOTICE_DAMAGE, "%s/%s: it contradicts the other shards",
                   shard_drive(c, i)->path, shard_path(c, i, path));
  return outliers != 0;
}

/* Deals with a block whose parity is too little to confirm it, or disagrees. */
static int block_unconfirmed(struct minio_content *c, bool is_contradicted) {
  const struct minio_version *v = c->version;
  const bool has_proof = minio_version_proves_itself(v);
  c->unproven |= c->doubts_etag ? !minio_version_proves_itself_without_etag(v) : !has_proof;
  if (is_contradicted && !has_proof) return part_fail(c, "does not agree with its parity");
  if (is_contradicted)
    minio_notice(c->volume, MINIO_NOTICE_DAMAGE, "part %u of %s does not agree with its parity",
                 c->part->number, c->key->path);
  else if (!has_proof)
    minio_notice(c->volume, MINIO_NOTICE_UNPROVEN,
                 "the bytes of version %s of %s are not verified: it has no ETag or checksum that "
                 "can be checked, and too little parity to confirm them",
                 v->id, c->key->path);
  return 0;
}

/* Returns how many intact pieces a block asks for. */
static unsigned pieces_wanted(const struct minio_content *c) {
  const unsigned k = c->version->k;
  const bool wants_parity = c->volume->flags & MINIO_HASH_ALL_SHARDS ||
                            (k > 1 && (c->doubts_etag || !minio_version_proves_itself(c->version)));
  return wants_parity ? MINIO_SHARDS_MAX : k;
}

/* Asks for the window that begins with the block at `offset`, on all drives at once. */
static void shards_prefetch(struct minio_content *c, uint64_t offset) {
  const struct minio_version *v = c->version;
  if (offset < c->prefetched) return;
  const uint64_t row_len = row_bytes(v, v->block_size);
  const uint64_t window = MAX(WINDOW_BYTES, (uint64_t)v->k * SHARD_WINDOW_BYTES_MIN);
  const uint64_t blocks = DIV_UP(MIN(window, c->part->stored_size - offset), v->block_size);
  c->prefetched = offset + blocks * v->block_size;
  for (unsigned i = 0; i < v->shard_count; i++) {
    const struct minio_shard_file *f = &c->files[i];
    if (v->shards[i].index >= pieces_wanted(c)) continue;
    if (!f->tried) shard_open(c, i);
    if (f->fd >= 0 && !f->is_inline)
      minio_drive_prefetch(f->fd, offset / v->block_size * row_len, blocks * row_len);
  }
}

static int block_decode(struct minio_content *c, size_t len) {
  const unsigned k = c->version->k;
  struct pieces p = {DIV_UP(len, k)};
  c->error->text[0] = 0;
  shards_prefetch(c, c->block.offset);
  pieces_read(c, &p, pieces_wanted(c));
  if (p.count < k)
    return c->error->text[0] ? ERR_CORRUPT : part_fail(c, "has too few different shards");
  const bool is_contradicted = p.count > k && !pieces_reconcile(c, &p);
  const bool is_confirmed = !is_contradicted && minio_erasure_shows_order(k, p.present);
  const int err = is_confirmed ? 0 : block_unconfirmed(c, is_contradicted);
  if (err < 0) return err;
  minio_erasure_rebuild(k, minio_erasure_first(k, p.present), p.bytes, p.len);
  c->block.bytes.len = len;
  return 0;
}

static int block_read_file(struct minio_content *c, size_t len) {
  const struct minio_drive *d = c->volume->sets->drives;
  struct minio_shard_file *f = c->files;
  if (!f->tried)
    *f = (struct minio_shard_file){.tried = true, .fd = minio_drive_open(d, c->key->dir, 0)};
  const int err = f->fd < 0 ? f->fd
                            : minio_drive_read(f->fd, buffer_resize(&c->block.bytes, len), len,
                                               c->part_stored_offset + c->block.offset);
  return err < 0 ? minio_fail(c->error, ERR_CORRUPT, "%s/%s: %s", d->path, c->key->dir,
                              minio_drive_error(err))
                 : 0;
}

/* ---- the stages ---- */

static int stored_at(struct minio_content *c, uint64_t offset, struct slice *ret_bytes) {
  const size_t block_size = c->volume->fs_mode ? FILE_BLOCK_BYTES : c->version->block_size;
  if (offset >= c->part->stored_size) return part_fail(c, "ends early");
  if (!stage_has(&c->block, offset)) {
    c->block.offset = offset - offset % block_size;
    const size_t len = MIN(block_size, c->part->stored_size - c->block.offset);
    const int err = c->volume->fs_mode ? block_read_file(c, len) : block_decode(c, len);
    if (err < 0) return err;
  }
  *ret_bytes = stage_from(&c->block, offset);
  return 0;
}

static int decrypted_at(struct minio_content *c, uint64_t offset, struct slice *ret_bytes) {
  struct minio_stage *s = &c->package;
  if (!c->version->encrypted) return stored_at(c, offset, ret_bytes);
  if (!stage_has(s, offset)) {
    const uint64_t number = offset / DARE_PAYLOAD_BYTES, start = number * DARE_PACKAGE_BYTES;
    const uint64_t left = c->part->stored_size - MIN(start, c->part->stored_size);
    struct slice package;
    if (left <= offset % DARE_PAYLOAD_BYTES + DARE_OVERHEAD_BYTES)
      return part_fail(c, "ends early");
    const int err =
        stage_gather(c, stored_at, start, MIN(left, DARE_PACKAGE_BYTES), &s->input, &package);
    if (err < 0) return err;
    s->offset = number * DARE_PAYLOAD_BYTES;
    s->bytes.len = 0;
    s->bytes.max = DARE_PAYLOAD_BYTES;
    if (!dare_open(c->part_key, package, (uint32_t)number, left == package.len, &s->bytes))
      return part_fail(c, "cannot be decrypted");
  }
  *ret_bytes = stage_from(s, offset);
  return 0;
}

static int frame_next(struct minio_content *c) {
  struct minio_stage *s = &c->frame;
  struct slice bytes;
  s->offset += s->bytes.len;
  c->seek = (struct minio_seek_point){c->part->number, s->offset, c->next_frame_offset};
  int err = stage_gather(c, decrypted_at, c->next_frame_offset, S2_HEADER_LEN, &s->input, &bytes);
  if (err < 0) return err;
  struct byte_reader header = byte_reader_of(bytes);
  const uint8_t type = get_u8(&header);
  err = stage_gather(c, decrypted_at, c->next_frame_offset + S2_HEADER_LEN, get_le(&header, 3),
                     &s->input, &bytes);
  if (err < 0) return err;
  c->next_frame_offset += S2_HEADER_LEN + bytes.len;
  if (!s2_frame_decode(type, bytes, &s->bytes)) return part_fail(c, "cannot be decompressed");
  return s->offset + s->bytes.len > c->part->size ? part_fail(c, "is longer than its size") : 0;
}

static int decompressed_at(struct minio_content *c, uint64_t offset, struct slice *ret_bytes) {
  if (!c->version->compressed) return decrypted_at(c, offset, ret_bytes);
  if (c->frame.bytes.len == 0 || offset < c->frame.offset) {
    if (c->seek.part != c->part->number || c->seek.offset > offset)
      c->seek = (struct minio_seek_point){0};
    c->frame.bytes.len = 0;
    c->frame.offset = c->seek.offset;
    c->next_frame_offset = c->seek.compressed_offset;
  }
  while (!stage_has(&c->frame, offset)) {
    const int err = frame_next(c);
    if (err < 0) return err;
  }
  *ret_bytes = stage_from(&c->frame, offset);
  return 0;
}

/* ---- parts ---- */

static void part_close(struct minio_content *c) {
  for (struct minio_shard_file *f = c->files; f < c->files + ARRAY_LEN(c->files); f++) {
    if (f->tried) minio_drive_closep(&f->fd);
    f->tried = false;
  }
  c->block.bytes.len = c->package.bytes.len = c->frame.bytes.len = 0;
  c->part_offset = c->part_stored_offset = c->prefetched = 0;
  explicit_bzero(c->part_key, sizeof c->part_key);
}

static void part_open(struct minio_content *c, uint64_t offset) {
  const struct minio_version *v = c->version;
  part_close(c);
  for (c->part = v->parts; offset >= c->part_offset + c->part->size; c->part++) {
    c->part_offset += c->part->size;
    c->part_stored_offset += c->part->stored_size;
  }
  const uint8_t number[4] = {(uint8_t)c->part->number, (uint8_t)(c->part->number >> 8)};
  memcpy(c->part_key, v->key, sizeof v->key);
  if (v->has_part_keys)
    hmac_sha256(slice_of(v->key, sizeof v->key), slice_of(number, sizeof number), c->part_key);
}

int minio_content_at(struct minio_content *c, uint64_t offset, struct slice *ret_bytes) {
  INVARIANT(c->version->state == MINIO_READABLE);
  INVARIANT(offset < c->version->size);
  if (!c->part || offset < c->part_offset || offset - c->part_offset >= c->part->size)
    part_open(c, offset);
  return decompressed_at(c, offset - c->part_offset, ret_bytes);
}

void minio_content_prefetch(struct minio_content *c) {
  if (c->volume->fs_mode || c->version->size == 0) return;
  part_open(c, 0);
  shards_prefetch(c, 0);
}

int minio_content_read_all(struct minio_content *c, struct byte_writer *out) {
  for (out->max = c->version->size; out->len < c->version->size;) {
    struct slice bytes = {0};
    const int err = minio_content_at(c, out->len, &bytes);
    if (err < 0) return err;
    put_bytes(out, bytes);
    if (out->failed) return minio_fail(c->error, -ENOMEM, "out of memory");
  }
  return 0;
}

void minio_content_close(struct minio_content *c) {
  struct minio_stage *const stages[] = {&c->block, &c->package, &c->frame};
  part_close(c);
  for (size_t i = 0; i < ARRAY_LEN(stages); i++) {
    byte_writer_free(&stages[i]->bytes);
    byte_writer_free(&stages[i]->input);
  }
}

size_t minio_content_memory(const struct minio_version *v) {
  return 2 * MIN(v->size, MAX(v->block_size, FILE_BLOCK_BYTES)) +
         (v->compressed ? MIN(2 * v->size, S2_BLOCK_BYTES_MAX) : 0);
}

/* ---- the sizes of the files ---- */

static uint64_t shard_bytes(const struct minio_version *v, const struct minio_part *part) {
  const uint64_t rest = part->stored_size % v->block_size;
  return part->stored_size / v->block_size * row_bytes(v, v->block_size) +
         (rest ? row_bytes(v, rest) : 0);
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
