/* instance_test.c: the instances of a bucket share no space and no blob, and are one bucket. */
#include "storage/protocol/instance.h"

#include <criterion/criterion.h>

#include "storage/protocol/upload_key.h"

static const struct id128 bucket = {{1, 2, 3, [14] = 4}};

Test(instance, every_space_of_every_instance_has_a_byte_of_its_own) {
  const enum key_space spaces[] = {SPACE_OBJECTS, SPACE_UPLOADS, SPACE_PARTS};
  const struct id128 registers = version_registers_of(&bucket);
  bool taken[256] = {false};
  for (unsigned i = 0; i < 3 * (INSTANCES_MAX + 1); i++) {
    const struct id128 first = space_uuid(&bucket, spaces[i % 3]),
                       id = instance_uuid(&first, i / 3), parts = space_uuid(&id, SPACE_PARTS),
                       identity = bucket_identity(&id), set = version_registers_of(&id);
    cr_assert_not(taken[id.bytes[15]]);
    taken[id.bytes[15]] = true;
    cr_assert_eq(first.bytes[15], spaces[i % 3]);
    cr_assert_eq(space_of(&id), spaces[i % 3]);
    cr_assert_eq(instance_of(&parts), i / 3);
    cr_assert(id128_eq(&identity, &bucket) && id128_eq(&set, &registers));
  }
  for (unsigned last = 0; last < 256; last++) {
    const struct id128 id = {{[15] = (uint8_t)last}}, moved = instance_uuid(&id, 0);
    cr_assert_eq(space_is_of_bucket(&id), taken[last]);
    if ((last > 0 && last < 128) || last == 0xf3) cr_assert(!taken[last] && id128_eq(&moved, &id));
  }
}

Test(instance, a_stored_id_leads_back_to_its_blob_and_upload) {
  const struct id128 upload = {{9}}, zero = {{0}}, blob = manifest_data_id(&upload, SLICE_LIT("m"));
  for (unsigned number = 0; number <= INSTANCES_MAX; number++) {
    const struct id128 instance = instance_uuid(&bucket, number),
                       stored = instance_blob(&instance, &blob),
                       back = instance_blob(&instance, &stored),
                       none = instance_blob(&instance, &zero), its = upload_of_data(&stored);
    cr_assert_eq(stored.bytes[15] ^ blob.bytes[15], number);
    cr_assert(id128_eq(&back, &blob) && id128_is_zero(&none) && id128_eq(&its, &upload));
  }
}
