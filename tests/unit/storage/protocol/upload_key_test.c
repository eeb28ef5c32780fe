/* upload_key_test.c: where uploads and their parts stand: on the drives of their object, in order,
 * and told apart. */
#include "storage/protocol/upload_key.h"

#include <criterion/criterion.h>

#include "config/base/err.h"
#include "storage/protocol/placement.h"

static const struct id128 bucket = {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 0}};
static const struct id128 upload = {
    {0x01, 0x8f, 0xff, 0, 0, 1, 0xab, 0, 0, 0, 0, 0, 0, 0, 0, 0xcd}};

Test(upload_key, what_belongs_to_an_object_shares_its_partition) {
  struct id128 uploads = space_uuid(&bucket, SPACE_UPLOADS),
               parts = space_uuid(&bucket, SPACE_PARTS);
  uint8_t text[KEY_BYTES_MAX], key_text[OBJECT_KEY_BYTES_MAX];
  memset(key_text, 'k', sizeof key_text);
  for (size_t len = 1; len <= sizeof key_text; len += 93) {
    struct slice key = slice_of(key_text, len);
    unsigned partition = placement_partition(&bucket, key);
    size_t n = upload_key(key, &upload, text);
    cr_assert_eq(placement_partition(&uploads, slice_of(text, n)), partition);
    part_key(partition, &upload, 77, text);
    cr_assert_eq(placement_partition(&parts, slice_of(text, PART_KEY_LEN)), partition);
  }
}

Test(upload_key, what_was_put_together_comes_apart) {
  uint8_t text[KEY_BYTES_MAX];
  struct slice key;
  struct id128 id;
  unsigned partition, number;
  size_t n = upload_key(SLICE_LIT("a\x01"
                                  "b"),
                        &upload, text);
  cr_assert_eq(upload_key_parse(slice_of(text, n), &key, &id), 0);
  cr_assert(slice_eq(key, SLICE_LIT("a\x01"
                                    "b")) &&
            id128_eq(&id, &upload));
  cr_assert_eq(upload_key_parse(slice_of(text, n - 1), &key, &id), ERR_INVALID);
  cr_assert_eq(upload_key_parse(slice_of(text + 3, n - 3), &key, &id), ERR_INVALID, "no key");

  part_key(1023, &upload, 10000, text);
  cr_assert_eq(part_key_parse(slice_of(text, PART_KEY_LEN), &partition, &id, &number), 0);
  cr_assert(partition == 1023 && number == 10000 && id128_eq(&id, &upload));
  cr_assert_eq(part_key_parse(slice_of(text, PARTS_PREFIX_LEN), &partition, &id, &number), 0);
  cr_assert_eq(number, 0);
  cr_assert_eq(part_key_parse(slice_of(text, PART_KEY_LEN - 1), &partition, &id, &number),
               ERR_INVALID);
  text[PART_KEY_LEN - 1] = 'x';
  cr_assert_eq(part_key_parse(slice_of(text, PART_KEY_LEN), &partition, &id, &number), ERR_INVALID);
}

Test(upload_key, spaces_are_told_apart_and_lead_back) {
  struct id128 uploads = space_uuid(&bucket, SPACE_UPLOADS), back;
  cr_assert_eq(space_of(&bucket), SPACE_OBJECTS);
  cr_assert_eq(space_of(&uploads), SPACE_UPLOADS);
  back = space_uuid(&uploads, SPACE_OBJECTS);
  cr_assert(id128_eq(&back, &bucket));
}
