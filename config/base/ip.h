/* ip.h: IP addresses and networks of both families in one form.
 *
 * An IPv4 address is kept as ::ffff:a.b.c.d, so a client is the same on a socket of either family.
 * An address of zeros means "not known". */
#ifndef KOFN_CONFIG_BASE_IP_H
#define KOFN_CONFIG_BASE_IP_H

#include "config/base/base.h"

#define IP_TEXT_BYTES 46
#define IP_NETS_MAX 256

struct sockaddr_storage;

struct ip {
  uint8_t bytes[16];
};

struct ip_net {
  struct ip ip;
  unsigned bits; /* of all 128, also for IPv4 */
};

struct ip_nets {
  struct ip_net items[IP_NETS_MAX];
  unsigned count;
};

struct ip ip_of_v4(const void *four_bytes);
struct ip ip_of_socket(const struct sockaddr_storage *address);
bool ip_is_known(const struct ip *ip);
bool ip_is_v4(const struct ip *ip);
bool ip_is_loopback(const struct ip *ip);
/* Returns `out`, which is "" for an address that is not known. */
const char *ip_format(const struct ip *ip, char out[IP_TEXT_BYTES]);
/* Parses "10.1.2.3" or "fd00::1". Returns ERR_INVALID for any other text. */
_must_check_ int ip_parse(struct slice text, struct ip *ret_ip);
/* Parses an address with or without "/BITS". Returns ERR_INVALID for any other text. */
_must_check_ int ip_net_parse(struct slice text, struct ip_net *ret_net);
/* An IPv6 network, even ::/0, contains no IPv4 address. */
bool ip_net_contains(const struct ip_net *net, const struct ip *ip);
/* Returns false if `nets` is NULL or the address is not known. */
bool ip_nets_contain(const struct ip_nets *nets, const struct ip *ip);

#endif
