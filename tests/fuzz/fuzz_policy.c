/* fuzz_policy.c: access policies: whatever is taken can be asked anything and answers the same
 * by its index of actions; what was refused says why; a policy that is public admits all users or
 * has a condition.
 */
#include "config/base/err.h"
#include "server/identity/policy/policy_actions.h"
#include "server/identity/policy/policy_flaw.h"
#include "tests/fuzz/fuzz.h"

/* The policy ends at the first 0xff; the rest is asked of it. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct slice in = slice_of(data, size);
  struct slice json = fuzz_until(&in, 0xff), action = fuzz_until(&in, 0xff);
  struct slice resource = fuzz_until(&in, 0xff);
  uint8_t *text = fuzz_copy(json), *what = fuzz_copy(action), *where = fuzz_copy(resource);
  uint8_t *more = fuzz_copy(in);
  struct slice value = slice_of(more, in.len);
  struct policy_value values[] = {{SLICE_LIT("aws:sourceip"), value},
                                  {SLICE_LIT("aws:username"), value},
                                  {SLICE_LIT("s3:prefix"), value},
                                  {SLICE_LIT("=aws:username"), value},
                                  {SLICE_LIT("=aws:sourceip"), value},
                                  {SLICE_LIT("=aws:currenttime"), value},
                                  {SLICE_LIT("=s3:max-keys"), value},
                                  {SLICE_LIT("s3:max-keys"), value},
                                  {SLICE_LIT("aws:currenttime"), value},
                                  {SLICE_LIT("s3:existingobjecttag/k"), value},
                                  {SLICE_LIT("aws:securetransport"), SLICE_LIT("false")}};
  struct policy_request r = {
      .principal = {.name = value, .access_key = value},
      .action = slice_of(what, action.len),
      .resource = slice_of(where, resource.len),
      .values = values,
      .value_count = ARRAY_LEN(values),
      .minio = {.action = slice_of(what, action.len), .path = slice_of(where, resource.len)}};
  for (int kind = 0; kind < 4; kind++) {
    const bool identity = kind % 2;
    const enum dialect dialect = kind < 2 ? DIALECT_AWS : DIALECT_MINIO;
    struct policy *p = nullptr;
    const char *why = nullptr;
    struct slice own = slice_of(text, json.len);
    int err = identity ? policy_parse_identity(own, dialect, &p, &why)
                       : policy_parse(own, dialect, &p, &why);
    FUZZ_CHECK(err == 0 || err == ERR_INVALID || err == ERR_TOO_LARGE);
    FUZZ_CHECK((err == 0) == (p != nullptr));
    if (err < 0) {
      FUZZ_CHECK(why && why[0]);
      continue;
    }
    r.principal.anonymous = dialect == DIALECT_MINIO;
    enum policy_verdict verdict = policy_eval(p, &r);
    struct policy_request indexed = r;
    indexed.minio.action_row = policy_action_row(r.action);
    if (dialect == DIALECT_AWS) indexed.action_row = indexed.minio.action_row;
    FUZZ_CHECK(verdict == policy_eval(p, &indexed));
    FUZZ_CHECK(identity ? !policy_is_public(p) : true);
    char flaw[POLICY_FLAW_BYTES] = "";
    const bool flawed = policy_flaw_find(p, flaw);
    FUZZ_CHECK(flawed == (flaw[0] != 0));
    for (const char *c = flaw; *c; c++) FUZZ_CHECK(*c >= ' ' && *c <= '~');
    for (unsigned at = 0; policy_warning_next(p, &at, flaw);) FUZZ_CHECK(flaw[0]);
    (void)policy_wants_tags(p);
    (void)policy_within(p, value);
    policy_free(p);
  }
  free(text);
  free(what);
  free(where);
  free(more);
  return 0;
}
