/* record.c: see record.h. */
#include "server/minio/drives/format/record.h"

#include <strings.h>

#include "codec/sum/checksum.h"
#include "config/base/alloc.h"
#include "config/base/hex.h"
#include "server/http/token.h"
#include "server/minio/drives/format/msgpack.h"

#define MAGIC_LEN 8
#define CHECKSUM_BYTES_MAX 9
#define MALFORMED "it is malformed, or exceeds a limit"
#define TOO_NEW "its format is newer than this release knows"

void minio_record_free(struct minio_record *r) {
  free(TAKE(r->parts));
  free(TAKE(r->attrs));
}

void minio_records_free(struct minio_records *list) {
  while (list->count) minio_record_free(&list->items[--list->count]);
  free(TAKE(list->items));
}

struct slice minio_attr(const struct minio_record *r, const char *name) {
  const size_t len = strlen(name);
  for (unsigned i = 0; i < r->attr_count; i++)
    if (r->attrs[i].name.len == len && http_slice_is(r->attrs[i].name, name))
      return r->attrs[i].value;
  return (struct slice){0};
}

struct minio_shard minio_record_shard(const struct minio_record *r, unsigned drive) {
  struct minio_shard shard = r->shard;
  shard.drive = (uint8_t)drive;
  shard.index = (uint8_t)(r->distribution[drive] - 1);
  shard.misnumbered = r->type == MINIO_OBJECT && shard.index != r->shard.index;
  return shard;
}

bool minio_record_is_tiered(const struct minio_record *r) {
  return slice_eq(minio_attr(r, MINIO_INTERNAL "transition-status"), SLICE_LIT("complete"));
}

/* ---- ids ---- */

static const uint8_t uuid_places[16] = {0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34};

void minio_id_format(const struct id128 *id, char out[MINIO_ID_BYTES]) {
  memset(out, '-', MINIO_ID_BYTES - 1);
  out[MINIO_ID_BYTES - 1] = 0;
  for (size_t i = 0; i < sizeof id->bytes; i++)
    hex_byte(id->bytes[i], HEX_LOWER, out + uuid_places[i]);
  if (id128_is_zero(id)) memcpy(out, "null", sizeof "null");
}

bool minio_id_parse(struct slice text, struct id128 *ret_id) {
  *ret_id = (struct id128){{0}};
  if (text.len != MINIO_ID_BYTES - 1) return slice_eq(text, SLICE_LIT("null"));
  for (size_t i = 0; i < sizeof ret_id->bytes; i++)
    if (hex_decode(slice_of(text.data + uuid_places[i], 2), &ret_id->bytes[i], 1) < 0) return false;
  return true;
}

/* ---- a record of xl.meta ---- */

enum field {
  ID,
  TIME,
  SYSTEM,
  USER,
  DATA_DIR,
  CODE,
  HASH,
  K,
  M,
  BLOCK,
  INDEX,
  DISTRIBUTION,
  NUMBERS,
  STORED_SIZES,
  SIZES,
  SIZE,
  FIELDS
};
static const char *const field_names[FIELDS] = {
    "ID",  "MTime",   "MetaSys", "MetaUsr", "DDir",     "EcAlgo",    "CSumAlgo",   "EcM",
    "EcN", "EcBSize", "EcIndex", "EcDist",  "PartNums", "PartSizes", "PartASizes", "Size"};

static uint64_t int_within(struct byte_reader *r, uint64_t min, uint64_t max) {
  const uint64_t value = (uint64_t)msgpack_int(r);
  r->failed |= value < min || value > max;
  return r->failed ? min : value;
}

static struct id128 id_read(struct byte_reader *r) {
  if (msgpack_bytes_len(r) != sizeof(struct id128)) r->failed = true;
  return get_id(r);
}

static bool attrs_parse(struct byte_reader f[FIELDS], struct minio_record *r) {
  const size_t system = msgpack_map(&f[SYSTEM]), count = system + msgpack_map(&f[USER]);
  if (count > MINIO_ATTRS_MAX) return false;
  r->attrs = xcalloc(count, sizeof *r->attrs);
  for (; r->attr_count < count; r->attr_count++) {
    struct byte_reader *map = &f[r->attr_count < system ? SYSTEM : USER];
    r->attrs[r->attr_count].name = msgpack_bytes(map);
    r->attrs[r->attr_count].value = msgpack_bytes(map);
  }
  return true;
}

/* A size that the writer did not know is negative, and becomes 0 like a missing one. */
static uint64_t size_or_zero(int64_t size) {
  return (uint64_t)size <= MINIO_PART_BYTES_MAX ? (uint64_t)size : 0;
}

static bool parts_parse(struct byte_reader f[FIELDS], struct minio_record *r) {
  const size_t count = msgpack_array(&f[NUMBERS]);
  const bool has_sizes = msgpack_array(&f[SIZES]) == count;
  if (count > MINIO_PARTS_MAX || msgpack_array(&f[STORED_SIZES]) != count) return false;
  r->parts = xcalloc(count, sizeof *r->parts);
  for (unsigned number = 0; r->part_count < count; r->part_count++) {
    struct minio_part *part = &r->parts[r->part_count];
    part->number = number = (unsigned)int_within(&f[NUMBERS], number + 1, MINIO_PARTS_MAX);
    part->stored_size = int_within(&f[STORED_SIZES], 0, MINIO_PART_BYTES_MAX);
    if (has_sizes) part->size = size_or_zero(msgpack_int(&f[SIZES]));
  }
  r->stored_size = int_within(&f[SIZE], 0, INT64_MAX);
  return true;
}

static bool code_parse(struct byte_reader f[FIELDS], struct minio_record *r) {
  r->k = (unsigned)int_within(&f[K], 1, MINIO_SHARDS_MAX);
  r->m = (unsigned)int_within(&f[M], 0, MIN(r->k, MINIO_SHARDS_MAX - r->k));
  r->block_size = (unsigned)int_within(&f[BLOCK], 1, MINIO_BLOCK_BYTES_MAX);
  const unsigned n = r->k + r->m;
  r->shard.index = (uint8_t)(int_within(&f[INDEX], 1, n) - 1);
  r->shard.data_dir = id_read(&f[DATA_DIR]);
  r->shard.prefers_inline =
      id128_is_zero(&r->id) || minio_attr(r, MINIO_INTERNAL "inline-data").data;
  if (msgpack_array(&f[DISTRIBUTION]) != n) return false;
  for (unsigned i = 0; i < n; i++) r->distribution[i] = (uint8_t)int_within(&f[DISTRIBUTION], 1, n);
  return msgpack_int(&f[CODE]) == 1 && msgpack_int(&f[HASH]) == 1;
}

/* A legacy record stays empty, so it counts as the key's oldest version. */
static bool record_parse(struct slice bytes, struct minio_record *r) {
  static const char *const names[] = {"Type", [MINIO_OBJECT] = "V2Obj", [MINIO_MARKER] = "DelObj"};
  struct byte_reader in = byte_reader_of(bytes), outer[ARRAY_LEN(names)], f[FIELDS];
  msgpack_members(&in, names, ARRAY_LEN(names), outer);
  r->type = (enum minio_type)int_within(&outer[0], MINIO_OBJECT, MINIO_LEGACY);
  if (in.failed || outer[0].failed) return false;
  if (r->type == MINIO_LEGACY) return true;
  msgpack_members(&outer[r->type], field_names, FIELDS, f);
  r->id = id_read(&f[ID]);
  r->time_ns = int_within(&f[TIME], 0, INT64_MAX);
  bool good = !outer[r->type].failed && attrs_parse(f, r) &&
              (r->type == MINIO_MARKER || (code_parse(f, r) && parts_parse(f, r)));
  for (unsigned i = 0; i < FIELDS; i++) good &= !f[i].failed;
  return good;
}

/* Such a record only reminds MinIO to delete something in a tier or at a replica. */
static bool record_is_deleted(const struct minio_record *r) {
  return minio_attr(r, MINIO_INTERNAL "free-version").data ||
         minio_attr(r, MINIO_INTERNAL "purgestatus").len || minio_attr(r, "purgestatus").len;
}

/* ---- the whole xl.meta ---- */

static int id_cmp(const void *a, const void *b) {
  const struct minio_record *x = a, *y = b;
  return memcmp(&x->id, &y->id, sizeof x->id);
}

struct minio_record *minio_records_find(const struct minio_records *list, const struct id128 *id) {
  const struct minio_record wanted = {.id = *id};
  return list->count ? bsearch(&wanted, list->items, list->count, sizeof wanted, id_cmp) : nullptr;
}

static const char *records_parse(struct slice body, bool has_headers, struct minio_records *list) {
  struct byte_reader in = byte_reader_of(body);
  if (has_headers) {
    const int64_t header_version = msgpack_int(&in), record_version = msgpack_int(&in);
    if (header_version > 3 || record_version > 3) return TOO_NEW;
  } else {
    in = msgpack_member(in, "Versions");
    if (byte_reader_left(&in) == 1) return "it lists no versions"; /* It may have no checksum. */
  }
  size_t left = has_headers ? (size_t)msgpack_int(&in) : msgpack_array(&in);
  if (in.failed || left > MIN(byte_reader_left(&in), MINIO_VERSIONS_MAX)) return MALFORMED;
  list->items = xcalloc(left, sizeof *list->items);
  for (; left > 0; left--) {
    struct minio_record r = {.position = (unsigned)list->count};
    if (has_headers) msgpack_bytes(&in); /* The record repeats all that the header says. */
    const bool good = record_parse(has_headers ? msgpack_bytes(&in) : msgpack_skip(&in), &r);
    if (good && !record_is_deleted(&r))
      list->items[list->count++] = r;
    else
      minio_record_free(&r);
    if (!good) return MALFORMED;
  }
  qsort(list->items, list->count, sizeof *list->items, id_cmp);
  return nullptr;
}

static uint32_t body_checksum(struct slice body) {
  struct checksum sum;
  uint8_t hash[8];
  alloc_checked(checksum_begin(&sum, CHECKSUM_XXHASH64) == 0 ? &sum : nullptr);
  checksum_update(&sum, body.data, body.len);
  checksum_end(&sum, hash);
  return load_be32(hash + 4);
}

uint64_t xl_meta_len(struct slice start, uint64_t file_size) {
  struct byte_reader in = byte_reader_of(start);
  if (slice_eq(get_bytes(&in, MAGIC_LEN), SLICE_LIT("XL2 1   "))) return file_size;
  const uint64_t body_len = msgpack_bytes_len(&in);
  return MIN(file_size, start.len - byte_reader_left(&in) + body_len + CHECKSUM_BYTES_MAX);
}

const char *xl_meta_parse(struct slice file, struct minio_records *list, size_t *ret_end) {
  struct byte_reader in = byte_reader_of(file);
  const struct slice magic = get_bytes(&in, MAGIC_LEN);
  if (!magic.data || in.failed || load_be64(magic.data) == 0) return MINIO_TORN;
  if (!slice_starts_with(magic, SLICE_LIT("XL2 "))) return "it is not in the format of xl.meta";
  const bool is_first = slice_eq(magic, SLICE_LIT("XL2 1   "));
  const unsigned minor = is_first ? 0 : magic.data[6] | (unsigned)magic.data[7] << 8;
  if (!is_first && (magic.data[4] != 1 || magic.data[5] != 0 || minor > 3)) return TOO_NEW;
  const struct slice body = is_first ? msgpack_skip(&in) : msgpack_bytes(&in);
  const int64_t checksum = minor >= 2 ? msgpack_int(&in) : 0;
  if (in.failed) return MINIO_TORN;
  if (minor >= 2 && checksum != body_checksum(body)) return "it fails its checksum";
  *ret_end = file.len - byte_reader_left(&in);
  return records_parse(body, minor == 3, list);
}

/* ---- fs.json ---- */

static const char *content_type_guess(const char *key) {
  static const char *const types[][2] = {
      {".css", "text/css"},          {".csv", "text/csv"},
      {".gif", "image/gif"},         {".htm", "text/html"},
      {".html", "text/html"},        {".jpeg", "image/jpeg"},
      {".jpg", "image/jpeg"},        {".js", "application/javascript"},
      {".json", "application/json"}, {".mp3", "audio/mpeg"},
      {".mp4", "video/mp4"},         {".pdf", "application/pdf"},
      {".png", "image/png"},         {".svg", "image/svg+xml"},
      {".txt", "text/plain"},        {".webp", "image/webp"},
      {".xml", "application/xml"},   {".zip", "application/zip"}};
  const char *extension = strrchr(key, '.');
  for (size_t i = 0; extension && i < ARRAY_LEN(types); i++)
    if (strcasecmp(extension, types[i][0]) == 0) return types[i][1];
  return "application/octet-stream";
}

static void attr_default(struct minio_record *r, const char *name, const char *value) {
  if (!minio_attr(r, name).data)
    r->attrs[r->attr_count++] = (struct minio_attr){slice_str(name), slice_str(value)};
}

/* Returns false unless the parts add up to the file. */
static bool fs_parts_parse(const json_t *parts, struct minio_record *r) {
  uint64_t sum = 0;
  for (json_int_t last = 0; r->part_count < json_array_size(parts); r->part_count++) {
    const json_t *part = json_array_get(parts, r->part_count);
    const json_int_t number = json_integer_value(json_object_get(part, "number"));
    const uint64_t stored = size_or_zero(json_integer_value(json_object_get(part, "size")));
    const uint64_t size = size_or_zero(json_integer_value(json_object_get(part, "actualSize")));
    if (number <= last || number > MINIO_PARTS_MAX) return false;
    r->parts[r->part_count] = (struct minio_part){(unsigned)number, stored, size};
    sum += stored;
    last = number;
  }
  return r->part_count > 0 && sum == r->stored_size;
}

const char *fs_json_parse(json_t *doc, const char *key, struct minio_record *r) {
  json_t *meta = json_object_get(doc, "meta"), *parts = json_object_get(doc, "parts"), *value;
  const char *version = json_string_value(json_object_get(doc, "version")), *name;
  if (doc && !slice_starts_with(slice_str(version), SLICE_LIT("1.0.")))
    return "it is not in the format of fs.json";
  if (json_object_size(meta) > MINIO_ATTRS_MAX || json_array_size(parts) > MINIO_PARTS_MAX)
    return MALFORMED;
  r->attrs = xcalloc(json_object_size(meta) + 2, sizeof *r->attrs);
  json_object_foreach(meta, name, value) {
    if (!json_is_string(value)) return MALFORMED;
    r->attrs[r->attr_count++] =
        (struct minio_attr){slice_str(name), slice_str(json_string_value(value))};
  }
  attr_default(r, "content-type", content_type_guess(key));
  attr_default(r, "etag", "00000000000000000000000000000000-1");
  r->parts = xcalloc(json_array_size(parts), sizeof *r->parts);
  if (!fs_parts_parse(parts, r)) {
    r->parts[0] = (struct minio_part){1, r->stored_size};
    r->part_count = 1;
  }
  return nullptr;
}
