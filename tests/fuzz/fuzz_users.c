/* fuzz_users.c: the records of users, keys, groups and policies. What is taken is written back to
 * the same record, and a link that the text has is never dropped in silence. */
#include <jansson.h>

#include "server/identity/users_record.h"
#include "tests/fuzz/fuzz.h"

#define ROUND_TRIP(kind, first)                                                           \
  do {                                                                                    \
    struct byte_writer once = {.max = 1u << 20}, twice = {.max = 1u << 20};               \
    kind##_record_write(&(first), &once);                                                 \
    FUZZ_CHECK(!once.failed);                                                             \
    FUZZ_CHECK(kind##_record_parse(slice_of(once.data, once.len), &(first)) == 0);        \
    kind##_record_write(&(first), &twice);                                                \
    FUZZ_CHECK(slice_eq(slice_of(once.data, once.len), slice_of(twice.data, twice.len))); \
    byte_writer_free(&once);                                                              \
    byte_writer_free(&twice);                                                             \
  } while (0)

static void check_links(const json_t *doc, const char *field, const struct users_links *links) {
  const json_t *written = json_object_get(doc, field);
  FUZZ_CHECK(written ? json_is_object(written) : true);
  FUZZ_CHECK(json_object_size(written) == links->count && links->count <= USERS_LINKS_MAX);
  for (unsigned i = 0; i < links->count; i++) FUZZ_CHECK(link_name_valid(links->items[i].name));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static struct user_record user;
  static struct key_record key;
  static struct group_record group;
  static struct policy_record policy;
  const struct slice text = slice_of(data, size);
  json_t *doc = size ? json_loadb((const char *)data, size, 0, nullptr) : nullptr;
  if (user_record_parse(text, &user) == 0) {
    check_links(doc, "policies", &user.policies);
    check_links(doc, "groups", &user.groups);
    ROUND_TRIP(user, user);
  }
  if (key_record_parse(text, &key) == 0) {
    FUZZ_CHECK((json_object_get(doc, "expires") != nullptr) == (key.expires_ms != 0));
    ROUND_TRIP(key, key);
  }
  if (group_record_parse(text, &group) == 0) {
    check_links(doc, "policies", &group.policies);
    ROUND_TRIP(group, group);
  }
  if (policy_record_parse(text, &policy) == 0) ROUND_TRIP(policy, policy);
  json_decref(doc);
  return 0;
}
