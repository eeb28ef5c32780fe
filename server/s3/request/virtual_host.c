/* virtual_host.c: see virtual_host.h. */
#include "server/s3/request/virtual_host.h"

#include "server/http/token.h"
#include "server/s3/request/op.h"

static struct slice host_name(struct slice host) {
  for (size_t i = host.len; i > 0 && host.data[0] != '['; i--) {
    if (host.data[i - 1] == ':') return slice_of(host.data, i - 1);
    if (!http_is_digit(host.data[i - 1])) break;
  }
  return host;
}

static bool same_name(struct slice a, struct slice b) {
  for (size_t i = 0; i < a.len && a.len == b.len; i++)
    if (http_lower(a.data[i]) != http_lower(b.data[i])) return false;
  return a.len == b.len;
}

static struct slice without_final_dot(struct slice name) {
  if (name.len > 0 && name.data[name.len - 1] == '.') name.len--;
  return name;
}

/* Returns what precedes the longest of `domains` in the hostname, or an empty slice. */
static struct slice subdomain(struct slice host, const char *domains) {
  struct slice name = without_final_dot(host_name(host)), left = slice_str(domains),
               found = {nullptr, 0};
  size_t longest = 0;
  while (left.len > 0) {
    const struct slice domain = without_final_dot(http_trim(http_cut(&left, ',')));
    /* A domain that is the host itself beats a shorter one that it ends with. */
    if (domain.len > longest && same_name(name, domain)) {
      found = (struct slice){nullptr, 0};
      longest = domain.len;
      continue;
    }
    if (domain.len <= longest || name.len < domain.len + 2) continue;
    size_t at = name.len - domain.len;
    if (name.data[at - 1] != '.' || !same_name(slice_of(name.data + at, domain.len), domain))
      continue;
    found = slice_of(name.data, at - 1);
    longest = domain.len;
  }
  return found;
}

struct slice s3_host_bucket(struct slice host, const char *domains,
                            char ret_name[S3_BUCKET_NAME_MAX + 1]) {
  struct slice sent = subdomain(host, domains), none = {nullptr, 0};
  uint8_t lower[S3_BUCKET_NAME_MAX + 1] = {0};
  if (sent.len > S3_BUCKET_NAME_MAX) return none;
  for (size_t i = 0; i < sent.len; i++) lower[i] = http_lower(sent.data[i]);
  if (!s3_bucket_name_valid(slice_of(lower, sent.len))) return none;
  memcpy(ret_name, lower, sizeof lower);
  return slice_of(ret_name, sent.len);
}

void s3_location(const struct s3_op *op, struct byte_writer *w) {
  put_bytes(w, slice_str(op->req->origin.secure ? "https://" : "http://"));
  put_bytes(w, http_header_find(op->req, "host"));
  put_u8(w, '/');
  if (!op->host_bucket.data) {
    put_bytes(w, slice_str(op->bucket_name));
    put_u8(w, '/');
  }
  put_url(w, op->key, true);
}
