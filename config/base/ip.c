/* ip.c: IP addresses and networks (ip.h). */
#include "config/base/ip.h"

#include <arpa/inet.h>

#include "config/base/err.h"

static const uint8_t v4_prefix[12] = {[10] = 0xff, [11] = 0xff};

struct ip ip_of_v4(const void *four_bytes) {
  struct ip ip;
  memcpy(ip.bytes, v4_prefix, sizeof v4_prefix);
  memcpy(ip.bytes + sizeof v4_prefix, four_bytes, 4);
  return ip;
}

struct ip ip_of_socket(const struct sockaddr_storage *address) {
  struct ip ip = {0};
  if (address->ss_family == AF_INET)
    return ip_of_v4(&((const struct sockaddr_in *)address)->sin_addr);
  if (address->ss_family == AF_INET6)
    memcpy(ip.bytes, &((const struct sockaddr_in6 *)address)->sin6_addr, sizeof ip.bytes);
  return ip;
}

bool ip_is_known(const struct ip *ip) {
  return load_be64(ip->bytes) != 0 || load_be64(ip->bytes + 8) != 0;
}

bool ip_is_v4(const struct ip *ip) {
  return memcmp(ip->bytes, v4_prefix, sizeof v4_prefix) == 0;
}

bool ip_is_loopback(const struct ip *ip) {
  if (ip_is_v4(ip)) return ip->bytes[sizeof v4_prefix] == 127;
  return load_be64(ip->bytes) == 0 && load_be64(ip->bytes + 8) == 1;
}

const char *ip_format(const struct ip *ip, char out[IP_TEXT_BYTES]) {
  out[0] = 0;
  if (ip_is_v4(ip))
    inet_ntop(AF_INET, ip->bytes + sizeof v4_prefix, out, IP_TEXT_BYTES);
  else if (ip_is_known(ip))
    inet_ntop(AF_INET6, ip->bytes, out, IP_TEXT_BYTES);
  return out;
}

int ip_parse(struct slice text, struct ip *ret_ip) {
  char copy[IP_TEXT_BYTES];
  struct ip ip;
  if (text.len == 0 || text.len >= sizeof copy || memchr(text.data, 0, text.len))
    return ERR_INVALID;
  memcpy(copy, text.data, text.len);
  copy[text.len] = 0;
  if (inet_pton(AF_INET, copy, ip.bytes) == 1)
    ip = ip_of_v4(ip.bytes);
  else if (inet_pton(AF_INET6, copy, ip.bytes) != 1)
    return ERR_INVALID;
  *ret_ip = ip;
  return 0;
}

int ip_net_parse(struct slice text, struct ip_net *ret_net) {
  struct ip_net net = {.bits = 128};
  size_t slash = 0;
  while (slash < text.len && text.data[slash] != '/') slash++;
  if (ip_parse(slice_of(text.data, slash), &net.ip) < 0 || slash + 1 == text.len)
    return ERR_INVALID;
  if (slash < text.len) {
    unsigned bits = 0, bits_max = memchr(text.data, ':', slash) ? 128 : 32;
    for (size_t i = slash + 1; i < text.len; i++) {
      if (text.data[i] < '0' || text.data[i] > '9') return ERR_INVALID;
      bits = bits * 10 + (unsigned)(text.data[i] - '0');
      if (bits > bits_max) return ERR_INVALID;
    }
    net.bits = 128 - bits_max + bits;
  }
  *ret_net = net;
  return 0;
}

bool ip_net_contains(const struct ip_net *net, const struct ip *ip) {
  unsigned whole = net->bits / 8, rest = net->bits % 8;
  if (ip_is_v4(ip) && whole < sizeof v4_prefix) return false;
  if (memcmp(net->ip.bytes, ip->bytes, whole) != 0) return false;
  return rest == 0 || (net->ip.bytes[whole] ^ ip->bytes[whole]) >> (8 - rest) == 0;
}

bool ip_nets_contain(const struct ip_nets *nets, const struct ip *ip) {
  for (unsigned i = 0; nets && i < nets->count; i++)
    if (ip_net_contains(&nets->items[i], ip)) return ip_is_known(ip);
  return false;
}
