/* envelope_test.c: envelopes that others have made open, and ours are the same bytes. */
#include "server/minio/admin/envelope.h"

#include <criterion/criterion.h>

#include "config/base/err.h"
#include "config/base/hex.h"

#define PLAIN "{\"secretKey\":\"alicesecret\",\"status\":\"enabled\"}"
#define LEN (ENVELOPE_HEAD_LEN + sizeof PLAIN - 1 + ENVELOPE_TAG_LEN)

/* `mc admin user add` has sent the first two, the second with GODEBUG=cpu.aes=off. Python's
 * cryptography has made the third, which only a FIPS build of mc sends. */
static const char *const made[ENVELOPE_SUITES] = {
    "b21465c8188988d5fc8af87fec2aaca206091a760c76042358a1058c555125db000b630615e0405298e0e56aa21d5a"
    "e5cd509f9a64eb70a6f4e6482fa580314d0f0265356ad112220a6131b305db3670b470d243c049bbaf671b1be360c2"
    "6a3f98344065130484",
    "4441c2a0967acfd83a0e73aef9d90db924c7895b8fc70973cfd8445c42df64e4015e80288dd43f32a902d31349dfb7"
    "4456140a71b3744aa2d7fc2a08c24391e46826259229d47b62cf996a1efbf2f762ece04573491679bba2c4c33392e1"
    "7975ba44f9d01a9c9c",
    "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f02070707070707070758ae8e46b372"
    "0d8bba5617cdc9daa03ef58a66bf652609731039646666d861a740c0c4b31c70d75679836bf492212482736624dc0c"
    "382c4179af3a3447b8",
};

Test(envelope, the_format_is_that_of_mc) {
  for (unsigned suite = 0; suite < ENVELOPE_SUITES; suite++) {
    _cleanup_(byte_writer_free) struct byte_writer plain = {.max = 3 * LEN}, ours = {.max = LEN};
    uint8_t bytes[LEN];
    const struct slice theirs = slice_of(bytes, LEN);
    struct envelope_key key;
    cr_assert_eq(hex_decode(slice_str(made[suite]), bytes, LEN), 0);
    cr_assert_eq(envelope_head(theirs, &key), 0);
    cr_assert_eq(key.suite, suite);
    cr_assert_eq(envelope_derive(&key, SLICE_LIT("rootsecret")), 0);
    cr_assert_eq(envelope_open(&key, theirs, &plain), 0);
    cr_assert(slice_eq(slice_of(plain.data, plain.len), SLICE_LIT(PLAIN)));
    cr_assert_eq(envelope_seal(&key, bytes + ENVELOPE_SALT_LEN + 1, SLICE_LIT(PLAIN), &ours), 0);
    cr_assert(slice_eq(slice_of(ours.data, ours.len), theirs));
    cr_assert_eq(envelope_derive(&key, SLICE_LIT("another")), 0);
    cr_assert_eq(envelope_open(&key, theirs, &plain), ERR_INVALID);
  }
}

Test(envelope, a_full_last_fragment_has_no_empty_one_after_it) {
  static const uint8_t zeros[2 * ENVELOPE_FRAGMENT_BYTES_MAX];
  _cleanup_(byte_writer_free) struct byte_writer sealed = {.max = 2 * sizeof zeros};
  const struct envelope_key key = {.suite = ENVELOPE_ARGON2ID_AES_GCM};
  cr_assert_eq(envelope_seal(&key, zeros, slice_of(zeros, sizeof zeros), &sealed), 0);
  cr_assert_eq(sealed.len, ENVELOPE_HEAD_LEN + sizeof zeros + 2 * ENVELOPE_TAG_LEN);
}
