/* original.c: keeps what a backup's store would change of a version, and puts it back at a restore.
 *
 * A store may encrypt every object, or lack the original's KMS key, so the stamp says how the
 * original is encrypted. A client of the source cannot forge that, because its own metadata of that
 * name is never sent. Without a stamp, a version is restored with the encryption of its copy.
 *
 * A write during a failover has no original. It gets the defaults that its bucket would have given
 * it at the first site. */
#include "config/util/format.h"
#include "server/copy/transfer.h"

#define KMS_PREFIX "aws:kms:"
#define KOFN_HEADERS_MAX 80 /* With more, a stamp might exceed the headers that a kofn accepts. */

/* After a failback the version has a sender, and its lock is the one that the source has sent. */
static bool is_failover_write(const struct transfer *t) {
  const struct copy_version *v = t->source.listed;
  return t->copy->restore && t->rules->source.history && v && !v->marker && !v->imported &&
         id128_is_zero(&v->sender);
}

static struct encryption encryption_of(struct slice sse, struct slice key) {
  if (!slice_starts_with(sse, SLICE_LIT("aws:kms")))
    return (struct encryption){sse.len ? ENCRYPTION_S3 : ENCRYPTION_NONE, SLICE_LIT("")};
  if (!slice_starts_with(key, SLICE_LIT("arn:"))) return (struct encryption){ENCRYPTION_KMS, key};
  size_t at = key.len;
  while (key.data[at - 1] != ':' && key.data[at - 1] != '/') at--;
  return (struct encryption){ENCRYPTION_KMS, slice_of(key.data + at, key.len - at)};
}

struct slice original_sse_asked(const struct copy_object *o) {
  return fact(o, FACT_SSE_BY_DEFAULT).data ? (struct slice){} : fact(o, FACT_SSE);
}

struct encryption original_encryption(const struct transfer *t) {
  const struct copy_restore *restore = t->copy->restore;
  const struct slice stamped = fact(&t->source, FACT_ORIGINAL_SSE), kms = SLICE_LIT(KMS_PREFIX);
  const struct encryption stored =
      encryption_of(original_sse_asked(&t->source), fact(&t->source, FACT_KMS_KEY));
  if (!restore) return stored;
  if (is_failover_write(t) && !stored.kind) return encryption_of(restore->sse, restore->kms_key);
  /* A client of the second site may have copied a stamp along with other metadata. */
  if (t->rules->source.kofn && !(t->source.listed && t->source.listed->replica)) return stored;
  if (slice_eq(stamped, SLICE_LIT(ORIGINAL_PLAIN))) return (struct encryption){ENCRYPTION_NONE};
  if (slice_eq(stamped, SLICE_LIT("AES256"))) return (struct encryption){ENCRYPTION_S3};
  if (!slice_starts_with(stamped, kms)) return stored;
  return encryption_of(stamped, slice_of(stamped.data + kms.len, stamped.len - kms.len));
}

static unsigned headers_count(struct slice headers) {
  unsigned count = 0;
  for (struct slice name, value; remote_headers_next(&headers, &name, &value);) count++;
  return count;
}

void original_stamp(const struct transfer *t, bool keeps_kms_key, struct remote_call *call) {
  static const char *const kinds[] = {ORIGINAL_PLAIN, "AES256", KMS_PREFIX};
  const struct encryption e = original_encryption(t);
  const struct slice headers = written(&call->headers);
  const bool exact = t->rules->target.exact;
  char text[2 * sizeof(struct stamp)];
  if (exact && (!t->copy->backup || !e.key.len || keeps_kms_key ||
                headers_count(headers) > KOFN_HEADERS_MAX))
    return;
  if (!proof_stamp_fits(strlen(align_stamp(t->source.listed).text), headers)) return;
  snprintf(text, sizeof text, "%s %s%.*s", align_stamp(t->source.listed).text, kinds[e.kind],
           (int)MIN(e.key.len, 256), e.key.len ? (const char *)e.key.data : "");
  if (proof_stamp_fits(strlen(text), headers))
    remote_call_header(call, FACT_STAMP, slice_str(text));
  else if (!exact)
    remote_call_header(call, FACT_STAMP, stamp_bare(slice_str(text)));
}

bool original_keeps_rights(const struct transfer *t) {
  const struct plan_rules *r = t->rules;
  if (t->copy->restore && t->copy->state->records.filter)
    return t->copy->restore->rights && r->target.rights;
  return r->source.rights && r->target.rights &&
         (t->copy->replica ? r->target.history
                           : t->copy->restore && t->copy->restore->rights && r->source.history);
}

void original_retain(struct transfer *t) {
  const struct copy_restore *restore = t->copy->restore;
  if (!is_failover_write(t) || !restore->lock_mode.len || fact(&t->source, FACT_LOCK_MODE).len)
    return;
  const uint64_t until_ms = t->source.listed->time_ms + restore->retention_ms;
  facts_add(&t->source.facts, SLICE_LIT(FACT_LOCK_MODE), restore->lock_mode);
  facts_add(&t->source.facts, SLICE_LIT(FACT_LOCK_UNTIL), slice_str(time_iso_ms(until_ms).text));
}
