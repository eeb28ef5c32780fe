/* sse_seal_test.c: the stored form of a seal, and every change to a row that must break it. */
#include "server/s3/format/sse_seal.h"

#include <criterion/criterion.h>

static const struct s3_sse sse = {.kind = S3_SSE_SERVER, .key = "key"};
static struct id128 bucket = {{1}};
static char name[] = "name", text[S3_SSE_TEXT_BYTES] = "AES256 hash k1";
static struct object_key key;

static void begin(void) {
  struct slice attr = s3_seal_begin(&sse, &bucket, slice_str(name), &(struct id128){{2}}, text);
  s3_seal_key(&sse, &bucket, slice_str(name), attr, &key);
}

static bool opens(struct row row) {
  struct byte_writer w = {.max = ROW_BYTES_MAX};
  struct object_key got;
  put_str16(&w, SLICE_LIT(S3_SSE_ATTR));
  put_str16(&w, slice_str(text));
  row.attrs_raw = slice_of(w.data, w.len);
  int err = s3_seal_open(&sse, &bucket, slice_str(name), &row, &got);
  byte_writer_free(&w);
  return err == 0;
}

/* The values come from Python's hmac and cryptography, by the formulas in the two headers. */
Test(sse_seal, the_stored_form_stays, .init = begin) {
  uint8_t bytes[5 + SEAL_TAG_LEN] = "plain";
  char hex[2 * sizeof bytes + 1];
  struct seal seal;
  seal_proof(key.bytes, 5, &key.manifest, s3_seal_proof_of(text));
  cr_assert_str_eq(text,
                   "sealed 02000000000000000000000000000000 00000000000000000000000000000000 "
                   "729a067aef3a5fc55fa0f57e8fb5c77b AES256 hash k1");
  cr_assert_eq(seal_begin(&seal, key.bytes, &(struct seal_blob){{{3}}, 7, 4, 4096}), 0);
  seal_close(&seal, &(struct seal_unit){bytes, sizeof bytes, 2, 9, 5});
  seal_end(&seal);
  hex_encode(bytes, sizeof bytes, hex);
  cr_assert_str_eq(hex, "61b543320f3be90d7fee4992a2301cb3338684933d");
}

Test(sse_seal, no_change_opens, .init = begin) {
  const struct row row = {.size = 5, .sealed = true};
  cr_assert_not(opens(row), "it is unfinished");
  seal_proof(key.bytes, 5, &key.manifest, s3_seal_proof_of(text));
  cr_assert(opens(row));
  cr_assert_not(opens((struct row){.size = 4, .sealed = true}));
  cr_assert_not(opens((struct row){.size = 0}));
  cr_assert_not(opens((struct row){.size = 5}));
  cr_assert_not(opens((struct row){.size = 5, .manifest_len = 64}));
  for (char *at = text; *at; at++) {
    char was = *at;
    *at = 0;
    cr_assert_not(opens(row));
    *at = was == '0' ? '1' : '0';
    cr_assert(was == ' ' || !opens(row), "%s", text);
    *at = was;
  }
  name[0] = 'g';
  cr_assert_not(opens(row));
  name[0] = 'n';
  bucket.bytes[0]++;
  cr_assert_not(opens(row));
}

Test(sse_seal, size_and_manifest_of_an_upload_are_bound, .init = begin) {
  s3_seal_complete(text, &key, 5, &(struct id128){{0xab}});
  cr_assert(opens((struct row){.size = 5, .manifest_len = 64}));
  cr_assert_not(opens((struct row){.size = 4, .manifest_len = 64}));
  cr_assert_not(opens((struct row){.size = 5, .sealed = true}));
  *strstr(text, "ab00") = 'c';
  cr_assert_not(opens((struct row){.size = 5, .manifest_len = 64}));
}
