/* empty_headers.c: see empty_headers.h. */
#include "server/s3/format/empty_headers.h"

/* This table says which headers stay although they are empty. A name that ends in a hyphen is a
 * prefix, and the first matching row counts. */
static const struct {
  const char *name;
  bool stays;
} exceptions[] = {
    /* The value is the client's own, and an empty one is a value: S3 stores it. */
    {"x-amz-meta-", true},
    /* S3: 400 InvalidArgument. Without them a copy would become an empty object in the target's
     * place, or a part the whole source. */
    {"x-amz-copy-source", true},
    {"x-amz-copy-source-range", true},
    /* S3: 400 InvalidArgument, for it is neither a hash nor a name of a payload. */
    {"x-amz-content-sha256", true},
    /* S3: 400, the value of the checksum is invalid. The other headers of that name only say how
     * checksums are treated. */
    {"x-amz-checksum-algorithm", false},
    {"x-amz-checksum-mode", false},
    {"x-amz-checksum-type", false},
    {"x-amz-checksum-", true},
    /* An empty condition is refused or does not hold. Ignoring it would let through what the client
     * wanted to prevent. */
    {"x-amz-copy-source-if-", true},
    {"x-amz-if-match-", true},
    {"x-amz-mp-object-size", true},
    {"x-amz-expected-bucket-owner", true},
    {"x-amz-source-expected-bucket-owner", true},
    /* An empty key is refused. Ignoring it would store in clear what the client wants encrypted. */
    {"x-amz-server-side-encryption-customer-key", true},
    /* Refused with any value: what shall be appended would replace the object. */
    {"x-amz-write-offset-bytes", true},
};

static bool empty_stays(struct slice name) {
  for (size_t i = 0; i < ARRAY_LEN(exceptions); i++) {
    struct slice e = slice_str(exceptions[i].name);
    bool all = e.data[e.len - 1] == '-';
    if (all ? slice_starts_with(name, e) : slice_eq(name, e)) return exceptions[i].stays;
  }
  return false;
}

unsigned s3_empty_drop(struct http_header *headers, unsigned count) {
  unsigned kept = 0;
  for (unsigned i = 0; i < count; i++) {
    struct slice name = headers[i].name;
    /* Forms call two of them by shorter names. */
    bool amz = slice_starts_with(name, SLICE_LIT("x-amz-")) || slice_eq(name, SLICE_LIT("acl")) ||
               slice_eq(name, SLICE_LIT("tagging"));
    if (headers[i].value.len == 0 && amz && !empty_stays(name)) continue;
    headers[kept++] = headers[i];
  }
  return kept;
}
