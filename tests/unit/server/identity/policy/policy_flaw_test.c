/* policy_flaw_test.c: which statements cannot work as written, and what is said of them. */
#include "server/identity/policy/policy_flaw.h"

#include <criterion/criterion.h>
#include <stdio.h>

#define BUCKET "'Resource':'arn:aws:s3:::b'"
#define OBJECTS "'Resource':'arn:aws:s3:::b/*'"
#define BOTH "'Resource':['arn:aws:s3:::b','arn:aws:s3:::b/*']"
#define DENY(action, rest) "'Effect':'Deny','Action':" action "," rest
#define ALLOW(action, rest) "'Effect':'Allow','Action':" action "," rest
#define IF(name, key, value) ",'Condition':{'" name "':{'" key "':'" value "'}}"

/* Statements are written with single quotes. Those with a principal are a bucket's. */
static const char *flaw_under(const char *version, const char *statement) {
  static char words[POLICY_FLAW_BYTES];
  char json[1024];
  struct policy *p;
  const char *why;
  bool bucket = strstr(statement, "Principal") != nullptr;
  snprintf(json, sizeof json, "{'Version':'%s','Statement':[{%s%s},{%s}]}", version,
           bucket ? "'Principal':'*'," : "", ALLOW("'*'", BOTH), statement);
  for (char *c = json; (c = strchr(c, '\'')); c++) *c = '"';
  int err = (bucket ? policy_parse : policy_parse_identity)(slice_str(json), DIALECT_AWS, &p, &why);
  cr_assert_eq(err, 0, "%s: %s", json, why);
  bool found = policy_flaw_find(p, words);
  policy_free(p);
  return found ? words : nullptr;
}

Test(policy_flaw, names_the_cause) {
  static const char *const cases[][2] = {
      {DENY("'s3:GetObject'", BUCKET),
       "s3:GetObject needs a Resource such as arn:aws:s3:::BUCKET/*"},
      {DENY("'s3:GetObject'", "'Resource':'arn:aws:s3:::b/'"), "BUCKET/*"},
      {DENY("['s3:ListBucket','s3:*Object']", BUCKET), "s3:*Object needs"},
      {DENY("'s3:ListBucket'", OBJECTS), "s3:ListBucket needs a Resource"},
      {DENY("'s3:ListAllMyBuckets'", BOTH), "needs the Resource *"},
      {DENY("'s3:CreateBucket'", BOTH ",'Principal':'*'"), "the inline policy"},
      {DENY("['s3:GetObject','s3:ListObjects']", BOTH), "s3:ListObjects is not an S3 action"},
      {DENY("'s3:Head*'", BOTH), "s3:Head* is not an S3 action"},
      {DENY("'s3:GetObject'", BOTH IF("StringLike", "s3:prefix", "a*")),
       "never has the condition key s3:prefix"},
      {DENY("['s3:ListBucket','s3:GetObject']", BOTH IF("StringLike", "s3:prefix", "a*")),
       "s3:GetObject never has"},
      {DENY("'s3:*'", OBJECTS IF("StringLike", "s3:prefix", "a*")), "s3:* never has"},
      {DENY("'s3:DeleteObject'", BOTH IF("StringEquals", "s3:VersionId", "1")), "never has"},
      {DENY("'s3:ListBucket'", BOTH IF("Null", "s3:ExistingObjectTag/a", "false")), "never has"},
      {DENY("'s3:GetObject'", BOTH IF("StringNotEquals", "s3:x-amz-acl", "a")), "key of none"},
      {DENY("'s3:*'", BOTH IF("Bool", "aws:SecureTransport", "no")), "Bool takes true or false"},
      {DENY("'s3:PutObject'", BOTH IF("Null", "s3:x-amz-acl", "True")), "Null takes true or false"},
      {DENY("'s3:*'", BOTH IF("StringEquals", "aws:SourceIp", "::1/128")),
       "aws:SourceIp needs the operator IpAddress or NotIpAddress to match ::1/128"},
      {DENY("'s3:*'", BOTH IF("StringLike", "aws:SourceIp", "10.*/8")), "IpAddress"},
      {DENY("'s3:*'", BOTH IF("StringEquals", "aws:SourceIp", "10.*")), "IpAddress"},
      {DENY("'s3:*'", BOTH IF("StringEquals", "aws:SourceIp", "0:0::1")), "IpAddress"},
      {ALLOW("'s3:*'", BOTH IF("StringNotEquals", "aws:SourceIp", "10.0.0.0/8")), "IpAddress"},
      {DENY("'s3:*'", BOTH IF("StringEquals", "aws:SecureTransport", "False")),
       "true or false, in lower case, so it never matches False"},
      {DENY("'s3:*'", BOTH ",'Condition':{'NumericEquals':{'aws:SecureTransport':0}}"), "true or"},
      {DENY("'s3:*'", BOTH IF("StringEquals", "s3:authType", "rest-header")), "REST-HEADER"},
      {DENY("'s3:*'", "'Resource':'arn:aws:s3:::b/${aws:user}'"), "${aws:user} is not a variable"},
      {DENY("'s3:*'", BOTH IF("StringLike", "s3:prefix", "${x}")), "${x} is not a variable"},
      {DENY("'s3:*'", BOTH ",'Principal':{'AWS':'arn:aws:iam:::user/*'}"), "names no user"},
      {DENY("'s3:*'", BOTH ",'Principal':{'AWS':['ann','arn:aws:iam::1:role/a']}"), "role/a names"},
      {"'Effect':'Deny','NotAction':['s3:*Object*','s3:*Upload*','s3:By*']," OBJECTS, "NotAction"},
      {"'Effect':'Allow','NotAction':'s3:DeleteObjects'," BOTH,
       "s3:DeleteObjects is not an S3 action"},
      {ALLOW("'s3:GetObject'", BOTH IF("StringNotLike", "s3:prefix", "a*")), "key of none"},
      {"'Sid':'a\\n\\u00e4'," DENY("'s3:x'", BOTH),
       "Statement 2 (a?\?\?) cannot work as written: s3:x "},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const char *words = flaw_under("2012-10-17", cases[i][0]);
    cr_expect(words && strstr(words, cases[i][1]) && strstr(words, "Statement 2 "), "%s: %s",
              cases[i][0], words ? words : "no flaw");
  }
  cr_expect(flaw_under("2008-10-17", DENY("'s3:*'", "'Resource':'arn:aws:s3:::${aws:username}'")));
}

Test(policy_flaw, spares_what_works) {
  static const char *const cases[] = {
      DENY("'s3:*'", BUCKET),
      DENY("'*'", OBJECTS ",'Principal':{'AWS':['*','ann','arn:aws:iam::1:root']}"),
      DENY("['S3:getobject','s3:ListBucket']", "'Resource':'arn:aws:s3:::b*'"),
      DENY("['s3:ListAllMyBuckets','s3:CreateBucket']", "'Resource':'arn:aws:s3:::*'"),
      DENY("['s3:RestoreObject','s3:Replicate*','s3:PutAccountPublicAccessBlock']", BOTH),
      DENY("'s3:GetObject'", "'NotResource':'arn:aws:s3:::b/${aws:username}/${*}'"),
      DENY("'s3:*'", BOTH IF("Bool", "aws:SecureTransport", "False")),
      DENY("['s3:PutObject','s3:PutBucketAcl']", BOTH IF("StringLike", "s3:x-amz-acl", "public*")),
      DENY("['s3:PutObject','s3:GetObject']", BOTH IF("StringNotEquals", "s3:x-amz-acl", "a")),
      DENY("'s3:*'", BOTH IF("StringEqualsIgnoreCase", "aws:SecureTransport", "False")),
      DENY("'s3:*'", BOTH ",'Condition':{'StringEquals':{'aws:SecureTransport':false}}"),
      DENY("'s3:*'", BOTH IF("StringEquals", "aws:SourceIp", "::1")),
      DENY("'s3:*'", BOTH IF("StringLike", "aws:SourceIp", "10.*")),
      DENY("'s3:*'", BOTH IF("NotIpAddress", "aws:SourceIp", "::1/128")),
      DENY("'s3:*'", BOTH IF("StringNotEquals", "aws:SourceIp", "${aws:Referer}")),
      ALLOW("'s3:*'", BOTH IF("StringEquals", "aws:SourceIp", "::1/128")),
      "'Effect':'Deny','NotAction':'s3:Get*'," OBJECTS,
      ALLOW("['s3:PutObject','s3:ListenBucketNotification']", BUCKET),
      ALLOW("'s3:GetObject'", BOTH IF("StringLike", "s3:prefix", "a*")),
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    const char *words = flaw_under("2012-10-17", cases[i]);
    cr_expect_null(words, "%s: %s", cases[i], words);
  }
}
