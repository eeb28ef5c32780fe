/* import_test.c: what is left out of a source's settings and policies, and what a run may change.
 * The texts have ' in place of JSON's quotes. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/catalog/parse.h"
#include "server/import/bucket.h"
#include "server/import/merge.h"

#define JSON json_auto_t
#define FOUND _cleanup_(import_found_close) struct import_found
#define RULE(inside)                                                        \
  "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status>" inside \
  "</Rule></LifecycleConfiguration>"
#define QUEUE(name, events)                                                              \
  "<NotificationConfiguration><QueueConfiguration><Id>i</Id><Queue>arn:minio:sqs::" name \
  "</Queue>" events "</QueueConfiguration></NotificationConfiguration>"
#define ALLOW "{Statement: {Effect: Allow, Action: 's3:*', Resource: '*'}}"

static json_t *json_of(const char *text) {
  char *copy = strdup(text);
  for (char *c = copy; (c = strchr(c, '\''));) *c = '"';
  json_t *value = json_loads(copy, JSON_DECODE_ANY, nullptr);
  free(copy);
  cr_assert(value, "%s", text);
  return value;
}

static json_t *catalog_of(const char *text) {
  _cleanup_(catalog_parsed_free) struct catalog_parsed p = {0};
  cr_assert_eq(catalog_parse(slice_str(text), nullptr, &p), 0, "%s", text);
  return TAKE(p.catalog);
}

static void expect_json(const json_t *is, const char *text) {
  JSON *wanted = json_of(text);
  char *dump = json_dumps(is, JSON_ENCODE_ANY);
  cr_expect(json_equal(is, wanted), "%s is not %s", dump, text);
  free(dump);
}

/* With "", nothing must be named. */
static void expect_left(const struct import_found *f, const char *words) {
  char *dump = json_dumps(f->left, 0);
  cr_expect(words[0] ? strstr(dump, words) != nullptr : json_object_size(f->left) == 0,
            "%s lacks %s", dump, words);
  free(dump);
}

Test(import, settings_that_kofn_lacks_are_named) {
  static const char *const rows[][4] = {
      {"lifecycle",
       RULE("<Expiration><Days>3</Days><ExpiredObjectAllVersions>true"
            "</ExpiredObjectAllVersions></Expiration>"),
       "{'lifecycle': [{'id': 'r', 'expire_days': 3}]}", "has ExpiredObjectAllVersions"},
      {"lifecycle", RULE("<Transition><Days>3</Days></Transition>"), "{}", "has Transition"},
      {"lifecycle",
       RULE("<Filter><Colour>red</Colour></Filter><Expiration><Days>3</Days></Expiration>"), "{}",
       "has Colour"},
      {"lifecycle",
       RULE("<NoncurrentVersionExpiration><NewerNoncurrentVersions>3</NewerNoncurrentVersions>"
            "</NoncurrentVersionExpiration>"),
       "{'lifecycle': [{'id': 'r', 'noncurrent_days': 1, 'keep_noncurrent': 3}]}", ""},
      {"lifecycle",
       RULE("<NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays>"
            "<MaxNoncurrentVersions>3</MaxNoncurrentVersions></NoncurrentVersionExpiration>"),
       "{'lifecycle': [{'id': 'r', 'noncurrent_days': 5, 'keep_noncurrent': 3}]}", ""},
      {"lifecycle",
       RULE("<NoncurrentVersionExpiration><NoncurrentDays>5</NoncurrentDays>"
            "<MaxNoncurrentVersions>x</MaxNoncurrentVersions></NoncurrentVersionExpiration>"),
       "{}", "`r` is left out"},
      {"versioning", "<V><Status>Enabled</Status><ExcludeFolders>true</ExcludeFolders></V>",
       "{'versioning': 'enabled'}", "excludes no"},
      {"notification", QUEUE("k:kafka", "<Event>s3:ObjectCreated:*</Event>"), "{}", "no webhook"},
      {"notification",
       QUEUE("hook:webhook", "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectAccessed:*</Event>"),
       "{'notifications': [{'id': 'i', 'webhook': 'arn:minio:sqs::hook:webhook', "
       "'events': ['s3:ObjectCreated:*']}]}",
       "has s3:ObjectAccessed:*"},
      {"encryption",
       "<S><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm>"
       "<KMSMasterKeyID>other</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule></S>",
       "{'encryption': {'algorithm': 'aws:kms'}}", ""},
      {"encryption",
       "<S><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"
       "</ApplyServerSideEncryptionByDefault><BlockedEncryptionTypes>"
       "<EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule></S>",
       "{'encryption': {'algorithm': 'AES256', 'blocked_types': 'SSE-C'}}", ""},
      {"policy", "{\"Statement\": {\"Effect\": \"Deny\"}}",
       "{'public_access_block': {'ignore_public_acls': true}}", "ignores public ACLs"},
      {"acl",
       "<A><Owner><ID>o</ID></Owner><AccessControlList><Grant><Grantee><URI>s3/LogDelivery</URI>"
       "</Grantee><Permission>WRITE</Permission></Grant></AccessControlList></A>",
       "{'ownership': 'none'}", "grants: `LogDelivery`"},
      {"website", "<ListBucketResult><Name>b</Name></ListBucketResult>", "{}", ""},
      {"replication", "<R><Rule/></R>", "{}", "replication rules"}};
  JSON *names = json_of("['hook']");
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    FOUND f;
    import_found_open(&f);
    struct import_bucket b = {&f, "photos", true, "root", names, names, json_object()};
    const struct import_document *d = import_documents;
    while (!d->param || strcmp(d->param, rows[i][0]) != 0) d++;
    cr_assert(!import_document_read(&b, d, SLICE_LIT("<cut")));
    cr_assert(import_document_read(&b, d, slice_str(rows[i][1])));
    import_add(&f, CATALOG_BUCKETS, b.name, b.entry);
    expect_json(catalog_entry(f.catalog, CATALOG_BUCKETS, b.name), rows[i][2]);
    expect_left(&f, rows[i][3]);
  }
}

static void found_fill(struct import_found *f, const char *text) {
  JSON *catalog = catalog_of(text);
  json_t *entry;
  const char *name;
  import_found_open(f);
  for (unsigned s = 0; s < CATALOG_SECTIONS; s++)
    json_object_foreach(catalog_entries(catalog, s), name, entry) {
      import_add(f, s, name, json_incref(entry));
    }
}

Test(import, an_entry_that_is_left_out_takes_its_dependants_along) {
  FOUND f;
  found_fill(
      &f, "{policies: {p.q: " ALLOW
          "}, groups: {g: {policies: [p.q]}}, users: {u: {groups: "
          "[g]}, v: {}}, keys: {key: {user: u}}, buckets: {a.b: {quota: 1, encryption: AES256}}}");
  JSON *problems = json_of(
      "[{'where': 'policies.p.q'}, {'where': 'buckets.a.b.quota'}, "
      "{'where': 'buckets.a.b.encryption'}]");
  for (size_t i = 0; i < 3; i++)
    cr_expect_eq(import_drop_problem(&f, json_array_get(problems, i), false), i < 2);
  JSON *rest = catalog_of("{users: {v: {}}, buckets: {a.b: {encryption: AES256}}}");
  cr_expect(json_equal(f.catalog, rest));
  expect_left(&f, "it needs the user u");
}

Test(import, a_run_follows_the_source_and_spares_an_operator) {
#define USER(fields) "{users: {u: {" fields "}}}"
#define KEYED(fields) "{users: {u: {" fields "}}, keys: {key: {user: u}}}"
#define BUCKET(fields) "{buckets: {abc: {" fields "}}}"
#define MINIO "dialect: minio, "
#define OPEN(key)                                                                 \
  "policy: {Statement: [{Effect: Allow, Principal: '*', Action: 's3:GetObject', " \
  "Resource: 'arn:aws:s3:::abc/" key "'}]}"
  static const struct {
    const char *before, *source, *cluster, *wanted, *left;
    enum import_stage stage;
    bool force;
  } rows[] = {
      {USER(""), USER("enabled: false"), USER("email: a"), USER("enabled: false, email: a"), ""},
      {USER(""), USER(""), USER("enabled: false"), "{}", "enabled has another value"},
      {USER(""), USER(""), USER("enabled: false"), USER(""), "", .force = true},
      {KEYED(""), KEYED(""), "{}", "{}", "removed from kofn"},
      {"{}", KEYED("policies: [readonly]"), USER(""), "{}", "another one of this name"},
      {USER(""), "{}", USER(""), "{}", "--delete"},
      {"{}", BUCKET("versioning: suspended, quota: 1"), BUCKET("pool: p"),
       BUCKET("versioning: enabled, pool: p"), "", IMPORT_BEFORE_COPY},
      {BUCKET("versioning: suspended"), BUCKET("versioning: suspended"),
       BUCKET("versioning: suspended"), "{}", "", IMPORT_BEFORE_COPY},
      {"{}", BUCKET(MINIO OPEN("a")), "{}", BUCKET(MINIO), "", IMPORT_BEFORE_COPY},
      {BUCKET(OPEN("a")), BUCKET(MINIO), BUCKET(OPEN("a")), BUCKET(MINIO), "", IMPORT_BEFORE_COPY},
      {BUCKET(OPEN("a")), BUCKET(MINIO OPEN("a")), BUCKET(OPEN("b")), "{}",
       "dialect is left unchanged"},
      {BUCKET(MINIO), BUCKET(MINIO OPEN("a")), BUCKET(""), "{}", "policy is left unchanged"},
      {USER(""), USER("policies: [lost]"), USER(""), USER("enabled: false"), "is disabled"},
      {USER(""),
       "{policies: {p: {Statement: {Effect: Deny, Action: 's3:*', Resource: '*'}}}, users: {u: "
       "{policies: [p]}}}",
       "{policies: {p: " ALLOW "}, users: {u: {}}}", USER("enabled: false"), "needs the policy p"},
      {BUCKET(""), BUCKET("quota: 1"), BUCKET(""), "{}", "", IMPORT_AFTER_COPY}};
  for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
    JSON *none = catalog_new(), *cluster = catalog_of(rows[i].cluster);
    JSON *wanted = catalog_of(rows[i].wanted);
    FOUND before, now;
    found_fill(&before, rows[i].before);
    found_fill(&now, rows[i].source);
    _cleanup_(import_merge_free) struct import_merge first = {none, none};
    cr_assert_eq(import_merge(&first, &before), 0);
    _cleanup_(import_merge_free) struct import_merge m = {
        cluster, first.next, rows[i].stage, .knows_users = true, .force = rows[i].force};
    cr_assert_eq(import_merge(&m, &now), 0);
    cr_expect(json_equal(m.wanted, wanted) && json_equal(m.gone, none), "row %zu", i);
    expect_left(&now, rows[i].left);
  }
}
