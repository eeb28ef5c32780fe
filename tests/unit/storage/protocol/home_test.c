/* home_test.c: the homes of a bucket share no space and no blob, and are one bucket. */
#include "storage/protocol/home.h"

#include <criterion/criterion.h>

#include "storage/protocol/upload_key.h"

static const struct id128 bucket = {{1, 2, 3, [14] = 4}};

Test(home, every_space_of_every_home_has_a_byte_of_its_own) {
  const enum key_space spaces[] = {SPACE_OBJECTS, SPACE_UPLOADS, SPACE_PARTS};
  const struct id128 registers = version_registers_of(&bucket);
  bool taken[256] = {false};
  for (unsigned i = 0; i < 3 * (HOMES_MAX + 1); i++) {
    const struct id128 first = space_uuid(&bucket, spaces[i % 3]), id = home_uuid(&first, i / 3),
                       parts = space_uuid(&id, SPACE_PARTS), identity = bucket_identity(&id),
                       set = version_registers_of(&id);
    cr_assert_not(taken[id.bytes[15]]);
    taken[id.bytes[15]] = true;
    cr_assert_eq(first.bytes[15], spaces[i % 3]);
    cr_assert_eq(space_of(&id), spaces[i % 3]);
    cr_assert_eq(home_of(&parts), i / 3);
    cr_assert(id128_eq(&identity, &bucket) && id128_eq(&set, &registers));
  }
  for (unsigned last = 0; last < 256; last++) {
    const struct id128 id = {{[15] = (uint8_t)last}}, moved = home_uuid(&id, 0);
    cr_assert_eq(space_is_of_bucket(&id), taken[last]);
    if ((last > 0 && last < 128) || last == 0xf3) cr_assert(!taken[last] && id128_eq(&moved, &id));
  }
}

Test(home, a_stored_id_leads_back_to_its_blob_and_upload) {
  const struct id128 upload = {{9}}, zero = {{0}}, blob = manifest_data_id(&upload, SLICE_LIT("m"));
  for (unsigned number = 0; number <= HOMES_MAX; number++) {
    const struct id128 home = home_uuid(&bucket, number), stored = home_blob(&home, &blob),
                       back = home_blob(&home, &stored), none = home_blob(&home, &zero),
                       its = upload_of_data(&stored);
    cr_assert_eq(stored.bytes[15] ^ blob.bytes[15], number);
    cr_assert(id128_eq(&back, &blob) && id128_is_zero(&none) && id128_eq(&its, &upload));
  }
}
