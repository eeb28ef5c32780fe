/* origin_preface.c: parses the header of the PROXY protocol, versions 1 and 2.
 *
 * kofn calls it the preface, to keep it apart from HTTP's headers. Source: haproxy's
 * doc/proxy-protocol.txt. */
#include "codec/sum/crc32c.h"
#include "config/base/bytes.h"
#include "config/base/err.h"
#include "config/util/decimal.h"
#include "server/http/origin.h"
#include "server/http/token.h"

#define V1_MAGIC "PROXY "
#define V1_BYTES_MAX 107u
#define V2_MAGIC "\r\n\r\n\0\r\nQUIT\n"
#define V2_FIXED_BYTES 16u

enum { V2_LOCAL = 0x20, V2_PROXY = 0x21 };
enum { FAMILY_NONE, FAMILY_V4, FAMILY_V6, FAMILY_UNIX, FAMILIES };
enum { SOCKET_TYPES = 3 };
enum { TLV_CRC32C = 0x03, TLV_SSL = 0x20, TLV_SSL_VERSION = 0x21 };
enum { SSL_CLIENT_USES_TLS = 0x01 };

static bool v1_address(struct slice word, bool v6, struct ip *ret_ip) {
  return (memchr(word.data, ':', word.len) != nullptr) == v6 && ip_parse(word, ret_ip) == 0;
}

static bool v1_port(struct slice word) {
  uint64_t port;
  return parse_decimal(word, &port) && port <= UINT16_MAX;
}

static int v1_parse(struct slice in, struct http_origin *said) {
  const uint8_t *end = memchr(in.data, '\n', MIN(in.len, V1_BYTES_MAX));
  if (!end) return in.len < V1_BYTES_MAX ? 0 : ERR_TOO_LARGE;
  if (end[-1] != '\r') return ERR_INVALID;
  int len = (int)(end + 1 - in.data);
  struct slice line = slice_of(in.data + strlen(V1_MAGIC), (size_t)len - strlen(V1_MAGIC) - 2);
  struct slice family = http_cut(&line, ' ');
  if (slice_eq(family, SLICE_LIT("UNKNOWN"))) return len;
  bool v6 = slice_eq(family, SLICE_LIT("TCP6"));
  struct ip destination;
  if (!v6 && !slice_eq(family, SLICE_LIT("TCP4"))) return ERR_INVALID;
  if (!v1_address(http_cut(&line, ' '), v6, &said->ip)) return ERR_INVALID;
  if (!v1_address(http_cut(&line, ' '), v6, &destination)) return ERR_INVALID;
  return v1_port(http_cut(&line, ' ')) && v1_port(line) ? len : ERR_INVALID;
}

/* The checksum covers the whole preface with zeros in its own place. */
static bool v2_crc_fits(struct slice whole, struct slice value) {
  static const uint8_t zeros[4];
  if (value.len != sizeof zeros) return false;
  size_t before = (size_t)(value.data - whole.data), behind = before + sizeof zeros;
  uint32_t crc = crc32c(crc32c(0, whole.data, before), zeros, sizeof zeros);
  return crc32c(crc, whole.data + behind, whole.len - behind) == load_be32(value.data);
}

static bool v2_read_ssl(struct slice value, struct http_origin *said) {
  static const char *const versions[] = {"TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"};
  struct byte_reader r = byte_reader_of(value);
  said->secure = get_u8(&r) & SSL_CLIENT_USES_TLS;
  said->tls_version = 0;
  (void)get_u32(&r); /* whether the client's certificate was verified */
  while (!r.failed && byte_reader_left(&r) > 0) {
    uint8_t type = get_u8(&r);
    struct slice text = get_str16(&r);
    if (type != TLV_SSL_VERSION || !said->secure) continue;
    for (size_t i = 0; i < ARRAY_LEN(versions); i++)
      if (slice_eq(text, slice_str(versions[i]))) said->tls_version = (uint8_t)(10 + i);
  }
  return !r.failed;
}

static int v2_parse(struct slice in, struct http_origin *said) {
  static const size_t address_bytes[FAMILIES] = {0, 12, 36, 216};
  if (in.len < V2_FIXED_BYTES) return 0;
  unsigned command = in.data[12], family = in.data[13] >> 4, socket_type = in.data[13] & 15u;
  struct slice whole = slice_of(in.data, V2_FIXED_BYTES + load_be16(in.data + 14));
  if (command != V2_LOCAL && command != V2_PROXY) return ERR_INVALID;
  if (whole.len > HTTP_PREFACE_BYTES_MAX) return ERR_TOO_LARGE;
  if (in.len < whole.len) return 0;
  if (command == V2_LOCAL) return (int)whole.len;
  if (family >= FAMILIES || socket_type >= SOCKET_TYPES) return ERR_INVALID;
  if (family == FAMILY_NONE || socket_type == 0) return (int)whole.len;

  struct byte_reader r = {in.data + V2_FIXED_BYTES, in.data + whole.len, false};
  struct slice addresses = get_bytes(&r, address_bytes[family]);
  if (r.failed) return ERR_INVALID;
  if (family == FAMILY_V4) said->ip = ip_of_v4(addresses.data);
  if (family == FAMILY_V6) memcpy(said->ip.bytes, addresses.data, sizeof said->ip.bytes);
  while (byte_reader_left(&r) > 0) {
    uint8_t type = get_u8(&r);
    struct slice value = get_str16(&r);
    if (r.failed) return ERR_INVALID;
    if (type == TLV_CRC32C && !v2_crc_fits(whole, value)) return ERR_INVALID;
    if (type == TLV_SSL && !v2_read_ssl(value, said)) return ERR_INVALID;
  }
  return (int)whole.len;
}

int http_origin_parse_preface(struct slice in, struct http_origin *ret_said) {
  struct slice v1 = SLICE_LIT(V1_MAGIC), v2 = SLICE_LIT(V2_MAGIC);
  struct http_origin said = {.proxied = true};
  if (slice_starts_with(v1, in) || slice_starts_with(v2, in)) return 0;
  int len = ERR_NOT_FOUND;
  if (slice_starts_with(in, v1)) len = v1_parse(in, &said);
  if (slice_starts_with(in, v2)) len = v2_parse(in, &said);
  if (len > 0) *ret_said = said;
  return len;
}
