/* origin_headers.c: reads Forwarded (RFC 7239), X-Forwarded-For and X-Forwarded-Proto.
 *
 * Each proxy appends the address that it heard from, so only the end of a list can be believed. The
 * lists are read backwards up to the first address that is no trusted proxy. What stands before it
 * is the client's own text and is never looked at, so even an open quote there changes nothing. */
#include "config/base/err.h"
#include "server/http/http.h"
#include "server/http/token.h"

/* The items of all header lines of one name, from the last to the first. */
struct items {
  const struct http_request *req;
  struct slice name;
  unsigned lines_read;
  struct slice left;
};

/* What one kind of header says. */
struct claim {
  unsigned hops; /* 0: it names no client */
  struct ip ip;
  bool remote;        /* some hop is not loopback */
  struct slice proto; /* empty: it names no scheme */
};

/* Cuts off what follows the last separator outside quotes, and returns it. */
static struct slice cut_last(struct slice *text, uint8_t separator) {
  bool quoted = false;
  size_t at = text->len;
  for (; at > 0 && (quoted || text->data[at - 1] != separator); at--) {
    bool escaped = quoted && at > 1 && text->data[at - 2] == '\\';
    if (text->data[at - 1] == '"' && !escaped) quoted = !quoted;
  }
  struct slice last = slice_of(text->data + at, text->len - at);
  text->len = at > 0 ? at - 1 : 0;
  return http_trim(last);
}

static bool items_previous(struct items *it, struct slice *ret_item) {
  for (;;) {
    while (it->left.len > 0) {
      struct slice item = cut_last(&it->left, ',');
      if (item.len == 0) continue;
      *ret_item = item;
      return true;
    }
    if (it->lines_read == it->req->header_count) return false;
    const struct http_header *h = &it->req->headers[it->req->header_count - ++it->lines_read];
    if (slice_eq(h->name, it->name)) it->left = h->value;
  }
}

/* Reads "10.0.0.1", "10.0.0.1:80", "fd00::1" or "[fd00::1]:80". Proxies also write "unknown",
 * "_alias" and "unix:", which give an address that is not known. */
static struct ip node_ip(struct slice node) {
  struct ip ip = {0};
  if (node.len == 0 || ip_parse(node, &ip) == 0) return ip;
  bool bracket = node.data[0] == '[';
  const uint8_t *start = node.data + bracket;
  const uint8_t *end = memchr(node.data, bracket ? ']' : ':', node.len);
  return end && ip_parse(slice_of(start, (size_t)(end - start)), &ip) == 0 ? ip : (struct ip){0};
}

/* Goes one hop towards the client, and returns whether that hop is a trusted proxy too. */
static bool claim_hop(struct claim *c, struct slice node, const struct ip_nets *trusted) {
  c->hops++;
  c->ip = node_ip(node);
  c->remote |= !ip_is_loopback(&c->ip);
  return ip_nets_contain(trusted, &c->ip);
}

static struct claim read_forwarded(const struct http_request *req, const struct ip_nets *trusted) {
  struct items elements = {.req = req, .name = SLICE_LIT("forwarded")};
  struct claim c = {0};
  struct slice element;
  while (items_previous(&elements, &element)) {
    struct slice node = {nullptr, 0};
    while (element.len > 0) {
      struct slice name = cut_last(&element, ';'), value = http_unquote(cut_last(&name, '='));
      if (http_slice_is(name, "for")) node = value;
      if (http_slice_is(name, "proto")) c.proto = value;
    }
    if (!node.data || !claim_hop(&c, node, trusted)) break;
  }
  return c;
}

static struct claim read_x_forwarded(const struct http_request *req,
                                     const struct ip_nets *trusted) {
  struct items nodes = {.req = req, .name = SLICE_LIT("x-forwarded-for")};
  struct items protos = {.req = req, .name = SLICE_LIT("x-forwarded-proto")};
  struct claim c = {0};
  struct slice node;
  while (items_previous(&nodes, &node) && claim_hop(&c, node, trusted)) continue;
  /* Some proxies append their scheme, and others pass on that of the first. */
  for (unsigned i = 0; i < MAX(c.hops, 1u) && items_previous(&protos, &c.proto); i++) continue;
  return c;
}

static bool is_https(const struct claim *c) {
  return http_slice_is(c->proto, "https");
}

static void claim_apply(const struct claim *c, struct http_origin *origin) {
  if (c->hops) origin->ip = c->ip;
  if (c->proto.len) origin->secure = is_https(c);
  if (c->remote) origin->local = false;
}

int http_origin_read_headers(struct http_request *req, const struct ip_nets *trusted) {
  struct claim a = read_forwarded(req, trusted), b = read_x_forwarded(req, trusted);
  bool names_client = a.hops || b.hops;
  if (!names_client && !a.proto.len && !b.proto.len) return 0;
  if (a.hops && b.hops && memcmp(&a.ip, &b.ip, sizeof a.ip) != 0) return ERR_INVALID;
  if (a.proto.len && b.proto.len && is_https(&a) != is_https(&b)) return ERR_INVALID;
  claim_apply(&a, &req->origin);
  claim_apply(&b, &req->origin);
  req->origin.local &= names_client;
  req->origin.tls_version = 0;
  req->origin.proxied = true;
  return 0;
}
