/* query.c: see query.h. */
#include "server/http/query.h"

#include "server/http/http.h"

bool http_query_next(struct slice *left, struct slice *ret_name, struct slice *ret_value) {
  while (left->data && left->len > 0) {
    const uint8_t *amp = memchr(left->data, '&', left->len);
    struct slice one = slice_of(left->data, amp ? (size_t)(amp - left->data) : left->len);
    *left = amp ? slice_of(amp + 1, left->len - one.len - 1) : (struct slice){nullptr, 0};
    if (one.len == 0) continue;
    const uint8_t *eq = memchr(one.data, '=', one.len);
    *ret_name = slice_of(one.data, eq ? (size_t)(eq - one.data) : one.len);
    *ret_value = eq ? slice_of(eq + 1, one.len - ret_name->len - 1) : (struct slice){nullptr, 0};
    return true;
  }
  return false;
}

struct slice http_query_find(struct slice query, const char *wanted, unsigned *ret_count) {
  struct slice name, value, found = {nullptr, 0};
  uint8_t decoded[HTTP_QUERY_NAME_BYTES_MAX];
  *ret_count = 0;
  while (http_query_next(&query, &name, &value)) {
    int len = http_percent_decode(name, decoded, sizeof decoded);
    if (len < 0 || !slice_eq(slice_of(decoded, (size_t)len), slice_str(wanted))) continue;
    if ((*ret_count)++ == 0) found = value;
  }
  return found;
}

struct slice http_query_sole(struct slice query, const char *wanted, uint8_t *out, size_t cap,
                             size_t *used) {
  unsigned count;
  struct slice raw = http_query_find(query, wanted, &count);
  if (count != 1 || !raw.data) return (struct slice){nullptr, 0};
  int len = http_percent_decode(raw, out + *used, cap - *used);
  if (len < 0) return (struct slice){nullptr, 0};
  struct slice value = slice_of(out + *used, (size_t)len);
  *used += (size_t)len;
  return value;
}

int http_query_decode(struct slice raw, uint8_t *out, size_t cap) {
  int len = http_percent_decode(raw, out, cap);
  if (len < 0) return len;
  /* Only the encoded text tells a '+' from a "%2B". */
  for (size_t i = 0, at = 0; i < raw.len; i++, at++) {
    if (raw.data[i] == '%')
      i += 2;
    else if (raw.data[i] == '+')
      out[at] = ' ';
  }
  return len;
}
