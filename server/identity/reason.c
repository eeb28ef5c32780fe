/* reason.c: see reason.h. */
#include "server/identity/reason.h"

#include <stdio.h>

#define SID_BYTES_MAX 64

static const struct {
  const char *name, *subject;
} sources[] = {
    [REASON_NO_ALLOW] = {"default", "no policy, ownership or ACL allows"},
    [REASON_NO_POLICY] = {"default", "no policy allows"},
    [REASON_NAMED_POLICY] = {"policy", "policy "},
    [REASON_UNREADABLE] = {"unreadable", nullptr},
    [REASON_KEY_POLICY] = {"key policy", "the access key's inline policy"},
    [REASON_SESSION_POLICY] = {"session policy", "the session policy"},
    [REASON_BUCKET_POLICY] = {"bucket policy", "the bucket's policy"},
    [REASON_PUBLIC_BLOCKED] = {"public access block",
                               "RestrictPublicBuckets keeps the bucket's policy from allowing"},
    [REASON_ACL] = {"acl", "a grant of the ACL allows"},
    [REASON_OWNER] = {"owner", "the owner may do"},
    [REASON_ROOT] = {"root", "root may do"},
    [REASON_ANY_USER] = {"user", "this user needs no policy for"},
    [REASON_ANONYMOUS] = {"anonymous", "an anonymous request may not do"},
    [REASON_DISABLED_GROUP] =
        {"disabled group",
         "the user has the dialect minio and is in a disabled group, which denies"},
    [REASON_MINIO_BUCKET] = {"default",
                             "the bucket has the dialect minio, and no policy of the user allows"},
};

const char *reason_source_name(const struct reason *r) {
  return sources[r->source].name;
}

static void statement_words(const struct reason *r, const char *action, char out[REASON_BYTES]) {
  char sid[SID_BYTES_MAX + 1];
  const struct slice text = policy_sid(r->policy, r->statement);
  const size_t len = MIN(text.len, (size_t)SID_BYTES_MAX);
  for (size_t i = 0; i < len; i++) {
    uint8_t c = text.data[i];
    sid[i] = (char)(c >= ' ' && c <= '~' && c != '"' && c != '\\' ? c : '?');
  }
  sid[len] = 0;
  snprintf(out, REASON_BYTES, "statement %u%s%s%s of %s%s%s%s%s %s %s%s", r->statement + 1,
           len ? " (" : "", sid, len ? ")" : "", sources[r->source].subject, r->name ? r->name : "",
           r->group ? ", through group " : "", r->group ? r->group : "", r->group ? "," : "",
           r->allowed ? "allows" : "denies", action,
           policy_dialect(r->policy) == DIALECT_MINIO ? " (dialect minio)" : "");
}

void reason_words(const struct reason *r, const char *action, char out[REASON_BYTES]) {
  const char *subject = sources[r->source].subject;
  if (r->source == REASON_UNREADABLE)
    snprintf(out, REASON_BYTES, "%s %s cannot be read, and may deny %s",
             r->name ? "policy" : "group", r->name ? r->name : r->group, action);
  else if (r->policy)
    statement_words(r, action, out);
  else if (r->source == REASON_KEY_POLICY || r->source == REASON_SESSION_POLICY)
    snprintf(out, REASON_BYTES, "%s %s %s", subject, r->allowed ? "allows" : "does not allow",
             action);
  else
    snprintf(out, REASON_BYTES, "%s %s", subject, action);
}
