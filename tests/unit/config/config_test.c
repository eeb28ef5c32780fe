/* config_test.c: documents, defaults, and the rules that take more than one field. */
#include "config/config.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/base/err.h"
#include "tests/unit/config/config_bed.h"

#define SECRET "0123456789abcdef"

TestSuite(config, .init = config_bed_setup, .fini = config_bed_teardown);

Test(config, no_yaml_and_no_document) {
  cr_assert_str_eq(refusal(""), "kofn.yaml:1: the file is empty");
  cr_assert_str_eq(refusal("# a comment\n\n"), "kofn.yaml:1: the file is empty");
  cr_assert_str_eq(refusal("- a\n"), "kofn.yaml:1: must be a mapping of sections, not a list");
  cr_assert_str_eq(refusal("word"), "kofn.yaml:1: must be a mapping of sections, not a value");
  cr_assert_not_null(strstr(refusal("hosts: [\nserver: {"), "not YAML: "));
  cr_assert_not_null(strstr(refusal("a: \"\\x00\""), "unknown field"));
  cr_assert_not_null(strstr(refusal("[a]: b"), "must be a word"));
  cr_assert_str_eq(refusal("server: {}\n---\nserver: {}\n"),
                   "kofn.yaml:2: a second YAML document begins here; one is allowed");
  cr_assert_str_eq(refusal("hosts: &h\n  - id: n1\n    drives: *h\n"),
                   "kofn.yaml:2: hosts[0].drives[0].id: unknown field "
                   "(known: name, path, index_path, size)");
  cr_assert_str_eq(refusal("server: {}\n"), "kofn.yaml:1: hosts: is missing (a list of 1 to 128)");
  cr_assert_str_eq(refusal("server: {}\nhosts: []\n"),
                   "kofn.yaml:2: hosts: is empty (a list of 1 to 128)");
  cr_assert_str_eq(refusal("server: 5\n"), "kofn.yaml:1: server: must be a mapping, not a value");
}

/* libyaml needs minutes for such a file: it is refused before. */
Test(config, deep_nesting_and_many_anchors_are_refused) {
  static char text[1 << 19];
  memset(text, '[', sizeof text - 1);
  /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): this is one piece of a text. */
  memcpy(text, "a: ", 3);
  cr_assert_str_eq(refusal(text), "kofn.yaml:1: nested deeper than 16 levels");
  size_t n = 0;
  for (unsigned i = 0; n + 32 < sizeof text; i++)
    n += (size_t)snprintf(text + n, sizeof text - n, "%s&a%u x,", i ? "" : "users: [", i);
  cr_assert_str_eq(refusal(text), "kofn.yaml:1: more than 64 anchors");
}

Test(config, files_that_cannot_be_read) {
  struct config_error e;
  struct config *s = nullptr;
  cr_assert_eq(config_load("/nonexistent/kofn.yaml", &s, &e), ERR_CONFIG);
  cr_assert_str_eq(e.text,
                   "/nonexistent/kofn.yaml: No such file or directory; `namei -l "
                   "/nonexistent/kofn.yaml` shows which part is missing");
  cr_assert_eq(config_load(config_dir, &s, &e), ERR_CONFIG);
  const char *big = write_file("big", "");
  cr_assert_eq(truncate(big, CONFIG_FILE_BYTES_MAX + 1), 0);
  cr_assert_eq(config_load(big, &s, &e), ERR_CONFIG);
  cr_assert_not_null(strstr(e.text, "larger than 1 MiB"));
  cr_assert_null(s);
}

#define HOST1 "  - {id: n1, address: \"n1:9001\", drives: [/data/d1, /data/d2]}\n"
#define HOST2 "  - {id: n2, address: \"n2:9001\", drives: [/data/d1, /data/d2]}\n"
#define HOST3 "  - {id: n3, address: \"n3:9001\", drives: [/data/d1, /data/d2]}\n"
#define HOSTS "hosts:\n" HOST1 HOST2 HOST3
#define POOLS "pools: [{name: default, k: 2, m: 1}]\n"
#define USERS "users: [{access_key: rootkey, secret_key: rootsecret}]\n"
#define CLUSTER "cluster: {name: demo, secret: " SECRET "}\n"
#define SERVER "server: {host: n2}\n"

Test(config, what_is_not_given_gets_its_default) {
  struct config *s = accept_settings(CLUSTER HOSTS POOLS USERS SERVER);
  cr_assert_str_eq(s->server.s3_listen, "0.0.0.0:9000");
  cr_assert_str_eq(s->server.admin_listen, "127.0.0.1:9002");
  cr_assert_str_eq(s->server.peer_listen, ":9001");
  cr_assert_str_eq(s->server.state_dir, "/var/lib/kofn");
  cr_assert_str_eq(s->server.region, "us-east-1");
  cr_assert_eq(s->server.log_level, LOG_INFO);
  cr_assert_eq(s->server.shutdown_grace_ms, 30000u);
  cr_assert_eq(s->server.peer_timeout_ms, 5000u);
  cr_assert_eq(s->server.buffer_wait_ms, 10000u);
  cr_assert_eq(s->server.header_timeout_ms, 30000u);
  cr_assert_eq(s->server.idle_timeout_ms, 60000u);
  cr_assert_eq(s->server.body_timeout_ms, 60000u);
  cr_assert_eq(s->server.connections_max, 0u);
  cr_assert_eq(s->server.buffer_bytes, UINT64_MAX);
  cr_assert_eq(s->drive.inline_max_bytes, 16384u);
  cr_assert_eq(s->drive.reserve_bytes, UINT64_MAX);
  cr_assert_eq(s->drive.index_map_bytes, UINT64_MAX);
  cr_assert_eq(s->drive.trash_delay_ms, 60000u);
  cr_assert_eq(s->drive.reader_threads, 0u);
  cr_assert_not(s->server.anonymous);
  cr_assert_str_eq(s->default_pool, "default");
  cr_assert_str_eq(s->pools[0].technique, "xor");
  cr_assert_eq(s->pools[0].stripe_unit_bytes, 65536u);
  cr_assert_null(s->pools[0].drives);
  cr_assert_str_eq(s->hosts[0].zone, "n1");
  cr_assert_str_eq(s->hosts[0].drives[1].name, "/data/d2");
  cr_assert_str_eq(s->users[0].name, "rootkey");
  cr_assert_eq(s->cluster.secret_len, strlen(SECRET));
  cr_assert_eq(memcmp(s->cluster.secret, SECRET, strlen(SECRET)), 0);
  cr_assert_str_eq(config_self(s)->id, "n2");
  config_free(s);
}

Test(config, what_is_listed_twice_is_refused) {
  cr_assert_str_eq(refusal(CLUSTER "hosts:\n" HOST1 HOST2 HOST1 POOLS USERS SERVER),
                   "kofn.yaml:5: hosts[2].id: \"n1\" is taken by hosts[0] (line 3)");
  cr_assert_str_eq(
      refusal(CLUSTER "hosts:\n" HOST1 "  - {id: n2, address: \"n1:9001\", drives: [/d]}\n" POOLS),
      "kofn.yaml:4: hosts[1].address: \"n1:9001\" is taken by hosts[0] (line 3)");
  cr_assert_str_eq(
      refusal("hosts:\n  - id: n1\n    address: \"n1:9001\"\n    drives:\n      - /d1\n"
              "      - {name: x, path: /d1/}\n" POOLS),
      "kofn.yaml:6: hosts[0].drives[1].path: \"/d1\" is listed twice (first in line 5)");
  cr_assert_str_eq(refusal("hosts:\n  - id: n1\n    address: \"n1:9001\"\n    drives:\n      - "
                           "{name: x, path: /d1}\n"
                           "      - {name: x, path: /d2}\n" POOLS),
                   "kofn.yaml:6: hosts[0].drives[1].name: \"x\" is listed twice (first in line 5)");
  cr_assert_str_eq(
      refusal(CLUSTER HOSTS "pools:\n  - {name: a, k: 1, m: 1}\n  - {name: a, k: 2, m: 1}\n"),
      "kofn.yaml:8: pools[1].name: \"a\" is taken by pools[0] (line 7)");
  cr_assert_str_eq(refusal(CLUSTER HOSTS POOLS
                           "users:\n  - {name: a, access_key: rootkey, secret_key: rootsecret}\n"
                           "  - {name: b, access_key: rootkey, secret_key: rootsecret}\n"),
                   "kofn.yaml:9: users[1].access_key: \"rootkey\" is taken by users[0] (line 8)");
  cr_assert_str_eq(refusal(CLUSTER HOSTS POOLS
                           "users:\n  - {name: a, access_key: rootkey, secret_key: rootsecret}\n"
                           "  - {name: a, access_key: otherkey, secret_key: rootsecret}\n"),
                   "kofn.yaml:9: users[1].name: \"a\" is taken by users[0] (line 8)");
}

/* The name that a user has for want of one becomes the owner of buckets. */
Test(config, an_access_key_that_is_no_name_needs_one) {
#define KEY64 "kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk"
  cr_assert_str_eq(
      refusal(CLUSTER HOSTS POOLS "users: [{access_key: " KEY64
                                  ", secret_key: rootsecret}]\n" SERVER),
      "kofn.yaml:7: users[0].name: is missing, and the access key is not a valid user name "
      "(1 to 63 of A-Z a-z 0-9 . _ -)");
  cr_assert_not_null(strstr(
      refusal(CLUSTER HOSTS POOLS "users: [{access_key: 'a\"c', secret_key: rootsecret}]\n" SERVER),
      "users[0].name: is missing"));
  struct config *s = accept_settings(CLUSTER HOSTS POOLS "users: [{name: u, access_key: " KEY64
                                                         ", secret_key: rootsecret}]\n" SERVER);
  cr_assert_str_eq(s->users[0].name, "u");
  config_free(s);
#undef KEY64
}

Test(config, pools_that_cannot_be) {
#define POOL(text) refusal(CLUSTER HOSTS "pools:\n  - {name: a, " text "}\n" USERS SERVER)
  cr_assert_str_eq(POOL("k: 31, m: 2"),
                   "kofn.yaml:7: pools[0].k: k + m = 33 is out of range (1 to 32)");
  cr_assert_str_eq(POOL("k: 33, m: 2"), "kofn.yaml:7: pools[0].k: 33 is out of range (1 to 32)");
  cr_assert_str_eq(POOL("k: 0, m: 2"), "kofn.yaml:7: pools[0].k: 0 is out of range (1 to 32)");
  cr_assert_str_eq(
      POOL("k: 4, m: 2, technique: xor"),
      "kofn.yaml:7: pools[0].technique: xor makes one parity chunk, and m is 2 (1 to 1)");
  cr_assert_str_eq(
      POOL("k: 4, m: 2, technique: none"),
      "kofn.yaml:7: pools[0].technique: none makes no parity chunk, and m is 2 (0 to 0)");
  cr_assert_str_eq(
      POOL("k: 4, m: 0, technique: cauchy"),
      "kofn.yaml:7: pools[0].technique: m = 0 has no parity chunk, so the technique is none");
  cr_assert_str_eq(
      POOL("k: 4, m: 2, technique: liberation"),
      "kofn.yaml:7: pools[0].technique: \"liberation\" is not a technique (none, reed_sol_van, "
      "cauchy, xor or xor3p)");
  cr_assert_str_eq(refusal("default_pool: b\n" CLUSTER HOSTS POOLS USERS SERVER),
                   "kofn.yaml:1: default_pool: \"b\" is not one of the pools");
  cr_assert_str_eq(
      refusal(CLUSTER HOSTS "pools: [{name: a, k: 1, m: 1}, {name: b, k: 1, m: 1}]\n" USERS SERVER),
      "kofn.yaml:1: default_pool: is missing: there are 2 pools, none named default");
}

Test(config, authentication_is_asked_for) {
  cr_assert_str_eq(
      refusal(HOSTS POOLS USERS SERVER),
      "kofn.yaml:1: cluster.secret: is missing: 3 hosts need a shared secret (16 to 256 "
      "printable characters; or "
      "secret_file, or KOFN_CLUSTER_SECRET)");
  cr_assert_str_eq(refusal("cluster: {secret: short}\n" HOSTS POOLS USERS SERVER),
                   "kofn.yaml:1: cluster.secret: has too few characters (16 to 256 "
                   "printable characters)");
  config_free(accept_settings(CLUSTER HOSTS POOLS SERVER)); /* a root is made at the first start */
  config_free(accept_settings(CLUSTER HOSTS POOLS "server: {host: n1, anonymous: true}\n"));
#define ONE \
  "hosts: [{id: a, address: \"127.0.0.1:9001\", drives: [/d]}]\npools: [{name: x, k: 1, m: 0}]\n"
  config_free(accept_settings(ONE "server: {s3_listen: \"0.0.0.0:9000\"}\n"));
  config_free(accept_settings(ONE "server: {s3_listen: \"127.0.0.1:9000\"}\n"));
  config_free(accept_settings(ONE "server: {s3_listen: \"[::1]:9000\"}\n"));
  config_free(accept_settings(ONE "server: {anonymous: true}\n"));
  config_free(accept_settings(ONE USERS));
}

#define ANNA "users:\n  - {name: anna, access_key: key-1, secret_key: secretsecret"

Test(config, users_have_keys_and_keys_have_policies) {
  struct config *s = accept_settings(
      CLUSTER HOSTS POOLS ANNA
      ", display_name: \"Anna \xc3\x84\", email: a@example.com,\n"
      "     canonical_id: 00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff,\n"
      "     keys: [{access_key: key-2, secret_key: secretsecret, policy: readonly},\n"
      "            {access_key: key-3, secret_key: secretsecret, policy: "
      "\"a-b=readonly,c=readwrite\"}]}\n" SERVER);
  const struct config_user *u = &s->users[0];
  cr_assert_str_eq(u->display_name, "Anna \xc3\x84");
  cr_assert_str_eq(u->email, "a@example.com");
  cr_assert_eq(strlen(u->canonical_id), 64u);
  cr_assert_str_eq(u->policy, "readwrite");
  cr_assert_eq(u->key_count, 2u);
  cr_assert_str_eq(u->keys[0].policy, "readonly");
  cr_assert_str_eq(u->keys[1].access_key, "key-3");
  config_free(s);
  cr_assert_not_null(strstr(refusal(CLUSTER HOSTS POOLS ANNA ", policy: all}\n" SERVER),
                            "kofn.yaml:8: users[0].policy: \"all\" is not a policy (readwrite, "));
  cr_assert_not_null(strstr(refusal(CLUSTER HOSTS POOLS ANNA ", canonical_id: 00ff}\n" SERVER),
                            "kofn.yaml:8: users[0].canonical_id: \"00ff\" is not a canonical id "
                            "(64 lower-case hex digits)"));
  const char *twice = CLUSTER HOSTS POOLS ANNA
      ",\n     keys: [{access_key: key-1, secret_key: secretsecret}]}\n" SERVER;
  cr_assert_str_eq(refusal(twice),
                   "kofn.yaml:9: users[0].keys[0].access_key: \"key-1\" is taken by "
                   "users[0] (line 8)");
  cr_assert_not_null(
      strstr(refusal(CLUSTER HOSTS POOLS ANNA ", keys: [{access_key: key-2}]}\n" SERVER),
             "users[0].keys[0].secret_key: is missing"));
}

Test(config, this_host_must_be_one_of_the_hosts) {
  cr_assert_str_eq(refusal(CLUSTER HOSTS POOLS USERS "server: {host: n9}\n"),
                   "kofn.yaml:8: server.host: \"n9\" is not one of the hosts (n1, n2, n3)");
  cr_assert_not_null(strstr(refusal(CLUSTER HOSTS POOLS USERS),
                            "server.host: is missing (one of n1, n2, n3; or KOFN_SERVER_HOST)"));
  struct config *s = accept_settings(ONE USERS);
  cr_assert_str_eq(s->server.host, "a");
  cr_assert_str_eq(s->server.peer_listen, "127.0.0.1:9001");
  config_free(s);
}

Test(config, a_host_listens_where_its_peers_call) {
  static const char *const rows[][3] = {{"127.0.0.2:9001", "127.0.0.2:9001", "0.0.0.0:9000"},
                                        {"[::1]:9001", "[::1]:9001", "0.0.0.0:9000"},
                                        {"localhost:9001", "127.0.0.1:9001", "0.0.0.0:9000"},
                                        {"192.0.2.1:9001", "0.0.0.0:9001", "0.0.0.0:9000"},
                                        {"n1:9001", ":9001", "0.0.0.0:9000"},
                                        {"[fd00::1]:9001", ":9001", ":9000"},
                                        {"[fe80::1%eth0]:9001", ":9001", ":9000"}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    char text[256];
    snprintf(text, sizeof text,
             "hosts: [{id: a, address: \"%s\", drives: [/d]}]\npools: [{name: x, k: 1, m: 0}]\n",
             rows[i][0]);
    struct config *s = accept_settings(text);
    cr_assert_str_eq(s->server.peer_listen, rows[i][1]);
    cr_assert_str_eq(s->server.s3_listen, rows[i][2]);
    config_free(s);
  }
  cr_assert_not_null(
      strstr(refusal("hosts:\n- id: a\n  address: [fd00::1]:9001\n"), "needs quotes"));
  cr_assert_not_null(
      strstr(refusal("hosts:\n- id: a\n  address: fd00::1:9001\n" POOLS), "needs brackets"));
}

Test(config, secrets_come_from_files) {
  char text[512];
  write_file("secret", "0123456789abcdefXYZ\r\n");
  snprintf(text, sizeof text,
           "cluster: {secret_file: %s/secret}\n" HOSTS POOLS
           "users:\n"
           "  - {access_key: rootkey, secret_key_file: %s/secret}\n" SERVER,
           config_dir, config_dir);
  struct config *s = accept_settings(text);
  cr_assert_eq(s->cluster.secret_len, 19u);
  cr_assert_str_eq(s->users[0].secret_key, "0123456789abcdefXYZ");
  config_free(s);

  write_file("secret", "short\n");
  const char *got = refusal(text);
  cr_assert_not_null(strstr(got, "16 to 256"), "%s", got);
  cr_assert_null(strstr(got, "short"), "an error shows no secret");
  cr_assert_not_null(strstr(refusal("cluster: {secret_file: /nonexistent/secret}\n" HOSTS POOLS),
                            "kofn.yaml:1: cluster.secret_file: /nonexistent/secret: No such file"));
  cr_assert_not_null(
      strstr(refusal("cluster: {secret_file: beside}\n" HOSTS POOLS), "/beside: No such file"));
  cr_assert_not_null(
      strstr(refusal("cluster: {secret: " SECRET ", secret_file: /s}\n" HOSTS POOLS), "not both"));
}

#define KEY_HEX "000102030405060708090a0b0c0d0e0f101112131415161718191A1B1C1D1E1F"
#define KEY_BASE64 "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="

Test(config, keys_of_encryption_come_from_files_of_their_owner) {
  static const char *const good[] = {KEY_HEX, KEY_HEX "\n", KEY_BASE64, KEY_BASE64 "\r\n"};
  static const char *const bad[] = {
      "",
      "secretsecret",
      KEY_HEX "00",
      KEY_HEX "\nmore",
      "0001",
      "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh9=", /* not zero */
      "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8",
      "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8_",
      "x00102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"};
  char text[1024], want[256];
  snprintf(text, sizeof text, ONE USERS "encryption:\n  keys:\n    - {name: k1, file: %s/key}\n",
           config_dir);
  for (unsigned i = 0; i < ARRAY_LEN(good); i++) {
    write_key("key", good[i]);
    struct config *s = accept_settings(text);
    cr_assert_eq(s->encryption.key_count, 1u);
    cr_assert_str_eq(s->encryption.keys[0].name, "k1");
    for (unsigned b = 0; b < CONFIG_CIPHER_KEY_LEN; b++)
      cr_assert_eq(s->encryption.keys[0].key[b], b, "%s", good[i]);
    config_free(s);
  }
  for (unsigned i = 0; i < ARRAY_LEN(bad); i++) {
    write_key("key", bad[i]);
    const char *got = refusal(text);
    cr_assert_not_null(strstr(got, "encryption.keys[0].file: "), "%s", got);
    cr_assert_not_null(strstr(got, "/key: holds no key (32 bytes"), "%s", got);
  }
  write_key("key", KEY_HEX);
  snprintf(want, sizeof want, "%s/key", config_dir);
  for (unsigned mode = 0640; mode; mode = mode == 0640 ? 0604 : 0) {
    cr_assert_eq(chmod(want, mode), 0);
    cr_assert_not_null(strstr(refusal(text), "users other than its owner can read it"));
  }
  unlink(want);
  cr_assert_not_null(strstr(refusal(text), "/key: No such file"));
}

Test(config, a_key_of_encryption_is_there_once) {
  char text[1024];
  static const char form[] = ONE USERS
      "encryption:\n  keys:\n    - {name: k1, file: %s/key}\n    - {name: %s, file: %s/key2}\n";
  write_key("key", KEY_HEX);
  write_key("key2", KEY_BASE64);
  snprintf(text, sizeof text, form, config_dir, "k1", config_dir);
  cr_assert_not_null(strstr(
      refusal(text), "encryption.keys[1].name: \"k1\" is taken by encryption.keys[0] (line"));
  snprintf(text, sizeof text, form, config_dir, "k2", config_dir);
  cr_assert_not_null(strstr(refusal(text), "key2: the same key as \"k1\" (line"));
  cr_assert_not_null(strstr(refusal(ONE USERS "encryption: {keys: []}\n"),
                            "encryption.keys: is empty (a list of 1 to 64)"));
}

Test(config, the_environment_overrides) {
  setenv("KOFN_SERVER_HOST", "n3", 1);
  setenv("KOFN_CLUSTER_SECRET", "fedcba9876543210", 1);
  setenv("KOFN_USERS_0_SECRET_KEY", "environment", 1);
  setenv("KOFN_ROOT_ACCESS_KEY", "rootaccess", 1);
  setenv("KOFN_ROOT_SECRET_KEY", "rootsecret", 1);
  setenv("KOFN_POOLS_0_STRIPE_UNIT", "128KiB", 1);
  setenv("KOFN_DRIVE_RESERVE_BYTES", "0", 1);
  setenv("KOFN_TEST_ANYTHING", "x", 1);
  setenv("KOFN_BIN", "x", 1);
  setenv("KOFN_SERVICE_HOST", "10.0.0.1", 1); /* what Kubernetes sets for a service "kofn" */
  /* The file's secret_file would not open: the environment's secret takes its place. */
  struct config *s =
      accept_settings("cluster: {secret_file: /nonexistent}\n" HOSTS POOLS USERS SERVER);
  cr_assert_str_eq(s->server.host, "n3");
  cr_assert_eq(memcmp(s->cluster.secret, "fedcba9876543210", 16), 0);
  cr_assert_eq(s->user_count, 2u);
  cr_assert_str_eq(s->users[0].secret_key, "environment");
  cr_assert_str_eq(s->users[1].name, "root");
  cr_assert_str_eq(s->users[1].access_key, "rootaccess");
  cr_assert_eq(s->pools[0].stripe_unit_bytes, 128u << 10);
  cr_assert_eq(s->drive.reserve_bytes, 0u);
  config_free(s);
}

Test(config, users_may_come_from_the_environment_alone) {
  setenv("KOFN_USERS_1_ACCESS_KEY", "second", 1);
  setenv("KOFN_USERS_1_SECRET_KEY", "secondsecret", 1);
  setenv("KOFN_USERS_0_ACCESS_KEY", "first", 1);
  setenv("KOFN_USERS_0_SECRET_KEY", "firstsecret", 1);
  struct config *s = accept_settings(CLUSTER HOSTS POOLS SERVER);
  cr_assert_eq(s->user_count, 2u);
  cr_assert_str_eq(s->users[0].access_key, "first");
  cr_assert_str_eq(s->users[1].secret_key, "secondsecret");
  config_free(s);
  unsetenv("KOFN_USERS_0_ACCESS_KEY");
  cr_assert_not_null(
      strstr(refusal(CLUSTER HOSTS POOLS SERVER), "users[0].access_key: is missing (3 to 128"));
}

static const char *env_refusal(const char *name, const char *value) {
  setenv(name, value, 1);
  const char *got = refusal(CLUSTER HOSTS POOLS USERS SERVER);
  unsetenv(name);
  return got;
}

Test(config, a_wrong_environment_is_named) {
  cr_assert_str_eq(env_refusal("KOFN_SERVER_HOTS", "n1"),
                   "environment: KOFN_SERVER_HOTS: there is no such field");
  cr_assert_str_eq(env_refusal("KOFN_SERVER_WORKERS", "999"),
                   "environment: KOFN_SERVER_WORKERS: 999 is out of range (0 to 256)");
  cr_assert_str_eq(env_refusal("KOFN_SERVER_WORKERS", "-5"),
                   "environment: KOFN_SERVER_WORKERS: \"-5\" is not a whole number (0 to 256)");
  cr_assert_str_eq(env_refusal("KOFN_SERVER_HOST", "n9"),
                   "environment: KOFN_SERVER_HOST: \"n9\" is not one of the hosts (n1, n2, n3)");
  cr_assert_str_eq(
      env_refusal("KOFN_POOLS_7_K", "4"),
      "environment: KOFN_POOLS_7_K: 7 is out of range (the file has 1, counted from 0)");
  cr_assert_str_eq(
      env_refusal("KOFN_USERS_ACCESS_KEY", "x"),
      "environment: KOFN_USERS_ACCESS_KEY: there is no such field (KOFN_USERS_NUMBER_FIELD)");
  cr_assert_str_eq(env_refusal("KOFN_HOSTS_0_DRIVES", "/d"),
                   "environment: KOFN_HOSTS_0_DRIVES: a list can be set only in the file");
  cr_assert_str_eq(env_refusal("KOFN_ROOT_PASSWORD", "x"),
                   "environment: KOFN_ROOT_PASSWORD: there is no such field");
  const char *got = env_refusal("KOFN_CLUSTER_SECRET", "tooshort");
  cr_assert_not_null(strstr(got, "environment: KOFN_CLUSTER_SECRET: "), "%s", got);
  cr_assert_null(strstr(got, "tooshort"));
}

Test(config, what_is_printed_is_read_back_and_shows_no_secret) {
  char *first = nullptr, *second = nullptr;
  size_t first_len, second_len;
  char text[1024];
  snprintf(text, sizeof text,
           CLUSTER HOSTS
           "pools: [{name: a, k: 1, m: 1, drives: [n1/data/d1, n2/data/d1]}]\n"
           "users: [{name: u, access_key: rootkey, secret_key: rootsecret}]\n" SERVER
           "encryption: {keys: [{name: k1, file: %s}]}\n",
           write_key("key", KEY_HEX));
  struct config *s = accept_settings(text);
  FILE *f = open_memstream(&first, &first_len);
  config_print(s, f);
  fclose(f);
  config_free(s);
  cr_assert_null(strstr(first, SECRET));
  cr_assert_null(strstr(first, "rootsecret"));
  cr_assert_not_null(strstr(first, "secret: (set)"));
  cr_assert_null(strstr(first, KEY_HEX));
  cr_assert_not_null(strstr(first, "name: \"k1\""));
  setenv("KOFN_CLUSTER_SECRET", SECRET, 1);
  setenv("KOFN_USERS_0_SECRET_KEY", "rootsecret", 1);
  s = accept_settings(first);
  f = open_memstream(&second, &second_len);
  config_print(s, f);
  fclose(f);
  cr_assert_str_eq(first, second);
  config_free(s);
  free(first);
  free(second);
}

Test(config, directories_make_a_host) {
  static const unsigned shapes[][2] = {{1, 0}, {1, 1}, {2, 1}, {2, 2},
                                       {3, 2}, {4, 2}, {4, 2}, {4, 2}};
  char names[8][96], *dirs[8];
  for (unsigned i = 0; i < 8; i++) {
    snprintf(names[i], sizeof names[i], "%s/d%u", config_dir, i);
    dirs[i] = names[i];
  }
  struct config_error e = {""};
  struct config *s;
  for (unsigned count = 1; count <= 8; count++) {
    cr_assert_eq(config_for_dirs(dirs, count, &s, &e), 0, "%s", e.text);
    cr_assert_eq(s->pools[0].k, shapes[count - 1][0]);
    cr_assert_eq(s->pools[0].m, shapes[count - 1][1]);
    cr_assert_eq(s->hosts[0].drive_count, count);
    cr_assert_str_eq(s->hosts[0].id, "local");
    cr_assert_str_eq(s->server.s3_listen, "127.0.0.1:9000");
    cr_assert_str_eq(s->server.peer_listen, "127.0.0.1:9001");
    cr_assert_eq(s->user_count, 0u);
    cr_assert_null(s->file);
    cr_assert_eq(config_add_user(s, "root", "access", "secretsecret"), 0);
    cr_assert_eq(s->user_count, 1u);
    cr_assert_str_eq(s->users[0].secret_key, "secretsecret");
    config_free(s);
  }
  char *twice[] = {config_dir, config_dir};
  cr_assert_eq(config_for_dirs(twice, 2, &s, &e), ERR_CONFIG);
  cr_assert_not_null(strstr(e.text, "is listed twice"), "%s", e.text);
  cr_assert_eq(config_for_dirs(twice, 0, &s, &e), ERR_CONFIG);
  cr_assert_eq(chdir(config_dir), 0);
  char *relative[] = {(char *)"x"};
  char want[128];
  snprintf(want, sizeof want, "%s/x", config_dir);
  cr_assert_eq(config_for_dirs(relative, 1, &s, &e), 0);
  cr_assert_str_eq(s->hosts[0].drives[0].path, want);
  config_free(s);
}

Test(config, sizes_times_and_addresses) {
  uint64_t v = 7;
  cr_assert_eq(config_parse_size("64KiB", &v), 0);
  cr_assert_eq(v, 65536u);
  cr_assert_eq(config_parse_size("2MB", &v), 0);
  cr_assert_eq(v, 2000000u);
  cr_assert_eq(config_parse_size("512", &v), 0);
  cr_assert_eq(v, 512u);
  static const char *const sizes[] = {"", "KiB", "-5", "64KiBx", "64 KiB", "1.5GiB", "16777216TiB"};
  for (unsigned i = 0; i < ARRAY_LEN(sizes); i++)
    cr_assert_eq(config_parse_size(sizes[i], &v), ERR_INVALID);
  cr_assert_eq(v, 512u, "untouched");
  cr_assert_eq(config_parse_time("7d", &v), 0);
  cr_assert_eq(v, 7u * 86400000u);
  cr_assert_eq(config_parse_time("500ms", &v), 0);
  cr_assert_eq(v, 500u);
  cr_assert_eq(config_parse_time("30", &v), ERR_INVALID);
  char host[256];
  uint16_t port = 0;
  cr_assert_eq(config_parse_address("[::1]:9000", host, &port), 0);
  cr_assert_str_eq(host, "::1");
  cr_assert_eq(port, 9000);
  cr_assert_eq(config_parse_address(":80", host, &port), 0);
  cr_assert_str_eq(host, "");
  static const char *const addresses[] = {
      "",     "host",   "host:",   "host:x",  "host:65536", "::1:9000",   "[::1]9000",
      "[]:1", "[::1:1", "ho st:1", "host:1 ", "host:-1",    "host:000001"};
  for (unsigned i = 0; i < ARRAY_LEN(addresses); i++) {
    cr_assert_eq(config_parse_address(addresses[i], host, &port), ERR_INVALID, "%s", addresses[i]);
  }
}
