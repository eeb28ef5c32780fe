/* minio_test.c: what MinIO's dialect accepts, how that is judged, and its warnings. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "server/identity/policy/policy_flaw.h"

#define ON(pattern) ",'Resource':'arn:aws:s3:::" pattern "'"
#define ALLOW(action) "'Effect':'Allow','Action':'" action "'"
#define DENY(action) "'Effect':'Deny','Action':'" action "'"
#define ALL ALLOW("s3:*") ON("*")
#define PUBLIC "'Principal':'*',"
#define IF(name, key, value) ",'Condition':{'" name "':{'" key "':" value "}}"

static const char *why;

/* Statements are written with single quotes. One that begins with a principal is a bucket's. */
static struct policy *parse(const char *statement) {
  char json[1024];
  struct policy *p = nullptr;
  snprintf(json, sizeof json, "{'version':'2012-10-17','STATEMENT':[{%s}]} rest", statement);
  for (char *c = json; (c = strchr(c, '\'')); c++) *c = '"';
  const int err = (statement[1] == 'P' ? policy_parse : policy_parse_identity)(
      slice_str(json), DIALECT_MINIO, &p, &why);
  cr_assert_eq(err, p ? 0 : ERR_INVALID);
  return p;
}

/* An action outside S3 has no path. */
static bool applies(const char *statement, const char *action, const char *path) {
  const struct policy_value values[] = {{SLICE_LIT("=aws:username"), SLICE_LIT("ann")},
                                        {SLICE_LIT("=jwt:name"), SLICE_LIT("*")},
                                        {SLICE_LIT("=aws:sourceip"), SLICE_LIT("192.0.2.7")},
                                        {SLICE_LIT("aws:sourceip"), SLICE_LIT("10.0.0.1")},
                                        {SLICE_LIT("jwt:groups"), SLICE_LIT("a")},
                                        {SLICE_LIT("jwt:groups"), SLICE_LIT("b")}};
  char arn[64];
  snprintf(arn, sizeof arn, "arn:aws:s3:::%s", path ? path : "");
  struct policy_request r = {{.anonymous = true}, slice_str(action),
                             slice_str(arn),      values,
                             ARRAY_LEN(values),   policy_action_row(slice_str(action))};
  if (path)
    r.minio = (typeof(r.minio)){r.action, r.action_row, slice_str(path), !strchr(path, '/')[1]};
  struct policy *p = parse(statement);
  cr_assert(p, "%s: %s", statement, why);
  const enum policy_verdict verdict = policy_eval(p, &r);
  policy_free(p);
  return verdict != POLICY_NOTHING;
}

Test(minio_policy, actions_and_resources) {
  static const struct {
    const char *statement, *action, *path;
    bool applies;
  } cases[] = {
      {ALLOW("s3:*") ON("b/*"), "s3:ListBucket", "b/", true},
      {ALLOW("s3:*") ON("b"), "s3:ListBucket", "b/", true},
      {ALLOW("s3:*") ON("?"), "s3:ListBucket", "b/", false},
      {PUBLIC ALLOW("s3:*") ON("b/*"), "s3:ListBucket", "b/", false},
      {PUBLIC ALLOW("s3:getobject") ON("b*"), "s3:GetObject", "b/k", false},
      {PUBLIC DENY("s3:getobject") ON("b/*"), "s3:GetObject", "b/k", true},
      {"'Principal':{'AWS':'ann'}," ALL, "s3:GetObject", "b/k", false},
      {ALLOW("s3:*") ",'NotResource':'arn:aws:s3:::b/*'", "s3:PutBucketPolicy", "b/", false},
      {DENY("s3:GetObjectVersion") ON("b/*"), "s3:GetObject", "b/k", true},
      {DENY("s3:deleteobject") ON("b/*"), "s3:DeleteObject", "b/k", true},
      {ALLOW("s3:*") ON("b/${aws:userid}/*"), "s3:GetObject", "b/ann/k", true},
      {ALLOW("s3:*") ON("b/${jwt:email}"), "s3:GetObject", "b/${jwt:email}", true},
      {ALLOW("s3:*") ON("b/${jwt:name}/*"), "s3:GetObject", "b/ann/k", false},
      {ALLOW("*") ON("b/*"), "s3:GetObject", "c/k", false},
      {ALLOW("*") ON("b/*"), "admin:CreateUser", nullptr, false},
      {ALLOW("*") ON("*"), "admin:CreateUser", nullptr, true},
      {ALLOW("*") ON("*"), "kofn:ImportObject", "b/k", false},
      {DENY("*") ON("b/*"), "s3:GetObject", "c/k", true},
      {DENY("*"), "sts:AssumeRole", nullptr, false},
      {DENY("admin:*") ON("b"), "admin:CreateUser", nullptr, true},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_expect_eq(applies(cases[i].statement, cases[i].action, cases[i].path), cases[i].applies,
                 "%s for %s", cases[i].statement, cases[i].action);
}

Test(minio_policy, conditions) {
  static const struct {
    const char *statement;
    bool applies;
  } cases[] = {
      {ALL IF("Null", "aws:Referer", "true") "}],'Statement':[{" ALL, false},
      {ALL IF("Null", "aws:Referer", "true"), false},
      {ALL IF("StringLike", "aws:Referer", "'*'"), true},
      {ALL IF("StringLike", "s3:prefix", "'*'"), false},
      {ALL IF("NumericNotEquals", "s3:max-keys", "1"), false},
      {ALL IF("ForAllValues:StringNotEquals", "jwt:groups", "'a'"), true},
      {ALL IF("ForAnyValue:StringNotEquals", "aws:groups", "'a'"), false},
      {ALL IF("BinaryEquals", "aws:username", "'YW5u'"), true},
      {ALL IF("IpAddress", "aws:SourceIp", "'10.0.0.0/8'"), false},
      {ALL IF("IpAddress", "aws:SourceIp", "'192.0.2.7'"), false},
      {ALL IF("IpAddress", "aws:SourceIp", "['192.0.2.7','10.0.0.0/8']"), true},
      {DENY("s3:*") ON("*") IF("NotIpAddress", "aws:SourceIp", "'192.0.2.7'"), true},
      {ALL IF("StringEqualsIfExists", "s3:x-amz-acl", "'private'"), true},
      {ALL IF("StringEquals", "s3:x-amz-acl", "'private'"), false},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_expect_eq(applies(cases[i].statement, "s3:GetObject", "b/k"), cases[i].applies, "%s",
                 cases[i].statement);
}

Test(minio_policy, tags_of_writes_need_no_read_of_the_object) {
  struct policy *writes =
      parse(ALLOW("s3:PutObject") ON("*") IF("Null", "s3:RequestObjectTag/a", "false"));
  struct policy *all = parse(ALL IF("Null", "s3:RequestObjectTag/a", "false"));
  cr_expect(!policy_wants_tags(writes) && policy_wants_tags(all));
  policy_free(writes);
  policy_free(all);
}

Test(minio_policy, refusals_name_the_cause) {
  static const char *const cases[][2] = {
      {DENY("s3:DeleteObjekt") ON("*"), "Statement 1: Policy has invalid action: s3:DeleteObjekt"},
      {PUBLIC DENY("s3:GetObjekt") ON("b/*"), "s3:GetObjekt"},
      {DENY("s3:DeleteObject"), "Resource"},
      {ALLOW("s3:*") ",'Resource':'photos'", "photos"},
      {ALL IF("StringEquals", "aws:usrname", "'a'"), "aws:usrname"},
      {ALL IF("IpAddress", "aws:SourceIp", "'here'"), "Invalid IP"},
      {"'Principal':{'Service':'logging'}," ALL, "Principal"},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    cr_expect(!parse(cases[i][0]) && strstr(why, cases[i][1]), "%s: %s", cases[i][0], why);
}

Test(minio_policy, warns_of_what_is_ignored) {
  static const char *const cases[][2] = {
      {ALLOW("s3:ListBucket") ON("b/*"), nullptr},
      {PUBLIC ALLOW("s3:GetObject") ON("b/*"), nullptr},
      {DENY("s3:DeleteObjectVersion") ON("b/*"), nullptr},
      {PUBLIC DENY("s3:*") ON("b/*"), "only to anonymous callers"},
      {PUBLIC ALL, "replace the bucket's policy"},
      {"'Principal':{'AWS':'ann'}," ALL, "has no effect"},
      {ALL ",'Conditions':{}", "ignore the field Conditions"},
      {ALL IF("StringEquals", "s3:ExistingObjectTag/a", "'b'"), "that the client sends"},
      {ALL IF("Null", "s3:versionid", "false"), "never Null"},
      {ALL IF("StringEquals", "aws:groups", "'a'"), "OpenID"},
      {ALLOW("s3:*") ON("b/${aws:Username}"), "${aws:Username} never"},
      {ALLOW("s3:GetObjekt") ON("*"), "not an action"},
      {ALLOW("*") ON("b/*"), "MinIO allows it on all"},
      {DENY("s3:DeleteObject") ON("b"), "none of the statement's resources"},
      {DENY("s3:ListBucketVersions") ON("b"), "without s3:ListBucket"},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    char words[POLICY_FLAW_BYTES] = "";
    struct policy *p = parse(cases[i][0]);
    cr_assert(p && !policy_flaw_find(p, words), "%s", cases[i][0]);
    const bool warns = policy_warning_next(p, &(unsigned){0}, words);
    cr_expect(cases[i][1] ? warns && strstr(words, cases[i][1]) : !warns, "%s: %s", cases[i][0],
              words);
    policy_free(p);
  }
}
