/* id_file.c: see id_file.h. */
#include "storage/drive/id_file.h"

#include <inttypes.h>
#include <stdio.h>

#include "codec/sum/crc32c.h"
#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/util/decimal.h"
#include "storage/drive/store/fd.h"

#define ID_CRC_LINE_BYTES 13 /* "crc " 8 digits LF */
#define ID_FORMAT "kofn-drive 1"

static int id_print(const struct drive_identity *id, char out[ID_FILE_BYTES_MAX], size_t *ret_len) {
  char drive[ID128_HEX_LEN + 1], cluster[ID128_HEX_LEN + 1];
  char map[2 * SHA256_LEN + 1], table[2 * SHA256_LEN + 1];
  id128_hex(&id->drive_id, drive);
  id128_hex(&id->cluster_id, cluster);
  hex_encode(id->map_digest, SHA256_LEN, map);
  hex_encode(id->table_digest, SHA256_LEN, table);
  if (strchr(id->drive_name, '\n')) return ERR_INVALID;
  int n = snprintf(
      out, ID_FILE_BYTES_MAX,
      ID_FORMAT "\ndrive %s\ncluster %s\ncluster-name %s\nhost %s\nname %s\nepoch %" PRIu32
                "\nmap %s\ntable %s\n",
      drive, cluster, id->cluster_name, id->host_id, id->drive_name, id->epoch, map, table);
  if (n < 0 || n >= ID_FILE_BYTES_MAX - ID_CRC_LINE_BYTES) return ERR_INVALID;
  n += snprintf(out + n, ID_FILE_BYTES_MAX - (size_t)n, "crc %08" PRIx32 "\n",
                crc32c(0, out, (size_t)n));
  *ret_len = (size_t)n;
  return 0;
}

/* Reads the rest of the next line, which must start with `name` and a space. */
static bool id_line(struct slice *at, const char *name, struct slice *ret_value) {
  const uint8_t *end = at->len ? memchr(at->data, '\n', at->len) : nullptr;
  size_t name_len = strlen(name);
  if (!end) return false;
  struct slice line = slice_of(at->data, (size_t)(end - at->data));
  if (!slice_starts_with(line, slice_str(name)) || line.len <= name_len ||
      line.data[name_len] != ' ')
    return false;
  *ret_value = slice_of(line.data + name_len + 1, line.len - name_len - 1);
  *at = slice_of(end + 1, at->len - line.len - 1);
  return true;
}

static bool id_line_hex(struct slice *at, const char *name, uint8_t *out, size_t len) {
  struct slice v;
  return id_line(at, name, &v) && hex_decode(v, out, len) == 0;
}

static bool id_line_text(struct slice *at, const char *name, char *out, size_t cap) {
  struct slice v;
  if (!id_line(at, name, &v) || v.len >= cap) return false;
  if (v.len) memcpy(out, v.data, v.len);
  out[v.len] = 0;
  return true;
}

int id_parse(struct slice text, struct drive_identity *ret_id) {
  struct drive_identity id = {0};
  if (text.len < ID_CRC_LINE_BYTES) return ERR_CORRUPT;
  char crc[ID_CRC_LINE_BYTES + 1];
  struct slice at = slice_of(text.data, text.len - ID_CRC_LINE_BYTES), v;
  snprintf(crc, sizeof crc, "crc %08" PRIx32 "\n", crc32c(0, at.data, at.len));
  if (memcmp(crc, text.data + at.len, ID_CRC_LINE_BYTES) != 0) return ERR_CORRUPT;
  bool ok = id_line(&at, "kofn-drive", &v) && slice_eq(v, SLICE_LIT("1")) &&
            id_line_hex(&at, "drive", id.drive_id.bytes, 16) &&
            id_line_hex(&at, "cluster", id.cluster_id.bytes, 16) &&
            id_line_text(&at, "cluster-name", id.cluster_name, sizeof id.cluster_name) &&
            id_line_text(&at, "host", id.host_id, sizeof id.host_id) &&
            id_line_text(&at, "name", id.drive_name, sizeof id.drive_name) &&
            id_line(&at, "epoch", &v);
  uint64_t epoch;
  if (!ok || v.len > 9 || !parse_decimal(v, &epoch)) return ERR_CORRUPT;
  id.epoch = (uint32_t)epoch;
  if (!id_line_hex(&at, "map", id.map_digest, SHA256_LEN) ||
      !id_line_hex(&at, "table", id.table_digest, SHA256_LEN) || at.len != 0)
    return ERR_CORRUPT;
  *ret_id = id;
  return 0;
}

int id_read(int dir_fd, struct drive_identity *ret_id) {
  char text[ID_FILE_BYTES_MAX + 1];
  const ssize_t len = text_read_at(dir_fd, ID_FILE, O_NOFOLLOW, text, sizeof text);
  return len < 0 ? (int)len : id_parse(slice_of(text, (size_t)len), ret_id);
}

int id_write(int fd, const struct drive_identity *id) {
  char text[ID_FILE_BYTES_MAX];
  size_t len;
  const int err = id_print(id, text, &len);
  if (err < 0) return err;
  const ssize_t n = pwrite(fd, text, len, 0);
  if (n >= 0 && (size_t)n != len) return -EIO;
  return n < 0 || ftruncate(fd, (off_t)len) != 0 || fsync(fd) != 0 ? -errno : 0;
}
