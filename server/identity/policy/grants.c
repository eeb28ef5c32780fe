/* grants.c: see grants.h. */
#include "server/identity/policy/grants.h"

#include "server/http/token.h"

static const struct {
  const char *name, *grants;
} canned[] = {{"private", ""},
              {"public-read", "READ *,FULL_CONTROL ."},
              {"public-read-write", "READ *,WRITE *,FULL_CONTROL ."},
              {"authenticated-read", "READ +,FULL_CONTROL ."},
              {"bucket-owner-read", "FULL_CONTROL .,READ ^"},
              {"bucket-owner-full-control", "FULL_CONTROL .,FULL_CONTROL ^"}};

static const struct {
  unsigned permission;
  const char *name;
} permissions[] = {{S3_GRANT_READ, "READ"},
                   {S3_GRANT_WRITE, "WRITE"},
                   {S3_GRANT_READ_ACP, "READ_ACP"},
                   {S3_GRANT_WRITE_ACP, "WRITE_ACP"},
                   {S3_GRANT_FULL, "FULL_CONTROL"}};

struct slice s3_grants_canned(struct slice name) {
  for (size_t i = 0; i < ARRAY_LEN(canned); i++)
    if (slice_eq(name, slice_str(canned[i].name)))
      return i == 0 ? SLICE_LIT("") : slice_str(canned[i].name);
  return (struct slice){nullptr, 0};
}

unsigned s3_grant_permission(struct slice name) {
  for (size_t i = 0; i < ARRAY_LEN(permissions); i++)
    if (slice_eq(name, slice_str(permissions[i].name))) return permissions[i].permission;
  return 0;
}

struct slice s3_grant_permission_name(unsigned permission) {
  for (size_t i = 0; i < ARRAY_LEN(permissions); i++)
    if (permissions[i].permission == permission) return slice_str(permissions[i].name);
  return SLICE_LIT("");
}

struct slice s3_grants_begin(struct slice stored) {
  if (stored.len == 0) return SLICE_LIT("FULL_CONTROL .");
  for (size_t i = 1; i < ARRAY_LEN(canned); i++)
    if (slice_eq(stored, slice_str(canned[i].name))) return slice_str(canned[i].grants);
  return stored;
}

bool s3_grants_next(struct slice *left, struct s3_grant *ret) {
  while (left->len > 0) {
    struct slice to = http_cut(left, ',');
    const size_t len = to.len;
    const struct slice word = http_cut(&to, ' ');
    ret->permission = word.len < len ? s3_grant_permission(word) : 0;
    if (!ret->permission) continue; /* "-", or another version's word: it grants nothing */
    ret->to = to;
    return true;
  }
  return false;
}

static bool is_public(struct slice to) {
  return slice_eq(to, SLICE_LIT("*")) || slice_eq(to, SLICE_LIT("+"));
}

static bool grant_is_for(struct slice to, const struct s3_grants_asker *asker) {
  if (is_public(to)) return !asker->no_public && (to.data[0] == '*' || asker->canonical_id);
  if (slice_eq(to, SLICE_LIT("."))) return asker->owner;
  if (slice_eq(to, SLICE_LIT("^"))) return asker->bucket_owner;
  return asker->canonical_id && slice_eq(to, slice_str(asker->canonical_id));
}

unsigned s3_grants_of(struct slice stored, const struct s3_grants_asker *asker) {
  struct slice left = s3_grants_begin(stored);
  struct s3_grant grant;
  unsigned all = 0;
  while (s3_grants_next(&left, &grant))
    if (grant_is_for(grant.to, asker)) all |= grant.permission;
  return all;
}

bool s3_grants_public(struct slice stored) {
  struct slice left = s3_grants_begin(stored);
  struct s3_grant grant;
  while (s3_grants_next(&left, &grant))
    if (is_public(grant.to)) return true;
  return false;
}

void s3_grants_put(struct byte_writer *w, const struct s3_grant *grant) {
  if (w->len > 0) put_u8(w, ',');
  put_bytes(w, s3_grant_permission_name(grant->permission));
  put_u8(w, ' ');
  put_bytes(w, grant->to);
}
