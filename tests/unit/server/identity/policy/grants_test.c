/* grants_test.c: who is granted what by the text of an ACL. */
#include "server/identity/policy/grants.h"

#include <criterion/criterion.h>

#define ANN "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define BOB "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

static const struct s3_grants_asker owner = {.canonical_id = ANN, .owner = true};
static const struct s3_grants_asker bucket_owner = {.canonical_id = ANN, .bucket_owner = true};
static const struct s3_grants_asker other = {.canonical_id = BOB};
static const struct s3_grants_asker anonymous = {.canonical_id = nullptr};

static unsigned of(const char *text, const struct s3_grants_asker *asker) {
  return s3_grants_of(slice_str(text), asker);
}

Test(s3_grants, canned) {
  static const struct {
    const char *name;
    unsigned owner, bucket_owner, other, anonymous;
    bool public;
  } all[] = {{"private", 15, 0, 0, 0, false},
             {"public-read", 15, 1, 1, 1, true},
             {"public-read-write", 15, 3, 3, 3, true},
             {"authenticated-read", 15, 1, 1, 0, true},
             {"bucket-owner-read", 15, 1, 0, 0, false},
             {"bucket-owner-full-control", 15, 15, 0, 0, false}};
  for (size_t i = 0; i < ARRAY_LEN(all); i++) {
    struct slice text = s3_grants_canned(slice_str(all[i].name));
    cr_assert_not_null(text.data);
    cr_assert_eq(s3_grants_of(text, &owner), all[i].owner, "%s", all[i].name);
    cr_assert_eq(s3_grants_of(text, &bucket_owner), all[i].bucket_owner, "%s", all[i].name);
    cr_assert_eq(s3_grants_of(text, &other), all[i].other, "%s", all[i].name);
    cr_assert_eq(s3_grants_of(text, &anonymous), all[i].anonymous, "%s", all[i].name);
    cr_assert_eq(s3_grants_public(text), all[i].public, "%s", all[i].name);
  }
  cr_assert_null(s3_grants_canned(SLICE_LIT("public")).data);
  cr_assert_null(s3_grants_canned(SLICE_LIT("READ *")).data);
  cr_assert_eq(s3_grants_of((struct slice){nullptr, 0}, &owner), 15, "nothing stored is private");
}

Test(s3_grants, made_and_read_back) {
  struct byte_writer w = {.max = 4096};
  const struct s3_grant made[] = {{S3_GRANT_READ_ACP, SLICE_LIT(BOB)},
                                  {S3_GRANT_WRITE, SLICE_LIT("*")},
                                  {S3_GRANT_FULL, SLICE_LIT(".")}};
  for (size_t i = 0; i < ARRAY_LEN(made); i++) s3_grants_put(&w, &made[i]);
  struct slice text = slice_of(w.data, w.len), left = s3_grants_begin(text);
  struct s3_grant got;
  for (size_t i = 0; i < ARRAY_LEN(made); i++) {
    cr_assert(s3_grants_next(&left, &got));
    cr_assert_eq(got.permission, made[i].permission);
    cr_assert(slice_eq(got.to, made[i].to));
  }
  cr_assert_not(s3_grants_next(&left, &got));
  cr_assert_eq(s3_grants_of(text, &other), S3_GRANT_READ_ACP | S3_GRANT_WRITE);
  struct s3_grants_asker shut = other;
  shut.no_public = true;
  cr_assert_eq(s3_grants_of(text, &shut), S3_GRANT_READ_ACP);
  byte_writer_free(&w);
}

/* What is not understood grants nothing, and hides nothing behind it. */
Test(s3_grants, odd_texts) {
  cr_assert_eq(of("-", &owner), 0);
  cr_assert_eq(of("-", &anonymous), 0);
  cr_assert_eq(of("READ", &other), 0);
  cr_assert_eq(of(",,READ ,OWN *,READ *", &other), S3_GRANT_READ);
  cr_assert_eq(of("FULL_CONTROL " ANN, &other), 0);
  cr_assert_eq(of("FULL_CONTROL " ANN, &bucket_owner), 15);
  cr_assert_eq(of("READ +", &anonymous), 0);
}
