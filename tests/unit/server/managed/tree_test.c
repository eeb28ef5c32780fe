/* tree_test.c: paths name the fields of a configuration, and a tree survives printing. */
#include "server/managed/tree.h"

#include <criterion/criterion.h>

#include "config/base/alloc.h"

#define START                                                    \
  "server: {region: eu, tls: [{cert_file: /c, key_file: /k}]}\n" \
  "remotes: [{name: far.away, url: u, secret_key_file: /s}]\n"   \
  "openid: [{name: sso, rules: [{claim: a, value: b}]}]\n"       \
  "encryption: {keys: [{name: '1', file: /one}]}\n"

static json_t *parsed(const char *yaml) {
  struct config_error e;
  json_t *tree = tree_parse("test", slice_str(yaml), &e);
  cr_assert(tree, "%s", e.text);
  return tree;
}

static void expect_diff(json_t *after, const char *path, const char *expected) {
  json_auto_t *before = parsed(START), *diff = tree_diff(before, after);
  _cleanup_free_ char *text = json_dumps(diff, JSON_COMPACT);
  for (char *quote; (quote = strchr(text, '"'));) memmove(quote, quote + 1, strlen(quote));
  cr_expect_str_eq(text, expected, "%s gives %s", path, text);
}

Test(tree, a_path_sets_one_field) {
  static const char *const cases[][2] = {
      {"server.region", "{added:[],changed:[server.region],removed:[]}"},
      {"repair.bandwidth", "{added:[repair.bandwidth],changed:[],removed:[]}"},
      {"server.tls.key_file", "{added:[],changed:[server.tls[0].key_file],removed:[]}"},
      {"server.tls[1].key_file", "{added:[server.tls[1].key_file],changed:[],removed:[]}"},
      {"remotes.far.away.url", "{added:[],changed:[remotes.far.away.url],removed:[]}"},
      {"remotes[0].url", "{added:[],changed:[remotes.far.away.url],removed:[]}"},
      {"remotes.far.url", "{added:[remotes.far.name,remotes.far.url],changed:[],removed:[]}"},
      {"remotes.far.away.secret_key",
       "{added:[remotes.far.away.secret_key],changed:[],removed:[remotes.far.away.secret_key_file]"
       "}"},
      {"openid.sso.rules[0].value", "{added:[],changed:[openid.sso.rules[0].value],removed:[]}"},
      {"encryption.keys.1.file", "{added:[],changed:[encryption.keys.1.file],removed:[]}"},
      {"", nullptr},
      {"server", nullptr},
      {"server.regio", nullptr},
      {"server.region.x", nullptr},
      {"server.tls", nullptr},
      {"server.tls[2].key_file", nullptr},
      {"server.tls[-1].key_file", nullptr},
      {"server.tls[", nullptr},
      {"remotes.url", nullptr},
      {"remotes.\xff.url", nullptr},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    json_auto_t *tree = parsed(START);
    struct tree_leaf leaf;
    struct config_error e;
    const int err = tree_reach(tree, cases[i][0], &leaf, &e);
    cr_assert_eq(err == 0, cases[i][1] != nullptr, "%s", cases[i][0]);
    if (err < 0) continue;
    tree_put(&leaf, json_string("new"));
    expect_diff(tree, cases[i][0], cases[i][1]);
  }
}

Test(tree, a_removal_leaves_no_empty_list) {
  static const char *const cases[][2] = {
      {"server.tls[0]", "server: {region: eu}"},
      {"server.tls", "server: {region: eu}"},
      {"remotes.far.away", "remotes: []"},
      {"remotes.far.away.secret_key", "remotes: [{name: far.away, url: u}]"},
      {"openid.sso.rules[0]", "openid: [{name: sso}]"},
      {"encryption.keys.1", "encryption: {}"},
      {"remotes.near", nullptr},
      {"server.tls[1]", nullptr},
      {"server.domain", nullptr},
      {"webhooks", nullptr},
      {"", nullptr},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    json_auto_t *tree = parsed(START), *expected = parsed(START);
    struct config_error e;
    cr_assert_eq(tree_remove(tree, cases[i][0], &e) == 0, cases[i][1] != nullptr, "%s",
                 cases[i][0]);
    if (!cases[i][1]) continue;
    json_auto_t *section = parsed(cases[i][1]);
    json_object_deln(expected, cases[i][1], strcspn(cases[i][1], ":"));
    json_object_update(expected, section);
    cr_expect(json_equal(tree, expected), "%s", cases[i][0]);
  }
}

Test(tree, a_new_encryption_key_goes_first) {
  json_auto_t *tree = parsed(START);
  struct tree_leaf leaf;
  struct config_error e;
  cr_assert_eq(tree_reach(tree, "encryption.keys.2.file", &leaf, &e), 0);
  cr_expect_eq(json_array_get(json_object_get(json_object_get(tree, "encryption"), "keys"), 0),
               leaf.item);
}

Test(tree, text_stays_text_in_yaml) {
  static const char *const texts[] = {"a: b # c", "\"'\\",     "{[*&!|>%@`", "null",
                                      "grüße 🙂", " x ",       "a\xc2\x85z", "a\u2028 z",
                                      "a\ufeffz", "a\xc2\x9fz"};
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
    json_auto_t *tree = parsed(START);
    struct tree_leaf leaf;
    struct config_error e;
    cr_assert_eq(tree_reach(tree, "remotes[0].secret_key", &leaf, &e), 0);
    tree_put(&leaf, json_string(texts[i]));
    _cleanup_free_ char *yaml = tree_print(tree);
    json_auto_t *again = parsed(yaml);
    cr_expect(json_equal(tree, again), "%s", yaml);
  }
}
