/* policy_test.c: access policies: what each says of requests, and what is refused as a policy. */
#include "server/identity/policy/policy.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "config/base/err.h"
#include "server/identity/policy/policy_cond.h"

static const struct policy_principal ann = {.name = {(const uint8_t *)"ann", 3},
                                            .canonical_id = {(const uint8_t *)"c0ffee", 6},
                                            .access_key = {(const uint8_t *)"AKIA1", 5}};
static const struct policy_principal anonymous = {.anonymous = true};

/* What every request of these tests brings. */
static const struct policy_value values[] = {
    {SLICE_LIT("aws:sourceip"), SLICE_LIT("10.1.2.3")},
    {SLICE_LIT("aws:securetransport"), SLICE_LIT("false")},
    {SLICE_LIT("aws:username"), SLICE_LIT("ann")},
    {SLICE_LIT("aws:useragent"), SLICE_LIT("curl/7.88.1")},
    {SLICE_LIT("aws:currenttime"), SLICE_LIT("1764521629")},
    {SLICE_LIT("s3:prefix"), SLICE_LIT("home/ann/")},
    {SLICE_LIT("s3:max-keys"), SLICE_LIT("10")},
    {SLICE_LIT("s3:existingobjecttag/Kind"), SLICE_LIT("a*b")},
    {SLICE_LIT("s3:requestobjecttagkeys"), SLICE_LIT("one")},
    {SLICE_LIT("s3:requestobjecttagkeys"), SLICE_LIT("two")}};

static enum policy_verdict ask(const struct policy *p, const struct policy_principal *who,
                               const char *action, const char *resource) {
  struct policy_request r = {.principal = *who,
                             .action = slice_str(action),
                             .resource = slice_str(resource),
                             .values = values,
                             .value_count = ARRAY_LEN(values)};
  return policy_eval(p, &r);
}

static struct policy *parse(const char *json) {
  struct policy *p = nullptr;
  const char *why = "?";
  cr_assert_eq(policy_parse(slice_str(json), DIALECT_AWS, &p, &why), 0, "%s: %s", json,
               why ? why : "no memory");
  return p;
}

#define ARN "arn:aws:s3:::"
#define ALL "\"Principal\":\"*\""
#define ACT "\"Action\":\"s3:*\""
#define RES "\"Resource\":\"arn:aws:s3:::b/*\""

/* One Allow statement, asked for GetObject on b/home/ann/k by ann. */
static const struct {
  const char *statement; /* without Effect */
  bool speaks;
} cases[] = {
    {ALL "," ACT "," RES, true},
    /* principals */
    {"\"Principal\":{\"AWS\":\"*\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"ann\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"AKIA1\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"c0ffee\"}," ACT "," RES, true},
    {"\"Principal\":{\"CanonicalUser\":\"c0ffee\"}," ACT "," RES, true},
    {"\"Principal\":{\"CanonicalUser\":\"ann\"}," ACT "," RES, false},
    {"\"Principal\":{\"AWS\":\"arn:aws:iam::123:user/ann\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"arn:aws:iam:::user/team/ann\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"arn:aws:iam:::user/c0ffee\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"arn:aws:iam::c0ffee:root\"}," ACT "," RES, true},
    {"\"Principal\":{\"AWS\":\"arn:aws:iam::123:role/ann\"}," ACT "," RES, false},
    {"\"Principal\":{\"AWS\":\"arn:aws:iam::123:user/bob\"}," ACT "," RES, false},
    {"\"Principal\":{\"AWS\":[\"bob\",\"ann\"]}," ACT "," RES, true},
    {"\"Principal\":{\"Service\":\"x.amazonaws.com\"}," ACT "," RES, false},
    {"\"NotPrincipal\":{\"AWS\":\"ann\"}," ACT "," RES, false},
    {"\"NotPrincipal\":{\"AWS\":\"bob\"}," ACT "," RES, true},
    /* actions */
    {ALL ",\"Action\":\"s3:GetObject\"," RES, true},
    {ALL ",\"Action\":\"S3:getobject\"," RES, true},
    {ALL ",\"Action\":\"s3:Get*\"," RES, true},
    {ALL ",\"Action\":\"s3:?etObject\"," RES, true},
    {ALL ",\"Action\":\"*\"," RES, true},
    {ALL ",\"Action\":\"s3:PutObject\"," RES, false},
    {ALL ",\"Action\":\"s3:GetObjectAcl\"," RES, false},
    {ALL ",\"Action\":[\"s3:PutObject\",\"s3:GetObject\"]," RES, true},
    {ALL ",\"NotAction\":\"s3:PutObject\"," RES, true},
    {ALL ",\"NotAction\":[\"s3:PutObject\",\"s3:Get*\"]," RES, false},
    /* resources */
    {ALL "," ACT ",\"Resource\":\"" ARN "b\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "*\"", true},
    {ALL "," ACT ",\"Resource\":\"*\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/*/k\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/*/j\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "B/*\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:username}/*\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:userid}/*\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${*}/*\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${AWS:UserName}/k\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:username, 'bob'}/k\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:userid, 'ann'}/k\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:userid, 'bob'}/k\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/ann${aws:userid, ''}/k\"", true},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:userid, '*'}/k\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/${aws:userid,'ann'}/k\"", false},
    {ALL "," ACT ",\"Resource\":\"" ARN "b/home/ann${aws:userid, '}/k\"", false},
    {ALL ",\"Action\":\"s3:GetObject${aws:userid, ''}\"," RES, false},
    {ALL "," ACT ",\"NotResource\":\"" ARN "b/home/*\"", false},
    {ALL "," ACT ",\"NotResource\":\"" ARN "b/away/*\"", true},
#define IF(text) ALL "," ACT "," RES ",\"Condition\":{" text "}"
    /* addresses */
    {IF("\"IpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}"), true},
    {IF("\"IpAddress\":{\"AWS:sourceip\":\"10.1.2.3\"}"), true},
    {IF("\"IpAddress\":{\"aws:SourceIp\":\"10.1.2.2/31\"}"), true},
    {IF("\"IpAddress\":{\"aws:SourceIp\":\"10.1.2.4/31\"}"), false},
    {IF("\"IpAddress\":{\"aws:SourceIp\":[\"192.168.0.0/16\",\"10.1.0.0/16\"]}"), true},
    {IF("\"IpAddress\":{\"aws:SourceIp\":\"::/0\"}"), false},
    {IF("\"IpAddress\":{\"aws:SourceIp\":\"::ffff:10.1.2.3\"}"), true},
    {IF("\"NotIpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}"), false},
    {IF("\"NotIpAddress\":{\"aws:SourceIp\":[\"10.0.0.0/8\",\"11.0.0.0/8\"]}"), false},
    {IF("\"NotIpAddress\":{\"aws:SourceIp\":\"11.0.0.0/8\"}"), true},
    /* strings */
    {IF("\"StringEquals\":{\"s3:prefix\":\"home/ann/\"}"), true},
    {IF("\"StringEquals\":{\"s3:prefix\":\"home/*\"}"), false},
    {IF("\"StringEquals\":{\"s3:prefix\":\"HOME/ann/\"}"), false},
    {IF("\"StringEqualsIgnoreCase\":{\"s3:prefix\":\"HOME/ann/\"}"), true},
    {IF("\"StringEquals\":{\"s3:prefix\":\"home/${aws:username}/\"}"), true},
    {IF("\"StringEquals\":{\"s3:prefix\":\"home/${aws:userid, 'ann'}/\"}"), true},
    {IF("\"StringNotEquals\":{\"s3:prefix\":\"home/${aws:username}/\"}"), false},
    {IF("\"StringNotEquals\":{\"s3:prefix\":\"home/${aws:userid}/\"}"), true},
    {IF("\"StringNotEquals\":{\"aws:username\":\"${s3:RequestObjectTagKeys}\"}"), true},
    {IF("\"StringEquals\":{\"s3:RequestObjectTagKeys\":\"${s3:RequestObjectTagKeys}\"}"), false},
    {IF("\"StringLike\":{\"s3:prefix\":\"home/*\"}"), true},
    {IF("\"StringLike\":{\"s3:prefix\":[\"x\",\"home/a?n/\"]}"), true},
    {IF("\"StringNotLike\":{\"s3:prefix\":\"home/*\"}"), false},
    {IF("\"StringNotEquals\":{\"s3:prefix\":\"other\"}"), true},
    {IF("\"StringNotEquals\":{\"s3:prefix\":[\"other\",\"home/ann/\"]}"), false},
    {IF("\"StringLike\":{\"s3:ExistingObjectTag/Kind\":\"a${*}b\"}"), true},
    {IF("\"StringEquals\":{\"s3:ExistingObjectTag/Kind\":\"a*b\"}"), true},
    {IF("\"StringEquals\":{\"s3:ExistingObjectTag/kind\":\"a*b\"}"), false},
    /* a key that is not there */
    {IF("\"StringEquals\":{\"s3:delimiter\":\"/\"}"), false},
    {IF("\"StringEqualsIfExists\":{\"s3:delimiter\":\"/\"}"), true},
    {IF("\"StringEqualsIfExists\":{\"s3:prefix\":\"/\"}"), false},
    {IF("\"StringNotEquals\":{\"s3:delimiter\":\"/\"}"), true},
    {IF("\"Null\":{\"s3:delimiter\":\"true\"}"), true},
    {IF("\"Null\":{\"s3:delimiter\":false}"), false},
    {IF("\"Null\":{\"s3:prefix\":false}"), true},
    /* numbers, dates, booleans */
    {IF("\"NumericLessThanEquals\":{\"s3:max-keys\":10}"), true},
    {IF("\"NumericLessThanEquals\":{\"s3:max-keys\":\"9\"}"), false},
    {IF("\"NumericLessThan\":{\"s3:max-keys\":10}"), false},
    {IF("\"NumericEquals\":{\"s3:max-keys\":\"10.0\"}"), true},
    {IF("\"NumericNotEquals\":{\"s3:max-keys\":10}"), false},
    {IF("\"NumericGreaterThan\":{\"s3:max-keys\":\"9.5\"}"), true},
    {IF("\"NumericEquals\":{\"s3:prefix\":1}"), false},
    {IF("\"DateGreaterThan\":{\"aws:CurrentTime\":\"2025-11-30T00:00:00Z\"}"), true},
    {IF("\"DateLessThan\":{\"aws:CurrentTime\":\"2025-11-30T00:00:00Z\"}"), false},
    {IF("\"Bool\":{\"aws:SecureTransport\":\"false\"}"), true},
    {IF("\"Bool\":{\"aws:SecureTransport\":true}"), false},
    /* several values of a key, several keys, several operators */
    {IF("\"ForAllValues:StringEquals\":{\"s3:RequestObjectTagKeys\":[\"one\",\"two\"]}"), true},
    {IF("\"ForAllValues:StringEquals\":{\"s3:RequestObjectTagKeys\":[\"one\"]}"), false},
    {IF("\"ForAnyValue:StringEquals\":{\"s3:RequestObjectTagKeys\":[\"two\",\"x\"]}"), true},
    {IF("\"ForAnyValue:StringEquals\":{\"s3:RequestObjectTagKeys\":\"x\"}"), false},
    {IF("\"ForAllValues:StringEquals\":{\"s3:delimiter\":\"x\"}"), true},
    {IF("\"ForAnyValue:StringEquals\":{\"s3:delimiter\":\"x\"}"), false},
    {IF("\"StringLike\":{\"s3:prefix\":\"home/*\",\"aws:UserAgent\":\"curl/*\"}"), true},
    {IF("\"StringLike\":{\"s3:prefix\":\"home/*\",\"aws:UserAgent\":\"wget/*\"}"), false},
    {IF("\"StringLike\":{\"s3:prefix\":\"home/*\"},\"Bool\":{\"aws:SecureTransport\":true}"),
     false},
};

Test(policy, a_statement_speaks_or_not) {
  static_assert(ARRAY_LEN(cases) >= 60, "a table worth its name");
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    for (int allow = 0; allow < 2; allow++) {
      char json[1024];
      snprintf(json, sizeof json,
               "{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"%s\",%s}}",
               allow ? "Allow" : "Deny", cases[i].statement);
      struct policy *p = parse(json);
      enum policy_verdict want = !cases[i].speaks ? POLICY_NOTHING
                                 : allow          ? POLICY_ALLOW
                                                  : POLICY_DENY;
      cr_expect_eq(ask(p, &ann, "s3:GetObject", ARN "b/home/ann/k"), want, "%s", json);
      policy_free(p);
    }
  }
}

/* ${...} under each version, asked for as itself and as what it stands for. */
Test(policy, variables_are_text_in_older_documents) {
  static const char *const versions[] = {"", "\"Version\":\"2008-10-17\",",
                                         "\"Version\":\"2012-10-17\","};
  static const char *const texts[] = {
      ALL "," ACT ",\"Resource\":\"" ARN "b/${aws:username}/k\"", ALL
      "," ACT "," RES ",\"Condition\":{\"StringEquals\":{\"aws:username\":\"${aws:username}\"}}"};
  for (size_t v = 0; v < ARRAY_LEN(versions); v++) {
    bool today = v == 2;
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
      char json[512];
      snprintf(json, sizeof json, "{%s\"Statement\":{\"Effect\":\"Allow\",%s}}", versions[v],
               texts[i]);
      struct policy *p = parse(json);
      enum policy_verdict named = ask(p, &ann, "s3:GetObject", ARN "b/ann/k");
      enum policy_verdict literal = ask(p, &ann, "s3:GetObject", ARN "b/${aws:username}/k");
      cr_expect_eq(named, today ? POLICY_ALLOW : POLICY_NOTHING, "%s", json);
      cr_expect_eq(literal, today == (i == 1) ? POLICY_ALLOW : POLICY_NOTHING, "%s", json);
      policy_free(p);
    }
  }
}

Test(policy, a_deny_outweighs_any_allow) {
  struct policy *p = parse(
      "{\"Version\":\"2012-10-17\",\"Id\":\"x\",\"Statement\":["
      "{\"Sid\":\"a\",\"Effect\":\"Allow\"," ALL "," ACT "," RES
      "},"
      "{\"Effect\":\"Deny\"," ALL ",\"Action\":\"s3:GetObject\",\"Resource\":\"" ARN
      "b/home/*\"},"
      "{\"Effect\":\"Allow\"," ALL "," ACT "," RES "}]}");
  cr_assert_eq(ask(p, &ann, "s3:GetObject", ARN "b/home/ann/k"), POLICY_DENY);
  cr_assert_eq(ask(p, &ann, "s3:GetObject", ARN "b/k"), POLICY_ALLOW);
  cr_assert_eq(ask(p, &ann, "s3:PutObject", ARN "b/home/ann/k"), POLICY_ALLOW);
  cr_assert_eq(ask(p, &ann, "s3:GetObject", ARN "c/k"), POLICY_NOTHING);
  policy_free(p);
}

Test(policy, nobody_is_no_user) {
  struct policy *p =
      parse("{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[\"ann\",\"\x61\"]}," ACT
            "," RES "}}");
  cr_assert_eq(ask(p, &anonymous, "s3:GetObject", ARN "b/k"), POLICY_NOTHING);
  policy_free(p);
  p = parse("{\"Statement\":{\"Effect\":\"Deny\",\"NotPrincipal\":{\"AWS\":\"ann\"}," ACT "," RES
            "}}");
  cr_assert_eq(ask(p, &anonymous, "s3:GetObject", ARN "b/k"), POLICY_DENY);
  policy_free(p);
}

Test(policy, refused) {
  static const char *const bad[] = {
      "",
      "x",
      "[]",
      "\"x\"",
      "{}",
      "{\"Statement\":[]}",
      "{\"Statement\":1}",
      "{\"Statement\":[1]}",
      "{\"Version\":\"2013-01-01\",\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "," RES "}}",
      "{\"Odd\":1,\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "," RES ",\"Odd\":1}}",
      "{\"Statement\":{\"Effect\":\"allow\"," ALL "," ACT "," RES "}}",
      "{\"Statement\":{" ALL "," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ALL "," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL ",\"NotPrincipal\":\"*\"," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT ",\"NotAction\":\"s3:*\"," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":\"ann\"," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{}," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"Odd\":\"x\"}," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":1}," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[]}," ACT "," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL ",\"Action\":[]," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL ",\"Action\":\"GetObject\"," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL ",\"Action\":\"ec2:*\"," RES "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT ",\"Resource\":\"b/*\"}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT ",\"Resource\":[]}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "," RES ",\"Condition\":[]}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF("\"StringEqual\":{\"s3:prefix\":\"x\"}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF("\"StringEquals\":{}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF("\"StringEquals\":{\"s3:prefix\":[]}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF("\"StringEquals\":{\"s3:prefix\":{}}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF("\"StringEquals\":{\"aws:SourceVpc\":\"x\"}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF(
          "\"IpAddress\":{\"aws:SourceIp\":\"10.0.0.0/33\"}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF("\"IpAddress\":{\"aws:SourceIp\":\"ten\"}") "}}",
      "{\"Statement\":{\"Effect\":\"Allow\"," IF(
          "\"NumericEquals\":{\"s3:max-keys\":\"ten\"}") "}}"};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    struct policy *p = nullptr;
    const char *why = nullptr;
    cr_assert_eq(policy_parse(slice_str(bad[i]), DIALECT_AWS, &p, &why), ERR_INVALID, "%s", bad[i]);
    cr_assert(why && !p, "%s", bad[i]);
  }
}

Test(policy, length_is_limited) {
  static char json[POLICY_BYTES_MAX + 64];
  struct policy *p;
  const char *why;
  const char *end = "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "," RES "}}";
  size_t n = strlen(end);
  memset(json, ' ', sizeof json);
  /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): this is one piece of a text. */
  memcpy(json + POLICY_BYTES_MAX - n, end, n);
  cr_assert_eq(policy_parse(slice_of(json, POLICY_BYTES_MAX), DIALECT_AWS, &p, &why), 0);
  policy_free(p);
  cr_assert_eq(policy_parse(slice_of(json, POLICY_BYTES_MAX + 1), DIALECT_AWS, &p, &why),
               ERR_TOO_LARGE);
}

Test(policy, of_a_user_names_no_principal) {
  struct policy *p;
  const char *why;
  const char *mine = "{\"Statement\":{\"Effect\":\"Allow\"," ACT "," RES "}}";
  cr_assert_eq(policy_parse_identity(slice_str(mine), DIALECT_AWS, &p, &why), 0);
  cr_assert_eq(ask(p, &ann, "s3:GetObject", ARN "b/k"), POLICY_ALLOW);
  policy_free(p);
  cr_assert_eq(policy_parse_identity(
                   SLICE_LIT("{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT "," RES "}}"),
                   DIALECT_AWS, &p, &why),
               ERR_INVALID);
}

static void is_public(const char *statement, bool want) {
  char json[1024];
  snprintf(json, sizeof json, "{\"Statement\":{%s}}", statement);
  struct policy *p = parse(json);
  cr_expect_eq(policy_is_public(p), want, "%s", json);
  policy_free(p);
}

Test(policy, public_or_not) {
  is_public("\"Effect\":\"Allow\"," ALL "," ACT "," RES, true);
  is_public("\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[\"ann\",\"*\"]}," ACT "," RES, true);
  is_public("\"Effect\":\"Allow\",\"NotPrincipal\":{\"AWS\":\"ann\"}," ACT "," RES, true);
  is_public("\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"ann\"}," ACT "," RES, false);
  is_public("\"Effect\":\"Deny\"," ALL "," ACT "," RES, false);
  is_public("\"Effect\":\"Allow\"," IF("\"IpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}"), false);
  is_public("\"Effect\":\"Allow\"," IF("\"IpAddress\":{\"aws:SourceIp\":\"0.0.0.0/0\"}"), true);
  is_public("\"Effect\":\"Allow\"," IF("\"NotIpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}"), true);
  is_public("\"Effect\":\"Allow\"," IF("\"StringLike\":{\"s3:prefix\":\"x\"}"), true);
}

Test(policy, within_a_bucket) {
  static const struct {
    const char *resource;
    bool within;
  } some[] = {{ARN "b", true},    {ARN "b/*", true},  {ARN "*", true},   {"*", true},
              {ARN "b*/x", true}, {ARN "c/*", false}, {ARN "bb", false}, {ARN "", false}};
  for (size_t i = 0; i < ARRAY_LEN(some); i++) {
    char json[512];
    snprintf(json, sizeof json,
             "{\"Statement\":{\"Effect\":\"Allow\"," ALL "," ACT ",\"Resource\":\"%s\"}}",
             some[i].resource);
    struct policy *p = parse(json);
    cr_expect_eq(policy_within(p, SLICE_LIT("b")), some[i].within, "%s", some[i].resource);
    policy_free(p);
  }
}

Test(policy, patterns) {
  cr_assert(policy_like(SLICE_LIT("a*b*c"), SLICE_LIT("aXbYbZc")));
  cr_assert(!policy_like(SLICE_LIT("a*b*c"), SLICE_LIT("aXbYbZ")));
  cr_assert(policy_like(SLICE_LIT("***"), SLICE_LIT("")));
  cr_assert(!policy_like(SLICE_LIT("?"), SLICE_LIT("")));
  cr_assert(!policy_like(SLICE_LIT(""), SLICE_LIT("x")));
  char stars[1000], text[1000];
  memset(stars, '*', sizeof stars);
  for (size_t i = 1; i < sizeof stars; i += 2) stars[i] = 'a';
  memset(text, 'a', sizeof text);
  text[999] = 'b';
  cr_assert(!policy_like(slice_of(stars, sizeof stars), slice_of(text, sizeof text)));
}

Test(policy, odd_addresses_keep_their_meaning) {
  const struct slice net = SLICE_LIT("10.0.0.0/8");
  cr_expect(policy_cond_in_network(net, SLICE_LIT("::ffff:10.1.2.3")));
  cr_expect(!policy_cond_in_network(net, SLICE_LIT("::ffff:10.1.2.3/64")));
  cr_expect(policy_cond_in_network(net, SLICE_LIT("10.1.2.3\0x")));
  cr_expect(!policy_cond_is_network(SLICE_LIT("10.0.0.0/000000000000000000008")));
}
