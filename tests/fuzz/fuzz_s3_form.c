/* fuzz_s3_form.c: a browser's form in pieces of any size means what the whole means; and the policy
 * documents that stand in it.
 *
 * The first byte says which; a form's second and third are the sizes of pieces and of room. */
#include "config/base/err.h"
#include "server/s3/format/error.h"
#include "server/s3/format/form.h"
#include "server/s3/format/form_policy.h"
#include "tests/fuzz/fuzz.h"

#define TYPE SLICE_LIT("multipart/form-data; boundary=b")

/* What a form gives: the file's bytes; its fields stand in `f`. */
static int feed(struct form *f, struct slice text, size_t step, size_t room, uint8_t *out,
                size_t *ret_len) {
  *ret_len = 0;
  int err = form_begin(f, TYPE);
  FUZZ_CHECK(err == 0);
  while (err == 0 && text.len > 0 && f->state != FORM_DONE) {
    struct slice in = slice_of(text.data, MIN(step, text.len));
    size_t given = in.len;
    while (err == 0 && f->state != FORM_DONE) {
      size_t n, left = in.len;
      enum form_state before = f->state;
      err = form_feed(f, &in, out + *ret_len, room, &n);
      FUZZ_CHECK(n <= room && in.len <= left);
      *ret_len += n;
      if (n == 0 && in.len == left && f->state == before) break;
    }
    text = slice_of(text.data + given, text.len - given);
  }
  return err;
}

static void form(struct slice in) {
  static struct form whole, cut;
  size_t step = 1 + fuzz_u8(&in) % 64u, room = 1 + fuzz_u8(&in) % 64u;
  size_t cap = in.len + 256, len[2];
  uint8_t *text = fuzz_copy(in), *out[2] = {malloc(cap), malloc(cap)};
  int err = feed(&whole, slice_of(text, in.len), SIZE_MAX, in.len + 1, out[0], &len[0]);
  int again = feed(&cut, slice_of(text, in.len), step, room, out[1], &len[1]);
  FUZZ_CHECK(err == again);
  FUZZ_CHECK(err == 0 || err == ERR_BODY_INVALID || err == ERR_NOT_FOUND || err == ERR_TOO_LARGE);
  if (err == 0) {
    FUZZ_CHECK(whole.state == cut.state && whole.field_count == cut.field_count);
    FUZZ_CHECK(len[0] == len[1] && (len[0] == 0 || memcmp(out[0], out[1], len[0]) == 0));
    FUZZ_CHECK(len[0] <= in.len && whole.used <= FORM_BYTES_MAX);
    for (unsigned i = 0; i < whole.field_count; i++) {
      FUZZ_CHECK(slice_eq(whole.fields[i].name, cut.fields[i].name));
      FUZZ_CHECK(slice_eq(whole.fields[i].value, cut.fields[i].value));
    }
  }
  free(text);
  free(out[0]);
  free(out[1]);
}

static void content_type(struct slice in) {
  static struct form f;
  uint8_t *text = fuzz_copy(in);
  if (form_begin(&f, slice_of(text, in.len)) == 0)
    FUZZ_CHECK(f.mark_len > 4 && f.mark_len <= sizeof f.mark);
  free(text);
}

static void policy(struct slice in) {
  uint8_t *text = fuzz_copy(in);
  struct http_header fields[] = {{SLICE_LIT("key"), SLICE_LIT("k")},
                                 {SLICE_LIT("acl"), SLICE_LIT("private")}};
  struct form_policy_args args = {.document = slice_of(text, in.len),
                                  .fields = fields,
                                  .field_count = 2,
                                  .bucket = SLICE_LIT("buck"),
                                  .key = SLICE_LIT("k"),
                                  .now_wall_ms = 1764521629572ull};
  struct form_policy got;
  int refused = form_policy_check(&args, &got);
  if (refused == 0) {
    /* A policy that passes has an expiration and conditions. */
    FUZZ_CHECK(memmem(text, in.len, "xpiration", 9) && memmem(text, in.len, "onditions", 9));
    FUZZ_CHECK(got.min <= got.max || got.max != UINT64_MAX);
  } else {
    FUZZ_CHECK(refused == S3E_ACCESS_DENIED || refused == S3E_INVALID_POLICY_DOCUMENT);
    FUZZ_CHECK(got.words[0] && memchr(got.words, 0, sizeof got.words));
  }
  free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct slice in = {data, size};
  switch (fuzz_u8(&in) % 3) {
    case 0:
      form(in);
      break;
    case 1:
      content_type(in);
      break;
    default:
      policy(in);
      break;
  }
  return 0;
}
