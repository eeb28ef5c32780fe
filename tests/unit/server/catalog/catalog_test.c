/* catalog_test.c: what a file means, why it is refused, and what a plan makes of it. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "config/config.h"
#include "server/catalog/parse.h"
#include "server/catalog/plan.h"
#include "server/catalog/settings.h"
#include "server/catalog/write.h"
#include "server/identity/users_record.h"
#include "server/s3/meta/settings_table.h"
#include "server/s3/replication/rules.h"

#define HEX16(c) c c c c c c c c c c c c c c c c
#define ID(c) HEX16(c) HEX16(c) HEX16(c) HEX16(c)
#define ALLOW "{Statement: {Effect: Allow, Action: 's3:*', Resource: '*'}}"

static json_t *catalog_of(const char *text) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed p = {0};
  const int err = catalog_parse(slice_str(text), nullptr, &p);
  cr_assert_eq(err, 0, "%s: %s", text, text_of(json_array_get(p.problems, 0), "cause"));
  return TAKE(p.catalog);
}

static void problem_is(const json_t *problems, const char *text, const char *words) {
  cr_assert(json_array_size(problems) > 0, "%s passes", text);
  json_auto_t *said = catalog_problem_words(json_array_get(problems, 0), "f");
  cr_expect(strstr(json_string_value(said), words), "%s: %s", text, json_string_value(said));
  cr_expect(!strstr(json_string_value(said), "hunter"), "%s", json_string_value(said));
}

Test(catalog, holds_every_setting_that_a_client_can_store) {
  for (unsigned i = 0; i < s3_settings_table_count; i++) {
    const struct s3_setting *s = &s3_settings_table[i];
    if (s->section && s->sub_resource)
      cr_expect(catalog_settings_cover(s->section), "%s", s->section);
  }
}

Test(catalog, one_meaning_has_one_form) {
  static const char *const same[][2] = {
      {"users: {a: {}}", "\xef\xbb\xbfusers:\r\n  a:\r\ngroups:\r\n---\r\n"},
      {"users: {a: {}}", "users: {a: {enabled: Yes, display_name: a, groups: [], quota: none}}"},
      {"users: {a: {groups: [x, y]}}", "{\"users\": {\"a\": {\"groups\": [\"y\", \"x\", \"y\"]}}}"},
      {"users: {a: {quota: {bytes: 1536}}}", "users: {a: {quota: 1.5 KiB}}"},
      {"keys: {abc: {user: a, expires: 2030-01-02}}",
       "keys: {abc: {user: a, policy: readwrite, expires: 2030-01-02 02:00:00+02:00}}"},
      {"policies: {p: " ALLOW "}",
       "policies:\n  p: |\n    {\"Statement\": {\"Resource\": \"*\", \"Effect\": \"Allow\",\n"
       "    \"Action\": \"s3:*\"}}"},
      {"buckets: {abc: {versioning: enabled, object_lock: true, retention: {mode: COMPLIANCE, "
       "days: 1}}}",
       "buckets: {abc: {retention: {mode: compliance, days: 1}}}"},
      {"buckets: {abc: {lifecycle: [{id: rule-1, expire_days: 2}], versioning: enabled}}",
       "x-a: &a {versioning: true, lifecycle: {expire_days: 9}}\n"
       "buckets: {abc: {<<: *a, lifecycle: {expire_days: 2, prefix: ''}, acl: private}}"},
  };
  for (size_t i = 0; i < ARRAY_LEN(same); i++) {
    json_auto_t *a = catalog_of(same[i][0]);
    json_auto_t *b = catalog_of(same[i][1]);
    cr_expect(json_equal(a, b), "%s", same[i][1]);
  }
}

Test(catalog, valid_json_keeps_its_meaning) {
  static const char *const ids[] = {"\\ud83d\\udcf7",   "\\uD83D\\uDCF7 \\\\ud83d",
                                    "\xf0\x9f\x93\xb7", "\\u00e4\\/\\\" :",
                                    "\x7f \xc2\x80",    "a \xc2\x85 b",
                                    "a \xe2\x80\xa8 b", "\xe2\x82\xac\xef\xbf\xbf"};
  for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
    json_auto_t *text = json_sprintf(
        "\t{\"policies\"\r\n\r\n\t:{\"p\":\t{\"Id\" : \"%s\", \"Statement\":\n"
        "{\"Effect\":\"Allow\",\"Action\":\"s3:*\",\"Resource\":\"*\"}}}}\n\t\n",
        ids[i]);
    json_auto_t *meant = json_loads(json_string_value(text), 0, nullptr);
    json_auto_t *read = catalog_of(json_string_value(text));
    cr_expect(json_equal(catalog_entries(meant, CATALOG_POLICIES),
                         catalog_entries(read, CATALOG_POLICIES)),
              "%s", ids[i]);
  }
}

Test(catalog, a_fault_has_its_line_and_cause) {
  static const char *const cases[][2] = {
      {"# nothing\n", "f:1: the file is empty"},
      {"```yaml\nusers: {}\n```", "(remove Markdown's ``` lines)"},
      {"users: {}\n---\nkeys: {}", "f:2: a second YAML document"},
      {"users:\n\ta: {}", "f:2: not YAML: found character that cannot start any token (indent"},
      {"users:\n  a:\n    email: m\xfcller", "f:3: not YAML: invalid leading UTF-8 octet (save"},
      {"\nuser: {}", "f:2: user: unknown field (known: policies, groups, users, keys, buckets)"},
      {"users:\n- a", "f:2: users: must be a mapping of `name: value`, not a list"},
      {"users:\n  a:\n  a:", "f:3: users: `a` is given twice (first in line 2)"},
      {"users:\n  a b:", "f:2: users: `a b` is not a name"},
      {"users:\n  a:\n    enabled: maybe", "f:3: users.a.enabled: `maybe` is not true or false"},
      {"users:\n  a:\n    quota: 1,5GB", "f:3: users.a.quota: `1,5GB` is not a size"},
      {"{\"users\"\n:{\"a\":\n{\"email\":\"\\ud83d\\udcf7\",\n\"mail\":1}}}", "f:4: users.a.mail"},
      {"users: &a {<<: *a}", "an alias contains itself"},
      {"users: {a: {email: \"a\\0b\"}}", "holds a NUL byte"},
      {"keys:\n  abc: {}", "f:2: keys.abc: `user` is missing"},
      {"keys: {abc: {user: a, secret_key: hunter}}", "secret_key: must be 8 to 256"},
      {"keys: {abc: {user: a, secret_key: }}", "secret_key: must be 8 to 256"},
      {"keys: {abc: {user: a, secret_key:hunter22}}", "a blank must follow the colon"},
      {"keys: {abc: {user: a, secret_key_file: /etc/passwd}}", "does not read files"},
      {"keys: {abc: {user: a, policy: writeonly}}", "`writeonly` is not readwrite, readonly"},
      {"keys: {abc: {user: a, policy: }}", "`` is not readwrite, readonly"},
      {"buckets: {abc: {lifecycle: {prefix: , expire_days: 1}}}", "prefix: is empty"},
      {"buckets: {abc: {lifecycle: {tags: ~, expire_days: 1}}}", "tags: is empty"},
      {"buckets: {abc: {lifecycle: {keep_noncurrent: , noncurrent_days: 1}}}", "is empty"},
      {"keys: {abc: {user: a, expires: 01/02/2030}}", "is not a date such as"},
      {"policies:\n  readonly: " ALLOW, "f:2: policies.readonly: this policy is built in"},
      {"policies:\n  p: {Statement: 1}", "f:2: policies.p: "},
      {"policies:\n  p: '{\"a\"'", "f:2: policies.p: not JSON"},
      {"buckets:\n  Photos:", "f:2: buckets: `Photos` is not a name"},
      {"buckets:\n  abc:\n    lifecycle:\n    - expire_days: 0",
       "f:4: buckets.abc.lifecycle.expire"},
      {"buckets:\n  abc:\n    lifecycle: [{expire_days: 1}, {prefix: a}]",
       "f:3: buckets.abc.lifecycle: rule 2: At least one action"},
      {"buckets: {abc: {cors: {origins: a, methods: PATCH}}}", "GET, PUT, POST, DELETE or HEAD"},
      {"buckets: {abc: {notifications: {webhook: a, events: put}}}", "'put' is not an event"},
      {"buckets: {abc: {retention: {mode: GOVERNANCE}}}", "either days or years"},
      {"buckets: {abc: {object_lock: true, versioning: off}}", "needs versioning to be enabled"},
      {"buckets: {abc: {acl: public-read, ownership: BucketOwnerEnforced}}", "has no ACL"},
      {"buckets: {abc: {grants: {permission: READ}}}", "either a user or a group"},
      {"buckets: {abc: {encryption: {algorithm: AES256, key: a}}}", "needs the algorithm aws:kms"},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    _cleanup_(catalog_parsed_free) struct catalog_parsed p = {0};
    cr_expect_eq(catalog_parse(slice_str(cases[i][0]), nullptr, &p), ERR_INVALID, "%s",
                 cases[i][0]);
    problem_is(p.problems, cases[i][0], cases[i][1]);
  }
}

Test(catalog, a_change_leaves_other_sections_alone) {
  static const char before[] =
      "{\"later\":\"x\",\"ownershipControls\":\"ObjectWriter\",\"policy\":\"{ \\\"Id\\\": "
      "\\\"a\\\" }\",\"versionRegisters\":\"on\"}";
  json_auto_t *bucket = json_pack("{s:{s:s}}", "policy", "Id", "a");
  _cleanup_(byte_writer_free) struct byte_writer after = {.max = 1000};
  cr_assert_eq(catalog_settings_store(bucket, slice_str(before), &after), 0);
  cr_expect(slice_eq(slice_of(after.data, after.len),
                     SLICE_LIT("{\"later\":\"x\",\"policy\":\"{ \\\"Id\\\": \\\"a\\\" "
                               "}\",\"versionRegisters\":\"on\"}")));
  const struct slice locked = SLICE_LIT("{\"objectLock\":\"<ObjectLockConfiguration/>\"}");
  cr_expect_eq(catalog_settings_store(bucket, locked, &after), ERR_CONFLICT);
}

Test(catalog, what_has_no_effect_is_left_out_and_damage_is_named) {
  _cleanup_(catalog_stored_close) struct catalog_stored s = {0};
  _cleanup_(byte_writer_free) struct byte_writer w = {.max = 10000};
  const struct user_record user = {"a", ID("a"), "a", .enabled = true, .groups = {1, {{"g", 7}}}};
  const struct key_record key = {"abc", "hunter22", "a", ID("b"), "readwrite", true};
  cr_assert_eq(catalog_stored_open(&s), 0);
  user_record_write(&user, &w);
  cr_assert_eq(catalog_stored_add_document(&s, SLICE_LIT("user/a"), slice_of(w.data, w.len)), 0);
  w.len = 0;
  key_record_write(&key, &w);
  cr_assert_eq(catalog_stored_add_document(&s, SLICE_LIT("key/abc"), slice_of(w.data, w.len)), 0);
  w.len = 0;
  group_record_write(&(struct group_record){.id = 8, .enabled = true}, &w);
  cr_assert_eq(catalog_stored_add_document(&s, SLICE_LIT("group/g"), slice_of(w.data, w.len)), 0);
  w.len = 0;
  cr_assert_eq(catalog_stored_add_document(&s, SLICE_LIT("user/b"), SLICE_LIT("{")), 0);
  cr_assert_eq(catalog_stored_finish(&s), 0);
  cr_assert_eq(catalog_stored_write(&s, true, &w), 0);
  put_u8(&w, 0);
  json_auto_t *is = catalog_of((const char *)w.data);
  json_auto_t *wanted = catalog_of(
      "{groups: {g: }, x-kofn-revoked-keys: {abc/f81437: secret, abc/75d40f: id}, "
      "users: {a: {canonical_id: " ID("a") "}}}");
  cr_expect(json_equal(is, wanted), "%s", w.data);
  cr_expect(strstr((const char *)w.data, "# INCOMPLETE: a record cannot be read: users.b\n"));
}

/* ---- plans ---- */

static const char cluster[] =
    "policies: {p: " ALLOW "}\n"
    "users: {a: {canonical_id: " ID("a") ", policies: [p]}}\n"
    "keys: {a-key: {user: a, secret_key: hunter22}, root-key: {user: root, secret_key: hunter33}}\n"
    "buckets:\n"
    "  full: {owner: a, pool: one, retention: {mode: GOVERNANCE, days: 1}, tags: {k: v}}\n"
    "  void: {owner: root, pool: one, versioning: suspended}\n";

static void plan_make(const char *stored, const struct catalog_parsed *file, bool prune,
                      struct catalog_plan *plan) {
  static const struct config config;
  _cleanup_(catalog_stored_close) struct catalog_stored s = {0};
  json_auto_t *pools = json_pack("{s:b, s:b, s:b}", "one", 1, "two", 1, "joining", 0);
  cr_assert_eq(catalog_stored_open(&s), 0);
  cr_assert_eq(catalog_stored_add_configured(&s, "root", ID("0")), 0);
  json_decref(s.catalog);
  s.catalog = catalog_of(stored);
  json_object_set_new(s.ids, "a", json_string(ID("a")));
  json_object_set_new(s.filled, "full", json_true());
  const struct catalog_ground ground = {&s, &config, pools, .named = file->named};
  cr_assert_eq(catalog_plan_make(file->catalog, &ground, prune, plan), 0);
}

static void plan_of(const char *text, bool prune, struct catalog_plan *plan) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed file = {catalog_of(text)};
  plan_make(cluster, &file, prune, plan);
}

static void changes_are(const struct catalog_plan *plan, const char *text, const char *expected) {
  char said[2000] = "";
  FILE *out = fmemopen(said, sizeof said, "w");
  json_t *change, *field;
  size_t i, n;
  json_array_foreach(plan->changes, i, change) {
    fprintf(out, "%s %s", text_of(change, "action"), text_of(change, "name"));
    json_array_foreach(json_object_get(change, "fields"), n, field) {
      fprintf(out, " %s=%s", text_of(field, "field"), text_of(field, "to"));
    }
    fputc(';', out);
  }
  fclose(out);
  cr_expect_str_eq(said, expected, "%s: %s", text, said);
}

static void plan_is(const char *text, bool prune, const char *expected) {
  _cleanup_(catalog_plan_free) struct catalog_plan plan = {0};
  plan_of(text, prune, &plan);
  cr_expect_eq(json_array_size(plan.problems), 0, "%s", text);
  changes_are(&plan, text, expected);
}

Test(catalog, a_plan_changes_only_what_differs) {
  plan_is(cluster, true, "");
  plan_is("{}", false, "");
  plan_is("{}", true, "delete void;delete a-key;delete a;delete p;");
  plan_is("keys: {new: {user: root, secret_key: hunter44}}", true,
          "create new user=root secret_key=(secret);delete void;delete a-key;delete root-key;"
          "delete a;delete p;");
  plan_is("{keys: {a-key: {user: a}}, buckets: {void: , full: {owner: " ID("a") "}}}", false,
          "change full tags=;");
  plan_is("buckets: {full: {object_lock: true, tags: {k: v}}}", false, "change full retention=;");
  plan_is("users: {a: , root: {quota: 1GiB}}", false,
          "change a policies=;change root quota={bytes: 1GiB};");
  plan_is("users: {a: {policies: p, create_buckets: true}}", false,
          "change a create_buckets=true;");
  plan_is("buckets: {new: {versioning: off}}", false,
          "create new owner=root ownership=BucketOwnerEnforced;");
  plan_is("buckets: {new: {ownership: none}, void: {ownership: none}}", false,
          "create new owner=root;");
  plan_is("buckets: {new: {acl: public-read}}", false, "create new owner=root acl=public-read;");
}

static const char busy_cluster[] =
    "policies: {p: " ALLOW
    "}\n"
    "groups: {g: {enabled: false, policies: p}}\n"
    "users: {a: {display_name: A, email: a@b, enabled: false, create_buckets: true, groups: g,\n"
    "            policies: p, quota: {bytes: 1GiB, objects: 5}}}\n"
    "keys: {a-key: {user: a, name: n, description: d, secret_key: hunter22, enabled: false,\n"
    "               expires: 2030-01-01, policy: readonly}}\n"
    "buckets:\n"
    "  closed: {owner: a, ownership: BucketOwnerEnforced}\n"
    "  full:\n"
    "    owner: a\n"
    "    retention: {mode: GOVERNANCE, days: 1}\n"
    "    quota: 1GiB\n"
    "    tags: {k: v}\n"
    "    encryption: {algorithm: 'aws:kms', key: k, blocked_types: SSE-C}\n"
    "    leading_slashes: keep\n"
    "    ownership: ObjectWriter\n"
    "    acl: public-read\n"
    "    public_access_block: {block_public_policy: true}\n"
    "    policy: {Statement: {Effect: Deny, Principal: '*', Action: 's3:*',\n"
    "                         Resource: 'arn:aws:s3:::full/*'}}\n"
    "    lifecycle: {expire_days: 1}\n"
    "    transition_minimum: varies_by_storage_class\n"
    "    cors: {origins: '*', methods: GET}\n"
    "    notifications: {webhook: w, events: 's3:ObjectCreated:*'}\n"
    "    replication: [{id: '" S3_BACKUP_RULE
    "far', to: far/one, priority: 1},\n"
    "                  {id: own, to: far/two, priority: 2}]\n"
    "    logging: {bucket: closed, prefix: logs/}\n";

Test(catalog, a_start_changes_only_what_the_file_names) {
  static const char *const cases[][3] = {
      {"{groups: {g: }, users: {a: }, keys: {a-key: {user: a}}, buckets: {full: , closed: }}", ""},
      {busy_cluster, ""},
      {"buckets: {full: {object_lock: true, policy: , encryption: 'aws:kms', logging: closed}}",
       ""},
      {"groups: {g: {policies: []}}", "change g policies=;"},
      {"groups: {g: {enabled: true}}", "change g enabled=;"},
      {"users: {a: {<<: {groups: []}, display_name: a}}", "change a display_name= groups=;"},
      {"users: {a: {dialect: minio}}", "change a dialect=minio create_buckets=false;"},
      {"users: {a: {quota: 2GiB}}", "change a quota={bytes: 2GiB, objects: 5};"},
      {"users: {a: {quota: {bytes: none}}}", "change a quota={objects: 5};"},
      {"keys: {a-key: {user: a, policy: readwrite}}", "change a-key policy=;"},
      {"buckets: {full: {quota: none, tags: {x: z}}}", "change full quota= tags={x: z};"},
      {"buckets: {full: {retention: {mode: GOVERNANCE, years: 1}}}",
       "change full retention={mode: GOVERNANCE, years: 1};"},
      {"buckets: {full: {public_access_block: {block_public_acls: true}}}",
       "change full public_access_block={block_public_acls: true, block_public_policy: true};"},
      {"buckets: {full: {lifecycle: []}}", "change full lifecycle= transition_minimum=;"},
      {"buckets: {full: {acl: private}}", "change full acl=;"},
      {"buckets: {full: {grants: []}}", "change full acl= grants=[];"},
      {"buckets: {full: {ownership: BucketOwnerEnforced}}",
       "change full ownership=BucketOwnerEnforced acl=;"},
      {"buckets: {full: {encryption: AES256}}",
       "change full encryption={algorithm: AES256, blocked_types: SSE-C};", "has no key"},
      {"buckets: {closed: {acl: public-read}}", "change closed ownership= acl=public-read;"},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    _cleanup_(catalog_parsed_free) struct catalog_parsed file = {0};
    _cleanup_(catalog_plan_free) struct catalog_plan plan = {0};
    cr_assert_eq(catalog_parse(slice_str(cases[i][0]), nullptr, &file), 0, "%s", cases[i][0]);
    plan_make(busy_cluster, &file, false, &plan);
    changes_are(&plan, cases[i][0], cases[i][1]);
    if (cases[i][2])
      problem_is(plan.problems, cases[i][0], cases[i][2]);
    else
      cr_expect_eq(json_array_size(plan.problems), 0, "%s", cases[i][0]);
  }
}

Test(catalog, a_new_pool_may_pass_by_itself) {
  _cleanup_(catalog_plan_free) struct catalog_plan plan = {0};
  plan_of("buckets: {new: {pool: joining}}", false, &plan);
  problem_is(plan.problems, "joining", "the pool is new");
  cr_expect(plan.only_early);
}

Test(catalog, the_markers_of_0_5_0_parse_and_are_not_stored) {
  _cleanup_(catalog_plan_free) struct catalog_plan plan = {0};
  plan_of("x-kofn-retired-names: {'*': {id: unknown}, '*/ann': {id: unknown}, eva: {id: unknown}}",
          false, &plan);
  cr_assert_eq(json_array_size(plan.removed), 1);
  cr_expect_str_eq(text_of(json_array_get(plan.removed, 0), "name"), "eva");
}

Test(catalog, a_plan_refuses_what_the_cluster_cannot_take) {
  static const char *const cases[][2] = {
      {"users: {b: {groups: g}}", "users.b.groups: the group `g` is neither in the file nor"},
      {"users: {a: {canonical_id: " ID("b") "}}", "it cannot change"},
      {"users: {b: {canonical_id: '" ID("0") "'}}", "`root` of the configuration has it"},
      {"users: {root: {email: a}}", "can give it only a quota"},
      {"keys: {a-key: {user: root}}", "the key belongs to `a`"},
      {"buckets: {new: {owner: b}}", "the user `b` is neither"},
      {"buckets: {new: {grants: {user: b, permission: READ}}}", "the user `b` is neither"},
      {"buckets: {new: {pool: three}}", "no pool `three` (it has: one, two, joining)"},
      {"buckets: {void: {pool: two}}", "`kofn bucket move void two`"},
      {"buckets: {void: {owner: a}}", "belongs to `root`"},
      {"buckets: {void: {versioning: off}}", "can only be `suspended`"},
      {"buckets: {full: {versioning: suspended}}", "has object lock"},
      {"buckets: {full: {object_lock: false}}", "cannot be switched off"},
      {"buckets: {new: {encryption: AES256}}", "has no key"},
      {"buckets: {new: {notifications: {webhook: w, events: 's3:ObjectCreated:*'}}}",
       "webhook `w`"},
      {"buckets: {new: {logging: full}}", "has another owner"},
      {"buckets: {new: {owner: a, logging: full}}", "has a default retention"},
      {"buckets: {new: {policy: {Statement: {Effect: Allow, Principal: '*', Action: 's3:*', "
       "Resource: 'arn:aws:s3:::old'}}}}",
       "neither arn:aws:s3:::new"},
      {"buckets: {new: {policy: {Statement: {Effect: Deny, Principal: {AWS: "
       "'arn:aws:iam:::user/b'}, Action: 's3:*', Resource: 'arn:aws:s3:::new'}}}}",
       "buckets.new.policy: "},
  };
  struct catalog_plan plan;
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    plan_of(cases[i][0], false, &plan);
    problem_is(plan.problems, cases[i][0], cases[i][1]);
    cr_expect_not(plan.only_early);
    catalog_plan_free(&plan);
  }
  plan_of("users: {b: {policies: p}}", true, &plan);
  problem_is(plan.problems, "prune", "so --prune would delete it");
  catalog_plan_free(&plan);
}
