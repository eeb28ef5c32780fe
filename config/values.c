/* values.c: parses numbers, addresses, paths and keys. A text must be valid as a whole. */
#include <assert.h>
#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "config/base/err.h"
#include "config/base/hex.h"
#include "config/base/text.h"
#include "config/schema.h"
#include "config/trim.h"
#include "config/util/base64.h"
#include "config/util/decimal.h"

/* This fits "18446744073709551615" and a unit. Longer texts are refused. */
#define NUMBER_BYTES_MAX 32
#define PORT_DIGITS_MAX 5
#define SECRET_FILE_BYTES_MAX 4096

struct unit {
  const char *name;
  uint64_t factor;
};

static const struct unit size_units[] = {
    {"", 1},
    {"B", 1},
    {"KiB", UINT64_C(1) << 10},
    {"MiB", UINT64_C(1) << 20},
    {"GiB", UINT64_C(1) << 30},
    {"TiB", UINT64_C(1) << 40},
    {"kB", 1000},
    {"KB", 1000},
    {"MB", 1000000},
    {"GB", 1000000000},
    {"TB", UINT64_C(1000000000000)},
};

static const struct unit time_units[] = {
    {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000},
};

/* Parses digits followed by one of the units. */
static int parse_with_units(const char *text, const struct unit *units, unsigned count,
                            uint64_t *ret_value) {
  const size_t digits = strspn(text, "0123456789");
  uint64_t value;
  if (digits > NUMBER_BYTES_MAX || !parse_decimal(slice_of(text, digits), &value))
    return ERR_INVALID;
  for (unsigned i = 0; i < count; i++) {
    if (strcmp(text + digits, units[i].name) != 0) continue;
    if (ckd_mul(&value, value, units[i].factor)) return ERR_INVALID;
    *ret_value = value;
    return 0;
  }
  return ERR_INVALID;
}

int value_parse_uint(const char *text, uint64_t *ret_value) {
  return parse_with_units(text, size_units, 1, ret_value); /* the first unit is none */
}

int value_parse_bool(const char *text, bool *ret_value) {
  static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "0", "1"};
  for (size_t i = 0; i < ARRAY_LEN(words); i++) {
    if (strcasecmp(text, words[i]) != 0) continue;
    *ret_value = i % 2;
    return 0;
  }
  return ERR_INVALID;
}

int config_parse_size(const char *text, uint64_t *ret_bytes) {
  return parse_with_units(text, size_units, ARRAY_LEN(size_units), ret_bytes);
}

int config_parse_time(const char *text, uint64_t *ret_ms) {
  return parse_with_units(text, time_units, ARRAY_LEN(time_units), ret_ms);
}

void value_print_size(uint64_t bytes, char out[32]) {
  static const char *const names[] = {"", "KiB", "MiB", "GiB", "TiB"};
  unsigned unit = 0;
  while (bytes > 0 && bytes % 1024 == 0 && unit + 1 < ARRAY_LEN(names)) {
    bytes /= 1024;
    unit++;
  }
  snprintf(out, 32, "%" PRIu64 "%s", bytes, names[unit]);
}

void value_print_time(uint64_t ms, char out[32]) {
  unsigned unit = ARRAY_LEN(time_units) - 1;
  while (unit > 0 && (ms < time_units[unit].factor || ms % time_units[unit].factor != 0)) unit--;
  snprintf(out, 32, "%" PRIu64 "%s", ms / time_units[unit].factor, time_units[unit].name);
}

static bool is_hostname_char(char c, bool bracketed) {
  if (isascii((unsigned char)c) && isalnum((unsigned char)c)) return true;
  if (c == '.' || c == '-' || c == '_') return true;
  return bracketed && (c == ':' || c == '%');
}

int config_parse_address(const char *text, char hostname[256], uint16_t *ret_port) {
  const char *name = text, *end, *colon;
  bool bracketed = text[0] == '[';
  if (bracketed) {
    name = text + 1;
    end = strchr(text, ']');
    if (!end || end == name || end[1] != ':') return ERR_INVALID;
    colon = end + 1;
  } else {
    end = colon = strchr(text, ':');
    if (!colon) return ERR_INVALID;
  }
  size_t len = (size_t)(end - name);
  if (len > 255) return ERR_INVALID;
  for (size_t i = 0; i < len; i++) {
    if (!is_hostname_char(name[i], bracketed)) return ERR_INVALID;
  }
  uint64_t port;
  if (strlen(colon + 1) > PORT_DIGITS_MAX || value_parse_uint(colon + 1, &port) < 0 ||
      port > UINT16_MAX) {
    return ERR_INVALID;
  }
  memcpy(hostname, name, len);
  hostname[len] = 0;
  *ret_port = (uint16_t)port;
  return 0;
}

bool value_is_loopback(const char *hostname) {
  return strncmp(hostname, "127.", 4) == 0 || strcmp(hostname, "::1") == 0 ||
         strcmp(hostname, "localhost") == 0;
}

bool value_is_name(const char *text, size_t len_max) {
  size_t len = strlen(text);
  /* A name starts with a letter or digit so that it cannot look like an option, a hidden file or a
   * path. */
  if (len < 1 || len > len_max || !is_hostname_char(text[0], false) || strchr("._-", text[0])) {
    return false;
  }
  for (size_t i = 0; i < len; i++) {
    if (!is_hostname_char(text[i], false)) return false;
  }
  return true;
}

int value_clean_path(const char *text, char out[CONFIG_PATH_BYTES_MAX + 1]) {
  size_t len = strlen(text), at = 0;
  if (text[0] != '/' || len > CONFIG_PATH_BYTES_MAX) return ERR_INVALID;
  for (size_t i = 0; i < len; i++) {
    if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f) return ERR_INVALID;
  }
  for (size_t i = 0; i < len;) {
    while (text[i] == '/') i++;
    size_t part = strcspn(text + i, "/");
    if (part == 2 && text[i] == '.' && text[i + 1] == '.') return ERR_INVALID;
    if (part > 0 && !(part == 1 && text[i] == '.')) {
      out[at++] = '/';
      memcpy(out + at, text + i, part);
      at += part;
    }
    i += part;
  }
  if (at == 0) out[at++] = '/';
  out[at] = 0;
  return 0;
}

static thread_local bool refuses_pipes;

void value_refuse_pipes(void) {
  refuses_pipes = true;
}

int value_read_file(const char *path, size_t max, char **ret_text, size_t *ret_len) {
  struct stat st;
  if (refuses_pipes && stat(path, &st) == 0 && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
    return -ESPIPE;
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
  if (fd < 0) return -errno;
  char *text = malloc(max + 2);
  int err = text ? 0 : -ENOMEM;
  size_t len = 0;
  while (err == 0 && len <= max) { /* read one extra byte to detect a file that is too long */
    ssize_t got = read(fd, text + len, max + 1 - len);
    if (got < 0 && errno != EINTR) err = -errno;
    if (got == 0) break;
    if (got > 0) len += (size_t)got;
  }
  close(fd);
  if (err == 0 && len > max) err = ERR_TOO_LARGE;
  if (err < 0) {
    if (text) explicit_bzero(text, len);
    free(text);
    return err;
  }
  text[len] = 0;
  *ret_text = text;
  *ret_len = len;
  return 0;
}

int value_read_text(const char *path, size_t max, char **ret_text, size_t *ret_len) {
  const int err = value_read_file(path, max, ret_text, ret_len);
  if (err < 0) return err;
  const struct slice text = text_skip_bom(slice_of(*ret_text, *ret_len));
  memmove(*ret_text, text.data, text.len);
  memset(*ret_text + text.len, 0, *ret_len - text.len);
  *ret_len = text.len;
  return 0;
}

/* ---- keys ---- */

int value_parse_cipher_key(struct slice text, uint8_t out[CONFIG_CIPHER_KEY_LEN]) {
  const struct slice key = trim(text);
  if (hex_decode(key, out, CONFIG_CIPHER_KEY_LEN) == 0) return 0;
  return base64_decode(key, out, CONFIG_CIPHER_KEY_LEN) == CONFIG_CIPHER_KEY_LEN ? 0 : ERR_INVALID;
}

/* With an ACL, the group's bits are only a mask. systemd's LoadCredential makes such a file on a
 * read-only mount, with one entry for the service's user. Root's commands read it there too. */
static bool acl_is_private(const char *path) {
  struct {
    struct posix_acl_xattr_header head;
    struct posix_acl_xattr_entry entries[16];
  } acl;
  const ssize_t len = getxattr(path, "system.posix_acl_access", &acl, sizeof acl);
  struct statvfs fs;
  if (len < (ssize_t)sizeof acl.head || statvfs(path, &fs) < 0) return false;
  const bool is_visitor = geteuid() == 0 && fs.f_flag & ST_RDONLY;
  unsigned readers = 0;
  for (size_t i = 0; i < ((size_t)len - sizeof acl.head) / sizeof *acl.entries; i++) {
    const struct posix_acl_xattr_entry *e = &acl.entries[i];
    const unsigned tag = le16toh(e->e_tag);
    if (!(le16toh(e->e_perm) & ACL_READ) || tag == ACL_USER_OBJ || tag == ACL_MASK) continue;
    if (tag != ACL_USER || ++readers > 1 || (le32toh(e->e_id) != geteuid() && !is_visitor))
      return false;
  }
  return true;
}

int value_read_cipher_key(const char *path, uint8_t out[CONFIG_CIPHER_KEY_LEN]) {
  uint8_t secret[CONFIG_SECRET_BYTES_MAX + 1];
  struct stat st;
  if (stat(path, &st) < 0) return -errno;
  if (!S_ISREG(st.st_mode)) return ERR_INVALID;
  if (st.st_mode & (S_IRGRP | S_IROTH) && !acl_is_private(path)) return ERR_REFUSED;
  int len = value_read_secret(path, secret), err = len < 0 && len != ERR_TOO_LARGE ? len : 0;
  if (err == 0) err = value_parse_cipher_key(slice_of(secret, (size_t)MAX(len, 0)), out);
  explicit_bzero(secret, sizeof secret);
  return err;
}

int value_read_secret(const char *path, uint8_t out[CONFIG_SECRET_BYTES_MAX + 1]) {
  char *text = nullptr;
  size_t len = 0;
  int err = value_read_file(path, SECRET_FILE_BYTES_MAX, &text, &len);
  if (err < 0) return err;
  assert(text);
  size_t whole = len;
  len = trim_line_end(slice_of(text, len)).len;
  err = len > CONFIG_SECRET_BYTES_MAX ? ERR_TOO_LARGE : (int)len;
  if (err >= 0) {
    memcpy(out, text, len);
    out[len] = 0;
  }
  explicit_bzero(text, whole);
  free(text);
  return err;
}

/* ---- lists of networks ---- */

#define SEPARATORS ", \t\n"

int networks_parse(struct raw *raw, const struct field *f, const struct place *p, const char *text,
                   struct ip_nets *ret_nets) {
  struct ip_nets nets = {0};
  const char *end = text + strlen(text);
  char range[SCHEMA_RANGE_BYTES_MAX];
  schema_range(f, range);
  if (text == end && !p->env) return schema_refuse(raw, p, "is empty (%s)", range);
  if (text[0] == '[' && end[-1] == ']') text++, end--; /* a list in a variable */
  while ((text += strspn(text, SEPARATORS)) < end) {
    struct slice item = slice_of(text, MIN(strcspn(text, SEPARATORS), (size_t)(end - text)));
    text += item.len;
    if (item.len > 2 && item.data[0] == '"' && item.data[item.len - 1] == '"')
      item = slice_of(item.data + 1, item.len - 2);
    if (nets.count == IP_NETS_MAX) return schema_refuse(raw, p, "is too long (%s)", range);
    if (ip_net_parse(item, &nets.items[nets.count++]) < 0)
      return schema_refuse(raw, p, "\"%.*s\" is not an IP address or network (%s)",
                           (int)MIN(item.len, 64), (const char *)item.data, range);
  }
  *ret_nets = nets;
  return 0;
}

void networks_print(const struct ip_nets *nets, void *stdio_file) {
  fputc('[', stdio_file);
  for (unsigned i = 0; i < nets->count; i++) {
    const struct ip_net *net = &nets->items[i];
    bool v4 = ip_is_v4(&net->ip) && net->bits >= 96;
    char text[IP_TEXT_BYTES];
    bool zeros = !ip_is_known(&net->ip) || (ip_is_v4(&net->ip) && !v4);
    fprintf(stdio_file, "%s\"%s/%u\"", i ? ", " : "", zeros ? "::" : ip_format(&net->ip, text),
            v4 ? net->bits - 96 : net->bits);
  }
  fputc(']', stdio_file);
}
