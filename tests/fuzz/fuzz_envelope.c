/* fuzz_envelope.c: what is sealed opens again, and nothing opens once it is altered or cut.
 *
 * The key's bytes are fixed, because deriving them takes 0.1 s and reads nothing but the salt. */
#include "config/base/err.h"
#include "server/minio/admin/envelope.h"
#include "tests/fuzz/fuzz.h"

static bool opens(const struct envelope_key *key, struct slice envelope, struct slice expected) {
  struct byte_writer plain = {.max = envelope.len};
  uint8_t *copy = fuzz_copy(envelope);
  int err = envelope_open(key, slice_of(copy, envelope.len), &plain);
  FUZZ_CHECK(err == 0 || err == ERR_INVALID);
  if (err == 0 && expected.data) FUZZ_CHECK(slice_eq(slice_of(plain.data, plain.len), expected));
  byte_writer_free(&plain);
  free(copy);
  return err == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static const uint8_t nonce[ENVELOPE_NONCE_LEN] = {1};
  const struct slice in = slice_of(data, size), any = {nullptr, 0};
  struct fuzz_rand rand = fuzz_rand_of(in, 0);
  struct envelope_key key = {.suite = size % ENVELOPE_SUITES};
  if (envelope_head(in, &key) == 0) FUZZ_CHECK(key.suite < ENVELOPE_SUITES);
  (void)opens(&key, in, any);

  struct byte_writer sealed = {.max = 2 * size + 100};
  FUZZ_CHECK(envelope_seal(&key, nonce, in, &sealed) == 0);
  FUZZ_CHECK(opens(&key, slice_of(sealed.data, sealed.len), in));
  FUZZ_CHECK(!opens(&key, slice_of(sealed.data, fuzz_below(&rand, sealed.len)), any));
  const size_t first = ENVELOPE_HEAD_LEN + ENVELOPE_FRAGMENT_BYTES_MAX + ENVELOPE_TAG_LEN;
  if (sealed.len > first) FUZZ_CHECK(!opens(&key, slice_of(sealed.data, first), any));
  const size_t derived = ENVELOPE_SALT_LEN + 1; /* These bytes count by way of the key. */
  sealed.data[derived + fuzz_below(&rand, sealed.len - derived)] ^= 1 << fuzz_below(&rand, 8);
  FUZZ_CHECK(!opens(&key, slice_of(sealed.data, sealed.len), any));
  byte_writer_free(&sealed);
  return 0;
}
