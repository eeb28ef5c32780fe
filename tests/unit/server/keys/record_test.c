/* record_test.c: which configured keys a stored record accepts, refuses and takes in. */
#include "server/keys/record.h"

#include <criterion/criterion.h>
#include <jansson.h>

#include "config/base/alloc.h"
#include "config/config.h"

/* A list of keys is written as "aX bY": each has a letter for its name, and one for its bytes. */
struct key_list {
  char names[4][2];
  struct config_cipher_key keys[4];
  struct config config;
};

static void key_list_parse(struct key_list *l, const char *text) {
  *l = (struct key_list){.config.encryption.keys = l->keys};
  for (size_t i = 0; 3 * i < strlen(text); i++) {
    l->names[i][0] = text[3 * i];
    l->keys[i].name = l->names[i];
    memset(l->keys[i].key, text[3 * i + 1], sizeof l->keys[i].key);
    l->config.encryption.key_count++;
  }
}

/* With `flag`, the entries are as 0.5.0 stored them before the end of its survey. */
static void record_load(struct known_keys *r, const char *text, bool flag) {
  struct key_list l;
  key_list_parse(&l, text);
  json_t *keys = json_array();
  for (unsigned i = 0; i < l.config.encryption.key_count; i++)
    json_array_append_new(keys, json_pack("[ssbss]", l.names[i],
                                          key_fingerprint_of(l.keys[i].key).hex, flag, "", ""));
  json_auto_t *doc =
      json_pack("{s:b, s:b, s:o}", "surveyed", !flag, "in_force", true, "keys", keys);
  _cleanup_free_ char *stored = json_dumps(doc, JSON_COMPACT);
  cr_assert_eq(known_keys_decode(slice_str(stored), r), 0);
  cr_assert_eq(r->surveyed, !flag);
}

Test(record, verdicts) {
  static const struct {
    const char *what, *recorded, *configured;
    const char *verdicts; /* accepted or changed */
    unsigned entries;
    bool lacks_twin; /* of the name a */
  } cases[] = {
      {"the first key", "", "aX", "a", 1},
      {"the same key", "aX", "aX", "a", 1},
      {"a rotation", "aX", "bY aX", "aa", 2},
      {"a missing key", "aX", "bY", "a", 2, true},
      {"a renamed key", "aX", "bX", "a", 2},
      {"a wrong key under an old name", "aX", "aY", "c", 1, true},
      {"a wrong key beside a new one", "aX", "aY bZ", "ca", 2, true},
      {"a name that its key has left", "aX", "aY bX", "aa", 3},
      {"the first of two keys with one name", "aX aY", "aX", "a", 2, true},
      {"the second of them", "aX aY", "aY", "a", 2, true},
      {"a third", "aX aY", "aZ", "c", 2, true},
      {"both, under two names", "aX aY", "aX bY", "aa", 3},
  };
  _cleanup_free_ struct known_keys *r = xcalloc(1, sizeof *r);
  for (size_t n = 0; n < 2 * ARRAY_LEN(cases); n++) {
    auto c = &cases[n / 2];
    struct key_list l;
    key_list_parse(&l, c->configured);
    record_load(r, c->recorded, n % 2);
    cr_assert_eq(known_keys_add_configured(r, &l.config), 0);
    cr_expect_eq(r->count, c->entries, "%s", c->what);
    cr_expect_eq(known_keys_lacks_twin(r, &l.config, "a"), c->lacks_twin, "%s", c->what);
    for (size_t i = 0; c->verdicts[i]; i++)
      cr_expect_eq(known_keys_judge(r, &l.config, &l.keys[i]),
                   c->verdicts[i] == 'a' ? KEY_ACCEPTED : KEY_CHANGED, "%s", c->what);
  }
}

Test(record, a_full_record_takes_no_key) {
  _cleanup_free_ struct known_keys *r = xcalloc(1, sizeof *r);
  struct key_list l;
  key_list_parse(&l, "aX bY");
  r->count = CIPHER_KEYS_KNOWN_MAX - 1;
  cr_assert_eq(known_keys_add_configured(r, &l.config), 0);
  cr_expect_eq(known_keys_judge(r, &l.config, &l.keys[0]), KEY_ACCEPTED);
  cr_expect_eq(known_keys_judge(r, &l.config, &l.keys[1]), KEY_SURPLUS);
}
