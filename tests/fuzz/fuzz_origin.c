/* fuzz_origin.c: what proxies say. A preface is whole at exactly its length, and no text that a
 * client puts before a proxy's entry changes who asks. */
#include "config/base/err.h"
#include "server/http/http.h"
#include "tests/fuzz/fuzz.h"

static void check_preface(struct slice in) {
  struct http_origin said, again;
  int len = http_origin_parse_preface(in, &said);
  FUZZ_CHECK(len != 0 || in.len < HTTP_PREFACE_BYTES_MAX);
  if (len <= 0) return;
  FUZZ_CHECK((size_t)len <= in.len && !said.local && (said.secure || !said.tls_version));
  for (int part = 0; part <= len; part++)
    FUZZ_CHECK(http_origin_parse_preface(slice_of(in.data, (size_t)part), &again) ==
               (part < len ? 0 : len));
  FUZZ_CHECK(memcmp(&said, &again, sizeof said) == 0);
}

static void check_appended(const struct ip_nets *trusted, const char *name, struct slice sent,
                           const char *entry) {
  struct byte_writer w = {.max = sent.len + strlen(entry)};
  put_bytes(&w, sent);
  put_bytes(&w, slice_str(entry));
  struct http_request req = {.headers = {{slice_str(name), slice_of(w.data, w.len)}},
                             .header_count = 1,
                             .origin.local = true};
  char text[IP_TEXT_BYTES];
  FUZZ_CHECK(http_origin_read_headers(&req, trusted) == 0);
  FUZZ_CHECK(strcmp(ip_format(&req.origin.ip, text), "2001:db8::7") == 0);
  FUZZ_CHECK(!req.origin.secure && !req.origin.local);
  byte_writer_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static const char *const names[] = {"forwarded", "x-forwarded-for", "x-forwarded-proto"};
  static struct ip_nets trusted = {.count = 1};
  struct slice in = slice_of(data, size);
  FUZZ_CHECK(ip_net_parse(SLICE_LIT("10.0.0.0/9"), &trusted.items[0]) == 0);
  check_preface(in);
  check_appended(&trusted, names[0], in, ", for=\"[2001:db8::7]\"");
  check_appended(&trusted, names[1], in, ", 2001:db8::7, 10.0.0.1");

  struct http_request req = {0};
  for (unsigned i = 0; i < HTTP_HEADERS_MAX && in.len > 0; i++)
    req.headers[req.header_count++] =
        (struct http_header){slice_str(names[i % ARRAY_LEN(names)]), fuzz_until(&in, '\n')};
  int err = http_origin_read_headers(&req, &trusted);
  FUZZ_CHECK(err == 0 || (err == ERR_INVALID && !req.origin.proxied));
  FUZZ_CHECK(!req.origin.local);
  return 0;
}
