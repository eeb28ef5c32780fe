/* sse_test.c: which key a request asks for, what an object remembers of it, who can read it
 * again; and each way to ask wrongly. */
#include "server/s3/format/sse.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>

#include "config/config.h"
#include "server/http/http.h"
#include "server/s3/format/error.h"

/* 32 bytes of 'A', and of 'B', with their MD5s. */
#define KEY_A "QUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUE="
#define MD5_A "UhbdzFjo2t5SVgded/ZC2g=="
#define KEY_B "QkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkI="
#define MD5_B "8NB6psqPvuXCjIqE3J2m5Q=="
#define ALGORITHM S3_SSE_CUSTOMER "algorithm"
#define KEY S3_SSE_CUSTOMER "key"
#define MD5 S3_SSE_CUSTOMER "key-md5"
#define CUSTOMER(key, md5) ALGORITHM, "AES256", KEY, key, MD5, md5

static struct config_cipher_key keys[] = {{.name = (char *)"first", .key = {1}},
                                          {.name = (char *)"second", .key = {2}}};
static const struct config two = {.encryption = {.keys = keys, .key_count = 2}};
static const struct config none;
static const struct s3_sse_rule no_rule;
static const uint8_t salt[S3_SSE_SALT_LEN] = {7, 7};
static const char *words;

static struct http_header headers[8];
static unsigned count;

/* Pairs of name and value, then NULL. */
static void ask(const char *name, ...) {
  va_list args;
  va_start(args, name);
  for (count = 0; name; name = va_arg(args, const char *))
    headers[count++] = (struct http_header){slice_str(name), slice_str(va_arg(args, const char *))};
  va_end(args);
  words = nullptr;
}

static struct s3_sse sse;

static int take(const struct config *s) {
  return s3_sse_read(s, headers, count, &no_rule, &sse, &words);
}

static struct s3_sse client(const char *prefix) {
  struct s3_sse c;
  cr_assert_eq(s3_sse_client_read(headers, count, prefix, &c, &words), 0, "%s", words);
  return c;
}

#define REFUSES(s, error, ...)                                         \
  do {                                                                 \
    ask(__VA_ARGS__, nullptr);                                         \
    int refused_ = take(s);                                            \
    cr_assert_eq(refused_, (error), "%s: %s", #__VA_ARGS__,            \
                 refused_ > 0 ? s3_error_code(refused_) : "accepted"); \
  } while (0)

Test(s3_sse, keys_of_the_server) {
  ask(nullptr);
  cr_assert_eq(take(&two), 0);
  cr_assert_eq(sse.kind, S3_SSE_NONE);
  ask(S3_SSE, "AES256", nullptr);
  cr_assert_eq(take(&two), 0);
  cr_assert(sse.kind == S3_SSE_SERVER && sse.key[0] == 1);
  ask(S3_SSE, "aws:kms", nullptr);
  cr_assert_eq(take(&two), 0);
  cr_assert(sse.kind == S3_SSE_KMS && sse.key[0] == 1);
  ask(S3_SSE, "aws:kms", S3_SSE_KMS_KEY, "second", nullptr);
  cr_assert_eq(take(&two), 0);
  cr_assert(sse.kind == S3_SSE_KMS && sse.key[0] == 2);
  cr_assert_str_eq(sse.name, "second");
}

Test(s3_sse, wrong_requests) {
  REFUSES(&two, S3E_KMS_NOT_FOUND, S3_SSE, "aws:kms", S3_SSE_KMS_KEY, "third");
  REFUSES(&two, S3E_INVALID_ARGUMENT, S3_SSE, "AES256", S3_SSE_KMS_KEY, "first");
  REFUSES(&two, S3E_INVALID_ARGUMENT, S3_SSE_KMS_KEY, "first");
  REFUSES(&two, S3E_INVALID_ARGUMENT, S3_SSE, "aes256");
  REFUSES(&two, S3E_INVALID_ARGUMENT, S3_SSE, "");
  REFUSES(&two, S3E_NOT_IMPLEMENTED, S3_SSE, "aws:kms:dsse");
  /* Nothing that was asked to be encrypted is stored in clear. */
  REFUSES(&none, S3E_NOT_IMPLEMENTED, S3_SSE, "AES256");
  REFUSES(&none, S3E_NOT_IMPLEMENTED, S3_SSE, "aws:kms", S3_SSE_KMS_KEY, "first");
}

Test(s3_sse, keys_of_clients) {
  ask(CUSTOMER(KEY_A, MD5_A), nullptr);
  cr_assert_eq(take(&none), 0, "%s", words); /* which need no key of ours */
  cr_assert(sse.kind == S3_SSE_CLIENT && sse.key[0] == 'A' && sse.key[31] == 'A');
  cr_assert_str_eq(sse.md5, MD5_A);

  REFUSES(&two, S3E_INVALID_ARGUMENT, KEY, KEY_A, MD5, MD5_A);
  REFUSES(&two, S3E_INVALID_ARGUMENT, ALGORITHM, "AES256", MD5, MD5_A);
  REFUSES(&two, S3E_INVALID_ARGUMENT, ALGORITHM, "AES256", KEY, KEY_A);
  REFUSES(&two, S3E_INVALID_ARGUMENT, ALGORITHM, "AES256");
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER(KEY_A, MD5_B));
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER(KEY_A, "x"));
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER("QUFB", MD5_A));
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER(KEY_A "QUFB", MD5_A));
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER("", MD5_A));
  REFUSES(&two, S3E_INVALID_ENCRYPTION, ALGORITHM, "AES128", KEY, KEY_A, MD5, MD5_A);
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER(KEY_A, MD5_A), S3_SSE, "AES256");
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER(KEY_A, MD5_A), S3_SSE, "aws:kms");
  REFUSES(&two, S3E_INVALID_ARGUMENT, CUSTOMER(KEY_A, MD5_A), S3_SSE_KMS_KEY, "first");
}

static int reopen(const struct config *s, const char *text, const struct s3_sse *from) {
  words = nullptr;
  return s3_sse_open(s, slice_str(text), from, &sse, &words);
}

Test(s3_sse, objects_of_the_server) {
  char text[S3_SSE_TEXT_BYTES];
  struct s3_sse no_key = {S3_SSE_NONE}, with_key;
  ask(S3_SSE, "aws:kms", S3_SSE_KMS_KEY, "second", nullptr);
  cr_assert_eq(take(&two), 0);
  struct slice stored = s3_sse_encode(&sse, salt, text);
  cr_assert_eq(stored.len, strlen(text));
  cr_assert_eq(reopen(&two, text, &no_key), 0);
  cr_assert(sse.kind == S3_SSE_KMS && sse.key[0] == 2);
  cr_assert_str_eq(sse.name, "second");
  ask(CUSTOMER(KEY_A, MD5_A), nullptr);
  with_key = client(S3_SSE_CUSTOMER);
  cr_assert_eq(reopen(&two, text, &with_key), S3E_INVALID_REQUEST);

  /* The key has another name, and another key has its name. */
  struct config_cipher_key moved[] = {{.name = (char *)"second", .key = {3}},
                                      {.name = (char *)"old", .key = {2}}};
  struct config s = {.encryption = {.keys = moved, .key_count = 2}};
  cr_assert_eq(reopen(&s, text, &no_key), 0);
  cr_assert_eq(sse.key[0], 2);
  s.encryption.key_count = 1;
  cr_assert_eq(reopen(&s, text, &no_key), S3E_UNAVAILABLE);
  cr_assert_str_eq(sse.name, "second");
  cr_assert_eq(sse.kind, S3_SSE_NONE);
  cr_assert_eq(reopen(&none, text, &no_key), S3E_UNAVAILABLE);
}

Test(s3_sse, objects_of_clients) {
  static const uint8_t other_salt[S3_SSE_SALT_LEN] = {8};
  char text[S3_SSE_TEXT_BYTES], again[S3_SSE_TEXT_BYTES];
  struct s3_sse no_key = {S3_SSE_NONE}, a, b;
  ask(CUSTOMER(KEY_A, MD5_A), nullptr);
  a = client(S3_SSE_CUSTOMER);
  ask(CUSTOMER(KEY_B, MD5_B), nullptr);
  b = client(S3_SSE_CUSTOMER);
  (void)s3_sse_encode(&a, salt, text);
  (void)s3_sse_encode(&a, other_salt, again);
  cr_assert_str_neq(text, again, "equal keys do not show");
  cr_assert(s3_sse_is_client(slice_str(text)));
  cr_assert_null(strstr(text, "41414141"));
  cr_assert_null(strstr(text, "AAAA"));
  cr_assert_eq(reopen(&none, text, &a), 0);
  cr_assert(sse.kind == S3_SSE_CLIENT && sse.key[0] == 'A');
  cr_assert_eq(reopen(&none, text, &b), S3E_INVALID_REQUEST);
  cr_assert_eq(reopen(&none, text, &no_key), S3E_INVALID_REQUEST);
  cr_assert_eq(sse.kind, S3_SSE_NONE);
  /* What is in clear needs no key, and takes none. */
  cr_assert_eq(reopen(&two, "", &no_key), 0);
  cr_assert_eq(sse.kind, S3_SSE_NONE);
  cr_assert_eq(reopen(&two, "", &a), S3E_INVALID_REQUEST);
  /* A later version's, or a broken one: never read as if it were in clear. */
  cr_assert_eq(reopen(&two, "aws:dsse 00 first", &no_key), S3E_INTERNAL);
  cr_assert_eq(reopen(&two, "client 00 00", &a), S3E_INTERNAL);
  cr_assert_eq(reopen(&two, "client", &a), S3E_INTERNAL);
}

Test(s3_sse, keys_of_the_source_of_a_copy) {
  ask(S3_SSE_COPY_CUSTOMER "algorithm", "AES256", S3_SSE_COPY_CUSTOMER "key", KEY_B,
      S3_SSE_COPY_CUSTOMER "key-md5", MD5_B, S3_SSE, "AES256", nullptr);
  struct s3_sse source = client(S3_SSE_COPY_CUSTOMER);
  cr_assert(source.kind == S3_SSE_CLIENT && source.key[0] == 'B');
  cr_assert_eq(client(S3_SSE_CUSTOMER).kind, S3_SSE_NONE);
  cr_assert_eq(take(&two), 0);
  cr_assert_eq(sse.kind, S3_SSE_SERVER);
}

#define RULE(inner)                                 \
  "<ServerSideEncryptionConfiguration><Rule>" inner \
  "</Rule></ServerSideEncryptionConfigura"          \
  "tion>"
#define BY_DEFAULT(inner) \
  RULE("<ApplyServerSideEncryptionByDefault>" inner "</ApplyServerSideEncryptionByDefault>")

static struct s3_sse_rule rule;

static int rule_of(const char *xml) {
  words = nullptr;
  return s3_sse_rule_read(slice_str(xml), &rule, nullptr, &words);
}

Test(s3_sse, rules_of_buckets) {
  struct byte_writer w = {.max = 4096};
  cr_assert_eq(rule_of(BY_DEFAULT("<SSEAlgorithm>AES256</SSEAlgorithm>")), 0);
  cr_assert_eq(rule.kind, S3_SSE_SERVER);
  static const char kms[] =
      BY_DEFAULT("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>second</KMSMasterKeyID>");
  cr_assert_eq(s3_sse_rule_read(slice_str(kms), &rule, &w, &words), 0);
  cr_assert(rule.kind == S3_SSE_KMS && strcmp(rule.name, "second") == 0);
  struct s3_sse_rule again; /* as it is kept, it is read */
  cr_assert_eq(s3_sse_rule_read(slice_of(w.data, w.len), &again, nullptr, &words), 0);
  cr_assert_eq(again.kind, rule.kind);
  cr_assert_str_eq(again.name, rule.name);
  byte_writer_free(&w);

  ask(nullptr);
  cr_assert_eq(s3_sse_read(&two, headers, 0, &rule, &sse, &words), 0);
  cr_assert(sse.kind == S3_SSE_KMS && sse.key[0] == 2);
  ask(S3_SSE, "AES256", nullptr); /* the request's word counts */
  cr_assert_eq(s3_sse_read(&two, headers, count, &rule, &sse, &words), 0);
  cr_assert(sse.kind == S3_SSE_SERVER && sse.key[0] == 1);
  /* A host without the key stores nothing in clear. */
  cr_assert_eq(s3_sse_read(&none, headers, 0, &rule, &sse, &words), S3E_UNAVAILABLE);
  cr_assert_str_eq(sse.name, "second");
}

Test(s3_sse, wrong_rules_of_buckets) {
  static const char *const malformed[] = {
      "",
      "<a/>",
      "<ServerSideEncryptionConfiguration/>",
      RULE(""),
      BY_DEFAULT(""),
      BY_DEFAULT("<SSEAlgorithm>aes256</SSEAlgorithm>"),
      "<ServerSideEncryptionConfiguration><Rule/><Rule/></ServerSideEncryptionConfiguration>"};
  for (size_t i = 0; i < ARRAY_LEN(malformed); i++)
    cr_assert_eq(rule_of(malformed[i]), S3E_MALFORMED_XML, "%s", malformed[i]);
  cr_assert_eq(rule_of(BY_DEFAULT("<SSEAlgorithm>AES256</SSEAlgorithm><KMSMasterKeyID>second"
                                  "</KMSMasterKeyID>")),
               S3E_INVALID_ARGUMENT);
  cr_assert_eq(rule_of(BY_DEFAULT("<SSEAlgorithm>aws:kms:dsse</SSEAlgorithm>")),
               S3E_NOT_IMPLEMENTED);
  cr_assert_eq(rule_of(RULE("<BlockedEncryptionTypes/>")), S3E_NONE);
  char text[512];
  snprintf(text, sizeof text,
           BY_DEFAULT("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>%064d</KMSMasterKeyID>"),
           0);
  cr_assert_eq(rule_of(text), S3E_KMS_NOT_FOUND);
}
