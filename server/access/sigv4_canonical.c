/* sigv4_canonical.c: the canonical request and the string to sign; see sigv4_canonical.h.
 *
 *   METHOD \n path \n query \n (name:value\n for each signed header) \n names \n payload
 *
 * Source: Amazon S3 API reference, "Signature Calculations for the Authorization Header". */
#include "server/access/sigv4_canonical.h"

#include <stdlib.h>

#include "config/base/hex.h"
#include "config/util/percent.h"
#include "server/http/query.h"
#include "server/http/token.h"

#define DECODED_BYTES_MAX HTTP_TARGET_BYTES_MAX
#define OTHER_SPACES (SIGV4_TABS | SIGV4_UNICODE_SPACES)

struct pair {
  struct slice name, value; /* encoded */
};

/* Decodes and encodes again; false for a bad escape. In a query a plus is a blank. */
static bool put_recoded(struct byte_writer *w, struct slice raw, bool is_path) {
  uint8_t decoded[DECODED_BYTES_MAX];
  int len = is_path ? http_percent_decode(raw, decoded, sizeof decoded)
                    : http_query_decode(raw, decoded, sizeof decoded);
  if (len < 0) return false;
  put_url(w, slice_of(decoded, (size_t)len), is_path);
  return true;
}

static int pair_cmp(const void *a, const void *b) {
  const struct pair *x = a, *y = b;
  int c = slice_cmp(x->name, y->name);
  return c != 0 ? c : slice_cmp(x->value, y->value);
}

static bool put_query(struct byte_writer *w, const struct sigv4 *a, struct slice query) {
  /* An escape triples a byte. The buffer gets that room at once, so the pairs in it never move. */
  _cleanup_(byte_writer_free) struct byte_writer texts = {.max = 3 * query.len};
  struct pair pairs[SIGV4_PAIRS_MAX];
  unsigned count = 0;
  struct slice name, value;
  byte_writer_reserve(&texts, texts.max);
  if (!texts.data) return query.len == 0;
  while (http_query_next(&query, &name, &value)) {
    const size_t name_at = texts.len;
    if (count == SIGV4_PAIRS_MAX || !put_recoded(&texts, name, false)) return false;
    const size_t value_at = texts.len;
    if (value.data && !put_recoded(&texts, value, false)) return false;
    pairs[count] = (struct pair){slice_of(texts.data + name_at, value_at - name_at),
                                 slice_of(texts.data + value_at, texts.len - value_at)};
    if (!a->presigned || !slice_eq(pairs[count].name, SLICE_LIT("X-Amz-Signature"))) count++;
  }
  if (texts.failed) return false;
  if (count > 1) qsort(pairs, count, sizeof *pairs, pair_cmp);
  for (unsigned i = 0; i < count; i++) {
    if (i > 0) put_u8(w, '&');
    put_bytes(w, pairs[i].name);
    put_u8(w, '=');
    put_bytes(w, pairs[i].value);
  }
  return true;
}

/* Returns the length of the white space character at text[at], or 0 if there is none. */
static size_t space_len(struct slice text, size_t at, unsigned spelling) {
  static const char *const spaces[] = {"\xc2\x85", "\u00a0", "\u1680", "\u2000", "\u2001",
                                       "\u2002",   "\u2003", "\u2004", "\u2005", "\u2006",
                                       "\u2007",   "\u2008", "\u2009", "\u200a", "\u2028",
                                       "\u2029",   "\u202f", "\u205f", "\u3000"};
  const uint8_t first = text.data[at];
  if (first < 0xc2 || !(spelling & SIGV4_UNICODE_SPACES)) return first == ' ' || first == '\t';
  for (size_t i = 0; i < ARRAY_LEN(spaces); i++)
    if (slice_starts_with(slice_of(text.data + at, text.len - at), slice_str(spaces[i])))
      return strlen(spaces[i]);
  return 0;
}

static bool has_other_spaces(const struct sigv4_request *r, unsigned spelling) {
  for (unsigned i = 0; i < r->header_count; i++) {
    const struct slice value = r->headers[i].value;
    for (size_t at = 0; at < value.len; at++)
      if (value.data[at] != ' ' && space_len(value, at, spelling)) return true;
  }
  return false;
}

/* Writes the words of a value with one blank between them. */
static void put_words(struct byte_writer *w, struct slice value, unsigned spelling) {
  const size_t begin = w->len;
  bool after_space = false;
  for (size_t at = 0; at < value.len;) {
    const size_t space = space_len(value, at, spelling);
    if (!space && after_space && w->len > begin) put_u8(w, ' ');
    if (!space) put_u8(w, value.data[at]);
    after_space = space > 0;
    at += space ? space : 1;
  }
}

/* The values of one header, trimmed, runs of blanks as one, repeated ones joined by commas. */
static void put_header(struct byte_writer *w, const struct sigv4_request *r, struct slice name,
                       unsigned spelling) {
  bool first = true;
  put_bytes(w, name);
  put_u8(w, ':');
  for (unsigned i = 0; i < r->header_count; i++) {
    if (!slice_eq(r->headers[i].name, name)) continue;
    if (!first) put_u8(w, ',');
    first = false;
    if (spelling & OTHER_SPACES) {
      put_words(w, r->headers[i].value, spelling);
      continue;
    }
    /* Word by word, because a session token is one word of up to some kilobytes. */
    for (struct slice left = r->headers[i].value; left.len > 0;) {
      const uint8_t *blank = memchr(left.data, ' ', left.len);
      size_t n = blank ? (size_t)(blank - left.data) + 1 : left.len;
      put_bytes(w, slice_of(left.data, n));
      while (n < left.len && left.data[n] == ' ') n++;
      left = slice_of(left.data + n, left.len - n);
    }
  }
  put_u8(w, '\n');
}

static void put_headers(struct byte_writer *w, const struct sigv4_request *r, const struct sigv4 *a,
                        unsigned spelling) {
  struct slice list = a->signed_headers;
  while (list.len > 0) put_header(w, r, http_cut(&list, ';'), spelling);
  put_u8(w, '\n');
  put_bytes(w, a->signed_headers);
}

bool sigv4_canonical(const struct sigv4_request *r, const struct sigv4 *a, struct slice payload,
                     unsigned spelling, struct byte_writer *w) {
  if (spelling & OTHER_SPACES && !has_other_spaces(r, spelling)) return false;
  put_bytes(w, r->method);
  put_u8(w, '\n');
  if (spelling & SIGV4_RAW_PATH) {
    _cleanup_(byte_writer_free) struct byte_writer usual = {.max = SIGV4_CANONICAL_BYTES_MAX};
    if (put_recoded(&usual, r->path, true) && slice_eq(slice_of(usual.data, usual.len), r->path))
      return false;
    put_bytes(w, r->path);
  } else if (!put_recoded(w, r->path, true)) {
    return false;
  }
  put_u8(w, '\n');
  if (spelling & SIGV4_RAW_QUERY) {
    /* A presigned query holds its own signature, so no client signs it in its raw form. */
    if (a->presigned || !r->query.data) return false;
    _cleanup_(byte_writer_free) struct byte_writer usual = {.max = SIGV4_CANONICAL_BYTES_MAX};
    if (put_query(&usual, a, r->query) && slice_eq(slice_of(usual.data, usual.len), r->query))
      return false;
    put_bytes(w, r->query);
  } else if (!put_query(w, a, r->query)) {
    return false;
  }
  put_u8(w, '\n');
  put_headers(w, r, a, spelling);
  put_u8(w, '\n');
  put_bytes(w, payload);
  return true;
}

void sigv4_string_to_sign(const struct sigv4 *a, struct slice canonical, struct byte_writer *w) {
  uint8_t hash[SHA256_LEN];
  char hex[2 * SHA256_LEN + 1];
  sha256(canonical.data, canonical.len, hash);
  hex_encode(hash, sizeof hash, hex);
  put_bytes(w, SLICE_LIT("AWS4-HMAC-SHA256\n"));
  put_bytes(w, slice_str(a->timestamp));
  put_u8(w, '\n');
  put_bytes(w, a->scope);
  put_u8(w, '\n');
  put_bytes(w, slice_str(hex));
}
